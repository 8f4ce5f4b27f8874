/* Tests the values that each keyword accepts, and the words of its violation. fuzz_schema.c compares
 * combinations with a model. */
#include "schema_expect.h"

TEST(a_violation_has_its_rule_its_path_and_a_sentence) {
  static const char *const cases[][3] = {
      {"{'type':'integer'}", "1.5",
       "type /v: The field 'v' must be an integer, but is a number with a fraction."},
      {"{'type':['null','array','string']}", "true",
       "type /v: The field 'v' must be a string, an array or null, but is a boolean."},
      {"{'const':'a\\nb'}", "1", "const /v: The field 'v' must be 'a\\u000ab'."},
      {"{'enum':['new',2,null]}", "'old'", "enum /v: The field 'v' must be 'new', 2 or null."},
      {"{'minimum':0}", "-1", "minimum /v: The field 'v' must be at least 0."},
      {"{'exclusiveMinimum':0}", "0", "exclusiveMinimum /v: The field 'v' must be greater than 0."},
      {"{'maximum':1e2}", "101", "maximum /v: The field 'v' must be at most 1e2."},
      {"{'exclusiveMaximum':5}", "5", "exclusiveMaximum /v: The field 'v' must be less than 5."},
      {"{'multipleOf':0.05}", "0.12", "multipleOf /v: The field 'v' must be a multiple of 0.05."},
      {"{'minLength':1}", "''", "minLength /v: The field 'v' must have at least 1 character."},
      {"{'maxLength':2}", "'abc'", "maxLength /v: The field 'v' must have at most 2 characters."},
      {"{'pattern':'^\\\\d+$'}", "'x'", "pattern /v: The field 'v' must match the pattern /^\\d+$/."},
      {"{'minItems':2}", "[1]", "minItems /v: The field 'v' must have at least 2 items."},
      {"{'maxProperties':0}", "{'a':1}", "maxProperties /v: The field 'v' must have at most 0 fields."},
      {"{'items':{'items':{'type':'null'}}}", "[[],[null,{}]]",
       "type /v/1/1: The field 'v.1.1' must be null, but is an object."},
      {"{'prefixItems':[{}],'items':false}", "[1,2]",
       "items /v/1: The field 'v.1' is not allowed by the schema."},
      {"{'contains':{'const':1}}", "[2]",
       "contains /v: The field 'v' must have at least 1 item that matches 'contains'."},
      {"{'contains':{},'maxContains':2}", "[1,2,3]",
       "maxContains /v: The field 'v' must have at most 2 items that match 'contains'."},
      {"{'uniqueItems':true}", "[1,2,3,2]",
       "uniqueItems /v: The field 'v' must not repeat an item, but items 1 and 3 are equal."},
      {"{'required':['a','a','b/~']}", "{'a':1}",
       "required /v/b~1~0: The field 'v.b/~' is required, but missing."},
      {"{'dependentRequired':{'a':['b']}}", "{'a':1}",
       "dependentRequired /v/b: The field 'v.b' is missing, but required together with 'a'."},
      {"{'propertyNames':{'maxLength':1}}", "{'a':1,'bc':2}",
       "propertyNames /v/bc: The name of the field 'v.bc' must have at most 1 character."},
      {"{'properties':{'price':{}},'required':['price'],'additionalProperties':false}", "{'prise':1}",
       "additionalProperties /v/prise: The field 'v.prise' is not allowed by the schema. Did you mean "
       "'price'?"},
      {"{'allOf':[{'properties':{'a':{}}}],'unevaluatedProperties':false}", "{'a':1,'b':2}",
       "unevaluatedProperties /v/b: The field 'v.b' is not allowed by the schema."},
      {"{'anyOf':[{'minimum':5},{'maximum':1}]}", "3",
       "anyOf /v: The field 'v' matches none of the alternatives of 'anyOf'."},
      {"{'oneOf':[{},false,{}]}", "3",
       "oneOf /v: The field 'v' must match only one alternative of 'oneOf', but matches 0 and 2."},
      {"{'not':{}}", "3", "not /v: The field 'v' matches a schema that 'not' forbids."},
  };
  for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
    expect(repeated("{'properties':{'v':", cases[i][0], 1, "}}"),
           repeated("{'u':[{}],'v':", cases[i][1], 1, "}"), cases[i][2]);
  expect("{'minProperties':1}", "{}", "minProperties : The document must have at least 1 field.");
}

TEST(the_alternative_that_was_meant_gives_the_violation) {
  const char *optional = "{'anyOf':[{'type':'object','required':['city']},{'type':'null'}]}";
  expect(optional, "{}", "required /city:");
  expect(optional, "7", "type : The document must be an object or null, but is a number.");
  const char *tagged = "{'oneOf':[{'properties':{'kind':{'const':'dot'}},'additionalProperties':false},"
                       "{'properties':{'kind':{'const':'line'},'length':{'type':'number'}}}]}";
  expect(tagged, "{'length':'2','kind':'line'}", "type /length:");
  expect(tagged, "{'length':2,'kind':'ring'}", "oneOf :");
}

TEST(annotations_check_nothing) {
  expect("{'$schema':'https://json-schema.org/draft/2020-12/"
         "schema','format':'email','default':{'$ref':1},'title':'t',"
         "'description':'d','examples':[],'deprecated':true,'readOnly':true,'writeOnly':true,'$comment':'c','"
         "id':'x',"
         "'contentEncoding':'base64','contentMediaType':'a/"
         "b','contentSchema':false,'discriminator':{},'x-minimum':1}",
         "'no address'", VALID);
}

TEST(the_id_is_ignored_unless_the_schema_names_it) {
  const char *strict = "{'properties':{'a':{'$ref':'#'}},'additionalProperties':false,'maxProperties':1,"
                       "'propertyNames':{'maxLength':1},'patternProperties':{'d':false}}";
  expect(strict, "{'id':'1','a':{}}", VALID);
  expect(strict, "{'a':{} , '\\u0069d' : [1,{'id':2}] }", VALID);
  expect(strict, "{'id':'1','a':{'id':'2'}}", "propertyNames /a/id:");
  expect("{'minProperties':1}", "{'id':'1'}", "minProperties");
  expect("{'const':{'a':1}}", "{'id':'1','a':1}", VALID);

  expect("{'required':['id']}", "{'id':'1'}", VALID);
  expect("{'enum':[{'id':'1'}]}", "{'id':'1'}", VALID);
  expect("{'dependentRequired':{'a':['id']}}", "{'id':'1','a':1}", VALID);
  expect("{'$ref':'#/$defs/d','$defs':{'d':{'properties':{'id':{'minLength':2}}}}}", "{'id':'1'}",
         "minLength /id:");
  expect("{'allOf':[{'required':['id']},{'additionalProperties':false},{'unevaluatedProperties':false}]}",
         "{'id':'1'}", VALID);
}

TEST(numbers_are_exact) {
  expect("{'maximum':9007199254740992}", "9007199254740993", "maximum");
  expect("{'exclusiveMinimum':0.1}", "0.10000000000000000000001", VALID);
  expect("{'minimum':0.1}", "0.09999999999999999999999", "minimum");
  expect("{'minimum':0,'maximum':0,'type':'integer','multipleOf':7}", "-0.0e5", VALID);
  expect("{'exclusiveMinimum':0}", "1e-400", VALID);
  expect("{'type':'integer'}", "12.50e1", VALID);
  expect("{'type':'integer'}", "1.0000000000000000000001", "type");
  expect("{'enum':[100]}", "1.0E+2", VALID);
  expect("{'maxItems':1e30,'minItems':0.2e1}", "[1,2]", VALID);

  expect("{'multipleOf':0.01}", "19.99", VALID);
  expect("{'multipleOf':0.1}", "0.30000000000000004", "multipleOf");
  expect("{'multipleOf':2.5}", "-7.5", VALID);
  expect("{'multipleOf':20}", "30", "multipleOf");
  expect("{'multipleOf':3}", "1e999999999999", "multipleOf");
  expect("{'multipleOf':576460752303423488}", "1e59", VALID); /* 2^59 */
  expect("{'multipleOf':576460752303423488}", "1e58", "multipleOf");
  expect("{'multipleOf':999999999999999999}", repeated("", "9", 180, ""), VALID);
  expect("{'multipleOf':999999999999999999}", repeated("", "9", 181, ""), "multipleOf");
}

TEST(values_are_compared_by_their_meaning) {
  expect("{'const':{'a':[1,'\\u00e9'],'b':null}}", "{ 'b':null, '\\u0061':[10e-1,'\xc3\xa9'] }", VALID);
  expect("{'uniqueItems':true}",
         "[0,false,null,'',[],{},[[]],[0,1],[1,0],{'a':0,'b':1},{'a':1,'b':0},-1,1,10,'1']", VALID);
  expect("{'uniqueItems':true}", "[{'a':0,'b':1.5},{'b':15e-1,'a':-0}]", "uniqueItems");
  expect("{'uniqueItems':true}", repeated(repeated("['", "a", 3000, "','"), "\\u0061", 3000, "']"),
         "uniqueItems");
  expect("{'uniqueItems':true}", repeated(repeated("['b", "a", 3000, "','c"), "a", 3000, "']"), VALID);
  expect("{'minLength':12,'maxLength':12}", "'größe→ж😀abéé'", VALID);
  expect("{'minLength':3,'maxLength':3}", "'\\ud83d\\ude00\xf0\x9f\x98\x80\\u0000'", VALID);
}

/* The text is read in steps of 1,024 bytes, and each kind of token may lie across their border. */
TEST(a_token_may_begin_at_any_byte) {
  for (size_t spaces = 960; spaces < 1030; spaces++)
    expect("{'const':{'a':[-12.5,false,'x\\u00e9\\ud83d\\ude00\\u00e9y']},'properties':{'a':{'items':{'"
           "maxLength':5}}}}",
           repeated("{", " ", spaces, "'id':'7','a':[-12.5,false,'x\xc3\xa9\\ud83d\\ude00\xc3\xa9y']}"),
           VALID);
}

TEST(references_lead_anywhere_in_the_schema) {
  expect("{'$ref':'#/x-parts/a~1b%20c/1','x-parts':{'a/b c':[0,{'type':'null'}]}}", "1", "type");
  expect("{'$ref':'#/$defs/1+1%','$defs':{'1+1%':{'type':'null'}}}", "1", "type");
  expect("{'$ref':'#here','definitions':{'d':{'$anchor':'here','type':'null'}}}", "1", "type");
  expect("{'$id':'urn:tree','type':'array','items':{'$ref':'urn:tree'}}", "[[],[[1]]]", "type /1/0/0:");
  expect("{'items':{'$id':'urn:unused','type':'null'}}", "[1]", "type /0:");
}

TEST(a_schema_that_we_cannot_check_is_refused) {
  static const char *const cases[][2] = {
      {"[]", "type : The schema must be an object, true or false."},
      {"{'items':{'$dynamicRef':'#a'}}", "$dynamicRef /items/$dynamicRef: The keyword at /items/$dynamicRef "
                                         "is not supported. Replace '$dynamicRef' with '$ref'."},
      {"{'$recursiveRef':'#'}", "$recursiveRef"},
      {"{'dependencies':{}}", "dependencies"},
      {"{'additionalItems':false}", "additionalItems"},
      {"{'items':[{}]}", "items /items: The value at /items must be one schema for all items."},
      {"{'$schema':'http://json-schema.org/draft-07/schema#'}", "$schema"},
      {"{'items':{'$id':'a','$ref':'#'}}", "$id /items/$id:"},
      {"{'$ref':'other.json#'}", "$ref /$ref: The reference at /$ref leads to another document"},
      {"{'$ref':'#/$defs/a'}", "$ref /$ref: The reference at /$ref leads to no schema."},
      {"{'$ref':'#/title','title':'t'}", "$ref"},
      {"{'$anchor':'a','not':{'$anchor':'a'}}", "$anchor"},
      {"{'type':['string','text']}", "type /type/1:"},
      {"{'type':[]}", "type /type:"},
      {"{'properties':{'a':'string'}}",
       "properties /properties/a: The value at /properties/a must be a schema"},
      {"{'required':true}", "required"},
      {"{'dependentRequired':{'a':[1]}}", "dependentRequired /dependentRequired/a/0:"},
      {"{'exclusiveMinimum':true}", "exclusiveMinimum"},
      {"{'minLength':-1}", "minLength"},
      {"{'maxItems':1.5}", "maxItems"},
      {"{'multipleOf':0}", "multipleOf"},
      {"{'anyOf':[]}", "anyOf"},
      {"{'requierd':['a']}", "required /requierd: The keyword at /requierd is unknown. Write 'required'"},
      {"{'min_length':1}", "minLength /min_length:"},
      {"{'maximun':1}", "maximum /maximun:"},
  };
  for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) expect(cases[i][0], "null", cases[i][1]);
}

TEST(a_failure_is_remembered_only_for_its_value) {
  static const char schema[] =
      "{'$defs':{'named':{'required':['name']}},'contains':{'$ref':'#/$defs/named'}}";
  expect(schema, "[{},{'name':1}]", VALID);
  expect(schema, "[{},{}]", "contains");
}

/* Goal: a declaration translates only what it must, refuses what has no sure meaning, and warns of the parts
 * that check nothing. */
#include "schema_expect.h"

#define DRAFT(n) "{'$schema':'http://json-schema.org/draft-0" #n "/schema#',"
#define CURRENT "{'$schema':'https://json-schema.org/draft/2020-12/schema',"

/* `expected` has the translation, and a space and the path of each warning; or "RULE PATH" of the refusal. */
static void expect_declared(const char *given, bool allows_nullable, const char *expected) {
  struct bytes text = with_quotes(given), wanted = with_quotes(expected);
  struct schema *schema = schema_new_translating(slice_of_bytes(&text), allows_nullable);
  struct verdict verdict = compile_in_slices(schema, 1);
  if (verdict.result == SCHEMA_VALID) {
    const struct slice translation = schema_translation(schema);
    struct schema *stored = schema_new(translation.n > 0 ? translation : slice_of_bytes(&text));
    assert_int_equal(compile_in_slices(stored, SIZE_MAX).result, SCHEMA_VALID);
    schema_release(stored);
    bytes_append_slice(&verdict.words, translation);
    struct slice path, detail;
    for (size_t i = 0; schema_warning(schema, i, &path, &detail); i++) {
      bytes_append_string(&verdict.words, " ");
      bytes_append_slice(&verdict.words, path.n > 0 ? path : slice_of("empty"));
    }
  } else {
    verdict.words.n = strcspn(bytes_text(&verdict.words), ":");
  }
  assert_string_equal(bytes_text(&verdict.words), bytes_text(&wanted));
  schema_release(schema);
  bytes_close(&verdict.words);
  bytes_close(&text);
  bytes_close(&wanted);
}

static void expect_all(const char *const rows[][2]) {
  for (; (*rows)[0] != NULL; rows++) expect_declared((*rows)[0], false, (*rows)[1]);
}

TEST(older_forms_are_translated) {
  expect_all((const char *const[][2]){
      {CURRENT " '$id':'a', 'not':{'$id':'b'}}", ""},
      {DRAFT(7) "'const':{'items':[1.50, '\\n'],'$id':'a'}}",
       CURRENT "'const':{'items':[1.50,'\\u000a'],'$id':'a'}}"},
      {"{'not':{'additionalItems':false,'items':[true,{}]}}",
       "{'not':{'items':false,'prefixItems':[true,{}]}}"},
      {"{'not':{'items':[],'additionalItems':false}}", "{'not':{'items':false}}"},
      {"{'not':{'items':{},'additionalItems':false}}", "{'not':{'items':{}}} /not/additionalItems"},
      {"{'dependencies':{'a':['b']}}", "{'dependentRequired':{'a':['b']}}"},
      {"{'dependencies':{'a':false}}", "{'dependentSchemas':{'a':false}}"},
      {"{'not':{'minimum':1,'exclusiveMinimum':true,'exclusiveMaximum':false,'maximum':2}}",
       "{'not':{'exclusiveMinimum':1,'maximum':2}}"},
      {"{'not':{'$ref':'#/x/%25~1/items/1'},'x':{'%/':{'items':[{},{}]}},'$ref':'#/x/%25~1'}",
       "{'not':{'$ref':'#/x/%25~1/prefixItems/1'},'x':{'%/':{'prefixItems':[{},{}]}},'$ref':'#/x/%25~1'}"},
      {DRAFT(4) "'id':'a','not':{'id':'#b'},'items':{'$ref':'#b'}}",
       CURRENT "'not':{},'items':{'$ref':'#/not'}}"},
      {"{'anyOf':[{'$id':'T'},{'$id':'T'}],'$ref':'T'}", "{'anyOf':[{},{}],'$ref':'#/anyOf/0'}"},
      {DRAFT(7) "'not':{'type':'null'},'items':{'$ref':'#/not','type':'null'}}",
       CURRENT "'not':{'type':'null'},'items':{'$ref':'#/not','type':'null'}}"},
      {0},
  });
}

TEST(doubtful_forms_are_refused_by_name) {
  expect_all((const char *const[][2]){
      {DRAFT(3) "'not':{}}", "$schema /$schema"},
      {"{'not':" DRAFT(7) "'not':{}}}", "$schema /not/$schema"},
      {DRAFT(7) "'items':{'$ref':'#','minItems':1}}", "minItems /items/minItems"},
      {DRAFT(7) "'items':{'$ref':'#','type':'null'}}", "$ref /items/$ref"},
      {DRAFT(7) "'prefixItems':[{}]}", "prefixItems /prefixItems"},
      {CURRENT "'items':[{}]}", "items /items"},
      {"{'items':[{}],'prefixItems':[{}]}", "items /items"},
      {"{'items':[{'type':1}]}", "type /items/0/type"},
      {"{'dependencies':{'a':[],'b':{}}}", "dependencies /dependencies"},
      {"{'dependencies':{},'dependentSchemas':{}}", "dependencies /dependencies"},
      {"{'exclusiveMinimum':true}", "exclusiveMinimum /exclusiveMinimum"},
      {"{'anyOf':[{'$id':'T','const':1},{'$id':'T','const':2}],'$ref':'T'}", "$ref /$ref"},
      {"{'not':{'$id':'T','items':{'$ref':'#'}}}", "$id /not/$id"},
      {"{'$schema':'https://json-schema.org/draft/2019-09/schema','unevaluatedItems':{},'contains':{}}",
       "contains /contains"},
      {0},
  });
}

TEST(nullable_allows_null_only_on_request) {
  const char *schema = "{'not':{'nullable':true,'items':{}},'$ref':'#/not/items'}";
  expect_declared(schema, false, " /not/nullable");
  expect_declared(schema, true,
                  "{'not':{'anyOf':[{'items':{}},{'type':'null'}]},'$ref':'#/not/anyOf/0/items'}");
}

TEST(the_limits_apply_to_the_stored_text) {
  expect_declared(repeated("{'const':['\\' \\\\',", " \n", SCHEMA_BYTES_MAX, "' ']}"), false,
                  "{'const':['\\' \\\\',' ']}");
  expect_declared(repeated("{'const':'", " ", SCHEMA_BYTES_MAX, "'}"), false, "limit ");
  expect_declared(repeated("{'anyOf':[", "{'nullable':true},", 3000, "{}]}"), true, "limit ");
  expect_declared(repeated("", "{'nullable':true,'items':", 22, repeated("{}", "}", 22, "")), true, "limit ");
}

TEST(parts_that_check_nothing_get_warnings) {
  expect_all((const char *const[][2]){
      {"{'$jsonSchema':{'required':['a']}}", " /$jsonSchema empty"},
      {"{'price':{'type':'number'},'title':{'type':'string'}}", " /price /title empty"},
      {"{'properties':{'a':{'tpye':'number'},'b':{'tpye':'null'}}}", " /properties/a/tpye empty"},
      {"{'type':'object','properties':{},'required':[]}", " empty"},
      {"{'$ref':'#/$defs/a','$defs':{'a':{'items':false}}}", " empty"},
      {"{'not':{'type':'array','maxLength':1,'minContains':1,'then':{}}}",
       " /not/maxLength /not/minContains /not/then"},
      {"{'not':{'type':'integer','minimum':0,'title':'a','x-b':{},'default':{'c':1},'nullable':false}}", ""},
      {"false", ""},
      {0},
  });
  expect_declared(repeated("{", "'k@':0,", 500, "'not':{}}"), false,
                  repeated("", " /k@", SCHEMA_IGNORED_MAX, ""));
}

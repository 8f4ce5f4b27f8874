/* The limits of schemas, and the work and memory of a check. */
#include "schema_expect.h"

static const uint8_t seed[JSON_SEED_BYTES];

TEST(a_schema_has_a_largest_size) {
  expect(repeated("{", " ", SCHEMA_BYTES_MAX - 2, "}"), "0", VALID);
  expect(repeated("{", " ", SCHEMA_BYTES_MAX - 1, "}"), "0",
         "limit : The schema has 65,537 bytes, and may have at most 65,536.");
}

TEST(references_that_loop_are_refused) {
  expect("{'$ref':'#'}", "0", "$ref /$ref: The schema at /$ref is part of a loop");
  expect("{'$defs':{'a':{'anyOf':[{},{'not':{'$ref':'#/$defs/a'}}]}}}", "0", "$ref /$defs/a/");
  expect("{'if':{},'else':{'dependentSchemas':{'a':{'$ref':'#'}}}}", "0", "$ref");
}

TEST(chains_and_branches_have_limits) {
  static const char head[] = "{'$ref':'#/$defs/0','$defs':{", link[] = "'@':{'$ref':'#/$defs/&'},";
  static const char fork[] = "'@':{'allOf':[{'$ref':'#/$defs/&'},{'$ref':'#/$defs/&'}]},";
  expect(repeated(head, link, SCHEMA_CHAIN_MAX - 2, "'62':false}}"), "0",
         "$ref : The document is not allowed");
  expect(repeated(head, link, SCHEMA_CHAIN_MAX - 1, "'63':false}}"), "0", "limit");
  expect(repeated(head, link, 2000, "'2000':false}}"), "0", "limit");
  expect(repeated(head, fork, 14, "'14':{}}}"), "0", VALID);
  expect(repeated(head, fork, 15, "'15':{}}}"), "0",
         "limit /$defs/0/allOf: The schema at /$defs/0/allOf applies more than 100,000");
}

TEST(a_number_has_limits_where_its_value_matters) {
  const char *longest = repeated("", "1", SCHEMA_NUMBER_BYTES_MAX, ""),
             *longer = repeated("[1", longest, 1, "]");
  expect("{'type':'integer','minimum':1}", longest, VALID);
  expect("{'items':{'type':'number'}}", longer, VALID);
  expect("{'items':{'type':'integer'}}", longer, "limit /0: The field '0' has a number that is too long");
  expect("{'not':{'items':{'maximum':1}}}", longer, "limit /0:");
  expect("{'const':[1]}", longer, "limit /0:");
  expect(repeated("{'enum':", longer, 1, "}"), "0",
         "limit /enum/0: The number at /enum/0 has more than 1,000");
  expect("{'minimum':1}", "1e999999999999999", VALID);
  expect("{'enum':[1]}", "1e-1000000000000000", "limit");
  expect("{'multipleOf':0.1234567890123456789}", "0", "multipleOf /multipleOf:");
}

TEST(a_check_that_needs_too_much_work_is_ended) {
  const struct verdict verdict = expect("{'not':{'pattern':'a{4000}b'}}", repeated("'", "a", 5000, "'"),
                                        "limit : The document needs too much work");
  assert_in_range(verdict.units, SCHEMA_WORK_MAX * 70000, SCHEMA_WORK_MAX * 71000);
}

/* Each alternative looks at the inner value before it fails, which would triple the work at each level. */
TEST(nested_alternatives_do_not_repeat_their_work) {
  const char *schema = "{'anyOf':[{'properties':{'in':{'$ref':'#'}},'required':['0']},"
                       "{'properties':{'in':{'$ref':'#'}},'required':['1']},"
                       "{'properties':{'in':{'$ref':'#'}},'required':['2']}]}";
  assert_in_range(
      expect(schema, repeated(repeated("", "{'in':", 60, "{'2':0}"), ",'2':0}", 60, ""), VALID).units, 1,
      20000);
  assert_in_range(
      expect(schema, repeated(repeated("", "{'in':", 60, "{}"), ",'2':0}", 60, ""), "anyOf").units, 1, 20000);
}

TEST(large_documents_take_linear_work_and_memory) {
  enum { ITEMS = 5000, UNITS_PER_BYTE = 24, MEMORY_PER_BYTE = 16 };
  static const char *const cases[][4] = {
      {"{'uniqueItems':true,'contains':{'const':0},'unevaluatedItems':{'minimum':1}}", "[", "&,", "0]"},
      {"{'required':['last'],'patternProperties':{'0$':{}},'unevaluatedProperties':{'type':'null'}}", "{",
       "'@0':1,'@1x':null,", "'last':null}"},
  };
  for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
    const char *document = repeated(cases[i][1], cases[i][2], ITEMS, cases[i][3]);
    const struct verdict verdict = expect(cases[i][0], document, VALID);
    assert_in_range(verdict.units, strlen(document), UNITS_PER_BYTE * strlen(document));
    assert_in_range(verdict.memory_max, strlen(document), MEMORY_PER_BYTE * strlen(document));
  }
}

TEST(a_long_name_is_cut_in_a_violation) {
  expect("{'additionalProperties':false}", repeated("{'x", "é", 5000, "':1}"),
         repeated("additionalProperties /x", "é", 255, "...: "));
}

TEST(a_validator_can_abandon_a_document_anywhere_and_gives_memory_back) {
  struct bytes text = with_quotes(
      "{'required':['a'],'anyOf':[{'additionalProperties':{'pattern':'b$','uniqueItems':true}}]}");
  struct bytes large = with_quotes(repeated(repeated("{'a':'", "a", 600, "b','c':["), "[@],", 10, "0]}"));
  struct schema *schema = schema_new(slice_of_bytes(&text));
  struct schema_validator *validator = schema_validator_new(seed);
  assert_int_equal(compile_in_slices(schema, SIZE_MAX).result, SCHEMA_VALID);
  enum schema_result result = SCHEMA_MORE;
  for (size_t units = 1; result == SCHEMA_MORE; units += 5) {
    size_t budget = units;
    schema_validator_begin(validator, schema, slice_of_bytes(&large));
    result = schema_validator_step(validator, &budget);
    assert_int_equal(
        check_in_slices(validator, schema, slice_of("{\"b\":[1,2],\"a\":\"b\"}"), SIZE_MAX).result,
        SCHEMA_VALID);
  }
  assert_int_equal(result, SCHEMA_VALID);

  const char *huge = repeated("[", "0,", 50000, "0]");
  assert_in_range(check_in_slices(validator, schema, slice_of(huge), 1000).memory_max, 500000, 2000000);
  assert_in_range(schema_validator_memory(validator), 1, 10000);
  schema_validator_free(validator);
  schema_release(schema);
  bytes_close(&text);
  bytes_close(&large);
}

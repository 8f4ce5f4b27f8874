#include "schema_case.h"

#include <assert.h>

static void describe(struct verdict *verdict, struct schema_fault fault) {
  bytes_printf(&verdict->words, "%s ", fault.rule);
  bytes_append_slice(&verdict->words, fault.path);
  bytes_append_string(&verdict->words, ": ");
  bytes_append_slice(&verdict->words, fault.detail);
}

static void count_slice(struct verdict *verdict, size_t slice_units, size_t left, size_t memory) {
  assert(verdict->result != SCHEMA_MORE || left == 0);
  verdict->units += slice_units - left;
  if (memory > verdict->memory_max) verdict->memory_max = memory;
}

struct verdict compile_in_slices(struct schema *schema, size_t slice_units) {
  struct verdict verdict = {.result = SCHEMA_MORE};
  while (verdict.result == SCHEMA_MORE) {
    size_t budget = slice_units;
    verdict.result = schema_compile(schema, &budget);
    count_slice(&verdict, slice_units, budget, schema_memory(schema));
  }
  if (verdict.result == SCHEMA_INVALID) describe(&verdict, schema_refusal(schema));
  return verdict;
}

static struct verdict finish_in_slices(struct schema_validator *validator, size_t slice_units) {
  struct verdict verdict = {.result = SCHEMA_MORE};
  while (verdict.result == SCHEMA_MORE) {
    size_t budget = slice_units;
    verdict.result = schema_validator_step(validator, &budget);
    count_slice(&verdict, slice_units, budget, schema_validator_memory(validator));
  }
  if (verdict.result == SCHEMA_INVALID) describe(&verdict, schema_violation(validator));
  return verdict;
}

struct verdict check_in_slices(struct schema_validator *validator, const struct schema *schema,
                               struct slice document, size_t slice_units) {
  schema_validator_begin(validator, schema, document);
  return finish_in_slices(validator, slice_units);
}

static void assert_same(const struct verdict *a, struct verdict b) {
  assert(a->result == b.result && slice_equal(slice_of_bytes(&a->words), slice_of_bytes(&b.words)));
  bytes_close(&b.words);
}

/* A declaration stores each valid schema as it is, and any translation is valid JSON. */
static void assert_declarable(struct slice text, bool is_valid, const uint8_t seed[JSON_SEED_BYTES]) {
  struct schema *schema = schema_new_translating(text, !is_valid);
  struct verdict verdict = compile_in_slices(schema, SIZE_MAX);
  const struct slice translation = schema_translation(schema);
  struct json_error error;
  assert(!is_valid || (verdict.result == SCHEMA_VALID && translation.n == 0));
  assert(is_valid || verdict.result == SCHEMA_INVALID || json_check(translation, seed, &error));
  bytes_close(&verdict.words);
  schema_release(schema);
}

struct verdict verdict_of(struct slice text, struct slice document, size_t slice_units) {
  static const uint8_t seed[JSON_SEED_BYTES] = {2, 7, 1};
  struct json_error error;
  assert(json_check(text, seed, &error) && json_check(document, seed, &error));
  struct schema *schema = schema_new(text), *sliced = schema_new(text);
  struct verdict verdict = compile_in_slices(schema, SIZE_MAX);
  assert_same(&verdict, compile_in_slices(sliced, slice_units));
  schema_release(sliced);
  assert_declarable(text, verdict.result == SCHEMA_VALID, seed);
  if (verdict.result == SCHEMA_VALID) {
    /* The second check finds the validator used, and the patterns' cache filled. */
    struct schema_validator *validator = schema_validator_new(seed);
    verdict = check_in_slices(validator, schema, json_trim(document), SIZE_MAX);
    const struct verdict again = check_in_slices(validator, schema, json_trim(document), slice_units);
    verdict.memory_max = again.memory_max;
    assert_same(&verdict, again);
    schema_validator_free(validator);
  }
  schema_release(schema);
  return verdict;
}

static struct verdict complete_in_slices(struct schema_validator *validator, const struct schema *schema,
                                         struct slice document, const struct completion *completion,
                                         size_t slice_units) {
  schema_validator_begin_completing(validator, schema, document, completion);
  struct verdict verdict = finish_in_slices(validator, slice_units);
  struct completed_document completed;
  if (verdict.result != SCHEMA_VALID) return verdict;
  if (schema_validator_take_completed(validator, &completed)) {
    assert(!slice_equal(slice_of_bytes(&completed.text), document));
    verdict.words = completed.text;
  } else {
    bytes_append_slice(&verdict.words, document);
  }
  return verdict;
}

struct verdict completion_of(const struct schema *schema, struct slice document,
                             const struct completion *completion, size_t slice_units) {
  const uint8_t key[JSON_SEED_BYTES] = {0};
  struct schema_validator *validator = schema_validator_new(key);
  const struct verdict whole = complete_in_slices(validator, schema, document, completion, SIZE_MAX);
  const struct slice words = slice_of_bytes(&whole.words);
  struct verdict other = complete_in_slices(validator, schema, document, completion, slice_units);
  assert(other.result == whole.result && slice_equal(slice_of_bytes(&other.words), words));
  bytes_close(&other.words);
  if (whole.result == SCHEMA_VALID) {
    struct json_error error;
    const bool is_json = json_check(words, key, &error);
    assert(is_json);
    other = complete_in_slices(validator, schema, words, completion, SIZE_MAX);
    assert(other.result == SCHEMA_VALID && slice_equal(slice_of_bytes(&other.words), words));
    bytes_close(&other.words);
  }
  schema_validator_free(validator);
  return whole;
}

#include "csv/id_copy.h"

#include <assert.h>

#include "schema/completion.h"
#include "schema/field_summary.h"

enum { CHECK_UNITS_MIN = 128 * 1024, CHECK_UNITS_PER_BYTE = 32 };

unsigned id_copy_find_field(const struct schema *schema, struct slice column, struct bytes *field) {
  size_t budget = SIZE_MAX; /* the work for one name is bounded */
  if (schema == NULL) return 0;
  const struct slice name = schema_match_field(schema, column, &budget);
  const struct field_summary summary = schema_summarize_field(schema, name, &budget);
  if (!summary.is_required || slice_is(name, "id")) return 0;
  name_quote(name, field);
  return summary.kinds;
}

bool id_copy_equals_id(struct slice document, struct slice field) {
  struct slice id = {0}, name, value;
  for (struct json_cursor fields = json_open(document); json_next_member(&fields, &name, &value);) {
    if (json_strings_equal(name, field)) return slice_equal(value, id);
    if (slice_is(name, "\"id\"")) id = value;
  }
  return false;
}

size_t id_copy_remove(uint8_t *document, size_t bytes, struct slice field) {
  const char *const text = (const char *)document;
  struct json_cursor fields = json_open((struct slice){text, bytes});
  struct slice name, value;
  /* The copy goes together with its comma, which follows the end of the previous value. */
  size_t previous_end = 0;
  while (json_next_member(&fields, &name, &value)) {
    const size_t end = (size_t)(value.at + value.n - text);
    if (previous_end > 0 && json_strings_equal(name, field)) {
      memmove(document + previous_end, document + end, bytes - end);
      return bytes - (end - previous_end);
    }
    previous_end = end;
  }
  return bytes;
}

/* Returns SCHEMA_MORE if the check is too costly for one step. */
static enum schema_result check_new_document(struct schema_validator *validator, const struct schema *table,
                                             struct slice document, size_t *budget) {
  const struct completion completion = {
      .timestamps = TIMESTAMPS_SET_MISSING, .bytes_max = UINT32_MAX, .check = CHECK_ALL_RULES};
  const size_t allowed = CHECK_UNITS_MIN + CHECK_UNITS_PER_BYTE * document.n;
  size_t left = allowed;
  schema_validator_begin_completing(validator, table, document, &completion);
  const enum schema_result result = schema_validator_step(validator, &left);
  budget_spend(budget, allowed - left);
  return result;
}

size_t id_copy_remove_if_invalid(uint8_t *document, size_t bytes, struct slice field,
                                 const struct schema *schema, const uint8_t seed[JSON_SEED_BYTES],
                                 size_t *budget) {
  const struct slice text = {(const char *)document, bytes};
  /* Only a table fills in a required field that is missing. */
  if (!schema_is_table(schema)) return bytes;
  budget_spend(budget, bytes);
  if (!json_check(text, seed, &(struct json_error){0})) return bytes;

  struct schema_validator *validator = schema_validator_new(seed);
  struct bytes without = {0};
  if (check_new_document(validator, schema, text, budget) == SCHEMA_INVALID) {
    bytes_append_slice(&without, text);
    assert(without.data != NULL); /* valid JSON is not empty */
    without.n = id_copy_remove(without.data, without.n, field);
    if (check_new_document(validator, schema, slice_of_bytes(&without), budget) == SCHEMA_VALID) {
      memcpy(document, without.data, without.n);
      bytes = without.n;
    }
  }
  schema_validator_free(validator);
  bytes_close(&without);
  return bytes;
}

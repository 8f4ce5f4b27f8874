#include "declarations/admission.h"

#include "api/problem.h"
#include "schema/formats.h"
#include "schema/lost_digits.h"
#include "tables/conformance.h"
#include "json/equality.h"

static bool texts_are_equal(const struct exchange *x, struct slice stored, struct slice given) {
  if (slice_equal(stored, given)) return true;
  /* A newer client may write the same model with its fields in another order. */
  struct json_equality *equality = json_equality_new();
  size_t budget = SIZE_MAX; /* both texts have at most SCHEMA_BYTES_MAX */
  bool is_equal;
  json_equality_begin(equality, json_trim(given), json_trim(stored));
  json_equality_step(equality, &budget, &is_equal);
  json_equality_free(equality);
  x->call->units += SIZE_MAX - budget;
  return is_equal;
}

bool admission_is_needed(const struct exchange *x, struct slice collection, struct stored_schema wanted) {
  if (x->call->is_lenient) return false;
  const struct stored_schema now = stored_schema_parse(replica_newest_schema(x->replica, collection).body);
  if (now.json.n == 0 || wanted.kind > now.kind || wanted.json.n > SCHEMA_BYTES_MAX) return true;
  return !texts_are_equal(x, now.json, wanted.json);
}

/* Returns false if the schema has the feature. `predicate` continues the words "The keyword at PATH". */
static bool require_absent(const struct schema *written, enum schema_feature feature, const char *predicate,
                           struct error *error) {
  struct bytes path = {0}, detail = {0};
  if (!schema_find_feature(written, feature, &path)) return true;
  bytes_append_string(&detail, "The keyword at ");
  bytes_append_slice(&detail, slice_of_bytes(&path));
  bytes_printf(&detail, " %s", predicate);
  schema_fault_to_error((struct schema_fault){slice_of_bytes(&path), "level", slice_of_bytes(&detail)},
                        PROBLEM_INVALID_SCHEMA, error);
  bytes_close(&path);
  bytes_close(&detail);
  return false;
}

static bool require_no_void_rule(const struct schema *schema, const char *advice, struct error *error) {
  struct schema_fault fault;
  if (!schema_find_void_rule(schema, &fault)) return true;
  struct bytes detail = {0};
  bytes_append_slice(&detail, fault.detail);
  bytes_printf(&detail, " %s", advice);
  fault.detail = slice_of_bytes(&detail);
  schema_fault_to_error(fault, PROBLEM_INVALID_SCHEMA, error);
  bytes_close(&detail);
  return false;
}

static bool check_table(struct kind_parameters given, struct stored_schema wanted,
                        const struct schema *written, const struct schema *compiled, struct error *error) {
  static const char void_advice[] = "A table cannot have a rule that does nothing.";
  if (!require_no_void_rule(written, void_advice, error) ||
      !require_no_void_rule(compiled, void_advice, error))
    return false;

  /* An existing table gets the mark only on request. So its author must say what "x-digits" is to do. */
  if (wanted.has_formats || given.formats != FLAG_MISSING ||
      !schema_find_feature(written, FEATURE_MICROSECONDS, NULL))
    return true;
  return require_absent(
      written, FEATURE_MICROSECONDS,
      "is only a note in this table, as in Coracle 0.10.0. To make it and \"format\":\"uuid\" "
      "act, declare the table with formats=true. To keep them as notes, use formats=false.",
      error);
}

#define NOTES_ADVICE "If it is only a note, as in somebody else's schema, use strict=false."

static bool check_unnamed_level(const struct schema *written, struct error *error) {
  return require_absent(written, FEATURE_DEFAULT,
                        "would be ignored, since only a table stores defaults. Declare the schema with "
                        "table=true. " NOTES_ADVICE,
                        error) &&
         require_absent(
             written, FEATURE_TIME,
             "would be ignored, since only a table or a strict schema checks and sorts times. Declare "
             "the schema with table=true or strict=true. " NOTES_ADVICE,
             error) &&
         require_no_void_rule(written, "To declare somebody else's schema as it is, use strict=false.",
                              error);
}

bool admission_check(const struct exchange *x, struct slice collection, struct kind_parameters given,
                     struct stored_schema wanted, const struct schema *written, const struct schema *compiled,
                     struct error *error) {
  static const char needs_table[] =
      "acts only in a table. Declare the schema with table=true, or remove the keyword.";
  if (wanted.kind == SCHEMA_TABLE) return check_table(given, wanted, written, compiled, error);
  if (!require_absent(written, FEATURE_TIMESTAMP, needs_table, error) ||
      !require_absent(written, FEATURE_EXTENSION, needs_table, error) ||
      !require_absent(written, FEATURE_MICROSECONDS, needs_table, error))
    return false;

  /* A later schema keeps the collection's level. */
  const bool is_first = replica_newest_schema(x->replica, collection).body.n == 0;
  const bool names_level = given.strict != FLAG_MISSING || given.table != FLAG_MISSING;
  return !is_first || names_level || check_unnamed_level(written, error);
}

bool admission_check_digits(const struct exchange *x, const struct schema *stored, const struct schema *next,
                            struct error *error) {
  struct bytes path = {0};
  size_t units = 0;
  const enum digits_verdict verdict = schemas_compare_digits(stored, next, &path, &units);
  x->call->units += units;
  if (verdict == DIGITS_LOST)
    error_set(
        error, PROBLEM_INVALID_SCHEMA,
        "The table keeps microseconds in \"%s\", and this schema would cut them. To keep them, give the "
        "field \"x-digits\":6%s. To cut them to milliseconds, give it \"x-digits\":3.",
        bytes_text(&path), schema_checks_formats(next) ? "" : ", and use formats=true");
  if (verdict == DIGITS_UNKNOWN)
    error_set(
        error, PROBLEM_INVALID_SCHEMA,
        "This schema and the stored one are too complex to tell whether a time would lose its "
        "microseconds. Check each \"x-digits\" yourself, remove the stored schema, and declare this one.");
  bytes_close(&path);
  return verdict == DIGITS_KEPT;
}

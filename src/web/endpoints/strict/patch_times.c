#include "endpoints/strict/patch_times.h"

#include <assert.h>

#include "endpoints/strict/paths.h"
#include "json/patch.h"

enum { OPERATION_UNITS = 16, PASSED_PER_UNIT = 4, POINTER_BYTES_MAX = 16 * 1024 };

static bool string_field(struct slice object, const char *name, struct slice *value) {
  return json_member(object, name, value) && json_type(*value) == JSON_STRING &&
         value->n <= POINTER_BYTES_MAX;
}

static const struct field_type *field_type_at(const struct schema *schema, struct slice path) {
  const struct field_type *field_type = schema_document_type(schema);
  struct bytes pointer = {0}, token = {0};
  json_decode(path, &pointer);
  const bool is_valid = pointer_is_valid(slice_of_bytes(&pointer));
  for (struct slice rest = slice_of_bytes(&pointer); is_valid && rest.n > 0;) {
    pointer_next_token(&rest, &token);
    struct json_step step = {.name = slice_of_bytes(&token)};
    if (!pointer_token_index(step.name, &step.index)) step.index = SIZE_MAX;
    field_type = field_type_of_step(schema, field_type, &step, false);
  }
  bytes_close(&pointer);
  bytes_close(&token);
  return field_type;
}

/* If the operation compares a value that may hold times, begins to check it and sets t->path. Returns false
 * if the operation excludes from an unknown field. */
static bool begin_operation(struct patch_times *t, struct slice operation, const uint8_t *seed,
                            struct error *error) {
  assert(t->path.n == 0);
  struct slice op, path, value;
  /* A malformed operation passes here, and the patcher refuses it. */
  if (json_type(operation) != JSON_OBJECT || !string_field(operation, "op", &op)) return true;
  const bool is_on_element =
      json_strings_equal(op, slice_of("\"include\"")) || json_strings_equal(op, slice_of("\"exclude\""));
  if (!is_on_element && !json_strings_equal(op, slice_of("\"test\""))) return true;
  if (!string_field(operation, "path", &path) || !json_member(operation, "value", &value)) return true;
  const struct field_type *field_type = field_type_at(t->strict.schema, path);
  if (field_type->kinds == 0 && json_strings_equal(op, slice_of("\"exclude\"")))
    return error_set(error, PROBLEM_INVALID_FIELD,
                     "In the strict schema, %.*s is unknown. Correct that path, or add it to the schema.",
                     (int)smaller_of(path.n, PATH_TEXT_BYTES), path.at);
  if (is_on_element) field_type = field_type_of_element(t->strict.schema, field_type, FIELD_TYPE_ANY_ELEMENT);
  if ((field_type->kinds & (KIND_TIME | KIND_DATE | KIND_ARRAY | KIND_OBJECT)) == 0) return true;
  if (t->validator == NULL) t->validator = schema_validator_new(seed);
  schema_validator_begin_types(t->validator, t->strict.schema, field_type, value);
  t->path = path;
  return true;
}

static enum schema_result refuse_operation(const struct patch_times *t, struct error *error) {
  error->has_operation = true;
  error->operation = t->begun_n - 1;
  return SCHEMA_INVALID;
}

static enum schema_result check_removals(struct patch_times *t, struct slice patch, const uint8_t *seed,
                                         size_t *budget, struct error *error) {
  if (t->validator == NULL) {
    t->is_done = memmem(patch.at, patch.n, "null", strlen("null")) == NULL;
    if (t->is_done) return SCHEMA_VALID;
    t->validator = schema_validator_new(seed);
    schema_validator_begin_removals(t->validator, t->strict.schema, json_trim(patch));
  }
  const enum schema_result result = schema_validator_step(t->validator, budget);
  if (result == SCHEMA_INVALID) {
    const struct slice detail = schema_violation(t->validator).detail;
    error_set(error, PROBLEM_INVALID_FIELD, "The patch removes an unknown field. %.*s", (int)detail.n,
              detail.at);
  }
  t->is_done = result == SCHEMA_VALID;
  return result;
}

enum schema_result patch_times_step(struct patch_times *t, const struct exchange *x, struct slice collection,
                                    struct slice patch, size_t *budget, struct error *error) {
  if (!t->has_begun) {
    const enum schema_result loaded = strict_schema_load(&t->strict, x, collection, budget, error);
    if (loaded != SCHEMA_VALID) return loaded;
    t->has_begun = true;
    t->is_done = t->strict.schema == NULL;
    if (!t->is_done) t->operations = json_open(patch);
  }
  /* An object is a merge patch, and an array has the operations of a JSON patch. */
  if (!t->is_done && json_type(patch) == JSON_OBJECT)
    return check_removals(t, patch, x->api->secret, budget, error);
  while (!t->is_done && *budget > 0) {
    if (t->path.n > 0) {
      const enum schema_result result = schema_validator_step(t->validator, budget);
      const struct schema_fault fault = schema_violation(t->validator);
      /* Only a time or date in another form is refused. A value of another type is simply unequal. */
      if (result == SCHEMA_INVALID && strcmp(fault.rule, "format") == 0) {
        error_set(error, PROBLEM_INVALID_FIELD, "At %.*s: %.*s", (int)smaller_of(t->path.n, PATH_TEXT_BYTES),
                  t->path.at, (int)fault.detail.n, fault.detail.at);
        return refuse_operation(t, error);
      }
      if (result != SCHEMA_MORE) t->path.n = 0;
      continue;
    }
    struct slice operation;
    t->begun_n++;
    if (t->begun_n > JSON_PATCH_OPERATIONS_MAX || !json_next_element(&t->operations, &operation)) {
      t->is_done = true;
      break;
    }
    budget_spend(budget, OPERATION_UNITS + operation.n / PASSED_PER_UNIT);
    if (!begin_operation(t, operation, x->api->secret, error)) return refuse_operation(t, error);
  }
  return t->is_done ? SCHEMA_VALID : SCHEMA_MORE;
}

void patch_times_close(struct patch_times *t) {
  schema_validator_free(t->validator);
  strict_schema_close(&t->strict);
}

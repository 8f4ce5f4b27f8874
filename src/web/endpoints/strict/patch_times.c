#include "endpoints/strict/patch_times.h"

#include "endpoints/strict/paths.h"
#include "json/patch.h"

enum { OPERATION_UNITS = 16, PASSED_PER_UNIT = 4, POINTER_BYTES_MAX = 16 * 1024 };

static bool string_field(struct slice object, const char *name, struct slice *value) {
  return json_member(object, name, value) && json_type(*value) == JSON_STRING &&
         value->n <= POINTER_BYTES_MAX;
}

static const struct outline *outline_at(const struct schema *schema, struct slice path) {
  const struct outline *outline = schema_outline(schema);
  struct bytes pointer = {0}, token = {0};
  json_decode(path, &pointer);
  const bool is_valid = pointer_is_valid(slice_of_bytes(&pointer));
  for (struct slice rest = slice_of_bytes(&pointer); is_valid && rest.n > 0;) {
    pointer_next_token(&rest, &token);
    struct json_step step = {.name = slice_of_bytes(&token)};
    if (!pointer_token_index(step.name, &step.index)) step.index = SIZE_MAX;
    outline = outline_of_step(schema, outline, &step, false);
  }
  bytes_close(&pointer);
  bytes_close(&token);
  return outline;
}

static void begin_operation(struct patch_times *t, struct slice operation, const uint8_t *seed) {
  struct slice op, path, value;
  if (json_type(operation) != JSON_OBJECT || !string_field(operation, "op", &op)) return;
  const bool is_on_element =
      json_strings_equal(op, slice_of("\"include\"")) || json_strings_equal(op, slice_of("\"exclude\""));
  if (!is_on_element && !json_strings_equal(op, slice_of("\"test\""))) return;
  if (!string_field(operation, "path", &path) || !json_member(operation, "value", &value)) return;
  const struct outline *outline = outline_at(t->strict.schema, path);
  if (is_on_element) outline = outline_of_element(t->strict.schema, outline, OUTLINE_ANY_ELEMENT);
  if ((outline->kinds & (KIND_TIME | KIND_DATE | KIND_ARRAY | KIND_OBJECT)) == 0) return;
  if (t->validator == NULL) t->validator = schema_validator_new(seed);
  schema_validator_begin_outline(t->validator, t->strict.schema, outline, value);
  t->path = path;
}

enum schema_result patch_times_step(struct patch_times *t, const struct exchange *x, struct slice collection,
                                    struct slice patch, size_t *budget, struct error *error) {
  if (!t->has_begun) {
    const enum schema_result loaded = strict_schema_load(&t->strict, x, collection, budget, error);
    if (loaded != SCHEMA_VALID) return loaded;
    t->has_begun = true;
    t->is_done = t->strict.schema == NULL || json_type(patch) != JSON_ARRAY;
    if (!t->is_done) t->operations = json_open(patch);
  }
  for (struct slice operation; !t->is_done && *budget > 0;) {
    if (t->path.n > 0) {
      const enum schema_result result = schema_validator_step(t->validator, budget);
      const struct schema_fault fault = schema_violation(t->validator);
      if (result == SCHEMA_INVALID && strcmp(fault.rule, "format") == 0) {
        error_set(error, PROBLEM_INVALID_FIELD, "At %.*s: %.*s", (int)smaller_of(t->path.n, PATH_TEXT_BYTES),
                  t->path.at, (int)fault.detail.n, fault.detail.at);
        error->has_operation = true;
        error->operation = t->begun_n - 1;
        return SCHEMA_INVALID;
      }
      if (result != SCHEMA_MORE) t->path.n = 0;
    } else if (t->begun_n++ < JSON_PATCH_OPERATIONS_MAX && json_next_element(&t->operations, &operation)) {
      budget_spend(budget, OPERATION_UNITS + operation.n / PASSED_PER_UNIT);
      begin_operation(t, operation, x->api->secret);
    } else {
      t->is_done = true;
    }
  }
  return t->is_done ? SCHEMA_VALID : SCHEMA_MORE;
}

void patch_times_close(struct patch_times *t) {
  schema_validator_free(t->validator);
  strict_schema_close(&t->strict);
}

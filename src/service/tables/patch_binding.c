#include "tables/patch_binding.h"

#include <assert.h>

#include "schema/migration.h"
#include "tables/paths.h"

enum { OPERATION_UNITS = 16, PASSED_PER_UNIT = 4, POINTER_BYTES_MAX = 16 * 1024 };

/* ---- Pointers ---- */

/* The field that a pointer leads to, as the schema describes it. */
struct target {
  const struct field_type *type, *container; /* The document counts as its own container. */
  bool is_nullable;
  bool is_mark; /* The last step is JSON_MERGE_ELEMENTS, with which the clients only make its parents. */
};

static struct target target_of_pointer(const struct schema *schema, struct slice pointer) {
  struct target target = {.type = schema_document_type(schema), .container = schema_document_type(schema)};
  struct bytes token = {0};
  if (pointer.n == 0 || !pointer_is_valid(pointer)) return target;
  while (pointer.n > 0) {
    pointer_next_token(&pointer, &token);
    struct json_step step = {.name = slice_of_bytes(&token)};
    if (!pointer_token_index(step.name, &step.index)) step.index = SIZE_MAX;
    /* "-" is the place behind the last element, whose index is not known here. */
    const bool appends = slice_is(step.name, "-") && (target.type->kinds & KIND_OBJECT) == 0;
    target.container = target.type;
    if (appends)
      target.type = field_type_of_element(schema, target.container, FIELD_TYPE_ANY_ELEMENT);
    else
      target.type = field_type_of_step(schema, target.container, &step, false);
  }
  target.is_nullable = field_type_has_nullable(schema, target.container, slice_of_bytes(&token));
  target.is_mark = slice_is(slice_of_bytes(&token), "$elements");
  bytes_close(&token);
  return target;
}

static struct target target_of_string(const struct schema *schema, struct slice string) {
  struct bytes pointer = {0};
  json_decode(string, &pointer);
  const struct target target = target_of_pointer(schema, slice_of_bytes(&pointer));
  bytes_close(&pointer);
  return target;
}

/* ---- The validator ---- */

static struct schema_validator *take_validator(struct patch_binding *b, const struct api *api) {
  if (b->validator == NULL) b->validator = schema_validator_new(api->secret);
  b->is_validating = true;
  return b->validator;
}

static void begin_completing(struct patch_binding *b, const struct api *api, const struct field_type *type,
                             struct slice value, enum completion_check check) {
  /* A patch that creates its document begins with {}. A stored document always has its id. */
  const bool is_stored = value.at == b->document.at && !slice_is(value, "{}");
  const struct completion completion = {.timestamps = TIMESTAMPS_KEEP,
                                        .bytes_max = api->document_bytes_max,
                                        .check = check,
                                        .is_before_write = !is_stored,
                                        .is_stored = b->stage == PATCH_COMPLETES_DOCUMENT};
  schema_validator_begin_completing_value(take_validator(b, api), b->held.schema, type, value, &completion);
}

static enum schema_result step_validator(struct patch_binding *b, size_t *budget) {
  const enum schema_result result = schema_validator_step(b->validator, budget);
  b->is_validating = result == SCHEMA_MORE;
  return result;
}

/* ---- The operations of a JSON patch ---- */

static struct slice string_field(struct slice object, const char *name) {
  struct slice value;
  const bool is_usable =
      json_member(object, name, &value) && json_type(value) == JSON_STRING && value.n <= POINTER_BYTES_MAX;
  return is_usable ? value : (struct slice){0};
}

static bool is_op(const struct patch_operation *o, const char *quoted) {
  return o->op.n > 0 && json_strings_equal(o->op, slice_of(quoted));
}

static struct patch_operation read_operation(struct slice text) {
  struct patch_operation o = {.text = text};
  struct slice value;
  if (json_type(text) != JSON_OBJECT) return o;
  o.path = string_field(text, "path");
  if (o.path.n > 0) o.op = string_field(text, "op");
  if (is_op(&o, "\"move\"") || is_op(&o, "\"copy\""))
    o.from = string_field(text, "from");
  else if (!is_op(&o, "\"compute\"") && json_member(text, "value", &value)) /* an expression is no value */
    o.value = value;
  return o;
}

static bool is_on_element(const struct patch_operation *o) {
  return is_op(o, "\"include\"") || is_op(o, "\"exclude\"");
}

static bool are_merged_null(const struct patch_operation *first, const struct patch_operation *second) {
  return slice_is(first->value, "null") && is_op(first, "\"add\"") && is_op(second, "\"remove\"") &&
         json_strings_equal(first->path, second->path);
}

/* Returns true if the operation may carry a value to a place of another type. */
static bool changes_types(const struct schema *schema, const struct patch_operation *o,
                          struct target target) {
  if (target.container->n_leading > 0 && !is_op(o, "\"test\"") && !is_op(o, "\"replace\"")) return true;
  if (o->from.n == 0) return false;
  const struct target source = target_of_string(schema, o->from);
  return source.type != target.type || source.container->n_leading > 0;
}

/* Replaces a part of the patch, which lies behind all earlier ones. */
static void rewrite(struct patch_binding *b, struct slice part, struct slice replacement) {
  const size_t offset = (size_t)(part.at - b->patch.at);
  assert(offset >= b->copied_bytes);
  bytes_append(&b->rewritten, b->patch.at + b->copied_bytes, offset - b->copied_bytes);
  bytes_append_slice(&b->rewritten, replacement);
  b->copied_bytes = offset + part.n;
}

/* Returns false if the quoted pointer begins with a name that the table has removed or renamed. */
static bool check_old_name(const struct schema *schema, struct slice quoted, struct error *error) {
  if (schema_old_names_count(schema) == 0 || quoted.n == 0 || quoted.at[1] != '/') return true;
  struct bytes pointer = {0}, renamed = {0};
  struct old_name old;
  json_decode(quoted, &pointer);
  const enum field_fate fate = migration_append_path(schema, slice_of_bytes(&pointer), &renamed, &old);
  if (fate == FIELD_RENAMED)
    error_set(error, PROBLEM_INVALID_FIELD,
              "The field \"%.200s\" was renamed to \"%.200s\". Use the new name.", bytes_text(&pointer),
              bytes_text(&renamed));
  if (fate == FIELD_REMOVED)
    error_set(error, PROBLEM_INVALID_FIELD, "The field \"%.200s\" was removed from the table.",
              bytes_text(&pointer));
  bytes_close(&pointer);
  bytes_close(&renamed);
  return fate == FIELD_STAYS;
}

static bool refuse_unknown(struct slice path, struct error *error) {
  return error_set(error, PROBLEM_INVALID_FIELD,
                   "In the strict schema, %.*s is unknown. Correct that path, or add it to the schema.",
                   (int)smaller_of(path.n, PATH_TEXT_BYTES), path.at);
}

/* Begins to complete the operation's value, if that can change it. Returns false after a refusal. */
static bool begin_operation(struct patch_binding *b, const struct api *api, struct slice text,
                            struct error *error) {
  const struct patch_operation previous = b->current, *o = &b->current;
  b->current = read_operation(text);
  if (o->op.n == 0) return true;
  if (!check_old_name(b->held.schema, o->path, error) || !check_old_name(b->held.schema, o->from, error))
    return false;
  const struct target target = target_of_string(b->held.schema, o->path);
  const bool is_table = schema_is_table(b->held.schema),
             is_unknown = target.type->kinds == 0 && !target.is_mark;
  if (is_unknown && is_op(o, "\"exclude\"")) return refuse_unknown(o->path, error);

  /* To store the null, the `add` is repeated in place of the `remove`. So later operations keep their index.
   */
  if (is_table && are_merged_null(&previous, o)) {
    if (is_unknown) return refuse_unknown(o->path, error);
    if (target.is_nullable) rewrite(b, o->text, previous.text);
    return true;
  }
  /* Without a table, an added time that ends up in a text field must keep its bytes. So we start again. */
  if (!is_table && !b->keeps_added_values && changes_types(b->held.schema, o, target)) {
    b->keeps_added_values = true;
    b->begun_n = 0;
    b->rewritten.n = 0;
    b->copied_bytes = 0;
    return true;
  }

  const bool compares = is_on_element(o) || is_op(o, "\"test\"");
  if (o->value.n == 0 || json_type(o->value) < JSON_STRING || (b->keeps_added_values && !compares))
    return true;
  const struct field_type *type = target.type;
  if (is_on_element(o)) type = field_type_of_element(b->held.schema, type, FIELD_TYPE_ANY_ELEMENT);
  if ((type->kinds & (KIND_TIME | KIND_DATE | KIND_ARRAY | KIND_OBJECT)) != 0)
    begin_completing(b, api, type, o->value, compares ? CHECK_FIELD_TYPES : CHECK_NOTHING);
  return true;
}

/* Continues to complete the current operation's value. Returns false after a refusal. */
static bool step_value(struct patch_binding *b, const struct api *api, size_t *budget, struct error *error) {
  const enum schema_result result = step_validator(b, budget);
  struct completed_document value;
  if (result == SCHEMA_INVALID) {
    const struct schema_fault fault = schema_violation(b->validator);
    const struct slice path = b->current.path;
    if (strcmp(fault.rule, SCHEMA_RULE_SIZE) == 0) return error_set_too_large(error, api);
    /* Only a wrong time or date is refused. A value of another type is simply unequal. */
    if (strcmp(fault.rule, "format") == 0)
      return error_set(error, PROBLEM_INVALID_FIELD, "At %.*s: %.*s",
                       (int)smaller_of(path.n, PATH_TEXT_BYTES), path.at, (int)fault.detail.n,
                       fault.detail.at);
  } else if (result == SCHEMA_VALID && schema_validator_take_completed(b->validator, &value)) {
    rewrite(b, b->current.value, slice_of_bytes(&value.text));
    bytes_close(&value.text);
    /* Thousands of operations could each gain a large default. */
    if (b->rewritten.n > b->patch.n + api->document_bytes_max) return error_set_too_large(error, api);
  }
  return true;
}

static enum schema_result bind_operations(struct patch_binding *b, const struct api *api, size_t *budget,
                                          struct error *error) {
  for (;;) {
    if (*budget == 0) return SCHEMA_MORE;
    bool is_accepted;
    if (b->is_validating) {
      is_accepted = step_value(b, api, budget, error);
    } else {
      struct slice text;
      if (b->begun_n == 0) b->operations = json_open(b->patch);
      if (b->begun_n == JSON_PATCH_OPERATIONS_MAX || !json_next_element(&b->operations, &text)) break;
      b->begun_n++;
      budget_spend(budget, OPERATION_UNITS + text.n / PASSED_PER_UNIT);
      is_accepted = begin_operation(b, api, text, error);
    }
    if (is_accepted) continue;
    error->has_operation = true;
    error->operation = b->begun_n - 1;
    return SCHEMA_INVALID;
  }
  if (b->rewritten.n > 0) {
    bytes_append(&b->rewritten, b->patch.at + b->copied_bytes, b->patch.n - b->copied_bytes);
    b->patch = slice_of_bytes(&b->rewritten);
  }
  return SCHEMA_VALID;
}

/* ---- The stages ---- */

static enum schema_result check_removals(struct patch_binding *b, const struct api *api, size_t *budget,
                                         struct error *error) {
  if (!b->is_validating) {
    if (memmem(b->patch.at, b->patch.n, "null", strlen("null")) == NULL) return SCHEMA_VALID;
    schema_validator_begin_removals(take_validator(b, api), b->held.schema, b->patch);
  }
  const enum schema_result result = step_validator(b, budget);
  if (result == SCHEMA_INVALID) {
    const struct slice detail = schema_violation(b->validator).detail;
    error_set(error, PROBLEM_INVALID_FIELD, "The patch removes an unknown field. %.*s", (int)detail.n,
              detail.at);
  }
  return result;
}

static enum schema_result complete_document(struct patch_binding *b, const struct api *api, size_t *budget,
                                            struct error *error) {
  if (!b->is_validating)
    begin_completing(b, api, schema_document_type(b->held.schema), b->document, CHECK_NOTHING);
  const enum schema_result result = step_validator(b, budget);
  if (result == SCHEMA_VALID && schema_validator_take_completed(b->validator, &b->completed))
    b->document = slice_of_bytes(&b->completed.text);
  if (result != SCHEMA_INVALID) return result;
  const struct schema_fault fault = schema_violation(b->validator);
  if (strcmp(fault.rule, SCHEMA_RULE_SIZE) == 0)
    error_set_too_large(error, api);
  else
    schema_fault_to_error(fault, PROBLEM_SCHEMA_VIOLATED, error);
  return SCHEMA_INVALID;
}

enum schema_result patch_binding_step(struct patch_binding *b, const struct exchange *x,
                                      struct slice collection, size_t *budget, struct error *error) {
  enum schema_result result = SCHEMA_VALID;
  if (b->stage == PATCH_LOADS_SCHEMA) {
    result = newest_strict_schema_load(&b->held, x, collection, budget, error);
    if (result != SCHEMA_VALID) return result;
    b->stage = b->held.schema != NULL ? PATCH_COMPLETES_DOCUMENT : PATCH_IS_BOUND;
  }
  if (b->stage == PATCH_COMPLETES_DOCUMENT) {
    if (schema_is_table(b->held.schema) && !b->is_complete)
      result = complete_document(b, x->api, budget, error);
    if (result != SCHEMA_VALID) return result;
    b->stage = b->is_known_to_fit ? PATCH_IS_BOUND : PATCH_IS_READ;
  }
  if (b->stage == PATCH_IS_READ) {
    /* A patch of another type is malformed, and fails when it is applied. */
    if (b->kind == JSON_PATCH && json_type(b->patch) == JSON_ARRAY)
      result = bind_operations(b, x->api, budget, error);
    else if (b->kind == JSON_MERGE_PATCH && json_type(b->patch) == JSON_OBJECT)
      result = check_removals(b, x->api, budget, error);
    if (result == SCHEMA_VALID) b->stage = PATCH_IS_BOUND;
  }
  return result;
}

static bool stores_null(const void *schema, struct slice pointer) {
  return target_of_pointer(schema, pointer).is_nullable;
}

static bool append_new_object(const void *schema, struct slice pointer, struct bytes *out) {
  return field_type_append_new_object(schema, target_of_pointer(schema, pointer).type, out);
}

struct json_patch *patch_binding_start(const struct patch_binding *b, const struct api *api) {
  assert(b->stage == PATCH_IS_BOUND);
  struct json_patch *patch =
      json_patch_new(b->kind, b->document, b->patch, api->document_bytes_max, api->secret);
  if (b->held.schema != NULL && schema_is_table(b->held.schema))
    json_patch_set_rules(patch, (struct json_patch_rules){b->held.schema, stores_null, append_new_object});
  return patch;
}

void patch_binding_close(struct patch_binding *b) {
  schema_validator_free(b->validator);
  held_schema_release(&b->held);
  bytes_close(&b->completed.text);
  bytes_close(&b->rewritten);
}

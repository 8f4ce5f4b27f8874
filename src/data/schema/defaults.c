/* Prepares a table's automatic fields. Each default is completed and validated once, so a write only copies
 * its text. A default that needs another one waits on a stack, and starts again when that one is ready.
 *
 * A default that needs itself is refused. The limit on all their texts also stops defaults that nest
 * exponentially. */
#include "schema/placement.h"

#include "json/compact.h"

enum { DEFAULTS_BYTES_MAX = 1024 * 1024, UNITS_MAX = 64 * 1024 * 1024, STEP_UNITS = 1024, FIELD_UNITS = 32 };

struct defaults_builder {
  struct schema *schema;
  uint32_t token; /* The keywords before it have been searched for timestamps. */
  uint32_t extension_steps_n;
  bool has_checked_extensions;
  uint32_t fields_left; /* Inner fields come last, so from the end few defaults have to wait. */
  uint32_t depth, stack[JSON_DEPTH_MAX]; /* of automatic fields */
  /* These belong to the field on top of the stack. */
  bool is_validating;
  uint32_t passed_n;                  /* of its subschemas */
  struct bytes given;                 /* its default, without white space; owned */
  struct schema_validator *validator; /* owned */
  uint64_t total_work;
};

/* ---- Timestamps ---- */

void refuse_misplaced_timestamp(struct schema *s, uint32_t value) {
  schema_refuse(s, TIMESTAMP_KEYWORD, value, "The timestamp",
                "is misplaced. Put one \"" TIMESTAMP_KEYWORD
                "\" on a top-level field with \"type\":\"string\" and "
                "\"format\":\"date-time\", which may be nullable");
}

static bool resembles_timestamp_keyword(struct slice name) {
  static const char *const keyword = TIMESTAMP_KEYWORD;
  char text[2 * sizeof TIMESTAMP_KEYWORD] = {0};
  if (name.n >= sizeof text) return false;
  memcpy(text, name.at, name.n);
  return slice_is_caseless(name, keyword) || nearest_word(text, &keyword, 1) != NULL;
}

static void check_unknown_keyword(struct schema *s, uint32_t name) {
  const uint32_t value = name + 1;
  const bool names_timestamp = timestamp_named(s, value) != TIMESTAMP_NONE;
  if (!schema_string_is(s, name, TIMESTAMP_KEYWORD)) {
    if (names_timestamp && resembles_timestamp_keyword(tape_text(&s->tape, name)))
      schema_refuse(s, TIMESTAMP_KEYWORD, name, "The keyword", "is unknown. Write \"" TIMESTAMP_KEYWORD "\"");
    else
      extensions_check_keyword(s, name);
  } else if (!names_timestamp && schema_string_is(s, value, "default")) {
    schema_refuse(s, TIMESTAMP_KEYWORD, value, "The value",
                  "needs an extended table. Declare the schema with extended=true or --extended");
  } else if (!names_timestamp) {
    schema_refuse(s, TIMESTAMP_KEYWORD, value, "The value",
                  "must be \"created\" or \"updated\", or else \"default\"");
  } else if (!s->meanings[value].is_placed) {
    refuse_misplaced_timestamp(s, value);
  }
}

static void add_timestamp(struct schema *s, struct automatic_field *field) {
  if ((s->field_types.at[s->edges.at[field->edge].field_type].listed_types & TYPE_STRING) != 0) {
    schema_refuse(s, TIMESTAMP_KEYWORD, field->name, "The timestamp",
                  "must allow any time. Remove its \"enum\" or \"const\"");
    return;
  }
  if (s->timestamps == NULL) s->timestamps = memory_zalloc(sizeof *s->timestamps);
  if (s->timestamps->n == SCHEMA_TIMESTAMPS_MAX) {
    schema_refuse(s, "limit", 0, "The schema", "has more than %d fields with \"" TIMESTAMP_KEYWORD "\"",
                  SCHEMA_TIMESTAMPS_MAX);
    return;
  }
  struct bytes pointer = {0};
  pointer_append_token(&pointer, tape_text(&s->tape, field->name));
  field->timestamp_path = (uint8_t)s->timestamps->n;
  const char *problem = json_paths_add(s->timestamps, slice_of_bytes(&pointer));
  if (problem != NULL)
    schema_refuse(s, TIMESTAMP_KEYWORD, field->name, "The name of the timestamp", "%s", problem);
  bytes_close(&pointer);
}

/* ---- Defaults ---- */

static void refuse_size(struct schema *s, const struct automatic_field *field) {
  schema_refuse(
      s, "limit", field->name, "The default of the field",
      "is too large. With the defaults within them, all defaults together may have %s bytes, and each "
      "fewer than %d levels",
      GROUPED(DEFAULTS_BYTES_MAX), JSON_DEPTH_MAX);
}

void refuse_costly_defaults(struct schema *s) {
  schema_refuse(s, "limit", 0, "The schema", "needs too much work to check its defaults. Make them smaller");
}

/* With an empty value, the field stays missing. */
static void set_value(struct schema *s, struct automatic_field *field, struct slice value, uint64_t *work) {
  struct json_skip skip = {0};
  const char *at = value.at;
  if (value.n > 0) json_skip(&skip, &at, value.at + value.n);
  field->levels = (uint8_t)skip.levels_max;
  field->value_offset = (uint32_t)s->defaults.n;
  field->value_bytes = (uint32_t)value.n;
  field->is_ready = true;
  bytes_append_slice(&s->defaults, value);
  *work += value.n / 4;
  if (s->defaults.n > DEFAULTS_BYTES_MAX || field->levels >= JSON_DEPTH_MAX) refuse_size(s, field);
}

/* Makes the field ready at once, or puts it on the stack. */
static void take_field(struct defaults_builder *b, uint32_t number, uint64_t *work) {
  struct schema *s = b->schema;
  struct automatic_field *field = &s->automatic.at[number];
  if (field->is_ready) return;
  if (field->given_default == 0) {
    set_value(s, field, slice_of(field->needs_null ? "null" : ""), work);
    if (field->timestamp != TIMESTAMP_NONE && s->result == SCHEMA_MORE) add_timestamp(s, field);
    return;
  }
  for (uint32_t i = 0; i < b->depth; i++) {
    if (b->stack[i] != number) continue;
    schema_refuse(
        s, "default", field->given_default, "The default",
        "never ends, since it lacks a field that gets this default again. Remove it, or make it null");
    return;
  }
  if (b->depth == JSON_DEPTH_MAX)
    refuse_size(s, &s->automatic.at[b->stack[0]]);
  else
    b->stack[b->depth++] = number;
}

static void begin_validation(struct defaults_builder *b, const struct automatic_field *field,
                             uint64_t *work) {
  const struct schema *s = b->schema;
  size_t budget = SIZE_MAX; /* a default has less than SCHEMA_BYTES_MAX */
  b->given.n = 0;
  bytes_append_slice(&b->given, tape_source_of_field(&s->tape, field->given_default - 1));
  json_compact_step(&(struct json_compactor){0}, &b->given, &budget);
  *work += SIZE_MAX - budget;
  validator_begin_default(b->validator, s, &s->field_types.at[s->edges.at[field->edge].field_type],
                          s->field_subschemas.at[field->first_subschema + b->passed_n],
                          slice_of_bytes(&b->given), DEFAULTS_BYTES_MAX);
}

static void handle_violation(struct defaults_builder *b, struct automatic_field *field, uint64_t *work) {
  struct schema *s = b->schema;
  const struct violation *violation = validator_violation(b->validator);
  if (violation->kind == VIOLATION_DEFAULT_NOT_READY) {
    take_field(b, violation->numbers[0], work);
  } else if (violation->kind == VIOLATION_SIZE || violation->kind == VIOLATION_DEPTH) {
    refuse_size(s, field);
  } else if (tape_type(&s->tape, field->given_default) == JSON_NULL) {
    /* The field's type allows null, but a rule such as `not` forbids it. */
    s->meanings[field->given_default].is_forbidden_null = true;
    s->edges.at[field->edge].is_nullable = false;
    set_value(s, field, slice_of(""), work);
    b->depth--;
  } else {
    schema_refuse(s, "default", field->given_default, "The default", "breaks the rules of its field");
    bytes_append_string(&s->refusal, " ");
    bytes_append_slice(&s->refusal, schema_violation(b->validator).detail);
    bytes_append_string(&s->refusal, " Correct the default, or remove it.");
  }
}

/* Continues to validate the default on top of the stack, against one of its field's subschemas at a time. */
static void step_default(struct defaults_builder *b, uint64_t *work) {
  struct automatic_field *field = &b->schema->automatic.at[b->stack[b->depth - 1]];
  if (!b->is_validating) begin_validation(b, field, work);
  size_t budget = STEP_UNITS;
  const enum schema_result result = schema_validator_step(b->validator, &budget);
  *work += STEP_UNITS - budget;
  b->is_validating = result == SCHEMA_MORE;
  if (result == SCHEMA_MORE) return;
  if (result == SCHEMA_INVALID) {
    b->passed_n = 0;
    handle_violation(b, field, work);
    return;
  }
  b->passed_n++;
  if (b->passed_n < field->n_subschemas) return;
  struct completed_document completed;
  const bool has_changed = schema_validator_take_completed(b->validator, &completed);
  set_value(b->schema, field, slice_of_bytes(has_changed ? &completed.text : &b->given), work);
  bytes_close(&completed.text);
  b->passed_n = 0;
  b->depth--;
}

struct defaults_builder *defaults_builder_new(struct schema *s) {
  uint8_t seed[JSON_SEED_BYTES] = {0};
  memcpy(seed, &s->hash_key, sizeof s->hash_key);
  struct defaults_builder *b = memory_zalloc(sizeof *b);
  b->schema = s;
  b->fields_left = s->automatic.n;
  b->validator = schema_validator_new(seed);
  return b;
}

bool defaults_builder_step(struct defaults_builder *b, uint64_t *work) {
  struct schema *s = b->schema;
  const uint64_t before = *work;
  if (b->token < s->tape.tokens.n) {
    if (s->meanings[b->token].ignored == IGNORED_UNKNOWN) {
      check_unknown_keyword(s, b->token);
      if (s->has_formats && s->result == SCHEMA_MORE) formats_check_keyword(s, b->token);
      *work += FIELD_UNITS;
    }
    b->token++;
    return false;
  }
  *work += FIELD_UNITS;
  if (b->total_work > UNITS_MAX)
    refuse_costly_defaults(s);
  else if (s->is_extended && !b->has_checked_extensions)
    b->has_checked_extensions = extensions_check_step(s, b->extension_steps_n++, work);
  else if (b->depth > 0)
    step_default(b, work);
  else if (b->fields_left > 0)
    take_field(b, --b->fields_left, work);
  else
    return true;
  b->total_work += *work - before;
  return false;
}

size_t defaults_builder_memory(const struct defaults_builder *b) {
  return b != NULL ? sizeof *b + b->given.capacity + schema_validator_memory(b->validator) : 0;
}

void defaults_builder_free(struct defaults_builder *b) {
  if (b == NULL) return;
  schema_validator_free(b->validator);
  bytes_close(&b->given);
  free(b);
}

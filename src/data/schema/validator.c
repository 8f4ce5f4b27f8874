/* Takes a document through the phases of a check, each of which can pause. The validator reads the document
 * onto a tape. For a strict schema, it then checks the field types, and may complete the document. It runs
 * the rules (rules.c), and explains a violation. */
#include "schema/validator.h"

#include <assert.h>

enum { KEPT_BYTES_MAX = 64 * 1024 }; /* Buffers up to this size stay for the next document. */

/* ---- Phases ---- */

static uint64_t work_limit(struct slice document) {
  enum { EXTRA_BYTES = 64 * 1024 };
  return SCHEMA_WORK_MAX * ((uint64_t)document.n + EXTRA_BYTES);
}

static bool hides_id(const struct schema_validator *v) {
  return !v->is_part && !v->skips_rules && !v->schema->names_id;
}

static void explain_conflict(struct schema_validator *v) {
  enum { SHOWN_BYTES = 200 };
  trail_begin(&v->trail, 0);
  trail_append(&v->trail, v->migration.conflict.new_name);
  v->rule = RENAMED_KEYWORD;
  v->detail.n = 0;
  bytes_append_string(&v->detail, "The fields ");
  text_append_cut(&v->detail, v->migration.conflict.quoted_names[0], SHOWN_BYTES);
  bytes_append_string(&v->detail, " and ");
  text_append_cut(&v->detail, v->migration.conflict.quoted_names[1], SHOWN_BYTES);
  bytes_append_string(&v->detail,
                      " have different values, so renaming would lose one. Make them equal, or remove one.");
}

/* Once a stored version has its new names, the other phases begin again with that text. */
static void migrate(struct schema_validator *v, size_t *budget) {
  const enum schema_result result = migration_step(&v->migration, budget);
  const struct slice text = slice_of_bytes(&v->migration.text);
  const struct completion completion = v->completer.options;
  if (result == SCHEMA_MORE) return;
  v->phase = PHASE_READ;
  if (result == SCHEMA_INVALID) {
    explain_conflict(v);
    v->result = SCHEMA_INVALID;
  } else if (text.n > completion.bytes_max && text.n > v->tape.text.n) {
    v->violation = (struct violation){.kind = VIOLATION_SIZE, .numbers = {(uint32_t)completion.bytes_max}};
    v->is_too_large = true;
  } else if (text.n > 0) {
    tape_begin(&v->tape, text, hides_id(v));
    completer_begin(&v->completer, v->schema, &completion);
  }
}

/* Returns false if it has paused. */
static bool read_tape(struct schema_validator *v) {
  while (!tape_is_complete(&v->tape)) {
    if (is_paused(v)) return false;
    v->work += tape_step(&v->tape);
  }
  return true;
}

static enum outcome check_field_types(struct schema_validator *v) {
  while (v->walk.field_type != NULL && v->walk.token < v->tape.tokens.n) {
    if (is_paused(v)) return AGAIN;
    if (type_walk_step(&v->walk, v->schema, &v->tape, &v->work)) continue;
    v->violation = type_walk_violation(&v->walk, v->schema, &v->tape);
    return BROKEN;
  }
  return HOLDS;
}

/* Checks the field types too. If the document changes, the rules get a new tape and a new limit on work. */
static enum outcome complete(struct schema_validator *v) {
  const enum schema_result result = completer_run(&v->completer, v->pause);
  if (result != SCHEMA_VALID) return result == SCHEMA_MORE ? AGAIN : BROKEN;
  if (v->skips_rules) return HOLDS;
  const struct slice completed = slice_of_bytes(&v->completer.result.text);
  if (completed.n > 0) tape_begin(&v->tape, completed, hides_id(v));
  v->work_max = v->work + work_limit(v->tape.text);
  v->pause = smaller_of(v->pause, v->work_max + 1);
  return HOLDS;
}

/* The field types are checked before the rules, since they give better advice for a misspelt name or a time.
 */
static enum outcome run(struct schema_validator *v) {
  if (v->phase == PHASE_READ) {
    if (!read_tape(v)) return AGAIN;
    if (v->is_too_large) return BROKEN;
    v->phase = PHASE_FIELD_TYPES;
  }
  if (v->phase == PHASE_FIELD_TYPES) {
    const enum outcome outcome = v->completes ? complete(v) : check_field_types(v);
    if (outcome != HOLDS || v->skips_rules) return outcome;
    v->phase = PHASE_READ_COMPLETED;
  }
  if (v->phase == PHASE_READ_COMPLETED) {
    if (!read_tape(v)) return AGAIN;
    v->phase = PHASE_CHECK;
    if (rules_begin(v) == BROKEN) return BROKEN;
  }
  return rules_run(v);
}

/* ---- Validators ---- */

static void release_buffers(struct schema_validator *v) {
  tape_close(&v->tape);
  matcher_close(&v->matcher);
  digest_set_close(&v->digests);
  ARRAY_CLOSE(v->frames);
  ARRAY_CLOSE(v->evaluated);
  ARRAY_CLOSE(v->seen);
  ARRAY_CLOSE(v->completer.present);
  bytes_close(&v->completer.scratch);
}

static size_t buffer_bytes(const struct schema_validator *v) {
  return tape_memory(&v->tape) + ARRAY_BYTES(v->matcher.paths) + ARRAY_BYTES(v->matcher.marks) +
         ARRAY_BYTES(v->digests.digests) + ARRAY_BYTES(v->digests.slots) + ARRAY_BYTES(v->frames) +
         ARRAY_BYTES(v->evaluated) + ARRAY_BYTES(v->seen) + ARRAY_BYTES(v->completer.present) +
         v->completer.scratch.capacity;
}

struct schema_validator *schema_validator_new(const uint8_t seed[JSON_SEED_BYTES]) {
  struct schema_validator *v = memory_zalloc(sizeof *v);
  memcpy(v->digester.seed, seed, JSON_SEED_BYTES);
  v->completer.tape = &v->tape;
  v->completer.walk = &v->walk;
  v->completer.work = &v->work;
  v->completer.violation = &v->violation;
  return v;
}

void schema_validator_free(struct schema_validator *v) {
  if (v == NULL) return;
  release_buffers(v);
  bytes_close(&v->completer.result.text);
  migration_close(&v->migration);
  trail_close(&v->trail);
  bytes_close(&v->detail);
  free(v);
}

/* `field_type` is NULL for a plain schema. */
static void begin(struct schema_validator *v, const struct schema *schema,
                  const struct field_type *field_type, struct slice value, bool skips_rules) {
  v->schema = schema;
  v->phase = PHASE_READ;
  v->walk.checks_only_removals = false;
  v->result = SCHEMA_MORE;
  v->work = 0;
  v->work_max = work_limit(value);
  v->frames.n = 0;
  v->evaluated.n = 0;
  v->n_waiting = 0;
  v->search_item = 0;
  v->failure.node = NULL;
  v->matcher.is_running = false;
  v->digester.tape = NULL;
  v->walk.field_type = field_type;
  v->walk.token = 0;
  v->walk.depth = 0;
  v->skips_rules = skips_rules;
  v->is_part = field_type != NULL && field_type != schema_document_type(schema);
  v->is_excerpt = false;
  v->subschema = 0;
  v->completes = false;
  v->is_too_large = false;
  migration_close(&v->migration);
  bytes_close(&v->completer.result.text);
  tape_begin(&v->tape, value, hides_id(v));
}

void schema_validator_begin(struct schema_validator *v, const struct schema *schema, struct slice document) {
  assert(schema->result == SCHEMA_VALID);
  begin(v, schema, schema->is_strict ? schema_document_type(schema) : NULL, document, false);
}

void schema_validator_begin_types(struct schema_validator *v, const struct schema *schema,
                                  const struct field_type *field_type, struct slice value) {
  assert(schema->result == SCHEMA_VALID);
  begin(v, schema, field_type, value, true);
}

static void begin_completing(struct schema_validator *v, const struct schema *schema,
                             const struct field_type *field_type, struct slice value,
                             const struct completion *completion) {
  begin(v, schema, field_type, value, completion->check != CHECK_ALL_RULES);
  v->is_excerpt = completion->is_excerpt;
  if (!schema->is_strict) return;
  v->completes = true;
  /* The limit on bytes bounds the work of completing. complete() sets the limit for the rules. */
  v->work_max = INT64_MAX;
  completer_begin(&v->completer, schema, completion);
  if (!completion->is_stored || schema->old_fields.n == 0) return;
  v->phase = PHASE_MIGRATE;
  migration_begin(&v->migration, schema, value, completion->old_values, completion->changes);
  v->migration.moves_only_timestamps = completion->changes_only_timestamps;
}

void schema_validator_begin_completing(struct schema_validator *v, const struct schema *schema,
                                       struct slice document, const struct completion *completion) {
  assert(schema->result == SCHEMA_VALID);
  begin_completing(v, schema, schema->is_strict ? schema_document_type(schema) : NULL, document, completion);
}

void schema_validator_begin_completing_value(struct schema_validator *v, const struct schema *schema,
                                             const struct field_type *field_type, struct slice value,
                                             const struct completion *completion) {
  assert(schema->result == SCHEMA_VALID && completion->check != CHECK_ALL_RULES);
  begin_completing(v, schema, field_type, value, completion);
}

void validator_begin_default(struct schema_validator *v, const struct schema *schema,
                             const struct field_type *field_type, uint32_t subschema, struct slice value,
                             size_t bytes_max) {
  begin_completing(v, schema, field_type, value,
                   &(struct completion){.bytes_max = bytes_max, .check = CHECK_ALL_RULES});
  v->subschema = subschema;
}

void schema_validator_begin_removals(struct schema_validator *v, const struct schema *schema,
                                     struct slice patch) {
  schema_validator_begin_types(v, schema, schema_document_type(schema), patch);
  v->walk.checks_only_removals = true;
}

enum schema_result schema_validator_step(struct schema_validator *v, size_t *budget) {
  enum { EXPLANATION_UNITS = 512 };
  if (v->result != SCHEMA_MORE) return v->result;
  if (v->phase == PHASE_MIGRATE) {
    migrate(v, budget);
    if (v->result != SCHEMA_MORE || *budget == 0) return v->result;
  }
  if (v->phase != PHASE_EXPLAIN) {
    const uint64_t before = v->work;
    v->pause = before + smaller_of(*budget, v->work_max + 1 - before);
    enum outcome outcome = run(v);
    budget_spend(budget, (size_t)(v->work - before));
    if (v->work > v->work_max) outcome = exceed(v, VIOLATION_WORK_LIMIT, 0);
    if (outcome == AGAIN) return SCHEMA_MORE;
    if (outcome == BROKEN) {
      v->phase = PHASE_EXPLAIN;
      trail_begin(&v->trail, v->violation.value);
    }
  }
  if (v->phase == PHASE_EXPLAIN) {
    if (!trail_step(&v->trail, &v->tape, budget)) return SCHEMA_MORE;
    v->detail.n = 0;
    v->rule = violation_describe(&v->violation, v->schema, &v->tape, v->is_part, &v->trail, &v->detail);
    bytes_close(&v->completer.result.text);
    budget_spend(budget, EXPLANATION_UNITS);
  }
  v->result = v->phase == PHASE_EXPLAIN ? SCHEMA_INVALID : SCHEMA_VALID;
  if (buffer_bytes(v) > KEPT_BYTES_MAX) release_buffers(v);
  return v->result;
}

bool schema_validator_take_completed(struct schema_validator *v, struct completed_document *completed) {
  assert(v->result == SCHEMA_VALID);
  *completed = (struct completed_document){0};
  if (v->completer.result.text.n > 0) {
    *completed = v->completer.result;
    v->completer.result = (struct completed_document){0};
  } else if (v->migration.text.n > 0) {
    completed->text = v->migration.text;
    v->migration.text = (struct bytes){0};
  } else {
    return false;
  }
  completed->removed_n = v->migration.removed_n;
  completed->moved_n = v->migration.moved_n;
  migration_close(&v->migration);
  return true;
}

const struct violation *validator_violation(const struct schema_validator *v) {
  return &v->violation;
}

struct schema_fault schema_violation(const struct schema_validator *v) {
  return (struct schema_fault){trail_pointer(&v->trail), v->rule, slice_of_bytes(&v->detail)};
}

size_t schema_validator_memory(const struct schema_validator *v) {
  return sizeof *v + buffer_bytes(v) + trail_memory(&v->trail) + v->detail.capacity +
         v->completer.result.text.capacity + v->migration.text.capacity;
}

/* Applies committed commands to the store. Every node must reach the same outcome here, so an outcome depends
 * only on the command and on the replicated state. */
#include "store/internal.h"

#include "base/codec.h"
#include "base/memory.h"
#include "store/counters.h"
#include "store/creations.h"
#include "store/old_keys.h"
#include "store/partial.h"
#include "store/progress.h"

#include <assert.h>
#include <stdlib.h>

/* ---- One document ---- */

/* The part of a command that a PUT or DELETE needs. A transaction has thousands, so it is kept small. */
struct document_command {
  enum command_type type;
  enum command_condition condition;
  uint64_t revision, lasts_ms;
  struct slice collection, id, body;
  bool has_base;
};

/* A PUT or DELETE, together with the result of evaluating its condition. */
struct step {
  struct document_command command;
  uint64_t hash;                /* table_hash() of the document's collection and id */
  struct store_record *current; /* the stored document, borrowed; NULL if it does not exist */
  enum store_outcome outcome;   /* the outcome that executing the command now would have */
  struct store_record *record;  /* the new document or the violation, once it is prepared; owned */
};

static bool condition_holds(enum command_condition condition, uint64_t revision,
                            const struct store_record *current) {
  switch (condition) {
  case COMMAND_ALWAYS:
    return true;
  case COMMAND_IF_ABSENT:
  case COMMAND_CREATE:
    return current == NULL;
  case COMMAND_IF_PRESENT:
    return current != NULL;
  case COMMAND_IF_REVISION:
  case COMMAND_IF_BASE:
  case COMMAND_UNCHANGED:
    return current != NULL && current->revision == revision;
  }
  abort(); /* command_decode() rejects all other conditions */
}

bool store_condition_holds(const struct command *c, const struct store_record *current) {
  return condition_holds(c->condition, c->revision, current);
}

static struct document_command document_command_of(const struct command *c) {
  return (struct document_command){.type = c->type,
                                   .condition = c->condition,
                                   .revision = c->revision,
                                   .lasts_ms = c->lasts_ms,
                                   .collection = c->collection,
                                   .id = c->id,
                                   .body = c->body,
                                   .has_base = command_has_base(c)};
}

static void begin_step(const struct store *store, const struct command *c, struct step *step) {
  step->command = document_command_of(c);
  step->hash = table_hash(&store->table, c->collection, c->id);
}

/* Returns the begun steps of a batch or transaction, which the caller frees. */
static struct step *begin_steps(const struct store *store, const struct command *command) {
  struct step *steps = memory_alloc(command->operations_n * sizeof *steps), *step = steps;
  struct command operation;
  for (struct slice left = command->encoded_operations; command_next(&left, &operation); step++)
    begin_step(store, &operation, step);
  return steps;
}

/* Call this before step i of n is looked up. It lets the cache misses of several lookups overlap. */
static void prefetch_documents(const struct store *store, const struct step *steps, size_t i, size_t n) {
  enum { GROUP = 16 };
  if (i % GROUP != 0) return;
  uint64_t hashes[GROUP];
  const size_t group_n = smaller_of(n - i, GROUP);
  for (size_t k = 0; k < group_n; k++) hashes[k] = steps[i + k].hash;
  table_prefetch_items(&store->table, hashes, group_n);
  unique_indexes_prefetch(store, steps[i].command.collection, hashes, group_n);
}

static void look_up(const struct store *store, struct step *step) {
  step->current = store_find(store, step->hash, step->command.collection, step->command.id);
}

/* Returns true if the PUT takes over the deadline of the stored document. The newer forms do not take over a
 * deadline that has passed. The leader deletes an expired document on condition of its revision, so a stream
 * of such writes would otherwise keep it alive forever. */
static bool keeps_deadline(const struct store *store, const struct step *step) {
  const uint64_t lasts_ms = step->command.lasts_ms;
  if (!(lasts_ms & COMMAND_LASTS_IF_NEW) || step->current == NULL) return false;
  return lasts_ms == COMMAND_LASTS_AS_BEFORE || !step->current->expires ||
         store_record_expires_ms(step->current) >= store_clock_ms(store);
}

/* Evaluates the condition of a step that is looked up, without changing the store. */
static void evaluate(const struct store *store, struct step *step) {
  const struct document_command *c = &step->command;
  step->record = NULL;
  if (c->lasts_ms == COMMAND_LASTS_KEEP && !keeps_deadline(store, step)) {
    step->outcome = STORE_NOT_FOUND;
  } else if (condition_holds(c->condition, c->revision, step->current)) {
    if (c->condition == COMMAND_UNCHANGED)
      step->outcome = STORE_UNCHANGED;
    else if (c->type == COMMAND_PUT)
      step->outcome = step->current != NULL ? STORE_REPLACED : STORE_CREATED;
    else
      step->outcome = step->current != NULL ? STORE_DELETED : STORE_NOT_FOUND;
  } else if (c->condition == COMMAND_CREATE) {
    step->outcome = STORE_EXISTS;
  } else {
    step->outcome = c->has_base ? STORE_BASE_MOVED : STORE_PRECONDITION_FAILED;
  }
}

/* Returns the record that a PUT stores. */
static struct store_record *make_record(const struct store *store, const struct step *step,
                                        uint64_t revision) {
  const struct document_command *c = &step->command;
  uint64_t expires_ms = 0; /* 0 means that the document never expires */
  if (keeps_deadline(store, step))
    expires_ms = store_record_expires_ms(step->current);
  else if (c->lasts_ms != 0 && c->lasts_ms != COMMAND_LASTS_AS_BEFORE)
    expires_ms = expiring_time(store_clock_ms(store), c->lasts_ms & ~COMMAND_LASTS_IF_NEW);

  struct store_record *r = store_record_of_version(c->collection, c->id, c->body, revision, expires_ms);
  r->is_new = step->current == NULL;
  r->is_replacement = step->current != NULL;
  return store->partial != NULL ? partial_reduce(store, r) : r;
}

/* Makes a change for each step that is not STORE_UNCHANGED, and returns their number. */
static size_t make_changes(const struct store *store, const struct step *steps, size_t n, uint64_t revision,
                           struct unique_change *changes) {
  size_t changes_n = 0;
  for (const struct step *step = steps; step < steps + n; step++) {
    if (step->outcome == STORE_UNCHANGED) continue;
    struct store_record *record =
        step->command.type == COMMAND_PUT ? make_record(store, step, revision) : NULL;
    changes[changes_n++] = (struct unique_change){step->hash, step->current, record};
  }
  return changes_n;
}

/* Makes the records of n steps that take effect together, and enters them into the unique indexes, unless
 * staging has done both. Their conditions hold, and `changes` has room for n. Returns n, and all steps must
 * then be executed; or the step that a unique index rejects. */
static size_t prepare(struct store *store, struct step *steps, size_t n, uint64_t revision,
                      struct unique_change *changes) {
  struct store_operation violation;
  size_t accepted_n;
  if (store->staged != NULL) {
    accepted_n = staged_end(store, changes, &violation);
  } else {
    const size_t changes_n = make_changes(store, steps, n, revision, changes);
    accepted_n = unique_indexes_apply(store, changes, changes_n, &violation);
  }

  size_t rejected = n;
  for (size_t i = 0, change = 0; i < n; i++) {
    if (steps[i].outcome == STORE_UNCHANGED) continue;
    assert(changes[change].old == steps[i].current);
    steps[i].record = changes[change].record;
    if (change == accepted_n) rejected = i;
    change++;
  }
  if (rejected == n) return n;
  for (size_t i = 0; i < n; i++) store_record_unref(steps[i].record);
  steps[rejected].outcome = violation.outcome;
  steps[rejected].record = violation.record;
  return rejected;
}

/* Executes a step that is prepared or has failed. Returns a reference to the record for the result, or NULL.
 */
static struct store_record *execute(struct store *store, const struct step *step, uint64_t revision) {
  switch (step->outcome) {
  case STORE_CREATED:
    store_insert(store, step->hash, store_record_ref(step->record));
    return step->record;
  case STORE_REPLACED:
    store_replace(store, step->hash, step->current, store_record_ref(step->record));
    return step->record;
  case STORE_DELETED: {
    const struct slice collection = store_record_collection(step->current);
    if (!collection_is_hidden(collection))
      deletions_add(&store->deletions, revision, collection, store_record_id(step->current),
                    step->current->expires);
    store_remove(store, step->hash, step->current);
    return NULL;
  }
  case STORE_UNCHANGED:
  case STORE_EXISTS:
  case STORE_PRECONDITION_FAILED:
    return step->current != NULL ? store_record_ref(step->current) : NULL;
  default:
    return step->record;
  }
}

/* Begins to load what execute() reads of the stored document: its two ends, and its place in the table. */
static void prefetch_replaced(const struct store *store, const struct step *step) {
  table_prefetch(&store->table, step->hash);
  if (step->current == NULL) return;
  const struct slice body = store_record_body(step->current);
  __builtin_prefetch(body.at + body.n);
}

/* Applies a begun step that succeeds or fails by itself. */
static struct store_operation apply_step(struct store *store, struct step *step, uint64_t revision) {
  look_up(store, step);
  evaluate(store, step);
  if (!outcome_is_failure(step->outcome) && step->outcome != STORE_BASE_MOVED)
    prepare(store, step, 1, revision, &(struct unique_change){0});
  return (struct store_operation){step->outcome, execute(store, step, revision)};
}

/* ---- All commands ---- */

bool outcome_is_failure(enum store_outcome outcome) {
  return outcome == STORE_EXISTS || outcome == STORE_NOT_FOUND || outcome == STORE_PRECONDITION_FAILED ||
         outcome_is_violation(outcome);
}

/* Evaluates all operations. Returns false if two of them name the same document. Their number is limited, so
 * the hash table needs no allocation. */
static bool evaluate_all(const struct store *store, struct step *steps, size_t n) {
  uint16_t seen[2 * COMMAND_CASCADE_MAX]; /* a hash table of 1 + the number of a step; 0 is free */
  const size_t places = 2 * n;
  memset(seen, 0, places * sizeof *seen);
  for (size_t i = 0; i < n; i++) {
    const struct document_command *c = &steps[i].command;
    prefetch_documents(store, steps, i, n);
    look_up(store, &steps[i]);
    evaluate(store, &steps[i]);
    size_t at = steps[i].hash % places;
    for (; seen[at] != 0; at = (at + 1) % places) {
      const struct step *other = &steps[seen[at] - 1];
      if (other->hash == steps[i].hash && slice_equal(other->command.id, c->id) &&
          slice_equal(other->command.collection, c->collection))
        return false;
    }
    seen[at] = (uint16_t)(i + 1);
  }
  return true;
}

/* Returns the evaluated steps of a transaction whose every operation is a staged change. Nothing has changed
 * or moved since the staging, so the changes tell all that is left to do, and the steps need no command. */
static struct step *resume_steps(const struct unique_change *changes, size_t n) {
  struct step *steps = memory_alloc(n * sizeof *steps);
  for (size_t i = 0; i < n; i++) {
    const enum store_outcome if_stored = changes[i].old != NULL ? STORE_REPLACED : STORE_CREATED;
    steps[i] = (struct step){.hash = changes[i].hash,
                             .current = changes[i].old,
                             .outcome = changes[i].record != NULL ? if_stored : STORE_DELETED};
  }
  return steps;
}

/* Executes all evaluated steps, or none. With `stages`, steps whose conditions hold are only staged, and the
 * result is CORACLE_EBUSY. */
static int execute_all(struct store *store, struct step *steps, size_t n, bool stages,
                       struct unique_change *changes, struct store_result *result) {
  /* A failed condition takes precedence over an outdated base revision, because recomputing the patch is
   * pointless if the transaction would fail anyway. */
  size_t failed = n;
  for (size_t i = 0; i < n; i++) {
    if (outcome_is_failure(steps[i].outcome)) {
      failed = i;
      break;
    }
    if (steps[i].outcome == STORE_BASE_MOVED && failed == n) failed = i;
  }

  const size_t staged_n =
      failed == n && stages ? make_changes(store, steps, n, result->revision, changes) : 0;
  if (staged_n > 0) {
    staged_begin(store, result->revision, changes, staged_n);
    return CORACLE_EBUSY;
  }
  store->indexes.is_ahead = store->staged != NULL;
  if (failed == n) failed = prepare(store, steps, n, result->revision, changes);
  assert(store->staged == NULL); /* the conditions of a staged transaction still hold */

  const bool is_done = failed == n;
  result->operations_n = is_done ? n : failed + 1;
  result->operations = memory_zalloc(result->operations_n * sizeof *result->operations);
  for (size_t i = 0; i < result->operations_n; i++) {
    struct store_operation *operation = &result->operations[i];
    operation->outcome = steps[i].outcome;
    store->indexes.applied_operation = i;
    /* A resumed step has not read its document yet, and the next line needs the length of that. */
    if (i + 2 * CHANGES_AHEAD < n) memory_prefetch(steps[i + 2 * CHANGES_AHEAD].current);
    if (i + CHANGES_AHEAD < n) prefetch_replaced(store, &steps[i + CHANGES_AHEAD]);
    if (is_done || i == failed) operation->record = execute(store, &steps[i], result->revision);
  }
  store->indexes.is_ahead = false;
  store->indexes.work += n - result->operations_n; /* those behind a failure were evaluated too */
  if (is_done) {
    result->outcome = STORE_DONE;
  } else if (steps[failed].outcome == STORE_BASE_MOVED) {
    result->outcome = STORE_BASE_MOVED;
  } else {
    result->outcome = STORE_REFUSED;
    result->failed = (uint16_t)failed;
    result->failed_outcome = steps[failed].outcome;
  }
  return 0;
}

/* Returns CORACLE_EMALFORMED, and changes nothing, if two operations name the same document. */
static int apply_transaction(struct store *store, const struct command *transaction, bool stages,
                             struct store_result *result) {
  const size_t n = transaction->operations_n;
  const struct unique_change *staged = staged_changes(store, n);
  struct step *steps = staged != NULL ? resume_steps(staged, n) : begin_steps(store, transaction);
  struct unique_change *changes = memory_alloc(n * sizeof *changes);
  int error = CORACLE_EMALFORMED;
  if (staged != NULL || evaluate_all(store, steps, n))
    error = execute_all(store, steps, n, stages, changes, result);
  free(changes);
  free(steps);
  return error;
}

static void apply_batch(struct store *store, const struct command *batch, struct store_result *result) {
  struct step *steps = begin_steps(store, batch);
  result->outcome = STORE_DONE;
  result->operations_n = batch->operations_n;
  result->operations = memory_alloc(batch->operations_n * sizeof *result->operations);
  for (size_t i = 0; i < batch->operations_n; i++) {
    prefetch_documents(store, steps, i, batch->operations_n);
    store->indexes.applied_operation = i;
    result->operations[i] = apply_step(store, &steps[i], result->revision);
  }
  free(steps);
}

/* Returns the first protocol version whose images can hold the setting. */
static uint64_t protocol_of_setting(const struct command *c) {
  if (c->type == COMMAND_DECLARE_SEARCH || c->type == COMMAND_REMOVE_SEARCH) return PROTOCOL_SEARCH;
  if (c->type == COMMAND_DECLARE_REFERENCES || c->type == COMMAND_REMOVE_REFERENCES)
    return PROTOCOL_REFERENCES;
  if (c->type == COMMAND_REMOVE_SCHEMA) return PROTOCOL_SCHEMAS;

  assert(c->type == COMMAND_DECLARE_SCHEMA);
  if (stored_schema_parse(c->body).has_formats) return PROTOCOL_FORMATS;
  if (stored_schema_parse(c->body).is_extended) return PROTOCOL_EXTENDED_TABLES;
  if (stored_schema_is_table(c->body)) return PROTOCOL_TABLES;
  return stored_schema_is_strict(c->body) ? PROTOCOL_STRICT_SCHEMAS : PROTOCOL_SCHEMAS;
}

/* Stores a schema, a search or references in their hidden collection, or removes them. */
static enum store_outcome apply_setting(struct store *store, const struct command *command,
                                        const char *hidden_collection, uint64_t revision) {
  const struct command write = {.type = command->body.n > 0 ? COMMAND_PUT : COMMAND_DELETE,
                                .collection = slice_of(hidden_collection),
                                .id = command->collection,
                                .body = command->body};
  struct step step;
  begin_step(store, &write, &step);
  /* The version keeps older nodes from reading an image with that collection. A leader has raised it already.
   */
  store_raise_protocol(store, protocol_of_setting(command), revision);
  store_record_unref(apply_step(store, &step, revision).record);
  return step.outcome;
}

/* Applies a command that is not a retry. Fails only as apply_transaction() does. */
static int apply_command(struct store *store, const struct command *command, struct store_result *result) {
  struct step step;
  /* The version selects the format of images that has room for more indexes. */
  if (command->has_high_limits) store_raise_protocol(store, PROTOCOL_MORE_INDEXES, result->revision);
  switch (command->type) {
  case COMMAND_PUT:
  case COMMAND_DELETE:
    begin_step(store, command, &step);
    result->record = apply_step(store, &step, result->revision).record;
    result->outcome = step.outcome;
    return 0;
  case COMMAND_TRANSACTION:
    return apply_transaction(store, command, false, result);
  case COMMAND_BATCH:
    apply_batch(store, command, result);
    return 0;
  case COMMAND_DROP:
    if (store_drop(store, command->collection))
      deletions_add(&store->deletions, result->revision, command->collection, (struct slice){0}, false);
    result->outcome = STORE_DROPPED;
    return 0;
  case COMMAND_DECLARE_INDEX:
    unique_indexes_keep_plain(store, command->collection, command->id);
    result->outcome = store_declare_index(store, command->collection, command->id, command->has_high_limits);
    return 0;
  case COMMAND_DECLARE_CASELESS_ORDER:
    store_raise_protocol(store, PROTOCOL_CASELESS_ORDER, result->revision);
    unique_indexes_keep_plain(store, command->collection, command->id);
    result->outcome = store_declare_index(store, command->collection, command->id, true);
    if (result->outcome != STORE_FULL)
      result->outcome = store_add_caseless_order(store, command->collection, command->id);
    return 0;
  case COMMAND_DECLARE_UNIQUE:
    result->outcome = store_declare_unique(store, command, result->revision);
    return 0;
  case COMMAND_CHECK_UNIQUE:
    result->outcome = store_check_unique(store, command, result->revision);
    return 0;
  case COMMAND_REMOVE_INDEX:
    unique_indexes_remove(store, command->collection, command->id);
    result->outcome = store_remove_index(store, command->collection, command->id);
    return 0;
  case COMMAND_DECLARE_SCHEMA:
  case COMMAND_REMOVE_SCHEMA:
    old_names_note_schema(store, command->collection, command->body, result->revision);
    result->outcome = apply_setting(store, command, SCHEMAS_COLLECTION, result->revision);
    return 0;
  case COMMAND_DECLARE_SEARCH:
  case COMMAND_REMOVE_SEARCH:
    result->outcome = apply_setting(store, command, SEARCHES_COLLECTION, result->revision);
    return 0;
  case COMMAND_DECLARE_REFERENCES:
  case COMMAND_REMOVE_REFERENCES:
    store->references_revision = result->revision;
    result->outcome = apply_setting(store, command, REFERENCES_COLLECTION, result->revision);
    return 0;
  case COMMAND_RAISE_COUNTER:
    store_raise_protocol(store, PROTOCOL_SERIAL_IDS, result->revision);
    counters_raise(store, command->collection, command->counter, result->revision);
    result->outcome = STORE_DONE;
    return 0;
  case COMMAND_RAISE_PROTOCOL:
    store_raise_protocol(store, command->protocol, result->revision);
    result->outcome = STORE_DONE;
    return 0;
  case COMMAND_FORGET:
    /* Only an image with a protocol version can hold the revision. A leader has raised it already. */
    store_raise_protocol(store, PROTOCOL_FORGET, result->revision);
    store_set_forget_revision(store, result->revision);
    deletions_forget(&store->deletions);
    unique_indexes_forget_deleted_ids(store);
    if (store_protocol(store) >= PROTOCOL_CLAIMS_WITHOUT_IDS) keys_erase_claimed_ids(store);
    progress_erase_places(store);
    result->outcome = STORE_DONE;
    return 0;
  case COMMAND_FORGET_KEYS:
    keys_forget_up_to(store, command->revision);
    result->outcome = STORE_DONE;
    return 0;
  case COMMAND_ABANDON_CHANGE:
    progress_abandon_oldest(store, command->revision, result->revision);
    result->outcome = STORE_DONE;
    return 0;
  case COMMAND_MARK:
    /* Only an image of this protocol version can hold marks. A leader has raised it already. */
    store_raise_protocol(store, PROTOCOL_TERM_MARKS, result->revision);
    store_add_mark(store, command, result->revision);
    result->outcome = STORE_DONE;
    return 0;
  case COMMAND_CLOCK:
  case COMMAND_PROGRESS:
    result->outcome = STORE_DONE;
    return 0;
  case COMMAND_ONCE:
  case COMMAND_SCOPED_ONCE:
  case COMMAND_LASTING:
  case COMMAND_ORIGIN:
  case COMMAND_UNDOES:
  case COMMAND_NOTES:
  case COMMAND_MORE_INDEXES:
  case COMMAND_LARGE_TRANSACTION:
  case COMMAND_HUGE_TRANSACTION:
    break;
  }
  abort(); /* command_decode() returns none of these types */
}

/* Returns false if the work has run out. */
static bool scan_document(struct store *store, struct step *step, size_t work_max) {
  if (step->command.condition == COMMAND_UNCHANGED) return true;
  look_up(store, step);
  return step->current == NULL ||
         declared_indexes_scan_ahead(store, step->current, step->command.body, work_max);
}

/* Continues to scan the documents that a command names. Returns true when all are scanned. */
static bool scan_ahead(struct store *store, const struct command *command, size_t work_max) {
  struct declared_indexes *m = &store->indexes;
  struct slice left = command->encoded_operations;
  struct command operation;
  if (command->operations_n == 1) {
    command_next(&left, &operation);
    command = &operation;
  }
  /* Deferring an array costs more than updating it, so a single write rarely does it. */
  if (command->type == COMMAND_PUT || command->type == COMMAND_DELETE) {
    if (!declared_indexes_have_many_arrays(m, command->collection)) return true;
    struct step step;
    begin_step(store, command, &step);
    return scan_document(store, &step, work_max);
  }

  const size_t n = command->operations_n;
  if (n == 0) return true;
  struct step *steps = begin_steps(store, command);
  for (; m->scanned_operations < n && m->work <= work_max; m->scanned_operations++) {
    prefetch_documents(store, steps, m->scanned_operations, n);
    if (!scan_document(store, &steps[m->scanned_operations], work_max)) break;
  }
  free(steps);
  return m->scanned_operations == n;
}

/* Returns true, and sets the outcome, if the command must have no effect because of its idempotency key. */
static bool is_stopped_by_key(const struct store *store, const struct command_once *once,
                              const struct command *c, struct store_result *result) {
  if (c->progress.n == 0) return store_replay_outcome(store, once, c->shared_key, result);
  if (progress_is_next(store, once, c)) return false;
  result->outcome = STORE_OUT_OF_TURN;
  return true;
}

static void remember_outcome(struct store *store, struct command_once *once, const struct command *c,
                             struct store_result *result) {
  if (c->progress.n > 0) {
    /* Only an image of this protocol version can hold the progress. A leader has raised it already. */
    store_raise_protocol(store, PROTOCOL_KEYED_CHANGES, result->revision);
    /* A transaction that has failed leaves its change where it was. */
    if (result->outcome == STORE_DONE) progress_advance(store, once, c, result);
    return;
  }
  const bool has_statuses = c->type == COMMAND_TRANSACTION && result->outcome == STORE_DONE;
  if (has_statuses && store_protocol(store) >= PROTOCOL_STATUSES) creations_write_note(c, result, once->note);
  /* BASE_MOVED is not final: the leader recomputes the patch and proposes it with the same key. */
  if (result->outcome != STORE_BASE_MOVED) keys_remember_result(store, once, result);
}

int store_apply(struct store *store, uint64_t index, const void *command, size_t bytes,
                struct store_result *result) {
  return store_apply_in_steps(store, index, command, bytes, SIZE_MAX, result);
}

int store_apply_in_steps(struct store *store, uint64_t index, const void *command, size_t bytes,
                         size_t work_max, struct store_result *result) {
  struct store_result r = {.revision = index};
  struct command c;
  struct command_once once;
  bool has_once;
  if (store->staged != NULL && !staged_step(store, index, work_max)) return CORACLE_EBUSY;
  int error = command_decode(command, bytes, &c, &once, &has_once);
  if (error != 0) return error;
  assert(index > store->revision); /* each entry is applied once, in log order */

  if (!has_once || !is_stopped_by_key(store, &once, &c, &r)) {
    const bool may_pause = store->indexes.n > 0 && work_max < SIZE_MAX && store->staged == NULL;
    const bool stages = may_pause && staged_is_needed(store, &c);
    if (may_pause && !stages && !scan_ahead(store, &c, work_max)) return CORACLE_EBUSY;
    /* The clock is advanced first, because the command's times to live count from its own timestamp. */
    const uint64_t before_ms = store_clock_ms(store);
    if (c.clock_ms > before_ms) store_set_clock(store, c.clock_ms);
    error = stages ? apply_transaction(store, &c, true, &r) : apply_command(store, &c, &r);
    declared_indexes_end_scans(&store->indexes);
    if (error != 0) {
      store_set_clock(store, before_ms);
      return error;
    }
    counters_follow_result(store, &r);
    if (c.clock_ms != 0) r.clock_ms = store_clock_ms(store);
    if (has_once) remember_outcome(store, &once, &c, &r);
    if (store->partial != NULL) partial_end_command(store, &c, &r);
  }
  store->memory.kept_bytes = 0; /* the small copies of many entries must not add up to an eviction */
  store->revision = index;
  *result = r;
  return 0;
}

void store_result_close(struct store_result *result) {
  store_record_unref(result->record);
  for (size_t i = 0; i < result->operations_n; i++) store_record_unref(result->operations[i].record);
  free(result->operations);
  *result = (struct store_result){0};
}

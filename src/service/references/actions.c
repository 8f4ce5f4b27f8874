#include "references/actions.h"

#include "api/proposals.h"

/* ---- Setting nulls ---- */

/* Rule 12. All other bytes of the document stay as they are. */
static void set_nulls(struct cascade *c, struct slice collection, struct slice document, struct bytes *text,
                      size_t *budget) {
  enum { COPIED_PER_UNIT = 16 };
  const struct reference_list references = references_from(c->references, collection);
  for (size_t i = 0; i < references.n; i++) {
    if (references.at[i]->on_delete != ON_DELETE_NULL) continue;
    const struct slice value = reference_read(references.at[i], document, budget);
    if (cascade_find_deleted_parent(c, references.at[i], value) == NO_TARGET) continue;
    const size_t before = (size_t)(value.at - document.at);
    struct bytes changed = {0};
    bytes_reserve(&changed, document.n + strlen("null"));
    bytes_append(&changed, document.at, before);
    bytes_append_string(&changed, "null");
    bytes_append(&changed, value.at + value.n, document.n - before - value.n);
    bytes_close(text);
    *text = changed;
    document = slice_of_bytes(text);
    budget_spend(budget, document.n / COPIED_PER_UNIT);
  }
  assert(text->n > 0);
}

/* Continues to set `updated` (rule 12). Validation could keep a parent alive, and a default could name a
 * missing parent. So an unfinished table leaves its defaults to its filling. */
static enum integrity_verdict complete(struct actions *a, const struct exchange *x,
                                       const struct store_record *base, size_t *budget, struct error *error) {
  struct action *action = &a->all.at[a->all.n - 1];
  const struct slice collection = store_record_collection(base);
  if (a->validator == NULL) {
    const enum schema_result loaded = newest_strict_schema_load(&a->table, x, collection, budget, error);
    if (loaded != SCHEMA_VALID) return loaded == SCHEMA_MORE ? INTEGRITY_MORE : INTEGRITY_GIVES_UP;
    if (a->table.schema == NULL || !schema_has_timestamps(a->table.schema)) return INTEGRITY_HOLDS;
    const struct completion completion = {.timestamps = TIMESTAMPS_SET_UPDATED,
                                          .changes_only_timestamps = true,
                                          .base = store_record_body(base),
                                          .wall_ms = x->view->wall_ms,
                                          .bytes_max = API_DOCUMENT_BYTES_LIMIT,
                                          .is_stored = true,
                                          .check = CHECK_NOTHING};
    a->validator = schema_validator_new(x->api->secret);
    schema_validator_begin_completing(a->validator, a->table.schema, slice_of_bytes(&action->text),
                                      &completion);
  }
  const enum schema_result result = *budget > 0 ? schema_validator_step(a->validator, budget) : SCHEMA_MORE;
  if (result == SCHEMA_MORE) return INTEGRITY_MORE;
  struct completed_document completed = {0};
  if (result == SCHEMA_VALID && schema_validator_take_completed(a->validator, &completed)) {
    bytes_close(&action->text);
    action->text = completed.text;
  }
  return INTEGRITY_HOLDS;
}

static void end_completion(struct actions *a) {
  schema_validator_free(a->validator);
  a->validator = NULL;
  held_schema_release(&a->table);
  a->is_completing = false;
}

/* ---- Operations ---- */

/* A delete has no condition, so that updates of the child need not restart the cascade. */
static struct command operation_of(const struct cascade *c, const struct action *action) {
  const struct target *target = &c->targets.at[action->target];
  struct command operation = {.type = COMMAND_DELETE,
                              .collection = store_record_collection(target->record),
                              .id = store_record_id(target->record)};
  if (target->fate == TARGET_DELETED) return operation;
  operation.type = COMMAND_PUT;
  operation.condition = COMMAND_IF_BASE;
  operation.revision = target->record->revision;
  operation.body = slice_of_bytes(&action->text);
  operation.lasts_ms = target->record->expires ? COMMAND_LASTS_AS_BEFORE : 0;
  operation.stamp = action->stamp;
  operation.references_stamp = REFERENCES_STAMP_ACTION;
  return operation;
}

/* Rule 13: makes the request's own put do the action too. It keeps its place in the entry. */
static void merge(struct command *write, const struct command *action) {
  assert(write->type == COMMAND_PUT);
  write->type = action->type;
  write->body = action->body; /* for a null, actions_add() has made it from the put's own body */
  write->stamp = action->stamp;
  if (write->condition == COMMAND_UNCHANGED) write->condition = COMMAND_IF_BASE;
  if (action->type == COMMAND_PUT) return;

  /* The put has become a delete, which has no time to live. Two conditions exist only for puts, so the delete
   * gets the ones that test the same. */
  write->lasts_ms = 0;
  if (write->condition == COMMAND_IF_BASE) write->condition = COMMAND_IF_REVISION;
  if (write->condition == COMMAND_CREATE) write->condition = COMMAND_IF_ABSENT;
}

enum integrity_verdict actions_add(struct actions *a, struct cascade *c, const struct exchange *x,
                                   uint32_t number, size_t *budget, struct error *error) {
  enum { ACTION_UNITS = 16, LENGTH_BYTES = 4 };
  const struct target *target = &c->targets.at[number];
  const bool is_written = number < c->writes_n;
  if (!a->is_completing) *ARRAY_PUSH(a->all) = (struct action){.target = number};
  struct action *action = &a->all.at[a->all.n - 1];
  if (!a->is_completing && target->fate == TARGET_NULLED) {
    const struct slice collection = store_record_collection(target->record);
    set_nulls(c, collection, is_written ? c->writes[number].body : store_record_body(target->record),
              &action->text, budget);
    action->stamp = conformance_stamp_unchecked(x, collection);
    a->is_completing = !is_written && !x->call->keeps_timestamps;
  }
  if (a->is_completing) {
    const enum integrity_verdict verdict = complete(a, x, target->record, budget, error);
    if (verdict != INTEGRITY_HOLDS) return verdict;
    end_completion(a);
  }
  const struct command operation = operation_of(c, action);
  if (!is_written) a->entry_bytes += LENGTH_BYTES + command_size(&operation);
  a->text_bytes += action->text.capacity;
  budget_spend(budget, ACTION_UNITS);
  return INTEGRITY_HOLDS;
}

bool actions_are_current(const struct actions *a, const struct cascade *c, const struct exchange *x) {
  for (size_t i = 0; i < a->all.n; i++) {
    const struct target *target = &c->targets.at[a->all.at[i].target];
    if (target->fate == TARGET_NULLED &&
        !conformance_is_current(x, store_record_collection(target->record), a->all.at[i].stamp))
      return false;
  }
  return true;
}

struct command *actions_make_operations(const struct actions *a, const struct cascade *c,
                                        const struct exchange *x, bool with_writes, size_t *n) {
  struct command *operations = memory_alloc((c->writes_n + a->all.n) * sizeof *operations);
  *n = with_writes ? c->writes_n : 0;
  memcpy(operations, c->writes, *n * sizeof *operations);
  for (size_t i = 0; i < *n; i++) operations[i].references_stamp = 0;
  for (size_t i = 0; i < a->all.n; i++) {
    const struct action *action = &a->all.at[i];
    const struct command operation = operation_of(c, action);
    if (action->target < c->writes_n)
      merge(&operations[action->target], &operation);
    else
      operations[(*n)++] = operation;
  }
  uint64_t stamp = 0;
  for (size_t i = 0; i < *n; i++) {
    if (i == 0 || !slice_equal(operations[i].collection, operations[i - 1].collection))
      stamp = integrity_stamp(x, operations[i].collection);
    operations[i].references_stamp |= stamp;
  }
  return operations;
}

void actions_close(struct actions *a) {
  end_completion(a);
  for (size_t i = 0; i < a->all.n; i++) bytes_close(&a->all.at[i].text);
  ARRAY_CLOSE(a->all);
  *a = (struct actions){0};
}

size_t actions_memory_bytes(const struct actions *a) {
  return ARRAY_BYTES(a->all) + a->text_bytes +
         (a->validator != NULL ? schema_validator_memory(a->validator) : 0);
}

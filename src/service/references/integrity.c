#include "references/integrity.h"

#include "api/content.h"
#include "api/outcomes.h"
#include "api/proposals.h"
#include "base/node.h"
#include "base/simulated.h"
#include "store/loans.h"

enum {
  RESTARTS_MAX = 64,
  PART_BYTES = 256 * 1024,
  PREFIXES_BYTES_MAX = 256, /* of an entry's idempotency key and origin */
  TARGET_BYTES = 80,        /* the most memory that one target of a delete in parts usually takes */
  OPERATION_UNITS = 32,     /* cost of proposing one operation */
};

/* Only a cycle makes a part larger than this, or than PART_BYTES. */
TUNABLE(PART_OPERATIONS, 1000, 1, 3);
TUNABLE(SMALL_ENTRY_TARGETS_MAX, COMMAND_CASCADE_MAX, 1, 4);
TUNABLE(ATTEMPT_NULLS_MAX, UINT32_MAX, 1, 5);

/* ---- Memory ---- */

size_t integrity_memory_bytes(const struct integrity *k) {
  if (k == NULL) return 0;
  return sizeof *k + cascade_memory_bytes(&k->cascade) + ARRAY_BYTES(k->links) +
         delete_order_memory_bytes(&k->order) + actions_memory_bytes(&k->actions) +
         k->barrier.documents.capacity * sizeof(struct target_slot);
}

static uint64_t free_memory_bytes(const struct exchange *x) {
  const struct measures *measures = x->view->measures;
  return measures != NULL && measures->memory_max_bytes > 0 ? measures->memory_left_bytes : UINT64_MAX;
}

/* Returns how many nulls one attempt keeps track of. All of them could fill the memory, and a full node sets
 * no nulls. So a delete in parts searches again for the rest. A dry run cannot, since it writes nothing. */
static size_t nulls_max(const struct integrity *k) {
  enum { FREE_MEMORY_SHARE = 4 };
  if (!k->is_in_parts || k->dry_run != NULL) return SIZE_MAX;
  const uint64_t fitting_n = k->free_bytes / FREE_MEMORY_SHARE / TARGET_BYTES;
  return smaller_of(fitting_n > PART_OPERATIONS ? fitting_n : PART_OPERATIONS, ATTEMPT_NULLS_MAX);
}

/* An attempt is large if its actions take much memory, or if it keeps its view beyond one step. */
struct large_attempts {
  size_t bytes;         /* of all of them */
  uint64_t entry_index; /* of the last entry that one of them has made */
};

static void uncount_memory(struct integrity *k) {
  if (k->large != NULL) k->large->bytes -= k->counted_bytes;
  k->large = NULL;
}

/* A delete of a few bytes can need megabytes for its actions, and a full node still accepts it. So large
 * attempts share half of the free memory.
 *
 * Their entries can change most leaves of the store's trees in one step, and each older view keeps a copy of
 * those. So while memory is short, a large attempt waits until the entry of the one before is applied. */
static enum integrity_verdict require_memory(struct integrity *k, const struct exchange *x,
                                             struct error *error) {
  enum { SMALL_BYTES = 32 * 1024 }; /* a rough choice, so that a delete with few children does not wait */
  static const struct endpoint_state_type type = {.bytes = sizeof(struct large_attempts)};
  const struct cascade *c = &k->cascade;
  const size_t bytes = integrity_memory_bytes(k) + k->actions.all.n * sizeof *k->operations;
  uncount_memory(k);
  if (c->view == NULL && (bytes <= SMALL_BYTES || c->targets.n == c->writes_n)) return INTEGRITY_HOLDS;

  struct large_attempts *large = api_endpoint_state(x->api, &type);
  const bool has_pending_entry = replica_applied(x->replica) < large->entry_index &&
                                 large->entry_index <= replica_last_proposal(x->replica);
  const bool is_alone = large->bytes == 0 && !has_pending_entry;
  const bool is_short =
      store_limits_copies(replica_store(x->replica)) || large->bytes + bytes > free_memory_bytes(x) / 2;
  if (!is_alone && is_short) return INTEGRITY_WAITS;
  k->large = large;
  k->counted_bytes = bytes;
  large->bytes += bytes;
  /* The other half is for applying the entry. A part needs little for that. */
  const uint64_t bytes_max = k->is_in_parts ? k->free_bytes : k->free_bytes / 2;
  if (bytes <= bytes_max) return INTEGRITY_HOLDS;

  /* A bulk delete then tries again with fewer matches, or in parts. */
  if (!k->is_in_parts && (k->wants_small_entry || k->dry_run != NULL))
    return cascade_refuse_too_large(bytes_max, "bytes", error);
  error_set(error, PROBLEM_BUSY,
            "This node has too little free memory for the actions of this delete just now. Try again, delete "
            "in parts with atomic=false, delete some of the children first, or give the node more memory.");
  return INTEGRITY_GIVES_UP;
}

/* ---- Attempts ---- */

void integrity_free_operations(struct integrity *k) {
  free(k->operations);
  k->operations = NULL;
  k->operations_n = 0;
}

static void end_entry(struct integrity *k) {
  integrity_free_operations(k);
  actions_close(&k->actions);
  k->has_actions = false;
}

void integrity_end_part(struct integrity *k, struct replica *replica) {
  assert(k->is_in_parts && !k->has_writes);
  for (size_t i = 0; i < k->actions.all.n; i++) {
    struct target *target = &k->cascade.targets.at[k->actions.all.at[i].target];
    store_record_unref(target->record);
    target->record = NULL;
  }
  end_entry(k);
  k->restarts = 0;

  /* The next attempt finds the nulls that this one has left out. */
  if (k->cascade.has_more_nulls && k->targets_at == k->cascade.targets.n) integrity_end_attempt(k, replica);
}

void integrity_end_attempt(struct integrity *k, struct replica *replica) {
  if (k == NULL) return;
  end_entry(k);
  delete_order_close(&k->order);
  cascade_close(&k->cascade, replica);
  ARRAY_CLOSE(k->links);
  k->linked_n = 0;
  k->targets_at = 0;
  uncount_memory(k);
}

void integrity_restart(struct integrity *k, const struct exchange *x) {
  k->restarts++;
  k->give_up_ms = 0;
  k->blocking_index = replica_last_proposal(x->replica);
  k->blocking_order = replica_proposal_order(x->replica);
  barrier_raise(&k->barrier, x, &k->cascade.slots);
  integrity_end_attempt(k, x->replica);
}

void integrity_close(struct integrity *k, struct replica *replica) {
  if (k == NULL) return;
  integrity_end_attempt(k, replica);
  barrier_lower(&k->barrier);
  *k = (struct integrity){0};
}

/* Rule 3: returns true, with the error, if the write would fail on the stored document whatever its
 * references say. */
static bool fails_by_itself(const struct exchange *x, const struct command *write, struct error *error) {
  if (write->type == COMMAND_DROP || write->condition == COMMAND_CREATE || command_has_base(write))
    return false;
  const struct store_record *stored = store_get(replica_store(x->replica), write->collection, write->id);
  const bool holds = store_condition_holds(write, stored);
  if (holds && (stored != NULL || write->type == COMMAND_PUT)) return false;
  enum store_outcome outcome = holds ? STORE_NOT_FOUND : STORE_PRECONDITION_FAILED;
  if (write->type == COMMAND_DELETE) outcome = delete_outcome_for_client(x->call, outcome, stored);
  outcome_to_error(outcome, stored, error);
  return true;
}

static enum integrity_verdict begin_attempt(struct integrity *k, const struct exchange *x,
                                            struct error *error) {
  struct cascade *c = &k->cascade;
  if (k->restarts >= RESTARTS_MAX) {
    error_set(error, PROBLEM_BUSY,
              "Other writes kept changing the documents that this delete reaches; try again.");
    return INTEGRITY_GIVES_UP;
  }
  if (replica_applied(x->replica) < k->blocking_index &&
      replica_proposal_order(x->replica) == k->blocking_order)
    return INTEGRITY_WAITS;
  c->targets_max = k->wants_small_entry ? SMALL_ENTRY_TARGETS_MAX : COMMAND_CASCADE_MAX;
  if (k->is_in_parts) c->targets_max = smaller_of(job_bytes_max(x) / TARGET_BYTES, INT32_MAX / 2);
  c->barrier = &k->barrier;
  c->ignored = k->dry_run;
  k->free_bytes = free_memory_bytes(x);
  c->nulls_max = nulls_max(k);
  cascade_open(c, x);
  x->call->units += c->writes_n * OPERATION_UNITS;
  /* A delete that cannot succeed stays out of the log, where new children would have to wait for it. */
  for (size_t i = 0; i < c->parents.n; i++) {
    k->failed = c->parents.at[i];
    if (fails_by_itself(x, &c->writes[k->failed], error)) return INTEGRITY_REFUSES;
  }

  /* A delete in parts reads its document, which is no parent if the references were removed meanwhile. */
  if (k->is_in_parts) {
    k->failed = 0;
    if (fails_by_itself(x, &c->writes[0], error)) return INTEGRITY_REFUSES;
    assert(c->targets.at[0].record != NULL);
  }
  return INTEGRITY_HOLDS;
}

/* ---- The parents of the puts ---- */

/* Rule 13: returns true if an action will replace this value of a put by null, so that it needs no parent.
 * That is so only if the stored version names the deleted parent too. A new value must fail by rule 6, even
 * if another field of the document gets a null. */
static bool becomes_null(struct cascade *c, const struct target *target, const struct reference *reference,
                         struct slice value) {
  if (target->fate != TARGET_NULLED) return false;
  if (cascade_find_deleted_parent(c, reference, value) == NO_TARGET) return false;
  return reference_has_value(reference, store_record_body(target->record), value);
}

/* Reading the documents may take several slices, but all parents are looked up in the last. */
static bool collect_links(struct integrity *k, size_t *budget) {
  struct cascade *c = &k->cascade;
  for (; k->linked_n < c->writes_n; k->linked_n++) {
    const struct command *write = &c->writes[k->linked_n];
    const struct target *target = &c->targets.at[k->linked_n];
    /* Only a stored document needs parents, and a cascade may have turned the put into a delete (rule 13). */
    if (target->fate == TARGET_DELETED || !write_may_store_document(write)) continue;
    if (*budget == 0) return false;

    const struct reference_list references = references_from(c->references, write->collection);
    for (size_t i = 0; i < references.n; i++) {
      const struct reference *reference = references.at[i];
      const struct slice value = reference_read(reference, write->body, budget);
      if (value.at != NULL && !becomes_null(c, target, reference, value))
        *ARRAY_PUSH(k->links) = (struct parent_link){k->linked_n, reference, value};
    }
  }
  return true;
}

/* Rule 6. */
static enum parent_fate fate_in_cascade(const void *cascade, const struct exchange *x,
                                        struct slice collection, struct slice id) {
  const struct cascade *c = cascade;
  const uint32_t target = cascade_find(c, collection, id);
  (void)x;
  if (target == NO_TARGET) return PARENT_UNTOUCHED;
  return c->targets.at[target].fate == TARGET_DELETED ? PARENT_DELETED : PARENT_WRITTEN;
}

static enum integrity_verdict check_writes(struct integrity *k, const struct exchange *x,
                                           struct error *error) {
  struct cascade *c = &k->cascade;
  const struct other_writes others = {fate_in_cascade, c};
  enum integrity_verdict verdict = INTEGRITY_HOLDS;
  for (size_t i = 0; i < c->writes_n && verdict == INTEGRITY_HOLDS; i++) {
    k->failed = i;
    verdict = parents_check_target(x, &c->writes[i], error);
  }
  for (size_t i = 0; i < k->links.n && verdict == INTEGRITY_HOLDS; i++) {
    const struct parent_link *link = &k->links.at[i];
    k->failed = link->write;
    verdict =
        parents_check_value(x, &c->writes[link->write], link->reference, link->value, &others, &c->id, error);
  }
  x->call->units += k->links.n * OPERATION_UNITS;
  return verdict;
}

/* ---- The actions of the next entry ---- */

static size_t entry_bytes_max(const struct integrity *k) {
  return k->wants_small_entry ? LARGE_ENTRY_BYTES : CORACLE_RAFT_ENTRY_BYTES_MAX;
}

/* Every child needs an action. The request's own write needs one only if it is a put that a cascade or a null
 * has reached (rule 13). */
static bool needs_action(const struct cascade *c, uint32_t target) {
  if (target >= c->writes_n) return true;
  return c->writes[target].type == COMMAND_PUT && c->targets.at[target].fate != TARGET_WRITTEN;
}

/* Rule 16, for one entry. */
static enum integrity_verdict add_all_actions(struct integrity *k, const struct exchange *x, size_t *budget,
                                              struct error *error) {
  struct cascade *c = &k->cascade;
  for (; k->targets_at < c->targets.n; k->targets_at++) {
    const uint32_t target = k->targets_at;
    if (!needs_action(c, target)) continue;
    if (*budget == 0) return INTEGRITY_MORE;
    const enum integrity_verdict verdict = actions_add(&k->actions, c, x, target, budget, error);
    if (verdict != INTEGRITY_HOLDS) return verdict;
    if (k->actions.entry_bytes > entry_bytes_max(k))
      return cascade_refuse_too_large(entry_bytes_max(k), "bytes", error);
  }
  k->has_writes = true;
  return INTEGRITY_HOLDS;
}

static enum integrity_verdict refuse_cycle(struct error *error) {
  error_set(error, PROBLEM_CASCADE_TOO_LARGE,
            "This delete reaches documents that refer to each other in a cycle, which is too large to be "
            "deleted at once. Set some of those fields to null first.");
  error->limit = COMMAND_CASCADE_MAX;
  return INTEGRITY_REFUSES;
}

/* Returns true if the part takes so many further operations and bytes. */
static bool part_has_room(const struct actions *a, size_t operations_n, size_t bytes) {
  if (a->all.n == 0 || a->is_completing) return true;
  return a->all.n + operations_n <= PART_OPERATIONS && a->entry_bytes + bytes <= PART_BYTES;
}

/* Rule 16, for the next entry of a series. */
static enum integrity_verdict add_actions_of_part(struct integrity *k, const struct exchange *x,
                                                  size_t *budget, struct error *error) {
  struct cascade *c = &k->cascade;
  assert(c->writes_n == 1 && c->writes[0].type == COMMAND_DELETE);
  if (!delete_order_step(&k->order, c, budget)) return INTEGRITY_MORE;
  if (k->order.largest_group_n > COMMAND_CASCADE_MAX) return refuse_cycle(error);
  k->has_writes = false;
  for (; k->targets_at < c->targets.n; k->targets_at++) {
    const struct target *target = &c->targets.at[k->targets_at];
    if (target->fate != TARGET_NULLED) continue;
    if (!part_has_room(&k->actions, 1, target->record->body_bytes)) return INTEGRITY_HOLDS;
    if (*budget == 0) return INTEGRITY_MORE;
    const enum integrity_verdict verdict = actions_add(&k->actions, c, x, k->targets_at, budget, error);
    if (verdict != INTEGRITY_HOLDS) return verdict;
  }
  if (c->has_more_nulls) return INTEGRITY_HOLDS; /* no parent may go before the next attempt has set them */

  /* Every target leads to the request's own document, so that is in the last group. */
  while (k->order.sorted.n > 0) {
    const struct sorted_target *sorted = k->order.sorted.at;
    uint32_t first = k->order.sorted.n - 1;
    while (!sorted[first].begins_group) first--;
    if (!part_has_room(&k->actions, k->order.sorted.n - first, 0)) return INTEGRITY_HOLDS;
    for (uint32_t i = first; i < k->order.sorted.n; i++)
      if (sorted[i].target != 0) actions_add(&k->actions, c, x, sorted[i].target, budget, error);
    k->order.sorted.n = first;
  }
  k->has_writes = true;
  return INTEGRITY_HOLDS;
}

static enum integrity_verdict make_operations(struct integrity *k, const struct exchange *x,
                                              struct error *error) {
  integrity_free_operations(k);
  k->operations = actions_make_operations(&k->actions, &k->cascade, x, k->has_writes, &k->operations_n);
  x->call->units += k->actions.all.n * OPERATION_UNITS;
  const struct command entry = {
      .type = COMMAND_TRANSACTION, .operations = k->operations, .operations_n = k->operations_n};
  if (k->actions.all.n == 0 || command_size(&entry) + PREFIXES_BYTES_MAX <= entry_bytes_max(k))
    return INTEGRITY_HOLDS;
  return k->is_in_parts ? refuse_cycle(error) : cascade_refuse_too_large(entry_bytes_max(k), "bytes", error);
}

/* ---- Steps ---- */

static enum integrity_verdict search(struct integrity *k, const struct exchange *x, size_t *budget,
                                     struct error *error) {
  const enum integrity_verdict verdict = cascade_search(&k->cascade, x, budget, error);
  k->failed = k->cascade.failed;
  if (verdict == INTEGRITY_REFUSES && k->is_in_parts && error->problem == PROBLEM_CASCADE_TOO_LARGE) {
    error_set(error, PROBLEM_CASCADE_TOO_LARGE,
              "This delete reaches more than the %s documents that the node has memory to keep track of. "
              "Delete some of the children first, or give the node more memory.",
              GROUPED(k->cascade.targets_max));
    error->limit = k->cascade.targets_max;
  }
  return verdict;
}

/* Rule 15. This gets the work of a whole turn, since a slice could fall behind the writes of all other
 * requests. */
static enum integrity_verdict follow_log(struct integrity *k, const struct exchange *x, size_t *budget) {
  size_t allowance = NODE_TURN_UNITS;
  enum integrity_verdict verdict = cascade_follow(&k->cascade, x, &allowance);
  x->call->units += NODE_TURN_UNITS - allowance;
  if (verdict == INTEGRITY_MORE) *budget = 0;
  if (verdict == INTEGRITY_HOLDS && !actions_are_current(&k->actions, &k->cascade, x))
    verdict = INTEGRITY_WAITS;
  if (verdict != INTEGRITY_WAITS) return verdict;
  integrity_restart(k, x);
  return k->blocking_index > replica_applied(x->replica) ? INTEGRITY_WAITS : INTEGRITY_MORE;
}

static enum integrity_verdict continue_attempt(struct integrity *k, const struct exchange *x, size_t *budget,
                                               struct error *error) {
  enum integrity_verdict verdict = search(k, x, budget, error);
  if (verdict != INTEGRITY_HOLDS) return verdict;
  if (!collect_links(k, budget)) return INTEGRITY_MORE;
  if (!k->has_actions) {
    verdict =
        k->is_in_parts ? add_actions_of_part(k, x, budget, error) : add_all_actions(k, x, budget, error);
    if (verdict != INTEGRITY_HOLDS) return verdict;
    k->has_actions = true;
  }
  /* All that follows is in the step of the proposal, so no write escapes (rule 1). */
  if (k->dry_run == NULL) verdict = follow_log(k, x, budget);
  if (k->dry_run == NULL && verdict == INTEGRITY_HOLDS) verdict = check_writes(k, x, error);
  if (verdict == INTEGRITY_HOLDS) verdict = require_memory(k, x, error);
  return verdict == INTEGRITY_HOLDS ? make_operations(k, x, error) : verdict;
}

enum integrity_verdict integrity_step(struct integrity *k, const struct exchange *x,
                                      const struct command *writes, size_t writes_n, size_t *budget,
                                      struct error *error) {
  struct cascade *c = &k->cascade;
  if (c->references != replica_newest_references(x->replica)) integrity_end_attempt(k, x->replica);
  assert(c->references == NULL || c->writes_n == writes_n);
  c->writes = writes;
  c->writes_n = writes_n;
  k->barrier.renewed_ms = x->view->now_ms;
  enum integrity_verdict verdict = c->references == NULL ? begin_attempt(k, x, error) : INTEGRITY_HOLDS;
  if (verdict == INTEGRITY_HOLDS) verdict = continue_attempt(k, x, budget, error);
  if (verdict == INTEGRITY_HOLDS && k->large != NULL && k->dry_run == NULL)
    k->large->entry_index = replica_last_proposal(x->replica) + 1; /* the caller proposes in this step */
  if (verdict == INTEGRITY_MORE) {
    const enum integrity_verdict of_memory = require_memory(k, x, error);
    if (of_memory != INTEGRITY_HOLDS) verdict = of_memory;
  }

  /* A client whose precondition is outdated must learn that first: it then reads again, and may succeed. */
  for (size_t i = 0; verdict == INTEGRITY_REFUSES && k->dry_run == NULL && i < writes_n; i++) {
    if (!fails_by_itself(x, &writes[i], error)) continue;
    k->failed = i;
    break;
  }
  verdict = integrity_settle(x, verdict, &k->give_up_ms, error);
  if (verdict == INTEGRITY_WAITS) integrity_end_attempt(k, x->replica);
  const bool continues = verdict == INTEGRITY_MORE || (verdict == INTEGRITY_HOLDS && !k->has_writes);
  if (continues && c->parents.n > 0 && k->dry_run == NULL)
    replica_keep_entries_after(x->replica, c->log.index);
  return verdict;
}

/* ---- The quick path, and the gate ---- */

bool integrity_passes_at_once(const struct exchange *x, struct command *write) {
  const struct reference_set *references = replica_newest_references(x->replica);
  if (write->type != COMMAND_PUT && references_to(references, write->collection).n > 0) return false;
  if (write->body.n > BODY_SMALL_BYTES && references_from(references, write->collection).n > 0) return false;
  struct error ignored;
  size_t budget = SIZE_MAX;
  const enum integrity_verdict verdict = parents_check_write(x, write, NULL, &budget, &ignored);
  x->call->units += SIZE_MAX - budget;
  return verdict == INTEGRITY_HOLDS;
}

static bool has_duplicate(const struct api *api, const struct command *operations, size_t n) {
  struct hash_table seen = {0};
  bool is_found = false;
  hash_table_resize(&seen, 2 * n + 2, HASH_LAYOUT(struct target_slot));
  for (uint32_t i = 0; i < n && !is_found; i++) {
    const uint64_t hash = document_hash(api, operations[i].collection, operations[i].id);
    HASH_FOR_EACH (struct target_slot, slot, &seen, hash) {
      const struct command *other = &operations[slot->target];
      if (slice_equal(other->id, operations[i].id) &&
          slice_equal(other->collection, operations[i].collection))
        is_found = true;
    }
    struct target_slot *added = hash_table_put(&seen, hash, HASH_LAYOUT(struct target_slot));
    added->target = i;
  }
  hash_table_close(&seen);
  return is_found;
}

bool integrity_admit(const struct exchange *x, const struct command *command, struct error *error) {
  if (references_all(replica_newest_references(x->replica)).n == 0) return true;
  const struct command *writes = command->operations_n > 0 ? command->operations : command;
  const size_t n = command->operations_n > 0 ? command->operations_n : 1;
  bool may_have_actions = false;
  uint64_t stamp = 0;
  for (size_t i = 0; i < n; i++) {
    const struct command *write = &writes[i];
    if (i == 0 || !slice_equal(write->collection, writes[i - 1].collection))
      stamp = integrity_stamp(x, write->collection);
    const bool deletes = write->type == COMMAND_DELETE || write->type == COMMAND_DROP;
    if (stamp == 0 || (!deletes && !write_may_store_document(write))) continue;
    if ((write->references_stamp & ~(uint64_t)REFERENCES_STAMP_ACTION) != stamp)
      return error_set(error, PROBLEM_BUSY,
                       "The references of %.*s have changed during the request; try again.",
                       (int)write->collection.n, write->collection.at);
    if (deletes || write_is_action(write)) may_have_actions = true;
  }
  /* Such an entry would end every node that applies it. */
  if (may_have_actions && command->type == COMMAND_TRANSACTION && has_duplicate(x->api, writes, n))
    return error_set(error, PROBLEM_DUPLICATE_OPERATION,
                     "The actions of this delete would change one document twice, so nothing was changed. "
                     "This is a bug in Coracle.");
  return true;
}

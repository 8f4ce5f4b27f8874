#include "references/parents.h"

#include "api/leader.h"
#include "api/proposals.h"
#include "references/barriers.h"
#include "references/unapplied.h"

/* ---- References ---- */

uint64_t integrity_stamp(const struct exchange *x, struct slice collection) {
  const uint64_t hash = references_hash(replica_newest_references(x->replica), collection);
  return hash != 0 ? hash << REFERENCES_STAMP_FLAG_BITS | REFERENCES_STAMP_PRESENT : 0;
}

bool collection_is_referenced(const struct exchange *x, struct slice collection) {
  return references_to(replica_newest_references(x->replica), collection).n > 0;
}

struct slice reference_read(const struct reference *reference, struct slice document, size_t *budget) {
  enum { LOOKUP_UNITS = 48, SKIPPED_PER_UNIT = 4 };
  const struct slice value = reference_find_value(reference, document);
  const size_t walked = value.at != NULL ? (size_t)(value.at - document.at) + value.n : document.n;
  budget_spend(budget, LOOKUP_UNITS + walked / SKIPPED_PER_UNIT);
  return value;
}

bool reference_has_value(const struct reference *reference, struct slice document, struct slice value) {
  const struct slice own = reference_find_value(reference, document);
  if (slice_equal(own, value)) return true;
  struct bytes own_id = {0}, id = {0};
  const bool is_same = reference_id_of_value(own, &own_id) == REFERENCE_ID &&
                       reference_id_of_value(value, &id) == REFERENCE_ID &&
                       slice_equal(slice_of_bytes(&own_id), slice_of_bytes(&id));
  bytes_close(&own_id);
  bytes_close(&id);
  return is_same;
}

void reference_name_in_error(const struct reference *r, struct slice other_id, struct error *error) {
  memcpy(error->reference.collection, r->collection.at, r->collection.n);
  memcpy(error->reference.field, r->field.at, r->field.n);
  memcpy(error->reference.to, r->to.at, r->to.n);
  if (other_id.n > 0) memcpy(error->other_id, other_id.at, other_id.n);
}

/* ---- One write ---- */

/* Rule 9. A restore looks for the parents itself, since they may come after their children. */
static bool is_restore(const struct exchange *x) {
  return x->call->write_origin.kind == ORIGIN_RESTORE;
}

enum integrity_verdict parents_check_target(const struct exchange *x, const struct command *write,
                                            struct error *error) {
  const bool sets_expiry = write->lasts_ms != 0 && write->lasts_ms != COMMAND_LASTS_KEEP &&
                           write->lasts_ms != COMMAND_LASTS_AS_BEFORE;
  if (sets_expiry && collection_is_referenced(x, write->collection)) {
    error_set(error, PROBLEM_PARENT_CANNOT_EXPIRE,
              "A reference points to %.*s, so its documents cannot expire. Write the document without a time "
              "to live, or remove that reference.",
              (int)write->collection.n, write->collection.at);
    return INTEGRITY_REFUSES;
  }
  return !is_restore(x) && barriers_stop(x, write->collection, write->id) ? INTEGRITY_WAITS : INTEGRITY_HOLDS;
}

/* Rule 7: returns true if the put can only replace a version with the same value. A delete of the parent that
 * comes first then changes that version, and the put fails. Any other put would bring the child back. */
static bool keeps_value(const struct exchange *x, const struct command *put,
                        const struct reference *reference, struct slice value) {
  if (put->condition != COMMAND_IF_BASE && put->condition != COMMAND_IF_REVISION) return false;
  struct document_version base =
      document_version_of_record(store_get(replica_store(x->replica), put->collection, put->id));
  if (base.revision != put->revision && put->condition == COMMAND_IF_BASE)
    base = replica_newest_version(x->replica, put->collection, put->id);
  return base.revision != 0 && base.revision == put->revision && !base.is_in_batch &&
         reference_has_value(reference, base.body, value);
}

/* Rule 7: returns true if the put is based on a version that has been replaced or deleted. The parent's
 * delete may have done that, and a refusal would then blame a value that the document no longer has. */
static bool has_lost_its_base(const struct exchange *x, const struct command *put) {
  if (put->condition != COMMAND_IF_BASE || put->revision > replica_applied(x->replica)) return false;
  return !store_condition_holds(put, store_get(replica_store(x->replica), put->collection, put->id));
}

/* Rules 4 and 5, for a parent that the request itself does not write. */
static enum integrity_verdict find_parent(const struct exchange *x, struct slice collection,
                                          struct slice id) {
  if (store_get(replica_store(x->replica), collection, id) == NULL)
    return replica_has_pending_write(x->replica, collection, id) ? INTEGRITY_WAITS : INTEGRITY_REFUSES;
  return unapplied_may_delete(x, collection, id) || barriers_stop(x, collection, id) ? INTEGRITY_WAITS
                                                                                     : INTEGRITY_HOLDS;
}

static enum integrity_verdict refuse_missing(const struct reference *r, struct slice id, const char *rest,
                                             struct error *error) {
  error_set(error, PROBLEM_REFERENCE_MISSING,
            "The field %.*s refers to the document \"%.*s\" of %.*s, which %s", (int)r->field.n, r->field.at,
            (int)id.n, id.at, (int)r->to.n, r->to.at, rest);
  reference_name_in_error(r, id, error);
  return INTEGRITY_REFUSES;
}

enum integrity_verdict reference_refuse_invalid_value(const struct reference *r, struct error *error) {
  error_set(error, PROBLEM_REFERENCE_MISSING,
            "The field %.*s refers to %.*s, but its value is no id. Use the id of a document there, or null.",
            (int)r->field.n, r->field.at, (int)r->to.n, r->to.at);
  reference_name_in_error(r, (struct slice){0}, error);
  return INTEGRITY_REFUSES;
}

enum integrity_verdict parents_check_value(const struct exchange *x, const struct command *put,
                                           const struct reference *reference, struct slice value,
                                           const struct other_writes *others, struct bytes *scratch,
                                           struct error *error) {
  const enum reference_value kind = reference_id_of_value(value, scratch);
  if (kind == REFERENCE_EMPTY) return INTEGRITY_HOLDS;
  if (kind == REFERENCE_INVALID)
    return keeps_value(x, put, reference, value) ? INTEGRITY_HOLDS
                                                 : reference_refuse_invalid_value(reference, error);
  const struct slice id = slice_of_bytes(scratch);
  if (slice_equal(id, put->id) && slice_equal(reference->to, put->collection)) return INTEGRITY_HOLDS;

  switch (others != NULL ? others->fate(others->context, x, reference->to, id) : PARENT_UNTOUCHED) {
  case PARENT_WRITTEN:
    return INTEGRITY_HOLDS;
  case PARENT_MAYBE_WRITTEN:
    return INTEGRITY_WAITS;
  case PARENT_DELETED:
    return refuse_missing(reference, id, "this transaction deletes. Keep that document, or use another id.",
                          error);
  case PARENT_UNTOUCHED:
    break;
  }
  const enum integrity_verdict verdict = find_parent(x, reference->to, id);
  if (verdict == INTEGRITY_HOLDS || keeps_value(x, put, reference, value)) return INTEGRITY_HOLDS;
  if (has_lost_its_base(x, put)) return INTEGRITY_HOLDS;
  if (verdict == INTEGRITY_WAITS) return verdict;
  return refuse_missing(reference, id, "does not exist. Create that document first, or use another id.",
                        error);
}

enum integrity_verdict parents_check_write(const struct exchange *x, struct command *write,
                                           const struct other_writes *others, size_t *budget,
                                           struct error *error) {
  write->references_stamp = integrity_stamp(x, write->collection);
  if (write->references_stamp == 0) return INTEGRITY_HOLDS;
  enum integrity_verdict verdict = parents_check_target(x, write, error);
  if (write_may_store_document(write) && !is_restore(x)) {
    const struct reference_list references =
        references_from(replica_newest_references(x->replica), write->collection);
    struct bytes id = {0};
    for (size_t i = 0; i < references.n && verdict == INTEGRITY_HOLDS; i++) {
      const struct slice value = reference_read(references.at[i], write->body, budget);
      verdict = parents_check_value(x, write, references.at[i], value, others, &id, error);
    }
    bytes_close(&id);
  }
  if (verdict != INTEGRITY_HOLDS) write->references_stamp = 0;
  return verdict;
}

enum integrity_verdict integrity_settle(const struct exchange *x, enum integrity_verdict verdict,
                                        uint64_t *give_up_ms, struct error *error) {
  if (verdict == INTEGRITY_MORE || verdict == INTEGRITY_GIVES_UP) return verdict;
  if (verdict == INTEGRITY_REFUSES && !is_restore(x) && unapplied_may_declare(x)) verdict = INTEGRITY_WAITS;
  if (verdict != INTEGRITY_WAITS) {
    *give_up_ms = 0;
    return verdict;
  }
  if (x->view->role != CORACLE_RAFT_LEADER && !leader_can_write(x->view, error)) return INTEGRITY_GIVES_UP;
  if (*give_up_ms == 0) *give_up_ms = x->view->now_ms + WAIT_DEFAULT_MS;
  if (x->view->now_ms < *give_up_ms) return INTEGRITY_WAITS;
  error_set(
      error, PROBLEM_BUSY,
      "This write has waited too long for other writes of related documents, and had no effect; try again.");
  return INTEGRITY_GIVES_UP;
}

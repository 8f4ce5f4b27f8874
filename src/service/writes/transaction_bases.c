/* Chooses the base of each write: the version of its document that it is computed from, or that its filter
 * tests. The write is proposed on condition of that version. */
#include "writes/transaction.h"

/* A patch waits while its document's pending patches are this large. */
enum { CHAIN_BYTES_MAX = 2 * 1024 * 1024 };

struct document_version operation_newest_version(struct exchange *x, const struct operation *op) {
  return replica_newest_version(x->replica, op->command.collection, op->command.id);
}

struct store_record *operation_stored_document(const struct exchange *x, const struct operation *op) {
  return store_get(replica_store(x->replica), op->command.collection, op->command.id);
}

bool operation_precondition_holds(const struct operation *op, const struct document_version *base) {
  if (!base->is_pending) return store_condition_holds(&op->command, base->record);
  /* A pending revision may still change, so it cannot satisfy If-Match. */
  return op->command.condition != COMMAND_IF_REVISION &&
         store_condition_holds(&op->command, base->revision != 0 ? &(struct store_record){0} : NULL);
}

struct command operation_to_command(const struct operation *op) {
  struct command command = op->command;
  if (!op->needs_base) return command;
  command.condition = op->base.revision != 0 ? COMMAND_IF_BASE : COMMAND_CREATE;
  command.revision = op->base.revision;
  /* The log has COMMAND_IF_BASE only for puts. The base of a delete is never pending, so this tests the same.
   */
  if (command.type == COMMAND_DELETE) command.condition = COMMAND_IF_REVISION;
  if (operation_is_unchanged(op)) {
    command.condition = COMMAND_UNCHANGED;
    command.body = op->base.body;
  }
  if (op->is_patch || operation_is_unchanged(op))
    command.lasts_ms = patched_document_ttl(command.lasts_ms, op->base.revision != 0, op->base.expires);
  return command;
}

/* Returns true if the patch must not build on its base yet. */
static bool must_wait_for_base(const struct exchange *x, const struct transaction *t,
                               const struct operation *op) {
  /* When one patch of a chain fails, all behind it are computed again. If that happens often, the work would
   * grow with the square of their number. So each further attempt joins only a shorter chain. */
  static const size_t chain_max[] = {SIZE_MAX, 256, 16, 1};
  const size_t last = sizeof chain_max / sizeof *chain_max - 1;
  if (op->command.type == COMMAND_DELETE) return op->base.is_pending;
  if (op->base.is_in_batch || op->base.patches_bytes >= CHAIN_BYTES_MAX) return true;
  if (op->base.patches_n >= chain_max[t->attempts < last ? t->attempts : last]) return true;

  /* An expired document is deleted on condition of its revision, which an endless chain would always fail. */
  if (operation_to_command(op).lasts_ms != COMMAND_LASTS_AS_BEFORE) return false;
  const struct store_record *stored = operation_stored_document(x, op);
  return stored != NULL && stored->expires &&
         store_record_expires_ms(stored) < replica_clock_ms(x->replica, x->view->now_ms) &&
         x->view->now_ms < t->began_ms + PATCH_WAIT_MS;
}

/* Returns true if the pending write on which the last attempt has failed may still be applied. */
static bool must_wait_for_pending_base(struct exchange *x, const struct transaction *t) {
  for (size_t i = 0; i < t->operations_n && replica_applied(x->replica) < t->pending_index; i++)
    if (t->operations[i].needs_base && operation_newest_version(x, &t->operations[i]).is_pending) return true;
  return false;
}

bool transaction_is_too_early(struct exchange *x, const struct transaction *t) {
  const struct api_view *view = x->view;
  if (t->is_confirming) return must_wait_for_pending_base(x, t);
  /* A leader that hands over proposes nothing. A new leader has yet to apply the entries of earlier terms. */
  return view->is_transferring || (view->role == CORACLE_RAFT_LEADER && !view->committed_own_term);
}

bool transaction_take_bases(struct exchange *x, struct transaction *t) {
  const bool builds = !t->is_confirming;
  if (transaction_is_too_early(x, t)) return false;

  t->pending_index = 0;
  for (size_t i = 0; i < t->operations_n; i++) {
    struct operation *op = &t->operations[i];
    if (!op->needs_base) continue;
    op->base = builds ? operation_newest_version(x, op)
                      : document_version_of_record(operation_stored_document(x, op));
    document_version_ref(&op->base);
    if (op->base.is_pending && op->base.entry->index > t->pending_index)
      t->pending_index = op->base.entry->index;
    if (builds && must_wait_for_base(x, t, op)) return false;
  }
  return true;
}

bool transaction_refresh_bases(struct exchange *x, struct transaction *t) {
  for (size_t i = 0; i < t->operations_n; i++) {
    struct operation *op = &t->operations[i];
    if (!op->needs_base) continue;
    const struct document_version newest = operation_newest_version(x, op);
    if (newest.is_in_batch || !operation_precondition_holds(op, &newest)) return false;
    if (newest.is_pending && op->command.type == COMMAND_DELETE) return false;
    if (newest.body.at != op->base.body.at && !slice_equal(newest.body, op->base.body)) return false;
    document_version_ref(&newest);
    document_version_unref(&op->base);
    op->base = newest;
  }
  return !t->has_upserts || transaction_keys_are_still_free(x, t);
}

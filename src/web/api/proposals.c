/* Checks that a write fits, and proposes it. */
#include "api/proposals.h"

#include <inttypes.h>

#include "api/idempotency.h"
#include "api/leader.h"

/* ---- Free space ---- */

/* While memory is full, a write that does not grow the store counts as this many bytes. */
enum { REPLACEMENT_GROWTH = 1 };

/* Returns true for a delete that would free nothing, but whose idempotency key would take memory. */
static bool only_adds_a_key(const struct exchange *x, const struct command *command) {
  const struct store *store = replica_store(x->replica);
  if (idempotency_get_key_and_hash(x->call) == NULL) return false;
  return command->type == COMMAND_DROP ? store_count(store, command->collection) == 0
                                       : store_get(store, command->collection, command->id) == NULL;
}

uint64_t write_store_growth_bytes(const struct exchange *x, const struct command *command) {
  if (command->type != COMMAND_PUT)
    return x->view->memory_full && only_adds_a_key(x, command) ? REPLACEMENT_GROWTH : 0;
  const struct store_record *current = store_get(replica_store(x->replica), command->collection, command->id);
  const uint64_t replaced = current != NULL ? current->body_bytes : 0;
  const uint64_t names = current != NULL ? 0 : command->collection.n + command->id.n;
  const uint64_t least = x->view->memory_full ? REPLACEMENT_GROWTH : 0;
  return command->body.n > replaced ? names + command->body.n - replaced : least;
}

/* The leader checks the limits before it proposes. They cannot be checked when the write is applied, because
 * all nodes must apply it in the same way, whatever their own limits. Pending writes count as if they all
 * succeed, so the limit is approximate. */
bool write_has_space(const struct exchange *x, uint64_t growth_bytes) {
  if (x->view->disk_full != NULL || (x->view->memory_short != NULL && growth_bytes > 0)) return false;
  const uint64_t bytes = store_bytes(replica_store(x->replica)) + replica_pending_bytes(x->replica);
  const uint64_t limit = x->api->data_bytes_max;
  return growth_bytes == 0 || limit == 0 || (bytes <= limit && growth_bytes <= limit - bytes);
}

/* A token that is limited to some collections must not learn the size of the others. */
static bool sees_total_size(const struct exchange *x) {
  return x->call->grant != NULL && x->call->grant->collections.n == 0;
}

void write_explain_no_space(const struct exchange *x, uint64_t growth_bytes, struct error *error) {
  if (x->view->disk_full != NULL)
    error_set(error, PROBLEM_DISK_FULL, "%s", x->view->disk_full);
  else if (x->view->memory_short != NULL && store_is_busy(replica_store(x->replica)))
    error_set(error, PROBLEM_BUSY,
              "Memory is short while a dropped collection is still being freed; try again.");
  else if (x->view->memory_short != NULL)
    error_set(error,
              x->view->memory_full && growth_bytes <= REPLACEMENT_GROWTH ? PROBLEM_BUSY : PROBLEM_STORE_FULL,
              "%s", x->view->memory_short);
  else if (!sees_total_size(x))
    error_set(error, PROBLEM_STORE_FULL,
              "The database has reached its size limit (--max-data-bytes); delete some documents, or ask "
              "its operator to raise the limit.");
  else
    error_set(error, PROBLEM_STORE_FULL,
              "With this write the documents would take %" PRIu64 " bytes, but the limit is %" PRIu64
              " (--max-data-bytes); delete some documents, or raise the limit.",
              store_bytes(replica_store(x->replica)) + replica_pending_bytes(x->replica) + growth_bytes,
              x->api->data_bytes_max);
}

bool write_require_space(const struct exchange *x, uint64_t growth_bytes) {
  struct bytes body = {0};
  struct error error;
  if (write_has_space(x, growth_bytes)) return true;
  write_explain_no_space(x, growth_bytes, &error);
  error_append_json(&error, &body);
  if (error.problem == PROBLEM_STORE_FULL && sees_total_size(x)) {
    field_u64(&body, "data_bytes", store_bytes(replica_store(x->replica)));
    field_u64(&body, "data_bytes_max", x->api->data_bytes_max);
  }
  respond_problem_body(&x->response, error.problem, &body);
  return false;
}

/* ---- Proposing ---- */

bool writes_try_propose(struct exchange *x, const struct command *command, uint64_t growth_bytes,
                        struct error *error) {
  struct command whole = *command;
  idempotency_add_key_to_command(x, &whole);
  whole.clock_ms = replica_clock_ms(x->replica, x->view->now_ms);
  const uint64_t version = command_protocol(&whole);
  if (!require_protocol_version(x, version, error) || !x->api->routes->admit(x, command, error)) return false;
  struct coracle_raft_entry *entry = coracle_raft_entry_new(CORACLE_RAFT_COMMAND, command_size(&whole));
  if (entry == NULL)
    return error_set(error, PROBLEM_BUSY, "The node has no memory for this write now. Try again.");
  command_encode(&whole, entry->data);
  replica_raise_protocol_version(x->replica, version);
  replica_propose(x->replica, entry, growth_bytes, x->waiter);
  return true;
}

bool writes_propose(struct exchange *x, const struct command *command, uint64_t growth_bytes) {
  struct error error;
  if (writes_try_propose(x, command, growth_bytes, &error)) return true;
  respond_error(&x->response, &error);
  return false;
}

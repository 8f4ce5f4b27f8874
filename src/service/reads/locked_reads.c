/* Parses the locks of a request of reads, and decides whether it may take them. */
#include "reads/locked_reads.h"

#include "api/parameters.h"
#include "api/reads.h"
#include "base/protocol.h"

enum {
  HOLD_DEFAULT_MS = 1000,
  TICKETS_PER_MS = 1000, /* tickets follow the cluster's clock, so those of an earlier leader stay older */
};

const struct parameter lock_parameters[] = {
    {"lock", .kind = PARAMETER_TEXT},
    {"lock_ms", PARAMETER_NUMBER, 1, 10000, .allowed = "a number of milliseconds from 1 to 10000"},
    {0},
};

/* Returns false if the node should serve the read without locks, as it serves any other. */
static bool can_take_locks(const struct exchange *x) {
  /* Before the upgrade is finished, the leader may be a node that would refuse the request. */
  if (replica_protocol_version(x->replica) < PROTOCOL_DOCUMENT_LOCKS) return false;
  if (x->view->role == CORACLE_RAFT_LEADER) return true;
  /* A transaction that only reads must keep working at a follower that takes no writes. */
  return x->api->follower_writes != API_REJECT && !x->arrival->is_short_of_relays;
}

bool read_locks_init(struct read_locks *locks, struct exchange *x) {
  const struct slice ticket = parameter_text(x, "lock");
  if (ticket.at == NULL)
    return !parameter_is_given(x, "lock_ms") ||
           reject_request(x, PROBLEM_INVALID_PARAMETER, "The parameter lock_ms needs lock=new beside it.");
  if (!slice_is(ticket, "new") && !(slice_to_u64(ticket, &locks->ticket) && locks->ticket != 0))
    return parameter_reject_value(x, slice_of("lock"), ticket,
                                  "new, or the field lock of an earlier response");

  locks->table = x->api->locks;
  locks->hold_ms = parameter_number(x, "lock_ms", HOLD_DEFAULT_MS);
  locks->wait_ms = x->consistency.wait_ms;
  x->call->takes_locks = can_take_locks(x);
  /* The wait must hold up no other request, so a follower forwards it on a connection of its own. */
  x->call->forwards_alone = x->call->takes_locks;
  return true;
}

/* Adds the locks of a JSON array. Returns false if it is malformed. A name that the client may not write
 * clears *is_allowed. */
static bool add_locks(struct wanted_locks *wanted, const struct exchange *x, struct slice names,
                      bool is_shared, bool *is_allowed) {
  if (names.at == NULL) return true;
  if (json_type(names) != JSON_ARRAY) return false;
  struct json_cursor cursor = json_open(names);
  struct bytes name = {0};
  bool is_valid = true;
  for (struct slice value; is_valid && json_next_element(&cursor, &value);) {
    is_valid = json_type(value) == JSON_STRING && wanted->n < OWNER_LOCKS_MAX;
    if (!is_valid) break;
    name.n = 0;
    json_decode(value, &name);
    const struct slice collection = {bytes_text(&name), strcspn(bytes_text(&name), "/")};
    is_valid = collection_name_is_valid(collection);
    *is_allowed = *is_allowed && is_valid && grant_allows(x->call->grant, NEED_WRITE, collection);
    wanted->all[wanted->n++] = (struct wanted_lock){api_keyed_hash(x->api, name.data, name.n), is_shared};
  }
  bytes_close(&name);
  return is_valid;
}

bool read_locks_ask(struct read_locks *locks, struct exchange *x, struct slice exclusive,
                    struct slice shared) {
  if (locks->has_asked) return true; /* the job was postponed, and has started again */
  locks->has_asked = true;
  struct wanted_locks wanted = {.give_up_ms = x->view->now_ms + locks->wait_ms, .hold_ms = locks->hold_ms};
  bool is_allowed = x->call->takes_locks && x->view->role == CORACLE_RAFT_LEADER;
  if (!add_locks(&wanted, x, exclusive, false, &is_allowed) ||
      !add_locks(&wanted, x, shared, true, &is_allowed))
    return reject_request(
        x, PROBLEM_INVALID_READ,
        "The fields exclusive and shared must be arrays with at most %d paths in all, such as "
        "[\"items/1\"].",
        OWNER_LOCKS_MAX);
  if (!is_allowed) wanted.n = 0;

  if (locks->ticket == 0)
    locks->ticket = lock_table_new_ticket(locks->table, x->response.clock_ms * TICKETS_PER_MS);
  wanted.ticket = locks->ticket;
  wanted.owner = call_release_locks_at_end(x, locks->ticket);
  locks->wait.waiter = x->waiter;
  lock_table_request(locks->table, &locks->wait, &wanted, x->view->now_ms);
  return true;
}

/* The wait counts as watching, so it ends when the client goes or the node stops. */
bool read_locks_must_wait(struct read_locks *locks, struct exchange *x) {
  if (x->call->must_finish) read_locks_end_wait(locks);
  x->call->is_watching = lock_wait_is_pending(&locks->wait);
  return x->call->is_watching;
}

void read_locks_write(const struct read_locks *locks, struct bytes *out) {
  if (!read_locks_are_wanted(locks)) return;
  field_u64(out, "lock", locks->ticket);
  field_bool(out, "locked", locks->wait.is_granted);
}

void read_locks_keep(struct exchange *x) {
  x->call->unlocks = NULL;
}

void read_locks_end_wait(struct read_locks *locks) {
  if (read_locks_are_wanted(locks)) lock_table_cancel(locks->table, &locks->wait);
}

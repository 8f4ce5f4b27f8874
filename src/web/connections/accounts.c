/* Accounts count the connections and the memory of each token's clients.
 *
 * The memory is that of requests that are coming in or under way, and of answers that have not left. A
 * connection's first kilobytes are not counted: they go with its slot (connection_slots.c). All accounts
 * together have one bound, which shrinks when the node's memory runs short. Three rules keep them below it:
 *
 * - An account that holds more than a small part of the bound waits for room: with a large body when half of
 *   the bound is used, and with any other request or answer at three quarters. So uploads never hold up
 *   reads, and one token never holds up another. Requests about the node and its cluster do not wait.
 * - While clients wait, the stalled clients of such accounts are closed.
 * - When the bound is exceeded all the same, the largest account loses waiting jobs, and then clients. The
 *   largest job does not count for that, as far as the node has memory: others wait for its end.
 *
 * Jobs wait in admission.c. The connection over which a follower forwards the writes of all its clients is
 * never closed, and waits only with a large body.
 *
 * The small part in the first rule is a sixteenth of the bound. Probes, /metrics, /v1/cluster and
 * /v1/activity never wait. A client has stalled if it sends under 64 KiB, or reads under 1 MiB, a second. */
#include "base/memory.h"
#include "connections/internal.h"

#include <stdio.h>
#include <stdlib.h>

enum {
  UNCOUNTED_BYTES = 4 * 1024,       /* of a connection's buffers, and of its only call */
  END_BYTES_MAX = 64 * 1024 * 1024, /* of the node's memory, which clients leave alone */
  ALWAYS_HELD_BYTES = 64 * 1024,    /* of a body, so that deletes can free memory; a rough choice */
  BODY_COPIES = 4,                  /* a follower has it parsed, kept, in its output, and sealed */
  IN_DOUBT_FACTOR = 16,             /* see find_largest() */
  UNREAD_BYTES_PER_MS = 1024,       /* a client that reads slower has stalled */
};

static const char no_memory[] =
    "This node has too little memory to accept more requests from this token now; try again.";

/* ---- Accounts ---- */

/* Returns a reference. */
static struct account *account_of(struct connections *c, const char *name) {
  LIST_FOR_EACH (struct account, account, &c->accounts, link) {
    if (strcmp(account->name, name) != 0) continue;
    account->references++;
    return account;
  }
  struct account *account = memory_zalloc(sizeof *account);
  snprintf(account->name, sizeof account->name, "%s", name);
  account->references = 1;
  list_init(&account->clients);
  list_init(&account->waiting[0]);
  list_init(&account->waiting[1]);
  for (size_t i = 0; i < QUEUES_N; i++) list_init(&account->queues[i]);
  list_append(&c->accounts, &account->link);
  return account;
}

static void account_unref(struct account *account) {
  account->references--;
  if (account->references > 0) return;
  list_remove(&account->link);
  free(account);
}

/* Changes *counted, which is a part of the account, to `bytes`. */
static void set_bytes(struct connections *c, struct account *account, size_t *counted, size_t bytes) {
  if (bytes < *counted && c->waiting_n + c->numbers.queued > 0) c->may_resume = true;
  account->bytes += bytes - *counted;
  c->numbers.bytes += bytes - *counted;
  *counted = bytes;
}

static void set_output_bytes(struct client *client, size_t bytes) {
  client->account->output_bytes += bytes - client->output_bytes;
  client->output_bytes = bytes;
}

static void stop_waiting(struct connections *c, struct client *client) {
  if (!list_is_linked(&client->waiting_link)) return;
  list_remove(&client->waiting_link);
  client->account->waiting_bytes -= client->waiting_bytes;
  c->waiting_n--;
}

/* Returns the memory that the client cannot free without getting more. An unread answer is not of that kind.
 */
static size_t waiting_bytes_of(const struct client *client) {
  const struct call *first = client_first_call(client);
  if (client_has_output(client)) return 0;
  return client->bytes + client->calls_bytes - (first != NULL ? first->stream_bytes : 0);
}

static void count_waiting(struct client *client) {
  if (!list_is_linked(&client->waiting_link)) return;
  const size_t bytes = waiting_bytes_of(client);
  client->account->waiting_bytes += bytes - client->waiting_bytes;
  client->waiting_bytes = bytes;
}

void accounts_leave(struct connections *c, struct client *client) {
  struct account *account = client->account;
  if (account == NULL) return;
  stop_waiting(c, client);
  set_bytes(c, account, &client->bytes, 0);
  set_output_bytes(client, 0);
  list_remove(&client->of_account);
  account->clients_n--;
  account_unref(account);
  client->account = NULL;
}

void accounts_enter(struct connections *c, struct client *client, const char *name) {
  if (client->account != NULL && strcmp(client->account->name, name) == 0) return;
  accounts_leave(c, client);
  struct account *account = account_of(c, name);
  client->account = account;
  list_append(&account->clients, &client->of_account);
  account->clients_n++;
}

void accounts_begin_call(struct connections *c, struct call *call) {
  const struct api_sender sender = api_sender_of(&call->api);
  struct client *client = call->client;
  accounts_enter(c, client, sender.name);
  client->account->manages = sender.manages;
  call->account = client->account;
  call->account->references++;
  call->account->pipelined_n += call->is_pipelined;
  c->pipelined_n += call->is_pipelined;
}

void accounts_end_call(struct connections *c, struct call *call) {
  if (call->account == NULL) return;
  set_bytes(c, call->account, &call->bytes, 0);
  c->reserved_bytes -= call->reserved_bytes;
  call->account->stream_bytes -= call->stream_bytes;
  call->account->pipelined_n -= call->is_pipelined;
  c->pipelined_n -= call->is_pipelined;
  account_unref(call->account);
}

bool accounts_may_pipeline(const struct connections *c, const struct client *client) {
  return c->pipelined_n < ALL_PIPELINES_MAX || client->is_shared ||
         client->account->pipelined_n < PIPELINE_MAX;
}

/* ---- Counting ---- */

void accounts_count_call(struct connections *c, struct call *call) {
  const size_t kept_bytes = sizeof *call + call->request_bytes + api_call_bytes(&call->api);
  size_t bytes = kept_bytes + call->answer.capacity;
  c->reserved_bytes += call->api.reserved_bytes - call->reserved_bytes;
  call->reserved_bytes = call->api.reserved_bytes;
  if (bytes <= UNCOUNTED_BYTES && !call->is_pipelined && call->client != NULL) bytes = 0;
  if (bytes == call->bytes || call->account == NULL) return;
  if (call->client != NULL) call->client->calls_bytes += bytes - call->bytes;
  set_bytes(c, call->account, &call->bytes, bytes);
  const size_t stream_bytes = call->api.is_watching && bytes > 0 ? kept_bytes : 0;
  call->account->stream_bytes += stream_bytes - call->stream_bytes;
  call->stream_bytes = stream_bytes;
}

static size_t buffer_bytes(const struct client *client) {
  const struct node_stream *stream = client->stream;
  const size_t bytes = stream->in.capacity + stream->out.capacity + stream->undrained_bytes +
                       (client->parser != NULL ? http_parser_bytes(client->parser) : 0);
  return bytes > UNCOUNTED_BYTES ? bytes - UNCOUNTED_BYTES : 0;
}

/* Releases the buffers that a connection keeps only to be faster next time. */
static void trim(struct client *client) {
  struct node_stream *stream = client->stream;
  const struct call *first = client_first_call(client);
  if (stream->in.n == 0) bytes_close(&stream->in);
  if (stream->out.n == 0) bytes_close(&stream->out);
  if (client->parser == NULL || client_is_deferred(client) || (first != NULL && !first->api.is_watching))
    return;
  if (http_parser_waiting(client->parser) != HTTP_WAITING_IDLE) return;
  http_parser_trim(client->parser);
  client->request->body.n = 0;
  client_forget_request(client);
}

void accounts_count(struct connections *c, struct client *client) {
  size_t bytes = buffer_bytes(client);
  if ((bytes == 0 && client->bytes == 0) || client->account == NULL) return;
  const bool trims =
      c->numbers.bytes > smaller_of(c->numbers.bytes_max, c->exhausted_bytes / BODY_COPIES) / 4;
  if (trims) {
    trim(client);
    bytes = buffer_bytes(client);
  }
  client->awaits_drain = bytes > (trims ? 0 : CLIENT_BYTES_SPARED);
  set_bytes(c, client->account, &client->bytes, bytes);
  set_output_bytes(client, smaller_of(bytes, client->stream->out.n + client->stream->undrained_bytes));
  count_waiting(client);
}

/* ---- The bound ---- */

void connections_limit_memory(struct connections *c, uint64_t max_bytes, uint64_t left_bytes) {
  /* The rest of the node needs the free memory too. So clients leave its end alone, which is a sixteenth of
   * the limit up to END_BYTES_MAX, and may take half of the remainder. These shares are rough choices, but
   * memory_usable_bytes() in net/machine.c assumes the half and the sixteenth. */
  const uint64_t end_bytes = max_bytes / 16 < END_BYTES_MAX ? max_bytes / 16 : END_BYTES_MAX;
  const uint64_t spare_bytes = left_bytes > end_bytes ? (left_bytes - end_bytes) / 2 : 0;
  const uint64_t least = api_clients_bytes_min(c->document_bytes_max);
  c->ceiling_bytes = c->numbers.bytes + spare_bytes;
  /* admission.c refuses a large read only if it would not fit even with the last sixteenth. */
  c->available_bytes = c->ceiling_bytes + smaller_of(left_bytes, max_bytes / 16);
  c->exhausted_bytes = c->numbers.bytes + left_bytes;
  /* With plenty of memory, the bound is a fixed part of the limit. In a shortage it falls with the ceiling,
   * but not below `least`, so that a full node can still serve requests. */
  uint64_t bound = c->ceiling_bytes;
  if (bound > max_bytes / API_CLIENTS_MEMORY_PART) bound = max_bytes / API_CLIENTS_MEMORY_PART;
  c->numbers.bytes_max = bound > least ? bound : least;
  c->may_resume = c->waiting_n + c->numbers.queued > 0;
  c->checks_views = true;
  slots_limit_memory(c, spare_bytes);
}

void connections_await_snapshot(struct connections *c, bool awaits) {
  if (c->awaits_snapshot && !awaits) c->may_resume = true;
  c->awaits_snapshot = awaits;
}

bool accounts_are_tight(const struct connections *c) {
  return c->numbers.bytes > c->numbers.bytes_max / 2;
}

bool accounts_are_nearly_full(const struct connections *c) {
  return c->numbers.bytes > c->numbers.bytes_max / 4 * 3;
}

bool accounts_can_hold_body(const struct connections *c, size_t body_bytes) {
  return body_bytes <= ALWAYS_HELD_BYTES || c->numbers.bytes + body_bytes <= c->exhausted_bytes;
}

/* Only memory that will be freed counts here: not that of streams, nor of clients that wait, which would wait
 * for themselves. `own_bytes` are of one more such client. */
static bool is_small(const struct connections *c, const struct account *account, size_t own_bytes) {
  return account->bytes <= account->stream_bytes + account->waiting_bytes + own_bytes +
                               c->numbers.bytes_max / SMALL_ACCOUNT_PART;
}

static bool has_room(const struct connections *c, const struct client *client, bool for_body) {
  const size_t own_bytes = list_is_linked(&client->waiting_link) ? 0 : waiting_bytes_of(client);
  const bool has_small_account = is_small(c, client->account, own_bytes);
  if (!for_body) return has_small_account || !accounts_are_nearly_full(c);
  if (c->awaits_snapshot) return false;
  /* The bound has a minimum, which a full node may not have left. So the free memory counts too. */
  const size_t body_bytes = client->parser != NULL ? http_parser_body_wanted(client->parser) : 0;
  if (has_small_account) return accounts_can_hold_body(c, body_bytes);
  return !accounts_are_tight(c) && c->numbers.bytes + body_bytes <= c->exhausted_bytes / BODY_COPIES;
}

bool accounts_must_wait(struct connections *c, struct client *client, bool for_body) {
  struct account *account = client->account;
  if (account == NULL) return false;
  if (client->is_shared && for_body) /* the answers to its earlier requests continue it */
    return (accounts_are_tight(c) || c->awaits_snapshot) &&
           client->calls_bytes > c->numbers.bytes_max / SMALL_ACCOUNT_PART;
  if (client->is_shared || c->abandoning || has_room(c, client, for_body)) {
    stop_waiting(c, client);
    return false;
  }
  if (list_is_linked(&client->waiting_link)) return true;
  /* Requests that have begun go first: their end frees memory, and new ones would take more. */
  struct list *waiting = &account->waiting[for_body];
  if (client->calls_n > 0 && !list_is_empty(waiting))
    list_insert_before(list_first(waiting), &client->waiting_link);
  else
    list_append(waiting, &client->waiting_link);
  c->waiting_n++;
  client->waiting_bytes = 0;
  client->waiting_since_ms = c->outbox->now_ms;
  count_waiting(client);
  return true;
}

void accounts_resume(struct connections *c) {
  if (!c->may_resume) return;
  c->may_resume = false;
  for (struct list_link *at = list_first(&c->accounts); at != NULL;) {
    struct account *account = CONTAINER_OF(at, struct account, link);
    account->references++;
    for (int for_body = 0; for_body <= 1; for_body++) {
      struct list *waiting = &account->waiting[for_body];
      while (!list_is_empty(waiting)) {
        struct client *client = CONTAINER_OF(list_first(waiting), struct client, waiting_link);
        if (!has_room(c, client, for_body)) break;
        if (c->numbers.turn_units >= NODE_TURN_UNITS) {
          c->may_resume = true;
          break;
        }
        c->numbers.turn_units += CALL_UNITS;
        stop_waiting(c, client);
        client_continue(c, client);
      }
    }
    at = list_next(&c->accounts, at);
    account_unref(account);
  }
}

/* ---- Closing clients ---- */

static void evict(struct connections *c, struct client *client) {
  const uint64_t now_ms = c->outbox->now_ms;
  if (c->cut_off_told_ms == 0 || now_ms >= c->cut_off_told_ms + REFUSALS_LOG_MS) {
    const char *name = client->account->name;
    c->cut_off_told_ms = now_ms;
    outbox_log(c->outbox, NODE_LOG_WARN,
               "disconnecting clients of %s: pending requests and unread responses have reached the memory "
               "limit of %zu MiB",
               name[0] != '\0' ? name : "this host", c->numbers.bytes_max / 1024 / 1024);
  }
  client_evict(c, client, no_memory);
}

bool accounts_evict_stalled(struct connections *c, struct client *client) {
  const struct node_stream *stream = client->stream;
  const uint64_t now_ms = c->outbox->now_ms;
  if (client->account == NULL || client->is_shared || client->state == CLIENT_IS_UPGRADED) return false;
  const bool has_given_up = list_is_linked(&client->waiting_link) &&
                            (now_ms - client->waiting_since_ms >= BODY_DEADLINE_MS ||
                             (client->state == CLIENT_AWAITS_MEMORY && now_ms >= stream->deadline_ms));
  const bool others_wait = c->waiting_n > 0 || (c->numbers.queued > 0 && accounts_are_tight(c));
  const bool is_in_the_way =
      others_wait && client->bytes + client->calls_bytes > 0 && !is_small(c, client->account, 0);
  const bool reads_slowly =
      stream->undrained_bytes > 0 &&
      now_ms - stream->undrained_since_ms >= GUEST_MS + stream->undrained_bytes / UNREAD_BYTES_PER_MS;
  const bool is_sending = client->receiving != NULL || client->waiting != HTTP_WAITING_IDLE;
  const bool sends_slowly = is_sending && !stream->paused && now_ms - client->progress_ms >= GUEST_MS;
  /* Reads may wait a minute for a revision that never comes. */
  const struct call *first = client_first_call(client);
  const bool reads_ahead = first != NULL && !first->is_write && call_is_in(first, CALL_WAITING_STATES) &&
                           timing_now_us(c) - first->begun_us >= (uint64_t)GUEST_MS * 1000;
  const bool stalls_others = is_in_the_way && (reads_slowly || sends_slowly || reads_ahead);
  if (!has_given_up && !stalls_others) return false;
  evict(c, client);
  return true;
}

static const struct account *largest_account(const struct connections *c) {
  const struct account *largest = NULL;
  LIST_FOR_EACH (const struct account, account, &c->accounts, link)
    if (largest == NULL || account->bytes > largest->bytes) largest = account;
  return largest;
}

/* Returns the account's client that is closed first, or NULL. */
static struct client *find_largest(const struct account *largest) {
  /* Where the queue takes much, it is shortened, so that requests under way come to their end. */
  const bool of_waiting = largest->waiting_bytes > largest->bytes / 4;
  struct client *found = NULL;
  size_t found_bytes = 1;
  LIST_FOR_EACH (struct client, client, &largest->clients, of_account) {
    size_t bytes = client->bytes + client->calls_bytes;
    /* Other clients can simply try again, so a write that may take effect goes only if it is much larger. */
    if (client_has_write_in_doubt(client)) bytes = (bytes + IN_DOUBT_FACTOR - 1) / IN_DOUBT_FACTOR;
    if (bytes < found_bytes || client->is_shared || client->stream->closing ||
        client->state == CLIENT_IS_UPGRADED)
      continue;
    if (of_waiting && !list_is_linked(&client->waiting_link)) continue;
    found = client;
    found_bytes = bytes;
  }
  return found;
}

static bool exceeds_bound(const struct connections *c) {
  const size_t bytes = c->numbers.bytes, bound = c->numbers.bytes_max;
  if (bytes <= bound) return false;
  return bytes > c->ceiling_bytes || bytes > 2 * bound || bytes - admission_largest_job_bytes(c) > bound;
}

void accounts_enforce(struct connections *c) {
  while (exceeds_bound(c)) {
    const struct account *account = largest_account(c);
    assert(account != NULL);
    if (admission_shed_newest(c, account)) continue;
    struct client *client = find_largest(account);
    if (client == NULL) return;
    evict(c, client);
  }
}

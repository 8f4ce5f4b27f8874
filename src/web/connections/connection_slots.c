/* Which connections have a slot, of the --max-connections.
 *
 * When all slots are taken and a client connects, a client that has never sent anything is closed, or else
 * the one that has been idle for longest. So idle clients, however many, keep nobody out. A client that got
 * its answer a moment ago is spared: it may be about to ask again, and where there are more busy clients than
 * slots, those inside go on. Where nobody is idle, a client makes room that has been sending one request for
 * a second, however much of it has come, or has taken nothing of its answers for as long
 * (connections_check_deadline()). In a cluster that needs tokens, the address with most connections that have
 * shown none comes before all others (unauthenticated.c).
 *
 * The choice is made at the end of the turn. By then everything is read that the sockets had when the turn
 * began, so a client whose request was among it is not idle any more. The sockets of newcomers are first read
 * in the next turn, and most have a request already, so newcomers count as idle only from then on. A request
 * that comes between that reading and the close is lost unread. Its client sees the connection end without an
 * answer, as may happen on any idle connection, and repeats the request on a new one (RFC 9112, 9.3.1).
 *
 * Where nobody makes room, a newcomer is a guest until its first request. Some requests need no slot:
 *
 * - Those of other nodes. Without them a full node would have no leader.
 * - Those about the node and its cluster, such as GET /livez. An orchestrator restarts a node that does not
 *   answer its probes; its clients would go to the next node, and fill that up too. The connection ends with
 *   the answer, so it is no way around the limit.
 * - A few with the right to manage, so that an operator can remove a token that has taken all slots. Their
 *   connections end with the answer too.
 *
 * For any other request of a guest a stream without a token is closed, or a client of the token that has most
 * slots (must_yield()). If nobody has to give way, the request is refused. A guest whose request is not
 * here after a second is closed, however much of it has come. When there are many guests, the first of these
 * go earlier, so that there is always room for the newcomers of the next turn. */
#include "connections/internal.h"

void slots_move(struct connections *c, struct client *client, enum slot_state to) {
  static const unsigned allowed[SLOT_STATES_N] = {
      [SLOT_NONE] = STATE(SLOT_GUEST) | STATE(SLOT_TAKEN),
      [SLOT_GUEST] = STATE(SLOT_RESERVED) | STATE(SLOT_TAKEN) | STATE(SLOT_NONE),
      [SLOT_RESERVED] = STATE(SLOT_TAKEN) | STATE(SLOT_NONE),
      [SLOT_TAKEN] = STATE(SLOT_NONE),
  };
  if (to == client->slot) return;
  assert((allowed[client->slot] & STATE(to)) != 0 && !client->is_follower);
  if (client->slot != SLOT_NONE) c->slots_n[client->slot]--;
  if (to != SLOT_NONE) c->slots_n[to]++;
  client->slot = to;
}

bool slots_are_free(const struct connections *c) {
  return c->slots_n[SLOT_TAKEN] < c->numbers.slots_max;
}

size_t slots_count_guests(const struct connections *c) {
  return c->slots_n[SLOT_GUEST] + c->slots_n[SLOT_RESERVED];
}

void slots_take(struct connections *c, struct client *client) {
  slots_move(c, client, SLOT_TAKEN);
  client->stream->deadline_ms = client_deadline_ms(c, client->waiting);
}

void slots_leave(struct connections *c, struct client *client) {
  if (client->stream->closing) return;
  if (client_has_output(client)) {
    outbox_stream_close_after_flush(c->outbox, client->stream);
    return;
  }
  slots_cut_off(c, client);
}

void slots_cut_off(struct connections *c, struct client *client) {
  if (client->stream->closing) return;
  unlink_if_linked(&client->idle);
  unauthenticated_remove(client);
  slots_move(c, client, SLOT_NONE);
  client->stream->ends_at_once = true;
  outbox_stream_close(c->outbox, client->stream);
}

/* Refuses the client's request, for which there is no slot. The connection ends at once, since thousands of
 * others may follow. Only while a streamed body comes, which would reset the connection and could take the
 * answer with it, it waits for the client to close, as long as there are few guests. */
static void slots_refuse(struct connections *c, struct client *client) {
  const uint64_t now_ms = c->outbox->now_ms;
  if (c->refused_ms == 0 || now_ms >= c->refused_ms + REFUSALS_LOG_MS) {
    c->refused_ms = now_ms;
    outbox_log(
        c->outbox, NODE_LOG_WARN,
        "new clients are refused: %zu clients are connected, and none is idle. To allow more connections, %s",
        c->numbers.slots_max,
        c->numbers.slots_max < c->connections_max ? "give the node more memory" : "raise --max-connections");
  }
  struct call *call = call_new(client);
  if (api_reject_connection(c->api, c->view, client->request, &call->answer)) {
    call_done(call);
    client->last_request = true;
    client->stream->ends_at_once = !client->request->streams || slots_count_guests(c) > GUESTS_MAX / 2;
    calls_release(c, client);
  } else {
    call_free(c, call);
    slots_leave(c, client);
  }
}

/* Returns the newest client of the account that follows changes. If there is none, and not `only_streams`,
 * returns one that loses no write by being closed. */
static struct client *find_dispensable(const struct account *account, bool only_streams) {
  struct client *stream = NULL, *other = NULL;
  LIST_FOR_EACH (struct client, client, &account->clients, of_account) {
    const struct call *first = client_first_call(client);
    if (client->slot != SLOT_TAKEN || client->is_shared || client->stream->closing ||
        client->state == CLIENT_IS_UPGRADED)
      continue;
    if (first != NULL && first->api.is_watching) stream = client;
    if (first == NULL || !first->is_write) other = client;
  }
  return stream != NULL || only_streams ? stream : other;
}

/* The right to manage has priority; otherwise tokens share the slots evenly. The asker's guest counts. */
static bool must_yield(const struct account *holder, const struct account *asker) {
  return holder->manages == asker->manages ? holder->clients_n > asker->clients_n : asker->manages;
}

/* Closes a busy client of another token, or a stream without a token. False: nobody has to give way. */
static bool displace(struct connections *c, const struct account *own, bool is_stream) {
  const struct account *most = NULL, *anyone = NULL;
  LIST_FOR_EACH (const struct account, account, &c->accounts, link) {
    if (strcmp(account->name, GRANT_ANYONE) == 0) anyone = account;
    if (strcmp(account->name, ACCOUNT_OF_NEWCOMERS) == 0) continue; /* their tokens are not known yet */
    if (most != NULL && account->clients_n <= most->clients_n) continue;
    if (must_yield(account, own)) most = account;
  }
  struct client *client = NULL;
  if (anyone != NULL && !(own == anyone && is_stream)) client = find_dispensable(anyone, true);
  if (client == NULL && most != NULL) client = find_dispensable(most, false);
  if (client == NULL) return false;
  slots_cut_off(c, client);
  return true;
}

bool slots_admit(struct connections *c, struct client *client) {
  unlink_if_linked(&client->idle);
  if (!is_guest(client)) return true;
  if (slots_are_free(c)) {
    slots_take(c, client);
    return true;
  }
  const enum api_class kind = api_classify_request(c->api, client->request);
  if (kind == API_CLASS_MEMBER) return true;
  if (kind == API_CLASS_STATUS) {
    client->request->keep_alive = false;
    return true;
  }
  if (!client_check_head(c, client, false, true)) {
    client->stream->ends_at_once = !client->request->streams;
    return false;
  }
  const struct account *own = client->account;
  const bool manages = own->manages || (kind == API_CLASS_TOKENS && !api_is_closed(c->api));
  if (manages && kind != API_CLASS_STREAM && c->slots_n[SLOT_RESERVED] < RESERVED_GUESTS_MAX) {
    slots_move(c, client, SLOT_RESERVED);
    client->request->keep_alive = false;
  } else if (displace(c, own, kind == API_CLASS_STREAM)) {
    slots_take(c, client);
  } else {
    slots_refuse(c, client);
    return false;
  }
  return true;
}

void slots_rest(struct connections *c, struct client *client) {
  const bool is_slow = client->waiting != HTTP_WAITING_IDLE;
  if (is_guest(client) || list_is_linked(&client->idle) || (is_slow && client->has_token)) return;
  client->idle_since_ms = c->outbox->now_ms;
  list_append(is_slow ? &c->slow : &c->idle, &client->idle);
}

/* Returns the first client of the list, which has been there for longest, if that is so long; else NULL. */
static struct client *first_for(const struct connections *c, const struct list *list, uint64_t ms) {
  struct list_link *first = list_first(list);
  struct client *client = first != NULL ? CONTAINER_OF(first, struct client, idle) : NULL;
  return client != NULL && c->outbox->now_ms - client->idle_since_ms >= ms ? client : NULL;
}

/* Returns the oldest client that has sent nothing, or NULL. A new one may be about to ask, and is spared
 * unless there are many of them. */
static struct client *first_silent(const struct connections *c) {
  const size_t many = c->numbers.slots_max / 8 + 2;
  struct client *client = first_for(c, &c->silent, ASKS_AGAIN_MS);
  size_t n = 0;
  if (client != NULL) return client;
  for (struct list_link *at = list_first(&c->silent); at != NULL && n < many; at = list_next(&c->silent, at))
    n++;
  return n == many ? first_for(c, &c->silent, 0) : NULL;
}

/* Closes the client that makes room before all others. One whose answer is still leaving is passed over, and
 * is idle again when that has left. False: nobody may be closed. */
static bool make_room(struct connections *c) {
  struct client *unauthenticated = unauthenticated_find(c), *silent = first_silent(c);
  if (unauthenticated != NULL) {
    if (silent != NULL && silent->source == unauthenticated->source && !silent->stream->closing)
      unauthenticated = silent;
    slots_cut_off(c, unauthenticated);
    return true;
  }
  for (;;) {
    struct client *longest = first_silent(c);
    if (longest == NULL) longest = first_for(c, &c->idle, ASKS_AGAIN_MS);
    if (longest == NULL) longest = first_for(c, &c->slow, GUEST_MS);
    if (longest == NULL) longest = first_for(c, &c->silent, 0);
    if (longest == NULL) {
      c->lacked_slot_ms = c->outbox->now_ms;
      return false;
    }
    list_remove(&longest->idle);
    if (longest->stream->closing || client_has_output(longest)) continue;
    slots_leave(c, longest);
    return true;
  }
}

void slots_limit_memory(struct connections *c, uint64_t bytes) {
  /* An open connection can take so much at any time, which no account counts. */
  enum { PLAIN_BYTES = 8 * 1024, TLS_BYTES = 64 * 1024, SLOTS_MIN = 128 };
  const uint64_t n = bytes / (api_has_tls(c->api) ? TLS_BYTES : PLAIN_BYTES);
  c->numbers.slots_max = n > SLOTS_MIN ? n : SLOTS_MIN;
  if (c->numbers.slots_max >= c->connections_max)
    c->numbers.slots_max = c->connections_max;
  else
    while (c->slots_n[SLOT_TAKEN] > c->numbers.slots_max && make_room(c)) continue;
}

void connection_slots_end_turn(struct connections *c) {
  LIST_FOR_EACH (struct client, client, &c->newcomers, idle)
    if (is_guest(client) && (slots_are_free(c) || make_room(c))) slots_take(c, client);
  /* The newcomers of this turn stay: their sockets are read in the next one, which has newcomers too. */
  while (slots_count_guests(c) + NODE_TURN_ACCEPTS_MAX > GUESTS_MAX && !list_is_empty(&c->guests)) {
    struct client *guest = CONTAINER_OF(list_first(&c->guests), struct client, idle);
    list_remove(&guest->idle);
    slots_leave(c, guest);
  }
  for (struct list_link *first; (first = list_first(&c->newcomers)) != NULL;) {
    struct client *client = CONTAINER_OF(first, struct client, idle);
    list_remove(first);
    unauthenticated_add(c, client);
    if (is_guest(client)) {
      list_append(&c->guests, first);
      client->stream->deadline_ms = c->outbox->now_ms + GUEST_MS;
    } else if (client->waiting == HTTP_WAITING_IDLE) {
      list_append(&c->silent, first);
    }
  }
}

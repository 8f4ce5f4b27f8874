/* Which connections have a place, of the --max-connections.
 *
 * When all places are taken and a client connects, the client that has been idle for longest is closed. So
 * idle clients, however many, keep nobody out. A client that got its answer a moment ago is spared: it may be
 * about to ask again, and where there are more busy clients than places, those inside go on. Where nobody is
 * idle, a client makes room that has been sending one request for a second, however much of it has come, or
 * has taken nothing of its answers for as long (clients_check_deadline()). In a cluster that needs tokens,
 * the address with most connections that have shown none comes before all others (strangers.c).
 *
 * The choice is made at the end of the turn. By then everything is read that the sockets had when the turn
 * began, so a client whose request was among it is not idle any more. The sockets of newcomers are first read
 * in the next turn, and most have a request already, so newcomers count as idle only from then on. A request
 * that comes between that reading and the close is lost unread. Its client sees the connection end without an
 * answer, as may happen on any idle connection, and repeats the request on a new one (RFC 9112, 9.3.1).
 *
 * Where nobody makes room, a newcomer is a guest until its first request. Some requests need no place:
 *
 * - Those of other nodes. Without them a full node would have no leader, and a full leader would get no
 *   writes from older followers. Newer followers pass writes on over streams that the leader opens.
 * - Those about the node and its cluster, such as GET /livez. An orchestrator restarts a node that does not
 *   answer its probes; its clients would go to the next node, and fill that up too. The connection ends with
 *   the answer, so it is no way around the limit.
 *
 * Any other request of a guest is refused. A guest whose request is not here after a second is closed,
 * however much of it has come. When there are many guests, the first of these go earlier, so that there is
 * always room for the newcomers of the next turn. */
#include "api/api.h"
#include "clients/internal.h"

bool places_are_free(const struct clients *c) {
  return c->numbers.connections - c->left_n - c->guests_n < c->connections_max;
}

void places_end_guest(struct clients *c, struct client *client) {
  if (client->is_guest) c->guests_n--;
  client->is_guest = false;
}

void places_take(struct clients *c, struct client *client) {
  places_end_guest(c, client);
  client->stream->deadline_ms = client_deadline_ms(c, client->waiting);
}

void places_leave(struct clients *c, struct client *client) {
  if (client->stream->closing) return;
  if (client_has_output(client)) {
    outbox_stream_close_after_flush(c->outbox, client->stream);
    return;
  }
  places_cut_off(c, client);
}

void places_cut_off(struct clients *c, struct client *client) {
  if (client->stream->closing) return;
  unlink_if_linked(&client->idle);
  strangers_remove(client);
  places_end_guest(c, client);
  client->has_left = !client->is_follower;
  c->left_n += client->has_left;
  client->stream->ends_at_once = true;
  outbox_stream_close(c->outbox, client->stream);
}

/* Refuses the client's request, for which there is no place. The connection ends at once, since thousands of
 * others may follow. Only while a streamed body comes, which would reset the connection and could take the
 * answer with it, it waits for the client to close, as long as there are few guests. */
static void places_refuse(struct clients *c, struct client *client) {
  const uint64_t now_ms = c->outbox->now_ms;
  if (c->refused_ms == 0 || now_ms >= c->refused_ms + REFUSALS_LOG_MS) {
    c->refused_ms = now_ms;
    outbox_log(c->outbox, NODE_LOG_WARN,
               "clients are refused: %zu are connected, and none is idle. For more, raise --max-connections",
               c->connections_max);
  }
  struct call *call = call_new(client);
  if (api_refuse_connection(c->api, c->view, client->request, &call->answer)) {
    call_done(call);
    client->last_request = true;
    client->stream->ends_at_once = !client->request->streams || c->guests_n > GUESTS_MAX / 2;
    calls_release(c, client);
  } else {
    call_free(c, call);
    places_leave(c, client);
  }
}

bool places_admit(struct clients *c, struct client *client) {
  unlink_if_linked(&client->idle);
  if (!client->is_guest) return true;
  if (places_are_free(c)) {
    places_take(c, client);
    return true;
  }
  switch (api_place_of(c->api, client->request)) {
  case API_PLACE_NEEDED:
  case API_PLACE_STREAM:
  case API_PLACE_MANAGE:
    places_refuse(c, client);
    return false;
  case API_PLACE_SPARED:
    client->request->keep_alive = false;
    return true;
  case API_PLACE_MEMBER:
    break;
  }
  return true;
}

void places_rest(struct clients *c, struct client *client) {
  const bool is_slow = client->waiting != HTTP_WAITING_IDLE;
  if (client->is_guest || list_is_linked(&client->idle) || (is_slow && client->has_token)) return;
  client->idle_since_ms = c->outbox->now_ms;
  list_append(is_slow ? &c->slow : &c->idle, &client->idle);
}

/* Returns the first client of the list, which has been there for longest, if that is so long; else NULL. */
static struct client *first_for(const struct clients *c, const struct list *list, uint64_t ms) {
  struct list_link *first = list_first(list);
  struct client *client = first != NULL ? CONTAINER_OF(first, struct client, idle) : NULL;
  return client != NULL && c->outbox->now_ms - client->idle_since_ms >= ms ? client : NULL;
}

/* Closes the client that makes room before all others. One whose answer is still leaving is passed over, and
 * is idle again when that has left. False: nobody may be closed. */
static bool make_room(struct clients *c) {
  struct client *stranger = strangers_find(c);
  if (stranger != NULL) {
    places_cut_off(c, stranger);
    return true;
  }
  for (;;) {
    struct client *longest = first_for(c, &c->idle, ASKS_AGAIN_MS),
                  *silent = first_for(c, &c->silent, ASKS_AGAIN_MS);
    if (longest == NULL || (silent != NULL && silent->idle_since_ms < longest->idle_since_ms))
      longest = silent;
    if (longest == NULL) longest = first_for(c, &c->slow, GUEST_MS);
    if (longest == NULL) longest = first_for(c, &c->silent, 0);
    if (longest == NULL) {
      c->lacked_place_ms = c->outbox->now_ms;
      return false;
    }
    list_remove(&longest->idle);
    if (longest->stream->closing || client_has_output(longest)) continue;
    places_leave(c, longest);
    return true;
  }
}

void places_end_turn(struct clients *c) {
  for (struct list_link *at = list_first(&c->newcomers); at != NULL; at = list_next(&c->newcomers, at)) {
    struct client *client = CONTAINER_OF(at, struct client, idle);
    if (client->is_guest && (places_are_free(c) || make_room(c))) places_take(c, client);
  }
  /* The newcomers of this turn stay: their sockets are read in the next one, which has newcomers too. */
  while (c->guests_n + NODE_TURN_ACCEPTS_MAX > GUESTS_MAX && !list_is_empty(&c->guests)) {
    struct client *guest = CONTAINER_OF(list_first(&c->guests), struct client, idle);
    list_remove(&guest->idle);
    places_leave(c, guest);
  }
  for (struct list_link *first; (first = list_first(&c->newcomers)) != NULL;) {
    struct client *client = CONTAINER_OF(first, struct client, idle);
    list_remove(first);
    strangers_add(c, client);
    if (client->is_guest) {
      list_append(&c->guests, first);
      client->stream->deadline_ms = c->outbox->now_ms + GUEST_MS;
    } else if (client->waiting == HTTP_WAITING_IDLE) {
      list_append(&c->silent, first);
    }
  }
}

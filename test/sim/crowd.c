/* When the crowd's clients send their requests, and to which node. They come in rushes, so that writes
 * overlap and the seed's events still last for many faults. Some rushes bring a fault forward into their
 * middle. */
#include "crowd.h"

#include "base/memory.h"
#include "bookings.h"
#include "ceilings.h"
#include "faults.h"

#include <inttypes.h>
#include <stdlib.h>

enum { RUSH_REQUESTS_MAX = 6, RETRY_MS = 50, PATIENCE_MS = 3000, SHARING_CLIENTS = 4 };

void crowd_begin(struct sim *s) {
  if (s->plan.workload == WORKLOAD_MIXED) return;
  s->crowd = memory_zalloc(sizeof *s->crowd);
  s->crowd->requests = QUEUE_OF(struct crowd_request *);
  for (int i = 0; i < CROWD_DOCUMENTS; i++) s->crowd->states[i] = QUEUE_OF(struct crowd_state);
  if (s->plan.workload == WORKLOAD_BOOKINGS) s->crowd->bookings = bookings_new();
  s->world->observe = s->crowd->bookings != NULL ? bookings_check_change : crowd_check_change;
  if (s->plan.workload == WORKLOAD_SCHEMAS) {
    s->crowd->ceilings = ceilings_new();
    s->world->observe = ceilings_check_change;
  }
  s->world->observer = s;
}

void crowd_free(struct sim *s) {
  struct crowd *crowd = s->crowd;
  if (crowd == NULL) return;
  for (struct crowd_request **r; (r = queue_at(&crowd->requests, 0)) != NULL; queue_pop(&crowd->requests)) {
    booking_request_free((*r)->booking);
    free(*r);
  }
  bookings_free(crowd->bookings);
  ceilings_free(crowd->ceilings);
  queue_close(&crowd->requests);
  ledger_close(&crowd->writes);
  for (int i = 0; i < CROWD_DOCUMENTS; i++) queue_close(&crowd->states[i]);
  free(crowd);
  s->world->observe = NULL;
}

struct crowd_request *crowd_request_of(struct sim *s, uint64_t value) {
  const uint64_t *position = ledger_get(&s->crowd->writes, value);
  WORLD_CHECK(s->world, position != NULL);
  return *(struct crowd_request **)queue_at(&s->crowd->requests, (size_t)*position - 1);
}

/* ---- One client ---- */

static bool is_pipelining(const struct sim *s) {
  return s->plan.seed % 3 == 0;
}

static struct crowd_connection *connection_of(const struct sim *s, const struct crowd_client *c) {
  return &s->crowd->connections[(c - s->crowd->clients) / (is_pipelining(s) ? SHARING_CLIENTS : 1)];
}

static void disconnect(struct crowd_connection *connection) {
  if (connection->is_open) client_close(&connection->client);
  connection->is_open = false;
  connection->closed_n++;
}

/* A paused node gets requests too. It reads them when it wakes, perhaps as a deposed leader. */
static bool may_send_to(struct sim *s, int node) {
  return world_is_running(s->world, node) && sim_in_main(s, node);
}

static struct crowd_request *new_request(struct sim *s) {
  struct crowd *crowd = s->crowd;
  struct crowd_request *r = memory_zalloc(sizeof *r);
  *(struct crowd_request **)queue_push(&crowd->requests) = r;
  r->first_index = crowd_model(s)->applied;
  (crowd->bookings != NULL ? bookings_draw : crowd->ceilings != NULL ? ceilings_draw : crowd_draw)(s, r);
  for (const struct crowd_write *write = r->writes; write < r->writes + r->writes_n; write++) {
    *ledger_put(&crowd->writes, write->value) = crowd->requests.n;
    crowd->sent_values[write->document] = write->value;
    world_note_asked(s->world, write->value);
  }
  return r;
}

static void send_request(struct sim *s, struct crowd_client *c) {
  const uint64_t now_ms = world_now_ms(s->world);
  struct crowd_connection *connection = connection_of(s, c);
  struct client *client = &connection->client;
  if (connection->is_open && (client->wire->ended || !may_send_to(s, client->node))) disconnect(connection);
  if (!connection->is_open) {
    const int leader = world_leader(s->world);
    const int node = leader >= 0 && happens(s, 50) ? leader : (int)sim_dice(s, (uint64_t)s->plan.nodes);
    c->next_ms = now_ms + RETRY_MS;
    if (!may_send_to(s, node)) return;
    workload_connect(s, client, node);
    connection->is_open = true;
  }
  if (c->request == NULL) c->request = new_request(s);
  c->request->last_index = crowd_model(s)->applied;
  c->closed_n = connection->closed_n;
  c->position = client->asked.n;
  const bool allows_any_order = is_pipelining(s) && happens(s, 85);
  if (s->crowd->ceilings != NULL)
    ceilings_send(s, client, c->request, allows_any_order);
  else
    (c->request->booking != NULL ? bookings_send : crowd_send)(client, c->request, allows_any_order);
  c->is_waiting = true;
  c->sent_ms = now_ms;
  c->next_ms = now_ms + 1;
  c->sent_writes = s->counts[COUNT_CROWD_WRITES];
  /* An impatient client's retry meets its first try. */
  c->patience_ms = !s->ending && happens(s, 10) ? sim_dice(s, RETRY_MS) : PATIENCE_MS;
}

/* A request with a key is sent until it is decided. */
static void finish_try(struct sim *s, struct crowd_client *c, enum crowd_verdict verdict) {
  c->is_waiting = false;
  c->request->is_in_doubt |= verdict == CROWD_UNKNOWN;
  c->next_ms = world_now_ms(s->world) + (verdict == CROWD_DECIDED ? sim_dice(s, 2) : sim_dice(s, RETRY_MS));
  if (verdict != CROWD_DECIDED && c->request->is_in_doubt && c->request->has_key && !s->crowd->is_calm)
    return;
  c->request = NULL;
  if (c->requests_left > 0 && (verdict == CROWD_DECIDED || !s->crowd->is_calm)) c->requests_left--;
}

static void poll_response(struct sim *s, struct crowd_client *c) {
  struct crowd_connection *connection = connection_of(s, c);
  struct client *client = &connection->client;
  const uint64_t waited_ms = world_now_ms(s->world) - c->sent_ms;
  c->next_ms = world_now_ms(s->world) + 1 + waited_ms / 8;
  if (c->closed_n != connection->closed_n) {
    finish_try(s, c, CROWD_UNKNOWN);
  } else if (client_answers(client) > c->position) {
    const enum crowd_verdict verdict = (c->request->booking != NULL  ? bookings_check_response
                                        : s->crowd->ceilings != NULL ? ceilings_check_response
                                                                     : crowd_check_response)(
        s, c->request, client_answer(client, c->position));
    if (verdict == CROWD_CONTINUES) {
      c->is_waiting = false;
      c->next_ms = world_now_ms(s->world) + sim_dice(s, 2);
      return;
    }
    const bool is_last = c->position + 1 == client->asked.n;
    if (verdict == CROWD_DECIDED && c->request->has_key && is_last) late_copies_keep(s, client);
    finish_try(s, c, verdict);
    if (verdict != CROWD_DECIDED || happens(s, 10)) disconnect(connection);
  } else if (client->wire->ended || waited_ms >= c->patience_ms) {
    finish_try(s, c, CROWD_UNKNOWN);
    disconnect(connection);
  }
}

/* ---- Rushes ---- */

static void begin_rush(struct sim *s) {
  static const enum fault faults[] = {FAULT_KILL, FAULT_PAUSE,  FAULT_PARTITION, FAULT_TRANSFER,
                                      FAULT_CUT,  FAULT_RESIZE, FAULT_REMOVE,    FAULT_FULL};
  const uint64_t now_ms = world_now_ms(s->world);
  s->crowd->rush_ms = now_ms + sim_wait_ms(s, s->plan.rush_ms);
  for (int i = 0; i < CROWD_CLIENTS; i++)
    s->crowd->clients[i].requests_left = 1 + (unsigned)sim_dice(s, RUSH_REQUESTS_MAX);
  const enum fault fault = faults[sim_dice(s, sizeof faults / sizeof *faults)];
  if (s->plan.every_ms[fault] > 0 && happens(s, 50))
    s->fault_ms[fault] = now_ms + 1 + sim_dice(s, 5 + 5 * s->plan.disk_us / 1000);
}

static bool has_work(const struct crowd *crowd, const struct crowd_client *c) {
  return c->request != NULL || c->requests_left > 0 || crowd->is_calm;
}

void crowd_due(struct sim *s) {
  if (s->crowd == NULL) return;
  if (!s->ending && world_now_ms(s->world) >= s->crowd->rush_ms) begin_rush(s);
  for (struct crowd_client *c = s->crowd->clients; c < s->crowd->clients + CROWD_CLIENTS; c++) {
    if (!has_work(s->crowd, c) || world_now_ms(s->world) < c->next_ms) continue;
    if (c->is_waiting)
      poll_response(s, c);
    else
      send_request(s, c);
  }
}

uint64_t crowd_next_ms(const struct sim *s) {
  if (s->crowd == NULL) return UINT64_MAX;
  uint64_t next_ms = s->crowd->rush_ms;
  for (const struct crowd_client *c = s->crowd->clients; c < s->crowd->clients + CROWD_CLIENTS; c++)
    if (has_work(s->crowd, c)) next_ms = smaller_of(next_ms, c->next_ms);
  return next_ms;
}

static void dismiss_clients(struct crowd *crowd) {
  for (int i = 0; i < CROWD_CLIENTS; i++) {
    disconnect(&crowd->connections[i]);
    crowd->clients[i] = (struct crowd_client){0};
  }
}

/* Returns when TCP will have delivered all that was sent so far, and repeated each attempt to connect. After
 * a partition, that may take seconds. */
static uint64_t streams_delivered_ms(struct world *w) {
  uint64_t last_us = w->now_us;
  for (struct list_link *at = list_first(&w->connections); at != NULL; at = list_next(&w->connections, at)) {
    const struct world_connection *connection = CONTAINER_OF(at, struct world_connection, link);
    const struct pipe *pipes = connection->to;
    if (connection->attempt_us > last_us) last_us = connection->attempt_us;
    for (int side = 0; side < 2; side++)
      if (pipes[side].last_arrival_us > last_us) last_us = pipes[side].last_arrival_us;
  }
  return last_us / 1000;
}

/* All clients keep sending until the slowest has had its responses. No request may starve meanwhile. */
void crowd_end(struct sim *s) {
  enum { CALM_REQUESTS = 10, CALM_MS = 20000, OVERTAKEN_MAX = 25 * CROWD_CLIENTS };
  struct crowd *crowd = s->crowd;
  if (crowd == NULL) return;
  dismiss_clients(crowd);
  sim_pass(s, streams_delivered_ms(s->world) - world_now_ms(s->world));
  if (has_main(s)) /* the check of a unique index continues without a client */
    WORLD_UNTIL(s->world, crowd_model(s)->unique.checking == UNIQUE_NONE, CALM_MS);
  const uint64_t end_ms = world_now_ms(s->world) + CALM_MS;
  crowd->is_calm = true;
  for (int i = 0; i < CROWD_CLIENTS; i++) crowd->clients[i].requests_left = CALM_REQUESTS;
  for (bool is_done = false; !is_done;) {
    sim_pass(s, 1);
    is_done = true;
    for (const struct crowd_client *c = crowd->clients; c < crowd->clients + CROWD_CLIENTS; c++) {
      is_done = is_done && c->requests_left == 0;
      if (c->is_waiting && c->request->form != CROWD_IMPORT &&
          s->counts[COUNT_CROWD_WRITES] - c->sent_writes > OVERTAKEN_MAX)
        world_fail(s->world, "v %" PRIu64 " starves at %c: %d other writes have passed it",
                   c->request->writes[0].value, 'a' + connection_of(s, c)->client.node, OVERTAKEN_MAX);
    }
    if (world_now_ms(s->world) >= end_ms)
      world_fail(s->world, "%d ms after all was healed the crowd still lacks responses", CALM_MS);
  }
  crowd->is_calm = false;
  dismiss_clients(crowd);
}

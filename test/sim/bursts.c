#include "bursts.h"

#include "world_record.h"

#include <inttypes.h>

enum { BURST_CALLS = 12, CALM_BURSTS = 2, PATIENCE_MS = 8000, STEP_MS = 90000 };

/* ---- Requests ---- */

static void hang_up(struct burst_call *call) {
  if (call->is_open) client_close(&call->client);
  call->is_open = false;
}

static void end_call(struct burst_call *call) {
  hang_up(call);
  bytes_close(&call->target);
  bytes_close(&call->headers);
  bytes_close(&call->body);
  *call = (struct burst_call){0};
}

static void try_to_send(struct bursts *b, struct burst_call *call) {
  struct sim *s = b->sim;
  int node = world_leader(s->world);
  if (node < 0) return;
  if (happens(s, 30)) node = (int)sim_dice(s, (uint64_t)s->plan.nodes);
  if (!workload_may_ask(s, node)) return;
  const char *body = call->body.n > 0 ? bytes_text(&call->body) : NULL;
  world_trace(s->world, node, "is asked %s %s %.400s", call->method, bytes_text(&call->target),
              body != NULL ? body : "");
  workload_connect(s, &call->client, node);
  client_ask_if(&call->client, call->method, bytes_text(&call->target), body, bytes_text(&call->headers));
  call->is_open = true;
  call->give_up_ms = world_now_ms(s->world) + (!b->is_calm && happens(s, 6) ? sim_dice(s, 3) : PATIENCE_MS);
}

static void begin_call(struct bursts *b) {
  struct sim *s = b->sim;
  struct burst_call *call = b->calls;
  while (call->method != NULL)
    if (++call == b->calls + BURST_CALLS_MAX) return;
  call->asked_index = b->model->applied;
  call->first_value = s->values + 1;
  b->draw(b->workload, call);
  call->end_value = s->values + 1;
  call->has_key = call->needs_key || (call->is_atomic && happens(s, s->plan.keyed_percent));
  if (call->has_key)
    bytes_printf(&call->headers, "Idempotency-Key: %" PRIu64 "\r\n", ++s->counts[COUNT_KEYS]);
  s->counts[COUNT_REQUESTS]++;
  try_to_send(b, call);
}

void bursts_set_restore(struct burst_call *call) {
  call->method = "POST";
  call->is_restore = true;
  bytes_append_string(&call->target, "/v1/collections?existing=replace&edited=true");
  bytes_append_string(&call->headers, SENDS_NDJSON);
}

void bursts_draw_backup(struct bursts *b, struct burst_call *call) {
  if (b->backup.n > 0 && happens(b->sim, 60)) {
    bursts_set_restore(call);
    bytes_append_slice(&call->body, slice_of_bytes(&b->backup));
    return;
  }
  call->method = "GET";
  call->is_backup = true;
  bytes_append_string(&call->target, "/v1/collections?consistency=linearizable");
  bytes_append_string(&call->headers, "Accept: application/x-ndjson\r\n");
}

json_t *bursts_ask(struct bursts *b, const char *method, const char *target, const char *body, int *status) {
  struct world *w = b->sim->world;
  struct answer_seen answer = world_ask(w, world_leader(w), method, target, body, PATIENCE_MS);
  json_t *json = json_loads((const char *)answer.body.data, 0, NULL);
  world_trace(w, world_leader(w), "answers %s %s: %d %.400s", method, target, answer.status,
              (const char *)answer.body.data);
  *status = answer.status;
  answer_close(&answer);
  return json;
}

/* ---- Responses ---- */

void burst_call_fail(struct burst_call *call, const char *what) {
  const struct answer_seen *answer = client_answer(&call->client, 0);
  world_fail(call->client.world,
             "%s\n  request after %" PRIu64 ": %s %s %.1500s\n  response of %c: %d %.1500s", what,
             call->asked_index, call->method, bytes_text(&call->target), bytes_text(&call->body),
             'a' + call->client.node, answer->status, (const char *)answer->body.data);
}

bool burst_call_has_code(struct burst_call *call, const char *code) {
  char field[64];
  snprintf(field, sizeof field, "\"code\":\"%s\"", code);
  return strstr((const char *)client_answer(&call->client, 0)->body.data, field) != NULL;
}

void bursts_note_stored(struct bursts *b, uint64_t value) {
  *ledger_put(&b->stored, value) = 1;
  if (ledger_get(&b->refused, value) != NULL)
    world_fail(b->sim->world, "value %" PRIu64 " is stored after its request was refused", value);
}

static void check_refusal(struct bursts *b, struct burst_call *call) {
  const char *const *code = b->refusals;
  while (*code != NULL && !burst_call_has_code(call, *code)) code++;
  if (*code == NULL) burst_call_fail(call, "a request is refused for a wrong reason");
  for (uint64_t value = call->first_value; call->is_atomic && value < call->end_value; value++) {
    if (ledger_get(&b->stored, value) != NULL) burst_call_fail(call, "a refused request has taken effect");
    *ledger_put(&b->refused, value) = 1;
  }
}

static bool is_interrupted(const struct burst_call *call, const struct answer_seen *answer) {
  if (answer_is(answer, "change_incomplete")) /* with a key, this is final */
    return !call->has_key && strstr((const char *)answer->body.data, "\"status\":503") != NULL;
  return answer->status == 503 || answer->status == 504 || answer_is(answer, "idempotency_key_in_flight");
}

/* Returns false if the response leaves the request undecided. */
static bool take_response(struct bursts *b, struct burst_call *call) {
  const struct answer_seen *answer = client_answer(&call->client, 0);
  uint64_t *counts = b->sim->counts;
  world_trace(b->sim->world, call->client.node, "answers %s %s: %d %.400s", call->method,
              bytes_text(&call->target), answer->status, (const char *)answer->body.data);
  if (!b->is_calm && is_interrupted(call, answer)) return false;
  if (b->may_lack_room_for_keys && answer_is(answer, "busy")) return false;
  if (answer->status >= 500) burst_call_fail(call, "a request fails without a cause");
  if (answer->status >= 300) check_refusal(b, call);
  if (call->is_backup && answer->status == 200) {
    b->backup.n = 0;
    bytes_append_slice(&b->backup, slice_of_bytes(&answer->body));
  }
  counts[COUNT_ANSWERED]++;
  counts[COUNT_RESTORES] += call->is_restore && answer->status == 200;
  counts[COUNT_REPLAYED] += answer_header(answer, "Idempotency-Replayed") != NULL;
  json_t *body = json_loads((const char *)answer->body.data, 0, NULL);
  b->check(b->workload, call, answer->status, body);
  json_decref(body);
  return true;
}

/* Returns the number of requests that were not decided before. */
static int serve_calls(struct bursts *b) {
  struct world *w = b->sim->world;
  int n = 0;
  for (struct burst_call *call = b->calls; call < b->calls + BURST_CALLS_MAX; call++) {
    if (call->method == NULL) continue;
    n++;
    if (!call->is_open) {
      try_to_send(b, call);
      continue;
    }
    const bool has_response = client_answers(&call->client) > 0;
    if (!has_response && !call->client.wire->ended && world_now_ms(w) < call->give_up_ms) continue;
    if (!has_response && b->is_calm)
      world_fail(w, "%s %s gets no response, although nothing is wrong", call->method,
                 bytes_text(&call->target));
    if ((has_response && take_response(b, call)) || !call->has_key) {
      end_call(call);
    } else {
      hang_up(call);
      b->sim->counts[COUNT_RESENT]++;
    }
  }
  return n;
}

static void strike(struct sim *);

static void await_responses(struct bursts *b, int open_max) {
  enum { LOOK_MS_MAX = 200 };
  struct world *w = b->sim->world;
  const uint64_t end_ms = world_now_ms(w) + STEP_MS;
  for (uint64_t ms = 1; serve_calls(b) > open_max; ms = smaller_of(2 * ms, LOOK_MS_MAX)) {
    if (world_now_ms(w) > end_ms) world_fail(w, "requests stay undecided for %d ms", STEP_MS);
    world_run(w, ms);
    faults_due(b->sim);
    if (b->late_faults_percent > 0 && !b->is_calm && ms < LOOK_MS_MAX &&
        happens(b->sim, b->late_faults_percent))
      strike(b->sim);
  }
}

/* ---- Faults ---- */

/* Faults are short, since a cluster without a leader tests nothing here. */
static void strike(struct sim *s) {
  static const enum fault faults[] = {FAULT_KILL, FAULT_KILL, FAULT_POWER, FAULT_PARTITION, FAULT_TRANSFER};
  struct world *w = s->world;
  const int leader = world_leader(w), other = (int)sim_dice(s, (uint64_t)s->plan.nodes);
  const enum fault fault = faults[sim_dice(s, sizeof faults / sizeof *faults)];
  const uint64_t end_ms = world_now_ms(w) + 1 + sim_wait_ms(s, ELECTION_TIMEOUT_MS);
  if (leader < 0 || s->heal_ms != 0) return;
  if (fault == FAULT_TRANSFER) {
    if (other == leader || !world_is_running(w, other) || !world_transfer(w, leader, other)) return;
  } else if (fault == FAULT_PARTITION) {
    if (s->plan.nodes == 1) return;
    world_trace(w, leader, "is cut off");
    const bool is_heard = happens(s, 50); /* then its successor commits the writes that it has begun */
    for (int i = 0; i < s->plan.nodes; i++) {
      if (i != leader) world_block(w, i, leader, true, true);
      if (i != leader && !is_heard) world_block(w, leader, i, true, true);
    }
    s->heal_ms = end_ms;
  } else {
    (fault == FAULT_KILL ? world_kill : world_cut_power)(w, leader);
    s->restart_ms[leader] = end_ms;
  }
  s->faults_n[fault]++;
}

/* ---- A seed ---- */

static void send_burst(struct bursts *b) {
  struct sim *s = b->sim;
  const uint64_t gap_events = UINT64_C(1) << sim_dice(s, 7);
  for (uint64_t n = 2 + sim_dice(s, BURST_CALLS); n > 0; n--) {
    begin_call(b);
    for (uint64_t events = sim_dice(s, gap_events); events > 0; events--)
      if (!world_step(s->world, world_now_ms(s->world) + 2)) break;
    if (!b->is_calm && happens(s, 2)) strike(s);
    serve_calls(b);
  }
}

/* Work takes no time here, so a job that starts over for ever would stop the clock. */
static void check_progress(void *bursts, int node) {
  enum { TURNS_MAX = 100000 };
  struct bursts *b = bursts;
  struct world *w = b->sim->world;
  b->turns_n = b->turn_us == w->now_us ? b->turns_n + 1 : 0;
  b->turn_us = w->now_us;
  if (b->turns_n > TURNS_MAX) world_fail(w, "%c keeps working, and never waits", 'a' + node);
}

void bursts_begin(struct bursts *b) {
  struct sim *s = b->sim;
  uint8_t cluster[CLUSTER_ID_BYTES];
  s->world->check_turn = check_progress;
  s->world->check_argument = b;
  world_start_all(s->world);
  WORLD_UNTIL(s->world, world_is_formed(s->world), STEP_MS);
  world_run(s->world, ELECTION_TIMEOUT_MS);
  memcpy(cluster, join_cluster(node_join(world_node(s->world, 0))), sizeof cluster);
  b->model = &record_of(s->world, cluster)->model;
}

void bursts_run(struct bursts *b, int bursts_n) {
  struct sim *s = b->sim;
  s->written = true;
  faults_begin(s);
  memset(s->restart_ms, 0, sizeof s->restart_ms); /* the nodes run already */
  for (int i = 0; i < bursts_n; i++) {
    send_burst(b);
    await_responses(b, b->rest != NULL ? 0 : (int)sim_dice(s, BURST_CALLS / 2));
    if (b->rest != NULL) b->rest(b->workload);
  }
  await_responses(b, 0);
  faults_end(s);
  sim_recover(s);
  b->is_calm = true;
  for (int i = 0; i < CALM_BURSTS; i++) {
    send_burst(b);
    await_responses(b, 0);
  }
}

void bursts_close(struct bursts *b) {
  b->sim->world->check_turn = NULL;
  b->sim->world->observe = NULL;
  b->sim->world->observe_entry = NULL;
  bytes_close(&b->backup);
  ledger_close(&b->stored);
  ledger_close(&b->refused);
}

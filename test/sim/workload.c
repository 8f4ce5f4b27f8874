/* Clients: each asks one thing at a time, of any node, and notes when it asked and what it was told. A write
 * with an idempotency key whose outcome it does not know it asks for again, of any node, until it is told:
 * that is one operation, from when it was asked for first. */
#include "workload.h"
#include "world_record.h"

#include <stdio.h>

enum {
  PATIENCE_MS = 3000,
  IMPATIENCE_MS = 200, /* of some who have a key: what they asked for is under way yet when they ask again */
};

/* ---- Asking ---- */

/* A sole node is established by the first write; else nobody writes before there is a cluster that cannot
 * yield any more. */
bool workload_may_ask(struct sim *s, int node) {
  struct join_situation situation;
  if (!world_is_running(s->world, node) || world_is_paused(s->world, node)) return false;
  if (s->plan.nodes > 1) return sim_in_main(s, node);
  node_situation(world_node(s->world, node), &situation);
  return situation.raft.role == CORACLE_RAFT_LEADER;
}

/* Who is there by then, if it is another one, may found a cluster of its own: a write would be lost there. */
void workload_connect(struct sim *s, struct client *client, int node) {
  client_open(client, s->world, node);
  client->wire->end->connection->incarnation = s->world->processes[node].incarnation;
}

/* Whatever the node, and however often. */
static void send(struct sim *s, struct worker *worker) {
  workload_send(worker);
  s->counts[COUNT_RESENT] += worker->again;
  worker->asking = true;
  worker->again = false;
  worker->asked_ms = world_now_ms(s->world);
  worker->patience_ms = PATIENCE_MS;
  if (worker->has_key && sim_dice(s, 4) == 0) worker->patience_ms = sim_dice(s, IMPATIENCE_MS);
  if (worker->is_limited && !worker->in_doubt && sim_dice(s, 2) == 0) worker->patience_ms = 0;
}

static void ask(struct sim *s, struct worker *worker) {
  workload_draw(s, worker);
  for (size_t i = 0; i < worker->parts_n; i++)
    if (worker->parts[i].operation.value != 0) world_note_asked(s->world, worker->parts[i].operation.value);
  send(s, worker);
  for (size_t i = 0; i < worker->parts_n; i++)
    worker->parts[i].recorded = client_history_invoke(s->history, (uint64_t)(worker - s->workers),
                                                      s->world->now_us, &worker->parts[i].operation);
  s->counts[COUNT_REQUESTS]++;
}

/* ---- Answers ---- */

static void finish_part(struct sim *s, const struct asked_part *part, const struct client_result *result) {
  client_history_return(s->history, part->recorded, s->world->now_us, result);
  if (result->outcome != CLIENT_OK) return;
  if (result->revision > 0) s->revisions[part->document] = result->revision;
  if (part->operation.method != CLIENT_GET) s->written = true;
}

static void finish(struct sim *s, struct worker *worker, enum workload_verdict verdict,
                   const struct client_result results[PARTS_MAX]) {
  for (size_t i = 0; i < worker->parts_n; i++) finish_part(s, &worker->parts[i], &results[i]);
  s->counts[COUNT_ANSWERED] += verdict == WORKLOAD_DECIDED;
  worker->asking = worker->again = false;
  worker->next_ms = world_now_ms(s->world) + sim_wait_ms(s, s->plan.think_ms);
}

static void give_up(struct sim *s, struct worker *worker) {
  static const struct client_result unknown[PARTS_MAX];
  finish(s, worker, WORKLOAD_UNKNOWN, unknown);
}

/* One that is in doubt is asked for again until it is decided; one that was refused perhaps. */
static void finish_or_retry(struct sim *s, struct worker *worker, enum workload_verdict verdict,
                            const struct client_result results[PARTS_MAX]) {
  enum { RETRY_MS = 50, LIMITED_RETRY_MS = 1500 }; /* a late retry is more likely to cross the raise */
  if (verdict == WORKLOAD_HOPELESS && worker->in_doubt) {
    give_up(s, worker);
    return;
  }
  worker->in_doubt |= verdict == WORKLOAD_UNKNOWN;
  if (!worker->has_key || verdict == WORKLOAD_DECIDED || (!worker->in_doubt && sim_dice(s, 2) == 0)) {
    finish(s, worker, verdict, results);
    return;
  }
  worker->asking = false;
  worker->again = true;
  worker->next_ms = world_now_ms(s->world) + sim_wait_ms(s, worker->is_limited ? LIMITED_RETRY_MS : RETRY_MS);
}

static void hang_up(struct worker *worker) {
  if (worker->open) client_close(&worker->client);
  worker->open = false;
}

/* A connection that ends without an answer, or too long without one, leaves it open what happened. */
static void look_for_answer(struct sim *s, struct worker *worker) {
  static const struct client_result unknown[PARTS_MAX];
  struct client_result results[PARTS_MAX];
  struct client *client = &worker->client;
  if (client_answers(client) == client->asked.n) {
    const struct answer_seen *answer = queue_at(&client->answers, client->answers.n - 1);
    const int status = answer->status;
    const enum workload_verdict verdict = workload_read(s, worker, answer, results);
    if (verdict == WORKLOAD_DECIDED && worker->has_key) late_copies_keep(s, client);
    finish_or_retry(s, worker, verdict, results);
    if (status >= 300 || client->wire->ended || sim_dice(s, 4) == 0) hang_up(worker);
    return;
  }
  if (!client->wire->ended && world_now_ms(s->world) - worker->asked_ms < worker->patience_ms) return;
  finish_or_retry(s, worker, WORKLOAD_UNKNOWN, unknown);
  hang_up(worker);
}

static void begin(struct sim *s, struct worker *worker) {
  const int leader = world_leader(s->world);
  int node = (int)sim_dice(s, (uint64_t)s->plan.nodes);
  worker->next_ms = world_now_ms(s->world) + sim_wait_ms(s, s->plan.think_ms);
  if (leader >= 0 && sim_dice(s, 2) == 0) node = leader;
  if (worker->open && (worker->client.wire->ended || !workload_may_ask(s, worker->client.node)))
    hang_up(worker);
  if (!worker->open) {
    if (!workload_may_ask(s, node)) return;
    workload_connect(s, &worker->client, node);
    worker->open = true;
  }
  if (worker->again)
    send(s, worker);
  else
    ask(s, worker);
}

/* ---- Documents that expire ---- */

/* As if somebody had asked for the deletion of just that revision, and it came late or never. When it may
 * come is up to the model. */
static void note_expiring(struct sim *s) {
  enum { NOBODY = CLIENTS_MAX };
  uint8_t cluster[CLUSTER_ID_BYTES];
  if (s->plan.expiring_percent == 0 || !sim_main(s, cluster)) return;
  struct model *model = &record_of(s->world, cluster)->model;
  for (const struct model_expiring *written; (written = queue_at(&model->expiring, 0)) != NULL;
       queue_pop(&model->expiring)) {
    struct model_look look;
    char name[64];
    WORLD_CHECK(s->world, model_document_at(model, written->document, written->revision, &look));
    snprintf(name, sizeof name, "%.*s/%.*s", (int)look.collection.n, look.collection.at, (int)look.id.n,
             look.id.at);
    client_history_invoke(
        s->history, NOBODY, s->world->now_us,
        &(struct client_operation){.method = CLIENT_DELETE, .document = name, .if_match = written->revision});
  }
}

/* ---- Time ---- */

enum { LOOK_MS = 2 };

void workload_due(struct sim *s) {
  note_expiring(s);
  for (int i = 0; i < s->plan.clients; i++) {
    struct worker *worker = &s->workers[i];
    if (worker->asking)
      look_for_answer(s, worker);
    else if ((worker->again || !s->ending) && world_now_ms(s->world) >= worker->next_ms)
      begin(s, worker);
  }
}

uint64_t workload_next_ms(const struct sim *s) {
  uint64_t next_ms = UINT64_MAX;
  for (int i = 0; i < s->plan.clients; i++) {
    const struct worker *worker = &s->workers[i];
    const uint64_t at_ms = worker->asking ? world_now_ms(s->world) + LOOK_MS : worker->next_ms;
    if (at_ms < next_ms) next_ms = at_ms;
  }
  return next_ms;
}

bool workload_owes(const struct sim *s) {
  for (int i = 0; i < s->plan.clients; i++)
    if (s->workers[i].again || (s->workers[i].asking && s->workers[i].has_key)) return true;
  return false;
}

void workload_end(struct sim *s) {
  for (int i = 0; i < s->plan.clients; i++) {
    struct worker *worker = &s->workers[i];
    if (worker->asking || worker->again) give_up(s, worker);
    hang_up(worker);
    bytes_close(&worker->headers);
    bytes_close(&worker->body);
  }
}

void workload_check(struct sim *s, const struct client_history *history) {
  struct client_report report;
  client_history_check(history, CLIENT_CONFIGURATIONS_MAX, &report);
  if (report.verdict != CLIENT_LINEARIZABLE)
    world_fail(s->world, "%s:\n%s",
               report.verdict == CLIENT_VIOLATION
                   ? "what clients saw is not linearizable"
                   : "it cannot be decided whether what clients saw is linearizable",
               report.text);
  client_report_close(&report);
}

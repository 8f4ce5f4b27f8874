/* Late copies of requests with an idempotency key. A proxy or a paused node may deliver a request long after
 * its client has sent it again and got a final response.
 *
 * So some requests are kept with that response, and sent once more: up to many seconds later, and to any
 * node. The copy is repeated until it gets a final response too, which must be a replay of the first. The
 * checks of the workloads see to it that a refused request has no effect, and a successful one only one. */
#include "faults.h"
#include "sim.h"

#include "base/memory.h"

#include <stdlib.h>

enum { COPIES_MAX = 32, KEPT_PERCENT = 25, PATIENCE_MS = 3000, END_MS = 30000 };

struct late_copy {
  struct request_sent request; /* owned; the slot is free if it has no method */
  struct bytes first;          /* describe() of the first response; owned */
  struct client client;        /* open while `is_sent` */
  struct bytes body;           /* of the first response, if that was a success */
  bool is_sent;
  uint64_t next_ms, sent_ms;
};

struct late_copies {
  struct late_copy slots[COPIES_MAX];
};

static bool is_kept(const struct late_copy *copy) {
  return copy->request.method.n > 0;
}

/* Writes what a replay must repeat: the status, the codes and operations of problems, and the ETag of a
 * success. A claim's replay is 409 once its document has changed, which still says that it was claimed. */
static void describe(const struct request_sent *request, const struct answer_seen *answer,
                     struct bytes *out) {
  static const char *const fields[] = {"\"code\":", "\"operation\":"};
  const bool is_claim = strstr((const char *)request->target.data, "limit=1") != NULL;
  const char *etag = answer_header(answer, "ETag");
  if (is_claim && (answer->status == 200 || answer_is(answer, "document_changed"))) {
    bytes_append_string(out, strstr((const char *)answer->body.data, "\"changed\":0") ? "none" : "claimed");
    return;
  }
  bytes_printf(out, "%d %s", answer->status, answer->status < 300 && etag != NULL ? etag : "");
  for (size_t i = 0; i < sizeof fields / sizeof *fields; i++)
    for (const char *at = (const char *)answer->body.data; (at = strstr(at, fields[i])) != NULL; at++)
      bytes_printf(out, " %.*s", (int)strcspn(at, ",}"), at);
}

static void send_later(struct sim *s, struct late_copy *copy) {
  static const uint64_t mean_ms[] = {2, 50, 1000, 10000};
  if (copy->is_sent) client_close(&copy->client);
  copy->is_sent = false;
  copy->next_ms = world_now_ms(s->world) +
                  sim_wait_ms(s, mean_ms[s->ending ? 1 : sim_dice(s, sizeof mean_ms / sizeof *mean_ms)]);
}

static void discard(struct late_copy *copy) {
  if (copy->is_sent) client_close(&copy->client);
  request_sent_close(&copy->request);
  bytes_close(&copy->first);
  bytes_close(&copy->body);
  *copy = (struct late_copy){0};
}

void late_copies_keep(struct sim *s, const struct client *client) {
  if (!happens(s, KEPT_PERCENT)) return;
  if (s->late_copies == NULL) s->late_copies = memory_zalloc(sizeof *s->late_copies);
  struct late_copy *copy = s->late_copies->slots;
  while (copy < s->late_copies->slots + COPIES_MAX && is_kept(copy)) copy++;
  if (copy == s->late_copies->slots + COPIES_MAX) return;
  copy->request = client_copy_last_request(client);
  const struct answer_seen *answer = queue_at(&client->answers, client->answers.n - 1);
  describe(&copy->request, answer, &copy->first);
  if (answer->status < 300) bytes_append_slice(&copy->body, slice_of_bytes(&answer->body));
  if (slice_is(slice_of_bytes(&copy->first), "none")) /* "changed":0 is not remembered */
    discard(copy);
  else
    send_later(s, copy);
}

static void send_copy(struct sim *s, struct late_copy *copy) {
  const int leader = world_leader(s->world);
  const int node = leader >= 0 && happens(s, 30) ? leader : (int)sim_dice(s, (uint64_t)s->plan.nodes);
  const bool is_paused_member = world_is_paused(s->world, node) && sim_in_main(s, node);
  if (!workload_may_ask(s, node) && !is_paused_member) {
    send_later(s, copy);
    return;
  }
  world_trace(s->world, node, "is sent a late copy of %s %s", (const char *)copy->request.method.data,
              (const char *)copy->request.target.data);
  workload_connect(s, &copy->client, node);
  client_ask_again(&copy->client, &copy->request);
  copy->is_sent = true;
  copy->sent_ms = world_now_ms(s->world);
}

static bool is_final(const struct answer_seen *answer) {
  return answer->status < 500 && !answer_is(answer, "not_leader") && !answer_is(answer, "cluster_too_old") &&
         !answer_is(answer, "write_conflict") && !answer_is(answer, "idempotency_key_in_flight");
}

/* A replay may lack its body, as after a compaction. But it never has another one than the first response. */
static void check_body(struct sim *s, struct late_copy *copy, const struct answer_seen *answer) {
  const bool is_claim = slice_is(slice_of_bytes(&copy->first), "claimed");
  if (is_claim || answer->status >= 300 || answer->body.n == 0 || copy->body.n == 0) return;
  if (!slice_equal(slice_of_bytes(&answer->body), slice_of_bytes(&copy->body)))
    world_fail(s->world, "%s %s was answered with %s, but its late copy with %s",
               (const char *)copy->request.method.data, (const char *)copy->request.target.data,
               bytes_text(&copy->body), (const char *)answer->body.data);
  s->counts[COUNT_LATE_BODIES]++;
}

static void check_replay(struct sim *s, struct late_copy *copy, const struct answer_seen *answer) {
  const bool is_replay = answer_header(answer, "Idempotency-Replayed") != NULL;
  struct bytes now = {0};
  describe(&copy->request, answer, &now);
  if (!is_replay || !slice_equal(slice_of_bytes(&now), slice_of_bytes(&copy->first)))
    world_fail(s->world, "%s %s was answered with %s, but its late copy with %s%s",
               (const char *)copy->request.method.data, (const char *)copy->request.target.data,
               bytes_text(&copy->first), bytes_text(&now), is_replay ? "" : ", and not as a replay");
  bytes_close(&now);
  check_body(s, copy, answer);
  s->counts[COUNT_LATE_COPIES]++;
  s->counts[COUNT_LATE_REFUSALS] += answer->status >= 400 && !answer_is(answer, "document_changed");
}

static void poll_response(struct sim *s, struct late_copy *copy) {
  const uint64_t waited_ms = world_now_ms(s->world) - copy->sent_ms;
  const struct answer_seen *answer =
      client_answers(&copy->client) > 0 ? client_answer(&copy->client, 0) : NULL;
  copy->next_ms = world_now_ms(s->world) + 1 + waited_ms / 2;
  if (answer != NULL && is_final(answer)) {
    check_replay(s, copy, answer);
    discard(copy);
  } else if (answer != NULL || copy->client.wire->ended || waited_ms >= PATIENCE_MS) {
    send_later(s, copy);
  }
}

void late_copies_due(struct sim *s) {
  for (size_t i = 0; s->late_copies != NULL && i < COPIES_MAX; i++) {
    struct late_copy *copy = &s->late_copies->slots[i];
    if (!is_kept(copy) || world_now_ms(s->world) < copy->next_ms) continue;
    if (!copy->is_sent) send_copy(s, copy);
    if (copy->is_sent) poll_response(s, copy);
  }
}

uint64_t late_copies_next_ms(const struct sim *s) {
  uint64_t next_ms = UINT64_MAX;
  for (size_t i = 0; s->late_copies != NULL && i < COPIES_MAX; i++)
    if (is_kept(&s->late_copies->slots[i])) next_ms = smaller_of(next_ms, s->late_copies->slots[i].next_ms);
  return next_ms;
}

void late_copies_end(struct sim *s) {
  const uint64_t end_ms = world_now_ms(s->world) + END_MS;
  for (size_t i = 0; s->late_copies != NULL && i < COPIES_MAX; i++) s->late_copies->slots[i].next_ms = 0;
  while (late_copies_next_ms(s) != UINT64_MAX) {
    if (world_now_ms(s->world) >= end_ms)
      world_fail(s->world, "%d ms after all was healed a late copy has no final response", END_MS);
    sim_pass(s, 10);
  }
  free(s->late_copies);
  s->late_copies = NULL;
}

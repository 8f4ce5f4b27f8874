/* Clients that take one lock in turn, as docs/reference/transactions.md says: a PUT with If-None-Match: * and
 * expires_in, a PATCH on condition of the revision to renew it, and a DELETE on that to release it. What has
 * no answer is asked for again with its key, of any node, while its time lasts.
 *
 * Each counts itself the holder until the lock's time is up since it sent the request. So at no time there
 * may be two, and tokens grow. Its clock is slow by a thousandth, and the nodes' are wrong by as much. */
#include "sim.h"

#include "base/memory.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { LOOK_MS = 5, PATIENCE_MS = 700, RETRY_MS = 100, US_PER_S = 1000000 };

enum step { STEP_TAKE, STEP_RENEW, STEP_RELEASE };

struct locker {
  struct client client;
  bool open, asking;
  enum step step;    /* what it asks for, or will next */
  unsigned lasts_s;  /* of the lock that it asks for */
  uint64_t key;      /* of the request */
  uint64_t sent_us;  /* when it was first sent; 0: it was not yet */
  uint64_t asked_ms; /* ... and last */
  uint64_t revision; /* of the lock, when it was last answered */
  uint64_t holds_us; /* until then; 0: it does not */
  uint64_t next_ms;
};

struct lockers {
  struct random random;
  struct locker all[LOCKERS_MAX];
  uint64_t keys;
  uint64_t token; /* the newest that anybody had */
};

static uint64_t dice(struct sim *s, uint64_t limit) {
  return random_below(&s->lockers->random, limit);
}

void locks_begin(struct sim *s) {
  struct lockers *lockers = s->lockers = memory_zalloc(sizeof *lockers);
  lockers->random.state = s->plan.seed * 0x1d8e4e27c47d124fu + 1;
  for (int i = 0; i < s->plan.lockers; i++) lockers->all[i].next_ms = dice(s, 5000);
}

/* ---- Asking ---- */

static void send(struct sim *s, struct locker *l) {
  static const char *const methods[] = {
      [STEP_TAKE] = "PUT", [STEP_RENEW] = "PATCH", [STEP_RELEASE] = "DELETE"};
  char target[64] = "/v1/collections/locks/l", body[32] = "{}", headers[128];
  const size_t n = strlen(target);
  if (l->sent_us == 0) {
    l->sent_us = s->world->now_us;
    l->key = ++s->lockers->keys;
    /* A renewal for less, whose answer is lost, would leave it in doubt until when the lock is its own. */
    if (l->step == STEP_TAKE) l->lasts_s = 1 + (unsigned)dice(s, EXPIRES_IN_MAX);
  }
  if (l->step != STEP_RELEASE) snprintf(target + n, sizeof target - n, "?expires_in=%u", l->lasts_s);
  if (l->step == STEP_TAKE) {
    snprintf(body, sizeof body, "{\"holder\":%d}", (int)(l - s->lockers->all));
    snprintf(headers, sizeof headers, "If-None-Match: *\r\n");
  } else {
    snprintf(headers, sizeof headers, "If-Match: \"%" PRIu64 "\"\r\n", l->revision);
  }
  const size_t headers_n = strlen(headers);
  snprintf(headers + headers_n, sizeof headers - headers_n, "Idempotency-Key: \"lock-%" PRIu64 "\"\r\n",
           l->key);
  client_ask_if(&l->client, methods[l->step], target, l->step == STEP_RELEASE ? NULL : body, headers);
  l->asking = true;
  l->asked_ms = world_now_ms(s->world);
}

static void hang_up(struct locker *l) {
  if (l->open) client_close(&l->client);
  l->open = l->asking = false;
}

static void begin(struct sim *s, struct locker *l) {
  const int leader = world_leader(s->world);
  const int node = leader >= 0 && dice(s, 2) == 0 ? leader : (int)dice(s, (uint64_t)s->plan.nodes);
  l->next_ms = world_now_ms(s->world) + RETRY_MS;
  if (l->open && (l->client.wire->ended || !workload_may_ask(s, l->client.node))) hang_up(l);
  if (!l->open) {
    if (!workload_may_ask(s, node)) return;
    workload_connect(s, &l->client, node);
    l->open = true;
  }
  if (l->step == STEP_RELEASE) l->holds_us = 0;
  send(s, l);
}

/* ---- Holding ---- */

/* The next step is another request. */
static void go_on(struct sim *s, struct locker *l, enum step step, uint64_t after_ms) {
  l->step = step;
  l->sent_us = 0;
  l->next_ms = world_now_ms(s->world) + after_ms;
}

static void check_alone(struct sim *s, const struct locker *l) {
  const struct locker *all = s->lockers->all;
  for (const struct locker *other = all; other < all + s->plan.lockers; other++)
    if (other != l && other->holds_us > s->world->now_us)
      world_fail(s->world,
                 "client %d holds the lock by revision %" PRIu64 ", and client %d for %" PRIu64 " us more",
                 (int)(l - all), l->revision, (int)(other - all), other->holds_us - s->world->now_us);
}

/* It has it from when it asked on; an answer that comes too late gives nothing. */
static void hold(struct sim *s, struct locker *l, const struct answer_seen *answer) {
  const char *tag = answer_header(answer, "ETag");
  const uint64_t until_us = l->sent_us + (uint64_t)l->lasts_s * (US_PER_S + US_PER_S / 1000);
  WORLD_CHECK(s->world, tag != NULL && tag[0] == '"');
  l->revision = strtoull(tag + 1, NULL, 10);
  s->counts[l->step == STEP_TAKE ? COUNT_TAKEN : COUNT_RENEWED]++;
  if (until_us <= s->world->now_us) {
    go_on(s, l, STEP_TAKE, dice(s, 1000));
    return;
  }
  l->holds_us = until_us;
  check_alone(s, l);
  if (l->revision <= s->lockers->token)
    world_fail(s->world, "client %d holds the lock by revision %" PRIu64 ", after one by %" PRIu64,
               (int)(l - s->lockers->all), l->revision, s->lockers->token);
  s->lockers->token = l->revision;
  /* Some come too late, and some forget about it. */
  go_on(s, l, dice(s, 3) == 0 ? STEP_RELEASE : STEP_RENEW, dice(s, 1200ull * l->lasts_s));
}

/* ---- Answers ---- */

/* Nothing is known of it, or nothing was done. */
static void retry(struct sim *s, struct locker *l) {
  const bool lasts = l->sent_us + (uint64_t)l->lasts_s * US_PER_S > s->world->now_us;
  if (lasts)
    l->next_ms = world_now_ms(s->world) + dice(s, RETRY_MS);
  else
    go_on(s, l, STEP_TAKE, dice(s, 1000));
}

static void take_answer(struct sim *s, struct locker *l, const struct answer_seen *answer) {
  l->asking = false;
  switch (answer->status) {
  case 200:
  case 201:
    hold(s, l, answer);
    return;
  case 204:
    s->counts[COUNT_RELEASED]++;
    go_on(s, l, STEP_TAKE, dice(s, 1000));
    return;
  case 404:
  case 412:
    go_on(s, l, STEP_TAKE, dice(s, 1000));
    return;
  case 307:
  case 403:
  case 409: /* under way, or some node is out of contact */
  case 503:
  case 504:
  case 507:
    retry(s, l);
    return;
  default:
    world_fail(s->world, "a lock is answered with %d: %s", answer->status, (const char *)answer->body.data);
  }
}

static void look(struct sim *s, struct locker *l) {
  struct client *client = &l->client;
  l->next_ms = world_now_ms(s->world) + LOOK_MS;
  if (client_answers(client) == client->asked.n) {
    const struct answer_seen *answer = queue_at(&client->answers, client->answers.n - 1);
    const bool ends = answer->status >= 300 || client->wire->ended;
    take_answer(s, l, answer);
    if (ends) hang_up(l);
  } else if (client->wire->ended || world_now_ms(s->world) - l->asked_ms >= PATIENCE_MS) {
    hang_up(l);
    retry(s, l);
  }
}

void locks_due(struct sim *s) {
  if (s->lockers == NULL) return;
  for (int i = 0; i < s->plan.lockers; i++) {
    struct locker *l = &s->lockers->all[i];
    if (world_now_ms(s->world) < l->next_ms) continue;
    if (l->asking)
      look(s, l);
    else if (!s->ending)
      begin(s, l);
  }
}

uint64_t locks_next_ms(const struct sim *s) {
  uint64_t next_ms = UINT64_MAX;
  for (int i = 0; i < s->plan.lockers; i++)
    if (s->lockers->all[i].next_ms < next_ms) next_ms = s->lockers->all[i].next_ms;
  return next_ms;
}

void locks_end(struct sim *s) {
  for (int i = 0; i < s->plan.lockers; i++) hang_up(&s->lockers->all[i]);
  free(s->lockers);
  s->lockers = NULL;
}

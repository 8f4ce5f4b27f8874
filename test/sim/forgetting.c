/* The workload "forgetting": keyed writes in a cluster that has room for about a hundred keys (bursts.h). It
 * runs for several minutes, with rests and long pauses of the leader. It checks:
 *
 *   - A leader forgets only keys that it has held for a minute of its own term, without its pauses.
 *   - The keys stay within their limit, apart from those of the requests that are under way.
 *   - Each write is decided in the end, and takes effect once.
 *
 * The world's model checks that all nodes forget the same keys, also through snapshots and restarts. */
#include "bursts.h"

#include "base/array.h"
#include "world_record.h"

#include <inttypes.h>

enum { BURSTS = 40, DOCUMENTS = 4, HOLD_MS = 60000, REST_MS_MAX = 12000 };
enum { GAP_MS_MAX = 1000 }; /* a longer time between two turns of a leader counts as this long */

/* When a key was stored. */
struct key_birth {
  uint64_t term, led_ms;
};

struct forgetting {
  struct sim *sim;
  struct bursts bursts;
  const struct cluster_record *cluster;
  void (*check_bursts)(void *, int node); /* the check of each turn that bursts.c has asked for */

  struct ledger led_ms, last_turn_ms; /* of a term: for how long its leader has run, and its last turn */
  ARRAY_OF(struct key_birth) births;  /* in the order of the model's keys */
  size_t checked_n;                   /* the forgotten keys whose age is checked */
};

/* ---- Requests and faults ---- */

static void draw_call(void *forgetting, struct burst_call *call) {
  struct sim *s = ((struct forgetting *)forgetting)->sim;
  call->is_atomic = true;
  const bool is_bulk = happens(s, 10); /* its key has a progress, which must go with it */
  call->method = is_bulk || happens(s, 50) ? "PATCH" : "PUT";
  bytes_printf(&call->target, COLLECTIONS "c%s%" PRIu64, is_bulk ? "?limit=all&id:eq=" : "/",
               sim_dice(s, DOCUMENTS));
  bytes_printf(&call->body, "{\"v\":%" PRIu64 "}", ++s->values);
}

static void rest(void *forgetting) {
  struct sim *s = ((struct forgetting *)forgetting)->sim;
  struct world *w = s->world;
  const int leader = world_leader(w);

  /* A sole voter still leads after its pause. The clients' retries have not reached it meanwhile. */
  if (leader >= 0 && happens(s, 4)) {
    world_pause(w, leader);
    world_run(w, HOLD_MS + sim_dice(s, HOLD_MS));
    world_resume(w, leader);
  }
  if (happens(s, 50)) world_run(w, sim_dice(s, REST_MS_MAX));
}

/* ---- Checks ---- */

static void check_call(void *forgetting, struct burst_call *call, int status, json_t *body) {
  const struct forgetting *f = forgetting;
  const bool has_no_match = json_object_get(body, "changed") != NULL && number_in(body, "changed") == 0;
  if (status < 300 && !has_no_match && ledger_get(&f->bursts.stored, call->first_value) == NULL)
    burst_call_fail(call, "an acknowledged write was not stored");
}

static void observe(void *forgetting, const struct model_change *change) {
  struct forgetting *f = forgetting;
  if (!slice_is(change->collection, "c") || change->body.n == 0) return;
  json_t *body = json_loadb(change->body.at, change->body.n, 0, NULL);
  const uint64_t value = number_in(body, "v");
  json_decref(body);
  if (value == 0) return;
  if (ledger_get(&f->bursts.stored, value) != NULL)
    world_fail(f->sim->world, "the value %" PRIu64 " is stored twice", value);
  bursts_note_stored(&f->bursts, value);
}

static void count_leading(void *forgetting, int node) {
  struct forgetting *f = forgetting;
  struct world *w = f->sim->world;
  struct join_situation situation;
  f->check_bursts(&f->bursts, node);
  node_situation(world_node(w, node), &situation);
  if (situation.raft.role != CORACLE_RAFT_LEADER) return;

  uint64_t *last_ms = ledger_put(&f->last_turn_ms, situation.raft.term);
  if (*last_ms != 0)
    *ledger_put(&f->led_ms, situation.raft.term) += smaller_of(world_now_ms(w) - *last_ms, GAP_MS_MAX);
  *last_ms = world_now_ms(w);
}

static void observe_entry(void *forgetting, const struct model *m) {
  struct forgetting *f = forgetting;
  struct world *w = f->sim->world;
  const uint64_t term = ((const struct committed *)queue_at(&f->cluster->committed, m->applied - 1))->term;
  const uint64_t led_ms = *ledger_put(&f->led_ms, term);
  while (f->births.n < m->keys.n) *ARRAY_PUSH(f->births) = (struct key_birth){term, led_ms};

  for (; f->checked_n < m->forgotten_keys_n; f->checked_n++) {
    const struct key_birth *birth = &f->births.at[f->checked_n];
    const uint64_t held_ms = led_ms - (birth->term == term ? birth->led_ms : 0);
    if (held_ms < HOLD_MS)
      world_fail(w, "entry %" PRIu64 " forgets a key that its leader has held for %" PRIu64 " ms", m->applied,
                 held_ms);
    f->sim->counts[COUNT_FORGOTTEN_KEYS]++;
  }

  const size_t keys_n = m->keys.n - m->forgotten_keys_n;
  if (keys_n > FORGETTING_KEYS_MAX + BURST_CALLS_MAX)
    world_fail(w, "the cluster has %zu keys at %" PRIu64, keys_n, m->applied);
}

/* ---- A seed ---- */

void forgetting_run(struct sim *s) {
  static const char *const refusals[] = {"document_not_found", NULL};
  struct forgetting forgetting = {.sim = s}, *f = &forgetting;
  struct world *w = s->world;
  f->bursts = (struct bursts){.sim = s,
                              .workload = f,
                              .draw = draw_call,
                              .check = check_call,
                              .rest = rest,
                              .refusals = refusals,
                              .may_lack_room_for_keys = true};
  s->plan.keyed_percent = 100;
  bursts_begin(&f->bursts);
  f->cluster = record_of(w, join_cluster(node_join(world_node(w, 0))));
  f->check_bursts = w->check_turn;
  w->check_turn = count_leading;
  w->check_argument = w->observer = f;
  w->observe = observe;
  w->observe_entry = observe_entry;

  bursts_run(&f->bursts, BURSTS);
  WORLD_CHECK(w, f->checked_n > 0); /* the bursts have more keys than fit */

  bursts_close(&f->bursts);
  ledger_close(&f->led_ms);
  ledger_close(&f->last_turn_ms);
  ARRAY_CLOSE(f->births);
}

/* The leader keeps a million idempotency keys, and all those of the last minute. But they must stay within an
 * eighth of the memory of its smallest voter.
 *
 * It logs that the oldest keys are forgotten (store/old_keys.h). A retry with a forgotten key would take
 * effect again, so the leader must have held each of them for a minute of its own term. The time before that
 * does not count, since a client may have found no leader to retry at. Nor does a pause of the process.
 *
 * If the keys are too young, writes with a new key wait (api/idempotency.c). Two rules keep those waits
 * short:
 *
 * - The leader forgets keys long before they reach their limit. That leaves room for its successor, which can
 *   forget none in its first minute.
 * - It spreads the last part of the room over a minute. So writes slow down, but do not stop.
 *
 * The progress of unfinished changes has a limit of its own, since their clients may never come back. */
#include "node/internal.h"

#include "base/protocol.h"
#include "store/old_keys.h"
#include "store/progress.h"

#include <inttypes.h>

enum {
  MEMORY_SHARE = 8, /* the keys' limit is the memory divided by this */

  /* The thresholds, in 32nds of that limit. */
  LIMIT_PARTS = 32,
  WATCHED_PARTS = 16, /* from here on, an idle leader wakes up to count the time */
  KEPT_PARTS = 24,    /* so many keys stay, however old they are */
  FORGET_PARTS = 25,  /* the leader begins to forget */
  PACED_PARTS = 28,   /* writes begin to wait */

  /* Unfinished changes may take so many parts more, and always so many bytes. */
  UNFINISHED_PARTS = 8,
  UNFINISHED_BYTES_MIN = 1024 * 1024,

  PERIOD_MS = KEY_HOLD_MS / KEY_HOLD_PERIODS,
  ENTRY_KEYS_MAX = 2048, /* every node forgets the keys of an entry in one turn */
  RETRY_MS = 250,        /* after an entry that was not applied; an entry too many does no harm */
  WARNING_INTERVAL_MS = 10 * 60 * 1000,
};

static uint64_t parts_of_limit(const struct key_limit *k, uint64_t parts) {
  return k->limit_bytes * parts / LIMIT_PARTS;
}

static uint64_t find_limit_bytes(struct node *node, const struct api_view *view) {
  if (node->options.key_bytes_max != 0) return node->options.key_bytes_max;
  uint64_t memory_bytes = node->measured.max_bytes;
  for (const struct api_member *member = view->members; member < view->members + view->members_n; member++) {
    if (!member->voter || member->self) continue;
    const uint64_t bytes = peers_memory_limit_of(node->peers, member->id);
    if (bytes != 0 && (memory_bytes == 0 || bytes < memory_bytes)) memory_bytes = bytes;
  }
  const uint64_t store_bytes_max = (uint64_t)STORE_KEYS_MAX * STORE_KEY_MEMORY_BYTES;
  return memory_bytes != 0 ? smaller_of(memory_bytes / MEMORY_SHARE, store_bytes_max) : store_bytes_max;
}

/* ---- The age of keys ---- */

/* Notes the revision at which a period begins. A period lasts at least PERIOD_MS, so a pause counts as one.
 */
static void begin_period(struct node *node) {
  struct key_limit *k = &node->key_limit;
  const struct api_view *view = node_view(node);
  if (view->term != k->term)
    *k = (struct key_limit){.term = view->term, .next_warning_ms = k->next_warning_ms};
  k->revisions[k->periods_n++ % (KEY_HOLD_PERIODS + 1)] = replica_applied(node->replica);
  k->next_period_ms = node->outbox.now_ms + PERIOD_MS;
  k->limit_bytes = find_limit_bytes(node, view);
}

/* Returns the newest revision that this leader has held for KEY_HOLD_MS, or 0. */
static uint64_t held_revision(const struct key_limit *k) {
  if (k->periods_n <= KEY_HOLD_PERIODS) return 0;
  return k->revisions[k->periods_n % (KEY_HOLD_PERIODS + 1)]; /* the oldest, which the next will replace */
}

/* ---- Forgetting ---- */

static void propose(struct node *node, const struct command *command) {
  struct key_limit *k = &node->key_limit;

  /* On a full disk the clients' deletes need room for their keys, so this entry may use their reserve. */
  const struct api_view *view = node_view(node);
  if (view->writes_stopped != NULL || (view->disk_full != NULL && !view->has_delete_reserve)) return;

  struct coracle_raft_entry *entry = coracle_raft_entry_new(CORACLE_RAFT_COMMAND, command_size(command));
  if (entry == NULL) return;
  command_encode(command, entry->data);
  replica_propose(node->replica, entry, 0, NULL);
  k->proposed_index = replica_last_proposal(node->replica);
  k->retry_ms = node->outbox.now_ms + RETRY_MS;
}

/* Returns how many of the oldest keys should go now, if they are old enough. */
static uint64_t count_excess_keys(const struct node *node, uint64_t keys_n, uint64_t bytes) {
  const struct key_limit *k = &node->key_limit;

  /* Waiting for a whole entry's keys keeps these entries rare. */
  if (keys_n >= node->options.keys_kept + ENTRY_KEYS_MAX) return ENTRY_KEYS_MAX;
  if (bytes <= parts_of_limit(k, FORGET_PARTS)) return 0;

  /* The keys of changes are larger than the others, so this goes by the average. */
  const uint64_t excess_bytes = bytes - parts_of_limit(k, KEPT_PARTS);
  return smaller_of(1 + excess_bytes / (bytes / keys_n), ENTRY_KEYS_MAX);
}

static void forget_old_keys(struct node *node, uint64_t bytes) {
  const struct key_limit *k = &node->key_limit;
  const struct store *store = replica_store(node->replica);
  const uint64_t keys_n = count_excess_keys(node, store_idempotency_key_count(store), bytes);
  const uint64_t revision = store_old_keys_revision(store, keys_n, held_revision(k));
  assert(revision <= held_revision(k));
  if (revision != 0) propose(node, &(struct command){.type = COMMAND_FORGET_KEYS, .revision = revision});
}

/* The change keeps its key, so this needs no minute: a retry cannot continue, but repeats nothing. */
static void abandon_old_change(struct node *node) {
  const struct store *store = replica_store(node->replica);
  if (store_progress_bytes(store) <= UNFINISHED_BYTES_MIN) return;
  const uint64_t bytes = store_collection_bytes(store, slice_of(UNFINISHED_COLLECTION));
  if (bytes <= UNFINISHED_BYTES_MIN || bytes <= parts_of_limit(&node->key_limit, UNFINISHED_PARTS)) return;
  if (replica_protocol_version(node->replica) < PROTOCOL_ABANDON_CHANGE) return;
  propose(node, &(struct command){.type = COMMAND_ABANDON_CHANGE,
                                  .revision = store_oldest_progress_revision(store)});
}

/* ---- Slowing writes down ---- */

static void warn_of_waits(struct node *node) {
  enum { KIB = 1024 };
  struct key_limit *k = &node->key_limit;
  if (node->outbox.now_ms < k->next_warning_ms) return;
  k->next_warning_ms = node->outbox.now_ms + WARNING_INTERVAL_MS;
  outbox_log(&node->outbox, NODE_LOG_WARN,
             "writes with an idempotency key may have to wait: the keys are close to their limit of %" PRIu64
             " KiB, an eighth of the smallest voter's memory. Add memory, or write in batches",
             k->limit_bytes / KIB);
}

/* Returns how much the keys may take just now. */
static uint64_t allowed_bytes(struct node *node, uint64_t bytes) {
  struct key_limit *k = &node->key_limit;
  const uint64_t now_ms = node->outbox.now_ms;
  if (bytes + STORE_KEY_MEMORY_BYTES <= parts_of_limit(k, PACED_PARTS)) {
    k->is_pacing = false;
    return parts_of_limit(k, PACED_PARTS);
  }
  if (!k->is_pacing) {
    k->is_pacing = true;
    k->paced_since_ms = now_ms;
    k->paced_from_bytes = smaller_of(bytes, k->limit_bytes);
    warn_of_waits(node);
  }
  const uint64_t rest_bytes = saturating_sub(k->limit_bytes, k->paced_from_bytes);
  const uint64_t paced_bytes = rest_bytes * smaller_of(now_ms - k->paced_since_ms, KEY_HOLD_MS) / KEY_HOLD_MS;
  return smaller_of(k->paced_from_bytes + paced_bytes, k->limit_bytes);
}

/* ---- For the node ---- */

void key_limit_step(struct node *node) {
  struct key_limit *k = &node->key_limit;
  const struct store *store = replica_store(node->replica);
  k->index_max = 0;
  if (!replica_knows_clock(node->replica)) {
    k->term = 0;
    return;
  }
  if (k->term == 0 || node->outbox.now_ms >= k->next_period_ms) begin_period(node);

  const uint64_t bytes = store_forgettable_key_bytes(store);
  const bool awaits_entry =
      replica_applied(node->replica) < k->proposed_index && node->outbox.now_ms < k->retry_ms;
  if (!awaits_entry) {
    abandon_old_change(node);
    forget_old_keys(node, bytes);
  }

  /* Each entry that is not applied yet may bring a key. */
  const uint64_t room_n = saturating_sub(allowed_bytes(node, bytes), bytes) / STORE_KEY_MEMORY_BYTES;
  k->index_max = replica_applied(node->replica) + room_n;
}

uint64_t key_limit_wakeup_ms(const struct node *node) {
  const struct key_limit *k = &node->key_limit;
  if (k->index_max == 0) return UINT64_MAX;
  const struct store *store = replica_store(node->replica);
  const bool is_watched = store_forgettable_key_bytes(store) > parts_of_limit(k, WATCHED_PARTS) ||
                          store_idempotency_key_count(store) > node->options.keys_kept;
  return is_watched ? k->next_period_ms : UINT64_MAX;
}

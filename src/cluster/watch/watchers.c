#include "watch/watchers.h"

#include <assert.h>
#include <sodium.h>
#include <stdlib.h>

#include "auth/grants.h"
#include "base/array.h"
#include "base/hash_table.h"
#include "base/heap.h"
#include "base/memory.h"

enum {
  LOOK_AGAIN_MS = 100, /* polling interval while watchers wait for the node to catch up */
  TIMED_AT_ONCE = 64,  /* most timeouts handled per poll, so that changes are not delayed */
  TOUCHED_MAX = 6,
};

/* A topic is what a watcher subscribes to: one collection, or a set of collections watched together. */
struct topic {
  size_t readers;                /* reference count: its watchers, and the sets that contain it */
  struct list watchers;          /* the watchers that sleep until this topic changes */
  struct list_link woken;        /* links the topic into the list of changed topics during a poll */
  uint64_t touched[TOUCHED_MAX]; /* log indexes of the latest changes to the topic, newest first */
  uint64_t known_from;           /* `touched` lists every change after this log index */
  struct list unions;            /* the sets that contain this collection, linked by part.link */
  struct topic_part *parts;      /* the collections of a set; NULL for a single collection; owned */
  uint64_t hash;
  size_t name_n;
  char name[];
};

struct topic_part {
  struct list_link link; /* links the set into the `unions` list of one of its collections */
  struct topic *whole, *collection;
  struct topic_part *next;
};

struct watchers {
  uint8_t key[crypto_shorthash_KEYBYTES];
  struct hash_table topics; /* links to the topics but `all`, which it owns */
  struct topic *all;        /* the topic for watchers of all collections; owned */
  size_t readers;           /* number of watchers in all topics */
  uint64_t seen;            /* the last log index that was polled */
  struct list woken;        /* the topics that have changed during this poll */
  struct list loading;      /* the watchers that wait for entries from disk */
  struct list awake;        /* woken watchers that the caller has not fetched yet */
  struct list behind;       /* the watchers that wait until a log index is applied */
  uint64_t index_min;       /* the lowest log index that a watcher in `behind` waits for */
  uint64_t look_again_ms;   /* when to check the watchers in `behind` again */
  struct watcher **heap;    /* all sleeping watchers, as a min-heap by deadline; owned */
  size_t heap_n, heap_capacity;
  struct state_hash tokens; /* hash of the access tokens at the last poll, to detect changes */
};

_Static_assert((int)WATCHERS_KEY_BYTES == (int)crypto_shorthash_KEYBYTES, "as the header says");

static struct topic *topic_new(struct slice name, uint64_t hash) {
  struct topic *topic = memory_alloc(sizeof *topic + name.n);
  *topic = (struct topic){.hash = hash, .name_n = name.n};
  if (name.n > 0) memcpy(topic->name, name.at, name.n);
  list_init(&topic->watchers);
  list_init(&topic->unions);
  return topic;
}

struct watchers *watchers_new(const uint8_t key[WATCHERS_KEY_BYTES]) {
  struct watchers *s = memory_zalloc(sizeof *s);
  memcpy(s->key, key, sizeof s->key);
  s->all = topic_new((struct slice){0}, 0);
  s->index_min = UINT64_MAX;
  list_init(&s->woken);
  list_init(&s->awake);
  list_init(&s->behind);
  list_init(&s->loading);
  return s;
}

void watchers_free(struct watchers *s) {
  if (s == NULL) return;
  assert(s->readers == 0 && list_is_empty(&s->awake) && list_is_empty(&s->behind));
  free(s->heap);
  hash_table_close(&s->topics);
  free(s->all);
  free(s);
}

/* ---- Topics ---- */

/* Returns the topic of that name, or NULL if nobody watches it. Sets *hash in both cases. */
static struct topic *topic_find(const struct watchers *s, struct slice name, uint64_t *hash) {
  _Static_assert(sizeof *hash == crypto_shorthash_BYTES, "all of it");
  crypto_shorthash((uint8_t *)hash, (const uint8_t *)name.at, name.n, s->key);
  HASH_FOR_EACH (struct hash_link, link, &s->topics, *hash) {
    struct topic *topic = link->item;
    if (slice_equal((struct slice){topic->name, topic->name_n}, name)) return topic;
  }
  return NULL;
}

static struct topic *topic_add(struct watchers *s, struct slice name, uint64_t hash);

/* Finds or creates the topic, and counts one more watcher for it. */
static struct topic *topic_subscribe(struct watchers *s, struct slice name) {
  struct topic *topic = s->all;
  if (name.at != NULL) {
    uint64_t hash;
    topic = topic_find(s, name, &hash);
    if (topic == NULL) topic = topic_add(s, name, hash);
  }
  if (topic->readers++ == 0) {
    memset(topic->touched, 0, sizeof topic->touched); /* s->all is reused, so it may hold stale indexes */
    topic->known_from = s->seen;
  }
  return topic;
}

static struct topic *topic_add(struct watchers *s, struct slice name, uint64_t hash) {
  struct topic *topic = topic_new(name, hash);
  hash_table_link(&s->topics, hash, topic);
  if (memchr(name.at, ',', name.n) == NULL) return topic;
  for (struct slice collection; collection_list_next(&name, &collection);) {
    struct topic_part *part = memory_zalloc(sizeof *part);
    *part = (struct topic_part){
        .whole = topic, .collection = topic_subscribe(s, collection), .next = topic->parts};
    list_append(&part->collection->unions, &part->link);
    topic->parts = part;
  }
  return topic;
}

static void topic_unsubscribe(struct watchers *s, struct topic *topic) {
  if (--topic->readers > 0 || topic == s->all) return;
  hash_table_unlink(&s->topics, topic->hash, topic);
  for (struct topic_part *part; (part = topic->parts) != NULL;) {
    topic->parts = part->next;
    list_remove(&part->link);
    topic_unsubscribe(s, part->collection);
    free(part);
  }
  free(topic);
}

void watchers_unregister(struct watchers *s, struct watcher *watcher) {
  struct topic *topic = watcher->topic;
  assert(!list_is_linked(&watcher->link));
  if (topic == NULL) return;
  watcher->topic = NULL;
  s->readers--;
  topic_unsubscribe(s, topic);
}

uint64_t watchers_skippable_index(const struct watchers *s, const struct watcher *watcher, uint64_t index) {
  const struct topic *topic = watcher->topic;
  uint64_t until = s->seen;
  if (topic == NULL || index < topic->known_from) return index;
  for (size_t i = 0; i < TOUCHED_MAX && topic->touched[i] > index; i++) until = topic->touched[i] - 1;
  return until > index ? until : index;
}

/* ---- Sleeping ---- */

static bool is_due_earlier(const void *context, const void *a, const void *b, size_t *budget) {
  (void)context, (void)budget;
  return (*(struct watcher *const *)a)->until_ms < (*(struct watcher *const *)b)->until_ms;
}

static void note_position(const void *watcher, size_t position) {
  (*(struct watcher *const *)watcher)->place = position + 1;
}

static struct heap deadlines(const struct watchers *s) {
  return (struct heap){s->heap, sizeof(struct watcher *), is_due_earlier, .moved = note_position};
}

static void put_to_sleep(struct watchers *s, struct watcher *watcher, struct list *list, uint64_t until_ms) {
  assert(watcher->place == 0);
  list_append(list, &watcher->link);
  ARRAY_GROW(s->heap, s->heap_capacity, s->heap_n + 1);
  watcher->until_ms = until_ms;
  heap_add(deadlines(s), s->heap_n++, &watcher);
}

void watchers_await_change(struct watchers *s, struct watcher *watcher, struct slice collections,
                           uint64_t index, uint64_t until_ms) {
  if (watcher->topic == NULL) {
    if (s->readers++ == 0) s->seen = index; /* the first watcher sets where polling starts */
    watcher->topic = topic_subscribe(s, collections);
  }
  put_to_sleep(s, watcher, &watcher->topic->watchers, until_ms);
}

void watchers_await_apply(struct watchers *s, struct watcher *watcher, uint64_t index, uint64_t until_ms) {
  watcher->until_index = index;
  if (index < s->index_min) s->index_min = index;
  put_to_sleep(s, watcher, &s->behind, until_ms);
}

void watchers_await_log_load(struct watchers *s, struct watcher *watcher, uint64_t until_ms) {
  put_to_sleep(s, watcher, &s->loading, until_ms);
}

void watchers_cancel_wait(struct watchers *s, struct watcher *watcher) {
  list_remove(&watcher->link);
  if (watcher->place == 0) return; /* a woken watcher is no longer in the heap */
  heap_remove(deadlines(s), s->heap_n--, watcher->place - 1);
  watcher->place = 0;
}

/* ---- Waking ---- */

static void wake_watcher(struct watchers *s, struct watcher *watcher) {
  watchers_cancel_wait(s, watcher);
  list_append(&s->awake, &watcher->link);
}

/* Records that the entry `index` changed the topic, and queues the topic for waking. */
static void mark_topic_changed(struct watchers *s, struct topic *topic, uint64_t index) {
  if (topic->touched[0] == index) return;
  const uint64_t dropped = topic->touched[TOUCHED_MAX - 1];
  if (dropped > topic->known_from) topic->known_from = dropped;
  memmove(topic->touched + 1, topic->touched, (TOUCHED_MAX - 1) * sizeof topic->touched[0]);
  topic->touched[0] = index;
  if (!list_is_linked(&topic->woken)) list_append(&s->woken, &topic->woken);
}

static void mark_collection_changed(struct watchers *s, const struct command *command, uint64_t index) {
  uint64_t hash;
  if (command->collection.n == 0 || s->topics.n == 0) return;
  struct topic *topic = topic_find(s, command->collection, &hash);
  if (topic == NULL || topic->touched[0] == index) return;
  mark_topic_changed(s, topic, index);
  LIST_FOR_EACH (struct topic_part, part, &topic->unions, link) mark_topic_changed(s, part->whole, index);
}

static void mark_changes_of_entry(struct watchers *s, const struct coracle_raft_entry *entry) {
  struct command command, operation;
  struct command_once once;
  struct slice last = {0};
  bool has_once;
  if (entry->type != CORACLE_RAFT_COMMAND) return;
  if (command_decode(entry->data, entry->bytes, &command, &once, &has_once) != 0) return;
  mark_topic_changed(s, s->all, entry->index);
  mark_collection_changed(s, &command, entry->index);
  /* An import has many operations, mostly on one collection, so look up each run of them only once. */
  while (command_next(&command.encoded_operations, &operation)) {
    if (!slice_equal(operation.collection, last)) mark_collection_changed(s, &operation, entry->index);
    last = operation.collection;
  }
}

/* A snapshot has replaced the log up to `last`, so any collection may have changed. */
static void mark_all_changed(struct watchers *s, uint64_t last) {
  mark_topic_changed(s, s->all, last);
  s->all->known_from = last;
  for (size_t i = 0; i < s->topics.capacity; i++) {
    const struct hash_link *link = hash_table_at(&s->topics, i, HASH_LAYOUT(struct hash_link));
    if (link == NULL) continue;
    struct topic *topic = link->item;
    mark_topic_changed(s, topic, last);
    topic->known_from = last;
  }
}

void watchers_poll(struct watchers *s, const struct replica *replica, bool is_whole, uint64_t now_ms) {
  const uint64_t applied = replica_applied(replica);
  for (uint64_t index = s->seen + 1; s->readers > 0 && index <= applied; index++) {
    const struct coracle_raft_entry *entry = replica_applied_entry(replica, index);
    if (entry == NULL) {
      mark_all_changed(s, applied);
      break;
    }
    mark_changes_of_entry(s, entry);
  }
  s->seen = applied;

  const struct state_hash tokens = store_tokens_hash(replica_store(replica));
  if (!state_hash_equal(s->tokens, tokens))
    while (s->heap_n > 0) wake_watcher(s, s->heap[s->heap_n - 1]);
  s->tokens = tokens;

  for (struct list_link *link, *at; (link = list_first(&s->woken)) != NULL;) {
    struct topic *topic = CONTAINER_OF(link, struct topic, woken);
    list_remove(link);
    while ((at = list_first(&topic->watchers)) != NULL)
      wake_watcher(s, CONTAINER_OF(at, struct watcher, link));
  }
  for (struct list_link *at; (at = list_first(&s->loading)) != NULL && !replica_loads_for_reader(replica);)
    wake_watcher(s, CONTAINER_OF(at, struct watcher, link));
  if (!list_is_empty(&s->behind)) {
    s->look_again_ms = now_ms + LOOK_AGAIN_MS;
    if (is_whole && s->seen >= s->index_min) {
      s->index_min = UINT64_MAX;
      for (struct list_link *at = list_first(&s->behind), *next; at != NULL; at = next) {
        struct watcher *watcher = CONTAINER_OF(at, struct watcher, link);
        next = list_next(&s->behind, at);
        if (watcher->until_index <= s->seen)
          wake_watcher(s, watcher);
        else if (watcher->until_index < s->index_min)
          s->index_min = watcher->until_index;
      }
    }
  }
  for (int n = 0; n < TIMED_AT_ONCE && s->heap_n > 0 && now_ms >= s->heap[0]->until_ms; n++)
    wake_watcher(s, s->heap[0]);
}

bool watchers_need_poll(const struct watchers *s, const struct replica *replica, uint64_t now_ms) {
  const bool has_behind = !list_is_empty(&s->behind);
  return !state_hash_equal(s->tokens, store_tokens_hash(replica_store(replica))) ||
         !list_is_empty(&s->awake) || (!list_is_empty(&s->loading) && !replica_loads_for_reader(replica)) ||
         ((s->readers > 0 || has_behind) && replica_applied(replica) != s->seen) ||
         (s->heap_n > 0 && now_ms >= s->heap[0]->until_ms) || (has_behind && now_ms >= s->look_again_ms);
}

struct watcher *watchers_next_woken(struct watchers *s) {
  struct list_link *link = list_first(&s->awake);
  if (link == NULL) return NULL;
  list_remove(link);
  return CONTAINER_OF(link, struct watcher, link);
}

uint64_t watchers_wakeup_ms(const struct watchers *s) {
  const uint64_t again_ms = list_is_empty(&s->behind) ? UINT64_MAX : s->look_again_ms;
  return s->heap_n > 0 && s->heap[0]->until_ms < again_ms ? s->heap[0]->until_ms : again_ms;
}

/* A watcher is a client of the change feed that sleeps until a collection that it watches changes.
 *
 *     watchers_await_change(watchers, &watcher, collection, replica_applied(replica), until_ms);
 *     ...
 *     watchers_poll(watchers, replica, is_whole, now_ms);      // once per turn
 *     while ((watcher = watchers_next_woken(watchers)) != NULL) ...
 *
 * A hash table maps each collection to its watchers. Each poll reads the newly applied entries once, and
 * wakes only the watchers of their collections. Without watchers it reads nothing. The table also remembers
 * the last entries that changed each watched collection, so that a reader of the log can skip the others
 * (watchers_skippable_index()).
 *
 * A watcher can also wait until the node has caught up, or has loaded entries from disk. Every watcher has a
 * deadline, and any change of tokens wakes all of them.
 *
 * A list of collections is comma-separated, sorted by bytes, and free of duplicates: "cards,columns". */
#ifndef CORACLE_WATCH_WATCHERS_H
#define CORACLE_WATCH_WATCHERS_H

#include "base/list.h"
#include "replica/replica.h"

enum { WATCHERS_KEY_BYTES = 16 };

struct topic;
struct watchers;

/* The caller owns a watcher, zeroes it before first use, and must not move it until watchers_unregister(). */
struct watcher {
  void *owner; /* the request that waits; only the caller uses this pointer */
  /* The remaining fields are private to watchers.c. */
  uint64_t until_ms;     /* the time at which the watcher wakes even if nothing has changed */
  size_t place;          /* 1-based position in the heap of deadlines; 0 if it is not there */
  struct list_link link; /* links the watcher into its list of sleeping or of woken watchers */
  struct topic *topic;   /* the watched collections; NULL until it first waits for changes */
  uint64_t until_index;  /* the log index that the watcher waits for the node to apply */
};

/* Creates an empty set of watchers. `key` randomises the hashing of client-chosen names; it is copied. */
struct watchers *watchers_new(const uint8_t key[WATCHERS_KEY_BYTES]);
/* Frees the set, which may be NULL. Call watchers_unregister() for every watcher first. */
void watchers_free(struct watchers *);

/* Puts the watcher to sleep until one of the collections changes, or until the deadline. If collections.at is
 * NULL, any change counts. `index` is the applied index, up to which the watcher has seen all changes. */
void watchers_await_change(struct watchers *, struct watcher *, struct slice collections, uint64_t index,
                           uint64_t until_ms);
/* Puts the watcher to sleep until the store is loaded and has applied `index`, or until the deadline. */
void watchers_await_apply(struct watchers *, struct watcher *, uint64_t index, uint64_t until_ms);
/* Puts the watcher to sleep while the replica loads log entries from disk, or until the deadline. */
void watchers_await_log_load(struct watchers *, struct watcher *, uint64_t until_ms);
/* Returns true if the watcher sleeps, or has woken but was not yet returned by watchers_next_woken(). */
static inline bool watcher_is_queued(const struct watcher *watcher) {
  return list_is_linked(&watcher->link);
}
/* Cancels a watcher's sleep or pending wake-up, so that watchers_next_woken() does not return it. */
void watchers_cancel_wait(struct watchers *, struct watcher *);
/* Unregisters a watcher for good. If it still sleeps or awaits delivery, call watchers_cancel_wait() first.
 */
void watchers_unregister(struct watchers *, struct watcher *);
/* Returns the log index up to which the watcher can skip entries after `index`, as none changed its topic. */
uint64_t watchers_skippable_index(const struct watchers *, const struct watcher *, uint64_t index);

bool watchers_need_poll(const struct watchers *, const struct replica *, uint64_t now_ms);
/* Wakes the watchers whose wait is over or has timed out. `is_whole` says that the store is fully loaded. */
void watchers_poll(struct watchers *, const struct replica *, bool is_whole, uint64_t now_ms);
/* Returns the next watcher that has woken, or NULL. The watcher is then no longer in any list. */
struct watcher *watchers_next_woken(struct watchers *);
/* Returns the latest time at which watchers_poll() must be called, or UINT64_MAX. */
uint64_t watchers_wakeup_ms(const struct watchers *);

#endif

/* A watcher is a reader of changes that sleeps here until there is something new for it.
 *
 *     watchers_add(watchers, &watcher, collection, replica_applied(replica), until_ms);
 *     ...
 *     watchers_poll(watchers, replica, is_whole, now_ms);      // once per turn
 *     while ((watcher = watchers_next_awake(watchers)) != NULL) ...
 *
 * A hash table maps each collection to its watchers. Each poll reads the newly applied entries once, and
 * wakes only the watchers of their collections. Without watchers it reads nothing. The table also remembers
 * the last entries that changed each watched collection, so that a tail can skip the others
 * (watchers_quiet_until()).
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

/* The caller owns this struct, zeroes it before the first use, and must not move it until
 * watchers_leave(). */
struct watcher {
  void *owner; /* for the caller's use */
  /* The rest is private to watchers.c. */
  uint64_t until_ms;     /* the deadline at which it wakes in any case */
  size_t place;          /* 1-based position in the heap of deadlines; 0 if it is not there */
  struct list_link link; /* in its topic's list, or in `behind`, `loading` or `awake` */
  struct topic *topic;   /* the watched collections; NULL until it first waits for changes */
  uint64_t until_index;  /* the log index that it waits for */
};

/* `key` is a random hash key, needed because clients choose the collection names. It is copied. */
struct watchers *watchers_new(const uint8_t key[WATCHERS_KEY_BYTES]);
/* Accepts NULL. All watchers must have left. */
void watchers_free(struct watchers *);

/* Sleeps until one of the collections changes, or until the deadline. If collections.at is NULL, any change
 * counts. `index` is the applied index, up to which the watcher has seen all changes. */
void watchers_add(struct watchers *, struct watcher *, struct slice collections, uint64_t index,
                  uint64_t until_ms);
/* Sleeps until the store is complete and has applied `index`, or until the deadline. */
void watchers_add_behind(struct watchers *, struct watcher *, uint64_t index, uint64_t until_ms);
/* Sleeps while the replica loads entries from disk, or until the deadline. */
void watchers_add_loading(struct watchers *, struct watcher *, uint64_t until_ms);
/* Returns true if the watcher sleeps, or has woken but was not yet returned by watchers_next_awake(). */
static inline bool watcher_is_in(const struct watcher *watcher) {
  return list_is_linked(&watcher->link);
}
/* Takes such a watcher back, so that watchers_next_awake() does not return it. */
void watchers_remove(struct watchers *, struct watcher *);
/* Unregisters a watcher for good. watcher_is_in() must be false. */
void watchers_leave(struct watchers *, struct watcher *);
/* Returns the index up to which a watcher that has read up to `index` can skip the log. */
uint64_t watchers_quiet_until(const struct watchers *, const struct watcher *, uint64_t index);

/* Returns true if watchers_poll() has something to do. */
bool watchers_are_due(const struct watchers *, const struct replica *, uint64_t now_ms);
/* Wakes the watchers that are due. `is_whole` says that the store lacks nothing that it once had. */
void watchers_poll(struct watchers *, const struct replica *, bool is_whole, uint64_t now_ms);
/* Returns the next watcher that has woken, or NULL. The watcher is then no longer in any list. */
struct watcher *watchers_next_awake(struct watchers *);
/* Returns the latest time at which watchers_poll() must be called, or UINT64_MAX. */
uint64_t watchers_wakeup_ms(const struct watchers *);

#endif

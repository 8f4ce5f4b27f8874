/* Readers of changes sleep here while there is nothing new for them.
 *
 *     watchers_add(watchers, &watcher, collection, replica_applied(replica), until_ms);
 *     ...
 *     watchers_poll(watchers, replica, is_whole, now_ms);      // once in a turn
 *     while ((watcher = watchers_next_awake(watchers)) != NULL) ...
 *
 * A hash table has the readers of each collection. Each look goes once through the entries that were applied
 * since the last one, and wakes the readers of their collections. Other readers cost nothing, and without
 * readers no entry is looked at. The table also remembers the last entries that have changed a collection
 * with readers, so a reader that is awake skips the entries of others (watchers_quiet_until()).
 *
 * A reader may also wait until the node itself has caught up, or has loaded entries from its disk. Every
 * watcher has a time at which it wakes in any case. A change of tokens wakes all of them.
 *
 * A reader of several collections gives their names with commas, in byte order, each once: "cards,columns".
 */
#ifndef CORACLE_WATCH_WATCHERS_H
#define CORACLE_WATCH_WATCHERS_H

#include "base/list.h"
#include "replica/replica.h"

enum { WATCHERS_KEY_BYTES = 16 };

struct topic;
struct watchers;

/* A reader. The caller owns the struct, sets it to zero before the first use, and does not move it until
 * watchers_leave(). */
struct watcher {
  void *owner; /* the caller's own */
  /* The rest is private to watchers.c. */
  uint64_t until_ms;     /* when it wakes at the latest */
  size_t place;          /* in the heap of these times, from 1 on; 0: it is not there */
  struct list_link link; /* in the list of watchers of its topic, of those that wait for an index or a load,
                            or of those that are awake */
  struct topic *topic;   /* its collections; NULL until it first sleeps for changes */
  uint64_t until_index;  /* the index that it waits for */
};

/* `key` is random, since clients choose the names of collections; it is copied. */
struct watchers *watchers_new(const uint8_t key[WATCHERS_KEY_BYTES]);
/* Takes NULL too. There must be no readers left. */
void watchers_free(struct watchers *);

/* The reader sleeps until something changes in the collections (.at == NULL: in any), or the time has come.
 * `index` is the index that is applied now; the reader has all changes up to there. */
void watchers_add(struct watchers *, struct watcher *, struct slice collections, uint64_t index,
                  uint64_t until_ms);
/* The reader sleeps until the store is whole and has applied the index, or the time has come. */
void watchers_add_behind(struct watchers *, struct watcher *, uint64_t index, uint64_t until_ms);
/* The reader sleeps while replica_loads_for_reader(), or until the time has come. */
void watchers_add_loading(struct watchers *, struct watcher *, uint64_t until_ms);
/* The reader sleeps, or is awake and was not returned by watchers_next_awake() yet. */
static inline bool watcher_is_in(const struct watcher *watcher) {
  return list_is_linked(&watcher->link);
}
/* Wakes such a reader, which watchers_next_awake() then does not return. */
void watchers_remove(struct watchers *, struct watcher *);
/* The reader has gone. It must not be in (watcher_is_in()). */
void watchers_leave(struct watchers *, struct watcher *);
/* Returns the last entry up to which none concerns a reader that has read up to `index`. */
uint64_t watchers_quiet_until(const struct watchers *, const struct watcher *, uint64_t index);

/* There is something to do for watchers_poll(). */
bool watchers_are_due(const struct watchers *, const struct replica *, uint64_t now_ms);
/* `is_whole`: the store lacks nothing that it once had. */
void watchers_poll(struct watchers *, const struct replica *, bool is_whole, uint64_t now_ms);
/* Returns the next reader that is awake, or NULL. It is the caller's again. */
struct watcher *watchers_next_awake(struct watchers *);
/* Returns the time at which watchers_poll() is due at the latest; UINT64_MAX: none. */
uint64_t watchers_wakeup_ms(const struct watchers *);

#endif

/* Readers of changes sleep here while there is nothing new for them.
 *
 *     sleepers_add(sleepers, &sleeper, collection, replica_applied(replica), until_ms);
 *     ...
 *     sleepers_look(sleepers, replica, is_whole, now_ms);      // once in a turn
 *     while ((sleeper = sleepers_next_awake(sleepers)) != NULL) ...
 *
 * A hash table has the readers of each collection. Each look goes once through the entries that were applied
 * since the last one, and wakes the readers of their collections. Other readers cost nothing, and without
 * readers no entry is looked at. The table also remembers the last entries that have changed a collection
 * with readers, so a reader that is awake skips the entries of others (sleepers_quiet_until()).
 *
 * A reader may also wait until the node itself has caught up, or has loaded entries from its disk. Every
 * sleeper has a time at which it wakes in any case. A change of tokens wakes all of them.
 *
 * A reader of several collections gives their names with commas, in byte order, each once: "cards,columns".
 */
#ifndef CORACLE_API_SLEEPERS_H
#define CORACLE_API_SLEEPERS_H

#include "base/list.h"
#include "replica/replica.h"

enum { SLEEPERS_KEY_BYTES = 16 };

struct topic;
struct sleepers;

/* A reader. The caller owns the struct, sets it to zero before the first use, and does not move it until
 * sleepers_leave(). */
struct sleeper {
  void *owner; /* the caller's own */
  /* The rest is private to sleepers.c. */
  uint64_t until_ms;     /* when it wakes at the latest */
  size_t place;          /* in the heap of these times, from 1 on; 0: it is not there */
  struct list_link link; /* in the list of sleepers of its topic, of those that wait for an index or a load,
                            or of those that are awake */
  struct topic *topic;   /* its collections; NULL until it first sleeps for changes */
  uint64_t until_index;  /* the index that it waits for */
};

/* `key` is random, since clients choose the names of collections; it is copied. */
struct sleepers *sleepers_new(const uint8_t key[SLEEPERS_KEY_BYTES]);
/* Takes NULL too. There must be no readers left. */
void sleepers_free(struct sleepers *);

/* The reader sleeps until something changes in the collections (.at == NULL: in any), or the time has come.
 * `index` is the index that is applied now; the reader has all changes up to there. */
void sleepers_add(struct sleepers *, struct sleeper *, struct slice collections, uint64_t index,
                  uint64_t until_ms);
/* The reader sleeps until the store is whole and has applied the index, or the time has come. */
void sleepers_add_behind(struct sleepers *, struct sleeper *, uint64_t index, uint64_t until_ms);
/* The reader sleeps while replica_loads_for_reader(), or until the time has come. */
void sleepers_add_loading(struct sleepers *, struct sleeper *, uint64_t until_ms);
/* The reader sleeps, or is awake and was not returned by sleepers_next_awake() yet. */
static inline bool sleeper_is_in(const struct sleeper *sleeper) {
  return list_is_linked(&sleeper->link);
}
/* Wakes such a reader, which sleepers_next_awake() then does not return. */
void sleepers_remove(struct sleepers *, struct sleeper *);
/* The reader has gone. It must not be in (sleeper_is_in()). */
void sleepers_leave(struct sleepers *, struct sleeper *);
/* Returns the last entry up to which none concerns a reader that has read up to `index`. */
uint64_t sleepers_quiet_until(const struct sleepers *, const struct sleeper *, uint64_t index);

/* There is something to do for sleepers_look(). */
bool sleepers_are_due(const struct sleepers *, const struct replica *, uint64_t now_ms);
/* `is_whole`: the store lacks nothing that it once had. */
void sleepers_look(struct sleepers *, const struct replica *, bool is_whole, uint64_t now_ms);
/* Returns the next reader that is awake, or NULL. It is the caller's again. */
struct sleeper *sleepers_next_awake(struct sleepers *);
/* Returns the time at which sleepers_look() is due at the latest; UINT64_MAX: none. */
uint64_t sleepers_wakeup_ms(const struct sleepers *);

#endif

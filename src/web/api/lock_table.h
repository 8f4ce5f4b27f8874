/* The leader's table of document locks, by which transactions that would conflict run one after another.
 * Locks only save work: a transaction's checks decide whether it commits, and no other request looks here.
 *
 *     lock_table_request(table, &wait, &wanted, now_ms);
 *     if (lock_wait_is_pending(&wait)) ...    // sleep until lock_table_next_woken() returns wait.waiter
 *     ...                                     // wait.is_granted tells whether it has the locks
 *     lock_table_release(table, wanted.owner);
 *
 * An *owner* is a transaction. It gets all its locks at once, and holds none while it waits, so there is no
 * deadlock. Each lock has a queue with the oldest owner first. A lock has one exclusive holder, or any number
 * of shared ones. A holder loses its locks when its time is over.
 *
 * Owners and locks are named by keyed hashes. Two names with one hash only cost time. */
#ifndef CORACLE_API_LOCK_TABLE_H
#define CORACLE_API_LOCK_TABLE_H

#include <stdint.h>

#include "base/list.h"

enum {
  OWNER_LOCKS_MAX = 256,
  LOCK_OWNERS_MAX = 4096,
  LOCK_ENTRIES_MAX = 32768, /* the locks that all owners hold or wait for, counted once for each owner */
};

struct lock_owner;
struct lock_table;

struct wanted_lock {
  uint64_t name;
  bool is_shared;
};

struct wanted_locks {
  uint64_t owner;
  uint64_t ticket;     /* the owner with the lower one is older */
  uint64_t give_up_ms; /* the time at which the wait ends without the locks */
  uint64_t hold_ms;    /* how long the locks last, once they are granted */
  size_t n;
  struct wanted_lock all[OWNER_LOCKS_MAX]; /* a name may be repeated */
};

/* The caller owns a wait, zeroes it before its request, and must not move it until lock_table_cancel(). */
struct lock_wait {
  void *waiter; /* only the caller uses this pointer */
  bool is_granted;
  struct lock_owner *owner; /* private; NULL unless it waits */
  struct list_link woken;   /* private */
};

static inline bool lock_wait_is_pending(const struct lock_wait *wait) {
  return wait->owner != NULL;
}

struct lock_table *lock_table_new(void);
void lock_table_free(struct lock_table *);
/* Returns a ticket that is higher than all before it, and at least `least`. */
uint64_t lock_table_new_ticket(struct lock_table *, uint64_t least);

/* Replaces the owner's locks by these. If there are none, or the table is full, nothing is granted. */
void lock_table_request(struct lock_table *, struct lock_wait *, const struct wanted_locks *,
                        uint64_t now_ms);
/* Ends a wait without waking it. Locks that are granted already stay. */
void lock_table_cancel(struct lock_table *, struct lock_wait *);
/* Does nothing unless the owner holds locks. */
void lock_table_release(struct lock_table *, uint64_t owner);
/* Releases all locks, and ends all waits. */
void lock_table_clear(struct lock_table *);

/* Ends the locks and the waits whose time is over, and grants the locks that have become free. */
void lock_table_poll(struct lock_table *, uint64_t now_ms);
/* Returns the latest time at which lock_table_poll() must be called, or UINT64_MAX. */
uint64_t lock_table_wakeup_ms(const struct lock_table *);
bool lock_table_has_woken(const struct lock_table *);
/* Returns the waiter of the next wait that has ended, or NULL. */
void *lock_table_next_woken(struct lock_table *);

#endif

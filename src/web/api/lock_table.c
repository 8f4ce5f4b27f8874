/* lock_table.h explains the locks. A release only notes which locks have changed, so it needs no clock. The
 * next poll or request looks at their queues. */
#include "api/lock_table.h"

#include "base/bytes.h"
#include "base/hash_table.h"

enum {
  PASSES_MAX = 16,           /* how often younger owners may pass the first of a queue */
  SHARERS_SEARCHED_MAX = 64, /* so that a grant stays cheap in a long queue */
};

struct lock {
  uint64_t name;
  struct list queue;        /* of struct entry, whose owners wait; the oldest is first */
  size_t holders_n;         /* at most 1 unless is_shared */
  bool is_shared;           /* the mode of its holders, if it has any */
  struct list_link changed; /* in table->changed, until its queue is looked at */
};

/* One lock that an owner holds or waits for. */
struct entry {
  struct lock *lock;
  struct lock_owner *owner;
  bool is_shared;
  struct list_link in_queue; /* linked while the owner waits */
};

struct lock_owner {
  uint64_t name, ticket, hold_ms;
  uint64_t until_ms;      /* the end of its wait, and then that of its locks */
  struct lock_wait *wait; /* NULL once it holds its locks */
  unsigned passed_n;      /* how often younger owners have passed it */
  struct list_link link;  /* in table->all_owners */
  size_t entries_n;
  struct entry entries[];
};

struct lock_table {
  struct hash_table locks, owners; /* link to them by their names */
  struct list all_owners;
  struct list changed; /* of struct lock */
  struct list woken;   /* of struct lock_wait */
  size_t entries_n;    /* of all owners */
  uint64_t due_ms;     /* no owner's until_ms is earlier */
  uint64_t last_ticket;
};

struct lock_table *lock_table_new(void) {
  struct lock_table *table = memory_zalloc(sizeof *table);
  list_init(&table->all_owners);
  list_init(&table->changed);
  list_init(&table->woken);
  table->due_ms = UINT64_MAX;
  return table;
}

void lock_table_free(struct lock_table *table) {
  lock_table_clear(table);
  lock_table_poll(table, 0);
  assert(table->locks.n == 0 && table->entries_n == 0);
  hash_table_close(&table->locks);
  hash_table_close(&table->owners);
  free(table);
}

uint64_t lock_table_new_ticket(struct lock_table *table, uint64_t least) {
  table->last_ticket = table->last_ticket < least ? least : table->last_ticket + 1;
  return table->last_ticket;
}

static void *find(const struct hash_table *items, uint64_t name) {
  const struct hash_link *link = hash_table_find(items, name, HASH_LAYOUT(struct hash_link));
  return link != NULL ? link->item : NULL;
}

static struct entry *first_waiting(const struct lock *lock) {
  return LIST_ITEM(list_first(&lock->queue), struct entry, in_queue);
}

static void note_change(struct lock_table *table, struct lock *lock) {
  if (!list_is_linked(&lock->changed)) list_append(&table->changed, &lock->changed);
}

static void set_deadline(struct lock_table *table, struct lock_owner *owner, uint64_t until_ms) {
  owner->until_ms = until_ms;
  table->due_ms = smaller_of(table->due_ms, until_ms);
}

static void end_wait(struct lock_table *table, struct lock_owner *owner) {
  for (struct entry *e = owner->entries; e < owner->entries + owner->entries_n; e++)
    list_remove(&e->in_queue);
  list_append(&table->woken, &owner->wait->woken);
  owner->wait->owner = NULL;
  owner->wait = NULL;
}

static void remove_owner(struct lock_table *table, struct lock_owner *owner) {
  const bool holds = owner->wait == NULL;
  if (!holds) end_wait(table, owner);
  for (struct entry *e = owner->entries; e < owner->entries + owner->entries_n; e++) {
    e->lock->holders_n -= holds;
    note_change(table, e->lock);
  }
  table->entries_n -= owner->entries_n;
  hash_table_unlink(&table->owners, owner->name, owner);
  list_remove(&owner->link);
  free(owner);
}

/* ---- Granting ---- */

static bool may_take_locks(const struct lock_owner *owner, bool may_pass) {
  for (const struct entry *e = owner->entries; e < owner->entries + owner->entries_n; e++) {
    const struct entry *first = first_waiting(e->lock);
    if (e->lock->holders_n > 0 && !(e->is_shared && e->lock->is_shared)) return false;
    if (first != e && !(may_pass && first->owner->passed_n < PASSES_MAX)) return false;
  }
  return true;
}

static void grant(struct lock_table *table, struct lock_owner *owner, uint64_t now_ms) {
  for (struct entry *e = owner->entries; e < owner->entries + owner->entries_n; e++) {
    struct lock *lock = e->lock;
    if (first_waiting(lock) != e) first_waiting(lock)->owner->passed_n++;
    lock->is_shared = e->is_shared;
    lock->holders_n++;
    assert(lock->is_shared || lock->holders_n == 1);
    note_change(table, lock);
  }
  owner->wait->is_granted = true;
  end_wait(table, owner);
  set_deadline(table, owner, now_ms + owner->hold_ms);
}

/* When the first of a queue gets a shared lock, the other sharers join it. Otherwise each would need a time
 * of its own between two exclusive holders. */
static void grant_to_sharers(struct lock_table *table, const struct lock *lock, uint64_t now_ms) {
  struct list_link *at = list_first(&lock->queue);
  for (size_t i = 0; at != NULL && i < SHARERS_SEARCHED_MAX; i++) {
    struct lock_owner *owner = CONTAINER_OF(at, struct entry, in_queue)->owner;
    at = list_next(&lock->queue, at);
    if (may_take_locks(owner, true)) grant(table, owner, now_ms);
  }
}

static void grant_changed_locks(struct lock_table *table, uint64_t now_ms) {
  while (!list_is_empty(&table->changed)) {
    struct lock *lock = CONTAINER_OF(list_first(&table->changed), struct lock, changed);
    const struct entry *first = first_waiting(lock);
    list_remove(&lock->changed);
    if (first == NULL && lock->holders_n == 0) {
      hash_table_unlink(&table->locks, lock->name, lock);
      free(lock);
    } else if (first != NULL && may_take_locks(first->owner, false)) {
      struct lock_owner *owner = first->owner;
      grant(table, owner, now_ms);
      for (const struct entry *e = owner->entries; e < owner->entries + owner->entries_n; e++)
        if (e->is_shared) grant_to_sharers(table, e->lock, now_ms);
    }
  }
}

/* ---- Requests ---- */

static void join_queue(struct lock_table *table, struct lock_owner *owner, struct wanted_lock wanted) {
  struct lock *lock = find(&table->locks, wanted.name);
  if (lock == NULL) {
    lock = memory_zalloc(sizeof *lock);
    lock->name = wanted.name;
    list_init(&lock->queue);
    hash_table_link(&table->locks, lock->name, lock);
  }

  struct list_link *before = lock->queue.ends.previous;
  for (; before != &lock->queue.ends; before = before->previous) {
    struct entry *other = CONTAINER_OF(before, struct entry, in_queue);
    if (other->owner == owner) { /* the name is repeated, and exclusive wins */
      other->is_shared = other->is_shared && wanted.is_shared;
      return;
    }
    if (other->owner->ticket <= owner->ticket) break;
  }
  struct entry *entry = &owner->entries[owner->entries_n++];
  *entry = (struct entry){.lock = lock, .owner = owner, .is_shared = wanted.is_shared};
  list_insert_before(before->next, &entry->in_queue);
  table->entries_n++;
  note_change(table, lock);
}

void lock_table_request(struct lock_table *table, struct lock_wait *wait, const struct wanted_locks *wanted,
                        uint64_t now_ms) {
  assert(!lock_wait_is_pending(wait) && !wait->is_granted && wanted->n <= OWNER_LOCKS_MAX);
  struct lock_owner *owner = find(&table->owners, wanted->owner);
  if (owner != NULL) remove_owner(table, owner);
  if (wanted->n == 0 || table->owners.n == LOCK_OWNERS_MAX || table->entries_n + wanted->n > LOCK_ENTRIES_MAX)
    return;

  owner = memory_zalloc(sizeof *owner + wanted->n * sizeof owner->entries[0]);
  owner->name = wanted->owner;
  owner->ticket = wanted->ticket;
  owner->hold_ms = wanted->hold_ms;
  owner->wait = wait;
  wait->owner = owner;
  hash_table_link(&table->owners, owner->name, owner);
  list_append(&table->all_owners, &owner->link);
  set_deadline(table, owner, wanted->give_up_ms);
  for (size_t i = 0; i < wanted->n; i++) join_queue(table, owner, wanted->all[i]);

  grant_changed_locks(table, now_ms);
  if (wait->is_granted) list_remove(&wait->woken); /* it has not gone to sleep */
}

void lock_table_cancel(struct lock_table *table, struct lock_wait *wait) {
  if (lock_wait_is_pending(wait)) remove_owner(table, wait->owner);
  if (list_is_linked(&wait->woken)) list_remove(&wait->woken);
}

void lock_table_release(struct lock_table *table, uint64_t name) {
  struct lock_owner *owner = find(&table->owners, name);
  if (owner != NULL && owner->wait == NULL) remove_owner(table, owner);
}

/* ---- Time ---- */

static void remove_due_owners(struct lock_table *table, uint64_t now_ms) {
  table->due_ms = UINT64_MAX;
  for (struct list_link *at = list_first(&table->all_owners); at != NULL;) {
    struct lock_owner *owner = CONTAINER_OF(at, struct lock_owner, link);
    at = list_next(&table->all_owners, at);
    if (owner->until_ms <= now_ms)
      remove_owner(table, owner);
    else
      set_deadline(table, owner, owner->until_ms);
  }
}

void lock_table_clear(struct lock_table *table) {
  remove_due_owners(table, UINT64_MAX);
}

void lock_table_poll(struct lock_table *table, uint64_t now_ms) {
  if (table->due_ms <= now_ms) remove_due_owners(table, now_ms);
  grant_changed_locks(table, now_ms);
}

uint64_t lock_table_wakeup_ms(const struct lock_table *table) {
  return list_is_empty(&table->changed) ? table->due_ms : 0;
}

bool lock_table_has_woken(const struct lock_table *table) {
  return !list_is_empty(&table->woken);
}

void *lock_table_next_woken(struct lock_table *table) {
  struct lock_wait *wait = LIST_ITEM(list_first(&table->woken), struct lock_wait, woken);
  if (wait == NULL) return NULL;
  list_remove(&wait->woken);
  return wait->waiter;
}

/* Goal: document locks exclude each other, go to the oldest first, never deadlock, and are bounded. Method: a
 * few conversations, and random ones in which a model notes who holds what. */
#include "api/lock_table.h"

#include <string.h>

#include "base/random.h"
#include "unit.h"

enum { OWNERS = 24, HOLD_MS = 100, WAIT_MS = 5000 };

struct party {
  struct lock_wait wait;
  struct wanted_locks wanted;
};

/* Each letter names a lock, and a small one shares it. The owner's number is its ticket. */
static void ask(struct lock_table *table, struct party *p, uint64_t owner, const char *names,
                uint64_t now_ms) {
  p->wait = (struct lock_wait){.waiter = p};
  p->wanted = (struct wanted_locks){
      .owner = owner, .ticket = owner, .give_up_ms = now_ms + WAIT_MS, .hold_ms = HOLD_MS};
  for (; *names != '\0'; names++)
    p->wanted.all[p->wanted.n++] = (struct wanted_lock){(uint64_t)(*names & 31), *names >= 'a'};
  lock_table_request(table, &p->wait, &p->wanted, now_ms);
}

/* Returns a bit for each party whose wait has ended with its locks. */
static unsigned granted_at(struct lock_table *table, const struct party *all, uint64_t now_ms) {
  unsigned bits = 0;
  lock_table_poll(table, now_ms);
  for (const struct party *p; (p = lock_table_next_woken(table)) != NULL;)
    bits |= (unsigned)p->wait.is_granted << (p - all);
  return bits;
}

TEST(the_oldest_goes_first_and_sharers_go_together) {
  static struct party p[7];
  struct lock_table *table = lock_table_new();
  ask(table, &p[6], 6, "A", 0);
  assert_true(p[6].wait.is_granted && !lock_table_has_woken(table));
  ask(table, &p[5], 5, "A", 0);
  ask(table, &p[4], 4, "aC", 0);
  ask(table, &p[3], 3, "aAB", 0);
  ask(table, &p[2], 2, "aB", 0);
  ask(table, &p[1], 1, "A", 0);

  lock_table_release(table, 1); /* it only waits */
  assert_int_equal(granted_at(table, p, 0), 0);
  lock_table_release(table, 6);
  assert_int_equal(granted_at(table, p, 0), 1 << 1);
  lock_table_release(table, 1);
  assert_int_equal(granted_at(table, p, 0), 1 << 2 | 1 << 4);
  lock_table_release(table, 2);
  assert_int_equal(granted_at(table, p, 0), 0);
  lock_table_release(table, 4);
  assert_int_equal(granted_at(table, p, 0), 1 << 3);
  lock_table_release(table, 3);
  assert_int_equal(granted_at(table, p, 0), 1 << 5);
  lock_table_free(table);
}

TEST(locks_and_waits_end_with_their_time) {
  static struct party p[4];
  struct lock_table *table = lock_table_new();
  ask(table, &p[1], 1, "A", 0);
  ask(table, &p[2], 2, "A", 0);
  ask(table, &p[3], 3, "A", 0);
  assert_int_equal(lock_table_wakeup_ms(table), HOLD_MS);
  assert_int_equal(granted_at(table, p, HOLD_MS - 1), 0);
  assert_int_equal(granted_at(table, p, WAIT_MS - 1), 1 << 2);
  assert_int_equal(granted_at(table, p, WAIT_MS), 0);
  assert_false(lock_wait_is_pending(&p[3].wait));
  assert_int_equal(granted_at(table, p, WAIT_MS + HOLD_MS), 0);
  assert_int_equal(lock_table_wakeup_ms(table), UINT64_MAX);
  lock_table_free(table);
}

TEST(a_full_table_grants_nothing) {
  static struct party p;
  char most[OWNER_LOCKS_MAX + 1] = {0};
  struct lock_table *table = lock_table_new();
  for (uint64_t owner = 1; owner <= LOCK_OWNERS_MAX + 1; owner++) {
    ask(table, &p, owner, "a", 0);
    assert_int_equal(p.wait.is_granted, owner <= LOCK_OWNERS_MAX);
  }
  lock_table_clear(table);

  memset(most, 'a', OWNER_LOCKS_MAX);
  ask(table, &p, 1, most, 0);
  for (size_t i = 0; i < OWNER_LOCKS_MAX; i++) p.wanted.all[i].name = 1 + i;
  for (p.wanted.owner = 1; p.wait.is_granted; p.wanted.owner++) {
    p.wait = (struct lock_wait){0};
    lock_table_request(table, &p.wait, &p.wanted, 0);
    assert_int_equal(p.wait.is_granted, p.wanted.owner <= LOCK_ENTRIES_MAX / OWNER_LOCKS_MAX);
  }
  assert_false(lock_wait_is_pending(&p.wait));
  lock_table_free(table);
}

static bool exclude_each_other(const struct wanted_locks *a, const struct wanted_locks *b) {
  for (size_t i = 0; i < a->n; i++)
    for (size_t k = 0; k < b->n; k++)
      if (a->all[i].name == b->all[k].name && !(a->all[i].is_shared && b->all[k].is_shared)) return true;
  return false;
}

TEST(random_holders_never_exclude_each_other_and_nobody_waits_in_vain) {
  static struct party p[OWNERS];
  struct random random = {1};
  struct lock_table *table = lock_table_new();
  for (int step = 0; step < 20000; step++) {
    const uint64_t owner = 1 + random_below(&random, OWNERS - 1);
    struct party *party = &p[owner];
    char names[4] = {0};
    for (size_t i = 1 + random_below(&random, 3); i-- > 0;) names[i] = "ABCDabcd"[random_below(&random, 8)];
    if (lock_wait_is_pending(&party->wait)) {
      if (random_below(&random, 8) == 0) lock_table_cancel(table, &party->wait);
    } else if (party->wait.is_granted && random_below(&random, 4) != 0) {
      lock_table_release(table, owner);
      party->wait.is_granted = false;
    } else {
      ask(table, party, owner, names, 0);
    }
    granted_at(table, p, 0);

    size_t holders_n = 0, waiting_n = 0;
    for (const struct party *a = p; a < p + OWNERS; a++) {
      holders_n += a->wait.is_granted;
      waiting_n += lock_wait_is_pending(&a->wait);
      for (const struct party *b = p; a->wait.is_granted && b < a; b++)
        assert_false(b->wait.is_granted && exclude_each_other(&a->wanted, &b->wanted));
    }
    assert_true(holders_n > 0 || waiting_n == 0);
  }
  lock_table_free(table);
}

/* Goal: the log holds what was put into it, whatever it grows and shrinks through, and no step that makes
 * room for a few entries moves many: nobody waits for a long log to grow. */
#include "raft/log.h"

#include "base/random.h"

#include "unit.h"

enum { ENTRY_BYTES = 3 };

static uint64_t term_of(uint64_t index, uint64_t life) {
  return 1 + (index * 7 + life) % 1000;
}

static void append(struct raft_log *log, size_t n, uint64_t life) {
  assert_int_equal(raft_log_reserve(log, n), 0);
  for (size_t i = 0; i < n; i++) {
    struct coracle_raft_entry *entry = coracle_raft_entry_new(CORACLE_RAFT_COMMAND, ENTRY_BYTES);
    entry->index = raft_log_last_index(log) + 1;
    entry->term = term_of(entry->index, life);
    raft_log_append(log, entry);
  }
}

/* Method: entries come; now and then some are dropped from the front, or taken back and put in anew. `lives`
 * has how often each was. */
TEST(it_holds_what_was_put_in) {
  enum { MAX = 200000, STEPS = 20000 };
  static uint8_t lives[MAX + 1];
  struct random random = {.state = 1};
  struct raft_log log;
  raft_log_init(&log);
  for (int step = 0; step < STEPS && raft_log_last_index(&log) < MAX - 100; step++) {
    const uint64_t last = raft_log_last_index(&log);
    const uint64_t held = last + 1 - log.first_index;
    if (held > 0 && random_below(&random, 20) == 0) {
      const uint64_t from = last - random_below(&random, 1 + held / 500);
      raft_log_truncate(&log, from);
      for (uint64_t i = from; i <= last; i++) lives[i]++;
    } else if (held > 0 && random_below(&random, 500) == 0) {
      raft_log_compact(&log, log.first_index + random_below(&random, held));
    }
    for (size_t n = 1 + random_below(&random, 40); n > 0; n--)
      append(&log, 1, lives[raft_log_last_index(&log) + 1]);
    const uint64_t before = log.first_index - 1, n = raft_log_last_index(&log) - before;
    const uint64_t seen = log.first_index + random_below(&random, n);
    assert_int_equal(raft_log_term(&log, seen), term_of(seen, lives[seen]));
    assert_int_equal((*raft_log_run(&log, seen))->index, seen);
    assert_int_equal(raft_log_bytes_between(&log, before, seen), ENTRY_BYTES * (seen - before));
  }
  for (uint64_t i = log.first_index; i <= raft_log_last_index(&log); i++)
    assert_int_equal(raft_log_term(&log, i), term_of(i, lives[i]));
  raft_log_close(&log);
}

/* Method: whenever the next slots are half full, entries are taken back that are in them already. */
TEST(what_is_taken_back_stays_out) {
  enum { TIMES = 10 };
  struct raft_log log;
  raft_log_init(&log);
  for (uint64_t life = 1; life <= TIMES; life++) {
    while (log.next_n <= log.n / 2) append(&log, 1, life);
    const uint64_t from = log.first_index + log.next_n / 2;
    raft_log_truncate(&log, from);
    append(&log, log.n, life);
    for (uint64_t i = from; i <= raft_log_last_index(&log); i++)
      assert_int_equal(raft_log_term(&log, i), term_of(i, life));
  }
  raft_log_close(&log);
}

TEST(it_grows_a_little_at_a_time) {
  enum { N = 50000, MOVED_MAX = 100 };
  struct raft_log log;
  raft_log_init(&log);
  append(&log, 1000, 0); /* a short one may grow at once */
  while (raft_log_last_index(&log) < N) {
    const struct raft_log before = log;
    append(&log, 1, 0);
    if (log.slots.capacity == before.slots.capacity) continue;
    assert_true(before.next.capacity > 0);
    assert_true(before.begin + before.n - before.next_from - before.next_n <= MOVED_MAX);
  }
  raft_log_close(&log);
}

/* As after a start with a long log. */
TEST(evicted_entries_take_no_slots) {
  enum { N = 100000, STRETCH_BYTES = 3000 };
  struct raft_log log;
  raft_log_init(&log);
  append(&log, N, 0);
  raft_log_evict(&log, N - 100, STRETCH_BYTES);
  for (int i = 0; i < 100; i++) append(&log, 1, 0);
  assert_true(log.slots.capacity < 1000);
  assert_int_equal(log.old.capacity, 0);
  assert_int_equal(raft_log_bytes(&log), ENTRY_BYTES * (N + 100));
  for (uint64_t i = 1; i <= N + 100; i++) assert_int_equal(raft_log_term(&log, i), term_of(i, 0));
  raft_log_close(&log);
}

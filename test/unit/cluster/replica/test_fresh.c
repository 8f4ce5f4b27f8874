/* Goal: the store is as old as what it has applied, not as what the log has committed; in constant memory,
 * and close to the truth however far behind it is. */
#include "replica/internal.h"

#include "unit.h"

TEST(nothing_is_known_at_first) {
  struct fresh f = {0};
  fresh_note(&f, 0, 0, 0);
  assert_int_equal(f.ms, 0);
  fresh_note(&f, 10, 0, 100); /* the core knows what is committed, but not since when that is all */
  fresh_note(&f, 100, 0, 100);
  assert_int_equal(f.ms, 0);
}

TEST(who_keeps_up_is_as_fresh_as_the_log) {
  struct fresh f = {0};
  for (uint64_t i = 1; i < 100; i++) {
    fresh_note(&f, i, 1000 + i, i);
    assert_int_equal(f.ms, 1000 + i);
  }
}

TEST(a_time_counts_when_its_index_is_applied) {
  struct fresh f = {0};
  fresh_note(&f, 5, 1000, 5);
  fresh_note(&f, 5, 2000, 50);
  fresh_note(&f, 6, 3000, 50); /* nothing new was committed meanwhile */
  fresh_note(&f, 7, 4000, 60);
  assert_int_equal(f.ms, 1000);
  fresh_note(&f, 49, 4000, 60);
  assert_int_equal(f.ms, 1000);
  fresh_note(&f, 50, 4000, 60);
  assert_int_equal(f.ms, 3000);
  fresh_note(&f, 60, 4000, 60);
  assert_int_equal(f.ms, 4000);
}

/* A leader that lost its majority notices after some heartbeats. */
TEST(what_the_core_takes_back_does_not_count) {
  struct fresh f = {0};
  fresh_note(&f, 5, 2000, 5);
  fresh_note(&f, 5, 1900, 5);
  assert_int_equal(f.ms, 1900);
  fresh_note(&f, 5, 2100, 6);
  fresh_note(&f, 5, 2200, 7);
  fresh_note(&f, 5, 2150, 8);
  fresh_note(&f, 7, 2150, 8);
  assert_int_equal(f.ms, 2100);
  fresh_note(&f, 8, 2150, 8);
  assert_int_equal(f.ms, 2150);
}

/* A store that is a hundred seconds behind, and stays that for a thousand: it is never said to be fresher
 * than it is, and never much older. */
TEST(who_is_far_behind_is_told_so) {
  enum { BEHIND_MS = 100000, END_MS = 1000000 };
  struct fresh f = {0};
  for (uint64_t now_ms = 1; now_ms < END_MS; now_ms += 10) {
    const uint64_t applied = now_ms > BEHIND_MS ? now_ms - BEHIND_MS : 0; /* one entry a millisecond */
    fresh_note(&f, applied, now_ms, now_ms);
    assert_true(f.ms <= applied);
    if (now_ms > 2 * BEHIND_MS) assert_in_range(applied - f.ms, 0, BEHIND_MS / 4);
  }
}

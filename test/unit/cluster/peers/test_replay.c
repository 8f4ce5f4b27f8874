/* Goal: each datagram of a sender is taken once, in any order within the window's reach, and what is older
 * than that, or of an older start, is not taken at all. */
#include "peers/internal.h"

#include "base/random.h"

#include "unit.h"

TEST(each_is_taken_once) {
  struct replay_window window = {0};
  for (uint64_t counter = 1; counter <= 200; counter++) {
    assert_true(replay_window_take(&window, 7, counter));
    assert_false(replay_window_take(&window, 7, counter));
  }
}

TEST(the_edges_of_the_window) {
  for (uint64_t behind = 1; behind <= 130; behind++) {
    struct replay_window window = {0};
    assert_true(replay_window_take(&window, 1, 1000));
    const bool reached = behind <= 63; /* the newest is one of the 64 */
    assert_int_equal(replay_window_take(&window, 1, 1000 - behind), reached);
    assert_false(replay_window_take(&window, 1, 1000 - behind));
    assert_false(replay_window_take(&window, 1, 1000));
  }
}

/* A jump ahead keeps what is still in reach, and only that. */
TEST(a_jump_ahead) {
  static const uint64_t jumps[] = {1, 2, 62, 63, 64, 65, 1000, UINT64_MAX / 2};
  for (size_t i = 0; i < sizeof jumps / sizeof *jumps; i++) {
    struct replay_window window = {0};
    assert_true(replay_window_take(&window, 1, 100));
    assert_true(replay_window_take(&window, 1, 98));
    assert_true(replay_window_take(&window, 1, 100 + jumps[i]));
    assert_false(replay_window_take(&window, 1, 100));
    assert_false(replay_window_take(&window, 1, 98));
    assert_int_equal(replay_window_take(&window, 1, 99), jumps[i] + 1 < REPLAY_WINDOW);
    assert_false(replay_window_take(&window, 1, 100 + jumps[i]));
  }
}

TEST(another_start) {
  struct replay_window window = {0};
  assert_true(replay_window_take(&window, 5, 1000));
  assert_false(replay_window_take(&window, 4, 1001));
  assert_false(replay_window_take(&window, 4, UINT64_MAX));
  assert_true(replay_window_take(&window, 6, 1)); /* it begins to count again */
  assert_false(replay_window_take(&window, 6, 1));
  assert_false(replay_window_take(&window, 5, 1001));
  assert_true(replay_window_take(&window, 6, 2));
}

TEST(the_ends_of_the_numbers) {
  struct replay_window window = {0};
  assert_true(replay_window_take(&window, 0, 0));
  assert_false(replay_window_take(&window, 0, 0));
  assert_true(replay_window_take(&window, 0, UINT64_MAX));
  assert_false(replay_window_take(&window, 0, UINT64_MAX));
  assert_false(replay_window_take(&window, 0, 0));
  assert_true(replay_window_take(&window, 0, UINT64_MAX - 63));
  assert_false(replay_window_take(&window, 0, UINT64_MAX - 64));
  assert_true(replay_window_take(&window, UINT64_MAX, 0));
  assert_false(replay_window_take(&window, UINT64_MAX - 1, 5));
}

/* Against a list of all that was taken. */
TEST(by_lot) {
  enum { COUNTERS = 2000 };
  for (uint64_t seed = 1; seed <= 20; seed++) {
    struct random random = {seed};
    struct replay_window window = {0};
    bool taken[COUNTERS] = {false};
    uint64_t highest = 0;
    for (int i = 0; i < 5000; i++) {
      const uint64_t middle = (uint64_t)i * COUNTERS / 5000;
      const uint64_t counter = (middle + random_below(&random, 160)) % COUNTERS;
      const bool expected = !taken[counter] && (counter + REPLAY_WINDOW > highest || i == 0);
      assert_int_equal(replay_window_take(&window, 1, counter), expected);
      if (!expected) continue;
      taken[counter] = true;
      if (counter > highest) highest = counter;
    }
  }
}

/* ---- Two processes with one identity ---- */

enum { COPIED = 7, FIRST_START = 100, SECOND_START = 200 };

static enum sender_verdict take(struct senders *senders, uint64_t start, uint64_t counter, uint64_t now_ms) {
  static const struct coracle_raft_configuration nobody;
  return senders_take(senders, &nobody, COPIED, start, counter, now_ms);
}

/* The one started last is heard; when it has fallen silent for good the other is. */
TEST(the_newest_start_silences_the_others_while_it_lasts) {
  struct senders senders = {0};
  uint64_t counter = 0;
  assert_int_equal(take(&senders, FIRST_START, ++counter, 1000), SENDER_FIRST);
  assert_int_equal(take(&senders, SECOND_START, 1, 1010), SENDER_FIRST);
  assert_int_equal(take(&senders, FIRST_START, ++counter, 1020), SENDER_AGAIN);
  assert_int_equal(take(&senders, FIRST_START, ++counter, 1009 + SENDER_SILENT_MS), SENDER_AGAIN);
  assert_int_equal(take(&senders, FIRST_START, ++counter, 1010 + SENDER_SILENT_MS), SENDER_FIRST);
  assert_int_equal(take(&senders, FIRST_START, counter, 1010 + SENDER_SILENT_MS), SENDER_AGAIN);
  assert_int_equal(take(&senders, SECOND_START, 2, 1010 + SENDER_SILENT_MS), SENDER_FIRST);
}

/* Late datagrams are few. */
TEST(two_that_go_on_are_noticed) {
  struct senders senders = {0};
  uint64_t now_ms = 1000, doubled_ms = 0;
  for (uint64_t counter = 1; doubled_ms == 0; counter++, now_ms += 50) {
    assert_true(now_ms < 10000);
    assert_int_equal(take(&senders, SECOND_START, counter, now_ms), SENDER_FIRST);
    if (take(&senders, FIRST_START, counter, now_ms) == SENDER_DOUBLED) doubled_ms = now_ms;
  }
  assert_true(doubled_ms >= 3000);
}

/* Goal: each fact has its effect on the policy. Method: a limit of 32 MiB, so that one part is 1 MiB. */
#include "node/memory_policy.h"

#include "unit.h"

#define KIB UINT64_C(1024)
#define MIB (1024 * KIB)
#define DECIDE(before, left, ...)                                                                            \
  memory_decide(&(before), &(struct memory_facts){                                                           \
                               .max_bytes = 32 * MIB, .left_bytes = (left), .replica = {__VA_ARGS__}})

static const struct memory_policy fine, low = {.condition = STORAGE_MEMORY_SHORT};
static const struct memory_policy dropping = {.condition = STORAGE_MEMORY_SHORT, .drops_log = true};

TEST(the_log_is_dropped_if_that_ends_a_shortage) {
  assert_false(DECIDE(fine, 6 * MIB, .droppable_bytes = MIB).drops_log);
  assert_true(DECIDE(fine, 5 * MIB, .droppable_bytes = MIB).drops_log);
  assert_false(DECIDE(fine, 5 * MIB - 1, .droppable_bytes = MIB).drops_log);
  assert_false(DECIDE(low, 5 * MIB, .droppable_bytes = MIB).drops_log);
  assert_true(DECIDE(dropping, 5 * MIB, .droppable_bytes = MIB).drops_log);
}

TEST(a_small_gain_counts_only_for_a_growing_store_or_a_drop_under_way) {
  const uint64_t left = 6 * MIB - 1;
  assert_false(DECIDE(fine, left, .droppable_bytes = 256 * KIB).drops_log);
  assert_int_equal(DECIDE(fine, left, .droppable_bytes = 256 * KIB, .grown_bytes = MIB).limits.log_drop_bytes,
                   256 * KIB);
  assert_false(DECIDE(fine, left, .droppable_bytes = 255 * KIB, .grown_bytes = MIB).drops_log);
  assert_true(DECIDE(dropping, left, .droppable_bytes = 1, .is_storing_snapshot = true).drops_log);
  assert_false(DECIDE(fine, left, .droppable_bytes = 1, .is_storing_snapshot = true).drops_log);
  assert_false(DECIDE(dropping, left, .droppable_bytes = 1).drops_log);
}

TEST(writes_await_a_drop_between_its_margin_and_the_second_threshold) {
  for (uint64_t mib = 1; mib <= 4; mib++)
    assert_int_equal(DECIDE(fine, mib * MIB, .droppable_bytes = 9 * MIB).awaits_log_drop,
                     mib == 2 || mib == 3);
}

TEST(promised_memory_counts_as_used) {
  const struct memory_policy p =
      DECIDE(fine, 23 * MIB, .evicted_bytes = MIB, .chunk_bytes = 2 * MIB, .frame_bytes = 4 * MIB,
             .shrunk_bytes = 8 * MIB, .droppable_bytes = MIB);
  assert_int_equal(p.used_bytes, 15 * MIB);
  assert_int_equal(p.limits.log_bytes, 2 * MIB);
  assert_int_equal(p.limits.image_bytes, 23 * MIB);
  assert_int_equal(p.account.left[MEMORY_FOR_ENTRIES], 20 * MIB - MIB / 2);
  assert_true(p.is_nearly_short);
}

TEST(a_waiting_node_takes_nothing_but_its_entry) {
  const struct memory_policy p = DECIDE(fine, 10 * MIB, .is_waiting = true);
  assert_int_equal(p.condition, STORAGE_MEMORY_OUT);
  assert_int_equal(p.limits.image_bytes + p.account.left[MEMORY_FOR_INDEXES], 0);
  assert_int_equal(p.account.left[MEMORY_FOR_ENTRIES], 10 * MIB - MIB / 2);
  assert_false(p.is_nearly_short);
}

TEST(a_shortage_ends_one_part_above_its_beginning) {
  assert_int_equal(DECIDE(fine, 6 * MIB, 0).condition, STORAGE_FINE);
  assert_int_equal(DECIDE(fine, 6 * MIB - 1, 0).condition, STORAGE_MEMORY_SHORT);
  assert_int_equal(DECIDE(low, 7 * MIB - 1, 0).condition, STORAGE_MEMORY_SHORT);
  assert_int_equal(DECIDE(low, 7 * MIB, 0).condition, STORAGE_FINE);
}

TEST(the_cache_gets_only_memory_above_the_first_threshold) {
  assert_int_equal(DECIDE(fine, 20 * MIB, 0).limits.cache_bytes, 2 * MIB);
  assert_int_equal(DECIDE(fine, 7 * MIB, 0).limits.cache_bytes, MIB);
  assert_int_equal(DECIDE(fine, 6 * MIB, 0).limits.cache_bytes, 0);
  assert_int_equal(DECIDE(low, 7 * MIB - 1, 0).limits.cache_bytes, 0);
}

TEST(builds_may_cause_a_shortage_only_after_a_restart) {
  struct memory_facts facts = {.max_bytes = 32 * MIB, .left_bytes = 10 * MIB};
  assert_int_equal(memory_decide(&fine, &facts).account.left[MEMORY_FOR_BUILDS], 3 * MIB);
  facts.is_rebuilding = true;
  assert_int_equal(memory_decide(&fine, &facts).account.left[MEMORY_FOR_BUILDS], 7 * MIB);
}

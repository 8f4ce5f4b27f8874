/* Goal: a temporary node stops only when it was left behind. Method: each combination of the signs. The
 * process tests cannot wait for ten minutes. */
#include "net/internal.h"

#include "unit.h"

static bool stops(bool has_parent, bool lost_reader, uint64_t idle_ms) {
  return temporary_stop_reason(&(struct temporary_use){has_parent, lost_reader, idle_ms}) != NULL;
}

TEST(the_node_runs_as_long_as_its_parent) {
  assert_false(stops(true, false, UINT64_MAX));
  assert_false(stops(true, true, UINT64_MAX));
}

TEST(without_its_parent_the_node_stops_when_it_is_not_used) {
  assert_true(stops(false, true, 0));
  assert_false(stops(false, false, 10 * 60 * 1000 - 1));
  assert_true(stops(false, false, 10 * 60 * 1000));
}

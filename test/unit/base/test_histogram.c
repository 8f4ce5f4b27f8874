/* Goal: each duration counts in the first bucket that ends no earlier, and the last has all that is longer.
 */
#include "base/measures.h"

#include "golden.h"
#include "unit.h"

TEST(a_duration_has_one_bucket) {
  static const struct {
    uint64_t us;
    size_t bucket;
  } cases[] = {{0, 0},
               {1, 0},
               {125, 0},
               {126, 1},
               {250, 1},
               {251, 2},
               {1000, 3},
               {1001, 4},
               {8192000, HISTOGRAM_BUCKETS - 1},
               {8192001, HISTOGRAM_BUCKETS},
               {3600000000, HISTOGRAM_BUCKETS}};
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    struct histogram h = {0};
    histogram_add(&h, cases[i].us, 3);
    assert_int_equal(h.counts[cases[i].bucket], 3);
    assert_int_equal(h.sum_us, 3 * cases[i].us);
    if (cases[i].bucket < HISTOGRAM_BUCKETS) assert_true(histogram_bound_us(cases[i].bucket) >= cases[i].us);
  }
}

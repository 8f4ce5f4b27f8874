/* Goal: the record map agrees with a model, an array of numbers, before and after it is split into parts. */
#include "search/record_map.h"

#include "base/random.h"
#include "unit.h"

enum { RECORDS = 20000 };

/* The map reads no record, so any address will do. */
static const struct store_record *record_at(size_t i) {
  static max_align_t records[RECORDS];
  return (const void *)&records[i];
}

TEST(follows_a_model) {
  static uint32_t numbers[RECORDS]; /* 0: absent */
  struct random random = {.state = 1};
  struct record_map map = {0};
  size_t n = 0;
  for (uint32_t step = 1; step < 16 * RECORDS; step++) {
    const size_t i = random_below(&random, RECORDS);
    const bool is_wanted = random_below(&random, 100) < (step / (4 * RECORDS) % 2 == 0 ? 70 : 2);
    uint32_t taken = 0;
    assert_int_equal(record_map_has(&map, record_at(i)), numbers[i] != 0);
    if (is_wanted) {
      record_map_set(&map, record_at(i), step);
    } else {
      assert_int_equal(record_map_take(&map, record_at(i), &taken), numbers[i] != 0);
      assert_int_equal(taken, numbers[i]);
    }
    n = n + is_wanted - (numbers[i] != 0);
    numbers[i] = is_wanted ? step : 0;
    assert_int_equal(map.n, n);
  }
  size_t steps = 1;
  while (!record_map_free_step(&map, &(size_t){1})) steps++;
  assert_true(steps > 1 && record_map_bytes(&map) == 0 && !record_map_has(&map, record_at(0)));
}

TEST(a_set_takes_each_record_once) {
  struct record_map set = {0};
  for (size_t i = 0; i < RECORDS; i++) {
    assert_false(record_map_has(&set, record_at(i)));
    assert_true(record_map_add(&set, record_at(i)));
    assert_false(record_map_add(&set, record_at(i / 2)));
  }
  record_map_clear(&set);
  assert_true(set.n == 0 && !record_map_has(&set, record_at(0)));
}

/* Goal: after any changes, a heap has the items of a model, with the least on top, and each knows its
 * position. The model is an array of the keys by the items' names. Many keys are equal. */
#include "base/heap.h"

#include "base/random.h"
#include "unit.h"

enum { NAMES = 100, KEYS = 40, ABSENT = -1 };

struct item {
  int key, name;
};

static struct item items[NAMES];
static size_t positions[NAMES];

static bool is_less(const void *context, const void *a, const void *b, size_t *budget) {
  assert_ptr_equal(context, items);
  --*budget;
  return ((const struct item *)a)->key < ((const struct item *)b)->key;
}

static void note_position(const void *item, size_t position) {
  positions[((const struct item *)item)->name] = position;
}

static struct heap heap_of(size_t *budget) {
  return (struct heap){items, sizeof *items, is_less, items, budget, note_position};
}

static void check(const int keys[NAMES], size_t n) {
  size_t present_n = 0;
  for (int name = 0; name < NAMES; name++) {
    if (keys[name] == ABSENT) continue;
    const size_t at = positions[name];
    assert_true(at < n && items[at].name == name && items[at].key == keys[name]);
    assert_true(items[0].key <= keys[name] && (at == 0 || items[(at - 1) / 2].key <= keys[name]));
    present_n++;
  }
  assert_int_equal(present_n, n);
}

TEST(follows_a_model) {
  struct random random = {.state = 1};
  int keys[NAMES];
  size_t n = 0, budget = SIZE_MAX;
  for (int name = 0; name < NAMES; name++) keys[name] = ABSENT;
  for (int step = 0; step < 20000; step++) {
    const struct item item = {(int)random_below(&random, KEYS), (int)random_below(&random, NAMES)};
    const bool is_wanted = random_below(&random, 100) < (step / 1000 % 2 == 0 ? 90 : 1);
    const bool is_present = keys[item.name] != ABSENT;
    if (is_wanted && !is_present) heap_add(heap_of(&budget), n++, &item);
    if (is_wanted && is_present) heap_replace(heap_of(&budget), n, positions[item.name], &item);
    if (!is_wanted && is_present) heap_remove(heap_of(&budget), n--, positions[item.name]);
    keys[item.name] = is_wanted ? item.key : ABSENT;
    check(keys, n);
  }
}

TEST(sorts_with_about_one_comparison_for_each_level) {
  enum { LEVELS = 7 };
  size_t budget = SIZE_MAX;
  for (int i = 0; i < NAMES; i++) heap_add(heap_of(&budget), (size_t)i, &(struct item){i * 37 % NAMES, i});
  budget = SIZE_MAX;
  for (size_t n = NAMES; n > 0; n--) {
    assert_int_equal(items[0].key, NAMES - n);
    heap_remove(heap_of(&budget), n, 0);
  }
  assert_in_range(SIZE_MAX - budget, NAMES, NAMES * LEVELS);
}

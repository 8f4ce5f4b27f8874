/* Goal: after any changes, a hash table has the entries of a model, which is an array of flags. The hashes
 * are the test's own, so that they can be equal, be 0, and crowd at both ends of the slots. */
#include "base/hash_table.h"

#include "base/random.h"
#include "unit.h"

enum { KEYS = 200 };

struct __attribute__((packed)) entry {
  uint64_t hash;
  uint32_t key;
};
#define ENTRY HASH_LAYOUT(struct entry)

static uint64_t spread_hash(uint32_t key) {
  return random_next(&(struct random){key});
}

static uint64_t crowded_hash(uint32_t key) {
  static const uint64_t hashes[] = {0, 1, 2, UINT64_MAX, UINT64_MAX - 1, UINT64_MAX / 8 * 7, UINT64_MAX / 16};
  return hashes[key % (sizeof hashes / sizeof *hashes)];
}

static struct entry *find(const struct hash_table *t, uint64_t hash, uint32_t key) {
  HASH_FOR_EACH (struct entry, entry, t, hash)
    if (entry->key == key) return entry;
  return NULL;
}

static void check(const struct hash_table *t, uint64_t (*hash_of)(uint32_t), const bool is_present[KEYS]) {
  size_t present_n = 0, listed_n = 0;
  for (uint32_t key = 0; key < KEYS; key++) {
    assert_int_equal(find(t, hash_of(key), key) != NULL, is_present[key]);
    present_n += is_present[key];
  }
  for (size_t i = 0; i < t->capacity; i++) listed_n += hash_table_at(t, i, ENTRY) != NULL;
  assert_true(t->n == present_n && listed_n == present_n);
}

static void follow_model(uint64_t (*hash_of)(uint32_t)) {
  struct random random = {.state = 1};
  struct hash_table t = {0};
  bool is_present[KEYS] = {false};
  check(&t, hash_of, is_present);
  for (int step = 0; step < 4000; step++) {
    const uint32_t key = (uint32_t)random_below(&random, KEYS);
    const bool is_wanted = random_below(&random, 100) < (step / 1000 % 2 == 0 ? 80 : 1);
    if (is_wanted && !is_present[key]) {
      struct entry *entry = hash_table_add(&t, hash_of(key), ENTRY);
      assert_int_equal(entry->key, 0);
      entry->key = key;
    }
    if (!is_wanted && is_present[key]) hash_table_remove(&t, find(&t, hash_of(key), key), ENTRY);
    is_present[key] = is_wanted;
    if (step % 100 == 99) hash_table_resize(&t, t.n + 1 + (size_t)step % 7, ENTRY);
    check(&t, hash_of, is_present);
  }
  hash_table_close(&t);
  check(&t, hash_of, (bool[KEYS]){false});
}

TEST(follows_a_model) {
  follow_model(spread_hash);
}

TEST(follows_a_model_when_hashes_collide) {
  follow_model(crowded_hash);
}

TEST(a_hash_can_be_the_key) {
  struct hash_table t = {0};
  for (uint32_t round = 0; round < 3; round++) {
    for (uint32_t key = 0; key < 5000; key++) {
      struct entry *entry = hash_table_find_or_add(&t, key > 0 ? spread_hash(key) : 0, ENTRY);
      assert_int_equal(entry->key++, round);
      assert_in_range(t.capacity, t.n + 1, 16 + 3 * t.n);
    }
    assert_int_equal(t.n, 5000);
  }
  hash_table_close(&t);
}

TEST(a_short_hash_finds_all_that_end_with_it) {
  struct short_entry {
    uint16_t hash, key;
  };
  struct hash_table t = {0};
  for (uint16_t key = 0; key < 1000; key++) {
    struct short_entry *entry = hash_table_add(&t, (uint64_t)key * 0x2000, HASH_LAYOUT(struct short_entry));
    entry->key = key;
  }
  for (uint64_t key = 0; key < 8; key++) {
    size_t found_n = 0;
    HASH_FOR_EACH (struct short_entry, entry, &t, key * 0x2000) {
      assert_int_equal(entry->key % 8, key);
      found_n++;
    }
    assert_int_equal(found_n, 1000 / 8);
  }
  hash_table_close(&t);
}

TEST(unlinking_takes_the_right_item) {
  struct hash_table t = {0};
  char items[3] = {0};
  for (size_t i = 0; i < 3; i++) hash_table_link(&t, 5, &items[i]);
  hash_table_unlink(&t, 5, &items[2]);
  hash_table_unlink(&t, 5, &items[0]);
  struct hash_link *link = hash_table_find(&t, 5, HASH_LAYOUT(struct hash_link));
  assert_ptr_equal(link->item, &items[1]);
  assert_null(hash_table_find_next(&t, link, HASH_LAYOUT(struct hash_link)));
  hash_table_close(&t);
}

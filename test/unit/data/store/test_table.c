/* Goal: the hash table finds what is in it and nothing else while it grows and shrinks, does so one small
 * part at a time (that is what bounds the pause of a write), spreads by its key, and gives back what it does
 * not need. */
#include "store/internal.h"

#include "base/random.h"
#include "golden.h"

#include <stdio.h>

#include "unit.h"

enum { RECORDS = 30000 };

static const uint8_t hash_key[STORE_HASH_KEY_BYTES] = "the table's key";

static struct store_record *new_record(size_t i) {
  char id[24];
  int n = snprintf(id, sizeof id, "%zu", i);
  struct store_record *record = record_new(1, (size_t)n, 0, false);
  record->revision = i;
  record->data[0] = 'c';
  memcpy(record->data + 1, id, (size_t)n);
  return record;
}

static uint64_t hash_of(const struct table *t, const struct store_record *record) {
  return table_hash(t, store_record_collection(record), store_record_id(record));
}

static void add(struct table *t, size_t i) {
  struct store_record *record = new_record(i);
  table_insert(t, hash_of(t, record), record);
}

static void take(struct table *t, struct store_record *record) {
  table_remove(t, hash_of(t, record), record);
  store_record_unref(record);
}

static struct store_record *find(const struct table *t, size_t i) {
  char id[24];
  snprintf(id, sizeof id, "%zu", i);
  return table_find(t, table_hash(t, slice_of("c"), slice_of(id)), slice_of("c"), slice_of(id));
}

/* Exactly the numbers from `first` to before `end` are in. */
static void check(const struct table *t, size_t first, size_t end) {
  for (size_t i = 0; i < RECORDS; i++) {
    struct store_record *record = find(t, i);
    if (i >= first && i < end)
      assert_true(record != NULL && record->revision == i);
    else
      assert_null(record);
  }
  assert_true(t->records == end - first);
}

/* The table only borrows the records. */
static void close_with_records(struct table *t) {
  for (size_t i = 0; i < RECORDS; i++) {
    struct store_record *record = find(t, i);
    if (record != NULL) take(t, record);
  }
  assert_int_equal(t->records, 0);
  table_close(t);
}

static size_t places(const struct table *t) {
  size_t n = 0;
  for (size_t i = 0; i < TABLE_PARTS; i++) n += t->parts[i].capacity;
  return n;
}

TEST(grows_and_shrinks_step_by_step) {
  enum { STEP_MAX = 32, EMPTY_PLACES = 8 * TABLE_PARTS };
  struct table t;
  table_init(&t, hash_key);
  assert_int_equal(places(&t), 0);
  for (int round = 0; round < 2; round++) {
    size_t before = places(&t);
    for (size_t i = 0; i < RECORDS; i++) {
      add(&t, i);
      const size_t now = places(&t);
      assert_true(now > t.records && now - before <= STEP_MAX && now <= t.records * 10 / 7 + EMPTY_PLACES);
      before = now;
      if (i % 5000 == 1500) check(&t, 0, i + 1);
    }
    check(&t, 0, RECORDS);
    assert_true(before * sizeof(struct table_entry) <= 15 * (size_t)RECORDS);
    for (size_t i = 0; i < RECORDS; i++) {
      take(&t, find(&t, i));
      const size_t now = places(&t);
      assert_true(before - now <= STEP_MAX && now <= 2 * t.records + EMPTY_PLACES);
      before = now;
      if (i % 5000 == 1500) check(&t, i + 1, RECORDS);
    }
    check(&t, 0, 0);
    assert_int_equal(before, EMPTY_PLACES);
  }
  close_with_records(&t);
}

/* To and fro over the sizes at which parts grow and shrink. */
TEST(flutters_nowhere) {
  struct table t;
  size_t first = 0, end = 0;
  struct random random = {.state = 3};
  table_init(&t, hash_key);
  for (int i = 0; i < 60000; i++) {
    bool growing = i / 15000 % 2 == 0;
    if (end < RECORDS && random_below(&random, 10) < (growing ? 7 : 2)) {
      add(&t, end++);
    } else if (first < end) {
      take(&t, find(&t, first++));
    }
    if (i % 6000 == 0) check(&t, first, end);
  }
  check(&t, first, end);
  close_with_records(&t);
}

TEST(replaces_in_place) {
  struct table t;
  table_init(&t, hash_key);
  for (size_t i = 0; i < 5000; i++) add(&t, i);
  for (size_t i = 0; i < 5000; i++) {
    struct store_record *old = find(&t, i), *record = new_record(i);
    table_replace(&t, hash_of(&t, old), old, record);
    store_record_unref(old);
    assert_ptr_equal(find(&t, i), record);
  }
  check(&t, 0, 5000);
  close_with_records(&t);
}

/* The hashes are the test's own: few different ones, with homes at both ends of one part. So equal hashes
 * must be told apart, and entries are pushed over the end and move back over it. */
TEST(collides_around_the_end) {
  static const uint64_t hashes[] = {0xffff, 0xfffe, 0xf000, 0xc000, 0, 1, 0x1000};
  enum { N = 60, HASHES = sizeof hashes / sizeof hashes[0] };
  struct store_record *records[N];
  bool in[N] = {false};
  struct random random = {.state = 5};
  struct table t;
  table_init(&t, hash_key);
  for (size_t i = 0; i < N; i++) records[i] = new_record(i);
  for (int step = 0; step < 6000; step++) {
    const size_t at = random_below(&random, N);
    const bool is_wanted = random_below(&random, 10) < (step / 500 % 2 == 0 ? 9 : 1);
    if (is_wanted && !in[at]) table_insert(&t, hashes[at % HASHES], records[at]);
    if (!is_wanted && in[at]) table_remove(&t, hashes[at % HASHES], records[at]);
    in[at] = is_wanted;
    for (size_t i = 0; i < N; i++)
      assert_ptr_equal(table_find(&t, hashes[i % HASHES], slice_of("c"), store_record_id(records[i])),
                       in[i] ? records[i] : NULL);
  }
  table_close(&t);
  for (size_t i = 0; i < N; i++) store_record_unref(records[i]);
}

TEST(parts_are_even) {
  struct table t;
  table_init(&t, hash_key);
  for (size_t i = 0; i < RECORDS; i++) add(&t, i);
  for (size_t i = 0; i < TABLE_PARTS; i++) assert_in_range(t.parts[i].n, 1, 2 * RECORDS / TABLE_PARTS);
  close_with_records(&t);
}

TEST(the_hash_is_keyed_and_unambiguous) {
  static const uint8_t other_key[STORE_HASH_KEY_BYTES] = "another one";
  struct table t, other;
  table_init(&t, hash_key);
  table_init(&other, other_key);
  assert_int_equal(table_hash(&t, slice_of("c"), slice_of("d")),
                   table_hash(&t, slice_of("c"), slice_of("d")));
  assert_int_not_equal(table_hash(&t, slice_of("c"), slice_of("d")),
                       table_hash(&other, slice_of("c"), slice_of("d")));
  assert_int_not_equal(table_hash(&t, slice_of("ab"), slice_of("c")),
                       table_hash(&t, slice_of("a"), slice_of("bc")));
  table_close(&t);
  table_close(&other);
}

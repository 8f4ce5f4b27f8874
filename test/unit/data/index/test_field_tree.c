/* Goal: the tree of an index on fields agrees with a plain table while it grows to three levels and shrinks
 * to nothing, entry by entry or in sweeps. Shared copies stay as they were, and the tree counts its memory
 * right. */
#include <stdio.h>
#include <stdlib.h>

#include "base/memory.h"
#include "base/random.h"
#include "index/field_sweep.h"
#include "store/field_index.h"
#include "store/internal.h"
#include "store_commands.h"
#include "unit.h"

enum { IDS = 400, KEYS = 60, SLOTS = IDS * KEYS };

/* Slot number key * IDS + id stands for an entry, so the slots are in the order of the tree. */
struct model {
  struct field_tree tree;
  struct number_table *numbers;
  const struct store_record *documents[IDS];
  bool slots[SLOTS];
};

struct fixture {
  struct field_key keys[KEYS];
  struct store_record *records[IDS][2]; /* two versions of each document */
  size_t ids_n;                         /* in use */
  struct model now, shared;
  struct field_batch batch; /* the changes that `now.tree` still lacks */
};

/* Keys have two parts, and six in a row share the first. The parts have up to `padding` more bytes. */
static struct fixture *fixture_new(int padding, size_t ids_n) {
  struct fixture *f = memory_zalloc(sizeof *f);
  f->ids_n = ids_n;
  for (int k = 0; k < KEYS; k++) {
    char text[2 * VALUE_KEY_BYTES_MAX];
    struct value_key part;
    field_key_clear(&f->keys[k]);
    for (int i = 0; i < 2; i++) {
      const int number = i == 0 ? k / 6 : k % 6;
      snprintf(text, sizeof text, "\"%d%*s\"", number, number % 3 == 0 ? 0 : padding, "");
      value_key_of(&part, slice_of(text));
      field_key_append(&f->keys[k], &part);
    }
  }
  for (int i = 0; i < 2 * IDS; i++) {
    char id[16];
    const size_t n = (size_t)snprintf(id, sizeof id, "%012d", i / 2);
    struct store_record *record = f->records[i / 2][i % 2] = record_new(0, n, 0, false);
    memcpy(record->data, id, n);
  }
  f->now.tree.numbers = f->now.numbers = number_table_new();
  for (size_t i = 0; i < IDS; i++) { /* the numbers are not in the order of the ids */
    const size_t id = i * 37 % IDS;
    number_table_add(f->now.numbers, f->records[id][0], NULL);
    f->now.documents[id] = f->records[id][0];
  }
  return f;
}

/* Also replaces the document with its other version. */
static void change(struct fixture *f, size_t slot, bool removes) {
  struct store_record *const *versions = f->records[slot % IDS];
  const struct store_record *old = f->now.documents[slot % IDS];
  struct store_record *record = versions[old == versions[0]];
  number_table_replace(f->now.numbers, old, record);
  f->now.documents[slot % IDS] = record;
  if (f->now.slots[slot] == removes)
    *field_batch_add(&f->batch, &f->now.tree, record, removes) = f->keys[slot / IDS];
  f->now.slots[slot] = !removes;
}

static void check(const struct fixture *f, const struct model *m) {
  struct field_cursor cursor = {.tree = &m->tree};
  uint64_t rank = 0;
  for (size_t k = 0; k < KEYS; k++) {
    const struct slice key = field_key_slice(&f->keys[k]), first = {key.at, field_key_prefix_bytes(key, 1)};
    assert_int_equal(field_tree_prefix_begin(&m->tree, key), rank);
    if (k % 6 == 0) assert_int_equal(field_tree_prefix_begin(&m->tree, first), rank);
    for (size_t id = 0; id < f->ids_n; id++) {
      if (m->slots[k * IDS + id]) {
        struct field_key found;
        field_cursor_key(&cursor, rank, &found);
        assert_true(slice_equal(field_key_slice(&found), key));
        assert_ptr_equal(field_cursor_document(&cursor, rank++), m->documents[id]);
      }
      assert_int_equal(field_tree_rank(&m->tree, key, store_record_id(f->records[id][0])), rank);
    }
    assert_int_equal(field_tree_prefix_end(&m->tree, key), rank);
    if (k % 6 == 5) assert_int_equal(field_tree_prefix_end(&m->tree, first), rank);
  }
  assert_int_equal(field_tree_entry_count(&m->tree), rank);
  for (size_t slot = SLOTS; slot-- > 0;)
    if (m->slots[slot]) assert_ptr_equal(field_cursor_document(&cursor, --rank), m->documents[slot % IDS]);
}

static void check_and_share(struct fixture *f) {
  field_batch_apply(&f->batch);
  check(f, &f->now);
  check(f, &f->shared);
  while (!field_tree_free_step(&f->shared.tree, 10)) continue;
  assert_true(number_table_unref_step(f->shared.numbers, SIZE_MAX));
  f->shared = f->now;
  f->shared.numbers = number_table_share(f->now.numbers);
  f->shared.tree = field_tree_share(&f->now.tree, f->shared.numbers);
}

/* Removes the documents from `first` on, all or at random. */
static void sweep(struct fixture *f, struct random *random, size_t first, uint64_t removals_of_16) {
  struct swept_numbers numbers;
  swept_numbers_init(&numbers, 0, IDS - 1);
  for (size_t id = first; id < f->ids_n; id++) {
    if (random_below(random, 16) >= removals_of_16) continue;
    swept_numbers_add(&numbers, f->now.documents[id]->number);
    for (size_t k = 0; k < KEYS; k++) f->now.slots[k * IDS + id] = false;
  }
  for (uint64_t end = f->now.tree.entries; end > 0;) field_sweep_step(&f->now.tree, &numbers, &end);
  swept_numbers_close(&numbers);
  check_and_share(f);
}

static void grow_and_shrink(struct fixture *f) {
  static const uint64_t removals_of_16[] = {0, 2, 8, 15, 16, 16, 1};
  struct random random = {7};
  for (size_t round = 0; round < sizeof removals_of_16 / sizeof *removals_of_16; round++) {
    for (size_t i = 0; i < KEYS * f->ids_n; i++) {
      const size_t k = random_below(&random, KEYS);
      change(f, k * IDS + random_below(&random, f->ids_n), random_below(&random, 16) < removals_of_16[round]);
    }
    check_and_share(f);
  }
  for (uint64_t removals = 1; removals <= 16; removals += 5) {
    for (size_t slot = 0; slot < SLOTS; slot++)
      if (slot % IDS < f->ids_n) change(f, slot, random_below(&random, 16) == 0);
    check_and_share(f);
    sweep(f, &random, f->ids_n / 8, removals);
    sweep(f, &random, 0, removals);
  }
  assert_null(f->now.tree.root);
  /* In order and against it, so that whole leaves and inner nodes come and go at both ends. */
  for (int pass = 0; pass < 4; pass++)
    for (size_t i = 0; i < SLOTS; i++) {
      const size_t slot = pass == 0 || pass == 3 ? i : SLOTS - 1 - i;
      if (slot % IDS < f->ids_n) change(f, slot, pass % 2 == 1);
      if (i == SLOTS / 2) check_and_share(f);
    }
  check_and_share(f);
  assert_null(f->now.tree.root);
  assert_int_equal(f->now.tree.bytes, 0);
  assert_true(number_table_unref_step(f->now.numbers, SIZE_MAX));
  assert_true(number_table_unref_step(f->shared.numbers, SIZE_MAX));
  for (int i = 0; i < 2 * IDS; i++) store_record_unref(f->records[i / 2][i % 2]);
  free(f);
}

TEST(many_entries_of_short_keys) {
  grow_and_shrink(fixture_new(0, IDS));
}

TEST(many_entries_of_long_keys) {
  grow_and_shrink(fixture_new(120, IDS / 4));
}

/* Here leaves split because of the length of their keys. */
TEST(few_entries_of_long_keys) {
  grow_and_shrink(fixture_new(120, 2));
}

/* Goal: a tree that a sorter builds has the entries of one that got them one by one, and takes later changes
 * like it. Short runs and a small fan-in give many levels of merges. */
#include <stdio.h>
#include <stdlib.h>

#include "base/memory.h"
#include "base/random.h"
#include "base/slab.h"
#include "store/internal.h"
#include "unit.h"

struct shape {
  size_t documents, run_entries, fan_in;
  int padding;     /* bytes with which the values begin */
  uint64_t values; /* different ones in each part of a key */
  size_t parts;
  size_t budget; /* of a step */
};

struct entries {
  struct store_record **records;
  struct field_key *keys;
  size_t n;
  struct number_table *numbers;
};

static struct entries random_entries(const struct shape *shape) {
  struct random random = {shape->documents};
  struct entries e = {memory_alloc(shape->documents * sizeof *e.records),
                      memory_alloc(shape->documents * sizeof *e.keys), shape->documents, number_table_new()};
  for (size_t i = 0; i < e.n; i++) {
    char text[2 * VALUE_KEY_BYTES_MAX];
    const size_t id_bytes = (size_t)snprintf(text, sizeof text, "%07zu", i);
    e.records[i] = record_new(0, id_bytes, 0, false);
    memcpy(e.records[i]->data, text, id_bytes);
    field_key_clear(&e.keys[i]);
    for (size_t part = 0; part < shape->parts; part++) {
      struct value_key value;
      const int number = (int)random_below(&random, shape->values);
      if (number % 4 == 1 && shape->padding == 0)
        snprintf(text, sizeof text, "%d", 500 - number);
      else
        snprintf(text, sizeof text, "\"%*s%d\"", shape->padding, "", number);
      value_key_of(&value, slice_of(text));
      field_key_append(&e.keys[i], &value);
    }
  }
  for (size_t i = e.n; i-- > 0;) number_table_add(e.numbers, e.records[i], NULL); /* against the ids' order */
  return e;
}

static void close_entries(struct entries *e) {
  for (size_t i = 0; i < e->n; i++) store_record_unref(e->records[i]);
  free(e->records);
  free(e->keys);
  assert_true(number_table_unref_step(e->numbers, SIZE_MAX));
}

/* Returns false if that takes more than so many steps. */
static bool sort(struct field_sorter *sorter, const struct entries *e, struct field_tree *tree,
                 size_t step_budget, size_t steps) {
  for (size_t added = 0; steps > 0; steps--) {
    size_t budget = step_budget;
    for (; added < e->n && field_sorter_make_room(sorter, &budget); added++)
      field_sorter_add(sorter, field_key_slice(&e->keys[added]), e->records[added]->number);
    if (added == e->n && field_sorter_finish(sorter, tree, &budget)) return true;
  }
  return false;
}

/* Adds or removes every `distance`-th entry, from the last one down. */
static void change(struct field_tree *tree, const struct entries *e, size_t distance, bool removes) {
  struct field_batch batch;
  batch.n = 0;
  for (size_t i = e->n; i > 0; i -= (size_t)smaller_of(i, distance)) {
    const struct store_record *record = e->records[i - 1];
    *field_batch_add(&batch, tree, record, removes) = e->keys[i - 1];
  }
  field_batch_apply(&batch);
}

static void assert_same_entries(const struct field_tree *built, const struct field_tree *kept) {
  struct field_cursor a = {.tree = built}, b = {.tree = kept};
  assert_int_equal(field_tree_entry_count(built), field_tree_entry_count(kept));
  for (uint64_t rank = 0; rank < field_tree_entry_count(kept); rank++) {
    struct field_key one, other;
    const struct store_record *document = field_cursor_document(&a, rank);
    field_cursor_key(&a, rank, &one);
    field_cursor_key(&b, rank, &other);
    assert_ptr_equal(document, field_cursor_document(&b, rank));
    assert_true(slice_equal(field_key_slice(&one), field_key_slice(&other)));
    assert_int_equal(field_tree_rank(built, field_key_slice(&one), store_record_id(document)), rank + 1);
  }
}

TEST(a_sorted_tree_equals_one_of_single_writes) {
  enum { TWO_LEVELS = 56 * FIELD_LEAF_ENTRIES }; /* one more entry needs a third level */
  static const struct shape shapes[] = {
      {1, 1, 2, 0, 1, 1, 1},
      {FIELD_LEAF_ENTRIES + 1, 7, 2, 0, 1000000, 1, 1},
      {TWO_LEVELS + 1, 50, 3, 0, 1000000, 1, 1},
      {TWO_LEVELS, 300, 4, 0, 2, 1, 100},
      {3000, 30, 5, 11, 300, 1, 1000}, /* the keys differ around the end of a player's bytes */
      {3000, 100, 3, 0, 10, 4, 1},
      {2000, SORTER_RUN_ENTRIES, 2, 120, 6, 4, 1}, /* the length of the keys ends runs and leaves */
      {10000, SORTER_RUN_ENTRIES, SORTER_FAN_IN, 0, 3000, 2, SIZE_MAX}};
  for (const struct shape *shape = shapes; shape < shapes + sizeof shapes / sizeof *shapes; shape++) {
    struct entries e = random_entries(shape);
    struct field_sorter *sorter = field_sorter_new(shape->run_entries, shape->fan_in);
    struct field_tree built = {.numbers = e.numbers}, kept = built;
    assert_true(sort(sorter, &e, &built, shape->budget, SIZE_MAX));
    assert_int_equal(field_sorter_bytes(sorter), 0);
    assert_true(field_sorter_free_step(sorter, 1));
    change(&kept, &e, 1, false);
    assert_same_entries(&built, &kept);

    change(&built, &e, 3, true);
    change(&built, &e, 3, false);
    assert_same_entries(&built, &kept);
    change(&built, &e, 1, true);
    assert_null(built.root);
    assert_int_equal(built.bytes, 0);
    assert_true(field_tree_free_step(&kept, SIZE_MAX));
    close_entries(&e);
  }
}

TEST(a_sorter_can_be_freed_after_any_step) {
  struct entries e = random_entries(&(struct shape){.documents = 300, .values = 100, .parts = 1});
  const uint64_t used_bytes = slab_used_bytes();
  for (size_t steps = 0, is_done = false; !is_done; steps++) {
    struct field_sorter *sorter = field_sorter_new(20, 3);
    struct field_tree tree = {.numbers = e.numbers};
    is_done = sort(sorter, &e, &tree, 200, steps);
    while (!field_sorter_free_step(sorter, 1)) continue;
    assert_true(field_tree_free_step(&tree, SIZE_MAX));
    assert_int_equal(slab_used_bytes(), used_bytes);
  }
  close_entries(&e);
}

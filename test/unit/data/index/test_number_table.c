/* Goal: the table of numbers agrees with a plain array while it grows to three levels and shrinks to nothing.
 * It hands out the lowest number that it may, its other versions stay as they were, and it keeps no empty
 * page. */
#include <stdlib.h>

#include "base/memory.h"
#include "base/random.h"
#include "index/number_table.h"
#include "unit.h"

enum { DOCUMENTS = 5000, NUMBERS = 3 * DOCUMENTS };

struct model {
  struct number_table *table;
  const struct store_record *records[NUMBERS];
};

struct fixture {
  struct random random;
  struct model now, earlier;
  bool is_held;         /* `earlier` is a held version */
  uint32_t unheld_from; /* one more than the last number that was given since then */
  size_t reused, withheld;
  struct store_record *versions[DOCUMENTS][2];
  struct store_record *stored[DOCUMENTS]; /* one of the two versions, or NULL */
};

static void add(struct fixture *f, struct store_record *record) {
  uint32_t lowest = 0;
  while (f->now.records[lowest] != NULL) lowest++;
  uint32_t expected = f->is_held ? f->unheld_from : lowest;
  while (f->is_held && f->earlier.records[expected] != NULL) expected++;
  number_table_add(f->now.table, record, f->is_held ? f->earlier.table : NULL);
  assert_int_equal(record->number, expected);
  f->unheld_from = expected + 1;
  f->reused += f->earlier.records[expected] != NULL;
  f->withheld += expected != lowest;
  f->now.records[expected] = record;
}

static void change(struct fixture *f, size_t document, bool removes) {
  struct store_record *old = f->stored[document];
  struct store_record *record = removes ? NULL : f->versions[document][old == f->versions[document][0]];
  f->stored[document] = record;
  if (old != NULL) {
    number_table_replace(f->now.table, old, record);
    f->now.records[old->number] = record;
    assert_false(number_table_has(f->now.table, old));
  } else if (record != NULL) {
    add(f, record);
  }
}

static void check(const struct model *m) {
  uint64_t documents = 0, pages = 0;
  for (uint32_t number = 0; number < NUMBERS; number++) {
    assert_ptr_equal(number_table_find(m->table, number), m->records[number]);
    documents += m->records[number] != NULL;
  }
  for (unsigned shift = 0; shift <= m->table->shift; shift += NUMBER_PAGE_BITS) {
    uint32_t last_page = UINT32_MAX;
    for (uint32_t number = 0; number < NUMBERS; number++) {
      if (m->records[number] == NULL) continue;
      pages += number >> shift >> NUMBER_PAGE_BITS != last_page;
      last_page = number >> shift >> NUMBER_PAGE_BITS;
    }
  }
  assert_null(number_table_find(m->table, UINT32_MAX));
  assert_int_equal(m->table->documents, documents);
  assert_int_equal(m->table->bytes, pages * sizeof(struct number_page));
}

static void check_and_share(struct fixture *f, bool holds) {
  struct slab_mover mover = {.moves_all = true};
  for (uint64_t number = 0; number_table_move_path(f->now.table, &number, &mover);) continue;
  assert_true(mover.moved * sizeof(struct number_page) >= f->now.table->bytes);
  check(&f->now);
  check(&f->earlier);
  for (uint32_t number = 0; f->is_held && number < NUMBERS; number++)
    if (f->earlier.records[number] == NULL && f->now.records[number] != NULL)
      assert_ptr_equal(number_table_get(f->earlier.table, number), f->now.records[number]);
  while (!number_table_unref_step(f->earlier.table, 3)) continue;
  f->earlier = f->now;
  f->earlier.table = holds ? number_table_hold(f->now.table) : number_table_share(f->now.table);
  f->is_held = holds;
  f->unheld_from = 0;
}

TEST(it_agrees_with_an_array) {
  static const uint64_t removals_of_16[] = {0, 0, 1, 4, 8, 15, 16, 16, 2, 0, 15, 1};
  const uint64_t used_bytes = slab_used_bytes();
  struct fixture *f = memory_zalloc(sizeof *f);
  f->now.table = number_table_new();
  f->earlier.table = number_table_new();
  for (size_t i = 0; i < 2 * DOCUMENTS; i++)
    f->versions[i / 2][i % 2] = memory_zalloc(sizeof(struct store_record));
  for (size_t round = 0; round < sizeof removals_of_16 / sizeof *removals_of_16; round++) {
    for (size_t i = 0; i < DOCUMENTS; i++)
      change(f, random_below(&f->random, DOCUMENTS), random_below(&f->random, 16) < removals_of_16[round]);
    check_and_share(f, round % 2 == 0);
  }
  assert_true(f->reused > 0 && f->withheld > 0);
  assert_int_equal(f->now.table->shift, 2 * NUMBER_PAGE_BITS);
  for (size_t i = 0; i < DOCUMENTS; i++) {
    change(f, i, true);
    if (i == DOCUMENTS - 20) check_and_share(f, true);
  }
  change(f, 0, false); /* into an empty table, beside a held version */
  change(f, 0, true);
  check_and_share(f, false);
  assert_true(number_table_unref_step(f->now.table, 1) && number_table_unref_step(f->earlier.table, 1));
  assert_int_equal(slab_used_bytes(), used_bytes);
  for (size_t i = 0; i < 2 * DOCUMENTS; i++) free(f->versions[i / 2][i % 2]);
  free(f);
}

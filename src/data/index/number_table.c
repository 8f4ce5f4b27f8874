#include "index/number_table.h"

#include "base/memory.h"

#include <assert.h>
#include <stdlib.h>

static size_t slot_of(uint64_t number, unsigned shift) {
  return (number >> shift) % NUMBER_PAGE_SLOTS;
}

/* Returns how many numbers a page covers whose slots cover 2^shift each. */
static uint64_t page_span(unsigned shift) {
  return (uint64_t)NUMBER_PAGE_SLOTS << shift;
}

/* ---- Versions ---- */

struct number_table *number_table_new(void) {
  return number_table_share(&(struct number_table){0});
}

struct number_table *number_table_share(const struct number_table *table) {
  struct number_table *version = memory_alloc(sizeof *version);
  *version = *table;
  version->references = 1;
  if (table->root != NULL) table->root->references++;
  return version;
}

struct number_table *number_table_hold(struct number_table *table) {
  struct number_table *version = number_table_share(table);
  version->newer = table;
  table->unheld_from = 0;
  return version;
}

struct number_table *number_table_ref(struct number_table *table) {
  table->references++;
  return table;
}

/* Drops a reference to a page. Returns false if the budget ran out first; the next call then continues. */
static bool release_page_step(struct number_page *page, unsigned shift, size_t *records) {
  for (; page->references == 1 && shift > 0 && page->used != 0; page->used &= page->used - 1) {
    struct number_page *child = page->slots[__builtin_ctzll(page->used)].page;
    if (*records == 0 || !release_page_step(child, shift - NUMBER_PAGE_BITS, records)) return false;
  }
  budget_spend(records, 1);
  if (--page->references == 0) slab_free(SLAB_DOCUMENTS, page, sizeof *page);
  return true;
}

bool number_table_unref_step(struct number_table *table, size_t records) {
  if (table == NULL) return true;
  if (table->references > 1) {
    table->references--;
    return true;
  }
  if (records == 0) records = 1;
  if (table->root != NULL && !release_page_step(table->root, table->shift, &records)) return false;
  free(table);
  return true;
}

/* ---- Reading ---- */

/* All numbers go down one level at a time, so that their cache misses overlap. */
void number_table_get_several(const struct number_table *table, const uint32_t numbers[], size_t n,
                              const struct store_record *records[]) {
  const struct number_page *pages[NUMBER_LOOKUPS_MAX];
  assert(table->newer == NULL && n <= NUMBER_LOOKUPS_MAX);
  for (size_t i = 0; i < n; i++) pages[i] = table->root;
  for (unsigned shift = table->shift; shift > 0; shift -= NUMBER_PAGE_BITS)
    for (size_t i = 0; i < n; i++) pages[i] = pages[i]->slots[slot_of(numbers[i], shift)].page;
  for (size_t i = 0; i < n; i++) records[i] = pages[i]->slots[slot_of(numbers[i], 0)].record;
}

/* ---- Changing ---- */

/* Makes a page safe to change: *reference gets a new page if it has none, and a copy of one that is shared.
 * The caller has done this for all pages above it. */
static struct number_page *make_page_writable(struct number_table *table, struct number_page **reference,
                                              unsigned shift) {
  struct number_page *old = *reference;
  if (old != NULL && old->references == 1) return old;
  struct number_page *page = *reference = slab_alloc(SLAB_DOCUMENTS, sizeof *page);
  if (old == NULL) {
    *page = (struct number_page){.references = 1};
    table->bytes += sizeof *page;
    return page;
  }
  *page = *old;
  page->references = 1;
  old->references--;
  for (uint64_t used = page->used; shift > 0 && used != 0; used &= used - 1)
    page->slots[__builtin_ctzll(used)].page->references++;
  return page;
}

static void mark_slot(struct number_page *page, size_t slot, bool is_used, bool is_full) {
  const uint64_t others = ~(UINT64_C(1) << slot);
  page->used = (page->used & others) | (uint64_t)is_used << slot;
  page->full = (page->full & others) | (uint64_t)is_full << slot;
}

static void mark_child(struct number_page *page, size_t slot) {
  const struct number_page *child = page->slots[slot].page;
  mark_slot(page, slot, child != NULL, child != NULL && child->full == UINT64_MAX);
}

static void set_record(struct number_table *table, struct number_page **reference, unsigned shift,
                       uint32_t number, const struct store_record *record) {
  struct number_page *page = make_page_writable(table, reference, shift);
  const size_t slot = slot_of(number, shift);
  if (shift > 0) {
    set_record(table, &page->slots[slot].page, shift - NUMBER_PAGE_BITS, number, record);
    mark_child(page, slot);
  } else {
    page->slots[slot].record = record;
    mark_slot(page, slot, record != NULL, record != NULL);
  }
  if (page->used != 0) return;
  slab_free(SLAB_DOCUMENTS, page, sizeof *page);
  table->bytes -= sizeof *page;
  *reference = NULL;
}

/* Returns the lowest free number from `from` on, in the page that covers `from`; or else the page's end. */
static uint64_t find_free_number(const struct number_page *page, unsigned shift, uint64_t from) {
  if (page == NULL) return from;
  const uint64_t first = from & ~(page_span(shift) - 1);
  for (uint64_t open = ~page->full & UINT64_MAX << slot_of(from, shift); open != 0; open &= open - 1) {
    const uint64_t slot = (uint64_t)__builtin_ctzll(open);
    if (from < first + (slot << shift)) from = first + (slot << shift);
    if (shift > 0) from = find_free_number(page->slots[slot].page, shift - NUMBER_PAGE_BITS, from);
    if (from < first + ((slot + 1) << shift)) return from;
  }
  return first + page_span(shift);
}

static void add_level(struct number_table *table) {
  struct number_page *child = table->root;
  table->shift += NUMBER_PAGE_BITS;
  if (child == NULL) return;
  table->root = NULL;
  make_page_writable(table, &table->root, table->shift)->slots[0].page = child;
  mark_child(table->root, 0);
}

void number_table_add(struct number_table *table, struct store_record *record,
                      const struct number_table *held) {
  /* From `unheld_from` on, the table has no number that the held version lacks. */
  const struct number_table *taken = held != NULL ? held : table;
  uint64_t number = held != NULL ? table->unheld_from : 0;
  if (number < page_span(taken->shift)) number = find_free_number(taken->root, taken->shift, number);
  assert(number <= UINT32_MAX && number_table_find(table, (uint32_t)number) == NULL);
  table->unheld_from = number + 1;
  while (number >= page_span(table->shift)) add_level(table);
  record->number = (uint32_t)number;
  set_record(table, &table->root, table->shift, record->number, record);
  table->documents++;
}

void number_table_replace(struct number_table *table, const struct store_record *old,
                          struct store_record *record) {
  assert(number_table_has(table, old));
  set_record(table, &table->root, table->shift, old->number, record);
  if (record != NULL)
    record->number = old->number;
  else if (--table->documents == 0)
    table->shift = 0;
}

/* ---- Memory ---- */

uint64_t number_table_estimate_bytes(uint64_t documents) {
  return documents * sizeof(struct number_page) / (NUMBER_PAGE_SLOTS - 1); /* with the upper pages */
}

bool number_table_move_path(struct number_table *table, uint64_t *number, struct slab_mover *mover) {
  const uint64_t first = *number;
  if (table->root == NULL || first >= page_span(table->shift)) return false;
  /* Look first, so that a path that views share is not copied in vain. */
  const struct number_page *page = table->root;
  bool should_move = slab_should_move(mover, page, sizeof *page);
  for (unsigned shift = table->shift; shift > 0; shift -= NUMBER_PAGE_BITS) {
    page = page->slots[slot_of(first, shift)].page;
    if (page == NULL) {
      *number = ((first >> shift) + 1) << shift;
      return true;
    }
    should_move = should_move || slab_should_move(mover, page, sizeof *page);
  }
  *number = first + NUMBER_PAGE_SLOTS;
  struct number_page **reference = &table->root;
  for (unsigned shift = table->shift; should_move; shift -= NUMBER_PAGE_BITS) {
    *reference = slab_move(mover, make_page_writable(table, reference, shift), sizeof *page);
    if (shift == 0) break;
    reference = &(*reference)->slots[slot_of(first, shift)].page;
  }
  return true;
}

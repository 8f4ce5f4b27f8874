#include "query/intersection.h"

#include <assert.h>
#include <stdlib.h>

#include "base/memory.h"
#include "query/key_filter.h"

enum { MARK_UNITS = 3, WORDS_PER_UNIT = 2 };

/* Returns a number that is greater than those of all documents in the source's trees. */
static uint64_t numbers_end(const struct source *source) {
  const struct number_table *table = source->ranges[0].tree->numbers;
  const struct number_page *page = table->root;
  uint64_t first = 0; /* of the last page */
  for (unsigned shift = table->shift; shift > 0; shift -= NUMBER_PAGE_BITS) {
    const unsigned slot = NUMBER_PAGE_SLOTS - 1 - (unsigned)__builtin_clzll(page->used);
    first += (uint64_t)slot << shift;
    page = page->slots[slot].page;
  }
  return first + NUMBER_PAGE_SLOTS;
}

bool intersection_accepts(const struct source *source) {
  return source->ranges_n > 0 && !source->has_other_ranges && numbers_end(source) <= INTERSECTION_NUMBERS_MAX;
}

uint64_t intersection_entries_to_read(const struct source *part, bool is_first) {
  if (is_first || !part->is_of_values || part->tests_keys || part->undecided > 0) return part->candidates;
  return smaller_of(part->candidates, field_tree_entry_count(part->ranges[0].tree) - part->candidates);
}

static bool subtracts(const struct intersection *x) {
  const struct source *part = x->parts.at[x->part];
  return intersection_entries_to_read(part, x->part == 0) < part->candidates;
}

static uint64_t *new_bitmap(const struct intersection *x, size_t *budget) {
  budget_spend(budget, x->words_n / WORDS_PER_UNIT);
  return memory_zalloc(x->words_n * sizeof(uint64_t));
}

/* Adds the documents that the earlier parts have too. It has no branch that depends on a number, since none
 * could be predicted. */
static void mark(struct intersection *x, const uint32_t numbers[], size_t n) {
  const uint64_t *earlier = x->earlier, *uncertain = x->uncertain;
  uint64_t *members = x->members, added_n = 0, uncertain_n = 0;
  for (size_t i = 0; i < n; i++) {
    const size_t word = numbers[i] / 64;
    uint64_t added = UINT64_C(1) << numbers[i] % 64 & ~members[word];
    if (earlier != NULL) added &= earlier[word];
    members[word] |= added;
    added_n += added != 0;
    if (uncertain != NULL) uncertain_n += (added & uncertain[word]) != 0;
  }
  x->members_n += added_n;
  x->uncertain_members_n += uncertain_n;
}

static void unmark(struct intersection *x, const uint32_t numbers[], size_t n) {
  for (size_t i = 0; i < n; i++) {
    const size_t word = numbers[i] / 64;
    const uint64_t removed = UINT64_C(1) << numbers[i] % 64 & x->members[word];
    x->members[word] &= ~removed;
    x->members_n -= removed != 0;
    if (x->uncertain != NULL) x->uncertain_members_n -= (removed & x->uncertain[word]) != 0;
  }
}

static void mark_uncertain(struct intersection *x, const uint32_t numbers[], size_t n, size_t *budget) {
  if (x->uncertain == NULL) x->uncertain = new_bitmap(x, budget);
  for (size_t i = 0; i < n; i++) {
    const size_t word = numbers[i] / 64;
    const uint64_t added = UINT64_C(1) << numbers[i] % 64 & ~x->uncertain[word];
    x->uncertain[word] |= added;
    x->uncertain_members_n += (added & x->members[word]) != 0;
  }
  budget_spend(budget, n * MARK_UNITS);
}

/* Reads the range's next entries that are in one leaf, and have one key if keys are tested. Returns their
 * number. */
static size_t read_run(struct intersection *x, const struct range *range, size_t *budget) {
  const uint64_t at = range->at + x->done;
  uint64_t met = range->met | x->decided;
  struct field_key key;
  const struct field_run run =
      range->keys != NULL ? field_cursor_run(&x->cursor, at, &key) : field_cursor_leaf(&x->cursor, at);
  const size_t n = (size_t)(smaller_of(run.end, range->end) - at);
  if (range->keys != NULL) {
    budget_spend(budget, key_filter_units(range->keys));
    if (!key_filter_test(range->keys, field_key_slice(&key), &met)) return n;
  }
  const uint32_t *numbers = run.numbers + (at - run.at);
  if (x->subtracts) {
    unmark(x, numbers, n);
  } else {
    if ((x->parts.at[x->part]->decided & ~met) != 0) mark_uncertain(x, numbers, n, budget);
    mark(x, numbers, n);
  }
  budget_spend(budget, n * MARK_UNITS);
  return n;
}

/* Returns the entries between a source's range and the one before it. The last gap follows the last range. */
static struct range gap_before(const struct source *source, size_t i) {
  const struct field_tree *tree = source->ranges[0].tree;
  return (struct range){.tree = tree,
                        .at = i > 0 ? source->ranges[i - 1].end : 0,
                        .end = i < source->ranges_n ? source->ranges[i].at : field_tree_entry_count(tree)};
}

static void end_part(struct intersection *x) {
  x->decided |= x->parts.at[x->part++]->decided;
  x->range = 0;
  free(x->earlier);
  x->earlier = NULL;
  x->subtracts = x->part < x->parts.n && subtracts(x);
  if (x->part == x->parts.n || x->subtracts) return;
  x->earlier = x->members;
  x->members = NULL;
}

bool intersection_step(struct intersection *x, uint64_t *keys_examined, size_t *budget) {
  if (x->tree == NULL) {
    x->tree = x->parts.at[0]->ranges[0].tree;
    x->words_n = (size_t)(numbers_end(x->parts.at[0]) / 64);
  }
  while (x->part < x->parts.n) {
    if (*budget == 0) return false;
    const struct source *part = x->parts.at[x->part];
    const struct range range = x->subtracts ? gap_before(part, x->range) : part->ranges[x->range];
    if (x->members == NULL) {
      x->members = new_bitmap(x, budget);
      x->members_n = 0;
      x->uncertain_members_n = 0;
    }
    if (x->cursor.tree != range.tree) x->cursor = (struct field_cursor){.tree = range.tree};
    assert(range.at <= range.end);
    budget_spend(budget, TREE_SEARCH_UNITS);
    while (range.at + x->done < range.end) {
      const size_t n = read_run(x, &range, budget);
      *keys_examined += n;
      x->done += n;
      if (*budget == 0) return false;
    }
    x->done = 0;
    if (++x->range == part->ranges_n + x->subtracts) end_part(x);
  }
  return true;
}

/* The source has a range for the members that are sure, and one for the others. */
void source_open_intersection(struct source *source, struct intersection *x, const struct query *query) {
  assert(x->part == x->parts.n);
  x->decides_all = x->decided == query_all_conditions(query);
  const struct range all = {.intersection = x, .end = 64 * (uint64_t)x->words_n};
  *source = (struct source){.type = SOURCE_INDEX,
                            .index = x->parts.at[0]->index,
                            .used_indexes = x->parts.used_indexes,
                            .intersection = x,
                            .ranges = memory_alloc(2 * sizeof all),
                            .ranges_capacity = 2,
                            .candidates = x->members_n,
                            .sure = x->decides_all ? x->members_n - x->uncertain_members_n : 0};
  if (source->sure > 0) {
    source->ranges[source->ranges_n] = all;
    source->ranges[source->ranges_n++].is_sure = true;
  }
  if (source->sure < source->candidates) {
    source->ranges[source->ranges_n] = all;
    source->ranges[source->ranges_n++].has_only_uncertain = x->decides_all;
  }
}

size_t intersection_take_numbers(const struct range *range, uint64_t *at, uint32_t numbers[], size_t max) {
  enum { WORDS_MAX = 2 * TREE_SEARCH_UNITS }; /* they take about as long as one search */
  const struct intersection *x = range->intersection;
  const uint64_t end = smaller_of(range->end, (*at / 64 + WORDS_MAX) * 64);
  size_t n = 0;
  for (uint64_t next = *at; next < end; next = (next / 64 + 1) * 64) {
    const size_t word = (size_t)(next / 64);
    uint64_t bits = x->members[word] & UINT64_MAX << next % 64;
    const uint64_t uncertain = x->uncertain != NULL ? x->uncertain[word] : 0;
    if (range->is_sure) bits &= ~uncertain;
    if (range->has_only_uncertain) bits &= uncertain;
    for (; bits != 0; bits &= bits - 1) {
      *at = 64 * (uint64_t)word + (uint64_t)__builtin_ctzll(bits);
      if (n == max) return n;
      numbers[n++] = (uint32_t)*at;
    }
  }
  *at = end;
  return n;
}

size_t intersection_memory_bytes(const struct intersection *x) {
  const size_t bitmaps = (size_t)(x->members != NULL) + (x->earlier != NULL) + (x->uncertain != NULL);
  return bitmaps * x->words_n * sizeof(uint64_t);
}

void intersection_close(struct intersection *x) {
  free(x->members);
  free(x->earlier);
  free(x->uncertain);
  *x = (struct intersection){0};
}

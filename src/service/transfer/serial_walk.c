#include "transfer/serial_walk.h"

#include "base/array.h"
#include "reads/serial_order.h"
#include "store/command.h"

#include <assert.h>

enum {
  STEP_UNITS = 96,    /* cost of a look at an id, which often misses the processor's cache */
  SEARCH_UNITS = 256, /* cost of a search for an id */
};

bool serial_walk_is_possible(const struct store *store, struct slice collection) {
  const struct store_record *first = store_after(store, collection, slice_of("-"));
  return first == NULL || store_record_id(first).at[0] != '-';
}

/* Moves the pass to this rank. The run is empty at the collection's end. */
static void move_to(struct serial_walk *walk, uint64_t rank, size_t *budget) {
  walk->at = rank;
  walk->run_n = (size_t)smaller_of(record_tree_run_at(walk->documents, rank, &walk->run), walk->end - rank);
  budget_spend(budget, SEARCH_UNITS);
}

static void advance(struct serial_walk *walk, uint64_t n, size_t *budget) {
  assert(n <= walk->end - walk->at);
  budget_spend(budget, STEP_UNITS);
  if (n >= walk->run_n) {
    move_to(walk, walk->at + n, budget);
    return;
  }
  walk->at += n;
  walk->run += n;
  walk->run_n -= (size_t)n;
}

static void begin_pass(struct serial_walk *walk, size_t digits, size_t *budget) {
  walk->digits = digits;
  walk->has_longer_ids = false;
  move_to(walk, walk->first, budget);
}

void serial_walk_open(struct serial_walk *walk, const struct store_view *view, struct slice collection) {
  const struct record_tree *documents = store_view_documents(view);
  const uint64_t first = record_tree_rank(documents, &(struct record_key){.collection = collection});
  const uint64_t count = store_view_count(view, collection);
  *walk = (struct serial_walk){.documents = documents, .first = first, .end = first + count, .left = count};

  size_t budget = SIZE_MAX;
  begin_pass(walk, 1, &budget);
}

/* Returns true if the collection has a document this far behind the next one, and its id has the prefix. */
static bool has_prefix_at(const struct serial_walk *walk, uint64_t distance, struct slice prefix,
                          size_t *budget) {
  if (distance >= walk->end - walk->at) return false;
  struct store_record *const *record = walk->run;
  if (distance < walk->run_n) {
    record += distance;
  } else {
    record_tree_run_at(walk->documents, walk->at + distance, &record);
    budget_spend(budget, SEARCH_UNITS);
  }

  budget_spend(budget, STEP_UNITS);
  const struct slice id = store_record_id(*record);
  return id.n >= prefix.n && memcmp(id.at, prefix.at, prefix.n) == 0;
}

/* Jumps over the ids that begin with `prefix`, as the next one does. Each look at an id misses the
 * processor's cache, so it takes as few as it can. */
static void skip_prefix(struct serial_walk *walk, struct slice prefix, size_t *budget) {
  /* Serial ids have few gaps, so most jumps are as long as the last one. */
  const bool is_as_long = walk->last_jump > 0 && has_prefix_at(walk, walk->last_jump - 1, prefix, budget) &&
                          !has_prefix_at(walk, walk->last_jump, prefix, budget);
  if (!is_as_long) {
    uint64_t beyond = 1;
    while (has_prefix_at(walk, beyond, prefix, budget)) beyond *= 2;
    walk->last_jump = FIRST_WHERE(i, beyond / 2 + 1, beyond, !has_prefix_at(walk, i, prefix, budget));
  }
  advance(walk, walk->last_jump, budget);
}

/* The order of text differs from the order in memory, so the processor cannot guess what comes next. */
static void prefetch_ahead(const struct serial_walk *walk) {
  enum { AHEAD = 12, CACHE_LINE_BYTES = 64 };
  if (walk->run_n <= AHEAD) return;
  __builtin_prefetch(walk->run[AHEAD]);
  __builtin_prefetch((const char *)walk->run[AHEAD] + CACHE_LINE_BYTES);
}

const struct store_record *serial_walk_next(struct serial_walk *walk, size_t *budget) {
  assert(walk->left > 0);
  while (*budget > 0) {
    if (walk->run_n == 0) {
      assert(walk->digits > 0); /* the pass for the other ids takes all documents that are left */
      begin_pass(walk, walk->has_longer_ids ? walk->digits + 1 : 0, budget);
    }
    const struct store_record *record = *walk->run;
    const struct slice id = store_record_id(record);

    /* Longer ids wait for a later pass. That pass is needed only if they begin like a number. */
    if (walk->digits > 0 && id.n > walk->digits) {
      const struct slice prefix = {id.at, walk->digits};
      if (document_id_spells_integer(prefix)) walk->has_longer_ids = true;
      skip_prefix(walk, prefix, budget);
      continue;
    }

    prefetch_ahead(walk);
    advance(walk, 1, budget);
    const bool is_taken = walk->digits > 0 ? id.n == walk->digits && serial_order_id_is_number(record, budget)
                                           : !serial_order_id_is_number(record, budget);
    if (is_taken) {
      walk->left--;
      return record;
    }
  }
  return NULL;
}

#include "transfer/serial_walk.h"

#include "base/array.h"
#include "reads/serial_order.h"
#include "store/command.h"

#include <assert.h>

enum {
  STEP_UNITS = 24,    /* cost of a look at the next id */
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

static void advance(struct serial_walk *walk, size_t n, size_t *budget) {
  assert(n <= walk->run_n);
  walk->at += n;
  walk->run += n;
  walk->run_n -= n;
  if (walk->run_n == 0) move_to(walk, walk->at, budget);
  budget_spend(budget, STEP_UNITS);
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

static bool has_prefix(const struct store_record *record, struct slice prefix) {
  return record->id_bytes >= prefix.n && memcmp(store_record_id(record).at, prefix.at, prefix.n) == 0;
}

/* Jumps over the run's ids that begin with `prefix`, as the next one does. */
static void skip_prefix(struct serial_walk *walk, struct slice prefix, size_t *budget) {
  const bool skips_all = has_prefix(walk->run[walk->run_n - 1], prefix);
  const size_t n =
      skips_all ? walk->run_n : FIRST_WHERE(i, 1, walk->run_n, !has_prefix(walk->run[i], prefix));
  budget_spend(budget, SEARCH_UNITS);
  advance(walk, n, budget);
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

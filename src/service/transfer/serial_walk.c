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

/* Continues the pass after this text, which need not be an id. The run is empty at the collection's end. */
static void seek(struct serial_walk *walk, struct slice after, size_t *budget) {
  walk->run_n = store_view_records_after(walk->view, walk->collection, after, &walk->run);
  while (walk->run_n > 0 &&
         !slice_equal(store_record_collection(walk->run[walk->run_n - 1]), walk->collection))
    walk->run_n--;
  budget_spend(budget, SEARCH_UNITS);
}

static void begin_pass(struct serial_walk *walk, size_t digits, size_t *budget) {
  walk->digits = digits;
  walk->has_longer_ids = false;
  seek(walk, (struct slice){0}, budget);
}

void serial_walk_open(struct serial_walk *walk, const struct store_view *view, struct slice collection) {
  const struct store_record *first = store_view_after(view, collection, (struct slice){0});
  *walk = (struct serial_walk){.view = view, .left = store_view_count(view, collection)};
  if (first == NULL) return;

  size_t budget = SIZE_MAX;
  walk->collection = store_record_collection(first);
  begin_pass(walk, 1, &budget);
}

static void advance(struct serial_walk *walk, size_t *budget) {
  const struct store_record *record = *walk->run;
  walk->run++;
  walk->run_n--;
  if (walk->run_n == 0) seek(walk, store_record_id(record), budget);
  budget_spend(budget, STEP_UNITS);
}

static bool has_prefix(const struct store_record *record, struct slice prefix) {
  return record->id_bytes >= prefix.n && memcmp(store_record_id(record).at, prefix.at, prefix.n) == 0;
}

/* Jumps over the ids that begin with `prefix`, as the next one does. */
static void skip_prefix(struct serial_walk *walk, struct slice prefix, size_t *budget) {
  /* Most jumps end within the run, which is much cheaper to search than the tree. */
  const size_t skipped = FIRST_WHERE(i, 1, walk->run_n, !has_prefix(walk->run[i], prefix));
  budget_spend(budget, SEARCH_UNITS);
  if (skipped < walk->run_n) {
    walk->run += skipped;
    walk->run_n -= skipped;
    return;
  }

  char behind[DOCUMENT_ID_BYTES_MAX];
  assert(prefix.n < sizeof behind);
  memcpy(behind, prefix.at, prefix.n);
  behind[prefix.n] = '\xff'; /* ids are UTF-8, which has no such byte */
  seek(walk, (struct slice){behind, prefix.n + 1}, budget);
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

    advance(walk, budget);
    const bool is_taken = walk->digits > 0 ? id.n == walk->digits && serial_order_id_is_number(record, budget)
                                           : !serial_order_id_is_number(record, budget);
    if (is_taken) {
      walk->left--;
      return record;
    }
  }
  return NULL;
}

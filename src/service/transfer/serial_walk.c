#include "transfer/serial_walk.h"

#include "reads/serial_order.h"
#include "store/command.h"

#include <assert.h>

enum {
  STEP_UNITS = 24,    /* cost of a look at the next id */
  SEARCH_UNITS = 256, /* cost of a search in the tree of documents */
  FETCHED_AHEAD = 8,  /* a document is fetched into the cache so many steps early */
};

bool serial_walk_is_possible(const struct store *store, struct slice collection) {
  const struct store_record *first = store_after(store, collection, slice_of("-"));
  return first == NULL || store_record_id(first).at[0] != '-';
}

/* Continues the pass after this text, which need not be an id. */
static void seek(struct serial_walk *walk, struct slice after, size_t *budget) {
  walk->run_n = store_view_records_after(walk->view, walk->collection, after, &walk->run);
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

/* Returns the next document in the order of text, or NULL at the end of the collection. */
static const struct store_record *peek(const struct serial_walk *walk) {
  if (walk->run_n == 0) return NULL;
  return slice_equal(store_record_collection(*walk->run), walk->collection) ? *walk->run : NULL;
}

static void advance(struct serial_walk *walk, size_t *budget) {
  const struct store_record *record = *walk->run;
  walk->run++;
  walk->run_n--;
  if (walk->run_n > FETCHED_AHEAD) __builtin_prefetch(walk->run[FETCHED_AHEAD]);
  if (walk->run_n == 0) seek(walk, store_record_id(record), budget);
  budget_spend(budget, STEP_UNITS);
}

/* Jumps over the further ids that begin with `prefix`. */
static void skip_prefix(struct serial_walk *walk, struct slice prefix, size_t *budget) {
  /* Among sparse numbers there are seldom any, and a look costs less than a search. */
  const struct store_record *next = peek(walk);
  if (next == NULL || next->id_bytes < prefix.n) return;
  if (memcmp(store_record_id(next).at, prefix.at, prefix.n) != 0) return;

  char behind[DOCUMENT_ID_BYTES_MAX];
  assert(prefix.n < sizeof behind);
  memcpy(behind, prefix.at, prefix.n);
  behind[prefix.n] = '\xff'; /* ids are UTF-8, which has no such byte */
  seek(walk, (struct slice){behind, prefix.n + 1}, budget);
}

const struct store_record *serial_walk_next(struct serial_walk *walk, size_t *budget) {
  assert(walk->left > 0);
  while (*budget > 0) {
    const struct store_record *record = peek(walk);
    if (record == NULL) {
      assert(walk->digits > 0); /* the pass for the other ids takes all documents that are left */
      begin_pass(walk, walk->has_longer_ids ? walk->digits + 1 : 0, budget);
      continue;
    }
    advance(walk, budget);

    const struct slice id = store_record_id(record);
    bool is_taken = false;
    if (walk->digits == 0) {
      is_taken = !serial_order_id_is_number(record, budget);
    } else if (id.n == walk->digits) {
      is_taken = serial_order_id_is_number(record, budget);
    } else if (id.n > walk->digits) {
      const struct slice prefix = {id.at, walk->digits};
      if (document_id_spells_integer(prefix)) walk->has_longer_ids = true;
      skip_prefix(walk, prefix, budget);
    }

    if (is_taken) {
      walk->left--;
      return record;
    }
  }
  return NULL;
}

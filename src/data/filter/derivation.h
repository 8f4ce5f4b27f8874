/* A derivation gives a query values that its documents do not store, such as a field of a joined document.
 * Another module finds them; see relation/derived.h.
 *
 * It stands in the filter as the last condition. No index decides that, so an evaluator calls it for each
 * document that has met all others. The derivation then tests the conditions on its values, which were moved
 * into a query of their own, and sets the values of the sort keys. The path of such a value has no steps, so
 * it fits no index, and a finder does not look for it. */
#ifndef CORACLE_FILTER_DERIVATION_H
#define CORACLE_FILTER_DERIVATION_H

#include "filter/id_test.h"
#include "filter/order.h"
#include "json/column.h"

struct derivation {
  struct id_test test; /* only its condition is set */
  uint64_t read_paths; /* bits: the paths whose stored values it needs */
  uint64_t id_paths;   /* bits: the paths of the sort keys whose derived values are ids */
  /* The evaluator's finder has those values, and gets the derived sort values. After EVALUATION_MORE, the
   * next call has the same document unless it `is_new`. */
  enum evaluation (*evaluate)(struct derivation *, struct evaluator *, bool is_new, size_t *budget);
  /* Announces documents that will come soon, so that their lookups can overlap. It does not pause. */
  void (*prepare)(struct derivation *, struct json_columns, uint64_t rows, size_t *budget);
  /* Makes the latest sort values outlive the next document. NULL if they do anyway. */
  void (*keep_values)(struct derivation *, struct place *);
};

/* Call this after all other conditions are added. `id_path` is the number of the path "id". */
void query_set_derivation(struct query *, struct derivation *, size_t id_path);
/* Takes the derivation's condition out of the filter, or puts it back, which must happen before the query is
 * closed. No plan or evaluation may continue across this call. */
void query_suspend_derivation(struct query *, bool is_suspended);

static inline bool query_has_derived_key(const struct query *query) {
  for (size_t i = 0; i < query->keys_n; i++)
    if (query->keys[i].derived.n > 0) return true;
  return false;
}

/* Sets of paths have a bit for each number in query->paths. */

/* Moves each outermost condition that uses one of the paths into `to`, which has no filter yet. It keeps the
 * numbers of its paths. Both queries need query_finish() afterwards. */
void query_move_conditions(struct query *from, uint64_t paths, struct query *to);
/* Returns true if each match of the filter has to meet a condition on one of the paths that can be copied. */
bool filter_requires_paths(const struct filter *, uint64_t paths);
/* Copies those conditions into a query without paths. Whatever meets the filter also meets the copy. */
void query_copy_required(struct query *, const struct filter *, uint64_t paths);

#endif

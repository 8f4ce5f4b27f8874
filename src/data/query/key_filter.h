/* A key filter tests the conditions of a query on the keys of an index, without reading documents.
 *
 *     struct key_filter *f = key_filter_new(query, &use, 0, &budget);    // NULL: the keys say nothing
 *     uint64_t met = 0;
 *     if (!key_filter_test(f, key, &met)) ...       // no document with this key matches
 *     else if (met == query_all_conditions(query))  // every document with this key matches
 *     else ...                                      // the document must be checked
 *
 * Cut, rounded and caseless keys, and those of containers, decide a condition only where a range of them
 * would. A set of conditions has a bit for each condition of the query's own filter; a choice is one. */
#ifndef CORACLE_QUERY_KEY_FILTER_H
#define CORACLE_QUERY_KEY_FILTER_H

#include "query/source.h"

/* Returns the set that a match must meet. It has a bit that nothing sets if the query has words, a ranked
 * search, or too many conditions for a set. */
uint64_t query_all_conditions(const struct query *);
/* Returns 0 for a condition of an alternative, and for one that no set has a bit for. */
uint64_t query_condition_bit(const struct query *, const struct condition *);

/* One range of keys that has values which meet a condition's operator. */
struct key_bounds {
  struct key_range keys;
  bool excludes_from, excludes_to;
  bool is_sure; /* all its values meet the operator */
};
/* Like range_of_condition(), or caseless_range_of_condition(). `forms` are those of the keys' part. */
bool key_bounds_of_condition(const struct condition *, size_t i, bool is_caseless, uint32_t forms,
                             struct key_bounds *);

/* Returns a filter for the keys of the use's tree, or NULL if they can decide nothing. It leaves out the
 * conditions in `ignored`, and ignores use->filter. The query must outlive it. */
struct key_filter *key_filter_new(const struct query *, const struct index_use *, uint64_t ignored,
                                  size_t *budget);
/* Returns false if no document with this whole key matches. Otherwise it adds the conditions that all of them
 * meet to *met. Conditions that are in *met already are not tested. */
bool key_filter_test(struct key_filter *, struct slice key, uint64_t *met);
/* Returns the conditions that exact keys decide. */
uint64_t key_filter_conditions(const struct key_filter *);
/* Returns the work of one test. */
size_t key_filter_units(const struct key_filter *);
size_t key_filter_memory_bytes(const struct key_filter *); /* accepts NULL */
void key_filter_free(struct key_filter *);                 /* accepts NULL */

#endif

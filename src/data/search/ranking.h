/* Finds the documents that match a search in one version of an index, and scores them with BM25, in slices.
 *
 * A first pass counts the documents that have each word. The second scores one segment after the other.
 * Removed documents count for nothing, so a score depends only on the collection's documents, and not on the
 * history of the index. The index has no positions: a phrase is looked for in the documents that have all its
 * words. */
#ifndef CORACLE_SEARCH_RANKING_H
#define CORACLE_SEARCH_RANKING_H

#include "search/inverted_index.h"
#include "search/match.h"

#include <float.h>

/* All that a score takes from other documents: each word's idf, and then each field's average length. */
struct ranking_statistics {
  float values[MATCH_WORDS_MAX + SEARCH_FIELDS_MAX];
  size_t n;
};

/* Both ends belong to the range. */
struct score_range {
  float least, most;
};
#define ALL_SCORES ((struct score_range){0, FLT_MAX})

/* The version, its records and the query must outlive the ranking. If `earlier` has values, the scores are
 * computed with them. Returns NULL if they cannot be from this query and declaration. */
struct ranking *ranking_new(const struct index_version *, const struct match_query *,
                            const struct ranking_statistics *earlier, size_t *budget);
void ranking_free(struct ranking *); /* accepts NULL */
size_t ranking_memory_bytes(const struct ranking *);

/* Returns the next match, in no order, or NULL if there is none or the budget ran out. */
const struct store_record *ranking_next(struct ranking *, float *score, size_t *budget);
/* From now on, leaves out the documents with other scores, before their texts are searched for phrases. */
void ranking_limit_scores(struct ranking *, struct score_range);
bool ranking_is_at_end(const struct ranking *);
/* Starts again at the first match. */
void ranking_rewind(struct ranking *);
/* Valid once the ranking has returned a match. A cursor carries them to the next page (search/cursor.h). */
const struct ranking_statistics *ranking_statistics_of(const struct ranking *);

#endif

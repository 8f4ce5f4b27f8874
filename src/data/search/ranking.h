/* Finds the documents that match a search in one version of an index, and scores them with BM25, in slices.
 *
 * It finds the candidates (search/candidates.h), scores them one segment after the other, and checks their
 * phrases (search/phrases.h). Removed documents count for nothing, so a score depends only on the
 * collection's documents, and not on the history of the index.
 *
 * Scores are added up for one segment at a time. So besides its page, a search needs about 400 KiB, plus up
 * to 4 KiB for each segment, however many words a prefix matches.
 *
 * Scores must be equal on all nodes. So they use only the basic operations of IEEE 754, in a fixed order,
 * even for the logarithm, and the module is compiled without fused multiply-add. */
#ifndef CORACLE_SEARCH_RANKING_H
#define CORACLE_SEARCH_RANKING_H

#include "search/inverted_index.h"
#include "search/match.h"

#include <float.h>

/* All that a score takes from other documents: the idf of each word and compound, and then each field's
 * average length. */
struct ranking_statistics {
  float values[MATCH_SCORED_MAX + SEARCH_FIELDS_MAX];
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
bool ranking_is_at_end(const struct ranking *);
/* Starts again at the first match. */
void ranking_rewind(struct ranking *);
/* Valid once the ranking has returned a match. A cursor carries them to the next page (search/cursor.h). */
const struct ranking_statistics *ranking_statistics_of(const struct ranking *);

/* ---- For the planner ---- */

/* ranking_next() makes these two passes itself if need be. They return false if the budget ran out. */
bool ranking_count_words(struct ranking *, size_t *budget);
bool ranking_find_candidates(struct ranking *, size_t *budget);

struct ranking_counts {
  uint64_t unread;     /* after the first pass: about so many postings are left for the second */
  uint64_t candidates; /* after the second pass */
  uint64_t texts;      /* so many documents were searched for phrases so far */
};
struct ranking_counts ranking_counts(const struct ranking *);

/* After the first pass: the documents of the rarest word that is needed, or with MATCH_ANY of the commonest.
 */
uint64_t ranking_estimate_candidates(const struct ranking *);

/* From now on, leaves out all other documents. The set is complete, and must outlive the ranking. */
struct document_set;
void ranking_allow_only(struct ranking *, const struct document_set *);

struct ranking_use {
  struct score_range scores; /* other documents are left out, before their texts are searched for phrases */
  /* NULL, or a quick test that leaves out more of them. It may read the start of the record. */
  bool (*rules_out)(const void *argument, const struct store_record *);
  const void *argument;
  bool is_unscored;     /* all scores are 0; this may change only before the first match of a pass */
  bool reads_documents; /* the caller reads most matches, so they are prefetched */
};
void ranking_set_use(struct ranking *, struct ranking_use);

enum match_verdict {
  VERDICT_MORE, /* the budget ran out; ask again for the same document, or rewind */
  VERDICT_MATCHES,
  VERDICT_FAILS,
  VERDICT_UNKNOWN, /* the index has moved the document since this version; ranking_next() still finds it */
};
/* Tells whether a document of the version matches, once the candidates are found. It cannot be used for
 * phrases with MATCH_ANY, or in the middle of a pass. */
enum match_verdict ranking_check(struct ranking *, const struct store_record *, size_t *budget);

#endif

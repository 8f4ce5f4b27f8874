/* The index has no positions, so a phrase is looked for in the text of a document that has all its words. */
#ifndef CORACLE_SEARCH_PHRASES_H
#define CORACLE_SEARCH_PHRASES_H

#include "search/query_terms.h"
#include "search/ranking.h"

/* All zero except for the first two fields before the first use. */
struct phrase_finder {
  struct query_terms *terms;                    /* not owned */
  const struct search_declaration *declaration; /* not owned */
  uint64_t texts_n;                             /* number of documents that it has begun to read */

  bool is_reading; /* the caller clears this to give up a document */
  struct document_words text;
  uint64_t reached;          /* the words up to which a phrase matches at this point of the text */
  uint64_t completed;        /* the last words of the phrases that were found */
  uint64_t initials;         /* rules out most words by their first byte, modulo 64 */
  struct cached_word *cache; /* owned; NULL until a text is read */
};

/* Tells whether a candidate (search/candidates.h) with these words of the query matches. After VERDICT_MORE,
 * call it again for the same document. */
enum match_verdict phrase_finder_check(struct phrase_finder *, const struct store_record *, uint64_t words,
                                       size_t *budget);
size_t phrase_finder_memory_bytes(const struct phrase_finder *);
void phrase_finder_close(struct phrase_finder *);

#endif

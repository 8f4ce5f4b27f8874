/* The candidates of a search are the documents that have its words: all of them, or one with MATCH_ANY. Only
 * a phrase can keep a candidate from matching.
 *
 * The first pass counts the documents of each word. It reads the short posting lists, and leaves a word for
 * later if it has just one long list, since that knows its count. The second pass reads those lists, and
 * skips the parts in which no document can be a candidate any more. A filter may rule out documents between
 * the two. */
#ifndef CORACLE_SEARCH_CANDIDATES_H
#define CORACLE_SEARCH_CANDIDATES_H

#include "search/document_set.h"
#include "search/query_terms.h"

struct segment_candidates {
  struct bitmap documents;
  uint64_t unread_words; /* those that are left for the second pass */
  uint64_t joined_words; /* those that the segment also has as a part of one word; they are left too */
};

struct candidates {
  const struct index_version *version; /* not owned */
  const struct query_terms *terms;     /* not owned */
  const struct document_set *allowed;  /* if the caller sets this, the second pass leaves out all others */

  uint64_t
      documents_with[MATCH_SCORED_MAX]; /* after the first pass: in the whole version, without removed ones */
  uint64_t unread_n;                   /* after the first pass: the documents of the lists that it has left */
  struct segment_candidates *segments; /* after the second pass; owned */
  uint64_t n;                          /* after the second pass */

  size_t counted_n, found_n; /* each pass has finished so many segments */
  bool is_in_segment;
  size_t word;     /* of the first pass */
  size_t spelling; /* of a word in the second pass: 0 for itself, and then 1 + the number of a joined word */
  struct word_cursor cursor;
  struct posting_cursor long_list; /* the word's first list if that is long, and otherwise all zero */
  bool has_read_list;              /* the word has another list */
  struct bitmap live, removed;     /* of the current segment */
  struct bitmap marked;            /* documents of the current word */
};

/* The struct must be all zero. */
void candidates_open(struct candidates *, const struct index_version *, const struct query_terms *);
/* These make the first pass, and both passes. They return false if the budget ran out. */
bool candidates_count_words(struct candidates *, size_t *budget);
bool candidates_find(struct candidates *, size_t *budget);
size_t candidates_memory_bytes(const struct candidates *); /* without the struct itself */
void candidates_close(struct candidates *);

#endif

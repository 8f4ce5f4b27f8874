/* The terms of a search's words, and their posting lists in a segment. */
#ifndef CORACLE_SEARCH_QUERY_TERMS_H
#define CORACLE_SEARCH_QUERY_TERMS_H

#include "search/internal.h"
#include "search/wanted_terms.h"

struct query_terms {
  const struct match_query *query; /* not owned */
  struct stemmer stemmer;
  struct wanted_terms *words; /* with the compounds and joined words; owned */
};

/* The struct must be all zero. */
void query_terms_open(struct query_terms *, const struct match_query *, const struct search_declaration *,
                      size_t *budget);
size_t query_terms_memory_bytes(const struct query_terms *); /* without the struct itself */
void query_terms_close(struct query_terms *);

/* Goes through the lists of all terms that match one word. */
struct word_cursor {
  size_t range;        /* the number of the word's range that is being read */
  enum term_role role; /* of the list that was returned */
  bool is_open;
  struct term_cursor cursor;
};

static inline void word_cursor_rewind(struct word_cursor *c) {
  c->range = 0;
  c->is_open = false;
}
/* Returns the first list that the caller has not read to its end, or NULL if none is left. */
struct posting_cursor *word_cursor_list(struct word_cursor *, const struct query_terms *, size_t word,
                                        const struct segment *, size_t *budget);

#endif

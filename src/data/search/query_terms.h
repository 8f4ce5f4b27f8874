/* The terms of a search's words, and their posting lists in a segment. */
#ifndef CORACLE_SEARCH_QUERY_TERMS_H
#define CORACLE_SEARCH_QUERY_TERMS_H

#include "search/internal.h"
#include "search/match.h"

struct query_terms {
  const struct match_query *query; /* not owned */
  struct stemmer stemmer;
  struct word_terms words[MATCH_WORDS_MAX];
};

/* The struct must be all zero. */
void query_terms_open(struct query_terms *, const struct match_query *, const struct search_declaration *,
                      size_t *budget);
void query_terms_close(struct query_terms *);

/* Tells whether a term of a document matches term `number` of one of the query's words. */
static inline bool query_term_matches(const struct query_terms *t, size_t word, size_t number,
                                      const struct term *term) {
  const struct term *wanted = &t->words[word].all[number];
  const bool is_beginning = number == 0 && (t->query->beginnings >> word & 1) != 0;
  return (term->n == wanted->n || (is_beginning && term->n > wanted->n)) &&
         memcmp(term->text, wanted->text, wanted->n) == 0;
}

/* Goes through the lists of all terms that match one word. */
struct word_cursor {
  size_t term; /* the number of the word's term that is being read */
  bool is_open;
  struct term_cursor cursor;
};

static inline void word_cursor_rewind(struct word_cursor *c) {
  c->term = 0;
  c->is_open = false;
}
/* Returns the first list that the caller has not read to its end, or NULL if none is left. */
struct posting_cursor *word_cursor_list(struct word_cursor *, const struct query_terms *, size_t word,
                                        const struct segment *, size_t *budget);

#endif

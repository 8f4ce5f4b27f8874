/* The terms that one word or compound of a search matches, as ranges of a dictionary. */
#ifndef CORACLE_SEARCH_WANTED_TERMS_H
#define CORACLE_SEARCH_WANTED_TERMS_H

#include "search/match.h"

/* Has the terms from `first` to `last`, and all that begin with `last`. */
struct term_range {
  struct term first, last;
};

struct wanted_terms {
  enum word_kind kind;
  struct term typed;
  struct term_range ranges[WORD_TERMS_MAX + 1]; /* the stem's comes first; they may overlap */
  size_t ranges_n;
};

/* `number` counts the query's words, then its compounds, and then its joined words. */
void wanted_terms_find(struct wanted_terms *, const struct match_query *, size_t number, struct stemmer *,
                       size_t *budget);

/* Tells whether a term lies behind the range. The empty term of a cursor at its end does. */
static inline bool term_range_ends_before(const struct term_range *range, const struct term *term) {
  return term->n == 0 || memcmp(term->text, range->last.text, smaller_of(term->n, range->last.n)) > 0;
}

/* Tells whether a word with these terms matches. */
bool wanted_terms_match(const struct wanted_terms *, const struct word_terms *);

enum term_role {
  ROLE_TYPED, /* the form that was typed */
  ROLE_STEM,  /* the words with the wanted stem, except for the one that is spelled like it and came before */
  ROLE_OTHER,
};

/* The term is in the range with this number. */
enum term_role wanted_terms_role(const struct wanted_terms *, size_t range, const struct term *);

#endif

#include "search/query_terms.h"

#include "base/memory.h"

#include <stdlib.h>

void query_terms_open(struct query_terms *t, const struct match_query *query,
                      const struct search_declaration *declaration, size_t *budget) {
  t->query = query;
  t->stemmer.language = declaration->language;
  if (query->words_n > 0) t->words = memory_alloc(query_terms_memory_bytes(t));
  for (size_t i = 0; i < match_query_scored_n(query) + query->joined_n; i++)
    wanted_terms_find(&t->words[i], query, i, &t->stemmer, budget);
}

size_t query_terms_memory_bytes(const struct query_terms *t) {
  return (match_query_scored_n(t->query) + t->query->joined_n) * sizeof *t->words;
}

void query_terms_close(struct query_terms *t) {
  stemmer_close(&t->stemmer);
  free(t->words);
}

struct posting_cursor *word_cursor_list(struct word_cursor *c, const struct query_terms *t, size_t word,
                                        const struct segment *segment, size_t *budget) {
  enum { SEEK_UNITS = 256, TERM_UNITS = 8 };
  const struct wanted_terms *wanted = &t->words[word];
  for (; c->range < wanted->ranges_n; c->range++, c->is_open = false) {
    const struct term_range *range = &wanted->ranges[c->range];
    if (!c->is_open) {
      term_cursor_seek(&c->cursor, &segment->texts->dictionary, term_text(&range->first));
      budget_spend(budget, SEEK_UNITS);
      c->is_open = true;
    } else if (c->cursor.postings.count == 0) {
      term_cursor_next(&c->cursor);
      budget_spend(budget, TERM_UNITS);
    }
    if (term_range_ends_before(range, &c->cursor.term)) continue;
    c->role = wanted_terms_role(wanted, c->range, &c->cursor.term);
    return &c->cursor.postings;
  }
  return NULL;
}

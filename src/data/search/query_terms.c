#include "search/query_terms.h"

void query_terms_open(struct query_terms *t, const struct match_query *query,
                      const struct search_declaration *declaration, size_t *budget) {
  t->query = query;
  t->stemmer.language = declaration->language;
  for (size_t i = 0; i < query->words_n; i++)
    stemmer_find_terms(&t->stemmer, &query->words[i], &t->words[i], budget);
}

void query_terms_close(struct query_terms *t) {
  stemmer_close(&t->stemmer);
}

struct posting_cursor *word_cursor_list(struct word_cursor *c, const struct query_terms *t, size_t word,
                                        const struct segment *segment, size_t *budget) {
  enum { SEEK_UNITS = 256, TERM_UNITS = 8 };
  for (; c->term < t->words[word].n; c->term++, c->is_open = false) {
    if (!c->is_open) {
      term_cursor_seek(&c->cursor, &segment->texts->dictionary, term_text(&t->words[word].all[c->term]));
      budget_spend(budget, SEEK_UNITS);
      c->is_open = true;
    } else if (c->cursor.postings.count == 0) {
      term_cursor_next(&c->cursor);
      budget_spend(budget, TERM_UNITS);
    }
    if (query_term_matches(t, word, c->term, &c->cursor.term)) return &c->cursor.postings;
  }
  return NULL;
}

#include "search/candidates.h"

static bool needs_all_words(const struct candidates *c) {
  return c->terms->query->mode != MATCH_ANY && c->terms->query->words_n > 0;
}

static void find_live_documents(struct candidates *c, const struct segment *s, size_t *budget) {
  enum { PAGE_WORDS = SEGMENT_PAGE_RECORDS / 64, PAGE_UNITS = 16 };
  c->live = (struct bitmap){0};
  c->removed = (struct bitmap){0};
  memset(c->live.words, 0xff, s->documents_n / 64 * sizeof(uint64_t));
  if (s->documents_n % 64 > 0) c->live.words[s->documents_n / 64] = (UINT64_C(1) << s->documents_n % 64) - 1;
  budget_spend(budget, BITMAP_UNITS);
  if (s->removed_size == 0) return;
  for (uint32_t i = 0; 64 * i < s->documents_n; i++) {
    c->removed.words[i] = s->pages[i / PAGE_WORDS]->removed[i % PAGE_WORDS];
    c->live.words[i] &= ~c->removed.words[i];
  }
  budget_spend(budget, PAGE_UNITS * s->documents_n / SEGMENT_PAGE_RECORDS);
}

/* Marks the list's wanted documents, and some of its others. Returns false if the budget ran out. */
static bool mark_list(struct candidates *c, struct posting_cursor *list, const struct bitmap *wanted,
                      size_t *budget) {
  const unsigned bits = text_field_bits(c->version->declaration);
  const size_t units_max = *budget;
  struct posting_cursor p = *list;
  size_t units = 0;
  for (; p.count > 0 && units < units_max; posting_next_near(&p, wanted, bits, &units))
    bitmap_add(&c->marked, p.text >> bits);
  budget_spend(budget, units);
  *list = p;
  return p.count == 0;
}

/* Combines the word's marked documents with those of the words before it. */
static void apply_word(struct candidates *c, struct bitmap *documents) {
  if (needs_all_words(c))
    bitmap_intersect(documents, &c->marked);
  else
    bitmap_unite(documents, &c->marked);
}

static void end_word(struct candidates *c, size_t *budget) {
  word_cursor_rewind(&c->cursor);
  c->long_list = (struct posting_cursor){0};
  c->has_read_list = false;
  c->marked = (struct bitmap){0};
  budget_spend(budget, BITMAP_UNITS);
}

/* ---- The first pass ---- */

/* Returns false if the budget ran out. */
static bool count_word(struct candidates *c, const struct segment *segment, struct segment_candidates *own,
                       size_t *budget) {
  for (struct posting_cursor *list;
       (list = word_cursor_list(&c->cursor, c->terms, c->word, segment, budget)) != NULL;) {
    /* A long first list is put aside. If the word has no other list, most of it need not be read. */
    if (c->long_list.begin == NULL && !c->has_read_list && posting_list_is_long(list)) {
      c->long_list = *list;
      list->count = 0;
      continue;
    }
    c->has_read_list = true;
    if (!mark_list(c, list, &c->live, budget)) return false;
  }
  const bool decides = !match_query_only_scores(c->terms->query, c->word);
  /* A sole long list is left for the second pass. It knows its number of documents, so only the removed ones
   * are marked now, and subtracted. */
  const bool is_left = c->long_list.begin != NULL && !c->has_read_list;
  const struct bitmap *wanted = is_left ? &c->removed : &c->live;
  if (!mark_list(c, &c->long_list, wanted, budget)) return false;
  bitmap_intersect(&c->marked, wanted);
  if (is_left) {
    c->documents_with[c->word] += posting_list_documents(&c->long_list) - bitmap_count(&c->marked);
    if (decides) {
      c->unread_n += posting_list_documents(&c->long_list);
      own->unread_words |= UINT64_C(1) << c->word;
    }
  } else {
    c->documents_with[c->word] += bitmap_count(&c->marked);
    if (decides && (own->joined_words >> c->word & 1) == 0) apply_word(c, &own->documents);
  }
  end_word(c, budget);
  return true;
}

static uint64_t find_joined_words(struct candidates *c, const struct segment *segment, size_t *budget) {
  const struct match_query *q = c->terms->query;
  uint64_t words = 0;
  for (size_t i = 0; i < q->joined_n; i++) {
    /* The compound that was typed is such a term too, so this may name words in vain. */
    if (word_cursor_list(&c->cursor, c->terms, match_query_scored_n(q) + i, segment, budget) != NULL)
      words |= q->joined[i];
    word_cursor_rewind(&c->cursor);
  }
  return words & ~q->optional;
}

bool candidates_count_words(struct candidates *c, size_t *budget) {
  for (; c->counted_n < c->version->segments_n; c->counted_n++, c->is_in_segment = false) {
    const struct segment *segment = c->version->segments[c->counted_n];
    struct segment_candidates *own = &c->segments[c->counted_n];
    if (*budget == 0) return false;
    if (!c->is_in_segment) {
      find_live_documents(c, segment, budget);
      *own = (struct segment_candidates){0};
      own->joined_words = find_joined_words(c, segment, budget);
      own->unread_words = own->joined_words;
      if (needs_all_words(c)) own->documents = c->live;
      c->word = 0;
      c->is_in_segment = true;
    }
    for (; c->word < match_query_scored_n(c->terms->query); c->word++)
      if (*budget == 0 || !count_word(c, segment, own, budget)) return false;
  }
  return true;
}

/* ---- The second pass ---- */

static size_t rarest_word(const struct candidates *c, uint64_t words) {
  size_t rarest = (size_t)__builtin_ctzll(words);
  for (size_t word = rarest; word < c->terms->query->words_n; word++)
    if ((words >> word & 1) != 0 && c->documents_with[word] < c->documents_with[rarest]) rarest = word;
  return rarest;
}

/* Marks the wanted documents that have the word, or a joined word with it. Returns false if the budget ran
 * out. */
static bool mark_spellings(struct candidates *c, size_t word, const struct segment *segment,
                           const struct bitmap *wanted, size_t *budget) {
  const struct match_query *q = c->terms->query;
  const uint64_t bit = c->segments[c->found_n].joined_words & UINT64_C(1) << word;
  for (; c->spelling <= q->joined_n; c->spelling++, word_cursor_rewind(&c->cursor)) {
    if (c->spelling > 0 && (q->joined[c->spelling - 1] & bit) == 0) continue;
    const size_t number = c->spelling > 0 ? match_query_scored_n(q) + c->spelling - 1 : word;
    for (struct posting_cursor *list;
         (list = word_cursor_list(&c->cursor, c->terms, number, segment, budget)) != NULL;)
      if (!mark_list(c, list, wanted, budget)) return false;
  }
  c->spelling = 0;
  return true;
}

bool candidates_find(struct candidates *c, size_t *budget) {
  if (!candidates_count_words(c, budget)) return false;
  for (; c->found_n < c->version->segments_n; c->found_n++, c->is_in_segment = false) {
    const struct segment *segment = c->version->segments[c->found_n];
    struct segment_candidates *own = &c->segments[c->found_n];
    if (*budget == 0) return false;
    if (!c->is_in_segment) {
      if (c->allowed != NULL) {
        c->live = *document_set_bitmap(c->allowed, c->found_n);
        bitmap_intersect(&own->documents, &c->live);
      } else if (!needs_all_words(c)) {
        find_live_documents(c, segment, budget);
      }
      c->is_in_segment = true;
    }
    const struct bitmap *wanted = needs_all_words(c) ? &own->documents : &c->live;
    while (own->unread_words != 0 && bitmap_next(wanted, 0) < SEGMENT_DOCUMENTS_MAX) {
      const size_t word = rarest_word(c, own->unread_words);
      if (!mark_spellings(c, word, segment, wanted, budget)) return false;
      bitmap_intersect(&c->marked, wanted);
      apply_word(c, &own->documents);
      end_word(c, budget);
      own->unread_words &= ~(UINT64_C(1) << word);
    }
    c->n += bitmap_count(&own->documents);
    budget_spend(budget, BITMAP_UNITS);
  }
  return true;
}

/* ---- Memory ---- */

void candidates_open(struct candidates *c, const struct index_version *version,
                     const struct query_terms *terms) {
  c->version = version;
  c->terms = terms;
  if (version->segments_n > 0) c->segments = memory_alloc(candidates_memory_bytes(c));
}

size_t candidates_memory_bytes(const struct candidates *c) {
  return c->version->segments_n * sizeof *c->segments;
}

void candidates_close(struct candidates *c) {
  free(c->segments);
}

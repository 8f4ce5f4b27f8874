#include "search/ranking.h"

#include "base/memory.h"
#include "search/internal.h"

#include <stdlib.h>

#define BM25_K1 1.2F
#define BM25_B 0.75F

/* The results so far for one document of the current segment. */
struct accumulator {
  uint64_t words; /* the query's words that it has */
  float score;
  float frequency; /* of the current word */
};

/* Stemming takes most of the time of a search for phrases, so its results are cached. */
enum { CACHED_WORDS = 2048 };
struct cached_word {
  uint64_t matched; /* the query's words that it matches */
  uint8_t n;
  char text[23];
};

/* A score depends on how many documents have each word, so the segments are read twice. A cursor brings these
 * statistics with it, and its ranking starts with the second pass. */
enum pass { PASS_COUNTING, PASS_SCORING };

struct ranking {
  const struct index_version *version;
  const struct match_query *query;
  struct stemmer stemmer;
  struct word_terms terms[MATCH_WORDS_MAX];
  uint64_t documents_with[MATCH_WORDS_MAX];
  struct ranking_statistics statistics;
  struct score_range wanted;

  size_t segment, word, term; /* the numbers of those that are being read */
  enum pass pass;
  bool has_cursor;
  struct term_cursor cursor;

  size_t capacity;                  /* of the three arrays, which are owned */
  struct accumulator *accumulators; /* all zero, except for the documents in the two lists */
  uint16_t *found;                  /* the documents that have the current word */
  uint16_t *candidates;             /* the documents that have a score */
  size_t found_n, candidates_n;

  bool is_reading_text; /* the last candidate is being searched for phrases */
  struct document_words text;
  uint64_t reached;          /* the words up to which a phrase matches at this point of the text */
  uint64_t completed;        /* the last words of the phrases that were found */
  struct cached_word *cache; /* owned; NULL without phrases */
};

/* Tells whether a term of a document matches term `number` of one of the query's words. */
static bool term_matches(const struct ranking *r, size_t word, size_t number, const struct term *term) {
  const struct term *wanted = &r->terms[word].all[number];
  const bool is_beginning = number == 0 && (r->query->beginnings >> word & 1) != 0;
  return (term->n == wanted->n || (is_beginning && term->n > wanted->n)) &&
         memcmp(term->text, wanted->text, wanted->n) == 0;
}

/* ---- Scores ---- */

/* Returns ln(x) for x >= 1. The last digit of log() differs between C libraries. */
static double natural_logarithm(double x) {
  const double ln_2 = 0.6931471805599453;
  double sum = 0;
  while (x > 2) {
    x /= 2;
    sum += ln_2;
  }
  const double ratio = (x - 1) / (x + 1); /* ln(x) = 2 artanh(ratio), and ratio <= 1/3 */
  double power = ratio;
  for (int exponent = 1; exponent < 24; exponent += 2) {
    sum += 2 * power / exponent;
    power *= ratio * ratio;
  }
  return sum;
}

static void compute_statistics(struct ranking *r) {
  const struct index_version *v = r->version;
  struct ranking_statistics *s = &r->statistics;
  for (size_t word = 0; word < r->query->words_n; word++) {
    const double n = (double)r->documents_with[word];
    s->values[s->n++] = (float)natural_logarithm(1 + ((double)v->documents - n + 0.5) / (n + 0.5));
  }
  for (size_t field = 0; field < v->declaration->paths.n; field++)
    s->values[s->n++] = v->texts[field] > 0 ? (float)v->words[field] / (float)v->texts[field] : 1;
}

/* Returns the words before `word` that a match must have. */
static uint64_t required_before(const struct ranking *r, size_t word) {
  if (r->query->mode == MATCH_ANY || word == 0) return 0;
  return UINT64_MAX >> (MATCH_WORDS_MAX - word);
}

/* Reads the postings of the cursor's term. A word's frequency is that of its most frequent term, since a sum
 * would count a word and its stem twice. Returns false if the budget ran out. */
static bool read_postings(struct ranking *r, const struct segment *segment, size_t *budget) {
  enum { POSTING_UNITS = 3 };
  const struct search_declaration *declaration = r->version->declaration;
  const unsigned bits = text_field_bits(declaration);
  const float *averages = r->statistics.values + r->query->words_n;
  const uint64_t required = required_before(r, r->word);
  struct posting_cursor p = r->cursor.postings;
  size_t units = 0;
  for (; p.count > 0 && units < *budget; units += POSTING_UNITS) {
    const uint32_t document = p.text >> bits;
    struct accumulator *a = &r->accumulators[document];
    float frequency = 0;
    if (r->pass == PASS_COUNTING) {
      frequency = 1;
      posting_next(&p);
    } else if ((a->words & required) != required) {
      posting_next(&p);
    } else {
      const uint32_t *lengths = segment_lengths(segment, document, declaration->paths.n);
      for (; p.count > 0 && p.text >> bits == document; posting_next(&p), units += POSTING_UNITS) {
        const uint32_t field = p.text - (document << bits);
        frequency += (float)declaration->weights[field] * (float)p.count /
                     (1 - BM25_B + BM25_B * (float)lengths[field] / averages[field]);
      }
    }
    if (frequency <= a->frequency) continue;
    if (a->frequency == 0) r->found[r->found_n++] = (uint16_t)document;
    a->frequency = frequency;
  }
  budget_spend(budget, units);
  r->cursor.postings = p;
  return p.count == 0;
}

/* Counts or scores the segment's documents that have the current word, and goes to the next word. */
static void read_word(struct ranking *r, const struct segment *segment, size_t *budget) {
  enum { SEEK_UNITS = 256, TERM_UNITS = 8, FOUND_UNITS = 2 };
  for (const struct word_terms *terms = &r->terms[r->word]; r->term < terms->n; r->term++) {
    if (!r->has_cursor) {
      term_cursor_seek(&r->cursor, &segment->texts->dictionary, term_text(&terms->all[r->term]));
      budget_spend(budget, SEEK_UNITS);
      r->has_cursor = true;
    }
    for (; term_matches(r, r->word, r->term, &r->cursor.term); term_cursor_next(&r->cursor)) {
      if (!read_postings(r, segment, budget)) return;
      budget_spend(budget, TERM_UNITS);
    }
    r->has_cursor = false;
  }

  const bool is_scoring = r->pass == PASS_SCORING;
  for (const uint16_t *document = r->found; document < r->found + r->found_n; document++) {
    struct accumulator *a = &r->accumulators[*document];
    const float frequency = a->frequency;
    a->frequency = 0;
    if (segment->removed_size > 0 && segment_record(segment, *document) == NULL) continue;
    if (!is_scoring) {
      r->documents_with[r->word]++;
      continue;
    }
    if (a->words == 0) r->candidates[r->candidates_n++] = *document;
    a->words |= UINT64_C(1) << r->word;
    a->score += r->statistics.values[r->word] * frequency / (frequency + BM25_K1);
  }
  budget_spend(budget, FOUND_UNITS * r->found_n);
  r->word++;
  if (is_scoring && r->found_n == 0 && r->query->mode != MATCH_ANY) r->word = r->query->words_n;
  r->term = r->found_n = 0;
}

/* ---- Phrases ---- */

/* Returns the words of the query's phrases that a word of a document matches. */
static uint64_t match_word(struct ranking *r, const struct word *word, size_t *budget) {
  size_t hash = 0;
  for (size_t i = 0; i < word->n; i++) hash = 31 * hash + (uint8_t)word->text[i];
  struct cached_word *cached = &r->cache[hash % CACHED_WORDS];
  budget_spend(budget, word->n);
  if (cached->n == word->n && memcmp(cached->text, word->text, word->n) == 0) return cached->matched;

  struct word_terms terms;
  uint64_t matched = 0;
  stemmer_find_terms(&r->stemmer, word, &terms, budget);
  for (size_t i = 0; i < r->query->words_n; i++)
    for (size_t wanted = 0; wanted < r->terms[i].n; wanted++)
      for (size_t own = 0; own < terms.n; own++)
        matched |= (uint64_t)term_matches(r, i, wanted, &terms.all[own]) << i;
  budget_spend(budget, 2 * terms.n * r->query->words_n);
  matched &= r->query->in_phrases;
  if (word->n <= sizeof cached->text) {
    *cached = (struct cached_word){.matched = matched, .n = (uint8_t)word->n};
    memcpy(cached->text, word->text, word->n);
  }
  return matched;
}

static bool has_words_of_a_phrase(const struct match_query *q, uint64_t words) {
  for (uint64_t reached = words & q->phrase_starts; reached != 0; reached = reached << 1 & words)
    if ((reached & q->phrase_ends) != 0) return true;
  return false;
}

enum candidate_result { CANDIDATE_MORE, CANDIDATE_MATCHES, CANDIDATE_FAILS };

/* Decides by the document's words if it can. Otherwise it looks for all phrases at once, with the shift-and
 * algorithm. */
static enum candidate_result check_candidate(struct ranking *r, const struct store_record *record,
                                             uint64_t words, size_t *budget) {
  const struct match_query *q = r->query;
  if (!r->is_reading_text) {
    const uint64_t required = required_before(r, q->words_n);
    if ((words & required) != required) return CANDIDATE_FAILS;
    if (q->in_phrases == 0 || (q->mode == MATCH_ANY && (words & ~q->in_phrases) != 0))
      return CANDIDATE_MATCHES;
    if (!has_words_of_a_phrase(q, words)) return CANDIDATE_FAILS;
    document_words_begin(&r->text, r->version->declaration, store_record_body(record));
    r->completed = 0;
  }
  for (enum token_result result; (result = document_words_next(&r->text, budget)) != TOKEN_END;) {
    if (result == TOKEN_MORE) return CANDIDATE_MORE;
    if (r->text.position == 1) r->reached = 0;
    r->reached = (r->reached << 1 | q->phrase_starts) & match_word(r, &r->text.tokenizer.word, budget);
    r->completed |= r->reached & q->phrase_ends;
    if (r->completed == q->phrase_ends || (q->mode == MATCH_ANY && r->completed != 0))
      return CANDIDATE_MATCHES;
  }
  return CANDIDATE_FAILS;
}

static void prefetch_candidate(const struct ranking *r, uint16_t document) {
  enum { LINE_BYTES = 64, LINES = 8 };
  if (!has_words_of_a_phrase(r->query, r->accumulators[document].words)) return;
  const char *record = (const char *)segment_record(r->version->segments[r->segment], document);
  for (size_t i = 0; i < LINES; i++) __builtin_prefetch(record + i * LINE_BYTES);
}

/* ---- Reading the matches ---- */

/* Returns the last candidate if it matches. It stays in the list until that is decided. */
static const struct store_record *take_candidate(struct ranking *r, float *score, size_t *budget) {
  enum { CANDIDATE_UNITS = 4 };
  const uint16_t document = r->candidates[r->candidates_n - 1];
  const struct store_record *record = segment_record(r->version->segments[r->segment], document);
  struct accumulator *a = &r->accumulators[document];
  enum candidate_result result = CANDIDATE_FAILS;
  if (a->score >= r->wanted.least && a->score <= r->wanted.most) {
    if (r->query->in_phrases != 0 && r->candidates_n > 1)
      prefetch_candidate(r, r->candidates[r->candidates_n - 2]);
    result = check_candidate(r, record, a->words, budget);
  }
  budget_spend(budget, CANDIDATE_UNITS);
  r->is_reading_text = result == CANDIDATE_MORE;
  if (r->is_reading_text) return NULL;
  *score = a->score;
  *a = (struct accumulator){0};
  r->candidates_n--;
  return result == CANDIDATE_MATCHES ? record : NULL;
}

const struct store_record *ranking_next(struct ranking *r, float *score, size_t *budget) {
  const struct store_record *match = NULL;
  while (match == NULL && *budget > 0 && !ranking_is_at_end(r)) {
    if (r->segment == r->version->segments_n) {
      compute_statistics(r);
      r->pass = PASS_SCORING;
      r->segment = 0;
    } else if (r->word < r->query->words_n) {
      read_word(r, r->version->segments[r->segment], budget);
    } else if (r->candidates_n > 0) {
      match = take_candidate(r, score, budget);
    } else {
      r->segment++;
      r->word = 0;
    }
  }
  return match;
}

void ranking_limit_scores(struct ranking *r, struct score_range wanted) {
  r->wanted = wanted;
}

bool ranking_is_at_end(const struct ranking *r) {
  return r->pass == PASS_SCORING && r->segment == r->version->segments_n;
}

void ranking_rewind(struct ranking *r) {
  memset(r->accumulators, 0, r->capacity * sizeof *r->accumulators);
  memset(r->documents_with, 0, sizeof r->documents_with);
  r->segment = r->word = r->term = r->found_n = r->candidates_n = 0;
  r->has_cursor = r->is_reading_text = false;
}

struct ranking *ranking_new(const struct index_version *version, const struct match_query *query,
                            const struct ranking_statistics *earlier, size_t *budget) {
  enum { CLEARED_PER_UNIT = 64 };
  if (earlier->n > 0 && earlier->n != query->words_n + version->declaration->paths.n) return NULL;
  struct ranking *r = memory_zalloc(sizeof *r);
  r->version = version;
  r->query = query;
  r->statistics = *earlier;
  r->pass = earlier->n > 0 ? PASS_SCORING : PASS_COUNTING;
  r->wanted = ALL_SCORES;
  r->stemmer.language = version->declaration->language;
  for (size_t i = 0; i < query->words_n; i++)
    stemmer_find_terms(&r->stemmer, &query->words[i], &r->terms[i], budget);
  r->capacity = 1;
  for (size_t i = 0; i < version->segments_n; i++)
    if (version->segments[i]->documents_n > r->capacity) r->capacity = version->segments[i]->documents_n;
  r->accumulators = memory_zalloc(r->capacity * sizeof *r->accumulators);
  r->found = memory_alloc(r->capacity * sizeof *r->found);
  r->candidates = memory_alloc(r->capacity * sizeof *r->candidates);
  if (query->in_phrases != 0) r->cache = memory_zalloc(CACHED_WORDS * sizeof *r->cache);
  budget_spend(budget, ranking_memory_bytes(r) / CLEARED_PER_UNIT);
  return r;
}

size_t ranking_memory_bytes(const struct ranking *r) {
  if (r == NULL) return 0;
  return sizeof *r + r->capacity * (sizeof *r->accumulators + sizeof *r->found + sizeof *r->candidates) +
         (r->cache != NULL ? CACHED_WORDS * sizeof *r->cache : 0);
}

void ranking_free(struct ranking *r) {
  if (r == NULL) return;
  stemmer_close(&r->stemmer);
  document_words_close(&r->text);
  free(r->accumulators);
  free(r->found);
  free(r->candidates);
  free(r->cache);
  free(r);
}

const struct ranking_statistics *ranking_statistics_of(const struct ranking *r) {
  return &r->statistics;
}

#include "search/ranking.h"

#include "base/memory.h"
#include "search/candidates.h"
#include "search/phrases.h"

#include <stdlib.h>

#define BM25_K1 1.2F
#define BM25_B 0.75F
/* Only the typed form of a word earns this share of its score. In a question, the form matters little. */
#define TYPED_SHARE 0.5F
#define TYPED_SHARE_ANY 0.15F
/* For a field that is just the search's text. A larger factor would outdo the weights of other fields. */
#define WHOLE_FIELD_FACTOR 1.5F
/* For a match that needs a joined word. No other score is as small, even in the largest collection. */
#define JOINED_FACTOR 0x1p-80F

/* The results so far for one document of the current segment. */
struct accumulator {
  uint64_t words; /* the query's words that it has */
  float score;
  float frequency;       /* of the current word */
  float typed_frequency; /* of the form in which that was typed */
  uint32_t whole_n;      /* so many first words are, as typed, in a field of the search's length */
};

struct ranking {
  const struct index_version *version;
  const struct match_query *query;
  struct query_terms terms;
  struct candidates candidates;
  struct phrase_finder phrases;
  bool has_statistics;
  struct ranking_statistics statistics;
  struct ranking_use use;

  enum { STAGE_FINDING, STAGE_BETWEEN_SEGMENTS, STAGE_SCORING, STAGE_LISTING } stage;
  size_t segment, word; /* the numbers of those that are being read */
  struct word_cursor cursor;

  size_t capacity;                  /* of the three arrays, which are owned */
  struct accumulator *accumulators; /* by document; only those of the candidates are set */
  uint16_t *found;                  /* the candidates that have the current word */
  uint16_t *listed; /* the segment's candidates that are still to be checked, from the last on */
  size_t found_n, listed_n;
};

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
  for (size_t word = 0; word < match_query_scored_n(r->query); word++) {
    const double n = (double)r->candidates.documents_with[word];
    s->values[s->n++] = (float)natural_logarithm(1 + ((double)v->documents - n + 0.5) / (n + 0.5));
  }
  for (size_t field = 0; field < v->declaration->paths.n; field++)
    s->values[s->n++] = v->texts[field] > 0 ? (float)v->words[field] / (float)v->texts[field] : 1;
}

/* Reads the postings of one term. The two terms with the letters of a word's stem add up. Of the others the
 * most frequent one counts, since a sum would count a word and its stem twice. Returns false if the budget
 * ran out. */
static bool read_postings(struct ranking *r, const struct segment *segment, struct posting_cursor *list,
                          size_t *budget) {
  enum { POSTING_UNITS = 6 };
  const struct search_declaration *declaration = r->version->declaration;
  const unsigned bits = text_field_bits(declaration);
  const float *averages = r->statistics.values + match_query_scored_n(r->query);
  const struct bitmap *candidates = &r->candidates.segments[r->segment].documents;
  const enum term_role role = r->cursor.role;
  struct posting_cursor p = *list;
  size_t units = 0;
  while (p.count > 0 && units < *budget) {
    const uint32_t document = p.text >> bits;
    if (!bitmap_has(candidates, document)) {
      posting_next_near(&p, candidates, bits, &units);
      continue;
    }
    const uint32_t *lengths = segment_lengths(segment, document, declaration->paths.n);
    /* The document has a posting for each field with the term. As in BM25F, each count is weighted, and
     * scaled by the field's length relative to its average. */
    float frequency = 0;
    bool is_whole = false;
    for (; p.count > 0 && p.text >> bits == document; posting_next(&p)) {
      units += POSTING_UNITS;
      const uint32_t field = p.text - (document << bits);
      is_whole |= lengths[field] == r->query->length;
      frequency += (float)declaration->weights[field] * (float)p.count /
                   (1 - BM25_B + BM25_B * (float)lengths[field] / averages[field]);
    }
    struct accumulator *a = &r->accumulators[document];
    if (role == ROLE_TYPED && frequency > a->typed_frequency) a->typed_frequency = frequency;
    if (role == ROLE_TYPED && is_whole && a->whole_n == r->word) a->whole_n++;
    if (role == ROLE_STEM) frequency += a->frequency;
    if (frequency <= a->frequency) continue;
    /* Only the first of the word's terms that the document has adds it to the list. */
    if (a->frequency == 0) r->found[r->found_n++] = (uint16_t)document;
    a->frequency = frequency;
  }
  budget_spend(budget, units);
  *list = p;
  return p.count == 0;
}

static float saturate(float frequency) {
  return frequency / (frequency + BM25_K1);
}

static void rank_joined_matches_last(struct ranking *r, size_t *budget) {
  const struct match_query *q = r->query;
  const uint64_t needed = UINT64_MAX >> (64 - q->words_n) & ~q->optional;
  for (size_t i = 0; i < r->listed_n; i++) {
    struct accumulator *a = &r->accumulators[r->listed[i]];
    if (q->mode == MATCH_ANY ? a->words == 0 : (needed & ~a->words) != 0)
      a->score = (1 + a->score) * JOINED_FACTOR;
  }
  budget_spend(budget, r->listed_n);
}

/* Scores the segment's candidates that have the current word, and goes to the next word. */
static void read_word(struct ranking *r, const struct segment *segment, size_t *budget) {
  enum { FOUND_UNITS = 2 };
  for (struct posting_cursor *list;
       (list = word_cursor_list(&r->cursor, &r->terms, r->word, segment, budget)) != NULL;)
    if (!read_postings(r, segment, list, budget)) return;

  const size_t scored_n = match_query_scored_n(r->query);
  const float idf = r->statistics.values[r->word];
  const float share = r->query->mode == MATCH_ANY ? TYPED_SHARE_ANY : TYPED_SHARE;
  const uint64_t bit = r->word < r->query->words_n ? UINT64_C(1) << r->word : 0;
  for (const uint16_t *document = r->found; document < r->found + r->found_n; document++) {
    struct accumulator *a = &r->accumulators[*document];
    a->words |= bit;
    a->score += idf * ((1 - share) * saturate(a->frequency) + share * saturate(a->typed_frequency));
    if (a->whole_n == scored_n) a->score *= WHOLE_FIELD_FACTOR;
    a->frequency = 0;
    a->typed_frequency = 0;
  }
  budget_spend(budget, FOUND_UNITS * r->found_n);
  word_cursor_rewind(&r->cursor);
  r->found_n = 0;
  if (++r->word < scored_n) return;
  if (r->candidates.segments[r->segment].joined_words != 0) rank_joined_matches_last(r, budget);
  r->stage = STAGE_LISTING;
}

/* ---- Reading the matches ---- */

/* With MATCH_ANY, only the postings tell whether a candidate needs a phrase. */
static bool needs_words(const struct match_query *query) {
  return query->mode == MATCH_ANY && query->in_phrases != 0;
}

static bool reads_postings(const struct ranking *r) {
  return !r->use.is_unscored || needs_words(r->query);
}

static void begin_segment(struct ranking *r, size_t *budget) {
  enum { LISTED_UNITS = 2 };
  struct bitmap *candidates = &r->candidates.segments[r->segment].documents;
  if (r->candidates.allowed != NULL)
    bitmap_intersect(candidates, document_set_bitmap(r->candidates.allowed, r->segment));
  for (size_t i = 0; i < BITMAP_WORDS; i++)
    for (uint64_t rest = candidates->words[i]; rest != 0; rest &= rest - 1)
      r->listed[r->listed_n++] = (uint16_t)(64 * i + (size_t)__builtin_ctzll(rest));
  budget_spend(budget, BITMAP_UNITS + LISTED_UNITS * r->listed_n);
  r->stage = r->listed_n > 0 && reads_postings(r) ? STAGE_SCORING : STAGE_LISTING;
  r->word = 0;
  for (size_t i = 0; r->stage == STAGE_SCORING && i < r->listed_n; i++)
    r->accumulators[r->listed[i]] = (struct accumulator){0};
}

static bool has_wanted_score(const struct ranking *r, uint16_t document) {
  if (r->use.is_unscored) return true;
  const float score = r->accumulators[document].score;
  return score >= r->use.scores.least && score <= r->use.scores.most;
}

static bool is_allowed(const struct ranking *r, uint16_t document) {
  const struct document_set *allowed = r->candidates.allowed;
  if (allowed != NULL) return bitmap_has(document_set_bitmap(allowed, r->segment), document);
  return r->use.rules_out == NULL ||
         !r->use.rules_out(r->use.argument, segment_record(r->version->segments[r->segment], document));
}

/* Begins to load a later candidate's record, and the pointer to a still later one. */
static inline __attribute__((always_inline)) void prefetch_candidates(const struct ranking *r,
                                                                      const struct segment *segment) {
  enum { LINE_BYTES = 64, LINES = 6, AHEAD = 4, POINTERS_AHEAD = 12 };
  if (r->listed_n > POINTERS_AHEAD) {
    const uint16_t document = r->listed[r->listed_n - 1 - POINTERS_AHEAD];
    __builtin_prefetch(
        &segment->pages[document / SEGMENT_PAGE_RECORDS]->records[document % SEGMENT_PAGE_RECORDS]);
  }
  if (r->listed_n <= AHEAD || !has_wanted_score(r, r->listed[r->listed_n - 1 - AHEAD])) return;
  const char *record = (const char *)segment_record(segment, r->listed[r->listed_n - 1 - AHEAD]);
  __builtin_prefetch(record);
  if (!r->use.reads_documents && r->query->in_phrases == 0) return;
  for (size_t i = 1; i < LINES; i++) __builtin_prefetch(record + i * LINE_BYTES);
}

/* Returns the last listed candidate if it matches. It stays in the list until that is decided. */
static const struct store_record *take_candidate(struct ranking *r, float *score, size_t *budget) {
  enum { CANDIDATE_UNITS = 4 };
  const struct segment *segment = r->version->segments[r->segment];
  const uint16_t document = r->listed[r->listed_n - 1];
  const struct store_record *record = NULL;
  if (r->use.reads_documents || r->use.rules_out != NULL || r->query->in_phrases != 0)
    prefetch_candidates(r, segment);
  if (has_wanted_score(r, document) && is_allowed(r, document)) {
    record = segment_record(segment, document);
    const uint64_t words = needs_words(r->query) ? r->accumulators[document].words : UINT64_MAX;
    const enum match_verdict verdict = phrase_finder_check(&r->phrases, record, words, budget);
    if (verdict == VERDICT_MORE) return NULL;
    if (verdict == VERDICT_FAILS) record = NULL;
    *score = r->use.is_unscored ? 0 : r->accumulators[document].score;
  }
  r->phrases.is_reading = false;
  r->listed_n--;
  budget_spend(budget, CANDIDATE_UNITS);
  return record;
}

const struct store_record *ranking_next(struct ranking *r, float *score, size_t *budget) {
  const struct store_record *match = NULL;
  while (match == NULL && *budget > 0 && !ranking_is_at_end(r)) {
    if (r->stage == STAGE_FINDING) {
      ranking_find_candidates(r, budget);
    } else if (r->stage == STAGE_BETWEEN_SEGMENTS) {
      begin_segment(r, budget);
    } else if (r->stage == STAGE_SCORING) {
      read_word(r, r->version->segments[r->segment], budget);
    } else if (r->listed_n > 0) {
      match = take_candidate(r, score, budget);
    } else {
      r->segment++;
      r->stage = STAGE_BETWEEN_SEGMENTS;
    }
  }
  return match;
}

bool ranking_is_at_end(const struct ranking *r) {
  return r->stage != STAGE_FINDING && r->segment == r->version->segments_n;
}

void ranking_rewind(struct ranking *r) {
  if (r->stage != STAGE_FINDING) r->stage = STAGE_BETWEEN_SEGMENTS;
  r->segment = 0;
  r->found_n = 0;
  r->listed_n = 0;
  word_cursor_rewind(&r->cursor);
  r->phrases.is_reading = false;
}

/* ---- For the planner ---- */

bool ranking_count_words(struct ranking *r, size_t *budget) {
  return candidates_count_words(&r->candidates, budget);
}

bool ranking_find_candidates(struct ranking *r, size_t *budget) {
  if (r->stage != STAGE_FINDING) return true;
  if (!candidates_find(&r->candidates, budget)) return false;
  if (!r->has_statistics) compute_statistics(r);
  r->stage = STAGE_BETWEEN_SEGMENTS;
  return true;
}

struct ranking_counts ranking_counts(const struct ranking *r) {
  return (struct ranking_counts){r->candidates.unread_n, r->candidates.n, r->phrases.texts_n};
}

uint64_t ranking_estimate_candidates(const struct ranking *r) {
  uint64_t least = UINT64_MAX, most = 0;
  for (size_t word = 0; word < r->query->words_n; word++) {
    const uint64_t n = r->candidates.documents_with[word];
    if (!match_query_only_scores(r->query, word)) least = smaller_of(least, n);
    if (n > most) most = n;
  }
  return r->query->mode == MATCH_ANY ? most : smaller_of(least, most);
}

void ranking_allow_only(struct ranking *r, const struct document_set *allowed) {
  r->candidates.allowed = allowed;
}

void ranking_set_use(struct ranking *r, struct ranking_use use) {
  r->use = use;
}

enum match_verdict ranking_check(struct ranking *r, const struct store_record *record, size_t *budget) {
  enum { LOCATE_UNITS = 64 };
  assert(r->stage != STAGE_FINDING && !needs_words(r->query));
  if (!r->phrases.is_reading) {
    struct document_location at;
    budget_spend(budget, LOCATE_UNITS);
    if (!index_version_locate(r->version, record, &at)) return VERDICT_UNKNOWN;
    if (!bitmap_has(&r->candidates.segments[at.segment].documents, at.document)) return VERDICT_FAILS;
  }
  return phrase_finder_check(&r->phrases, record, UINT64_MAX, budget);
}

/* ---- Memory ---- */

struct ranking *ranking_new(const struct index_version *version, const struct match_query *query,
                            const struct ranking_statistics *earlier, size_t *budget) {
  enum { CLEARED_PER_UNIT = 64 };
  if (earlier->n > 0 && earlier->n != match_query_scored_n(query) + version->declaration->paths.n)
    return NULL;
  struct ranking *r = memory_zalloc(sizeof *r);
  r->version = version;
  r->query = query;
  r->statistics = *earlier;
  r->has_statistics = earlier->n > 0;
  r->use.scores = ALL_SCORES;
  query_terms_open(&r->terms, query, version->declaration, budget);
  candidates_open(&r->candidates, version, &r->terms);
  r->phrases.terms = &r->terms;
  r->phrases.declaration = version->declaration;
  r->capacity = 1;
  for (size_t i = 0; i < version->segments_n; i++)
    if (version->segments[i]->documents_n > r->capacity) r->capacity = version->segments[i]->documents_n;
  r->accumulators = memory_alloc(r->capacity * sizeof *r->accumulators);
  r->found = memory_alloc(r->capacity * sizeof *r->found);
  r->listed = memory_alloc(r->capacity * sizeof *r->listed);
  budget_spend(budget, ranking_memory_bytes(r) / CLEARED_PER_UNIT);
  return r;
}

size_t ranking_memory_bytes(const struct ranking *r) {
  if (r == NULL) return 0;
  return sizeof *r + r->capacity * (sizeof *r->accumulators + sizeof *r->found + sizeof *r->listed) +
         query_terms_memory_bytes(&r->terms) + candidates_memory_bytes(&r->candidates) +
         phrase_finder_memory_bytes(&r->phrases);
}

void ranking_free(struct ranking *r) {
  if (r == NULL) return;
  query_terms_close(&r->terms);
  candidates_close(&r->candidates);
  phrase_finder_close(&r->phrases);
  free(r->accumulators);
  free(r->found);
  free(r->listed);
  free(r);
}

const struct ranking_statistics *ranking_statistics_of(const struct ranking *r) {
  return &r->statistics;
}

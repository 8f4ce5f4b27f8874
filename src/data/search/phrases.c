#include "search/phrases.h"

#include "base/memory.h"

#include <stdlib.h>

/* Stemming takes most of the time of a search for phrases, so its results are cached. */
enum { CACHED_WORDS = 2048 };
struct cached_word {
  uint64_t matched; /* the query's words that it matches */
  uint8_t n;
  char text[23];
};

static uint64_t initial_bit(uint8_t ascii) {
  return UINT64_C(1) << (ascii | 0x20U) % 64; /* a word keeps its capital I */
}

/* Returns a bit for each ASCII letter or digit with which a word of a phrase can begin. Folding keeps such a
 * first character, and so does the English stemmer. Some others remove prefixes. */
static uint64_t find_initials(const struct phrase_finder *f) {
  const struct match_query *q = f->terms->query;
  const char *language = f->declaration->language;
  uint64_t initials = language == NULL || strcmp(language, "english") == 0 ? 0 : UINT64_MAX;
  for (size_t i = 0; i < q->words_n; i++) {
    const uint8_t first = (uint8_t)q->words[i].text[0];
    if ((q->in_phrases >> i & 1) != 0) initials |= first < 0x80 ? initial_bit(first) : UINT64_MAX;
  }
  return initials;
}

/* Returns the words of the query's phrases that a word of a document matches. */
static uint64_t match_word(struct phrase_finder *f, const struct word *word, size_t *budget) {
  const uint8_t first = (uint8_t)word->text[0];
  if (first < 0x80 && (f->initials & initial_bit(first)) == 0) return 0;
  size_t hash = 0;
  for (size_t i = 0; i < word->n; i++) hash = 31 * hash + (uint8_t)word->text[i];
  struct cached_word *cached = &f->cache[hash % CACHED_WORDS];
  budget_spend(budget, word->n);
  if (cached->n == word->n && memcmp(cached->text, word->text, word->n) == 0) return cached->matched;

  struct word_terms terms;
  uint64_t matched = 0;
  stemmer_find_terms(&f->terms->stemmer, word, &terms, budget);
  for (size_t i = 0; i < f->terms->query->words_n; i++)
    matched |= (uint64_t)wanted_terms_match(&f->terms->words[i], &terms) << i;
  budget_spend(budget, 4 * terms.n * f->terms->query->words_n);
  matched &= f->terms->query->in_phrases;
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

/* Decides by the document's words if it can. Otherwise it looks for all phrases at once, with the shift-and
 * algorithm. */
enum match_verdict phrase_finder_check(struct phrase_finder *f, const struct store_record *record,
                                       uint64_t words, size_t *budget) {
  enum { CLEARED_PER_UNIT = 64 };
  const struct match_query *q = f->terms->query;
  if (!f->is_reading) {
    /* With MATCH_ANY, one word outside the phrases is enough. */
    if (q->in_phrases == 0 || (q->mode == MATCH_ANY && (words & ~q->in_phrases) != 0)) return VERDICT_MATCHES;
    if (!has_words_of_a_phrase(q, words)) return VERDICT_FAILS;
    if (f->cache == NULL) {
      f->initials = find_initials(f);
      f->cache = memory_zalloc(CACHED_WORDS * sizeof *f->cache);
      budget_spend(budget, phrase_finder_memory_bytes(f) / CLEARED_PER_UNIT);
    }
    document_words_begin(&f->text, f->declaration, store_record_body(record));
    f->completed = 0;
    f->texts_n++;
  }
  enum token_result result;
  while ((result = document_words_next(&f->text, budget)) == TOKEN_WORD) {
    if (f->text.tokenizer.word.kind == WORD_COMPOUND) continue;
    /* A phrase cannot continue from one string into the next. */
    if (f->text.position == 1) f->reached = 0;
    /* Bit i is set if the text so far ends with a phrase's words up to the query's word i. */
    f->reached = (f->reached << 1 | q->phrase_starts) & match_word(f, &f->text.tokenizer.word, budget);
    f->completed |= f->reached & q->phrase_ends;
    if (f->completed == q->phrase_ends || (q->mode == MATCH_ANY && f->completed != 0)) break;
  }
  f->is_reading = result == TOKEN_MORE;
  if (f->is_reading) return VERDICT_MORE;
  /* The loop stops at a word only if the needed phrases are complete. */
  return result == TOKEN_WORD ? VERDICT_MATCHES : VERDICT_FAILS;
}

size_t phrase_finder_memory_bytes(const struct phrase_finder *f) {
  return f->cache != NULL ? CACHED_WORDS * sizeof *f->cache : 0;
}

void phrase_finder_close(struct phrase_finder *f) {
  document_words_close(&f->text);
  free(f->cache);
}

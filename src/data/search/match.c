#include "search/match.h"

/* Takes the text before the next quote off *rest, and the quote too. Returns false if there is no quote. */
static bool take_until_quote(struct slice *rest, struct slice *before) {
  /* Phones replace the plain quote with that of their language. */
  static const char *const quotes[] = {"\"", "“", "”", "„", "«", "»"};
  for (*before = (struct slice){rest->at, 0}; rest->n > 0; before->n++, rest->at++, rest->n--) {
    for (size_t i = 0; i < sizeof quotes / sizeof *quotes; i++) {
      if (rest->at[0] != quotes[i][0]) continue;
      const size_t n = strlen(quotes[i]);
      if (rest->n < n || memcmp(rest->at, quotes[i], n) != 0) continue;
      *rest = (struct slice){rest->at + n, rest->n - n};
      return true;
    }
  }
  return false;
}

static uint64_t word_bit(size_t number) {
  return UINT64_C(1) << number;
}

/* Adds the words of a text without quotes. Returns false if there are too many. */
static bool add_words(struct match_query *q, struct slice text, bool is_quoted) {
  struct tokenizer tokenizer = {0};
  tokenizer_begin(&tokenizer, text, false);
  const size_t first = q->words_n;
  for (size_t budget = SIZE_MAX; tokenizer_next(&tokenizer, &budget) == TOKEN_WORD;) {
    const struct word *word = &tokenizer.word;
    q->length++;
    if (word->kind == WORD_COMPOUND) {
      if (q->compounds_n < MATCH_COMPOUNDS_MAX) q->compounds[q->compounds_n++] = *word;
      continue;
    }
    /* The pair before it has this character too. Only a phrase needs it, to continue after it. */
    if (word->kind == WORD_LAST && (!is_quoted || tokenizer.rest.n == 0)) continue;
    if (q->words_n == MATCH_WORDS_MAX) return false;
    if (word->kind == WORD_LAST || word->kind == WORD_SINGLE) q->beginnings |= word_bit(q->words_n);
    if (word->is_clitic && !is_quoted && q->mode != MATCH_ANY) q->optional |= word_bit(q->words_n);
    q->words[q->words_n++] = *word;
  }
  if (!is_quoted || q->words_n < first + 2) return true;
  q->phrase_starts |= word_bit(first);
  q->phrase_ends |= word_bit(q->words_n - 1);
  for (size_t i = first; i < q->words_n; i++) q->in_phrases |= word_bit(i);
  return true;
}

bool match_query_parse(struct match_query *q, struct slice text, enum match_mode mode) {
  *q = (struct match_query){.mode = mode};
  /* An inch mark opens no phrase. A phrase also needs an odd number of all quotes before it, because 0.4.0
   * counts inch marks too, and a search must keep the matches that it has there. */
  for (bool is_open = false, is_odd = false; text.n > 0; is_odd = !is_odd) {
    struct slice part;
    const bool is_quoted = is_open && is_odd;
    const bool is_closed = take_until_quote(&text, &part) && is_quoted;
    const size_t first = q->words_n;
    if (!add_words(q, part, is_quoted)) return false;
    if (mode == MATCH_TYPING && q->words_n > first) q->unfinished = is_closed ? 0 : word_bit(q->words_n - 1);
    const bool follows_digit = part.n > 0 && part.at[part.n - 1] >= '0' && part.at[part.n - 1] <= '9';
    is_open = !is_open && !follows_digit;
  }
  q->beginnings |= q->unfinished;
  return true;
}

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

bool match_query_parse(struct match_query *q, struct slice text, enum match_mode mode) {
  uint64_t unfinished = 0; /* the last word, unless a quote closes it */
  *q = (struct match_query){.mode = mode};
  for (bool is_quoted = false; text.n > 0; is_quoted = !is_quoted) {
    struct tokenizer tokenizer = {0};
    const bool is_closed = take_until_quote(&text, &tokenizer.rest) && is_quoted;
    const size_t first = q->words_n;
    for (size_t budget = SIZE_MAX; tokenizer_next(&tokenizer, &budget) == TOKEN_WORD;) {
      const enum word_kind kind = tokenizer.word.kind;
      /* The pair before it has this character too. Only a phrase needs it, to continue after it. */
      if (kind == WORD_LAST && (!is_quoted || tokenizer.rest.n == 0)) continue;
      if (q->words_n == MATCH_WORDS_MAX) return false;
      if (kind == WORD_LAST || kind == WORD_SINGLE) q->beginnings |= word_bit(q->words_n);
      unfinished = is_closed ? 0 : word_bit(q->words_n);
      q->words[q->words_n++] = tokenizer.word;
    }
    if (!is_quoted || q->words_n < first + 2) continue;
    q->phrase_starts |= word_bit(first);
    q->phrase_ends |= word_bit(q->words_n - 1);
    for (size_t i = first; i < q->words_n; i++) q->in_phrases |= word_bit(i);
  }
  if (mode == MATCH_TYPING) q->beginnings |= unfinished;
  return true;
}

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

static size_t count_bytes_among(const struct word *word, const char *wanted) {
  size_t n = 0;
  for (size_t i = 0; i < word->n; i++)
    if (strchr(wanted, word->text[i]) != NULL) n++;
  return n;
}

/* Without their punctuation, 199.99, 1/2, 10:30 and Objective-C++ would mean something else. */
static bool needs_punctuation(const struct word *compound) {
  enum { CODE_BYTES_MIN = 5 };
  const size_t marks = count_bytes_among(compound, "-._@'&~/,:"); /* it has them only between digits */
  return count_bytes_among(compound, "+#") > 0 || (marks > 0 && compound->n - marks < CODE_BYTES_MIN) ||
         (marks == 1 && count_bytes_among(compound, ".,") == 1);
}

/* Lets the words from `first` on match as one word too. */
static void join_words(struct match_query *q, size_t first) {
  uint64_t words = 0;
  size_t bytes = 0;
  for (size_t i = first; i < q->words_n; i++) {
    words |= word_bit(i);
    bytes += q->words[i].n;
  }
  if (first + 1 < q->words_n && bytes <= SEARCH_WORD_BYTES_MAX && q->joined_n < MATCH_COMPOUNDS_MAX)
    q->joined[q->joined_n++] = words;
}

/* Returns true if the words from `first` on are the groups of a long number, such as (202) 555 0147. */
static bool is_long_number(const struct match_query *q, size_t first) {
  enum { DIGITS_MIN = 7 };
  size_t digits = 0;
  for (size_t i = first; i < q->words_n; i++) {
    if (count_bytes_among(&q->words[i], "0123456789") < q->words[i].n) return false;
    digits += q->words[i].n;
  }
  return digits >= DIGITS_MIN;
}

/* Adds the words of a text without quotes. Returns false if there are too many. */
static bool add_words(struct match_query *q, struct slice text, bool is_quoted) {
  struct tokenizer tokenizer = {0};
  tokenizer_begin(&tokenizer, text, false);
  const size_t first = q->words_n;
  size_t compound_at = first; /* the first word of the next compound */
  size_t pieces = 0;          /* compounds, and words outside of them */
  for (size_t budget = SIZE_MAX; tokenizer_next(&tokenizer, &budget) == TOKEN_WORD;) {
    const struct word *word = &tokenizer.word;
    q->length++;
    if (tokenizer.compound.n == 0) pieces++;
    /* The tokenizer returns a compound after the words that it consists of. */
    if (word->kind == WORD_COMPOUND) {
      if (q->compounds_n < MATCH_COMPOUNDS_MAX) q->compounds[q->compounds_n++] = *word;
      if (!is_quoted && !needs_punctuation(word)) join_words(q, compound_at);
      compound_at = q->words_n;
      continue;
    }
    /* The pair before it has this character too. Only a phrase needs it, to continue after it. */
    if (word->kind == WORD_LAST && (!is_quoted || tokenizer.rest.n == 0)) continue;
    if (q->words_n == MATCH_WORDS_MAX) return false;
    if (word->kind == WORD_LAST || word->kind == WORD_SINGLE) q->beginnings |= word_bit(q->words_n);
    if (word->is_clitic && !is_quoted && q->mode != MATCH_ANY) q->optional |= word_bit(q->words_n);
    q->words[q->words_n++] = *word;
    if (tokenizer.compound.n == 0) compound_at = q->words_n;
  }
  if (!is_quoted && pieces > 1 && is_long_number(q, first)) join_words(q, first);
  /* Two or more quoted words are a phrase. */
  if (!is_quoted || q->words_n < first + 2) return true;
  q->phrase_starts |= word_bit(first);
  q->phrase_ends |= word_bit(q->words_n - 1);
  for (size_t i = first; i < q->words_n; i++) q->in_phrases |= word_bit(i);
  return true;
}

bool match_query_parse(struct match_query *q, struct slice text, enum match_mode mode) {
  *q = (struct match_query){.mode = mode};
  for (bool is_quoted = false; text.n > 0;) {
    struct slice part;
    const bool ends_at_quote = take_until_quote(&text, &part);
    const bool is_closed = ends_at_quote && is_quoted;
    const size_t first = q->words_n;
    if (!add_words(q, part, is_quoted)) return false;
    if (mode == MATCH_TYPING && q->words_n > first) q->unfinished = is_closed ? 0 : word_bit(q->words_n - 1);

    /* An inch mark opens no phrase. */
    const bool follows_digit = part.n > 0 && part.at[part.n - 1] >= '0' && part.at[part.n - 1] <= '9';
    is_quoted = !is_quoted && !follows_digit;
  }
  q->beginnings |= q->unfinished;
  /* Only the text would tell whether such a match ranks last, and it is read after the scoring. */
  if (mode == MATCH_ANY && q->in_phrases != 0) q->joined_n = 0;
  return true;
}

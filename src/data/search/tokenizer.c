#include "search/tokenizer.h"

#include "base/memory.h"
#include "filter/query.h"

#include <assert.h>
#include <libstemmer.h>
#include <utf8proc.h>

/* ---- Characters ---- */

enum character_class {
  CLASS_SEPARATOR,
  CLASS_LETTER,   /* or a digit */
  CLASS_UNSPACED, /* a letter of a script without spaces */
  CLASS_MARK,     /* belongs to the character before it */
};

/* Korean has spaces, but joins particles to its words, and has no stemmer. */
static bool is_unspaced(int32_t c) {
  static const int32_t ranges[][2] = {
      {0x0e00, 0x0eff},   /* Thai, Lao */
      {0x1000, 0x109f},   /* Myanmar */
      {0x1100, 0x115f},   /* Hangul initials */
      {0x1780, 0x17ff},   /* Khmer */
      {0x3005, 0x9fff},   /* kana, Bopomofo, Han */
      {0xac00, 0xd7a3},   /* Hangul syllables */
      {0xf900, 0xfaff},   /* Han for compatibility */
      {0xff66, 0xffdc},   /* half-width kana and Hangul */
      {0x20000, 0x3ffff}, /* rare Han */
  };
  for (size_t i = 0; i < sizeof ranges / sizeof *ranges && c >= ranges[i][0]; i++)
    if (c <= ranges[i][1]) return true;
  return false;
}

static bool is_ascii_letter_or_digit(int32_t c) {
  return (uint32_t)((c | 0x20) - 'a') < 26 || (uint32_t)(c - '0') < 10;
}

static enum character_class classify(int32_t c) {
  if (is_ascii_letter_or_digit(c)) return CLASS_LETTER;
  /* Unicode counts two apostrophes as letters, and the zero-width space as formatting. */
  if (c < 0x80 || c == 0x2bb || c == 0x2bc || c == 0x200b) return CLASS_SEPARATOR;
  /* It also counts the later parts of a Hangul syllable and the half-width voicing marks as letters. */
  if ((c >= 0x1160 && c <= 0x11ff) || c == 0xff9e || c == 0xff9f) return CLASS_MARK;
  const char *category = utf8proc_category_string(c);
  if (category[0] == 'L' || category[0] == 'N') return is_unspaced(c) ? CLASS_UNSPACED : CLASS_LETTER;
  if (category[0] == 'M' || strcmp(category, "Cf") == 0) return CLASS_MARK; /* such as a soft hyphen */
  return CLASS_SEPARATOR;
}

/* Takes a character off the front of a text. Returns a negative number for a byte that is not UTF-8. */
static int32_t take_character(struct slice *text, bool has_escapes) {
  int32_t c = (uint8_t)text->at[0];
  if (c == '\\' && has_escapes) {
    uint8_t storage[16];
    struct bytes decoded = {.data = storage, .capacity = sizeof storage};
    json_decode_step(text, 1, &decoded);
    assert(decoded.data == storage);
    utf8proc_iterate(storage, (utf8proc_ssize_t)decoded.n, &c);
    return c;
  }
  utf8proc_ssize_t n = 1;
  if (c >= 0x80) n = utf8proc_iterate((const uint8_t *)text->at, (utf8proc_ssize_t)text->n, &c);
  if (n < 1) n = 1;
  *text = (struct slice){text->at + n, text->n - (size_t)n};
  return c;
}

/* ---- Words ---- */

/* Adds a character to the current word, or skips it. Returns false if the word ends before it. */
static bool accept_character(struct tokenizer *t, int32_t c) {
  struct word *word = &t->word;
  switch (classify(c)) {
  case CLASS_SEPARATOR:
    return word->n == 0;
  case CLASS_MARK:
    if (word->n == 0) return true;
    break;
  case CLASS_LETTER:
    if (word->n > 0 && word->kind != WORD_PLAIN) return false;
    word->kind = WORD_PLAIN;
    break;
  case CLASS_UNSPACED:
    if (word->n > 0 && (word->kind == WORD_PLAIN || word->kind == WORD_PAIR)) return false;
    word->kind = word->n == 0 ? WORD_SINGLE : WORD_PAIR;
    t->second = word->n;
    break;
  }
  if (word->n >= SEARCH_WORD_BYTES_MAX) return true;
  if (c < 0x80)
    word->text[word->n++] = (char)(c | 0x20); /* digits have this bit already */
  else
    word->n += (size_t)utf8proc_encode_char(c, (uint8_t *)word->text + word->n);
  return true;
}

/* Does what accept_character() would for the ASCII that continues a plain word. Returns its length. */
static size_t accept_ascii(struct word *word, struct slice text) {
  if (word->n == 0 || word->kind != WORD_PLAIN) return 0;
  size_t taken = 0, n = word->n;
  while (taken < text.n && n < SEARCH_WORD_BYTES_MAX && is_ascii_letter_or_digit((uint8_t)text.at[taken]))
    word->text[n++] = (char)(text.at[taken++] | 0x20);
  word->n = n;
  return taken;
}

enum token_result tokenizer_next(struct tokenizer *t, size_t *budget) {
  enum { BYTE_UNITS = 2 };
  struct word *word = &t->word;
  if (t->is_complete && word->kind == WORD_PAIR) {
    word->n -= t->second;
    memmove(word->text, word->text + t->second, word->n);
    word->kind = WORD_LAST;
  } else if (t->is_complete) {
    word->n = 0;
  }
  t->is_complete = false;
  while (t->rest.n > 0) {
    if (*budget == 0) return TOKEN_MORE;
    struct slice rest = t->rest;
    if (!accept_character(t, take_character(&rest, t->has_escapes))) break;
    const size_t ascii = accept_ascii(word, rest);
    budget_spend(budget, BYTE_UNITS * (t->rest.n - rest.n) + ascii);
    t->rest = (struct slice){rest.at + ascii, rest.n - ascii};
  }
  if (word->n == 0) return TOKEN_END;
  t->is_complete = true;
  return TOKEN_WORD;
}

/* ---- Documents ---- */

void document_words_begin(struct document_words *w, const struct search_declaration *declaration,
                          struct slice document) {
  w->declaration = declaration;
  w->stage = WORDS_IN_DOCUMENT;
  json_finder_begin(&w->finder, &declaration->paths, document);
}

static void begin_field(struct document_words *w, size_t field) {
  w->field = field;
  w->stage = WORDS_IN_FIELD;
  json_values_begin(&w->values, w->declaration->rests[field], w->finder.found[field], false);
}

static void find_next_string(struct document_words *w, size_t *budget) {
  enum { STRING_UNITS = 8, SKIPPED_PER_UNIT = 8 };
  const size_t before = w->value.n;
  struct slice string;
  bool is_name;
  if (!json_next_string(&w->value, &string, &is_name)) {
    w->value.n = 0;
    w->stage = WORDS_IN_FIELD;
  } else if (!is_name) {
    w->tokenizer = (struct tokenizer){.rest = {string.at + 1, string.n - 2}, .has_escapes = true};
    w->position = 0;
    w->stage = WORDS_IN_STRING;
  }
  budget_spend(budget, STRING_UNITS + (before - w->value.n) / SKIPPED_PER_UNIT);
}

enum token_result document_words_next(struct document_words *w, size_t *budget) {
  while (*budget > 0) {
    switch (w->stage) {
    case WORDS_IN_DOCUMENT:
      if (json_finder_step(&w->finder, budget)) begin_field(w, 0);
      break;
    case WORDS_IN_FIELD: {
      const enum json_values_result result = json_values_next(&w->values, budget);
      w->value = w->values.value;
      if (result == JSON_VALUES_NEXT) w->stage = WORDS_IN_VALUE;
      if (result != JSON_VALUES_END) break;
      if (w->field + 1 == w->declaration->paths.n) return TOKEN_END;
      begin_field(w, w->field + 1);
      break;
    }
    case WORDS_IN_VALUE:
      find_next_string(w, budget);
      break;
    case WORDS_IN_STRING: {
      const enum token_result result = tokenizer_next(&w->tokenizer, budget);
      w->position += result == TOKEN_WORD;
      if (result != TOKEN_END) return result;
      w->stage = WORDS_IN_VALUE;
      break;
    }
    }
  }
  return TOKEN_MORE;
}

void document_words_close(struct document_words *w) {
  json_values_close(&w->values);
}

/* ---- Terms ---- */

/* Returns the number of characters that were not ASCII. */
static size_t fold_term(struct stemmer *s, struct slice text, struct term *term) {
  s->folded.n = 0;
  bytes_append_slice(&s->folded, text);
  const size_t others = search_fold(&s->folded, 0);
  if (s->folded.n > 0) text = slice_of_bytes(&s->folded); /* an empty term would begin every word */
  term->n = (uint8_t)smaller_of(text.n, sizeof term->text);
  memcpy(term->text, text.at, term->n);
  return others;
}

void stemmer_find_terms(struct stemmer *s, const struct word *word, struct word_terms *terms,
                        size_t *budget) {
  enum { FOLD_UNITS = 12, STEM_UNITS = 96 };
  struct slice text = {word->text, word->n};
  const size_t others = fold_term(s, text, &terms->all[0]);
  budget_spend(budget, FOLD_UNITS * (1 + others) + s->folded.n);
  terms->n = 1;
  if (s->language == NULL || word->kind != WORD_PLAIN) return;

  /* Stemmers want lower case with accents: without its breve, a Russian ending is not recognised. */
  int32_t lower[SEARCH_WORD_BYTES_MAX + 1];
  budget_spend(budget, STEM_UNITS + FOLD_UNITS * others * 2);
  if (others > 0) {
    const utf8proc_option_t options =
        UTF8PROC_STABLE | UTF8PROC_COMPOSE | UTF8PROC_COMPAT | UTF8PROC_CASEFOLD | UTF8PROC_IGNORE;
    utf8proc_ssize_t n = utf8proc_decompose((const uint8_t *)text.at, (utf8proc_ssize_t)text.n, lower,
                                            SEARCH_WORD_BYTES_MAX, options);
    if (n <= 0 || n > SEARCH_WORD_BYTES_MAX) return;
    n = utf8proc_reencode(lower, n, options);
    if (n <= 0) return;
    text = (struct slice){(const char *)lower, (size_t)n};
  }
  if (s->snowball == NULL) s->snowball = sb_stemmer_new(s->language, NULL);
  if (s->snowball == NULL) memory_exhausted(); /* the language is from the library's own list */
  const sb_symbol *stem = sb_stemmer_stem(s->snowball, (const sb_symbol *)text.at, (int)text.n);
  if (stem == NULL || sb_stemmer_length(s->snowball) == 0) return;
  fold_term(s, (struct slice){(const char *)stem, (size_t)sb_stemmer_length(s->snowball)}, &terms->all[1]);
  if (!slice_equal(term_text(&terms->all[0]), term_text(&terms->all[1]))) terms->n = 2;
}

void stemmer_close(struct stemmer *s) {
  sb_stemmer_delete(s->snowball);
  bytes_close(&s->folded);
}

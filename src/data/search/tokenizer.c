#include "search/tokenizer.h"

#include "base/memory.h"
#include "filter/query.h"

#include <assert.h>
#include <libstemmer.h>
#include <strings.h>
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

static bool is_digit(int32_t c) {
  return (uint32_t)(c - '0') < 10;
}

static bool is_ascii_letter_or_digit(int32_t c) {
  return (uint32_t)((c | 0x20) - 'a') < 26 || is_digit(c);
}

static inline enum character_class classify(int32_t c) {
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
static int32_t take_any_character(struct slice *text, bool has_escapes) {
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

/* The same, but quick for plain ASCII. */
static inline int32_t take_character(struct slice *text, bool has_escapes) {
  const int32_t c = (uint8_t)text->at[0];
  if (c >= 0x80 || c == '\\') return take_any_character(text, has_escapes);
  *text = (struct slice){text->at + 1, text->n - 1};
  return c;
}

/* ---- Words ---- */

static char lower_except_i(char c) {
  return (char)(c == 'I' ? c : c | 0x20); /* digits have this bit already */
}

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
    /* Text without spaces is cut into words of two characters. */
    if (word->n > 0 && (word->kind == WORD_PLAIN || word->kind == WORD_PAIR)) return false;
    word->kind = word->n == 0 ? WORD_SINGLE : WORD_PAIR;
    t->second = word->n;
    break;
  }
  /* The rest of an overlong word is skipped. */
  if (word->n >= SEARCH_WORD_BYTES_MAX) return true;
  if (c < 0x80)
    word->text[word->n++] = lower_except_i((char)c);
  else
    word->n += (size_t)utf8proc_encode_char(c, (uint8_t *)word->text + word->n);
  return true;
}

/* Does what accept_character() would for the ASCII that continues a plain word. Returns its length. */
static size_t accept_ascii(struct word *word, struct slice text) {
  if (word->n == 0 || word->kind != WORD_PLAIN) return 0;
  size_t taken = 0, n = word->n;
  while (taken < text.n && n < SEARCH_WORD_BYTES_MAX && is_ascii_letter_or_digit((uint8_t)text.at[taken]))
    word->text[n++] = lower_except_i(text.at[taken++]);
  word->n = n;
  return taken;
}

/* ---- Compounds ---- */

/* Returns the next character in its ASCII form if it has one, or a space at the end. */
static int32_t take_punctuation(struct slice *text, bool has_escapes) {
  const int32_t c = text->n > 0 ? take_character(text, has_escapes) : ' ';
  if (c == 0x2019 || c == 0x2018 || c == 0x2bc || c == 0x2bb || c == 0xb4) return '\'';
  if (c == 0x2010 || c == 0x2011) return '-';
  return c < 0 ? ' ' : c;
}

/* These words of French, Italian and Catalan lose their vowel before an apostrophe. */
static bool is_elided(const struct word *word) {
  static const char *const longer[] = {"qu",   "jusqu", "lorsqu", "puisqu", "quoiqu", "un",    "all",
                                       "coll", "dall",  "dell",   "nell",   "sull",   "quell", "quest"};
  if (word->n == 1) return strchr("cdjlmnst", word->text[0]) != NULL;
  for (size_t i = 0; i < sizeof longer / sizeof *longer; i++)
    if (strlen(longer[i]) == word->n && strncasecmp(word->text, longer[i], word->n) == 0) return true;
  return false;
}

/* Tells whether punctuation joins the letters or digits on its two sides. Lists and paths stay apart. */
static bool joins(int32_t before, int32_t punctuation, int32_t after) {
  if (punctuation == ',' || punctuation == ':') return is_digit(before) && is_digit(after);
  if (punctuation == '/') return is_digit(before) || is_digit(after);
  return punctuation > 0 && punctuation < 0x80 && strchr("-._@'+&~", punctuation) != NULL;
}

static void append_to_compound(struct word *compound, const char *text, size_t n) {
  if (compound->n + n > SEARCH_WORD_BYTES_MAX) return;
  memcpy(compound->text + compound->n, text, n);
  compound->n += n;
}

/* Looks at up to three characters after a plain word, to begin, continue or end a compound. */
static void look_ahead(struct tokenizer *t) {
  struct word *word = &t->word, *compound = &t->compound;
  struct slice rest = t->rest;
  const int32_t last = (uint8_t)word->text[word->n - 1];
  const int32_t first = take_punctuation(&rest, t->has_escapes);
  const int32_t second = take_punctuation(&rest, t->has_escapes);
  bool continues = classify(second) == CLASS_LETTER && joins(last, first, second);
  /* An apostrophe joins O'Brien, but neither the possessive in Anna's nor the article in l'eau. That s
   * and that l are clitics, which match.c may make optional in a query. The word before the apostrophe is
   * marked so that inverter.c can also index both words as one, depending on the language. */
  if (continues && first == '\'') {
    if ((second | 0x20) == 's' && classify(take_punctuation(&rest, t->has_escapes)) == CLASS_SEPARATOR) {
      word->is_before_apostrophe = true;
      t->is_before_possessive = true;
    } else if (is_elided(word)) {
      word->is_before_apostrophe = true;
      word->is_clitic = true;
    }
    continues = !word->is_before_apostrophe;
  }
  const bool has_signs = !continues && (first == '+' || first == '#');
  if (!continues && !has_signs && compound->n == 0) return;

  /* A compound keeps only its final signs, as in C++, and the punctuation between digits, as in 1.5. */
  const char punctuation = (char)first;
  append_to_compound(compound, word->text, word->n);
  if (has_signs || (continues && is_digit(last) && is_digit(second)))
    append_to_compound(compound, &punctuation, 1);
  if (has_signs && second == first) append_to_compound(compound, &punctuation, 1);
  t->has_whole_compound = !continues && compound->n > 0;
}

void tokenizer_begin(struct tokenizer *t, struct slice text, bool has_escapes) {
  t->rest = text;
  t->has_escapes = has_escapes;
  t->is_complete = false;
  t->is_before_possessive = false;
  t->has_whole_compound = false;
  t->word.n = 0;
  t->compound.n = 0;
}

enum token_result tokenizer_next(struct tokenizer *t, size_t *budget) {
  enum { BYTE_UNITS = 2, LOOK_AHEAD_UNITS = 12 };
  struct word *word = &t->word;
  /* A compound is returned as a word of its own, after its last part. */
  if (t->has_whole_compound) {
    *word = t->compound;
    word->kind = WORD_COMPOUND;
    word->is_clitic = false;
    word->is_before_apostrophe = false;
    t->compound.n = 0;
    t->has_whole_compound = false;
    return TOKEN_WORD;
  }
  /* Pairs overlap, so the second character of a pair begins the next word. An incomplete word stays, since
   * the last call ran out of budget within it. */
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
  word->is_clitic = t->is_before_possessive;
  word->is_before_apostrophe = false;
  t->is_before_possessive = false;
  const bool may_be_in_compound = t->compound.n > 0 || (t->rest.n > 0 && t->rest.at[0] != ' ');
  if (word->kind == WORD_PLAIN && may_be_in_compound) {
    look_ahead(t);
    budget_spend(budget, LOOK_AHEAD_UNITS);
  }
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
  } else if (!is_name && json_can_decode(string)) {
    tokenizer_begin(&w->tokenizer, (struct slice){string.at + 1, string.n - 2}, true);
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
      if (result == TOKEN_WORD) w->position++;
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
  term->n = (uint8_t)smaller_of(text.n, SEARCH_WORD_BYTES_MAX);
  memcpy(term->text, text.at, term->n);
  return others;
}

enum { FOLD_UNITS = 12, STEM_UNITS = 96 };

/* Adds the stem of a text in lower case, unless it is one of the terms already. */
static void add_stem(struct stemmer *s, struct slice text, struct word_terms *terms) {
  if (s->snowball == NULL) s->snowball = sb_stemmer_new(s->language, NULL);
  if (s->snowball == NULL) memory_exhausted(); /* the language is from the library's own list */
  const sb_symbol *stem = sb_stemmer_stem(s->snowball, (const sb_symbol *)text.at, (int)text.n);
  if (stem == NULL || sb_stemmer_length(s->snowball) == 0) return;
  struct term *term = &terms->all[terms->n];
  fold_term(s, (struct slice){(const char *)stem, (size_t)sb_stemmer_length(s->snowball)}, term);
  for (size_t i = 0; i < terms->n; i++)
    if (slice_equal(term_letters(&terms->all[i]), term_text(term))) return;
  term->text[term->n++] = TERM_STEM;
  terms->n++;
}

static int32_t lower_turkish_i(int32_t c, void *unused) {
  (void)unused;
  if (c == 'I') return 0x131;
  return c == 0x130 ? 'i' : c;
}

/* Stemmers want lower case with accents: without its breve, a Russian ending is not recognised. `map` may be
 * NULL. */
static void lower_and_add_stem(struct stemmer *s, struct slice text, utf8proc_custom_func map,
                               struct word_terms *terms) {
  const utf8proc_option_t options =
      UTF8PROC_STABLE | UTF8PROC_COMPOSE | UTF8PROC_COMPAT | UTF8PROC_CASEFOLD | UTF8PROC_IGNORE;
  int32_t lower[SEARCH_WORD_BYTES_MAX + 1];
  utf8proc_ssize_t n = utf8proc_decompose_custom((const uint8_t *)text.at, (utf8proc_ssize_t)text.n, lower,
                                                 SEARCH_WORD_BYTES_MAX, options, map, NULL);
  if (n <= 0 || n > SEARCH_WORD_BYTES_MAX) return;
  n = utf8proc_reencode(lower, n, options);
  if (n > 0) add_stem(s, (struct slice){(const char *)lower, (size_t)n}, terms);
}

static bool has_capital_i(struct slice text) {
  for (size_t i = 0; i < text.n; i++)
    if (text.at[i] == 'I' || (text.n - i >= strlen("İ") && memcmp(text.at + i, "İ", strlen("İ")) == 0))
      return true;
  return false;
}

void stemmer_find_terms(struct stemmer *s, const struct word *word, struct word_terms *terms,
                        size_t *budget) {
  const struct slice text = {word->text, word->n};
  struct term *folded = &terms->all[0];
  const size_t others = fold_term(s, text, folded);
  budget_spend(budget, FOLD_UNITS * (1 + others) + s->folded.n);
  terms->n = 1;
  if (word->kind == WORD_COMPOUND) folded->text[folded->n++] = TERM_COMPOUND;
  if (s->language == NULL || word->kind != WORD_PLAIN) return;

  /* Such a word gets the usual stem too, since I also stands for İ on keyboards that lack it. */
  if (stemmer_has_language(s, "turkish") && has_capital_i(text)) {
    lower_and_add_stem(s, text, lower_turkish_i, terms);
    budget_spend(budget, STEM_UNITS + FOLD_UNITS * text.n);
  }
  if (others > 0)
    lower_and_add_stem(s, text, NULL, terms);
  else
    add_stem(s, term_text(folded), terms);
  budget_spend(budget, STEM_UNITS + FOLD_UNITS * others * 2);
}

void stemmer_close(struct stemmer *s) {
  sb_stemmer_delete(s->snowball);
  bytes_close(&s->folded);
}

/* Splits texts into words, in slices, and turns words into the terms that an index stores.
 *
 * A word is a run of letters and digits. In a script without spaces, each character begins a word of two
 * characters, and the last one stands alone. So every character is the beginning of some word.
 *
 * A compound consists of words that punctuation joins, as in Wi-Fi and 1.5, or ends with signs, as C++ does.
 * The tokenizer returns it after its last word.
 *
 * A word is stemmed before its accents are removed, since stemmers need them. The suffix of stems and
 * compounds lets the score prefer the written form without a flag in each posting. Compounds are not stemmed,
 * which would often double their cost. Possessives and elided words form compounds in documents, but not in a
 * search, whose parser does not know the language. */
#ifndef CORACLE_SEARCH_TOKENIZER_H
#define CORACLE_SEARCH_TOKENIZER_H

#include "search/declaration.h"
#include "json/values.h"

enum { SEARCH_WORD_BYTES_MAX = 128 }; /* the rest of a longer word or term is ignored */

/* ---- Words ---- */

enum word_kind {
  WORD_PLAIN,
  WORD_PAIR,     /* two characters of a script without spaces */
  WORD_SINGLE,   /* one such character without neighbours */
  WORD_LAST,     /* the last of several such characters */
  WORD_COMPOUND, /* keeps only its final signs, and the punctuation between digits: wifi, 1.5, c++ */
};

struct word {
  enum word_kind kind;
  bool is_clitic;            /* the s of "women's", or the l of "l'avion" */
  bool is_before_apostrophe; /* the first word of either */
  size_t n;
  /* Whole characters as they were written. ASCII is in lower case, except for I, which Turkish lowers to ı.
   */
  char text[SEARCH_WORD_BYTES_MAX + 3];
};

struct tokenizer {
  struct slice rest; /* not owned; bytes that are not UTF-8 separate words */
  bool has_escapes;  /* the text is the inside of a valid JSON string */
  bool is_complete;  /* `word` was returned */
  size_t second;     /* the offset of a pair's second character */
  bool is_before_possessive;
  bool has_whole_compound; /* `compound` is returned next */
  struct word word;
  struct word compound; /* its words so far */
};

enum token_result { TOKEN_MORE, TOKEN_WORD, TOKEN_END };

void tokenizer_begin(struct tokenizer *, struct slice text, bool has_escapes);
/* Finds the next word. Any budget but 0 makes progress. */
enum token_result tokenizer_next(struct tokenizer *, size_t *budget);

/* Reads the words of all strings in a document's declared fields. All zero before the first use. */
struct document_words {
  struct tokenizer tokenizer; /* has the latest word */
  size_t field;               /* the number of that word's field */
  size_t position;            /* the word's number in its string, from 1 */

  const struct search_declaration *declaration; /* not owned */
  enum { WORDS_IN_DOCUMENT, WORDS_IN_FIELD, WORDS_IN_VALUE, WORDS_IN_STRING } stage;
  struct json_finder finder;
  struct json_values values;
  struct slice value; /* the unread part of the current value */
};

void document_words_begin(struct document_words *, const struct search_declaration *, struct slice document);
enum token_result document_words_next(struct document_words *, size_t *budget);
void document_words_close(struct document_words *);

/* ---- Terms ---- */

/* The last byte of a term that is not a word as it was written. No word has these bytes, and they sort before
 * all others, so "organ" and the stem of "organic" are different terms, but neighbours. */
enum term_suffix { TERM_STEM = 1, TERM_COMPOUND = 2 };

struct term {
  uint8_t n;
  char text[SEARCH_WORD_BYTES_MAX + 1];
};

static inline struct slice term_text(const struct term *term) {
  return (struct slice){term->text, term->n};
}

/* Returns the text without its suffix. The term is not empty. */
static inline struct slice term_letters(const struct term *term) {
  return (struct slice){term->text, term->n - (size_t)((uint8_t)term->text[term->n - 1] <= TERM_COMPOUND)};
}

/* Two words match if they have terms with the same letters. The stem alone would not do: "runni" is no
 * beginning of "run", and a word that is typed without its accents may get another stem. */
enum { WORD_TERMS_MAX = 3 };
struct word_terms {
  struct term all[WORD_TERMS_MAX]; /* the word, and then its stems that differ; without case and accents */
  size_t n;
};

/* All zero except for `language` before the first use. */
struct stemmer {
  const char *language;        /* as in the declaration */
  struct sb_stemmer *snowball; /* owned */
  struct bytes folded;         /* owned */
};

static inline bool stemmer_has_language(const struct stemmer *s, const char *language) {
  return s->language != NULL && strcmp(s->language, language) == 0;
}

void stemmer_find_terms(struct stemmer *, const struct word *, struct word_terms *, size_t *budget);
void stemmer_close(struct stemmer *);

#endif

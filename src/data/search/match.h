/* The text of a search, as words and phrases. It does not depend on a declaration. */
#ifndef CORACLE_SEARCH_MATCH_H
#define CORACLE_SEARCH_MATCH_H

#include "search/tokenizer.h"

enum { MATCH_WORDS_MAX = 64, MATCH_COMPOUNDS_MAX = 16 };

enum match_mode {
  MATCH_ALL,    /* a document needs every word and phrase */
  MATCH_ANY,    /* it needs one of them */
  MATCH_TYPING, /* like MATCH_ALL, but the last word is a beginning */
};

/* In each set, bit i stands for words[i]. A phrase has at least two words. */
struct match_query {
  enum match_mode mode;
  uint64_t beginnings; /* these words also match the words that begin with them */
  uint64_t unfinished; /* the one of them that is being typed */
  uint64_t optional;   /* a match does not need these words; none with MATCH_ANY */
  uint64_t in_phrases;
  uint64_t phrase_starts, phrase_ends;
  size_t length; /* that a field with this text would have in the index */
  size_t words_n, compounds_n;
  struct word words[MATCH_WORDS_MAX];
  struct word compounds[MATCH_COMPOUNDS_MAX]; /* the first ones; they only add to the score of a match */
  /* Sets of words that a document may have as one word instead, such as AB1234 for AB-1234. A match that
   * needs this ranks last. */
  uint64_t joined[MATCH_COMPOUNDS_MAX];
  size_t joined_n;
};

/* Words and compounds are scored alike. The compounds are numbered after the words, and the joined words
 * after them. */
enum { MATCH_SCORED_MAX = MATCH_WORDS_MAX + MATCH_COMPOUNDS_MAX };
static inline size_t match_query_scored_n(const struct match_query *q) {
  return q->words_n + q->compounds_n;
}

static inline bool match_query_only_scores(const struct match_query *q, size_t number) {
  return number >= q->words_n || (q->optional >> number & 1) != 0;
}

/* Reads any bytes. Returns false only if they have too many words. */
bool match_query_parse(struct match_query *, struct slice text, enum match_mode);

#endif

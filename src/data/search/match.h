/* The text of a search, as words and phrases. It does not depend on a declaration. */
#ifndef CORACLE_SEARCH_MATCH_H
#define CORACLE_SEARCH_MATCH_H

#include "search/tokenizer.h"

enum { MATCH_WORDS_MAX = 64 };

enum match_mode {
  MATCH_ALL,    /* a document needs every word and phrase */
  MATCH_ANY,    /* it needs one of them */
  MATCH_TYPING, /* like MATCH_ALL, but the last word is a beginning */
};

/* In each set, bit i stands for words[i]. A phrase has at least two words. */
struct match_query {
  enum match_mode mode;
  uint64_t beginnings; /* these words also match the words that begin with them */
  uint64_t in_phrases;
  uint64_t phrase_starts, phrase_ends;
  size_t words_n;
  struct word words[MATCH_WORDS_MAX];
};

/* Reads any bytes. Returns false only if they have too many words. */
bool match_query_parse(struct match_query *, struct slice text, enum match_mode);

#endif

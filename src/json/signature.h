/* Signatures tell cheaply that a document lacks the words of a search.
 *
 * A gram is a run of three or four bytes in a folded string. The signature of a document is a set of bits, in
 * which each gram of its string values sets one. A document that has a word has all grams of that word, and so
 * all their bits. Other documents may have these bits too, so a judge has the last word.
 *
 * Grams of three bytes alone would tell numbers apart badly, since digits form only a thousand of them. */
#ifndef CORACLE_JSON_SIGNATURE_H
#define CORACLE_JSON_SIGNATURE_H

#include "json/query.h"

enum { SIGNATURE_GRAMS_MAX = 32 };

/* Returns the bit that a gram sets in a signature of `bits_n` bits. */
static inline uint32_t signature_bit(uint32_t gram, uint32_t bits_n) {
  uint32_t hash = gram * UINT32_C(0x9e3779b1);
  hash = (hash ^ hash >> 15) * UINT32_C(0x85ebca6b);
  return (uint32_t)((uint64_t)hash * bits_n >> 32);
}

/* Sets the bits of a document in a signature of `bits_n` bits. Returns the work, in the units of a judge. */
size_t signature_add(uint64_t *signature, uint32_t bits_n, struct slice document);
/* Gives grams that every match of the query has, and returns their number. Words of one or two bytes have
 * none. */
size_t signature_grams(const struct query *, uint32_t grams[SIGNATURE_GRAMS_MAX]);

#endif

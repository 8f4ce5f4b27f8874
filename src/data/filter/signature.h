/* A signature is a Bloom filter that shows cheaply that a document lacks the words of a text search.
 *
 * A gram is a run of up to four characters in a case-folded string, with at least three bytes. So ASCII has
 * grams of three and four letters, Greek of two to four, and Chinese of one to four. The short ones serve
 * short words, and the long ones tell documents apart: digits form only a thousand grams of three. Each gram
 * in a document's string values sets one bit. A document that contains a word has the bits of all that word's
 * grams. Other documents may have these bits too, so each candidate must still be checked against the query.
 *
 * In prose, most runs have a space. They would fill the signature, and only phrases could use them. So each
 * space is in just one gram, with the character before it and the one after it. */
#ifndef CORACLE_FILTER_SIGNATURE_H
#define CORACLE_FILTER_SIGNATURE_H

#include "filter/query.h"

enum { SIGNATURE_GRAMS_MAX = 32, SIGNATURE_UNITS_MAX = 512 * 1024 };

static inline uint32_t signature_bit_of_gram(uint32_t gram, uint32_t bits_n) {
  uint32_t hash = gram * UINT32_C(0x9e3779b1);
  hash = (hash ^ hash >> 15) * UINT32_C(0x85ebca6b);
  return (uint32_t)((uint64_t)hash * bits_n >> 32);
}

/* Sets the bits for a document's grams. Returns the work done, to be charged to the caller's work budget.
 * A text that takes more than SIGNATURE_UNITS_MAX to fold sets all bits, so every search examines it. */
size_t signature_add_document(uint64_t *signature, uint32_t bits_n, struct slice document);
/* Returns true if two short documents differ only at one place outside their strings, as after a counter's
 * increment. They then have the same signature. False may also mean that this is unknown. */
bool signature_stays(struct slice before, struct slice after);
/* Fills `grams` with grams that every match must contain, and returns how many. Words under 3 bytes add
 * none. */
size_t signature_query_grams(const struct query *, uint32_t grams[SIGNATURE_GRAMS_MAX]);

#endif

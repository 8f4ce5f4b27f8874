/* An inverter takes words in the order of their texts, and writes their postings in the order of the terms.
 */
#ifndef CORACLE_SEARCH_INVERTER_H
#define CORACLE_SEARCH_INVERTER_H

#include "base/array.h"
#include "search/postings.h"

/* All zero except for `seed` and the stemmer's language before the first use. */
struct inverter {
  uint8_t seed[JSON_SEED_BYTES]; /* secret, since clients choose the words */
  struct stemmer stemmer;
  struct word before_apostrophe; /* waits for the word after it, or is empty */
  struct bytes entries;          /* a hash table's entries, for words and terms */
  struct bytes buckets;          /* of uint32_t: the first entry of each chain */
  struct bytes recent;           /* a cache of the entries of short words */
  struct bytes letters;          /* the entries' words and terms */
  struct bytes postings;         /* a linked list for each term */
  ARRAY_OF(uint64_t) heap;       /* the entries that have postings, with the least term on top */
  struct dictionary spilled;     /* see inverter_take_back() */
  struct term_cursor unwritten;  /* the first term of `spilled` that is not written again */
};

/* `text` is at least that of the last call. */
void inverter_add(struct inverter *, const struct word *, uint32_t text, size_t *budget);
/* Returns true when all is written. The inverter is then empty, and takes words again. */
bool inverter_write(struct inverter *, struct dictionary_writer *, size_t *budget);
/* A text of all different words would take 20 times its size here. So the caller writes a full inverter in
 * the middle of a document, and hands the much smaller dictionary back. The next inverter_write() includes
 * it. */
bool inverter_is_full(const struct inverter *);
void inverter_take_back(struct inverter *, struct dictionary);
size_t inverter_bytes(const struct inverter *);
void inverter_close(struct inverter *);

#endif

/* The index of words finds the few documents that may match a search.
 *
 * It holds a signature of each document (json/signature.h). Signatures lie in blocks, bit by bit: a row of a
 * block has the same bit of all its documents. So a search reads only the rows of its own grams, and tests 64
 * documents with one AND ("bit-sliced signature files"; Goodwin and others, "BitFunnel", SIGIR 2017). Longer
 * documents need longer signatures, so each class of sizes has its own blocks.
 *
 * A dictionary of words would need a search through all its words for each part of a word. Its memory would
 * depend on how many words are unique, as ids are. A signature takes at most 3/8 of its document's bytes, which
 * is known before the document is read.
 *
 * The index borrows its records from the tree of documents of the same store or view. */
#ifndef CORACLE_STORE_WORD_INDEX_H
#define CORACLE_STORE_WORD_INDEX_H

#include "store/view.h"
#include "json/signature.h"

enum {
  WORD_CLASSES = 25,
  WORD_SLOTS_MAX = 512,                    /* of a block; a row is then one cache line */
  WORD_DOCUMENT_BYTES_MAX = 64 * 1024 - 1, /* a larger document is a candidate for every search */
};

/* The documents of one class of sizes. They fill the slots from 0 on, in no order. */
struct word_class {
  struct word_node *root; /* a reference to the tree of blocks; NULL if there are no documents */
  uint32_t documents;
};

/* All zero: empty. */
struct word_index {
  struct word_class classes[WORD_CLASSES];
  uint64_t bytes; /* of its memory */
};

/* Replaces one document with another. Either may be NULL. Returns the work, in operations on the store. */
size_t word_index_change(struct word_index *, const struct store_record *old,
                         const struct store_record *record);
/* Returns the memory that a document adds, as its share of a block. */
uint64_t word_index_estimate(const struct store_record *);
/* Returns a copy that can only be read and freed. Takes constant time. */
struct word_index word_index_share(const struct word_index *);
/* Frees the index for about as long as releasing so many records takes. Returns true when it is empty. */
MUST_CHECK bool word_index_free_some(struct word_index *, size_t records);

/* Returns the collection's index of words, or NULL unless it is ready. It lives as long as the view. */
const struct word_index *store_view_word_index(const struct store_view *, struct slice collection);

/* ---- Searching ---- */

/* Gives each candidate of a search once, in no order. It needs no closing. */
struct word_reader {
  const struct word_index *index; /* not owned */
  uint32_t grams[SIGNATURE_GRAMS_MAX];
  size_t grams_n;
  size_t class;                       /* the current one; WORD_CLASSES at the end */
  uint32_t rows[SIGNATURE_GRAMS_MAX]; /* of the grams in that class */
  uint32_t next;                      /* the first slot of the next block */
  const struct word_slot *slots;      /* of the current block */
  uint64_t candidates[WORD_SLOTS_MAX / 64]; /* bits: those of its slots that are still to be given */
  size_t words_n;                           /* of `candidates`; the last one is not 0 */
};

/* Returns false if the index cannot help, because the query has no word of three bytes or more. */
bool word_reader_open(struct word_reader *, const struct word_index *, const struct query *);
/* Estimates the number of candidates from a sample. Each block counts as one more, since testing it takes
 * about as long as judging a document. Adds its work to *units. */
uint64_t word_reader_estimate(const struct word_reader *, size_t *units);
/* Returns the next candidate. NULL means that the budget ran out, or that the reader is at its end. */
const struct store_record *word_reader_next(struct word_reader *, size_t *budget);
static inline bool word_reader_is_at_end(const struct word_reader *reader) {
  return reader->class == WORD_CLASSES;
}

#endif

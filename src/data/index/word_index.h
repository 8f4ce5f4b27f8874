/* The word index narrows a text search down to the few documents that may match.
 *
 * It holds each document's signature: a bit set of its hashed grams, or short substrings
 * (filter/signature.h). Signatures are stored in blocks, where row i holds bit i of all the block's
 * documents. So a search reads only the rows of its grams, and tests 64 documents with one AND ("bit-sliced
 * signature files"; Goodwin and others, "BitFunnel", SIGIR 2017). Longer documents need longer signatures, so
 * each size class has its own blocks.
 *
 * A dictionary of words would have to be scanned in full for every substring search, and would grow with the
 * number of unique words, such as ids. A signature's size is known in advance: at most 3/8 of its document.
 *
 * A signature takes up to two milliseconds to compute, and one log entry may write hundreds of documents. So
 * a removal computes none, and a write may leave its document *pending*: a candidate for every search, until
 * word_index_sign_pending() gets to it.
 *
 * The index borrows its records from the document tree of the same store or store view. */
#ifndef CORACLE_INDEX_WORD_INDEX_H
#define CORACLE_INDEX_WORD_INDEX_H

#include "base/error.h"
#include "filter/signature.h"
#include "index/record.h"

enum {
  WORD_CLASSES = 26,
  WORD_CLASS_LARGEST = WORD_CLASSES - 2, /* these two classes have no signatures */
  WORD_CLASS_PENDING = WORD_CLASSES - 1,
  /* Most documents per block. Each row of a search lies in another memory page, so larger blocks are searched
   * faster. But a write copies a whole block if a view shares it. */
  WORD_SLOTS_MAX = 2048,
  WORD_DOCUMENT_BYTES_MAX = 64 * 1024 - 1, /* a larger document is a candidate for every search */
};

/* The documents of one size class. They occupy consecutive positions (slots) from 0, unsorted. */
struct word_class {
  struct word_node *root; /* the reference-counted tree of blocks; NULL if there are no documents */
  uint32_t documents;
};

/* An all-zero struct is an empty index. */
struct word_index {
  struct word_class classes[WORD_CLASSES];
  uint64_t bytes;        /* memory in use */
  uint64_t copied_bytes; /* of all nodes that writes have copied because a view shared them */
};

/* Replaces `old` with `record`; either may be NULL. Returns the cost, counted in store operations. */
size_t word_index_change(struct word_index *, const struct store_record *old,
                         const struct store_record *record, bool leaves_pending);
static inline bool word_index_has_pending(const struct word_index *index) {
  return index->classes[WORD_CLASS_PENDING].documents > 0;
}
/* Computes the signature of one pending document, which must exist. Returns the cost, as above. */
size_t word_index_sign_pending(struct word_index *);
/* Returns the bytes that a document adds to the index, which is its share of one block. */
uint64_t word_index_estimate_bytes(const struct store_record *);
/* Returns a read-only copy of the index, in constant time. The caller must free it. */
struct word_index word_index_share(const struct word_index *);
/* Frees part of the index, working about as long as freeing `records` records. Returns true when done. */
MUST_CHECK bool word_index_free_step(struct word_index *, size_t records);

/* ---- Building in bulk ----
 *
 * Append all documents to an empty index, and then finish it. Only then may it be changed or searched. */

/* All zero: the first document. */
struct word_position {
  uint32_t class, slot;
};

/* Returns the cost in units. */
size_t word_index_append(struct word_index *, const struct store_record *);
/* Finishes the documents from *next on, and advances it. Returns true when all are finished. */
MUST_CHECK bool word_index_finish_step(struct word_index *, struct word_position *next, size_t *budget);

/* ---- Searching ---- */

/* Yields each candidate of a search once, in no particular order. It need not be closed. */
struct word_reader {
  const struct word_index *index; /* not owned */
  uint32_t grams[SIGNATURE_GRAMS_MAX];
  size_t grams_n;
  size_t class;                       /* the current size class; WORD_CLASSES at the end */
  uint32_t rows[SIGNATURE_GRAMS_MAX]; /* the grams' rows in the current size class, in reading order */
  size_t rows_needed;                 /* how many of them the last blocks needed, and so are prefetched */
  uint32_t next;                      /* the first slot of the next block */
  const struct word_slot *slots;      /* the slots of the current block */
  uint64_t candidates[WORD_SLOTS_MAX / 64]; /* bit mask of the block's candidates not yet returned */
  size_t words_n;                           /* length of `candidates` without trailing zeros */
};

/* Returns false if the index cannot help, because the query has no gram. */
bool word_reader_open(struct word_reader *, const struct word_index *, const struct query *);
/* Estimates the number of candidates from a sample, plus one per block, since testing a block takes about as
 * long as matching a document against the query. Adds the work that it did to *units. */
uint64_t word_reader_estimate_candidates(const struct word_reader *, size_t *units);
/* Returns the next candidate. NULL means that the budget ran out, or that the reader is at its end. */
const struct store_record *word_reader_next(struct word_reader *, size_t *budget);
static inline bool word_reader_is_at_end(const struct word_reader *reader) {
  return reader->class == WORD_CLASSES;
}

#endif

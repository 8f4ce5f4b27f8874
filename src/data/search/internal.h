/* Segments, which inverted_index.c writes and searches read. */
#ifndef CORACLE_SEARCH_INTERNAL_H
#define CORACLE_SEARCH_INTERNAL_H

#include "search/inverted_index.h"
#include "search/postings.h"

/* A search has a score for each document of one segment, so this limit bounds its memory. */
enum { SEGMENT_DOCUMENTS_MAX = 16384, SEGMENT_PAGE_RECORDS = 256 };

/* The part of a segment that never changes once it is written. */
struct segment_texts {
  uint32_t references;
  struct dictionary dictionary;
  struct bytes lengths; /* of uint32_t: the number of words in each field of each document */
};

struct segment_page {
  uint32_t references;
  uint64_t removed[SEGMENT_PAGE_RECORDS / 64];              /* a bit for each removed document */
  const struct store_record *records[SEGMENT_PAGE_RECORDS]; /* NULL: the document was removed */
};

struct segment {
  uint32_t references;
  uint32_t number;             /* in the index itself; it ascends in a version */
  uint32_t documents_n;        /* with the removed ones */
  uint64_t size, removed_size; /* in words, and a few more for each document; removed_size <= size */
  struct segment_texts *texts;
  struct segment_page *pages[SEGMENT_DOCUMENTS_MAX / SEGMENT_PAGE_RECORDS];
};

static inline const struct store_record *segment_record(const struct segment *s, uint32_t document) {
  return s->pages[document / SEGMENT_PAGE_RECORDS]->records[document % SEGMENT_PAGE_RECORDS];
}

static inline const uint32_t *segment_lengths(const struct segment *s, uint32_t document, size_t fields_n) {
  return (const uint32_t *)(void *)s->texts->lengths.data + document * fields_n;
}

/* The number of a text has its field in so many low bits, and its document in the others. */
static inline unsigned text_field_bits(const struct search_declaration *declaration) {
  unsigned bits = 0;
  while ((size_t)1 << bits < declaration->paths.n) bits++;
  return bits;
}

#endif

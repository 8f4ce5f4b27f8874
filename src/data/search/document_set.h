/* A set of documents of one version of an index, with a bit for each: 2 KiB for a segment. */
#ifndef CORACLE_SEARCH_DOCUMENT_SET_H
#define CORACLE_SEARCH_DOCUMENT_SET_H

#include "search/internal.h"
#include "search/record_map.h"

/* ---- One segment ---- */

enum { BITMAP_WORDS = SEGMENT_DOCUMENTS_MAX / 64, BITMAP_UNITS = 256 /* for a few passes over a bitmap */ };

struct bitmap {
  uint64_t words[BITMAP_WORDS];
};

static inline bool bitmap_has(const struct bitmap *b, uint32_t document) {
  return (b->words[document / 64] >> document % 64 & 1) != 0;
}
static inline void bitmap_add(struct bitmap *b, uint32_t document) {
  b->words[document / 64] |= UINT64_C(1) << document % 64;
}
/* Returns the first document from this one on, or SEGMENT_DOCUMENTS_MAX. */
uint32_t bitmap_next(const struct bitmap *, uint32_t document);
uint32_t bitmap_count(const struct bitmap *);
/* The two must not be the same. */
void bitmap_intersect(struct bitmap *restrict, const struct bitmap *restrict other);
void bitmap_unite(struct bitmap *restrict, const struct bitmap *restrict other);

/* Goes to the next posting. In a long list it skips ahead if no wanted document is near, so it may still stop
 * at others. Adds its work to *units. */
static inline void posting_next_near(struct posting_cursor *p, const struct bitmap *wanted,
                                     unsigned field_bits, size_t *units) {
  enum { POSTING_UNITS = 3, SKIP_UNITS = 32 };
  posting_next(p);
  *units += POSTING_UNITS;
  const uint32_t document = p->text >> field_bits;
  if (wanted->words[document / 64] != 0 || !posting_list_is_long(p)) return;
  const uint32_t next = bitmap_next(wanted, document);
  size_t seek_units = SKIP_UNITS;
  if (next == SEGMENT_DOCUMENTS_MAX)
    p->count = 0;
  else
    *p = posting_seek(*p, next << field_bits, &seek_units);
  *units += seek_units;
}

/* ---- All segments ---- */

struct document_location {
  size_t segment;
  uint32_t document;
};

/* Finds a record of the version. Returns false if the index has moved or removed it since. */
bool index_version_locate(const struct index_version *, const struct store_record *,
                          struct document_location *);

/* All zero except for `version` before the first use. */
struct document_set {
  const struct index_version *version; /* not owned */
  struct bitmap **segments;            /* owned; NULL stands for no document */
  size_t bitmaps_n;
  struct record_map moved;        /* the records that could not be located */
  struct document_location sweep; /* the search for them has come so far */
};

/* Adds records of the version. */
void document_set_add(struct document_set *, const struct store_record *const *, size_t n, size_t *budget);
/* Completes the set after the last record. Returns false if the budget ran out. */
bool document_set_finish(struct document_set *, size_t *budget);
/* Returns the documents of one segment. */
const struct bitmap *document_set_bitmap(const struct document_set *, size_t segment);
size_t document_set_memory_bytes(const struct document_set *);
void document_set_close(struct document_set *);

#endif

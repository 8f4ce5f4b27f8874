/* The inverted index of one collection: for each term, the documents that have it.
 *
 * The index consists of segments. New documents gather in an open segment, whose dictionary is written when
 * it is flushed, and never changes afterwards. A removed document only loses its record. Segments of similar
 * size are merged up to a limit, and a segment is rewritten when a quarter of it is removed.
 *
 * The index does one thing at a time. A change only begins the work, and the index must be idle for it:
 *
 *     inverted_index_add(index, record);
 *     while (!inverted_index_step(index, &budget)) ...    // next turn
 *
 * Records are borrowed. The index reads one only while it is added, and otherwise knows it by its address.
 *
 * A segment has up to 16,384 documents and the lengths of their fields, but no positions of words. A term
 * that occurs once takes 3 to 5 bytes, plus the letters that it does not share with the term before.
 *
 * Two segments are merged only if their dictionaries total at most 4 MiB. That bounds a merge's memory, and
 * how long a search waits for it. New terms gather in a hash table, which is flushed between documents once
 * it has 2 MiB. A huge text is compressed in parts, so that this table stays near 4 MiB. */
#ifndef CORACLE_SEARCH_INVERTED_INDEX_H
#define CORACLE_SEARCH_INVERTED_INDEX_H

#include "index/record.h"
#include "search/declaration.h"

/* The contents of an index at one moment. Later changes copy the parts that a version shares. */
struct index_version {
  const struct search_declaration *declaration; /* not owned */
  struct segment **segments;                    /* references, in no order; only the index itself has gaps */
  size_t segments_n, segments_capacity;
  const struct record_map *locations; /* the index's own, which may have changed since; not owned */
  uint64_t documents;
  uint64_t words[SEARCH_FIELDS_MAX]; /* in each field, of all documents together */
  uint64_t texts[SEARCH_FIELDS_MAX]; /* the number of documents that have a word in each field */
};

/* The declaration must outlive the index and its versions. `seed` is secret and random. */
struct inverted_index *inverted_index_new(const struct search_declaration *,
                                          const uint8_t seed[JSON_SEED_BYTES]);
/* Returns true when the index is freed. Until then it must not be used for anything else. */
bool inverted_index_free_step(struct inverted_index *, size_t *budget);

void inverted_index_add(struct inverted_index *, const struct store_record *);
void inverted_index_remove(struct inverted_index *, const struct store_record *, size_t *budget);
/* Puts a record in the place of one that has the same text. The index stays idle. */
void inverted_index_repoint(struct inverted_index *, const struct store_record *old,
                            const struct store_record *record, size_t *budget);
/* Flushes the open segment, if there is one. */
void inverted_index_flush(struct inverted_index *);
/* Flushes it only if it takes a noticeable share of the index's memory. */
void inverted_index_trim(struct inverted_index *);

/* Returns true when the index is idle. Any budget but 0 makes progress. */
bool inverted_index_step(struct inverted_index *, size_t *budget);
bool inverted_index_is_idle(const struct inverted_index *);

uint64_t inverted_index_documents(const struct inverted_index *);
uint64_t inverted_index_bytes(const struct inverted_index *);
/* Returns the part of those bytes that a flush and the end of a merge would free. */
uint64_t inverted_index_buffered_bytes(const struct inverted_index *);
/* From now on, no merge begins that would allocate more. A new index has no limit. */
void inverted_index_limit_merges(struct inverted_index *, uint64_t bytes);

/* The index must be flushed and idle. It must exist as long as records are located in the version. */
struct index_version inverted_index_share(const struct inverted_index *, size_t *budget);
/* Returns true when the version is freed. It may be all zero. */
bool index_version_free_step(struct index_version *, size_t *budget);

#endif

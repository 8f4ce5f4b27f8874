/* Maps the numbers of a collection's documents to their records.
 *
 * Field indexes hold numbers in place of addresses. A document keeps its number while it exists. So a write
 * or a move changes one slot of this table, and only those entries of an index whose keys change. Numbers are
 * local to a node: no file, hash, cursor or order of results may depend on them.
 *
 * The table is a radix tree of pages, shared copy-on-write like the trees of the indexes. It hands out the
 * lowest free number, and frees its empty pages. It borrows its records from the document tree of the same
 * store, view or build.
 *
 * The table takes 8.5 bytes a document, in pages of 64 numbers. The `memory_bytes` of each field index
 * includes an equal share of it. */
#ifndef CORACLE_INDEX_NUMBER_TABLE_H
#define CORACLE_INDEX_NUMBER_TABLE_H

#include "base/error.h"
#include "base/slab.h"
#include "index/record.h"

enum { NUMBER_PAGE_BITS = 6, NUMBER_PAGE_SLOTS = 1 << NUMBER_PAGE_BITS };

struct number_page {
  uint32_t references; /* of parents and tables; the page may change only if this is 1 */
  uint64_t used, full; /* a bit for each slot that is not NULL, and for each that has no free number */
  union {
    struct number_page *page;          /* reference-counted, and never empty */
    const struct store_record *record; /* in the lowest pages */
  } slots[NUMBER_PAGE_SLOTS];
};

/* One version of the table. */
struct number_table {
  struct number_page *root; /* reference-counted; NULL if the table is empty */
  unsigned shift;           /* a slot of the root covers 2^shift numbers */
  uint32_t references;      /* of its owners */
  uint64_t documents;
  uint64_t bytes;                   /* of its pages, without old ones that only other versions hold */
  const struct number_table *newer; /* in a held version: the table that it was taken from; else NULL */
  uint64_t unheld_from;             /* while a version is held, new documents get no lower number */
};

/* These three return a table with one reference, and take constant time. */
struct number_table *number_table_new(void);
/* Returns a version that later changes leave alone. */
struct number_table *number_table_share(const struct number_table *);
/* Returns such a version for a build, whose trees have both old and new documents. It finds the new ones in
 * the table. All held versions of a table that are in use must be from the same moment. */
struct number_table *number_table_hold(struct number_table *);

struct number_table *number_table_ref(struct number_table *);
/* Drops a reference, in steps like field_tree_free_step(). It reads no records. NULL is fine. */
MUST_CHECK bool number_table_unref_step(struct number_table *, size_t records);

/* Gives the record a free number. `held` is NULL or a held version, whose numbers are then not reused. */
void number_table_add(struct number_table *, struct store_record *, const struct number_table *held);
/* Passes the number of `old`, which is in the table, on to `record`. If that is NULL, it frees the number. */
void number_table_replace(struct number_table *, const struct store_record *old, struct store_record *record);

enum { NUMBER_LOOKUPS_MAX = 64 };
/* Does what number_table_get() does for each number, but faster. The version must not be a held one. */
void number_table_get_several(const struct number_table *, const uint32_t numbers[], size_t n,
                              const struct store_record *records[]);

/* Estimates the bytes that so many more documents take. */
uint64_t number_table_estimate_bytes(uint64_t documents);
/* Moves the page of *number, and the pages above it, out of draining slabs, and advances *number beyond that
 * page. Returns false if the table ends before it. */
bool number_table_move_path(struct number_table *, uint64_t *number, struct slab_mover *);

/* Returns NULL if the number is free in this version. */
static inline const struct store_record *number_table_find(const struct number_table *table,
                                                           uint32_t number) {
  const struct number_page *page = table->root;
  if (number >> table->shift >= NUMBER_PAGE_SLOTS) return NULL;
  for (unsigned shift = table->shift; page != NULL && shift > 0; shift -= NUMBER_PAGE_BITS)
    page = page->slots[(number >> shift) % NUMBER_PAGE_SLOTS].page;
  return page != NULL ? page->slots[number % NUMBER_PAGE_SLOTS].record : NULL;
}

/* A record's own number says nothing by itself: it may be left from an earlier table. */
static inline bool number_table_has(const struct number_table *table, const struct store_record *record) {
  return number_table_find(table, record->number) == record;
}

/* Returns the record for a number that an index holds. */
static inline const struct store_record *number_table_get(const struct number_table *table, uint32_t number) {
  const struct store_record *record = number_table_find(table, number);
  return record != NULL ? record : number_table_find(table->newer, number);
}

#endif

/* The cache of scans. For a leaf of the tree of documents, it keeps a column (json/column.h) of each path
 * that scans have read there. The rows are the leaf's records, which are also the bases.
 *
 * A write never touches the cache. The leaf only notes which of its rows have come and gone, and the next
 * scan rearranges the columns. Nothing is freed singly either. A full cache takes no more columns, so scans
 * of more data than it holds still find their first part. Once it has refused several times its size, it
 * starts again empty. A small collection would take very many scans to cause that, so the last part of the
 * cache is a *reserve* for small scans that repeat.
 *
 * A store and its views share one cache. A pointer into it is valid until the next column_cache_open(), and
 * never across turns.
 *
 * A column has each value's position, and a copy if the value has at most 40 bytes. So a row takes about 6
 * bytes plus the longest copy in its leaf. The cache has three limits: 1/16 of the node's memory, twice the
 * documents' size, and 2 GiB. The reserve is its last eighth, and the cache starts again after refusing eight
 * times its size.
 *
 * The cache has its own mappings, and counts as free memory. It shrinks once less than a quarter of the
 * memory is free, and is gone at 3/16. It is dropped at once if a large log entry needs the memory. */
#ifndef CORACLE_STORE_COLUMN_CACHE_H
#define CORACLE_STORE_COLUMN_CACHE_H

#include "store/view.h"
#include "json/column.h"
#include "json/paths.h"

struct column_cache;
struct cached_leaf;

/* Sets how much the cache may map, and unmaps the rest at once. A new store's cache may map nothing.
 * The limit of store/order_cache.h follows this one. */
void store_limit_column_cache(struct store *, uint64_t bytes);
uint64_t store_column_cache_bytes(const struct store *);
struct column_cache *store_view_column_cache(const struct store_view *);

/* Returns a keyed hash, which stands for the path in this cache. */
uint64_t column_cache_key(const struct column_cache *, const struct json_path *);
/* Notes that a scan wants a column of this collection. Returns true if one has lately wanted it before. */
bool column_cache_note_use(struct column_cache *, struct slice collection, uint64_t key);
/* Returns true if columns with so many values in all would about fit into the reserve. */
bool column_cache_fits_reserve(const struct column_cache *, uint64_t values_n);
/* Returns false, and counts a refusal, if the cache may have no space for a column. */
bool column_cache_offers_space(struct column_cache *);
/* Returns the leaf's columns, with the rows that the leaf has now. NULL means that the cache is full.
 * `may_use_reserve` holds for all calls until the next leaf is opened. */
struct cached_leaf *column_cache_open(struct column_cache *, const struct record_leaf *, bool may_use_reserve,
                                      size_t *budget);
/* Both accept NULL for the leaf. They return NULL if the column is missing, or if the cache is full. */
struct json_column *column_cache_find(const struct cached_leaf *, uint64_t key);
struct json_column *column_cache_add(struct column_cache *, struct cached_leaf *, uint64_t key, size_t width);

/* ---- For the store ---- */

struct column_cache *column_cache_new(const uint8_t key[STORE_HASH_KEY_BYTES]);
struct column_cache *column_cache_ref(struct column_cache *);
void column_cache_unref(struct column_cache *);
/* Empties the cache for good, and unmaps some of it. Returns true if nothing is left. */
bool column_cache_close_step(struct column_cache *, size_t records);

/* The part of a leaf that ties it to its columns. It is packed into the spare bytes of a leaf's slot. Copies
 * of a leaf have the same version, until a scan rearranges the columns for one of them. */
struct __attribute__((packed)) leaf_link {
  uint64_t version : 48; /* of the columns; 0 if there are none */
  uint32_t offset;       /* of its struct cached_leaf */
  uint64_t removed;      /* the rows of that version that are gone */
  uint64_t added;        /* today's rows that it lacks */
};

/* These note a change of n rows. The later rows move. */
void leaf_link_insert(struct leaf_link *, size_t row, size_t n);
void leaf_link_remove(struct leaf_link *, size_t row, size_t n);

#endif

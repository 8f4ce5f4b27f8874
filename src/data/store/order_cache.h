/* The cache of sorted lists. It holds a few *orders*: consecutive matches of a list, as a scan has sorted
 * them. query/sorted_ahead.h fills it, and takes the next pages from it.
 *
 * An order names each document by its position among the collection's ids. So it holds no id or value, keeps
 * no record alive, and stays right when records move. It is valid for one version of its collection.
 *
 * Each store has its own cache, which may take a sixteenth of the limit of store/column_cache.h, and at most
 * 8 MiB. That counts as used memory. A pointer into the cache is valid until the next call. */
#ifndef CORACLE_STORE_ORDER_CACHE_H
#define CORACLE_STORE_ORDER_CACHE_H

#include "store/view.h"

struct order_cache;

struct order_key {
  uint8_t digest[16]; /* of the collection's name and the query */
  uint64_t version;   /* from store_view_collection_version() */
};

struct cached_order {
  struct order_key key;
  uint32_t *positions; /* owned */
  size_t n;
  bool has_last_match; /* the list ends with this order */
  uint64_t total;      /* number of all matches, if the list counts them */
};

/* Returns a number that grows with each change of the collection's documents, also across a drop. Returns 0
 * if the collection is empty, or if the store has changed since the view was taken. */
uint64_t store_view_collection_version(const struct store_view *, const struct store *,
                                       struct slice collection);

/* Returns a new reference, which may outlive the store. */
struct order_cache *store_ref_order_cache(const struct store *);
void order_cache_unref(struct order_cache *);

/* Returns how many positions one order may have now. */
size_t order_cache_length_max(const struct order_cache *);
/* Returns an order with this key and position, and sets *at to the position's index. NULL: there is none. */
struct cached_order *order_cache_find(struct order_cache *, const struct order_key *, uint32_t position,
                                      size_t *at, size_t *budget);
/* Takes over the positions. The order replaces the least recently used one, unless it is too long. */
void order_cache_add(struct order_cache *, struct cached_order);
void order_cache_remove(struct cached_order *);

/* ---- For the store ---- */

/* A new cache may hold nothing. */
struct order_cache *order_cache_new(void);
/* Sets how much the cache may hold, and frees the rest at once. */
void order_cache_limit(struct order_cache *, uint64_t bytes);
void order_cache_clear(struct order_cache *);

#endif

#include "store/column_cache.h"

#include <assert.h>
#include <sodium.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/simulated.h"
#include "store/internal.h"
#include "store/order_cache.h"

enum {
  CHUNK_BYTES = 128 * 1024, /* one mapping */
  CHUNKS_MAX = 16 * 1024,   /* offsets have 32 bits, and a process has at most 65,530 mappings */
  REFUSED_SIZES = 8,        /* the cache is emptied when it has refused so many times its size */
  RESERVE_DIVISOR = 8,      /* the reserve is an eighth of the cache */
  ORDERS_DIVISOR = 16,      /* the cache of sorted lists may take a sixteenth as much */
  USED_BITS = 4096,
  COLUMNS_MAX = 128, /* of one leaf; this bounds the work of rearranging them */
};
#define VERSION_MAX ((UINT64_C(1) << 48) - 1)

struct column_cache {
  size_t references;
  uint8_t key[STORE_HASH_KEY_BYTES];
  ARRAY_OF(char *) chunks;
  size_t bytes_max;
  bool may_use_reserve; /* for the leaf that was opened last */
  size_t used_bytes;    /* the offset of the next allocation; offsets run through all chunks */
  uint64_t refused_bytes;
  uint64_t used[USED_BITS / 64]; /* a bit for each collection and path that scans have wanted, by its hash */
  uint64_t version;              /* the latest that a leaf has got */
  uint64_t emptied_version;      /* leaves with versions up to this have lost their columns */
};

struct listed_column {
  uint64_t key;
  struct json_column *column;
};

struct cached_leaf {
  uint64_t version;
  uint32_t capacity; /* of each column, in rows */
  uint32_t columns_n;
  struct listed_column *columns; /* its capacity is a power of two */
};

/* ---- Memory ---- */

struct column_cache *column_cache_new(const uint8_t key[STORE_HASH_KEY_BYTES]) {
  struct column_cache *cache = memory_zalloc(sizeof *cache);
  memcpy(cache->key, key, sizeof cache->key);
  return column_cache_ref(cache);
}

struct column_cache *column_cache_ref(struct column_cache *cache) {
  cache->references++;
  return cache;
}

void column_cache_unref(struct column_cache *cache) {
  if (--cache->references > 0) return;
  assert(cache->chunks.n == 0); /* its store has closed it */
  free((void *)cache->chunks.at);
  free(cache);
}

static void empty(struct column_cache *cache) {
  cache->emptied_version = cache->version;
  memset(cache->used, 0, sizeof cache->used);
  cache->used_bytes = 0;
}

static void keep_chunks(struct column_cache *cache, size_t n) {
  if (cache->used_bytes > n * CHUNK_BYTES) empty(cache);
  while (cache->chunks.n > n) memory_unmap_cache(cache->chunks.at[--cache->chunks.n], CHUNK_BYTES);
}

bool column_cache_close_step(struct column_cache *cache, size_t records) {
  enum { RECORDS_PER_CHUNK = 256 }; /* freeing them takes as long */
  cache->bytes_max = 0;
  keep_chunks(cache, (size_t)saturating_sub(cache->chunks.n, 1 + records / RECORDS_PER_CHUNK));
  return cache->chunks.n == 0;
}

void store_limit_column_cache(struct store *store, uint64_t bytes) {
  enum { UNMAPPED_CHUNKS_MAX = 64 }; /* in one call, while the memory is not needed */
  struct column_cache *cache = store->column_cache;
  const size_t allowed = (size_t)smaller_of(bytes / CHUNK_BYTES, CHUNKS_MAX);
  /* A larger cache would mostly hold the columns of leaves that are gone. */
  const size_t useful = (size_t)smaller_of(allowed, 1 + 2 * store->bytes / CHUNK_BYTES);
  const size_t surplus = (size_t)saturating_sub(cache->chunks.n, useful);
  keep_chunks(cache, (size_t)smaller_of(allowed, cache->chunks.n - smaller_of(surplus, UNMAPPED_CHUNKS_MAX)));
  cache->bytes_max = (useful - useful / 8) * CHUNK_BYTES; /* so a limit that wavers does not empty it */
  order_cache_limit(store->order_cache, bytes / ORDERS_DIVISOR);
}

uint64_t store_column_cache_bytes(const struct store *store) {
  return (uint64_t)store->column_cache->chunks.n * CHUNK_BYTES;
}

struct column_cache *store_view_column_cache(const struct store_view *view) {
  return view->column_cache;
}

static void *address_of(const struct column_cache *cache, size_t offset) {
  return cache->chunks.at[offset / CHUNK_BYTES] + offset % CHUNK_BYTES;
}

static size_t usable_bytes(const struct column_cache *cache) {
  if (cache->may_use_reserve) return cache->bytes_max;
  return cache->bytes_max - cache->bytes_max / RESERVE_DIVISOR;
}

bool column_cache_fits_reserve(const struct column_cache *cache, uint64_t values_n) {
  enum { SHORT_VALUE_BYTES = 8 }; /* with its position */
  return values_n * SHORT_VALUE_BYTES <= cache->bytes_max / RESERVE_DIVISOR;
}

/* Returns NULL if the cache is full. */
static void *allocate(struct column_cache *cache, size_t bytes) {
  assert(bytes % sizeof(uint64_t) == 0);
  const size_t rest_of_chunk = CHUNK_BYTES - cache->used_bytes % CHUNK_BYTES;
  const size_t offset = cache->used_bytes + (bytes > rest_of_chunk ? rest_of_chunk : 0);
  if (offset + bytes > usable_bytes(cache)) return NULL;
  if (offset / CHUNK_BYTES == cache->chunks.n) {
    char *chunk = memory_map_cache(CHUNK_BYTES);
    if (chunk == NULL) return NULL;
    *ARRAY_PUSH(cache->chunks) = chunk;
  }
  if (offset == 0) cache->refused_bytes = 0;
  cache->used_bytes = offset + bytes;
  return address_of(cache, offset);
}

/* ---- Leaves ---- */

void leaf_link_insert(struct leaf_link *link, size_t row, size_t n) {
  if (link->version == 0) return;
  for (; n > 0; n--) link->added = bits_insert(link->added, row) | bit_at(row);
}

void leaf_link_remove(struct leaf_link *link, size_t row, size_t n) {
  if (link->version == 0) return;
  for (; n > 0; n--) {
    if ((link->added >> row & 1) == 0) {
      /* The rows that have stayed are in their old order. */
      size_t old_row = row - bits_count(link->added & bits_below(row));
      FOR_EACH_BIT (gone, link->removed) {
        if (gone <= old_row) old_row++;
      }
      link->removed |= bit_at(old_row);
    }
    link->added = bits_remove(link->added, row);
  }
}

struct cached_leaf *column_cache_open(struct column_cache *cache, const struct record_leaf *leaf,
                                      bool may_use_reserve, size_t *budget) {
  enum { CAPACITY_STEP = 8, SPARE_ROWS = 4, REARRANGING_UNITS = 64 };
  struct leaf_link *link = leaf->link;
  cache->may_use_reserve = may_use_reserve;
  if (cache->version == VERSION_MAX) return NULL;
  if (cache->used_bytes > 0 && cache->refused_bytes > (uint64_t)REFUSED_SIZES * cache->used_bytes)
    empty(cache);
  struct cached_leaf *cached =
      link->version > cache->emptied_version ? address_of(cache, link->offset) : NULL;
  if (cached != NULL && cached->version == link->version && leaf->n <= cached->capacity) {
    if ((link->removed | link->added) == 0) return cached;
    for (size_t i = 0; i < cached->columns_n; i++)
      column_rearrange(cached->columns[i].column, link->removed, link->added, leaf->n);
    budget_spend(budget, (size_t)cached->columns_n * REARRANGING_UNITS);
    RARE_IF(link->removed != link->added, "the rows of columns move");
  } else {
    cached = allocate(cache, sizeof *cached);
    if (cached == NULL) return NULL;
    const size_t capacity = (leaf->n + SPARE_ROWS + CAPACITY_STEP - 1) / CAPACITY_STEP * CAPACITY_STEP;
    *cached = (struct cached_leaf){.capacity = (uint32_t)smaller_of(capacity, COLUMN_ROWS_MAX)};
    link->offset = (uint32_t)(cache->used_bytes - sizeof *cached);
  }
  cached->version = ++cache->version;
  *link = (struct leaf_link){.version = cached->version & VERSION_MAX, .offset = link->offset};
  return cached;
}

/* ---- Columns ---- */

uint64_t column_cache_key(const struct column_cache *cache, const struct json_path *path) {
  uint64_t key = 0;
  for (size_t i = 0; i < path->n; i++) {
    const struct slice name = path->steps[i].name;
    uint64_t pair[] = {key, 0};
    crypto_shorthash((uint8_t *)&pair[1], (const uint8_t *)name.at, name.n, cache->key);
    crypto_shorthash((uint8_t *)&key, (const uint8_t *)pair, sizeof pair, cache->key);
  }
  return key;
}

bool column_cache_note_use(struct column_cache *cache, struct slice collection, uint64_t key) {
  uint64_t hash;
  crypto_shorthash((uint8_t *)&hash, (const uint8_t *)collection.at, collection.n, cache->key);
  const size_t bit = (hash ^ key) % USED_BITS;
  const bool was_used = cache->used[bit / 64] >> bit % 64 & 1;
  cache->used[bit / 64] |= bit_at(bit % 64);
  return was_used;
}

bool column_cache_offers_space(struct column_cache *cache) {
  enum { USUAL_WIDTH = 8 };
  if (cache->used_bytes + 2 * column_bytes(COLUMN_ROWS_MAX, COLUMN_WIDTH_MAX) <= usable_bytes(cache))
    return true;
  cache->refused_bytes += column_bytes(COLUMN_ROWS_MAX, USUAL_WIDTH);
  return false;
}

struct json_column *column_cache_find(const struct cached_leaf *leaf, uint64_t key) {
  for (size_t i = 0; leaf != NULL && i < leaf->columns_n; i++)
    if (leaf->columns[i].key == key) return leaf->columns[i].column;
  return NULL;
}

/* Makes space in the leaf's list for one more column. */
static bool reserve_column(struct column_cache *cache, struct cached_leaf *leaf) {
  enum { COLUMNS_MIN = 4 };
  const size_t n = leaf->columns_n;
  /* The list doubles, so it is full only if its length is a power of two, from COLUMNS_MIN on. */
  if (n > 0 && (n < COLUMNS_MIN || bits_count(n) > 1)) return true;
  if (n == COLUMNS_MAX) return false;
  struct listed_column *columns = allocate(cache, (n > 0 ? 2 * n : COLUMNS_MIN) * sizeof *columns);
  if (columns == NULL) return false;
  if (n > 0) memcpy(columns, leaf->columns, n * sizeof *columns);
  leaf->columns = columns;
  return true;
}

struct json_column *column_cache_add(struct column_cache *cache, struct cached_leaf *leaf, uint64_t key,
                                     size_t width) {
  const size_t bytes = column_bytes(leaf != NULL ? leaf->capacity : COLUMN_ROWS_MAX, width);
  struct json_column *column = NULL;
  if (leaf != NULL && reserve_column(cache, leaf)) column = allocate(cache, bytes);
  if (column == NULL) {
    cache->refused_bytes += bytes;
    return NULL;
  }
  *column = (struct json_column){.capacity = leaf->capacity, .width = (uint32_t)width};
  leaf->columns[leaf->columns_n++] = (struct listed_column){key, column};
  return column;
}

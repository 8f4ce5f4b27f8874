#include "store/order_cache.h"

#include <stdlib.h>

#include "base/memory.h"
#include "store/internal.h"

enum { ORDERS_MAX = 8, LENGTH_MAX = 256 * 1024, POSITIONS_PER_UNIT = 2 };

struct slot {
  struct cached_order order; /* all zero if the slot is free */
  size_t found_at;           /* the index of the latest cursor; the next one is usually a page behind it */
  uint64_t used;             /* the value of `uses` at its latest use; 0 if the slot is free */
};

struct order_cache {
  size_t references;
  size_t length_max;
  uint64_t uses;
  struct slot slots[ORDERS_MAX];
};

struct order_cache *order_cache_new(void) {
  struct order_cache *cache = memory_zalloc(sizeof *cache);
  cache->references = 1;
  return cache;
}

struct order_cache *store_ref_order_cache(const struct store *store) {
  store->order_cache->references++;
  return store->order_cache;
}

void order_cache_unref(struct order_cache *cache) {
  if (--cache->references > 0) return;
  order_cache_clear(cache);
  free(cache);
}

void order_cache_remove(struct cached_order *order) {
  free(order->positions);
  *CONTAINER_OF(order, struct slot, order) = (struct slot){0};
}

void order_cache_clear(struct order_cache *cache) {
  for (size_t i = 0; i < ORDERS_MAX; i++) order_cache_remove(&cache->slots[i].order);
}

void order_cache_limit(struct order_cache *cache, uint64_t bytes) {
  cache->length_max = (size_t)smaller_of(bytes / ORDERS_MAX / sizeof(uint32_t), LENGTH_MAX);
  for (size_t i = 0; i < ORDERS_MAX; i++)
    if (cache->slots[i].order.n > cache->length_max) order_cache_remove(&cache->slots[i].order);
}

size_t order_cache_length_max(const struct order_cache *cache) {
  return cache->length_max;
}

/* Moves slot->found_at to the position. Returns false if the order lacks it. */
static bool seek_position(struct slot *slot, uint32_t position, size_t *budget) {
  const struct cached_order *order = &slot->order;
  size_t at = slot->found_at, passed = 0;
  for (; passed < order->n && order->positions[at] != position; passed++) at = at + 1 < order->n ? at + 1 : 0;
  budget_spend(budget, passed / POSITIONS_PER_UNIT);
  slot->found_at = at;
  return passed < order->n;
}

struct cached_order *order_cache_find(struct order_cache *cache, const struct order_key *key,
                                      uint32_t position, size_t *at, size_t *budget) {
  for (struct slot *slot = cache->slots; slot < cache->slots + ORDERS_MAX; slot++) {
    struct cached_order *order = &slot->order;
    if (memcmp(order->key.digest, key->digest, sizeof key->digest) != 0) continue;
    /* A busy collection would otherwise fill all slots with outdated orders. */
    if (order->key.version < key->version) order_cache_remove(order);
    if (order->key.version != key->version || !seek_position(slot, position, budget)) continue;
    slot->used = ++cache->uses;
    *at = slot->found_at;
    return order;
  }
  return NULL;
}

void order_cache_add(struct order_cache *cache, struct cached_order order) {
  if (order.n > cache->length_max) {
    free(order.positions);
    return;
  }
  struct slot *oldest = cache->slots;
  for (struct slot *slot = cache->slots; slot < cache->slots + ORDERS_MAX; slot++)
    if (slot->used < oldest->used) oldest = slot;
  order_cache_remove(&oldest->order);
  *oldest = (struct slot){.order = order, .used = ++cache->uses};
}

/* A hash table with linear probing (Knuth, TAOCP 3, section 6.4). It finds entries by their 64-bit hashes.
 *
 * An entry is a struct of the caller's that begins with a uint64_t for the table's use, and each call names
 * its size. Several entries may have the same hash, so the caller compares the keys:
 *
 *     for (struct hash_link *link = hash_table_find(t, hash, sizeof *link); link != NULL;
 *          link = hash_table_next(t, link, sizeof *link))
 *       if (has_key(link->item, key)) return link->item;
 *     hash_table_link(t, hash, item);
 *
 * The high bits of a hash choose the slot. Where clients choose the keys, the hash must have a secret key.
 * Adding or removing an entry may move all others. The table grows in one step, and ends the process when
 * memory runs out (base/memory.h). It shrinks only in hash_table_resize(). */
#ifndef CORACLE_BASE_HASH_TABLE_H
#define CORACLE_BASE_HASH_TABLE_H

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"

enum { HASH_TABLE_SLOTS_MIN = 4 };

/* All zero is an empty table. */
struct hash_table {
  char *slots;          /* owned; a free slot is all zero */
  uint32_t n, capacity; /* n < capacity, unless both are 0: a search ends at a free slot */
};

static inline void hash_table_close(struct hash_table *t) {
  free(t->slots);
  *t = (struct hash_table){0};
}

/* Returns the hash in a slot, or 0 if it is free. The hash 0 is therefore stored as 1. */
static inline uint64_t hash_slot_hash(const void *slot) {
  uint64_t hash;
  memcpy(&hash, slot, sizeof hash); /* entries may be packed */
  return hash;
}

static inline char *hash_slot_first(const struct hash_table *t, uint64_t hash, size_t entry_bytes) {
  return t->slots + ((hash >> 32) * t->capacity >> 32) * entry_bytes;
}

static inline char *hash_slot_after(const struct hash_table *t, char *slot, size_t entry_bytes) {
  return slot + entry_bytes < t->slots + t->capacity * entry_bytes ? slot + entry_bytes : t->slots;
}

/* Returns the first slot from `slot` on that is free or has this hash. */
static inline char *hash_slot_search(const struct hash_table *t, char *slot, uint64_t hash,
                                     size_t entry_bytes) {
  while (hash_slot_hash(slot) != 0 && hash_slot_hash(slot) != hash)
    slot = hash_slot_after(t, slot, entry_bytes);
  return slot;
}

/* Returns the entry in slot i, for i < t->capacity, or NULL if that slot is free. */
static inline void *hash_table_at(const struct hash_table *t, size_t i, size_t entry_bytes) {
  return hash_slot_hash(t->slots + i * entry_bytes) != 0 ? t->slots + i * entry_bytes : NULL;
}

/* Returns the first entry with this hash, or NULL. */
static inline void *hash_table_find(const struct hash_table *t, uint64_t hash, size_t entry_bytes) {
  if (t->n == 0) return NULL;
  char *slot = hash_slot_search(t, hash_slot_first(t, hash, entry_bytes), hash + (hash == 0), entry_bytes);
  return hash_slot_hash(slot) != 0 ? slot : NULL;
}

/* Returns the next entry with the same hash, or NULL. */
static inline void *hash_table_next(const struct hash_table *t, void *entry, size_t entry_bytes) {
  char *slot =
      hash_slot_search(t, hash_slot_after(t, entry, entry_bytes), hash_slot_hash(entry), entry_bytes);
  return hash_slot_hash(slot) != 0 ? slot : NULL;
}

/* Moves the entries into slots of which n entries fill half. */
static inline void hash_table_resize(struct hash_table *t, size_t n, size_t entry_bytes) {
  assert(n >= t->n && n < INT32_MAX / 2);
  struct hash_table resized = {.n = t->n, .capacity = (uint32_t)(HASH_TABLE_SLOTS_MIN + 2 * n)};
  resized.slots = memory_zalloc(resized.capacity * entry_bytes);
  for (size_t i = 0, capacity = t->capacity; i < capacity; i++) {
    const void *entry = hash_table_at(t, i, entry_bytes);
    if (entry == NULL) continue;
    char *first = hash_slot_first(&resized, hash_slot_hash(entry), entry_bytes);
    memcpy(hash_slot_search(&resized, first, 0, entry_bytes), entry, entry_bytes);
  }
  free(t->slots);
  *t = resized;
}

/* Takes the slot for `hash` at which a search for `wanted` ends. */
static inline void *hash_slot_take(struct hash_table *t, uint64_t hash, uint64_t wanted, size_t entry_bytes) {
  if (4 * (uint64_t)t->n >= 3 * (uint64_t)t->capacity) hash_table_resize(t, t->n, entry_bytes);
  char *slot = hash_slot_search(t, hash_slot_first(t, hash, entry_bytes), wanted, entry_bytes);
  t->n += hash_slot_hash(slot) == 0;
  return memcpy(slot, &hash, sizeof hash);
}

/* Returns a new entry, which is zero after its hash. */
static inline void *hash_table_add(struct hash_table *t, uint64_t hash, size_t entry_bytes) {
  return hash_slot_take(t, hash + (hash == 0), 0, entry_bytes);
}

/* Adds an entry only if none has this hash. That suits tables whose key is the hash itself. */
static inline void *hash_table_find_or_add(struct hash_table *t, uint64_t hash, size_t entry_bytes) {
  return hash_slot_take(t, hash + (hash == 0), hash + (hash == 0), entry_bytes);
}

/* A search ends at a free slot, so each entry whose search passes the hole moves into it. The unsigned
 * differences keep the order of distances around the end of the slots. */
static inline void hash_table_remove(struct hash_table *t, void *entry, size_t entry_bytes) {
  char *hole = entry;
  for (char *at = hole; hash_slot_hash(at = hash_slot_after(t, at, entry_bytes)) != 0;) {
    if ((size_t)(at - hash_slot_first(t, hash_slot_hash(at), entry_bytes)) < (size_t)(at - hole)) continue;
    memcpy(hole, at, entry_bytes);
    hole = at;
  }
  memset(hole, 0, entry_bytes);
  t->n--;
}

/* ---- Tables of pointers, for items that must not move ---- */

struct hash_link {
  uint64_t hash;
  void *item; /* not owned */
};

static inline void hash_table_link(struct hash_table *t, uint64_t hash, void *item) {
  struct hash_link *link = hash_table_add(t, hash, sizeof *link);
  link->item = item;
}

/* The item must be in the table under this hash. */
static inline void hash_table_unlink(struct hash_table *t, uint64_t hash, const void *item) {
  struct hash_link *link = hash_table_find(t, hash, sizeof *link);
  while (link != NULL && link->item != item) link = hash_table_next(t, link, sizeof *link);
  assert(link != NULL);
  hash_table_remove(t, link, sizeof *link);
}

#endif

/* A hash table with linear probing (Knuth, TAOCP 3, section 6.4).
 *
 * An entry is a struct of the caller's. Its first field, `hash`, belongs to the table, and keeps the low 2, 4
 * or 8 bytes of the hash. Several entries may have the same, so the caller compares the keys:
 *
 *     HASH_FOR_EACH(struct hash_link, link, &table, hash)
 *       if (has_key(link->item, key)) return link->item;
 *     hash_table_link(&table, hash, item);
 *
 * Where clients choose the keys, the hash must have a secret key. Adding or removing an entry may move all
 * others. The table grows in one step, and ends the process when memory runs out (base/memory.h). It shrinks
 * only when it is told to. The functions are inline, so that the layout is a constant to the compiler. */
#ifndef CORACLE_BASE_HASH_TABLE_H
#define CORACLE_BASE_HASH_TABLE_H

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"

/* All zero is an empty table. */
struct hash_table {
  char *slots;          /* owned; a free slot is all zero */
  uint32_t n, capacity; /* n < capacity, unless both are 0: a search ends at a free slot */
};

struct hash_layout {
  size_t entry_bytes, hash_bytes;
};
#define HASH_LAYOUT(type) ((struct hash_layout){sizeof(type), sizeof((type *)NULL)->hash})

/* ---- Slots: private ---- */

/* The tag is the part of a hash that an entry keeps. It is never 0, which marks a free slot. */
static inline uint64_t hash_tag(uint64_t hash, struct hash_layout l) {
  const uint64_t tag = hash & UINT64_MAX >> (64 - 8 * l.hash_bytes);
  return tag + (tag == 0);
}

static inline void *hash_tag_bytes(uint64_t *tag, struct hash_layout l) {
  return (char *)tag + (__BYTE_ORDER__ == __ORDER_BIG_ENDIAN__ ? sizeof *tag - l.hash_bytes : 0);
}

static inline uint64_t hash_slot_tag(const void *slot, struct hash_layout l) {
  uint64_t tag = 0;
  memcpy(hash_tag_bytes(&tag, l), slot, l.hash_bytes);
  return tag;
}

/* Scales the tag down to the capacity, which need not be a power of two. */
static inline char *hash_slot_first(const struct hash_table *t, uint64_t tag, struct hash_layout l) {
  return t->slots + ((tag << (64 - 8 * l.hash_bytes) >> 32) * t->capacity >> 32) * l.entry_bytes;
}

static inline char *hash_slot_after(const struct hash_table *t, char *slot, struct hash_layout l) {
  return slot + l.entry_bytes < t->slots + t->capacity * l.entry_bytes ? slot + l.entry_bytes : t->slots;
}

/* Returns the first slot from `slot` on that is free or has this tag. */
static inline char *hash_slot_search(const struct hash_table *t, char *slot, uint64_t tag,
                                     struct hash_layout l) {
  while (hash_slot_tag(slot, l) != 0 && hash_slot_tag(slot, l) != tag) slot = hash_slot_after(t, slot, l);
  return slot;
}

/* Gives the tag to the slot at which a search for `wanted` ends. */
static inline void *hash_slot_take(struct hash_table *t, uint64_t tag, uint64_t wanted,
                                   struct hash_layout l) {
  char *slot = hash_slot_search(t, hash_slot_first(t, tag, l), wanted, l);
  t->n += hash_slot_tag(slot, l) == 0;
  return memcpy(slot, hash_tag_bytes(&tag, l), l.hash_bytes);
}

static inline void *hash_slot_entry(char *slot, struct hash_layout l) {
  return hash_slot_tag(slot, l) != 0 ? slot : NULL;
}

/* ---- Finding: NULL stands for no entry ---- */

static inline void *hash_table_find(const struct hash_table *t, uint64_t hash, struct hash_layout l) {
  if (t->n == 0) return NULL;
  const uint64_t tag = hash_tag(hash, l);
  return hash_slot_entry(hash_slot_search(t, hash_slot_first(t, tag, l), tag, l), l);
}

static inline void *hash_table_find_next(const struct hash_table *t, void *entry, struct hash_layout l) {
  return hash_slot_entry(hash_slot_search(t, hash_slot_after(t, entry, l), hash_slot_tag(entry, l), l), l);
}

/* Loops over the entries whose hash may be `value`. */
#define HASH_FOR_EACH(type, entry, table, value)                                                             \
  for (__typeof__(type) *(entry) = hash_table_find(table, value, HASH_LAYOUT(type)); (entry) != NULL;        \
       (entry) = hash_table_find_next(table, entry, HASH_LAYOUT(type)))

/* Looks into slot i, for i < t->capacity. */
static inline void *hash_table_at(const struct hash_table *t, size_t i, struct hash_layout l) {
  return hash_slot_entry(t->slots + i * l.entry_bytes, l);
}

/* Begins to load the slot that a search for this hash reads first. */
static inline void hash_table_prefetch(const struct hash_table *t, uint64_t hash, struct hash_layout l) {
  if (t->n > 0) memory_prefetch(hash_slot_first(t, hash_tag(hash, l), l));
}

/* ---- Changing ---- */

static inline void hash_table_close(struct hash_table *t) {
  free(t->slots);
  *t = (struct hash_table){0};
}

static inline __attribute__((always_inline)) void hash_table_resize(struct hash_table *t, size_t capacity,
                                                                    struct hash_layout l) {
  assert(t->n < capacity && capacity <= UINT32_MAX);
  const struct hash_table old = *t,
                          resized = {memory_zalloc(capacity * l.entry_bytes), t->n, (uint32_t)capacity};
  for (size_t i = 0; i < old.capacity; i++) {
    const void *entry = hash_table_at(&old, i, l);
    if (entry == NULL) continue;
    char *first = hash_slot_first(&resized, hash_slot_tag(entry, l), l);
    memcpy(hash_slot_search(&resized, first, 0, l), entry, l.entry_bytes);
  }
  free(old.slots);
  *t = resized;
}

/* A full table doubles before it takes another entry. */
static inline bool hash_table_is_full(const struct hash_table *t) {
  return 4 * (uint64_t)t->n >= 3 * (uint64_t)t->capacity;
}

static inline void hash_table_grow_if_full(struct hash_table *t, struct hash_layout l) {
  enum { CAPACITY_MIN = 16 };
  if (hash_table_is_full(t))
    hash_table_resize(t, t->capacity > 0 ? 2 * (size_t)t->capacity : CAPACITY_MIN, l);
}

/* As hash_table_add(), for a caller that resizes the table by a rule of its own. */
static inline void *hash_table_put(struct hash_table *t, uint64_t hash, struct hash_layout l) {
  assert(t->n + 1 < t->capacity);
  return hash_slot_take(t, hash_tag(hash, l), 0, l);
}

/* Returns a new entry, which is zero after its hash. */
static inline void *hash_table_add(struct hash_table *t, uint64_t hash, struct hash_layout l) {
  hash_table_grow_if_full(t, l);
  return hash_table_put(t, hash, l);
}

/* For tables whose key is the hash itself. */
static inline void *hash_table_find_or_add(struct hash_table *t, uint64_t hash, struct hash_layout l) {
  hash_table_grow_if_full(t, l);
  return hash_slot_take(t, hash_tag(hash, l), hash_tag(hash, l), l);
}

/* A search ends at a free slot, so each entry whose search passes the hole moves into it. The unsigned
 * differences keep the order of distances around the end of the slots. */
static inline void hash_table_remove(struct hash_table *table, void *entry, struct hash_layout l) {
  const struct hash_table t = *table;
  char *hole = entry;
  for (char *at = hash_slot_after(&t, hole, l); hash_slot_tag(at, l) != 0; at = hash_slot_after(&t, at, l)) {
    if ((size_t)(at - hash_slot_first(&t, hash_slot_tag(at, l), l)) < (size_t)(at - hole)) continue;
    memcpy(hole, at, l.entry_bytes);
    hole = at;
  }
  memset(hole, 0, l.entry_bytes);
  table->n--;
}

/* ---- Tables of pointers, for items that must not move ---- */

struct hash_link {
  uint64_t hash;
  void *item; /* not owned */
};

static inline void hash_table_link(struct hash_table *t, uint64_t hash, void *item) {
  ((struct hash_link *)hash_table_add(t, hash, HASH_LAYOUT(struct hash_link)))->item = item;
}

/* The item must be in the table under this hash. */
static inline void hash_table_unlink(struct hash_table *t, uint64_t hash, const void *item) {
  struct hash_link *link = hash_table_find(t, hash, HASH_LAYOUT(struct hash_link));
  while (link->item != item) link = hash_table_find_next(t, link, HASH_LAYOUT(struct hash_link));
  hash_table_remove(t, link, HASH_LAYOUT(struct hash_link));
}

#endif

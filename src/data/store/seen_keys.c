#include "store/seen_keys.h"

struct __attribute__((packed)) seen_key {
  uint64_t hash;
  uint32_t line;
};

/* The digest of an id has only its lower half. Its last bits are free, since the first choose the slot. */
static size_t table_of(struct digest key) {
  return (key.high ^ key.low) % SEEN_KEYS_TABLES;
}

bool seen_keys_have(const struct seen_keys *seen, struct digest key) {
  return hash_table_find(&seen->tables[table_of(key)], key.low, HASH_LAYOUT(struct seen_key)) != NULL;
}

uint64_t seen_keys_add(struct seen_keys *seen, struct digest key, uint64_t line) {
  enum { CAPACITY_MIN = 16 };
  const struct hash_layout layout = HASH_LAYOUT(struct seen_key);
  struct hash_table *table = &seen->tables[table_of(key)];
  const struct seen_key *earlier = hash_table_find(table, key.low, layout);
  if (earlier != NULL) return earlier->line;

  if (hash_table_is_full(table)) {
    const size_t added_n = CAPACITY_MIN + table->capacity / 2;
    hash_table_resize(table, table->capacity + added_n, layout);
    seen->bytes += added_n * sizeof(struct seen_key);
  }
  struct seen_key *added = hash_table_put(table, key.low, layout);
  added->line = (uint32_t)smaller_of(line, UINT32_MAX);
  return 0;
}

void seen_keys_close(struct seen_keys *seen) {
  for (size_t i = 0; i < SEEN_KEYS_TABLES; i++) hash_table_close(&seen->tables[i]);
  seen->bytes = 0;
}

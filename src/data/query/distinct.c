#include "query/distinct.h"

#include <sodium.h>

#include "base/hash_table.h"

enum {
  SHARD_BITS = 6,
  SHARDS = 1 << SHARD_BITS,
  VALUE_UNITS = 24, /* cost of finding a value, apart from its bytes */
  MOVE_UNITS = 4,   /* of moving it to a larger table */
};

struct distinct_shard {
  struct hash_table table;
  struct bytes keys; /* each is the number of a count, a text and a NUL */
};

struct distinct_slot {
  uint32_t hash;
  uint32_t key_at; /* in the shard's `keys` */
};

static uint64_t hash_of(struct distinct_set *set, struct distinct_count *count, struct slice text) {
  static const uint64_t multiplier = 0x9e3779b97f4a7c15; /* 2^64 divided by the golden ratio */
  uint64_t hash;
  if (count->number == 0) count->number = ++set->counts_n;
  crypto_shorthash((uint8_t *)&hash, (const uint8_t *)text.at, text.n, set->seed);
  hash = (hash + count->number) * multiplier;
  return hash ^ hash >> 32;
}

/* The table takes the low half of the hash. */
static struct distinct_shard *shard_of(struct distinct_set *set, uint64_t hash) {
  if (set->shards == NULL) {
    set->bytes = SHARDS * sizeof *set->shards;
    set->shards = memory_zalloc(set->bytes);
  }
  return &set->shards[hash >> (64 - SHARD_BITS)];
}

static size_t shard_bytes(const struct distinct_shard *shard) {
  return shard->table.capacity * sizeof(struct distinct_slot) + shard->keys.capacity;
}

static bool has_key_at(const struct bytes *keys, size_t at, uint64_t number, struct slice text) {
  const size_t text_at = at + sizeof number;
  return text_at + text.n < keys->n && memcmp(keys->data + at, &number, sizeof number) == 0 &&
         keys->data[text_at + text.n] == '\0' && memcmp(keys->data + text_at, text.at, text.n) == 0;
}

static void add_text(struct distinct_set *set, struct distinct_count *count, struct slice text, uint64_t hash,
                     size_t *budget) {
  struct distinct_shard *shard = shard_of(set, hash);
  budget_spend(budget, VALUE_UNITS + text.n);
  HASH_FOR_EACH (struct distinct_slot, slot, &shard->table, hash)
    if (has_key_at(&shard->keys, slot->key_at, count->number, text)) return;

  const size_t bytes_before = shard_bytes(shard);
  if (hash_table_is_full(&shard->table)) budget_spend(budget, MOVE_UNITS * (size_t)shard->table.n);
  struct distinct_slot *slot = hash_table_add(&shard->table, hash, HASH_LAYOUT(struct distinct_slot));
  assert(shard->keys.n < UINT32_MAX);
  slot->key_at = (uint32_t)shard->keys.n;
  bytes_append(&shard->keys, &count->number, sizeof count->number);
  bytes_append_slice(&shard->keys, text);
  bytes_append(&shard->keys, "", 1);
  set->bytes += shard_bytes(shard) - bytes_before;
  set->values_n++;
  count->n++;
}

enum group_text_fault distinct_add(struct distinct_set *set, struct distinct_count *count, struct slice value,
                                   size_t *budget) {
  if (json_type(value) == JSON_NULL) return GROUP_TEXT_FINE;
  set->text.n = 0;
  const enum group_text_fault fault = group_text_append(value, 0, &set->scratch, &set->text, budget);
  const struct slice text = slice_of_bytes(&set->text);
  if (fault == GROUP_TEXT_FINE) add_text(set, count, text, hash_of(set, count, text), budget);
  return fault;
}

void distinct_add_rows(struct distinct_set *set, struct distinct_count *const counts[],
                       const struct json_column *column, const void *bases, uint64_t rows, size_t *budget) {
  enum { CACHED_VALUES_MAX = 1024 }; /* the keys of a small set are in the cache anyway */
  struct slice texts[COLUMN_ROWS_MAX];
  uint64_t hashes[COLUMN_ROWS_MAX];
  rows &= column->rows[ROWS_PRESENT] & ~column_find_word(column, bases, rows, JSON_NULL);
  FOR_EACH_BIT (i, rows) {
    texts[i] = group_text_of_row(column, bases, i);
    if (slice_is(texts[i], "-0")) texts[i] = slice_of("0");
    hashes[i] = hash_of(set, counts[i], texts[i]);
    hash_table_prefetch(&shard_of(set, hashes[i])->table, hashes[i], HASH_LAYOUT(struct distinct_slot));
  }
  FOR_EACH_BIT (i, set->values_n > CACHED_VALUES_MAX ? rows : 0) {
    const struct distinct_shard *shard = shard_of(set, hashes[i]);
    const struct distinct_slot *slot =
        hash_table_find(&shard->table, hashes[i], HASH_LAYOUT(struct distinct_slot));
    if (slot != NULL) __builtin_prefetch(shard->keys.data + slot->key_at);
  }
  FOR_EACH_BIT (i, rows) add_text(set, counts[i], texts[i], hashes[i], budget);
}

void distinct_end_counts(struct distinct_set *set) {
  enum { KEPT_VALUES_MAX = 8192 }; /* most counts are small, and would not pay for new tables */
  if (set->values_n > KEPT_VALUES_MAX) distinct_close(set);
}

void distinct_close(struct distinct_set *set) {
  for (size_t i = 0; set->shards != NULL && i < SHARDS; i++) {
    hash_table_close(&set->shards[i].table);
    bytes_close(&set->shards[i].keys);
  }
  free(set->shards);
  bytes_close(&set->text);
  bytes_close(&set->scratch);
  *set = (struct distinct_set){.seed = set->seed};
}

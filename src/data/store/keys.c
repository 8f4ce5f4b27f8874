/* Idempotency keys: the store remembers the outcomes of the newest commands that had a key, so that a retry
 * gets the original outcome and has no second effect. internal.h describes the data structure. */
#include "store/internal.h"

#include "base/array.h"
#include "base/codec.h"
#include "base/memory.h"
#include "base/protocol.h"
#include "store/partial.h"
#include "store/progress.h"

#include <assert.h>
#include <sodium.h>
#include <stdlib.h>

/* ---- The hash table of idempotency keys ---- */

bool key_decode(const uint8_t bytes[KEY_BYTES], struct store_key *key) {
  struct reader r = reader_of(bytes + sizeof key->once, KEY_BYTES - sizeof key->once);
  memcpy(&key->once, bytes, sizeof key->once);
  key->revision = get_u64(&r);
  key->outcome = get_u8(&r);
  key->failed_outcome = get_u8(&r);
  key->failed = get_u16(&r);
  if (key->outcome == STORE_REFUSED)
    return outcome_is_failure(key->failed_outcome) && key->failed < COMMAND_CASCADE_MAX;
  if (key->failed != 0 || (int)key->failed_outcome != 0) return false;
  return outcome_is_violation(key->outcome) || key->outcome == STORE_CHANGE_ENDED ||
         (key->outcome < STORE_REFUSED && key->outcome != STORE_BASE_MOVED);
}

/* Each key has a sequence number, and lives in the chunk number / KEYS_PER_CHUNK. The hash table links to a
 * key by its slot, which is its number % SLOTS. */
#define SLOTS (2 * (uint64_t)STORE_KEYS_MAX)
_Static_assert(SLOTS < UINT32_MAX, "a link holds 1 + any slot");
enum { BLOCK_BUCKETS = 512 };

struct idempotency_chunk {
  uint32_t references; /* reference count: one for the table, and one for each snapshot view */
  uint32_t ids_n;      /* number of its remembered keys for which has_claimed_id() is true */
  struct key_entry {
    uint8_t bytes[KEY_BYTES];
    uint32_t next; /* 1 + the slot of the next older key in the same bucket; 0 ends the chain */
  } entries[KEYS_PER_CHUNK];
};
_Static_assert(sizeof(struct key_entry) == 64, "an entry fills one cache line");

struct idempotency_table {
  struct queue chunks; /* of pointers to struct idempotency_chunk; the first has the oldest key */
  /* The hash buckets, in blocks. A bucket holds 1 + the slot of its newest key. */
  ARRAY_OF(uint32_t *) blocks;
  uint32_t buckets_n;
};

/* Returns the key's position, counted from the oldest. Takes its slot or its number. */
static uint64_t position_of(const struct keys *keys, uint64_t slot) {
  return (slot - keys->first) % SLOTS;
}

static struct idempotency_chunk **chunk_of(const struct keys *keys, uint64_t slot) {
  const uint64_t at = keys->first % KEYS_PER_CHUNK + position_of(keys, slot);
  return queue_at(&keys->table->chunks, (size_t)(at / KEYS_PER_CHUNK));
}

static struct key_entry *entry_at(const struct keys *keys, uint64_t slot) {
  return &(*chunk_of(keys, slot))->entries[slot % KEYS_PER_CHUNK];
}

enum { NOTE_OFFSET = offsetof(struct command_once, note), OUTCOME_OFFSET = sizeof(struct command_once) + 8 };

/* An id has no control characters. All other notes begin with one: they are empty, or begin with a zero byte
 * or with the highest byte of a generated id's time. */
static bool has_claimed_id(const uint8_t bytes[KEY_BYTES]) {
  return bytes[NOTE_OFFSET] >= ' ';
}

static uint32_t highest_bit(uint32_t n) {
  return UINT32_C(1) << (31 - __builtin_clz(n));
}

static uint32_t *bucket_at(const struct keys *keys, uint32_t number) {
  return &keys->table->blocks.at[number / BLOCK_BUCKETS][number % BLOCK_BUCKETS];
}

/* Linear hashing: a bucket that does not exist yet is still part of the one without its highest bit. */
static uint32_t *bucket_of(const struct keys *keys, const uint8_t digest[COMMAND_DIGEST_BYTES]) {
  uint8_t hash[crypto_shorthash_BYTES];
  uint32_t low;
  crypto_shorthash(hash, digest, COMMAND_DIGEST_BYTES, keys->hash_key);
  memcpy(&low, hash, sizeof low);
  const uint32_t bit = highest_bit(keys->table->buckets_n), number = low & (2 * bit - 1);
  return bucket_at(keys, number < keys->table->buckets_n ? number : number - bit);
}

/* Adds one bucket, and moves its keys to it. Both chains keep their order. */
static void add_bucket(struct keys *keys) {
  const uint32_t number = keys->table->buckets_n++;
  if (number % BLOCK_BUCKETS == 0)
    *ARRAY_PUSH(keys->table->blocks) = memory_zalloc(BLOCK_BUCKETS * sizeof(uint32_t));
  if (number == 0) return;
  uint32_t *const added = bucket_at(keys, number), *end = added;
  for (uint32_t *link = bucket_at(keys, number - highest_bit(number)); *link != 0;) {
    struct key_entry *entry = entry_at(keys, *link - 1);
    if (bucket_of(keys, entry->bytes) != added) {
      link = &entry->next;
      continue;
    }
    *end = *link;
    *link = entry->next;
    end = &entry->next;
    *end = 0;
  }
}

static void chunk_unref(struct idempotency_chunk *chunk) {
  assert(chunk->references > 0);
  if (--chunk->references == 0) free(chunk);
}

static void drop_oldest_chunk(struct idempotency_table *table) {
  chunk_unref(*(struct idempotency_chunk **)queue_at(&table->chunks, 0));
  queue_pop(&table->chunks);
}

bool store_find_idempotency_key(const struct store *store, const uint8_t key[COMMAND_DIGEST_BYTES],
                                struct store_key *found) {
  const struct keys *keys = &store->keys;
  if (keys->table == NULL) return false;
  for (uint32_t at = *bucket_of(keys, key); at != 0;) {
    const struct key_entry *entry = entry_at(keys, at - 1);
    if (memcmp(entry->bytes, key, COMMAND_DIGEST_BYTES) == 0) {
      bool is_valid = key_decode(entry->bytes, found);
      assert(is_valid);
      return is_valid;
    }
    at = entry->next;
  }
  return false;
}

uint64_t store_idempotency_key_count(const struct store *store) {
  return store->keys.end - store->keys.first;
}

/* The oldest key is the last in its bucket's chain, because new keys are inserted at the front. */
static void forget_oldest_key(struct keys *keys) {
  const uint32_t slot = (uint32_t)(keys->first % SLOTS);
  uint32_t *link = bucket_of(keys, entry_at(keys, slot)->bytes);
  while (*link != slot + 1) {
    assert(*link != 0);
    link = &entry_at(keys, *link - 1)->next;
  }
  *link = 0;
  if (has_claimed_id(entry_at(keys, slot)->bytes)) (*chunk_of(keys, slot))->ids_n--;
  keys->first++;
  if (keys->first % KEYS_PER_CHUNK == 0) drop_oldest_chunk(keys->table);
}

struct store_key keys_at(const struct store *store, uint64_t position) {
  struct store_key key;
  assert(position < store_idempotency_key_count(store));
  const bool is_valid = key_decode(entry_at(&store->keys, store->keys.first + position)->bytes, &key);
  assert(is_valid);
  return key;
}

void keys_evict_oldest(struct store *store) {
  const uint8_t *oldest = entry_at(&store->keys, store->keys.first)->bytes;
  if (oldest[OUTCOME_OFFSET] == STORE_CHANGE_ENDED) progress_forget_key(store, oldest);
  state_hash_subtract(&store->state_hash, state_hash_of(oldest, KEY_BYTES));
  forget_oldest_key(&store->keys);
}

uint64_t keys_limit(const struct store *store) {
  return store_protocol(store) >= PROTOCOL_LASTING_KEYS ? STORE_KEYS_MAX : STORE_KEYS_KEPT;
}

bool store_add_idempotency_key(struct store *store, const uint8_t bytes[KEY_BYTES], uint64_t keys_max) {
  struct keys *keys = &store->keys;
  struct store_key key;
  bool evicts = store_idempotency_key_count(store) == keys_max, is_held = true;
  if (store->partial != NULL && key_decode(bytes, &key))
    is_held = partial_add_key(store, &key, keys_max, &evicts);
  if (evicts) keys_evict_oldest(store);
  if (!is_held) return false;
  state_hash_add(&store->state_hash, state_hash_of(bytes, KEY_BYTES));

  const uint32_t slot = (uint32_t)(keys->end % SLOTS);
  if (keys->table == NULL) {
    keys->table = memory_zalloc(sizeof *keys->table);
    keys->table->chunks = QUEUE_OF(struct idempotency_chunk *);
  }
  if (slot % KEYS_PER_CHUNK == 0) {
    struct idempotency_chunk *chunk = memory_alloc(sizeof *chunk);
    chunk->references = 1;
    chunk->ids_n = 0;
    *(struct idempotency_chunk **)queue_push(&keys->table->chunks) = chunk;
  }
  struct key_entry *entry = entry_at(keys, slot);
  if (keys->table->buckets_n <= store_idempotency_key_count(store)) add_bucket(keys);
  uint32_t *bucket = bucket_of(keys, bytes);
  memcpy(entry->bytes, bytes, KEY_BYTES);
  if (has_claimed_id(bytes)) (*chunk_of(keys, slot))->ids_n++;
  entry->next = *bucket;
  *bucket = slot + 1;
  keys->end++;
  return true;
}

bool keys_free_step(struct keys *keys, size_t chunks) {
  struct idempotency_table *table = keys->table;
  if (table == NULL) return true;
  while (table->chunks.n > 0) {
    if (chunks-- == 0) return false;
    drop_oldest_chunk(table);
  }
  queue_close(&table->chunks);
  for (size_t i = 0; i < table->blocks.n; i++) free(table->blocks.at[i]);
  ARRAY_CLOSE(table->blocks);
  free(table);
  keys->table = NULL;
  keys->first = 0;
  keys->end = 0;
  return true;
}

/* ---- The ids of claimed documents ---- */

/* Returns the number of the first key from `number` on that holds a claimed id, or keys->end. */
static uint64_t next_claimed_id(const struct keys *keys, uint64_t number) {
  for (; number < keys->end; number++) {
    if ((*chunk_of(keys, number))->ids_n == 0)
      number += KEYS_PER_CHUNK - 1 - number % KEYS_PER_CHUNK;
    else if (has_claimed_id(entry_at(keys, number)->bytes))
      return number;
  }
  return keys->end;
}

uint64_t store_oldest_claimed_id_revision(const struct store *store) {
  const struct keys *keys = &store->keys;
  const uint64_t number = next_claimed_id(keys, keys->first);
  struct store_key key;
  return number < keys->end && key_decode(entry_at(keys, number)->bytes, &key) ? key.revision : 0;
}

void keys_erase_claimed_ids(struct store *store) {
  struct keys *keys = &store->keys;
  for (uint64_t number = keys->first; (number = next_claimed_id(keys, number)) < keys->end; number++) {
    struct idempotency_chunk **chunk = chunk_of(keys, number);
    if ((*chunk)->references > 1) { /* an image that is being written or sent must keep its bytes */
      struct idempotency_chunk *copy = memcpy(memory_alloc(sizeof *copy), *chunk, sizeof *copy);
      chunk_unref(*chunk);
      copy->references = 1;
      *chunk = copy;
    }
    uint8_t *bytes = entry_at(keys, number)->bytes;
    state_hash_subtract(&store->state_hash, state_hash_of(bytes, KEY_BYTES));
    memset(bytes + NOTE_OFFSET, 0, COMMAND_DIGEST_BYTES);
    state_hash_add(&store->state_hash, state_hash_of(bytes, KEY_BYTES));
    (*chunk)->ids_n--;
  }
}

/* ---- Views of the keys, for snapshots ---- */

struct keys_view keys_take_view(const struct keys *keys) {
  struct keys_view view = {0};
  if (keys->first == keys->end) return view;
  const struct queue *chunks = &keys->table->chunks;
  view.chunks = memory_alloc(chunks->n * sizeof(struct idempotency_chunk *));
  for (size_t i = 0; i < chunks->n; i++) {
    struct idempotency_chunk *chunk = *(struct idempotency_chunk **)queue_at(chunks, i);
    assert(chunk->references > 0 && chunk->references < UINT32_MAX);
    chunk->references++;
    view.chunks[view.chunks_n++] = chunk;
  }
  view.skipped = (size_t)(keys->first % KEYS_PER_CHUNK);
  view.n = keys->end - keys->first;
  return view;
}

bool keys_view_free_step(struct keys_view *view, size_t chunks) {
  while (view->chunks_n > 0) {
    if (chunks-- == 0) return false;
    chunk_unref(view->chunks[--view->chunks_n]);
  }
  free(view->chunks);
  *view = (struct keys_view){0};
  return true;
}

const uint8_t *keys_view_at(const struct keys_view *view, uint64_t i) {
  assert(i < view->n);
  const size_t at = view->skipped + (size_t)i;
  return view->chunks[at / KEYS_PER_CHUNK]->entries[at % KEYS_PER_CHUNK].bytes;
}

/* ---- Retries ---- */

void keys_remember_result(struct store *store, const struct command_once *once,
                          const struct store_result *result) {
  uint8_t key[KEY_BYTES];
  memcpy(key, once, sizeof *once);
  uint8_t *at = write_uint(key + sizeof *once, result->revision, 8);
  at = write_uint(at, result->outcome, 1);
  at = write_uint(at, result->failed_outcome, 1);
  write_uint(at, result->failed, 2);
  store_add_idempotency_key(store, key, keys_limit(store));
}

static bool is_same_request(const struct store_key *first, const struct command_once *once) {
  return memcmp(first->once.request, once->request, sizeof once->request) == 0;
}

/* Finds the stored outcome of the request that is being retried. Before the first protocol version raise,
 * keys were not scoped by access token; `shared_key` is the key in that old form. A match on it counts only
 * if it dates from that time and has the same request hash; otherwise it belongs to another client. */
static bool find_original_outcome(const struct store *store, const struct command_once *once,
                                  const uint8_t *shared_key, struct store_key *first) {
  if (store_find_idempotency_key(store, once->key, first)) return true;
  if (shared_key == NULL || !store_find_idempotency_key(store, shared_key, first)) return false;
  const uint64_t raised_at = store->protocol.first_raise_revision;
  return (raised_at == 0 || first->revision < raised_at) && is_same_request(first, once);
}

bool store_replay_outcome(const struct store *store, const struct command_once *once,
                          const uint8_t *shared_key, struct store_result *result) {
  struct store_key first;
  const bool is_known = find_original_outcome(store, once, shared_key, &first);
  if (!is_known && !store_has_unfinished_change(store, once->key)) return false;
  if (!is_known || !is_same_request(&first, once) || first.outcome == STORE_CHANGE_ENDED) {
    result->outcome = STORE_KEY_REUSED;
    return true;
  }
  result->outcome = first.outcome;
  result->revision = first.revision;
  result->replayed = true;
  memcpy(result->note, first.once.note, COMMAND_DIGEST_BYTES);
  result->failed = first.failed;
  result->failed_outcome = first.failed_outcome;
  return true;
}

/* Documents that expire: the clock by which they do, and the order in which.
 *
 * The log carries a count of milliseconds (COMMAND_CLOCK), and the store keeps the highest one as its clock.
 * A document gets its time when it is written. Nothing expires by itself: the leader deletes the documents
 * whose time has come.
 *
 * These documents have entries in a tree of their own (struct record_tree). The "collection" of an entry is
 * the time, big-endian, followed by the document's collection; its id is that of the document.
 *
 * After the first count, the clock stays, also when nothing expires any more. */
#include "store/internal.h"

#include "base/codec.h"

uint64_t expiring_time(uint64_t clock_ms, uint64_t lasts_ms) {
  /* Two thousandths are added, rounded up: the clocks of the leader and of the client may each be wrong by
   * one. */
  enum { MS_PER_MORE = 500 };
  const uint64_t more_ms = lasts_ms / MS_PER_MORE + (lasts_ms % MS_PER_MORE > 0);
  if (more_ms >= UINT64_MAX - lasts_ms || lasts_ms + more_ms >= UINT64_MAX - clock_ms) return UINT64_MAX;
  return clock_ms + lasts_ms + more_ms;
}

/* ---- Entries ---- */

struct entry_key {
  char bytes[EXPIRY_BYTES + COLLECTION_BYTES_MAX]; /* time and collection */
  size_t n;
};

static struct entry_key key_of(const struct store_record *document) {
  const struct slice collection = store_record_collection(document);
  const uint64_t time_ms = store_record_expires_ms(document);
  struct entry_key key = {.n = EXPIRY_BYTES + collection.n};
  for (size_t i = 0; i < EXPIRY_BYTES; i++) key.bytes[i] = (char)(time_ms >> (8 * (EXPIRY_BYTES - 1 - i)));
  memcpy(key.bytes + EXPIRY_BYTES, collection.at, collection.n);
  return key;
}

static uint64_t time_of(const struct store_record *entry) {
  uint64_t time_ms = 0;
  for (size_t i = 0; i < EXPIRY_BYTES; i++) time_ms = time_ms << 8 | (uint8_t)entry->data[i];
  return time_ms;
}

void expiring_change(struct expiring *e, const struct store_record *old, const struct store_record *record) {
  if (old != NULL && old->expires) {
    const struct entry_key key = key_of(old);
    record_tree_remove_entry(&e->entries, (struct slice){key.bytes, key.n}, store_record_id(old));
  }
  if (record != NULL && record->expires) {
    const struct entry_key key = key_of(record);
    record_tree_insert_entry(&e->entries, (struct slice){key.bytes, key.n}, store_record_id(record));
  }
}

/* ---- The clock ---- */

static struct state_hash clock_state_hash(uint64_t clock_ms) {
  uint8_t bytes[EXPIRY_BYTES];
  write_uint(bytes, clock_ms, sizeof bytes);
  return state_hash_of(bytes, sizeof bytes);
}

void store_set_clock(struct store *store, uint64_t clock_ms) {
  const uint64_t before_ms = store->expiring.clock_ms;
  if (clock_ms == before_ms) return;
  if (before_ms != 0) state_hash_subtract(&store->state_hash, clock_state_hash(before_ms));
  if (clock_ms != 0) state_hash_add(&store->state_hash, clock_state_hash(clock_ms));
  store->expiring.clock_ms = clock_ms;
}

uint64_t store_clock_ms(const struct store *store) {
  return store->expiring.clock_ms;
}

/* ---- Documents whose time has come ---- */

uint64_t store_expiring(const struct store *store) {
  return store->expiring.n;
}

uint64_t store_expiring_tokens(const struct store *store) {
  const struct slice tokens = slice_of(TOKENS_COLLECTION);
  uint64_t n = 0;
  const struct store_record *token = store_after(store, tokens, (struct slice){0});
  for (; token != NULL; token = store_after(store, tokens, store_record_id(token)))
    if (store_record_expires_ms(token) > 0) n++;
  return n;
}

uint64_t store_next_expiry_ms(const struct store *store) {
  const struct store_record *first = record_tree_after(&store->expiring.entries, &(struct record_key){0});
  return first != NULL ? time_of(first) : UINT64_MAX;
}

size_t store_expired(const struct store *store, uint64_t clock_ms, struct store_record **documents,
                     size_t max) {
  struct store_record *const *entries;
  size_t n = 0, run;
  for (uint64_t at = 0; (run = record_tree_run_at(&store->expiring.entries, at, &entries)) > 0; at += run)
    for (size_t i = 0; i < run; i++) {
      if (at + i == max || time_of(entries[i]) >= clock_ms) return n;
      const struct slice key = store_record_collection(entries[i]);
      const struct slice collection = {key.at + EXPIRY_BYTES, key.n - EXPIRY_BYTES};
      struct store_record *document = store_get(store, collection, store_record_id(entries[i]));
      /* The entry may be of a dropped document. Another may have its id by now, and even its time. */
      if (document == NULL || store_record_expires_ms(document) != time_of(entries[i])) continue;
      if (n == 0 || documents[n - 1] != document) documents[n++] = document;
    }
  return n;
}

/* Applying commands. Every node decides here about a command, and in the same way. A store also remembers
 * idempotency keys with the outcomes of their commands, and the newest deletions. */
#include "store/internal.h"

#include "base/codec.h"
#include "base/memory.h"

#include <assert.h>
#include <sodium.h>
#include <stdlib.h>

/* ---- One document ---- */

/* A PUT or DELETE, and the store's decision about it. */
struct step {
  struct command command;
  uint64_t hash;                /* of (collection, id) */
  struct store_record *current; /* borrowed; NULL: there is none */
  enum store_outcome outcome;   /* if it is carried out now */
};

bool store_condition_holds(const struct command *c, const struct store_record *current) {
  switch (c->condition) {
  case COMMAND_ALWAYS:
    return true;
  case COMMAND_IF_ABSENT:
  case COMMAND_CREATE:
    return current == NULL;
  case COMMAND_IF_PRESENT:
    return current != NULL;
  case COMMAND_IF_REVISION:
  case COMMAND_IF_BASE:
    return current != NULL && current->revision == c->revision;
  }
  abort(); /* command_decode() lets no other through */
}

/* Decides about the step's command, and changes nothing. */
static void judge(const struct store *store, struct step *step) {
  const struct command *c = &step->command;
  step->hash = table_hash(&store->table, c->collection, c->id);
  step->current = store_find(store, step->hash, c->collection, c->id);
  if (store_condition_holds(c, step->current)) {
    if (c->type == COMMAND_PUT)
      step->outcome = step->current != NULL ? STORE_REPLACED : STORE_CREATED;
    else
      step->outcome = step->current != NULL ? STORE_DELETED : STORE_NOT_FOUND;
  } else if (c->condition == COMMAND_CREATE) {
    step->outcome = STORE_EXISTS;
  } else {
    step->outcome = c->condition == COMMAND_IF_BASE ? STORE_BASE_MOVED : STORE_PRECONDITION_FAILED;
  }
}

/* Does what judge() has decided. Returns the record for the result, with one reference. */
static struct store_record *carry_out(struct store *store, const struct step *step, uint64_t revision) {
  const struct command *c = &step->command;
  switch (step->outcome) {
  case STORE_CREATED:
  case STORE_REPLACED:
    break;
  case STORE_DELETED:
    if (!collection_is_tokens(c->collection))
      deletions_add(&store->deletions, revision, c->collection, c->id);
    store_remove(store, step->hash, step->current);
    return NULL;
  case STORE_EXISTS:
  case STORE_PRECONDITION_FAILED:
    return step->current != NULL ? store_record_ref(step->current) : NULL;
  default:
    return NULL;
  }

  uint64_t expires_ms = 0; /* it does not */
  if (c->lasts_ms == COMMAND_LASTS_AS_BEFORE)
    expires_ms = step->current != NULL ? store_record_expires_ms(step->current) : 0;
  else if (c->lasts_ms != 0)
    expires_ms = expiring_time(store_clock_ms(store), c->lasts_ms);

  struct store_record *r = record_new(c->collection.n, c->id.n, c->body.n, expires_ms != 0);
  r->revision = revision;
  memcpy(r->data, c->collection.at, c->collection.n);
  memcpy(r->data + c->collection.n, c->id.at, c->id.n);
  memcpy(r->data + c->collection.n + c->id.n, c->body.at, c->body.n);
  if (expires_ms != 0)
    write_uint((uint8_t *)r->data + record_bytes(r) - EXPIRY_BYTES, expires_ms, EXPIRY_BYTES);
  store_record_ref(r); /* one for the store, one for the result */
  if (step->current != NULL)
    store_replace(store, step->hash, step->current, r);
  else
    store_insert(store, step->hash, r);
  return r;
}

/* ---- All commands ---- */

static bool is_failure(enum store_outcome outcome) {
  return outcome == STORE_EXISTS || outcome == STORE_NOT_FOUND || outcome == STORE_PRECONDITION_FAILED;
}

/* CORACLE_EMALFORMED, and nothing changed, when two operations are on one document. */
static int apply_transaction(struct store *store, const struct command *transaction,
                             struct store_result *result) {
  struct step steps[COMMAND_TRANSACTION_MAX];
  struct slice left = transaction->encoded_operations;
  size_t n = 0;
  for (; n < COMMAND_TRANSACTION_MAX && command_next(&left, &steps[n].command); n++) {
    const struct command *c = &steps[n].command;
    judge(store, &steps[n]);
    for (size_t i = 0; i < n; i++)
      if (steps[i].hash == steps[n].hash && slice_equal(steps[i].command.id, c->id) &&
          slice_equal(steps[i].command.collection, c->collection))
        return CORACLE_EMALFORMED;
  }

  /* The first operation that fails for good decides. Only if there is none, one whose base has moved does:
   * then it is worth while to compute that again. */
  size_t failed = n;
  for (size_t i = 0; i < n; i++) {
    if (is_failure(steps[i].outcome)) {
      failed = i;
      break;
    }
    if (steps[i].outcome == STORE_BASE_MOVED && failed == n) failed = i;
  }

  const bool is_done = failed == n;
  result->operations_n = is_done ? n : failed + 1;
  result->operations = memory_zalloc(result->operations_n * sizeof *result->operations);
  for (size_t i = 0; i < result->operations_n; i++) {
    struct store_operation *operation = &result->operations[i];
    operation->outcome = steps[i].outcome;
    if (is_done || i == failed) operation->record = carry_out(store, &steps[i], result->revision);
  }
  if (is_done) {
    result->outcome = STORE_DONE;
  } else if (steps[failed].outcome == STORE_BASE_MOVED) {
    result->outcome = STORE_BASE_MOVED;
  } else {
    result->outcome = STORE_REFUSED;
    result->failed = (uint16_t)failed;
    result->failed_outcome = steps[failed].outcome;
  }
  return 0;
}

/* CORACLE_EMALFORMED, and nothing changed, as apply_transaction(). */
static int apply_new(struct store *store, const struct command *command, struct store_result *result) {
  struct slice left = command->encoded_operations;
  struct step step;
  switch (command->type) {
  case COMMAND_PUT:
  case COMMAND_DELETE:
    step.command = *command;
    judge(store, &step);
    result->outcome = step.outcome;
    result->record = carry_out(store, &step, result->revision);
    return 0;
  case COMMAND_TRANSACTION:
    return apply_transaction(store, command, result);
  case COMMAND_BATCH:
    result->outcome = STORE_DONE;
    result->operations = memory_zalloc(command->operations_n * sizeof *result->operations);
    while (command_next(&left, &step.command)) {
      struct store_operation *operation = &result->operations[result->operations_n++];
      judge(store, &step);
      operation->outcome = step.outcome;
      operation->record = carry_out(store, &step, result->revision);
    }
    return 0;
  case COMMAND_DROP:
    if (store_drop(store, command->collection))
      deletions_add(&store->deletions, result->revision, command->collection, (struct slice){0});
    result->outcome = STORE_DROPPED;
    return 0;
  case COMMAND_DECLARE_INDEX:
    result->outcome = store_declare_index(store, command->collection, command->id);
    return 0;
  case COMMAND_REMOVE_INDEX:
    result->outcome = store_remove_index(store, command->collection, command->id);
    return 0;
  case COMMAND_CLOCK:
    result->outcome = STORE_DONE;
    return 0;
  case COMMAND_ONCE:
  case COMMAND_LASTING:
    break;
  }
  abort(); /* command_decode() has looked into it */
}

/* Whether the idempotency key is known: its first command decides then. */
static bool answer_known(const struct store *store, const struct command_once *once,
                         struct store_result *result) {
  struct store_key known;
  if (!store_find_key(store, once->key, &known)) return false;
  if (memcmp(known.once.request, once->request, COMMAND_DIGEST_BYTES) != 0) {
    result->outcome = STORE_KEY_REUSED;
    return true;
  }
  result->outcome = known.outcome;
  result->revision = known.revision;
  result->replayed = true;
  memcpy(result->note, known.once.note, COMMAND_DIGEST_BYTES);
  result->failed = known.failed;
  result->failed_outcome = known.failed_outcome;
  return true;
}

static void remember(struct store *store, const struct command_once *once,
                     const struct store_result *result) {
  uint8_t key[KEY_BYTES];
  memcpy(key, once, sizeof *once);
  uint8_t *at = write_uint(key + sizeof *once, result->revision, 8);
  at = write_uint(at, result->outcome, 1);
  at = write_uint(at, result->failed_outcome, 1);
  write_uint(at, result->failed, 2);
  store_remember(store, key);
}

int store_apply(struct store *store, uint64_t index, const void *command, size_t bytes,
                struct store_result *result) {
  struct store_result r = {.revision = index};
  struct command c;
  struct command_once once;
  bool has_once;
  int error = command_decode(command, bytes, &c, &once, &has_once);
  if (error != 0) return error;
  assert(index > store->revision); /* each entry once, in log order */

  const bool is_known = has_once && answer_known(store, &once, &r);
  if (!is_known) {
    /* Documents that the command lets expire count from the clock that it brings. */
    const uint64_t before_ms = store_clock_ms(store);
    if (c.clock_ms > before_ms) store_set_clock(store, c.clock_ms);
    error = apply_new(store, &c, &r);
    if (error != 0) {
      store_set_clock(store, before_ms);
      return error;
    }
    if (c.clock_ms != 0) r.clock_ms = store_clock_ms(store);
    /* BASE_MOVED has decided nothing: the same request may come again and be decided. */
    if (has_once && r.outcome != STORE_BASE_MOVED) remember(store, &once, &r);
  }
  store->revision = index;
  *result = r;
  return 0;
}

void store_result_close(struct store_result *result) {
  store_record_unref(result->record);
  for (size_t i = 0; i < result->operations_n; i++) store_record_unref(result->operations[i].record);
  free(result->operations);
  *result = (struct store_result){0};
}

/* ---- Idempotency keys ---- */

bool key_decode(const uint8_t bytes[KEY_BYTES], struct store_key *key) {
  struct reader r = reader_of(bytes + sizeof key->once, KEY_BYTES - sizeof key->once);
  memcpy(&key->once, bytes, sizeof key->once);
  key->revision = get_u64(&r);
  key->outcome = get_u8(&r);
  key->failed_outcome = get_u8(&r);
  key->failed = get_u16(&r);
  if (key->outcome == STORE_REFUSED)
    return is_failure(key->failed_outcome) && key->failed < COMMAND_TRANSACTION_MAX;
  if (key->failed != 0 || (int)key->failed_outcome != 0) return false;
  return key->outcome < STORE_REFUSED && key->outcome != STORE_BASE_MOVED;
}

/* The slot of a key is its number modulo SLOTS, so no two keys that are kept have the same. */
enum { KEYS_CHUNKS = 1024, SLOTS = KEYS_CHUNKS * KEYS_PER_CHUNK, BUCKETS = SLOTS, BLOCK_BUCKETS = 512 };
_Static_assert(STORE_KEYS_MAX <= SLOTS - KEYS_PER_CHUNK,
               "else the first and the last chunk would share a place");
_Static_assert((BUCKETS & (BUCKETS - 1)) == 0, "a bucket is taken from the low bits");

struct keys_chunk {
  uint32_t references; /* one of the table, and one of each view */
  struct key_entry {
    uint8_t bytes[KEY_BYTES];
    uint32_t next; /* slot + 1 of the next older key of its bucket; 0: none */
  } entries[KEYS_PER_CHUNK];
};
_Static_assert(sizeof(struct key_entry) == 64, "one cache line, and the memory that internal.h names");

struct keys_table {
  struct keys_chunk *chunks[KEYS_CHUNKS];    /* the one with a slot is at slot / KEYS_PER_CHUNK */
  uint32_t *blocks[BUCKETS / BLOCK_BUCKETS]; /* of buckets: slot + 1 of the newest. NULL: no key came there */
};

static struct key_entry *entry_at(const struct keys *keys, uint64_t number) {
  const uint64_t slot = number % SLOTS;
  return &keys->table->chunks[slot / KEYS_PER_CHUNK]->entries[slot % KEYS_PER_CHUNK];
}

static uint32_t bucket_of(const struct keys *keys, const uint8_t digest[COMMAND_DIGEST_BYTES]) {
  uint8_t hash[crypto_shorthash_BYTES];
  uint32_t low;
  crypto_shorthash(hash, digest, COMMAND_DIGEST_BYTES, keys->hash_key);
  memcpy(&low, hash, sizeof low);
  return low & (BUCKETS - 1);
}

static void chunk_unref(struct keys_chunk *chunk) {
  assert(chunk->references > 0);
  if (--chunk->references == 0) free(chunk);
}

bool store_find_key(const struct store *store, const uint8_t key[COMMAND_DIGEST_BYTES],
                    struct store_key *found) {
  const struct keys *keys = &store->keys;
  if (keys->table == NULL) return false;
  const uint32_t bucket = bucket_of(keys, key);
  const uint32_t *block = keys->table->blocks[bucket / BLOCK_BUCKETS];
  if (block == NULL) return false;
  for (uint32_t at = block[bucket % BLOCK_BUCKETS]; at != 0;) {
    const struct key_entry *entry = entry_at(keys, at - 1);
    if (memcmp(entry->bytes, key, COMMAND_DIGEST_BYTES) == 0) {
      bool good = key_decode(entry->bytes, found);
      assert(good);
      return good;
    }
    at = entry->next;
  }
  return false;
}

uint64_t store_keys(const struct store *store) {
  return store->keys.end - store->keys.first;
}

/* The oldest key is the last one of its chain, because new ones come in front. */
static void forget_oldest_key(struct keys *keys) {
  const uint32_t slot = (uint32_t)(keys->first % SLOTS);
  const uint32_t bucket = bucket_of(keys, entry_at(keys, slot)->bytes);
  uint32_t *place = &keys->table->blocks[bucket / BLOCK_BUCKETS][bucket % BLOCK_BUCKETS];
  while (*place != slot + 1) {
    assert(*place != 0);
    place = &entry_at(keys, *place - 1)->next;
  }
  *place = 0;
  keys->first++;
  if (keys->first % KEYS_PER_CHUNK == 0) chunk_unref(keys->table->chunks[slot / KEYS_PER_CHUNK]);
}

void store_remember(struct store *store, const uint8_t bytes[KEY_BYTES]) {
  struct keys *keys = &store->keys;
  if (store_keys(store) == STORE_KEYS_MAX) {
    state_hash_subtract(&store->state_hash, state_hash_of(entry_at(keys, keys->first)->bytes, KEY_BYTES));
    forget_oldest_key(keys);
  }
  state_hash_add(&store->state_hash, state_hash_of(bytes, KEY_BYTES));

  const uint32_t slot = (uint32_t)(keys->end % SLOTS);
  if (keys->table == NULL) keys->table = memory_zalloc(sizeof *keys->table);
  if (slot % KEYS_PER_CHUNK == 0) {
    struct keys_chunk *chunk = memory_alloc(sizeof *chunk);
    chunk->references = 1;
    keys->table->chunks[slot / KEYS_PER_CHUNK] = chunk;
  }
  struct key_entry *entry = entry_at(keys, slot);
  const uint32_t bucket = bucket_of(keys, bytes);
  uint32_t **block = &keys->table->blocks[bucket / BLOCK_BUCKETS];
  if (*block == NULL) *block = memory_zalloc(BLOCK_BUCKETS * sizeof **block);
  memcpy(entry->bytes, bytes, KEY_BYTES);
  entry->next = (*block)[bucket % BLOCK_BUCKETS];
  (*block)[bucket % BLOCK_BUCKETS] = slot + 1;
  keys->end++;
}

/* Finds the chunks that there are, counted since number 0: [*from, *to). */
static void chunks_of(const struct keys *keys, uint64_t *from, uint64_t *to) {
  *from = keys->first / KEYS_PER_CHUNK;
  *to = (keys->end + KEYS_PER_CHUNK - 1) / KEYS_PER_CHUNK;
}

bool keys_free_some(struct keys *keys, size_t chunks) {
  uint64_t from, to;
  if (keys->table == NULL) return true;
  for (chunks_of(keys, &from, &to); from < to; from++) {
    if (chunks-- == 0) return false;
    chunk_unref(keys->table->chunks[from % KEYS_CHUNKS]);
    keys->first = (from + 1) * KEYS_PER_CHUNK;
  }
  for (size_t i = 0; i < BUCKETS / BLOCK_BUCKETS; i++) free(keys->table->blocks[i]);
  free(keys->table);
  keys->table = NULL;
  keys->first = keys->end = 0;
  return true;
}

struct keys_view keys_share(const struct keys *keys) {
  struct keys_view view = {0};
  uint64_t from, to;
  if (keys->first == keys->end) return view;
  chunks_of(keys, &from, &to);
  view.chunks = memory_alloc((size_t)(to - from) * sizeof(struct keys_chunk *));
  for (; from < to; from++) {
    struct keys_chunk *chunk = keys->table->chunks[from % KEYS_CHUNKS];
    assert(chunk->references > 0 && chunk->references < UINT32_MAX);
    chunk->references++;
    view.chunks[view.chunks_n++] = chunk;
  }
  view.skipped = (size_t)(keys->first % KEYS_PER_CHUNK);
  view.n = keys->end - keys->first;
  return view;
}

bool keys_view_free_some(struct keys_view *view, size_t chunks) {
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

/* ---- Deletions ---- */

struct deletion_entry {
  uint64_t revision;
  uint64_t names_at; /* of its collection, followed by its id, in the names there ever were */
  uint16_t id_bytes;
  uint8_t collection_bytes;
};
_Static_assert(sizeof(struct deletion_entry) <= 24, "as DELETIONS_BYTES says");

static struct deletion_entry *deletion_entry_at(const struct deletions *d, uint64_t number) {
  const uint64_t place = number % DELETIONS_MAX;
  return &d->entries[place / DELETIONS_PER_CHUNK][place % DELETIONS_PER_CHUNK];
}

void deletions_close(struct deletions *d) {
  for (size_t i = 0; i < DELETIONS_CHUNKS; i++) free(d->entries[i]);
  for (size_t i = 0; i < DELETIONS_NAMES_CHUNKS; i++) free(d->names[i]);
  *d = (struct deletions){.max = d->max};
}

void deletions_add(struct deletions *d, uint64_t revision, struct slice collection, struct slice id) {
  const size_t n = collection.n + id.n, max = d->max != 0 ? d->max : DELETIONS_MAX;
  assert(d->first == d->end || deletion_entry_at(d, d->end - 1)->revision <= revision);

  /* The names of one deletion lie in one chunk. */
  const uint64_t left = DELETIONS_NAMES_CHUNK_BYTES - d->names_end % DELETIONS_NAMES_CHUNK_BYTES;
  const uint64_t at = left >= n ? d->names_end : d->names_end + left;
  while (d->first < d->end) {
    const struct deletion_entry *oldest = deletion_entry_at(d, d->first);
    if (d->end - d->first < max && at + n - oldest->names_at <= DELETIONS_NAMES_BYTES) break;
    d->since = oldest->revision;
    d->first++;
  }

  struct deletion_entry **entries = &d->entries[d->end % DELETIONS_MAX / DELETIONS_PER_CHUNK];
  char **names = &d->names[at % DELETIONS_NAMES_BYTES / DELETIONS_NAMES_CHUNK_BYTES];
  if (*entries == NULL) *entries = memory_alloc(DELETIONS_PER_CHUNK * sizeof **entries);
  if (*names == NULL) *names = memory_alloc(DELETIONS_NAMES_CHUNK_BYTES);
  *deletion_entry_at(d, d->end++) = (struct deletion_entry){.revision = revision,
                                                            .names_at = at,
                                                            .id_bytes = (uint16_t)id.n,
                                                            .collection_bytes = (uint8_t)collection.n};
  char *name = *names + at % DELETIONS_NAMES_CHUNK_BYTES;
  memcpy(name, collection.at, collection.n);
  if (id.n > 0) memcpy(name + collection.n, id.at, id.n);
  d->names_end = at + n;
}

uint64_t deletions_after(const struct deletions *d, uint64_t revision) {
  uint64_t low = d->first, high = d->end;
  while (low < high) {
    const uint64_t middle = low + (high - low) / 2;
    if (deletion_entry_at(d, middle)->revision > revision)
      high = middle;
    else
      low = middle + 1;
  }
  return low;
}

bool deletions_at(const struct deletions *d, uint64_t number, struct deletion *deletion) {
  if (number < d->first || number >= d->end) return false;
  const struct deletion_entry *entry = deletion_entry_at(d, number);
  const uint64_t place = entry->names_at % DELETIONS_NAMES_BYTES;
  const char *names = d->names[place / DELETIONS_NAMES_CHUNK_BYTES] + place % DELETIONS_NAMES_CHUNK_BYTES;
  *deletion = (struct deletion){.revision = entry->revision,
                                .collection = {names, entry->collection_bytes},
                                .id = {names + entry->collection_bytes, entry->id_bytes}};
  return true;
}

bool deletions_have(const struct deletions *d, uint64_t revision, struct slice collection, struct slice id) {
  struct deletion deletion;
  for (uint64_t number = deletions_after(d, revision - 1);
       deletions_at(d, number, &deletion) && deletion.revision == revision; number++)
    if (slice_equal(deletion.id, id) && slice_equal(deletion.collection, collection)) return true;
  return false;
}

const struct deletions *store_deletions(const struct store *store) {
  return &store->deletions;
}

void store_limit_deletions(struct store *store, size_t max) {
  assert(max <= DELETIONS_MAX);
  store->deletions.max = max;
}

void store_recall_from(struct store *store, uint64_t revision) {
  deletions_close(&store->deletions);
  store->deletions.since = revision;
}

void store_recall(struct store *store, uint64_t index, const void *command, size_t bytes) {
  struct command c;
  struct command_once once;
  bool has_once;
  struct store_key key;
  if (command_decode(command, bytes, &c, &once, &has_once) != 0) return;
  if (has_once && !store_find_key(store, once.key, &key)) { /* nobody knows whether it was the first */
    store_recall_from(store, index);
    return;
  }
  if (has_once && key.revision != index) return; /* it was sent again, and did nothing */
  if (c.type == COMMAND_DROP) deletions_add(&store->deletions, index, c.collection, (struct slice){0});
  struct slice operations = c.encoded_operations;
  do {
    if (c.type == COMMAND_DELETE) deletions_add(&store->deletions, index, c.collection, c.id);
  } while (command_next(&operations, &c));
}

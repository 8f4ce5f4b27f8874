/* What a cluster's documents and idempotency keys must be: a second store, small and slow, that shares
 * nothing with the first (src/data/store) but the layout of commands. That all nodes have the same documents
 * is no proof that they are right: all run the same code.
 *
 *   - Documents are what the committed commands make of them, in log order. A transaction's change together,
 * under one revision, or none of them does.
 *   - A command with an idempotency key that is remembered changes nothing, and what is remembered is the
 * first.
 *   - A document that expires stays until its time is up, counted in the world's time from when a client
 * asked for it; one that does not expire stays.
 *   - A counter of serial ids only rises: by a command, or to the id of a new document.
 *   - Where the test says that its clients never write a value twice, none takes effect twice: whatever was
 * sent again, forwarded, proposed twice or replayed. */
#include "world_model.h"

#include "auth/grants.h"
#include "base/memory.h"
#include "world_core.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* What a document was from that index on. */
struct version {
  uint64_t index, hash, value;
  bool exists;
  struct bytes token; /* the body, if the document is a token */
};

struct model_document {
  struct bytes collection, id, body;
  uint64_t revision;     /* 0: it does not exist */
  struct queue versions; /* of struct version, all that there ever were */
  bool expires;
  uint64_t stays_us; /* then: so long at least, in the world's time */
};

void model_init(struct model *m) {
  *m = (struct model){.documents = QUEUE_OF(struct model_document),
                      .keys = QUEUE_OF(struct store_key), .progresses = QUEUE_OF(struct model_progress),
                      .touched = QUEUE_OF(size_t),
                      .references = QUEUE_OF(size_t),
                      .expiring = QUEUE_OF(struct model_expiring)};
}

void model_close(struct model *m) {
  struct model_document *document;
  for (size_t i = 0; (document = queue_at(&m->documents, i)) != NULL; i++) {
    bytes_close(&document->collection);
    bytes_close(&document->id);
    bytes_close(&document->body);
    struct version *version;
    for (size_t at = 0; (version = queue_at(&document->versions, at)) != NULL; at++)
      bytes_close(&version->token);
    queue_close(&document->versions);
  }
  queue_close(&m->documents);
  queue_close(&m->keys);
  queue_close(&m->touched);
  queue_close(&m->references);
  queue_close(&m->expiring);
  ledger_close(&m->places);
  ledger_close(&m->key_places);
  queue_close(&m->progresses);
  ledger_close(&m->progress_places);
  ledger_close(&m->values);
  ledger_close(&m->effects);
  ledger_close(&m->unique.history);
}

/* ---- Documents ---- */

static uint64_t name_hash(struct slice collection, struct slice id) {
  return hash_bytes(hash_bytes(1 + collection.n, collection.at, collection.n), id.at, id.n) | 1;
}

/* NULL: there never was one. */
static struct model_document *find(const struct model *m, const struct command *c) {
  const uint64_t *place = ledger_get(&m->places, name_hash(c->collection, c->id));
  return place != NULL ? queue_at(&m->documents, (size_t)*place - 1) : NULL;
}

static struct model_document *find_or_make(struct model *m, const struct command *c, size_t *at) {
  uint64_t *place = ledger_put(&m->places, name_hash(c->collection, c->id));
  if (*place == 0) {
    struct model_document *made = queue_push(&m->documents);
    *place = m->documents.n;
    bytes_append(&made->collection, c->collection.at, c->collection.n);
    bytes_append(&made->id, c->id.at, c->id.n);
    made->versions = QUEUE_OF(struct version);
    if (slice_is(c->collection, REFERENCES_COLLECTION))
      *(size_t *)queue_push(&m->references) = m->documents.n - 1;
  }
  *at = (size_t)*place - 1;
  return queue_at(&m->documents, *at);
}

struct slice model_body(const struct model *m, struct slice collection, struct slice id) {
  const struct model_document *document = find(m, &(struct command){.collection = collection, .id = id});
  return document != NULL ? slice_of_bytes(&document->body) : (struct slice){0};
}

/* Of a body as the simulator's clients write it; 0: it has none. */
static uint64_t value_of(struct slice body) {
  static const char before[] = "\"v\":";
  const char *at = memmem(body.at, body.n, before, strlen(before)), *end = body.at + body.n;
  uint64_t value = 0;
  if (at == NULL) return 0;
  for (at += strlen(before); at < end && *at >= '0' && *at <= '9'; at++)
    value = 10 * value + (uint64_t)(*at - '0');
  return value;
}

uint64_t model_body_hash(struct slice body) {
  return hash_bytes(1, body.at, body.n);
}

bool model_last_change(const struct model *m, size_t number, struct model_change *change) {
  const struct model_document *document = queue_at(&m->documents, number);
  if (document == NULL) return false;
  const struct version *last = queue_at(&document->versions, document->versions.n - 1);
  *change = (struct model_change){.index = last->index,
                                  .collection = slice_of_bytes(&document->collection),
                                  .id = slice_of_bytes(&document->id),
                                  .body = slice_of_bytes(&document->body),
                                  .expires = document->expires};
  return true;
}

/* The command at that index has changed it. */
static void touch(struct world *w, struct model *m, size_t at, uint64_t index) {
  struct model_document *document = queue_at(&m->documents, at);
  const struct slice body = slice_of_bytes(&document->body);
  struct version *version = queue_push(&document->versions);
  *version = (struct version){.index = index,
                              .exists = document->revision != 0,
                              .hash = model_body_hash(body),
                              .value = value_of(body)};
  if (collection_is_tokens(slice_of_bytes(&document->collection))) bytes_append_slice(&version->token, body);
  *(size_t *)queue_push(&m->touched) = at;
  *ledger_put(&m->effects, index) = 1;
  struct model_change change;
  model_last_change(m, at, &change);
  change.is_in_batch = m->applying == COMMAND_BATCH;
  change.origin = m->origin;
  if (w->observe != NULL) w->observe(w->observer, &change);
}

static bool exists(const struct model_document *document) {
  return document != NULL && document->revision != 0;
}

/* ---- One operation ---- */

static bool changes(enum store_outcome outcome) {
  return outcome == STORE_CREATED || outcome == STORE_REPLACED || outcome == STORE_DELETED;
}

static bool holds(const struct command *c, const struct model_document *document) {
  switch (c->condition) {
  case COMMAND_ALWAYS:
    return true;
  case COMMAND_IF_PRESENT:
    return exists(document);
  case COMMAND_IF_ABSENT:
  case COMMAND_CREATE:
    return !exists(document);
  case COMMAND_IF_REVISION:
  case COMMAND_IF_BASE:
  case COMMAND_UNCHANGED:
    return exists(document) && document->revision == c->revision;
  }
  return false;
}

static enum store_outcome judge(const struct model *m, const struct command *c) {
  const struct model_document *document = find(m, c);
  if (!holds(c, document)) {
    if (c->condition == COMMAND_CREATE) return STORE_EXISTS;
    return command_has_base(c) ? STORE_BASE_MOVED : STORE_PRECONDITION_FAILED;
  }
  if (c->condition == COMMAND_UNCHANGED) return STORE_UNCHANGED;
  if (c->type == COMMAND_PUT) return exists(document) ? STORE_REPLACED : STORE_CREATED;
  return exists(document) ? STORE_DELETED : STORE_NOT_FOUND;
}

static void note_value(struct world *w, struct model *m, uint64_t index, const struct command *c) {
  const uint64_t value = value_of(c->body), written[] = {name_hash(c->collection, c->id), value};
  if (!w->options.values_once || value == 0) return;
  uint64_t *first = ledger_put(&m->values, hash_bytes(1, written, sizeof written) | 1);
  if (*first != 0)
    world_fail(w, "value %" PRIu64 " of %.*s was written at %" PRIu64 ", and again at %" PRIu64, value,
               (int)c->id.n, c->id.at, *first, index);
  *first = index;
}

/* ---- Documents that expire ---- */

/* The hash of each new token is another, and the newest one is the end of its record. */
uint64_t model_token_value(const uint8_t *hash) {
  return hash_bytes(1, hash, TOKEN_HASH_BYTES) | 1;
}

static uint64_t asked_value(const struct command *c) {
  if (!collection_is_tokens(c->collection) || c->lasts_ms == 0) return value_of(c->body);
  return model_token_value((const uint8_t *)c->body.at + c->body.n - TOKEN_HASH_BYTES);
}

static void set_expiry(struct model *m, struct model_document *document, bool expires) {
  m->expiring_n += expires;
  m->expiring_n -= document->expires;
  document->expires = expires;
}

/* It has just been written. */
static void note_expiry(struct world *w, struct model *m, struct model_document *document,
                        const struct command *c) {
  enum { US_PER_MS = 1000 };
  if (c->lasts_ms != COMMAND_LASTS_AS_BEFORE) {
    const uint64_t *asked_us = ledger_get(&w->asked, asked_value(c));
    set_expiry(m, document, c->lasts_ms != 0);
    document->stays_us = asked_us != NULL ? *asked_us + c->lasts_ms * US_PER_MS : 0;
  }
  if (!document->expires) return;
  if (m->expiring_since_us == 0) m->expiring_since_us = w->now_us;
  *(struct model_expiring *)queue_push(&m->expiring) = (struct model_expiring){
      .document = (size_t)*ledger_get(&m->places, name_hash(c->collection, c->id)) - 1,
      .revision = document->revision};
}

/* The leader deletes expired documents in a batch. */
static void check_expired(struct world *w, struct model *m, uint64_t index, const struct command *c) {
  const struct model_document *document = find(m, c);
  if (!w->options.values_once || c->type != COMMAND_DELETE || judge(m, c) != STORE_DELETED) return;
  if (!document->expires && w->options.deletes_by_filter) return;
  if (!document->expires)
    world_fail(w, "%.*s is deleted at %" PRIu64 " as if it expired", (int)c->id.n, c->id.at, index);
  if (w->now_us < document->stays_us)
    world_fail(w, "%.*s expires at %" PRIu64 ", %" PRIu64 " us early", (int)c->id.n, c->id.at, index,
               document->stays_us - w->now_us);
  m->expired_n++;
}

/* ---- Carrying out ---- */

static void change_document(struct world *w, struct model *m, uint64_t index, const struct command *c) {
  size_t at;
  struct model_document *document = find_or_make(m, c, &at);
  m->documents_n += !exists(document);
  document->revision = index;
  document->body.n = 0;
  if (c->type == COMMAND_PUT) {
    bytes_append(&document->body, c->body.at, c->body.n);
    note_value(w, m, index, c);
    note_expiry(w, m, document, c);
  } else {
    set_expiry(m, document, false);
    document->revision = 0;
    m->documents_n--;
  }
  touch(w, m, at, index);
}

/* Returns 0 unless the text is the shortest spelling of a number from 1 to 2^53 - 1. */
static uint64_t serial_of(struct slice text) {
  uint64_t number = 0;
  for (size_t i = 0; i < text.n; i++) {
    if (text.at[i] < '0' || text.at[i] > '9') return 0;
    number = 10 * number + (uint64_t)(text.at[i] - '0');
    if (number == 0 || number >= UINT64_C(1) << 53) return 0;
  }
  return number;
}

static bool has_counter(const struct model *m, struct slice collection) {
  return model_body(m, slice_of(COUNTERS_COLLECTION), collection).n > 0;
}

uint64_t model_counter(const struct model *m, struct slice collection) {
  return serial_of(model_body(m, slice_of(COUNTERS_COLLECTION), collection));
}

static void raise_counter(struct world *w, struct model *m, struct slice collection, uint64_t value) {
  char digits[24];
  if (has_counter(m, collection) && value <= model_counter(m, collection)) return;
  snprintf(digits, sizeof digits, "%" PRIu64, value);
  change_document(w, m, m->applied,
                  &(struct command){.type = COMMAND_PUT,
                                    .collection = slice_of(COUNTERS_COLLECTION),
                                    .id = collection,
                                    .body = slice_of(digits)});
}

static void carry_out(struct world *w, struct model *m, uint64_t index, const struct command *c) {
  const bool is_new = !exists(find(m, c));
  change_document(w, m, index, c);
  if (is_new && has_counter(m, c->collection)) raise_counter(w, m, c->collection, serial_of(c->id));
}

/* ---- Commands ---- */

static enum store_outcome apply_one(struct world *w, struct model *m, uint64_t index,
                                    const struct command *c) {
  const enum store_outcome outcome = judge(m, c);
  if (changes(outcome) && model_unique_rejects(m, c, 1, 0)) return STORE_NOT_UNIQUE;
  if (changes(outcome)) carry_out(w, m, index, c);
  return outcome;
}

static enum store_outcome apply_batch(struct world *w, struct model *m, uint64_t index,
                                      const struct command *c) {
  struct slice left = c->encoded_operations;
  for (struct command operation; command_next(&left, &operation);) {
    check_expired(w, m, index, &operation);
    if (!changes(apply_one(w, m, index, &operation))) m->has_failure = true;
  }
  return STORE_DONE;
}

/* All conditions first. What fails for good is told even where computing another operation again would not.
 */
static enum store_outcome apply_transaction(struct world *w, struct model *m, uint64_t index,
                                            const struct command *c, struct store_key *key) {
  struct slice left = c->encoded_operations;
  static struct command operations[COMMAND_CASCADE_MAX]; /* too large for the stack */
  const size_t n = c->operations_n;
  bool moved = false;
  for (uint16_t i = 0; i < n && command_next(&left, &operations[i]); i++) {
    const enum store_outcome outcome = judge(m, &operations[i]);
    if (outcome == STORE_BASE_MOVED) moved = true;
    if (changes(outcome) || outcome == STORE_BASE_MOVED || outcome == STORE_UNCHANGED) continue;
    key->failed = i;
    key->failed_outcome = outcome;
    return STORE_REFUSED;
  }
  if (moved) return STORE_BASE_MOVED;
  for (uint16_t i = 0; i < n; i++) {
    if (!model_unique_rejects(m, operations, n, i)) continue;
    key->failed = i;
    key->failed_outcome = STORE_NOT_UNIQUE;
    return STORE_REFUSED;
  }
  for (size_t i = 0; i < n; i++)
    if (operations[i].condition != COMMAND_UNCHANGED) carry_out(w, m, index, &operations[i]);
  return STORE_DONE;
}

static enum store_outcome apply_drop(struct world *w, struct model *m, uint64_t index,
                                     const struct command *c) {
  struct model_document *document;
  for (size_t i = 0; (document = queue_at(&m->documents, i)) != NULL; i++) {
    if (!exists(document) || !slice_equal(slice_of_bytes(&document->collection), c->collection)) continue;
    set_expiry(m, document, false);
    document->revision = 0;
    document->body.n = 0;
    m->documents_n--;
    touch(w, m, i, index);
  }
  return STORE_DROPPED;
}

static enum store_outcome apply_setting(struct world *w, struct model *m, uint64_t index,
                                        const struct command *c, const char *hidden_collection) {
  return apply_one(w, m, index,
                   &(struct command){.type = c->body.n > 0 ? COMMAND_PUT : COMMAND_DELETE,
                                     .collection = slice_of(hidden_collection),
                                     .id = c->collection,
                                     .body = c->body});
}

static enum store_outcome apply(struct world *w, struct model *m, uint64_t index, const struct command *c,
                                struct store_key *key) {
  switch (c->type) {
  case COMMAND_PUT:
  case COMMAND_DELETE:
    return apply_one(w, m, index, c);
  case COMMAND_TRANSACTION:
    return apply_transaction(w, m, index, c, key);
  case COMMAND_BATCH:
    return apply_batch(w, m, index, c);
  case COMMAND_DROP:
    return apply_drop(w, m, index, c);
  case COMMAND_DECLARE_SCHEMA:
  case COMMAND_REMOVE_SCHEMA:
    return apply_setting(w, m, index, c, SCHEMAS_COLLECTION);
  case COMMAND_DECLARE_SEARCH:
  case COMMAND_REMOVE_SEARCH:
    return apply_setting(w, m, index, c, SEARCHES_COLLECTION);
  case COMMAND_DECLARE_REFERENCES:
  case COMMAND_REMOVE_REFERENCES:
    return apply_setting(w, m, index, c, REFERENCES_COLLECTION);
  case COMMAND_RAISE_COUNTER:
    raise_counter(w, m, c->collection, c->counter);
    return STORE_DONE;
  case COMMAND_DECLARE_UNIQUE:
  case COMMAND_CHECK_UNIQUE:
  case COMMAND_REMOVE_INDEX:
  case COMMAND_FORGET:
    model_unique_apply(w, m, c);
    return STORE_DONE;
  default:
    return STORE_DONE; /* the others change no document */
  }
}

/* ---- Idempotency keys ---- */

static uint64_t digest_hash(const uint8_t digest[COMMAND_DIGEST_BYTES]) {
  return hash_bytes(1, digest, COMMAND_DIGEST_BYTES) | 1;
}

static void remember(struct world *w, struct model *m, const struct store_key *key) {
  WORLD_CHECK(w, m->keys.n < STORE_KEYS_KEPT); /* no test comes so far */
  *(struct store_key *)queue_push(&m->keys) = *key;
  *ledger_put(&m->key_places, digest_hash(key->once.key)) = m->keys.n;
}

/* Returns NULL before the change's first entry. The caller has ruled out that it has ended. */
static struct model_progress *find_progress(const struct model *m, const struct command_once *once) {
  const uint64_t *place = ledger_get(&m->progress_places, digest_hash(once->key));
  return place != NULL && *place > 0 ? queue_at(&m->progresses, (size_t)*place - 1) : NULL;
}

/* The key of a change admits only the next entry of that change. */
static bool is_next_entry(const struct model *m, const struct command *c, const struct command_once *once,
                          uint64_t last_command) {
  const struct model_progress *p = find_progress(m, once);
  if (c->progress.n == 0) return p == NULL;
  const struct command_progress step = command_progress_of(c);
  if (p == NULL) return step.previous == 0 && step.batch_position == 0;
  if (memcmp(p->request, once->request, sizeof p->request) != 0) return false;
  if (step.batch_position == 0) return step.previous == p->revision;
  return p->revision == last_command && step.previous == p->previous && step.batch_position == p->batch_n;
}

static void advance(struct world *w, struct model *m, const struct command *c, struct store_key *key) {
  const struct command_progress step = command_progress_of(c);
  struct model_progress *p = find_progress(m, &key->once);
  if (p == NULL) {
    p = queue_push(&m->progresses);
    *p = (struct model_progress){0};
    *ledger_put(&m->progress_places, digest_hash(key->once.key)) = m->progresses.n;
  }
  memcpy(p->request, key->once.request, sizeof p->request);
  p->revision = key->revision;
  p->previous = step.previous;
  p->batch_n = step.batch_position + (c->type == COMMAND_BATCH ? c->operations_n : 0);
  p->has_failure = m->has_failure || (p->has_failure && step.batch_position > 0);
  key->outcome = STORE_CHANGE_ENDED;
  if (step.is_last && !p->has_failure) remember(w, m, key);
}

/* Returns NULL if the key is unknown or forgotten. */
static const struct store_key *find_key(const struct model *m, const uint8_t digest[COMMAND_DIGEST_BYTES]) {
  const uint64_t *place = ledger_get(&m->key_places, digest_hash(digest));
  return place != NULL && *place > 0 ? queue_at(&m->keys, (size_t)*place - 1) : NULL;
}

static void forget_keys(struct model *m, uint64_t revision) {
  for (; m->forgotten_keys_n < m->keys.n; m->forgotten_keys_n++) {
    const struct store_key *key = queue_at(&m->keys, m->forgotten_keys_n);
    if (key->revision > revision) break;
    *ledger_put(&m->key_places, digest_hash(key->once.key)) = 0;
    if (key->outcome != STORE_CHANGE_ENDED) continue;
    *ledger_put(&m->progress_places, digest_hash(key->once.key)) = 0;
    m->forgotten_progresses_n++;
  }
  if (m->compared_keys_n < m->forgotten_keys_n) m->compared_keys_n = m->forgotten_keys_n;
}

void model_apply(struct world *w, struct model *m, const struct coracle_raft_entry *entry) {
  struct command command;
  struct store_key key = {.revision = entry->index};
  bool has_key;
  WORLD_CHECK(w, entry->index == m->applied + 1);
  m->applied = entry->index;
  if (m->unique.enforced != UNIQUE_NONE) *ledger_put(&m->unique.history, m->applied) = m->unique.enforced;
  if (entry->type != CORACLE_RAFT_COMMAND) return;
  if (command_decode(entry->data, entry->bytes, &command, &key.once, &has_key) != 0)
    world_fail(w, "what was committed at %" PRIu64 " is no command", entry->index);
  const uint64_t last_command = m->last_command;
  m->last_command = entry->index;
  if (command.type == COMMAND_FORGET_KEYS) forget_keys(m, command.revision);
  if (has_key && find_key(m, key.once.key) != NULL) return;
  if (has_key && !is_next_entry(m, &command, &key.once, last_command)) return;
  /* A scoped key is also a retry if the same request was written under the shared key. */
  const struct store_key *first = command.shared_key != NULL ? find_key(m, command.shared_key) : NULL;
  if (first != NULL && memcmp(first->once.request, key.once.request, COMMAND_DIGEST_BYTES) == 0) return;
  m->applying = command.type;
  m->origin = command.origin.kind;
  m->change_id = command.origin.change;
  m->has_failure = false;
  m->touched_before_n = m->touched.n;
  key.outcome = apply(w, m, entry->index, &command, &key);
  if (command.progress.n > 0 && key.outcome == STORE_DONE) advance(w, m, &command, &key);
  if (command.progress.n == 0 && has_key && key.outcome != STORE_BASE_MOVED) remember(w, m, &key);
  model_references_check(w, m);
  if (w->observe_entry != NULL) w->observe_entry(w->observer, m);
}

bool model_took_effect(const struct model *m, uint64_t index) {
  return ledger_get(&m->effects, index) != NULL;
}

bool model_document_at(const struct model *m, size_t number, uint64_t index, struct model_look *look) {
  const struct model_document *document = queue_at(&m->documents, number);
  const struct version *version = NULL;
  if (document == NULL) return false;
  for (size_t n = document->versions.n; n > 0; n--)
    if ((version = queue_at(&document->versions, n - 1))->index <= index) break;
  *look = (struct model_look){.collection = slice_of_bytes(&document->collection),
                              .id = slice_of_bytes(&document->id)};
  if (version == NULL || version->index > index || !version->exists) return true;
  look->revision = version->index;
  look->hash = version->hash;
  look->value = version->value;
  look->token = slice_of_bytes(&version->token);
  return true;
}

/* ---- Comparing ---- */

static void compare_document(struct world *w, int node, const struct model *m,
                             const struct model_document *document, const struct store *store) {
  const struct slice collection = slice_of_bytes(&document->collection), id = slice_of_bytes(&document->id);
  const struct store_record *record = store_get(store, collection, id);
  const uint64_t revision = record != NULL ? record->revision : 0;
  if (revision != document->revision)
    world_fail(w, "%c has %.*s/%.*s of revision %" PRIu64 " at %" PRIu64 ", and it must be of %" PRIu64,
               'a' + node, (int)collection.n, collection.at, (int)id.n, id.at, revision, m->applied,
               document->revision);
  if (record != NULL && (store_record_expires_ms(record) != 0) != document->expires)
    world_fail(w, "%c has %.*s/%.*s at %" PRIu64 " as one that %s", 'a' + node, (int)collection.n,
               collection.at, (int)id.n, id.at, m->applied, document->expires ? "stays" : "expires");
  if (record != NULL && !slice_equal(store_record_body(record), slice_of_bytes(&document->body)))
    world_fail(w, "%c has another document %.*s/%.*s at %" PRIu64 " than was written", 'a' + node,
               (int)collection.n, collection.at, (int)id.n, id.at, m->applied);
}

static void compare_key(struct world *w, int node, const struct model *m, const struct store_key *key,
                        const struct store *store) {
  struct store_key found;
  if (!store_find_idempotency_key(store, key->once.key, &found))
    world_fail(w, "%c does not remember at %" PRIu64 " the idempotency key of %" PRIu64, 'a' + node,
               m->applied, key->revision);
  if (found.revision != key->revision || found.outcome != key->outcome || found.failed != key->failed ||
      found.failed_outcome != key->failed_outcome ||
      memcmp(found.once.request, key->once.request, COMMAND_DIGEST_BYTES) != 0)
    world_fail(w, "%c remembers at %" PRIu64 " another outcome of the idempotency key of %" PRIu64,
               'a' + node, m->applied, key->revision);
}

void model_compare(struct world *w, int node, struct model *m, const struct store *store) {
  for (const size_t *at; (at = queue_at(&m->touched, 0)) != NULL; queue_pop(&m->touched))
    compare_document(w, node, m, queue_at(&m->documents, *at), store);
  for (; m->compared_keys_n < m->keys.n; m->compared_keys_n++)
    compare_key(w, node, m, queue_at(&m->keys, m->compared_keys_n), store);
  model_unique_compare(w, node, m, store);

  /* The model has no lists of renames. The state hash compares them between the nodes. Each
   * progress is a document too. */
  const uint64_t documents_n = store_documents(store) - store_count(store, slice_of(RENAMES_COLLECTION)) -
                               (m->progresses.n - m->forgotten_progresses_n);
  if (documents_n != m->documents_n)
    world_fail(w, "%c has %" PRIu64 " documents at %" PRIu64 ", and there must be %" PRIu64, 'a' + node,
               documents_n, m->applied, m->documents_n);
  if (store_idempotency_key_count(store) != m->keys.n - m->forgotten_keys_n)
    world_fail(w, "%c remembers %" PRIu64 " idempotency keys at %" PRIu64 ", and there must be %zu",
               'a' + node, store_idempotency_key_count(store), m->applied, m->keys.n - m->forgotten_keys_n);
}

#include "store/progress.h"

#include "base/codec.h"
#include "store/internal.h"

#include <assert.h>
#include <sodium.h>

enum { ID_BYTES = 2 * COMMAND_DIGEST_BYTES };

/* ---- The documents ---- */

static struct slice id_of_key(const uint8_t key[COMMAND_DIGEST_BYTES], char id[ID_BYTES + 1]) {
  return (struct slice){sodium_bin2hex(id, ID_BYTES + 1, key, COMMAND_DIGEST_BYTES), ID_BYTES};
}

/* Returns false if the id is not one that id_of_key() makes. */
static bool key_of_id(struct slice id, uint8_t key[COMMAND_DIGEST_BYTES]) {
  char again[ID_BYTES + 1];
  return id.n == ID_BYTES && sodium_hex2bin(key, COMMAND_DIGEST_BYTES, id.at, id.n, NULL, NULL, NULL) == 0 &&
         slice_equal(id_of_key(key, again), id);
}

static struct slice read_text(struct reader *r, size_t n) {
  const uint8_t *at = get_raw(r, n);
  return (struct slice){(const char *)at, at != NULL ? n : 0};
}

static bool read_progress(const struct store_record *record, struct stored_progress *p) {
  const struct slice body = store_record_body(record);
  struct reader r = reader_of(body.at, body.n);
  const uint8_t *request = get_raw(&r, COMMAND_DIGEST_BYTES);
  *p = (struct stored_progress){.revision = record->revision};
  if (request != NULL) memcpy(p->request, request, COMMAND_DIGEST_BYTES);
  p->state = get_u8(&r);
  p->first_revision = get_u64(&r);
  p->created_n = get_u64(&r);
  p->changed_n = get_u64(&r);
  p->previous = get_u64(&r);
  p->batch_n = get_u16(&r);
  const size_t summary_bytes = get_u32(&r), place_bytes = get_u32(&r);
  p->summary = read_text(&r, summary_bytes);
  p->place = read_text(&r, place_bytes);
  p->failures = read_text(&r, reader_left(&r));
  return reader_ok(&r);
}

static void remove_progress(struct store *store, const char *collection, struct slice id) {
  const uint64_t hash = table_hash(&store->table, slice_of(collection), id);
  struct store_record *record = store_find(store, hash, slice_of(collection), id);
  if (record != NULL) store_remove(store, hash, record);
}

/* Stores the progress in the collection of its state. Its texts may be those of the document that it
 * replaces. */
static void write_progress(struct store *store, const uint8_t key[COMMAND_DIGEST_BYTES],
                           const struct stored_progress *p) {
  const bool is_unfinished = p->state == PROGRESS_UNFINISHED;
  char text[ID_BYTES + 1];
  const struct slice id = id_of_key(key, text);
  struct bytes body = {0};
  bytes_append(&body, p->request, sizeof p->request);
  put_u8(&body, (uint8_t)p->state);
  put_u64(&body, p->first_revision);
  put_u64(&body, p->created_n);
  put_u64(&body, p->changed_n);
  put_u64(&body, p->previous);
  put_u16(&body, (uint16_t)p->batch_n);
  put_u32(&body, (uint32_t)p->summary.n);
  put_u32(&body, is_unfinished ? (uint32_t)p->place.n : 0);
  bytes_append_slice(&body, p->summary);
  if (is_unfinished) {
    bytes_append_slice(&body, p->place);
    bytes_append_slice(&body, p->failures);
  } else {
    remove_progress(store, UNFINISHED_COLLECTION, id);
  }
  store_put_hidden(store, slice_of(is_unfinished ? UNFINISHED_COLLECTION : CHANGES_COLLECTION), id,
                   slice_of_bytes(&body), p->revision);
  bytes_close(&body);
}

bool store_find_progress(const struct store *store, const uint8_t key[COMMAND_DIGEST_BYTES],
                         struct stored_progress *p) {
  char text[ID_BYTES + 1];
  if (store->progress_bytes == 0) return false;
  const struct slice id = id_of_key(key, text);
  const struct store_record *record = store_get(store, slice_of(UNFINISHED_COLLECTION), id);
  if (record == NULL) record = store_get(store, slice_of(CHANGES_COLLECTION), id);
  return record != NULL && read_progress(record, p);
}

bool store_has_unfinished_change(const struct store *store, const uint8_t key[COMMAND_DIGEST_BYTES]) {
  char text[ID_BYTES + 1];
  return store->unfinished_changes_n > 0 &&
         store_get(store, slice_of(UNFINISHED_COLLECTION), id_of_key(key, text)) != NULL;
}

bool progress_next_failure(struct slice *failures, struct progress_failure *failure) {
  struct reader r = reader_of(failures->at, failures->n);
  failure->position = get_u16(&r);
  failure->outcome = get_u8(&r);
  failure->id = read_text(&r, get_u16(&r));
  if (!reader_ok(&r)) return false;
  *failures = read_text(&r, reader_left(&r));
  return true;
}

uint64_t store_progress_bytes(const struct store *store) {
  return store->progress_bytes;
}

bool progress_record_is_valid(const struct store_record *record) {
  uint8_t key[COMMAND_DIGEST_BYTES];
  struct stored_progress p;
  if (record->expires || !key_of_id(store_record_id(record), key) || !read_progress(record, &p)) return false;
  const bool is_unfinished = slice_is(store_record_collection(record), UNFINISHED_COLLECTION);
  return p.state <= PROGRESS_ABANDONED && (p.state == PROGRESS_UNFINISHED) == is_unfinished;
}

/* ---- Applying an entry ---- */

bool progress_is_next(const struct store *store, const struct command_once *once, const struct command *c) {
  const struct command_progress step = command_progress_of(c);
  struct stored_progress p;
  struct store_key other;
  if (store_find_idempotency_key(store, once->key, &other)) return false; /* ended, or of another request */
  if (!store_find_progress(store, once->key, &p)) return step.previous == 0 && step.batch_position == 0;
  if (p.state != PROGRESS_UNFINISHED || memcmp(p.request, once->request, sizeof p.request) != 0) return false;
  if (step.batch_position == 0) return p.revision == step.previous;

  /* Two attempts may have equal batches behind the same entry. But the entries of one batch are neighbours in
   * the log. If the one before was refused, the store's revision has moved on without the progress. */
  return p.previous == step.previous && p.batch_n == step.batch_position && p.revision == store->revision;
}

/* Counts the entry's operations in *p, and appends those that have failed. */
static void count_operations(struct stored_progress *p, const struct command *c, size_t counted_n,
                             const struct store_result *result, struct bytes *failures) {
  struct slice left = c->encoded_operations;
  size_t read_n = 0;
  struct command operation = {0};
  for (size_t i = 0; i < result->operations_n; i++) {
    const enum store_outcome outcome = result->operations[i].outcome;
    if (!outcome_is_failure(outcome) && outcome != STORE_BASE_MOVED) {
      if (p->first_revision == 0) p->first_revision = result->revision;
      if (i < counted_n && outcome == STORE_CREATED) p->created_n++;
      if (i < counted_n && outcome != STORE_CREATED) p->changed_n++;
      continue;
    }

    /* Only a failure needs its id, so most entries are not read again. */
    assert(c->type == COMMAND_BATCH);
    for (; read_n <= i; read_n++) command_next(&left, &operation);
    put_u16(failures, (uint16_t)(p->batch_n + i));
    put_u8(failures, (uint8_t)outcome);
    put_u16(failures, (uint16_t)operation.id.n);
    bytes_append_slice(failures, operation.id);
  }
  if (c->type == COMMAND_BATCH) p->batch_n += result->operations_n;
}

/* Moves a change that has ended to the store's keys. Only one key may be added at each revision. */
static void end_change(struct store *store, const uint8_t key[COMMAND_DIGEST_BYTES],
                       const struct stored_progress *p, uint64_t revision) {
  struct command_once once = {0};
  assert(p->state != PROGRESS_UNFINISHED);
  memcpy(once.key, key, sizeof once.key);
  memcpy(once.request, p->request, sizeof once.request);
  write_progress(store, key, p);
  keys_remember_result(store, &once,
                       &(struct store_result){.outcome = STORE_CHANGE_ENDED, .revision = revision});
}

static struct store_record *next_unfinished(const struct store *store, struct slice after) {
  return store_after(store, slice_of(UNFINISHED_COLLECTION), after);
}

static void read_own_record(const struct store_record *record, uint8_t key[COMMAND_DIGEST_BYTES],
                            struct stored_progress *p) {
  const bool is_valid = key_of_id(store_record_id(record), key) && read_progress(record, p);
  assert(is_valid);
}

static const struct store_record *find_oldest_unfinished(const struct store *store) {
  const struct store_record *oldest = next_unfinished(store, (struct slice){0});
  for (const struct store_record *r = oldest; r != NULL; r = next_unfinished(store, store_record_id(r)))
    if (r->revision < oldest->revision) oldest = r;
  return oldest;
}

uint64_t store_oldest_progress_revision(const struct store *store) {
  const struct store_record *oldest = find_oldest_unfinished(store);
  return oldest != NULL ? oldest->revision : 0;
}

/* Its key stays, so a retry of that change learns how far it has come, and repeats nothing. */
void progress_abandon_oldest(struct store *store, uint64_t revision_max, uint64_t revision) {
  const struct store_record *oldest = find_oldest_unfinished(store);
  if (oldest == NULL || oldest->revision > revision_max) return;

  uint8_t key[COMMAND_DIGEST_BYTES];
  struct stored_progress p;
  read_own_record(oldest, key, &p);
  p.state = PROGRESS_ABANDONED;
  end_change(store, key, &p, revision);
}

void progress_advance(struct store *store, const struct command_once *once, const struct command *c,
                      struct store_result *result) {
  const struct command_progress step = command_progress_of(c);
  struct stored_progress p = {0};
  struct bytes failures = {0};
  assert(result->outcome == STORE_DONE);
  const bool is_new = !store_find_progress(store, once->key, &p);
  assert(p.state == PROGRESS_UNFINISHED);

  /* The proposer of a new batch knows the outcomes of the last one, and has them in its place. */
  if (step.batch_position > 0) bytes_append_slice(&failures, p.failures);
  p.previous = step.previous;
  p.batch_n = step.batch_position;
  count_operations(&p, c, step.counted_n, result, &failures);
  memcpy(p.request, once->request, sizeof p.request);
  p.revision = result->revision;
  p.summary = step.summary;
  p.place = step.place;
  p.failures = slice_of_bytes(&failures);

  /* A write that has failed may be tried again, so the change is not over. */
  result->has_ended_change = step.is_last && failures.n == 0;
  if (result->has_ended_change) {
    p.state = PROGRESS_ENDED;
    end_change(store, once->key, &p, result->revision);
  } else {
    write_progress(store, once->key, &p);
    if (is_new && store->unfinished_changes_n > UNFINISHED_CHANGES_MAX)
      progress_abandon_oldest(store, UINT64_MAX, result->revision);
  }
  bytes_close(&failures);
}

/* ---- Forgetting ---- */

void progress_forget_key(struct store *store, const uint8_t key[COMMAND_DIGEST_BYTES]) {
  char text[ID_BYTES + 1];
  remove_progress(store, CHANGES_COLLECTION, id_of_key(key, text));
}

/* Each document keeps its revision, so a change that is still running goes on, and stores a new place. */
void progress_erase_places(struct store *store) {
  char text[ID_BYTES + 1];
  struct slice id = {0};
  for (const struct store_record *record; (record = next_unfinished(store, id)) != NULL;) {
    uint8_t key[COMMAND_DIGEST_BYTES];
    struct stored_progress p;
    read_own_record(record, key, &p);
    p.place = p.failures = (struct slice){0};
    write_progress(store, key, &p);
    id = id_of_key(key, text);
  }
}

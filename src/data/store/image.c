/* Images: the encoder writes the state of a view in the layout of image.h, and the decoder makes a store of
 * it. */
#include "store/image.h"

#include "base/array.h"
#include "base/codec.h"
#include "base/memory.h"
#include "store/internal.h"
#include "store/marks.h"
#include "store/partial.h"
#include "store/progress.h"

#include <assert.h>
#include <stdlib.h>
#include <xxhash.h>

_Static_assert((int)IMAGE_RECORD_BYTES == (int)RECORD_HEAD_BYTES, "the head of a record is in its hash");
_Static_assert((int)IMAGE_KEY_BYTES == (int)KEY_BYTES, "keys are kept as they stand in an image");

/* ---- Writing ---- */

enum { RECORDS_AHEAD = 8 }; /* of the position, a record is fetched into the cache */

/* The beginning of a record in the image. */
struct record_place {
  uint64_t offset;                   /* of its head */
  const struct store_record *before; /* the record in front of it; NULL: it is the first */
};

/* Among the documents, the position is a record of the view. Checkpoints are earlier positions. The keys
 * behind the documents are all of one length, so the place of each is calculated. The clock and the indexes
 * are few, and encoded at the start. */
struct image_encoder {
  const struct store_view *view; /* borrowed */
  uint8_t header[IMAGE_HEADER_BYTES];
  uint64_t keys_offset, keys_end;
  uint64_t rest_offset; /* behind the header, or behind the last key */
  struct bytes rest;    /* the clock and the indexes; owned */
  uint64_t bytes, tag;
  /* Ascending, at least IMAGE_CHECKPOINT_BYTES apart; the first is the first record. Owned. */
  struct record_place *checkpoints;
  size_t checkpoints_n, checkpoints_max;
  struct record_place at;              /* of the next record */
  struct store_record *const *records; /* that record, and those that follow it in its node of the tree */
  size_t records_n;
};

static void go_to(struct image_encoder *e, struct record_place place) {
  struct record_key key = {0}; /* before all of them */
  e->at = place;
  if (place.before != NULL)
    key = (struct record_key){.collection = store_record_collection(place.before),
                              .id = store_record_id(place.before)};
  e->records_n = record_tree_run_after(&e->view->index, &key, &e->records); /* with the tokens */
}

static bool has_extended_table(const struct store_view *view) {
  const struct slice schemas = slice_of(SCHEMAS_COLLECTION);
  for (const struct store_record *schema = store_view_after(view, schemas, (struct slice){0}); schema != NULL;
       schema = store_view_after(view, schemas, store_record_id(schema)))
    if (stored_schema_parse(store_record_body(schema)).is_extended) return true;
  return false;
}

static uint32_t version_for(const struct store_view *view) {
  if (store_view_count(view, slice_of(CHANGES_COLLECTION)) > 0 ||
      store_view_count(view, slice_of(UNFINISHED_COLLECTION)) > 0)
    return IMAGE_VERSION_PROGRESS;
  if (store_view_count(view, slice_of(RENAMES_COLLECTION)) > 0) return IMAGE_VERSION_RENAMES;
  if (store_view_count(view, slice_of(COUNTERS_COLLECTION)) > 0 ||
      store_view_count(view, slice_of(REFERENCES_COLLECTION)) > 0 || has_extended_table(view))
    return IMAGE_VERSION_RELATIONS;
  if (view->marks.n > 0) return IMAGE_VERSION_MARKS;
  if (view->protocol.version >= PROTOCOL_MORE_INDEXES) return IMAGE_VERSION_MORE_INDEXES;
  assert(view->indexes.n <= STORE_OLD_INDEXES_MAX);
  if (view->unique.n > 0) return IMAGE_VERSION_UNIQUE;
  if (view->protocol.version != 0) return IMAGE_VERSION_PROTOCOL;
  if (record_tree_count(&view->index, slice_of(TOKENS_COLLECTION)) > 0) return IMAGE_VERSION_TOKENS;
  if (view->clock_ms != 0) return IMAGE_VERSION_EXPIRY;
  return view->indexes.n > 0 ? IMAGE_VERSION_INDEXES : IMAGE_VERSION;
}

struct image_encoder *image_encoder_new(const struct store_view *view) {
  struct image_encoder *e = memory_zalloc(sizeof *e);
  e->view = view;
  const uint32_t version = version_for(view);
  if (version >= IMAGE_VERSION_EXPIRY) put_u64(&e->rest, view->clock_ms);
  if (version >= IMAGE_VERSION_PROTOCOL) {
    raised_protocol_encode(&view->protocol, bytes_reserve(&e->rest, RAISED_PROTOCOL_BYTES));
    e->rest.n += RAISED_PROTOCOL_BYTES;
    put_u64(&e->rest, view->forget_revision);
  }
  if (version >= IMAGE_VERSION_MARKS) {
    put_u16(&e->rest, (uint16_t)(view->marks.n / TERM_MARK_BYTES));
    bytes_append_slice(&e->rest, slice_of_bytes(&view->marks));
  }
  if (version == IMAGE_VERSION_UNIQUE) put_u8(&e->rest, (uint8_t)view->indexes.n);
  if (version >= IMAGE_VERSION_MORE_INDEXES) put_u16(&e->rest, (uint16_t)view->indexes.n);
  for (size_t i = 0; i < view->indexes.n; i++) {
    declaration_write(view->indexes.all[i].declaration, &e->rest);
    if (version >= IMAGE_VERSION_MORE_INDEXES) put_u8(&e->rest, view->indexes.all[i].has_caseless_order);
  }
  bytes_append_slice(&e->rest, slice_of_bytes(&view->unique));
  const bool is_rest_first = version >= IMAGE_VERSION_UNIQUE;
  const uint64_t documents_offset = IMAGE_HEADER_BYTES + (is_rest_first ? e->rest.n : 0);
  e->keys_offset = documents_offset + RECORD_HEAD_BYTES * view->numbers.documents + view->numbers.bytes;
  e->keys_end = e->keys_offset + KEY_BYTES * view->keys.n;
  e->rest_offset = is_rest_first ? IMAGE_HEADER_BYTES : e->keys_end;
  e->bytes = e->keys_end + (is_rest_first ? 0 : e->rest.n);

  memcpy(e->header, "CRCI", 4);
  uint8_t *at = write_uint(e->header + 4, version, 4);
  at = write_uint(at, view->numbers.revision, 8);
  at = write_uint(at, view->numbers.documents, 8);
  at = write_uint(at, view->numbers.bytes, 8);
  at = write_uint(at, view->numbers.state_hash.low, 8);
  at = write_uint(at, view->numbers.state_hash.high, 8);
  at = write_uint(at, view->keys.n, 4);
  at = write_uint(at, e->rest.n, 4);
  e->tag = XXH3_64bits(e->header, (size_t)(at - e->header));
  at = write_uint(at, e->tag, 8);
  assert(at == e->header + sizeof e->header);

  *ARRAY_APPEND(e->checkpoints, e->checkpoints_n, e->checkpoints_max) =
      (struct record_place){.offset = documents_offset};
  go_to(e, e->checkpoints[0]);
  return e;
}

void image_encoder_free(struct image_encoder *e) {
  if (e == NULL) return;
  free(e->checkpoints);
  bytes_close(&e->rest);
  free(e);
}

uint64_t image_encoder_bytes(const struct image_encoder *e) {
  return e->bytes;
}

uint64_t image_encoder_tag(const struct image_encoder *e) {
  return e->tag;
}

/* The offset behind the record at the position. */
static uint64_t end_of_record(const struct image_encoder *e) {
  return e->at.offset + RECORD_HEAD_BYTES + record_bytes(e->records[0]);
}

/* Moves the position to the next record. */
static void advance(struct image_encoder *e) {
  e->at = (struct record_place){.offset = end_of_record(e), .before = e->records[0]};
  e->records++;
  if (--e->records_n == 0) go_to(e, e->at);
  /* Records that follow each other lie anywhere in memory, unless they were written in this order. */
  if (e->records_n > RECORDS_AHEAD) __builtin_prefetch(e->records[RECORDS_AHEAD]);

  if (e->at.offset < e->checkpoints[e->checkpoints_n - 1].offset + IMAGE_CHECKPOINT_BYTES) return;
  *ARRAY_APPEND(e->checkpoints, e->checkpoints_n, e->checkpoints_max) = e->at;
}

/* Moves the position to the record that holds the offset, or to the end of the documents. */
static void seek(struct image_encoder *e, uint64_t offset) {
  const struct record_place *before =
      &e->checkpoints[FIRST_WHERE(i, 1, e->checkpoints_n, e->checkpoints[i].offset > offset) - 1];
  if (e->at.offset > offset || e->at.offset < before->offset) go_to(e, *before);
  while (e->records_n > 0 && end_of_record(e) <= offset) advance(e);
}

/* A part of the image has `part_bytes` and stands at `part_offset`. Copies those of its bytes that fall into
 * the n bytes from `offset` on. */
static void copy_overlap(uint8_t *out, uint64_t offset, size_t n, const void *part, uint64_t part_offset,
                         size_t part_bytes) {
  uint64_t from = part_offset > offset ? part_offset : offset;
  uint64_t to = part_offset + part_bytes < offset + n ? part_offset + part_bytes : offset + n;
  if (from < to) memcpy(out + (from - offset), (const uint8_t *)part + (from - part_offset), to - from);
}

size_t image_encoder_read(struct image_encoder *e, uint64_t offset, uint8_t *out, size_t n) {
  assert(offset <= e->bytes);
  if (n > e->bytes - offset) n = (size_t)(e->bytes - offset);
  if (n == 0) return 0;
  const uint64_t end = offset + n;

  copy_overlap(out, offset, n, e->header, 0, sizeof e->header);

  const uint64_t documents_end = end < e->keys_offset ? end : e->keys_offset;
  if (offset < documents_end) seek(e, offset);
  while (offset < documents_end && e->at.offset < documents_end) {
    assert(e->records_n > 0);
    const struct store_record *record = e->records[0];
    uint8_t head[RECORD_HEAD_BYTES];
    record_encode_head(record, head);
    copy_overlap(out, offset, n, head, e->at.offset, sizeof head);
    copy_overlap(out, offset, n, record->data, e->at.offset + sizeof head, record_bytes(record));
    if (end_of_record(e) > documents_end) break; /* the next call continues within it */
    advance(e);
  }

  const uint64_t keys_end = end < e->keys_end ? end : e->keys_end;
  uint64_t key = offset > e->keys_offset ? (offset - e->keys_offset) / KEY_BYTES : 0;
  for (uint64_t at; (at = e->keys_offset + key * KEY_BYTES) < keys_end; key++)
    copy_overlap(out, offset, n, keys_view_at(&e->view->keys, key), at, KEY_BYTES);

  copy_overlap(out, offset, n, e->rest.data, e->rest_offset, e->rest.n);
  return n;
}

/* ---- Reading ---- */

enum { INDEXES_BYTES_MAX = STORE_INDEXES_MAX * (3 + COLLECTION_BYTES_MAX + MEMBER_BYTES_MAX) };

/* An image may come byte by byte. The header, the head of a record and a key are gathered in a small buffer.
 * The data of a record goes straight to its place. */
struct image_decoder {
  struct store *store; /* owned; the part that came so far. Its revision is that of the header */
  bool has_header, failed;
  uint32_t version;                 /* of the format */
  bool has_clock;                   /* the version has documents that expire */
  bool has_tokens;                  /* the version has tokens */
  bool has_protocol;                /* the version has the cluster's protocol version */
  bool has_unique;                  /* the version has unique indexes, and the rest comes first */
  uint8_t head[IMAGE_HEADER_BYTES]; /* of the image or of a record, or a key, as it comes */
  size_t head_bytes;
  struct store_record *record;     /* owned: the record whose data is coming; NULL: none is */
  size_t data_bytes;               /* of its data that came */
  struct store_record *last;       /* a reference to the record before; NULL: none */
  uint64_t documents, bytes, keys; /* as the header announces */
  uint64_t last_key;               /* revision of the key before; 0: none came */
  size_t rest_bytes;               /* of the clock and the indexes, as the header announces */
  struct bytes rest;               /* the part of them that came; owned */
  struct state_hash state_hash;    /* as the header announces */
};

struct image_decoder *image_decoder_new(const uint8_t key[STORE_HASH_KEY_BYTES]) {
  struct image_decoder *d = memory_zalloc(sizeof *d);
  d->store = store_new(key);
  return d;
}

struct store *image_decoder_store(const struct image_decoder *d) {
  return d->store;
}

struct store *image_decoder_abandon(struct image_decoder *d) {
  if (d == NULL) return NULL;
  struct store *store = d->store;
  store_record_unref(d->record);
  store_record_unref(d->last);
  bytes_close(&d->rest);
  free(d);
  return store;
}

void image_decoder_free(struct image_decoder *d) {
  store_free(image_decoder_abandon(d));
}

static int read_header(struct image_decoder *d) {
  struct reader r = reader_of(d->head, IMAGE_HEADER_BYTES);
  const bool is_image = memcmp(get_raw(&r, 4), "CRCI", 4) == 0;
  const uint32_t version = get_u32(&r);
  d->version = version;
  d->store->revision = get_u64(&r);
  d->documents = get_u64(&r);
  d->bytes = get_u64(&r);
  d->state_hash.low = get_u64(&r);
  d->state_hash.high = get_u64(&r);
  d->keys = get_u32(&r);
  d->rest_bytes = get_u32(&r);
  /* Each version has the features of those before it. An unknown version has none. */
  d->has_unique = version >= IMAGE_VERSION_UNIQUE && version <= IMAGE_VERSION_PROGRESS;
  d->has_protocol = version == IMAGE_VERSION_PROTOCOL || d->has_unique;
  d->has_tokens = version == IMAGE_VERSION_TOKENS || d->has_protocol;
  d->has_clock = version == IMAGE_VERSION_EXPIRY || d->has_tokens;
  d->has_header = true;
  d->head_bytes = 0;
  if (!is_image || get_u64(&r) != XXH3_64bits(d->head, IMAGE_HEADER_BYTES - 8)) return CORACLE_EMALFORMED;

  const size_t fixed_bytes =
      (d->has_clock ? EXPIRY_BYTES : 0u) + (d->has_protocol ? RAISED_PROTOCOL_BYTES + sizeof(uint64_t) : 0u);
  /* The two versions without a clock differ only in having indexes. Unknown versions are rejected here
   * too. */
  if (!d->has_clock && version != (d->rest_bytes > 0 ? IMAGE_VERSION_INDEXES : IMAGE_VERSION))
    return CORACLE_EMALFORMED;
  /* The rest is allocated at once, so its length needs a bound. The counts of indexes and of marks take up to
   * 2 bytes each. */
  const size_t unique_bytes_max = d->has_unique ? 2 + UNIQUE_INDEXES_MAX * UNIQUE_INDEX_BYTES_MAX : 0;
  const size_t marks_bytes_max = version >= IMAGE_VERSION_MARKS ? 2 + TERM_MARKS_MAX * TERM_MARK_BYTES : 0;
  if (d->rest_bytes < fixed_bytes ||
      d->rest_bytes > fixed_bytes + unique_bytes_max + marks_bytes_max + INDEXES_BYTES_MAX)
    return CORACLE_EMALFORMED;
  return d->keys <= STORE_KEYS_MAX ? 0 : CORACLE_EMALFORMED;
}

/* Checks the lengths of a record before anything is allocated for them. */
static int begin_record(struct image_decoder *d) {
  struct reader r = reader_of(d->head, IMAGE_RECORD_BYTES);
  const uint64_t revision = get_u64(&r);
  size_t body_bytes = get_u32(&r), id_bytes = get_u16(&r), collection_bytes = get_u8(&r);
  /* One bit of the id's length says that the record has a time of expiry. */
  const bool expires = d->has_clock && (id_bytes & RECORD_EXPIRES) != 0;
  if (expires) id_bytes -= RECORD_EXPIRES;
  const size_t data_bytes = body_bytes + id_bytes + collection_bytes + (expires ? EXPIRY_BYTES : 0);
  d->head_bytes = 0;

  if (revision == 0 || revision > d->store->revision) return CORACLE_EMALFORMED;
  if (body_bytes == 0 || body_bytes > IMAGE_BODY_BYTES_MAX) return CORACLE_EMALFORMED;
  if (id_bytes == 0 || id_bytes > DOCUMENT_ID_BYTES_MAX) return CORACLE_EMALFORMED;
  if (collection_bytes == 0 || collection_bytes > COLLECTION_BYTES_MAX) return CORACLE_EMALFORMED;
  /* The records together may not exceed the bytes that the header has announced. */
  if (data_bytes > d->bytes - d->store->bytes) return CORACLE_EMALFORMED;
  d->record = record_new(collection_bytes, id_bytes, body_bytes, expires);
  d->record->revision = revision;
  d->data_bytes = 0;
  return 0;
}

/* Replaces the record that was read by what a partial store holds of it, or by NULL. The expected totals
 * change with it, so the state hash still checks the bytes that are left out. */
static void reduce_record(struct image_decoder *d) {
  struct store_record *whole = d->record;
  const bool is_omitted = partial_omit_document(d->store, whole, store_record_body(whole));
  d->record = is_omitted ? NULL : partial_reduce(d->store, store_record_ref(whole));
  if (d->record != whole) {
    if (is_omitted)
      d->documents--;
    else
      d->bytes += record_bytes(d->record);
    d->bytes -= record_bytes(whole);
    state_hash_subtract(&d->state_hash, record_state_hash(whole));
    if (!is_omitted) state_hash_add(&d->state_hash, record_state_hash(d->record));
  }
  store_record_unref(whole);
}

static int end_record(struct image_decoder *d) {
  const struct slice collection = store_record_collection(d->record), id = store_record_id(d->record);
  const bool is_token = d->has_tokens && collection_is_tokens(collection);
  const bool is_setting =
      (d->has_protocol && slice_is(collection, SCHEMAS_COLLECTION)) ||
      (d->version >= IMAGE_VERSION_MORE_INDEXES && slice_is(collection, SEARCHES_COLLECTION)) ||
      (d->version >= IMAGE_VERSION_RELATIONS &&
       (slice_is(collection, COUNTERS_COLLECTION) || slice_is(collection, REFERENCES_COLLECTION))) ||
      (d->version >= IMAGE_VERSION_RENAMES && slice_is(collection, RENAMES_COLLECTION));
  /* The id of a declaration, a counter or a list of renames is the name of its collection. */
  const bool has_valid_name = d->version >= IMAGE_VERSION_PROGRESS && collection_holds_progress(collection)
                                  ? progress_record_is_valid(d->record)
                                  : is_token || collection_name_is_valid(is_setting ? id : collection);
  if (!has_valid_name || !document_id_is_valid(id)) return CORACLE_EMALFORMED;
  if (d->record->expires && store_record_expires_ms(d->record) == 0) return CORACLE_EMALFORMED;
  /* Records ascend strictly by collection and id, so no document comes twice. */
  if (d->last != NULL) {
    const int order = slice_compare(store_record_collection(d->last), collection);
    if (order > 0 || (order == 0 && slice_compare(store_record_id(d->last), id) >= 0))
      return CORACLE_EMALFORMED;
  }
  store_record_unref(d->last);
  d->last = store_record_ref(d->record); /* this also keeps the names valid */
  if (d->store->partial != NULL) reduce_record(d);
  if (d->record == NULL) return 0;
  const struct unique_change change = {table_hash(&d->store->table, collection, id), .record = d->record};
  struct store_operation violation;
  if (unique_indexes_apply(d->store, &change, 1, &violation) == 0) {
    store_record_unref(violation.record);
    return CORACLE_EMALFORMED;
  }
  store_insert(d->store, change.hash, d->record);
  d->record = NULL;
  return 0;
}

static int read_key(struct image_decoder *d) {
  struct store_key key, known;
  d->head_bytes = 0;
  if (!key_decode(d->head, &key)) return CORACLE_EMALFORMED;
  if (key.revision <= d->last_key || key.revision > d->store->revision) return CORACLE_EMALFORMED;
  if (store_find_idempotency_key(d->store, key.once.key, &known)) return CORACLE_EMALFORMED;
  /* A key has a progress only if its change has ended, and then always. */
  struct stored_progress progress;
  const bool has_progress = store_find_progress(d->store, key.once.key, &progress);
  if (has_progress != (key.outcome == STORE_CHANGE_ENDED) ||
      (has_progress && progress.state == PROGRESS_UNFINISHED))
    return CORACLE_EMALFORMED;
  /* Some images have their protocol version behind the keys, so their number is checked at the end. */
  if (!store_add_idempotency_key(d->store, d->head, STORE_KEYS_MAX)) {
    d->keys--;
    state_hash_subtract(&d->state_hash, state_hash_of(d->head, KEY_BYTES));
  }
  d->last_key = key.revision;
  return 0;
}

bool declaration_read(struct reader *r, struct slice *collection, struct slice *member) {
  const size_t collection_bytes = get_u8(r), member_bytes = get_u8(r);
  *collection = (struct slice){(const char *)get_raw(r, collection_bytes), collection_bytes};
  *member = (struct slice){(const char *)get_raw(r, member_bytes), member_bytes};
  return reader_ok(r) && collection_name_is_valid(*collection) && index_member_is_valid(*member);
}

/* Returns false if the plain and the unique indexes are malformed. */
static bool read_indexes(struct store *store, uint32_t version, struct reader *r) {
  const bool has_more_indexes = version >= IMAGE_VERSION_MORE_INDEXES;
  /* Older versions have no count: their plain indexes continue to the end. */
  size_t indexes_n = SIZE_MAX;
  if (has_more_indexes && store_protocol(store) < PROTOCOL_MORE_INDEXES) return false;
  if (version >= IMAGE_VERSION_UNIQUE) indexes_n = has_more_indexes ? get_u16(r) : get_u8(r);
  while (reader_left(r) > 0 && store->indexes.n < indexes_n) {
    struct slice collection, member;
    if (!declaration_read(r, &collection, &member)) return false;
    struct store_index last; /* each comes after those that are there */
    if (store->indexes.n > 0 && store_index_at(store, store->indexes.n - 1, &last)) {
      const int order = slice_compare(last.collection, collection);
      if (order > 0 || (order == 0 && slice_compare(last.member, member) >= 0)) return false;
    }
    if (store_declare_index(store, collection, member, has_more_indexes) != STORE_CREATED) return false;
    const uint8_t has_caseless_order = has_more_indexes ? get_u8(r) : 0;
    if (has_caseless_order == 0) continue;
    if (has_caseless_order > 1 || !caseless_order_is_valid(member)) return false;
    store_add_caseless_order(store, collection, member);
  }
  if (version < IMAGE_VERSION_UNIQUE) return true;
  if (!reader_ok(r) || store->indexes.n != indexes_n) return false;
  if (!unique_indexes_read(store, r)) return false;
  /* IMAGE_VERSION_UNIQUE is written only for a store that has a unique index. */
  return has_more_indexes || store->unique.n > 0;
}

static int read_clock_and_indexes(struct image_decoder *d) {
  struct reader r = reader_of(d->rest.data, d->rest.n);
  if (d->has_clock) {
    store_set_clock(d->store, get_u64(&r));
    /* IMAGE_VERSION_EXPIRY is written only for a store whose clock is set. */
    if (store_clock_ms(d->store) == 0 && !d->has_tokens) return CORACLE_EMALFORMED;
  }
  if (d->has_protocol) {
    const uint64_t version = get_u64(&r), revision = get_u64(&r);
    /* IMAGE_VERSION_PROTOCOL always has a raise. In later versions, two zeros mean that there was none. */
    const bool is_raised = !d->has_unique || version != 0 || revision != 0;
    if (is_raised &&
        (!protocol_version_is_raise_target(version) || revision == 0 || revision > d->store->revision))
      return CORACLE_EMALFORMED;
    store_raise_protocol(d->store, version, revision);
    const uint64_t forget_revision = get_u64(&r);
    if (forget_revision > (is_raised ? d->store->revision : 0)) return CORACLE_EMALFORMED;
    store_set_forget_revision(d->store, forget_revision);
  }
  if (d->version >= IMAGE_VERSION_MARKS && !store_read_marks(d->store, &r, d->version > IMAGE_VERSION_MARKS))
    return CORACLE_EMALFORMED;
  return read_indexes(d->store, d->version, &r) ? 0 : CORACLE_EMALFORMED;
}

/* Moves bytes from the input until `*have` are `want`. Returns whether they are. */
static bool gather(struct reader *in, void *to, size_t *have, size_t want) {
  size_t n = want - *have < reader_left(in) ? want - *have : reader_left(in);
  const uint8_t *at = get_raw(in, n);
  if (n > 0) memcpy((uint8_t *)to + *have, at, n);
  *have += n;
  return *have == want;
}

int image_decoder_feed(struct image_decoder *d, const void *data, size_t n) {
  struct reader in = reader_of(data, n);
  int error = 0;
  assert(!d->failed && d->store != NULL);
  while (error == 0 && reader_left(&in) > 0) {
    /* The header is followed by the documents, the keys and the rest. From IMAGE_VERSION_UNIQUE on, the rest
     * comes before the documents, since they are entered into its unique indexes. */
    const bool awaits_rest = d->has_unique && d->rest.n < d->rest_bytes;
    if (!d->has_header) {
      if (gather(&in, d->head, &d->head_bytes, IMAGE_HEADER_BYTES)) error = read_header(d);
    } else if (d->record != NULL) {
      if (gather(&in, d->record->data, &d->data_bytes, record_bytes(d->record))) error = end_record(d);
    } else if (!awaits_rest && store_documents(d->store) < d->documents) {
      if (gather(&in, d->head, &d->head_bytes, IMAGE_RECORD_BYTES)) error = begin_record(d);
    } else if (!awaits_rest && store_idempotency_key_count(d->store) < d->keys) {
      if (gather(&in, d->head, &d->head_bytes, IMAGE_KEY_BYTES)) error = read_key(d);
    } else if (d->rest.n < d->rest_bytes) {
      bytes_reserve(&d->rest, d->rest_bytes - d->rest.n);
      if (gather(&in, d->rest.data, &d->rest.n, d->rest_bytes)) error = read_clock_and_indexes(d);
    } else {
      error = CORACLE_EMALFORMED; /* nothing follows a complete image */
    }
  }
  d->failed = error != 0;
  return error;
}

/* Counts the records that lie wholly in the input. A record that began earlier counts with its bound. */
static uint64_t growth_of_records(const struct image_decoder *d, struct reader *in) {
  uint8_t head[IMAGE_RECORD_BYTES];
  uint64_t documents = store_documents(d->store), bytes = 0;
  size_t head_bytes = d->head_bytes;
  if (d->store->unique.n == 0 || documents >= d->documents) return 0;
  if (d->record != NULL) {
    const struct command put = {.type = COMMAND_PUT, .collection = slice_of("")};
    if (get_raw(in, record_bytes(d->record) - d->data_bytes) == NULL) return 0;
    bytes = store_unique_growth_bytes(d->store, &put, UNIQUE_BOUND_FOR_ANY_INDEXES);
    documents++;
  }
  memcpy(head, d->head, head_bytes);
  for (; documents < d->documents && gather(in, head, &head_bytes, sizeof head);
       documents++, head_bytes = 0) {
    struct reader r = reader_of(head + sizeof(uint64_t), sizeof head - sizeof(uint64_t));
    struct command put = {.type = COMMAND_PUT};
    put.body.n = get_u32(&r);
    const size_t id_field = get_u16(&r);
    put.id.n = id_field % RECORD_EXPIRES;
    put.collection.n = get_u8(&r);
    put.collection.at = (const char *)get_raw(in, put.collection.n);
    put.id.at = (const char *)get_raw(in, put.id.n);
    put.body.at = (const char *)get_raw(in, put.body.n);
    if (id_field & RECORD_EXPIRES) get_raw(in, EXPIRY_BYTES);
    if (!reader_ok(in) || put.collection.n > COLLECTION_BYTES_MAX || put.id.n > DOCUMENT_ID_BYTES_MAX) break;
    bytes += store_unique_growth_bytes(d->store, &put, UNIQUE_COUNTED);
  }
  return bytes;
}

uint64_t image_decoder_unique_growth_bytes(const struct image_decoder *d, const void *data, size_t n) {
  struct reader in = reader_of(data, n);
  if (d != NULL) return growth_of_records(d, &in);
  /* Only a decoder can read the declarations, which precede the documents. */
  struct image_decoder *trial = image_decoder_new((const uint8_t[STORE_HASH_KEY_BYTES]){0});
  const uint8_t *header = get_raw(&in, IMAGE_HEADER_BYTES), *rest = NULL;
  if (header != NULL && image_decoder_feed(trial, header, IMAGE_HEADER_BYTES) == 0 && trial->has_unique)
    rest = get_raw(&in, trial->rest_bytes);
  const bool has_declarations = rest != NULL && image_decoder_feed(trial, rest, trial->rest_bytes) == 0;
  const uint64_t bytes = has_declarations ? growth_of_records(trial, &in) : 0;
  image_decoder_free(trial);
  return bytes;
}

int image_decoder_finish(struct image_decoder *d, struct store **store) {
  assert(!d->failed && d->store != NULL);
  d->failed = true;
  if (!d->has_header) return CORACLE_EMALFORMED;
  if (store_documents(d->store) != d->documents || store_bytes(d->store) != d->bytes)
    return CORACLE_EMALFORMED;
  if (store_idempotency_key_count(d->store) != d->keys || d->rest.n != d->rest_bytes)
    return CORACLE_EMALFORMED;
  if (d->keys > keys_limit(d->store)) return CORACLE_EMALFORMED;
  if (store_protocol(d->store) < PROTOCOL_SCHEMAS && store_count(d->store, slice_of(SCHEMAS_COLLECTION)) > 0)
    return CORACLE_EMALFORMED;
  if (!state_hash_equal(store_state_hash(d->store), d->state_hash)) return CORACLE_EMALFORMED;
  store_take_index_work_count(d->store); /* no turn has to pay for that work */
  store_restart_deletion_history(d->store, store_revision(d->store));
  old_names_forget(&d->store->old_names, store_revision(d->store));
  *store = d->store;
  d->store = NULL;
  return 0;
}

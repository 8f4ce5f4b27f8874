#include "writes/key_lookup.h"

#include "api/proposals.h"
#include "base/hash_table.h"
#include "replica/log_cursor.h"
#include "store/unique_digest.h"

enum { COMMAND_UNITS = 16, WALKED_BYTES_PER_UNIT = 4 };

/* ---- The unique values of unapplied puts ---- */

/* A document to which unapplied entries give one value of one index. */
struct pending_value {
  uint64_t hash;        /* hash_of_values() */
  uint64_t first, last; /* log indexes of the oldest and the newest such entry */
  size_t id_bytes;
  char id[];
};

struct pending_mention {
  struct pending_value *value;
  uint64_t index; /* of an entry; the mention with value->last owns the value */
};

struct pending_values {
  struct log_cursor log;    /* behind the entries that were read */
  uint64_t unique_steps;    /* store_unique_steps() when they were read */
  uint64_t unknown_index;   /* the last entry that could not be read, or 0 */
  struct hash_table values; /* links to struct pending_value */
  struct queue mentions;    /* of struct pending_mention, in log order */
};

static struct slice id_of(const struct pending_value *value) {
  return (struct slice){value->id, value->id_bytes};
}

/* All indexes share the table, so the index is mixed in. */
static uint64_t hash_of_values(const struct api *api, const struct enforced_index *index,
                               const struct slice values[]) {
  return unique_values_digest(values, index->fields_n, index->kind, api->secret).low + index->number;
}

static void forget_up_to(struct pending_values *p, uint64_t index) {
  const struct pending_mention *oldest;
  while ((oldest = queue_at(&p->mentions, 0)) != NULL && oldest->index <= index) {
    if (oldest->index == oldest->value->last) {
      hash_table_unlink(&p->values, oldest->value->hash, oldest->value);
      free(oldest->value);
    }
    queue_pop(&p->mentions);
  }
}

static void init_pending_values(const struct api *api, void *state) {
  (void)api;
  ((struct pending_values *)state)->mentions = QUEUE_OF(struct pending_mention);
}

static void close_pending_values(void *state) {
  struct pending_values *p = state;
  forget_up_to(p, UINT64_MAX);
  queue_close(&p->mentions);
  hash_table_close(&p->values);
}

static void add_mention(struct pending_values *p, uint64_t hash, struct slice id) {
  struct pending_value *value = NULL;
  HASH_FOR_EACH (struct hash_link, link, &p->values, hash)
    if (slice_equal(id_of(link->item), id)) value = link->item;
  if (value == NULL) {
    value = memory_alloc(sizeof *value + id.n);
    *value = (struct pending_value){.hash = hash, .first = p->log.index, .id_bytes = id.n};
    memcpy(value->id, id.at, id.n);
    hash_table_link(&p->values, hash, value);
  }
  if (value->last == p->log.index) return; /* a batch may write one document twice */
  value->last = p->log.index;
  *(struct pending_mention *)queue_push(&p->mentions) = (struct pending_mention){value, value->last};
}

static void note_put(struct pending_values *p, const struct exchange *x, const struct command *put) {
  const struct store *store = replica_store(x->replica);
  struct enforced_index index;
  for (size_t position = 0; store_next_enforced_index(store, put->collection, &position, &index);) {
    struct slice values[INDEX_FIELDS_MAX];
    bool has_all = true;
    for (size_t i = 0; has_all && i < index.fields_n; i++) {
      values[i] = key_value_at(put->body, &index.fields[i]);
      has_all = values[i].at != NULL;
      x->call->units += put->body.n / WALKED_BYTES_PER_UNIT;
    }
    if (has_all) add_mention(p, hash_of_values(x->api, &index, values), put->id);
  }
}

static const struct pending_values *current_pending_values(const struct exchange *x) {
  static const struct endpoint_state_type type = {sizeof(struct pending_values), init_pending_values,
                                                  close_pending_values};
  struct pending_values *p = api_endpoint_state(x->api, &type);
  const struct log_cursor start = log_cursor_open(x->replica);
  const uint64_t unique_steps = store_unique_steps(replica_store(x->replica));

  /* The entries are read again if they have moved, or if another index may be enforced now. */
  if (p->log.order != start.order || p->log.index <= start.index || p->unique_steps != unique_steps) {
    forget_up_to(p, UINT64_MAX);
    p->log = start;
    p->unique_steps = unique_steps;
    p->unknown_index = 0;
  }
  forget_up_to(p, start.index);

  struct command command;
  for (enum log_item item; (item = log_cursor_next(&p->log, x->replica, &command)) != LOG_END;) {
    x->call->units += COMMAND_UNITS;
    if (item == LOG_UNKNOWN)
      p->unknown_index = p->log.index;
    else if (write_may_store_document(&command))
      note_put(p, x, &command);
  }
  log_cursor_close(&p->log);
  return p;
}

/* ---- Lookups ---- */

static bool has_key(const struct exchange *x, const struct upsert_key *key, struct document_version version) {
  x->call->units += key->fields_n * version.body.n / WALKED_BYTES_PER_UNIT;
  return version.revision != 0 && upsert_key_find_mismatch(key, x->api, version.body) == NULL;
}

static struct document_version version_of(const struct exchange *x, struct slice collection, struct slice id,
                                          bool is_stored_only) {
  if (!is_stored_only) return replica_newest_version(x->replica, collection, id);
  return document_version_of_record(store_get(replica_store(x->replica), collection, id));
}

/* If several unapplied puts give the key to different documents, the index will take only the oldest. */
static enum key_lookup_result look_up_pending(const struct exchange *x, const struct upsert_key *key,
                                              struct slice collection, uint64_t hash,
                                              struct key_holder *holder) {
  const struct pending_values *p = current_pending_values(x);
  bool is_mentioned = p->unknown_index > replica_applied(x->replica);
  uint64_t oldest = UINT64_MAX;
  HASH_FOR_EACH (struct hash_link, link, &p->values, hash) {
    const struct pending_value *value = link->item;
    is_mentioned = true;
    if (value->first > oldest) continue;
    const struct document_version newest = replica_newest_version(x->replica, collection, id_of(value));
    if (!has_key(x, key, newest)) continue;
    oldest = value->first;
    *holder = (struct key_holder){id_of(value), newest.body.n, newest.is_pending};
  }
  if (oldest != UINT64_MAX) return KEY_IS_FOUND;
  return is_mentioned ? KEY_IS_UNSETTLED : KEY_IS_FREE;
}

enum key_lookup_result key_look_up(const struct exchange *x, struct upsert_key *key, struct slice collection,
                                   bool is_stored_only, struct key_holder *holder, struct error *error) {
  if (upsert_key_is_id(key)) {
    const struct document_version version =
        version_of(x, collection, slice_of_bytes(&key->id), is_stored_only);
    *holder = (struct key_holder){slice_of_bytes(&key->id), version.body.n, version.is_pending};
    return version.revision != 0 ? KEY_IS_FOUND : KEY_IS_FREE;
  }

  const struct store *store = replica_store(x->replica);
  struct enforced_index index;
  struct slice values[INDEX_FIELDS_MAX];
  if (!upsert_key_choose_index(key, store, collection, &index, values, error)) return KEY_LACKS_INDEX;

  /* The index also names a document that has the value in an array, so the key is compared again. */
  struct slice id;
  bool is_unsettled = !store_find_id_by_unique_values(store, &index, values, &id);
  if (id.n > 0) {
    const struct document_version version = version_of(x, collection, id, is_stored_only);
    *holder = (struct key_holder){id, version.body.n, version.is_pending};
    if (has_key(x, key, version)) return KEY_IS_FOUND;
    /* The write that takes the key from the stored document may still fail. */
    if (version.is_pending && has_key(x, key, version_of(x, collection, id, true))) is_unsettled = true;
  }

  enum key_lookup_result result = KEY_IS_FREE;
  if (!is_stored_only)
    result = look_up_pending(x, key, collection, hash_of_values(x->api, &index, values), holder);
  return result == KEY_IS_FREE && is_unsettled ? KEY_IS_UNSETTLED : result;
}

#include "store/renames.h"

#include "base/codec.h"
#include "store/internal.h"

#include <assert.h>
#include <xxhash.h>

struct renames {
  uint64_t since;
  struct rename {
    uint64_t revision, name_hash;
  } at[RENAMES_MAX];
  size_t n;
};

static uint64_t hash_of(struct slice name) {
  return XXH3_64bits(name.at, name.n);
}

static void read_list(const struct store *store, struct slice collection, struct renames *list) {
  const struct store_record *record = store_get(store, slice_of(RENAMES_COLLECTION), collection);
  list->n = 0;

  /* A schema without a list is from before PROTOCOL_OLD_NAMES. Nobody knows what came before that schema. */
  if (record == NULL) {
    const struct store_record *schema = store_schema(store, collection);
    list->since = schema != NULL ? schema->revision : 0;
    return;
  }

  struct reader r = reader_of(store_record_body(record).at, record->body_bytes);
  list->since = get_u64(&r);
  for (; reader_left(&r) > 0 && reader_ok(&r) && list->n < RENAMES_MAX; list->n++) {
    list->at[list->n].revision = get_u64(&r);
    list->at[list->n].name_hash = get_u64(&r);
  }
}

/* ---- Asking ---- */

uint64_t renames_since(const struct store *store, struct slice collection) {
  struct renames list;
  read_list(store, collection, &list);
  return list.since;
}

bool renames_have_name_after(const struct store *store, struct slice collection, struct slice name,
                             uint64_t revision) {
  const uint64_t name_hash = hash_of(name);
  struct renames list;
  read_list(store, collection, &list);
  for (size_t i = 0; i < list.n; i++)
    if (list.at[i].name_hash == name_hash && list.at[i].revision > revision) return true;
  return false;
}

/* ---- Remembering ---- */

static void add_name(struct renames *list, struct slice quoted, uint64_t revision) {
  if (list->n == RENAMES_MAX) {
    assert(list->since <= list->at[0].revision);
    list->since = list->at[0].revision;
    list->n--;
    memmove(list->at, list->at + 1, list->n * sizeof *list->at);
  }

  struct bytes name = {0};
  json_decode(quoted, &name);
  list->at[list->n++] = (struct rename){.revision = revision, .name_hash = hash_of(slice_of_bytes(&name))};
  bytes_close(&name);
}

static void write_list(struct store *store, struct slice collection, const struct renames *list,
                       uint64_t revision) {
  struct bytes body = {0};
  put_u64(&body, list->since);
  for (size_t i = 0; i < list->n; i++) {
    put_u64(&body, list->at[i].revision);
    put_u64(&body, list->at[i].name_hash);
  }
  store_put_hidden(store, slice_of(RENAMES_COLLECTION), collection, slice_of_bytes(&body), revision);
  bytes_close(&body);
}

void renames_note_schema(struct store *store, struct slice collection, bool is_removed,
                         const struct quoted_names *names, uint64_t revision) {
  /* An older node could not read the image. A partial store answers no requests, and may lack the bodies. */
  if (store_protocol(store) < PROTOCOL_OLD_NAMES || store->partial != NULL) return;

  struct renames list;
  read_list(store, collection, &list);
  for (size_t i = 0; i < names->n; i++) add_name(&list, names->at[i], revision);

  /* Without a schema, a missing list means the same as an empty one. So tables that come and go leave nothing
   * behind. */
  const uint64_t hash = table_hash(&store->table, slice_of(RENAMES_COLLECTION), collection);
  struct store_record *stored = store_find(store, hash, slice_of(RENAMES_COLLECTION), collection);
  const bool is_needed = !is_removed || list.n > 0 || list.since > 0;
  if (is_needed)
    write_list(store, collection, &list, revision);
  else if (stored != NULL)
    store_remove(store, hash, stored);
}

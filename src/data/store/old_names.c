#include "store/old_names.h"

#include "schema/extensions.h"
#include "store/internal.h"
#include "store/renames.h"

struct remembered_name {
  uint64_t hash;     /* of the collection and the name; it stands for the name, which may be long */
  uint64_t revision; /* of the last schema that made it an old name */
  uint8_t collection_bytes;
  char collection[COLLECTION_BYTES_MAX];
};
#define LAYOUT HASH_LAYOUT(struct remembered_name)

static uint64_t hash_of(const struct store *store, struct slice collection, struct slice name) {
  name.n = smaller_of(name.n, DOCUMENT_ID_BYTES_MAX);
  return table_hash(&store->table, collection, name);
}

/* ---- Remembering ---- */

void old_names_forget(struct old_names *names, uint64_t revision) {
  hash_table_close(&names->table);
  names->since = names->latest = revision;
}

static void list_old_names(struct slice stored_text, struct quoted_names *names) {
  const struct stored_schema stored = stored_schema_parse(stored_text);
  names->n = 0;
  if (stored.is_extended) schema_text_list_old_names(stored.json, names);
}

static bool has_name(const struct quoted_names *names, struct slice quoted) {
  for (size_t i = 0; i < names->n; i++)
    if (json_strings_equal(names->at[i], quoted)) return true;
  return false;
}

static void remember(struct store *store, struct slice collection, struct slice quoted, uint64_t revision) {
  struct bytes name = {0};
  json_decode(quoted, &name);
  struct remembered_name *entry = hash_table_find_or_add(
      &store->old_names.table, hash_of(store, collection, slice_of_bytes(&name)), LAYOUT);
  entry->revision = store->old_names.latest = revision;
  entry->collection_bytes = (uint8_t)collection.n;
  memcpy(entry->collection, collection.at, collection.n);
  bytes_close(&name);
}

/* The keywords stay in later versions of the schema, but only their first version removes a field. */
static void list_newly_old_names(const struct store *store, struct slice collection, struct slice text,
                                 struct quoted_names *names) {
  list_old_names(text, names);
  const struct store_record *previous = store_schema(store, collection);
  if (names->n == 0 || previous == NULL) return;

  struct quoted_names before;
  size_t kept_n = 0;
  list_old_names(store_record_body(previous), &before);
  for (size_t i = 0; i < names->n; i++)
    if (!has_name(&before, names->at[i])) names->at[kept_n++] = names->at[i];
  names->n = kept_n;
}

void old_names_note_schema(struct store *store, struct slice collection, struct slice text,
                           uint64_t revision) {
  struct quoted_names names;
  list_newly_old_names(store, collection, text, &names);
  renames_note_schema(store, collection, text.n == 0, &names, revision);

  for (size_t i = 0; i < names.n; i++) {
    if (store->old_names.table.n == STORE_OLD_NAMES_MAX) old_names_forget(&store->old_names, revision);
    remember(store, collection, names.at[i], revision);
  }
}

/* ---- Asking ---- */

uint64_t store_old_names_since(const struct store *store) {
  return store->old_names.since;
}

bool store_may_have_old_names_after(const struct store *store, uint64_t revision) {
  return store->old_names.latest > revision;
}

bool store_has_gap_in_old_names(const struct store *store, struct slice collection, uint64_t revision) {
  if (store->old_names.since <= revision) return false;
  const struct store_record *schema = store_schema(store, collection);
  return schema != NULL && schema->revision > revision;
}

uint64_t store_old_names_of_collection_since(const struct store *store, struct slice collection) {
  return smaller_of(store->old_names.since, renames_since(store, collection));
}

bool store_knows_old_names_after(const struct store *store, struct slice collection, uint64_t revision) {
  return !store_has_gap_in_old_names(store, collection, revision) ||
         renames_since(store, collection) <= revision;
}

bool store_has_old_name_after(const struct store *store, struct slice collection, struct slice name,
                              uint64_t revision) {
  const struct remembered_name *entry =
      hash_table_find(&store->old_names.table, hash_of(store, collection, name), LAYOUT);
  if (entry != NULL && entry->revision > revision) return true;
  return store_has_gap_in_old_names(store, collection, revision) &&
         renames_have_name_after(store, collection, name, revision);
}

bool store_next_collection_with_old_name(const struct store *store, uint64_t revision, size_t *position,
                                         struct slice *collection) {
  const struct hash_table *table = &store->old_names.table;
  while (*position < table->capacity) {
    const struct remembered_name *entry = hash_table_at(table, (*position)++, LAYOUT);
    if (entry == NULL || entry->revision <= revision) continue;
    *collection = (struct slice){entry->collection, entry->collection_bytes};
    return true;
  }
  return false;
}

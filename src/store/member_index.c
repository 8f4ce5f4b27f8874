/* Indexes on members: the documents of a collection in the order of the values of one member.
 *
 * Commands declare indexes, and the declarations are part of the replicated state. The contents are each
 * node's own. They are entries in a tree (struct index): the "collection" of an entry is the key of the
 * member's value (json/order.h), and its id is that of the document. So an index counts, and views share
 * it. It holds every document of the collection, also those without such a member.
 *
 * An index is built in slices, in the order of ids. Writes update the part that is built already. Until the
 * index is ready, nobody reads it. Where nothing is declared, none of this costs anything.
 *
 * Lists can do without an index, so it never takes a node's last memory. It is given up instead, and built
 * again when there is room. */
#include "store/internal.h"

#include "base/memory.h"
#include "json/order.h"

#include <assert.h>
#include <stdlib.h>

_Static_assert((int)VALUE_KEY_BYTES_MAX <= (int)COLLECTION_BYTES_MAX, "a key stands where a name does");

/* ---- Entries ---- */

/* Finds the keys of a document for some indexes of its collection, in one walk. An entry is found again by
 * its key, so that must not depend on what else the walk looks for. How far the walk gets does depend on it.
 * Returns the work, in operations. */
static size_t keys_of(const struct member_index *indexes, size_t n, const struct store_record *record,
                      struct value_key *keys) {
  enum {
    LOOKED_AT_BYTES = 4096, /* of a document: the rest is not looked at, so that no write takes long */
    WALK_UNITS = 1024,      /* at once */
    OPERATION_UNITS = 256,  /* that take as long as an operation on the store */
  };
  const struct slice text = store_record_body(record);
  const char *end = text.at + (text.n < LOOKED_AT_BYTES ? text.n : LOOKED_AT_BYTES);
  struct json_paths paths;
  struct json_finder finder;
  size_t units = 0;
  for (size_t i = 0; i < n; i++) paths.paths[i] = indexes[i].declaration->path;
  paths.n = n;
  json_finder_begin(&finder, &paths, text, NULL);
  /* At the end of a text that is cut off, the finder would wait for more. */
  for (bool is_through = false; !is_through && finder.at < end;) {
    size_t budget = WALK_UNITS;
    is_through = json_finder_go_on(&finder, &budget);
    units += WALK_UNITS - budget;
  }
  for (size_t i = 0; i < n; i++) {
    const struct slice value = finder.found[i];
    if (text.n <= LOOKED_AT_BYTES || (value.at != NULL && value.at + value.n <= end))
      value_key_of(&keys[i], value);
    else
      value_key_first(&keys[i], KEY_UNKNOWN);
  }
  return units / OPERATION_UNITS;
}

static uint64_t bytes_of_entry(struct slice key, struct slice id) {
  enum { AROUND_BYTES = 18 }; /* its share of the tree, and the rest of its slot */
  return offsetof(struct store_record, data) + key.n + id.n + AROUND_BYTES;
}

/* The mean size of an entry, from some documents all over the collection. */
static uint64_t estimate_entry(const struct member_index *index, const struct index *documents) {
  enum { SAMPLES = 16 };
  const struct slice collection = declaration_collection(index->declaration);
  const uint64_t first = index_rank(documents, &(struct index_key){.collection = collection});
  const uint64_t n = index_count(documents, collection);
  uint64_t bytes = 0;
  if (n == 0) return bytes_of_entry((struct slice){0}, (struct slice){0});
  for (uint64_t i = 0; i < SAMPLES; i++) {
    struct store_record *const *records;
    struct value_key key;
    index_run_at(documents, first + n * i / SAMPLES, &records);
    keys_of(index, 1, records[0], &key);
    bytes += bytes_of_entry(value_key_slice(&key), store_record_id(records[0]));
  }
  return bytes / SAMPLES;
}

/* The memory that the missing entries of an index will take. */
static uint64_t bytes_to_build(const struct member_index *index, const struct index *documents) {
  const uint64_t n = index_count(documents, declaration_collection(index->declaration));
  const uint64_t entry_bytes =
      index->entry_bytes != 0 ? index->entry_bytes : estimate_entry(index, documents);
  return (n - index_records(&index->entries)) * entry_bytes;
}

/* ---- Declarations ---- */

void declaration_write(const struct declaration *d, struct bytes *out) {
  const uint8_t lengths[] = {d->collection_bytes, d->member_bytes};
  bytes_append(out, lengths, sizeof lengths);
  bytes_append(out, d->data, (size_t)d->collection_bytes + d->member_bytes);
}

static struct state_hash declaration_state_hash(const struct declaration *d) {
  struct bytes text = {0};
  declaration_write(d, &text);
  const struct state_hash hash = state_hash_of(text.data, text.n);
  bytes_close(&text);
  return hash;
}

static struct declaration *declaration_new(struct slice collection, struct slice member) {
  struct declaration *d = memory_alloc(sizeof *d + collection.n + member.n);
  struct json_paths paths = {0};
  const char *fault = json_paths_add(&paths, member);
  assert(fault == NULL && collection.n <= COLLECTION_BYTES_MAX && member.n <= MEMBER_BYTES_MAX);
  (void)fault;
  *d = (struct declaration){.references = 1,
                            .collection_bytes = (uint8_t)collection.n,
                            .member_bytes = (uint8_t)member.n,
                            .path = paths.paths[0]};
  memcpy(d->data, collection.at, collection.n);
  memcpy(d->data + collection.n, member.at, member.n);
  return d;
}

static void declaration_unref(struct declaration *d) {
  if (--d->references > 0) return;
  struct json_paths paths = {.paths = {d->path}, .n = 1};
  json_paths_close(&paths);
  free(d);
}

/* The place of the first index that is not before (collection, member). */
static size_t place_of(const struct member_indexes *m, struct slice collection, struct slice member) {
  size_t i = 0;
  for (; i < m->n; i++) {
    const struct declaration *d = m->all[i].declaration;
    const int order = slice_compare(declaration_collection(d), collection);
    if (order > 0 || (order == 0 && slice_compare(declaration_member(d), member) >= 0)) break;
  }
  return i;
}

/* Whether the i-th index is on that collection. */
static bool is_on(const struct member_indexes *m, size_t i, struct slice collection) {
  return i < m->n && slice_equal(declaration_collection(m->all[i].declaration), collection);
}

bool store_index_at(const struct store *store, size_t i, struct store_index *index) {
  if (i >= store->indexes.n) return false;
  const struct member_index *member = &store->indexes.all[i];
  *index = (struct store_index){.collection = declaration_collection(member->declaration),
                                .member = declaration_member(member->declaration),
                                .is_ready = member->is_ready,
                                .lacks_memory = member->lacks_memory,
                                .documents = index_records(&member->entries)};
  return true;
}

bool store_find_index(const struct store *store, struct slice collection, struct slice member,
                      struct store_index *index) {
  return store_index_at(store, place_of(&store->indexes, collection, member), index) &&
         slice_equal(index->collection, collection) && slice_equal(index->member, member);
}

enum store_outcome store_declare_index(struct store *store, struct slice collection, struct slice member) {
  struct member_indexes *m = &store->indexes;
  struct store_index index;
  if (store_find_index(store, collection, member, &index)) return STORE_EXISTS;

  /* There may be only so many, since each takes memory, and time of every write. */
  const size_t first = place_of(m, collection, (struct slice){0});
  size_t n = 0;
  while (is_on(m, first + n, collection)) n++;
  if (n == STORE_INDEXES_OF_ONE_MAX || m->n == STORE_INDEXES_MAX) return STORE_FULL;

  struct declaration *d = declaration_new(collection, member);
  const size_t at = place_of(m, collection, member);
  m->all = memory_realloc(m->all, (m->n + 1) * sizeof *m->all);
  memmove(m->all + at + 1, m->all + at, (m->n - at) * sizeof *m->all);
  m->all[at] = (struct member_index){.declaration = d};
  m->n++;
  state_hash_add(&store->state_hash, declaration_state_hash(d));
  return STORE_CREATED;
}

/* Empties an index. Its entries are released in store_build(). */
static void remove_entries(struct member_indexes *m, struct member_index *index) {
  m->removed = memory_realloc(m->removed, (m->removed_n + 1) * sizeof *m->removed);
  m->removed[m->removed_n++] = index->entries;
  bytes_close(&index->built);
  *index = (struct member_index){.declaration = index->declaration, .entry_bytes = index->entry_bytes};
}

/* The estimate grows each time, or a build that needs more than estimated would be repeated for ever. */
static void give_up(struct member_indexes *m, struct member_index *index) {
  if (index->entry_bytes < UINT16_MAX) index->entry_bytes += index->entry_bytes / 2;
  remove_entries(m, index);
  index->lacks_memory = true;
}

enum store_outcome store_remove_index(struct store *store, struct slice collection, struct slice member) {
  struct member_indexes *m = &store->indexes;
  struct store_index index;
  if (!store_find_index(store, collection, member, &index)) return STORE_NOT_FOUND;
  const size_t at = place_of(m, collection, member);
  state_hash_subtract(&store->state_hash, declaration_state_hash(m->all[at].declaration));
  remove_entries(m, &m->all[at]);
  declaration_unref(m->all[at].declaration);
  memmove(m->all + at, m->all + at + 1, (--m->n - at) * sizeof *m->all);
  return STORE_DELETED;
}

void member_indexes_empty(struct member_indexes *m, struct slice collection) {
  for (size_t i = place_of(m, collection, (struct slice){0}); is_on(m, i, collection); i++) {
    remove_entries(m, &m->all[i]);
    m->all[i].is_ready = true;
  }
}

/* ---- Writes ---- */

/* Whether the index is built as far as that document. */
static bool covers(const struct member_index *index, struct slice id) {
  return index->is_ready || slice_compare(id, slice_of_bytes(&index->built)) <= 0;
}

void member_indexes_change(struct member_indexes *m, const struct store_record *old,
                           const struct store_record *record) {
  if (m->n == 0) return;
  const struct store_record *any = old != NULL ? old : record;
  const struct slice collection = store_record_collection(any), id = store_record_id(any);
  const size_t first = place_of(m, collection, (struct slice){0});
  struct member_index *indexes = &m->all[first];
  size_t n = 0;
  bool is_covered = false;
  for (; is_on(m, first + n, collection); n++) is_covered = is_covered || covers(&indexes[n], id);
  if (!is_covered) return;

  struct value_key before[STORE_INDEXES_OF_ONE_MAX], after[STORE_INDEXES_OF_ONE_MAX];
  if (old != NULL) m->work += keys_of(indexes, n, old, before);
  if (record != NULL) m->work += keys_of(indexes, n, record, after);
  for (size_t i = 0; i < n; i++) {
    if (!covers(&indexes[i], id)) continue;
    if (old == NULL && m->budget.is_used_up) {
      give_up(m, &indexes[i]);
      continue;
    }
    if (old != NULL && record != NULL && slice_equal(value_key_slice(&before[i]), value_key_slice(&after[i])))
      continue;
    if (old != NULL) index_remove_entry(&indexes[i].entries, value_key_slice(&before[i]), id);
    if (record != NULL) index_insert_entry(&indexes[i].entries, value_key_slice(&after[i]), id);
    m->work += (size_t)(old != NULL) + (record != NULL);
  }
}

/* ---- Building ---- */

/* Adds documents to an index until m->work has come to `until`, or the index is ready or lacks memory. */
static void build(struct member_indexes *m, struct member_index *index, const struct index *documents,
                  size_t until) {
  const struct slice collection = declaration_collection(index->declaration);
  /* Not when it is declared: an image declares its indexes before its documents are known to be intact. */
  if (index->entry_bytes == 0) index->entry_bytes = estimate_entry(index, documents);
  if (index->built.n == 0 && bytes_to_build(index, documents) > m->budget.bytes) {
    index->lacks_memory = true;
    return;
  }
  while (m->work < until) {
    const struct index_key key = {.collection = collection, .id = slice_of_bytes(&index->built)};
    struct store_record *const *records;
    const size_t n = index_run_after(documents, &key, &records);
    size_t i = 0;
    for (; i < n && m->work < until && slice_equal(store_record_collection(records[i]), collection); i++) {
      struct value_key value;
      m->work += keys_of(index, 1, records[i], &value);
      const uint64_t bytes = bytes_of_entry(value_key_slice(&value), store_record_id(records[i]));
      if (bytes > m->budget.bytes) {
        give_up(m, index);
        return;
      }
      m->budget.bytes -= bytes;
      index_insert_entry(&index->entries, value_key_slice(&value), store_record_id(records[i]));
      m->work++;
    }
    if (i == 0) {
      index->is_ready = true;
      bytes_close(&index->built);
      return;
    }
    index->built.n = 0;
    bytes_append_slice(&index->built, store_record_id(records[i - 1]));
  }
}

static bool is_building(const struct member_index *index) {
  return !index->is_ready && !index->lacks_memory;
}

size_t store_build(struct store *store, size_t operations) {
  enum { RELEASED_PER_OPERATION = 4 }; /* records */
  struct member_indexes *m = &store->indexes;
  if (operations == 0 || store_is_built(store)) return 0;
  const size_t until = m->work + operations;
  if (m->removed_n > 0) {
    m->work = until;
    if (index_free_some(&m->removed[m->removed_n - 1], operations * RELEASED_PER_OPERATION)) m->removed_n--;
  }
  for (size_t i = 0; i < m->n && m->work < until; i++)
    if (is_building(&m->all[i])) build(m, &m->all[i], &store->index, until);
  return store_take_index_work(store);
}

bool store_is_built(const struct store *store) {
  for (size_t i = 0; i < store->indexes.n; i++)
    if (is_building(&store->indexes.all[i])) return false;
  return store->indexes.removed_n == 0;
}

size_t store_take_index_work(struct store *store) {
  const size_t work = store->indexes.work;
  store->indexes.work = 0;
  return work;
}

/* ---- Memory ---- */

void store_limit_indexes(struct store *store, struct index_budget budget) {
  struct member_indexes *m = &store->indexes;
  m->budget = budget;
  for (size_t i = 0; i < m->n; i++)
    if (m->all[i].lacks_memory)
      m->all[i].lacks_memory = bytes_to_build(&m->all[i], &store->index) > budget.bytes;
}

bool store_index_fits(const struct store *store, struct slice collection, struct slice member,
                      uint64_t *bytes) {
  const struct member_indexes *m = &store->indexes;
  const struct member_index index = {.declaration = declaration_new(collection, member)};
  uint64_t all_bytes = *bytes = bytes_to_build(&index, &store->index);
  declaration_unref(index.declaration);
  for (size_t i = 0; i < m->n; i++)
    if (is_building(&m->all[i])) all_bytes += bytes_to_build(&m->all[i], &store->index);
  return all_bytes <= m->budget.bytes;
}

/* ---- Sharing and releasing ---- */

struct member_indexes member_indexes_share(const struct member_indexes *m, bool with_entries) {
  struct member_indexes view = {.n = m->n};
  if (m->n == 0) return view;
  view.all = memory_alloc(m->n * sizeof *view.all);
  for (size_t i = 0; i < m->n; i++) {
    const struct member_index *index = &m->all[i];
    index->declaration->references++;
    view.all[i] = (struct member_index){.declaration = index->declaration};
    if (!with_entries || !index->is_ready) continue;
    view.all[i].is_ready = true;
    view.all[i].entries = index_share(&index->entries);
  }
  return view;
}

bool member_indexes_free_some(struct member_indexes *m, size_t records) {
  for (; m->n > 0; m->n--) {
    struct member_index *index = &m->all[m->n - 1];
    if (!index_free_some(&index->entries, records)) return false;
    declaration_unref(index->declaration);
    bytes_close(&index->built);
  }
  for (; m->removed_n > 0; m->removed_n--)
    if (!index_free_some(&m->removed[m->removed_n - 1], records)) return false;
  free(m->all);
  free(m->removed);
  m->all = NULL;
  m->removed = NULL;
  return true;
}

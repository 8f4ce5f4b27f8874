/* Declares a store's indexes, and keeps them up to date.
 *
 * Declarations are replicated commands. Each node builds the contents (field_index.h) for itself, in slices
 * (index_upkeep.c). Queries use an index only once it is complete, and writes then keep it up to date. A
 * store without indexes pays nothing for any of this.
 *
 * Queries also work without indexes. So when memory runs short, a node discards an index's contents, and
 * rebuilds them when there is room. memory.c decides which. */
#include "store/index_build.h"

#include "base/array.h"
#include "base/list.h"
#include "base/memory.h"
#include "store/numeric_ids.h"

#include <assert.h>
#include <stdlib.h>

_Static_assert(STORE_INDEXES_OF_ONE_MAX *INDEX_FIELDS_MAX <= JSON_PATHS_MAX, "one walk finds all fields");

/* ---- Contents ---- */

uint64_t index_contents_bytes(const struct index_contents *c) {
  uint64_t bytes = c->words.bytes + (c->build != NULL ? index_build_bytes(c->build) : 0);
  for (size_t t = 0; t < INDEX_TREES; t++) bytes += c->entries.trees[t].bytes;
  return bytes;
}

/* Returns a copy of the parts of an index that are complete. It takes over the reference to `numbers`. */
static struct index_contents contents_share(const struct declared_index *index,
                                            struct number_table *numbers) {
  const struct index_contents *c = &index->contents;
  struct index_contents copy = {.entries = {.numbers = numbers, .kept_trees = c->entries.kept_trees}};
  if (index->is_ready) copy.words = word_index_share(&c->words);
  for (size_t t = 0; t < INDEX_TREES; t++)
    if (complete_trees(index) >> t & 1)
      copy.entries.trees[t] = field_tree_share(&c->entries.trees[t], numbers);
  return copy;
}

static bool contents_free_step(struct index_contents *c, size_t records) {
  if (c->build != NULL && !index_build_free_step(c->build, records)) return false;
  c->build = NULL;
  for (size_t t = 0; t < INDEX_TREES; t++)
    if (!field_tree_free_step(&c->entries.trees[t], records)) return false;
  if (!number_table_unref_step(c->entries.numbers, records)) return false;
  c->entries.numbers = NULL;
  return word_index_free_step(&c->words, records);
}

/* ---- Declarations ---- */

void declaration_write(const struct declaration *d, struct bytes *out) {
  const uint8_t lengths[] = {d->collection_bytes, d->member_bytes};
  bytes_append(out, lengths, sizeof lengths);
  bytes_append(out, d->data, (size_t)d->collection_bytes + d->member_bytes);
}

static struct state_hash declaration_state_hash(const struct declared_index *index) {
  struct bytes text = {0};
  declaration_write(index->declaration, &text);
  if (index->has_caseless_order) put_u8(&text, 1); /* other indexes keep the hash that older nodes compute */
  const struct state_hash hash = state_hash_of(text.data, text.n);
  bytes_close(&text);
  return hash;
}

/* Splits a name at commas and counts the fields. Returns 0 for invalid, repeated or too many fields. */
static size_t split_compound_index_name(struct slice name, struct slice fields[INDEX_FIELDS_MAX]) {
  struct json_paths paths = {0};
  bool is_valid = true;
  for (size_t from = 0, to = 0; is_valid && to <= name.n; to++) {
    if (to < name.n && name.at[to] != ',') continue;
    const struct slice field = {name.at + from, to - from};
    const size_t n = paths.n;
    is_valid = n < INDEX_FIELDS_MAX && json_paths_add(&paths, field) == NULL;
    for (size_t i = 0; is_valid && i < n; i++) is_valid = !json_path_equal(&paths.paths[i], &paths.paths[n]);
    if (is_valid) fields[n] = field;
    from = to + 1;
  }
  const size_t n = is_valid ? paths.n : 0;
  json_paths_close(&paths);
  return n;
}

size_t index_name_fields(struct slice name, struct slice fields[INDEX_FIELDS_MAX]) {
  if (slice_is(name, "*")) return 0;
  const size_t n = split_compound_index_name(name, fields);
  if (n > 0) return n;
  fields[0] = name;
  return 1;
}

bool index_name_is_invalid_list(struct slice name) {
  struct slice fields[INDEX_FIELDS_MAX];
  return memchr(name.at, ',', name.n) != NULL && split_compound_index_name(name, fields) == 0;
}

struct declaration *declaration_new(struct slice collection, struct slice member) {
  struct declaration *d = memory_alloc(sizeof *d + collection.n + member.n);
  struct slice fields[INDEX_FIELDS_MAX] = {0};
  struct json_paths paths = {0};
  assert(collection.n <= COLLECTION_BYTES_MAX && member.n <= MEMBER_BYTES_MAX);
  *d = (struct declaration){.references = 1,
                            .collection_bytes = (uint8_t)collection.n,
                            .member_bytes = (uint8_t)member.n,
                            .fields_n = (uint8_t)index_name_fields(member, fields)};
  for (size_t i = 0; i < d->fields_n; i++) {
    const char *fault = json_paths_add(&paths, fields[i]);
    assert(fault == NULL);
    (void)fault;
    d->fields[i] = paths.paths[i];
  }
  d->plain_trees = 1 << TREE_VALUES | TREES_ELEMENTS;
  if (field_of_elements(d->fields, d->fields_n) > 0) d->plain_trees |= 1 << TREE_FIRST_ELEMENTS;
  memcpy(d->data, collection.at, collection.n);
  memcpy(d->data + collection.n, member.at, member.n);
  return d;
}

void declaration_unref(struct declaration *d) {
  if (--d->references > 0) return;
  struct json_paths paths = {0};
  declaration_add_fields(d, 0, &paths);
  json_paths_close(&paths);
  free(d);
}

static int compare_declaration(const struct declaration *d, struct slice collection, struct slice member) {
  const int order = slice_compare(declaration_collection(d), collection);
  return order != 0 ? order : slice_compare(declaration_member(d), member);
}

/* Returns the position of the first index that sorts at or after (collection, member). */
static size_t find_index_position(const struct declared_indexes *m, struct slice collection,
                                  struct slice member) {
  return FIRST_WHERE(i, 0, m->n, compare_declaration(m->all[i].declaration, collection, member) >= 0);
}

struct index_range declared_indexes_of(const struct declared_indexes *m, struct slice collection) {
  const size_t first = find_index_position(m, collection, (struct slice){0});
  const size_t n = FIRST_WHERE(i, 0, smaller_of(m->n - first, STORE_INDEXES_OF_ONE_MAX),
                               !is_index_on_collection(m, first + i, collection));
  return (struct index_range){first, n};
}

struct declared_index *declared_indexes_find(const struct declared_indexes *m, struct slice collection,
                                             struct slice member) {
  const size_t at = find_index_position(m, collection, member);
  if (!is_index_on_collection(m, at, collection)) return NULL;
  return slice_equal(declaration_member(m->all[at].declaration), member) ? &m->all[at] : NULL;
}

/* The table of numbers of a collection. It lives as long as one of the field indexes has contents. */
struct numbering {
  struct number_table *table;      /* NULL if there is none */
  const struct number_table *held; /* the version that builds hold, or NULL */
  size_t indexes_n;                /* that have the table */
};

static struct numbering numbering_in(const struct declared_indexes *m, struct index_range range) {
  struct numbering numbering = {0};
  for (size_t i = range.first; i < range.first + range.n; i++) {
    const struct index_contents *c = &m->all[i].contents;
    if (c->entries.numbers == NULL) continue;
    numbering.table = c->entries.numbers;
    numbering.indexes_n++;
    if (c->build != NULL) numbering.held = index_build_held_numbers(c->build);
  }
  return numbering;
}

static struct numbering numbering_of(const struct declared_indexes *m, struct slice collection) {
  return numbering_in(m, declared_indexes_of(m, collection));
}

const struct number_table *declared_indexes_numbers(const struct declared_indexes *m,
                                                    struct slice collection) {
  return numbering_of(m, collection).table;
}

void declared_index_attach_numbers(struct declared_indexes *m, struct declared_index *index) {
  struct field_entries *entries = &index->contents.entries;
  if (index->declaration->fields_n == 0 || entries->numbers != NULL) return;
  struct number_table *table = numbering_of(m, declaration_collection(index->declaration)).table;
  entries->numbers = table != NULL ? number_table_ref(table) : number_table_new();
  for (size_t t = 0; t < INDEX_TREES; t++) entries->trees[t].numbers = entries->numbers;
  entries->trees[TREE_CASELESS].is_caseless = true;
}

/* The indexes that have a table count equal shares of it. */
uint64_t declared_index_bytes(const struct store *store, const struct declared_index *index) {
  const struct numbering numbering =
      numbering_of(&store->indexes, declaration_collection(index->declaration));
  const bool has_table = numbering.indexes_n > 0 && index->contents.entries.numbers != NULL;
  return index_contents_bytes(&index->contents) +
         (has_table ? numbering.table->bytes / numbering.indexes_n : 0);
}

bool store_index_at(const struct store *store, size_t i, struct store_index *index) {
  if (i >= store->indexes.n) return false;
  const struct declared_index *member = &store->indexes.all[i];
  *index = (struct store_index){.collection = declaration_collection(member->declaration),
                                .member = declaration_member(member->declaration),
                                .has_caseless_order = member->has_caseless_order,
                                .is_ready = member->is_ready,
                                .lacks_memory = member->lacks_memory && !is_about_to_restart(store, member),
                                .skips_long_arrays = member->is_ready && member->contents.entries.defers_all,
                                .documents = member->documents,
                                .memory_bytes = declared_index_bytes(store, member)};
  return true;
}

bool store_find_index(const struct store *store, struct slice collection, struct slice member,
                      struct store_index *index) {
  return store_index_at(store, find_index_position(&store->indexes, collection, member), index) &&
         slice_equal(index->collection, collection) && slice_equal(index->member, member);
}

bool store_collection_index_at(const struct store *store, struct slice collection, size_t i,
                               struct store_index *index) {
  const size_t at = find_index_position(&store->indexes, collection, (struct slice){0}) + i;
  return is_index_on_collection(&store->indexes, at, collection) && store_index_at(store, at, index);
}

size_t store_count_collection_indexes(const struct store *store, struct slice collection) {
  return declared_indexes_of(&store->indexes, collection).n;
}

size_t store_count_touched_indexes(const struct store *store, const struct store_record *old,
                                   struct slice body) {
  const struct index_range range = declared_indexes_of(&store->indexes, store_record_collection(old));
  struct json_paths paths;
  size_t word_indexes = 0;
  paths.n = 0;
  for (size_t i = range.first; i < range.first + range.n; i++) {
    const struct field_span fields = declaration_add_fields(store->indexes.all[i].declaration, 0, &paths);
    if (fields.n == 0) word_indexes++;
  }
  return field_values_are_untouched(&paths, store_record_body(old), body) ? word_indexes : range.n;
}

enum store_outcome store_declare_index(struct store *store, struct slice collection, struct slice member,
                                       bool has_high_limits) {
  struct declared_indexes *m = &store->indexes;
  if (declared_indexes_find(m, collection, member) != NULL) return STORE_EXISTS;

  /* The number of indexes is limited, because each one takes memory and slows down its collection's writes.
   */
  const size_t n = store_count_collection_indexes(store, collection);
  if (n == STORE_INDEXES_OF_ONE_MAX || m->n == STORE_INDEXES_MAX) return STORE_FULL;
  if (!has_high_limits && (n >= STORE_OLD_INDEXES_OF_ONE_MAX || m->n >= STORE_OLD_INDEXES_MAX))
    return STORE_FULL;

  declared_indexes_unshare(m);
  struct declaration *d = declaration_new(collection, member);
  const size_t at = find_index_position(m, collection, member);
  ARRAY_GROW(m->all, m->capacity, m->n + 1);
  memmove(m->all + at + 1, m->all + at, (m->n - at) * sizeof *m->all);
  m->all[at] = (struct declared_index){.declaration = d};
  m->n++;
  m->may_have_work = true;
  state_hash_add(&store->state_hash, declaration_state_hash(&m->all[at]));
  return STORE_CREATED;
}

/* store_build_indexes_step() frees the contents later, in steps. Those of a few documents are freed at once,
 * because a client can fill and drop small collections faster than there are steps. A build may hold many
 * more documents than its index has. */
void index_contents_discard(struct declared_indexes *m, struct index_contents contents, uint64_t documents) {
  enum { FEW_DOCUMENTS = 512 };
  const struct field_tree *trees = contents.entries.trees;
  if (documents <= FEW_DOCUMENTS && trees[TREE_VALUES].entries <= FEW_DOCUMENTS &&
      trees[TREE_ELEMENTS].entries <= (uint64_t)FEW_DOCUMENTS * SHORT_ARRAY_ELEMENTS_MAX &&
      contents_free_step(&contents, contents.build != NULL ? FEW_DOCUMENTS : SIZE_MAX))
    return;
  *ARRAY_APPEND(m->removed, m->removed_n, m->removed_capacity) = contents;
}

static void discard_index_entries(struct declared_indexes *m, struct declared_index *index) {
  assert(*m->references == 1);
  if (index->contents.entries.kept_trees != 0) index->entry_bytes = 0; /* that estimate was for one tree */
  index_contents_discard(m, index->contents, index->documents);
  *index = (struct declared_index){.declaration = index->declaration,
                                   .has_caseless_order = index->has_caseless_order,
                                   .entry_bytes = index->entry_bytes};
}

enum store_outcome store_add_caseless_order(struct store *store, struct slice collection,
                                            struct slice member) {
  declared_indexes_unshare(&store->indexes);
  struct declared_index *index = declared_indexes_find(&store->indexes, collection, member);
  assert(index != NULL && index->declaration->fields_n > 0);
  if (index->has_caseless_order) return STORE_EXISTS;
  state_hash_subtract(&store->state_hash, declaration_state_hash(index));
  if (index->is_ready) { /* its other trees serve lists while the new one is built */
    index->contents.entries.kept_trees = index->declaration->plain_trees;
    index->charged_bytes = index_contents_bytes(&index->contents);
    index->is_ready = false;
    index->documents = 0;
  } else {
    discard_index_entries(&store->indexes, index);
  }
  index->entry_bytes = 0;
  index->need = (struct memory_need){0};
  index->has_caseless_order = true;
  store->indexes.may_have_work = true;
  state_hash_add(&store->state_hash, declaration_state_hash(index));
  return STORE_CREATED;
}

enum store_outcome store_remove_index(struct store *store, struct slice collection, struct slice member) {
  struct declared_indexes *m = &store->indexes;
  if (declared_indexes_find(m, collection, member) == NULL) return STORE_NOT_FOUND;
  declared_indexes_unshare(m);
  const size_t at = find_index_position(m, collection, member);
  state_hash_subtract(&store->state_hash, declaration_state_hash(&m->all[at]));
  discard_index_entries(m, &m->all[at]);
  declaration_unref(m->all[at].declaration);
  memmove(m->all + at, m->all + at + 1, (--m->n - at) * sizeof *m->all);
  return STORE_DELETED;
}

void declared_indexes_clear_entries(struct declared_indexes *m, struct slice collection) {
  numeric_ids_drop(&m->numeric_ids, collection);
  declared_indexes_unshare(m);
  const size_t first = find_index_position(m, collection, (struct slice){0});
  for (size_t i = first; is_index_on_collection(m, i, collection); i++) discard_index_entries(m, &m->all[i]);
  if (CONTAINER_OF(m, struct store, indexes)->partial != NULL) return; /* its stubs are no JSON */
  for (size_t i = first; is_index_on_collection(m, i, collection); i++) {
    declared_index_attach_numbers(m, &m->all[i]);
    m->all[i].is_ready = true;
  }
}

/* ---- Giving way ---- */

uint64_t declared_index_array_bytes(const struct declared_index *index) {
  enum { SHARE_MIN = 4 };
  const struct field_entries *entries = &index->contents.entries;
  if (entries->defers_all || entries->long_n == 0) return 0;
  uint64_t all_n = entries->long_entries + index->documents; /* the entries of a build are in its sorters */
  if (index->is_ready) all_n = index->documents + entries->trees[TREE_ELEMENTS].entries;
  if (entries->long_entries < all_n / SHARE_MIN) return 0;
  return (uint64_t)((double)index_contents_bytes(&index->contents) * (double)entries->long_entries /
                    (double)all_n);
}

void declared_index_fall_back(struct store *store, struct declared_index *index) {
  const uint64_t bytes = declared_index_array_bytes(index);
  memory_note_loss(store, &index->array_need, (struct build_size){bytes, bytes},
                   index->contents.entries.long_n, bytes);
  index->contents.entries.defers_all = true;
  store->indexes.may_have_work = true;
  index->shrunk_numbers = 0;
}

void declared_index_give_up(struct store *store, struct declared_index *index) {
  const uint64_t bytes = index_contents_bytes(&index->contents), given_bytes = store->memory.given_bytes;
  struct build_size size = {bytes, bytes};
  if (!index->is_ready) { /* the rest of a build is extrapolated, and is at least what the samples suggest */
    const uint64_t n = record_tree_count(&store->index, declaration_collection(index->declaration));
    if (index->documents > 0 && index->documents < n)
      size.expected_bytes += bytes / index->documents * (n - index->documents);
    if (size.expected_bytes < n * index->entry_bytes) size.expected_bytes = n * index->entry_bytes;
  }
  memory_note_loss(store, &index->need, size, indexed_collection_bytes(store, index), 0);
  if (declared_index_array_bytes(index) > 0) { /* the next build is another one, and much smaller */
    declared_index_fall_back(store, index);
    index->need = (struct memory_need){0};
  }
  store->memory.given_bytes = given_bytes + declared_index_bytes(store, index);
  const struct declared_index before = *index;
  discard_index_entries(&store->indexes, index);
  index->contents.entries.defers_all = before.contents.entries.defers_all;
  index->need = before.need;
  index->array_need = before.array_need;
  index->lacks_memory = true;
}

bool declared_indexes_are_shrinking(const struct store *store) {
  for (size_t i = 0; store->indexes.may_have_work && i < store->indexes.n; i++)
    if (is_shrinking(&store->indexes.all[i])) return true;
  return false;
}

/* Writes defer their long arrays too, so one pass over the numbers finds all that are left. */
static void defer_long_arrays(struct declared_indexes *m, struct declared_index *index, size_t until) {
  while (m->work < until && is_shrinking(index)) {
    assert(index->shrunk_numbers <= UINT32_MAX);
    const struct store_record *record =
        number_table_find(index->contents.entries.numbers, (uint32_t)index->shrunk_numbers++);
    m->work += record != NULL ? declared_index_update_trees(index, TREES_ELEMENTS, record, record) : 1;
  }
}

void declared_indexes_release(struct store *store, size_t operations) {
  enum { RELEASED_PER_OPERATION = 4 }; /* records */
  struct declared_indexes *m = &store->indexes;
  const size_t until = m->work + operations;
  declared_indexes_unshare(m);
  if (m->removed_n > 0) {
    m->work = until;
    if (contents_free_step(&m->removed[m->removed_n - 1], operations * RELEASED_PER_OPERATION))
      m->removed_n--;
  }
  for (size_t i = 0; store->staged == NULL && i < m->n; i++) defer_long_arrays(m, &m->all[i], until);
}

/* ---- Writes ---- */

/* Returns the set of trees that a write of this document must update. For words, any but 0 means the index.
 */
static unsigned trees_with_id(const struct declared_index *index, struct slice id, bool deletes) {
  const struct index_build *build = index->contents.build;
  if (deletes && index->is_swept) return 0;
  return build != NULL && index_build_has_passed(build, id) ? declared_trees(index) : complete_trees(index);
}

static size_t count_indexes_with_long_arrays(const struct declared_indexes *m, struct index_range range) {
  size_t n = 0;
  for (size_t i = range.first; i < range.first + range.n; i++)
    if (m->all[i].contents.entries.long_n + m->all[i].contents.entries.deferred_n > 0) n++;
  return n;
}

bool declared_indexes_have_many_arrays(const struct declared_indexes *m, struct slice collection) {
  enum { FEW_ARRAYS = 2 };
  return m->n > FEW_ARRAYS &&
         count_indexes_with_long_arrays(m, declared_indexes_of(m, collection)) > FEW_ARRAYS;
}

static struct document_scan *find_scan(const struct declared_indexes *m, const struct store_record *record) {
  for (size_t i = 0; i < m->scans.n; i++) {
    struct document_scan *scan = queue_at(&m->scans, i);
    if (scan->record == record) return scan;
  }
  return NULL;
}

/* Sees to it that a write need change only few entries of an index's long array. */
static void prepare_long_array(struct declared_indexes *m, struct declared_index *index,
                               struct field_span fields, struct document_scan *scan,
                               const struct field_values *after) {
  struct field_entries *entries = &index->contents.entries;
  struct bytes *changes = &scan->element_changes[scan->indexes_n];
  if (changes->n == 0 && field_values_are_same(&scan->values, after, fields)) return;
  /* If an entry writes a document twice, it is not known yet which version each write replaces. */
  bytes_close(changes);
  if (entries->long_n == 0 || fields.trees == 0) return;
  if (!scan->is_repeated && field_entries_compare(changes, fields, &scan->values, after, &m->work)) return;
  struct field_batch batch;
  batch.n = 0;
  m->work += field_entries_update(entries, fields, &scan->values, &scan->values, &batch, true);
  field_batch_apply(&batch);
  if (entries->deferred_n > 0) m->may_have_work = true;
}

bool declared_indexes_scan_ahead(struct store *store, struct store_record *record, struct slice body,
                                 size_t work_max) {
  enum { SHORT_BYTES_MAX = 1024 }; /* one turn has time for a whole batch of these */
  struct declared_indexes *m = &store->indexes;
  const struct index_range range = declared_indexes_of(m, store_record_collection(record));
  const struct slice id = store_record_id(record);
  const bool has_long_arrays = count_indexes_with_long_arrays(m, range) > 0;
  struct document_scan *scan = find_scan(m, record);
  if (scan == NULL && record->body_bytes <= SHORT_BYTES_MAX && !has_long_arrays) return true;

  struct json_paths paths;
  struct field_span fields[STORE_INDEXES_OF_ONE_MAX];
  paths.n = 0;
  for (size_t i = 0; i < range.n; i++) {
    const struct declared_index *index = &m->all[range.first + i];
    const unsigned trees = trees_with_id(index, id, body.n == 0) & TREES_ELEMENTS;
    fields[i] = declaration_add_fields(index->declaration, trees, &paths);
  }
  if (paths.n == 0) return true;
  if (scan == NULL) {
    scan = queue_push(&m->scans);
    *scan = (struct document_scan){.record = store_record_ref(record), .operation = m->scanned_operations};
    m->work += field_values_find(&scan->values, &paths, record);
  } else if (scan->operation != m->scanned_operations) {
    /* An earlier operation of this entry writes the same document, so its indexes are prepared again. */
    scan->operation = m->scanned_operations;
    scan->indexes_n = 0;
    scan->is_repeated = true;
  }
  if (!has_long_arrays && !scan->is_repeated) return true;

  struct field_values after;
  /* A deletion has an empty body. It is passed as NULL, which stands for no document. */
  m->work += field_values_find_in(&after, &paths, body.n > 0 ? body : (struct slice){0});
  declared_indexes_unshare(m);
  /* After a return of false, the replica resets m->work with store_take_index_work_count(), and this call is
   * repeated. The scan remembers how many indexes are prepared, so it continues there. */
  while (scan->indexes_n < range.n) {
    const size_t work_before = m->work;
    prepare_long_array(m, &m->all[range.first + scan->indexes_n], fields[scan->indexes_n], scan, &after);
    scan->indexes_n++;
    if (m->work > work_before && m->work > work_max) return false;
  }
  return true;
}

void declared_indexes_end_scans(struct declared_indexes *m) {
  m->scanned_operations = 0;
  m->applied_operation = 0;
  if (m->scans.n == 0) return;
  for (struct document_scan *scan; (scan = queue_at(&m->scans, 0)) != NULL; queue_pop(&m->scans)) {
    store_record_unref(scan->record);
    for (size_t i = 0; i < STORE_INDEXES_OF_ONE_MAX; i++) bytes_close(&scan->element_changes[i]);
  }
  queue_close(&m->scans);
  m->scans = QUEUE_OF(struct document_scan);
}

/* Updates a collection's n indexes for a write. */
static void update_indexes(struct store *store, struct declared_index *indexes, size_t n,
                           const struct store_record *old, const struct store_record *record) {
  /* An entry is applied in one turn. Once it has taken so many operations, it leaves words and long arrays
   * for later. */
  enum { ENTRY_WORK_MAX = 768 };
  struct declared_indexes *m = &store->indexes;
  const struct slice id = store_record_id(old != NULL ? old : record);
  const struct document_scan *scan = find_scan(m, old);

  /* Scan the old and the new document only once each, for the fields of all indexes together. */
  struct json_paths paths;
  struct field_span fields[STORE_INDEXES_OF_ONE_MAX];
  struct field_values before, after;
  struct field_batch batch;
  paths.n = 0;
  batch.n = 0;
  bool has_word_index = false;
  for (size_t i = 0; i < n; i++) {
    const unsigned trees = trees_with_id(&indexes[i], id, record == NULL);
    fields[i] = declaration_add_fields(indexes[i].declaration, trees, &paths);
    has_word_index |= fields[i].n == 0;
    if (scan != NULL && scan->operation == m->applied_operation && scan->element_changes[i].n > 0)
      fields[i].element_changes = &scan->element_changes[i];
  }
  const bool changes_only_words =
      old != NULL && record != NULL &&
      field_values_are_untouched(&paths, store_record_body(old), store_record_body(record));
  if (changes_only_words && !has_word_index) return;
  if (changes_only_words) paths.n = 0;
  if (scan != NULL)
    before = scan->values;
  else
    m->work += field_values_find(&before, &paths, old);
  m->work += field_values_find(&after, &paths, record);
  uint64_t bytes_before = 0, bytes = 0;
  for (size_t i = 0; i < n; i++) {
    const bool is_word_index = fields[i].n == 0;
    const bool is_touched = fields[i].trees != 0 && (is_word_index || !changes_only_words);
    /* The overdraft is used up if one entry grows the indexes faster than others are freed. */
    const bool has_no_memory = is_touched && record != NULL && memory_is_overdrawn(&store->memory);
    if (has_no_memory) declared_index_give_up(store, &indexes[i]);
    bytes_before += index_contents_bytes(&indexes[i].contents);
    if (!is_touched || has_no_memory) continue;
    const struct word_index *words = &indexes[i].contents.words;
    const uint64_t copied_before = words->copied_bytes;
    m->work +=
        declared_index_update(&indexes[i], fields[i], &before, &after, &batch, m->work >= ENTRY_WORK_MAX);
    m->copied_word_bytes += words->copied_bytes - copied_before;
    if (word_index_has_pending(words) || indexes[i].contents.entries.deferred_n > 0) m->may_have_work = true;
  }
  field_batch_apply(&batch);
  for (size_t i = 0; i < n; i++) bytes += index_contents_bytes(&indexes[i].contents);
  memory_resize(store, MEMORY_FOR_INDEXES, bytes_before, bytes);
}

void declared_indexes_apply_write(struct declared_indexes *m, const struct store_record *old,
                                  struct store_record *record) {
  if (m->is_ahead) return;
  numeric_ids_apply_write(&m->numeric_ids, old, record);
  if (m->n == 0) return;
  const struct store_record *any = old != NULL ? old : record;
  const struct slice collection = store_record_collection(any), id = store_record_id(any);
  const struct index_range range = declared_indexes_of(m, collection);
  const struct numbering numbering = numbering_in(m, range);
  /* An index covers the document if it has complete trees, or if its build has passed the id. */
  bool is_covered = false;
  for (size_t i = 0; i < range.n && !is_covered; i++)
    is_covered = trees_with_id(&m->all[range.first + i], id, record == NULL) != 0;
  if (!is_covered && numbering.table == NULL) return;
  struct store *store = CONTAINER_OF(m, struct store, indexes);
  const struct memory_mark mark = memory_mark(store);
  declared_indexes_unshare(m);

  /* The trees read ids through the table, so it must have the document as long as any of them does. */
  const bool has_number = numbering.table != NULL && old != NULL && number_table_has(numbering.table, old);
  if (record != NULL && has_number) {
    number_table_replace(numbering.table, old, record);
  } else if (record != NULL && numbering.table != NULL) {
    const uint64_t table_bytes = numbering.table->bytes;
    number_table_add(numbering.table, record, numbering.held);
    memory_resize(store, MEMORY_FOR_INDEXES, table_bytes, numbering.table->bytes);
  }
  if (is_covered) update_indexes(store, &m->all[range.first], range.n, old, record);
  if (record == NULL && has_number) number_table_replace(numbering.table, old, NULL);

  /* A staged transaction counts its copied leaves itself, since it may keep them too. */
  if (store->staged == NULL) memory_draw_for_views(store, mark);
  if (store->memory.overdraft_bytes > 0) memory_settle(store);
}

void declared_indexes_move(struct declared_indexes *m, const struct store_record *old,
                           struct store_record *copy) {
  const struct slice collection = store_record_collection(old);
  declared_indexes_unshare(m);
  struct number_table *table = numbering_of(m, collection).table;
  if (table != NULL && number_table_has(table, old)) number_table_replace(table, old, copy);
  struct declared_index *index = declared_indexes_find(m, collection, slice_of("*"));
  if (index != NULL && trees_with_id(index, store_record_id(old), false) != 0)
    update_indexes(CONTAINER_OF(m, struct store, indexes), index, 1, old, copy);
}

/* ---- Views, and releasing ---- */

size_t *reference_count_new(void) {
  size_t *references = memory_alloc(sizeof *references);
  *references = 1;
  return references;
}

/* Returns the same index without contents. */
static struct declared_index share_declaration(const struct declared_index *index) {
  index->declaration->references++;
  return (struct declared_index){.declaration = index->declaration,
                                 .has_caseless_order = index->has_caseless_order};
}

struct declared_indexes declared_indexes_share(const struct declared_indexes *m, bool with_contents) {
  struct declared_indexes view = {
      .n = m->n, .capacity = m->n, .numeric_ids = record_tree_share(&m->numeric_ids)};
  if (m->n == 0) return view;
  if (with_contents) {
    ++*m->references;
    view.all = m->all;
    view.references = m->references;
    return view;
  }
  view.all = memory_alloc(m->n * sizeof *view.all);
  view.references = reference_count_new();
  for (size_t i = 0; i < m->n; i++) view.all[i] = share_declaration(&m->all[i]);
  return view;
}

void declared_indexes_unshare(struct declared_indexes *m) {
  if (*m->references == 1) return;
  struct declared_index *of_views = m->all; /* they keep the address, since lists point into the array */
  --*m->references;
  m->references = reference_count_new();
  m->all = memory_alloc(m->capacity * sizeof *m->all);
  const struct number_table *table = NULL; /* the last one of which the views have got a version */
  struct number_table *version = NULL;
  for (size_t i = 0; i < m->n; i++) {
    m->all[i] = of_views[i];
    struct number_table *numbers =
        complete_trees(&m->all[i]) != 0 ? m->all[i].contents.entries.numbers : NULL;
    if (numbers != NULL) {
      version = numbers == table ? number_table_ref(version) : number_table_share(numbers);
      table = numbers;
    }
    of_views[i] = share_declaration(&m->all[i]);
    of_views[i].is_ready = m->all[i].is_ready;
    of_views[i].contents = contents_share(&m->all[i], numbers != NULL ? version : NULL);
  }
}

size_t store_view_field_indexes(const struct store_view *view, struct slice collection,
                                struct field_index indexes[STORE_INDEXES_OF_ONE_MAX]) {
  const struct declared_indexes *m = &view->indexes;
  size_t n = 0;
  for (size_t i = find_index_position(m, collection, (struct slice){0});
       is_index_on_collection(m, i, collection); i++) {
    const struct declared_index *index = &m->all[i];
    const struct field_tree *trees = index->contents.entries.trees;
    if (complete_trees(index) == 0 || index->declaration->fields_n == 0) continue;
    indexes[n++] = (struct field_index){.name = declaration_member(index->declaration),
                                        .fields = index->declaration->fields,
                                        .fields_n = index->declaration->fields_n,
                                        .values = &trees[TREE_VALUES],
                                        .elements = &trees[TREE_ELEMENTS],
                                        .first_elements = &trees[TREE_FIRST_ELEMENTS]};
    if (complete_trees(index) & TREES_CASELESS) indexes[n - 1].caseless = &trees[TREE_CASELESS];
  }
  return n;
}

const struct word_index *store_view_word_index(const struct store_view *view, struct slice collection) {
  const struct declared_indexes *m = &view->indexes;
  for (size_t i = find_index_position(m, collection, (struct slice){0});
       is_index_on_collection(m, i, collection); i++)
    if (m->all[i].is_ready && m->all[i].declaration->fields_n == 0) return &m->all[i].contents.words;
  return NULL;
}

bool declared_indexes_free_step(struct declared_indexes *m, size_t records) {
  if (!record_tree_free_step(&m->numeric_ids, records)) return false;
  if (m->references != NULL && --*m->references > 0) {
    m->all = NULL; /* the other owners keep it */
    m->n = 0;
  } else {
    free(m->references);
  }
  m->references = NULL;
  for (; m->n > 0; m->n--) {
    struct declared_index *index = &m->all[m->n - 1];
    if (!contents_free_step(&index->contents, records)) return false;
    declaration_unref(index->declaration);
  }
  for (; m->removed_n > 0; m->removed_n--)
    if (!contents_free_step(&m->removed[m->removed_n - 1], records)) return false;
  free(m->all);
  free(m->removed);
  m->all = NULL;
  m->removed = NULL;
  m->capacity = 0;
  m->removed_capacity = 0;
  return true;
}

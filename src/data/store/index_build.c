/* Builds the contents of indexes in bulk, in slices, while writes go on.
 *
 * A build has four phases:
 *
 * 1. It gives numbers to the documents that have none, as writes do from now on. Then it takes a
 * copy-on-write copy of the collection and of its table of numbers, which writes do not change.
 * 2. It reads each document of the copy once, for all indexes of the collection that began together.
 * 3. It assembles each index: field trees from their sorted entries, or the hash table of the words.
 * 4. It catches up. It compares the copy with the collection in the order of the ids, and updates the index
 *    for each document that differs. From here on, writes update the part that it has passed. So it ends even
 *    if the same documents are written again and again.
 *
 * Like a view, the copy keeps the old version of each document that is written meanwhile. The new trees
 * have entries of deleted documents until the catch-up passes them, so their numbers are not reused. */
#include "store/index_build.h"

#include "base/memory.h"
#include "base/simulated.h"

#include <assert.h>
#include <stdlib.h>

enum { OPERATION_UNITS = 256 }; /* this many units take as long as one store operation */
TUNABLE(BUILD_RUN_ENTRIES, SORTER_RUN_ENTRIES, 4, SORTER_RUN_ENTRIES);
TUNABLE(BUILD_FAN_IN, SORTER_FAN_IN, 2, SORTER_FAN_IN);

struct index_build {
  enum { BUILD_NUMBERING, BUILD_READING, BUILD_ASSEMBLING, BUILD_CATCHING_UP } phase;
  struct record_tree documents;              /* the collection when the reading began */
  struct number_table *numbers;              /* a reference to the held version of that moment, or NULL */
  struct bytes numbered_id;                  /* the last id that the numbering has passed; owned */
  struct field_sorter *sorters[INDEX_TREES]; /* owned; NULL for a tree that is not being built */
  struct word_position finished;             /* how far the index of words is assembled */
  struct bytes passed_id;                    /* the last id that the catch-up has passed; owned */
};

/* The units that a step may still take, and those that its last document has taken beyond them. */
struct allowance {
  size_t left, exceeded;
};

static void spend(struct allowance *allowance, size_t units) {
  if (units > allowance->left) allowance->exceeded += units - allowance->left;
  budget_spend(&allowance->left, units);
}

void index_build_begin(struct declared_index *index) {
  struct index_build *build = memory_zalloc(sizeof *build);
  index->contents.build = build;
  if (index->declaration->fields_n == 0) return;
  for (size_t t = 0; t < INDEX_TREES; t++)
    if (unbuilt_trees(index) >> t & 1) build->sorters[t] = field_sorter_new(BUILD_RUN_ENTRIES, BUILD_FAN_IN);
}

bool index_build_free_step(struct index_build *build, size_t records) {
  for (size_t t = 0; t < INDEX_TREES; t++) {
    if (!field_sorter_free_step(build->sorters[t], records)) return false;
    build->sorters[t] = NULL;
  }
  if (!number_table_unref_step(build->numbers, records)) return false;
  build->numbers = NULL;
  if (!record_tree_free_step(&build->documents, records)) return false;
  bytes_close(&build->numbered_id);
  bytes_close(&build->passed_id);
  free(build);
  return true;
}

uint64_t index_build_bytes(const struct index_build *build) {
  uint64_t bytes = 0;
  for (size_t t = 0; t < INDEX_TREES; t++)
    if (build->sorters[t] != NULL) bytes += field_sorter_bytes(build->sorters[t]);
  return bytes;
}

bool index_build_has_passed(const struct index_build *build, struct slice id) {
  return build->passed_id.n > 0 && slice_compare(id, slice_of_bytes(&build->passed_id)) <= 0;
}

const struct number_table *index_build_held_numbers(const struct index_build *build) {
  return build->numbers;
}

/* ---- Numbering ---- */

/* Returns true when all documents of the index's collection have numbers. */
static bool number_documents(struct declared_index *index, const struct record_tree *documents,
                             struct allowance *allowance) {
  enum { SEARCH_UNITS = 128, NUMBERING_UNITS = 16 };
  struct number_table *numbers = index->contents.entries.numbers;
  struct bytes *numbered_id = &index->contents.build->numbered_id;
  const struct slice collection = declaration_collection(index->declaration);
  if (numbers == NULL) return true;
  const uint64_t count = record_tree_count(documents, collection);
  while (numbers->documents < count) {
    if (allowance->left == 0) return false;
    struct store_record *const *records;
    const struct record_key key = {.collection = collection, .id = slice_of_bytes(numbered_id)};
    const size_t n = record_tree_run_after(documents, &key, &records);
    size_t i = 0;
    assert(n > 0);
    for (size_t ahead = 0; ahead < n; ahead++) __builtin_prefetch(&records[ahead]->number);
    for (; i < n && numbers->documents < count; i++)
      if (!number_table_has(numbers, records[i])) number_table_add(numbers, records[i], NULL);
    assert(slice_equal(store_record_collection(records[i - 1]), collection));
    numbered_id->n = 0;
    bytes_append_slice(numbered_id, store_record_id(records[i - 1]));
    spend(allowance, SEARCH_UNITS + i * NUMBERING_UNITS);
  }
  return true;
}

static void read_numbers_through(struct declared_index *index, const struct number_table *numbers) {
  for (size_t t = 0; t < INDEX_TREES; t++)
    if (unbuilt_trees(index) >> t & 1) index->contents.entries.trees[t].numbers = numbers;
}

static void copy_collection(struct declared_index *index, const struct record_tree *documents) {
  struct index_build *build = index->contents.build;
  struct record_tree all = record_tree_share(documents);
  build->documents = record_tree_cut(&all, declaration_collection(index->declaration));
  record_tree_close(&all);
  if (index->declaration->fields_n > 0) build->numbers = number_table_hold(index->contents.entries.numbers);
  read_numbers_through(index, build->numbers);
  build->phase = BUILD_READING;
}

static void number_and_copy(struct declared_index *const *indexes, size_t n,
                            const struct record_tree *documents, struct allowance *allowance) {
  for (size_t i = 0; i < n; i++)
    if (!number_documents(indexes[i], documents, allowance)) return;
  for (size_t i = 0; i < n; i++) copy_collection(indexes[i], documents);
}

/* ---- Reading ---- */

static bool make_room_for_document(struct declared_index *const *indexes, size_t n, size_t *budget) {
  for (size_t i = 0; i < n; i++) {
    struct field_sorter *const *sorters = indexes[i]->contents.build->sorters;
    for (size_t t = 0; t < INDEX_TREES; t++)
      if (sorters[t] != NULL && !field_sorter_make_room(sorters[t], budget)) return false;
  }
  return *budget > 0;
}

static void prefetch_document(const struct store_record *record) {
  enum { LINE_BYTES = 64, LINES = 4 };
  for (size_t i = 0; i < LINES; i++) __builtin_prefetch((const char *)record + i * LINE_BYTES);
}

/* The indexes have the same copy of the collection, and have read it equally far. */
static void read_documents(struct declared_index *const *indexes, size_t n, struct allowance *allowance) {
  enum { INDEXING_UNITS = 32, AHEAD = 4 };
  const struct record_tree *documents = &indexes[0]->contents.build->documents;
  struct json_paths paths;
  struct field_span fields[STORE_INDEXES_OF_ONE_MAX];
  paths.n = 0;
  for (size_t i = 0; i < n; i++)
    fields[i] = declaration_add_fields(indexes[i]->declaration, unbuilt_trees(indexes[i]), &paths);

  struct store_record *const *records;
  for (size_t records_n; (records_n = record_tree_run_at(documents, indexes[0]->documents, &records)) > 0;) {
    for (size_t r = 0; r < records_n; r++) {
      struct field_values values;
      if (r + AHEAD < records_n) prefetch_document(records[r + AHEAD]);
      if (!make_room_for_document(indexes, n, &allowance->left)) return;
      size_t units = INDEXING_UNITS + OPERATION_UNITS * field_values_find(&values, &paths, records[r]);
      for (size_t i = 0; i < n; i++) {
        struct index_contents *contents = &indexes[i]->contents;
        units += fields[i].n > 0
                     ? field_entries_collect(&contents->entries, contents->build->sorters, fields[i], &values)
                     : word_index_append(&contents->words, records[r]);
        indexes[i]->documents++;
      }
      spend(allowance, units);
    }
  }
  for (size_t i = 0; i < n; i++) indexes[i]->contents.build->phase = BUILD_ASSEMBLING;
}

/* ---- Assembling ---- */

static bool assemble(struct declared_index *index, size_t *budget) {
  struct index_contents *c = &index->contents;
  struct field_sorter *const *sorters = c->build->sorters;
  if (index->declaration->fields_n == 0)
    return word_index_finish_step(&c->words, &c->build->finished, budget);
  for (size_t t = 0; t < INDEX_TREES; t++)
    if (sorters[t] != NULL && !field_sorter_finish(sorters[t], &c->entries.trees[t], budget)) return false;
  return true;
}

/* ---- Catching up ---- */

/* Reads the documents of one collection in a tree. */
struct walk {
  const struct record_tree *tree;
  uint64_t rank, end;
  struct store_record *const *records; /* those from `rank` on in its leaf */
  size_t n;
};

static struct walk walk_after(const struct record_tree *tree, struct slice collection, struct slice id) {
  return (struct walk){
      .tree = tree,
      .rank = record_tree_rank(tree, &(struct record_key){.collection = collection, .id = id}),
      .end = record_tree_rank(tree, &(struct record_key){.collection = collection, .past_collection = true})};
}

/* Returns NULL at the end. */
static const struct store_record *walk_peek(struct walk *w) {
  if (w->rank == w->end) return NULL;
  if (w->n == 0)
    w->n = (size_t)smaller_of(record_tree_run_at(w->tree, w->rank, &w->records), w->end - w->rank);
  return w->records[0];
}

static void walk_skip(struct walk *w, size_t n) {
  w->rank += n;
  w->records += n;
  w->n -= n;
}

size_t declared_index_update_trees(struct declared_index *index, unsigned trees,
                                   const struct store_record *old, const struct store_record *record) {
  struct json_paths paths;
  struct field_values before, after;
  struct field_batch batch;
  paths.n = 0;
  batch.n = 0;
  const struct field_span fields = declaration_add_fields(index->declaration, trees, &paths);
  size_t work = 1 + field_values_find(&before, &paths, old) + field_values_find(&after, &paths, record);
  work += declared_index_update(index, fields, &before, &after, &batch, false);
  field_batch_apply(&batch);
  return work;
}

/* Returns true when the index has caught up. */
static bool catch_up(struct declared_index *index, const struct record_tree *documents,
                     struct allowance *allowance) {
  enum { LEAF_UNITS = 64 };
  struct index_build *build = index->contents.build;
  const struct slice collection = declaration_collection(index->declaration);
  assert(build->phase == BUILD_CATCHING_UP);
  struct walk then = walk_after(&build->documents, collection, slice_of_bytes(&build->passed_id));
  struct walk now = walk_after(documents, collection, slice_of_bytes(&build->passed_id));
  const struct store_record *passed = NULL;
  for (;;) {
    const struct store_record *old = walk_peek(&then), *record = walk_peek(&now);
    if (old == NULL && record == NULL) return true;
    if (allowance->left == 0) break;
    /* Both trees share the records of unchanged documents. A run of them is skipped, up to a leaf's end. */
    if (old == record) {
      size_t n = 1;
      while (n < then.n && n < now.n && then.records[n] == now.records[n]) n++;
      passed = now.records[n - 1];
      walk_skip(&then, n);
      walk_skip(&now, n);
      spend(allowance, LEAF_UNITS);
      continue;
    }
    /* The lower id comes first. If only the copy has it, the document was deleted. If only the collection
     * has it, the document is new. */
    int order;
    if (old == NULL)
      order = 1;
    else if (record == NULL)
      order = -1;
    else
      order = slice_compare(store_record_id(old), store_record_id(record));
    if (order <= 0) walk_skip(&then, 1);
    if (order >= 0) walk_skip(&now, 1);
    passed = order <= 0 ? old : record;
    if (order > 0) old = NULL;
    if (order < 0) record = NULL;
    if (order == 0 && old->number != record->number) { /* it was deleted, and created again */
      spend(allowance, OPERATION_UNITS * declared_index_update_trees(index, unbuilt_trees(index), old, NULL));
      old = NULL;
    }
    spend(allowance, OPERATION_UNITS * declared_index_update_trees(index, unbuilt_trees(index), old, record));
  }
  if (passed != NULL) {
    build->passed_id.n = 0;
    bytes_append_slice(&build->passed_id, store_record_id(passed));
  }
  return false;
}

/* ---- A step ---- */

bool index_build_step(struct declared_index *const *indexes, size_t n, const struct record_tree *documents,
                      size_t operations, size_t *work) {
  struct declared_index *index = indexes[0];
  struct index_build *build = index->contents.build;
  const size_t units = OPERATION_UNITS * (size_t)smaller_of(operations, SIZE_MAX / (2 * OPERATION_UNITS));
  struct allowance allowance = {.left = units};
  bool has_caught_up = false;
  if (build->phase == BUILD_NUMBERING)
    number_and_copy(indexes, n, documents, &allowance);
  else if (build->phase == BUILD_READING)
    read_documents(indexes, n, &allowance);
  else if (build->phase == BUILD_CATCHING_UP)
    has_caught_up = catch_up(index, documents, &allowance);
  else if (assemble(index, &allowance.left))
    build->phase = BUILD_CATCHING_UP;
  if (has_caught_up) read_numbers_through(index, index->contents.entries.numbers);
  *work += (units - allowance.left + allowance.exceeded + OPERATION_UNITS - 1) / OPERATION_UNITS;
  return has_caught_up;
}

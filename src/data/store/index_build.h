/* Builds the contents of declared indexes. Only the files of the store use this. */
#ifndef CORACLE_STORE_INDEX_BUILD_H
#define CORACLE_STORE_INDEX_BUILD_H

#include "store/internal.h"

static inline unsigned declared_trees(const struct declared_index *index) {
  return index->declaration->plain_trees | (index->has_caseless_order ? TREES_CASELESS : 0U);
}
static inline unsigned complete_trees(const struct declared_index *index) {
  return index->is_ready ? declared_trees(index) : index->contents.entries.kept_trees;
}
static inline unsigned unbuilt_trees(const struct declared_index *index) {
  return declared_trees(index) & ~complete_trees(index);
}

static inline bool is_index_on_collection(const struct declared_indexes *m, size_t i,
                                          struct slice collection) {
  return i < m->n && slice_equal(declaration_collection(m->all[i].declaration), collection);
}

static inline uint64_t indexed_collection_bytes(const struct store *store,
                                                const struct declared_index *index) {
  return store_collection_bytes(store, declaration_collection(index->declaration));
}

/* Returns true while an index that has fallen back still has entries of long arrays. */
static inline bool is_shrinking(const struct declared_index *index) {
  return index->is_ready && index->contents.entries.defers_all && index->contents.entries.long_n > 0;
}

/* A build that has fallen back starts again once the account shows the memory of its first attempt. */
static inline bool is_about_to_restart(const struct store *store, const struct declared_index *index) {
  return index->lacks_memory && index->contents.entries.defers_all && index->need.failures == 0 &&
         store->memory.is_unmeasured;
}

/* Appends an index's fields to the paths that a document is scanned for. `paths` only borrows them. */
static inline struct field_span declaration_add_fields(const struct declaration *d, unsigned trees,
                                                       struct json_paths *paths) {
  const struct field_span fields = {.first = paths->n, .n = d->fields_n, .paths = d->fields, .trees = trees};
  for (size_t i = 0; i < d->fields_n; i++) {
    paths->paths[paths->n] = d->fields[i];
    json_path_split(&paths->paths[paths->n++]);
  }
  return fields;
}

/* Updates an index for a changed document, at the latest when `batch` is applied. Returns the cost, counted
 * in store operations. */
static inline size_t declared_index_update(struct declared_index *index, struct field_span fields,
                                           const struct field_values *before,
                                           const struct field_values *after, struct field_batch *batch,
                                           bool is_hurried) {
  struct index_contents *c = &index->contents;
  if ((fields.trees & ~c->entries.kept_trees) != 0) /* otherwise the build will count the document */
    index->documents = index->documents + (before->record == NULL) - (after->record == NULL);
  if (fields.n == 0) return word_index_change(&c->words, before->record, after->record, is_hurried);
  return field_entries_update(&c->entries, fields, before, after, batch, is_hurried);
}
/* Does the same for these trees of one index alone, and at once. */
size_t declared_index_update_trees(struct declared_index *, unsigned trees, const struct store_record *old,
                                   const struct store_record *record);

/* ---- field_index.c ---- */

/* The positions of the indexes of one collection. */
struct index_range {
  size_t first, n;
};
struct index_range declared_indexes_of(const struct declared_indexes *, struct slice collection);

/* Returns a declaration with one reference. */
struct declaration *declaration_new(struct slice collection, struct slice member);
void declaration_unref(struct declaration *);
/* Leaves out the table of numbers, which belongs to several indexes. */
uint64_t index_contents_bytes(const struct index_contents *);
/* Takes over contents with so many documents, and frees them now or in later steps. */
void index_contents_discard(struct declared_indexes *, struct index_contents, uint64_t documents);
/* Returns the collection's table of numbers, or NULL. */
const struct number_table *declared_indexes_numbers(const struct declared_indexes *, struct slice collection);
/* Gives a field index the table of its collection, or a new one. */
void declared_index_attach_numbers(struct declared_indexes *, struct declared_index *);

/* ---- index_build.c ---- */

/* Begins to build the unbuilt trees of an index, or its words. A field index has its table of numbers. */
void index_build_begin(struct declared_index *);
/* Continues the build of the first of n indexes that began together, for about so many operations, and adds
 * their number to *work. Returns true when that index is complete; the caller then frees its build. */
MUST_CHECK bool index_build_step(struct declared_index *const *, size_t n,
                                 const struct record_tree *documents, size_t operations, size_t *work);
/* Returns true if a write to this document has to update the index. */
bool index_build_has_passed(const struct index_build *, struct slice id);
/* Returns the version of the table whose numbers must not be reused yet, or NULL. */
const struct number_table *index_build_held_numbers(const struct index_build *);
/* Returns the memory of the entries that are not in the index yet. */
uint64_t index_build_bytes(const struct index_build *);
/* As record_tree_free_step(). */
MUST_CHECK bool index_build_free_step(struct index_build *, size_t records);

#endif

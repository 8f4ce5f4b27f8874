/* Does the work on indexes that no write waits for: it begins and continues builds, signs pending words, and
 * adds deferred arrays. Builds begin only as far as their expected sizes fit into the account together.
 *
 * Search indexes begin first. The estimate ignores that keys share bytes, so an index that seems too large is
 * still tried once. */
#include "store/index_build.h"

/* ---- Estimates ---- */

static uint64_t estimate_bytes_for_document(struct field_span fields, const struct field_values *values) {
  return fields.n > 0 ? field_entries_estimate_bytes(fields, values)
                      : word_index_estimate_bytes(values->record);
}

/* Estimates the mean bytes per document of the index's unbuilt parts, from samples spread over the
 * collection. Never returns 0. Adds the cost, in store operations, to *work. */
static uint64_t estimate_mean_document_bytes(const struct declared_index *index,
                                             const struct record_tree *documents, size_t *work) {
  enum { SAMPLES = 16 };
  const struct slice collection = declaration_collection(index->declaration);
  const uint64_t first = record_tree_rank(documents, &(struct record_key){.collection = collection});
  const uint64_t n = record_tree_count(documents, collection);
  struct json_paths paths = {0};
  const struct field_span fields = declaration_add_fields(index->declaration, unbuilt_trees(index), &paths);
  uint64_t bytes = 0;
  for (uint64_t i = 0; n > 0 && i < SAMPLES; i++) {
    struct store_record *const *records;
    struct field_values values;
    record_tree_run_at(documents, first + n * i / SAMPLES, &records);
    *work += field_values_find(&values, &paths, records[0]);
    bytes += estimate_bytes_for_document(fields, &values);
  }
  const uint64_t bytes_min = field_tree_entry_bytes((struct slice){0});
  return bytes / SAMPLES > bytes_min ? bytes / SAMPLES : bytes_min;
}

static uint64_t estimate_unbuilt_bytes(const struct declared_index *index,
                                       const struct record_tree *documents) {
  const uint64_t n = record_tree_count(documents, declaration_collection(index->declaration));
  size_t work = 0;
  const uint64_t entry_bytes =
      index->entry_bytes != 0 ? index->entry_bytes : estimate_mean_document_bytes(index, documents, &work);
  return saturating_sub(n, index->documents) * entry_bytes;
}

/* Estimates by how much the table of numbers must grow for an index to be built. */
static uint64_t estimate_numbering_bytes(const struct declared_indexes *m, const struct declared_index *index,
                                         const struct record_tree *documents) {
  if (index->declaration->fields_n == 0) return 0;
  const struct slice collection = declaration_collection(index->declaration);
  const struct number_table *table = declared_indexes_numbers(m, collection);
  const uint64_t n = record_tree_count(documents, collection);
  return number_table_estimate_bytes(table != NULL ? saturating_sub(n, table->documents) : n);
}

/* ---- Building ---- */

static bool is_building(const struct declared_index *index) {
  return !index->is_ready && !index->lacks_memory;
}

static struct build_size size_of_build(const struct store *store, const struct declared_index *index) {
  struct build_size size = {0};
  if (index->need.failures == 0) {
    const uint64_t n = record_tree_count(&store->index, declaration_collection(index->declaration));
    size.expected_bytes = estimate_unbuilt_bytes(index, &store->index);
    size.least_bytes = smaller_of(size.expected_bytes, n * sizeof(uint32_t));
  }
  return memory_for_build(store, &index->need, indexed_collection_bytes(store, index), size);
}

static bool lacks_memory(const struct store *store, const struct declared_index *index) {
  const struct declared_indexes *m = &store->indexes;
  return size_of_build(store, index).least_bytes + estimate_numbering_bytes(m, index, &store->index) >
         left_for_builds(store);
}

static void begin_build(struct store *store, struct declared_index *index, uint64_t bytes,
                        uint64_t *promised_bytes) {
  index->promised_bytes = index->charged_bytes + bytes;
  *promised_bytes += bytes;
  declared_index_attach_numbers(&store->indexes, index);
  index_build_begin(index);
}

/* Begins to build as many of a collection's n indexes as fit beside the memory that is promised to other
 * builds. Returns false if the rest must wait for those builds. */
static bool begin_builds(struct store *store, struct declared_index *indexes, size_t n,
                         uint64_t *promised_bytes) {
  struct declared_indexes *m = &store->indexes;
  /* Estimate only now: while a snapshot loads, indexes are declared before the documents are verified. A
   * step has time for one estimate, since the samples may be long. */
  for (struct declared_index *index = indexes; index < indexes + n; index++) {
    if (!is_building(index) || index->entry_bytes != 0) continue;
    index->entry_bytes = estimate_mean_document_bytes(index, &store->index, &m->work);
    return true;
  }
  struct declared_index *waiting = NULL;
  bool has_begun = false, has_counted_numbers = false;
  for (struct declared_index *index = indexes; index < indexes + n; index++) {
    if (!is_building(index)) continue;
    uint64_t bytes = size_of_build(store, index).expected_bytes;
    /* The collection's field indexes share one table of numbers, so only the first counts it. */
    if (!has_counted_numbers) bytes += estimate_numbering_bytes(m, index, &store->index);
    if (*promised_bytes + bytes > left_for_builds(store)) {
      index->lacks_memory = lacks_memory(store, index);
      if (waiting == NULL && !index->lacks_memory) waiting = index;
      continue;
    }
    begin_build(store, index, bytes, promised_bytes);
    has_begun = true;
    if (index->declaration->fields_n > 0) has_counted_numbers = true;
  }
  if (has_begun || waiting == NULL) return true;
  if (*promised_bytes > 0) return false;
  /* The index's least size fits, but its expected size does not. No memory is promised to other builds, so it
   * tries with all that is left. */
  begin_build(store, waiting, left_for_builds(store), promised_bytes);
  return true;
}

/* Draws the growth of a build, and that of its table of numbers. If that does not fit, it ends the build. */
static void charge_growth(struct store *store, struct declared_index *index, uint64_t *table_growth) {
  const uint64_t bytes = index_contents_bytes(&index->contents);
  const uint64_t shared_growth = index->declaration->fields_n > 0 ? *table_growth : 0;
  if (!memory_resize(store, MEMORY_FOR_BUILDS, index->charged_bytes, bytes + shared_growth)) {
    declared_index_give_up(store, index);
    return;
  }
  *table_growth -= shared_growth;
  index->charged_bytes = bytes;
}

/* Takes one step for the collection of index `first`. Its indexes begin together, so that its documents are
 * read once. An index that is declared meanwhile waits until the others are complete. Returns false if they
 * wait for the builds of others. */
static bool continue_builds(struct store *store, size_t first, size_t operations, uint64_t *promised_bytes) {
  struct declared_indexes *m = &store->indexes;
  const struct slice collection = declaration_collection(m->all[first].declaration);
  struct declared_index *begun[STORE_INDEXES_OF_ONE_MAX];
  size_t n = 0, begun_n = 0;
  for (; is_index_on_collection(m, first + n, collection); n++)
    if (m->all[first + n].contents.build != NULL) begun[begun_n++] = &m->all[first + n];
  if (begun_n == 0) return begin_builds(store, &m->all[first], n, promised_bytes);
  const struct number_table *table = declared_indexes_numbers(m, collection);
  const uint64_t table_bytes = table != NULL ? table->bytes : 0;
  const bool is_complete = index_build_step(begun, begun_n, &store->index, operations, &m->work);
  uint64_t table_growth = table != NULL ? table->bytes - table_bytes : 0;
  for (size_t i = 0; i < begun_n; i++) charge_growth(store, begun[i], &table_growth);
  if (!is_complete || begun[0]->lacks_memory) return true;
  index_contents_discard(m, (struct index_contents){.build = begun[0]->contents.build}, begun[0]->documents);
  begun[0]->contents.build = NULL;
  begun[0]->is_ready = true;
  return true;
}

/* Deferred arrays wait while memory is used up. Lists examine their documents meanwhile. */
static bool has_arrays_to_add(const struct store *store, const struct declared_index *index) {
  const struct field_entries *entries = &index->contents.entries;
  return entries->deferred_n > 0 && !entries->defers_all && left_for_indexes(store) > 0;
}

/* Signs pending words, and adds deferred arrays. While an entry is scanned, some are deferred for it. */
static void do_deferred_work(struct store *store, struct declared_index *index, size_t until) {
  struct declared_indexes *m = &store->indexes;
  while (m->work < until) {
    const bool has_words = word_index_has_pending(&index->contents.words);
    if (!has_words && (m->scans.n > 0 || !has_arrays_to_add(store, index))) return;
    const uint64_t bytes_before = index_contents_bytes(&index->contents);
    if (memory_is_overdrawn(&store->memory)) {
      declared_index_give_up(store, index);
      return;
    }
    if (has_words) {
      m->work += word_index_sign_pending(&index->contents.words);
    } else {
      const struct store_record *record = field_entries_first_deferred(&index->contents.entries);
      m->work += declared_index_update_trees(index, TREES_ELEMENTS, record, record);
    }
    memory_resize(store, MEMORY_FOR_INDEXES, bytes_before, index_contents_bytes(&index->contents));
    memory_settle(store);
  }
}

size_t store_build_indexes_step(struct store *store, size_t operations) {
  struct declared_indexes *m = &store->indexes;
  if (store_index_work_is_done(store)) {
    m->may_have_work = false;
    return 0;
  }
  if (operations == 0) return 0;
  if (!staged_free_old_indexes(store, operations)) return store_take_index_work_count(store);
  const size_t until = m->work + operations;
  declared_indexes_release(store, operations);
  memory_settle(store);
  if (store->staged != NULL) return store_take_index_work_count(store);
  for (size_t i = 0; i < m->n; i++) do_deferred_work(store, &m->all[i], until);
  /* If not all fit, searches come first. */
  uint64_t promised_bytes = memory_promised_bytes(store) + searches_queued_bytes(store);
  bool may_begin = true; /* once a build waits, the later ones need not be estimated in each turn */
  for (size_t i = 0; i < m->n; i++)
    while (m->work < until && is_building(&m->all[i]) && (may_begin || m->all[i].contents.build != NULL))
      if (!continue_builds(store, i, until - m->work, &promised_bytes)) may_begin = false;
  return store_take_index_work_count(store);
}

bool store_index_work_is_done(const struct store *store) {
  for (size_t i = 0; store->indexes.may_have_work && i < store->indexes.n; i++) {
    const struct declared_index *index = &store->indexes.all[i];
    if (is_building(index) || is_shrinking(index) || word_index_has_pending(&index->contents.words) ||
        has_arrays_to_add(store, index))
      return false;
  }
  return store->indexes.removed_n == 0 && store->old_indexes.n == 0;
}

bool store_has_index_work(const struct store *store) {
  if (store->staged == NULL) return !store_index_work_is_done(store);
  return store->indexes.removed_n > 0 || store->old_indexes.n > 0;
}

size_t store_count_index_builds(const struct store *store) {
  const struct declared_indexes *m = &store->indexes;
  size_t n = store_count_search_builds(store);
  for (size_t i = 0; (m->may_have_work || store->memory.is_unmeasured) && i < m->n; i++)
    if (is_building(&m->all[i]) || is_about_to_restart(store, &m->all[i])) n++;
  return n;
}

size_t store_take_index_work_count(struct store *store) {
  const size_t work = store->indexes.work;
  store->indexes.work = 0;
  return work;
}

/* ---- Memory ---- */

static uint64_t missing_array_bytes(const struct declared_index *index) {
  const struct memory_need *need = &index->array_need;
  const struct field_entries *entries = &index->contents.entries;
  if (!entries->defers_all) return 0;
  return index->is_ready ? need->size.least_bytes / need->scale * entries->deferred_n
                         : need->size.least_bytes;
}

static uint64_t missing_bytes(const struct declared_indexes *m) {
  uint64_t bytes = 0;
  for (size_t i = 0; i < m->n; i++) {
    bytes += missing_array_bytes(&m->all[i]);
    if (m->all[i].lacks_memory) bytes += m->all[i].need.size.least_bytes;
  }
  return bytes;
}

bool store_is_restoring_indexes(const struct store *store) {
  const struct declared_indexes *m = &store->indexes;
  bool is_incomplete = false;
  for (size_t i = 0; i < m->n; i++) {
    const struct declared_index *index = &m->all[i];
    is_incomplete |=
        index->lacks_memory || (index->array_need.failures > 0 && index->contents.entries.deferred_n > 0);
  }
  return is_incomplete && (store->memory.is_unmeasured || !store_index_work_is_done(store));
}

/* Long arrays come back in one index at a time, and after all builds. */
static void resume_long_arrays(struct store *store, struct declared_index *index) {
  struct field_entries *entries = &index->contents.entries;
  if (!index->is_ready || !entries->defers_all || store->memory.is_unmeasured) return;
  /* After a restart, builds may take the memory that writes need, to restore what the node had before. If not
   * all indexes fit, the node cannot have had them all. Long arrays then wait for the usual account. */
  if (store->memory.account.is_rebuilding && !store->memory.restores_all) return;
  /* Arrays are added as growth of a ready index, which may make the node reject writes. So all must fit. */
  uint64_t bytes = missing_array_bytes(index);
  if (memory_needs_margin(store, &index->array_need)) bytes += bytes / 2 * index->array_need.failures;
  if (bytes >= left_for_builds(store)) return;
  if (!store_index_work_is_done(store) || store_count_search_builds(store) > 0) return;
  entries->defers_all = false;
  store->indexes.may_have_work = true;
}

void declared_indexes_resume(struct store *store) {
  struct declared_indexes *m = &store->indexes;
  declared_indexes_unshare(m);
  store->memory.restores_all =
      store->memory.account.is_rebuilding && missing_bytes(m) < left_for_builds(store);
  for (size_t i = 0; i < m->n; i++) {
    struct declared_index *index = &m->all[i];
    if (index->lacks_memory) index->lacks_memory = lacks_memory(store, index);
    if (is_building(index) || is_shrinking(index) || has_arrays_to_add(store, index)) m->may_have_work = true;
  }
  for (size_t i = 0; i < m->n; i++) resume_long_arrays(store, &m->all[i]);
}

/* Estimates the trees that an index still lacks. With the caseless order, the index may exist already. */
static bool fits_in_memory(const struct store *store, struct slice collection, struct slice member,
                           bool has_caseless_order, uint64_t *bytes) {
  const struct declared_indexes *m = &store->indexes;
  struct declared_index index = {.declaration = declaration_new(collection, member),
                                 .has_caseless_order = has_caseless_order};
  if (has_caseless_order && declared_indexes_find(m, collection, member) != NULL)
    index.contents.entries.kept_trees = index.declaration->plain_trees;
  const uint64_t table_bytes = estimate_numbering_bytes(m, &index, &store->index);
  *bytes = estimate_unbuilt_bytes(&index, &store->index) + table_bytes;
  uint64_t all_bytes = *bytes;
  declaration_unref(index.declaration);
  struct slice counted = {0}; /* the last collection whose table is counted */
  for (size_t i = 0; i < m->n; i++) {
    const struct declared_index *other = &m->all[i];
    const struct slice name = declaration_collection(other->declaration);
    if (!is_building(other)) continue;
    all_bytes += estimate_unbuilt_bytes(other, &store->index);
    if (other->declaration->fields_n == 0 || slice_equal(name, counted)) continue;
    counted = name;
    if (table_bytes == 0 || !slice_equal(name, collection))
      all_bytes += estimate_numbering_bytes(m, other, &store->index);
  }
  return all_bytes <= left_for_builds(store);
}

bool store_index_fits_in_memory(const struct store *store, struct slice collection, struct slice member,
                                uint64_t *bytes) {
  return fits_in_memory(store, collection, member, false, bytes);
}

bool store_caseless_order_fits_in_memory(const struct store *store, struct slice collection,
                                         struct slice member, uint64_t *bytes) {
  return fits_in_memory(store, collection, member, true, bytes);
}

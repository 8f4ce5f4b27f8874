#include "query/lookup.h"

#include <stdlib.h>

#include "base/memory.h"
#include "query/source.h"
#include "store/unique.h"

enum {
  TABLE_SEARCH_UNITS = 48, /* work for each search in a hash table */
  SORTED_MAX = 512,        /* sorting cannot pause, so the scan orders more documents itself */
};

static void reserve_documents(struct lookup *l, size_t n) {
  l->documents = memory_alloc((n + 1) * sizeof(struct store_record *));
}

static void add_document(struct lookup *l, const struct store_record *document) {
  if (document != NULL) l->documents[l->n++] = document;
}

/* A list may repeat a value, and an array may have several values of the list. */
static void remove_repeated_documents(struct lookup *l) {
  const size_t n = l->n, slots = 2 * n + 1;
  if (n < 2) return;
  uint32_t *seen = memory_zalloc(slots * sizeof *seen); /* positions + 1; faster than a map that grows */
  l->n = 0;
  for (size_t i = 0; i < n; i++) {
    const struct store_record *document = l->documents[i];
    size_t at = (size_t)(((uintptr_t)document * UINT64_C(0x9e3779b97f4a7c15) >> 32) % slots);
    while (seen[at] != 0 && l->documents[seen[at] - 1] != document) at = (at + 1) % slots;
    if (seen[at] != 0) continue;
    add_document(l, document);
    seen[at] = (uint32_t)l->n;
  }
  free(seen);
}

void lookup_close(struct lookup *l) {
  free(l->documents);
  *l = (struct lookup){0};
}

/* ---- Ids ---- */

static int compare_ids(const void *a, const void *b) {
  const struct store_record *const *x = a, *const *y = b;
  return slice_compare(store_record_id(*x), store_record_id(*y));
}

static struct slice take_id(struct lookup *l) {
  return slice_of_bytes(&l->ids->operands[l->next++].text);
}

void lookup_open_ids(struct lookup *l, const struct condition *ids, const struct store_view *view,
                     const struct store *store, struct slice collection, size_t *budget) {
  *l = (struct lookup){.ids = ids};
  reserve_documents(l, ids->operands_n);
  while (l->next < ids->operands_n) {
    struct slice batch[STORE_LOOKUPS_MAX];
    const struct store_record *found[STORE_LOOKUPS_MAX];
    size_t n = 0;
    while (n < STORE_LOOKUPS_MAX && l->next < ids->operands_n) batch[n++] = take_id(l);
    if (!store_view_get_several(view, store, collection, batch, n, found)) {
      l->next -= n;
      return;
    }
    for (size_t i = 0; i < n; i++) add_document(l, found[i]);
  }
  budget_spend(budget, ids->operands_n * TABLE_SEARCH_UNITS);
}

bool lookup_step(struct lookup *l, const struct store_view *view, struct slice collection, size_t *budget) {
  enum { FIND_UNITS = 4 * TREE_SEARCH_UNITS, SORT_UNITS = 64 }; /* random ids miss the processor's caches */
  if (l->ids == NULL) return true;
  while (l->next < l->ids->operands_n) {
    if (*budget == 0) return false;
    add_document(l, record_tree_find(store_view_documents(view), collection, take_id(l)));
    budget_spend(budget, FIND_UNITS);
  }
  l->ids = NULL;
  remove_repeated_documents(l);
  l->is_in_order = l->n <= SORTED_MAX;
  if (l->is_in_order) qsort(l->documents, l->n, sizeof(struct store_record *), compare_ids);
  budget_spend(budget, l->n * (l->is_in_order ? SORT_UNITS : 4));
  return true;
}

/* ---- Values of a caseless unique index ---- */

/* Returns true if only one value can meet the condition, apart from case, and a unique index knows it by any
 * spelling. The index has no nulls. */
static bool names_one_value(const struct condition *c) {
  if (c->is_negated || c->operands_n != 1) return false;
  const struct operand *o = &c->operands[0];
  if (c->op == OPERATOR_EQ_CASELESS) return true;
  if (c->op != OPERATOR_EQ || o->type == JSON_NULL) return false;
  if (o->is_text) return o->type == JSON_STRING;
  struct value_key key;
  value_key_of(&key, o->scalar);
  return value_key_is_exact(value_key_slice(&key));
}

/* Finds a condition for each field of the index: `caseless`, and others that name one value. */
static bool cover_fields(const struct caseless_index *index, const struct condition *caseless,
                         const struct condition *conditions[INDEX_FIELDS_MAX]) {
  bool has_caseless = false;
  for (size_t i = 0; i < index->fields_n; i++) {
    const struct condition *c = caseless->within->conditions;
    if (!has_caseless && json_path_equal(&caseless->field, &index->fields[i])) {
      has_caseless = true;
      conditions[i] = caseless;
      continue;
    }
    while (c != NULL && !(json_path_equal(&c->field, &index->fields[i]) && names_one_value(c)))
      c = condition_next_required(c);
    if (c == NULL) return false;
    conditions[i] = c;
  }
  return has_caseless;
}

static void look_up_values(struct lookup *l, const struct store *store, const struct caseless_index *index,
                           const struct condition *caseless,
                           const struct condition *const conditions[INDEX_FIELDS_MAX], size_t *budget) {
  enum { HASHED_PER_UNIT = 16, VALUES_MAX = STORE_LOOKUPS_MAX * INDEX_FIELDS_MAX };
  struct bytes quoted[VALUES_MAX] = {{0}};
  struct slice values[VALUES_MAX];
  const struct store_record *found[STORE_LOOKUPS_MAX];
  *l = (struct lookup){.index = index->name};
  reserve_documents(l, caseless->operands_n);
  for (size_t first = 0; first < caseless->operands_n; first += STORE_LOOKUPS_MAX) {
    const size_t n = (size_t)smaller_of(caseless->operands_n - first, STORE_LOOKUPS_MAX);
    for (size_t i = 0; i < n * index->fields_n; i++) {
      const struct condition *c = conditions[i % index->fields_n];
      const struct operand *o = &c->operands[c == caseless ? first + i / index->fields_n : 0];
      quoted[i].n = 0;
      if (o->is_text) name_quote(slice_of_bytes(&o->text), &quoted[i]);
      values[i] = o->is_text ? slice_of_bytes(&quoted[i]) : o->scalar;
      budget_spend(budget, o->text.n / HASHED_PER_UNIT);
    }
    store_find_by_unique_values(store, index, values, n, found);
    for (size_t i = 0; i < n; i++) add_document(l, found[i]);
    budget_spend(budget, n * TABLE_SEARCH_UNITS);
  }
  for (size_t i = 0; i < VALUES_MAX; i++) bytes_close(&quoted[i]);
  remove_repeated_documents(l);
}

/* The other values are hashed again for each value of the list, and the lookup must stay short. */
static bool is_quick(const struct caseless_index *index, const struct condition *caseless,
                     const struct condition *const conditions[INDEX_FIELDS_MAX]) {
  size_t bytes = 0;
  for (size_t field = 0; field < index->fields_n; field++)
    if (conditions[field] != caseless) bytes += conditions[field]->operands[0].text.n;
  return bytes * caseless->operands_n <= FILTER_BYTES_MAX;
}

/* A filter also finds a nested name within an array, where a unique index has no value. The index's tree has
 * an unknown key for each such document. */
static bool has_all_values(const struct caseless_index *index, const struct store_view *view,
                           struct slice collection, size_t *budget) {
  bool is_nested = false;
  for (size_t i = 0; i < index->fields_n; i++) is_nested |= json_path_may_enter_arrays(&index->fields[i]);
  if (!is_nested) return true;

  struct field_index built[STORE_INDEXES_OF_ONE_MAX];
  budget_spend(budget, TREE_SEARCH_UNITS);
  for (size_t i = store_view_field_indexes(view, collection, built); i-- > 0;)
    if (slice_equal(built[i].name, index->name)) return field_tree_unknown_key_count(built[i].values) == 0;
  return false;
}

bool lookup_caseless(struct lookup *l, const struct filter *filter, const struct store_view *view,
                     const struct store *store, struct slice collection, size_t *budget) {
  const struct condition *conditions[INDEX_FIELDS_MAX];
  struct caseless_index index;
  for (const struct condition *c = filter->conditions; c != NULL; c = c->next) {
    if (!condition_is(c, OPERATOR_EQ_CASELESS)) continue;
    for (size_t position = 0; store_next_caseless_index(store, view, collection, &position, &index);) {
      if (!cover_fields(&index, c, conditions) || !is_quick(&index, c, conditions)) continue;
      if (!has_all_values(&index, view, collection, budget)) continue;
      look_up_values(l, store, &index, c, conditions, budget);
      return true;
    }
  }
  return false;
}

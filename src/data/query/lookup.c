#include "query/lookup.h"

#include <stdlib.h>

#include "base/memory.h"
#include "query/source.h"
#include "store/unique.h"

enum {
  TABLE_SEARCH_UNITS = 48, /* work for each search in a hash table */
  IDS_AT_ONCE_MAX = 2048,
};

static void reserve_documents(struct lookup *l, size_t n) {
  l->documents = memory_alloc((n + 1) * sizeof(struct store_record *));
}

/* Equal operands follow each other, and so do their documents. */
static void add_document(struct lookup *l, const struct store_record *document) {
  if (document != NULL && (l->n == 0 || l->documents[l->n - 1] != document)) l->documents[l->n++] = document;
}

void lookup_close(struct lookup *l) {
  free(l->documents);
  *l = (struct lookup){0};
}

/* ---- Ids ---- */

/* Takes the least id that is left in either run. Returns false at the end, and completes the lookup. */
static bool take_id(struct lookup *l, struct slice *id) {
  const struct operand *operands = l->ids->operands;
  const bool has_text = l->next[0] < l->texts_n, has_other = l->next[1] < l->ids->operands_n;
  if (!has_text && !has_other) {
    l->ids = NULL;
    return false;
  }
  const bool takes_other =
      has_other && (!has_text || slice_compare(slice_of_bytes(&operands[l->next[1]].text),
                                               slice_of_bytes(&operands[l->next[0]].text)) < 0);
  *id = slice_of_bytes(&operands[l->next[takes_other]++].text);
  return true;
}

void lookup_open_ids(struct lookup *l, const struct condition *ids, const struct store_view *view,
                     const struct store *store, struct slice collection, size_t *budget) {
  *l = (struct lookup){.ids = ids};
  reserve_documents(l, ids->operands_n);
  while (l->texts_n < ids->operands_n && ids->operands[l->texts_n].is_text) l->texts_n++;
  l->next[1] = l->texts_n;
  if (ids->operands_n > IDS_AT_ONCE_MAX || ids->within->choice != NULL) return;
  for (struct slice id; take_id(l, &id);) add_document(l, store_view_get(view, store, collection, id));
  budget_spend(budget, ids->operands_n * TABLE_SEARCH_UNITS);
}

bool lookup_step(struct lookup *l, const struct store_view *view, struct slice collection, size_t *budget) {
  for (struct slice id; l->ids != NULL && *budget > 0 && take_id(l, &id);) {
    add_document(l, record_tree_find(store_view_documents(view), collection, id));
    budget_spend(budget, TREE_SEARCH_UNITS);
  }
  return l->ids == NULL;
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

static int compare_addresses(const void *a, const void *b) {
  const struct store_record *const *x = a, *const *y = b;
  return (uintptr_t)*x < (uintptr_t)*y ? -1 : *x != *y;
}

static void remove_repeated_documents(struct lookup *l) {
  const size_t n = l->n;
  qsort(l->documents, n, sizeof(struct store_record *), compare_addresses);
  l->n = 0;
  for (size_t i = 0; i < n; i++) add_document(l, l->documents[i]);
}

static void look_up_values(struct lookup *l, const struct store *store, const struct caseless_index *index,
                           const struct condition *caseless,
                           const struct condition *const conditions[INDEX_FIELDS_MAX], size_t *budget) {
  enum { HASHED_PER_UNIT = 8 };
  struct bytes quoted[INDEX_FIELDS_MAX] = {{0}};
  struct slice values[INDEX_FIELDS_MAX];
  *l = (struct lookup){.index = index->name};
  reserve_documents(l, caseless->operands_n);
  for (size_t i = 0; i < caseless->operands_n; i++) {
    for (size_t field = 0; field < index->fields_n; field++) {
      const struct operand *o = &conditions[field]->operands[conditions[field] == caseless ? i : 0];
      quoted[field].n = 0;
      if (o->is_text) name_quote(slice_of_bytes(&o->text), &quoted[field]);
      values[field] = o->is_text ? slice_of_bytes(&quoted[field]) : o->scalar;
      budget_spend(budget, o->text.n / HASHED_PER_UNIT);
    }
    add_document(l, store_find_by_unique_values(store, index, values));
    budget_spend(budget, TABLE_SEARCH_UNITS);
  }
  for (size_t field = 0; field < index->fields_n; field++) bytes_close(&quoted[field]);
  if (caseless->rest.n > 0) remove_repeated_documents(l); /* an array may have several of the values */
}

/* The other values are hashed again for each value of the list, and the lookup must stay short. */
static bool is_quick(const struct caseless_index *index, const struct condition *caseless,
                     const struct condition *const conditions[INDEX_FIELDS_MAX]) {
  size_t bytes = 0;
  for (size_t field = 0; field < index->fields_n; field++)
    if (conditions[field] != caseless) bytes += conditions[field]->operands[0].text.n;
  return bytes * caseless->operands_n <= FILTER_BYTES_MAX;
}

bool lookup_caseless(struct lookup *l, const struct filter *filter, const struct store_view *view,
                     const struct store *store, struct slice collection, size_t *budget) {
  const struct condition *conditions[INDEX_FIELDS_MAX];
  struct caseless_index index;
  for (const struct condition *c = filter->conditions; c != NULL; c = c->next) {
    if (!condition_is(c, OPERATOR_EQ_CASELESS)) continue;
    for (size_t position = 0; store_next_caseless_index(store, view, collection, &position, &index);) {
      if (!cover_fields(&index, c, conditions) || !is_quick(&index, c, conditions)) continue;
      look_up_values(l, store, &index, c, conditions, budget);
      return true;
    }
  }
  return false;
}

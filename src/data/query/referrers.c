#include "query/referrers.h"

const struct field_tree *referrers_find_index(const struct store_view *view,
                                              const struct reference *reference) {
  struct field_index indexes[STORE_INDEXES_OF_ONE_MAX];
  const size_t n = store_view_field_indexes(view, reference->collection, indexes);
  for (size_t i = 0; i < n; i++)
    if (json_path_equal(&indexes[i].fields[0], &reference->path)) return indexes[i].values;
  return NULL;
}

static bool spells_integer(struct slice id) {
  const size_t first = id.at[0] == '-' ? 1 : 0;
  if (id.n == first || (id.at[first] == '0' && id.n > 1)) return false;
  for (size_t i = first; i < id.n; i++)
    if (id.at[i] < '0' || id.at[i] > '9') return false;
  return true;
}

static void find_value(struct referrers *r, size_t range, struct slice json) {
  struct value_key value;
  struct field_key key;
  value_key_of(&value, json);
  field_key_clear(&key);
  field_key_append(&key, &value);
  r->ranks[range].at = field_tree_prefix_begin(r->cursor.tree, field_key_slice(&key));
  r->ranks[range].end = field_tree_prefix_end(r->cursor.tree, field_key_slice(&key));
}

struct referrers referrers_of_parent(const struct field_tree *index, struct slice id) {
  struct referrers r = {.cursor.tree = index};
  struct bytes quoted = {0};
  name_quote(id, &quoted);
  find_value(&r, 0, slice_of_bytes(&quoted));
  bytes_close(&quoted);
  if (spells_integer(id)) find_value(&r, 1, id);
  return r;
}

struct referrers referrers_outside_index(const struct store_view *view, const struct reference *reference,
                                         const struct field_tree *index) {
  if (index != NULL)
    return (struct referrers){.cursor.tree = index, .ranks[0].end = field_tree_unknown_key_count(index)};
  struct referrers r = {.documents = store_view_documents(view)};
  r.ranks[0].at = record_tree_rank(r.documents, &(struct record_key){.collection = reference->collection});
  r.ranks[0].end = r.ranks[0].at + store_view_count(view, reference->collection);
  return r;
}

const struct store_record *referrers_next(struct referrers *r) {
  const size_t range = r->ranks[0].at < r->ranks[0].end ? 0 : 1;
  if (r->ranks[range].at == r->ranks[range].end) return NULL;
  const uint64_t rank = r->ranks[range].at++;
  if (r->documents == NULL) return field_cursor_document(&r->cursor, rank);
  struct store_record *const *records;
  record_tree_run_at(r->documents, rank, &records);
  return records[0];
}

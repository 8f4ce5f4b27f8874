/* The best index for a list starts with the fields that are filtered by equality. After them come the sort
 * keys, or one field that is filtered by a range. */
#include "query/advice.h"

struct fields {
  const struct json_path *paths[INDEX_FIELDS_MAX];
  size_t n;
};

static bool has_field(const struct fields *fields, const struct json_path *path) {
  for (size_t i = 0; i < fields->n; i++)
    if (json_path_equal(fields->paths[i], path)) return true;
  return false;
}

/* Commas separate the fields of an index, so a field with a comma in its name is left out. */
static void add_field(struct fields *fields, const struct json_path *path) {
  for (size_t i = 0; i < path->n; i++)
    if (memchr(path->steps[i].name.at, ',', path->steps[i].name.n) != NULL) return;
  if (fields->n < INDEX_FIELDS_MAX && !has_field(fields, path)) fields->paths[fields->n++] = path;
}

/* Appends a path in dotted form, or as a JSON pointer if the dotted form would be misread. */
static void append_path(struct bytes *out, const struct json_path *path) {
  bool is_pointer = false;
  for (size_t i = 0; i < path->n; i++) {
    const struct slice name = path->steps[i].name;
    if (name.n == 0 || name.at[0] == '/' || slice_is(name, "*") || memchr(name.at, '.', name.n) != NULL ||
        query_field_has_direction(name))
      is_pointer = true;
  }
  for (size_t i = 0; i < path->n; i++) {
    const struct slice name = path->steps[i].name;
    if (is_pointer || i > 0) bytes_append_string(out, is_pointer ? "/" : ".");
    for (size_t at = 0; at < name.n; at++) {
      if (is_pointer && (name.at[at] == '~' || name.at[at] == '/'))
        bytes_append_string(out, name.at[at] == '~' ? "~0" : "~1");
      else
        bytes_append(out, &name.at[at], 1);
    }
  }
}

/* An index helps `contains` on arrays, but not on strings. The scan's first match shows the field's type. */
static bool field_may_be_array(const struct scan *scan, const struct condition *c) {
  return (scan->string_paths >> c->path & 1) == 0;
}

static void choose_index_fields(const struct scan *scan, struct fields *fields) {
  const struct query *query = &scan->selection->query;
  const struct json_path *paths = query->paths.paths, *range = NULL;
  for (size_t i = 0; i < query->conditions_n && fields->n == 0; i++) {
    const struct condition *c = &query->conditions[i];
    if (c->op == OPERATOR_CONTAINS && field_may_be_array(scan, c)) add_field(fields, &paths[c->path]);
  }
  for (size_t i = 0; i < query->conditions_n; i++) {
    const struct condition *c = &query->conditions[i];
    if (query_is_about_id(query, c->path)) continue;
    if (c->op == OPERATOR_EQ || c->op == OPERATOR_IN || (c->op == OPERATOR_EXISTS && !c->exists))
      add_field(fields, &paths[c->path]);
  }
  for (size_t i = 0; i < query->conditions_n; i++) {
    const struct condition *c = &query->conditions[i];
    const struct json_path *path = &paths[c->path];
    if (query_is_about_id(query, c->path) || has_field(fields, path)) continue;
    if (c->op != OPERATOR_NE && ranges_of_condition(c) == 0) continue;
    if (range == NULL || (query->keys_n > 0 && json_path_equal(path, &paths[query->keys[0].path])))
      range = path;
  }
  /* Counting the matches reads every candidate, unless the index also covers the range filter. */
  const bool counts = scan->plan.count != NULL;
  if (range != NULL && (counts || query->keys_n == 0)) {
    add_field(fields, range);
    if (query->keys_n == 0 || !json_path_equal(range, &paths[query->keys[0].path])) return;
  }
  for (size_t i = 0; i < query->keys_n; i++) add_field(fields, &paths[query->keys[i].path]);
}

/* Alternatives need an index each. Chooses the first field that has none, unless one of them cannot have any.
 */
static void choose_field_of_alternative(const struct scan *scan, struct fields *fields) {
  const struct query *query = &scan->selection->query;
  struct field_index indexes[STORE_INDEXES_OF_ONE_MAX];
  const size_t n = store_view_field_indexes(scan->view, scan->collection, indexes);
  const struct json_path *lacking = NULL;
  for (const struct condition *c = query->others; c < query->others + query->others_n; c++) {
    const struct json_path *path = &query->paths.paths[c->path];
    if (!c->is_alternative) continue;
    if (c->rest.n > 0 || (c->op != OPERATOR_CONTAINS && ranges_of_condition(c) == 0)) return;
    size_t i = 0;
    while (i < n && !json_path_equal(&indexes[i].fields[0], path)) i++;
    if (i == n && lacking == NULL) lacking = path;
  }
  if (lacking != NULL) add_field(fields, lacking);
}

/* Returns true if the scan has used an index on just these fields, in any order. */
static bool scan_used_index_on(const struct scan *scan, const struct fields *fields) {
  struct field_index indexes[STORE_INDEXES_OF_ONE_MAX];
  const size_t n = store_view_field_indexes(scan->view, scan->collection, indexes);
  for (size_t i = 0; i < n; i++) {
    size_t same = 0;
    if (!slice_equal(indexes[i].name, scan->source->index) || indexes[i].fields_n != fields->n) continue;
    while (same < fields->n && has_field(fields, &indexes[i].fields[same])) same++;
    /* An index with the same fields in another order may not provide the list's sort order. */
    if (same == fields->n && (scan->selection->query.keys_n == 0 || scan->source->ordered > 0)) return true;
  }
  return false;
}

bool advise_index(const struct scan *scan, const struct store *store, struct bytes *name) {
  const struct query *query = &scan->selection->query;
  struct fields fields = {0};
  struct store_index declared;
  if (scan->examined <= 2 * scan->given || scan->source->type == SOURCE_ID_LIST) return false;
  if (query->words_n > 0) { /* a text search needs the word index, which is named "*" */
    bytes_append_string(name, "*");
    if (!store_find_index(store, scan->collection, slice_of_bytes(name), &declared)) return true;
    name->n = 0;
    if (scan->source->type == SOURCE_WORDS) return false;
  }
  if (query->conditions_n == 0) choose_field_of_alternative(scan, &fields);
  if (fields.n == 0) choose_index_fields(scan, &fields);
  if (fields.n == 0 || scan_used_index_on(scan, &fields)) return false;
  for (size_t i = 0; i < fields.n; i++) {
    if (i > 0) bytes_append_string(name, ",");
    append_path(name, fields.paths[i]);
  }
  return index_member_is_valid(slice_of_bytes(name)) &&
         !store_find_index(store, scan->collection, slice_of_bytes(name), &declared);
}

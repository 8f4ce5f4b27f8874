/* The best index for a list starts with the fields that are filtered by equality. After them come the sort
 * keys, or one field that is filtered by a range. */
#include "query/advice.h"

#include "query/element_filter.h"

struct fields {
  const struct json_path *paths[INDEX_FIELDS_MAX];
  size_t n;
  bool is_caseless;       /* the index needs its caseless tree */
  struct json_path array; /* storage for a path that choose_array_field() has composed */
  struct json_step steps[JSON_DEPTH_MAX];
};

static bool has_field(const struct fields *fields, const struct json_path *path) {
  for (size_t i = 0; i < fields->n; i++)
    if (json_path_equal(fields->paths[i], path)) return true;
  return false;
}

/* Commas separate the fields of an index, so a field with a comma in its name is left out. Returns false
 * if the field is left out. */
static bool add_field(struct fields *fields, const struct json_path *path) {
  for (size_t i = 0; i < path->n; i++)
    if (memchr(path->steps[i].name.at, ',', path->steps[i].name.n) != NULL) return false;
  if (fields->n < INDEX_FIELDS_MAX && !has_field(fields, path)) fields->paths[fields->n++] = path;
  return has_field(fields, path);
}

/* Appends a path in dotted form, or as a JSON pointer if the dotted form would be misread. */
static void append_path(struct bytes *out, const struct json_path *path) {
  bool is_pointer = false;
  for (size_t i = 0; i < path->n; i++) {
    const struct slice name = path->steps[i].name;
    if (name.n == 0 || name.at[0] == '/' || (i == 0 && slice_is(name, "*")) ||
        memchr(name.at, '.', name.n) != NULL || query_field_has_direction(name))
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

static bool names_values(const struct condition *c) {
  return condition_is(c, OPERATOR_EQ) || (c->op == OPERATOR_EXISTS && c->is_negated) ||
         (c->op == OPERATOR_NOT_NULL && c->is_negated);
}

/* Returns the first condition from `c` on that an index on a field other than the id could answer. */
static const struct condition *next_indexable(const struct condition *c) {
  while (c != NULL && (!condition_is_on_value(c) || condition_is_on_id(c))) c = c->next;
  return c;
}

/* ---- Conditions on elements ---- */

static bool is_on_elements(const struct condition *c) {
  return !c->is_negated && (c->op == OPERATOR_ANY || c->rest.n > 0);
}

/* Returns the field of a built index whose elements serve the condition, or NULL. */
static const struct json_path *find_indexed_array(const struct plan *plan, const struct condition *c) {
  for (const struct field_index *index = plan->indexes; index < plan->indexes + plan->indexes_n; index++)
    if (field_of_elements(index->fields, index->fields_n) == 0 && elements_serve_condition(index->fields, c))
      return index->fields;
  return NULL;
}

/* Continues the first n steps of fields->array to each test in `c`, until an index on that path would serve
 * `whole`. Returns false if none would. */
static bool compose_array_field(struct fields *fields, size_t n, const struct condition *c,
                                const struct condition *whole, bool needs_equality) {
  if (c->is_negated || n + c->field.n >= JSON_DEPTH_MAX) return false;
  for (size_t i = 0; i < c->field.n; i++) fields->steps[n++] = c->field.steps[i];
  if (c->op == OPERATOR_ANY) fields->steps[n++] = (struct json_step){slice_of("*"), SIZE_MAX};
  if (c->filters != NULL) { /* of a choice, the first alternative is enough: one path must serve all */
    for (c = c->filters->conditions; c != NULL; c = c->next)
      if (compose_array_field(fields, n, c, whole, needs_equality)) return true;
    return false;
  }
  fields->array = (struct json_path){fields->steps, n};
  if (field_wildcard_steps(fields->array).n == 1) fields->array.n--; /* tags serves more than tags.* does */
  return (c->op == OPERATOR_EQ || !needs_equality) && elements_serve_condition(&fields->array, whole);
}

/* Adds the first field of an index for a condition on elements, if there is one. */
static void choose_array_field(const struct plan *plan, const struct condition *c, bool needs_equality,
                               struct fields *fields) {
  if (fields->n > 0 || !is_on_elements(c) || !compose_array_field(fields, 0, c, c, needs_equality)) return;
  const struct json_path *indexed = find_indexed_array(plan, c);
  const bool is_same_array = indexed != NULL && field_wildcard_steps(*indexed).n == 1;
  add_field(fields, is_same_array ? indexed : &fields->array);
}

/* ---- Choosing the fields ---- */

/* Returns how many of the sort keys an index should have after `fields`, which are on elements if there are
 * any. */
static size_t count_useful_keys(const struct scan *scan, const struct fields *fields) {
  const struct query *query = &scan->selection->query;
  if (query->has_match) return 0;                    /* its matches come in no order */
  if (query->is_caseless && fields->n > 0) return 0; /* the caseless tree has no elements */
  size_t n = 0;
  while (n < query->keys_n && !(scan->plan.has_text_ids && query_key_is_id(query, n))) n++;
  return n;
}

static void choose_index_fields(const struct scan *scan, struct fields *fields) {
  const struct query *query = &scan->selection->query;
  const struct condition *first = next_indexable(query_conditions(query)), *c;
  const struct json_path *paths = query->paths.paths, *range = NULL;
  for (c = first; c != NULL && fields->n == 0; c = next_indexable(c->next))
    if (condition_is(c, OPERATOR_CONTAINS) && field_may_be_array(scan, c)) add_field(fields, &c->field);
  for (c = query_conditions(query); c != NULL; c = c->next) choose_array_field(&scan->plan, c, true, fields);
  const size_t keys_n = count_useful_keys(scan, fields);
  for (c = first; c != NULL; c = next_indexable(c->next))
    if (names_values(c)) add_field(fields, &c->field);
  for (c = first; c != NULL; c = next_indexable(c->next)) {
    if (has_field(fields, &c->field) || ranges_of_condition(c) == 0) continue;
    if (range == NULL || (keys_n > 0 && json_path_equal(&c->field, &paths[query->keys[0].path])))
      range = &c->field;
  }
  /* Counting the matches reads every candidate, unless the index also covers the range filter. */
  const bool counts = scan->plan.count != NULL;
  if (range == NULL && fields->n == 0 && (counts || keys_n == 0)) {
    for (c = query_conditions(query); c != NULL; c = c->next)
      choose_array_field(&scan->plan, c, false, fields);
    if (fields->n > 0) return;
  }
  if (range != NULL && (counts || keys_n == 0)) {
    add_field(fields, range);
    if (keys_n == 0 || !json_path_equal(range, &paths[query->keys[0].path])) return;
  }
  for (size_t i = 0; i < keys_n; i++) add_field(fields, &paths[query->keys[i].path]);
  fields->is_caseless = query->is_caseless && keys_n > 0;
}

/* Says whether indexes can serve a filter, and which index is missing. */
struct need {
  bool is_possible;
  const struct condition *unindexed; /* the first condition that lacks an index; NULL if none does */
};

static struct need need_of_condition(const struct condition *, const struct plan *);

/* One condition with a source is enough for a filter. */
static struct need need_of_filter(const struct filter *filter, const struct plan *plan) {
  struct need least = {0};
  for (const struct condition *c = filter->conditions; c != NULL; c = c->next) {
    const struct need need = need_of_condition(c, plan);
    if (need.is_possible && (!least.is_possible || need.unindexed == NULL)) least = need;
  }
  return least;
}

/* A choice needs a source for each of its alternatives. */
static struct need need_of_condition(const struct condition *c, const struct plan *plan) {
  struct need all = {.is_possible = true};
  if (c->op == OPERATOR_OR) {
    for (const struct filter *filter = c->filters; filter != NULL && all.is_possible; filter = filter->next) {
      const struct need need = need_of_filter(filter, plan);
      all = (struct need){need.is_possible, all.unindexed != NULL ? all.unindexed : need.unindexed};
    }
    return all;
  }
  if (condition_narrows_ids(c) || (condition_is_on_id(c) && condition_is(c, OPERATOR_EQ))) return all;
  if (is_on_elements(c)) {
    struct fields unused;
    if (find_indexed_array(plan, c) != NULL) return all;
    return (struct need){compose_array_field(&unused, 0, c, c, false), c};
  }
  if (!condition_is_on_value(c) || (c->is_negated && !names_values(c)) ||
      (c->op != OPERATOR_CONTAINS && ranges_of_condition(c) == 0))
    return (struct need){0};
  for (size_t i = 0; i < plan->indexes_n; i++)
    if (json_path_equal(&plan->indexes[i].fields[0], &c->field)) return all;
  return (struct need){true, c};
}

/* Chooses the first field of an alternative that has no index, if indexes can serve all alternatives. */
static void choose_field_of_alternative(const struct scan *scan, struct fields *fields) {
  const struct filter *filter = scan->selection->query.filter;
  for (const struct condition *c = filter->conditions; c != NULL; c = c->next)
    if (condition_is_on_value(c) || is_on_elements(c)) return;
  const struct need need = need_of_filter(filter, &scan->plan);
  if (!need.is_possible || need.unindexed == NULL) return;
  if (!is_on_elements(need.unindexed)) add_field(fields, &need.unindexed->field);
  choose_array_field(&scan->plan, need.unindexed, true, fields);
  choose_array_field(&scan->plan, need.unindexed, false, fields);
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

/* Chooses an index whose keys would have given the groups (query/group_walk.h): the fields of all filters, of
 * the groups, and of min or max. Returns false if there is none. */
static bool choose_group_fields(const struct scan *scan, struct fields *fields) {
  enum { MATCHES_MIN = 100 };
  const struct query *query = &scan->selection->query;
  const struct grouping *g = scan->selection->grouping;
  const struct json_path *range = NULL, *extreme;
  if (g == NULL || scan->given < MATCHES_MIN || scan->has_group_source || scan->has_grouped_array ||
      (scan->source->type != SOURCE_COLLECTION && scan->source->type != SOURCE_INDEX) || query->words_n > 0 ||
      !grouping_has_indexable_totals(g, &extreme))
    return false;
  for (const struct condition *c = query_conditions(query); c != NULL; c = c->next) {
    if (!condition_is_on_value(c) || ranges_of_condition(c) == 0 || c->op == OPERATOR_EQ_CASELESS ||
        c->op == OPERATOR_EQ_CONTAINER || c->op == OPERATOR_STARTS_WITH)
      return false;
    if (!names_values(c) && (range == NULL || json_path_equal(range, &c->field)))
      range = &c->field;
    else if (!names_values(c) || !add_field(fields, &c->field))
      return false;
  }
  if (range != NULL && !add_field(fields, range)) return false;
  bool varies_within_groups = range != NULL;
  for (size_t i = 0; i < g->fields_n; i++) {
    const struct json_path *field = grouping_plain_field(g, i);
    if (field == NULL || !add_field(fields, field)) return false;
    if (range != NULL && json_path_equal(range, field)) varies_within_groups = false;
  }
  if (extreme == NULL || (g->fields_n == 0 && range != NULL && json_path_equal(range, extreme))) return true;
  return !varies_within_groups && !has_field(fields, extreme) && add_field(fields, extreme);
}

enum advice advise_index(const struct scan *scan, const struct store *store, struct bytes *name) {
  const struct query *query = &scan->selection->query;
  struct fields fields = {0};
  struct store_index declared;
  const uint64_t needed = scan->given - smaller_of(scan->given, scan->plan.goal.offset);
  const bool is_for_groups = choose_group_fields(scan, &fields);
  if (!is_for_groups) fields.n = 0;
  if ((!is_for_groups && scan->examined <= 2 * needed) || scan->source->type == SOURCE_ID_LIST)
    return ADVICE_NONE;
  if (query->words_n > 0 && !query->has_match) { /* a text search needs the word index, which is named "*" */
    bytes_append_string(name, "*");
    if (!store_find_index(store, scan->collection, slice_of_bytes(name), &declared)) return ADVICE_INDEX;
    name->n = 0;
    if (scan->source->type == SOURCE_WORDS) return ADVICE_NONE;
  }
  if (query->filter != NULL) choose_field_of_alternative(scan, &fields);
  if (fields.n == 0) choose_index_fields(scan, &fields);
  if (fields.n == 0 || (!is_for_groups && scan_used_index_on(scan, &fields))) return ADVICE_NONE;
  for (size_t i = 0; i < fields.n; i++) {
    if (i > 0) bytes_append_string(name, ",");
    append_path(name, fields.paths[i]);
  }
  if (!index_member_is_valid(slice_of_bytes(name))) return ADVICE_NONE;
  const bool is_declared = store_find_index(store, scan->collection, slice_of_bytes(name), &declared);
  if (fields.is_caseless && !(is_declared && declared.has_caseless_order)) return ADVICE_CASELESS_INDEX;
  return is_declared ? ADVICE_NONE : ADVICE_INDEX;
}

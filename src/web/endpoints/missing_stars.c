#include "endpoints/missing_stars.h"

#include "api/call.h"
#include "endpoints/strict/paths.h"
#include "filter/stars.h"
#include "search/declaration.h"
#include "store/field_index.h"

enum {
  SAMPLE_DOCUMENTS_MAX = 100,
  DOCUMENT_UNITS = 128,
  SAMPLE_UNITS = 256 * 1024, /* for all paths together, since this work cannot pause */
};

struct sample {
  const struct exchange *x;
  struct slice collection;
  struct bytes *out;
  size_t budget;
};

/* Returns the steps before which a * finds a value in one of the first documents, or 0. */
static uint64_t find_missing_stars(struct sample *s, const struct json_path *path) {
  const struct store *store = replica_store(s->x->replica);
  const uint64_t possible = path_possible_stars(path);
  struct json_values values = {0};
  struct slice after = {0};
  uint64_t stars = 0;
  for (size_t i = 0; i < SAMPLE_DOCUMENTS_MAX && possible != 0 && stars == 0 && s->budget > 0; i++) {
    const struct store_record *document = store_after(store, s->collection, after);
    if (document == NULL) break;
    after = store_record_id(document);
    budget_spend(&s->budget, DOCUMENT_UNITS);
    json_values_begin(&values, *path, store_record_body(document), false);
    values.implied_stars = possible;
    if (json_values_next(&values, &s->budget) == JSON_VALUES_NEXT) stars = json_values_used_stars(&values);
  }
  json_values_close(&values);
  return stars;
}

/* Returns true if it has appended the warning. */
static bool warn_of_path(struct sample *s, const struct json_path *path) {
  const uint64_t stars = find_missing_stars(s, path);
  if (stars == 0) return false;
  struct bytes text = {0};
  bytes_append_string(&text, "The path ");
  path_append_with_stars(path, 0, &text);
  bytes_append_string(&text, " finds nothing where it leads through an array. For the elements, write ");
  path_append_with_stars(path, stars, &text);
  bytes_append_string(&text, ".");
  field_string(s->out, "warning", slice_of_bytes(&text));
  bytes_close(&text);
  return true;
}

static bool warn_of_filter(struct sample *s, const struct filter *filter, struct json_path path) {
  const size_t before = path.n;
  for (; filter != NULL; filter = filter->next) {
    for (const struct condition *c = filter->conditions; c != NULL; c = c->next) {
      path.n = before;
      if (path.n + c->field.n >= JSON_DEPTH_MAX) continue;
      for (size_t i = 0; i < c->field.n; i++) path.steps[path.n++] = c->field.steps[i];
      if (c->field.n > 0 && warn_of_path(s, &path)) return true;
      if (c->op == OPERATOR_ANY) path.steps[path.n++] = (struct json_step){slice_of("*"), SIZE_MAX};
      if (warn_of_filter(s, c->filters, path)) return true;
    }
  }
  return false;
}

static bool warn_of_field(struct sample *s, const struct json_paths *paths, struct query_field field) {
  const struct json_path *path = &paths->paths[field.path];
  return warn_of_path(s, &(struct json_path){path->steps, path->n + field.rest.n});
}

size_t warn_of_selection(const struct exchange *x, struct slice collection, const struct selection *selection,
                         struct bytes *out) {
  const struct query *query = &selection->query;
  const struct grouping *grouping = selection->grouping;
  struct sample s = {x, collection, out, SAMPLE_UNITS};
  struct json_step steps[JSON_DEPTH_MAX];
  bool has_warned = warn_of_filter(&s, query->filter, (struct json_path){steps, 0});
  for (size_t i = 0; i < query->searched_n && !has_warned; i++)
    has_warned = warn_of_field(&s, &query->paths, query->searched[i]);
  for (size_t i = 0; grouping != NULL && i < grouping->columns_n && !has_warned; i++)
    if (grouping->columns[i].kind != COLUMN_COUNT)
      has_warned = warn_of_field(&s, &grouping->paths, grouping->columns[i].field);
  return SAMPLE_UNITS - s.budget;
}

/* Returns true if it has warned of a field that a strict schema lacks. It waits for no compilation. */
static bool warn_by_schema(const struct sample *s, declared_paths_check *fit, struct slice declared) {
  struct strict_schema strict = {0};
  struct error error;
  const enum schema_result result = paths_check_declared(&strict, s->x, s->collection, fit, declared, &error);
  strict_schema_close(&strict);
  if (result == SCHEMA_INVALID) field_text(s->out, "warning", error.detail);
  return result == SCHEMA_INVALID;
}

void warn_of_index(const struct exchange *x, struct slice collection, struct slice name, struct bytes *out) {
  struct sample s = {x, collection, out, SAMPLE_UNITS};
  struct slice fields[INDEX_FIELDS_MAX];
  struct json_paths paths = {0};
  if (warn_by_schema(&s, paths_fit_index, name)) return;
  for (size_t i = 0, n = index_name_fields(name, fields); i < n; i++)
    if (json_paths_add(&paths, fields[i]) == NULL && warn_of_path(&s, &paths.paths[paths.n - 1])) break;
  json_paths_close(&paths);
}

void warn_of_search(const struct exchange *x, struct slice collection, struct slice text, struct bytes *out) {
  struct sample s = {x, collection, out, SAMPLE_UNITS};
  struct search_declaration declaration;
  struct bytes fault = {0};
  if (warn_by_schema(&s, paths_fit_search, text)) return;
  const bool is_valid = search_declaration_parse(&declaration, text, &fault);
  for (size_t i = 0; is_valid && i < declaration.paths.n; i++)
    if (warn_of_field(&s, &declaration.paths, (struct query_field){i, declaration.rests[i]})) break;
  search_declaration_close(&declaration);
  bytes_close(&fault);
}

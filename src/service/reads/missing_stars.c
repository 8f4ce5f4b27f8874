#include "reads/missing_stars.h"

#include "api/call.h"
#include "query/array_paths.h"
#include "search/declaration.h"
#include "store/field_index.h"
#include "tables/paths.h"

enum {
  NAME_BYTES_MIN = 4,  /* shorter names all resemble each other */
  NAME_BYTES_MAX = 40, /* the limit of nearest_word() */
};

struct sample {
  const struct exchange *x;
  struct slice collection;
  struct bytes *warning;
  size_t budget;
};

static void describe_missing_stars(const struct json_path *path, uint64_t stars, struct bytes *out) {
  bytes_append_string(out, "The path ");
  json_path_append(path, 0, out);
  bytes_append_string(out, " finds nothing where it leads through an array. For the elements, write ");
  json_path_append(path, stars, out);
  bytes_append_string(out, ".");
}

/* Returns true if it has appended the warning. */
static bool warn_of_path(struct sample *s, const struct json_path *path) {
  const uint64_t stars =
      store_find_missing_stars(replica_store(s->x->replica), s->collection, path, &s->budget);
  if (stars != 0) describe_missing_stars(path, stars, s->warning);
  return stars != 0;
}

/* Appends the name of a field of the object that `name` is likely a misspelling of, if there is one. */
static void append_similar_name(struct sample *s, struct slice object, const char *name, struct bytes *out) {
  struct slice quoted, value;
  if (json_type(object) != JSON_OBJECT || object.n > s->budget) return;
  budget_spend(&s->budget, object.n);
  for (struct json_cursor fields = json_open(object);
       s->budget > 0 && json_next_member(&fields, &quoted, &value); out->n = 0) {
    if (quoted.n > NAME_BYTES_MAX) continue;
    json_decode(quoted, out);
    const char *other = bytes_text(out);
    budget_spend(&s->budget, out->n * strlen(name));
    if (slice_equal_caseless(slice_of(other), slice_of(name)) || nearest_word(name, &other, 1) != NULL)
      return;
  }
}

/* A field that the first documents lack may just be rare. So this warns only if they have a similar one. */
static bool warn_of_spelling(struct sample *s, const struct json_path *path) {
  const struct slice last = path->steps[path->n - 1].name;
  if (last.n < NAME_BYTES_MIN || last.n > NAME_BYTES_MAX) return false;
  char name[NAME_BYTES_MAX + 1] = {0};
  memcpy(name, last.at, last.n);
  struct json_values values = {0};
  struct bytes similar = {0};
  struct slice after = {0};
  bool is_found = false;
  for (size_t i = 0; i < ARRAY_PATHS_DOCUMENTS_MAX && !is_found && s->budget > 0; i++) {
    const struct store_record *document = store_after(replica_store(s->x->replica), s->collection, after);
    if (document == NULL) break;
    after = store_record_id(document);
    budget_spend(&s->budget, ARRAY_PATHS_DOCUMENT_UNITS);
    json_values_begin(&values, *path, store_record_body(document), false);
    is_found = json_values_next(&values, &s->budget) == JSON_VALUES_NEXT;
    if (is_found || similar.n > 0 || s->budget == 0) continue;
    /* Look for a similar name in the field's parent. A later document may still have the field itself. */
    json_values_begin(&values, (struct json_path){path->steps, path->n - 1}, store_record_body(document),
                      false);
    if (json_values_next(&values, &s->budget) == JSON_VALUES_NEXT)
      append_similar_name(s, values.value, name, &similar);
  }
  const bool warns = !is_found && similar.n > 0;
  if (warns) {
    bytes_append_string(s->warning, "The first documents lack the field ");
    json_path_append(path, 0, s->warning);
    bytes_printf(s->warning, ". Did you mean %s instead of %s?", bytes_text(&similar), name);
  }
  json_values_close(&values);
  bytes_close(&similar);
  return warns;
}

/* Returns true if it has warned of a field that a strict schema lacks. It waits for no compilation. */
static bool warn_by_schema(const struct sample *s, declared_paths_check *fit, struct slice declared) {
  struct strict_schema strict = {0};
  struct error error;
  const enum schema_result result = paths_check_declared(&strict, s->x, s->collection, fit, declared, &error);
  strict_schema_close(&strict);
  if (result == SCHEMA_INVALID) bytes_append_string(s->warning, error.detail);
  return result == SCHEMA_INVALID;
}

static void warn_of_declared(struct sample *s, const struct json_path *paths, size_t n) {
  for (size_t i = 0; i < n; i++)
    if (warn_of_path(s, &paths[i])) return;
  for (size_t i = 0; i < n; i++)
    if (paths[i].n > 0 && warn_of_spelling(s, &paths[i])) return;
}

/* Appends the field to an open object, unless the warning is empty. Releases the warning. */
static void write_warning_field(struct bytes *out, struct bytes *warning) {
  if (warning->n > 0) field_string(out, "warning", slice_of_bytes(warning));
  bytes_close(warning);
}

void warn_of_index(const struct exchange *x, struct slice collection, struct slice name, struct bytes *out) {
  struct bytes warning = {0};
  struct sample s = {x, collection, &warning, ARRAY_PATHS_UNITS};
  struct slice fields[INDEX_FIELDS_MAX];
  struct json_paths paths = {0};
  for (size_t i = 0, n = index_name_fields(name, fields); i < n; i++) json_paths_add(&paths, fields[i]);
  if (!warn_by_schema(&s, paths_fit_index, name)) warn_of_declared(&s, paths.paths, paths.n);
  write_warning_field(out, &warning);
  json_paths_close(&paths);
}

/* Returns the number of paths. They point into the declaration, which the caller closes. */
static size_t paths_of_search(struct search_declaration *declaration, struct slice text,
                              struct json_path paths[SEARCH_FIELDS_MAX]) {
  struct bytes fault = {0};
  const size_t n = search_declaration_parse(declaration, text, &fault) ? declaration->paths.n : 0;
  for (size_t i = 0; i < n; i++) paths[i] = path_joined(&declaration->paths.paths[i], declaration->rests[i]);
  bytes_close(&fault);
  return n;
}

void warn_of_search(const struct exchange *x, struct slice collection, struct slice text, struct bytes *out) {
  struct bytes warning = {0};
  struct sample s = {x, collection, &warning, ARRAY_PATHS_UNITS};
  struct search_declaration declaration;
  struct json_path paths[SEARCH_FIELDS_MAX] = {{0}};
  const size_t n = paths_of_search(&declaration, text, paths);
  if (!warn_by_schema(&s, paths_fit_search, text)) warn_of_declared(&s, paths, n);
  write_warning_field(out, &warning);
  search_declaration_close(&declaration);
}

/* Tells whether one of the paths is `path` with these stars. */
static bool has_starred_path(const struct json_path *paths, size_t n, const struct json_path *path,
                             uint64_t stars) {
  struct bytes wanted = {0}, other = {0};
  json_path_append(path, stars, &wanted);
  bool is_found = false;
  for (size_t i = 0; i < n && !is_found; i++) {
    other.n = 0;
    json_path_append(&paths[i], 0, &other);
    is_found = slice_equal(slice_of_bytes(&wanted), slice_of_bytes(&other));
  }
  bytes_close(&wanted);
  bytes_close(&other);
  return is_found;
}

bool search_reaches_elements(const struct exchange *x, struct slice collection, struct slice text,
                             struct error *error) {
  struct search_declaration declaration;
  struct json_path paths[SEARCH_FIELDS_MAX] = {{0}};
  const size_t n = paths_of_search(&declaration, text, paths);
  struct bytes fault = {0};
  size_t budget = ARRAY_PATHS_UNITS;
  for (size_t i = 0; i < n && fault.n == 0; i++) {
    const uint64_t stars =
        store_find_missing_stars(replica_store(x->replica), collection, &paths[i], &budget);
    /* A field that is an object in some documents, and an array in others, needs both paths. */
    if (stars != 0 && !has_starred_path(paths, n, &paths[i], stars))
      describe_missing_stars(&paths[i], stars, &fault);
  }
  const bool reaches = fault.n == 0 || error_set(error, PROBLEM_INVALID_SEARCH, "%s", bytes_text(&fault));
  bytes_close(&fault);
  search_declaration_close(&declaration);
  return reaches;
}

#include "reads/unfinished.h"

#include "base/array.h"
#include "reads/derived_paths.h"
#include "reads/expansion.h"
#include "schema/changed_paths.h"
#include "search/declaration.h"
#include "tables/paths.h"

struct filling_check {
  const struct exchange *x;
  struct slice collection, filling;
  ARRAY_OF(struct json_step) steps; /* from the document to the current condition's field */
  struct error *error;
};

/* A path without steps stands for all fields. */
static bool check_path(const struct filling_check *f, struct json_path path) {
  if (path.n > 0 && slice_is(path.steps[0].name, "id")) return true;
  f->x->call->units += f->filling.n;
  if (!changed_paths_affect(f->filling, path)) return true;
  const char *quote = path.n > 0 ? "\"" : "";
  return error_set(
      f->error, PROBLEM_FIELD_BEING_FILLED,
      "The table %.*s is still filling %s%s%s in its old documents, so the result could be wrong. Try "
      "again when it has finished. If the backfill was interrupted, declare the schema again with "
      "existing=fill, or remove the schema if there is no room for that.",
      (int)f->collection.n, f->collection.at, quote, path.n > 0 ? PATH_TEXT(path) : "fields that q searches",
      quote);
}

static bool check_field(const struct filling_check *f, const struct json_paths *paths,
                        struct query_field field) {
  return check_path(f, path_joined(&paths->paths[field.path], field.rest));
}

static bool check_steps(const struct filling_check *f) {
  return f->steps.n == 0 || check_path(f, (struct json_path){f->steps.at, f->steps.n});
}

static bool check_filter(struct filling_check *f, const struct filter *filter) {
  const uint32_t outer_n = f->steps.n;
  for (; filter != NULL; filter = filter->next) {
    /* An `any` without conditions still needs an element. */
    if (filter->conditions == NULL && !check_steps(f)) return false;
    for (const struct condition *c = filter->conditions; c != NULL; c = c->next) {
      for (size_t i = 0; i < c->field.n; i++) *ARRAY_PUSH(f->steps) = c->field.steps[i];
      if (c->op == OPERATOR_ANY) *ARRAY_PUSH(f->steps) = (struct json_step){slice_of("*"), SIZE_MAX};
      const bool passes = c->filters != NULL ? check_filter(f, c->filters) : check_steps(f);
      if (!passes) return false;
      f->steps.n = outer_n;

      if (c->op != OPERATOR_FIELDS) continue;
      for (size_t i = 0; i < c->other.field.n; i++) *ARRAY_PUSH(f->steps) = c->other.field.steps[i];
      if (!check_steps(f)) return false;
      f->steps.n = outer_n;
    }
  }
  return true;
}

/* A ranked search reads the fields of its declaration. */
static bool check_match(const struct filling_check *f) {
  const struct store_record *stored = store_search_declaration(replica_store(f->x->replica), f->collection);
  if (stored == NULL) return true;
  struct search_declaration search;
  struct bytes fault = {0};
  const bool is_valid = search_declaration_parse(&search, store_record_body(stored), &fault);
  bool passes = true;
  for (size_t i = 0; is_valid && i < search.paths.n && passes; i++)
    passes = check_field(f, &search.paths, (struct query_field){i, search.rests[i]});
  search_declaration_close(&search);
  bytes_close(&fault);
  return passes;
}

/* Returns false if filling this path of the table can neither add, change nor remove a string. */
static bool may_change_strings(const struct schema *schema, struct json_path path) {
  const struct field_type *parent = schema_document_type(schema), *values = parent;
  for (size_t i = 0; i < path.n; i++) {
    parent = values;
    values = field_type_of_step(schema, parent, &path.steps[i], true);
  }
  /* A removed or renamed field has no type. Times are converted, and containers may hold anything. */
  if (values->kinds == 0 || (values->kinds & (KIND_TIME | KIND_DATE | KIND_ARRAY | KIND_OBJECT)) != 0)
    return true;
  if ((values->kinds & KIND_TEXT) == 0) return false;

  /* Other strings stay as they are, so only the default matters. */
  struct bytes defaults = {0}, name = {0};
  struct slice value;
  bytes_append_slice(&name, path.steps[path.n - 1].name);
  const bool gets_no_string = field_type_append_new_object(schema, parent, &defaults) &&
                              json_member(slice_of_bytes(&defaults), bytes_text(&name), &value) &&
                              json_type(value) != JSON_STRING;
  bytes_close(&defaults);
  bytes_close(&name);
  return !gets_no_string;
}

static bool filling_keeps_strings(const struct path_check *p, struct slice filling) {
  struct bytes pointer = {0};
  bool keeps = true;
  struct json_cursor cursor = json_open(filling);
  for (struct slice quoted; keeps && json_next_element(&cursor, &quoted); pointer.n = 0) {
    struct json_paths paths = {0};
    json_decode(quoted, &pointer);
    keeps = json_paths_add(&paths, slice_of_bytes(&pointer)) == NULL &&
            !may_change_strings(p->schema, paths.paths[0]);
    json_paths_close(&paths);
  }
  bytes_close(&pointer);
  return keeps;
}

/* Without `search`, q reads all strings of a document, and nothing else. */
static bool check_all_strings(const struct filling_check *f) {
  struct strict_schema strict = {0};
  struct error ignored;
  const enum schema_result result =
      paths_check_declared(&strict, f->x, f->collection, filling_keeps_strings, f->filling, &ignored);
  const bool keeps_strings = result == SCHEMA_VALID && strict.held.schema != NULL;
  strict_schema_close(&strict);
  return keeps_strings || check_path(f, (struct json_path){0});
}

static bool check_query(struct filling_check *f, const struct query *q) {
  if (!check_filter(f, q->filter)) return false;
  for (size_t i = 0; i < q->keys_n; i++)
    if (q->keys[i].derived.n == 0 && !check_path(f, q->paths.paths[q->keys[i].path])) return false;
  for (size_t i = 0; i < q->searched_n; i++)
    if (!check_field(f, &q->paths, q->searched[i])) return false;
  if (q->words_n > 0 && q->searched_n == 0 && !check_all_strings(f)) return false;
  return !q->has_match || check_match(f);
}

bool list_check_filling(const struct list_parameters *listing, const struct exchange *x,
                        struct slice collection, struct error *error) {
  const struct store_record *stored = store_schema(replica_store(x->replica), collection);
  if (stored == NULL) return true;
  struct filling_check f = {.x = x,
                            .collection = collection,
                            .filling = stored_schema_parse(store_record_body(stored)).filling,
                            .error = error};
  if (f.filling.n == 0) return true;
  const struct grouping *grouping = listing->selection.grouping;
  const struct expansions *expansions = listing->expansions;
  /* `fields` is not checked: it shows the documents as they are stored, like a plain read. */
  bool passes = check_query(&f, &listing->selection.query);
  for (size_t i = 0; passes && grouping != NULL && i < grouping->columns_n; i++)
    if (grouping->columns[i].kind != COLUMN_COUNT)
      passes = check_field(&f, &grouping->paths, grouping->columns[i].field);
  for (size_t i = 0; passes && expansions != NULL && i < expansions->n; i++)
    passes = check_field(&f, &expansions->paths, expansions->all[i].field);
  FOR_EACH_USE (use, listing->part) passes = passes && check_path(&f, use->path);
  free(f.steps.at);
  return passes;
}

bool unfinished_allows_field(const struct exchange *x, struct slice collection, struct slice field,
                             struct error *error) {
  const struct store_record *stored = store_schema(replica_store(x->replica), collection);
  struct filling_check f = {.x = x, .collection = collection, .error = error};
  /* A write stands behind the newest schema in the log, but reads the applied documents. */
  const struct slice schemas[] = {stored != NULL ? store_record_body(stored) : (struct slice){0},
                                  x->route->responder != BY_READER
                                      ? replica_newest_schema(x->replica, collection).body
                                      : (struct slice){0}};
  bool passes = true;
  for (size_t i = 0; i < sizeof schemas / sizeof *schemas && passes; i++) {
    f.filling = stored_schema_parse(schemas[i]).filling;
    if (f.filling.n == 0) continue;
    struct json_paths paths = {0};
    passes = json_paths_add(&paths, field) != NULL || check_path(&f, paths.paths[0]);
    json_paths_close(&paths);
  }
  return passes;
}

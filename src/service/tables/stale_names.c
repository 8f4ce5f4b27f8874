#include "tables/stale_names.h"

#include "store/old_names.h"
#include "tables/computation.h"

enum { NAME_UNITS = 64 }; /* cost of looking a name up, as bytes of JSON parsed */

struct name_check {
  const struct exchange *x;
  struct slice collection;
  uint64_t since;
  struct error *error;
};

uint64_t names_index_of(const struct exchange *x, uint64_t arrival_index) {
  const uint64_t since = x->call->fields_since;
  return since == 0 ? arrival_index : smaller_of(since, arrival_index);
}

uint64_t known_names_index(const struct exchange *x, uint64_t since) {
  const uint64_t known_since = store_old_names_since(replica_store(x->replica));
  return since > known_since ? since : known_since;
}

void names_skip_unknown_time(struct exchange *x) {
  if (x->call->fields_since == 0) return;
  const uint64_t known_since = store_old_names_of_collection_since(replica_store(x->replica), x->collection);
  if (x->call->fields_since < known_since) x->call->fields_since = known_since;
}

static const struct store *store_of(const struct name_check *c) {
  return replica_store(c->x->replica);
}

static bool check_history(const struct name_check *c) {
  return store_knows_old_names_after(store_of(c), c->collection, c->since) ||
         error_set(c->error, PROBLEM_SCHEMA_REPLACED,
                   "The schema of %.*s was replaced after this request began, and this node cannot tell "
                   "whether a field was renamed. Read the schema, and repeat the request with its names.",
                   (int)c->collection.n, c->collection.at);
}

static bool is_stale(const struct name_check *c, struct slice name) {
  c->x->call->units += NAME_UNITS;
  return store_has_old_name_after(store_of(c), c->collection, name, c->since);
}

static bool refuse(const struct name_check *c, struct slice name) {
  enum { SHOWN_BYTES_MAX = 200 };
  return error_set(c->error, PROBLEM_SCHEMA_REPLACED,
                   "The field \"%.*s\" of %.*s was renamed or removed after this request began. Read the "
                   "schema, and repeat the request with the names that it has now.",
                   (int)smaller_of(name.n, SHOWN_BYTES_MAX), name.at, (int)c->collection.n, c->collection.at);
}

static bool check_name(const struct name_check *c, struct slice name) {
  return !is_stale(c, name) || refuse(c, name);
}

/* ---- Queries ---- */

static bool check_paths(const struct name_check *c, const struct json_paths *paths) {
  for (size_t i = 0; i < paths->n; i++)
    if (paths->paths[i].n > 0 && !check_name(c, paths->paths[i].steps[0].name)) return false;
  return true;
}

bool query_keeps_its_names(const struct exchange *x, struct slice collection, const struct query *query,
                           uint64_t since, struct error *error) {
  const struct name_check c = {x, collection, since, error};
  if (!store_may_have_old_names_after(store_of(&c), since)) return true;
  return check_paths(&c, &query->paths) && check_paths(&c, &query->fields) && check_history(&c);
}

/* ---- Patches and documents ---- */

static bool has_field(struct slice object, struct slice quoted) {
  struct slice name, value;
  for (struct json_cursor rest = json_open(object); json_next_member(&rest, &name, &value);)
    if (json_strings_equal(name, quoted)) return true;
  return false;
}

/* Checks the fields of `object` that `among` has too. */
static bool check_fields(const struct name_check *c, struct slice object, struct slice among) {
  struct bytes name = {0};
  struct slice quoted, value;
  bool passes = true;
  if (json_type(object) != JSON_OBJECT) return true;
  c->x->call->units += object.n;
  for (struct json_cursor rest = json_open(object); passes && json_next_member(&rest, &quoted, &value);) {
    name.n = 0;
    json_decode(quoted, &name);
    if (is_stale(c, slice_of_bytes(&name)) && has_field(among, quoted))
      passes = refuse(c, slice_of_bytes(&name));
  }
  bytes_close(&name);
  return passes;
}

/* A malformed operation passes, since json/patch.h reports it. */
static bool check_pointer(const struct name_check *c, struct slice operation, const char *field) {
  struct bytes pointer = {0}, name = {0};
  struct slice quoted;
  if (!json_member(operation, field, &quoted) || json_type(quoted) != JSON_STRING) return true;
  json_decode(quoted, &pointer);
  struct slice rest = slice_of_bytes(&pointer);
  bool passes = true;
  if (rest.n > 0 && pointer_is_valid(rest)) {
    pointer_next_token(&rest, &name);
    passes = check_name(c, slice_of_bytes(&name));
  }
  bytes_close(&pointer);
  bytes_close(&name);
  return passes;
}

static bool check_expressions(const struct name_check *c, struct slice patch) {
  struct read_paths paths = {0};
  c->x->call->units += read_paths_of_patch(&paths, patch, c->x->api->secret);
  bool passes = true;
  for (size_t i = 0; i < paths.all.n && passes; i++) passes = check_name(c, paths.all.at[i].steps[0].name);
  read_paths_close(&paths);
  return passes;
}

static bool check_operations(const struct name_check *c, struct slice patch) {
  struct slice operation;
  if (json_type(patch) != JSON_ARRAY) return true;
  c->x->call->units += patch.n;
  for (struct json_cursor rest = json_open(patch); json_next_element(&rest, &operation);) {
    if (json_type(operation) != JSON_OBJECT) continue;
    if (!check_pointer(c, operation, "path") || !check_pointer(c, operation, "from")) return false;
  }
  return check_expressions(c, patch);
}

bool patch_keeps_its_names(const struct exchange *x, struct slice collection, enum json_patch_kind kind,
                           struct slice patch, uint64_t since, struct error *error) {
  const struct name_check c = {x, collection, since, error};
  if (!store_may_have_old_names_after(store_of(&c), since)) return true;
  const bool passes = kind == JSON_MERGE_PATCH ? check_fields(&c, patch, patch) : check_operations(&c, patch);
  return passes && check_history(&c);
}

bool document_keeps_its_names(const struct exchange *x, struct slice collection, struct slice sent,
                              struct slice stored, uint64_t since, struct error *error) {
  const struct name_check c = {x, collection, since, error};
  if (!store_may_have_old_names_after(store_of(&c), since)) return true;
  return check_fields(&c, sent, stored) && check_history(&c);
}

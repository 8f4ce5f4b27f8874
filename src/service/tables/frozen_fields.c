#include "tables/frozen_fields.h"

#include "base/array.h"
#include "schema/changed_paths.h"
#include "store/field_index.h"
#include "store/references.h"
#include "store/unique.h"

enum { INDEX_UNITS = 128 }; /* cost of parsing the fields of an index, as bytes of JSON parsed */

/* Why a field is frozen, or what else it takes part in. */
enum { IS_RENAMED = 1, IS_UNIQUE = 2, IS_REFERENCE = 4, IS_BESIDE_UNIQUE = 8 };

struct frozen_field {
  struct bytes name; /* top-level, as the table has it now; owned */
  unsigned reasons;
  struct slice values[2]; /* in two documents; empty if missing */
};

struct frozen_fields {
  const struct exchange *x;
  struct slice collection;
  const struct schema *schema;
  ARRAY_OF(struct frozen_field) all; /* the renamed fields come first */
};

/* ---- Finding the fields ---- */

static struct frozen_field *find_field(const struct frozen_fields *f, struct slice name) {
  for (uint32_t i = 0; i < f->all.n; i++)
    if (slice_equal(slice_of_bytes(&f->all.at[i].name), name)) return &f->all.at[i];
  return NULL;
}

static void add_field(struct frozen_fields *f, struct slice name, unsigned reasons) {
  if (find_field(f, name) != NULL) return;
  struct frozen_field field = {.reasons = reasons};
  bytes_append_slice(&field.name, name);
  *ARRAY_PUSH(f->all) = field;
}

/* Adds the reason to the path's top-level field, under either of its names. Returns false if that field is
 * not being renamed. */
static bool add_reason(const struct frozen_fields *f, struct json_path path, unsigned reason) {
  struct old_name old;
  const struct slice name = path.steps[0].name;
  struct frozen_field *field =
      find_field(f, schema_find_old_name(f->schema, name, &old) ? old.new_name : name);
  if (field == NULL || (field->reasons & IS_RENAMED) == 0) return false;
  field->reasons |= reason;
  return true;
}

static void add_unique_index(struct frozen_fields *f, struct slice name) {
  struct slice fields[INDEX_FIELDS_MAX];
  struct json_paths paths = {0};
  bool has_renamed_field = false;
  for (size_t i = 0, n = index_name_fields(name, fields); i < n; i++)
    if (json_paths_add(&paths, fields[i]) == NULL && add_reason(f, paths.paths[paths.n - 1], IS_UNIQUE))
      has_renamed_field = true;
  for (size_t i = 0; i < paths.n && has_renamed_field; i++)
    add_field(f, paths.paths[i].steps[0].name, IS_BESIDE_UNIQUE);
  json_paths_close(&paths);
  f->x->call->units += INDEX_UNITS;
}

/* Returns false, with nothing to close, if no field is frozen. */
static bool find_frozen_fields(struct frozen_fields *f, const struct exchange *x, struct slice collection,
                               const struct schema *schema) {
  *f = (struct frozen_fields){.x = x, .collection = collection, .schema = schema};
  /* A read only shows a transaction's own writes. Their commit is refused. */
  if (schema == NULL || schema_old_names_count(schema) == 0 || x->route->responder == BY_READER) return false;
  const struct slice filling =
      stored_schema_parse(replica_newest_schema(x->replica, collection).body).filling;
  /* The old name of a rename that has ended long ago is not among the paths. */
  for (size_t i = 0; filling.n > 0 && i < schema_old_names_count(schema); i++) {
    const struct old_name old = schema_old_name_at(schema, i);
    struct json_step step = {old.name, SIZE_MAX};
    x->call->units += filling.n;
    if (old.is_renamed && changed_paths_affect(filling, (struct json_path){&step, 1}))
      add_field(f, old.new_name, IS_RENAMED);
  }
  if (f->all.n == 0) return false;

  const struct store *store = replica_store(x->replica);
  struct store_index index;
  for (size_t i = 0; store_collection_index_at(store, collection, i, &index); i++) {
    const struct store_unique unique = store_find_unique(store, collection, index.member);
    if (unique.enforced != UNIQUE_NONE || unique.checking != UNIQUE_NONE) add_unique_index(f, index.member);
  }
  const struct reference_list references = references_from(replica_newest_references(x->replica), collection);
  for (size_t i = 0; i < references.n; i++) add_reason(f, references.at[i]->path, IS_REFERENCE);
  return true;
}

static void close_fields(struct frozen_fields *f) {
  for (uint32_t i = 0; i < f->all.n; i++) bytes_close(&f->all.at[i].name);
  free(f->all.at);
}

bool has_frozen_fields(const struct exchange *x, struct slice collection, const struct schema *schema) {
  struct frozen_fields f;
  if (!find_frozen_fields(&f, x, collection, schema)) return false;
  close_fields(&f);
  return true;
}

/* ---- Judging writes ---- */

static void read_values(const struct frozen_fields *f, struct slice document, size_t which) {
  struct bytes name = {0};
  struct slice quoted, value;
  for (struct json_cursor rest = json_open(document); json_next_member(&rest, &quoted, &value); name.n = 0) {
    json_decode(quoted, &name);
    struct frozen_field *field = find_field(f, slice_of_bytes(&name));
    if (field != NULL) field->values[which] = value;
  }
  bytes_close(&name);
  f->x->call->units += document.n;
}

#define UNTIL_FINISHED                                                                                       \
  "Try again when it has finished. If the backfill was interrupted, declare the schema again with "          \
  "existing=fill."

static bool refuse_value(const struct frozen_fields *f, struct frozen_field *field, struct error *error) {
  return error_set(error, PROBLEM_FIELD_BEING_FILLED,
                   "The table %.*s is still renaming a field %s \"%.200s\", so no write can set that "
                   "field. " UNTIL_FINISHED,
                   (int)f->collection.n, f->collection.at,
                   (field->reasons & IS_RENAMED) != 0 ? "to" : "that shares a unique index with",
                   bytes_text(&field->name));
}

/* Refuses a document that has a value other than null in a field with one of these reasons. */
static bool require_no_values(const struct exchange *x, struct slice collection, const struct schema *schema,
                              struct slice document, unsigned reasons, struct error *error) {
  struct frozen_fields f;
  if (!find_frozen_fields(&f, x, collection, schema)) return true;
  bool is_allowed = true;
  read_values(&f, document, 0);
  for (uint32_t i = 0; i < f.all.n && is_allowed; i++) {
    struct frozen_field *field = &f.all.at[i];
    if ((field->reasons & reasons) != 0 && field->values[0].n > 0 && !slice_is(field->values[0], "null"))
      is_allowed = refuse_value(&f, field, error);
  }
  close_fields(&f);
  return is_allowed;
}

bool frozen_fields_allow_replacement(const struct exchange *x, struct slice collection,
                                     const struct schema *schema, struct error *error) {
  struct frozen_fields f;
  if (!find_frozen_fields(&f, x, collection, schema)) return true;
  error_set(error, PROBLEM_FIELD_BEING_FILLED,
            "The table %.*s is still renaming a field to \"%.200s\", and replacing a document could lose "
            "that value; patches of other fields work. " UNTIL_FINISHED,
            (int)collection.n, collection.at, bytes_text(&f.all.at[0].name));
  close_fields(&f);
  return false;
}

bool frozen_fields_allow_patch(const struct exchange *x, struct slice collection, const struct schema *schema,
                               struct slice before, struct slice after, struct error *error) {
  struct frozen_fields f;
  if (!find_frozen_fields(&f, x, collection, schema)) return true;
  bool is_allowed = true;
  read_values(&f, before, 0);
  read_values(&f, after, 1);
  for (uint32_t i = 0; i < f.all.n && is_allowed; i++)
    if (!slice_equal(f.all.at[i].values[0], f.all.at[i].values[1]))
      is_allowed = refuse_value(&f, &f.all.at[i], error);
  close_fields(&f);
  return is_allowed;
}

bool frozen_fields_allow_creation(const struct exchange *x, struct slice collection,
                                  const struct schema *schema, struct slice sent, struct slice completed,
                                  struct error *error) {
  return require_no_values(x, collection, schema, sent, IS_RENAMED, error) &&
         require_no_values(x, collection, schema, completed, IS_UNIQUE | IS_REFERENCE, error);
}

bool frozen_fields_allow_restore(const struct exchange *x, struct slice collection,
                                 const struct schema *schema, struct slice completed, struct error *error) {
  return require_no_values(x, collection, schema, completed, IS_UNIQUE, error);
}

#include "cmd/restore/identity.h"

#include "base/memory.h"
#include "declare/declarations.h"
#include "filter/query.h"
#include "schema/migration.h"
#include "schema/times.h"
#include "store/field_index.h"

/* ---- Choosing the fields ---- */

/* The backup and the cluster mostly declare the same fields. The first declaration counts. */
static void add_field(struct identity *identity, struct slice path, struct slice name, int comparison) {
  for (size_t i = 0; i < identity->paths.n; i++)
    if (slice_is(name, identity->fields[i].name)) return;
  if (identity->paths.n == JSON_PATHS_MAX) return;

  const char *fault = json_paths_add(&identity->paths, path);
  if (fault != NULL) return;
  identity->fields[identity->paths.n - 1] =
      (struct identity_field){.name = memory_strndup(name.at, name.n), .comparison = comparison};
}

/* Returns the quoted name of the first field with this value of "x-timestamp", or an empty slice. */
static struct slice find_timestamp(struct slice schema, const char *quoted_kind) {
  struct slice name, rules;
  for (struct json_cursor rest = json_open(schema_properties(schema));
       json_next_member(&rest, &name, &rules);)
    if (slice_is(field_of(rules, "x-timestamp"), quoted_kind)) return name;
  return (struct slice){0};
}

void identity_add_creation_time(struct identity *identity, struct slice schema) {
  struct slice quoted = find_timestamp(schema, "\"created\"");
  /* A table that came from SQL has a default of now instead. */
  if (quoted.n == 0) quoted = find_timestamp(schema, "\"default\"");
  if (quoted.n == 0) return;

  struct bytes name = {0}, pointer = {0};
  json_decode(quoted, &name);
  pointer_append_token(&pointer, slice_of_bytes(&name));
  add_field(identity, slice_of_bytes(&pointer), slice_of_bytes(&name), COMPARE_AS_TIME);
  bytes_close(&name);
  bytes_close(&pointer);
}

void identity_add_unique_index(struct identity *identity, struct slice name, enum uniqueness kind) {
  struct slice fields[INDEX_FIELDS_MAX];
  const size_t n = index_name_fields(name, fields);
  for (size_t i = 0; i < n; i++)
    add_field(identity, fields[i], fields[i],
              uniqueness_ignores_case(kind) ? COMPARE_CASELESS : COMPARE_EXACTLY);
}

void identity_follow_table(struct identity *identity, struct slice schema) {
  assert(identity->table == NULL);
  struct schema *table = schema_new_extended_table(schema);
  const bool is_valid = schema_compile(table, &(size_t){SIZE_MAX}) == SCHEMA_VALID;
  if (is_valid && schema_old_names_count(table) > 0)
    identity->table = table;
  else
    schema_release(table);
}

/* ---- Comparing ---- */

/* A backup from before the table was declared may have a time in another form. */
static bool are_equal_times(struct slice a, struct slice b) {
  char first[TIME_BYTES + 1], second[TIME_BYTES + 1];
  const bool are_times = time_convert(a, first) > 0 && time_convert(b, second) > 0;
  return are_times && memcmp(first, second, TIME_BYTES) == 0;
}

static bool are_equal(const struct identity_field *field, struct slice a, struct slice b) {
  if (slice_equal(a, b)) return true;
  const bool are_strings = json_type(a) == JSON_STRING && json_type(b) == JSON_STRING;
  if (!are_strings || field->comparison == COMPARE_EXACTLY) return schemas_are_equal(a, b);

  struct bytes first = {0}, second = {0};
  json_decode(a, &first);
  json_decode(b, &second);
  if (field->comparison == COMPARE_CASELESS) {
    search_fold(&first, 0);
    search_fold(&second, 0);
  }
  const struct slice x = slice_of_bytes(&first), y = slice_of_bytes(&second);
  const bool is_equal = slice_equal(x, y) || (field->comparison == COMPARE_AS_TIME && are_equal_times(x, y));
  bytes_close(&first);
  bytes_close(&second);
  return is_equal;
}

static void find_values(const struct identity *identity, struct slice row, struct json_finder *finder) {
  json_finder_begin(finder, &identity->paths, row);
  while (!json_finder_step(finder, &(size_t){UINT32_MAX})) continue;
}

uint64_t identity_compare(const struct identity *identity, struct slice in_backup, struct slice in_cluster) {
  struct migration migration = {0};
  if (identity->table != NULL) {
    migration_begin(&migration, identity->table, in_backup, NULL, NULL);
    const bool is_migrated = migration_step(&migration, &(size_t){SIZE_MAX}) == SCHEMA_VALID;
    if (is_migrated && migration.text.n > 0) in_backup = slice_of_bytes(&migration.text);
  }

  struct json_finder old, present;
  find_values(identity, in_backup, &old);
  find_values(identity, in_cluster, &present);
  uint64_t differing = 0;
  for (size_t i = 0; i < identity->paths.n; i++) {
    const bool is_in_both = old.found[i].at != NULL && present.found[i].at != NULL;
    if (is_in_both && !are_equal(&identity->fields[i], old.found[i], present.found[i]))
      differing |= (uint64_t)1 << i;
  }
  migration_close(&migration);
  return differing;
}

void identity_close(struct identity *identity) {
  for (size_t i = 0; i < identity->paths.n; i++) free(identity->fields[i].name);
  json_paths_close(&identity->paths);
  schema_release(identity->table);
}

#include "cmd/undo/tables.h"

#include "base/array.h"
#include "schema/completion.h"

#include <assert.h>

enum { COMPLETED_BYTES_MAX = 4000000 }; /* the most that a node's --max-document-bytes allows */

/* A collection's schema from one revision on. A removal counts as a plain schema. */
struct schema_version {
  struct bytes collection; /* owned */
  uint64_t revision;
  enum schema_kind kind;
  struct schema *schema; /* a reference, which is compiled on first use; NULL for a plain schema */
  bool knows_updated;
  struct completed_document empty; /* the document {} after an undo, which shows the `updated` fields */
  struct slice updated[SCHEMA_TIMESTAMPS_MAX]; /* their quoted names; they point into `empty` */
  size_t updated_n;
};

struct undo_tables {
  ARRAY_OF(struct schema_version) versions; /* sorted by collection and revision */
  struct schema_validator *validator;       /* owned */
  uint8_t seed[JSON_SEED_BYTES];
};

/* ---- The schemas ---- */

static bool is_after(const struct schema_version *version, struct slice collection, uint64_t revision) {
  const int order = slice_compare(slice_of_bytes(&version->collection), collection);
  return order > 0 || (order == 0 && version->revision > revision);
}

static size_t position_after(const struct undo_tables *tables, struct slice collection, uint64_t revision) {
  return FIRST_WHERE(i, 0, tables->versions.n, is_after(&tables->versions.at[i], collection, revision));
}

static void add_version(void *argument, struct slice collection, uint64_t revision, struct slice text) {
  struct undo_tables *tables = argument;
  const size_t at = position_after(tables, collection, revision);
  const bool is_known = position_after(tables, collection, revision - 1) < at;
  if (is_known) return;

  const struct stored_schema stored = stored_schema_parse(text);
  struct schema_version version = {.revision = revision, .kind = SCHEMA_PLAIN};
  struct json_error error;
  bytes_append_slice(&version.collection, collection);
  if (stored.kind != SCHEMA_PLAIN && json_check(stored.json, tables->seed, &error)) {
    version.kind = stored.kind;
    version.schema =
        stored.kind == SCHEMA_TABLE ? schema_new_table(stored.json) : schema_new_strict(stored.json);
  }
  ARRAY_RESERVE(tables->versions, tables->versions.n + 1);
  struct schema_version *place = &tables->versions.at[at];
  memmove(place + 1, place, (tables->versions.n - at) * sizeof *place);
  *place = version;
  tables->versions.n++;
}

struct undo_tables *undo_tables_new(struct past *past, uint64_t since, const uint8_t *seed) {
  struct undo_tables *tables = memory_zalloc(sizeof *tables);
  memcpy(tables->seed, seed, sizeof tables->seed);
  tables->validator = schema_validator_new(seed);
  past_visit_schemas(past, since, (struct past_schema_visitor){add_version, tables});
  return tables;
}

void undo_tables_add_schema(struct undo_tables *tables, const struct store_record *schema) {
  if (schema != NULL)
    add_version(tables, store_record_id(schema), schema->revision, store_record_body(schema));
}

void undo_tables_free(struct undo_tables *tables) {
  if (tables == NULL) return;
  schema_validator_free(tables->validator);
  for (size_t i = 0; i < tables->versions.n; i++) {
    struct schema_version *version = &tables->versions.at[i];
    bytes_close(&version->collection);
    bytes_close(&version->empty.text);
    schema_release(version->schema);
  }
  ARRAY_CLOSE(tables->versions);
  free(tables);
}

/* ---- Completing ---- */

/* Returns false if the document stays as it is. The leader decides later whether it fits the schema. */
static bool complete(const struct undo_tables *tables, struct schema *schema, enum timestamp_rule timestamps,
                     struct slice document, struct completed_document *completed) {
  const struct completion completion = {
      .timestamps = timestamps, .bytes_max = COMPLETED_BYTES_MAX, .check = CHECK_NOTHING};
  if (schema_compile(schema, &(size_t){SIZE_MAX}) != SCHEMA_VALID) return false;
  schema_validator_begin_completing(tables->validator, schema, json_trim(document), &completion);
  return schema_validator_step(tables->validator, &(size_t){SIZE_MAX}) == SCHEMA_VALID &&
         schema_validator_take_completed(tables->validator, completed);
}

/* The `updated` fields are those that get the clock's time in an undo. */
static void find_updated_fields(const struct undo_tables *tables, struct schema_version *table) {
  table->knows_updated = true;
  if (!complete(tables, table->schema, TIMESTAMPS_SET_UPDATED, slice_of("{}"), &table->empty)) return;
  const struct slice text = slice_of_bytes(&table->empty.text);
  struct slice name, value;
  for (struct json_cursor fields = json_open(text); json_next_member(&fields, &name, &value);)
    for (size_t i = 0; i < table->empty.clock_offsets_n; i++)
      if (text.at + table->empty.clock_offsets[i] == value.at + 1) table->updated[table->updated_n++] = name;
  assert(table->updated_n == table->empty.clock_offsets_n);
}

/* Removes a field with one of its commas. All other bytes stay, so adding and removing it changes nothing. */
static void remove_field(struct bytes *document, struct slice quoted) {
  const struct slice text = slice_of_bytes(document);
  struct json_cursor fields = json_open(json_trim(text));
  struct slice name, value;
  for (bool is_first = true; json_next_member(&fields, &name, &value); is_first = false) {
    if (!json_strings_equal(name, quoted)) continue;
    size_t begin = (size_t)(name.at - text.at), end = (size_t)(value.at + value.n - text.at);
    if (!is_first) {
      while (text.at[begin] != ',') begin--;
    } else if (json_next_member(&fields, &name, &value)) {
      while (text.at[end - 1] != ',') end++;
    }
    memmove(document->data + begin, document->data + end, text.n - end);
    document->n -= end - begin;
    return;
  }
}

/* A bug in version 0.1.0 could store other documents, and a replay has stubs. */
static bool is_json_object(const struct undo_tables *tables, struct slice text) {
  struct json_error error;
  return json_check(text, tables->seed, &error) && json_type(json_trim(text)) == JSON_OBJECT;
}

struct store_record *undo_tables_complete(struct undo_tables *tables, struct store_record *record) {
  if (record == NULL) return NULL;
  if (tables == NULL) return store_record_ref(record);
  const struct slice collection = store_record_collection(record), body = store_record_body(record);
  const size_t end = position_after(tables, collection, UINT64_MAX);
  const bool has_schemas = position_after(tables, collection, 0) < end;
  if (!has_schemas) return store_record_ref(record);
  struct schema_version *newest = &tables->versions.at[end - 1];
  const bool may_change = newest->kind == SCHEMA_TABLE || newest->revision > record->revision;
  if (!may_change || !is_json_object(tables, body)) return store_record_ref(record);

  /* Apply the later tables. A strict schema fills nothing, but today's converts the times that an undo
   * writes. */
  struct bytes text = {0};
  bytes_append_slice(&text, body);
  for (size_t i = position_after(tables, collection, record->revision); i < end; i++) {
    const struct schema_version *version = &tables->versions.at[i];
    const bool applies =
        version->kind == SCHEMA_TABLE || (version->kind == SCHEMA_STRICT && version == newest);
    struct completed_document completed = {0};
    if (!applies || !complete(tables, version->schema, TIMESTAMPS_KEEP, slice_of_bytes(&text), &completed))
      continue;
    bytes_close(&text);
    text = completed.text;
  }

  /* Leave out the times that the leader will set. */
  if (newest->kind == SCHEMA_TABLE && !newest->knows_updated) find_updated_fields(tables, newest);
  for (size_t i = 0; i < newest->updated_n; i++) remove_field(&text, newest->updated[i]);

  struct store_record *result = slice_equal(slice_of_bytes(&text), body)
                                    ? store_record_ref(record)
                                    : store_record_with_body(record, slice_of_bytes(&text));
  bytes_close(&text);
  return result;
}

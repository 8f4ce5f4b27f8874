#include "cmd/undo/tables.h"

#include "base/array.h"
#include "cmd/undo/fields.h"
#include "cmd/undo/interim.h"
#include "schema/completion.h"
#include "schema/migration.h"

#include <assert.h>

/* A collection's schema from one revision on. A removal counts as a plain schema. */
struct schema_version {
  struct bytes collection; /* owned */
  uint64_t revision;
  struct bytes json; /* owned */
  enum schema_kind kind;
  struct schema *schema;     /* a reference, which is compiled on first use; NULL for a removal */
  uint64_t noted_first;      /* of an interim schema: the first revision that its undo has taken back */
  uint64_t taken_back_first; /* if an undo has taken this schema back: likewise; otherwise 0 */
  bool is_unfinished;        /* the next version ends its filling */
  bool has_formats;
  bool knows_updated;
  struct completed_document empty; /* the document {} after an undo, which shows the `updated` fields */
  struct slice updated[SCHEMA_TIMESTAMPS_MAX]; /* their quoted names; they point into `empty` */
  size_t updated_n;
};

struct undo_tables {
  ARRAY_OF(struct schema_version) versions; /* sorted by collection and revision */
  struct schema_validator *validator;       /* owned */
  undo_reversals reversals;                 /* those that are taken back; not owned */
  ARRAY_OF(struct undo_removed_field) removed_fields;
  ARRAY_OF(struct undo_cut_version) cut_versions;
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

/* Returns today's schema of the collection, which may be a removal, or NULL if it has had none. */
static struct schema_version *newest_version(const struct undo_tables *tables, struct slice collection) {
  const size_t end = position_after(tables, collection, UINT64_MAX);
  return position_after(tables, collection, 0) < end ? &tables->versions.at[end - 1] : NULL;
}

enum schema_kind undo_tables_kind(const struct undo_tables *tables, struct slice collection) {
  const struct schema_version *newest = newest_version(tables, collection);
  return newest != NULL ? newest->kind : SCHEMA_PLAIN;
}

bool undo_tables_lack_formats(const struct undo_tables *tables, struct slice collection) {
  const struct schema_version *newest = newest_version(tables, collection);
  return newest != NULL && newest->kind == SCHEMA_TABLE && !newest->has_formats;
}

const struct undo_reversal *undo_tables_reversal(const struct undo_tables *tables, struct slice collection) {
  return tables != NULL ? undo_reversals_find(&tables->reversals, collection) : NULL;
}

static void add_version(void *argument, struct slice collection, uint64_t revision, struct slice text) {
  struct undo_tables *tables = argument;
  const size_t at = position_after(tables, collection, revision);
  const bool is_known = position_after(tables, collection, revision - 1) < at;
  const struct undo_reversal *reversal = undo_tables_reversal(tables, collection);
  if (is_known || (reversal != NULL && revision > reversal->since)) return;

  const struct stored_schema stored = stored_schema_parse(text);
  struct schema_version version = {.revision = revision, .kind = SCHEMA_PLAIN};
  struct json_error error;
  bytes_append_slice(&version.collection, collection);
  if (text.n > 0 && json_check(stored.json, tables->seed, &error)) {
    version.kind = stored.kind;
    version.has_formats = stored.has_formats;
    bytes_append_slice(&version.json, json_trim(stored.json));
    version.is_unfinished = stored.filling.n > 0;
    version.noted_first = interim_first_revision(json_trim(stored.json));
    version.schema = schema_new_stored(stored);
  }
  ARRAY_RESERVE(tables->versions, tables->versions.n + 1);
  struct schema_version *place = &tables->versions.at[at];
  memmove(place + 1, place, (tables->versions.n - at) * sizeof *place);
  *place = version;
  tables->versions.n++;
}

/* An undo that counts again has declared schemas since it made its reversals, and they may move names. */
static void add_logged_version(void *argument, struct slice collection, uint64_t revision,
                               struct slice text) {
  struct undo_tables *tables = argument;
  struct undo_reversal *reversal = undo_reversals_find(&tables->reversals, collection);
  if (reversal != NULL && revision > undo_reversal_at(reversal, UINT64_MAX)->revision)
    undo_reversal_add(reversal, revision, text, false);
  add_version(tables, collection, revision, text);
}

/* The newest undo comes first, since an undo that is taken back takes back nothing. */
static void mark_taken_back_schemas(struct undo_tables *tables) {
  for (size_t i = tables->versions.n; i-- > 0;) {
    struct schema_version *interim = &tables->versions.at[i];
    if (interim->noted_first == 0 || interim->taken_back_first != 0) continue;
    const size_t first =
        position_after(tables, slice_of_bytes(&interim->collection), interim->noted_first - 1);
    for (size_t k = first; k <= i; k++) tables->versions.at[k].taken_back_first = interim->noted_first;
  }
}

struct undo_tables *undo_tables_new(struct past *past, uint64_t since, const undo_reversals *reversals,
                                    const uint8_t *seed) {
  struct undo_tables *tables = memory_zalloc(sizeof *tables);
  memcpy(tables->seed, seed, sizeof tables->seed);
  tables->validator = schema_validator_new(seed);
  for (size_t i = 0; i < reversals->n; i++)
    if (reversals->at[i]->is_taken_back) *ARRAY_PUSH(tables->reversals) = reversals->at[i];
  past_visit_schemas(past, since, (struct past_schema_visitor){add_logged_version, tables});
  mark_taken_back_schemas(tables);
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
    bytes_close(&version->json);
    bytes_close(&version->empty.text);
    schema_release(version->schema);
  }
  ARRAY_CLOSE(tables->versions);
  ARRAY_CLOSE(tables->reversals);
  ARRAY_CLOSE(tables->removed_fields);
  for (size_t i = 0; i < tables->cut_versions.n; i++) free(tables->cut_versions.at[i].id);
  ARRAY_CLOSE(tables->cut_versions);
  free(tables);
}

/* ---- Completing ---- */

/* Returns false if the document stays as it is. The leader decides later whether it fits the schema. */
static bool complete(const struct undo_tables *tables, struct schema *schema, enum timestamp_rule timestamps,
                     struct slice document, struct completed_document *completed) {
  const struct completion completion = {
      .timestamps = timestamps, .bytes_max = COMPLETED_BYTES_MAX, .check = CHECK_NOTHING, .is_stored = true};
  if (schema_compile(schema, &(size_t){SIZE_MAX}) != SCHEMA_VALID) return false;
  schema_validator_begin_completing(tables->validator, schema, json_trim(document), &completion);
  return schema_validator_step(tables->validator, &(size_t){SIZE_MAX}) == SCHEMA_VALID &&
         schema_validator_take_completed(tables->validator, completed);
}

/* Returns true if the undo brings the field's old values back. No interim schema sets such a timestamp. */
static bool is_lost_field(const struct undo_tables *tables, const struct schema_version *table,
                          struct slice quoted) {
  const struct undo_reversal *reversal = undo_tables_reversal(tables, slice_of_bytes(&table->collection));
  struct bytes name = {0};
  json_decode(quoted, &name);
  const bool is_lost = reversal != NULL && field_names_have(&reversal->lost, slice_of_bytes(&name));
  bytes_close(&name);
  return is_lost;
}

/* Finds the names of a table's `updated` fields, once. The schema does not list them, so this completes the
 * document {} as the leader would for an undo, and takes the fields that get the clock's time. */
static void find_updated_fields(const struct undo_tables *tables, struct schema_version *table) {
  if (table->kind != SCHEMA_TABLE || table->knows_updated) return;
  table->knows_updated = true;
  if (!complete(tables, table->schema, TIMESTAMPS_SET_UPDATED, slice_of("{}"), &table->empty)) return;
  const struct slice text = slice_of_bytes(&table->empty.text);
  struct slice name, value;
  for (struct json_cursor fields = json_open(text); json_next_member(&fields, &name, &value);) {
    const char *behind_quote = value.at + 1;
    for (size_t i = 0; i < table->empty.clock_offsets_n; i++)
      if (text.at + table->empty.clock_offsets[i] == behind_quote && !is_lost_field(tables, table, name))
        table->updated[table->updated_n++] = name;
  }
  assert(table->updated_n <= table->empty.clock_offsets_n);
}

bool undo_tables_has_updated(const struct undo_tables *tables, struct slice collection) {
  struct schema_version *newest = newest_version(tables, collection);
  if (newest == NULL) return false;
  find_updated_fields(tables, newest);
  return newest->updated_n > 0;
}

/* Removes the field with that quoted name from `object`, which is the document's text or a part of it. All
 * other bytes stay, so adding and removing a field changes nothing. */
static void remove_field(struct bytes *document, struct slice object, struct slice quoted) {
  const struct slice text = slice_of_bytes(document);
  struct json_cursor fields = json_open(json_trim(object));
  struct slice name, value;
  for (bool is_first = true; json_next_member(&fields, &name, &value); is_first = false) {
    if (!json_strings_equal(name, quoted)) continue;
    size_t begin = (size_t)(name.at - text.at), end = (size_t)(value.at + value.n - text.at);
    /* One comma goes too: the one before the field, or for the first field the one behind it, if any. */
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

/* Removes and renames fields as a table says, adds its defaults, and converts its times. No timestamp is
 * invented. */
static void apply_schema(const struct undo_tables *tables, struct schema *schema, struct bytes *text) {
  struct completed_document completed = {0};
  if (!complete(tables, schema, TIMESTAMPS_KEEP, slice_of_bytes(text), &completed)) return;
  bytes_close(text);
  *text = completed.text;
}

/* Returns the record's body, with the old names if its schema is taken back. The caller closes the result. */
static struct bytes copy_body(const struct undo_tables *tables, const struct store_record *record) {
  const struct undo_reversal *reversal = undo_tables_reversal(tables, store_record_collection(record));
  struct bytes text = {0};
  if (reversal != NULL)
    undo_reversal_append_document(reversal, record, &text);
  else
    bytes_append_slice(&text, store_record_body(record));
  return text;
}

/* Removes and renames fields as a table says. */
static void apply_names(const struct schema_version *version, struct bytes *text) {
  if (version->kind != SCHEMA_TABLE || schema_compile(version->schema, &(size_t){SIZE_MAX}) != SCHEMA_VALID ||
      schema_old_names_count(version->schema) == 0)
    return;
  struct migration migration = {0};
  migration_begin(&migration, version->schema, json_trim(slice_of_bytes(text)), NULL, NULL);
  if (migration_step(&migration, &(size_t){SIZE_MAX}) == SCHEMA_VALID && migration.text.n > 0) {
    text->n = 0;
    bytes_append_slice(text, slice_of_bytes(&migration.text));
  }
  migration_close(&migration);
}

static bool has_field(struct slice object, struct slice quoted) {
  struct slice name, value;
  for (struct json_cursor fields = json_open(json_trim(object)); json_next_member(&fields, &name, &value);)
    if (json_strings_equal(name, quoted)) return true;
  return false;
}

/* `text` is `own` with defaults. If the table renames a field to a name that the document has too, a mere
 * default under one of the two names gives way to the document's own value. */
static void drop_colliding_defaults(const struct schema_version *version, struct slice own,
                                    struct bytes *text) {
  if (version->kind != SCHEMA_TABLE || schema_compile(version->schema, &(size_t){SIZE_MAX}) != SCHEMA_VALID)
    return;
  struct bytes names[2] = {0};
  for (size_t i = 0; i < schema_old_names_count(version->schema); i++) {
    const struct old_name old = schema_old_name_at(version->schema, i);
    if (!old.is_renamed) continue;
    names[0].n = names[1].n = 0;
    name_quote(old.name, &names[0]);
    name_quote(old.new_name, &names[1]);
    const bool owns_old = has_field(own, slice_of_bytes(&names[0]));
    if (owns_old != has_field(own, slice_of_bytes(&names[1])))
      remove_field(text, slice_of_bytes(text), slice_of_bytes(&names[owns_old ? 1 : 0]));
  }
  bytes_close(&names[0]);
  bytes_close(&names[1]);
}

static bool lists_field(const struct schema_version *version, struct slice name) {
  return version->kind >= SCHEMA_STRICT &&
         schema_compile(version->schema, &(size_t){SIZE_MAX}) == SCHEMA_VALID &&
         field_type_lists_field(version->schema, schema_document_type(version->schema), name);
}

/* Returns an empty slice if the field is missing or null. */
static struct slice value_of(struct slice object, struct slice name) {
  struct bytes quoted = {0};
  name_quote(name, &quoted);
  const struct slice value = find_rule(json_trim(object), slice_of_bytes(&quoted));
  bytes_close(&quoted);
  return value.n > 0 && json_type(value) != JSON_NULL ? value : (struct slice){0};
}

static bool knows_removed_field(const struct undo_tables *tables, struct slice collection,
                                struct slice name) {
  for (size_t i = 0; i < tables->removed_fields.n; i++) {
    const struct undo_removed_field *field = &tables->removed_fields.at[i];
    if (slice_equal(field->collection, collection) && slice_equal(field->name, name)) return true;
  }
  return false;
}

/* Notes the values that a table removes from a document, if today's schema has their field again. A user who
 * goes back to before the removal expects them, unless the mistake has left them as they were in `next`. */
static void note_removed_fields(struct undo_tables *tables, const struct schema_version *table,
                                struct slice document, struct slice next) {
  if (table->kind != SCHEMA_TABLE || schema_compile(table->schema, &(size_t){SIZE_MAX}) != SCHEMA_VALID)
    return;
  const struct slice collection = slice_of_bytes(&table->collection);
  for (size_t i = 0; i < schema_old_names_count(table->schema); i++) {
    const struct old_name old = schema_old_name_at(table->schema, i);
    const struct schema_version *newest = newest_version(tables, collection);
    if (old.is_renamed || !lists_field(newest, old.name)) continue;
    const struct slice value = value_of(document, old.name), next_value = value_of(next, old.name);
    if (value.n == 0 || (next_value.n > 0 && fields_are_equal(value, next_value))) continue;
    if (knows_removed_field(tables, collection, old.name)) continue;

    /* The field is back once the filling of its new table has ended. */
    const struct schema_version *again = table;
    while (again < newest && (again->is_unfinished || !lists_field(again, old.name))) again++;
    *ARRAY_PUSH(tables->removed_fields) =
        (struct undo_removed_field){collection, old.name, table->revision - 1, again->revision, 0};
  }
}

/* Returns true if one of the versions from `first` to before `end` removes or renames a field. */
static bool have_old_names(const struct undo_tables *tables, size_t first, size_t end) {
  for (size_t i = first; i < end; i++) {
    const struct schema_version *version = &tables->versions.at[i];
    if (version->kind == SCHEMA_TABLE &&
        schema_compile(version->schema, &(size_t){SIZE_MAX}) == SCHEMA_VALID &&
        schema_old_names_count(version->schema) > 0)
      return true;
  }
  return false;
}

void undo_tables_note_lost_values(struct undo_tables *tables, const struct store_record *old,
                                  const struct store_record *next) {
  if (tables == NULL || old == NULL) return;
  const struct slice collection = store_record_collection(old), none = slice_of("{}");
  const size_t first = position_after(tables, collection, old->revision);
  const size_t end = position_after(tables, collection, UINT64_MAX);
  if (!have_old_names(tables, first, end) || !is_json_object(tables, store_record_body(old))) return;
  if (next != NULL && !is_json_object(tables, store_record_body(next))) next = NULL;

  /* Both versions follow the renames, so that they have a field's name at its removal. */
  struct bytes old_text = copy_body(tables, old);
  struct bytes next_text = next != NULL ? copy_body(tables, next) : (struct bytes){0};
  for (const struct schema_version *table = &tables->versions.at[first]; table < tables->versions.at + end;
       table++) {
    if (old->revision < table->taken_back_first) continue;
    const bool has_next = next != NULL && next->revision < table->revision;
    note_removed_fields(tables, table, slice_of_bytes(&old_text),
                        has_next ? slice_of_bytes(&next_text) : none);
    apply_names(table, &old_text);
    if (has_next) apply_names(table, &next_text);
  }
  bytes_close(&old_text);
  bytes_close(&next_text);
}

/* The undo of a number leaves a schema that was changed again, unless it is the old one once more. */
static bool has_old_schema_again(const struct undo_tables *tables, const struct undo_removed_field *field) {
  const size_t removal = position_after(tables, field->collection, field->since);
  if (removal == position_after(tables, field->collection, 0)) return false;
  const struct schema_version *old = &tables->versions.at[removal - 1];
  const struct schema_version *newest = newest_version(tables, field->collection);
  return old->kind == SCHEMA_TABLE && newest->kind == SCHEMA_TABLE &&
         schemas_are_equal(slice_of_bytes(&old->json), slice_of_bytes(&newest->json));
}

void undo_tables_number_removed_fields(struct undo_tables *tables, struct past *past) {
  for (size_t i = 0; i < tables->removed_fields.n; i++) {
    struct undo_removed_field *field = &tables->removed_fields.at[i];
    if (!has_old_schema_again(tables, field)) {
      /* A schema cannot be taken back past a later one that stays. */
      field->until = newest_version(tables, field->collection)->revision;
      continue;
    }

    /* The number would also take back all else that the same command has done. */
    const uint64_t removal = field->since + 1;
    const struct schema_version *table =
        &tables->versions.at[position_after(tables, field->collection, field->since)];
    if (table->is_unfinished) table++; /* the end of its filling belongs to the same change */
    struct past_request request;
    struct disk_fault ignored;
    if (past_find_request(past, removal, &request, &ignored) == 0 && request.is_whole &&
        !request.may_have_more && request.first == removal && request.last == table->revision &&
        request.first_write == 0 && slice_equal(slice_of_bytes(&request.collections.list), field->collection))
      field->number = removal;
    past_request_close(&request);
  }
}

bool undo_tables_removed_field_at(const struct undo_tables *tables, size_t number,
                                  struct undo_removed_field *field) {
  if (tables == NULL || number >= tables->removed_fields.n) return false;
  *field = tables->removed_fields.at[number];
  return true;
}

/* Like apply_schema(). If that cuts a time, the fields whose values it has changed are added to the JSON
 * object `cut`, which may be empty. `own` has the document's own fields under the table's names. */
static void apply_and_find_cuts(const struct undo_tables *tables, struct schema *schema, struct slice own,
                                struct bytes *text, struct bytes *cut) {
  struct completed_document completed = {0};
  if (!complete(tables, schema, TIMESTAMPS_KEEP, slice_of_bytes(text), &completed)) return;
  struct slice quoted, value;
  for (struct json_cursor rest = json_open(json_trim(own));
       completed.cut_times_n > 0 && json_next_member(&rest, &quoted, &value);) {
    if (slice_equal(value, find_rule(json_trim(slice_of_bytes(&completed.text)), quoted))) continue;
    if (cut->n > 0 && has_field(slice_of_bytes(cut), quoted)) continue;
    const bool is_first = cut->n <= strlen("{}");
    cut->n = is_first ? 0 : cut->n - strlen("}");
    bytes_printf(cut, "%s%.*s:0}", is_first ? "{" : ",", (int)quoted.n, quoted.at);
  }
  bytes_close(text);
  *text = completed.text;
}

/* A version is completed several times, mostly in a row, and needs only one note. */
static void note_cut_version(struct undo_tables *tables, const struct schema_version *table,
                             const struct store_record *record, struct slice fields) {
  const struct slice collection = slice_of_bytes(&table->collection), id = store_record_id(record);
  if (tables->cut_versions.n > 0) {
    const struct undo_cut_version *last = &tables->cut_versions.at[tables->cut_versions.n - 1];
    if (slice_equal(last->collection, collection) && slice_is(id, last->id) &&
        slice_equal(last->fields, fields))
      return;
  }

  char *texts = memory_zalloc(id.n + 1 + fields.n);
  memcpy(texts, id.at, id.n);
  memcpy(texts + id.n + 1, fields.at, fields.n);
  *ARRAY_PUSH(tables->cut_versions) =
      (struct undo_cut_version){collection, texts, {texts + id.n + 1, fields.n}};
}

const struct undo_cut_version *undo_tables_cut_version_at(const struct undo_tables *tables, size_t number) {
  return number < tables->cut_versions.n ? &tables->cut_versions.at[number] : NULL;
}

/* Returns the record's body as the tables that were declared after it would have filled it. The caller closes
 * the result. */
static struct bytes apply_later_schemas(struct undo_tables *tables, const struct store_record *record) {
  const struct slice collection = store_record_collection(record);
  const size_t end = position_after(tables, collection, UINT64_MAX);
  struct bytes text = copy_body(tables, record), own = {0}, cut = {0};
  bytes_append_slice(&own, slice_of_bytes(&text));
  for (size_t i = position_after(tables, collection, record->revision); i < end; i++) {
    const struct schema_version *version = &tables->versions.at[i];
    if (record->revision < version->taken_back_first) continue;
    drop_colliding_defaults(version, slice_of_bytes(&own), &text);
    apply_names(version, &own);
    if (cut.n > 0) apply_names(version, &cut);
    /* A strict schema fills nothing, but today's converts the times that an undo writes. */
    if (version->kind == SCHEMA_TABLE || (version->kind == SCHEMA_STRICT && i == end - 1))
      apply_and_find_cuts(tables, version->schema, slice_of_bytes(&own), &text, &cut);
  }
  if (cut.n > 0) note_cut_version(tables, &tables->versions.at[end - 1], record, slice_of_bytes(&cut));
  bytes_close(&own);
  bytes_close(&cut);
  return text;
}

static void remove_updated_fields(const struct undo_tables *tables, struct schema_version *newest,
                                  struct bytes *text) {
  find_updated_fields(tables, newest);
  for (size_t i = 0; i < newest->updated_n; i++) remove_field(text, slice_of_bytes(text), newest->updated[i]);
}

bool undo_tables_are_older(const struct undo_tables *tables, const struct store_record *record) {
  const struct schema_version *newest = newest_version(tables, store_record_collection(record));
  const struct undo_reversal *reversal = undo_tables_reversal(tables, store_record_collection(record));
  return newest != NULL && newest->revision <= record->revision &&
         (reversal == NULL || undo_reversal_at(reversal, record->revision) == NULL);
}

struct store_record *undo_tables_complete(struct undo_tables *tables, struct store_record *record) {
  if (record == NULL) return NULL;
  if (tables == NULL) return store_record_ref(record);
  /* Only today's `updated`, a schema that is newer than the record, or a reversal can change it. */
  const struct slice body = store_record_body(record);
  struct schema_version *newest = newest_version(tables, store_record_collection(record));
  if (newest == NULL) return store_record_ref(record);
  find_updated_fields(tables, newest);
  const bool is_up_to_date = undo_tables_are_older(tables, record);
  if ((is_up_to_date && newest->updated_n == 0) || !is_json_object(tables, body))
    return store_record_ref(record);

  /* Fillings and timestamps are no user's changes, so two versions must not differ in them. */
  struct bytes text = {0};
  if (is_up_to_date)
    bytes_append_slice(&text, body);
  else
    text = apply_later_schemas(tables, record);
  remove_updated_fields(tables, newest, &text);
  struct store_record *result = slice_equal(slice_of_bytes(&text), body)
                                    ? store_record_ref(record)
                                    : store_record_with_body(record, slice_of_bytes(&text));
  bytes_close(&text);
  return result;
}

struct store_record *undo_tables_fill_early(const struct undo_tables *tables,
                                            const struct store_record *previous, uint64_t revision) {
  const struct undo_reversal *reversal = undo_tables_reversal(tables, store_record_collection(previous));
  const struct reversed_schema *table = reversal != NULL ? undo_reversal_at(reversal, revision) : NULL;
  if (table == NULL || table->schema == NULL || !table->is_unfinished ||
      (table->revision > reversal->last_revision && !table->repeats_loss) ||
      table->revision < previous->revision || !is_json_object(tables, store_record_body(previous)))
    return NULL;
  struct completed_document completed = {0};
  if (!complete(tables, table->schema, TIMESTAMPS_KEEP, store_record_body(previous), &completed)) return NULL;
  struct store_record *filled = store_record_with_body(previous, slice_of_bytes(&completed.text));
  filled->revision = revision;
  bytes_close(&completed.text);
  return filled;
}

/* ---- Adapting a version for writing ---- */

/* Moves *value to the element or field that a step of a JSON pointer names. Returns false if there is none.
 * For a field, *quoted gets its name as the text spells it. */
static bool enter_step(struct slice *value, struct slice step, struct slice *quoted) {
  size_t index;
  if (json_type(*value) == JSON_ARRAY && pointer_token_index(step, &index)) {
    for (struct json_cursor elements = json_open(*value); json_next_element(&elements, value); index--)
      if (index == 0) return true;
    return false;
  }
  if (json_type(*value) != JSON_OBJECT) return false;
  struct bytes name = {0};
  bool is_found = false;
  for (struct json_cursor fields = json_open(*value);
       !is_found && json_next_member(&fields, quoted, value);) {
    name.n = 0;
    json_decode(*quoted, &name);
    is_found = slice_equal(slice_of_bytes(&name), step);
  }
  bytes_close(&name);
  return is_found;
}

/* `text` is `stored` with added defaults. Removes the added field into which the JSON pointer leads. Returns
 * false if the pointer leads to a stored value, or to nothing. */
static bool remove_added_field(struct bytes *text, struct slice stored, struct slice pointer) {
  struct slice in_text = json_trim(slice_of_bytes(text)), in_stored = json_trim(stored);
  struct bytes step = {0};
  bool is_added = false;
  /* Follow the pointer in both documents, up to the first field that only the text has. */
  while (pointer.n > 0 && !is_added) {
    const struct slice parent = in_text;
    struct slice quoted = {0}, stored_name;
    pointer_next_token(&pointer, &step);
    if (!enter_step(&in_text, slice_of_bytes(&step), &quoted)) break;
    is_added = !enter_step(&in_stored, slice_of_bytes(&step), &stored_name);
    if (is_added) remove_field(text, parent, quoted);
  }
  bytes_close(&step);
  return is_added;
}

/* Returns true if the leader would reject the text in an undo. The validator then has the violation. */
static bool violates(const struct undo_tables *tables, struct schema *schema, struct slice text) {
  const struct completion completion = {
      .timestamps = TIMESTAMPS_SET_UPDATED, .bytes_max = COMPLETED_BYTES_MAX, .check = CHECK_ALL_RULES};
  if (schema_compile(schema, &(size_t){SIZE_MAX}) != SCHEMA_VALID) return false;
  schema_validator_begin_completing(tables->validator, schema, json_trim(text), &completion);
  return schema_validator_step(tables->validator, &(size_t){SIZE_MAX}) == SCHEMA_INVALID;
}

bool undo_tables_reject(const struct undo_tables *tables, struct slice collection, struct slice body) {
  const struct schema_version *newest = newest_version(tables, collection);
  return newest != NULL && newest->schema != NULL && is_json_object(tables, body) &&
         violates(tables, newest->schema, body);
}

/* Returns the record's own fields under the names that later tables have given them. The caller closes the
 * result. */
static struct bytes apply_later_names(const struct undo_tables *tables, const struct store_record *record) {
  const struct slice collection = store_record_collection(record);
  const size_t end = position_after(tables, collection, UINT64_MAX);
  struct bytes text = copy_body(tables, record);
  for (size_t i = position_after(tables, collection, record->revision); i < end; i++)
    if (record->revision >= tables->versions.at[i].taken_back_first)
      apply_names(&tables->versions.at[i], &text);
  return text;
}

/* `text` is the stored version with the defaults of later tables. Since then, such a field may have been
 * removed, or have got another type. The document never had that value, so it need not fail for it. */
static void drop_rejected_defaults(const struct undo_tables *tables, const struct store_record *stored,
                                   struct bytes *text) {
  const struct slice body = store_record_body(stored);
  if (slice_equal(slice_of_bytes(text), body)) return;
  const struct schema_version *last = newest_version(tables, store_record_collection(stored));
  if (last->revision < stored->revision) return; /* a reversal has changed the text */
  /* A user may have removed the schema just for this undo, so the last declared one counts. One exists, since
   * it has changed the text. */
  while (last->schema == NULL) last--;

  /* A renamed value is the document's own, and must not be taken for a default. */
  struct bytes own = apply_later_names(tables, stored);
  bool has_dropped = false;
  while (violates(tables, last->schema, slice_of_bytes(text)) &&
         remove_added_field(text, slice_of_bytes(&own), schema_violation(tables->validator).path))
    has_dropped = true;
  bytes_close(&own);
  /* A field that still exists gets its new default. */
  if (has_dropped) apply_schema(tables, last->schema, text);
}

/* `text` is the stored version with the defaults of later tables. Removes them, except those that the current
 * version has, since a filling is never undone. Returns true if it has removed one. */
static bool drop_unfilled_defaults(const struct undo_tables *tables, const struct store_record *stored,
                                   const struct store_record *now, struct bytes *text) {
  const bool exists = now != NULL && is_json_object(tables, store_record_body(now));
  struct bytes own = apply_later_names(tables, stored), kept = {0};
  fields_keep_known(slice_of_bytes(text), slice_of_bytes(&own),
                    exists ? store_record_body(now) : slice_of("{}"), &kept);
  const bool has_dropped = kept.n < text->n;
  bytes_close(&own);
  bytes_close(text);
  *text = kept;
  return has_dropped;
}

bool undo_tables_adapt(struct undo_tables *tables, struct store_record *stored, struct slice wanted,
                       struct undo_adaptation *adaptation, struct bytes *out) {
  /* Only a schema that is newer than the stored version can have added or ruled out a default. */
  struct schema_version *newest =
      tables != NULL ? newest_version(tables, store_record_collection(stored)) : NULL;
  if (newest == NULL || (!adaptation->keeps_updated && newest->revision < stored->revision)) return false;
  if (!is_json_object(tables, store_record_body(stored)) || !is_json_object(tables, wanted)) return false;

  /* Make the stored version as the undo would write it. */
  struct bytes adapted = apply_later_schemas(tables, stored);
  drop_rejected_defaults(tables, stored, &adapted);
  if (newest->schema == NULL && !adaptation->keeps_defaults)
    adaptation->omits_defaults = drop_unfilled_defaults(tables, stored, adaptation->now, &adapted);
  if (!adaptation->keeps_updated) remove_updated_fields(tables, newest, &adapted);

  /* The wanted version is mostly the completed one. Otherwise it keeps the fields in which it differs. */
  struct store_record *completed = undo_tables_complete(tables, stored);
  if (slice_equal(wanted, store_record_body(completed)))
    bytes_append_slice(out, slice_of_bytes(&adapted));
  else
    fields_merge(slice_of_bytes(&adapted), store_record_body(completed), wanted, out);
  store_record_unref(completed);
  bytes_close(&adapted);
  return !slice_equal(slice_of_bytes(out), wanted);
}

/* ---- Filtering ---- */

struct bytes undo_tables_add_new_names(const struct undo_tables *tables, const struct store_record *record) {
  const struct slice stored = json_trim(store_record_body(record));
  struct bytes text = {0};
  bytes_append_slice(&text, stored);
  if (tables == NULL || json_type(stored) != JSON_OBJECT) return text;

  struct bytes renamed = apply_later_names(tables, record);
  const struct slice today = json_trim(slice_of_bytes(&renamed));
  if (!slice_equal(today, stored)) {
    struct slice name, value;
    for (struct json_cursor fields = json_open(today); json_next_member(&fields, &name, &value);) {
      if (has_field(stored, name)) continue;
      text.n -= strlen("}");
      bytes_printf(&text, ",%.*s:%.*s}", (int)name.n, name.at, (int)value.n, value.at);
    }
  }
  bytes_close(&renamed);
  return text;
}

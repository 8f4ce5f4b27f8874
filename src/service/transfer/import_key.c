#include "transfer/import_key.h"

#include <inttypes.h>

#include "api/parameters.h"
#include "schema/field_types.h"
#include "store/seen_keys.h"
#include "tables/document.h"
#include "tables/frozen_fields.h"
#include "tables/patch.h"
#include "writes/key_lookup.h"

enum { FLAT_BYTES_MAX = 16 * 1024 }; /* a larger document is merged in slices */
enum { LOOKUP_UNITS = 256, WALKED_BYTES_PER_UNIT = 4, QUOTED_BYTES_MAX = 200 };

struct import_key {
  struct bytes names;    /* an object with the fields of `by`, into which `key` points; owned */
  struct upsert_key key; /* has the values of one line at a time */
  struct held_schema strict;
  uint64_t schema_hash;     /* newest_strict_schema_hash() of `strict` */
  bool has_frozen_fields;   /* the table is renaming a field, so only the patcher can judge a merge */
  bool has_default_object;  /* a merge into a new document may have to begin with that object */
  bool has_index;           /* in this step */
  struct error index_error; /* why not */
  struct seen_keys seen;
  bool has_changed_comparison;               /* since the first key was seen */
  struct bytes own_id;                       /* of the last line; owned */
  uint64_t looked_up_index, looked_up_order; /* the end of the log at the batch's first lookup */
};

static int quoted_bytes(struct slice text) {
  return (int)smaller_of(text.n, QUOTED_BYTES_MAX);
}

/* ---- The request ---- */

struct import_key *import_key_new(struct exchange *x) {
  const struct slice by = parameter_text(x, "by");
  struct import_key *k = memory_zalloc(sizeof *k);
  struct error error;

  /* The key is parsed as that of an upsert, with a placeholder for each value. */
  bool is_valid = unique_index_is_valid(by, UNIQUE_EXACT);
  struct slice fields[INDEX_FIELDS_MAX];
  const size_t fields_n = is_valid ? index_name_fields(by, fields) : 0;
  for (size_t i = 0; i < fields_n; i++) {
    bytes_append_string(&k->names, i == 0 ? "{" : ",");
    name_quote(fields[i], &k->names);
    bytes_append_string(&k->names, i + 1 < fields_n ? ":0" : ":0}");
  }
  if (fields_n > 0 && upsert_key_parse(&k->key, slice_of_bytes(&k->names), &error)) return k;

  import_key_free(k);
  parameter_reject_value(x, slice_of("by"), by,
                         "the fields of a unique index, such as sku or shop,email, and none with a *");
  return NULL;
}

void import_key_free(struct import_key *k) {
  if (k == NULL) return;
  upsert_key_close(&k->key);
  held_schema_release(&k->strict);
  seen_keys_close(&k->seen);
  bytes_close(&k->names);
  bytes_close(&k->own_id);
  free(k);
}

size_t import_key_memory_bytes(const struct import_key *k) {
  return sizeof *k + k->names.capacity + k->seen.bytes + k->own_id.capacity;
}

enum schema_result import_key_prepare(struct import_key *k, const struct exchange *x, struct slice collection,
                                      size_t *budget, struct error *error) {
  /* Choosing the index also says which fields ignore case. */
  struct enforced_index index;
  struct slice values[INDEX_FIELDS_MAX];
  enum uniqueness before[INDEX_FIELDS_MAX] = {0};
  for (size_t i = 0; i < k->key.fields_n; i++) before[i] = k->key.fields[i].comparison;
  k->has_index =
      upsert_key_is_id(&k->key) || upsert_key_choose_index(&k->key, replica_store(x->replica), collection,
                                                           &index, values, &k->index_error);

  const uint64_t schema_hash = newest_strict_schema_hash(x, collection);
  bool has_changed = schema_hash != k->schema_hash || !k->has_index;
  for (size_t i = 0; i < k->key.fields_n; i++) has_changed |= before[i] != k->key.fields[i].comparison;
  if (has_changed && k->seen.bytes > 0) k->has_changed_comparison = true;

  if (schema_hash != k->schema_hash) held_schema_release(&k->strict);
  k->schema_hash = schema_hash;
  const enum schema_result result = newest_strict_schema_load(&k->strict, x, collection, budget, error);
  if (result == SCHEMA_INVALID) held_schema_release(&k->strict);
  k->has_frozen_fields = result == SCHEMA_VALID && k->strict.schema != NULL &&
                         has_frozen_fields(x, collection, k->strict.schema);
  k->has_default_object =
      result == SCHEMA_VALID && k->strict.schema != NULL && schema_has_default_object(k->strict.schema);
  return result;
}

bool import_key_has_index(const struct import_key *k, struct error *error) {
  if (!k->has_index) *error = k->index_error;
  return k->has_index;
}

/* ---- The keys of lines ---- */

static bool take_values(struct import_key *k, const struct exchange *x, struct slice line,
                        struct error *error) {
  const struct key_field *missing = upsert_key_take_values(&k->key, line, k->strict.schema);
  x->call->units += k->key.fields_n * line.n / WALKED_BYTES_PER_UNIT;

  /* An upsert takes an empty string, but in a file it is a cell that nobody has filled in. */
  for (size_t i = 0; missing == NULL && i < k->key.fields_n; i++)
    if (slice_is(k->key.fields[i].given, "\"\"")) missing = &k->key.fields[i];
  return missing == NULL ||
         error_set(
             error, PROBLEM_KEY_MISSING,
             "The field %.*s of the key is missing, empty, an array or an object, so no document can be "
             "found by it. Give it a string, a number or a boolean.",
             quoted_bytes(missing->name), missing->name.at);
}

/* Two lines have the same digest exactly if they would find the same document. */
static struct digest digest_of(const struct upsert_key *key, const struct api *api) {
  if (upsert_key_is_id(key)) return (struct digest){api_keyed_hash(api, key->id.data, key->id.n), 0};
  struct digest fields[INDEX_FIELDS_MAX];
  for (size_t i = 0; i < key->fields_n; i++)
    fields[i] = unique_values_digest(&key->fields[i].value, 1, key->fields[i].comparison, api->secret);
  if (key->fields_n == 1) return fields[0];
  return (struct digest){api_keyed_hash(api, fields, key->fields_n * sizeof *fields),
                         fields[0].high ^ fields[1].low};
}

static bool explain_repetition(const struct upsert_key *key, uint64_t earlier_line, struct error *error) {
  bool ignores_case = false;
  for (size_t i = 0; i < key->fields_n; i++)
    ignores_case |= uniqueness_ignores_case(key->fields[i].comparison);
  error_set(error, PROBLEM_KEY_REPEATED,
            "Line %" PRIu64 " has the same key%s, so this line was not stored. Keep one of the two.",
            earlier_line, ignores_case ? " for the index, which ignores case" : "");
  error->other_line = earlier_line;
  return false;
}

bool import_key_take_line(struct import_key *k, const struct exchange *x, struct write *write,
                          struct slice raw_id, struct error *error) {
  struct parsed_document parsed;
  if (!document_parse(write->text, raw_id, &parsed, error)) return false;
  bytes_close(&k->own_id);
  k->own_id = parsed.id;
  write->lacks_id = !parsed.has_id;
  write->is_without_id_field = raw_id.at == NULL;
  write->id = parsed.has_id ? slice_of_bytes(&k->own_id) : slice_of("");
  if (parsed.has_id && !document_id_is_valid(write->id))
    return error_set(error, PROBLEM_INVALID_ID, "%s", invalid_id_detail);

  if (!take_values(k, x, write->text, error)) return false;
  const uint64_t earlier_line = seen_keys_add(&k->seen, digest_of(&k->key, x->api), write->line);
  const bool is_first = earlier_line == 0 || earlier_line == smaller_of(write->line, UINT32_MAX);
  return is_first || explain_repetition(&k->key, earlier_line, error);
}

enum key_presence import_key_find(struct import_key *k, const struct exchange *x, struct slice document) {
  struct error ignored;
  if (!take_values(k, x, document, &ignored)) return KEY_NONE;
  return seen_keys_have(&k->seen, digest_of(&k->key, x->api)) ? KEY_SEEN : KEY_NOT_SEEN;
}

bool import_key_compares_as_before(const struct import_key *k) {
  return !k->has_changed_comparison;
}

/* ---- Lookups ---- */

/* Replaces a part of the write's text. */
static void replace_value(struct write *write, struct slice old, struct slice value) {
  const struct slice text = write->text;
  struct bytes copy = {0};
  bytes_append_slice(&copy, write->collection);
  bytes_append_slice(&copy, write->id);
  bytes_append(&copy, text.at, (size_t)(old.at - text.at));
  bytes_append_slice(&copy, value);
  bytes_append(&copy, old.at + old.n, (size_t)(text.at + text.n - old.at) - old.n);
  write_take_copy(write, copy, write->id.n);
}

/* `raw_id` is the id as JSON. The text has a key, so another field follows an inserted id. */
static void set_id(struct write *write, struct slice id, struct slice raw_id) {
  struct bytes copy = {0};
  bytes_reserve(&copy, write->collection.n + id.n + sizeof "\"id\":," + raw_id.n + write->text.n);
  bytes_append_slice(&copy, write->collection);
  bytes_append_slice(&copy, id);
  if (!write->is_without_id_field) {
    document_append_with_integer_id(&copy, write->text, raw_id);
  } else {
    bytes_append_string(&copy, "{\"id\":");
    bytes_append_slice(&copy, raw_id);
    bytes_append_string(&copy, ",");
    bytes_append(&copy, write->text.at + 1, write->text.n - 1);
  }
  write_take_copy(write, copy, id.n);
  write->is_without_id_field = false;
}

static void set_base(struct write *write, struct store_record *record) {
  if (record != NULL) store_record_ref(record);
  store_record_unref(write->base);
  write->base = record;
}

static enum import_lookup aim_at_stored(struct import_key *k, struct write *write,
                                        struct store_record *record, struct error *error) {
  const struct slice id = store_record_id(record), stored = store_record_body(record);
  if (!write->lacks_id && !slice_equal(write->id, id)) {
    const struct slice raw_id = document_find_id(stored);
    error_set(
        error, PROBLEM_ID_MISMATCH,
        "The document with this key has the id %.*s, but the line has another. Correct the id, or leave "
        "it out.",
        (int)raw_id.n, raw_id.at);
    snprintf(error->other_id, sizeof error->other_id, "%.*s", (int)id.n, id.at);
    return LOOKUP_FAILED;
  }

  /* A merge keeps the stored spelling of the key. Each replacement moves the text. */
  bool has_moved = false;
  for (size_t i = 0; write->kind == WRITE_PATCH && i < k->key.fields_n; i++) {
    const struct key_field *field = &k->key.fields[i];
    const struct slice given = has_moved ? key_value_at(write->text, &field->path) : field->given;
    const struct slice spelling = key_value_at(stored, &field->path);
    if (spelling.at == NULL || slice_equal(given, spelling)) continue;
    replace_value(write, given, spelling);
    has_moved = true;
  }

  /* The id also keeps its type. A merge without one needs no copy, since the base keeps the id alive. */
  if (write->kind == WRITE_PATCH && write->is_without_id_field)
    write->id = id;
  else
    set_id(write, id, document_find_id(stored));
  serial_id_release(&write->serial_id);
  write->has_generated_id = write->has_foretold_id = false;
  set_base(write, record);
  return LOOKUP_DONE;
}

static enum import_lookup aim_at_new(struct exchange *x, struct write *write, struct error *error) {
  if (write->has_generated_id) return LOOKUP_DONE;
  if (write->lacks_id) {
    char quoted[1 + ULID_CHARACTERS + 1] = "\"";
    new_id_generate(x, write->collection, quoted + 1);
    quoted[1 + ULID_CHARACTERS] = '"';
    set_id(write, (struct slice){quoted + 1, ULID_CHARACTERS}, (struct slice){quoted, sizeof quoted});
    write->has_generated_id = true;
    return LOOKUP_DONE;
  }

  const struct document_version other = replica_newest_version(x->replica, write->collection, write->id);
  if (other.is_pending) return LOOKUP_UNSETTLED;
  if (other.revision == 0) return LOOKUP_DONE;
  error_set(error, PROBLEM_DOCUMENT_EXISTS,
            "A document with another key has this id. Correct the id, or leave it out.");
  return LOOKUP_FAILED;
}

enum import_lookup import_key_look_up(struct import_key *k, struct exchange *x, struct bulk_writer *w,
                                      size_t *budget, struct error *error) {
  struct write *write = writer_next(w);
  struct key_holder holder;
  budget_spend(budget, LOOKUP_UNITS);
  if (w->ready_n == 0) {
    k->looked_up_index = replica_last_proposal(x->replica);
    k->looked_up_order = replica_proposal_order(x->replica);
  }
  if (!take_values(k, x, write->text, error)) return LOOKUP_FAILED;
  const enum key_lookup_result result = key_look_up(x, &k->key, write->collection, false, &holder, error);
  if (result == KEY_LACKS_INDEX) return LOOKUP_FAILED;
  if (result == KEY_IS_UNSETTLED) return LOOKUP_UNSETTLED;

  enum import_lookup aimed = LOOKUP_UNSETTLED;
  if (result == KEY_IS_FREE) {
    aimed = aim_at_new(x, write, error);
    if (aimed == LOOKUP_DONE) set_base(write, NULL);
  } else {
    /* The writer builds only on stored versions, but the key may come from an unapplied write. */
    struct store_record *record = store_get(replica_store(x->replica), write->collection, holder.id);
    const bool has_key =
        record != NULL && (upsert_key_is_id(&k->key) || !holder.is_pending ||
                           !upsert_key_find_mismatch(&k->key, x->api, store_record_body(record)));
    if (has_key) aimed = aim_at_stored(k, write, record, error);
    budget_spend(budget, holder.body_bytes / WALKED_BYTES_PER_UNIT);
  }

  if (aimed != LOOKUP_DONE || write->text.n <= x->api->document_bytes_max) return aimed;
  error_set_too_large(error, x->api);
  return LOOKUP_FAILED;
}

/* Returns true if a new document can be the line as it is. */
static bool needs_no_merge(const struct import_key *k, struct slice line) {
  if (!json_merge_is_document(line)) return false;
  if (memchr(line.at + 1, '{', line.n - 1) == NULL) return true;

  /* The line may be a mistake such as {"$set":{…}}, which the caller judges. */
  struct error ignored;
  return !k->has_default_object &&
         (memchr(line.at, '$', line.n) == NULL || patch_check_is_merge(line, "", &ignored));
}

enum json_flat_merge import_key_merge_flat(const struct import_key *k, const struct exchange *x,
                                           struct bulk_writer *w, size_t *budget) {
  struct write *write = writer_next(w);
  assert(write->kind == WRITE_PATCH && w->stage == STAGE_NEW);
  if (k->has_frozen_fields) return JSON_NOT_FLAT;

  /* A new document may yet get a serial id, so the writer copies its text later. */
  if (write->base == NULL) {
    if (!needs_no_merge(k, write->text)) return JSON_NOT_FLAT;
    w->stage = STAGE_NEEDS_NO_PATCH;
    return JSON_FLAT_MERGED;
  }

  const struct slice stored = store_record_body(write->base);
  const bool is_table = k->strict.schema != NULL && schema_is_table(k->strict.schema);
  if (stored.n > FLAT_BYTES_MAX || writer_is_full(w, stored.n)) return JSON_NOT_FLAT;
  budget_spend(budget, stored.n + write->text.n);
  write->patched.n = 0;
  const enum json_flat_merge merged = json_merge_flat(stored, write->text, is_table, &write->patched);
  if (merged == JSON_FLAT_UNCHANGED) return write_keeps_expiry(write) ? merged : JSON_NOT_FLAT;
  if (merged == JSON_NOT_FLAT || write->patched.n > x->api->document_bytes_max) return JSON_NOT_FLAT;
  /* The row may have "8" for the id 8. The patcher keeps the stored one. */
  if (!slice_equal(document_find_id(slice_of_bytes(&write->patched)), document_find_id(stored)))
    return JSON_NOT_FLAT;
  w->stage = STAGE_PATCHED;
  return merged;
}

bool import_key_are_still_free(struct import_key *k, const struct exchange *x, const struct bulk_writer *w) {
  /* Only a new entry can take a key. */
  if (k->looked_up_index == replica_last_proposal(x->replica) &&
      k->looked_up_order == replica_proposal_order(x->replica))
    return true;

  for (const struct write *write = w->writes; write < w->writes + w->ready_n; write++) {
    if (write->base != NULL) continue;
    struct key_holder holder;
    struct error ignored; /* the next lookup reports it */
    x->call->units += LOOKUP_UNITS;
    if (!take_values(k, x, write->text, &ignored) ||
        key_look_up(x, &k->key, write->collection, false, &holder, &ignored) != KEY_IS_FREE)
      return false;
  }
  return true;
}

/* A write that lost the key would make each repetition of the import add another document. */
bool import_key_is_kept(struct import_key *k, const struct exchange *x, const struct write *write,
                        struct error *error) {
  if (write->base == NULL || write->draft.completed.text.n == 0 || upsert_key_is_id(&k->key)) return true;
  if (!take_values(k, x, write->text, error)) return false;
  const struct key_field *lost = upsert_key_find_mismatch(&k->key, x->api, draft_document(&write->draft));
  return lost == NULL ||
         error_set(error, PROBLEM_INVALID_FIELD,
                   "The schema would give the document another value in the field %.*s of the key. Choose a "
                   "field that it does not set.",
                   quoted_bytes(lost->name), lost->name.at);
}

#include "loader/dry_run.h"

#include "client/reply.h"
#include "schema/completion.h"
#include "terminal/clock.h"
#include "json/patch.h"
#include "json/same_fields.h"

#include <sodium.h>

/* ---- The checks of a node ---- */

static enum timestamp_rule timestamp_rule(const struct import_target *target, struct slice stored) {
  if (target->keeps_timestamps || (target->key != NULL && stored.n == 0)) return TIMESTAMPS_SET_MISSING;
  return target->key != NULL || target->existing == IMPORT_MERGE ? TIMESTAMPS_SET
                                                                 : TIMESTAMPS_SET_IF_REPLACED;
}

/* Completes and validates a whole document, and sets *completed even if that needs no change. Returns false,
 * with the reason in `why`, if it is refused. */
static bool validate(struct dry_run *dry_run, const struct import_target *target, struct slice document,
                     struct slice stored, struct completed_document *completed, struct bytes *why) {
  if (document.n > target->document_bytes_max) {
    bytes_printf(why, "A document can have at most %zu bytes, its id included", target->document_bytes_max);
    return false;
  }
  /* A cell with JSON may have made its row deeper than a document can be. */
  struct json_error error;
  if (!json_check(document, target->seed, &error)) {
    bytes_append_string(why, error.detail);
    return false;
  }
  if (target->schema == NULL) {
    bytes_append_slice(&completed->text, document);
    return true;
  }

  if (dry_run->validator == NULL) dry_run->validator = schema_validator_new(target->seed);
  const struct completion completion = {.timestamps = timestamp_rule(target, stored),
                                        .base = stored,
                                        .wall_ms = clock_wall_ms(),
                                        .bytes_max = target->document_bytes_max};
  schema_validator_begin_completing(dry_run->validator, target->schema, document, &completion);
  enum schema_result result = SCHEMA_MORE;
  while (result == SCHEMA_MORE) result = schema_validator_step(dry_run->validator, &(size_t){SIZE_MAX});

  if (result != SCHEMA_VALID) {
    bytes_append_slice(why, schema_violation(dry_run->validator).detail);
    return false;
  }
  if (!schema_validator_take_completed(dry_run->validator, completed))
    bytes_append_slice(&completed->text, document);
  if (target->key != NULL)
    completed_document_keep_times(completed, target->schema, completion.timestamps, document, stored);
  return true;
}

/* A table stores a merge's null, where other collections remove the field. */
static bool stores_null(const void *schema, struct slice pointer) {
  const struct field_type *type = schema_document_type(schema);
  struct bytes name = {0};
  while (pointer.n > 0) {
    pointer_next_token(&pointer, &name);
    if (pointer.n > 0) type = field_type_of_field(schema, type, slice_of_bytes(&name));
  }
  const bool is_nullable = field_type_has_nullable(schema, type, slice_of_bytes(&name));
  bytes_close(&name);
  return is_nullable;
}

/* The validation adds the defaults of a new object anyway. */
static bool append_no_defaults(const void *schema, struct slice pointer, struct bytes *out) {
  (void)schema;
  (void)pointer;
  (void)out;
  return false;
}

/* Like validate(), for the document that the import would make of `written` and `stored`. */
static bool validate_write(struct dry_run *dry_run, const struct import_target *target, struct slice written,
                           struct slice stored, struct completed_document *completed, struct bytes *why) {
  const bool can_be_merged =
      target->existing == IMPORT_MERGE && json_check(written, target->seed, &(struct json_error){0});
  if (!can_be_merged) return validate(dry_run, target, written, stored, completed, why);

  struct json_patch *patch = json_patch_new(JSON_MERGE_PATCH, stored.n > 0 ? stored : slice_of("{}"), written,
                                            target->document_bytes_max, target->seed);
  if (stored.n > 0) json_patch_reject_mistakes(patch);
  if (target->schema != NULL && schema_is_table(target->schema))
    json_patch_set_rules(patch, (struct json_patch_rules){target->schema, stores_null, append_no_defaults});
  enum json_patch_progress progress = JSON_PATCH_MORE;
  while (progress == JSON_PATCH_MORE) progress = json_patch_step(patch, &(size_t){SIZE_MAX});

  bool is_valid = false;
  if (progress == JSON_PATCH_DONE)
    is_valid = validate(dry_run, target, json_patch_result(patch), stored, completed, why);
  else
    bytes_append_string(why, json_patch_fault(patch).detail);
  json_patch_free(patch);
  return is_valid;
}

/* ---- Documents with ids ---- */

struct created_id {
  uint64_t hash;
};

static uint64_t hash_id(const struct import_target *target, const struct import_item *item) {
  const struct slice id = import_slice(target->batch, item->id);
  uint64_t hash;
  crypto_shorthash((uint8_t *)&hash, (const uint8_t *)id.at, id.n, target->seed);
  return hash;
}

void dry_run_take_item(struct dry_run *dry_run, struct import_target *target, struct import_item *item,
                       struct slice stored) {
  const struct slice written = import_slice(target->batch, item->text);
  const bool is_merge = target->existing == IMPORT_MERGE;
  if (target->existing == IMPORT_REPLACE && slice_equal(written, stored)) {
    import_set_outcome(target, item, IMPORT_UNCHANGED);
    return;
  }
  /* An earlier line would have created the document. That is not kept, so this line cannot be checked. */
  const struct hash_layout layout = HASH_LAYOUT(struct created_id);
  if (is_merge && hash_table_find(&dry_run->created, hash_id(target, item), layout) != NULL) {
    import_set_outcome(target, item, IMPORT_REPLACED);
    return;
  }

  struct completed_document completed = {0};
  struct bytes why = {0};
  const struct slice base = target->existing == IMPORT_FAIL ? (struct slice){0} : stored;
  if (!validate_write(dry_run, target, written, base, &completed, &why)) {
    import_refuse_item(target, item, slice_of_bytes(&why));
  } else if (stored.n == 0) {
    if (is_merge) hash_table_add(&dry_run->created, hash_id(target, item), layout);
    import_set_outcome(target, item, IMPORT_CREATED);
  } else if (target->existing == IMPORT_FAIL) {
    import_take_comparison(target, item, completed_document_equals(&completed, stored));
  } else {
    import_set_outcome(target, item, IMPORT_REPLACED);
  }
  bytes_close(&completed.text);
  bytes_close(&why);
}

/* ---- Rows with keys ---- */

/* Appends the row as the node would write it: with an id, and in a merge with the stored spelling of its key.
 */
static void append_written(const struct import_target *target, const struct import_item *row,
                           struct slice stored, struct bytes *out) {
  struct slice text = import_slice(target->batch, row->text);
  struct bytes respelled = {0};
  if (stored.n > 0 && target->existing == IMPORT_MERGE) {
    struct slice stored_key[INDEX_FIELDS_MAX];
    import_key_find_values(target->key, stored, stored_key);
    import_key_replace_values(target->key, text, stored_key, &respelled);
    text = slice_of_bytes(&respelled);
  }

  /* The schema may require the id, which the node would make. The row has a key, so a comma follows. */
  if (row->id.n == 0) {
    const char *new_id = target->is_serial ? "1" : "\"00000000000000000000000000\"";
    bytes_append_string(out, "{\"id\":");
    bytes_append_slice(out, stored.n > 0 ? field_of(stored, "id") : slice_of(new_id));
    bytes_append_string(out, ",");
    text = (struct slice){text.at + 1, text.n - 1};
  }
  bytes_append_slice(out, text);
  bytes_close(&respelled);
}

void dry_run_take_row(struct dry_run *dry_run, struct import_target *target, struct import_item *row,
                      struct slice stored) {
  struct completed_document completed = {0};
  struct bytes written = {0}, why = {0};
  append_written(target, row, stored, &written);
  if (!validate_write(dry_run, target, slice_of_bytes(&written), stored, &completed, &why))
    import_refuse_item(target, row, slice_of_bytes(&why));
  else if (stored.n == 0)
    import_set_outcome(target, row, IMPORT_CREATED);
  else if (json_have_same_fields(slice_of_bytes(&completed.text), stored, NULL, 0))
    import_set_outcome(target, row, IMPORT_UNCHANGED);
  else
    import_set_outcome(target, row, IMPORT_REPLACED);
  bytes_close(&completed.text);
  bytes_close(&written);
  bytes_close(&why);
}

void dry_run_close(struct dry_run *dry_run) {
  schema_validator_free(dry_run->validator);
  hash_table_close(&dry_run->created);
}

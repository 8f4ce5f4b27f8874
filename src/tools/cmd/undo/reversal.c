#include "cmd/undo/reversal.h"

#include "declare/declarations.h"
#include "schema/extensions.h"
#include "schema/field_types.h"
#include "tables/conformance.h"

bool field_names_have(const field_names *names, struct slice name) {
  for (size_t i = 0; i < names->n; i++)
    if (slice_equal(names->at[i], name)) return true;
  return false;
}

static void add_name(struct undo_reversal *r, field_names *names, struct slice name) {
  if (field_names_have(names, name)) return;
  char *text = *ARRAY_PUSH(r->texts) = memory_strndup(name.at, name.n);
  *ARRAY_PUSH(*names) = (struct slice){text, name.n};
}

static void remove_name(field_names *names, struct slice name) {
  for (size_t i = 0; i < names->n; i++)
    if (slice_equal(names->at[i], name)) names->at[i] = names->at[--names->n];
}

static struct renamed_field *find_new_name(const renamed_fields *renamed, struct slice name) {
  for (size_t i = 0; i < renamed->n; i++)
    if (slice_equal(renamed->at[i].new_name, name)) return &renamed->at[i];
  return NULL;
}

static const struct renamed_field *find_old_name(const renamed_fields *renamed, struct slice name) {
  for (size_t i = 0; i < renamed->n; i++)
    if (slice_equal(renamed->at[i].old_name, name)) return &renamed->at[i];
  return NULL;
}

/* ---- The schemas ---- */

static struct schema *compile_if_strict(const struct store_record *record) {
  if (record == NULL || !stored_schema_is_strict(store_record_body(record))) return NULL;
  if (!is_json_of_type(json_trim(stored_schema_json(store_record_body(record))), JSON_OBJECT)) return NULL;
  struct schema *schema = schema_of_stored(store_record_body(record));
  if (schema_compile(schema, &(size_t){SIZE_MAX}) == SCHEMA_VALID) return schema;
  schema_release(schema);
  return NULL;
}

static bool lists_field(const struct schema *schema, struct slice name) {
  return schema != NULL && field_type_lists_field(schema, schema_document_type(schema), name);
}

static bool refuses_field(const struct schema *schema, struct slice name) {
  return schema != NULL && !slice_is(name, "id") &&
         field_type_of_field(schema, schema_document_type(schema), name)->kinds == 0;
}

struct undo_reversal *undo_reversals_find(const undo_reversals *reversals, struct slice collection) {
  for (size_t i = 0; i < reversals->n; i++)
    if (slice_is(collection, reversals->at[i]->collection)) return reversals->at[i];
  return NULL;
}

struct undo_reversal *undo_reversal_new(struct slice collection, uint64_t since,
                                        const struct store_record *old) {
  struct undo_reversal *r = memory_zalloc(sizeof *r);
  memcpy(r->collection, collection.at, collection.n);
  r->since = since;
  r->old = compile_if_strict(old);
  return r;
}

/* Takes a field that the table `next` removes or renames. Only a rename from a listed field to a new one can
 * be reversed by moving the values back. After any other, the filling's writes are taken back. */
static void follow_old_name(struct undo_reversal *r, const struct schema *previous,
                            struct reversed_schema *next, struct old_name old, bool is_mistake) {
  struct renamed_field *known = find_new_name(&next->renamed, old.name);
  const bool has_moved_away = find_old_name(&next->renamed, old.name) != NULL;
  if (known == NULL && (has_moved_away || refuses_field(r->old, old.name))) return;
  const struct slice first_name = known != NULL ? known->old_name : old.name;
  assert(known == NULL || next->renamed.n > 0);
  if (known != NULL) *known = next->renamed.at[--next->renamed.n];

  if (old.is_renamed && lists_field(r->old, first_name) && !lists_field(previous, old.new_name)) {
    if (!slice_equal(first_name, old.new_name))
      *ARRAY_PUSH(next->renamed) = (struct renamed_field){first_name, old.new_name};
  } else if (is_mistake && next->is_unfinished) {
    add_name(r, &r->lost, first_name);
  }
}

static struct bytes *find_added_rules(const struct undo_reversal *r, struct slice name) {
  size_t i = 0;
  while (i < r->added.n && !slice_equal(r->added.at[i], name)) i++;
  assert(i < r->added_rules.n);
  return &r->added_rules.at[i];
}

static void note_added_fields(struct undo_reversal *r, const struct reversed_schema *next,
                              struct slice json) {
  struct slice quoted, value;
  if (!is_json_of_type(json, JSON_OBJECT)) return;
  struct bytes text = {0};
  for (struct json_cursor rest = json_open(schema_properties(json)); json_next_member(&rest, &quoted, &value);
       text.n = 0) {
    json_decode(quoted, &text);
    const struct slice name = {bytes_text(&text), text.n};
    if (!refuses_field(r->old, name) || find_new_name(&next->renamed, name) != NULL) continue;
    add_name(r, &r->added, name);
    add_name(r, &r->stored_added, name);
    if (r->added_rules.n < r->added.n) *ARRAY_PUSH(r->added_rules) = (struct bytes){0};
    struct bytes *rules = find_added_rules(r, name);
    rules->n = 0;
    bytes_append_slice(rules, value);
  }
  bytes_close(&text);
}

void undo_reversal_add(struct undo_reversal *r, uint64_t revision, const struct store_record *record,
                       bool is_mistake) {
  const struct stored_schema stored =
      stored_schema_parse(record != NULL ? store_record_body(record) : slice_of(""));
  const struct reversed_schema *last = undo_reversal_at(r, UINT64_MAX);
  const struct schema *previous = last != NULL ? last->schema : r->old;
  struct reversed_schema next = {
      .revision = revision, .is_unfinished = stored.filling.n > 0, .schema = compile_if_strict(record)};
  for (size_t i = 0; last != NULL && i < last->renamed.n; i++)
    *ARRAY_PUSH(next.renamed) = last->renamed.at[i];
  if (is_mistake) r->last_revision = revision;

  for (size_t i = 0; next.schema != NULL && i < schema_old_names_count(next.schema); i++) {
    const struct old_name old = schema_old_name_at(next.schema, i);
    struct old_name earlier;
    /* Tables keep their old names for backups, so only the first mention changes a document. */
    if (previous == NULL || !schema_find_old_name(previous, old.name, &earlier))
      follow_old_name(r, previous, &next, old, is_mistake);
    if (!next.is_unfinished) remove_name(&r->stored_added, old.name);
  }
  if (record != NULL) note_added_fields(r, &next, json_trim(stored.json));
  *ARRAY_PUSH(r->schemas) = next;
}

void undo_reversal_free(struct undo_reversal *r) {
  for (size_t i = 0; i < r->schemas.n; i++) {
    schema_release(r->schemas.at[i].schema);
    ARRAY_CLOSE(r->schemas.at[i].renamed);
  }
  for (size_t i = 0; i < r->texts.n; i++) free(r->texts.at[i]);
  for (size_t i = 0; i < r->added_rules.n; i++) bytes_close(&r->added_rules.at[i]);
  schema_release(r->old);
  ARRAY_CLOSE(r->schemas);
  ARRAY_CLOSE(r->added);
  ARRAY_CLOSE(r->added_rules);
  ARRAY_CLOSE(r->stored_added);
  ARRAY_CLOSE(r->later_values);
  ARRAY_CLOSE(r->lost);
  ARRAY_CLOSE(r->texts);
  free(r);
}

const struct reversed_schema *undo_reversal_at(const struct undo_reversal *r, uint64_t revision) {
  const size_t end = FIRST_WHERE(i, 0, r->schemas.n, r->schemas.at[i].revision > revision);
  return end > 0 ? &r->schemas.at[end - 1] : NULL;
}

struct slice undo_reversal_rules_of(const struct undo_reversal *r, struct slice name) {
  return slice_of_bytes(find_added_rules(r, name));
}

bool undo_reversal_has_reused_name(const struct undo_reversal *r) {
  const struct reversed_schema *last = undo_reversal_at(r, UINT64_MAX);
  for (size_t i = 0; i < last->renamed.n; i++)
    if (lists_field(last->schema, last->renamed.at[i].old_name)) return true;
  return false;
}

/* ---- Documents ---- */

void undo_reversal_append_document(const struct undo_reversal *r, const struct store_record *record,
                                   struct bytes *out) {
  const struct slice body = store_record_body(record);
  const struct reversed_schema *schema = undo_reversal_at(r, record->revision);
  /* The bytes before `copied` are in the result, or left out. A field that goes takes one comma along. */
  const char *copied = body.at, *kept_end = NULL;
  struct bytes text = {0};
  struct slice quoted, value;
  for (struct json_cursor rest = json_open(json_trim(body));
       schema != NULL && json_next_member(&rest, &quoted, &value); text.n = 0) {
    json_decode(quoted, &text);
    const struct slice name = slice_of_bytes(&text);
    const struct renamed_field *renamed = find_new_name(&schema->renamed, name);
    const bool is_reused = find_old_name(&schema->renamed, name) != NULL && lists_field(schema->schema, name);
    const bool goes = renamed == NULL && (is_reused || field_names_have(&r->added, name));
    const char *end = value.at + value.n;
    assert(end != NULL); /* so `kept_end` is NULL only until a field stays */
    if (goes) {
      bytes_append(out, copied, (size_t)((kept_end != NULL ? kept_end : quoted.at) - copied));
      while (kept_end == NULL && *end != '"' && *end != '}') end++;
      copied = end;
    } else if (renamed != NULL) {
      bytes_append(out, copied, (size_t)(quoted.at - copied));
      name_quote(renamed->old_name, out);
      copied = quoted.at + quoted.n;
    }
    if (!goes || kept_end != NULL) kept_end = end;
  }
  bytes_append(out, copied, (size_t)(body.at + body.n - copied));
  bytes_close(&text);
}

/* Reads declarations from a replay of the history, and says how an entry has changed them. */
#include "declare/declarations.h"
#include "schema/extensions.h"
#include "store/unique.h"

static void set_schema(struct declared *item, struct slice stored_text) {
  const struct stored_schema stored = stored_schema_parse(stored_text);
  item->is_strict = stored.kind >= SCHEMA_STRICT;
  item->is_table = stored.kind == SCHEMA_TABLE;
  item->is_extended = stored.is_extended;
  item->is_serial = stored.is_serial;
  item->has_formats = stored.has_formats;
  item->is_unfinished = stored.filling.n > 0;
  item->json.n = 0;
  bytes_append_slice(&item->json, json_trim(stored.json));
}

static void add_indexes(struct declarations *all, const struct store *store, struct slice collection) {
  struct store_index index;
  for (size_t i = 0; store_collection_index_at(store, collection, i, &index); i++) {
    const struct store_unique unique = store_find_unique(store, collection, index.member);
    struct declared *item = declarations_add(all, DECLARED_INDEX, collection, index.member);
    /* A running check already rejects duplicates. If it fails, a later entry says so. */
    item->unique = unique.checking != UNIQUE_NONE ? unique.checking : unique.enforced;
    item->has_caseless_order = index.has_caseless_order;
  }
}

static void add_references(struct declarations *all, struct slice collection, struct slice text) {
  struct reference_set *set = reference_set_new();
  reference_set_read(set, collection, text);
  for (size_t i = 0; i < references_all(set).n; i++)
    declarations_add_reference(all, references_all(set).at[i]);
  reference_set_release(set);
}

static void add_collection(struct declarations *all, const struct store *store, struct slice collection) {
  const struct store_record *schema = store_schema(store, collection);
  const struct store_record *search = store_search_declaration(store, collection);
  const struct store_record *references = store_get(store, slice_of(REFERENCES_COLLECTION), collection);
  add_indexes(all, store, collection);
  if (schema != NULL)
    set_schema(declarations_add(all, DECLARED_SCHEMA, collection, slice_of("")), store_record_body(schema));
  if (search != NULL)
    bytes_append_slice(&declarations_add(all, DECLARED_SEARCH, collection, slice_of(""))->json,
                       store_record_body(search));
  if (references != NULL) add_references(all, collection, store_record_body(references));
}

void declarations_read_stored(struct declarations *all, const struct store *store, struct slice collection) {
  uint32_t n = 0;
  for (size_t i = 0; i < all->items.n; i++) {
    if (slice_is(collection, all->items.at[i].collection))
      bytes_close(&all->items.at[i].json);
    else
      all->items.at[n++] = all->items.at[i];
  }
  all->items.n = n;
  add_collection(all, store, collection);
}

void declarations_read_store(struct declarations *all, const struct store *store,
                             const struct past_subject *subject) {
  static const char *const hidden[] = {SCHEMAS_COLLECTION, SEARCHES_COLLECTION, REFERENCES_COLLECTION};
  declarations_close(all);
  struct store_index index;
  for (size_t i = 0; store_index_at(store, i, &index); i++)
    if (past_subject_covers(subject, index.collection)) declarations_add_collection(all, index.collection);
  for (size_t i = 0; i < sizeof hidden / sizeof *hidden; i++)
    for (const struct store_record *record = store_after(store, slice_of(hidden[i]), (struct slice){0});
         record != NULL; record = store_after(store, slice_of(hidden[i]), store_record_id(record)))
      if (past_subject_covers(subject, store_record_id(record)))
        declarations_add_collection(all, store_record_id(record));
  for (size_t i = 0; i < all->collections.n; i++)
    add_collection(all, store, slice_of(all->collections.at[i]));
}

/* ---- Changes ---- */

static void begin_item(const char *verb, struct bytes *out) {
  bytes_printf(out, "%s%s ", out->n > 0 ? "; " : "", verb);
}

/* Returns the field of `before` that the rules name as their old name, or an empty slice. */
static struct slice find_old_name(struct slice rules, struct slice before) {
  struct slice name = field_of(rules, RENAMED_KEYWORD);
  struct json_cursor rest = json_open(json_type(name) == JSON_ARRAY ? name : slice_of("[]"));
  do {
    if (json_type(name) == JSON_STRING && find_rule(before, name).n > 0) return name;
  } while (json_next_element(&rest, &name));
  return (struct slice){0};
}

static void append_changed_fields(struct slice before, struct slice after, struct bytes *out) {
  /* Each field is looked up in the other schema. So a long list ends the comparison, and nobody reads it. */
  enum { TEXT_BYTES_MAX = 1000 };
  struct bytes renamed = {0}; /* a JSON object with the old names */
  struct slice quoted, rules;
  bytes_append_string(&renamed, "{\"\":0");
  for (struct json_cursor rest = json_open(after);
       out->n < TEXT_BYTES_MAX && json_next_member(&rest, &quoted, &rules);) {
    const struct slice old_rules = find_rule(before, quoted), old_name = find_old_name(rules, before);
    if (old_name.n > 0) {
      bytes_printf(&renamed, ",%.*s:0", (int)old_name.n, old_name.at);
      begin_item("renamed", out);
      json_decode(old_name, out);
      bytes_append_string(out, " to ");
    } else if (old_rules.n == 0 || !schemas_are_equal(old_rules, rules)) {
      begin_item(old_rules.n == 0 ? "added" : "changed", out);
    } else {
      continue;
    }
    json_decode(quoted, out);
  }
  bytes_append_string(&renamed, "}");
  for (struct json_cursor rest = json_open(before);
       out->n < TEXT_BYTES_MAX && json_next_member(&rest, &quoted, &rules);) {
    if (find_rule(after, quoted).n > 0 || find_rule(slice_of_bytes(&renamed), quoted).n > 0) continue;
    begin_item("removed", out);
    json_decode(quoted, out);
  }
  if (out->n >= TEXT_BYTES_MAX) bytes_append_string(out, "; ...");
  bytes_close(&renamed);
}

static void append_schema_change(struct slice before, struct slice after, struct bytes *out) {
  before = json_trim(stored_schema_json(before));
  after = json_trim(stored_schema_json(after));
  if (!is_json_of_type(before, JSON_OBJECT) || !is_json_of_type(after, JSON_OBJECT)) return;
  append_changed_fields(schema_properties(before), schema_properties(after), out);
  if (out->n == 0 && !schemas_are_equal(before, after)) bytes_append_string(out, "changed other rules");
}

static void append_reference(const char *verb, const struct reference *r, struct bytes *out) {
  begin_item(verb, out);
  bytes_printf(out, "%.*s (to %.*s, on delete %s)", (int)r->field.n, r->field.at, (int)r->to.n, r->to.at,
               on_delete_name(r->on_delete));
}

static void append_references_change(struct slice collection, struct slice old_text, struct slice new_text,
                                     struct bytes *out) {
  struct reference_set *before = reference_set_new(), *after = reference_set_new();
  reference_set_read(before, collection, old_text);
  reference_set_read(after, collection, new_text);
  for (size_t i = 0; i < references_all(after).n; i++) {
    const struct reference *new = references_all(after).at[i],
                           *old = references_find(before, collection, new->field);
    if (old == NULL || !reference_has_same_rule(old, new))
      append_reference(old == NULL ? "added" : "changed", new, out);
    else if (old->is_unverified != new->is_unverified)
      append_reference(new->is_unverified ? "suspended" : "verified", new, out);
  }
  for (size_t i = 0; i < references_all(before).n; i++) {
    const struct reference *old = references_all(before).at[i];
    if (references_find(after, collection, old->field) == NULL) append_reference("removed", old, out);
  }
  reference_set_release(before);
  reference_set_release(after);
}

void declaration_append_change(const struct past_change *change, struct bytes *out) {
  const struct slice before = change->previous != NULL ? store_record_body(change->previous) : slice_of("");
  const struct slice after = change->record != NULL ? store_record_body(change->record) : slice_of("");
  if (change->command == COMMAND_DECLARE_SCHEMA && before.n > 0) append_schema_change(before, after, out);
  if (change->command == COMMAND_DECLARE_SEARCH) bytes_append_slice(out, after);
  if (change->command == COMMAND_DECLARE_REFERENCES || change->command == COMMAND_REMOVE_REFERENCES)
    append_references_change(change->collection, before, after, out);
}

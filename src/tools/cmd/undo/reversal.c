#include "cmd/undo/reversal.h"

#include "client/reply.h"
#include "declare/declarations.h"
#include "schema/extensions.h"
#include "schema/field_types.h"
#include "tables/conformance.h"

#include <inttypes.h>

uint64_t interim_first_revision(struct slice json) {
  return number_of(field_of(json, INTERIM_KEYWORD), "first");
}

bool field_names_have(const field_names *names, struct slice name) {
  for (size_t i = 0; i < names->n; i++)
    if (slice_equal(names->at[i], name)) return true;
  return false;
}

static struct slice copy_name(struct undo_reversal *r, struct slice name) {
  char *text = *ARRAY_PUSH(r->texts) = memory_strndup(name.at, name.n);
  return (struct slice){text, name.n};
}

static void add_name(struct undo_reversal *r, field_names *names, struct slice name) {
  if (!field_names_have(names, name)) *ARRAY_PUSH(*names) = copy_name(r, name);
}

static struct field_place *find_place(const field_places *places, struct slice name) {
  for (size_t i = 0; i < places->n; i++)
    if (slice_equal(places->at[i].name, name)) return &places->at[i];
  return NULL;
}

/* Returns the field that has had the place, or NULL. */
static struct reversed_field *remove_place(field_places *places, struct slice name) {
  struct field_place *place = find_place(places, name);
  if (place == NULL) return NULL;
  struct reversed_field *field = place->field;
  *place = places->at[--places->n];
  return field;
}

static bool has_field(const field_places *places, const struct reversed_field *field) {
  for (size_t i = 0; i < places->n; i++)
    if (places->at[i].field == field) return true;
  return false;
}

static bool has_old_field(const field_places *places, struct slice old_name) {
  for (size_t i = 0; i < places->n; i++)
    if (!places->at[i].field->is_new && slice_equal(places->at[i].field->old_name, old_name)) return true;
  return false;
}

const struct field_place *reversed_schema_find(const struct reversed_schema *schema, struct slice name) {
  return find_place(&schema->places, name);
}

/* ---- The schemas ---- */

static struct schema *compile_if_strict(struct slice text) {
  if (text.n == 0 || !stored_schema_is_strict(text)) return NULL;
  if (!is_json_of_type(json_trim(stored_schema_json(text)), JSON_OBJECT)) return NULL;
  struct schema *schema = schema_of_stored(text);
  if (schema_compile(schema, &(size_t){SIZE_MAX}) == SCHEMA_VALID) return schema;
  schema_release(schema);
  return NULL;
}

static bool lists_field(const struct schema *schema, struct slice name) {
  return schema != NULL && field_type_lists_field(schema, schema_document_type(schema), name);
}

static unsigned kinds_of_field(const struct schema *schema, struct slice name) {
  return field_type_of_field(schema, schema_document_type(schema), name)->kinds;
}

static bool refuses_field(const struct schema *schema, struct slice name) {
  return schema != NULL && !slice_is(name, "id") && kinds_of_field(schema, name) == 0;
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
  r->old = old != NULL ? compile_if_strict(store_record_body(old)) : NULL;
  return r;
}

static struct reversed_field *add_field(struct undo_reversal *r, struct slice name) {
  struct reversed_field *field = *ARRAY_PUSH(r->fields) = memory_zalloc(sizeof *field);
  field->old_name = copy_name(r, name);
  return field;
}

/* Returns true if a name without a place still belongs to the old schema's field. */
static bool keeps_old_meaning(const struct undo_reversal *r, struct slice name) {
  return !refuses_field(r->old, name) && !field_names_have(&r->vacated, name);
}

/* Returns true if the schema belongs to an undo whose mistake has added the field. */
static bool takes_back_declaration(const struct reversed_schema *schema, const struct reversed_field *field) {
  return schema->noted_first != 0 && field->declared >= schema->noted_first;
}

/* Takes a field that the table `next` removes or renames. Only a rename from a listed field to a free name
 * can be reversed by moving the values back. After any other, the filling's writes are taken back. */
static void follow_old_name(struct undo_reversal *r, const struct schema *previous,
                            struct reversed_schema *next, struct old_name old, bool is_mistake) {
  struct reversed_field *field = remove_place(&next->places, old.name);
  if (field == NULL && !keeps_old_meaning(r, old.name)) return;
  if (field == NULL) {
    field = add_field(r, old.name);
    if (r->old != NULL) add_name(r, &r->vacated, old.name);
  }

  /* A user has declared a removed field again, and an undo takes that back. Its values are no loss. */
  if (!old.is_renamed && !field->is_new && takes_back_declaration(next, field))
    field->is_new = field->is_withdrawn = true;
  if (field->is_new && next->is_unfinished) *ARRAY_PUSH(r->leaving) = (struct field_place){old.name, field};

  const bool merges = old.is_renamed && (lists_field(previous, old.new_name) ||
                                         find_place(&next->places, old.new_name) != NULL);
  if (old.is_renamed && !merges && (field->is_new || lists_field(r->old, field->old_name)))
    *ARRAY_PUSH(next->places) = (struct field_place){old.new_name, field};
  else if (!field->is_new && is_mistake && next->is_unfinished)
    add_name(r, &r->lost, field->old_name);
  else if (!field->is_new && next->is_unfinished && next->noted_first != 0)
    next->repeats_loss |= field_names_have(&r->lost, field->old_name);
}

/* Returns true if `next` declares a new field under a name that the old schema allows, and that is free. */
static bool replaces_old_field(const struct undo_reversal *r, const struct reversed_schema *next,
                               struct slice name, bool is_mistake) {
  /* A user who declares a removed field again means the same one, unless it has another type. */
  if (next->noted_first == 0)
    return next->schema != NULL &&
           (kinds_of_field(next->schema, name) & ~(kinds_of_field(r->old, name) | KIND_NULL)) != 0;

  /* An undo brings back the field that has had the name before its own mistake. If that was before the old
   * schema, the field was gone by then. */
  return next->noted_first <= r->since && is_mistake;
}

/* If `next` belongs to an undo, returns the field that has had the name before that undo's mistake, and has
 * been removed since. Otherwise returns NULL. */
static struct reversed_field *find_returning_field(const struct undo_reversal *r,
                                                   const struct reversed_schema *next, struct slice name) {
  const struct reversed_schema *before =
      next->noted_first > r->since ? undo_reversal_at(r, next->noted_first - 1) : NULL;
  const struct field_place *place = before != NULL ? find_place(&before->places, name) : NULL;
  if (place == NULL || has_field(&next->places, place->field)) return NULL;
  return place->field->is_new || !has_old_field(&next->places, place->field->old_name) ? place->field : NULL;
}

static void replace_field(field_places *places, const struct reversed_field *old,
                          struct reversed_field *new) {
  for (size_t i = 0; i < places->n; i++)
    if (places->at[i].field == old) places->at[i].field = new;
}

/* Takes a name that an undo lists, and gives it back to the field that the undo's mistake has removed. */
static void follow_returning_field(struct undo_reversal *r, struct reversed_schema *next, struct slice name) {
  struct reversed_field *field = find_returning_field(r, next, name);
  if (field == NULL) return;

  const struct field_place *place = find_place(&next->places, name);
  if (place == NULL) {
    *ARRAY_PUSH(next->places) = (struct field_place){copy_name(r, name), field};
    if (field->is_withdrawn) field->is_new = field->is_withdrawn = false;
    return;
  }

  /* That mistake has also declared the name again. Its undo keeps the values, so both are one field. */
  const struct reversed_field *twin = place->field;
  if (!takes_back_declaration(next, twin) || !slice_equal(twin->old_name, name)) return;
  for (size_t i = 0; i < r->schemas.n; i++) replace_field(&r->schemas.at[i].places, twin, field);
  replace_field(&next->places, twin, field);
}

/* Takes a field in the "properties" of `next`. */
static void follow_listed_name(struct undo_reversal *r, struct reversed_schema *next, struct slice name,
                               struct slice rules, bool is_mistake) {
  follow_returning_field(r, next, name);
  struct field_place *place = find_place(&next->places, name);
  if (place == NULL && keeps_old_meaning(r, name)) return;
  if (place == NULL) {
    struct reversed_field *field = add_field(r, name);
    field->is_new = refuses_field(r->old, name) || has_old_field(&next->places, name) ||
                    replaces_old_field(r, next, name, is_mistake);
    if (next->noted_first == 0) field->declared = next->revision;
    place = ARRAY_PUSH(next->places);
    *place = (struct field_place){field->old_name, field};
  }

  struct reversed_field *field = place->field;
  if (field->is_new && refuses_field(r->old, name)) add_name(r, &r->added, name);
  field->rules.n = 0;
  bytes_append_slice(&field->rules, rules);
}

void undo_reversal_add(struct undo_reversal *r, uint64_t revision, struct slice text, bool is_mistake) {
  const struct stored_schema stored = stored_schema_parse(text);
  const struct reversed_schema *last = undo_reversal_at(r, UINT64_MAX);
  const struct schema *previous = last != NULL ? last->schema : r->old;
  struct reversed_schema next = {
      .revision = revision, .is_unfinished = stored.filling.n > 0, .schema = compile_if_strict(text)};
  for (size_t i = 0; last != NULL && i < last->places.n; i++) *ARRAY_PUSH(next.places) = last->places.at[i];
  const struct slice json = json_trim(stored.json);
  const bool has_keywords = text.n > 0 && is_json_of_type(json, JSON_OBJECT);
  next.noted_first = has_keywords ? interim_first_revision(json) : 0;
  if (is_mistake) r->last_revision = revision;

  for (size_t i = 0; next.schema != NULL && i < schema_old_names_count(next.schema); i++) {
    const struct old_name old = schema_old_name_at(next.schema, i);
    struct old_name earlier;
    /* Tables keep their old names for backups, so only the first mention changes a document. */
    if (previous == NULL || !schema_find_old_name(previous, old.name, &earlier))
      follow_old_name(r, previous, &next, old, is_mistake);
    if (!next.is_unfinished) remove_place(&r->leaving, old.name);
  }

  if (has_keywords) {
    struct bytes name = {0};
    struct slice quoted, rules;
    for (struct json_cursor rest = json_open(schema_properties(json));
         json_next_member(&rest, &quoted, &rules); name.n = 0) {
      json_decode(quoted, &name);
      follow_listed_name(r, &next, (struct slice){bytes_text(&name), name.n}, rules, is_mistake);
    }
    bytes_close(&name);
  }
  *ARRAY_PUSH(r->schemas) = next;
}

void undo_reversal_free(struct undo_reversal *r) {
  for (size_t i = 0; i < r->schemas.n; i++) {
    schema_release(r->schemas.at[i].schema);
    ARRAY_CLOSE(r->schemas.at[i].places);
  }
  for (size_t i = 0; i < r->fields.n; i++) {
    bytes_close(&r->fields.at[i]->rules);
    free(r->fields.at[i]);
  }
  for (size_t i = 0; i < r->texts.n; i++) free(r->texts.at[i]);
  schema_release(r->old);
  ARRAY_CLOSE(r->schemas);
  ARRAY_CLOSE(r->fields);
  ARRAY_CLOSE(r->added);
  ARRAY_CLOSE(r->vacated);
  ARRAY_CLOSE(r->lost);
  ARRAY_CLOSE(r->leaving);
  ARRAY_CLOSE(r->texts);
  ARRAY_CLOSE(r->stored_added);
  ARRAY_CLOSE(r->to_rename);
  ARRAY_CLOSE(r->to_remove);
  free(r);
}

const struct reversed_schema *undo_reversal_at(const struct undo_reversal *r, uint64_t revision) {
  const size_t end = FIRST_WHERE(i, 0, r->schemas.n, r->schemas.at[i].revision > revision);
  return end > 0 ? &r->schemas.at[end - 1] : NULL;
}

/* ---- The way back ---- */

/* Returns the name under which a field waits while its present one goes to another. A repeated undo chooses
 * the same, and so finds the field's indexes again. */
static struct slice spare_name(struct undo_reversal *r, struct slice name) {
  struct bytes text = {0};
  bytes_append_slice(&text, name);
  bytes_printf(&text, "_undo_%" PRIu64, r->last_revision);
  const struct slice spare = copy_name(r, slice_of_bytes(&text));
  bytes_close(&text);
  return spare;
}

static struct slice final_name(struct undo_reversal *r, struct field_place place) {
  if (!place.field->is_new) return place.field->old_name;
  return lists_field(r->old, place.name) ? spare_name(r, place.name) : place.name;
}

renamed_fields undo_reversal_list_renames(struct undo_reversal *r, const struct reversed_schema *schema) {
  renamed_fields renames = {0};
  for (size_t i = 0; i < schema->places.n; i++) {
    const struct renamed_field rename = {final_name(r, schema->places.at[i]), schema->places.at[i].name};
    if (!slice_equal(rename.old_name, rename.new_name)) *ARRAY_PUSH(renames) = rename;
  }
  return renames;
}

renamed_fields undo_reversal_take_round(struct undo_reversal *r, renamed_fields *left) {
  renamed_fields round = {0}, later = {0};
  for (const struct renamed_field *rename = left->at; rename < left->at + left->n; rename++) {
    bool must_wait = false, is_in_the_way = false;
    for (const struct renamed_field *other = left->at; other < left->at + left->n; other++) {
      must_wait |= slice_equal(rename->old_name, other->new_name);
      is_in_the_way |= slice_equal(other->old_name, rename->new_name);
    }
    /* A field that waits for its old name must still free its present one, or a swap would never begin. */
    struct slice name = rename->old_name;
    if (must_wait) name = is_in_the_way ? spare_name(r, rename->new_name) : rename->new_name;
    if (!slice_equal(name, rename->new_name))
      *ARRAY_PUSH(round) = (struct renamed_field){name, rename->new_name};
    if (must_wait) *ARRAY_PUSH(later) = (struct renamed_field){rename->old_name, name};
  }
  assert(round.n > 0 || left->n == 0);
  ARRAY_CLOSE(*left);
  *left = later;
  return round;
}

static bool reuses_name(const struct undo_reversal *r, const struct reversed_schema *schema) {
  for (size_t i = 0; i < schema->places.n; i++) {
    const struct field_place place = schema->places.at[i];
    const bool is_own_name = !place.field->is_new && slice_equal(place.field->old_name, place.name);
    if (!is_own_name && lists_field(r->old, place.name)) return true;
  }
  return false;
}

void undo_reversal_end(struct undo_reversal *r) {
  const struct reversed_schema *last = undo_reversal_at(r, UINT64_MAX);
  for (size_t i = 0; i < r->schemas.n; i++) r->has_reused_name |= reuses_name(r, &r->schemas.at[i]);
  r->to_rename = undo_reversal_list_renames(r, last);

  for (size_t i = 0; i < last->places.n; i++) {
    if (!last->places.at[i].field->is_new) continue;
    *ARRAY_PUSH(r->stored_added) = last->places.at[i];
    add_name(r, &r->to_remove, final_name(r, last->places.at[i]));
  }
  /* Some documents still have these names. If the old schema needs one, the undo first finishes the filling.
   */
  for (size_t i = 0; i < r->leaving.n; i++) {
    const struct field_place place = r->leaving.at[i];
    if (!has_field(&r->stored_added, place.field)) *ARRAY_PUSH(r->stored_added) = place;
    if (!lists_field(r->old, place.name) && find_place(&last->places, place.name) == NULL)
      add_name(r, &r->to_remove, place.name);
  }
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
    const struct field_place *place = find_place(&schema->places, name);
    const bool goes = place != NULL ? place->field->is_new : field_names_have(&r->added, name);
    const char *end = value.at + value.n;
    assert(end != NULL); /* so `kept_end` is NULL only until a field stays */
    if (goes) {
      bytes_append(out, copied, (size_t)((kept_end != NULL ? kept_end : quoted.at) - copied));
      while (kept_end == NULL && *end != '"' && *end != '}') end++;
      copied = end;
    } else if (place != NULL && !slice_equal(place->field->old_name, name)) {
      bytes_append(out, copied, (size_t)(quoted.at - copied));
      name_quote(place->field->old_name, out);
      copied = quoted.at + quoted.n;
    }
    if (!goes || kept_end != NULL) kept_end = end;
  }
  bytes_append(out, copied, (size_t)(body.at + body.n - copied));
  bytes_close(&text);
}

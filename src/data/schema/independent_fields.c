#include "schema/independent_fields.h"

#include "schema/internal.h"
#include "json/same_fields.h"

enum { ROOT = 0 }; /* the token of the whole schema */

bool schema_has_independent_fields(const struct schema *s) {
  const struct node *root = schema_node(s, ROOT);
  for (uint32_t i = 0; i < root->n_rules; i++) {
    const enum keyword keyword = s->rules.at[root->first_rule + i].keyword;
    if (keyword != KEYWORD_PROPERTIES && keyword != KEYWORD_REQUIRED && keyword != KEYWORD_TAG) return false;
  }
  return true;
}

/* ---- Comparing two versions of a document ---- */

/* Takes a field off the front of `rest`, if that begins with its bytes, up to the next field. The last one of
 * an object has no comma, and may be the beginning of a longer number. */
static bool skip_same_field(struct slice *rest, struct slice field, bool is_last) {
  if (is_last || rest->n <= field.n || memcmp(rest->at, field.at, field.n) != 0) return false;
  if (rest->at[field.n] != '"') return false; /* more white space follows */
  *rest = (struct slice){rest->at + field.n, rest->n - field.n};
  return true;
}

bool excerpt_of_changes(struct slice before, struct slice after, size_t bytes_max, struct bytes *out) {
  struct json_cursor old = json_open(before), new = json_open(after);
  struct slice name, value, old_name, old_value;
  bytes_append_string(out, "{");
  while (json_next_member(&new, &name, &value)) {
    const struct slice field = {name.at, (size_t)(new.rest.at - name.at)};
    if (skip_same_field(&old.rest, field, new.rest.n == 0)) continue;
    if (json_next_member(&old, &old_name, &old_value)) {
      if (!slice_equal(old_name, name)) return false;
      if (slice_equal(old_value, value)) continue;
    }

    const struct slice changed = {name.at, (size_t)(value.at + value.n - name.at)};
    if (out->n + changed.n > bytes_max) return false;
    if (out->n > 1) bytes_append_string(out, ",");
    bytes_append_slice(out, changed);

    /* Mostly one field has changed, so the others need no walk. */
    if (slice_equal(old.rest, new.rest)) old.rest.n = new.rest.n = 0;
  }
  bytes_append_string(out, "}");
  return old.rest.n == 0;
}

/* ---- Comparing two schemas ---- */

/* Loops over the tokens of an object's names. */
#define FOR_EACH_NAME(name, s, object)                                                                       \
  for (uint32_t name = (object) + 1; (name) < tape_next(&(s)->tape, object);                                 \
       (name) = tape_next(&(s)->tape, (name) + 1))

/* Returns true if b's object has the field of a's name, with the same text apart from white space. */
static bool has_same_field(const struct schema *a, uint32_t name, const struct schema *b, uint32_t object) {
  const uint32_t other = schema_find(b, object, tape_text(&a->tape, name));
  return other != 0 &&
         json_is_same_value(tape_source_of_field(&a->tape, name), tape_source_of_field(&b->tape, other));
}

static bool may_grow(const struct schema *s, uint32_t name) {
  return schema_string_is(s, name, "properties") || schema_string_is(s, name, "required") ||
         schema_string_is(s, name, "$defs");
}

static bool keeps_keywords(const struct schema *a, const struct schema *b) {
  FOR_EACH_NAME(name, a, ROOT) {
    if (!may_grow(a, name) && !has_same_field(a, name, b, ROOT)) return false;
  }
  return true;
}

static bool keeps_subschemas(const struct schema *old, const struct schema *wider, const char *keyword) {
  const uint32_t before = schema_keyword(old, ROOT, keyword), after = schema_keyword(wider, ROOT, keyword);
  if (before == 0) return true;
  if (after == 0) return false;
  FOR_EACH_NAME(name, old, before) {
    if (!has_same_field(old, name, wider, after)) return false;
  }
  return true;
}

static bool forbids(const struct schema *s, struct slice name) {
  return field_type_of_field(s, schema_document_type(s), name)->kinds == 0;
}

static bool lists(const struct schema *s, const char *keyword, struct slice name) {
  const uint32_t list = schema_keyword(s, ROOT, keyword);
  return list != 0 && schema_find(s, list, name) != 0;
}

/* Returns true if each name that is new in `properties` or `required` is missing from all old documents. */
static bool adds_only_forbidden_names(const struct schema *old, const struct schema *wider) {
  const uint32_t properties = schema_keyword(wider, ROOT, "properties");
  if (properties == 0) return false;
  FOR_EACH_NAME(token, wider, properties) {
    const struct slice name = tape_text(&wider->tape, token);
    if (!lists(old, "properties", name) && !forbids(old, name)) return false;
  }

  const uint32_t required = schema_keyword(wider, ROOT, "required");
  for (uint32_t i = 0; required != 0 && i < tape_size(&wider->tape, required); i++) {
    const struct slice name = tape_text(&wider->tape, required + 1 + i);
    if (!lists(old, "required", name) && !forbids(old, name)) return false;
  }
  return true;
}

/* A $ref to the whole schema would give inner objects the new fields too. */
static bool is_simple_table(const struct schema *s) {
  return s->is_table && schema_has_independent_fields(s) && !schema_node(s, ROOT)->is_target &&
         tape_type(&s->tape, ROOT) == JSON_OBJECT;
}

bool schema_only_adds_fields(const struct schema *old, const struct schema *wider, size_t *budget) {
  if (!is_simple_table(old) || !is_simple_table(wider)) return false;
  if (old->has_formats != wider->has_formats || old->is_extended != wider->is_extended ||
      old->old_fields.n != wider->old_fields.n)
    return false;

  budget_spend(budget, old->text.n + wider->text.n);
  return keeps_keywords(old, wider) && keeps_keywords(wider, old) &&
         keeps_subschemas(old, wider, "properties") && keeps_subschemas(old, wider, "$defs") &&
         adds_only_forbidden_names(old, wider);
}

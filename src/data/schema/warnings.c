/* Finds the parts of a valid schema that check nothing, or act only at some levels. JSON Schema allows them,
 * and stored schemas have them, so they compile. declarations/admission.h refuses them in new declarations.
 */
#include "schema/internal.h"

#include <assert.h>

/* A "title" that is an object was meant as a field. */
static bool is_annotation(struct slice name, enum json_type type) {
  static const struct {
    const char *name;
    bool may_be_object;
  } annotations[] = {
      {"title", false},
      {"description", false},
      {"markdownDescription", false},
      {"$comment", false},
      {"id", false},
      {"format", false},
      {"deprecated", false},
      {"readOnly", false},
      {"writeOnly", false},
      {"examples", false},
      {"contentEncoding", false},
      {"contentMediaType", false},
      {"contentSchema", true},
      {"default", true},
      {"example", true},
      {"discriminator", true},
      {"externalDocs", true},
      {"xml", true},
      {"$vocabulary", true},
  };
  for (size_t i = 0; i < sizeof annotations / sizeof annotations[0]; i++)
    if (slice_is(name, annotations[i].name)) return annotations[i].may_be_object || type != JSON_OBJECT;
  return (name.n >= 2 && memcmp(name.at, "x-", 2) == 0) || (slice_is(name, "nullable") && type == JSON_FALSE);
}

/* Returns NULL if the unknown name needs no warning. */
static const char *advice_for_unknown(const struct schema *s, uint32_t name, uint64_t *work) {
  const struct slice text = tape_text(&s->tape, name);
  const enum json_type type = tape_type(&s->tape, name + 1);
  if (is_annotation(text, type)) return NULL;
  /* References may lead into any field, such as OpenAPI's "components". */
  for (uint32_t token = name + 1; token < tape_next(&s->tape, name + 1); token++, ++*work)
    if (s->meanings[token].node != 0) return NULL;
  if (slice_is(text, "nullable")) return "To allow null, declare the schema with the option \"nullable\"";
  if (slice_is(text, "$jsonSchema")) return "It is MongoDB's: declare only the schema within it";
  if (slice_is(text, "bsonType")) return "It is MongoDB's: use \"type\" with the types of JSON";
  if (type == JSON_OBJECT) return "If it is a field of the documents, put it into \"properties\"";
  return "Correct its name, or begin it with \"x-\" if it is only a note";
}

/* Returns the work. */
static size_t append_pointer(const struct schema *s, uint32_t token, struct bytes *out) {
  enum { PATH_BYTES_MAX = 1024 };
  struct trail trail = {0};
  size_t budget = SIZE_MAX;
  trail_begin(&trail, token);
  trail_step(&trail, &s->tape, &budget);
  text_append_cut(out, trail_pointer(&trail), PATH_BYTES_MAX);
  trail_close(&trail);
  return SIZE_MAX - budget;
}

void warn_of_keyword(struct schema *s, uint32_t name, uint64_t *work) {
  enum { KEYWORD_UNITS = 64 };
  static const char *const reasons[] = {
      [IGNORED_FOR_TYPE] = "It does not apply to the \"type\" beside it",
      [IGNORED_WITHOUT_IF] = "It needs \"if\" beside it",
      [IGNORED_WITHOUT_THEN] = "It needs \"then\" or \"else\" beside it",
      [IGNORED_WITHOUT_CONTAINS] = "It needs \"contains\" beside it",
      [IGNORED_WITHOUT_TUPLE] = "It applies only if \"items\" is an array",
      [IGNORED_BESIDE_ITEMS] = "It applies only if \"items\" is an array",
  };
  const enum ignored ignored = s->meanings[name].ignored;
  if (ignored == IGNORED_NOT || s->warnings.n == SCHEMA_IGNORED_MAX) return;
  /* A rule for additional items holds where there can be none. */
  const bool is_void = ignored != IGNORED_BESIDE_ITEMS;
  *work += KEYWORD_UNITS;
  for (uint32_t i = 0; i < s->warnings.n; i++)
    if (slice_equal(tape_text(&s->tape, s->warnings.at[i].name), tape_text(&s->tape, name)) &&
        (s->warnings.at[i].is_void || !is_void))
      return;
  const char *advice = ignored == IGNORED_UNKNOWN ? advice_for_unknown(s, name, work) : reasons[ignored];
  if (advice == NULL) return;

  struct warning warning = {.name = name, .is_void = is_void};
  *work += append_pointer(s, name, &warning.path);
  bytes_append_string(&warning.detail, "The keyword at ");
  bytes_append_slice(&warning.detail, slice_of_bytes(&warning.path));
  bytes_printf(&warning.detail, " is ignored. %s.", advice);
  *ARRAY_PUSH(s->warnings) = warning;
}

static bool is_empty(const struct schema *s, uint32_t subschema) {
  return schema_node(s, subschema)->types == TYPE_ANY && schema_node(s, subschema)->n_rules == 0;
}

static bool checks_fields(const struct schema *s, const struct rule *rule) {
  const uint32_t map = rule->operand, additional = rule->properties.additional;
  for (uint32_t name = map + 1; map != 0 && name < tape_next(&s->tape, map);
       name = tape_next(&s->tape, name + 1))
    if (!is_empty(s, name + 1)) return true;
  return rule->properties.patterns != 0 || (additional != 0 && !is_empty(s, additional));
}

/* The recursion ends, since a valid schema has no chain of more than SCHEMA_CHAIN_MAX references. */
static bool checks_documents(const struct schema *s, const struct node *node) {
  for (uint32_t i = 0; i < node->n_rules; i++) {
    const struct rule *rule = &s->rules.at[node->first_rule + i];
    if ((rule->types & TYPE_OBJECT) == 0) continue;
    if (rule->keyword == KEYWORD_REQUIRED && rule->count == 0) continue;
    if (rule->keyword == KEYWORD_PROPERTIES && !checks_fields(s, rule)) continue;
    if (rule->keyword == KEYWORD_REF && !checks_documents(s, schema_node(s, rule->target))) continue;
    return true;
  }
  return (node->types & TYPE_OBJECT) == 0;
}

void warn_of_empty_schema(struct schema *s, uint64_t *work) {
  struct warning warning = {0};
  *work += s->nodes.n;
  if (checks_documents(s, &s->nodes.at[0])) return;
  bytes_append_string(&warning.detail, "The schema has no rule for documents, so every document fits it.");
  *ARRAY_PUSH(s->warnings) = warning;
}

bool schema_warning(const struct schema *s, size_t index, struct slice *path, struct slice *detail) {
  if (index >= s->warnings.n) return false;
  *path = slice_of_bytes(&s->warnings.at[index].path);
  *detail = slice_of_bytes(&s->warnings.at[index].detail);
  return true;
}

bool schema_find_void_rule(const struct schema *s, struct schema_fault *fault) {
  for (uint32_t i = 0; i < s->warnings.n; i++) {
    const struct warning *w = &s->warnings.at[i];
    if (!w->is_void) continue;
    *fault = (struct schema_fault){slice_of_bytes(&w->path), "ignored", slice_of_bytes(&w->detail)};
    return true;
  }
  return false;
}

/* ---- Features ---- */

/* Another program may use one of our "x-" names. So a keyword counts only with a value that a table takes. */
static bool has_feature(const struct schema *s, uint32_t name, enum schema_feature feature) {
  const uint32_t value = name + 1;
  const enum json_type type = tape_type(&s->tape, value);
  const bool is_timestamp = schema_string_is(s, name, TIMESTAMP_KEYWORD);
  switch (feature) {
  case FEATURE_DEFAULT:
    return schema_string_is(s, name, "default");
  case FEATURE_TIME:
    return schema_string_is(s, name, "format") && schema_string_is(s, value, "date-time");
  case FEATURE_TIMESTAMP:
    return is_timestamp && (schema_string_is(s, value, "created") || schema_string_is(s, value, "updated"));
  case FEATURE_EXTENSION: /* a default of now, serial ids, and removed or renamed fields */
    return (is_timestamp && schema_string_is(s, value, "default")) ||
           (schema_string_is(s, name, SERIAL_KEYWORD) && type == JSON_TRUE) ||
           (schema_string_is(s, name, REMOVED_KEYWORD) && type == JSON_ARRAY) ||
           (schema_string_is(s, name, RENAMED_KEYWORD) && (type == JSON_STRING || type == JSON_ARRAY));
  case FEATURE_MICROSECONDS:
    return schema_string_is(s, name, DIGITS_KEYWORD) && value_names_microseconds(s, value);
  case FEATURE_UUID:
    return schema_string_is(s, name, "format") && value_names_uuid(s, value);
  case SCHEMA_FEATURES:
    break;
  }
  return false;
}

void note_feature(struct schema *s, uint32_t name) {
  /* None of these keywords has a rule of the standard, so the compiler has marked them as unknown. */
  if (s->meanings[name].ignored != IGNORED_UNKNOWN) return;
  for (enum schema_feature feature = 0; feature < SCHEMA_FEATURES; feature++)
    if (s->features[feature] == 0 && has_feature(s, name, feature)) s->features[feature] = name;
}

bool schema_find_feature(const struct schema *s, enum schema_feature feature, struct bytes *path) {
  assert(s->translation != NULL && s->result == SCHEMA_VALID);
  if (s->features[feature] != 0 && path != NULL) append_pointer(s, s->features[feature], path);
  return s->features[feature] != 0;
}

bool schema_needs_level(const struct schema *s) {
  return schema_find_feature(s, FEATURE_DEFAULT, NULL) || schema_find_feature(s, FEATURE_TIME, NULL) ||
         schema_find_void_rule(s, &(struct schema_fault){0});
}

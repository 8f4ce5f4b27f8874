#include "cmd/undo/interim.h"

#include "schema/extensions.h"

#include <assert.h>
#include <inttypes.h>

static struct slice keyword_of(const struct declared *schema, const char *keyword) {
  return schema != NULL ? field_of(slice_of_bytes(&schema->json), keyword) : slice_of("null");
}

bool is_interim_schema(const struct declared *schema, const struct undo_reversal *reversal) {
  return number_of(keyword_of(schema, INTERIM_KEYWORD), "last") == reversal->last_revision;
}

uint64_t interim_first_revision(struct slice json) {
  return number_of(field_of(json, INTERIM_KEYWORD), "first");
}

struct slice properties_of(const struct declared *schema) {
  return schema_properties(schema != NULL ? slice_of_bytes(&schema->json) : slice_of("{}"));
}

static bool is_keyword(struct slice quoted, const char *quoted_keyword) {
  return json_strings_equal(quoted, slice_of(quoted_keyword));
}

/* Appends a comma, unless an object or array has just begun. */
static void separate(struct bytes *out) {
  const uint8_t last = out->data[out->n - 1];
  if (last != '{' && last != '[') bytes_append_string(out, ",");
}

static void append_name(struct slice name, struct bytes *out) {
  separate(out);
  name_quote(name, out);
}

static void append_member(struct slice quoted, struct slice value, struct bytes *out) {
  separate(out);
  bytes_printf(out, "%.*s:%.*s", (int)quoted.n, quoted.at, (int)value.n, value.at);
}

/* Returns the field that has or has had this name, or NULL. */
static const struct renamed_field *find_renamed(const struct interim_schema *s, struct slice name) {
  for (const struct renamed_field *field = s->renamed.at; field < s->renamed.at + s->renamed.n; field++)
    if (slice_equal(field->new_name, name) || slice_equal(field->old_name, name)) return field;
  return NULL;
}

static void append_renamed_property(const struct renamed_field *field, struct slice rules,
                                    struct bytes *out) {
  struct slice keyword, value;
  append_name(field->old_name, out);
  bytes_append_string(out, ":{\"" RENAMED_KEYWORD "\":");
  name_quote(field->new_name, out);
  for (struct json_cursor rest = json_open(json_type(rules) == JSON_OBJECT ? rules : slice_of("{}"));
       json_next_member(&rest, &keyword, &value);)
    if (!is_keyword(keyword, "\"" RENAMED_KEYWORD "\"")) append_member(keyword, value, out);
  bytes_append_string(out, "}");
}

/* Returns the rules that a lenient schema keeps for a field. */
static struct slice lenient_rules(const struct interim_schema *s, struct slice name, struct slice rules) {
  assert(s->base != NULL); /* the field is one of its own */
  if (slice_is(name, "id") && s->base->is_serial)
    return slice_of("{\"type\":\"integer\",\"" SERIAL_KEYWORD "\":true}");
  const bool is_timestamp = s->base->is_table && json_type(field_of(rules, "x-timestamp")) == JSON_STRING;
  return is_timestamp ? rules : slice_of("{}");
}

static void append_properties(const struct interim_schema *s, struct bytes *out) {
  struct slice quoted, rules;
  struct bytes text = {0};
  bool *is_listed = memory_zalloc(s->renamed.n + 1);
  bytes_append_string(out, ",\"properties\":{");
  for (struct json_cursor rest = json_open(properties_of(s->base)); json_next_member(&rest, &quoted, &rules);
       text.n = 0) {
    json_decode(quoted, &text);
    const struct slice name = slice_of_bytes(&text);
    const struct renamed_field *renamed = find_renamed(s, name);
    if (s->is_lenient) rules = lenient_rules(s, name, rules);
    if (field_names_have(&s->unchecked, name)) rules = slice_of("{}");
    if (renamed != NULL && slice_equal(renamed->new_name, name)) {
      is_listed[renamed - s->renamed.at] = true;
      append_renamed_property(renamed, rules, out);
    } else if (renamed == NULL && !field_names_have(&s->removed, name)) {
      append_member(quoted, rules, out);
    }
  }
  for (size_t i = 0; i < s->renamed.n; i++)
    if (!is_listed[i]) append_renamed_property(&s->renamed.at[i], slice_of("{}"), out);
  bytes_append_string(out, "}");
  free(is_listed);
  bytes_close(&text);
}

/* Returns the elements of the base's array of names. A lenient schema has none. */
static struct json_cursor open_names(const struct interim_schema *s, const char *keyword) {
  const struct slice names = keyword_of(s->base, keyword);
  return json_open(json_type(names) == JSON_ARRAY && !s->is_lenient ? names : slice_of("[]"));
}

static void append_required(const struct interim_schema *s, struct bytes *out) {
  struct slice quoted;
  struct bytes text = {0};
  bytes_append_string(out, ",\"required\":[");
  for (struct json_cursor rest = open_names(s, "required"); json_next_element(&rest, &quoted); text.n = 0) {
    if (json_type(quoted) == JSON_STRING) json_decode(quoted, &text);
    const struct slice name = slice_of_bytes(&text);
    const struct renamed_field *renamed = find_renamed(s, name);
    if (!field_names_have(&s->removed, name) && !field_names_have(&s->unchecked, name) &&
        !field_names_have(&s->optional, name))
      append_name(renamed != NULL ? renamed->old_name : name, out);
  }
  bytes_append_string(out, "]");
  bytes_close(&text);
}

static void append_removed(const struct interim_schema *s, struct bytes *out) {
  struct slice quoted;
  struct bytes names = {0}, text = {0};
  bytes_append_string(&names, "[");
  for (struct json_cursor rest = open_names(s, REMOVED_KEYWORD); json_next_element(&rest, &quoted);
       text.n = 0) {
    if (json_type(quoted) == JSON_STRING) json_decode(quoted, &text);
    const struct slice name = slice_of_bytes(&text);
    if (!field_names_have(&s->removed, name) && find_renamed(s, name) == NULL) append_name(name, &names);
  }
  for (size_t i = 0; i < s->removed.n; i++) append_name(s->removed.at[i], &names);
  if (names.n > 1) bytes_printf(out, ",\"" REMOVED_KEYWORD "\":%s]", bytes_text(&names));
  bytes_close(&names);
  bytes_close(&text);
}

static bool is_rewritten(const struct interim_schema *s, struct slice keyword) {
  /* A timestamp's rules may refer to a definition. */
  if (s->is_lenient) return !is_keyword(keyword, "\"$defs\"") && !is_keyword(keyword, "\"definitions\"");
  return is_keyword(keyword, "\"properties\"") || is_keyword(keyword, "\"required\"") ||
         is_keyword(keyword, "\"" REMOVED_KEYWORD "\"") || is_keyword(keyword, "\"" INTERIM_KEYWORD "\"");
}

void interim_schema_append(const struct interim_schema *s, struct bytes *out) {
  struct slice base = s->base != NULL ? slice_of_bytes(&s->base->json) : slice_of("{}"), keyword, value;
  if (json_type(base) != JSON_OBJECT) base = slice_of("{}");
  const struct undo_reversal *reversal = s->reversal;
  bytes_printf(out, "{\"" INTERIM_KEYWORD "\":{\"first\":%" PRIu64 ",\"last\":%" PRIu64 "}",
               reversal->schemas.at[0].revision, reversal->last_revision);
  for (struct json_cursor rest = json_open(base); json_next_member(&rest, &keyword, &value);)
    if (!is_rewritten(s, keyword)) append_member(keyword, value, out);
  append_properties(s, out);
  append_required(s, out);
  append_removed(s, out);
  bytes_append_string(out, s->is_lenient ? ",\"additionalProperties\":true}" : "}");
}

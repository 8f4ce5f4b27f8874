/* Writes an interim schema (interim.h) as JSON text. It is a copy of a base schema, with these changes:
 *
 * - A renamed field is listed under its old name, with "x-renamed-from" and its present name. The table's
 *   filling then moves the values back.
 * - A removed field moves from "properties" to "x-removed". The filling then deletes its values.
 * - An unchecked field loses its rules. It need not be present, and neither need an optional one.
 * - A violated field is one in which a stored document breaks the base. It keeps only its default.
 * - A returning field moves from "x-removed" to "properties", without rules.
 * - A lenient schema is for documents that the base would refuse. It drops nearly all rules. */
#include "cmd/undo/interim.h"

#include "schema/extensions.h"
#include "schema/field_summary.h"
#include "schema/field_types.h"

#include <assert.h>
#include <inttypes.h>

static struct slice keyword_of(const struct declared *schema, const char *keyword) {
  return schema != NULL ? field_of(slice_of_bytes(&schema->json), keyword) : slice_of("null");
}

bool is_interim_schema(const struct declared *schema, const struct undo_reversal *reversal) {
  return number_of(keyword_of(schema, INTERIM_KEYWORD), "last") == reversal->last_revision;
}

struct slice properties_of(const struct declared *schema) {
  return schema_properties(schema != NULL ? slice_of_bytes(&schema->json) : slice_of("{}"));
}

static bool is_keyword(struct slice quoted, const char *quoted_keyword) {
  return json_strings_equal(quoted, slice_of(quoted_keyword));
}

/* Appends a comma, unless an object or array has just begun. */
static void separate(struct bytes *out) {
  assert(out->n > 0); /* it has at least the opening bracket */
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

/* Returns the text of a JSON string, or an empty one for any other value. It lives in the buffer. */
static struct slice decode_name(struct slice quoted, struct bytes *buffer) {
  buffer->n = 0;
  if (json_type(quoted) == JSON_STRING) json_decode(quoted, buffer);
  return slice_of_bytes(buffer);
}

/* A schema may also be true or false, which has no keywords. */
static struct json_cursor open_keywords(struct slice schema) {
  return json_open(json_type(schema) == JSON_OBJECT ? schema : slice_of("{}"));
}

/* Returns the field that has or has had this name, or NULL. */
static const struct renamed_field *find_renamed(const struct interim_schema *s, struct slice name) {
  for (const struct renamed_field *field = s->renamed.at; field < s->renamed.at + s->renamed.n; field++)
    if (slice_equal(field->new_name, name) || slice_equal(field->old_name, name)) return field;
  return NULL;
}

/* ---- "properties" ---- */

/* Appends a field's keywords without "x-renamed-from", and ends its object. */
static void append_other_keywords(struct slice rules, struct bytes *out) {
  struct slice keyword, value;
  for (struct json_cursor rest = open_keywords(rules); json_next_member(&rest, &keyword, &value);)
    if (!is_keyword(keyword, "\"" RENAMED_KEYWORD "\"")) append_member(keyword, value, out);
  bytes_append_string(out, "}");
}

/* The field keeps its rules, except the rename that is being taken back. */
static void append_renamed_property(const struct renamed_field *field, struct slice rules,
                                    struct bytes *out) {
  append_name(field->old_name, out);
  bytes_append_string(out, ":{\"" RENAMED_KEYWORD "\":");
  name_quote(field->new_name, out);
  append_other_keywords(rules, out);
}

static void append_ordinary_property(const struct interim_schema *s, struct slice quoted, struct slice rules,
                                     struct bytes *out) {
  /* A name that the field has had may go back to another one now, and so cannot stay an old name. */
  const bool forgets_names = s->reversal->has_reused_name && !s->base->is_unfinished &&
                             s->renamed.n + s->returning.n > 0 && json_type(rules) == JSON_OBJECT;
  append_member(quoted, forgets_names ? slice_of("{") : rules, out);
  if (forgets_names) append_other_keywords(rules, out);
}

/* Returns the rules that a field of the base keeps. */
static struct slice kept_rules(const struct interim_schema *s, struct slice name, struct slice rules) {
  assert(s->base != NULL); /* the field is one of its own */
  const struct slice any_value = slice_of("{}");
  if (field_names_have(&s->unchecked, name)) return any_value;
  if (!s->is_lenient) return rules;

  /* Other clients go on writing during the undo. So even a lenient schema gives their new documents serial
   * ids and timestamps. Outside a table, "x-timestamp" is only a note. */
  if (slice_is(name, "id") && s->base->is_serial)
    return slice_of("{\"type\":\"integer\",\"" SERIAL_KEYWORD "\":true}");
  const bool is_timestamp = s->base->is_table && json_type(field_of(rules, "x-timestamp")) == JSON_STRING;
  return is_timestamp ? rules : any_value;
}

static void append_violated_property(const struct interim_schema *s, struct slice name, struct bytes *out) {
  struct bytes quoted = {0};
  name_quote(name, &quoted);
  const struct slice rules = find_rule(properties_of(s->base), slice_of_bytes(&quoted));
  bytes_close(&quoted);

  /* A table stores null in a missing field that is nullable and required, which is its default then. */
  const struct field_summary field = schema_summarize_field(s->reversal->old, name, &(size_t){SIZE_MAX});
  const bool has_keywords = rules.n > 0 && json_type(rules) == JSON_OBJECT;
  struct slice value = has_keywords ? find_rule(rules, slice_of("\"default\"")) : (struct slice){0};
  if (value.n == 0 && field.is_nullable && field.is_required) value = slice_of("null");

  append_name(name, out);
  bytes_append_string(out, ":{");
  if (value.n > 0 && !field_names_have(&s->unchecked, name))
    append_member(slice_of("\"default\""), value, out);
  bytes_append_string(out, "}");
}

static void append_properties(const struct interim_schema *s, struct bytes *out) {
  struct slice quoted, rules;
  struct bytes text = {0};
  bool *is_listed = memory_zalloc(s->renamed.n + 1); /* for each renamed field; never of size 0 */
  bytes_append_string(out, ",\"properties\":{");

  for (struct json_cursor rest = json_open(properties_of(s->base));
       json_next_member(&rest, &quoted, &rules);) {
    const struct slice name = decode_name(quoted, &text);
    const struct renamed_field *renamed = find_renamed(s, name);

    if (field_names_have(&s->violated, name)) continue; /* it follows below */

    /* An ordinary field stays, unless it goes to "x-removed". A table cannot have it in both places. */
    if (renamed == NULL) {
      if (!field_names_have(&s->removed, name))
        append_ordinary_property(s, quoted, kept_rules(s, name, rules), out);
      continue;
    }

    /* The base lists a renamed field's old name. That field gets the name back, so this would be a second
     * entry for it. */
    if (!slice_equal(renamed->new_name, name)) continue;

    /* The renamed field itself takes its rules along to its old name. */
    append_renamed_property(renamed, kept_rules(s, name, rules), out);
    is_listed[renamed - s->renamed.at] = true;
  }

  /* The values of a renamed field must move back even if the base does not list it, or there is no base. */
  for (size_t i = 0; i < s->renamed.n; i++)
    if (!is_listed[i]) append_renamed_property(&s->renamed.at[i], slice_of("{}"), out);
  for (size_t i = 0; i < s->violated.n; i++) append_violated_property(s, s->violated.at[i], out);
  for (size_t i = 0; i < s->returning.n; i++) {
    append_name(s->returning.at[i], out);
    bytes_append_string(out, ":{}");
  }

  bytes_append_string(out, "}");
  free(is_listed);
  bytes_close(&text);
}

/* ---- "required" and "x-removed" ---- */

/* Returns the elements of the base's array of names. A lenient schema has none. */
static struct json_cursor open_names(const struct interim_schema *s, const char *keyword) {
  const struct slice names = keyword_of(s->base, keyword);
  return json_open(json_type(names) == JSON_ARRAY && !s->is_lenient ? names : slice_of("[]"));
}

static bool may_be_missing(const struct interim_schema *s, struct slice name) {
  return field_names_have(&s->removed, name) || field_names_have(&s->unchecked, name) ||
         field_names_have(&s->violated, name) || field_names_have(&s->optional, name);
}

static void append_required(const struct interim_schema *s, struct bytes *out) {
  struct slice quoted;
  struct bytes text = {0};
  bytes_append_string(out, ",\"required\":[");

  for (struct json_cursor rest = open_names(s, "required"); json_next_element(&rest, &quoted);) {
    const struct slice name = decode_name(quoted, &text);
    if (may_be_missing(s, name)) continue;

    /* A renamed field stays required, under the name that it gets back. */
    const struct renamed_field *renamed = find_renamed(s, name);
    append_name(renamed != NULL ? renamed->old_name : name, out);
  }

  bytes_append_string(out, "]");
  bytes_close(&text);
}

static void append_removed(const struct interim_schema *s, struct bytes *out) {
  struct slice quoted;
  struct bytes names = {0}, text = {0};
  bytes_append_string(&names, "[");

  /* The base's removed fields stay removed, because older backups still have them. */
  for (struct json_cursor rest = open_names(s, REMOVED_KEYWORD); json_next_element(&rest, &quoted);) {
    const struct slice name = decode_name(quoted, &text);
    if (field_names_have(&s->removed, name)) continue;   /* it follows below, and must not come twice */
    if (field_names_have(&s->violated, name)) continue;  /* it is in "properties" */
    if (field_names_have(&s->returning, name)) continue; /* likewise */
    if (find_renamed(s, name) != NULL) continue;         /* no name can be both renamed and removed */
    append_name(name, &names);
  }
  for (size_t i = 0; i < s->removed.n; i++) append_name(s->removed.at[i], &names);

  /* The keyword is for extended tables, so a schema that removes nothing does without it. */
  const bool has_names = names.n > strlen("[");
  if (has_names) bytes_printf(out, ",\"" REMOVED_KEYWORD "\":%s]", bytes_text(&names));
  bytes_close(&names);
  bytes_close(&text);
}

/* ---- The whole schema ---- */

/* Returns true if a top-level keyword of the base goes into the interim schema as it is. */
static bool is_copied(const struct interim_schema *s, struct slice keyword) {
  /* A lenient schema needs only the definitions, to which a timestamp's rules may refer. */
  if (s->is_lenient) return is_keyword(keyword, "\"$defs\"") || is_keyword(keyword, "\"definitions\"");

  /* These four are written anew. The base has the last one if it is an interim schema itself. */
  return !is_keyword(keyword, "\"properties\"") && !is_keyword(keyword, "\"required\"") &&
         !is_keyword(keyword, "\"" REMOVED_KEYWORD "\"") && !is_keyword(keyword, "\"" INTERIM_KEYWORD "\"");
}

void interim_schema_append(const struct interim_schema *s, struct bytes *out) {
  const struct undo_reversal *reversal = s->reversal;
  assert(reversal->schemas.n > 0); /* a reversal begins with the mistake's first schema */
  bytes_printf(out, "{\"" INTERIM_KEYWORD "\":{\"first\":%" PRIu64 ",\"last\":%" PRIu64,
               reversal->schemas.at[0].revision, reversal->last_revision);
  if (reversal->number != 0) bytes_printf(out, ",\"" INTERIM_NUMBER "\":%" PRIu64, reversal->number);
  bytes_append_string(out, "}");

  const struct slice base = s->base != NULL ? slice_of_bytes(&s->base->json) : slice_of("{}");
  struct slice keyword, value;
  for (struct json_cursor rest = open_keywords(base); json_next_member(&rest, &keyword, &value);)
    if (is_copied(s, keyword)) append_member(keyword, value, out);

  append_properties(s, out);
  append_required(s, out);
  append_removed(s, out);

  /* A strict schema refuses the fields that it does not list, unless it says otherwise. */
  if (s->is_lenient) bytes_append_string(out, ",\"additionalProperties\":true");
  bytes_append_string(out, "}");
}

bool removal_lacks_note(const struct undo_reversal *reversal) {
  /* The newest undo comes first, since an undo that is taken back takes back nothing. */
  uint64_t taken_back_first = UINT64_MAX;
  for (size_t i = reversal->schemas.n; reversal->old != NULL && i-- > 0;) {
    const struct reversed_schema *table = &reversal->schemas.at[i];
    if (table->revision >= taken_back_first) continue;
    if (table->noted_first != 0) taken_back_first = table->noted_first;
    if (table->revision > reversal->last_revision || table->revision >= taken_back_first) continue;

    for (size_t k = 0; table->schema != NULL && k < schema_old_names_count(table->schema); k++) {
      const struct old_name old = schema_old_name_at(table->schema, k);
      if (!old.is_renamed &&
          field_type_lists_field(reversal->old, schema_document_type(reversal->old), old.name))
        return true;
    }
  }
  return false;
}

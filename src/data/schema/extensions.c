#include "schema/extensions.h"

#include <ctype.h>

#include "schema/field_summary.h"
#include "schema/placement.h"

/* ---- Finding the keywords in a text ---- */

static bool string_is(struct slice value, const char *quoted) {
  return json_type(value) == JSON_STRING && json_strings_equal(value, slice_of(quoted));
}

static bool gives_old_names(struct slice keyword) {
  return string_is(keyword, "\"" REMOVED_KEYWORD "\"") || string_is(keyword, "\"" RENAMED_KEYWORD "\"");
}

static bool is_extension(struct slice name, struct slice value, void *unused) {
  (void)unused;
  if (string_is(name, "\"" SERIAL_KEYWORD "\"")) return json_type(value) != JSON_FALSE;
  if (string_is(name, "\"" TIMESTAMP_KEYWORD "\"")) return string_is(value, "\"default\"");
  return gives_old_names(name);
}

static bool holds_data(struct slice keyword) {
  return string_is(keyword, "\"default\"") || string_is(keyword, "\"const\"") ||
         string_is(keyword, "\"enum\"") || string_is(keyword, "\"examples\"") ||
         string_is(keyword, "\"example\"") || (keyword.n > 3 && memcmp(keyword.at, "\"x-", 3) == 0);
}

static bool holds_names(struct slice keyword) {
  return string_is(keyword, "\"properties\"") || string_is(keyword, "\"patternProperties\"") ||
         string_is(keyword, "\"$defs\"") || string_is(keyword, "\"definitions\"") ||
         string_is(keyword, "\"dependentSchemas\"") || string_is(keyword, "\"dependentRequired\"") ||
         string_is(keyword, "\"dependencies\"");
}

typedef bool keyword_visitor(struct slice name, struct slice value, void *context);

/* Visits the keywords of all subschemas, until a visit returns true. With `has_names`, the names of the
 * object are the user's, and no keywords. */
static bool find_keyword(struct slice container, bool has_names, keyword_visitor *visit, void *context) {
  struct slice name, value;
  if (json_type(container) < JSON_ARRAY) return false;
  struct json_cursor items = json_open(container);
  if (json_type(container) == JSON_ARRAY) {
    while (json_next_element(&items, &value))
      if (find_keyword(value, false, visit, context)) return true;
    return false;
  }
  while (json_next_member(&items, &name, &value)) {
    if (!has_names && visit(name, value, context)) return true;
    if (json_type(value) < JSON_ARRAY || (!has_names && holds_data(name))) continue;
    if (find_keyword(value, !has_names && holds_names(name), visit, context)) return true;
  }
  return false;
}

bool schema_text_has_extensions(struct slice text) {
  if (text.n == 0) return false;
  const bool may_have =
      memmem(text.at, text.n, "\"x-", 3) != NULL || memmem(text.at, text.n, "\\u00", 4) != NULL;
  return may_have && find_keyword(json_trim(text), false, is_extension, NULL);
}

static bool is_digits(struct slice name, struct slice value, void *unused) {
  (void)unused;
  return string_is(name, "\"" DIGITS_KEYWORD "\"") && json_type(value) == JSON_NUMBER &&
         json_numbers_equal(value, slice_of("6"));
}

static bool is_format(struct slice name, struct slice value, void *unused) {
  if (!string_is(name, "\"format\"") || json_type(value) != JSON_STRING)
    return is_digits(name, value, unused);
  struct bytes format = {0};
  json_decode(value, &format);
  const bool is_uuid = format_is_uuid(slice_of_bytes(&format));
  bytes_close(&format);
  return is_uuid;
}

bool schema_text_has_digits(struct slice text) {
  return text.n > 0 && find_keyword(json_trim(text), false, is_digits, NULL);
}

bool schema_text_has_formats(struct slice text) {
  return text.n > 0 && find_keyword(json_trim(text), false, is_format, NULL);
}

static void add_quoted_name(struct quoted_names *names, struct slice value) {
  if (json_type(value) == JSON_STRING && names->n < SCHEMA_OLD_NAMES_MAX) names->at[names->n++] = value;
}

static bool collect_old_names(struct slice keyword, struct slice value, void *names) {
  struct slice element;
  if (!gives_old_names(keyword)) return false;
  if (json_type(value) == JSON_ARRAY) {
    for (struct json_cursor rest = json_open(value); json_next_element(&rest, &element);)
      add_quoted_name(names, element);
  } else {
    add_quoted_name(names, value);
  }
  return false;
}

/* Compiling refuses a misplaced keyword, so each one that this finds is in force. */
void schema_text_list_old_names(struct slice text, struct quoted_names *names) {
  find_keyword(json_trim(text), false, collect_old_names, names);
}

/* ---- Placing the keywords ---- */

static void add_old_name(struct schema *s, uint32_t name, uint32_t new_name) {
  /* One name beyond the limit is enough to refuse the schema. */
  if (tape_type(&s->tape, name) == JSON_STRING && s->old_fields.n <= SCHEMA_OLD_NAMES_MAX)
    *ARRAY_PUSH(s->old_fields) = (struct old_field){tape_text(&s->tape, name), name, new_name};
}

static void place_old_names(struct placement *p, const char *keyword, uint32_t new_name) {
  struct schema *s = p->schema;
  for (uint32_t i = 0; i < p->certain.n; i++) {
    const uint32_t value = schema_keyword(s, p->certain.at[i], keyword);
    if (value == 0) continue;
    s->meanings[value].is_placed = true;
    /* extensions_check_keyword() refuses a value that is more than a name or an array of names. */
    for (uint32_t token = value; token < tape_next(&s->tape, value); token++)
      add_old_name(s, token, new_name);
    *p->work += tape_next(&s->tape, value) - value;
  }
}

void extensions_place_document(struct placement *p) {
  place_old_names(p, REMOVED_KEYWORD, 0);
}

void extensions_place_field(struct placement *p) {
  struct schema *s = p->schema;
  if (!schema_string_is(s, p->property, "id")) {
    place_old_names(p, RENAMED_KEYWORD, p->property);
    return;
  }
  for (uint32_t i = 0; i < p->certain.n; i++) {
    const uint32_t value = schema_keyword(s, p->certain.at[i], SERIAL_KEYWORD);
    if (value == 0 || tape_type(&s->tape, value) != JSON_TRUE) continue;
    s->meanings[value].is_placed = true;
    s->serial = value;
  }
}

/* ---- Checking the keywords ---- */

static bool is_array_of_names(const struct tape *tape, uint32_t value) {
  if (tape_type(tape, value) != JSON_ARRAY) return false;
  for (uint32_t item = value + 1; item < tape_next(tape, value); item++)
    if (tape_type(tape, item) != JSON_STRING) return false;
  return true;
}

/* Returns the keyword that the name is, or is likely a misspelling of, or NULL. */
static const char *meant_keyword(struct slice name) {
  static const char *const keywords[] = {SERIAL_KEYWORD, REMOVED_KEYWORD, RENAMED_KEYWORD};
  char text[2 * sizeof RENAMED_KEYWORD] = {0};
  if (name.n >= sizeof text || name.n == 0 || tolower((uint8_t)name.at[0]) != 'x') return NULL;
  for (size_t i = 0; i < name.n; i++) text[i] = (char)tolower((uint8_t)name.at[i]);
  if (strcmp(text, "x-renamed") == 0) return RENAMED_KEYWORD;
  for (size_t i = 0; i < sizeof keywords / sizeof *keywords; i++)
    if (strcmp(text, keywords[i]) == 0) return keywords[i];
  return nearest_word(text, keywords, sizeof keywords / sizeof *keywords);
}

/* A table without the right keywords has always taken such a name as a note, so it must still compile. */
static void report_misspelling(struct schema *s, uint32_t name, const char *keyword) {
  if (s->is_extended) {
    schema_refuse(s, keyword, name, "The keyword", "is unknown. Write \"%s\"", keyword);
  } else if (s->warnings.n == 0) {
    const struct slice text = tape_text(&s->tape, name);
    struct warning warning = {.is_void = true};
    bytes_printf(&warning.detail, "The keyword \"%.*s\" is ignored. Did you mean \"%s\"?", (int)text.n,
                 text.at, keyword);
    *ARRAY_PUSH(s->warnings) = warning;
  }
}

void extensions_check_keyword(struct schema *s, uint32_t name) {
  const char *keyword = meant_keyword(tape_text(&s->tape, name));
  if (keyword == NULL) return;
  if (!schema_string_is(s, name, keyword)) {
    report_misspelling(s, name, keyword);
    return;
  }
  if (!s->is_extended) return;

  const uint32_t value = name + 1;
  const enum json_type type = tape_type(&s->tape, value);
  const char *form = NULL, *place;
  if (strcmp(keyword, SERIAL_KEYWORD) == 0) {
    if (type == JSON_FALSE) return;
    if (type != JSON_TRUE) form = "true or false";
    place = "on the top-level field \"id\"";
  } else if (strcmp(keyword, REMOVED_KEYWORD) == 0) {
    if (!is_array_of_names(&s->tape, value))
      form = "an array with the names of top-level fields, beside \"properties\"";
    place = "at the top of the schema, beside \"properties\"";
  } else {
    if (type != JSON_STRING && !is_array_of_names(&s->tape, value))
      form = "the field's old name, or an array of old names";
    place = "on a top-level field other than \"id\"";
  }
  if (form != NULL)
    schema_refuse(s, keyword, value, "The value", "must be %s", form);
  else if (!s->meanings[value].is_placed)
    schema_refuse(s, keyword, value, "The keyword",
                  "is misplaced. Put \"%s\" %s, outside unions and conditions", keyword, place);
}

static int compare_old_fields(const void *first, const void *second) {
  const struct old_field *a = first, *b = second;
  const int order = slice_compare(a->text, b->text);
  return order != 0 ? order : (int)a->name - (int)b->name;
}

static void check_old_field(struct schema *s, uint32_t number, size_t *budget) {
  const struct old_field *old = &s->old_fields.at[number];
  const char *fault = NULL;
  if (slice_is(old->text, "id"))
    fault = "is \"id\", which cannot be removed or renamed";
  else if (number > 0 && slice_equal(old[-1].text, old->text))
    fault = "is given twice. A field is either removed, or gets one new name";
  else if (field_type_lists_field(s, schema_document_type(s), old->text))
    fault = "is still in \"properties\". Remove it there; to use the name again, remove it here";
  else if (schema_summarize_field(s, old->text, budget).is_required)
    fault = "is still in \"required\". Remove it there";
  if (fault != NULL)
    schema_refuse(s, old->new_name != 0 ? RENAMED_KEYWORD : REMOVED_KEYWORD, old->name, "The old name", "%s",
                  fault);
}

static void check_serial(struct schema *s, size_t *budget) {
  const struct field_summary id = schema_summarize_field(s, slice_of("id"), budget);
  if (!id.is_integer || (id.kinds & ~(unsigned)KIND_NULL) != KIND_NUMBER)
    schema_refuse(s, SERIAL_KEYWORD, s->serial, "The keyword", "needs an id with \"type\":\"integer\"");
}

bool extensions_check_step(struct schema *s, uint32_t step, uint64_t *work) {
  size_t budget = SIZE_MAX;
  if (step == 0 && s->old_fields.n > 0)
    qsort(s->old_fields.at, s->old_fields.n, sizeof *s->old_fields.at, compare_old_fields);
  if (s->old_fields.n > SCHEMA_OLD_NAMES_MAX)
    schema_refuse(s, "limit", 0, "The schema",
                  "has more than %d old names. Remove those that no document or backup has any more",
                  SCHEMA_OLD_NAMES_MAX);
  else if (step < s->old_fields.n)
    check_old_field(s, step, &budget);
  else if (s->serial != 0)
    check_serial(s, &budget);
  *work += SIZE_MAX - budget;
  return step == s->old_fields.n;
}

/* ---- The compiled table ---- */

struct schema *schema_new_extended_table(struct slice text) {
  struct schema *s = schema_new_table(text);
  s->is_extended = true;
  return s;
}

bool schema_is_serial(const struct schema *s) {
  return s->serial != 0;
}

size_t schema_old_names_count(const struct schema *s) {
  return s->old_fields.n;
}

struct old_name schema_old_name_at(const struct schema *s, size_t number) {
  const struct old_field *field = &s->old_fields.at[number];
  struct old_name old = {.name = field->text, .is_renamed = field->new_name != 0, .number = number};
  if (old.is_renamed) old.new_name = tape_text(&s->tape, field->new_name);
  return old;
}

bool schema_find_old_name(const struct schema *s, struct slice name, struct old_name *old) {
  const uint64_t found =
      FIRST_WHERE(i, 0, s->old_fields.n, slice_compare(s->old_fields.at[i].text, name) >= 0);
  if (found == s->old_fields.n || !slice_equal(s->old_fields.at[found].text, name)) return false;
  *old = schema_old_name_at(s, found);
  return true;
}

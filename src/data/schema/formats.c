#include "schema/formats.h"

#include <assert.h>
#include <ctype.h>

#include "schema/internal.h"

void schema_enable_formats(struct schema *s) {
  assert(s->is_table && s->nodes.n == 0);
  s->has_formats = true;
}

bool schema_checks_formats(const struct schema *s) {
  return s->has_formats;
}

/* ---- UUIDs ---- */

bool format_is_uuid(struct slice format) {
  if (format.n > 0 && isdigit((uint8_t)format.at[format.n - 1])) format.n--;
  return slice_is(format, "uuid");
}

bool uuid_may_have(struct slice text, size_t offset, bool ignores_case) {
  if (offset + text.n > UUID_BYTES) return false;
  for (size_t i = 0; i < text.n; i++) {
    const int c = ignores_case ? tolower((uint8_t)text.at[i]) : (uint8_t)text.at[i];
    const bool is_digit = (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f');
    if (UUID_EXAMPLE[offset + i] == '-' ? c != '-' : !is_digit) return false;
  }
  return true;
}

bool uuid_is_stored(struct slice text) {
  return text.n == UUID_BYTES && uuid_may_have(text, 0, false);
}

/* ---- The keywords of a subschema ---- */

bool value_names_uuid(const struct schema *s, uint32_t value) {
  return tape_type(&s->tape, value) == JSON_STRING && format_is_uuid(tape_text(&s->tape, value));
}

static bool is_number(const struct schema *s, uint32_t value, const char *number) {
  return tape_type(&s->tape, value) == JSON_NUMBER &&
         json_numbers_equal(tape_text(&s->tape, value), slice_of(number));
}

bool value_names_microseconds(const struct schema *s, uint32_t value) {
  return is_number(s, value, "6");
}

uint32_t subschema_uuid_format(const struct schema *s, uint32_t subschema) {
  const uint32_t value = s->has_formats ? schema_keyword(s, subschema, "format") : 0;
  return value != 0 && value_names_uuid(s, value) ? value : 0;
}

uint32_t subschema_microseconds(const struct schema *s, uint32_t subschema) {
  const uint32_t value = s->has_formats ? schema_keyword(s, subschema, DIGITS_KEYWORD) : 0;
  return value != 0 && value_names_microseconds(s, value) ? value : 0;
}

bool subschema_names_milliseconds(const struct schema *s, uint32_t subschema) {
  const uint32_t value = s->is_table ? schema_keyword(s, subschema, DIGITS_KEYWORD) : 0;
  return value != 0 && is_number(s, value, "3");
}

void refuse_misplaced_digits(struct schema *s, uint32_t value) {
  schema_refuse(s, DIGITS_KEYWORD, value, "The keyword",
                "is misplaced. Put \"" DIGITS_KEYWORD
                "\" on a field with \"format\":\"date-time\", other than the id");
}

void refuse_mixed_digits(struct schema *s) {
  schema_refuse(
      s, DIGITS_KEYWORD, 0, "The schema",
      "has \"" DIGITS_KEYWORD "\":6 on a field that also allows other strings. Give it, with "
      "\"format\":\"date-time\", to every alternative of that field, and to every element of a tuple");
}

void formats_check_keyword(struct schema *s, uint32_t name) {
  const struct slice text = tape_text(&s->tape, name);
  if (slice_is(text, DIGITS_KEYWORD)) {
    if (!is_number(s, name + 1, "3") && !value_names_microseconds(s, name + 1))
      schema_refuse(s, DIGITS_KEYWORD, name + 1, "The value",
                    "must be 3 for milliseconds, or 6 for microseconds");
  } else if (slice_is_caseless(text, DIGITS_KEYWORD) || slice_is_caseless(text, "x-digit")) {
    schema_refuse(s, DIGITS_KEYWORD, name, "The keyword", "is unknown. Write \"" DIGITS_KEYWORD "\"");
  }
}

#include "filter/instants.h"

#include <assert.h>

#include "json/column.h"

enum { ZONED_BYTES_MIN = sizeof "2026-03-01T09:30Z" - 1 };

bool value_key_of_instant(struct value_key *key, struct slice text, const struct iso_time *time) {
  char utc[] = "YYYY-MM-DDThh:mm:ss.000000000Z";
  if (time->kind != ISO_ZONED) return false;
  if (time->form < FORM_ZONED)
    memcpy(utc, text.at, ISO_SECOND_BYTES);
  else if (!iso_time_fill(time->seconds, utc))
    return false; /* in UTC, its year would be -1 or 10000 */
  memcpy(utc + ISO_SECOND_BYTES + 1, time->fraction.at,
         (size_t)smaller_of(time->fraction.n, FORM_DIGITS_MAX));
  value_key_of_text(key, (struct slice){utc, sizeof utc - 1});
  return true;
}

bool value_key_convert_to_utc(struct value_key *key, uint32_t forms) {
  assert((forms & ~(uint32_t)FORMS_ZONED) == 0);
  if (key->bytes[0] != KEY_STRING || key->n <= ZONED_BYTES_MIN) return false;
  const struct slice text = {(const char *)key->bytes + 1, key->n - 1U};
  const struct iso_time time = iso_time_read(text, false);
  return (forms >> time.form & 1) != 0 && value_key_of_instant(key, text, &time);
}

struct slice value_convert_to_utc(struct slice value, char storage[UTC_VALUE_BYTES]) {
  struct value_key key;
  if (!value_may_be_zoned(value)) return value;
  value_key_of(&key, value);
  if (!value_key_convert_to_utc(&key, FORMS_ZONED)) return value;

  /* The first quote takes the place of the key's type. */
  assert(key.n < UTC_VALUE_BYTES);
  memcpy(storage, key.bytes, key.n);
  storage[0] = storage[key.n] = '"';
  return (struct slice){storage, key.n + 1U};
}

static bool is_short_plain_string(struct slice value) {
  return value.n > 0 && value.n <= ISO_ZONED_BYTES_MAX && value.at[0] == '"' &&
         memchr(value.at, '\\', value.n) == NULL;
}

/* Takes a string without escapes that looks zoned. */
static size_t count_bytes_before_utc(struct slice string) {
  static const char offset[] = "+00:00";
  const char *text = string.at + 1, *end = string.at + string.n - 1, *zone = end - 1;
  if (*zone != 'Z') zone = end - strlen(offset);
  if (*zone != 'Z' && memcmp(zone, offset, strlen(offset)) != 0) return 0;

  /* The conversion would change another separator, a space before the zone, and further digits. */
  const size_t n = (size_t)(zone - text);
  return text[ISO_DAY_BYTES] == 'T' && zone[-1] != ' ' && n <= ISO_SECOND_BYTES + 1 + FORM_DIGITS_MAX ? n : 0;
}

size_t value_bytes_before_utc(struct slice value) {
  return is_short_plain_string(value) && string_looks_zoned(value) ? count_bytes_before_utc(value) : 0;
}

bool values_sort_as_written(struct slice a, struct slice b) {
  if (!is_short_plain_string(a) || !is_short_plain_string(b)) return false;
  const bool is_a_zoned = string_looks_zoned(a), is_b_zoned = string_looks_zoned(b);
  if (!is_a_zoned || !is_b_zoned) return !is_a_zoned && !is_b_zoned;

  /* Strings with the same zone at the same position can differ only before it. */
  const size_t kept_bytes = count_bytes_before_utc(a);
  return a.n == b.n && kept_bytes > 0 && kept_bytes == count_bytes_before_utc(b);
}

/* ---- Layouts ----
 *
 * A layout has a number. Its set has that number in one half, and the number's complement in the other. So
 * the halves share a bit once the set has two layouts. */

enum { LAYOUT_BITS = 16 };

static uint32_t layouts_of_text(struct slice text) {
  enum { QUARTER_MINUTES = 15, QUARTERS_MAX = 24 * 4, LENGTHS = 32, SEPARATORS = 3 };
  _Static_assert(2 * QUARTERS_MAX * LENGTHS * SEPARATORS <= 1 << LAYOUT_BITS,
                 "each layout has its own number");
  const struct iso_time time = iso_time_read(text, false);
  assert(time.kind == ISO_ZONED);
  const int length = (int)(time.fraction.at + time.fraction.n - text.at);

  /* Rare layouts count as several. So does a time whose year in UTC may lack four digits, since it may stay
   * unconverted. */
  const bool is_at_edge = memcmp(text.at, "0000-01-01", ISO_DAY_BYTES) == 0 ||
                          (memcmp(text.at, "9999-12-31", ISO_DAY_BYTES) == 0 && time.offset_minutes < 0);
  if (is_at_edge || length >= LENGTHS || time.offset_minutes % QUARTER_MINUTES != 0) return UINT32_MAX;

  const int quarters = QUARTERS_MAX + time.offset_minutes / QUARTER_MINUTES;
  const int separator = text.at[ISO_DAY_BYTES] == 'T' ? 0 : text.at[ISO_DAY_BYTES] == ' ' ? 1 : 2;
  const uint32_t number = (uint32_t)((quarters * LENGTHS + length) * SEPARATORS + separator);
  return number | ~number << LAYOUT_BITS;
}

bool forms_and_layouts_sort_by_instants(uint32_t forms, uint32_t layouts) {
  if (forms_sort_by_instants(forms)) return true;
  /* The conversion may move a time past any other string that begins with a digit, but not past a word. */
  const bool has_one_layout = (layouts & layouts >> LAYOUT_BITS) == 0;
  return has_one_layout && (forms & ~(UINT32_C(1) << FORM_WORD)) == UINT32_C(1) << FORM_ZONED;
}

void text_add_form(struct slice text, uint32_t *forms, uint32_t *layouts) {
  const uint32_t form = forms_of_text(text);
  *forms |= form;
  if (form == UINT32_C(1) << FORM_ZONED) *layouts |= layouts_of_text(text);
}

void value_add_form(struct slice value, uint32_t *forms, uint32_t *layouts) {
  struct value_key key;
  if (value.at == NULL || json_type(value) != JSON_STRING) return;
  value_key_of(&key, value);
  text_add_form((struct slice){(const char *)key.bytes + 1, key.n - 1U}, forms, layouts);
}

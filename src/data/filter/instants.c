#include "filter/instants.h"

#include <assert.h>

enum { ZONED_BYTES_MIN = sizeof "2026-03-01T09:30Z" - 1 };

bool value_key_convert_to_utc(struct value_key *key, uint32_t forms) {
  assert((forms & ~(uint32_t)FORMS_ZONED) == 0);
  if (key->bytes[0] != KEY_STRING || key->n <= ZONED_BYTES_MIN) return false;
  const struct slice text = {(const char *)key->bytes + 1, key->n - 1U};
  const struct iso_time time = iso_time_read(text, false);
  if (time.kind != ISO_ZONED || (forms >> time.form & 1) == 0) return false;

  char utc[] = "YYYY-MM-DDThh:mm:ss.000000000Z";
  if (time.form < FORM_ZONED)
    memcpy(utc, text.at, ISO_SECOND_BYTES);
  else if (!iso_time_fill(time.seconds, utc))
    return false; /* in UTC, its year would be -1 or 10000 */
  memcpy(utc + ISO_SECOND_BYTES + 1, time.fraction.at, (size_t)smaller_of(time.fraction.n, FORM_DIGITS_MAX));
  value_key_of_text(key, slice_of(utc));
  return true;
}

/* Takes a JSON value. After an escape, the hyphen behind the year stands elsewhere, or is escaped itself. */
static bool may_be_zoned_time(struct slice value) {
  if (value.n < ZONED_BYTES_MIN + strlen("\"\"") || value.at[0] != '"') return false;
  const char after_year = value.at[1 + ISO_YEAR_BYTES];
  return after_year == '-' || memchr(value.at, '\\', 2 + ISO_YEAR_BYTES) != NULL;
}

struct slice value_convert_to_utc(struct slice value, char storage[UTC_VALUE_BYTES]) {
  struct value_key key;
  if (!may_be_zoned_time(value)) return value;
  value_key_of(&key, value);
  if (!value_key_convert_to_utc(&key, FORMS_ZONED)) return value;

  /* The first quote takes the place of the key's type. */
  assert(key.n < UTC_VALUE_BYTES);
  memcpy(storage, key.bytes, key.n);
  storage[0] = storage[key.n] = '"';
  return (struct slice){storage, key.n + 1U};
}

/* Two times have the order of their bytes if they differ only in digits, and not in their zone. */
static bool have_same_layout(struct slice a, struct slice b) {
  enum { OFFSET_BYTES = sizeof "+01:00\"" - 1, SEPARATOR_AT = 1 + ISO_DAY_BYTES };
  if (a.n != b.n || a.at[SEPARATOR_AT] != 'T' || b.at[SEPARATOR_AT] != 'T') return false;
  if (a.at[a.n - 2] == 'Z') return b.at[b.n - 2] == 'Z';
  const char *offset = a.at + a.n - OFFSET_BYTES;
  return (*offset == '+' || *offset == '-') && memcmp(offset, b.at + b.n - OFFSET_BYTES, OFFSET_BYTES) == 0;
}

int order_compare_instants(struct slice a, struct slice b, bool descends) {
  const bool has_time = may_be_zoned_time(a) || may_be_zoned_time(b);
  if (!has_time || a.at == NULL || b.at == NULL || have_same_layout(a, b))
    return order_compare_values(a, b, descends);

  struct value_key x, y;
  value_key_of(&x, a);
  value_key_of(&y, b);
  value_key_convert_to_utc(&x, FORMS_ZONED);
  value_key_convert_to_utc(&y, FORMS_ZONED);
  const int difference = slice_compare(value_key_slice(&x), value_key_slice(&y));
  /* Long values may differ beyond their keys. */
  if (difference == 0) return order_compare_values(a, b, descends);
  return descends ? -difference : difference;
}

#include "csv/converted_keys.h"

#include "csv/dates.h"
#include "csv/internal.h"

#include <ctype.h>

enum { KEY_BYTES_MAX = 40, PARTS_MAX = 3, LONG_YEAR_MIN = 1900 };
enum { CURRENT_YEAR_MIN = 2020 }; /* a spreadsheet adds the year in which it runs */

/* A key as a spreadsheet reads it: a date, a time, or both. */
struct reading {
  size_t parts_n;         /* of the date; 0: it has none */
  int numbers[PARTS_MAX]; /* in the key's order; a month's name counts as its number */
  int digits[PARTS_MAX];  /* 0 for a month's name */
  char separator;         /* behind the first part, or 0 */
  bool has_name;
  int long_year; /* the part with four digits, or 0 */
  bool has_time, has_seconds;
  int minutes, seconds; /* since midnight, and within the minute */
};

/* ---- Reading a key ---- */

/* Returns 1 to 12, or 0 for another word. */
static int month_of(struct slice word) {
  /* These abbreviations begin no English or German name. */
  static const char *const others[][4] = {{"janv", "ene", "gen"},
                                          {"févr", "fev"},
                                          {"mrz", "mars", "mrt"},
                                          {"avr", "abr"},
                                          {"mag", "mei", "maj"},
                                          {"juin", "giu"},
                                          {"juil", "lug"},
                                          {"août", "ago"},
                                          {"set"},
                                          {"ott", "out"},
                                          {NULL},
                                          {"déc", "dic"}};
  for (size_t month = 0; month < sizeof others / sizeof *others; month++)
    for (const char *const *name = others[month]; *name != NULL; name++)
      if (slice_is_caseless(word, *name)) return (int)month + 1;
  return csv_month_of_name(word);
}

static bool begins_time(const char *at) {
  return at[strspn(at, "0123456789")] == ':';
}

/* Takes all parts up to the end or a time. */
static bool take_date(const char **at, struct reading *key) {
  struct slice name = {0};
  size_t name_position = 0;
  while (**at != '\0' && !begins_time(*at)) {
    if (key->parts_n == PARTS_MAX) return false;
    const size_t i = key->parts_n++;
    key->digits[i] = csv_take_digits(at, 4, &key->numbers[i]);
    if (key->digits[i] == 3 || isdigit((uint8_t) * *at)) return false;
    if (key->digits[i] == 4) {
      if (key->long_year != 0 || key->numbers[i] < LONG_YEAR_MIN) return false;
      key->long_year = key->numbers[i];
    }
    if (key->digits[i] == 0) {
      if (key->has_name) return false;
      key->has_name = true;
      name = (struct slice){*at, strcspn(*at, "0123456789 .-/,")};
      name_position = i;
      *at += name.n;
    }

    const size_t separator_bytes = strspn(*at, key->has_name ? " .-/," : " .-/");
    if (i == 0 && separator_bytes > 0) key->separator = **at;
    *at += separator_bytes;
  }

  if (key->parts_n == 1) return false;
  if (!key->has_name) return key->separator != ' ';
  /* The name comes last, since most keys have failed a cheaper test by now. */
  key->numbers[name_position] = month_of(name);
  return key->numbers[name_position] != 0;
}

/* Unlike a time of day, this may be 1:2 or 25:30. */
static bool read_time(const char *at, struct reading *key) {
  int hours, minutes;
  if (csv_take_digits(&at, 3, &hours) == 0 || !csv_take(&at, ':') || csv_take_digits(&at, 2, &minutes) == 0)
    return false;
  key->has_seconds = csv_take(&at, ':');
  if (key->has_seconds && csv_take_digits(&at, 2, &key->seconds) == 0) return false;
  at += strspn(at, " \xE2\x80\xAF");
  const bool is_pm = slice_is_caseless(slice_of(at), "pm");
  if (is_pm || slice_is_caseless(slice_of(at), "am"))
    hours = hours % 12 + (is_pm ? 12 : 0);
  else if (*at != '\0')
    return false;
  key->has_time = true;
  key->minutes = hours * 60 + minutes;
  return true;
}

static bool read_key(struct slice text, struct reading *key) {
  if (text.n == 0 || text.n > KEY_BYTES_MAX) return false;
  char copy[KEY_BYTES_MAX + 1] = {0};
  const char *at = memcpy(copy, text.at, text.n);
  *key = (struct reading){0};
  return strlen(copy) == text.n && take_date(&at, key) && (*at == '\0' || read_time(at, key));
}

/* ---- What a spreadsheet writes ---- */

/* The date has three parts. */
static size_t year_position(const struct reading *key) {
  return key->digits[0] == 4 ? 0 : PARTS_MAX - 1;
}

static enum csv_conversion conversion_of_reading(const struct reading *key) {
  if (key->parts_n == 0) return CSV_MAY_BE_CONVERTED;
  if (key->has_name && key->separator == 0) return CSV_NOT_CONVERTED;
  if (key->parts_n == 2) return key->has_name ? CSV_MAY_BE_CONVERTED : CSV_NOT_CONVERTED;

  const size_t year = year_position(key);
  const int a = key->numbers[1], b = key->numbers[PARTS_MAX - 1 - year];
  if (key->digits[year] < 2 || a < 1 || b < 1 || a > 31 || b > 31 || (a > 12 && b > 12))
    return CSV_NOT_CONVERTED;
  /* 1.2.30 is a version. Beside a short year, only dates with slashes lack their leading zeros. */
  if (key->long_year == 0 && key->separator != '/' && !key->has_name &&
      (key->digits[0] == 1 || key->digits[1] == 1))
    return CSV_NOT_CONVERTED;

  const int full_year = key->long_year != 0 ? key->long_year : 2000 + key->numbers[year];
  return full_year >= CURRENT_YEAR_MIN && !key->has_time ? CSV_MAY_HAVE_GAINED_A_YEAR : CSV_MAY_BE_CONVERTED;
}

enum csv_conversion csv_conversion_of(struct slice text) {
  struct reading key;
  if (read_key(text, &key)) return conversion_of_reading(&key);
  /* A spreadsheet writes its booleans in capitals. */
  const bool has_capitals =
      text.n > 1 && isupper((uint8_t)text.at[0]) && isupper((uint8_t)text.at[text.n - 1]);
  return has_capitals && csv_boolean(text, &(bool){false}) ? CSV_MAY_BE_CONVERTED : CSV_NOT_CONVERTED;
}

/* ---- Two keys ---- */

static int compare_numbers(const void *a, const void *b) {
  return *(const int *)a - *(const int *)b;
}

bool csv_append_converted_form(struct slice text, bool omits_year, struct bytes *out) {
  struct reading key;
  if (!read_key(text, &key)) {
    bool is_true;
    if (!csv_boolean(text, &is_true)) return false;
    bytes_append_string(out, is_true ? "\1true" : "\1false");
    return true;
  }

  const bool drops_year = omits_year && conversion_of_reading(&key) == CSV_MAY_HAVE_GAINED_A_YEAR;
  int numbers[PARTS_MAX];
  size_t n = 0;
  for (size_t i = 0; i < key.parts_n; i++)
    if (!drops_year || i != year_position(&key)) numbers[n++] = key.numbers[i] % 100;
  qsort(numbers, n, sizeof *numbers, compare_numbers);

  /* The control character keeps the form apart from the texts of keys. */
  bytes_append_string(out, "\1");
  for (size_t i = 0; i < n; i++) {
    bytes_append_u64(out, (uint64_t)numbers[i]);
    bytes_append_string(out, "-");
  }
  /* Excel saves a date's time without its seconds. */
  const int seconds = key.minutes * 60 + (n == 0 ? key.seconds : 0);
  if (key.has_time) bytes_append_u64(out, (uint64_t)seconds);
  return true;
}

/* True if two dates differ at most in their values and leading zeros. */
static bool have_one_style(const struct reading *a, const struct reading *b) {
  if (a->parts_n != b->parts_n || a->separator != b->separator) return false;
  for (size_t i = 0; i < a->parts_n; i++)
    if ((a->digits[i] == 0) != (b->digits[i] == 0) || (a->digits[i] == 4) != (b->digits[i] == 4))
      return false;
  return true;
}

const char *csv_find_conversion(struct slice own_text, struct slice stored_text) {
  struct reading own, stored;
  if (csv_conversion_of(own_text) == CSV_NOT_CONVERTED) return NULL;
  if (!read_key(own_text, &own) || !read_key(stored_text, &stored))
    return "a spreadsheet may have taken it for a boolean";
  if (own.parts_n == 0) return "a spreadsheet may have taken it for a time";

  /* A spreadsheet keeps a year that the key has, and drops seconds only by leaving them out. */
  if (stored.long_year != 0 && own.parts_n != stored.parts_n) return NULL;
  if (stored.long_year != 0 && own.long_year != 0 && own.long_year != stored.long_year) return NULL;
  if (own.has_seconds && own.seconds != stored.seconds) return NULL;
  /* In one style, another order is another day. */
  if (have_one_style(&own, &stored) && memcmp(own.numbers, stored.numbers, sizeof own.numbers) != 0)
    return NULL;
  return "a spreadsheet may have taken it for a date";
}

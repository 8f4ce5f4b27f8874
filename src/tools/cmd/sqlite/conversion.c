#include "cmd/sqlite/conversion.h"

#include "base/calendar.h"
#include "base/utf8.h"
#include "csv/dates.h"
#include "schema/times.h"
#include "json/compact.h"
#include "json/text.h"

#include <float.h>
#include <math.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>

/* ---- Reading ---- */

struct sql_value sql_value_of(sqlite3_value *given) {
  struct sql_value value = {.type = SQL_NULL};
  switch (sqlite.value_type(given)) {
  case SQLITE_INTEGER:
    value.type = SQL_INTEGER;
    value.integer = sqlite.value_int64(given);
    value.number = (double)value.integer;
    break;
  case SQLITE_FLOAT:
    value.type = SQL_REAL;
    value.number = sqlite.value_double(given);
    break;
  case SQLITE_TEXT:
    value.text.at = (const char *)sqlite.value_text(given);
    value.text.n = (size_t)sqlite.value_bytes(given);
    value.type = utf8_is_valid(value.text.at, value.text.n) ? SQL_TEXT : SQL_INVALID_TEXT;
    break;
  case SQLITE_BLOB:
    value.type = SQL_BLOB;
    value.text.n = (size_t)sqlite.value_bytes(given);
    value.text.at = value.text.n > 0 ? sqlite.value_blob(given) : "";
    break;
  default:
    break;
  }
  return value;
}

bool sql_read_boolean(const struct sql_value *value, bool *is_true) {
  static const char *const words[][2] = {{"0", "1"}, {"f", "t"}, {"false", "true"}};
  *is_true = value->integer == 1;
  if (value->type == SQL_INTEGER) return *is_true || value->integer == 0;
  for (size_t i = 0; value->type == SQL_TEXT && i < sizeof words / sizeof *words; i++) {
    *is_true = slice_is_caseless(value->text, words[i][1]);
    if (*is_true || slice_is_caseless(value->text, words[i][0])) return true;
  }
  return false;
}

bool sql_is_bare_uuid(const struct sql_value *value) {
  enum { UUID_DIGITS = 32 };
  if (value->type != SQL_TEXT || value->text.n != UUID_DIGITS) return false;
  for (size_t i = 0; i < UUID_DIGITS; i++)
    if (hex_digit(value->text.at[i]) < 0) return false;
  return true;
}

/* ---- Times ---- */

bool time_ms_is_in_range(double ms) {
  const double day_ms = 1000.0 * DAY_S;
  return ms >= (double)calendar_days(1, 1, 1) * day_ms &&
         ms <= (double)calendar_days(10000, 1, 1) * day_ms - 1;
}

/* The text is a valid time, so its only point or comma behind the minutes begins the fraction. */
static bool has_digits_beyond_microseconds(struct slice text) {
  enum { MICROSECOND_DIGITS = 6 };
  size_t at = strlen("2026-03-01 9:00");
  while (at < text.n && text.at[at] != '.' && text.at[at] != ',') at++;
  for (size_t place = 1; at + place < text.n && isdigit((uint8_t)text.at[at + place]); place++)
    if (place > MICROSECOND_DIGITS && text.at[at + place] != '0') return true;
  return false;
}

bool sql_read_time(struct slice text, const struct csv_timezone *zone, struct sql_time *time) {
  struct csv_date date;
  /* Like SQLite's own functions, this takes only the order of ISO 8601. */
  if (text.n < DATE_BYTES || !time_is_date((struct slice){text.at, DATE_BYTES}) ||
      !csv_date_parse(text, &date))
    return false;
  const int64_t day_s = calendar_days(date.year, date.month, date.day) * DAY_S;
  *time = (struct sql_time){.is_full = text.n > DATE_BYTES,
                            .is_midnight = date.time_ms == 0 && !date.is_cut,
                            .lacks_zone = !date.has_offset,
                            .is_cut = date.is_cut && has_digits_beyond_microseconds(text)};
  for (size_t i = 0; date.is_cut && i < sizeof date.microseconds; i++)
    time->microseconds = 10 * time->microseconds + (date.microseconds[i] - '0');
  if (time->lacks_zone)
    time->is_ambiguous = !csv_timezone_find_offset(zone, day_s + date.time_ms / 1000, &date.offset_s);
  time->is_shifted = time->lacks_zone && date.offset_s != 0;
  time->ms = (day_s - date.offset_s) * 1000 + date.time_ms;
  return true;
}

static double scale_to_ms(enum time_unit unit, double number) {
  static const double unit_ms[] = {1e3, 1, 1e-3, 1e-6, 1e3 * DAY_S}, julian_day_of_1970 = 2440587.5;
  return (unit == UNIT_JULIAN_DAYS ? number - julian_day_of_1970 : number) * unit_ms[unit];
}

enum time_unit time_unit_of(double least, double greatest, bool has_reals) {
  if (has_reals && time_ms_is_in_range(scale_to_ms(UNIT_JULIAN_DAYS, least)) &&
      time_ms_is_in_range(scale_to_ms(UNIT_JULIAN_DAYS, greatest)))
    return UNIT_JULIAN_DAYS;
  const double magnitude = -least > greatest ? -least : greatest;
  if (magnitude < 1e11) return UNIT_SECONDS;
  if (magnitude < 1e14) return UNIT_MILLISECONDS;
  return magnitude < 1e17 ? UNIT_MICROSECONDS : UNIT_NANOSECONDS;
}

double time_unit_to_ms(enum time_unit unit, const struct sql_value *number) {
  /* A double lacks the digits for the small units. */
  if (number->type == SQL_INTEGER && unit == UNIT_MICROSECONDS)
    return (double)calendar_divide(number->integer, 1000);
  if (number->type == SQL_INTEGER && unit == UNIT_NANOSECONDS)
    return (double)calendar_divide(number->integer, 1000000);
  return scale_to_ms(unit, number->number);
}

static int64_t nearest_integer(double number) {
  return (int64_t)(number < 0 ? number - 0.5 : number + 0.5);
}

/* A fraction is rounded, since .123 may be stored as .12299. */
int64_t time_unit_to_us(enum time_unit unit, const struct sql_value *value) {
  static const int64_t unit_us[] = {
      [UNIT_SECONDS] = 1000000, [UNIT_MILLISECONDS] = 1000, [UNIT_MICROSECONDS] = 1};
  const double number = value->number;
  const bool is_integer = value->type == SQL_INTEGER;
  if (unit == UNIT_JULIAN_DAYS) return nearest_integer(scale_to_ms(unit, number)) * 1000;
  if (unit == UNIT_NANOSECONDS)
    return is_integer ? calendar_divide(value->integer, 1000) : nearest_integer(number / 1000);
  if (is_integer) return value->integer * unit_us[unit];

  /* After the year 2242 a double's steps exceed a microsecond, and must not be taken for digits. */
  const int64_t ms = nearest_integer(scale_to_ms(unit, number));
  if (unit == UNIT_SECONDS && (double)ms / 1000 == number) return ms * 1000;

  const int64_t whole = (int64_t)number;
  return whole * unit_us[unit] + nearest_integer((number - (double)whole) * (double)unit_us[unit]);
}

int64_t conversion_to_us(const struct conversion *conversion, const struct sql_value *value) {
  struct sql_time time;
  if (sql_read_time(value->text, conversion->zone, &time)) return time.ms * 1000 + time.microseconds;
  return time_unit_to_us(conversion->unit, value);
}

/* ---- Writing ---- */

/* Appends a positive number with few decimals, such as a price, several times faster than printf() does.
 * The division rounds as reading the digits would, since both of its operands are exact. */
static bool append_short_decimal(double number, struct bytes *out) {
  enum { SCALE = 1000000 };
  if (number >= 1e9) return false; /* with over 15 digits, several texts could fit */
  const uint64_t scaled = (uint64_t)(number * SCALE + 0.25);
  if ((double)scaled / SCALE != number) return false;
  bytes_append_u64(out, scaled / SCALE);
  if (scaled % SCALE != 0) bytes_append_string(out, ".");
  for (uint64_t rest = scaled % SCALE; rest != 0; rest = rest * 10 % SCALE)
    bytes_append(out, &"0123456789"[rest * 10 / SCALE], 1);
  return true;
}

/* Appends the shortest digits that read back as this positive number. */
static void append_real(double number, struct bytes *out) {
  if (append_short_decimal(number, out)) return;
  char text[48] = "9e999"; /* infinity, as in SQLite's JSON; GCC wants room for 38 characters of %g */
  /* %g drops zeros at the end, so fewer than DBL_DIG digits matter only where a double has less precision. */
  for (int digits = number < DBL_MIN ? 1 : DBL_DIG; isfinite(number) && digits <= DBL_DECIMAL_DIG; digits++) {
    snprintf(text, sizeof text, "%.*g", digits, number);
    if (strtod(text, NULL) == number) break;
  }
  bytes_append_string(out, text);
}

static void append_base64(struct slice blob, struct bytes *out) {
  const size_t n = sodium_base64_encoded_len(blob.n, sodium_base64_VARIANT_ORIGINAL); /* with a NUL */
  bytes_append_string(out, "\"");
  sodium_bin2base64((char *)bytes_reserve(out, n), n, (const uint8_t *)blob.at, blob.n,
                    sodium_base64_VARIANT_ORIGINAL);
  out->n += n - 1;
  bytes_append_string(out, "\"");
}

static void append_unconverted(const struct sql_value *value, struct bytes *out) {
  if (value->number < 0) bytes_append_string(out, "-");
  if (value->type == SQL_INTEGER)
    bytes_append_u64(out, value->integer < 0 ? -(uint64_t)value->integer : (uint64_t)value->integer);
  else if (value->type == SQL_REAL)
    append_real(fabs(value->number), out);
  else if (value->type == SQL_TEXT)
    name_quote(value->text, out);
  else
    append_base64(value->text, out);
}

static void append_time(const struct conversion *conversion, const struct sql_value *value,
                        struct bytes *out) {
  const int64_t us = conversion_to_us(conversion, value), ms = calendar_divide(us, 1000);
  const int64_t rest = us - ms * 1000;
  const char digits[] = {(char)('0' + rest / 100), (char)('0' + rest / 10 % 10), (char)('0' + rest % 10)};
  bytes_append_string(out, UTC_TEXT(ms, "\"YYYY-MM-DDThh:mm:ss.fff"));
  if (conversion->has_microseconds) bytes_append(out, digits, sizeof digits);
  bytes_append_string(out, "Z\"");
}

/* A table's format uuid allows only lower case. */
static void append_uuid(const char *digits, struct bytes *out) {
  char text[] = "\"00000000-0000-0000-0000-000000000000\"";
  for (char *at = text; *at != '\0'; at++)
    if (*at == '0') *at = (char)tolower((uint8_t)*digits++);
  bytes_append_string(out, text);
}

/* Applications write '' or 0 for a missing time. In the other units, 0 is the beginning of 1970. */
static bool is_missing_time(const struct conversion *conversion, const struct sql_value *value) {
  if (conversion->kind != CONVERT_DATE && conversion->kind != CONVERT_TIME) return false;
  if (value->type & SQL_NUMBERS) return conversion->unit == UNIT_JULIAN_DAYS && value->number == 0;
  return value->text.n == 0;
}

void conversion_append(const struct conversion *conversion, const struct sql_value *value,
                       struct bytes *out) {
  const char *text = value->text.at;
  bool is_true;
  if (value->type == SQL_NULL || is_missing_time(conversion, value)) {
    bytes_append_string(out, "null");
  } else if (conversion->kind == CONVERT_BOOLEAN && sql_read_boolean(value, &is_true)) {
    bytes_append_string(out, is_true ? "true" : "false");
  } else if (conversion->kind == CONVERT_JSON && value->type == SQL_TEXT) {
    struct json_compactor compactor = {.at = out->n};
    bytes_append_slice(out, value->text);
    json_compact_step(&compactor, out, &(size_t){SIZE_MAX});
  } else if (conversion->kind == CONVERT_DATE) {
    name_quote((struct slice){text, smaller_of(value->text.n, DATE_BYTES)}, out);
  } else if (conversion->kind == CONVERT_TIME) {
    append_time(conversion, value, out);
  } else if (conversion->kind == CONVERT_UUID && sql_is_bare_uuid(value)) {
    append_uuid(text, out);
  } else {
    append_unconverted(value, out);
  }
}

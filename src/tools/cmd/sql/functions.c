#include "cmd/sql/functions.h"

#include "base/calendar.h"
#include "cmd/export/export_plan.h"
#include "cmd/sqlite/conversion.h"
#include "compute/number.h"

#include <float.h>
#include <math.h>
#include <stdio.h>
#include <utf8proc.h>

/* ---- Numbers ---- */

struct slice sql_spell_double(double value, char text[DECIMAL_TEXT_BYTES]) {
  const double magnitude = fabs(value), cents_need_all_digits = 1e12;
  if (magnitude < 0x1p53 && (double)(int64_t)value == value)
    return number_write(&(struct number){.units = (int64_t)value}, text);

  /* This is several times faster than printf(). Each power of ten here is exact. */
  if (magnitude >= 1e-3 && magnitude < cents_need_all_digits) {
    struct number number = {0};
    double power = 1;
    for (; magnitude * power < 1e14; number.scale++) power *= 10;
    number.units = (int64_t)(value * power + (value < 0 ? -0.5 : 0.5));
    return number_write(&number, text);
  }

  for (int digits = DBL_DIG; digits <= DBL_DECIMAL_DIG; digits++) {
    snprintf(text, DECIMAL_TEXT_BYTES, "%.*g", digits, value);
    if (magnitude < cents_need_all_digits || strtod(text, NULL) == value) break;
  }
  return slice_of(text);
}

static const char TOO_LARGE[] = "a number has over 45 digits before its decimal point";

/* Returns false for NULL, and after it has set an error. SQLite itself would take any other text for 0. */
static bool read_number(sqlite3_context *context, sqlite3_value *value, struct number *number) {
  char text[DECIMAL_TEXT_BYTES];
  switch (sqlite.value_numeric_type(value)) {
  case SQLITE_NULL:
    return false;
  case SQLITE_INTEGER:
    *number = (struct number){.units = sqlite.value_int64(value)};
    return true;
  case SQLITE_FLOAT: {
    const double real = sqlite.value_double(value);
    if (isfinite(real) && number_read(number, sql_spell_double(real, text))) return true;
    sqlite.result_error(context, TOO_LARGE, -1);
    return false;
  }
  default:
    sqlite.result_error(context, "sum(), total(), avg() and round() take numbers, but have met text", -1);
    return false;
  }
}

static double double_of(struct slice number) {
  char text[DECIMAL_TEXT_BYTES + 1] = "";
  memcpy(text, number.at, number.n);
  return strtod(text, NULL);
}

/* Returns true if two numbers are the same once they are rounded to cents. */
static bool have_same_cents(struct slice a, struct slice b) {
  struct number x = {0}, y = {0};
  char text[DECIMAL_TEXT_BYTES];
  const bool is_same = number_read(&x, a) && number_read(&y, b) && number_round(&x, 2) &&
                       number_round(&y, 2) && number_subtract(&x, &y) &&
                       slice_is(number_write(&x, text), "0");
  number_close(&x);
  number_close(&y);
  return is_same;
}

static void call_round(sqlite3_context *context, int n, sqlite3_value **values) {
  struct number number;
  char text[DECIMAL_TEXT_BYTES];
  const int64_t digits = n == 2 ? sqlite.value_int64(values[1]) : 0;
  if (digits < -DECIMAL_DIGITS_MAX || digits > DECIMAL_DIGITS_MAX) {
    sqlite.result_error(context, "round() takes -45 to 45 digits", -1);
    return;
  }
  if (sqlite.value_type(values[n - 1]) == SQLITE_NULL || !read_number(context, values[0], &number)) return;
  if (!number_round(&number, (int)digits)) {
    sqlite.result_error(context, TOO_LARGE, -1);
    return;
  }

  /* The result is a REAL, as in SQLite, unless that would change an integer. */
  const struct slice rounded = number_write(&number, text);
  int64_t integer;
  if (sqlite.value_type(values[0]) == SQLITE_INTEGER && export_read_integer(rounded, &integer) &&
      fabs((double)integer) >= 0x1p53)
    sqlite.result_int64(context, integer);
  else
    sqlite.result_double(context, double_of(rounded));
  number_close(&number);
}

/* ---- Totals ---- */

struct total {
  struct decimal sum;
  uint64_t reals_n; /* among its numbers */
};

static struct total *total_of(sqlite3_context *context) {
  struct total *total = sqlite.aggregate_context(context, sizeof *total);
  if (total == NULL) memory_exhausted();
  return total;
}

static void add_value(sqlite3_context *context, sqlite3_value *value, struct total *total) {
  struct number number;
  if (!read_number(context, value, &number)) return;
  number_add_to_sum(&number, &total->sum);
  total->reals_n += sqlite.value_type(value) == SQLITE_FLOAT;
  number_close(&number);
}

static void add_row(sqlite3_context *context, int n, sqlite3_value **values) {
  (void)n;
  add_value(context, values[0], total_of(context));
}

/* A row leaves the window. */
static void remove_row(sqlite3_context *context, int n, sqlite3_value **values) {
  struct total *total = total_of(context), row = {0};
  (void)n;
  add_value(context, values[0], &row);
  decimal_subtract(&total->sum, &row.sum);
  total->reals_n -= row.reals_n;
}

static void give_total(sqlite3_context *context) {
  char sum[DECIMAL_TEXT_BYTES], nearest[DECIMAL_TEXT_BYTES];
  decimal_write_sum(total_of(context)->sum, sum);
  const double result = strtod(sum, NULL);
  if (fabs(result) < 1e12 || have_same_cents(slice_of(sum), sql_spell_double(result, nearest)))
    sqlite.result_double(context, result);
  else
    sqlite.result_error(context,
                        "a sum is too large for SQLite to keep its cents. Sum a larger unit, as in "
                        "sum(round(x / 1e6)), or use 'coracle list --sum'",
                        -1);
}

static void give_sum(sqlite3_context *context) {
  const struct total *total = total_of(context);
  char sum[DECIMAL_TEXT_BYTES];
  int64_t integer;
  if (total->sum.count == 0) return;
  if (total->reals_n > 0) {
    give_total(context);
    return;
  }
  decimal_write_sum(total->sum, sum);
  if (export_read_integer(slice_of(sum), &integer))
    sqlite.result_int64(context, integer);
  else
    sqlite.result_error(context, "a sum of integers exceeds 64 bits. Use 'coracle list --sum'", -1);
}

static void give_average(sqlite3_context *context) {
  const struct total *total = total_of(context);
  char average[DECIMAL_TEXT_BYTES];
  if (total->sum.count == 0) return;
  decimal_write_average(total->sum, average);
  sqlite.result_double(context, strtod(average, NULL));
}

/* ---- Case ---- */

/* Replaces `out` by the value's text in one case. Returns false for NULL. */
static bool change_case(sqlite3_value *value, bool is_upper, struct bytes *out) {
  enum { CHARACTER_BYTES_MAX = 4 };
  const uint8_t *at = sqlite.value_text(value);
  if (at == NULL) return false;
  out->n = 0;
  for (const uint8_t *end = at + sqlite.value_bytes(value); at < end;) {
    uint8_t *to = bytes_reserve(out, CHARACTER_BYTES_MAX);
    utf8proc_int32_t character;
    const utf8proc_ssize_t n = isascii(*at) ? 0 : utf8proc_iterate(at, end - at, &character);
    if (n > 0) {
      character = is_upper ? utf8proc_toupper(character) : utf8proc_tolower(character);
      out->n += (size_t)utf8proc_encode_char(character, to);
      at += n;
    } else { /* ASCII, or no UTF-8 */
      *to = (uint8_t)(is_upper ? toupper(*at) : tolower(*at));
      out->n++;
      at++;
    }
  }
  return true;
}

static void give_case(sqlite3_context *context, sqlite3_value *value, bool is_upper) {
  struct bytes text = {0};
  if (!change_case(value, is_upper, &text)) return;
  const char *owned = bytes_text(&text);
  sqlite.result_text(context, owned, (int)text.n, free);
}

static void call_lower(sqlite3_context *context, int n, sqlite3_value **values) {
  (void)n;
  give_case(context, values[0], false);
}

static void call_upper(sqlite3_context *context, int n, sqlite3_value **values) {
  (void)n;
  give_case(context, values[0], true);
}

/* The values are the pattern, the text, and perhaps the character behind ESCAPE. */
static void call_like(sqlite3_context *context, int n, sqlite3_value **values) {
  static struct bytes pattern, text, escape; /* they spare each row its allocations */
  if (!change_case(values[0], false, &pattern) || !change_case(values[1], false, &text) ||
      (n == 3 && !change_case(values[2], false, &escape)))
    return;
  if (n == 3 && (escape.n != 1 || strchr("%_", escape.data[0]) != NULL)) {
    sqlite.result_error(context, "ESCAPE takes one ASCII character other than % and _", -1);
    return;
  }
  const int difference = sqlite.strlike(bytes_text(&pattern), bytes_text(&text), n == 3 ? escape.data[0] : 0);
  sqlite.result_int64(context, difference == 0);
}

/* ---- Times ---- */

#define TIME_KEY "0000-00-00T00:00:00.000000"
enum { TIME_KEY_BYTES = sizeof TIME_KEY - 1, MINUTES_END = sizeof "0000-00-00T00:00" - 1 };

/* Writes a time in UTC, in the one form whose order is that of the moments. Returns false for other text. */
static bool make_time_key(struct slice text, char key[TIME_KEY_BYTES + 1]) {
  if (text.n < DATE_BYTES || text.at[strlen("0000")] != '-') return false;
  memcpy(key, TIME_KEY, sizeof TIME_KEY);

  /* Nearly all times are in UTC already, and only need their digits copied. */
  const size_t end = text.n - (text.at[text.n - 1] == 'Z');
  size_t n = 0;
  for (; n < end && n < TIME_KEY_BYTES; n++) {
    if (key[n] == '0' && text.at[n] >= '0' && text.at[n] <= '9')
      key[n] = text.at[n];
    else if (key[n] != text.at[n] && !(key[n] == 'T' && text.at[n] == ' '))
      break;
  }
  if (n == end && (n == DATE_BYTES || n >= MINUTES_END)) return true;

  static const struct csv_timezone utc;
  struct sql_time time;
  if (!sql_read_time(text, &utc, &time) || !time_ms_is_in_range((double)time.ms)) return false;
  snprintf(key, sizeof TIME_KEY, "%.23s%03u", ISO_TEXT(time.ms), (unsigned)time.microseconds % 1000);
  return true;
}

bool sql_is_time(struct slice text) {
  return make_time_key(text, (char[TIME_KEY_BYTES + 1]){0});
}

/* Other text counts as it is, so a time is greater than '2026-03', and less than '2026-04'. */
static int compare_times(void *context, int a_bytes, const void *a, int b_bytes, const void *b) {
  struct slice texts[] = {{a, (size_t)a_bytes}, {b, (size_t)b_bytes}};
  char keys[2][TIME_KEY_BYTES + 1];
  (void)context;
  /* Most comparisons are within one column, whose dates or times need no keys. */
  const char *x = a, *y = b;
  if (a_bytes == b_bytes &&
      (a_bytes == DATE_BYTES || (a_bytes == TIME_BYTES && x[DATE_BYTES] == y[DATE_BYTES] &&
                                 x[TIME_BYTES - 1] == 'Z' && y[TIME_BYTES - 1] == 'Z')))
    return memcmp(a, b, (size_t)a_bytes);

  for (size_t i = 0; i < 2; i++)
    if (make_time_key(texts[i], keys[i])) texts[i] = (struct slice){keys[i], TIME_KEY_BYTES};
  return slice_compare(texts[0], texts[1]);
}

/* ---- All of them ---- */

bool sql_add_functions(sqlite3 *connection) {
  static const struct {
    const char *name;
    int arguments_n;
    void (*call)(sqlite3_context *, int, sqlite3_value **);
  } scalars[] = {{"round", 1, call_round}, {"round", 2, call_round}, {"lower", 1, call_lower},
                 {"upper", 1, call_upper}, {"like", 2, call_like},   {"like", 3, call_like}};
  static const struct {
    const char *name;
    void (*give)(sqlite3_context *);
  } totals[] = {{"sum", give_sum}, {"total", give_total}, {"avg", give_average}};
  const int flags = SQLITE_UTF8 | SQLITE_DETERMINISTIC;

  int result = sqlite.create_collation(connection, SQL_TIME_COLLATION, SQLITE_UTF8, NULL, compare_times);
  for (size_t i = 0; result == SQLITE_OK && i < sizeof scalars / sizeof *scalars; i++)
    result = sqlite.create_function(connection, scalars[i].name, scalars[i].arguments_n, flags, NULL,
                                    scalars[i].call, NULL, NULL);
  for (size_t i = 0; result == SQLITE_OK && i < sizeof totals / sizeof *totals; i++)
    result = sqlite.create_window_function(connection, totals[i].name, 1, flags, NULL, add_row,
                                           totals[i].give, totals[i].give, remove_row, NULL);

  /* The Bloom filters of these versions take texts of different lengths for different, in any collation. A
   * join of dates with times would lose its rows. */
  enum { BLOOM_FILTERS = 0x00080000 };
  if (sqlite.libversion_number() >= 3038000 && sqlite.libversion_number() < 3042000)
    sqlite.test_control(SQLITE_TESTCTRL_OPTIMIZATIONS, connection, BLOOM_FILTERS);
  return result == SQLITE_OK;
}

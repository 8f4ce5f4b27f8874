#include "csv/dates.h"

#include "base/calendar.h"

enum { DATE_CELL_BYTES_MAX = 63 };

static void skip_any(const char **at, const char *characters) {
  *at += strspn(*at, characters);
}

int csv_month_of_name(struct slice word) {
  static const char *const names[] = {"january", "february", "march",     "april",   "may",      "june",
                                      "july",    "august",   "september", "october", "november", "december",
                                      "januar",  "februar",  "märz",      "april",   "mai",      "juni",
                                      "juli",    "august",   "september", "oktober", "november", "dezember"};
  for (size_t i = 0; word.n >= 3 && i < sizeof names / sizeof *names; i++)
    if (word.n <= strlen(names[i]) && slice_equal_caseless(word, (struct slice){names[i], word.n}))
      return (int)(i % 12) + 1;
  return 0;
}

static bool take_month_name(const char **at, int *month) {
  if (**at >= '0' && **at <= '9') return false;
  const struct slice word = {*at, strcspn(*at, " .-/")};
  *month = csv_month_of_name(word);
  if (*month == 0) return false;
  *at += word.n;
  skip_any(at, " .-/");
  return true;
}

static bool take_year(const char **at, struct csv_date *date) {
  const int digits = csv_take_digits(at, 4, &date->year);
  date->has_short_year = digits == 2;
  return digits == 2 || digits == 4;
}

static bool take_date(const char **at, struct csv_date *date) {
  /* March 1, 2026 */
  if (take_month_name(at, &date->month)) {
    if (csv_take_digits(at, 2, &date->day) == 0) return false;
    csv_take(at, ',');
    return csv_take(at, ' ') && take_year(at, date);
  }
  int first;
  const int digits = csv_take_digits(at, 4, &first);
  const char separator = **at;
  if (digits == 0 || strspn(*at, " .-/") == 0) return false;
  ++*at;
  /* 2026-03-01 */
  if (digits == 4) {
    date->year = first;
    return csv_take_digits(at, 2, &date->month) > 0 && csv_take(at, separator) &&
           csv_take_digits(at, 2, &date->day) > 0;
  }
  /* 1. März 2026, or 01-Mar-26 */
  date->day = first;
  csv_take(at, ' ');
  if (take_month_name(at, &date->month)) return take_year(at, date);
  /* 01.03.2026, or 3/1/2026 */
  date->form = separator == '.' ? DATE_WITH_DOTS : DATE_IN_EITHER_ORDER;
  if (csv_take_digits(at, 2, &date->month) == 0 || !csv_take(at, separator)) return false;
  csv_take(at, ' ');
  return take_year(at, date);
}

static bool take_time_of_day(const char **at, struct csv_date *date) {
  int hour, minute, second = 0, ms = 0;
  if (csv_take_digits(at, 2, &hour) == 0 || !csv_take(at, ':') || csv_take_digits(at, 2, &minute) != 2)
    return false;
  const bool has_seconds = csv_take(at, ':');
  if (has_seconds && csv_take_digits(at, 2, &second) != 2) return false;
  if (has_seconds && (csv_take(at, '.') || csv_take(at, ','))) {
    const char *fraction = *at;
    ms = (int)calendar_take_fraction_ms(at);
    const size_t digits = (size_t)(*at - fraction);
    if (digits == 0) return false;
    date->is_cut = digits > 3 && strspn(fraction + 3, "0") < digits - 3;
    if (digits > 3)
      memcpy(date->microseconds, fraction + 3, smaller_of(digits - 3, sizeof date->microseconds));
  }
  /* Newer programs write a narrow no-break space before AM and PM. */
  skip_any(at, " \xE2\x80\xAF");
  const struct slice word = {*at, strcspn(*at, " ")};
  const bool is_pm = slice_is_caseless(word, "pm");
  if (is_pm || slice_is_caseless(word, "am")) {
    if (hour < 1 || hour > 12) return false;
    hour = hour % 12 + (is_pm ? 12 : 0);
    *at += word.n;
  }
  date->time_ms = (hour * HOUR_S + minute * MINUTE_S + second) * 1000 + ms;
  return hour < 24 && minute < 60 && second < 60;
}

bool csv_date_parse(struct slice cell, struct csv_date *date) {
  char text[DATE_CELL_BYTES_MAX + 1] = {0};
  const char *at = text;
  *date = (struct csv_date){.microseconds = {'0', '0', '0'}};
  if (cell.n == 0 || cell.n > DATE_CELL_BYTES_MAX || memchr(cell.at, '\0', cell.n) != NULL) return false;
  memcpy(text, cell.at, cell.n);
  if (!take_date(&at, date)) return false;
  if (*at == '\0') return true;
  if (strspn(at, "Tt, ") == 0) return false;
  at++;
  skip_any(&at, " ");
  if (!take_time_of_day(&at, date)) return false;
  skip_any(&at, " ");
  date->has_offset = *at != '\0';
  return !date->has_offset || csv_read_offset(at, &date->offset_s);
}

/* Applies the file's order of day and month, and its century. */
static void resolve_date(const struct csv *csv, struct csv_date *date) {
  const int century = (int)csv->options.century;
  if (date->form == DATE_IN_EITHER_ORDER && csv->columns.dates == CSV_MONTH_FIRST) {
    const int month = date->day;
    date->day = date->month;
    date->month = month;
  }
  if (date->has_short_year) {
    date->year += century - century % 100;
    if (date->year < century) date->year += 100;
  }
}

bool csv_date_append(const struct csv *csv, const struct csv_column *column, struct slice text,
                     struct bytes *out) {
  struct csv_date date;
  if (!csv_date_parse(text, &date)) return false;
  resolve_date(csv, &date);
  if (!calendar_has_day(date.year, date.month, date.day)) {
    /* In this spelling, the schema's refusal can say what is wrong with the date. */
    bytes_printf(out, "\"%04d-%02d-%02d\"", date.year, date.month, date.day);
    return true;
  }
  const int64_t midnight_s = calendar_days(date.year, date.month, date.day) * DAY_S;
  if (column->kind == CSV_DATES) {
    /* Programs without a type for dates write midnight. Any other time would be lost. */
    if (date.time_ms != 0 || date.is_cut) return false;
    name_quote(slice_of(UTC_TEXT(midnight_s * 1000, "YYYY-MM-DD")), out);
    return true;
  }
  const int64_t local_s = midnight_s + date.time_ms / 1000;
  if (!date.has_offset && !csv_timezone_find_offset(&csv->timezone, local_s, &date.offset_s)) return false;
  const int64_t utc_s = local_s - date.offset_s;
  if (utc_s < calendar_days(0, 1, 1) * DAY_S || utc_s >= calendar_days(10000, 1, 1) * DAY_S) return false;
  bytes_append_string(out, UTC_TEXT(utc_s * 1000 + date.time_ms % 1000, "\"YYYY-MM-DDThh:mm:ss.fff"));
  if (column->has_microseconds) bytes_append(out, date.microseconds, sizeof date.microseconds);
  bytes_append_string(out, "Z\"");
  return true;
}

/* ---- Unix times ---- */

/* Reads a number in thousandths, which are milliseconds if it counts seconds. */
static bool read_thousandths(struct slice cell, int64_t *thousandths, bool *is_cut) {
  enum { DIGITS_MAX = 15 };
  char text[DATE_CELL_BYTES_MAX + 1] = {0};
  const char *at = text;
  uint64_t whole;
  if (cell.n == 0 || cell.n > DATE_CELL_BYTES_MAX) return false;
  memcpy(text, cell.at, cell.n);
  const bool is_negative = csv_take(&at, '-');
  const size_t digits = strspn(at, "0123456789");
  if (digits > DIGITS_MAX || !slice_to_u64((struct slice){at, digits}, &whole)) return false;
  at += digits;
  csv_take(&at, '.');
  const char *fraction = at;
  *thousandths = (int64_t)whole * 1000 + calendar_take_fraction_ms(&at);
  *is_cut = at - fraction > 3 && fraction + 3 + strspn(fraction + 3, "0") < at;
  if (is_negative) *thousandths = -*thousandths;
  return at == text + cell.n;
}

static bool has_four_digit_year(int64_t ms) {
  return ms >= calendar_days(0, 1, 1) * DAY_S * 1000 && ms < calendar_days(10000, 1, 1) * DAY_S * 1000;
}

bool csv_is_unix_time(struct slice text, bool *is_cut) {
  int64_t thousandths;
  if (!read_thousandths(text, &thousandths, is_cut)) return false;
  return has_four_digit_year(thousandths % 1000 == 0 && !*is_cut ? thousandths / 1000 : thousandths);
}

enum csv_unix_unit csv_likely_unix_unit(struct slice text) {
  enum { FIRST_S = 1000000000, LAST_S = INT32_MAX };
  int64_t thousandths;
  if (!read_thousandths(text, &thousandths, &(bool){false})) return CSV_UNIX_AUTO;
  const int64_t number = thousandths / 1000;
  if (number >= FIRST_S && number <= LAST_S) return CSV_UNIX_SECONDS;
  return number / 1000 >= FIRST_S && number / 1000 <= LAST_S ? CSV_UNIX_MILLISECONDS : CSV_UNIX_AUTO;
}

enum csv_unix_unit csv_unix_unit_of(const struct csv *csv, const struct csv_column *column) {
  if (csv->options.unix_unit != CSV_UNIX_AUTO) return csv->options.unix_unit;
  if (!column->has_unix_proof || column->has_written_dates) return CSV_UNIX_AUTO;
  if (column->unix_units == 1U << CSV_UNIX_SECONDS) return CSV_UNIX_SECONDS;
  return column->unix_units == 1U << CSV_UNIX_MILLISECONDS ? CSV_UNIX_MILLISECONDS : CSV_UNIX_AUTO;
}

bool csv_unix_append(enum csv_unix_unit unit, enum csv_kind kind, struct slice text, struct bytes *out) {
  int64_t ms;
  bool is_cut;
  if (unit == CSV_UNIX_AUTO || !read_thousandths(text, &ms, &is_cut)) return false;
  if (unit == CSV_UNIX_MILLISECONDS) {
    if (ms % 1000 != 0 || is_cut) return false;
    ms /= 1000;
  }
  const bool is_midnight = ms % ((int64_t)DAY_S * 1000) == 0 && !is_cut;
  if (!has_four_digit_year(ms) || (kind == CSV_DATES && !is_midnight)) return false;
  name_quote(slice_of(kind == CSV_DATES ? UTC_TEXT(ms, "YYYY-MM-DD") : ISO_TEXT(ms)), out);
  return true;
}

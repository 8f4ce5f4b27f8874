#include "csv/timezone.h"

#include "base/calendar.h"

#include <ctype.h>
#include <stdlib.h>

/* ---- Offsets and rules as text ---- */

bool csv_take(const char **at, char c) {
  if (**at != c) return false;
  ++*at;
  return true;
}

int csv_take_digits(const char **at, int digits_max, int *value) {
  int n = 0;
  *value = 0;
  for (; n < digits_max && **at >= '0' && **at <= '9'; n++, ++*at) *value = 10 * *value + (**at - '0');
  return n;
}

/* Takes hours with an optional sign, minutes and seconds. */
static bool take_duration(const char **at, int *duration_s) {
  int hours, minutes = 0, seconds = 0;
  const bool is_negative = csv_take(at, '-');
  if (!is_negative) csv_take(at, '+');
  if (csv_take_digits(at, 2, &hours) == 0) return false;
  const bool has_minutes = csv_take(at, ':') || isdigit((unsigned char)**at);
  if (has_minutes && csv_take_digits(at, 2, &minutes) != 2) return false;
  if (csv_take(at, ':') && csv_take_digits(at, 2, &seconds) != 2) return false;
  *duration_s = hours * HOUR_S + minutes * MINUTE_S + seconds;
  if (is_negative) *duration_s = -*duration_s;
  return minutes < 60 && seconds < 60;
}

bool csv_read_offset(const char *text, int *offset_s) {
  const struct slice name = {text, strcspn(text, "+-")};
  const bool names_utc = slice_is_caseless(name, "utc") || slice_is_caseless(name, "gmt");
  *offset_s = 0;
  text += name.n;
  if (*text == '\0') return names_utc || slice_is_caseless(name, "z");
  if (name.n > 0 && !names_utc) return false;
  return take_duration(&text, offset_s) && *text == '\0' && *offset_s > -DAY_S && *offset_s < DAY_S;
}

/* Takes an abbreviation such as CET or <+03>. */
static bool take_abbreviation(const char **at, struct slice *abbreviation) {
  const bool is_quoted = csv_take(at, '<');
  const char *begin = *at;
  if (is_quoted) *at += strcspn(*at, ">\n");
  while (isalpha((unsigned char)**at)) ++*at;
  *abbreviation = (struct slice){begin, (size_t)(*at - begin)};
  return is_quoted ? csv_take(at, '>') : abbreviation->n >= 3;
}

/* Takes a change such as ",M10.5.0/3", ",J79/24" or ",0/0". */
static bool take_change(const char **at, struct clock_change *change) {
  if (!csv_take(at, ',')) return false;
  if (csv_take(at, 'M')) {
    change->form = ON_WEEKDAY;
    if (csv_take_digits(at, 2, &change->month) == 0 || change->month < 1 || change->month > 12) return false;
    if (!csv_take(at, '.') || csv_take_digits(at, 1, &change->week) == 0) return false;
    if (!csv_take(at, '.') || csv_take_digits(at, 1, &change->weekday) == 0) return false;
  } else {
    change->form = csv_take(at, 'J') ? ON_DAY_OF_COMMON_YEAR : ON_DAY_OF_YEAR;
    if (csv_take_digits(at, 3, &change->day) == 0 || change->day > 365) return false;
  }
  change->time_s = 2 * HOUR_S; /* the default of POSIX */
  return !csv_take(at, '/') || take_duration(at, &change->time_s);
}

/* Reads a rule such as "CET-1CEST,M3.5.0,M10.5.0/3", whose offsets count westwards. `end` must follow it. */
static bool read_rule(struct csv_timezone *zone, const char *at, char end) {
  int west_s;
  if (!take_abbreviation(&at, &zone->standard_abbreviation) || !take_duration(&at, &west_s)) return false;
  zone->standard_s = -west_s;
  zone->summer_s = -west_s;
  if (*at == end) return true;
  if (!take_abbreviation(&at, &zone->summer_abbreviation)) return false;
  zone->summer_s = take_duration(&at, &west_s) ? -west_s : zone->standard_s + HOUR_S;
  return take_change(&at, &zone->summer_begin) && take_change(&at, &zone->summer_end) && *at == end;
}

bool csv_timezone_read_rule(struct csv_timezone *zone, const char *rule) {
  *zone = (struct csv_timezone){0};
  return read_rule(zone, rule, '\0') && abs(zone->standard_s) < DAY_S && abs(zone->summer_s) < DAY_S;
}

/* ---- A zone's file: a block with 32-bit times, the same with 64-bit times, and the rule ---- */

enum { COUNTS_OFFSET = 20, HEADER_BYTES = 44, TYPE_BYTES = 6, TYPE_ABBREVIATION_OFFSET = 5 };
enum header_count { UTC_FLAGS, STANDARD_FLAGS, LEAP_SECONDS, CHANGES, TYPES, NAME_BYTES, HEADER_COUNTS };

static uint64_t read_big_endian(const uint8_t *at, size_t bytes) {
  uint64_t value = 0;
  for (size_t i = 0; i < bytes; i++) value = value << 8 | at[i];
  return value;
}

static bool take_block(struct csv_timezone *zone, struct slice *rest, size_t instant_bytes) {
  const uint8_t *header = (const uint8_t *)rest->at;
  uint64_t counts[HEADER_COUNTS];
  if (rest->n < HEADER_BYTES || memcmp(header, "TZif", 4) != 0) return false;
  for (size_t i = 0; i < HEADER_COUNTS; i++) counts[i] = read_big_endian(header + COUNTS_OFFSET + 4 * i, 4);
  const uint64_t bytes = HEADER_BYTES + counts[CHANGES] * (instant_bytes + 1) + counts[TYPES] * TYPE_BYTES +
                         counts[NAME_BYTES] + counts[STANDARD_FLAGS] + counts[UTC_FLAGS];
  if (counts[LEAP_SECONDS] > 0 || bytes > rest->n) return false;
  zone->changes_n = counts[CHANGES];
  zone->instants = header + HEADER_BYTES;
  zone->type_indexes = zone->instants + zone->changes_n * instant_bytes;
  zone->types = zone->type_indexes + zone->changes_n;
  zone->abbreviations =
      (struct slice){(const char *)zone->types + counts[TYPES] * TYPE_BYTES, counts[NAME_BYTES]};
  for (size_t i = 0; i < zone->changes_n; i++)
    if (zone->type_indexes[i] >= counts[TYPES]) return false;
  for (size_t i = 0; i < counts[TYPES]; i++)
    if (zone->types[i * TYPE_BYTES + TYPE_ABBREVIATION_OFFSET] > counts[NAME_BYTES]) return false;
  *rest = (struct slice){rest->at + bytes, rest->n - bytes};
  return true;
}

bool csv_timezone_read(struct csv_timezone *zone, struct slice file) {
  if (!take_block(zone, &file, sizeof(int32_t)) || !take_block(zone, &file, sizeof(int64_t))) return false;
  /* The last line end keeps read_rule() within the file. */
  return file.n >= 2 && file.at[0] == '\n' && file.at[file.n - 1] == '\n' &&
         read_rule(zone, file.at + 1, '\n');
}

/* ---- Looking up ---- */

/* Returns the local time of that year's change. */
static int64_t time_of_change(const struct clock_change *change, int year) {
  if (change->form == ON_DAY_OF_YEAR) return calendar_days(year, 1, 1 + change->day) * DAY_S + change->time_s;
  if (change->form == ON_DAY_OF_COMMON_YEAR) {
    const bool skips_leap_day = change->day > 31 + 28 && calendar_has_day(year, 2, 29);
    return calendar_days(year, 1, change->day + skips_leap_day) * DAY_S + change->time_s;
  }

  const int64_t first = calendar_days(year, change->month, 1);
  const int64_t first_weekday = calendar_weekday(first);
  int64_t day = first + (change->weekday - first_weekday + 7) % 7 + (int64_t)7 * (change->week - 1);
  if (day >= calendar_days(year, change->month + 1, 1)) day -= 7;
  return day * DAY_S + change->time_s;
}

static bool is_summer_by_rule(const struct csv_timezone *zone, int64_t instant_s) {
  if (zone->summer_s == zone->standard_s || instant_s < 0) return false;
  /* The year is the local one, since a rule for summer time all year changes the clocks at New Year. */
  const int year = calendar_fields(instant_s + zone->standard_s).tm_year + 1900;
  const int64_t begin_s = time_of_change(&zone->summer_begin, year) - zone->standard_s,
                end_s = time_of_change(&zone->summer_end, year) - zone->summer_s;
  const bool has_begun = instant_s >= begin_s, has_ended = instant_s >= end_s;
  /* In the south, a year begins and ends in summer. */
  return begin_s < end_s ? has_begun && !has_ended : has_begun || !has_ended;
}

struct csv_offset csv_timezone_offset_at(const struct csv_timezone *zone, int64_t instant_s) {
  size_t passed_n = 0;
  for (size_t high = zone->changes_n; passed_n < high;) {
    const size_t middle = (passed_n + high) / 2;
    if ((int64_t)read_big_endian(zone->instants + middle * sizeof(int64_t), sizeof(int64_t)) <= instant_s)
      passed_n = middle + 1;
    else
      high = middle;
  }
  if (passed_n == zone->changes_n)
    return is_summer_by_rule(zone, instant_s)
               ? (struct csv_offset){zone->summer_s, zone->summer_abbreviation}
               : (struct csv_offset){zone->standard_s, zone->standard_abbreviation};

  const size_t type_index = passed_n > 0 ? zone->type_indexes[passed_n - 1] : 0;
  const uint8_t *type = zone->types + type_index * TYPE_BYTES;
  const size_t skipped = type[TYPE_ABBREVIATION_OFFSET];
  const char *abbreviation = zone->abbreviations.at + skipped;
  return (struct csv_offset){(int32_t)read_big_endian(type, sizeof(int32_t)),
                             {abbreviation, strnlen(abbreviation, zone->abbreviations.n - skipped)}};
}

int csv_timezone_find_instants(const struct csv_timezone *zone, int64_t local_s, int64_t instants_s[2]) {
  /* An offset is less than a day, so it is that of the day before or that of the day after. */
  const int before_s = csv_timezone_offset_at(zone, local_s - DAY_S).offset_s;
  const int after_s = csv_timezone_offset_at(zone, local_s + DAY_S).offset_s;
  const bool fits_before = csv_timezone_offset_at(zone, local_s - before_s).offset_s == before_s;
  const bool fits_after =
      after_s != before_s && csv_timezone_offset_at(zone, local_s - after_s).offset_s == after_s;

  /* In a skipped time the offset has grown, so the later offset gives the earlier instant. */
  instants_s[0] = local_s - (fits_before ? before_s : after_s);
  instants_s[1] = local_s - (fits_before ? after_s : before_s);
  return fits_before + fits_after;
}

bool csv_timezone_find_offset(const struct csv_timezone *zone, int64_t local_s, int *offset_s) {
  int64_t instants_s[2];
  const int instants_n = csv_timezone_find_instants(zone, local_s, instants_s);
  *offset_s = (int)(local_s - instants_s[0]);
  return instants_n == 1;
}

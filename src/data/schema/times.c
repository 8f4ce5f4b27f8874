/* Reads the times of RFC 3339 part by part, so that an error can name the part that is wrong. */
#include "schema/times.h"

#include "base/calendar.h"

#include <assert.h>
#include <ctype.h>

enum part { YEAR, MONTH, DAY, HOUR, MINUTE, SECOND, FRACTION, PARTS };
enum { HOUR_MINUTES = 60, DAY_MINUTES = 24 * HOUR_MINUTES, SHORTEST_MONTH_DAYS = 28 };

static const struct {
  int digits, min, max;
  char after;
} parts[PARTS] = {{4, 0, 9999, '-'}, {2, 1, 12, '-'}, {2, 1, 31, 'T'},    {2, 0, 23, ':'},
                  {2, 0, 59, ':'},   {2, 0, 59, '.'}, {0, 0, 999999, 'Z'}};

/* The number of the fraction's digits depends on the field. */
static int digits_of(enum part part, size_t time_bytes) {
  assert(time_bytes == TIME_BYTES || time_bytes == MICROSECOND_TIME_BYTES);
  return part == FRACTION ? (int)(time_bytes - strlen("2026-03-01T09:00:00.Z")) : parts[part].digits;
}

static int highest(const int *time, enum part part) {
  return part == DAY ? calendar_month_length(time[YEAR], time[MONTH]) : parts[part].max;
}

static bool take(struct slice *rest, char c) {
  if (rest->n == 0 || rest->at[0] != c) return false;
  *rest = (struct slice){rest->at + 1, rest->n - 1};
  return true;
}

static bool take_digit(struct slice *rest, int *digit) {
  if (rest->n == 0 || rest->at[0] < '0' || rest->at[0] > '9') return false;
  *digit = rest->at[0] - '0';
  *rest = (struct slice){rest->at + 1, rest->n - 1};
  return true;
}

/* time[part] is 0 before. */
static bool take_part(struct slice *rest, int *time, enum part part) {
  for (int i = 0, digit; i < parts[part].digits; i++) {
    if (!take_digit(rest, &digit)) return false;
    time[part] = 10 * time[part] + digit;
  }
  return time[part] >= parts[part].min && time[part] <= highest(time, part);
}

bool time_begins_stored(struct slice text, size_t time_bytes) {
  int time[PARTS] = {0}, digit;
  for (enum part part = YEAR; part < FRACTION; part++) {
    if (!take_part(&text, time, part)) return false;
    if (text.n == 0) return true;
    if (!take(&text, parts[part].after)) return false;
  }
  for (int i = 0; i < digits_of(FRACTION, time_bytes); i++)
    if (!take_digit(&text, &digit)) return false;
  take(&text, parts[FRACTION].after);
  return text.n == 0;
}

static bool are_digits(const char *at, size_t n) {
  bool all = true;
#pragma GCC unroll 6
  for (size_t i = 0; i < n; i++) all &= (unsigned)(at[i] - '0') <= 9;
  return all;
}

/* Each time of each written document comes here. Its parts have fixed places, so the compiler unrolls all. */
bool time_is_stored_as(struct slice text, size_t time_bytes) {
  int time[PARTS] = {0};
  if (text.n != time_bytes) return false;
  const char *at = text.at;
#pragma GCC unroll 6
  for (enum part part = YEAR; part < FRACTION; part++) {
    const int digits = parts[part].digits;
    if (!are_digits(at, (size_t)digits) || at[digits] != parts[part].after) return false;
#pragma GCC unroll 4
    for (int i = 0; i < digits; i++) time[part] = 10 * time[part] + at[i] - '0';
    if (time[part] < parts[part].min || time[part] > parts[part].max) return false;
    at += digits + 1;
  }
  const int digits = digits_of(FRACTION, time_bytes);
  if (!are_digits(at, (size_t)digits) || at[digits] != parts[FRACTION].after) return false;
  return time[DAY] <= SHORTEST_MONTH_DAYS || time[DAY] <= highest(time, DAY);
}

/* In a pattern, '?' stands for an unknown character. */
static bool part_may_be(const char *pattern, enum part part, int value) {
  for (int i = parts[part].digits - 1; i >= 0; i--) {
    if (pattern[i] != '?' && pattern[i] != '0' + value % 10) return false;
    value /= 10;
  }
  return true;
}

/* Returns true if the parts from this one up to the seconds can fit the pattern. */
static bool find_parts(const char *pattern, int *time, enum part part) {
  if (part == FRACTION) return true;
  for (time[part] = parts[part].min; time[part] <= highest(time, part); time[part]++) {
    if (!part_may_be(pattern, part, time[part])) continue;
    if (find_parts(pattern + parts[part].digits + 1, time, part + 1)) return true;
    if (part != MONTH) return false; /* Only another month can help a later part. */
  }
  return false;
}

bool time_may_have(struct slice text, size_t offset, size_t time_bytes, bool ignores_case) {
  char pattern[MICROSECOND_TIME_BYTES];
  if (offset + text.n > time_bytes) return false;
  memset(pattern, '?', sizeof pattern);
  for (size_t i = 0; i < text.n; i++) {
    const int given = ignores_case ? toupper((uint8_t)text.at[i]) : (uint8_t)text.at[i];
    const int example = (uint8_t)time_example(time_bytes)[offset + i];
    if (isdigit(example) ? !isdigit(given) : given != example) return false;
    pattern[offset + i] = (char)given;
  }
  /* A year that is not given in full counts as the year 0, which has a leap day. */
  int time[PARTS] = {0};
  if (!take_part(&(struct slice){pattern, TIME_BYTES}, time, YEAR)) time[YEAR] = 0;
  return find_parts(pattern + parts[YEAR].digits + 1, time, MONTH);
}

/* Reads Z, +03, +0300 or +03:00. */
static bool read_offset(struct slice text, int *minutes) {
  int offset[PARTS] = {0};
  *minutes = 0;
  if (slice_is_caseless(text, "z")) return true;
  const bool is_west = take(&text, '-');
  if (!is_west && !take(&text, '+')) return false;
  if (!take_part(&text, offset, HOUR)) return false;
  if (text.n > 0) {
    take(&text, ':');
    if (!take_part(&text, offset, MINUTE)) return false;
  }
  const int distance = offset[HOUR] * HOUR_MINUTES + offset[MINUTE];
  *minutes = is_west ? -distance : distance;
  return text.n == 0;
}

/* Returns false if the move leaves the years with four digits. */
static bool move_date(int *time, int by_days) {
  const struct tm moved =
      calendar_fields(calendar_days(time[YEAR], time[MONTH], time[DAY] + by_days) * CALENDAR_DAY_S);
  time[YEAR] = moved.tm_year + 1900;
  time[MONTH] = moved.tm_mon + 1;
  time[DAY] = moved.tm_mday;
  return time[YEAR] >= parts[YEAR].min && time[YEAR] <= parts[YEAR].max;
}

static bool take_separator(struct slice *rest, enum part previous) {
  if (take(rest, parts[previous].after)) return true;
  /* RFC 3339 also allows a small t or a space between the date and the hour. */
  return previous == DAY && (take(rest, 't') || take(rest, ' '));
}

size_t time_convert_to(struct slice text, size_t time_bytes, char *converted) {
  int time[PARTS] = {0}, offset, digit;
  bool is_between = false;
  for (enum part part = YEAR; part < MINUTE; part++) {
    if (!take_part(&text, time, part) || !take_separator(&text, part)) return 0;
  }
  if (!take_part(&text, time, MINUTE)) return 0;
  const bool has_seconds = take(&text, ':');
  if (has_seconds && !take_part(&text, time, SECOND)) return 0;
  if (has_seconds && take(&text, '.')) {
    const size_t before = text.n;
    for (int unit = time_bytes == TIME_BYTES ? 100 : 100000; take_digit(&text, &digit); unit /= 10) {
      time[FRACTION] += unit * digit;
      /* Behind the last digit that is stored, the unit is 0. */
      if (unit == 0 && digit != 0) is_between = true;
    }
    if (text.n == before) return 0;
  }
  if (!read_offset(text, &offset)) return 0;

  /* An offset is less than a day, so the date in UTC is at most one day away. */
  int minutes = time[HOUR] * HOUR_MINUTES + time[MINUTE] - offset;
  if (minutes < 0) {
    if (!move_date(time, -1)) return 0;
    minutes += DAY_MINUTES;
  } else if (minutes >= DAY_MINUTES) {
    if (!move_date(time, 1)) return 0;
    minutes -= DAY_MINUTES;
  }
  assert(minutes >= 0 && minutes < DAY_MINUTES);
  time[HOUR] = minutes / HOUR_MINUTES;
  time[MINUTE] = minutes % HOUR_MINUTES;
  for (enum part part = YEAR; part < PARTS; part++) {
    const int digits = digits_of(part, time_bytes);
    for (int i = digits - 1; i >= 0; i--) {
      converted[i] = (char)('0' + time[part] % 10);
      time[part] /= 10;
    }
    converted += digits;
    *converted++ = parts[part].after;
  }
  /* With one more byte, the text sorts after its stored time and before the next one. */
  *converted = '+';
  return is_between ? time_bytes + 1 : time_bytes;
}

/* Returns true for a time that cannot be converted, though it could in a year in the middle of the range. */
static bool leaves_the_years(struct slice text) {
  char moved[2 * TIME_BYTES], converted[TIME_BYTES + 1];
  if (text.n > sizeof moved || time_convert(text, converted) > 0) return false;
  memcpy(moved, text.at, text.n);
  moved[0] = '2';
  return time_convert((struct slice){moved, text.n}, converted) > 0;
}

const char *time_range_error(struct slice text) {
  static const char *const reasons[] = {
      [YEAR] = "the year in UTC must be from 0000 to 9999",
      [MONTH] = "the month must be from 01 to 12",
      [DAY] = "that month has no such day",
      [HOUR] = "the hour must be from 00 to 23",
      [MINUTE] = "the minute must be from 00 to 59",
      [SECOND] = "the second must be from 00 to 59, also for a leap second",
  };
  int time[PARTS] = {0};
  struct slice rest = text;
  for (enum part part = YEAR; part <= SECOND; part++) {
    const char *begin = rest.at;
    if (!take_part(&rest, time, part)) {
      const bool has_all_digits = rest.at - begin == parts[part].digits;
      return has_all_digits ? reasons[part] : NULL;
    }
    if (!take_separator(&rest, part)) break;
  }
  return leaves_the_years(text) ? reasons[YEAR] : NULL;
}

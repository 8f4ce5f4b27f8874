/* The Gregorian calendar in UTC: it counts days, and reads and writes times as text. No function here looks
 * at the clock or at the host's zone. The C library's timegm() and gmtime_r() read that zone's file, and take
 * a lock. */
#ifndef CORACLE_BASE_CALENDAR_H
#define CORACLE_BASE_CALENDAR_H

#include <ctype.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>
#include <time.h>

/* ---- Days. Months and days count from 1. ---- */

enum { CALENDAR_DAY_S = 24 * 60 * 60 };

/* Unlike C's division, this rounds down for times before 1970 too. */
static inline int64_t calendar_divide(int64_t n, int64_t divisor) {
  return n / divisor - (n % divisor < 0);
}

/* Returns the days since 1970-01-01. A month or day outside its range carries over, so month 13 is the next
 * January. */
static inline int64_t calendar_days(int year, int month, int day) {
  enum { DAYS_BEFORE_1970 = 719528 };
  static const int days_before_month[] = {0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334};
  const int carried_years = (int)calendar_divide(month - 1, 12);
  year += carried_years;
  month -= 12 * carried_years;
  /* Of the Februaries that have passed since the year 0, the first and every fourth had a leap day, except
   * in three of four centuries. */
  const int februaries = month > 2 ? year + 1 : year;
  const int64_t leap_days = calendar_divide(februaries + 3, 4) - calendar_divide(februaries + 99, 100) +
                            calendar_divide(februaries + 399, 400);
  return (int64_t)365 * year + leap_days + days_before_month[month - 1] + day - 1 - DAYS_BEFORE_1970;
}

static inline int calendar_month_length(int year, int month) {
  return (int)(calendar_days(year, month + 1, 1) - calendar_days(year, month, 1));
}

static inline bool calendar_has_day(int year, int month, int day) {
  return month >= 1 && month <= 12 && day >= 1 && day <= calendar_month_length(year, month);
}

/* Takes days since 1970-01-01, which was a Thursday. Returns 0 for a Sunday. */
static inline int calendar_weekday(int64_t days) {
  return (int)((days % 7 + 7 + 4) % 7);
}

/* Returns the seconds since 1970. Fields outside their ranges carry over. */
static inline int64_t calendar_seconds(const struct tm *time) {
  const int day_s = (time->tm_hour * 60 + time->tm_min) * 60 + time->tm_sec;
  return calendar_days(time->tm_year + 1900, time->tm_mon + 1, time->tm_mday) * CALENDAR_DAY_S + day_s;
}

/* Returns the date, weekday and time of day for seconds since 1970. */
static inline struct tm calendar_fields(int64_t seconds) {
  enum { MEAN_YEAR_S = 31556952 };
  const int64_t days = calendar_divide(seconds, CALENDAR_DAY_S);
  const int day_s = (int)(seconds - days * CALENDAR_DAY_S);
  /* Near New Year, the mean length can be off by one year. */
  int year = 1970 + (int)calendar_divide(seconds, MEAN_YEAR_S) + 1;
  while (calendar_days(year, 1, 1) > days) year--;
  /* No month has more than 31 days, so this is the right month or the one before. */
  int month = 1 + (int)(days - calendar_days(year, 1, 1)) / 31;
  if (calendar_days(year, month + 1, 1) <= days) month++;
  return (struct tm){.tm_year = year - 1900,
                     .tm_mon = month - 1,
                     .tm_mday = 1 + (int)(days - calendar_days(year, month, 1)),
                     .tm_wday = calendar_weekday(days),
                     .tm_hour = day_s / 3600,
                     .tm_min = day_s / 60 % 60,
                     .tm_sec = day_s % 60};
}

/* ---- Text ---- */

/* Reads a form such as "YYYY-MM-DD hh:mm:ss" into those fields, and moves *text behind it. On failure nothing
 * changes. Each of these letters takes one digit; ranges are not checked. Another lower-case letter matches
 * both cases. From a '%' on, strptime(3) reads the form: it checks ranges, and needs no leading zeros. */
static inline bool calendar_take(const char **text, const char *form, struct tm *time) {
  static const char letters[] = "YMDhms";
  static const int origins[] = {1900, 1, 0, 0, 0, 0}; /* from which a struct tm counts */
  struct tm read = *time;
  int *fields[] = {&read.tm_year, &read.tm_mon, &read.tm_mday, &read.tm_hour, &read.tm_min, &read.tm_sec};
  const char *at = *text;
  for (int number = 0; *form != '\0' && *form != '%'; form++, at++) {
    const char *letter = strchr(letters, *form);
    if (letter == NULL && (*at == *form || *at == toupper(*form))) continue;
    if (letter == NULL || *at < '0' || *at > '9') return false;
    number = 10 * number + (*at - '0');
    *fields[letter - letters] = number - origins[letter - letters];
    if (form[1] != *form) number = 0;
  }
  if (*form == '%' && (at = strptime(at, form, &read)) == NULL) return false;
  *text = at;
  *time = read;
  return true;
}

/* Takes any number of digits behind the decimal point of a second, and returns their whole milliseconds. */
static inline unsigned calendar_take_fraction_ms(const char **at) {
  unsigned ms = 0;
  for (unsigned unit = 100; **at >= '0' && **at <= '9'; ++*at, unit /= 10)
    ms += unit * (unsigned)(**at - '0');
  return ms;
}

/* Writes milliseconds since 1970, of the years 0 to 9999, in such a form; "fff" are the milliseconds. The
 * form is a literal, and the text lives until the end of the enclosing block. */
#define UTC_TEXT(ms, form) calendar_fill(ms, (char[]){form})
#define ISO_TEXT(ms) UTC_TEXT(ms, "YYYY-MM-DDThh:mm:ss.fffZ")
static inline const char *calendar_fill(int64_t ms, char *form) {
  static const char letters[] = "YMDhmsf";
  const int fraction = (int)((ms % 1000 + 1000) % 1000);
  const struct tm t = calendar_fields(calendar_divide(ms, 1000));
  int values[] = {t.tm_year + 1900, t.tm_mon + 1, t.tm_mday, t.tm_hour, t.tm_min, t.tm_sec, fraction};
  for (size_t i = strlen(form); i-- > 0;) {
    const char *letter = strchr(letters, form[i]);
    if (letter == NULL) continue;
    form[i] = (char)('0' + values[letter - letters] % 10);
    values[letter - letters] /= 10;
  }
  return form;
}

#endif

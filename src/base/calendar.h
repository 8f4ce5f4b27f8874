/* Reads and writes times as text, in UTC. No function here looks at the clock or at the host's zone. */
#ifndef CORACLE_BASE_CALENDAR_H
#define CORACLE_BASE_CALENDAR_H

#include <ctype.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>
#include <time.h>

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
  struct tm t = {0};
  gmtime_r(&(time_t){(ms - fraction) / 1000}, &t);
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

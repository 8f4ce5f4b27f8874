#include "filter/dates.h"

#include <stdlib.h>
#include <strings.h>

#include "base/calendar.h"

#define DIGITS "0123456789"
#define ISO_DATE "YYYY-MM-DD"

enum { DAY_MS = 24 * 60 * 60 * 1000, ISO_DATE_BYTES = sizeof ISO_DATE - 1 };

static bool read_iso_date(struct slice text, struct tm *day) {
  return text.n >= ISO_DATE_BYTES && calendar_take(&text.at, ISO_DATE, day);
}

static bool take(const char **at, const char *word) {
  const bool has_word = strncasecmp(*at, word, strlen(word)) == 0;
  if (has_word) *at += strlen(word);
  return has_word;
}

static int64_t seconds_of_day(const struct tm *time) {
  return ((int64_t)time->tm_hour * 60 + time->tm_min) * 60 + time->tm_sec;
}

/* Reads a time such as 9:30:00 PM GMT+0100 as milliseconds from midnight in UTC. Returns false if it has no
 * zone, or only a name such as CST, which stands for several. */
static bool read_time(const char *at, int64_t *time_ms) {
  struct tm time = {0}, offset = {0};
  if (!calendar_take(&at, "hh:mm", &time) && !calendar_take(&at, "h:mm", &time) &&
      !calendar_take(&at, "hhmmss", &time))
    return false;
  calendar_take(&at, ":ss", &time);
  const unsigned fraction_ms = take(&at, ".") ? calendar_take_fraction_ms(&at) : 0;
  if (take(&at, " AM")) time.tm_hour %= 12;
  if (take(&at, " PM")) time.tm_hour = time.tm_hour % 12 + 12;
  calendar_take(&at, " YYYY", &time); /* git prints the year before the offset */
  take(&at, " ");
  const bool is_utc = take(&at, "Z") || take(&at, "UTC") || take(&at, "GMT");
  int sign = 0;
  if (take(&at, "+"))
    sign = 1;
  else if (take(&at, "-"))
    sign = -1;
  const bool has_offset =
      sign != 0 && (calendar_take(&at, "hh:mm", &offset) || calendar_take(&at, "hhmm", &offset) ||
                    calendar_take(&at, "hh", &offset));
  *time_ms = 1000 * (seconds_of_day(&time) - sign * seconds_of_day(&offset)) + fraction_ms;
  return sign != 0 ? has_offset : is_utc;
}

/* Returns 1 to 12 for an English name or its abbreviation, and otherwise 0. */
static int month_of(const char *word, size_t n) {
  static const char *const names[] = {"january", "february", "march",     "april",   "may",      "june",
                                      "july",    "august",   "september", "october", "november", "december"};
  for (int i = 0; i < 12 && n >= 3; i++)
    if (strncasecmp(word, names[i], n) == 0) return i + 1;
  return 0;
}

struct date_number {
  int value;
  size_t digits_n;
};

static void add_reading(struct other_date *date, struct date_number year, int month, int day) {
  if ((year.digits_n != 2 && year.digits_n != 4) || month < 1 || month > 12 || day < 1 || day > 31) return;
  if (year.digits_n == 2) year.value += year.value < 69 ? 2000 : 1900; /* as in strptime(3) */
  const int64_t midnight_ms = calendar_days(year.value, month, day) * DAY_MS;
  if (midnight_ms < date->first_ms) date->first_ms = midnight_ms;
  if (midnight_ms > date->last_ms) date->last_ms = midnight_ms;
}

/* Three numbers may be in any of the usual orders. */
static void add_readings(struct other_date *date, const struct date_number numbers[3]) {
  add_reading(date, numbers[0], numbers[1].value, numbers[2].value);
  add_reading(date, numbers[2], numbers[0].value, numbers[1].value);
  add_reading(date, numbers[2], numbers[1].value, numbers[0].value);
}

static struct date_number number_of(const char *at, size_t n) {
  struct date_number number = {0, n};
  for (size_t i = 0; i < n; i++) number.value = 10 * number.value + (at[i] - '0');
  return number;
}

/* Reads a text that begins with `n` digits: 260301, 20260301, 20260301093000, 20260301T093000Z, or the
 * seconds or milliseconds since 1970. */
static void read_digits(const char *at, size_t n, struct other_date *date) {
  if (at[0] == '1' && (n == strlen("1772357400") || n == strlen("1772357400000"))) {
    const int64_t ms = atoll(at) * (n == strlen("1772357400") ? 1000 : 1);
    date->time_ms = ms % DAY_MS;
    date->last_ms = ms - date->time_ms;
    date->first_ms = date->last_ms;
    date->has_time = true;
    date->has_zone = true;
    return;
  }
  if (n % 2 != 0 || at[n] == '.') return;
  if (n == strlen("260301"))
    add_readings(date, (struct date_number[]){number_of(at, 2), number_of(at + 2, 2), number_of(at + 4, 2)});
  else if (strncmp(at, "20", 2) == 0)
    add_reading(date, number_of(at, 4), number_of(at + 4, 2).value, number_of(at + 6, 2).value);
  at += smaller_of(n, strlen("20260301"));
  date->has_time = *at != '\0';
  date->has_zone = read_time(at + strspn(at, "T "), &date->time_ms);
}

/* Reads numbers and the name of a month in any order, with any text between them. */
static void read_words(const char *at, struct other_date *date) {
  struct date_number numbers[3] = {{0}};
  size_t numbers_n = 0;
  int month = 0;
  while (*at != '\0') {
    size_t n = strspn(at, DIGITS);
    const bool is_time = n > 0 && n <= 2 && at[n] == ':';
    if (is_time || (date->has_time && (*at == '+' || *at == '-'))) { /* a time or its offset */
      if (!date->has_time) date->has_zone = read_time(at, &date->time_ms);
      n = 1 + strspn(at + 1, DIGITS ":.");
      date->has_time = true;
    } else if (n > 0 && numbers_n < 3) {
      if (n > strlen("2026")) return;
      numbers[numbers_n++] = number_of(at, n);
    } else if (n == 0 && numbers_n < 3) {
      while (isalpha((unsigned char)at[n])) n++;
      if (month_of(at, n) != 0) month = month_of(at, n);
    }
    at += n > 0 ? n : 1;
  }

  const bool is_year_first = numbers[0].digits_n == 4;
  if (month != 0 && numbers_n > 1) {
    if (is_year_first)
      add_reading(date, numbers[0], month, numbers[1].value);
    else
      add_reading(date, numbers[1], month, numbers[0].value);
  } else if (numbers_n == 3) {
    add_readings(date, numbers);
  } else if (numbers[1].digits_n == 4) {
    /* The month is unknown, so the first and the last one stand for all. */
    date->is_vague = true;
    add_reading(date, numbers[1], 1, numbers[0].value);
    add_reading(date, numbers[1], 12, numbers[0].value);
  } else if (is_year_first) {
    /* The day is unknown, so the 1st and the 28th, which every month has, stand for all. */
    if (month == 0) month = numbers[1].value;
    date->is_vague = true;
    add_reading(date, numbers[0], month, 1);
    add_reading(date, numbers[0], month, 28);
  }
}

bool other_date_read(struct slice text, struct other_date *date) {
  char copy[OTHER_DATE_BYTES_MAX + 1] = {0};
  if (text.n < strlen("3/1/26") || text.n > OTHER_DATE_BYTES_MAX) return false;
  memcpy(copy, text.at, text.n);
  *date = (struct other_date){INT64_MAX, INT64_MIN, .has_iso_day = read_iso_date(text, &(struct tm){0})};
  if (date->has_iso_day && copy[ISO_DATE_BYTES] != ' ') return false;
  /* A bound such as 2026-03-2 may be cut on purpose, as 2026-03 is. */
  if (strchr(copy, ':') == NULL && calendar_take(&(const char *){copy}, "YYYY-MM", &(struct tm){0}))
    return false;

  const size_t digits_n = strspn(copy, DIGITS);
  if (digits_n > strlen("2026"))
    read_digits(copy, digits_n, date);
  else
    read_words(copy, date);
  return date->first_ms <= date->last_ms;
}

bool other_date_compare(const struct other_date *date, bool includes_day, struct slice iso,
                        int64_t differences[2]) {
  struct tm day = {0};
  int64_t time_ms = 0, earliest_ms = date->time_ms, latest_ms = date->time_ms;
  if (!read_iso_date(iso, &day)) return false;
  if (date->has_iso_day && (iso.n == ISO_DATE_BYTES || iso.at[ISO_DATE_BYTES] != 'T')) return false;
  if (date->has_zone) {
    char time[OTHER_DATE_BYTES_MAX + 1] = {0};
    memcpy(time, iso.at + ISO_DATE_BYTES, smaller_of(iso.n - ISO_DATE_BYTES, OTHER_DATE_BYTES_MAX));
    read_time(time + 1, &time_ms); /* a document's time without a zone counts as UTC */
  } else {
    /* In UTC, a time of any zone is on the day before, on the same day, or on the day after. */
    earliest_ms = date->has_time ? -DAY_MS : 0;
    latest_ms = date->has_time ? 2 * DAY_MS - 1 : includes_day ? DAY_MS - 1 : 0;
    time_ms = iso.n > ISO_DATE_BYTES; /* a time sorts after its date */
  }
  const int64_t moment_ms = 1000 * calendar_seconds(&day) + time_ms;
  differences[0] = moment_ms - (date->first_ms + earliest_ms);
  differences[1] = moment_ms - (date->last_ms + latest_ms);
  return true;
}

#include "filter/dates.h"

#include <stdlib.h>
#include <strings.h>

#include "base/calendar.h"

#define DIGITS "0123456789"
#define ISO_DATE "YYYY-MM-DD"

enum { HOUR_S = 60 * 60, DAY_S = 24 * HOUR_S, ISO_DATE_BYTES = sizeof ISO_DATE - 1 };

static bool read_iso_date(struct slice text, struct tm *day) {
  return text.n >= ISO_DATE_BYTES && calendar_take(&text.at, ISO_DATE, day);
}

static bool take(const char **at, const char *word) {
  const bool has_word = strncasecmp(*at, word, strlen(word)) == 0;
  if (has_word) *at += strlen(word);
  return has_word;
}

static int64_t seconds_of_day(const struct tm *time) {
  return (int64_t)time->tm_hour * HOUR_S + (int64_t)time->tm_min * 60 + time->tm_sec;
}

/* Reads a time such as 9:30:00 PM GMT+0100 as seconds from midnight in UTC. Returns false if it has no zone,
 * or only a name such as CST, which stands for several. */
static bool read_time(const char *at, int64_t *time_s) {
  struct tm time = {0}, offset = {0};
  if (!calendar_take(&at, "hh:mm", &time) && !calendar_take(&at, "h:mm", &time)) return false;
  if (calendar_take(&at, ":ss", &time) && take(&at, ".")) calendar_take_fraction_ms(&at);
  if (take(&at, " AM")) time.tm_hour %= 12;
  if (take(&at, " PM")) time.tm_hour = time.tm_hour % 12 + 12;
  take(&at, " ");
  const bool is_utc = take(&at, "Z") || take(&at, "UTC") || take(&at, "GMT");
  const int sign = take(&at, "+") ? 1 : take(&at, "-") ? -1 : 0;
  const bool has_offset =
      sign != 0 && (calendar_take(&at, "hh:mm", &offset) || calendar_take(&at, "hhmm", &offset) ||
                    calendar_take(&at, "hh", &offset));
  *time_s = seconds_of_day(&time) - sign * seconds_of_day(&offset);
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
  const int64_t midnight_s =
      timegm(&(struct tm){.tm_year = year.value - 1900, .tm_mon = month - 1, .tm_mday = day});
  if (midnight_s < date->first_s) date->first_s = midnight_s;
  if (midnight_s > date->last_s) date->last_s = midnight_s;
}

bool other_date_read(struct slice text, struct other_date *date) {
  char copy[OTHER_DATE_BYTES_MAX + 1] = {0};
  if (text.n < strlen("3/1/26") || text.n > OTHER_DATE_BYTES_MAX || read_iso_date(text, &(struct tm){0}))
    return false;
  memcpy(copy, text.at, text.n);
  *date = (struct other_date){INT64_MAX, INT64_MIN, .has_time = strchr(copy, ':') != NULL};
  /* A bound such as 2026-03-2 may be cut on purpose, as 2026-03 is. */
  if (!date->has_time && calendar_take(&(const char *){copy}, "YYYY-MM-", &(struct tm){0})) return false;

  struct date_number numbers[3] = {{0}};
  size_t numbers_n = 0;
  int month = 0;
  bool is_after_time = false;
  for (const char *at = copy; *at != '\0' && numbers_n < 3;) {
    size_t n = strspn(at, DIGITS);
    if ((n > 0 && at[n] == ':') || (is_after_time && (*at == '+' || *at == '-'))) { /* a time or its offset */
      if (!is_after_time) date->has_zone = read_time(at, &date->time_s);
      n = 1 + strspn(at + 1, DIGITS ":.");
      is_after_time = true;
    } else if (at == copy && n == strlen("20260301") && at[n] != '.' && strncmp(at, "20", 2) == 0) {
      const int all = atoi(at);
      add_reading(date, (struct date_number){all / 10000, 4}, all / 100 % 100, all % 100);
      date->has_time = text.n > n;
      break;
    } else if (n > strlen("2026")) {
      return false;
    } else if (n > 0) {
      numbers[numbers_n++] = (struct date_number){atoi(at), n};
    } else {
      while (isalpha((unsigned char)at[n])) n++;
      if (month_of(at, n) != 0) month = month_of(at, n);
    }
    at += n > 0 ? n : 1;
  }

  if (month != 0) {
    const bool is_year_first = numbers[0].digits_n == 4;
    add_reading(date, numbers[!is_year_first], month, numbers[is_year_first].value);
  } else if (numbers_n == 3) {
    add_reading(date, numbers[0], numbers[1].value, numbers[2].value);
    add_reading(date, numbers[2], numbers[0].value, numbers[1].value);
    add_reading(date, numbers[2], numbers[1].value, numbers[0].value);
  } else if (date->has_time && numbers[1].digits_n == 4) {
    date->has_unknown_month = true;
    add_reading(date, numbers[1], 1, numbers[0].value);
    add_reading(date, numbers[1], 12, numbers[0].value);
  }
  return date->first_s <= date->last_s;
}

bool other_date_compare(const struct other_date *date, bool includes_day, struct slice iso,
                        int64_t differences[2]) {
  struct tm day = {0};
  int64_t time_s = 0, earliest_s = date->time_s, latest_s = date->time_s;
  if (!read_iso_date(iso, &day)) return false;
  if (date->has_zone) {
    char time[OTHER_DATE_BYTES_MAX + 1] = {0};
    memcpy(time, iso.at + ISO_DATE_BYTES, smaller_of(iso.n - ISO_DATE_BYTES, OTHER_DATE_BYTES_MAX));
    read_time(time + 1, &time_s); /* a document's time without a zone counts as UTC */
  } else {
    /* In UTC, a time of any zone is on the day before, on the same day, or on the day after. */
    earliest_s = date->has_time ? -DAY_S : 0;
    latest_s = date->has_time ? 2 * DAY_S - 1 : includes_day ? DAY_S - 1 : 0;
    time_s = iso.n > ISO_DATE_BYTES; /* a time sorts after its date */
  }
  differences[0] = timegm(&day) + time_s - (date->first_s + earliest_s);
  differences[1] = timegm(&day) + time_s - (date->last_s + latest_s);
  return true;
}

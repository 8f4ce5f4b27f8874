#include "offline/moment.h"

#include "base/bytes.h"

#include <ctype.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <time.h>
#include <unistd.h>

enum { MINUTE_S = 60, HOUR_S = 60 * MINUTE_S, DAY_S = 24 * HOUR_S };

/* ---- Zones ---- */

/* True for a POSIX rule, such as EST5 or CET-1CEST,M3.5.0,M10.5.0/3. If a rule has daylight saving time but
 * no dates for it, glibc takes those of New York, and musl applies it all year. */
static bool is_zone_rule(const char *zone) {
  const char *at = zone;
  while (isalpha((unsigned char)*at)) at++;
  if (*zone == '<' && strchr(zone, '>') != NULL) at = strchr(zone, '>') + 1;
  if (at - zone < 3) return false;
  at += *at == '+' || *at == '-';
  if (!isdigit((unsigned char)*at)) return false;
#ifdef __GLIBC__
  return true;
#else
  return at[strspn(at, "0123456789:")] == '\0' || strchr(at, ',') != NULL;
#endif
}

static bool is_zone_file(const char *path) {
  char magic[4];
  FILE *file = fopen(path, "rbe");
  if (file == NULL) return false;
  const bool is_zone = fread(magic, sizeof magic, 1, file) == 1 && memcmp(magic, "TZif", sizeof magic) == 0;
  fclose(file);
  return is_zone;
}

/* Rewrites TZ so that every C library reads it as date(1) does: musl ignores TZDIR, and takes names such as
 * EST5EDT or GB-Eire for rules. Returns false for an unknown zone, for which the libraries silently take UTC.
 * A minimal container has no zone files at all. */
static bool settle_local_zone(void) {
  char path[PATH_MAX], absolute[1 + PATH_MAX] = ":";
  const char *zone = getenv("TZ"), *folder = getenv("TZDIR");
  if (zone == NULL) return true;
  const bool has_colon = *zone == ':';
  zone += has_colon;
  if (*zone == '/') return is_zone_file(zone);
  snprintf(path, sizeof path, "%s/%s", folder != NULL && *folder != '\0' ? folder : "/usr/share/zoneinfo",
           zone);
  if (is_zone_file(path) && realpath(path, absolute + 1) != NULL) return setenv("TZ", absolute, 1) == 0;
  if (is_zone_rule(zone)) return !has_colon || setenv("TZ", zone, 1) == 0;
  return *zone == '\0' || strcmp(zone, "UTC") == 0 || strcmp(zone, "GMT") == 0;
}

/* Returns how many seconds the local time is ahead of UTC at that instant. */
static long local_offset_s(time_t instant) {
  struct tm local;
  const char *zone = getenv("TZ");
  if (zone != NULL && strncmp(zone, ":/", 2) != 0) settle_local_zone();
  tzset();
  return localtime_r(&instant, &local) != NULL ? local.tm_gmtoff : 0;
}

const char *moment_format(uint64_t wall_ms, char text[MOMENT_TEXT_BYTES]) {
  const time_t instant = (time_t)(wall_ms / 1000);
  const int offset_minutes = (int)(local_offset_s(instant) / MINUTE_S);
  const time_t shifted = instant + (time_t)offset_minutes * MINUTE_S;
  struct tm fields = {0};
  gmtime_r(&shifted, &fields);
  const size_t n = strftime(text, MOMENT_TEXT_BYTES, "%Y-%m-%d %H:%M:%S", &fields);
  snprintf(text + n, MOMENT_TEXT_BYTES - n, " %c%02d:%02d", offset_minutes < 0 ? '-' : '+',
           abs(offset_minutes) / 60, abs(offset_minutes) % 60);
  return text;
}

/* Turns a local time, given as if it were UTC, into an instant. */
static bool resolve_local_time(time_t local, time_t *instant, struct disk_fault *fault) {
  if (!settle_local_zone()) {
    disk_fault_set(fault, "is in a time zone that this host does not know: correct the variable TZ, or add "
                          "an offset such as +01:00");
    return false;
  }
  const time_t early = local - local_offset_s(local - DAY_S), late = local - local_offset_s(local + DAY_S);
  const bool has_early = early + local_offset_s(early) == local,
             has_late = late + local_offset_s(late) == local;
  *instant = has_early ? early : late;
  if (early == late || has_early != has_late) return true;
  if (has_early)
    disk_fault_set(fault,
                   "occurs twice in this time zone, because daylight saving time ends: write '%s' or '%s'",
                   TIME_TEXT((uint64_t)early * 1000), TIME_TEXT((uint64_t)late * 1000));
  else
    disk_fault_set(fault,
                   "is skipped in this time zone, because daylight saving time begins: write '%s' or '%s'",
                   TIME_TEXT((uint64_t)late * 1000), TIME_TEXT((uint64_t)early * 1000));
  return false;
}

/* ---- Parts of the text. Each function moves *at behind the part that it takes ---- */

static void skip_spaces(const char **at) {
  *at += strspn(*at, " ");
}

static bool take_character(const char **at, char character) {
  if (toupper((unsigned char)**at) != character) return false;
  ++*at;
  return true;
}

static bool take_word(const char **at, const char *word) {
  const size_t n = strlen(word);
  if (strncasecmp(*at, word, n) != 0 || isalpha((unsigned char)(*at)[n])) return false;
  *at += n;
  skip_spaces(at);
  return true;
}

static bool take_number(const char **at, size_t digits_min, size_t digits_max, uint64_t *number) {
  const size_t n = smaller_of(strspn(*at, "0123456789"), digits_max);
  if (n < digits_min || !slice_to_u64((struct slice){*at, n}, number)) return false;
  *at += n;
  return true;
}

/* Takes the fraction of a second, if there is one. */
static uint64_t take_milliseconds(const char **at) {
  uint64_t ms = 0;
  if (((*at)[0] != '.' && (*at)[0] != ',') || !isdigit((unsigned char)(*at)[1])) return 0;
  ++*at;
  for (uint64_t scale = 100; isdigit((unsigned char)**at); ++*at, scale /= 10)
    ms += scale * (uint64_t)(**at - '0');
  return ms;
}

/* Takes "10 minutes", "10m" or "an hour", and adds it to *seconds. */
static bool take_duration(const char **at, uint64_t *seconds) {
  static const struct {
    uint64_t seconds;
    const char *names[5];
  } units[] = {{1, {"seconds", "second", "secs", "sec", "s"}},
               {MINUTE_S, {"minutes", "minute", "mins", "min", "m"}},
               {HOUR_S, {"hours", "hour", "h"}},
               {DAY_S, {"days", "day", "d"}}};
  uint64_t count = 1;
  if (!take_number(at, 1, 9, &count) && !take_word(at, "a") && !take_word(at, "an")) return false;
  skip_spaces(at);
  for (size_t i = 0; i < sizeof units / sizeof *units; i++) {
    for (size_t j = 0; j < sizeof units->names / sizeof *units->names && units[i].names[j] != NULL; j++) {
      if (!take_word(at, units[i].names[j])) continue;
      *seconds += count * units[i].seconds;
      return true;
    }
  }
  return false;
}

/* Takes "2026-12-24" and the 'T' or spaces behind it. *midnight is its start, as if it were in UTC. */
static bool take_date(const char **at, time_t *midnight) {
  uint64_t year, month, day;
  if (!take_number(at, 4, 4, &year) || !take_character(at, '-') || !take_number(at, 2, 2, &month) ||
      !take_character(at, '-') || !take_number(at, 2, 2, &day) || (**at != ' ' && !take_character(at, 'T')))
    return false;
  skip_spaces(at);
  struct tm fields = {.tm_year = (int)year - 1900, .tm_mon = (int)month - 1, .tm_mday = (int)day};
  *midnight = timegm(&fields);
  return year > 1970 && fields.tm_mon == (int)month - 1; /* timegm() turns February 30 into a day of March */
}

static bool take_time_of_day(const char **at, uint64_t *ms) {
  uint64_t hour, minute, second = 0, fraction_ms = 0;
  if (!take_number(at, 1, 2, &hour) || !take_character(at, ':') || !take_number(at, 2, 2, &minute))
    return false;
  if (take_character(at, ':')) {
    if (!take_number(at, 2, 2, &second)) return false;
    fraction_ms = take_milliseconds(at);
  }
  skip_spaces(at);
  *ms = (hour * HOUR_S + minute * MINUTE_S + second) * 1000 + fraction_ms;
  return hour < 24 && minute < 60 && second < 60;
}

/* Takes "Z", "UTC", "+01", "+0100" or "+01:00". */
static bool take_zone(const char **at, long *offset_s) {
  uint64_t hours, minutes = 0;
  *offset_s = 0;
  if (take_word(at, "Z") || take_word(at, "UTC")) return true;
  const bool is_west = take_character(at, '-');
  if ((!is_west && !take_character(at, '+')) || !take_number(at, 2, 2, &hours)) return false;
  if ((take_character(at, ':') || **at != '\0') && !take_number(at, 2, 2, &minutes)) return false;
  *offset_s = (long)(hours * HOUR_S + minutes * MINUTE_S) * (is_west ? -1 : 1);
  return hours < 24 && minutes < 60;
}

/* ---- Whole texts ---- */

static bool parse_revision(const char *at, struct moment *moment) {
  const bool is_named = take_word(&at, "revision");
  if (!slice_to_u64(slice_of(at), &moment->revision) || moment->revision == 0) return false;
  if (!is_named && moment->revision <= moment->now_ms / 1000) moment->wall_ms = moment->revision * 1000;
  return true;
}

static bool parse_unix_time(const char *at, struct moment *moment) {
  uint64_t seconds;
  if (!take_character(&at, '@') || !take_number(&at, 1, 12, &seconds)) return false;
  moment->wall_ms = seconds * 1000 + take_milliseconds(&at);
  return *at == '\0';
}

static bool parse_time_ago(const char *at, struct moment *moment) {
  uint64_t seconds = 0;
  do {
    if (!take_duration(&at, &seconds)) return false;
    seconds = smaller_of(seconds, moment->now_ms / 1000);
  } while (!take_word(&at, "ago"));
  moment->wall_ms = moment->now_ms - seconds * 1000;
  moment->is_relative = true;
  return *at == '\0';
}

/* Leaves the fault as it is if the text has another form. */
static bool parse_clock_time(const char *at, struct moment *moment, struct disk_fault *fault) {
  const time_t now = (time_t)(moment->now_ms / 1000);
  time_t midnight = 0, instant;
  uint64_t of_day_ms;
  long offset_s = local_offset_s(now);
  const bool has_date = strspn(at, "0123456789") == 4, is_yesterday = take_word(&at, "yesterday");
  if (has_date && !take_date(&at, &midnight)) return false;
  if (!has_date && !is_yesterday) take_word(&at, "today");
  if (!take_time_of_day(&at, &of_day_ms)) return false;
  const bool has_zone = *at != '\0';
  if (has_zone && (!take_zone(&at, &offset_s) || *at != '\0')) return false;

  if (!has_date) midnight = ((now + offset_s) / DAY_S - is_yesterday) * DAY_S;
  const time_t local = midnight + (time_t)(of_day_ms / 1000);
  instant = local - offset_s;
  if (!has_zone && !resolve_local_time(local, &instant, fault)) return false;
  moment->wall_ms = (uint64_t)instant * 1000 + of_day_ms % 1000;
  return true;
}

int moment_parse(const char *text, uint64_t now_ms, struct moment *moment, struct disk_fault *fault) {
  *moment = (struct moment){.now_ms = now_ms};
  skip_spaces(&text);
  if (parse_revision(text, moment)) return 0;
  moment->is_time = true;
  disk_fault_set(fault, "is not " MOMENT_FORMS);
  if (!parse_unix_time(text, moment) && !parse_time_ago(text, moment) &&
      !parse_clock_time(text, moment, fault))
    return CORACLE_EMALFORMED;
  *fault->text = '\0';
  if (moment->wall_ms <= now_ms) return 0;
  disk_fault_set(fault,
                 "is in the future: this host's time is %s. For an earlier day, write the date or "
                 "'yesterday' before the time",
                 TIME_TEXT(now_ms));
  return CORACLE_EMALFORMED;
}

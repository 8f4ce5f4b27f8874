#include "offline/moment.h"

#include "base/bytes.h"
#include "base/calendar.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

enum { MINUTE_S = 60, HOUR_S = 60 * MINUTE_S, DAY_S = 24 * HOUR_S };
enum { NO_YEAR = -1900, NO_MONTH = -1 }; /* a struct tm has these for the year 0000 and the month 00 */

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
  snprintf(text, MOMENT_TEXT_BYTES, "%s %c%02d:%02d", UTC_TEXT(shifted * 1000, "YYYY-MM-DD hh:mm:ss"),
           offset_minutes < 0 ? '-' : '+', abs(offset_minutes) / 60, abs(offset_minutes) % 60);
  return text;
}

static bool has_abbreviation(time_t instant, struct slice zone) {
  struct tm local;
  return localtime_r(&instant, &local) != NULL && slice_is_caseless(zone, local.tm_zone);
}

/* Turns a local time, given as if it were UTC, into an instant. An abbreviation of a zone may mean several
 * zones, so it must be empty or this host's. */
static bool resolve_local_time(time_t local, struct slice zone, time_t *instant, struct disk_fault *fault) {
  if (!settle_local_zone()) {
    disk_fault_set(fault, "is in a time zone that this host does not know: correct the variable TZ, or add "
                          "an offset such as +01:00");
    return false;
  }
  const time_t early = local - local_offset_s(local - DAY_S), late = local - local_offset_s(local + DAY_S);
  const bool has_early = early + local_offset_s(early) == local,
             has_late = late + local_offset_s(late) == local;
  if (zone.n > 0) {
    *instant = has_early && has_abbreviation(early, zone) ? early : late;
    if (*instant + local_offset_s(*instant) == local && has_abbreviation(*instant, zone)) return true;
    disk_fault_set(fault,
                   "is not in this host's time zone: write an offset such as +01:00 in place of '%.*s'",
                   (int)zone.n, zone.at);
    return false;
  }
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

static bool take_number(const char **at, size_t digits_max, uint64_t *number) {
  const size_t n = smaller_of(strspn(*at, "0123456789"), digits_max);
  if (!slice_to_u64((struct slice){*at, n}, number)) return false;
  *at += n;
  return true;
}

/* Takes the fraction of a second, if there is one. */
static uint64_t take_milliseconds(const char **at) {
  if (((*at)[0] != '.' && (*at)[0] != ',') || !isdigit((unsigned char)(*at)[1])) return 0;
  ++*at;
  return calendar_take_fraction_ms(at);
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
  if (!take_number(at, 9, &count) && !take_word(at, "a") && !take_word(at, "an")) return false;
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

/* Takes one of the names of three letters, and returns its number from 0 on; or returns -1. */
static int take_name(const char **at, const char *names) {
  for (size_t i = 0; names[3 * i] != '\0'; i++) {
    const char name[] = {names[3 * i], names[3 * i + 1], names[3 * i + 2], '\0'};
    if (take_word(at, name)) return (int)i;
  }
  return -1;
}

/* A time as it is written. */
struct clock_time {
  struct tm fields; /* with NO_YEAR and NO_MONTH if those are not given */
  uint64_t fraction_ms;
  bool has_offset;
  long offset_s;
  struct slice zone; /* an abbreviation such as CET, or empty */
};

/* Takes a year between the other parts, where date(1) puts it in many countries. */
static void take_year(const char **at, struct tm *date) {
  if (date->tm_mon == NO_MONTH || date->tm_year != NO_YEAR || strspn(*at, "0123456789") != 4) return;
  calendar_take(at, "YYYY", date);
  skip_spaces(at);
}

/* Takes "2026-12-24" with the 'T' or spaces behind it, "Dec 24" or "24 Dec", each perhaps after the day of
 * the week. Returns false if the text begins like one of these, but is none. */
static bool take_date(const char **at, struct tm *date) {
  static const char months[] = "JanFebMarAprMayJunJulAugSepOctNovDec";
  const bool has_weekday = take_name(at, "MonTueWedThuFriSatSun") >= 0;
  if (has_weekday && take_character(at, ',')) skip_spaces(at);
  if (calendar_take(at, "YYYY-MM-DDt", date) || calendar_take(at, "YYYY-MM-DD ", date)) {
    if (date->tm_year == NO_YEAR) return false;
  } else if (calendar_take(at, "DD ", date) || calendar_take(at, "D ", date)) {
    skip_spaces(at);
    date->tm_mon = take_name(at, months);
  } else {
    date->tm_mon = take_name(at, months);
    if (date->tm_mon == NO_MONTH) return !has_weekday;
    if (!calendar_take(at, "DD ", date) && !calendar_take(at, "D ", date)) return false;
  }
  skip_spaces(at);
  return date->tm_mon != NO_MONTH;
}

static bool take_time_of_day(const char **at, struct clock_time *time) {
  struct tm *fields = &time->fields;
  if (!calendar_take(at, "hh:mm", fields) && !calendar_take(at, "h:mm", fields)) return false;
  if (calendar_take(at, ":ss", fields)) time->fraction_ms = take_milliseconds(at);
  skip_spaces(at);
  const bool is_pm = take_word(at, "PM");
  if (!is_pm && !take_word(at, "AM")) return true;
  const int hour = fields->tm_hour;
  fields->tm_hour = hour % 12 + (is_pm ? 12 : 0);
  return hour >= 1 && hour <= 12;
}

/* Takes "Z", "UTC", "GMT", "+01", "+0100", "+01:00" or an abbreviation, if there is one. */
static bool take_zone(const char **at, struct clock_time *time) {
  struct tm offset = {0};
  const bool is_west = take_character(at, '-'), has_sign = is_west || take_character(at, '+');
  time->has_offset = has_sign || take_word(at, "Z") || take_word(at, "UTC") || take_word(at, "GMT");
  if (has_sign && !calendar_take(at, "hh:mm", &offset) && !calendar_take(at, "hhmm", &offset) &&
      !calendar_take(at, "hh", &offset))
    return false;
  for (time->zone.at = *at; !time->has_offset && isalpha((unsigned char)**at); ++*at) time->zone.n++;
  skip_spaces(at);
  time->offset_s = (long)(offset.tm_hour * HOUR_S + offset.tm_min * MINUTE_S) * (is_west ? -1 : 1);
  return offset.tm_hour < 24 && offset.tm_min < 60;
}

/* Reads the name of a backup, such as DIRECTORY/coracle-20261224T133005Z.ndjson, or only the time in it. */
static bool read_backup_name(const char *at, struct tm *fields) {
  if (strrchr(at, '/') != NULL) at = strrchr(at, '/') + 1;
  if (take_word(&at, "coracle") && !take_character(&at, '-')) return false;
  return calendar_take(&at, "YYYYMMDDthhmmssz", fields) && (*at == '\0' || *at == '.') &&
         fields->tm_year != NO_YEAR && fields->tm_mon != NO_MONTH;
}

/* Sets *midnight to the start of the date, as if it were in UTC. journalctl prints no year, so a date without
 * one is the latest such day. */
static bool find_midnight(const struct tm *date, time_t today, time_t *midnight) {
  const struct tm fields = calendar_fields(today);
  const int month = date->tm_mon, day = date->tm_mday;
  const bool is_ahead = month > fields.tm_mon || (month == fields.tm_mon && day > fields.tm_mday + 1);
  const int year = date->tm_year != NO_YEAR ? date->tm_year : fields.tm_year - is_ahead;
  *midnight = calendar_days(year + 1900, month + 1, day) * DAY_S;
  return year > 70 && calendar_has_day(year + 1900, month + 1, day);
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
  if (!take_character(&at, '@') || !take_number(&at, 12, &seconds)) return false;
  moment->wall_ms = seconds * 1000 + take_milliseconds(&at);
  return *at == '\0';
}

static bool parse_time_ago(const char *at, struct moment *moment) {
  uint64_t seconds = 0;
  /* A duration as other options take it, such as 30m, needs no "ago". */
  const bool is_short = isdigit((unsigned char)*at) && strlen(at) == strspn(at, "0123456789") + 1;
  do {
    if (!take_duration(&at, &seconds)) return false;
    seconds = smaller_of(seconds, moment->now_ms / 1000);
  } while (!is_short && !take_word(&at, "ago"));
  moment->wall_ms = moment->now_ms - seconds * 1000;
  moment->is_relative = true;
  return *at == '\0';
}

/* Leaves the fault as it is if the text has another form. */
static bool parse_clock_time(const char *at, struct moment *moment, struct disk_fault *fault) {
  const time_t now = (time_t)(moment->now_ms / 1000);
  struct clock_time time = {.has_offset = true};
  struct tm *fields = &time.fields;
  bool is_yesterday = false;
  if (!read_backup_name(at, fields)) {
    *fields = (struct tm){.tm_year = NO_YEAR, .tm_mon = NO_MONTH};
    is_yesterday = take_word(&at, "yesterday");
    if (!is_yesterday && !take_word(&at, "today") && !take_date(&at, fields)) return false;
    take_year(&at, fields);
    if (!take_time_of_day(&at, &time) || !take_zone(&at, &time)) return false;
    take_year(&at, fields);
    if (*at != '\0') return false;
  }
  if (fields->tm_hour >= 24 || fields->tm_min >= 60 || fields->tm_sec >= 60) return false;

  const time_t today = (now + (time.has_offset ? time.offset_s : local_offset_s(now))) / DAY_S * DAY_S;
  time_t midnight = is_yesterday ? today - DAY_S : today;
  if (fields->tm_mon != NO_MONTH && !find_midnight(fields, today, &midnight)) return false;
  const time_t local = midnight + (fields->tm_hour * HOUR_S + fields->tm_min * MINUTE_S + fields->tm_sec);
  time_t instant = local - time.offset_s;
  if (!time.has_offset && !resolve_local_time(local, time.zone, &instant, fault)) return false;
  moment->wall_ms = (uint64_t)instant * 1000 + time.fraction_ms;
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

#include "offline/moment.h"

#include "base/bytes.h"
#include "base/calendar.h"
#include "csv/timezone.h"
#include "disk/zone_file.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

enum { NO_YEAR = -1900, NO_MONTH = -1 }; /* a struct tm has these for the year 0000 and the month 00 */

/* ---- Zones ---- */

/* Reads the zone that date(1) uses: the file or the rule that TZ names, or else the host's file. The zone
 * points into `file`. Returns false for an unknown zone, for which date(1) silently takes UTC. */
static bool read_local_zone(struct csv_timezone *zone, struct bytes *file) {
  const char *name = getenv("TZ"), *folder = getenv("TZDIR");
  if (name != NULL && *name == ':') name++;
  if (folder == NULL || *folder == '\0') folder = ZONE_FOLDER;

  struct bytes path = {0};
  if (name != NULL && *name != '/') bytes_printf(&path, "%s/", folder);
  bytes_append_string(&path, name != NULL ? name : "/etc/localtime");
  zone_file_read_path(bytes_text(&path), file);
  bytes_close(&path);

  /* A name such as EST5EDT could be both, so the file comes first. */
  if (csv_timezone_read(zone, slice_of_bytes(file))) return true;
  if (name != NULL && csv_timezone_read_rule(zone, name)) return true;

  /* UTC needs no file, and a minimal container has none. */
  *zone = (struct csv_timezone){0};
  if (name == NULL) return file->n == 0;
  return *name == '\0' || strcmp(name, "UTC") == 0 || strcmp(name, "GMT") == 0;
}

/* Returns how many seconds the local time is ahead of UTC at that instant, or 0 in an unknown zone. */
static int local_offset_s(time_t instant) {
  struct csv_timezone zone;
  struct bytes file = {0};
  const int offset_s = read_local_zone(&zone, &file) ? csv_timezone_offset_at(&zone, instant).offset_s : 0;
  bytes_close(&file);
  return offset_s;
}

const char *moment_format(uint64_t wall_ms, char text[MOMENT_TEXT_BYTES]) {
  const time_t instant = (time_t)(wall_ms / 1000);
  const int offset_minutes = local_offset_s(instant) / MINUTE_S;
  const time_t shifted = instant + (time_t)offset_minutes * MINUTE_S;
  snprintf(text, MOMENT_TEXT_BYTES, "%s %c%02d:%02d", UTC_TEXT(shifted * 1000, "YYYY-MM-DD hh:mm:ss"),
           offset_minutes < 0 ? '-' : '+', abs(offset_minutes) / 60, abs(offset_minutes) % 60);
  return text;
}

/* Turns a local time, given as if it were UTC, into an instant. An abbreviation may mean several zones, so it
 * must be empty or this zone's. */
static bool resolve_in_zone(const struct csv_timezone *zone, time_t local, struct slice abbreviation,
                            time_t *instant, struct disk_fault *fault) {
  int64_t instants[2];
  const int instants_n = csv_timezone_find_instants(zone, local, instants);
  if (abbreviation.n > 0) {
    for (int i = 0; i < instants_n; i++) {
      *instant = instants[i];
      if (slice_equal_caseless(abbreviation, csv_timezone_offset_at(zone, *instant).abbreviation))
        return true;
    }
    disk_fault_set(fault,
                   "is not in this host's time zone: write an offset such as +01:00 in place of '%.*s'",
                   (int)abbreviation.n, abbreviation.at);
    return false;
  }

  *instant = instants[0];
  if (instants_n == 1) return true;
  disk_fault_set(fault, "%s in this time zone, because daylight saving time %s: write '%s' or '%s'",
                 instants_n == 0 ? "is skipped" : "occurs twice", instants_n == 0 ? "begins" : "ends",
                 TIME_TEXT((uint64_t)instants[0] * 1000), TIME_TEXT((uint64_t)instants[1] * 1000));
  return false;
}

static bool resolve_local_time(time_t local, struct slice abbreviation, time_t *instant,
                               struct disk_fault *fault) {
  struct csv_timezone zone;
  struct bytes file = {0};
  bool is_resolved = false;
  if (read_local_zone(&zone, &file))
    is_resolved = resolve_in_zone(&zone, local, abbreviation, instant, fault);
  else
    disk_fault_set(fault, "is in a time zone that this host does not know: correct the variable TZ, or add "
                          "an offset such as +01:00");
  bytes_close(&file);
  return is_resolved;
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

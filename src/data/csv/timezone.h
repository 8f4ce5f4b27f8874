/* Converts local times to UTC, by a fixed offset, a POSIX rule, or a zone of the host's database (RFC 8536).
 *
 * The C library has one zone for the whole process, which a node cannot change for a request.
 * It also takes a misspelt zone for UTC, and guesses at a time that a change of the clocks has skipped or
 * repeated. ICU would add 30 MB. A node reads a zone's file on a thread, for each import anew. */
#ifndef CORACLE_CSV_TIMEZONE_H
#define CORACLE_CSV_TIMEZONE_H

#include "base/bytes.h"

enum { MINUTE_S = 60, HOUR_S = 60 * MINUTE_S, DAY_S = 24 * HOUR_S };

/* A yearly change of the clocks, such as at 02:00 on the last Sunday of March. */
struct clock_change {
  enum { ON_WEEKDAY, ON_DAY_OF_YEAR, ON_DAY_OF_COMMON_YEAR } form;
  int month, week, weekday; /* from 1; from 1, and 5 is the last; from 0 for Sunday */
  int day;                  /* from 0 in the year; from 1 in a common year, which has no February 29 */
  int time_s;               /* after local midnight, by the clock before the change */
};

/* All offsets count eastwards. An all-zero struct is UTC. */
struct csv_timezone {
  /* The changes that the zone's file lists. These point into the file. */
  const uint8_t *instants, *type_indexes, *types;
  size_t changes_n;
  struct slice abbreviations; /* each ends with a NUL */
  /* The rule for all later times. */
  int standard_s, summer_s;
  struct slice standard_abbreviation, summer_abbreviation; /* these point into the rule's text */
  struct clock_change summer_begin, summer_end;            /* unused if the two offsets are equal */
};

/* A zone's offset at one instant. */
struct csv_offset {
  int offset_s;
  struct slice abbreviation; /* such as CEST; may be empty */
};

/* Reads Z, UTC, GMT, +02, +0200, +02:00 or +00:53:28. An offset may also follow UTC or GMT. */
bool csv_read_offset(const char *text, int *offset_s);
/* Reads a zone's file, which must stay in place. Returns false if it is none, or counts leap seconds. */
bool csv_timezone_read(struct csv_timezone *, struct slice file);
/* Reads a rule such as EST5 or CET-1CEST,M3.5.0,M10.5.0/3, which must stay in place. Returns false if it is
 * none, or has daylight saving time without its dates. */
bool csv_timezone_read_rule(struct csv_timezone *, const char *rule);

struct csv_offset csv_timezone_offset_at(const struct csv_timezone *, int64_t instant_s);
/* Finds the instants of a local time, which is given in seconds as if it were UTC. Returns their number: 1,
 * or 2 if a change of the clocks has repeated that time, or 0 if it has skipped it. For 0 and 2, `instants_s`
 * has the time by the offsets on both sides of the change, the earlier instant first. */
int csv_timezone_find_instants(const struct csv_timezone *, int64_t local_s, int64_t instants_s[2]);
/* Finds the offset of such a local time. Returns false if that time is skipped or repeated. */
bool csv_timezone_find_offset(const struct csv_timezone *, int64_t local_s, int *offset_s);

/* Takes the character off the text, if the text begins with it. */
bool csv_take(const char **at, char);
/* Takes up to `digits_max` digits off the text, and returns how many there were. */
int csv_take_digits(const char **at, int digits_max, int *value);

#endif

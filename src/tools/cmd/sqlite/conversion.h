/* Reads SQLite's values as booleans, times and UUIDs, and writes them as JSON. */
#ifndef CORACLE_CMD_SQLITE_CONVERSION_H
#define CORACLE_CMD_SQLITE_CONVERSION_H

#include "cmd/sqlite/library.h"
#include "csv/timezone.h"

/* Each is a bit, so that they form sets. */
enum sql_type {
  SQL_NULL = 1 << 0,
  SQL_INTEGER = 1 << 1,
  SQL_REAL = 1 << 2,
  SQL_TEXT = 1 << 3,
  SQL_BLOB = 1 << 4,
  SQL_INVALID_TEXT = 1 << 5, /* it is not UTF-8, so it is treated like a blob */
};
enum {
  SQL_NUMBERS = SQL_INTEGER | SQL_REAL,
  SQL_BYTES = SQL_BLOB | SQL_INVALID_TEXT,
  SQL_STRINGS = SQL_TEXT | SQL_BYTES
};

struct sql_value {
  enum sql_type type;
  int64_t integer;
  double number;     /* also of an integer */
  struct slice text; /* also of a blob; lives as long as SQLite's value */
};

enum time_unit {
  UNIT_SECONDS,
  UNIT_MILLISECONDS,
  UNIT_MICROSECONDS,
  UNIT_NANOSECONDS,
  UNIT_JULIAN_DAYS,
  TIME_UNITS_N
};

enum conversion_kind {
  CONVERT_NOTHING,
  CONVERT_BOOLEAN,
  CONVERT_JSON,
  CONVERT_DATE,
  CONVERT_TIME,
  CONVERT_UUID
};

struct conversion {
  enum conversion_kind kind;
  enum time_unit unit;             /* of times that are numbers */
  const struct csv_timezone *zone; /* of times that have none */
  bool has_microseconds;           /* the times get six digits instead of three */
};

struct sql_time {
  int64_t ms;       /* since 1970, in UTC */
  int microseconds; /* beyond `ms` */
  bool is_full;     /* the text has a time of day */
  bool is_midnight; /* as it is written */
  bool lacks_zone;
  bool is_shifted;   /* it lacks a zone, and was not read as UTC */
  bool is_ambiguous; /* a change of the clocks has skipped or repeated it */
  bool is_cut;       /* it has digits beyond microseconds */
};

struct sql_value sql_value_of(sqlite3_value *);
/* These return false if the value is no such thing. */
bool sql_read_boolean(const struct sql_value *, bool *is_true);
bool sql_read_time(struct slice text, const struct csv_timezone *, struct sql_time *);
bool sql_is_bare_uuid(const struct sql_value *);

/* Returns the unit of times that lie between these numbers. */
enum time_unit time_unit_of(double least, double greatest, bool has_reals);
double time_unit_to_ms(enum time_unit, const struct sql_value *number);
/* The time must be in range. Julian days give whole milliseconds, as in SQLite. */
int64_t time_unit_to_us(enum time_unit, const struct sql_value *number);
/* Returns true for the years 1 to 9999. */
bool time_ms_is_in_range(double ms);

/* Returns the time that a value becomes, in microseconds since 1970. It must be in range. */
int64_t conversion_to_us(const struct conversion *, const struct sql_value *);
/* Appends the value as JSON. It must fit the conversion. */
void conversion_append(const struct conversion *, const struct sql_value *, struct bytes *out);

#endif

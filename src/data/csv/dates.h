/* Reads dates and times as databases and spreadsheets write them:
 *
 *     2026-03-01 11:00:00.123456+00     2026/3/1     01.03.2026 11:00     3/1/26 1:05 PM     1 Mar 2026
 *
 * Parsing keeps what the cell leaves open: the order of day and month, the century and the zone. */
#ifndef CORACLE_CSV_DATES_H
#define CORACLE_CSV_DATES_H

#include "csv/csv.h"

struct csv_date {
  enum { DATE_UNAMBIGUOUS, DATE_WITH_DOTS, DATE_IN_EITHER_ORDER } form;
  int year, month, day; /* not checked yet; in either order, `day` is the first number */
  bool has_short_year;
  int time_ms;          /* since midnight */
  bool is_cut;          /* a digit beyond the milliseconds is not 0 */
  char microseconds[3]; /* the digits behind the milliseconds */
  bool has_offset;
  int offset_s;
};

/* Returns 1 to 12 for a month's English or German name, or at least three bytes of its beginning; else 0. */
int csv_month_of_name(struct slice);
/* Returns false if the text has no known form. */
bool csv_date_parse(struct slice, struct csv_date *);
/* Appends a cell as a JSON string in the stored form of CSV_DATES or CSV_TIMES, or returns false. A day
 * that does not exist is appended like a date, for the schema to refuse. */
bool csv_date_append(const struct csv *, const struct csv_column *, struct slice, struct bytes *out);

/* ---- Unix times: an integer, or seconds with a fraction after a point ---- */

/* True for a number that is a time in some unit. *is_cut: as seconds, it has digits beyond milliseconds. */
bool csv_is_unix_time(struct slice, bool *is_cut);
/* Returns the unit in which the number is a time from September 2001 to January 2038, or CSV_UNIX_AUTO. */
enum csv_unix_unit csv_likely_unix_unit(struct slice);
/* Returns the unit of the option `unix`, or that on which all the column's numbers agree, or CSV_UNIX_AUTO.
 */
enum csv_unix_unit csv_unix_unit_of(const struct csv *, const struct csv_column *);
/* Like csv_date_append(). Returns false for CSV_UNIX_AUTO. */
bool csv_unix_append(enum csv_unix_unit, enum csv_kind, struct slice, struct bytes *out);

#endif

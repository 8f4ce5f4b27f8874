/* Recognises the dates and times of ISO 8601 in a string, as programs commonly write them:
 *
 *     2026-03-01T09:30:00.000Z      2026-03-01 04:30:00-05      2026-03-01T10:30+01:00[Europe/Paris]
 *
 * A range compares such strings by other rules than their bytes (filter/bound.h). */
#ifndef CORACLE_FILTER_ISO_TIME_H
#define CORACLE_FILTER_ISO_TIME_H

#include "base/bytes.h"

enum {
  ISO_YEAR_BYTES = sizeof "2026" - 1,
  ISO_MONTH_BYTES = sizeof "2026-03" - 1,
  ISO_DAY_BYTES = sizeof "2026-03-01" - 1,
  ISO_SECOND_BYTES = sizeof "2026-03-01T09:30:00" - 1,
  ISO_ZONED_BYTES_MAX = 100, /* the key of an index holds all of such a time */
};

enum iso_kind {
  ISO_NONE,
  ISO_YEAR, /* any four digits */
  ISO_MONTH,
  ISO_DAY,
  ISO_LOCAL, /* a time without a zone */
  ISO_ZONED,
  ISO_OTHER, /* a day and the beginning of a time, and then unknown text */
};

/* The *forms* of strings. A set of forms has a bit for each. Times of one form in UTC sort by their bytes as
 * their instants do. */
enum {
  FORM_DIGITS_MAX = 9,
  FORM_Z = 0, /* plus the digits of the fraction: 2026-03-01T09:30:00.000Z */
  FORM_OFFSET_0 = FORM_Z + FORM_DIGITS_MAX + 1,     /* likewise: 2026-03-01T09:30:00.000+00:00 */
  FORM_ZONED = FORM_OFFSET_0 + FORM_DIGITS_MAX + 1, /* any other time with a zone */
  FORM_UNZONED,                                     /* any other month, day or time */
  FORM_NO_TIME,                                     /* others with a digit, sign or point first */
  FORM_WORD,                                        /* all the rest */

  FORMS_UTC = (1 << FORM_ZONED) - 1,
  FORMS_ZONED = (1 << FORM_UNZONED) - 1,
  FORMS_ISO = (1 << FORM_NO_TIME) - 1,
  FORMS_ALL = FORMS_ISO | 1 << FORM_NO_TIME | 1 << FORM_WORD,
};

struct iso_time {
  enum iso_kind kind;
  uint8_t form;           /* only for ISO_ZONED */
  int16_t offset_minutes; /* likewise */
  /* The rest is valid for ISO_ZONED, and for ISO_LOCAL as if its zone were UTC. */
  int64_t seconds;       /* since 1970 in UTC */
  struct slice fraction; /* the digits behind the second; they point into the text */
};

/* A bound from a URL may have a space for the + of its offset, which `takes_space_for_plus` allows. */
struct iso_time iso_time_read(struct slice text, bool takes_space_for_plus);

/* Four digits alone are more often a number than a year, so they do not count in a document. */
static inline bool iso_time_is_date(const struct iso_time *time) {
  return time->kind > ISO_YEAR;
}

/* Compares two times, each of which is ISO_LOCAL or ISO_ZONED. Returns <0, 0 or >0. */
int iso_time_compare(const struct iso_time *, const struct iso_time *);

/* Puts an instant in UTC into a form such as "YYYY-MM-DD". Returns false if its year has no four digits. */
bool iso_time_fill(int64_t seconds, char *form);

/* Returns a set with the string's form. */
uint32_t forms_of_text(struct slice text);

#endif

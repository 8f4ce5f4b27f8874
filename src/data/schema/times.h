/* Times and dates under a strict schema. A stored time has one form, 2026-03-01T09:00:00.000Z, so the order
 * of the texts is the order of the times. */
#ifndef CORACLE_SCHEMA_TIMES_H
#define CORACLE_SCHEMA_TIMES_H

#include "base/bytes.h"

#define TIME_EXAMPLE "2026-03-01T09:00:00.000Z"
#define DATE_EXAMPLE "2026-03-01"
enum { TIME_BYTES = sizeof TIME_EXAMPLE - 1, DATE_BYTES = sizeof DATE_EXAMPLE - 1 };

/* Returns true if the text is a stored time, or the beginning of one that ends with a whole number: a year, a
 * month, a date, an hour and so on. */
bool time_has_stored_form(struct slice);

static inline bool time_is_stored(struct slice text) {
  return text.n == TIME_BYTES && time_has_stored_form(text);
}

static inline bool time_is_date(struct slice text) {
  return text.n == DATE_BYTES && time_has_stored_form(text);
}

/* Returns true if a stored time can have this text at that offset. */
bool time_may_have(struct slice text, size_t offset, bool ignores_case);

/* Converts a time with any offset and fraction, and returns the length of the result, or 0 if the text is no
 * such time. The first TIME_BYTES are its millisecond as it is stored. A time between two milliseconds has
 * one more byte, so that it sorts between them and equals neither. */
size_t time_convert(struct slice, char converted[TIME_BYTES + 1]);

/* If the text is written like a date or a time, but its numbers are out of range, returns the reason as a
 * static clause in lower case. Otherwise returns NULL. */
const char *time_range_error(struct slice);

#endif

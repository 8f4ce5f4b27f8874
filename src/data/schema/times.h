/* Times and dates under a strict schema. A stored time has one form, 2026-03-01T09:00:00.000Z, so the order
 * of the texts is the order of the times. A field with microseconds (formats.h) has three more digits. The
 * parameter `time_bytes` is the length of a field's times: TIME_BYTES or MICROSECOND_TIME_BYTES. */
#ifndef CORACLE_SCHEMA_TIMES_H
#define CORACLE_SCHEMA_TIMES_H

#include "base/bytes.h"

#define TIME_EXAMPLE "2026-03-01T09:00:00.000Z"
#define MICROSECOND_TIME_EXAMPLE "2026-03-01T09:00:00.000000Z"
#define DATE_EXAMPLE "2026-03-01"
enum {
  TIME_BYTES = sizeof TIME_EXAMPLE - 1,
  MICROSECOND_TIME_BYTES = sizeof MICROSECOND_TIME_EXAMPLE - 1,
  CONVERTED_TIME_BYTES_MAX = MICROSECOND_TIME_BYTES + 1,
  DATE_BYTES = sizeof DATE_EXAMPLE - 1,
};

static inline const char *time_example(size_t time_bytes) {
  return time_bytes == TIME_BYTES ? TIME_EXAMPLE : MICROSECOND_TIME_EXAMPLE;
}

/* Returns true if the text is a stored time, or the beginning of one that ends with a whole number: a year, a
 * month, a date, an hour and so on. */
bool time_begins_stored(struct slice, size_t time_bytes);

bool time_is_stored_as(struct slice, size_t time_bytes);

static inline bool time_is_stored(struct slice text) {
  return time_is_stored_as(text, TIME_BYTES);
}

static inline bool time_is_date(struct slice text) {
  return text.n == DATE_BYTES && time_begins_stored(text, TIME_BYTES);
}

/* Returns true if a stored time can have this text at that offset. */
bool time_may_have(struct slice text, size_t offset, size_t time_bytes, bool ignores_case);

/* Converts a time with any offset and fraction, and returns the length of the result, or 0 if the text is no
 * such time. The first `time_bytes` are the time as it is stored. A time with further digits has one more
 * byte, so that it sorts between two stored times and equals neither. */
size_t time_convert_to(struct slice, size_t time_bytes, char *converted);

static inline size_t time_convert(struct slice text, char converted[TIME_BYTES + 1]) {
  return time_convert_to(text, TIME_BYTES, converted);
}

/* If the text is written like a date or a time, but its numbers are out of range, returns the reason as a
 * static clause in lower case. Otherwise returns NULL. */
const char *time_range_error(struct slice);

#endif

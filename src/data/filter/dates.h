/* Recognises a date that is not written as 2026-03-01, such as 3/1/2026 or the output of date(1). As a bound
 * it is compared as text, which says nothing about its order among ISO times. */
#ifndef CORACLE_FILTER_DATES_H
#define CORACLE_FILTER_DATES_H

#include "base/bytes.h"

enum { OTHER_DATE_BYTES_MAX = 100 };

struct other_date {
  int64_t first_ms, last_ms; /* the midnights of its earliest and latest reading, since 1970 */
  bool has_time, has_zone;
  bool has_iso_day; /* only the space before its time differs, and that matters only beside a T */
  bool is_vague;    /* its day or its month is unknown, so the readings span a month or a year */
  int64_t time_ms;  /* from midnight in UTC; valid only with a zone */
};

/* Returns false if the text is no date, or is in ISO form. */
bool other_date_read(struct slice text, struct other_date *);
/* Compares an ISO date or time with the earliest and the latest moment that the date may mean.
 * With `includes_day`, a date without a time may mean the end of its day. Each difference is negative if the
 * ISO text is earlier. Returns false if that is another text. */
bool other_date_compare(const struct other_date *, bool includes_day, struct slice iso,
                        int64_t differences[2]);

#endif

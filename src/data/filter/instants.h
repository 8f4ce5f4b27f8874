/* The order of min, max and buckets. It is that of filter/order.h, except that an ISO time with a zone stands
 * where the same instant in UTC does. So 2026-03-01T00:30+01:00 comes before 2026-02-28T23:45Z. */
#ifndef CORACLE_FILTER_INSTANTS_H
#define CORACLE_FILTER_INSTANTS_H

#include "base/bits.h"
#include "filter/iso_time.h"
#include "filter/order.h"

/* If the key is of a time in one of these forms with a zone, makes it the key of that time in the form
 * 2026-03-01T09:30:00.000000000Z, and returns true. It cuts any digits beyond nanoseconds. */
bool value_key_convert_to_utc(struct value_key *, uint32_t forms);

enum { UTC_VALUE_BYTES = sizeof "\"2026-03-01T09:30:00.000000000Z\"" };
/* Does the same to a JSON value, in `storage`. Returns any value that is no time with a zone as it is. */
struct slice value_convert_to_utc(struct slice value, char storage[UTC_VALUE_BYTES]);

/* Like order_compare_values(). Two spellings of one instant compare by their bytes. */
int order_compare_instants(struct slice a, struct slice b, bool descends);

/* Returns true if strings of these forms have this order by their bytes alone. */
static inline bool forms_sort_by_instants(uint32_t forms) {
  const uint32_t times = forms & FORMS_ISO;
  return (times & FORMS_ZONED) == 0 || ((times & FORMS_UTC) != 0 && bits_count(times) == 1);
}

#endif

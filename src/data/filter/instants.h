/* The place of times in the order of filter/order.h. An ISO time with a zone stands where the text of the
 * same instant in UTC does. So 2026-03-01T00:30+01:00 comes before 2026-02-28T23:45Z, and before 2026-03-01.
 * Two spellings of one instant compare by their own texts.
 *
 * Indexes and columns order strings by their bytes. The functions here tell where that is enough. */
#ifndef CORACLE_FILTER_INSTANTS_H
#define CORACLE_FILTER_INSTANTS_H

#include "base/bits.h"
#include "filter/iso_time.h"
#include "filter/order.h"

/* Takes a JSON value, or a missing one. Returns false if its first byte or its length rules out a time with a
 * zone. */
static inline bool value_may_be_zoned(struct slice value) {
  return value.n >= strlen("\"2026-03-01T09:30Z\"") && value.at[0] == '"' &&
         ((value.at[1] >= '0' && value.at[1] <= '9') || value.at[1] == '\\');
}

/* If the key is of a time in one of these forms with a zone, makes it the key of that time in the form
 * 2026-03-01T09:30:00.000000000Z, and returns true. It cuts any digits beyond nanoseconds. */
bool value_key_convert_to_utc(struct value_key *, uint32_t forms);
/* Makes that key for a text that has been read already. Returns false, and leaves the key, for other texts.
 */
bool value_key_of_instant(struct value_key *, struct slice text, const struct iso_time *);

enum { UTC_VALUE_BYTES = sizeof "\"2026-03-01T09:30:00.000000000Z\"" };
/* Does the same to a JSON value, in `storage`. Returns any value that is no time with a zone as it is. */
struct slice value_convert_to_utc(struct slice value, char storage[UTC_VALUE_BYTES]);

/* Takes a JSON value. If a quick look shows that it is a time in UTC, or a string like one, this returns the
 * length of its text before the zone. The conversion keeps that text. Otherwise this returns 0. */
size_t value_bytes_before_utc(struct slice value);

/* Takes two JSON values. Returns true if a quick look shows that they are strings without escapes, whose
 * conversion would not change their order. */
bool values_sort_as_written(struct slice a, struct slice b);

/* Returns true if strings of these forms have this order by their bytes alone. */
static inline bool forms_sort_by_instants(uint32_t forms) {
  const uint32_t times = forms & FORMS_ISO;
  return (times & FORMS_ZONED) == 0 || ((times & FORMS_UTC) != 0 && bits_count(times) == 1);
}

/* Times of FORM_ZONED have this order too if they share a *layout*: their offset, their separator, and the
 * length of their text before the zone. A set of layouts tells only whether it has several. It begins as 0,
 * and is joined with |, like a set of forms. */
bool forms_and_layouts_sort_by_instants(uint32_t forms, uint32_t layouts);

/* Adds a string's form and layout to the sets. */
void text_add_form(struct slice text, uint32_t *forms, uint32_t *layouts);
/* The same for a JSON value, or a missing one. Only a string adds anything. */
void value_add_form(struct slice value, uint32_t *forms, uint32_t *layouts);

#endif

/* Recognises a key that a spreadsheet has taken for a date, a time or a boolean, and written in its own way:
 *
 *     1-2 as 02-Jan or 1/2/2027     MARCH1 as 1-Mar     3:16 as 03:16:00     true as WAHR
 *
 * The spreadsheet's region is unknown, so the order of a date's numbers proves nothing. Two keys with the
 * same numbers have the same form, and csv_find_conversion() then judges their spellings. */
#ifndef CORACLE_CSV_CONVERTED_KEYS_H
#define CORACLE_CSV_CONVERTED_KEYS_H

#include "base/bytes.h"

enum csv_conversion {
  CSV_NOT_CONVERTED,         /* no spreadsheet writes such a text */
  CSV_MAY_BE_CONVERTED,      /* a spreadsheet may have written it */
  CSV_MAY_HAVE_GAINED_A_YEAR /* likewise, and it may have added the current year */
};

enum csv_conversion csv_conversion_of(struct slice key);
/* Appends the form that a key shares with its conversions. Returns false, and appends nothing, if a
 * spreadsheet would leave the key alone. `omits_year` leaves out a year that a spreadsheet may have added. */
bool csv_append_converted_form(struct slice key, bool omits_year, struct bytes *out);
/* Takes two different keys of the same form. Returns what a spreadsheet may have done to the stored one, as a
 * static text; or NULL if they are two values, such as 2027-01-02 and 2027-02-01. */
const char *csv_find_conversion(struct slice own, struct slice stored);

#endif

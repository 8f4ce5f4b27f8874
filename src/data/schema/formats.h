/* The keywords that act only in a table with the mark `formats` (store/stored_schema.h):
 *
 *     "format": "uuid"    The string must be a UUID in its one spelling: lower case, with hyphens.
 *     "x-digits": 6       The time is stored with microseconds (times.h).
 *
 * Version 0.10.0 took both for notes, so its tables lack the mark, and keep their meaning. */
#ifndef CORACLE_SCHEMA_FORMATS_H
#define CORACLE_SCHEMA_FORMATS_H

#include "schema/schema.h"

#define DIGITS_KEYWORD "x-digits"
#define UUID_EXAMPLE "0f8fad5b-d9cb-469f-a165-70867728950e"
enum { UUID_BYTES = sizeof UUID_EXAMPLE - 1 };

/* Makes these keywords act in a table that has not begun to compile. */
void schema_enable_formats(struct schema *);
bool schema_checks_formats(const struct schema *);

/* The first returns true if a subschema has either keyword, and the second if one has "x-digits": 6. The text
 * has passed json_check(). */
bool schema_text_has_formats(struct slice text);
bool schema_text_has_digits(struct slice text);

/* Returns true for "uuid", and for pydantic's names with a version, such as "uuid4". */
bool format_is_uuid(struct slice format);
bool uuid_is_stored(struct slice);
/* Returns true if a stored UUID can have this text at that offset. */
bool uuid_may_have(struct slice text, size_t offset, bool ignores_case);

#endif

/* A declaration does all that it says, or is refused. This file has the checks for that:
 *
 *   - The keywords of tables need a table, and "x-digits" also the mark under which it acts.
 *   - A table has no rule that does nothing.
 *   - A collection's first schema names its level, if a plain schema would take a part of it for a note.
 *   - A time loses its microseconds only if the schema asks for that.
 *
 * They apply only to new declarations. A schema that is stored keeps its meaning, so a repeat of it passes.
 * An undo skips the checks with Prefer: handling=lenient, and a restore never calls them. */
#ifndef CORACLE_DECLARATIONS_ADMISSION_H
#define CORACLE_DECLARATIONS_ADMISSION_H

#include "api/exchange.h"
#include "schema/schema.h"
#include "store/stored_schema.h"

enum flag { FLAG_MISSING, FLAG_FALSE, FLAG_TRUE };

/* The parameters that choose a schema's kind and marks. */
struct kind_parameters {
  enum flag strict, table, extended, formats;
};

/* Returns true if the checks apply: the collection does not have this JSON at this level or a higher one. */
bool admission_is_needed(const struct exchange *, struct slice collection, struct stored_schema wanted);

/* `written` comes from schema_new_translating(), and `compiled` from the text to be stored. Both are valid.
 */
bool admission_check(const struct exchange *, struct slice collection, struct kind_parameters,
                     struct stored_schema wanted, const struct schema *written, const struct schema *compiled,
                     struct error *);

/* Returns false if the table `next` would cut the microseconds of `stored` without saying so. This needs no
 * admission_is_needed(): a repeat passes, and the same JSON may lose the mark `formats`. */
bool admission_check_digits(const struct exchange *, const struct schema *stored, const struct schema *next,
                            struct error *);

#endif

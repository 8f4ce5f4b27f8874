/* Recognises mistakes in patches that would otherwise pass in silence, and writes the advice for each: a few
 * sentences that show the patch that works. patch.c decides when to ask. Private to json/. */
#ifndef CORACLE_JSON_MISTAKES_H
#define CORACLE_JSON_MISTAKES_H

#include "json/internal.h"

/* The optional fields of an increment. */
enum increment_field { INCREMENT_MIN, INCREMENT_MAX, INCREMENT_FROM, INCREMENT_FIELDS };

/* Returns the field that an unknown one resembles; INCREMENT_FIELDS: none. `name` is in quotes. */
enum increment_field mistake_find_field(struct slice name, struct slice value, size_t *budget);
void mistake_explain_field(struct slice name, enum increment_field meant, struct bytes *advice);

/* A remove has a value other than the one at its path, which is decoded. `index` is that of the value in the
 * array there; NULL: it is no element. */
void mistake_explain_remove(struct slice path, struct slice value, const size_t *index, struct bytes *advice);

/* Returns "a" of a decoded name such as "a.b" or "a[0]"; empty: the name is no path. */
struct slice mistake_first_step(struct slice name);
/* The current item of the last walker has a path for its name. The other walkers are at the objects of the
 * merge patch around it. */
void mistake_explain_path(const struct walker *walkers, size_t depth, struct bytes *advice);

#endif

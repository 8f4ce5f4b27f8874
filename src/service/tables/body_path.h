/* Parses and writes the field "path" of a transaction's operation or of a read. */
#ifndef CORACLE_TABLES_BODY_PATH_H
#define CORACLE_TABLES_BODY_PATH_H

#include "api/problem.h"

/* Parses a JSON string with COLLECTION/ID or COLLECTION, escaped as in a URL. A full URL path is accepted
 * too, even with a proxy's prefix. *collection and *id point into `names`; id->at is NULL if the path has no
 * id. Returns false if `value` is missing or has another form. */
bool body_path_parse(struct slice value, struct bytes *names, struct slice *collection, struct slice *id);
/* Checks the names that body_path_parse() has returned. */
bool body_path_validate(struct slice collection, struct slice id, struct error *);
/* Appends the field "path" to the open object. id.at is NULL for a whole collection. */
void body_path_append_field(struct bytes *out, struct slice collection, struct slice id);

#endif

/* Reads the cells for a table's field of bytes, which holds base64. Private to the CSV module. */
#ifndef CORACLE_CSV_BINARY_CELLS_H
#define CORACLE_CSV_BINARY_CELLS_H

#include "base/bytes.h"

/* Turns PostgreSQL's spelling of bytes, such as \x00ff, into a JSON string of base64. Returns false, and
 * appends nothing, for any other text. */
bool binary_cell_convert(struct slice text, struct bytes *out);
/* True if the text is in that spelling, or has only characters that some variant of base64 has. */
bool binary_cell_is_readable(struct slice text);

#endif

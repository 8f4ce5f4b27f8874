/* Decodes the escapes of URLs, such as %2F (RFC 3986, section 2.1). */
#ifndef CORACLE_BASE_PERCENT_H
#define CORACLE_BASE_PERCENT_H

#include "base/bytes.h"

/* A '+' means a space only in a query (the URL standard, section 5.1). */
enum percent_plus { PLUS_IS_PLUS, PLUS_IS_SPACE };

/* Appends the decoded text, which may have any byte. Returns false if a '%' lacks its two hexadecimal digits;
 * that '%' is appended as it is. `out` does not move if it has room for text.n more bytes. */
bool percent_decode(struct slice text, enum percent_plus, struct bytes *out);

#endif

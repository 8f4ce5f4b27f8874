/* Searches the raw bytes of a document, 16 at a time, without parsing its JSON. */
#ifndef CORACLE_FILTER_SIEVE_H
#define CORACLE_FILTER_SIEVE_H

#include "base/bytes.h"

enum { SIEVE_BYTES_MIN = 16 }; /* of a text */

/* Returns true if the text has no escapes and, with `is_ascii`, nothing but ASCII. */
bool sieve_needs_no_decoding(struct slice text, bool is_ascii);
/* Returns the first place from `from` on where `wanted` may stand in any case of its ASCII letters, or NULL.
 * Each comparison takes one of the *tries; without any left, a place is returned unchecked. `wanted` is not
 * empty, and at least SIEVE_BYTES_MIN shorter than the text. */
const char *sieve_find_candidate(struct slice text, const char *from, struct slice wanted, size_t *tries);

#endif

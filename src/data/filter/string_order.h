/* Compares JSON strings for a sort: by the bytes of their meaning, or by those of their fold.
 *
 * All of a string counts. It is decoded and folded piece by piece, and only as far as the first difference,
 * so a long string costs more only beside one that begins like it. Strings have their quotes. */
#ifndef CORACLE_FILTER_STRING_ORDER_H
#define CORACLE_FILTER_STRING_ORDER_H

#include "base/bytes.h"

/* Both return <0, 0 or >0. The work beyond the first piece comes off the budget, but they do not pause. */
int strings_compare(struct slice a, struct slice b, size_t *budget);
/* Strings are equal here if case_fold() and then search_fold() make them equal. */
int strings_compare_folded(struct slice a, struct slice b, size_t *budget);

/* Puts the string's fold into the empty `out`: all of it, or so much that its first `bytes` are final. */
void string_fold_beginning(struct slice string, size_t bytes, struct bytes *out);

#endif

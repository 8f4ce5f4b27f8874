/* Folds the case of a JSON string, and lists the spellings of a prefix for an ordinary index. The operators
 * startsWith, endsWith, eqCaseless and inCaseless use both. */
#ifndef CORACLE_FILTER_CASELESS_H
#define CORACLE_FILTER_CASELESS_H

#include "base/case_fold.h"

/* Decodes and folds whole characters of a string without quotes, and takes them off *rest. Appends at least
 * `bytes`, unless the string ends before. Returns the number of characters that were not ASCII. */
size_t caseless_decode_step(struct slice *rest, size_t bytes, struct bytes *out);

enum { CASELESS_PREFIXES_MAX = 32 };

/* Every string whose fold begins with `folded` begins with exactly one of a few prefixes. These spell the
 * first letters in every way: "ab" has AB, Ab, aB and ab. Returns their number. No prefix spells more than
 * the first `bytes` of the text. */
size_t caseless_count_prefixes(struct slice folded, size_t bytes);
/* Appends the i-th of these prefixes. */
void caseless_append_prefix(struct slice folded, size_t bytes, size_t i, struct bytes *out);

#endif

/* Advice for a word that is not a command. A word that only looks like a command may mean its opposite, as
 * "unlock" and "set" do, so only a slip of the fingers gets "did you mean". */
#ifndef CORACLE_CMD_GUESS_H
#define CORACLE_CMD_GUESS_H

#include "base/bytes.h"

/* Appends the end of the error message, such as "did you mean serve?". */
void guess_append_advice(const char *word, const char *const *commands, size_t n, struct bytes *out);

#endif

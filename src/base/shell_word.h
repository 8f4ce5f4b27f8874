/* Quotes text for a command that the user is to paste. The shells sh, bash, zsh and fish all read the result
 * as one word with exactly that text. The console has the same rules in curl.js.
 *
 * The shells have no escape for control characters in common, so printf writes those, which needs fish 3.4.
 * Only line breaks at the very end are printed as they are, because a shell removes them from a command's
 * output. */
#ifndef CORACLE_BASE_SHELL_WORD_H
#define CORACLE_BASE_SHELL_WORD_H

#include "base/bytes.h"

void shell_word_append(struct bytes *out, struct slice text);
/* Appends a space, and then the word. */
void shell_argument_append(struct bytes *out, struct slice text);
/* Appends " --NAME VALUE", or nothing if the value is NULL. */
void shell_option_append(struct bytes *out, const char *name, const char *value);
/* Returns the word. The caller frees it. */
char *shell_word_copy(const char *text);

#endif

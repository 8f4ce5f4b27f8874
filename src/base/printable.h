/* Makes text from a user, a file or another program safe to print in a message. */
#ifndef CORACLE_BASE_PRINTABLE_H
#define CORACLE_BASE_PRINTABLE_H

#include "base/bytes.h"

/* Appends the text with a '?' for each control character (utf8_is_control()), and for bytes that are not
 * UTF-8. The result is never longer than the text. */
void printable_append_slice(struct bytes *out, struct slice text);
void printable_append(struct bytes *out, const char *text);
/* Returns such a text, empty for NULL. The caller frees it. */
char *printable_copy(const char *text);

/* Returns whether the first character of a text that is not empty is printable. Sets *n to its bytes. */
bool printable_take(struct slice text, size_t *n);

#endif

/* Reads the JSON that a command takes from a file or from standard input. */
#ifndef CORACLE_REQUESTS_INPUT_H
#define CORACLE_REQUESTS_INPUT_H

#include "client/retry.h"
#include "terminal/text_file.h"

struct input {
  const char *path;     /* "-" is standard input */
  const char *encoding; /* the value of --encoding, or NULL */
  const char *noun;     /* for messages, such as "schema" */
  size_t bytes_max;
};

/* Appends the whole input as UTF-8. If that is too large, `text` has more than `bytes_max` after the failure.
 */
enum outcome read_input(struct client *, struct input, struct bytes *text);

#endif

/* The console is the web interface of a cluster. Its files are compiled into the program.
 *
 *     struct console_file file;
 *     if (console_file(slice_of("main.js"), &file)) ...
 *
 * Nodes serve index.html at /, and the other files below /page/. The console uses only the HTTP API. */
#ifndef CORACLE_CONSOLE_CONSOLE_H
#define CORACLE_CONSOLE_CONSOLE_H

#include "base/bytes.h"

#define CONSOLE_INDEX "index.html"

struct console_file {
  struct slice bytes;
  const char *type; /* "image/svg+xml" */
  const char *hash; /* of the bytes, in hexadecimal: another version of the file has another */
};

/* All of it is static. False: there is no file of that name. */
bool console_file(struct slice name, struct console_file *);

#endif

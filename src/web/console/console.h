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
  const char *type; /* the file's media type, such as "image/svg+xml" */
  const char *hash; /* hex hash of the content, which changes with each version of the file */
};

/* Looks up an embedded file, and returns false if there is none. The file's data is in static memory. */
bool console_file(struct slice name, struct console_file *);

/* The table behind console_file(), which CMake generates from embedded.c.in. */
extern const struct console_embedded_file {
  const char *name;
  const unsigned char *at;
  const size_t *n;  /* size in bytes */
  const char *hash; /* hash of the file's content, in hexadecimal */
} console_embedded[];
extern const size_t console_embedded_n;

#endif

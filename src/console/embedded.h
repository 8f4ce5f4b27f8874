/* The table of the console's files, which CMake generates. Private to console/. */
#ifndef CORACLE_CONSOLE_EMBEDDED_H
#define CORACLE_CONSOLE_EMBEDDED_H

#include <stddef.h>

struct embedded_file {
  const char *name;
  const unsigned char *at;
  const size_t *n;
  const char *hash; /* of the bytes, in hexadecimal */
};

extern const struct embedded_file embedded_files[];
extern const size_t embedded_files_n;

#endif

/* `coracle inspect` reports the contents of a data directory and any damage in it. It only reads, so it may
 * be used while a node runs; a write in progress may then look like damage. */
#ifndef CORACLE_CMD_INSPECT_H
#define CORACLE_CMD_INSPECT_H

#include "offline/offline.h"

#include <stdio.h>

struct inspect_options {
  const char *path;
  bool json;
  bool log;          /* print the log entries, one per line, instead of the report */
  uint64_t from, to; /* the indexes of the first and the last entry to print */
};

enum inspect_status { INSPECT_SOUND = 0, INSPECT_DAMAGED = 1, INSPECT_FAILED = 2 };

/* Inspects an open data directory, and prints the report to `out` and errors to `err`. `in_use` says that a
 * node is running on it. `key` is a random seed for the in-memory store's hash function. */
enum inspect_status inspect_data_directory(const struct files *, const struct inspect_options *, bool in_use,
                                           const uint8_t key[STORE_HASH_KEY_BYTES], FILE *out, FILE *err);

#endif

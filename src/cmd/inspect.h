/* `coracle inspect` tells what is in a data directory, and what is wrong with it. It only reads, so it may be
 * used while a node runs; data that the node is writing at the moment may then look like damage. */
#ifndef CORACLE_CMD_INSPECT_H
#define CORACLE_CMD_INSPECT_H

#include "offline/offline.h"

#include <stdio.h>

struct inspect_options {
  const char *path;
  bool json;
  bool log;          /* print the entries of the log, one a line, and nothing else */
  uint64_t from, to; /* indexes of the first and the last of these */
  /* Appends the name of a member, to which its data belongs. False: it is not known. May be NULL. */
  bool (*name_member)(const struct coracle_raft_member *, struct bytes *name);
  rights_reader *read_rights; /* may be NULL */
};

enum inspect_status { INSPECT_SOUND = 0, INSPECT_DAMAGED = 1, INSPECT_IMPOSSIBLE = 2 };

/* inspect() for an open directory, and to any file. `in_use`: a process is using the directory. */
enum inspect_status inspect_files(const struct files *, const struct inspect_options *, bool in_use,
                                  const uint8_t key[STORE_HASH_KEY_BYTES], FILE *out, FILE *err);

/* The callbacks that `coracle inspect` and `coracle recover` put into their options. */
bool inspect_member_name(const struct coracle_raft_member *, struct bytes *name);
rights_reader inspect_rights;

#endif

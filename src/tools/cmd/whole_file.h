/* The file of a backup or an export. It gets its name only when all of it is on the disk. Until then it has a
 * temporary name beside it, and is removed when the command fails, runs out of memory, or is interrupted.
 * Only its owner may read it. A process writes one such file at a time.
 *
 * A function that returns false has left a message in client->error, and has dropped the file. */
#ifndef CORACLE_CMD_WHOLE_FILE_H
#define CORACLE_CMD_WHOLE_FILE_H

#include "client/client.h"

#define TEMPORARY_MARK ".tmp-"

struct whole_file {
  int fd; /* -1 if no file is open */
  bool overwrites;
  bool is_nameless; /* it does not have the temporary name yet */
  const char *name; /* not owned */
  char *temporary;  /* owned */
};

bool whole_file_open(struct client *, struct whole_file *, const char *name, bool overwrites);
/* Like whole_file_open(), but the unfinished file has no name, so not even SIGKILL or a crash leaves it
 * behind. Where the file system has no such files, as with NFS, it has the temporary name. */
bool whole_file_open_nameless(struct client *, struct whole_file *, const char *name, bool overwrites);
/* Gives the complete file its name. */
bool whole_file_keep(struct client *, struct whole_file *);
/* Removes the temporary file, if there is one. */
void whole_file_drop(struct whole_file *);

/* The shell makes the file of ">FILE" readable for all users. This takes that permission away, or warns about
 * "the file with the CONTENT". A file that has other contents, such as a log, is left as it is. */
void protect_standard_output(const char *content);

#endif

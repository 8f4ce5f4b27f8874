/* The family of the command that `coracle lock` runs: all its processes.
 *
 * The family consists of the command's process group and of the *strays*: the other descendants of the
 * calling process, such as those below timeout(1), which makes a group of its own. The caller must be a
 * subreaper, so that orphans remain its descendants. Strays are found in /proc; without it there are none.
 *
 * A *daemon* has its own session, and its parent has exited. It does not belong to the family, since starting
 * it may be the command's purpose. The daemons are noted at the first search, so a process does not become
 * one when its parent is killed. */
#ifndef CORACLE_CMD_LOCK_FAMILY_H
#define CORACLE_CMD_LOCK_FAMILY_H

#include "base/bytes.h"

#include <sys/types.h>

struct family {
  pid_t group; /* also the id of the command's first process */
  bool knows_daemons;
  struct bytes daemons; /* owned; the ids of their sessions, as pid_t */
};

/* Each function sends the signal, and returns whether such processes exist. Signal 0 only asks. */
bool family_signal_group(const struct family *, int number);
bool family_signal_strays(struct family *, int number);
bool family_signal(struct family *, int number);

void family_close(struct family *);

#endif

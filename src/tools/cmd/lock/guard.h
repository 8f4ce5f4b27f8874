/* The guard is a process that runs the command of `coracle lock`, and ends it before the lock can be lost.
 *
 *     coracle lock      talks to the cluster, and tells the guard each new deadline and each signal
 *       guard           never touches the network; has its own process group; adopts the command's orphans
 *         command       has its own process group too; family.h finds the processes that leave it
 *         relay         joins that group if there is a terminal (relay.h)
 *
 * So the command ends in time even if `coracle lock` hangs, is stopped or is killed. If the guard is stopped,
 * `coracle lock` continues it. If the guard is killed, `coracle lock` kills the command. */
#ifndef CORACLE_CMD_LOCK_GUARD_H
#define CORACLE_CMD_LOCK_GUARD_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

struct guard {
  pid_t pid;
  int socket;
  bool adopts;         /* this process adopts the guard's children if the guard dies */
  bool is_interrupted; /* after guard_finish(): this process got SIGINT, and the command ended by it */
};

/* The clock of all deadlines. It keeps running while the host sleeps. */
uint64_t guard_now_ms(void);

/* Starts the command. Its processes get SIGTERM at the deadline, and SIGKILL `grace_ms` after it. From
 * now on this process forwards its signals to the command. False: errno says why it failed. */
bool guard_start(struct guard *, char **command, uint64_t deadline_ms, uint64_t grace_ms);
/* Moves the deadline, unless it has passed. */
void guard_set_deadline(uint64_t deadline_ms);
/* Waits at most until `until_ms`. Returns true if all processes of the command have ended. */
bool guard_wait(const struct guard *, uint64_t until_ms);

enum { GUARD_EXPIRED = -1, GUARD_KILLED = -2 };

/* Waits for the end. Returns the command's exit status as a shell would, or GUARD_EXPIRED if the deadline
 * ended it, or GUARD_KILLED if the guard itself was killed. */
int guard_finish(struct guard *);

#endif

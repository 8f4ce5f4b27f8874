/* The relay lets the command of `coracle lock` use the terminal as if it were in its caller's process group.
 *
 * A terminal signals whole groups, and any process of the command may ignore these signals. So the relay is a
 * process that joins the command's group, and receives them too:
 *
 *     SIGTTIN, SIGTTOU   The command wants the terminal, and gets it once the caller has it. It does not get
 *                        the terminal earlier, since a pager in the caller's pipeline may need it.
 *     SIGINT, SIGQUIT    The caller gets them too, so that Ctrl-C also stops a script around `coracle lock`.
 *     SIGTSTP            The command is continued, or it would hold the lock and the terminal for ever. */
#ifndef CORACLE_CMD_LOCK_RELAY_H
#define CORACLE_CMD_LOCK_RELAY_H

#include <sys/types.h>

struct relay {
  pid_t pid; /* 0: there is no terminal, and so no relay */
  pid_t group, caller_group;
  int terminal;
  int lifeline; /* the relay exits when this pipe is closed */
};

/* Starts the relay as a child, which closes the descriptor `unneeded`. All signals must be blocked. */
void relay_start(struct relay *, pid_t group, pid_t caller_group, int unneeded);
/* Lets the relay exit, once it has passed on the signals that it has received. */
void relay_stop(struct relay *);
/* Gives the terminal back to the caller, after the command's end. */
void relay_close(struct relay *);

#endif

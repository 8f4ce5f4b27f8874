/* The subcommands of the program. To add one, write its file in this folder and add a row here.
 *
 * The row X(NAME, SUMMARY) declares `int NAME_command(int argc, char **argv)`, where argv[0] is NAME. The
 * function returns the exit status: 0 on success, 1 after an error message on standard error, 2 for a bad
 * option. `coracle help`, the manual page and the shell completions list the rows in this order. */
#ifndef CORACLE_CMD_COMMANDS_H
#define CORACLE_CMD_COMMANDS_H

#define COMMANDS(X)                                                                                          \
  X(serve, "run one node")                                                                                   \
  X(demo, "start three nodes on this host and show what they do")                                            \
  X(status, "show how a cluster does")                                                                       \
  X(doctor, "look for what keeps this host's node from working")                                             \
  X(members, "show who is in a cluster")                                                                     \
  X(remove, "take a member that is gone out of its cluster")                                                 \
  X(resize, "set how many members vote")                                                                     \
  X(lead, "hand leadership on to another node")                                                              \
  X(token, "say who may do what in a cluster")                                                               \
  X(backup, "save all documents of a cluster to a file")                                                     \
  X(restore, "put the documents of a backup into a cluster")                                                 \
  X(import, "store the documents of a file: CSV, JSON or NDJSON")                                            \
  X(csv, "make documents of a table that a spreadsheet has saved")                                           \
  X(secret, "make a cluster secret")                                                                         \
  X(inspect, "tell what is in a data directory, and whether it is sound")                                    \
  X(recover, "make the survivor of a lost majority a cluster of its own")

#define COMMAND_DECLARATION(name, summary) int name##_command(int argc, char **argv);
COMMANDS(COMMAND_DECLARATION)

#endif

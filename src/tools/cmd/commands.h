/* The subcommands of the program. To add one, write its file in this folder and its examples in help/, and
 * add a row here.
 *
 * The row X(NAME, SUMMARY) declares `int NAME_command(int argc, char **argv)`, where argv[0] is NAME. The
 * function returns the exit status: 0 on success, 1 after an error message on standard error, 2 for a bad
 * option. `coracle help`, the manual page and the shell completions list the rows in this order.
 * GROUP(TITLE) is a heading of `coracle help`. */
#ifndef CORACLE_CMD_COMMANDS_H
#define CORACLE_CMD_COMMANDS_H

#include "base/bytes.h"

#define COMMANDS(GROUP, X)                                                                                   \
  GROUP("Nodes")                                                                                             \
  X(serve, "run one node")                                                                                   \
  X(setup, "make this host a node of a cluster with tokens and TLS")                                         \
  X(demo, "run a guided demo of a three-node cluster on this host")                                          \
  GROUP("Documents")                                                                                         \
  X(get, "print a document")                                                                                 \
  X(add, "add a document with a new id")                                                                     \
  X(put, "create or replace a document")                                                                     \
  X(patch, "update a part of a document, or of all that match")                                              \
  X(delete, "delete a document, or all that match")                                                          \
  X(list, "query documents, or list the collections")                                                        \
  X(count, "count documents")                                                                                \
  X(sql, "answer a SELECT from a temporary copy of its collections")                                         \
  X(watch, "print changes as they happen")                                                                   \
  X(lock, "run a command while holding a lock")                                                              \
  GROUP("Collections")                                                                                       \
  X(index, "list, add or remove indexes")                                                                    \
  X(schema, "show or set a collection's schema, or declare a table")                                         \
  X(reference, "list, declare or remove references (foreign keys)")                                          \
  X(declarations, "keep indexes, schemas, searches and references in a file")                                \
  X(import, "import CSV, JSON, NDJSON or a SQLite database")                                                 \
  X(export, "export to NDJSON, CSV, SQLite or PostgreSQL")                                                   \
  X(csv, "convert a CSV file to JSON documents")                                                             \
  X(drop, "empty a collection, or remove collections")                                                       \
  GROUP("The cluster")                                                                                       \
  X(status, "show a cluster's health")                                                                       \
  X(top, "show which requests cause the most work")                                                          \
  X(doctor, "check this host for problems that would stop a node")                                           \
  X(members, "list the members of a cluster")                                                                \
  X(remove, "remove a member from its cluster")                                                              \
  X(resize, "set the number of voting members")                                                              \
  X(lead, "transfer leadership to another node")                                                             \
  X(upgrade, "show how far an upgrade has come, or finish it")                                               \
  X(token, "manage access tokens and their permissions")                                                     \
  X(secret, "generate a cluster secret")                                                                     \
  GROUP("Backups and history")                                                                               \
  X(backup, "save all documents of a cluster to a file")                                                     \
  X(restore, "restore the documents of a backup into a cluster")                                             \
  X(history, "show what has changed, and when")                                                              \
  X(undo, "take back a mistake, such as a drop")                                                             \
  X(forget, "erase deleted documents and old versions from all nodes")                                       \
  X(inspect, "show the contents of a data directory and check it for damage")                                \
  X(recover, "start a new cluster from one node after most nodes are lost")

#define COMMAND_DECLARATION(name, summary) int name##_command(int argc, char **argv);
#define NO_DECLARATION(title)
COMMANDS(NO_DECLARATION, COMMAND_DECLARATION)

/* Validates the environment variables as `coracle serve` would. Appends to `refusal` the error that would
 * stop a node, and to `warnings` a sentence per misspelled variable. Each message ends with a NUL. */
void serve_check_environment(struct bytes *refusal, struct bytes *warnings);

struct survey;
struct health;
/* Appends the output of `coracle status`: the overall health, a table of the nodes, and the problems found.
 */
void status_text(const struct survey *, const struct health *, bool is_terminal, struct bytes *out);

#endif

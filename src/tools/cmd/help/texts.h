/* The examples and the common options of each command (terminal/help.h), in one file for each group of
 * commands.h. The examples are everyday tasks on the sample shop, docs/examples/shop.ndjson.
 * test/cluster/commands/test_help_examples.py runs those of each command in order. */
#ifndef CORACLE_CMD_HELP_TEXTS_H
#define CORACLE_CMD_HELP_TEXTS_H

#include "terminal/help.h"

extern const struct command_help SERVE_HELP, SETUP_HELP, DEMO_HELP;
extern const struct command_help GET_HELP, ADD_HELP, PUT_HELP, PATCH_HELP, DELETE_HELP, LIST_HELP, COUNT_HELP,
    SQL_HELP, WATCH_HELP, LOCK_HELP;
extern const struct command_help INDEX_HELP, SCHEMA_HELP, REFERENCE_HELP, DECLARATIONS_HELP, IMPORT_HELP,
    EXPORT_HELP, CSV_HELP, DROP_HELP;
extern const struct command_help STATUS_HELP, TOP_HELP, DOCTOR_HELP, MEMBERS_HELP, REMOVE_HELP, RESIZE_HELP,
    LEAD_HELP, UPGRADE_HELP, TOKEN_HELP, SECRET_HELP;
extern const struct command_help BACKUP_HELP, RESTORE_HELP, HISTORY_HELP, UNDO_HELP, FORGET_HELP,
    INSPECT_HELP, RECOVER_HELP;

/* Common options that mean the same in many commands. */
#define COMMON_NODE                                                                                          \
  { "node", "Any node of the cluster. Default: 127.0.0.1:8001." }
#define COMMON_JSON                                                                                          \
  { "json", "Print JSON, for programs." }
#define COMMON_JSON_AS_IN_PIPE                                                                               \
  { "json", "Print JSON, which is the default in a pipe." }
#define COMMON_YES                                                                                           \
  { "yes", "Do not ask for confirmation." }
#define COMMON_YES_FOR_SCRIPTS                                                                               \
  { "yes", "Do not ask for confirmation. A script needs this." }
#define COMMON_DRY_RUN                                                                                       \
  { "dry-run", "Only count the documents, and change nothing." }
#define COMMON_SEARCH                                                                                        \
  { "search", "Only documents that contain all these words." }

#endif

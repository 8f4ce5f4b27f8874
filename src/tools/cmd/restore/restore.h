/* `coracle restore` puts the documents of a backup into a cluster, or only checks the backup.
 *
 * restore.c reads the file and sends it. preview.c compares its declarations with the cluster's beforehand,
 * and report.c prints the node's response. */
#ifndef CORACLE_CMD_RESTORE_RESTORE_H
#define CORACLE_CMD_RESTORE_RESTORE_H

#include "client/client.h"

enum {
  RESTORE_NAMES_BYTES_MAX = 4000
}; /* of a list of collections; two such lists fit into a request line */

enum restore_mode { RESTORE_FAIL, RESTORE_REPLACE, RESTORE_KEEP }; /* --existing */

struct restore_options {
  struct client_options client;
  enum restore_mode existing;
  bool tokens, as_copy, without_tokens, same_ids, check, edited, dry_run, yes;
  const char *tables;  /* NULL: all collections */
  const char *declare; /* NULL: --existing keep changes no collection that has declarations */
  const char *file;
};

/* Appends a text of the node, with this command's options in place of HTTP's parameters. */
void restore_append_with_options(const char *text, struct bytes *out);
/* Prints the node's response. Returns false if it has rejected lines, or cannot be read. */
bool restore_report(struct client *, const struct restore_options *);

#endif

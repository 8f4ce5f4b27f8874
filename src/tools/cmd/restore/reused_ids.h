/* Warns if `restore --existing keep` gives the backup's documents to a stranger.
 *
 * A cluster that has lost all its data counts its serial ids from 1 again. If a visitor has become customer 1
 * there, the restore keeps the visitor, and adds the orders of the backup's customer 1. Such an id is
 * *reused*: the backup and the cluster both have it, but in rows with other creation times or unique fields
 * (identity.h).
 *
 * The check reads the backup twice. The first pass looks up the parents of references, and notes their reused
 * ids. The second pass finds the children that name these ids, and that the restore adds. A file is checked
 * before the question. A pipe can be read only once, so its beginning is kept in memory, and is checked after
 * the upload.
 *
 * The check only advises. If a request fails or a limit is reached, it says so, and the restore goes on.
 * Without --existing keep, these functions do nothing. */
#ifndef CORACLE_CMD_RESTORE_REUSED_IDS_H
#define CORACLE_CMD_RESTORE_REUSED_IDS_H

#include "cmd/restore/restore.h"

/* The caller sets `options`. */
struct reused_ids {
  const struct restore_options *options;
  struct bytes json; /* the value of the output's field "reused_ids"; empty without a warning; owned */

  /* Of a pipe. */
  bool is_pipe;
  uint64_t revision_before; /* the cluster's revision before the upload; 0: it is not known */
  struct bytes beginning;   /* owned */
  bool is_cut;              /* the backup is longer than that */
};

/* Checks the backup from the file's offset on, which stays. `fd` is -1 for a pipe. */
void reused_ids_before_upload(struct reused_ids *, const struct client *, int fd);
/* Takes the next bytes that are uploaded. */
void reused_ids_take_piece(struct reused_ids *, struct slice piece);
/* Checks a pipe. Adds the field "reused_ids" to the restore's response, which is in client->reply. */
void reused_ids_after_upload(struct reused_ids *, struct client *);
void reused_ids_close(struct reused_ids *);

#endif

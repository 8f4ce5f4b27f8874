/* Finds the declarations that a restore would change. The planner of `coracle declarations` compares them,
 * and preview.c selects the steps that a node takes too (transfer/restore_settings.h). */
#ifndef CORACLE_CMD_RESTORE_PREVIEW_H
#define CORACLE_CMD_RESTORE_PREVIEW_H

#include "cmd/restore/restore.h"
#include "declare/declarations.h"
#include "offline/names.h"
#include "transfer/backup.h"

struct chosen_table {
  struct slice name; /* points into the options */
  bool is_found;     /* the backup has a line of it */
};

/* The part of a backup that the restore takes, and how it differs from the cluster. */
struct restore_preview {
  const struct restore_options *options;
  ARRAY_OF(struct chosen_table) chosen;
  struct bytes last_collection; /* of the last line; owned */
  bool is_last_chosen;
  struct past_names collections; /* their names; owned; incomplete beyond RESTORE_NAMES_BYTES_MAX */
  struct declarations backup, cluster;
  bool is_malformed; /* a declaration could not be read; the node will say why */

  /* The result of restore_preview_compare(). */
  bool is_known;
  struct bytes changes;  /* a line for each declaration that the restore adds or changes; owned */
  struct bytes left_out; /* likewise for those that --existing keep leaves out; owned */
  /* Two sets of collections; owned. */
  struct past_names
      declarable; /* --existing keep may add declarations: these have none, or --declare names them */
  struct past_names incomplete; /* they lack a declaration, which --existing keep leaves out */
};

void restore_preview_open(struct restore_preview *, const struct restore_options *);
/* Takes the next line of the backup. `preview` is a struct restore_preview. */
void restore_preview_take_line(void *preview, const struct backup_line *);
/* Fails if those lines lack a collection of --tables. */
bool restore_preview_require_tables(const struct restore_preview *, struct client *);
/* Looks up the cluster's declarations. A failure only leaves `is_known` false. */
void restore_preview_compare(struct restore_preview *, struct client *);
/* Each of these appends its list under a heading, unless the list is empty. */
void restore_preview_append_changes(const struct restore_preview *, struct bytes *out);
void restore_preview_append_left_out(const struct restore_preview *, struct bytes *out);
void restore_preview_close(struct restore_preview *);

#endif

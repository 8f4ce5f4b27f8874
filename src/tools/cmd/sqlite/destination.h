/* The cluster that a database moves to. A function that returns false has left its message in the client or
 * in the database. */
#ifndef CORACLE_CMD_SQLITE_DESTINATION_H
#define CORACLE_CMD_SQLITE_DESTINATION_H

#include "cmd/sqlite/catalog.h"

/* The caller sets the first two. */
struct destination {
  struct client *client;
  struct catalog *catalog;
  struct declarations present; /* of the catalog's collections */
  struct plan plan;            /* leads from those to the catalog's */
  uint64_t created_n, unchanged_n;

  /* Of collections that differ from their tables. */
  struct declarations in_the_way; /* names them, and declares nothing */
  struct bytes refusal;           /* the reason for the first; owned */
  struct bytes advice;            /* lines that follow the error message, with a command; owned */
};

/* ---- destination.c ---- */

/* Finds the rows and declarations that the cluster lacks, and checks that it can take them. Changes nothing.
 */
bool destination_check(struct destination *);
/* Returns true if that check has not found the document in the cluster. */
bool destination_lacks(const struct destination *, const struct sql_table *, struct slice document);
void destination_close(struct destination *);

/* ---- transfer.c ---- */

bool destination_transfer(struct destination *);

#endif

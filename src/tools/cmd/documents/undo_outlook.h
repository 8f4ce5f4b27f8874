/* Finds out, before a drop or bulk change, whether `coracle undo` will be able to take it back.
 *
 * Each node predicts that for its own disk (endpoints/undo_forecast.h). One node with room is enough, and a
 * dead host would delay the command, so the other nodes are asked only if their answers matter. */
#ifndef CORACLE_CMD_DOCUMENTS_UNDO_OUTLOOK_H
#define CORACLE_CMD_DOCUMENTS_UNDO_OUTLOOK_H

#include "client/cluster_view.h"
#include "requests/command.h"

struct bulk_plan {
  const char *collection;
  const char *patch; /* NULL unless the change is a patch */
  bool is_drop;
  uint64_t documents_n;
  uint64_t cascaded_n, nulled_n; /* the documents that the references of a delete change */
};

struct undo_outlook {
  bool has_forecast;          /* the node has given one, so the token may write the collection */
  bool is_referenced;         /* it has said that references lead to the collection */
  bool has_hidden_references; /* some come from collections that the token may not see */
  bool is_impossible;         /* there will be no undo */
  struct bytes warning;       /* a line for the user, or empty; the caller closes it */
};

/* The node may give no forecast. That is no error here. */
void undo_outlook_find(struct client *, const struct bulk_plan *, const struct cluster_view *,
                       struct undo_outlook *);
/* Waits until a node answers the request for a forecast, and fails if the token may not write the collection.
 * A proxy that does not pass the path is no error. */
enum outcome require_forecast(struct client *, const char *collection, uint64_t timeout_ms);
/* Asks only whether references lead to the collection. Returns true also if no node is available. */
bool may_be_referenced(struct client *, const char *collection);

#endif

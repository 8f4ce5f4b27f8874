/* Counts what goes with a delete: the documents that references would delete too, or set to null. */
#ifndef CORACLE_CMD_DOCUMENTS_CASCADE_COUNT_H
#define CORACLE_CMD_DOCUMENTS_CASCADE_COUNT_H

#include "requests/command.h"

/* All zero if nothing goes with it. */
struct cascade_count {
  uint64_t cascaded_n, nulled_n;
  bool is_too_large;   /* it needs atomic=false */
  struct bytes text;   /* sentences for the user; owned */
  struct bytes fields; /* for the JSON output, each behind a comma; owned */
};

/* Asks the leader for a dry run of deleting the selected documents. Fails if that delete would be refused. */
enum outcome cascade_count_request(struct client *, const struct document_options *, uint64_t matched_n,
                                   struct cascade_count *);
void cascade_count_close(struct cascade_count *);
/* Reports that a delete needs --atomic=false. */
enum outcome fail_on_large_cascade(struct client *);
/* Fails if a child that the token may read would refuse the drop of the collection. */
enum outcome check_drop_of_parents(struct client *, const struct document_options *);

#endif

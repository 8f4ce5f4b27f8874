/* Finds the documents that a change by filter is to write, so that the user can confirm their number.
 *
 * A list accepts filters that a change must refuse, because they select more than their author can have meant
 * (filter/overreach.h). So this module applies the node's rules for changes, before anything is written. */
#ifndef CORACLE_CMD_DOCUMENTS_MATCHES_H
#define CORACLE_CMD_DOCUMENTS_MATCHES_H

#include "filter/query.h"
#include "requests/command.h"

struct match {
  char *id;          /* in JSON, since it may be a string or a number; owned */
  uint64_t revision; /* at which the document has matched */
};

/* All zero before the first use. */
struct matches {
  struct match *at; /* owned */
  size_t n, capacity;
  struct query query;    /* the filters, without --search */
  struct bytes warnings; /* a line for each field of the filters that no document has */
};

/* `patch` is valid JSON, or NULL for a delete. The caller closes the matches, also after an error. */
enum outcome matches_find(struct client *, const struct document_options *, const char *patch,
                          struct matches *);
void matches_close(struct matches *);

#endif

/* Finds the documents that a change by filter is to write, so that the user can confirm their number.
 *
 * A list accepts filters that a change must refuse, because they select more than their author can have
 * meant. So the reads here have a `guard`, with which the node checks each page as it would check the change.
 */
#ifndef CORACLE_CMD_DOCUMENTS_MATCHES_H
#define CORACLE_CMD_DOCUMENTS_MATCHES_H

#include "requests/command.h"

struct match {
  char *id;          /* in JSON, since it may be a string or a number; owned */
  uint64_t revision; /* at which the document has matched */
};

/* All zero before the first use. */
struct matches {
  struct match *at; /* owned */
  size_t n, capacity;
};

/* `patch` is valid JSON, or NULL for a delete. The caller closes the matches, also after an error. */
enum outcome matches_find(struct client *, const struct document_options *, const char *patch,
                          struct matches *);
/* Lists what is left of a change that has begun. It makes no check, which the change's own writes might fail.
 */
enum outcome matches_find_again(struct client *, const struct document_options *, struct matches *);
void matches_close(struct matches *);

/* Returns the --where that is in JSON, or NULL. The second function returns it only if it has $has. */
const char *find_json_filter(const struct document_options *);
const char *find_related_filter(const struct document_options *);
/* Like add_selection(), for a change whose body has the filter in JSON, if there is one. */
void add_selection_beside_body(struct bytes *path, const struct document_options *);

#endif

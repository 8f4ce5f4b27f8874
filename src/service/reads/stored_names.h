/* Collects the names that documents have where a path leads nowhere, for the check of a bulk change. They
 * tell whether the path is misspelt, and what it should be. */
#ifndef CORACLE_READS_STORED_NAMES_H
#define CORACLE_READS_STORED_NAMES_H

#include "base/bytes.h"
#include "json/paths.h"

enum { STORED_NAME_BYTES_MAX = 64 }; /* a longer name is not typed by hand */

/* Set the first two fields, and zero the others. */
struct stored_names {
  struct json_path path; /* from the document's root; not owned */
  bool lists_names;      /* otherwise only `similar` is wanted */

  size_t similar_step;                     /* the step that `similar` is one slip away from */
  char similar[STORED_NAME_BYTES_MAX + 1]; /* the first such name, or empty */
  size_t listed_step;                      /* the last step that an object lacks */
  struct bytes listed;                     /* the names of such objects, each with a NUL behind it; owned */
  bool has_more;                           /* `listed` has no room for all */
};

/* Returns true if the document has the path, as a filter follows it. Otherwise it notes the document's names.
 * It does not pause. */
bool stored_names_search(struct stored_names *, struct slice document, size_t *budget);
/* Appends whole sentences, each with a space before it. */
void stored_names_explain(const struct stored_names *, struct bytes *message);
void stored_names_close(struct stored_names *);

#endif

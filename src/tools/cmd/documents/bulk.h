/* The commands that change many documents: `coracle drop`, and `delete` and `patch` with filters. Each counts
 * the documents, says if no undo is possible, asks, writes, and prints the command that takes the change
 * back. It also prints that command if an error or Ctrl-C stops the change partway. */
#ifndef CORACLE_CMD_DOCUMENTS_BULK_H
#define CORACLE_CMD_DOCUMENTS_BULK_H

#include "requests/command.h"

#define CONFIRMATION_OPTIONS                                                                                 \
  SWITCH_OPTION("dry-run", dry_run, "Only count the documents, and change nothing."),                        \
      SWITCH_OPTION("yes", yes, "Do not ask for confirmation after the count. A script needs this option.")
#define BULK_OPTIONS                                                                                         \
  WHERE_OPTION("Without an ID: select all documents that match this filter. With an ID: a document that "    \
               "does not match counts as missing. The option may be repeated. 'coracle help list' has the "  \
               "operators."),                                                                                \
      SEARCH_OPTION, CONFIRMATION_OPTIONS
#define BULK_SUMMARY                                                                                         \
  " With --where or --search in place of the ID, it works in bulk: it counts the matches, asks, and prints " \
  "the command that undoes the change. Only the counted documents are written, and only if they still "      \
  "match."

/* Returns true if options select the documents, and no id. An argument is never a filter, even if it looks
 * like one. */
bool is_by_filter(const struct document_options *, bool takes_patch);

/* Checks the command line of a change by filter. */
bool bulk_check(const struct document_options *, bool takes_patch, struct bytes *why);
/* Patches the matches, or deletes them if `patch` is NULL. After an interrupt it ends the process. */
enum outcome bulk_change(struct client *, const struct document_options *, const char *patch);
/* Deletes the document of the arguments in the same way, with a count of what goes with it. `id` is its JSON,
 * and `revision` its current one. It asks only at a terminal, and only if other documents are changed. */
enum outcome bulk_delete_one(struct client *, const struct document_options *, struct slice id,
                             uint64_t revision);
/* Deletes all documents of the argument's collection in the same way. */
enum outcome bulk_drop(struct client *, const struct document_options *);

/* ---- Steps that `coracle drop --declarations` shares ---- */

#define NEEDS_TERMINAL_ERROR                                                                                 \
  "cannot ask for confirmation without a terminal, so nothing was changed; pass --yes to make the change, "  \
  "or --dry-run to count the documents"
/* Returns true if the user is at a terminal, and has not given --yes. */
bool bulk_would_ask(const struct document_options *);
/* After this call, the first interrupt does not end the process. */
void bulk_catch_interrupt(void);
/* Returns the signal of that interrupt, or 0. */
int bulk_interrupt(void);
/* `change` is the id for the header Prefer, or NULL. */
enum outcome request_drop(struct client *, const char *collection, const char *change, uint64_t timeout_ms);

#endif

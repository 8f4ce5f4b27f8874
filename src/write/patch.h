/* Applies a patch (json/patch.h) to a document in steps, for PATCH, transactions and merging imports.
 *
 *     if (!patcher_is_open(&p) && !patcher_open(&p, api, kind, document, patch, budget)) ...   // next turn
 *     if (patcher_step(&p, budget, &error) == JSON_PATCH_MORE) ...                             // next turn
 *     patcher_copy_result(&p, id, &document, &error);
 *     patcher_close(&p);
 *
 * Applying a patch can take many times the memory of its text, so a node applies only a few at a time. */
#ifndef CORACLE_WRITE_PATCH_H
#define CORACLE_WRITE_PATCH_H

#include "api/exchange.h"
#include "json/patch.h"

enum {
  PATCH_ATTEMPTS_MAX = 16, /* after this many conflicts with other writes, a patch fails with 409 */
  PATCH_WAIT_MS = 1000,    /* longest single wait for the next log entry, and for a document to expire */
};

/* Validates the body of a PATCH, and finds the kind of patch. *is_plain says that it was sent as plain
 * application/json; call json_patch_reject_mistakes() then. Returns false if it has rejected the request. */
bool patch_read_body(struct exchange *, enum json_patch_kind *, bool *is_plain);
/* Returns false if the object is obviously not a merge patch, but a JSON patch operation or a MongoDB update.
 * Merging would store its operators as fields. The error shows the correct request, and ends with
 * `override_hint`, which tells the client what to do if it does mean such fields. */
bool patch_check_is_merge(struct slice patch, bool is_by_filter, const char *override_hint, struct error *);
/* Estimates whether there is enough memory to apply the patch. */
bool patch_fits_in_memory(const struct exchange *, struct slice document, struct slice patch);

/* The state of applying one patch to one document. An all-zero struct is a closed patcher. */
struct patcher {
  struct api *api; /* not owned */
  enum json_patch_kind kind;
  struct slice document;    /* the document before the patch; not owned */
  struct json_patch *patch; /* the patch in progress; NULL while closed; owned */
  size_t text_bytes;        /* size of the document and the patch together */
};

/* Starts to apply `patch` to `document`. Both must be validated and trimmed JSON that outlives the patcher.
 * Returns false if the node is already applying as many patches as it may; try again in a later turn. */
bool patcher_open(struct patcher *, struct api *, enum json_patch_kind, struct slice document,
                  struct slice patch, size_t *budget);
bool patcher_is_open(const struct patcher *);
/* Continues to apply the patch. Fills in the error if it returns JSON_PATCH_FAILED. */
enum json_patch_progress patcher_step(struct patcher *, size_t *budget, struct error *);
/* Copies the finished document into *document, and restores the id if the patch removed it. Fails if the
 * result is not an object, is too large, or has a different id. */
bool patcher_copy_result(const struct patcher *, struct slice id, struct bytes *document, struct error *);
/* Releases the patcher. Does nothing if it is closed. */
void patcher_close(struct patcher *);

#endif

/* Calculates what a document becomes by a patch (json/patch.h): for PATCH, transactions and imports alike.
 *
 *     if (!patched_is_open(&p) && !patched_open(&p, api, kind, document, patch, budget)) ...   // next turn
 *     if (patched_go_on(&p, budget, &fault) == JSON_PATCH_MORE) ...                            // next turn
 *     patched_take(&p, id, &document, &fault);
 *     patched_close(&p);
 *
 * While a patch is calculated it may take many times the memory of its texts, so a node calculates a few at a
 * time. */
#ifndef CORACLE_ENDPOINTS_TRANSACTIONS_H
#define CORACLE_ENDPOINTS_TRANSACTIONS_H

#include "api/internal.h"
#include "json/patch.h"

enum {
  PATCH_ATTEMPTS_MAX = 16, /* a patch is calculated so often if other writes come in between; then 409 */
  PATCHED_MAX = 16,        /* patches that a node calculates at a time ... */
  PATCHED_SMALL_BYTES = 32 * 1024, /* ... of which one may have more than this, with its document */
};

/* All zero: not open. */
struct patched {
  struct api *api; /* not owned */
  enum json_patch_kind kind;
  struct slice document;    /* before the patch; not owned */
  struct json_patch *patch; /* owned */
  size_t text_bytes;        /* of the document and the patch */
};

/* Both texts have passed json_check(), have no white space around them, and stay until it is closed. False:
 * the node already calculates as many patches as it may; try again later. */
bool patched_open(struct patched *, struct api *, enum json_patch_kind, struct slice document,
                  struct slice patch, size_t *budget);
bool patched_is_open(const struct patched *);
void patched_close(struct patched *); /* fine if it is not open */

/* Continues as json_patch_go_on() does. FAILED: *fault says why. */
enum json_patch_progress patched_go_on(struct patched *, size_t *budget, struct error *error);

/* After DONE: *document becomes the text to be stored. If the patch has taken the id out, it is put in again.
 * False: the result cannot be stored, or has another id; *fault says what is wrong. */
bool patched_take(const struct patched *, struct slice id, struct bytes *document, struct error *error);

#endif

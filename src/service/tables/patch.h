/* Applies a patch (json/patch.h) to a document in steps, for PATCH, transactions, changes by filter and
 * merging imports.
 *
 *     while (patcher_step(&p, x, &input, &result, budget, &error) == JSON_PATCH_MORE) ...   // next turn
 *     patcher_close(&p);                                                                    // if given up
 *
 * Applying a patch can take many times the memory of its text, so the patcher reserves that first. */
#ifndef CORACLE_TABLES_PATCH_H
#define CORACLE_TABLES_PATCH_H

#include "api/job.h"
#include "tables/computation.h"
#include "tables/patch_binding.h"
#include "json/patch_flat.h"

enum {
  PATCH_ATTEMPTS_MAX = 16, /* after this many conflicts with other writes, a patch fails with 409 */
  PATCH_WAIT_MS = 1000,    /* longest single wait for the next log entry, and for a document to expire */
};

/* Validates the body of a PATCH, and finds the kind of patch. *is_plain says that it was sent as plain
 * application/json; see struct patch_input. Returns false if it has rejected the request. */
bool patch_read_body(struct exchange *, enum json_patch_kind *, bool *is_plain);
/* Returns false if the object is obviously not a merge patch, but a JSON patch operation or a MongoDB update.
 * Merging would store its operators as fields. The error shows the correct request, and ends with
 * `override_hint`, which tells the client what to do if it does mean such fields. */
bool patch_check_is_merge(struct slice patch, const char *override_hint, struct error *);

/* Keeps the work on a short JSON patch that has succeeded, in case the next document gets the same one. The
 * texts of all patches must stay in place until this is closed. An all-zero struct is closed. */
struct repeated_patch {
  struct slice text;    /* the first copy of the patch, or empty; not owned */
  bool is_plain;        /* see struct patch_input */
  uint64_t schema_hash; /* newest_strict_schema_hash(); binding to that schema has left the text as it is */
  bool is_in_use;       /* the patch has come again; only then are the other fields set */
  struct json_flat_patch flat;
  struct computation computation;
  size_t memory_bytes; /* an estimate */
};

/* Call this only while no patcher is using it. */
void repeated_patch_close(struct repeated_patch *);

/* A patch and its document. Both must be validated and trimmed JSON, and stay until the patcher is closed. */
struct patch_input {
  enum json_patch_kind kind;
  bool is_plain; /* the patch was sent as plain application/json, so likely mistakes are rejected */
  struct slice patch;
  struct slice id, document, collection;
  bool is_complete; /* the document is a stored one that its schema would not change; may be left false */
  struct repeated_patch *repeated; /* may be NULL; not owned */
};

/* The state of applying one patch to one document. An all-zero struct is a closed patcher. */
struct patcher {
  struct api *api; /* NULL while closed; not owned */
  struct reservation memory;
  struct patch_binding binding;
  struct computation computation;
  struct json_patch *patch; /* the patch in progress; NULL until it is bound; owned */
  struct slice schema_text; /* of the collection, or empty; valid only during a step; not owned */
  size_t text_bytes;        /* size of the document and the patch together */
  bool has_inserted_id; /* after JSON_PATCH_DONE: neither the document nor the patch has supplied the id */
  bool was_flat; /* likewise: the patch has only replaced the values of top-level fields, as they were sent */
};

/* Begins or continues to apply the patch. The input must not change while the patcher is open. With
 * JSON_PATCH_MORE it may still be closed, because it waits for memory (job_reserve()).
 *
 * Any other return value closes it. With JSON_PATCH_DONE, *result is the new document, with its id even if
 * the patch removed that. With JSON_PATCH_FAILED the error is filled in. It is PROBLEM_BUSY if memory is too
 * short; every other error follows from the patch, the document and the schema. */
enum json_patch_progress patcher_step(struct patcher *, const struct exchange *, const struct patch_input *,
                                      struct bytes *result, size_t *budget, struct error *);
bool patcher_is_open(const struct patcher *);
/* Releases the patcher. Does nothing if it is closed. */
void patcher_close(struct patcher *);

/* Extends the error of a patch whose result lacks a required field, if the patch may have set it to null. */
void patch_explain_violation(struct slice patch, struct error *);

#endif

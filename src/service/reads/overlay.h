/* An overlay is the documents and deletions that a client's transaction has not committed yet:
 *
 *     {"path": "cards", "sort": "position",
 *      "overlay": [{"path": "cards/7", "document": {"position": 1}}, {"path": "cards/8", "document": null}]}
 *
 * The read shows these *own* documents in place of the stored ones. Its scan knows nothing of them, so all
 * indexes serve it. Pages and groups leave out the *hidden* matches, which are the stored versions of own
 * documents, and take in the own matches. overlaid_read.h runs such a read, and adds its checks.
 *
 * An entry may have ordered writes in place of its document. Own documents are completed as their commit
 * would complete them, but not validated. The overlay has no cascades or nulls, so a read that would miss
 * them is refused (own_deletes.h). */
#ifndef CORACLE_READS_OVERLAY_H
#define CORACLE_READS_OVERLAY_H

#include "base/array.h"
#include "reads/dependencies.h"
#include "reads/named_read.h"
#include "reads/reading.h"
#include "tables/ordered_writes.h"

enum {
  OVERLAY_DOCUMENTS_MAX = 1000,   /* as many as a transaction can write */
  OVERLAY_REFERENCES_MAX = 10000, /* other documents that the own ones expand */
  /* Patches and defaults can make the own documents far larger than the request. No commit could hold these.
   */
  OVERLAY_BYTES_MAX = 2 * CORACLE_RAFT_ENTRY_BYTES_MAX,
};

/* An own document, or a reference: a stored or missing document that no check of a list covers. */
struct overlay_entry {
  struct store_record *record; /* in no store, and without a body unless it is an own document; owned */
  bool is_own;
  bool is_checked; /* the client says that it has a check of the stored state */
};

/* All zero before overlay_step(). */
struct overlay {
  ARRAY_OF(struct overlay_entry) entries; /* in the order of (collection, id) */
  size_t own_n, records_bytes;
  ARRAY_OF(const struct store_record *) hidden; /* the view owns them */
  bool is_excluded;                             /* the filter of the scan leaves them out already */
  size_t matches_n;                             /* number of own documents that match */
  struct best
      rows; /* those after the read's cursor; in the end, the first rows_n of rows.ranked are sorted */
  size_t rows_n;

  bool has_key; /* the client wants dependencies, and the read's key has fields that tell entries apart */
  struct read_key key;
  struct bytes hashes; /* for each entry, those of its stored and its own version; owned */

  struct json_cursor unparsed;
  bool has_begun, is_parsed;
  struct {
    struct bytes names; /* owned */
    bool is_checked;
    struct write_replay replay;     /* closed between two entries */
    struct bytes document;          /* the replay's result, until its id has its type; owned */
    struct conformance conformance; /* finds that type */
  } next;                           /* the entry whose document is being computed */
  size_t versions_n;                /* that are evaluated; each entry has a stored and an own one */
  struct evaluator evaluator;
  bool is_within; /* the budget ran out in the middle of a version */
};

/* Parses the read's overlay, and finds its matches. Returns false if the budget ran out, or if the reading
 * has failed. */
bool overlay_step(struct overlay *, const struct named_read *, struct reading *, const struct exchange *,
                  size_t *budget);
size_t overlay_memory_bytes(const struct overlay *);
void overlay_close(struct overlay *);

/* Returns true if the overlay replaces or deletes this stored document. */
bool overlay_hides(const struct overlay *, const struct store_record *, size_t *budget);
static inline bool overlay_owns(const struct store_record *record) {
  return record->revision == 0;
}
/* Returns a document as the reading shows it, which need not have an overlay, or NULL. With `needs_check` the
 * overlay notes it as a reference, and the reading fails if those are too many. */
const struct store_record *overlay_get(struct reading *, const struct exchange *, struct slice collection,
                                       struct slice id, bool needs_check, size_t *budget);

#endif

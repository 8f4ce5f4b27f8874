/* One document that a mistake has written, and the version of it that the undo wants.
 *
 * From the mistake's first write on, the wanted version is kept beside the real one. Each other write is
 * merged into the wanted version, and wins wherever both have changed something. Comparing with today's
 * version alone would miss a field that was changed and changed back. A write and its undo cancel out
 * (timeline.h), so the writes are merged only once the document's last undo is known.
 *
 * The undo changes a field only if no later write may have meant its value. A write leaves a field to the
 * undo only if its notes show that it has not set it, so a write without notes may have meant every field.
 * Fillings and expiry mean none.
 *
 * A field that was repeated or incremented still has the mistake in it, and an option may take that out. So
 * the wanted version follows such a field too (later_fields.h), and the options decide at the end. */
#ifndef CORACLE_CMD_UNDO_DOCUMENT_H
#define CORACLE_CMD_UNDO_DOCUMENT_H

#include "cmd/undo/timeline.h"

/* Its versions are completed ones (tables.h), except `source`. */
struct undo_document {
  struct undo_name name;
  size_t transaction;           /* the position of a transaction of the mistake that has written it, or 0 */
  uint64_t partial_revision;    /* such a transaction that also writes outside the subject, or 0 */
  struct store_record *base;    /* a reference to the version that holds `name`, and `wanted` unless merged */
  struct store_record *current; /* a reference, or NULL */
  struct undo_version wanted;
  struct store_record *source;    /* a reference to the stored version for undo_adapt_write(), or NULL */
  struct undo_timeline *timeline; /* the writes that are yet to be merged, or NULL; owned */
  uint64_t revision;              /* of the last write */
  char *merged;                   /* the wanted body if no version has it; owned */
  char *conflict;                 /* why a part of the mistake stays, or NULL; owned */
  char *subtractions;             /* those that the undo makes, in words; owned, or NULL */
  struct later_fields *later;     /* owned, or NULL; once finished, only the sums to subtract from */
  bool is_selected;               /* --where matches it */
  enum undo_author first_author;
  uint8_t writes_n; /* it stops at 2 */
  bool has_later_write;
  bool is_in_transaction; /* a transaction of the mistake has written it, even one that the user splits */
  bool keeps_repeated;    /* a field stays for lack of --revert-repeated */
  bool may_be_corrected;  /* as in struct later_field, for a sum that still has the mistake in it */
  bool is_patched;        /* it has had a patch that is_own */
  bool is_only_filled;    /* the mistake's only writes of it are fillings */
  bool is_id_reused;      /* a client has created it again with other content */
  bool is_current_copy;   /* `current` is not the record of the replay's store */
  bool is_all_in_bulk;    /* only bulk changes of the range have written it, and those take no lock */
  bool omits_defaults;    /* as in struct undo_write */
};

/* Takes the mistake's first write of a document. The undo wants the version before it. */
struct undo_document *undo_document_new(const struct undo_rules *, const struct past_change *);
void undo_document_free(struct undo_document *);
/* Estimates the memory that a document takes beside the replay's store, with its part of the plan. */
uint64_t undo_document_memory(const struct undo_document *);

/* Takes the next write, which becomes the current version. `stored` is NULL for a deletion. No undo writes
 * the document after the revision `last_undo`. The intent may be NULL. */
void undo_document_follow(const struct undo_rules *, struct undo_document *, struct store_record *stored,
                          enum undo_author, const struct undo_intent *, uint64_t revision,
                          uint64_t last_undo);
/* Takes a filling that the undo does not take back. */
void undo_document_follow_filling(const struct undo_rules *, struct undo_document *,
                                  const struct past_change *, uint64_t last_undo);
/* Call this after the last write. It makes the wanted version the one to store. */
void undo_document_finish(const struct undo_rules *, struct undo_document *);

#endif

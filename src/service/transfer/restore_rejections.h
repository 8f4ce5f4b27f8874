/* The lines of a backup that the cluster rejects. A restore continues behind them, and lists them at its end.
 *
 * A unique value may be held by a document that a later line replaces. So a document that a unique index
 * rejects is postponed, and tried again in rounds when all others are stored. Each round reverses the order,
 * which resolves a chain of documents that have passed their values on, in either direction. Documents that
 * have swapped their values stay rejected. */
#ifndef CORACLE_TRANSFER_RESTORE_REJECTIONS_H
#define CORACLE_TRANSFER_RESTORE_REJECTIONS_H

#include "transfer/import.h"

struct postponed_document {
  uint64_t line;
  uint64_t lasts_ms, since_ms; /* its time to live, and the Unix time from which that counts */
  char *copy;                  /* the name of its collection, and then its text; owned */
  size_t collection_bytes, text_bytes;
};

/* Copies the write. `wall_ms` is the time from which its time to live counts. */
void postponed_document_init(struct postponed_document *, const struct write *, uint64_t wall_ms);
void postponed_document_close(struct postponed_document *);
size_t postponed_document_memory_bytes(const struct postponed_document *);

struct rejections {
  uint64_t n;         /* lines that are rejected for good */
  struct error first; /* the reason for the first of them */
  uint64_t first_line;
  struct bytes list; /* the elements of a JSON array; owned */

  struct queue postponed, due; /* of struct postponed_document: for the next round, and for this one */
  size_t held_bytes;           /* memory of both queues */
  unsigned rounds;             /* number of rounds that have begun */
  uint64_t stored_before;      /* documents that the restore had stored when this round began */
  bool is_last_round;          /* no more documents are postponed */
};

void rejections_init(struct rejections *);
void rejections_close(struct rejections *);

/* Rejects a line for good. `id` is empty unless the line has a document. */
void rejections_add(struct rejections *, uint64_t line, struct slice collection, struct slice id,
                    const struct error *);
/* Appends the fields "rejected" and "rejections" of the response. */
void rejections_append_fields(const struct rejections *, struct bytes *out);

/* Keeps a copy of the line's document for the next round. Returns false if there is no such round, or no
 * room. */
bool rejections_postpone(struct rejections *, const struct write *, uint64_t wall_ms);
/* Makes the postponed documents due. Returns false if there are none. `stored` counts all documents that the
 * restore has stored. */
bool rejections_begin_round(struct rejections *, uint64_t stored);
/* Returns the next document that is due, or NULL. */
const struct postponed_document *rejections_peek_due(const struct rejections *);
/* Frees that document. */
void rejections_drop_due(struct rejections *);

#endif

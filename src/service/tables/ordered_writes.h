/* Ordered writes are several writes to one document, which a transaction or an overlay sends as one:
 *
 *     [{"method": "put", "body": {}}, {"method": "patch", "body": [{"op": "increment", ...}]}]
 *
 * A client cannot fold such writes for a table, since the document is completed after each of them. So the
 * node replays them. Nothing is validated here: only the result has to obey the schema. */
#ifndef CORACLE_TABLES_ORDERED_WRITES_H
#define CORACLE_TABLES_ORDERED_WRITES_H

#include "schema/completion.h"
#include "store/notes.h"
#include "tables/patch.h"

enum {
  ORDERED_WRITES_MAX = 1000, /* for one document */
  /* Each write rewrites the whole document. This limits the sum of those sizes in a transaction or overlay.
   */
  REPLAYED_BYTES_MAX = 128 * 1024 * 1024,
};

struct ordered_write {
  enum { ORDERED_PUT, ORDERED_PATCH, ORDERED_DELETE } method;
  struct slice body;
};

/* Checks the form of the writes, which are valid JSON. A wrong form is reported as that problem. */
bool ordered_writes_check(struct slice writes, bool may_end_with_delete, enum problem, struct error *);

/* Adds checked writes to a record of notes. That is complete only if they are all patches. */
void ordered_writes_note(struct slice writes, struct notes_record *, size_t *budget);

/* These tell a client for which collections it must not fold writes. The first adds a collection to an empty
 * or begun list, if it is a table. The second appends the field "tables" unless the list is empty, and frees
 * it. */
void table_names_add(struct bytes *names, const struct exchange *, struct slice collection);
void table_names_end(struct bytes *names, struct bytes *object);

/* An all-zero struct is closed. It can replay the writes of one document after another. */
struct write_replay {
  enum { REPLAY_CLOSED, REPLAY_BETWEEN_WRITES, REPLAY_WRITING, REPLAY_COMPLETING } stage;
  struct slice collection, id; /* not owned */
  struct slice stored;         /* the stored document, until a write deletes it; not owned */
  struct json_cursor left;     /* the writes that are not begun yet */
  struct ordered_write write;  /* the current one */
  size_t begun_n;
  struct slice document;   /* before the current write: the stored one, the content of `last`, or empty */
  struct bytes last, next; /* the results of the previous and the current write; owned */
  bool has_inserted_id;    /* no write has supplied the document's id */
  size_t replayed_bytes;   /* of all documents since the struct was all zero */
  struct patcher patcher;
  struct held_schema held;
  struct schema_validator *validator; /* owned, or NULL */
};

/* The writes have passed ordered_writes_check(). `stored` is empty for a missing document. All texts must
 * stay until the last step. */
void write_replay_begin(struct write_replay *, struct slice collection, struct slice id, struct slice stored,
                        struct slice writes);
/* Likewise, for one put of this document. */
void write_replay_begin_put(struct write_replay *, struct slice collection, struct slice id,
                            struct slice stored, struct slice document);
/* Like patcher_step(). The result is empty if the last write deletes the document. */
enum json_patch_progress write_replay_step(struct write_replay *, const struct exchange *,
                                           struct bytes *result, size_t *budget, struct error *);
size_t write_replay_memory_bytes(const struct write_replay *);
void write_replay_close(struct write_replay *); /* leaves the struct all zero */

#endif

/* The key of an import with by=FIELD,...: each line finds its document as an upsert does
 * (writes/key_lookup.h).
 *
 * 1. import_key_prepare() begins each step of the job, since schema and indexes may have changed.
 * 2. import_key_take_line() refuses a line whose key is missing or repeated.
 * 3. import_key_look_up() gives the write its id and base whenever the writer asks for one: the stored
 *    document with the key, or a new id. So a write that has lost a race looks its key up again.
 * 4. import_key_are_still_free() comes in the step that proposes. A new document that a unique index then
 *    rejects has not lost a race.
 *
 * A write that has found a document is conditional on its revision, so it never reaches one that has lost the
 * key. A line that would change nothing is not written. Its result rests on the store alone, so the import
 * first makes a linearizable read. */
#ifndef CORACLE_TRANSFER_IMPORT_KEY_H
#define CORACLE_TRANSFER_IMPORT_KEY_H

#include "writes/writer.h"
#include "json/flat_merge.h"

struct import_key;

/* Parses the parameter `by`. Returns NULL after an error response. */
struct import_key *import_key_new(struct exchange *);
void import_key_free(struct import_key *); /* accepts NULL */
size_t import_key_memory_bytes(const struct import_key *);

/* Continues to compile the collection's strict schema. SCHEMA_INVALID sets *error. */
enum schema_result import_key_prepare(struct import_key *, const struct exchange *, struct slice collection,
                                      size_t *budget, struct error *);
/* Returns false if no unique index has exactly the key's fields. */
bool import_key_has_index(const struct import_key *, struct error *);

/* Checks a line's id and key, and remembers the key. `write` has the line's number and its valid, trimmed
 * JSON, and `raw_id` is the value of its field "id". On success, write->id is the line's own id or empty, and
 * lives until the next call. A line may come several times. */
bool import_key_take_line(struct import_key *, const struct exchange *, struct write *write,
                          struct slice raw_id, struct error *);

enum key_presence {
  KEY_NONE, /* the document has no usable key */
  KEY_SEEN, /* a line has had its key */
  KEY_NOT_SEEN,
};
enum key_presence import_key_find(struct import_key *, const struct exchange *, struct slice document);
/* Returns false if the schema or the indexes have changed since the first line, so that equal keys may not be
 * recognised. */
bool import_key_compares_as_before(const struct import_key *);

enum import_lookup {
  LOOKUP_DONE,      /* the write has its id, and its base unless the document is new */
  LOOKUP_UNSETTLED, /* an unapplied write decides; look again after the next entry */
  LOOKUP_FAILED,    /* sets *error */
};
/* Looks up the key of the writer's next write, which needs its base. */
enum import_lookup import_key_look_up(struct import_key *, struct exchange *, struct bulk_writer *,
                                      size_t *budget, struct error *);
/* Tries to do without the patcher for the writer's next write, a merge that was just looked up. Unless the
 * result is JSON_NOT_FLAT, the write has then reached a later stage, or changes nothing and can be dropped.
 */
enum json_flat_merge import_key_merge_flat(const struct import_key *, const struct exchange *,
                                           struct bulk_writer *, size_t *budget);
/* Returns false if the key of a new document in the batch may be taken by now. The writer must then restart.
 */
bool import_key_are_still_free(struct import_key *, const struct exchange *, const struct bulk_writer *);
/* For bulk_writer.admits. Refuses a write whose timestamps would change its key. */
bool import_key_is_kept(struct import_key *, const struct exchange *, const struct write *, struct error *);

#endif

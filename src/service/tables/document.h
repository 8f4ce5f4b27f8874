/* Prepares a client's JSON for the store. PUT, POST, transactions, imports and restores all use this.
 *
 * A document must be a JSON object. The store gets the client's own bytes, without surrounding white space.
 * A missing id is inserted as the first field, and a null id is replaced. */
#ifndef CORACLE_TABLES_DOCUMENT_H
#define CORACLE_TABLES_DOCUMENT_H

#include "api/exchange.h"
#include "base/ulid.h"

struct new_document {
  struct slice id;       /* points to the caller's text or to `own_id`; empty if there is no valid id */
  struct slice text;     /* the bytes to store; points to the caller's text or to `storage` */
  bool has_generated_id; /* this node generated the id, because the client sent none */
  uint64_t lasts_ms;     /* time to live in milliseconds; 0 until the caller sets it */
  struct bytes own_id;   /* the id, if it was generated or decoded from the document; owned */
  struct bytes storage;  /* the document, if an id had to be inserted; owned */
};

/* Builds the document to store from `value`, which is validated and trimmed JSON. `raw_id` is the JSON text
 * of its "id" field. The document gets the id `id`; if id.at is NULL, it keeps its own id or gets a generated
 * one. Call new_document_close() even if this fails. */
bool new_document_prepare(struct exchange *, struct slice value, struct slice raw_id, struct slice collection,
                          struct slice id, struct new_document *, struct error *);
/* Replaces the generated id by a serial one. The old id and text become invalid. */
void new_document_set_number(struct new_document *, uint64_t number);
void new_document_close(struct new_document *);

/* Returns the `lasts_ms` with which to store a patched document. `lasts_ms` is what the request asks for;
 * `exists` and `expires` describe the version that was patched. A patch keeps the expiry by default. The
 * write is conditional on that version. */
uint64_t patched_document_ttl(uint64_t lasts_ms, bool exists, bool expires);

static inline bool write_only_creates(const struct command *put) {
  return put->condition == COMMAND_CREATE || put->condition == COMMAND_IF_ABSENT;
}

/* Generates the id for a new document in the collection. Only the leader may call this. */
void new_id_generate(struct exchange *, struct slice collection, char text[ULID_CHARACTERS]);

/* Returns the raw value of a JSON object's "id" field; .at is NULL if there is none. */
struct slice document_find_id(struct slice value);

struct parsed_document {
  struct slice object; /* the whole JSON object; not owned */
  bool has_id;         /* the object has an "id" field that is not null */
  struct slice null;   /* the location of `null` if the object has "id": null; otherwise .at is NULL */
  struct bytes id;     /* the decoded string or the integer's digits; empty for other types; owned */
};

/* Checks that `value` is an object, and decodes its id. On success the caller must close parsed->id. */
bool document_parse(struct slice value, struct slice raw_id, struct parsed_document *parsed, struct error *);
/* Returns the object itself if it has an id, or else a copy in `storage` with `id` inserted. `current` is the
 * document being replaced, or empty. If its id is an integer, the new one is too: 17 does not become "17". */
struct slice document_with_id(const struct parsed_document *, struct slice id, struct slice current,
                              struct bytes *storage);

/* Appends the document with this integer in place of its id. */
void document_append_with_integer_id(struct bytes *out, struct slice document, struct slice id);

#endif

/* A write with an Idempotency-Key (draft-ietf-httpapi-idempotency-key-header) takes effect once, however
 * often and to whichever node it is sent. The store records keys as it applies the log, and detects retries
 * there. The API also looks the key up beforehand. Otherwise a retry could be rejected because of the first
 * request's own changes, such as a PATCH whose test no longer holds. */
#ifndef CORACLE_API_IDEMPOTENCY_H
#define CORACLE_API_IDEMPOTENCY_H

#include "api/exchange.h"

/* Marks the request's key as in use, before its endpoint runs. Returns false, and sets *action, if a running
 * request on this node has the same key. The retry then starts again from time to time, as it would without
 * a leader, so it holds nothing meanwhile. When its time is up, it gets 409. A new key waits in the same way
 * while the keys have no room (node/key_limit.c), and then gets 503. */
bool idempotency_claim_key(struct exchange *, enum api_action *action);
/* Hashes the request, if it has a key. `variant` names an option that changes the write's effect, or is
 * NULL. Rejects a malformed key with 400. The route must have ROUTE_TAKES_KEY. */
bool idempotency_read_key(struct exchange *, const char *variant);
/* The same for a request with a filter. Its query is part of the request that the key stands for. */
bool idempotency_read_key_with_query(struct exchange *);
/* Saves the new document's path, for the Location header in case this request turns out to be a retry. A
 * generated id is also stored with the idempotency key, because each retry generates a different id. */
void idempotency_set_location(struct exchange *, struct slice id, bool is_generated);
/* Stores a serial id with the idempotency key, in place of a generated ULID. */
void idempotency_note_number(struct exchange *, uint64_t number);
/* Returns that number, or 0 if the note has none. */
uint64_t idempotency_noted_number(const uint8_t note[COMMAND_DIGEST_BYTES]);
/* Stores the number of a single delete's cascades and nulls with the key, for the header Coracle-Actions. */
void idempotency_note_actions(struct api_call *, uint64_t actions_n);
/* Returns that number, or 0 if the note has none. */
uint64_t idempotency_noted_actions(const uint8_t note[COMMAND_DIGEST_BYTES]);
/* Appends the id of the original single write: the one in its note, or else the retry's `id`. */
void idempotency_append_id(struct slice id, const uint8_t note[COMMAND_DIGEST_BYTES], struct bytes *out);
/* Appends the Location of the original request, whose key has this note. */
void idempotency_append_location(const struct api_call *, const uint8_t note[COMMAND_DIGEST_BYTES],
                                 struct bytes *out);
/* Call this before each attempt of a patch that may create its document, or of a delete with a filter. If
 * another write came first, the store has recorded that failure under the idempotency key; `is_conflict`
 * recognises it. This then switches the request to a new key, a hash of the old one, so that every retry
 * arrives at the same new key. */
void idempotency_rekey_after_conflict(struct exchange *,
                                      bool (*is_conflict)(const struct store_result *, const void *context),
                                      const void *context);
void idempotency_add_key_to_command(struct exchange *, struct command *);
/* Returns the request's idempotency key and request hash, or NULL if it has no key. */
const struct command_once *idempotency_get_key_and_hash(const struct api_call *);
bool idempotency_require_no_key(struct exchange *, const char *detail);
/* Removes the request's idempotency key from the table of keys in flight, when the request ends. */
void idempotency_release_key(struct api_call *);
/* Returns true, and fills in the original outcome, if the request's idempotency key is in the store. */
bool idempotency_find_outcome(struct exchange *, struct store_result *first);

#endif

/* A partial store replays a known part of the log with the outcomes of a whole store, in less memory.
 *
 *     partial = partial_new(&options, store_with_the_unique_indexes);
 *     partial_foresee(partial, index, command, bytes);       // for each command that will be applied
 *     store_make_partial(image_decoder_store(decoder), partial);
 *
 * An outcome depends only on the ids, unique values and idempotency keys that its command *mentions*. So the
 * store omits each document and key that no further command mentions, and only counts it. The check of a
 * unique index reads every document, so a collection loses none before its last check has ended.
 *
 * Unless the caller wants a body, the store holds a *stub*. That has the document's names, revision and
 * deadline. Its body is no JSON: it has the digests of the unique values, or is empty.
 *
 * The state hash differs from a whole store's. No image may be made, and no index or search built. */
#ifndef CORACLE_STORE_PARTIAL_H
#define CORACLE_STORE_PARTIAL_H

#include "store/store.h"

/* How much of a document a store holds. */
enum partial_hold { HOLD_NOTHING, HOLD_STUB, HOLD_BODY };

struct partial_options {
  /* Returns the least that the caller needs of that version. The answer must never change. */
  enum partial_hold (*wants)(void *argument, struct slice collection, struct slice id, uint64_t revision);
  void *argument;
  uint64_t mentions_bytes_max; /* for the set of mentions; with too few, the store omits less */
};

/* `start` has the revision, the unique indexes and the hash key with which the replay will begin. It needs no
 * documents, and is not used after this call. */
struct partial *partial_new(const struct partial_options *, const struct store *start);
void partial_free(struct partial *); /* accepts NULL */
/* Notes an encoded command. All must be noted, in log order, before store_make_partial(). */
void partial_foresee(struct partial *, uint64_t index, const void *command, size_t bytes);
/* The store must be new. It borrows `partial`, which serves no other store. */
void store_make_partial(struct store *, struct partial *);

/* Returns how many documents store_count() lacks, or store_client_documents() if the name is empty. */
uint64_t store_count_omitted(const struct store *, struct slice collection);
/* Returns the memory of the store's struct partial, or 0. */
uint64_t store_partial_memory_bytes(const struct store *);

/* ---- For the other files of the store, which must be partial ---- */

struct declaration;
struct unique_values;

/* Returns true, and counts the document, if the store can do without it. `body` is its real one. */
bool partial_omit_document(struct store *, const struct store_record *, struct slice body);
/* Omits what it can of the documents that a command has just written. */
void partial_end_command(struct store *, const struct command *, const struct store_result *);
/* Takes over a whole record, and returns it or its stub. */
struct store_record *partial_reduce(const struct store *, struct store_record *);
/* Does unique_values_find() for a record that may be a stub. */
enum store_outcome partial_unique_values(const struct store *, const struct store_record *,
                                         const struct declaration *, enum uniqueness, struct unique_values *);
/* Returns the length of the real body. The collection must have a unique index. */
size_t partial_body_bytes(const struct store *, const struct store_record *);
/* Counts a new idempotency key, and returns true if the store must hold it. *evicts tells whether a whole
 * store, with at most `keys_max`, would now forget the oldest key that this one holds. */
bool partial_add_key(struct store *, const struct store_key *, uint64_t keys_max, bool *evicts);
/* Notes that a command has made the store forget the oldest key that it holds. */
void partial_forget_key(struct store *);

#endif

/* The replicated state machine: collections of JSON documents, in memory.
 *
 * Each document is an immutable, reference-counted record that holds the client's own bytes. Reading one
 * copies bytes and parses nothing. A hash table finds a record by its collection and id. A tree holds the
 * same records in the order of (collection, id), and counts them. A collection is a range of that tree: it
 * exists while it holds a document, and has only its totals beside that. The tree also gives views
 * (store/view.h), which show the whole store as of one revision, for reads that take longer than a turn of
 * the loop.
 *
 * store_apply() is deterministic: the same commands at the same log indexes leave the same documents on every
 * node. It runs at commit, in log order. Conflicts (409, 412) are decided there and nowhere else. */
#ifndef CORACLE_STORE_STORE_H
#define CORACLE_STORE_STORE_H

#include "base/bytes.h"
#include "base/error.h"
#include "index/record.h"
#include "store/command.h"

struct store;

/* ---- Documents (index/record.h has the type) ---- */

/* When the document may be deleted, by the count of milliseconds that the log carries; 0: it does not expire.
 */
uint64_t store_record_expires_ms(const struct store_record *);
struct store_record *store_record_ref(struct store_record *);
void store_record_unref(struct store_record *); /* NULL is fine */
/* Returns a new record with the same names, revision and deadline. It has one reference, and is in no store.
 */
struct store_record *store_record_with_body(const struct store_record *, struct slice body);
/* Likewise, from its parts. The body is not empty. */
struct store_record *store_record_of_version(struct slice collection, struct slice id, struct slice body,
                                             uint64_t revision, uint64_t expires_ms);

/* ---- The store ---- */

enum { STORE_HASH_KEY_BYTES = 16 };

/* `key` is STORE_HASH_KEY_BYTES random bytes, which are copied: clients cannot choose collisions without it.
 * The caller owns the store and releases it with store_free(). */
struct store *store_new(const uint8_t key[STORE_HASH_KEY_BYTES]);
void store_free(struct store *); /* NULL is fine */
/* Frees the store in slices of about `records` records, and at least one. Returns whether all is done; the
 * store no longer exists then. After the first call the store must not be used for anything else. */
MUST_CHECK bool store_free_step(struct store *, size_t records);

/* ---- Applying commands ---- */

/* These numbers are part of the snapshot format and of the state hash: the store keeps each idempotency key
 * with the outcome of its command. Never change or reuse a number. */
enum store_outcome {
  STORE_CREATED = 0,
  STORE_REPLACED = 1,
  STORE_DELETED = 2,
  STORE_EXISTS = 3,              /* a create found the id taken */
  STORE_NOT_FOUND = 4,           /* a delete without a revision found nothing */
  STORE_PRECONDITION_FAILED = 5, /* the condition does not hold */
  STORE_BASE_MOVED =
      6,             /* a PUT was computed from an outdated revision; nothing changed, so compute it again */
  STORE_DROPPED = 7, /* the collection has no documents any more */
  STORE_DONE = 8,    /* a transaction took effect; or a batch, in which single operations may have failed */
  STORE_REFUSED = 9, /* operation `failed` of a transaction failed, so nothing was changed */
  STORE_KEY_REUSED = 10,      /* another request had the same idempotency key */
  STORE_FULL = 11,            /* the limit on the number of indexes is reached */
  STORE_NOT_UNIQUE = 12,      /* another document has the same value in a unique index */
  STORE_TOO_MANY_VALUES = 13, /* the document has more than UNIQUE_VALUES_MAX values in a unique index */
  STORE_UNCHANGED = 14,       /* of an operation with COMMAND_UNCHANGED; its record is the stored document */
  STORE_ARRAY_IN_PATH = 15,   /* a path of a unique index meets an array without a * */
  STORE_CHANGE_ENDED = 16,    /* only of a key: its change has ended, and store/progress.h has the result */
  STORE_OUT_OF_TURN = 17,     /* the entry is not the next one of its change, so nothing was changed */
};

enum { UNIQUE_VALUES_MAX = 128 };

static inline bool outcome_is_violation(enum store_outcome outcome) {
  return outcome == STORE_NOT_UNIQUE || outcome == STORE_TOO_MANY_VALUES || outcome == STORE_ARRAY_IN_PATH;
}
/* The record of such an outcome is no document. It has the collection and id of the rejected document, and
 * these details as its body. */
struct unique_violation {
  struct slice index;    /* the name of the unique index */
  struct slice other_id; /* STORE_NOT_UNIQUE: the document that has the value */
};
static inline struct unique_violation store_record_violation(const struct store_record *record) {
  const struct slice body = store_record_body(record);
  const size_t n = (uint8_t)body.at[0];
  return (struct unique_violation){{body.at + 1, n}, {body.at + 1 + n, body.n - 1 - n}};
}

/* The result of one operation of a transaction or batch. */
struct store_operation {
  enum store_outcome outcome;  /* up to BASE_MOVED, a violation, or UNCHANGED */
  struct store_record *record; /* as in struct store_result */
};

struct store_result {
  enum store_outcome outcome;
  /* CREATED, REPLACED: the new record. EXISTS, PRECONDITION_FAILED: the current one, NULL if there is none.
   * A violation: see store_record_violation(). Otherwise, and for indexes and schemas: NULL. The result owns
   * a reference. */
  struct store_record *record;
  uint64_t revision; /* log index of the command; of the first one, if this is a replay */
  /* Nothing was done: the outcome is that of the first command with the same key and request. A replay has no
   * records, and of its operations only `failed`. */
  bool replayed;
  uint8_t note[COMMAND_DIGEST_BYTES]; /* replayed: the note of the first command */
  /* REFUSED, also in a replay: the first operation that failed, and its outcome. */
  uint16_t failed;
  enum store_outcome failed_outcome;
  /* The results of the operations, in order; owned. DONE has all of them. REFUSED, and BASE_MOVED of a
   * transaction, have them up to the one that failed, though none was carried out. Others, and replays, have
   * none. */
  struct store_operation *operations;
  size_t operations_n;
  bool has_ended_change; /* the entry had a progress, and was the last of its change */
  uint64_t clock_ms; /* store_clock_ms() after a command that carried a count, unless replayed; else 0 */
};
/* Drops the references to the records and frees the operations. A result that is all zero is fine, and a
 * closed one is all zero. */
void store_result_close(struct store_result *);

/* Applies the encoded command of the log entry at `index`, which becomes the revision. The index must be
 * greater than the one before. The caller closes *result.
 *
 * CORACLE_EMALFORMED means that this version does not know the command: the caller must stop the node. The
 * store and *result are then unchanged.
 *
 * All conditions of a transaction are judged before anything is changed, so the order of its operations does
 * not matter. Two operations on one document are EMALFORMED: no proposer makes them. */
MUST_CHECK int store_apply(struct store *, uint64_t index, const void *command, size_t bytes,
                           struct store_result *);

/* Like store_apply(), for a caller with time for about `work_max` operations. A short entry may remove many
 * long documents, and a transaction may update many indexes. CORACLE_EBUSY: a part of that is done, and
 * readers see no change yet. The caller then calls store_take_index_work_count(), and later repeats this call
 * with the same entry, or frees the store. */
MUST_CHECK int store_apply_in_steps(struct store *, uint64_t index, const void *command, size_t bytes,
                                    size_t work_max, struct store_result *);

/* Whether the condition of a PUT or DELETE holds on the current document; NULL: there is none. */
bool store_condition_holds(const struct command *, const struct store_record *current);

/* A drop takes one short step, however large the collection is. Only the memory of its documents stays in
 * use: the store is busy until store_step() has freed it, about `documents` at a time and at least one. That
 * function returns whether all is done. The table of a unique index is freed in the same way. A busy store
 * can be used like any other. */
bool store_is_busy(const struct store *);
bool store_step(struct store *, size_t documents);

/* ---- Reading ----
 *
 * A borrowed pointer is valid until the next store_apply() or store_defragment_step(). The latter may run in
 * any turn. That replaces records by equal copies, so compare revisions, not addresses, to detect a write. */

/* The document, or NULL. It is borrowed until the next store_apply(), unless the caller takes a reference. */
struct store_record *store_get(const struct store *, struct slice collection, struct slice id);

/* The record whose body is the collection's schema, or NULL. Borrowed as from store_get(). A schema stays
 * when its collection is dropped. The store never validates: the leader does, before it proposes a write. */
struct store_record *store_schema(const struct store *, struct slice collection);
/* Likewise for the collection's search declaration. No outcome depends on its text, since builds may know
 * different languages. */
struct store_record *store_search_declaration(const struct store *, struct slice collection);

/* The first document of a collection, in byte order of ids, with an id greater than `after`. An empty `after`
 * gives the first document of all. NULL at the end, or when there is no such collection. Borrowed as from
 * store_get(). */
struct store_record *store_after(const struct store *, struct slice collection, struct slice after);

/* The documents that follow (collection, id) in this order, some of them at a time, as store_view_records()
 * gives them. That document need not exist. An empty id gives the collection from its first document on. The
 * array is valid until the next store_apply(). */
size_t store_records_after(const struct store *, struct slice collection, struct slice id,
                           struct store_record *const **records);

/* The number of documents in one collection; 0 when there is none of that name. It takes two searches and no
 * walk. */
uint64_t store_count(const struct store *, struct slice collection);
/* Returns the collection's part of store_bytes(). */
uint64_t store_collection_bytes(const struct store *, struct slice collection);

/* The first collection, in byte order of names, with a name greater than `after`; false at the end. *name is
 * borrowed until the next store_apply(). */
bool store_collection_after(const struct store *, struct slice after, struct slice *name, uint64_t *count);

uint64_t store_documents(const struct store *);        /* their number, with the hidden collections */
uint64_t store_client_documents(const struct store *); /* their number without those */
uint64_t store_bytes(const struct store *);            /* of all documents: collection, id, body and time */
/* Likewise without the progress of changes, which no client can delete. --max-data-bytes limits this. */
uint64_t store_data_bytes(const struct store *);
/* The bytes of all documents that were replaced or deleted so far. Views may still hold some of them. */
uint64_t store_outdated_bytes(const struct store *);
uint64_t store_revision(const struct store *); /* log index of the last command applied; 0: none was */
/* The cluster's protocol version, as last raised by a command; 0 if it was never raised. */
uint64_t store_protocol(const struct store *);
/* The log index of the last COMMAND_FORGET; 0 if there was none. It is part of the state, and of its hash. */
uint64_t store_forget_revision(const struct store *);

/* The hash of the state. Two nodes with the same documents, idempotency keys, declared indexes, clock and
 * protocol version have the same hash; nodes that differ almost always have different ones. It is the sum
 * modulo 2^128 of the hashes of all these parts. The hash of a document is XXH3-128 of its collection, id,
 * bytes and time, seeded with XXH3-64 of its revision and lengths, as an image has them (store/image.h). The
 * hash of any other part is XXH3-128 of its bytes in an image. It guards against our own mistakes and broken
 * machines, not against malice. */
struct state_hash {
  uint64_t low, high;
};
static inline bool state_hash_equal(struct state_hash a, struct state_hash b) {
  return a.low == b.low && a.high == b.high;
}
/* Each command updates the hash, so this costs nothing. */
struct state_hash store_state_hash(const struct store *);
/* The same of the tokens alone: equal as long as these are. */
struct state_hash store_tokens_hash(const struct store *);

/* ---- Indexes on members ---- */

/* The declared indexes are part of the replicated state, and stay when the collection is dropped. Each node
 * builds their contents for itself. Lists use them through a view: store/field_index.h. */
enum { STORE_INDEXES_MAX = 1024, STORE_INDEXES_OF_ONE_MAX = 16 }; /* of one collection */
/* The limits for commands from before PROTOCOL_MORE_INDEXES. Never change any of the four limits. A refused
 * unique index stays in the log; a replay under a higher limit would reject writes that were acknowledged. */
enum { STORE_OLD_INDEXES_MAX = 64, STORE_OLD_INDEXES_OF_ONE_MAX = 8 };

struct store_index {
  struct slice collection, member; /* borrowed until the next store_apply() */
  bool has_caseless_order;         /* it is declared with collation=caseless */
  bool is_ready;                   /* lists can use it */
  bool lacks_memory;               /* it is empty, and is built when there is memory for it */
  bool skips_long_arrays;          /* for lack of memory, their documents are candidates for every value */
  uint64_t documents;              /* in the index */
  uint64_t memory_bytes;           /* of its contents, with its share of the collection's table of numbers */
};
/* The i-th index in the order of (collection, member); false: there are no more. */
bool store_index_at(const struct store *, size_t i, struct store_index *);
/* Likewise for the indexes of one collection. */
bool store_collection_index_at(const struct store *, struct slice collection, size_t i, struct store_index *);
size_t store_count_collection_indexes(const struct store *, struct slice collection);
/* Returns how many indexes a write may have to update that gives a stored document this body. */
size_t store_count_touched_indexes(const struct store *, const struct store_record *, struct slice body);
/* False: it is not declared. */
bool store_find_index(const struct store *, struct slice collection, struct slice member,
                      struct store_index *);

/* Builds indexes, and computes the signatures that writes have left pending, for about as long as
 * `operations` operations on the store would take. Returns how many that were. */
size_t store_build_indexes_step(struct store *, size_t operations);
bool store_index_work_is_done(const struct store *); /* or waits for memory */

/* Whether the account has room for one more index, beside those that are being built. *bytes is its estimated
 * size. The member is valid. */
bool store_index_fits_in_memory(const struct store *, struct slice collection, struct slice member,
                                uint64_t *bytes);
/* How much work indexes and long documents have caused in writes since the last call, as a number of
 * operations. */
size_t store_take_index_work_count(struct store *);

/* ---- Documents that expire ---- */

/* The highest count of milliseconds that the log has brought. 0: none. */
uint64_t store_clock_ms(const struct store *);
uint64_t store_expiring(const struct store *); /* number of documents that expire, with the tokens */
uint64_t store_collection_expiring(const struct store *, struct slice collection);
/* The number of tokens that do. This looks at each token. */
uint64_t store_expiring_tokens(const struct store *);
/* The count at which the next document expires; UINT64_MAX: none does. A busy store may name that of a
 * dropped document. */
uint64_t store_next_expiry_ms(const struct store *);
/* Gives up to `max` documents that expire before that count, the oldest first, and returns their number. They
 * are borrowed until the next store_apply(). In a busy store, dropped documents count towards `max`. */
size_t store_expired(const struct store *, uint64_t clock_ms, struct store_record **documents, size_t max);

/* ---- Idempotency keys ---- */

/* The store remembers the newest commands with a key, in log order. They are part of the replicated state, of
 * its hash and of its image. The leader has the oldest ones forgotten (store/old_keys.h). The outcomes
 * BASE_MOVED and KEY_REUSED are not remembered, since nothing was decided. Nor are replays: the first command
 * stays in its place. The key of a bulk change or an import comes here only when that has ended
 * (store/progress.h). */
enum {
  /* The leader keeps so many, if it has the memory. Before PROTOCOL_LASTING_KEYS, each further key evicts the
   * oldest, so never change it. */
  STORE_KEYS_KEPT = 1000000,
  STORE_KEYS_MAX = 1 << 30, /* that a store can hold; the leader lets writes wait before that */
};

struct store_key {
  struct command_once once;
  uint64_t revision;                 /* log index of the command */
  enum store_outcome outcome;        /* of the command */
  uint16_t failed;                   /* as in struct store_result */
  enum store_outcome failed_outcome; /* likewise */
};
/* False: the key is not remembered. */
bool store_find_idempotency_key(const struct store *, const uint8_t key[COMMAND_DIGEST_BYTES],
                                struct store_key *);
/* Returns whether a command with this key was applied before. If so, *result gets the original outcome, or
 * STORE_KEY_REUSED if the request differs or the key is that of a change with a progress. `shared_key` is as
 * in struct command, and may be NULL. */
bool store_replay_outcome(const struct store *, const struct command_once *, const uint8_t *shared_key,
                          struct store_result *result);
uint64_t store_idempotency_key_count(const struct store *);
/* Version 0.2.0 stored the first bytes of a claimed document's id in the key's note. Returns the revision of
 * the oldest such key, or 0 if there is none. From PROTOCOL_CLAIMS_WITHOUT_IDS on, a forget erases those
 * notes. */
uint64_t store_oldest_claimed_id_revision(const struct store *);

/* ---- Deletions ---- */

/* The newest deletions, in log order: a deleted document leaves no trace among the others, so readers that
 * follow changes learn of it here (watch/tail.h). Each node remembers them for itself. They are no part of
 * the replicated state, of its hash or of an image. A store that was made from an image knows the deletions
 * after it, and those before it that store_record_past_deletions() was told. */
struct deletion {
  uint64_t revision;
  struct slice collection, id; /* no id: the whole collection was dropped */
  bool may_be_expiry;          /* the document had a time to live, or that is unknown */
};

/* Entries and names lie in two rings of small chunks. A chunk is allocated when the ring first reaches it and
 * then kept, so no write ever waits for the rings to grow. */
enum {
  DELETIONS_MAX = 128 * 1024,
  DELETIONS_PER_CHUNK = 1024,
  DELETIONS_CHUNKS = DELETIONS_MAX / DELETIONS_PER_CHUNK,
  DELETIONS_NAMES_BYTES = 5 * 1024 * 1024,
  DELETIONS_NAMES_CHUNK_BYTES = 16 * 1024,
  DELETIONS_NAMES_CHUNKS = DELETIONS_NAMES_BYTES / DELETIONS_NAMES_CHUNK_BYTES,
};

/* All zero: there was no deletion yet, and all after revision 0 are known. Deletions are numbered from 0 on.
 */
struct deletions {
  uint64_t since;      /* all deletions of later revisions are here */
  uint64_t first, end; /* numbers of the oldest that is kept, and one past the newest */
  size_t max;          /* number that is kept at most; 0: DELETIONS_MAX */
  struct deletion_entry *entries[DELETIONS_CHUNKS]; /* owned; NULL until first used */
  char *names[DELETIONS_NAMES_CHUNKS];              /* owned; likewise */
  uint64_t names_end; /* bytes of all names there ever were, and of the gaps between them */
};
const struct deletions *store_deletions(const struct store *);
/* The number of the first deletion after that revision, or else of the next that will come. */
uint64_t deletions_find_first_after(const struct deletions *, uint64_t revision);
/* False: there is none of that number yet, or it is forgotten. Borrowed until the next deletion is added. */
bool deletions_get(const struct deletions *, uint64_t number, struct deletion *);
/* Whether this very deletion is remembered. */
bool deletions_contain(const struct deletions *, uint64_t revision, struct slice collection, struct slice id);

/* The store remembers at most `max` deletions; 0: as many as there is room for. */
void store_limit_deletions(struct store *, size_t max);
/* Forgets the oldest deletions until the others take about so many bytes, and frees their chunks. */
void store_trim_deletions(struct store *, uint64_t bytes);
/* For a store that was just made from an image: the caller will tell all deletions after that revision with
 * store_record_past_deletions(), before anything is applied. The revision is at most that of the image. */
void store_restart_deletion_history(struct store *, uint64_t revision);
/* Remembers the deletions of a log entry from before the image. Entries come in log order. */
void store_record_past_deletions(struct store *, uint64_t index, const void *command, size_t bytes);

#endif

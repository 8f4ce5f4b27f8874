/* The files of the store share these types and functions. No other module sees them.
 *
 *   command.c       log entries: encoding, decoding, the rules for names
 *   apply.c         applies commands
 *   keys.c          idempotency keys, and the outcomes of their commands
 *   old_keys.c      forgets the oldest of them for the leader
 *   progress.c      how far the bulk changes and imports with such a key have come
 *   deletions.c     recent deletions, for clients that follow changes
 *   old_names.c     recently removed and renamed fields, for requests that ran meanwhile
 *   renames.c       the part of them that images hold
 *   marks.c         the marks of terms, which tell two histories apart
 *   counters.c      the counters of serial ids
 *   store.c         the documents: records, changes, reading, dropping
 *   table.c         the hash table that finds a record
 *   prefetch.c      loads several of them ahead of a bulk change
 *   record_tree.c   the tree in which records lie in order
 *   field_index.c   indexes on fields: declarations and writes
 *   index_upkeep.c  decides which of them are built, and does deferred work
 *   index_build.c   builds their contents in bulk
 *   numeric_ids.c   which collections have numbers as ids
 *   unique.c        unique indexes: their tables and checks
 *   unique_values.c the values of a document in a unique index
 *   unique_growth.c the memory that a command will add to the tables of unique indexes
 *   staged.c        updates all indexes ahead of a large transaction
 *   index_sweep.c   removes its deleted documents from an index in one pass
 *   search.c        searches: their declarations and builds
 *   memory.c        the order in which indexes and searches give way
 *   search_queue.c  the changes that a search has yet to index
 *   expiring.c      the clock, and such a tree in the order of time
 *   view.c          the whole store as of one revision
 *   order_cache.c   the sorted matches of lists, for their next pages
 *   loans.c         the memory that the views of requests keep
 *   defragment.c    moves records and nodes out of sparse slabs
 *   partial.c       what a replay of the history can leave out
 *   image.c         the whole store as bytes, and back */
#ifndef CORACLE_STORE_INTERNAL_H
#define CORACLE_STORE_INTERNAL_H

#include "base/codec.h"
#include "base/hash_table.h"
#include "base/list.h"
#include "store/account.h"
#include "store/defragment.h"
#include "store/field_index.h"
#include "store/memory.h"
#include "store/search.h"
#include "store/store.h"
#include "store/unique.h"
#include "store/unique_digest.h"
#include "store/view.h"
#include "json/paths.h"

/* ---- Records (store.c) ---- */

enum {
  RECORD_HEAD_BYTES = 8 + 4 + 2 + 1,
  RECORD_EXPIRES = 0x8000, /* added to the length of the id in the head */
  EXPIRY_BYTES = 8,        /* of the time, behind the body of a record and in an image */
};

/* A new record with one reference, which the caller owns. The caller fills in revision and data. */
struct store_record *record_new(size_t collection_bytes, size_t id_bytes, size_t body_bytes, bool expires);
/* The length of the data: collection + id + body, and the time if the document expires. */
uint64_t record_bytes(const struct store_record *);
uint64_t record_memory_bytes(const struct store_record *); /* of its whole slot */
/* Returns an equal record with one reference, or NULL if the record need not move. */
struct store_record *record_copy_to_move(const struct store_record *, struct slab_mover *);
/* Writes the bytes that precede the data of a record in an image, and seed its hash: revision, length of the
 * body, of the id (with RECORD_EXPIRES) and of the collection, little-endian. */
void record_encode_head(const struct store_record *, uint8_t head[RECORD_HEAD_BYTES]);

/* Returns the record's part of the state hash. */
struct state_hash record_state_hash(const struct store_record *);
/* The hash of the state is a sum modulo 2^128, so the order in which its parts came does not matter. */
void state_hash_add(struct state_hash *, struct state_hash part);
void state_hash_subtract(struct state_hash *, struct state_hash part);
/* The part of a key, an index or the clock, from its bytes in an image. */
struct state_hash state_hash_of(const void *data, size_t n);

/* ---- The hash table (table.c) ---- */

/* The table finds a record by (collection, id). It keeps 16 bits of the hash beside each pointer. So growing
 * reads no record, and a search seldom reads another than the one that it finds: once in 67 searches for each
 * million records. That takes 11.5 to 14.3 bytes a record while the table grows, and nothing inside the
 * record.
 *
 * The table has a fixed number of parts, chosen by other bits of the hash. Each part grows and shrinks by
 * itself. So the longest pause of a change is to move a thousandth of the pointers: some 10 microseconds for
 * each million records. The hash is keyed, so clients cannot fill one part, nor one stretch of it.
 *
 * The table borrows its records: the tree of documents, or that of a dropped collection, owns a reference to
 * each. So a record is removed from here first.
 *
 * Unique indexes keep other items than records in such tables, under hashes of their own. */
enum { TABLE_PARTS = 1024 };

/* Packed, since padding would take another 6 bytes a record. */
struct __attribute__((packed)) table_entry {
  uint16_t hash; /* its low bits */
  void *item;
};

struct table {
  uint8_t hash_key[STORE_HASH_KEY_BYTES];
  uint64_t records;
  size_t emptied; /* parts that table_take_any() has emptied */
  struct hash_table parts[TABLE_PARTS];
};

void table_init(struct table *, const uint8_t hash_key[STORE_HASH_KEY_BYTES]);
/* Takes one step for each part: it touches no record. */
void table_close(struct table *);
/* The hash for the functions below. Lengths are at most those of command.h. */
uint64_t table_hash(const struct table *, struct slice collection, struct slice id);
/* NULL when there is none. */
struct store_record *table_find(const struct table *, uint64_t hash, struct slice collection,
                                struct slice id);
/* Begins to load the memory that a search for this hash reads first. */
void table_prefetch(const struct table *, uint64_t hash);
/* Speeds up the searches for these hashes, by letting their cache misses overlap. */
void table_prefetch_items(const struct table *, const uint64_t hashes[], size_t n);
/* Returns an item with this hash for which matches() is true, or NULL. */
void *table_search(const struct table *, uint64_t hash, bool (*matches)(const void *item, const void *wanted),
                   const void *wanted);
/* If the record's (collection, id) is in the table already, table_find() may give either. */
void table_insert(struct table *, uint64_t hash, void *item);
/* Puts an item in the place of one that is in the table under this hash. */
void table_replace(struct table *, uint64_t hash, const void *old, void *item);
/* The item must be in the table under this hash. */
void table_remove(struct table *, uint64_t hash, const void *item);
/* Takes out one item after the other, and then returns NULL. Only table_close() may follow. */
void *table_take_any(struct table *);

/* ---- The tree (record_tree.c) ---- */

/* The records are in byte order of (collection, id), in a B+-tree that counts.
 *
 * It takes less memory than a skip list: 8 bytes a record in full leaves, 12 in random order, and nothing
 * inside the record, which can so be replaced without its neighbours. It also has fewer cache misses: four
 * levels hold a million records, and the upper ones stay in the cache. Each inner node knows the number of
 * records below each child, so the size of a collection is the difference of two ranks.
 *
 * Nodes are counted references, so a tree can be shared in constant time. record_tree_share() gives another
 * tree with the same records. From then on, a change to either copies the nodes on its path that the other
 * can see too, once each
 * ("path copying": Driscoll, Sarnak, Sleator and Tarjan, "Making data structures persistent", JCSS 38(1),
 * 1989). While nothing is shared, nothing is copied.
 *
 * Each leaf owns a reference to each of its records. All zero is an empty tree. */
enum { RECORD_TREE_LEVELS_MAX = 32 };
struct record_tree {
  struct record_node *root; /* a reference; NULL when empty */
  /* By height, the entries that led to the record that was last changed or found. It is only a guess. */
  uint8_t last_path[RECORD_TREE_LEVELS_MAX];
};

void record_tree_close(struct record_tree *);
/* Closes the tree in slices of about `records` records or shared nodes, and at least one. Returns whether it
 * is closed; until then it must not be used for anything else. */
MUST_CHECK bool record_tree_free_step(struct record_tree *, size_t records);
/* Another tree with the same records, which the caller closes. Constant time. */
struct record_tree record_tree_share(const struct record_tree *);

/* Takes over a reference to a record. If its (collection, id) is in the tree already, it comes after the
 * other, and only the last of them can be found, replaced or removed. */
void record_tree_insert(struct record_tree *, struct store_record *);
/* Puts `record` in the place of `old`, which is in the tree and has the same (collection, id). Takes over a
 * reference to the new record, and drops the one to the old. */
void record_tree_replace(struct record_tree *, struct store_record *old, struct store_record *record);
/* Drops the reference to a record, which must be in the tree. */
void record_tree_remove(struct record_tree *, struct store_record *);

/* Moves the leaf with this record, and the nodes above it, out of draining slabs. */
void record_tree_move_path(struct record_tree *, const struct store_record *, struct slab_mover *);

/* Moves the records of a collection to a tree of their own, which the caller closes. Only the nodes on the
 * paths to the first and the last record are changed. */
struct record_tree record_tree_cut(struct record_tree *, struct slice collection);

/* Other trees than that of the documents have entries: records without a body, with a key in place of the
 * collection, and the id of a document. These two make an entry, and remove one that is there. */
void record_tree_insert_entry(struct record_tree *, struct slice key, struct slice id);
void record_tree_remove_entry(struct record_tree *, struct slice key, struct slice id);

/* As record_tree_find() with an empty id, in a tree with one record for each collection. It is faster if the
 * last call has asked for the same. */
struct store_record *record_tree_find_collection(struct record_tree *, struct slice collection);
/* The first record after the key; NULL at the end. */
struct store_record *record_tree_after(const struct record_tree *, const struct record_key *);
/* The first record of a collection after the id; NULL when there is none. */
struct store_record *record_tree_after_in(const struct record_tree *, struct slice collection,
                                          struct slice after);
/* Sets *records to the records after the key that lie in one leaf, and returns their number, 0 at the end.
 * The array is valid until the tree is changed or closed. */
size_t record_tree_run_after(const struct record_tree *, const struct record_key *,
                             struct store_record *const **records);
/* The number of records of a collection. */
uint64_t record_tree_count(const struct record_tree *, struct slice collection);

/* ---- Indexes on fields (field_index.c) ---- */

/* The declaration of an index. It is immutable, and shared by the store and its views. */
struct declaration {
  uint32_t references;
  uint8_t collection_bytes, member_bytes;
  uint8_t fields_n;                          /* 0: the index of words */
  uint8_t plain_trees;                       /* the set of its trees, without the caseless one */
  struct json_path fields[INDEX_FIELDS_MAX]; /* owned */
  char data[];                               /* collection, member */
};
static inline struct slice declaration_collection(const struct declaration *d) {
  return (struct slice){d->data, d->collection_bytes};
}
static inline struct slice declaration_member(const struct declaration *d) {
  return (struct slice){d->data + d->collection_bytes, d->member_bytes};
}
/* Appends the declaration as it stands in an image. */
void declaration_write(const struct declaration *, struct bytes *out);
/* Reads the names of such a declaration (image.c). Returns false if they are cut off or invalid. */
bool declaration_read(struct reader *, struct slice *collection, struct slice *member);

/* All zero: empty. */
struct index_contents {
  struct field_entries entries;
  struct word_index words;   /* of the index without fields */
  struct index_build *build; /* owned; NULL unless the contents are being built */
};

struct declared_index {
  struct declaration *declaration; /* a reference */
  bool has_caseless_order;         /* replicated, like the declaration */
  struct index_contents contents;
  uint64_t documents; /* in the contents */
  bool is_ready, lacks_memory;
  bool is_swept; /* a sweep removes the documents that the staged transaction deletes (index_sweep.c) */
  uint64_t entry_bytes;          /* of memory for each document, estimated; 0: not yet */
  uint64_t charged_bytes;        /* the most memory that its build has had, and has taken off the account */
  uint64_t promised_bytes;       /* the memory that its build was expected to take */
  struct memory_need need;       /* by the bytes of the collection */
  struct memory_need array_need; /* of the entries of long arrays, by the number of these arrays */
  uint64_t shrunk_numbers;       /* it has fallen back, and documents with lower numbers are deferred */
};

/* What is known ahead of a write that replaces or removes a document. */
struct document_scan {
  struct store_record *record; /* a reference, so that no other record gets its address */
  struct field_values values;  /* of the fields of all indexes on its collection */
  size_t operation;            /* the last one of the entry that has named the document */
  size_t indexes_n;            /* so many indexes of the collection are ready for that operation */
  bool is_repeated;            /* an earlier operation names the document too */
  struct bytes element_changes[STORE_INDEXES_OF_ONE_MAX]; /* owned; see field_entries_compare() */
};

/* All indexes on fields of a store or of a view. A store may have a thousand, so the views of lists share its
 * array, and the store copies it only if it changes an index while such a view lives. */
struct declared_indexes {
  struct declared_index *all; /* in the order of (collection, member) */
  size_t n, capacity;
  size_t *references;             /* counts the owners of `all` */
  bool may_have_work;             /* false: no index is being built, or has pending words */
  uint64_t copied_word_bytes;     /* the sum of all growth of word_index.copied_bytes in writes */
  struct index_contents *removed; /* owned: the contents of former indexes, which are being released */
  size_t removed_n, removed_capacity;
  size_t work;        /* done since store_take_index_work_count(), in operations that would take as long */
  struct queue scans; /* of struct document_scan: documents that the next entry removes or replaces */
  size_t scanned_operations;      /* of that entry, so many have been looked at */
  size_t applied_operation;       /* of that entry, this one is being applied */
  bool is_ahead;                  /* the indexes have got the current writes already (staged.c) */
  struct record_tree numeric_ids; /* see numeric_ids.h */
};

/* Returns a count of 1, which its last owner frees. */
size_t *reference_count_new(void);
/* Returns the index of that name, or NULL. */
struct declared_index *declared_indexes_find(const struct declared_indexes *, struct slice collection,
                                             struct slice member);
/* Gives the store an array of its own. Call this before changing an index; earlier pointers become invalid.
 */
void declared_indexes_unshare(struct declared_indexes *);

/* STORE_CREATED, or else STORE_EXISTS or STORE_FULL. */
enum store_outcome store_declare_index(struct store *, struct slice collection, struct slice member,
                                       bool has_high_limits);
/* STORE_CREATED or STORE_EXISTS. The index is declared, and has fields. */
enum store_outcome store_add_caseless_order(struct store *, struct slice collection, struct slice member);
/* STORE_DELETED or STORE_NOT_FOUND. */
enum store_outcome store_remove_index(struct store *, struct slice collection, struct slice member);

/* Scans a long document now that the next entry may replace with `body`, or remove if that is empty. The
 * entry then need not do it. The result is kept until declared_indexes_end_scans(), which must follow that
 * entry. Changed long arrays are compared too, or else deferred, which leaves one entry of each to remove.
 * Returns false if it has stopped beyond `work_max`; the call must then be repeated. */
bool declared_indexes_scan_ahead(struct store *, struct store_record *, struct slice body, size_t work_max);
/* Returns true if so many indexes have long arrays that one turn may be too short to replace one document. */
bool declared_indexes_have_many_arrays(const struct declared_indexes *, struct slice collection);
void declared_indexes_end_scans(struct declared_indexes *);
/* Notes that a document was written in the place of another, and sets its number. Either may be NULL. */
void declared_indexes_apply_write(struct declared_indexes *, const struct store_record *old,
                                  struct store_record *record);
/* Notes that a document has moved to another address. */
void declared_indexes_move(struct declared_indexes *, const struct store_record *old,
                           struct store_record *copy);
/* Empties the indexes of a dropped collection: they are released as a whole instead of entry by entry. */
void declared_indexes_clear_entries(struct declared_indexes *, struct slice collection);
/* The same indexes for a view. Without their contents they are not ready there. */
struct declared_indexes declared_indexes_share(const struct declared_indexes *, bool with_contents);
/* As record_tree_free_step(). */
MUST_CHECK bool declared_indexes_free_step(struct declared_indexes *, size_t records);

/* ---- Unique indexes (unique.c, unique_values.c) ---- */

enum {
  UNIQUE_INDEXES_MAX =
      2 * STORE_INDEXES_MAX, /* each index may be enforced in one kind, and checked in another */
  UNIQUE_INDEX_BYTES_MAX = 2 + COLLECTION_BYTES_MAX + MEMBER_BYTES_MAX + 12 + DOCUMENT_ID_BYTES_MAX,
};

struct unique_values {
  struct digest all[UNIQUE_VALUES_MAX]; /* in the order of the document; some may be equal */
  size_t n;
  bool has_unfolded; /* UNIQUE_ASCII has left a character as it is that UNIQUE_UNICODE would fold */
};
/* Returns STORE_DONE, or why the index refuses the document: STORE_TOO_MANY_VALUES or STORE_ARRAY_IN_PATH. */
enum store_outcome unique_values_find(struct unique_values *, const struct declaration *, enum uniqueness,
                                      const uint8_t key[STORE_HASH_KEY_BYTES], struct slice document);
/* Counts the same values, repeated ones too, without their digests. Returns 0 for too many. */
size_t unique_values_count(const struct declaration *, const uint8_t key[STORE_HASH_KEY_BYTES],
                           struct slice document);

struct unique_indexes {
  struct unique_index *all; /* owned; in the order of their collections, and then of their declarations */
  size_t n, capacity;
  size_t checks_n;        /* so many of them are being checked */
  uint64_t added_n;       /* so many were ever added */
  uint64_t bytes;         /* of all their claims and entries */
  struct queue discarded; /* of struct table *: owned, until they are freed */
  struct bytes journal;   /* of the unique_update that is under way */
  uint64_t steps;         /* see store_unique_steps() */
  struct unique_failure failure;
  uint64_t bytes_before_update; /* `bytes` when the unique_update began that is under way; or 0 */
};

/* `record` is about to take the place of `old`. Either may be NULL. */
struct unique_change {
  uint64_t hash; /* table_hash() of the collection and id */
  struct store_record *old, *record;
};
/* A pass over changes fetches the old record of the one that is so far ahead. */
enum { CHANGES_AHEAD = 16 };
static inline void changes_prefetch(const struct unique_change *changes, size_t i, size_t n) {
  if (i + CHANGES_AHEAD < n) memory_prefetch(changes[i + CHANGES_AHEAD].old);
}
/* Speeds up the changes that follow soon, of the documents with these table_hash() values. */
void unique_indexes_prefetch(const struct store *, struct slice collection, const uint64_t hashes[],
                             size_t n);
/* Updates the tables for n changes that take effect together, and returns n. The caller must then make the
 * changes. If an index rejects one, this changes nothing, fills in *violation, and returns its position. */
MUST_CHECK size_t unique_indexes_apply(struct store *, const struct unique_change *, size_t n,
                                       struct store_operation *violation);

/* unique_indexes_apply() in steps. All zero at first, except for `changes` and `n`. */
struct unique_update {
  const struct unique_change *changes; /* not owned */
  size_t n, released_n, accepted_n;
  struct store_operation violation; /* of changes[accepted_n], if it has a record */
  const struct found_values *found; /* values that are known already; not owned, or NULL */
};
/* Works until the store's count of index work exceeds `work_max`. Returns true when all changes are accepted,
 * or undone. Lookups find the old documents until unique_update_end(), which must follow. */
bool unique_update_step(struct store *, struct unique_update *, size_t work_max);
void unique_update_end(struct store *);
/* Returns the memory that the update under way has released, and may take again for new values or an undo. */
uint64_t unique_update_promised_bytes(const struct store *);
/* Returns by how much the tables would grow if this became the version of its document. */
uint64_t unique_indexes_growth_bytes(const struct store *, const struct store_record *);

/* Points the claims of `old` to `record`, which is the same record or a copy of it. Moves the claims
 * themselves out of draining slabs. */
void unique_indexes_move(struct store *, const struct store_record *old, const struct store_record *record,
                         struct slab_mover *);
/* Moves some claims of unique index i whose documents have stayed. `*position` begins at 0. Returns false at
 * the end of the index. */
bool unique_index_move_next_claims(struct store *, size_t i, uint64_t *position, struct slab_mover *);

/* STORE_CREATED if a check begins, or else STORE_EXISTS or STORE_FULL. */
enum store_outcome store_declare_unique(struct store *, const struct command *, uint64_t revision);
/* STORE_DONE, or STORE_NOT_FOUND if no such check is running. */
enum store_outcome store_check_unique(struct store *, const struct command *, uint64_t revision);
/* Notes that the plain index is wanted, even if its check fails. */
void unique_indexes_keep_plain(struct store *, struct slice collection, struct slice name);
void unique_indexes_remove(struct store *, struct slice collection, struct slice name);
/* Empties the tables of a dropped collection. */
void unique_indexes_clear(struct store *, struct slice collection);
/* Moves the cursor of each check back to a document that exists. The same documents stay unchecked. */
void unique_indexes_forget_deleted_ids(struct store *);

/* Appends the unique indexes as they stand in an image, or nothing if there are none. */
void unique_indexes_write(const struct store *, struct bytes *out);
/* Reads them into a store that has its plain indexes, but no documents. Returns false if they are malformed.
 */
bool unique_indexes_read(struct store *, struct reader *);

/* Free the discarded tables, or everything, for about so many documents. Return whether all is done. */
bool unique_indexes_free_tables(struct unique_indexes *, size_t documents);
MUST_CHECK bool unique_indexes_free_step(struct store *, size_t documents);

/* ---- Staged transactions (staged.c) ---- */

/* Returns true for a decoded transaction whose updates of indexes would take too long for one turn. */
bool staged_is_needed(const struct store *, const struct command *);
/* Takes over the new records of the changes. */
void staged_begin(struct store *, uint64_t revision, const struct unique_change *, size_t n);
/* Returns true when the indexes are updated, or a unique index has rejected a change. */
bool staged_step(struct store *, uint64_t revision, size_t work_max);
/* Returns the changes if there are just n, and otherwise NULL. */
const struct unique_change *staged_changes(const struct store *, size_t n);
/* Gives the changes back. The result and *violation are as for unique_indexes_apply(). */
size_t staged_end(struct store *, struct unique_change *, struct store_operation *violation);
/* Returns the indexes that agree with the documents. */
const struct declared_indexes *store_visible_indexes(const struct store *);
/* Lets a staged transaction continue without its copy of the indexes. Returns false if it has none. */
bool staged_give_up_copy(struct store *);
/* Frees a part of store->old_indexes. Returns true if nothing is left. */
bool staged_free_old_indexes(struct store *, size_t operations);
/* A part of store_free_step(), which comes before the indexes are freed. */
MUST_CHECK bool staged_free_step(struct store *, size_t records);

/* ---- Sweeps (index_sweep.c) ---- */

/* Begins to remove the documents that a staged transaction deletes from the indexes of one collection.
 * Returns NULL if searching for each entry is faster. */
struct index_sweep *index_sweep_begin(struct store *, const struct unique_change *, size_t n);
bool index_sweep_is_done(const struct index_sweep *);
/* Passes a few thousand entries, and adds the cost to the store's count of index work. */
void index_sweep_step(struct store *, struct index_sweep *);
/* Does the rest of a delete, if the finished sweep has left no entry of it. Returns false otherwise. */
bool index_sweep_finish_delete(struct store *, const struct index_sweep *, const struct unique_change *);
/* Frees the sweep, when the transaction ends. NULL is fine. */
void index_sweep_end(struct store *, struct index_sweep *);

/* ---- Searches (search.c) ---- */

struct declared_searches {
  struct declared_search *all; /* owned; in the order of their collections */
  size_t n, capacity;
  size_t turn;            /* the search that had the last step */
  struct queue discarded; /* of struct search_queue *: references, until they are freed */
  uint64_t backlog_bytes; /* of the documents in the queues of ready searches */
  uint64_t owed_bytes;    /* of those, so many must be worked off before the next write */
};

/* Notes that a document or a search's declaration was written in the place of another. Either may be NULL. */
void searches_apply_write(struct store *, struct store_record *old, struct store_record *record);
/* Discards the index of a dropped collection as a whole. */
void searches_clear(struct store *, struct slice collection);
/* Estimates by how much a search would grow if `record` replaced `old`. */
uint64_t searches_growth_bytes(const struct store *, const struct store_record *old,
                               const struct store_record *record);
/* As record_tree_free_step(). */
MUST_CHECK bool searches_free_step(struct store *, size_t records);
MUST_CHECK bool search_pins_free_step(struct store_view *, size_t records);

/* ---- Documents that expire (expiring.c) ---- */

/* All zero: none. */
struct expiring {
  struct record_tree entries; /* in the order of time; also of dropped documents that are not freed yet */
  uint64_t n;                 /* documents that expire, without those */
  uint64_t clock_ms;          /* the highest count that the log has brought; 0: none */
};

/* Changes the entries: a document was written in the place of another. Either may be NULL, and none need
 * expire. */
void expiring_change(struct expiring *, const struct store_record *old, const struct store_record *record);
/* When a document expires that is written at that clock and lasts so long. */
uint64_t expiring_time(uint64_t clock_ms, uint64_t lasts_ms);
/* 0: none. */
void store_set_clock(struct store *, uint64_t clock_ms);

/* ---- Idempotency keys (keys.c) ---- */

/* Keys lie in log order in chunks, each in the very bytes that an image has of it: an image copies them, and
 * the hash of the state hashes them as they are. Chunks are counted references. A view holds those that there
 * were, in time that grows with the chunks and not with the keys. New keys go behind the part that a view can
 * see, and old ones are dropped before it. Keys and requests are kept as digests, since a client's key may
 * have 255 characters and its request some megabytes.
 *
 * A hash table with chains finds them. It is keyed with SipHash, because clients choose the digest of a key.
 * It grows by one bucket with each key, so no write waits for it. A key takes 64 bytes in the chunks and 4 in
 * the table, so a million keys take 65 MiB. */
enum {
  KEY_BYTES = 3 * COMMAND_DIGEST_BYTES + 8 + 1 + 1 + 2, /* of one key in an image */
  KEYS_PER_CHUNK = 1024,
  RECORDS_PER_KEYS_CHUNK = 16, /* that take as long to release */
};

/* All zero but for the hash key: none. Keys are numbered from 0 on. */
struct keys {
  uint8_t hash_key[STORE_HASH_KEY_BYTES];
  struct idempotency_table *table; /* owned; NULL until the first key comes */
  uint64_t first, end;             /* numbers of the oldest that is kept, and one past the newest */
};
/* Drops all keys in slices of about so many chunks. Returns whether that is done. */
MUST_CHECK bool keys_free_step(struct keys *, size_t chunks);

/* False: no command can have left such a key, by its outcome. The caller checks the revision. */
MUST_CHECK bool key_decode(const uint8_t bytes[KEY_BYTES], struct store_key *);
/* Returns the key at that position; the oldest has position 0. */
struct store_key keys_at(const struct store *, uint64_t position);
/* Forgets the oldest key, with the progress of its change. */
void keys_evict_oldest(struct store *);
/* Returns the number of keys beyond which a new one evicts the oldest, at the store's protocol version. */
uint64_t keys_limit(const struct store *);
/* Remembers a key that is not there yet, and forgets the oldest if there would be more than `keys_max`.
 * Returns false if a partial store omits it. */
bool store_add_idempotency_key(struct store *, const uint8_t bytes[KEY_BYTES], uint64_t keys_max);
void keys_remember_result(struct store *, const struct command_once *, const struct store_result *);
/* Clears the notes that hold bytes of a claimed id. The keys and their outcomes stay. */
void keys_erase_claimed_ids(struct store *);
/* Whether an operation with this outcome makes its transaction fail. */
bool outcome_is_failure(enum store_outcome);

/* The keys as of one moment. All zero: none. */
struct keys_view {
  struct idempotency_chunk **chunks; /* owned, with a reference to each */
  size_t chunks_n;
  size_t skipped; /* keys of the first chunk that were dropped already */
  uint64_t n;     /* keys */
};
struct keys_view keys_take_view(const struct keys *);
/* Releases it in slices of about so many chunks. Returns whether that is done. */
MUST_CHECK bool keys_view_free_step(struct keys_view *, size_t chunks);
/* The bytes of the i-th key from the oldest. */
const uint8_t *keys_view_at(const struct keys_view *, uint64_t i);

/* ---- Removed and renamed fields (old_names.c) ---- */

/* All zero: no table has had such a field yet. */
struct old_names {
  struct hash_table table; /* of struct remembered_name; owned */
  uint64_t since;          /* all names of later revisions are here */
  uint64_t latest;         /* the revision of the newest name, and at least `since` */
};

/* Call this before the schema with that text is stored. */
void old_names_note_schema(struct store *, struct slice collection, struct slice text, uint64_t revision);
/* Frees the names. Only those after this revision will be known. */
void old_names_forget(struct old_names *, uint64_t revision);

/* ---- Deletions (deletions.c) ---- */

void deletions_close(struct deletions *);
/* Drops all deletions. Readers that have seen the last one can continue, and the others get a reset. */
void deletions_forget(struct deletions *);
/* The revision is at least that of the last deletion. An empty id: the collection was dropped. */
void deletions_add(struct deletions *, uint64_t revision, struct slice collection, struct slice id,
                   bool may_be_expiry);

/* ---- Lent views (loans.c) ---- */

/* All zero: the view is not lent. */
struct loan {
  struct list_link of_lender; /* until the view begins to be freed */
  struct list_link of_store;  /* until the view or the store is freed */
  void *borrower;
  uint64_t kept_bytes; /* of its documents that the store no longer has */
  uint64_t own_bytes;  /* the part of them that no older loan had when they were replaced */
};
/* Call these before a document is replaced or deleted, a collection of so many bytes is dropped, and the
 * store is freed. */
void loans_count_outdated(struct store *, const struct store_record *old);
void loans_count_drop(struct store *, struct slice collection, uint64_t bytes);
void loans_outlive_store(struct store *);
/* Returns true if an outdated lent view or a staged transaction keeps memory, which will be free later. */
bool store_has_copies(const struct store *);
/* Returns how much lent views, or a staged transaction's copy, may keep now. UINT64_MAX: any amount. */
uint64_t copies_allowance_bytes(const struct store *);

/* ---- Defragmenting (defragment.c) ---- */

/* How far a pass has come. All zero: at its beginning. */
struct defragment_cursor {
  size_t tree; /* the trees of records, then the trees and table of each index, then each unique index */
  struct bytes collection, id; /* in a tree of records: the last one that was passed; owned */
  uint64_t rank;               /* in a tree of an index: the next entry; in its table: the next number */
};

/* ---- The store and its views ---- */

/* Counts the live views that were taken between two calls of store_mark_views(). */
struct view_generation {
  size_t references; /* one for each of these views, and one while the store has it */
};
struct view_generation *view_generation_new(void);
void view_generation_unref(struct view_generation *);

/* The cluster's protocol version, as raised by COMMAND_RAISE_PROTOCOL. All zero until the first raise. */
struct raised_protocol {
  uint64_t version;
  uint64_t first_raise_revision; /* log index from which limited tokens have their own idempotency keys */
};
enum { RAISED_PROTOCOL_BYTES = 8 + 8 }; /* its size in an image */
void raised_protocol_encode(const struct raised_protocol *, uint8_t bytes[RAISED_PROTOCOL_BYTES]);
/* Does nothing if the store has that version already, or a higher one. */
void store_raise_protocol(struct store *, uint64_t version, uint64_t revision);
void store_set_forget_revision(struct store *, uint64_t revision);

/* Applies a COMMAND_MARK. The store's revision must still be that of the command before. */
void store_add_mark(struct store *, const struct command *, uint64_t revision);
/* Reads the marks of an image into a new store. Returns false if they are malformed. */
bool store_read_marks(struct store *, struct reader *, bool may_be_empty);

/* The last lookup in one hidden collection. A change of any hidden record clears it. */
struct recent_lookup {
  struct store_record *record; /* borrowed, or NULL */
  size_t name_bytes;           /* 0: there is none */
  char name[COLLECTION_BYTES_MAX];
};

struct recent_lookups {
  struct recent_lookup schema, counter, references;
};
/* Call this once a record of the collection has been added, replaced, moved or removed. */
void store_forget_lookups(struct store *, struct slice collection);

struct store {
  struct table table;
  struct record_tree index;       /* of the same records, without those of `dropped` */
  struct record_tree collections; /* a record for each: no id, and a struct totals (store.c) as its body */
  struct queue
      dropped; /* of struct record_tree: the documents of dropped collections, until they are freed */
  struct keys keys;
  struct declared_indexes indexes;
  struct unique_indexes unique;
  struct staged_transaction *staged;   /* the next entry, if its indexes are being updated; owned, or NULL */
  struct declared_indexes old_indexes; /* from before the last staged transaction, until they are freed */
  struct declared_searches searches;
  struct store_memory memory;
  struct expiring expiring;
  struct raised_protocol protocol;
  struct bytes marks;            /* a list of store/marks.h; owned */
  uint64_t forget_revision;      /* log index of the last COMMAND_FORGET; 0: there was none */
  uint64_t references_revision;  /* of the last change of references that this node has applied, or 0 */
  uint64_t revision;             /* log index of the last command */
  uint64_t documents;            /* in `index` */
  uint64_t bytes;                /* of all documents */
  uint64_t progress_bytes;       /* the part of the documents of store/progress.h in that */
  uint64_t unfinished_changes_n; /* while this is 0, a key need not be looked up among them */
  uint64_t ended_changes_n, ended_changes_bytes; /* of the others; each turn asks for them */
  uint64_t outdated_bytes;                       /* of all documents that were replaced or deleted */
  uint64_t changes_n;            /* of documents; a record of `collections` has its latest as the revision */
  struct state_hash state_hash;  /* of everything that an image holds */
  struct state_hash tokens_hash; /* the part of the tokens in it */
  bool has_had_schema;           /* without one, a write need not look for its schema */
  bool has_counters;             /* likewise for its counter */
  struct deletions deletions;    /* this node's own */
  struct old_names old_names;    /* likewise */
  struct partial *partial;       /* borrowed; NULL in a node, which holds everything */
  struct defragment_cursor defragmented;
  struct column_cache *column_cache;                /* a reference */
  struct order_cache *order_cache;                  /* a reference */
  struct view_generation *new_views, *marked_views; /* references */
  struct recent_lookups *recent;                    /* owned, and changed also by readers */
  struct list *loans; /* of struct store_view, oldest first; owned, and changed also by readers */
};

struct store_view {
  struct record_tree index; /* shared with the store and with other views, as far as they still agree */
  struct view_generation *generation; /* a reference */
  struct column_cache *column_cache;  /* a reference */
  struct keys_view keys;
  struct declared_indexes indexes;
  bool has_index_contents;
  struct loan loan;
  struct bytes unique;            /* the unique indexes, as they stand in an image; owned */
  struct search_pin *search_pins; /* the first, or NULL; owned */
  struct bytes marks;             /* a copy of the list, in a view for an image; owned */
  struct store_numbers numbers;
  uint64_t clock_ms;
  struct raised_protocol protocol;
  uint64_t forget_revision; /* log index of the last COMMAND_FORGET; 0: there was none */
};

/* Returns true if the store still has just the view's documents. Any write copies a root that a view shares.
 */
static inline bool store_view_is_current(const struct store_view *view, const struct store *store) {
  return view->index.root == store->index.root;
}

/* Returns the hidden record of the collection's counter, or NULL. */
struct store_record *store_counter_record(const struct store *, struct slice collection);
/* Likewise for the references of the collection's documents. */
struct store_record *store_references_record(const struct store *, struct slice collection);
/* As store_get(). Here and below, `hash` is table_hash() of the collection and id. */
struct store_record *store_find(const struct store *, uint64_t hash, struct slice collection,
                                struct slice id);
/* Adds a record whose (collection, id) is not there yet; takes over the reference. unique_indexes_apply()
 * must have accepted this change, as well as those of the next two functions. */
void store_insert(struct store *, uint64_t hash, struct store_record *);
/* Puts a record in the place of one with the same (collection, id); takes over the reference. */
void store_replace(struct store *, uint64_t hash, struct store_record *old, struct store_record *record);
void store_remove(struct store *, uint64_t hash, struct store_record *);
/* Creates or replaces a document that the store keeps by itself in a hidden collection. */
void store_put_hidden(struct store *, struct slice collection, struct slice id, struct slice body,
                      uint64_t revision);
/* False: the collection has no documents. */
bool store_drop(struct store *, struct slice collection);
/* The number of records before the hidden collections. */
uint64_t visible_documents(const struct record_tree *);
/* As record_tree_run_after(), without the hidden collections. */
size_t documents_after(const struct record_tree *, const struct record_key *,
                       struct store_record *const **records);

#endif

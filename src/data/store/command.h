/* The commands of the store, as they stand in log entries. They hold final bytes and explicit conditions, so
 * that applying them needs nothing but the store. The first byte is the version of the layout. Integers are
 * little-endian.
 *
 * LAYOUT_DOCUMENT, for one document:
 *
 *   offset  bytes
 *   0       1      enum command_type
 *   1       1      enum command_condition; from PROTOCOL_STATUSES on, plus 128 for `expects_creation`
 *   2       8      revision, for COMMAND_IF_REVISION, COMMAND_IF_BASE and COMMAND_UNCHANGED; else 0
 *   10      1      n = length of the collection's name, 1 to 128
 *   11      n      collection
 *   11+n    2      m = length of the id, 1 to 512
 *   13+n    m      id
 *   13+n+m  rest   the document's bytes, at least one (COMMAND_PUT); nothing (COMMAND_DELETE)
 *
 * From PROTOCOL_DELETED_DOCUMENTS on, a DELETE on condition of a revision may hold that version, for replays:
 *
 *   13+n+m  8      when it expires, by the count of milliseconds; 0: never
 *   21+n+m  rest   its bytes, at least one
 *
 * LAYOUT_OPERATIONS, for several documents, atomically (COMMAND_TRANSACTION) or one by one (COMMAND_BATCH):
 *
 *   0       1      enum command_type
 *   1       2      k = operations, 1 to COMMAND_CASCADE_MAX or COMMAND_BATCH_MAX
 *   3              k operations:
 *           4      b = bytes of the operation
 *           b      a PUT or a DELETE as above
 *
 * A transaction of more than COMMAND_SMALL_TRANSACTION_MAX operations has the type COMMAND_LARGE_TRANSACTION
 * in the log, and one of more than COMMAND_TRANSACTION_MAX has COMMAND_HUGE_TRANSACTION. In a struct command
 * each is a COMMAND_TRANSACTION like any other.
 *
 * The collection may be TOKENS_COLLECTION, from PROTOCOL_TOKENS on.
 *
 * LAYOUT_COLLECTION, for a whole collection:
 *
 *   0       1      enum command_type
 *   1       rest   the collection's name
 *
 * LAYOUT_INDEX, for the index on one field:
 *
 *   0       1      enum command_type
 *   1       1      n = length of the collection's name, 1 to 128
 *   2       n      collection
 *   2+n     rest   the field, 1 to MEMBER_BYTES_MAX bytes
 *
 * LAYOUT_UNIQUE, for the check of a unique index (store/unique.h):
 *
 *   0       1      enum command_type
 *   1       1      enum uniqueness, not UNIQUE_NONE
 *   2       2      the work of this step, in documents and values
 *   4       rest   the collection and the field, as in LAYOUT_INDEX
 *
 * LAYOUT_SETTING, for the schema, the search or the references of a collection; its only prefix is the
 * origin:
 *
 *   0       1      enum command_type
 *   1       1      n = length of the collection's name, 1 to 128
 *   2       n      collection
 *   2+n     rest   its text, at least one byte; nothing if the command removes it
 *
 * LAYOUT_COUNTER, for the counter of a collection's serial ids (store/counters.h):
 *
 *   0       1      enum command_type
 *   1       8      the value, 0 to COUNTER_MAX
 *   9       rest   the collection's name
 *
 * LAYOUT_PROTOCOL, for the cluster's protocol version:
 *
 *   0       1      enum command_type
 *   1       8      the version, at least PROTOCOL_RAISE
 *
 * LAYOUT_MARK, for the mark of a term (store/marks.h); it never has a prefix:
 *
 *   0       1      enum command_type
 *   1       8      the term
 *   9       8      a random id
 *
 * LAYOUT_REVISION, to forget idempotency keys (store/old_keys.h); it never has a prefix:
 *
 *   0       1      enum command_type
 *   1       8      the revision of the newest key that is forgotten
 *
 * LAYOUT_BARE has only the type.
 *
 * The other types are prefixes. COMMAND_LASTING gives a document a time to live:
 *
 *   0       1      enum command_type
 *   1       8      milliseconds that it lasts, at least 1; or one of the COMMAND_LASTS_ values below
 *   9       rest   a PUT as above
 *
 * A LASTING may stand in place of a PUT. The whole command is then inside of one that carries the count of
 * milliseconds (COMMAND_CLOCK). The count may also come by itself:
 *
 *   0       1      enum command_type
 *   1       8      the proposer's count, at least 1
 *   9       rest   a LASTING, or a TRANSACTION or BATCH with one; or nothing
 *
 * A command that takes effect once, however often it is proposed (COMMAND_ONCE); only for documents,
 * collections and counters:
 *
 *   0       1      enum command_type
 *   1       16     digest of the client's idempotency key
 *   17      16     digest of the request
 *   33      16     note of the proposer, given back when the same request comes again
 *   49      rest   the command, of another type than this; it may be a CLOCK that holds a command
 *
 * COMMAND_SCOPED_ONCE does the same for a key that belongs to one token:
 *
 *   0       49     as COMMAND_ONCE; the key's digest includes the token's name
 *   49      16     digest of the key without the name, under which a first try may have been written
 *   65      rest   the command
 *
 * COMMAND_PROGRESS makes the command one entry of a change that takes several (store/progress.h). It follows
 * a ONCE or SCOPED_ONCE, and needs PROTOCOL_KEYED_CHANGES. See struct command_progress:
 *
 *   0       1      enum command_type
 *   1       4      n = bytes of the progress, at most COMMAND_PROGRESS_BYTES_MAX
 *   5       n      the progress:
 *           8      previous
 *           2      batch_position, at most COMMAND_BATCH_POSITION_MAX
 *           1      is_last, 0 or 1
 *           2      counted_n, at most the number of operations
 *           4      s = bytes of the summary
 *           s      summary
 *           rest   place
 *   5+n     rest   a TRANSACTION or BATCH, which may be in a CLOCK; or nothing
 *
 * COMMAND_MORE_INDEXES is one byte before a DECLARE_INDEX or DECLARE_UNIQUE, and gives it the higher limits
 * on indexes (store.h).
 *
 * COMMAND_ORIGIN names the request behind a write of documents or a drop. From PROTOCOL_WHOLE_CHANGES on, it
 * also names that behind a declaration or a counter. It comes before all other prefixes:
 *
 *   0       1      enum command_type
 *   1       1      enum origin_kind, plus 128 if the entry has a change id; from PROTOCOL_WHOLE_CHANGES on,
 *                  plus 64 for `names_declarations`, and 32 for `keeps_timestamps`
 *   2       1      n = length of the token's name, 0 to ORIGIN_TOKEN_BYTES_MAX
 *   3       n      the token's name
 *   3+n     16     only with a change id: that id, which is not 0, and the revision `since`, 8 bytes each
 *           rest   the command
 *
 * From PROTOCOL_NOTES on, two prefixes may follow the origin of a write of documents, in this order. The
 * store ignores both. COMMAND_UNDOES is only for an undo, and has its struct undone_writes:
 *
 *   0       1      enum command_type
 *   1       32     since, until, choice and counted, 8 bytes each; until is not 0
 *   33      rest   the command
 *
 * COMMAND_NOTES names the fields that the entry's patches have set or incremented:
 *
 *   0       1      enum command_type
 *   1       4      n = bytes of the notes, at least 1
 *   5       n      the notes (store/notes.h)
 *   5+n     rest   the command */
#ifndef CORACLE_STORE_COMMAND_H
#define CORACLE_STORE_COMMAND_H

#include "base/bytes.h"
#include "base/error.h"
#include "base/protocol.h"
#include "store/stored_schema.h"
#include "store/uniqueness.h"

enum { COLLECTION_BYTES_MAX = 128, DOCUMENT_ID_BYTES_MAX = 512, MEMBER_BYTES_MAX = 255 };

enum {
  COMMAND_TRANSACTION_MAX = 1000,      /* operations; no two of them on one document */
  COMMAND_CASCADE_MAX = 10000,         /* operations of a transaction with the actions of references */
  COMMAND_SMALL_TRANSACTION_MAX = 128, /* more operations need PROTOCOL_LARGE_TRANSACTIONS */
  COMMAND_BATCH_MAX = 256,             /* operations, in order; a document may come in several */
  COMMAND_DIGEST_BYTES = 16,
  COMMAND_PROGRESS_BYTES_MAX = 512 * 1024,
  COMMAND_BATCH_POSITION_MAX = 4096,
};

/* JavaScript cannot tell greater integers apart. */
#define COUNTER_MAX ((UINT64_C(1) << 53) - 1)

/* All types of commands: the name, the number in the log, the layout, and the name that 'coracle inspect'
 * prints. A new command needs a row here and a case in apply.c. The last release cannot read it, so a leader
 * may propose it only once the cluster has PROTOCOL_VERSION. */
#define COMMAND_TYPES(X)                                                                                     \
  X(PUT, 1, LAYOUT_DOCUMENT, "put")                                                                          \
  X(DELETE, 2, LAYOUT_DOCUMENT, "delete")                                                                    \
  X(TRANSACTION, 3, LAYOUT_OPERATIONS, "transaction")                                                        \
  X(BATCH, 4, LAYOUT_OPERATIONS, "batch")                                                                    \
  X(DROP, 5, LAYOUT_COLLECTION, "drop")                                                                      \
  X(ONCE, 6, LAYOUT_PREFIX, "once")                                                                          \
  X(DECLARE_INDEX, 7, LAYOUT_INDEX, "declare-index")                                                         \
  X(REMOVE_INDEX, 8, LAYOUT_INDEX, "remove-index")                                                           \
  X(CLOCK, 9, LAYOUT_PREFIX, "clock")                                                                        \
  X(LASTING, 10, LAYOUT_PREFIX, "lasting")                                                                   \
  X(RAISE_PROTOCOL, 11, LAYOUT_PROTOCOL, "raise-protocol")                                                   \
  X(SCOPED_ONCE, 12, LAYOUT_PREFIX, "scoped-once")                                                           \
  X(DECLARE_UNIQUE, 13, LAYOUT_UNIQUE, "declare-unique")                                                     \
  X(CHECK_UNIQUE, 14, LAYOUT_UNIQUE, "check-unique")                                                         \
  X(FORGET, 15, LAYOUT_BARE, "forget")                                                                       \
  X(DECLARE_SCHEMA, 16, LAYOUT_SETTING, "declare-schema")                                                    \
  X(REMOVE_SCHEMA, 17, LAYOUT_SETTING, "remove-schema")                                                      \
  X(ORIGIN, 18, LAYOUT_PREFIX, "origin")                                                                     \
  X(MORE_INDEXES, 19, LAYOUT_PREFIX, "more-indexes")                                                         \
  X(DECLARE_CASELESS_ORDER, 20, LAYOUT_INDEX, "declare-caseless-order")                                      \
  X(DECLARE_SEARCH, 21, LAYOUT_SETTING, "declare-search")                                                    \
  X(REMOVE_SEARCH, 22, LAYOUT_SETTING, "remove-search")                                                      \
  X(LARGE_TRANSACTION, 23, LAYOUT_OPERATIONS, "large-transaction")                                           \
  X(MARK, 24, LAYOUT_MARK, "mark")                                                                           \
  X(RAISE_COUNTER, 25, LAYOUT_COUNTER, "raise-counter")                                                      \
  X(DECLARE_REFERENCES, 26, LAYOUT_SETTING, "declare-references")                                            \
  X(REMOVE_REFERENCES, 27, LAYOUT_SETTING, "remove-references")                                              \
  X(HUGE_TRANSACTION, 28, LAYOUT_OPERATIONS, "huge-transaction")                                             \
  X(PROGRESS, 29, LAYOUT_PREFIX, "progress")                                                                 \
  X(FORGET_KEYS, 30, LAYOUT_REVISION, "forget-keys")                                                         \
  X(UNDOES, 31, LAYOUT_PREFIX, "undoes")                                                                     \
  X(NOTES, 32, LAYOUT_PREFIX, "notes") \
  X(ABANDON_CHANGE, 33, LAYOUT_REVISION, "abandon-change")

enum command_type {
#define X(type, number, layout, name) COMMAND_##type = (number),
  COMMAND_TYPES(X)
#undef X
};

static inline bool command_changes_schema(unsigned type) {
  return type == COMMAND_DECLARE_SCHEMA || type == COMMAND_REMOVE_SCHEMA;
}

/* Returns true if the type declares or removes an index, a schema, a search or references. */
bool command_is_declaration(unsigned type);

enum command_condition {
  COMMAND_ALWAYS = 0,
  COMMAND_IF_ABSENT = 1,   /* If-None-Match: *; fails as PRECONDITION_FAILED */
  COMMAND_IF_PRESENT = 2,  /* If-Match: * */
  COMMAND_IF_REVISION = 3, /* If-Match: "17" */
  COMMAND_CREATE = 4,      /* a POST: like IF_ABSENT, but fails as EXISTS; COMMAND_PUT only */
  /* The body was computed from the document at that revision. Like IF_REVISION, but fails as BASE_MOVED,
   * which is no answer to a client; COMMAND_PUT only. */
  COMMAND_IF_BASE = 5,
  /* Like IF_BASE, but the PUT stores nothing. Its body is that of the revision, for the replay of an upsert.
   * Only in a transaction, from PROTOCOL_UPSERTS on. */
  COMMAND_UNCHANGED = 6,
};

/* With this bit in its time to live, a PUT keeps the deadline of the document that it replaces. The other
 * bits are the milliseconds for a new document. If they are all clear, a missing document is not created
 * (KEEP). If they are all set, it never expires (AS_BEFORE). Only that last form is older than
 * PROTOCOL_RAISE. */
#define COMMAND_LASTS_IF_NEW (UINT64_C(1) << 63)
#define COMMAND_LASTS_KEEP COMMAND_LASTS_IF_NEW
#define COMMAND_LASTS_AS_BEFORE UINT64_MAX

/* A client gives its request a key, so that it takes effect once, however often it is sent. The fields are
 * also the layout in a COMMAND_ONCE. */
struct command_once {
  uint8_t key[COMMAND_DIGEST_BYTES];     /* digest of the key */
  uint8_t request[COMMAND_DIGEST_BYTES]; /* digest of everything in the request that its effect depends on */
  uint8_t note[COMMAND_DIGEST_BYTES];    /* of the proposer, kept with the outcome */
};

/* How far a change with an idempotency key has come with this entry. The store does not read the texts. */
struct command_progress {
  uint64_t previous;     /* the revision of the change's last entry before this batch; 0 if there is none */
  size_t batch_position; /* a batch may span neighbouring entries; those before have so many operations */
  bool is_last;          /* the change ends with this entry, unless an operation of its batch fails */
  size_t counted_n;      /* the first so many operations count; the others are the actions of references */
  struct slice summary;  /* what a replay needs beside the counts; it must hold nothing of a document */
  struct slice place;    /* what a retry needs to continue; empty if it cannot */
};
/* Appends the bytes for the field `progress` of a command. */
void command_progress_encode(const struct command_progress *, struct bytes *out);

/* The kinds of requests: the name, the number in the log, and the name that users see. */
#define ORIGIN_KINDS(X)                                                                                      \
  X(WRITE, 1, "write") /* of one document */                                                                 \
  X(TRANSACTION, 2, "transaction")                                                                           \
  X(CLAIM, 3, "claim") /* a change by filter with limit=1 */                                                 \
  X(PATCH_BY_FILTER, 4, "patch-by-filter")                                                                   \
  X(DELETE_BY_FILTER, 5, "delete-by-filter")                                                                 \
  X(IMPORT, 6, "import")                                                                                     \
  X(RESTORE, 7, "restore")                                                                                   \
  X(DROP, 8, "drop")                                                                                         \
  X(EXPIRY, 9, "expiry")                                                                                     \
  X(BATCH, 10, "batch") /* a transaction whose client says that its writes are independent */                \
  X(UNDO, 11, "undo")   /* likewise, from `coracle undo` */                                                  \
  X(UNDO_TRANSACTION, 12, "undo-transaction")                                                                \
  X(FILL, 13, "fill") /* the declaration of a table completes old documents */                               \
  X(DECLARATION, 14, "declaration")

enum origin_kind {
  ORIGIN_NONE = 0,
#define X(kind, number, name) ORIGIN_##kind = (number),
  ORIGIN_KINDS(X)
#undef X
};

enum {
  ORIGIN_TOKEN_BYTES_MAX = 64,
  BULK_DOCUMENTS_MIN = 25, /* the history and the leader's log treat a change of so many documents as large */
};

/* The writes that an undo takes back. It sends these numbers as Prefer: undoes=SINCE.UNTIL.CHOICE.COUNTED. */
struct undone_writes {
  uint64_t since, until; /* the revision before the first, and that of the last; all zero if not known */
  uint64_t choice;       /* which writes of these revisions; see cmd/undo/earlier_undos.h */
  uint64_t counted;      /* it has judged all writes up to this revision */
};

/* The origin says which request has written an entry. Applying the entry ignores it. */
struct command_origin {
  enum origin_kind kind; /* ORIGIN_NONE if the entry has no origin */
  struct slice token;    /* the token's name, not owned; empty for expiry, and for the cluster's secret */
  uint64_t change;       /* entries with the same token and change id are one change; 0: the entry is alone */
  uint64_t since;        /* with a change id: the leader's revision when it first saw that id */
  bool names_declarations;     /* with a change id: the declarations of that change have origins too */
  bool keeps_timestamps;       /* the request has had timestamps=keep; false in an older cluster's log */
  struct undone_writes undone; /* only if origin_is_undo() */
};

static inline bool origin_is_undo(enum origin_kind kind) {
  return kind == ORIGIN_UNDO || kind == ORIGIN_UNDO_TRANSACTION;
}

/* Returns true if such a request has a patch for each of its documents, and not one for all that it finds. */
static inline bool origin_patches_singly(enum origin_kind kind) {
  return kind == ORIGIN_WRITE || kind == ORIGIN_TRANSACTION || kind == ORIGIN_CLAIM;
}

/* Returns a name such as "import", or NULL for ORIGIN_NONE and for a number that is no kind. */
const char *origin_kind_name(enum origin_kind);

/* Returns the kind of an encoded command's origin, without decoding or checking the rest. */
enum origin_kind command_origin_kind(const uint8_t *data, size_t bytes);
/* Likewise returns the type of an encoded declaration, or 0 for any other command. */
unsigned command_declaration_type(const uint8_t *data, size_t bytes);

/* The history finds the entries of a change by their tag (disk/history.h). These have one:
 *
 *   - all with a change id, except for fillings. They share origin_tag();
 *   - drops, cascades, large transactions and declarations without one. Each has a tag of its own.
 *
 * Two changes may have the same tag by chance. Summaries on disk have these tags: a change of the rule needs
 * a new kind of summary. */
uint32_t command_tag(const uint8_t *data, size_t bytes, uint64_t index);
static inline uint32_t origin_tag(const struct command_origin *origin) {
  return (uint32_t)(origin->change >> 16) | 1; /* many undos have the same lowest bits */
}

static inline bool origin_is_same_change(const struct command_origin *a, const struct command_origin *b) {
  return a->change != 0 && a->change == b->change && slice_equal(a->token, b->token);
}

/* Returns true if the origins in the log name all that the entry's command has done. Otherwise the command
 * may have made declarations that have none, and `coracle undo` needs more than a revision. */
bool origin_names_whole_change(const struct command_origin *);
/* Returns true for a request that has declared something without a change id from its client. It may be one
 * of several that a program has sent for one purpose. Only its id lacks CHANGE_ID_USUAL_BIT. */
bool origin_is_lone_declaration(const struct command_origin *);
#define CHANGE_ID_USUAL_BIT (UINT64_C(1) << 63)

struct command {
  enum command_type type;           /* never a prefix, except for a CLOCK or PROGRESS by itself */
  enum command_condition condition; /* PUT, DELETE */
  uint64_t revision;                /* if command_has_revision(), FORGET_KEYS and ABANDON_CHANGE */
  struct slice collection;          /* not owned; not TRANSACTION, BATCH */
  struct slice id;                  /* not owned; PUT, DELETE; for an index: its name */
  struct slice body;                /* not owned; PUT, DECLARE_SCHEMA, DECLARE_SEARCH, DECLARE_REFERENCES */
  /* DELETE: the version that it deletes, if a replay must show it; otherwise empty. The store ignores it. */
  struct {
    struct slice body; /* not owned */
    uint64_t expires_ms;
  } deleted;
  /* PUT: the document expires after so many milliseconds; 0: it does not. See also COMMAND_LASTS_IF_NEW. */
  uint64_t lasts_ms;
  /* To encode: the count of milliseconds (replica_clock_ms()) when it is proposed, at least 1. It is written
   * if a document of the command expires, and by CLOCK. Decoded: 0 if there is none, and in operations. */
  uint64_t clock_ms;
  /* TRANSACTION, BATCH: each is a PUT or a DELETE. To encode: owned by the caller. Decoded: NULL;
   * command_next() reads the operations one after the other. */
  const struct command *operations;
  size_t operations_n;
  struct slice encoded_operations; /* decoded TRANSACTION, BATCH: not owned; all of it is checked */
  const struct command_once *once; /* to encode: owned by the caller; NULL: there is no key */
  /* If the key belongs to one token: the COMMAND_DIGEST_BYTES of the same key without the token's name, not
   * owned. Otherwise NULL. */
  const uint8_t *shared_key;
  struct slice progress; /* an encoded struct command_progress, not owned; empty if there is none */
  uint64_t protocol;     /* RAISE_PROTOCOL: the cluster's new protocol version */
  uint64_t counter;      /* RAISE_COUNTER: the least value that the counter has afterwards */
  struct {
    uint64_t term, id;
  } mark;                 /* MARK */
  enum uniqueness unique; /* DECLARE_UNIQUE, CHECK_UNIQUE */
  uint16_t work;          /* likewise */
  bool has_high_limits;   /* DECLARE_INDEX, DECLARE_UNIQUE: it has the prefix MORE_INDEXES */
  bool expects_creation;  /* PUT of a large transaction: see store/creations.h */
  /* PUT: the leader's note of the schemas that the body was checked against. It is not encoded. */
  uint64_t stamp;
  uint64_t references_stamp;    /* PUT, DELETE, DROP: likewise, of the references */
  struct command_origin origin; /* only if command_takes_origin(), and not in operations */
  struct slice notes;           /* store/notes.h; not owned; only with an origin, and may be empty */
};

/* Returns true if the write names a version that the leader has chosen, and that may still be pending. */
static inline bool command_has_base(const struct command *c) {
  return c->condition == COMMAND_IF_BASE || c->condition == COMMAND_UNCHANGED;
}

static inline bool command_has_revision(const struct command *c) {
  return c->condition == COMMAND_IF_REVISION || command_has_base(c);
}

static inline bool command_is_large_transaction(const struct command *c) {
  return c->type == COMMAND_TRANSACTION && c->operations_n > COMMAND_SMALL_TRANSACTION_MAX;
}

/* The command must have a progress. The texts point into that. */
struct command_progress command_progress_of(const struct command *);

/* Returns true for a write of documents or a drop. */
bool command_writes_documents(const struct command *);
/* Returns true for those, and for a declaration or a counter. Other commands are recognised by their first
 * byte. */
bool command_takes_origin(const struct command *);

/* Returns the name of the command's type, such as "put". */
const char *command_name(const struct command *);

/* The number of bytes that command_encode() will write. */
size_t command_size(const struct command *);
/* Writes exactly command_size() bytes. Asserts that command_decode() would take them: a command that no node
 * can apply must never reach the log, where it would stop all nodes. */
void command_encode(const struct command *, uint8_t *out);
/* Decodes a command; its slices point into `data`. *has_once says whether there is a key, which is then in
 * *once; command->once stays NULL. Everything is checked, each operation too, but for one thing:
 * store_apply() finds out whether two operations of a TRANSACTION are on one document. CORACLE_EMALFORMED
 * when it is no command. */
MUST_CHECK int command_decode(const void *data, size_t bytes, struct command *command,
                              struct command_once *once, bool *has_once);
/* Takes the next operation of a decoded TRANSACTION or BATCH off the front of *encoded, which is a copy of
 * encoded_operations. False at the end. */
bool command_next(struct slice *encoded, struct command *operation);

/* A collection's name is 1 to 128 bytes of letters, digits, '-', '_' and '.', and not "." or "..". An id is 1
 * to 512 bytes of UTF-8 without control characters (below 0x20, 0x7f), and not "." or "..". */
bool collection_name_is_valid(struct slice);
/* Counters, declarations, tokens and the progress of changes are documents too, in hidden collections that no
 * client can name. These come after all others. Functions that go over documents or collections end before
 * them; store_get(), store_after() and store_count() find what is in them. The id of a counter or of a
 * declaration is the name of its collection. */
#define CHANGES_COLLECTION "~changes"
#define COUNTERS_COLLECTION "~counters"
#define REFERENCES_COLLECTION "~references"
#define RENAMES_COLLECTION "~renames"
#define SCHEMAS_COLLECTION "~schemas"
#define SEARCHES_COLLECTION "~searches"
#define TOKENS_COLLECTION "~tokens"
#define UNFINISHED_COLLECTION "~running"
static inline bool collection_is_hidden(struct slice name) {
  return name.n > 0 && name.at[0] == '~';
}
static inline bool collection_is_tokens(struct slice name) {
  return name.n == sizeof TOKENS_COLLECTION - 1 && memcmp(name.at, TOKENS_COLLECTION, name.n) == 0;
}
bool document_id_is_valid(struct slice);
/* Returns true if a document may have this id as a number: 7 and -7, but not 07 or -0. */
static inline bool document_id_spells_integer(struct slice id) {
  const size_t first = id.n > 0 && id.at[0] == '-' ? 1 : 0;
  if (id.n == first || (id.at[first] == '0' && id.n > 1)) return false;
  for (size_t i = first; i < id.n; i++)
    if (id.at[i] < '0' || id.at[i] > '9') return false;
  return true;
}
/* The member of an index is up to MEMBER_BYTES_MAX bytes without control characters, and a path of
 * json/paths.h. */
bool index_member_is_valid(struct slice);
/* Returns true if an index of this name can be unique, and `kind` is a kind of uniqueness. */
bool unique_index_is_valid(struct slice member, unsigned kind);
/* Returns true if an index of this name can have a caseless order. The index of words has no order. */
bool caseless_order_is_valid(struct slice member);

#endif

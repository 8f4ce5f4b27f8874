/* The state of a transaction, which these files share: transaction_request.c parses the operations,
 * transaction_upserts.c finds the documents of upserts, transaction_ids.c numbers new documents,
 * transaction_bases.c chooses the versions that writes build on, transaction_filters.c tests them,
 * transactions.c runs the operations, and transaction_response.c answers. */
#ifndef CORACLE_WRITES_TRANSACTION_H
#define CORACLE_WRITES_TRANSACTION_H

#include "api/job.h"
#include "api/refusal.h"
#include "api/replayed_writes.h"
#include "reads/document_filter.h"
#include "references/integrity.h"
#include "tables/conformance.h"
#include "tables/document.h"
#include "tables/ordered_writes.h"
#include "writes/checks.h"
#include "writes/latches.h"
#include "writes/serial_ids.h"
#include "writes/upsert_key.h"

enum { TRANSACTION_BUCKETS = 256 }; /* of the hash table that finds two writes to one document */

/* An upsert as it was requested. Its struct operation has the write that it currently stands for. */
struct upsert {
  struct upsert_key key;
  struct bytes created; /* `create` with the key; owned */
  struct slice update;  /* points into the request text; empty if there is none */
  enum { UPSERT_UNDECIDED, UPSERT_CREATES, UPSERT_PATCHES, UPSERT_KEEPS } form;
  struct bytes found_id; /* of the document that it patches or keeps; owned */
};

/* One write of a transaction. For a patch or ordered writes, the command has no body until they are applied.
 */
struct operation {
  size_t position;              /* among all operations of the request, checks included */
  struct command command;       /* points into the request text, `names`, `document`, `patched` and `draft` */
  struct bytes names;           /* the collection name followed by the id; owned */
  struct new_document document; /* the document of a put or post */
  struct serial_id serial_id;   /* of a post without an id */
  struct draft draft;
  struct upsert *upsert; /* owned; NULL for other methods */
  uint16_t same_bucket;  /* 1 + the index of the previous write in its bucket, or 0 */

  bool needs_base;           /* if so, the precondition in `command` is checked against `base` */
  bool is_patch;             /* the method is patch */
  struct slice writes;       /* ordered writes in place of a body, or empty; points into the request text */
  uint64_t schema_hash;      /* newest_strict_schema_hash() for `patched` */
  enum json_patch_kind kind; /* merge patch or JSON patch */
  struct slice patch;        /* points into the request text */
  bool is_plain;             /* the patch was sent as plain application/json */
  bool creates;              /* create=true: a missing document is patched as if it were {} */
  struct document_version base; /* a reference to the version that is replaced */
  struct bytes patched;         /* the document after the patch or the ordered writes; owned */

  struct list_parameters *filter; /* or NULL; a transaction owns it, and a single write borrows its call's */
  bool matches;                   /* the base exists and meets the filter; set when the filter is tested */
};

/* The usual way is CHECKING, TAKING_BASES (only with `makes_attempts`), BUILDING and PROPOSED. Only
 * enter_stage() in transactions.c changes the stage. Its table has all other ways, and what each stage holds.
 */
enum transaction_stage {
  STAGE_PARSING,             /* reads the operations of a transaction */
  STAGE_CHECKING,            /* evaluates the checks on a new view, if there are any */
  STAGE_AWAITING_INDEX,      /* the checks start again when their indexes are built */
  STAGE_TAKING_BASES,        /* waits for its latches, and for versions that it may build on */
  STAGE_BUILDING,            /* patches the documents, validates them, and enforces references */
  STAGE_AWAITING_REFERENCES, /* waits after INTEGRITY_WAITS */
  STAGE_RESTARTING,          /* has given up an attempt and its latches, but not the view of its checks */
  STAGE_PROPOSED,            /* waits for the outcome of its writes, or of the record of a refusal */
  STAGE_REPLAYING,           /* finds the documents of the first request with its idempotency key */
  STAGE_ENDED,               /* is being freed */
};

struct transaction {
  struct job job;
  enum transaction_stage stage;

  /* The request. These are set before STAGE_PARSING ends, and keep their meaning in all later stages. */
  struct bytes text;   /* a copy of the request body; owned */
  uint64_t began_ms;   /* when the request arrived */
  bool is_transaction; /* false for a single write or a drop, which is one operation */
  bool is_folded;      /* see prefers_folded() */
  /* Some write needs a base, or has ordered writes. A table with timestamps may set this later too. */
  bool makes_attempts;
  bool has_upserts;
  bool has_filters;
  struct json_cursor left; /* the operations that are not parsed yet */
  size_t parsed_n;         /* number of writes and checks */
  size_t parsed_bytes;     /* the memory that the parsed writes own */
  size_t operations_n, operations_max;
  struct operation *operations; /* the writes; owned; has room for operations_max */
  struct checks *checks;        /* owned; NULL if there are none */

  /* The results of earlier attempts. They outlast a change of the stage. */
  bool is_confirming;       /* attempts check a refusal against the stored documents, and take no latches */
  bool has_read;            /* a linearizable read has completed since the request arrived */
  unsigned attempts;        /* how often the job has had to start again */
  unsigned check_attempts;  /* how often writes under way have made the checks start again */
  uint64_t pending_index;   /* the newest pending write that the last attempt built on; 0 if none */
  uint64_t blocking_index;  /* the job starts again when this entry is applied; 0 if none */
  uint64_t blocking_order;  /* replica_proposal_order() when it found that entry */
  uint64_t behind_until_ms; /* while the checks lag behind the log, the time to give up; otherwise 0 */

  /* Sizes for count_memory(), in every stage. */
  size_t reserved_bytes;  /* expected size of the patched documents, when the latches were last requested */
  size_t patched_bytes;   /* total size of the documents that the last attempt has patched so far */
  size_t completed_bytes; /* total size of the documents that their schemas have changed */

  /* Requested only in STAGE_TAKING_BASES, where they may not be granted yet, and held in STAGE_BUILDING. */
  struct latches latches;

  /* The work of STAGE_BUILDING. In all other stages, these are zero or have nothing under way. */
  size_t tested_n;                /* number of writes whose filters are tested */
  struct evaluator *evaluator;    /* tests the next one; owned, or NULL */
  size_t at;                      /* index of the operation being patched */
  bool is_patching;               /* that operation is begun */
  struct patcher patcher;         /* applies its patch */
  struct repeated_patch repeated; /* many operations may have the same */
  struct write_replay *replay;    /* applies its ordered writes; owned, or NULL */
  struct bytes notes;             /* of the patches that are applied (store/notes.h); owned */
  size_t validated_n;             /* number of writes that have passed their schemas */
  struct conformance conformance; /* checks the next one */
  /* Owned; NULL until a write's collection has references. Its barrier and its deadline outlast the stage. */
  struct integrity *integrity;

  /* Set only in STAGE_PROPOSED, if the proposal is the record of a refusal. */
  struct refusal refusal;

  /* Set only in STAGE_REPLAYING; owned. */
  struct replay_search *search;

  /* Only if is_transaction, to find duplicates: 1 + the index of each bucket's last write, or 0. */
  uint16_t buckets[];
};

/* Runs a DELETE with a filter, or a DELETE or drop that references may refuse or extend. */
enum api_action transaction_begin_delete(struct exchange *, const struct command *);

/* ---- transaction_request.c ---- */

/* Finds the array of operations in a request's body. Returns false if it has rejected the request. */
bool transaction_find_operations(struct exchange *, struct slice text, struct slice *operations);
/* Parses the next operation from validated JSON, and adds it to the writes or the checks. */
bool transaction_read_operation(struct exchange *, struct transaction *, struct slice value, size_t *budget,
                                struct error *);
/* Adds an all-zero write. Earlier writes may move. */
struct operation *transaction_add_write(struct transaction *);
/* Makes the write a patch. The text is a JSON array or object. */
void operation_set_patch(struct operation *, struct slice patch);
/* Makes the write store its prepared `document`. */
void operation_use_document(struct operation *);
/* Compares the writes again, once the upserts have their ids. A duplicate sets its *position. */
bool transaction_has_distinct_documents(const struct exchange *, struct transaction *, size_t *position,
                                        struct error *);

/* ---- transaction_upserts.c ---- */

enum upserts_verdict {
  UPSERTS_DECIDED,   /* each upsert has the form that fits the bases of this step */
  UPSERTS_MORE,      /* the budget ran out while a schema was compiled */
  UPSERTS_WAIT,      /* for the next log entry */
  UPSERTS_REFUSED,   /* sets *error, and the operation's *position */
  UPSERTS_TOO_LARGE, /* the found documents do not fit into a log entry */
};

/* Looks the keys up, before an attempt takes its bases. If a form changes, this releases the latches. */
enum upserts_verdict transaction_decide_upserts(struct exchange *, struct transaction *, size_t *position,
                                                size_t *budget, struct error *);
/* Returns true if no write has taken the key of a new document since an earlier step has decided its upsert.
 * The bases vouch for all other upserts. */
bool transaction_keys_are_still_free(struct exchange *, struct transaction *);
/* Checks the final document of an upsert that creates or patches. */
bool upsert_keeps_its_key(const struct exchange *, const struct operation *, struct error *);
/* For a replay: returns the id of the stored document that has exactly the upsert's key now, or an empty
 * slice. It is borrowed until the step ends. */
struct slice upsert_stored_id(const struct exchange *, const struct operation *);
void upsert_free(struct upsert *); /* accepts NULL */

static inline bool operation_is_unchanged(const struct operation *op) {
  return op->upsert != NULL && op->upsert->form == UPSERT_KEEPS;
}

/* ---- transaction_bases.c ---- */

struct document_version operation_newest_version(struct exchange *, const struct operation *);
struct store_record *operation_stored_document(const struct exchange *, const struct operation *);
bool operation_precondition_holds(const struct operation *, const struct document_version *base);
/* Returns the command to propose. A patch applies only if its base is the current version then. */
struct command operation_to_command(const struct operation *);
/* Returns true if an attempt must wait for the next log entry, whatever its bases would be. */
bool transaction_is_too_early(struct exchange *, const struct transaction *);
/* Takes a base for each patch: the newest version, or the stored one if a refusal is to be confirmed.
 * Returns false if the attempt must wait for the next log entry. */
bool transaction_take_bases(struct exchange *, struct transaction *);
/* Replaces the bases of an attempt that took several slices by the newest versions. Returns false if a plain
 * write has changed one, or has taken an upsert's key. The bytes are compared, since a pending revision may
 * have gone to another write. */
bool transaction_refresh_bases(struct exchange *, struct transaction *);

/* ---- transaction_filters.c ---- */

enum filters_verdict {
  FILTERS_TESTED,       /* each write with a filter has its `matches` */
  FILTERS_MORE,         /* the budget ran out */
  FILTERS_AWAIT_SCHEMA, /* the write at `tested_n` has a schema that is not applied yet */
  FILTERS_INVALID,      /* the schema refuses the filter of that write; sets *error */
};

/* Continues to test the filters against the bases of this attempt. */
enum filters_verdict transaction_test_filters(struct exchange *, struct transaction *, size_t *budget,
                                              struct error *);
/* Frees the evaluator, which points into a base. */
void transaction_end_filter_test(struct transaction *);

/* ---- transaction_ids.c ---- */

/* Numbers the posts that have no usable serial id. SERIAL_EXHAUSTED sets the operation's *position. */
enum serial_result transaction_number_posts(struct exchange *, struct transaction *, size_t *position,
                                            size_t *budget, struct error *);

/* ---- transaction_response.c ---- */

/* Adds the index of an invalid operation to its error, if the request is a transaction. */
void transaction_name_operation(const struct transaction *, size_t operation, struct error *);
enum api_action transaction_reject_operation(struct exchange *, const struct transaction *, size_t operation,
                                             struct error *);
/* Adds the path of the schema to the violation of a single write, if its document has the id "schema". */
void transaction_advise_schema_path(const struct exchange *, const struct operation *, struct error *);
/* Reports a failure. Unless `operation` is REFUSAL_NO_OPERATION, that is a 409 whose body includes the
 * operation's own error. */
enum api_action transaction_respond_failure(struct exchange *, size_t operation, const struct error *);
enum api_action transaction_respond_success(struct exchange *, const struct transaction *,
                                            const struct store_result *);
/* Reports a transaction that the store has refused. */
enum api_action transaction_respond_refused(struct exchange *, const struct transaction *,
                                            const struct store_result *);
/* Tells a client that has folded its writes which of their collections are tables. */
enum api_action transaction_respond_tables(struct exchange *, const struct transaction *);
/* Returns true for the replay of a success whose response should have a body. */
bool transaction_replay_has_body(const struct exchange *, const struct transaction *,
                                 const struct store_result *first);
/* Responds to such a replay in STAGE_REPLAYING, or returns API_SLEEPING. */
enum api_action transaction_replay_step(struct exchange *, const struct transaction *);
/* Responds to any other replay, or to a misused key. */
enum api_action transaction_replay_outcome(struct exchange *, const struct transaction *,
                                           struct store_result);

#endif

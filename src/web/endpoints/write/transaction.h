/* The state of a transaction, which these files share: transaction_request.c parses the operations,
 * transaction_ids.c numbers them, transactions.c runs them, and transaction_response.c answers. */
#ifndef CORACLE_ENDPOINTS_WRITE_TRANSACTION_H
#define CORACLE_ENDPOINTS_WRITE_TRANSACTION_H

#include "api/job.h"
#include "api/refusal.h"
#include "endpoints/integrity/integrity.h"
#include "endpoints/write/checks.h"
#include "endpoints/write/conformance.h"
#include "endpoints/write/document.h"
#include "endpoints/write/latches.h"
#include "endpoints/write/ordered_writes.h"
#include "endpoints/write/serial_ids.h"

enum { TRANSACTION_BUCKETS = 256 }; /* of the hash table that finds two writes to one document */

/* One write of a transaction. For a patch or ordered writes, the command has no body until they are applied.
 */
struct operation {
  size_t position;              /* among all operations of the request, checks included */
  struct command command;       /* points into the request text, `names`, `document`, `patched` and `draft` */
  struct bytes names;           /* the collection name followed by the id; owned */
  struct new_document document; /* the document of a put or post */
  struct serial_id serial_id;   /* of a post without an id */
  struct draft draft;
  uint16_t same_bucket; /* 1 + the index of the previous write in its bucket, or 0 */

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
};

enum transaction_stage {
  STAGE_PARSING,    /* reads the operations of a transaction */
  STAGE_BUILDING,   /* waits for its latches, and patches the newest versions of the documents */
  STAGE_PROPOSED,   /* waits for the outcome */
  STAGE_CONFIRMING, /* checks a refusal against the stored documents */
};

struct transaction {
  struct job job;
  enum transaction_stage stage;
  struct bytes text;           /* a copy of the request body; owned */
  bool is_transaction;         /* false for a single write or a drop, which is one operation */
  bool makes_attempts;         /* some write needs a base, or has ordered writes */
  bool is_folded;              /* see prefers_folded() */
  struct json_cursor left;     /* the operations that are not parsed yet */
  uint64_t began_ms;           /* when the request arrived */
  struct latches latches;      /* requested only in STAGE_BUILDING */
  size_t reserved_bytes;       /* expected size of the patched documents */
  unsigned attempts;           /* how often the job has had to start again */
  bool has_read;               /* a linearizable read has completed since the request arrived */
  uint64_t pending_index;      /* the newest pending write that the last attempt built on; 0 if none */
  bool has_bases;              /* an attempt is under way */
  size_t at;                   /* index of the operation being patched */
  bool is_patching;            /* that operation is begun */
  size_t validated_n;          /* number of writes that have passed their schemas in this attempt */
  size_t patched_bytes;        /* total size of the documents patched so far */
  struct patcher patcher;      /* applies the patch of operation `at` */
  struct write_replay *replay; /* applies its ordered writes; owned, or NULL */
  size_t completed_bytes;      /* total size of the documents that their schemas have changed */
  struct conformance conformance;
  struct refusal refusal;      /* set if the proposal is the record of a refusal */
  struct checks *checks;       /* owned; NULL if there are none */
  unsigned check_attempts;     /* how often writes under way have made the checks start again */
  bool awaits_index;           /* the checks start again when their indexes are built */
  uint64_t blocking_index;     /* the job starts again when this entry is applied */
  uint64_t blocking_order;     /* replica_proposal_order() when it found that entry */
  uint64_t behind_until_ms;    /* while the checks lag behind the log, the time to give up; otherwise 0 */
  size_t parsed_n;             /* number of writes and checks */
  size_t parsed_bytes;         /* the memory that the parsed writes own */
  struct integrity *integrity; /* owned; NULL until a write's collection has references */
  bool awaits_references;      /* the job waits after INTEGRITY_WAITS */
  struct replica *replica;     /* frees the view of an attempt; NULL if the node is shutting down */
  size_t operations_n, operations_max;
  struct operation *operations; /* the writes; owned; has room for operations_max */
  uint16_t buckets[];           /* only if is_transaction: 1 + the index of each bucket's last write, or 0 */
};

/* Runs a DELETE or a drop that references may refuse or extend. */
enum api_action transaction_begin_delete(struct exchange *, const struct command *);

/* ---- transaction_request.c ---- */

/* Finds the array of operations in a request's body. Returns false if it has rejected the request. */
bool transaction_find_operations(struct exchange *, struct slice text, struct slice *operations);
/* Parses the next operation from validated JSON, and adds it to the writes or the checks. */
bool transaction_read_operation(struct exchange *, struct transaction *, struct slice value, size_t *budget,
                                struct error *);
/* Adds an all-zero write. Earlier writes may move. */
struct operation *transaction_add_write(struct transaction *);

/* ---- transaction_ids.c ---- */

/* Numbers the posts that have no usable serial id. SERIAL_EXHAUSTED sets the operation's *position. */
enum serial_result transaction_number_posts(struct exchange *, struct transaction *, size_t *position,
                                            size_t *budget, struct error *);

/* ---- transaction_response.c ---- */

/* Adds the index of an invalid operation to its error, if the request is a transaction. */
void transaction_name_operation(const struct transaction *, size_t operation, struct error *);
enum api_action transaction_reject_operation(struct exchange *, const struct transaction *, size_t operation,
                                             struct error *);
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
/* Like replay_response_if_retry(). The store numbers only the writes, and the client all operations. */
bool transaction_replay_if_retry(struct exchange *, const struct transaction *, struct store_result);

#endif

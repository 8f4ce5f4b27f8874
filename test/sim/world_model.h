/* What a cluster's documents, idempotency keys and tokens must be, from its committed commands alone. See
 * world_model.c. */
#ifndef CORACLE_SIM_WORLD_MODEL_H
#define CORACLE_SIM_WORLD_MODEL_H

#include "base/bytes.h"
#include "coracle/raft.h"
#include "store/store.h"
#include "world_ledger.h"

struct world;

/* A document was written, and expires. */
struct model_expiring {
  size_t document; /* its number */
  uint64_t revision;
};

/* A committed entry has written or deleted a document. The slices are the model's. */
struct model_change {
  uint64_t index;
  struct slice collection, id;
  struct slice body; /* empty: it was deleted */
  bool expires;
  bool is_in_batch;
  enum origin_kind origin;
};

/* The unique index, as in store/unique.h. */
struct model_unique {
  char collection[COLLECTION_BYTES_MAX + 1], field[MEMBER_BYTES_MAX + 1];
  enum uniqueness enforced, checking;
  uint64_t since;                         /* index of the entry that began the check */
  char cursor[DOCUMENT_ID_BYTES_MAX + 1]; /* the last id that the check has passed */
  struct ledger history;                  /* of an index: the kind enforced after that entry, if any */
};

/* An unfinished change with an idempotency key (store/progress.h). */
struct model_progress {
  uint8_t request[COMMAND_DIGEST_BYTES];
  uint64_t revision, previous;
  size_t batch_n;
  bool has_failure; /* in its last batch */
};

/* All zero but for the queues: of a cluster in which nothing was committed. */
struct model {
  uint64_t applied;         /* index of the last entry that it has */
  enum command_type applying; /* the type of its command */
  enum origin_kind origin;    /* of that command */
  uint64_t change_id;         /* of that command */
  uint64_t last_command;      /* the index of the command before it */
  bool has_failure;           /* an operation of that command, a batch, has failed */
  struct queue progresses;    /* of struct model_progress */
  struct ledger progress_places; /* of a key's digest: where it stands in that queue, from 1 */
  struct queue documents;   /* of struct model_document, in the order of their first being */
  struct ledger places;     /* of a document's name: where it stands in that queue, from 1 */
  uint64_t documents_n;     /* those that exist */
  struct model_unique unique;
  struct queue keys;        /* of struct store_key, oldest first */
  struct ledger key_places; /* of a key's digest: where it stands in that queue, from 1 */
  struct ledger values;     /* of a document and the value that was written to it: the index of the command */
  struct ledger effects;    /* of an index: 1, if its command changed something */
  size_t forgotten_keys_n;  /* the first of the queue, which `key_places` gives as 0 */
  size_t forgotten_progresses_n; /* the progresses that have gone with those keys */
  size_t compared_keys_n;   /* of the queue */
  uint64_t expiring_n;      /* documents that are there, and expire */
  uint64_t expired_n;       /* that did */
  uint64_t expiring_since_us; /* when the first one was written, in the world's time; 0: none was */
  struct queue expiring; /* of struct model_expiring: all that were written, until the reader takes them */
  struct queue
      touched; /* of size_t: documents that changed since a store was last compared, by their places */
  size_t touched_before_n; /* of those, before the last entry */
  struct queue references; /* of size_t: the places of the documents that declare references */
};

void model_init(struct model *);
void model_close(struct model *);
/* The next committed entry. */
void model_apply(struct world *, struct model *, const struct coracle_raft_entry *);
/* That node's store has applied as much as the model. */
void model_compare(struct world *, int node, struct model *, const struct store *);
/* The command of that index changed something. */
bool model_took_effect(const struct model *, uint64_t index);

/* Gets the last change of the document with that number, from 0 on. Returns false if there are not that many.
 */
bool model_last_change(const struct model *, size_t number, struct model_change *);

/* Returns an empty slice if the document does not exist. */
struct slice model_body(const struct model *, struct slice collection, struct slice id);
/* Returns the counter of a collection's serial ids, or 0 if it has none. */
uint64_t model_counter(const struct model *, struct slice collection);

/* world_references.c: fails if the last entry has left an orphan under a verified reference */
void model_references_check(struct world *, const struct model *);

/* world_unique.c */
/* Returns true if write `i` of n that take effect together would repeat a value. */
bool model_unique_rejects(const struct model *, const struct command *writes, size_t n, size_t i);
/* Applies a command that declares, checks or removes an index. */
void model_unique_apply(struct world *, struct model *, const struct command *);
void model_unique_compare(struct world *, int node, const struct model *, const struct store *);

/* A document as it was at some revision. */
struct model_look {
  struct slice collection, id; /* the model's */
  uint64_t revision;           /* its own; 0: it did not exist */
  uint64_t hash, value;        /* of its body */
  struct slice token;          /* the record of a token; the model's; empty: it is none */
};
/* The document of that number, from 0 on, after the command of that index, which the model has. False: there
 * are not that many. */
bool model_document_at(const struct model *, size_t number, uint64_t index, struct model_look *);
uint64_t model_body_hash(struct slice body);
/* world_note_asked() gets this in place of the hash of a body when a request makes a token that expires. */
uint64_t model_token_value(const uint8_t *hash);

#endif

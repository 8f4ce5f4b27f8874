/* Predicts what the leader's pending commands, those proposed but not applied yet, will do to each document.
 *
 * A patch builds on the predicted version, on condition of its revision, so it need not wait for the write
 * before it. A wrong prediction is safe: the revision never appears, and the patch is computed again.
 *
 * Commands are added in log order, and only when somebody asks for a document. So plain writes cost nothing
 * here as long as nobody patches. */
#ifndef CORACLE_REPLICA_PENDING_H
#define CORACLE_REPLICA_PENDING_H

#include "base/hash_table.h"
#include "coracle/raft.h"
#include "store/store.h"

/* A document as it is in the store, or as a pending command will leave it. */
struct document_version {
  uint64_t revision; /* 0 if the document is missing */
  struct slice body; /* points into `record` or `entry` */
  bool expires;      /* the document may have a time to live */
  bool is_pending;   /* the version is a prediction, so no client may learn of it */
  bool is_in_batch;  /* a batch may write one id twice, so `revision` does not identify `body` */
  size_t patches_n, patches_bytes;  /* the document's pending writes with COMMAND_IF_BASE */
  struct store_record *record;      /* the stored document; NULL if it is missing or pending */
  struct coracle_raft_entry *entry; /* the pending command that holds `body`, or NULL */
};

/* A version is borrowed until the replica's next step, unless the caller takes a reference. */
struct document_version document_version_of_record(struct store_record *);
void document_version_ref(const struct document_version *);
void document_version_unref(struct document_version *); /* leaves it all zero */

struct pending {
  uint8_t hash_key[STORE_HASH_KEY_BYTES];
  struct queue commands;       /* of struct pending_command, in log order */
  struct queue writes;         /* of struct pending_write, in log order */
  struct hash_table documents; /* links to struct pending_document, which it owns */
  size_t drops_n;              /* number of writes that drop a collection */
};

void pending_init(struct pending *, const uint8_t hash_key[STORE_HASH_KEY_BYTES]);
/* Forgets all commands, and frees the memory. The struct can be used again. */
void pending_clear(struct pending *);
/* Adds the next command, whose index is set. The entry must live until it is applied or cleared. */
void pending_add(struct pending *, const struct store *, struct coracle_raft_entry *);
/* Removes the oldest command, if there is one. If its outcome was not as predicted, all are forgotten. */
void pending_remove_applied(struct pending *, const struct store_result *);
struct document_version pending_find(const struct pending *, const struct store *, struct slice collection,
                                     struct slice id);

/* Moves a command that is not in the log yet `by` indexes back, as well as its bases from index `first` on.
 */
void pending_move_entry(struct coracle_raft_entry *, uint64_t first, uint64_t by);

#endif

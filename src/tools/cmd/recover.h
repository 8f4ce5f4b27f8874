/* `coracle recover` makes a node whose cluster has lost its majority the only voter of a new cluster.
 *
 * The new cluster looks as if the node had led the next term alone: every log entry counts as committed, a
 * final entry makes this node the only member, and one snapshot holds the result. Documents keep their
 * revisions, and idempotency keys are kept. The cluster and the node get new ids, because other nodes may
 * still rely on votes and acknowledgements given under the old ones. disk_replace() swaps the directory's
 * contents atomically. New revisions begin far beyond the old ones, and the new cluster remembers the old
 * one, in order to fence it (node/fencing.c).
 *
 * The command can also go back to an earlier revision, for example to undo a dropped collection. And it can
 * create the new cluster in another directory, which leaves the old directory and its cluster untouched. */
#ifndef CORACLE_CMD_RECOVER_H
#define CORACLE_CMD_RECOVER_H

#include "base/fence.h"
#include "base/recovery.h"
#include "offline/offline.h"

struct recover_options {
  const char *path;
  const char *until; /* the revision or time to recover; NULL means the newest revision */
  const char *into;  /* the directory for the new cluster; NULL replaces the contents of `path` */
  bool fence;        /* with `into`: the new cluster fences the old one */
  bool unfence;      /* recover nothing, and let a fenced node start again */
  bool yes;          /* do not ask for confirmation */
};

/* This summary lists the data that a recovery would keep and lose. The user sees it before confirming. */
struct recovery {
  uint64_t id;
  uint8_t cluster[CLUSTER_ID_BYTES];
  uint64_t term;
  uint64_t last_index, snapshot_index;
  uint64_t last_term;        /* of the entry at last_index */
  uint64_t lost_index;       /* of the last entry that the log had, and lacks; 0: none */
  bool has_damaged_snapshot; /* the history stands in for it */
  struct fence_record fence; /* of the old cluster */
  uint64_t until;            /* the revision to recover; equals last_index if nothing is rolled back */
  uint64_t documents, document_bytes, keys, revision;
  bool has_serial_ids;
  uint64_t corrupt; /* the number of documents that are not valid JSON */
  char first_corrupt[STATE_NAME_BYTES_MAX];
  struct store_rights rights;
  bool reverts_rights;            /* tokens or rights were changed after `until` */
  struct differences differences; /* the changes to documents between `until` and last_index */
  struct coracle_raft_configuration configuration; /* the latest membership in the node's log */
  char cut[sizeof((struct disk_found *)0)->cut];
  char loss[sizeof((struct disk_found *)0)->loss];
};

struct recovery_request {
  uint64_t until;           /* the revision to recover; UINT64_MAX means the newest */
  bool in_use;              /* a running node is using the directory, so a failed read is retried */
  bool uses_new_directory;  /* the new cluster is created elsewhere, and the old directory is only read */
  bool fences;              /* the new cluster stops the old one if that comes back */
  const struct files *into; /* the empty new directory; only recovery_execute() needs it */
};

/* The newly generated values that distinguish the recovered node and cluster from the old ones. */
struct recovered_node_identity {
  uint64_t id; /* the node's new id; never zero */
  uint8_t cluster[CLUSTER_ID_BYTES];
  uint64_t start_min; /* minimum for the number that grows with each node start: the Unix time in ms */
  uint64_t salt_seed;
};

/* Reads the directory and fills in *recovery, changing nothing. `key` seeds the store's hash function. Fails
 * like disk_read(), or with CORACLE_ENOTFOUND if there is nothing to recover or no such revision. */
MUST_CHECK int recovery_plan(const struct files *, const struct recovery_request *,
                             const uint8_t key[STORE_HASH_KEY_BYTES], struct recovery *, struct disk_fault *);
/* Reads the directory again, performs the recovery, and verifies the result by opening it. After a crash at
 * any point, the directory has either its old or its new contents; a new directory may be incomplete. Fails
 * like recovery_plan(), or with CORACLE_EFULL, in which case nothing has changed. */
MUST_CHECK int recovery_execute(const struct files *, const struct recovery_request *,
                                const struct recovered_node_identity *,
                                const uint8_t key[STORE_HASH_KEY_BYTES], struct disk_fault *);
/* Appends the description of the recovery that the user is asked to confirm. */
void recovery_append_description(const struct recover_options *, const struct recovery *, struct bytes *out);

#endif

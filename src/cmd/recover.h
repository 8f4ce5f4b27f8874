/* `coracle recover` makes a node that has lost the majority of its cluster the only voter of a new cluster,
 * with all that it has.
 *
 * The new cluster's state is as if the node had led the next term alone: every entry of its log counts as
 * committed, the last of them is a configuration of this one member, and all of it is in one snapshot.
 * Documents keep their revisions, and idempotency keys are remembered. Cluster and node get new ids: other
 * nodes may know the old ones, and may count on promises made under them. disk_replace() puts all of it in
 * place at one stroke.
 *
 * It can also restore the documents as of an earlier revision, when somebody has dropped a collection that
 * was needed; and it can make the new cluster in another directory, so that the old one, and its cluster, are
 * not touched. */
#ifndef CORACLE_CMD_RECOVER_H
#define CORACLE_CMD_RECOVER_H

#include "offline/offline.h"

struct recover_options {
  const char *path;
  uint64_t until;   /* the documents as of this revision; UINT64_MAX: the newest */
  const char *into; /* the directory to be made for the new cluster; NULL: it takes the place of the old */
  bool yes;         /* do not ask */
  bool (*name_member)(const struct coracle_raft_member *, struct bytes *name); /* as above */
  rights_reader *read_rights;                                                  /* likewise */
};

/* The data that a node can continue with. */
struct recovery {
  uint64_t id;
  uint8_t cluster[CLUSTER_ID_BYTES];
  uint64_t term;
  uint64_t last_index, snapshot_index;
  uint64_t until; /* the revision it goes back to; last_index: it does not */
  uint64_t documents, document_bytes, keys, revision;
  uint64_t spoilt; /* of the documents: state_spoilt() */
  char first_spoilt[STATE_NAME_BYTES_MAX];
  struct store_rights rights;
  bool rights_go_back;                             /* they were changed after `until` */
  struct differences differences;                  /* between `until` and last_index */
  struct coracle_raft_configuration configuration; /* the latest in its log */
  char cut[sizeof((struct disk_found *)0)->cut];
};

struct recovery_wish {
  uint64_t until; /* as in struct recover_options */
  bool in_use;    /* a node is writing there: what seems damaged is looked at again */
  bool apart;     /* the new cluster is made elsewhere: this directory is only read, and may be in use */
  const struct files *into;   /* apart, to carry it out: an empty directory */
  rights_reader *read_rights; /* may be NULL */
};

/* Random ids for the new cluster. */
struct recovery_identity {
  uint64_t id; /* not zero */
  uint8_t cluster[CLUSTER_ID_BYTES];
  uint64_t start_min; /* as in struct disk_options */
  uint64_t salt_seed;
};

/* Finds out what there is, and changes nothing. CORACLE_ENOTFOUND: there is nothing to recover, or not that
 * revision, and the fault says why; else as disk_read(). `key`: random bytes. */
MUST_CHECK int recovery_look(const struct files *, const struct recovery_wish *,
                             const uint8_t key[STORE_HASH_KEY_BYTES], struct recovery *, struct disk_fault *);
/* Finds it out again and does it; then opens the directory, as a start would. After a crash at any moment the
 * directory holds its old content, or the new one; one that is made holds nothing, a part, or all. Errors as
 * recovery_look(), and CORACLE_EFULL: nothing has changed. */
MUST_CHECK int recovery_carry_out(const struct files *, const struct recovery_wish *,
                                  const struct recovery_identity *, const uint8_t key[STORE_HASH_KEY_BYTES],
                                  struct disk_fault *);
/* Appends the text that stands before the question whether to go on. */
void recovery_text(const struct recover_options *, const struct recovery *, struct bytes *out);

#endif

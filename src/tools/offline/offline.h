/* Reads a data directory from outside, without running a node. Nothing here changes a file.
 *
 *   scan.c   checks every file of a data directory separately
 *   state.c  rebuilds the documents of a data directory, and compares two revisions of them
 *
 * past.h reaches further back, into the node's history. */
#ifndef CORACLE_OFFLINE_OFFLINE_H
#define CORACLE_OFFLINE_OFFLINE_H

#include "disk/history.h"
#include "store/command.h"
#include "store/store.h"
#include "store/view.h"

/* A summary of the access rights in a store. */
struct store_rights {
  uint64_t tokens_n; /* the number of names that have a token */
  const char *
      anyone; /* the right of requests without a token, such as "read"; NULL if the store defines no rights */
  bool is_default; /* `anyone` is not stored, and holds only at an open node */
};

/* ---- state.c ---- */

/* Decodes a snapshot into a new store, which the caller frees. `name` is the snapshot's file name, for error
 * messages. Fails with CORACLE_EDAMAGED or CORACLE_EIO. */
MUST_CHECK int state_read_image(struct snapshot_reader *, const char *name,
                                const uint8_t key[STORE_HASH_KEY_BYTES], struct store **,
                                struct disk_fault *);

enum { STATE_NAME_BYTES_MAX = COLLECTION_BYTES_MAX + 1 + DOCUMENT_ID_BYTES_MAX + 1 };
/* Counts the documents that are not valid JSON, and writes "collection/id" of the first one to `first`.
 * Clients cannot store such documents, but a bug in version 0.1.0 could overwrite them in memory. `key` is a
 * random hash key. */
uint64_t state_count_corrupt(const struct store_view *, const uint8_t key[STORE_HASH_KEY_BYTES],
                             char first[STATE_NAME_BYTES_MAX]);

/* Returns NULL if this version can apply the log entry, or else a text that says why it cannot. */
const char *state_entry_error(uint8_t entry_type, const void *data, size_t n);

/* Returns the oldest revision that the directory can rebuild: 1 if it has the whole log, or else the
 * snapshot's index. */
uint64_t state_first_revision(const struct disk_found *);
/* Returns the term of the entry at last_index. This term tells which of two logs is newer. The node's current
 * term does not, since a vote raises it without adding an entry. */
uint64_t state_last_term(const struct disk_found *);
/* Builds the store as of the log index `until`, from the snapshot and the entries after it, committed or not.
 * `until` is at least state_first_revision(); UINT64_MAX means the whole log. */
MUST_CHECK int state_build(const struct disk_found *, uint64_t until, const uint8_t key[STORE_HASH_KEY_BYTES],
                           struct store **, struct disk_fault *);
/* Applies the log entries after index `after`, up to and including `until`, to the store. */
MUST_CHECK int state_replay(const struct disk_found *, struct store *, uint64_t after, uint64_t until,
                            struct disk_fault *);

enum { DIFFERENCES_MAX = 20 }; /* the most collections that are listed by name */

struct difference {
  char collection[COLLECTION_BYTES_MAX + 1];
  uint64_t deleted; /* documents that only the older state has */
  uint64_t changed; /* documents that both states have, with different revisions */
  uint64_t created; /* documents that only the newer state has */
};

struct differences {
  struct difference all[DIFFERENCES_MAX]; /* sorted by collection name */
  size_t n;
  uint64_t others_n; /* the number of changed collections that did not fit into `all` */
};

void differences_find(const struct store_view *older, const struct store_view *newer, struct differences *);

/* Summarises the store's access rights. */
struct store_rights state_rights(const struct store *);
/* Appends the summary as text, such as "2; requests without a token may read". rights->anyone must not be
 * NULL. */
void state_rights_text(const struct store_rights *rights, struct bytes *out);

/* ---- scan.c ---- */

struct scanned_segment {
  char name[FILES_NAME_BYTES_MAX];
  struct segment_scan scan;
  uint64_t entries_n, first_index, last_index, first_term,
      last_term; /* these five describe the entries in valid frames, including entries that were truncated
                    later */
  uint64_t truncates_n; /* the number of TRUNCATE records */
  bool left_over;       /* the file belongs to another generation of the directory, and is unused */
  bool damaged;
};

struct scanned_snapshot {
  char name[FILES_NAME_BYTES_MAX];
  uint64_t file_bytes;
  bool left_over; /* the file belongs to another generation of the directory, and is unused */
  bool damaged;
  bool header_good; /* the header is valid, and `snapshot` is set */
  struct coracle_raft_snapshot snapshot;
  bool image_good;  /* the content is valid, and the fields below are set */
  uint64_t corrupt; /* the number of documents that are not valid JSON */
  char first_corrupt[STATE_NAME_BYTES_MAX];
  uint64_t documents, document_bytes, keys, indexes, unique_indexes, schemas, searches, expiring, revision;
  uint64_t referring_collections;
  struct state_hash state_hash;
};

struct scanned_other {
  char name[FILES_NAME_BYTES_MAX];
  uint64_t bytes;
  const char *description; /* what the file is; a static text */
};

struct directory_report {
  struct meta_file metas[2];
  bool meta_known;
  struct meta meta; /* the newest meta record; valid if meta_known */

  struct scanned_segment *segments; /* sorted by segment number */
  size_t segments_n, segments_capacity;
  struct scanned_snapshot *snapshots; /* sorted by log index */
  size_t snapshots_n, snapshots_capacity;
  struct scanned_other *others; /* temporary files, leftovers, and foreign files */
  size_t others_n, others_capacity;
  struct history *history; /* owned; NULL: the meta files or the folders cannot be read */
  uint64_t files_n, bytes; /* the number of all files, and their total size */

  char **damage; /* a message for each piece of damage; owned */
  size_t damage_n, damage_capacity;

  int start_error; /* the error with which a node would fail to start here, or 0 */
  struct disk_fault start_fault;
  struct disk_found start;
  struct store_rights rights; /* the access rights with which the node would start */
};

/* Checks each file separately, so that damage in one does not hide the others, and then reads the directory
 * as a starting node would. `key` is a random hash key. Fails with CORACLE_EIO only if the directory cannot
 * be listed. */
MUST_CHECK int directory_scan(const struct files *, const uint8_t key[STORE_HASH_KEY_BYTES],
                              struct directory_report **, struct disk_fault *);
void directory_report_free(struct directory_report *); /* accepts NULL */

#endif

/* Reads a data directory from outside, without running a node. Nothing here changes a file.
 *
 *   scan.c   checks every file of a data directory separately
 *   state.c  rebuilds the documents of a data directory, and compares two revisions of them */
#ifndef CORACLE_OFFLINE_OFFLINE_H
#define CORACLE_OFFLINE_OFFLINE_H

#include "disk/format.h"
#include "store/command.h"
#include "store/store.h"
#include "store/view.h"

/* The rights that a store holds. */
struct store_rights {
  uint64_t tokens_n;  /* names with a token */
  const char *anyone; /* what may be done without one: "nothing", "watch", "read", "write" or "manage"; NULL:
                         the store has no rights, or nobody can read them here */
};
/* The api room knows how they are stored. */
typedef struct store_rights rights_reader(const struct store *);

/* ---- state.c ---- */

/* Reads an image from its beginning into a new store, the caller's. `name`: of its file. CORACLE_EDAMAGED,
 * CORACLE_EIO. */
MUST_CHECK int state_read_image(struct snapshot_reader *, const char *name,
                                const uint8_t key[STORE_HASH_KEY_BYTES], struct store **,
                                struct disk_fault *);

enum { STATE_NAME_BYTES_MAX = COLLECTION_BYTES_MAX + 1 + DOCUMENT_ID_BYTES_MAX + 1 };
/* Counts documents that are no JSON, and names the first of them, as "collection/id". No client can have
 * written them so: version 0.1.0 could overwrite documents in its memory with other bytes. `key`: random
 * bytes. */
uint64_t state_spoilt(const struct store_view *, const uint8_t key[STORE_HASH_KEY_BYTES],
                      char first[STATE_NAME_BYTES_MAX]);

/* Tells whether a node of this version can apply the entry: NULL, or what is wrong with it. */
const char *state_refuses(uint8_t entry_type, const void *data, size_t n);

/* The oldest revision that can still be built from what was found: the image's, or the very first. */
uint64_t state_first(const struct disk_found *);
/* Builds the documents as of the entry `until`, no older than state_first(): the image, and every entry of
 * the log behind it, committed or not. UINT64_MAX: everything that was found. */
MUST_CHECK int state_build(const struct disk_found *, uint64_t until, const uint8_t key[STORE_HASH_KEY_BYTES],
                           struct store **, struct disk_fault *);
/* Applies the entries after `after`, which the store has, up to `until`. */
MUST_CHECK int state_go_on(const struct disk_found *, struct store *, uint64_t after, uint64_t until,
                           struct disk_fault *);

enum { DIFFERENCES_MAX = 20 }; /* collections that are listed */

struct difference {
  char collection[COLLECTION_BYTES_MAX + 1];
  uint64_t deleted; /* documents that only the older state has */
  uint64_t changed; /* documents of both, of a later revision in the newer one */
  uint64_t created; /* documents that only the newer state has */
};

struct differences {
  struct difference all[DIFFERENCES_MAX]; /* in the order of their names */
  size_t n;
  uint64_t others_n; /* further collections with differences */
};

void differences_find(const struct store_view *older, const struct store_view *newer, struct differences *);

/* `reader`: may be NULL. */
struct store_rights state_rights(const struct store *, rights_reader *reader);
/* Appends "2; anyone may do nothing, so the cluster is closed". `rights->anyone` is not NULL. */
void state_rights_text(const struct store_rights *rights, struct bytes *out);

/* ---- scan.c ---- */

struct scanned_segment {
  char name[FILES_NAME_BYTES_MAX];
  struct segment_scan scan;
  uint64_t entries_n, first_index, last_index, first_term,
      last_term;        /* of its good frames, truncated ones too */
  uint64_t truncates_n; /* TRUNCATE records */
  bool left_over;       /* of a generation that is not in force */
  bool damaged;
};

struct scanned_snapshot {
  char name[FILES_NAME_BYTES_MAX];
  uint64_t file_bytes;
  bool left_over; /* of a generation that is not in force */
  bool damaged;
  bool header_good; /* then: */
  struct coracle_raft_snapshot snapshot;
  bool image_good; /* then: */
  uint64_t spoilt; /* documents that are no JSON: state_spoilt() */
  char first_spoilt[STATE_NAME_BYTES_MAX];
  uint64_t documents, document_bytes, keys, indexes, expiring, revision;
  struct state_hash state_hash;
};

struct scanned_other {
  char name[FILES_NAME_BYTES_MAX];
  uint64_t bytes;
  const char *what;
};

struct directory_report {
  struct meta_file metas[2];
  bool meta_known;
  struct meta meta; /* the newest record, if it is known */

  struct scanned_segment *segments; /* in the order of their numbers */
  size_t segments_n;
  struct scanned_snapshot *snapshots; /* in the order of their indexes */
  size_t snapshots_n;
  struct scanned_other *others; /* temporary files, leftovers, and foreign files */
  size_t others_n;
  uint64_t files_n, bytes; /* of all files */

  char **damage; /* sentences */
  size_t damage_n;

  int start_error; /* of a start on this directory; 0: it would continue with `start` */
  struct disk_fault start_fault;
  struct disk_found start;
  struct store_rights rights; /* with which it would start */
};

/* Reads the whole directory, as far as it can be read: every file by itself, so that damage in one does not
 * hide the others, and then as a start would. Changes nothing. `key`: random bytes. CORACLE_EIO, with the
 * fault, when the directory cannot even be listed. */
MUST_CHECK int directory_scan(const struct files *, const uint8_t key[STORE_HASH_KEY_BYTES], rights_reader *,
                              struct directory_report **, struct disk_fault *);
void directory_report_free(struct directory_report *); /* NULL is fine */

#endif

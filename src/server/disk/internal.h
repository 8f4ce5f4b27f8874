/* The files of this module share this header.
 *
 *   disk.c      the writer: batches to files, in order
 *   start.c     what a start finds in the directory, checks, and mends
 *   log.c       batches, and the log: appending, and removing segments
 *   log_read.c  the log: reading segments, and what they tell at a start
 *   log_load.c  the log: reading entries back while the node runs
 *   meta.c      the small files: identity, term and vote; commit index; acknowledged entry
 *   snapshot.c  the snapshot file
 *   history_*.c the history: keeping it; when to note the time, and the notes' files; reading all of it, or
 * one entry scrub/      reading the files again while the node runs, and repairing them files.c     the
 * system's calls, and operations that say what went wrong data_dir.c  the lock, and the owner of a directory
 *   secret.c    the file with the cluster's secret */
#ifndef CORACLE_DISK_INTERNAL_H
#define CORACLE_DISK_INTERNAL_H

#include "base/bytes.h"
#include "base/codec.h"
#include "base/random.h"
#include "disk/history.h"
#include "disk/scrub.h"

#define LOCK_NAME "lock"
#define LOG_FOLDER "log"
#define SNAPSHOT_FOLDER "snapshot"
#define SNAPSHOT_INCOMING SNAPSHOT_FOLDER "/incoming" /* a snapshot that is being written */

/* The end of a fault: the remedy for damage. */
#define IO_REMEDY                                                                                            \
  "if the other nodes are running, empty this data directory, so that this node rejoins as a new member "    \
  "and copies their data. Otherwise start them, or restore a backup to a node with an empty data directory"

/* ---- files.c ----
 *
 * These operations give CORACLE_... codes, and a fault that names the file. Room is missing (CORACLE_EFULL)
 * only where a write, a rename or an allocation says so. A sync that says so is a failed sync, CORACLE_EIO:
 * nobody knows what it left behind. */

/* CORACLE_EDAMAGED, of a file in which something is `wrong`, a clause. */
int io_damaged(const char *name, uint64_t offset, const char *wrong, struct disk_fault *);
/* "cannot DOING NAME: " and the meaning of the negative errno value; CORACLE_EFULL when that is a full disk,
 * else CORACLE_EIO. */
MUST_CHECK int disk_fault_system(struct disk_fault *, int error, const char *doing, const char *name);
/* Opens a file that exists. CORACLE_ENOTFOUND; CORACLE_EDAMAGED when it is no regular file. */
MUST_CHECK int io_open(const struct files *, const char *name, enum files_mode, int *file,
                       struct disk_fault *);
/* Makes a new file, in place of any other of that name. CORACLE_EFULL. */
MUST_CHECK int io_create(const struct files *, const char *name, int *file, struct disk_fault *);
MUST_CHECK int io_size(const struct files *, int file, const char *name, uint64_t *bytes,
                       struct disk_fault *);
/* *got: fewer than n only at the end of the file. */
MUST_CHECK int io_read(const struct files *, int file, const char *name, uint64_t offset, void *data,
                       size_t n, size_t *got, struct disk_fault *);
/* Reads up to n_max bytes of the file. CORACLE_ENOTFOUND, CORACLE_EDAMAGED (no regular file), CORACLE_EIO. */
MUST_CHECK int io_read_file(const struct files *, const char *name, uint8_t *content, size_t n_max, size_t *n,
                            struct disk_fault *);
uint64_t io_size_of(const struct files *, const char *name); /* at least 1; 0 if it cannot be opened */
/* Returns a copy of the table whose reads pass the page cache. */
struct files io_uncached(const struct files *);
bool io_is_missing(const struct files *, const char *name);
/* Returns true if the file is missing, but the lock's file is not. Only then may the file be made again: a
 * directory that somebody is emptying must end up empty, or its node could not start as a new one. */
bool io_was_deleted_alone(const struct files *, const char *name);
MUST_CHECK int io_write(const struct files *, int file, const char *name, uint64_t offset, const void *data,
                        size_t n, struct disk_fault *);
MUST_CHECK int io_sync(const struct files *, int file, const char *name, struct disk_fault *);
MUST_CHECK int io_rename(const struct files *, const char *from, const char *to, struct disk_fault *);
/* 0 also when there is no such file. */
MUST_CHECK int io_remove(const struct files *, const char *name, struct disk_fault *);
MUST_CHECK int io_sync_directory(const struct files *, const char *name, struct disk_fault *);
/* Replaces a file at the top of the data directory, atomically and durably. */
MUST_CHECK int io_install(const struct files *, const char *temporary, const char *name, struct slice content,
                          struct disk_fault *);

/* Segments and snapshots have numbers for names: 16 lower-case hexadecimal digits, and not 0. */
void numbered_name(const char *folder, uint64_t number, char name[FILES_NAME_BYTES_MAX]);
/* Lists the numbers in a folder, ascending; *numbers freed with free(). A folder that does not exist has
 * none. Beside them there may be a file called `other`, and names that systems leave. Any further name is
 * CORACLE_EDAMAGED, and the fault says what it `is`, a clause (NULL: it is passed over). CORACLE_EIO. */
MUST_CHECK int numbered_list(const struct files *, const char *folder, const char *other, const char *is,
                             uint64_t **numbers, size_t *n, struct disk_fault *);

/* The same for numbers that are followed by `suffix`. All other names are passed over. */
MUST_CHECK int suffixed_list(const struct files *, const char *folder, const char *suffix, uint64_t **numbers,
                             size_t *n, struct disk_fault *);
/* The same for numbers that follow `prefix`. */
MUST_CHECK int prefixed_list(const struct files *, const char *folder, const char *prefix, uint64_t **numbers,
                             size_t *n, struct disk_fault *);

/* Appends the path of each hidden file in the data directory that may be a deleted file or a copy of one,
 * with commas between. A folder that cannot be listed is named itself. */
void hidden_copies_list(const struct files *, struct bytes *paths);

/* memcmp() looks at many bytes at once: if each byte is as the one before it, all are as the first. */
static inline bool is_all_zero(const uint8_t *data, size_t n) {
  return n == 0 || (data[0] == 0 && memcmp(data, data + 1, n - 1) == 0);
}

/* Removes the item at that place, and keeps the order of the others. */
static inline void queue_remove(struct queue *q, size_t i) {
  for (; i + 1 < q->n; i++) memcpy(queue_at(q, i), queue_at(q, i + 1), q->item_bytes);
  queue_pop_last(q);
}

/* ---- data_dir.c ---- */

/* mkdir(2) with mode 0700 for the first n bytes of the path, and for every missing parent; 0 or -1 with
 * errno. A name that exists is not looked at: opening the directory tells whether it is one. The new names
 * are synced, and so is the last one, which somebody may have made a moment ago. */
MUST_CHECK int make_directories(const char *path, size_t n);

/* ---- meta.c ---- */

extern const char stamp_meta[4], stamp_segment[4], stamp_snapshot[4], stamp_commit[4], stamp_acknowledged[4];

void stamp_put(struct bytes *, const char kind[4], const struct stamp *);
/* CORACLE_EMALFORMED when it is not of that kind; CORACLE_ELIMIT when a newer version wrote it (the fault
 * says which). The caller has verified a checksum over it, or does so before believing it. */
MUST_CHECK int stamp_get(struct reader *, const char kind[4], const char *name, struct stamp *,
                         struct disk_fault *);
bool stamp_equal(const struct stamp *, const struct stamp *);

void meta_encode(const struct meta *, uint8_t record[META_RECORD_BYTES]);
/* CORACLE_EMALFORMED, or CORACLE_ELIMIT for a newer version's, with the fault. */
MUST_CHECK int meta_decode(const uint8_t record[META_RECORD_BYTES], const char *name, struct meta *,
                           struct disk_fault *);
/* Writes the record that was read again, where it is, before anything relies on it. Then it is durable, and
 * both its copies are good. CORACLE_EFULL, CORACLE_EIO. */
MUST_CHECK int meta_mend(const struct files *, const struct meta *, struct disk_fault *);
/* Makes both files, durably, of sequence 1 (meta->sequence is set), in place of leftovers of an earlier
 * attempt. CORACLE_EFULL, CORACLE_EIO. */
MUST_CHECK int meta_make(const struct files *, struct meta *, struct disk_fault *);
/* Writes meta with the next sequence (which it sets) to the file whose turn it is, and syncs. CORACLE_EFULL:
 * there is no room, and the record before still counts, or this one does. Only this one may be written then,
 * with the same call again: two records of one sequence would be damage. CORACLE_EIO. */
MUST_CHECK int meta_write(const struct files *, struct meta *, struct disk_fault *);
/* Checks one of the files, after `newest` was written. CORACLE_EDAMAGED; errors of meta_look(). */
MUST_CHECK int meta_check(const struct files *, const struct meta *newest, int file, struct disk_fault *);
/* Writes one of the files again, durably. After an error, the fault says whether it may be repeated. */
MUST_CHECK int meta_repair(const struct files *, const struct meta *newest, int file, struct disk_fault *);

/* The files `commit` and `acknowledged` each hold one position in the log, behind a stamp. */
enum { POSITION_FILE_BYTES = STAMP_BYTES + 24 };
#define COMMIT_NAME "commit"
#define ACKNOWLEDGED_NAME "acknowledged"
void position_put(struct bytes *, const char kind[4], const struct stamp *, struct coracle_raft_position);
/* CORACLE_EDAMAGED, CORACLE_ELIMIT (a newer version). */
MUST_CHECK int position_get(const uint8_t *content, size_t n, const char kind[4], const char *name,
                            struct stamp *, struct coracle_raft_position *, struct disk_fault *);

/* ---- log.c, log_read.c, log_load.c ----
 *
 * The write-ahead log: segments `log/NNNNNNNNNNNNNNNN`, the newest of which is written to, and `log/spare`, a
 * segment made in advance. A segment gets its name when its header is durable, so one with a bad header is
 * damaged. The segment before was synced with every frame, so it is complete. When there is no room for the
 * spare, the log is about to be full: the rest of the newest segment is for records that are under way. Where
 * the file system copies on write (btrfs) that takes room too, and gets the spare's. */

#define LOG_SPARE_NAME "spare" /* in LOG_FOLDER */
#define LOG_SPARE LOG_FOLDER "/" LOG_SPARE_NAME

enum {
  SEGMENT_HEADER_BYTES = 96,
  SEGMENT_FRAMES_OFFSET = 512,
  SEGMENT_BYTES_MAX = 1024 * 1024 * 1024,
  FRAME_HEADER_BYTES = 40,
  FRAME_END_BYTES = 8,
  FRAME_ALIGNMENT = 8,
  FRAME_RECORDS_BYTES_MAX = 8 * 1024 * 1024, /* of one frame; an entry always fits */
  FRAME_COPIED_BYTES_MAX = 512 * 1024,       /* a frame with more bytes of records takes several writes */
};
extern const uint8_t frame_magic[4], frame_end_mark[FRAME_END_BYTES];

void log_record_put(struct bytes *, const struct log_record *);
/* Decodes the next of a frame's records, its data in place. False: there is none, or it cannot be decoded. */
bool log_record_get(struct reader *, struct log_record *);
void segment_header_put(struct bytes *, struct segment_header *); /* sets header->checksum */
/* Makes a frame of the records: `frame` is set to its bytes, up to the next multiple of 8. Returns its header
 * checksum: the next frame's chain. */
uint64_t frame_put(struct bytes *frame, const struct segment_header *, uint64_t chain, uint64_t offset,
                   const void *records, size_t n);
uint64_t frame_bytes(size_t records_n); /* of a frame of so many bytes of records, padding included */

struct frame_header {
  uint32_t n, zero_sectors;
  uint64_t chain, records_checksum, checksum;
};
/* Tells whether these bytes are a header that names this offset as its own. */
bool frame_header_get(const uint8_t at[FRAME_HEADER_BYTES], uint64_t offset, uint64_t seed,
                      struct frame_header *);

/* Reads only the header of a segment. *good is false, with a fault, where it is damaged. Errors as
 * segment_read(). */
MUST_CHECK int segment_read_header(const struct files *, const char *name, struct segment_header *,
                                   bool *good, struct disk_fault *);

/* Reads the frame at that offset of an open segment, and checks it. *records is set to its records, which lie
 * in `frame`: none where the segment has no more frames. CORACLE_EIO; CORACLE_EDAMAGED, without a fault. */
MUST_CHECK int segment_read_frame(const struct files *, int file, const char *name, uint64_t seed,
                                  uint64_t offset, struct bytes *frame, struct slice *records,
                                  struct disk_fault *);

struct log_options {
  struct stamp stamp;
  uint64_t segment_bytes; /* a multiple of 512; 0: LOG_SEGMENT_BYTES */
  uint64_t salt_seed;     /* random: of the salts */
  uint64_t number_min; /* meta's: a segment of this number or a higher one must be there; 0: none need be */
  void (*progress)(void *argument, uint64_t done_bytes, uint64_t all_bytes); /* of reading, or NULL */
  void *progress_argument;
  history_tagger *tag_of; /* or NULL */
};

/* The content of a log. */
struct log_found {
  struct coracle_raft_entry **entries; /* after the snapshot's index; owned, with a reference to each */
  size_t entries_n;
  uint64_t cut_bytes;                  /* of a torn frame that was left out; 0: there is none */
  char cut_name[FILES_NAME_BYTES_MAX]; /* the segment with it */
  uint64_t cut_offset;                 /* where in that segment */
  uint64_t bytes;                      /* written ones, of the segments that were read */
};
void log_found_close(struct log_found *);

/* A position in the records of a log. */
struct log_place {
  uint64_t last_index;
  uint64_t last_term; /* of that entry; 0: there is none, or it is not known */
  uint64_t snapshot;  /* the latest that a record tells of; 0: none */
  bool reset;         /* a SNAPSHOT record without keep was the last to change where the log begins */
};

struct log_segment {
  uint64_t number;
  uint64_t last_index, last_term; /* of the log before it, as its header says */
  uint64_t checksum;              /* of its header: the seed of all checksums in it */
  uint64_t chain;                 /* as in its header */
  uint64_t bytes;                 /* likewise: of the file */
  bool is_torn;                   /* the start has found a torn frame at its end */
  uint64_t end;                   /* offset behind its last durable frame; 0: it has none */
  uint64_t watched_end;           /* the same, when scrub/look.c last found that frame */
  uint64_t watched_changed_ns;    /* the file's time of change when a look last read it */
  bool is_overwritten;            /* it has lacked such a frame since */
  history_tagged_runs tagged;     /* of its entries, for its summary; owned */
};

/* Where to begin to look for an entry, and for those after it up to the next mark. */
struct log_mark {
  uint64_t index;
  uint64_t segment, offset; /* of the frame with that entry */
};

struct log {
  const struct files *files; /* borrowed */
  struct log_options options;
  struct random salts;
  struct log_segment *segments; /* ascending; the last is written to */
  size_t segments_n, segments_capacity;
  uint64_t number_next; /* of the next segment */
  struct log_place place;
  struct queue marks; /* of struct log_mark, ascending */

  /* The newest segment. */
  int file; /* -1: there is no segment */
  char name[FILES_NAME_BYTES_MAX];
  struct segment_header header;
  uint64_t end;            /* offset of the next frame */
  uint64_t zeroed;         /* zeros were written ahead up to here; large frames may end beyond it */
  uint64_t chain;          /* header checksum of the frame before */
  uint64_t dirty_bytes;    /* from `end` on may not be zero: a write found no room */
  uint64_t appended_bytes; /* of all frames that this process has written */
  bool roll;               /* the next frame goes to a new segment */
  bool is_deleted;         /* it was deleted, replaced or resized; so it takes no more frames either */

  int spare; /* -1: there is none */
  uint64_t spare_bytes;

  /* A snapshot took its place and the crash came before its record: this record goes before all others. */
  bool owes_record;
  struct log_record owed;

  bool failed;          /* nobody knows any more what is durable */
  struct bytes frame;   /* the last that was read, until log_mend(); or being written */
  struct bytes records; /* of the owed one */
};

/* Reads the log after a snapshot of that index and term (0: without one), and changes nothing. Leftovers
 * (segments of earlier generations, the spare) are passed over, and a torn frame is left out. A crash may
 * have come between the snapshot's rename and its record: then Figure 5.3 of the dissertation applies, and
 * the log is kept if it has the snapshot's last entry, else all of it is dropped.
 *
 * CORACLE_EDAMAGED: damage, a gap, a segment missing or of another node, cluster or later generation, entries
 * that do not follow each other. CORACLE_EIO, CORACLE_ELIMIT. */
MUST_CHECK int log_read(const struct files *, const struct log_options *, uint64_t snapshot_index,
                        uint64_t snapshot_term, struct log **, struct log_found *, struct disk_fault *);
/* Must come before anything else is done with a log that was read: makes durable what was found, and removes
 * leftovers. Nothing is allocated on the disk before the first append. CORACLE_EIO; where removing takes
 * room, CORACLE_EFULL. */
MUST_CHECK int log_mend(struct log *, struct disk_fault *);
struct log *log_new(const struct files *, const struct log_options *);
/* An empty log of another generation beside that one, whose segments stay until log_clear(). The spare has
 * one name, so the older log loses its own. The new log's segments are numbered after the older ones. Nothing
 * is on the disk before its first append; if its generation never comes into force, its one segment is left
 * over, and the next log_mend() removes it. */
struct log *log_begin(struct log *, const struct stamp *);
void log_free(struct log *); /* NULL is fine; closes its files */

/* Makes the records durable: one frame and one sync; with a new segment first, if it does not fit. At
 * most FRAME_RECORDS_BYTES_MAX of them. CORACLE_EFULL: nothing has changed, and it may be called again.
 * CORACLE_EIO: the log must not be used any more, unless only_copy_absorb() allows it. */
MUST_CHECK int log_append(struct log *, const void *records, size_t n, struct disk_fault *);
/* Makes the next append begin a segment, unless the newest one is empty. */
void log_end_segment(struct log *);
/* Begins the next segment now, even if the newest one is empty. Errors as log_append(). */
MUST_CHECK int log_begin_segment(struct log *, struct disk_fault *);
/* If a snapshot has replaced the whole log, this begins the next segment now instead of with the next append.
 * The segment with the replaced entries is then needless. Errors as log_append(). */
MUST_CHECK int log_leave_replaced_segment(struct log *, struct disk_fault *);
uint64_t log_last_index(const struct log *); /* of the log, or of the snapshot before it */
/* The number of the newest segment; 0: there is none. The meta files must have it before the records in it
 * are acknowledged. */
uint64_t log_number(const struct log *);

/* How many segments a snapshot of that index, which is in place, makes needless; never the newest. */
size_t log_needless(const struct log *, uint64_t index);
/* Removes them, but for the last `kept`. */
MUST_CHECK int log_remove(struct log *, uint64_t index, size_t kept, struct disk_fault *);
/* Notes a record of the frame at that offset of the newest segment, so that its entry can be found again. */
void log_mark(struct log *, const struct log_record *, uint64_t offset);
/* Likewise notes the record's tag. */
void log_tag(struct log *, const struct log_record *);
/* Adds the record's tag to the runs, if it has one. */
void log_add_tag(history_tagger *, const struct log_record *, history_tagged_runs *);
/* As disk_load(). */
MUST_CHECK int log_load(const struct log *, struct coracle_raft_position first, size_t bytes_max,
                        struct bytes *loaded, struct disk_fault *);
/* Makes the spare if there is none. CORACLE_EFULL, CORACLE_EIO. */
MUST_CHECK int log_make_spare(struct log *, struct disk_fault *);
/* Removes the spare, for something that needs its room now. False: there was none. */
bool log_give_up_spare(struct log *);
/* Removes everything that is not this log's: segments of another generation, and the spare. */
MUST_CHECK int log_clear(const struct log *, struct disk_fault *);

void log_name(uint64_t number, char name[FILES_NAME_BYTES_MAX]);
/* Steps over one record. NULL, or what is wrong with it, a clause; static. The place is unchanged then. */
const char *log_place_step(struct log_place *, const struct log_record *);
void log_add_segment(struct log *, const struct segment_header *);
/* Tells whether a segment can be the first, if a snapshot of that index is in place. The snapshot must
 * include all of the log before it; where that ends with the snapshot's very entry, its term must be known,
 * to see whether it is the same one. */
bool log_can_begin(uint64_t last_index, uint64_t last_term, uint64_t snapshot_index);

/* A batch holds steps, which disk_write() does in order. */
enum batch_step_type {
  BATCH_META,         /* term and vote; with identity, that too */
  BATCH_LOG,          /* records, at most FRAME_RECORDS_BYTES_MAX of them: one frame */
  BATCH_CHUNK,        /* of an image */
  BATCH_INSTALL,      /* the image is complete: it takes its place, and a record in the log says so */
  BATCH_ACKNOWLEDGED, /* the entry that the log lacks */
  BATCH_FORGET,       /* all files from before a forget are deleted */
  BATCH_SEGMENT,      /* the log continues in a new segment */
};

struct batch_step {
  enum batch_step_type type;
  bool identity; /* META: another one, `id` in `cluster` */
  uint64_t id;
  uint8_t cluster[CLUSTER_ID_BYTES];
  uint64_t term, voted_for;                  /* META */
  struct coracle_raft_position acknowledged; /* ACKNOWLEDGED */
  size_t at, n;                              /* LOG, CHUNK: its bytes in the arena, which may move */
  struct coracle_raft_snapshot *snapshot;    /* CHUNK, INSTALL; owned */
  uint64_t offset;                           /* CHUNK: in the image */
  bool own_image;                            /* CHUNK, INSTALL */
  bool begins_segment;                       /* LOG: its first record is a forget */
  uint64_t forget_index;                     /* FORGET */
  bool keep_log;                             /* INSTALL */
};

struct batch {
  struct queue steps; /* of struct batch_step */
  struct bytes arena;
  uint64_t sequence;
  struct bulk_range bulk;
  bool offers_spare; /* see batch_offer_spare() */
};

/* ---- snapshot.c ---- */

enum {
  SNAPSHOT_BLOCK_BYTES = 256 * 1024,
  SNAPSHOT_CHECKSUM_BYTES = 8,
  SNAPSHOT_STRIDE_BYTES = SNAPSHOT_BLOCK_BYTES + SNAPSHOT_CHECKSUM_BYTES, /* a block with its checksum */
  SNAPSHOT_FIXED_BYTES = 84, /* of the header, before the configuration */
};

struct snapshot_writer {
  const struct files *files; /* borrowed */
  int file;
  struct coracle_raft_snapshot snapshot;
  size_t header_bytes;
  uint64_t seed;    /* of the blocks' checksums */
  uint64_t offset;  /* bytes of the image that were taken */
  uint8_t *pending; /* taken, and no whole block yet: offset % SNAPSHOT_BLOCK_BYTES */
  uint8_t *block;   /* being written, with its checksum */
  bool has_name;    /* it was renamed to its index */
  bool finished;
};

/* Begins SNAPSHOT_INCOMING, in place of one that was begun, and takes the room for all of it. CORACLE_EFULL
 * (then there is none, and nothing is begun), CORACLE_EIO. */
MUST_CHECK int snapshot_writer_new(const struct files *, const struct stamp *,
                                   const struct coracle_raft_snapshot *, struct snapshot_writer **,
                                   struct disk_fault *);
uint64_t snapshot_writer_file_bytes(const struct snapshot_writer *); /* when it is finished */
uint64_t snapshot_reader_file_bytes(const struct snapshot_reader *);
void snapshot_writer_free(
    struct snapshot_writer *); /* NULL is fine; the file stays, to be replaced or removed */
/* Takes the next bytes of the image; whole blocks are written, and synced so that the last sync is not a long
 * one. CORACLE_EFULL: nothing was taken, and it may be called again. CORACLE_EIO. */
MUST_CHECK int snapshot_writer_append(struct snapshot_writer *, const void *data, size_t n,
                                      struct disk_fault *);
/* After the last byte: makes it durable under its name. CORACLE_EFULL (call again), CORACLE_EIO. */
MUST_CHECK int snapshot_writer_finish(struct snapshot_writer *, struct disk_fault *);
uint64_t snapshot_block_checksum(const void *block, size_t n, uint64_t seed, uint64_t number);
void snapshot_reader_seek(struct snapshot_reader *, uint64_t block);

/* Lists the indexes of the snapshots, ascending; *indexes freed with free(). Other names are passed over,
 * so that they end no running node. CORACLE_EIO. */
MUST_CHECK int snapshot_list(const struct files *, uint64_t **indexes, size_t *n, struct disk_fault *);
/* Removes all of them but the one of that index (0: all), and SNAPSHOT_INCOMING if asked to. CORACLE_EIO,
 * and on file systems where removing takes room, CORACLE_EFULL. */
MUST_CHECK int snapshot_remove_others(const struct files *, uint64_t index, bool incoming,
                                      struct disk_fault *);

/* ---- history/ ---- */

enum history_kind { HISTORY_SEGMENT, HISTORY_SNAPSHOT, HISTORY_NOTES, HISTORY_SUMMARY };
extern const char *const history_suffixes[];
void history_name(enum history_kind, uint64_t number, char name[FILES_NAME_BYTES_MAX]);
/* Lists the numbers of that kind of file in the folder `history`, as suffixed_list() does. */
MUST_CHECK int history_list_kept(const struct files *, enum history_kind, uint64_t **numbers, size_t *n,
                                 struct disk_fault *);
/* The folder that a segment or a snapshot comes from. */
static inline const char *history_source(enum history_kind kind) {
  return kind == HISTORY_SEGMENT ? LOG_FOLDER : SNAPSHOT_FOLDER;
}

/* A state from which the log can be replayed. */
struct history_base {
  uint64_t index;         /* of a snapshot; 0: the empty store */
  uint64_t bytes;         /* of its file in the history; 0: it has none there */
  uint64_t time_ms;       /* of a note that includes it, since 1970; 0: none yet */
  uint64_t age_ms;        /* for how long the node has run since */
  struct bulk_range bulk; /* among the entries up to the next base */
  bool follows_log;       /* the log has led to it without a gap; a start cannot know that */
};

struct history_file {
  uint64_t number, bytes;
  uint64_t last_index, last_term; /* of the log before a segment; or the index of a file's last note */
  uint64_t chain;                 /* in a segment's header */
  uint64_t summary_bytes;         /* of a segment's summary; 0: it has none */
  bool is_summary_checked;        /* this process has written or read that, or has failed to make it */
};

struct history_keeper {
  /* Of struct history_base, ascending; the last is the node's own. It is empty if the history is off. */
  struct queue bases;
  struct queue segments, notes; /* of struct history_file, ascending */
  uint64_t bytes, bytes_max;    /* of those and the summaries; bytes_max 0: not known yet */
  struct queue garbage;         /* files that are to be deleted */
  uint64_t garbage_bytes;
  enum history_limit limit;
  uint64_t free_bytes;     /* of the disk, at the last disk_maintain_history(); UINT64_MAX: not known */
  uint64_t disk_bytes;     /* its size; 0: not known */
  uint64_t capacity_bytes; /* as in struct history_measures */

  struct bulk_range unnoted_bulk; /* that no note includes yet */
  uint64_t lost_revision;         /* as in struct history_measures */
  uint64_t lost_for_ms;           /* until that revision would have been too old anyway */

  int notes_file;           /* the last of `notes`; -1: the next note begins a file */
  uint64_t notes_number;    /* the highest that was used */
  struct history_note last; /* that this process has written; index 0: none */
  bool has_unsynced_notes;
  bool is_notes_name_synced;
  uint64_t unsynced_ms; /* for how long there have been unsynced notes */

  uint64_t sampled_ms;       /* the monotonic clock at the last disk_maintain_history() */
  uint64_t sampled_bytes;    /* the log's appended_bytes then */
  struct disk_fault warning; /* for the log; "": none */
  uint64_t quiet_ms;         /* until the next warning */
};

void history_init(struct disk *);
void history_close(struct disk *);
/* Moves the old files that the last process has left into the history, and loads it. */
void history_start(struct disk *);
/* Finds what the folder holds for the identity in force, and begins a file of notes. False: the folder cannot
 * be listed. */
bool history_load(struct disk *);
void history_warn(struct disk *, const struct disk_fault *);
/* Appends the record of one entry to the empty *loaded, unless the history lacks it or cannot be read. */
void history_load_entry(const struct disk *, struct coracle_raft_position, struct bytes *loaded);
/* Returns the part of the range that comes after `index`. */
struct bulk_range bulk_range_after(struct bulk_range, uint64_t index);
/* The log has these drops or bulk changes. */
void history_add_bulk(struct disk *, struct bulk_range);
/* The node has a new snapshot. `follows_log` is false if it has replaced the log. */
void history_add_base(struct disk *, uint64_t index, bool follows_log);
/* These two move a file that the node no longer needs to the history; false: it was not wanted, or could not
 * be moved. The caller removes the old name afterwards. All garbage must be deleted before, since it may have
 * the new name. */
bool history_keep_snapshot(struct disk *, uint64_t index);
bool history_keep_segment(struct disk *, const struct log_segment *);
/* Makes garbage of the oldest part, because of that limit. Returns false if nothing is left. */
bool history_shrink(struct disk *, enum history_limit);
/* Names the next file that the caller is to delete. False: there is none. */
bool history_take_garbage(struct history_keeper *, char name[FILES_NAME_BYTES_MAX]);
/* Discards the bases before `index`, so that their files become garbage. */
void history_discard_before(struct disk *, uint64_t index);
/* Makes garbage of one damaged file, which leaves a gap. */
void history_discard_file(struct disk *, enum history_kind, uint64_t number);
/* Deletes, durably, all segments and snapshots that only a base before `index` needs. The node's own snapshot
 * has at least that index. CORACLE_EIO, CORACLE_EFULL: some may be left. */
MUST_CHECK int history_forget(struct disk *, uint64_t index, struct disk_fault *);

/* Writes the summary of a segment of the log that has just become the history's newest. */
void history_summarize(struct disk *, const struct log_segment *);
/* Checks one more summary, and makes it again if it is missing or wrong. That reads a whole segment. */
void history_mend_summary(struct disk *);

/* These three serve readers, beside which the node may be running. Errors as history_open(). */
MUST_CHECK int history_read_stamp(const struct files *, struct stamp *, struct disk_fault *);
/* Lists the segments or the snapshots of the node and of its history, ascending, in a queue of uint64_t. */
MUST_CHECK int history_list(const struct files *, enum history_kind, struct queue *, struct disk_fault *);
/* Returns false unless the segment is in one of these places, and has a good header with that stamp. */
bool history_read_header(const struct files *, const struct stamp *, uint64_t number,
                         struct segment_header *);

void history_begin_notes(struct disk *);
void history_end_notes(struct disk *);
/* Makes the notes durable once the oldest new one has waited a few seconds. */
void history_sync_notes_if_due(struct disk *, uint64_t passed_ms);
/* Appends a file's notes to a queue of struct history_note, if it has that stamp. False: it is damaged. */
bool notes_read(const struct files *, const char *name, const struct stamp *, struct queue *notes);
/* Checks a file of the keeper's `notes`. CORACLE_EDAMAGED, without a fault. */
MUST_CHECK int notes_check(const struct files *, const struct stamp *, const struct history_file *);
/* Overwrites the damaged notes of that file with zeros, which mean a gap. False: it has no sound note, or
 * cannot be written. */
bool notes_repair(const struct files *, const struct stamp *, const struct history_file *);

/* ---- copies.c ---- */

/* Appends the folders in or beside the data directory that have segments or snapshots from before the forget
 * of that index, separated by commas. */
void old_copies_list(const struct disk *, uint64_t forget_index, struct bytes *paths);

/* ---- scrub/ ---- */

/* The files of the history come last. */
enum scrub_kind {
  SCRUB_META,
  SCRUB_COMMIT,
  SCRUB_ACKNOWLEDGED,
  SCRUB_SPARE,
  SCRUB_SEGMENT,
  SCRUB_SNAPSHOT,
  SCRUB_HISTORY_SEGMENT,
  SCRUB_HISTORY_SNAPSHOT,
  SCRUB_NOTES,
};

struct scrub_file {
  enum scrub_kind kind;
  uint64_t number; /* in its name; 0 or 1 for a meta file; for the spare, of the segment that it will be */
};

/* How far one file has been checked. All zero: not at all. */
struct scrub_cursor {
  uint64_t offset; /* of the next byte; in a snapshot, the number of the next block */
  bool is_done;

  /* In a segment. */
  uint64_t bytes, seed;      /* of the file, and of its checksums */
  uint64_t chain;            /* the header checksum of the last frame that was begun */
  struct frame_header frame; /* the frame that `offset` is in; n == 0: between two frames */
  uint64_t frame_offset;
  bool is_past_frames;
};

struct scrub_damage {
  struct scrub_file file;
  uint64_t appended_bytes; /* of the log, when the damage was found */
  bool is_rewritten;       /* a snapshot of the same index has replaced the file */
  bool has_failed;         /* a repair has failed, and that was logged */
  bool was_open;           /* the segment was deleted or resized while the log was written to it */
};

struct known_folder {
  bool is_known; /* a look has found it */
  struct files_identity identity;
};

struct scrubber {
  uint64_t next_pass_ms;        /* monotonic; 0: there was no step yet */
  struct queue pass;            /* of struct scrub_file: the rest of the pass under way */
  struct scrub_cursor cursor;   /* in the first of those */
  struct XXH3_state_s *records; /* owned: the checksum of the cursor's frame so far; NULL before a pass */
  struct queue damage;          /* of struct scrub_damage: not repaired yet */
  uint64_t next_repair_ms;
  struct queue lines; /* of struct disk_fault: for the log */
  struct scrub_measures measures;

  /* The contents of two small files. Index 0: the file is not checked. */
  struct disk_commit commit;
  struct coracle_raft_position acknowledged;

  uint64_t snapshot_index, snapshot_bytes; /* of the snapshot file that was last read or written */

  /* look.c */
  struct known_folder directory, log_folder; /* as they were first found */
  unsigned misses;                           /* looks in a row at which something was missing */
  bool awaits_folder;                        /* a deleted folder could not be made again */

  /* only_copy.c */
  uint64_t failures;               /* as in struct repair_state */
  bool write_fails, tidying_fails; /* their last CORACLE_EFULL stood for a failure */
  bool is_halted;                  /* a failure cannot be retried, so nothing is written any more */
  struct disk_fault halt_cause;
};

void scrub_init(struct disk *);
void scrub_close(struct disk *);
/* The node has taken another identity, so all files that the scrub knows are leftovers. */
void scrub_forget_files(struct disk *);
void scrub_file_name(struct scrub_file, char name[FILES_NAME_BYTES_MAX]);
bool scrub_has_file(const struct disk *, struct scrub_file); /* false: the node has given it up */
bool scrub_lacks_folder(const struct files *);
/* These return NULL if the node does not have that file any more. */
const struct log_segment *scrub_find_segment(const struct disk *, uint64_t number);
const struct history_file *scrub_find_kept(const struct queue *files, uint64_t number);

/* Checks the next part of a segment or of the spare, by the table `files`. CORACLE_EDAMAGED,
 * CORACLE_ENOTFOUND; CORACLE_EIO, with a fault. */
MUST_CHECK int segment_check_step(struct disk *, const struct files *, struct scrub_file, uint64_t now_ms,
                                  struct disk_fault *);

/* Notes and logs that the file is damaged. `problem` is a clause that names it. */
void repairs_add(struct disk *, struct scrub_file, const char *problem);
/* Returns NULL unless the file is known to be damaged. */
struct scrub_damage *repairs_find(const struct disk *, enum scrub_kind, uint64_t number);
/* Tries to repair each damaged file. */
void repairs_step(struct disk *, uint64_t now_ms);
/* Sets the fields that tell the node its part in the repairs. */
void repairs_fill_space(const struct disk *, struct disk_space *);

/* Returns true if the name of the segment that is written now is gone, or leads to another file. */
bool look_lacks_open_segment(const struct disk *);
/* Returns true if the file is there, and its size is known to be wrong. */
bool look_finds_wrong_size(const struct disk *, struct scrub_file);
/* Returns true if somebody may be emptying the directory, which must then end up empty. */
bool look_may_be_emptied(struct disk *);

/* Returns true if a start needs such a file. */
bool only_copy_depends_on(enum scrub_kind);
/* Returns true if a failed operation must not end the process now. */
bool only_copy_outlives_failure(struct disk *);
/* Returns true if the error is a failure that the process outlives. The operation may then be tried again,
 * unless the disk has halted. */
bool only_copy_absorb(struct disk *, int error, const struct disk_fault *);
/* Counts a write that has failed or found no room, if a repair depends on it. Logs the first. */
void only_copy_count_failure(struct disk *, const struct disk_fault *);
/* Ends all writing, after a failure that must not be retried. */
void only_copy_halt(struct disk *, const struct disk_fault *);

/* ---- disk.c, start.c ---- */

enum commit_state {
  COMMIT_CLOSED,
  COMMIT_OPEN,
  COMMIT_FOREIGN, /* the name belongs to something that is no regular file */
};

struct disk {
  const struct files *files; /* borrowed */
  struct disk_options options;
  struct meta meta;   /* as durable, or as being written */
  struct log *log;    /* owned */
  struct log *coming; /* of the identity to come, for which the meta files had no room; else NULL */

  /* The findings of reading, for disk_mend(). */
  bool is_new;                 /* there are no meta files, or only the first */
  uint64_t start;              /* number of this start */
  uint64_t snapshot;           /* index of the one in force; 0: there is none */
  bool has_unborn;             /* disk_replace() left a snapshot whose generation never came into force */
  bool acknowledged_is_former; /* there is a file `acknowledged` that is of no use any more */
  uint64_t start_term;         /* that of the meta files, or the later one of a lost entry */
  /* A lost entry that only the commit file names; index 0: there is none. */
  struct coracle_raft_position acknowledged_to_install;

  struct snapshot_writer *writer;         /* owned; NULL: no image is under way */
  uint64_t refused_index;                 /* of an own image there was no room for; 0: none */
  bool image_refused;                     /* to be told by disk_image_refused() */
  bool is_blocked;                        /* the last disk_write() found no space */
  uint64_t forget_index;                  /* of the last forget that was begun; 0: none */
  enum forget_remainder forget_remainder; /* to be told by disk_forget_remainder() */
  uint64_t hidden_sightings;              /* so many steps of that forget have found hidden files */
  uint64_t removable; /* a snapshot of this index has made others, and segments, needless; 0: none has */
  size_t trailing;    /* so many of those segments stay all the same */
  uint64_t trails;    /* some are left before the snapshot of this index; 0: none is */
  int removed;        /* a file without a name, which is released in steps; open if it has bytes */
  uint64_t removed_bytes;
  size_t step; /* of the batch under way: those before are durable */

  enum commit_state commit_state;
  int commit_file; /* OPEN: its handle */

  struct history_keeper history;
  struct scrubber scrub;
};

bool disk_has_identity(const struct disk *, const struct disk_commit *); /* is that one in force? */
void disk_close_removed(struct disk *);
/* Deletes the history's garbage at once, or else its oldest part. False: nothing was left. */
bool disk_shrink_history(struct disk *);

/* Makes the file `acknowledged` of that position, durably. Index 0: removes it, since the log has all again.
 * CORACLE_EFULL, CORACLE_EIO. */
MUST_CHECK int acknowledged_write(struct disk *, struct coracle_raft_position last, struct disk_fault *);

#endif

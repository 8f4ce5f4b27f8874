/* The data directory of a node: what a start finds in it, and the writer that makes batches durable while the
 * node runs. docs/internals/disk-format.md has every file byte by byte.
 *
 *   lock          held by the process that uses the directory
 *   meta-1, -2    identity, start number, term and vote
 *   log/          the write-ahead log, in segments
 *   snapshot/     the newest snapshot
 *   commit        how far the log is committed, as far as the node knows
 *   acknowledged  the last entry that the node had acknowledged, while its log lacks it
 *   fence-ID      what the node knows about recoveries (fence_file.h)
 *   history/      older segments and snapshots, and notes of time; history.h reads them
 *
 * A process takes the lock with data_dir_open(), and opens the directory with disk_open(). Its loop gathers
 * what the consensus core wants durable in a struct batch, and its disk thread writes that with disk_write().
 *
 * Order: all steps of a batch become durable in the order in which they were added, so a crash loses a tail
 * of them and nothing before it. A node takes another identity by one write of a meta file, which names a new
 * generation; files of the generation before are removed afterwards, or at the next start. A snapshot takes
 * its place by a rename, then by a record in the log; then the snapshot before it goes to the history, and so
 * do the segments that only that one needed.
 *
 * Errors: CORACLE_EFULL, there is no room: the same call may be made again. CORACLE_EIO, a read, write or
 * sync failed: the process must end, and start again, since nobody knows what is durable. CORACLE_EDAMAGED:
 * entries or votes that were acknowledged may be lost, or files of another node are there. CORACLE_ELIMIT: a
 * newer version wrote it. The fault names the file and the remedy. While a file that a start needs is
 * damaged, the process must not end, so the writer gives CORACLE_EFULL in place of CORACLE_EIO (scrub.h).
 *
 * One thread at a time uses a struct disk. A batch shares nothing with it, nor with its own sources. */
#ifndef CORACLE_DISK_DISK_H
#define CORACLE_DISK_DISK_H

#include "base/address.h"
#include "base/bytes.h"
#include "base/cluster_id.h"
#include "base/measures.h"
#include "base/node.h"
#include "coracle/raft.h"
#include "disk/files.h"

/* ---- The lock ---- */

/* A data directory that this process has locked. It holds two locks. Every release respects the one on the
 * file `lock`, and it also works between hosts. The one on the directory outlives a deletion of that file. */
struct data_dir {
  int directory, lock; /* descriptors; -1: closed */
};
#define DATA_DIR_CLOSED ((struct data_dir){-1, -1})

/* Creates `path` and its missing parents (mode 0700), and locks it until data_dir_close() or the end of the
 * process. Returns CORACLE_EBUSY when another process uses it, CORACLE_EIO for anything else; `why` then
 * holds one sentence that names the path and the system's reason. */
MUST_CHECK int data_dir_open(const char *path, struct data_dir *, char *why, size_t why_bytes);
void data_dir_close(struct data_dir *); /* it may be closed already */

enum data_dir_lock {
  DATA_DIR_LOCK_HELD,
  DATA_DIR_LOCK_LOST,  /* the file was deleted or replaced */
  DATA_DIR_LOCK_TAKEN, /* another process has locked the file that has replaced it */
};
enum data_dir_lock data_dir_check_lock(const struct data_dir *);
/* Makes a lost lock's file again, with its note. CORACLE_EBUSY if it is taken, CORACLE_EFULL, CORACLE_EIO. */
MUST_CHECK int data_dir_lock_again(struct data_dir *, struct disk_fault *);

enum { DATA_DIR_NOTE_BYTES_MAX = 200 };
/* Notes in the lock's file how the directory is used, for later starts: one line, without its end. Where
 * there is no room the note is missing. */
void data_dir_note(const struct data_dir *, const char *line);

/* Tells whether a process uses the directory, without making or keeping anything. CORACLE_ENOTFOUND when
 * there is no such directory, CORACLE_EIO. */
MUST_CHECK int data_dir_look(const char *path, bool *in_use, char *why, size_t why_bytes);

/* The node that a directory belongs to. It can be read while that node runs. */
struct data_dir_owner {
  bool in_use;                            /* by a process */
  uint64_t id;                            /* of the node; 0: none, or none that can be made out */
  uint8_t cluster[CLUSTER_ID_BYTES];      /* zero: of no cluster, and without documents */
  char note[DATA_DIR_NOTE_BYTES_MAX + 1]; /* of the last process that left one; "": none did */
};
/* CORACLE_EIO when the directory cannot be read. */
MUST_CHECK int data_dir_owner(const char *path, struct data_dir_owner *);

/* ---- A start ---- */

struct disk;
struct snapshot_reader;

enum { LOG_SEGMENT_BYTES = 16 * 1024 * 1024 }; /* unless the options say otherwise */

/* Returns the tag of the command at that index, for the history's summaries (history.h), or 0 for none. */
typedef uint32_t history_tagger(const uint8_t *command, size_t bytes, uint64_t index);

struct disk_options {
  uint64_t fresh_id;      /* random: the node's id if the directory is empty */
  uint64_t salt_seed;     /* random */
  uint64_t segment_bytes; /* a multiple of 512; 0: 16 MiB */
  /* So much of the log before an own snapshot stays for disk_load(), in whole segments, while there is room
   * and until the next start. */
  uint64_t trailing_bytes;
  uint64_t history_ms;        /* how far back the history reaches at least; 0: it is off, and is deleted */
  uint64_t history_bytes;     /* its bound; 0: a tenth of the disk, up to 4 GiB */
  history_tagger *tag_of;     /* runs on the thread that writes; NULL: no summaries are written */
  uint64_t scrub_interval_ms; /* see scrub.h; 0: off */
  bool expects_other_voters;  /* by --expect or --peers */
  uint64_t start_min; /* lowest start number: the wall clock, so that a restored copy counts as newer too */
  void (*progress)(void *argument, uint64_t done_bytes,
                   uint64_t all_bytes); /* of reading the log, from 0 on; or NULL */
  void *progress_argument;
  /* For disk_read() alone: describes a damaged snapshot, which is then not read, and has no image. Or NULL.
   */
  const struct coracle_raft_snapshot *damaged_snapshot;
};

/* The content of a data directory. */
struct disk_found {
  uint64_t id;
  uint8_t cluster[CLUSTER_ID_BYTES];         /* zero: of no cluster */
  uint64_t start;                            /* number of this start: greater than any before */
  struct coracle_raft_restored raft;         /* for START; its parts belong to this struct */
  struct coracle_raft_snapshot snapshot;     /* index 0: there is none */
  struct snapshot_reader *image;             /* of the snapshot, checked to its last block; NULL: none */
  bool members_lost;                         /* the snapshot's own members cannot be read: snapshot.c */
  struct coracle_raft_entry **entries;       /* owned, with a reference to each */
  size_t entries_n;                          /* of these */
  uint64_t last_index;                       /* of the log, or the snapshot's */
  uint64_t commit_index;                     /* at least so much is committed; 0: not known */
  struct coracle_raft_position acknowledged; /* that the log lacks; 0, 0: none is known */
  bool made;                                 /* the directory was empty */
  bool commit_is_damaged;                    /* the file `commit`, which is then ignored */
  int damaged_n;                             /* harmless bad copies, to be reported */
  char cut[256];                             /* a sentence about a torn frame that was left out, or "" */
  char loss[256];                            /* a warning that the log lacks committed entries, or "" */
  uint64_t log_bytes;                        /* read */
};
void disk_found_close(struct disk_found *);

/* The sizes of the snapshot's image, and of the segments that a start reads. */
struct disk_sizes {
  uint64_t snapshot_bytes, log_bytes;
};
/* Finds them by the files' headers, also while a node runs. A file that cannot be read counts as empty. */
struct disk_sizes disk_measure(const struct files *);
/* Estimates the memory that a start takes for them, without indexes. */
uint64_t disk_start_memory_bytes(struct disk_sizes);

/* Reads the whole directory and judges whether a process may start on it. Changes nothing, whatever the
 * result: so this is also how to inspect a directory. CORACLE_EDAMAGED, CORACLE_ELIMIT, CORACLE_EIO. */
MUST_CHECK int disk_read(const struct files *, const struct disk_options *, struct disk **,
                         struct disk_found *, struct disk_fault *);
/* Must come before anything acts on what was read, and before the first disk_write(). Makes the directory if
 * it was empty, makes durable what was found, removes leftovers, and notes the new start number. The next
 * start mends what a crash in the middle leaves. CORACLE_EFULL, CORACLE_EIO. */
MUST_CHECK int disk_mend(struct disk *, struct disk_fault *);
/* Both. */
MUST_CHECK int disk_open(const struct files *, const struct disk_options *, struct disk **,
                         struct disk_found *, struct disk_fault *);
void disk_free(struct disk *); /* NULL is fine. Nothing is written */
const struct files *disk_files(const struct disk *);

/* Gives the next block of the image, checked; n == 0 at the end. Borrowed until the next call.
 * CORACLE_EDAMAGED, CORACLE_EIO. */
MUST_CHECK int snapshot_reader_next(struct snapshot_reader *, struct slice *block, struct disk_fault *);
void snapshot_reader_rewind(struct snapshot_reader *);
const struct coracle_raft_snapshot *snapshot_reader_of(const struct snapshot_reader *);
void snapshot_reader_free(struct snapshot_reader *);                 /* NULL is fine */
void snapshot_name(uint64_t index, char name[FILES_NAME_BYTES_MAX]); /* of the snapshot's file */

/* ---- Batches ---- */

struct batch;

struct batch *batch_new(void);
void batch_free(struct batch *); /* NULL is fine */
/* The node takes another identity: everything durable of the one before is discarded, together with the term
 * and vote of the next batch_add() (none: zero). */
void batch_add_identity(struct batch *, uint64_t id, const uint8_t cluster[CLUSTER_ID_BYTES]);
/* Adds what must become durable after everything that was added before; read during the call only. NULL:
 * nothing. `sequence` is the caller's, rising: batch_sequence().
 *
 * own_image: the image in it is the node's own. If there is no room for that, it is left out
 * (disk_image_refused()). For any other image the writer waits until there is room. */
void batch_add(struct batch *, uint64_t sequence, const struct coracle_raft_persist *, bool own_image);
/* Deletes all segments, snapshots and history from before the forget of that index, durably. An earlier step
 * or process must have installed a snapshot of at least that index. It must be repeated, with tidying in
 * between, until disk_forget_remainder() says that nothing is left.
 *
 * A forget is an entry whose command is this one byte. It always begins a segment, so that its snapshot makes
 * all that was written before it needless. */
enum { DISK_FORGET_COMMAND = 15 };
void batch_add_forget(struct batch *, uint64_t index);

/* The first and the last of some entries that are drops or bulk changes; 0 and 0: there is none. */
struct bulk_range {
  uint64_t first, last;
};
void bulk_range_add(struct bulk_range *, struct bulk_range other);
/* Marks entries of the batch, so that the history keeps the moment before them even beyond its bound. */
void batch_add_bulk(struct batch *, struct bulk_range);
/* Lets an image of the batch take the space of the spare segment, if it does not fit otherwise. */
void batch_offer_spare(struct batch *);
/* Continues the log in a new segment. The step is skipped if there is no room for one. */
void batch_begin_segment(struct batch *);

bool batch_is_empty(const struct batch *);
uint64_t batch_sequence(const struct batch *); /* added last; 0: none */
size_t batch_bytes(const struct batch *);      /* of memory, about */
void batch_clear(struct batch *);              /* empty again; keeps its memory */

/* Makes all of the batch durable. CORACLE_EFULL: call again with the same batch, later: it continues where it
 * stopped. CORACLE_EIO. */
MUST_CHECK int disk_write(struct disk *, struct batch *, struct disk_fault *);
/* True once, after a batch with an own image for which there was no room, or which a repair could not write:
 * nothing of that image is on the disk. */
bool disk_image_refused(struct disk *);
/* Tells once, after a batch with a forget, what is left of it. */
enum forget_remainder disk_forget_remainder(struct disk *);

struct disk_commit {
  uint64_t id;                       /* of the node whose log it is */
  uint8_t cluster[CLUSTER_ID_BYTES]; /* its cluster */
  uint64_t index, term;              /* of the last entry that is committed */
};
/* Notes how far the log is committed. An earlier disk_write() must have made the entry durable. Nothing is
 * synced; nothing is noted where there is no room, or where another identity is in force. CORACLE_EIO. */
MUST_CHECK int disk_note_commit(struct disk *, const struct disk_commit *, struct disk_fault *);
/* Does what can wait: makes the spare segment, and removes files that are not needed. To be called after each
 * batch, and now and then while it gives CORACLE_EFULL: then the directory has no room for another segment,
 * and the node should take no more writes. CORACLE_EIO. */
MUST_CHECK int disk_tidy(struct disk *, struct disk_fault *);
/* The same in steps, between which batches can be written: a file system takes milliseconds to release some
 * megabytes. Each call releases about `bytes`, and *is_done tells whether disk_tidy() has nothing more to do.
 */
MUST_CHECK int disk_tidy_step(struct disk *, uint64_t bytes, bool *is_done, struct disk_fault *);
/* Makes no system call, so the caller fills in free_bytes. */
struct disk_space disk_get_space(const struct disk *);

/* ---- The history ---- */

#define HISTORY_FOLDER "history"

struct disk_sample {
  uint64_t now_ms, wall_ms;   /* monotonic, and since 1970 */
  uint64_t bytes, free_bytes; /* of the file system; 0 bytes: not known */
  bool lacks_notes;           /* the file of disk_notes_name() does not exist: somebody deleted the history */
};
/* Names the file that notes of time are appended to. False: there is none. */
bool disk_notes_name(const struct disk *, char name[FILES_NAME_BYTES_MAX]);
/* Trims the history to its limits, and measures it. Call it about once a second. `warning` gets a line
 * for the log, or "". Returns true if disk_tidy() has files to delete. */
bool disk_maintain_history(struct disk *, const struct disk_sample *, struct history_measures *,
                           struct disk_fault *warning);

/* A note of time, as struct history_note (history.h). */
struct disk_note {
  struct disk_commit commit;
  uint64_t time_ms;
  bool has_gap, clock_was_set;
};
/* Appends a note. An earlier disk_write() must have made its entry durable. Nothing is synced. */
void disk_note_time(struct disk *, const struct disk_note *);

enum { HISTORY_SAMPLE_MS = 100, HISTORY_SAMPLE_NOTES_MAX = 3 };

struct history_sample {
  struct disk_commit commit; /* the newest; index 0: none */
  uint64_t now_ms, wall_ms;  /* monotonic, and since 1970 */
  uint64_t fresh_ms;         /* when the node last had all that was committed; 0: too long ago */
};

/* Decides when a note is due. It is all zero at first, and shares nothing with a struct disk. */
struct history_sampler {
  struct history_sample last;
  bool is_open;                 /* there is a note, and no gap since */
  struct disk_note noted, seen; /* the last note, and the one that the last sample would have been */
  uint64_t noted_ms;            /* monotonic */
  uint64_t quiet_until_ms;      /* since 1970: nothing was written from `noted` until then */
  uint64_t caught_up_ms;        /* monotonic: samples before this time do not count */
};
/* Takes a sample, every HISTORY_SAMPLE_MS. Returns how many notes are due. */
size_t history_sample(struct history_sampler *, const struct history_sample *,
                      struct disk_note notes[HISTORY_SAMPLE_NOTES_MAX]);

/* ---- Entries that have left the memory ---- */

/* Reads durable entries back: the one of that index and term, and some that follow it in the same term, until
 * they have `bytes_max`. The last ones may have been truncated since. *loaded is set to their records; it is
 * empty after an error. Where a snapshot has taken their place, it has only the first, if the history has
 * that. CORACLE_EDAMAGED, CORACLE_EIO: nothing was changed, so writing may go on. */
MUST_CHECK int disk_load(struct disk *, struct coracle_raft_position first, size_t bytes_max,
                         struct bytes *loaded, struct disk_fault *);
/* Makes entries of those records, on the thread that entries belong to. The caller owns the array, which is
 * freed with free(), and a reference to each. */
struct coracle_raft_entry **disk_loaded_entries(struct slice loaded, size_t *n);

/* ---- For `coracle recover` ---- */

/* Another identity with one snapshot, in place of everything. */
struct disk_replacement {
  uint64_t id;                                  /* of the node */
  uint8_t cluster[CLUSTER_ID_BYTES];            /* its cluster */
  uint64_t term, voted_for;                     /* no lower than the snapshot's */
  const struct coracle_raft_snapshot *snapshot; /* of the index after the last that the disk has */
  size_t (*read_image)(void *image, uint8_t *out,
                       size_t n); /* the next n bytes of the image, or what is left */
  void *image;
};

/* Replaces everything durable by one write of a meta file, once the snapshot is complete and in its place. A
 * crash leaves the old content or the replacement; the next disk_open() removes leftovers. The disk, just
 * opened, can only be freed afterwards. CORACLE_EFULL, and CORACLE_EIO before that write: nothing has
 * changed. CORACLE_EIO from it: the next start will see. */
MUST_CHECK int disk_replace(struct disk *, const struct disk_replacement *, struct disk_fault *);

#endif

/* Reads the past of a data directory: the folder `history` and the node's log and snapshot, as one timeline.
 * A revision is a log index here. docs/internals/disk-format.md, "History", describes the files.
 *
 *     history_open(files, revision, &history, &fault);
 *     history_seek(history, revision, &image, &fault);   // the state at or before that revision
 *     while (history_next(history, &entry, &fault) == 0 && entry.index != 0 && entry.index <= revision)
 *       apply(&entry);
 *
 * The node may be running. The reader takes no lock, and changes no file. It gives out only entries that are
 * known to be committed, of the node's present cluster and generation. A file that is missing or damaged is
 * no error: it leaves a gap between two ranges. */
#ifndef CORACLE_DISK_HISTORY_H
#define CORACLE_DISK_HISTORY_H

#include "base/array.h"
#include "disk/format.h"

/* ---- Notes of time ---- */

/* At `time_ms`, by this node's clock, the cluster had committed the log up to `index`. A note never includes
 * a later write. It may lack those of the last second and heartbeat, which had not reached the node yet.
 *
 * A node writes notes only while it is up to date with a leader: about one a second while entries come, one
 * after the last of them, and one at the end of a quiet time. So the time between two notes is one of these:
 *
 *   the same index         nothing was written
 *   the first has no gap   they are about a second apart, and the entries between were written then
 *   the first has a gap    the node cannot know when the entries between were written
 *
 * If the last note has no gap, the node is running, and the newest range ends at its index, then nothing has
 * been written since; unless the node is frozen or its disk hangs, which only the cluster can tell. */
struct history_note {
  uint64_t time_ms;     /* since 1970. It may fall, but only after a gap */
  uint64_t index, term; /* of the last committed entry; the index never falls */
  /* After this note the node stopped, lost its leader or fell behind; or its clock was set; or notes are
   * lost. */
  bool has_gap;
  bool clock_was_set; /* that is the reason for the gap; or the machine was suspended */
  bool follows_bulk;  /* the entries since the note before include a drop or a bulk change */
};

/* Reads all notes, the oldest first; *notes is freed with free(). A note's index may lie in no range.
 * Errors as history_open(). */
MUST_CHECK int history_read_notes(const struct files *, struct history_note **notes, size_t *n,
                                  struct disk_fault *);

/* ---- Summaries ---- */

/* A tag is a number that the caller derives from a command; most commands have none. Each segment of the
 * history has a summary with the tags of its entries, so that a reader finds them without reading it. */

/* Entries from `first` to `last` have the tag. Those in between may have none, or may have been truncated. */
struct history_tagged {
  uint64_t first, last;
  uint32_t tag;
};
typedef ARRAY_OF(struct history_tagged) history_tagged_runs;

/* Appends runs that cover all tagged entries, in no order. It reads each segment that lacks a sound summary,
 * so `tag_of` must be the node's. Errors as history_open(). */
MUST_CHECK int history_read_tags(const struct files *, history_tagger *tag_of, history_tagged_runs *,
                                 struct disk_fault *);

/* ---- Revisions ---- */

struct history;

/* Every revision from `first` to `last` can be rebuilt. */
struct history_range {
  uint64_t first; /* the index of a snapshot; 0: the empty store */
  uint64_t last;  /* the newest range ends a few milliseconds behind a running node */
};

struct history_contents {
  struct stamp stamp;                 /* of the node */
  const struct history_range *ranges; /* ascending; the next may begin where one ends */
  size_t ranges_n;                    /* 0: nothing can be rebuilt */
  const uint64_t *bases; /* the indexes of all snapshots, ascending, whether they were checked or not */
  size_t bases_n;
  uint64_t files_n, bytes;  /* in the folder `history` */
  size_t damaged_n;         /* files that were read, and are damaged or unreadable */
  struct disk_fault damage; /* names the first of them */
};

/* Reads and checks the files that are needed for the revisions from `from` on; 0: all files. Earlier
 * revisions may be missing from the ranges. `files` is borrowed until history_free(). Takes the memory of one
 * segment, and of the notes, for a moment. CORACLE_ENOTFOUND: this is no data directory. CORACLE_EDAMAGED,
 * CORACLE_ELIMIT, CORACLE_EIO: its meta files or folders cannot be read. */
MUST_CHECK int history_open(const struct files *, uint64_t from, struct history **, struct disk_fault *);
/* The same for the revisions up to `until`. Later ones may be missing too. */
MUST_CHECK int history_open_part(const struct files *, uint64_t from, uint64_t until, struct history **,
                                 struct disk_fault *);
void history_free(struct history *); /* NULL is fine */
const struct history_contents *history_contents(const struct history *);

/* Opens the newest snapshot at or before `revision`, in its range; the caller frees *image. NULL: the range
 * begins with the empty store, and has no such snapshot. history_next() then continues after the snapshot.
 * May be called again. CORACLE_ENOTFOUND: no range has the revision. CORACLE_EDAMAGED, CORACLE_EIO: the node
 * has deleted the file since history_open(), or it cannot be read any more. */
MUST_CHECK int history_seek(struct history *, uint64_t revision, struct snapshot_reader **image,
                            struct disk_fault *);
/* Makes history_next() continue after `revision`, and opens no snapshot. CORACLE_ENOTFOUND as above. */
MUST_CHECK int history_seek_entries(struct history *, uint64_t revision, struct disk_fault *);
/* Gives the next entry, whose data is borrowed until the next call. entry->index is 0 at the end of the
 * range. CORACLE_EDAMAGED, CORACLE_EIO: as history_seek(). */
MUST_CHECK int history_next(struct history *, struct log_record *entry, struct disk_fault *);

#endif

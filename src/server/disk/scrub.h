/* The scrub: a running node reads its files again, and repairs damaged ones from memory. Otherwise damage
 * would show only at the next start, when the memory is gone and other nodes may have damage too.
 *
 * A pass checks every file that the node has when the pass begins, past the page cache. It goes in short
 * steps between two batches, on the thread that writes. So no file changes during a step, and each step knows
 * what the file must hold. A file that the node has given up since the last step is skipped.
 *
 * A file is damaged if it is missing, cannot be read, or differs from what was written. The repairs:
 *
 *   meta, commit, acknowledged   written again
 *   log/spare                    made again
 *   a segment, the snapshot      the node writes a new snapshot (node/repair.c), and the file is deleted
 *   a file of the history        deleted, which leaves a gap; of the notes of time, only the damaged ones
 *   lock, log/, snapshot/        made again by the disk's thread (net/disk_thread.c), before their files
 *
 * Segments are chained, so none is ever rewritten. Every step of their repair is also a step of an ordinary
 * compaction, and is as safe against a crash. The history refuses a file that is known to be damaged. Damage
 * that a compaction has overtaken, or that a crash has made the node forget, is found there by the next pass.
 *
 * The scrub never ends the process. A repair that fails is tried again. */
#ifndef CORACLE_DISK_SCRUB_H
#define CORACLE_DISK_SCRUB_H

#include "disk/disk.h"

enum {
  SCRUB_STEP_BYTES = 256 * 1024, /* that a step reads, about */
  /* The first pass comes early, so that a node that restarts more often than its interval has passes too. */
  SCRUB_FIRST_PASS_MS = 10 * 60 * 1000,
};

/* Returns when disk_scrub_step() has something to do, by the monotonic clock; UINT64_MAX: never. */
uint64_t disk_scrub_due_ms(const struct disk *);
/* Checks a part of one file, and tries the repairs that are due. Not to be called while a batch waits for
 * room. While there is damage, disk_get_space() has news for the node, and disk_tidy() has work. */
struct scrub_measures disk_scrub_step(struct disk *, uint64_t now_ms);
/* Takes the next line for the log. False: there is none. */
bool disk_scrub_next_line(struct disk *, struct disk_fault *line);
/* Notes all missing files as damaged, without waiting for a pass. Returns false if they will not be repaired:
 * the scrub is off, or the whole directory is being emptied. */
bool disk_scrub_missing_files(struct disk *);

/* ---- A deleted lock or folder ---- */

/* Returns true if a meta file is as this node has written it. Otherwise the directory may have been emptied
 * or replaced. */
bool disk_has_own_meta(const struct disk *);
size_t disk_count_missing_files(const struct disk *);
/* Makes a deleted folder again, durably. CORACLE_EFULL, CORACLE_EIO. */
MUST_CHECK int disk_make_folder_again(struct disk *, const char *name, struct disk_fault *);
/* Counts a repair that the caller has made. */
struct scrub_measures disk_scrub_count_repair(struct disk *, uint64_t now_ms);

#endif

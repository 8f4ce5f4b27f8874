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
 *   a segment's unused space     overwritten with zeros
 *   a segment, the snapshot      the node writes a new snapshot (node/repair.c), and the file is deleted
 *   a file of the history        deleted, which leaves a gap; of the notes of time, only the damaged ones
 *   lock, log/, snapshot/        made again by the disk's thread (net/disk_thread.c), before their files
 *
 * Segments are chained, so no frame is rewritten. Every step of their repair is also a step of an ordinary
 * compaction, and is as safe against a crash. The history refuses a file that is known to be damaged. Damage
 * that a compaction has overtaken, or that a crash has made the node forget, is found there by the next pass.
 *
 * THE RULE. While a file that a start needs is damaged, memory is the node's only sound copy. The node then
 * acknowledges nothing that it cannot store, and neither exits without need nor in silence:
 *
 * 1. A segment that is known to be deleted or resized takes no more frames. If it was the open one, and its
 *    repair cannot go on, the node rejects writes as on a full disk, and a leader hands over.
 * 2. A failed operation does not end the process (scrub/only_copy.c). A snapshot or a new segment is left
 *    out, and tried again. Any other write waits and is tried again, as on a full disk.
 * 3. A failed sync is never retried on the same file. A new file takes the place of a snapshot, a spare or a
 *    temporary file. After any other failed sync the disk halts: it writes nothing more.
 * 4. The log names the remedy, a backup, as soon as the repair has failed or cannot begin (node/repair.c).
 * 5. A stop waits for a repair that can go on. If damage is left, the process tries a start on the directory,
 *    and exits with 1 if that fails or finds fewer entries.
 *
 * A directory that is gone altogether has its own rules (node/integrity.c), and any stop then exits with 1.
 */
#ifndef CORACLE_DISK_SCRUB_H
#define CORACLE_DISK_SCRUB_H

#include "base/repair.h"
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
struct scrub_measures disk_scrub_measures(const struct disk *);
/* Takes the next line for the log. False: there is none. */
bool disk_scrub_next_line(struct disk *, struct disk_fault *line);
/* Notes all files that are missing or have a wrong size as damaged, without waiting for a pass. Returns false
 * if they will not be repaired, because the whole directory is being emptied. */
bool disk_scrub_missing_files(struct disk *);

/* ---- Deleted files ---- */

enum disk_look {
  DISK_LOOK_IN_PLACE,  /* the directory has all that a start needs, or the repair replaces what it lacks */
  DISK_LOOK_UNDECIDED, /* something is missing, and the next look decides */
  DISK_LOOK_GONE,      /* the directory was deleted, moved, unmounted or emptied */
};
/* Looks for the directory, and for each file that a start needs, with its size. Call it about once a second.
 */
enum disk_look disk_look(struct disk *);
/* Begins to repair such files without waiting for a second look: before a stop, or after a failure. */
enum disk_look disk_look_at_once(struct disk *);
/* Notes for the next look whether an older copy was written over the open segment. Call it often while the
 * log grows: a copy that is both made and put back between two calls is left to the next pass. */
void disk_watch_open_segment(struct disk *);

/* ---- The only sound copy ---- */

/* Makes no system call. */
struct repair_state disk_repair_state(const struct disk *);

enum disk_next_start { DISK_START_SUCCEEDS, DISK_START_LOSES_ENTRIES, DISK_START_FAILS };
/* Reads the directory as the next start will, and changes nothing. The fault says why that fails. It makes
 * log entries, so it belongs on their thread. */
enum disk_next_start disk_try_start(const struct disk *, struct disk_fault *);

/* ---- A deleted lock or folder ---- */

/* Returns false for a directory that was deleted, moved, unmounted, emptied or replaced, which must stay as
 * it is. So must a folder that no scrub would fill again. */
bool disk_may_rebuild(struct disk *);
size_t disk_count_missing_files(const struct disk *);
/* Returns true if another folder is in the place of log/. It gets none of the node's writes. */
bool disk_log_is_replaced(const struct disk *);
/* Renames that folder to `name`, so that log/ is repaired like a deleted one. CORACLE_EFULL, CORACLE_EIO. */
MUST_CHECK int disk_move_replaced_log(struct disk *, char name[FILES_NAME_BYTES_MAX], struct disk_fault *);
/* Makes a deleted folder again, durably. CORACLE_EFULL, CORACLE_EIO. */
MUST_CHECK int disk_make_folder_again(struct disk *, const char *name, struct disk_fault *);
/* The lock or a folder could not be made again. A folder that is missing is damage from now on, and no sign
 * of a directory that is gone. */
void disk_await_folders(struct disk *, const struct disk_fault *);
/* Counts a repair that the caller has made. */
struct scrub_measures disk_scrub_count_repair(struct disk *, uint64_t now_ms);

#endif

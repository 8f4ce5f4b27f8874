/* The thread that makes things durable. Writes and syncs wait here, and the loop never does. It is a thread
 * of its own and not one of libuv's pool, whose threads may all be busy with something else.
 *
 * One batch is on its way to the disk at a time, with one sync for everything in it. What the loop adds
 * meanwhile is the next batch (group commit), which the thread takes by itself when it is done.
 *
 * The loop and this thread share exactly this:
 *
 *   struct disk_thread   the part under its mutex
 *   struct batch         one is the loop's and one the thread's; they change places under that mutex
 *   struct disk          the thread's alone, from disk_thread_start() until the news that it has ended
 *   struct log           each has one of its own; both write whole lines to one descriptor
 *   malloc(3)            and no other allocator: log entries and documents lie in base/slab.h, which is the
 *                        loop's. So the code of disk/ that runs here makes no entries
 *
 * `make tsan` runs the program under ThreadSanitizer.
 *
 * A read, write or sync that fails ends the process right there, on this thread, with one line and status 1.
 * A node that does not know what is on its disk may say nothing more. And the pages of a failed sync may be
 * marked clean, so another sync would succeed and mean nothing (Rebello et al., ATC 2020). Only where the
 * data directory was deleted does the thread go on, and keeps nothing: there is nothing left that could be
 * wrong, and the cluster may need this process (node/integrity.c). And old entries that cannot be loaded end
 * nothing: the store has their result, and a snapshot takes their place. While memory is the only sound copy,
 * the disk reports a failure as a lack of space, so the thread waits (disk/scrub.h). */
#include "net/internal.h"

#include "base/memory.h"
#include "disk/scrub.h"

#include <errno.h>
#include <inttypes.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/statfs.h>
#include <unistd.h>

enum {
  RETRY_MS = 200, /* how often a full disk is tried again */
  /* Tidying may take a while, so it waits for a pause. But it comes after so many bytes, half a segment, in
   * any case: the next segment should be there before it is needed. */
  UNTIDIED_BYTES_MAX = 8 * 1024 * 1024,
  TIDIED_BYTES_MIN = 2 * 1024 * 1024, /* at a time: a batch that comes meanwhile waits about a millisecond */
  /* How far the log is committed is noted when no batch has come for PAUSE_MS. Under load every batch has
   * news of it, and each note takes as long as a small write: then it is noted every NOTES_APART_MS. */
  PAUSE_MS = 2,
  NOTES_APART_MS = 20,
  TIMES_MAX = 32, /* notes of time that may wait for a slow disk */
};

_Static_assert((int)DISK_FORGET_COMMAND == (int)COMMAND_FORGET, "the disk must recognise a forget");

enum disk_work { WORK_WRITE, WORK_NOTE, WORK_LOAD, WORK_LOOK, WORK_SCRUB, WORK_TIDY, WORK_END };

struct disk_thread {
  /* The loop's. */
  uv_async_t news;
  uv_thread_t thread;
  disk_news_cb *tell;
  void *argument;           /* of tell(); the caller's */
  bool added;               /* since the last hand-over */
  struct disk_commit noted; /* the last one that it was given */
  struct history_sampler sampler;
  bool end_reported;

  /* Shared: under the mutex. */
  uv_mutex_t mutex;
  uv_cond_t changed;      /* ready, ending, or a commit to note */
  enum { BUSY, PAUSES, RESTS } state; /* a thread that pauses wakes by itself within PAUSE_MS */
  struct batch *gathered; /* owned; the loop adds to it */
  bool ready;             /* the thread may take `gathered` */
  bool ending;
  struct disk_commit commit; /* to be noted; index 0: none */
  struct disk_note times[TIMES_MAX]; /* written with the commit that includes them */
  size_t times_n;
  struct coracle_raft_position load; /* the first entry to be loaded; index 0: nobody asks */
  size_t load_bytes_max;
  bool has_loaded;           /* and not told yet */
  struct bytes loaded;       /* owned */
  const char *look_at;       /* how much room there is at this path; NULL: nobody asks. The caller's */
  uint64_t disk_bytes, disk_free_bytes;
  struct history_measures history; /* only the thread changes it */
  struct disk_space space;         /* likewise */
  struct scrub_measures scrub;     /* likewise */
  struct repair_state repair;      /* likewise */
  bool looks_for_stop;             /* the look that was asked for comes before a stop */
  bool has_looked_for_stop;        /* and it is done */
  bool is_rebuilding;              /* a deleted lock or folder is about to be made again */
  struct data_dir *look_dir; /* the directory at that path, or NULL; the caller's */
  bool gone; /* the directory is */
  struct histogram writes;
  uint64_t persisted;
  bool image_refused; /* and not told yet */
  enum forget_remainder forget_remainder; /* likewise */
  bool full;
  struct disk_fault why;
  bool ended;

  /* The thread's. */
  struct disk *disk; /* the caller's */
  struct log log;
  const char *path;      /* of the directory, from the first look on */
  struct data_dir *dir;  /* likewise; it may be NULL */
  bool writes_in_place;  /* its file system needs no free space to write into an allocated file */
  bool has_no_inodes;    /* its file system counts inodes, and none is free */
  struct batch *writing; /* owned */
  size_t untidied_bytes; /* written since it last tidied */
  bool tidy_due;
  uint64_t next_tidy_ns;          /* an idle thread does not begin the next step of tidying before this time */
  uint64_t scrub_rest_end_ns;     /* the scrub takes no step before this time */
  struct disk_commit noting;      /* index 0: none is to be noted */
  uint64_t noted_ns;              /* when a commit was last noted */
  uint64_t written_ns;            /* when a batch was last written */
  bool forgets;                   /* it was deleted, and nothing is written any more */
  uint64_t next_rebuild_ns; /* the lock and the folders are not checked before this time */
  bool has_failed_rebuild;  /* and that was logged */
};

/* ---- On the thread ---- */

/* Does nothing that could block: the disk may hang now, or the reader of the log. */
static _Noreturn void end_process(struct disk_thread *t, const struct disk_fault *fault) {
  log_printf(&t->log, NODE_LOG_ERROR,
             "exiting: %s. A failed disk operation is not retried, because the kernel may have discarded the "
             "data. Check the disk and the system log, then restart the node",
             fault->text);
  _exit(1);
}

static bool is_missing(const char *folder, const char *name) {
  struct bytes path = {0};
  bytes_printf(&path, "%s/%s", folder, name);
  const bool is = access(bytes_text(&path), F_OK) != 0 && errno == ENOENT;
  bytes_close(&path);
  return is;
}

static bool lacks_lock_or_folder(const struct disk_thread *t) {
  if (t->dir == NULL) return false;
  return data_dir_check_lock(t->dir) != DATA_DIR_LOCK_HELD || is_missing(t->path, "log") ||
         is_missing(t->path, "snapshot") || disk_log_is_replaced(t->disk);
}

/* The directory counts as gone for good, and nothing is written any more. */
static void give_up_directory(struct disk_thread *t) {
  t->forgets = true;
  uv_mutex_lock(&t->mutex);
  t->gone = true;
  uv_mutex_unlock(&t->mutex);
  uv_async_send(&t->news);
}

/* The disk has failed. Returns only if that is because the directory, or a folder of it, was deleted. */
static void heed_failure(struct disk_thread *t, const struct disk_fault *fault) {
  if (!lacks_lock_or_folder(t)) end_process(t, fault);
  give_up_directory(t);
}

/* Space that is kept for the superuser does not count. */
static void measure_file_system(struct disk_thread *t) {
  enum { TYPE_EXT4 = 0xef53, TYPE_XFS = 0x58465342, TYPE_TMPFS = 0x01021994 };
  struct statfs room;
  if (t->path == NULL || statfs(t->path, &room) != 0) return;
  t->writes_in_place = room.f_type == TYPE_EXT4 || room.f_type == TYPE_XFS || room.f_type == TYPE_TMPFS;
  t->has_no_inodes = room.f_files > 0 && room.f_ffree == 0;
  uv_mutex_lock(&t->mutex);
  t->disk_bytes = (uint64_t)room.f_blocks * (uint64_t)room.f_frsize;
  t->disk_free_bytes = (uint64_t)room.f_bavail * (uint64_t)room.f_frsize;
  uv_mutex_unlock(&t->mutex);
}

/* Logs the scrub's new lines, and shares its numbers with the loop. */
static void update_scrub(struct disk_thread *t) {
  for (struct disk_fault line; disk_scrub_next_line(t->disk, &line);)
    log_printf(&t->log, NODE_LOG_WARN, "%s", line.text);
  const struct scrub_measures measures = disk_scrub_measures(t->disk);
  uv_mutex_lock(&t->mutex);
  t->scrub = measures;
  uv_mutex_unlock(&t->mutex);
}

/* The log can take several segments between two looks. So the file system is also measured whenever files
 * have come or gone. */
static void update_space(struct disk_thread *t) {
  struct disk_space space = disk_get_space(t->disk);
  space.is_measured = space.is_measured && t->disk_bytes > 0;
  const struct repair_state repair = disk_repair_state(t->disk);
  const bool has_repair_changed =
      repair.is_needed != t->repair.is_needed || repair.failures != t->repair.failures;
  if (has_repair_changed) update_scrub(t); /* the cause is logged before the node draws the consequences */
  const bool has_changed =
      has_repair_changed || space.repair_needs_segment != t->space.repair_needs_segment ||
      space.repair_index != t->space.repair_index || space.is_measured != t->space.is_measured ||
      space.has_spare != t->space.has_spare || space.closed_bytes != t->space.closed_bytes ||
      space.disposable_bytes != t->space.disposable_bytes;
  if (has_changed) measure_file_system(t);
  space.volume_bytes = t->disk_bytes;
  space.free_bytes = t->disk_free_bytes;
  /* XFS and ZFS make inodes from free space, so they also report none when they only lack space. */
  enum { SPACE_FOR_INODES_BYTES = 1024 * 1024 };
  space.lacks_inodes = t->has_no_inodes && space.free_bytes >= SPACE_FOR_INODES_BYTES;
  if (!t->writes_in_place) space.unwritten_bytes = smaller_of(space.unwritten_bytes, space.free_bytes);
  uv_mutex_lock(&t->mutex);
  t->space = space;
  t->repair = repair;
  uv_mutex_unlock(&t->mutex);
  if (has_changed) uv_async_send(&t->news);
}

static void set_full(struct disk_thread *t, bool full, const struct disk_fault *why) {
  update_space(t);
  uv_mutex_lock(&t->mutex);
  const bool changed = t->full != full;
  t->full = full;
  if (full) t->why = *why;
  uv_mutex_unlock(&t->mutex);
  if (changed) uv_async_send(&t->news);
}

/* Somebody may be emptying the directory, which must then end up empty. So this waits until no file has gone
 * for a second. It counts its pauses, since the clock goes on while the whole machine stands still. */
static void wait_for_end_of_deletions(struct disk_thread *t) {
  enum { PAUSES_N = 10, STILL_MS = 100 };
  uv_mutex_lock(&t->mutex);
  t->is_rebuilding = true; /* a stop must not take this wait for a disk that hangs */
  uv_mutex_unlock(&t->mutex);
  uv_async_send(&t->news);

  size_t missing_n = SIZE_MAX;
  for (int pauses = 0; pauses < PAUSES_N; pauses++) {
    const size_t n = disk_count_missing_files(t->disk);
    if (n != missing_n) pauses = 0;
    missing_n = n;
    uv_sleep(STILL_MS);
  }
}

/* Takes the result of making `name` again. Returns true for a success. */
static bool report_rebuilt(struct disk_thread *t, const char *name, int error,
                           const struct disk_fault *fault) {
  if (error != 0 && !t->has_failed_rebuild)
    log_printf(&t->log, NODE_LOG_WARN, "scrub: %s is missing, and cannot be repaired yet: %s", name,
               fault->text);
  t->has_failed_rebuild = error != 0;
  if (error != 0) {
    disk_await_folders(t->disk, fault);
    update_space(t);
    return false;
  }
  log_printf(&t->log, NODE_LOG_WARN,
             "scrub: repaired %s: it was missing, and was made again. Find out what has deleted it", name);
  const struct scrub_measures measures = disk_scrub_count_repair(t->disk, uv_hrtime() / 1000000);
  uv_mutex_lock(&t->mutex);
  t->scrub = measures;
  uv_mutex_unlock(&t->mutex);
  uv_async_send(&t->news);
  return true;
}

/* The folder may be somebody's only copy of something, so it is not deleted. Returns true for a success. */
static bool move_replaced_log(struct disk_thread *t) {
  char name[FILES_NAME_BYTES_MAX];
  struct disk_fault fault;
  const int error = disk_move_replaced_log(t->disk, name, &fault);
  if (error != 0) return report_rebuilt(t, "log/", error, &fault);

  log_printf(&t->log, NODE_LOG_WARN,
             "scrub: log/ was replaced by another folder, which is now %s/%s. This node does not use it",
             t->path, name);
  return true;
}

/* Makes a deleted lock or folder again. This comes before all other work, which would fail without them. */
static void rebuild_directory(struct disk_thread *t) {
  enum { CHECKS_APART_MS = 10, TRIES_APART_MS = 1000 };
  struct disk_fault fault;
  const uint64_t now_ns = uv_hrtime();
  if (t->forgets || now_ns < t->next_rebuild_ns) return;
  t->next_rebuild_ns = now_ns + CHECKS_APART_MS * 1000000ull;
  disk_watch_open_segment(t->disk);
  if (!lacks_lock_or_folder(t)) return;
  t->next_rebuild_ns = now_ns + TRIES_APART_MS * 1000000ull;
  if (!t->has_failed_rebuild && disk_may_rebuild(t->disk)) wait_for_end_of_deletions(t);

  /* Older releases, and other hosts, do not see the lock on the directory itself. */
  const enum data_dir_lock lock = data_dir_check_lock(t->dir);
  if (lock == DATA_DIR_LOCK_TAKEN) {
    log_printf(&t->log, NODE_LOG_ERROR,
               "the file %s/lock was replaced, and another process uses the data directory. This node writes "
               "nothing more there",
               t->path);
    give_up_directory(t);
    return;
  }
  if (!disk_may_rebuild(t->disk)) return;
  if (lock == DATA_DIR_LOCK_LOST && !report_rebuilt(t, "lock", data_dir_lock_again(t->dir, &fault), &fault))
    return;
  if (disk_log_is_replaced(t->disk) && !move_replaced_log(t)) return;
  if (is_missing(t->path, "log") &&
      !report_rebuilt(t, "log/", disk_make_folder_again(t->disk, "log", &fault), &fault))
    return;
  if (is_missing(t->path, "snapshot") &&
      !report_rebuilt(t, "snapshot/", disk_make_folder_again(t->disk, "snapshot", &fault), &fault))
    return;
  disk_look_at_once(t->disk);
  t->next_rebuild_ns = 0;
}

/* Trims the history, and logs when a limit makes it shorter than --history. */
static void maintain_history(struct disk_thread *t, const struct disk_sample *sample) {
  struct history_measures history;
  struct disk_fault warning;
  if (disk_maintain_history(t->disk, sample, &history, &warning)) t->tidy_due = true;
  if (warning.text[0] != '\0') log_printf(&t->log, NODE_LOG_WARN, "%s", warning.text);
  if (history.limit != HISTORY_NOT_LIMITED && history.limit != t->history.limit) {
    if (history.limit == HISTORY_LIMITED_BY_DISK)
      log_printf(
          &t->log, NODE_LOG_WARN,
          "the disk is nearly full, so the history is cut shorter than --history: free some disk space");
    else
      log_printf(&t->log, NODE_LOG_INFO,
                 "the history has reached its limit of %.1f MB, so it is cut shorter than --history: raise "
                 "--history-bytes to keep more",
                 (double)history.bytes_max / 1e6);
  }
  if (history.lost_revision != 0 && t->history.lost_revision == 0)
    log_printf(&t->log, NODE_LOG_WARN,
               "the disk had no room to keep revision %" PRIu64
               " in the history, so the drop or bulk change after it cannot be undone on this node",
               history.lost_revision);
  uv_mutex_lock(&t->mutex);
  t->history = history;
  uv_mutex_unlock(&t->mutex);
}

/* A file or folder that was deleted a moment ago must be repaired before the node stops. And whatever has
 * hindered a repair may have been mended a moment ago. */
static void look_for_stop(struct disk_thread *t) {
  t->next_rebuild_ns = 0;
  rebuild_directory(t);
  if (!t->forgets) disk_look_at_once(t->disk);
  update_scrub(t);
  measure_file_system(t);
  update_space(t);
  uv_mutex_lock(&t->mutex);
  t->has_looked_for_stop = true;
  uv_mutex_unlock(&t->mutex);
  uv_async_send(&t->news);
}

/* The process must not end in silence. Nothing can be repaired any more. */
static void look_at_end(struct disk_thread *t) {
  const bool is_gone = t->forgets || disk_look_at_once(t->disk) == DISK_LOOK_GONE;
  update_scrub(t);
  update_space(t);
  uv_mutex_lock(&t->mutex);
  t->gone = is_gone; /* decides the exit status */
  uv_mutex_unlock(&t->mutex);
  if (is_gone && t->path != NULL)
    log_printf(
        &t->log, NODE_LOG_ERROR,
        "this node's data is gone: the data directory %s was deleted, moved or unmounted. Unless other "
        "nodes have the documents, put the directory back before the next start, or restore a backup",
        t->path);
}

/* Finds out how much room there is, and whether the directory is, if the loop has asked. */
static void look_at_room(struct disk_thread *t) {
  uv_mutex_lock(&t->mutex);
  const char *path = t->look_at;
  t->look_at = NULL;
  if (path != NULL) t->dir = t->look_dir;
  const bool is_for_stop = t->looks_for_stop && !t->has_looked_for_stop;
  uv_mutex_unlock(&t->mutex);
  if (path == NULL) return;
  t->path = path;
  if (is_for_stop) {
    look_for_stop(t);
    return;
  }

  const enum disk_look look = t->forgets ? DISK_LOOK_GONE : disk_look(t->disk);
  uv_mutex_lock(&t->mutex);
  t->gone = look == DISK_LOOK_GONE;
  if (!t->looks_for_stop) t->is_rebuilding = false;
  uv_mutex_unlock(&t->mutex);
  update_scrub(t);

  measure_file_system(t);
  char notes[FILES_NAME_BYTES_MAX];
  struct disk_sample sample = {.now_ms = shell_now_ms(),
                               .wall_ms = shell_wall_ms(),
                               .bytes = t->disk_bytes,
                               .free_bytes = t->disk_free_bytes,
                               .lacks_notes = look == DISK_LOOK_IN_PLACE && disk_notes_name(t->disk, notes) &&
                                              is_missing(path, notes)};
  if (!t->forgets) maintain_history(t, &sample);
  update_space(t);
  uv_async_send(&t->news);
}

/* Reads entries back, if the loop has asked. */
static void load_entries(struct disk_thread *t) {
  struct bytes loaded = {0};
  struct disk_fault fault = {0};
  uv_mutex_lock(&t->mutex);
  const struct coracle_raft_position first = t->load;
  const size_t bytes_max = t->load_bytes_max;
  t->load.index = 0;
  uv_mutex_unlock(&t->mutex);
  if (first.index == 0) return;
  if (!t->forgets && disk_load(t->disk, first, bytes_max, &loaded, &fault) != 0)
    log_printf(&t->log, NODE_LOG_WARN,
               "cannot read log entry %" PRIu64 " from disk: %s. The documents are intact, and followers get "
               "a snapshot instead. Check the disk and the system log",
               first.index, fault.text);
  uv_mutex_lock(&t->mutex);
  t->loaded = loaded;
  t->has_loaded = true;
  uv_mutex_unlock(&t->mutex);
  uv_async_send(&t->news);
}

/* Under the mutex: whether the loop wants something that cannot wait for the next attempt at a batch. */
static bool is_called_away(const struct disk_thread *t) {
  return t->ending || t->load.index != 0 || (t->looks_for_stop && !t->has_looked_for_stop);
}

/* Makes the batch durable and tells the loop. The disk may be full for a long time: tidying finds room if the
 * data directory itself has some to give. False when the thread is to end before that. */
static bool write_batch(struct disk_thread *t) {
  struct disk_fault fault = {0};
  uint64_t took_us;
  for (;;) {
    const uint64_t begun_ns = uv_hrtime();
    int error = t->forgets ? 0 : disk_write(t->disk, t->writing, &fault);
    took_us = (uv_hrtime() - begun_ns) / 1000;
    if (error != 0 && error != CORACLE_EFULL) {
      heed_failure(t, &fault);
      error = 0;
    }
    if (error == 0) break;
    set_full(t, true, &fault);
    t->tidy_due = true;

    const uint64_t until_ns = uv_hrtime() + RETRY_MS * 1000000ull;
    uv_mutex_lock(&t->mutex);
    for (uint64_t now_ns; !is_called_away(t) && (now_ns = uv_hrtime()) < until_ns;)
      uv_cond_timedwait(&t->changed, &t->mutex, until_ns - now_ns);
    const bool is_ending = t->ending;
    uv_mutex_unlock(&t->mutex);
    if (is_ending) return false;
    rebuild_directory(t);
    load_entries(t); /* a follower that catches up may be the next leader, with room */
    look_at_room(t);
    error = disk_tidy(t->disk, &fault);
    if (error != 0 && error != CORACLE_EFULL) heed_failure(t, &fault);
  }

  t->written_ns = uv_hrtime();
  update_space(t);
  uv_mutex_lock(&t->mutex);
  t->persisted = batch_sequence(t->writing);
  histogram_add(&t->writes, took_us, 1);
  if (disk_image_refused(t->disk)) t->image_refused = true;
  const enum forget_remainder remainder = disk_forget_remainder(t->disk);
  if (remainder != FORGET_REMAINDER_NONE) t->forget_remainder = remainder;
  uv_mutex_unlock(&t->mutex);
  uv_async_send(&t->news);
  t->untidied_bytes += batch_bytes(t->writing);
  /* If this segment is the last that fits, the node must learn it before more writes use up the reserve. */
  const bool may_be_full = !t->space.has_spare && t->space.free_bytes < t->space.segment_bytes;
  if (t->space.is_measured && may_be_full && !t->full) t->untidied_bytes += UNTIDIED_BYTES_MAX;
  if (t->full && !t->space.is_measured) t->next_tidy_ns = 0; /* a new snapshot has made files needless */
  t->tidy_due = true;
  batch_clear(t->writing);
  return true;
}

/* Writes the notes of time whose entries are durable, like that of t->noting. */
static void note_times(struct disk_thread *t) {
  struct disk_note times[TIMES_MAX];
  size_t n = 0;
  uv_mutex_lock(&t->mutex);
  for (; n < t->times_n &&
         (t->times[n].commit.index <= t->noting.index || t->times[n].commit.id != t->noting.id);
       n++)
    times[n] = t->times[n];
  t->times_n -= n;
  memmove(t->times, t->times + n, t->times_n * sizeof *times);
  uv_mutex_unlock(&t->mutex);
  for (size_t i = 0; i < n && !t->forgets; i++) disk_note_time(t->disk, &times[i]);
}

static uint64_t paused_ns(const struct disk_thread *t) {
  return t->written_ns + PAUSE_MS * 1000000ull;
}

/* Returns when a commit is to be noted. */
static uint64_t note_due_ns(const struct disk_thread *t) {
  return smaller_of(paused_ns(t), t->noted_ns + NOTES_APART_MS * 1000000ull);
}

/* Returns the time until the scrub's next step; UINT64_MAX: it has none. */
static uint64_t scrub_wait_ns(const struct disk_thread *t, uint64_t now_ns) {
  const uint64_t due_ms = disk_scrub_due_ms(t->disk);
  if (due_ms == UINT64_MAX || t->ending || t->forgets || t->gone) return UINT64_MAX;
  const uint64_t due_ns = due_ms * 1000000;
  return saturating_sub(due_ns > t->scrub_rest_end_ns ? due_ns : t->scrub_rest_end_ns, now_ns);
}

/* A batch that comes during a step has to wait. So the scrub rests many times as long as each step took, and
 * takes a fixed share of the thread's time on any disk. */
static void scrub(struct disk_thread *t) {
  enum { REST_FACTOR = 40, REST_MS_MIN = 2, REST_MS_MAX = 1000 };
  const uint64_t begun_ns = uv_hrtime();
  const struct scrub_measures measures = disk_scrub_step(t->disk, begun_ns / 1000000);
  const uint64_t now_ns = uv_hrtime();
  t->scrub_rest_end_ns = now_ns + REST_MS_MIN * 1000000ull +
                         smaller_of(REST_FACTOR * (now_ns - begun_ns), REST_MS_MAX * 1000000ull);

  const bool has_damage = measures.damaged_n > 0 || measures.repaired_n != t->scrub.repaired_n;
  if (has_damage || t->full) t->tidy_due = true; /* a full disk is tried again only in an undisturbed rest */
  update_scrub(t);
  if (!has_damage) return;
  update_space(t);
  uv_async_send(&t->news);
}

/* Waits until there is something to do, and takes it from the loop. A batch comes before a commit to note,
 * and both come before tidying, unless too much was written since the last time. An ending thread does not
 * tidy. */
static enum disk_work wait_for_work(struct disk_thread *t) {
  enum disk_work work = WORK_TIDY;
  uv_mutex_lock(&t->mutex);
  while (t->ending || t->untidied_bytes < UNTIDIED_BYTES_MAX) {
    if (t->look_at != NULL) {
      work = WORK_LOOK;
      break;
    }
    /* The loop asks for the next load only when it has this one, so batches get their turn in between. */
    if (t->load.index != 0 && !t->ending) {
      work = WORK_LOAD;
      break;
    }
    /* The scrub comes before a batch, or a busy node would never finish one. */
    const uint64_t now_ns = uv_hrtime(), scrub_ns = scrub_wait_ns(t, now_ns);
    if (scrub_ns == 0) {
      work = WORK_SCRUB;
      break;
    }
    if (t->ready) {
      work = WORK_WRITE;
      break;
    }
    uint64_t note_ns = UINT64_MAX; /* until a commit is to be noted; UINT64_MAX: there is none */
    if (t->commit.index > 0 || t->noting.index > 0) {
      const uint64_t due_ns = note_due_ns(t);
      note_ns = t->ending || now_ns >= due_ns ? 0 : due_ns - now_ns;
    }
    if (note_ns == 0 || t->ending) {
      work = note_ns == 0 ? WORK_NOTE : WORK_END;
      break;
    }
    if (t->tidy_due && now_ns >= t->next_tidy_ns) break;
    if (t->tidy_due) note_ns = smaller_of(note_ns, PAUSE_MS * 1000000ull);
    /* The news of a batch's commit comes a moment after it, and is to wait for a pause anyway. So the thread
     * waits that pause out by itself, and the loop need not wake it. */
    if (note_ns == UINT64_MAX && now_ns < paused_ns(t)) note_ns = paused_ns(t) - now_ns;
    if (note_ns != UINT64_MAX) {
      t->state = PAUSES;
      uv_cond_timedwait(&t->changed, &t->mutex, note_ns);
      continue;
    }
    t->state = RESTS;
    if (scrub_ns < (t->full ? RETRY_MS * 1000000ull : UINT64_MAX))
      uv_cond_timedwait(&t->changed, &t->mutex, scrub_ns);
    else if (!t->full)
      uv_cond_wait(&t->changed, &t->mutex);
    else if (uv_cond_timedwait(&t->changed, &t->mutex, RETRY_MS * 1000000ull) == UV_ETIMEDOUT)
      break;
  }
  t->state = BUSY;

  if (work == WORK_WRITE) {
    struct batch *written = t->writing;
    t->writing = t->gathered;
    t->gathered = written;
    t->ready = false;
  }
  /* All entries of that commit are durable, or in the batch that was taken. */
  if (work == WORK_WRITE || work == WORK_NOTE) {
    if (t->commit.index > 0) t->noting = t->commit;
    t->commit.index = 0;
  }
  uv_mutex_unlock(&t->mutex);
  return work;
}

/* Releasing blocks keeps a device busy, above all one that is mounted with `discard`, and syncs queue behind
 * it. So the thread rests after each step, in proportion to the time that the step took. */
static uint64_t tidy_rest_end_ns(uint64_t begun_ns) {
  enum { REST_FACTOR = 4, REST_MS_MAX = 50 };
  const uint64_t now_ns = uv_hrtime();
  return now_ns + smaller_of(REST_FACTOR * (now_ns - begun_ns), REST_MS_MAX * 1000000ull);
}

static void run(void *argument) {
  struct disk_thread *t = argument;
  struct disk_fault fault = {0};
  int error;
  bool is_tidy;
  uint64_t begun_ns;
  pthread_setname_np(pthread_self(), "coracle-disk");
  for (bool goes_on = true; goes_on;) {
    const enum disk_work work = wait_for_work(t);
    if (work != WORK_END) rebuild_directory(t);
    switch (work) {
    case WORK_WRITE:
      /* Nothing is written after a batch that was given up: like a crash, this loses only a tail. */
      goes_on = write_batch(t);
      if (!goes_on || t->noting.index == 0 || uv_hrtime() < note_due_ns(t)) break;
      /* fallthrough */
    case WORK_NOTE:
      /* The entries up to there are durable: they were handed over no later than the last batch that was
       * taken. */
      if (!t->forgets && disk_note_commit(t->disk, &t->noting, &fault) != 0) heed_failure(t, &fault);
      note_times(t);
      t->noting.index = 0;
      t->noted_ns = uv_hrtime();
      break;
    case WORK_LOAD:
      load_entries(t);
      break;
    case WORK_LOOK:
      look_at_room(t);
      break;
    case WORK_SCRUB:
      scrub(t);
      break;
    case WORK_TIDY:
      /* Files are released faster than they are written, however seldom there is a pause. */
      is_tidy = true;
      begun_ns = uv_hrtime();
      error = t->forgets
                  ? 0
                  : disk_tidy_step(t->disk, TIDIED_BYTES_MIN + 2 * t->untidied_bytes, &is_tidy, &fault);
      if (error != 0 && error != CORACLE_EFULL) heed_failure(t, &fault);
      set_full(t, error == CORACLE_EFULL,
               &fault); /* full until another segment has room, not only the one in use */
      t->untidied_bytes = 0;
      t->tidy_due = !is_tidy;
      t->next_tidy_ns = is_tidy ? 0 : tidy_rest_end_ns(begun_ns);
      /* An allocation that fails can be slow, so it is not repeated after each chunk of a snapshot. */
      if (error == CORACLE_EFULL) t->next_tidy_ns = uv_hrtime() + RETRY_MS * 1000000ull;
      break;
    case WORK_END:
      goes_on = false;
      break;
    }
  }
  look_at_end(t);
  uv_mutex_lock(&t->mutex);
  t->ended = true;
  uv_mutex_unlock(&t->mutex);
  uv_async_send(&t->news);
}

/* ---- On the loop ---- */

static void on_news(uv_async_t *async) {
  struct disk_thread *t = async->data;
  /* An earlier wake-up may have seen the end before the thread sent its last one. */
  if (t->end_reported) return;
  uv_mutex_lock(&t->mutex);
  const struct disk_fault why = t->why;
  const struct histogram writes = t->writes;
  struct bytes loaded = t->loaded;
  const struct disk_news news = {.persisted = t->persisted,
                                 .image_refused = t->image_refused,
                                 .forget_remainder = t->forget_remainder,
                                 .full = t->full,
                                 .why = why.text,
                                 .writes = &writes,
                                 .disk_bytes = t->disk_bytes,
                                 .disk_free_bytes = t->disk_free_bytes,
                                 .history = t->history,
                                 .space = t->space,
                                 .scrub = t->scrub,
                                 .repair = t->repair,
                                 .has_looked_for_stop = t->has_looked_for_stop,
                                 .is_rebuilding = t->is_rebuilding,
                                 .has_loaded = t->has_loaded,
                                 .loaded = slice_of_bytes(&loaded),
                                 .gone = t->gone,
                                 .ended = t->ended};
  t->image_refused = t->has_loaded = false;
  t->forget_remainder = FORGET_REMAINDER_NONE;
  t->loaded = (struct bytes){0};
  uv_mutex_unlock(&t->mutex);
  t->end_reported = news.ended;
  t->tell(t->argument, &news);
  bytes_close(&loaded);
}

static void on_closed(uv_handle_t *handle) {
  struct disk_thread *t = handle->data;
  batch_free(t->gathered);
  batch_free(t->writing);
  bytes_close(&t->loaded);
  uv_cond_destroy(&t->changed);
  uv_mutex_destroy(&t->mutex);
  free(t);
}

struct disk_thread *disk_thread_start(uv_loop_t *loop, struct disk *disk, const struct log *log,
                                      disk_news_cb *tell, void *argument) {
  struct disk_thread *t = memory_zalloc(sizeof *t);
  sigset_t all, before;
  if (uv_async_init(loop, &t->news, on_news) != 0) {
    free(t);
    return NULL;
  }
  if (uv_mutex_init(&t->mutex) != 0 || uv_cond_init(&t->changed) != 0) abort(); /* out of memory */
  t->news.data = t;
  t->disk = disk;
  t->log = *log;
  t->tell = tell;
  t->argument = argument;
  t->gathered = batch_new();
  t->writing = batch_new();
  t->tidy_due = true;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before); /* signals are for the loop's thread */
  const int error = uv_thread_create(&t->thread, run, t);
  pthread_sigmask(SIG_SETMASK, &before, NULL);
  if (error == 0) return t;
  uv_close((uv_handle_t *)&t->news, on_closed);
  return NULL;
}

void disk_thread_mark_bulk(struct disk_thread *t, uint64_t index) {
  uv_mutex_lock(&t->mutex);
  batch_add_bulk(t->gathered, (struct bulk_range){index, index});
  uv_mutex_unlock(&t->mutex);
}

void disk_thread_add(struct disk_thread *t, const struct node_persist *persist) {
  uv_mutex_lock(&t->mutex);
  if (persist->identity) batch_add_identity(t->gathered, persist->id, persist->cluster);
  batch_add(t->gathered, persist->sequence, persist->raft, persist->own_image);
  if (persist->may_take_spare) batch_offer_spare(t->gathered);
  if (persist->begins_segment) batch_begin_segment(t->gathered);
  if (persist->forget_revision != 0) batch_add_forget(t->gathered, persist->forget_revision);
  uv_mutex_unlock(&t->mutex);
  t->added = true;
}

/* Wakes the thread only when the mutex is free: else it would wake, and go to sleep again for the mutex. */
static void unlock_and_wake(struct disk_thread *t, bool wakes) {
  if (wakes) t->state = BUSY;
  uv_mutex_unlock(&t->mutex);
  if (wakes) uv_cond_signal(&t->changed);
}

void disk_thread_hand_over(struct disk_thread *t) {
  if (!t->added) return;
  t->added = false;
  uv_mutex_lock(&t->mutex);
  t->ready = !batch_is_empty(t->gathered); /* it may have been taken in the middle of the turn */
  unlock_and_wake(t, t->state != BUSY);
}

void disk_thread_load(struct disk_thread *t, struct coracle_raft_position first, size_t bytes_max) {
  uv_mutex_lock(&t->mutex);
  t->load = first;
  t->load_bytes_max = bytes_max;
  unlock_and_wake(t, true);
}

void disk_thread_note_commit(struct disk_thread *t, const struct disk_commit *commit) {
  if (t->noted.index == commit->index && t->noted.id == commit->id) return;
  t->noted = *commit;
  uv_mutex_lock(&t->mutex);
  t->commit = *commit;
  unlock_and_wake(t, t->state == RESTS);
}

void disk_thread_sample(struct disk_thread *t, uint64_t fresh_ms) {
  const struct history_sample sample = {t->noted, shell_now_ms(), shell_wall_ms(), fresh_ms};
  struct disk_note notes[HISTORY_SAMPLE_NOTES_MAX];
  const size_t n = history_sample(&t->sampler, &sample, notes);
  if (n == 0) return;
  uv_mutex_lock(&t->mutex);
  for (size_t i = 0; i < n; i++) {
    if (t->times_n < TIMES_MAX) {
      t->times[t->times_n++] = notes[i];
    } else {
      t->times[TIMES_MAX - 1].has_gap = true;
      t->times[TIMES_MAX - 1].clock_was_set |= notes[i].clock_was_set;
    }
  }
  t->commit = t->noted;
  unlock_and_wake(t, t->state == RESTS);
}

void disk_thread_look(struct disk_thread *t, const char *data_dir, struct data_dir *dir) {
  uv_mutex_lock(&t->mutex);
  t->look_dir = dir;
  t->look_at = data_dir;
  unlock_and_wake(t, t->state == RESTS);
}

void disk_thread_look_for_stop(struct disk_thread *t, const char *data_dir) {
  uv_mutex_lock(&t->mutex);
  t->look_at = data_dir;
  t->looks_for_stop = true;
  unlock_and_wake(t, true);
}

void disk_thread_end(struct disk_thread *t) {
  disk_thread_hand_over(t);
  /* The last entries get their note too, and then a gap. */
  disk_thread_sample(t, t->sampler.last.fresh_ms);
  disk_thread_sample(t, 0);
  uv_mutex_lock(&t->mutex);
  t->ending = true;
  unlock_and_wake(t, true);
}

void disk_thread_close(struct disk_thread *t) {
  uv_thread_join(&t->thread);
  uv_close((uv_handle_t *)&t->news, on_closed);
}

/* The passes of the scrub (disk/scrub.h): when they begin, which files they read, and what each must hold. */
#include "disk/internal.h"

#include "base/memory.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <xxhash.h>

void scrub_init(struct disk *disk) {
  disk->scrub = (struct scrubber){.pass = QUEUE_OF(struct scrub_file),
                                  .damage = QUEUE_OF(struct scrub_damage),
                                  .lines = QUEUE_OF(struct disk_fault)};
}

void scrub_close(struct disk *disk) {
  queue_close(&disk->scrub.pass);
  queue_close(&disk->scrub.damage);
  queue_close(&disk->scrub.lines);
  XXH3_freeState(disk->scrub.records);
}

void scrub_forget_files(struct disk *disk) {
  struct scrubber *s = &disk->scrub;
  while (s->pass.n > 0) queue_pop(&s->pass);
  for (size_t i = s->damage.n; i-- > 0;)
    if (((const struct scrub_damage *)queue_at(&s->damage, i))->file.kind != SCRUB_META)
      queue_remove(&s->damage, i);
  s->cursor = (struct scrub_cursor){0};
  s->commit.index = s->acknowledged.index = s->snapshot_index = 0;
  s->failures = 0;
}

/* ---- The files that the node has ---- */

void scrub_file_name(struct scrub_file file, char name[FILES_NAME_BYTES_MAX]) {
  const char *fixed = NULL;
  switch (file.kind) {
  case SCRUB_META:
    fixed = meta_name((int)file.number);
    break;
  case SCRUB_COMMIT:
    fixed = COMMIT_NAME;
    break;
  case SCRUB_ACKNOWLEDGED:
    fixed = ACKNOWLEDGED_NAME;
    break;
  case SCRUB_SPARE:
    fixed = LOG_SPARE;
    break;
  case SCRUB_SEGMENT:
    log_name(file.number, name);
    break;
  case SCRUB_SNAPSHOT:
    snapshot_name(file.number, name);
    break;
  case SCRUB_HISTORY_SEGMENT:
    history_name(HISTORY_SEGMENT, file.number, name);
    break;
  case SCRUB_HISTORY_SNAPSHOT:
    history_name(HISTORY_SNAPSHOT, file.number, name);
    break;
  case SCRUB_NOTES:
    history_name(HISTORY_NOTES, file.number, name);
    break;
  }
  if (fixed != NULL) snprintf(name, FILES_NAME_BYTES_MAX, "%s", fixed);
}

const struct log_segment *scrub_find_segment(const struct disk *disk, uint64_t number) {
  const struct log *log = disk->log;
  if (log->segments_n == 0 || number < log->segments[0].number || number > log_number(log)) return NULL;
  return &log->segments[number - log->segments[0].number];
}

const struct history_file *scrub_find_kept(const struct queue *files, uint64_t number) {
  for (size_t i = 0; i < files->n; i++) {
    const struct history_file *file = queue_at(files, i);
    if (file->number == number) return file;
  }
  return NULL;
}

static void add_file(struct queue *files, enum scrub_kind kind, uint64_t number) {
  *(struct scrub_file *)queue_push(files) = (struct scrub_file){kind, number};
}

static void add_kept_files(struct queue *files, enum scrub_kind kind, const struct queue *kept) {
  for (size_t i = 0; i < kept->n; i++)
    add_file(files, kind, ((const struct history_file *)queue_at(kept, i))->number);
}

/* Appends all files, as struct scrub_file. Those that a start needs come first. A repair may begin a segment,
 * so the spare comes before the segments. */
static void list_files(const struct disk *disk, struct queue *files) {
  const struct log *log = disk->log;
  const struct history_keeper *h = &disk->history;
  add_file(files, SCRUB_META, 0);
  add_file(files, SCRUB_META, 1);
  if (disk->scrub.commit.index > 0) add_file(files, SCRUB_COMMIT, 0);
  if (disk->scrub.acknowledged.index > 0) add_file(files, SCRUB_ACKNOWLEDGED, 0);
  if (log->spare >= 0) add_file(files, SCRUB_SPARE, log->number_next);
  for (size_t i = 0; i < log->segments_n; i++) add_file(files, SCRUB_SEGMENT, log->segments[i].number);
  if (disk->snapshot > 0) add_file(files, SCRUB_SNAPSHOT, disk->snapshot);
  add_kept_files(files, SCRUB_HISTORY_SEGMENT, &h->segments);
  for (size_t i = 0; i < h->bases.n; i++) {
    const struct history_base *base = queue_at(&h->bases, i);
    if (base->bytes > 0) add_file(files, SCRUB_HISTORY_SNAPSHOT, base->index);
  }
  add_kept_files(files, SCRUB_NOTES, &h->notes);
}

bool scrub_has_file(const struct disk *disk, struct scrub_file file) {
  struct queue files = QUEUE_OF(struct scrub_file);
  bool is_found = false;
  list_files(disk, &files);
  for (size_t i = 0; i < files.n && !is_found; i++) {
    const struct scrub_file *other = queue_at(&files, i);
    is_found = other->kind == file.kind && other->number == file.number;
  }
  queue_close(&files);
  return is_found;
}

/* ---- Checking one file ---- */

static int check_position(const struct disk *disk, const struct files *files, const char *name,
                          const char kind[4], struct coracle_raft_position position,
                          struct disk_fault *fault) {
  uint8_t content[POSITION_FILE_BYTES + 1]; /* one more, to find a file that is too long */
  struct bytes expected = {0};
  size_t n;
  const int error = io_read_file(files, name, content, sizeof content, &n, fault);
  if (error != 0) return error;
  position_put(&expected, kind, &disk->meta.stamp, position);
  const bool is_equal = n == expected.n && memcmp(content, expected.data, n) == 0;
  bytes_close(&expected);
  return is_equal ? 0 : CORACLE_EDAMAGED;
}

/* The file is opened for each step, since an open file would keep its space after it was deleted. */
static int check_snapshot_block(struct disk *disk, const struct files *files, const char *name,
                                struct disk_fault *fault) {
  struct scrub_cursor *cursor = &disk->scrub.cursor;
  struct snapshot_reader *reader;
  struct slice block;
  int error = snapshot_reader_open(files, name, &reader, fault);
  if (error != 0) return error;
  snapshot_reader_seek(reader, cursor->offset++);
  error = snapshot_reader_next(reader, &block, fault);
  if (error == 0 && !stamp_equal(snapshot_reader_stamp(reader), &disk->meta.stamp)) error = CORACLE_EDAMAGED;
  cursor->is_done = block.n < SNAPSHOT_BLOCK_BYTES;
  disk->scrub.measures.read_bytes += block.n;
  snapshot_reader_free(reader);
  return error;
}

/* Checks the part of the file at the cursor. Any error means damage; only CORACLE_EIO has a useful fault. */
static int check_part(struct disk *disk, struct scrub_file file, const char *name, uint64_t now_ms,
                      struct disk_fault *fault) {
  const struct files files = io_uncached(disk->files);
  struct scrubber *s = &disk->scrub;
  const struct coracle_raft_position commit = {.index = s->commit.index, .term = s->commit.term};
  switch (file.kind) {
  case SCRUB_SPARE:
  case SCRUB_SEGMENT:
  case SCRUB_HISTORY_SEGMENT:
    return segment_check_step(disk, &files, file, now_ms, fault);
  case SCRUB_SNAPSHOT:
  case SCRUB_HISTORY_SNAPSHOT:
    return check_snapshot_block(disk, &files, name, fault);
  case SCRUB_META:
    s->cursor.is_done = true;
    return meta_check(&files, &disk->meta, (int)file.number, fault);
  case SCRUB_COMMIT:
    s->cursor.is_done = true;
    return check_position(disk, &files, name, stamp_commit, commit, fault);
  case SCRUB_ACKNOWLEDGED:
    s->cursor.is_done = true;
    return check_position(disk, &files, name, stamp_acknowledged, s->acknowledged, fault);
  case SCRUB_NOTES:
    break;
  }
  s->cursor.is_done = true;
  return notes_check(&files, &disk->meta.stamp, scrub_find_kept(&disk->history.notes, file.number));
}

/* An operator may delete the whole history. The keeper then finds its notes missing, and loads it anew. */
static bool is_history_deleted(const struct disk *disk) {
  char name[FILES_NAME_BYTES_MAX];
  return !disk_notes_name(disk, name) || io_is_missing(disk->files, name);
}

static int stop_listing(void *argument, const char *name) {
  (void)argument, (void)name;
  return 1;
}

/* A repair would fail to make a file in a missing folder. The disk's thread either makes the folder again, or
 * takes the directory for gone (net/disk_thread.c). */
bool scrub_lacks_folder(const struct files *files) {
  return files->list(files->context, LOG_FOLDER, stop_listing, NULL) == -ENOENT ||
         files->list(files->context, SNAPSHOT_FOLDER, stop_listing, NULL) == -ENOENT;
}

static bool is_open_segment(const struct disk *disk, struct scrub_file file) {
  return file.kind == SCRUB_SEGMENT && file.number == log_number(disk->log);
}

/* Reports a file that is missing, replaced, resized or overwritten. */
static void report_if_lost(struct disk *disk, struct scrub_file file, const char *name) {
  struct disk_fault problem;
  if (file.kind >= SCRUB_HISTORY_SEGMENT && is_history_deleted(disk)) return;
  const bool is_open = is_open_segment(disk, file);
  const bool is_missing = is_open ? look_lacks_open_segment(disk) : io_is_missing(disk->files, name);
  const bool is_resized = !is_missing && look_finds_wrong_size(disk, file);
  const bool is_overwritten =
      file.kind == SCRUB_SEGMENT && scrub_find_segment(disk, file.number)->is_overwritten;

  if ((!is_missing && !is_resized && !is_overwritten) || look_may_be_emptied(disk)) return;

  if (is_missing)
    disk_fault_set(&problem, io_is_missing(disk->files, name) ? "%s is missing" : "%s was replaced", name);
  else
    disk_fault_set(&problem, "%s is damaged: %s", name,
                   is_resized ? "its size has changed" : "its last entries were overwritten");
  repairs_add(disk, file, problem.text);

  /* The repair of a segment may need the next one at once, and must not get a short file. */
  if (file.kind == SCRUB_SPARE && !is_missing) log_give_up_spare(disk->log);
  if (!is_open) return;
  repairs_find(disk, file.kind, file.number)->was_open = true;
  disk->log->is_deleted = true;
}

/* The check of a file has failed. A lack of descriptors or memory says nothing about the file. */
static void report_failure(struct disk *disk, struct scrub_file file, const char *name, int error,
                           const struct disk_fault *fault) {
  const struct files *files = disk->files;
  struct disk_fault problem = *fault;
  const int handle = files->open(files->context, name, FILES_READ);
  if (handle >= 0) files->close(files->context, handle);
  if (handle == -EMFILE || handle == -ENFILE || handle == -ENOMEM) return;
  if (error != CORACLE_EIO) disk_fault_set(&problem, "%s is damaged", name);

  /* A copy in the place of the open segment fails its check too, but the log must also leave that file. */
  if (handle == -ENOENT || (is_open_segment(disk, file) && look_lacks_open_segment(disk)))
    report_if_lost(disk, file, name);
  else
    repairs_add(disk, file, problem.text);
}

/* ---- Passes ---- */

static void continue_pass(struct disk *disk, uint64_t now_ms) {
  struct scrubber *s = &disk->scrub;
  const struct scrub_file file = *(const struct scrub_file *)queue_at(&s->pass, 0);
  if (scrub_has_file(disk, file) && repairs_find(disk, file.kind, file.number) == NULL) {
    char name[FILES_NAME_BYTES_MAX];
    struct disk_fault fault = {0};
    scrub_file_name(file, name);
    const int error = check_part(disk, file, name, now_ms, &fault);
    if (error == 0 && !s->cursor.is_done) return;
    if (error != 0) report_failure(disk, file, name, error, &fault);
  }
  queue_pop(&s->pass);
  s->cursor = (struct scrub_cursor){0};
  if (s->pass.n == 0) s->measures.passes++;
}

uint64_t disk_scrub_due_ms(const struct disk *disk) {
  const struct scrubber *s = &disk->scrub;
  if (s->is_halted) return UINT64_MAX;
  if (disk->options.scrub_interval_ms == 0) return s->damage.n > 0 ? s->next_repair_ms : UINT64_MAX;
  if (s->pass.n > 0) return 0;
  return s->damage.n > 0 ? smaller_of(s->next_pass_ms, s->next_repair_ms) : s->next_pass_ms;
}

struct scrub_measures disk_scrub_measures(const struct disk *disk) {
  struct scrub_measures measures = disk->scrub.measures;
  measures.damaged_n = disk->scrub.damage.n;
  return measures;
}

struct scrub_measures disk_scrub_step(struct disk *disk, uint64_t now_ms) {
  struct scrubber *s = &disk->scrub;
  const uint64_t interval_ms = disk->options.scrub_interval_ms;
  assert(!disk->is_blocked && !s->is_halted);
  if (s->next_pass_ms == 0) s->next_pass_ms = now_ms + smaller_of(interval_ms, SCRUB_FIRST_PASS_MS);
  if (interval_ms > 0 && s->pass.n == 0 && now_ms >= s->next_pass_ms) {
    if (s->records == NULL) s->records = XXH3_createState();
    if (s->records == NULL) memory_exhausted();
    s->next_pass_ms = now_ms + interval_ms;
    list_files(disk, &s->pass);
  }
  if (s->pass.n > 0) continue_pass(disk, now_ms);
  if (s->damage.n > 0 && now_ms >= s->next_repair_ms) repairs_step(disk, now_ms);
  return disk_scrub_measures(disk);
}

bool disk_scrub_next_line(struct disk *disk, struct disk_fault *line) {
  struct queue *lines = &disk->scrub.lines;
  if (lines->n == 0) return false;
  *line = *(const struct disk_fault *)queue_at(lines, 0);
  queue_pop(lines);
  return true;
}

bool disk_scrub_missing_files(struct disk *disk) {
  if (look_may_be_emptied(disk)) return false;
  struct queue files = QUEUE_OF(struct scrub_file);
  list_files(disk, &files);
  for (size_t i = 0; i < files.n; i++) {
    const struct scrub_file *file = queue_at(&files, i);
    char name[FILES_NAME_BYTES_MAX];
    scrub_file_name(*file, name);
    report_if_lost(disk, *file, name);
  }
  queue_close(&files);
  return true;
}

/* ---- A deleted lock or folder ---- */

size_t disk_count_missing_files(const struct disk *disk) {
  struct queue files = QUEUE_OF(struct scrub_file);
  size_t missing_n = 0;
  list_files(disk, &files);
  for (size_t i = 0; i < files.n; i++) {
    char name[FILES_NAME_BYTES_MAX];
    scrub_file_name(*(const struct scrub_file *)queue_at(&files, i), name);
    missing_n += io_is_missing(disk->files, name);
  }
  queue_close(&files);
  return missing_n;
}

int disk_make_folder_again(struct disk *disk, const char *name, struct disk_fault *fault) {
  const struct files *files = disk->files;
  /* That snapshot cannot be finished. With the folder back, its failure would look like one of the disk. */
  if (disk->writer != NULL && strcmp(name, SNAPSHOT_FOLDER) == 0) {
    disk_fault_set(fault, "a snapshot was being written into it");
    return CORACLE_EIO;
  }
  if (disk->scrub.is_halted) {
    *fault = disk->scrub.halt_cause;
    return CORACLE_EIO;
  }

  const int error = files->make_directory(files->context, name);
  if (error != 0) return disk_fault_system(fault, error, "create", name);
  if (strcmp(name, LOG_FOLDER) == 0) disk->scrub.log_folder.is_known = false; /* the next look takes it */
  return io_sync_directory(files, "", fault);
}

struct scrub_measures disk_scrub_count_repair(struct disk *disk, uint64_t now_ms) {
  disk->scrub.measures.repaired_n++;
  disk->scrub.measures.repaired_ms = now_ms;
  return disk_scrub_measures(disk);
}

/* The files with the notes of time. history.h says what a note means.
 *
 * A file is only appended to, and only by the process that began it. So the last note of a file is followed
 * by a gap, unless the file is the newest; where there was no gap, the next file repeats that note. A reader
 * also assumes a gap before a damaged note. */
#include "disk/internal.h"

#include "base/memory.h"

#include <errno.h>
#include <stdlib.h>
#include <xxhash.h>

enum {
  NOTE_BYTES = 32,
  NOTE_CHECKED_BYTES = 28,
  NOTES_FILE_BYTES_MAX = 128 * 1024, /* an hour of writes */
  SYNC_AFTER_MS = 5000,              /* a sync delays the log's next batch, so most notes do without */
};

enum { NOTE_GAP = 1, NOTE_CLOCK_SET = 2, NOTE_BULK = 4 };

static const char stamp_notes[4] = {'C', 'R', 'C', 'T'};

/* ---- Writing ---- */

static void put_note(struct bytes *b, const struct history_note *note) {
  put_u64(b, note->time_ms);
  put_u64(b, note->index);
  put_u64(b, note->term);
  put_u32(b, (note->has_gap ? NOTE_GAP : 0) | (note->clock_was_set ? NOTE_CLOCK_SET : 0) |
                 (note->follows_bulk ? NOTE_BULK : 0));
  put_u32(b, (uint32_t)XXH3_64bits(b->data + b->n - NOTE_CHECKED_BYTES, NOTE_CHECKED_BYTES));
}

void history_end_notes(struct disk *disk) {
  if (disk->history.notes_file >= 0) disk->files->close(disk->files->context, disk->history.notes_file);
  disk->history.notes_file = -1;
}

/* A note is lost, so the next file must not continue this one. A full disk is reported elsewhere. */
static void fail(struct disk *disk, int error) {
  char name[FILES_NAME_BYTES_MAX];
  struct disk_fault fault;
  history_name(HISTORY_NOTES, disk->history.notes_number, name);
  if (disk_fault_system(&fault, error, "write", name) != CORACLE_EFULL) history_warn(disk, &fault);
  history_end_notes(disk);
  disk->history.last = (struct history_note){0};
}

static void sync_notes(struct disk *disk) {
  const struct files *files = disk->files;
  struct history_keeper *h = &disk->history;
  h->has_unsynced_notes = false;
  h->unsynced_ms = 0;
  if (h->notes_file < 0 || disk->scrub.is_halted) return;
  int error = files->sync(files->context, h->notes_file);
  if (error == 0 && !h->is_notes_name_synced) {
    error = files->sync_directory(files->context, HISTORY_FOLDER);
    if (error == 0) error = files->sync_directory(files->context, ""); /* the folder may be new too */
    h->is_notes_name_synced = true;
  }
  if (error != 0) fail(disk, error);
}

void history_sync_notes_if_due(struct disk *disk, uint64_t passed_ms) {
  struct history_keeper *h = &disk->history;
  if (h->has_unsynced_notes) h->unsynced_ms += passed_ms;
  if (h->unsynced_ms >= SYNC_AFTER_MS) sync_notes(disk);
}

/* The last note gives its time to the bases that it is the first to include. */
static void date_bases(struct history_keeper *h) {
  for (size_t i = 0; i < h->bases.n; i++) {
    struct history_base *base = queue_at(&h->bases, i);
    if (base->time_ms == 0 && base->index <= h->last.index) base->time_ms = h->last.time_ms;
  }
}

bool disk_notes_name(const struct disk *disk, char name[FILES_NAME_BYTES_MAX]) {
  history_name(HISTORY_NOTES, disk->history.notes_number, name);
  return disk->history.notes_file >= 0;
}

void history_begin_notes(struct disk *disk) {
  const struct files *files = disk->files;
  struct history_keeper *h = &disk->history;
  char name[FILES_NAME_BYTES_MAX];
  struct bytes content = {0};
  history_end_notes(disk);
  history_name(HISTORY_NOTES, ++h->notes_number, name);
  int file = files->open(files->context, name, FILES_CREATE);
  if (file == -ENOENT && (file = files->make_directory(files->context, HISTORY_FOLDER)) == 0)
    file = files->open(files->context, name, FILES_CREATE);
  if (file < 0) {
    fail(disk, file);
    return;
  }
  h->notes_file = file;
  h->is_notes_name_synced = false;
  position_put(&content, stamp_notes, &disk->meta.stamp, (struct coracle_raft_position){0});
  if (h->last.index > 0) put_note(&content, &h->last);
  const int error = files->write(files->context, file, 0, content.data, content.n);
  if (error == 0) {
    *(struct history_file *)queue_push(&h->notes) =
        (struct history_file){.number = h->notes_number, .bytes = content.n, .last_index = h->last.index};
    h->bytes += content.n;
    date_bases(h);
  } else {
    fail(disk, error);
    files->remove(files->context, name);
  }
  bytes_close(&content);
}

void disk_note_time(struct disk *disk, const struct disk_note *given) {
  struct history_keeper *h = &disk->history;
  struct bulk_range *bulk = &h->unnoted_bulk;
  const struct history_note note = {.time_ms = given->time_ms,
                                    .index = given->commit.index,
                                    .term = given->commit.term,
                                    .has_gap = given->has_gap,
                                    .clock_was_set = given->clock_was_set,
                                    .follows_bulk = bulk->first != 0 && bulk->first <= given->commit.index};
  if (h->bases.n == 0 || !disk_has_identity(disk, &given->commit)) return;
  struct history_file *file = h->notes_file >= 0 ? queue_at(&h->notes, h->notes.n - 1) : NULL;
  if (file == NULL || file->bytes >= NOTES_FILE_BYTES_MAX) {
    sync_notes(disk);
    history_begin_notes(disk);
    if (h->notes_file < 0) return;
    file = queue_at(&h->notes, h->notes.n - 1);
  }
  struct bytes content = {0};
  put_note(&content, &note);
  const int error =
      disk->files->write(disk->files->context, h->notes_file, file->bytes, content.data, content.n);
  bytes_close(&content);
  if (error != 0) {
    fail(disk, error);
    return;
  }
  file->bytes += NOTE_BYTES;
  file->last_index = note.index;
  h->bytes += NOTE_BYTES;
  h->has_unsynced_notes = true;
  h->last = note;
  h->last.follows_bulk = false; /* the next file may repeat the note */
  if (note.follows_bulk) *bulk = bulk_range_after(*bulk, note.index);
  date_bases(h);
}

/* ---- Reading ---- */

static void mark_gap(struct queue *notes) {
  if (notes->n > 0) ((struct history_note *)queue_at(notes, notes->n - 1))->has_gap = true;
}

static bool matches_checksum(const uint8_t note[NOTE_BYTES]) {
  struct reader r = reader_of(note + NOTE_CHECKED_BYTES, NOTE_BYTES - NOTE_CHECKED_BYTES);
  return get_u32(&r) == (uint32_t)XXH3_64bits(note, NOTE_CHECKED_BYTES);
}

bool notes_read(const struct files *files, const char *name, const struct stamp *ours, struct queue *notes) {
  struct coracle_raft_position unused;
  struct disk_fault ignored;
  struct stamp stamp;
  size_t n = 0;
  uint8_t *content = memory_alloc(NOTES_FILE_BYTES_MAX);
  int error = io_read_file(files, name, content, NOTES_FILE_BYTES_MAX, &n, &ignored);
  mark_gap(notes);

  /* A power cut may leave zeros, or end the file anywhere. That is no damage. */
  const bool has_header =
      error == 0 && n >= POSITION_FILE_BYTES && !is_all_zero(content, POSITION_FILE_BYTES);
  if (has_header)
    error = position_get(content, POSITION_FILE_BYTES, stamp_notes, name, &stamp, &unused, &ignored);
  bool is_intact = error == 0 || error == CORACLE_ENOTFOUND;
  if (!has_header || error != 0 || !stamp_equal(&stamp, ours)) {
    free(content);
    return is_intact;
  }
  for (size_t at = POSITION_FILE_BYTES; at + NOTE_BYTES <= n; at += NOTE_BYTES) {
    const struct history_note *before = notes->n > 0 ? queue_at(notes, notes->n - 1) : NULL;
    struct reader r = reader_of(content + at, NOTE_BYTES);
    struct history_note note;
    note.time_ms = get_u64(&r);
    note.index = get_u64(&r);
    note.term = get_u64(&r);
    const uint32_t flags = get_u32(&r);
    note.has_gap = (flags & NOTE_GAP) != 0;
    note.clock_was_set = (flags & NOTE_CLOCK_SET) != 0;
    note.follows_bulk = (flags & NOTE_BULK) != 0;
    const bool is_good = matches_checksum(content + at);
    if (is_good && (before == NULL || before->index <= note.index)) {
      *(struct history_note *)queue_push(notes) = note;
    } else {
      mark_gap(notes);
      if (!is_good && !is_all_zero(content + at, NOTE_BYTES)) is_intact = false;
    }
  }
  free(content);
  return is_intact;
}

/* ---- Repairing ---- */

int notes_check(const struct files *files, const struct stamp *ours, const struct history_file *file) {
  char name[FILES_NAME_BYTES_MAX];
  struct queue notes = QUEUE_OF(struct history_note);
  history_name(HISTORY_NOTES, file->number, name);
  const bool is_intact = notes_read(files, name, ours, &notes) && io_size_of(files, name) >= file->bytes;
  const bool lacks_notes = notes.n == 0 && file->bytes > POSITION_FILE_BYTES;
  queue_close(&notes);
  return is_intact && !lacks_notes ? 0 : CORACLE_EDAMAGED;
}

bool notes_repair(const struct files *files, const struct stamp *ours, const struct history_file *file) {
  const size_t bytes = smaller_of(file->bytes, NOTES_FILE_BYTES_MAX);
  char name[FILES_NAME_BYTES_MAX];
  struct disk_fault ignored;
  struct bytes header = {0};
  size_t n = 0, sound_n = 0;
  int handle;
  history_name(HISTORY_NOTES, file->number, name);
  if (io_open(files, name, FILES_UPDATE, &handle, &ignored) != 0) return false;
  uint8_t *content = memory_zalloc(NOTES_FILE_BYTES_MAX);
  int error = io_read(files, handle, name, 0, content, bytes, &n, &ignored);
  position_put(&header, stamp_notes, ours, (struct coracle_raft_position){0});
  memcpy(content, header.data, header.n);
  bytes_close(&header);
  for (size_t at = POSITION_FILE_BYTES; at + NOTE_BYTES <= bytes; at += NOTE_BYTES) {
    if (matches_checksum(content + at))
      sound_n++;
    else
      memset(content + at, 0, NOTE_BYTES);
  }
  if (error == 0) error = io_write(files, handle, name, 0, content, bytes, &ignored);
  if (error == 0) error = io_sync(files, handle, name, &ignored);
  files->close(files->context, handle);
  free(content);
  return error == 0 && sound_n > 0 && notes_check(files, ours, file) == 0;
}

/* The snapshot file: its reader, its writer, and the folder.
 *
 * A header with the index, the term and the members; then the image in blocks, each with its checksum. It is
 * written as `snapshot/incoming`, synced, and renamed to its index. All its space is taken at the beginning:
 * a full disk says so before hundreds of megabytes were written, not after.
 *
 * Version 0.1.0 could write other bytes in the place of the members: its two threads took memory from the
 * same lists. The checksums are right then, and all documents are there. So such a file is not damaged: it is
 * read as one without members, and start.c looks for them elsewhere.
 *
 * There are up to 32,768 such bytes. The node takes the configuration with the same index from the log or
 * an older snapshot. If neither has that configuration, the node appends `?` to its own name, as in `b?`.
 * The changed name makes the leader log the configuration again. The node then writes a new snapshot.
 *
 * The node installs a snapshot, and records it first in a meta file and then in the log. It then removes
 * older snapshots and the segments that only they needed, or moves them to the history. If the node took
 * the snapshot itself, it keeps as many of those segments as fit into a quarter of `--compact-bytes`. They
 * stay until the next snapshot or restart, or until the node needs the space.
 *
 * At startup, the node uses its generation's newest snapshot, whose index must be at least the meta
 * record's field "snapshot". The node first checks the whole file, and never falls back to an older
 * snapshot. */
#include "disk/internal.h"

#include "base/memory.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

enum {
  CONFIGURATION_BYTES_MAX = 32 * 1024, /* of the bytes in its place; a right one has fewer */
  HEADER_BYTES_MAX = SNAPSHOT_FIXED_BYTES + CONFIGURATION_BYTES_MAX + SNAPSHOT_CHECKSUM_BYTES,
  BYTES_OFFSET = 56, /* of the image's length, in the header */
};
_Static_assert((int)HEADER_BYTES_MAX <= (int)SNAPSHOT_STRIDE_BYTES, "one buffer does for both");
_Static_assert((int)CORACLE_RAFT_CONFIGURATION_BYTES_MAX <= (int)CONFIGURATION_BYTES_MAX, "any has room");

/* No image has more: lengths beyond would overflow. */
#define IMAGE_BYTES_MAX (UINT64_C(1) << 48)

void snapshot_name(uint64_t index, char name[FILES_NAME_BYTES_MAX]) {
  numbered_name(SNAPSHOT_FOLDER, index, name);
}

uint64_t snapshot_block_checksum(const void *block, size_t n, uint64_t seed, uint64_t number) {
  return XXH3_64bits_withSeed(block, n, seed + number);
}

/* Of the whole file. */
static uint64_t file_bytes(size_t header_bytes, uint64_t image_bytes) {
  const uint64_t blocks_n = image_bytes / SNAPSHOT_BLOCK_BYTES + (image_bytes % SNAPSHOT_BLOCK_BYTES != 0);
  return header_bytes + image_bytes + blocks_n * SNAPSHOT_CHECKSUM_BYTES;
}

/* ---- Reading ---- */

struct snapshot_reader {
  const struct files *files; /* borrowed */
  char name[FILES_NAME_BYTES_MAX];
  int file;
  struct stamp stamp;
  struct coracle_raft_snapshot snapshot;
  size_t header_bytes;
  uint64_t seed;   /* of the blocks' checksums */
  uint64_t block;  /* number of the next one */
  uint8_t *buffer; /* SNAPSHOT_STRIDE_BYTES */
};

uint64_t snapshot_reader_file_bytes(const struct snapshot_reader *reader) {
  return file_bytes(reader->header_bytes, reader->snapshot.bytes);
}

static int damaged(const struct snapshot_reader *reader, uint64_t offset, const char *what,
                   struct disk_fault *fault) {
  disk_fault_set(fault, "%s is damaged: %s at offset %" PRIu64 ": " IO_REMEDY, reader->name, what, offset);
  return CORACLE_EDAMAGED;
}

/* Nothing in the header is believed before its checksum was right. */
static int read_header(struct snapshot_reader *reader, struct disk_fault *fault) {
  const uint8_t *header = reader->buffer;
  struct coracle_raft_snapshot *s = &reader->snapshot;
  size_t got;
  int error =
      io_read(reader->files, reader->file, reader->name, 0, reader->buffer, HEADER_BYTES_MAX, &got, fault);
  if (error != 0) return error;
  if (got < SNAPSHOT_FIXED_BYTES) return damaged(reader, got, "the file ends inside its header", fault);
  /* The fixed part ends with the configuration's length in 4 bytes. The checksum follows the
   * configuration. */
  struct reader r = reader_of(header + SNAPSHOT_FIXED_BYTES - 4, 4);
  const uint32_t configuration_bytes = get_u32(&r);
  if (configuration_bytes > CONFIGURATION_BYTES_MAX)
    return damaged(reader, SNAPSHOT_FIXED_BYTES - 4, "invalid length", fault);
  const size_t n = SNAPSHOT_FIXED_BYTES + configuration_bytes;
  if (got < n + SNAPSHOT_CHECKSUM_BYTES)
    return damaged(reader, got, "the file ends inside its header", fault);
  r = reader_of(header + n, SNAPSHOT_CHECKSUM_BYTES);
  reader->seed = get_u64(&r);
  if (reader->seed != XXH3_64bits(header, n))
    return damaged(reader, n, "the header does not match its checksum", fault);
  reader->header_bytes = n + SNAPSHOT_CHECKSUM_BYTES;

  r = reader_of(header, n);
  error = stamp_get(&r, stamp_snapshot, reader->name, &reader->stamp, fault);
  if (error == CORACLE_EMALFORMED) return damaged(reader, 0, "no snapshot header", fault);
  if (error != 0) return error;
  s->index = get_u64(&r);
  s->term = get_u64(&r);
  s->bytes = get_u64(&r);
  s->tag = get_u64(&r);
  s->configuration_index = get_u64(&r);
  get_u32(&r); /* the configuration's length is known already */
  const uint8_t *configuration = get_raw(&r, configuration_bytes);
  assert(reader_done(&r));
  if (coracle_raft_configuration_decode(configuration, configuration_bytes, &s->configuration) != 0)
    s->configuration.members_n = 0;
  if (s->index == 0 || s->term == 0 || s->configuration_index > s->index)
    return damaged(reader, STAMP_BYTES, "invalid index or term", fault);
  char name[FILES_NAME_BYTES_MAX];
  snapshot_name(s->index, name);
  const char *digits = strrchr(name, '/'), *own = strrchr(reader->name, '/'); /* the history adds a suffix */
  if (own != NULL && strncmp(digits, own, strlen(digits)) == 0) return 0;
  return damaged(reader, STAMP_BYTES, "the snapshot's file name does not match the log index in its header",
                 fault);
}

int snapshot_reader_open(const struct files *files, const char *name, struct snapshot_reader **opened,
                         struct disk_fault *fault) {
  uint64_t bytes;
  int file;
  int error = io_open(files, name, FILES_READ, &file, fault);
  if (error == CORACLE_ENOTFOUND) {
    disk_fault_set(fault, "%s is missing: " IO_REMEDY, name);
    return CORACLE_EDAMAGED;
  }
  if (error != 0) return error;
  struct snapshot_reader *reader = memory_zalloc(sizeof *reader);
  reader->files = files;
  reader->file = file;
  snprintf(reader->name, sizeof reader->name, "%s", name);
  reader->buffer = memory_alloc(SNAPSHOT_STRIDE_BYTES);
  error = read_header(reader, fault);
  if (error == 0) error = io_size(files, file, name, &bytes, fault);
  if (error == 0 && reader->snapshot.bytes > IMAGE_BYTES_MAX)
    error = damaged(reader, BYTES_OFFSET, "invalid length", fault);
  const uint64_t expected = file_bytes(reader->header_bytes, reader->snapshot.bytes);
  if (error == 0 && bytes != expected) {
    disk_fault_set(fault,
                   "%s is damaged: it has %" PRIu64 " bytes, and its header says %" PRIu64 ": " IO_REMEDY,
                   name, bytes, expected);
    error = CORACLE_EDAMAGED;
  }
  if (error == 0)
    *opened = reader;
  else
    snapshot_reader_free(reader);
  return error;
}

void snapshot_reader_free(struct snapshot_reader *reader) {
  if (reader == NULL) return;
  reader->files->close(reader->files->context, reader->file);
  free(reader->buffer);
  free(reader);
}

const struct coracle_raft_snapshot *snapshot_reader_of(const struct snapshot_reader *reader) {
  return &reader->snapshot;
}

const struct stamp *snapshot_reader_stamp(const struct snapshot_reader *reader) {
  return &reader->stamp;
}

int snapshot_reader_next(struct snapshot_reader *reader, struct slice *block, struct disk_fault *fault) {
  const uint64_t at = reader->block * SNAPSHOT_BLOCK_BYTES; /* in the image */
  *block = (struct slice){NULL, 0};
  if (at >= reader->snapshot.bytes) return 0;
  const uint64_t left = reader->snapshot.bytes - at;
  const size_t n = left < SNAPSHOT_BLOCK_BYTES ? (size_t)left : SNAPSHOT_BLOCK_BYTES;
  const uint64_t offset = reader->header_bytes + reader->block * SNAPSHOT_STRIDE_BYTES;
  size_t got;
  const int error = io_read(reader->files, reader->file, reader->name, offset, reader->buffer,
                            n + SNAPSHOT_CHECKSUM_BYTES, &got, fault);
  if (error != 0) return error;
  if (got < n + SNAPSHOT_CHECKSUM_BYTES)
    return damaged(reader, offset + got, "unexpected end of file", fault);
  struct reader r = reader_of(reader->buffer + n, SNAPSHOT_CHECKSUM_BYTES);
  if (get_u64(&r) != snapshot_block_checksum(reader->buffer, n, reader->seed, reader->block))
    return damaged(reader, offset, "a block does not match its checksum", fault);
  reader->block++;
  *block = (struct slice){(const char *)reader->buffer, n};
  return 0;
}

void snapshot_reader_rewind(struct snapshot_reader *reader) {
  reader->block = 0;
}

void snapshot_reader_seek(struct snapshot_reader *reader, uint64_t block) {
  reader->block = block;
}

/* ---- Writing ---- */

int snapshot_writer_new(const struct files *files, const struct stamp *stamp,
                        const struct coracle_raft_snapshot *snapshot, struct snapshot_writer **made,
                        struct disk_fault *fault) {
  uint8_t configuration[CORACLE_RAFT_CONFIGURATION_BYTES_MAX];
  struct bytes header = {0};
  struct disk_fault ignored;
  int file;
  assert(snapshot->index > 0 && snapshot->term > 0);
  if (snapshot->bytes > IMAGE_BYTES_MAX) {
    disk_fault_set(fault, "the incoming snapshot of %llu bytes is too large to store",
                   (unsigned long long)snapshot->bytes);
    return CORACLE_EFULL;
  }
  int error = io_create(files, SNAPSHOT_INCOMING, &file, fault);
  if (error != 0) return error;

  const size_t configuration_bytes =
      coracle_raft_configuration_encode(&snapshot->configuration, configuration);
  stamp_put(&header, stamp_snapshot, stamp);
  put_u64(&header, snapshot->index);
  put_u64(&header, snapshot->term);
  put_u64(&header, snapshot->bytes);
  put_u64(&header, snapshot->tag);
  put_u64(&header, snapshot->configuration_index);
  put_u32(&header, (uint32_t)configuration_bytes);
  bytes_append(&header, configuration, configuration_bytes);
  const uint64_t seed = XXH3_64bits(header.data, header.n);
  put_u64(&header, seed);
  const size_t header_bytes = header.n;
  assert(header_bytes == SNAPSHOT_FIXED_BYTES + configuration_bytes + SNAPSHOT_CHECKSUM_BYTES);

  error = files->allocate(files->context, file, file_bytes(header_bytes, snapshot->bytes));
  error = error != 0 ? disk_fault_system(fault, error, "allocate disk space for", SNAPSHOT_INCOMING)
                     : io_write(files, file, SNAPSHOT_INCOMING, 0, header.data, header_bytes, fault);
  bytes_close(&header);
  if (error != 0) {
    files->close(files->context, file);
    /* A file that cannot be removed keeps the room that there is. */
    return io_remove(files, SNAPSHOT_INCOMING, &ignored) == 0 ? error : CORACLE_EIO;
  }
  struct snapshot_writer *w = memory_alloc(sizeof *w);
  *w = (struct snapshot_writer){.files = files,
                                .file = file,
                                .snapshot = *snapshot,
                                .header_bytes = header_bytes,
                                .seed = seed,
                                .pending = memory_alloc(SNAPSHOT_BLOCK_BYTES),
                                .block = memory_alloc(SNAPSHOT_STRIDE_BYTES)};
  *made = w;
  return 0;
}

void snapshot_writer_free(struct snapshot_writer *w) {
  if (w == NULL) return;
  w->files->close(w->files->context, w->file);
  free(w->pending);
  free(w->block);
  free(w);
}

/* Writes w->block, which holds n bytes of the image, and its checksum. */
static int write_block(struct snapshot_writer *w, uint64_t number, size_t n, struct disk_fault *fault) {
  const uint64_t offset = w->header_bytes + number * SNAPSHOT_STRIDE_BYTES;
  write_uint(w->block + n, snapshot_block_checksum(w->block, n, w->seed, number), SNAPSHOT_CHECKSUM_BYTES);
  return io_write(w->files, w->file, SNAPSHOT_INCOMING, offset, w->block, n + SNAPSHOT_CHECKSUM_BYTES, fault);
}

/* Pending bytes stay so until all went well. */
int snapshot_writer_append(struct snapshot_writer *w, const void *data, size_t n, struct disk_fault *fault) {
  const uint8_t *at = data;
  size_t left = n, pending_n = w->offset % SNAPSHOT_BLOCK_BYTES;
  uint64_t number = w->offset / SNAPSHOT_BLOCK_BYTES;
  bool written = false;
  assert(!w->finished && n <= w->snapshot.bytes - w->offset);
  while (left >= SNAPSHOT_BLOCK_BYTES - pending_n) {
    const size_t taken = SNAPSHOT_BLOCK_BYTES - pending_n;
    memcpy(w->block, w->pending, pending_n);
    memcpy(w->block + pending_n, at, taken);
    const int error = write_block(w, number++, SNAPSHOT_BLOCK_BYTES, fault);
    if (error != 0) return error;
    at += taken;
    left -= taken;
    pending_n = 0;
    written = true;
  }
  if (written) {
    const int error = io_sync(w->files, w->file, SNAPSHOT_INCOMING, fault);
    if (error != 0) return error;
  }
  if (left > 0) memcpy(w->pending + pending_n, at, left);
  w->offset += n;
  return 0;
}

int snapshot_writer_finish(struct snapshot_writer *w, struct disk_fault *fault) {
  const size_t pending_n = w->offset % SNAPSHOT_BLOCK_BYTES;
  char name[FILES_NAME_BYTES_MAX];
  int error = 0;
  assert(!w->finished && w->offset == w->snapshot.bytes);
  if (pending_n > 0) {
    memcpy(w->block, w->pending, pending_n);
    error = write_block(w, w->offset / SNAPSHOT_BLOCK_BYTES, pending_n, fault);
  }
  if (error == 0) error = io_sync(w->files, w->file, SNAPSHOT_INCOMING, fault);
  snapshot_name(w->snapshot.index, name);
  if (error == 0) error = io_rename(w->files, SNAPSHOT_INCOMING, name, fault);
  w->has_name = error == 0;
  if (error == 0) error = io_sync_directory(w->files, SNAPSHOT_FOLDER, fault);
  w->finished = error == 0;
  return error;
}

uint64_t snapshot_writer_file_bytes(const struct snapshot_writer *w) {
  return file_bytes(w->header_bytes, w->snapshot.bytes);
}

/* ---- The folder ---- */

int snapshot_list(const struct files *files, uint64_t **indexes, size_t *n, struct disk_fault *fault) {
  return numbered_list(files, SNAPSHOT_FOLDER, "incoming", NULL, indexes, n, fault);
}

int snapshot_remove_others(const struct files *files, uint64_t index, bool incoming,
                           struct disk_fault *fault) {
  uint64_t *indexes;
  size_t n;
  int error = snapshot_list(files, &indexes, &n, fault);
  for (size_t i = 0; error == 0 && i < n; i++) {
    char name[FILES_NAME_BYTES_MAX];
    snapshot_name(indexes[i], name);
    if (indexes[i] != index) error = io_remove(files, name, fault);
  }
  free(indexes);
  return error == 0 && incoming ? io_remove(files, SNAPSHOT_INCOMING, fault) : error;
}

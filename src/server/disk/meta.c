/* The small files: `meta-1` and `meta-2` with the node's identity, start number, term and vote; and the
 * format of `commit` and `acknowledged`, which each hold one position in the log.
 *
 * The meta files are written in turn (odd sequences to the first, even ones to the second), each holding the
 * same record twice, 4096 bytes apart, in one write and one sync. Their space is taken when they are made, so
 * a full disk is no obstacle to a vote, unless the file system copies on write (btrfs). The newest good
 * record counts.
 *
 * Torn or damaged. A sector is written whole or not at all, so a torn write leaves old records and new ones,
 * never a bad one: a bad one is damage. While its twin is good it does no harm: the twin is as new, or the
 * lost record had not been acknowledged. A file without a good one may have held the newest vote, and is
 * refused (protocol-aware recovery: Alagappan et al., FAST 2018). The newest and the next to newest record
 * stand in different files and one sequence apart: anything else was put together from two copies, and is
 * refused too.
 *
 * A record that was read may be in memory only, if the process before ended between a write and its sync, or
 * after a sync that failed. So a start first writes the newest record again, where it is: meta_mend(). */
#include "disk/internal.h"

#include <assert.h>
#include <inttypes.h>
#include <xxhash.h>

enum { CHECKSUM_BYTES = 8, BLOCKS_N = META_FILE_BYTES / META_BLOCK_BYTES };

/* ---- The stamp ---- */

const char stamp_meta[4] = {'C', 'R', 'C', 'M'};
const char stamp_segment[4] = {'C', 'R', 'C', 'L'};
const char stamp_snapshot[4] = {'C', 'R', 'C', 'S'};
const char stamp_commit[4] = {'C', 'R', 'C', 'C'};
const char stamp_acknowledged[4] = {'C', 'R', 'C', 'A'};

void stamp_put(struct bytes *b, const char kind[4], const struct stamp *stamp) {
  bytes_append(b, kind, 4);
  put_u32(b, DISK_VERSION);
  put_u64(b, stamp->id);
  bytes_append(b, stamp->cluster, CLUSTER_ID_BYTES);
  put_u64(b, stamp->generation);
}

int stamp_get(struct reader *r, const char kind[4], const char *name, struct stamp *stamp,
              struct disk_fault *fault) {
  const uint8_t *magic = get_raw(r, 4);
  const uint32_t version = get_u32(r);
  stamp->id = get_u64(r);
  const uint8_t *cluster = get_raw(r, CLUSTER_ID_BYTES);
  stamp->generation = get_u64(r);
  if (!reader_ok(r) || memcmp(magic, kind, 4) != 0 || version == 0) {
    disk_fault_set(fault, "%s does not start with the magic bytes \"%.4s\" and a format version", name, kind);
    return CORACLE_EMALFORMED;
  }
  memcpy(stamp->cluster, cluster, CLUSTER_ID_BYTES);
  if (version <= DISK_VERSION) return 0;
  disk_fault_set(fault,
                 "%s has format version %u, but this program reads only versions up to %d: run the newer "
                 "Coracle that wrote it, or a later one",
                 name, (unsigned)version, DISK_VERSION);
  return CORACLE_ELIMIT;
}

bool stamp_equal(const struct stamp *a, const struct stamp *b) {
  return a->id == b->id && a->generation == b->generation &&
         memcmp(a->cluster, b->cluster, CLUSTER_ID_BYTES) == 0;
}

/* ---- Files with one position ---- */

void position_put(struct bytes *b, const char kind[4], const struct stamp *stamp,
                  struct coracle_raft_position position) {
  stamp_put(b, kind, stamp);
  put_u64(b, position.index);
  put_u64(b, position.term);
  put_u64(b, XXH3_64bits(b->data, b->n));
  assert(b->n == POSITION_FILE_BYTES);
}

int position_get(const uint8_t *content, size_t n, const char kind[4], const char *name, struct stamp *stamp,
                 struct coracle_raft_position *position, struct disk_fault *fault) {
  const size_t checked_n = POSITION_FILE_BYTES - CHECKSUM_BYTES;
  struct reader r = reader_of(content + checked_n, CHECKSUM_BYTES);
  if (n != POSITION_FILE_BYTES || get_u64(&r) != XXH3_64bits(content, checked_n))
    return io_damaged(name, 0, "the file does not match its checksum", fault);
  r = reader_of(content, checked_n);
  const int error = stamp_get(&r, kind, name, stamp, fault);
  if (error != 0) return error == CORACLE_EMALFORMED ? CORACLE_EDAMAGED : error;
  position->index = get_u64(&r);
  position->term = get_u64(&r);
  return 0;
}

/* ---- Meta records ---- */

const char *meta_name(int file) {
  assert(file == 0 || file == 1);
  return file == 0 ? "meta-1" : "meta-2";
}

void meta_encode(const struct meta *meta, uint8_t record[META_RECORD_BYTES]) {
  struct bytes b = {0};
  stamp_put(&b, stamp_meta, &meta->stamp);
  put_u64(&b, meta->sequence);
  put_u64(&b, meta->start);
  put_u64(&b, meta->term);
  put_u64(&b, meta->voted_for);
  put_u64(&b, meta->segment);
  put_u64(&b, meta->snapshot);
  put_u64(&b, XXH3_64bits(b.data, b.n));
  assert(b.n == META_RECORD_BYTES);
  memcpy(record, b.data, META_RECORD_BYTES);
  bytes_close(&b);
}

int meta_decode(const uint8_t record[META_RECORD_BYTES], const char *name, struct meta *meta,
                struct disk_fault *fault) {
  const size_t checked_n = META_RECORD_BYTES - CHECKSUM_BYTES;
  struct reader r = reader_of(record + checked_n, CHECKSUM_BYTES);
  if (get_u64(&r) != XXH3_64bits(record, checked_n)) {
    disk_fault_set(fault, "a record of %s does not match its checksum", name);
    return CORACLE_EMALFORMED;
  }
  r = reader_of(record, checked_n);
  const int error = stamp_get(&r, stamp_meta, name, &meta->stamp, fault);
  if (error != 0) return error;
  meta->sequence = get_u64(&r);
  meta->start = get_u64(&r);
  meta->term = get_u64(&r);
  meta->voted_for = get_u64(&r);
  meta->segment = get_u64(&r);
  meta->snapshot = get_u64(&r);
  assert(reader_done(&r));
  return 0;
}

static bool is_equal(const struct meta *a, const struct meta *b) {
  return stamp_equal(&a->stamp, &b->stamp) && a->sequence == b->sequence && a->start == b->start &&
         a->term == b->term && a->voted_for == b->voted_for && a->segment == b->segment &&
         a->snapshot == b->snapshot;
}

static int file_of(uint64_t sequence) {
  return sequence % 2 == 1 ? 0 : 1;
}

/* ---- Reading the meta files ---- */

int meta_look(const struct files *files, int file, struct meta_file *found, struct disk_fault *fault) {
  const char *name = meta_name(file);
  uint8_t bytes[META_FILE_BYTES];
  size_t n;
  int handle;
  *found = (struct meta_file){0};
  int error = io_open(files, name, FILES_READ, &handle, fault);
  if (error == CORACLE_ENOTFOUND) return 0;
  if (error != 0) return error;
  found->exists = true;
  error = io_size(files, handle, name, &found->bytes, fault);
  if (error == 0) error = io_read(files, handle, name, 0, bytes, sizeof bytes, &n, fault);
  files->close(files->context, handle);
  if (error != 0) return error;
  for (size_t i = 0; i < BLOCKS_N && (i + 1) * META_BLOCK_BYTES <= n; i++) {
    const uint8_t *block = bytes + i * META_BLOCK_BYTES;
    error = meta_decode(block, name, &found->records[i], fault);
    if (error == CORACLE_ELIMIT) return error;
    found->good[i] =
        error == 0 && is_all_zero(block + META_RECORD_BYTES, META_BLOCK_BYTES - META_RECORD_BYTES);
  }
  return 0;
}

/* Finds the newest good record of a file. Its two records must be what one torn write can leave, at worst. */
static int newest_of_file(const struct meta_file *found, int file, const struct meta **newest,
                          struct disk_fault *fault) {
  const char *name = meta_name(file);
  const struct meta *const a = found->good[0] ? &found->records[0] : NULL;
  const struct meta *const b = found->good[1] ? &found->records[1] : NULL;
  if (found->bytes != META_FILE_BYTES) {
    disk_fault_set(fault, "%s is damaged: it has %" PRIu64 " bytes, not %d: " IO_REMEDY, name, found->bytes,
                   META_FILE_BYTES);
    return CORACLE_EDAMAGED;
  }
  if (a == NULL && b == NULL) {
    disk_fault_set(fault,
                   "%s is damaged in both copies of its record (at offset 0 and offset %d), so the newest "
                   "Raft term and vote may be lost: " IO_REMEDY,
                   name, META_BLOCK_BYTES);
    return CORACLE_EDAMAGED;
  }
  *newest = b == NULL || (a != NULL && a->sequence >= b->sequence) ? a : b;
  const struct meta *const other = *newest == a ? b : a;
  const uint64_t sequence = (*newest)->sequence;
  const bool has_turn =
      sequence == 1 || (sequence > 1 && file_of(sequence) == file); /* both are made with 1 */
  const bool one_write =
      other == NULL || is_equal(other, *newest) || sequence - other->sequence == (sequence == 2 ? 1 : 2);
  if (has_turn && one_write) return 0;
  disk_fault_set(fault,
                 "%s has two records that contradict each other (sequence %" PRIu64 " at offset 0, %" PRIu64
                 " at offset %d): " IO_REMEDY,
                 name, a != NULL ? a->sequence : 0, b != NULL ? b->sequence : 0, META_BLOCK_BYTES);
  return CORACLE_EDAMAGED;
}

/* Tells whether one write can have made `after` of `before`. */
static bool can_follow(const struct meta *before, const struct meta *after) {
  if (after->sequence != before->sequence + 1 || after->start < before->start) return false;
  if (after->stamp.generation == before->stamp.generation + 1) return true;
  if (!stamp_equal(&after->stamp, &before->stamp) || after->term < before->term) return false;
  if (after->segment < before->segment || after->snapshot < before->snapshot) return false;
  return after->term > before->term || after->voted_for == before->voted_for || before->voted_for == 0;
}

int meta_newest(const struct meta_file found[2], struct meta *meta, int *damaged_n,
                struct disk_fault *fault) {
  const struct meta *of[2];
  *damaged_n = 0;
  if (!found[0].exists || !found[1].exists) {
    const int missing = found[0].exists ? 1 : 0, other = 1 - missing;
    disk_fault_set(fault, "the metadata files meta-1 and meta-2 are missing");
    if (!found[other].exists) return CORACLE_ENOTFOUND;
    const int error = newest_of_file(&found[other], other, &of[other], fault);
    if (error != 0) return error;
    *meta = *of[other];
    disk_fault_set(fault, "%s is missing, so the newest Raft term and vote may be lost: " IO_REMEDY,
                   meta_name(missing));
    /* meta-2 is made first: the first start got no further, and nobody knows of this node. */
    const bool is_first = missing == 0 && meta->sequence == 1 && cluster_id_is_none(meta->stamp.cluster);
    return is_first ? CORACLE_ENOTFOUND : CORACLE_EDAMAGED;
  }
  for (int file = 0; file < 2; file++) {
    const int error = newest_of_file(&found[file], file, &of[file], fault);
    if (error != 0) return error;
  }
  const int newest = of[1]->sequence > of[0]->sequence ? 1 : 0;
  const struct meta *const before = of[1 - newest], *const after = of[newest];
  const bool made = after->sequence == 1 && is_equal(before, after);
  if (!made && !can_follow(before, after)) {
    disk_fault_set(fault,
                   "the metadata files meta-1 (sequence %" PRIu64 ", term %" PRIu64
                   ") and meta-2 (sequence %" PRIu64 ", term %" PRIu64
                   ") do not belong together, so the newest term and vote may be missing: " IO_REMEDY,
                   of[0]->sequence, of[0]->term, of[1]->sequence, of[1]->term);
    return CORACLE_EDAMAGED;
  }
  /* Records that should say the same as their twin, and do not. In the newest file one of the write before
   * may be left, where the write was torn. */
  for (int file = 0; file < 2; file++)
    for (int i = 0; i < BLOCKS_N; i++)
      if (!found[file].good[i] || (file != newest && found[file].records[i].sequence != before->sequence))
        ++*damaged_n;
  *meta = *after;
  return 0;
}

int meta_read(const struct files *files, struct meta *meta, int *damaged_n, struct disk_fault *fault) {
  struct meta_file found[2];
  int error = meta_look(files, 0, &found[0], fault);
  if (error == 0) error = meta_look(files, 1, &found[1], fault);
  return error == 0 ? meta_newest(found, meta, damaged_n, fault) : error;
}

/* ---- Writing the meta files ---- */

static const char new_name[] = "meta-new";

static void fill(const struct meta *meta, uint8_t bytes[META_FILE_BYTES]) {
  memset(bytes, 0, META_FILE_BYTES);
  for (int i = 0; i < BLOCKS_N; i++) meta_encode(meta, bytes + i * META_BLOCK_BYTES);
}

int meta_make(const struct files *files, struct meta *meta, struct disk_fault *fault) {
  uint8_t bytes[META_FILE_BYTES];
  meta->sequence = 1;
  fill(meta, bytes);
  for (int file = 1; file >= 0; file--) {
    int handle;
    struct disk_fault ignored;
    int error = io_create(files, new_name, &handle, fault);
    if (error != 0) return error;
    error = io_write(files, handle, new_name, 0, bytes, META_FILE_BYTES, fault);
    if (error == 0) error = io_sync(files, handle, new_name, fault);
    files->close(files->context, handle);
    if (error == 0) error = io_rename(files, new_name, meta_name(file), fault);
    if (error != 0) {
      (void)!io_remove(files, new_name, &ignored); /* else the next attempt will, or tell why not */
      return error;
    }
    error = io_sync_directory(files, "", fault);
    if (error != 0) return error;
  }
  return 0;
}

static int install(const struct files *files, const struct meta *meta, struct disk_fault *fault) {
  uint8_t bytes[META_FILE_BYTES];
  fill(meta, bytes);
  return io_install(files, new_name, meta_name(file_of(meta->sequence)),
                    (struct slice){(const char *)bytes, sizeof bytes}, fault);
}

/* Space was taken when the file was made. A file system that copies on write (btrfs) needs more for every
 * write all the same. */
static int write_in_place(const struct files *files, const struct meta *meta, struct disk_fault *fault) {
  const char *name = meta_name(file_of(meta->sequence));
  uint8_t bytes[META_FILE_BYTES];
  int handle;
  fill(meta, bytes);
  int error = io_open(files, name, FILES_UPDATE, &handle, fault);
  /* The process must not end before the scrub has noticed, since the node could not start without the file.
   */
  if (error == CORACLE_ENOTFOUND && io_was_deleted_alone(files, name)) return install(files, meta, fault);
  if (error != 0) return CORACLE_EIO;
  error = io_write(files, handle, name, 0, bytes, sizeof bytes, fault);
  if (error == 0) error = io_sync(files, handle, name, fault);
  files->close(files->context, handle);
  return error;
}

int meta_mend(const struct files *files, const struct meta *meta, struct disk_fault *fault) {
  const int error = write_in_place(files, meta, fault);
  return error == 0 ? io_sync_directory(files, "", fault) : error;
}

/* Where there was no room, the next attempt goes to the same file: the other one has the newest record. */
int meta_write(const struct files *files, struct meta *meta, struct disk_fault *fault) {
  meta->sequence++;
  int error = write_in_place(files, meta, fault);
  if (error == CORACLE_EFULL) meta->sequence--;
  return error;
}

/* ---- Repairing the meta files ---- */

/* Returns the record that belongs in a file. Memory has only the newest. The other file keeps its own if one
 * copy is left, so that a torn repair cannot leave two records of one sequence. Otherwise it gets the newest
 * record with the sequence before. */
static struct meta record_for(const struct meta_file *found, const struct meta *newest, int file) {
  assert(newest->sequence > 1); /* every start writes a record */
  if (file == file_of(newest->sequence)) return *newest;
  for (int i = 0; i < BLOCKS_N; i++)
    if (found->good[i] && can_follow(&found->records[i], newest)) return found->records[i];
  struct meta before = *newest;
  before.sequence--;
  return before;
}

int meta_check(const struct files *files, const struct meta *newest, int file, struct disk_fault *fault) {
  struct meta_file found;
  const int error = meta_look(files, file, &found, fault);
  if (error != 0) return error;
  const struct meta expected = record_for(&found, newest, file);
  for (int i = 0; i < BLOCKS_N; i++)
    if (!found.good[i] || !is_equal(&found.records[i], &expected)) return CORACLE_EDAMAGED;
  return found.bytes == META_FILE_BYTES ? 0 : CORACLE_EDAMAGED;
}

/* A write in place needs no free space, and a power cut cannot take a good block away. */
int meta_repair(const struct files *files, const struct meta *newest, int file, struct disk_fault *fault) {
  struct meta_file found;
  if (meta_look(files, file, &found, fault) != 0) found.good[0] = found.good[1] = false;
  const struct meta record = record_for(&found, newest, file);
  if (found.bytes > META_FILE_BYTES) return install(files, &record, fault);
  if (write_in_place(files, &record, fault) == 0) return 0;

  /* A file whose sync has failed must be replaced now, or the next attempt would sync it again. */
  const bool may_write_again = fault->may_repeat;
  const int error = install(files, &record, fault);
  if (!may_write_again) fault->may_repeat = false;
  return error;
}

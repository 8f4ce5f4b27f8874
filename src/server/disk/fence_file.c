/* Reads and writes the file of fence_file.h. docs/internals/disk-format.md has its layout. */
#include "disk/fence_file.h"

#include "disk/internal.h"

#include <assert.h>
#include <xxhash.h>

enum { CHECKED_BYTES = sizeof(struct fence_record), FILE_BYTES = CHECKED_BYTES + 8 };

static void fence_file_name(const struct fence_record *record, char name[FILES_NAME_BYTES_MAX]) {
  char id[CLUSTER_ID_TEXT_BYTES];
  snprintf(name, FILES_NAME_BYTES_MAX, "fence-%s", cluster_id_to_hex(record->cluster, id));
}

int fence_file_read(const struct files *files, struct fence_record *record, struct disk_fault *fault) {
  char name[FILES_NAME_BYTES_MAX];
  uint8_t content[FILE_BYTES];
  struct fence_record found = {0};
  size_t n;
  fence_file_name(record, name);
  const int error = io_read_file(files, name, content, sizeof content, &n, fault);
  if (error != 0) return error == CORACLE_ENOTFOUND ? 0 : error;
  struct reader r = reader_of(content, n);
  get_cluster_id(&r, found.cluster);
  get_predecessor(&r, &found.predecessor);
  get_cluster_id(&r, found.fenced_by);
  for (size_t i = 0; i < FENCE_OVERRULED_MAX; i++) get_cluster_id(&r, found.overruled[i]);
  if (n != FILE_BYTES || get_u64(&r) != XXH3_64bits(content, CHECKED_BYTES) ||
      !cluster_id_equal(found.cluster, record->cluster)) {
    disk_fault_set(fault, "the file %s is damaged: delete it", name);
    return CORACLE_EDAMAGED;
  }
  *record = found;
  return 0;
}

int fence_file_write(const struct files *files, const struct fence_record *record, struct disk_fault *fault) {
  char name[FILES_NAME_BYTES_MAX];
  struct bytes content = {0};
  fence_file_name(record, name);
  bytes_append(&content, record->cluster, CLUSTER_ID_BYTES);
  put_predecessor(&content, &record->predecessor);
  bytes_append(&content, record->fenced_by, CLUSTER_ID_BYTES);
  bytes_append(&content, record->overruled, sizeof record->overruled);
  put_u64(&content, XXH3_64bits(content.data, content.n));
  assert(content.n == FILE_BYTES);
  const int error = io_install(files, "fence-new", name, slice_of_bytes(&content), fault);
  bytes_close(&content);
  return error;
}

int fence_file_repair(const struct files *files, const struct fence_record *record, bool *is_rewritten,
                      struct disk_fault *fault) {
  const struct files uncached = io_uncached(files);
  struct fence_record found = {0}; /* an empty record needs no file */
  memcpy(found.cluster, record->cluster, CLUSTER_ID_BYTES);
  *is_rewritten = false;
  if (fence_file_read(&uncached, &found, fault) == 0 && memcmp(&found, record, sizeof found) == 0) return 0;
  const int error = fence_file_write(files, record, fault);
  *is_rewritten = error == 0;
  return error;
}

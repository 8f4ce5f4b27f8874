/* Finds copies of a node's files that hold data from before a forget.
 *
 * An operator who repairs a node leaves such copies: a folder such as `log.old` in the data directory, or the
 * whole directory beside it under the name that the manual gives it. They may be the only copy of some
 * writes, so the node only names them. */
#include "disk/internal.h"

#define EMPTIED_FOLDER "../damaged"

struct search {
  const struct disk *disk;
  uint64_t forget_index;
  const char *folder;  /* that is being listed */
  struct bytes *paths; /* the folders that were found */
};

static bool is_of_cluster(const struct search *s, const struct stamp *stamp) {
  return memcmp(stamp->cluster, s->disk->meta.stamp.cluster, CLUSTER_ID_BYTES) == 0;
}

/* Returns true only if the header proves that the segment or snapshot has nothing from before the forget. */
static bool is_after_forget(const struct search *s, const char *path) {
  struct segment_header header;
  struct snapshot_reader *reader;
  struct disk_fault ignored;
  bool good;
  if (segment_read_header(s->disk->files, path, &header, &good, &ignored) == 0 && good)
    return is_of_cluster(s, &header.stamp) && header.last_index + 1 >= s->forget_index;
  if (snapshot_reader_open(s->disk->files, path, &reader, &ignored) != 0) return false;
  const bool is_after =
      is_of_cluster(s, snapshot_reader_stamp(reader)) && snapshot_reader_of(reader)->index >= s->forget_index;
  snapshot_reader_free(reader);
  return is_after;
}

/* Returns 1, which ends the listing, for a segment or snapshot that may be too old. */
static int check_file(void *argument, const char *name) {
  enum { NUMBER_DIGITS = 16 };
  const struct search *s = argument;
  struct bytes path = {0};
  if (strspn(name, "0123456789abcdef") != NUMBER_DIGITS ||
      strstr(name, history_suffixes[HISTORY_NOTES]) != NULL)
    return 0;
  bytes_printf(&path, "%s/%s", s->folder, name);
  const bool is_old = !is_after_forget(s, bytes_text(&path));
  bytes_close(&path);
  return is_old;
}

/* The folder may be a copy of one folder of a data directory, or of the whole. */
static int check_folder(void *argument, const char *name) {
  static const char *const parts[] = {"", "/" LOG_FOLDER, "/" SNAPSHOT_FOLDER, "/" HISTORY_FOLDER};
  struct search s = *(const struct search *)argument;
  const struct files *files = s.disk->files;
  struct bytes folder = {0};
  bool is_old = false;
  /* A start accepts no other files in these two. */
  if (strcmp(name, LOG_FOLDER) == 0 || strcmp(name, SNAPSHOT_FOLDER) == 0) return 0;
  for (size_t i = 0; !is_old && i < sizeof parts / sizeof *parts; i++) {
    folder.n = 0;
    bytes_printf(&folder, "%s%s", name, parts[i]);
    s.folder = bytes_text(&folder);
    is_old = files->list(files->context, s.folder, check_file, &s) > 0;
  }
  bytes_close(&folder);
  if (is_old) bytes_printf(s.paths, "%s%s", s.paths->n > 0 ? ", " : "", name);
  return 0;
}

void old_copies_list(const struct disk *disk, uint64_t forget_index, struct bytes *paths) {
  struct search search = {.disk = disk, .forget_index = forget_index, .paths = paths};
  /* hidden_copies_list() reports a data directory that cannot be listed. */
  (void)disk->files->list(disk->files->context, "", check_folder, &search);
  check_folder(&search, EMPTIED_FOLDER);
}

/* Keeps the time of the last backup (api/last_backup.h) in the data directory, as one line of text: the
 * cluster's id, a space, and the Unix time in milliseconds. A second such line has the last copied backup.
 *
 * Nothing depends on this file but a report, so a missing or damaged one means that no backup is known, and a
 * failed write is only a warning. A thread of its own writes it, so neither the loop nor the log waits. */
#include "net/internal.h"

#include "base/memory.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sodium.h>
#include <stdlib.h>
#include <unistd.h>

#define LAST_BACKUP_FILE "last-backup"

/* The lines always have the same length and fit into a sector, so they are overwritten in place. */
enum { HEX_BYTES = 2 * CLUSTER_ID_BYTES, TIME_DIGITS = 20, LINE_BYTES = HEX_BYTES + 1 + TIME_DIGITS + 1 };

static int open_file(const struct shell *shell, int flags) {
  const int directory = open(shell->data_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (directory < 0) return -1;
  const int fd = openat(directory, LAST_BACKUP_FILE, flags | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK, 0600);
  const int error = errno;
  close(directory);
  errno = error;
  return fd;
}

void last_backup_load(struct shell *shell) {
  struct last_backup found = {0};
  char lines[2 * LINE_BYTES], reason[REASON_BYTES];
  const int fd = open_file(shell, O_RDONLY);
  const ssize_t n = fd >= 0 ? pread(fd, lines, sizeof lines, 0) : -1;
  if (n < 0 && errno != ENOENT)
    log_printf(&shell->log, NODE_LOG_WARN,
               "cannot read %s/" LAST_BACKUP_FILE
               ": %s. This node may report an older backup as the last one",
               shell->data_dir, uv_strerror_r(-errno, reason, sizeof reason));
  if (fd < 0) return;
  if (n >= LINE_BYTES &&
      sodium_hex2bin(found.cluster, sizeof found.cluster, lines, HEX_BYTES, NULL, NULL, NULL) == 0 &&
      slice_to_u64((struct slice){lines + HEX_BYTES + 1, TIME_DIGITS}, &found.wall_ms)) {
    /* Releases before 0.6.0 write only the first line. */
    const char *second = lines + LINE_BYTES;
    if (n != sizeof lines || memcmp(lines, second, HEX_BYTES) != 0 ||
        !slice_to_u64((struct slice){second + HEX_BYTES + 1, TIME_DIGITS}, &found.copied_ms))
      found.copied_ms = 0;
    *node_last_backup(shell->node) = shell->saved_backup = found;
  }
  close(fd);
}

struct saving {
  struct shell *shell; /* the thread reads only its `data_dir` */
  char lines[2 * LINE_BYTES + 1];
  int error; /* an errno value, or 0 */
};

static void write_lines(void *argument) {
  struct saving *saving = argument;
  const int fd = open_file(saving->shell, O_WRONLY | O_CREAT);
  saving->error = fd < 0 ? errno : files_write_all(fd, saving->lines, 2 * LINE_BYTES);
  if (saving->error == 0 && fdatasync(fd) != 0) saving->error = errno;
  if (fd >= 0) close(fd);
}

static void on_written(void *argument) {
  struct saving *saving = argument;
  struct shell *shell = saving->shell;
  char reason[REASON_BYTES];
  if (saving->error != 0)
    log_printf(&shell->log, NODE_LOG_WARN,
               "cannot write %s/" LAST_BACKUP_FILE ": %s. After a restart, this node may report an older "
               "backup as the last one",
               shell->data_dir, uv_strerror_r(-saving->error, reason, sizeof reason));
  shell->is_saving_backup = false;
  free(saving);
}

void last_backup_save(struct shell *shell) {
  const struct last_backup *last = node_last_backup(shell->node);
  char cluster[CLUSTER_ID_TEXT_BYTES];
  const bool is_saved =
      last->wall_ms == shell->saved_backup.wall_ms && last->copied_ms == shell->saved_backup.copied_ms;
  if (is_saved || shell->is_saving_backup || shell->folder_gone) return;
  struct saving *saving = memory_zalloc(sizeof *saving);
  saving->shell = shell;
  cluster_id_to_hex(last->cluster, cluster);
  snprintf(saving->lines, sizeof saving->lines, "%s %0*" PRIu64 "\n%s %0*" PRIu64 "\n", cluster, TIME_DIGITS,
           last->wall_ms, cluster, TIME_DIGITS, last->copied_ms);
  shell->saved_backup = *last; /* a failed write is not repeated before the next backup */
  shell->is_saving_backup = true;
  const int error = job_start(&shell->loop, write_lines, on_written, saving);
  if (error == 0) return;
  saving->error = -error;
  on_written(saving);
}

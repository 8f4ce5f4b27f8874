#include "cmd/doctor/doctor.h"

#include "base/memory.h"
#include "base/shell_word.h"
#include "disk/disk.h"
#include "net/net.h"
#include "terminal/clock.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <linux/magic.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/vfs.h>
#include <unistd.h>

enum {
  WHY_BYTES = 8 * 1024,
  MIB = 1 << 20,
  ROOM_LEAST_MIB = 64,
  ROOM_GOOD_MIB = 1024,
  SYNCS_MAX = 40,
  SYNC_BYTES = 4096,
  SYNCS_LIMIT_US = 1500 * 1000, /* a slow disk is known sooner */
  SYNC_SLOW_US = 20000,
};

/* ---- The disk ---- */

static void check_room(struct examination *e, const char *folder) {
  struct statvfs room;
  if (statvfs(folder, &room) != 0) return;
  if (room.f_blocks == 0) { /* ramfs, and some of FUSE */
    findings_add(&e->findings, VERDICT_LOOK, "disk room", NULL,
                 "the file system of %s does not report its free space", folder);
    return;
  }
  const uint64_t mib = (uint64_t)room.f_bavail * room.f_frsize / MIB;
  const bool has_no_inodes = room.f_files > 0 && room.f_favail == 0;
  if (mib >= ROOM_LEAST_MIB && has_no_inodes)
    findings_add(&e->findings, VERDICT_WRONG, "disk room",
                 "Delete other programs' files on that file system; 'df -i' counts its inodes.",
                 "%s is full: it has %" PRIu64 " MiB left and no free inodes", folder, mib);
  else if (mib < ROOM_LEAST_MIB)
    findings_add(&e->findings, VERDICT_WRONG, "disk room",
                 "Free some disk space: a node needs about 16 MiB per log segment, and twice the size of its "
                 "documents for snapshots.",
                 "%s is full: it has %" PRIu64 " MiB left%s", folder, mib,
                 has_no_inodes ? " and no free inodes" : "");
  else
    findings_add(&e->findings, mib < ROOM_GOOD_MIB ? VERDICT_LOOK : VERDICT_OK, "disk room",
                 mib < ROOM_GOOD_MIB
                     ? "This is enough for a small data set; snapshots need twice the size of the documents. "
                       "The history for 'coracle undo' is cut short when the disk is nearly full."
                     : NULL,
                 "%s has %" PRIu64 " MiB left", folder, mib);
}

/* The syncs of a small file. */
struct sync_time {
  size_t n; /* at least one */
  uint64_t median_us;
  uint64_t longest_us;
};

static int by_length(const void *a, const void *b) {
  const uint64_t one = *(const uint64_t *)a, other = *(const uint64_t *)b;
  return one < other ? -1 : one > other;
}

/* Writes as a node writes its log: into allocated room, with one sync for each write. Returns 0 or an errno
 * value. */
static int measure_syncs(int fd, struct sync_time *result) {
  static const char data[SYNC_BYTES] = "coracle doctor";
  uint64_t took_us[SYNCS_MAX], all_us = 0;
  const int error = posix_fallocate(fd, 0, (off_t)SYNCS_MAX * SYNC_BYTES);
  if (error != 0) return error;
  if (fsync(fd) != 0) return errno;
  for (result->n = 0; result->n < SYNCS_MAX && all_us < SYNCS_LIMIT_US; result->n++) {
    const uint64_t begin_us = clock_now_us();
    if (pwrite(fd, data, sizeof data, (off_t)result->n * SYNC_BYTES) != (ssize_t)sizeof data)
      return errno != 0 ? errno : EIO;
    if (fdatasync(fd) != 0) return errno;
    took_us[result->n] = clock_now_us() - begin_us;
    all_us += took_us[result->n];
  }
  qsort(took_us, result->n, sizeof *took_us, by_length);
  result->median_us = took_us[result->n / 2];
  result->longest_us = took_us[result->n - 1];
  return 0;
}

/* Checks whether what is synced stays, as far as the kind of file system tells. False: it is in memory. */
static bool check_kind(struct examination *e, const char *folder) {
  static const struct {
    uint32_t magic; /* statfs(2) */
    const char *name;
  } networks[] = {{NFS_SUPER_MAGIC, "NFS"}, {0xff534d42, "SMB"},      {0xfe534d42, "SMB"},
                  {SMB_SUPER_MAGIC, "SMB"}, {AFS_SUPER_MAGIC, "AFS"}, {CEPH_SUPER_MAGIC, "CephFS"},
                  {V9FS_MAGIC, "9P"}};
  struct statfs about;
  if (statfs(folder, &about) != 0) return true;
  const uint32_t magic = (uint32_t)about.f_type;
  for (size_t i = 0; i < sizeof networks / sizeof *networks; i++)
    if (networks[i].magic == magic)
      findings_add(&e->findings, VERDICT_LOOK, "file system",
                   "Use a local disk; shared storage is not needed, because the cluster replicates the data.",
                   "%s is on %s: a network file system may report a full disk or a lost server only at "
                   "fsync, which stops the node",
                   folder, networks[i].name);
  if (magic == FUSE_SUPER_MAGIC)
    findings_add(&e->findings, VERDICT_LOOK, "file system",
                 "Use a local disk, unless you know that this file system honors fsync.",
                 "%s is on a FUSE file system, which may not make synced data durable", folder);
  if (magic == OVERLAYFS_SUPER_MAGIC)
    findings_add(&e->findings, VERDICT_LOOK, "file system",
                 "In a container, mount a volume at the data directory.",
                 "%s is on an overlay file system, as in a container: the data may be lost when the "
                 "container is removed",
                 folder);
  if (magic != TMPFS_MAGIC && magic != RAMFS_MAGIC) return true;
  findings_add(&e->findings, VERDICT_LOOK, "file system",
               "Use a directory on a disk if the data must survive a reboot.",
               "%s is on an in-memory file system: its data is lost at a reboot", folder);
  return false;
}

/* Measures how long the disk takes to make a write durable. A node on the same disk is slowed down by some
 * tens of syncs. */
static void check_syncs(struct examination *e, const char *folder, bool is_on_disk) {
  static const int ending[] = {SIGINT, SIGTERM, SIGHUP, SIGQUIT};
  struct sync_time took = {0};
  struct bytes path = {0};
  sigset_t set, before;
  bytes_printf(&path, "%s/.coracle-doctor-XXXXXX", folder);
  /* The file keeps its name while it is used, since some file systems do not sync a file without one. So
   * Ctrl-C waits until it is removed. */
  sigemptyset(&set);
  for (size_t i = 0; i < sizeof ending / sizeof *ending; i++) sigaddset(&set, ending[i]);
  sigprocmask(SIG_BLOCK, &set, &before);
  const int fd = mkostemp(bytes_text(&path), O_CLOEXEC);
  const int error = fd < 0 ? errno : measure_syncs(fd, &took);
  if (fd >= 0) {
    close(fd);
    unlink(bytes_text(&path));
  }
  sigprocmask(SIG_SETMASK, &before, NULL);
  bytes_close(&path);

  if (error != 0) {
    findings_add(&e->findings, VERDICT_WRONG, "disk syncs", "Check the disk and its free space.",
                 "cannot write a small file in %s: %s", folder, strerror(error));
    return;
  }
  if (!is_on_disk) return;
  const bool is_slow = took.median_us >= SYNC_SLOW_US;
  const double median_ms = (double)took.median_us / 1000, longest_ms = (double)took.longest_us / 1000;
  findings_add(&e->findings, is_slow ? VERDICT_LOOK : VERDICT_OK, "disk syncs",
               is_slow ? "For faster writes, use a disk whose write cache has power-loss protection." : NULL,
               "fsync takes %.1f ms (median), at most %.1f ms in %zu tries: each write waits for one fsync, "
               "which concurrent writes share",
               median_ms, longest_ms, took.n);
}

/* ---- The data directory ---- */

char *existing_folder(const char *path) {
  struct stat about;
  char *folder = memory_strndup(path, strlen(path));
  while (stat(folder, &about) != 0 && errno == ENOENT) {
    char *slash = strrchr(folder, '/');
    if (slash == NULL)
      memcpy(folder, ".", sizeof "."); /* a relative path has one byte at least */
    else
      slash[slash == folder ? 1 : 0] = '\0';
    if (slash == NULL || slash == folder) break;
  }
  return folder;
}

/* The files and folders that this user may not open as a node has to. */
struct refused {
  size_t n;
  char name[300]; /* of the first; any bytes */
  uid_t owner;
};

/* Counts a file that could not be opened, if its rights are the reason. `error` is an errno value. */
static void refuse(struct refused *refused, int folder, const char *prefix, const char *name, int error) {
  struct stat about = {0};
  if ((error != EACCES && error != EPERM) || refused->n++ > 0) return;
  fstatat(folder, name, &about, AT_SYMLINK_NOFOLLOW);
  snprintf(refused->name, sizeof refused->name, "%s%s", prefix, name);
  refused->owner = about.st_uid;
}

static void try_file(struct refused *refused, int folder, const char *prefix, const char *name, int mode) {
  const int fd = openat(folder, name, mode | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY);
  if (fd < 0)
    refuse(refused, folder, prefix, name, errno);
  else
    close(fd);
}

/* Opens every file in there: a node reads them all when it starts, and writes on in its log. */
static void try_folder(struct refused *refused, int data, const char *name, int mode) {
  const struct dirent *entry;
  char prefix[20];
  const int folder = openat(data, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (folder < 0 || faccessat(folder, ".", W_OK | X_OK, 0) != 0) refuse(refused, data, "", name, errno);
  DIR *entries = folder >= 0 ? fdopendir(folder) : NULL;
  if (entries == NULL) return;
  snprintf(prefix, sizeof prefix, "%s/", name);
  while ((entry = readdir(entries)) != NULL)
    if (entry->d_name[0] != '.' && strcmp(entry->d_name, "spare") != 0) /* a start removes that */
      try_file(refused, folder, prefix, entry->d_name, mode);
  closedir(entries);
}

/* False when the node could not open all of its files, and that is reported. */
static bool check_files(struct examination *e, const char *path) {
  static const char *const written[] = {"lock", "meta-1", "meta-2", "commit"};
  char user[USER_TEXT_MAX], owner[USER_TEXT_MAX], remedy[TEXT_BYTES_MAX];
  struct refused refused = {0};
  const int data = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (data < 0) return true; /* check_folder() says so */
  for (size_t i = 0; i < sizeof written / sizeof *written; i++)
    try_file(&refused, data, "", written[i], O_RDWR);
  try_file(&refused, data, "", "acknowledged", O_RDONLY);
  try_folder(&refused, data, "log", O_RDWR);
  try_folder(&refused, data, "snapshot", O_RDONLY);
  try_folder(&refused, data, HISTORY_FOLDER, O_RDONLY);
  close(data);
  if (refused.n == 0) return true;
  user_name(geteuid(), user);
  user_name(refused.owner, owner);
  char *word = shell_word_copy(path);
  snprintf(remedy, sizeof remedy, "As root: chown -R %lu:%lu %s", (unsigned long)geteuid(),
           (unsigned long)getegid(), word);
  free(word);
  findings_add(&e->findings, VERDICT_WRONG, "data directory", remedy,
               "%s may not open %s/%s, which belongs to %s%s", user, path, refused.name, owner,
               refused.n > 1 ? "; other files are affected too" : "");
  return false;
}

static bool has_data(const char *path) {
  const int data = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (data < 0) return false;
  const bool has = faccessat(data, "meta-1", F_OK, 0) == 0 || faccessat(data, "meta-2", F_OK, 0) == 0;
  close(data);
  return has;
}

/* `existing` is the path itself, or the nearest folder above it. `error` is 0 if this process may make files
 * there. */
static void check_folder(struct examination *e, const char *path, const char *existing, int error) {
  struct stat about;
  bool in_use = false;
  char why[WHY_BYTES] = "", user[USER_TEXT_MAX], remedy[TEXT_BYTES_MAX];
  const bool exists = strcmp(path, existing) == 0;
  const bool runs = e->survey.n > 0 && e->survey.nodes[0].fault == NULL;
  const unsigned long uid = geteuid(), gid = getegid();
  const bool is_found = stat(existing, &about) == 0;
  user_name(uid, user);
  char *word = shell_word_copy(path);
  if (error == EROFS) {
    snprintf(remedy, sizeof remedy, "Mount the file system read-write, or give another --data-dir.");
  } else if (!is_found || (about.st_uid != 0 && about.st_uid != uid)) {
    snprintf(remedy, sizeof remedy, "Run this command as the user who runs the node, or as root.");
  } else if (exists) {
    snprintf(remedy, sizeof remedy, "As root: chown -R %lu:%lu %s", uid, gid, word);
  } else {
    snprintf(remedy, sizeof remedy, "As root: install -d -m 750 -o %lu -g %lu %s", uid, gid, word);
  }
  free(word);

  if (is_found && !S_ISDIR(about.st_mode))
    findings_add(&e->findings, VERDICT_WRONG, "data directory", "Give another --data-dir.",
                 "%s is not a directory", existing);
  else if (error != 0)
    findings_add(&e->findings, VERDICT_WRONG, "data directory", remedy, "%s cannot write in %s: %s", user,
                 existing, strerror(error));
  else if (exists && !check_files(e, path))
    return;
  else if (exists && data_dir_look(path, &in_use, why, sizeof why) != 0)
    findings_add(&e->findings, VERDICT_WRONG, "data directory", remedy, "%s", why);
  else if (in_use && !runs)
    findings_add(&e->findings, VERDICT_LOOK, "data directory",
                 "If another node uses this directory, give each node its own --data-dir.",
                 "%s is in use by a process, and no node answers at %s", path, e->http->text);
  else if (!in_use && has_data(path))
    findings_add(&e->findings, VERDICT_LOOK, "data directory",
                 "If the node does not start, run 'coracle inspect' on this directory.",
                 "%s can be written; its data was not checked for damage", path);
  else
    findings_add(&e->findings, VERDICT_OK, "data directory", NULL, "%s %s", path,
                 in_use   ? "is in use by a node"
                 : exists ? "can be written"
                          : "does not exist yet, and can be created");
}

/* Checks that a start can load the data. Only the snapshot's size is certain: segments may be half empty. */
static void check_memory(struct examination *e) {
  enum { PROCESS_BYTES = 8 * 1024 * 1024 }; /* without any data */
  struct files files;
  if (files_open(e->data_path, &files) != 0) return;
  const struct disk_sizes sizes = disk_measure(&files);
  files_close(&files);
  const uint64_t limit = service_memory_max(e, memory_limit_bytes());
  const uint64_t needed = PROCESS_BYTES + disk_start_memory_bytes(sizes);
  if (needed <= limit) return;
  findings_add(&e->findings, sizes.snapshot_bytes > limit ? VERDICT_WRONG : VERDICT_LOOK, "memory",
               "Add memory, or raise the limit: MemoryMax= in the systemd unit, or that of the container.",
               "a start needs about %" PRIu64
               " MiB for the data in %s, and more for indexes, but the node may "
               "use only %" PRIu64 " MiB",
               (needed >> 20) + 1, e->data_path, limit >> 20);
}

void check_data(struct examination *e) {
  if (e->data_path == NULL) {
    findings_add(&e->findings, VERDICT_WRONG, "data directory", "Pass --data-dir, or set HOME.",
                 "cannot locate the data directory: neither XDG_DATA_HOME nor HOME is set");
    return;
  }
  char *folder = existing_folder(e->data_path); /* missing folders would be made there */
  const int error = faccessat(AT_FDCWD, folder, W_OK | X_OK, AT_EACCESS) == 0 ? 0 : errno;
  check_folder(e, e->data_path, folder, error);
  if (error == 0) {
    if (has_data(e->data_path)) check_memory(e);
    check_room(e, folder);
    check_syncs(e, folder, check_kind(e, folder));
  }
  free(folder);
}

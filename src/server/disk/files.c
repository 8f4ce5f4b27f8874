/* The file system: its table over the system's calls, and the operations that the rest of this module uses,
 * which say what went wrong. */
#include "disk/internal.h"

#include "base/array.h"
#include "base/memory.h"
#include "base/printable.h"

#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libgen.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

/* ---- Faults ---- */

void disk_fault_set(struct disk_fault *fault, const char *format, ...) {
  va_list args;
  va_start(args, format);
  vsnprintf(fault->text, sizeof fault->text, format, args);
  va_end(args);
  char *shown = printable_copy(fault->text); /* other programs may have made names with control characters */
  snprintf(fault->text, sizeof fault->text, "%s", shown);
  free(shown);
  fault->may_repeat = false;
}

int disk_fault_system(struct disk_fault *fault, int error, const char *doing, const char *name) {
  disk_fault_set(fault, "cannot %s %s: %s", doing, name, strerror(-error));
  fault->may_repeat = true;
  return error == -ENOSPC || error == -EDQUOT ? CORACLE_EFULL : CORACLE_EIO;
}

int io_damaged(const char *name, uint64_t offset, const char *wrong, struct disk_fault *fault) {
  disk_fault_set(fault,
                 "%s is damaged at offset %" PRIu64 ": %s. Acknowledged writes may be lost: " IO_REMEDY, name,
                 offset, wrong);
  return CORACLE_EDAMAGED;
}

/* ---- The system's calls ----
 *
 * The context has a descriptor of the data directory. It is held open, so renaming or replacing the
 * directory's path does not lead a running process elsewhere. */

struct real_directory {
  int descriptor;
  char path[]; /* as it was opened */
};

static int directory_of(void *context) {
  return ((const struct real_directory *)context)->descriptor;
}

/* openat(2), for as long as the process or the system has no free descriptor. Connections take and return
 * them all the time. The disk's thread can wait for that; the loop calls nothing here. */
static int open_patiently(int directory, const char *name, int flags) {
  enum { TRIES = 3000, PAUSE_MS = 10 }; /* 30 s in all */
  const struct timespec pause = {.tv_nsec = PAUSE_MS * 1000000};
  for (int tries = 1;; tries++) {
    const int file = openat(directory, name, flags, 0600);
    if (file >= 0 || (errno != EMFILE && errno != ENFILE) || tries == TRIES) return file;
    nanosleep(&pause, NULL);
  }
}

/* O_NONBLOCK: a FIFO without a writer would keep a blocking open(2) waiting. */
static int real_open(void *context, const char *name, enum files_mode mode) {
  const int common = O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY;
  const int flags = mode == FILES_READ ? O_RDONLY : mode == FILES_UPDATE ? O_RDWR : O_RDWR | O_CREAT | O_EXCL;
  const int file = open_patiently(directory_of(context), name, common | flags);
  if (file < 0) /* a symbolic link, a directory or a socket is no regular file */
    return errno == ELOOP || errno == EISDIR || errno == ENXIO ? -EINVAL : -errno;
  struct stat about;
  const int error = fstat(file, &about) != 0 ? -errno : S_ISREG(about.st_mode) ? 0 : -EINVAL;
  if (error == 0) return file;
  close(file);
  return error;
}

static void real_close(void *context, int file) {
  (void)context;
  close(file);
}

static int64_t real_size(void *context, int file) {
  (void)context;
  struct stat about;
  return fstat(file, &about) == 0 ? (int64_t)about.st_size : -errno;
}

static int64_t real_read(void *context, int file, uint64_t offset, void *data, size_t n) {
  (void)context;
  assert(offset <= INT64_MAX && n <= INT64_MAX - offset);
  size_t have = 0;
  while (have < n) {
    const ssize_t got = pread(file, (char *)data + have, n - have, (off_t)(offset + have));
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) return -errno;
    if (got == 0) break;
    have += (size_t)got;
  }
  return (int64_t)have;
}

/* O_DIRECT needs aligned offsets, lengths and memory, so the bytes pass through a buffer. -EINVAL: the file
 * system has no O_DIRECT, or needs a wider alignment. */
static int64_t read_directly(int file, uint64_t offset, uint8_t *data, size_t n) {
  enum { ALIGNMENT = 4096, BUFFER_BYTES = 512 * 1024 };
  if (fcntl(file, F_SETFL, O_DIRECT) != 0) return -EINVAL;
  uint8_t *memory = memory_alloc(smaller_of(n, BUFFER_BYTES) + 3 * ALIGNMENT);
  uint8_t *buffer = memory + (ALIGNMENT - (uintptr_t)memory % ALIGNMENT);
  size_t have = 0;
  int error = 0;
  while (have < n) {
    const size_t skipped = (offset + have) % ALIGNMENT, wanted = smaller_of(n - have, BUFFER_BYTES);
    const size_t aligned = (skipped + wanted + ALIGNMENT - 1) / ALIGNMENT * ALIGNMENT;
    const ssize_t got = pread(file, buffer, aligned, (off_t)(offset + have - skipped));
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) error = -errno;
    if (got <= (ssize_t)skipped) break;
    const size_t taken = smaller_of((size_t)got - skipped, wanted);
    memcpy(data + have, buffer + skipped, taken);
    have += taken;
  }
  free(memory);
  return error != 0 ? error : (int64_t)have;
}

/* The kernel drops only whole folios, the runs of pages in which it caches a file. So the range is widened to
 * the largest folio. Without readahead, a read then fetches no pages that the next call would drop unused. */
static void drop_cached_pages(int file, uint64_t offset, size_t n) {
  enum { FOLIO_BYTES_MAX = 2 * 1024 * 1024 };
  const uint64_t first = offset / FOLIO_BYTES_MAX, last = (offset + n) / FOLIO_BYTES_MAX;
  posix_fadvise(file, (off_t)(first * FOLIO_BYTES_MAX), (off_t)((last - first + 1) * FOLIO_BYTES_MAX),
                POSIX_FADV_DONTNEED);
  posix_fadvise(file, 0, 0, POSIX_FADV_RANDOM);
}

/* Some file systems accept O_DIRECT, and still read through the cache: ext4 with data=journal does, and btrfs
 * for compressed files. Nothing tells that, so the cached pages are dropped in any case. */
static int64_t real_read_uncached(void *context, int file, uint64_t offset, void *data, size_t n) {
  drop_cached_pages(file, offset, n);
  const int64_t got = read_directly(file, offset, data, n);
  if (got != -EINVAL) return got;
  if (fcntl(file, F_SETFL, 0) != 0) return -errno;
  return real_read(context, file, offset, data, n);
}

/* A short write is no error yet: the next one tells why. */
static int real_write(void *context, int file, uint64_t offset, const void *data, size_t n) {
  (void)context;
  assert(offset <= INT64_MAX && n <= INT64_MAX - offset);
  for (size_t done = 0; done < n;) {
    const ssize_t put = pwrite(file, (const char *)data + done, n - done, (off_t)(offset + done));
    if (put < 0 && errno == EINTR) continue;
    if (put < 0) return -errno;
    if (put == 0) return -EIO;
    done += (size_t)put;
  }
  return 0;
}

static int real_allocate(void *context, int file, uint64_t bytes) {
  enum { ZEROS_BYTES = 64 * 1024 };
  assert(bytes <= INT64_MAX);
  if (bytes == 0) return 0;
  int error;
  do {
    error = posix_fallocate(file, 0, (off_t)bytes);
  } while (error == EINTR);
  if (error != EINVAL && error != EOPNOTSUPP) return -error;

  /* This file system cannot allocate. Space below the file's end was taken when that was written. */
  const int64_t size = real_size(context, file);
  if (size < 0) return (int)size;
  char *zeros = memory_zalloc(ZEROS_BYTES);
  error = 0;
  for (uint64_t at = (uint64_t)size; error == 0 && at < bytes;) {
    const uint64_t n = bytes - at < ZEROS_BYTES ? bytes - at : ZEROS_BYTES;
    error = real_write(context, file, at, zeros, (size_t)n);
    at += n;
  }
  free(zeros);
  return error;
}

static int real_sync(void *context, int file) {
  (void)context;
  return fdatasync(file) == 0 ? 0 : -errno;
}

static int real_rename(void *context, const char *from, const char *to) {
  return renameat(directory_of(context), from, directory_of(context), to) == 0 ? 0 : -errno;
}

static int real_remove(void *context, const char *name) {
  return unlinkat(directory_of(context), name, 0) == 0 ? 0 : -errno;
}

/* A backup may have linked the file, or be reading it. The system grants a lease only if nobody else has it
 * open; and without a name nobody can open it later. */
static int real_shorten(void *context, int file, uint64_t bytes) {
  struct stat status;
  (void)context;
  /* An open that breaks the lease sends a signal. SIGIO would end the process, and SIGURG does nothing. */
  if (fcntl(file, F_SETSIG, SIGURG) != 0) return -EBUSY;
  if (fstat(file, &status) != 0 || status.st_nlink > 0 || fcntl(file, F_SETLEASE, F_WRLCK) != 0)
    return -EBUSY;
  fcntl(file, F_SETLEASE, F_UNLCK);
  return ftruncate(file, (off_t)bytes) == 0 ? 0 : -errno;
}

static int real_make_directory(void *context, const char *name) {
  return mkdirat(directory_of(context), name, 0700) == 0 ? 0 : -errno;
}

/* A descriptor of its own each time: reading a directory moves a place that all its duplicates share. */
static int open_directory(void *context, const char *name) {
  const int file =
      open_patiently(directory_of(context), *name == '\0' ? "." : name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  return file < 0 ? -errno : file;
}

static int real_sync_directory(void *context, const char *name) {
  const int file = open_directory(context, name);
  if (file < 0) return file;
  const int error = fsync(file) == 0 ? 0 : -errno;
  close(file);
  return error;
}

static int real_list(void *context, const char *name, int (*entry)(void *, const char *), void *argument) {
  const int file = open_directory(context, name);
  if (file < 0) return file;
  DIR *directory = fdopendir(file);
  if (directory == NULL) {
    const int error = -errno;
    close(file);
    return error;
  }
  int result = 0;
  while (result == 0) {
    errno = 0;
    const struct dirent *next = readdir(directory);
    if (next == NULL) {
      result = -errno;
      break;
    }
    if (strcmp(next->d_name, ".") != 0 && strcmp(next->d_name, "..") != 0)
      result = entry(argument, next->d_name);
  }
  closedir(directory);
  return result;
}

static struct files_identity identity_of(const struct stat *about) {
  const uint64_t changed_ns = (uint64_t)about->st_ctim.tv_sec * 1000000000 + (uint64_t)about->st_ctim.tv_nsec;
  return (struct files_identity){about->st_dev, about->st_ino, (uint64_t)about->st_size, changed_ns};
}

static int real_identify(void *context, const char *name, struct files_identity *identity) {
  struct bytes path = {0};
  struct stat about;
  bytes_printf(&path, "%s/%s", ((const struct real_directory *)context)->path, name);
  const int error = stat(bytes_text(&path), &about) == 0 ? 0 : -errno;
  bytes_close(&path);
  if (error == 0) *identity = identity_of(&about);
  return error;
}

static int real_identify_open(void *context, int file, struct files_identity *identity) {
  (void)context;
  struct stat about;
  if (fstat(file, &about) != 0) return -errno;
  *identity = identity_of(&about);
  return 0;
}

int files_open(const char *path, struct files *files) {
  const int directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (directory < 0) return -errno;
  const size_t path_bytes = strlen(path) + 1;
  struct real_directory *context = memory_alloc(sizeof *context + path_bytes);
  context->descriptor = directory;
  memcpy(context->path, path, path_bytes);
  *files = (struct files){
      .context = context,
      .open = real_open,
      .close = real_close,
      .size = real_size,
      .read = real_read,
      .read_uncached = real_read_uncached,
      .write = real_write,
      .allocate = real_allocate,
      .sync = real_sync,
      .rename = real_rename,
      .remove = real_remove,
      .shorten = real_shorten,
      .make_directory = real_make_directory,
      .sync_directory = real_sync_directory,
      .list = real_list,
      .identify = real_identify,
      .identify_open = real_identify_open,
  };
  return 0;
}

void files_close(struct files *files) {
  if (files->context != NULL) close(directory_of(files->context));
  free(files->context);
  *files = (struct files){0};
}

/* ---- Operations that say what went wrong ---- */

int io_open(const struct files *files, const char *name, enum files_mode mode, int *file,
            struct disk_fault *fault) {
  *file = files->open(files->context, name, mode);
  if (*file >= 0) return 0;
  if (*file == -EINVAL) {
    disk_fault_set(fault, "%s is not a regular file: " IO_REMEDY, name);
    return CORACLE_EDAMAGED;
  }
  const int error = disk_fault_system(fault, *file, "open", name);
  return *file == -ENOENT ? CORACLE_ENOTFOUND : error;
}

int io_create(const struct files *files, const char *name, int *file, struct disk_fault *fault) {
  *file = files->open(files->context, name, FILES_CREATE);
  if (*file == -EEXIST) {
    const int error = io_remove(files, name, fault);
    if (error != 0) return error;
    *file = files->open(files->context, name, FILES_CREATE);
  }
  return *file >= 0 ? 0 : disk_fault_system(fault, *file, "create", name);
}

int io_size(const struct files *files, int file, const char *name, uint64_t *bytes,
            struct disk_fault *fault) {
  const int64_t size = files->size(files->context, file);
  if (size < 0) return disk_fault_system(fault, (int)size, "get the size of", name);
  *bytes = (uint64_t)size;
  return 0;
}

int io_read(const struct files *files, int file, const char *name, uint64_t offset, void *data, size_t n,
            size_t *got, struct disk_fault *fault) {
  const int64_t have = files->read(files->context, file, offset, data, n);
  if (have < 0) return disk_fault_system(fault, (int)have, "read", name);
  *got = (size_t)have;
  return 0;
}

int io_read_file(const struct files *files, const char *name, uint8_t *content, size_t n_max, size_t *n,
                 struct disk_fault *fault) {
  int file;
  int error = io_open(files, name, FILES_READ, &file, fault);
  if (error != 0) return error;
  error = io_read(files, file, name, 0, content, n_max, n, fault);
  files->close(files->context, file);
  return error;
}

uint64_t io_size_of(const struct files *files, const char *name) {
  const int file = files->open(files->context, name, FILES_READ);
  if (file < 0) return 0;
  const int64_t bytes = files->size(files->context, file);
  files->close(files->context, file);
  if (bytes < 0) return 0;
  return bytes > 0 ? (uint64_t)bytes : 1; /* so that an empty file differs from an unreadable one */
}

struct files io_uncached(const struct files *files) {
  struct files uncached = *files;
  if (files->read_uncached != NULL) uncached.read = files->read_uncached;
  return uncached;
}

bool io_is_missing(const struct files *files, const char *name) {
  const int file = files->open(files->context, name, FILES_READ);
  if (file >= 0) files->close(files->context, file);
  return file == -ENOENT;
}

bool io_was_deleted_alone(const struct files *files, const char *name) {
  return io_is_missing(files, name) && !io_is_missing(files, LOCK_NAME);
}

int io_write(const struct files *files, int file, const char *name, uint64_t offset, const void *data,
             size_t n, struct disk_fault *fault) {
  const int error = files->write(files->context, file, offset, data, n);
  return error == 0 ? 0 : disk_fault_system(fault, error, "write", name);
}

/* For an errno value of 0 that is 0. */
static int sync_result(int error, const char *name, struct disk_fault *fault) {
  if (error == 0) return 0;
  disk_fault_set(fault, "cannot sync %s: %s", *name == '\0' ? "the directory" : name, strerror(-error));
  return CORACLE_EIO;
}

int io_sync(const struct files *files, int file, const char *name, struct disk_fault *fault) {
  int error = files->sync(files->context, file);
  return sync_result(error, name, fault);
}

int io_sync_directory(const struct files *files, const char *name, struct disk_fault *fault) {
  return sync_result(files->sync_directory(files->context, name), name, fault);
}

int io_rename(const struct files *files, const char *from, const char *to, struct disk_fault *fault) {
  const int error = files->rename(files->context, from, to);
  return error == 0 ? 0 : disk_fault_system(fault, error, "rename a file to", to);
}

int io_install(const struct files *files, const char *temporary, const char *name, struct slice content,
               struct disk_fault *fault) {
  int file;
  int error = io_create(files, temporary, &file, fault);
  if (error != 0) return error;
  error = io_write(files, file, temporary, 0, content.at, content.n, fault);
  if (error == 0) error = io_sync(files, file, temporary, fault);
  files->close(files->context, file);
  if (error != 0) fault->may_repeat = true; /* the next attempt makes a new file */
  if (error == 0) error = io_rename(files, temporary, name, fault);
  return error == 0 ? io_sync_directory(files, "", fault) : error;
}

int io_remove(const struct files *files, const char *name, struct disk_fault *fault) {
  const int error = files->remove(files->context, name);
  return error == 0 || error == -ENOENT ? 0 : disk_fault_system(fault, error, "remove", name);
}

/* ---- Folders whose files have numbers for names ---- */

struct list_parameters {
  const char *prefix;              /* before the digits */
  const char *folder, *other, *is; /* as numbered_list() has them */
  const char *suffix;              /* after the digits */
  uint64_t *numbers;               /* owned */
  size_t n, capacity;
  struct disk_fault *fault;
};

bool files_is_system_name(const char *name) {
  static const char *const names[] = {
      "lost+found",
      "Thumbs.db",
      "desktop.ini",
      "Icon\r",
      "@eaDir",
      "$RECYCLE.BIN",
      "System Volume Information",
  };
  /* Hidden names are .DS_Store, .nfs0001 and many more. A hidden number is a copy that was not finished. */
  if (name[0] == '.') return strspn(name + 1, "0123456789abcdef") < 16;
  for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
    if (strcasecmp(name, names[i]) == 0) return true;
  return false;
}

void numbered_name(const char *folder, uint64_t number, char name[FILES_NAME_BYTES_MAX]) {
  snprintf(name, FILES_NAME_BYTES_MAX, "%s/%016" PRIx64, folder, number);
}

static int list_entry(void *argument, const char *name) {
  struct list_parameters *listing = argument;
  const size_t prefix_n = strlen(listing->prefix);
  const char *digits = strncmp(name, listing->prefix, prefix_n) == 0 ? name + prefix_n : "";
  const bool has_digits =
      strspn(digits, "0123456789abcdef") == 16 && strcmp(digits + 16, listing->suffix) == 0;
  const uint64_t number = has_digits ? strtoull(digits, NULL, 16) : 0;
  if (number != 0) {
    *ARRAY_APPEND(listing->numbers, listing->n, listing->capacity) = number;
    return 0;
  }
  if (strcmp(name, listing->other) == 0 || listing->is == NULL || files_is_system_name(name)) return 0;
  disk_fault_set(listing->fault, "%s/%s is %s", listing->folder, name, listing->is);
  return 1;
}

static int by_number(const void *a, const void *b) {
  const uint64_t first = *(const uint64_t *)a, second = *(const uint64_t *)b;
  return (first > second) - (first < second);
}

static int list_numbers(const struct files *files, struct list_parameters listing, uint64_t **numbers,
                        size_t *n) {
  const int result = files->list(files->context, listing.folder, list_entry, &listing);
  if (result == 0 || result == -ENOENT) {
    if (listing.n > 0) qsort(listing.numbers, listing.n, sizeof listing.numbers[0], by_number);
    *numbers = listing.numbers;
    *n = listing.n;
    return 0;
  }
  free(listing.numbers);
  *numbers = NULL;
  *n = 0;
  return result > 0 ? CORACLE_EDAMAGED : disk_fault_system(listing.fault, result, "list", listing.folder);
}

int numbered_list(const struct files *files, const char *folder, const char *other, const char *is,
                  uint64_t **numbers, size_t *n, struct disk_fault *fault) {
  const struct list_parameters listing = {
      .folder = folder, .other = other, .is = is, .prefix = "", .suffix = "", .fault = fault};
  return list_numbers(files, listing, numbers, n);
}

int suffixed_list(const struct files *files, const char *folder, const char *suffix, uint64_t **numbers,
                  size_t *n, struct disk_fault *fault) {
  const struct list_parameters listing = {
      .folder = folder, .other = "", .prefix = "", .suffix = suffix, .fault = fault};
  return list_numbers(files, listing, numbers, n);
}

int prefixed_list(const struct files *files, const char *folder, const char *prefix, uint64_t **numbers,
                  size_t *n, struct disk_fault *fault) {
  const struct list_parameters listing = {
      .folder = folder, .other = "", .prefix = prefix, .suffix = "", .fault = fault};
  return list_numbers(files, listing, numbers, n);
}

struct hidden_search {
  const char *folder;
  struct bytes *paths;
};

static void append_path(const struct hidden_search *search, const char *name) {
  bytes_printf(search->paths, "%s%s%s%s", search->paths->n > 0 ? ", " : "", search->folder,
               search->folder[0] != '\0' ? "/" : "", name);
}

static int note_hidden_copy(void *argument, const char *name) {
  /* NFS, FUSE, SMB and AFS give such a name to a file that is deleted while it is open. A crash leaves it. */
  static const char *const prefixes[] = {".nfs", ".fuse_hidden", ".smbdelete", ".__smb", ".__afs"};
  bool is_copy = name[0] == '.' && !files_is_system_name(name);
  for (size_t i = 0; i < sizeof prefixes / sizeof prefixes[0]; i++)
    is_copy = is_copy || strncmp(name, prefixes[i], strlen(prefixes[i])) == 0;
  if (is_copy) append_path(argument, name);
  return 0;
}

void hidden_copies_list(const struct files *files, struct bytes *paths) {
  static const char *const folders[] = {"", LOG_FOLDER, SNAPSHOT_FOLDER, HISTORY_FOLDER};
  for (size_t i = 0; i < sizeof folders / sizeof folders[0]; i++) {
    struct hidden_search search = {folders[i], paths};
    const int error = files->list(files->context, folders[i], note_hidden_copy, &search);
    if (error != 0 && error != -ENOENT) append_path(&search, ".");
  }
}

/* ---- Files outside a data directory ---- */

char *files_default_path(const char *variable, const char *below_home, const char *file) {
  const char *folder = getenv(variable), *home = getenv("HOME");
  const bool is_given = folder != NULL && folder[0] == '/';
  struct bytes path = {0};
  if (!is_given && (home == NULL || home[0] != '/')) return NULL;
  bytes_printf(&path, "%s%s/coracle%s", is_given ? folder : home, is_given ? "" : below_home, file);
  return bytes_text(&path);
}

int files_write_all(int fd, const void *data, size_t n) {
  for (size_t at = 0; at < n;) {
    const ssize_t written = write(fd, (const char *)data + at, n - at);
    if (written >= 0)
      at += (size_t)written;
    else if (errno != EINTR)
      return errno;
  }
  return 0;
}

int files_sync_directory_of(const char *path) {
  char *copy = memory_strndup(path, strlen(path));
  const int fd = open(dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  const int error = fd >= 0 && fsync(fd) == 0 ? 0 : errno;
  if (fd >= 0) close(fd);
  free(copy);
  return error;
}

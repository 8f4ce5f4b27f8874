/* Reads, checks and makes the file with the cluster's secret. */
#include "disk/secret.h"

#include "disk/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/vfs.h>
#include <unistd.h>

/* Where Docker and Podman mount secrets, whatever file system they have them on. */
static const char engine_folder[] = "/run/secrets/";

void secret_format(const uint8_t secret[SECRET_FILE_BYTES], char text[SECRET_TEXT_BYTES]) {
  sodium_bin2hex(text, SECRET_TEXT_BYTES, secret, SECRET_FILE_BYTES);
  text[SECRET_TEXT_BYTES - 1] = '\n'; /* in place of the NUL */
}

/* ---- Reading ---- */

__attribute__((format(printf, 4, 5))) static int refuse(int error, char *why, size_t why_bytes,
                                                        const char *format, ...) {
  va_list args;
  va_start(args, format);
  vsnprintf(why, why_bytes, format, args);
  va_end(args);
  return error;
}

/* Tells whether a container engine has mounted the file. Then "others" are the other users in the container,
 * and the engine's default is a file that all of them may read. Kubernetes mounts secrets read-only from a
 * file system in memory, at any path. Being read-only is not enough: a Nix store is that, and all users of
 * the host read it. Only root can make either place. */
bool secret_is_mounted(const char *path, int fd) {
  struct statfs about;
  if (fstatfs(fd, &about) == 0 && about.f_type == TMPFS_MAGIC && (about.f_flags & ST_RDONLY) != 0)
    return true;
  char *real = realpath(path, NULL);
  const bool is_there = real != NULL && strncmp(real, engine_folder, sizeof engine_folder - 1) == 0;
  free(real);
  return is_there;
}

/* Refuses a file that others may have read or written. Root and the user may do both; a group that they chose
 * may read it. */
static int check_file(const char *path, int fd, char *why, size_t n) {
  struct stat about;
  if (fstat(fd, &about) != 0)
    return refuse(CORACLE_EIO, why, n, "cannot stat secret file %s: %s", path, strerror(errno));
  if (!S_ISREG(about.st_mode))
    return refuse(CORACLE_EMALFORMED, why, n, "secret file %s is not a regular file", path);
  if (about.st_uid != geteuid() && about.st_uid != 0)
    return refuse(CORACLE_EMALFORMED, why, n,
                  "secret file %s belongs to user %lu, who could change the secret: take ownership of the "
                  "file with chown",
                  path, (unsigned long)about.st_uid);
  mode_t allowed = S_IRGRP;
  if (secret_is_mounted(path, fd)) allowed |= S_IROTH;
  if ((about.st_mode & (S_IRWXG | S_IRWXO) & ~allowed) == 0) return 0;
  const char *remedy = about.st_uid == geteuid() ? "'chmod 600' it"
                                                 : "as root, give the file a group of this process's user "
                                                   "('chgrp'), and restrict it with 'chmod 640'";
  return refuse(CORACLE_EMALFORMED, why, n,
                "secret file %s has mode %03o, so others may %s it: %s, or create a new secret with 'coracle "
                "secret generate'",
                path, (unsigned)about.st_mode & 07777u,
                (about.st_mode & (S_IWGRP | S_IWOTH)) != 0 ? "have changed" : "have read", remedy);
}

/* Takes the digits of one secret. */
static bool take_secret(const char *digits, uint8_t secret[SECRET_FILE_BYTES]) {
  return sodium_hex2bin(secret, SECRET_FILE_BYTES, digits, SECRET_TEXT_BYTES - 1, NULL, NULL, NULL) == 0;
}

static int read_lines(const char *path, int fd, uint8_t secret[SECRET_FILE_BYTES],
                      uint8_t other[SECRET_FILE_BYTES], char *why, size_t n) {
  enum { DIGITS = SECRET_TEXT_BYTES - 1 };
  char text[2 * SECRET_TEXT_BYTES + 1]; /* one more than there may be */
  size_t have = 0;
  while (have < sizeof text) {
    ssize_t got = read(fd, text + have, sizeof text - have);
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) return refuse(CORACLE_EIO, why, n, "cannot read secret file %s: %s", path, strerror(errno));
    if (got == 0) break;
    have += (size_t)got;
  }
  if (have == 0)
    return refuse(CORACLE_EMALFORMED, why, n,
                  "secret file %s is empty: copy the cluster's secret into the file, or remove the file and "
                  "create a new secret with 'coracle secret generate'",
                  path);

  /* The last line end is optional: secrets that were made of a literal have none. */
  const bool ends_line = have > 0 && text[have - 1] == '\n';
  const size_t digits_n = have - ends_line;
  memset(other, 0, SECRET_FILE_BYTES);
  if (digits_n == DIGITS && take_secret(text, secret)) return 0;
  if (digits_n == DIGITS + 1 + DIGITS && text[DIGITS] == '\n' && take_secret(text, secret) &&
      take_secret(text + DIGITS + 1, other))
    return 0;
  return refuse(CORACLE_EMALFORMED, why, n,
                "secret file %s is %s one line of %d hexadecimal digits (two lines during a secret "
                "rotation): copy the cluster's secret into the file, or remove the file and create a new "
                "secret with 'coracle secret generate'",
                path, have > SECRET_TEXT_BYTES ? "longer than" : "not", 2 * SECRET_FILE_BYTES);
}

/* A FIFO without a writer would keep a blocking open(2) waiting. */
int secret_read_both(const char *path, uint8_t secret[SECRET_FILE_BYTES], uint8_t other[SECRET_FILE_BYTES],
                     char *why, size_t why_bytes) {
  int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
  /* The message may end up in a log, where a secret has no business. */
  if (fd < 0 && errno == ENOENT && strlen(path) == SECRET_TEXT_BYTES - 1 &&
      strspn(path, "0123456789abcdefABCDEF") == SECRET_TEXT_BYTES - 1)
    return refuse(CORACLE_ENOTFOUND, why, why_bytes,
                  "expected the path of a secret file, but got the secret itself: write the secret to a "
                  "file, and pass that file's path");
  if (fd < 0 && errno == ENOENT)
    return refuse(CORACLE_ENOTFOUND, why, why_bytes,
                  "secret file %s does not exist: copy the cluster's secret there, or make one with 'coracle "
                  "secret generate'",
                  path);
  if (fd < 0 && errno == EACCES)
    return refuse(CORACLE_EIO, why, why_bytes,
                  "user %lu may not read secret file %s: make that user the file's owner with 'chown', or "
                  "let one of the user's groups read the file with 'chgrp' and 'chmod 640'",
                  (unsigned long)geteuid(), path);
  if (fd < 0)
    return refuse(CORACLE_EIO, why, why_bytes, "cannot open secret file %s: %s", path, strerror(errno));
  int error = check_file(path, fd, why, why_bytes);
  if (error == 0) error = read_lines(path, fd, secret, other, why, why_bytes);
  close(fd);
  return error;
}

int secret_read(const char *path, uint8_t secret[SECRET_FILE_BYTES], char *why, size_t why_bytes) {
  uint8_t other[SECRET_FILE_BYTES];
  const int error = secret_read_both(path, secret, other, why, why_bytes);
  explicit_bzero(other, sizeof other);
  return error;
}

/* ---- Making ---- */

/* The file is whole and durable under another name before it gets its own, which link(2) gives to the first
 * process only. */
int secret_make(const char *path, const uint8_t fresh[SECRET_FILE_BYTES], char *why, size_t why_bytes) {
  const char *slash = strrchr(path, '/');
  char text[SECRET_TEXT_BYTES];
  struct bytes temporary = {0};
  int fd = -1, error = 0;
  if (slash != NULL && slash != path && make_directories(path, (size_t)(slash - path)) != 0) goto failed;
  bytes_append_string(&temporary, path);
  bytes_append(&temporary, ".XXXXXX", sizeof ".XXXXXX");
  fd = mkostemp((char *)temporary.data, O_CLOEXEC); /* mode 0600 */
  if (fd < 0) goto failed;
  secret_format(fresh, text);
  error = files_write_all(fd, text, sizeof text);
  if (error == 0 && (fsync(fd) != 0 || link((const char *)temporary.data, path) != 0)) error = errno;
  close(fd);
  unlink((const char *)temporary.data);
  if (error == 0) error = files_sync_directory_of(path);
  errno = error;
  if (error != 0) goto failed;
  bytes_close(&temporary);
  return 0;

failed:
  error = errno;
  bytes_close(&temporary);
  if (error == EEXIST)
    return refuse(CORACLE_EBUSY, why, why_bytes, "%s exists already, and was not overwritten", path);
  return refuse(CORACLE_EIO, why, why_bytes, "cannot create secret file %s: %s", path, strerror(error));
}

int secret_read_or_make(const char *path, const uint8_t fresh[SECRET_FILE_BYTES],
                        uint8_t secret[SECRET_FILE_BYTES], bool *made, char *why, size_t why_bytes) {
  *made = false;
  int error = secret_read(path, secret, why, why_bytes);
  if (error != CORACLE_ENOTFOUND) return error;
  error = secret_make(path, fresh, why, why_bytes);
  if (error != 0 && error != CORACLE_EBUSY) return error;
  *made = error == 0;
  return secret_read(path, secret, why, why_bytes);
}

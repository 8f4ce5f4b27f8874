/* Reads a certificate and its key from their files. */
#include "disk/secret.h"
#include "tls/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

enum { FILE_BYTES_MAX = 1 << 20 }; /* more than any chain has */

static bool has_key(const struct bytes *text) {
  return text_contains(slice_of_bytes(text), "PRIVATE KEY-----");
}

/* Appends the file to `text`. A key must be known to its owner and a group alone, as the secret file. */
static bool read_file(const char *path, const char *what, struct bytes *text, char why[TLS_WHY_BYTES]) {
  struct stat about;
  const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY); /* it may be a FIFO */
  enum { READING, AT_END, FAILED } state = READING; /* after FAILED, errno has the cause */
  if (fd < 0 || fstat(fd, &about) != 0) state = FAILED;
  if (state == READING && !S_ISREG(about.st_mode)) {
    snprintf(why, TLS_WHY_BYTES, "%s %s is not a regular file", what, path);
    close(fd);
    return false;
  }
  while (state == READING && text->n <= FILE_BYTES_MAX) {
    const ssize_t got = read(fd, bytes_reserve(text, 4096), 4096);
    if (got > 0)
      text->n += (size_t)got;
    else if (got == 0)
      state = AT_END;
    else if (errno != EINTR)
      state = FAILED;
  }
  if (state == FAILED && errno == EACCES)
    snprintf(why, TLS_WHY_BYTES,
             "user %lu may not read %s %s: as root, let one of that user's groups read the file, with "
             "'chgrp' and 'chmod 640'",
             (unsigned long)geteuid(), what, path);
  else if (state == FAILED)
    snprintf(why, TLS_WHY_BYTES, "cannot read %s %s: %s", what, path, strerror(errno));
  else if (state == READING)
    snprintf(why, TLS_WHY_BYTES, "%s %s has more than %d bytes: check that this is the right file", what,
             path, FILE_BYTES_MAX);
  const bool is_open_to_others = state == AT_END && has_key(text) &&
                                 (about.st_mode & (S_IWGRP | S_IRWXO)) != 0 && !secret_is_mounted(path, fd);
  if (is_open_to_others)
    snprintf(why, TLS_WHY_BYTES,
             "%s %s has mode %03o, so others may %s it: restrict the file with 'chmod 640', and replace the "
             "key if it may have leaked",
             what, path, (unsigned)about.st_mode & 07777u,
             (about.st_mode & (S_IWGRP | S_IWOTH)) != 0 ? "have changed" : "have read");
  if (fd >= 0) close(fd);
  return state == AT_END && !is_open_to_others;
}

struct tls_identity *tls_identity_read(const char *file, const char *key_file, char why[TLS_WHY_BYTES]) {
  struct tls_identity *identity = NULL;
  struct bytes text = {0}, key = {0};
  bool is_read = read_file(file, "certificate", &text, why);
  /* tls_identity_new() names the mistake in a file that is not PEM at all. */
  if (is_read && key_file == NULL && text_contains(slice_of_bytes(&text), "CERTIFICATE-----") &&
      !has_key(&text)) {
    snprintf(why, TLS_WHY_BYTES, "certificate %s contains no private key: pass --tls-key", file);
    is_read = false;
  }
  if (is_read && key_file != NULL) is_read = read_file(key_file, "private key", &key, why);
  if (is_read) {
    const struct tls_text of_file = {file, slice_of_bytes(&text)}, of_key = {key_file, slice_of_bytes(&key)};
    identity = tls_identity_new(&of_file, key_file != NULL ? &of_key : &of_file, why);
  }
  if (key.n > 0) explicit_bzero(key.data, key.n);
  if (text.n > 0) explicit_bzero(text.data, text.n);
  bytes_close(&text);
  bytes_close(&key);
  return identity;
}

struct tls_identity *tls_identity_issue_from_file(const char *file, const char *host, int64_t now,
                                                  char why[TLS_WHY_BYTES]) {
  struct tls_identity *identity = NULL;
  struct bytes text = {0};
  if (read_file(file, "authority", &text, why))
    identity = tls_identity_issue(&(struct tls_text){file, slice_of_bytes(&text)}, host, now, why);
  if (text.n > 0) explicit_bzero(text.data, text.n);
  bytes_close(&text);
  return identity;
}

/* The file with the cluster's secret: one line of 64 hexadecimal digits, 256 bits, with or without a line
 * end. With it a process can read the messages between nodes, and speak as one of them.
 *
 * While the secret is being replaced the file has a second line. A node seals with the first one, and opens
 * what was sealed with either.
 *
 * So it must be a regular file of the user's own or root's, which nobody else may write. Its group may read
 * it, and all may where a container engine has mounted it: below /run/secrets (Docker, Podman), or on a
 * read-only tmpfs (Kubernetes). There "all" are only the users in the container.
 *
 * If several processes find none at the same moment, one makes it, whole and durable before it has its name,
 * and all read the same. `why` is one sentence that names the file and the remedy. */
#ifndef CORACLE_DISK_SECRET_H
#define CORACLE_DISK_SECRET_H

#include "base/error.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum {
  SECRET_FILE_BYTES = 32,
  SECRET_TEXT_BYTES = 2 * SECRET_FILE_BYTES + 1, /* with its newline */
};

/* CORACLE_ENOTFOUND without such a file, CORACLE_EMALFORMED for one that is refused, CORACLE_EIO when it
 * cannot be read. Symbolic links are followed. */
MUST_CHECK int secret_read(const char *path, uint8_t secret[SECRET_FILE_BYTES], char *why, size_t why_bytes);
/* The same for both lines; `other` is all zero if there is one only. */
MUST_CHECK int secret_read_both(const char *path, uint8_t secret[SECRET_FILE_BYTES],
                                uint8_t other[SECRET_FILE_BYTES], char *why, size_t why_bytes);

/* Makes the file, and the directories it is in, of `fresh`: random bytes. CORACLE_EBUSY when there is
 * something of that name already, which is left as it is; CORACLE_EIO. */
MUST_CHECK int secret_make(const char *path, const uint8_t fresh[SECRET_FILE_BYTES], char *why,
                           size_t why_bytes);

/* Reads it, made of `fresh` if there is none. As secret_read(); *made says whether this call made it. */
MUST_CHECK int secret_read_or_make(const char *path, const uint8_t fresh[SECRET_FILE_BYTES],
                                   uint8_t secret[SECRET_FILE_BYTES], bool *made, char *why,
                                   size_t why_bytes);

/* A container engine has mounted the open file, so only users in the container can read it. */
bool secret_is_mounted(const char *path, int fd);

/* The line, without a NUL. */
void secret_format(const uint8_t secret[SECRET_FILE_BYTES], char text[SECRET_TEXT_BYTES]);

#endif

/* Each document follows its length, since it may have line breaks. */
#include "cmd/export/spool.h"

#include "disk/files.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

enum { BUFFER_BYTES = 256 * 1024 };

void spool_open(struct spool *spool, const char *folder) {
  struct bytes path = {0};
  sigset_t all, before;
  bytes_printf(&path, "%s/coracle-export-XXXXXX", folder);
  /* No signal may end the command while the file has a name. */
  sigfillset(&all);
  sigprocmask(SIG_BLOCK, &all, &before);
  *spool = (struct spool){.fd = mkostemp(bytes_text(&path), O_CLOEXEC)};
  if (spool->fd < 0 || unlink(bytes_text(&path)) != 0) spool->error = errno;
  sigprocmask(SIG_SETMASK, &before, NULL);
  bytes_close(&path);
}

void spool_flush(struct spool *spool) {
  if (spool->error == 0) spool->error = files_write_all(spool->fd, spool->pending.data, spool->pending.n);
  spool->pending.n = 0;
}

void spool_append(struct spool *spool, struct spool_ranges *ranges, struct slice document) {
  const uint32_t length = (uint32_t)document.n;
  if (ranges->all.n == 0 || ranges->all.at[ranges->all.n - 1].end != spool->bytes)
    ARRAY_PUSH(ranges->all)->begin = spool->bytes;
  bytes_append(&spool->pending, &length, sizeof length);
  bytes_append_slice(&spool->pending, document);
  spool->bytes += sizeof length + length;
  ranges->all.at[ranges->all.n - 1].end = spool->bytes;
  if (spool->pending.n >= BUFFER_BYTES) spool_flush(spool);
}

void spool_close(struct spool *spool) {
  if (spool->fd >= 0) close(spool->fd);
  bytes_close(&spool->pending);
}

/* Reads on until the buffer has n bytes that are not taken. */
static bool fill(struct spool_reader *reader, size_t n) {
  while (reader->buffer.n - reader->taken < n) {
    if (reader->spool->error != 0) return false;
    if (reader->unread.begin == reader->unread.end) {
      if (reader->ranges_begun == reader->ranges->all.n) return false;
      reader->unread = reader->ranges->all.at[reader->ranges_begun++];
    }
    if (reader->taken > 0) bytes_consume(&reader->buffer, reader->taken);
    reader->taken = 0;
    const size_t wanted = smaller_of(BUFFER_BYTES, reader->unread.end - reader->unread.begin);
    const ssize_t got =
        pread(reader->spool->fd, bytes_reserve(&reader->buffer, wanted), wanted, (off_t)reader->unread.begin);
    if (got > 0) {
      reader->buffer.n += (size_t)got;
      reader->unread.begin += (size_t)got;
    } else if (got == 0 || errno != EINTR) {
      reader->spool->error = got == 0 ? EIO : errno;
    }
  }
  return true;
}

bool spool_next(struct spool_reader *reader, struct slice *document) {
  uint32_t length;
  if (!fill(reader, sizeof length)) return false;
  memcpy(&length, reader->buffer.data + reader->taken, sizeof length);
  reader->taken += sizeof length;
  if (!fill(reader, length)) return false;
  *document = (struct slice){(const char *)reader->buffer.data + reader->taken, length};
  reader->taken += length;
  return true;
}

void spool_reader_close(struct spool_reader *reader) {
  bytes_close(&reader->buffer);
}

#include "terminal/text_file.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

bool text_file_open(struct text_file *file, const char *path, const char *encoding) {
  *file = (struct text_file){.fd = STDIN_FILENO, .encoding = encoding, .decoder.encoding = encoding};
  if (strcmp(path, "-") != 0) file->fd = open(path, O_RDONLY | O_CLOEXEC);
  if (file->fd >= 0) return true;
  file->error = errno;
  file->has_ended = true;
  return false;
}

bool text_file_read(struct text_file *file, struct bytes *text) {
  struct bytes *undecoded = &file->undecoded;
  if (file->has_ended) return false;
  ssize_t n;
  do n = read(file->fd, bytes_reserve(undecoded, TEXT_FILE_PIECE_BYTES), TEXT_FILE_PIECE_BYTES);
  while (n < 0 && errno == EINTR);
  file->has_ended = n <= 0;
  if (n < 0) {
    file->error = errno;
    return false;
  }
  undecoded->n += (size_t)n;

  struct slice rest = slice_of_bytes(undecoded);
  bytes_append_slice(text, text_decode(&file->decoder, &rest, file->has_ended));
  if (file->decoder.fault != TEXT_FINE) {
    bytes_append_slice(text, rest);
    undecoded->n = 0;
    return false;
  }
  bytes_consume(undecoded, undecoded->n - rest.n);
  return !file->has_ended;
}

bool text_file_read_all(struct text_file *file, size_t bytes_max, struct bytes *text) {
  while (text->n <= bytes_max && text_file_read(file, text)) continue;
  return !text_file_has_failed(file);
}

bool text_file_rewind(struct text_file *file) {
  if (lseek(file->fd, 0, SEEK_SET) != 0) return false;
  text_decoder_close(&file->decoder);
  file->decoder.encoding = file->encoding;
  file->undecoded.n = 0;
  file->has_ended = false;
  return true;
}

bool text_file_has_failed(const struct text_file *file) {
  return file->error != 0 || file->decoder.fault != TEXT_FINE;
}

void text_file_explain(const struct text_file *file, const char *option, struct bytes *out) {
  if (file->error != 0)
    bytes_printf(out, "cannot be read: %s", strerror(file->error));
  else
    text_decoder_explain(&file->decoder, option, out);
}

void text_file_close(struct text_file *file) {
  if (file->fd > STDIN_FILENO) close(file->fd);
  text_decoder_close(&file->decoder);
  bytes_close(&file->undecoded);
  *file = (struct text_file){.fd = -1};
}

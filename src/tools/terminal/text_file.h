/* Reads a text file that the user gives to a command, or standard input, as UTF-8. base/text_decoder.h has
 * the rules for its encoding.
 *
 *     struct text_file file;
 *     text_file_open(&file, path, encoding);
 *     while (text_file_read(&file, &text)) ...
 *     if (text_file_has_failed(&file)) text_file_explain(&file, TEXT_FILE_OPTION, &why);
 *     text_file_close(&file); */
#ifndef CORACLE_TERMINAL_TEXT_FILE_H
#define CORACLE_TERMINAL_TEXT_FILE_H

#include "base/text_decoder.h"

#define TEXT_FILE_OPTION "--encoding=NAME"

/* The row of --encoding in a table of options. `what` names the input, such as "The file's". */
#define ENCODING_OPTION(offset, what)                                                                        \
  TEXT_OPTION("encoding", "NAME", offset),                                                                   \
      .last_counts = true, .initial_help = "UTF-8", .max = 64,                                               \
      .help = what " character encoding, named as in iconv(1). A byte order mark overrules it."

enum { TEXT_FILE_PIECE_BYTES = 256 * 1024 };

struct text_file {
  int fd;               /* owned, unless it is standard input; -1: the file could not be opened */
  int error;            /* errno of a failed open or read, or 0 */
  bool has_ended;       /* nothing more can be read */
  const char *encoding; /* as the user has named it, or NULL; not owned */
  struct text_decoder decoder;
  struct bytes undecoded; /* owned; the beginning of a character, or of the file */
};

/* "-" is standard input. Returns false after an error. The file must be closed either way. */
bool text_file_open(struct text_file *, const char *path, const char *encoding);
/* Reads once, and appends the text. Returns false, perhaps after a last piece, once the file has ended or
 * cannot be decoded. From such a fault on, the bytes are appended as they are, and further calls continue to
 * read. So a caller can still tell what kind of file it is. */
bool text_file_read(struct text_file *, struct bytes *text);
/* Reads to the end, or until `text` has more than `bytes_max`. Returns false if the file has failed. */
bool text_file_read_all(struct text_file *, size_t bytes_max, struct bytes *text);
/* Goes back to the beginning of a regular file. Returns false if that is impossible. */
bool text_file_rewind(struct text_file *);
bool text_file_has_failed(const struct text_file *);
/* Appends the failure, to follow the file's name and a colon. `option` is as for text_decoder_explain(). */
void text_file_explain(const struct text_file *, const char *option, struct bytes *out);
void text_file_close(struct text_file *);

#endif

/* Turns the bytes of a text file into UTF-8, piece by piece. The commands and the node's imports all use it.
 *
 * A byte order mark names the file's encoding. Without one, the user names it, or else it is UTF-8. Nothing
 * is guessed, since most bytes are valid in most encodings, and a wrong guess would store wrong letters.
 *
 * Decoding ends at the first bytes that are invalid in that encoding, or at a NUL, which no text file has. */
#ifndef CORACLE_BASE_TEXT_DECODER_H
#define CORACLE_BASE_TEXT_DECODER_H

#include "base/bytes.h"

#include <iconv.h>

enum text_fault {
  TEXT_FINE,
  TEXT_SPREADSHEET,      /* the file is a spreadsheet in its own format, such as .xlsx */
  TEXT_COMPRESSED,       /* by gzip */
  TEXT_UNKNOWN_ENCODING, /* iconv(3) lacks the named one */
  TEXT_INVALID,
  TEXT_TRUNCATED, /* the file ends within a character */
  TEXT_NUL,
  TEXT_ISO_2022, /* the file has such an escape sequence, and nothing names its encoding */
};

/* All zero before the first use, except for `encoding`. */
struct text_decoder {
  const char *encoding; /* not owned; the user's name for iconv(3), or NULL; then the one in use */
  bool has_begun;       /* the first bytes are examined, and `encoding` is not NULL */
  bool has_mark;        /* the file begins with a byte order mark */
  bool is_assumed;      /* neither a mark nor the user names the encoding */
  bool is_converted;    /* the file is not UTF-8, and `converter` is open */
  enum text_fault fault;
  uint64_t line_ends_n; /* in the text so far */
  bool is_after_cr;     /* that text ends with a carriage return */
  bool is_after_escape; /* or with ESC */
  iconv_t converter;
  struct bytes converted; /* owned; the latest piece */
};

/* Returns the usual name of an encoding that has several, such as windows-1252 for CP1252; else `name`. */
const char *text_usual_encoding(const char *name);
/* Takes the whole characters off *rest, up to a fault, and returns them as UTF-8 without a byte order mark.
 * The result is a part of *rest unless `is_converted`, and lives until the next call. A few bytes may remain,
 * with which the next piece must begin. `is_last`: the file ends with this piece. */
struct slice text_decode(struct text_decoder *, struct slice *rest, bool is_last);
/* True if the fault may be gone once the user names the right encoding. */
bool text_decoder_needs_name(const struct text_decoder *);
/* Appends the fault and its remedy, in lower case and without a final period. `option` says how the user
 * names an encoding, such as "--encoding=NAME"; it is NULL if there is no way. */
void text_decoder_explain(const struct text_decoder *, const char *option, struct bytes *out);
void text_decoder_close(struct text_decoder *);

/* True if a file that begins like this is UTF-16. It has that mark, or its first two characters are ASCII
 * with a NUL beside each. This explains the refusal of input that must be UTF-8, like a backup. It is inline,
 * since each check of JSON begins with it. */
static inline bool text_is_wide(struct slice begin) {
  const char *at = begin.at;
  if (begin.n >= 2 && (memcmp(at, "\xFF\xFE", 2) == 0 || memcmp(at, "\xFE\xFF", 2) == 0)) return true;
  return begin.n >= 4 && (at[0] == '\0') != (at[1] == '\0') && (at[0] == '\0') == (at[2] == '\0') &&
         (at[1] == '\0') == (at[3] == '\0');
}

#endif

/* Finds the documents in the body of an import, and the lines of a restore, while the body comes.
 *
 * Each document has a line of its own (NDJSON). Clients also send the output of other programs: an array of
 * documents, or objects that go over several lines, as `jq .` prints them. The beginning of the body tells
 * which form it has. Brackets then separate the documents.
 *
 *     while ((found = import_reader_next(&reader, call, bytes_max, &budget, &text)) == IMPORT_DOCUMENT) {
 *       import_reader_take(&reader);
 *       ...                                          // with `text`, which stays in call->body
 *     }
 *     import_reader_make_room(&reader, call, found == IMPORT_PART); */
#ifndef CORACLE_TRANSFER_IMPORT_READER_H
#define CORACLE_TRANSFER_IMPORT_READER_H

#include "api/api.h"
#include "base/text_decoder.h"

enum import_form {
  IMPORT_BEGINS, /* not known yet */
  IMPORT_LINES,
  IMPORT_VALUES, /* brackets separate the documents */
};

enum import_found {
  IMPORT_MORE, /* the budget is used up */
  IMPORT_DOCUMENT,
  IMPORT_LONG, /* a document that is too long; its end may not have come yet */
  IMPORT_PART, /* more of the body has to come */
  IMPORT_END,
  IMPORT_OPEN_END, /* the body has ended within the array around the documents */
  IMPORT_NOT_TEXT, /* the rest of the body cannot be decoded; nothing else is found in it */
};

/* Turns a body that is not UTF-8 into that, a piece at a time. A body in UTF-8 is read where it is, and the
 * check of each document finds invalid bytes. All zero before the first use, except for decoder.encoding. */
struct import_decoding {
  struct text_decoder decoder;
  size_t taken;      /* bytes at the front of call->body that are decoded */
  struct bytes text; /* owned; it stands in for call->body if decoder.is_converted */
  bool has_ended;    /* `text` has the end of the body */
};

/* All zero before the first use, except for `decoding`. */
struct import_reader {
  struct import_decoding *decoding; /* not owned; NULL: the body must be UTF-8 */
  enum import_form form;
  uint64_t number;    /* of the last document or line that was taken, from 1 on */
  size_t used;        /* bytes at the front of call->body that were taken */
  size_t scanned;     /* bytes behind them that were looked at, and belong to the next document */
  bool is_skipping;   /* up to the end of a document that was taken as too long */
  bool is_discarding; /* the rest of the body, since it is not text */

  enum import_found found; /* the next thing; MORE: it was not found yet */
  size_t text_bytes;       /* its length */
  size_t bytes;            /* its length with the end of its line */

  /* Only for IMPORT_VALUES. */
  bool is_in_array; /* an array is open around the documents */
  bool is_in_value;
  unsigned depth; /* number of brackets that are open within the value */
  bool is_in_string, is_escaped;
};

/* Finds the next thing in the body, which stays the next one until it is taken. `text` is a document, or the
 * part of it that is there; it lives until room is made, or the next call. A blank line is a DOCUMENT. A text
 * of more than `bytes_max` is LONG. Subtracts from the budget for the bytes that were looked at. */
enum import_found import_reader_next(struct import_reader *, const struct api_call *, size_t bytes_max,
                                     size_t *budget, struct slice *text);
/* Takes a DOCUMENT, LONG, OPEN_END, or NOT_TEXT with `decoding`, so that the next call continues behind it.
 */
void import_reader_take(struct import_reader *);
/* Removes taken bytes from the body. That moves all bytes behind them, so it happens seldom, unless `all` is
 * set. */
void import_reader_make_room(struct import_reader *, struct api_call *, bool all);
void import_decoding_close(struct import_decoding *);

#endif

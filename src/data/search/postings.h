/* A dictionary has sorted terms, each with its posting list. It is written once, and then only read.
 *
 * A posting says how often a term is in one text. A text is one field of one document, and has a number.
 *
 *     term:     bytes shared with the term before, number of other bytes, these bytes, head, list
 *     head:     4 * (list's size) + (the term's suffix, which those bytes leave out, or 0)
 *     posting:  2 * (distance from the text before) + (1 if a count follows), count
 *
 * The first two numbers share a byte if both are below 16, and otherwise take a byte each, after a zero byte.
 * The others are varints. Every 16th term shares nothing, so that a binary search can begin there.
 *
 * A long list has a header before it: a skip for every 256 bytes, and then the number of its documents.
 * A skip leads to the first posting after those bytes, and names the text before it. */
#ifndef CORACLE_SEARCH_POSTINGS_H
#define CORACLE_SEARCH_POSTINGS_H

#include "search/tokenizer.h"

enum { POSTINGS_SKIPPED_BYTES = 256 };

struct dictionary {
  struct bytes data;
  struct bytes restarts; /* of uint32_t: the offsets of the terms that share nothing */
};

static inline size_t dictionary_bytes(const struct dictionary *d) {
  return d->data.capacity + d->restarts.capacity;
}
void dictionary_close(struct dictionary *);

/* ---- Writing ---- */

/* All zero at first, except for `field_bits`. */
struct dictionary_writer {
  unsigned field_bits; /* a text's number has its document above so many bits */
  struct dictionary dictionary;
  size_t terms_n;
  struct term last_term;
  struct bytes list; /* the postings of the next term */
  struct bytes skips;
  uint32_t last_text, documents_n;
};

/* The texts of one term must ascend. */
void dictionary_write_posting(struct dictionary_writer *, uint32_t text, uint32_t count);
/* Gives the postings since the last call to this term, or omits it if there are none. Terms must ascend. */
void dictionary_write_term(struct dictionary_writer *, struct slice term);
/* Returns the dictionary, which the caller closes, and resets the writer. */
struct dictionary dictionary_finish(struct dictionary_writer *);

/* ---- Reading ---- */

struct posting_cursor {
  const uint8_t *begin, *at, *end;
  uint32_t text, count; /* the current posting; the count is 0 after the last */
};

static inline uint32_t varint_take(const uint8_t **at) {
  uint32_t value = 0;
  for (unsigned shift = 0;; shift += 7) {
    const uint32_t byte = *(*at)++;
    value |= (byte & 0x7f) << shift;
    if (byte < 0x80) return value;
  }
}

static inline void posting_next(struct posting_cursor *p) {
  p->count = 0;
  if (p->at == p->end) return;
  const uint32_t head = varint_take(&p->at);
  p->text += head / 2;
  /* Whether a count follows cannot be predicted, so the usual case has no branch for that. */
  const uint32_t has_count = head % 2, last_byte = (p->at - 1)[has_count];
  if (last_byte >= 0x80) {
    p->count = varint_take(&p->at);
    return;
  }
  p->count = 1 + has_count * (last_byte - 1);
  p->at += has_count;
}

static inline bool posting_list_is_long(const struct posting_cursor *p) {
  return p->end - p->begin >= POSTINGS_SKIPPED_BYTES;
}
/* Returns the number of documents in a long list, including removed ones. */
uint32_t posting_list_documents(const struct posting_cursor *);
/* Goes on to the first text that is not less than `least`, and adds its work to *units. */
struct posting_cursor posting_seek(struct posting_cursor, uint32_t least, size_t *units);

struct term_cursor {
  const struct dictionary *dictionary;
  size_t next;      /* the offset of the next term */
  struct term term; /* empty after the last */
  struct posting_cursor postings;
};

/* Goes to the first term that is not less than `least`. */
void term_cursor_seek(struct term_cursor *, const struct dictionary *, struct slice least);
void term_cursor_next(struct term_cursor *);

#endif

/* A dictionary has sorted terms, each with its posting list. It is written once, and then only read.
 *
 * A posting says how often a term is in one text. A text is one field of one document, and has a number.
 *
 *     term:     bytes shared with the term before, number of other bytes, these bytes, list's size, list
 *     posting:  2 * (distance from the text before) + (1 if a count follows), count
 *
 * All numbers are varints. Every 16th term shares nothing, so that a binary search can begin there. */
#ifndef CORACLE_SEARCH_POSTINGS_H
#define CORACLE_SEARCH_POSTINGS_H

#include "search/tokenizer.h"

struct dictionary {
  struct bytes data;
  struct bytes restarts; /* of uint32_t: the offsets of the terms that share nothing */
};

static inline size_t dictionary_bytes(const struct dictionary *d) {
  return d->data.capacity + d->restarts.capacity;
}
void dictionary_close(struct dictionary *);

/* ---- Writing ---- */

/* All zero at first. */
struct dictionary_writer {
  struct dictionary dictionary;
  size_t terms_n;
  struct term last_term;
  struct bytes list; /* the postings of the next term */
  uint32_t last_text;
};

/* The texts of one term must ascend. */
void dictionary_write_posting(struct dictionary_writer *, uint32_t text, uint32_t count);
/* Gives the postings since the last call to this term, or omits it if there are none. Terms must ascend. */
void dictionary_write_term(struct dictionary_writer *, struct slice term);
/* Returns the dictionary, which the caller closes, and zeroes the writer. */
struct dictionary dictionary_finish(struct dictionary_writer *);

/* ---- Reading ---- */

struct posting_cursor {
  const uint8_t *at, *end;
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
  p->count = head % 2 == 1 ? varint_take(&p->at) : 1;
}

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

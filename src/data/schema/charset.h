/* Sets of code points, as a pattern's classes and escapes name them. */
#ifndef CORACLE_SCHEMA_CHARSET_H
#define CORACLE_SCHEMA_CHARSET_H

#include "base/array.h"
#include "base/bytes.h"

enum { ASCII_END = 0x80, CODE_POINT_MAX = 0x10ffff };

struct range {
  uint32_t first, last;
};

struct charset {
  uint64_t ascii[2];              /* A bit says that the set has this character. */
  uint32_t first_range, n_ranges; /* The ranges are sorted, and do not overlap. */
  uint32_t properties;            /* The set also has each character with one of these Unicode properties. */
  bool is_negated;
};

/* All zero: empty. Sets are built one at a time: charset_begin(), the additions, and charset_end(). */
struct charsets {
  ARRAY_OF(struct charset) sets;
  ARRAY_OF(struct range) ranges;
};

void charset_begin(struct charsets *);
void charset_add_range(struct charsets *, uint32_t first, uint32_t last);
/* Adds \d, \D, \s, \S, \w or \W by its letter, or the characters that '.' matches. */
void charset_add_class(struct charsets *, char letter);
/* Adds \p{name}, or \P{name}. Returns false if we lack that property. */
bool charset_add_property(struct charsets *, struct slice name, bool is_negated);
/* Returns the number of the set. */
uint32_t charset_end(struct charsets *, bool is_negated);

/* Returns the bits for charset.properties that the character has. */
uint32_t character_properties(uint32_t point);
bool charset_search(const struct charsets *, const struct charset *, uint32_t point, uint32_t properties);

/* `properties` are those of the character, and are not needed for ASCII. */
static inline bool charset_has(const struct charsets *all, uint32_t set, uint32_t point,
                               uint32_t properties) {
  const struct charset *s = &all->sets.at[set];
  return point < ASCII_END ? s->ascii[point / 64] >> point % 64 & 1
                           : charset_search(all, s, point, properties);
}

#endif

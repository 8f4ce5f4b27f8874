/* A column has the values of one path in up to 64 JSON texts, which are its rows: where each value lies, what
 * kind it is, and a copy if it is short. A set of rows is a word with a bit for each.
 *
 * A column holds no pointers. A position counts from the row's *base*, an address that is at least eight
 * bytes before the text. So the eight bytes before any value or copy can be read too. */
#ifndef CORACLE_JSON_COLUMN_H
#define CORACLE_JSON_COLUMN_H

#include <endian.h>

#include "base/bits.h"
#include "json/text.h"

enum {
  COLUMN_ROWS_MAX = 64,
  COLUMN_WIDTH_MAX = 40, /* enough for times and UUIDs */
};

enum column_rows {
  ROWS_KNOWN,     /* only these rows are in the other sets */
  ROWS_TOO_LONG,  /* the text is too long for positions, so nothing else is known */
  ROWS_PRESENT,   /* the path leads to a value */
  ROWS_IN_ARRAYS, /* it does not, but may in the elements of an array; see struct json_finder */
  ROWS_COPIED,
  ROWS_ASCII,    /* copies without escapes and without other scripts */
  ROWS_TEXTS,    /* strings without escapes */
  ROWS_ZONED,    /* of those, all times with zones, and some strings that look like them */
  ROWS_UTC,      /* of those, some that are either no times with zones, or have their seconds in UTC */
  ROWS_INTEGERS, /* short numbers with only digits, and perhaps a sign */
  ROWS_DECIMALS, /* short numbers with a decimal point, and without an exponent */
  ROWS_WORDS,    /* true, false and null */
  ROW_SETS,
};

struct value_position {
  uint16_t offset, bytes; /* no bytes: the value is missing, and the offset is 1 for ROWS_IN_ARRAYS */
};

#define POSITION_IN_ARRAY ((struct value_position){.offset = 1})

static inline bool position_is_in_array(struct value_position position) {
  return position.bytes == 0 && position.offset != 0;
}

struct json_column {
  uint64_t rows[ROW_SETS];
  uint32_t capacity;                 /* in rows */
  uint32_t width;                    /* values of up to so many bytes are copied */
  struct value_position positions[]; /* for each row; `width` bytes for each row follow */
};

static inline size_t column_bytes(size_t capacity, size_t width) {
  return sizeof(struct json_column) + capacity * (sizeof(struct value_position) + width);
}

/* `bases` is an array with a pointer for each row. */
static inline const char *column_base(const void *bases, size_t row) {
  const char *base;
  memcpy((void *)&base, (const char *)bases + row * sizeof base, sizeof base);
  return base;
}

static inline struct value_position position_of_value(const void *base, struct slice value) {
  if (value.at == NULL) return (struct value_position){0};
  return (struct value_position){(uint16_t)(value.at - (const char *)base), (uint16_t)value.n};
}

static inline struct slice value_at_position(const void *base, struct value_position position) {
  return (struct slice){position.bytes > 0 ? (const char *)base + position.offset : NULL, position.bytes};
}

static inline struct slice column_copies(const struct json_column *c) {
  return (struct slice){(const char *)&c->positions[c->capacity], (size_t)c->capacity * c->width};
}

/* Returns the value of a row, or its copy. A missing value is empty. */
static inline struct slice column_value(const struct json_column *c, const void *bases, size_t row) {
  const struct value_position position = c->positions[row];
  if (position.bytes > c->width)
    return (struct slice){column_base(bases, row) + position.offset, position.bytes};
  return (struct slice){column_copies(c).at + row * c->width, position.bytes};
}

/* Returns the first eight of n bytes in a column's value, the first as the lowest, filled up with zeros. */
static inline uint64_t column_read_word(const char *at, size_t n) {
  const size_t missing = n < 8 ? 8 - n : 0;
  uint64_t word;
  memcpy(&word, at - missing, sizeof word);
  /* The shift has two halves, since one by all 64 bits would be undefined. */
  return le64toh(word) >> 4 * missing >> 4 * missing;
}

/* The columns of the paths of a query or a grouping. */
struct json_columns {
  const struct json_column *const *by_path;
  const void *bases;
};

static inline bool byte_is_sign(char c) {
  return c == '+' || c == '-';
}

/* Takes a string with its quotes, and without escapes. Returns true for each ISO time with a zone, and for
 * few other strings. */
static inline bool string_looks_zoned(struct slice string) {
  if (string.n < strlen("\"2026-03-01T09:30Z\"") || string.at[strlen("\"2026")] != '-') return false;
  /* A zone ends with a letter or a bracket, or is an offset such as +01, +0100 or +01:00. */
  const char *end = string.at + string.n - 1;
  return end[-1] > '9' || byte_is_sign(end[-3]) || byte_is_sign(end[-5]) || byte_is_sign(end[-6]);
}

/* ---- Changing ---- */

/* Returns the width that suits these values. */
size_t column_choose_width(const struct value_position[], uint64_t rows);
/* Sets rows that are not known. */
void column_fill(struct json_column *, const void *bases, const struct value_position[], uint64_t rows);
/* Takes the rows `removed` out, and then inserts rows that are not known, so that these are at `added`. The
 * column then has n rows. */
void column_rearrange(struct json_column *, uint64_t removed, uint64_t added, size_t n);

/* ---- Comparing ---- */

static inline uint64_t column_numbers(const struct json_column *c) {
  return c->rows[ROWS_INTEGERS] | c->rows[ROWS_DECIMALS];
}

/* Prefetches the values that have no copy. */
void column_prefetch(const struct json_column *, const void *bases, uint64_t rows, size_t *budget);
/* Returns those of the rows that are true, or false, or null. */
uint64_t column_find_word(const struct json_column *, const void *bases, uint64_t rows, enum json_type);

struct compared_rows {
  uint64_t less, equal, greater;
};

/* Compares those of the rows that are in ROWS_TEXTS with a decoded text, by their first `bytes_max` bytes. */
struct compared_rows column_compare_texts(const struct json_column *, const void *bases, uint64_t rows,
                                          struct slice text, size_t bytes_max);
/* Compares those of the rows that are in column_numbers() with any number. */
struct compared_rows column_compare_numbers(const struct json_column *, const void *bases, uint64_t rows,
                                            struct slice number);
/* Compares those of the rows that are in column_numbers() of both columns. */
struct compared_rows column_compare_two_numbers(const struct json_column *, const struct json_column *other,
                                                const void *bases, uint64_t rows);

/* Compares two values of ROWS_TEXTS, without their quotes. Returns <0, 0 or >0. Such strings have no zero
 * byte, so the zeros behind a shorter one sort first. */
static inline int column_compare_two_texts(struct slice a, struct slice b) {
  for (size_t at = 0;; at += 8) {
    const uint64_t x = __builtin_bswap64(column_read_word(a.at + at, a.n - at));
    const uint64_t y = __builtin_bswap64(column_read_word(b.at + at, b.n - at));
    if (x != y || a.n - at < 8) return (x > y) - (x < y);
  }
}

#endif

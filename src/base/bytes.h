/* Memory that grows: a buffer of bytes, and a queue of items. With them struct slice, a view of bytes that
 * somebody else owns, and small functions for numbers.
 *
 * Growing ends the process when memory runs out (base/memory.h), so appending cannot fail. */
#ifndef CORACLE_BASE_BYTES_H
#define CORACLE_BASE_BYTES_H

#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

/* ---- Buffers: all zero is an empty one ---- */

struct bytes {
  uint8_t *data;   /* owned; NULL while capacity is 0 */
  size_t n;        /* bytes in use, n <= capacity */
  size_t capacity; /* bytes allocated */
};

/* Bytes that live elsewhere; not NUL-terminated. */
struct slice {
  const char *at; /* not owned; may be NULL when n is 0 */
  size_t n;       /* bytes */
};

/* Releases the buffer and makes it empty again. */
void bytes_close(struct bytes *);
/* Called by bytes_reserve() when there is too little room. */
void bytes_grow(struct bytes *, size_t more);

/* Makes room for `more` further bytes and returns where they go; they count once bytes.n is raised. */
static inline uint8_t *bytes_reserve(struct bytes *b, size_t more) {
  if (b->capacity - b->n < more || b->capacity == 0) bytes_grow(b, more);
  return b->data + b->n;
}

static inline void bytes_append(struct bytes *b, const void *data, size_t n) {
  if (n == 0) return;
  memcpy(bytes_reserve(b, n), data, n);
  b->n += n;
}

static inline void bytes_append_string(struct bytes *b, const char *s) {
  bytes_append(b, s, strlen(s));
}

static inline void bytes_append_slice(struct bytes *b, struct slice s) {
  bytes_append(b, s.at, s.n);
}

/* Returns the content as a C string, valid until the buffer changes. The NUL is not counted in bytes.n. */
static inline char *bytes_text(struct bytes *b) {
  *bytes_reserve(b, 1) = '\0';
  return (char *)b->data;
}

__attribute__((format(printf, 2, 3))) void bytes_printf(struct bytes *, const char *format, ...);
/* Appends `n` in decimal, as bytes_printf("%" PRIu64) does, without parsing a format. */
void bytes_append_u64(struct bytes *, uint64_t n);
/* Drops the first n bytes (n <= bytes.n) by moving the rest down. */
void bytes_consume(struct bytes *, size_t n);

/* ---- Slices ---- */

static inline struct slice slice_of(const char *s) {
  return (struct slice){s, strlen(s)};
}

static inline struct slice slice_of_bytes(const struct bytes *b) {
  return (struct slice){(const char *)b->data, b->n};
}

static inline bool slice_equal(struct slice a, struct slice b) {
  return a.n == b.n && (a.n == 0 || memcmp(a.at, b.at, a.n) == 0);
}

static inline bool slice_is(struct slice a, const char *s) {
  return slice_equal(a, slice_of(s));
}

/* Compares as unsigned bytes, shorter first when one is a prefix of the other: <0, 0, >0. */
int slice_compare(struct slice a, struct slice b);
/* ASCII case-insensitive equality. */
bool slice_equal_caseless(struct slice a, struct slice b);
static inline bool slice_is_caseless(struct slice a, const char *s) {
  if (a.n > 0 && ((a.at[0] ^ s[0]) & ~('a' ^ 'A')) != 0) return false; /* most names differ there already */
  return slice_equal_caseless(a, slice_of(s));
}
/* Returns true if the comma-separated list has the word, in any case. */
bool word_list_has(const char *list, struct slice word);
/* Parses a decimal of digits only (no sign, no space, 1 to 20 digits, no overflow). */
bool slice_to_u64(struct slice, uint64_t *value);

enum { U64_DIGITS_MAX = 20 };
/* Returns the value in decimal. The digits are the last bytes of `storage`. */
static inline struct slice slice_of_u64(uint64_t value, char storage[U64_DIGITS_MAX]) {
  size_t at = U64_DIGITS_MAX;
  do {
    storage[--at] = (char)('0' + value % 10);
    value /= 10;
  } while (value > 0);
  return (struct slice){storage + at, U64_DIGITS_MAX - at};
}

/* Formats a number as "1,234,567". The text lives until the end of the enclosing block. */
#define GROUPED(number) number_grouped(number, (char[NUMBER_GROUPED_BYTES]){0})
enum { NUMBER_GROUPED_BYTES = sizeof "18,446,744,073,709,551,615" };
const char *number_grouped(uint64_t number, char text[NUMBER_GROUPED_BYTES]);

/* Returns the word of words[0..n), each of at most 40 letters, that `word` is likely a misspelling of, or
 * NULL. */
const char *nearest_word(const char *word, const char *const *words, size_t n);

/* ---- Queues: first in, first out, of items of one size ---- */

struct queue {
  uint8_t *items;    /* owned; NULL while capacity is 0 */
  size_t item_bytes; /* of one item */
  size_t first;      /* index of the oldest item: first + n <= capacity */
  size_t n;          /* items queued */
  size_t capacity;   /* items there is room for */
};

#define QUEUE_OF(type) ((struct queue){.item_bytes = sizeof(type)})

void queue_close(struct queue *);
/* Adds a last item, zero-filled. Pointers to items hold until the next push. */
void *queue_push(struct queue *);
/* Returns the i-th item from the oldest, or NULL when there are not that many. */
void *queue_at(const struct queue *, size_t i);
/* Drops the oldest; there must be one (asserted). */
void queue_pop(struct queue *);
/* Drops the newest item; there must be one. */
void queue_pop_last(struct queue *);

/* ---- Numbers ---- */

static inline uint64_t smaller_of(uint64_t a, uint64_t b) {
  return a < b ? a : b;
}

/* Returns the value of a hexadecimal digit, or -1. */
static inline int hex_digit(char c) {
  if (c >= '0' && c <= '9') return c - '0';
  if (c >= 'A' && c <= 'F') return c - 'A' + 10;
  if (c >= 'a' && c <= 'f') return c - 'a' + 10;
  return -1;
}

/* Takes `units` from the budget that a piece of work has for this turn of the loop. A unit is about a byte of
 * JSON looked at. A step may take a little more than there was: 0 is left then. */
static inline void budget_spend(size_t *budget, size_t units) {
  *budget -= units < *budget ? units : *budget;
}

#endif

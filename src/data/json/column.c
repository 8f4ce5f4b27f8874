/* The loops over rows avoid branches that depend on a value, since the processor cannot predict them. */
#include "json/column.h"

#include <assert.h>

#include "json/scan.h"

/* ---- Changing ---- */

size_t column_choose_width(const struct value_position positions[], uint64_t rows) {
  size_t width = 0, long_n = 0;
  FOR_EACH_BIT (i, rows) {
    const size_t bytes = positions[i].bytes <= COLUMN_WIDTH_MAX ? positions[i].bytes : 0;
    long_n += positions[i].bytes > COLUMN_WIDTH_MAX;
    width = bytes > width ? bytes : width;
  }
  return 2 * long_n > bits_count(rows) ? 0 : width;
}

static char *copy_of_row(struct json_column *c, size_t row) {
  return (char *)&c->positions[c->capacity] + row * c->width;
}

/* Returns a word in which the lowest set bit is in the first byte that equals `byte`. */
static inline uint64_t find_byte(uint64_t word, char byte) {
  const uint64_t differences = word ^ SCAN_ONES * (uint8_t)byte;
  return (differences - SCAN_ONES) & ~differences & SCAN_HIGHS;
}

/* Returns the narrowest set for a value, and looks at all bytes of a short one. The eight bytes before it
 * must be readable. A short value is also written to `copy`, with zeros up to a multiple of eight bytes. */
__attribute__((always_inline)) static inline enum column_rows classify(struct slice value, char *copy,
                                                                       bool *is_ascii) {
  const char first = value.at[0];
  /* In ASCII, the quote, the minus and the digits come up to '9'. Brackets and letters come after it. */
  if (value.n > COLUMN_WIDTH_MAX)
    return first == '"' && memchr(value.at, '\\', value.n) == NULL ? ROWS_TEXTS : ROWS_PRESENT;
  const bool is_number = first != '"' && first <= '9';
  /* `all` is the OR of all words. `marks` is not 0 if a number has a point, or another value a backslash. */
  uint64_t all = 0, marks = 0;
  for (size_t at = 0; at < value.n; at += 8) {
    const uint64_t word = column_read_word(value.at + at, value.n - at);
    memcpy(copy + at, &(uint64_t){htole64(word)}, sizeof word);
    all |= word;
    marks |= find_byte(word, is_number ? '.' : '\\');
  }
  *is_ascii = (marks | (all & SCAN_HIGHS)) == 0;
  if (first > '9') return first == '[' || first == '{' ? ROWS_PRESENT : ROWS_WORDS;
  if (first == '"') return marks == 0 ? ROWS_TEXTS : ROWS_PRESENT;
  /* Of the characters of a number, only e and E have this bit. */
  if ((all & SCAN_ONES * EXPONENT_BIT) != 0) return ROWS_PRESENT;
  return marks == 0 ? ROWS_INTEGERS : ROWS_DECIMALS;
}

/* Takes a string with its quotes. */
static bool looks_like_utc(struct slice string) {
  enum { DAY_BYTES = sizeof "2026-03-01" - 1, SECOND_BYTES = sizeof "2026-03-01T09:30:00" - 1 };
  static const char offset[] = "+00:00\"";
  const char *end = string.at + string.n;
  if (string.n < 1 + SECOND_BYTES + strlen("Z\"") || string.at[1 + DAY_BYTES] != 'T') return false;
  /* A bulk change must see unusual times, such as 24:00:00, a leap second, or a comma before the fraction. */
  const char *clock = string.at + 1 + DAY_BYTES + 1, after = string.at[1 + SECOND_BYTES];
  if (memcmp(clock, "24", 2) >= 0 || clock[2] != ':' || clock[5] != ':' || clock[6] > '5') return false;
  if (after != '.' && after != 'Z' && after != '+') return false;
  return end[-2] == 'Z' || (string.n > SECOND_BYTES + strlen(offset) &&
                            memcmp(end - strlen(offset), offset, strlen(offset)) == 0);
}

void column_fill(struct json_column *c, const void *bases, const struct value_position positions[],
                 uint64_t rows) {
  assert((rows & (c->rows[ROWS_KNOWN] | ~bits_below(c->capacity))) == 0);
  uint64_t present = 0, copied = 0, ascii = 0;
  /* Whole words are copied much faster than exact lengths, but they spill into the next rows. So the copies
   * are gathered here, in rising order, and each run of rows then moves into the column. */
  char copies[COLUMN_ROWS_MAX * COLUMN_WIDTH_MAX];
  _Static_assert(COLUMN_WIDTH_MAX % 8 == 0, "the words of the last row fit");
  const size_t width = c->width;
  for (uint64_t left = rows; left != 0;) {
    const size_t first = lowest_bit(left);
    const uint64_t gaps = ~left & ~bits_below(first);
    const size_t n = (gaps != 0 ? lowest_bit(gaps) : COLUMN_ROWS_MAX) - first;
    memset(copies, 0, n * width);
    for (size_t i = first; i < first + n; i++) {
      c->positions[i] = positions[i];
      if (positions[i].bytes == 0) {
        if (position_is_in_array(positions[i])) c->rows[ROWS_IN_ARRAYS] |= bit_at(i);
        continue;
      }
      const struct slice value = {column_base(bases, i) + positions[i].offset, positions[i].bytes};
      bool is_ascii = false;
      const size_t set = classify(value, copies + (i - first) * width, &is_ascii);
      c->rows[set] |= bit_at(i);
      if (set == ROWS_TEXTS && string_looks_zoned(value)) {
        c->rows[ROWS_ZONED] |= bit_at(i);
        if (looks_like_utc(value)) c->rows[ROWS_UTC] |= bit_at(i);
      }
      present |= bit_at(i);
      if (value.n > width) continue;
      copied |= bit_at(i);
      if (is_ascii) ascii |= bit_at(i);
    }
    memcpy(copy_of_row(c, first), copies, n * width);
    left &= ~bits_below(first + n);
  }
  c->rows[ROWS_KNOWN] |= rows;
  c->rows[ROWS_PRESENT] |= present;
  c->rows[ROWS_COPIED] |= copied;
  c->rows[ROWS_ASCII] |= ascii;
}

void column_rearrange(struct json_column *c, uint64_t removed, uint64_t added, size_t n) {
  assert(n <= c->capacity);
  if (removed == added) { /* no row moves */
    for (size_t set = 0; set < ROW_SETS; set++) c->rows[set] &= ~added;
    return;
  }
  uint64_t old_rows[ROW_SETS];
  struct value_position old_positions[COLUMN_ROWS_MAX];
  char old_copies[COLUMN_ROWS_MAX * COLUMN_WIDTH_MAX];
  memcpy(old_rows, c->rows, sizeof old_rows);
  memcpy(old_positions, c->positions, c->capacity * sizeof *old_positions);
  memcpy(old_copies, copy_of_row(c, 0), (size_t)c->capacity * c->width);
  memset(c->rows, 0, sizeof c->rows);
  for (uint64_t sources = ~removed, targets = ~added & bits_below(n); targets != 0;) {
    const size_t from = lowest_bit(sources), to = lowest_bit(targets);
    const size_t run = lowest_bit(~(sources >> from & targets >> to));
    assert(from + run <= c->capacity);
    memcpy(c->positions + to, old_positions + from, run * sizeof *old_positions);
    memcpy(copy_of_row(c, to), old_copies + from * c->width, run * c->width);
    for (size_t set = 0; set < ROW_SETS; set++)
      c->rows[set] |= (old_rows[set] >> from & bits_below(run)) << to;
    sources &= ~bits_below(from + run);
    targets &= ~bits_below(to + run);
  }
}

/* ---- Comparing ---- */

void column_prefetch(const struct json_column *c, const void *bases, uint64_t rows, size_t *budget) {
  enum { MISS_UNITS = 6 };
  FOR_EACH_BIT (i, rows & c->rows[ROWS_PRESENT] & ~c->rows[ROWS_COPIED]) {
    const char *value = column_base(bases, i) + c->positions[i].offset;
    __builtin_prefetch(value);
    __builtin_prefetch(value + c->positions[i].bytes - 1);
    budget_spend(budget, MISS_UNITS);
  }
}

uint64_t column_find_word(const struct json_column *c, const void *bases, uint64_t rows,
                          enum json_type type) {
  static const char initials[] = {[JSON_NULL] = 'n', [JSON_FALSE] = 'f', [JSON_TRUE] = 't'};
  uint64_t found = 0;
  assert(type < JSON_NUMBER);
  FOR_EACH_BIT (i, rows & c->rows[ROWS_WORDS])
    found |= (uint64_t)(column_value(c, bases, i).at[0] == initials[type]) << i;
  return found;
}

/* Each round compares eight more bytes of the rows that are equal so far. These strings have no zero byte,
 * so the zeros behind a shorter one sort first. */
struct compared_rows column_compare_texts(const struct json_column *c, const void *bases, uint64_t rows,
                                          struct slice text, size_t bytes_max) {
  struct compared_rows result = {.equal = rows & c->rows[ROWS_TEXTS]};
  text.n = (size_t)smaller_of(text.n, bytes_max);
  for (size_t at = 0; at <= text.n && result.equal != 0; at += 8) {
    const size_t bytes = (size_t)smaller_of(text.n - at, 8);
    uint64_t bound = 0;
    if (bytes > 0) memcpy(&bound, text.at + at, bytes);
    bound = be64toh(bound);
    FOR_EACH_BIT (i, result.equal) {
      const struct slice value = column_value(c, bases, i);
      const size_t left = (size_t)smaller_of(value.n - 2, bytes_max) - at;
      const uint64_t word = __builtin_bswap64(column_read_word(value.at + 1 + at, left));
      result.less |= (uint64_t)(word < bound) << i;
      result.greater |= (uint64_t)(word > bound) << i;
    }
    result.equal &= ~(result.less | result.greater);
    if (bytes > 0 && text.at[at + bytes - 1] == '\0') { /* the rows that seem equal have ended before it */
      result.less |= result.equal;
      result.equal = 0;
    }
  }
  return result;
}

enum { KEY_CHARACTERS = 7 };

/* Returns a key that never contradicts the order of numbers without exponents: the count of digits before
 * the point, and then the first characters. The point counts as a zero, so 1.0 has the key of 1. */
static inline int64_t key_of_number(struct slice number, bool is_integer) {
  const size_t minus = number.at[0] == '-', n = number.n - minus;
  const uint64_t word = column_read_word(number.at + minus, n), digits = word & SCAN_ONES * DIGIT_BIT;
  const uint64_t others = digits ^ SCAN_ONES * DIGIT_BIT;
  size_t integers = others != 0 ? lowest_bit(others) / 8 : n;
  if (others == 0 && !is_integer)
    integers = (size_t)((const char *)memchr(number.at, '.', number.n) - number.at) - minus;
  const int64_t key = (int64_t)((uint64_t)(integers - 1) << 8 * KEY_CHARACTERS |
                                __builtin_bswap64(word & (digits - digits / DIGIT_BIT)) >> 8);
  /* This negates the key of a negative number without a branch. */
  return (key ^ -(int64_t)minus) + (int64_t)minus;
}

struct compared_rows column_compare_numbers(const struct json_column *c, const void *bases, uint64_t rows,
                                            struct slice number) {
  struct compared_rows result = {0};
  char padded[8 + COLUMN_WIDTH_MAX] = {0}, unused_copy[COLUMN_WIDTH_MAX];
  rows &= column_numbers(c);
  if (rows == 0) return result;
  if (number.n <= COLUMN_WIDTH_MAX) number.at = memcpy(padded + 8, number.at, number.n);
  const enum column_rows kind = classify(number, unused_copy, &(bool){false});
  if (kind != ROWS_PRESENT) {
    const int64_t bound = key_of_number(number, kind == ROWS_INTEGERS);
    FOR_EACH_BIT (i, rows) {
      const int64_t key = key_of_number(column_value(c, bases, i), c->rows[ROWS_INTEGERS] >> i & 1);
      result.less |= (uint64_t)(key < bound) << i;
      result.greater |= (uint64_t)(key > bound) << i;
    }
  }
  FOR_EACH_BIT (i, rows & ~(result.less | result.greater)) {
    const struct slice value = column_value(c, bases, i);
    if (kind != ROWS_PRESENT && number.n <= KEY_CHARACTERS && value.n <= KEY_CHARACTERS) continue;
    const int difference = json_numbers_compare(value, number);
    result.less |= (uint64_t)(difference < 0) << i;
    result.greater |= (uint64_t)(difference > 0) << i;
  }
  result.equal = rows & ~(result.less | result.greater);
  return result;
}

struct compared_rows column_compare_two_numbers(const struct json_column *c, const struct json_column *other,
                                                const void *bases, uint64_t rows) {
  struct compared_rows result = {0};
  uint64_t long_rows = 0; /* their keys may lack digits */
  rows &= column_numbers(c) & column_numbers(other);
  FOR_EACH_BIT (i, rows) {
    const struct slice a = column_value(c, bases, i), b = column_value(other, bases, i);
    const int64_t key = key_of_number(a, c->rows[ROWS_INTEGERS] >> i & 1);
    const int64_t other_key = key_of_number(b, other->rows[ROWS_INTEGERS] >> i & 1);
    result.less |= (uint64_t)(key < other_key) << i;
    result.greater |= (uint64_t)(key > other_key) << i;
    long_rows |= (uint64_t)(a.n > KEY_CHARACTERS || b.n > KEY_CHARACTERS) << i;
  }
  FOR_EACH_BIT (i, long_rows & ~(result.less | result.greater)) {
    const struct slice a = column_value(c, bases, i), b = column_value(other, bases, i);
    const int difference = slice_equal(a, b) ? 0 : json_numbers_compare(a, b);
    result.less |= (uint64_t)(difference < 0) << i;
    result.greater |= (uint64_t)(difference > 0) << i;
  }
  result.equal = rows & ~(result.less | result.greater);
  return result;
}

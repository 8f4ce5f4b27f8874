/* Fast steps over JSON text, for json/, filter/ and schema/. They expect text that json_check() has accepted,
 * unless they say otherwise. */
#ifndef CORACLE_JSON_SCAN_H
#define CORACLE_JSON_SCAN_H

#include "json/text.h"

#include <endian.h>

enum { CHARACTER_BYTES_MAX = 4 }; /* A character takes at most this many bytes in UTF-8. */

/* Among the characters of a number, only digits have the first bit, and only e and E the second. */
enum { DIGIT_BIT = 0x10, EXPONENT_BIT = 0x40 };

/* RFC 8259, section 2. */
static inline bool scan_is_white(char c) {
  return c == ' ' || c == '\n' || c == '\r' || c == '\t';
}

static inline const char *scan_white(const char *at, const char *end) {
  while (at < end && scan_is_white(*at)) at++;
  return at;
}

static const uint64_t SCAN_ONES = 0x0101010101010101, SCAN_HIGHS = 0x8080808080808080;

/* Passes ASCII that stands for itself in a string, eight bytes at a time, up to the first other byte. The
 * text need not be checked. A subtraction borrows only from a byte that is not plain itself, and only towards
 * later bytes, so the lowest bit of `others` is in the first such byte. */
static inline const char *scan_plain(const char *at, const char *end) {
  uint64_t eight;
  while ((size_t)(end - at) >= sizeof eight) {
    memcpy(&eight, at, sizeof eight);
    eight = le64toh(eight);
    const uint64_t quotes = eight ^ SCAN_ONES * '"', backslashes = eight ^ SCAN_ONES * '\\';
    const uint64_t others =
        (eight | (eight - SCAN_ONES * ' ') | (quotes - SCAN_ONES) | (backslashes - SCAN_ONES)) & SCAN_HIGHS;
    if (others != 0) return at + __builtin_ctzll(others) / 8;
    at += sizeof eight;
  }
  while (at < end && (uint8_t)*at >= ' ' && (uint8_t)*at < 0x80 && *at != '"' && *at != '\\') at++;
  return at;
}

/* Passes all bytes up to the first quote or backslash. Each is zero after the XOR with its own pattern. */
static inline const char *scan_unescaped(const char *at, const char *end) {
  uint64_t eight;
  while ((size_t)(end - at) >= sizeof eight) {
    memcpy(&eight, at, sizeof eight);
    eight = le64toh(eight);
    const uint64_t quotes = eight ^ SCAN_ONES * '"', backslashes = eight ^ SCAN_ONES * '\\';
    const uint64_t found =
        (((quotes - SCAN_ONES) & ~quotes) | ((backslashes - SCAN_ONES) & ~backslashes)) & SCAN_HIGHS;
    if (found != 0) return at + __builtin_ctzll(found) / 8;
    at += sizeof eight;
  }
  while (at < end && *at != '"' && *at != '\\') at++;
  return at;
}

/* Returns the end of the value that begins at `at`. */
const char *scan_value(const char *at, const char *end);

#endif

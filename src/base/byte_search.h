/* Finds the next byte of a text that needs special treatment, such as a quote, eight bytes at a time. Unlike
 * strcspn(), it takes a text without a NUL, and needs no time to prepare. */
#ifndef CORACLE_BASE_BYTE_SEARCH_H
#define CORACLE_BASE_BYTE_SEARCH_H

#include <endian.h>
#include <stdint.h>
#include <string.h>

/* Returns the first byte that is `wanted`, a backslash or a control character below the space; or `end`. */
static inline const char *find_special_byte(const char *at, const char *end, char wanted) {
  const uint64_t ones = 0x0101010101010101, highs = 0x8080808080808080;
  for (uint64_t eight; (size_t)(end - at) >= sizeof eight; at += sizeof eight) {
    memcpy(&eight, at, sizeof eight);
    eight = le64toh(eight);

    /* A subtraction sets the high bit of each byte that is too small. Its borrow spoils only later bytes. */
    const uint64_t equal = eight ^ ones * (uint8_t)wanted, backslashes = eight ^ ones * '\\';
    const uint64_t found =
        (((equal - ones) & ~equal) | (((backslashes - ones) | (eight - ones * ' ')) & ~eight)) & highs;
    if (found != 0) return at + __builtin_ctzll(found) / 8;
  }
  while (at < end && *at != wanted && *at != '\\' && (uint8_t)*at >= ' ') at++;
  return at;
}

#endif

/* Faster memcpy(3), memmove(3) and memcmp(3), for the static program only.
 *
 * musl compares byte by byte. On x86-64 it copies with instructions that are slow to start, and very slow
 * backwards. Most of our texts are short, and these calls took a sixth of the time of a list. The linker
 * sends all calls here (--wrap), also those of musl's start-up, when no stack protector may run yet. */
#include <stdbool.h>
#include <stdint.h>
#include <string.h>

enum { LONG_BYTES = 1024 }; /* from here on musl's memcpy is as fast */

/* Numbers that may lie at any address, in objects of any type. */
typedef uint32_t bytes_4 __attribute__((may_alias, aligned(1)));
typedef uint64_t bytes_8 __attribute__((may_alias, aligned(1)));
typedef uint8_t bytes_16 __attribute__((vector_size(16), may_alias, aligned(1)));

#define LOAD(type, at) (*(const type *)(const void *)(at))
#define STORE(type, at, value) (*(type *)(void *)(at) = (value))

/* Moves one to two times the size of the type, as two pieces that may overlap. */
#define MOVE_ENDS(type, to, from, n)                                                                         \
  do {                                                                                                       \
    const type head = LOAD(type, from), tail = LOAD(type, (from) + (n) - sizeof(type));                      \
    STORE(type, to, head);                                                                                   \
    STORE(type, (to) + (n) - sizeof(type), tail);                                                            \
  } while (0)

void *__real_memcpy(void *, const void *, size_t);
void *__wrap_memmove(void *, const void *, size_t);
void *__wrap_memcpy(void *, const void *, size_t) __attribute__((alias("__wrap_memmove")));
int __wrap_memcmp(const void *, const void *, size_t);

void *__wrap_memmove(void *target, const void *source, size_t n) {
  uint8_t *to = target;
  const uint8_t *from = source;
  const bool starts_in_source = (uintptr_t)to - (uintptr_t)from < n;
  if (n <= 32) {
    if (n >= 16) {
      MOVE_ENDS(bytes_16, to, from, n);
    } else if (n >= 8) {
      MOVE_ENDS(bytes_8, to, from, n);
    } else if (n >= 4) {
      MOVE_ENDS(bytes_4, to, from, n);
    } else if (n > 0) {
      const uint8_t middle = from[n / 2];
      MOVE_ENDS(uint8_t, to, from, n);
      to[n / 2] = middle;
    }
  } else if (starts_in_source) {
    const bytes_16 head = LOAD(bytes_16, from);
    for (; n > 16; n -= 16) STORE(bytes_16, to + n - 16, LOAD(bytes_16, from + n - 16));
    STORE(bytes_16, to, head);
  } else if (n < LONG_BYTES || (uintptr_t)from - (uintptr_t)to < n) {
    const bytes_16 tail = LOAD(bytes_16, from + n - 16);
    for (size_t i = 0; i < n - 16; i += 16) STORE(bytes_16, to + i, LOAD(bytes_16, from + i));
    STORE(bytes_16, to + n - 16, tail);
  } else {
    return __real_memcpy(to, from, n);
  }
  return target;
}

int __wrap_memcmp(const void *first, const void *second, size_t n) {
  const uint8_t *a = first, *b = second;
  size_t i = 0;
  while (n - i >= 8 && LOAD(bytes_8, a + i) == LOAD(bytes_8, b + i)) i += 8;
  if (n - i >= 4 && LOAD(bytes_4, a + i) == LOAD(bytes_4, b + i)) i += 4;
  for (; i < n; i++)
    if (a[i] != b[i]) return a[i] - b[i];
  return 0;
}

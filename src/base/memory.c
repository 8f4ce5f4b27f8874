#include "base/memory.h"

#include <malloc.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

static uint64_t first_limit_bytes;    /* set by memory_detect_limits() */
static atomic_bool has_mapping_limit; /* stays set; all threads read it */

void memory_exhausted(void) {
  fputs("coracle: out of memory: add memory, or raise the memory limit of this process\n", stderr);
  /* Running out of memory is not a bug, so there is no core dump. A command may have a file to remove. */
  quick_exit(1);
}

static void *exit_if_null(void *p) {
  if (p == NULL) memory_exhausted();
  return p;
}

void *memory_alloc(size_t bytes) {
  return exit_if_null(malloc(bytes > 0 ? bytes : 1));
}

void *memory_zalloc(size_t bytes) {
  return exit_if_null(calloc(1, bytes > 0 ? bytes : 1));
}

void *memory_realloc(void *old, size_t bytes) {
  return exit_if_null(realloc(old, bytes > 0 ? bytes : 1));
}

char *memory_strndup(const char *s, size_t n) {
  char *copy = memory_alloc(n + 1);
  memcpy(copy, s, n);
  copy[n] = '\0';
  return copy;
}

static uint64_t cache_bytes;

void *memory_map_cache(size_t bytes) {
  void *at = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_POPULATE, -1, 0);
  if (at == MAP_FAILED) return NULL;
  cache_bytes += bytes;
  return at;
}

void memory_unmap_cache(void *at, size_t bytes) {
  if (munmap(at, bytes) != 0) madvise(at, bytes, MADV_DONTNEED); /* too many mappings */
  cache_bytes -= bytes;
}

uint64_t memory_cache_bytes(void) {
  return cache_bytes;
}

/* Returns 0 if there is no low limit. */
static uint64_t read_mapping_limit(void) {
  /* Larger limits are ignored: they tolerate large mappings, and small ones could exceed the kernel's
   * maximum of 65,530 mappings. */
  static const uint64_t LIMIT_BYTES_MAX = (uint64_t)4 << 30;
  struct rlimit data, address_space;
  if (getrlimit(RLIMIT_DATA, &data) != 0 || getrlimit(RLIMIT_AS, &address_space) != 0) return 0;
  const uint64_t limit = data.rlim_cur < address_space.rlim_cur ? data.rlim_cur : address_space.rlim_cur;
  return limit <= LIMIT_BYTES_MAX ? limit : 0;
}

void memory_detect_limits(void) {
  first_limit_bytes = read_mapping_limit();
  has_mapping_limit = first_limit_bytes > 0;
}

void memory_detect_new_limit(void) {
  if (has_mapping_limit || read_mapping_limit() == 0) return;
  has_mapping_limit = true;
  memory_keep_released();
}

bool memory_has_mapping_limit(void) {
  return has_mapping_limit;
}

uint64_t memory_first_limit_bytes(void) {
  return first_limit_bytes;
}

void memory_keep_released(void) {
#ifdef __GLIBC__
  enum { SMALL_STEP_BYTES = 256 * 1024 };
  if (memory_has_mapping_limit()) {
    mallopt(M_MMAP_THRESHOLD, SMALL_STEP_BYTES);
    mallopt(M_TRIM_THRESHOLD, 4 * SMALL_STEP_BYTES);
    mallopt(M_TOP_PAD, SMALL_STEP_BYTES);
    return;
  }
  mallopt(M_MMAP_THRESHOLD, MEMORY_KEPT_BYTES / 8); /* larger blocks get a mapping of their own */
  mallopt(M_TRIM_THRESHOLD, MEMORY_KEPT_BYTES);
  mallopt(M_TOP_PAD, MEMORY_KEPT_BYTES / 4 * 3); /* trimming it all at once would be slow */
#endif
}

void memory_return_released(size_t min_bytes) {
  (void)min_bytes; /* only glibc can be tuned */
#ifdef __GLIBC__
  mallopt(M_MMAP_THRESHOLD, (int)min_bytes);
  mallopt(M_TOP_PAD, 0);
#endif
}

/* Allocation functions that never fail, and the tuning of malloc(3).
 *
 * A process that runs out of memory prints one line and exits. That is safe, because a majority has every
 * acknowledged write, and it is safer than continuing after a half-finished change. The consensus core in
 * raft/ does not use these functions: as a library it returns CORACLE_RAFT_ENOMEM and keeps its state. */
#ifndef CORACLE_BASE_MEMORY_H
#define CORACLE_BASE_MEMORY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Prints "out of memory" on stderr and exits with status 1. */
_Noreturn void memory_exhausted(void);

/* Begins to load a cache line. Use this where a function may do nothing else: GCC 12 takes such a function
 * for one without effect, and removes its calls. The empty statement counts as an effect. */
static inline void memory_prefetch(const void *address) {
  __builtin_prefetch(address);
  __asm__ volatile("");
}

/* The results are never NULL. The caller owns them and releases them with free(). */
__attribute__((malloc, returns_nonnull)) void *memory_alloc(size_t bytes);  /* uninitialised */
__attribute__((malloc, returns_nonnull)) void *memory_zalloc(size_t bytes); /* zero-filled */
__attribute__((returns_nonnull)) void *memory_realloc(void *old, size_t bytes);
/* Copies n bytes and appends a NUL. */
__attribute__((malloc, returns_nonnull)) char *memory_strndup(const char *s, size_t n);

/* Maps resident memory for a cache, or returns NULL. Such memory counts as free. */
void *memory_map_cache(size_t bytes);
void memory_unmap_cache(void *, size_t bytes);
uint64_t memory_cache_bytes(void);

/* Checks for a low RLIMIT_DATA or RLIMIT_AS. These limits count all mapped memory, even if it is unused.
 * Under such a limit the process maps memory in small steps and unmaps what it frees. Call this before
 * any document is allocated, since it decides how a large one is freed. */
void memory_detect_limits(void);
/* Notices such a limit that a running process gets. Call it often: a large step of mapping may not fit. */
void memory_detect_new_limit(void);
bool memory_has_mapping_limit(void);
uint64_t memory_first_limit_bytes(void); /* as memory_detect_limits() has found it; 0: there was none */

/* Lets malloc keep up to MEMORY_KEPT_BYTES of freed memory. Otherwise a process that keeps allocating and
 * freeing megabytes would spend more time on page faults than on its work. */
enum { MEMORY_KEPT_BYTES = 32 * 1024 * 1024 };
void memory_keep_released(void);
/* Makes malloc return freed blocks of `min_bytes` or more to the system, until memory_keep_released() is
 * called. A node uses this while it reads its log at startup, which would leave a permanent hole in the heap.
 */
void memory_return_released(size_t min_bytes);

#endif

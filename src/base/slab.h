/* A slab allocator for documents and log entries, which are millions of small objects.
 *
 * A slab is a block of 256 KiB that is divided into slots of one size. An empty slab is returned to the
 * system, so the process shrinks after a collection is dropped. malloc(3) would keep that memory, or take
 * seconds to trim it. Documents and log entries use separate slabs, so that compacting the log leaves no
 * holes between the documents.
 *
 * Beyond the first 16 MiB, documents are stored in huge pages while the kernel has free ones. That saves page
 * faults and TLB misses. Returned slabs are reused first, with small pages.
 *
 * The allocator is not thread-safe. It asserts that all calls come from the thread that called it first. */
#ifndef CORACLE_BASE_SLAB_H
#define CORACLE_BASE_SLAB_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { SLAB_SLOT_BYTES_MAX = 32 * 1024 }; /* larger objects are allocated with malloc */

enum slab_pool { SLAB_DOCUMENTS, SLAB_LOG, SLAB_POOLS };

/* Never returns NULL. The caller releases the object with slab_free(), passing the same pool and size. */
__attribute__((malloc, returns_nonnull)) void *slab_alloc(enum slab_pool, size_t bytes);
void slab_free(enum slab_pool, void *, size_t bytes);

/* Releases a few empty slabs to the OS, and returns true if more remain. The event loop calls this in every
 * iteration. Releases between two calls are capped, because each takes about 50 microseconds and dropping a
 * collection can empty thousands of slabs. */
bool slab_release_empty_slabs(void);

/* Returns the bytes in allocated slots. Objects that came from malloc are not counted. */
uint64_t slab_used_bytes(void);
/* Returns the bytes in free slots that are already backed by physical memory. */
uint64_t slab_resident_free_bytes(void);
/* Returns the size of the slabs whose memory was released to the OS, but whose addresses are still mapped. */
uint64_t slab_bytes_released_to_os(void);

/* Returns how many huge pages the kernel can provide without compacting memory. `buddyinfo` is the path of a
 * file in the format of /proc/buddyinfo. Returns 0 if the file cannot be opened. */
uint64_t slab_count_free_huge_pages(const char *buddyinfo);

#endif

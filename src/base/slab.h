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
 * A slab serves one size, so deleted or grown documents leave slabs that are nearly empty. Such slabs are
 * *drained*: they take no new objects, and the owners of the remaining ones move them (store/defragment.h).
 *
 * The allocator is not thread-safe. It asserts that all calls come from the thread that called it first. */
#ifndef CORACLE_BASE_SLAB_H
#define CORACLE_BASE_SLAB_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { SLAB_SLOT_BYTES_MAX = 32 * 1024 }; /* larger objects come from malloc or mmap */

enum slab_pool { SLAB_DOCUMENTS, SLAB_LOG, SLAB_POOLS };

/* Never returns NULL. The caller releases the object with slab_free(), passing the same pool and size. */
__attribute__((malloc, returns_nonnull)) void *slab_alloc(enum slab_pool, size_t bytes);
void slab_free(enum slab_pool, void *, size_t bytes);
/* Returns the memory that an object of this size takes. */
size_t slab_slot_bytes(size_t bytes);

/* Releases a few empty slabs to the OS, and returns true if more remain. The event loop calls this in every
 * iteration. Releases between two calls are capped, because each takes about 50 microseconds and dropping a
 * collection can empty thousands of slabs. */
bool slab_release_empty_slabs(void);

/* Returns the bytes in allocated slots and mapped objects. Objects that came from malloc are not counted. */
uint64_t slab_used_bytes(void);
/* Returns the bytes in free slots that are already backed by physical memory. */
uint64_t slab_resident_free_bytes(void);
/* Returns the size of the slabs whose memory was released to the OS, but whose addresses are still mapped. */
uint64_t slab_bytes_released_to_os(void);

/* Returns how many huge pages the kernel can provide without compacting memory. `buddyinfo` is the path of a
 * file in the format of /proc/buddyinfo. Returns 0 if the file cannot be opened. */
uint64_t slab_count_free_huge_pages(const char *buddyinfo);

/* ---- Draining ---- */

/* Enables slab_drain_sparse(). Only a process with one node calls this. In the simulator, a node's behaviour
 * must not depend on the allocations of other nodes or of earlier runs. */
void slab_allow_draining(void);
/* If the pool's free slots take over a sixteenth of its used bytes plus 1 MiB, this chooses the slabs to
 * drain, and returns whether there are any. Their objects fit into resident slots and `reserve_bytes`. A
 * sanitized build has no slabs; there this returns true now and then, and all objects should move.
 * With `is_urgent`, an eighth of those free bytes is enough. */
bool slab_drain_sparse(enum slab_pool, uint64_t reserve_bytes, bool is_urgent);

/* Moves objects of SLAB_DOCUMENTS. */
struct slab_mover {
  bool moves_all; /* for tests: objects move even if their slab is not draining */
  uint64_t moved; /* number of copies that it has made */
};
/* A quick test that needs no size, and reads no slab. If it fails, so does slab_should_move(). */
bool slab_may_move(const struct slab_mover *, const void *object);
bool slab_should_move(const struct slab_mover *, const void *object, size_t bytes);
/* Returns a copy. The caller frees the original when nothing points to it any more. */
__attribute__((returns_nonnull)) void *slab_copy(struct slab_mover *, const void *object, size_t bytes);
/* Moves an object if it should move, and returns its address. The caller has the only pointer to it. */
__attribute__((returns_nonnull)) void *slab_move(struct slab_mover *, void *object, size_t bytes);

#endif

/* Memory for a process that does not outlive an empty heap.
 *
 * A node that cannot allocate ends itself with one line on stderr: everything it acknowledged is on a
 * majority, and a process that limps on with half a change made is worse than one that is gone. (The
 * consensus core in raft/ does not use these: as a library it reports CORACLE_RAFT_ENOMEM and leaves its
 * state unchanged.) */
#ifndef CORACLE_BASE_MEMORY_H
#define CORACLE_BASE_MEMORY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Ends the process with that line, and status 1. */
_Noreturn void memory_exhausted(void);

/* Results are never NULL, owned by the caller, and released with free(). */
__attribute__((malloc, returns_nonnull)) void *memory_alloc(size_t bytes);  /* uninitialised */
__attribute__((malloc, returns_nonnull)) void *memory_zalloc(size_t bytes); /* zero-filled */
/* Like realloc(3), bytes > 0. */
__attribute__((returns_nonnull)) void *memory_realloc(void *old, size_t bytes);
/* Copies n bytes and adds a NUL. */
__attribute__((malloc, returns_nonnull)) char *memory_strndup(const char *s, size_t n);

/* LimitDATA= and LimitAS= count what is mapped, used or not. Under such a limit the process maps memory in
 * small steps from this call on, and unmaps what it releases. Else it could run out with much memory unused.
 */
void memory_heed_limits(void);

/* Lets the process keep up to MEMORY_KEPT_BYTES of the memory that it releases. A process that takes and
 * releases megabytes all the time would otherwise get them from the system anew, page by page, which can take
 * longer than the work with them. */
enum { MEMORY_KEPT_BYTES = 32 * 1024 * 1024 };
void memory_keep_released(void);
/* The opposite, until that is called: each piece that is too large for a slot goes back to the system when it
 * is released. For the log that a start reads, which would leave a hole in the heap for good. */
void memory_return_released(void);

/* The number of huge pages that the kernel can give without compacting memory, by a file like
 * /proc/buddyinfo; 0 if there is no such file. */
uint64_t memory_free_huge_pages(const char *buddyinfo);

/* ---- Slots: memory for documents and for the log, which are very many pieces of a few sizes ----
 *
 * Pieces of about one size lie together in spans of their own. A span that is empty goes back to the system
 * at once, so after a drop the process has only the memory that its documents need; malloc(3) would keep the
 * rest, or take seconds to look for it. Documents and log lie apart: when a snapshot releases log entries, no
 * holes are left among the documents.
 *
 * Documents beyond the first 16 MiB lie in huge pages, as long as the kernel has some free. That saves page
 * faults and misses of the TLB. Spans that were given back are used again first, with small pages.
 *
 * Slots are for one thread of the process, the first that allocates: a call from any other ends it
 * (asserted). */

enum { SLOTS_BYTES_MAX = 32 * 1024 }; /* of one piece; greater ones are malloc's */

enum slots_kind { SLOTS_DOCUMENTS, SLOTS_LOG, SLOTS_KINDS };

/* Never NULL, as memory_alloc(); released with slots_free() and the same number of bytes. */
__attribute__((malloc, returns_nonnull)) void *slots_alloc(enum slots_kind, size_t bytes);
void slots_free(enum slots_kind, void *, size_t bytes);

/* For a process with turns, to be called in each. The last documents of a large collection may each leave a
 * span empty, and each span takes some 50 microseconds to go back. So only a few do until the next call, and
 * the others wait. Returns whether some still wait. */
bool slots_pace_returns(void);

/* Bytes of the pieces in use, and bytes that are free for further pieces before the system is asked for more.
 * Pieces that came from malloc are in neither. */
uint64_t slots_used_bytes(void);
uint64_t slots_free_bytes(void);
/* Bytes of spans that went back to the system, but are still mapped for further pieces. */
uint64_t slots_returned_bytes(void);

#endif

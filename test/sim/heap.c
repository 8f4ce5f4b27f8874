/* Counts the bytes that each node allocates, and fails at the allocation that exceeds its limit.
 * The linker sends the allocators' calls here (--wrap).
 *
 * A block belongs to the node that was acting when it was allocated. It counts with the size that was asked
 * for, so a seed runs alike with any allocator and under sanitizers. For the same reason this file answers
 * what a node asks about its slabs. Allocations inside shared libraries are not seen. */
#include "sim.h"

#include "base/hash_table.h"
#include "base/slab.h"

#include <inttypes.h>
#include <sys/mman.h>

enum { DRAINED_ONE_IN = 3 };

struct block {
  uint64_t hash; /* of its address; no two addresses have the same */
  uint64_t serial;
  uint32_t bytes;
  int node;
};

static struct heap {
  struct world *world; /* NULL: nothing is counted */
  struct hash_table blocks;
  uint64_t allocations;
  volatile bool is_nested; /* the table is growing; compilers do not expect free() to read this */
  struct slab_use {
    uint64_t used_bytes;
    uint64_t freed_bytes;  /* since the last drain */
    uint64_t drain_serial; /* some of the blocks before it are to move */
  } slabs[WORLD_NODES_MAX];
} heap;

void heap_begin(struct world *w) {
  heap = (struct heap){.world = w};
}

void heap_end(void) {
  struct world *w = heap.world;
  for (int i = 0; i < w->options.nodes; i++) {
    process_free(&w->processes[i]);
    world_disk_wipe(&w->processes[i].disk); /* its pending writes hold entries */
    if (w->processes[i].memory.allocated_bytes > 0)
      world_fail(w, "%c has leaked %" PRIu64 " bytes", 'a' + i, w->processes[i].memory.allocated_bytes);
  }
  heap.world = NULL;
  hash_table_close(&heap.blocks);
}

static bool is_node_acting(void) {
  return heap.world != NULL && heap.world->acting != OWNER_TEST && !heap.is_nested;
}

static uint64_t hash_of(const void *at) {
  const uint64_t hash = (uintptr_t)at * 0x9e3779b97f4a7c15u;
  return (hash ^ hash >> 32) * 0xbf58476d1ce4e5b9u;
}

static struct block *find_block(const void *at) {
  if (heap.world == NULL || at == NULL || heap.is_nested) return NULL;
  return hash_table_find(&heap.blocks, hash_of(at), HASH_LAYOUT(struct block));
}

static void *count(void *at, size_t bytes) {
  if (!is_node_acting() || at == NULL || at == MAP_FAILED) return at;
  struct process_memory *memory = &heap.world->processes[heap.world->acting].memory;
  heap.is_nested = true;
  struct block *block = hash_table_add(&heap.blocks, hash_of(at), HASH_LAYOUT(struct block));
  heap.is_nested = false;
  *block = (struct block){block->hash, heap.allocations++, (uint32_t)bytes, heap.world->acting};
  memory->allocated_bytes += bytes;
  if (memory->allocated_bytes + memory->other_bytes <= memory->limit_bytes) return at;
  heap.world->acting = OWNER_TEST;
  world_fail(heap.world, "%c is out of memory: %zu more bytes exceed its limit", 'a' + block->node, bytes);
}

static void uncount(struct block *block) {
  if (block == NULL) return;
  heap.world->processes[block->node].memory.allocated_bytes -= block->bytes;
  hash_table_remove(&heap.blocks, block, HASH_LAYOUT(struct block));
}

/* Begins the function that gets all calls of `name`. CMakeLists.txt finds the names here. */
#define WRAP(type, name, ...)                                                                                \
  type __real_##name(__VA_ARGS__);                                                                           \
  type __wrap_##name(__VA_ARGS__);                                                                           \
  type __wrap_##name(__VA_ARGS__)

/* ---- The C library ---- */

WRAP(void *, malloc, size_t bytes) {
  return count(__real_malloc(bytes), bytes);
}

WRAP(void *, calloc, size_t n, size_t bytes) {
  return count(__real_calloc(n, bytes), n * bytes);
}

WRAP(void *, aligned_alloc, size_t alignment, size_t bytes) {
  return count(__real_aligned_alloc(alignment, bytes), bytes);
}

WRAP(void *, realloc, void *old, size_t bytes) {
  uncount(find_block(old));
  return count(__real_realloc(old, bytes), bytes);
}

WRAP(void, free, void *at) {
  uncount(find_block(at));
  __real_free(at);
}

WRAP(void *, mmap, void *at, size_t bytes, int protection, int flags, int file, off_t offset) {
  return count(__real_mmap(at, bytes, protection, flags, file, offset), bytes);
}

WRAP(int, munmap, void *at, size_t bytes) {
  uncount(find_block(at));
  return __real_munmap(at, bytes);
}

/* ---- Slabs ---- */

WRAP(void *, slab_alloc, enum slab_pool pool, size_t bytes) {
  if (!is_node_acting()) return __real_slab_alloc(pool, bytes);
  heap.slabs[heap.world->acting].used_bytes += bytes;
  return memory_alloc(bytes);
}

WRAP(void, slab_free, enum slab_pool pool, void *at, size_t bytes) {
  struct block *block = find_block(at);
  if (block == NULL) {
    __real_slab_free(pool, at, bytes);
    return;
  }
  WORLD_CHECK(heap.world, block->bytes == bytes);
  heap.slabs[block->node].used_bytes -= bytes;
  if (pool == SLAB_DOCUMENTS) heap.slabs[block->node].freed_bytes += bytes;
  uncount(block);
  __real_free(memset(at, 0xdb, bytes)); /* so that a dangling pointer gives a wrong answer */
}

WRAP(uint64_t, slab_used_bytes, void) {
  return is_node_acting() ? heap.slabs[heap.world->acting].used_bytes : __real_slab_used_bytes();
}

WRAP(bool, slab_drain_sparse, enum slab_pool pool, uint64_t reserve_bytes, bool is_urgent) {
  if (!is_node_acting()) return __real_slab_drain_sparse(pool, reserve_bytes, is_urgent);
  struct slab_use *use = &heap.slabs[heap.world->acting];
  if (pool != SLAB_DOCUMENTS || use->freed_bytes <= 2 * use->used_bytes) return false;
  use->freed_bytes = 0;
  use->drain_serial = heap.allocations;
  return true;
}

WRAP(bool, slab_should_move, const struct slab_mover *mover, const void *at, size_t bytes) {
  const struct block *block = find_block(at);
  if (block == NULL || mover->moves_all) return __real_slab_should_move(mover, at, bytes);
  return bytes <= SLAB_SLOT_BYTES_MAX && block->serial < heap.slabs[block->node].drain_serial &&
         block->serial % DRAINED_ONE_IN == 0;
}

/* The linker does not redirect calls within base/slab.c, so these two are repeated. */
WRAP(void *, slab_copy, struct slab_mover *mover, const void *at, size_t bytes) {
  mover->moved++;
  return memcpy(__wrap_slab_alloc(SLAB_DOCUMENTS, bytes), at, bytes);
}

WRAP(void *, slab_move, struct slab_mover *mover, void *at, size_t bytes) {
  if (!__wrap_slab_should_move(mover, at, bytes)) return at;
  void *copy = __wrap_slab_copy(mover, at, bytes);
  __wrap_slab_free(SLAB_DOCUMENTS, at, bytes);
  return copy;
}

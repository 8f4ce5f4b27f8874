#include "base/slab.h"

#include "base/bytes.h"
#include "base/memory.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

/* ---- Huge pages ---- */

enum {
  SMALL_PAGE_BYTES = 4096,
  HUGE_ORDER = 9, /* a huge page consists of 2^9 small pages */
  HUGE_PAGE_BYTES = SMALL_PAGE_BYTES << HUGE_ORDER,
  /* Leave 1/128 of all memory plus 16 huge pages free, because the kernel reserves 1/256 of all memory for
   * devices, and other processes may allocate at the same moment. */
  SPARE_MEMORY_DIVISOR = 128,
  SPARE_HUGE_PAGES = 16,
  ZONE_LINE_BYTES_MAX = 256,
};

uint64_t slab_count_free_huge_pages(const char *buddyinfo) {
  char line[ZONE_LINE_BYTES_MAX];
  unsigned long blocks;
  uint64_t pages = 0;
  FILE *file = fopen(buddyinfo, "re");
  if (file == NULL) return 0;
  /* Each line starts like "Node 0, zone Normal", followed by the number of free blocks of each order. */
  while (fgets(line, sizeof line, file) != NULL) {
    int at = 0, n;
    sscanf(line, "Node %*u, zone %*s%n", &at);
    for (int order = 0; sscanf(line + at, "%lu%n", &blocks, &n) == 1; order++, at += n)
      if (order >= HUGE_ORDER) pages += (uint64_t)blocks << (order - HUGE_ORDER);
  }
  fclose(file);
  return pages;
}

/* Tries to back an unused address range with one huge page. Returns true if the range is now resident. It
 * gives up if few huge pages are free, because the kernel would then compact memory in the page fault and
 * stall the event loop. MADV_HUGEPAGE is cleared afterwards, or khugepaged would refill released slabs. */
static bool request_huge_page(uint8_t *at) {
  const uint64_t spare =
      ((uint64_t)sysconf(_SC_PHYS_PAGES) >> HUGE_ORDER) / SPARE_MEMORY_DIVISOR + SPARE_HUGE_PAGES;
  if (slab_count_free_huge_pages("/proc/buddyinfo") <= spare) return false;
  if (madvise(at, HUGE_PAGE_BYTES, MADV_HUGEPAGE) != 0) return false; /* the kernel has no huge pages */
  /* The kernel may still use small pages. Touch them all, because the caller counts the range as resident. */
  for (size_t i = 0; i < HUGE_PAGE_BYTES; i += SMALL_PAGE_BYTES) ((volatile uint8_t *)at)[i] = 0;
  madvise(at, HUGE_PAGE_BYTES, MADV_NOHUGEPAGE);
  return true;
}

/* ---- Slabs ---- */

/* Slot sizes grow in steps of 8 bytes up to 128 bytes. Above that, each doubling has 16 size classes, which
 * wastes 3 % of the memory on average. */
enum {
  SLAB_BYTES = 256 * 1024,
  RESERVED_BYTES = 64 * SLAB_BYTES, /* address space that one mmap call reserves */
  CLASSES_PER_DOUBLING = 16,
  SMALL_BYTES_MAX = 8 * CLASSES_PER_DOUBLING,
  SIZE_CLASSES = 9 * CLASSES_PER_DOUBLING, /* enough for slots of up to SLAB_SLOT_BYTES_MAX */
  /* A slab in a huge page occupies all its memory at once. Huge pages are therefore used only for a large
   * document pool, and only for size classes that have already filled several slabs. */
  HUGE_FROM_BYTES = 16 * 1024 * 1024,
  HUGE_FROM_SLABS = 4,
  /* RLIMIT_DATA counts all writable pages, and a whole slab for each size class would take 72 MiB. So under a
   * mapping limit a slab becomes writable in steps. */
  WRITABLE_STEP_BYTES = 16 * 1024,
};

struct free_slot {
  struct free_slot *next;
};

/* The header at the start of a slab. The slots follow it. */
struct slab {
  struct slab *next, *previous; /* links in a list of its size class, or in the list of empty slabs */
  _Alignas(16) struct free_slot *free_list; /* slots that were allocated and freed again */
  uint32_t slot_bytes;
  uint32_t slots_n;
  uint32_t used_n;    /* number of slots that are allocated now */
  uint32_t touched_n; /* number of slots ever used; the others are not resident unless is_huge is set */
  uint32_t writable_bytes;
  bool is_huge;     /* the slab is part of a huge page */
  bool is_draining; /* it is in the list `draining` */
};

/* The first bytes of a large object that is freed, and waits to be released to the OS. */
struct freed_object {
  struct freed_object *next;
  size_t bytes;
};

/* A range of mapped addresses that no slab has used yet. */
struct address_reservation {
  uint8_t *at, *end;
  bool is_huge; /* `at` points into a huge page */
};

/* The slabs of one pool that have the same slot size. */
struct size_class {
  struct slab *with_free_slots; /* list of the slabs that are neither full nor draining */
  struct slab *draining;        /* list of the slabs that take no new objects; the sparsest come last */
  size_t slabs_n;               /* number of slabs, including full and draining ones */
  uint64_t free_bytes;          /* in the resident free slots of these slabs */
  uint64_t growth_bytes;        /* of new memory that it may still take while slabs are draining */
};

static struct {
  struct size_class classes[SLAB_POOLS][SIZE_CLASSES];
  struct queue returned[SLAB_POOLS];      /* of struct slab *: empty slabs whose pages went back to the OS */
  struct address_reservation small, huge; /* unused addresses for slabs in small pages and in huge pages */
  uint64_t used_bytes[SLAB_POOLS];        /* bytes in allocated slots */
  uint64_t touched_bytes;           /* bytes backed by physical memory: touched slots and whole huge pages */
  struct slab *waiting[SLAB_POOLS]; /* empty slabs whose memory has not been released to the OS yet */
  bool is_throttled;                /* only returns_left more slabs may be released to the OS */
  size_t returns_left;              /* reset in each iteration of the event loop */
  struct freed_object *waiting_large; /* like `waiting`, for large documents */
  uint64_t mapped_large_bytes;        /* of the large documents that have a mapping of their own */
  uint64_t kept_large_bytes;          /* of freed large documents that malloc keeps for the next ones */
  bool allows_draining;
  struct {
    uint64_t used_bytes, freed_bytes; /* the latter since the last drain */
  } sanitized;                        /* of SLAB_DOCUMENTS, in a build without slabs */
} allocator = {.returned = {{.item_bytes = sizeof(struct slab *)}, {.item_bytes = sizeof(struct slab *)}}};

/* Sanitizers cannot detect memory errors inside slabs, so sanitized builds use malloc instead. */
#if defined(__has_feature)
#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer)
#define IS_SANITIZED true
#endif
#elif defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define IS_SANITIZED true
#endif
#ifndef IS_SANITIZED
#define IS_SANITIZED false
#endif

/* Returns true on the thread that first used the allocator. There is no lock, so a second thread could get
 * the same slot, and the corruption would show up much later. This check has no measurable cost. */
static bool is_owner_thread(void) {
  static _Thread_local char this_thread; /* has a different address in each thread */
  static const char *owner; /* address of the first caller's this_thread; NULL before the first call */
  if (owner == NULL) owner = &this_thread;
  return owner == &this_thread;
}

/* Returns the index of the smallest size class that fits `bytes`, and sets *slot_bytes to its slot size. */
static unsigned size_class_of(size_t bytes, uint32_t *slot_bytes) {
  if (bytes <= SMALL_BYTES_MAX) {
    const unsigned size = bytes > 0 ? (unsigned)((bytes - 1) / 8) : 0;
    *slot_bytes = 8 * (size + 1);
    return size;
  }
  const unsigned bit = 63 - (unsigned)__builtin_clzll(bytes - 1), shift = bit - 4;
  const unsigned step = (unsigned)((bytes - 1) >> shift); /* the top five bits of the size: 16 to 31 */
  *slot_bytes = (step + 1) << shift;
  return (bit - 7) * CLASSES_PER_DOUBLING + step;
}

size_t slab_slot_bytes(size_t bytes) {
  if (bytes > SLAB_SLOT_BYTES_MAX) return bytes;
  uint32_t slot_bytes;
  size_class_of(bytes, &slot_bytes);
  return slot_bytes;
}

static void slab_list_push(struct slab **list, struct slab *slab) {
  slab->previous = NULL;
  slab->next = *list;
  if (slab->next != NULL) slab->next->previous = slab;
  *list = slab;
}

static void slab_list_remove(struct slab **list, struct slab *slab) {
  if (slab->next != NULL) slab->next->previous = slab->previous;
  *(slab->previous != NULL ? &slab->previous->next : list) = slab->next;
}

static struct slab *slab_of(const void *object) {
  return (struct slab *)((uintptr_t)object - (uintptr_t)object % SLAB_BYTES);
}

static uint64_t resident_slot_bytes(const struct slab *slab) {
  return (uint64_t)(slab->is_huge ? slab->slots_n : slab->touched_n) * slab->slot_bytes;
}

static size_t page_bytes(void) {
  return (size_t)sysconf(_SC_PAGESIZE);
}

static size_t round_up_to_pages(size_t bytes) {
  const size_t page = page_bytes();
  return (bytes + page - 1) / page * page;
}

/* Makes at least the first `bytes` of a slab writable. Returns how many are writable then. */
static uint32_t make_writable(struct slab *slab, size_t bytes) {
  bytes = (size_t)smaller_of(round_up_to_pages(bytes + WRITABLE_STEP_BYTES), SLAB_BYTES);
  if (mprotect(slab, bytes, PROT_READ | PROT_WRITE) != 0) memory_exhausted();
  return (uint32_t)bytes;
}

static void reserve_addresses(struct address_reservation *reservation) {
  const size_t bytes = memory_has_mapping_limit() ? SLAB_BYTES : RESERVED_BYTES;
  const size_t alignment = memory_has_mapping_limit() ? SLAB_BYTES : HUGE_PAGE_BYTES;
  const int protection = memory_has_mapping_limit() ? PROT_NONE : PROT_READ | PROT_WRITE;
  uint8_t *at = mmap(NULL, bytes + alignment, protection, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
  if (at == MAP_FAILED) memory_exhausted();
  madvise(at, bytes + alignment, MADV_NOHUGEPAGE); /* some kernels use huge pages by default */
  /* Keep the highest aligned part, which adjoins the previous mapping, so the kernel merges the two. */
  const size_t before = alignment - (uintptr_t)at % alignment;
  reservation->at = at + before;
  reservation->end = reservation->at + bytes;
  munmap(at, before);
  if (before < alignment) munmap(reservation->end, alignment - before);
}

/* Reuses a released slab, or else takes unused addresses. With wants_huge it skips the other pool's released
 * slabs, because startup leaves many log slabs behind and those have small pages. */
static struct slab *new_slab(enum slab_pool pool, uint32_t slot_bytes, bool wants_huge) {
  const enum slab_pool other = pool == SLAB_LOG ? SLAB_DOCUMENTS : SLAB_LOG;
  struct queue *returned = &allocator.returned[allocator.returned[pool].n > 0 || wants_huge ? pool : other];
  struct slab *slab;
  bool is_huge = false;
  if (returned->n > 0) {
    slab = *(struct slab **)queue_at(returned, returned->n - 1);
    queue_pop_last(returned);
  } else {
    struct address_reservation *reservation = wants_huge ? &allocator.huge : &allocator.small;
    if (reservation->at == reservation->end) reserve_addresses(reservation);
    if (wants_huge && (uintptr_t)reservation->at % HUGE_PAGE_BYTES == 0) {
      reservation->is_huge = request_huge_page(reservation->at);
      if (reservation->is_huge) allocator.touched_bytes += HUGE_PAGE_BYTES;
    }
    slab = (struct slab *)(void *)reservation->at;
    is_huge = reservation->is_huge;
    reservation->at += SLAB_BYTES;
  }
  const uint32_t writable_bytes = memory_has_mapping_limit() ? make_writable(slab, 0) : SLAB_BYTES;
  *slab = (struct slab){.slot_bytes = slot_bytes,
                        .slots_n = (uint32_t)((SLAB_BYTES - sizeof *slab) / slot_bytes),
                        .writable_bytes = writable_bytes,
                        .is_huge = is_huge};
  return slab;
}

/* ---- Releasing memory to the OS ---- */

static void release_slab_memory(enum slab_pool pool, struct slab *slab) {
  allocator.touched_bytes -= slab->is_huge ? SLAB_BYTES : resident_slot_bytes(slab);
  if (memory_has_mapping_limit() && munmap(slab, SLAB_BYTES) == 0) return;
  /* Split the huge page first, with MADV_FREE. After MADV_DONTNEED alone the process would look smaller, but
   * the kernel would keep the whole huge page until it runs out of memory. */
  if (slab->is_huge) madvise(slab, page_bytes(), MADV_FREE);
  madvise(slab, SLAB_BYTES, MADV_DONTNEED);
  *(struct slab **)queue_push(&allocator.returned[pool]) = slab;
}

/* A mapping limit counts the holes in malloc's heap, so there a large document gets a mapping of its own. It
 * must be large enough that its last page wastes little, and that the kernel's 65,530 mappings suffice. A
 * later limit does not count, since a document must be freed as it was allocated. */
static bool has_own_mapping(size_t bytes) {
  enum { PAGES_MIN = 8, MAPPINGS_MAX = 32768 };
  const uint64_t limit_bytes = memory_first_limit_bytes();
  return limit_bytes > 0 && bytes >= PAGES_MIN * page_bytes() && bytes >= limit_bytes / MAPPINGS_MAX;
}

static void release_large_document(void *document, size_t bytes) {
  if (has_own_mapping(bytes)) {
    allocator.mapped_large_bytes -= round_up_to_pages(bytes);
    if (munmap(document, bytes) != 0) madvise(document, bytes, MADV_DONTNEED); /* too many mappings */
    return;
  }
  /* The first and the last page are shared with other blocks of malloc. */
  const size_t page = page_bytes();
  const size_t skipped = round_up_to_pages((uintptr_t)document) - (uintptr_t)document;
  if (bytes > skipped) madvise((uint8_t *)document + skipped, (bytes - skipped) / page * page, MADV_DONTNEED);
  free(document);
}

/* Releases one of the slabs or large documents that wait for it. Returns false if there is none. */
static bool release_one_waiting(void) {
  for (enum slab_pool pool = 0; pool < SLAB_POOLS; pool++) {
    struct slab *slab = allocator.waiting[pool];
    if (slab == NULL) continue;
    allocator.waiting[pool] = slab->next;
    budget_spend(&allocator.returns_left, 1);
    release_slab_memory(pool, slab);
    return true;
  }
  struct freed_object *document = allocator.waiting_large;
  if (document == NULL) return false;
  allocator.waiting_large = document->next;
  budget_spend(&allocator.returns_left, 1 + document->bytes / SLAB_BYTES);
  release_large_document(document, document->bytes);
  return true;
}

static void release_as_far_as_allowed(void) {
  while ((!allocator.is_throttled || allocator.returns_left > 0) && release_one_waiting()) continue;
}

bool slab_release_empty_slabs(void) {
  enum { RETURNS_PER_TURN = 16 };
  allocator.is_throttled = true;
  allocator.returns_left = RETURNS_PER_TURN;
  release_as_far_as_allowed();
  return allocator.waiting[SLAB_DOCUMENTS] != NULL || allocator.waiting[SLAB_LOG] != NULL ||
         allocator.waiting_large != NULL;
}

static void discard_empty_slab(enum slab_pool pool, struct size_class *size_class, struct slab *slab) {
  assert(slab->used_n == 0 && size_class->free_bytes >= resident_slot_bytes(slab));
  slab_list_remove(slab->is_draining ? &size_class->draining : &size_class->with_free_slots, slab);
  size_class->slabs_n--;
  size_class->free_bytes -= resident_slot_bytes(slab);
  slab->next = allocator.waiting[pool];
  allocator.waiting[pool] = slab;
  release_as_far_as_allowed();
}

/* ---- Large documents ----
 *
 * A large document covers many pages, so it never has to move: its pages are released when it is freed. */

static void *allocate_large_document(size_t bytes) {
  release_one_waiting();
  if (!has_own_mapping(bytes)) {
    allocator.kept_large_bytes -= smaller_of(allocator.kept_large_bytes, bytes);
    return memory_alloc(bytes);
  }
  void *at = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_POPULATE, -1, 0);
  if (at == MAP_FAILED) memory_exhausted();
  allocator.mapped_large_bytes += round_up_to_pages(bytes);
  return at;
}

static void free_large_document(struct freed_object *document, size_t bytes) {
  enum { KEPT_BYTES = 4 * 1024 * 1024 }; /* so that replacing a document causes no page faults */
  if (!has_own_mapping(bytes) && allocator.kept_large_bytes < KEPT_BYTES) {
    allocator.kept_large_bytes += bytes;
    free(document);
    return;
  }
  *document = (struct freed_object){allocator.waiting_large, bytes};
  allocator.waiting_large = document;
  release_as_far_as_allowed();
}

/* ---- Allocating and freeing ---- */

static bool comes_from_malloc(enum slab_pool pool, size_t bytes) {
  return IS_SANITIZED || (pool == SLAB_LOG && bytes > SLAB_SLOT_BYTES_MAX);
}

static bool has_resident_free_slot(const struct slab *slab) {
  return slab->free_list != NULL || slab->is_huge;
}

static void stop_draining(struct size_class *size_class, struct slab *slab) {
  assert(slab->is_draining && slab->used_n < slab->slots_n);
  slab->is_draining = false;
  slab_list_remove(&size_class->draining, slab);
  slab_list_push(&size_class->with_free_slots, slab);
}

/* A view can keep slabs from emptying for a long time. They are then used again before the process grows. */
static void limit_growth(struct size_class *size_class, uint32_t slot_bytes) {
  const struct slab *next = size_class->with_free_slots;
  if (next != NULL && has_resident_free_slot(next)) return;
  if (size_class->growth_bytes >= slot_bytes)
    size_class->growth_bytes -= slot_bytes;
  else
    stop_draining(size_class, size_class->draining);
}

static void add_slab(enum slab_pool pool, struct size_class *size_class, uint32_t slot_bytes) {
  const bool wants_huge = pool == SLAB_DOCUMENTS && !memory_has_mapping_limit() &&
                          allocator.used_bytes[pool] >= HUGE_FROM_BYTES &&
                          size_class->slabs_n >= HUGE_FROM_SLABS && size_class->draining == NULL;
  release_one_waiting(); /* give back an empty slab before taking more memory */
  struct slab *slab = new_slab(pool, slot_bytes, wants_huge);
  slab_list_push(&size_class->with_free_slots, slab);
  size_class->slabs_n++;
  size_class->free_bytes += resident_slot_bytes(slab);
}

void *slab_alloc(enum slab_pool pool, size_t bytes) {
  uint32_t slot_bytes;
  assert(is_owner_thread());
  if (IS_SANITIZED && pool == SLAB_DOCUMENTS) allocator.sanitized.used_bytes += bytes;
  if (comes_from_malloc(pool, bytes)) return memory_alloc(bytes);
  if (bytes > SLAB_SLOT_BYTES_MAX) return allocate_large_document(bytes);
  struct size_class *size_class = &allocator.classes[pool][size_class_of(bytes, &slot_bytes)];
  if (size_class->draining != NULL) limit_growth(size_class, slot_bytes);
  if (size_class->with_free_slots == NULL) add_slab(pool, size_class, slot_bytes);
  struct slab *slab = size_class->with_free_slots;
  struct free_slot *slot = slab->free_list;
  if (has_resident_free_slot(slab))
    size_class->free_bytes -= slot_bytes;
  else
    allocator.touched_bytes += slot_bytes;
  if (slot != NULL) {
    slab->free_list = slot->next;
  } else {
    const size_t offset = sizeof *slab + (size_t)slab->touched_n++ * slot_bytes, end = offset + slot_bytes;
    if (end > slab->writable_bytes) slab->writable_bytes = make_writable(slab, end);
    slot = (struct free_slot *)(void *)((uint8_t *)slab + offset);
  }
  if (++slab->used_n == slab->slots_n) slab_list_remove(&size_class->with_free_slots, slab);
  allocator.used_bytes[pool] += slot_bytes;
  return slot;
}

void slab_free(enum slab_pool pool, void *p, size_t bytes) {
  uint32_t slot_bytes;
  assert(is_owner_thread());
  if (IS_SANITIZED && pool == SLAB_DOCUMENTS) {
    allocator.sanitized.used_bytes -= bytes;
    allocator.sanitized.freed_bytes += bytes;
  }
  if (comes_from_malloc(pool, bytes)) {
    free(p);
    return;
  }
  if (bytes > SLAB_SLOT_BYTES_MAX) {
    free_large_document(p, bytes);
    return;
  }
  struct size_class *size_class = &allocator.classes[pool][size_class_of(bytes, &slot_bytes)];
  struct slab *slab = slab_of(p);
  struct free_slot *slot = p;
  assert(slab->slot_bytes == slot_bytes && slab->used_n > 0);
  if (slab->used_n == slab->slots_n) slab_list_push(&size_class->with_free_slots, slab);
  slot->next = slab->free_list;
  slab->free_list = slot;
  slab->used_n--;
  size_class->free_bytes += slot_bytes;
  allocator.used_bytes[pool] -= slot_bytes;

  /* An empty slab is kept if no other slab of its size class has free slots. Otherwise creating and deleting
   * one document would need system calls every time. */
  if (slab->used_n == 0 && (slab->is_draining || slab->next != NULL || slab->previous != NULL))
    discard_empty_slab(pool, size_class, slab);
}

uint64_t slab_used_bytes(void) {
  return allocator.used_bytes[SLAB_DOCUMENTS] + allocator.used_bytes[SLAB_LOG] + allocator.mapped_large_bytes;
}

uint64_t slab_bytes_released_to_os(void) {
  return (uint64_t)(allocator.returned[SLAB_DOCUMENTS].n + allocator.returned[SLAB_LOG].n) * SLAB_BYTES;
}

uint64_t slab_resident_free_bytes(void) {
  return allocator.touched_bytes - allocator.used_bytes[SLAB_DOCUMENTS] - allocator.used_bytes[SLAB_LOG];
}

/* ---- Draining ---- */

enum { CLASS_FREE_BYTES_MIN = 16 * 1024 }; /* fewer free bytes in a size class are not worth any move */

void slab_allow_draining(void) {
  allocator.allows_draining = true;
}

/* Has the bit of each draining slab, and may have more. Slabs share a bit only if they are 16 GiB apart. */
enum { DRAINED_BITS = 64 * 1024 };
static uint8_t drained[SLAB_POOLS][DRAINED_BITS / 8];

static size_t drained_bit(const void *address) {
  return (uintptr_t)address / SLAB_BYTES % DRAINED_BITS;
}

/* Drains slabs, the sparsest first, for as long as their objects fit into the free slots of the others. The
 * objects of the last one may overflow into a new slab, since that is resident only as far as it is used. */
static void drain_size_class(enum slab_pool pool, struct size_class *size_class, uint64_t *reserve_bytes) {
  enum { QUARTERS = 4 };
  uint64_t spare_bytes = size_class->free_bytes; /* that stay free when the chosen slabs are gone */
  while (size_class->draining != NULL) stop_draining(size_class, size_class->draining);
  size_class->growth_bytes = CLASS_FREE_BYTES_MIN; /* for the writes that come meanwhile */
  for (uint64_t quarters = 1; quarters <= QUARTERS; quarters++) {
    for (struct slab *slab = size_class->with_free_slots, *next; slab != NULL; slab = next) {
      next = slab->next;
      if (spare_bytes < CLASS_FREE_BYTES_MIN) return;
      const uint64_t bytes = resident_slot_bytes(slab), overflow = bytes - smaller_of(bytes, spare_bytes);
      const uint64_t used_bytes = (uint64_t)slab->used_n * slab->slot_bytes;
      if (used_bytes * QUARTERS > bytes * quarters || overflow > *reserve_bytes) continue;
      *reserve_bytes -= overflow;
      spare_bytes -= bytes - overflow;
      size_class->growth_bytes += overflow;
      slab->is_draining = true;
      drained[pool][drained_bit(slab) / 8] |= (uint8_t)(1u << drained_bit(slab) % 8);
      slab_list_remove(&size_class->with_free_slots, slab);
      slab_list_push(&size_class->draining, slab);
      if (slab->used_n == 0) discard_empty_slab(pool, size_class, slab);
    }
  }
}

/* Releases the part of the last huge page that no slab has taken yet, as release_slab_memory() does. */
static void release_unused_huge_memory(void) {
  struct address_reservation *huge = &allocator.huge;
  const size_t bytes = (HUGE_PAGE_BYTES - (uintptr_t)huge->at % HUGE_PAGE_BYTES) % HUGE_PAGE_BYTES;
  if (!huge->is_huge || bytes == 0) return;
  madvise(huge->at, page_bytes(), MADV_FREE);
  madvise(huge->at, bytes, MADV_DONTNEED);
  allocator.touched_bytes -= bytes;
  huge->is_huge = false;
}

/* A sanitized build has no slabs, but should find pointers that outlive a move. So all its objects move
 * whenever twice their bytes have been freed. The moves themselves free only half as much. */
static bool drain_without_slabs(void) {
  enum { FREED_BYTES_MIN = 1024 * 1024 };
  if (allocator.sanitized.freed_bytes < FREED_BYTES_MIN + 2 * allocator.sanitized.used_bytes) return false;
  allocator.sanitized.freed_bytes = 0;
  return true;
}

bool slab_drain_sparse(enum slab_pool pool, uint64_t reserve_bytes, bool is_urgent) {
  enum { TOLERATED_BYTES = 1024 * 1024, TOLERATED_SHARE = 16, URGENT_DIVISOR = 8 };
  struct size_class *classes = allocator.classes[pool];
  uint64_t free_bytes = 0;
  bool is_draining = false;
  if (!allocator.allows_draining) return false;
  if (IS_SANITIZED) return pool == SLAB_DOCUMENTS && drain_without_slabs();
  for (size_t i = 0; i < SIZE_CLASSES; i++)
    if (classes[i].free_bytes >= CLASS_FREE_BYTES_MIN) free_bytes += classes[i].free_bytes;
  const uint64_t tolerated_bytes = TOLERATED_BYTES + allocator.used_bytes[pool] / TOLERATED_SHARE;
  if (free_bytes <= tolerated_bytes / (is_urgent ? URGENT_DIVISOR : 1)) return false;
  if (pool == SLAB_DOCUMENTS) release_unused_huge_memory();
  memset(drained[pool], 0, sizeof drained[pool]);
  for (size_t i = 0; i < SIZE_CLASSES; i++) {
    drain_size_class(pool, &classes[i], &reserve_bytes);
    is_draining = is_draining || classes[i].draining != NULL;
  }
  return is_draining;
}

bool slab_may_move(const struct slab_mover *mover, const void *object) {
  const size_t bit = drained_bit(object);
  return mover->moves_all || IS_SANITIZED || (drained[SLAB_DOCUMENTS][bit / 8] >> bit % 8 & 1) != 0;
}

bool slab_should_move(const struct slab_mover *mover, const void *object, size_t bytes) {
  return mover->moves_all || (bytes <= SLAB_SLOT_BYTES_MAX && (IS_SANITIZED || slab_of(object)->is_draining));
}

void *slab_copy(struct slab_mover *mover, const void *object, size_t bytes) {
  mover->moved++;
  return memcpy(slab_alloc(SLAB_DOCUMENTS, bytes), object, bytes);
}

void *slab_move(struct slab_mover *mover, void *object, size_t bytes) {
  if (!slab_should_move(mover, object, bytes)) return object;
  void *copy = slab_copy(mover, object, bytes);
  slab_free(SLAB_DOCUMENTS, object, bytes);
  return copy;
}

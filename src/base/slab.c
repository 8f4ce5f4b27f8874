#include "base/slab.h"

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
};

struct free_slot {
  struct free_slot *next;
};

/* The header at the start of a slab. The slots follow it. */
struct slab {
  struct slab *next, *previous;        /* links in the list of its size class, or in a list of empty slabs */
  _Alignas(16) struct free_slot *free_list; /* slots that were allocated and freed again */
  uint32_t slot_bytes;
  uint32_t slots_n;
  uint32_t used_n;                     /* number of slots that are allocated now */
  uint32_t touched_n; /* number of slots ever used; the others are not resident unless is_huge is set */
  bool is_huge;       /* the slab is part of a huge page */
};

/* A range of mapped addresses that no slab has used yet. */
struct address_reservation {
  uint8_t *at, *end;
  bool is_huge; /* `at` points into a huge page */
};

/* The slabs of one pool that have the same slot size. */
struct size_class {
  struct slab *with_free_slots; /* list of the slabs that are not full */
  size_t slabs_n;               /* number of slabs, including full ones */
};

static struct {
  struct size_class classes[SLAB_POOLS][SIZE_CLASSES];
  struct slab *returned[SLAB_POOLS]; /* empty slabs whose pages, except the first, went back to the OS */
  struct address_reservation small, huge; /* unused addresses for slabs in small pages and in huge pages */
  uint64_t used_bytes[SLAB_POOLS];   /* bytes in allocated slots */
  uint64_t touched_bytes;            /* bytes backed by physical memory: touched slots and whole huge pages */
  struct slab *waiting[SLAB_POOLS];  /* empty slabs whose memory has not been released to the OS yet */
  bool is_throttled;                 /* only returns_left more slabs may be released to the OS */
  size_t returns_left;               /* reset in each iteration of the event loop */
  uint64_t returned_bytes;           /* total size of the slabs in `returned` */
} allocator;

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

static void reserve_addresses(struct address_reservation *reservation) {
  const size_t bytes = memory_has_mapping_limit() ? SLAB_BYTES : RESERVED_BYTES;
  const size_t alignment = memory_has_mapping_limit() ? SLAB_BYTES : HUGE_PAGE_BYTES;
  uint8_t *at = mmap(NULL, bytes + alignment, PROT_READ | PROT_WRITE,
                     MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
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
  struct slab **returned = &allocator.returned[allocator.returned[pool] != NULL || wants_huge ? pool : other];
  struct slab *slab = *returned;
  bool is_huge = false;
  if (slab != NULL) {
    *returned = slab->next;
    allocator.returned_bytes -= SLAB_BYTES;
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
  *slab = (struct slab){.slot_bytes = slot_bytes,
                        .slots_n = (uint32_t)((SLAB_BYTES - sizeof *slab) / slot_bytes),
                        .is_huge = is_huge};
  return slab;
}

/* Releases the memory of an empty slab to the OS, except for the page that holds its header. */
static void release_slab_memory(enum slab_pool pool, struct slab *slab) {
  const size_t page = (size_t)sysconf(_SC_PAGESIZE);
  uint8_t *rest = (uint8_t *)slab + page;
  allocator.touched_bytes -= slab->is_huge ? SLAB_BYTES : (uint64_t)slab->touched_n * slab->slot_bytes;
  if (memory_has_mapping_limit() && munmap(slab, SLAB_BYTES) == 0) return;
  /* Split the huge page first, with MADV_FREE. After MADV_DONTNEED alone the process would look smaller, but
   * the kernel would keep the whole huge page until it runs out of memory. */
  if (slab->is_huge) madvise(rest, page, MADV_FREE);
  madvise(rest, SLAB_BYTES - page, MADV_DONTNEED);
  slab->next = allocator.returned[pool];
  allocator.returned[pool] = slab;
  allocator.returned_bytes += SLAB_BYTES;
}

/* Releases the memory of one slab in allocator.waiting to the OS. Returns false if there is none. */
static bool release_one_empty_slab(void) {
  for (enum slab_pool pool = 0; pool < SLAB_POOLS; pool++) {
    struct slab *slab = allocator.waiting[pool];
    if (slab == NULL) continue;
    allocator.waiting[pool] = slab->next;
    release_slab_memory(pool, slab);
    return true;
  }
  return false;
}

bool slab_release_empty_slabs(void) {
  enum { RETURNS_PER_TURN = 16 };
  allocator.is_throttled = true;
  allocator.returns_left = RETURNS_PER_TURN;
  while (allocator.returns_left > 0 && release_one_empty_slab()) allocator.returns_left--;
  return allocator.waiting[SLAB_DOCUMENTS] != NULL || allocator.waiting[SLAB_LOG] != NULL;
}

void *slab_alloc(enum slab_pool pool, size_t bytes) {
  uint32_t slot_bytes;
  assert(is_owner_thread());
  if (IS_SANITIZED || bytes > SLAB_SLOT_BYTES_MAX) return memory_alloc(bytes);
  struct size_class *size_class = &allocator.classes[pool][size_class_of(bytes, &slot_bytes)];
  if (size_class->with_free_slots == NULL) {
    const bool wants_huge = pool == SLAB_DOCUMENTS && !memory_has_mapping_limit() &&
                            allocator.used_bytes[pool] >= HUGE_FROM_BYTES &&
                            size_class->slabs_n >= HUGE_FROM_SLABS;
    release_one_empty_slab(); /* give back an empty slab before taking more memory */
    slab_list_push(&size_class->with_free_slots, new_slab(pool, slot_bytes, wants_huge));
    size_class->slabs_n++;
  }
  struct slab *slab = size_class->with_free_slots;
  struct free_slot *slot = slab->free_list;
  if (slot != NULL) {
    slab->free_list = slot->next;
  } else {
    slot = (struct free_slot *)(void *)((uint8_t *)(slab + 1) + (size_t)slab->touched_n++ * slot_bytes);
    if (!slab->is_huge) allocator.touched_bytes += slot_bytes;
  }
  if (++slab->used_n == slab->slots_n) slab_list_remove(&size_class->with_free_slots, slab);
  allocator.used_bytes[pool] += slot_bytes;
  return slot;
}

void slab_free(enum slab_pool pool, void *p, size_t bytes) {
  uint32_t slot_bytes;
  assert(is_owner_thread());
  if (IS_SANITIZED || bytes > SLAB_SLOT_BYTES_MAX) {
    free(p);
    return;
  }
  struct size_class *size_class = &allocator.classes[pool][size_class_of(bytes, &slot_bytes)];
  struct slab *slab = (struct slab *)(void *)((uint8_t *)p - (uintptr_t)p % SLAB_BYTES);
  struct free_slot *slot = p;
  assert(slab->slot_bytes == slot_bytes && slab->used_n > 0);
  if (slab->used_n == slab->slots_n) slab_list_push(&size_class->with_free_slots, slab);
  slot->next = slab->free_list;
  slab->free_list = slot;
  slab->used_n--;
  allocator.used_bytes[pool] -= slot_bytes;

  /* An empty slab is kept if no other slab of its size class has free slots. Otherwise creating and deleting
   * one document would need system calls every time. */
  if (slab->used_n > 0 || (slab->next == NULL && slab->previous == NULL)) return;
  slab_list_remove(&size_class->with_free_slots, slab);
  size_class->slabs_n--;
  if (allocator.is_throttled && allocator.returns_left == 0) {
    slab->next = allocator.waiting[pool];
    allocator.waiting[pool] = slab;
    return;
  }
  allocator.returns_left -= allocator.is_throttled;
  release_slab_memory(pool, slab);
}

uint64_t slab_used_bytes(void) {
  return allocator.used_bytes[SLAB_DOCUMENTS] + allocator.used_bytes[SLAB_LOG];
}

uint64_t slab_bytes_released_to_os(void) {
  return allocator.returned_bytes;
}

uint64_t slab_resident_free_bytes(void) {
  return allocator.touched_bytes - slab_used_bytes();
}

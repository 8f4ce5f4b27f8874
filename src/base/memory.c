#include "base/memory.h"

#include <assert.h>
#include <malloc.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

static bool is_capped; /* see memory_heed_limits() */

void memory_exhausted(void) {
  fputs("coracle: out of memory: add memory, or raise the limit of this process\n", stderr);
  _exit(1); /* no fault of the program, so no core dump */
}

static void *checked(void *p) {
  if (p == NULL) memory_exhausted();
  return p;
}

void *memory_alloc(size_t bytes) {
  return checked(malloc(bytes > 0 ? bytes : 1));
}

void *memory_zalloc(size_t bytes) {
  return checked(calloc(1, bytes > 0 ? bytes : 1));
}

void *memory_realloc(void *old, size_t bytes) {
  return checked(realloc(old, bytes > 0 ? bytes : 1));
}

char *memory_strndup(const char *s, size_t n) {
  char *copy = memory_alloc(n + 1);
  memcpy(copy, s, n);
  copy[n] = '\0';
  return copy;
}

void memory_heed_limits(void) {
  /* Above this the large steps do no harm, and small ones could exceed the kernel's 65,530 mappings. */
  static const uint64_t CAP_BYTES_MAX = (uint64_t)4 << 30;
  struct rlimit data, all;
  if (getrlimit(RLIMIT_DATA, &data) != 0 || getrlimit(RLIMIT_AS, &all) != 0) return;
  is_capped = data.rlim_cur <= CAP_BYTES_MAX || all.rlim_cur <= CAP_BYTES_MAX;
}

void memory_keep_released(void) {
#ifdef __GLIBC__
  enum { CAPPED_STEP_BYTES = 256 * 1024 };
  if (is_capped) {
    mallopt(M_MMAP_THRESHOLD, CAPPED_STEP_BYTES);
    mallopt(M_TRIM_THRESHOLD, 4 * CAPPED_STEP_BYTES);
    mallopt(M_TOP_PAD, CAPPED_STEP_BYTES);
    return;
  }
  mallopt(M_MMAP_THRESHOLD, MEMORY_KEPT_BYTES / 8); /* arrays above it are given back bit by bit */
  mallopt(M_TRIM_THRESHOLD, MEMORY_KEPT_BYTES);
  mallopt(M_TOP_PAD, MEMORY_KEPT_BYTES / 4 * 3); /* else all of it is given back at once, which takes long */
#endif
}

void memory_return_released(void) {
#ifdef __GLIBC__
  mallopt(M_MMAP_THRESHOLD, SLOTS_BYTES_MAX);
  mallopt(M_TOP_PAD, 0);
#endif
}

/* ---- Huge pages ---- */

enum {
  SMALL_PAGE_BYTES = 4096,
  HUGE_ORDER = 9, /* a huge page is 2^9 small ones */
  HUGE_BYTES = SMALL_PAGE_BYTES << HUGE_ORDER,
  /* Free huge pages that do not count: the kernel keeps a 256th of all memory for devices, and other
   * processes may take some at the same moment. */
  SPARE_SHARE = 128,
  SPARE_HUGE_PAGES = 16,
  ZONE_LINE_BYTES_MAX = 256,
};

uint64_t memory_free_huge_pages(const char *buddyinfo) {
  char line[ZONE_LINE_BYTES_MAX];
  unsigned long blocks;
  uint64_t pages = 0;
  FILE *file = fopen(buddyinfo, "re");
  if (file == NULL) return 0;
  /* A line is "Node 0, zone Normal" and the free blocks of each order. */
  while (fgets(line, sizeof line, file) != NULL) {
    int at = 0, n;
    sscanf(line, "Node %*u, zone %*s%n", &at);
    for (int order = 0; sscanf(line + at, "%lu%n", &blocks, &n) == 1; order++, at += n)
      if (order >= HUGE_ORDER) pages += (uint64_t)blocks << (order - HUGE_ORDER);
  }
  fclose(file);
  return pages;
}

/* Asks for one huge page at addresses that were never used, and returns whether they have memory now.
 *
 * A kernel that has none free would compact memory in the fault, while the loop stands still. So none is
 * asked for then. The advice holds for this one fault only: else khugepaged would later fill the spans that
 * were given back. */
static bool take_huge_page(uint8_t *at) {
  const uint64_t spare = ((uint64_t)sysconf(_SC_PHYS_PAGES) >> HUGE_ORDER) / SPARE_SHARE + SPARE_HUGE_PAGES;
  if (memory_free_huge_pages("/proc/buddyinfo") <= spare) return false;
  if (madvise(at, HUGE_BYTES, MADV_HUGEPAGE) != 0) return false; /* the kernel has no such thing */
  /* The kernel may give small pages all the same. Each is touched, so that the bytes are counted right. */
  for (size_t i = 0; i < HUGE_BYTES; i += SMALL_PAGE_BYTES) ((volatile uint8_t *)at)[i] = 0;
  madvise(at, HUGE_BYTES, MADV_NOHUGEPAGE);
  return true;
}

/* ---- Slots ---- */

/* Sizes go up in steps of a sixteenth, so that 3 % are lost on average; the small ones in steps of 8
 * bytes. */
enum {
  SPAN_BYTES = 256 * 1024,
  RESERVED_BYTES = 64 * SPAN_BYTES, /* of addresses, at a time */
  STEPS = 16,
  SMALL_BYTES_MAX = 8 * STEPS,
  SIZES = 9 * STEPS, /* up to SLOTS_BYTES_MAX */
  /* A span in a huge page has all its memory at once. So only documents get such spans, when there are many,
   * and only those sizes that have filled some spans already. */
  HUGE_FROM_BYTES = 16 * 1024 * 1024,
  HUGE_FROM_SPANS = 4,
};

struct slot {
  struct slot *next;
};

struct span {
  struct span *next, *previous;       /* of the same size, with room; or the next one that is empty */
  _Alignas(16) struct slot *released; /* slots that were used before */
  uint32_t slot_bytes;
  uint32_t slots;
  uint32_t used;
  uint32_t touched; /* slots that were ever used: the memory of the others was never asked for ... */
  bool is_huge;     /* ... unless the span came as a part of a huge page */
};                  /* the first slot comes behind it */

/* Addresses that are reserved, and were never used. */
struct reserve {
  uint8_t *at, *end;
  bool is_huge; /* `at` lies in a huge page */
};

/* The spans of one kind and size. */
struct spans {
  struct span *with_room;
  size_t n; /* with those that are full */
};

static struct {
  struct spans spans[SLOTS_KINDS][SIZES];
  struct span *empty[SLOTS_KINDS]; /* only the page with its head still has memory */
  struct reserve small, huge; /* by the pages that are wanted there */
  uint64_t used_bytes[SLOTS_KINDS];
  uint64_t touched_bytes; /* of slots that were ever used, and of huge pages */
  struct span *waiting[SLOTS_KINDS]; /* empty, with all their memory: see slots_pace_returns() */
  bool is_paced;
  size_t returns_left;    /* until the next call of that */
  uint64_t empty_bytes;   /* of the spans in `empty` */
} slots;

/* Sanitizers watch malloc and not slots. */
#if defined(__has_feature)
#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer)
#define WATCHED true
#endif
#elif defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define WATCHED true
#endif
#ifndef WATCHED
#define WATCHED false
#endif

/* The lists have no lock. If two threads were in here, two pieces could get the same memory, and the damage
 * would show much later and elsewhere. Asking costs nothing that can be measured. */
static bool is_owner(void) {
  static _Thread_local char this_thread; /* at another address in each thread */
  static const char *owner;              /* this_thread of the first caller; NULL: there was none */
  if (owner == NULL) owner = &this_thread;
  return owner == &this_thread;
}

/* Returns the index of the smallest size that holds so many bytes, and sets *slot_bytes to that size. */
static unsigned size_of(size_t bytes, uint32_t *slot_bytes) {
  if (bytes <= SMALL_BYTES_MAX) {
    const unsigned size = bytes > 0 ? (unsigned)((bytes - 1) / 8) : 0;
    *slot_bytes = 8 * (size + 1);
    return size;
  }
  const unsigned bit = 63 - (unsigned)__builtin_clzll(bytes - 1), shift = bit - 4;
  const unsigned step = (unsigned)((bytes - 1) >> shift); /* STEPS to 2 * STEPS - 1 */
  *slot_bytes = (step + 1) << shift;
  return (bit - 7) * STEPS + step;
}

static void put_in(struct span **list, struct span *span) {
  span->previous = NULL;
  span->next = *list;
  if (span->next != NULL) span->next->previous = span;
  *list = span;
}

static void take_out(struct span **list, struct span *span) {
  if (span->next != NULL) span->next->previous = span->previous;
  *(span->previous != NULL ? &span->previous->next : list) = span->next;
}

static void reserve_more(struct reserve *reserve) {
  const size_t bytes = is_capped ? SPAN_BYTES : RESERVED_BYTES;
  const size_t alignment = is_capped ? SPAN_BYTES : HUGE_BYTES;
  uint8_t *at = mmap(NULL, bytes + alignment, PROT_READ | PROT_WRITE,
                     MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
  if (at == MAP_FAILED) memory_exhausted();
  madvise(at, bytes + alignment, MADV_NOHUGEPAGE); /* some kernels give them unasked */
  /* The upper part is kept: it lies next to the mapping before, and the kernel joins the two. */
  const size_t before = alignment - (uintptr_t)at % alignment;
  reserve->at = at + before;
  reserve->end = reserve->at + bytes;
  munmap(at, before);
  if (before < alignment) munmap(reserve->end, alignment - before);
}

/* Takes an empty span, or the next one of the addresses reserved; reserves more where there are none. Spans
 * that the log has left lie in small pages. A start leaves many, and documents would all get those. */
static struct span *new_span(enum slots_kind kind, uint32_t slot_bytes, bool wants_huge) {
  const enum slots_kind other = kind == SLOTS_LOG ? SLOTS_DOCUMENTS : SLOTS_LOG;
  struct span **empty = &slots.empty[slots.empty[kind] != NULL || wants_huge ? kind : other];
  struct span *span = *empty;
  bool is_huge = false;
  if (span != NULL) {
    *empty = span->next;
    slots.empty_bytes -= SPAN_BYTES;
  } else {
    struct reserve *reserve = wants_huge ? &slots.huge : &slots.small;
    if (reserve->at == reserve->end) reserve_more(reserve);
    if (wants_huge && (uintptr_t)reserve->at % HUGE_BYTES == 0) {
      reserve->is_huge = take_huge_page(reserve->at);
      if (reserve->is_huge) slots.touched_bytes += HUGE_BYTES;
    }
    span = (struct span *)(void *)reserve->at;
    is_huge = reserve->is_huge;
    reserve->at += SPAN_BYTES;
  }
  *span = (struct span){.slot_bytes = slot_bytes,
                        .slots = (uint32_t)((SPAN_BYTES - sizeof *span) / slot_bytes),
                        .is_huge = is_huge};
  return span;
}

/* Gives the memory of an empty span back to the system, but for the page with its head. */
static void give_back(enum slots_kind kind, struct span *span) {
  const size_t page = (size_t)sysconf(_SC_PAGESIZE);
  uint8_t *rest = (uint8_t *)span + page;
  slots.touched_bytes -= span->is_huge ? SPAN_BYTES : (uint64_t)span->touched * span->slot_bytes;
  if (is_capped && munmap(span, SPAN_BYTES) == 0) return;
  /* MADV_FREE splits a huge page. MADV_DONTNEED alone would make the process look smaller, while the kernel
   * keeps the whole page until it runs out of memory. */
  if (span->is_huge) madvise(rest, page, MADV_FREE);
  madvise(rest, SPAN_BYTES - page, MADV_DONTNEED);
  span->next = slots.empty[kind];
  slots.empty[kind] = span;
  slots.empty_bytes += SPAN_BYTES;
}

/* False: no span waits. */
static bool give_back_waiting(void) {
  for (enum slots_kind kind = 0; kind < SLOTS_KINDS; kind++) {
    struct span *span = slots.waiting[kind];
    if (span == NULL) continue;
    slots.waiting[kind] = span->next;
    give_back(kind, span);
    return true;
  }
  return false;
}

bool slots_pace_returns(void) {
  enum { RETURNS_PER_TURN = 16 };
  slots.is_paced = true;
  slots.returns_left = RETURNS_PER_TURN;
  while (slots.returns_left > 0 && give_back_waiting()) slots.returns_left--;
  return slots.waiting[SLOTS_DOCUMENTS] != NULL || slots.waiting[SLOTS_LOG] != NULL;
}

void *slots_alloc(enum slots_kind kind, size_t bytes) {
  uint32_t slot_bytes;
  assert(is_owner());
  if (WATCHED || bytes > SLOTS_BYTES_MAX) return memory_alloc(bytes);
  struct spans *spans = &slots.spans[kind][size_of(bytes, &slot_bytes)];
  if (spans->with_room == NULL) {
    const bool wants_huge = kind == SLOTS_DOCUMENTS && !is_capped &&
                            slots.used_bytes[kind] >= HUGE_FROM_BYTES && spans->n >= HUGE_FROM_SPANS;
    give_back_waiting(); /* the process does not grow while it has empty spans */
    put_in(&spans->with_room, new_span(kind, slot_bytes, wants_huge));
    spans->n++;
  }
  struct span *span = spans->with_room;
  struct slot *slot = span->released;
  if (slot != NULL) {
    span->released = slot->next;
  } else {
    slot = (struct slot *)(void *)((uint8_t *)(span + 1) + (size_t)span->touched++ * slot_bytes);
    if (!span->is_huge) slots.touched_bytes += slot_bytes;
  }
  if (++span->used == span->slots) take_out(&spans->with_room, span);
  slots.used_bytes[kind] += slot_bytes;
  return slot;
}

void slots_free(enum slots_kind kind, void *p, size_t bytes) {
  uint32_t slot_bytes;
  assert(is_owner());
  if (WATCHED || bytes > SLOTS_BYTES_MAX) {
    free(p);
    return;
  }
  struct spans *spans = &slots.spans[kind][size_of(bytes, &slot_bytes)];
  struct span *span = (struct span *)(void *)((uint8_t *)p - (uintptr_t)p % SPAN_BYTES);
  struct slot *slot = p;
  assert(span->slot_bytes == slot_bytes && span->used > 0);
  if (span->used == span->slots) put_in(&spans->with_room, span);
  slot->next = span->released;
  span->released = slot;
  span->used--;
  slots.used_bytes[kind] -= slot_bytes;

  /* The last span with room is kept when it is empty, so that one document that comes and goes costs no calls
   * of the system. */
  if (span->used > 0 || (span->next == NULL && span->previous == NULL)) return;
  take_out(&spans->with_room, span);
  spans->n--;
  if (slots.is_paced && slots.returns_left == 0) {
    span->next = slots.waiting[kind];
    slots.waiting[kind] = span;
    return;
  }
  slots.returns_left -= slots.is_paced;
  give_back(kind, span);
}

uint64_t slots_used_bytes(void) {
  return slots.used_bytes[SLOTS_DOCUMENTS] + slots.used_bytes[SLOTS_LOG];
}

uint64_t slots_returned_bytes(void) {
  return slots.empty_bytes;
}

uint64_t slots_free_bytes(void) {
  return slots.touched_bytes - slots_used_bytes();
}

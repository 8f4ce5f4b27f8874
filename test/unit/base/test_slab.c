/* Goal: pieces of all sizes keep what was written to them while others come and go in any order; what is used
 * is counted; and memory that is released goes back to the system, also from huge pages. */
#include "base/slab.h"

#include "base/random.h"
#include "golden.h"
#include "unit.h"

#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

/* In pages of this process that are in memory. */
static unsigned long resident(void) {
  unsigned long size, pages;
  FILE *file = fopen("/proc/self/statm", "re");
  assert_non_null(file);
  assert_int_equal(fscanf(file, "%lu %lu", &size, &pages), 2);
  fclose(file);
  return pages;
}

/* Sanitizers watch malloc, so all pieces come from there; and they keep what is released. */
static bool is_watched(void) {
  const uint64_t used = slab_used_bytes();
  void *piece = slab_alloc(SLAB_DOCUMENTS, 1);
  const bool is_counted = slab_used_bytes() > used;
  slab_free(SLAB_DOCUMENTS, piece, 1);
  return !is_counted;
}

/* ---- Huge pages ---- */

enum { MIB = 1024 * 1024 };

struct mappings {
  uint64_t own_bytes, huge_bytes; /* resident */
  bool is_advised;                /* khugepaged may fill the holes of one */
};

static struct mappings read_mappings(void) {
  struct mappings all = {0};
  char line[512];
  unsigned long kib;
  FILE *file = fopen("/proc/self/smaps", "re");
  assert_non_null(file);
  while (fgets(line, sizeof line, file) != NULL) {
    if (sscanf(line, "Anonymous: %lu", &kib) == 1) all.own_bytes += 1024 * kib;
    if (sscanf(line, "AnonHugePages: %lu", &kib) == 1) all.huge_bytes += 1024 * kib;
    if (strncmp(line, "VmFlags:", 8) == 0 && strstr(line, " hg") != NULL) all.is_advised = true;
  }
  fclose(file);
  return all;
}

/* Adds pieces of a kibibyte to a list that runs through them. */
static void **add_pieces(void **list, enum slab_pool kind, size_t mebibytes) {
  for (size_t i = 0; i < mebibytes * 1024; i++) {
    void **piece = memset(slab_alloc(kind, 1024), 1, 1024);
    *piece = list;
    list = piece;
  }
  return list;
}

static void free_pieces(void **list, enum slab_pool kind) {
  for (void **next; list != NULL; list = next) {
    next = *list;
    slab_free(kind, list, 1024);
  }
}

/* The slots have counted as many bytes as the process has grown by, but for the heads of spans. */
static void check_count(uint64_t counted_before, uint64_t own_before) {
  const uint64_t counted = slab_used_bytes() + slab_resident_free_bytes() - counted_before;
  assert_in_range(read_mappings().own_bytes - own_before + MIB, counted + MIB / 2, counted + 2 * MIB);
}

/* This runs first: spans that other tests have given back would be used again, with small pages. Whether huge
 * pages come at all is up to the machine. */
TEST(huge_pages_are_for_many_documents) {
  if (is_watched()) SKIP("sanitizers switch the allocator off");
  const struct mappings before = read_mappings();
  const uint64_t counted = slab_used_bytes() + slab_resident_free_bytes();
  void **log = add_pieces(NULL, SLAB_LOG, 20), **documents = add_pieces(NULL, SLAB_DOCUMENTS, 15);
  assert_true(read_mappings().huge_bytes == before.huge_bytes);
  for (int i = 0; i < 8; i++) {
    documents = add_pieces(documents, SLAB_DOCUMENTS, 1);
    check_count(counted, before.own_bytes);
  }
  const struct mappings many = read_mappings();
  assert_false(many.is_advised);

  void *rare[64]; /* sizes of one piece each */
  for (size_t i = 0; i < 64; i++) rare[i] = slab_alloc(SLAB_DOCUMENTS, 8 * (i + 1));
  assert_true(read_mappings().own_bytes < many.own_bytes + MIB);
  for (size_t i = 0; i < 64; i++) slab_free(SLAB_DOCUMENTS, rare[i], 8 * (i + 1));

  assert_int_equal(prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0), 0); /* they are asked for, and do not come */
  documents = add_pieces(documents, SLAB_DOCUMENTS, 6);
  assert_int_equal(prctl(PR_SET_THP_DISABLE, 0, 0, 0, 0), 0);
  check_count(counted, before.own_bytes);

  free_pieces(documents, SLAB_DOCUMENTS);
  free_pieces(log, SLAB_LOG);
  /* The unused rest of the last huge page stays, with less than 2 MiB. */
  assert_true(read_mappings().own_bytes < before.own_bytes + 4 * (uint64_t)MIB);
  assert_true(slab_resident_free_bytes() < counted + 3 * (uint64_t)MIB);
}

TEST(free_huge_pages_are_counted) {
  static const char text[] = "Node 0, zone      DMA   0   0   0   0   0   0   0   0   1   1   3 \n"
                             "Node 0, zone   Normal 900 800 700 600 500 400 300 200 100   0   0 \n"
                             "something else 1 1 1 1 1 1 1 1 1 1 1\n"
                             "Node 1, zone   Normal   9   9   9   9   9   9   9   9   9  20 100 \n";
  char path[] = "/tmp/coracle-buddyinfo-XXXXXX";
  const int file = mkstemp(path);
  assert_int_equal(write(file, text, sizeof text - 1), sizeof text - 1);
  close(file);
  assert_int_equal(slab_count_free_huge_pages(path), 1 + 2 * 3 + 20 + 2 * 100);
  unlink(path);
  assert_int_equal(slab_count_free_huge_pages(path), 0);
}

/* ---- Pieces of all sizes ---- */

enum { PIECES = 4096 };

struct piece {
  uint8_t *at; /* NULL: there is none */
  size_t bytes;
  uint8_t filled;
};

/* Most are small; a few are greater than what lies in slots. */
static size_t any_size(struct random *random) {
  const uint64_t most = 1ull << (1 + random_next(random) % 16);
  return 1 + (size_t)(random_next(random) % most);
}

static void check_and_free(struct piece *piece) {
  for (size_t i = 0; i < piece->bytes; i++) assert_int_equal(piece->at[i], piece->filled);
  slab_free(SLAB_DOCUMENTS, piece->at, piece->bytes);
  piece->at = NULL;
}

TEST(in_any_order) {
  static struct piece pieces[PIECES];
  struct random random = {.state = 1};
  const uint64_t before = slab_used_bytes();
  for (int i = 0; i < 200000; i++) {
    struct piece *piece = &pieces[random_next(&random) % PIECES];
    if (piece->at != NULL) {
      check_and_free(piece);
      continue;
    }
    piece->bytes = any_size(&random);
    piece->filled = (uint8_t)i;
    piece->at = slab_alloc(SLAB_DOCUMENTS, piece->bytes);
    assert_true((uintptr_t)piece->at % 8 == 0);
    memset(piece->at, piece->filled, piece->bytes);
  }
  for (size_t i = 0; i < PIECES; i++)
    if (pieces[i].at != NULL) check_and_free(&pieces[i]);
  assert_true(slab_used_bytes() == before);
}

TEST(sizes_up_to_the_greatest) {
  for (size_t bytes = 1; bytes <= SLAB_SLOT_BYTES_MAX + 1; bytes++) {
    uint8_t *a = slab_alloc(SLAB_DOCUMENTS, bytes), *b = slab_alloc(SLAB_DOCUMENTS, bytes);
    assert_true(a + bytes <= b || b + bytes <= a);
    a[bytes - 1] = b[bytes - 1] = 1;
    slab_free(SLAB_DOCUMENTS, a, bytes);
    slab_free(SLAB_DOCUMENTS, b, bytes);
  }
}

/* 64 MiB in pieces of a kibibyte, released as they came, but for a few that stay. */
TEST(goes_back) {
  enum { N = 65536, BYTES = 1024, KEPT_EVERY = 4096, PAGES = N / 4 };
  static uint8_t *pieces[N];
  const uint64_t used = slab_used_bytes();
  if (is_watched()) SKIP("sanitizers switch the allocator off");
  const unsigned long before = resident();
  const uint64_t free_before = slab_resident_free_bytes();
  for (size_t i = 0; i < N; i++) memset(pieces[i] = slab_alloc(SLAB_DOCUMENTS, BYTES), 1, BYTES);
  assert_true(slab_used_bytes() - used == (uint64_t)N * BYTES);
  assert_true(resident() + free_before / 4096 >= before + PAGES); /* what was free is used first */
  for (size_t i = 0; i < N; i++)
    if (i % KEPT_EVERY != 0) slab_free(SLAB_DOCUMENTS, pieces[i], BYTES);
  assert_true(resident() < before + PAGES / 8);
  assert_true(slab_resident_free_bytes() < free_before + (uint64_t)N * BYTES / 8);
  for (size_t i = 0; i < N; i += KEPT_EVERY) slab_free(SLAB_DOCUMENTS, pieces[i], BYTES);
  assert_true(slab_used_bytes() == used);
}

/* In a process of its own, since the pace stays. The exit status is the number of turns. */
TEST(goes_back_a_little_in_each_turn) {
  enum { N = 16384, BYTES = 1024 };
  static void *pieces[N];
  int status, turns = 0;
  if (is_watched()) SKIP("sanitizers switch the allocator off");
  const pid_t child = fork();
  if (child == 0) {
    for (size_t i = 0; i < N; i++) pieces[i] = slab_alloc(SLAB_LOG, BYTES);
    const uint64_t free_before = slab_resident_free_bytes();
    slab_release_empty_slabs();
    for (size_t i = 0; i < N; i++) slab_free(SLAB_LOG, pieces[i], BYTES);
    while (slab_release_empty_slabs()) turns++;
    _exit(slab_resident_free_bytes() < free_before + (uint64_t)N * BYTES / 8 ? turns : 0);
  }
  assert_int_equal(waitpid(child, &status, 0), child);
  assert_true(WIFEXITED(status));
  assert_in_range(WEXITSTATUS(status), 2, 4);
}

/* ---- Threads ---- */

static void *allocate(void *argument) {
  (void)argument;
  return slab_alloc(SLAB_LOG, 1);
}

/* The lists have no lock: what two threads did there showed as damage elsewhere, and much later. */
TEST(another_thread_ends_the_process) {
  slab_free(SLAB_LOG, slab_alloc(SLAB_LOG, 1), 1); /* they are this thread's */
  const pid_t child = fork();
  if (child == 0) {
    pthread_t thread;
    signal(SIGABRT, SIG_DFL);
    fclose(stderr);
    if (pthread_create(&thread, NULL, allocate, NULL) == 0) pthread_join(thread, NULL);
    _exit(0);
  }
  int status;
  assert_int_equal(waitpid(child, &status, 0), child);
  assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT);
}

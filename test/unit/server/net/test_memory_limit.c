/* Goal: what a process may use is the lowest limit of its control groups, of either version, in a container
 * too. Method: folders that look like the file systems of control groups. */
#include "net/internal.h"

#include "base/bytes.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "unit.h"

enum { PATH_BYTES = 256 };

static char root[64];

static int begin(void **state) {
  (void)state;
  snprintf(root, sizeof root, "/tmp/coracle-test-memory-XXXXXX");
  return mkdtemp(root) != NULL ? 0 : -1;
}

static int end(void **state) {
  char command[PATH_BYTES];
  (void)state;
  snprintf(command, sizeof command, "rm -r '%s'", root);
  return system(command);
}

/* With the folders on the way to it. */
static void put(const char *name, const char *text) {
  char path[PATH_BYTES];
  snprintf(path, sizeof path, "%s/%s", root, name);
  for (char *at = path + strlen(root); (at = strchr(at + 1, '/')) != NULL;) {
    *at = '\0';
    assert_true(mkdir(path, 0700) == 0 || errno == EEXIST);
    *at = '/';
  }
  FILE *file = fopen(path, "w");
  assert_non_null(file);
  fputs(text, file);
  fclose(file);
}

static uint64_t limit(const char *membership) {
  char path[PATH_BYTES];
  put("membership", membership);
  snprintf(path, sizeof path, "%s/membership", root);
  return memory_groups_read(path, root).limit;
}

static uint64_t left(const char *membership) {
  char path[PATH_BYTES];
  put("membership", membership);
  snprintf(path, sizeof path, "%s/membership", root);
  return memory_groups_read(path, root).left;
}

TEST_WITH(test_no_groups, begin, end) {
  assert_true(memory_groups_read("/nonexistent/cgroup", root).limit == UINT64_MAX);
  assert_true(limit("") == UINT64_MAX);
  assert_true(limit("nonsense\n::\n0:\n") == UINT64_MAX);
  assert_true(limit("0::/gone\n7:memory:/gone\n") == UINT64_MAX);
}

TEST_WITH(test_version_2, begin, end) {
  put("user/a/memory.max", "max\n");
  assert_true(limit("0::/user/a\n") == UINT64_MAX);
  put("user/memory.max", "2000000\n"); /* of the one above it */
  assert_int_equal(limit("0::/user/a\n"), 2000000);
  put("user/a/memory.max", "3000000\n");
  assert_int_equal(limit("0::/user/a\n"), 2000000);
  put("user/a/memory.max", "1000000\n");
  assert_int_equal(limit("0::/user/a\n"), 1000000);
  put("user/ab/memory.max", "5\n"); /* of another */
  assert_int_equal(limit("0::/user/a\n"), 1000000);
}

/* Beyond "high" the kernel slows the process down. */
TEST_WITH(test_the_limit_that_slows_down, begin, end) {
  put("system/db/memory.max", "max\n");
  put("system/db/memory.high", "900000\n");
  assert_int_equal(limit("0::/system/db\n"), 900000);
  put("system/db/memory.max", "800000\n");
  assert_int_equal(limit("0::/system/db\n"), 800000);
  put("system/memory.high", "700000\n"); /* of the slice */
  put("system/memory.stat", "anon 300000\n");
  assert_int_equal(limit("0::/system/db\n"), 700000);
  put("system/db/memory.high", "max\n");
  assert_int_equal(limit("0::/system/db\n"), 700000);
  assert_int_equal(left("0::/system/db\n"), 400000);
}

TEST_WITH(test_version_1, begin, end) {
  put("memory/jobs/b/memory.limit_in_bytes", "9223372036854771712\n");
  assert_int_equal(limit("4:cpu,memory:/jobs/b\n"), 9223372036854771712ull);
  put("memory/jobs/memory.limit_in_bytes", "4096\n");
  assert_int_equal(limit("5:cpu:/\n4:cpu,memory:/jobs/b\n0::/\n"), 4096);
  assert_true(limit("5:cpu:/jobs/b\n4:memoryless:/jobs/b\n") == UINT64_MAX);
}

/* The path is one of the host's; what is seen here as the root is the container's own group. */
TEST_WITH(test_in_a_container, begin, end) {
  put("memory.max", "7777\n");
  assert_int_equal(limit("0::/\n"), 7777);
  assert_int_equal(limit("0::/somewhere/on/the/host\n"), 7777);
  put("memory/memory.limit_in_bytes", "6666\n");
  assert_int_equal(limit("4:memory:/docker/abc\n"), 6666);
}

TEST_WITH(test_version_1_below_a_hidden_group, begin, end) {
  put("memory/memory.limit_in_bytes", "9223372036854771712\n");
  put("memory/memory.stat", "hierarchical_memory_limit 9223372036854771712\ntotal_rss 3000\n");
  assert_true(left("4:memory:/task/container\n") == UINT64_MAX);
  put("memory/memory.stat",
      "hierarchical_memory_limit 8000\nhierarchical_memsw_limit 9000\ntotal_rss 3000\n");
  assert_int_equal(limit("4:memory:/task/container\n"), 8000);
  assert_int_equal(left("4:memory:/task/container\n"), 5000);
}

/* Copies of files are no matter: the kernel drops them when it needs memory. */
TEST_WITH(test_what_is_left, begin, end) {
  assert_true(left("0::/gone\n") == UINT64_MAX);
  put("pod/a/memory.max", "1000000\n");
  put("pod/a/memory.stat", "anon 300000\nfile 650000\nkernel_stack 2000\npagetables 8000\nanon_thp 7\n");
  assert_int_equal(left("0::/pod/a\n"), 690000);
  put("pod/memory.max", "2000000\n"); /* shared with others */
  put("pod/memory.stat", "anon 1900000\nfile 5\n");
  assert_int_equal(left("0::/pod/a\n"), 100000);
  put("pod/memory.stat", "anon 2000001\n");
  assert_int_equal(left("0::/pod/a\n"), 0);
  put("memory/b/memory.limit_in_bytes", "5000\n");
  put("memory/b/memory.stat", "cache 900\nrss 10\ntotal_cache 4000\ntotal_rss 3000\ntotal_rss_huge 2048\n");
  assert_int_equal(left("4:memory:/b\n"), 2000);
  put("memory/b/memory.limit_in_bytes", "9223372036854771712\n"); /* none */
  assert_true(left("4:memory:/b\n") == UINT64_MAX);
}

TEST(test_this_process) {
  const uint64_t physical = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
  assert_in_range(memory_limit_bytes(), 1024 * 1024, physical);
  assert_in_range(memory_left_bytes(), 1, physical);
}

TEST_WITH(test_the_cache_of_zfs, begin, end) {
  char path[PATH_BYTES];
  snprintf(path, sizeof path, "%s/arcstats", root);
  assert_int_equal(memory_zfs_cache_bytes(path), 0);
  put("arcstats", "9 1 0x01 147 39984 5 6\nname    type data\nc       4    9000\nc_min   4    1000\n"
                  "size    4    8000\nhdr_size 4   50\n");
  assert_int_equal(memory_zfs_cache_bytes(path), 7000);
  put("arcstats", "c_min   4    1000\nsize    4    800\n");
  assert_int_equal(memory_zfs_cache_bytes(path), 0);
}

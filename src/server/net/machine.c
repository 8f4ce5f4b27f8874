/* The limits of this process on its machine, its use of memory, files and processor time, and the messages to
 * its service manager. */
#include "net/internal.h"

#include "base/memory.h"
#include "base/slab.h"

#include <dirent.h>
#include <inttypes.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

/* ---- Memory: limits ---- */

enum { GROUP_LINE_BYTES_MAX = 4096, NUMBER_BYTES_MAX = 32, STAT_LINE_BYTES_MAX = 128 };

/* Adds up the lines with one of those names; the names end with a NULL. A line is "name number", and perhaps
 * a unit. */
static uint64_t sum_of(const char *path, const char *const *names) {
  char line[STAT_LINE_BYTES_MAX];
  uint64_t sum = 0;
  FILE *file = fopen(path, "re");
  if (file == NULL) return 0;
  while (fgets(line, sizeof line, file) != NULL) {
    const size_t n = strcspn(line, " \t");
    for (const char *const *name = names; *name != NULL; name++)
      if (slice_equal((struct slice){line, n}, slice_of(*name))) sum += strtoull(line + n, NULL, 10);
  }
  fclose(file);
  return sum;
}

/* Reads a file that has a limit in it; UINT64_MAX: it says "max", or there is none. */
static uint64_t read_limit(const char *folder, const char *name) {
  struct bytes path = {0};
  char text[NUMBER_BYTES_MAX] = "";
  uint64_t limit;
  bytes_printf(&path, "%s/%s", folder, name);
  FILE *file = fopen(bytes_text(&path), "re");
  bytes_close(&path);
  if (file == NULL) return UINT64_MAX;
  if (fgets(text, sizeof text, file) != NULL) text[strcspn(text, "\n")] = '\0';
  fclose(file);
  return slice_to_u64(slice_of(text), &limit) ? limit : UINT64_MAX;
}

/* Reads the limit of one group, and how much of it is left. Beyond memory.high (MemoryHigh= of systemd) the
 * kernel ends no process, but slows it down until its heartbeats are late. */
static void read_group(struct memory_groups *groups, const char *folder, bool unified) {
  /* Memory that the kernel cannot take back from a group when it needs some. The rest is mostly copies of
   * files. */
  static const char *const kept_in_version_1[] = {"total_rss", "total_shmem", NULL};
  static const char *const kept_in_version_2[] = {
      "anon", "shmem", "kernel_stack", "pagetables", "slab_unreclaimable", "sock", NULL};
  static const char *const inherited[] = {"hierarchical_memory_limit", NULL};
  struct bytes path = {0};
  uint64_t limit = read_limit(folder, unified ? "memory.max" : "memory.limit_in_bytes");
  bytes_printf(&path, "%s/memory.stat", folder);
  /* A container cannot see the groups above its own, but version 1 reports their lowest limit. */
  const uint64_t other = unified ? read_limit(folder, "memory.high") : sum_of(bytes_text(&path), inherited);
  if (unified || other > 0) limit = smaller_of(limit, other);
  if (limit < groups->limit) groups->limit = limit;
  const bool is_limited = limit < INT64_MAX / 2; /* version 1 has a great number for "none" */
  const uint64_t used =
      is_limited ? sum_of(bytes_text(&path), unified ? kept_in_version_2 : kept_in_version_1) : 0;
  bytes_close(&path);
  if (!is_limited) return;
  const uint64_t left = limit > used ? limit - used : 0;
  if (left < groups->left) groups->left = left;
}

struct memory_groups memory_groups_read(const char *membership, const char *root) {
  struct memory_groups groups = {.limit = UINT64_MAX, .left = UINT64_MAX};
  char line[GROUP_LINE_BYTES_MAX];
  FILE *file = fopen(membership, "re");
  if (file == NULL) return groups;
  /* A line is "0::/path" for version 2, and "7:memory,cpu:/path" for version 1. */
  while (fgets(line, sizeof line, file) != NULL) {
    char *controllers = strchr(line, ':');
    char *group = controllers != NULL ? strchr(++controllers, ':') : NULL;
    if (group == NULL) continue;
    *group++ = '\0';
    group[strcspn(group, "\n")] = '\0';
    const bool unified = controllers[0] == '\0';
    bool has_memory = unified;
    for (char *rest = controllers, *name; (name = strsep(&rest, ",")) != NULL;)
      has_memory = has_memory || strcmp(name, "memory") == 0;
    if (!has_memory) continue;

    /* A group has at most as much as the groups above it. Inside a container the path may be one of the
     * host's that cannot be seen from here; then the process's own group is mounted as the root. */
    for (char *last = group; last != NULL;) {
      struct bytes folder = {0};
      bytes_printf(&folder, "%s%s%s", root, unified ? "" : "/memory", group);
      read_group(&groups, bytes_text(&folder), unified);
      bytes_close(&folder);
      last = strrchr(group, '/');
      if (last != NULL) *last = '\0';
    }
  }
  fclose(file);
  return groups;
}

/* Lowers both numbers to the limits of the process itself: LimitAS= and LimitDATA= of systemd, ulimit -v and
 * -d. They count what is mapped, used or not. Beyond them an allocation fails. */
static struct memory_groups with_own_limits(struct memory_groups groups) {
  /* A node may map this much before it sees that memory is low. The thresholds of a small limit leave less.
   */
  enum { RESERVE_BYTES = 2 * 1024 * 1024 };
  static const struct {
    int resource;
    const char *used[2];
  } kinds[] = {{RLIMIT_AS, {"VmSize:", NULL}}, {RLIMIT_DATA, {"VmData:", NULL}}};
  for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
    struct rlimit limit;
    if (getrlimit(kinds[i].resource, &limit) != 0 || limit.rlim_cur == RLIM_INFINITY) continue;
    const uint64_t mapped = 1024 * sum_of("/proc/self/status", kinds[i].used);
    const uint64_t used = mapped - smaller_of(mapped, slab_bytes_released_to_os()) + RESERVE_BYTES;
    const uint64_t left = limit.rlim_cur > used ? limit.rlim_cur - used : 0;
    if (limit.rlim_cur < groups.limit) groups.limit = limit.rlim_cur;
    if (left < groups.left) groups.left = left;
  }
  return groups;
}

uint64_t memory_zfs_cache_bytes(const char *arcstats) {
  char line[STAT_LINE_BYTES_MAX];
  uint64_t size = 0, least = 0;
  FILE *file = fopen(arcstats, "re");
  if (file == NULL) return 0;
  /* A line is "name type number". */
  while (fgets(line, sizeof line, file) != NULL) {
    const struct slice name = {line, strcspn(line, " ")};
    const char *number = strrchr(line, ' ');
    if (number != NULL && slice_is(name, "size")) size = strtoull(number, NULL, 10);
    if (number != NULL && slice_is(name, "c_min")) least = strtoull(number, NULL, 10);
  }
  fclose(file);
  return size - smaller_of(size, least);
}

/* Reads the lowest limit of this process, and how much memory it has left. */
static struct memory_groups read_memory(void) {
  static const char *const available[] = {"MemAvailable:", NULL};
  const uint64_t physical = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
  uint64_t host = 1024 * sum_of("/proc/meminfo", available);
  if (host == 0) /* an old kernel does not say */
    host = physical;
  else
    host += memory_zfs_cache_bytes("/proc/spl/kstat/zfs/arcstats");
  const struct memory_groups own = with_own_limits(memory_groups_read("/proc/self/cgroup", "/sys/fs/cgroup"));
  return (struct memory_groups){.limit = smaller_of(own.limit, physical), .left = smaller_of(own.left, host)};
}

uint64_t memory_limit_bytes(void) {
  return read_memory().limit;
}

uint64_t memory_left_bytes(void) {
  return read_memory().left;
}

uint64_t memory_default_data_bytes(uint64_t limit_bytes) {
  /* A quarter of the memory is for everything beside the documents: indexes, the log, connections. */
  return limit_bytes / 4 * 3;
}

/* ---- Memory: watching it ---- */

enum {
  /* Between two looks at the size of the process: the less memory is left, the sooner it may be used up. */
  CHECK_MS_MIN = 5,
  CHECK_MS_MAX = 100,
  GROWTH_BYTES_PER_MS = 4 * 1024 * 1024, /* no process grows faster */
  LOOK_MS = 500,                         /* between two looks at the memory that is left ... */
  GROWTH_SHARE = 256,                    /* ... unless the process has grown by this part of its maximum */
  /* Counting malloc's free pieces may take a nanosecond, or 20 ms. */
  HEAP_SHARE = 50,                   /* one part of the time in so many may go to that */
  ROUTINE_TRIM_MS = 15000,           /* between two trims while memory is not low */
  CODE_BYTES = 2 * 1024 * 1024,      /* of the process, beside heap and documents */
  TRIM_BYTES_MIN = 4 * 1024 * 1024,  /* worth giving back to the system ... */
  TRIM_BYTES_MAX = 64 * 1024 * 1024, /* ... and more would take too long at a time */
};

/* Counts the bytes that malloc has and nobody uses, if little else is left. If very little is left, they go
 * back to the system, which may take long: documents and log lie elsewhere, and cannot use them otherwise.
 * Now and then they also go back without need, since one used block keeps malloc's heap from shrinking. */
static void look_at_heap(struct memory_watch *w, uint64_t left, uint64_t now_ms) {
  const uint64_t max = w->own_bytes + left, begun_ns = uv_hrtime();
  const bool is_routine = now_ms >= w->routine_trim_ms;
  /* The shares of the maximum in this function are rough estimates. */
  const bool has_plenty = left > max / 2;
  if (has_plenty) w->heap_free = 0;
  if ((has_plenty && !is_routine) || now_ms < w->heap_next_ms) return;
  if (is_routine) w->routine_trim_ms = now_ms + ROUTINE_TRIM_MS;
#ifdef __GLIBC__
  /* Pages that were given back are free to malloc as well. So this counts the resident bytes that nobody
   * uses. */
  const struct mallinfo2 heap = mallinfo2();
  const uint64_t used =
      heap.uordblks + heap.hblkhd + slab_used_bytes() + slab_resident_free_bytes() + CODE_BYTES;
  w->heap_free = w->own_bytes > used ? w->own_bytes - used : 0;
  uint64_t trim_from = max / 32;
  if (trim_from < TRIM_BYTES_MIN) trim_from = TRIM_BYTES_MIN;
  if (trim_from > TRIM_BYTES_MAX) trim_from = TRIM_BYTES_MAX;
  const bool is_worth_trimming = w->heap_free > TRIM_BYTES_MIN + w->own_bytes / 16;
  const bool needs_trim = left < max / 8 && w->heap_free > trim_from;
  if (needs_trim || (is_routine && is_worth_trimming)) {
    malloc_trim(0);
    w->looked_ms = 0; /* look at the result in the next turn */
  }
#else
  w->heap_free = 0;
#endif
  w->heap_next_ms = now_ms + HEAP_SHARE * (uv_hrtime() - begun_ns) / 1000000;
}

uint64_t memory_usable_bytes(uint64_t max_bytes, uint64_t left_bytes, uint64_t released_bytes) {
  /* Released memory is used again first, but its pieces may be too small for a large buffer. Clients may take
   * half of the result beyond a sixteenth of the maximum, and that much has to be there in one piece. */
  return left_bytes + smaller_of(released_bytes, left_bytes - smaller_of(left_bytes, max_bytes / 16));
}

bool memory_watch_look(struct memory_watch *w, uint64_t now_ms) {
  uint64_t check_ms = w->left_bytes / GROWTH_BYTES_PER_MS;
  if (check_ms < CHECK_MS_MIN) check_ms = CHECK_MS_MIN;
  if (check_ms > CHECK_MS_MAX) check_ms = CHECK_MS_MAX;
  if (w->checked_ms != 0 && now_ms < w->checked_ms + check_ms) return false;
  w->checked_ms = now_ms;
  memory_detect_new_limit();

  const uint64_t page_bytes = (uint64_t)sysconf(_SC_PAGESIZE);
  unsigned long long size, resident, shared;
  uint64_t own = 0; /* without caches and memory shared with files; 0: the system does not say */
  FILE *file = fopen("/proc/self/statm", "re");
  if (file != NULL) {
    if (fscanf(file, "%llu %llu %llu", &size, &resident, &shared) == 3 && resident >= shared) {
      w->virtual_bytes = size * page_bytes;
      w->resident_bytes = resident * page_bytes;
      own = (resident - shared) * page_bytes;
      own -= smaller_of(own, memory_cache_bytes());
    }
    fclose(file);
  }
  uint64_t change = own > w->own_bytes ? own - w->own_bytes : w->own_bytes - own;
  /* The limits of the process itself count memory that is mapped and not used yet. */
  if (w->virtual_bytes > w->mapped_bytes + change) change = w->virtual_bytes - w->mapped_bytes;
  /* Reading the limits takes several files, so it waits unless the size of the process has changed much. */
  if (w->looked_ms != 0 && now_ms < w->looked_ms + LOOK_MS && change < w->max_bytes / GROWTH_SHARE)
    return false;

  const struct memory_groups memory = read_memory();
  const uint64_t left = memory.left + memory_cache_bytes();
  w->limit_bytes = memory.limit;
  w->looked_ms = now_ms;
  w->own_bytes = own;
  w->mapped_bytes = w->virtual_bytes;
  look_at_heap(w, left, now_ms);
  w->max_bytes = own + left;
  /* A slab's free space fits only objects of one size. Three quarters is a rough estimate of the usable
   * part. */
  w->left_bytes = memory_usable_bytes(w->max_bytes, left, w->heap_free + slab_resident_free_bytes() / 4 * 3);
  return true;
}

/* ---- Processor time and open files ---- */

enum {
  MEASURE_US = 1000 * 1000,
  FILES_SHARE = 1000, /* one part of the time in so many may go to counting files */
};

bool process_watch_look(struct process_watch *w, struct measures *measures) {
  static const char files[] = "/proc/self/fd";
  struct rusage usage;
  struct rlimit limit;
  struct stat about;
  if (measures->now_us < w->next_us) return false;
  w->next_us = measures->now_us + MEASURE_US;
  if (getrusage(RUSAGE_SELF, &usage) == 0)
    measures->cpu_us = (uint64_t)(usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) * 1000000 +
                       (uint64_t)(usage.ru_utime.tv_usec + usage.ru_stime.tv_usec);
  if (measures->now_us < w->files_next_us) return true;

  /* Since Linux 6.2 the size of this folder is the number of files. Before, it is 0, and they are counted:
   * with ".", ".." and the descriptor that this takes. */
  const uint64_t begun_ns = uv_hrtime();
  uint64_t files_n = stat(files, &about) == 0 ? (uint64_t)about.st_size : 0;
  DIR *folder = files_n == 0 ? opendir(files) : NULL;
  if (folder != NULL) {
    while (readdir(folder) != NULL) files_n++;
    closedir(folder);
    files_n = files_n > 3 ? files_n - 3 : 0;
  }
  measures->open_files = files_n;
  w->files_next_us = measures->now_us + FILES_SHARE * (uv_hrtime() - begun_ns) / 1000;
  if (getrlimit(RLIMIT_NOFILE, &limit) == 0) measures->open_files_max = limit.rlim_cur;
  return true;
}

uint64_t descriptors_provide(struct log *log, uint64_t connections_max) {
  /* Clients leave so many descriptors free, beside those that are open at the start. At most 64 connections
   * are beyond the places for clients. A follower passes on 64 imports at a time, and a leader has 78 streams
   * for those of all followers. The rest is for the disk and for the other streams between nodes. */
  enum { SPARE = 176 };
  struct rlimit limit;

  /* A new descriptor has the lowest number that is free, so that many are open. Some may be left from the
   * process that has started this one. */
  const int next = dup(STDERR_FILENO);
  if (next >= 0) close(next);
  const uint64_t open = next >= 0 ? (uint64_t)next : 0, wanted = open + connections_max + SPARE;

  /* The soft limit is often 1024, below the default of connections; the hard one is far above. */
  uint64_t allowed = wanted;
  if (getrlimit(RLIMIT_NOFILE, &limit) == 0) {
    allowed = limit.rlim_cur;
    const struct rlimit raised = {.rlim_cur = limit.rlim_max < wanted ? limit.rlim_max : wanted,
                                  .rlim_max = limit.rlim_max};
    if (allowed < wanted && setrlimit(RLIMIT_NOFILE, &raised) == 0) allowed = raised.rlim_cur;
  }

  const uint64_t unused = allowed > open ? allowed - open : 0;
  /* Clients get half of few descriptors. */
  uint64_t places = unused < 2 * SPARE ? unused / 2 : unused - SPARE;
  if (places == 0) places = 1;
  if (places >= connections_max) return connections_max;
  log_printf(log, NODE_LOG_WARN,
             "open files are limited to %" PRIu64 ", which allows only %" PRIu64
             " connections instead of %" PRIu64 " (--max-connections). Raise the limit to %" PRIu64
             ": ulimit -n, or LimitNOFILE= in a systemd unit",
             allowed, places, connections_max, wanted);
  return places;
}

/* ---- The service manager ---- */

enum { NEWS_MS = 1000 };

struct service {
  uv_timer_t timer;
  struct bytes text;         /* the last STATUS */
  uint64_t watchdog_ms;      /* how often the manager wants to hear of this node; 0: never */
  uint64_t next_watchdog_ms; /* when it wants to hear again */
};

bool service_notify(const char *fields) {
  struct sockaddr_un manager = {.sun_family = AF_UNIX};
  const char *name = getenv("NOTIFY_SOCKET");
  const size_t n = name != NULL ? strlen(name) : 0;
  if (n < 2 || n >= sizeof manager.sun_path || (name[0] != '/' && name[0] != '@')) return false;
  memcpy(manager.sun_path, name, n);
  if (name[0] == '@') manager.sun_path[0] = '\0'; /* a name of Linux's own, and no path */
  const int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (fd < 0) return true;
  /* Nothing depends on whether it arrives: the manager has its own deadlines. */
  (void)sendto(fd, fields, strlen(fields), MSG_DONTWAIT | MSG_NOSIGNAL, (const struct sockaddr *)&manager,
               (socklen_t)(offsetof(struct sockaddr_un, sun_path) + n));
  close(fd);
  return true;
}

/* Sends the node's status if it has changed, and a sign of life if one is due. */
static void on_news_due(uv_timer_t *timer) {
  struct shell *shell = timer->data;
  struct service *service = shell->service;
  struct bytes text = {0};
  const uint64_t now_ms = shell_now_ms();
  if (shell->exiting) return;
  bytes_append_string(&text, "STATUS=");
  node_summary(shell->node, &text);
  for (size_t i = 0; i < text.n; i++)
    if (text.data[i] < ' ') text.data[i] = '?'; /* a line end would begin another field */
  if (slice_equal(slice_of_bytes(&text), slice_of_bytes(&service->text))) {
    text.n = 0;
  } else {
    service->text.n = 0;
    bytes_append(&service->text, text.data, text.n);
  }
  if (service->watchdog_ms > 0 && now_ms >= service->next_watchdog_ms) {
    bytes_append_string(&text, text.n > 0 ? "\nWATCHDOG=1" : "WATCHDOG=1");
    service->next_watchdog_ms = now_ms + service->watchdog_ms;
  }
  /* The manager would kill a stopping node in the middle of its repair. */
  if (shell->stopping && shell->needs_repair)
    bytes_printf(&text, "%sEXTEND_TIMEOUT_USEC=60000000", text.n > 0 ? "\n" : "");
  if (text.n > 0) service_notify(bytes_text(&text));
  bytes_close(&text);
}

void service_ready(struct shell *shell) {
  const char *usec = getenv("WATCHDOG_USEC"), *pid = getenv("WATCHDOG_PID");
  uint64_t for_pid, limit_usec;
  if (shell->service != NULL || !service_notify("READY=1")) return;
  struct service *service = memory_zalloc(sizeof *service);
  shell->service = service;
  /* Half of the time after which the manager would take this process for stuck, if it watches this
   * process. */
  if (usec != NULL && slice_to_u64(slice_of(usec), &limit_usec) &&
      (pid == NULL || (slice_to_u64(slice_of(pid), &for_pid) && for_pid == (uint64_t)getpid())))
    service->watchdog_ms = limit_usec / 2000;
  uv_timer_init(&shell->loop, &service->timer);
  service->timer.data = shell;
  const uint64_t every_ms =
      service->watchdog_ms > 0 && service->watchdog_ms < NEWS_MS ? service->watchdog_ms : NEWS_MS;
  uv_timer_start(&service->timer, on_news_due, 0, every_ms);
}

static void on_closed(uv_handle_t *timer) {
  struct shell *shell = timer->data;
  bytes_close(&shell->service->text);
  free(shell->service);
  shell->service = NULL;
}

void service_close(struct shell *shell) {
  if (shell->service != NULL) uv_close((uv_handle_t *)&shell->service->timer, on_closed);
}

#include "cmd/lock/family.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

struct relative {
  pid_t pid, parent, group, session;
  bool is_member;
};

/* Reads the file `stat` of a folder in /proc. It begins with "PID (NAME) STATE PARENT GROUP SESSION". */
static bool read_process(int proc, const char *folder, struct relative *process) {
  char path[64], text[256];
  snprintf(path, sizeof path, "%.20s/stat", folder);
  const int fd = openat(proc, path, O_RDONLY | O_CLOEXEC);
  if (fd < 0) return false;
  const ssize_t n = read(fd, text, sizeof text - 1);
  close(fd);
  text[n > 0 ? n : 0] = '\0';
  char *at = strrchr(text, ')'); /* the name may contain any character */
  if (at == NULL || strlen(at) < strlen(") S ")) return false;
  *process = (struct relative){.pid = (pid_t)strtol(text, NULL, 10)};
  process->parent = (pid_t)strtol(at + strlen(") S "), &at, 10);
  process->group = (pid_t)strtol(at, &at, 10);
  process->session = (pid_t)strtol(at, &at, 10);
  return true;
}

/* Appends a struct relative for each process of the host. */
static void list_processes(struct bytes *out) {
  struct relative process;
  DIR *proc = opendir("/proc");
  if (proc == NULL) return;
  /* The /proc of another PID namespace has ids that mean other processes here. */
  if (read_process(dirfd(proc), "self", &process) && process.pid == getpid() && process.parent == getppid()) {
    for (const struct dirent *entry; (entry = readdir(proc)) != NULL;)
      if (entry->d_name[0] >= '1' && entry->d_name[0] <= '9' &&
          read_process(dirfd(proc), entry->d_name, &process))
        bytes_append(out, &process, sizeof process);
  }
  closedir(proc);
}

static int compare_pids(const void *a, const void *b) {
  return ((const struct relative *)a)->pid - ((const struct relative *)b)->pid;
}

static bool is_daemon(const struct family *family, const struct relative *process) {
  for (size_t at = 0; at < family->daemons.n; at += sizeof(pid_t))
    if (memcmp(family->daemons.data + at, &process->session, sizeof(pid_t)) == 0) return true;
  return false;
}

bool family_signal_strays(struct family *family, int number) {
  const pid_t self = getpid(), session = getsid(0);
  struct bytes list = {0};
  bool has_strays = false;
  /* Most commands leave no process behind, and then /proc need not be read. */
  if (waitid(P_ALL, 0, &(siginfo_t){0}, WEXITED | WNOHANG | WNOWAIT) == 0) list_processes(&list);
  struct relative *all = (void *)list.data;
  const size_t n = list.n / sizeof *all;
  if (n > 0) qsort(all, n, sizeof *all, compare_pids);

  for (size_t i = 0; i < n && !family->knows_daemons; i++)
    if (all[i].parent == self && all[i].session != session && all[i].pid != family->group)
      bytes_append(&family->daemons, &all[i].session, sizeof(pid_t));
  family->knows_daemons = true;

  /* Ids wrap around, so a child may precede its parent, and is then found in a later pass. */
  for (bool has_grown = true; has_grown;) {
    has_grown = false;
    for (size_t i = 0; i < n; i++) {
      const struct relative key = {.pid = all[i].parent},
                            *parent = bsearch(&key, all, n, sizeof *all, compare_pids);
      const bool is_descendant = all[i].parent == self || (parent != NULL && parent->is_member);
      if (all[i].is_member || !is_descendant || is_daemon(family, &all[i])) continue;
      all[i].is_member = has_grown = true;
      if (all[i].group == family->group) continue;
      has_strays = true;
      kill(all[i].pid, number);
    }
  }
  bytes_close(&list);
  return has_strays;
}

bool family_signal_group(const struct family *family, int number) {
  return kill(-family->group, number) == 0 || errno != ESRCH;
}

bool family_signal(struct family *family, int number) {
  const bool has_strays = family_signal_strays(family, number);
  return family_signal_group(family, number) || has_strays;
}

void family_close(struct family *family) {
  bytes_close(&family->daemons);
}

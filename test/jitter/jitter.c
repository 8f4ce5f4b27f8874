/* Linked into the program by the preset "jitter". These functions replace the C library's, and make the node
 * start late, wait for its disk and lose the processor, each at random. A test that only wins a race on a
 * quiet machine then fails in a few runs, not in one of a hundred. No pause comes near an election timeout.
 */

#include <errno.h>
#include <stdint.h>
#include <sys/epoll.h>
#include <sys/random.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

/* Once in `one_in` calls, sleeps for up to `longest_ms`. */
static void hesitate(uint32_t one_in, uint32_t longest_ms) {
  const int error = errno;
  uint32_t drawn[2];
  if (getrandom(drawn, sizeof drawn, 0) == sizeof drawn && drawn[0] % one_in == 0)
    nanosleep(&(struct timespec){.tv_nsec = 1000L * (drawn[1] % (1000 * longest_ms))}, NULL);
  errno = error;
}

__attribute__((constructor)) static void start_late(void) {
  hesitate(3, 150);
}

int fsync(int fd) {
  hesitate(2, 80);
  return (int)syscall(SYS_fsync, fd);
}

/* Every write waits for this one, so most calls are quick. */
int fdatasync(int fildes) {
  hesitate(10, 60);
  return (int)syscall(SYS_fdatasync, fildes);
}

int unlinkat(int fd, const char *name, int flag) {
  hesitate(2, 80);
  return (int)syscall(SYS_unlinkat, fd, name, flag);
}

/* libuv calls this in each turn of the loop. */
int epoll_wait(int epfd, struct epoll_event *events, int maxevents, int timeout) {
  const int ready = epoll_pwait(epfd, events, maxevents, timeout, NULL);
  hesitate(50, 40);
  return ready;
}

/* Time for commands that wait. */
#ifndef CORACLE_TERMINAL_CLOCK_H
#define CORACLE_TERMINAL_CLOCK_H

#include <stdbool.h>
#include <stdint.h>
#include <time.h>

/* Monotonic. */
static inline uint64_t clock_now_us(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
}

static inline uint64_t clock_now_ms(void) {
  return clock_now_us() / 1000;
}

/* Returns the wall clock, since 1970. */
static inline uint64_t clock_wall_ms(void) {
  struct timespec now;
  clock_gettime(CLOCK_REALTIME, &now);
  return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

/* A signal may end it early. */
static inline void clock_pause_ms(long ms) {
  const struct timespec pause = {.tv_sec = ms / 1000, .tv_nsec = ms % 1000 * 1000000};
  nanosleep(&pause, NULL);
}

/* A healthy process on a busy machine can miss a fixed deadline, so tests multiply those by this variable. */
#define CLOCK_FACTOR_VARIABLE "CORACLE_DEADLINE_FACTOR"

/* Reads the variable, before any thread starts. Returns false, after an error message, if it is invalid. */
bool clock_read_deadline_factor(void);
/* Returns `ms` times the factor. Use it for a fixed deadline whose miss changes the result. A pause, an
 * attempt that is repeated, and a time that the user has chosen are not stretched. */
int clock_stretch_ms(int ms);

#endif

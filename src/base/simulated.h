/* The simulator needs two things inside the code that it tests: constants to draw, and marks on rare paths.
 * The linker gathers both in sections of their own, which only test/sim/ reads. */
#ifndef CORACLE_BASE_SIMULATED_H
#define CORACLE_BASE_SIMULATED_H

#include <stdint.h>

#define IN_SECTION(name) __attribute__((used, section(name), aligned(8)))

struct tunable {
  const char *name;
  uint32_t *variable;
  uint32_t usual, least, most;
};

/* Defines a size or a cost that no answer may depend on. In the program it is always `usual`. The simulator
 * draws it from `least` to `most` before a run, so that small tables take the paths of large ones.
 * It may stand in a header, since all definitions of one name get the same value. */
#define TUNABLE(name, usual, least, most)                                                                    \
  static uint32_t name = (usual);                                                                            \
  IN_SECTION("coracle_tunables")                                                                             \
  static const struct tunable tunable_##name = {#name, &(name), (usual), (least), (most)}

struct rare_path {
  const char *file, *what;
  uint64_t passes;
};

/* Marks a path that the simulator must reach; its test fails if no seed does. A mark compiles to nothing,
 * except in coracle-sim-marks. The condition must have no side effects. */
#ifdef CORACLE_MARKS
#define RARE_IF(condition, what)                                                                             \
  do {                                                                                                       \
    IN_SECTION("coracle_rare_paths") static struct rare_path rare_path = {__FILE__, (what), 0};              \
    if (condition) rare_path.passes++;                                                                       \
  } while (0)
#else
#define RARE_IF(condition, what) ((void)sizeof(!(condition)))
#endif
#define RARE(what) RARE_IF(1, what)

#endif

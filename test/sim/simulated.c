/* The simulator's side of base/simulated.h: it draws the constants, and reports the marks. */
#include "sim.h"

#include "base/memory.h"
#include "base/simulated.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/mman.h>

/* The linker defines these. Only coracle-sim-marks has the second section. */
extern const struct tunable __start_coracle_tunables[], __stop_coracle_tunables[];
__attribute__((weak)) extern struct rare_path __start_coracle_rare_paths[], __stop_coracle_rare_paths[];

/* ---- Constants ---- */

/* The name decides the dice, so a new constant changes no other. Small values are the more likely. */
static uint32_t draw_value(const struct tunable *t, uint64_t seed) {
  struct random random = {.state = hash_bytes(seed, t->name, strlen(t->name))};
  const uint64_t span = (uint64_t)t->most - t->least + 1;
  if (random_below(&random, 4) == 0) return t->usual;
  const uint64_t halvings = random_below(&random, (uint64_t)(64 - __builtin_clzll(span)));
  return t->least + (uint32_t)random_below(&random, span >> halvings);
}

void constants_set(const struct plan *plan) {
  for (const struct tunable *t = __start_coracle_tunables; t < __stop_coracle_tunables; t++)
    *t->variable = plan->draws_constants ? draw_value(t, plan->seed) : t->usual;
}

void constants_print(struct bytes *out) {
  for (const struct tunable *t = __start_coracle_tunables; t < __stop_coracle_tunables; t++) {
    const struct tunable *first = __start_coracle_tunables;
    while (strcmp(first->name, t->name) != 0) first++;
    if (first == t && *t->variable != t->usual)
      bytes_printf(out, "  %s is %" PRIu32 ", not %" PRIu32 "\n", t->name, *t->variable, t->usual);
  }
}

/* ---- Marks ---- */

static _Atomic uint64_t *seeds_of_marks; /* how many have reached each mark; all jobs share it */

static size_t count_marks(void) {
  return (size_t)(__stop_coracle_rare_paths - __start_coracle_rare_paths);
}

void marks_begin(void) {
  seeds_of_marks = mmap(NULL, (count_marks() + 1) * sizeof *seeds_of_marks, PROT_READ | PROT_WRITE,
                        MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  if (seeds_of_marks == MAP_FAILED) memory_exhausted();
}

void marks_end_seed(void) {
  for (size_t i = 0; i < count_marks(); i++) {
    seeds_of_marks[i] += __start_coracle_rare_paths[i].passes > 0;
    __start_coracle_rare_paths[i].passes = 0;
  }
}

bool marks_report(void) {
  size_t missed = 0;
  for (size_t i = 0; i < count_marks(); i++) {
    const struct rare_path *path = &__start_coracle_rare_paths[i];
    const uint64_t seeds = seeds_of_marks[i];
    printf("%s%5" PRIu64 " seeds: %s: %s\n", seeds == 0 ? "MISSED" : "      ", seeds,
           strrchr(path->file, '/') + 1, path->what);
    missed += seeds == 0;
  }
  if (missed > 0)
    printf(
        "No seed has reached %zu of %zu marked paths. Make a workload in test/sim/ reach them more often.\n",
        missed, count_marks());
  return missed == 0;
}

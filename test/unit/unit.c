/* Runs the groups of tests that it is given by name, or all: unit_MODULE [GROUP...]. GROUPS(X) names them. */
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#include "groups.h" /* made by CMake */

#define X(name) int unit_##name(void);
GROUPS(X)
#undef X

static const struct {
  const char *name;
  int (*run)(void);
} groups[] = {
#define X(name) {#name, unit_##name},
    GROUPS(X)
#undef X
};

static bool is_wanted(const char *name, int argc, char **argv) {
  for (int i = 1; i < argc; i++)
    if (strcmp(argv[i], name) == 0) return true;
  return argc == 1;
}

int main(int argc, char **argv) {
  int failed = 0, ran = 0;
  for (size_t i = 0; i < sizeof groups / sizeof *groups; i++) {
    if (!is_wanted(groups[i].name, argc, argv)) continue;
    ran++;
    if (groups[i].run() != 0) failed++;
  }
  if (ran == 0) fprintf(stderr, "there is no such group of tests\n");
  return failed > 0 || ran == 0;
}

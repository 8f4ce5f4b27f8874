/* Runs the groups of tests that it is given by name, or all: unit_MODULE [GROUP...]. */
#include "unit.h"

#include <assert.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { TESTS_MAX = 2048, GROUP_BYTES_MAX = 64 };

static struct registration {
  char group[GROUP_BYTES_MAX];
  int line;
  struct CMUnitTest test;
} registered[TESTS_MAX];
static size_t registered_n;

void unit_register(const char *file, int line, struct CMUnitTest test) {
  const char *group = strrchr(file, '/') + strlen("/test_");
  assert(registered_n < TESTS_MAX);
  struct registration *added = &registered[registered_n++];
  *added = (struct registration){.line = line, .test = test};
  snprintf(added->group, sizeof added->group, "%.*s", (int)strcspn(group, "."), group);
}

static int compare(const void *first, const void *second) {
  const struct registration *a = first, *b = second;
  const int order = strcmp(a->group, b->group);
  return order != 0 ? order : a->line - b->line;
}

static bool is_wanted(const char *group, int argc, char **argv) {
  for (int i = 1; i < argc; i++)
    if (strcmp(argv[i], group) == 0) return true;
  return argc == 1;
}

int main(int argc, char **argv) {
  static struct CMUnitTest tests[TESTS_MAX];
  int failed = 0, ran = 0;
  qsort(registered, registered_n, sizeof *registered, compare);
  for (size_t i = 0; i < registered_n;) {
    const char *group = registered[i].group;
    size_t n = 0;
    while (i < registered_n && strcmp(registered[i].group, group) == 0) tests[n++] = registered[i++].test;
    if (!is_wanted(group, argc, argv)) continue;
    ran++;
    if (_cmocka_run_group_tests(group, tests, n, NULL, NULL) != 0) failed++;
  }
  if (ran == 0) fprintf(stderr, "there is no such group of tests\n");
  return failed > 0 || ran == 0;
}

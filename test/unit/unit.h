/* Tests with cmocka. A file test_GROUP.c is a group, and all groups of a module are one program. A test
 * registers itself, and the tests of a group run in the order of their lines:
 *
 *     TEST(a_number_is_parsed) {
 *       assert_true(...);
 *     } */
#ifndef TEST_UNIT_H
#define TEST_UNIT_H

/* cmocka.h needs these before it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

void unit_register(const char *file, int line, struct CMUnitTest);

/* A test with cmocka's fixtures: `set_up` runs before it, and `tear_down` after it. All three get `state`. */
#define TEST_WITH(name, set_up, tear_down)                                                                   \
  static void name(void **state);                                                                            \
  __attribute__((constructor)) static void register_##name(void) {                                           \
    unit_register(__FILE__, __LINE__,                                                                        \
                  (struct CMUnitTest)cmocka_unit_test_setup_teardown(name, set_up, tear_down));              \
  }                                                                                                          \
  static void name(__attribute__((unused)) void **state)
#define TEST(name) TEST_WITH(name, NULL, NULL)

/* The address sanitizer makes a run several times slower, and later seeds reach few new lines. */
#ifdef __SANITIZE_ADDRESS__
#define SEEDS_TO_RUN(n) (((n) + 3) / 4)
#else
#define SEEDS_TO_RUN(n) (n)
#endif

/* Skips a case, with a line that test/skipped.py reports. */
#define SKIP(reason)                                                                                         \
  do {                                                                                                       \
    print_message("SKIPPED [1] %s\n", reason);                                                               \
    skip();                                                                                                  \
  } while (0)

#endif

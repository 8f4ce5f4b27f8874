/* Tests with cmocka: a file of a module's folder is a group, and all groups of a module are one program.
 *
 *     UNIT(accept) {
 *       const struct CMUnitTest tests[] = {...};
 *       return cmocka_run_group_tests(tests, NULL, NULL);
 *     } */
#ifndef TEST_UNIT_H
#define TEST_UNIT_H

/* The function that runs the group of that name; its file is test_NAME.c. */
#define UNIT(name)                                                                                           \
  int unit_##name(void);                                                                                     \
  int unit_##name(void)

/* Skips a case, with a line that test/skipped.py reports. */
#define SKIP(reason)                                                                                         \
  do {                                                                                                       \
    print_message("SKIPPED [1] %s\n", reason);                                                               \
    skip();                                                                                                  \
  } while (0)

#endif

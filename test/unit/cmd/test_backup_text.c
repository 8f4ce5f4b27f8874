/* Goal: a backup that passes is counted and known to be whole whatever its pieces are, and a file is told
 * from one by its first bytes and its last. */
#include "cmd/backup.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <unistd.h>

#include <cmocka.h>

#include "unit.h"

#define FIRST "{\"coracle_backup\":1,\"revision\":9,\"documents\":2}\n"
#define LINES "{\"collection\":\"c\",\"document\":{}}\n{\"collection\":\"c\",\"document\":{\"end\":true}}\n"
#define LAST "{\"end\":true,\"documents\":2}\n"

static void pieces_of_any_size(void **state) {
  (void)state;
  static const char whole[] = FIRST LINES LAST;
  const size_t n = sizeof whole - 1;
  for (size_t size = 1; size <= n; size++) {
    struct backup_text text = {0};
    for (size_t at = 0; at < n; at += size) {
      assert_false(text.is_whole);
      backup_text_feed(&text, (struct slice){whole + at, at + size < n ? size : n - at});
    }
    assert_true(text.is_whole);
    assert_int_equal(text.documents, 2);
    assert_int_equal(text.revision, 9);
    assert_int_equal(backup_text_document_count(&text), 2);
    assert_int_equal(text.bytes, n);
  }
}

static void files_and_what_is_wrong_with_them(void **state) {
  (void)state;
  static const struct {
    const char *text, *fault;
  } cases[] = {
      {FIRST LINES LAST, NULL},
      {"\xef\xbb\xbf" FIRST LAST "\r\n\n", NULL},
      {FIRST LINES "{\"end\":true,\"documents\":2}", NULL},
      {FIRST LINES, "truncated"},
      {FIRST LINES "{\"end\":tr", "truncated"},
      {FIRST, "truncated"},
      {LINES LAST, "not a backup"},
      {"{\"id\":1}\n", "not a backup"},
      {"[{\"id\":1}]", "not a backup"},
      {"", "empty"},
      {"\x1f\x8b\x08", "gunzip"},
      {"\xff\xfe{", "UTF-16"},
  };
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    FILE *file = tmpfile();
    assert_non_null(file);
    fputs(cases[i].text, file);
    assert_int_equal(fflush(file), 0);
    const char *fault = backup_file_validate(fileno(file), strlen(cases[i].text));
    if (cases[i].fault == NULL ? fault != NULL : fault == NULL || strstr(fault, cases[i].fault) == NULL)
      fail_msg("%s: %s", cases[i].text, fault != NULL ? fault : "nothing");
    fclose(file);
  }
}

UNIT(backup_text) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(pieces_of_any_size),
      cmocka_unit_test(files_and_what_is_wrong_with_them),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}

/* Goal: the commands count and verify a backup whatever its pieces are, and notice every changed byte. */
#include "cmd/backup_text.h"

#include <stdio.h>

#include "unit.h"

#define FIRST "{\"coracle_backup\":1,\"revision\":9,\"documents\":2}\n"
#define LINES "{\"collection\":\"c\",\"document\":{}}\n{\"collection\":\"c\",\"document\":{\"end\":true}}\n"
#define OTHERS "{\"collection\":\"c\",\"index\":\"n\"}\n{\"token\":\"t\",\"record\":\"AQ==\"}\n"
#define LAST "{\"end\":true,\"documents\":2}\n"

static struct backup_text scan(struct slice all, size_t piece_bytes) {
  struct backup_text text = {0};
  for (size_t at = 0; at < all.n; at += piece_bytes)
    backup_text_feed(&text, (struct slice){all.at + at, at + piece_bytes < all.n ? piece_bytes : all.n - at});
  backup_text_end(&text);
  return text;
}

static struct bytes with_checksum(const char *lines, uint64_t documents) {
  struct backup_writer writer = {0};
  struct bytes all = {0};
  bytes_printf(&all,
               "{\"coracle_backup\":4,\"revision\":9,\"documents\":%d,\"time\":\"2027-01-15T08:00:00.000Z\","
               "\"checksum\":\"xxh64\"}\n%s",
               (int)documents, lines);
  backup_writer_take(&writer, &all);
  backup_writer_end(&writer, documents, &all);
  return all;
}

TEST(pieces_of_any_size) {
  struct bytes all = with_checksum(OTHERS LINES, 2);
  for (size_t size = 1; size <= all.n; size++) {
    const struct backup_text text = scan(slice_of_bytes(&all), size);
    assert_int_equal(text.verdict, BACKUP_INTACT);
    assert_int_equal(text.documents, 2);
    assert_int_equal(text.counted, 2);
    assert_int_equal(text.revision, 9);
    assert_string_equal(text.time, "2027-01-15T08:00:00.000Z");
    assert_int_equal(text.bytes, all.n);
  }
  bytes_close(&all);
}

/* Every byte gets every other value, in an empty backup too. Only the final line end may become other white
 * space. */
TEST(every_changed_byte_is_noticed) {
  for (int documents = 0; documents <= 2; documents += 2) {
    struct bytes all = with_checksum(documents > 0 ? OTHERS LINES : "", (uint64_t)documents);
    for (size_t at = 0; at + 1 < all.n; at++) {
      const uint8_t original = all.data[at];
      while (++all.data[at] != original)
        if (scan(slice_of_bytes(&all), all.n).verdict == BACKUP_INTACT) fail_msg("%s", bytes_text(&all));
    }
    bytes_close(&all);
  }
}

TEST(files_and_what_is_wrong_with_them) {
  static const struct {
    const char *text, *fault;
  } cases[] = {
      {FIRST LINES LAST, NULL},
      {"\xef\xbb\xbf" FIRST LINES LAST "\r\n\n", NULL},
      {FIRST LINES "{\"end\":true,\"documents\":2}", NULL},
      {FIRST LINES, "truncated"},
      {FIRST LINES "{\"end\":tr", "truncated"},
      {FIRST, "truncated"},
      {FIRST LAST, "fewer documents"},
      {FIRST LINES LAST LAST, "from line 5 on"},
      {FIRST LINES LAST "exit code: 0", "'head -n 4 FILE"},
      {"\n" FIRST "\r\n" LINES LAST "\ndone\n", "'head -n 6 FILE"},
      {FIRST LINES LAST FIRST LINES LAST, "'head -n 4 FILE"},
      {FIRST LINES "exit code: 1\n", "truncated"},
      {"starting\n\n" FIRST LINES LAST, "'tail -n +3 FILE"},
      {LINES LAST, "not a backup"},
      {"{\"id\":1}\n", "not a backup"},
      {"[{\"id\":1}]", "not a backup"},
      {"", "empty"},
      {"\x1f\x8b\x08", "gunzip"},
      {"\xff\xfe{", "UTF-16"},
  };
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    const struct backup_text text = scan(slice_of(cases[i].text), 7);
    const struct backup_fault fault = backup_text_fault(&text);
    if (cases[i].fault == NULL ? fault.text[0] != '\0' : strstr(fault.text, cases[i].fault) == NULL)
      fail_msg("%s: '%s'", cases[i].text, fault.text);
  }
}

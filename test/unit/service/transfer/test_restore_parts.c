/* Goal: a node stores nothing of a part whose checksum is wrong, and everything of a whole backup.
 * Method: a node's own backup of several parts is changed, and restored into an empty node. */
#include <stdio.h>

#include "api_client.h"
#include "transfer/backup.h"
#include "unit.h"

#define ALL "/v1/collections"
#define NDJSON "Content-Type: application/x-ndjson\r\n"
#define PART_LINE "\n{\"part\":"

enum { DOCUMENTS = 200, FILLING_BYTES = 1000 };

static struct bytes back_up(size_t budget) {
  struct client c;
  struct bytes text = {0};
  client_open(&c, LEADER, API_REDIRECT);
  for (int i = 0; i < DOCUMENTS; i++) {
    char target[64];
    snprintf(target, sizeof target, ITEMS "/%03d", i);
    text.n = 0;
    /* One document is nearly as long as a part. */
    bytes_printf(&text, "{\"x\":\"%0*d\"}", i == DOCUMENTS / 2 ? BACKUP_PART_BYTES - 100 : FILLING_BYTES, 0);
    ask(&c, "PUT", target, JSON, bytes_text(&text));
  }
  c.budget = budget;
  ask(&c, "GET", ALL, "Accept: application/x-ndjson\r\n", NULL);
  text.n = 0;
  bytes_append(&text, c.body, c.body_bytes);
  client_close(&c);
  return text;
}

static size_t count_before(const char *text, const char *end, const char *word) {
  size_t n = 0;
  for (const char *at = strstr(text, word); at != NULL && at < end; at = strstr(at + 1, word)) n++;
  return n;
}

/* Returns the number of documents that are stored. */
static size_t restore(struct bytes *backup, size_t budget, int status) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  c.budget = budget;
  ask(&c, "POST", ALL, NDJSON, bytes_text(backup));
  if (c.status != status) fail_msg("%d %.500s", c.status, c.body);
  const size_t stored = store_count(replica_store(c.replica), slice_of("items"));
  client_close(&c);
  return stored;
}

TEST(the_parts_do_not_depend_on_the_slices) {
  struct bytes whole = back_up(0), sliced = back_up(1);
  const char *text = bytes_text(&whole);
  assert_string_equal(text, bytes_text(&sliced));
  assert_int_equal(count_before(text, text + whole.n, PART_LINE), 3);
  for (size_t budget = 0; budget < 100; budget += 33)
    assert_int_equal(restore(&whole, budget, 200), DOCUMENTS);
  bytes_close(&whole);
  bytes_close(&sliced);
}

TEST(nothing_is_stored_from_the_damaged_part_on) {
  struct bytes backup = back_up(0);
  char *text = bytes_text(&backup);
  const size_t first_bytes = strcspn(text, "\n");
  for (size_t at = first_bytes; at + 1 < backup.n; at += 7919) {
    const char *tested_end = text;
    for (const char *part = strstr(text, PART_LINE); part != NULL && strchr(part + 1, '\n') < text + at;
         part = strstr(part + 1, PART_LINE))
      tested_end = part;
    text[at] ^= 1;
    assert_true(restore(&backup, at % 2 * 50, 400) <= count_before(text, tested_end, "\"document\":"));
    text[at] ^= 1;
  }
  bytes_close(&backup);
}

/* The first line may lose its word for the parts. The documents up to the first checksum are whole then. */
TEST(a_damaged_first_line_ends_the_restore_at_the_first_checksum) {
  struct bytes backup = back_up(0);
  char *text = bytes_text(&backup);
  const size_t first_part_n = count_before(text, strstr(text, PART_LINE), "\"document\":");
  const char *word = strstr(text, "\"parts\"");
  for (char *at = text; *at != '\n'; at++) {
    const bool is_in_word = at >= word && at < word + strlen("\"parts\":true");
    *at ^= 1;
    assert_true(restore(&backup, 0, 400) <= (is_in_word ? first_part_n : 0));
    *at ^= 1;
  }
  bytes_close(&backup);
}

TEST(a_part_that_never_ends_is_damaged) {
  struct client c;
  struct bytes backup = {0};
  client_open(&c, LEADER, API_REDIRECT);
  bytes_append_string(&backup, "{\"coracle_backup\":11,\"checksum\":\"xxh64\",\"parts\":true}\n");
  for (int i = 0; i < 4000; i++)
    bytes_printf(&backup, "{\"collection\":\"items\",\"document\":{\"x\":\"%0*d\"}}\n", FILLING_BYTES, i);
  ask(&c, "POST", ALL, NDJSON, bytes_text(&backup));
  assert_problem(&c, 400, "invalid_backup");
  assert_non_null(strstr(c.body, "Nothing was stored."));
  bytes_close(&backup);
  client_close(&c);
}

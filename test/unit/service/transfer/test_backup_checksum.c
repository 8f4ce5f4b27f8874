/* Goal: a node restores a backup only with the right checksum, and knows the time of the last whole one. */
#include <stdio.h>

#include "api/last_backup.h"
#include "api_client.h"
#include "unit.h"

#define ALL "/v1/collections"
#define ACCEPT "Accept: application/x-ndjson\r\n"
#define NDJSON "Content-Type: application/x-ndjson\r\n"

/* The checksum is from `head -n -1 | xxhsum`. */
#define FIRST                                                                                                \
  "{\"coracle_backup\":11,\"revision\":18,\"documents\":2,\"time\":\"2027-01-15T08:00:00.000Z\","            \
  "\"parts\":true,\"cluster\":\"01000000000000000000000000000001\",\"checksum\":\"xxh64\"}"
#define LINE_A "{\"collection\":\"items\",\"document\":{\"id\":\"a\"}}"
#define LINE_B "{\"collection\":\"items\",\"document\":{\"id\":\"b\"}}"
#define LAST "{\"end\":true,\"documents\":2,\"checksum\":\"5126c4ed7c6c724c\"}"
#define BACKUP FIRST "\n" LINE_A "\n" LINE_B "\n" LAST "\n"

static const uint64_t NOW_MS = 1800000000000;

static void open_with_documents(struct client *c) {
  client_open(c, LEADER, API_REDIRECT);
  c->view.wall_ms = NOW_MS;
  c->view.cluster[0] = 1;
  ask(c, "PUT", ITEMS "/a", JSON, "{\"id\":\"a\"}");
  ask(c, "PUT", ITEMS "/b", JSON, "{\"id\":\"b\"}");
}

TEST(the_checksum_is_that_of_xxhsum) {
  struct client c;
  open_with_documents(&c);
  ask(&c, "GET", ALL, ACCEPT, NULL);
  assert_string_equal(c.body, BACKUP);
  client_close(&c);
}

TEST(only_the_lines_of_the_backup_are_restored) {
  static const struct {
    const char *text, *code; /* NULL: it is restored */
  } cases[] = {
      {BACKUP, NULL},
      {"{\"coracle_backup\":1,\"revision\":18,\"documents\":2,\"time\":\"2027-01-15T08:00:00.000Z\","
       "\"checksum\":\"xxh64\"}\n" LINE_A "\n" LINE_B "\n"
       "{\"end\":true,\"documents\":2,\"checksum\":\"b1b930e4af3aa2ff\"}\n",
       NULL},
      {"\xef\xbb\xbf" FIRST "\r\n\r\n " LINE_A " \r\n" LINE_B "\r\n" LAST, NULL},
      {FIRST "\n" LINE_B "\n" LINE_A "\n" LAST "\n", "invalid_backup"},
      {FIRST "\n" LINE_A "\n" LAST "\n", "invalid_backup"},
      {"{\"coracle_backup\":1}\n" LINE_A "\n{\"end\":true,\"documents\":2}\n", "incomplete_backup"},
      {FIRST "\n" LINE_A "\n" LINE_B "\n{\"end\":true,\"documents\":2}\n", "invalid_backup"},
      {"{\"coracle_backup\":1}\n" LINE_A "\n" LINE_B "\n" LAST "\n", "invalid_backup"},
  };
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    struct client c;
    client_open(&c, LEADER, API_REDIRECT);
    ask(&c, "POST", ALL, NDJSON, cases[i].text);
    if (cases[i].code == NULL) {
      assert_int_equal(c.status, 200);
    } else {
      char stored[32];
      snprintf(stored, sizeof stored, "\"stored\":%d", (int)store_documents(replica_store(c.replica)));
      assert_problem(&c, 400, cases[i].code);
      assert_non_null(strstr(c.body, "edited=true"));
      assert_non_null(strstr(c.body, stored));
    }
    ask(&c, "POST", ALL "?existing=replace&edited=true", NDJSON, cases[i].text);
    assert_int_equal(c.status, 200);
    ask(&c, "POST", ALL "?existing=replace&edited=true", NDJSON, FIRST "\n" LINE_A "\n");
    assert_problem(&c, 400, "incomplete_backup");
    client_close(&c);
  }
}

static void assert_last_backup(struct client *c, const char *json) {
  char field[128];
  snprintf(field, sizeof field, "\"last_backup\":%s", json);
  ask(c, "GET", "/v1/cluster", "", NULL);
  if (strstr(c->body, field) == NULL) fail_msg("%s lacks %s", c->body, field);
}

TEST(only_a_whole_and_current_backup_is_recorded) {
  struct client c;
  open_with_documents(&c);
  ask(&c, "GET", ITEMS, ACCEPT, NULL);
  ask(&c, "GET", ALL "?consistency=stale", ACCEPT, NULL);
  ask(&c, "GET", ALL, ACCEPT "Prefer: confirm-later\r\n", NULL);
  c.budget = 1;
  ask_begin(&c, "GET", ALL, ACCEPT, (struct slice){0});
  while (c.slices < 1) assert_true(ask_on(&c));
  assert_true(api_cancel(c.replica, &c.call));
  api_call_close(&c.call);
  c.budget = 0;
  assert_last_backup(&c, "null");

  ask(&c, "POST", "/v1/cluster/backups?age_ms=7000", "", NULL);
  assert_int_equal(c.status, 204);
  assert_last_backup(&c, "{\"time\":\"2027-01-15T07:59:53.000Z\",\"age_s\":7}");
  ask(&c, "GET", ALL, ACCEPT, NULL);
  c.view.wall_ms += 60000;
  assert_last_backup(&c, "{\"time\":\"2027-01-15T08:00:00.000Z\",\"age_s\":60}");

  ask(&c, "PUT", "/v1/tokens/anyone", JSON, "{\"may\":\"read\",\"collections\":[\"items\"]}");
  ask(&c, "GET", ALL, ACCEPT, NULL);
  assert_non_null(strstr(c.body, "\"partial\":true"));
  ask(&c, "POST", "/v1/cluster/backups", "", NULL);
  assert_problem(&c, 401, "token_needed");
  assert_last_backup(&c, "{\"time\":\"2027-01-15T08:00:00.000Z\",\"age_s\":60}");
  client_close(&c);
}

TEST(the_latest_time_wins_unless_it_is_in_the_future) {
  static const uint8_t ours[CLUSTER_ID_BYTES] = {1}, other[CLUSTER_ID_BYTES] = {2};
  const uint64_t far_ms = NOW_MS + LAST_BACKUP_SKEW_MS + 1;
  struct last_backup last = {0};
  last_backup_record(&last, ours, NOW_MS, NOW_MS - 5);
  last_backup_record(&last, ours, NOW_MS, NOW_MS - 9);
  last_backup_record(&last, ours, NOW_MS, far_ms);
  assert_int_equal(last_backup_time_ms(&last, ours, NOW_MS), NOW_MS - 5);
  assert_int_equal(last_backup_time_ms(&last, other, NOW_MS), 0);

  /* This node's own clock jumps ahead, and is set back after a backup. */
  last_backup_record(&last, ours, far_ms, far_ms);
  assert_int_equal(last_backup_time_ms(&last, ours, NOW_MS), 0);
  last_backup_record(&last, ours, NOW_MS, NOW_MS);
  assert_int_equal(last_backup_time_ms(&last, ours, NOW_MS), NOW_MS);

  last_backup_record_copy(&last, ours, NOW_MS, NOW_MS - 5);
  last_backup_record_copy(&last, ours, NOW_MS, NOW_MS - 9);
  last_backup_record_copy(&last, ours, NOW_MS, far_ms);
  assert_int_equal(last_backup_copied_ms(&last, ours, NOW_MS), NOW_MS - 5);
  last_backup_record(&last, other, NOW_MS, NOW_MS);
  assert_int_equal(last_backup_copied_ms(&last, other, NOW_MS), 0);
}

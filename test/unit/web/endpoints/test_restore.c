/* Goal: a restore counts the age of the backup against each time to live, and stores all that the cluster
 * does not reject. Method: backups are written here, and restored over documents that have changed since. */
#include <stdio.h>

#include "api_client.h"
#include "endpoints/bulk/backup.h"
#include "store/unique.h"

#define NDJSON "Content-Type: application/x-ndjson\r\n"
#define REPLACE "/v1/collections?existing=replace&edited=true"
#define FIRST "{\"coracle_backup\":5}\n"
#define UNIQUE "{\"collection\":\"items\",\"unique\":true,\"index\":\"n\"}\n"
#define LAST "{\"end\":true}\n"

static void assert_body_has(const struct client *c, const char *text) {
  if (strstr(c->body, text) == NULL) fail_msg("%s is not in %.2000s", text, c->body);
}

/* The test takes the leader's part in checking a unique index. */
static void restore(struct client *c, const char *lines) {
  ask_begin(c, "POST", REPLACE, NDJSON, slice_of(lines));
  do {
    struct command step;
    if (fake_replica_read(c->replica) == NULL || !store_next_unique_step(replica_store(c->replica), &step))
      continue;
    step.work = 100;
    fake_replica_write(c->replica, &step);
  } while (ask_on(c));
  ask_end(c);
}

/* Restores the documents `first` to `last`. Each has n = id + shift. */
static void restore_numbers(struct client *c, int first, int last, int shift, const char *more) {
  struct bytes lines = {0};
  bytes_append_string(&lines, FIRST UNIQUE);
  for (int id = first; id <= last; id++)
    bytes_printf(&lines, "{\"collection\":\"items\",\"document\":{\"id\":%d,\"n\":%d}}\n", id, id + shift);
  bytes_printf(&lines, "%s" LAST, more);
  restore(c, bytes_text(&lines));
  bytes_close(&lines);
}

/* ---- Expiry ---- */

TEST(the_time_of_a_backup_is_read) {
  static const char *const bad[] = {"17",
                                    "\"\"",
                                    "\"2027-01-15T03:00:07Z\"",
                                    "\"2027-01-15 03:00:07.123Z\"",
                                    "\"2027-01-15T03:00:0x.123Z\"",
                                    "\"1969-01-15T03:00:07.123Z\""};
  uint64_t wall_ms = 0;
  assert_true(backup_time_read(slice_of("\"2023-11-14T22:13:20.123Z\""), &wall_ms));
  assert_int_equal(wall_ms, UINT64_C(1700000000123));
  for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
    assert_false(backup_time_read(slice_of(bad[i]), &wall_ms));
}

/* The node's clock says 22:13:20.123. */
TEST(the_age_of_a_backup_counts) {
  static const struct {
    const char *time, *left; /* left NULL: the document has expired */
  } cases[] = {
      {",\"time\":\"2023-11-14T22:13:00.123Z\"", "40"},
      {",\"time\":\"2023-11-14T22:12:20.124Z\"", "1"},
      {",\"time\":\"2023-11-14T22:12:20.123Z\"", NULL},
      {",\"time\":\"2023-11-15T00:00:00.000Z\"", "60"}, /* a clock was wrong */
      {"", "60"},                                       /* a backup of 0.1.0 */
  };
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    struct client c;
    char lines[512];
    client_open(&c, LEADER, API_REDIRECT);
    snprintf(lines, sizeof lines,
             "{\"coracle_backup\":3%s}\n"
             "{\"collection\":\"items\",\"expires_in\":60,\"document\":{\"id\":\"a\"}}\n"
             "{\"collection\":\"items\",\"expires_in\":60,\"text\":\"{\\\"id\\\":\\\"b\\\"}\"}\n"
             "{\"collection\":\"items\",\"document\":{\"id\":\"c\"}}\n{\"end\":true,\"documents\":3}\n",
             cases[i].time);
    ask(&c, "POST", "/v1/collections", NDJSON, lines);
    assert_string_equal(c.body, cases[i].left != NULL
                                    ? "{\"documents\":3,\"created\":3,\"replaced\":0}"
                                    : "{\"documents\":1,\"created\":1,\"replaced\":0,\"expired\":2}");
    ask(&c, "GET", ITEMS "/a", NULL, NULL);
    assert_int_equal(c.status, cases[i].left != NULL ? 200 : 404);
    assert_header(&c, "Coracle-Expires-In", cases[i].left);
    ask(&c, "GET", ITEMS "/c", NULL, NULL);
    assert_header(&c, "Coracle-Expires-In", NULL);
    restore(&c, "{\"coracle_backup\":3,\"time\":\"yesterday\"}\n" LAST);
    assert_problem(&c, 400, "invalid_backup");
    client_close(&c);
  }
}

/* ---- Conflicts ---- */

TEST(all_but_a_conflict_is_restored) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  ask(&c, "PUT", ITEMS "/again", JSON, "{\"n\":7}");
  restore_numbers(&c, 1, 600, 0,
                  "{\"collection\":\"items\",\"index\":\"m\"}\n"
                  "{\"token\":\"shop\",\"record\":\"AQAAAAAAAAAAAAAAAA==\"}\n");
  assert_problem(&c, 409, "not_unique");
  assert_body_has(
      &c, "\"line\":9,\"stored\":599,\"index\":\"n\",\"other_id\":\"again\",\"rejected\":1,"
          "\"rejections\":[{\"line\":9,\"collection\":\"items\",\"id\":\"7\",\"code\":\"not_unique\"");
  assert_body_has(&c, "{\"shop\":\"added\"}");
  assert_int_equal(store_count(replica_store(c.replica), slice_of("items")), 600);
  ask(&c, "GET", ITEMS "/indexes/m", NULL, NULL);
  assert_int_equal(c.status, 200);
  client_close(&c);
}

TEST(a_value_that_the_backup_frees_is_no_conflict) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  for (int round = 0; round < 3; round++) { /* each document takes the value of the next, and gives it back */
    restore_numbers(&c, 1, 600, round % 2, "");
    assert_int_equal(c.status, 200);
    assert_body_has(&c, "{\"documents\":600,");
  }
  restore(&c, FIRST "{\"collection\":\"items\",\"expires_in\":50,\"document\":{\"id\":1,\"n\":2}}\n"
                    "{\"collection\":\"items\",\"document\":{\"id\":2}}\n" LAST);
  assert_int_equal(c.status, 200);
  ask(&c, "GET", ITEMS "/1", NULL, NULL);
  assert_header(&c, "Coracle-Expires-In", "50");

  restore(&c, FIRST "{\"collection\":\"items\",\"document\":{\"id\":3,\"n\":4}}\n"
                    "{\"collection\":\"items\",\"document\":{\"id\":4,\"n\":3}}\n" LAST);
  assert_body_has(&c, "\"rejected\":2,");
  client_close(&c);
}

TEST(an_index_becomes_unique_when_the_backup_has_replaced_the_duplicates) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  ask(&c, "PUT", ITEMS "/1", JSON, "{\"n\":0}");
  ask(&c, "PUT", ITEMS "/2", JSON, "{\"n\":0}");
  restore_numbers(&c, 1, 2, 0, "");
  assert_int_equal(c.status, 200);
  ask(&c, "PUT", ITEMS "/3", JSON, "{\"n\":1}");
  assert_problem(&c, 409, "not_unique");
  client_close(&c);
}

TEST(many_conflicts_are_counted_and_some_listed) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  restore_numbers(&c, 1, 1001, 0, "");
  restore_numbers(&c, 2001, 3002, -2000, "");
  json_t *problem = body_json(&c);
  assert_int_equal(json_integer_value(json_object_get(problem, "stored")), 1);
  assert_int_equal(json_integer_value(json_object_get(problem, "rejected")), 1001);
  assert_int_equal(json_array_size(json_object_get(problem, "rejections")), 1000);
  json_decref(problem);
  client_close(&c);
}

/* Only the first 8 MiB are postponed, so the list begins behind them. */
TEST(large_conflicts_take_bounded_memory) {
  struct client c;
  struct bytes lines = {0};
  client_open(&c, LEADER, API_REDIRECT);
  restore_numbers(&c, 1, 1, 0, "");
  bytes_append_string(&lines, FIRST);
  for (int id = 2; id < 302; id++)
    bytes_printf(&lines, "{\"collection\":\"items\",\"document\":{\"id\":%d,\"n\":1,\"x\":\"%60000s\"}}\n",
                 id, "");
  bytes_append_string(&lines, LAST);
  restore(&c, bytes_text(&lines));
  assert_body_has(&c, "\"rejected\":300,");
  json_t *problem = body_json(&c);
  assert_in_range(json_integer_value(json_object_get(problem, "line")), 100, 150);
  json_decref(problem);
  bytes_close(&lines);
  client_close(&c);
}

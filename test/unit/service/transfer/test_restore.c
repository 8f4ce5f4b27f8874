/* Goal: a restore counts the age of the backup against each time to live, stores all that the cluster
 * does not reject, and declares its schemas last. Method: backups are written here, and restored over
 * documents that have changed since. */
#include <stdio.h>

#include "api_client.h"
#include "store/unique.h"
#include "transfer/backup.h"

#define NDJSON "Content-Type: application/x-ndjson\r\n"
#define REPLACE "/v1/collections?existing=replace&edited=true&tokens=true"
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

/* ---- Schemas ---- */

#define SCHEMA "/schema/current"
#define NEEDS_N "{\n\"required\":[\"n\"]}"
#define NEEDS_N_LINE "{\"collection\":\"items\",\"schema\":\"{\\n\\\"required\\\":[\\\"n\\\"]}\"}\n"
#define ACCEPT "Accept: application/x-ndjson\r\n"

static void declare(struct client *c, const char *target, const char *schema) {
  ask(c, "PUT", target, JSON, schema);
  if (c->status / 100 != 2) fail_msg("%s", c->body);
}

TEST(a_backup_has_the_schemas_that_its_client_may_read) {
  struct client c;
  char headers[256];
  client_open(&c, LEADER, API_REDIRECT);
  declare(&c, ITEMS SCHEMA, NEEDS_N);
  ask(&c, "GET", "/v1/collections", ACCEPT, NULL);
  assert_body_has(&c, "{\"coracle_backup\":11,");
  assert_body_has(&c, "}\n" NEEDS_N_LINE "{\"end\":true,\"documents\":0,");

  ask(&c, "POST", "/v1/tokens", JSON, "{\"name\":\"t\",\"may\":\"write\",\"collections\":[\"other\"]}");
  json_t *made = body_json(&c);
  snprintf(headers, sizeof headers, ACCEPT NDJSON "Authorization: Bearer %s\r\n",
           json_string_value(json_object_get(made, "token")));
  json_decref(made);
  ask(&c, "GET", "/v1/collections", headers, NULL);
  assert_body_has(&c, "{\"coracle_backup\":11,");
  assert_null(strstr(c.body, "items"));
  ask(&c, "POST", REPLACE, headers + strlen(ACCEPT), FIRST NEEDS_N_LINE LAST);
  assert_problem(&c, 403, "not_allowed");

  ask(&c, "DELETE", ITEMS SCHEMA, NULL, NULL);
  ask(&c, "GET", "/v1/collections", ACCEPT, NULL);
  assert_body_has(&c, "{\"coracle_backup\":11,");
  assert_null(strstr(c.body, "items"));
  client_close(&c);
}

TEST(a_schema_is_restored_behind_documents_that_violate_it) {
  struct client from, to;
  struct bytes large = {0};
  bytes_printf(&large, "{\"title\":\"%60000s\"}", "");
  client_open(&from, LEADER, API_REDIRECT);
  ask(&from, "PUT", ITEMS "/old", JSON, "{}");
  declare(&from, ITEMS SCHEMA "?existing=keep", NEEDS_N);
  declare(&from, "/v1/collections/empty" SCHEMA, bytes_text(&large));
  from.budget = 1;
  ask(&from, "GET", "/v1/collections", ACCEPT, NULL);

  client_open(&to, LEADER, API_REDIRECT);
  to.budget = 1;
  ask(&to, "POST", "/v1/collections", NDJSON, from.body);
  assert_string_equal(to.body, "{\"documents\":1,\"created\":1,\"replaced\":0,"
                               "\"schema_outcomes\":{\"empty\":\"added\",\"items\":\"added\"}}");
  ask(&to, "GET", ITEMS SCHEMA, NULL, NULL);
  assert_string_equal(to.body, NEEDS_N);
  ask(&to, "PUT", ITEMS "/new", JSON, "{}");
  assert_problem(&to, 422, "schema_violated");
  bytes_close(&large);
  client_close(&from);
  client_close(&to);
}

TEST(a_schema_is_replaced_only_where_that_is_said) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  declare(&c, ITEMS SCHEMA, "{}");
  ask(&c, "POST", "/v1/collections", NDJSON, FIRST NEEDS_N_LINE LAST);
  assert_body_has(&c, "{\"items\":\"kept\"}");
  restore(&c, FIRST NEEDS_N_LINE); /* the backup is cut off */
  assert_problem(&c, 400, "incomplete_backup");
  restore(&c, FIRST "{\"collection\":\"a\",\"schema\":\"{\\\"type\\\":7}\"}\n" NEEDS_N_LINE LAST);
  assert_problem(&c, 400, "invalid_schema");
  assert_body_has(&c, "\"rejections\":[{\"line\":2,\"collection\":\"a\",");
  assert_body_has(&c, "{\"items\":\"replaced\"}");
  restore(&c, FIRST NEEDS_N_LINE LAST);
  assert_body_has(&c, "{\"items\":\"unchanged\"}");
  client_close(&c);
}

/* The first batch has no valid document. In the others, every second one is valid. */
TEST(the_schema_of_the_cluster_rejects_documents) {
  for (size_t budget = 0; budget < 100; budget += 50) {
    struct client c;
    struct bytes lines = {0};
    client_open(&c, LEADER, API_REDIRECT);
    restore_numbers(&c, 1000, 1000, -699, ""); /* this takes the value of the document 301 */
    declare(&c, ITEMS SCHEMA, NEEDS_N);
    bytes_append_string(&lines, FIRST);
    for (int id = 0; id < 400; id++)
      bytes_printf(&lines, "{\"collection\":\"items\",\"document\":{\"id\":%d,\"%s\":%d}}\n", id,
                   id >= 128 && id % 2 == 1 ? "n" : "m", id);
    bytes_append_string(&lines, LAST);
    c.budget = budget;
    restore(&c, bytes_text(&lines));
    assert_problem(&c, 422, "schema_violated");
    assert_body_has(&c, "\"line\":2,\"stored\":135,\"path\":\"/n\",\"rule\":\"required\",\"rejected\":265,");
    assert_body_has(&c, "{\"line\":303,\"collection\":\"items\",\"id\":\"301\",\"code\":\"not_unique\"");
    assert_int_equal(store_count(replica_store(c.replica), slice_of("items")), 136);
    bytes_close(&lines);
    client_close(&c);
  }
}

/* The log refuses a batch at first, and a schema is declared before that batch is proposed again. */
TEST(a_refused_batch_is_checked_again) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  c.verdict = REPLICA_BUSY;
  ask_begin(&c, "POST", REPLACE, NDJSON,
            slice_of(FIRST "{\"collection\":\"items\",\"document\":{\"id\":1}}\n"
                           "{\"collection\":\"items\",\"document\":{\"id\":2,\"n\":2}}\n" LAST));
  for (int i = 0; i < 20; i++) assert_true(ask_on(&c));
  while (fake_replica_read(c.replica) == NULL) assert_true(ask_on(&c));
  fake_replica_write(c.replica, &(struct command){.type = COMMAND_DECLARE_SCHEMA,
                                                  .collection = slice_of("items"),
                                                  .body = slice_of(NEEDS_N)});
  c.verdict = REPLICA_APPLIED;
  while (ask_on(&c)) continue;
  ask_end(&c);
  assert_problem(&c, 422, "schema_violated");
  assert_body_has(&c, "\"line\":2,\"stored\":1,");
  client_close(&c);
}

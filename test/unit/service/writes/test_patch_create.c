/* PATCH with create=true: where there is no document, the patch makes one of an empty one, and is once more a
 * patch like any other where somebody else was ahead. */
#include <stdio.h>

#include "patch_case.h"
#include "unit.h"

#define CREATE A "?create=true"
#define COUNT "[{\"op\":\"increment\",\"path\":\"/n\",\"value\":1,\"from\":0}]"

static void open_empty(struct client *c) {
  client_open(c, LEADER, API_REDIRECT);
}

static void assert_none(struct client *c) {
  ask(c, "GET", A, NULL, NULL);
  assert_problem(c, 404, "document_not_found");
}

/* ---- What it does ---- */

TEST(a_patch_makes_a_document) {
  static const char *const patches[][3] = {
      {MERGE, "{\"x\": 1.0 ,\"y\":null,\"z\":{\"u\":null}}", "{\"id\":\"a\",\"x\":1.0,\"z\":{}}"},
      {MERGE, "{}", "{\"id\":\"a\"}"},
      {PATCH, COUNT, "{\"id\":\"a\",\"n\":1}"},
      {PATCH, "[{\"op\":\"add\",\"path\":\"/id\",\"value\":\"a\"}]", "{\"id\":\"a\"}"},
  };
  for (size_t i = 0; i < sizeof patches / sizeof patches[0]; i++) {
    struct client c;
    open_empty(&c);
    ask(&c, "PATCH", CREATE, patches[i][0], patches[i][1]);
    assert_int_equal(c.status, 201);
    assert_header(&c, "ETag", "\"17\"");
    assert_header(&c, "Location", A);
    assert_string_equal(c.body, patches[i][2]);
    assert_document(&c, patches[i][2], "\"17\"");
    client_close(&c);
  }
}

TEST(one_that_is_there_is_patched) {
  struct client c;
  open_with(&c, "{\"n\":1}");
  ask(&c, "PATCH", CREATE, PATCH, COUNT);
  assert_int_equal(c.status, 200);
  assert_header(&c, "Location", NULL);
  assert_document(&c, "{\"id\":\"a\",\"n\":2}", "\"18\"");
  client_close(&c);
}

TEST(it_has_to_be_asked_for) {
  struct client c;
  open_empty(&c);
  ask(&c, "PATCH", A "?create=false", MERGE, "{}");
  assert_problem(&c, 404, "document_not_found");
  ask(&c, "PATCH", A "?create=1", MERGE, "{}");
  assert_problem(&c, 400, "invalid_parameter");
  assert_non_null(strstr(c.body, "create is \\\"1\\\"; it can be true or false."));
  ask(&c, "PUT", CREATE, JSON, "{}");
  assert_problem(&c, 400, "invalid_parameter");
  assert_none(&c);
  client_close(&c);
}

TEST(what_does_not_fit_makes_none) {
  struct client c;
  open_empty(&c);
  ask(&c, "PATCH", CREATE, PATCH, "[{\"op\":\"test\",\"path\":\"\",\"value\":{\"x\":1}}]");
  assert_problem(&c, 422, "patch_test_failed");
  ask(&c, "PATCH", CREATE, PATCH, "[{\"op\":\"increment\",\"path\":\"/n\",\"value\":1}]");
  assert_problem(&c, 422, "patch_not_applicable");
  ask(&c, "PATCH", CREATE, MERGE, "{\"id\":\"b\"}");
  assert_problem(&c, 422, "patch_not_applicable");
  assert_none(&c);
  client_close(&c);
}

TEST(conditions_mean_what_they_do_with_put) {
  struct client c;
  open_empty(&c);
  ask(&c, "PATCH", CREATE, MERGE "If-Match: *\r\n", "{}");
  assert_problem(&c, 412, "precondition_failed");
  ask(&c, "PATCH", CREATE, MERGE "If-Match: \"16\"\r\n", "{}");
  assert_problem(&c, 412, "precondition_failed");
  ask(&c, "PATCH", CREATE, MERGE "If-None-Match: *\r\n", "{\"x\":1}");
  assert_int_equal(c.status, 201);
  ask(&c, "PATCH", CREATE, MERGE "If-None-Match: *\r\n", "{\"x\":2}");
  assert_problem(&c, 412, "precondition_failed");
  assert_document(&c, "{\"id\":\"a\",\"x\":1}", "\"17\"");
  client_close(&c);
}

/* Its parameters are kept while it is checked in slices. */
TEST(a_large_patch_makes_one_too) {
  struct client c;
  struct bytes patch = {0};
  open_empty(&c);
  bytes_printf(&patch, "{\"x\":1%040000d}", 0);
  ask_bytes(&c, "PATCH", CREATE, MERGE, slice_of_bytes(&patch));
  assert_int_equal(c.action, API_WORKING);
  assert_int_equal(c.status, 201);
  bytes_close(&patch);
  client_close(&c);
}

/* ---- Others that create it ---- */

static const struct command others = {
    .type = COMMAND_PUT, .collection = {"items", 5}, .id = {"a", 1}, .body = {"{\"id\":\"a\",\"n\":7}", 16}};

static void create_between(struct client *c) {
  c->between = NULL;
  fake_replica_write(c->replica, &others);
}

TEST(what_was_created_meanwhile_is_patched) {
  struct client c;
  open_empty(&c);
  c.between = create_between;
  ask(&c, "PATCH", CREATE, PATCH, COUNT);
  assert_int_equal(c.status, 200);
  assert_document(&c, "{\"id\":\"a\",\"n\":8}", "\"18\"");
  client_close(&c);
}

static void delete_between(struct client *c) {
  const struct command command = {
      .type = COMMAND_DELETE, .collection = slice_of("items"), .id = slice_of("a")};
  c->between = NULL;
  fake_replica_write(c->replica, &command);
}

TEST(what_was_deleted_meanwhile_begins_anew) {
  struct client c;
  open_with(&c, "{\"n\":7}");
  c.between = delete_between;
  ask(&c, "PATCH", CREATE, PATCH, COUNT);
  assert_int_equal(c.status, 201);
  assert_document(&c, "{\"id\":\"a\",\"n\":1}", "\"19\"");
  client_close(&c);
}

/* Another's document is in the log before the patch, which finds it there when both are applied. */
static void ask_too_late(struct client *c, const char *headers, const char *patch) {
  fake_replica_overtake(c->replica, &others, 1);
  ask(c, "PATCH", CREATE, headers, patch);
}

TEST(what_is_on_its_way_is_patched) {
  struct client c;
  open_empty(&c);
  ask_too_late(&c, PATCH, COUNT);
  assert_int_equal(c.status, 200);
  assert_header(&c, "Location", NULL);
  assert_document(&c, "{\"id\":\"a\",\"n\":8}", "\"19\"");
  client_close(&c);
}

TEST(a_condition_is_judged_on_that) {
  struct client c;
  open_empty(&c);
  ask_too_late(&c, PATCH "If-None-Match: *\r\n", COUNT);
  assert_problem(&c, 412, "precondition_failed");
  assert_header(&c, "ETag", "\"17\"");
  assert_document(&c, "{\"id\":\"a\",\"n\":7}", "\"17\"");
  client_close(&c);
}

/* ---- Keys ---- */

TEST(a_key_makes_one_document) {
  struct client c;
  open_empty(&c);
  ask(&c, "PATCH", CREATE, PATCH KEY, COUNT);
  assert_int_equal(c.status, 201);
  assert_header(&c, "Idempotency-Replayed", NULL);
  ask(&c, "PATCH", CREATE, PATCH KEY, COUNT);
  assert_int_equal(c.status, 201);
  assert_header(&c, "Idempotency-Replayed", "true");
  assert_header(&c, "Location", A);
  assert_header(&c, "ETag", "\"17\"");
  ask(&c, "PATCH", A, PATCH KEY, COUNT); /* another request: it would create none */
  assert_problem(&c, 422, "idempotency_key_reused");
  assert_document(&c, "{\"id\":\"a\",\"n\":1}", "\"17\"");
  client_close(&c);
}

/* The creation that came too late has decided nothing, and its key counts all the same. */
TEST(a_key_counts_once_after_a_race) {
  struct client c;
  open_empty(&c);
  ask_too_late(&c, PATCH KEY, COUNT);
  assert_int_equal(c.status, 200);
  assert_header(&c, "Idempotency-Replayed", NULL);
  for (int i = 0; i < 2; i++) {
    ask(&c, "PATCH", CREATE, PATCH KEY, COUNT);
    assert_int_equal(c.status, 200);
    assert_header(&c, "Idempotency-Replayed", "true");
    assert_header(&c, "Location", NULL);
    assert_header(&c, "ETag", "\"19\"");
  }
  ask(&c, "PATCH", CREATE, PATCH KEY, "[]");
  assert_problem(&c, 422, "idempotency_key_reused");
  assert_document(&c, "{\"id\":\"a\",\"n\":8}", "\"19\"");
  client_close(&c);
}

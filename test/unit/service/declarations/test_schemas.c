/* Goal: no document is proposed behind a schema that it violates, and no schema is proposed behind a document
 * that violates it, unless it is to keep them.
 *
 * Method: every way of writing is tried with a stored schema, a pending one, and one that comes between two
 * slices. Declarations get other clients' writes between their slices. */
#include <stdio.h>

#include "transaction_case.h"

#define SCHEMA ITEMS "/schema/current"
#define NUMBERS "{\"properties\":{\"n\":{\"type\":\"integer\"}},\"required\":[\"n\"]}"
#define ANYTHING "{\"properties\":{\"list\":{\"items\":{\"type\":\"integer\"}}}}"
#define KEY "Idempotency-Key: k\r\n"
#define NDJSON "Content-Type: application/x-ndjson\r\n"
#define APP "Authorization: Bearer app-0123456789abcdef0123456789abcdef\r\n"
#define BAD "{\"n\":\"x\"}"
#define COUNT(array) (sizeof(array) / sizeof *(array))

/* Each of these would store a document whose "n" is no integer. */
static const struct way {
  const char *method, *target, *headers, *body;
  int status; /* of the refusal */
} ways[] = {
    {"PUT", ITEMS "/a", JSON, BAD, 422},
    {"POST", ITEMS, JSON, BAD, 422},
    {"PATCH", ITEMS "/a", JSON, BAD, 422},
    {"PATCH", ITEMS "/new?create=true", JSON, BAD, 422},
    {"PATCH", ITEMS "/a", JSON, "[{\"op\":\"increment\",\"path\":\"/n\",\"value\":0.5}]", 422},
    {"PATCH", ITEMS "?n:eq=1&limit=1", JSON, BAD, 422},
    {"POST", TRANSACTIONS, JSON,
     "{\"operations\":[{\"method\":\"post\",\"path\":\"items\",\"body\":" BAD "}]}", 409},
    {"POST", TRANSACTIONS, JSON,
     "{\"operations\":[{\"method\":\"check\",\"path\":\"items/a\",\"if_match\":\"*\"},"
     "{\"method\":\"put\",\"path\":\"others/b\",\"body\":{}},"
     "{\"method\":\"patch\",\"path\":\"items/a\",\"body\":" BAD "}]}",
     409},
    {"PATCH", ITEMS "?n:eq=1&limit=all", JSON, BAD, 422},
    {"POST", ITEMS, NDJSON, BAD "\n", 200},
    {"POST", ITEMS "?existing=merge", NDJSON, "{\"id\":\"a\",\"n\":\"x\"}\n", 200},
    {"POST", ITEMS "?id=id&text=n", "Content-Type: text/csv\r\n", "id,n\nb,x\n", 200},
};
enum { WAYS_WITH_KEYS = 8, WAYS_THAT_WAIT = 9 }; /* the first so many */

static void open_items(struct client *c) {
  client_open(c, LEADER, API_REDIRECT);
  put(c, ITEMS "/a", "{\"n\":1}");
}

static void expect(struct client *c, const char *method, const char *target, const char *body, int status) {
  ask(c, method, target, body != NULL ? JSON : NULL, body);
  if (c->status != status) fail_msg("%s %s: %s", method, target, (const char *)c->answer.data);
}

static void assert_has(const struct client *c, const char *text) {
  if (strstr(c->body, text) == NULL) fail_msg("%s is missing in %s", text, (const char *)c->answer.data);
}

static struct command declaration(const char *schema) {
  return (struct command){.type = schema != NULL ? COMMAND_DECLARE_SCHEMA : COMMAND_REMOVE_SCHEMA,
                          .collection = slice_of("items"),
                          .body = slice_of(schema != NULL ? schema : "")};
}

static void finish_other(struct client *c, enum replica_verdict verdict) {
  struct replica_result result;
  assert_true(fake_replica_finish(c->replica, verdict, &result));
  assert_ptr_not_equal(result.waiter, c);
  store_result_close(&result.store);
}

static void assert_refused(struct client *c, const struct way *way) {
  if (c->status != way->status) fail_msg("%s %s: %s", way->method, way->target, (const char *)c->answer.data);
  assert_has(c, "\"code\":\"schema_violated\"");
  assert_has(c, "\"path\":\"/n\",\"rule\":\"type\"");
  assert_int_equal(store_client_documents(replica_store(c->replica)), 1);
  assert_document(c, ITEMS "/a", "\"17\"", "{\"id\":\"a\",\"n\":1}");
}

/* ---- Writes ---- */

TEST(every_way_of_writing_is_checked_until_the_schema_is_removed) {
  for (const struct way *way = ways; way < ways + COUNT(ways); way++) {
    struct client c;
    open_items(&c);
    expect(&c, "PUT", SCHEMA, NUMBERS, 201);
    ask(&c, way->method, way->target, way->headers, way->body);
    assert_refused(&c, way);
    expect(&c, "DELETE", SCHEMA, NULL, 204);
    ask(&c, way->method, way->target, way->headers, way->body);
    assert_in_range(c.status, 200, 201);
    assert_null(strstr(c.body, "\"code\""));
    client_close(&c);
  }
}

static size_t declare_at_slice;

static void declare_between(struct client *c) {
  const struct command command = declaration(NUMBERS);
  if (c->slices == declare_at_slice) fake_replica_write(c->replica, &command);
}

TEST(a_schema_that_comes_between_any_two_slices_judges_the_write) {
  for (const struct way *way = ways + 2; way < ways + COUNT(ways); way++) {
    for (declare_at_slice = 0;; declare_at_slice++) {
      struct client c;
      open_items(&c);
      expect(&c, "PUT", SCHEMA, ANYTHING, 201);
      const uint64_t before = replica_applied(c.replica);
      c.budget = 1;
      c.between = declare_between;
      ask(&c, way->method, way->target, way->headers, way->body);
      c.between = NULL;
      const bool was_ahead =
          store_schema(replica_store(c.replica), slice_of("items"))->revision == before + 1;
      if (was_ahead) assert_refused(&c, way);
      client_close(&c);
      if (!was_ahead) break;
    }
    assert_true(declare_at_slice > 1);
  }
}

TEST(a_pending_schema_refuses_a_write_only_once_it_is_applied) {
  for (size_t i = 0; i < 2 * WAYS_THAT_WAIT; i++) {
    const struct way *way = &ways[i / 2];
    const struct command command = declaration(NUMBERS);
    struct client c;
    open_items(&c);
    fake_replica_propose(c.replica, &command);
    ask_begin(&c, way->method, way->target, way->headers, slice_of(way->body));
    for (int step = 0; step < 20; step++) assert_true(ask_on(&c));
    assert_int_equal(fake_replica_waiting(c.replica), 1);
    finish_other(&c, i % 2 == 0 ? REPLICA_APPLIED : REPLICA_BUSY);
    while (ask_on(&c)) continue;
    ask_end(&c);
    if (i % 2 == 0)
      assert_refused(&c, way);
    else
      assert_in_range(c.status, 200, 201);
    client_close(&c);
  }
}

TEST(a_refusal_needs_a_read_and_is_final_for_its_key) {
  for (const struct way *way = ways; way < ways + WAYS_WITH_KEYS; way++) {
    struct client c;
    open_items(&c);
    expect(&c, "PUT", SCHEMA, NUMBERS, 201);
    expect(&c, "PUT", "/v1/collections/-/schema/current", "false", 201); /* refusals are recorded there */
    c.read_verdict = REPLICA_TOO_LATE;
    ask(&c, way->method, way->target, JSON KEY, way->body);
    assert_true(c.status >= 500);
    c.read_verdict = REPLICA_READABLE;
    ask(&c, way->method, way->target, JSON KEY, way->body);
    assert_refused(&c, way);

    expect(&c, "DELETE", SCHEMA, NULL, 204);
    ask(&c, way->method, way->target, JSON KEY, way->body);
    assert_int_equal(c.status, way->status);
    assert_has(&c, "schema_violated");
    assert_header(&c, "Idempotency-Replayed", "true");
    client_close(&c);
  }
}

TEST(a_key_that_has_succeeded_is_replayed_behind_a_schema) {
  for (const struct way *way = ways; way < ways + WAYS_WITH_KEYS; way++) {
    struct client c;
    open_items(&c);
    ask(&c, way->method, way->target, JSON KEY, way->body);
    const int status = c.status;
    assert_in_range(status, 200, 201);
    expect(&c, "PUT", SCHEMA "?existing=keep", NUMBERS, 201);
    ask(&c, way->method, way->target, JSON KEY, way->body);
    assert_int_equal(c.status, status);
    assert_header(&c, "Idempotency-Replayed", "true");
    client_close(&c);
  }
}

TEST(a_document_that_needs_several_slices_gets_the_usual_responses) {
  struct bytes body = {0};
  struct client c;
  open_items(&c);
  expect(&c, "PUT", SCHEMA, ANYTHING, 201);
  bytes_append_string(&body, "{\"id\":\"long\",\"list\":[0");
  while (body.n < 60000) bytes_append_string(&body, ",1");
  bytes_append_string(&body, "]}");
  c.budget = 5000;
  expect(&c, "POST", ITEMS, bytes_text(&body), 201);
  assert_header(&c, "Location", ITEMS "/long");
  expect(&c, "POST", ITEMS, bytes_text(&body), 409);
  assert_has(&c, "document_exists");
  expect(&c, "PUT", ITEMS "/long?expires_in=9", bytes_text(&body), 200);
  assert_header(&c, "Coracle-Expires-In", "9");
  ask(&c, "PUT", ITEMS "/long", JSON "If-Match: \"1\"\r\n", bytes_text(&body));
  assert_problem(&c, 412, "precondition_failed");
  bytes_close(&body);
  client_close(&c);
}

TEST(an_import_stores_the_other_lines_and_a_bulk_update_none) {
  struct client c;
  open_items(&c);
  ask(&c, "POST", ITEMS, NDJSON, "{\"id\":\"b\"}\n{\"id\":\"c\",\"n\":3}\n");
  expect(&c, "PUT", SCHEMA "?existing=keep", NUMBERS, 201);
  expect(&c, "PATCH", ITEMS "?id:in=a,b,c&limit=all", "{\"m\":1}", 422);
  assert_has(&c, "\"path\":\"/n\",\"rule\":\"required\",\"id\":\"b\",\"changed\":0,\"failed\":1");
  expect(&c, "DELETE", ITEMS "/b", NULL, 204);

  ask(&c, "POST", ITEMS "?summary=true", NDJSON "Prefer: return=minimal\r\n",
      "{\"n\":1}\n{\"id\":\"x\"}\n{\"n\":2}\nnone\n{\"id\":\"y\",\"n\":null}\n{\"n\":3}\n");
  assert_ptr_equal(strstr(c.body, "{\"line\":2,\"status\":422,\"id\":\"x\",\"code\":\"schema_violated\""),
                   c.body);
  assert_has(&c, "\"rule\":\"required\"}\n{\"line\":4,\"status\":400,");
  assert_has(&c, "\"rule\":\"type\"}\n{\"summary\":{\"created\":3,\"replaced\":0,\"failed\":3}}");
  client_close(&c);
}

TEST(a_path_that_is_too_long_gives_way_to_its_parent) {
  char body[700];
  struct client c;
  open_items(&c);
  expect(&c, "PUT", SCHEMA,
         "{\"properties\":{\"a\":{\"$ref\":\"#/$defs/o\"}},"
         "\"$defs\":{\"o\":{\"type\":\"object\",\"additionalProperties\":{\"$ref\":\"#/$defs/o\"}}}}",
         201);
  snprintf(body, sizeof body, "{\"a\":{\"%0250d\":{\"b\":{\"%0250d\":{\"too far\":1}}}}}", 0, 0);
  expect(&c, "POST", ITEMS, body, 422);
  assert_has(&c, "0\",\"rule\":\"type\"");
  expect(&c, "POST", ITEMS, "{\"a\":{\"\\u0001\\\"/\":1}}", 422);
  assert_has(&c, "\"path\":\"/a/\\u0001\\\"~1\",");
  client_close(&c);
}

/* ---- Declarations ---- */

TEST(a_schema_is_shown_listed_and_stays_when_its_collection_is_dropped) {
  struct client c;
  open_items(&c);
  expect(&c, "GET", SCHEMA, NULL, 404);
  expect(&c, "DELETE", SCHEMA, NULL, 404);
  expect(&c, "PUT", SCHEMA "?dry_run=true", NUMBERS, 200);
  expect(&c, "PUT", SCHEMA, "{\"properties\":7}", 400);
  assert_problem(&c, 400, "invalid_schema");
  assert_int_equal(replica_applied(c.replica), 17);

  expect(&c, "PUT", SCHEMA, " " NUMBERS "\n", 201);
  assert_string_equal(c.body, "{\"collection\":\"items\",\"checked\":1,\"violations\":0,\"documents\":[]}");
  expect(&c, "PUT", SCHEMA, NUMBERS, 200);
  assert_int_equal(replica_applied(c.replica), 18);
  expect(&c, "DELETE", ITEMS "?drop=true", NULL, 204);
  expect(&c, "GET", SCHEMA, NULL, 200);
  assert_string_equal(c.body, NUMBERS);
  expect(&c, "GET", "/v1/schemas", NULL, 200);
  assert_string_equal(c.body, "[{\"collection\":\"items\",\"revision\":18,\"bytes\":56}]");
  expect(&c, "GET", "/v1/collections", NULL, 200);
  assert_string_equal(c.body, "[]");
  expect(&c, "PUT", ITEMS "/schema", BAD, 422);
  expect(&c, "PUT", ITEMS "/schema", "{\"n\":1}", 201);
  client_close(&c);
}

TEST(a_declaration_counts_the_violations_and_lists_ten) {
  char target[100];
  struct client c;
  open_items(&c);
  put(&c, "/v1/collections/others/a", BAD);
  for (int i = 100; i < 300; i++) {
    snprintf(target, sizeof target, ITEMS "/d%d", i);
    put(&c, target, i % 10 == 5 ? BAD : "{\"n\":1}");
  }
  for (int is_dry_run = 0; is_dry_run < 2; is_dry_run++) {
    expect(&c, "PUT", is_dry_run ? SCHEMA "?dry_run=true" : SCHEMA, NUMBERS, is_dry_run ? 200 : 409);
    assert_has(&c, "\"checked\":201,\"violations\":20,\"documents\":[{\"id\":\"d105\",\"path\":\"/n\",");
    json_t *report = body_json(&c);
    assert_int_equal(json_array_size(json_object_get(report, "documents")), 10);
    json_decref(report);
    expect(&c, "GET", SCHEMA, NULL, 404);
  }
  put(&c, ITEMS "/late", BAD); /* a failed declaration leaves nothing behind */
  client_close(&c);
}

/* Another client of the same node. */
static void open_other(struct client *other, const struct client *c) {
  client_open(other, LEADER, API_REDIRECT);
  api_free(other->api);
  fake_replica_free(other->replica);
  other->api = c->api;
  other->replica = c->replica;
  other->view = c->view;
}

static void close_other(struct client *other) {
  other->api = NULL;
  other->replica = fake_replica_new();
  client_close(other);
}

/* Returns when the declaration has put its schema on trial, and has read no document yet. */
static void begin_declaration(struct client *c, const char *schema) {
  c->budget = 1;
  ask_begin(c, "PUT", SCHEMA, JSON, slice_of(schema));
  while (!c->was_read) assert_true(ask_on(c));
  assert_true(ask_on(c));
}

static void end_request(struct client *c) {
  while (ask_on(c)) continue;
  ask_end(c);
}

TEST(a_declaration_finds_what_any_way_of_writing_stores_meanwhile) {
  for (const struct way *way = ways; way < ways + COUNT(ways); way++) {
    struct client c, other;
    open_items(&c);
    open_other(&other, &c);
    begin_declaration(&c, NUMBERS);
    ask(&other, way->method, way->target, way->headers, way->body);
    assert_in_range(other.status, 200, 201);
    end_request(&c);
    assert_problem(&c, 409, "documents_violate_schema");
    assert_has(&c, "\"violations\":1,");
    close_other(&other);
    client_close(&c);
  }
}

TEST(a_declaration_waits_for_the_writes_that_were_proposed_before_it) {
  for (int is_applied = 0; is_applied < 2; is_applied++) {
    const struct command write = {
        .type = COMMAND_PUT, .collection = slice_of("items"), .id = slice_of("b"), .body = slice_of(BAD)};
    struct client c;
    open_items(&c);
    fake_replica_propose(c.replica, &write);
    ask_begin(&c, "PUT", SCHEMA, JSON, slice_of(NUMBERS));
    for (int step = 0; step < 20; step++) assert_true(ask_on(&c));
    assert_int_equal(fake_replica_waiting(c.replica), 1);
    finish_other(&c, is_applied ? REPLICA_APPLIED : REPLICA_BUSY);
    end_request(&c);
    assert_int_equal(c.status, is_applied ? 409 : 201);
    client_close(&c);
  }
}

TEST(writes_that_conform_fail_or_are_corrected_do_not_stop_a_declaration) {
  struct client c, other;
  open_items(&c);
  open_other(&other, &c);
  begin_declaration(&c, NUMBERS);
  ask(&other, "PUT", ITEMS "/a", JSON "If-None-Match: *\r\n", BAD);
  assert_int_equal(other.status, 412);
  expect(&other, "PUT", ITEMS "/b", BAD, 201);
  expect(&other, "PUT", ITEMS "/b", "{\"n\":2}", 200);
  expect(&other, "PUT", ITEMS "/c", BAD, 201);
  expect(&other, "DELETE", ITEMS "/c", NULL, 204);
  /* Others write far more than the declaration could read in the same time. */
  for (; c.next == API_WORKING; ask_on(&c)) {
    assert_true(c.slices < 1000);
    for (int i = 0; i < 10; i++) expect(&other, "POST", ITEMS, "{\"n\":2}", 201);
  }
  end_request(&c);
  assert_int_equal(c.status, 201);
  close_other(&other);
  client_close(&c);
}

TEST(a_violation_behind_more_suspects_than_are_kept_is_found) {
  char target[600];
  struct client c, other;
  open_items(&c);
  open_other(&other, &c);
  begin_declaration(&c, NUMBERS);
  for (int i = 0; i < 140; i++) { /* more than 64 KiB of ids */
    snprintf(target, sizeof target, ITEMS "/%0500d", i);
    ask(&other, "PUT", target, JSON "If-Match: *\r\n", BAD);
    assert_int_equal(other.status, 412);
  }
  expect(&other, "PUT", ITEMS "/z", BAD, 201);
  end_request(&c);
  assert_has(&c, "\"violations\":1,\"documents\":[{\"id\":\"z\"");
  close_other(&other);
  client_close(&c);
}

TEST(endless_suspects_end_a_declaration) {
  struct client c, other;
  open_items(&c);
  open_other(&other, &c);
  begin_declaration(&c, NUMBERS);
  do ask(&other, "PUT", ITEMS "/a", JSON "If-None-Match: *\r\n", BAD);
  while (ask_on(&c) && c.slices < 100000);
  ask_end(&c);
  assert_problem(&c, 409, "write_conflict");
  close_other(&other);
  client_close(&c);
}

TEST(two_declarations_of_one_collection_take_turns) {
  struct client c, other;
  open_items(&c);
  open_other(&other, &c);
  begin_declaration(&c, NUMBERS);
  ask_begin(&other, "PUT", SCHEMA, JSON, slice_of(ANYTHING));
  do assert_true(ask_on(&other));
  while (!other.was_read || other.read.linearizable);
  while (ask_on(&c)) continue;
  ask_end(&c);
  end_request(&other);
  assert_true(c.status == 201 && other.status == 200);
  close_other(&other);
  client_close(&c);
}

TEST(a_declaration_ends_if_another_node_has_led_meanwhile) {
  struct client c;
  open_items(&c);
  begin_declaration(&c, NUMBERS);
  c.view.term += 2;
  end_request(&c);
  assert_int_equal(c.status, 503);
  expect(&c, "GET", SCHEMA, NULL, 404);
  client_close(&c);
}

TEST(a_limited_token_sees_and_takes_only_its_share) {
  char target[100];
  struct client c;
  open_items(&c);
  expect(&c, "PUT", SCHEMA, NUMBERS, 201);
  expect(&c, "POST", "/v1/tokens",
         "{\"name\":\"app\",\"may\":\"write\",\"collections\":[\"app*\"],\"token\":\"app-"
         "0123456789abcdef0123456789abcdef\"}",
         201);
  expect(&c, "POST", "/v1/tokens",
         "{\"name\":\"admin\",\"may\":\"manage\",\"token\":\"admin-0123456789abcdef0123456789abcdef\"}", 201);
  expect(&c, "PUT", "/v1/tokens/anyone", "{\"may\":\"nothing\"}", 200);
  ask(&c, "GET", "/v1/schemas", APP, NULL);
  assert_string_equal(c.body, "[]");
  ask(&c, "PUT", SCHEMA "?dry_run=true", JSON APP, "false");
  assert_problem(&c, 403, "not_allowed");

  int n = 0;
  for (int is_limited = 1; is_limited >= 0; is_limited--) {
    do {
      snprintf(target, sizeof target, "/v1/collections/app%d/schema/current", n);
      ask(&c, "PUT", target,
          is_limited ? JSON APP : JSON "Authorization: Bearer admin-0123456789abcdef0123456789abcdef\r\n",
          "true");
    } while (c.status == 201 && ++n);
    assert_problem(&c, 409, "too_many_schemas");
    assert_int_equal(n, is_limited ? 512 : 1023);
  }
  ask(&c, "PUT", "/v1/collections/app0/schema/current", JSON APP, "{}");
  assert_int_equal(c.status, 200);
  client_close(&c);
}

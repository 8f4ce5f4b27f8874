/* Goal: every way of writing reports a duplicate in a unique index; a declaration waits for its check, and
 * says why that has failed; backups keep uniqueness. The test takes the leader's part in advancing a check.
 */
#include "api_client.h"
#include "store/unique.h"
#include "unit.h"

#define NDJSON "Content-Type: application/x-ndjson\r\n"
#define INDEX ITEMS "/indexes/mail"
#define TAKEN "\"index\":\"mail\",\"other_id\":\"a\""

static void assert_body_has(const struct client *c, const char *text) {
  if (strstr(c->body, text) == NULL) fail_msg("%s is not in %s", text, c->body);
}

static void take_step(struct client *c) {
  struct command step;
  if (fake_replica_read(c->replica) == NULL || !store_next_unique_step(replica_store(c->replica), &step))
    return;
  step.work = 100;
  fake_replica_write(c->replica, &step);
}

/* Like ask(). Whenever the request waits, `meanwhile` is called. */
static void ask_while(struct client *c, const char *method, const char *target, const char *headers,
                      const char *body, void (*meanwhile)(struct client *)) {
  ask_begin(c, method, target, headers, slice_of(body));
  while (ask_on(c)) meanwhile(c);
  ask_end(c);
}

static void open_with_index(struct client *c) {
  client_open(c, LEADER, API_REDIRECT);
  ask(c, "PUT", ITEMS "/a", JSON, "{\"mail\":\"a@x\"}");
  ask(c, "PUT", ITEMS "/b", JSON, "{\"mail\":\"b@x\"}");
  ask_while(c, "PUT", INDEX "?unique=caseless", NULL, "", take_step);
  assert_int_equal(c->status, 201);
  assert_body_has(c, "\"unique\":\"caseless\"}");
}

TEST(every_write_names_the_other_document) {
  static const struct {
    const char *method, *target, *headers, *body;
    int status;
  } writes[] = {
      {"POST", ITEMS, JSON, "{\"mail\":\"A@x\"}", 409},
      {"PUT", ITEMS "/b", JSON, "{\"mail\":[\"A@x\"]}", 409},
      {"PATCH", ITEMS "/b", JSON, "{\"mail\":\"A@x\"}", 409},
      {"PATCH", ITEMS "/c?create=true", JSON, "{\"mail\":\"A@x\"}", 409},
      {"POST", "/v1/transactions", JSON,
       "{\"operations\":[{\"method\":\"put\",\"path\":\"items/c\",\"body\":{\"mail\":\"A@x\"}}]}", 409},
      {"POST", ITEMS, NDJSON, "{\"mail\":\"A@x\"}\n", 200},
      {"POST", ITEMS "?existing=merge", NDJSON, "{\"id\":\"b\",\"mail\":\"A@x\"}\n", 200},
      {"POST", ITEMS, "Content-Type: text/csv\r\n", "id,mail\nc,A@x\n", 200},
      {"POST", "/v1/collections?existing=replace", NDJSON,
       "{\"coracle_backup\":1}\n{\"collection\":\"items\",\"document\":{\"id\":\"c\",\"mail\":\"A@x\"}}\n"
       "{\"end\":true,\"documents\":1}\n",
       409},
  };
  struct client c;
  open_with_index(&c);
  ask(&c, "PUT", INDEX, NULL, NULL); /* this does not end uniqueness */
  assert_int_equal(c.status, 200);
  const struct state_hash before = store_state_hash(replica_store(c.replica));
  for (size_t i = 0; i < sizeof writes / sizeof *writes; i++) {
    ask(&c, writes[i].method, writes[i].target, writes[i].headers, writes[i].body);
    assert_body_has(&c, "\"code\":\"not_unique\"");
    assert_body_has(&c, TAKEN);
    assert_int_equal(c.status, writes[i].status);
  }
  assert_true(state_hash_equal(before, store_state_hash(replica_store(c.replica))));
  ask(&c, "POST", "/v1/transactions", JSON,
      "{\"operations\":[{\"method\":\"patch\",\"path\":\"items/a\",\"body\":{\"mail\":\"b@x\"}},"
      "{\"method\":\"patch\",\"path\":\"items/b\",\"body\":{\"mail\":\"a@x\"}}]}");
  assert_int_equal(c.status, 200);
  ask(&c, "DELETE", INDEX, NULL, NULL);
  ask(&c, "POST", ITEMS, JSON, "{\"mail\":\"a@x\"}");
  assert_int_equal(c.status, 201);
  client_close(&c);
}

TEST(a_retry_is_rejected_again) {
  struct client c;
  open_with_index(&c);
  for (int round = 0; round < 2; round++) {
    ask(&c, "POST", ITEMS, JSON "Idempotency-Key: post\r\n", "{\"mail\":\"a@x\"}");
    assert_problem(&c, 409, "not_unique");
    assert_header(&c, "Idempotency-Replayed", round > 0 ? "true" : NULL);
    ask(&c, "PATCH", ITEMS "/b", JSON "Idempotency-Key: patch\r\n", "{\"mail\":\"a@x\"}");
    assert_problem(&c, 409, "not_unique");
    ask(&c, "POST", "/v1/transactions", JSON "Idempotency-Key: all\r\n",
        "{\"operations\":[{\"method\":\"put\",\"path\":\"items/c\",\"body\":{\"mail\":\"a@x\"}}]}");
    assert_problem(&c, 409, "transaction_failed");
    assert_body_has(&c, "\"code\":\"not_unique\"");
    ask(&c, "DELETE", ITEMS "/a", NULL, NULL); /* the value is free in the second round */
  }
  client_close(&c);
}

TEST(an_expression_is_not_taken_for_a_field) {
  static const char *const targets[] = {
      ITEMS "/indexes/lower(mail)?unique=true", ITEMS "/indexes/team,%20number?unique=true",
      ITEMS "/indexes/team+number?unique=true", ITEMS "/indexes/mail:1?unique=true",
      ITEMS "/indexes/-mail?unique=true",       ITEMS "/indexes/members%5B%5D.mail?unique=true"};
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  for (size_t i = 0; i < sizeof targets / sizeof *targets; i++) {
    ask_while(&c, "PUT", targets[i], NULL, "", take_step);
    assert_problem(&c, 400, "invalid_member");
  }
  ask_while(&c, "PUT", ITEMS "/indexes/team,%2F$id?unique=true", NULL, "", take_step);
  ask(&c, "POST", ITEMS, JSON, "{\"team\":1,\"$id\":1}");
  ask(&c, "POST", ITEMS, JSON, "{\"team\":1,\"$id\":1}");
  assert_problem(&c, 409, "not_unique");
  client_close(&c);
}

static void delete_index(struct client *c) {
  struct command step;
  if (fake_replica_read(c->replica) == NULL || !store_next_unique_step(replica_store(c->replica), &step))
    return;
  fake_replica_write(c->replica, &(struct command){.type = COMMAND_REMOVE_INDEX,
                                                   .collection = slice_of("items"),
                                                   .id = slice_of("mail")});
}

static void let_time_pass(struct client *c) {
  c->view.now_ms += 4000;
}

TEST(a_declaration_says_why_it_has_failed) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  ask(&c, "POST", ITEMS, NDJSON,
      "{\"id\":\"a\",\"mail\":1}\n{\"id\":\"b\",\"mail\":1.0}\n{\"id\":\"c\",\"mail\":[1]}\n");
  ask_while(&c, "PUT", INDEX "?unique=true", NULL, "", take_step);
  assert_problem(&c, 409, "not_unique");
  assert_body_has(&c, "\"documents\":[{\"id\":\"b\",\"other_id\":\"a\"},{\"id\":\"c\",\"other_id\":\"a\"}]");
  ask(&c, "GET", INDEX, NULL, NULL);
  assert_problem(&c, 404, "index_not_found");
  ask_while(&c, "PUT", INDEX "?unique=true", NULL, "", delete_index);
  assert_problem(&c, 409, "write_conflict");

  ask_while(&c, "PUT", INDEX "?unique=true", NULL, "", let_time_pass);
  assert_problem(&c, 504, "outcome_unknown");
  ask(&c, "GET", INDEX, NULL, NULL);
  assert_body_has(&c, "\"check\":{\"unique\":true,\"documents_left\":3}");
  c.view.memory_short = "Memory is short.";
  ask(&c, "PUT", INDEX "?unique=true", NULL, NULL);
  assert_problem(&c, 507, "store_full");
  c.view.memory_short = NULL;
  ask(&c, "PUT", INDEX, NULL, NULL); /* the plain index now outlasts the check */
  ask_while(&c, "PUT", INDEX "?unique=true", NULL, "", take_step);
  assert_problem(&c, 409, "not_unique");
  ask(&c, "GET", INDEX, NULL, NULL);
  assert_true(c.status == 200 && strstr(c.body, "unique") == NULL);
  client_close(&c);
}

TEST(what_cannot_be_unique_is_rejected) {
  static const char *const names[] = {ITEMS "/indexes/*?unique=true", ITEMS "/indexes/a,a?unique=true",
                                      ITEMS "/indexes/a,b,c,d,e?unique=true"};
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
    ask(&c, "PUT", names[i], NULL, NULL);
    assert_problem(&c, 400, "invalid_member");
  }
  ask(&c, "PUT", INDEX "?unique=false", NULL, NULL);
  assert_problem(&c, 400, "invalid_parameter");
  client_close(&c);
}

TEST(a_backup_keeps_uniqueness) {
  struct client from, to;
  open_with_index(&from);
  ask_while(&from, "PUT", ITEMS "/indexes/a,b?unique=true", NULL, "", take_step);
  ask(&from, "GET", "/v1/collections", "Accept: application/x-ndjson\r\n", NULL);
  assert_body_has(&from, "{\"coracle_backup\":11,");
  assert_body_has(&from, "{\"collection\":\"items\",\"unique\":true,\"index\":\"a,b\"}\n"
                         "{\"collection\":\"items\",\"unique\":\"unicode\",\"index\":\"mail\"}\n");
  client_open(&to, LEADER, API_REDIRECT);
  for (int round = 0; round < 2; round++) { /* into an empty cluster, and then over documents to be checked */
    ask_while(&to, "POST", "/v1/collections?existing=replace", NDJSON, from.body, take_step);
    assert_int_equal(to.status, 200);
    ask(&to, "POST", ITEMS, JSON, "{\"mail\":\"A@x\"}");
    assert_body_has(&to, TAKEN);
    ask(&to, "DELETE", INDEX, NULL, NULL);
  }
  ask(&to, "PUT", ITEMS "/twin", JSON, "{\"mail\":\"A@x\"}");
  ask_while(&to, "POST", "/v1/collections?existing=replace", NDJSON, from.body, take_step);
  assert_problem(&to, 409, "not_unique");
  assert_body_has(
      &to, "\"stored\":2,\"rejected\":1,\"rejections\":[{\"line\":3,\"collection\":\"items\",\"code\"");
  client_close(&from);
  client_close(&to);
}

/* Goal: the refusal of a request with an idempotency key is final. Each case has a request refused, changes
 * the documents so that it would succeed, and sends it again. */
#include <stdio.h>

#include "transaction_case.h"
#include "unit.h"

#define A ITEMS "/a"
#define KEY "Idempotency-Key: k\r\n"
#define STOCKED "{\"id\":\"a\",\"n\":5}"
#define SELL                                                                                                 \
  "[{\"op\":\"add\",\"path\":\"/sold\",\"value\":1},"                                                        \
  "{\"op\":\"increment\",\"path\":\"/n\",\"value\":-1,\"min\":0}]"
#define SALE(patch)                                                                                          \
  "{\"operations\":[" PUT_NEW ",{\"method\":\"patch\",\"path\":\"items/a\",\"body\":" patch "}]}"

static void open_sold_out(struct client *c) {
  client_open(c, LEADER, API_REDIRECT);
  put(c, A, "{\"n\":0}");
}

static struct command put_stock(void) {
  return (struct command){
      .type = COMMAND_PUT, .collection = slice_of("items"), .id = slice_of("a"), .body = slice_of(STOCKED)};
}

static void restock(struct client *c) {
  const struct command command = put_stock();
  fake_replica_write(c->replica, &command);
}

/* Returns the status, code and operation of the problem, and of the one within it. The caller frees it. */
static json_t *essence_of_problem(struct client *c) {
  static const char *const details[] = {"detail", "current", "etag", "limit", "id", "changed"};
  json_t *problem = body_json(c);
  for (size_t i = 0; i < sizeof details / sizeof *details; i++) {
    json_object_del(problem, details[i]);
    json_object_del(json_object_get(problem, "problem"), details[i]);
  }
  return problem;
}

/* Closes the client. */
static void assert_refusal_is_final(struct client *c, const char *method, const char *target,
                                    const char *headers, const char *body, int status, const char *code) {
  ask(c, method, target, headers, body);
  assert_int_equal(c->status, status);
  assert_non_null(strstr(c->body, code));
  assert_header(c, "Idempotency-Replayed", NULL);
  json_t *first = essence_of_problem(c);

  restock(c);
  const uint64_t applied = replica_applied(c->replica);
  ask(c, method, target, headers, body);
  assert_int_equal(c->status, status);
  assert_header(c, "Idempotency-Replayed", "true");
  json_t *replay = essence_of_problem(c);
  if (!json_equal(first, replay)) fail_msg("the replay of %s differs: %s", code, c->body);
  assert_int_equal(replica_applied(c->replica), applied);
  json_decref(first);
  json_decref(replay);
  client_close(c);
}

TEST(each_refusal_of_a_patch_is_final) {
  static const struct {
    const char *document, *patch, *sale;
    int status;
    const char *code;
  } cases[] = {
#define CASE(document, patch, status, code) {document, patch, SALE(patch), status, code}
      CASE(NULL, SELL, 404, "document_not_found"),
      CASE("{\"n\":0}", SELL, 422, "increment_out_of_range"),
      CASE("{\"n\":\"none\"}", SELL, 422, "patch_not_applicable"),
      CASE("{\"n\":0}", "[{\"op\":\"test\",\"path\":\"/n\",\"value\":5}]", 422, "patch_test_failed"),
#undef CASE
  };
  for (size_t i = 0; i < 2 * sizeof cases / sizeof *cases; i++) {
    struct client c;
    client_open(&c, LEADER, API_REDIRECT);
    if (cases[i / 2].document != NULL) put(&c, A, cases[i / 2].document);
    if (i % 2 == 0)
      assert_refusal_is_final(&c, "PATCH", A, JSON KEY, cases[i / 2].patch, cases[i / 2].status,
                              cases[i / 2].code);
    else
      assert_refusal_is_final(&c, "POST", TRANSACTIONS, JSON KEY, cases[i / 2].sale, 409, cases[i / 2].code);
  }
}

/* The refusal takes revision 18, and the new stock 19. */
TEST(a_failed_condition_is_final) {
  struct client c;
  open_sold_out(&c);
  assert_refusal_is_final(&c, "PATCH", A, JSON KEY "If-Match: \"19\"\r\n", "{}", 412,
                          "\"current\":{\"id\":\"a\",\"n\":0}");
  open_sold_out(&c);
  assert_refusal_is_final(&c, "POST", TRANSACTIONS, JSON KEY, SALE("{},\"if_match\":\"19\""), 409,
                          "precondition_failed");
}

TEST(the_refusal_of_a_claim_is_final) {
  struct client c;
  open_sold_out(&c);
  assert_refusal_is_final(&c, "PATCH", ITEMS "?n:gte=0&limit=1", JSON KEY, SELL, 422,
                          "\"id\":\"a\",\"changed\":0");
}

TEST(too_large_a_result_is_final) {
  enum { DOCUMENTS = 70 }; /* they exceed a log entry */
  struct client c;
  struct bytes document = {0}, body = {0};
  bytes_printf(&document, "{\"n\":\"%0*d\"}", CLIENT_DOCUMENT_BYTES_MAX - 100, 0);
  client_open(&c, LEADER, API_REDIRECT);
  put(&c, A, bytes_text(&document));
  assert_refusal_is_final(&c, "PATCH", A, JSON KEY, "[{\"op\":\"copy\",\"from\":\"/n\",\"path\":\"/m\"}]",
                          413, "document_too_large");

  client_open(&c, LEADER, API_REDIRECT);
  for (int i = 0; i < DOCUMENTS; i++) {
    char target[64];
    snprintf(target, sizeof target, ITEMS "/%d", i);
    put(&c, target, bytes_text(&document));
    bytes_printf(&body, "%s{\"method\":\"patch\",\"path\":\"items/%d\",\"body\":{}}",
                 i == 0 ? "{\"operations\":[" : ",", i);
  }
  bytes_append_string(&body, "]}");
  assert_refusal_is_final(&c, "POST", TRANSACTIONS, JSON KEY, bytes_text(&body), 413,
                          "transaction_too_large");
  bytes_close(&document);
  bytes_close(&body);
}

/* These patches are taken for mistakes only while "n" is an array or an object. */
TEST(an_invalid_patch_is_final_if_the_document_makes_it_so) {
#define REMOVE "[{\"op\":\"remove\",\"path\":\"/n\",\"value\":5}]"
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  put(&c, A, "{\"n\":[5,6]}");
  assert_refusal_is_final(&c, "PATCH", A, JSON KEY, REMOVE, 400, "invalid_patch");
  client_open(&c, LEADER, API_REDIRECT);
  put(&c, A, "{\"n\":[5,6]}");
  assert_refusal_is_final(&c, "POST", TRANSACTIONS, JSON KEY, SALE(REMOVE), 400, "\"operation\":1");
  client_open(&c, LEADER, API_REDIRECT);
  put(&c, A, "{\"n\":{\"m\":1}}");
  assert_refusal_is_final(&c, "PATCH", A, JSON KEY, "{\"n.m\":2}", 400, "invalid_patch");
}

TEST(a_malformed_patch_leaves_its_key_free) {
  struct client c;
  open_sold_out(&c);
  ask(&c, "PATCH", A, JSON KEY, "[{\"op\":\"sell\",\"path\":\"/n\"}]");
  assert_problem(&c, 400, "invalid_patch");
  ask(&c, "PATCH", A, JSON KEY, "[{\"op\":\"increment\",\"path\":\"/n\",\"value\":1,\"minimum\":0}]");
  assert_problem(&c, 400, "invalid_patch");
  ask(&c, "PATCH", A, JSON KEY, "{}");
  assert_int_equal(c.status, 200);
  client_close(&c);
}

TEST(a_refusal_without_a_key_writes_nothing) {
  struct client c;
  open_sold_out(&c);
  ask(&c, "PATCH", A, JSON, SELL);
  assert_problem(&c, 422, "increment_out_of_range");
  assert_int_equal(replica_applied(c.replica), 17);
  client_close(&c);
}

/* ---- The record ---- */

static void run_to_proposal(struct client *c, const char *method, const char *target, const char *body) {
  ask_begin(c, method, target, JSON KEY, slice_of(body));
  while (fake_replica_waiting(c->replica) == 0) assert_true(ask_on(c));
}

static void run_to_end(struct client *c) {
  while (ask_on(c)) continue;
  ask_end(c);
}

/* Logs and images hold these bytes, so they must not change. */
TEST(the_record_is_a_failed_write_with_a_note) {
  for (int is_transaction = 0; is_transaction <= 1; is_transaction++) {
    struct client c;
    struct store_key key;
    open_sold_out(&c);
    run_to_proposal(&c, is_transaction ? "POST" : "PATCH", is_transaction ? TRANSACTIONS : A,
                    is_transaction ? SALE(SELL) : SELL);
    const struct command_once once = c.call.once;
    run_to_end(&c);
    assert_true(store_find_idempotency_key(replica_store(c.replica), once.key, &key));
    assert_int_equal(key.outcome, is_transaction ? STORE_REFUSED : STORE_PRECONDITION_FAILED);
    assert_memory_equal(key.once.note,
                        is_transaction ? "\0refusal\4\1\2\0\0\0\0" : "\0refusal\4\x80\2\0\0\0\0",
                        sizeof key.once.note);
    assert_int_equal(store_documents(replica_store(c.replica)), 1);
    client_close(&c);
  }
}

/* Another copy of the request enters the log just before the record. */
static void ask_overtaken(struct client *c, const char *target, enum command_condition condition) {
  struct command copy = put_stock();
  copy.condition = condition;
  copy.once = &c->call.once;
  run_to_proposal(c, "PATCH", target, SELL);
  fake_replica_overtake(c->replica, &copy, 1);
  assert_true(ask_on(c));
}

TEST(a_copy_that_came_first_decides) {
  struct client c;
  open_sold_out(&c);
  ask_overtaken(&c, A, COMMAND_ALWAYS);
  run_to_end(&c);
  assert_int_equal(c.status, 200);
  assert_header(&c, "Idempotency-Replayed", "true");
  client_close(&c);
}

/* The copy has lost a race to create the document, so the request continues under its next key. */
TEST(a_copy_that_lost_a_race_decides_nothing) {
  struct client c;
  open_sold_out(&c);
  ask_overtaken(&c, A "?create=true", COMMAND_CREATE);
  restock(&c);
  run_to_end(&c);
  assert_string_equal(c.body, "{\"id\":\"a\",\"n\":4,\"sold\":1}");
  client_close(&c);

  open_sold_out(&c);
  ask_overtaken(&c, A "?create=true", COMMAND_CREATE);
  run_to_end(&c);
  assert_problem(&c, 422, "increment_out_of_range");
  restock(&c);
  ask(&c, "PATCH", A "?create=true", JSON KEY, SELL);
  assert_problem(&c, 422, "increment_out_of_range");
  client_close(&c);
}

TEST(a_refusal_that_is_not_recorded_is_not_final) {
  struct client c;
  open_sold_out(&c);
  const struct api_view healthy = c.view;
  c.view.disk_full = "The disk is full.";
  ask(&c, "PATCH", A, JSON KEY, SELL);
  assert_problem(&c, 507, "disk_full");
  c.view = healthy;
  c.view.memory_short = "Memory is low.";
  c.view.memory_full = true;
  ask(&c, "PATCH", ITEMS "/b", JSON KEY, SELL);
  assert_problem(&c, 503, "busy");
  c.view = healthy;
  c.verdict = REPLICA_UNKNOWN;
  ask(&c, "PATCH", A, JSON KEY, SELL);
  assert_problem(&c, 504, "outcome_unknown");
  c.verdict = REPLICA_APPLIED;
  restock(&c);
  ask(&c, "PATCH", A, JSON KEY, SELL);
  assert_int_equal(c.status, 200);
  client_close(&c);
}

#define DELETE_IF(condition, more)                                                                           \
  "{\"operations\":[{\"method\":\"check\",\"path\":\"items\",\"" condition                                   \
  "\":\"*\"},{\"method\":\"delete\",\"path\":\"items/a\"}" more "]}"

TEST(a_full_node_takes_or_refuses_a_transaction_of_deletes) {
  for (int is_disk = 0; is_disk <= 1; is_disk++) {
    struct client c;
    open_sold_out(&c);
    if (is_disk) {
      c.view.disk_full = "The disk is full.";
      c.view.has_drop_reserve = true;
      ask(&c, "POST", "/v1/transactions", JSON, DELETE_IF("if_match", ""));
      assert_problem(&c, 507, "disk_full");
      ask(&c, "DELETE", ITEMS "?id=a&limit=all", NULL, NULL);
      assert_int_equal(c.status, 507);
      c.view.has_delete_reserve = true;
    } else {
      c.view.memory_short = "Memory is low.";
      c.view.memory_full = true;
    }
    ask(&c, "POST", "/v1/transactions", JSON KEY, DELETE_IF("if_match", "," PUT_NEW));
    assert_int_equal(c.status, 507);
    ask(&c, "POST", "/v1/transactions", JSON KEY, DELETE_IF("if_none_match", "," PUT_NEW));
    assert_int_equal(c.status, is_disk ? 507 : 503);
    ask(&c, "POST", "/v1/transactions", JSON "Idempotency-Key: other\r\n", DELETE_IF("if_match", ""));
    assert_int_equal(c.status, 200);
    assert_refusal_is_final(&c, "POST", "/v1/transactions", JSON KEY, DELETE_IF("if_match", ""), 409,
                            "precondition_failed");
  }
}

/* Goal: the retry of an interrupted bulk change with an idempotency key changes each remaining document once.
 * Method: the API above a real store. The leader loses its office while a chosen entry is in the log. */
#include <stdio.h>

#include "patch_case.h"
#include "store/progress.h"
#include "unit.h"

#define ALL ITEMS "?n:gte=0&limit=all"
#define INCREMENT "[{\"op\":\"increment\",\"path\":\"/n\",\"value\":1}]"

static void put_item(struct client *c, const char *collection, int number, int n) {
  char id[16], body[80];
  snprintf(id, sizeof id, "%04d", number);
  snprintf(body, sizeof body, "{\"id\":\"%s\",\"n\":%d,\"item\":\"%s\"}", id, n, id);
  fake_replica_write(c->replica, &(struct command){.type = COMMAND_PUT,
                                                   .collection = slice_of(collection),
                                                   .id = slice_of(id),
                                                   .body = slice_of(body)});
}

static void open_with_items(struct client *c, int n) {
  client_open(c, LEADER, API_REDIRECT);
  for (int i = 0; i < n; i++) put_item(c, "items", i, 0);
}

static const char *headers_of(const char *method) {
  return strcmp(method, "PATCH") == 0 ? KEY JSON : KEY;
}

static void begin(struct client *c, const char *method, const char *target) {
  ask_begin(c, method, target, headers_of(method),
            strcmp(method, "PATCH") == 0 ? slice_of(INCREMENT) : (struct slice){0});
}

static void run_to_proposal(struct client *c) {
  while (fake_replica_waiting(c->replica) == 0) assert_true(ask_on(c));
}

static void run_to_end(struct client *c) {
  while (ask_on(c)) continue;
  ask_end(c);
}

/* Applies so many more entries of the running request, and loses the next one. */
static void interrupt_after(struct client *c, int entries_n) {
  for (int i = 0; i < entries_n; i++) {
    run_to_proposal(c);
    assert_true(ask_on(c));
  }
  c->verdict = REPLICA_UNKNOWN;
  run_to_end(c);
  c->verdict = REPLICA_APPLIED;
  assert_problem(c, 503, "change_interrupted");
  assert_header(c, "Retry-After", "1");
}

static void expect_retry(struct client *c, const char *method, const char *target, int status,
                         const char *part) {
  begin(c, method, target);
  run_to_end(c);
  if (c->status != status || strstr(c->body, part) == NULL) fail_msg("%d %s", c->status, c->body);
}

static void assert_count(struct client *c, const char *target, const char *n) {
  ask(c, "GET", target, NULL, NULL);
  assert_header(c, "X-Total-Count", n);
}

TEST(a_retry_continues_behind_the_last_batch_and_repeats_its_lost_races) {
  struct client c;
  open_with_items(&c, 600);
  begin(&c, "PATCH", ALL);
  run_to_proposal(&c);
  const struct command overtaking[] = {{.type = COMMAND_PUT,
                                        .collection = slice_of("items"),
                                        .id = slice_of("0003"),
                                        .body = slice_of("{\"id\":\"0003\",\"n\":0}")},
                                       {.type = COMMAND_PUT,
                                        .collection = slice_of("items"),
                                        .id = slice_of("0004"),
                                        .body = slice_of("{\"id\":\"0004\",\"n\":-1}")}};
  fake_replica_overtake(
      c.replica, &(struct command){.type = COMMAND_BATCH, .operations = overtaking, .operations_n = 2}, 1);
  assert_true(ask_on(&c));
  interrupt_after(&c, 0);
  assert_non_null(strstr(c.body, "\"changed\":254}"));

  /* The leftovers must also outlast an attempt that stores nothing. One of them no longer matches. */
  begin(&c, "PATCH", ALL);
  interrupt_after(&c, 0);
  expect_retry(&c, "PATCH", ALL, 200, "{\"changed\":599}");
  assert_header(&c, "Idempotency-Replayed", NULL);
  expect_retry(&c, "PATCH", ALL, 200, "{\"changed\":599}");
  assert_header(&c, "Idempotency-Replayed", "true");
  assert_count(&c, ITEMS "?n:eq=1", "599");
  client_close(&c);
}

TEST(a_limit_counts_all_attempts) {
  struct client c;
  open_with_items(&c, 600);
  begin(&c, "DELETE", ITEMS "?n:eq=0&limit=300");
  interrupt_after(&c, 1);
  put_item(&c, "items", 0, 0); /* a new document with the id of a deleted one stays */
  expect_retry(&c, "DELETE", ITEMS "?n:eq=0&limit=300", 200,
               "{\"changed\":300,\"documents\":[{\"id\":\"0000\"");
  assert_non_null(strstr(c.body, "\"0299\"}]}")); /* the documents of both attempts */
  assert_count(&c, ITEMS "?id:lt=0300", "1");
  assert_count(&c, ITEMS, "301");
  client_close(&c);
}

TEST(a_change_that_writes_in_transactions_continues_too) {
  struct client c;
  open_with_items(&c, 600);
  fake_replica_write(c.replica, &(struct command){.type = COMMAND_DECLARE_UNIQUE,
                                                  .collection = slice_of("items"),
                                                  .id = slice_of("item"),
                                                  .unique = UNIQUE_EXACT,
                                                  .work = UINT16_MAX});
  begin(&c, "PATCH", ALL);
  interrupt_after(&c, 2);
  expect_retry(&c, "PATCH", ALL, 200, "{\"changed\":600}");
  assert_count(&c, ITEMS "?n:eq=1", "600");
  client_close(&c);
}

TEST(the_cascades_of_all_attempts_are_counted) {
  struct client c;
  open_with_items(&c, 600);
  for (int i = 0; i < 600; i++) put_item(&c, "parts", i, 0);
  ask(&c, "PUT", "/v1/collections/parts/references/item?to=items&on_delete=cascade", NULL, NULL);
  assert_int_equal(c.status, 201);
  begin(&c, "DELETE", ALL);
  interrupt_after(&c, 1);
  expect_retry(&c, "DELETE", ALL, 200, "{\"changed\":600,\"cascaded\":{\"parts\":600}}");
  client_close(&c);
}

TEST(a_sorted_change_does_not_continue) {
  struct client c;
  open_with_items(&c, 600);
  begin(&c, "PATCH", ALL "&sort=n");
  interrupt_after(&c, 1);
  for (int retries = 0; retries < 2; retries++) {
    expect_retry(&c, "PATCH", ALL "&sort=n", 409, "\"changed\":256}");
    assert_problem(&c, 409, "change_incomplete");
    assert_header(&c, "Retry-After", NULL);
    assert_non_null(header(&c, "Coracle-Change"));
  }
  assert_count(&c, ITEMS "?n:eq=1", "256");
  client_close(&c);
}

TEST(an_attempt_that_another_has_overtaken_writes_nothing) {
  struct client c;
  struct bytes progress = {0};
  open_with_items(&c, 10);
  begin(&c, "PATCH", ALL);
  run_to_proposal(&c);
  const struct command_once once = c.call.once;
  command_progress_encode(&(struct command_progress){0}, &progress);
  fake_replica_overtake(
      c.replica,
      &(struct command){.type = COMMAND_PROGRESS, .once = &once, .progress = slice_of_bytes(&progress)}, 1);
  run_to_end(&c);
  assert_problem(&c, 503, "change_interrupted");
  assert_count(&c, ITEMS "?n:eq=1", "0");
  expect_retry(&c, "PATCH", ALL, 200, "{\"changed\":10}");
  bytes_close(&progress);
  client_close(&c);
}

TEST(a_small_change_takes_one_entry) {
  struct client c;
  open_with_items(&c, 10);
  const uint64_t before = replica_applied(c.replica);
  expect_retry(&c, "PATCH", ALL, 200, "{\"changed\":10}");
  assert_int_equal(replica_applied(c.replica), before + 1);
  assert_false(store_has_unfinished_change(replica_store(c.replica), c.call.once.key));
  client_close(&c);
}

TEST(a_full_node_accepts_a_keyed_delete) {
  struct client c;
  open_with_items(&c, 600);
  c.view.memory_short = "The memory is full.";
  c.view.disk_full = "The disk is full.";
  c.view.memory_full = c.view.memory_out = c.view.has_delete_reserve = c.view.has_drop_reserve = true;
  expect_retry(&c, "DELETE", ITEMS "?n:eq=1&limit=all", 200, "{\"changed\":0}");
  assert_int_equal(store_progress_bytes(replica_store(c.replica)), 0);
  expect_retry(&c, "DELETE", ALL, 200, "{\"changed\":600}");
  expect_retry(&c, "DELETE", ALL, 200, "{\"changed\":600}");
  client_close(&c);
}

TEST(a_dry_run_leaves_its_key_unused) {
  struct client c;
  open_with_items(&c, 10);
  expect_retry(&c, "DELETE", ALL "&dry_run=true", 200, "\"changed\":10");
  expect_retry(&c, "DELETE", ALL, 200, "{\"changed\":10}");
  client_close(&c);
}

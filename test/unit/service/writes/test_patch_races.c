/* PATCH while others write: patches that are computed again, chains of patches, refusals, and turns. */
#include <stdio.h>
#include <stdlib.h>

#include "crowd.h"
#include "patch_case.h"
#include "unit.h"

#define INCREMENT "[{\"op\":\"increment\",\"path\":\"/n\",\"value\":1,\"from\":0}]"
#define SELL "[{\"op\":\"increment\",\"path\":\"/n\",\"value\":-1,\"min\":0}]"
#define TEXT(literal)                                                                                        \
  { literal, sizeof literal - 1 }
#define WRITE_A .collection = TEXT("items"), .id = TEXT("a")

static const struct command put_seven = {
    .type = COMMAND_PUT, WRITE_A, .body = TEXT("{\"id\":\"a\",\"n\":7}")};
static const struct command delete_a = {.type = COMMAND_DELETE, WRITE_A};

/* ---- Writes that the leader has not foreseen ---- */

TEST(a_patch_is_computed_again) {
  struct client c;
  open_with(&c, "{\"n\":0}");
  fake_replica_overtake(c.replica, &put_seven, 3);
  for (int i = 0; i < 2; i++) {
    ask(&c, "PATCH", A, PATCH KEY, INCREMENT);
    assert_int_equal(c.status, 200);
    assert_header(&c, "Idempotency-Replayed", i == 0 ? NULL : "true");
  }
  assert_document(&c, "{\"id\":\"a\",\"n\":8}", "\"24\"");
  client_close(&c);
}

TEST(a_patch_gives_up_after_16_attempts) {
  struct client c;
  open_with(&c, "{}");
  fake_replica_overtake(c.replica, &put_seven, 100);
  ask(&c, "PATCH", A, MERGE, "{\"x\":1}");
  assert_problem(&c, 409, "write_conflict");
  assert_int_equal(replica_applied(c.replica), 17 + 2 * 16);
  client_close(&c);
}

TEST(each_attempt_can_be_refused) {
  struct client c;
  open_with(&c, "{\"n\":1}");
  fake_replica_overtake(c.replica, &put_seven, 1);
  ask(&c, "PATCH", A, MERGE "If-Match: \"17\"\r\n", "{\"x\":1}");
  assert_problem(&c, 412, "precondition_failed");
  assert_header(&c, "ETag", "\"18\"");
  assert_non_null(strstr(c.body, "\"current\":{\"id\":\"a\",\"n\":7}"));
  ask(&c, "PUT", A, JSON, "{\"n\":1}");
  fake_replica_overtake(c.replica, &put_seven, 1);
  ask(&c, "PATCH", A, PATCH, "[{\"op\":\"test\",\"path\":\"/n\",\"value\":1}]");
  assert_problem(&c, 422, "patch_test_failed");
  fake_replica_overtake(c.replica, &delete_a, 1);
  ask(&c, "PATCH", A, MERGE, "{\"x\":1}");
  assert_problem(&c, 404, "document_not_found");
  client_close(&c);
}

/* ---- A crowd of clients at one node ---- */

static void open_crowd(const char *document) {
  if (document != NULL)
    open_with(&first, document);
  else
    client_open(&first, LEADER, API_REDIRECT);
  crowd_n = proposals_n = 0;
}

static void assert_all_succeeded(void) {
  for (size_t i = 0; i < crowd_n; i++) assert_in_range(crowd[i].status, 200, 201);
}

static const struct store_record *stored_a(void) {
  return store_get(replica_store(first.replica), slice_of("items"), slice_of("a"));
}

/* ---- Chains ---- */

TEST(patches_and_transactions_share_one_commit_and_need_no_read) {
  open_crowd(NULL);
  join("PATCH", A "?create=true", PATCH, INCREMENT);
  join("PATCH", A "?create=true", PATCH, INCREMENT);
  join("PATCH", A, MERGE, "{}"); /* it changes nothing, but still gives a new revision */
  join("POST", "/v1/transactions", JSON,
       "{\"operations\":[{\"method\":\"post\",\"path\":\"sold\",\"body\":{}},"
       "{\"method\":\"patch\",\"path\":\"items/a\",\"body\":" INCREMENT "}]}");
  const struct client *last = join("PATCH", A, PATCH, INCREMENT);
  assert_null(fake_replica_read(first.replica));
  assert_int_equal(finish_proposals(REPLICA_APPLIED), 5);
  assert_all_succeeded();
  assert_string_equal(last->body, "{\"id\":\"a\",\"n\":4}");
  close_crowd();
}

TEST(a_patch_builds_on_plain_writes) {
  static const struct command drop = {.type = COMMAND_DROP, .collection = TEXT("items")};
  const struct command *const writes[] = {&put_seven, &delete_a, &drop};
  for (size_t i = 0; i < 3; i++) {
    open_crowd("{\"n\":100}");
    fake_replica_propose(first.replica, writes[i]);
    const struct client *c = join("PATCH", A "?create=true", PATCH, INCREMENT);
    assert_int_equal(finish_proposals(REPLICA_APPLIED), 2);
    assert_string_equal(c->body, i == 0 ? "{\"id\":\"a\",\"n\":8}" : "{\"id\":\"a\",\"n\":1}");
    close_crowd();
  }
}

/* Both writes of the batch have the same revision, so it would not show if the second one failed. */
TEST(a_batch_is_no_base) {
  const struct command writes[] = {
      put_seven, {.type = COMMAND_PUT, .condition = COMMAND_IF_PRESENT, WRITE_A, .body = TEXT("{\"n\":50}")}};
  open_crowd("{}");
  fake_replica_propose(first.replica,
                       &(struct command){.type = COMMAND_BATCH, .operations = writes, .operations_n = 2});
  const struct client *c = join("PATCH", A, PATCH, INCREMENT);
  assert_int_equal(fake_replica_waiting(first.replica), 1);
  finish_all();
  assert_string_equal(c->body, "{\"id\":\"a\",\"n\":51}");
  close_crowd();
}

TEST(if_match_never_names_a_pending_revision) {
  open_crowd("{}");
  join("PATCH", A, PATCH, INCREMENT);
  join("PATCH", A, PATCH "If-Match: \"18\"\r\n", INCREMENT);
  assert_int_equal(fake_replica_waiting(first.replica), 1);
  finish_all(); /* the client may have read that revision at a node that had applied it */
  assert_all_succeeded();
  close_crowd();
}

/* The first patch turns out to be a retry of a write that was not applied yet. */
TEST(a_replayed_patch_is_no_base) {
  open_crowd("{}");
  struct client *retry = arrive("PATCH", A, PATCH KEY, INCREMENT);
  struct command original = put_seven;
  original.once = &retry->call.once;
  fake_replica_propose(first.replica, &original);
  work();
  const struct client *next = join("PATCH", A, PATCH, INCREMENT);
  assert_int_equal(fake_replica_waiting(first.replica), 3);
  finish_all();
  assert_header(retry, "Idempotency-Replayed", "true");
  assert_string_equal(next->body, "{\"id\":\"a\",\"n\":8}");
  close_crowd();
}

/* The chain breaks at its first patch, again and again. */
TEST(broken_chains_cost_linear_work) {
  open_crowd("{}");
  while (crowd_n < CROWD) join("PATCH", A, PATCH, INCREMENT);
  for (int round = 0; round < 30; round++) {
    fake_replica_overtake(first.replica, &put_seven, 1);
    finish_proposals(REPLICA_APPLIED);
    finish_reads(REPLICA_READABLE);
  }
  finish_all();
  assert_all_succeeded();
  assert_in_range(proposals_n, CROWD, 5 * CROWD);
  close_crowd();
}

TEST(a_chain_is_bounded_in_bytes) {
  enum { BYTES = 60000, CHAINED = 2 * 1024 * 1024 / BYTES + 1 };
  char *document = malloc(BYTES);
  snprintf(document, BYTES, "{\"x\":\"%0*d\"}", BYTES - 20, 0);
  open_crowd(document);
  while (crowd_n < CROWD) join("PATCH", A, PATCH, INCREMENT);
  work();
  assert_int_equal(fake_replica_waiting(first.replica), CHAINED);
  assert_true(api_call_bytes(&crowd[CROWD - 1].call) > BYTES); /* its response is counted while it waits */
  finish_all();
  assert_all_succeeded();
  assert_int_equal(proposals_n, CROWD);
  free(document);
  close_crowd();
}

/* ---- Expiry ---- */

#define LIMITER A "?create=true&expires_in=60&renew=false"

TEST(a_chain_keeps_the_deadline_of_its_pending_base) {
  open_crowd(NULL);
  const uint64_t clock_ms = replica_clock_ms(first.replica, first.view.now_ms);
  join("PATCH", LIMITER, PATCH, INCREMENT);
  first.view.now_ms += 5000;
  join("PATCH", LIMITER, PATCH, INCREMENT);
  join("PATCH", A, PATCH, INCREMENT);
  assert_int_equal(finish_proposals(REPLICA_APPLIED), 3);
  assert_all_succeeded();
  assert_in_range(store_record_expires_ms(stored_a()) - clock_ms, 60000, 61000);
  close_crowd();
}

TEST(a_busy_document_still_expires) {
  open_crowd(NULL);
  ask(&first, "PATCH", LIMITER, PATCH, INCREMENT);
  first.view.now_ms += 61000;
  struct client *c = join("PATCH", LIMITER, PATCH, INCREMENT);
  assert_int_equal(fake_replica_waiting(first.replica), 0);
  fake_replica_write(first.replica, &delete_a);
  finish_all();
  assert_int_equal(c->status, 201);

  /* The deletion may be far behind, so a patch waits only a second for it. */
  first.view.now_ms += 61000;
  c = join("PATCH", LIMITER, PATCH, INCREMENT);
  c->view.now_ms += 1000;
  finish_reads(REPLICA_TOO_LATE);
  assert_int_equal(finish_proposals(REPLICA_APPLIED), 1);
  close_crowd();
}

/* ---- Refusals ---- */

TEST(a_refusal_waits_for_the_write_that_causes_it) {
  for (int is_committed = 0; is_committed <= 1; is_committed++) {
    open_crowd("{\"n\":1}");
    join("PATCH", A, PATCH, SELL);
    const struct client *late = join("PATCH", A, PATCH, SELL);
    assert_true(fake_replica_read(first.replica)->linearizable);
    for (int i = 0; i < 20; i++) finish_reads(REPLICA_READABLE);
    assert_int_equal(late->next, API_WAITING);
    finish_proposals(is_committed ? REPLICA_APPLIED : REPLICA_UNKNOWN);
    finish_all();
    assert_int_equal(late->status, is_committed ? 422 : 200);
    close_crowd();
  }
}

/* The read has completed, and the store accepts the patch, but another pending write refuses it. */
TEST(a_second_refusal_is_confirmed_too) {
  open_crowd("{\"n\":0}");
  const struct client *c = join("PATCH", A, PATCH, SELL);
  fake_replica_write(first.replica, &put_seven);
  fake_replica_propose(first.replica, &delete_a);
  finish_reads(REPLICA_READABLE);
  assert_int_equal(c->next, API_WAITING);
  finish_proposals(REPLICA_UNKNOWN);
  finish_all();
  assert_string_equal(c->body, "{\"id\":\"a\",\"n\":6}");
  close_crowd();
}

/* The read brings what a newer leader has committed: new stock, or this very request. */
TEST(a_refusal_waits_for_a_read) {
  for (int is_retry = 0; is_retry <= 1; is_retry++) {
    open_crowd("{\"n\":0}");
    struct client *c = join("PATCH", A, PATCH KEY, SELL);
    assert_int_equal(c->next, API_WAITING);
    const struct command sale = {
        .type = COMMAND_PUT, WRITE_A, .body = TEXT("{\"n\":0}"), .once = &c->call.once};
    fake_replica_write(first.replica, is_retry ? &sale : &put_seven);
    finish_all();
    assert_int_equal(c->status, 200);
    assert_header(c, "Idempotency-Replayed", is_retry ? "true" : NULL);
    close_crowd();
  }
}

/* ---- Turns ---- */

#define BOTH                                                                                                 \
  "{\"operations\":[{\"method\":\"patch\",\"path\":\"items/a\",\"body\":" INCREMENT                          \
  "},{\"method\":\"patch\",\"path\":\"items/b\",\"body\":" INCREMENT "}]}"

/* Returns a client whose request has its turn, and needs more slices. */
static struct client *join_slowly(const char *method, const char *target, const char *body) {
  first.budget = 1;
  struct client *c = join(method, target, JSON, body);
  first.budget = 0;
  while (!c->call.blocks_others) assert_true(ask_on(c));
  assert_int_equal(c->next, API_WORKING);
  return c;
}

TEST(a_slow_transaction_over_two_documents_is_not_overtaken) {
  open_crowd("{}");
  ask(&first, "PUT", ITEMS "/b", JSON, "{}");
  const struct client *both = join_slowly("POST", "/v1/transactions", BOTH);
  assert_int_equal(join("PATCH", A, PATCH, INCREMENT)->next, API_SLEEPING);
  assert_int_equal(join("POST", "/v1/transactions", JSON, BOTH)->next, API_SLEEPING);
  assert_int_equal(join("PATCH", ITEMS "/b", PATCH, INCREMENT)->next, API_SLEEPING);
  assert_int_equal(join("PATCH", ITEMS "/c?create=true", PATCH, INCREMENT)->next, API_WAITING);
  finish_all();
  assert_all_succeeded();
  assert_int_equal(proposals_n, crowd_n);
  assert_non_null(strstr(both->body, "{\"id\":\"b\",\"n\":1}"));
  assert_string_equal(crowd[3].body, "{\"id\":\"b\",\"n\":3}");
  close_crowd();
}

/* The pending base is refused while the patch is computed, and another write gets its index. */
TEST(a_slow_patch_notices_that_its_base_was_replaced) {
  open_crowd("{}");
  join("PATCH", A, PATCH, INCREMENT);
  const struct client *slow = join_slowly("PATCH", A, INCREMENT);
  struct replica_result result;
  fake_replica_finish(first.replica, REPLICA_BUSY, &result);
  deliver(&result);
  fake_replica_propose(first.replica, &put_seven);
  finish_all();
  assert_string_equal(slow->body, "{\"id\":\"a\",\"n\":8}");
  close_crowd();
}

/* The import has lost twice. New patches then wait behind it, and it waits for the pending one. */
TEST(a_merging_import_takes_its_turn) {
  open_crowd("{}");
  fake_replica_overtake(first.replica, &put_seven, 2);
  struct client *import = arrive("POST", ITEMS "?existing=merge", "Content-Type: " API_STREAMED_TYPE "\r\n",
                                 "{\"id\":\"a\",\"x\":1}\n");
  while (replica_applied(first.replica) < 17 + 4) assert_true(ask_on(import));
  join("PATCH", A, PATCH, INCREMENT);
  work();
  const struct client *last = join("PATCH", A, PATCH, INCREMENT);
  assert_int_equal(last->next, API_SLEEPING);
  finish_all();
  assert_int_equal(proposals_n, 3);
  assert_string_equal(last->body, "{\"id\":\"a\",\"n\":9,\"x\":1}");
  close_crowd();
}

TEST(clients_may_leave_the_queue) {
  open_crowd("{}");
  join_slowly("PATCH", A, INCREMENT);
  for (int i = 0; i < 3; i++) join("PATCH", A, PATCH, INCREMENT);
  for (int i = 0; i < 3; i++) { /* one from the middle, the first, and the one that was just woken */
    struct client *c = &crowd[(int[]){2, 0, 1}[i]];
    assert_true(api_cancel(c->replica, &c->call));
    c->next = API_RESPONDED;
  }
  finish_all();
  assert_string_equal(crowd[3].body, "{\"id\":\"a\",\"n\":1}");
  close_crowd();
}

/* The leader would refuse the proposal. If nothing is applied any more, the patch gives up after 5 s. */
TEST(a_patch_waits_while_leadership_is_handed_over) {
  open_crowd("{}");
  struct client *c = arrive("PATCH", A, PATCH, INCREMENT);
  c->view.is_transferring = true;
  work();
  for (int i = 0; i < 5; i++) {
    c->view.now_ms += 1000;
    assert_int_equal(finish_reads(REPLICA_TOO_LATE), 1);
  }
  assert_problem(c, 409, "write_conflict");
  close_crowd();
}

TEST(a_patch_is_computed_only_with_its_memory) {
  open_crowd("{}");
  struct client *c = arrive("PATCH", A, PATCH, INCREMENT);
  c->call.reservable_bytes = 0;
  for (int i = 0; i < 100; i++) assert_true(ask_on(c) && c->next == API_WORKING);
  c->call.reservable_bytes = c->call.wanted_bytes;
  while (ask_on(c)) continue;
  read_answer(c);
  assert_int_equal(c->status, 200);
  close_crowd();
}

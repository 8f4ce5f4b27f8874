/* Goal: what the log, a limit or a lost lead does to a batch of lines is said of each of them, and nothing is
 * tried after that which the client could not know of; and clients that go leave nothing behind. */
#include "api_lines.h"
#include "unit.h"

/* ---- The log ---- */

static struct bytes many_lines(int count) {
  struct bytes lines = {0};
  for (int i = 0; i < count; i++) bytes_printf(&lines, "{\"id\":\"%04d\"}\n", i);
  return lines;
}

/* Of those from `first` on. */
static void assert_results(const struct client *c, size_t first, size_t n, int status, const char *code) {
  json_t *results = results_of(c);
  assert_true(first + n <= json_array_size(results));
  for (size_t i = first; i < first + n; i++) {
    assert_int_equal(integer(results, i, "line"), i + 1);
    if (integer(results, i, "status") != status || strcmp(string(results, i, "code"), code) != 0)
      fail_msg("line %zu: %d %s", i + 1, integer(results, i, "status"), string(results, i, "code"));
  }
  json_decref(results);
}

/* The second batch of 256 lines has another verdict. */
static void import_with_verdict(struct client *c, enum replica_verdict verdict) {
  struct bytes lines = many_lines(1000);
  client_open(c, LEADER, API_REDIRECT);
  ask_begin(c, "POST", ITEMS, NDJSON, slice_of_bytes(&lines));
  for (int batches = 0; c->next != API_RESPONDED;) {
    c->verdict = batches == 1 ? verdict : REPLICA_APPLIED;
    if (c->next == API_WAITING) batches++;
    assert_true(ask_on(c));
  }
  ask_end(c);
  assert_int_equal(c->status, 200);
  bytes_close(&lines);
}

/* The import has a key, and the outcome of its second batch is unknown. */
static void interrupt_keyed_import(struct client *c, const char *headers, const struct bytes *lines) {
  client_open(c, LEADER, API_REDIRECT);
  ask_begin(c, "POST", ITEMS, headers, slice_of_bytes(lines));
  for (int batches = 0; c->next != API_RESPONDED;) {
    c->verdict = batches == 1 ? REPLICA_UNKNOWN : REPLICA_APPLIED;
    if (c->next == API_WAITING) batches++;
    assert_true(ask_on(c));
  }
  c->verdict = REPLICA_APPLIED;
  assert_false(c->call.keep_alive);
}

TEST(with_a_key_it_is_interrupted_and_its_retry_continues) {
  static const char headers[] = NDJSON "Idempotency-Key: k\r\nPrefer: return=minimal\r\n";
  struct client c;
  struct bytes lines = many_lines(1000);
  interrupt_keyed_import(&c, headers, &lines);
  ask_end(&c);
  assert_problem(&c, 503, "change_interrupted");
  assert_non_null(strstr(c.body, "\"changed\":256}"));
  ask_bytes(&c, "POST", ITEMS, headers, slice_of_bytes(&lines));
  assert_string_equal(c.body, "{\"summary\":{\"created\":1000,\"replaced\":0,\"failed\":0}}\n");
  client_close(&c);
  bytes_close(&lines);
}

TEST(with_a_key_a_response_that_has_begun_breaks_off) {
  struct client c;
  struct bytes lines = many_lines(1000);
  interrupt_keyed_import(&c, NDJSON "Idempotency-Key: k\r\n", &lines);
  assert_non_null(strstr(bytes_text(&c.answer), "\"status\":503,\"code\":\"change_interrupted\""));
  assert_null(strstr(bytes_text(&c.answer), "\r\n0\r\n\r\n"));
  api_call_close(&c.call);
  client_close(&c);
  bytes_close(&lines);
}

TEST(a_batch_of_unknown_outcome_ends_it) {
  struct client c;
  import_with_verdict(&c, REPLICA_UNKNOWN);
  assert_results(&c, 0, 256, 201, "");
  assert_results(&c, 256, 256, 504, "outcome_unknown");
  assert_results(&c, 512, 488, 503, "not_leader");
  assert_int_equal(store_documents(replica_store(c.replica)), 256);
  client_close(&c);
}

TEST(without_the_lead_no_more_is_tried) {
  struct client c;
  import_with_verdict(&c, REPLICA_NOT_LEADER);
  assert_results(&c, 0, 256, 201, "");
  assert_results(&c, 256, 744, 503, "not_leader");
  assert_int_equal(store_documents(replica_store(c.replica)), 256);
  client_close(&c);
}

TEST(what_was_too_much_may_be_sent_again) {
  struct client c;
  import_with_verdict(&c, REPLICA_BUSY);
  assert_results(&c, 0, 256, 201, "");
  assert_results(&c, 256, 256, 503, "busy");
  assert_results(&c, 512, 488, 201, "");
  client_close(&c);
}

/* An entry is applied in one go, and each index is one more thing to be changed. */
TEST(indexes_make_batches_smaller) {
  struct client c;
  struct bytes lines = many_lines(300);
  client_open(&c, LEADER, API_REDIRECT);
  ask(&c, "PUT", ITEMS "/indexes/n", NULL, NULL);
  assert_int_equal(c.status, 201);
  ask_begin(&c, "POST", ITEMS, NDJSON, slice_of_bytes(&lines));
  for (int batches = 0; c.next != API_RESPONDED;) {
    c.verdict = batches == 1 ? REPLICA_UNKNOWN : REPLICA_APPLIED;
    if (c.next == API_WAITING) batches++;
    assert_true(ask_on(&c));
  }
  ask_end(&c);
  assert_int_equal(store_documents(replica_store(c.replica)), COMMAND_BATCH_MAX / 2);
  bytes_close(&lines);
  client_close(&c);
}

/* The clients send so many rows in each request, and each batch costs a sync of the disk. */
TEST(a_thousand_rows_by_key_are_one_batch) {
  struct client c;
  struct bytes lines = {0};
  for (int i = 0; i < 1000; i++) bytes_printf(&lines, "{\"n\":%d,\"text\":\"%060d\"}\n", i, i);
  client_open(&c, LEADER, API_REDIRECT);
  ask(&c, "PUT", ITEMS "/indexes/n?unique=true", NULL, NULL);
  assert_int_equal(c.status, 201);

  int batches = 0;
  ask_begin(&c, "POST", ITEMS "?by=n&existing=merge", NDJSON, slice_of_bytes(&lines));
  while (c.next != API_RESPONDED) {
    const bool was_idle = fake_replica_waiting(c.replica) == 0;
    assert_true(ask_on(&c));
    if (was_idle && fake_replica_waiting(c.replica) > 0) batches++;
  }
  ask_end(&c);
  assert_results(&c, 0, 1000, 201, "");
  assert_int_equal(batches, 1);
  bytes_close(&lines);
  client_close(&c);
}

/* What happens between slices: in the first there is nothing yet. One that leads again has not heard of it.
 */
static void depose(struct client *c) {
  c->view.role = CORACLE_RAFT_LEADER;
  c->view.leader = c->members;
  if (c->slices != 2) return;
  c->view.role = CORACLE_RAFT_FOLLOWER;
  c->view.leader = NULL;
  c->view.no_leader_reason = "need 2 of 3 voters, reached 1";
}

static void stop_writes(struct client *c) {
  c->view.writes_stopped = c->slices == 2 ? "The leader is giving up its place." : NULL;
}

static void fill_disk(struct client *c) {
  c->view.disk_full = c->slices == 2 ? "There is no room on the disk of b." : NULL;
}

static void elect_anew(struct client *c) {
  c->view.committed_own_term = c->slices != 2;
}

/* What is known before anything is proposed. */
TEST(a_leader_that_takes_none_says_so) {
  static const struct {
    void (*between)(struct client *);
    int status;
    const char *code;
    int next_status; /* of the third batch */
    const char *next_code;
  } cases[] = {{depose, 503, "no_leader", 503, "not_leader"},
               {stop_writes, 503, "writes_stopped", 201, ""},
               {fill_disk, 507, "disk_full", 507, "disk_full"}, /* seen with each line: in the same slice */
               {elect_anew, 503, "not_ready", 201, ""}};
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    struct client c;
    struct bytes lines = many_lines(768);
    client_open(&c, LEADER, API_REDIRECT);
    c.between = cases[i].between; /* each slice ends with a batch */
    ask_bytes(&c, "POST", ITEMS, NDJSON, slice_of_bytes(&lines));
    assert_results(&c, 0, 256, 201, "");
    assert_results(&c, 256, 256, cases[i].status, cases[i].code);
    assert_results(&c, 512, 256, cases[i].next_status, cases[i].next_code);
    bytes_close(&lines);
    client_close(&c);
  }
}

TEST(each_line_needs_room) {
  struct client c;
  client_open_limited(&c, 150);
  import(&c, "", "",
         "{\"id\":\"a\",\"x\":\"--------------------------------------------------\"}\n"
         "{\"id\":\"b\",\"x\":\"--------------------------------------------------"
         "--------------------------------------------------\"}\n"
         "{\"id\":\"c\"}\n");
  assert_results(&c, 0, 1, 201, "");
  assert_results(&c, 1, 1, 507, "store_full");
  assert_results(&c, 2, 1, 201, "");
  assert_null(stored(&c, "b"));
  client_close(&c);
}

/* ... in memory too; what takes the place of something else has some. */
TEST(each_line_needs_memory) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  import(&c, "", "", "{\"id\":\"a\",\"x\":1}\n");
  assert_results(&c, 0, 1, 201, "");
  c.view.memory_short = "There is no room for more in the memory of a.";
  import(&c, "?existing=replace", "", "{\"id\":\"a\",\"x\":2}\n{\"id\":\"b\"}\n{\"id\":\"a\"}\n");
  assert_results(&c, 0, 1, 200, "");
  assert_results(&c, 1, 1, 507, "store_full");
  assert_results(&c, 2, 1, 200, "");
  assert_null(stored(&c, "b"));
  client_close(&c);
}

/* What a batch needs is counted once. */
TEST(all_batches_find_the_room_there_is) {
  struct client c;
  struct bytes lines = many_lines(1000);
  client_open_limited(&c, 1000 * (strlen("items") + strlen("0000") + strlen("{\"id\":\"0000\"}")));
  ask_bytes(&c, "POST", ITEMS, NDJSON, slice_of_bytes(&lines));
  assert_results(&c, 0, 1000, 201, "");
  ask(&c, "POST", ITEMS, JSON, "{}");
  assert_problem(&c, 507, "store_full");
  bytes_close(&lines);
  client_close(&c);
}

/* ---- The client goes ---- */

TEST(a_client_that_goes_ends_it) {
  struct client c;
  struct replica_result result;
  struct bytes nobody = {0};
  client_open(&c, LEADER, API_REDIRECT);
  c.piece_bytes = 20;
  ask_begin(&c, "POST", ITEMS, NDJSON, slice_of("{\"id\":\"a\"}\n{\"id\":\"b\"}\n{\"id\":\"c\"}\n"));
  while (c.next != API_WAITING) assert_true(ask_on(&c));
  assert_false(api_cancel(c.replica, &c.call)); /* it is in the log */
  assert_true(fake_replica_finish(c.replica, REPLICA_APPLIED, &result));
  assert_int_equal(api_complete(c.api, &c.view, c.replica, &c.call, &c, &result, &nobody), API_RESPONDED);
  assert_int_equal(nobody.n, 0);
  ask_end(&c);
  assert_non_null(stored(&c, "a"));
  ask_begin(&c, "POST", ITEMS, NDJSON, slice_of("{\"id\":\"d\"}\n{\"id\":\"e\"}\n{\"id\":\"f\"}\n"));
  assert_true(ask_on(&c));
  assert_int_equal(c.next, API_NEEDS_BODY);
  assert_true(api_cancel(c.replica, &c.call));
  c.answer.n = 0;
  ask_end(&c);
  assert_null(stored(&c, "d"));
  bytes_close(&nobody);
  client_close(&c);
}

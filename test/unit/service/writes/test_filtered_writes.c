/* Goal: PATCH and DELETE by filter change exactly the documents that match when they are written, say how far
 * they came, and never take a doubtful request for a wider one. */
#include <stdio.h>

#include "patch_case.h"
#include "store/account.h"
#include "unit.h"

#define READY ITEMS "?state:eq=ready"
#define CLAIM READY "&sort=due&limit=1"
#define RUN "{\"state\":\"running\"}"
#define COUNT "[{\"op\":\"increment\",\"path\":\"/due\",\"value\":1000}]"

static struct command put_of(const char *id, const char *body) {
  return (struct command){
      .type = COMMAND_PUT, .collection = slice_of("items"), .id = slice_of(id), .body = slice_of(body)};
}

static void put(struct client *c, const char *id, const char *body) {
  const struct command command = put_of(id, body);
  fake_replica_write(c->replica, &command);
}

/* The jobs have the ids j0, j1, ..., and the last is due first. */
static void open_with_jobs(struct client *c, int n) {
  client_open(c, LEADER, API_REDIRECT);
  for (int i = 0; i < n; i++) {
    char id[16], body[80];
    snprintf(id, sizeof id, "j%d", i);
    snprintf(body, sizeof body, "{\"id\":\"%s\",\"state\":\"ready\",\"due\":%d}", id, n - i);
    put(c, id, body);
  }
}

static void expect(struct client *c, const char *method, const char *target, const char *headers,
                   const char *body, int status, const char *part) {
  ask(c, method, target, headers, body);
  if (c->status != status || strstr(c->body, part) == NULL)
    fail_msg("%s %s: %d %s", method, target, c->status, c->body);
}

static void assert_count(struct client *c, const char *target, const char *n) {
  ask(c, "GET", target, NULL, NULL);
  assert_header(c, "X-Total-Count", n);
}

/* Begins a request, and runs it until it has proposed a write. */
static void run_to_proposal(struct client *c, const char *method, const char *target, const char *headers,
                            const char *body) {
  ask_begin(c, method, target, headers, body != NULL ? slice_of(body) : (struct slice){0});
  while (fake_replica_waiting(c->replica) == 0) assert_true(ask_on(c));
}

/* Begins a request on `jobs` jobs, and stops one tiny slice before it proposes. A trial run finds that slice.
 */
static void open_and_prepare(struct client *c, int jobs, const char *method, const char *target,
                             const char *headers, const char *body) {
  open_with_jobs(c, jobs);
  c->budget = 1;
  run_to_proposal(c, method, target, headers, body);
  const size_t slices = c->slices;
  while (ask_on(c)) continue;
  ask_end(c);
  client_close(c);
  open_with_jobs(c, jobs);
  c->budget = 1;
  ask_begin(c, method, target, headers, body != NULL ? slice_of(body) : (struct slice){0});
  while (c->slices < slices - 1) assert_true(ask_on(c));
}

static void run_to_end(struct client *c) {
  while (ask_on(c)) continue;
  ask_end(c);
}

/* The old versions in its own view would make the node reject the rest of the change. An unsorted change
 * of all matches needs no view while it writes, however much memory is free. */
TEST(a_change_keeps_no_view_that_it_can_do_without) {
  static const char *const cases[][4] = {
      {"PATCH", ITEMS "?due:gt=0&limit=all", COUNT, "{\"changed\":900}"},
      {"DELETE", READY "&limit=all", NULL, "{\"changed\":900}"},
      {"DELETE", READY "&sort=-due&limit=700", NULL, "{\"changed\":700}"},
      {"PATCH", ITEMS "?due:gt=0&limit=all", COUNT, "{\"changed\":900}"},
      {"DELETE", READY "&limit=all", NULL, "{\"changed\":900}"},
  };
  enum { CASES_SHORT_OF_MEMORY = 3 };
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    struct client c;
    open_with_jobs(&c, 900);
    struct store *store = (struct store *)(uintptr_t)replica_store(c.replica);
    fake_replica_write(c.replica, &(struct command){.type = COMMAND_DECLARE_INDEX,
                                                    .collection = slice_of("items"),
                                                    .id = slice_of("due")});
    /* The index of words keeps a delete from taking one large entry. */
    fake_replica_write(c.replica, &(struct command){.type = COMMAND_DECLARE_INDEX,
                                                    .collection = slice_of("items"),
                                                    .id = slice_of("*")});
    if (i < CASES_SHORT_OF_MEMORY) store_set_account(store, memory_account_of(0, UINT32_MAX, UINT64_MAX));
    struct store_record *first = store_record_ref(store_get(store, slice_of("items"), slice_of("j0")));
    run_to_proposal(&c, cases[i][0], cases[i][1], cases[i][2] != NULL ? PATCH : "Prefer: return=minimal\r\n",
                    cases[i][2]);
    while (store_get(store, slice_of("items"), slice_of("j0")) == first) assert_true(ask_on(&c));
    while (fake_replica_waiting(c.replica) > 0) assert_true(ask_on(&c)); /* the batch's other entries */
    assert_int_equal(first->references, 1);
    store_record_unref(first);
    run_to_end(&c);
    assert_string_equal(c.body, cases[i][3]);
    assert_count(&c, ITEMS "?due:lte=200", i == 2 ? "200" : "0");
    assert_count(&c, ITEMS "?due:gt=2000", "0");
    client_close(&c);
  }
}

TEST(matches_are_changed_up_to_the_limit) {
  struct client c;
  open_with_jobs(&c, 600);
  c.budget = 100;
  expect(&c, "PATCH", READY "&sort=due&limit=2&fields=id", JSON, RUN, 200,
         "{\"changed\":2,\"documents\":[{\"id\":\"j599\"},{\"id\":\"j598\"}]}");
  expect(&c, "DELETE", READY "&due:lte=3&limit=9&fields=due", NULL, NULL, 200,
         "{\"changed\":1,\"documents\":[{\"due\":3}]}");
  expect(&c, "PATCH", READY "&limit=300", JSON "Prefer: return=minimal\r\n", RUN, 200, "{\"changed\":300}");
  expect(&c, "DELETE", READY "&limit=all", NULL, NULL, 200, "{\"changed\":297}");
  expect(&c, "DELETE", READY "&limit=1", NULL, NULL, 200, "{\"changed\":0,\"documents\":[]}");
  assert_true(c.was_read);
  assert_count(&c, ITEMS, "302");
  client_close(&c);
}

/* The patch moves each document to the end of the order, and leaves it matching. */
TEST(each_document_is_patched_once) {
  struct client c;
  open_with_jobs(&c, 600);
  expect(&c, "PATCH", READY "&sort=due&limit=all", JSON, COUNT, 200, "{\"changed\":600}");
  assert_count(&c, ITEMS "?due:gt=1000&due:lte=1600", "600");
  client_close(&c);
  open_with_jobs(&c, 17000); /* more than one view's matches */
  expect(&c, "PATCH", READY "&limit=all", JSON, COUNT, 200, "{\"changed\":17000}");
  client_close(&c);
}

TEST(doubtful_requests_change_nothing) {
  static const char *const queries[] = {
      "limit=all",
      "limit=",
      "limit=0",
      "limit=all&q=",
      "limit=all&q=%20",
      "limit=all&sort=due",
      "state:eq=ready",
      "state:eq=ready&limit",
      "state:eq=ready&Limit=all",
      "state=ready&limit=all",
      "state:equals=ready&limit=all",
      "state:eq=ready&q=&limit=all",
      "state:eq=ready&q=%22%22&limit=all",
      "state:ne=&limit=all",
      "state:contains=&limit=all",
      "state:prefix&limit=all",
      "state:notIn=,&limit=all",
      "where=state:gte=&limit=all",
      "state:eq=ready&limit=all&explain=true",
      "state:eq=ready&limit=1&offset=1",
      "state:eq=ready&limit=1&after=j0",
      "state:eq=ready&limit=all&_limit=1",
      "state:eq=ready&limit=all&_sort=due",
      "state:eq=ready&limit=1&limit=all",
      "state:eq=ready&limit=all&fields=due",
      "state:eq=ready&limit=all&group=due",
      "state:eq=ready&limit=all&dryRun=true",
      "state:eq=ready&limit=all&consistency=stale",
  };
  struct client c;
  open_with_jobs(&c, 3);
  for (size_t i = 0; i < sizeof queries / sizeof *queries; i++) {
    char target[160];
    snprintf(target, sizeof target, ITEMS "?%s", queries[i]);
    expect(&c, "DELETE", target, NULL, NULL, 400, "invalid_parameter");
    expect(&c, "PATCH", target, JSON, RUN, 400, "invalid_parameter");
  }
  expect(&c, "DELETE", READY "&limit=all", JSON, "[\"j1\"]", 400, "body");
  expect(&c, "DELETE", READY "&limit=all&expires_in=5", NULL, NULL, 400, "invalid_parameter");
  expect(&c, "DELETE", READY "&limit=all", "If-Match: *\r\n", NULL, 400, "invalid_precondition");
  expect(&c, "DELETE", READY "&limit=2", "Idempotency-Key: \"\r\n", NULL, 400, "invalid_idempotency_key");
  expect(&c, "PATCH", READY "&limit=all", JSON, "{\"$set\":{}}", 400, "invalid_patch");
  expect(&c, "PATCH", READY "&limit=all", JSON, "{\"op\":\"include\",\"path\":\"/tags\",\"value\":1}", 400,
         "inside an array");
  expect(&c, "PATCH", ITEMS "?", JSON, RUN, 400, "invalid_parameter");
  expect(&c, "DELETE", ITEMS "?", NULL, NULL, 400, "invalid_parameter");
  assert_count(&c, READY, "3");
  client_close(&c);
}

TEST(a_changed_document_is_evaluated_again) {
  static const char *const targets[] = {READY "&limit=3&fields=id,n", READY "&sort=-due&limit=3&fields=id,n"};
  for (size_t i = 0; i < 4; i++) {
    struct client c;
    open_and_prepare(&c, 6, i < 2 ? "PATCH" : "DELETE", targets[i % 2], JSON, i < 2 ? RUN : NULL);
    put(&c, "j0", "{\"id\":\"j0\",\"state\":\"held\"}");
    put(&c, "j1", "{\"id\":\"j1\",\"state\":\"ready\",\"n\":1}");
    fake_replica_write(
        c.replica,
        &(struct command){.type = COMMAND_DELETE, .collection = slice_of("items"), .id = slice_of("j2")});
    run_to_end(&c);
    assert_string_equal(
        c.body, "{\"changed\":3,\"documents\":[{\"id\":\"j1\",\"n\":1},{\"id\":\"j3\"},{\"id\":\"j4\"}]}");
    assert_count(&c, ITEMS, i < 2 ? "5" : "2");
    client_close(&c);
  }
}

/* A new leader may not have applied every acknowledged write yet, and a deposed one never will. */
TEST(a_change_begins_with_a_linearizable_read) {
  for (int is_delete = 0; is_delete < 2; is_delete++) {
    const char *method = is_delete ? "DELETE" : "PATCH", *patch = is_delete ? "" : RUN;
    const char *target = READY "&limit=all";
    struct client c;
    open_with_jobs(&c, 0);
    c.read_verdict = REPLICA_TOO_LATE;
    ask(&c, method, target, JSON, patch);
    assert_int_equal(c.status, 504);

    c.read_verdict = REPLICA_READABLE;
    ask_begin(&c, method, target, JSON, slice_of(patch));
    assert_non_null(fake_replica_read(c.replica));
    put(&c, "late", "{\"id\":\"late\",\"state\":\"ready\"}");
    run_to_end(&c);
    assert_string_equal(c.body, "{\"changed\":1}");
    client_close(&c);
  }
}

/* The check of a bulk update has taken its view by then, and so misses this document. */
static void spoil_last_job(struct client *c) {
  const struct command spoil = {.type = COMMAND_PUT,
                                .collection = slice_of("items"),
                                .id = slice_of("last"),
                                .body = slice_of("{\"id\":\"last\",\"state\":\"ready\",\"due\":\"soon\"}")};
  if (c->slices == 2) fake_replica_write(c->replica, &spoil);
}

TEST(a_failure_names_the_document_and_the_count) {
  struct client c;
  open_with_jobs(&c, 300);
  put(&c, "last", "{\"id\":\"last\",\"state\":\"ready\",\"due\":\"soon\"}");
  expect(&c, "PATCH", READY "&limit=all", JSON, COUNT, 422, "\"id\":\"last\",\"changed\":0,\"failed\":1");
  expect(&c, "PATCH", READY "&id=last&limit=1", JSON, COUNT, 422, "\"id\":\"last\",\"changed\":0}");
  assert_true(c.was_read);

  put(&c, "last", "{\"id\":\"last\",\"state\":\"ready\",\"due\":0}");
  c.between = spoil_last_job;
  c.budget = 2000;
  expect(&c, "PATCH", READY "&limit=all", JSON, COUNT, 409, "\"id\":\"last\",\"changed\":256}");
  c.between = NULL;
  assert_problem(&c, 409, "change_incomplete");
  assert_non_null(strstr(c.body, "patch_not_applicable"));
  assert_count(&c, ITEMS "?due:gt=1000&id:ne=last", "256");
  client_close(&c);
}

/* A client repeats a request after 503, so a change that has begun must never get that status. */
TEST(a_lost_leadership_tells_the_count) {
  static const enum replica_verdict verdicts[] = {REPLICA_UNKNOWN, REPLICA_NOT_LEADER, REPLICA_BUSY};
  for (size_t i = 0; i < 3; i++) {
    struct client c;
    open_with_jobs(&c, 300);
    run_to_proposal(&c, "PATCH", READY "&limit=all", JSON, RUN);
    ask_on(&c);
    c.verdict = verdicts[i];
    while (ask_on(&c)) c.view.now_ms += 100;
    ask_end(&c);
    assert_problem(&c, i == 0 ? 504 : 409, i == 0 ? "outcome_unknown" : "change_incomplete");
    assert_non_null(strstr(c.body, "\"changed\":256"));
    client_close(&c);
  }
}

/* The job is released before these responses are written. */
TEST(a_cancelled_change_still_tells_the_count) {
  for (int is_evicted = 0; is_evicted < 2; is_evicted++) {
    struct client c;
    open_with_jobs(&c, 300);
    run_to_proposal(&c, "PATCH", READY "&limit=all", JSON, RUN);
    assert_false(api_call_is_partly_done(&c.call));
    ask_on(&c);
    assert_true(api_cancel(c.replica, &c.call));
    assert_true(api_call_is_partly_done(&c.call));
    (is_evicted ? api_respond_evicted_write : api_abandoned)(c.api, &c.view, &c.call, &c.answer);
    api_call_close(&c.call);
    read_answer(&c);
    assert_problem(&c, 504, "outcome_unknown");
    assert_non_null(strstr(c.body, is_evicted ? "is overloaded" : "At least 256 documents"));
    assert_non_null(strstr(c.body, "\"outcome\":\"unknown\",\"changed\":256}"));
    assert_non_null(header(&c, "Coracle-Revision-Before"));
    client_close(&c);
  }
}

static void open_with_unique_due(struct client *c, int jobs) {
  open_with_jobs(c, jobs);
  fake_replica_write(c->replica, &(struct command){.type = COMMAND_DECLARE_UNIQUE,
                                                   .collection = slice_of("items"),
                                                   .id = slice_of("due"),
                                                   .unique = UNIQUE_EXACT,
                                                   .work = UINT16_MAX});
}

/* The job that is due at `rejected` wants a value that another document has. */
TEST(a_unique_index_stops_the_change_at_its_document) {
  static const int positions[] = {1, 2, 77, 128, 129, 300};
  for (size_t i = 0; i < sizeof positions / sizeof *positions; i++) {
    const int rejected = positions[i];
    struct client c;
    char text[80];
    open_with_unique_due(&c, 300);
    snprintf(text, sizeof text, "{\"due\":%d}", 1000 + rejected);
    put(&c, "other", text);
    snprintf(text, sizeof text, "\"id\":\"j%d\",\"changed\":%d}", 300 - rejected, rejected - 1);
    expect(&c, "PATCH", READY "&sort=due&limit=all", JSON, COUNT, 409, text);
    assert_non_null(strstr(c.body, "not_unique"));
    snprintf(text, sizeof text, "%d", 300 - rejected + 1);
    assert_count(&c, READY "&due:lte=300", text);
    client_close(&c);
  }
}

/* Each job wants the value of the next. That works from the last job on, and takes few entries either way. */
TEST(unique_values_are_shifted_in_few_entries) {
  static const char shift[] = "[{\"op\":\"increment\",\"path\":\"/due\",\"value\":1}]";
  struct client c;
  open_with_unique_due(&c, 300);
  const uint64_t before = replica_applied(c.replica);
  expect(&c, "PATCH", READY "&sort=due&limit=all", JSON, shift, 409, "\"id\":\"j299\",\"changed\":0}");
  expect(&c, "PATCH", READY "&sort=-due&limit=all", JSON, shift, 200, "{\"changed\":300}");
  assert_in_range(replica_applied(c.replica) - before, 1, 12);
  client_close(&c);
}

TEST(a_lost_race_under_a_unique_index_patches_each_once) {
  const struct command edit = put_of("j5", "{\"id\":\"j5\",\"state\":\"ready\",\"due\":15}");
  struct client c;
  open_with_unique_due(&c, 20);
  fake_replica_overtake(c.replica, &edit, 5);
  expect(&c, "PATCH", READY "&limit=all", JSON, COUNT, 200, "{\"changed\":20}");
  assert_count(&c, READY "&due:gt=1000&due:lte=1020", "20");
  client_close(&c);
}

TEST(a_patch_keeps_the_expiry_unless_asked) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  ask(&c, "PUT", A "?expires_in=30", JSON, "{}");
  expect(&c, "PATCH", ITEMS "?id=a&limit=all", JSON, RUN, 200, "");
  expect(&c, "PATCH", ITEMS "?id=a&limit=1&expires_in=5&renew=false", JSON, RUN, 200, "");
  assert_header(&c, "Coracle-Expires-In", "30");
  expect(&c, "PATCH", ITEMS "?id=a&limit=1&expires_in=5", JSON, RUN, 200, "");
  assert_header(&c, "Coracle-Expires-In", "5");
  client_close(&c);
}

TEST(a_claim_skips_pending_writes) {
  struct client c;
  struct replica_result other;
  const struct command pending = put_of("j2", "{\"id\":\"j2\",\"state\":\"ready\",\"due\":0}");
  open_with_jobs(&c, 3);
  fake_replica_propose(c.replica, &pending);
  ask_begin(&c, "PATCH", CLAIM, JSON, slice_of(RUN));
  while (fake_replica_waiting(c.replica) == 1) assert_true(ask_on(&c) && c.slices < 10);
  assert_true(fake_replica_finish(c.replica, REPLICA_APPLIED, &other));
  store_result_close(&other.store);
  run_to_end(&c);
  assert_non_null(strstr(c.body, "\"j1\""));
  assert_false(c.was_read);
  client_close(&c);
}

/* The only match has a pending write whenever the claim looks, and the first attempts to change it lose. */
TEST(a_claim_gets_a_busy_document) {
  const struct command heartbeat = put_of("j0", "{\"id\":\"j0\",\"state\":\"ready\"}");
  for (int deletes = 0; deletes < 2; deletes++) {
    const char *method = deletes ? "DELETE" : "PATCH", *body = deletes ? NULL : RUN;
    struct client c;
    struct replica_result other;
    open_with_jobs(&c, 1);
    ask_begin(&c, method, CLAIM, JSON KEY, body != NULL ? slice_of(body) : (struct slice){0});
    for (int heartbeats = 0; c.next != API_RESPONDED && heartbeats < 9; heartbeats++) {
      fake_replica_propose(c.replica, &heartbeat);
      while (c.next == API_WORKING) ask_on(&c);
      assert_true(fake_replica_finish(c.replica, REPLICA_APPLIED, &other));
      store_result_close(&other.store);
      ask_on(&c);
    }
    run_to_end(&c);
    assert_non_null(strstr(c.body, "\"changed\":1"));
    expect(&c, method, CLAIM, JSON KEY, body, 200, "\"changed\":1");
    assert_header(&c, "Idempotency-Replayed", "true");
    client_close(&c);
  }
}

TEST(a_claim_is_replayed_while_its_document_is_unchanged) {
  static const char *const ids[] = {"j", "sixteen-letters!", "sixteen-letters!b"};
  for (size_t i = 0; i < 3; i++) {
    struct client c;
    open_with_jobs(&c, 200);
    put(&c, "sixteen-letters!a", "{}");
    put(&c, ids[i], "{\"state\":\"ready\",\"due\":0}");
    expect(&c, "PATCH", CLAIM, JSON KEY, RUN, 200, ids[i]);
    expect(&c, "PATCH", CLAIM "&wait_ms=9", JSON KEY, RUN, 200, ids[i]);
    fake_replica_compact(c.replica);
    expect(&c, "PATCH", CLAIM, JSON KEY, RUN, 200, ids[i]);
    assert_header(&c, "Idempotency-Replayed", "true");
    expect(&c, "PATCH", READY "&limit=1", JSON KEY, RUN, 422, "idempotency_key_reused");
    put(&c, ids[i], "{}");
    expect(&c, "PATCH", CLAIM, JSON KEY, RUN, 409, "document_changed");
    assert_count(&c, READY, "200");
    client_close(&c);
  }
}

TEST(a_claims_key_holds_no_id) {
  struct client c;
  open_with_jobs(&c, 2);
  expect(&c, "DELETE", CLAIM, "Idempotency-Key: first\r\n", NULL, 200, "j1");
  expect(&c, "POST", ITEMS, JSON "Idempotency-Key: second\r\n", "{}", 201, "");
  expect(&c, "PATCH", CLAIM, JSON KEY, RUN, 200, "j0");
  assert_int_equal(store_oldest_claimed_id_revision(replica_store(c.replica)), 0);
  expect(&c, "PATCH", CLAIM, JSON KEY, RUN, 200, "j0");
  put(&c, "j0", RUN);
  expect(&c, "PATCH", CLAIM, JSON KEY, RUN, 409, "document_changed");
  client_close(&c);
}

TEST(a_lost_race_is_not_replayed) {
  for (int deletes = 0; deletes < 2; deletes++) {
    const char *method = deletes ? "DELETE" : "PATCH", *body = deletes ? NULL : RUN;
    struct client c;
    open_and_prepare(&c, 3, method, CLAIM, JSON KEY, body);
    put(&c, "j2", RUN);
    run_to_end(&c);
    assert_non_null(strstr(c.body, "\"j1\""));
    expect(&c, method, CLAIM, JSON KEY, body, 200, "\"j1\"");
    assert_count(&c, READY, "1");
    client_close(&c);
  }
}

static void assert_revision_before(struct client *c, uint64_t revision) {
  char text[24];
  snprintf(text, sizeof text, "%llu", (unsigned long long)revision);
  assert_header(c, "Coracle-Revision-Before", text);
}

/* The change has several batches, and the drop is replayed after another write. */
TEST(the_response_names_the_revision_that_undoes_it) {
  struct client c;
  open_with_jobs(&c, 600);
  const struct store *store = replica_store(c.replica);
  uint64_t before = store_revision(store);
  expect(&c, "PATCH", READY "&limit=all", JSON, RUN, 200, "600");
  assert_revision_before(&c, before);
  expect(&c, "DELETE", READY "&limit=all", NULL, NULL, 200, "0");
  assert_header(&c, "Coracle-Revision-Before", NULL);
  before = store_revision(store);
  for (int i = 0; i < 2; i++) {
    ask(&c, "DELETE", ITEMS "?drop=true", KEY, NULL);
    assert_revision_before(&c, before);
    put(&c, "new", RUN);
  }
  client_close(&c);
}

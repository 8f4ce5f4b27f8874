/* Filters on one document: one that does not match is answered like a missing one, and no race lets a write
 * reach it. */
#include <stdio.h>
#include <stdlib.h>

#include "crowd.h"
#include "patch_case.h"
#include "unit.h"

#define MINE "?tenant:eq=1"
#define OURS "{\"id\":\"a\",\"tenant\":1}"
#define THEIRS "{\"id\":\"a\",\"tenant\":2,\"secret\":\"x\"}"
#define TRANSACTIONS "/v1/transactions"
#define OPERATIONS(list) "{\"operations\":[" list "]}"
#define WRITE(method, rest)                                                                                  \
  "{\"method\":\"" method "\",\"path\":\"items/a\",\"filter\":{\"tenant\":1}" rest "}"
#define TEXT(literal)                                                                                        \
  { (literal), sizeof(literal) - 1 }
#define PUT_A(text)                                                                                          \
  { .type = COMMAND_PUT, .collection = TEXT("items"), .id = TEXT("a"), .body = TEXT(text) }

static const struct command put_ours = PUT_A(OURS), put_theirs = PUT_A(THEIRS);

static const struct request {
  const char *method, *target, *headers, *body;
} writes[] = {
    {"PUT", A MINE, JSON, "{\"tenant\":1,\"n\":1}"},
    {"PATCH", A MINE, MERGE, "{\"n\":1}"},
    {"DELETE", A MINE, "", ""},
    {"POST", TRANSACTIONS, JSON, OPERATIONS(WRITE("put", ",\"body\":{\"tenant\":1}"))},
    {"POST", TRANSACTIONS, JSON, OPERATIONS(WRITE("patch", ",\"body\":{\"n\":1}"))},
    {"POST", TRANSACTIONS, JSON,
     OPERATIONS(WRITE("patch", ",\"writes\":[{\"method\":\"patch\",\"body\":{}}]"))},
    {"POST", TRANSACTIONS, JSON,
     OPERATIONS("{\"method\":\"post\",\"path\":\"log\",\"body\":{}}," WRITE("delete", ""))},
};
enum { WRITES_N = sizeof writes / sizeof *writes };

static void send(struct client *c, const struct request *r, const char *more_headers) {
  char headers[200];
  snprintf(headers, sizeof headers, "%s%s", r->headers, more_headers);
  ask(c, r->method, r->target, headers, r->body);
}

static bool is_theirs(const struct client *c) {
  const struct store_record *record = store_get(replica_store(c->replica), slice_of("items"), slice_of("a"));
  return record != NULL && slice_is(store_record_body(record), THEIRS);
}

static void assert_missing(const struct client *c) {
  assert_true(c->status == 404 || c->status == 409);
  assert_non_null(strstr(c->body, "document_not_found"));
}

/* ---- The response ---- */

/* Both nodes have the same revision, so the whole responses must be equal. */
static void assert_like_missing(const struct request *r, const char *more_headers, int status) {
  struct client other, missing;
  open_with(&other, THEIRS);
  client_open(&missing, LEADER, API_REDIRECT);
  ask(&missing, "PUT", ITEMS "/b", JSON, "{}");
  for (int attempt = 0; attempt < 2; attempt++) {
    send(&other, r, more_headers);
    send(&missing, r, more_headers);
    assert_int_equal(other.status, status);
    assert_string_equal((const char *)other.answer.data, (const char *)missing.answer.data);
  }
  assert_true(is_theirs(&other));
  ask(&missing, "GET", A, NULL, NULL);
  assert_int_equal(missing.status, 404);
  client_close(&other);
  client_close(&missing);
}

TEST(a_mismatch_is_answered_like_a_missing_document) {
  static const char *const headers[] = {"",
                                        KEY,
                                        "If-Match: \"17\"\r\n",
                                        ("If-Match: \"3\"\r\n" KEY),
                                        "If-Match: *\r\n",
                                        "If-None-Match: *\r\n"};
  static const struct request others[] = {
      {"GET", A MINE, "", ""},
      {"HEAD", A "?filter={\"tenant\":1}&consistency=stale", "", ""},
      {"PUT", A MINE "&expires_in=keep", JSON, "{}"},
      {"PATCH", A "?where=tenant:eq=1", PATCH, "[{\"op\":\"test\",\"path\":\"/secret\",\"value\":\"y\"}]"},
  };
  for (size_t h = 0; h < sizeof headers / sizeof *headers; h++) {
    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
      assert_like_missing(&others[i], headers[h], 404);
    for (size_t i = 0; i < WRITES_N; i++) {
      const bool is_transaction = strcmp(writes[i].method, "POST") == 0;
      if (!is_transaction || h < 2) assert_like_missing(&writes[i], headers[h], is_transaction ? 409 : 404);
    }
  }
  assert_like_missing(&others[0], "If-Match: 17\r\n", 400);
}

TEST(a_later_failure_of_a_transaction_reveals_nothing) {
  const struct request r = {
      "POST", TRANSACTIONS, JSON,
      OPERATIONS(WRITE("delete", "") ",{\"method\":\"patch\",\"path\":\"items/z\",\"body\":{}}")};
  assert_like_missing(&r, "", 409);
}

TEST(a_match_is_written_once_and_meets_its_conditions) {
  for (size_t i = 0; i < WRITES_N; i++) {
    struct client c;
    open_with(&c, OURS);
    ask(&c, "GET", A MINE, "If-None-Match: \"17\"\r\n", NULL);
    assert_int_equal(c.status, 304);
    for (int attempt = 0; attempt < 2 && strcmp(writes[i].method, "POST") != 0; attempt++) {
      send(&c, &writes[i], "If-Match: \"3\"\r\nIdempotency-Key: other\r\n");
      assert_problem(&c, 412, "precondition_failed");
      assert_header(&c, "Idempotency-Replayed", attempt == 0 ? NULL : "true");
    }
    for (int attempt = 0; attempt < 2; attempt++) {
      send(&c, &writes[i], KEY);
      assert_in_range(c.status, 200, 204);
      assert_header(&c, "Idempotency-Replayed", attempt == 0 ? NULL : "true");
    }
    client_close(&c);
  }
}

TEST(the_filter_is_part_of_a_keys_request) {
  for (size_t i = 0; i < 3; i++) {
    struct client c;
    struct request r = writes[i];
    open_with(&c, OURS);
    send(&c, &r, KEY);
    r.target = A "?tenant:eq=2";
    send(&c, &r, KEY);
    assert_problem(&c, 422, "idempotency_key_reused");
    r.target = A;
    send(&c, &r, KEY);
    assert_problem(&c, 422, "idempotency_key_reused");
    client_close(&c);
  }
}

TEST(filters_that_would_be_ignored_are_refused) {
  static const char *const targets[] = {
      A "?filter={}",        A "?filter=",      A "?filter=[]",
      A "?where=",           A "?tenant:ne=",   A "?filter={\"$or\":[{}]}",
      A "?tenant=1",         A MINE "&q=x",     A MINE "&filter=body",
      A MINE "&create=true", A MINE "&_sort=n", A "?filter={\"$has\":{\"many\":\"items\",\"by\":\"n\"}}"};
  static const char *const bodies[] = {
      OPERATIONS("{\"method\":\"delete\",\"path\":\"items/a\",\"filter\":{}}"),
      OPERATIONS("{\"method\":\"delete\",\"path\":\"items/a\",\"filter\":null}"),
      OPERATIONS("{\"method\":\"delete\",\"path\":\"items/a\",\"filter\":{\"n\":{\"no\":1}}}"),
      OPERATIONS("{\"method\":\"post\",\"path\":\"items\",\"filter\":{\"n\":1},\"body\":{}}"),
      OPERATIONS("{\"method\":\"upsert\",\"path\":\"items\",\"filter\":{\"n\":1},\"key\":{\"id\":\"a\"},"
                 "\"create\":{}}"),
      OPERATIONS(WRITE("patch", ",\"create\":true,\"body\":{}")),
      OPERATIONS("{\"method\":\"put\",\"path\":\"items/"
                 "a\",\"writes\":[{\"method\":\"put\",\"filter\":{\"n\":1},\"body\":{}}]}")};
  struct client c;
  open_with(&c, THEIRS);
  for (size_t t = 0; t < sizeof targets / sizeof *targets; t++) {
    ask(&c, "GET", targets[t], NULL, NULL);
    assert_problem(&c, 400, "invalid_parameter");
    for (size_t i = 0; i < 3; i++) {
      ask(&c, writes[i].method, targets[t], writes[i].headers, writes[i].body);
      assert_problem(&c, 400, "invalid_parameter");
    }
  }
  for (size_t i = 0; i < sizeof bodies / sizeof *bodies; i++) {
    ask(&c, "POST", TRANSACTIONS, JSON, bodies[i]);
    assert_int_equal(c.status, 400);
  }
  assert_true(is_theirs(&c));
  client_close(&c);
}

/* ---- Schemas and references ---- */

TEST(the_filter_is_bound_to_a_strict_schema) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  ask(&c, "PUT", ITEMS "/schema/current?strict=true", JSON,
      "{\"properties\":{\"id\":{},\"tenant\":{\"type\":\"integer\"},\"at\":{\"type\":\"string\",\"format\":"
      "\"date-time\"}}}");
  ask(&c, "PUT", A, JSON, "{\"tenant\":2,\"at\":\"2026-01-01T10:00:00Z\"}");
  assert_int_equal(c.status, 201);
  for (size_t i = 0; i < 2; i++) {
    const char *misspelt = i == 0 ? A "?tenatn:ne=1" : ITEMS "/none?tenatn:ne=1";
    ask(&c, "GET", misspelt, NULL, NULL);
    assert_problem(&c, 400, "invalid_field");
    ask(&c, "DELETE", misspelt, NULL, NULL);
    assert_problem(&c, 400, "invalid_field");
  }
  ask(&c, "PUT", A MINE, JSON, "{\"tenant\":\"wrong\"}");
  assert_missing(&c);
  ask(&c, "PUT", A "?tenant:eq=2", JSON, "{\"tenant\":\"wrong\"}");
  assert_problem(&c, 422, "schema_violated");
  ask(&c, "GET", A "?at:eq=2026-01-01T11:00:00%2B01:00", NULL, NULL);
  assert_int_equal(c.status, 200);
  ask(&c, "DELETE", A "?at:eq=2026-01-01T11:00:00%2B01:00", NULL, NULL);
  assert_int_equal(c.status, 204);
  client_close(&c);
}

TEST(a_full_node_takes_a_filtered_delete) {
  struct client c;
  open_with(&c, OURS);
  c.view.memory_full = true;
  ask(&c, "DELETE", A MINE, NULL, NULL);
  assert_int_equal(c.status, 204);
  client_close(&c);
}

/* ---- Races ---- */

TEST(a_write_that_is_overtaken_tests_its_filter_again) {
  for (size_t i = 0; i < 4 * (size_t)WRITES_N; i++) {
    const bool stays_ours = i / WRITES_N % 2 == 0, has_key = i / WRITES_N >= 2;
    struct client c;
    open_with(&c, OURS);
    fake_replica_overtake(c.replica, stays_ours ? &put_ours : &put_theirs, stays_ours ? 3 : 1);
    for (int attempt = 0; attempt < (has_key ? 2 : 1); attempt++) {
      send(&c, &writes[i % WRITES_N], has_key ? KEY : "");
      if (stays_ours)
        assert_in_range(c.status, 200, 204);
      else
        assert_missing(&c);
      assert_header(&c, "Idempotency-Replayed", attempt == 0 ? NULL : "true");
    }
    assert_int_equal(is_theirs(&c), !stays_ours);
    client_close(&c);
  }
}

TEST(pending_writes_count) {
  for (size_t i = 0; i < 2 * (size_t)WRITES_N; i++) {
    const struct request *r = &writes[i % WRITES_N];
    const bool becomes_ours = i < WRITES_N;
    open_with(&first, becomes_ours ? THEIRS : OURS);
    crowd_n = 0;
    fake_replica_propose(first.replica, becomes_ours ? &put_ours : &put_theirs);
    const struct client *c = join(r->method, r->target, r->headers, r->body);
    finish_all();
    if (becomes_ours)
      assert_in_range(c->status, 200, 204);
    else
      assert_missing(c);
    assert_int_equal(is_theirs(&first), !becomes_ours);
    close_crowd();
  }
}

/* Applies the oldest proposal, perhaps behind a write that the leader has not foreseen. Returns true if a
 * client's write has taken effect. */
static bool apply_next(unsigned *seed) {
  struct replica_result result;
  if (fake_replica_waiting(first.replica) == 0) return false;
  /* Unlike a real replica, this one does not move the revisions that later proposals build on. */
  const bool is_overtaken = fake_replica_waiting(first.replica) == 1 && rand_r(seed) % 4 == 0;
  const bool was_theirs = is_overtaken || is_theirs(&first);
  if (is_overtaken) fake_replica_overtake(first.replica, &put_theirs, 1);
  assert_true(fake_replica_finish(first.replica, REPLICA_APPLIED, &result));
  const enum store_outcome outcome = result.store.outcome;
  const bool has_written =
      result.waiter != first.replica && (outcome == STORE_CREATED || outcome == STORE_REPLACED ||
                                         outcome == STORE_DELETED || outcome == STORE_DONE);
  assert_false(has_written && (was_theirs || outcome == STORE_CREATED));
  deliver(&result);
  return has_written;
}

/* The seed interleaves the slices of the requests, changes of the tenant, reads and commits. In odd seeds the
 * document is a parent, whose delete has a cascade. */
TEST(no_write_gets_through_while_the_tenant_changes) {
  enum { SEEDS = 200, STEPS = 300, CLIENTS = 24 };
  size_t all_written_n = 0, all_missing_n = 0;
  for (unsigned number = 0; number < SEEDS; number++) {
    unsigned seed = number;
    size_t written_n = 0;
    open_with(&first, OURS);
    if (number % 2 == 1) {
      ask(&first, "PUT", "/v1/collections/lines/references/item?to=items&on_delete=cascade", NULL, NULL);
      ask(&first, "PUT", "/v1/collections/lines/1", JSON, "{\"item\":\"a\"}");
      assert_int_equal(first.status, 201);
    }
    first.budget = (size_t)1 << number % 13;
    crowd_n = 0;

    for (size_t step = 0;
         step < STEPS || fake_replica_waiting(first.replica) > 0 || fake_replica_read(first.replica) != NULL;
         step++) {
      const int choice = rand_r(&seed) % 12;
      struct replica_result result;
      if (choice == 0 && step < STEPS && crowd_n < CLIENTS) {
        const struct request *r = &writes[rand_r(&seed) % WRITES_N];
        char headers[200];
        snprintf(headers, sizeof headers, rand_r(&seed) % 2 == 0 ? "%s" : "%sIdempotency-Key: %zu\r\n",
                 r->headers, step);
        arrive(r->method, r->target, headers, r->body);
      } else if (choice == 1 && step < STEPS) {
        fake_replica_propose(first.replica, rand_r(&seed) % 3 == 0 ? &put_theirs : &put_ours);
      } else if (choice <= 4) {
        written_n += apply_next(&seed);
      } else if (choice == 5) {
        if (fake_replica_finish_read(first.replica, REPLICA_READABLE, &result)) deliver(&result);
      } else if (crowd_n > 0) {
        struct client *c = &crowd[(size_t)rand_r(&seed) % crowd_n];
        for (struct client *woken; (woken = api_next_woken_job(first.api)) != NULL;)
          woken->next = API_WORKING;
        for (int n = rand_r(&seed) % 8; n >= 0 && c->next == API_WORKING; n--) ask_on(c);
      }
      if (step >= STEPS - 1) work();
    }

    for (const struct client *c = crowd; c < crowd + crowd_n; c++) {
      assert_null(strstr(c->body, "secret"));
      if (c->status < 300) {
        assert_true(written_n-- > 0);
        all_written_n++;
      } else if (strstr(c->body, "write_conflict") == NULL) {
        assert_missing(c);
        all_missing_n++;
      }
    }
    assert_int_equal(written_n, 0);
    close_crowd();
  }
  assert_true(all_written_n > SEEDS && all_missing_n > SEEDS);
}

/* Goal: no response comes from a store that was emptied to make room for a snapshot. Method: the store is
 * emptied between two steps of a request. The simulator's workload "reads" has reads of every kind. */
#include "api_client.h"

#define PATCH "Content-Type: application/merge-patch+json\r\n"

static void open_with_items(struct client *c) {
  client_open(c, LEADER, API_REDIRECT);
  ask(c, "PUT", ITEMS "/a", JSON, "{\"n\":1}");
  ask(c, "PUT", ITEMS "/b", JSON, "{\"n\":2}");
  assert_int_equal(c->status, 201);
}

/* The node follows another leader, and its reads wait in vain. */
static void empty_store(struct client *c) {
  fake_replica_empty(c->replica);
  c->view.role = CORACLE_RAFT_FOLLOWER;
  c->view.leader = &c->members[1];
  c->view.committed_own_term = false;
  c->view.incomplete = true;
  c->read_verdict = REPLICA_TOO_LATE;
  c->verdict = REPLICA_NOT_LEADER;
}

static void finish(struct client *c) {
  while (ask_on(c)) c->view.now_ms += 100;
  ask_end(c);
}

/* Leaves a read that was confirmed before the store was emptied, and has been resumed afterwards. */
static void resume_read_without_store(struct client *c) {
  open_with_items(c);
  ask_begin(c, "GET", ITEMS "/a?wait_ms=700", NULL, (struct slice){0});
  const uint64_t deadline_ms = fake_replica_read(c->replica)->deadline_ms;
  c->view.now_ms += 300;
  empty_store(c);
  c->read_verdict = REPLICA_READABLE;
  ask_on(c);
  const struct replica_read *again = fake_replica_read(c->replica);
  assert_non_null(again);
  assert_int_equal(again->deadline_ms, deadline_ms);
  assert_false(again->linearizable);
}

TEST(a_confirmed_read_is_answered_from_the_snapshot) {
  struct client c;
  resume_read_without_store(&c);
  fake_replica_install(c.replica);
  finish(&c); /* the view is still incomplete, as after a restart, which must not refuse this read */
  assert_int_equal(c.status, 200);
  client_close(&c);
}

TEST(a_confirmed_read_gets_503_if_the_snapshot_is_late) {
  struct client c;
  resume_read_without_store(&c);
  c.read_verdict = REPLICA_TOO_LATE;
  finish(&c);
  assert_problem(&c, 503, "not_ready");
  client_close(&c);
}

/* Each of these writes would get another response from an empty store, without any proposal. */
TEST(a_write_of_a_deposed_leader_is_not_decided_by_the_emptied_store) {
  static const struct {
    const char *method, *target, *headers, *body;
    int status;
    const char *has;
  } writes[] = {
      {"PATCH", ITEMS "/a", PATCH "If-Match: \"1\"\r\n", "{\"n\":3}", 412, "\"n\":1"},
      {"POST", "/v1/transactions", JSON,
       "{\"operations\":[{\"method\":\"check\",\"path\":\"items/a\",\"if_none_match\":\"*\"}]}", 409,
       "exists"},
      {"DELETE", ITEMS "?n:gte=1&limit=all", NULL, NULL, 200, "\"changed\":2"},
      {"PUT", ITEMS "/schema/current?dry_run=true", JSON, "{\"required\":[\"m\"]}", 200, "\"a\""},
  };
  for (size_t i = 0; i < sizeof writes / sizeof *writes; i++) {
    size_t refused_n = 0;
    for (size_t steps = 0, done = 0; done + 1 >= steps; steps++) {
      struct client c;
      open_with_items(&c);
      c.budget = 1;
      ask_begin(&c, writes[i].method, writes[i].target, writes[i].headers,
                writes[i].body != NULL ? slice_of(writes[i].body) : (struct slice){0});
      for (done = 0; done < steps && ask_on(&c);) done++;
      empty_store(&c);
      finish(&c);
      const bool is_refused = c.status == 503 || c.status == 504;
      if (!is_refused && (c.status != writes[i].status || strstr(c.body, writes[i].has) == NULL))
        fail_msg("%s %s, emptied after %zu steps: %d %s", writes[i].method, writes[i].target, done, c.status,
                 c.body);
      refused_n += is_refused;
      assert_true(done == steps || !is_refused);
      client_close(&c);
    }
    assert_true(refused_n > 0);
  }
}

/* Goal: an upgrade is finished only when every node has the new release. A node that older nodes hold back
 * says so. */
#include "transaction_case.h"
#include "unit.h"

#define UPGRADE "/v1/cluster/upgrade"
#define UNFINISHED "the upgrade is not finished. Run 'coracle upgrade --finish'"

/* ---- POST /v1/cluster/upgrade ---- */

/* All members have this release, and c is a standby. */
static void open_unfinished(struct client *c) {
  client_open(c, LEADER, API_REDIRECT);
  fake_replica_free(c->replica);
  c->replica = fake_replica_of_protocol(PROTOCOL_OLDEST_PEER);
  c->view.protocol = PROTOCOL_OLDEST_PEER;
  for (size_t i = 0; i < c->view.members_n; i++) c->members[i].level = PROTOCOL_VERSION;
  c->members[2].standby = true;
}

TEST(an_upgrade_is_finished_once) {
  struct client c;
  open_unfinished(&c);
  put(&c, ITEMS "/a", "{}");
  assert_int_equal(replica_protocol_version(c.replica), PROTOCOL_OLDEST_PEER);

  for (int repeats = 0; repeats <= 1; repeats++) {
    ask(&c, "POST", UPGRADE, NULL, NULL);
    assert_int_equal(c.status, 200);
    assert_int_equal(c.was_proposed, !repeats);
    json_t *body = body_json(&c);
    assert_int_equal(json_integer_value(json_object_get(body, "protocol_version")), PROTOCOL_VERSION);
    json_decref(body);
    assert_int_equal(store_protocol(replica_store(c.replica)), PROTOCOL_VERSION);
    assert_int_equal(replica_protocol_version(c.replica), PROTOCOL_VERSION);
    c.members[1].level = 0; /* a repeat needs no contact */
  }
  client_close(&c);
}

TEST(a_refusal_names_the_nodes_that_are_older_or_out_of_contact) {
  static const struct {
    uint64_t voter, standby;
    const char *names;
  } rows[] = {
      {PROTOCOL_OLDEST_PEER, PROTOCOL_VERSION, "first: b (older version)."},
      {0, PROTOCOL_VERSION, "first: b (out of contact)."},
      {PROTOCOL_VERSION, PROTOCOL_OLDEST_PEER, "first: c (older version)."},
      {PROTOCOL_VERSION, 0, "first: c (out of contact)."},
      {PROTOCOL_OLDEST_PEER, 0, "first: b (older version), c (out of contact)."},
  };
  struct client c;
  open_unfinished(&c);
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    c.members[1].level = rows[i].voter;
    c.members[2].level = rows[i].standby;
    ask(&c, "POST", UPGRADE, NULL, NULL);
    assert_problem(&c, 409, "cluster_too_old");
    if (strstr(c.body, rows[i].names) == NULL) fail_msg("%s", c.body);
    assert_false(c.was_proposed);
    assert_int_equal(replica_protocol_version(c.replica), PROTOCOL_OLDEST_PEER);
  }
  client_close(&c);
}

TEST(a_leader_of_the_last_release_may_finish_only_its_own_upgrade) {
  static const struct {
    uint64_t leader, cluster;
    bool is_passed_on;
  } rows[] = {
      {PROTOCOL_OLDEST_PEER, PROTOCOL_OLDEST_PEER, false},
      {PROTOCOL_OLDEST_PEER, PROTOCOL_OLDEST_PEER - 1, true},
      {PROTOCOL_VERSION, PROTOCOL_OLDEST_PEER, true},
      {PROTOCOL_OLDEST_PEER, PROTOCOL_VERSION, true}, /* the leader's level is from before its upgrade */
  };
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
    for (int redirects = 0; redirects <= 1; redirects++) {
      struct client c;
      client_open(&c, FOLLOWER, redirects ? API_REDIRECT : API_FORWARD_WRITES);
      c.members[1].level = rows[i].leader;
      c.view.protocol = rows[i].cluster;
      ask(&c, "POST", UPGRADE, NULL, NULL);
      if (rows[i].is_passed_on) {
        assert_true(redirects ? c.status == 307 : c.action == API_FORWARD);
      } else {
        assert_problem(&c, 409, "cluster_too_old");
        assert_non_null(strstr(c.body, "the node b runs Coracle " OLDEST_PEER_RELEASE));
        assert_non_null(strstr(c.body, "Upgrade all nodes first."));
      }
      client_close(&c);
    }
}

/* ---- A node that older nodes hold back ---- */

static void assert_not_ready(struct client *c) {
  assert_problem(c, 503, "not_ready");
  assert_non_null(strstr(c->body, UNFINISHED));
}

TEST(readyz_says_what_to_do) {
  for (enum client_view which = LEADER; which <= LEADERLESS; which++) {
    struct client c;
    client_open(&c, which, API_REDIRECT);
    c.view.needs_upgrade = UNFINISHED;
    ask(&c, "GET", "/readyz", NULL, NULL);
    assert_not_ready(&c);
    ask(&c, "GET", "/readyz?consistency=stale", NULL, NULL);
    assert_not_ready(&c);
    ask(&c, "GET", "/livez", NULL, NULL);
    assert_int_equal(c.status, 200);
    client_close(&c);
  }
}

TEST(readyz_notices_what_the_node_learns_while_it_catches_up) {
  struct client c;
  client_open(&c, FOLLOWER, API_REDIRECT);
  ask_begin(&c, "GET", "/readyz", NULL, (struct slice){0});
  assert_int_equal(c.action, API_WAITING);
  c.view.needs_upgrade = UNFINISHED;
  while (ask_on(&c)) continue;
  ask_end(&c);
  assert_not_ready(&c);
  client_close(&c);
}

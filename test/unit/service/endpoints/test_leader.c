/* POST /v1/cluster/leader: who may be named, and what is answered when it is decided who leads. */
#include "api_client.h"
#include "unit.h"

#define PATH "/v1/cluster/leader"
#define NAMED(name) "{\"name\":\"" name "\"}"

enum { ID_OF_B = 0xb };

static void open_leader(struct client *c) {
  client_open(c, LEADER, API_REDIRECT);
  c->members[1].up_known = c->members[1].up = true;
}

/* The other one has taken over. */
static void follow(struct client *c) {
  if (fake_replica_transfer(c->replica) == UINT64_MAX) return;
  c->view.role = CORACLE_RAFT_FOLLOWER;
  c->view.leader = &c->members[1];
  c->view.term = 8;
}

static void assert_b_leads(struct client *c) {
  assert_int_equal(c->status, 200);
  assert_string_equal(
      c->body, "{\"leader\":{\"id\":\"000000000000000b\",\"name\":\"b\",\"http\":\"http://127.0.0.1:8002\"},"
               "\"term\":8}");
}

TEST(a_named_node_takes_over) {
  struct client c;
  open_leader(&c);
  c.between = follow;
  ask(&c, "POST", PATH, JSON, NAMED("b"));
  assert_int_equal(fake_replica_transfer(c.replica), ID_OF_B);
  assert_b_leads(&c);
  client_close(&c);
}

TEST(without_a_name_it_is_the_best) {
  static const char *const bodies[] = {NULL, "{}"};
  for (size_t i = 0; i < 2; i++) {
    struct client c;
    open_leader(&c);
    c.between = follow;
    ask(&c, "POST", PATH, bodies[i] != NULL ? JSON : NULL, bodies[i]);
    assert_int_equal(fake_replica_transfer(c.replica), 0);
    assert_b_leads(&c);
    client_close(&c);
  }
}

TEST(the_leader_itself_leads_on) {
  struct client c;
  open_leader(&c);
  ask(&c, "POST", PATH, JSON, NAMED("a"));
  assert_int_equal(c.status, 200);
  assert_int_equal(fake_replica_transfer(c.replica), UINT64_MAX);
  client_close(&c);
}

/* Within an election timeout: then this one leads on. */
TEST(nobody_took_over) {
  struct client c;
  open_leader(&c);
  ask_begin(&c, "POST", PATH, JSON, slice_of(NAMED("b")));
  c.view.is_transferring = true;
  for (int i = 0; i < 3; i++) assert_true(ask_on(&c));
  c.view.is_transferring = false;
  while (ask_on(&c)) continue;
  ask_end(&c);
  assert_problem(&c, 409, "cannot_lead");
  client_close(&c);
}

TEST(who_cannot_lead_is_refused) {
  static const struct {
    const char *body;
    int status;
    const char *code;
  } cases[] = {
      {NAMED("c"), 409, "cannot_lead"}, /* a learner */
      {NAMED("d"), 404, "member_not_found"},
      {"{\"name\":7}", 400, "invalid_leader"},
      {"{\"node\":\"b\"}", 400, "invalid_leader"},
      {"[]", 400, "invalid_leader"},
      {"{\"name\":", 400, "invalid_json"},
  };
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    struct client c;
    open_leader(&c);
    ask(&c, "POST", PATH, JSON, cases[i].body);
    assert_problem(&c, cases[i].status, cases[i].code);
    assert_int_equal(fake_replica_transfer(c.replica), UINT64_MAX);
    client_close(&c);
  }
}

TEST(one_out_of_contact_is_refused) {
  struct client c;
  open_leader(&c);
  c.members[1].up = false;
  ask(&c, "POST", PATH, JSON, NAMED("b"));
  assert_problem(&c, 409, "cannot_lead");
  ask(&c, "POST", PATH, NULL, NULL);
  assert_problem(&c, 409, "cannot_lead");
  client_close(&c);
}

/* A leader that takes no writes is the one to be relieved. */
TEST(a_full_leader_hands_on) {
  struct client c;
  open_leader(&c);
  c.view.disk_full = "There is no room.";
  c.between = follow;
  ask(&c, "POST", PATH, NULL, NULL);
  assert_b_leads(&c);
  client_close(&c);
}

TEST(a_follower_redirects) {
  struct client c;
  client_open(&c, FOLLOWER, API_REDIRECT);
  ask(&c, "POST", PATH, NULL, NULL);
  assert_int_equal(c.status, 307);
  assert_header(&c, "Location", "http://127.0.0.1:8002" PATH);
  client_close(&c);
}

/* DELETE /v1/cluster/members/... and PUT /v1/cluster/size: what may be asked for, and what is answered when
 * it is decided. */
#include "api_client.h"
#include "unit.h"

#define SIZE "/v1/cluster/size"
#define MEMBERS "/v1/cluster/members/"

enum { ID_OF_B = 0xb };

static void done(struct client *c) {
  struct replica_order *order = fake_replica_order(c->replica);
  if (order != NULL) order->state = ORDER_DONE;
}

TEST(a_member_goes_by_name_or_id) {
  static const char *const names[] = {"b", "000000000000000b", "000000000000000B"};
  for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
    struct client c;
    char target[64];
    snprintf(target, sizeof target, MEMBERS "%s", names[i]);
    client_open(&c, LEADER, API_REDIRECT);
    ask_begin(&c, "DELETE", target, NULL, (struct slice){0});
    assert_int_equal(fake_replica_order(c.replica)->remove, ID_OF_B);
    done(&c);
    while (ask_on(&c)) continue;
    ask_end(&c);
    assert_int_equal(c.status, 200);
    assert_non_null(strstr(c.body, "\"members\":["));
    assert_null(fake_replica_order(c.replica)); /* it was taken back */
    client_close(&c);
  }
}

TEST(the_size_is_set) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  ask_begin(&c, "PUT", SIZE, JSON, slice_of("{\"size\": 5}"));
  assert_int_equal(fake_replica_order(c.replica)->size, 5);
  assert_int_equal(fake_replica_order(c.replica)->remove, 0);
  assert_true(ask_on(&c)); /* it waits */
  done(&c);
  while (ask_on(&c)) continue;
  ask_end(&c);
  assert_int_equal(c.status, 200);
  client_close(&c);
}

TEST(what_is_refused_says_why) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  ask_begin(&c, "DELETE", MEMBERS "b", NULL, (struct slice){0});
  struct replica_order *order = fake_replica_order(c.replica);
  order->state = ORDER_REFUSED;
  snprintf(order->why, sizeof order->why, "c sleeps");
  while (ask_on(&c)) continue;
  ask_end(&c);
  assert_problem(&c, 409, "member_needed");
  assert_non_null(strstr(c.body, "c sleeps."));
  client_close(&c);
}

TEST(with_the_leader_the_outcome_is_lost) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  ask_begin(&c, "DELETE", MEMBERS "b", NULL, (struct slice){0});
  fake_replica_order(c.replica)->state = ORDER_LOST;
  while (ask_on(&c)) continue;
  ask_end(&c);
  assert_problem(&c, 504, "outcome_unknown");
  client_close(&c);
}

TEST(what_is_none_is_refused) {
  static const struct {
    const char *method, *target, *body;
    int status;
    const char *code;
  } cases[] = {
      {"DELETE", MEMBERS "d", NULL, 404, "member_not_found"},
      {"PUT", SIZE, "{\"size\": 0}", 400, "invalid_size"},
      {"PUT", SIZE, "{\"size\": 17}", 400, "invalid_size"},
      {"PUT", SIZE, "{\"size\": \"3\"}", 400, "invalid_size"},
      {"PUT", SIZE, "{\"size\": 3.5}", 400, "invalid_size"},
      {"PUT", SIZE, "{\"size\": 3, \"force\": true}", 400, "invalid_size"},
      {"PUT", SIZE, "{}", 400, "invalid_size"},
      {"PUT", SIZE, "3", 400, "invalid_size"},
      {"PUT", SIZE, "{\"size\":", 400, "invalid_json"},
  };
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    struct client c;
    client_open(&c, LEADER, API_REDIRECT);
    ask(&c, cases[i].method, cases[i].target, cases[i].body != NULL ? JSON : NULL, cases[i].body);
    assert_problem(&c, cases[i].status, cases[i].code);
    assert_null(fake_replica_order(c.replica));
    client_close(&c);
  }
}

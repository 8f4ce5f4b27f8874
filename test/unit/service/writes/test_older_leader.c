/* Goal: a follower answers 409 cluster_too_old for each feature that its leader lacks, and forwards all other
 * requests, malformed ones too. */
#include "api_client.h"
#include "unit.h"

#define TRANSACTION(operation) "{\"operations\":[1,{\"path\":\"items/a\"," operation "}]}"
#define SET_PATCH(op) "[1,{\"path\":\"/tags\",\"value\":1,\"op\":\"" op "\"}]"

TEST(only_what_the_leader_lacks_is_rejected) {
  static const struct {
    const char *method, *target, *body;
    bool is_newer;
  } requests[] = {
      {"PATCH", ITEMS "/a", SET_PATCH("include"), true},
      {"PATCH", ITEMS "/a", SET_PATCH("\\u0065xclude"), true},
      {"PATCH", ITEMS "/a?expires_in=keep", "{}", true},
      {"POST", "/v1/transactions", TRANSACTION("\"body\":" SET_PATCH("include")), true},
      {"POST", "/v1/transactions", TRANSACTION("\"expires_in\":\"keep\""), true},
      {"POST", "/v1/transactions", TRANSACTION("\"expires_in\":5,\"renew\":false"), true},
      {"POST", "/v1/transactions", TRANSACTION("\"create\":true"), true},
      {"POST", "/v1/collections?edited=true", "", true},
      {"PATCH", ITEMS "/a", SET_PATCH("increment"), false},
      {"PATCH", ITEMS "/a", "{\"op\":\"include\"}", false},
      {"PATCH", ITEMS "/a", "[{\"op\":7},{\"op\":\"include\"", false},
      {"PATCH", ITEMS "/a", "", false},
      {"POST", "/v1/transactions", TRANSACTION("\"expires_in\":5,\"body\":{\"create\":true}"), false},
      {"POST", "/v1/transactions", "{\"operations\":7}", false},
      {"POST", "/v1/transactions", "[]", false},
  };
  for (size_t i = 0; i < sizeof requests / sizeof *requests; i++)
    for (uint64_t version = PROTOCOL_HTTPS; version <= PROTOCOL_RAISE; version++) {
      struct client c;
      client_open(&c, FOLLOWER, API_FORWARD_WRITES);
      c.members[1].level = version;
      ask(&c, requests[i].method, requests[i].target, JSON, requests[i].body);
      if (requests[i].is_newer && version == PROTOCOL_HTTPS)
        assert_problem(&c, 409, "cluster_too_old");
      else
        assert_int_equal(c.action, API_FORWARD);
      client_close(&c);
    }
}

TEST(a_check_needs_a_leader_that_knows_it) {
  for (uint64_t version = PROTOCOL_RAISE; version <= PROTOCOL_CHECKS; version++) {
    struct client c;
    client_open(&c, FOLLOWER, API_FORWARD_WRITES);
    c.members[1].level = version;
    ask(&c, "POST", "/v1/transactions", JSON,
        "{\"operations\":[{\"path\":\"items/a\",\"if_match\":\"*\",\"method\":\"Check\"}]}");
    if (version < PROTOCOL_CHECKS)
      assert_problem(&c, 409, "cluster_too_old");
    else
      assert_int_equal(c.action, API_FORWARD);
    client_close(&c);
  }
}

TEST(kept_timestamps_need_a_leader_that_knows_them) {
  struct client c;
  client_open(&c, FOLLOWER, API_FORWARD_WRITES);
  c.members[1].level = PROTOCOL_TABLES;
  ask(&c, "PATCH", ITEMS "/a?timestamps=keep", JSON, "{}");
  assert_problem(&c, 409, "cluster_too_old");
  client_close(&c);
}

TEST(a_finished_upgrade_overrules_the_level_that_the_leader_last_had) {
  for (uint64_t protocol = PROTOCOL_JOINS; protocol <= PROTOCOL_UPSERTS; protocol++) {
    struct client c;
    client_open(&c, FOLLOWER, API_FORWARD_WRITES);
    c.members[1].level = PROTOCOL_JOINS;
    c.view.protocol = protocol;
    ask(&c, "POST", "/v1/transactions", JSON, TRANSACTION("\"method\":\"upsert\""));
    if (protocol < PROTOCOL_UPSERTS)
      assert_problem(&c, 409, "cluster_too_old");
    else
      assert_int_equal(c.action, API_FORWARD);
    client_close(&c);
  }
}

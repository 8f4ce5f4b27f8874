/* Goal: GET /v1/cluster reports each problem with its code, severity and node, and hides from a limited token
 * what it may not see. Method: a node whose view the test changes. */
#include "api_client.h"
#include "store/account.h"
#include "unit.h"

#include <stdio.h>

/* `expected` is the summary, followed by " | SEVERITY CODE NODE" for each finding. */
static void assert_health(struct client *c, const char *expected) {
  struct bytes text = {0};
  const json_t *finding;
  size_t i;
  ask(c, "GET", "/v1/cluster", NULL, NULL);
  json_t *cluster = body_json(c), *health = json_object_get(cluster, "health");
  bytes_append_string(&text, json_string_value(json_object_get(health, "summary")));
  json_array_foreach(json_object_get(health, "findings"), i, finding) {
    const char *node = json_string_value(json_object_get(finding, "node"));
    bytes_printf(&text, " | %s %s %s", json_string_value(json_object_get(finding, "severity")),
                 json_string_value(json_object_get(finding, "code")), node != NULL ? node : "-");
  }
  bytes_append(&text, "", 1);
  assert_string_equal((const char *)text.data, expected);
  bytes_close(&text);
  json_decref(cluster);
}

#define OPEN " | info open_access a"

TEST(the_leader_reports_on_all_members) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  c.view.report.size = 3, c.view.report.may_fail_known = true,
  c.view.report.no_vote_reason = "one more node is needed";
  assert_health(&c, "size 3, 2 voters; none may fail | info no_vote c | warning too_few_voters -" OPEN);
  c.members[2].voter = true, c.view.report.may_fail = 1;
  assert_health(&c, "size 3, 3 voters; 1 may fail" OPEN);
  c.members[2].voter_state = API_VOTER_OUT_OF_CONTACT, c.view.report.may_fail = 0;
  assert_health(&c, "size 3, 3 voters, 1 of them silent; none of the others may fail"
                    " | warning out_of_contact c" OPEN);
  assert_non_null(strstr(c.body, "'coracle remove c'"));
  c.members[1].voter_state = API_VOTER_STANDS_STILL, c.view.report.writes_stalled = "No majority.";
  assert_health(&c, "size 3, 3 voters, 1 of them silent, 1 stalled; none of the others may fail"
                    " | critical writes_refused - | warning stands_still b | warning out_of_contact c" OPEN);
  assert_null(strstr(c.body, "coracle remove"));
  client_close(&c);
}

TEST(other_nodes_report_on_themselves) {
  struct client c;
  client_open(&c, LEADERLESS, API_REDIRECT);
  c.view.report.size = 2, c.view.report.undecrypted_n = 7, c.members[0].storage = STORAGE_FULL;
  assert_health(&c, "size 2, 2 voters; no leader, so no writes"
                    " | critical no_leader a | warning disk_full a | warning secret_differs a" OPEN);
  c.view.leader = &c.members[1], c.view.report.size = 1, c.members[0].storage = STORAGE_FINE;
  assert_health(
      &c, "size 1, 2 voters; only the leader knows how many voters may fail | info too_many_voters -" OPEN);
  client_close(&c);
}

TEST(a_joining_node_asks_for_no_more_nodes) {
  struct client c;
  client_open(&c, LEADERLESS, API_REDIRECT);
  c.view.report.size = 1, c.view.members_n = 0;
  assert_health(&c, "this node has not received the list of members yet | critical no_leader a" OPEN);
  client_close(&c);
}

#define FOLLOWS "size 2, 2 voters; only the leader knows how many voters may fail"

TEST(a_history_that_has_lost_the_moment_before_a_bulk_change) {
  struct measures measures = {.history = {.seconds = 1, .lost_revision = 41}};
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  c.view.report.size = 2;
  c.view.measures = &measures;
  assert_health(&c, FOLLOWS " | info history_lost a" OPEN);
  assert_non_null(strstr(c.body, "revision 41"));
  client_close(&c);
}

TEST(a_damaged_disk_is_reported_until_two_days_after_its_repair) {
  struct measures measures = {.scrub = {.damaged_n = 1}};
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  c.view.report.size = 2;
  c.view.measures = &measures;
  assert_health(&c, FOLLOWS " | warning disk_damaged a" OPEN);
  measures.scrub = (struct scrub_measures){.repaired_n = 1, .repaired_ms = c.view.now_ms};
  assert_health(&c, FOLLOWS " | warning disk_repaired a" OPEN);
  c.view.now_ms += UINT64_C(48) * 3600 * 1000;
  assert_health(&c, FOLLOWS OPEN);
  client_close(&c);
}

TEST(a_token_that_expires_soon) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  c.view.report.size = 2;
  ask(&c, "POST", "/v1/tokens", JSON, "{\"name\":\"late\",\"may\":\"read\",\"expires_in\":1209601}");
  assert_health(&c, FOLLOWS OPEN);
  ask(&c, "POST", "/v1/tokens", JSON, "{\"name\":\"soon\",\"may\":\"read\",\"expires_in\":1209600}");
  assert_health(&c, FOLLOWS OPEN " | info token_expires -");
  assert_non_null(strstr(c.body, "within 14 days"));
  client_close(&c);
}

/* The finding has the size of all documents, and even its presence says something about that size. */
TEST(a_limited_client_does_not_learn_the_size) {
  struct client c;
  client_open_limited(&c, 10);
  c.view.report.size = 2;
  fake_replica_write(c.replica, &(struct command){.type = COMMAND_PUT,
                                                  .collection = slice_of("orders"),
                                                  .id = slice_of("o"),
                                                  .body = slice_of("{\"id\":\"o\"}")});
  c.view.role = CORACLE_RAFT_FOLLOWER;
  assert_health(&c, FOLLOWS " | warning data_limit_too_low a" OPEN);
  c.view.role = CORACLE_RAFT_LEADER;
  ask(&c, "PUT", "/v1/tokens/anyone", JSON, "{\"may\":\"read\",\"collections\":[\"news\"]}");
  c.view.role = CORACLE_RAFT_FOLLOWER;
  assert_health(&c, FOLLOWS OPEN);
  client_close(&c);
}

static void limit_to_news(struct client *c) {
  ask(c, "PUT", "/v1/tokens/anyone", JSON, "{\"may\":\"read\",\"collections\":[\"news\"]}");
}

TEST(a_node_warns_from_four_fifths_of_what_it_accepts) {
  struct client c;
  client_open_limited(&c, 1000);
  c.view.report.size = 2, c.view.report.memory_accepted_bytes = 100, c.view.report.memory_used_bytes = 79;
  assert_health(&c, FOLLOWS OPEN);
  c.view.report.memory_used_bytes = 80;
  assert_health(&c, FOLLOWS " | warning memory_nearly_full a" OPEN);
  struct bytes document = {0};
  bytes_printf(&document, "{\"text\":\"%780s\"}", "");
  ask(&c, "PUT", "/v1/collections/orders/o", JSON, bytes_text(&document));
  bytes_close(&document);
  assert_health(&c, FOLLOWS " | warning memory_nearly_full a | warning data_nearly_full a" OPEN);
  ask(&c, "GET", "/readyz", NULL, NULL);
  assert_int_equal(c.status, 200);
  limit_to_news(&c);
  assert_health(&c, FOLLOWS OPEN);
  client_close(&c);
}

TEST(idempotency_keys_are_named_and_the_advice_needs_all_collections) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  for (uint32_t i = 0; i < 16000; i++) {
    struct command_once once = {0};
    memcpy(once.key, &i, sizeof i);
    fake_replica_write(c.replica,
                       &(struct command){.type = COMMAND_DROP, .collection = slice_of("c"), .once = &once});
  }
  ask(&c, "GET", "/metrics", NULL, NULL);
  assert_non_null(strstr(c.body, "\ncoracle_idempotency_keys 16000\n"));
  assert_non_null(strstr(c.body, "\ncoracle_idempotency_key_memory_bytes 1088000\n"));
  c.view.report.memory_accepted_bytes = c.view.report.memory_used_bytes = 100;
  c.view.memory_advice = "Delete half.";
  ask(&c, "GET", "/v1/cluster", NULL, NULL);
  assert_non_null(strstr(c.body, "keys take 1 MiB, and can grow to an eighth of the memory. Delete half."));
  limit_to_news(&c);
  c.view.memory_short = "Memory is low.";
  ask(&c, "GET", "/v1/cluster", NULL, NULL);
  assert_true(strstr(c.body, "Memory is low.") != NULL && strstr(c.body, "Delete half") == NULL);
  client_close(&c);
}

TEST(indexes_without_memory_are_named_to_clients_that_see_them) {
  static const char *const collections[] = {"accounts", "news"};
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  c.view.report.size = 2;
  struct store *store = (struct store *)(uintptr_t)replica_store(c.replica);
  for (size_t i = 0; i < 2; i++) {
    char target[64];
    snprintf(target, sizeof target, "/v1/collections/%s/o", collections[i]);
    ask(&c, "PUT", target, JSON, "{\"n\":1}");
  }
  store_set_account(store, memory_account_of(0, UINT64_MAX, UINT64_MAX));
  for (size_t i = 0; i < 2; i++)
    fake_replica_write(c.replica, &(struct command){.type = COMMAND_DECLARE_INDEX,
                                                    .collection = slice_of(collections[i]),
                                                    .id = slice_of("n")});
  while (!store_index_work_is_done(store)) store_build_indexes_step(store, 100);
  ask(&c, "PUT", "/v1/collections/accounts/search/current", JSON, "{\"fields\":{\"n\":1}}");
  assert_health(&c, FOLLOWS " | warning index_unavailable a | warning search_unavailable a" OPEN);
  assert_non_null(strstr(c.body, "the index n of accounts, and 1 more."));
  assert_non_null(strstr(c.body, "match in accounts."));
  ask(&c, "POST", "/v1/tokens", JSON, "{\"name\":\"monitor\",\"may\":\"watch\"}");
  json_t *made = body_json(&c);
  char header[160];
  snprintf(header, sizeof header, "Authorization: Bearer %s\r\n",
           json_string_value(json_object_get(made, "token")));
  json_decref(made);
  limit_to_news(&c);
  assert_health(&c, FOLLOWS " | warning index_unavailable a" OPEN);
  assert_non_null(strstr(c.body, "the index n of news."));
  assert_null(strstr(c.body, "accounts"));
  ask(&c, "GET", "/v1/cluster", header, NULL);
  assert_non_null(strstr(c.body, "an index that its log names, and 1 more."));
  assert_non_null(strstr(c.body, "search_unavailable"));
  assert_null(strstr(c.body, "accounts"));
  client_close(&c);
}

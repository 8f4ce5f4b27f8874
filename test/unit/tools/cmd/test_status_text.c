/* What `coracle status` says of a cluster: the nodes' answers go in as text, and the whole page is compared.
 */
#include <stdio.h>
#include <stdlib.h>

#include "client/survey.h"
#include "cmd/commands.h"
#include "cmd/problems.h"
#include "unit.h"

#define MEMBER(id, name, more)                                                                               \
  "{\"id\":\"" id "\",\"name\":\"" name "\",\"http\":\"http://h" id ":8001\",\"role\":\"voter\"," more "}"
#define UP(id, name) MEMBER(id, name, "\"match\":9,\"up\":true,\"storage\":\"ok\"")
#define UNKNOWN(id, name) MEMBER(id, name, "\"match\":null,\"up\":null,\"storage\":null")
#define VIEW(self, leader, more, members)                                                                    \
  "{\"cluster_id\":\"f\",\"term\":2,\"size\":3,\"commit\":9,\"applied\":9,\"uptime_ms\":60000,\"self\":"     \
  "\"" self "\",\"leader\":" leader more ",\"members\":[" members "]}"
#define SUMMARY(text) ",\"health\":{\"summary\":\"" text "\"}"
#define LEADER "{\"id\":\"1\",\"http\":\"http://h1:8001\"}"

static char *copy(const char *text) {
  return text != NULL ? strdup(text) : NULL;
}

/* Without a view there was no answer, because of `fault`. */
static void add(struct survey *survey, const char *address, const char *view, const char *fault,
                const char *unready) {
  struct survey_node *node = &survey->nodes[survey->n++];
  snprintf(node->address.text, sizeof node->address.text, "%s", address);
  node->fault = copy(fault);
  node->unready = copy(unready);
  node->version = copy(view != NULL ? "1.2" : "");
  node->documents = (struct cluster_number){view != NULL, view != NULL ? 4 : 0};
  if (view != NULL) assert_int_equal(cluster_view_parse(&node->view, slice_of(view)), 0);
}

static void assert_page(struct survey *survey, enum health_verdict verdict, const char *expected) {
  struct health health;
  struct bytes text = {0};
  snprintf(survey->cluster_id, sizeof survey->cluster_id, "f");
  health_merge(survey, &health);
  status_text(survey, &health, false, &text);
  bytes_append(&text, "", 1);
  assert_string_equal((const char *)text.data, expected);
  assert_int_equal(health.verdict, verdict);
  bytes_close(&text);
  health_close(&health);
  survey_close(survey);
}

static void assert_notes(struct survey *survey, enum health_verdict verdict, const char *expected) {
  struct health health;
  snprintf(survey->cluster_id, sizeof survey->cluster_id, "f");
  health_merge(survey, &health);
  bytes_append(&health.notes, "", 1);
  assert_string_equal((const char *)health.notes.data, expected);
  assert_int_equal(health.verdict, verdict);
  health_close(&health);
  survey_close(survey);
}

TEST(all_is_well) {
  struct survey survey = {0};
  add(&survey, "h2:8001", VIEW("2", LEADER, ",\"history\":null", UNKNOWN("1", "a") "," UP("2", "b")), NULL,
      NULL);
  add(&survey, "h1:8001",
      VIEW("1", LEADER,
           ",\"writes_taken\":true,\"history\":{\"reach_s\":90000}" SUMMARY("size 3, 3 voters; 1 may fail"),
           UP("1", "a") "," UP("2", "b") "," UP("3", "c")),
      NULL, NULL);
  add(&survey, "h3:8001", VIEW("3", LEADER, "", UP("3", "c")), NULL, NULL);
  assert_page(&survey, HEALTH_WELL,
              "healthy: writes are taken, a leads; size 3, 3 voters; 1 may fail\n"
              "NAME  ROLE    HERE  CONTACT  LOG  BEHIND  DISK  DOCUMENTS  UPTIME  VERSION  HISTORY\n"
              "a     leader  yes   up         9       0  ok            4     60s  1.2          25h\n"
              "b     voter   yes   up         9       0  ok            4     60s  1.2          off\n"
              "c     voter   yes   up         9       0  ok            4     60s  1.2            ?\n"
              "Last backup: none known\n");
}

/* One is dead, and one is heard by the leader alone. */
TEST(two_that_do_not_answer) {
  struct survey survey = {0};
  add(&survey, "h1:8001",
      VIEW(
          "1", LEADER,
          ",\"writes_taken\":true" SUMMARY("size 3, 3 voters, 1 of them silent; none of the others may fail"),
          UP("1", "a") "," UP("2", "b") "," MEMBER(
              "3", "c", "\"match\":5,\"up\":false,\"last_contact_ms\":7200000,\"storage\":null")),
      NULL, NULL);
  add(&survey, "h2:8001", NULL, "timed out", NULL);
  add(&survey, "h3:8001", NULL, "refused", NULL);
  assert_page(
      &survey, HEALTH_ATTENTION,
      "attention: writes are taken, a leads; size 3, 3 voters, 1 of them silent; none of the others may "
      "fail\n"
      "NAME  ROLE    HERE  CONTACT    LOG  BEHIND  DISK  DOCUMENTS  UPTIME  VERSION  HISTORY\n"
      "a     leader  yes   up           9       0  ok            4     60s  1.2            ?\n"
      "b     voter   no    up           9       0  ok            ?       ?  ?              ?\n"
      "c     voter   no    silent 2h    5       4  ?             ?       ?  ?              ?\n"
      "Last backup: none known\n"
      "Node b cannot be reached from here: timed out. The leader can reach the node, so a firewall may block "
      "this host, or the node's --advertise address may be internal to the cluster.\n"
      "Node c cannot be reached from here: refused\n");
}

#define FINDING(severity, node, text)                                                                        \
  "{\"code\":\"x\",\"severity\":\"" severity "\",\"node\":\"" node "\",\"text\":\"" text "\"}"
#define HEALTH(findings) ",\"health\":{\"summary\":\"s\",\"findings\":[" findings "]}"

/* The leader speaks for the cluster, and a follower only for itself. Only warnings change the verdict. */
TEST(findings_are_merged) {
  struct survey survey = {0};
  const char *leader =
      VIEW("1", LEADER, HEALTH(FINDING("info", "a", "Open.") "," FINDING("info", "", "A\\n.")),
           UP("1", "a") "," UP("2", "b"));
  add(&survey, "h1:8001", leader, NULL, NULL);
  add(&survey, "h2:8001",
      VIEW("2", LEADER, HEALTH(FINDING("info", "b", "Open.") "," FINDING("warning", "", "Stale.")), ""), NULL,
      NULL);
  assert_notes(&survey, HEALTH_WELL, "Open.\nA?.\n");
  add(&survey, "h1:8001", leader, NULL, NULL);
  add(&survey, "h2:8001",
      VIEW("2", "null", HEALTH(FINDING("critical", "b", "No leader.") "," FINDING("warning", "b", "B.")), ""),
      NULL, "No leader.");
  assert_notes(&survey, HEALTH_ATTENTION,
               "Open.\nA?.\nB.\nNode b is running, but is not ready: No leader.\n");
}

/* Writes go through a leader that only the nodes can reach. */
TEST(a_follower_vouches_for_the_leader) {
  struct survey survey = {0};
  add(&survey, "h2:8001", VIEW("2", LEADER, "", UNKNOWN("1", "a") "," UP("2", "b") "," UNKNOWN("3", "c")),
      NULL, NULL);
  add(&survey, "h1:8001", NULL, "timed out", NULL);
  struct health health;
  snprintf(survey.cluster_id, sizeof survey.cluster_id, "f");
  health_merge(&survey, &health);
  assert_int_equal(health.verdict, HEALTH_ATTENTION);
  assert_non_null(memmem(health.summary.data, health.summary.n, "a leads but cannot be reached", 29));
  health_close(&health);
  survey_close(&survey);
}

/* A majority is there: there will be a leader in a moment, or a reason why not. */
TEST(an_election) {
  struct survey survey = {0};
  struct health health;
#define MEMBERS UNKNOWN("1", "a") "," UNKNOWN("2", "b") "," UNKNOWN("3", "c")
  add(&survey, "h2:8001", VIEW("2", "null", "", MEMBERS), NULL, "There is no leader.");
  add(&survey, "h3:8001", VIEW("3", "null", "", MEMBERS), NULL, "There is no leader.");
  snprintf(survey.cluster_id, sizeof survey.cluster_id, "f");
  health_merge(&survey, &health);
  assert_int_equal(health.verdict, HEALTH_NO_WRITES);
  assert_true(health.may_pass);
  assert_memory_equal(health.summary.data, "There is no leader.", health.summary.n);
  health_close(&health);
  survey_close(&survey);
}

/* Behind a tunnel 127.0.0.1 is another host: what is there says nothing of this cluster. */
TEST(another_cluster_at_a_members_address) {
  struct survey survey = {0};
  add(&survey, "h1:8001", VIEW("1", LEADER, ",\"writes_taken\":true", UP("1", "a") "," UP("2", "b")), NULL,
      NULL);
  add(&survey, "h2:8001", "{\"cluster_id\":\"e\",\"self\":\"2\",\"members\":[],\"leader\":null}", NULL, NULL);
  struct health health;
  snprintf(survey.cluster_id, sizeof survey.cluster_id, "f");
  assert_null(survey_find(&survey, "2"));
  health_merge(&survey, &health);
  assert_non_null(
      memmem(health.notes.data, health.notes.n, "a different node answers at this node's address", 47));
  health_close(&health);
  survey_close(&survey);
}

#define OPTIONS(heartbeat, origins)                                                                          \
  ",\"options\":{\"heartbeat_ms\":" heartbeat ",\"cors_origin\":[" origins "]}"

/* Each option and value is named with its nodes. Lists have any order, and a node may lack an option. */
TEST(options_that_differ) {
  struct survey survey = {0};
#define MEMBERS_4 UP("1", "a") "," UP("2", "b") "," UP("3", "c") "," UP("4", "d")
  add(&survey, "h1:8001",
      VIEW("1", LEADER, ",\"size\":4,\"writes_taken\":true" OPTIONS("50", "\"http://x\",\"http://y\""),
           MEMBERS_4),
      NULL, NULL);
  add(&survey, "h2:8001", VIEW("2", LEADER, OPTIONS("2000", "\"http://y\",\"http://x\""), MEMBERS_4), NULL,
      NULL);
  add(&survey, "h3:8001", VIEW("3", LEADER, OPTIONS("50", ""), MEMBERS_4), NULL, NULL);
  add(&survey, "h4:8001", VIEW("4", LEADER, "", MEMBERS_4), NULL, NULL);
  assert_notes(
      &survey, HEALTH_ATTENTION,
      "--heartbeat-ms differs: 50 on a, c; 2000 on b. Set the same value on all nodes, and restart "
      "the nodes that you changed.\n"
      "--cors-origin differs: http://x,http://y on a, b; none on c. Set the same value on all nodes, "
      "and restart the nodes that you changed.\n");
}

TEST(a_name_that_is_not_found) {
  struct survey survey = {0};
  add(&survey, "h1:8001", VIEW("1", LEADER, "", UP("1", "a") "," UP("2", "b")), NULL, NULL);
  add(&survey, "h2:8001", NULL, "no such host", NULL);
  survey.nodes[1].is_unresolved = true;
  assert_notes(&survey, HEALTH_ATTENTION,
               "Node b cannot be reached from here: no such host. Check DNS and /etc/hosts on this host.\n");
}

TEST(nobody_answers) {
  struct survey survey = {0};
  add(&survey, "h1:8001", NULL, "cannot connect to h1:8001: Connection refused", NULL);
  assert_page(&survey, HEALTH_NO_WRITES,
              "no writes: no node can be reached from here\ncannot connect to h1:8001: Connection refused\n");
}

/* Builds of one release can differ in their commits and protocol versions. */
TEST(versions_that_differ) {
#define SPEAKS(id, name, protocol) MEMBER(id, name, "\"up\":true,\"protocol_version\":" protocol)
  static const struct {
    const char *leaders_view, *commits[3], *notes;
  } cases[] = {
      {VIEW("1", LEADER, "", SPEAKS("1", "a", "18") "," SPEAKS("2", "b", "17") "," SPEAKS("3", "c", "18")),
       {"aaaa", NULL, "aaaa"},
       "versions differ: a has 1.2 (commit aaaa, protocol 18), b has 1.2 (protocol 17), "
       "c has 1.2 (commit aaaa, protocol 18); upgrade the older nodes\n"},
      {VIEW("1", LEADER, "", SPEAKS("1", "a", "18") "," SPEAKS("2", "b", "18") "," SPEAKS("3", "c", "18")),
       {NULL, "bbbb", "cccc"},
       "versions differ: a has 1.2 (protocol 18), b has 1.2 (commit bbbb, protocol 18), "
       "c has 1.2 (commit cccc, protocol 18); upgrade the older nodes\n"},
      {VIEW("1", LEADER, "", SPEAKS("1", "a", "18") "," SPEAKS("2", "b", "18") "," UP("3", "c")),
       {"aaaa", NULL, "aaaa"},
       ""},
  };
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    struct survey survey = {0};
    add(&survey, "h1:8001", cases[i].leaders_view, NULL, NULL);
    add(&survey, "h2:8001", VIEW("2", LEADER, "", UP("2", "b")), NULL, NULL);
    add(&survey, "h3:8001", VIEW("3", LEADER, "", UP("3", "c")), NULL, NULL);
    for (size_t node = 0; node < 3; node++) survey.nodes[node].commit = copy(cases[i].commits[node]);
    assert_notes(&survey, HEALTH_WELL, cases[i].notes);
  }
}

/* ---- Lost entries ---- */

#define THREE UNKNOWN("1", "a") "," UNKNOWN("2", "b") "," UNKNOWN("3", "c")
#define LAST(term, index) ",\"last_entry\":{\"term\":" #term ",\"index\":" #index "}"
#define LOST(term, index) ",\"lost_entry\":{\"term\":" #term ",\"index\":" #index "}"

/* Node a has lost entry 9 of term 2, and b has a longer log of an older term. */
static void assert_advice_on_loss(const char *view_of_c, const char *expected) {
  struct survey survey = {0};
  add(&survey, "h1:8001", VIEW("1", "null", LAST(2, 7) LOST(2, 9), THREE), NULL, "no leader");
  add(&survey, "h2:8001", VIEW("2", "null", LAST(1, 20), THREE), NULL, "no leader");
  add(&survey, "h3:8001", view_of_c, view_of_c == NULL ? "refused" : NULL,
      view_of_c != NULL ? "no leader" : NULL);
  assert_notes(&survey, HEALTH_NO_WRITES, expected);
}

TEST(recover_is_named_only_if_every_voter_lacks_the_entry) {
  assert_advice_on_loss(NULL,
                        "Node c cannot be reached from here: refused. Start the node, or check its log.\n"
                        "Start the missing voters: c. Writes resume when a majority is running, and one "
                        "of them has entry 9.\n");
  assert_advice_on_loss(VIEW("3", "null", LAST(2, 9), THREE), "");
  assert_advice_on_loss(VIEW("3", "null", "", THREE),
                        "These voters do not tell whether they have entry 9: c. If no leader is elected, "
                        "run 'coracle status' again.\n");
  assert_advice_on_loss(
      VIEW("3", "null", LAST(2, 9) LOST(2, 10), THREE),
      "Every voter lacks entry 10. If you have a standby or a learner, it may have the lost writes: compare "
      "the line 'last entry' of 'coracle inspect', and recover from the newest log. Otherwise stop all "
      "nodes, "
      "and run 'coracle recover' on the data directory of node c, which has the newest log of the voters. "
      "The lost writes are then gone. See \"Lost entries\" in reference/recovery.md.\n");
}

/* ---- --check ---- */

#define HOURS_MS(n) ((n)*UINT64_C(3600000))
#define OLD_CLUSTER "000000000001c07ac10f000000000000" /* founded at the first millisecond */

/* One node with these metrics, and more fields in its view. `expected` begins the problems; NULL: none. */
static void assert_problem(const char *metrics, const char *more, uint64_t wall_ms, const char *expected) {
  struct survey survey = {.cluster_id = OLD_CLUSTER};
  struct health health;
  struct bytes view = {0}, problems = {0};
  bytes_printf(&view,
               "{\"cluster_id\":\"" OLD_CLUSTER "\",\"size\":1,\"self\":\"1\",\"leader\":" LEADER
               "%s,\"members\":[" UP("1", "a") "]}",
               more);
  add(&survey, "h1:8001", bytes_text(&view), NULL, NULL);
  survey.nodes[0].path_status = 200;
  survey.nodes[0].path_text = copy(metrics);
  health_merge(&survey, &health);
  problems_list(&survey, &health, wall_ms, &problems);
  if (expected != NULL && problems.n > strlen(expected)) problems.n = strlen(expected);
  assert_string_equal(bytes_text(&problems), expected != NULL ? expected : "");
  bytes_close(&view);
  bytes_close(&problems);
  health_close(&health);
  survey_close(&survey);
}

#define DISK(free) "\ncoracle_disk_size_bytes 104857600\ncoracle_disk_free_bytes " #free "\n"
#define MEMORY(free) "\ncoracle_memory_limit_bytes 104857600\ncoracle_memory_free_bytes " #free "\n"
#define CERTIFICATE(left, life)                                                                              \
  "\ncoracle_certificate_expires_in_seconds " #left "\ncoracle_certificate_lifetime_seconds " #life "\n"

TEST(the_check_has_the_thresholds_of_the_alerts) {
  assert_problem(DISK(10485760), "", 1, NULL);
  assert_problem(DISK(10485759), "", 1, "Node a has only 9 of 100 MiB free on its disk. Free");
  assert_problem(MEMORY(26214400), "", 1, NULL);
  assert_problem(MEMORY(26214399), "", 1, "Node a has only 24 of 100 MiB of memory left. Give");
  assert_problem(CERTIFICATE(604800, 7776000), "", 1, NULL);
  assert_problem(CERTIFICATE(604799, 7776000), "", 1, "The certificate of node a expires in 6d. Overwrite");
  assert_problem(CERTIFICATE(129601, 518400), "", 1, NULL);
  assert_problem(CERTIFICATE(129600, 518400), "", 1, "The certificate of node a expires in 36h. Overwrite");
  assert_problem(CERTIFICATE(0, 518400), "", 1, "The certificate of node a has expired. Overwrite");
}

TEST(the_first_backup_is_overdue_after_26_hours) {
  static const char *const none = ",\"last_backup\":null", *const documents = "\ncoracle_documents 4\n";
  assert_problem(documents, none, HOURS_MS(26), NULL);
  assert_problem(documents, none, HOURS_MS(27), "The cluster has documents, but no backup. Run");
  assert_problem("\ncoracle_documents 0\ncoracle_documents_bytes 9\n", none, HOURS_MS(27), NULL);
  assert_problem(documents, ",\"last_backup\":{\"age_s\":5}", HOURS_MS(27), NULL);
}

TEST(the_clock_of_a_single_node_is_compared_with_this_host) {
  static const struct {
    int64_t ahead_ms;
    const char *said;
  } cases[] = {
      {119999, NULL}, {-119999, NULL}, {120000, "is 2m ahead of this host's"}, {-599000, "is 10m behind"}};
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    struct survey survey = {.cluster_id = OLD_CLUSTER};
    struct health health;
    struct bytes problems = {0};
    add(&survey, "h1:8001",
        "{\"cluster_id\":\"" OLD_CLUSTER "\",\"size\":1,\"self\":\"1\",\"leader\":" LEADER
        ",\"members\":[" UP("1", "a") "]}",
        NULL, NULL);
    survey.nodes[0].path_status = 200;
    survey.nodes[0].path_text = copy("");
    survey.nodes[0].tells_time = true;
    survey.nodes[0].clock_ahead_ms = cases[i].ahead_ms;
    health_merge(&survey, &health);
    problems_list(&survey, &health, 0, &problems);
    assert_true(cases[i].said != NULL ? strstr(bytes_text(&problems), cases[i].said) != NULL
                                      : problems.n == 0);
    bytes_close(&problems);
    health_close(&health);
    survey_close(&survey);
  }
}

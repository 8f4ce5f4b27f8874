/* Goal: people see who is in a cluster, what has changed and what is still to come, in lines that fit a
 * terminal and cannot harm it. Method: answers of a node in, text out. */
#include "client/cluster_view.h"

#include <stdio.h>

#include "unit.h"

#define MEMBER(id, name, role, rest)                                                                         \
  "{\"id\":\"" id "\",\"name\":\"" name "\",\"http\":\"http://127.0.0.1:8001\",\"role\":\"" role "\"" rest "}"
#define A MEMBER("1", "a", "voter", ",\"up\":true,\"match\":9")
#define B MEMBER("2", "b", "voter", ",\"up\":true,\"match\":9")
#define C MEMBER("3", "c", "voter", ",\"up\":true,\"match\":9")
#define C_SILENT MEMBER("3", "c", "voter", ",\"up\":false,\"last_contact_ms\":4200,\"match\":7")
#define B_NOT(reason)                                                                                        \
  MEMBER("2", "b", "voter", ",\"up\":true,\"match\":9,\"counts\":false,\"why_not\":\"" reason "\"")
#define D MEMBER("4", "d", "learner", ",\"up\":true")
#define D_VOTES MEMBER("4", "d", "voter", ",\"up\":true")
#define D_SILENT MEMBER("4", "d", "learner", ",\"up\":false")
#define D_WAITS                                                                                              \
  MEMBER("4", "d", "learner", ",\"up\":true,\"waits_for\":\"'coracle resize 4' gives it a vote.\"")
#define E MEMBER("5", "e", "learner", ",\"up\":true")

/* As the leader a says it. */
#define CLUSTER(size, members)                                                                               \
  "{\"cluster_id\":\"f\",\"leader\":{\"id\":\"1\",\"http\":\"http://127.0.0.1:8001\"},\"self\":\"1\","       \
  "\"size\":" size ",\"members\":[" members "]}"

#define SUMMARY(text) "\"health\":{\"summary\":\"" text "\"},"

static struct cluster_view view_of(const char *body) {
  struct cluster_view view;
  assert_int_equal(cluster_view_parse(&view, slice_of(body)), 0);
  return view;
}

static void assert_text(struct bytes *text, const char *expected) {
  bytes_append(text, "", 1);
  assert_string_equal((const char *)text->data, expected);
  bytes_close(text);
}

static void assert_members(const char *body, const char *expected) {
  struct cluster_view view = view_of(body);
  struct bytes text = {0};
  cluster_text_members(&view, &text);
  assert_text(&text, expected);
  cluster_view_close(&view);
}

/* ---- The table ---- */

/* Names as they are by default, and addresses of a private network: 80 columns. */
TEST(a_usual_table) {
  assert_members(
      "{\"cluster_id\":\"f\",\"size\":3,\"self\":\"dd8e5bdfc4ae8c3c\",\"leader\":{\"id\":"
      "\"dd8e5bdfc4ae8c3c\"},"
      "\"health\":{\"summary\":\"size 3, 3 voters, 1 of them silent; none of the others may "
      "fail\",\"findings\":["
      "{\"code\":\"disk_full\",\"severity\":\"warning\",\"node\":\"boats2-8001\",\"text\":\"The disk of "
      "boats2-8001 is full.\"}]},"
      "\"members\":["
      "{\"id\":\"0123456789abcdef\",\"name\":\"boats3-8001\",\"http\":\"http://192.168.1.13:8001\","
      "\"role\":\"voter\",\"match\":1234500,\"last_contact_ms\":3540000,\"up\":false,\"storage\":null},"
      "{\"id\":\"dd8e5bdfc4ae8c3c\",\"name\":\"boats1-8001\",\"http\":\"http://192.168.1.11:8001\","
      "\"role\":\"voter\",\"match\":1234567,\"last_contact_ms\":0,\"up\":true,\"storage\":\"ok\"},"
      "{\"id\":\"44d4f3ddd3ba08b5\",\"name\":\"boats2-8001\",\"http\":\"http://192.168.1.12:8001\","
      "\"role\":\"voter\",\"match\":1234567,\"last_contact_ms\":12,\"up\":true,\"storage\":\"full\"},"
      "{\"id\":\"7777777777777777\",\"name\":\"boats4-8001\",\"http\":\"http://192.168.1.14:8001\","
      "\"role\":\"learner\",\"match\":80,\"last_contact_ms\":12,\"up\":true,\"storage\":\"ok\","
      "\"waits_for\":\"3 of 3 members vote; 'coracle remove boats3-8001' gives it a vote.\"}]}",
      "NAME         ID                ROLE     HTTP               CONTACT         LOG\n"
      "boats1-8001  dd8e5bdfc4ae8c3c  leader   192.168.1.11:8001  up          1234567\n"
      "boats2-8001  44d4f3ddd3ba08b5  voter    192.168.1.12:8001  up          1234567\n"
      "boats3-8001  0123456789abcdef  voter    192.168.1.13:8001  silent 59m  1234500\n"
      "boats4-8001  7777777777777777  learner  192.168.1.14:8001  up               80\n"
      "size 3, 3 voters, 1 of them silent; none of the others may fail\n"
      "boats4-8001: 3 of 3 members vote; 'coracle remove boats3-8001' gives it a vote.\n"
      "The disk of boats2-8001 is full.\n");
}

TEST(what_is_missing_is_left_open) {
  assert_members("{" SUMMARY("1 voter; none may fail") "\"self\":\"1\",\"leader\":{\"id\":\"1\"},\"members\":"
                                                       "[{\"id\":\"1\",\"role\":\"voter\"},{}]}",
                 "NAME  ID  ROLE     HTTP  CONTACT  LOG\n"
                 "          learner        ?          ?\n"
                 "1     1   leader         ?          ?\n"
                 "1 voter; none may fail\n");
}

TEST(a_follower_says_that_it_is_one) {
  assert_members(
      "{" SUMMARY("2 voters; none may fail") "\"self\":\"2\",\"leader\":{\"id\":\"1\"},\"members\":[" A "," B
                                             "]}",
      "NAME  ID  ROLE    HTTP            CONTACT  LOG\n"
      "a     1   leader  127.0.0.1:8001  up         9\n"
      "b     2   voter   127.0.0.1:8001  up         9\n"
      "2 voters; none may fail\n"
      "this is the cluster as seen by the node b; the leader a, which has up-to-date information, "
      "is not reachable "
      "from this host\n");
  assert_members(
      "{" SUMMARY("1 voter; no leader, so no writes") "\"self\":\"2\",\"leader\":null,\"members\":[" B "]}",
      "NAME  ID  ROLE   HTTP            CONTACT  LOG\n"
      "b     2   voter  127.0.0.1:8001  up         9\n"
      "1 voter; no leader, so no writes\n"
      "this is the cluster as seen by the node b\n");
}

TEST(a_node_without_a_cluster) {
  assert_members("{\"cluster_id\":null,\"self\":\"1\",\"leader\":null,\"members\":[]}",
                 "The node has not joined a cluster yet.\n");
}

TEST(names_cannot_harm_a_terminal) {
  assert_members(
      "{" SUMMARY("1 voter; none may fail") "\"self\":\"1\",\"leader\":{\"id\":\"1\"},\"members\":["
                                            "{\"id\":\"1\",\"name\":\"a\\u001b[2J\\n\\u007f\\u009b\\u202eb\","
                                            "\"role\":\"voter\","
                                            "\"waits_for\":\"\\u001b]0;x\\u0007\"}]}",
      "NAME        ID  ROLE    HTTP  CONTACT  LOG\n"
      "a?[2J????b  1   leader        ?          ?\n"
      "1 voter; none may fail\n"
      "a?[2J????b: ?]0;x?\n");
}

TEST(silence_in_units_for_people) {
  static const struct {
    unsigned long long ms;
    const char *text;
  } rows[] = {{0, "silent 0.0s"},      {9999, "silent 9.9s"},     {10000, "silent 10s"},
              {119999, "silent 119s"}, {120000, "silent 2m"},     {7199999, "silent 119m"},
              {7200000, "silent 2h"},  {172799999, "silent 47h"}, {172800000, "silent 2d"}};
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    char body[200];
    struct bytes text = {0};
    snprintf(body, sizeof body, "{\"members\":[{\"up\":false,\"last_contact_ms\":%llu}]}", rows[i].ms);
    struct cluster_view view = view_of(body);
    cluster_text_members(&view, &text);
    bytes_append(&text, "", 1);
    if (strstr((const char *)text.data, rows[i].text) == NULL) fail_msg("no %s: %s", rows[i].text, text.data);
    bytes_close(&text);
    cluster_view_close(&view);
  }
}

/* ---- Changes ---- */

static void assert_changes(const char *before, const char *after, const char *expected) {
  struct cluster_view earlier = view_of(before), later = view_of(after);
  struct bytes text = {0};
  cluster_text_changes(&earlier, &later, &text);
  assert_text(&text, expected);
  cluster_view_close(&earlier);
  cluster_view_close(&later);
}

TEST(changes_are_told) {
  assert_changes(CLUSTER("3", A "," B), CLUSTER("3", B "," A), "");
  assert_changes(CLUSTER("3", A "," B "," D), CLUSTER("4", A "," B "," D_VOTES),
                 "size 4, was 3\nd is now a voter\n");
  assert_changes(CLUSTER("2", A "," D_VOTES), CLUSTER("1", A "," D), "size 1, was 2\nd is now a learner\n");
  assert_changes(CLUSTER("2", A), CLUSTER("2", A "," D), "d has joined\n");
}

/* A node with an empty disk comes back as another member. */
TEST(a_name_may_stay_when_a_member_goes) {
  assert_changes(CLUSTER("2", A "," MEMBER("3", "d", "voter", "")), CLUSTER("2", A "," D),
                 "d (3) was removed from the cluster\nd has joined\n");
}

/* ---- What is to come ---- */

static void assert_awaited(const char *body, bool under_way, const char *expected) {
  struct cluster_view view = view_of(body);
  struct bytes text = {0};
  cluster_text_awaited(&view, &text);
  assert_text(&text, expected);
  assert_int_equal(cluster_text_is_under_way(&view), under_way);
  cluster_view_close(&view);
}

TEST(what_is_awaited_is_told) {
  assert_awaited(CLUSTER("2", A "," B), false, "");
  assert_awaited(CLUSTER("4", A "," B "," D "," E), true, "waiting for 2 more voters (d, e)\n");
  assert_awaited(CLUSTER("3", A "," D), true, "start 1 more node, so that the cluster can have 3 voters\n");
  assert_awaited(CLUSTER("3", A), false, "start 2 more nodes, so that the cluster can have 3 voters\n");
  assert_awaited(CLUSTER("2", A "," D_SILENT), false,
                 "waiting for 1 more voter\nd: out of contact with the leader\n");
  assert_awaited(CLUSTER("2", A "," D_WAITS), false,
                 "waiting for 1 more voter\nd: 'coracle resize 4' gives it a vote.\n");
  assert_awaited(CLUSTER("1", A "," B "," C), true, "waiting for 2 voters to be demoted\n");
  assert_awaited(CLUSTER("null", A "," D), false, "");
}

TEST(what_is_no_answer_is_refused) {
  const char *bodies[] = {"", "{", "[]", "{}", "{\"members\":{}}"};
  for (size_t i = 0; i < sizeof bodies / sizeof *bodies; i++) {
    struct cluster_view view;
    assert_int_equal(cluster_view_parse(&view, slice_of(bodies[i])), CORACLE_EMALFORMED);
    cluster_view_close(&view);
  }
}

/* Goal: the demo takes nodes for a cluster only when every one of them says the same, and a restarted node
 * only once it is a voter under its new id. Method: answers to GET /v1/cluster as text. */
#include "cmd/demo/demo.h"

#include <stdio.h>

#include "unit.h"

enum { NODES = 3 };

#define MEMBER(id, role)                                                                                     \
  "{\"id\":\"" id "\",\"name\":\"x\",\"http\":\"http://127.0.0.1:1\",\"role\":\"" role "\"}"
#define ABC MEMBER("a", "voter") "," MEMBER("b", "voter") "," MEMBER("c", "voter")

static struct cluster_view view_of(const char *cluster_id, const char *self, const char *leader,
                                   const char *members) {
  struct cluster_view view;
  char body[1024];
  snprintf(body, sizeof body, "{\"cluster_id\":%s,\"term\":3,\"leader\":%s,\"self\":\"%s\",\"members\":[%s]}",
           cluster_id, leader, self, members);
  assert_int_equal(cluster_view_parse(&view, slice_of(body)), 0);
  return view;
}

static const char *const LED_BY_B = "{\"id\":\"b\",\"name\":\"b\",\"http\":\"http://127.0.0.1:1\"}";

/* Two nodes agree with each other; tells whether the third agrees with them. */
static bool agrees(struct cluster_view third) {
  struct cluster_view views[NODES] = {view_of("\"1\"", "a", LED_BY_B, ABC),
                                      view_of("\"1\"", "b", LED_BY_B, ABC), third};
  const bool agree = demo_views_agree(views, NODES);
  for (size_t i = 0; i < NODES; i++) cluster_view_close(&views[i]);
  return agree;
}

TEST(only_equal_views_are_a_cluster) {
  assert_true(agrees(view_of("\"1\"", "c", LED_BY_B, ABC)));
  assert_false(agrees(view_of("\"2\"", "c", LED_BY_B, ABC)));
  assert_false(agrees(view_of("null", "c", LED_BY_B, ABC)));
  assert_false(agrees(view_of("\"1\"", "c", "null", ABC)));
  assert_false(agrees(view_of("\"1\"", "c", "{\"id\":\"a\"}", ABC)));
  assert_false(agrees(view_of("\"1\"", "c", LED_BY_B, MEMBER("a", "voter") "," MEMBER("b", "voter"))));
  assert_false(agrees(view_of("\"1\"", "c", LED_BY_B, ABC "," MEMBER("d", "voter"))));
  assert_false(agrees((struct cluster_view){0}));
}

/* A dead member still counts as a voter for a while: three voters are then not the three nodes. */
TEST(a_new_id_is_not_the_old_member) {
  assert_false(agrees(view_of("\"1\"", "new", LED_BY_B, ABC)));
  assert_false(agrees(view_of("\"1\"", "new", LED_BY_B, ABC "," MEMBER("new", "learner"))));
}

/* Goal: the log says who has destroyed much or removed a safeguard, with the revision before, and when the
 * way back to an older release has ended. No client can flood it. Method: whole nodes in one process. */
#include "node_talk.h"

#include "base/log_limit.h"
#include "base/protocol.h"
#include "world_core.h"

#include <stdio.h>

#include "unit.h"

#define C "/v1/collections/c"
#define ALL C "?id:exists=true&limit=all"
#define SOMEBODY "somebody without a token "

static uint64_t applied(struct world *w, int node) {
  return replica_applied(node_replica(world_node(w, node)));
}

static void assert_logged(struct world *w, const char *action, uint64_t revision_before) {
  char line[256];
  snprintf(line, sizeof line, "%s; the revision before is %" PRIu64, action, revision_before);
  if (!world_has_logged(w, 0, line)) fail_msg("the log lacks: %s", line);
}

static void ask_as(struct world *w, const char *token, const char *method, const char *target, int status) {
  char headers[128];
  struct client client;
  snprintf(headers, sizeof headers, "Authorization: Bearer %s-%032d\r\n", token, 0);
  client_open(&client, w, world_leader(w));
  client_ask_if(&client, method, target, NULL, headers);
  WORLD_UNTIL(w, client_answers(&client) == 1, 1000);
  assert_int_equal(client_answer(&client, 0)->status, status);
  client_close(&client);
}

static void add_token(struct world *w, const char *name) {
  char body[160];
  snprintf(body, sizeof body, "{\"name\":\"%s\",\"may\":\"write\",\"token\":\"%s-%032d\"}", name, name, 0);
  assert_answer(w, world_leader(w), "POST", "/v1/tokens", body, 201, NULL);
}

TEST(large_changes_are_logged_with_the_revision_before_their_first_write) {
  struct world *w = formed(1, 1);
  import(w, 600, 50);
  assert_answer(w, 0, "PATCH", C "?id:exists=true&limit=24", "{\"n\":1}", 200, NULL);
  assert_false(world_has_logged(w, 0, "the revision before"));

  uint64_t before = applied(w, 0);
  assert_answer(w, 0, "PATCH", ALL, "{\"n\":2}", 200, NULL);
  assert_logged(w, SOMEBODY "changes at least 256 documents of c by filter", before);
  assert_answer(w, 0, "DELETE", C "?id:exists=true&limit=594", NULL, 200, NULL);
  before = applied(w, 0);
  assert_answer(w, 0, "DELETE", C "?id:exists=true&limit=3", NULL, 200, NULL);
  assert_logged(w, SOMEBODY "deletes at least 3 documents of c by filter", before); /* half of the rest */
  world_free(w);
}

TEST(an_import_is_logged_only_if_it_overwrites) {
  struct world *w = formed(1, 1);
  struct talk talk;
  talk_open(&talk, w, 0);
  for (size_t round = 1; round <= 2; round++) {
    assert_false(world_has_logged(w, 0, "by an import"));
    say(&talk, "POST " C "?existing=replace HTTP/1.1\r\nHost: x\r\nContent-Type: " NDJSON
               "\r\nContent-Length: 22\r\n\r\n{\"id\":\"a\"}\n{\"id\":\"b\"}\n");
    WORLD_UNTIL(w, heard(&talk) == round, 1000);
  }
  assert_logged(w, SOMEBODY "changes at least 2 documents of c by an import", applied(w, 0) - 1);
  talk_close(&talk);
  world_free(w);
}

TEST(a_flood_is_cut_short_and_hides_no_other_line) {
  struct world *w = formed(1, 1);
  add_token(w, "shop");
  add_token(w, "blog");
  for (int i = 0; i < LOG_LIMIT_BURST + 5; i++) {
    assert_answer(w, 0, "PUT", C "/indexes/%25s", NULL, 201, NULL);
    ask_as(w, "shop", "DELETE", C "/indexes/%25s", 204);
    if (i == 0) assert_logged(w, "the token shop removes the index %s of c", applied(w, 0) - 1);
    assert_answer(w, 0, "PUT", C "/a", "{}", 201, NULL);
    ask_as(w, "shop", "DELETE", C "?drop=true", 204);
  }
  assert_true(world_has_logged(w, 0, "drops the collection c (only one such line a minute follows)"));
  assert_true(world_has_logged(w, 0, "keeps a history (only one such line a minute follows)"));

  assert_answer(w, 0, "PUT", C "/indexes/n", NULL, 201, NULL);
  ask_as(w, "blog", "DELETE", C "/indexes/n", 204);
  assert_logged(w, "the token blog removes the index n of c", applied(w, 0) - 1);
  assert_answer(w, 0, "PUT", C "/indexes/n?unique=caseless", NULL, 201, NULL);
  const uint64_t before = applied(w, 0);
  ask_as(w, "shop", "PUT", C "/indexes/n?unique=true", 201);
  assert_logged(w, "the token shop asks to make the unique index n of c case-sensitive", before);
  ask_as(w, "shop", "DELETE", C "/indexes/n", 204);
  assert_logged(w, "the token shop removes the unique index n of c", applied(w, 0) - 1);

  world_run(w, LOG_LIMIT_APART_MS);
  assert_answer(w, 0, "PUT", C "/indexes/n", NULL, 201, NULL);
  ask_as(w, "shop", "DELETE", C "/indexes/n", 204);
  assert_true(world_has_logged(w, 0, "(such lines left out since the last: 5)"));
  world_free(w);
}

TEST(a_new_cluster_logs_only_a_later_raise_and_not_again_after_a_restart) {
  struct world *w = world_new(&(struct world_options){.seed = 1, .nodes = 3, .durable = true});
  w->options.older = 1u << 2; /* so that the cluster starts at the version of the last release */
  world_start_all(w);
  WORLD_UNTIL(w, world_is_formed(w), 3000);
  world_run(w, 1000);
  for (int i = 0; i < 3; i++) assert_false(world_has_logged(w, i, "protocol version"));

  w->options.older = 0;
  world_kill(w, 2);
  world_start(w, 2);
  world_run(w, 3000);
  const int leader = world_leader(w), follower = (leader + 1) % 3;
  assert_answer(w, leader, "POST", "/v1/cluster/upgrade", NULL, 200, NULL);
  world_run(w, 1000);
  for (int i = 0; i < 3; i++)
    assert_true(world_has_logged(w, i, "protocol version was raised to 18: nodes can no longer go back"));

  world_kill(w, follower);
  world_start(w, follower);
  WORLD_UNTIL(w, world_is_formed(w), 3000);
  assert_false(world_has_logged(w, follower, "protocol version"));
  world_free(w);
}

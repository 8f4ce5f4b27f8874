/* Goal: nodes whose --peers are names find each other as those with addresses do, wherever the names lead and
 * whenever they are resolved; a name that leads nowhere, or to the wrong node, founds nothing and is named.
 * The names by which clients reach the members get into the log. */
#include "join_scene.h"
#include "unit.h"

static struct address name_of(struct host_names *names, char node) {
  struct address key;
  const char *fault;
  char text[] = "?.test:8000";
  text[0] = node;
  assert_int_equal(host_name_parse(text, names, &key, &fault), 0);
  return key;
}

/* Node `self` of those: "abc". Nothing is resolved yet. */
static void open_named(struct scene *s, char self, const char *nodes) {
  struct join_options options = scene_peers_options(self, "");
  for (; *nodes != '\0'; nodes++) options.peers.at[options.peers.n++] = name_of(&options.names, *nodes);
  options.election = name_of(&options.names, self);
  options.advertised = options.election;
  options.advertised.port = 8001;
  options.memory_storage = false;
  scene_open_with(s, &options);
}

/* Its name leads to the address of `place`. */
static void resolve(struct scene *s, char node, char place) {
  struct host_names names = {0};
  const struct address name = name_of(&names, node), address = scene_udp(place);
  join_resolved(s->join, &name, &address);
}

static bool founds(const struct scene *s) {
  return s->script.n > 0 && memmem(s->script.data, s->script.n, "found", 5) != NULL;
}

static void assert_reason(struct scene *s, const char *expected) {
  assert_string_equal(join_no_leader_reason(s->join, &s->situation, s->now_ms), expected);
}

/* ---- Founding ---- */

TEST(a_name_without_an_address_is_waited_for_and_named) {
  struct scene s;
  open_named(&s, 'a', "cba");
  resolve(&s, 'b', 'b');
  scene_run(&s, 0);
  assert_logged(&s, "step 1: bound this node's election address a.test:8000, one of 3");
  assert_logged(&s, "step 2: this node has the lowest address");
  assert_script(&s, "0 PROBE to b\n"
                    "0 ACCEPT to b\n");
  scene_hear(&s, JOIN_PROBED, (struct voice){.node = 'b'});
  assert_reason(&s, "this node will create a cluster once all nodes in --peers confirm that they belong to "
                    "no cluster; cannot "
                    "resolve the host name c.test:8000: check its spelling, and that the host is up");
  resolve(&s, 'c', 'c');
  scene_run(&s, HEARTBEAT_MS);
  scene_hear(&s, JOIN_PROBED, (struct voice){.node = 'c', .at = 'x'}); /* a host with several addresses */
  assert_true(founds(&s));
  scene_close(&s);
}

TEST(the_others_name_the_founder) {
  struct scene s;
  open_named(&s, 'b', "abc");
  scene_run(&s, 0);
  assert_logged(&s, "step 3: only a.test:8000, the lowest address in --peers, may create a new cluster");
  assert_script(&s, "");
  assert_reason(&s, "only a.test:8000 (the lowest address in --peers) may create the cluster, but its host "
                    "name cannot be resolved: check the "
                    "spelling, and that the host is up");
  resolve(&s, 'a', 'a');
  assert_reason(&s, "only a.test:8000 (the lowest address in --peers) may create the cluster, but that node "
                    "does not answer");
  scene_run(&s, HEARTBEAT_MS);
  assert_script(&s, "50 ACCEPT to a\n");
  scene_hear(&s, JOIN_NOT_YET, (struct voice){.node = 'a'});
  assert_reason(&s, "only a.test:8000 (the lowest address in --peers) may create the cluster, and that node "
                    "reports: need 2 of 3 voters, reached 1");
  scene_close(&s);
}

/* The node that c's name should lead to may belong to a cluster. */
TEST(two_names_of_one_node_found_nothing) {
  struct scene s;
  open_named(&s, 'a', "abc");
  resolve(&s, 'b', 'b');
  resolve(&s, 'c', 'b');
  scene_run(&s, 0);
  const uint64_t last = s.round;
  scene_hear(&s, JOIN_PROBED, (struct voice){.node = 'b', .round = last});
  scene_hear(&s, JOIN_PROBED, (struct voice){.node = 'b', .round = last - 1});
  assert_false(founds(&s));
  assert_reason(&s, "this node will create a cluster once all nodes in --peers confirm that they belong to "
                    "no cluster; b at "
                    "b.test:8000 is listed twice in --peers, under different names");
  scene_close(&s);
}

TEST(lists_that_differ_are_told_by_name) {
  struct scene s;
  struct host_names names = {0};
  const struct address_list other = {
      .n = 3, .at = {name_of(&names, 'a'), name_of(&names, 'b'), name_of(&names, 'x')}};
  open_named(&s, 'a', "abc");
  resolve(&s, 'b', 'b');
  scene_run(&s, 0);
  scene_hear(&s, JOIN_PROBED, (struct voice){.node = 'b', .peers = &other});
  assert_logged(&s,
                "b at 127.0.0.1:7002 has a different --peers list: c.test:8000 is only in this node's list");
  scene_close(&s);
}

/* ---- Members ---- */

/* After a restart of all, a new node may have the address that a member had. */
TEST(who_has_a_members_address_is_not_its_successor) {
  struct scene s;
  open_named(&s, 'a', "abc");
  scene_adopt(&s, 'x', 'b', 1);
  scene_configure(&s, "abc", "");
  scene_lead(&s, 2);
  scene_link(&s, 'c', false);
  scene_run(&s, 0);
  s.configuration = s.changed; /* it has the leader's host name now */
  scene_run(&s, 2 * ELECTION_TIMEOUT_MS);
  scene_hear(&s, JOIN_ACCEPT, (struct voice){.node = 'd', .at = 'c', .http_port = scene_http('c').port});
  scene_mark(&s);
  scene_hear(&s, JOIN_CREDENTIALS,
             (struct voice){.node = 'd', .at = 'c', .cluster = '=', .http_port = scene_http('c').port});
  scene_run(&s, 0);
  assert_non_null(coracle_raft_configuration_find(&s.changed, scene_id('d'))); /* beside c */
  assert_non_null(coracle_raft_configuration_find(&s.changed, scene_id('c')));
  scene_close(&s);
}

TEST(a_follower_tells_its_name_until_it_is_in_the_log) {
  struct scene s;
  open_named(&s, 'a', "abc");
  scene_adopt(&s, 'x', 'b', 1);
  scene_configure(&s, "abc", "");
  scene_follow(&s, 'b', 1);
  scene_run(&s, HEARTBEAT_MS);
  assert_null(memmem(s.script.data, s.script.n, "HOST", 4)); /* b has not opened its stream yet */
  s.situation.has_stream = true;
  scene_mark(&s);
  scene_run(&s, HEARTBEAT_MS);
  assert_non_null(memmem(s.script.data, s.script.n, "HOST a.test:8001 to b", 21));
  scene_close(&s);
}

static const char *host_of(const struct scene *s, char node, struct join_member *info) {
  const struct coracle_raft_member *member = coracle_raft_configuration_find(&s->changed, scene_id(node));
  return member != NULL && join_member_decode(member, info) == 0 ? info->host.name : "?";
}

TEST(the_leader_notes_names_while_a_member_is_away) {
  struct scene s;
  struct join_member info;
  open_named(&s, 'a', "abc");
  scene_adopt(&s, 'x', 'b', 1);
  scene_configure(&s, "abc", "");
  scene_lead(&s, 2);
  scene_hear(&s, JOIN_CREDENTIALS, (struct voice){.node = 'b', .cluster = '='});
  scene_hear(&s, JOIN_HOST, (struct voice){.node = 'b', .cluster = '=', .host = "b.test"});
  scene_link(&s, 'c', false);
  scene_run(&s, 0);
  assert_string_equal(host_of(&s, 'a', &info), "a.test");
  assert_string_equal(host_of(&s, 'b', &info), "b.test");
  assert_string_equal(host_of(&s, 'c', &info), "");
  scene_close(&s);
}

/* ---- https ---- */

static bool has_tls(const struct scene *s, char node) {
  struct join_member info;
  const struct coracle_raft_member *member = coracle_raft_configuration_find(&s->changed, scene_id(node));
  return member != NULL && join_member_decode(member, &info) == 0 && info.host.has_tls;
}

static void open_with_tls(struct scene *s) {
  struct join_options options = scene_options();
  options.memory_storage = false;
  options.has_tls = true;
  scene_open_with(s, &options);
  scene_adopt(s, 'x', 'b', 1);
  scene_configure(s, "abc", "");
}

TEST(a_follower_says_https) {
  struct scene s;
  open_with_tls(&s);
  scene_follow(&s, 'b', 1);
  s.situation.has_stream = true;
  scene_mark(&s);
  scene_run(&s, HEARTBEAT_MS);
  assert_non_null(memmem(s.script.data, s.script.n, "HOST https://:0 to b", 20));
  scene_close(&s);
}

TEST(the_log_says_https) {
  struct scene s;
  open_with_tls(&s);
  scene_lead(&s, 2);
  scene_hear(&s, JOIN_CREDENTIALS, (struct voice){.node = 'b', .cluster = '='});
  scene_hear(&s, JOIN_HOST, (struct voice){.node = 'b', .cluster = '=', .host = "b.test", .has_tls = true});
  scene_mark(&s);
  scene_run(&s, 0);
  assert_logged(&s, "clients reach a at https://127.0.0.1:8001; clients reach b at https://b.test:8001");
  assert_true(has_tls(&s, 'a') && has_tls(&s, 'b') && !has_tls(&s, 'c'));

  s.configuration = s.changed;
  scene_link(&s, 'c', false);
  scene_run(&s, 0);
  assert_true(has_tls(&s, 'a') && has_tls(&s, 'b'));
  scene_close(&s);
}

/* The log must not send clients to a port that no longer speaks TLS, whoever is away. */
TEST(a_member_without_its_certificate_says_so) {
  struct scene s;
  open_with_tls(&s);
  scene_lead(&s, 2);
  scene_hear(&s, JOIN_CREDENTIALS, (struct voice){.node = 'b', .cluster = '='});
  scene_hear(&s, JOIN_HOST, (struct voice){.node = 'b', .cluster = '=', .host = "", .has_tls = true});
  scene_run(&s, 0);
  assert_true(has_tls(&s, 'b'));
  s.configuration = s.changed;
  scene_link(&s, 'c', false);
  scene_hear(&s, JOIN_CREDENTIALS, (struct voice){.node = 'b', .cluster = '=', .life = 1});
  scene_run(&s, 0);
  assert_true(has_tls(&s, 'b'));
  scene_hear(&s, JOIN_HOST, (struct voice){.node = 'b', .cluster = '=', .host = ""});
  scene_run(&s, 0);
  assert_true(has_tls(&s, 'a') && !has_tls(&s, 'b'));
  scene_close(&s);
}

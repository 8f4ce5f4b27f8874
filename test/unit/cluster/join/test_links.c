/* Goal: a leader has a stream to every member that lives, a new one to each that was started anew; it says
 * once why one was lost or cannot be opened, and whom it cannot reach is named where writes wait for it. */
#include "join_scene.h"

#include "unit.h"

static void open_leader(struct scene *s, bool durable) {
  struct join_options options = scene_options();
  options.memory_storage = !durable;
  scene_open_with(s, &options);
  s->address = ADDRESS_TAKEN;
  scene_adopt(s, 'x', 'b', 3);
  scene_configure(s, "abc", "");
  scene_run(s, 100);
  scene_lead(s, 4);
  scene_tick(s);
  for (const char *node = "bc"; *node != '\0'; node++)
    scene_hear(s, JOIN_CREDENTIALS, (struct voice){.node = *node, .cluster = '='});
  scene_mark(s);
}

/* It lives, and says so by datagrams. */
static void run_hearing(struct scene *s, char node, uint64_t ms) {
  for (uint64_t i = 0; i < ms / HEARTBEAT_MS; i++) {
    scene_peer(s, node)->last_contact_ms = s->now_ms;
    scene_run(s, HEARTBEAT_MS);
  }
}

TEST(new_credentials_ask_for_a_new_stream) {
  struct scene s;
  open_leader(&s, true);
  scene_hear(&s, JOIN_CREDENTIALS, (struct voice){.node = 'b', .cluster = '='});
  assert_script(&s, "0 SAVED to b\n");
  scene_hear(&s, JOIN_CREDENTIALS, (struct voice){.node = 'b', .cluster = '=', .life = 9});
  assert_script(&s, "0 SAVED to b\n"
                    "0 link b at 8002\n");
  scene_tick(&s);
  assert_script(&s, "");
  scene_close(&s);
}

TEST(who_cannot_be_reached_is_named_once_for_each_fault) {
  struct scene s;
  open_leader(&s, true);
  scene_link(&s, 'b', false);
  run_hearing(&s, 'b', 2 * ELECTION_TIMEOUT_MS);
  assert_not_logged(&s, "cannot replicate");
  assert_null(join_writes_stopped(s.join, &s.situation));
  run_hearing(&s, 'b', 100);
  assert_logged(&s, "cannot replicate to b: its HTTP address 127.0.0.1:8002 does not answer");
  scene_mark(&s);
  run_hearing(&s, 'b', 1000);
  assert_not_logged(&s, "cannot replicate");
  join_stream_refused(s.join, scene_id('b'), JOIN_STREAM_CLOSED);
  run_hearing(&s, 'b', 100);
  assert_logged(&s, "127.0.0.1:8002 refuses connections");
  scene_mark(&s);
  join_stream_refused(s.join, scene_id('b'), JOIN_STREAM_UNANSWERED);
  run_hearing(&s, 'b', 100);
  assert_not_logged(&s, "cannot replicate");
  assert_null(join_writes_stopped(s.join, &s.situation)); /* two of three are enough */
  s.situation.raft.committed_own_term = false;
  assert_string_equal(
      join_writes_stopped(s.join, &s.situation),
      "b is reachable over UDP, but its HTTP address 127.0.0.1:8002 does not answer: open that TCP port");
  scene_link(&s, 'b', true);
  scene_tick(&s);
  assert_null(join_writes_stopped(s.join, &s.situation));
  scene_close(&s);
}

/* Its memory may be there yet; a process that has ended has none. */
TEST(a_memory_member_that_fell_silent_keeps_its_place) {
  for (int silent = 0; silent < 2; silent++) {
    struct scene s;
    open_leader(&s, false);
    scene_link(&s, 'b', false);
    join_stream_lost(s.join, scene_id('b'), silent == 1);
    scene_run(&s, 60000);
    assert_int_equal(memmem(s.script.data, s.script.n, "change -b\n", 10) == NULL, silent == 1);
    scene_run(&s, 600000);
    assert_non_null(memmem(s.script.data, s.script.n, "change -b\n", 10));
    scene_close(&s);
  }
}

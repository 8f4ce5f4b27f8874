/* Goal: the patches that a follower forwards for different clients run side by side at the leader, and the
 * pipelined requests of one client keep their order, whichever of the two nodes is of an older version. */
#include "world.h"

#include "base/protocol.h"
#include "unit.h"

#define COUNTER "/v1/collections/c/counter"
#define INCREMENT "[{\"op\":\"increment\",\"path\":\"/n\",\"value\":1}]"

static struct world *formed_with_older(unsigned older) {
  struct world *w = world_new_formed(&(struct world_options){.seed = 1,
                                                             .nodes = 3,
                                                             .follower_writes = API_FORWARD_WRITES,
                                                             .durable = true,
                                                             .disk_us = 5000,
                                                             .older = older,
                                                             .older_protocol = PROTOCOL_HTTPS});
  assert_int_equal(world_status(w, world_leader(w), "PUT", COUNTER, "{\"n\":0}"), 201);
  return w;
}

/* Returns the simulated milliseconds in which that many clients of a follower each patch the counter. */
static unsigned time_patches_ms(struct world *w, int clients_n) {
  struct client clients[40];
  unsigned ms = 0;
  for (int i = 0; i < clients_n; i++) client_open(&clients[i], w, (world_leader(w) + 1) % 3);
  for (int i = 0; i < clients_n; i++) client_ask(&clients[i], "PATCH", COUNTER, INCREMENT);
  for (int i = 0; i < clients_n; i++) {
    for (; client_answers(&clients[i]) == 0 && ms < 5000; ms++) world_run(w, 1);
    assert_int_equal(client_answer(&clients[i], 0)->status, 200);
    client_close(&clients[i]);
  }
  return ms;
}

TEST(forty_forwarded_patches_take_a_few_commits) {
  struct world *w = formed_with_older(0);
  unsigned ten_commits_ms = 0;
  for (int i = 0; i < 10; i++) ten_commits_ms += time_patches_ms(w, 1);
  assert_in_range(time_patches_ms(w, 40), 1, ten_commits_ms);
  world_free(w);
}

/* A PUT is proposed at once, so it would overtake the patch before it. */
TEST(pipelined_requests_keep_their_order) {
  for (unsigned older = 0; older < 8; older++) {
    struct world *w = formed_with_older(older);
    struct client client;
    client_open(&client, w, (world_leader(w) + 1) % 3);
    client_ask(&client, "PATCH", COUNTER, INCREMENT);
    client_ask(&client, "PUT", COUNTER, "{\"n\":10}");
    client_ask(&client, "PATCH", COUNTER, "[{\"op\":\"test\",\"path\":\"/n\",\"value\":20}]");
    client_ask(&client, "PUT", COUNTER, "{\"n\":20}");
    client_ask(&client, "PATCH", COUNTER, INCREMENT);
    WORLD_UNTIL(w, client_answers(&client) == 5, 2000);
    assert_string_equal((const char *)client_answer(&client, 0)->body.data, "{\"id\":\"counter\",\"n\":1}");
    assert_int_equal(client_answer(&client, 2)->status, 422);
    assert_string_equal((const char *)client_answer(&client, 4)->body.data, "{\"id\":\"counter\",\"n\":21}");
    client_close(&client);
    world_free(w);
  }
}

/* Goal: the log of a node that other hosts reach says that its cluster is open, and, while there are tokens,
 * who still comes without one. It says neither where that is not so, and never often. */
#include "world_core.h"

#include "unit.h"

#define ADMIN "admin-0123456789abcdef0123456789abcdef"
#define WITH_TOKEN "Authorization: Bearer " ADMIN "\r\n"
#define IS_OPEN                                                                                              \
  "may read and write everything; to require tokens, run 'coracle token set anyone --may nothing'"

enum { LIMIT_MS = 3000 };

/* Sends the request on a connection of its own. */
static void ask(struct world *w, int node, const char *method, const char *target, const char *body,
                const char *headers, int status) {
  struct client client;
  client_open(&client, w, node);
  client.is_guest = true; /* it may be refused */
  client_ask_if(&client, method, target, body, headers);
  WORLD_UNTIL(w, client_answers(&client) == 1, LIMIT_MS);
  assert_int_equal(client_answer(&client, 0)->status, status);
  client_close(&client);
}

static struct world *with_admin(struct world_options options) {
  struct world *w = world_new(&options);
  world_start_all(w);
  WORLD_UNTIL(w, world_is_formed(w), LIMIT_MS);
  ask(w, world_leader(w), "GET", "/v1/collections", NULL, "", 200);
  ask(w, world_leader(w), "POST", "/v1/tokens",
      "{\"name\":\"admin\",\"may\":\"manage\",\"token\":\"" ADMIN "\"}", "", 201);
  return w;
}

static void open_and_close(uint64_t seed) {
  struct world *w = with_admin((struct world_options){.seed = seed, .nodes = 3, .durable = true});
  for (int i = 0; i < 3; i++) WORLD_CHECK(w, world_has_logged(w, i, IS_OPEN));
  ask(w, world_leader(w), "PUT", "/v1/tokens/anyone", "{\"may\":\"nothing\"}", WITH_TOKEN, 200);
  for (int i = 0; i < 3; i++) { /* the last one joins anew, and knows nothing of tokens at first */
    world_kill(w, i);
    world_run(w, LIMIT_MS);
    if (i == 2) world_wipe(w, i);
    world_start(w, i);
    WORLD_UNTIL(w, world_is_formed(w), LIMIT_MS);
    WORLD_CHECK(w, !world_has_logged(w, i, IS_OPEN));
  }
  ask(w, world_leader(w), "PUT", "/v1/tokens/anyone", "{\"may\":\"manage\"}", WITH_TOKEN, 200);
  for (int i = 0; i < 3; i++) WORLD_UNTIL(w, world_has_logged(w, i, IS_OPEN), LIMIT_MS);
  world_free(w);
}

/* Some nodes are killed before they know that the cluster is closed. */
TEST(an_open_cluster_is_told) {
  for (uint64_t seed = 1; seed <= 20; seed++) open_and_close(seed);
}

TEST(who_comes_without_a_token_is_told) {
  struct world *w = with_admin((struct world_options){.seed = 2, .nodes = 1});
  world_run(w, 1000);
  WORLD_CHECK(w, !world_has_logged(w, 0, "a request without a token"));
  ask(w, 0, "GET", "/v1/collections", NULL, WITH_TOKEN, 200);
  ask(w, 0, "GET", "/livez", NULL, "", 200);
  WORLD_CHECK(w, !world_has_logged(w, 0, "a request without a token"));

  ask(w, 0, "GET", "/v1/collections/items?q=secret", NULL, "User-Agent: python-requests/2.31\r\n", 200);
  WORLD_UNTIL(w,
              world_has_logged(w, 0,
                               "received a request without a token from an unknown address: GET "
                               "/v1/collections/items (python-requests/2.31)"),
              10);
  for (int i = 0; i < 6; i++) ask(w, 0, "GET", "/v1/collections", NULL, "", 200);
  ask(w, 0, "GET", "/v1/indexes", NULL,
      "X-Forwarded-For: 203.0.113.9\r\nUser-Agent: \xc2\x9b"
      "31mre\r\n",
      200);
  world_run(w, 50000);
  WORLD_CHECK(w, !world_has_logged(w, 0, "requests in the last minute"));
  world_run(w, 11000);
  WORLD_CHECK(w, world_has_logged(w, 0,
                                  "7 requests in the last minute had no token; the latest came from an "
                                  "unknown address, a proxy, for 203.0.113.9: GET /v1/indexes (\?\?31mre)"));

  /* Then there are none: nothing is told, and what is refused is another matter. */
  ask(w, 0, "PUT", "/v1/tokens/anyone", "{\"may\":\"nothing\"}", WITH_TOKEN, 200);
  ask(w, 0, "GET", "/v1/collections", NULL, "User-Agent: late\r\n", 401);
  world_run(w, 61000);
  WORLD_CHECK(w, !world_has_logged(w, 0, "(late)"));
  world_free(w);
}

/* The follower asks the leader about the token before it reads the body. */
TEST(an_upload_with_a_token_that_a_follower_lacks_succeeds) {
  struct world *w =
      with_admin((struct world_options){.seed = 5, .nodes = 3, .follower_writes = API_FORWARD_WRITES});
  const int leader = world_leader(w), follower = (leader + 1) % 3;
  ask(w, leader, "PUT", "/v1/tokens/anyone", "{\"may\":\"nothing\"}", WITH_TOKEN, 200);
  WORLD_UNTIL(w, world_is_formed(w), LIMIT_MS);
  world_block(w, leader, follower, false, true);
  ask(w, leader, "POST", "/v1/tokens", "{\"name\":\"new\",\"may\":\"write\",\"token\":\"new-" ADMIN "\"}",
      WITH_TOKEN, 201);
  struct wire *wire = world_connect(w, follower);
  wire_send_text(w, wire,
                 "PUT /v1/collections/c/x HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer new-" ADMIN "\r\n"
                 "Expect: 100-continue\r\nContent-Type: application/json\r\nContent-Length: 2\r\n\r\n");
  world_run(w, HEARTBEAT_MS);
  assert_int_equal(wire->received.n, 0);
  world_unblock_all(w);
  WORLD_UNTIL(w, wire_has(wire, "100 Continue"), LIMIT_MS);
  wire_send_text(w, wire, "{}");
  WORLD_UNTIL(w, wire_has(wire, "201 Created"), LIMIT_MS);
  world_free(w);
}

/* No document changes, so only the removal can wake the readers. */
TEST(quiet_streams_end_with_their_token) {
  struct world *w = with_admin((struct world_options){.seed = 3, .nodes = 3});
  struct wire *readers[3];
  for (int i = 0; i < 3; i++) {
    readers[i] = world_connect(w, i);
    wire_send_text(
        w, readers[i],
        "GET /v1/changes?collection=c HTTP/1.1\r\nHost: x\r\nAccept: application/x-ndjson\r\n" WITH_TOKEN
        "\r\n");
    world_run(w, 2 * HEARTBEAT_MS);
    WORLD_UNTIL(w, wire_has(readers[i], "position"), LIMIT_MS);
  }
  ask(w, world_leader(w), "DELETE", "/v1/tokens/admin", NULL, "", 204);
  for (int i = 0; i < 3; i++) WORLD_UNTIL(w, readers[i]->ended, 4 * HEARTBEAT_MS);
  world_free(w);
}

TEST(tokens_end_on_a_full_disk) {
  static const char brief[] = "Authorization: Bearer brief-0123456789abcdef0123456789abcdef\r\n";
  struct world *w = with_admin((struct world_options){.seed = 4, .nodes = 1, .durable = true});
  ask(w, 0, "POST", "/v1/tokens",
      "{\"name\":\"brief\",\"may\":\"read\",\"expires_in\":2,\"token\":\"brief-"
      "0123456789abcdef0123456789abcdef\"}",
      "", 201);
  ask(w, 0, "PUT", "/v1/collections/c/x?expires_in=1", "{}", "", 201);
  process_step(w, 0, (struct node_event){.type = NODE_STORAGE, .full = true});
  process_poke(w, 0);
  ask(w, 0, "PUT", "/v1/collections/c/y", "{}", "", 507);
  ask(w, 0, "PUT", "/v1/tokens/anyone", "{\"may\":\"nothing\"}", "", 200);
  ask(w, 0, "GET", "/v1/collections", NULL, brief, 200);
  world_run(w, 2500);
  ask(w, 0, "GET", "/v1/collections", NULL, brief, 401);
  ask(w, 0, "GET", "/v1/collections/c/x", NULL, WITH_TOKEN, 200); /* documents do not use the reserve */

  /* Without its data directory the node would forget the change. */
  process_step(w, 0, (struct node_event){.type = NODE_FOLDER, .gone = true});
  ask(w, 0, "DELETE", "/v1/tokens/admin", NULL, WITH_TOKEN, 507);
  process_step(w, 0, (struct node_event){.type = NODE_FOLDER, .gone = false});
  ask(w, 0, "DELETE", "/v1/tokens/admin", NULL, WITH_TOKEN, 204);
  ask(w, 0, "GET", "/v1/collections", NULL, WITH_TOKEN, 401);
  world_free(w);
}

/* Goal: claims and changes by filter are good neighbours. Through a follower they neither fail nor delay
 * other writes, a crowd of claims gets its answers in bounded memory, and a forget erases the ids that they
 * leave. */
#include "node_talk.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/protocol.h"
#include "node/internal.h"
#include "node_look.h"
#include "unit.h"
#include "writes/claims.h"

#define JOBS "/v1/collections/c"
#define CLAIM JOBS "?taken:exists=false&sort=rank,-id&limit=1" /* no index has this order, so it scans */
#define TAKE "{\"taken\":true}"
#define OTHER "/v1/collections/other"

static struct world *formed_with(uint64_t seed, bool has_disks, int *follower) {
  struct world *w = world_new_formed(&(struct world_options){.seed = seed,
                                                             .nodes = 3,
                                                             .follower_writes = API_FORWARD_WRITES,
                                                             .connections_max = 2000,
                                                             .durable = has_disks});
  *follower = (world_leader(w) + 1) % 3;
  WORLD_UNTIL(w, node_can_forward(world_node(w, *follower)), 1000);
  return w;
}

static void expect_and_close(struct client *client, int status) {
  WORLD_UNTIL(client->world, client_answers(client) == 1, 20000);
  assert_int_equal(client_answer(client, 0)->status, status);
  client_close(client);
}

/* The follower reads all requests in one turn, while it has one spare connection and none in use. */
TEST(first_writes_wait_for_a_connection) {
  for (uint64_t seed = 1; seed <= 20; seed++) {
    int follower;
    struct world *w = formed_with(seed, false, &follower);
    struct client clients[6];
    for (int i = 0; i < 6; i++) client_open(&clients[i], w, follower);
    world_run(w, 5);
    world_pause(w, follower);
    for (int i = 0; i < 4; i++) client_ask(&clients[i], "PATCH", JOBS "?id=a&limit=all", TAKE);
    client_ask(&clients[4], "PATCH", CLAIM, TAKE);
    client_ask(&clients[5], "PUT", OTHER "/a", "{}");
    world_run(w, 5);
    world_resume(w, follower);
    for (int i = 0; i < 6; i++) expect_and_close(&clients[i], i == 5 ? 201 : 200);
    world_free(w);
  }
}

static size_t count_connections_in_use(struct world *w, int node) {
  size_t n = 0;
  for (struct stream_look look = {0}; node_next_stream(world_node(w, node), &look);)
    n += look.kind == STREAM_FORWARD && !look.closing && !look.is_offered;
  return n;
}

TEST(a_scanning_claim_holds_back_no_other_write) {
  int follower;
  struct world *w = formed_with(1, false, &follower);
  struct client slow[40];
  import(w, 300, 4000);
  assert_answer(w, follower, "PUT", OTHER "/a", "{}", 201, NULL);
  world_run(w, 10);
  for (int i = 0; i < 40; i++) {
    client_open(&slow[i], w, follower);
    client_ask(&slow[i], "PATCH", CLAIM, TAKE);
  }
  WORLD_UNTIL(w, count_connections_in_use(w, follower) == 2, 100);
  assert_answer(w, follower, "PUT", OTHER "/a", "{}", 200, NULL);
  assert_answer(w, follower, "PATCH", OTHER "?id=a&limit=1", TAKE, 200, "\"changed\":1");
  for (int i = 0; i < 40; i++) assert_int_equal(client_answers(&slow[i]), 0);
  for (int i = 0; i < 40; i++) expect_and_close(&slow[i], 200);
  WORLD_UNTIL(w, count_connections_in_use(w, follower) == 1, 2 * SLOW_FORWARD_IDLE_MS);
  world_free(w);
}

TEST(a_pipelined_claim_keeps_its_place) {
  for (uint64_t seed = 1; seed <= 10; seed++) {
    int follower;
    struct world *w = formed_with(seed, false, &follower);
    struct client client;
    client_open(&client, w, follower);
    for (int i = 0; i < 5; i++) {
      client_ask(&client, "PUT", JOBS "/a", "{}");
      client_ask(&client, "PATCH", CLAIM, TAKE);
      client_ask(&client, "PATCH", JOBS "/a", "[{\"op\":\"test\",\"path\":\"/taken\",\"value\":true}]");
    }
    WORLD_UNTIL(w, client_answers(&client) == 15, 2000);
    for (size_t i = 1; i < 15; i++) assert_int_equal(client_answer(&client, i)->status, 200);
    client_close(&client);
    world_free(w);
  }
}

/* Lets n claims reach the leader in one turn. The caller frees the clients. */
static struct client *claim_at_once(struct world *w, size_t n, const char *patch) {
  const int leader = world_leader(w);
  struct client *clients = calloc(n, sizeof *clients);
  for (size_t i = 0; i < n; i++) client_open(&clients[i], w, leader);
  world_run(w, 20);
  world_pause(w, leader);
  for (size_t i = 0; i < n; i++) client_ask(&clients[i], "PATCH", CLAIM, patch);
  world_run(w, 5);
  world_resume(w, leader);
  return clients;
}

/* The disks hang for a while, so each claim that runs has to pass the documents of all before it. Some
 * clients leave meanwhile. */
TEST(a_crowd_of_claims_takes_turns) {
  enum { CLAIMS = 300, LEAVING_EVERY = 7 };
  int follower;
  struct world *w = formed_with(1, true, &follower);
  const struct replica *replica = node_replica(world_node(w, world_leader(w)));
  import(w, CLAIMS, 50);
  for (int node = 0; node < 3; node++) world_hang_disk(w, node, 200);
  struct client *clients = claim_at_once(w, CLAIMS, TAKE);
  world_run(w, 100);
  assert_non_null(replica_entry(replica, replica_applied(replica) + CLAIM_PERMITS_MAX));
  assert_null(replica_entry(replica, replica_applied(replica) + CLAIM_PERMITS_MAX + 1));
  for (size_t i = 0; i < CLAIMS; i += LEAVING_EVERY) client_close(&clients[i]);
  for (size_t i = 0; i < CLAIMS; i++) {
    if (i % LEAVING_EVERY == 0) continue;
    WORLD_UNTIL(w, client_answers(&clients[i]) == 1, 20000);
    assert_non_null(strstr((const char *)client_answer(&clients[i], 0)->body.data, "\"changed\":1"));
    client_close(&clients[i]);
  }
  WORLD_UNTIL(w, claim_permits_in_use(world_node(w, world_leader(w))->api, slice_of("c")) == 0, 1000);
  free(clients);
  world_free(w);
}

/* The documents are so large that the claims under way exceed the memory for clients. */
TEST(an_evicted_claim_gets_an_answer) {
  enum { CLAIMS = 200 };
  int follower;
  size_t unknown_n = 0;
  struct world *w = formed_with(1, true, &follower);
  char patch[8000];
  snprintf(patch, sizeof patch, "{\"taken\":\"%7000s\"}", "");
  import(w, CLAIMS, 4000);
  for (int node = 0; node < 3; node++) world_hang_disk(w, node, 300);
  struct client *clients = claim_at_once(w, CLAIMS, patch);
  world_run(w, 50); /* they are proposed, and wait for the disks */
  connections_limit_memory(world_node(w, world_leader(w))->connections, 0, 1024 * 1024 * 1024);
  for (size_t i = 0; i < CLAIMS; i++) {
    WORLD_UNTIL(w, client_answers(&clients[i]) == 1, 20000);
    const struct answer_seen *answer = client_answer(&clients[i], 0);
    unknown_n += answer_is(answer, "outcome_unknown");
    assert_true(answer->status == 200 || answer_is(answer, "busy") || answer_is(answer, "outcome_unknown"));
    client_close(&clients[i]);
  }
  assert_true(unknown_n > 0);
  free(clients);
  world_free(w);
}

TEST(waiting_claims_are_evicted_before_proposed_ones) {
  enum { EARLY = 100, LATE = 500 };
  int follower;
  size_t busy_n = 0;
  struct world *w = formed_with(1, true, &follower);
  import(w, EARLY + LATE, 2000);
  for (int node = 0; node < 3; node++) world_hang_disk(w, node, 300);
  struct client *early = claim_at_once(w, EARLY, "{\"taken\":true}");
  world_run(w, 50);
  struct client *late = claim_at_once(w, LATE, "{\"taken\":true}");
  world_run(w, 50);
  /* The proposed claims take about half of this bound, and all claims together more than twice as much. */
  enum { BOUND_BYTES = 8 * 1024 * 1024 };
  connections_limit_memory(world_node(w, world_leader(w))->connections, API_CLIENTS_MEMORY_PART * BOUND_BYTES,
                           1024 * 1024 * 1024);
  for (size_t i = 0; i < EARLY + LATE; i++) {
    struct client *client = i < EARLY ? &early[i] : &late[i - EARLY];
    WORLD_UNTIL(w, client_answers(client) == 1, 20000);
    const struct answer_seen *answer = client_answer(client, 0);
    busy_n += answer_is(answer, "busy");
    assert_true(answer->status == 200 || (i >= EARLY && answer_is(answer, "busy")));
    client_close(client);
  }
  assert_true(busy_n > 0);
  free(early);
  free(late);
  world_free(w);
}

TEST(a_delete_is_replayed_with_its_document_also_beside_the_last_release) {
  for (unsigned has_older = 0; has_older < 2; has_older++) {
    struct world *w = world_new_formed(&(struct world_options){
        .seed = 1, .nodes = 3, .durable = true, .peers = true, .older = has_older << 2});
    world_run(w, ELECTION_TIMEOUT_MS);
    assert_int_equal(world_status(w, world_leader(w), "PUT", "/v1/collections/c/a", "{\"due\":1}"), 201);
    struct client client;
    client_open(&client, w, world_leader(w));
    for (size_t attempt = 0; attempt < 2; attempt++) {
      client_ask_if(&client, "DELETE", "/v1/collections/c?due:eq=1&limit=1", NULL,
                    "Idempotency-Key: pop\r\n");
      WORLD_UNTIL(w, client_answers(&client) > attempt, 20000);
    }
    const char *first = (const char *)client_answer(&client, 0)->body.data;
    assert_non_null(strstr(first, "\"documents\""));
    assert_string_equal((const char *)client_answer(&client, 1)->body.data, first);
    client_close(&client);
    world_free(w);
  }
}

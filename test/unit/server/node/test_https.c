/* Goal: all nodes of a cluster know which of them clients reach by https, also after a restart with or
 * without a certificate. A node with one takes plain requests of its own host alone. */
#include "node_look.h"
#include "world_core.h"

#include <stdio.h>
#include <stdlib.h>

#include "unit.h"

/* All nodes give those URLs for node a. */
static bool all_say(struct world *w, const char *scheme) {
  char url[64], http[ADDRESS_TEXT_MAX];
  bool all = world_leader(w) >= 0;
  for (int i = 0; i < w->options.nodes && all; i++) {
    struct answer_seen answer = world_ask(w, i, "GET", "/v1/cluster", NULL, 1000);
    snprintf(url, sizeof url, "\"http\":\"%s%s\"", scheme, address_format(&w->processes[0].http, http));
    all = answer.status == 200 && strstr((const char *)answer.body.data, url) != NULL;
    answer_close(&answer);
  }
  return all;
}

TEST(all_know_who_has_a_certificate) {
  for (uint64_t seed = 1; seed <= 6; seed++) {
    struct bytes line = {0};
    struct world *w = world_new(
        &(struct world_options){.seed = seed, .nodes = 3, .durable = true, .peers = seed % 2 == 0, .tls = 1});
    world_start_all(w);
    WORLD_UNTIL(w, world_is_formed(w) && all_say(w, "https://"), 5000);
    if (world_leader(w) == 0) {
      node_summary(world_node(w, 1), &line);
      assert_non_null(memmem(line.data, line.n, " at https://", 12));
      bytes_close(&line);
    }
    for (int restart = 0; restart < 2; restart++) {
      world_kill(w, 0);
      w->options.tls ^= 1;
      world_start(w, 0);
      WORLD_UNTIL(w, all_say(w, restart == 0 ? "http://" : "https://"), 10000);
    }
    world_free(w);
  }
}

/* ---- Plain requests ---- */

static int status_of(bool has_tls, const char *client, bool is_encrypted) {
  static const char request[] = "GET /v1/cluster HTTP/1.1\r\nHost: a.internal:8001\r\n\r\n";
  const struct node_options options = {
      .name = "a",
      .id = 1,
      .seed = 1,
      .entropy = {1},
      .settings = {.heartbeat_ms = HEARTBEAT_MS,
                   .election_timeout_ms = ELECTION_TIMEOUT_MS,
                   .document_bytes_max = DOCUMENT_BYTES_MAX,
                   .connections_max = 1,
                   .has_tls = has_tls},
  };
  struct node *node = node_new(&options, 1);
  struct node_effect effect;
  struct address address;
  int status = 0;
  node_step(node, &(struct node_event){.type = NODE_START, .now_ms = 1});
  struct node_stream *stream = node_accept(node, 1);
  if (client != NULL) {
    assert_int_equal(address_parse(client, &address), 0);
    node_stream_set_client(stream, &address);
  }
  if (is_encrypted) node_stream_set_encrypted(stream);
  node_step(node, &(struct node_event){.type = NODE_RECEIVED,
                                       .now_ms = 1,
                                       .stream = stream,
                                       .data = (const uint8_t *)request,
                                       .n = sizeof request - 1});
  while (node_next_effect(node, 1, &effect))
    if (effect.type == NODE_WRITE) status = atoi((const char *)effect.data + strlen("HTTP/1.1 "));
  node_free(node);
  return status;
}

TEST(plain_requests_are_for_its_own_host) {
  static const struct {
    const char *client;
    bool is_local;
  } rows[] = {{"127.0.0.1:40000", true},  {"127.1.2.3:40000", true},      {"[::1]:40000", true},
              {"192.0.2.7:40000", false}, {"[2001:db8::1]:40000", false}, {NULL, false}};
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    assert_int_equal(status_of(true, rows[i].client, false), rows[i].is_local ? 200 : 403);
    assert_int_equal(status_of(true, rows[i].client, true), 200);
    assert_int_equal(status_of(false, rows[i].client, false), 200);
  }
}

#include "cmd/demo/demo.h"

#include "base/shell_word.h"
#include "terminal/clock.h"

#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <time.h>

enum {
  FORM_DEADLINE_MS = 15000,     /* until all nodes are voters under one leader */
  CATCH_UP_DEADLINE_MS = 5000,  /* until a follower has applied the last write through the leader */
  FAILOVER_DEADLINE_MS = 15000, /* from the leader's death to the next accepted write */
  STOP_DEADLINE_MS = 5000,      /* until a node has ended after SIGTERM */
  REQUEST_TIMEOUT_MS = 5000,
  POLL_TIMEOUT_MS = 1000, /* of a request that is made again and again */
  POLL_PAUSE_MS = 10,
  FAILOVER_PAUSE_NS = 200000, /* between attempts to write while there is no leader */
  STEPS_PER_PAUSE = 4,        /* so many steps of the election take as long as one pause between parts */
  DOCUMENTS_KEPT = 20,        /* written before the leader is killed */
  TEXT_MAX = 200,             /* bytes of a result, a path or a body, with the NUL */
};

/* A document as the leader acknowledged it. */
struct kept {
  char path[HTTP_CLIENT_LOCATION_MAX];
  char etag[HTTP_CLIENT_TEXT_MAX];
  struct bytes body; /* owned */
};

struct tour {
  struct demo_cluster *cluster;
  struct narrator *narrator; /* the cluster's */
  struct demo_node *nodes;   /* the cluster's */
  size_t nodes_n;
  size_t leader; /* index of the node that leads */
  size_t killed; /* index of the leader before */
  bool has_killed, has_returned;
  bool goes_on;                              /* the cluster keeps running after the tour */
  int pause_ms;                              /* for the reader, between the parts */
  struct cluster_view views[DEMO_NODES_MAX]; /* the last response of each node to GET /v1/cluster */
  char ids[DEMO_NODES_MAX][TEXT_MAX];        /* of the nodes, as they formed the cluster */
  struct http_client_reply reply;            /* to the last request */
  struct kept document;                      /* that is written, changed and deleted */
  struct kept kept[DOCUMENTS_KEPT];          /* that must survive the leader */
  size_t kept_n;
  uint64_t revision; /* of the last write: a node that has applied it has all documents */
  bool failed;
};

/* ---- Results ---- */

static bool is_stopped(const struct tour *tour) {
  return demo_cluster_is_stopped(tour->cluster);
}

static double ms_since(uint64_t start_us) {
  return (double)(clock_now_us() - start_us) / 1000;
}

/* The follower at which the tour shows what holds for all followers. */
static size_t shown_follower(const struct tour *tour) {
  return (tour->leader + 1) % tour->nodes_n;
}

/* Prints the difference and each node's last lines. Says nothing when the user has stopped the demo: then
 * nothing can be as expected. Always false. */
static bool failed(struct tour *tour, const char *expected, const char *seen) {
  const char *line;
  if (is_stopped(tour)) return false;
  tour->failed = true;
  demo_cluster_relay(tour->cluster, EVENT_NONE);
  narrator_print(tour->narrator, NARRATOR_PROBLEM, "expected: %s\nseen:     %s", expected, seen);
  for (size_t i = 0; i < tour->nodes_n; i++) {
    narrator_print(tour->narrator, NARRATOR_TEXT, "the last log lines of node %s:", tour->nodes[i].name);
    for (size_t j = 0; (line = demo_log_tail(&tour->cluster->log, i, j)) != NULL; j++)
      narrator_print(tour->narrator, NARRATOR_TEXT, "   %s", line);
  }
  return false;
}

/* The same, about the last reply. */
static bool failed_reply(struct tour *tour, size_t node, const char *what, const char *expected) {
  const struct http_client_reply *reply = &tour->reply;
  char wanted[2 * TEXT_MAX];
  struct bytes seen = {0};
  snprintf(wanted, sizeof wanted, "%s at %s: %s", what, tour->nodes[node].name, expected);
  if (reply->status == 0)
    bytes_printf(&seen, "no answer: %s", reply->error);
  else
    bytes_printf(&seen, "%d %s, ETag %s, Coracle-Revision %" PRIu64 ", %.*s", reply->status, reply->reason,
                 reply->etag[0] != '\0' ? reply->etag : "none", reply->revision,
                 (int)(reply->body.n < NARRATOR_BODY_BYTES_MAX ? reply->body.n : NARRATOR_BODY_BYTES_MAX),
                 (const char *)reply->body.data);
  (void)failed(tour, wanted, bytes_text(&seen));
  bytes_close(&seen);
  return false;
}

/* ---- Requests ---- */

struct request {
  char url[ADDRESS_TEXT_MAX + HTTP_CLIENT_LOCATION_MAX];
  struct http_client_call call;
};

static void prepare(const struct tour *tour, struct request *request, size_t node, const char *method,
                    const char *path, const char *json) {
  snprintf(request->url, sizeof request->url, "%s%s", tour->nodes[node].url, path);
  request->call = (struct http_client_call){.method = method,
                                            .url = request->url,
                                            .json = json,
                                            .timeout_ms = clock_stretch_ms(REQUEST_TIMEOUT_MS)};
}

/* Makes a request, shows it, and compares the answer's status with the expected one. */
static bool exchange(struct tour *tour, size_t node, const char *method, const char *path, const char *json,
                     int status) {
  struct request request;
  char expected[TEXT_MAX];
  prepare(tour, &request, node, method, path, json);
  if (!demo_cluster_request(tour->cluster, node, &request.call, &tour->reply)) return false;
  narrator_exchange(tour->narrator, &request.call, &tour->reply);
  if (tour->reply.status == status) return true;
  snprintf(expected, sizeof expected, "status %d", status);
  return failed_reply(tour, node, method, expected);
}

/* Checks that the leader has not stored a write that a follower has turned away. */
static bool is_absent(struct tour *tour, const char *path) {
  struct request request;
  prepare(tour, &request, tour->leader, "GET", path, NULL);
  if (!demo_cluster_request(tour->cluster, tour->leader, &request.call, &tour->reply)) return false;
  return tour->reply.status == 404 || failed_reply(tour, tour->leader, path, "status 404");
}

/* Reads from a node that may lag, until it has applied the last write. */
static bool read_current(struct tour *tour, size_t node, const char *path, struct request *request) {
  const struct http_client_reply *reply = &tour->reply;
  char expected[TEXT_MAX];
  const uint64_t start_us = clock_now_us();
  prepare(tour, request, node, "GET", path, NULL);
  request->call.timeout_ms = clock_stretch_ms(POLL_TIMEOUT_MS);
  for (;;) {
    if (!demo_cluster_request(tour->cluster, node, &request->call, &tour->reply)) return false;
    if (reply->status != 0 && reply->revision >= tour->revision) return true;
    if (ms_since(start_us) > clock_stretch_ms(CATCH_UP_DEADLINE_MS)) break;
    demo_cluster_pause(tour->cluster, POLL_PAUSE_MS);
  }
  snprintf(expected, sizeof expected, "revision %" PRIu64 " applied within %d ms", tour->revision,
           clock_stretch_ms(CATCH_UP_DEADLINE_MS));
  return failed_reply(tour, node, path, expected);
}

/* Keeps the document that the last reply has acknowledged, and takes over its body. */
static void keep(struct tour *tour, struct kept *kept, const char *path) {
  bytes_close(&kept->body);
  snprintf(kept->path, sizeof kept->path, "%s", path);
  snprintf(kept->etag, sizeof kept->etag, "%s", tour->reply.etag);
  kept->body = tour->reply.body;
  tour->reply.body = (struct bytes){0};
}

static bool is_same(const struct http_client_reply *reply, const struct kept *kept) {
  return reply->status == 200 && strcmp(reply->etag, kept->etag) == 0 &&
         slice_equal(slice_of_bytes(&reply->body), slice_of_bytes(&kept->body));
}

/* ---- Forming ---- */

bool demo_views_agree(const struct cluster_view *views, size_t n) {
  for (size_t i = 0; i < n; i++)
    if (views[i].voters_n != n) return false;
  for (size_t i = 0; i < n; i++) {
    const struct cluster_view *view = &views[i];
    if (view->cluster_id[0] == '\0' || view->leader[0] == '\0') return false;
    if (strcmp(view->cluster_id, views[0].cluster_id) != 0 || strcmp(view->leader, views[0].leader) != 0)
      return false;
    for (size_t j = 0; j < n; j++) {
      const struct cluster_member *member = cluster_view_member(view, views[j].self);
      if (member == NULL || !member->votes) return false;
    }
  }
  return true;
}

/* Waits until every node says that all of them are voters and which one leads. */
static bool wait_until_formed(struct tour *tour) {
  struct cluster_view *views = tour->views;
  const uint64_t start_us = clock_now_us();
  const unsigned surprises = tour->cluster->surprises;
  for (;;) {
    for (size_t i = 0; i < tour->nodes_n; i++) {
      struct request request;
      prepare(tour, &request, i, "GET", "/v1/cluster", NULL);
      request.call.timeout_ms = clock_stretch_ms(POLL_TIMEOUT_MS);
      cluster_view_close(&views[i]);
      if (demo_cluster_request(tour->cluster, i, &request.call, &tour->reply) && tour->reply.status == 200)
        (void)!cluster_view_parse(&views[i], slice_of_bytes(&tour->reply.body)); /* stays empty on failure */
    }
    if (is_stopped(tour)) return false;
    if (demo_views_agree(views, tour->nodes_n)) break;
    /* A node that is gone will not come back by itself. */
    if (tour->cluster->surprises > surprises || ms_since(start_us) > clock_stretch_ms(FORM_DEADLINE_MS))
      return false;
    demo_cluster_pause(tour->cluster, POLL_PAUSE_MS);
  }
  for (size_t i = 0; i < tour->nodes_n; i++)
    if (cluster_view_is_leaders(&views[i])) tour->leader = i;
  return true;
}

static bool failed_to_form(struct tour *tour) {
  char expected[TEXT_MAX];
  struct bytes seen = {0};
  snprintf(expected, sizeof expected, "all %zu nodes are voters with the same leader within %d s",
           tour->nodes_n, clock_stretch_ms(FORM_DEADLINE_MS) / 1000);
  for (size_t i = 0; i < tour->nodes_n; i++) {
    const struct cluster_view *view = &tour->views[i];
    bytes_printf(&seen, "%s%s: ", i > 0 ? "; " : "", tour->nodes[i].name);
    if (view->self == NULL)
      bytes_append_string(&seen, "no response");
    else
      bytes_printf(&seen, "%zu voters, leader %s", view->voters_n,
                   view->leader[0] != '\0' ? view->leader : "unknown");
  }
  (void)failed(tour, expected, bytes_text(&seen));
  bytes_close(&seen);
  return false;
}

static bool show_election(struct tour *tour) {
  static const char *const headings[DEMO_STEPS] = {
      "every node tries to bind the same UDP port (the election address)",
      "the node that binds the UDP port becomes the leader",
      "the others become followers",
      "each follower offers to follow the leader (ACCEPT message)",
      "the leader sends its HTTP address and its token for writes to each follower",
      "each follower sends its own HTTP address and token to the leader",
      "the leader stores the followers' addresses and tokens",
      "the HTTP servers open",
  };
  char missing[TEXT_MAX] = "";
  size_t missing_n = 0;
  narrator_print(tour->narrator, NARRATOR_HEADING, "%zu nodes, started at the same moment, elect a leader",
                 tour->nodes_n);
  narrator_print(tour->narrator, NARRATOR_TEXT, "election address: %s (UDP), data: %s",
                 tour->cluster->election, tour->cluster->directory);
  const bool is_formed = wait_until_formed(tour);
  const double took_ms = ms_since(tour->cluster->opened_us);
  if (is_stopped(tour)) return false;

  /* The leader's log shows how it won, and one follower's log shows the handshake. */
  demo_cluster_pause(tour->cluster, DEMO_NEWS_HOLD_MS);
  for (int step = 1; step <= DEMO_STEPS; step++) {
    narrator_print(tour->narrator, NARRATOR_STEP, "Step %d of %d: %s", step, DEMO_STEPS, headings[step - 1]);
    const size_t node = step <= EVENT_STEP_2 ? tour->leader : shown_follower(tour);
    if (!demo_cluster_show_step(tour->cluster, step, node))
      missing_n += (size_t)snprintf(missing + missing_n, sizeof missing - missing_n, "%sstep %d",
                                    missing_n > 0 ? ", " : "", step);
    demo_cluster_pause(tour->cluster, tour->pause_ms / STEPS_PER_PAUSE);
    if (is_stopped(tour)) return false;
  }
  demo_cluster_relay(tour->cluster, EVENT_NONE);

  if (!is_formed) return failed_to_form(tour);
  if (missing_n > 0)
    (void)failed(tour, "each of the eight steps of the election appears in the log", missing);
  for (size_t i = 0; i < tour->nodes_n; i++) snprintf(tour->ids[i], TEXT_MAX, "%s", tour->views[i].self);
  narrator_print(tour->narrator, NARRATOR_CHECK, "%zu voters, all following %s, %.0f ms after the start",
                 tour->nodes_n, tour->nodes[tour->leader].name, took_ms);
  return true;
}

/* ---- Documents ---- */

/* Every follower must have the document as it was acknowledged, or (NULL) answer 404. */
static bool read_at_followers(struct tour *tour, const char *path, const struct kept *kept, bool is_shown) {
  struct request request;
  for (size_t i = 0; i < tour->nodes_n; i++) {
    if (i == tour->leader) continue;
    if (!read_current(tour, i, path, &request)) return false;
    if (is_shown && i == shown_follower(tour)) narrator_exchange(tour->narrator, &request.call, &tour->reply);
    if (kept != NULL && !is_same(&tour->reply, kept))
      return failed_reply(tour, i, path,
                          "the node returns the document and ETag that the leader acknowledged");
    if (kept == NULL && tour->reply.status != 404) return failed_reply(tour, i, path, "status 404");
  }
  return true;
}

static void show_document(struct tour *tour) {
  static const char collection[] = "/v1/collections/boats";
  static const struct {
    const char *method, *json;
    int status;
  } writes[] = {
      {"POST", "{\"name\":\"Annie\",\"seats\":1}", 201},
      {"PUT", "{\"name\":\"Annie\",\"seats\":2}", 200},
      {"DELETE", NULL, 204},
  };
  const char *leader = tour->nodes[tour->leader].name;
  char path[HTTP_CLIENT_LOCATION_MAX];
  snprintf(path, sizeof path, "%s", collection);
  narrator_print(tour->narrator, NARRATOR_HEADING,
                 "A document is written to the leader %s and read from the followers", leader);
  for (size_t i = 0; i < sizeof writes / sizeof writes[0]; i++) {
    if (!exchange(tour, tour->leader, writes[i].method, path, writes[i].json, writes[i].status)) return;
    tour->revision = tour->reply.revision;
    if (i == 0) { /* the Location may be a path or a whole URL */
      const char *location = tour->reply.location, *host = strstr(location, "://");
      const char *target = host != NULL ? strchr(host + 3, '/') : location;
      snprintf(path, sizeof path, "%s", target != NULL ? target : "/");
      if (strncmp(path, collection, strlen(collection)) != 0) {
        (void)failed_reply(tour, tour->leader, "POST",
                           "the Location header points to a document in the collection");
        return;
      }
    }
    const bool is_deleted = writes[i].json == NULL;
    if (!is_deleted) keep(tour, &tour->document, path);
    if (!read_at_followers(tour, path, is_deleted ? NULL : &tour->document, i == 0)) return;
  }
  narrator_print(tour->narrator, NARRATOR_CHECK,
                 "a document was created, updated and deleted through %s, and every node showed each change",
                 leader);
}

static void show_redirect(struct tour *tour) {
  const char *path = "/v1/collections/boats/refused", *leader_url = tour->nodes[tour->leader].url;
  const size_t follower = shown_follower(tour);
  if (!exchange(tour, follower, "PUT", path, "{\"name\":\"Nobody\"}", 307)) return;
  if (strncmp(tour->reply.location, leader_url, strlen(leader_url)) != 0) {
    (void)failed_reply(tour, follower, "PUT", "the Location header points to the leader");
    return;
  }
  if (is_absent(tour, path))
    narrator_print(tour->narrator, NARRATOR_CHECK,
                   "the follower %s redirects writes to the leader (curl -L follows the redirect)",
                   tour->nodes[follower].name);
}

/* ---- Losing the leader ---- */

/* Writes the documents that must survive the leader. */
static bool keep_documents(struct tour *tour) {
  char path[TEXT_MAX], json[TEXT_MAX];
  for (size_t i = 0; i < DOCUMENTS_KEPT; i++) {
    struct request request;
    snprintf(path, sizeof path, "/v1/collections/boats/boat-%02zu", i + 1);
    snprintf(json, sizeof json, "{\"name\":\"Boat %zu\",\"length_m\":%zu.50}", i + 1, i + 2);
    prepare(tour, &request, tour->leader, "PUT", path, json);
    if (!demo_cluster_request(tour->cluster, tour->leader, &request.call, &tour->reply)) return false;
    if (tour->reply.status != 201) return failed_reply(tour, tour->leader, path, "status 201");
    tour->revision = tour->reply.revision;
    keep(tour, &tour->kept[i], path);
    tour->kept_n = i + 1;
  }
  return true;
}

/* Tries one survivor after the other until one accepts a write, which makes it the leader. */
static bool write_to_successor(struct tour *tour, uint64_t start_us) {
  const struct timespec pause = {.tv_nsec = FAILOVER_PAUSE_NS};
  struct request request = {0};
  size_t node = tour->killed;
  while (ms_since(start_us) < clock_stretch_ms(FAILOVER_DEADLINE_MS)) {
    node = (node + 1) % tour->nodes_n;
    if (node == tour->killed) {
      nanosleep(&pause, NULL);
      continue;
    }
    prepare(tour, &request, node, "PUT", "/v1/collections/boats/after-the-kill", "{\"name\":\"Phoenix\"}");
    request.call.timeout_ms = clock_stretch_ms(POLL_TIMEOUT_MS);
    if (!demo_cluster_request(tour->cluster, node, &request.call, &tour->reply)) return false;
    if (tour->reply.status / 100 != 2) continue;

    const double took_ms = ms_since(start_us);
    tour->leader = node;
    tour->revision = tour->reply.revision;
    demo_cluster_relay(tour->cluster, EVENT_LEADING);
    narrator_exchange(tour->narrator, &request.call, &tour->reply);
    narrator_print(
        tour->narrator, NARRATOR_CHECK,
        "%s leads; it accepted a write %.1f ms after the old leader was killed (a single measurement)",
        tour->nodes[node].name, took_ms);
    return true;
  }
  return failed_reply(tour, node, "PUT", "a survivor accepts a write");
}

/* Compares every kept document with the node's, byte for byte. */
static bool has_documents(struct tour *tour, size_t node) {
  for (size_t i = 0; i < tour->kept_n; i++) {
    const struct kept *kept = &tour->kept[i];
    struct request request;
    if (!read_current(tour, node, kept->path, &request)) return false;
    if (!is_same(&tour->reply, kept))
      return failed_reply(
          tour, node, kept->path,
          "the node returns the document and ETag that were acknowledged before the leader was killed");
  }
  return true;
}

static void show_failover(struct tour *tour) {
  demo_cluster_relay(tour->cluster, EVENT_NONE);
  narrator_print(tour->narrator, NARRATOR_HEADING, "The leader %s stores %d documents, and crashes",
                 tour->nodes[tour->leader].name, DOCUMENTS_KEPT);
  if (!keep_documents(tour)) return;
  tour->killed = tour->leader;
  struct demo_node *killed = &tour->nodes[tour->killed];
  narrator_print(tour->narrator, NARRATOR_TEXT, "kill -9 %d (node %s)", (int)killed->process.pid,
                 killed->name);
  const uint64_t start_us = clock_now_us();
  killed->wanted = false;
  process_signal(&killed->process, SIGKILL);
  tour->has_killed = true;
  if (!write_to_successor(tour, start_us)) return;
  for (size_t i = 0; i < tour->nodes_n; i++)
    if (i != tour->killed && !has_documents(tour, i)) return;
  narrator_print(tour->narrator, NARRATOR_CHECK,
                 "the %zu survivors have all %zu documents, byte for byte, with the same ETags",
                 tour->nodes_n - 1, tour->kept_n);
}

static void show_return(struct tour *tour) {
  if (!tour->has_killed) return;
  const size_t back = tour->killed;
  struct demo_node *node = &tour->nodes[back];
  demo_cluster_relay(tour->cluster, EVENT_NONE);
  narrator_print(tour->narrator, NARRATOR_HEADING,
                 "The old leader %s comes back, now with --follower-writes reject", node->name);
  const uint64_t start_us = clock_now_us();
  node->retries = 0;
  node->rejects_writes = true; /* for show_refusal() */
  if (!demo_cluster_start(tour->cluster, node)) {
    (void)failed(tour, "the node's process starts again", "none");
    return;
  }
  const bool is_formed = wait_until_formed(tour);
  const double took_ms = ms_since(start_us);
  demo_cluster_relay(tour->cluster, EVENT_NONE);
  if (!is_formed) {
    (void)failed_to_form(tour);
  } else if (tour->leader == back) {
    (void)failed(tour, "the restarted node rejoins as a follower", "the restarted node is the leader");
  } else if (strcmp(tour->views[back].self, tour->ids[back]) != 0) {
    (void)failed(tour, tour->ids[back], tour->views[back].self);
  } else {
    tour->has_returned = true;
    if (has_documents(tour, back))
      narrator_print(tour->narrator, NARRATOR_CHECK,
                     "%s has its old id and the %zu documents, and follows %s, %.0f ms after its start",
                     node->name, tour->kept_n, tour->nodes[tour->leader].name, took_ms);
  }
}

/* Restarts the follower that rejects writes, so that the user can write at any node. */
static void end_refusals(struct tour *tour, struct demo_node *node) {
  narrator_print(tour->narrator, NARRATOR_TEXT,
                 "%s restarts without that option, so that you can write at any node.", node->name);
  const uint64_t start_us = clock_now_us();
  node->wanted = false;
  process_signal(&node->process, SIGTERM);
  while (node->process.running && !is_stopped(tour) &&
         ms_since(start_us) < clock_stretch_ms(STOP_DEADLINE_MS))
    demo_cluster_pause(tour->cluster, POLL_PAUSE_MS);
  if (is_stopped(tour)) return;
  node->rejects_writes = false;
  if (!demo_cluster_start(tour->cluster, node) || !wait_until_formed(tour)) (void)failed_to_form(tour);
}

static void show_refusal(struct tour *tour) {
  if (!tour->has_returned) return;
  const char *path = "/v1/collections/boats/refused";
  struct demo_node *node = &tour->nodes[tour->killed];
  demo_cluster_relay(tour->cluster, EVENT_NONE);
  if (exchange(tour, tour->killed, "PUT", path, "{\"name\":\"Nobody\"}", 403) && is_absent(tour, path))
    narrator_print(tour->narrator, NARRATOR_CHECK,
                   "the follower %s refused a client's write with 403, and nothing was stored", node->name);
  if (tour->goes_on && !is_stopped(tour)) end_refusals(tour, node);
}

/* ---- The tour ---- */

static void show_shop(struct tour *tour) {
  struct demo_failure failure = {0};
  demo_cluster_relay(tour->cluster, EVENT_NONE);
  narrator_print(tour->narrator, NARRATOR_HEADING, "A sample shop: a join, a wrong delete, and its undo");
  if (demo_shop_show(tour->cluster, tour->leader, tour->pause_ms, &failure))
    narrator_print(tour->narrator, NARRATOR_CHECK,
                   "one undo brought back the deleted customers and their orders, byte for byte");
  else
    (void)failed(tour, failure.expected, bytes_text(&failure.seen));
  bytes_close(&failure.seen);
}

static void show_problems(struct tour *tour) {
  demo_cluster_relay(tour->cluster, EVENT_NONE);
  if (tour->cluster->surprises > 0)
    (void)failed(tour, "no node exits unexpectedly", "a node exited, see above");
  if (tour->failed)
    narrator_print(tour->narrator, NARRATOR_PROBLEM, "not everything went as expected: see above");
}

/* Tells the user what to try on the running cluster. */
static void invite(struct tour *tour) {
  struct demo_cluster *cluster = tour->cluster;
  const struct demo_node *leader = &tour->nodes[tour->leader];
  const char *url = tour->nodes[shown_follower(tour)].url;

  narrator_print(tour->narrator, NARRATOR_HEADING,
                 "The cluster keeps running until Ctrl-C, which also removes its data");
  for (size_t i = 0; i < tour->nodes_n; i++)
    narrator_print(tour->narrator, NARRATOR_TEXT, "%s: %s, process %d%s", tour->nodes[i].name,
                   tour->nodes[i].url, (int)tour->nodes[i].process.pid, i == tour->leader ? ", leader" : "");
  narrator_print(tour->narrator, NARRATOR_TEXT,
                 "In another terminal, write and read at any node; -L follows a redirect to the leader:\n"
                 "  curl -L -H 'Content-Type: application/json' -d '{\"name\":\"Mary\",\"seats\":3}' "
                 "%s/v1/collections/boats\n"
                 "  curl %s/v1/collections/boats",
                 url, url);
  narrator_print(tour->narrator, NARRATOR_TEXT,
                 "Kill the leader and start it again, and watch the other nodes react here:");
  narrator_print(tour->narrator, NARRATOR_TEXT, "  kill -9 %d", (int)leader->process.pid);
  struct bytes line = {0};
  shell_word_append(&line, slice_of(cluster->program));
  bytes_printf(&line, " serve --election %s --http %s --name %s --data-dir", cluster->election,
               leader->url + strlen("http://"), leader->name);
  shell_argument_append(&line, slice_of(leader->data_dir));
  bytes_append_string(&line, " --secret-file");
  shell_argument_append(&line, slice_of(cluster->secret_file));
  narrator_print(tour->narrator, NARRATOR_TEXT, "  %s", bytes_text(&line));
  bytes_close(&line);

  /* This is a follower's address, so the page stays there when the user kills the leader. */
  narrator_print(tour->narrator, NARRATOR_TEXT, "See the shop in a browser:    %s/#/c/orders", url);
  narrator_print(tour->narrator, NARRATOR_TEXT, "See the cluster in a browser: %s/", url);
}

bool demo_tour(struct demo_cluster *cluster, bool goes_on, int pause_ms) {
  static void (*const parts[])(struct tour *) = {show_document, show_redirect, show_failover,
                                                 show_return,   show_refusal,  show_shop};
  struct tour tour = {.cluster = cluster,
                      .goes_on = goes_on,
                      .pause_ms = pause_ms,
                      .narrator = cluster->narrator,
                      .nodes = cluster->nodes,
                      .nodes_n = cluster->nodes_n};
  const bool has_leader = show_election(&tour);
  for (size_t i = 0; has_leader && i < sizeof parts / sizeof parts[0]; i++) {
    demo_cluster_pause(cluster, pause_ms);
    if (is_stopped(&tour)) break;
    parts[i](&tour);
  }
  if (has_leader && !is_stopped(&tour)) show_problems(&tour);
  if (goes_on && !tour.failed) demo_cluster_pause(cluster, pause_ms);
  const bool is_fine = !tour.failed && !is_stopped(&tour);
  if (is_fine && goes_on) invite(&tour);
  http_client_reply_close(&tour.reply);
  bytes_close(&tour.document.body);
  for (size_t i = 0; i < tour.nodes_n; i++) cluster_view_close(&tour.views[i]);
  for (size_t i = 0; i < tour.kept_n; i++) bytes_close(&tour.kept[i].body);
  return is_fine;
}

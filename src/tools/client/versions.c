#include "client/versions.h"

#include "client/client.h"
#include "client/reply.h"
#include "coracle/version.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum version_need version_need_of(const char *command) {
  /* These show an old node, and must not take it for an absent one. */
  static const char *const observers[] = {"status", "doctor", "setup"};
  /* An operator may need these to finish an upgrade, which takes a token, a backup, and all members. */
  static const char *const helpers[] = {"upgrade", "lead",   "backup", "members",
                                        "remove",  "resize", "token",  "top"};
  for (size_t i = 0; i < sizeof observers / sizeof *observers; i++)
    if (strcmp(command, observers[i]) == 0) return NEEDS_NO_VERSION;
  for (size_t i = 0; i < sizeof helpers / sizeof *helpers; i++)
    if (strcmp(command, helpers[i]) == 0) return NEEDS_RECENT_NODE;
  return NEEDS_OWN_RELEASE;
}

/* ---- Asking the nodes ---- */

enum verdict {
  VERDICT_ACCEPTED,
  VERDICT_UNKNOWN,     /* the server does not tell; the command's own request shows what is wrong with it */
  VERDICT_UNAVAILABLE, /* the last response says why */
  VERDICT_REFUSED,     /* the last response was replaced by the reason */
};

struct examination {
  struct client *client;
  long timeout_ms;
  bool waits_for_leader;
  struct http_client_reply reply; /* the last response */
};

/* Returns true if the response shows that every node of its cluster will do. */
static bool meets_need(const struct version_check *check, const struct http_client_reply *reply) {
  return reply->protocol >= (check->need == NEEDS_OWN_RELEASE ? PROTOCOL_VERSION : PROTOCOL_OLDEST_PEER);
}

static bool get(struct examination *e, const char *node, const char *path) {
  struct bytes url = {0};
  http_node_url(node, path, &url);
  const struct http_client_call call = {
      .method = "GET", .url = bytes_text(&url), .timeout_ms = e->timeout_ms};
  credentials_ask(&e->client->credentials, e->client->http, &call, &e->reply);
  bytes_close(&url);
  return e->reply.status == 200;
}

/* Replaces *view by the node's. */
static bool get_view(struct examination *e, const char *node, struct cluster_view *view) {
  cluster_view_close(view);
  return get(e, node, "/v1/cluster") && cluster_view_parse(view, slice_of_bytes(&e->reply.body)) == 0;
}

static enum verdict verdict_of_failure(const struct examination *e) {
  return reply_is_unavailable(&e->reply) ? VERDICT_UNAVAILABLE : VERDICT_UNKNOWN;
}

/* Makes the reply a failure of a request that was never sent. */
__attribute__((format(printf, 2, 3))) static void set_failure(struct http_client_reply *reply,
                                                              const char *format, ...) {
  va_list arguments;
  http_client_reply_close(reply);
  va_start(arguments, format);
  vsnprintf(reply->error, sizeof reply->error, format, arguments);
  va_end(arguments);
  reply->is_unsent = true;
}

static enum verdict examine_release(struct examination *e) {
  const char *node = e->client->current;
  if (!get(e, node, "/")) return verdict_of_failure(e);
  const struct slice about = reply_json(&e->reply);
  if (!field_is(about, "name", "coracle")) return VERDICT_UNKNOWN;
  const uint64_t protocol = number_of(about, "protocol_version");
  const bool needs_own = e->client->versions.need == NEEDS_OWN_RELEASE;
  if (protocol >= (needs_own ? PROTOCOL_VERSION : PROTOCOL_OLDEST_PEER)) return VERDICT_ACCEPTED;

  struct bytes buffer = {0};
  set_failure(&e->reply, "the node at %s runs Coracle %.32s, and this command needs %s. %s", node,
              string_of(about, "version", &buffer),
              needs_own ? CORACLE_VERSION : OLDEST_PEER_RELEASE " or later",
              protocol < PROTOCOL_OLDEST_PEER ? OLD_RELEASE_REMEDY
                                              : "Upgrade that node, or use the command of its own release");
  bytes_close(&buffer);
  return VERDICT_REFUSED;
}

/* A follower of a new cluster may learn the version only with the first write, so this asks its leader. */
static bool has_leader_with_finished_upgrade(struct examination *e, const struct cluster_view *view) {
  char leader[HTTP_NODE_MAX];
  if (cluster_view_is_leaders(view) || !http_node_read(view->leader_url, leader)) return false;
  if (!http_node_may_lead_to(e->client->current, leader)) return false;

  /* From this host, the leader's address may lead to another cluster. */
  struct cluster_view leaders = {0};
  const bool is_finished = get_view(e, leader, &leaders) &&
                           strcmp(leaders.cluster_id, view->cluster_id) == 0 &&
                           leaders.protocol.n >= PROTOCOL_OLDEST_PEER;
  cluster_view_close(&leaders);
  return is_finished;
}

/* Examines a cluster whose node has reported a low version. `view` is that node's, and is replaced. */
static enum verdict examine_cluster(struct examination *e, struct cluster_view *view) {
  const char *node = e->client->current;
  /* A stale read must work without a leader, and then nobody knows the version. */
  if (view->leader[0] == '\0' && !e->waits_for_leader) return VERDICT_UNAVAILABLE;

  /* This read is linearizable, so the node first waits for a leader, and applies its log. */
  if (!get(e, node, "/v1/collections?limit=1") && reply_is_unavailable(&e->reply)) return VERDICT_UNAVAILABLE;
  if (!get_view(e, node, view)) return verdict_of_failure(e);
  if (view->protocol.n >= PROTOCOL_OLDEST_PEER) return VERDICT_ACCEPTED;

  /* A leader of this release raises the version by itself, before any write. */
  const struct cluster_member *leader = cluster_view_member(view, view->leader);
  if (leader != NULL && leader->protocol.n >= PROTOCOL_VERSION) return VERDICT_ACCEPTED;
  if (has_leader_with_finished_upgrade(e, view)) return VERDICT_ACCEPTED;

  set_failure(&e->reply,
              "the cluster at %s has not finished its upgrade to " OLDEST_PEER_RELEASE
              ": it has protocol version %" PRIu64 ", and this command needs %d. " UNFINISHED_UPGRADE_REMEDY,
              node, view->protocol.n, PROTOCOL_OLDEST_PEER);
  return VERDICT_REFUSED;
}

static enum verdict examine_node(struct examination *e, struct cluster_view *view) {
  const struct version_check *check = &e->client->versions;
  const bool has_view = get_view(e, e->client->current, view);
  if (meets_need(check, &e->reply)) return VERDICT_ACCEPTED;
  if (!has_view) return verdict_of_failure(e);

  /* A cluster has no members that are older than its own version. */
  const bool needs_own = check->need == NEEDS_OWN_RELEASE;
  if (view->protocol.n >= (needs_own ? PROTOCOL_VERSION : PROTOCOL_OLDEST_PEER)) return VERDICT_ACCEPTED;
  const enum verdict release = examine_release(e);
  if (release != VERDICT_ACCEPTED || !needs_own || view->protocol.n >= PROTOCOL_OLDEST_PEER) return release;
  return examine_cluster(e, view);
}

/* ---- The checks ---- */

/* `is_before`: the command's own request has yet to be sent, and must not be if the node is unavailable. */
static bool examine(struct client *client, const struct http_client_call *call, bool is_before) {
  struct examination e = {.client = client,
                          .timeout_ms = call->timeout_ms,
                          .waits_for_leader = is_before && strstr(call->url, "consistency=stale") == NULL};
  struct cluster_view view = {0};
  const enum verdict verdict = examine_node(&e, &view);
  cluster_view_close(&view);

  /* Wrong credentials may be replaced, and the address is then asked again. */
  const bool is_denied = e.reply.status == 401 || e.reply.status == 429;
  if (verdict == VERDICT_ACCEPTED || (verdict == VERDICT_UNKNOWN && !is_denied))
    memcpy(client->versions.examined, client->current, sizeof client->current);

  const bool stops_request =
      is_before && reply_is_unavailable(&e.reply) && (e.waits_for_leader || e.reply.status == 0);
  if (verdict != VERDICT_REFUSED && !(verdict == VERDICT_UNAVAILABLE && stops_request)) {
    http_client_reply_close(&e.reply);
    return true;
  }

  /* Only a read was sent, so its failure must not look like a write that may have taken effect. */
  if (e.reply.status != 0 && reply_leaves_doubt(&e.reply)) {
    char *text = reply_error_message(client->current, &e.reply, &client->credentials);
    set_failure(&e.reply, "%s", text);
    free(text);
  }
  e.reply.is_unsent = e.reply.status == 0;
  if (verdict == VERDICT_REFUSED) e.reply.says_remedy = true;
  http_client_reply_close(&client->reply);
  client->reply = e.reply;
  return false;
}

static bool is_settled(const struct client *client) {
  return client->versions.need == NEEDS_NO_VERSION || strcmp(client->versions.examined, client->current) == 0;
}

bool versions_check_before(struct client *client, const struct http_client_call *call) {
  const bool is_plain_read = strcmp(call->method, "GET") == 0 && call->stream == NULL;
  return is_plain_read || client->versions.is_met || is_settled(client) || examine(client, call, true);
}

bool versions_check_after(struct client *client, const struct http_client_call *call) {
  const int status = client->reply.status;
  if (meets_need(&client->versions, &client->reply)) {
    client->versions.is_met = true;
    return true;
  }
  /* The response to a write must reach its caller. Other errors than these do not come from a node's age. */
  const bool may_be_of_old_node = status / 100 == 2 || status == 400 || (status >= 404 && status <= 406);
  if (strcmp(call->method, "GET") != 0 || !may_be_of_old_node || is_settled(client)) return true;
  return examine(client, call, false);
}

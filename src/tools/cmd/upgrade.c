/* `coracle upgrade` shows how far an upgrade has come. With --finish it raises the cluster's protocol
 * version. */
#include "base/protocol.h"
#include "client/retry.h"
#include "client/survey.h"
#include "cmd/commands.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>

enum { RETRY_TOTAL_MS = 30000 };

struct upgrade_options {
  struct client_options client;
  bool finish, yes;
};

/* Returns the highest protocol version among this program and the members. */
static uint64_t newest_version(const struct cluster_view *view) {
  uint64_t newest = PROTOCOL_VERSION;
  for (size_t i = 0; i < view->members_n; i++)
    if (view->members[i].protocol.n > newest) newest = view->members[i].protocol.n;
  return newest;
}

/* Each node is asked for its own version, since an older leader does not report a higher one. */
static void print_next_step(struct client *client, const struct cluster_view *view, uint64_t newest) {
  struct survey survey = {.credentials = &client->credentials, .ca = client->options->ca};
  struct survey_address address;
  bool is_ready = true;
  snprintf(address.text, sizeof address.text, "%s", client->current);
  survey_take(&survey, &address, 1, -1);
  printf("The cluster has not risen to protocol version %" PRIu64 " yet.\n", newest);
  for (size_t i = 0; i < view->members_n; i++) {
    const struct cluster_number version = survey_protocol(&survey, view->members[i].id);
    if (version.n >= newest) continue;
    is_ready = false;
    if (version.known)
      printf("%s has protocol version %" PRIu64 ": upgrade it.\n", view->members[i].name, version.n);
    else
      printf("The version of %s is unknown: see 'coracle status'.\n", view->members[i].name);
  }
  if (is_ready) puts("All nodes are upgraded. When you will not go back, run 'coracle upgrade --finish'.");
  survey_close(&survey);
}

/* Asks the user, raises the cluster's version, and stores the new one in *version. */
static bool finish(struct client *client, const struct upgrade_options *options, uint64_t *version) {
  const struct http_client_call call = {
      .method = "POST", .url = "/v1/cluster/upgrade", .timeout_ms = RETRY_ATTEMPT_MS};
  if (!options->yes &&
      !client_confirm(client,
                      "The cluster's protocol version will rise, and no node can run an older release "
                      "afterwards.\nThis cannot be taken back.\n"))
    return false;
  if (retry_request(client, call, RETRY_TOTAL_MS) != OUTCOME_DONE)
    return client->reply.status == 404 && client_fail_node_too_old(client, "'coracle upgrade --finish'");
  json_t *body = json_loadb((const char *)client->reply.body.data, client->reply.body.n, 0, NULL);
  *version = (uint64_t)json_integer_value(json_object_get(body, "protocol_version"));
  json_decref(body);
  return *version > 0 ||
         client_fail(client, "the server at %s does not respond like a Coracle node; check --node",
                     client->current);
}

static bool show_or_finish(struct client *client, const struct upgrade_options *options,
                           const struct cluster_view *view) {
  const uint64_t newest = newest_version(view);
  uint64_t version = view->protocol.n;
  if (view->members_n == 0) return client_fail(client, "the node is in no cluster yet; see 'coracle status'");
  if (options->finish && version < newest && !finish(client, options, &version)) return false;

  if (options->client.output == CLIENT_JSON)
    printf("{\"protocol_version\":%" PRIu64 ",\"finished\":%s}\n", version,
           version >= newest ? "true" : "false");
  else if (version >= newest)
    printf("The upgrade is finished: the cluster has protocol version %" PRIu64 ".\n", version);
  else
    print_next_step(client, view, newest);
  return true;
}

static bool upgrade(struct client *client, const void *options) {
  struct cluster_view view;
  const bool is_done = client_find_leader(client, &view) && show_or_finish(client, options, &view);
  cluster_view_close(&view);
  return is_done;
}

int upgrade_command(int argc, char **argv) {
  static const struct option table[] = {
      CLIENT_OPTIONS(struct upgrade_options),
      {
          FLAG_OPTION("finish", offsetof(struct upgrade_options, finish)),
          .help =
              "Raise the cluster's protocol version to that of its nodes. All members must be upgraded and "
              "in contact, standbys too. This cannot be taken back.",
      },
      {
          FLAG_OPTION("yes", offsetof(struct upgrade_options, yes)),
          .help = "Do not ask for confirmation. Without a terminal the command never asks.",
      },
  };
  static const struct option_command command = {
      .name = "upgrade",
      .summary =
          "Shows which nodes still run an older release; it installs nothing. An upgraded cluster keeps "
          "its log readable for the older release, so that you can go back. After --finish the log also "
          "names the token and the request of each write, for 'coracle history' and 'coracle undo'.",
      OPTION_TABLE(table),
  };
  return client_run_subcommand(&command, argc, argv, &(struct upgrade_options){0}, upgrade);
}

#include "client/client.h"

#include "cli/terminal.h"

#include <errno.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

enum {
  READ_TIMEOUT_MS = 5000,
  WRITE_TIMEOUT_MS = 30000, /* a node may wait for the next leader before it answers */
  REDIRECTS_MAX = 5,
};

static const char CLUSTER_PATH[] = "/v1/cluster";

const char *client_refuse_node(const void *field) {
  char node[HTTP_NODE_MAX];
  return http_node_read(*(const char *const *)field, node)
             ? NULL
             : "is not a host and a port, such as 127.0.0.1:8001, [::1]:8001 or https://a.example:8001";
}

void client_open(struct client *client, const char *command, const struct client_options *options) {
  *client = (struct client){.command = command, .http = http_client_new(options->ca)};
  (void)http_node_read(options->node, client->node); /* succeeds, as when the options were read */
  memcpy(client->at, client->node, sizeof client->at);
  credentials_open(&client->credentials, options->secret_file);
}

void client_close(struct client *client) {
  http_client_free(client->http);
  http_client_reply_close(&client->reply);
  bytes_close(&client->why);
}

/* ---- Refusals ---- */

bool client_refuse(struct client *client, const char *format, ...) {
  char text[HTTP_CLIENT_TEXT_MAX];
  va_list arguments;
  va_start(arguments, format);
  vsnprintf(text, sizeof text, format, arguments);
  va_end(arguments);
  options_hide_tokens(text);
  client->why.n = 0;
  printable_append(&client->why, text);
  return false;
}

int client_refused(const struct client *client) {
  fprintf(stderr, "coracle %s: %.*s\n", client->command, (int)client->why.n, (const char *)client->why.data);
  return 1;
}

bool client_has_code(const struct http_client_reply *reply, const char *code) {
  json_t *problem = json_loadb((const char *)reply->body.data, reply->body.n, 0, NULL);
  const char *found = json_string_value(json_object_get(problem, "code"));
  const bool has_code = found != NULL && strcmp(found, code) == 0;
  json_decref(problem);
  return has_code;
}

char *client_problem(const char *node, const struct http_client_reply *reply,
                     const struct credentials *credentials) {
  json_t *problem = json_loadb((const char *)reply->body.data, reply->body.n, 0, NULL);
  const char *detail = json_string_value(json_object_get(problem, "detail"));
  const bool lacks_right = client_has_code(reply, "token_needed") || client_has_code(reply, "not_allowed");
  /* Where a proxy has left TLS, another --node is no remedy, and the node names no URL. */
  const bool wants_tls =
      client_has_code(reply, "https_required") && detail != NULL && strstr(detail, "https://") != NULL;
  char status[HTTP_CLIENT_TEXT_MAX];
  struct bytes text = {0};
  if (detail == NULL) detail = json_string_value(json_object_get(problem, "title"));
  snprintf(status, sizeof status, "%s answered with status %d %s", node, reply->status, reply->reason);
  /* A user without a token reads how to get the right, and not how a program would send one. */
  const bool has_token = credentials->authorization[0] != '\0';
  if (wants_tls)
    bytes_printf(&text, "%s is reached by https from other hosts: name it --node https://%s", node, node);
  else if (has_token || !lacks_right)
    printable_append(&text, detail != NULL ? detail : status);
  if (has_token && lacks_right) bytes_append_string(&text, " ");
  if (lacks_right) printable_append(&text, credentials->advice);
  bytes_append(&text, "", 1);
  json_decref(problem);
  return (char *)text.data;
}

/* ---- Requests ---- */

/* Takes a node in any form that http_node_read() takes. */
static bool parse_node(const char *text, struct http_url *parsed) {
  char node[HTTP_NODE_MAX];
  struct bytes url = {0};
  if (!http_node_read(text, node)) return false;
  http_node_url(node, "", &url);
  const bool is_parsed = http_url_parse((const char *)url.data, parsed) == 0;
  bytes_close(&url);
  parsed->target = (struct slice){0}; /* it pointed into the text */
  return is_parsed;
}

static bool has_authority(const char *node, const struct http_url *url) {
  struct http_url parsed;
  return parse_node(node, &parsed) && strcasecmp(parsed.authority, url->authority) == 0;
}

/* Credentials follow a redirect only to a node of the same cluster, or to the same host if TLS proves that.
 * A proxy in front of the cluster may send requests elsewhere, for example to a login page. */
static bool may_take_credentials(struct client *client, const struct http_url *next) {
  struct http_url here;
  if (!credentials_exist(&client->credentials) || has_authority(client->at, next)) return true;
  if (next->is_encrypted && parse_node(client->at, &here) && strcasecmp(here.host, next->host) == 0)
    return true;

  struct bytes url = {0};
  struct http_client_reply reply = {0};
  struct cluster_view view = {0};
  http_node_url(client->at, CLUSTER_PATH, &url);
  const struct http_client_call call = {
      .method = "GET", .url = (const char *)url.data, .timeout_ms = READ_TIMEOUT_MS};
  credentials_ask(&client->credentials, client->http, &call, &reply);
  const bool is_seen = reply.status == 200 && cluster_view_parse(&view, slice_of_bytes(&reply.body)) == 0;
  bool is_member = is_seen && has_authority(view.leader_url, next);
  for (size_t i = 0; is_seen && i < view.members_n; i++)
    is_member = is_member || has_authority(view.members[i].http, next);
  cluster_view_close(&view);
  http_client_reply_close(&reply);
  bytes_close(&url);
  return is_member;
}

bool client_ask(struct client *client, const char *method, const char *path, const char *json) {
  struct http_client_reply *reply = &client->reply;
  const bool is_read = strcmp(method, "GET") == 0 && client->stream == NULL;
  bool is_answered = false;
  struct bytes url = {0};
  http_node_url(client->at, path, &url);
  for (int redirects = 0; !is_answered; redirects++) {
    const struct http_client_call call = {
        .method = method,
        .url = (const char *)url.data,
        .json = json,
        .timeout_ms = is_read ? READ_TIMEOUT_MS : WRITE_TIMEOUT_MS,
        .stream = client->stream,
    };
    credentials_ask(&client->credentials, client->http, &call, reply);

    /* These two keep the method and the body (RFC 9110, 15.4). */
    is_answered = (reply->status != 307 && reply->status != 308) || reply->location[0] == '\0';
    if (is_answered) break;
    struct http_url next;
    char node[HTTP_NODE_MAX];
    if (redirects == REDIRECTS_MAX) {
      client_refuse(client, "%s sent the request on, as %d others had before", client->at, redirects);
      break;
    }
    if (reply->location[0] == '/') {
      http_node_url(client->at, reply->location, &url);
      continue;
    }
    if (http_url_parse(reply->location, &next) != 0) {
      client_refuse(client, "%s sent the request on to %s, which is no http:// or https:// URL", client->at,
                    reply->location);
      break;
    }
    http_node_of(&next, node);
    if (!http_node_may_lead_to(client->at, node)) {
      client_refuse(
          client,
          "%s sent the request on to %s, which has no TLS: what you send could be read on the way. Give "
          "that node a certificate, too, or name it yourself with --node %s",
          client->at, node, node);
      break;
    }
    if (!may_take_credentials(client, &next)) {
      client_refuse(client,
                    "%s sent the request on to %s, which it does not name as a node of its cluster, so your "
                    "credentials were not sent there. If you trust it, name it yourself with --node %s",
                    client->at, node, node);
      break;
    }
    memcpy(client->at, node, sizeof client->at);
    url.n = 0;
    bytes_append(&url, reply->location, strlen(reply->location) + 1);
  }
  bytes_close(&url);
  if (!is_answered) return false;
  if (reply->status == 0) return client_refuse(client, "%s", reply->error);
  if (reply->status / 100 == 2) return true;

  char *text = client_problem(client->at, reply, &client->credentials);
  if (client_has_code(reply, "not_found"))
    client_refuse(client, "the node at %s is too old for this command", client->at);
  else
    client_refuse(client, "%s", text);
  free(text);
  return false;
}

bool client_ask_view(struct client *client, const char *method, const char *path, const char *json,
                     struct cluster_view *view) {
  *view = (struct cluster_view){0};
  if (!client_ask(client, method, path, json)) return false;
  return cluster_view_parse(view, slice_of_bytes(&client->reply.body)) == 0 ||
         client_refuse(client, "%s does not answer as a node does", client->at);
}

bool client_look(struct client *client, struct cluster_view *view) {
  struct cluster_view leaders;
  char leader[HTTP_NODE_MAX], here[HTTP_NODE_MAX];
  bool is_seen = client_ask_view(client, "GET", CLUSTER_PATH, NULL, view);
  if (!is_seen && strcmp(client->at, client->node) != 0) {
    memcpy(client->at, client->node, sizeof client->at);
    is_seen = client_ask_view(client, "GET", CLUSTER_PATH, NULL, view);
  }
  if (!is_seen) return false;
  if (cluster_view_is_leaders(view) || !http_node_read(view->leader_url, leader)) return true;
  if (strcmp(leader, client->unreached) == 0 || !http_node_may_lead_to(client->at, leader)) return true;

  memcpy(here, client->at, sizeof here);
  memcpy(client->at, leader, sizeof client->at);
  /* Another cluster may answer at the leader's address: behind a tunnel 127.0.0.1 is another host. */
  if (client_ask_view(client, "GET", CLUSTER_PATH, NULL, &leaders) &&
      strcmp(view->cluster_id, leaders.cluster_id) == 0 && strcmp(view->leader, leaders.self) == 0) {
    cluster_view_close(view);
    *view = leaders;
    return true;
  }
  cluster_view_close(&leaders);
  memcpy(client->unreached, leader, sizeof client->unreached);
  memcpy(client->at, here, sizeof here);
  return true;
}

const struct cluster_member *client_find_member(struct client *client, const struct cluster_view *view,
                                                const char *name) {
  struct bytes names = {0};
  for (size_t i = 0; i < view->members_n; i++)
    if (strcmp(view->members[i].name, name) == 0) return &view->members[i];
  const struct cluster_member *member = cluster_view_member(view, name);
  if (member != NULL) return member;
  for (size_t i = 0; i < view->members_n; i++)
    bytes_printf(&names, "%s%s", i > 0 ? ", " : "", view->members[i].name);
  client_refuse(client, "the cluster has no member %s; it has %.*s", name, (int)names.n,
                (const char *)names.data);
  bytes_close(&names);
  return NULL;
}

/* ---- Output ---- */

bool client_may_go_on(const struct client *client, const struct bytes *text) {
  char answer[16];
  if (!isatty(STDIN_FILENO) || !isatty(STDERR_FILENO)) return true;
  fprintf(stderr, "%.*sGo on? [y/N] ", (int)text->n, (const char *)text->data);
  if (fgets(answer, sizeof answer, stdin) != NULL && (answer[0] == 'y' || answer[0] == 'Y')) return true;
  fprintf(stderr, "coracle %s: nothing was changed\n", client->command);
  return false;
}

void client_print(const struct bytes *text) {
  if (text->n == 0) return;
  fwrite(text->data, 1, text->n, stdout);
  fflush(stdout);
}

void client_print_json(struct slice body) {
  json_t *object = json_loadb(body.at, body.n, 0, NULL);
  json_dumpf(object, stdout, JSON_COMPACT | JSON_ENSURE_ASCII);
  json_decref(object);
  fputs("\n", stdout);
}

int client_finish(const struct client *client) {
  if (fflush(stdout) == 0 && !ferror(stdout)) return 0;
  fprintf(stderr, "coracle %s: cannot write the answer: %s\n", client->command, strerror(errno));
  return 1;
}

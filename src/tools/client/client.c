#include "client/client.h"

#include "base/shell_word.h"
#include "base/utf8.h"
#include "client/reply.h"
#include "terminal/clock.h"
#include "terminal/question.h"
#include "terminal/terminal.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

enum {
  READ_TIMEOUT_MS = 5000,
  WRITE_TIMEOUT_MS = 30000, /* a node may wait for the next leader before it answers */
  NOTE_TIMEOUT_MS = 1000,
  REDIRECTS_MAX = 5,
  NEW_STAMPS_MAX = 3, /* a write is repeated at once for this many new stamps */
};

static const char CLUSTER_PATH[] = "/v1/cluster";

/* Parses addresses with commas between them. Returns their number, or 0 if the list is not valid. */
static size_t parse_nodes(const char *list, char nodes[CLIENT_NODES_MAX][HTTP_NODE_MAX]) {
  for (size_t n = 0; n < CLIENT_NODES_MAX; list++) {
    char one[HTTP_NODE_MAX];
    const size_t length = strcspn(list, ",");
    snprintf(one, sizeof one, "%.*s", (int)length, list);
    if (length >= sizeof one || !http_node_read(one, nodes[n++])) return 0;
    list += length;
    if (*list == '\0') return n;
  }
  return 0;
}

const char *client_validate_node_option(const void *field) {
  char nodes[CLIENT_NODES_MAX][HTTP_NODE_MAX];
  const char *list = *(const char *const *)field;
  if (strchr(list, ',') != NULL && parse_nodes(list, nodes) == 0)
    return "is not a list of up to 16 hosts with ports, such as db1:8001,db2:8001";
  return parse_nodes(list, nodes) > 0
             ? NULL
             : "is not a host and a port, such as 127.0.0.1:8001, [::1]:8001 or https://a.example:8001";
}

static void use_node(struct client *client, size_t at) {
  client->node_at = at;
  memcpy(client->node, client->nodes[at], sizeof client->node);
  memcpy(client->current, client->node, sizeof client->current);
}

void client_use_members(struct client *client, const struct cluster_view *view) {
  memcpy(client->nodes[0], client->node, sizeof client->node);
  client->node_at = 0;
  client->nodes_n = 1;
  for (size_t i = 0; i < view->members_n && client->nodes_n <= CLIENT_NODES_MAX; i++) {
    const char *address = view->members[i].http;
    if (view->members[i].standby) continue; /* it may be far away, or far behind */
    if (strcmp(address, client->node) != 0 && http_node_may_lead_to(client->node, address))
      snprintf(client->nodes[client->nodes_n++], HTTP_NODE_MAX, "%s", address);
  }
}

void client_next_node(struct client *client) {
  use_node(client, (client->node_at + 1) % client->nodes_n);
}

static bool is_at_default_node(const struct client *client) {
  return client->options->node == NULL && client->nodes_n == 1 && strcmp(client->current, DEFAULT_NODE) == 0;
}

/* Replaces the default node by the other nodes of its cluster, and returns true, if it is absent. A command
 * that has met it may depend on its cluster, and so moves on only if it knows that cluster's id. */
static bool replace_absent_default_node(struct client *client, long timeout_ms) {
  if (!is_at_default_node(client)) return false;
  const bool may_follow_cluster = client->search.cluster_id[0] != '\0' && client->reply.status == 0;
  if (client->has_met_default_node && !may_follow_cluster) return false;
  client->search.advice[0] = '\0';
  if (!default_node_is_absent()) return false;
  const size_t found_n = default_node_search(&client->search, timeout_ms, client->nodes);
  if (found_n == 0) return false;
  client->nodes_n = found_n;
  use_node(client, 0);
  return true;
}

bool client_replace_killed_node(struct client *client) {
  const bool has_searched = client->search.advice[0] != '\0';
  return !has_searched && replace_absent_default_node(client, clock_stretch_ms(READ_TIMEOUT_MS));
}

/* Returns true if the default node has never responded, and the call has just failed without any effect.
 * Otherwise the command has now met that node. */
static bool has_missed_default_node(struct client *client, const struct http_client_call *call) {
  if (!is_at_default_node(client) || client->has_met_default_node) return false;
  const bool is_plain_read = strcmp(call->method, "GET") == 0 && call->stream == NULL;
  client->has_met_default_node = client->reply.status != 0 || !(is_plain_read || client->reply.is_unsent);
  return !client->has_met_default_node;
}

void client_note_cluster(struct client *client) {
  const struct http_client_call call = {
      .method = "GET", .url = CLUSTER_PATH, .timeout_ms = clock_stretch_ms(NOTE_TIMEOUT_MS)};
  struct cluster_view view = {0};
  if (!is_at_default_node(client)) return;
  if (client_send(client, call) && cluster_view_parse(&view, slice_of_bytes(&client->reply.body)) == 0)
    snprintf(client->search.cluster_id, sizeof client->search.cluster_id, "%s", view.cluster_id);
  cluster_view_close(&view);
  use_node(client, 0); /* a proxy may have redirected this request */
  client->error[0] = '\0';
}

void client_append_node_option(const struct client *client, const struct cluster_view *view,
                               struct bytes *out) {
  if (client->options->node != NULL) {
    bytes_append_string(out, client->options->node);
    return;
  }
  for (size_t i = 0; i < client->nodes_n; i++) bytes_printf(out, "%s%s", i > 0 ? "," : "", client->nodes[i]);
  /* After client_use_members(), the list has the others already. */
  if (view != NULL && client->nodes_n == 1 && strcmp(client->node, DEFAULT_NODE) == 0)
    default_node_append_others(view, out);
}

enum node_attempt client_try_each_node(struct client *client,
                                       enum node_attempt (*attempt)(struct client *, void *context),
                                       void *context) {
  enum node_attempt result = attempt(client, context);
  /* The first attempt may have replaced an absent default node by several others, so nodes_n is read anew. */
  for (size_t tried_n = 1; result == NODE_UNAVAILABLE && tried_n < client->nodes_n; tried_n++) {
    client_next_node(client);
    result = attempt(client, context);
  }
  return result;
}

/* Any response ends the search, even an error. `call` is a struct http_client_call. */
static enum node_attempt send_until_response(struct client *client, void *call) {
  if (client_send(client, *(const struct http_client_call *)call)) return NODE_DONE;
  return client->reply.status == 0 ? NODE_UNAVAILABLE : NODE_FAILED;
}

bool client_ask_briefly(struct client *client, const char *path, long timeout_ms) {
  char error[sizeof client->error], node[sizeof client->node], current[sizeof client->current];
  memcpy(error, client->error, sizeof error);
  memcpy(node, client->node, sizeof node);
  memcpy(current, client->current, sizeof current);

  struct http_client_call call = {.method = "GET", .url = path, .timeout_ms = timeout_ms};
  const enum node_attempt result = client_try_each_node(client, send_until_response, &call);

  /* A proxy may have redirected this request. Later ones go where they went before, which may be the leader,
   * unless that address has failed. */
  const bool has_moved = strcmp(node, client->node) != 0;
  memcpy(client->current, has_moved ? client->node : current, sizeof client->current);
  memcpy(client->error, error, sizeof error);
  return result == NODE_DONE;
}

void client_choose_node(struct client *client) {
  struct http_client_call call = {
      .method = "GET", .url = CLUSTER_PATH, .timeout_ms = clock_stretch_ms(READ_TIMEOUT_MS)};
  replace_absent_default_node(client, call.timeout_ms);
  /* If no address responds, the caller's own request goes to the first one again, and reports its error. */
  if (client->nodes_n > 1) {
    const enum node_attempt result = client_try_each_node(client, send_until_response, &call);
    if (result == NODE_UNAVAILABLE) client_next_node(client);
  }
  client->error[0] = '\0';
}

void client_open(struct client *client, const char *command, const struct client_options *options) {
  *client = (struct client){.command = command,
                            .options = options,
                            .attempts.stamp = "0",
                            .versions.need = version_need_of(command),
                            .http = http_client_new(options->ca)};
  client->nodes_n = parse_nodes(options->node != NULL ? options->node : DEFAULT_NODE, client->nodes);
  assert(client->nodes_n > 0); /* the option was validated */
  use_node(client, 0);
  credentials_open(&client->credentials, options->secret_file);
}

void client_close(struct client *client) {
  http_client_free(client->http);
  http_client_reply_close(&client->reply);
}

int client_run_subcommand(const struct option_command *command, int argc, char **argv, void *options,
                          bool (*run)(struct client *, const void *options)) {
  struct client client;
  const int status = options_read(command, argc, argv, options);
  if (status != OPTIONS_GO_ON) return status;
  client_open(&client, command->name, options);
  client_choose_node(&client);
  const bool is_done = run(&client, options) && client_flush_stdout(&client);
  if (!is_done) client_print_error(&client);
  client_close(&client);
  return is_done ? 0 : 1;
}

/* ---- Errors ---- */

bool client_fail(struct client *client, const char *format, ...) {
  char text[HTTP_CLIENT_TEXT_MAX];
  va_list arguments;
  va_start(arguments, format);
  vsnprintf(text, sizeof text, format, arguments);
  va_end(arguments);
  options_hide_tokens(text);
  char *printable = printable_copy(text);
  snprintf(client->error, sizeof client->error, "%s", printable);
  free(printable);
  return false;
}

bool client_fail_on_file(struct client *client, const char *name, const char *text, int error) {
  struct bytes shown = {0};
  options_show(name, &shown);
  client_fail(client, "%s %s%s%s", bytes_text(&shown), text, error != 0 ? ": " : "",
              error != 0 ? strerror(error) : "");
  bytes_close(&shown);
  return false;
}

const char *client_advice_on_nodes(const struct client *client) {
  return client->search.advice[0] != '\0'
             ? client->search.advice
             : "If other nodes of the cluster are running, try one of them with --node HOST:PORT";
}

bool client_fail_on_response(struct client *client) {
  return client_fail(client, "the server at %s does not respond like a Coracle node; check --node",
                     client->current);
}

void client_print_error(struct client *client) {
  if (client->error[0] != '\0') fprintf(stderr, "coracle %s: %s\n", client->command, client->error);
  client->error[0] = '\0';
}

/* ---- Requests ---- */

void client_begin_change(struct client *client) {
  uint8_t random[sizeof client->change.id / 2];
  randombytes_buf(random, sizeof random);
  client->change = (struct client_change){0};
  sodium_bin2hex(client->change.id, sizeof client->change.id, random, sizeof random);
}

/* Parses a node's address in any form that http_node_read() accepts. */
static bool parse_node_address(const char *text, struct http_url *parsed) {
  char node[HTTP_NODE_MAX];
  struct bytes url = {0};
  if (!http_node_read(text, node)) return false;
  http_node_url(node, "", &url);
  const bool is_parsed = http_url_parse((const char *)url.data, parsed) == 0;
  bytes_close(&url);
  parsed->target = (struct slice){0}; /* the target pointed into `url`, which is now freed */
  return is_parsed;
}

static bool is_same_host_and_port(const char *node, const struct http_url *url) {
  struct http_url parsed;
  return parse_node_address(node, &parsed) && strcasecmp(parsed.authority, url->authority) == 0;
}

/* Returns true if credentials may be sent to the redirect target: a member of the same cluster, or the same
 * host over TLS. A proxy in front of the cluster may redirect elsewhere, such as to a login page. */
static bool may_send_credentials(struct client *client, const struct http_url *next, long timeout_ms) {
  struct http_url previous;
  if (!credentials_exist(&client->credentials) || is_same_host_and_port(client->current, next)) return true;
  if (next->is_encrypted && parse_node_address(client->current, &previous) &&
      strcasecmp(previous.host, next->host) == 0)
    return true;

  struct bytes url = {0};
  struct http_client_reply reply = {0};
  struct cluster_view view = {0};
  const long read_ms = clock_stretch_ms(READ_TIMEOUT_MS);
  http_node_url(client->current, CLUSTER_PATH, &url);
  const struct http_client_call call = {.method = "GET",
                                        .url = (const char *)url.data,
                                        .timeout_ms = timeout_ms < read_ms ? timeout_ms : read_ms};
  credentials_ask(&client->credentials, client->http, &call, &reply);
  const bool has_view = reply.status == 200 && cluster_view_parse(&view, slice_of_bytes(&reply.body)) == 0;
  bool is_member = has_view && is_same_host_and_port(view.leader_url, next);
  for (size_t i = 0; has_view && i < view.members_n; i++)
    is_member = is_member || is_same_host_and_port(view.members[i].http, next);
  cluster_view_close(&view);
  http_client_reply_close(&reply);
  bytes_close(&url);
  return is_member;
}

/* Returns true if a redirect names the requested path, perhaps behind a proxy's prefix. A status page does
 * not, and its 200 would pass for a node's. */
static bool keeps_path(const char *location, const char *path) {
  const size_t location_n = strcspn(location, "?"), path_n = strcspn(path, "?");
  return location_n >= path_n && memcmp(location + location_n - path_n, path, path_n) == 0;
}

/* Sends one request to the address in use, unless its node is too old. */
static void exchange(struct client *client, const struct http_client_call *call) {
  struct http_client_reply *reply = &client->reply;
  if (!versions_check_before(client, call)) return;
  credentials_ask(&client->credentials, client->http, call, reply);
  if (!versions_check_after(client, call)) return;

  if (client->change.id[0] == '\0') return;
  if (client->change.revision == 0) client->change.revision = reply->change_revision;
  if (strcmp(call->method, "GET") != 0 && reply_leaves_doubt(reply)) client->change.is_in_doubt = true;
}

/* A follower that rejects writes names the leader too. Takes that for a redirect, and returns true if so. */
static bool redirect_to_named_leader(struct http_client_reply *reply, const char *path) {
  if (reply->status != 403 || !reply_has_error_code(reply, "not_leader")) return false;
  struct bytes buffer = {0};
  const char *leader = string_of(field_of(reply_json(reply), "leader"), "http", &buffer);
  const bool is_named = leader[0] != '\0';
  if (is_named) snprintf(reply->location, sizeof reply->location, "%s%s", leader, path);
  bytes_close(&buffer);
  return is_named;
}

static bool send_following_redirects(struct client *client, struct http_client_call call) {
  struct http_client_reply *reply = &client->reply;
  const char *path = call.url;
  bool is_final = false;
  struct bytes url = {0};
  replace_absent_default_node(client, call.timeout_ms);
  http_node_url(client->current, call.url, &url);
  for (int redirects = 0; !is_final; redirects++) {
    call.url = (const char *)url.data;
    exchange(client, &call);
    if (has_missed_default_node(client, &call) && client_replace_killed_node(client)) {
      http_node_url(client->current, path, &url);
      continue;
    }

    /* Only 307 and 308 preserve the method and the body (RFC 9110, 15.4). */
    const bool is_redirect = (reply->status == 307 || reply->status == 308) && reply->location[0] != '\0';
    is_final = !is_redirect && !redirect_to_named_leader(reply, path);
    if (is_final) break;
    struct http_url next;
    char node[HTTP_NODE_MAX];
    if (redirects == REDIRECTS_MAX) {
      client_fail(client, "%s redirected the request again after %d redirects", client->current, redirects);
      break;
    }
    if (strlen(reply->location) == sizeof reply->location - 1) { /* a cut URL would name another document */
      client_fail(client, "%s redirected the request to a URL that is too long", client->current);
      break;
    }
    const bool is_relative = reply->location[0] == '/';
    if (!is_relative && http_url_parse(reply->location, &next) != 0) {
      client_fail(client, "%s redirected the request to %s, which is not an http:// or https:// URL",
                  client->current, reply->location);
      break;
    }
    if (!reply_is_problem_of_node(reply) && !keeps_path(reply->location, path)) {
      client_fail(client,
                  "%s redirected the request to %s, which is another page, so the redirect was not followed. "
                  "Check the proxy at that address",
                  client->current, reply->location);
      break;
    }
    if (is_relative) {
      http_node_url(client->current, reply->location, &url);
      continue;
    }
    http_node_of(&next, node);
    if (!http_node_may_lead_to(client->current, node)) {
      char *word = shell_word_copy(node);
      client_fail(
          client,
          "%s redirected the request to %s, which does not use TLS, so the redirect was not followed. Give "
          "the second node a TLS certificate too, or connect to that node directly with --node %s",
          client->current, node, word);
      free(word);
      break;
    }
    if (!may_send_credentials(client, &next, call.timeout_ms)) {
      char *word = shell_word_copy(node);
      client_fail(
          client,
          "%s redirected the request to %s, which is not a member of its cluster, so your credentials were "
          "not sent there. If you trust that address, connect to it directly with --node %s",
          client->current, node, word);
      free(word);
      break;
    }
    memcpy(client->current, node, sizeof client->current);
    url.n = 0;
    bytes_append(&url, reply->location, strlen(reply->location) + 1);
  }
  bytes_close(&url);
  if (!is_final) return false;
  if (reply->status == 0 && is_at_default_node(client) && !reply->says_remedy &&
      client->credentials.fault[0] == '\0')
    return client_fail(client, "%s. %s", reply->error, client_advice_on_nodes(client));
  if (reply->status == 0) return client_fail(client, "%s", reply->error);
  if (reply->status / 100 == 2) return true;

  char *text = reply_error_message(client->current, reply, &client->credentials);
  client_fail(client, "%s", text);
  free(text);
  return false;
}

/* Takes the stamp, and returns true, if the last response is the leader's refusal of an attempt. */
static bool learn_stamp(struct client *client) {
  if (!reply_has_error_code(&client->reply, "stale_attempt")) return false;
  struct bytes buffer = {0};
  const char *stamp = string_of(reply_json(&client->reply), "stamp", &buffer);
  const size_t n = strspn(stamp, "0123456789abcdef"); /* other characters could end the header */
  const bool is_valid = n > 0 && n < sizeof client->attempts.stamp && stamp[n] == '\0';
  if (is_valid) memcpy(client->attempts.stamp, stamp, n + 1);
  bytes_close(&buffer);
  return is_valid;
}

static bool send_next_attempt(struct client *client, struct http_client_call call) {
  static const char prefer[] = "Prefer: ";
  struct client_attempts *attempts = &client->attempts;
  struct bytes headers = {0};
  if (attempts->id == 0) randombytes_buf(&attempts->id, sizeof attempts->id);
  attempts->sent_n++;
  bytes_printf(&headers, "%sattempt=%016" PRIx64 ".%" PRIu64 ".%s", prefer, attempts->id, attempts->sent_n,
               attempts->stamp);
  if (client->change.id[0] != '\0') bytes_printf(&headers, ", change=%s", client->change.id);
  if (client->change.is_undo) bytes_append_string(&headers, ", change-kind=undo");
  /* The caller's preferences join that line, since some proxies keep only one line of each name. */
  const char *given = call.headers != NULL ? call.headers : "";
  if (strncmp(given, prefer, strlen(prefer)) == 0) {
    bytes_printf(&headers, ", %s", given + strlen(prefer));
  } else {
    assert(strstr(given, prefer) == NULL);
    bytes_printf(&headers, "\r\n%s", given);
  }
  call.headers = bytes_text(&headers);
  const bool is_done = send_following_redirects(client, call);
  bytes_close(&headers);
  return is_done;
}

bool client_send(struct client *client, struct http_client_call call) {
  const bool has_key = call.headers != NULL && strstr(call.headers, "Idempotency-Key") != NULL;
  if (strcmp(call.method, "GET") == 0 || has_key) return send_following_redirects(client, call);
  for (int new_stamps = 0; !send_next_attempt(client, call); new_stamps++) {
    if (!learn_stamp(client) || new_stamps == NEW_STAMPS_MAX) return false;
    client->error[0] = '\0';
  }
  return true;
}

bool client_request(struct client *client, const char *method, const char *path, const char *json) {
  const long timeout_ms = clock_stretch_ms(strcmp(method, "GET") == 0 ? READ_TIMEOUT_MS : WRITE_TIMEOUT_MS);
  return client_send(client, (struct http_client_call){
                                 .method = method, .url = path, .json = json, .timeout_ms = timeout_ms});
}

bool client_request_streamed(struct client *client, const char *method, const char *path,
                             const struct http_client_stream *stream) {
  const struct http_client_call call = {
      .method = method, .url = path, .timeout_ms = clock_stretch_ms(WRITE_TIMEOUT_MS), .stream = stream};
  return client_send(client, call);
}

static bool rewind_empty_body(void *context) {
  (void)context;
  return true;
}

static ssize_t read_empty_body(void *context, void *to, size_t n) {
  (void)context, (void)to, (void)n;
  return 0;
}

void client_fetch_stamp(struct client *client, const char *path, const char *content_type) {
  const struct http_client_stream empty = {
      .type = content_type, .rewind = rewind_empty_body, .read = read_empty_body};
  const struct http_client_call call = {
      .method = "POST", .url = path, .timeout_ms = clock_stretch_ms(READ_TIMEOUT_MS), .stream = &empty};
  memcpy(client->attempts.stamp, "0", sizeof "0");
  if (!send_next_attempt(client, call)) learn_stamp(client);
  client->error[0] = '\0';
}

bool client_request_cluster_view(struct client *client, const char *method, const char *path,
                                 const char *json, struct cluster_view *view) {
  *view = (struct cluster_view){0};
  if (!client_request(client, method, path, json)) return false;
  return cluster_view_parse(view, slice_of_bytes(&client->reply.body)) == 0 ||
         client_fail_on_response(client);
}

static bool find_leader(struct client *client, struct cluster_view *view) {
  struct cluster_view leader_view;
  char leader[HTTP_NODE_MAX], previous[HTTP_NODE_MAX];
  bool has_view = client_request_cluster_view(client, "GET", CLUSTER_PATH, NULL, view);
  if (!has_view && strcmp(client->current, client->node) != 0) {
    memcpy(client->current, client->node, sizeof client->current);
    has_view = client_request_cluster_view(client, "GET", CLUSTER_PATH, NULL, view);
  }
  if (!has_view) return false;
  if (cluster_view_is_leaders(view) || !http_node_read(view->leader_url, leader)) return true;
  if (strcmp(leader, client->unreachable) == 0 || !http_node_may_lead_to(client->current, leader))
    return true;

  memcpy(previous, client->current, sizeof previous);
  memcpy(client->current, leader, sizeof client->current);
  /* Compare the cluster id and the node id, because the leader's address may lead to a different cluster from
   * here. For example, 127.0.0.1 means another host when the user connects through a tunnel. */
  if (client_request_cluster_view(client, "GET", CLUSTER_PATH, NULL, &leader_view) &&
      strcmp(view->cluster_id, leader_view.cluster_id) == 0 && strcmp(view->leader, leader_view.self) == 0) {
    cluster_view_close(view);
    *view = leader_view;
    return true;
  }
  cluster_view_close(&leader_view);
  memcpy(client->unreachable, leader, sizeof client->unreachable);
  memcpy(client->current, previous, sizeof previous);
  return true;
}

bool client_find_leader(struct client *client, struct cluster_view *view) {
  struct cluster_view unused = {0};
  const bool is_found = find_leader(client, view != NULL ? view : &unused);
  cluster_view_close(&unused);
  return is_found;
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
  client_fail(client, "the cluster has no member %s; its members are %s", name, bytes_text(&names));
  bytes_close(&names);
  return NULL;
}

uint64_t reply_etag_revision(const struct http_client_reply *reply) {
  const char *digits = reply->etag + strspn(reply->etag, "W/\""); /* a proxy may have made the ETag weak */
  uint64_t revision;
  return slice_to_u64((struct slice){digits, strcspn(digits, "\"")}, &revision) ? revision : 0;
}

/* ---- The terminal ---- */

bool client_confirm(struct client *client, const char *warning) {
  if (!isatty(STDIN_FILENO) || !isatty(STDERR_FILENO)) return true;
  fputs(warning, stderr);
  if (question_confirm("Continue?", QUESTION_DEFAULT_NO)) return true;
  return client_fail(client, "nothing was changed");
}

void client_print(const struct bytes *text) {
  if (text->n == 0) return;
  fwrite(text->data, 1, text->n, stdout);
  fflush(stdout);
}

/* Appends a string of valid JSON, in which all characters beyond ASCII become escapes. */
static void append_in_ascii(struct slice string, struct bytes *out) {
  enum { PLANE_SIZE = 0x10000, HIGH_SURROGATE = 0xD800, LOW_SURROGATE = 0xDC00, SURROGATES_N = 0x400 };
  for (size_t at = 0, n; at < string.n; at += n) {
    bool is_valid;
    n = utf8_take(string.at + at, string.n - at, &is_valid);
    assert(is_valid);

    const uint32_t character = utf8_code_point(string.at + at, n);
    if (n == 1)
      bytes_append(out, string.at + at, 1);
    else if (character < PLANE_SIZE)
      bytes_printf(out, "\\u%04" PRIX32, character);
    else
      bytes_printf(out, "\\u%04" PRIX32 "\\u%04" PRIX32,
                   HIGH_SURROGATE + (character - PLANE_SIZE) / SURROGATES_N,
                   LOW_SURROGATE + (character - PLANE_SIZE) % SURROGATES_N);
  }
}

static void append_without_white_space(const char *at, const char *end, struct bytes *out) {
  for (; at < end; at++)
    if (strchr(" \t\r\n", *at) == NULL) bytes_append(out, at, 1);
}

void client_print_json(struct slice body) {
  struct bytes line = {0};
  struct slice rest = json_or_null(body), string;
  const char *copied = rest.at, *end = rest.at + rest.n;
  bool is_name;
  while (json_next_string(&rest, &string, &is_name)) {
    append_without_white_space(copied, string.at, &line);
    append_in_ascii(string, &line);
    copied = string.at + string.n;
  }
  append_without_white_space(copied, end, &line);

  puts(bytes_text(&line));
  bytes_close(&line);
}

bool client_flush_stdout(struct client *client) {
  if (fflush(stdout) == 0 && !ferror(stdout)) return true;
  return client_fail(client, "cannot write to standard output: %s", strerror(errno));
}

/* The shared part of the commands that ask a running cluster: their options, the way to the leader, and the
 * message when a request is refused.
 *
 *     struct client client;
 *     client_open(&client, "members", &options.client);
 *     if (client_look(&client, &view)) ...        or: client_ask(&client, "PUT", path, json)
 *     else status = client_refused(&client);
 *     client_close(&client);
 *
 * The first question goes to the node that the user names. Later ones go to the leader, once it is known and
 * can be reached from here. */
#ifndef CORACLE_CLIENT_CLIENT_H
#define CORACLE_CLIENT_CLIENT_H

#include "cli/options.h"
#include "client/cluster_view.h"
#include "client/credentials.h"
#include "client/transport.h"

enum client_output { CLIENT_TEXT, CLIENT_JSON };

/* The options on the way to the cluster, as the member `client` of each command's struct of options. */
struct client_options {
  const char *node;             /* as it was typed */
  const char *ca, *secret_file; /* NULL: not given */
};

/* Rows for the option tables of these commands; `type` is the command's struct of options. */
#define CLIENT_OPTIONS(type)                                                                                 \
  {                                                                                                          \
      .name = "node",                                                                                        \
      .kind = OPTION_TEXT,                                                                                   \
      .offset = offsetof(type, client.node),                                                                 \
      .value = "HOST:PORT",                                                                                  \
      .initial = "127.0.0.1:8001",                                                                           \
      .min = 1,                                                                                              \
      .max = HTTP_NODE_MAX - 1,                                                                              \
      .allowed = "a name or an IP address, and a port, such as 127.0.0.1:8001, [::1]:8001 or "               \
                 "https://a.example:8001",                                                                   \
      .refuse = client_refuse_node,                                                                          \
      .help = "The HTTP address of any node of the cluster. With https:// in front the command speaks TLS.", \
  },                                                                                                         \
      CLIENT_OPTION_CA(type, client.ca), {                                                                   \
    .name = "secret-file", .kind = OPTION_TEXT, .offset = offsetof(type, client.secret_file),                \
    .value = "PATH", .initial_help = "/etc/coracle/secret, or the user's own", .min = 1, .max = 4000,        \
    .help = "The file with the cluster's secret, by which a command on a node's host may do everything. "    \
            "CORACLE_TOKEN and CORACLE_TOKEN_FILE come before it: a token, or the file that has one.",       \
  }
#define CLIENT_OPTION_CA(type, member)                                                                       \
  {                                                                                                          \
    .name = "ca", .kind = OPTION_TEXT, .offset = offsetof(type, member), .value = "FILE",                    \
    .initial_help = TRANSPORT_CA ", or those that the system trusts", .min = 1, .max = 4000,                 \
    .help = "The authorities that the certificates of nodes are from, in PEM.",                              \
  }
#define CLIENT_OPTION_OUTPUT(type)                                                                           \
  {                                                                                                          \
    .name = "output", .kind = OPTION_CHOICE, .offset = offsetof(type, output), .choices = "text|json",       \
    .initial = "text", .help = "For people, or the node's answer as one JSON object.",                       \
  }

/* For CLIENT_OPTIONS. */
const char *client_refuse_node(const void *field);

struct client {
  const char *command;           /* "members" */
  char node[HTTP_NODE_MAX];      /* the node that the user named */
  char at[HTTP_NODE_MAX];        /* the node that is asked now */
  char unreached[HTTP_NODE_MAX]; /* a leader that could not be reached from here; or empty */
  struct credentials credentials;
  struct http_client *http; /* owned */
  struct http_client_reply reply;
  struct bytes why; /* the last refusal, a sentence */

  /* For the next requests, if their bodies do not fit into memory; not owned; NULL: they do. */
  const struct http_client_stream *stream;
};

/* The texts of the options must live as long as the client. */
void client_open(struct client *, const char *command, const struct client_options *);
void client_close(struct client *);

/* Sends a request, without a body when `json` is NULL, and follows redirects within the cluster. True after a
 * status of 2xx; client->reply has the answer. Otherwise client->why has the reason. */
bool client_ask(struct client *, const char *method, const char *path, const char *json);

/* The same, for requests that are answered with the cluster. The view is to be closed either way. */
bool client_ask_view(struct client *, const char *method, const char *path, const char *json,
                     struct cluster_view *);

/* Fetches the leader's view of the cluster, or another node's when the leader cannot be reached. False when
 * no node answers: client->why has the reason. The view is to be closed either way. */
bool client_look(struct client *, struct cluster_view *);

/* Finds a member by its name or id. NULL: client->why says so, and names the members. */
const struct cluster_member *client_find_member(struct client *, const struct cluster_view *,
                                                const char *name);

/* Prints what the command would do, and asks whether to go on. Without a terminal nobody can be asked, and
 * the command does as it is told. */
bool client_may_go_on(const struct client *, const struct bytes *text);

/* Whether the reply has problem details with that code, such as "not_found". */
bool client_has_code(const struct http_client_reply *, const char *code);
/* Returns why the node at that address refuses: the sentence for people in its problem details (RFC 9457), or
 * how to get the right. The caller's to free. */
char *client_problem(const char *node, const struct http_client_reply *, const struct credentials *);

/* Sets client->why, fit for a terminal. Returns false. */
__attribute__((format(printf, 2, 3))) bool client_refuse(struct client *, const char *format, ...);
/* Prints client->why. Returns the exit status. */
int client_refused(const struct client *);

/* Prints to standard output at once: a reader may need the text while the command waits. */
void client_print(const struct bytes *text);
/* Prints an answer as one line of ASCII, which does no harm to a terminal. */
void client_print_json(struct slice body);
/* Returns the exit status of a command that did its work: 1 when its output could not be written. */
int client_finish(const struct client *);

#endif

/* Shared code for the subcommands that talk to a running cluster: common options, finding the leader,
 * following redirects, and reporting an error.
 *
 *     static bool run(struct client *client, const void *options) {
 *       return client_request(client, "PUT", path, json);
 *     }
 *     return client_run_subcommand(&command, argc, argv, &options, run);
 *
 * The first request goes to the node that the user names. Later requests go to the leader, once it is known
 * and reachable from this host. A function that returns false has left a message in client->error. */
#ifndef CORACLE_CLIENT_CLIENT_H
#define CORACLE_CLIENT_CLIENT_H

#include "client/cluster_view.h"
#include "client/credentials.h"
#include "client/default_node.h"
#include "client/problem.h"
#include "client/transport.h"
#include "client/versions.h"
#include "terminal/options.h"

enum { CLIENT_NODES_MAX = 16 }; /* addresses in --node */

enum client_output { CLIENT_TEXT, CLIENT_JSON };

/* The options of all subcommands that talk to a cluster. Each embeds this struct as the field `client`. */
struct client_options {
  const char *node;             /* the value of --node, as the user typed it; NULL: it was not given */
  const char *ca, *secret_file; /* file paths; NULL if the option was not given */
  enum client_output output;
};

/* The option table rows for struct client_options; `type` is the subcommand's struct of options. */
#define CLIENT_OPTIONS(type) CLIENT_CONNECTION_OPTIONS(type), CLIENT_OPTION_OUTPUT(type, client.output)
#define CLIENT_CONNECTION_OPTIONS(type)                                                                      \
  {                                                                                                          \
      TEXT_OPTION("node", "HOST:PORT", offsetof(type, client.node)),                                         \
      .initial_help = DEFAULT_NODE ", or else a node of its cluster on the ports 8002 to 8009",              \
      .max = CLIENT_NODES_MAX * HTTP_NODE_MAX - 1,                                                           \
      .allowed = "a name or an IP address, and a port, such as 127.0.0.1:8001, [::1]:8001 or "               \
                 "https://a.example:8001",                                                                   \
      .last_counts = true,                                                                                   \
      .refuse = client_validate_node_option,                                                                 \
      .help = "The HTTP address of any node of the cluster. Prefix it with https:// to use TLS. "            \
              "Several addresses, separated by commas, are tried in turn.",                                  \
  },                                                                                                         \
      CLIENT_OPTION_CA(type, client.ca), {                                                                   \
    PATH_OPTION("secret-file", "PATH", offsetof(type, client.secret_file)),                                  \
        .initial_help = "/etc/coracle/secret, or ~/.config/coracle/secret",                                  \
        .help = "The file with the cluster secret, which authenticates this command with full access. "      \
                "The secret is not used if the environment variable CORACLE_TOKEN or CORACLE_TOKEN_FILE "    \
                "gives a token.",                                                                            \
  }
#define CLIENT_OPTION_CA(type, member)                                                                       \
  {                                                                                                          \
    PATH_OPTION("ca", "FILE", offsetof(type, member)),                                                       \
        .initial_help = TRANSPORT_CA ", or the system's trusted certificates",                               \
        .help = "The CA certificates, in PEM, with which the nodes' certificates are verified.",             \
  }
#define CLIENT_OPTION_OUTPUT(type, member)                                                                   \
  {                                                                                                          \
    CHOICE_OPTION("output", offsetof(type, member)),                                                         \
        .choices = "text|json", .initial = "text",                                                           \
        .help = "The output format: text for people, or one JSON object for programs.",                      \
  }

/* Returns NULL if the value of --node is valid, or else an error message. */
const char *client_validate_node_option(const void *field);

/* The writes without an idempotency key are numbered as attempts of one id (api/attempts.h). So each of them
 * ends all earlier ones, and copies of a client must not send such writes at the same time. */
struct client_attempts {
  uint64_t id; /* random; 0 before the first attempt */
  uint64_t sent_n;
  char stamp[65]; /* from the leader's last refusal */
};

/* The requests of one command are one change in the history, which one `coracle undo` takes back. */
struct client_change {
  char id[33];       /* for Prefer: change=ID; empty before client_begin_change() */
  bool is_undo;      /* its declarations are an undo's */
  uint64_t revision; /* the first that a response has named in Coracle-Change, or 0 */
  bool is_in_doubt;  /* the response to one of its writes was lost */
};

struct client {
  const char *command; /* the subcommand's name, which prefixes error messages */
  const struct client_options *options;
  char nodes[CLIENT_NODES_MAX + 1][HTTP_NODE_MAX]; /* the addresses of --node, or of client_use_members() */
  size_t nodes_n, node_at;
  char node[HTTP_NODE_MAX];        /* nodes[node_at], the one in use */
  char current[HTTP_NODE_MAX];     /* the address that the next request goes to */
  char unreachable[HTTP_NODE_MAX]; /* the address of a leader that this host could not reach, or empty */
  bool has_met_default_node;       /* without --node: it has responded, or may have acted on a request */
  struct default_node_search search;
  struct credentials credentials;
  struct client_attempts attempts;
  struct client_change change;
  struct version_check versions;
  struct http_client *http;         /* owned */
  struct http_client_reply reply;   /* the response to the last request */
  char error[HTTP_CLIENT_TEXT_MAX]; /* the last error message, in printable ASCII */
};

/* Parses the command line into `options`, which must begin with a struct client_options, and calls `run` with
 * an open client. Prints client->error if `run` fails. Returns the exit status. */
int client_run_subcommand(const struct option_command *, int argc, char **argv, void *options,
                          bool (*run)(struct client *, const void *options));

/* Initialises the client. The options must outlive it. */
void client_open(struct client *, const char *command, const struct client_options *);
void client_close(struct client *);

/* ---- Requests ---- */

/* Gives one new change id to all later writes, except those with an idempotency key, whose callers write the
 * header Prefer themselves. */
void client_begin_change(struct client *);

/* Sends a request, without a body if `json` is NULL, and follows redirects within the cluster. Returns true
 * for a 2xx status. The response is in client->reply. */
bool client_request(struct client *, const char *method, const char *path, const char *json);
/* Like client_request(), but streams the bodies, which may be too large for memory. The stream must be able
 * to rewind, since a write is sent again if the leader has a new stamp. */
bool client_request_streamed(struct client *, const char *method, const char *path,
                             const struct http_client_stream *);
/* Posts an empty body without a stamp, and takes the stamp from the leader's refusal. A large body then need
 * not be sent twice. A failure only costs that saving. */
void client_fetch_stamp(struct client *, const char *path, const char *content_type);
/* Like client_request(), but parses the response into *view. The caller closes it, even after an error. */
bool client_request_cluster_view(struct client *, const char *method, const char *path, const char *json,
                                 struct cluster_view *);

/* Sends one request as client_request() does, with the caller's headers and timeout. `call.url` is a path.
 * If a write has no idempotency key, Prefer must be the first of those headers. */
bool client_send(struct client *, struct http_client_call call);

/* Replaces the addresses of --node by the one in use, followed by those of up to 16 members. */
void client_use_members(struct client *, const struct cluster_view *);
/* Directs later requests to the next address. */
void client_next_node(struct client *);

enum node_attempt { NODE_DONE, NODE_FAILED, NODE_UNAVAILABLE };

/* Calls `attempt` at the address in use, and at each other one while the result is NODE_UNAVAILABLE. No
 * address is tried twice. Returns the last result; the client stays at that address. */
enum node_attempt client_try_each_node(struct client *,
                                       enum node_attempt (*attempt)(struct client *, void *context),
                                       void *context);
/* Reads a path for a warning or a hint, at the first address that responds. Returns true for a 2xx status. It
 * leaves client->error as it is, and no redirect affects later requests. */
bool client_ask_briefly(struct client *, const char *path, long timeout_ms);

/* Directs later requests to the first address of --node that responds. A single address is not tested.
 * Without --node, this searches for a node if the default one is absent, as each request does too. */
void client_choose_node(struct client *);
/* A killed node's port accepts connections until the kernel has freed its memory, and then resets them. So
 * call this if a first request that bypasses client_send() gets no response. Returns true if the default node
 * is gone now, and client->node is another node of its cluster. */
bool client_replace_killed_node(struct client *);
/* A command that has begun at the default node stays there, since another port may have another cluster. This
 * notes the cluster's id, so that a long command can continue at its other nodes. A failure costs only that.
 */
void client_note_cluster(struct client *);
/* Appends the value of --node for a command that is printed for the user. Without the option, it names the
 * nodes on this host, so that the command survives the loss of one. `view` is this cluster's, or NULL. */
void client_append_node_option(const struct client *, const struct cluster_view *view, struct bytes *out);

/* Directs later requests to the leader if it is reachable, and fetches the cluster's status from the node in
 * use. Fails only if no node responds. The caller closes *view (which may be NULL), even after an error. */
bool client_find_leader(struct client *, struct cluster_view *);

/* Finds a member by name or id. If there is none, it returns NULL and client->error lists the members. */
const struct cluster_member *client_find_member(struct client *, const struct cluster_view *,
                                                const char *name);

/* Returns the revision in the response's ETag, or 0. */
uint64_t reply_etag_revision(const struct http_client_reply *);

/* ---- Errors ---- */

/* Formats a message into client->error, removing access tokens and control characters. Returns false. */
__attribute__((format(printf, 2, 3))) bool client_fail(struct client *, const char *format, ...);
/* Like client_fail(), with the message "NAME TEXT: strerror(error)". An `error` of 0 is left out. */
bool client_fail_on_file(struct client *, const char *name, const char *text, int error);
/* Like client_fail(), for a response that no node would give. */
bool client_fail_on_response(struct client *);
/* Returns a sentence, without its period, for a user whose node does not respond. It names --node. */
const char *client_advice_on_nodes(const struct client *);
/* Prints client->error, if there is one, to standard error and clears it. */
void client_print_error(struct client *);

/* ---- The terminal ---- */

/* Prints a warning and asks the user whether to continue. Without a terminal it continues without asking. */
bool client_confirm(struct client *, const char *warning);
/* Prints to standard output and flushes, so that progress shows through a pipe while the command waits. */
void client_print(const struct bytes *text);
/* Prints valid JSON as one line of ASCII, which is safe on a terminal. Numbers stay as they are written. */
void client_print_json(struct slice body);
/* Flushes standard output. Fails if any earlier output could not be written. */
bool client_flush_stdout(struct client *);

#endif

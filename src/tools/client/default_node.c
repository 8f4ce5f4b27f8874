#include "client/default_node.h"

#include "client/client.h"
#include "terminal/clock.h"

#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

enum {
  CONNECT_MS = 100, /* the kernel refuses a connection over the loopback at once */
  SEARCH_MS = 1000, /* a node answers this request by itself, even during an election */
  TURN_MS = 1,
};

bool default_node_is_absent(void) {
  const struct sockaddr_in address = {
      .sin_family = AF_INET, .sin_port = htons(DEFAULT_NODE_PORT), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
  const int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd < 0) return false;
  int error = connect(fd, (const struct sockaddr *)&address, sizeof address) == 0 ? 0 : errno;
  if (error == EINPROGRESS && poll(&(struct pollfd){.fd = fd, .events = POLLOUT}, 1, CONNECT_MS) == 1)
    getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &(socklen_t){sizeof error});
  close(fd);
  return error == ECONNREFUSED;
}

static void write_other_address(size_t index, char address[HTTP_NODE_MAX]) {
  snprintf(address, HTTP_NODE_MAX, "127.0.0.1:%zu", DEFAULT_NODE_PORT + 1 + index);
}

static const struct cluster_member *find_member_at(const struct cluster_view *view, const char *address) {
  static const char tls[] = "https://";
  for (size_t i = 0; i < view->members_n; i++) {
    const char *http = view->members[i].http;
    if (strncmp(http, tls, strlen(tls)) == 0) http += strlen(tls);
    if (strcmp(http, address) == 0) return &view->members[i];
  }
  return NULL;
}

void default_node_append_others(const struct cluster_view *view, struct bytes *out) {
  if (find_member_at(view, DEFAULT_NODE) == NULL) return;
  for (size_t i = 0; i < DEFAULT_NODE_OTHERS_N; i++) {
    char address[HTTP_NODE_MAX];
    write_other_address(i, address);
    if (find_member_at(view, address) != NULL) bytes_printf(out, ",%s", address);
  }
}

/* ---- The search ---- */

struct other_port {
  char address[HTTP_NODE_MAX];
  struct http_client_reply reply;
  struct cluster_view view; /* empty unless a node has shown it */
  bool is_candidate;        /* its node's cluster has a member at the default address */
};

/* Asks all ports at once, so that silent ones cost the timeout only once. */
static void ask_ports(const struct default_node_search *search, long timeout_ms, struct other_port *ports) {
  struct {
    struct http_client *http; /* NULL once the reply is complete */
    struct http_client_call call;
    struct bytes url;
  } requests[DEFAULT_NODE_OTHERS_N] = {0};
  size_t open_n = 0;
  for (size_t i = 0; i < DEFAULT_NODE_OTHERS_N; i++) {
    write_other_address(i, ports[i].address);
    if (search->is_stranger[i]) continue;
    http_node_url(ports[i].address, "/v1/cluster", &requests[i].url);
    requests[i].call = (struct http_client_call){
        .method = "GET", .url = (const char *)requests[i].url.data, .timeout_ms = timeout_ms};
    requests[i].http = http_client_new(NULL);
    http_client_start(requests[i].http, &requests[i].call, &ports[i].reply);
    open_n++;
  }
  for (size_t i = 0; open_n > 0; i = (i + 1) % DEFAULT_NODE_OTHERS_N) {
    if (requests[i].http == NULL || !http_client_turn(requests[i].http, NULL, 0, TURN_MS)) continue;
    http_client_free(requests[i].http);
    requests[i].http = NULL;
    bytes_close(&requests[i].url);
    open_n--;
  }
}

/* Returns false if another program than a node has answered. */
static bool read_reply(struct other_port *port) {
  if (port->reply.status == 0) return true;
  if (port->reply.status != 200) return reply_is_problem_of_node(&port->reply);
  if (cluster_view_parse(&port->view, slice_of_bytes(&port->reply.body)) != 0) return false;
  /* A tunnel may lead to a node of another host, whose 127.0.0.1 is not ours. That node has another port. */
  const struct cluster_member *member = find_member_at(&port->view, port->address);
  port->is_candidate = member != NULL && strcmp(member->id, port->view.self) == 0 &&
                       find_member_at(&port->view, DEFAULT_NODE) != NULL;
  return true;
}

/* Returns the view of the one cluster that may be used. Otherwise it returns NULL, and writes the advice. */
static const struct cluster_view *choose_cluster(struct default_node_search *search,
                                                 const struct other_port *ports) {
  const struct other_port *const end = ports + DEFAULT_NODE_OTHERS_N, *chosen = NULL;
  for (const struct other_port *port = ports; port < end; port++) {
    if (!port->is_candidate) continue;
    if (search->cluster_id[0] != '\0') {
      if (strcmp(port->view.cluster_id, search->cluster_id) == 0) return &port->view;
    } else if (chosen == NULL) {
      chosen = port;
    } else if (strcmp(port->view.cluster_id, chosen->view.cluster_id) != 0) {
      snprintf(search->advice, sizeof search->advice,
               "The nodes at %.20s and %.20s belong to two clusters that both have a member there, so choose "
               "one with --node HOST:PORT",
               chosen->address, port->address);
      return NULL;
    }
  }
  /* A node that hides its members may belong to a second such cluster. */
  for (const struct other_port *port = ports; port < end; port++) {
    if (port->reply.status == 200 || !reply_is_problem_of_node(&port->reply)) continue;
    if (chosen != NULL && find_member_at(&chosen->view, port->address) != NULL) continue;
    snprintf(search->advice, sizeof search->advice,
             "The node at %.20s does not show its members, and an unknown node gets no credentials. If you "
             "mean it, pass --node %.20s",
             port->address, port->address);
    return NULL;
  }
  if (chosen != NULL) return &chosen->view;
  snprintf(search->advice, sizeof search->advice,
           "Start a node with 'coracle serve', or name a running one with --node HOST:PORT");
  return NULL;
}

size_t default_node_search(struct default_node_search *search, long timeout_ms,
                           char nodes[DEFAULT_NODE_OTHERS_N][HTTP_NODE_MAX]) {
  struct other_port ports[DEFAULT_NODE_OTHERS_N] = {0};
  const long search_ms = clock_stretch_ms(SEARCH_MS);
  ask_ports(search, timeout_ms < search_ms ? timeout_ms : search_ms, ports);
  for (size_t i = 0; i < DEFAULT_NODE_OTHERS_N; i++)
    if (!read_reply(&ports[i])) search->is_stranger[i] = true;

  search->advice[0] = '\0';
  const struct cluster_view *cluster = choose_cluster(search, ports);
  size_t nodes_n = 0;
  for (size_t i = 0; cluster != NULL && i < DEFAULT_NODE_OTHERS_N; i++)
    if (ports[i].is_candidate && strcmp(ports[i].view.cluster_id, cluster->cluster_id) == 0)
      memcpy(nodes[nodes_n++], ports[i].address, HTTP_NODE_MAX);

  for (size_t i = 0; i < DEFAULT_NODE_OTHERS_N; i++) {
    cluster_view_close(&ports[i].view);
    http_client_reply_close(&ports[i].reply);
  }
  return nodes_n;
}

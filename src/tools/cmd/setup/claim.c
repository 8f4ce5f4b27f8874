/* Keeps several hosts from creating a cluster each, also when they all get the same command at once.
 *
 * A host first makes a claim: it answers on its HTTP port, as its node will. Only then does it ask the other
 * hosts. So of two hosts at least one sees the other. If both are undecided, the earlier one in the list
 * continues. */
#include "cmd/setup/setup.h"

#include "base/memory.h"
#include "terminal/clock.h"

#include <ifaddrs.h>
#include <netinet/in.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define PROBE_PATH "/livez"

enum {
  LISTENERS_MAX = 64,
  REQUEST_BYTES = 4096,
  STATUS_DECIDED = 200,   /* as a node answers */
  STATUS_UNDECIDED = 202, /* the host is still asking the others */
  STATUS_UNAVAILABLE = 503,
  /* A claim ends before its node can bind the port. So later hosts of the list ask for this long. */
  WATCH_MS = 2000,
};

struct claim {
  struct pollfd listeners[LISTENERS_MAX];
  size_t listeners_n;
  pthread_t thread;
  bool has_thread;
  atomic_bool is_decided, is_ending;
};

/* A client must not take the response for that of a node which has stored its write. */
static int status_for(const struct claim *claim, const char *request) {
  if (strncmp(request, "GET " PROBE_PATH " ", strlen("GET " PROBE_PATH " ")) != 0) return STATUS_UNAVAILABLE;
  return claim->is_decided ? STATUS_DECIDED : STATUS_UNDECIDED;
}

static void answer(const struct claim *claim, int listener) {
  char text[REQUEST_BYTES] = "";
  struct pollfd client = {.fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC), .events = POLLIN};
  if (client.fd < 0) return;
  if (poll(&client, 1, SETUP_PROBE_MS) == 1 && recv(client.fd, text, sizeof text - 1, 0) > 0) {
    const int status = status_for(claim, text);
    const int n = snprintf(text, sizeof text,
                           "HTTP/1.1 %d Setup\r\nContent-Length: 0\r\nConnection: close\r\n\r\n", status);
    send(client.fd, text, (size_t)n, MSG_NOSIGNAL);
  }
  close(client.fd);
}

static void *answer_all(void *argument) {
  struct claim *claim = argument;
  while (!claim->is_ending) {
    if (poll(claim->listeners, claim->listeners_n, SETUP_POLL_MS) <= 0) continue;
    for (size_t i = 0; i < claim->listeners_n; i++)
      if (claim->listeners[i].revents != 0) answer(claim, claim->listeners[i].fd);
  }
  return NULL;
}

/* An address may be taken by this host's node, which then answers in place of the claim. */
static void listen_at(struct claim *claim, struct address address) {
  const int yes = 1;
  struct sockaddr_storage sockaddr;
  address.port = (uint16_t)strtoul(&HTTP_PORT[1], NULL, 10);
  const socklen_t n = sockaddr_from_address(&address, &sockaddr);
  const int fd = socket(sockaddr.ss_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  if (fd < 0) return;
  setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
  if (bind(fd, (const struct sockaddr *)&sockaddr, n) == 0 && listen(fd, CLIENT_NODES_MAX) == 0)
    claim->listeners[claim->listeners_n++] = (struct pollfd){.fd = fd, .events = POLLIN};
  else
    close(fd);
}

/* Loopback stays free for the package's node, and for the one that creates the cluster. */
static struct claim *claim_open(void) {
  struct claim *claim = memory_zalloc(sizeof *claim);
  struct ifaddrs *interfaces = NULL;
  if (getifaddrs(&interfaces) != 0) return claim;
  for (const struct ifaddrs *at = interfaces; at != NULL && claim->listeners_n < LISTENERS_MAX;
       at = at->ifa_next) {
    if (at->ifa_addr == NULL) continue;
    const struct address address = sockaddr_to_address(at->ifa_addr);
    if (address.family != ADDRESS_NONE && !address_is_loopback(&address)) listen_at(claim, address);
  }
  freeifaddrs(interfaces);
  claim->has_thread = pthread_create(&claim->thread, NULL, answer_all, claim) == 0;
  return claim;
}

void claim_end(struct setup *setup) {
  struct claim *claim = setup->claim;
  if (claim == NULL) return;
  claim->is_ending = true;
  if (claim->has_thread) pthread_join(claim->thread, NULL);
  for (size_t i = 0; i < claim->listeners_n; i++) close(claim->listeners[i].fd);
  free(claim);
  setup->claim = NULL;
}

/* Returns the status of the host's node or claim, or 0. A newly installed node listens only on loopback, so
 * it does not count. */
static int ask_status(const char *host) {
  char node[HTTP_NODE_MAX];
  snprintf(node, sizeof node, "%s" HTTP_PORT, host);
  const struct client_options options = {.node = node};
  const struct http_client_call call = {
      .method = "GET", .url = PROBE_PATH, .timeout_ms = clock_stretch_ms(SETUP_PROBE_MS)};
  struct client client;
  client_open(&client, "setup", &options);
  const int status = client_send(&client, call) ? client.reply.status : 0;
  client_close(&client);
  return status;
}

bool claim_creation(struct setup *setup) {
  const bool is_real = !setup->options.dry_run, is_first = strcmp(setup->hosts[0], setup->host) == 0;
  const uint64_t begin_ms = clock_now_ms();
  if (is_real) setup->claim = claim_open();
  for (bool waits = true; waits;) {
    const uint64_t waited_ms = clock_now_ms() - begin_ms;
    bool is_earlier = true;
    waits = is_real && !is_first && waited_ms < WATCH_MS;
    for (size_t i = 0; i < setup->hosts_n; i++) {
      const bool is_own = strcmp(setup->hosts[i], setup->host) == 0;
      const int status = is_own ? 0 : ask_status(setup->hosts[i]);
      is_earlier = is_earlier && !is_own;
      if (status == 0) continue;
      if (status != STATUS_UNDECIDED || is_earlier || waited_ms >= setup->options.timeout_ms)
        return setup_fail(
            "%s already runs a node or is creating a cluster, and this command would create a second one. To "
            "join the first, run "
            "'coracle setup --invite' there, and give its output to 'coracle setup --join' here",
            setup->hosts[i]);
      waits = true; /* for that host to give up */
    }
    if (waits) clock_pause_ms(SETUP_POLL_MS);
  }
  if (is_real) setup->claim->is_decided = true;
  return true;
}

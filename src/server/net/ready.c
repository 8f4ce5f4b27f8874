/* Ends the node's start with the URL to open. The line waits until the node serves clients, so that it
 * follows the lines about the election and the members, and the URL works at once. */
#include "net/internal.h"

#include <stdio.h>
#include <unistd.h>

/* Within so many election timeouts a learner gets its vote, or logs why it does not. */
enum { LEARNER_TIMEOUTS = 2 };

/* Docker and Podman each put a file into their containers. */
static bool is_in_container(void) {
  return access("/.dockerenv", F_OK) == 0 || access("/run/.containerenv", F_OK) == 0;
}

void ready_notice_init(struct ready_notice *notice, const struct serve_options *options,
                       const struct address *bound, const struct address *advertised) {
  char host[HOST_TEXT_MAX];
  /* A node on loopback also accepts plain HTTP, and its certificate seldom names 127.0.0.1. */
  const bool is_local = address_is_loopback(bound) && address_is_loopback(advertised);
  *notice = (struct ready_notice){.options = options};
  snprintf(notice->url, sizeof notice->url, "%s://%s",
           (options->tls_cert != NULL || options->tls_authority != NULL) && !is_local ? "https" : "http",
           host_name_format(&options->settings.names, advertised, host));
  if (address_is_wildcard(bound) && is_in_container()) notice->container_port = bound->port;
}

static void log_advice(struct shell *shell) {
  const enum node_readiness readiness = node_readiness(shell->node);
  const struct serve_options *options = shell->ready.options;
  const bool follows = readiness == NODE_READY_VOTER || readiness == NODE_READY_LEARNER;
  if (readiness == NODE_READY_ALONE)
    log_printf(
        &shell->log, NODE_LOG_INFO,
        "this node runs alone, which is enough to try Coracle. To survive the loss of a node, start two "
        "more");
  if (follows && options->storage == SERVE_MEMORY)
    log_printf(&shell->log, NODE_LOG_INFO,
               "this node has joined a cluster, so its writes and deletes reach the other nodes too. For a "
               "separate node for tests, use --temporary instead of --storage=memory");
}

bool ready_notice_is_due(struct shell *shell) {
  struct ready_notice *notice = &shell->ready;
  if (notice->is_given || shell->exiting || !shell->acceptable_inited) return false;
  const struct node_settings *settings = &notice->options->settings;
  const enum node_readiness readiness = node_readiness(shell->node);
  if (readiness != NODE_READY_LEARNER || settings->is_standby) return readiness != NODE_STARTING;
  if (notice->learner_since_ms == 0) notice->learner_since_ms = shell_now_ms();
  return shell_now_ms() - notice->learner_since_ms >= LEARNER_TIMEOUTS * settings->election_timeout_ms;
}

void ready_notice_give(struct shell *shell) {
  struct ready_notice *notice = &shell->ready;
  notice->is_given = true;
  log_advice(shell);
  if (notice->container_port != 0)
    log_printf(&shell->log, NODE_LOG_INFO,
               "ready: open %s/, or the address at which this container's port %u is published", notice->url,
               (unsigned)notice->container_port);
  else
    log_printf(&shell->log, NODE_LOG_INFO, "ready: open %s/", notice->url);
  if (notice->options->settings.is_temporary) dprintf(STDOUT_FILENO, "%s\n", notice->url);
}

/* The HTTP port: binds it, and accepts connections. */
#include "net/internal.h"

#include <assert.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <unistd.h>

enum {
  UNSENT_BYTES = 16 * 1024, /* of an answer, that the system keeps of each client */

  BACKLOG = 4096,        /* connections that wait to be accepted; the system may allow fewer */
  ACCEPT_PAUSE_MS = 100, /* when there are no descriptors or no memory */
  ACCEPT_LOG_MS = 10000, /* between two lines about that */
};

/* Returns a listening socket, or -1 with errno. SO_REUSEADDR lets a restarted node have its port while its
 * former connections are in TIME_WAIT. It also lets two sockets bind one port: only the second listen(2)
 * fails. */
static int listen_on(const struct address *address) {
  struct sockaddr_storage sockaddr;
  const socklen_t n = sockaddr_from_address(address, &sockaddr);
  const int yes = 1, no = 0, unsent_bytes = UNSENT_BYTES;
  const int fd = socket(sockaddr.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd < 0) return -1;
  /* [::] is IPv4's wildcard too, whatever the system's default (net.ipv6.bindv6only) is. */
  if (address->family == ADDRESS_IP6) (void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &no, sizeof no);
  /* Accepted sockets inherit it. Else the system keeps megabytes for each client that reads slowly, and where
   * its memory for TCP is used up, no node gets through to another. */
  (void)setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &unsent_bytes, sizeof unsent_bytes);
  if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes) == 0 &&
      bind(fd, (const struct sockaddr *)&sockaddr, n) == 0 && listen(fd, BACKLOG) == 0)
    return fd;
  const int reason = errno;
  close(fd);
  errno = reason;
  return -1;
}

int listener_bind(const struct address *wanted, struct address *actual, char *why, size_t why_bytes) {
  const bool takes_any = wanted->family == ADDRESS_NONE;
  char text[ADDRESS_TEXT_MAX];
  *actual = *wanted;
  if (takes_any)
    *actual = (struct address){.family = ADDRESS_IP4, .ip = {127, 0, 0, 1}, .port = LISTENER_FREE_PORT_FIRST};
  int fd = listen_on(actual);
  while (fd < 0 && errno == EADDRINUSE && takes_any && actual->port < LISTENER_FREE_PORT_LAST) {
    actual->port++;
    fd = listen_on(actual);
  }

  if (fd < 0 && errno == EADDRINUSE && takes_any) {
    snprintf(why, why_bytes, "every HTTP port of 127.0.0.1 from %d to %d is taken", LISTENER_FREE_PORT_FIRST,
             LISTENER_FREE_PORT_LAST);
  } else if (fd < 0 && errno == EADDRINUSE) {
    snprintf(why, why_bytes, "HTTP address %s is taken by another process", address_format(actual, text));
  } else if (fd < 0) {
    snprintf(why, why_bytes, "cannot listen on HTTP address %s: %s", address_format(actual, text),
             strerror(errno));
  } else {
    struct sockaddr_storage sockaddr;
    socklen_t n = sizeof sockaddr;
    const int error = getsockname(fd, (struct sockaddr *)&sockaddr, &n);
    assert(error == 0);
    (void)error;
    *actual = sockaddr_to_address((const struct sockaddr *)&sockaddr);
  }
  return fd;
}

/* Accepts up to n connections. Returns an error that the next call would meet again, and 0 for an error of
 * one connection, which is gone (accept(2)). After a success in this call it returns 0 in any case, since the
 * node may close other connections at the end of the turn. */
static int accept_some(struct shell *shell, int n) {
  for (int i = 0; i < n; i++) {
    struct sockaddr_storage from = {0};
    socklen_t from_n = sizeof from;
    const int fd = accept4(shell->listener, (struct sockaddr *)&from, &from_n, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd < 0 && (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM))
      return i > 0 ? 0 : errno;
    if (fd < 0 && errno == EAGAIN) return 0;
    if (fd < 0) continue;

    shell->used_ms = shell_now_ms();
    struct node_stream *node_stream = node_accept(shell->node, shell->used_ms);
    shell->stepped = true;
    if (node_stream == NULL) {
      close(fd);
      continue;
    }
    struct address client = sockaddr_to_address((const struct sockaddr *)&from);
    address_unmap4(&client);
    node_stream_set_client(node_stream, &client);
    stream_accepted(shell, node_stream, fd);
  }
  return 0;
}

static void on_accept_again(uv_timer_t *timer);

static void on_acceptable(uv_poll_t *poll, int status, int events) {
  struct shell *shell = poll->data;
  (void)status, (void)events; /* accept4() returns the error */
  const int error = accept_some(shell, NODE_TURN_ACCEPTS_MAX);
  if (error == 0) return;

  /* Connections wait in the kernel, and are accepted when others have ended. */
  uv_poll_stop(&shell->acceptable);
  uv_timer_start(&shell->accept_again, on_accept_again, ACCEPT_PAUSE_MS, 0);
  const uint64_t now_ms = shell_now_ms();
  if (shell->accept_logged_ms != 0 && now_ms < shell->accept_logged_ms + ACCEPT_LOG_MS) return;
  shell->accept_logged_ms = now_ms;
  log_printf(&shell->log, NODE_LOG_WARN, "cannot accept HTTP connections for now: %s", strerror(error));
}

static void on_accept_again(uv_timer_t *timer) {
  struct shell *shell = timer->data;
  uv_poll_start(&shell->acceptable, UV_READABLE, on_acceptable);
}

void listener_accept(struct shell *shell) {
  if (shell->listener < 0 || shell->acceptable_inited) return;
  const int error = uv_poll_init(&shell->loop, &shell->acceptable, shell->listener);
  assert(error == 0);
  (void)error;
  shell->acceptable.data = shell;
  shell->acceptable_inited = true;
  uv_poll_start(&shell->acceptable, UV_READABLE, on_acceptable);
}

void listener_close(struct shell *shell, bool accepts_waiting) {
  if (shell->listener < 0) return;
  if (shell->acceptable_inited) uv_close((uv_handle_t *)&shell->acceptable, NULL);
  uv_timer_stop(&shell->accept_again);
  /* Closing the socket resets connections that still wait to be accepted, so nothing comes in between. */
  if (accepts_waiting && shell->acceptable_inited) (void)accept_some(shell, BACKLOG);
  close(shell->listener);
  shell->listener = -1;
}

/* The two UDP sockets of a node, for votes and heartbeats.
 *
 * The node keeps its own socket for life, and sends everything from it. The election socket only receives,
 * and one process of a host can hold it: the holder may ask to lead. Across hosts there is only the own
 * socket, since each node has an election address of its own. */
#include "net/internal.h"

#include "base/memory.h"

#include <assert.h>
#include <stdlib.h>

/* ---- The own socket ---- */

/* Any host that reaches a socket can flood it with forged datagrams. A heartbeat among them must neither find
 * the socket full, nor wait for many turns. So the system keeps as many as it allows, and a turn takes many
 * of them before it looks at the other sockets. But there is a limit: a
 * flood delays nothing else for long. */
enum {
  KEPT_BYTES_MAX = 4 * 1024 * 1024, /* by the system, which counts at least 768 for each */
  TURN_DATAGRAMS_MAX = 512,         /* a forged one takes two or three microseconds */
  BATCH_DATAGRAMS = 32,
  SLOT_BYTES = 2048, /* a datagram that is longer is cut off, and still too long */
};
_Static_assert(BATCH_DATAGRAMS *SLOT_BYTES <= READ_BUFFER_BYTES, "the read buffer must hold a full batch");

static void keep_many(uv_udp_t *udp) {
  int bytes = KEPT_BYTES_MAX;
  (void)uv_recv_buffer_size((uv_handle_t *)udp, &bytes); /* as many as net.core.rmem_max allows */
}

static void take(struct shell *shell, const struct sockaddr *from, const char *data, size_t n) {
  struct address source = sockaddr_to_address(from);
  if (shell->udp_is_dual) address_unmap4(&source); /* IPv4 over an IPv6 socket */
  if (shell->udp_turn != shell->turns) shell->udp_taken = 0;
  shell->udp_turn = shell->turns;
  shell->udp_taken++;
  resolver_heard(shell, &source);
  shell_step(shell, (struct node_event){
                        .type = NODE_DATAGRAM,
                        .from = source,
                        .data = (const uint8_t *)data,
                        .n = n,
                    });
}

/* libuv would read until the socket reports that it is empty, which takes a second system call for each
 * heartbeat. Without a buffer it only says that the socket is readable. */
static void give_no_buffer(uv_handle_t *handle, size_t suggested, uv_buf_t *buffer) {
  (void)handle;
  (void)suggested;
  *buffer = uv_buf_init(NULL, 0);
}

/* Takes one batch, and further ones as far as this turn may. An error of one datagram is a lost datagram. */
static void on_readable(uv_udp_t *udp, ssize_t status, const uv_buf_t *buffer, const struct sockaddr *none,
                        unsigned flags) {
  struct shell *shell = udp->loop->data;
  struct sockaddr_storage from[BATCH_DATAGRAMS];
  struct iovec slots[BATCH_DATAGRAMS];
  struct mmsghdr messages[BATCH_DATAGRAMS];
  uv_os_fd_t fd;
  int n;
  (void)buffer;
  (void)none;
  (void)flags;
  if (status != UV_ENOBUFS || uv_fileno((const uv_handle_t *)udp, &fd) != 0) return;

  do {
    for (int i = 0; i < BATCH_DATAGRAMS; i++) {
      slots[i] =
          (struct iovec){.iov_base = shell->read_buffer + (size_t)i * SLOT_BYTES, .iov_len = SLOT_BYTES};
      messages[i].msg_hdr = (struct msghdr){
          .msg_name = &from[i], .msg_namelen = sizeof from[i], .msg_iov = &slots[i], .msg_iovlen = 1};
    }
    n = recvmmsg(fd, messages, BATCH_DATAGRAMS, MSG_DONTWAIT, NULL);
    for (int i = 0; i < n; i++)
      take(shell, (const struct sockaddr *)&from[i], slots[i].iov_base, messages[i].msg_len);
  } while (n == BATCH_DATAGRAMS && shell->udp_taken < TURN_DATAGRAMS_MAX);
}

/* Without flags libuv does not set SO_REUSEADDR, with which Linux lets two processes bind one UDP port. It
 * does set it on a socket that sends before it is bound. */
static int bind_exclusively(uv_udp_t *udp, const struct address *address) {
  struct sockaddr_storage sockaddr;
  sockaddr_from_address(address, &sockaddr);
  return uv_udp_bind(udp, (const struct sockaddr *)&sockaddr, 0);
}

/* Makes the own socket one for IPv6 and IPv4, whatever the system's default (net.ipv6.bindv6only) is. False:
 * this host has no IPv6. */
static bool init_dual(struct shell *shell) {
  const int no = 0;
  uv_os_fd_t fd;
  if (uv_udp_init_ex(&shell->loop, &shell->udp, AF_INET6) != 0) return false;
  if (uv_fileno((const uv_handle_t *)&shell->udp, &fd) == 0)
    (void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &no, sizeof no);
  return true;
}

int udp_open(struct shell *shell, const struct address *election, bool election_is_own,
             uint16_t former_port) {
  struct address own = *election;
  int error;
  if (!address_is_name(&own) || !init_dual(shell)) uv_udp_init(&shell->loop, &shell->udp);
  if (!election_is_own) own.port = former_port;
  shell->election = *election;
  if (address_is_name(&own)) {
    /* All addresses of this host, of both kinds if the system has IPv6. */
    const struct address all6 = {.family = ADDRESS_IP6, .port = own.port},
                         all4 = {.family = ADDRESS_IP4, .port = own.port};
    error = bind_exclusively(&shell->udp, &all6);
    shell->udp_is_dual = error == 0;
    if (error != 0 && error != UV_EADDRINUSE) error = bind_exclusively(&shell->udp, &all4);
  } else {
    error = bind_exclusively(&shell->udp, &own);
  }
  if (error != 0 && !election_is_own && former_port != 0) {
    own.port = 0;
    error = bind_exclusively(&shell->udp, &own);
  }
  if (error != 0) return error;
  keep_many(&shell->udp);
  return uv_udp_recv_start(&shell->udp, give_no_buffer, on_readable);
}

struct address udp_address(const struct shell *shell) {
  struct sockaddr_storage sockaddr;
  int n = sizeof sockaddr;
  const int error = uv_udp_getsockname(&shell->udp, (struct sockaddr *)&sockaddr, &n);
  assert(error == 0);
  (void)error;
  return sockaddr_to_address((const struct sockaddr *)&sockaddr);
}

void udp_send(struct shell *shell, const struct address *to, const void *data, size_t n) {
  struct sockaddr_storage sockaddr;
  union {
    const void *given;
    char *wanted;
  } base = {.given = data}; /* uv_buf_t is for reading too, so it has no const */
  uv_buf_t buffer = uv_buf_init(base.wanted, (unsigned)n);
  struct address target = *to;
  if (to->family == ADDRESS_NONE) return;
  if (shell->udp_is_dual && to->family == ADDRESS_IP4) {
    target = (struct address){.family = ADDRESS_IP6, .ip = {[10] = 0xff, [11] = 0xff}, .port = to->port};
    memcpy(target.ip + 12, to->ip, 4);
  }
  sockaddr_from_address(&target, &sockaddr);
  uv_udp_try_send(&shell->udp, &buffer, 1, (const struct sockaddr *)&sockaddr);
}

/* ---- The election socket ---- */

void udp_bind_election(struct shell *shell) {
  char text[ADDRESS_TEXT_MAX], reason[REASON_BYTES];
  int error = 0;
  if (shell->election_socket == NULL) { /* a socket that could not be bound is kept for the next attempt */
    shell->election_socket = memory_zalloc(sizeof *shell->election_socket);
    uv_udp_init(&shell->loop, shell->election_socket);
  }
  if (!shell->election_held) error = bind_exclusively(shell->election_socket, &shell->election);
  if (error == 0) keep_many(shell->election_socket);
  if (error == 0) error = uv_udp_recv_start(shell->election_socket, give_no_buffer, on_readable);
  shell->election_held = error == 0;
  shell->bind_report = error == 0 ? BIND_BOUND : BIND_TAKEN;

  /* An address that another process holds is usual in an election. Any other error is for the user to
   * mend. */
  if (error == 0 || error == UV_EADDRINUSE || shell->bind_error_logged) return;
  shell->bind_error_logged = true;
  log_printf(&shell->log, NODE_LOG_ERROR, "cannot bind election address %s (udp): %s",
             address_format(&shell->election, text), uv_strerror_r(error, reason, sizeof reason));
}

static void on_election_closed(uv_handle_t *handle) {
  free(handle);
}

void udp_release_election(struct shell *shell) {
  if (shell->bind_report == BIND_BOUND) shell->bind_report = BIND_NOTHING;
  shell->election_held = false;
  if (shell->election_socket == NULL) return;
  uv_close((uv_handle_t *)shell->election_socket, on_election_closed); /* closes the descriptor at once */
  shell->election_socket = NULL;
}

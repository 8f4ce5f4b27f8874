#include "client/transport.h"

#include "terminal/clock.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <unistd.h>

enum {
  RECEIVE_BYTES = 64 * 1024, /* at a time */
  SEAL_BYTES = 64 * 1024,    /* likewise: `out` gets no larger, whatever is sent */
  ALERT = 0x15,              /* the first byte of a server that refuses a handshake (RFC 8446, 5.1) */
};

__attribute__((format(printf, 2, 3))) static bool fail(struct transport *transport, const char *format, ...) {
  va_list arguments;
  va_start(arguments, format);
  vsnprintf(transport->why, sizeof transport->why, format, arguments);
  va_end(arguments);
  transport_close(transport);
  return false;
}

/* Sends what is sealed. False: the server takes no more. */
static bool flush(struct transport *transport) {
  struct bytes *out = &transport->out;
  while (transport->out_at < out->n) {
    const ssize_t n =
        send(transport->fd, out->data + transport->out_at, out->n - transport->out_at, MSG_NOSIGNAL);
    if (n < 0 && errno == EINTR) continue;
    if (n < 0 && errno == EAGAIN) return true;
    if (n < 0) break;
    transport->out_at += (size_t)n;
  }
  const bool is_sent = transport->out_at == out->n;
  out->n = transport->out_at = 0;
  return is_sent;
}

void transport_close(struct transport *transport) {
  if (transport->fd < 0) return;
  if (transport->tls != NULL) {
    tls_end(transport->tls, &transport->out);
    (void)flush(transport);
  }
  close(transport->fd);
  tls_connection_free(transport->tls);
  transport->fd = -1;
  transport->tls = NULL;
  transport->out.n = transport->out_at = 0;
}

void transport_free(struct transport *transport) {
  transport_close(transport);
  if (transport->addresses != NULL) freeaddrinfo(transport->addresses);
  tls_authorities_free(transport->authorities);
  bytes_close(&transport->in);
  bytes_close(&transport->out);
}

/* ---- Connecting ---- */

/* Begins to connect to transport->address, or to one behind it. `error` is the last one so far. */
static bool connect_on(struct transport *transport, int error) {
  for (; transport->address != NULL; transport->address = transport->address->ai_next) {
    const struct addrinfo *address = transport->address;
    const int yes = 1;
    const uint64_t now = clock_now_ms(),
                   left = transport->deadline_ms > now ? transport->deadline_ms - now : 0;
    uint64_t addresses_n = 0;
    transport_close(transport);
    /* Only the last of several addresses may answer, so each gets its part of the time. */
    for (const struct addrinfo *a = address; a != NULL; a = a->ai_next) addresses_n++;
    transport->attempt_ms = now + left / addresses_n;
    transport->fd = socket(address->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (transport->fd >= 0) {
      setsockopt(transport->fd, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof yes); /* a little slower without it */
      if (connect(transport->fd, address->ai_addr, address->ai_addrlen) == 0 || errno == EINPROGRESS)
        return true;
    }
    error = errno;
  }
  return fail(transport, "cannot connect to %s: %s", transport->node, strerror(error));
}

bool transport_connect(struct transport *transport, const struct http_url *url, uint64_t *deadline_ms) {
  const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
  transport_close(transport);
  if (transport->addresses != NULL) freeaddrinfo(transport->addresses);
  transport->addresses = transport->address = NULL;
  transport->url = *url;
  transport->is_answered = transport->is_unresolved = transport->says_remedy = false;
  http_node_of(url, transport->node);
  if (url->is_encrypted && transport->authorities == NULL) {
    if (transport->ca == NULL && access(TRANSPORT_CA, R_OK) == 0) transport->ca = TRANSPORT_CA;
    transport->authorities = tls_authorities_new(transport->ca, transport->why);
    transport->says_remedy = transport->authorities == NULL;
    if (transport->says_remedy) return false;
  }

  const uint64_t begin_ms = clock_now_ms();
  const int error = getaddrinfo(url->host, url->port, &hints, &transport->addresses);
  *deadline_ms += clock_now_ms() - begin_ms;
  transport->is_unresolved = error != 0;
  if (error != 0) return fail(transport, "cannot connect to %s: %s", transport->node, gai_strerror(error));
  transport->address = transport->addresses;
  transport->deadline_ms = *deadline_ms;
  return connect_on(transport, 0);
}

enum transport_state transport_continue(struct transport *transport) {
  struct pollfd polled = {.fd = transport->fd, .events = POLLOUT};
  int error = 0;
  socklen_t n = sizeof error;
  if (poll(&polled, 1, 0) <= 0) {
    if (clock_now_ms() < transport->attempt_ms) return TRANSPORT_CONNECTS;
    error = ETIMEDOUT;
  } else if (getsockopt(transport->fd, SOL_SOCKET, SO_ERROR, &error, &n) != 0) {
    error = errno;
  }
  if (error != 0) {
    transport->address = transport->address->ai_next;
    return connect_on(transport, error) ? TRANSPORT_CONNECTS : TRANSPORT_HAS_FAILED;
  }
  if (transport->url.is_encrypted) {
    transport->tls = tls_connect(transport->authorities, transport->url.host);
    tls_receive(transport->tls, "", 0, &transport->in, &transport->out); /* its first words */
    (void)flush(transport);                                              /* an end is seen when reading */
  }
  return TRANSPORT_IS_OPEN;
}

/* ---- Both ways ---- */

ssize_t transport_send(struct transport *transport, struct slice first, struct slice second) {
  if (transport->tls == NULL) {
    struct iovec pieces[] = {{(char *)(uintptr_t)first.at, first.n},
                             {(char *)(uintptr_t)second.at, second.n}};
    const struct msghdr message = {.msg_iov = pieces, .msg_iovlen = 2};
    const ssize_t n = sendmsg(transport->fd, &message, MSG_NOSIGNAL);
    return n < 0 && (errno == EAGAIN || errno == EINTR) ? 0 : n;
  }
  if (!flush(transport)) return -1;
  if (transport_has_unsent(transport) || tls_state(transport->tls) == TLS_SHAKES_HANDS) return 0;
  first.n = smaller_of(first.n, SEAL_BYTES);
  second.n = smaller_of(second.n, SEAL_BYTES - first.n);
  tls_send(transport->tls, first.at, first.n, &transport->out);
  tls_send(transport->tls, second.at, second.n, &transport->out);
  return flush(transport) ? (ssize_t)(first.n + second.n) : -1;
}

bool transport_has_unsent(const struct transport *transport) {
  return transport->out.n > 0;
}

/* Tells why there is no TLS with the server, and the remedy where there is one. */
static enum transport_state fail_tls(struct transport *transport) {
  const char *node = transport->node, *why = tls_why(transport->tls);
  transport->says_remedy = true;
  switch (tls_distrust(transport->tls)) {
  case TLS_DISTRUSTS_AUTHORITY:
    if (transport->ca != NULL)
      fail(transport,
           "the certificate of %s is not signed by any CA in %s (%s): give the right file with --ca", node,
           transport->ca, why);
    else
      fail(transport,
           "the certificate of %s is signed by a CA that this host does not trust (%s): give the CA's "
           "certificate with --ca FILE, or save it as " TRANSPORT_CA,
           node, why);
    break;
  case TLS_DISTRUSTS_NAME:
    fail(transport,
         "the certificate of %s is not valid for %s: use a name from the certificate (--node "
         "https://NAME:%s), or give the node a certificate for this name",
         node, transport->url.host, transport->url.port);
    break;
  case TLS_DISTRUSTS_TIME:
    fail(transport,
         "the certificate of %s has expired or is not yet valid (%s): check the clocks, or renew the "
         "certificate",
         node, why);
    break;
  case TLS_DISTRUSTS_NOTHING:
    transport->says_remedy = false;
    fail(transport, "the TLS connection to %s failed: %s", node, why);
    break;
  }
  return TRANSPORT_HAS_FAILED;
}

enum transport_state transport_receive(struct transport *transport, struct slice *came) {
  char sealed[RECEIVE_BYTES];
  struct bytes *in = &transport->in;
  *came = (struct slice){0};
  in->n = 0;
  void *to = transport->tls != NULL ? sealed : (void *)bytes_reserve(in, RECEIVE_BYTES);
  const ssize_t n = recv(transport->fd, to, RECEIVE_BYTES, 0);
  if (n < 0 && (errno == EAGAIN || errno == EINTR)) return TRANSPORT_IS_OPEN;
  transport->error = n < 0 ? errno : 0;
  if (n <= 0 && transport->tls != NULL && tls_state(transport->tls) == TLS_SHAKES_HANDS) {
    fail(transport, "%s closed the connection before TLS was set up%s%s", transport->node,
         transport->error != 0 ? ": " : "", transport->error != 0 ? strerror(transport->error) : "");
    return TRANSPORT_HAS_FAILED;
  }
  if (n <= 0) return TRANSPORT_HAS_ENDED;
  if (transport->tls == NULL) {
    in->n = (size_t)n;
    *came = slice_of_bytes(in);
    return TRANSPORT_IS_OPEN;
  }

  const bool is_first = !transport->is_answered;
  transport->is_answered = true;
  if (is_first && sealed[0] != TLS_FIRST_BYTE && sealed[0] != ALERT) {
    transport->says_remedy = true;
    fail(transport, "%s does not use TLS: give its address without https://", transport->url.authority);
    return TRANSPORT_HAS_FAILED;
  }
  const enum tls_state state = tls_receive(transport->tls, sealed, (size_t)n, in, &transport->out);
  (void)flush(transport);
  *came = slice_of_bytes(in);
  if (state == TLS_HAS_FAILED) return fail_tls(transport);
  return state == TLS_HAS_ENDED ? TRANSPORT_HAS_ENDED : TRANSPORT_IS_OPEN;
}

bool transport_is_idle(struct transport *transport) {
  struct slice came;
  return transport->fd >= 0 && transport_receive(transport, &came) == TRANSPORT_IS_OPEN && came.n == 0;
}

short transport_events(const struct transport *transport, bool has_to_send) {
  const bool may_send = transport->tls == NULL || tls_state(transport->tls) != TLS_SHAKES_HANDS;
  return (short)(transport_has_unsent(transport) || (has_to_send && may_send) ? POLLIN | POLLOUT : POLLIN);
}

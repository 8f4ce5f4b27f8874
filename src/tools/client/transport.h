/* The connection of an HTTP client to its server, with TLS or without. Only looking up a name makes the
 * caller wait; for all else it polls.
 *
 *     if (!transport_connect(&transport, &url, &deadline_ms)) puts(transport.why);
 *     while (transport_continue(&transport) == TRANSPORT_CONNECTS) poll(...);
 *     transport_send(&transport, head, body);
 *     state = transport_receive(&transport, &came);
 *
 * If a host has several addresses, the first that answers is taken. A server has to prove that it is the host
 * that the URL names: nothing is sent before, and no option changes that. */
#ifndef CORACLE_CLIENT_TRANSPORT_H
#define CORACLE_CLIENT_TRANSPORT_H

#include "client/http_url.h"
#include "tls/tls.h"

#include <netdb.h>

/* Of the nodes' certificates, where they are not from one that every host knows. */
#define TRANSPORT_CA "/etc/coracle/authority.pem"

enum transport_state {
  TRANSPORT_CONNECTS,
  TRANSPORT_IS_OPEN,
  TRANSPORT_HAS_ENDED,  /* by the server, or on the way: `error` */
  TRANSPORT_HAS_FAILED, /* `why` is a sentence */
};

/* All zero but for `fd` to begin with. The caller reads it, and sets `ca` alone. */
struct transport {
  const char *ca;           /* a file of authorities in PEM; not owned; NULL: TRANSPORT_CA, or the system's */
  int fd;                   /* -1: there is no connection */
  char node[HTTP_NODE_MAX]; /* that it leads to */
  uint64_t attempt_ms;      /* while it connects: the end of the time for this address */
  int error;                /* of a connection that has ended; 0: the server has closed it */
  char why[TLS_WHY_BYTES];
  bool is_unresolved; /* it has failed because the host's name has no address here */
  bool says_remedy;   /* it has failed, and `why` says what to do */

  struct http_url url;
  uint64_t deadline_ms;
  struct addrinfo *addresses, *address; /* of the host; owned; and the one that is tried */
  struct tls_authorities *authorities;  /* owned; NULL: not read yet */
  struct tls *tls;                      /* owned; NULL: there is none */
  bool is_answered;                     /* some bytes have come */
  struct bytes in, out;                 /* owned; what has come, unsealed; what has to leave, sealed */
  size_t out_at;                        /* bytes of `out` that have left */
};

void transport_free(struct transport *);

/* Begins to connect, until the deadline; the time that it takes to look up the name is added to that. False:
 * it has failed. */
bool transport_connect(struct transport *, const struct http_url *, uint64_t *deadline_ms);
/* Goes on with that. */
enum transport_state transport_continue(struct transport *);
/* Ends the connection, if there is one. */
void transport_close(struct transport *);

/* Takes bytes from the beginning of the first piece on, and returns their number; 0: none can leave now; -1:
 * the server takes no more, but it may have said something before. */
ssize_t transport_send(struct transport *, struct slice first, struct slice second);
/* Bytes that were taken wait to leave; transport_send() without pieces sends them. */
bool transport_has_unsent(const struct transport *);
/* Gives out what has come, perhaps nothing; it lives until the next call. */
enum transport_state transport_receive(struct transport *, struct slice *came);
/* Whether the connection can be used for another request: the server has neither ended it nor said more. */
bool transport_is_idle(struct transport *);

/* The events to poll the descriptor for. */
short transport_events(const struct transport *, bool has_to_send);

#endif

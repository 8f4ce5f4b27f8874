/* An HTTP client for the commands. It makes one request at a time, and keeps the connection open for the next
 * one. The caller can watch other descriptors while it waits.
 *
 *     http_client_start(client, &call, &reply);
 *     while (!http_client_turn(client, watched, watched_n, 100)) look_after(watched);
 *     if (reply.status == 0) puts(reply.error);
 *
 * The client follows no redirects, since callers want to see a follower's 307, and uses no proxy. There is no
 * reply when the request cannot be sent, the time is up, or the answer is not HTTP/1.1 or does not say where
 * it ends. Bodies that are too large for memory go through a struct http_client_stream. Looking up a name
 * blocks for as long as the system's resolver does, and that time does not count.
 *
 * To a https:// URL it speaks TLS, and the server has to prove that it is the host: client/transport.h. */
#ifndef CORACLE_CLIENT_HTTP_CLIENT_H
#define CORACLE_CLIENT_HTTP_CLIENT_H

#include "client/http_url.h"

#include <sys/types.h>

enum {
  HTTP_CLIENT_BODY_BYTES_MAX = 64 << 20, /* of a reply that is gathered */
  HTTP_CLIENT_WATCHED_MAX = 16,          /* other descriptors to wake up for */
  HTTP_CLIENT_TEXT_MAX = 1024,           /* bytes of a kept header field, with the NUL; longer ones are cut */
  HTTP_CLIENT_LOCATION_MAX = 4096,       /* likewise; a percent-encoded id alone has up to 1,536 bytes */
  HTTP_CLIENT_ERROR_MAX = 800,           /* bytes, with the NUL */
  HTTP_CLIENT_NONCE_MAX = 128,           /* likewise */
};

/* A stream makes the request's body while it is sent, or uses the reply's body while it comes. */
struct http_client_stream {
  void *context;      /* for the functions */
  const char *accept; /* the type of answer that is asked for; NULL: any */
  const char *type;   /* of the request's body, which is sent in chunks; NULL: there is none */
  /* Goes to the beginning of the body, before each request. False: the body cannot be read again. */
  bool (*rewind)(void *context);
  /* Fills in up to n bytes, and returns their number; 0 at the end; -1: the body cannot be read. May wait. */
  ssize_t (*read)(void *context, void *to, size_t n);
  /* Takes the body of a reply of status 2xx, piece by piece. False: it cannot. NULL: the body is gathered,
   * like the body of any other reply. */
  bool (*write)(void *context, struct slice piece);
};

struct http_client_call {
  const char *method;
  const char *url;
  const char *json;          /* the body, sent as application/json; NULL: none */
  const char *authorization; /* the value of that header, without a line end; NULL: none */
  const char *headers;       /* further header lines, each with its CR LF; NULL: none */
  long timeout_ms;           /* for the whole exchange; with a stream, for each step that moves it on */
  const struct http_client_stream *stream; /* NULL: the bodies fit into memory */
};

/* All zero to begin with; http_client_reply_close() releases the body. */
struct http_client_reply {
  int status;                              /* 0: there was no answer, and `error` says why */
  bool unresolved;                         /* there was none because the host's name has no address here */
  bool is_unsent;                          /* there was none, and the server has not got the request */
  bool says_remedy;                        /* there was none, and `error` says what to do */
  char reason[64];                         /* "Created" */
  char etag[HTTP_CLIENT_TEXT_MAX];         /* empty when the reply has no such field */
  char location[HTTP_CLIENT_LOCATION_MAX]; /* as sent: a path or a whole URL */
  char nonce[HTTP_CLIENT_NONCE_MAX];       /* of a 401, for a proof (http/authorization.h); empty without */
  uint64_t revision;                       /* Coracle-Revision; 0 without */
  uint64_t revision_before;                /* Coracle-Revision-Before; 0 without */
  uint64_t change_revision;                /* Coracle-Change; 0 without */
  uint64_t protocol;                       /* Coracle-Protocol; 0 without */
  bool has_actions;                        /* Coracle-Actions: references have added to the delete */
  int64_t date_s;                          /* Date, in seconds since 1970; 0 without */
  bool is_extended_table;                  /* Coracle-Extended says so */
  bool is_table, is_unfinished_table;      /* Coracle-Table says so */
  bool has_serial_ids;                     /* Coracle-Extended says so */
  struct bytes link;                       /* owned; the Link header */
  struct bytes body;                       /* owned */
  char error[HTTP_CLIENT_ERROR_MAX];
};

struct http_client;

/* `ca`: the file with the authorities for https:// URLs, in PEM; not copied; NULL: that of
 * client/transport.h. Never returns NULL. */
struct http_client *http_client_new(const char *ca);
/* Gives up a request that is under way. NULL is fine. */
void http_client_free(struct http_client *);

/* While a request is overdue, `is_silent` is called now and then with the time that the request has left. If
 * it returns true, the request ends without a reply. NULL ends the watching. */
void http_client_watch(struct http_client *, bool (*is_silent)(void *context, uint64_t left_ms),
                       void *context);

/* Begins a request, giving up one that is under way. `call` and everything it points to must live until the
 * reply is there. `reply` is emptied, and complete when http_client_turn() returns true. */
void http_client_start(struct http_client *, const struct http_client_call *call,
                       struct http_client_reply *reply);

/* Continues the request. It waits for the connection or until one of the `watched` descriptors is readable,
 * at most `wait_ms`. True when the reply is complete. */
bool http_client_turn(struct http_client *, const int *watched, size_t watched_n, int wait_ms);

void http_client_reply_close(struct http_client_reply *);

#endif

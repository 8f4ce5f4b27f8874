/* The TCP connections from and to this node.
 *
 * A stream is CONNECTING or OPEN. NODE_CLOSE makes it FLUSHING until everything that was written has left,
 * then LINGERING until the peer closes too, then CLOSED. Closing at once would be shorter. But a connection
 * that is closed with bytes unread is reset, and the peer's system may then throw away an answer that it had
 * already received (RFC 9112, 9.6). A stream that has nothing to lose is closed at once
 * (node_stream_ends_at_once()). The node is told NODE_CLOSED when the descriptor is closed, once for each
 * stream, so it can bound their number.
 *
 * With a certificate the port speaks TLS, too: the first byte tells which. The node gets what was opened, and
 * its answers are sealed here. */
#include "net/internal.h"

#include "base/memory.h"

#include <assert.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum {
  FLUSH_MS = 5000,           /* for written bytes to leave, once a stream is to close */
  LINGER_MS = 2000,          /* for the peer to close too, since the last bytes left or came in ... */
  LINGER_LONGEST_MS = 30000, /* ... and in all: it may read its answer only after a whole upload */
  LINGER_STOPPING_MS = 100,  /* the same while the process ends */
  SWEEP_MS = 50,             /* between two looks at these deadlines */

  FIRST_READ_BYTES = 4096,    /* at a time, until a handshake is over */
  HANDSHAKES_US_MAX = 100000, /* turn after turn, when there were none for a while */
  STRANGERS_LOG_MS = 60000,   /* between two lines about those who do not get in */
  SEALED_KEPT_BYTES = 256 * 1024,
  GATHERED_BYTES_MAX = 16 * 1024,
};

enum stream_state { CONNECTING, OPEN, FLUSHING, LINGERING, CLOSED };

/* Owned by the loop until on_closed(). The node's stream points here: node_stream_user(). */
struct stream {
  uv_tcp_t tcp;
  uv_connect_t connect;
  uv_shutdown_t shutdown;
  struct shell *shell;
  struct node_stream *node_stream; /* the node's */
  struct list_link link;           /* in shell->streams, or in shell->closing when FLUSHING or LINGERING */
  struct list_link drained_link;   /* in shell->drained, OPEN only */
  enum stream_state state;
  bool refused;          /* nobody listens where it was to be connected to */
  bool paused;           /* NODE_PAUSE */
  bool ended;            /* the peer has closed its side */
  bool is_new;           /* nothing was read yet, so it may be TLS */
  struct tls *tls;       /* owned; NULL: it speaks no TLS */
  struct bytes unread;   /* of its handshake, while that waits */
  struct bytes gathered; /* small writes behind a queued one, which would each take 200 bytes more */
  struct list_link handshake_link; /* in shell->handshakes, OPEN only */
  uint64_t read_turn;              /* shell->turns when it was last read */
  uint64_t deadline_ms;            /* FLUSHING, LINGERING: closed then in any case */
  uint64_t linger_end_ms;          /* LINGERING: deadline_ms is never later */
};

/* The part of a write that the socket did not take at once. The node limits how much of this a stream may
 * have: it is told when everything has left. */
struct queued_write {
  uv_write_t request;
  char data[];
};

static void tell(struct stream *stream, enum node_event_type type, const void *data, size_t n) {
  shell_step(stream->shell,
             (struct node_event){.type = type, .stream = stream->node_stream, .data = data, .n = n});
}

static void on_closed(uv_handle_t *handle) {
  struct stream *stream = handle->data;
  shell_step(
      stream->shell,
      (struct node_event){.type = NODE_CLOSED, .stream = stream->node_stream, .refused = stream->refused});
  tls_connection_free(stream->tls);
  bytes_close(&stream->unread);
  bytes_close(&stream->gathered);
  free(stream);
}

/* Makes the stream CLOSED. Its descriptor is free when this returns; the loop tells the node later. */
static void finish(struct stream *stream) {
  if (stream->state == CLOSED) return;
  stream->state = CLOSED;
  list_remove(&stream->link);
  if (list_is_linked(&stream->drained_link)) list_remove(&stream->drained_link);
  if (list_is_linked(&stream->handshake_link)) list_remove(&stream->handshake_link);
  uv_close((uv_handle_t *)&stream->tcp, on_closed);
}

/* ---- Writing ---- */

static bool is_drained(const struct stream *stream) {
  return stream->tcp.write_queue_size == 0 && stream->gathered.n == 0;
}

/* Notes that everything has left. The node is told once, when the effects are carried out: libuv may finish
 * several writes before it calls back for the first. */
static void note_if_drained(struct stream *stream) {
  if (is_drained(stream) && !list_is_linked(&stream->drained_link))
    list_append(&stream->shell->drained, &stream->drained_link);
}

static void write_gathered(struct stream *);

static void on_written(uv_write_t *request, int status) {
  struct stream *stream = request->data;
  free(CONTAINER_OF(request, struct queued_write, request));
  if (status != 0) finish(stream);
  if (stream->state == OPEN && stream->tcp.write_queue_size == 0) write_gathered(stream);
  if (stream->state == OPEN) note_if_drained(stream);
}

static void write_now(struct stream *stream, const void *data, size_t n) {
  union {
    const void *given;
    char *wanted;
  } base = {.given = data}; /* uv_buf_t is for reading too, so it has no const */
  uv_buf_t buffer = uv_buf_init(base.wanted, (unsigned)n);
  int taken = n == 0 ? 0 : uv_try_write((uv_stream_t *)&stream->tcp, &buffer, 1);
  if (taken == UV_EAGAIN) taken = 0; /* the socket is full, or other writes are queued */
  if (taken < 0) {
    finish(stream);
    return;
  }
  const size_t left = n - (size_t)taken;
  if (left == 0) {
    note_if_drained(stream);
    return;
  }
  struct queued_write *write = memory_alloc(sizeof *write + left);
  memcpy(write->data, base.wanted + taken, left);
  write->request.data = stream;
  buffer = uv_buf_init(write->data, (unsigned)left);
  if (uv_write(&write->request, (uv_stream_t *)&stream->tcp, &buffer, 1, on_written) == 0) return;
  free(write);
  finish(stream);
}

static void write_gathered(struct stream *stream) {
  struct bytes gathered = stream->gathered;
  stream->gathered = (struct bytes){0};
  if (gathered.n > 0) write_now(stream, gathered.data, gathered.n);
  bytes_close(&gathered);
}

/* Writes bytes as they are. */
static void write_bytes(struct stream *stream, const void *data, size_t n) {
  if (stream->state == OPEN && !is_drained(stream) && stream->gathered.n + n <= GATHERED_BYTES_MAX) {
    bytes_append(&stream->gathered, data, n);
    return;
  }
  write_gathered(stream);
  if (stream->state != CLOSED) write_now(stream, data, n);
}

/* Writes what was sealed, and empties the buffer. */
static void write_sealed(struct stream *stream) {
  struct bytes *sealed = &stream->shell->sealed;
  if (sealed->n > 0) write_bytes(stream, sealed->data, sealed->n);
  sealed->n = 0;
  if (sealed->capacity > SEALED_KEPT_BYTES) bytes_close(sealed);
}

void stream_write(struct node_stream *node_stream, const void *data, size_t n) {
  struct stream *stream = node_stream_user(node_stream);
  if (stream->state != OPEN && stream->state != CONNECTING) return;
  if (stream->tls == NULL) {
    write_bytes(stream, data, n);
    return;
  }
  tls_send(stream->tls, data, n, &stream->shell->sealed);
  write_sealed(stream);
}

void streams_tell_drained(struct shell *shell) {
  struct list_link *link;
  while ((link = list_first(&shell->drained)) != NULL) {
    struct stream *stream = CONTAINER_OF(link, struct stream, drained_link);
    list_remove(link);
    if (is_drained(stream) && !node_drained_quietly(stream->node_stream)) tell(stream, NODE_DRAINED, NULL, 0);
  }
}

/* ---- Closing ---- */

static void on_shutdown(uv_shutdown_t *request, int status) {
  struct stream *stream = request->data;
  if (stream->state != FLUSHING) return;
  if (status != 0 || stream->ended) {
    finish(stream);
    return;
  }
  stream->state = LINGERING;
  stream->deadline_ms = shell_now_ms() + (stream->shell->stopping ? LINGER_STOPPING_MS : LINGER_MS);
  stream->linger_end_ms = shell_now_ms() + LINGER_LONGEST_MS;
}

static void on_sweep(uv_timer_t *timer) {
  struct shell *shell = timer->data;
  const uint64_t now_ms = shell_now_ms();
  for (struct list_link *link = list_first(&shell->closing), *next; link != NULL; link = next) {
    struct stream *stream = CONTAINER_OF(link, struct stream, link);
    next = list_next(&shell->closing, link);
    if (stream->deadline_ms <= now_ms) finish(stream);
  }
  if (list_is_empty(&shell->closing)) uv_timer_stop(timer);
}

static void start_reading(struct stream *);

void stream_close(struct node_stream *node_stream) {
  struct stream *stream = node_stream_user(node_stream);
  struct shell *shell = stream->shell;
  if (stream->state != CONNECTING && stream->state != OPEN) return;
  if (stream->state == CONNECTING || node_stream_ends_at_once(node_stream)) {
    finish(stream);
    return;
  }
  if (stream->tls != NULL) {
    tls_end(stream->tls, &shell->sealed);
    write_sealed(stream);
  }
  if (stream->state == OPEN) write_gathered(stream);
  if (stream->state != OPEN) return;
  /* Written bytes leave first. Bytes that still come in are read and thrown away. */
  stream->state = FLUSHING;
  stream->deadline_ms = shell_now_ms() + FLUSH_MS;
  list_remove(&stream->link);
  list_append(&shell->closing, &stream->link);
  if (list_is_linked(&stream->drained_link)) list_remove(&stream->drained_link);
  if (list_is_linked(&stream->handshake_link)) list_remove(&stream->handshake_link);
  if (!uv_is_active((const uv_handle_t *)&shell->sweep))
    uv_timer_start(&shell->sweep, on_sweep, SWEEP_MS, SWEEP_MS);
  start_reading(stream);
  if (uv_shutdown(&stream->shutdown, (uv_stream_t *)&stream->tcp, on_shutdown) != 0) finish(stream);
}

void streams_close(struct shell *shell) {
  struct list_link *link;
  while ((link = list_first(&shell->streams)) != NULL) finish(CONTAINER_OF(link, struct stream, link));
  while ((link = list_first(&shell->closing)) != NULL) finish(CONTAINER_OF(link, struct stream, link));
}

/* ---- TLS ---- */

/* The log tells of clients that do not get in, but not of each. */
static void log_stranger(struct stream *stream, const char *why) {
  struct shell *shell = stream->shell;
  const uint64_t now_ms = shell_now_ms();
  struct sockaddr_storage sockaddr;
  int sockaddr_n = sizeof sockaddr;
  char client[ADDRESS_TEXT_MAX];
  if (shell->strangers_logged_ms != 0 && now_ms < shell->strangers_logged_ms + STRANGERS_LOG_MS) return;
  if (uv_tcp_getpeername(&stream->tcp, (struct sockaddr *)&sockaddr, &sockaddr_n) != 0) return;
  struct address address = sockaddr_to_address((const struct sockaddr *)&sockaddr);
  address_unmap4(&address);
  shell->strangers_logged_ms = now_ms;
  log_printf(&shell->log, NODE_LOG_INFO, "client %s %s", address_format(&address, client), why);
}

/* Gives the node what a client has sent by TLS. */
static void open_and_tell(struct stream *stream, const void *data, size_t n) {
  struct shell *shell = stream->shell;
  char why[160];
  const enum tls_state state = tls_receive(stream->tls, data, n, &shell->opened, &shell->sealed);
  write_sealed(stream);
  if (stream->state == OPEN && shell->opened.n > 0)
    tell(stream, NODE_RECEIVED, shell->opened.data, shell->opened.n);
  shell->opened.n = 0;
  if (stream->state != OPEN || stream->ended) return;
  if (state == TLS_HAS_ENDED) {
    stream->ended = true;
    tell(stream, NODE_ENDED, NULL, 0);
  } else if (state == TLS_HAS_FAILED) {
    snprintf(why, sizeof why, "failed the TLS handshake: %s", tls_why(stream->tls));
    log_stranger(stream, why);
    stream_close(stream->node_stream); /* the other side was told why, and may still send */
  }
}

/* Handshakes take long, up to a millisecond each, and cannot be divided. So one is worked at whenever the
 * loop finds nothing else to do. If there is always something else, they get a quarter of the time, one in a
 * turn, and the rest of them waits. The newest goes first: where there are too many, the clients of the
 * oldest have given up. */
static void on_handshakes(uv_idle_t *idle) {
  struct shell *shell = idle->data;
  const uint64_t now_us = uv_hrtime() / 1000;
  const bool is_idle = shell->steps == shell->handshake_steps;
  shell->handshake_us += (int64_t)((now_us - shell->handshake_looked_us) / 4);
  shell->handshake_looked_us = now_us;
  if (shell->handshake_us > HANDSHAKES_US_MAX) shell->handshake_us = HANDSHAKES_US_MAX;

  struct list_link *link = list_last(&shell->handshakes);
  if (link != NULL && (is_idle || shell->handshake_us > 0)) {
    struct stream *stream = CONTAINER_OF(link, struct stream, handshake_link);
    struct bytes unread = stream->unread;
    list_remove(link);
    stream->unread = (struct bytes){0};
    open_and_tell(stream, unread.data, unread.n);
    bytes_close(&unread);
    if (stream->state == OPEN && !stream->paused) start_reading(stream);
    if (!is_idle) shell->handshake_us -= (int64_t)(uv_hrtime() / 1000 - now_us);
  }
  shell->handshake_steps = shell->steps;
  if (list_is_empty(&shell->handshakes)) uv_idle_stop(idle);
}

/* Takes what has come from the other side. */
static void receive(struct stream *stream, const char *data, size_t n) {
  struct shell *shell = stream->shell;
  const bool is_tls = stream->is_new && (uint8_t)data[0] == TLS_FIRST_BYTE;
  stream->is_new = false;
  if (is_tls && certificate_identity(shell) != NULL) {
    stream->tls = tls_accept(certificate_identity(shell));
    node_stream_set_encrypted(stream->node_stream);
  } else if (is_tls) {
    log_stranger(stream, "uses TLS, but this node has no certificate: give that client an http:// URL, or "
                         "start the node with --tls-cert");
  }
  if (stream->tls == NULL) {
    tell(stream, NODE_RECEIVED, data, n);
  } else if (tls_state(stream->tls) != TLS_SHAKES_HANDS) {
    open_and_tell(stream, data, n);
  } else {
    bytes_append(&stream->unread, data, n);
    uv_read_stop((uv_stream_t *)&stream->tcp);
    if (!list_is_linked(&stream->handshake_link)) list_append(&shell->handshakes, &stream->handshake_link);
    uv_idle_start(&shell->handshake, on_handshakes);
  }
}

/* ---- Reading ---- */

/* libuv reads a socket until it is empty, with up to 32 buffers. When the node's turn has no room for more,
 * each stream gets one buffer, and the rest is read in the next turn. */
static void allocate(uv_handle_t *handle, size_t suggested, uv_buf_t *buffer) {
  struct stream *stream = handle->data;
  struct shell *shell = stream->shell;
  (void)suggested;
  const bool is_over = shell->stepped && node_turn_units(shell->node) >= NODE_TURN_UNITS;
  if (is_over && stream->read_turn == shell->turns)
    *buffer = uv_buf_init(NULL, 0); /* on_read() gets UV_ENOBUFS */
  else
    *buffer = uv_buf_init(shell->read_buffer, sizeof shell->read_buffer);
  /* Thousands of connections may wait to shake hands, so each keeps little. */
  const bool may_wait = stream->is_new || (stream->tls != NULL && tls_state(stream->tls) == TLS_SHAKES_HANDS);
  if (may_wait && certificate_identity(shell) != NULL && buffer->len > FIRST_READ_BYTES)
    buffer->len = FIRST_READ_BYTES;
  stream->read_turn = shell->turns;
}

static void on_read(uv_stream_t *handle, ssize_t n, const uv_buf_t *buffer) {
  struct stream *stream = handle->data;
  if (n == 0 || n == UV_ENOBUFS) return;
  if (n > 0 && stream->state == OPEN) {
    receive(stream, buffer->base, (size_t)n);
  } else if (n > 0 && stream->state == LINGERING && !stream->shell->stopping) {
    /* The peer still sends. Closing now would reset the connection, and could lose the answer. */
    stream->deadline_ms = shell_now_ms() + LINGER_MS;
    if (stream->deadline_ms > stream->linger_end_ms) stream->deadline_ms = stream->linger_end_ms;
  } else if (n == UV_EOF) {
    const bool was_told = stream->ended;
    stream->ended = true;
    if (stream->state == OPEN && !was_told)
      tell(stream, NODE_ENDED, NULL, 0);
    else if (stream->state == LINGERING)
      finish(stream);
  } else if (n < 0) {
    finish(stream);
  }
}

static void start_reading(struct stream *stream) {
  if (stream->ended) return;
  const int error = uv_read_start((uv_stream_t *)&stream->tcp, allocate, on_read);
  assert(error == 0 || error == UV_EALREADY);
  (void)error;
}

void stream_set_paused(struct node_stream *node_stream, bool is_paused) {
  struct stream *stream = node_stream_user(node_stream);
  stream->paused = is_paused;
  if (stream->state != OPEN) return;
  if (is_paused)
    uv_read_stop((uv_stream_t *)&stream->tcp);
  else
    start_reading(stream);
}

/* ---- Connecting ---- */

static struct stream *stream_new(struct shell *shell, struct node_stream *node_stream,
                                 enum stream_state state) {
  struct stream *stream = memory_zalloc(sizeof *stream);
  stream->shell = shell;
  stream->node_stream = node_stream;
  stream->state = state;
  uv_tcp_init(&shell->loop, &stream->tcp);
  uv_tcp_nodelay(&stream->tcp, 1); /* libuv sets it when there is a socket */
  stream->tcp.data = stream->connect.data = stream->shutdown.data = stream;
  list_append(&shell->streams, &stream->link);
  node_stream_set_user(node_stream, stream);
  return stream;
}

static void on_connect(uv_connect_t *request, int status) {
  struct stream *stream = request->data;
  if (stream->state != CONNECTING) return;
  stream->refused = status == UV_ECONNREFUSED;
  if (status != 0) {
    finish(stream);
    return;
  }
  stream->state = OPEN;
  if (!stream->paused) start_reading(stream);
  tell(stream, NODE_CONNECTED, NULL, 0);
}

void stream_connect(struct shell *shell, struct node_stream *node_stream, const struct address *to) {
  struct sockaddr_storage sockaddr;
  struct stream *stream = stream_new(shell, node_stream, CONNECTING);
  sockaddr_from_address(to, &sockaddr);
  if (uv_tcp_connect(&stream->connect, &stream->tcp, (const struct sockaddr *)&sockaddr, on_connect) != 0)
    finish(stream);
}

void stream_accepted(struct shell *shell, struct node_stream *node_stream, int fd) {
  struct stream *stream = stream_new(shell, node_stream, OPEN);
  stream->is_new = true;
  if (uv_tcp_open(&stream->tcp, fd) == 0) {
    start_reading(stream);
  } else {
    close(fd);
    finish(stream);
  }
}

/* The ceilings: servers on libuv and llhttp that do only what a read or a write cannot do without.
 * compare.py gives Coracle's figures as ratios to theirs, since a ratio says more about the code than about
 * the machine.
 *
 *   coracle-ceiling read PORT
 *   coracle-ceiling follow PORT FILE MIB
 *   coracle-ceiling lead PORT FILE MIB FOLLOWER_PORT FOLLOWER_PORT
 *
 * The read ceiling answers every request with one fixed document. It has no routes, no store and no
 * consensus.
 *
 * The write ceiling is a leader and two followers, which must listen before the leader starts. The leader
 * parses a request, checks its body with jansson, and appends it to its file and to a stream to each
 * follower. It answers when two of the three have synced the entry. There is no Raft and no store.
 *
 * Added or removed work changes every ratio. Both listen on 127.0.0.1 only. A bad request closes its
 * connection, and any other error ends the process. */
#include "base/bytes.h"
#include "base/memory.h"

#include <fcntl.h>
#include <jansson.h>
#include <llhttp.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include <uv.h>

enum {
  FOLLOWERS = 2,
  BACKLOG = 511,
  REQUEST_BUFFER_BYTES = 64 * 1024,
  STREAM_BUFFER_BYTES = 1024 * 1024,
  BODY_BYTES_MAX = 8192,
};

#define ANSWER_HEAD(length)                                                                                  \
  "HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nContent-Length: " #length "\r\nETag: \"1\"\r\n\r\n"
#define DOCUMENT                                                                                             \
  "{\"name\":\"a thing on a shelf\",\"price\":12.5,\"left\":3,\"tags\":[\"a\",\"b\"],"                       \
  "\"note\":\"xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx\"}"
_Static_assert(sizeof DOCUMENT - 1 == 140, "the answer's head names this length");
static const char READ_ANSWER[] = ANSWER_HEAD(140) DOCUMENT;
static const char WRITE_ANSWER[] = ANSWER_HEAD(2) "{}";

struct client {
  uv_tcp_t tcp;                     /* its data points to this client */
  llhttp_t parser;                  /* and so does this one's */
  struct bytes body;                /* of the request that is being parsed */
  struct bytes answers;             /* not sent yet */
  struct client *next_answered;     /* in the list of answer_committed() */
  size_t references;                /* one for the open handle, and one for each waiting write */
  char input[REQUEST_BUFFER_BYTES]; /* libuv reads into this */
};

/* Precedes each body, in the files and in the streams. */
struct entry_header {
  uint32_t body_bytes; /* that follow the header */
  uint32_t unused[3];  /* room for a real log's term and checksum */
};

/* The log file. One batch is written and synced on libuv's thread pool while the next one gathers. */
static struct {
  int file;                /* descriptor */
  struct bytes gathering;  /* entries of the next batch */
  struct bytes batch;      /* belongs to the pool's thread while is_syncing */
  uint64_t last_index;     /* of the newest entry */
  uint64_t batch_index;    /* of the batch's last entry, <= last_index */
  uint64_t synced_index;   /* <= batch_index */
  bool is_syncing;         /* a batch is under way */
  uv_work_t work;          /* for that batch */
  void (*on_synced)(void); /* called when synced_index has grown */
} disk;

struct peer {
  uv_tcp_t tcp;          /* its data points to this peer */
  uv_connect_t connect;  /* the leader's request for this stream */
  struct bytes received; /* the start of an entry or an acknowledgement */
  uint64_t match_index;  /* the last entry that this follower has synced */
};

static struct {
  struct peer followers[FOLLOWERS]; /* in the order of the command line */
  struct bytes unsent;              /* entries of this turn of the loop */
  struct queue waiting;             /* a client for each entry after commit_index */
  uint64_t commit_index;            /* the last entry that was answered */
} leader;

static struct peer upstream; /* a follower's stream from the leader */
static llhttp_settings_t parser_settings;

static void require(bool condition, const char *what) {
  if (condition) return;
  fprintf(stderr, "coracle-ceiling: cannot %s\n", what);
  exit(1);
}

/* ---- Sockets ---- */

struct remainder {
  uv_write_t request; /* first, so that it is freed with the data */
  char data[];        /* what the socket did not take at once */
};

static void on_remainder_sent(uv_write_t *request, int status) {
  (void)status; /* the reading side notices a broken connection */
  free(request);
}

/* Costs one system call and no copy, unless the socket is full. */
static void send_bytes(uv_tcp_t *tcp, void *data, size_t n) {
  uv_buf_t buffer = uv_buf_init(data, (unsigned)n);
  const int result = uv_try_write((uv_stream_t *)tcp, &buffer, 1);
  if (result < 0 && result != UV_EAGAIN) return;
  const size_t sent = result > 0 ? (size_t)result : 0;
  if (sent == n) return;
  struct remainder *remainder = memory_alloc(sizeof *remainder + n - sent);
  memcpy(remainder->data, buffer.base + sent, n - sent);
  buffer = uv_buf_init(remainder->data, (unsigned)(n - sent));
  if (uv_write(&remainder->request, (uv_stream_t *)tcp, &buffer, 1, on_remainder_sent) != 0) free(remainder);
}

static struct sockaddr_in loopback(const char *port) {
  uint64_t number = 0;
  struct sockaddr_in address;
  require(slice_to_u64(slice_of(port), &number) && number <= UINT16_MAX, "read a port number");
  uv_ip4_addr("127.0.0.1", (int)number, &address);
  return address;
}

static void listen_on(const char *port, uv_connection_cb on_connection) {
  static uv_tcp_t listener;
  const struct sockaddr_in address = loopback(port);
  uv_tcp_init(uv_default_loop(), &listener);
  require(uv_tcp_bind(&listener, (const struct sockaddr *)&address, 0) == 0, "bind the port");
  require(uv_listen((uv_stream_t *)&listener, BACKLOG, on_connection) == 0, "listen on the port");
}

static void accept_into(uv_stream_t *listener, int status, uv_tcp_t *tcp, void *owner) {
  uv_tcp_init(listener->loop, tcp);
  tcp->data = owner;
  require(status == 0 && uv_accept(listener, (uv_stream_t *)tcp) == 0, "accept a connection");
  uv_tcp_nodelay(tcp, 1);
}

static void lend_stream_buffer(uv_handle_t *handle, size_t suggested_bytes, uv_buf_t *buffer) {
  static char shared[STREAM_BUFFER_BYTES];
  (void)handle;
  (void)suggested_bytes;
  *buffer = uv_buf_init(shared, sizeof shared);
}

/* ---- Clients ---- */

static void release(struct client *client) {
  if (--client->references > 0) return;
  bytes_close(&client->body);
  bytes_close(&client->answers);
  free(client);
}

static void on_client_closed(uv_handle_t *handle) {
  release(handle->data);
}

static void send_answers(struct client *client) {
  if (client->answers.n > 0 && !uv_is_closing((uv_handle_t *)&client->tcp))
    send_bytes(&client->tcp, client->answers.data, client->answers.n);
  client->answers.n = 0;
}

static void lend_request_buffer(uv_handle_t *handle, size_t suggested_bytes, uv_buf_t *buffer) {
  struct client *client = handle->data;
  (void)suggested_bytes;
  *buffer = uv_buf_init(client->input, sizeof client->input);
}

static void on_requests(uv_stream_t *stream, ssize_t n, const uv_buf_t *buffer) {
  struct client *client = stream->data;
  if (n < 0 || llhttp_execute(&client->parser, buffer->base, (size_t)n) != HPE_OK)
    uv_close((uv_handle_t *)stream, on_client_closed);
  else
    send_answers(client);
}

static void on_client(uv_stream_t *listener, int status) {
  struct client *client = memory_zalloc(sizeof *client);
  client->references = 1;
  accept_into(listener, status, &client->tcp, client);
  llhttp_init(&client->parser, HTTP_REQUEST, &parser_settings);
  client->parser.data = client;
  uv_read_start((uv_stream_t *)&client->tcp, lend_request_buffer, on_requests);
}

static int on_read_request(llhttp_t *parser) {
  struct client *client = parser->data;
  bytes_append(&client->answers, READ_ANSWER, sizeof READ_ANSWER - 1);
  return 0;
}

/* ---- The disk ---- */

static void open_disk(const char *path, const char *reserved_mib, void (*on_synced)(void)) {
  uint64_t mib = 0;
  require(slice_to_u64(slice_of(reserved_mib), &mib) && mib <= UINT32_MAX, "read the file's size");
  disk.file = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
  require(disk.file >= 0, "open the file");
  /* A sync costs more when the file has to grow. */
  if (fallocate(disk.file, 0, 0, (off_t)(mib << 20)) != 0) perror("coracle-ceiling: no room is reserved");
  disk.on_synced = on_synced;
}

static void write_batch(uv_work_t *work) {
  (void)work;
  require(write(disk.file, disk.batch.data, disk.batch.n) == (ssize_t)disk.batch.n, "write the file");
  require(fdatasync(disk.file) == 0, "sync the file");
}

static void start_batch(void);

static void on_batch_written(uv_work_t *work, int status) {
  (void)work;
  (void)status; /* nothing cancels a batch */
  disk.is_syncing = false;
  disk.synced_index = disk.batch_index;
  disk.on_synced();
  start_batch();
}

static void start_batch(void) {
  if (disk.is_syncing || disk.gathering.n == 0) return;
  const struct bytes spare = disk.batch;
  disk.batch = disk.gathering;
  disk.gathering = spare;
  disk.gathering.n = 0;
  disk.batch_index = disk.last_index;
  disk.is_syncing = true;
  uv_queue_work(uv_default_loop(), &disk.work, write_batch, on_batch_written);
}

/* ---- The leader ---- */

static int on_body(llhttp_t *parser, const char *at, size_t n) {
  struct client *client = parser->data;
  if (client->body.n + n > BODY_BYTES_MAX) return -1;
  bytes_append(&client->body, at, n);
  return 0;
}

static void append_entry(struct bytes *entries, const struct bytes *body) {
  const struct entry_header header = {.body_bytes = (uint32_t)body->n};
  bytes_append(entries, &header, sizeof header);
  bytes_append(entries, body->data, body->n);
}

static int on_write_request(llhttp_t *parser) {
  struct client *client = parser->data;
  json_error_t error;
  json_t *document = json_loadb((char *)client->body.data, client->body.n, JSON_REJECT_DUPLICATES, &error);
  if (document == NULL) return -1;
  json_decref(document);
  append_entry(&disk.gathering, &client->body);
  append_entry(&leader.unsent, &client->body);
  client->body.n = 0;
  disk.last_index++;
  client->references++;
  *(struct client **)queue_push(&leader.waiting) = client;
  return 0;
}

/* Runs before the loop waits, so all requests of a turn share one send and one sync. */
static void on_turn_end(uv_prepare_t *prepare) {
  (void)prepare;
  for (size_t i = 0; i < FOLLOWERS && leader.unsent.n > 0; i++)
    send_bytes(&leader.followers[i].tcp, leader.unsent.data, leader.unsent.n);
  leader.unsent.n = 0;
  start_batch();
}

/* The last entry that two of the three have synced. */
static uint64_t majority_index(void) {
  const uint64_t a = leader.followers[0].match_index, b = leader.followers[1].match_index;
  const uint64_t behind = smaller_of(a, b), ahead = a < b ? b : a;
  return disk.synced_index < behind ? behind : smaller_of(disk.synced_index, ahead);
}

/* Gathers the answers first, so that a client with several gets them in one send. */
static void answer_committed(void) {
  struct client *answered = NULL;
  for (const uint64_t index = majority_index(); leader.commit_index < index; leader.commit_index++) {
    struct client *client = *(struct client **)queue_at(&leader.waiting, 0);
    queue_pop(&leader.waiting);
    if (client->answers.n == 0) {
      client->next_answered = answered;
      answered = client;
    } else {
      client->references--; /* the list holds another one */
    }
    bytes_append(&client->answers, WRITE_ANSWER, sizeof WRITE_ANSWER - 1);
  }
  while (answered != NULL) {
    struct client *client = answered;
    answered = client->next_answered;
    send_answers(client);
    release(client);
  }
}

/* An acknowledgement is an index. Only the newest counts. */
static void on_acknowledgements(uv_stream_t *stream, ssize_t n, const uv_buf_t *buffer) {
  struct peer *follower = stream->data;
  const size_t index_bytes = sizeof follower->match_index;
  require(n >= 0, "read from a follower");
  bytes_append(&follower->received, buffer->base, (size_t)n);
  const size_t whole_bytes = follower->received.n / index_bytes * index_bytes;
  if (whole_bytes == 0) return;
  memcpy(&follower->match_index, follower->received.data + whole_bytes - index_bytes, index_bytes);
  bytes_consume(&follower->received, whole_bytes);
  answer_committed();
}

static void on_follower_connected(uv_connect_t *request, int status) {
  require(status == 0, "reach a follower");
  uv_tcp_nodelay((uv_tcp_t *)request->handle, 1);
  uv_read_start(request->handle, lend_stream_buffer, on_acknowledgements);
}

static void lead(char *const follower_ports[FOLLOWERS]) {
  static uv_prepare_t turn_end;
  leader.waiting = QUEUE_OF(struct client *);
  for (size_t i = 0; i < FOLLOWERS; i++) {
    struct peer *follower = &leader.followers[i];
    const struct sockaddr_in address = loopback(follower_ports[i]);
    uv_tcp_init(uv_default_loop(), &follower->tcp);
    follower->tcp.data = follower;
    const int error = uv_tcp_connect(&follower->connect, &follower->tcp, (const struct sockaddr *)&address,
                                     on_follower_connected);
    require(error == 0, "connect to a follower");
  }
  uv_prepare_init(uv_default_loop(), &turn_end);
  uv_prepare_start(&turn_end, on_turn_end);
}

/* ---- A follower ---- */

static void acknowledge(void) {
  send_bytes(&upstream.tcp, &disk.synced_index, sizeof disk.synced_index);
}

static void on_entries(uv_stream_t *stream, ssize_t n, const uv_buf_t *buffer) {
  struct bytes *received = &((struct peer *)stream->data)->received;
  struct entry_header header;
  size_t whole_bytes = 0;
  require(n >= 0, "read from the leader");
  bytes_append(received, buffer->base, (size_t)n);
  while (received->n - whole_bytes >= sizeof header) {
    memcpy(&header, received->data + whole_bytes, sizeof header);
    if (received->n - whole_bytes < sizeof header + header.body_bytes) break;
    whole_bytes += sizeof header + header.body_bytes;
    disk.last_index++;
  }
  bytes_append(&disk.gathering, received->data, whole_bytes);
  bytes_consume(received, whole_bytes);
  start_batch();
}

static void on_leader(uv_stream_t *listener, int status) {
  require(upstream.tcp.data == NULL, "follow a second leader");
  accept_into(listener, status, &upstream.tcp, &upstream);
  uv_read_start((uv_stream_t *)&upstream.tcp, lend_stream_buffer, on_entries);
}

int main(int argc, char **argv) {
  signal(SIGPIPE, SIG_IGN); /* wrk hangs up with requests under way */
  llhttp_settings_init(&parser_settings);
  if (argc == 3 && strcmp(argv[1], "read") == 0) {
    parser_settings.on_message_complete = on_read_request;
    listen_on(argv[2], on_client);
  } else if (argc == 5 && strcmp(argv[1], "follow") == 0) {
    open_disk(argv[3], argv[4], acknowledge);
    listen_on(argv[2], on_leader);
  } else if (argc == 5 + FOLLOWERS && strcmp(argv[1], "lead") == 0) {
    parser_settings.on_body = on_body;
    parser_settings.on_message_complete = on_write_request;
    open_disk(argv[3], argv[4], answer_committed);
    lead(&argv[5]);
    listen_on(argv[2], on_client);
  } else {
    fputs("usage: coracle-ceiling read PORT | follow PORT FILE MIB | lead PORT FILE MIB PORT PORT\n", stderr);
    return 2;
  }
  /* A follower takes one connection only, so its port cannot be probed. */
  fputs("listening\n", stderr);
  return uv_run(uv_default_loop(), UV_RUN_DEFAULT);
}

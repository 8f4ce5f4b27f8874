/* Goal: requests go through TLS whole, nothing is said to a server that does not prove who it is, and the
 * reason for a failure names the remedy. Method: as test_http_client.c, with a server that speaks by
 * tls/tls.h. */
#include "certificates.h"
#include "client/http_client.h"
#include "tls/tls.h"

#include "base/memory.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "unit.h"

enum { DAY_S = 24 * 60 * 60, TURN_MS = 10, TURNS_MAX = 2000, LARGE = 8 << 20 };

static struct certificate certificate; /* for 127.0.0.1 */
static char authority[] = "authority-XXXXXX";

static struct http_client *client;
static struct http_client_reply reply;
static char url[64];

/* The server takes one connection after the other. */
static struct tls_identity *identity; /* NULL: it speaks no TLS */
static int listener, connection, connections_n;
static struct tls *tls;
static struct bytes heard, out; /* what it was told, and what is on its way to the client */

/* ---- The server ---- */

static void show(const struct certificate *shown) {
  char why[TLS_WHY_BYTES] = "";
  const struct tls_text text = {"server.pem", slice_of_bytes(&shown->text)},
                        key = {"server.key", slice_of_bytes(&shown->key)};
  tls_identity_free(identity);
  identity = tls_identity_new(&text, &key, why);
  assert_string_equal(why, "");
}

static void hang_up(void) {
  if (connection >= 0) close(connection);
  tls_connection_free(tls);
  connection = -1;
  tls = NULL;
  out.n = 0;
}

static void serve(void) {
  char data[4096];
  if (connection < 0) {
    connection = accept4(listener, NULL, NULL, SOCK_NONBLOCK);
    if (connection < 0) return;
    connections_n++;
    heard.n = 0;
    if (identity != NULL) tls = tls_accept(identity);
  }
  const ssize_t n = recv(connection, data, sizeof data, 0);
  if (n > 0 && tls != NULL) tls_receive(tls, data, (size_t)n, &heard, &out);
  if (n > 0 && tls == NULL) bytes_append(&heard, data, (size_t)n);
  const ssize_t sent = out.n > 0 ? send(connection, out.data, out.n, MSG_NOSIGNAL) : 0;
  if (sent <= 0) return;
  memmove(out.data, out.data + sent, out.n - (size_t)sent);
  out.n -= (size_t)sent;
}

static void say(const char *text) {
  if (tls != NULL)
    tls_send(tls, text, strlen(text), &out);
  else
    bytes_append_string(&out, text);
}

/* Lets both go on until the server has heard a text that ends so. */
static void hear(const char *ending) {
  const size_t n = strlen(ending);
  for (int i = 0; i < TURNS_MAX; i++) {
    assert_false(http_client_turn(client, &listener, 1, connection < 0 ? TURN_MS : 0));
    serve();
    if (heard.n >= n && memcmp(heard.data + heard.n - n, ending, n) == 0) return;
  }
  fail_msg("no request that ends so: %.*s", (int)heard.n, (const char *)heard.data);
}

static void finish(void) {
  for (int i = 0; i < TURNS_MAX; i++) {
    serve();
    if (http_client_turn(client, NULL, 0, 1)) return;
  }
  fail_msg("no reply");
}

static void begin(const char *method, const char *json) {
  static struct http_client_call call;
  call = (struct http_client_call){.method = method, .url = url, .json = json, .timeout_ms = 20000};
  heard.n = 0;
  http_client_start(client, &call, &reply);
}

static void assert_no_reply(const char *because) {
  assert_int_equal(reply.status, 0);
  if (strstr(reply.error, because) == NULL) fail_msg("not \"%s\": %s", because, reply.error);
}

/* ---- Set-up ---- */

static int make_certificate(void) {
  strcpy(authority + strlen(authority) - strlen("XXXXXX"), "XXXXXX");
  certificate = certificate_make("127.0.0.1", -DAY_S, DAY_S);
  const int fd = mkstemp(authority);
  const ssize_t n = write(fd, certificate.text.data, certificate.text.n);
  close(fd);
  return n == (ssize_t)certificate.text.n ? 0 : -1;
}

static int drop_certificate(void) {
  certificate_close(&certificate);
  return unlink(authority);
}

static int open_server(void **state) {
  struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
  socklen_t n = sizeof address;
  (void)state;
  if (make_certificate() != 0) return -1;
  listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
  connection = -1;
  connections_n = 0;
  if (bind(listener, (struct sockaddr *)&address, n) != 0 || listen(listener, 8) != 0) return -1;
  getsockname(listener, (struct sockaddr *)&address, &n);
  snprintf(url, sizeof url, "https://127.0.0.1:%u/v1/x", ntohs(address.sin_port));
  show(&certificate);
  client = http_client_new(authority);
  return 0;
}

static int close_server(void **state) {
  (void)state;
  hang_up();
  close(listener);
  tls_identity_free(identity);
  identity = NULL;
  bytes_close(&heard);
  bytes_close(&out);
  http_client_reply_close(&reply);
  http_client_free(client);
  return drop_certificate();
}

/* ---- Exchanges ---- */

TEST_WITH(requests_on_one_connection, open_server, close_server) {
  for (int i = 0; i < 3; i++) {
    begin("PUT", "{\"a\":1}");
    hear("\r\n\r\n{\"a\":1}");
    assert_non_null(memmem(heard.data, heard.n, "\r\nHost: 127.0.0.1:", 18));
    say("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}");
    finish();
    assert_int_equal(reply.status, 200);
    assert_true(slice_is(slice_of_bytes(&reply.body), "{}"));
  }
  assert_int_equal(connections_n, 1);
}

/* The server has said that it ends, and that is seen before the next request is sent. */
TEST_WITH(a_connection_that_has_ended_is_not_used, open_server, close_server) {
  for (int i = 0; i < 2; i++) {
    begin("POST", "{}");
    hear("\r\n\r\n{}");
    say("HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n");
    finish();
    assert_int_equal(reply.status, 200);
    tls_end(tls, &out);
    serve();
    if (i == 0) hang_up();
  }
  assert_int_equal(connections_n, 2);
}

TEST_WITH(large_bodies, open_server, close_server) {
  char *json = memory_alloc(LARGE + 1);
  for (size_t i = 0; i < LARGE; i++) json[i] = (char)('0' + i % 10);
  memcpy(json + LARGE - 4, "last", 5);
  begin("PUT", json);
  for (bool is_whole = false; !is_whole;) { /* the server reads less at a time than the client sends */
    assert_false(http_client_turn(client, &listener, 1, connection < 0 ? TURN_MS : 0));
    serve();
    is_whole = heard.n > LARGE && memcmp(heard.data + heard.n - 4, "last", 4) == 0;
  }
  assert_memory_equal(heard.data + heard.n - LARGE, json, LARGE);
  snprintf((char *)heard.data, 100, "HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n", LARGE);
  say((const char *)heard.data);
  say(json);
  for (bool is_done = false; !is_done;) {
    serve();
    is_done = http_client_turn(client, NULL, 0, 0);
  }
  assert_int_equal(reply.status, 200);
  assert_int_equal(reply.body.n, LARGE);
  assert_memory_equal(reply.body.data, json, LARGE);
  free(json);
}

static struct {
  size_t left; /* bytes of the request's body */
  struct bytes came;
} streamed;

static bool rewind_body(void *context) {
  (void)context;
  streamed.left = LARGE;
  return true;
}

static ssize_t read_body(void *context, void *to, size_t n) {
  (void)context;
  const size_t taken = smaller_of(n, streamed.left);
  memset(to, '~', taken);
  streamed.left -= taken;
  return (ssize_t)taken;
}

static bool write_body(void *context, struct slice piece) {
  (void)context;
  bytes_append_slice(&streamed.came, piece);
  return true;
}

TEST_WITH(streams, open_server, close_server) {
  static const struct http_client_stream stream = {
      .type = "text/a", .rewind = rewind_body, .read = read_body, .write = write_body};
  const struct http_client_call call = {.method = "POST", .url = url, .stream = &stream, .timeout_ms = 20000};
  http_client_start(client, &call, &reply);
  while (heard.n < 5 || memcmp(heard.data + heard.n - 5, "0\r\n\r\n", 5) != 0) {
    assert_false(http_client_turn(client, &listener, 1, connection < 0 ? TURN_MS : 0));
    serve();
  }
  size_t body_n = 0;
  for (size_t i = 0; i < heard.n; i++) body_n += heard.data[i] == '~';
  assert_int_equal(body_n, LARGE);
  say("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nyou\r\n0\r\n\r\n");
  finish();
  assert_int_equal(reply.status, 200);
  assert_true(slice_is(slice_of_bytes(&streamed.came), "you"));
  bytes_close(&streamed.came);
}

/* ---- Failures ---- */

/* Somebody on the way can end a connection, but not say that the server has ended it. Neither is a whole
 * answer.
 */
TEST_WITH(a_cut_answer_is_none, open_server, close_server) {
  for (int says_end = 0; says_end < 2; says_end++) {
    begin("POST", "{}");
    hear("\r\n\r\n{}");
    say("HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\nhalf");
    if (says_end) tls_end(tls, &out);
    serve();
    if (!says_end) hang_up();
    finish();
    assert_no_reply("closed the connection in the middle of its response");
    hang_up();
  }
}

TEST_WITH(servers_that_are_not_trusted, open_server, close_server) {
  static const struct {
    const char *host;
    long from_s, until_s;
    const char *reason, *remedy;
  } rows[] = {
      {"127.0.0.1", -DAY_S, DAY_S, "not signed by any CA in authority-", "with --ca"}, /* another one's */
      {"db1.example", -DAY_S, DAY_S, "is not valid for 127.0.0.1", "--node https://NAME:"},
      {"127.0.0.1", -DAY_S, -60, "certificate has expired", "renew the certificate"},
      {"127.0.0.1", 3600, DAY_S, "certificate is not yet valid", "clocks"},
  };
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    struct certificate shown = certificate_make(rows[i].host, rows[i].from_s, rows[i].until_s);
    char trusted[] = "trusted-XXXXXX";
    const int fd = mkstemp(trusted);
    assert_int_equal(write(fd, shown.text.data, shown.text.n), shown.text.n);
    close(fd);
    http_client_free(client);
    client = http_client_new(i == 0 ? authority : trusted);
    show(&shown);
    begin("PUT", "{\"secret\":1}");
    finish();
    assert_no_reply(rows[i].reason);
    assert_no_reply(rows[i].remedy);
    assert_true(reply.says_remedy);
    assert_int_equal(heard.n, 0);
    hang_up();
    unlink(trusted);
    certificate_close(&shown);
  }
}

TEST_WITH(a_file_of_authorities_that_is_none, open_server, close_server) {
  http_client_free(client);
  client = http_client_new("no such file");
  begin("GET", NULL);
  finish();
  assert_no_reply("no such file: No such file or directory");
  assert_int_equal(connections_n, 0);
}

TEST_WITH(a_server_without_tls, open_server, close_server) {
  tls_identity_free(identity);
  identity = NULL;
  begin("GET", NULL);
  while (heard.n == 0) {
    assert_false(http_client_turn(client, &listener, 1, TURN_MS));
    serve();
  }
  say("HTTP/1.1 400 Bad Request\r\nContent-Length: 0\r\n\r\n");
  finish();
  assert_no_reply("does not use TLS: give its address without https://");
  hang_up();
  begin("GET", NULL);
  while (heard.n == 0) {
    assert_false(http_client_turn(client, &listener, 1, TURN_MS));
    serve();
  }
  hang_up();
  finish();
  assert_no_reply("closed the connection before TLS was set up");
}

TEST_WITH(silence_ends_at_the_timeout, open_server, close_server) {
  const struct http_client_call call = {.method = "GET", .url = url, .timeout_ms = 50};
  http_client_start(client, &call, &reply);
  while (!http_client_turn(client, NULL, 0, TURN_MS)) continue;
  assert_no_reply("timed out after 50 ms");
}

/* Goal: the client sends what it was told to, to whom it was told to, gives back what came, and says why when
 * nothing did. Method: the client and the server are both turned by this test, on loopback, so no thread is
 * needed. */
#include "client/http_client.h"

#include "base/memory.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "unit.h"

enum { TURN_MS = 10, TURNS_MAX = 2000, REQUEST_MAX = 8192 };

static struct http_client *client;
static struct http_client_reply reply;
static int listener = -1, connection = -1;
static char url[64];
static char request[REQUEST_MAX]; /* what the server has received */
static size_t request_n;

static bool listen_at(int family, struct sockaddr *address, socklen_t n) {
  listener = socket(family, SOCK_STREAM | SOCK_NONBLOCK, 0);
  return listener >= 0 && bind(listener, address, n) == 0 && listen(listener, 8) == 0 &&
         getsockname(listener, address, &n) == 0;
}

static void set_url(const char *host, in_port_t port) {
  snprintf(url, sizeof url, "http://%s:%u/v1/collections/boats", host, ntohs(port));
}

static in_port_t server_port;

static int open_server(void **state) {
  struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
  (void)state;
  if (!listen_at(AF_INET, (struct sockaddr *)&address, sizeof address)) return -1;
  server_port = address.sin_port;
  set_url("127.0.0.1", server_port);
  client = http_client_new(NULL);
  return client != NULL ? 0 : -1;
}

static void hang_up(void) {
  if (connection >= 0) close(connection);
  connection = -1;
}

static int close_server(void **state) {
  (void)state;
  hang_up();
  if (listener >= 0) close(listener);
  listener = -1;
  http_client_reply_close(&reply);
  http_client_free(client);
  return 0;
}

static void begin(const char *method, const char *json) {
  static struct http_client_call call;
  call = (struct http_client_call){.method = method, .url = url, .json = json, .timeout_ms = 20000};
  request_n = 0;
  http_client_start(client, &call, &reply);
}

static bool is_connected(void) {
  if (connection < 0) connection = accept4(listener, NULL, NULL, SOCK_NONBLOCK);
  return connection >= 0;
}

/* Lets the client and the server go on until the server has received a whole request that ends so. */
static void receive(const char *ending) {
  for (int i = 0; i < TURNS_MAX; i++) {
    assert_false(http_client_turn(client, &listener, 1, TURN_MS));
    if (!is_connected()) continue;
    ssize_t n = recv(connection, request + request_n, REQUEST_MAX - 1 - request_n, 0);
    if (n > 0) request_n += (size_t)n;
    request[request_n] = '\0';
    size_t ending_n = strlen(ending);
    if (request_n >= ending_n && strcmp(request + request_n - ending_n, ending) == 0) return;
  }
  fail_msg("no request that ends so: %s", request);
}

static void finish(void) {
  for (int i = 0; i < TURNS_MAX; i++)
    if (http_client_turn(client, NULL, 0, TURN_MS)) return;
  fail_msg("no reply");
}

static void say(const char *bytes) {
  assert_int_equal(send(connection, bytes, strlen(bytes), 0), strlen(bytes));
}

static void answer(const char *bytes) {
  say(bytes);
  finish();
}

static void assert_no_reply(const char *because) {
  assert_int_equal(reply.status, 0);
  if (strstr(reply.error, because) == NULL) fail_msg("not \"%s\": %s", because, reply.error);
}

static void assert_body(const char *expected) {
  assert_true(slice_is(slice_of_bytes(&reply.body), expected));
}

TEST_WITH(a_write_and_its_answer, open_server, close_server) {
  begin("PUT", "{\"seats\":2}");
  receive("\r\n\r\n{\"seats\":2}");
  assert_true(strncmp(request, "PUT /v1/collections/boats HTTP/1.1\r\n", 36) == 0);
  assert_non_null(strstr(request, "\r\nContent-Type: application/json\r\n"));
  assert_non_null(strstr(request, "\r\nContent-Length: 11\r\n"));
  answer("HTTP/1.1 201 Created\r\netag: \"17\"\r\nLocation:/v1/x \r\ncoracle-revision: 18\r\nContent-Length: "
         "3\r\n\r\n{ }");
  assert_int_equal(reply.status, 201);
  assert_string_equal(reply.reason, "Created");
  assert_string_equal(reply.etag, "\"17\"");
  assert_string_equal(reply.location, "/v1/x");
  assert_int_equal(reply.revision, 18);
  assert_body("{ }");
}

/* A redirect, because the demo wants to show it. */
TEST_WITH(a_redirect_is_an_answer, open_server, close_server) {
  begin("POST", "{}");
  receive("\r\n\r\n{}");
  answer("HTTP/1.1 307 Temporary Redirect\r\nLocation: http://127.0.0.1:1/x\r\nContent-Length: 0\r\n\r\n");
  assert_int_equal(reply.status, 307);
  assert_string_equal(reply.location, "http://127.0.0.1:1/x");
}

/* A proxy may have put both challenges into one field. */
TEST_WITH(credentials_and_the_nonce_for_them, open_server, close_server) {
  static const char *const challenges[] = {
      "WWW-Authenticate: Bearer realm=\"coracle\"\r\nWWW-Authenticate: Coracle-Secret nonce=\"0a1b\"\r\n",
      "www-authenticate: Bearer realm=\"coracle\", Coracle-Secret nonce=\"0a1b\"\r\n",
      "WWW-Authenticate: Coracle-Secret nonce=\"0a1b\r\n", ""};
  for (size_t i = 0; i < sizeof challenges / sizeof *challenges; i++) {
    const struct http_client_call call = {
        .method = "GET", .url = url, .authorization = "Bearer abc", .timeout_ms = 20000};
    char text[300];
    request_n = 0;
    http_client_start(client, &call, &reply);
    receive("\r\n\r\n");
    assert_non_null(strstr(request, "\r\nAuthorization: Bearer abc\r\n"));
    snprintf(text, sizeof text, "HTTP/1.1 401 Unauthorized\r\n%sContent-Length: 0\r\n\r\n", challenges[i]);
    answer(text);
    assert_int_equal(reply.status, 401);
    assert_string_equal(reply.nonce, i < 2 ? "0a1b" : "");
  }
}

TEST_WITH(a_connection_is_kept, open_server, close_server) {
  begin("GET", NULL);
  receive("\r\n\r\n");
  answer("HTTP/1.1 200 OK\r\nETag: \"1\"\r\nContent-Length: 1\r\n\r\nx");
  begin("DELETE", NULL);
  receive("\r\n\r\n"); /* on the same connection: no other is accepted */
  assert_true(strncmp(request, "DELETE ", 7) == 0);
  assert_null(strstr(request, "Content-Type"));
  answer("HTTP/1.1 204 No Content\r\n\r\n");
  assert_int_equal(reply.status, 204);
  assert_string_equal(reply.etag, ""); /* nothing is left of the reply before */
  assert_int_equal(reply.revision, 0);
  assert_body("");
}

TEST_WITH(a_head_has_no_body, open_server, close_server) {
  begin("HEAD", NULL);
  receive("\r\n\r\n");
  assert_true(strncmp(request, "HEAD ", 5) == 0);
  answer("HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\n");
  assert_int_equal(reply.status, 200);
}

TEST_WITH(a_refused_connection_is_told, open_server, close_server) {
  close(listener);
  listener = -1;
  begin("GET", NULL);
  finish();
  assert_no_reply("connect");
  assert_no_reply(strerror(ECONNREFUSED));
}

TEST_WITH(a_cut_answer_is_none, open_server, close_server) {
  begin("GET", NULL);
  receive("\r\n\r\n");
  say("HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\nhalf");
  hang_up();
  finish();
  assert_no_reply("in the middle of its response");
  assert_body("");
}

/* One that ends with the connection could be half of it. */
TEST_WITH(an_answer_without_an_end_is_none, open_server, close_server) {
  begin("GET", NULL);
  receive("\r\n\r\n");
  answer("HTTP/1.1 200 OK\r\n\r\nwhole?");
  assert_no_reply("does not state its length");
}

TEST_WITH(a_chunked_answer_comes_bit_by_bit, open_server, close_server) {
  static const char *const pieces[] = {"HTTP/1.1 200 OK\r\nTransfer-Enc", "oding: chunked\r\n\r\n5\r\nah",
                                       "oy \r\n", "3\r\nyou\r\n0\r\n"};
  begin("GET", NULL);
  receive("\r\n\r\n");
  for (size_t i = 0; i < sizeof pieces / sizeof *pieces; i++) {
    say(pieces[i]);
    assert_false(http_client_turn(client, NULL, 0, 1));
  }
  answer("\r\n");
  assert_int_equal(reply.status, 200);
  assert_body("ahoy you");
}

/* ---- Servers that close ---- */

TEST_WITH(a_server_may_close_behind_its_answer, open_server, close_server) {
  for (int said = 0; said < 2; said++) {
    begin("POST", "{}");
    receive("\r\n\r\n{}"); /* on a new connection each time */
    answer(said ? "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 0\r\n\r\n"
                : "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n");
    assert_int_equal(reply.status, 200);
    hang_up();
  }
}

/* It closes a connection that was kept when the next request is on its way there. */
static void close_under_the_next(const char *method, const char *json, const char *ending) {
  begin("GET", NULL);
  receive("\r\n\r\n");
  answer("HTTP/1.1 204 No Content\r\n\r\n");
  begin(method, json);
  receive(ending);
  hang_up();
  request_n = 0;
}

TEST_WITH(what_does_no_harm_twice_is_asked_again, open_server, close_server) {
  close_under_the_next("PUT", "{}", "\r\n\r\n{}");
  receive("\r\n\r\n{}");
  answer("HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n");
  assert_int_equal(reply.status, 200);
}

TEST_WITH(a_post_is_not_asked_again, open_server, close_server) {
  close_under_the_next("POST", "{}", "\r\n\r\n{}");
  finish();
  assert_no_reply("without a response");
}

/* ---- Large bodies ---- */

static char *large_json(size_t n) {
  char *json = memory_alloc(n + 1);
  for (size_t i = 0; i < n; i++) json[i] = (char)('0' + i % 10);
  json[n] = '\0';
  return json;
}

TEST_WITH(a_large_body_each_way, open_server, close_server) {
  enum { LARGE = 8 << 20 };
  char *json = large_json(LARGE), *echo = memory_alloc(LARGE), head[80];
  size_t head_n = 0, taken_n = 0, sent_n = 0;
  bool done = false;

  begin("PUT", json);
  while (taken_n < LARGE) {
    assert_false(http_client_turn(client, &listener, 1, 1));
    if (!is_connected()) continue;
    if (head_n == 0) { /* it is there at once, with some of the body, since the client sends both together */
      ssize_t n = recv(connection, request, REQUEST_MAX - 1, MSG_PEEK);
      if (n <= 0) continue;
      request[n] = '\0';
      assert_non_null(strstr(request, "\r\n\r\n"));
      head_n = (size_t)(strstr(request, "\r\n\r\n") + 4 - request);
      assert_int_equal(recv(connection, request, head_n, 0), head_n);
    }
    ssize_t n = recv(connection, echo + taken_n, LARGE - taken_n, 0);
    if (n > 0) taken_n += (size_t)n;
  }
  assert_memory_equal(echo, json, LARGE);

  snprintf(head, sizeof head, "HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n", LARGE);
  say(head);
  while (!done) {
    ssize_t n = sent_n < LARGE ? send(connection, echo + sent_n, LARGE - sent_n, 0) : 0;
    if (n > 0) sent_n += (size_t)n;
    done = http_client_turn(client, NULL, 0, TURN_MS);
  }
  assert_int_equal(reply.status, 200);
  assert_int_equal(reply.body.n, LARGE);
  assert_memory_equal(reply.body.data, json, LARGE);
  free(json);
  free(echo);
}

TEST_WITH(an_answer_over_the_limit_is_none, open_server, close_server) {
  char head[80];
  begin("GET", NULL);
  receive("\r\n\r\n");
  snprintf(head, sizeof head, "HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n",
           HTTP_CLIENT_BODY_BYTES_MAX + 1);
  answer(head);
  assert_no_reply("larger than 64 MiB");
}

/* A server may refuse a body at its head, and read no more of it. */
TEST_WITH(an_answer_may_come_before_the_end_of_the_request, open_server, close_server) {
  char *json = large_json(32 << 20);
  begin("PUT", json);
  while (!is_connected()) assert_false(http_client_turn(client, &listener, 1, TURN_MS));
  answer("HTTP/1.1 413 Content Too Large\r\nConnection: close\r\nContent-Length: 0\r\n\r\n");
  assert_int_equal(reply.status, 413);
  free(json);
}

/* ---- Streams ---- */

/* What is sent, three bytes at a time, and what has come. */
static struct {
  const char *text;
  size_t at;
  unsigned rewinds;
  struct bytes came;
  bool is_full;
} streamed;

static bool rewind_text(void *context) {
  assert_ptr_equal(context, &streamed);
  streamed.at = 0;
  return ++streamed.rewinds < 3;
}

static ssize_t read_text(void *context, void *to, size_t n) {
  const size_t rest = strlen(streamed.text) - streamed.at, taken = rest < 3 ? rest : 3;
  (void)context;
  assert_true(n >= taken);
  memcpy(to, streamed.text + streamed.at, taken);
  streamed.at += taken;
  return (ssize_t)taken;
}

static bool write_text(void *context, struct slice piece) {
  (void)context;
  bytes_append_slice(&streamed.came, piece);
  return !streamed.is_full;
}

static const struct http_client_stream both_ways = {.context = &streamed,
                                                    .accept = "text/b",
                                                    .type = "text/a",
                                                    .rewind = rewind_text,
                                                    .read = read_text,
                                                    .write = write_text};

static void begin_stream(const char *text) {
  static struct http_client_call call;
  call = (struct http_client_call){.method = "POST", .url = url, .stream = &both_ways, .timeout_ms = 20000};
  bytes_close(&streamed.came);
  streamed.text = text;
  streamed.is_full = false;
  request_n = 0;
  http_client_start(client, &call, &reply);
}

TEST_WITH(a_stream_each_way, open_server, close_server) {
  streamed.rewinds = 0;
  begin_stream("ahoy");
  receive("\r\n\r\n3\r\naho\r\n1\r\ny\r\n0\r\n\r\n");
  assert_non_null(strstr(request, "\r\nContent-Type: text/a\r\nTransfer-Encoding: chunked\r\n"));
  assert_non_null(strstr(request, "\r\nAccept: text/b\r\n"));
  say("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\nETag: \"1\"\r\n\r\n2\r\nyo\r\n");
  assert_false(http_client_turn(client, NULL, 0, TURN_MS));
  answer("1\r\nu\r\n0\r\n\r\n");
  assert_int_equal(reply.status, 200);
  assert_string_equal(reply.etag, "\"1\"");
  assert_true(slice_is(slice_of_bytes(&streamed.came), "you"));
  assert_body("");
  begin_stream(""); /* on the same connection; a proxy has gathered the answer */
  receive("\r\n\r\n0\r\n\r\n");
  answer("HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\nall");
  assert_true(slice_is(slice_of_bytes(&streamed.came), "all"));
  begin_stream("");
  finish();
  assert_no_reply("can be read only once");
  bytes_close(&streamed.came);
}

/* Why it is refused is for people, and no part of what was asked for. */
TEST_WITH(a_refusal_is_gathered, open_server, close_server) {
  streamed.rewinds = 0;
  begin_stream("ahoy");
  while (!is_connected()) assert_false(http_client_turn(client, NULL, 0, TURN_MS));
  answer("HTTP/1.1 409 Conflict\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nno\r\n0\r\n\r\n");
  assert_int_equal(reply.status, 409);
  assert_body("no");
  assert_int_equal(streamed.came.n, 0);
}

TEST_WITH(a_stream_that_ends_early_is_none, open_server, close_server) {
  streamed.rewinds = 0;
  begin_stream("");
  receive("0\r\n\r\n");
  say("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nyo\r\n");
  hang_up();
  finish();
  assert_no_reply("in the middle of its response");
  begin_stream("");
  receive("0\r\n\r\n");
  streamed.is_full = true;
  answer("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nyo\r\n");
  assert_no_reply("cannot save");
  bytes_close(&streamed.came);
}

/* ---- Hosts ---- */

TEST_WITH(an_ipv6_address_in_brackets, open_server, close_server) {
  struct sockaddr_in6 address = {.sin6_family = AF_INET6, .sin6_addr = IN6ADDR_LOOPBACK_INIT};
  close(listener);
  if (!listen_at(AF_INET6, (struct sockaddr *)&address, sizeof address)) SKIP("there is no IPv6 here");
  set_url("[::1]", address.sin6_port);
  begin("GET", NULL);
  receive("\r\n\r\n");
  assert_non_null(strstr(request, "\r\nHost: [::1]:"));
  answer("HTTP/1.1 204 No Content\r\n\r\n");
  assert_int_equal(reply.status, 204);
}

/* Where localhost is ::1 first, nobody listens there. */
TEST_WITH(a_name_with_several_addresses, open_server, close_server) {
  struct addrinfo *found;
  if (getaddrinfo("localhost", NULL, NULL, &found) != 0) SKIP("localhost has no address here");
  freeaddrinfo(found);
  set_url("localhost", server_port);
  begin("GET", NULL);
  receive("\r\n\r\n");
  answer("HTTP/1.1 204 No Content\r\n\r\n");
  assert_int_equal(reply.status, 204);
}

TEST_WITH(a_url_that_is_none, open_server, close_server) {
  snprintf(url, sizeof url, "ftp://127.0.0.1/");
  begin("GET", NULL);
  finish();
  assert_no_reply("http://");
}

/* ---- Waiting ---- */

TEST_WITH(silence_ends_at_the_timeout, open_server, close_server) {
  const struct http_client_call call = {.method = "GET", .url = url, .timeout_ms = 50};
  http_client_start(client, &call, &reply);
  finish();
  assert_no_reply("timed out after 50 ms");
}

TEST_WITH(the_next_request_replaces_one_under_way, open_server, close_server) {
  begin("GET", NULL);
  receive("\r\n\r\n");
  hang_up();
  begin("PUT", "{}");
  receive("\r\n\r\n{}");
  answer("HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n");
  assert_int_equal(reply.status, 200);
}

TEST_WITH(no_proxy_comes_between, open_server, close_server) {
  setenv("http_proxy", "http://127.0.0.1:1", 1);
  begin("GET", NULL);
  receive("\r\n\r\n");
  unsetenv("http_proxy");
  answer("HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n");
  assert_int_equal(reply.status, 200);
}

TEST_WITH(other_descriptors_wake_it, open_server, close_server) {
  int ends[2];
  assert_int_equal(pipe(ends), 0);
  begin("GET", NULL);
  receive("\r\n\r\n");
  assert_int_equal(write(ends[1], "x", 1), 1);
  /* With nothing to wake it, this would wait for the end of the request, its timeout. */
  assert_false(http_client_turn(client, ends, 1, 600000));
  close(ends[0]);
  close(ends[1]);
}

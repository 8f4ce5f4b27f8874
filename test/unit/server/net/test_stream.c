/* Goal: bytes go both ways whole and in order, whatever the client does; a stream that closes lets what was
 * written leave; the node hears of every end once, and of nothing else. Method: serve() in a child process
 * with the fake node, and real TCP clients. */
#include "net_harness.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "unit.h"

static struct server server;

static int start_server(void **state) {
  (void)state;
  struct serve_options options = net_options(&server, "a");
  server_start(&server, &options);
  return server.http.family == ADDRESS_NONE;
}

static int stop_server(void **state) {
  (void)state;
  server_stop(&server);
  return 0;
}

/* Asks until the answer is a number in that range. */
static void ask_until(int fd, const char *question, int least, int most) {
  uint64_t deadline_ms = net_now_ms() + NET_TIMEOUT_MS;
  do {
    net_say(fd, question);
    const int answer = atoi(net_hear(fd));
    if (answer >= least && answer <= most) return;
    net_sleep_ms(5);
  } while (net_now_ms() < deadline_ms);
  fail_msg("%s: never %d to %d", question, least, most);
}

/* The node counts streams itself: they are gone when it was told of their end. */
static void expect_streams(int fd, int n) {
  ask_until(fd, "streams", n, n);
}

TEST_WITH(test_many_at_a_time, start_server, stop_server) {
  int fds[300];
  char line[32];
  for (size_t i = 0; i < 300; i++) fds[i] = net_connect(&server.http);
  for (int turn = 0; turn < 3; turn++) {
    for (size_t i = 0; i < 300; i++) {
      snprintf(line, sizeof line, "echo %zu-%d", i, turn);
      net_say(fds[i], line);
    }
    for (size_t i = 0; i < 300; i++) {
      snprintf(line, sizeof line, "%zu-%d", i, turn);
      net_expect(fds[i], line);
    }
  }
  for (size_t i = 1; i < 300; i++) close(fds[i]);
  expect_streams(fds[0], 1);
  close(fds[0]);
}

TEST_WITH(test_commands_in_one_packet_are_answered_in_order, start_server, stop_server) {
  int fd = net_connect(&server.http);
  char text[ADDRESS_TEXT_MAX];
  const struct address own = net_address_of(fd);
  net_say(fd, "echo a\ntwice b\necho c\nstreams\nclient");
  net_expect(fd, "a");
  net_expect(fd, "bb");
  net_expect(fd, "c");
  net_expect(fd, "1");
  net_expect(fd, address_format(&own, text));
  close(fd);
}

enum { BIG = 16 * 1024 * 1024 };

/* A closing stream waits only a few seconds for its reader, so this compares whole buffers. */
static void expect_pattern(int fd, size_t n) {
  enum { PERIOD = 23 };
  static char buffer[64 * 1024], pattern[sizeof buffer + PERIOD];
  for (size_t i = 0; i < sizeof pattern; i++) pattern[i] = (char)('a' + i % PERIOD);
  for (size_t at = 0; at < n;) {
    ssize_t got = net_read(fd, buffer, n - at < sizeof buffer ? n - at : sizeof buffer);
    assert_true(got > 0);
    assert_true(memcmp(buffer, pattern + at % PERIOD, (size_t)got) == 0);
    at += (size_t)got;
  }
}

/* A slow reader gets all of it, in order, while others are served; DRAINED comes when all has left and not
 * before. */
TEST_WITH(test_slow_reader, start_server, stop_server) {
  int slow = net_connect(&server.http), other = net_connect(&server.http);
  char line[64];
  snprintf(line, sizeof line, "big %d\nbig %d\ndrained", BIG, BIG);
  net_say(slow, line);
  net_sleep_ms(100);
  net_say(other, "echo meanwhile");
  net_expect(other, "meanwhile");
  expect_pattern(slow, BIG);
  expect_pattern(slow, BIG);
  net_expect(slow, "0");
  ask_until(slow, "drained", 1, 1);
  close(slow);
  close(other);
}

/* What waits in a socket is read in pieces, with a turn for each, when the node has enough to do. */
TEST_WITH(test_a_busy_node_reads_little_in_a_turn, start_server, stop_server) {
  static char text[1024 * 1024];
  int fd = net_connect(&server.http);
  memset(text, 'x', sizeof text);
  net_say(fd, "busy\npause 100");
  net_write(fd, text, sizeof text);
  net_say(fd, "\nmost");
  net_expect(fd, "resumed");
  assert_in_range(atoi(net_hear(fd)), 1000, 64 * 1024);
  close(fd);
}

/* A stream that writes again whenever it is drained, and a client that reads as fast as it can: the others
 * are served all the same. */
TEST_WITH(test_endless_stream_leaves_the_others_their_turn, start_server, stop_server) {
  static char buffer[256 * 1024];
  int endless = net_connect(&server.http), other = net_connect(&server.http);
  net_say(endless, "endless");
  for (size_t total = 0; total < 16 * 1024 * 1024;) {
    ssize_t n = net_read(endless, buffer, sizeof buffer);
    assert_true(n > 0);
    total += (size_t)n;
    net_say(other, "echo here");
    net_expect(other, "here");
  }
  close(endless);
  expect_streams(other, 1);
  close(other);
}

TEST_WITH(test_close_lets_writes_leave, start_server, stop_server) {
  char line[64];
  int fd = net_connect(&server.http), other = net_connect(&server.http);
  snprintf(line, sizeof line, "big %d\nclose", BIG);
  net_say(fd, line);
  net_sleep_ms(100);
  expect_pattern(fd, BIG);
  net_expect(fd, "bye");
  net_expect_end(fd);
  close(fd);
  expect_streams(other, 1);
  close(other);
}

/* RFC 9112, 9.6: closing while the client still sends would reset the connection and may lose the answer. */
TEST_WITH(test_close_does_not_reset_a_client_that_still_sends, start_server, stop_server) {
  DEADLINES();
  static char body[1024 * 1024];
  memset(body, 'x', sizeof body);
  for (int i = 0; i < 5; i++) {
    int fd = net_connect(&server.http);
    net_say(fd, "close");
    for (int j = 0; j < 8; j++) net_write(fd, body, sizeof body);
    net_expect(fd, "bye");
    net_expect_end(fd);
    close(fd);
  }
}

/* ... however long it goes on sending, within half a minute. */
TEST_WITH(test_close_waits_for_a_client_that_sends_for_long, start_server, stop_server) {
  DEADLINES();
  static char body[64 * 1024];
  memset(body, 'x', sizeof body);
  int fd = net_connect(&server.http);
  net_say(fd, "close");
  for (int i = 0; i < 5; i++) {
    net_write(fd, body, sizeof body);
    net_sleep_ms(500);
  }
  net_expect(fd, "bye");
  net_expect_end(fd);
  close(fd);
}

/* It is not waited for forever: a client that does not close is closed, one that does not read too. */
TEST_WITH(test_close_has_deadlines, start_server, stop_server) {
  char line[64];
  int lingering = net_connect(&server.http), stuck = net_connect(&server.http),
      other = net_connect(&server.http);
  const uint64_t start_ms = net_now_ms();
  snprintf(line, sizeof line, "big %d\nclose", BIG);
  net_say(stuck, line);
  net_say(lingering, "close");
  net_expect(lingering, "bye");
  ask_until(other, "streams", 1, 2);
  assert_true(net_now_ms() - start_ms >= 1500);
  expect_streams(other, 1);
  assert_true(net_now_ms() - start_ms >= 4500);
  close(lingering);
  close(stuck);
  close(other);
}

/* Its descriptor is free before anything else is read, though the client does not close its side. */
TEST_WITH(test_drop_closes_at_once, start_server, stop_server) {
  int fd = net_connect(&server.http), other = net_connect(&server.http);
  net_say(other, "echo here");
  net_expect(other, "here");
  net_say(fd, "drop");
  net_expect_end(fd);
  net_say(other, "streams");
  net_expect(other, "1");
  close(fd);
  close(other);
}

/* The client closes its side while its answer still leaves. */
TEST_WITH(test_half_close, start_server, stop_server) {
  char line[64];
  int fd = net_connect(&server.http), other = net_connect(&server.http);
  snprintf(line, sizeof line, "big %d", BIG);
  net_say(fd, line);
  assert_return_code(shutdown(fd, SHUT_WR), errno);
  net_sleep_ms(100);
  expect_pattern(fd, BIG);
  net_expect_end(fd);
  expect_streams(other, 1);
  close(fd);
  close(other);
}

/* A reset in the middle of a write, and during a close. */
TEST_WITH(test_reset, start_server, stop_server) {
  struct linger reset = {.l_onoff = 1};
  char line[64];
  int other = net_connect(&server.http);
  snprintf(line, sizeof line, "big %d", BIG);
  for (int i = 0; i < 20; i++) {
    int fd = net_connect(&server.http);
    net_say(fd, line);
    if (i % 2 == 0) net_say(fd, "close");
    net_sleep_ms(2);
    assert_return_code(setsockopt(fd, SOL_SOCKET, SO_LINGER, &reset, sizeof reset), errno);
    close(fd);
  }
  expect_streams(other, 1);
  close(other);
}

TEST_WITH(test_pause_and_resume, start_server, stop_server) {
  int fd = net_connect(&server.http);
  const uint64_t start_ms = net_now_ms();
  net_say(fd, "echo before\npause 200"); /* one packet, so that the next one comes later */
  net_expect(fd, "before");
  net_say(fd, "echo after");
  net_expect(fd, "resumed");
  net_expect(fd, "after");
  assert_true(net_now_ms() - start_ms >= 200);
  close(fd);
}

TEST_WITH(test_wake_is_never_early, start_server, stop_server) {
  int fd = net_connect(&server.http);
  static const char *const lines[] = {"wake 0", "wake 1", "wake 20", "wake 150"};
  for (size_t i = 0; i < 4; i++) {
    int late_ms;
    net_say(fd, lines[i]);
    assert_int_equal(sscanf(net_hear(fd), "tick %d", &late_ms), 1);
    assert_true(late_ms >= 0);
  }
  close(fd);
}

TEST_WITH(test_outbound, start_server, stop_server) {
  char line[ADDRESS_TEXT_MAX + 16], text[ADDRESS_TEXT_MAX];
  struct address nobody = net_free_udp_address();
  int fd = net_connect(&server.http);

  /* To itself: both ends are the fake node's. */
  snprintf(line, sizeof line, "connect %s", address_format(&server.http, text));
  net_say(fd, line);
  net_expect(fd, "connected");
  net_say(fd, "streams\nwrite echo hello");
  net_expect(fd, "3");
  net_expect(fd, "received hello");
  net_say(fd, "write hangup");
  net_expect(fd, "ended");
  expect_streams(fd, 1);

  /* Refused: its end is all that is told. */
  snprintf(line, sizeof line, "connect %s", address_format(&nobody, text));
  net_say(fd, line);
  net_expect(fd, "ended");
  expect_streams(fd, 1);
  close(fd);
}

/* node_accept() says no: the connection is closed, and the next is taken when there is room again. */
TEST_WITH(test_more_than_the_node_takes, start_server, stop_server) {
  int fds[500];
  char byte;
  for (size_t i = 0; i < 500; i++) fds[i] = net_connect(&server.http);
  expect_streams(fds[0], 500);
  int refused = net_connect(&server.http);
  assert_true(net_read(refused, &byte, 1) <= 0);
  close(refused);
  for (size_t i = 1; i < 500; i++) close(fds[i]);
  expect_streams(fds[0], 1);
  int fd = net_connect(&server.http);
  net_say(fd, "echo again");
  net_expect(fd, "again");
  close(fd);
  close(fds[0]);
}

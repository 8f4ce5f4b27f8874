/* Goal: both sides of a connection understand each other, however their bytes are cut, and nobody hears what
 * was not said. */
#include "certificates.h"
#include "tls/tls.h"

#include <stdlib.h>
#include <unistd.h>

#include "unit.h"

enum { DAY_S = 24 * 60 * 60 };

static struct tls_identity *identity_of(const struct certificate *certificate) {
  char why[TLS_WHY_BYTES] = "";
  const struct tls_text text = {"server.pem", slice_of_bytes(&certificate->text)},
                        key = {"server.key", slice_of_bytes(&certificate->key)};
  struct tls_identity *identity = tls_identity_new(&text, &key, why);
  assert_string_equal(why, "");
  assert_non_null(identity);
  return identity;
}

static struct tls_authorities *trust(const struct certificate *certificate) {
  char why[TLS_WHY_BYTES] = "", path[] = "authority-XXXXXX";
  const int fd = mkstemp(path);
  assert_int_equal(write(fd, certificate->text.data, certificate->text.n), certificate->text.n);
  struct tls_authorities *authorities = tls_authorities_new(path, why);
  close(fd);
  unlink(path);
  assert_string_equal(why, "");
  return authorities;
}

/* One side of a connection, with what it has heard, and what is on its way to the other. */
struct side {
  struct tls *tls;
  struct bytes heard, sent;
};

static void side_close(struct side *side) {
  tls_connection_free(side->tls);
  bytes_close(&side->heard);
  bytes_close(&side->sent);
}

/* Brings what `from` has sent to `to`, in pieces of at most so many bytes. */
static void carry(struct side *from, struct side *to, size_t piece) {
  for (size_t at = 0; at < from->sent.n; at += piece)
    tls_receive(to->tls, from->sent.data + at, smaller_of(piece, from->sent.n - at), &to->heard, &to->sent);
  from->sent.n = 0;
}

static void talk(struct side *client, struct side *server, size_t piece) {
  tls_receive(client->tls, NULL, 0, &client->heard, &client->sent);
  while (client->sent.n > 0 || server->sent.n > 0) {
    carry(client, server, piece);
    carry(server, client, piece);
  }
}

TEST(any_pieces_will_do) {
  struct certificate certificate = certificate_make("db1.test", -DAY_S, DAY_S);
  struct tls_identity *identity = identity_of(&certificate);
  struct tls_authorities *authorities = trust(&certificate);
  static const size_t pieces[] = {1, 2, 3, 5, 7, 64, 1000, 100000};
  char *large = malloc(100000);
  memset(large, 'x', 100000);
  for (size_t i = 0; i < sizeof pieces / sizeof *pieces; i++) {
    struct side client = {.tls = tls_connect(authorities, "db1.test")},
                server = {.tls = tls_accept(identity)};
    tls_send(client.tls, "too early", 9, &client.sent);
    assert_int_equal(client.sent.n, 0);
    talk(&client, &server, pieces[i]);
    assert_int_equal(tls_state(client.tls), TLS_IS_OPEN);
    assert_int_equal(tls_state(server.tls), TLS_IS_OPEN);
    tls_send(client.tls, "hello", 5, &client.sent);
    tls_send(client.tls, " there", 6, &client.sent);
    carry(&client, &server, pieces[i]);
    assert_true(slice_is(slice_of_bytes(&server.heard), "hello there"));
    tls_send(server.tls, large, 100000, &server.sent);
    carry(&server, &client, pieces[i]);
    assert_int_equal(client.heard.n, 100000);
    assert_memory_equal(client.heard.data, large, 100000);

    /* One side has said everything, and still hears the other. */
    tls_end(client.tls, &client.sent);
    tls_end(client.tls, &client.sent);
    carry(&client, &server, pieces[i]);
    assert_int_equal(tls_state(server.tls), TLS_HAS_ENDED);
    client.heard.n = 0;
    tls_send(server.tls, "bye", 3, &server.sent);
    tls_end(server.tls, &server.sent);
    carry(&server, &client, pieces[i]);
    assert_true(slice_is(slice_of_bytes(&client.heard), "bye"));
    assert_int_equal(tls_state(client.tls), TLS_HAS_ENDED);
    side_close(&client);
    side_close(&server);
  }
  free(large);
  tls_authorities_free(authorities);
  tls_identity_free(identity);
  certificate_close(&certificate);
}

/* A client shakes hands, and says hello. Its byte number `at` is changed, or the last one. False: it has sent
 * fewer. */
static bool say_hello(struct side *client, struct side *server, size_t at, bool is_changed) {
  bool has_spoken = false;
  tls_receive(client->tls, NULL, 0, &client->heard, &client->sent);
  while (client->sent.n > 0) {
    if (!has_spoken && tls_state(client->tls) == TLS_IS_OPEN) {
      tls_send(client->tls, "hello", 5, &client->sent);
      has_spoken = true;
    }
    const bool is_here = at < client->sent.n;
    if (is_here && is_changed) client->sent.data[at] ^= 0x40;
    if (is_here && !is_changed) client->sent.n = at;
    at -= smaller_of(at, client->sent.n);
    carry(client, server, SIZE_MAX);
    if (is_here) return true;
    carry(server, client, SIZE_MAX);
  }
  return false;
}

TEST(any_byte_may_be_the_last_or_wrong) {
  struct certificate certificate = certificate_make("db1.test", -DAY_S, DAY_S);
  struct tls_identity *identity = identity_of(&certificate);
  struct tls_authorities *authorities = trust(&certificate);
  for (int is_changed = 0; is_changed < 2; is_changed++) {
    bool is_there = true;
    for (size_t at = 0; is_there; at++) {
      struct side client = {.tls = tls_connect(authorities, "db1.test")},
                  server = {.tls = tls_accept(identity)};
      is_there = say_hello(&client, &server, at, is_changed);
      assert_int_equal(server.heard.n, is_there ? 0 : 5);
      if (is_there && is_changed) assert_int_not_equal(tls_state(server.tls), TLS_HAS_ENDED);
      if (tls_state(server.tls) == TLS_HAS_FAILED) assert_non_null(tls_why(server.tls));
      side_close(&client);
      side_close(&server);
    }
  }
  tls_authorities_free(authorities);
  tls_identity_free(identity);
  certificate_close(&certificate);
}

TEST(strangers_are_refused) {
  struct certificate certificate = certificate_make("db1.test", -DAY_S, DAY_S),
                     other = certificate_make("db1.test", -DAY_S, DAY_S),
                     expired = certificate_make("db1.test", -2 * DAY_S, -DAY_S),
                     address = certificate_make("192.0.2.7", -DAY_S, DAY_S);
  const struct {
    const struct certificate *server, *trusted;
    const char *host, *why;
  } cases[] = {
      {&certificate, &certificate, "db1.test", NULL},
      {&certificate, &certificate, "DB1.test", NULL},
      {&certificate, &certificate, "db2.test", "hostname mismatch"},
      {&certificate, &certificate, "192.0.2.7", "IP address mismatch"},
      {&address, &address, "192.0.2.7", NULL},
      {&address, &address, "192.0.2.8", "IP address mismatch"},
      {&expired, &expired, "db1.test", "certificate has expired"},
      {&certificate, &other, "db1.test", "self-signed certificate"},
  };
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    struct tls_identity *identity = identity_of(cases[i].server);
    struct tls_authorities *authorities = trust(cases[i].trusted);
    struct side client = {.tls = tls_connect(authorities, cases[i].host)},
                server = {.tls = tls_accept(identity)};
    talk(&client, &server, SIZE_MAX);
    if (cases[i].why == NULL) {
      assert_int_equal(tls_state(client.tls), TLS_IS_OPEN);
    } else {
      assert_int_equal(tls_state(client.tls), TLS_HAS_FAILED);
      assert_string_equal(tls_why(client.tls), cases[i].why);
      assert_int_equal(tls_state(server.tls), TLS_HAS_FAILED); /* the client has told it */
    }
    side_close(&client);
    side_close(&server);
    tls_authorities_free(authorities);
    tls_identity_free(identity);
  }
  certificate_close(&certificate);
  certificate_close(&other);
  certificate_close(&expired);
  certificate_close(&address);
}

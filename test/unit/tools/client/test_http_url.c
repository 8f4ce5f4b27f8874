/* Goal: a URL is taken apart as RFC 3986 says, and what could end up in the wrong place of a request is none.
 * Method: one row for each form. */
#include "client/http_url.h"

#include <strings.h>

#include "unit.h"

static const struct {
  const char *url, *authority, *host, *port, *target;
} good[] = {
    {"http://127.0.0.1:8001/v1/x?a=b", "127.0.0.1:8001", "127.0.0.1", "8001", "/v1/x?a=b"},
    {"http://[::1]:8001/", "[::1]:8001", "::1", "8001", "/"},
    {"http://[fe80::1]", "[fe80::1]", "fe80::1", "80", ""},
    {"HTTP://boats.example", "boats.example", "boats.example", "80", ""},
    {"https://boats.example/x", "boats.example", "boats.example", "443", "/x"},
    {"Https://[::1]:8001", "[::1]:8001", "::1", "8001", ""},
    {"http://boats.example:/", "boats.example:", "boats.example", "80", "/"},
    {"http://boats.example?a=b#c", "boats.example", "boats.example", "80", "?a=b"},
    {"http://boats.example/a@b:c", "boats.example", "boats.example", "80", "/a@b:c"},
};

static const char *const bad[] = {
    "",
    "127.0.0.1:8001/",
    "ftp://127.0.0.1/",
    "http://",
    "https://",
    "http:///v1",
    "http://:8001/",
    "http://ada@127.0.0.1/",
    "http://127.0.0.1:0/",
    "http://127.0.0.1:65536/",
    "http://127.0.0.1:80a/",
    "http://[::1/",
    "http://[]/",
    "http://[::1]8001/",
    "http://127.0.0.1/a b",
    "http://127.0.0.1/\r\nHost: x",
    "http://127.0.0.1/\xc3\xa4",
};

TEST(urls_are_taken_apart) {
  for (size_t i = 0; i < sizeof good / sizeof *good; i++) {
    struct http_url url;
    assert_int_equal(http_url_parse(good[i].url, &url), 0);
    assert_string_equal(url.authority, good[i].authority);
    assert_string_equal(url.host, good[i].host);
    assert_string_equal(url.port, good[i].port);
    assert_true(slice_is(url.target, good[i].target));
    assert_int_equal(url.is_encrypted, strncasecmp(good[i].url, "https:", 6) == 0);
  }
}

TEST(others_are_refused) {
  for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
    struct http_url url;
    if (http_url_parse(bad[i], &url) != CORACLE_EMALFORMED) fail_msg("taken: %s", bad[i]);
  }
}

/* A host's name has 253 bytes at most (RFC 1035), but a URL may have any. */
TEST(a_long_host_is_refused) {
  char text[HTTP_URL_AUTHORITY_MAX + 16] = "http://";
  struct http_url url;
  memset(text + 7, 'a', HTTP_URL_AUTHORITY_MAX);
  assert_int_equal(http_url_parse(text, &url), CORACLE_EMALFORMED);
  text[7 + HTTP_URL_AUTHORITY_MAX - 1] = '\0';
  assert_int_equal(http_url_parse(text, &url), 0);
}

/* ---- Nodes ---- */

TEST(nodes_in_short) {
  static const struct {
    const char *text, *node, *url; /* NULL: it is none */
  } rows[] = {
      {"db1:8001", "db1:8001", "http://db1:8001/x"},
      {"http://db1:8001", "db1:8001", "http://db1:8001/x"},
      {"HTTPS://[::1]:8001/", "https://[::1]:8001", "https://[::1]:8001/x"},
      {"https://db1:443", "https://db1:443", "https://db1:443/x"},
      {"https://db1", NULL, NULL},
      {"db1", NULL, NULL},
      {"[::1]", NULL, NULL},
      {"db1:8001/v1", NULL, NULL},
      {"https://http://db1:8001", NULL, NULL},
      {"http://https://db1:8001", NULL, NULL},
      {"", NULL, NULL},
  };
  struct bytes url = {0};
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    char node[HTTP_NODE_MAX];
    const bool is_node = http_node_read(rows[i].text, node);
    if (is_node != (rows[i].node != NULL)) fail_msg("%s: %d", rows[i].text, is_node);
    if (!is_node) continue;
    assert_string_equal(node, rows[i].node);
    http_node_url(node, "/x", &url);
    assert_string_equal((const char *)url.data, rows[i].url);
  }
  bytes_close(&url);
}

/* A command that speaks TLS follows no node to another that has none, unless that is on this host. */
TEST(tls_is_not_left) {
  static const struct {
    const char *node, *next;
    bool may;
  } rows[] = {
      {"db1:8001", "db2:8001", true},
      {"db1:8001", "https://db2:8001", true},
      {"https://db1:8001", "https://db2:8001", true},
      {"https://db1:8001", "db2:8001", false},
      {"https://db1:8001", "127.0.0.1.example:8001", false},
      {"https://db1:8001", "[2001:db8::1]:8001", false},
      {"https://db1:8001", "127.0.0.1:8001", true},
      {"https://db1:8001", "127.1.2.3:8001", true},
      {"https://db1:8001", "[::1]:8001", true},
      {"https://db1:8001", "localhost:8001", true},
      {"https://db1:8001", "", false},
  };
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
    if (http_node_may_lead_to(rows[i].node, rows[i].next) != rows[i].may)
      fail_msg("%s to %s", rows[i].node, rows[i].next);
}

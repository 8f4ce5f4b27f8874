/* Goal: browsers get the page at /, and programs the JSON that they always got. The page comes in every state
 * of the cluster, and may do no more than it needs. /openapi.json is the file in docs/, byte for byte;
 * test/structure compares that with the routes and the problems, and test/clients with answers. */
#include <stdio.h>
#include <stdlib.h>

#include "api_client.h"
#include "console/console.h"
#include "coracle/version.h"
#include "unit.h"

#define ACCEPT(types) "Accept: " types "\r\n"
#define BROWSER                                                                                              \
  ACCEPT("text/html,application/xhtml+xml,application/xml;q=0.9,image/avif,image/webp,*/*;q=0.8")

TEST(who_names_xhtml_gets_the_page) {
  static const struct {
    const char *headers;
    bool is_page;
  } cases[] = {
      {BROWSER, true},
      {ACCEPT("text/html, text/plain, application/xhtml+xml, */*;q=0.01"), true}, /* lynx */
      {ACCEPT("text/html"), true},                                                /* wants nothing else */
      {ACCEPT("text/html, text/*;q=0.5, image/*"), true},                         /* w3m */
      {NULL, false},
      {ACCEPT("*/*"), false},
      {ACCEPT("application/json"), false},
      {ACCEPT("application/json, text/plain, */*"), false},
      {ACCEPT("text/html, image/gif, image/jpeg, *; q=.2, */*; q=.2"), false}, /* Java, up to 18 */
      {ACCEPT("text/html, image/gif, image/jpeg, */*; q=0.2"), false},         /* Java */
      {ACCEPT("application/json, application/xhtml+xml;q=0.9"), false},
  };
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    ask(&c, "GET", "/", cases[i].headers, NULL);
    assert_int_equal(c.status, 200);
    const char *type = cases[i].is_page ? "text/html; charset=utf-8" : "application/json";
    if (strcmp(header(&c, "Content-Type"), type) != 0)
      fail_msg("%s%s", cases[i].headers, header(&c, "Content-Type"));
    assert_header(&c, "Vary", cases[i].is_page ? "Accept" : NULL);
    assert_header(&c, "Cache-Control", cases[i].is_page ? "no-cache" : "no-store");
  }
  ask(&c, "GET", "/v1/collections", BROWSER, NULL);
  assert_header(&c, "Content-Type", "application/json");
  client_close(&c);
}

TEST(it_comes_without_a_leader_or_a_cluster) {
  struct client c;
  client_open(&c, LEADERLESS, API_REDIRECT);
  for (c.view.members_n = 3;; c.view.members_n = 0, c.view.has_cluster = false) {
    ask(&c, "GET", "/", BROWSER, NULL);
    assert_int_equal(c.status, 200);
    ask(&c, "GET", "/page/icon.svg", NULL, NULL);
    assert_int_equal(c.status, 200);
    if (!c.view.has_cluster) break;
  }
  client_close(&c);
}

TEST(it_begins_with_who_leads) {
  struct client c;
  char etag[128];
  client_open(&c, LEADER, API_REDIRECT);
  ask(&c, "GET", "/", BROWSER, NULL);
  assert_non_null(strstr(c.body, ">a leads</h1>"));
  snprintf(etag, sizeof etag, "%s", header(&c, "ETag"));
  c.members[0].name = "<b>&";
  ask(&c, "GET", "/", BROWSER, NULL);
  assert_non_null(strstr(c.body, ">&lt;b>&amp; leads</h1>"));
  assert_string_not_equal(header(&c, "ETag"), etag);
  client_close(&c);
  client_open(&c, LEADERLESS, API_REDIRECT);
  ask(&c, "GET", "/", BROWSER, NULL);
  assert_non_null(strstr(c.body, ">No leader</h1>"));
  client_close(&c);
}

TEST(its_files_have_types_and_sizes) {
  static const struct {
    const char *name, *type;
  } files[] = {
      {"index.html", "text/html; charset=utf-8"},
      {"main.js", "text/javascript; charset=utf-8"},
      {"style.css", "text/css; charset=utf-8"},
      {"icon.svg", "image/svg+xml"},
  };
  struct client c;
  char path[64];
  client_open(&c, FOLLOWER, API_REDIRECT);
  for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
    struct console_file file;
    assert_true(console_file(slice_of(files[i].name), &file));
    snprintf(path, sizeof path, "/page/%s", files[i].name);
    ask(&c, "GET", path, NULL, NULL);
    assert_int_equal(c.status, 200);
    assert_header(&c, "Content-Type", files[i].type);
    assert_int_equal(c.body_bytes, file.bytes.n);
    assert_memory_equal(c.body, file.bytes.at, file.bytes.n);
    ask(&c, "HEAD", path, NULL, NULL);
    assert_int_equal(c.status, 200);
    assert_int_equal(strtoul(header(&c, "Content-Length"), NULL, 10), file.bytes.n);
    assert_int_equal(c.body_bytes, 0);
  }
  ask(&c, "GET", "/page/nothing.js", NULL, NULL);
  assert_problem(&c, 404, "not_found");
  ask(&c, "GET", "/page", NULL, NULL);
  assert_problem(&c, 404, "not_found");
  ask(&c, "PUT", "/page/main.js", JSON, "{}");
  assert_problem(&c, 405, "method_not_allowed");
  client_close(&c);
}

TEST(what_a_browser_has_is_not_sent_again) {
  static const char *const known[] = {"%s", "W/%s", "\"other\", %s", "*"};
  static const char *const unknown[] = {"\"other\"", "", "17"};
  struct client c;
  char etag[128], headers[512];
  client_open(&c, LEADER, API_REDIRECT);
  ask(&c, "GET", "/", BROWSER, NULL);
  snprintf(etag, sizeof etag, "%s", header(&c, "ETag"));
  for (size_t i = 0; i < sizeof known / sizeof *known; i++) {
    size_t n = (size_t)snprintf(headers, sizeof headers, BROWSER "If-None-Match: ");
    const char *place = strstr(known[i], "%s");
    const int before = place != NULL ? (int)(place - known[i]) : (int)strlen(known[i]);
    snprintf(headers + n, sizeof headers - n, "%.*s%s\r\n", before, known[i], place != NULL ? etag : "");
    ask(&c, "GET", "/", headers, NULL);
    assert_int_equal(c.status, 304);
    assert_int_equal(c.body_bytes, 0);
    assert_header(&c, "ETag", etag);
    assert_non_null(header(&c, "Content-Security-Policy"));
  }
  for (size_t i = 0; i < sizeof unknown / sizeof *unknown; i++) {
    snprintf(headers, sizeof headers, BROWSER "If-None-Match: %s\r\n", unknown[i]);
    ask(&c, "GET", "/", headers, NULL);
    assert_int_equal(c.status, 200);
  }
  /* The page of before may not ask the new member. */
  c.members[1].http = "127.0.0.1:8004";
  snprintf(headers, sizeof headers, BROWSER "If-None-Match: %s\r\n", etag);
  ask(&c, "GET", "/", headers, NULL);
  assert_int_equal(c.status, 200);
  client_close(&c);
}

TEST(it_may_ask_the_members_and_nobody_else) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  ask(&c, "GET", "/", BROWSER, NULL);
  /* Between the two there is the hash of the style, which browsers hold against it. */
  static const char begin[] = "default-src 'none'; script-src 'self'; style-src 'sha256-",
                    end[] =
                        "='; img-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
                        "connect-src 'self' http://127.0.0.1:8001 http://127.0.0.1:8002 http://*:8003";
  const char *policy = header(&c, "Content-Security-Policy");
  assert_memory_equal(policy, begin, strlen(begin));
  assert_string_equal(policy + strlen(policy) - strlen(end), end);
  assert_header(&c, "X-Content-Type-Options", "nosniff");
  assert_header(&c, "Referrer-Policy", "no-referrer");
  client_close(&c);
}

/* ---- /openapi.json ---- */

static struct bytes file_read(const char *path) {
  struct bytes text = {0};
  FILE *file = fopen(path, "rb");
  assert_non_null(file);
  for (size_t n = 1; n > 0; text.n += n) n = fread(bytes_reserve(&text, 4096), 1, 4096, file);
  assert_int_equal(ferror(file), 0);
  fclose(file);
  return text;
}

TEST(it_is_the_file_on_every_node) {
  struct bytes file = file_read(OPENAPI_FILE);
  char length[32];
  snprintf(length, sizeof length, "%zu", file.n);
  for (enum client_view view = LEADER; view <= LEADERLESS; view++) {
    struct client c;
    client_open(&c, view, API_REDIRECT);
    ask(&c, "GET", "/openapi.json", NULL, NULL);
    assert_int_equal(c.status, 200);
    assert_header(&c, "Content-Type", "application/json");
    assert_header(&c, "Content-Length", length);
    assert_true(slice_equal(slice_of(c.body), slice_of_bytes(&file)));
    ask(&c, "HEAD", "/openapi.json", NULL, NULL);
    assert_int_equal(c.status, 200);
    assert_header(&c, "Content-Length", length);
    assert_string_equal(c.body, "");
    client_close(&c);
  }
  bytes_close(&file);
}

TEST(it_is_this_version) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  ask(&c, "GET", "/openapi.json", NULL, NULL);
  json_t *root = body_json(&c), *info = json_object_get(root, "info");
  assert_int_equal(strncmp(json_string_value(json_object_get(root, "openapi")), "3.1.", 4), 0);
  assert_string_equal(json_string_value(json_object_get(info, "version")), CORACLE_VERSION);
  assert_header(&c, "Server", "coracle/" CORACLE_VERSION);
  json_decref(root);
  client_close(&c);
}

/* Documents on a leader: created, read, replaced, deleted and listed, with the headers that go with each
 * answer. */
#include <stdio.h>
#include <stdlib.h>

#include "api_client.h"
#include "unit.h"

static void open_leader(struct client *c) {
  client_open(c, LEADER, API_REDIRECT);
}

static void assert_body(struct client *c, const char *body) {
  assert_string_equal(c->body, body);
}

static void put(struct client *c, const char *target, const char *body) {
  ask(c, "PUT", target, JSON, body);
  assert_in_range(c->status, 200, 201);
}

/* ---- One document ---- */

TEST(put_creates_then_replaces) {
  struct client c;
  open_leader(&c);
  ask(&c, "PUT", ITEMS "/a", JSON, "{\"id\":\"a\",\"x\":1.10}");
  assert_int_equal(c.status, 201);
  assert_header(&c, "ETag", "\"17\"");
  assert_header(&c, "Content-Type", "application/json");
  assert_header(&c, "Location", NULL);
  assert_body(&c, "{\"id\":\"a\",\"x\":1.10}");
  ask(&c, "PUT", ITEMS "/a", JSON, "{\"x\":2}");
  assert_int_equal(c.status, 200);
  assert_header(&c, "ETag", "\"18\"");
  assert_header(&c, "Coracle-Revision", "18");
  assert_body(&c, "{\"id\":\"a\",\"x\":2}");
  client_close(&c);
}

TEST(reading_gives_the_bytes_and_their_revision) {
  struct client c;
  open_leader(&c);
  put(&c, ITEMS "/a", "{\"x\":1}");
  put(&c, ITEMS "/b", "{}");
  ask(&c, "GET", ITEMS "/a", NULL, NULL);
  assert_int_equal(c.status, 200);
  assert_header(&c, "ETag", "\"17\"");
  assert_header(&c, "Content-Type", "application/json");
  assert_header(&c, "Cache-Control", "no-store");
  assert_header(&c, "Coracle-Revision", "18");
  assert_header(&c, "Coracle-Term", "7");
  assert_header(&c, "Coracle-Node", "a");
  assert_header(&c, "Coracle-Role", "leader");
  assert_header(&c, "Date", "Tue, 14 Nov 2023 22:13:20 GMT");
  assert_header(&c, "Connection", NULL);
  assert_body(&c, "{\"id\":\"a\",\"x\":1}");
  client_close(&c);
}

TEST(head_is_get_without_the_body) {
  struct client c;
  open_leader(&c);
  put(&c, ITEMS "/a", "{\"x\":1}");
  ask(&c, "HEAD", ITEMS "/a", NULL, NULL);
  assert_int_equal(c.status, 200);
  assert_header(&c, "ETag", "\"17\"");
  assert_header(&c, "Content-Length", "16");
  assert_body(&c, "");
  ask(&c, "HEAD", ITEMS "/none", NULL, NULL);
  assert_int_equal(c.status, 404);
  assert_body(&c, "");
  ask(&c, "HEAD", ITEMS, NULL, NULL);
  assert_int_equal(c.status, 200);
  assert_header(&c, "Content-Length", "18");
  assert_body(&c, "");
  client_close(&c);
}

TEST(what_is_not_there_is_404) {
  struct client c;
  open_leader(&c);
  ask(&c, "GET", ITEMS "/a", NULL, NULL);
  assert_problem(&c, 404, "document_not_found");
  ask(&c, "DELETE", ITEMS "/a", NULL, NULL);
  assert_true(c.was_proposed);
  assert_problem(&c, 404, "document_not_found");
  client_close(&c);
}

TEST(delete_takes_it_away) {
  struct client c;
  open_leader(&c);
  put(&c, ITEMS "/a", "{}");
  ask(&c, "DELETE", ITEMS "/a", NULL, NULL);
  assert_int_equal(c.status, 204);
  assert_header(&c, "Content-Type", NULL);
  assert_header(&c, "Content-Length", NULL);
  assert_body(&c, "");
  ask(&c, "GET", ITEMS "/a", NULL, NULL);
  assert_problem(&c, 404, "document_not_found");
  client_close(&c);
}

/* What is stored are the bytes that came, without white space around them, with "id" in front where it was
 * missing. */
TEST(documents_keep_their_bytes) {
  static const struct {
    const char *sent, *stored;
  } rows[] = {
      {"{}", "{\"id\":\"a\"}"},
      {"{ }", "{\"id\":\"a\" }"},
      {" \t\r\n{\"x\" : 0.1}\r\n ", "{\"id\":\"a\",\"x\" : 0.1}"},
      {"{\n  \"x\": [1,  2],\n  \"n\": 1E2\n}\n", "{\"id\":\"a\",\n  \"x\": [1,  2],\n  \"n\": 1E2\n}"},
      {"{\"x\":\"\\u00e9\",\"id\":\"a\"}", "{\"x\":\"\\u00e9\",\"id\":\"a\"}"},
      {"{\"\\u0069d\" : \"\\u0061\"}", "{\"\\u0069d\" : \"\\u0061\"}"},
      {"{\"x\":{\"id\":\"other\"}}", "{\"id\":\"a\",\"x\":{\"id\":\"other\"}}"},
      {"{\"x\":\"{[:\\\"\\\\\"}", "{\"id\":\"a\",\"x\":\"{[:\\\"\\\\\"}"},
      {"{\"x\":\"\\u0000\",\"\\u0000\":1}", "{\"id\":\"a\",\"x\":\"\\u0000\",\"\\u0000\":1}"},
      {"{\"x\":[12345678901234567890123,1e400,-0,0.10]}",
       "{\"id\":\"a\",\"x\":[12345678901234567890123,1e400,-0,0.10]}"},
  };
  struct client c;
  open_leader(&c);
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    put(&c, ITEMS "/a", rows[i].sent);
    assert_body(&c, rows[i].stored);
    ask(&c, "GET", ITEMS "/a", NULL, NULL);
    assert_body(&c, rows[i].stored);
  }
  client_close(&c);
}

/* An id may hold what a URL or a JSON string must escape. */
TEST(ids_are_escaped_where_they_must_be) {
  struct client c;
  open_leader(&c);
  ask(&c, "PUT", ITEMS "/%22%5C%2F%20%C3%A9", JSON, "{}");
  assert_int_equal(c.status, 201);
  json_t *document = body_json(&c);
  assert_string_equal(json_string_value(json_object_get(document, "id")), "\"\\/ \xc3\xa9");
  json_decref(document);
  ask(&c, "POST", ITEMS, JSON, "{\"id\":\"50% <\\r\"}");
  assert_problem(&c, 400, "invalid_id");
  ask(&c, "POST", ITEMS, JSON, "{\"id\":\"50% </\\\"\"}");
  assert_int_equal(c.status, 201);
  assert_header(&c, "Location", ITEMS "/50%25%20%3C%2F%22");
  ask(&c, "GET", header(&c, "Location"), NULL, NULL);
  assert_int_equal(c.status, 200);
  client_close(&c);
}

TEST(post_takes_the_id_of_the_body) {
  struct client c;
  open_leader(&c);
  ask(&c, "POST", ITEMS, JSON, "{\"id\":\"a\",\"x\":1}");
  assert_int_equal(c.status, 201);
  assert_header(&c, "Location", ITEMS "/a");
  assert_header(&c, "ETag", "\"17\"");
  assert_header(&c, "Cache-Control", "no-store");
  assert_body(&c, "{\"id\":\"a\",\"x\":1}");
  ask(&c, "POST", ITEMS, JSON, "{\"id\":\"a\",\"x\":2}");
  assert_problem(&c, 409, "document_exists");
  assert_header(&c, "ETag", "\"17\"");
  json_t *problem = body_json(&c);
  assert_int_equal(json_integer_value(json_object_get(json_object_get(problem, "current"), "x")), 1);
  json_decref(problem);
  client_close(&c);
}

/* An integer is kept as it was sent, and addressed by its digits. */
TEST(integers_are_ids_too) {
  static const struct {
    const char *body, *location;
  } rows[] = {
      {"{\"id\":7}", ITEMS "/7"},
      {"{\"id\" : -5 }", ITEMS "/-5"},
      {"{\"id\":0}", ITEMS "/0"},
      {"{\"id\":12345678901234567890123}", ITEMS "/12345678901234567890123"},
  };
  struct client c;
  open_leader(&c);
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    ask(&c, "POST", ITEMS, JSON, rows[i].body);
    assert_int_equal(c.status, 201);
    assert_header(&c, "Location", rows[i].location);
    assert_body(&c, rows[i].body);
    ask(&c, "GET", rows[i].location, NULL, NULL);
    assert_body(&c, rows[i].body);
  }
  ask(&c, "POST", ITEMS, JSON, "{\"id\":\"7\"}");
  assert_problem(&c, 409, "document_exists");
  put(&c, ITEMS "/7", "{\"id\":7,\"x\":1}");
  put(&c, ITEMS "/7", "{\"id\":\"7\",\"x\":2}");
  ask(&c, "PUT", ITEMS "/7", JSON, "{\"id\":8}");
  assert_problem(&c, 400, "id_mismatch");
  ask(&c, "PUT", ITEMS "/7", JSON, "{\"id\":7.0}");
  assert_problem(&c, 400, "id_mismatch");
  client_close(&c);
}

/* The check of a long body finds the id in one of its slices, and the endpoint gets it after the last. */
TEST(the_id_of_a_long_body_is_found) {
  struct client c;
  struct bytes body = {0};
  open_leader(&c);
  c.budget = 100;
  bytes_printf(&body, "{\"a\":{\"id\":\"inner\"},\"x\":\"%20000s\",\"\\u0069d\":\"late\",\"y\":\"%20000s\"}",
               "", "");
  const char *text = (const char *)body.data;
  ask(&c, "PUT", ITEMS "/inner", JSON, text);
  assert_problem(&c, 400, "id_mismatch");
  ask(&c, "POST", ITEMS, JSON, text);
  assert_true(c.slices > 1);
  assert_header(&c, "Location", ITEMS "/late");
  assert_body(&c, text);
  ask(&c, "POST", ITEMS "?existing=replace", "Content-Type: application/x-ndjson\r\n", text);
  assert_non_null(strstr(c.body, "{\"line\":1,\"status\":200,\"id\":\"late\",\"revision\":"));
  bytes_close(&body);
  client_close(&c);
}

TEST(post_makes_ids_that_sort) {
  struct client c;
  char last[64] = "";
  open_leader(&c);
  for (int i = 0; i < 10; i++) {
    ask(&c, "POST", ITEMS, JSON, "{\"x\":1}");
    assert_int_equal(c.status, 201);
    assert_int_equal(c.answer.n - (size_t)(c.body - (char *)c.answer.data),
                     strlen("{\"id\":\"\",\"x\":1}") + 26);
    char location[64];
    snprintf(location, sizeof location, "%s", header(&c, "Location"));
    assert_memory_equal(c.body + strlen("{\"id\":\""), location + strlen(ITEMS "/"), 26);
    assert_true(strcmp(location, last) > 0);
    memcpy(last, location, sizeof last);
  }
  ask(&c, "GET", ITEMS, NULL, NULL);
  assert_header(&c, "X-Total-Count", "10");
  client_close(&c);
}

TEST(prefer_minimal_leaves_the_body_out) {
  static const char *const minimal[] = {
      "Prefer: return=minimal\r\n",
      "Prefer: wait=10, Return = Minimal; x=y\r\n",
      "Prefer: respond-async\r\nPrefer: return=\"minimal\", return=representation\r\n",
  };
  static const char *const whole[] = {
      "Prefer: return=representation\r\n",
      "Prefer: minimal\r\n",
      "Prefer: return=representation, return=minimal\r\n",
      "Prefer: x=\"a, return=minimal\"\r\n",
      "Prefer: return\r\n",
      "Prefer:\r\n",
  };
  struct client c;
  char headers[256];
  open_leader(&c);
  for (size_t i = 0; i < sizeof minimal / sizeof *minimal; i++) {
    snprintf(headers, sizeof headers, JSON "%s", minimal[i]);
    ask(&c, "PUT", ITEMS "/a", headers, "{}");
    assert_int_equal(c.status, i == 0 ? 201 : 204); /* that it was created is still said */
    assert_header(&c, "Content-Length", i == 0 ? "0" : NULL);
    assert_header(&c, "Content-Type", NULL);
    assert_header(&c, "Preference-Applied", "return=minimal");
    assert_non_null(header(&c, "ETag"));
    assert_header(&c, "Location", NULL);
    assert_body(&c, "");
  }
  for (size_t i = 0; i < sizeof whole / sizeof *whole; i++) {
    snprintf(headers, sizeof headers, JSON "%s", whole[i]);
    ask(&c, "PUT", ITEMS "/a", headers, "{}");
    assert_int_equal(c.status, 200);
    assert_header(&c, "Preference-Applied", NULL);
  }
  ask(&c, "POST", ITEMS, JSON "Prefer: return=minimal\r\n", "{\"id\":\"b\"}");
  assert_int_equal(c.status, 201);
  assert_body(&c, "");
  assert_header(&c, "Location", ITEMS "/b");
  ask(&c, "POST", ITEMS, JSON "Prefer: return=minimal\r\n", "{\"id\":\"b\"}");
  assert_problem(&c, 409, "document_exists");
  client_close(&c);
}

/* The limit counts the stored document, with the id put in front: 64 KiB here. */
TEST(a_document_is_measured_with_its_id) {
  struct client c;
  enum { FRAME = sizeof "{\"id\":\"a\",\"x\":\"\"}" - 1 };
  char *text = malloc(CLIENT_DOCUMENT_BYTES_MAX + 1);
  open_leader(&c);
  for (int over = 0; over <= 1; over++) {
    size_t fill = (size_t)CLIENT_DOCUMENT_BYTES_MAX - FRAME + (size_t)over;
    int n = snprintf(text, CLIENT_DOCUMENT_BYTES_MAX + 1, "{\"x\":\"%0*d\"}", (int)fill, 0);
    assert_true(n < CLIENT_DOCUMENT_BYTES_MAX);
    ask(&c, "PUT", ITEMS "/a", JSON, text);
    if (!over) assert_int_equal(c.status, 201);
  }
  assert_problem(&c, 413, "document_too_large");
  json_t *problem = body_json(&c);
  assert_int_equal(json_integer_value(json_object_get(problem, "limit")), CLIENT_DOCUMENT_BYTES_MAX);
  json_decref(problem);
  free(text);
  client_close(&c);
}

/* ---- Lists ---- */

TEST(an_unknown_collection_is_empty) {
  struct client c;
  open_leader(&c);
  ask(&c, "GET", ITEMS, NULL, NULL);
  assert_int_equal(c.status, 200);
  assert_header(&c, "X-Total-Count", "0");
  assert_header(&c, "Link", NULL);
  assert_header(&c, "Cache-Control", "no-store");
  assert_body(&c, "[]");
  ask(&c, "GET", "/v1/collections", NULL, NULL);
  assert_int_equal(c.status, 200);
  assert_body(&c, "[]");
  client_close(&c);
}

TEST(collections_are_listed_with_their_counts) {
  struct client c;
  open_leader(&c);
  put(&c, ITEMS "/a", "{}");
  put(&c, ITEMS "/b", "{}");
  put(&c, "/v1/collections/A.b-c_1/x", "{}");
  ask(&c, "GET", "/v1/collections", NULL, NULL);
  assert_body(&c, "[{\"name\":\"A.b-c_1\",\"count\":1},{\"name\":\"items\",\"count\":2}]");
  assert_header(&c, "Link", NULL);
  ask(&c, "GET", "/v1/collections?limit=1", NULL, NULL);
  assert_body(&c, "[{\"name\":\"A.b-c_1\",\"count\":1}]");
  assert_header(&c, "Link", "</v1/collections?limit=1&after=A.b-c_1>; rel=\"next\"");
  ask(&c, "GET", "/v1/collections?limit=1&after=A.b-c_1", NULL, NULL);
  assert_body(&c, "[{\"name\":\"items\",\"count\":2}]");
  assert_header(&c, "Link", NULL);
  client_close(&c);
}

TEST(documents_are_listed_in_the_order_of_ids) {
  struct client c;
  open_leader(&c);
  put(&c, ITEMS "/b", "{}");
  put(&c, ITEMS "/a%20%2F", "{}");
  put(&c, ITEMS "/c", "{}");
  put(&c, "/v1/collections/jtems/d", "{}");
  ask(&c, "GET", ITEMS, NULL, NULL);
  assert_header(&c, "X-Total-Count", "3");
  assert_header(&c, "Link", NULL);
  assert_body(&c, "[{\"id\":\"a /\"},{\"id\":\"b\"},{\"id\":\"c\"}]");
  ask(&c, "GET", ITEMS "?limit=1&consistency=stale", NULL, NULL);
  assert_body(&c, "[{\"id\":\"a /\"}]");
  assert_header(&c, "X-Total-Count", "3");
  assert_header(&c, "Link", "<" ITEMS "?limit=1&consistency=stale&after=a%20%2F>; rel=\"next\"");
  ask(&c, "GET", ITEMS "?limit=2&after=a%20%2F", NULL, NULL);
  assert_body(&c, "[{\"id\":\"b\"},{\"id\":\"c\"}]");
  assert_header(&c, "Link", NULL);
  ask(&c, "GET", ITEMS "?after=c", NULL, NULL);
  assert_body(&c, "[]");
  client_close(&c);
}

/* In a query a space may come as '+', and a plus of an id, as Base64 and times with +01:00 have it, as %2B:
 * Link has the latter. In a path '+' is itself. */
TEST(a_plus_in_a_query_is_a_space) {
  static const char *const ids[] = {"2026-01-01T00:00:00+01:00", "New York", "New+York", "a+/=", "b"};
  struct client c;
  char target[128];
  open_leader(&c);
  put(&c, ITEMS "/2026-01-01T00:00:00+01:00", "{}");
  put(&c, ITEMS "/New%20York", "{}");
  put(&c, ITEMS "/New+York", "{}");
  put(&c, ITEMS "/a+%2F=", "{}");
  put(&c, ITEMS "/b", "{}");
  ask(&c, "GET", ITEMS "?after=New+York", NULL, NULL);
  assert_body(&c, "[{\"id\":\"New+York\"},{\"id\":\"a+/=\"},{\"id\":\"b\"}]");
  ask(&c, "GET", ITEMS "?after=New%2BYork", NULL, NULL);
  assert_body(&c, "[{\"id\":\"a+/=\"},{\"id\":\"b\"}]");
  snprintf(target, sizeof target, ITEMS "?limit=1");
  for (size_t i = 0; i < sizeof ids / sizeof *ids; i++) {
    char body[64];
    snprintf(body, sizeof body, "[{\"id\":\"%s\"}]", ids[i]);
    ask(&c, "GET", target, NULL, NULL);
    assert_body(&c, body);
    const char *link = header(&c, "Link");
    assert_int_equal(link != NULL, i + 1 < sizeof ids / sizeof *ids);
    if (link != NULL) snprintf(target, sizeof target, "%.*s", (int)strcspn(link + 1, ">"), link + 1);
  }
  client_close(&c);
}

/* Following Link from page to page gives each document once; 100 to a page unless asked. */
TEST(pages_follow_on_each_other) {
  struct client c;
  char target[256];
  open_leader(&c);
  for (int i = 0; i < 250; i++) {
    snprintf(target, sizeof target, ITEMS "/%03d", i);
    put(&c, target, "{}");
  }
  snprintf(target, sizeof target, ITEMS);
  for (int next = 0; next < 250;) {
    ask(&c, "GET", target, NULL, NULL);
    assert_header(&c, "X-Total-Count", "250");
    json_t *page = body_json(&c);
    assert_int_equal(json_array_size(page), next < 200 ? 100 : 50);
    for (size_t i = 0; i < json_array_size(page); i++, next++) {
      assert_int_equal(atoi(json_string_value(json_object_get(json_array_get(page, i), "id"))), next);
    }
    json_decref(page);
    const char *link = header(&c, "Link");
    assert_int_equal(link != NULL, next < 250);
    if (link != NULL) assert_int_equal(sscanf(link, "<%255[^>]>; rel=\"next\"", target), 1);
  }
  client_close(&c);
}

/* Collections share the leaves of one tree. As this one grows, its end passes each position in a leaf. */
TEST(a_page_ends_with_its_collection) {
  struct client c;
  char target[256];
  open_leader(&c);
  put(&c, ITEMS "2/next", "{}");
  for (int n = 1; n <= 150; n++) {
    snprintf(target, sizeof target, ITEMS "/%03d", n);
    put(&c, target, "{}");
    for (int limit = n > 1 ? n - 1 : 1; limit <= n + 1; limit++) {
      snprintf(target, sizeof target, ITEMS "?limit=%d", limit);
      ask(&c, "GET", target, NULL, NULL);
      json_t *page = body_json(&c);
      assert_int_equal(json_array_size(page), limit < n ? limit : n);
      assert_int_equal(header(&c, "Link") != NULL, limit < n);
      json_decref(page);
    }
  }
  client_close(&c);
}

/* A page ends early rather than grow beyond 2 MiB and a document. */
TEST(pages_are_bounded_in_bytes) {
  struct client c;
  char target[256];
  char *text = malloc(CLIENT_DOCUMENT_BYTES_MAX);
  snprintf(text, CLIENT_DOCUMENT_BYTES_MAX, "{\"x\":\"%0*d\"}", CLIENT_DOCUMENT_BYTES_MAX - 64, 0);
  open_leader(&c);
  for (int i = 0; i < 80; i++) {
    snprintf(target, sizeof target, ITEMS "/%03d", i);
    put(&c, target, text);
  }
  ask(&c, "GET", ITEMS "?limit=1000", NULL, NULL);
  assert_in_range(c.answer.n, 2 * 1024 * 1024, 2 * 1024 * 1024 + 2 * CLIENT_DOCUMENT_BYTES_MAX);
  assert_header(&c, "Link", "<" ITEMS "?limit=1000&after=032>; rel=\"next\"");
  free(text);
  client_close(&c);
}

/* Goal: a backup is every document of every collection with its own bytes, as of one revision; what is
 * restored of it is the same; and nothing less than a whole one is ever taken for it, however its bytes come.
 */
#include <stdio.h>

#include "api_client.h"
#include "backup_fields.h"
#include "unit.h"

#define ALL "/v1/collections"
#define ACCEPT "Accept: application/x-ndjson\r\n"
#define NDJSON "Content-Type: application/x-ndjson\r\n"
#define FIRST "{\"coracle_backup\":1,\"revision\":17,\"documents\":2}\n"
#define LINE_A "{\"collection\":\"c\",\"document\":{\"id\":\"a\"}}\n"
#define LINE_B "{\"collection\":\"d\",\"document\":{\"id\":17}}\n"
#define LAST "{\"end\":true,\"documents\":2}\n"

static void put(struct client *c, const char *path, const char *body) {
  char target[128];
  snprintf(target, sizeof target, ALL "/%s", path);
  ask(c, "PUT", target, JSON, body);
  assert_true(c->status == 200 || c->status == 201);
}

static void restore(struct client *c, const char *query, const char *lines) {
  char target[128];
  snprintf(target, sizeof target, ALL "%s", query);
  ask(c, "POST", target, NDJSON, lines);
}

static void assert_stored(const struct client *c, const char *collection, const char *id, const char *body) {
  const struct store_record *record =
      store_get(replica_store(c->replica), slice_of(collection), slice_of(id));
  if (record == NULL) fail_msg("%s is not there", id);
  if (!slice_is(store_record_body(record), body))
    fail_msg("%s is %.*s", id, (int)record->body_bytes, store_record_body(record).at);
}

/* ---- Taking one ---- */

TEST(a_line_a_document) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  put(&c, "items/b", "{\"id\":\"b\" ,\"x\":1.10}");
  put(&c, "items/17", "{\"id\": 17}");
  put(&c, "a/z", "{\n\t\"id\":\"z\",\r\n\"x\":\"\\\"\\\\\"}");
  ask(&c, "GET", ALL, ACCEPT, NULL);
  assert_int_equal(c.status, 200);
  assert_true(c.read.linearizable);
  assert_header(&c, "Content-Type", "application/x-ndjson");
  assert_header(&c, "Coracle-Revision", "19");
  assert_string_equal(without_time_and_checksum(&c),
                      "{\"coracle_backup\":11,\"revision\":19,\"documents\":3}\n"
                      "{\"collection\":\"a\",\"text\":\"{\\n\\t\\\"id\\\":\\\"z\\\",\\r\\n\\\"x\\\":"
                      "\\\"\\\\\\\"\\\\\\\\\\\"}\"}\n"
                      "{\"collection\":\"items\",\"document\":{\"id\": 17}}\n"
                      "{\"collection\":\"items\",\"document\":{\"id\":\"b\" ,\"x\":1.10}}\n"
                      "{\"end\":true,\"documents\":3}\n");
  ask(&c, "GET", ALL "?limit=1", ACCEPT, NULL);
  assert_problem(&c, 400, "invalid_parameter");
  ask(&c, "GET", ALL, "", NULL);
  assert_string_equal(c.body, "[{\"name\":\"a\",\"count\":1},{\"name\":\"items\",\"count\":2}]");
  client_close(&c);
}

TEST(of_nothing_it_is_whole_too) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  ask(&c, "GET", ALL, ACCEPT, NULL);
  assert_string_equal(without_time_and_checksum(&c),
                      "{\"coracle_backup\":11,\"revision\":16,\"documents\":0}\n"
                      "{\"end\":true,\"documents\":0}\n");
  restore(&c, "", c.body);
  assert_int_equal(c.status, 200);
  assert_string_equal(c.body, "{\"documents\":0,\"created\":0,\"replaced\":0}");
  client_close(&c);
}

/* ---- There and back ---- */

enum { SHORT = 600, LONG = 3 };

static void put_filled(struct client *c, const char *collection, int number, bool has_lines, size_t filling) {
  char path[64];
  struct bytes body = {0};
  snprintf(path, sizeof path, "%s/%03d", collection, number);
  bytes_printf(&body, has_lines ? "{\n  \"id\": \"%03d\",\r\n  \"x\": \"" : "{\"id\":\"%03d\",\"x\":\"",
               number);
  for (size_t i = 0; i < filling; i++) bytes_append_string(&body, "\\\\");
  bytes_append(&body, "\"}", sizeof "\"}");
  put(c, path, (const char *)body.data);
  bytes_close(&body);
}

/* In collections that come in any order; the long ones are checked in slices. */
static void fill(struct client *c) {
  static const char *const collections[] = {"m", "a", "zz", "a.b"};
  for (int i = 0; i < SHORT; i++) put_filled(c, collections[i % 4], i, i % 7 == 0, (size_t)i % 20);
  for (int i = 0; i < LONG; i++) put_filled(c, "long", i, i > 0, CLIENT_DOCUMENT_BYTES_MAX / 2 - 50);
}

static void assert_same_documents(const struct client *a, const struct client *b) {
  const struct store *stores[] = {replica_store(a->replica), replica_store(b->replica)};
  struct slice name = {0};
  uint64_t count;
  assert_int_equal(store_documents(stores[0]), store_documents(stores[1]));
  assert_int_equal(store_bytes(stores[0]), store_bytes(stores[1]));
  while (store_collection_after(stores[0], name, &name, &count)) {
    struct slice last = {0};
    for (struct store_record *r; (r = store_after(stores[0], name, last)) != NULL;
         last = store_record_id(r)) {
      const struct store_record *other = store_get(stores[1], name, store_record_id(r));
      assert_non_null(other);
      assert_true(slice_equal(store_record_body(r), store_record_body(other)));
    }
  }
}

TEST(pieces_and_slices_of_any_size_give_the_same) {
  static const size_t pieces[] = {7, 1000, 0}, budgets[] = {40, 5000, 0};
  struct client from;
  client_open(&from, LEADER, API_REDIRECT);
  fill(&from);
  struct bytes first = {0};
  for (size_t i = 0; i < 3; i++) {
    from.budget = budgets[i];
    ask(&from, "GET", ALL, ACCEPT, NULL);
    if (i == 0) bytes_append(&first, from.body, from.body_bytes);
    assert_int_equal(from.body_bytes, first.n);
    assert_memory_equal(from.body, first.data, first.n);
    struct client to;
    client_open(&to, LEADER, API_REDIRECT);
    to.piece_bytes = pieces[i];
    to.budget = budgets[i];
    ask_bytes(&to, "POST", ALL, NDJSON, slice_of_bytes(&first));
    assert_int_equal(to.status, 200);
    assert_string_equal(to.body, "{\"documents\":603,\"created\":603,\"replaced\":0}");
    assert_header(&to, "Connection", NULL);
    assert_same_documents(&from, &to);
    client_close(&to);
  }
  bytes_close(&first);
  client_close(&from);
}

TEST(lines_may_have_white_space) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  restore(&c, "",
          "\xef\xbb\xbf{ \"coracle_backup\" : 1 , \"documents\" : 2 }\r\n\r\n"
          " { \"collection\" : \"c\" , \"document\" : {\"id\":\"a\" } } \r\n"
          "{\"collection\":\"c\",\"text\":\"\\u007b\\\"id\\\":\\\"\\u00fc\\\"}\"}\n"
          "{\"documents\":2,\"end\":true}");
  assert_int_equal(c.status, 200);
  assert_stored(&c, "c", "a", "{\"id\":\"a\" }");
  assert_stored(&c, "c", "\xc3\xbc", "{\"id\":\"\xc3\xbc\"}");
  client_close(&c);
}

/* ---- What is there already ---- */

TEST(it_overwrites_only_where_that_is_said) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  put(&c, "c/a", "{\"id\":\"a\",\"mine\":true}");
  put(&c, "c/other", "{\"id\":\"other\"}");
  restore(&c, "", FIRST LINE_A LINE_B LAST);
  assert_problem(&c, 409, "not_empty");
  assert_stored(&c, "c", "a", "{\"id\":\"a\",\"mine\":true}");
  restore(&c, "?existing=replace", FIRST LINE_A LINE_B LAST);
  assert_string_equal(c.body, "{\"documents\":2,\"created\":1,\"replaced\":1}");
  assert_stored(&c, "c", "a", "{\"id\":\"a\"}");
  assert_stored(&c, "c", "other", "{\"id\":\"other\"}");
  client_close(&c);
}

/* ---- What is none ---- */

TEST(what_is_no_whole_backup_is_told) {
  static const struct {
    const char *lines, *code, *detail;
    int status;
    unsigned stored;
  } cases[] = {
      {"", "invalid_backup", "body is empty", 400, 0},
      {"{\"id\":\"a\"}\n{\"id\":\"b\"}\n", "invalid_backup", "/v1/collections/NAME", 400, 0},
      {"[{\"id\":\"a\"}]", "invalid_backup", "not a backup", 400, 0},
      {"{\n\"id\":\"a\"\n}\n", "invalid_backup", "not a backup", 400, 0},
      {"\x1f\x8b\x08 ...", "invalid_backup", "gunzip", 400, 0},
      {"\xff\xfe{", "invalid_backup", "UTF-16", 400, 0},
      {LINE_A LINE_B LAST, "invalid_backup", "beginning", 400, 0},
      {"{\"coracle_backup\":12,\"documents\":0}\n{\"end\":true,\"documents\":0}\n", "invalid_backup",
       "newer version", 400, 0},
      {FIRST LINE_A LINE_B, "incomplete_backup", "last line is missing", 400, 2},
      {FIRST LINE_A "{\"collection\":\"d\",\"docu", "incomplete_backup", "2 documents, but received 1", 400,
       1},
      {FIRST LINE_A "{\"collection\":\"d\",\"document\":{\"id\"}", "incomplete_backup", "received 1", 400, 1},
      {FIRST LINE_A LAST, "incomplete_backup", "lines were removed", 400, 1},
      {FIRST LINE_A LINE_B LAST LINE_A, "invalid_backup", "after the last line", 400, 0},
      {FIRST LINE_A FIRST, "invalid_backup", "second backup that begins", 400, 0},
      {FIRST "{\"index\":\"c\"}\n" LAST, "invalid_backup", "newer version", 400, 0},
      {FIRST "{\"collection\":\"c/d\",\"document\":{}}\n" LAST, "invalid_collection", "Line 2", 400, 0},
      {FIRST "{\"collection\":\"c\",\"document\":[]}\n" LAST, "not_an_object", "Line 2", 400, 0},
      {FIRST "{\"collection\":\"c\",\"text\":{}}\n" LAST, "invalid_backup", "string", 400, 0},
      {FIRST "{\"collection\":\"c\",\"text\":\"{\"}\n" LAST, "invalid_json", "Line 2", 400, 0},
      {FIRST LINE_A LINE_A LAST, "document_exists", "Line 3", 409, 1},
  };
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    struct client c;
    client_open(&c, LEADER, API_REDIRECT);
    restore(&c, "", cases[i].lines);
    if (c.status != cases[i].status || strstr(c.body, cases[i].detail) == NULL)
      fail_msg("%s: %d %s", cases[i].lines, c.status, c.body);
    assert_problem(&c, cases[i].status, cases[i].code);
    json_t *problem = body_json(&c);
    assert_int_equal(json_integer_value(json_object_get(problem, "stored")), cases[i].stored);
    json_decref(problem);
    assert_int_equal(store_documents(replica_store(c.replica)), cases[i].stored);
    client_close(&c);
  }
}

/* The offset is that in the line. */
TEST(a_mistake_is_found) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  restore(&c, "", FIRST "{\"collection\":\"c\",\"document\":{\"x\":}}\n");
  assert_problem(&c, 400, "invalid_json");
  json_t *problem = body_json(&c);
  assert_int_equal(json_integer_value(json_object_get(problem, "line")), 2);
  assert_int_equal(json_integer_value(json_object_get(problem, "offset")), 34);
  json_decref(problem);
  client_close(&c);
}

/* ---- Tokens ---- */

/* Makes a token, and keeps the header that brings it. */
static void make_token(struct client *c, const char *json, char authorization[128]) {
  char headers[256] = JSON;
  if (authorization[0] != '\0') snprintf(headers, sizeof headers, JSON "%s", authorization);
  ask(c, "POST", "/v1/tokens", headers, json);
  assert_int_equal(c->status, 201);
  json_t *body = body_json(c);
  snprintf(authorization, 128, "Authorization: Bearer %s\r\n",
           json_string_value(json_object_get(body, "token")));
  json_decref(body);
}

/* A backup with the tokens of a cluster that was closed; `admin` may manage it, `shop` may not. */
static void back_up_closed(struct client *c, char admin[128], char shop[128], struct bytes *lines) {
  char headers[256];
  admin[0] = '\0';
  client_open(c, LEADER, API_REDIRECT);
  put(c, "items/a", "{\"id\":\"a\"}");
  make_token(c, "{\"name\":\"admin\",\"may\":\"manage\"}", admin);
  snprintf(shop, 128, "%s", admin);
  make_token(c,
             "{\"name\":\"shop\",\"may\":\"write\",\"collections\":[\"items\",\"c-*\"],\"expires_in\":500}",
             shop);
  ask(c, "PUT", "/v1/tokens/anyone", JSON, "{\"may\":\"nothing\"}");
  assert_int_equal(c->status, 200);
  snprintf(headers, sizeof headers, ACCEPT "%s", admin);
  ask(c, "GET", ALL "?tokens=true", headers, NULL);
  assert_int_equal(c->status, 200);
  bytes_append(lines, c->body, c->body_bytes + 1);
}

TEST(tokens_are_in_it_on_request) {
  struct client c;
  struct bytes lines = {0};
  char admin[128], shop[128], headers[256];
  back_up_closed(&c, admin, shop, &lines);
  const char *text = (const char *)lines.data;
  assert_non_null(strstr(text, "{\"coracle_backup\":11,\"revision\":20,\"documents\":1,"));
  assert_non_null(strstr(text, ",\"tokens\":true}\n{\"token\":"));
  assert_non_null(strstr(text, "}\n{\"token\":\"admin\",\"record\":\""));
  assert_non_null(strstr(text, "\"}\n{\"token\":\"anyone\",\"record\":\""));
  assert_non_null(strstr(text, "\"}\n{\"token\":\"shop\",\"expires_in\":500,\"expires_at_ms\":"));
  assert_non_null(strstr(text, "\"}\n{\"collection\":\"items\",\"document\":{\"id\":\"a\"}}\n{\"end\""));
  assert_null(strstr(text, "cor_"));

  /* No other backup has them, or names them in its first line. It has only the limit on "anyone". */
  snprintf(headers, sizeof headers, ACCEPT "%s", admin);
  for (int i = 0; i < 2; i++) {
    ask(&c, "GET", i == 0 ? ALL : ALL "?tokens=false", headers, NULL);
    assert_string_equal(without_time_and_checksum(&c),
                        "{\"coracle_backup\":11,\"revision\":20,\"documents\":1}\n"
                        "{\"token\":\"anyone\",\"record\":\"AQAAAAAAAAAAAAAAAA==\"}\n"
                        "{\"collection\":\"items\",\"document\":{\"id\":\"a\"}}\n"
                        "{\"end\":true,\"documents\":1}\n");
  }
  ask(&c, "GET", ALL "?tokens=yes", headers, NULL);
  assert_problem(&c, 400, "invalid_parameter");
  ask(&c, "GET", ALL "?tokens=true", admin, NULL);
  assert_problem(&c, 400, "invalid_parameter");
  snprintf(headers, sizeof headers, ACCEPT "%s", shop);
  ask(&c, "GET", ALL "?tokens=true", headers, NULL);
  assert_problem(&c, 403, "not_allowed");
  ask(&c, "GET", ALL, headers, NULL);
  assert_int_equal(c.status, 200);
  bytes_close(&lines);
  client_close(&c);
}

/* A limited token's collections are counted one by one, and that must not take one long turn. */
TEST(a_partial_one_says_so_and_is_counted_in_slices) {
  enum { COLLECTIONS = 200 };
  struct client c;
  char shop[128] = "", headers[256], path[32];
  client_open(&c, LEADER, API_REDIRECT);
  make_token(&c, "{\"name\":\"shop\",\"may\":\"read\",\"collections\":[\"c-*\",\"e\"]}", shop);
  for (int i = 0; i < COLLECTIONS; i++) {
    snprintf(path, sizeof path, "c-%d/a", i);
    put(&c, path, "{}");
  }
  put(&c, "d/hidden", "{}");
  put(&c, "e/a", "{}");
  put(&c, "e/b", "{}");
  snprintf(headers, sizeof headers, ACCEPT "%s", shop);
  c.budget = 1;
  ask(&c, "GET", ALL, headers, NULL);
  assert_true(c.slices >= (size_t)2 * COLLECTIONS); /* one to count each, and one to send it */
  assert_non_null(
      strstr(without_time_and_checksum(&c), ",\"documents\":202,\"partial\":true,\"rights_of\":\"shop\"}\n"));
  assert_null(strstr(c.body, "hidden"));
  restore(&c, "?existing=replace", c.body);
  assert_string_equal(c.body, "{\"documents\":202,\"created\":0,\"replaced\":202}");
  client_close(&c);
}

#define CLOSED "\"anyone_limited\":{\"name\":\"anyone\",\"may\":\"nothing\"}"

/* The client that restores comes without a token, and may do nothing when it gets its answer. */
TEST(a_closed_cluster_is_closed_again) {
  struct client from;
  struct bytes lines = {0};
  char admin[128], shop[128];
  back_up_closed(&from, admin, shop, &lines);
  for (size_t budget = 0; budget < 100; budget += 40) {
    struct client to;
    client_open(&to, LEADER, API_REDIRECT);
    to.budget = budget;
    restore(&to, "?tokens=true", (const char *)lines.data);
    assert_int_equal(to.status, 200);
    assert_string_equal(to.body, "{\"documents\":1,\"created\":1,\"replaced\":0," CLOSED
                                 ",\"tokens\":2,\"token_outcomes\":"
                                 "{\"admin\":\"added\",\"shop\":\"added\"}}");
    ask(&to, "GET", ALL "/items/a", NULL, NULL);
    assert_problem(&to, 401, "token_needed");
    ask(&to, "GET", ALL "/items/a", shop, NULL);
    assert_int_equal(to.status, 200);
    ask(&to, "GET", "/v1/tokens", shop, NULL);
    assert_problem(&to, 403, "not_allowed");
    ask(&to, "GET", "/v1/tokens", admin, NULL);
    assert_non_null(
        strstr(to.body, "{\"name\":\"shop\",\"may\":\"write\",\"collections\":[\"items\",\"c-*\"],"));
    assert_non_null(strstr(to.body, "\"expires_in\":500}"));
    client_close(&to);
  }
  bytes_close(&lines);
  client_close(&from);
}

#define ELSEWHERE "0123456789abcdef0123456789abcdef"

TEST(tokens_are_replaced_only_where_that_is_said) {
  static const char other[] = "Authorization: Bearer " ELSEWHERE "\r\n";
  struct client from, to;
  struct bytes lines = {0};
  char admin[128], shop[128], other_admin[128], headers[256], target[64];
  back_up_closed(&from, admin, shop, &lines);
  client_open(&to, LEADER, API_REDIRECT);
  /* Both clusters make the same tokens here, so this one comes from elsewhere. */
  ask(&to, "POST", "/v1/tokens", JSON, "{\"name\":\"shop\",\"may\":\"manage\",\"token\":\"" ELSEWHERE "\"}");
  assert_int_equal(to.status, 201);
  restore(&to, "?tokens=true", (const char *)lines.data);
  assert_problem(&to, 409, "token_exists");
  assert_non_null(strstr(to.body, "Line 4: The cluster has a token shop already."));
  assert_non_null(strstr(to.body, "Nothing was stored."));
  assert_int_equal(store_documents(replica_store(to.replica)), 1);

  /* The client's own token is replaced by it. */
  snprintf(headers, sizeof headers, NDJSON "%s", other);
  snprintf(target, sizeof target, ALL "?existing=replace&tokens=true");
  ask(&to, "POST", target, headers, (const char *)lines.data);
  assert_string_equal(to.body, "{\"documents\":1,\"created\":1,\"replaced\":0," CLOSED
                               ",\"tokens\":2,\"token_outcomes\":"
                               "{\"admin\":\"added\",\"shop\":\"replaced\"}}");
  ask(&to, "GET", ALL, other, NULL);
  assert_problem(&to, 401, "token_needed");
  ask(&to, "GET", ALL, shop, NULL);
  assert_int_equal(to.status, 200);
  /* A token that may write may restore documents, and no tokens. */
  snprintf(headers, sizeof headers, NDJSON "%s", shop);
  ask(&to, "POST", target, headers, (const char *)lines.data);
  assert_problem(&to, 403, "not_allowed");
  ask(&to, "POST", ALL "?existing=replace", headers, (const char *)lines.data);
  assert_string_equal(to.body, "{\"documents\":1,\"created\":0,\"replaced\":1,\"tokens_left_out\":2}");
  client_close(&to);

  /* A text opens one name only. */
  client_open(&to, LEADER, API_REDIRECT);
  other_admin[0] = '\0';
  make_token(&to, "{\"name\":\"root\",\"may\":\"manage\"}", other_admin);
  restore(&to, "?existing=replace&tokens=true", (const char *)lines.data);
  assert_problem(&to, 409, "token_exists");
  assert_non_null(strstr(to.body, "in this cluster under the name root"));
  client_close(&to);
  bytes_close(&lines);
  client_close(&from);
}

/* Each case changes the token shop after the backup, and restores that a while later. */
TEST(renewed_and_expired_tokens_stay_so) {
  static const struct {
    bool is_renewing; /* at the time of the backup */
    const char *method, *path, *body;
    uint64_t later_s;
    const char *answered; /* NULL: the restore does not ask for tokens */
    const char *listed;   /* NULL: there is no such token */
  } cases[] = {
      {false, "POST", "", "{}", 0, "renewed", "\"tokens\":2"},
      {true, "DELETE", "/former", NULL, 0, "renewed", "\"tokens\":1"},
      {true, "DELETE", "/latter", NULL, 0, "renewed", "\"tokens\":1"},
      {false, "PATCH", "", "{\"expires_in\":900}", 600, "renewed", "\"expires_in\":900"},
      {false, "DELETE", "", NULL, 500, "expired", NULL},
      {false, "DELETE", "", NULL, 200, "added", "\"expires_in\":300"},
      {false, "PATCH", "", "{\"may\":\"write\"}", 0, "replaced", "\"may\":\"read\""},
      {false, "PATCH", "", "{\"expires_in\":null}", 0, "replaced", "\"expires_in\":500"},
      {false, "PATCH", "", "{}", 0, "unchanged", "\"expires_in\":500"},
      {false, "DELETE", "", NULL, 0, NULL, NULL},
  };
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    struct client c;
    struct bytes lines = {0};
    char text[128] = "";
    client_open(&c, LEADER, API_REDIRECT);
    make_token(&c, "{\"name\":\"shop\",\"may\":\"read\",\"expires_in\":500}", text);
    if (cases[i].is_renewing) ask(&c, "POST", "/v1/tokens/shop", JSON, "{}");
    ask(&c, "GET", ALL "?tokens=true", ACCEPT, NULL);
    bytes_append(&lines, c.body, c.body_bytes + 1);
    snprintf(text, sizeof text, "/v1/tokens/shop%s", cases[i].path);
    ask(&c, cases[i].method, text, JSON, cases[i].body);
    assert_int_equal(c.status / 100, 2);
    c.view.wall_ms += cases[i].later_s * 1000;
    snprintf(text, sizeof text, "?existing=replace%s", cases[i].answered != NULL ? "&tokens=true" : "");
    restore(&c, text, (const char *)lines.data);
    assert_int_equal(c.status, 200);
    snprintf(text, sizeof text, "{\"shop\":\"%s\"}", cases[i].answered != NULL ? cases[i].answered : "");
    if (cases[i].answered != NULL ? strstr(c.body, text) == NULL
                                  : strstr(c.body, "\"tokens_left_out\":1}") == NULL)
      fail_msg("case %zu: %s", i, c.body);
    ask(&c, "GET", "/v1/tokens", NULL, NULL);
    if (cases[i].listed != NULL ? strstr(c.body, cases[i].listed) == NULL : strstr(c.body, "shop") != NULL)
      fail_msg("case %zu: %s", i, c.body);
    bytes_close(&lines);
    client_close(&c);
  }
}

#define NOTHING "AQAAAAAAAAAAAAAAAA==" /* a record that allows nothing, with no token */

TEST(what_is_no_token_is_told) {
  static const char *const lines[] = {
      "{\"token\":\"shop\",\"expires_in\":5,\"record\":\"" NOTHING "\"}", /* this is one */
      "{\"token\":\"a b\",\"record\":\"" NOTHING "\"}",
      "{\"token\":17,\"record\":\"" NOTHING "\"}",
      "{\"token\":\"shop\",\"record\":\"AQAA\"}",
      "{\"token\":\"shop\",\"record\":\"\"}",
      "{\"token\":\"shop\",\"record\":\"?\"}",
      "{\"token\":\"shop\",\"record\":\"AgAAAAAAAAAAAAAAAA==\"}",
      "{\"token\":\"shop\",\"record\":\"AQAAAAAAAAAAAAEAKgA=\"}", /* for the collections "*" */
      "{\"token\":\"shop\",\"expires_in\":0,\"record\":\"" NOTHING "\"}",
      "{\"token\":\"anyone\",\"expires_in\":5,\"record\":\"" NOTHING "\"}",
      "{\"token\":\"shop\",\"record\":\"" NOTHING "\"}\n{\"token\":\"shop\",\"record\":\"" NOTHING "\"}",
  };
  for (size_t i = 0; i < sizeof lines / sizeof *lines; i++) {
    struct client c;
    char text[512];
    client_open(&c, LEADER, API_REDIRECT);
    snprintf(text, sizeof text,
             "{\"coracle_backup\":4,\"documents\":0}\n%s\n{\"end\":true,\"documents\":0}\n", lines[i]);
    restore(&c, "?tokens=true", text);
    if (c.status != (i == 0 ? 200 : 400)) fail_msg("%s: %d %s", lines[i], c.status, c.body);
    if (i > 0) assert_problem(&c, 400, "invalid_backup");
    assert_int_equal(store_documents(replica_store(c.replica)), i == 0);
    client_close(&c);
  }
}

/* More tokens than one entry takes, of which the second restore changes every other one. */
TEST(many_tokens_are_restored) {
  enum { TOKENS = 600 };
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  for (int step = 2; step >= 1; step--) {
    struct bytes lines = {0};
    bytes_append_string(&lines, "{\"coracle_backup\":4}\n");
    for (int i = 0; i < TOKENS; i += step)
      bytes_printf(&lines, "{\"token\":\"t%d\",\"record\":\"" NOTHING "\"}\n", i);
    bytes_append(&lines, "{\"end\":true}\n", sizeof "{\"end\":true}\n");
    restore(&c, "?existing=replace&tokens=true", (const char *)lines.data);
    assert_int_equal(store_documents(replica_store(c.replica)), TOKENS / step);
    bytes_close(&lines);
  }
  assert_non_null(strstr(c.body, "\"t598\":\"unchanged\",\"t599\":\"added\"}}"));
  client_close(&c);
}

/* ---- The log ---- */

TEST(one_that_does_not_fit_says_how_much_it_needs) {
  struct client c;
  client_open_limited(&c, 20);
  restore(&c, "", FIRST LINE_A LINE_B LAST);
  assert_problem(&c, 507, "store_full");
  assert_non_null(strstr(c.body, "would take 24 bytes, but the limit is 20"));
  client_close(&c);
}

/* The second batch of 256 documents has another verdict at first. */
static void restore_with_verdict(struct client *c, enum replica_verdict verdict) {
  struct bytes lines = {0};
  bool is_given = false;
  bytes_append_string(&lines, "{\"coracle_backup\":1,\"documents\":1000}\n");
  for (int i = 0; i < 1000; i++)
    bytes_printf(&lines, "{\"collection\":\"c\",\"document\":{\"id\":\"%04d\"}}\n", i);
  bytes_append_string(&lines, "{\"end\":true,\"documents\":1000}\n");
  client_open(c, LEADER, API_REDIRECT);
  ask_begin(c, "POST", ALL, NDJSON, slice_of_bytes(&lines));
  while (c->next != API_RESPONDED) {
    const bool is_second = c->next == API_WAITING && store_documents(replica_store(c->replica)) == 256;
    const bool is_given_now = is_given ? verdict != REPLICA_BUSY : is_second;
    c->verdict = is_given_now ? verdict : REPLICA_APPLIED;
    is_given = is_given || is_second;
    assert_true(ask_on(c));
  }
  ask_end(c);
  assert_true(is_given);
  bytes_close(&lines);
}

TEST(a_lost_leader_ends_it) {
  struct client c;
  restore_with_verdict(&c, REPLICA_UNKNOWN);
  assert_problem(&c, 504, "outcome_unknown");
  assert_non_null(strstr(c.body, "256 documents are stored"));
  client_close(&c);
  restore_with_verdict(&c, REPLICA_NOT_LEADER);
  assert_problem(&c, 503, "not_leader");
  assert_non_null(strstr(c.body, "existing=replace"));
  client_close(&c);
}

TEST(a_busy_one_does_not) {
  struct client c;
  restore_with_verdict(&c, REPLICA_BUSY);
  assert_int_equal(c.status, 200);
  assert_int_equal(store_documents(replica_store(c.replica)), 1000);
  client_close(&c);
}

TEST(others_than_the_leader_send_it_there) {
  struct client c;
  client_open(&c, FOLLOWER, API_FORWARD_WRITES);
  restore(&c, "", FIRST);
  assert_int_equal(c.action, API_FORWARD);
  client_close(&c);
  client_open(&c, LEADER, API_REDIRECT);
  ask(&c, "POST", ALL, JSON, "{\"name\":\"items\"}");
  assert_problem(&c, 415, "unsupported_media_type");
  assert_non_null(strstr(c.body, "/v1/collections/NAME"));
  client_close(&c);
}

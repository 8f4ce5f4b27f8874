/* Goal: no answer silently depends on rights, refusals reach the log, and credentials open what they are for
 * and no more. Method: a node with the collections "news" and "orders", where anyone may read "news". */
#include <stdio.h>

#include "api_client.h"
#include "http/authorization.h"
#include "unit.h"

#define COLLECTIONS "/v1/collections"
#define LINES "Accept: application/x-ndjson\r\n"
#define APP "app-0123456789abcdef0123456789abcdef"
#define ADMIN "admin-0123456789abcdef0123456789abcdef"
#define BEARER(token) "Authorization: Bearer " token "\r\n"

enum { TEXT_BYTES = 300, MINUTE_MS = 60000 };

static const uint8_t first_secret[HTTP_SECRET_BYTES] = {1}, second_secret[HTTP_SECRET_BYTES] = {2},
                     no_secret[HTTP_SECRET_BYTES];

static void manage(struct client *c, const char *method, const char *target, const char *body) {
  ask(c, method, target, body != NULL ? JSON BEARER(ADMIN) : BEARER(ADMIN), body);
  assert_in_range(c->status, 200, 204);
}

static void add_tokens(struct client *c) {
  manage(c, "POST", "/v1/tokens", "{\"name\":\"admin\",\"may\":\"manage\",\"token\":\"" ADMIN "\"}");
  manage(c, "POST", "/v1/tokens",
         "{\"name\":\"app\",\"may\":\"write\",\"collections\":[\"news\"],\"token\":\"" APP "\"}");
}

static void open_node(struct client *c) {
  client_open(c, LEADER, API_FORWARD_WRITES);
  api_set_secrets(c->api, first_secret, no_secret);
  add_tokens(c);
  manage(c, "PUT", COLLECTIONS "/news/n", "{}");
  manage(c, "PUT", COLLECTIONS "/orders/o", "{}");
  manage(c, "PUT", "/v1/tokens/anyone", "{\"may\":\"read\",\"collections\":[\"news\"]}");
}

static void copy_field(struct client *c, const char *name, char text[TEXT_BYTES]) {
  json_t *body = body_json(c);
  snprintf(text, TEXT_BYTES, "%s", json_string_value(json_object_get(body, name)));
  json_decref(body);
}

static bool answer_has(struct client *c, const char *text) {
  return memmem(c->answer.data, c->answer.n, text, strlen(text)) != NULL;
}

/* ---- Tokens that are not good ---- */

TEST(a_bad_token_gets_no_smaller_answer) {
  static const char *const spanning[] = {COLLECTIONS, (COLLECTIONS "?consistency=stale"), "/v1/indexes",
                                         "/v1/changes?since=0", "/v1/cluster"};
  static const char *const named[] = {(COLLECTIONS "/news"), (COLLECTIONS "/news/n"),
                                      "/v1/changes?since=0&collection=news", "/readyz"};
  static const struct {
    const char *before; /* the token follows, ... */
    int token_bytes;    /* ... or so much of it */
    int status;
  } rows[] = {
      {"Bearer ", 40, 401},
      {"Bearer ", 20, 401},
      {"", 40, 401},
      {"Token ", 40, 401},
      {"Bearer x\r\nAuthorization: Bearer ", 40, 401},
      {"Basic bWU6Y29yX3g=", 0, 401}, /* me:cor_x */
      {"Basic Y29yX3g6", 0, 401},     /* cor_x: */
      {"Coracle-Secret 00:11", 0, 401},
      {"Bearer undefined", 0, 401},
      {"Bearer ", 0, 401},
      {"Basic bWU6YWJj", 0, 200}, /* these may be for a proxy */
      {"Negotiate decor_", 0, 200},
  };
  struct client c;
  char token[TEXT_BYTES], headers[2 * TEXT_BYTES];
  open_node(&c);
  manage(&c, "POST", "/v1/tokens", "{\"name\":\"gone\",\"may\":\"read\"}");
  copy_field(&c, "token", token);
  manage(&c, "DELETE", "/v1/tokens/gone", NULL);
  for (int follows = 0; follows < 2; follows++) {
    c.view.role = follows ? CORACLE_RAFT_FOLLOWER : CORACLE_RAFT_LEADER;
    for (size_t row = 0; row < sizeof rows / sizeof *rows; row++) {
      snprintf(headers, sizeof headers, "Authorization: %s%.*s\r\n", rows[row].before, rows[row].token_bytes,
               token);
      for (size_t i = 0; i < sizeof spanning / sizeof *spanning; i++) {
        ask(&c, "GET", spanning[i], headers, NULL);
        if (c.status != rows[row].status) fail_msg("row %zu, %s: %d", row, spanning[i], c.status);
      }
      for (size_t i = 0; i < sizeof named / sizeof *named && !follows; i++) {
        ask(&c, "GET", named[i], headers, NULL);
        assert_int_equal(c.status, 200);
      }

      /* A backup is refused even for credentials that may be a proxy's. */
      strcat(headers, LINES);
      ask(&c, "GET", COLLECTIONS, headers, NULL);
      assert_problem(&c, 401, "token_needed");
      if (rows[row].status == 200) assert_true(answer_has(&c, "send no Authorization header"));
    }
  }
  client_close(&c);
}

/* Another client changes the token app while a request is under way. */
static void change_app(struct client *c, const char *collections) {
  struct grant grant = {.may = RIGHT_WRITE, .tokens_n = 1};
  struct bytes record = {0};
  struct command command = {
      .type = COMMAND_DELETE, .collection = slice_of(TOKENS_COLLECTION), .id = slice_of("app")};
  if (collections != NULL) {
    bytes_append_string(&grant.collections, collections);
    token_hash(slice_of(APP), grant.tokens[0]);
    grant_encode(&grant, &record);
    command.type = COMMAND_PUT;
    command.body = slice_of_bytes(&record);
  }
  fake_replica_write(c->replica, &command);
  bytes_close(&grant.collections);
  bytes_close(&record);
  c->answer.n = 0;
  while (ask_on(c)) continue;
}

TEST(a_token_ends_while_its_read_waits) {
  struct client c;
  open_node(&c);
  ask_begin(&c, "GET", COLLECTIONS, BEARER(APP), (struct slice){0});
  assert_int_equal(c.action, API_WAITING);
  change_app(&c, NULL);
  ask_end(&c);
  assert_problem(&c, 401, "token_needed");
  client_close(&c);
}

/* ---- Changes ---- */

/* Polls from the position, and moves that on. Returns whether there was a reset. */
static bool poll_resets(struct client *c, const char *query, char position[TEXT_BYTES]) {
  char target[2 * TEXT_BYTES];
  snprintf(target, sizeof target, "/v1/changes?wait_ms=0&since=%s%s", position, query);
  ask(c, "GET", target, BEARER(APP), NULL);
  assert_int_equal(c->status, 200);
  copy_field(c, "position", position);
  return answer_has(c, "\"reset\"");
}

TEST(other_collections_reset_a_position) {
  static const struct {
    const char *rights;
    bool resets, has_orders;
  } steps[] = {
      {"{\"may\":\"read\",\"collections\":[\"news\"]}", false, false},
      {"{\"may\":\"read\",\"collections\":[\"news\",\"ord*\"]}", true, true},
      {"{\"may\":\"write\",\"collections\":[\"ord*\",\"news\"],\"expires_in\":60}", false, false},
      {"{\"may\":\"read\",\"collections\":[\"news\"]}", true, false},
      {"{\"may\":\"read\",\"collections\":null}", true, true},
      {"{\"may\":\"manage\"}", false, false},
      {"{\"may\":\"read\",\"collections\":[\"news\"]}", true, false},
  };
  struct client c;
  char all[TEXT_BYTES] = "0", news[TEXT_BYTES] = "0";
  open_node(&c);
  assert_true(poll_resets(&c, "", all));
  assert_true(poll_resets(&c, "&collection=news", news));
  for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
    manage(&c, "PUT", "/v1/tokens/app", steps[i].rights);
    if (poll_resets(&c, "", all) != steps[i].resets) fail_msg("step %zu: %s", i, c.body);
    assert_int_equal(answer_has(&c, "\"orders\""), steps[i].has_orders);
    assert_false(poll_resets(&c, "", all));
    assert_false(poll_resets(&c, "&collection=news", news));
  }
  manage(&c, "POST", "/v1/tokens/app", NULL); /* a renewal */
  assert_false(poll_resets(&c, "", all));

  /* A reader of named collections gets positions without a scope. */
  assert_false(poll_resets(&c, "&collection=news", news));
  assert_false(poll_resets(&c, "", news));
  client_close(&c);
}

static void follow(struct client *c, const char *headers) {
  ask_begin(c, "GET", "/v1/changes", headers, (struct slice){0});
  while (ask_on(c)) continue;
  assert_int_equal(c->next, API_SLEEPING);
}

TEST(a_stream_follows_its_token) {
  struct client c;
  open_node(&c);
  follow(&c, LINES BEARER(APP));
  change_app(&c, "news");
  assert_int_equal(c.answer.n, 0);
  change_app(&c, "news,orders");
  assert_true(answer_has(&c, "{\"reset\":true}") && answer_has(&c, "\"n\"") && answer_has(&c, "\"o\""));
  change_app(&c, "news");
  assert_int_equal(c.next, API_RESPONDED);
  api_call_close(&c.call);

  follow(&c, LINES BEARER(APP)); /* anyone may read as much */
  change_app(&c, NULL);
  assert_int_equal(c.next, API_RESPONDED);
  api_call_close(&c.call);
  client_close(&c);
}

/* ---- The log ---- */

static void assert_warned(struct client *c, const char *text) {
  assert_problem(c, 403, "not_allowed");
  assert_non_null(c->call.warning);
  if (strstr(c->call.warning, text) == NULL) fail_msg("%s", c->call.warning);
}

TEST(refusals_are_logged_for_each_token) {
  struct client c;
  char headers[TEXT_BYTES];
  open_node(&c);
  for (int i = 0; i < 20; i++) {
    snprintf(headers, sizeof headers, "Origin: http://page%d.example\r\n", i);
    ask(&c, "GET", "/livez", headers, NULL);
  }
  ask(&c, "GET", COLLECTIONS "/orders/o", BEARER(APP), NULL);
  assert_warned(&c,
                "the token app from an unknown address was refused: GET /v1/collections/{collection}/{id}, "
                "for the collection orders; the token may write in news");
  ask(&c, "POST", "/v1/transactions", JSON BEARER(APP),
      "{\"operations\":[{\"method\":\"delete\",\"path\":\"orders/o\"}]}");
  assert_warned(&c, "POST /v1/transactions, for the collection orders");
  ask(&c, "GET", "/v1/changes?collection=news,orders", BEARER(APP), NULL);
  assert_warned(&c, "GET /v1/changes, for the collection orders");
  ask(&c, "GET", COLLECTIONS "?tokens=true", LINES BEARER(APP), NULL);
  assert_warned(&c, "GET /v1/collections;");
  ask(&c, "GET", COLLECTIONS "/a%1Bb", BEARER(APP), NULL);
  assert_warned(&c, "GET /v1/collections/{collection};");

  ask(&c, "POST", COLLECTIONS "?existing=replace", "Content-Type: application/x-ndjson\r\n" BEARER(APP),
      "{\"coracle_backup\":1}\n{\"collection\":\"orders\",\"document\":{\"id\":\"o\"}}\n");
  assert_warned(&c, "POST /v1/collections, for the collection orders");

  for (int refused = 6; refused < 13; refused++) {
    ask(&c, "GET", "/metrics", BEARER(APP), NULL);
    assert_int_equal(c.call.warning != NULL, refused < 10);
  }
  manage(&c, "PUT", "/v1/tokens/admin", "{\"may\":\"watch\"}");
  ask(&c, "GET", COLLECTIONS, BEARER(ADMIN), NULL);
  assert_warned(&c, "the token admin ");
  c.view.now_ms += MINUTE_MS;
  ask(&c, "GET", "/metrics", BEARER(APP), NULL);
  assert_warned(&c, "(and 3 earlier refusals were not logged)");
  client_close(&c);
}

TEST(the_leader_logs_the_address_of_a_followers_client) {
  struct client follower, leader;
  struct bytes sent = {0};
  open_node(&follower);
  open_node(&leader);
  follower.view.role = CORACLE_RAFT_FOLLOWER;
  follower.view.leader = &follower.members[1];
  follower.view.can_forward = true;
  ask_begin(&follower, "DELETE", COLLECTIONS "/orders/o", BEARER(APP), (struct slice){0});
  assert_int_equal(follower.action, API_FORWARD);
  assert_int_equal(address_parse("[2001:db8::7]:40000", &follower.call.client), 0);
  api_write_forwarded_request(follower.api, &follower.view, &follower.call, &follower.request, &sent);
  api_call_close(&follower.call);

  memcpy(bytes_reserve(&sent, 1) - 2, "", 1); /* the client adds the empty line */
  leader.by_follower = true;
  ask(&leader, "DELETE", COLLECTIONS "/orders/o", strstr((char *)sent.data, FORWARDED_BY), NULL);
  assert_warned(&leader, "the token app from [2001:db8::7] was refused");
  bytes_close(&sent);
  client_close(&follower);
  client_close(&leader);
}

/* ---- Passwords ---- */

TEST(only_programs_are_asked_for_a_password) {
  static const struct {
    const char *headers;
    bool is_asked;
  } rows[] = {
      {"", true},
      {"User-Agent: Wget/1.21\r\n", true},
      {"User-Agent: Mozilla/5.0 (Windows NT 10.0) PowerShell/7.4\r\n", true},
      {"User-Agent: Mozilla/5.0 (X11; Linux x86_64) Gecko/20100101 Firefox/140.0\r\n", false},
      {"User-Agent: Mozilla/5.0 AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140\r\n", false},
      {"Sec-Fetch-Site: none\r\n", false},
      {"Origin: http://127.0.0.1:8001\r\n", false},
  };
  struct client c;
  open_node(&c);
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    ask(&c, "GET", COLLECTIONS "/orders", rows[i].headers, NULL);
    assert_problem(&c, 401, "token_needed");
    assert_int_equal(answer_has(&c, "WWW-Authenticate: Basic realm=\"coracle\"\r\n"), rows[i].is_asked);
    assert_false(answer_has(&c, "Basic realm=\"coracle\"\r\nWWW-Authenticate")); /* for Wget */
  }
  client_close(&c);
}

/* ---- Changes that would widen access ---- */

TEST(a_put_lifts_no_limit_that_it_does_not_name) {
  static const char *const targets[] = {"/v1/tokens/app", "/v1/tokens/anyone"};
  struct client c;
  open_node(&c);
  for (size_t i = 0; i < sizeof targets / sizeof *targets; i++) {
    ask(&c, "PUT", targets[i], JSON BEARER(ADMIN), "{\"may\":\"read\"}");
    assert_problem(&c, 400, "invalid_token");
    ask(&c, "PUT", targets[i], JSON BEARER(ADMIN), "{\"may\":\"watch\"}");
    assert_problem(&c, 400, "invalid_token");

    /* The limit outlasts a time without rights. */
    manage(&c, "PUT", targets[i], "{\"may\":\"nothing\"}");
    manage(&c, "PATCH", targets[i], "{\"may\":\"read\"}");
    assert_true(answer_has(&c, "\"collections\":[\"news\"]"));
    ask(&c, "GET", COLLECTIONS "/orders/o", i == 0 ? BEARER(APP) : NULL, NULL);
    assert_int_equal(c.status, i == 0 ? 403 : 401);

    manage(&c, "PUT", targets[i], "{\"may\":\"read\",\"collections\":null}");
    ask(&c, "GET", COLLECTIONS "/orders/o", i == 0 ? BEARER(APP) : NULL, NULL);
    assert_int_equal(c.status, 200);
  }
  client_close(&c);
}

TEST(a_patch_does_not_store_the_default_of_an_open_leader) {
  struct client c;
  client_open(&c, LEADER, API_FORWARD_WRITES);
  ask(&c, "PATCH", "/v1/tokens/anyone", JSON, "{\"collections\":null}");
  assert_problem(&c, 400, "invalid_token");
  manage(&c, "PATCH", "/v1/tokens/anyone", "{\"may\":\"manage\"}");
  manage(&c, "PATCH", "/v1/tokens/anyone", "{\"collections\":null}");
  client_close(&c);
}

/* ---- The write token ---- */

TEST(the_write_token_gives_no_right) {
  struct client c;
  open_node(&c);
  manage(&c, "PUT", "/v1/tokens/anyone", "{\"may\":\"nothing\"}");
  ask(&c, "GET", "/v1/cluster", BEARER(TOKEN), NULL);
  assert_problem(&c, 401, "token_needed");
  ask(&c, "GET", "/", BEARER(TOKEN), NULL);
  assert_problem(&c, 401, "token_needed");
  client_close(&c);
}

/* ---- Proofs ---- */

/* Gets a nonce, and writes the headers of a request with a proof. `body` NULL: the proof does not cover it.
 */
static void prove(struct client *c, const char *method, const char *target, const char *body,
                  const char *more, char headers[2 * TEXT_BYTES]) {
  char claim[TEXT_BYTES], text[HTTP_PROOF_TEXT_BYTES];
  uint8_t key[HTTP_PROOF_KEY_BYTES];
  ask(c, "GET", "/v1/tokens", NULL, NULL);
  const int n = snprintf(claim, sizeof claim, "%.64s", strstr((char *)c->answer.data, "nonce=\"") + 7);
  if (body != NULL) {
    http_proof_digest(slice_of(body), text);
    snprintf(claim + n, sizeof claim - (size_t)n, ".%s", text);
  }
  http_proof_key(first_secret, key);
  http_proof(key, slice_of(method), slice_of(target), slice_of(claim), text);
  snprintf(headers, (size_t)2 * TEXT_BYTES, "%sAuthorization: Coracle-Secret %s:%s\r\n", more, claim, text);
}

TEST(a_proof_covers_the_body) {
  static const char target[] = "/v1/tokens/app", body[] = "{\"may\":\"read\",\"collections\":null}";
  struct client c;
  char headers[2 * TEXT_BYTES];
  open_node(&c);
  prove(&c, "PUT", target, body, JSON, headers);
  ask(&c, "PUT", target, headers, "{\"may\":\"manage\"}");
  assert_problem(&c, 401, "token_needed");
  ask(&c, "PUT", target, headers, body);
  assert_int_equal(c.status, 200);

  prove(&c, "POST", COLLECTIONS "/orders", "", "Content-Type: application/x-ndjson\r\n", headers);
  ask(&c, "POST", COLLECTIONS "/orders", headers, "{}\n");
  assert_problem(&c, 401, "token_needed");

  prove(&c, "PUT", target, NULL, JSON, headers); /* without a digest, as for a streamed body */
  ask(&c, "PUT", target, headers, body);
  assert_int_equal(c.status, 200);
  client_close(&c);
}

TEST(a_stream_ends_with_the_secret_that_it_proved) {
  struct client c;
  char headers[2 * TEXT_BYTES];
  open_node(&c);
  prove(&c, "GET", "/v1/changes", "", LINES, headers);
  follow(&c, headers);
  api_set_secrets(c.api, second_secret, first_secret);
  change_app(&c, "news");
  assert_int_equal(c.next, API_SLEEPING);
  api_set_secrets(c.api, second_secret, no_secret);
  change_app(&c, "news");
  assert_int_equal(c.next, API_RESPONDED);
  api_call_close(&c.call);
  client_close(&c);
}

TEST(a_full_disk_hides_the_amounts_from_a_limited_token) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  add_tokens(&c);
  c.view.disk_full = "The disk is full.";
  c.view.disk_advice = c.view.snapshot_advice = c.view.unnamed_snapshot_advice = "Add 7 MiB.";
  ask(&c, "PUT", COLLECTIONS "/news/m", JSON BEARER(ADMIN), "{}");
  assert_true(c.status == 507 && answer_has(&c, "7 MiB"));
  ask(&c, "PUT", COLLECTIONS "/news/m", JSON BEARER(APP), "{}");
  assert_true(c.status == 507 && !answer_has(&c, "7 MiB"));
  ask(&c, "GET", "/v1/cluster", BEARER(APP), NULL);
  assert_true(answer_has(&c, "disk is full") && !answer_has(&c, "7 MiB"));
  client_close(&c);
}

TEST(a_full_store_hides_its_size_from_a_limited_token) {
  struct client c;
  client_open_limited(&c, 1);
  add_tokens(&c);
  ask(&c, "PUT", COLLECTIONS "/news/m", JSON BEARER(ADMIN), "{}");
  assert_true(c.status == 507 && answer_has(&c, "would take") && answer_has(&c, "\"data_bytes\""));
  ask(&c, "PUT", COLLECTIONS "/news/m", JSON BEARER(APP), "{}");
  assert_true(c.status == 507 && !answer_has(&c, "would take") && !answer_has(&c, "\"data_bytes\""));
  ask(&c, "GET", "/v1/cluster", BEARER(APP), NULL);
  assert_true(answer_has(&c, "size limit") && !answer_has(&c, "would take"));
  client_close(&c);
}

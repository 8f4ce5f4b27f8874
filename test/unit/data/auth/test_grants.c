/* Goal: a grant allows what its record says, and nothing else; a text that was cut off or misspelt is no
 * token; a nonce is good once. Method: patterns are held against a model over all short names; a node gets a
 * thousand names, whose requests go on while others change. */
#include <stdio.h>
#include <stdlib.h>

#include "api_client.h"
#include "auth/grants.h"
#include "base/random.h"
#include "http/request.h"
#include "unit.h"

/* ---- Texts ---- */

TEST(a_token_is_whole_or_not) {
  const uint8_t random[TOKEN_RANDOM_BYTES] = {1, 2, 3};
  char text[TOKEN_TEXT_BYTES], other[TOKEN_TEXT_BYTES + 1];
  token_from_random_bytes(random, text);
  assert_int_equal(strlen(text), TOKEN_TEXT_BYTES - 1);
  assert_true(token_checksum_is_valid(slice_of(text)));
  for (size_t n = 0; n < strlen(text); n++) {
    assert_false(token_checksum_is_valid((struct slice){text, n}));
    assert_int_equal(token_has_prefix((struct slice){text, n}), n >= 4);
    memcpy(other, text, sizeof text);
    other[n] = other[n] == 'x' ? 'y' : 'x';
    assert_false(token_checksum_is_valid(slice_of(other)));
  }
  snprintf(other, sizeof other, "%sA", text);
  assert_false(token_checksum_is_valid(slice_of(other)));
}

/* ---- Nonces ---- */

TEST(a_nonce_is_good_once) {
  enum { MINUTE_MS = 60000 };
  struct nonces *nonces = calloc(1, sizeof *nonces), *others = calloc(1, sizeof *others);
  char first[NONCE_TEXT_BYTES], next[NONCE_TEXT_BYTES];
  others->key[0] = 1; /* of another process */
  nonce_make(nonces, 1000, first);
  assert_false(nonce_consume(others, slice_of(first), 1000));
  for (size_t n = 0; n < strlen(first); n++)
    assert_false(nonce_consume(nonces, (struct slice){first, n}, 1000));
  assert_true(nonce_consume(nonces, slice_of(first), 1000));
  assert_false(nonce_consume(nonces, slice_of(first), 1000));

  nonce_make(nonces, 1000, first);
  assert_false(nonce_consume(nonces, slice_of(first), 1000 + MINUTE_MS));
  assert_true(nonce_consume(nonces, slice_of(first), 1000 + MINUTE_MS - 1));

  /* Many clients are refused meanwhile, and many commands come. */
  nonce_make(nonces, 2000, first);
  for (int i = 1; i < NONCES_KEPT; i++) {
    nonce_make(nonces, 2000, next);
    if (i % 7 == 0) assert_true(nonce_consume(nonces, slice_of(next), 2000));
  }
  assert_true(nonce_consume(nonces, slice_of(first), 2000));
  assert_false(nonce_consume(nonces, slice_of(first), 2000));
  nonce_make(nonces, 2000, next);
  assert_false(nonce_consume(nonces, slice_of(first), 2000)); /* nothing is known of it any more */
  assert_true(nonce_consume(nonces, slice_of(next), 2000));
  free(nonces);
  free(others);
}

/* ---- Patterns ---- */

/* All names of one to three of these characters, in the order of names. */
enum { LETTERS_N = 3, NAMES_N = LETTERS_N + LETTERS_N * LETTERS_N + LETTERS_N * LETTERS_N * LETTERS_N };
static char names[NAMES_N][4];

static int compare_names(const void *a, const void *b) {
  return strcmp(a, b);
}

static void make_names(void) {
  static const char letters[LETTERS_N + 1] = "-az";
  size_t n = 0;
  for (int i = 0; i < LETTERS_N; i++) {
    snprintf(names[n++], sizeof *names, "%c", letters[i]);
    for (int j = 0; j < LETTERS_N; j++) {
      snprintf(names[n++], sizeof *names, "%c%c", letters[i], letters[j]);
      for (int k = 0; k < LETTERS_N; k++)
        snprintf(names[n++], sizeof *names, "%c%c%c", letters[i], letters[j], letters[k]);
    }
  }
  assert_int_equal(n, NAMES_N);
  qsort(names, NAMES_N, sizeof *names, compare_names);
}

struct patterns {
  const char *names[3];
  bool are_beginnings[3];
  size_t n;
};

static bool sees(const struct patterns *p, const char *name) {
  for (size_t i = 0; i < p->n; i++)
    if (p->are_beginnings[i] ? strncmp(name, p->names[i], strlen(p->names[i])) == 0
                             : strcmp(name, p->names[i]) == 0)
      return true;
  return p->n == 0;
}

static struct patterns choose(struct random *random, struct grant *grant) {
  struct patterns p = {.n = (size_t)random_below(random, 4)};
  *grant = (struct grant){.may = RIGHT_READ};
  for (size_t i = 0; i < p.n; i++) {
    p.names[i] = names[random_below(random, NAMES_N)];
    p.are_beginnings[i] = random_below(random, 2) == 1;
    bytes_printf(&grant->collections, "%s%s%s", i > 0 ? "," : "", p.names[i], p.are_beginnings[i] ? "*" : "");
  }
  return p;
}

TEST(patterns_are_those_of_the_model) {
  struct random random = {1};
  make_names();
  for (int turn = 0; turn < 2000; turn++) {
    struct grant one, other;
    const struct patterns p = choose(&random, &one), q = choose(&random, &other);
    bool covers = true;
    for (size_t i = 0; i < NAMES_N; i++) {
      assert_int_equal(grant_allows_collection(&one, slice_of(names[i])), sees(&p, names[i]));
      covers = covers && (!sees(&q, names[i]) || sees(&p, names[i]));
      /* No name that is seen lies between one and the next that is told. */
      const struct slice next = grant_seek_allowed_collection(&one, slice_of(names[i]));
      size_t seen = i;
      while (seen < NAMES_N && !sees(&p, names[seen])) seen++;
      if (seen < NAMES_N) assert_true(next.at != NULL && slice_compare(next, slice_of(names[seen])) <= 0);
      if (next.at != NULL) assert_true(slice_compare(next, slice_of(names[i])) >= 0);
      if (seen == i) assert_true(slice_is(next, names[i]));
    }
    if (grant_allows_all_of(&one, &other)) assert_true(covers);
    assert_true(grant_allows_all_of(&one, &one));
    bytes_close(&one.collections);
    bytes_close(&other.collections);
  }
}

/* ---- Records ---- */

TEST(a_record_is_read_as_it_was_written) {
  struct grant grant = {.may = RIGHT_WRITE, .made_ms = 7, .tokens_n = 2, .tokens = {{1}, {2}}}, read = {0};
  struct bytes record = {0};
  bytes_append_string(&grant.collections, "items,carts-*");
  grant_encode(&grant, &record);
  assert_true(grant_decode(slice_of_bytes(&record), &read));
  assert_int_equal(read.may, RIGHT_WRITE);
  assert_int_equal(read.made_ms, 7);
  assert_true(slice_is(slice_of_bytes(&read.collections), "items,carts-*"));
  assert_int_equal(read.tokens_n, 2);
  assert_memory_equal(read.tokens, grant.tokens, sizeof grant.tokens);
  bytes_close(&read.collections);
  const size_t whole = record.n;
  bytes_append(&record, "", 1);
  for (size_t n = 0; n <= whole + 1; n++) { /* cut off, of a newer version, too long */
    if (n == whole) record.data[0]++;
    if (n > whole) record.data[0]--;
    read = (struct grant){0};
    assert_false(grant_decode((struct slice){(char *)record.data, n}, &read));
    bytes_close(&read.collections);
  }
  bytes_close(&grant.collections);
  bytes_close(&record);
}

/* ---- A node with a thousand names ---- */

static void add(struct client *c, unsigned number, const char *may) {
  char body[200];
  snprintf(body, sizeof body, "{\"name\":\"n%u\",\"may\":\"%s\",\"token\":\"made-elsewhere-%032u\"}", number,
           may, number);
  ask(c, "POST", "/v1/tokens", JSON, body);
}

static int status_of(struct client *c, unsigned number) {
  char headers[200];
  snprintf(headers, sizeof headers, "Authorization: Bearer made-elsewhere-%032u\r\n", number);
  ask(c, "GET", ITEMS "?consistency=stale", headers, NULL);
  return c->status;
}

TEST(a_thousand_names) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  for (unsigned i = 1; i <= GRANTS_MAX; i++) {
    add(&c, i, i % 2 ? "read" : "watch");
    assert_int_equal(c.status, 201);
  }
  add(&c, GRANTS_MAX + 1, "read");
  assert_problem(&c, 409, "token_exists");
  ask(&c, "PUT", "/v1/tokens/anyone", JSON, "{\"may\":\"nothing\"}");
  assert_int_equal(c.status, 200);
  for (unsigned i = 1; i <= GRANTS_MAX + 1; i++)
    assert_int_equal(status_of(&c, i), i > GRANTS_MAX ? 401 : i % 2 ? 200 : 403);
  client_close(&c);
}

/* ---- Changes ---- */

TEST(a_patch_changes_only_what_it_names) {
  static const struct {
    const char *method, *body;
    const char *rights; /* as the answer has them; NULL: 400 */
  } steps[] = {
      {"PATCH", "{\"collections\":[\"shop-*\"]}", "\"write\",\"collections\":[\"shop-*\"],"},
      {"PATCH", "{\"may\":\"read\"}", "\"read\",\"collections\":[\"shop-*\"],"},
      {"PATCH", "{\"may\":\"manage\"}", NULL},
      {"PATCH", "{\"may\":\"watch\"}", NULL},
      {"PATCH", "{\"may\":null}", NULL},
      {"PATCH", "{\"collections\":[]}", NULL},
      {"PATCH", "{\"collections\":[\"*\",\"a\"]}", NULL},
      {"PATCH", "{\"may\":\"nothing\"}", "\"nothing\",\"collections\":[\"shop-*\"],"},
      {"PATCH", "{\"may\":\"write\"}", "\"write\",\"collections\":[\"shop-*\"],"},
      {"PATCH", "{\"expires_in\":60}", "\"write\",\"collections\":[\"shop-*\"],"},
      {"PATCH", "{\"collections\":null}", "\"write\",\"tokens\""},
      {"PUT", "{\"may\":\"read\",\"collections\":[\"a\"]}", "\"read\",\"collections\":[\"a\"],"},
      {"PUT", "{\"may\":\"read\"}", NULL},
      {"PUT", "{\"may\":\"read\",\"collections\":null}", "\"read\",\"tokens\""},
      {"PATCH", "{\"may\":\"manage\",\"collections\":[\"*\"]}", "\"manage\",\"tokens\""},
      {"PATCH", "{\"collections\":[\"a\"]}", NULL},
      {"PATCH", "{}", "\"expires_in\":60}"},
  };
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  add(&c, 1, "write");
  for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
    ask(&c, steps[i].method, "/v1/tokens/n1", JSON, steps[i].body);
    if (steps[i].rights == NULL)
      assert_problem(&c, 400, "invalid_token");
    else if (c.status != 200 || strstr(c.body, steps[i].rights) == NULL)
      fail_msg("%s: %s", steps[i].body, c.body);
  }
  ask(&c, "PATCH", "/v1/tokens/anyone", "Content-Type: application/merge-patch+json\r\n",
      "{\"may\":\"manage\"}");
  assert_string_equal(c.body, "{\"name\":\"anyone\",\"may\":\"manage\"}");
  client_close(&c);
}

/* ---- A follower ---- */

/* The leader confirms one read, and with it the follower has all tokens. */
TEST(a_follower_asks_once) {
  static const char *const targets[] = {ITEMS, (ITEMS "?consistency=stale"), "/v1/cluster", "/", "/metrics"};
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  ask(&c, "PUT", "/v1/tokens/anyone", JSON, "{\"may\":\"nothing\"}");
  c.view.role = CORACLE_RAFT_FOLLOWER;
  c.view.leader = &c.members[1];
  for (size_t i = 0; i < sizeof targets / sizeof *targets; i++) {
    ask(&c, "GET", targets[i], "Authorization: Bearer unknown\r\n", NULL);
    assert_problem(&c, 401, "token_needed");
    assert_true(c.was_read && c.read.linearizable);
    ask(&c, "GET", targets[i], "", NULL);
    assert_problem(&c, 401, "token_needed");
    assert_false(c.was_read);
  }
  c.view.leader = NULL;
  c.view.no_leader_reason = "b is silent";
  ask(&c, "GET", ITEMS "?wait_ms=0", "Authorization: Bearer unknown\r\n", NULL);
  assert_problem(&c, 503, "no_leader");
  assert_null(strstr(c.body, "silent"));
  client_close(&c);
}

/* A leader that hears no majority may have been replaced, and the token may be the successor's. */
TEST(a_leader_that_hears_nobody_is_not_sure) {
  static const char unknown[] = JSON "Authorization: Bearer unknown\r\n";
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  ask(&c, "PUT", "/v1/tokens/anyone", JSON, "{\"may\":\"nothing\"}");
  ask(&c, "GET", ITEMS, unknown, NULL);
  assert_problem(&c, 401, "token_needed");
  assert_false(c.was_read);
  c.view.staleness_ms = c.view.election_timeout_ms + 1;
  ask(&c, "GET", ITEMS, unknown, NULL);
  assert_true(c.was_read && c.read.linearizable);
  ask(&c, "PUT", ITEMS "/a", unknown, "{}");
  assert_problem(&c, 503, "not_ready");
  client_close(&c);
}

/* Clients send no Authorization to another port, so writes with a token are sent on. Where there are no
 * tokens, it is a password for a proxy. */
TEST(a_follower_redirects_who_can_follow) {
  static const char password[] = JSON "Authorization: Basic bWU6YWJj\r\n";
  struct client c;
  const struct api_options options = {.follower_writes = API_AUTO,
                                      .http = {.family = ADDRESS_IP4, .ip = {127, 0, 0, 1}, .port = 8001}};
  client_open_with(&c, FOLLOWER, options);
  ask(&c, "PUT", ITEMS "/a", password, "{}");
  assert_int_equal(c.status, 307);
  c.view.role = CORACLE_RAFT_LEADER;
  c.view.committed_own_term = true;
  add(&c, 1, "write");
  assert_int_equal(c.status, 201);
  c.view.role = CORACLE_RAFT_FOLLOWER;
  ask(&c, "PUT", ITEMS "/a", password, "{}");
  assert_int_equal(c.action, API_FORWARD);
  ask(&c, "PUT", ITEMS "/a", JSON, "{}");
  assert_int_equal(c.status, 307);
  client_close(&c);
}

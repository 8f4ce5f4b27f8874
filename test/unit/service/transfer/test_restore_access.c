/* Goal: a restore leaves clients without a token only the permissions that both the cluster and the backup
 * give them. Method: a backup with each of several permissions is restored into a node with each of them. */
#include <stdio.h>

#include "api_client.h"
#include "unit.h"

#define ALL "/v1/collections"
#define NDJSON "Content-Type: application/x-ndjson\r\n"
#define ADMIN_TOKEN "0123456789abcdef0123456789abcdef"
#define ADMIN "Authorization: Bearer " ADMIN_TOKEN "\r\n"

static const char *const PERMISSIONS[] = {
    "{\"may\":\"nothing\"}",
    "{\"may\":\"watch\"}",
    "{\"may\":\"read\"}",
    "{\"may\":\"read\",\"collections\":[\"a\",\"b-*\"]}",
    "{\"may\":\"write\",\"collections\":[\"b-1\",\"c\"]}",
    "{\"may\":\"write\",\"collections\":[\"a\"]}",
    "{\"may\":\"write\"}",
    "{\"may\":\"manage\"}",
};
enum { PERMISSIONS_N = sizeof PERMISSIONS / sizeof *PERMISSIONS };

static void open_with(struct client *c, const char *permissions) {
  client_open(c, LEADER, API_REDIRECT);
  ask(c, "PUT", ITEMS "/a", JSON, "{}");
  ask(c, "POST", "/v1/tokens", JSON, "{\"name\":\"admin\",\"may\":\"manage\",\"token\":\"" ADMIN_TOKEN "\"}");
  ask(c, "PUT", "/v1/tokens/anyone", JSON, permissions);
  assert_int_equal(c->status, 200);
}

/* Returns a bit for each of some requests that a client without a token may make. */
static unsigned allowed_requests(struct client *c) {
  static const char *const targets[] = {ALL "/a/x", ALL "/b-1/x", ALL "/b-2/x", ALL "/c/x", ALL "/d/x"};
  unsigned allowed = 0;
  for (size_t i = 0; i < 2 * sizeof targets / sizeof *targets; i++) {
    ask(c, i % 2 == 0 ? "GET" : "DELETE", targets[i / 2], NULL, NULL);
    allowed = allowed << 1 | (c->status != 401);
  }
  ask(c, "GET", "/metrics", NULL, NULL);
  allowed = allowed << 1 | (c->status != 401);
  ask(c, "GET", "/v1/tokens", NULL, NULL);
  return allowed << 1 | (c->status != 401);
}

TEST(anyone_keeps_what_both_allow) {
  static const char *const targets[] = {ALL "?existing=replace&tokens=true", ALL "?existing=replace",
                                        ALL "?existing=keep", ALL "?collections=other"};
  for (size_t i = 0; i < PERMISSIONS_N; i++) {
    struct client from;
    open_with(&from, PERMISSIONS[i]);
    const unsigned by_backup = allowed_requests(&from);
    ask(&from, "GET", ALL "?tokens=true", "Accept: application/x-ndjson\r\n" ADMIN, NULL);

    for (size_t k = 0; k < PERMISSIONS_N; k++) {
      struct client to;
      open_with(&to, PERMISSIONS[k]);
      const unsigned before = allowed_requests(&to);
      ask(&to, "POST", targets[(i + k) % 4], NDJSON ADMIN, from.body);
      assert_int_equal(to.status, 200);
      assert_int_equal(strstr(to.body, "anyone_limited") != NULL, (before & ~by_backup) != 0);
      assert_int_equal(strstr(to.body, "anyone_skipped") != NULL, (by_backup & ~before) != 0);
      assert_int_equal(allowed_requests(&to), before & by_backup);
      client_close(&to);
    }
    client_close(&from);
  }
}

/* Such a client must neither close the cluster, nor leave the documents open. */
TEST(a_limit_needs_the_permission_manage) {
  struct client from, to;
  open_with(&from, "{\"may\":\"nothing\"}");
  ask(&from, "GET", ALL "?tokens=true", "Accept: application/x-ndjson\r\n" ADMIN, NULL);
  open_with(&to, "{\"may\":\"write\"}");
  ask(&to, "DELETE", ITEMS "/a", NULL, NULL);

  ask(&to, "POST", ALL, NDJSON, from.body);
  assert_problem(&to, 401, "token_needed");
  assert_non_null(strstr(to.body, "Restore it with the permission manage"));
  ask(&to, "POST", ALL "?dry_run=true", NDJSON ADMIN, from.body);
  assert_non_null(strstr(to.body, "\"anyone_limited\":{\"name\":\"anyone\",\"may\":\"nothing\"}"));
  ask(&to, "GET", ITEMS "/a", NULL, NULL);
  assert_int_equal(to.status, 404);
  client_close(&from);
  client_close(&to);
}

/* DELETE of a whole collection: all of its documents are gone at once, and those of others are not. */
#include "api_client.h"
#include "unit.h"

static void put(struct client *c, const char *target) {
  ask(c, "PUT", target, JSON, "{}");
  assert_int_equal(c->status, 201);
}

TEST(all_of_it_goes) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  put(&c, ITEMS "/a");
  put(&c, ITEMS "/b");
  put(&c, "/v1/collections/item/a");
  put(&c, "/v1/collections/items2/a");
  ask(&c, "DELETE", ITEMS "?drop=true", NULL, NULL);
  assert_true(c.was_proposed);
  assert_int_equal(c.status, 204);
  assert_header(&c, "Content-Type", NULL);
  assert_header(&c, "Coracle-Revision", "21");
  assert_string_equal(c.body, "");
  ask(&c, "GET", ITEMS "/a", NULL, NULL);
  assert_problem(&c, 404, "document_not_found");
  ask(&c, "GET", "/v1/collections", NULL, NULL);
  assert_string_equal(c.body, "[{\"name\":\"item\",\"count\":1},{\"name\":\"items2\",\"count\":1}]");
  put(&c, ITEMS "/a");
  client_close(&c);
}

TEST(nothing_is_gone_too) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  ask(&c, "DELETE", ITEMS "?drop=true", NULL, NULL);
  assert_int_equal(c.status, 204);
  ask(&c, "DELETE", "/v1/collections/a%20b?drop=true", NULL, NULL);
  assert_problem(&c, 400, "invalid_collection");
  client_close(&c);
}

TEST(a_list_of_ids_is_not_the_collection) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  put(&c, ITEMS "/a");
  ask(&c, "DELETE", ITEMS "?drop=true", JSON, "{\"ids\":[\"b\"]}");
  assert_problem(&c, 400, "invalid_id");
  ask(&c, "DELETE", ITEMS "?drop=true", JSON, "[\"b\"]");
  assert_problem(&c, 400, "invalid_id");
  assert_int_equal(store_documents(replica_store(c.replica)), 1);
  ask(&c, "DELETE", ITEMS "?drop=true", JSON, " {} "); /* as some libraries send it with every request */
  assert_int_equal(c.status, 204);
  client_close(&c);
}

/* A URL that was to end with an id, and has none, never means the collection; with POST and GET it means what
 * it did. */
TEST(a_missing_id_is_not_the_collection) {
  static const char *const methods[] = {"DELETE", "PUT", "PATCH"};
  static const char *const targets[] = {ITEMS "/", ITEMS "/?", ITEMS "/?x",
                                        "http://127.0.0.1:8001" ITEMS "/"};
  struct client c;
  for (enum client_view view = LEADER; view <= LEADERLESS; view++) {
    client_open(&c, view, API_REDIRECT);
    for (size_t m = 0; m < sizeof methods / sizeof *methods; m++) {
      for (size_t t = 0; t < sizeof targets / sizeof *targets; t++) {
        ask(&c, methods[m], targets[t], JSON, "{}");
        assert_false(c.was_proposed);
        assert_problem(&c, 400, "invalid_id");
        assert_non_null(strstr(c.body, ITEMS "/ has no document id"));
        assert_int_equal(strstr(c.body, "To drop the whole collection") != NULL, m == 0);
      }
    }
    client_close(&c);
  }
  client_open(&c, LEADER, API_REDIRECT);
  ask(&c, "POST", ITEMS "/", JSON, "{\"id\":\"a\"}");
  assert_int_equal(c.status, 201);
  ask(&c, "GET", ITEMS "/", NULL, NULL);
  assert_string_equal(c.body, "[{\"id\":\"a\"}]");
  ask(&c, "DELETE", ITEMS "/%20", NULL, NULL); /* which is an id */
  assert_problem(&c, 404, "document_not_found");
  ask(&c, "DELETE", ITEMS "/a/", NULL, NULL);
  assert_int_equal(c.status, 204);
  client_close(&c);
}

/* A condition that could not be kept is not passed over. */
TEST(it_takes_no_conditions) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  put(&c, ITEMS "/a");
  static const char *const headers[] = {"If-Match: \"17\"\r\n", "If-Match: *\r\n", "If-None-Match: *\r\n"};
  for (size_t i = 0; i < sizeof headers / sizeof *headers; i++) {
    ask(&c, "DELETE", ITEMS "?drop=true", headers[i], NULL);
    assert_false(c.was_proposed);
    assert_problem(&c, 400, "invalid_precondition");
  }
  ask(&c, "DELETE", ITEMS "?force=1", NULL, NULL);
  assert_problem(&c, 400, "invalid_parameter");
  ask(&c, "GET", ITEMS "/a", NULL, NULL);
  assert_int_equal(c.status, 200);
  client_close(&c);
}

TEST(it_is_a_write) {
  struct client c;
  client_open(&c, FOLLOWER, API_REDIRECT);
  ask(&c, "DELETE", ITEMS "?drop=true", NULL, NULL);
  assert_problem(&c, 307, "not_leader");
  client_close(&c);
  client_open(&c, LEADERLESS, API_REDIRECT);
  ask(&c, "DELETE", ITEMS "?drop=true", NULL, NULL);
  assert_problem(&c, 503, "no_leader");
  client_close(&c);
  client_open(&c, LEADER, API_REDIRECT);
  c.verdict = REPLICA_UNKNOWN;
  ask(&c, "DELETE", ITEMS "?drop=true", NULL, NULL);
  assert_problem(&c, 504, "outcome_unknown");
  client_close(&c);
}

TEST(an_empty_query_drops_nothing) {
  static const char *const targets[] = {ITEMS "?",  ITEMS "?&",          ITEMS "?&&",
                                        ITEMS "?=", ITEMS "?drop=true&", ITEMS "?&drop=true"};
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  put(&c, ITEMS "/a");
  for (size_t i = 0; i < sizeof targets / sizeof *targets; i++) {
    ask(&c, "DELETE", targets[i], NULL, NULL);
    assert_problem(&c, 400, "invalid_parameter");
    assert_int_equal(store_documents(replica_store(c.replica)), 1);
  }
  ask(&c, "DELETE", ITEMS "?wait_ms=5&drop=true", NULL, NULL);
  assert_int_equal(c.status, 204);
  assert_int_equal(store_documents(replica_store(c.replica)), 0);
  client_close(&c);
}

/* A helper that joins paths leaves an empty id out. And a drop never ignores what may be a filter. */
TEST(only_drop_true_alone_drops) {
  static const char *const targets[] = {ITEMS,
                                        ITEMS "?wait_ms=5",
                                        ITEMS "?_=1",
                                        ITEMS "?drop",
                                        ITEMS "?drop=false",
                                        ITEMS "?drop=true&drop=true",
                                        ITEMS "?drop=true&id=a",
                                        ITEMS "?drop=true&dry_run=true",
                                        ITEMS "?drop=true&limit=all",
                                        ITEMS "?id:eq=a&limit=all&drop=true",
                                        ITEMS "/a?drop=true"};
  for (enum client_view view = LEADER; view <= LEADERLESS; view++) {
    struct client c;
    client_open(&c, view, API_REDIRECT);
    for (size_t i = 0; i < sizeof targets / sizeof *targets; i++) {
      ask(&c, "DELETE", targets[i], NULL, NULL);
      assert_false(c.was_proposed);
      assert_problem(&c, 400, "invalid_parameter");
    }
    ask(&c, "DELETE", ITEMS, NULL, NULL);
    assert_non_null(strstr(c.body, "To drop the whole collection, add ?drop=true."));
    client_close(&c);
  }
}

/* A client may lose the ? of a redirect. */
TEST(a_follower_refuses_an_empty_query_itself) {
  for (int redirects = 0; redirects <= 1; redirects++) {
    struct client c;
    client_open(&c, FOLLOWER, redirects ? API_REDIRECT : API_FORWARD_WRITES);
    ask(&c, "DELETE", ITEMS "?", NULL, NULL);
    assert_problem(&c, 400, "invalid_parameter");
    client_close(&c);
  }
}

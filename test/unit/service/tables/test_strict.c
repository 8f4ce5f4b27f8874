/* Goal: under a strict schema, no parameter of any route takes a path without checking it, and a request is
 * checked against the schema of the store that it reads, however it is sliced. */
#include <stdio.h>

#include "api/route.h"
#include "auth/grants.h"
#include "transaction_case.h"

#define SCHEMA ITEMS "/schema/current"
#define FIELDS "{\"properties\":{\"n\":{\"type\":\"integer\"},\"at\":{\"format\":\"date-time\"}}}"
#define KEY "Idempotency-Key: k\r\n"

static void declare(struct client *c, const char *text) {
  fake_replica_write(c->replica, &(struct command){.type = COMMAND_DECLARE_SCHEMA,
                                                   .collection = slice_of("items"),
                                                   .body = slice_of(text)});
}

static void open_items(struct client *c) {
  client_open(c, LEADER, API_REDIRECT);
  declare(c, STRICT_MARK FIELDS);
  c->budget = 1;
}

/* ---- The route table ---- */

/* A parameter or a read's field that takes text must be in one of these two lists. */
static const char pathless[] =
    "expires_in,after,limit,offset,count,with,q,match,words,buckets,having,collation,nulls,explain,"
    "documents,guard,etag,_order,since,collection,overlay,schema,to,collections,declare,deleted,lock,";
static const struct probe {
  const char *name, *in_url, *in_read; /* each names the unknown field "nn" */
} probes[] = {
    {"sort", "sort=nn", "\"nn\""},
    {"_sort", "_sort=nn", NULL},
    {"fields", "fields=nn", "\"nn\""},
    {"*", "nn:eq=1", NULL},
    {"*", "n:eqField=nn", NULL},
    {"*", "nn_gte=1&_limit=1", NULL},
    {"where", "where=nn:eq:or=1", "\"nn:eq=1\""},
    {"filter", "filter=%7B%22nn%22:1%7D", "{\"$not\":{\"nn\":1}}"},
    {"search", "q=a&search=nn", "\"nn\",\"q\":\"a\""},
    {"expand", "expand=nn:others", "\"nn:others\""},
    {"join", "join={\"j\":{\"one\":\"items\",\"by\":\"nn\"}}", "{\"j\":{\"many\":\"items\",\"by\":\"nn\"}}"},
    {"compute", "compute={\"x\":\"nn\"}", "{\"x\":{\"plus\":[1,\"nn\"]}}"},
    {"group", "group=nn", "\"nn\""},
    {"sum", "sum=nn", "\"nn\""},
    {"min", "min=nn", "\"nn\""},
    {"max", "max=nn", "\"nn\""},
    {"avg", "avg=nn", "\"nn\""},
    {"count_distinct", "count_distinct=nn", "\"nn\""},
};
enum { PROBES_N = sizeof probes / sizeof *probes };

/* Returns NULL if the name takes no path. */
static const struct probe *probe_of(struct slice name) {
  for (size_t i = 0; i < PROBES_N; i++)
    if (slice_is(name, probes[i].name)) return &probes[i];
  for (struct slice rest = slice_of(pathless), item; collection_list_next(&rest, &item);)
    if (slice_equal(item, name)) return NULL;
  fail_msg(
      "If %.*s takes a path, check it in strict/binding.c, and add a probe. Otherwise list it as pathless.",
      (int)name.n, name.at);
  return NULL;
}

/* Returns false if the route does not take the parameter at all. */
static bool try_probe(struct client *c, const struct route *route, const struct probe *probe) {
  const char *start = strcmp(route->pattern, "/v1/changes") == 0 ? "/v1/changes?collection=items&wait_ms=0"
                      : strcmp(route->pattern, "/v1/collections/{collection}") != 0 ? NULL
                      : route->method == HTTP_GET_                                  ? ITEMS "?n:eq=1"
                                                                                    : ITEMS "?n:eq=1&limit=5";
  char target[256];
  if (strcmp(route->pattern, "/v1/collections/{collection}/{id}") == 0) start = ITEMS "/a?n:eq=1";
  if (start == NULL) fail_msg("%s takes %s; give this test a URL for it", route->pattern, probe->name);
  snprintf(target, sizeof target, "%s&%s", start, probe->in_url);
  ask(c, route_method_name(route, false), target, JSON, route->body_types != NULL ? "{}" : NULL);
  if (strstr(c->body, "\"invalid_parameter\"") != NULL) return false;
  assert_problem(c, 400, "invalid_field");
  return true;
}

TEST(every_parameter_that_takes_a_path_is_checked) {
  bool was_taken[PROBES_N] = {false};
  struct client c;
  open_items(&c);
  for (const struct route *route = endpoint_routes.all; route < endpoint_routes.all + endpoint_routes.n;
       route++) {
    for (size_t table = 0; route->parameters != NULL && route->parameters[table] != NULL; table++) {
      for (const struct parameter *p = route->parameters[table]; p->name != NULL; p++) {
        /* The parameters of an import name columns of its file, whose documents are checked. */
        if ((p->kind != PARAMETER_TEXT && p->kind != PARAMETER_LIST) || p->body_types != NULL) continue;
        const struct probe *probe = probe_of(slice_of(p->name));
        if (probe != NULL) assert_true(try_probe(&c, route, probe));
        for (size_t i = 0; strcmp(p->name, "*") == 0 && i < PROBES_N; i++)
          was_taken[i] |= try_probe(&c, route, &probes[i]);
      }
    }
  }
  for (size_t i = 0; i < PROBES_N; i++) assert_true(was_taken[i]);
  ask(&c, "PUT", ITEMS "/indexes/n,nn", NULL, NULL);
  assert_problem(&c, 400, "invalid_field");
  ask(&c, "PUT", ITEMS "/search/current", JSON, "{\"fields\":{\"nn\":1}}");
  assert_problem(&c, 400, "invalid_field");
  ask(&c, "DELETE", ITEMS "?filter=body&limit=all", JSON, "{\"filter\":{\"nn\":1}}");
  assert_problem(&c, 400, "invalid_field");
  client_close(&c);
}

/* The fields of a read are also the parameters that the row "*" of a route stands for. */
TEST(every_field_of_a_read_or_check_that_takes_a_path_is_checked) {
  char names[512], body[256];
  struct client c;
  open_items(&c);
  ask(&c, "POST", "/v1/reads", JSON, "{\"reads\":[{\"unknown\":1}]}");
  assert_int_equal(sscanf(strstr(c.body, "are path,"), "are path,%511[^.]", names), 1);
  for (struct slice rest = slice_of(names), name; collection_list_next(&rest, &name);) {
    const struct probe *probe = probe_of((struct slice){name.at + 1, name.n - 1});
    if (probe == NULL) continue;
    snprintf(body, sizeof body, "{\"reads\":[{\"path\":\"items\",\"%s\":%s}]}", probe->name, probe->in_read);
    ask(&c, "POST", "/v1/reads", JSON, body);
    assert_problem(&c, 400, "invalid_field");
    snprintf(body, sizeof body,
             "{\"operations\":[{\"method\":\"check\",\"path\":\"items\",\"if_match\":\"%032d\",\"%s\":%s}]}",
             0, probe->name, probe->in_read);
    ask(&c, "POST", TRANSACTIONS, JSON, body);
    assert_non_null(strstr(c.body, "\"invalid_field\""));
  }
  ask(&c, "POST", "/v1/reads", JSON, "{\"reads\":[{\"path\":\"items/a\",\"fields\":\"nn\"}]}");
  assert_problem(&c, 400, "invalid_field");
  client_close(&c);
}

/* ---- Schemas that change ---- */

static size_t change_at_slice;

static void make_plain_between(struct client *c) {
  if (c->slices == change_at_slice) declare(c, FIELDS);
}

/* As text, 11:00Z does not equal 14:00+03:00. */
TEST(times_are_converted_only_if_the_schema_of_the_view_is_strict) {
  bool saw_plain = true;
  for (change_at_slice = 0; saw_plain; change_at_slice++) {
    struct client c;
    open_items(&c);
    put(&c, ITEMS "/a", "{\"at\":\"2026-03-01T11:00:00.000Z\"}");
    const uint64_t before = replica_applied(c.replica);
    c.between = make_plain_between;
    ask(&c, "POST", "/v1/reads", JSON,
        "{\"reads\":[{\"path\":\"items\",\"where\":[\"at:ne=2026-03-01T14:00:00+03:00\",\"n:ne=1\"]}]}");
    json_t *answer = body_json(&c);
    saw_plain = (uint64_t)json_integer_value(json_object_get(answer, "revision")) > before;
    assert_int_equal(strstr(c.body, "11:00") != NULL, saw_plain);
    json_decref(answer);
    client_close(&c);
  }
  assert_true(change_at_slice > 4);
}

TEST(a_claim_keeps_its_outcome_under_a_new_schema) {
  for (int is_refused = 0; is_refused < 2; is_refused++) {
    struct client c;
    open_items(&c);
    put(&c, ITEMS "/a", "{}");
    for (int is_retry = 0; is_retry < 2; is_retry++) {
      declare(&c, is_refused != is_retry ? STRICT_MARK FIELDS : FIELDS);
      ask(&c, "PATCH", ITEMS "?nn:ne=1&limit=1", JSON KEY, "{\"n\":1}");
      assert_int_equal(c.status, is_refused ? 400 : 200);
      assert_header(&c, "Idempotency-Replayed", is_retry ? "true" : NULL);
    }
    client_close(&c);
  }
}

TEST(a_node_that_may_lag_refuses_nothing) {
  static const char *const requests[][2] = {{"GET", ITEMS "?nn:eq=1"},
                                            {"GET", "/v1/changes?collection=items&nn:eq=1"},
                                            {"DELETE", ITEMS "?nn:eq=1&limit=1"}};
  struct client c;
  open_items(&c);
  c.read_verdict = REPLICA_TOO_LATE;
  for (size_t i = 0; i < sizeof requests / sizeof *requests; i++) {
    ask(&c, requests[i][0], requests[i][1], NULL, NULL);
    assert_int_equal(c.status, 504);
  }
  client_close(&c);
}

/* ---- Two fields ---- */

TEST(two_fields_must_be_known_and_alike) {
  static const char *const rows[][2] = {
      {"n:ltField=price", NULL},
      {"at:gteField=end", NULL},
      {"done:neField=seen", NULL},
      {"tags:eqField=tags", NULL},
      {"free:ltField=at", NULL},
      {"lines.0.n:ltField=n", NULL},
      {"filter={\"lines\":{\"any\":{\"n\":{\"ltField\":\"sent\"}}}}", NULL},
      {"filter={\"lines\":{\"any\":{\"n\":{\"ltField\":\"price\"}}}}", "is unknown"},
      {"n:ltField=prise", "Did you mean \\\"price"},
      {"prise:ltField=n", "Did you mean \\\"price"},
      {"n:eqField=name", "same type"},
      {"day:ltField=at", "same type"},
      {"at:neField=name", "same type"},
      {"done:ltField=seen", "no order"},
      {"lines.n:ltField=n", "leads through an array"},
      {"n:ltField=lines.n", "leads through an array"},
  };
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  declare(&c, STRICT_MARK
          "{\"properties\":{\"n\":{\"type\":\"integer\"},\"price\":{\"type\":[\"number\",\"null\"]},"
          "\"name\":{\"type\":[\"string\",\"null\"]},\"free\":{},\"tags\":{\"type\":\"array\"},"
          "\"at\":{\"type\":\"string\",\"format\":\"date-time\"},"
          "\"end\":{\"type\":\"string\",\"format\":\"date-time\"},"
          "\"day\":{\"type\":\"string\",\"format\":\"date\"},"
          "\"done\":{\"type\":\"boolean\"},\"seen\":{\"type\":\"boolean\"},"
          "\"lines\":{\"type\":\"array\",\"items\":{\"type\":\"object\","
          "\"properties\":{\"n\":{\"type\":\"number\"},\"sent\":{\"type\":\"number\"}}}}}}");
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    char target[256];
    snprintf(target, sizeof target, ITEMS "?%s", rows[i][0]);
    ask(&c, "GET", target, NULL, NULL);
    if (rows[i][1] == NULL ? c.status != 200 : strstr(c.body, rows[i][1]) == NULL)
      fail_msg("%s: %s", rows[i][0], c.body);
    if (rows[i][1] != NULL) assert_problem(&c, 400, "invalid_field");
  }
  client_close(&c);
}

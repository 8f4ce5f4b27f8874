/* Goal: no write to a table skips the completion, and each write is completed by the schema that it stands
 * behind in the log, however it is sliced. */
#include "api/route.h"
#include "endpoints/routes.h"
#include "transaction_case.h"

#define SCHEMA ITEMS "/schema/current"
#define COUNTER(start) "{\"properties\":{\"n\":{\"default\":" start "},\"note\":true}}"
#define TIMESTAMP(kind)                                                                                      \
  "\"" kind "\":{\"type\":\"string\",\"format\":\"date-time\",\"x-timestamp\":\"" kind "\"}"
#define STAMPED "{\"properties\":{" TIMESTAMP("created") "," TIMESTAMP("updated") "}}"
#define INCREMENT "[{\"op\":\"increment\",\"path\":\"/n\",\"value\":1,\"from\":0}]"
#define RESET "[{\"op\":\"remove\",\"path\":\"/n\"}]"
#define LINES "Content-Type: application/x-ndjson\r\n"
#define OPERATION(method, rest) "{\"operations\":[{\"method\":\"" method "\",\"path\":\"items/a\"," rest "}]}"
#define COLLECTION "/v1/collections/{collection}"

static void open_leader(struct client *c) {
  client_open(c, LEADER, API_REDIRECT);
}

static void declare(struct client *c, const char *text) {
  fake_replica_write(
      c->replica, &(struct command){.type = text[0] != '\0' ? COMMAND_DECLARE_SCHEMA : COMMAND_REMOVE_SCHEMA,
                                    .collection = slice_of("items"),
                                    .body = slice_of(text)});
}

static const struct store_record *stored(const struct client *c, const char *id) {
  return store_get(replica_store(c->replica), slice_of("items"), slice_of(id));
}

/* Returns -1 if the field is missing. */
static int64_t counter_of(const struct client *c, const char *id) {
  assert_non_null(stored(c, id));
  const struct slice body = store_record_body(stored(c, id));
  json_t *document = json_loadb(body.at, body.n, 0, NULL);
  const json_t *value = json_object_get(document, "n");
  const int64_t n = value != NULL ? json_integer_value(value) : -1;
  json_decref(document);
  return n;
}

/* ---- The route table ---- */

/* Each leaves the document "a" with the default of n, plus `added`. */
static const struct probe {
  const char *pattern, *method, *target, *headers, *body;
  bool needs_document;
  int64_t added;
} probes[] = {
    {COLLECTION "/{id}", "PUT", ITEMS "/a", JSON, "{}", true, 0},
    {COLLECTION "/{id}", "PATCH", ITEMS "/a", JSON, RESET, true, 0},
    {COLLECTION "/{id}", "PATCH", ITEMS "/a?create=true", JSON, INCREMENT, false, 1},
    {COLLECTION, "POST", ITEMS, JSON, "{\"id\":\"a\"}", false, 0},
    {COLLECTION, "POST", ITEMS, LINES, "{\"id\":\"a\"}\n", false, 0},
    {COLLECTION, "POST", ITEMS "?existing=replace", LINES, "{\"id\":\"a\"}\n", true, 0},
    {COLLECTION, "POST", ITEMS "?existing=merge", LINES, "{\"id\":\"a\"}\n", false, 0},
    {COLLECTION, "POST", ITEMS, "Content-Type: text/csv\r\n", "id,note\na,hello\n", false, 0},
    {COLLECTION, "PATCH", ITEMS "?id:eq=a&limit=1", JSON, RESET, true, 0},
    {COLLECTION, "PATCH", ITEMS "?id:eq=a&limit=all", JSON, RESET, true, 0},
    {"/v1/collections", "POST", "/v1/collections?existing=replace", LINES,
     "{\"coracle_backup\":1,\"documents\":1}\n{\"collection\":\"items\",\"document\":{\"id\":\"a\"}}\n{"
     "\"end\":true,\"documents\":1}\n",
     false, 0},
    {TRANSACTIONS, "POST", TRANSACTIONS, JSON, OPERATION("put", "\"body\":{}"), true, 0},
    {TRANSACTIONS, "POST", TRANSACTIONS, JSON, OPERATION("patch", "\"create\":true,\"body\":" INCREMENT),
     false, 1},
    {TRANSACTIONS, "POST", TRANSACTIONS, JSON,
     OPERATION("put",
               "\"writes\":[{\"method\":\"put\",\"body\":{}},{\"method\":\"patch\",\"body\":" INCREMENT "}]"),
     true, 1},
};
enum { PROBES_N = sizeof probes / sizeof *probes };

TEST(every_route_that_writes_documents_has_a_probe) {
  for (const struct route *route = endpoint_routes.all; route < endpoint_routes.all + endpoint_routes.n;
       route++) {
    const bool declares = strstr(route->pattern, "/current") != NULL ||
                          strstr(route->pattern, "/indexes/") != NULL ||
                          strstr(route->pattern, "/references/") != NULL;
    const bool stores_nothing = route->method == HTTP_GET_ || route->method == HTTP_DELETE_ ||
                                strstr(route->pattern, "/ids/next") != NULL;
    if (route->need != NEED_WRITE || stores_nothing || declares) continue;
    const char *method = route_method_name(route, false);
    size_t i = 0;
    while (i < PROBES_N &&
           (strcmp(probes[i].pattern, route->pattern) != 0 || strcmp(probes[i].method, method) != 0))
      i++;
    if (i == PROBES_N) fail_msg("%s %s may write documents; add a probe", method, route->pattern);
  }
}

static size_t change_at_slice;
static const char *next_schema;
static uint64_t changed_at;

static void change_schema_between(struct client *c) {
  if (c->slices != change_at_slice || changed_at != 0 || fake_replica_waiting(c->replica) > 0) return;
  declare(c, next_schema);
  changed_at = replica_applied(c->replica);
}

/* Changes the schema before each slice in turn, and at last not at all. */
static void check_probe(const struct probe *probe, const char *schema, int64_t expected) {
  bool is_behind_change = true;
  next_schema = schema;
  for (change_at_slice = 0; is_behind_change; change_at_slice++) {
    struct client c;
    open_leader(&c);
    if (probe->needs_document) put(&c, ITEMS "/a", "{\"n\":5}");
    declare(&c, TABLE_MARK COUNTER("10"));
    changed_at = 0;
    c.budget = 8;
    c.between = change_schema_between;
    ask(&c, probe->method, probe->target, probe->headers, probe->body);
    if (c.status >= 300 || stored(&c, "a") == NULL)
      fail_msg("%s %s: %s", probe->method, probe->target, c.body);
    is_behind_change = changed_at != 0 && changed_at < stored(&c, "a")->revision;
    assert_int_equal(counter_of(&c, "a"), is_behind_change ? expected : 10 + probe->added);
    client_close(&c);
  }
}

TEST(each_write_gets_the_default_of_the_schema_before_it) {
  for (const struct probe *probe = probes; probe < probes + PROBES_N; probe++) {
    check_probe(probe, TABLE_MARK COUNTER("20"), 20 + probe->added);
    check_probe(probe, "", probe->added > 0 ? probe->added : -1);
  }
}

/* A new table makes the first of two prepared lines very large. Together they might exceed a log entry. */
TEST(a_document_that_has_grown_gets_a_batch_of_its_own) {
  enum { DEFAULT_BYTES = 60000 };
  struct bytes schema = {0};
  bool has_grown = true;
  bytes_printf(&schema,
               TABLE_MARK
               "{\"properties\":{\"l\":{\"items\":{\"properties\":{\"t\":{\"default\":\"%*s\"}}}}}}",
               DEFAULT_BYTES, "");
  next_schema = bytes_text(&schema);
  for (change_at_slice = 0; has_grown; change_at_slice++) {
    struct client c;
    client_open_with(&c, LEADER, (struct api_options){.document_bytes_max = (size_t)20 * DEFAULT_BYTES});
    declare(&c, "true");
    changed_at = 0;
    c.budget = 8;
    c.between = change_schema_between;
    ask(&c, "POST", ITEMS, LINES, "{\"id\":\"a\",\"l\":[{},{},{},{},{},{},{},{},{},{}]}\n{\"id\":\"b\"}\n");
    has_grown = stored(&c, "a")->body_bytes > DEFAULT_BYTES;
    assert_int_equal(stored(&c, "a")->revision < stored(&c, "b")->revision, has_grown);
    client_close(&c);
  }
  assert_true(change_at_slice > 4);
  bytes_close(&schema);
}

/* ---- Timestamps ---- */

TEST(a_put_that_is_overtaken_takes_the_timestamps_of_the_new_version) {
  static const char other[] =
      "{\"id\":\"a\",\"created\":\"2001-01-01T00:00:00.000Z\",\"updated\":\"2999-01-01T00:00:00.000Z\"}";
  const struct command overtaking = {
      .type = COMMAND_PUT, .collection = slice_of("items"), .id = slice_of("a"), .body = slice_of(other)};
  for (int exists = 0; exists < 2; exists++) {
    struct client c;
    open_leader(&c);
    declare(&c, TABLE_MARK STAMPED);
    if (exists) put(&c, ITEMS "/a", "{}");
    fake_replica_overtake(c.replica, &overtaking, 1);
    ask(&c, "PUT", ITEMS "/a", JSON "Idempotency-Key: k\r\n", "{}");
    assert_string_equal(c.body, other);

    c.view.wall_ms += 1000;
    ask(&c, "PUT", ITEMS "/a", JSON "Idempotency-Key: k\r\n", "{}");
    assert_int_equal(c.status, 200);
    assert_header(&c, "Idempotency-Replayed", "true");
    client_close(&c);
  }
}

/* ---- Filling ---- */

static bool is_finished_table(const struct client *c) {
  const struct stored_schema schema =
      stored_schema_parse(replica_newest_schema(c->replica, slice_of("items")).body);
  return schema.kind == SCHEMA_TABLE && schema.filling.n == 0;
}

static void lose_lead_between(struct client *c) {
  if (c->slices == change_at_slice) c->verdict = REPLICA_UNKNOWN;
}

TEST(an_interrupted_filling_is_not_done_until_it_is_repeated) {
  size_t unfinished_n = 0;
  bool is_interrupted = true;
  for (change_at_slice = 0; is_interrupted; change_at_slice++) {
    struct client c;
    open_leader(&c);
    put(&c, ITEMS "/a", "{}");
    put(&c, ITEMS "/b", "{\"n\":5}");
    c.budget = 64;
    c.between = lose_lead_between;
    ask(&c, "PUT", SCHEMA "?table=true&existing=fill", JSON, COUNTER("10"));
    is_interrupted = c.verdict == REPLICA_UNKNOWN;
    assert_int_equal(c.status, is_interrupted ? 504 : 201);
    assert_int_equal(is_finished_table(&c), !is_interrupted);
    if (is_interrupted && store_schema(replica_store(c.replica), slice_of("items")) != NULL) {
      assert_non_null(strstr(c.body, "\"unfinished\":true"));
      unfinished_n++;
    }

    c.between = NULL;
    c.verdict = REPLICA_APPLIED;
    ask(&c, "PUT", SCHEMA "?table=true&existing=fill", JSON, COUNTER("10"));
    assert_true(is_finished_table(&c));
    assert_int_equal(counter_of(&c, "a"), 10);
    assert_int_equal(counter_of(&c, "b"), 5);
    client_close(&c);
  }
  assert_true(unfinished_n > 0);
}

TEST(a_rename_can_be_interrupted_at_any_step) {
  static const char renamed[] = "{\"properties\":{\"n\":{\"x-renamed-from\":\"old\",\"default\":0}}}";
  static const char *const dependents[][2] = {{ITEMS "/indexes/old", ITEMS "/indexes/n"},
                                              {ITEMS "/references/old", ITEMS "/references/n"}};
  bool is_interrupted = true;
  for (change_at_slice = 0; is_interrupted; change_at_slice++) {
    struct client c;
    open_leader(&c);
    put(&c, ITEMS "/5", "{\"old\":5}");
    ask(&c, "PUT", ITEMS "/references/old?to=items", "", "");
    assert_int_equal(c.status, 201);
    c.budget = 256;
    c.between = lose_lead_between;
    ask(&c, "PUT", SCHEMA "?table=true&existing=fill", JSON, renamed);
    is_interrupted = c.verdict == REPLICA_UNKNOWN;
    assert_int_equal(c.status, is_interrupted ? 504 : 201);

    c.between = NULL;
    c.verdict = REPLICA_APPLIED;
    ask(&c, "PUT", SCHEMA "?table=true&existing=fill", JSON, renamed);
    assert_true(is_finished_table(&c));
    assert_int_equal(counter_of(&c, "5"), 5);
    for (size_t i = 0; i < sizeof dependents / sizeof *dependents; i++) {
      ask(&c, "GET", dependents[i][0], "", "");
      assert_int_equal(c.status, 404);
      ask(&c, "GET", dependents[i][1], "", "");
      assert_int_equal(c.status, 200);
      assert_null(strstr(c.body, "unverified"));
    }
    client_close(&c);
  }
}

static void replace_unfinished_table_between(struct client *c) {
  if (stored_schema_is_table(replica_newest_schema(c->replica, slice_of("items")).body)) declare(c, "true");
}

TEST(a_filling_never_brings_a_replaced_schema_back) {
  struct client c;
  open_leader(&c);
  put(&c, ITEMS "/a", "{}");
  c.between = replace_unfinished_table_between;
  ask(&c, "PUT", SCHEMA "?table=true&existing=fill", JSON, COUNTER("10"));
  assert_problem(&c, 409, "schema_replaced");
  assert_false(is_finished_table(&c));
  client_close(&c);
}

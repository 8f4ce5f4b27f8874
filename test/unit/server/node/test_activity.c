/* Goal: GET /v1/activity counts each request once, under a shape without values or ids, in a bounded table.
 * It tells missing and unused indexes.
 *
 * Method: whole nodes in a simulated world, whose time costs nothing. */
#include <jansson.h>
#include <stdio.h>

#include "api/activity.h"
#include "unit.h"
#include "world.h"

#define ORDERS "/v1/collections/orders"

static struct world *w;
static json_t *activity; /* the last response */

static void ask(const char *method, const char *target, const char *body, int status) {
  assert_answer(w, world_leader(w), method, target, body, status, NULL);
}

static void begin(int nodes, int orders) {
  char body[80];
  w = world_new_formed(&(struct world_options){
      .seed = 1, .nodes = nodes, .durable = true, .follower_writes = API_FORWARD_WRITES});
  for (int i = 0; i < orders; i++) {
    snprintf(body, sizeof body, "{\"id\":%d,\"total\":%d,\"kind\":%d,\"shop\":%d}", i, i, i % 50, i % 40);
    ask("POST", ORDERS, body, 201);
  }
}

static void end(void) {
  json_decref(activity);
  activity = NULL;
  world_free(w);
}

/* Every value and id that must not be shown has the word "secret". */
static const json_t *look(int node, const char *query) {
  char target[80];
  snprintf(target, sizeof target, "/v1/activity%s", query);
  struct answer_seen answer = world_ask(w, node, "GET", target, NULL, 1000);
  assert_int_equal(answer.status, 200);
  assert_null(strstr((const char *)answer.body.data, "secret"));
  json_decref(activity);
  activity = json_loads((const char *)answer.body.data, 0, NULL);
  assert_non_null(activity);
  answer_close(&answer);
  return json_object_get(activity, "shapes");
}

static const char *text(const json_t *row, const char *field) {
  assert_non_null(row);
  const char *value = json_string_value(json_object_get(row, field));
  return value != NULL ? value : "null";
}

static json_int_t number(const json_t *row, const char *field) {
  assert_true(json_is_integer(json_object_get(row, field)));
  return json_integer_value(json_object_get(row, field));
}

static const json_t *find(const json_t *rows, const char *field, const char *value) {
  for (size_t i = 0; i < json_array_size(rows); i++)
    if (strcmp(text(json_array_get(rows, i), field), value) == 0) return json_array_get(rows, i);
  return NULL;
}

static const json_t *shape(const char *query) {
  const json_t *row = find(look(0, ""), "query", query);
  if (row == NULL) fail_msg("no shape %s in %s", query, json_dumps(activity, 0));
  return row;
}

/* A shape gets advice when it has examined a small collection a hundred times. */
static void earn_advice(const char *method, const char *target, const char *body) {
  for (int i = 0; i < 100; i++) ask(method, target, body, 200);
  world_run(w, 1000);
}

TEST(lists_that_differ_in_values_have_one_shape) {
  begin(1, 200);
  ask("GET", ORDERS "?kind:eq=7&sort=-total&limit=3", NULL, 200);
  ask("GET", ORDERS "?kind:eq=secret&sort=-total", NULL, 200);
  world_run(w, 1000);
  const json_t *row = shape("kind:eq sort=-total");
  assert_string_equal(text(row, "collection"), "orders");
  assert_string_equal(text(row, "missing_index"), "null");
  assert_int_equal(number(row, "calls"), 2);
  assert_int_equal(number(row, "examined"), 400);
  assert_int_equal(number(row, "returned"), 3);
  earn_advice("GET", ORDERS "?kind:eq=7&sort=-total&limit=3", NULL);
  assert_string_equal(text(shape("kind:eq sort=-total"), "missing_index"), "kind,total");
  ask("PUT", ORDERS "/indexes/kind,total", NULL, 201);
  assert_string_equal(text(shape("kind:eq sort=-total"), "missing_index"), "null");
  earn_advice("GET", ORDERS "?sort=kind,total&collation=caseless&limit=3", NULL);
  assert_string_equal(text(find(look(0, ""), "missing_collation", "caseless"), "missing_index"),
                      "kind,total");
  ask("PUT", ORDERS "/indexes/kind,total?collation=caseless", NULL, 201);
  assert_null(find(look(0, ""), "missing_index", "kind,total"));

  ask("GET", ORDERS "?q=secret&id:notIn=secret,b&offset=5", NULL, 200);
  shape("id:notIn q offset");
  ask("GET", ORDERS "?group=kind,shop&sum=total&limit=4", NULL, 200);
  assert_int_equal(number(shape("group=kind,shop sum=total"), "returned"), 4);
  ask("GET", ORDERS "?likes.secret2041:eq=1&by.secret@x:exists=false&a%1B%C2%9B%C3%B6:eq=1", NULL, 200);
  shape("likes.?:eq not by.?:exists a??\xc3\xb6:eq");
  char target[600];
  snprintf(target, sizeof target, ORDERS "?a%0400d:eq=secret", 0);
  ask("GET", target, NULL, 200);
  snprintf(target, sizeof target, "a%0*d...", SHAPE_QUERY_BYTES_MAX - 4, 0);
  shape(target);
  end();
}

TEST(reads_and_changes_have_the_shape_of_their_costliest_list) {
  begin(1, 200);
  ask("POST", "/v1/reads",
      "{\"reads\":[{\"path\":\"users/secret\"},{\"path\":\"orders\",\"filter\":{\"id\":3}},"
      "{\"path\":\"orders\",\"filter\":{\"$or\":[{\"kind\":\"secret\"},{\"a\":{\"any\":{\"b\":1}}}]}},"
      "{\"path\":\"orders\",\"filter\":{\"id\":4}}]}",
      200);
  const json_t *row = shape("(kind:eq or a:any(b:eq))");
  assert_string_equal(text(row, "collection"), "orders");
  assert_int_equal(number(row, "examined"), 202);
  assert_null(find(look(0, ""), "query", "id:eq"));
  earn_advice("PATCH", ORDERS "?shop:eq=secret&limit=1", "{\"a\":1}");
  assert_string_equal(text(shape("shop:eq"), "missing_index"), "shop");
  end();
}

TEST(a_forwarded_write_counts_once) {
  begin(3, 0);
  const int leader = world_leader(w), follower = (leader + 1) % 3;
  assert_answer(w, follower, "POST", ORDERS, "{\"id\":\"secret\"}", 201, NULL);
  assert_answer(w, follower, "POST", ORDERS, "{\"id\":\"secret\"}", 409, NULL);
  assert_answer(w, follower, "POST", ORDERS, "{", 400, NULL);
  assert_null(find(look(follower, ""), "collection", "orders"));
  const json_t *row = find(look(leader, ""), "collection", "orders");
  assert_int_equal(number(row, "calls"), 3);
  assert_int_equal(number(row, "conflicts"), 1);
  assert_int_equal(number(row, "errors"), 1);
  assert_int_equal(number(find(json_object_get(activity, "collections"), "name", "orders"), "bytes"),
                   strlen("orderssecret{\"id\":\"secret\"}"));
  end();
}

TEST(a_long_request_is_shown_while_it_runs) {
  struct client client;
  begin(1, 0);
  client_open(&client, w, 0);
  client_ask(&client, "GET", ORDERS "/secret?min_revision=99&wait_ms=1000", NULL);
  world_run(w, 500);
  look(0, "");
  assert_in_range(number(find(json_object_get(activity, "running"), "collection", "orders"), "time_us"),
                  490000, 510000);
  WORLD_UNTIL(w, client_answers(&client) == 1, 1000);
  assert_in_range(number(find(look(0, ""), "collection", "orders"), "slowest_us"), 1000000, 1100000);
  assert_int_equal(json_array_size(json_object_get(activity, "running")), 0);
  client_close(&client);
  end();
}

TEST(a_flood_of_shapes_hides_no_costly_one_and_loses_no_call) {
  enum { FLOOD = 3 * ACTIVITY_ROWS_MAX };
  char target[80];
  begin(1, 200);
  for (int i = 0; i < 5; i++) ask("GET", ORDERS "?kind:eq=7", NULL, 200);
  for (int i = 0; i < FLOOD; i++) {
    snprintf(target, sizeof target, "/v1/collections/c%d", i);
    ask("GET", target, NULL, 200);
  }
  assert_int_equal(number(shape("kind:eq"), "calls"), 5);
  const json_t *rows = json_object_get(activity, "shapes");
  json_int_t calls = 0;
  for (size_t i = 0; i < json_array_size(rows); i++) calls += number(json_array_get(rows, i), "calls");
  assert_int_equal(json_array_size(rows), ACTIVITY_ROWS_MAX + 1);
  assert_int_equal(calls, 200 + 5 + FLOOD);
  end();
}

TEST(recent_counts_age_and_a_forget_erases_all) {
  begin(3, 0);
  for (int i = 0; i < 3; i++) assert_answer(w, i, "GET", "/v1/collections/carts-ada", NULL, 200, NULL);
  world_run(w, 20000);
  assert_null(find(look(0, "?seconds=10"), "collection", "carts-ada"));
  assert_in_range(number(activity, "span_ms"), 10000, 15000);
  assert_non_null(find(look(0, "?seconds=60"), "collection", "carts-ada"));
  world_run(w, 50000);
  assert_null(find(look(0, "?seconds=60"), "collection", "carts-ada"));
  assert_int_equal(number(find(look(0, ""), "collection", "carts-ada"), "calls"), 1);
  ask("POST", "/v1/cluster/forget", NULL, 202);
  world_run(w, 500);
  for (int i = 0; i < 3; i++) assert_null(find(look(i, ""), "collection", "carts-ada"));
  end();
}

TEST(keys_are_counted_beside_documents) {
  begin(1, 200);
  ask("PUT", ORDERS "/indexes/total,shop", NULL, 201);
  world_run(w, 1000);
  ask("GET", ORDERS "?shop:eq=3&sort=total&count=false", NULL, 200);
  const json_t *row = shape("shop:eq sort=total");
  assert_int_equal(number(row, "examined"), 5);
  assert_true(number(row, "keys_examined") >= 200);
  end();
}

static bool is_unused(const char *index) {
  look(0, "");
  const json_t *row = find(json_object_get(activity, "indexes"), "name", index);
  assert_non_null(row);
  return json_is_true(json_object_get(row, "unused"));
}

TEST(an_index_is_unused_until_any_kind_of_request_uses_it) {
  static const struct {
    const char *index, *method, *target, *body;
  } uses[] = {
      {"kind", "GET", ORDERS "?kind:eq=1", NULL},
      {"a", "GET", ORDERS "?kind:eq:or=1&a:eq:or=1", NULL},
      {"shop", "PATCH", ORDERS "?shop:eq=1&limit=1", "{\"c\":1}"},
      {"b", "GET", "/v1/changes?since=0&wait_ms=0&collection=orders&b:eq=1", NULL},
      {"*", "GET", ORDERS "?q=paddle", NULL},
  };
  char target[80];
  begin(1, 200);
  ask("PUT", ORDERS "/indexes/total?unique=true", NULL, 201);
  ask("PUT", ORDERS "/references/buyer?to=users", NULL, 201);
  for (size_t i = 0; i < sizeof uses / sizeof *uses; i++) {
    snprintf(target, sizeof target, ORDERS "/indexes/%s", uses[i].index);
    ask("PUT", target, NULL, 201);
    world_run(w, 100);
    assert_false(is_unused(uses[i].index)); /* it is too new to tell */
    world_run(w, (uint64_t)number(activity, "uptime_ms") + 1000);
    assert_true(is_unused(uses[i].index));
    ask(uses[i].method, uses[i].target, uses[i].body, 200);
    if (is_unused(uses[i].index)) fail_msg("%s has not counted", uses[i].target);
  }
  /* Indexes that come and go do not push out the counters of the others. A node sorts them out after 128. */
  for (int i = 0; i < 128; i++) {
    char list[80];
    snprintf(target, sizeof target, ORDERS "/indexes/f%d", i);
    snprintf(list, sizeof list, ORDERS "?f%d:eq=1", i);
    ask("PUT", target, NULL, 201);
    world_run(w, 100);
    ask("GET", list, NULL, 200);
    assert_false(is_unused(strrchr(target, '/') + 1));
    ask("DELETE", target, NULL, 204);
  }
  assert_false(is_unused("kind"));
  assert_false(is_unused("total"));
  assert_false(is_unused("buyer"));
  end();
}

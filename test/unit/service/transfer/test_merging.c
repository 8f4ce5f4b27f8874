/* Goal: an import with existing=merge changes the members that its lines have, and nothing else: neither what
 * the documents have beside them, nor what others write meanwhile. */
#include "api_lines.h"
#include "unit.h"

#define MERGE "?existing=merge"

TEST(only_what_the_lines_have_is_changed) {
  for (size_t budget = 1; budget < 10000000; budget *= 3000) {
    struct client c;
    client_open(&c, LEADER, API_REDIRECT);
    import(&c, "", "", "{\"id\":\"a\",\"price\":1,\"left\":3,\"old\":true}\n{\"id\":7,\"price\":1}\n");
    c.budget = budget;
    import(&c, MERGE "&summary=true", "",
           "{\"id\":\"a\",\"price\":9.50,\"old\":null}\n{\"price\":2,\"id\":7}\n{\"id\":\"new\",\"price\":3,"
           "\"x\":null}\n"
           "{\"id\":\"a\",\"more\":{\"n\":1}}\n{\"id\":\"\"}\n");
    json_t *results = results_of(&c);
    static const int statuses[] = {200, 200, 201, 200, 400};
    for (size_t i = 0; i < 5; i++) {
      assert_int_equal(integer(results, i, "line"), i + 1);
      assert_int_equal(integer(results, i, "status"), statuses[i]);
    }
    json_decref(results);
    assert_non_null(strstr(c.body, "{\"summary\":{\"created\":1,\"replaced\":3,\"failed\":1}}"));
    assert_stored(&c, "a", "{\"id\":\"a\",\"price\":9.50,\"left\":3,\"more\":{\"n\":1}}");
    assert_stored(&c, "7", "{\"id\":7,\"price\":2}");
    assert_stored(&c, "new", "{\"id\":\"new\",\"price\":3}");
    client_close(&c);
  }
}

TEST(a_line_without_an_id_is_a_new_document) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  import(&c, MERGE, "", "{\"price\":1}\n{\"price\":1}\n");
  assert_int_equal(store_documents(replica_store(c.replica)), 2);
  client_close(&c);
}

TEST(the_mistakes_of_a_patch_are_rejected_but_not_such_data) {
  static const struct {
    int status;
    const char *line;
  } cases[] = {
      {201, "{\"id\":\"a\",\"home\":{\"city\":\"Rome\"}}"},
      {400, "{\"id\":\"a\",\"home.city\":\"Oslo\"}"},
      {400, "{\"id\":\"a\",\"n\":1,\"$set\":{\"age\":37}}"},
      {400, "{\"id\":\"a\",\"op\":\"include\",\"path\":\"/tags\",\"value\":1}"},
      {400, "{\"id\":\"new\",\"$inc\":{\"n\":1}}"},
      {200, "{\"id\":\"a\",\"No. of rooms\":3}"},
      {201, "{\"id\":\"event\",\"$set\":{\"n\":1},\"os\":{},\"os.name\":\"a\"}"},
      {200, "{\"id\":\"event\",\"$set\":{\"n\":2},\"os.name\":\"b\"}"},
      {201, "{\"id\":\"edit\",\"op\":\"add\",\"path\":\"/a\"}"},
      {200, "{\"id\":\"edit\",\"op\":\"add\",\"path\":\"/b\"}"},
  };
  struct client c;
  struct bytes lines = {0};
  client_open(&c, LEADER, API_REDIRECT);
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) bytes_printf(&lines, "%s\n", cases[i].line);
  import(&c, MERGE, "", bytes_text(&lines));
  json_t *results = results_of(&c);
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
    assert_int_equal(integer(results, i, "status"), cases[i].status);
  assert_stored(&c, "a", "{\"id\":\"a\",\"home\":{\"city\":\"Rome\"},\"No. of rooms\":3}");
  json_decref(results);
  bytes_close(&lines);
  client_close(&c);
}

/* ---- While others write ---- */

static void write_left(struct client *c, const char *id, unsigned left) {
  char body[64];
  struct replica_result result;
  snprintf(body, sizeof body, "{\"id\":\"%s\",\"left\":%u}", id, left);
  const struct command command = {
      .type = COMMAND_PUT, .collection = slice_of("items"), .id = slice_of(id), .body = slice_of(body)};
  fake_replica_propose(c->replica, &command);
  assert_true(fake_replica_finish(c->replica, REPLICA_APPLIED, &result));
  store_result_close(&result.store);
}

static unsigned writes_left;

static void sell_between(struct client *c) {
  if (writes_left > 0) write_left(c, "a", --writes_left);
}

/* What others write is there in the end, and so is what the line has. */
TEST(both_changes_stay) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  write_left(&c, "a", 100);
  c.between = sell_between;
  c.budget = 1; /* so that there are many slices */
  writes_left = 12;
  import(&c, MERGE, "", "{\"id\":\"a\",\"price\":5}\n{\"id\":\"b\",\"price\":6}\n");
  json_t *results = results_of(&c);
  assert_int_equal(json_array_size(results), 2);
  assert_int_equal(integer(results, 0, "status") + integer(results, 1, "status"),
                   200 + 201); /* in any order */
  json_decref(results);
  assert_int_equal(writes_left, 0);
  assert_stored(&c, "a", "{\"id\":\"a\",\"left\":0,\"price\":5}");
  client_close(&c);
}

/* Proposes the import's first batch while a write of another client is in the log, before it. */
static void begin_behind_others(struct client *c, const char *lines, const char *id) {
  char body[64];
  ask_begin(c, "POST", ITEMS MERGE, NDJSON, slice_of(lines));
  snprintf(body, sizeof body, "{\"id\":\"%s\",\"left\":1}", id);
  const struct command command = {
      .type = COMMAND_PUT, .collection = slice_of("items"), .id = slice_of(id), .body = slice_of(body)};
  fake_replica_propose(c->replica, &command);
  while (c->next == API_WORKING || c->next == API_NEEDS_BODY) assert_true(ask_on(c));
  assert_int_equal(c->next, API_WAITING);
  struct replica_result result;
  assert_true(fake_replica_finish(c->replica, REPLICA_APPLIED, &result));
  store_result_close(&result.store);
}

/* The document is changed, or made, by an entry that stands before the import's. */
TEST(a_line_that_came_too_late_is_merged_again) {
  static const char *const ids[] = {"there", "made"};
  for (size_t i = 0; i < 2; i++) {
    struct client c;
    char lines[128], expected[64];
    client_open(&c, LEADER, API_REDIRECT);
    write_left(&c, "there", 9);
    snprintf(lines, sizeof lines, "{\"id\":\"x\"}\n{\"id\":\"%s\",\"price\":5}\n{\"id\":\"y\"}\n", ids[i]);
    begin_behind_others(&c, lines, ids[i]);
    while (ask_on(&c)) continue;
    ask_end(&c);
    json_t *results = results_of(&c);
    static const int order[] = {1, 3, 2}; /* its result is late */
    assert_int_equal(json_array_size(results), 3);
    for (size_t j = 0; j < 3; j++) assert_int_equal(integer(results, j, "line"), order[j]);
    assert_int_equal(integer(results, 2, "status"), 200);
    json_decref(results);
    snprintf(expected, sizeof expected, "{\"id\":\"%s\",\"left\":1,\"price\":5}", ids[i]);
    assert_stored(&c, ids[i], expected);
    client_close(&c);
  }
}

/* Hundreds of lines for a few documents, in batches. */
TEST(many_lines_for_one_document) {
  struct client c;
  struct bytes lines = {0};
  client_open(&c, LEADER, API_REDIRECT);
  for (int i = 0; i < 1000; i++) bytes_printf(&lines, "{\"id\":\"%d\",\"m%d\":%d}\n", i % 3, i % 7, i);
  ask_bytes(&c, "POST", ITEMS MERGE, NDJSON, slice_of_bytes(&lines));
  json_t *results = results_of(&c);
  assert_int_equal(json_array_size(results), 1000);
  for (size_t i = 0; i < 1000; i++) assert_int_equal(integer(results, i, "status"), i < 3 ? 201 : 200);
  json_decref(results);
  assert_stored(
      &c, "0", "{\"id\":\"0\",\"m0\":987,\"m3\":990,\"m6\":993,\"m2\":996,\"m5\":999,\"m1\":981,\"m4\":984}");
  bytes_close(&lines);
  client_close(&c);
}

TEST(who_is_left_over_hears_why) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  write_left(&c, "a", 1);
  begin_behind_others(&c, "{\"id\":\"a\",\"price\":5}\n", "a");
  assert_true(ask_on(&c)); /* in vain */
  c.verdict = REPLICA_NOT_LEADER;
  while (ask_on(&c)) continue;
  ask_end(&c);
  json_t *results = results_of(&c);
  assert_int_equal(json_array_size(results), 1);
  assert_int_equal(integer(results, 0, "line"), 1);
  assert_string_equal(string(results, 0, "code"), "not_leader");
  json_decref(results);
  client_close(&c);
}

TEST(what_it_can_be) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  import(&c, "?existing=merged", "", "{}");
  assert_problem(&c, 400, "invalid_parameter");
  assert_non_null(strstr(c.body, "fail (the default), replace or merge"));
  ask(&c, "POST", "/v1/collections?existing=merge", NDJSON, "{}");
  assert_problem(&c, 400, "invalid_parameter");
  assert_non_null(strstr(c.body, "fail (the default), replace or keep."));
  client_close(&c);
}

/* Goal: a list as CSV has a row for each document and a column for each field, as of one revision. No cell is
 * a formula. Slices of any size give the same bytes, and each slice is short. */
#include <stdio.h>
#include <stdlib.h>

#include "api_client.h"
#include "unit.h"

#define CSV "Accept: text/csv\r\n"
#define MARK "\xEF\xBB\xBF"

static void put(struct client *c, const char *id, const char *body) {
  const struct command command = {
      .type = COMMAND_PUT, .collection = slice_of("items"), .id = slice_of(id), .body = slice_of(body)};
  fake_replica_write(c->replica, &command);
  c->view.applied = replica_applied(c->replica);
}

static void put_three(struct client *c) {
  put(c, "a", "{\"id\":\"a\",\"price\":12.50,\"to\":{\"city\":\"Åre\"}}");
  put(c, "b", "{\n \"pr\\u0069ce\" : 80 , \"id\":\"b\", \"sold\":true\r\n}");
  put(c, "c", "{\"id\":\"c\",\"price\":3,\"to\":null}");
}

static void assert_csv(struct client *c, const char *query, const char *rows) {
  char target[128];
  snprintf(target, sizeof target, ITEMS "%s", query);
  for (size_t budget = 0; budget < 2; budget++) { /* at once, and in the smallest slices */
    c->budget = budget;
    ask(c, "GET", target, CSV, NULL);
    assert_int_equal(c->status, 200);
    assert_memory_equal(c->body, MARK, strlen(MARK));
    assert_string_equal(c->body + strlen(MARK), rows);
  }
}

TEST(every_field_gets_a_column) {
  for (int which = LEADER; which <= FOLLOWER; which++) {
    struct client c;
    client_open(&c, (enum client_view)which, API_REDIRECT);
    assert_csv(&c, "", "\"id\"\r\n");
    put_three(&c);
    assert_csv(&c, "",
               "\"id\",\"price\",\"to\",\"sold\"\r\n"
               "\"a\",12.50,\"{\"\"city\"\":\"\"Åre\"\"}\",\r\n"
               "\"b\",80,,true\r\n"
               "\"c\",3,,\r\n");
    assert_header(&c, "Content-Type", "text/csv; charset=utf-8");
    assert_header(&c, "X-Total-Count", "3");
    ask_begin(&c, "HEAD", ITEMS, CSV, (struct slice){0});
    while (ask_on(&c)) continue;
    assert_int_equal(c.slices, 0);
    assert_memory_equal(c.answer.data + c.answer.n - 4, "\r\n\r\n", 4);
    api_call_close(&c.call);
    client_close(&c);
  }
}

TEST(a_table_gives_the_order_of_the_columns) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  ask(&c, "PUT", ITEMS "/schema/current?table=true", JSON,
      "{\"properties\":{\"n\\u0061me\":{},\"id\":{\"type\":\"string\"},\"note\":{},\"price\":{}}}");
  assert_csv(&c, "", "\"id\",\"name\",\"note\",\"price\"\r\n");
  put(&c, "a", "{\"price\":3,\"name\":\"oar\",\"id\":\"a\"}");
  assert_csv(&c, "", "\"id\",\"name\",\"note\",\"price\"\r\n\"a\",\"oar\",,3\r\n");
  assert_csv(&c, "?fields=price", "\"price\"\r\n3\r\n");
  client_close(&c);
}

TEST(the_parameters_of_lists_choose_rows_and_columns) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  put_three(&c);
  assert_csv(&c, "?fields=to.city,id,=x",
             "\"to.city\",\"id\",\"'=x\"\r\n\"Åre\",\"a\",\r\n,\"b\",\r\n,\"c\",\r\n");
  assert_csv(&c, "?fields=sold", "\"sold\"\r\n\"\"\r\ntrue\r\n\"\"\r\n");
  assert_csv(&c, "?price:gt=20", "\"price\",\"id\",\"sold\"\r\n80,\"b\",true\r\n");
  assert_csv(&c, "?price:gt=99&fields=id,price", "\"id\",\"price\"\r\n");
  assert_csv(&c, "?after=b&limit=5000", "\"id\",\"price\",\"to\"\r\n\"c\",3,\r\n");
  assert_csv(&c, "?offset=1&limit=1", "\"price\",\"id\",\"sold\"\r\n80,\"b\",true\r\n");
  assert_csv(&c, "?sort=-price&fields=price", "\"price\"\r\n80\r\n12.50\r\n3\r\n");
  assert_csv(&c, "?sort=price&limit=1", "\"id\",\"price\",\"to\"\r\n\"c\",3,\r\n");
  assert_csv(&c, "?sort=price&offset=1&price:lt=20&fields=id", "\"id\"\r\n\"a\"\r\n");
  assert_csv(&c, "?sort=price&after=[12.5,%22a%22]&fields=id", "\"id\"\r\n\"b\"\r\n");
  assert_csv(&c, "?sort=price&offset=18446744073709551615", "\"id\"\r\n");
  ask(&c, "GET", ITEMS "?with=revision", CSV, NULL);
  assert_problem(&c, 400, "invalid_parameter");
  client_close(&c);
}

TEST(text_stays_text) {
  static const char *const cells[][2] = {
      {"\"=1+1\"", "\"'=1+1\""},
      {"\"\\u003d1+1\"", "\"'=1+1\""},
      {"\"+49 30\"", "\"'+49 30\""},
      {"\"-5\"", "\"'-5\""},
      {"\"@ada\"", "\"'@ada\""},
      {"\"\\t=1\"", "\"'\t=1\""},
      {"\" =1\"", "\"' =1\""},
      {"\"'s\"", "\"''s\""},
      {"\"[1]\"", "\"'[1]\""},
      {"[1]", "\"[1]\""},
      {"\"a=\\\"b\\\",\\r\\n=c\"", "\"a=\"\"b\"\",\r\n=c\""},
      {"\"\"", "\"\""},
      {"\"0\"", "\"0\""},
      {"\"01067\"", "\"'01067\""},
      {"\"10115\"", "\"10115\""},
      {"\"4006381333931\"", "\"'4006381333931\""},
      {"-5", "-5"},
      {"-999999999999999", "-999999999999999"},
      {"-9007199254740993", "'-9007199254740993"},
      {"0.30000000000000004", "0.30000000000000004"},
  };
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  for (size_t i = 0; i < sizeof cells / sizeof *cells; i++) {
    char body[64], rows[64];
    snprintf(body, sizeof body, "{\"id\":1,\"x\":%s}", cells[i][0]);
    snprintf(rows, sizeof rows, "\"id\",\"x\"\r\n1,%s\r\n", cells[i][1]);
    put(&c, "1", body);
    assert_csv(&c, "", rows);
  }
  client_close(&c);
}

TEST(white_space_and_signs_of_any_script_get_an_apostrophe) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  put(&c, "a",
      "{\"a\":\"\\u00a0=1\",\"b\":\"\u3000=1\",\"c\":\"\u2028=1\",\"d\":\"＝1\",\"e\":\"Ａ\",\"f\":\"é\"}");
  assert_csv(&c, "",
             "\"a\",\"b\",\"c\",\"d\",\"e\",\"f\"\r\n"
             "\"'\u00a0=1\",\"'\u3000=1\",\"'\u2028=1\",\"'＝1\",\"Ａ\",\"é\"\r\n");
  client_close(&c);
}

TEST(only_a_client_that_accepts_nothing_else_gets_csv) {
  static const char *const others[] = {"", "Accept: */*\r\n", "Accept: text/csv, */*\r\n",
                                       "Accept: text/*, application/json;q=0.1\r\n"};
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
    ask(&c, "GET", ITEMS, others[i], NULL);
    assert_header(&c, "Content-Type", "application/json");
  }
  ask(&c, "GET", "/v1/collections", CSV, NULL);
  assert_problem(&c, 406, "not_acceptable");
  client_close(&c);
}

static void write_meanwhile(struct client *c) {
  if (c->slices == 0) return;
  put(c, "c", "{\"id\":\"c\",\"new\":1}");
  put(c, "d", "{\"id\":\"d\"}");
}

TEST(both_passes_see_one_revision) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  put_three(&c);
  c.budget = 1;
  c.between = write_meanwhile;
  ask(&c, "GET", ITEMS "?after=b", CSV, NULL);
  assert_string_equal(c.body, MARK "\"id\",\"price\",\"to\"\r\n\"c\",3,\r\n");
  assert_header(&c, "Coracle-Revision", "19");
  client_close(&c);
}

static void assert_short_piece(struct client *c) {
  assert_true(c->piece.n < 2 * API_STREAM_BYTES);
}

TEST(a_long_value_leaves_in_pieces) {
  struct bytes body = {0}, rows = {0};
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  bytes_append_string(&body, "{\"x\":\"");
  bytes_append_string(&rows, "\"x\"\r\n\"");
  for (int i = 0; i < 100000; i++) {
    bytes_append_string(&body, "é\\\"=");
    bytes_append_string(&rows, "é\"\"=");
  }
  bytes_append(&body, "\"}", sizeof "\"}");
  bytes_append(&rows, "\"\r\n", sizeof "\"\r\n");
  put(&c, "a", (char *)body.data);
  c.between = assert_short_piece;
  assert_csv(&c, "", (char *)rows.data);
  assert_true(c.slices > 300);
  bytes_close(&body);
  bytes_close(&rows);
  client_close(&c);
}

TEST(too_many_columns_or_sorted_rows_are_errors) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  for (int i = 0; i <= 100000; i++) {
    char id[16], body[32];
    snprintf(id, sizeof id, "%06d", i);
    snprintf(body, sizeof body, "{\"f%d\":1}", i);
    put(&c, id, body);
  }
  ask(&c, "GET", ITEMS "?limit=1000", CSV, NULL);
  assert_int_equal(c.status, 200);
  ask(&c, "GET", ITEMS "?limit=1001", CSV, NULL);
  assert_problem(&c, 400, "invalid_parameter");
  assert_non_null(strstr(c.body, "fields=id,name"));
  ask(&c, "GET", ITEMS "?sort=f1&fields=f1&limit=100000", CSV, NULL);
  assert_int_equal(c.status, 200);
  ask(&c, "GET", ITEMS "?sort=f1&fields=f1", CSV, NULL);
  assert_problem(&c, 400, "invalid_parameter");
  assert_non_null(strstr(c.body, "Leave out sort"));
  client_close(&c);
}

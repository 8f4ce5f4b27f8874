/* Goal: a table is imported like lines of JSON, but only after all of it was checked. A table with open
 * questions, one that is too large, and a dry run store nothing. */
#include "api_lines.h"
#include "base/protocol.h"
#include "unit.h"

#define CSV "Content-Type: text/csv\r\n"
#define UNCLEAR "sku,kg,n\nA,1.250,1\nB,\"2,500\",2\nC,3.000,3\nD,4.000,many\n"

static void post(struct client *c, const char *query, const char *table) {
  char target[256];
  snprintf(target, sizeof target, ITEMS "%s", query);
  ask(c, "POST", target, CSV, table);
}

static void assert_empty(const struct client *c) {
  assert_int_equal(store_documents(replica_store(c->replica)), 0);
}

TEST(each_row_has_the_result_of_its_line) {
  for (size_t step = 0; step < 4; step++) {
    struct client c;
    client_open(&c, LEADER, API_REDIRECT);
    c.budget = c.piece_bytes = step;
    post(&c, "?id=SKU&text=Zip&summary=true",
         "SKU;Name;Price;Zip\nA1;\"Oar,\nlong\";1.234,50;80331\n\nA1;Rope;9,00;10115\n");
    json_t *results = results_of(&c);
    assert_int_equal(json_array_size(results), 3);
    assert_int_equal(integer(results, 0, "line"), 2);
    assert_int_equal(integer(results, 1, "line"), 5);
    assert_string_equal(string(results, 1, "code"), "document_exists");
    assert_stored(&c, "A1", "{\"id\":\"A1\",\"Name\":\"Oar,\\nlong\",\"Price\":1234.50,\"Zip\":\"80331\"}");
    post(&c, "?existing=merge", "id,Price\nA1,7\n");
    assert_stored(&c, "A1", "{\"id\":\"A1\",\"Name\":\"Oar,\\nlong\",\"Price\":7,\"Zip\":\"80331\"}");
    json_decref(results);
    client_close(&c);
  }
}

TEST(a_dry_run_shows_the_first_rows) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  post(&c, "?dry_run=true&rows=1", "id;n\na;1\nb;2\n");
  assert_int_equal(c.status, 200);
  assert_string_equal(
      c.body,
      "{\"table\":{\"rows\":2,\"encoding\":\"utf-8\",\"separator\":\"semicolon\",\"decimal\":\"point\","
      "\"header\":1,\"cells\":\"\\\"refused because\\\";\\\"id\\\";\\\"n\\\"\\n\","
      "\"columns\":[{\"name\":\"id\",\"type\":\"string\"},"
      "{\"name\":\"n\",\"type\":\"number\"}]},\"questions\":[]}\n"
      "{\"line\":2,\"cells\":\";a;1\",\"document\":{\"id\":\"a\",\"n\":1}}\n");
  assert_empty(&c);
  client_close(&c);
}

TEST(all_questions_come_at_once) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  post(&c, "?dry_run=true&text=sku", UNCLEAR);
  json_t *results = results_of(&c), *questions = json_object_get(json_array_get(results, 0), "questions");
  assert_int_equal(json_array_size(questions), 2);
  assert_non_null(strstr(c.body, "\"parameter\":\"decimal\",\"value\":\"comma\""));
  assert_non_null(strstr(c.body, "\"parameter\":\"text\",\"value\":\"sku,n\""));

  post(&c, "?text=sku", UNCLEAR);
  assert_problem(&c, 400, "invalid_table");
  assert_header(&c, "Connection", NULL);
  json_t *problem = body_json(&c);
  assert_true(json_equal(json_object_get(problem, "questions"), questions));
  post(&c, "", "");
  assert_problem(&c, 400, "invalid_table");
  assert_empty(&c);

  post(&c, "?text=sku,n&decimal=point&id=sku", UNCLEAR);
  assert_stored(&c, "B", "{\"id\":\"B\",\"kg\":2500,\"n\":\"2\"}");
  json_decref(results);
  json_decref(problem);
  client_close(&c);
}

TEST(the_charset_is_the_encoding) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  ask(&c, "POST", ITEMS, "Content-Type: Text/CSV; charset=\"Windows-1250\"\r\n", "id,n\na,\xe8\n");
  assert_stored(&c, "a", "{\"id\":\"a\",\"n\":\"č\"}");
  ask(&c, "POST", ITEMS "?encoding=windows-1252", "Content-Type: text/csv;charset=utf-8\r\n",
      "id,n\nb,\xe8\n");
  assert_stored(&c, "b", "{\"id\":\"b\",\"n\":\"è\"}");
  client_close(&c);
}

TEST(a_table_without_a_header_is_refused) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  ask(&c, "POST", ITEMS, "Content-Type: text/csv; charset=utf-8; Header=\"Absent\"\r\n", "a,x\nb,y\n");
  assert_problem(&c, 415, "unsupported_media_type");
  assert_empty(&c);
  ask(&c, "POST", ITEMS, "Content-Type: text/csv; header=present\r\n", "id,n\na,x\n");
  assert_stored(&c, "a", "{\"id\":\"a\",\"n\":\"x\"}");
  client_close(&c);
}

TEST(wrong_parameters_store_nothing) {
  static const char *const queries[] = {"?decimal=dot",   "?header=0", "?text=a&text=b", "?id=c",
                                        "?dry_run=maybe", "?rows=1",   "?dryrun=true",   "?encoding=x/../y"};
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  for (size_t i = 0; i < sizeof queries / sizeof *queries; i++) {
    post(&c, queries[i], "a,b\nx,y\n");
    if (c.status != 400) fail_msg("%s has status %d", queries[i], c.status);
  }
  import(&c, "?header=false", "", "{}\n");
  assert_problem(&c, 400, "invalid_parameter");
  ask(&c, "POST", ITEMS "?id=a", JSON, "{}");
  assert_problem(&c, 400, "invalid_parameter");
  assert_empty(&c);
  client_close(&c);
}

TEST(a_long_row_fails_alone) {
  struct client c;
  struct bytes table = {0};
  client_open(&c, LEADER, API_REDIRECT);
  bytes_printf(&table, "id,t\na,x%0*d\nb,x%0*d\n", CLIENT_DOCUMENT_BYTES_MAX, 0,
               CLIENT_DOCUMENT_BYTES_MAX / 2, 0);
  ask_bytes(&c, "POST", ITEMS, CSV, slice_of_bytes(&table));
  json_t *results = results_of(&c);
  assert_string_equal(string(results, 0, "code"), "document_too_large");
  assert_int_equal(integer(results, 1, "status"), 201);
  json_decref(results);
  bytes_close(&table);
  client_close(&c);
}

TEST(a_larger_table_is_for_the_command) {
  struct client c;
  struct bytes table = {0};
  memset(bytes_reserve(&table, API_CSV_BYTES_MAX + 1), 'x', API_CSV_BYTES_MAX + 1);
  table.n = API_CSV_BYTES_MAX + 1;
  client_open(&c, FOLLOWER, API_REDIRECT);
  ask_bytes(&c, "POST", ITEMS, CSV, slice_of_bytes(&table));
  assert_problem(&c, 413, "table_too_large");
  assert_non_null(strstr(c.body, "coracle import"));
  bytes_close(&table);
  client_close(&c);
}

/* Goal: filters in JSON have their types, limits and errors on every route that takes them, and use indexes.
 * test_random_filters.c checks what they select. */
#include <stdlib.h>

#include "api_client.h"
#include "http/response.h"
#include "unit.h"

#define LINES "Content-Type: application/x-ndjson\r\n"
#define EACH(name, array)                                                                                    \
  for (const char *const *(name) = (array); (name) < (array) + sizeof(array) / sizeof *(array); (name)++)

/* Sends PATH?filter=FILTER&OPTIONS. The filter has ' in place of ". */
static void send_to(struct client *c, const char *method, const char *path, const char *filter,
                    const char *options, const char *headers) {
  struct bytes target = {0};
  bytes_printf(&target, "%s?filter=", path);
  for (const char *at = filter; *at != '\0'; at++)
    percent_encode(&target, (struct slice){*at == '\'' ? "\"" : at, 1});
  bytes_printf(&target, "&%s", options);
  ask(c, method, bytes_text(&target), headers, strcmp(method, "PATCH") == 0 ? "{\"seen\":true}" : NULL);
  bytes_close(&target);
}

static void send_filter(struct client *c, const char *method, const char *filter, const char *options) {
  send_to(c, method, ITEMS, filter, options, JSON);
}

/* `ids` has one letter for each document of the response. */
static void assert_ids(struct client *c, const char *ids) {
  char found[16] = "";
  size_t n = 0;
  for (const char *at = c->body; (at = strstr(at, "\"id\":\"")) != NULL && n + 1 < sizeof found; at++)
    found[n++] = at[strlen("\"id\":\"")];
  if (c->status != 200 || strcmp(found, ids) != 0) fail_msg("%s, not %s: %s", found, ids, c->body);
}

static void assert_refused(struct client *c, const char *words) {
  if (c->status != 400 || strstr(c->body, words) == NULL) fail_msg("no \"%s\" in: %.600s", words, c->body);
  assert_problem(c, 400, "invalid_parameter");
}

static void open_with_items(struct client *c) {
  client_open(c, LEADER, API_REDIRECT);
  ask(c, "POST", ITEMS, LINES,
      "{\"id\":\"a\",\"v\":5,\"name\":\"Zoe\",\"filter\":\"x\",\"p\":[{\"prefix\":\"+49\"}]}\n"
      "{\"id\":\"b\",\"v\":\"5\",\"name\":\"\\u00e9mile\",\"collation\":\"caseless\"}\n"
      "{\"id\":\"c\",\"v\":null,\"name\":\"adam\",\"p\":[\"+49 30\"]}\n"
      "{\"id\":\"d\",\"v\":\"null\",\"name\":\"Emile\"}\n"
      "{\"id\":\"e\",\"name\":\"Bea\",\"o\":{\"x\":[1.0,\"\\u0061\"],\"y\":{}}}\n");
  assert_int_equal(c->status, 200);
}

TEST(values_have_types) {
  static const char *const rows[][2] = {
      {"{'v':5}", "a"},
      {" { '$or' : [ { 'v' : { 'in' : [ 5 , true ] } } , { 'v' : { 'eq' : [ ] } } ] } ", "a"},
      {"{'v':'5'}", "b"},
      {"{'v':'null'}", "d"},
      {"{'v':{'isNull':true,'exists':true}}", "c"},
      {"{'v':{'in':[0,-5,50e-1,0.5,'nul',true]}}", "a"},
      {"{'v':{'isNull':true}}", "ce"},
      {"{'o':{'eq':{'y':{},'x':[1,'a']}}}", "e"},
      {"{'o':{'eq':{'x':[1,'a']}}}", ""},
      {"{'name':{'eqCaseless':'EMILE'}}", "d"},
      {"{'p':{'any':{'prefix':'+49'}}}", "ac"}};
  struct client c;
  open_with_items(&c);
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    send_filter(&c, "GET", rows[i][0], "");
    assert_ids(&c, rows[i][1]);
  }
  send_filter(&c, "GET", "{'$not':{'v':5}}", "v:eq=5");
  assert_ids(&c, "b");
  ask(&c, "GET", ITEMS "?v:isNull=false&name:inCaseless=zoe,ADAM", NULL, NULL);
  assert_ids(&c, "a");
  ask(&c, "GET", ITEMS "?filter=x&_limit=9", NULL, NULL);
  assert_ids(&c, "a");
  ask(&c, "GET", ITEMS "?collation=caseless&_sort=name", NULL, NULL);
  assert_ids(&c, "b");
  client_close(&c);
}

static void open_with_operators_as_fields(struct client *c) {
  client_open(c, LEADER, API_REDIRECT);
  ask(c, "POST", ITEMS, LINES,
      "{\"id\":\"a\",\"exists\":false,\"prefix\":\"Dr\",\"$not\":\"Drew\"}\n"
      "{\"id\":\"b\",\"exists\":true,\"prefix\":\"Dr\",\"$and\":\"x\"}\n"
      "{\"id\":\"c\",\"exists\":false,\"prefix\":\"Drs\",\"$or\":2}\n"
      "{\"id\":\"d\",\"exists\":true,\"prefix\":\"Ms\",\"$not\":1}\n");
  assert_int_equal(c->status, 200);
}

/* A list has the documents `selected`, and a bulk delete leaves the `others`. */
static void assert_selects(const char *filter, const char *selected, const char *others) {
  struct client c;
  open_with_operators_as_fields(&c);
  send_filter(&c, "GET", filter, "");
  assert_ids(&c, selected);
  send_filter(&c, "DELETE", filter, "limit=all");
  if (c.status != 200) fail_msg("%s: %s", filter, c.body);
  ask(&c, "GET", ITEMS, NULL, NULL);
  assert_ids(&c, others);
  client_close(&c);
}

TEST(not_negates_a_filter_on_a_field_with_an_operators_name) {
  assert_selects("{'$not':{'exists':false}}", "bd", "ac");
  assert_selects("{'$not':{'prefix':'Dr'}}", "cd", "ab");
  assert_selects("{'$not':{'prefix':{'eq':'Dr'}}}", "cd", "ab");
  assert_selects("{'\\u0024not':{'prefix':{'prefix':'Dr'}}}", "d", "abc");
  assert_selects("{'$and':[{'exists':true},{'$not':{'prefix':'Dr'}}]}", "d", "abc");
  assert_selects("{'$or':[{'id':'a'},{'$not':{'exists':false}}]}", "abd", "c");
}

TEST(a_pointer_names_a_field_that_is_called_not_and_or_or) {
  assert_selects("{'/$not':1}", "d", "abc");
  assert_selects("{'/$not':{'prefix':'Dr'}}", "a", "bcd");
  assert_selects("{'/$not':{'exists':false}}", "bc", "ad");
  assert_selects("{'$or':[{'/$and':{'in':['x']}},{'/$or':2}]}", "bc", "ad");

  struct client c;
  open_with_operators_as_fields(&c);
  ask(&c, "GET", ITEMS "?$not:eq=1", NULL, NULL);
  assert_ids(&c, "d");
  client_close(&c);
}

TEST(not_and_and_or_take_no_scalar_or_condition) {
  static const char *const rows[][2] = {{"{'$not':1}", "must be a JSON object"},
                                        {"{'$not':null}", "must be a JSON object"},
                                        {"{'v':null}", "Is a variable unset?"},
                                        {"{'v':{'in':[5,null]}}", "Take null out of the list"},
                                        {"{'v':{'contains':null}}", "Is a variable unset?"},
                                        {"{'$not':{'v':{'ne':null}}}", "Is a variable unset?"},
                                        {"{'v':{'any':{'eq':null}}}", "Is a variable unset?"},
                                        {"{'$not':{'in':[1]}}", "array without an operator"},
                                        {"{'$and':'x'}", "$and\\\" takes an array of filters"},
                                        {"{'$and':{'in':['x']}}", "$and\\\" takes an array of filters"},
                                        {"{'$or':2}", "$or\\\" takes an array of filters"},
                                        {"{'$or':[{'$or':2}]}", "$or\\\" takes an array of filters"}};
  struct client c;
  open_with_operators_as_fields(&c);
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    send_filter(&c, "GET", rows[i][0], "");
    assert_refused(&c, rows[i][1]);
    send_filter(&c, "DELETE", rows[i][0], "limit=all");
    assert_refused(&c, rows[i][1]);
  }
  ask(&c, "GET", ITEMS, NULL, NULL);
  assert_ids(&c, "abcd");
  client_close(&c);
}

TEST(mistakes_are_explained) {
  static const char *const rows[][2] = {{"", "must be JSON"},
                                        {"{v:5}", "must be JSON"},
                                        {"{'v':1,'v':2}", "must be JSON"},
                                        {"[]", "must be a JSON object"},
                                        {"{'v':{'$gt':1}}", "Did you mean gt?"},
                                        {"{'v':{'$elemMatch':{}}}", "Did you mean any?"},
                                        {"{'v':{}}", "has no operator"},
                                        {"{'v':[1]}", "array without an operator"},
                                        {"{'v':{'lt':null}}", "a number or a string"},
                                        {"{'v':{'in':[[1]]}}", "each value of in"},
                                        {"{'v':1e9999999999999999}", "exponent"},
                                        {"{'v':{'exists':1}}", "true or false"},
                                        {"{'v':{'inCaseless':[1]}}", "must be a string"},
                                        {"{'v':{'any':[]}}", "must be a filter"},
                                        {"{'$or':{'v':5}}", "takes an array"},
                                        {"{'$and':[1]}", "must be a JSON object"},
                                        {"{'$not':[{}]}", "must be a JSON object"},
                                        {"{'a..b':1}", "empty field name"}};
  struct client c;
  open_with_items(&c);
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    send_filter(&c, "GET", rows[i][0], "");
    assert_refused(&c, rows[i][1]);
  }
  send_filter(&c, "GET", "{}", "filter=%7B%7D");
  assert_refused(&c, "given twice");
  send_filter(&c, "GET", "{}", "collation=caseless");
  assert_refused(&c, "is for the order");
  send_filter(&c, "GET", "{}", "sort=name&collation=de");
  assert_refused(&c, "can only be caseless");
  client_close(&c);
}

/* Deletes by the filter that has `n` items between `before` and `after`. An item has its number for %d. */
static void delete_by_long_filter(struct client *c, const char *before, const char *item, int n,
                                  const char *after) {
  const char *number = strstr(item, "%d");
  struct bytes body = {0};
  bytes_printf(&body, "{\"filter\":%s", before);
  for (int i = 0; i < n; i++) {
    if (number == NULL) bytes_append_string(&body, item);
    if (number != NULL) bytes_printf(&body, "%.*s%d%s", (int)(number - item), item, i, number + 2);
  }
  bytes_printf(&body, "%s}", after);
  ask(c, "DELETE", ITEMS "?filter=body&limit=all", JSON, bytes_text(&body));
  bytes_close(&body);
}

TEST(each_limit_is_exact) {
  static const struct {
    const char *before, *item, *after;
    int most;
    const char *words;
  } rows[] = {{"{\"v\":{\"in\":[", "-%d,", "-1]}}", 9999, "too many values"},
              {"{\"$or\":[", "{\"v\":-%d},", "{\"v\":-1}]}", 254, "more than 256 conditions"},
              {"{", "\"f%d\":1,", "\"v\":1}", 63, "too many fields"},
              {"{\"v\":\"", "x", "\"}", 8192, "value of more than 8,192 bytes"},
              {"{\"v\":", "7", "}", 256, "number of more than 256 bytes"},
              {"{\"", "v", "\":1}", 1024, "name of more than 1,024 bytes"}};
  struct client c;
  open_with_items(&c);
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    delete_by_long_filter(&c, rows[i].before, rows[i].item, rows[i].most, rows[i].after);
    if (c.status != 200) fail_msg("%s", c.body);
    delete_by_long_filter(&c, rows[i].before, rows[i].item, rows[i].most + 1, rows[i].after);
    assert_refused(&c, rows[i].words);
  }
  delete_by_long_filter(&c, "", "{\"$not\":", 16, "{\"v\":0}}}}}}}}}}}}}}}}}");
  assert_int_equal(c.status, 200);
  delete_by_long_filter(&c, "", "{\"$not\":", 17, "{\"v\":0}}}}}}}}}}}}}}}}}}");
  assert_refused(&c, "more than 16 levels");
  client_close(&c);
}

TEST(a_change_is_refused_where_an_empty_part_selects_everything) {
  static const char *const methods[] = {"DELETE", "PATCH"};
  static const char *const empty[] = {"{}",
                                      "{'$and':[]}",
                                      "{'$and':[{},{'$and':[{}]}]}",
                                      "{'$not':{}}",
                                      "{'$not':{'$not':{}}}",
                                      "{'$not':{'$or':[]}}",
                                      "{'v':{'notIn':[]}}",
                                      "{'$not':{'v':{'in':[]}}}",
                                      "{'$not':{'v':5,'name':{'inCaseless':[]}}}",
                                      "{'$not':{'p':{'any':{'n':{'containsAny':[]}}}}}",
                                      "{'p':{'any':{}}}",
                                      "{'$or':[{}]}",
                                      "{'v':5,'$or':[{}]}",
                                      "{'v':5,'$or':[{'$and':[]}]}",
                                      "{'v':5,'$or':[{'v':1},{'$or':[{'v':2},{'id':{'notIn':[]}}]}]}"};
  struct client c;
  open_with_items(&c);
  EACH(method, methods) {
    EACH(filter, empty) {
      send_filter(&c, *method, *filter, "limit=all");
      assert_refused(&c, "has an empty part");
    }
    send_filter(&c, *method, "{'$not':{'$and':[{'v':1},{'v':2}]}}", "limit=1");
    assert_refused(&c, "match nearly every document");
    send_filter(&c, *method, "{'$or':[{'v':1},{'p':{'any':{'containsAny':' '}}}]}", "limit=1");
    assert_refused(&c, "empty or blank value");
  }
  send_filter(&c, "DELETE", "{'v':5}", ""); /* without a limit, it must not drop the collection */
  assert_refused(&c, "Nothing was deleted");
  ask(&c, "DELETE", ITEMS "?filter=body", JSON, "{\"filter\":{\"v\":5}}");
  assert_int_equal(c.status, 400);
  send_filter(&c, "GET", "{'seen':{'exists':false}}", "");
  assert_ids(&c, "abcde");
  send_filter(&c, "DELETE", "{'v':{'in':[]}}", "limit=9");
  assert_ids(&c, "");
  send_filter(&c, "DELETE", "{'v':5,'id':{'notIn':[]}}", "limit=9");
  assert_ids(&c, "a");
  client_close(&c);
}

TEST(a_change_takes_its_filter_from_the_body) {
  static const char *const wrong[] = {"{}", "[]", "{\"filter\":{\"v\":5}}", "{\"patch\":{}}",
                                      "{\"filter\":{\"v\":5},\"patch\":{},\"limit\":1}"};
  struct client c;
  open_with_items(&c);
  EACH(body, wrong) {
    ask(&c, "PATCH", ITEMS "?filter=body&limit=9", JSON, *body);
    assert_refused(&c, "the body must be");
  }
  ask(&c, "DELETE", ITEMS "?filter=body&limit=9", JSON, "{\"filter\":{}}");
  assert_refused(&c, "has an empty part");
  ask(&c, "DELETE", ITEMS "?filter=body&limit=9&v:eq=5", NULL, NULL);
  assert_int_equal(c.status, 400);
  ask(&c, "PATCH", ITEMS "?filter=body&limit=9&v:eq=5", JSON,
      "{\"filter\":{\"name\":\"Zoe\"},\"patch\":[{\"op\":\"increment\",\"path\":\"/v\",\"value\":1}]}");
  assert_ids(&c, "a");
  ask(&c, "DELETE", ITEMS "?filter=body&limit=9", JSON, "{\"filter\":{\"v\":6}}");
  assert_ids(&c, "a");
  client_close(&c);
}

TEST(the_key_of_a_claim_covers_its_filter) {
  static const char headers[] = JSON "Idempotency-Key: k\r\n", of_body[] = JSON "Idempotency-Key: b\r\n";
  struct client c;
  open_with_items(&c);
  for (size_t i = 0; i < 2; i++) {
    send_to(&c, "PATCH", ITEMS, "{'seen':{'isNull':true}}", "limit=1&sort=name&collation=caseless", headers);
    assert_ids(&c, "c");
  }
  send_to(&c, "PATCH", ITEMS, "{'seen':{'isNull':false}}", "limit=1&sort=name&collation=caseless", headers);
  assert_problem(&c, 422, "idempotency_key_reused");
  ask(&c, "PATCH", ITEMS "?filter=body&limit=1", of_body, "{\"filter\":{\"v\":5},\"patch\":{\"n\":1}}");
  assert_ids(&c, "a");
  ask(&c, "PATCH", ITEMS "?filter=body&limit=1", of_body, "{\"filter\":{\"v\":\"5\"},\"patch\":{\"n\":1}}");
  assert_problem(&c, 422, "idempotency_key_reused");
  client_close(&c);
}

TEST(groups_exports_and_changes_take_a_filter) {
  static const char filter[] = "{'$or':[{'v':5},{'v':{'isNull':true}}]}";
  struct client c;
  open_with_items(&c);
  send_to(&c, "GET", ITEMS, filter, "", "Accept: application/x-ndjson\r\n");
  assert_ids(&c, "ace");
  send_to(&c, "GET", ITEMS, filter, "fields=id", "Accept: text/csv\r\n");
  assert_non_null(strstr(c.body, "\"a\"\r\n\"c\"\r\n\"e\"\r\n"));
  send_filter(&c, "GET", filter, "group=id");
  assert_ids(&c, "ace");
  send_to(&c, "GET", "/v1/changes", filter, "since=0&wait_ms=0&collection=items&fields=name", NULL);
  assert_ids(&c, "ace");
  client_close(&c);
}

TEST(a_caseless_order_folds_as_a_search_does) {
  struct client c;
  open_with_items(&c);
  ask(&c, "PUT", ITEMS "/indexes/name", NULL, NULL);
  ask(&c, "GET", ITEMS "?sort=name&collation=caseless", NULL, NULL);
  assert_ids(&c, "cebda");
  ask(&c, "GET", ITEMS "?sort=-name&collation=caseless&limit=2", NULL, NULL);
  assert_ids(&c, "ab");
  const char *link = header(&c, "Link");
  char *next = strndup(link + 1, strcspn(link, ">") - 1);
  ask(&c, "GET", next, NULL, NULL);
  assert_ids(&c, "de");
  free(next);
  ask(&c, "GET", ITEMS "?group=name&min=id&collation=caseless", NULL, NULL);
  assert_ids(&c, "cedba");
  client_close(&c);
}

/* ---- Indexes ---- */

enum { USERS = 3000 };

static void open_with_users(struct client *c) {
  static const char *const indexes[] = {"mail?unique=caseless", "team,nick?unique=caseless", "n", "team,age"};
  struct bytes text = {0};
  client_open(c, LEADER, API_REDIRECT);
  EACH(index, indexes) {
    text.n = 0;
    bytes_printf(&text, ITEMS "/indexes/%s", *index);
    ask(c, "PUT", bytes_text(&text), NULL, NULL);
    assert_int_equal(c->status, 201);
  }
  text.n = 0;
  for (int i = 0; i < USERS; i++)
    bytes_printf(
        &text,
        "{\"id\":%s%d%s,\"mail\":\"User%d@x\",\"team\":%d,\"nick\":\"Nick%d\",\"n\":%s%d,\"age\":%d}\n",
        i % 2 == 0 ? "\"" : "", i, i % 2 == 0 ? "\"" : "", i, i % 3, i / 3, i < 2 ? "null,\"m\":" : "", i,
        i % 100);
  ask(c, "POST", ITEMS, LINES, bytes_text(&text));
  assert_int_equal(c->status, 200);
  bytes_close(&text);
}

TEST(nested_filters_read_only_their_matches) {
  static const char *const rows[][3] = {
      {"{'mail':{'eqCaseless':'USER7@X'}}", "1", "mail"},
      {"{'mail':{'inCaseless':['USER7@X','user7@x','user8@X','none']}}", "2", "mail"},
      {"{'team':1,'nick':{'eqCaseless':'nICK5'}}", "1", "team,nick"},
      {"{'n':{'isNull':true}}", "2", "n"},
      {"{'$not':{'$or':[{'n':{'gte':5}},{'n':{'isNull':true}}]}}", "3", "n"},
      {"{'$or':[{'id':'4'},{'mail':{'eqCaseless':'user5@x'}},{'$and':[{'n':{'gt':9}},{'n':{'lt':12}}]}]}",
       "4", "mail"},
      {"{'team':1,'$or':[{'age':7},{'age':{'gt':0},'$or':[{'n':4},{'n':10}]}]}", "12", "team,age"}};
  struct client c;
  open_with_users(&c);
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    send_filter(&c, "GET", rows[i][0], "explain=true");
    json_t *plan = body_json(&c);
    const char *index = json_string_value(json_object_get(json_object_get(plan, "page"), "index"));
    if (json_integer_value(json_object_get(plan, "examined")) != strtol(rows[i][1], NULL, 10) ||
        index == NULL || strcmp(index, rows[i][2]) != 0)
      fail_msg("%s: %s", rows[i][0], c.body);
    assert_header(&c, "X-Total-Count", rows[i][1]);
    json_decref(plan);
  }
  /* The document is in two ranges, and meets an alternative inside of one that fails. */
  send_filter(&c, "GET", "{'$or':[{'$or':[{'n':4},{'n':6}],'age':9},{'n':4}]}", "");
  assert_ids(&c, "4");
  send_filter(&c, "GET", "{'$or':[{'n':4},{'$or':[{'id':'8'},{'age':7}]}]}", "explain=true");
  assert_non_null(strstr(c.body, "\"advice\":\"PUT " ITEMS "/indexes/age\""));
  client_close(&c);
}

/* So many documents are not sorted by the lookup. Some ids name the same one, and some have the other type.
 */
TEST(thousands_of_ids_are_looked_up) {
  struct client c;
  open_with_users(&c);
  c.budget = 500;
  delete_by_long_filter(&c, "{\"id\":{\"in\":[\"2\",\"3\",\"2998\",", "%d,", 2500, "1]}}");
  assert_non_null(strstr(c.body, "\"changed\":2501"));
  client_close(&c);
}

static void move_mail_once_the_view_is_taken(struct client *c) {
  enum { SLICE = 4000 }; /* the request is parsed by then, and its first list still runs */
  if (c->slices != SLICE) return;
  fake_replica_write(
      c->replica,
      &(struct command){.type = COMMAND_DELETE, .collection = slice_of("items"), .id = slice_of("8")});
  fake_replica_write(c->replica, &(struct command){.type = COMMAND_PUT,
                                                   .collection = slice_of("items"),
                                                   .id = slice_of("x"),
                                                   .body = slice_of("{\"id\":\"x\",\"mail\":\"user8@x\"}")});
}

/* The first list takes so long to open that the others open after the writes, when the tables have changed.
 */
TEST(lookups_in_an_older_view_miss_later_writes) {
  struct client c;
  struct bytes body = {0};
  open_with_users(&c);
  bytes_append_string(&body, "{\"reads\":[{\"path\":\"items\",\"limit\":0,\"filter\":{\"id\":{\"in\":[0");
  for (int i = 1; i < USERS; i++) bytes_printf(&body, ",%d", i);
  bytes_append_string(&body, "]}}},{\"path\":\"items\",\"filter\":{\"mail\":{\"eqCaseless\":\"USER8@x\"}}},"
                             "{\"path\":\"items\",\"filter\":{\"id\":{\"in\":[\"x\",\"8\",\"6\",\"8\"]}}}]}");
  c.budget = 20;
  c.between = move_mail_once_the_view_is_taken;
  ask(&c, "POST", "/v1/reads", JSON, bytes_text(&body));
  assert_ids(&c, "868");
  c.between = NULL;
  send_filter(&c, "GET", "{'mail':{'eqCaseless':'USER8@x'}}", "");
  assert_ids(&c, "x");
  bytes_close(&body);
  client_close(&c);
}

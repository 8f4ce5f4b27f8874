/* Goal: reads with joined and computed fields have the documented results, explain each refusal, keep their
 * limits, and tell a limited token nothing of other collections.
 *
 * Method: requests to the API of one node. test_random_reports.c compares many more results. */
#include "relation_case.h"

#define CUSTOMER "'customer':{'one':'customers','by':'customerId'"
#define WITH_CUSTOMER "'path':'orders','join':{" CUSTOMER "}}"
#define WITH_ORDERS(kind, more)                                                                              \
  "'path':'customers','join':{'j':{'" kind "':'orders','by':'customerId'" more "}}"
#define COMPUTE(expression) "'path':'orders','compute':{'x':" expression "}"
#define NINES_45 "999999999999999999999999999999999999999999999"

static void open_shop(struct client *c) {
  client_open(c, LEADER, API_REDIRECT);
  store(c, "customers", "{'id':1,'name':'Ada','limit':50}");
  store(c, "customers", "{'id':2,'name':'Bob','limit':5}");
  store(c, "customers", "{'id':3,'name':'Cy'}");
  store(c, "orders", "{'id':'a','customerId':2,'total':10.10,'discount':0.2,'lines':[{'n':1},{'n':2}]}");
  store(c, "orders", "{'id':'b','customerId':1,'total':0.1,'lines':[{'n':4}],'customer':{'name':'Zed'}}");
  store(c, "orders", "{'id':'c','customerId':1,'total':0.2,'discount':null}");
  store(c, "orders", "{'id':'d','customerId':9,'total':7,'customer':{'name':'Abe'}}");
}

static void assert_answers(struct client *c, int status, const char *const cases[][2], size_t n) {
  for (size_t i = 0; i < 2 * n; i++) {
    c->budget = i % 2;
    send_read(c, cases[i / 2][0]);
    assert_answer(c, status, cases[i / 2][1]);
  }
}

TEST(reports_have_the_documented_results) {
  static const char *const cases[][2] = {
      {WITH_ORDERS("sum", ",'of':'total'") ",'fields':'j'", "[{'j':0.3},{'j':10.1},{'j':0}]"},
      {WITH_ORDERS("sum", ",'of':'lines.n'") ",'fields':'j'", "[{'j':4},{'j':3},{'j':0}]"},
      {WITH_ORDERS("avg", ",'of':'total'") ",'fields':'j','sort':'j'", "[{'j':null},{'j':0.15},{'j':10.1}]"},
      {WITH_ORDERS("sum", ",'of':{'minus':['total',{'ifNull':['discount',0]}]}") ",'fields':'j'",
       "[{'j':0.3},{'j':9.9},{'j':0}]"},
      {WITH_ORDERS("avg", ",'of':{'times':['total','discount']}") ",'fields':'j'",
       "[{'j':null},{'j':2.02},{'j':null}]"},
      {WITH_ORDERS("max", ",'of':'id'") ",'fields':'j'", "[{'j':'c'},{'j':'a'},{'j':null}]"},
      {WITH_ORDERS("sum", ",'of':'total'") ",'fields':'id','filter':{'j':{'gtField':'limit'}}",
       "[{'id':2,'j':10.1}]"},
      {COMPUTE("{'minus':['total','discount']}") ",'fields':'x'",
       "[{'x':9.9},{'x':null},{'x':null},{'x':null}]"},
      {COMPUTE("{'minus':['total',{'ifNull':['discount',0]}]}") ",'sum':'x'", "'sum':{'x':17.2}"},
      {"'path':'orders/a','fields':'no','compute':{'x':{'times':['total',3]}}", "'document':{'x':30.3}"},
      {WITH_CUSTOMER ",'group':'customer.name','sum':'total','having':{'count':1}",
       "[{'group':{'customer.name':'Bob'},'count':1,'sum':{'total':10.1}},{'group':{},'count':1,'sum':{'"
       "total':7}}]"},
      {WITH_CUSTOMER ",'filter':{'customer':{'isNull':true}},'max':'id'", "'count':1,'max':{'id':'d'}"},
      {WITH_CUSTOMER ",'filter':{'customer.name':{'in':['Abe','Zed']}}", "'documents':[]"},
      {"'path':'orders','fields':'id','sort':'-customer.name','limit':3,'join':{" CUSTOMER
       ",'fields':'name','filter':{'id':1}}}",
       "{'id':'c','customer':{'name':'Ada'}},{'id':'a','customer':null}],'count':4"},
      {WITH_CUSTOMER ",'compute':{'x':'customer.limit'},'sum':'x'", "'sum':{'x':105}"},
  };
  struct client c;
  open_shop(&c);
  assert_answers(&c, 200, cases, COUNT(cases));
  declare_index(&c, "orders", "customerId");
  assert_answers(&c, 200, cases, COUNT(cases));
  client_close(&c);
}

/* So many children are scanned through columns. */
TEST(a_total_takes_the_arrays_of_each_child) {
  struct client c;
  open_shop(&c);
  for (int i = 1; i <= 300; i++)
    store(&c, "orders", quoted("{'id':%d,'customerId':3,'lines':[{'n':%d},{'n':1}]}", i, i));
  send_read(&c, WITH_ORDERS("sum", ",'of':'lines.n'") ",'fields':'j'");
  assert_answer(&c, 200, "[{'j':4},{'j':3},{'j':45450}]");
  send_read(&c, WITH_ORDERS("sum", ",'of':{'times':['id',{'ifNull':['total',2]}]}") ",'fields':'j'");
  assert_answer(&c, 400, "has a string in \\'id\\'");
  send_read(&c, WITH_ORDERS("sum", ",'of':{'times':['id',{'ifNull':['total',2]}]},'filter':{'$not':{'id':{'"
                                   "lt':'z','gte':'a'}}}") ",'fields':'j'");
  assert_answer(&c, 200, "[{'j':0},{'j':0},{'j':90300}]");
  client_close(&c);
}

/* ---- Refusals ---- */

TEST(mistakes_in_reports_are_explained) {
  static const char *const cases[][2] = {
      {WITH_CUSTOMER ",'sum':'customer.limit'", "once for each of its children"},
      {WITH_CUSTOMER ",'avg':'customer.limit'", "once for each of its children"},
      {"'path':'orders','sum':'customer.n','join':{" CUSTOMER
       ",'join':{'n':{'count':'orders','by':'customerId'}}}}",
       "once for each of its children"},
      {"'path':'orders','sort':'customer.limit','join':{" CUSTOMER ",'fields':'name'}}",
       "its join leaves out"},
      {WITH_CUSTOMER ",'sort':'customer'", "whole document"},
      {WITH_CUSTOMER ",'group':'customer'", "whole document"},
      {WITH_CUSTOMER ",'filter':{'customer':1}", "isNull"},
      {WITH_CUSTOMER ",'filter':{'$has':{'one':'customers','by':'customer.id'}}", "one $has inside another"},
      {WITH_ORDERS("many", "") ",'sort':'j.total'", "many documents"},
      {WITH_ORDERS("many", "") ",'sum':'j.*.total'", "many documents"},
      {WITH_ORDERS("many", "") ",'compute':{'x':'j.0.total'}", "many documents"},
      {WITH_ORDERS("count", "") ",'sort':'j.n'", "no such field"},
      {WITH_ORDERS("count", "") ",'filter':{'j':'many'}", "ltField"},
      {WITH_ORDERS("count", ",'of':'total'"), "takes no of"},
      {WITH_ORDERS("sum", ""), "field in of"},
      {WITH_ORDERS("sum", ",'of':'price * quantity'"), "formula"},
      {WITH_ORDERS("sum", ",'of':'total','sort':'total'"), "takes no sort"},
      {"'path':'orders','compute':[]", "must be an object"},
      {"'path':'orders','compute':{'id':1}", "another name"},
      {"'path':'orders','compute':{'':1}", "plain name"},
      {"'path':'orders','compute':{'a.b':1}", "plain name"},
      {"'path':'orders','compute':{'x':'y','y':1}", "does not come earlier"},
      {"'path':'orders','compute':{'total':{'times':['total',2]}}", "another name"},
      {WITH_CUSTOMER ",'compute':{'customer':1}", "another name"},
      {WITH_CUSTOMER ",'compute':{'x':'customer'}", "whole document"},
      {COMPUTE("1") ",'sort':'x.y'", "which is a number"},
      {COMPUTE("'lines.*.n'"), "has a *"},
      {COMPUTE("'total - discount'"), "formula"},
      {COMPUTE("'total / 2'"), "formula"},
      {COMPUTE("{'times':['total','1.19']}"), "number in quotes"},
      {WITH_ORDERS("max", ",'of':{'plus':[1,2]}"), "Only sum and avg"},
      {WITH_ORDERS("sum", ",'of':{'plus':[1]}"), "wrong expression in of"},
      {COMPUTE("null"), "no expression"},
      {COMPUTE("{'divide':[1,2]}"), "no expression"},
      {COMPUTE("{'plus':[1,2],'times':[1,2]}"), "no expression"},
      {COMPUTE("{'plus':[1]}"), "two or more"},
      {COMPUTE("{'plus':1}"), "two or more"},
      {COMPUTE("{'minus':[1,2,3]}"), "array of two operands"},
      {COMPUTE("1") ",'overlay':[{'path':'orders/a','document':null}]", "Read before you write"},
      {COMPUTE("1") ",'filter':{'x':1},'guard':'delete'", "guard"},
  };
  struct client c;
  open_shop(&c);
  assert_answers(&c, 400, cases, COUNT(cases));
  client_close(&c);
}

TEST(a_table_checks_the_paths_of_a_report) {
  static const char *const cases[][2] = {
      {WITH_CUSTOMER ",'sort':'customer.nmae'", "schema of customers"},
      {WITH_CUSTOMER ",'group':'customer.nmae'", "schema of customers"},
      {WITH_CUSTOMER ",'filter':{'customer.name':5}", "schema of customers"},
      {WITH_CUSTOMER ",'filter':{'total':{'ltField':'customer.name'}}", "same type"},
      {WITH_CUSTOMER ",'compute':{'x':{'plus':[1,'customer.name']}}", "only numbers"},
      {COMPUTE("'totla'"), "Did you mean"},
      {WITH_CUSTOMER ",'sort':'client.name'", "joined or computed fields there are: customer.'"},
      {WITH_CUSTOMER ",'filter':{'client.name':'Ada'}", "are: customer.'"},
      {WITH_CUSTOMER ",'compute':{'x':1},'group':'client.name'", "are: customer, x.'"},
      {"'path':'orders','join':{" CUSTOMER
       ",'join':{'o':{'first':'orders','by':'customerId'}}}},'sort':'customer.p.id'",
       "are: o.'"},
      {"'path':'orders','join':{'j':{'one':'customers','by':'client'}}", "swap one and many.'"},
      {"'path':'orders','compute':{'total':1}", "another name"},
      {WITH_ORDERS("sum", ",'of':'note'"), "field with numbers"},
      {WITH_ORDERS("sum", ",'of':{'times':['note',2]}"), "only numbers"},
      {WITH_ORDERS("max", ",'of':'totla'"), "schema of orders"},
  };
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  declare_table(&c, "customers", "'name':{'type':'string'}");
  declare_table(&c, "orders",
                "'customerId':{'type':'string'},'total':{'type':'number'},'note':{'type':'string'}");
  assert_answers(&c, 400, cases, COUNT(cases));
  client_close(&c);
}

TEST(the_table_of_a_parent_converts_the_operands) {
  static const char *const cases[][2] = {
      {WITH_CUSTOMER ",'fields':'id,customer','filter':{'customer.since':'2030-01-01T02:00:00+02:00'}",
       "[{'id':'a',"},
      {WITH_CUSTOMER ",'fields':'id,customer','filter':{'customer.since':{'in':['2030-01-01T00:00:00Z']}}",
       "[{'id':'a',"},
      {WITH_CUSTOMER ",'fields':'id,customer','where':'customer.since:gt=2030-01-01T01:00:00+02:00'",
       "'count':2,"},
      {WITH_CUSTOMER ",'fields':'id,customer','where':'customer.code:lt=9'", "'count':1,"},
      {"'path':'customers','where':'code:lt=9'", "'count':1,"},
      {WITH_CUSTOMER ",'fields':'id,customer','where':'customer.code:isNull=true'", "'count':0,"},
      {"'path':'orders','join':{'j':{'max':'customers','by':'orderId','of':'since'}},'filter':{'j':'2030-01-"
       "01T02:00:00+02:00'}",
       "'j':'2030-01-01T00:00:00.000Z'}],'count':1,"},
  };
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  declare_table(
      &c, "customers",
      "'since':{'type':'string','format':'date-time'},'code':{'type':'string'},'orderId':{'type':'string'}");
  store(&c, "customers", "{'id':'ada','since':'2030-01-01T00:00:00.000Z','code':'10','orderId':'a'}");
  store(&c, "customers", "{'id':'bob','since':'2031-01-01T00:00:00.000Z','code':'8','orderId':'b'}");
  store(&c, "orders", "{'id':'a','customerId':'ada'}");
  store(&c, "orders", "{'id':'b','customerId':'bob'}");
  assert_answers(&c, 200, cases, COUNT(cases));
  client_close(&c);
}

static void assert_csv(struct client *c, const char *query, const char *expected) {
  for (c->budget = 0; c->budget < 2; c->budget++) {
    ask(c, "GET", quoted(COLLECTIONS "orders?%s", query), "Accept: text/csv\r\n", NULL);
    assert_int_equal(c->status, 200);
    assert_string_equal(c->body + strlen("\xef\xbb\xbf"), expected);
  }
  c->budget = 0;
}

TEST(csv_names_a_joined_field_like_a_nested_one) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  store(&c, "customers", "{'id':1,'name':'Ada','zip code':7,'a.b':8}");
  store(&c, "orders", "{'id':2,'customerId':1,'customer.name':'own'}");
  assert_csv(&c, "join={" CUSTOMER "}}",
             "\"id\",\"customerId\",\"'customer.name\",\"customer.id\",\"customer.name\","
             "\"/customer/zip code\",\"/customer/a.b\"\r\n2,1,\"own\",1,\"Ada\",7,8\r\n");
  client_close(&c);
}

TEST(csv_has_the_columns_of_a_parent_that_no_row_has) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  store(&c, "orders", "{'id':2}");
  assert_csv(&c, "join={" CUSTOMER "}}", "\"id\"\r\n2\r\n");
  assert_csv(&c, "join={" CUSTOMER ",'fields':'name,home.city,home.zip'}}",
             "\"id\",\"customer.name\",\"customer.home\"\r\n2,,\r\n");

  declare_table(&c, "customers", "'name':{'type':'string'}");
  assert_csv(&c, "sort=-id&join={" CUSTOMER "}}", "\"id\",\"customer.id\",\"customer.name\"\r\n2,,\r\n");
  assert_csv(&c, "id=3&join={" CUSTOMER "}}", "\"id\",\"customer.id\",\"customer.name\"\r\n");
  assert_csv(&c,
             "join={" CUSTOMER ",'fields':'name,o','filter':{'$has':{'many':'orders','by':'id'}},'join':{"
             "'n':{'count':'orders','by':'id'},'o':{'first':'orders','by':'id','fields':'total'}}}}",
             "\"id\",\"customer.name\",\"customer.n\",\"customer.o.total\"\r\n2,,,\r\n");
  client_close(&c);
}

TEST(bulk_writes_and_feeds_refuse_reports) {
  static const char *const parameters[] = {"join={" CUSTOMER "}}", "compute={'x':1}", "having={'count':1}"};
  static const char *const requests[][3] = {
      {"DELETE", COLLECTIONS "orders?limit=all&total:gt=0", ""},
      {"PATCH", COLLECTIONS "orders?limit=all&total:gt=0", "{\"total\":0}"},
      {"GET", "/v1/changes?collection=orders&wait_ms=0", ""},
      {"GET", COLLECTIONS "orders/a?wait_ms=0", ""}};
  struct client c;
  open_shop(&c);
  for (size_t i = 0; i < COUNT(parameters); i++) {
    for (size_t k = 0; k < COUNT(requests); k++) {
      ask(&c, requests[k][0], quoted("%s&%s", requests[k][1], parameters[i]), JSON, requests[k][2]);
      assert_answer(&c, 400, i == 0 ? "join" : i == 1 ? "compute" : "having");
    }
  }
  ask(&c, "GET", quoted(COLLECTIONS "customers?join={'j':{'many':'orders','by':'customerId'}}"),
      "Accept: text/csv\r\n", NULL);
  assert_answer(&c, 400, "one value in each column");
  send_read(&c, "'path':'orders','sum':'total'");
  assert_answer(&c, 200, "'count':4,'sum':{'total':17.4}");
  client_close(&c);
}

/* ---- Limits ---- */

/* Sends the text with `n` items between its two halves. An item has its number in place of each #. */
static void send_repeated(struct client *c, const char *before, const char *item, size_t n,
                          const char *after) {
  struct bytes read = {0};
  bytes_append_string(&read, before);
  for (size_t i = 0; i < n; i++) {
    if (i > 0) bytes_append_string(&read, ",");
    for (const char *at = item; *at != '\0'; at++) {
      if (*at == '#')
        bytes_printf(&read, "%zu", i);
      else
        bytes_append(&read, at, 1);
    }
  }
  bytes_append_string(&read, after);
  send_read(c, bytes_text(&read));
  bytes_close(&read);
}

TEST(each_limit_is_reached_and_named) {
  static const struct {
    const char *before, *item, *after;
    size_t most;
    const char *refusal;
  } limits[] = {
      {"'path':'orders','compute':{", "'x#':'total'", "}", 16, "at most 16 fields"},
      {"'path':'orders','compute':{'x':{'plus':[", "#", "]}}", 64, "64 operands"},
      {"'path':'orders','compute':{'x':{'plus':[", "{'minus':[#,1]}", "]}}", 21, "64 operands"},
      {"'path':'orders','compute':{'x':{'plus':[", "'f#'", "]}}", 63, "can use 64 fields"},
      {WITH_CUSTOMER ",'sort':'x','compute':{'x':{'ifNull':[", "'customer.f#'", "]}}", 61,
       "can use 64 fields"},
      {"'path':'orders','filter':{'j0.name':'Ada','j31.name':'Ada'},'join':{",
       "'j#':{'one':'customers','by':'customerId'}", "}", 32, "at most 32 joins"},
  };
  struct client c;
  open_shop(&c);
  for (size_t i = 0; i < COUNT(limits); i++) {
    send_repeated(&c, limits[i].before, limits[i].item, limits[i].most, limits[i].after);
    assert_answer(&c, 200, "'id':'b'");
    send_repeated(&c, limits[i].before, limits[i].item, limits[i].most + 1, limits[i].after);
    assert_answer(&c, 400, limits[i].refusal);
    send_repeated(&c, limits[i].before, limits[i].item, 4 * limits[i].most, limits[i].after);
    assert_answer(&c, 400, "");
  }
  client_close(&c);
}

TEST(too_many_digits_fail_the_read_and_name_the_cause) {
  static const char *const cases[][2] = {
      {COMPUTE("1e45"), "45 digits"},
      {COMPUTE("1e-46"), "45 digits"},
      {COMPUTE("{'plus':['total',1]}"), "field \\'x\\' has a number with more than 45"},
      {COMPUTE("{'plus':['total',1]}") ",'sort':'x','limit':1", "document \\'e\\'"},
      {COMPUTE("{'plus':['total',1]}") ",'filter':{'x':0},'limit':0", "document \\'e\\'"},
      {COMPUTE("{'plus':['total',1]}") ",'max':'x'", "document \\'e\\'"},
      {"'path':'orders/e','compute':{'x':{'times':['total',2]}}", "45 digits"},
      {WITH_ORDERS("sum", ",'of':'total'"), "45 digits"},
      {WITH_ORDERS("avg", ",'of':'total'") ",'group':'j'", "45 digits"},
  };
  struct client c;
  open_shop(&c);
  store(&c, "orders", "{'id':'e','customerId':2,'total':" NINES_45 "}");
  assert_answers(&c, 400, cases, COUNT(cases));
  send_read(&c, COMPUTE("{'minus':['total',1]}") ",'max':'x'");
  assert_answer(&c, 200, "9998}");

  /* The messages advise a filter. */
  send_read(&c, COMPUTE("{'plus':['total',1]}") ",'filter':{'x':{'gt':0},'id':{'ne':'e'}},'sum':'x'");
  assert_answer(&c, 200, "'sum':{'x':21.4}");
  client_close(&c);
}

/* A scan totals the children of all parents, and an index only those that are asked for. */
/* A long scan groups its simple rows straight from the columns, and leaves the others to the documents. */
TEST(a_long_report_names_the_document_that_fails_it) {
  static const char report[] = "'path':'sales','join':{'shop':{'one':'shops','by':'shopId'}},"
                               "'compute':{'square':{'times':['n','n']}},'group':'shop.town','sum':'square'";
  struct client c;
  char text[128];
  client_open(&c, LEADER, API_REDIRECT);
  store(&c, "shops", "{'id':0,'town':'Ayr'}");
  store(&c, "shops", "{'id':1,'town':['Ayr','Ely']}");
  for (int i = 100; i < 700; i++) {
    snprintf(text, sizeof text, "{'id':%d,'shopId':%d,'n':%s}", i, i % 3, i % 2 == 0 ? "2" : "2e0");
    store(&c, "sales", text);
  }
  send_read(&c, report);
  assert_answer(&c, 200, "{'group':{'shop.town':'Ayr'},'count':400,'sum':{'square':1600}}");
  assert_answer(&c, 200, "{'group':{'shop.town':'Ely'},'count':200,'sum':{'square':800}}");
  assert_answer(&c, 200, "{'group':{},'count':200,'sum':{'square':800}}");

  store(&c, "sales", "{'id':600,'shopId':0,'n':1000000000000000000000000}");
  send_read(&c, report);
  assert_answer(&c, 400, "in the document \\'600\\'");

  store(&c, "shops", "{'id':2,'town':{'name':'Rye'}}");
  send_read(&c, report);
  assert_answer(&c, 400, "has an object there");
  client_close(&c);
}

TEST(a_sum_of_another_parent_fails_no_read) {
  struct client c;
  open_shop(&c);
  store(&c, "orders", "{'id':'e','customerId':9,'total':1e50}");
  store(&c, "orders", "{'id':'f','customerId':2,'total':" NINES_45 "}");
  for (int has_index = 0; has_index < 2; has_index++) {
    if (has_index) declare_index(&c, "orders", "customerId");
    send_read(&c, WITH_ORDERS("sum", ",'of':'total'") ",'filter':{'id':1}");
    assert_answer(&c, 200, "'j':0.3}]");
    send_read(&c, WITH_ORDERS("sum", ",'of':'total'") ",'filter':{'id':{'ne':2}},'sort':'-j','limit':1");
    assert_answer(&c, 200, "'j':0.3}]");
  }
  client_close(&c);
}

/* ---- Tokens ---- */

#define ADMIN "admin-0123456789abcdef0123456789abcdef"
#define APP "app-0123456789abcdef0123456789abcdef"
#define BEARER(token) "Authorization: Bearer " token "\r\n"
#define JOIN_IN_URL COLLECTIONS "orders?join={" CUSTOMER "}}"

static void append_refusals(struct client *c, struct bytes *out) {
  static const char *const reads[] = {
      WITH_CUSTOMER ",'sort':'customer.secret','limit':1",
      WITH_CUSTOMER ",'sort':'customer.secret','after':'[\\'m\\',\\'a\\']'",
      WITH_CUSTOMER ",'sort':'customer.secret','after':'~0123456789abcdefa'",
      WITH_CUSTOMER ",'group':'customer.secert'",
      WITH_CUSTOMER ",'filter':{'customer.secret':1},'limit':0",
      WITH_CUSTOMER ",'filter':{'total':{'ltField':'customer.secret'}},'explain':true",
      WITH_CUSTOMER ",'compute':{'x':{'times':['customer.secret',1e44]}},'max':'x'",
      "'path':'orders/a','join':{'j':{'max':'customers','by':'id','of':'secret'}}",
      "'path':'orders','sum':'j.k','join':{'j':{'first':'orders','by':'id','join':{'k':{'sum':'customers','"
      "by':'id','of':'secret'}}}}",
  };
  static const char *const targets[] = {JOIN_IN_URL, JOIN_IN_URL "&customer.secret:gt=m",
                                        JOIN_IN_URL "&group=customer.secret",
                                        JOIN_IN_URL "&sort=customer.secert&explain=true"};
  static const char *const accepts[] = {BEARER(APP), BEARER(APP) "Accept: text/csv\r\n",
                                        BEARER(APP) "Accept: application/x-ndjson\r\n"};
  for (size_t i = 0; i < 2 * COUNT(reads); i++) {
    if (i % 2 == 0)
      ask(c, "POST", "/v1/reads", JSON BEARER(APP), quoted("{'reads':[{%s}]}", reads[i / 2]));
    else
      ask(c, "POST", "/v1/transactions", JSON BEARER(APP),
          quoted("{'operations':[{'method':'check','if_match':'1',%s}]}", reads[i / 2]));
    if (i % 2 == 0 || c->status != 400) assert_answer(c, 403, "");
    assert_header(c, "Server-Timing", NULL);
    bytes_append_string(out, c->body);
  }
  for (size_t i = 0; i < COUNT(targets) * COUNT(accepts); i++) {
    ask(c, "GET", quoted("%s", targets[i / COUNT(accepts)]), accepts[i % COUNT(accepts)], NULL);
    if (i % COUNT(accepts) == 0 || c->status != 400) assert_answer(c, 403, "");
    assert_header(c, "Link", NULL);
    bytes_append_string(out, c->body);
  }
  ask(c, "GET", quoted(JOIN_IN_URL "&fields=id,customer.secret"), accepts[1], NULL);
  assert_answer(c, 403, "");
}

/* The refusals must be the same whether the other collection is missing, plain, or a table. */
TEST(a_limited_token_learns_nothing_from_a_report) {
  enum { IS_MISSING, IS_PLAIN, IS_TABLE, STATES };
  struct bytes refusals[STATES] = {{0}};
  for (size_t i = 0; i < STATES; i++) {
    struct client c;
    client_open(&c, LEADER, API_REDIRECT);
    declare_table(&c, "orders", "'customerId':{'type':'string'},'total':{'type':'number'}");
    store(&c, "orders", "{'id':'a','customerId':'ada','total':1}");
    if (i == IS_TABLE) declare_table(&c, "customers", "'secret':{'type':'string'}");
    if (i != IS_MISSING)
      store(&c, "customers", i == IS_TABLE ? "{'id':'ada','secret':'x'}" : "{'id':'ada','secret':77}");
    ask(&c, "POST", "/v1/tokens", JSON, quoted("{'name':'admin','may':'manage','token':'" ADMIN "'}"));
    ask(&c, "POST", "/v1/tokens", JSON BEARER(ADMIN),
        quoted("{'name':'app','may':'write','collections':['orders'],'token':'" APP "'}"));
    ask(&c, "PUT", "/v1/tokens/anyone", JSON BEARER(ADMIN), quoted("{'may':'nothing'}"));
    append_refusals(&c, &refusals[i]);
    assert_string_equal(bytes_text(&refusals[i]), bytes_text(&refusals[0]));
    client_close(&c);
  }
  for (size_t i = 0; i < STATES; i++) bytes_close(&refusals[i]);
}

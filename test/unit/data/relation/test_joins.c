/* Goal: joins and $has give the documented results, whatever the indexes and the size of the slices. They
 * read few documents, keep their limits, and tell a limited token nothing of other collections.
 *
 * Method: requests to the API of one node. test_checks.c of service/writes has them in transactions. */
#include <stdio.h>
#include <stdlib.h>

#include "relation_case.h"

#define CARDS "'many':'cards','by':'list'"
#define LIST "'one':'lists','by':'list'"
#define HAS(part) "'filter':{'$has':{" part "}}"
#define JOIN(part) "'join':{'j':{" part "}}"

/* ---- Results ---- */

static void open_board(struct client *c) {
  client_open(c, LEADER, API_REDIRECT);
  store(c, "lists", "{'id':7,'name':'todo'}");
  store(c, "lists", "{ 'id':'x', 'j':1, 'name':'done' }");
  store(c, "lists", "{'id':'z','\\u006a':[2]}");
  store(c, "cards", "{'id':'a','list':7,'n':3,'also':['x',7,'gone','x',null]}");
  store(c, "cards", "{'id':'b','list':'7','n':1,'also':[7,'7']}");
  store(c, "cards", "{'id':'c','list':7.0,'also':7}");
  store(c, "cards", "{'id':'d','list':'\\u0078','n':2}");
  store(c, "cards", "{'id':'e','list':[7],'n':2,'$has':1}");
  store(c, "cards", "{'id':'x','list':'7.0','join':'yes'}");
}

TEST(results_depend_on_neither_indexes_nor_slices) {
  static const char *const indexes[] = {"n", "list", "list,n", "n,list", "also", "also.*,n"};
  static const char *const cases[][2] = {
      {"'path':'cards/c','fields':'n,j'," JOIN(LIST), ":{'j':{'id':7,'name':'todo'}},'etag'"},
      {"'path':'cards/e','fields':'n,j'," JOIN(LIST), ":{'n':2,'j':null}"},
      {"'path':'cards/a','fields':'n,j'," JOIN(LIST ",'filter':{'name':'done'}"), ":{'n':3,'j':null}"},
      {"'path':'cards/none'," JOIN(LIST), "'status':404"},
      {"'path':'lists'," JOIN("'count':'cards','by':'list'"),
       "[{'id':7,'name':'todo','j':3},{'id':'x','name':'done','j':1},{'id':'z','j':0}]"},
      {"'path':'lists/7'," JOIN(CARDS ",'fields':['id']"), "[{'id':'a'},{'id':'b'},{'id':'c'}]"},
      {"'path':'lists/7'," JOIN(CARDS ",'fields':'n','sort':'-n'"), "[{'n':3},{'n':1},{}]"},
      {"'path':'lists/7'," JOIN(CARDS ",'fields':'n','sort':'n','limit':2"), "[{'n':1},{'n':3}]"},
      {"'path':'lists/7'," JOIN(CARDS ",'limit':0"), "'j':[]"},
      {"'path':'lists/7'," JOIN("'count':'cards','by':'list','filter':{'n':3}"), "'j':1}"},
      {"'path':'lists','fields':'no'," JOIN("'first':'cards','by':'list','sort':'-id','fields':'id'"),
       "[{'j':{'id':'c'}},{'j':{'id':'d'}},{'j':null}]"},
      {"'path':'lists/x'," JOIN("'many':'cards','by':'id','fields':'id'"), "'j':[{'id':'x'}]"},
      {"'path':'cards/a'," JOIN("'one':'lists','by':'also.*','fields':'id','filter':{'id':{'ne':0}}"),
       "'j':[{'id':'x'},{'id':7},{'id':'x'}]"},
      {"'path':'cards/c'," JOIN("'one':'lists','by':'also.*'"), "'j':[]"},
      {"'path':'lists/7'," JOIN("'many':'cards','by':'also.*','fields':'id'"), "[{'id':'a'},{'id':'b'}]"},
      {"'path':'lists/7'," JOIN("'count':'cards','by':'also.*'"), "'j':2}"},
      {"'path':'cards','limit':1,'with':'revision','fields':'n'," JOIN(
           LIST ",'fields':'id'," JOIN("'count':'cards','by':'list'")),
       "'document':{'n':3,'j':{'id':7,'j':3}}}]"},
      {"'path':'lists','fields':'id'," HAS(CARDS), "[{'id':7},{'id':'x'}]"},
      {"'path':'cards','fields':'id','filter':{'$not':{'$has':{" LIST "}}}", "[{'id':'e'},{'id':'x'}]"},
      {"'path':'cards','fields':'id'," HAS("'one':'lists','by':'also.*'," HAS(CARDS ",'filter':{'n':2}")),
       "[{'id':'a'}]"},
      {"'path':'cards','sum':'n'," HAS(LIST), "'count':4,'sum':{'n':6}"},
      {"'path':'cards','fields':'id','filter':{'$has':{'gt':0}},'join':{}", "[{'id':'e'}]"},
  };
  for (size_t i = 0; i < COUNT(indexes); i++) {
    struct client c;
    open_board(&c);
    declare_index(&c, "cards", indexes[i]);
    for (size_t k = 0; k < 2 * COUNT(cases); k++) {
      c.budget = k % 2;
      send_read(&c, cases[k / 2][0]);
      assert_answer(&c, 200, cases[k / 2][1]);
    }
    client_close(&c);
  }
}

TEST(a_join_replaces_a_field_in_any_spelling) {
  /* The join's name, the stored fields, and those of them that stay. */
  static const char *const cases[][3] = {
      {"j", "'t':'a\\nb','j':1", "'t':'a\\nb'"},
      {"j", "'t':'a\\\\','\\u006a':1", "'t':'a\\\\'"},
      {"j", "'t':'\\\\u006a \\'j\\':1'", "'t':'\\\\u006a \\'j\\':1'"},
      {"j", "'t':1,'\\\\u006a':1", "'t':1,'\\\\u006a':1"},
      {"\xc3\xb6", "'t':'\\t','\\u00F6':1", "'t':'\\t'"},
  };
  struct client c;
  char text[256];
  open_board(&c);
  for (size_t i = 0; i < COUNT(cases); i++) {
    snprintf(text, sizeof text, "{'id':'new',%s}", cases[i][1]);
    store(&c, "lists", text);
    snprintf(text, sizeof text, "'path':'lists/new','join':{'%s':{'count':'cards','by':'list'}}",
             cases[i][0]);
    send_read(&c, text);
    snprintf(text, sizeof text, "{'id':'new',%s,'%s':0}", cases[i][2], cases[i][0]);
    assert_answer(&c, 200, text);
  }
  client_close(&c);
}

TEST(values_that_are_too_long_for_an_index_are_found_and_sorted) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  declare_index(&c, "cards", "list,text");
  for (int i = 0; i < 3; i++) {
    store(&c, "lists", quoted("{'id':'%0*d'}", i == 0 ? 1 : 200, i));
    for (int n = 0; n < 2; n++)
      store(&c, "cards",
            quoted("{'id':%d,'list':'%0*d','text':'%0200d'}", 2 * i + n, i == 0 ? 1 : 200, i, 1 - n));
  }
  send_read(&c,
            "'path':'lists','fields':'no'," JOIN("'first':'cards','by':'list','sort':'text','fields':'id'"));
  assert_answer(&c, 200, "[{'j':{'id':1}},{'j':{'id':3}},{'j':{'id':5}}]");
  client_close(&c);
}

/* ---- Refusals ---- */

TEST(mistakes_are_explained) {
  static const char *const cases[][2] = {
      {"'join':[]", "must be an object"},
      {"'join':{'j':7}", "must name one collection"},
      {"'join':{'':{}}", "empty"},
      {"'join':{'id':{" LIST "}}", "another name"},
      {"'join':{'list':{" LIST "}}", "another name"},
      {JOIN(LIST ",'many':'cards'"), "must name one collection"},
      {JOIN("'one':'lists'"), "referring field"},
      {JOIN("'one':'~tokens','by':'a'"), "invalid_collection"},
      {JOIN("'one':'','by':'a'"), "invalid_collection"},
      {JOIN("'one':'lists','by':''"), "path in by"},
      {JOIN(LIST "," JOIN(CARDS ",'where':1")), "j.j"},
      {JOIN(LIST ",'sort':'n'"), "takes no sort"},
      {JOIN(CARDS ",'limit':-1"), "whole number"},
      {JOIN(CARDS ",'fields':[1]"), "array of strings"},
      {JOIN(CARDS ",'filter':null"), "JSON object"},
      {JOIN(CARDS) ",'where':'j.*.n:eq=1'", "with $has"},
      {JOIN(LIST) ",'q':'todo','search':'j'", "only stored fields"},
      {JOIN(CARDS ",'sort':'j'," JOIN("'count':'cards','by':'list'")), "within another join"},
      {JOIN(LIST ",'fields':'id'") ",'fields':'n,j.name'", "its own fields"},
      {JOIN(LIST) ",'fields':'n'", "fields=n,j.id"},
      {"'join':{'j':{" LIST "},'k':{'one':'boards','by':'j.board'}}", "inside it"},
      {JOIN(LIST) ",'expand':'list:lists'", "cannot be combined"},
      {JOIN(LIST) ",'overlay':[{'path':'lists/7','document':null}]", "Read before you write"},
      {HAS(LIST) ",'guard':'delete'", "must follow a reference"},
      {HAS(LIST ",'fields':'n'"), "takes no fields"},
      {"'filter':{'also':{'any':{'$has':{" LIST "}}}}", "inside any"},
  };
  struct client c;
  open_board(&c);
  for (size_t i = 0; i < COUNT(cases); i++) {
    send_read(&c, quoted("'path':'cards',%s", cases[i][0]));
    assert_answer(&c, 400, cases[i][1]);
  }
  client_close(&c);
}

#define ORPHANS "{'$not':{'$has':{" LIST "}}}"

TEST(each_route_takes_or_refuses_them) {
  static const struct {
    const char *method, *target, *headers, *body;
    int status;
    const char *text;
  } cases[] = {
      {"GET", COLLECTIONS "cards?limit=1&join={'j':{" LIST "}}", NULL, "", 200, "'name':'todo'}}]"},
      {"GET", COLLECTIONS "cards?_limit=5&fields=id&join=yes", NULL, "", 200, "[{'id':'x'}]"},
      {"GET", COLLECTIONS "cards?fields=id&filter=" ORPHANS, "Accept: text/csv\r\n", "", 200,
       "'id'\r\n'e'\r\n'x'"},
      {"GET", COLLECTIONS "cards?fields=n&filter=" ORPHANS, "Accept: application/x-ndjson\r\n", "", 200,
       "{'n':2}\n{}\n"},
      {"GET", COLLECTIONS "cards?join=lists", NULL, "", 400, "must be JSON"},
      {"GET", COLLECTIONS "cards/a?join={}", NULL, "", 400, "POST /v1/reads"},
      {"GET", "/v1/changes?collection=cards&filter=" ORPHANS, NULL, "", 400, "only in queries"},
      {"DELETE", COLLECTIONS "cards?limit=all&filter=" ORPHANS, NULL, "", 400, "must follow a reference"},
      {"PATCH", COLLECTIONS "cards?limit=1&filter=body", JSON, "{'patch':{},'filter':" ORPHANS "}", 400,
       "takes no $has"},
  };
  struct client c;
  open_board(&c);
  for (size_t i = 0; i < COUNT(cases); i++) {
    ask(&c, cases[i].method, quoted("%s", cases[i].target), cases[i].headers, quoted("%s", cases[i].body));
    assert_answer(&c, cases[i].status, cases[i].text);
  }
  client_close(&c);
}

#define CHECK(read) "{'operations':[{'method':'check','path':'cards','if_match':'*'," read "}]}"

TEST(each_strict_schema_checks_its_part) {
  static const char *const refused[][2] = {
      {"'path':'cards'," JOIN("'one':'lists','by':'lsit'"), "Did you mean"},
      {"'path':'lists'," HAS("'many':'cards','by':'lsit'"), "schema of cards"},
      {"'path':'lists'," JOIN("'count':'cards','by':'also'"), "also.*"},
      {"'path':'cards'," HAS("'one':'lists','by':'also'"), "also.*"},
      {"'path':'cards/2'," JOIN(LIST ",'fields':'nmae'"), "schema of lists"},
      {"'path':'lists'," JOIN(CARDS ",'sort':'name'"), "schema of cards"},
      {"'path':'cards'," HAS(LIST ",'filter':{'name':5}"), "schema of lists"},
      {"'path':'lists'," JOIN("'one':'cards','by':'list'"), "swap one and many"},
      {"'path':'cards'," HAS("'many':'lists','by':'list'"), "swap one and many"},
      {"'path':'cards/2','fields':'j.nmae'," JOIN(LIST), "schema of lists"},
      {"'path':'lists','join':{'name':{" CARDS "}}", "another name"},
      {"'path':'lists'," HAS("'many':'crads','by':'list'"), "neither documents nor declarations"},
  };
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  declare_table(&c, "lists", "'name':{'type':'string'}");
  declare_table(&c, "cards",
                "'id':{'type':'integer','x-serial':true},'list':{'type':'string'},'also':{'type':'array','"
                "items':{'type':'string'}},"
                "'due':{'type':'string','format':'date-time'}");
  store(&c, "lists", "{'id':'a'}");
  store(&c, "cards", "{'id':10,'list':'a','due':'2030-01-01T00:00:00.000Z'}");
  store(&c, "cards", "{'id':2,'list':'a','due':'2030-01-01T00:00:00.000Z'}");
  c.budget = 1;
  for (size_t i = 0; i < COUNT(refused); i++) {
    send_read(&c, refused[i][0]);
    assert_answer(&c, 400, refused[i][1]);
  }
  send_read(&c, "'path':'lists'," JOIN(CARDS ",'fields':'id','filter':{'due':'2030-01-01T02:00:00+02:00'}"));
  assert_answer(&c, 200, "[{'id':2},{'id':10}]");
  assert_answer(&c, 200, "'tables':['lists','cards']");
  send_read(&c, "'path':'cards/2','fields':'id,j'," JOIN(LIST));
  assert_answer(&c, 200, "{'id':2,'j':{'id':'a'}}");
  client_close(&c);
}

#define ADMIN "admin-0123456789abcdef0123456789abcdef"
#define APP "app-0123456789abcdef0123456789abcdef"
#define BEARER(token) "Authorization: Bearer " token "\r\n"
#define READ(fields) "{'reads':[{'path':" fields "}]}"

/* The answers must be the same whether the other collection is missing, or a table with other fields. */
TEST(a_limited_token_learns_nothing_of_another_collection) {
  static const char *const requests[][3] = {
      {"POST", "/v1/reads", READ("'cards/none'," JOIN(LIST ",'fields':'secert'"))},
      {"POST", "/v1/reads", READ("'cards'," JOIN("'count':'lists','by':'secert'"))},
      {"POST", "/v1/reads", READ("'cards','limit':0," HAS(LIST))},
      {"POST", "/v1/reads", READ("'cards','explain':true," JOIN(CARDS ",'filter':" ORPHANS))},
      {"POST", "/v1/transactions", CHECK(HAS(LIST ",'filter':{'secret':1}"))},
      {"GET", COLLECTIONS "cards?explain=true&join={'j':{" LIST ",'fields':'secert'}}", ""},
      {"GET", COLLECTIONS "cards?group=list&filter=" ORPHANS, ""},
  };
  struct bytes answers[2] = {{0}};
  for (size_t exists = 0; exists < 2; exists++) {
    struct client c;
    client_open(&c, LEADER, API_REDIRECT);
    declare_table(&c, "cards", "'list':{'type':'string'}");
    if (exists) {
      declare_table(&c, "lists", "'secret':{'type':'string'}");
      store(&c, "lists", "{'id':'a'}");
    }
    ask(&c, "POST", "/v1/tokens", JSON, quoted("{'name':'admin','may':'manage','token':'" ADMIN "'}"));
    ask(&c, "POST", "/v1/tokens", JSON BEARER(ADMIN),
        quoted("{'name':'app','may':'write','collections':['cards'],'token':'" APP "'}"));
    ask(&c, "PUT", "/v1/tokens/anyone", JSON BEARER(ADMIN), quoted("{'may':'nothing'}"));
    for (size_t i = 0; i < COUNT(requests); i++) {
      ask(&c, requests[i][0], quoted("%s", requests[i][1]), JSON BEARER(APP), quoted("%s", requests[i][2]));
      assert_answer(&c, 403, "");
      assert_header(&c, "Server-Timing", NULL);
      bytes_append_string(&answers[exists], c.body);
    }
    ask(&c, "GET", quoted(COLLECTIONS "cards?filter=" ORPHANS), "Accept: text/csv\r\n" BEARER(APP), NULL);
    assert_answer(&c, 403, "");
    client_close(&c);
  }
  assert_string_equal(bytes_text(&answers[0]), bytes_text(&answers[1]));
  bytes_close(&answers[0]);
  bytes_close(&answers[1]);
}

/* ---- Work and limits ---- */

/* 10 lists have 200 cards each. */
static void open_large_board(struct client *c) {
  client_open(c, LEADER, API_REDIRECT);
  for (int i = 0; i < 10; i++) store(c, "lists", quoted("{'id':%d,'n':%d}", i, i));
  for (int i = 0; i < 2000; i++) store(c, "cards", quoted("{'id':%d,'list':%d,'n':%d}", i, i / 200, i));
}

TEST(an_export_looks_each_parent_up_once) {
  struct client c;
  open_large_board(&c);
  ask_begin(&c, "GET", quoted(COLLECTIONS "cards?join={'j':{" LIST "}}"), "Accept: application/x-ndjson\r\n",
            (struct slice){0});
  while (ask_on(&c)) continue;
  assert_int_equal(c.call.usage.examined, 2000 + 10);
  ask_end(&c);
  assert_answer(&c, 200, "{'id':1999,'list':9,'n':1999,'j':{'id':9,'n':9}}");
  client_close(&c);
}

TEST(parts_read_few_documents) {
  static const struct {
    const char *read, *without_index, *with_index;
  } cases[] = {
      {"'path':'lists'," JOIN("'count':'cards','by':'list'"),
       "'method':'scan','index':null,'lookups':10,'examined':2000,",
       "'index':'list,n','lookups':10,'examined':0,'collected':false,'advice':null"},
      {"'path':'lists'," JOIN("'first':'cards','by':'list','sort':'-n'"),
       "'advice':'PUT /v1/collections/cards/indexes/list,n'", "'lookups':10,'examined':10,"},
      {"'path':'lists'," JOIN("'count':'cards','by':'list','filter':{'n':{'gt':7}}"), "'examined':2000,",
       "'lookups':10,'examined':0,"},
      {"'path':'cards','limit':1000,'sort':'n'," JOIN(
           LIST "," JOIN("'count':'cards','by':'list','filter':{'id':{'ne':1}}")),
       "'lookups':5,'examined':2000,", "'lookups':5,'examined':1000,"},
      {"'path':'lists','limit':2,'count':false," HAS(CARDS), "'collected':true",
       "'lookups':3,'examined':0,'collected':false"},
      {"'path':'cards','limit':0," HAS(LIST ",'filter':{'n':9}"),
       "'advice':'PUT /v1/collections/cards/indexes/list'",
       "'method':'ranks','index':'list,n','candidates':200"},
      {"'path':'cards','group':'id'," HAS(LIST ",'filter':{'n':9}"), "'examined':2000,", "'examined':200,"},
      {"'path':'cards','limit':20,'count':false," HAS(LIST ",'filter':{'n':10}"), "'collected':true",
       "'candidates':0"},
  };
  struct client c;
  open_large_board(&c);
  for (size_t i = 0; i < 2 * COUNT(cases); i++) {
    const size_t k = i % COUNT(cases);
    if (i == COUNT(cases)) declare_index(&c, "cards", "list,n");
    send_read(&c, quoted("%s,'explain':true", cases[k].read));
    assert_answer(&c, 200, i == k ? cases[k].without_index : cases[k].with_index);
  }
  client_close(&c);
}

/* The probe reads enough cards that collecting would pay, if another list were to follow. */
TEST(a_scan_collects_nothing_after_its_last_candidate) {
  struct client c;
  open_large_board(&c);
  declare_index(&c, "cards", "list");
  send_read(&c, "'path':'lists','explain':true,'filter':{'id':1,'$has':{" CARDS ",'filter':{'id':235}}}");
  assert_answer(&c, 200, "'lookups':1,'examined':36,'collected':false");
  client_close(&c);
}

TEST(a_collection_with_the_most_indexes_gets_no_advice) {
  struct client c;
  open_board(&c);
  for (int i = 1; i <= STORE_INDEXES_OF_ONE_MAX; i++) {
    ask(&c, "PUT", quoted(COLLECTIONS "cards/indexes/other%d", i), NULL, "");
    send_read(&c, "'path':'lists','explain':true," JOIN(CARDS));
    assert_answer(&c, 200,
                  i < STORE_INDEXES_OF_ONE_MAX ? "cards/indexes/list'" : "'collected':false,'advice':null");
  }
  client_close(&c);
}

TEST(a_scan_that_starts_again_repeats_no_match) {
  struct client c;
  open_large_board(&c);
  declare_index(&c, "cards", "list");
  for (c.budget = 1; c.budget < 1000000; c.budget *= 30) {
    send_read(&c, "'path':'cards','limit':3,'count':false,'fields':'id'," HAS(
                      "'one':'cards','by':'id','filter':{'list':0,'n':{'in':[0,1,99]}}"));
    assert_answer(&c, 200, "[{'id':0},{'id':1},{'id':99}]");
  }
  client_close(&c);
}

TEST(a_page_in_the_order_of_an_index_tests_what_the_index_leaves_open) {
  static const char *const cases[][2] = {
      {"'list':1,'$has':{'one':'lists','by':'list'}", "[{'id':399},{'id':398}]"},
      {"'n':{'lt':1000},'$has':{" LIST ",'filter':{'n':3}}", "[{'id':799},{'id':798}]"},
      {"'list':1,'id':{'ne':399},'$has':{'one':'cards','by':'n'}", "[{'id':398},{'id':397}]"},
      {"'list':0,'$has':{" CARDS "}", "[{'id':9},{'id':8}]"},
      {"'list':0,'$not':{'$has':{" CARDS ",'filter':{'n':{'gte':0}}}},'n':{'lt':11}", "[{'id':10}]"},
      {"'list':0,'$or':[{'n':50},{'$has':{" CARDS "}}]", "[{'id':50},{'id':9}]"},
  };
  struct client c;
  open_large_board(&c);
  declare_index(&c, "cards", "list,n");
  declare_index(&c, "cards", "n");
  for (c.budget = 1; c.budget < 1000000; c.budget *= 30) {
    for (size_t i = 0; i < COUNT(cases); i++) {
      send_read(&c, quoted("'path':'cards','sort':'-n','limit':2,'count':false,'fields':'id','filter':{%s}",
                           cases[i][0]));
      assert_answer(&c, 200, cases[i][1]);
    }
  }
  client_close(&c);
}

static void write_elsewhere(struct client *c) {
  store(c, "others", "{'id':1}");
}

TEST(a_search_takes_both_while_the_store_changes) {
  struct client c;
  open_large_board(&c);
  for (int i = 0; i < 400; i++) store(&c, "cards", quoted("{'id':%d,'list':%d,'text':'oar'}", i, i == 99));
  declare_index(&c, "cards", "list");
  ask(&c, "PUT", COLLECTIONS "cards/search/current", JSON, quoted("{'fields':{'text':1}}"));
  c.budget = 500;
  c.between = write_elsewhere;
  send_read(&c, "'path':'cards','match':'oar','with':'score','fields':'id,j'," HAS(
                    LIST ",'filter':{'n':1}") "," JOIN(LIST));
  assert_answer(&c, 200, "'document':{'id':99,'j':{'id':1,'n':1}}}],'count':1");
  send_read(&c, "'path':'cards','match':'oar','group':'list'," HAS(LIST ",'filter':{'n':1}"));
  assert_answer(&c, 200, "[{'group':{'list':1},'count':1}]");
  client_close(&c);
}

TEST(an_array_that_is_too_long_for_its_index_is_not_read_for_each_id) {
  struct client c;
  struct bytes ids = {0};
  open_large_board(&c);
  for (int i = 0; i < 1500; i++) bytes_printf(&ids, ",%d", i);
  store(&c, "lists", quoted("{'id':0,'ids':[%s]}", bytes_text(&ids) + 1));
  declare_index(&c, "lists", "ids");
  send_read(&c, "'path':'cards','sort':'n','offset':1498,'limit':3,'fields':'no'," JOIN(
                    "'count':'lists','by':'ids.*'"));
  assert_answer(&c, 200, "[{'j':1},{'j':1},{'j':0}]");
  send_read(&c, "'path':'cards','explain':true," JOIN("'count':'lists','by':'ids.*'"));
  assert_answer(&c, 200, "'lookups':100,'examined':11,");
  bytes_close(&ids);
  client_close(&c);
}

#define SIBLINGS(more) JOIN(LIST ",'fields':'no'," JOIN(CARDS ",'fields':'no,j'" more))

TEST(a_page_ends_before_the_document_that_exceeds_the_limit) {
  struct client c;
  open_large_board(&c);
  send_read(&c, "'path':'cards'," SIBLINGS("," SIBLINGS(""))); /* 40,401 documents for each */
  assert_answer(&c, 200, "'next':'1'");
  json_decref(body_json(&c));
  send_read(&c, "'path':'cards/1'," SIBLINGS("," SIBLINGS("," SIBLINGS(""))));
  assert_answer(&c, 400, "more than 100,000 documents");
  store(&c, "lists", quoted("{'id':0,'text':'%9000s'}", ""));
  send_read(&c, "'path':'cards'," SIBLINGS("," SIBLINGS("," JOIN(LIST))));
  assert_answer(&c, 400, "16 MiB");
  store(&c, "cards", "{'id':0}");
  send_read(&c, "'path':'cards'," SIBLINGS("," SIBLINGS("," JOIN(LIST))));
  assert_answer(&c, 200, "'next':'0'");
  client_close(&c);
}

TEST(levels_and_parts_are_limited) {
  struct client c;
  open_board(&c);
  for (int excess = 0; excess < 2; excess++) {
    struct bytes deep = {0}, wide = {0};
    for (int i = 0; i < 8 + excess; i++) bytes_append_string(&deep, ",'join':{'j':{'one':'cards','by':'id'");
    for (int i = 0; i < 8 + excess; i++) bytes_append_string(&deep, "}}");
    for (int i = 0; i < 31 + excess; i++) bytes_printf(&wide, ",'j%d':{" LIST "}", i);
    send_read(&c, quoted("'path':'cards'%s", bytes_text(&deep)));
    assert_int_equal(c.status, excess ? 400 : 200);
    send_read(&c, quoted("'path':'cards'," HAS(LIST) ",'join':{%s}", bytes_text(&wide) + 1));
    assert_int_equal(c.status, excess ? 400 : 200);
    bytes_close(&deep);
    bytes_close(&wide);
  }
  client_close(&c);
}

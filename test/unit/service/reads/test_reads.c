/* Goal: POST /v1/reads and expand show one moment of the store, an etag changes exactly when its read's
 * result does, and a token learns nothing of other collections. Method: a node with a few orders, users and
 * products. */
#include <stdio.h>

#include "api_client.h"
#include "base/protocol.h"
#include "unit.h"

#define C "/v1/collections/"
#define READS "/v1/reads"
#define APP "app-0123456789abcdef0123456789abcdef"
#define ADMIN "admin-0123456789abcdef0123456789abcdef"
#define BEARER(token) "Authorization: Bearer " token "\r\n"

enum { TEXT_BYTES = 2000 };

/* The JSON in this file has ' for ". The result lives until the next call. */
static const char *quoted(const char *text) {
  static char out[TEXT_BYTES];
  assert_true(snprintf(out, sizeof out, "%s", text) < TEXT_BYTES);
  for (char *at = out; (at = strchr(at, '\'')) != NULL;) *at = '"';
  return out;
}

/* Applies a write at once, even in the middle of a request. A NULL body deletes the document. */
static void store(struct client *c, const char *collection, const char *id, const char *body) {
  fake_replica_write(c->replica, &(struct command){.type = body != NULL ? COMMAND_PUT : COMMAND_DELETE,
                                                   .collection = slice_of(collection),
                                                   .id = slice_of(id),
                                                   .body = slice_of(body != NULL ? quoted(body) : "")});
}

/* The revisions are 17 to 22. */
static void open_shop(struct client *c, enum client_view view) {
  client_open(c, view, API_REDIRECT);
  store(c, "users", "ada", "{'id':'ada'}");
  store(c, "products", "7", "{'id':7}");
  store(c, "orders", "1", "{'id':'1','user':'ada','total':5,'lines':[{'product':7},{},{'product':'none'}]}");
  store(c, "orders", "2", "{'id':'2','user':'bob','total':9}");
  store(c, "orders", "3", "{'id':'3','total':1}");
  store(c, "secrets", "ada", "{'id':'ada','word':'hidden'}");
}

static void read_as(struct client *c, const char *headers, const char *reads) {
  char body[TEXT_BYTES + 20];
  snprintf(body, sizeof body, "{\"reads\":[%s]}", quoted(reads));
  ask(c, "POST", READS, headers, body);
}

/* Compares one field of the result of a single read. */
static void assert_result(struct client *c, const char *read, const char *field, const char *expected) {
  read_as(c, JSON, read);
  if (c->status != 200) fail_msg("%s: %s", read, c->body);
  json_t *body = body_json(c), *wanted = json_loads(quoted(expected), JSON_DECODE_ANY, NULL);
  if (!json_equal(json_object_get(json_array_get(json_object_get(body, "results"), 0), field), wanted))
    fail_msg("%s: %s is not %s in %s", read, field, expected, c->body);
  json_decref(wanted);
  json_decref(body);
}

static void assert_read_rejected(struct client *c, int status, const char *code, int read) {
  assert_problem(c, status, code);
  json_t *body = body_json(c), *number = json_object_get(body, "read");
  assert_int_equal(number != NULL ? json_integer_value(number) : -1, read);
  json_decref(body);
}

/* ---- Results ---- */

TEST(a_follower_answers_by_itself_even_on_a_full_disk) {
  struct client c;
  open_shop(&c, FOLLOWER);
  c.view.disk_full = "The disk is full.";
  read_as(&c, JSON, "{'path':'users/ada'},{'path':'/v1/collections/users/b%6Fb','fields':null}");
  assert_string_equal(c.body,
                      quoted("{'revision':22,'results':[{'status':200,'etag':'\\'17\\'','revision':17,"
                             "'document':{'id':'ada'}},{'status':404,'etag':null,'document':null}]}"));
  assert_true(c.was_read && c.read.linearizable && !c.was_proposed);
  ask(&c, "POST", READS "?consistency=stale", JSON, quoted("\xef\xbb\xbf{'reads':[{'path':'users'}]}"));
  assert_int_equal(c.status, 200);
  assert_false(c.was_read);
  client_close(&c);
}

TEST(lists_counts_and_groups) {
  static const char *const rows[][3] = {
      {"{'path':'orders','sort':'-total','limit':2,'fields':['id']}", "documents", "[{'id':'2'},{'id':'1'}]"},
      {"{'path':'orders','sort':'-total','limit':2}", "count", "3"},
      {"{'path':'orders','sort':'-total','limit':2}", "next", "'[5,\\'1\\']'"},
      {"{'path':'orders','sort':'-total','after':'[5,\\'1\\']'}", "documents", "[{'id':'3','total':1}]"},
      {"{'path':'orders','limit':1}", "next", "'1'"},
      {"{'path':'orders','limit':3}", "next", "null"},
      {"{'path':'orders','count':false}", "count", "null"},
      {"{'path':'orders','where':['total:gt=1','total:lt=9'],'limit':0}", "count", "1"},
      {"{'path':'orders','limit':0}", "documents", "[]"},
      {"{'path':'orders','limit':0}", "next", "null"},
      {"{'path':'nothing'}", "documents", "[]"},
      {"{'path':'orders','sum':'total'}", "documents", "[{'group':{},'count':3,'sum':{'total':15}}]"},
      {"{'path':'orders','group':'total','offset':1,'limit':1}", "documents",
       "[{'group':{'total':5},'count':1}]"},
      {"{'path':'orders','group':'total','offset':1,'limit':1}", "next", "2"},
      {"{'path':'orders','group':'total','offset':9}", "next", "null"},
      {"{'path':'orders','group':'total','limit':0}", "count", "3"},
      {"{'path':'orders','group':'total','limit':0}", "next", "null"},
      {"{'path':'orders','explain':true}", "etag", "null"},
      {"{'path':'orders/1','fields':'total'}", "document", "{'total':5}"},
      {"{'path':'orders/1','fields':'total','expand':'user:users'}", "expanded", "{'user':{'id':'ada'}}"},
      {"{'path':'orders/1','expand':'lines.*.product:products'}", "expanded",
       "{'lines.*.product':[{'id':7},null,null]}"},
      {"{'path':'orders/2','expand':['user:users','lines.*.product:products']}", "expanded",
       "{'user':null,'lines.*.product':[]}"},
  };
  struct client c;
  open_shop(&c, LEADER);
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
    assert_result(&c, rows[i][0], rows[i][1], rows[i][2]);
  client_close(&c);
}

TEST(expand_finds_the_parent_that_a_join_finds) {
  static const char *const rows[][2] = {{"7.0", "{'id':7}"}, {"7e0", "{'id':7}"}, {"70e-1", "{'id':7}"},
                                        {"'7'", "{'id':7}"}, {"-0", "{'id':0}"},  {"0.0e9", "{'id':0}"},
                                        {"7.5", "null"},     {"'7.0'", "null"},   {"7e999999", "null"}};
  struct client c;
  char text[TEXT_BYTES];
  open_shop(&c, LEADER);
  store(&c, "products", "0", "{'id':0}");
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    snprintf(text, sizeof text, "{'one':%s,'all':[%s]}", rows[i][0], rows[i][0]);
    store(&c, "orders", "9", text);
    snprintf(text, sizeof text, "{'one':%s,'all.*':[%s]}", rows[i][1], rows[i][1]);
    assert_result(&c, "{'path':'orders/9','fields':'id','expand':'one:products,all.*:products'}", "expanded",
                  text);
    snprintf(text, sizeof text, "{'it':%s}", rows[i][1]);
    assert_result(&c, "{'path':'orders/9','fields':'id,it','join':{'it':{'one':'products','by':'one'}}}",
                  "document", text);
  }
  client_close(&c);
}

TEST(server_timing_counts_the_documents_of_all_reads) {
  struct client c;
  open_shop(&c, LEADER);
  for (int i = 0; i < 200; i++)
    store(&c, "tasks", (char[]){(char)('a' + i / 20), (char)('a' + i % 20), 0},
          i == 0 ? "{'user':'ada'}" : "{}");
  ask(&c, "PUT", C "tasks/indexes/user", NULL, NULL);
  read_as(&c, JSON, "{'path':'orders','filter':{'total':5}},{'path':'users/ada'}");
  assert_header(&c, "Server-Timing", "examined;desc=4");
  read_as(&c, JSON, "{'path':'tasks','filter':{'user':'ada'},'count':false}");
  assert_header(&c, "Server-Timing", "examined;desc=1, index;desc=\"user\"");
  client_close(&c);
}

TEST(a_bad_read_rejects_the_request) {
  static const char *const reads[][2] = {
      {"1", "invalid_read"},
      {"{}", "invalid_read"},
      {"{'path':'orders?limit=1'}", "invalid_read"},
      {"{'path':'orders/1/2'}", "invalid_read"},
      {"{'path':'orders','filters':{}}", "invalid_read"},
      {"{'path':'orders','_sort':'total'}", "invalid_read"},
      {"{'path':'orders','filter':null}", "invalid_read"},
      {"{'path':'orders','filter':'{}'}", "invalid_read"},
      {"{'path':'orders','limit':[1]}", "invalid_read"},
      {"{'path':'orders','sort':[1]}", "invalid_read"},
      {"{'path':'orders','limit':0,'count':false}", "invalid_read"},
      {"{'path':'orders/1','limit':1}", "invalid_read"},
      {"{'path':'orders/'}", "invalid_id"},
      {"{'path':'/ada'}", "invalid_collection"},
      {"{'path':'~tokens'}", "invalid_collection"},
      {"{'path':'%7Etokens/app'}", "invalid_collection"},
      {"{'path':'orders','expand':'user:~tokens'}", "invalid_collection"},
      {"{'path':'orders','limit':50001}", "invalid_parameter"},
      {"{'path':'orders','where':'total'}", "invalid_parameter"},
      {"{'path':'orders','expand':''}", "invalid_parameter"},
      {"{'path':'orders','expand':'user'}", "invalid_parameter"},
      {"{'path':'orders','expand':':users'}", "invalid_parameter"},
      {"{'path':'orders','expand':'user:users,user:products'}", "invalid_parameter"},
      {"{'path':'orders','expand':'a.*.*.*.*.*:users'}", "invalid_parameter"},
      {"{'path':'orders','expand':'user:users','group':'user'}", "invalid_parameter"},
      {"{'path':'orders','sort':'total','after':'~0123456789abcdef1'}", "invalid_parameter"},
  };
  static const char *const bodies[] = {"[]", "{}", "{'reads':[ ]}", "{'reads':{}}",
                                       "{'reads':[{'path':'a'}],'a':1}"};
  struct client c;
  char text[TEXT_BYTES];
  open_shop(&c, LEADER);
  for (size_t i = 0; i < sizeof reads / sizeof *reads; i++) {
    snprintf(text, sizeof text, "{'path':'users'},%s", reads[i][0]);
    read_as(&c, JSON, text);
    assert_read_rejected(&c, 400, reads[i][1], 1);
  }
  for (size_t i = 0; i < sizeof bodies / sizeof *bodies; i++) {
    ask(&c, "POST", READS, JSON, quoted(bodies[i]));
    assert_read_rejected(&c, 400, "invalid_read", -1);
  }
  ask(&c, "POST", READS, JSON, "");
  assert_problem(&c, 400, "invalid_json");
  client_close(&c);
}

TEST(expand_in_a_url) {
  struct client c;
  open_shop(&c, LEADER);
  ask(&c, "GET", C "orders?limit=1&fields=id&with=revision&expand=user:users", NULL, NULL);
  assert_string_equal(c.body,
                      quoted("[{'revision':19,'document':{'id':'1'},'expanded':{'user':{'id':'ada'}}}]"));
  assert_non_null(strstr(header(&c, "Link"), "expand=user:users"));
  assert_header(&c, "ETag", NULL);

  store(&c, "orders", "4", "{'expand':'user:users'}");
  ask(&c, "GET", C "orders?_limit=5&expand=user:users", NULL, NULL);
  assert_string_equal(c.body, quoted("[{'expand':'user:users'}]"));
  ask(&c, "GET", C "orders?expand:eq=user:users", NULL, NULL);
  assert_string_equal(c.body, quoted("[{'expand':'user:users'}]"));

  static const char *const rejected[][3] = {
      {"GET", C "orders?expand=user:users", "Accept: text/csv\r\n"},
      {"GET", C "orders?expand=user:users", "Accept: application/x-ndjson\r\n"},
      {"GET", C "orders?expand=user:users&expand=a:users", NULL},
      {"GET", C "orders/1?expand=user:users", NULL},
      {"GET", "/v1/changes?collection=orders&expand=user:users", NULL},
      {"DELETE", C "orders?total:gt=0&limit=1&expand=user:users", NULL},
  };
  for (size_t i = 0; i < sizeof rejected / sizeof *rejected; i++) {
    ask(&c, rejected[i][0], rejected[i][1], rejected[i][2], NULL);
    assert_problem(&c, 400, "invalid_parameter");
  }
  client_close(&c);
}

/* ---- Etags ---- */

static json_t *etag_of(struct client *c, const char *read) {
  read_as(c, JSON, read);
  json_t *body = body_json(c);
  json_t *etag = json_incref(json_object_get(json_array_get(json_object_get(body, "results"), 0), "etag"));
  assert_true(json_is_string(etag));
  json_decref(body);
  return etag;
}

static void assert_limit_rejected(struct client *c, const char *words) {
  assert_read_rejected(c, 400, "invalid_parameter", 0);
  json_t *body = body_json(c);
  assert_non_null(strstr(json_string_value(json_object_get(body, "detail")), words));
  json_decref(body);
}

TEST(a_long_page_needs_protocol_12_and_has_its_etag_without_documents) {
  enum { DOCUMENTS = 2050 };
  struct client c;
  char text[TEXT_BYTES];
  open_shop(&c, FOLLOWER);
  for (int i = 0; i < DOCUMENTS; i++) {
    snprintf(text, sizeof text, "%d", i);
    store(&c, "many", text, i % 2 == 0 ? "{}" : "{'odd':true}");
  }
  read_as(&c, JSON, "{'path':'many','limit':50000},{'path':'many','limit':2050,'documents':false}");
  json_t *body = body_json(&c), *results = json_object_get(body, "results");
  assert_int_equal(json_array_size(json_object_get(json_array_get(results, 0), "documents")), DOCUMENTS);
  json_object_del(json_array_get(results, 0), "documents");
  assert_true(json_equal(json_array_get(results, 0), json_array_get(results, 1)));
  json_decref(body);
  read_as(&c, JSON, "{'path':'many','limit':50001}");
  assert_limit_rejected(&c, "at most 50000");
  read_as(&c, JSON, "{'path':'many','group':'odd','limit':50001}");
  body = body_json(&c);
  results = json_object_get(body, "results");
  assert_int_equal(json_array_size(json_object_get(json_array_get(results, 0), "documents")), 2);
  json_decref(body);
  read_as(&c, JSON, "{'path':'many','documents':0}");
  assert_read_rejected(&c, 400, "invalid_read", 0);
  client_close(&c);
}

TEST(an_etag_changes_with_the_result_and_with_nothing_else) {
  static const char
      page[] = "{'path':'orders','sort':'-total','limit':2,'count':false,'expand':'user:users'}",
      counted[] = "{'path':'orders','limit':1}", count[] = "{'path':'orders','limit':0}",
      sum[] = "{'path':'orders','sum':'total'}", one[] = "{'path':'orders/1','expand':'user:users'}",
      total[] = "{'path':'orders/2','fields':'total','etag':'content'}",
      ids[] =
          "{'path':'orders','sort':'-total','limit':2,'fields':'id','expand':'user:users','etag':'content'}",
      sum_content[] = "{'path':'orders','sum':'total','etag':'content'}";
  static const struct {
    const char *read, *collection, *id, *body;
    bool changes;
  } rows[] = {
      {page, "orders", "2", "{'id':'2','user':'bob','total':9}", true},
      {page, "orders", "3", NULL, true}, /* no page follows any more */
      {page, "users", "ada", "{}", true},
      {page, "users", "ada", NULL, true},
      {page, "users", "bob", "{}", true},
      {page, "users", "eve", "{}", false},
      {page, "orders", "4", "{'total':0}", false},
      {counted, "orders", "4", "{}", true},
      {counted, "orders", "3", "{}", false},
      {count, "orders", "1", "{}", false},
      {count, "orders", "1", NULL, true},
      {sum, "orders", "3", "{'total':2}", true},
      {sum, "orders", "3", "{'total':1,'note':1}", false},
      {one, "users", "ada", "{}", true},
      {one, "orders", "1", "{'user':'ada'}", true},
      {one, "orders", "2", "{}", false},
      {total, "orders", "2", "{'note':1, 'total' : 9}", false},
      {total, "orders", "2", "{'total':10}", true},
      {ids, "orders", "2", "{'id':'2','total':10}", false},
      {ids, "orders", "2", "{'id':'2','total':9,'user':'ada'}", true},
      {ids, "orders", "1", "{'id':'1','user':'ada','total':6}", true}, /* `next` has that total */
      {ids, "orders", "4", "{'total':0}", true},
      {ids, "users", "ada", "{'id':'ada'}", false},
      {ids, "users", "ada", "{}", true},
      {sum_content, "orders", "3", "{'total':2}", true},
      {sum_content, "orders", "3", "{'total':1,'note':1}", false},
  };
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    struct client c;
    open_shop(&c, LEADER);
    json_t *before = etag_of(&c, rows[i].read);
    store(&c, rows[i].collection, rows[i].id, rows[i].body);
    json_t *after = etag_of(&c, rows[i].read);
    if (json_equal(before, after) == rows[i].changes) fail_msg("row %zu: %s", i, c.body);
    json_decref(before);
    json_decref(after);
    client_close(&c);
  }
}

/* Nodes of different releases must give the same etag, so this test has one. The page is digested in several
 * pieces. */
TEST(a_content_etag_depends_on_the_text_alone) {
  struct client c;
  char id[16];
  open_shop(&c, FOLLOWER);
  for (int i = 0; i < 300; i++) {
    snprintf(id, sizeof id, "%d", i);
    store(&c, "many", id, "{'text': 'longer than thirty bytes', 'other': 1}");
  }
  for (c.budget = 0; c.budget < 2; c.budget++) {
    assert_result(&c, "{'path':'many','limit':299,'fields':'text','etag':'content'}", "etag",
                  "'\\'4ba34c5cbf7b4610beee326831b0b431\\''");
    read_as(&c, JSON,
            "{'path':'users/"
            "ada'},{'path':'many','limit':299,'fields':'text','etag':'content','documents':false}");
    assert_non_null(strstr(
        c.body,
        quoted(
            "},{'status':200,'count':300,'next':'98','etag':'\\'4ba34c5cbf7b4610beee326831b0b431\\''}]}")));
  }
  client_close(&c);
}

TEST(a_read_with_a_content_etag_has_no_revision_or_expiry) {
  static const char *const wrong[] = {"{'path':'users','etag':'content','with':'revision'}",
                                      "{'path':'users','etag':'content','with':'expires_in'}",
                                      "{'path':'users','etag':true}", "{'path':'users/ada','etag':'17'}"};
  struct client c;
  open_shop(&c, LEADER);
  ask(&c, "PUT", C "users/eve?expires_in=60", JSON, "{}");
  assert_result(&c, "{'path':'users/eve','etag':null}", "expires_in", "60");
  read_as(&c, JSON, "{'path':'users/eve','etag':'content'},{'path':'users/bob','etag':'content'}");
  assert_non_null(strstr(c.body, quoted("[{'status':200,'document':{'id':'eve'},'etag':'")));
  assert_non_null(strstr(c.body, quoted("''},{'status':404,'etag':null,'document':null}]")));
  assert_result(&c, "{'path':'users','etag':'content','explain':true,'documents':false}", "etag", "null");
  for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
    read_as(&c, JSON, wrong[i]);
    assert_read_rejected(&c, 400, "invalid_read", 0);
  }
  client_close(&c);
}

/* ---- One moment ---- */

#define EVERY_KIND                                                                                           \
  "{'path':'orders','expand':'user:users'},{'path':'users/ada'},{'path':'users/bob'},"                       \
  "{'path':'orders','where':'id:in=1,2'},{'path':'orders','sum':'total'}"

static void change_everything(struct client *c) {
  if (c->call.usage.examined == 0) return; /* the view may not be taken yet */
  store(c, "users", "ada", c->slices % 2 == 0 ? "{'new':1}" : NULL);
  store(c, "users", "bob", "{}");
  store(c, "orders", "2", "{'total':100}");
}

TEST(writes_between_the_slices_are_not_seen) {
  struct client quiet, busy;
  open_shop(&quiet, LEADER);
  open_shop(&busy, LEADER);
  busy.budget = 1;
  busy.between = change_everything;
  read_as(&quiet, JSON, EVERY_KIND);
  read_as(&busy, JSON, EVERY_KIND);
  assert_int_equal(busy.status, 200);
  assert_true(busy.slices > 20);
  assert_string_equal(busy.body, quiet.body);
  client_close(&quiet);
  client_close(&busy);
}

static size_t most_bytes;

static void note_memory(struct client *c) {
  if (api_call_bytes(&c->call) > most_bytes) most_bytes = api_call_bytes(&c->call);
}

TEST(results_count_as_memory_of_the_client) {
  enum { COPIES = 1000 };
  struct client c;
  struct bytes text = {0};
  open_shop(&c, LEADER);
  bytes_printf(&text, "{\"text\":\"%5000s\",\"ids\":[0", "");
  for (int i = 0; i < COPIES; i++) bytes_append_string(&text, ",1");
  bytes_append_string(&text, "]}");
  ask(&c, "PUT", ITEMS "/1", JSON, bytes_text(&text));
  c.budget = 5000;
  c.between = note_memory;
  for (int is_get = 0; is_get < 2; is_get++) {
    most_bytes = 0;
    if (is_get)
      ask(&c, "GET", ITEMS "?expand=ids.*:items", NULL, NULL);
    else
      read_as(&c, JSON, "{'path':'items/1','expand':'ids.*:items'}");
    assert_header(&c, "Transfer-Encoding", "chunked");
    assert_true(c.body_bytes > COPIES * text.n && most_bytes >= c.body_bytes);
    json_decref(body_json(&c));
  }
  bytes_close(&text);
  client_close(&c);
}

/* ---- Rights ---- */

static void open_closed_shop(struct client *c) {
  open_shop(c, LEADER);
  ask(c, "POST", "/v1/tokens", JSON, quoted("{'name':'admin','may':'manage','token':'" ADMIN "'}"));
  ask(c, "POST", "/v1/tokens", JSON,
      quoted("{'name':'app','may':'read','collections':['orders','users'],'token':'" APP "'}"));
  ask(c, "PUT", "/v1/tokens/anyone", JSON, quoted("{'may':'read','collections':['orders']}"));
  assert_int_equal(c->status, 200);
}

TEST(a_limited_token_learns_nothing_of_other_collections) {
  /* The responses are the same for a collection that exists and one that does not. */
  static const char *const reads[][2] = {
      {"{'path':'%s/ada'}", "{'path':'%s','limit':0}"},
      {"{'path':'%s','sum':'n'}", "{'path':'%s','explain':true}"},
      {"{'path':'orders','expand':'user:users,id:%s'}", "{'path':'orders/none','expand':'user:%s'}"},
  };
  struct client c;
  char read[200], text[TEXT_BYTES], first[TEXT_BYTES] = "";
  open_closed_shop(&c);
  for (size_t i = 0; i < 12; i++) {
    const char *pattern = reads[i / 4][i / 2 % 2], *hole = strstr(pattern, "%s");
    snprintf(read, sizeof read, "%.*s%s%s", (int)(hole - pattern), pattern, i % 2 ? "secrets" : "nothing",
             hole + 2);
    snprintf(text, sizeof text, "{'path':'orders'},%s", read);
    read_as(&c, JSON BEARER(APP), text);
    assert_read_rejected(&c, 403, "not_allowed", 1);
    if (i == 0) snprintf(first, sizeof first, "%s", c.body);
    assert_string_equal(c.body, first);
  }
  ask(&c, "GET", C "orders?expand=user:secrets", BEARER(APP), NULL);
  assert_problem(&c, 403, "not_allowed");
  assert_non_null(strstr(c.body, "needs the right to read each collection that it uses"));
  ask(&c, "GET", C "orders?expand=user:users", NULL, NULL);
  assert_problem(&c, 401, "token_needed");
  read_as(&c, JSON, "{'path':'orders','expand':'user:users'}");
  assert_read_rejected(&c, 401, "token_needed", 0);
  read_as(&c, JSON BEARER(APP), "{'path':'orders','expand':'user:users'}");
  assert_int_equal(c.status, 200);
  client_close(&c);
}

static void remove_token(struct client *c) {
  if (c->slices == 10) store(c, TOKENS_COLLECTION, "app", NULL);
}

TEST(a_request_ends_when_its_token_is_removed) {
  for (int is_get = 0; is_get < 2; is_get++) {
    struct client c;
    open_closed_shop(&c);
    c.budget = 1;
    c.between = remove_token;
    if (is_get)
      ask(&c, "GET", C "orders?expand=user:users", BEARER(APP), NULL);
    else
      read_as(&c, JSON BEARER(APP), EVERY_KIND);
    assert_problem(&c, 401, "token_needed");
    client_close(&c);
  }
}

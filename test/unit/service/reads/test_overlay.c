/* Goal: a read with an overlay gives what the plain read gives after those writes, and its checks fail
 * whenever another write changes that result. Method: random overlays and writes on a few documents. */
#include <stdio.h>

#include "base/random.h"
#include "transaction_case.h"

enum { IDS = 8, OWN_MAX = 3, DOCUMENT_BYTES = 120 };

static const char *const reads[] = {
    "'path':'items','filter':{'g':1},'limit':0",
    "'path':'items','limit':2,'offset':1",
    "'path':'items','sort':'n','limit':1,'count':false",
    "'path':'items','sort':'-n','limit':2,'offset':2,'where':'g:lt=2'",
    "'path':'items','sort':'n','limit':2,'after':'[2,\\'3\\']'",
    "'path':'items','sort':'n','fields':'id','etag':'content'",
    "'path':'items','sort':'-v.0','fields':'g','limit':3,'count':false,'etag':'content'",
    "'path':'items','filter':{'g':0},'fields':'id','expand':'to:items','etag':'content'",
    "'path':'items','sort':'-n','limit':1,'count':false,'expand':'to:items'",
    "'path':'items','where':'n:lt=4','fields':'id','guard':'delete','etag':'content'",
    "'path':'items/1','fields':'n','expand':'to:items'",
    "'path':'items','group':'g','sum':'n'",
    "'path':'items','group':'v'",
    "'path':'items','group':'n','limit':0",
    "'path':'items','group':'g','sort':'-count','limit':1",
    "'path':'items','group':'n','limit':1,'offset':1",
    "'path':'items','max':'n'",
    "'path':'items','filter':{'n':{'gt':0}},'group':'g','min':'n','sort':'min.n','limit':2",
    "'path':'items','group':'g','sum':'n','having':{'sum.n':{'gt':3}}",
    "'path':'items','group':'g','min':'n','having':{'min.n':{'gt':0},'count':{'gt':1}}",
    "'path':'items','group':'g','count_distinct':'n,v','sort':'-count_distinct.n','nulls':'last'",
    "'path':'items','sort':'n','nulls':'last','limit':3",
    "'path':'items','avg':'zero'",
    "'path':'items','group':'g','avg':'n','max':'to'",
};

/* The JSON in this file has ' for ". */
static const char *with_quotes(char *text) {
  for (char *at = text; (at = strchr(at, '\'')) != NULL;) *at = '"';
  return text;
}

static void send_read(struct client *c, const char *read, const char *overlay) {
  struct bytes body = {0};
  bytes_printf(&body, "{'reads':[{%s,'overlay':%s}]}", read, overlay);
  ask(c, "POST", "/v1/reads", JSON, with_quotes(bytes_text(&body)));
  bytes_close(&body);
}

/* Returns the result without what names its version. Appends a transaction of its checks to `checks`. */
static json_t *result_of(struct client *c, const char *read, const char *overlay, struct bytes *checks) {
  send_read(c, read, overlay);
  if (c->status != 200) fail_msg("%s with %s: %s", read, overlay, c->body);
  if (checks != NULL) {
    const char *array = strstr(c->body, "\"checks\":") + strlen("\"checks\":");
    bytes_printf(checks, "{\"operations\":%.*s}", (int)(strlen(array) - strlen("}]}")), array);
  }
  json_t *body = body_json(c), *result = json_incref(json_array_get(json_object_get(body, "results"), 0));
  json_decref(body);
  json_object_del(result, "checks");
  json_object_del(result, "etag");
  json_object_del(result, "revision");
  return result;
}

static bool checks_hold(struct client *c, struct bytes *checks) {
  ask(c, "POST", TRANSACTIONS, JSON, bytes_text(checks));
  if (c->status != 200) assert_problem(c, 409, "transaction_failed");
  return c->status == 200;
}

static void store(struct client *c, unsigned id, const char *document) {
  const bool exists = strcmp(document, "null") != 0;
  fake_replica_write(c->replica, &(struct command){.type = exists ? COMMAND_PUT : COMMAND_DELETE,
                                                   .collection = slice_of("items"),
                                                   .id = slice_of_u64(id, (char[U64_DIGITS_MAX]){0}),
                                                   .body = slice_of(exists ? document : "")});
}

static const char *draw_document(struct random *r, unsigned id, char text[DOCUMENT_BYTES]) {
  static const char *const zeros[] = {"0", "0", "0", "null", "null", "null", "null", "6"};
  const unsigned bits = (unsigned)random_next(r);
  const char *quote = id % 2 == 0 ? "" : "'";
  snprintf(text, DOCUMENT_BYTES, "{'id':%s%u%s,'g':%u,'n':%u,'to':%u,'v':[%u,1],'zero':%s}", quote, id, quote,
           bits % 3, (bits >> 4) % 8, (bits >> 8) % IDS, (bits >> 12) % 4, zeros[(bits >> 16) % 8]);
  if (random_below(r, 4) == 0) snprintf(text, DOCUMENT_BYTES, "null");
  return with_quotes(text);
}

static void run_race(struct client *c, struct random *r, const char *read) {
  char own[OWN_MAX][DOCUMENT_BYTES], other[DOCUMENT_BYTES];
  struct bytes overlay = {0}, checks = {0};
  const unsigned first = (unsigned)random_below(r, IDS), own_n = 1 + (unsigned)random_below(r, OWN_MAX);
  for (unsigned i = 0; i < own_n; i++) {
    const unsigned id = (first + 3 * i) % IDS;
    bytes_printf(&overlay, "%c{'path':'items/%u','document':%s}", i == 0 ? '[' : ',', id,
                 draw_document(r, id, own[i]));
  }
  bytes_append_string(&overlay, "]");
  json_t *before = result_of(c, read, bytes_text(&overlay), &checks);
  assert_true(checks_hold(c, &checks));

  for (uint64_t writes = 1 + random_below(r, 2); writes > 0; writes--) {
    const unsigned id = (unsigned)random_below(r, IDS);
    store(c, id, draw_document(r, id, other));
  }
  json_t *after = result_of(c, read, bytes_text(&overlay), NULL);
  if (!json_equal(before, after) && checks_hold(c, &checks))
    fail_msg("%s with %s has changed, but these hold: %s", read, bytes_text(&overlay), bytes_text(&checks));

  for (unsigned i = 0; i < own_n; i++) store(c, (first + 3 * i) % IDS, own[i]);
  json_t *committed = result_of(c, read, "null", NULL);
  if (!json_equal(after, committed))
    fail_msg("%s with %s gave %s, not %s", read, bytes_text(&overlay), json_dumps(after, 0), c->body);
  json_decref(before);
  json_decref(after);
  json_decref(committed);
  bytes_close(&overlay);
  bytes_close(&checks);
}

TEST(results_are_those_after_the_writes_and_their_checks_cover_them) {
  enum { RACES = 150 };
  struct random random = {1};
  for (size_t i = 0; i < sizeof reads / sizeof *reads; i++) {
    struct client c;
    client_open(&c, LEADER, API_REDIRECT);
    for (int race = 0; race < RACES; race++) {
      if (race == RACES / 2) ask(&c, "PUT", ITEMS "/indexes/g,n", NULL, NULL);
      if (race == RACES / 2) ask(&c, "PUT", ITEMS "/indexes/n", NULL, NULL);
      c.budget = race % 16 == 0;
      run_race(&c, &random, reads[i]);
    }
    client_close(&c);
  }
}

TEST(indexes_serve_the_read_and_its_checks) {
  static const char *const indexed[] = {"'path':'items','sort':'n','limit':2", "'path':'items','group':'g'",
                                        "'path':'items','filter':{'g':1},'limit':0",
                                        "'path':'items','filter':{'n':{'lt':4}},'max':'n'"};
  struct client c;
  char text[DOCUMENT_BYTES];
  client_open(&c, LEADER, API_REDIRECT);
  for (unsigned id = 0; id < 500; id++) {
    snprintf(text, sizeof text, "{'id':%u,'g':%u,'n':%u}", id, id % 2, id);
    store(&c, id, with_quotes(text));
  }
  ask(&c, "PUT", ITEMS "/indexes/g", NULL, NULL);
  ask(&c, "PUT", ITEMS "/indexes/n", NULL, NULL);
  for (size_t i = 0; i < sizeof indexed / sizeof *indexed; i++) {
    uint64_t examined = 0;
    send_read(&c, indexed[i], "[{'path':'items/1','document':{'g':0,'n':7}}]");
    assert_true(slice_to_u64(slice_of(header(&c, "Server-Timing") + strlen("examined;desc=")), &examined));
    assert_in_range(examined, 1, 20);
  }
  client_close(&c);
}

TEST(a_hidden_value_that_cannot_be_grouped_does_not_count) {
  static const char *const groupings[] = {"'path':'items','group':'g'", "'path':'items','sum':'n'",
                                          "'path':'items','avg':'n'", "'path':'items','group':'g','limit':1"};
  static const char overlay[] = "[{'path':'items/1','document':{'g':'a','n':1}}]";
  struct bytes bad = {0}, checks = {0};
  bytes_printf(&bad, "{\"id\":1,\"g\":\"%2000s\",\"n\":1e99}", "long");
  for (int variant = 0; variant < 4; variant++) {
    for (size_t i = 0; i < sizeof groupings / sizeof *groupings; i++) {
      struct client c;
      client_open(&c, LEADER, API_REDIRECT);
      if (variant >= 2) ask(&c, "PUT", ITEMS "/indexes/g,n", NULL, NULL);
      c.budget = variant % 2 == 1;
      store(&c, 1, bytes_text(&bad));
      store(&c, 2, "{\"id\":2,\"g\":\"a\",\"n\":2}");
      send_read(&c, groupings[i], "[{'path':'items/2','document':null}]");
      assert_problem(&c, 400, "invalid_parameter");

      checks.n = 0;
      json_t *overlaid = result_of(&c, groupings[i], overlay, &checks);
      assert_true(checks_hold(&c, &checks));
      store(&c, 3, "{\"id\":3,\"g\":\"a\",\"n\":7}");
      assert_false(checks_hold(&c, &checks));
      store(&c, 3, "null");
      store(&c, 1, "{\"id\":1,\"g\":\"a\",\"n\":1}");
      json_t *committed = result_of(&c, groupings[i], "null", NULL);
      assert_true(json_equal(overlaid, committed));
      json_decref(overlaid);
      json_decref(committed);
      client_close(&c);
    }
  }
  bytes_close(&bad);
  bytes_close(&checks);
}

TEST(mistakes_are_refused) {
  static const char *const rows[][3] = {
      {"'path':'items'", "{}", "invalid_read"},
      {"'path':'items'", "[1]", "invalid_read"},
      {"'path':'items'", "[{'path':'items/1'}]", "invalid_read"},
      {"'path':'items'", "[{'path':'items','document':{}}]", "invalid_read"},
      {"'path':'items'", "[{'path':'items/1','document':{},'checked':1}]", "invalid_read"},
      {"'path':'items'", "[{'path':'items/1','body':{}}]", "invalid_read"},
      {"'path':'items'", "[{'path':'items/1','document':{}},{'path':'items/%31','document':{}}]",
       "invalid_read"},
      {"'path':'items/1'", "[{'path':'secrets/1','document':null}]", "invalid_read"},
      {"'path':'items'", "[{'path':'items/','document':{}}]", "invalid_id"},
      {"'path':'items'", "[{'path':'items/1','document':{'id':2}}]", "id_mismatch"},
      {"'path':'items'", "[{'path':'items/1','document':[]}]", "not_an_object"},
      {"'path':'items','with':'revision'", "[]", "invalid_parameter"},
      {"'path':'items','explain':true", "[]", "invalid_parameter"},
      {"'path':'items','offset':18446744073709551615", "[]", "invalid_parameter"},
      {"'path':'items','where':'n:lt=5','guard':'delete'", "[{'path':'items/1','document':{'n':'19.90'}}]",
       "invalid_parameter"},
  };
  struct client c;
  struct bytes many = {0};
  client_open(&c, LEADER, API_REDIRECT);
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    send_read(&c, rows[i][0], rows[i][1]);
    assert_problem(&c, 400, rows[i][2]);
  }
  for (int i = 0; i <= 1000; i++)
    bytes_printf(&many, "%c{'path':'items/%d','document':{}}", i ? ',' : '[', i);
  bytes_append_string(&many, "]");
  send_read(&c, "'path':'items'", bytes_text(&many));
  assert_non_null(strstr(c.body, "at most 1,000 documents"));
  transact(&c, "{\"method\":\"check\",\"path\":\"items\",\"overlay\":[],\"if_match\":\"*\"}");
  assert_problem(&c, 400, "invalid_read");
  bytes_close(&many);
  client_close(&c);
}

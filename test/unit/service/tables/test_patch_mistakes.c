/* Goal: a patch that would do something else than it says is rejected, and the advice works. Patches that
 * mean what they do still pass, as do all under the types of the RFCs. Method: tables of patches of one
 * document, each sent alone and in a transaction, at once and in the smallest slices. The tables have ' for
 * ". */
#include <stdio.h>

#include "patch_case.h"
#include "unit.h"

#define BEFORE "{'id':'a','n':0,'tags':['old','new',{'k':[1]},''],'home':{'city':'A','geo':{}},'home.zip':1}"
#define INCREMENT(fields) "[{'op':'increment','path':'/n','value':-1," fields "}]"
#define REMOVE(path, value) "[{'op':'remove','path':'" path "','value':" value "}]"

enum { TEXT_BYTES = 1024, WAYS = 4 };

static const char *with_quotes(const char *text, char out[TEXT_BYTES]) {
  snprintf(out, TEXT_BYTES, "%s", text);
  for (char *at = out; (at = strchr(at, '\'')) != NULL;) *at = '"';
  return out;
}

/* Opens the client, and patches the document in one of the WAYS. */
static void send_patch(struct client *c, int way, const char *type, const char *patch) {
  char text[TEXT_BYTES], transaction[TEXT_BYTES];
  open_with(c, with_quotes(BEFORE, text));
  c->budget = (size_t)way % 2;
  snprintf(transaction, sizeof transaction, "{'operations':[{'method':'patch','path':'items/a','body':%s}]}",
           patch);
  if (way < 2)
    ask(c, "PATCH", A, type, with_quotes(patch, text));
  else
    ask(c, "POST", "/v1/transactions", type, with_quotes(transaction, text));
}

static void assert_rejected(int way, const char *type, const char *patch, const char *advice) {
  struct client c;
  char text[TEXT_BYTES];
  send_patch(&c, way, type, patch);
  json_t *problem = body_json(&c);
  if (c.status != 400 ||
      strstr(json_string_value(json_object_get(problem, "detail")), with_quotes(advice, text)) == NULL)
    fail_msg("%s: %d, %s", patch, c.status, c.body);
  json_decref(problem);
  assert_problem(&c, 400, "invalid_patch");
  assert_false(c.was_proposed);
  client_close(&c);
}

/* `part` is in the document afterwards. */
static void assert_accepted(int way, const char *type, const char *patch, const char *part) {
  struct client c;
  char text[TEXT_BYTES];
  send_patch(&c, way, type, patch);
  if (c.status != 200 || strstr(c.body, with_quotes(part, text)) == NULL)
    fail_msg("%s: %d, %s", patch, c.status, c.body);
  client_close(&c);
}

/* No RFC has increment, so the type makes no difference. */
TEST(misnamed_fields_of_an_increment_are_rejected) {
  static const char *const rows[][2] = {
      {INCREMENT("'minimum':0"), "'minimum'; did you mean min?"},
      {INCREMENT("'MIN':0"), "did you mean min?"},
      {INCREMENT("'mni':0"), "did you mean min?"},
      {INCREMENT("'minValue':'0'"), "did you mean min?"},
      {INCREMENT("'lower_limit':0,'max':5"), "did you mean min?"},
      {INCREMENT("'atLeast':0"), "did you mean min?"},
      {INCREMENT("'Maximum':9"), "did you mean max?"},
      {INCREMENT("'$max':9"), "did you mean max?"},
      {INCREMENT("'default':0"), "did you mean from?"},
      {"[{'form':0,'op':'increment','path':'/other','value':1}]", "did you mean from?"},
  };
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    for (int way = 0; way < WAYS; way++) assert_rejected(way, JSON, rows[i][0], rows[i][1]);
    assert_rejected(0, PATCH, rows[i][0], rows[i][1]);
  }
}

TEST(mistakes_in_plain_json_get_advice) {
  static const struct {
    const char *patch, *advice;
    const char *advised; /* is in the document after the advice, if that is a patch */
  } rows[] = {
      {REMOVE("/tags", "'new'"), "[{'op':'exclude','path':'/tags','value':'new'}]", "['old',{"},
      {REMOVE("/tags", "{'k':[1.0]}"), "[{'op':'exclude','path':'/tags','value':{'k':[1.0]}}]", "'new','']"},
      {REMOVE("/tags", "''"), "'op':'exclude'", NULL},
      {REMOVE("/tags", "'gone'"), "The given value was not found at the path.", NULL},
      {REMOVE("/tags", "['new']"), "The given value was not found at the path.", NULL},
      {REMOVE("/tags/0", "'new'"), "The given value was not found at the path.", NULL},
      {REMOVE("/home", "'city'"), "end the path with its index or name", NULL},
      {"[{'op':'add','path':'/n','value':-1,'min':0}]", "only to 'op':'increment'", NULL},
      {"{'home.city':'B'}", "{'home':{'city':'B'}}", "'home':{'city':'B','geo'"},
      {"{'home[city]':'B'}", "{'home':{'city':'B'}}", NULL},
      {"{'n':1,'home.city':null}", "{'home':{'city':null}}", "'home':{'geo'"},
      {"{'home':{'geo.lat':5}}", "{'home':{'geo':{'lat':5}}}", "'geo':{'lat':5}"},
      {"{'tags.0':'x'}", "[{'op':'replace','path':'/tags/0','value':'x'}]", "['x','new'"},
      {"{'tags[2].k':null}", "[{'op':'remove','path':'/tags/2/k'}]", "'new',{},"},
      {"{'work.city':'B'}", "{'work':{'city':'B'}}", "'work':{'city':'B'}"},
      {"{'work.city':null}", "{'work':{'city':null}}", NULL},
      {"{'n.b':2}", "{'n':{'b':2}}", NULL},
      {"[{'op':'add','path':'/work.city','value':1,'parents':true,'merge':0}]", "{'work':{'city':...}}",
       NULL},
      {"{'$addToSet':{'tags':'x'}}", "'op':'include'", NULL},
  };
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    for (int way = 0; way < WAYS; way++) assert_rejected(way, JSON, rows[i].patch, rows[i].advice);
    if (rows[i].advised != NULL) assert_accepted(0, JSON, rows[i].advice, rows[i].advised);
    assert_accepted(0, rows[i].patch[0] == '[' ? PATCH : MERGE, rows[i].patch, "'id':'a'");
  }
  assert_accepted(0, PATCH, REMOVE("/tags", "'new'"), "'n':0,'home'");
  assert_accepted(0, MERGE, "{'home.city':'B'}", "'home.city':'B'");
}

TEST(an_include_or_exclude_without_its_array_is_rejected) {
  static const char *const rows[][3] = {
      {"{'op':'include','path':'/tags','value':'x'}", "'op':'include','path':'/tags'", "'','x']"},
      {"{'path':'/tags','value':'old','op':'exclude'}", "'value':'old','op':'exclude'", "'tags':['new',"},
  };
  static const char *const operations[][2] = {
      {"'method':'patch','path':'items/a','writes':[{'method':'patch','body':", "}]"},
      {"'method':'upsert','path':'items','key':{'n':0},'create':{},'update':", ""},
  };
  const struct command unique_n = {.type = COMMAND_DECLARE_UNIQUE,
                                   .collection = slice_of("items"),
                                   .id = slice_of("n"),
                                   .unique = UNIQUE_EXACT,
                                   .work = 100};
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    char advice[128], transaction[TEXT_BYTES], text[TEXT_BYTES];
    snprintf(advice, sizeof advice, "[%s]", rows[i][0]);
    for (int way = 0; way < WAYS; way++) assert_rejected(way, JSON, rows[i][0], advice);
    assert_accepted(0, MERGE, rows[i][0], rows[i][1]);
    assert_accepted(0, JSON, advice, rows[i][2]);

    for (size_t o = 0; o < sizeof operations / sizeof *operations; o++) {
      struct client c;
      open_with(&c, with_quotes(BEFORE, text));
      fake_replica_write(c.replica, &unique_n);
      const uint64_t applied = replica_applied(c.replica);
      snprintf(transaction, sizeof transaction,
               "{'operations':[{'method':'put','path':'items/b','body':{}},{%s%s%s}]}", operations[o][0],
               rows[i][0], operations[o][1]);
      ask(&c, "POST", "/v1/transactions", JSON, with_quotes(transaction, text));
      assert_problem(&c, 400, "invalid_patch");
      assert_non_null(strstr(c.body, "must be inside an array"));
      assert_int_equal(replica_applied(c.replica), applied);
      client_close(&c);
    }
  }
}

TEST(patches_that_mean_what_they_do_pass) {
  static const char *const rows[][2] = {
      {INCREMENT("'minutes':5,'admin':1,'fromUser':'ada','maximum':null,'':1"), "'n':-1"},
      {INCREMENT("'min':-5,'minimum':-5"), "'n':-1"},
      {"[{'op':'replace','path':'/n','value':2,'minimum':0,'max':null},{'op':'increment','path':'/"
       "n','value':1}]",
       "'n':3"},
      {REMOVE("/tags", "['old','new',{'k':[1]},'']"), "'n':0,'home'"},
      {REMOVE("/tags", "null"), "'n':0,'home'"},
      {REMOVE("/tags", "{}"), "'n':0,'home'"},
      {REMOVE("/tags/1", "'new'"), "['old',{"},
      {REMOVE("/tags/1", "''"), "['old',{"},
      {REMOVE("/home", "{'city':'before'}"), "],'home.zip'"},
      {REMOVE("/n", "7"), "'id':'a','tags'"},
      {"{'home.zip':2}", "'home.zip':2"},
      {"{'home.':4,'.home':5,'work[0]':6}", "'home.':4,'.home':5,'work[0]':6"},
      {"{'home':{'example.com':1}}", "'example.com':1"},
      {"[{'op':'add','path':'/example.com','value':1}]", "'example.com':1"},
      {"[{'op':'add','path':'/home.zip','value':2,'parents':true,'merge':0}]", "'home.zip':2"},
      {"{'tags':{'2':{'k':{'0':5}}}}", "['old','new',{'k':[5]},'']"},
      {"{'fresh':{'a':{},'a.b':1,'c':null}}", "'fresh':{'a':{},'a.b':1}"},
  };
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
    for (int way = 0; way < WAYS; way++) assert_accepted(way, JSON, rows[i][0], rows[i][1]);
}

TEST(every_kind_of_patch_follows_the_rules_for_objects_and_dots) {
  static const char *const requests[][4] = {
      {"PATCH", A, "", ""},
      {"PATCH", ITEMS "?id:eq=a&limit=all", "", ""},
      {"POST", "/v1/transactions", "{'operations':[{'method':'patch','path':'items/a','body':", "}]}"},
      {"POST", "/v1/transactions",
       "{'operations':[{'method':'patch','path':'items/a','writes':[{'method':'patch','body':", "}]}]}"},
      {"POST", "/v1/transactions",
       "{'operations':[{'method':'upsert','path':'items','key':{'id':'a'},'create':{},'update':", "}]}"},
  };
  static const struct {
    const char *patch, *stored;
    int status;
  } rows[] = {
      {"{'tags':{'1':'x'}}", "['old','x',{", 200}, {"{'tags':{'4':'x'}}", BEFORE, 422},
      {"{'tags':{'k':'x'}}", BEFORE, 422},         {"{'n':{'increment':1}}", BEFORE, 422},
      {"{'work.city':'B'}", BEFORE, 400},
  };
  for (size_t r = 0; r < sizeof requests / sizeof *requests; r++)
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
      struct client c;
      char body[TEXT_BYTES], text[TEXT_BYTES];
      open_with(&c, with_quotes(BEFORE, text));
      snprintf(body, sizeof body, "%s%s%s", requests[r][2], rows[i].patch, requests[r][3]);
      ask(&c, requests[r][0], requests[r][1], JSON, with_quotes(body, text));

      /* A failed transaction has the operation's problem within its own. */
      snprintf(text, sizeof text, "\"status\":%d", rows[i].status);
      if (c.status != rows[i].status && strstr(c.body, text) == NULL) fail_msg("%s: %s", body, c.body);
      ask(&c, "GET", A, NULL, NULL);
      assert_non_null(strstr(c.body, with_quotes(rows[i].stored, text)));
      client_close(&c);
    }
  assert_accepted(0, MERGE, "{'tags':{'1':'x'},'n':{'a':1}}", "'n':{'a':1},'tags':{'1':'x'}");
}

TEST(a_dotted_name_may_be_new_if_the_schema_has_it) {
  static const char *const targets[] = {ITEMS "/schema/current", ITEMS "/schema/current?strict=true",
                                        ITEMS "/schema/current?table=true"};
  for (size_t i = 0; i < sizeof targets / sizeof *targets; i++) {
    struct client c;
    client_open(&c, LEADER, API_REDIRECT);
    ask(&c, "PUT", targets[i], JSON, "{\"properties\":{\"a.b\":{\"type\":\"number\"}}}");
    assert_int_equal(c.status, 201);
    ask(&c, "PATCH", A "?create=true", JSON, "{\"a.c\":1}");
    assert_problem(&c, 400, "invalid_patch");
    ask(&c, "PATCH", A "?create=true", JSON, "{\"a.b\":1}");
    assert_int_equal(c.status, 201);
    assert_non_null(strstr(c.body, "\"a.b\":1"));
    client_close(&c);
  }
}

TEST(an_import_may_add_a_column_with_a_dot) {
  struct client c;
  open_with(&c, "{}");
  ask(&c, "POST", ITEMS "?existing=merge", "Content-Type: application/x-ndjson\r\n",
      "{\"id\":\"a\",\"Art.-Nr.\":1}\n");
  ask(&c, "PATCH", A, JSON "Prefer: handling=lenient\r\n", "{\"Sepal.Width\":2}");
  assert_string_equal(c.body, "{\"id\":\"a\",\"Art.-Nr.\":1,\"Sepal.Width\":2}");
  client_close(&c);
}

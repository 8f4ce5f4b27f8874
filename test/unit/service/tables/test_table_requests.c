/* Goal: patches and filters follow the rules of strict schemas and tables, in slices of any size. In all
 * texts, ' stands for a double quote. */
#include <stdio.h>

#include "transaction_case.h"

#define TIME "{'type':'string','format':'date-time'}"
#define STORED "'2026-03-01T09:00:00.000Z'"
#define SENT "'2026-03-01T10:00+01:00'"
#define COUNT(array) (sizeof(array) / sizeof *(array))

/* The result is valid until the fourth later call. */
__attribute__((format(printf, 1, 2))) static const char *quoted(const char *format, ...) {
  static char texts[4][CLIENT_DOCUMENT_BYTES_MAX];
  static size_t calls;
  char *text = texts[calls++ % COUNT(texts)];
  va_list arguments;
  va_start(arguments, format);
  vsnprintf(text, sizeof texts[0], format, arguments);
  va_end(arguments);
  for (char *c = text; *c != '\0'; c++)
    if (*c == '\'') *c = '"';
  return text;
}

static void declare(struct client *c, const char *schema) {
  fake_replica_write(c->replica, &(struct command){.type = COMMAND_DECLARE_SCHEMA,
                                                   .collection = slice_of("items"),
                                                   .body = slice_of(quoted("%s", schema))});
}

/* The document is older than the schema, so it may be incomplete. */
static void open_items(struct client *c, const char *schema, const char *document) {
  client_open(c, LEADER, API_REDIRECT);
  put(c, ITEMS "/a", quoted("%s", document));
  declare(c, schema);
  c->budget = 1;
}

/* With `part` NULL, the request must have succeeded. */
static void assert_answer(const struct client *c, const char *request, const char *part) {
  if (part == NULL ? c->status != 200 : strstr(c->body, quoted("%s", part)) == NULL)
    fail_msg("%.300s gives %.900s", request, c->body);
}

/* ---- Patches ---- */

static void patches(const char *schema, const char *document, const char *patch, const char *part) {
  for (size_t budget = 0; budget <= 1; budget++) {
    struct client c;
    open_items(&c, schema, document);
    c.budget = budget;
    ask(&c, "PATCH", ITEMS "/a", JSON, quoted("%s", patch));
    assert_answer(&c, patch, part);
    client_close(&c);
  }
}

#define OP(op, path, value) "{'op':'" op "','path':'" path "','value':" value "}"
#define NESTED(op, path, value) "{'op':'" op "','path':'" path "','value':" value ",'parents':true,'merge':2}"
#define UNSET(path) NESTED("add", path, "null") ",{'op':'remove','path':'" path "','parents':true,'merge':2}"
#define PATCHED                                                                                              \
  "{'properties':{'t':" TIME ",'s':{'type':'string'},'times':{'type':'array','items':" TIME "},"             \
  "'o':{'type':['object','null'],'properties':{'n':{'type':'integer','default':10},'x':{'type':['string','"  \
  "null'],'default':'d'}}},"                                                                                 \
  "'list':{'type':'array','items':{'$ref':'#/properties/o'}},'map':{'additionalProperties':{'$ref':'#/"      \
  "properties/o'}},"                                                                                         \
  "'deep':{'properties':{'o':{'$ref':'#/properties/o','default':{'n':5}}}}}}"

TEST(the_times_of_operations_are_converted) {
  const char *schema = STRICT_MARK PATCHED;
  patches(schema, "{}", "[" OP("add", "/t", SENT) "," OP("test", "/t", STORED) "," OP("test", "/t", SENT) "]",
          "'t':" STORED);
  patches(schema, "{'times':[]}", "[" OP("add", "/times/-", SENT) "," OP("include", "/times", SENT) "]",
          "[" STORED "]");
  patches(schema, "{'times':[" STORED "]}", "[" OP("exclude", "/times", SENT) "]", "'times':[]");
  patches(schema, "{}", "[" OP("add", "/t", SENT) ",{'op':'move','from':'/t','path':'/s'}]", "'s':" SENT);
  patches(schema, "{}", "[" OP("test", "/t", "'2026-03-01T09:00:00'") "]", "invalid_field");
  patches(schema, "{}", "[" OP("test", "/t", "'2026-03-01T09:00:00.0001Z'") "]", "invalid_field");
  patches(TABLE_MARK PATCHED, "{'t':" SENT "}", "[" OP("test", "/t", "'2026-03-01T09:00:00.0001Z'") "]",
          "'t':" STORED);
}

TEST(operations_see_the_defaults) {
  const char *schema = TABLE_MARK PATCHED;
  patches(schema, "{'o':{}}", "[" OP("increment", "/o/n", "1") "]", "'n':11");
  patches(schema, "{'o':null}", "[" NESTED("increment", "/o/n", "1,'from':0") "]", "'n':11");
  patches(schema, "{}", "[" NESTED("increment", "/map/k/n", "1,'from':0") "]",
          "'map':{'k':{'n':11,'x':'d'}}");
  patches(schema, "{}", "[" OP("include", "/list", "{}") "," OP("include", "/list", "{'n':10}") "]",
          "[{'n':10,'x':'d'}]");
  patches(schema, "{'o':{'x':null}}", "[{'op':'remove','path':'/o/x'}]", "'x':'d'");
  patches(schema, "{}", "[" UNSET("/o/x") "," OP("test", "/o/n", "0") "]", "'operation':2");
}

TEST(both_forms_of_a_merge_patch_agree) {
  static const struct {
    const char *schema, *document, *merge, *operations, *expected;
  } cases[] = {
      {TABLE_MARK PATCHED, "{}", "{'o':null}", "[" UNSET("/o") "]", "'o':null"},
      {TABLE_MARK PATCHED, "{}", "{'o':{'\\u0078':null}}", "[" UNSET("/o/x") "]", "{'n':10,'x':null}"},
      {TABLE_MARK PATCHED, "{'o':{'n':1}}", "{'o':{'n':null}}", "[" UNSET("/o/n") "]", "'n':10"},
      {TABLE_MARK PATCHED, "{'map':{'k':{}}}", "{'map':{'k':null}}", "[" UNSET("/map/k") "]", "'map':{}"},
      {TABLE_MARK PATCHED, "{'list':[{}]}", "{'list':{'0':{'x':null},'$elements':null}}",
       "[" UNSET("/list/0/x") "]", "[{'n':10,'x':null}]"},
      {TABLE_MARK PATCHED, "{}", "{'deep':{'o':{'x':null}}}", "[" UNSET("/deep/o/x") "]", "{'n':5,'x':null}"},
      {TABLE_MARK PATCHED, "{}", "{'oo':null}", "[" UNSET("/oo") "]", "invalid_field"},
      {STRICT_MARK PATCHED, "{'o':{'x':'a'}}", "{'o':{'x':null}}", "[" UNSET("/o/x") "]", "'o':{}"},
      {STRICT_MARK PATCHED, "{}", "{'o':{}}", "[" NESTED("exclude", "/o/$elements", "null") "]", "'o':{}"},
  };
  for (size_t i = 0; i < COUNT(cases); i++) {
    patches(cases[i].schema, cases[i].document, cases[i].merge, cases[i].expected);
    patches(cases[i].schema, cases[i].document, cases[i].operations, cases[i].expected);
  }
}

TEST(defaults_cannot_take_a_patch_beyond_the_limits) {
  enum { LEVELS_MAX = 64 };
  struct bytes schema = {0}, path = {0}, patch = {0};
  bytes_printf(&schema, TABLE_MARK "{'additionalProperties':{'properties':{'s':{'default':'%*s'}}}}",
               CLIENT_DOCUMENT_BYTES_MAX * 2 / 3, "");
  patches(bytes_text(&schema), "{}", "{'a':{},'b':{}}", "document_too_large");
  patches(bytes_text(&schema), "{}", "[" OP("add", "/a", "{}") "," OP("add", "/b", "{}") "]",
          "document_too_large");
  for (int i = 0; i < LEVELS_MAX; i++) bytes_append_string(&path, "/a");
  bytes_printf(&patch, "[" NESTED("add", "%s", "1") "]", bytes_text(&path));
  patches(TABLE_MARK "{'properties':{'a':{'$ref':'#'},'l':{'default':[]}}}", "{}", bytes_text(&patch),
          "nested too deeply");
  bytes_close(&schema);
  bytes_close(&path);
  bytes_close(&patch);
}

/* ---- Filters ---- */

/* `query` is a filter in JSON, or the parameters of a URL. */
static void list(struct client *c, const char *query, const char *part) {
  struct bytes target = {0};
  bytes_append_string(&target, query[0] == '{' ? ITEMS "?filter=" : ITEMS "?");
  for (const char *at = quoted("%s", query); *at != '\0'; at++)
    bytes_printf(&target, strchr("\"{}[]+ \\", *at) != NULL ? "%%%02X" : "%c", *at);
  ask(c, "GET", bytes_text(&target), NULL, NULL);
  assert_answer(c, query, part);
  bytes_close(&target);
}

#define LISTED                                                                                               \
  "{'properties':{'e':{'enum':['paid','Draft','draft','Zoo']},'n':{'enum':[1,2,null]},'yes':{'const':true}," \
  "'tags':{'type':'array','items':{'$ref':'#/properties/"                                                    \
  "e'}},'open':{'anyOf':[{'const':'a'},{'type':'string'}]},"                                                 \
  "'u':{'oneOf':[{'properties':{'k':{'const':'a'}}},{'properties':{'k':{'const':'b'}}}]},'t':" TIME          \
  ",'d':{'type':'string','format':'date'}}}"

TEST(a_strict_schema_refuses_values_that_no_document_can_have) {
  static const char *const possible[] = {"e:in=paid,Draft,draft",
                                         "e:inCaseless=PAID,zoo",
                                         "e:gt=b",
                                         "e:contains=x",
                                         "n:eq=1.0",
                                         "n:isNull=true",
                                         "{'n':{'in':[1,'1']}}",
                                         "n:lt=7",
                                         "yes:ne=true",
                                         "tags:contains=paid",
                                         "{'tags':{'any':{'eq':'paid'}}}",
                                         "open:eq=b",
                                         "u.k:in=a,b",
                                         "t:prefix=2026-0",
                                         "t:prefix=2024-02-29T",
                                         "t:startsWith=2026-03-01t",
                                         "t:contains=-02-29",
                                         "t:contains=2-31",
                                         "t:endsWith=.000z",
                                         "d:endsWith=-31",
                                         "t:ne=null",
                                         "{'yes':{'ne':null}}",
                                         "{'e':{'notIn':[null,'paid']}}",
                                         "t:lte=2026-03",
                                         "d:gt=2026"};
  static const char *const impossible[] = {"e:ne=payed",
                                           "e:notIn=paid,zoo",
                                           "e:eqCaseless=payed",
                                           "e:ne='null'",
                                           "{'$not':{'e':'x'}}",
                                           "n:ne=3",
                                           "{'n':{'notIn':[3,'3']}}",
                                           "yes:eq=false",
                                           "tags:notContains=pai",
                                           "tags:containsAny=paid,x",
                                           "tags.*:eq=x",
                                           "{'tags':{'any':{'eq':'x'}}}",
                                           "{'tags':{'ne':['x']}}",
                                           "u.k:ne=c",
                                           "t:prefix=2026/03",
                                           "t:prefix=2026-3",
                                           "t:prefix=2026-02-29",
                                           "t:prefix=2026-03-01t",
                                           "t:notContains=01 09",
                                           "t:contains=T24",
                                           "t:endsWith=:00Z",
                                           "t:eqCaseless=2026",
                                           "d:contains=T",
                                           "{'e':{'notIn':[null,'payed']}}",
                                           "t:lte=2026-3"};
  for (int is_table = 0; is_table < 2; is_table++) {
    struct client c;
    open_items(&c, is_table ? TABLE_MARK LISTED : STRICT_MARK LISTED, "{}");
    for (size_t i = 0; i < COUNT(possible); i++) list(&c, possible[i], NULL);
    for (size_t i = 0; i < COUNT(impossible); i++) list(&c, impossible[i], "invalid_field");
    list(&c, "e:ne=payed", "Did you mean \\'paid\\'?");
    list(&c, "e:ne=unpaid", "and never \\'unpaid\\'.',"); /* the opposite is not suggested */
    list(&c, "n:ne=3", "It can only be 1, 2 or null, and never 3.");
    client_close(&c);
  }
}

#define FEED "/v1/changes?collection=items&wait_ms=0&"
#define FINE_TIME "t:eq=2026-03-01T09:00:00.0009Z"

/* Continues the feed from the position in the last answer. */
static void resume(struct client *c, const char *filter) {
  json_t *answer = body_json(c);
  ask(c, "GET", quoted(FEED "%s&since=%s", filter, json_string_value(json_object_get(answer, "position"))),
      NULL, NULL);
  json_decref(answer);
}

TEST(a_table_cuts_the_times_of_filters) {
  struct client c;
  open_items(&c, STRICT_MARK LISTED, "{'t':" STORED "}");
  list(&c, FINE_TIME, "[]");
  ask(&c, "GET", FEED FINE_TIME "&since=0", NULL, NULL);
  declare(&c, TABLE_MARK LISTED);
  resume(&c, FINE_TIME);
  assert_answer(&c, "the feed", STORED);
  list(&c, FINE_TIME, STORED);
  client_close(&c);
}

#define UNFINISHED                                                                                           \
  FILLING_MARK                                                                                               \
  "['/paid','/o/x','/l/*/x']\n{'properties':{'paid':{'default':false}},'additionalProperties':true}"

TEST(a_query_waits_only_for_the_fields_that_it_depends_on) {
  static const char *const refused[] = {"paid:ne=true",
                                        "paid.x:exists=true",
                                        "{'o':{'eq':{}}}",
                                        "l.0.x:eq=1",
                                        "{'l':{'any':{'x':1}}}",
                                        "{'$or':[{'n':1},{'o.x':1}]}",
                                        "sort=-paid",
                                        "group=paid",
                                        "sum=l.*.x",
                                        "expand=o.x:others",
                                        "q=a",
                                        "q=a&search=o",
                                        "match=a"};
  static const char *const answered[] = {"n:eq=1&sort=o.y", "x:eq=1",  "{'l':{'any':{'paid':1}}}",
                                         "fields=paid",     "group=n", "q=a&search=n"};
  struct client c;
  open_items(&c, UNFINISHED, "{}");
  ask(&c, "PUT", ITEMS "/indexes/paid", NULL, NULL);
  assert_in_range(c.status, 200, 202);
  ask(&c, "PUT", ITEMS "/search/current", JSON, quoted("{'fields':{'o.x':1}}"));
  for (size_t i = 0; i < COUNT(refused); i++) list(&c, refused[i], "field_being_filled");
  for (size_t i = 0; i < COUNT(answered); i++) list(&c, answered[i], NULL);
  client_close(&c);
}

TEST(every_kind_of_request_waits_for_a_filling) {
  static const char *const requests[][3] = {
      {"DELETE", ITEMS "?paid:ne=false&limit=all", ""},
      {"PATCH", ITEMS "?paid:ne=false&limit=1", "{}"},
      {"POST", "/v1/reads", "{'reads':[{'path':'items','filter':{'paid':false}}]}"},
      {"POST", TRANSACTIONS,
       "{'operations':[{'method':'check','path':'items','filter':{'paid':false},'if_none_match':'*'}]}"},
      {"GET", FEED "paid:eq=false&since=0", ""},
  };
  struct client c;
  open_items(&c, STRICT_MARK "{}", "{}");
  /* A feed that has begun continues. */
  ask(&c, "GET", FEED "paid:eq=false&since=0", NULL, NULL);
  declare(&c, UNFINISHED);
  resume(&c, "paid:eq=false");
  assert_answer(&c, "the feed", NULL);
  for (size_t i = 0; i < COUNT(requests); i++) {
    ask(&c, requests[i][0], requests[i][1], JSON,
        requests[i][2][0] != '\0' ? quoted("%s", requests[i][2]) : NULL);
    assert_answer(&c, requests[i][1], "field_being_filled");
  }
  client_close(&c);
}

static void begin_filling_after_first_deletion(struct client *c) {
  const struct store *store = replica_store(c->replica);
  if (store_get(store, slice_of("items"), slice_of("a")) != NULL || fake_replica_waiting(c->replica) > 0)
    return;
  declare(c, UNFINISHED);
  c->between = NULL;
}

TEST(a_running_change_takes_no_new_view_of_a_filling) {
  enum { DOCUMENTS = 1500, PADDING_BYTES = 14000 }; /* more than a change takes from one view */
  struct client c;
  open_items(&c, STRICT_MARK "{}", "{}");
  c.budget = 0;
  for (int i = 0; i < DOCUMENTS; i++)
    put(&c, quoted(ITEMS "/b%d", i), quoted("{'s':'%*s'}", PADDING_BYTES, ""));
  c.between = begin_filling_after_first_deletion;
  ask(&c, "DELETE", ITEMS "?paid:isNull=true&limit=all", NULL, NULL);
  assert_answer(&c, "the deletion", "change_incomplete");
  assert_answer(&c, "the deletion", "field_being_filled");
  client_close(&c);
}

TEST(a_patch_cannot_change_the_time_of_creation) {
  static const struct {
    const char *headers, *patch;
    int status;
  } rows[] = {
      {JSON, "{'n':2,'made':'2020-01-01T00:00:00Z'}", 422},
      {JSON, "[{'op':'replace','path':'/made','value':'2020-01-01T00:00:00Z'}]", 422},
      {JSON, "{'n':2,'made':" STORED "}", 200},
      {JSON, "{'n':2,'made':" SENT "}", 200},
      {JSON, "[{'op':'replace','path':'','value':{'n':2}}]", 200},
      {JSON "Prefer: handling=lenient\r\n", "{'n':2,'made':'2020-01-01T00:00:00Z'}", 200},
  };
  for (size_t i = 0; i < COUNT(rows); i++) {
    struct client c;
    client_open(&c, LEADER, API_REDIRECT);
    declare(&c, TABLE_MARK "{'properties':{'n':{'type':'integer'},"
                           "'made':{'type':'string','format':'date-time','x-timestamp':'created'}}}");
    ask(&c, "PUT", ITEMS "/a", JSON, quoted("{'n':1,'made':" STORED "}"));
    ask(&c, "PATCH", ITEMS "/a", rows[i].headers, quoted("%s", rows[i].patch));
    assert_int_equal(c.status, rows[i].status);
    ask(&c, "GET", ITEMS "/a", NULL, NULL);
    assert_string_equal(c.body, quoted("{'id':'a','n':%d,'made':" STORED "}", rows[i].status == 200 ? 2 : 1));
    client_close(&c);
  }
}

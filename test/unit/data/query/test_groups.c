/* Goal: groups have the right counts and exact totals in every format, whatever the slices; each limit holds;
 * and a wrong request is told the right form. test/cluster/data/test_groups.py compares random ones with
 * SQLite.
 */
#include <stdio.h>

#include "api_client.h"
#include "unit.h"

#define NDJSON "application/x-ndjson\r\n"

enum {
  GROUPS_MAX = 100000,
  GROUPS_OF_DOCUMENT_MAX = 10000,
  GROUP_VALUE_BYTES_MAX = 1024
}; /* docs/reference/limits.md */

/* Tests write JSON with single quotes. The result lives until the next call. */
static const char *quoted(const char *text) {
  static char result[4096];
  snprintf(result, sizeof result, "%s", text);
  for (char *at = result; (at = strchr(at, '\'')) != NULL;) *at = '"';
  return result;
}

static void open_with(struct client *c, const char *lines) {
  client_open(c, LEADER, API_REDIRECT);
  ask(c, "POST", ITEMS, "Content-Type: " NDJSON, quoted(lines));
  assert_int_equal(c->status, 200);
}

static void get(struct client *c, const char *query, const char *headers) {
  char target[1024];
  snprintf(target, sizeof target, ITEMS "?%s", query);
  ask(c, "GET", target, headers, NULL);
}

static void expect_as(struct client *c, const char *headers, const char *query, const char *body) {
  for (c->budget = 1; c->budget < 10000000; c->budget *= 3000) {
    get(c, query, headers);
    if (c->status != 200 || strcmp(c->body, quoted(body)) != 0) fail_msg("%s: %s", query, c->body);
  }
}

static void expect(struct client *c, const char *query, const char *body) {
  expect_as(c, NULL, query, body);
}

static void expect_refusal(struct client *c, const char *query, const char *words) {
  get(c, query, NULL);
  if (c->status != 400 || strstr(c->body, words) == NULL) fail_msg("%s: %.500s", query, c->body);
  assert_problem(c, 400, "invalid_parameter");
}

static const char tickets[] =
    "{'id':'a','team':'x','at':'2026-12-01T09','billed':19.99,'tags':['p','q','p'],'notes':[{'by':'u1'}]}\n"
    "{'id':'b','team':'x','at':'2026-12-01T17','billed':39.98,'tags':[],'notes':[{'by':'u2'},{'by':'u1'}]}\n"
    "{'id':'c','team':'=y','at':'2026-12-02T08','billed':null,'tags':'q','notes':{'*':{'by':'u2'}}}\n"
    "{'id':'d','team':null,'billed':[0.1,0.2],'group':'g','search':'u1'}\n"
    "{'id':'e'}\n";

TEST(groups_have_counts_and_totals) {
  struct client c;
  open_with(&c, tickets);
  expect(&c, "team:eq=x&group=team,at:10&sum=billed",
         "[{'group':{'team':'x','at':'2026-12-01'},'count':2,'sum':{'billed':59.97}}]");
  expect(&c, "group=team&avg=billed",
         "[{'group':{'team':null},'count':1,'avg':{'billed':0.15}},"
         "{'group':{'team':'=y'},'count':1,'avg':{'billed':null}},"
         "{'group':{'team':'x'},'count':2,'avg':{'billed':29.985}},"
         "{'group':{},'count':1,'avg':{'billed':null}}]");
  assert_header(&c, "X-Total-Count", "4");
  expect(&c, "max=at,billed&min=billed",
         "[{'group':{},'count':5,'min':{'billed':0.1},'max':{'at':'2026-12-02T08','billed':39.98}}]");
  expect(&c, "team:eq=z&sum=billed&min=at", "[{'group':{},'count':0,'sum':{'billed':0},'min':{'at':null}}]");
  expect_refusal(&c, "sum=team", "takes only numbers");
  expect(&c, "team:eq=z&group=team", "[]");
  expect(&c, "group=tags&sum=billed",
         "[{'group':{'tags':'p'},'count':1,'sum':{'billed':19.99}},"
         "{'group':{'tags':'q'},'count':2,'sum':{'billed':19.99}},"
         "{'group':{},'count':3,'sum':{'billed':40.28}}]");
  expect_refusal(&c, "id=b&group=notes.*.by,notes",
                 "group=notes: the document \\\"b\\\" has an object there");
  client_close(&c);
}

TEST(groups_are_sorted_paged_and_exported) {
  struct client c;
  open_with(&c, tickets);
  expect(&c, "group=team&sort=-count&limit=1", "[{'group':{'team':'x'},'count':2}]");
  assert_header(&c, "Link", "</v1/collections/items?group=team&sort=-count&limit=1&offset=1>; rel=\"next\"");
  expect(&c, "group=team&sort=-group.team&limit=5000&offset=2",
         "[{'group':{'team':null},'count':1},{'group':{},'count':1}]");
  assert_header(&c, "Link", NULL);
  expect(&c, "group=team&offset=9", "[]");
  expect_as(&c, "Accept: " NDJSON, "group=team&sum=billed&sort=-sum.billed&limit=2",
            "{'group':{'team':'x'},'count':2,'sum':{'billed':59.97}}\n"
            "{'group':{'team':null},'count':1,'sum':{'billed':0.3}}\n");
  get(&c, "group=team&avg=billed&limit=2", "Accept: text/csv\r\n");
  assert_string_equal(c.body, "\xEF\xBB\xBF\"team\",\"count\",\"avg.billed\"\r\n,1,0.15\r\n\"'=y\",1,\r\n");
  get(&c, "team:eq=%3Dy&group=at&explain=true", NULL);
  assert_non_null(strstr(c.body, quoted("'examined':5,'returned':1,'advice':'PUT " ITEMS "/indexes/team'")));
  client_close(&c);
}

TEST(buckets_reach_from_their_edge_to_before_the_next) {
  struct client c;
  open_with(&c, tickets);
  expect(&c, "group=billed&buckets=0.0,1,19.990,39.98",
         "[{'group':{'billed':0},'count':1},{'group':{'billed':19.99},'count':1},{'group':{},'count':3}]");
  expect(&c, "id=d&group=billed&buckets=[0.2,1]", "[{'group':{'billed':0.2},'count':1}]");
  expect(&c, "group=at,team&buckets=%222026%22,2026-12-01T12,2026-12-03&sum=billed&limit=3",
         "[{'group':{'at':'2026','team':'x'},'count':1,'sum':{'billed':19.99}},"
         "{'group':{'at':'2026-12-01T12','team':'=y'},'count':1,'sum':{'billed':0}},"
         "{'group':{'at':'2026-12-01T12','team':'x'},'count':1,'sum':{'billed':39.98}}]");
  static const struct {
    int edges, digits, status;
  } sizes[] = {{4000, 4, 200}, {4001, 4, 400}, {2, 98, 200}, {2, 99, 400}};
  for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
    struct bytes body = {0};
    bytes_append_string(&body, quoted("{'reads':[{'path':'items','group':'at','buckets':["));
    for (int n = 1; n <= sizes[i].edges; n++)
      bytes_printf(&body, "\"%0*d\"%s", sizes[i].digits, n, n < sizes[i].edges ? "," : "]}]}");
    ask(&c, "POST", "/v1/reads", JSON, bytes_text(&body));
    assert_int_equal(c.status, sizes[i].status);
    bytes_close(&body);
  }
  client_close(&c);
}

TEST(times_with_zones_count_by_their_instants) {
  static const char times[] = "{'id':1,'k':1,'at':'2026-03-01T00:30:00+01:00'}\n"
                              "{'id':2,'k':1,'at':'2026-02-28T23:45:00Z'}\n"
                              "{'id':3,'k':1,'at':'2026-02-28 19:15:00.5-05'}\n"
                              "{'id':4,'k':1,'at':'2026-03-01T05:20\\u002B05:30'}\n"
                              "{'id':5,'k':2,'at':'2026-03-01T00:00:00Z'}\n"
                              "{'id':6,'k':2,'at':'2026-03-01T00:00:00.25Z'}\n"
                              "{'id':7,'k':2,'at':'2026-03-01T00:00:00.2Z'}\n"
                              "{'id':8,'k':2,'at':'2026-03-01T00:00:00+00:00'}\n";
  static const char *const indexes[] = {NULL, ITEMS "/indexes/at", ITEMS "/indexes/k,at"};
  struct client c;
  open_with(&c, times);
  for (size_t i = 0; i < sizeof indexes / sizeof *indexes; i++) {
    if (indexes[i] != NULL) ask(&c, "PUT", indexes[i], NULL, NULL);
    expect(&c, "min=at&max=at",
           "[{'group':{},'count':8,'min':{'at':'2026-03-01T00:30:00+01:00'},"
           "'max':{'at':'2026-02-28 19:15:00.5-05'}}]");
    expect(&c, "k:eq=2&max=at", "[{'group':{},'count':4,'max':{'at':'2026-03-01T00:00:00.25Z'}}]");
    expect(&c, "group=at&buckets=2026-02-28,2026-03-01,2026-03-02",
           "[{'group':{'at':'2026-02-28'},'count':3},{'group':{'at':'2026-03-01'},'count':5}]");
    /* These edges ascend by their instants, but not by their bytes. */
    expect(&c, "group=at&buckets=2026-03-01T08:45%2B09:00,2026-03-01T00:00:00.000Z,2026-02-28T19:10-05:00",
           "[{'group':{'at':'2026-03-01T08:45+09:00'},'count':2},"
           "{'group':{'at':'2026-03-01T00:00:00.000Z'},'count':4},{'group':{},'count':2}]");
    expect(&c, "k:eq=2&group=at&buckets=2026-03,2026-03-01T00:00:00.250Z,2027-01",
           "[{'group':{'at':'2026-03'},'count':3},{'group':{'at':'2026-03-01T00:00:00.250Z'},'count':1}]");
  }
  expect_refusal(&c, "group=at&buckets=2026-03-01T00:00Z,2026-03-01T01:00%2B01:00", "is not greater");
  client_close(&c);
}

TEST(groups_sort_by_the_instants_of_their_extremes_and_buckets) {
  static const char times[] = "{'id':1,'k':'a','at':'2026-01-01T10:00:00Z'}\n"
                              "{'id':2,'k':'b','at':'2026-01-01T10:00:00.7Z'}\n"
                              "{'id':3,'k':'c','at':'2026-01-01T08:00:00-05:00'}\n"
                              "{'id':4,'k':'d','at':'2026-01-01T14:00:00+01:00'}\n";
  static const char *const indexes[] = {NULL, ITEMS "/indexes/at", ITEMS "/indexes/k,at"};
  struct client c;
  open_with(&c, times);
  for (size_t i = 0; i < sizeof indexes / sizeof *indexes; i++) {
    if (indexes[i] != NULL) ask(&c, "PUT", indexes[i], NULL, NULL);
    expect(&c, "group=k&min=at&sort=min.at&limit=2",
           "[{'group':{'k':'a'},'count':1,'min':{'at':'2026-01-01T10:00:00Z'}},"
           "{'group':{'k':'b'},'count':1,'min':{'at':'2026-01-01T10:00:00.7Z'}}]");
    /* c and d have one instant, so the next key decides. */
    expect(&c, "group=k&max=at&sort=-max.at&limit=1",
           "[{'group':{'k':'c'},'count':1,'max':{'at':'2026-01-01T08:00:00-05:00'}}]");
    expect(&c, "group=k&max=at&sort=-max.at,-k&limit=1",
           "[{'group':{'k':'d'},'count':1,'max':{'at':'2026-01-01T14:00:00+01:00'}}]");
    expect(&c, "group=k&max=at&sort=-max.at&collation=caseless&limit=1",
           "[{'group':{'k':'c'},'count':1,'max':{'at':'2026-01-01T08:00:00-05:00'}}]");
    expect(&c, "group=at&buckets=2026-01-01T10:00:00Z,2026-01-01T10:00:00.5Z,2027-01&limit=1",
           "[{'group':{'at':'2026-01-01T10:00:00Z'},'count':1}]");
    expect(&c, "group=at&buckets=2026-01-01T10:00:00Z,2026-01-01T06:00:00-05:00,2027-01&sort=-at&limit=1",
           "[{'group':{'at':'2026-01-01T06:00:00-05:00'},'count':2}]");
  }
  client_close(&c);
}

TEST(spellings_do_not_matter) {
  struct client c;
  open_with(&c, "{'id':1,'n':10.0,'s':'\xc3\xa9t\xc3\xa9'}\n{'id':2,'n':1e1,'s':'\\u00e9tage'}\n"
                "{'id':3,'n':10,'s':'\\ud83d\\ude00\\n!'}\n{'id':4,'n':-0}\n{'id':5,'n':0e999999}\n");
  expect(&c, "group=n&max=n",
         "[{'group':{'n':0},'count':2,'max':{'n':-0}},{'group':{'n':10},'count':3,'max':{'n':10}}]");
  expect(&c, "s:exists=true&group=s:2",
         "[{'group':{'s':'\xc3\xa9t'},'count':2},{'group':{'s':'\xf0\x9f\x98\x80\\u000a'},'count':1}]");
  client_close(&c);
}

/* Stores a document whose field "a" has the numbers from `first` on, and whose field "b" is given. */
static void put_numbers(struct client *c, size_t first, size_t n, const char *b) {
  struct bytes target = {0}, body = {0};
  bytes_printf(&target, ITEMS "/d%zu", first);
  bytes_printf(&body, "{\"b\":%s,\"a\":[", b);
  for (size_t i = 0; i < n; i++) bytes_printf(&body, "%zu%s", first + i, i + 1 < n ? "," : "]}");
  ask(c, "PUT", bytes_text(&target), JSON, bytes_text(&body));
  assert_int_equal(c->status / 100, 2);
  bytes_close(&target);
  bytes_close(&body);
}

TEST(different_objects_or_inner_arrays_are_never_one_group) {
  struct client c;
  open_with(&c, "{'id':'x','place':{'city':'Rye'},'grid':[[1],[2]],'none':{ }}\n"
                "{'id':'y','place':{'city':'Oban'},'grid':[[1]],'none':{}}\n");
  expect_refusal(&c, "group=place", "has an object there");
  expect_refusal(&c, "group=grid", "has an array within an array");
  expect(&c, "group=place.city",
         "[{'group':{'place.city':'Oban'},'count':1},{'group':{'place.city':'Rye'},'count':1}]");
  expect(&c, "group=grid.*", "[{'group':{'grid.*':1},'count':2},{'group':{'grid.*':2},'count':1}]");
  expect(&c, "group=none", "[{'group':{'none':{}},'count':2}]");

  ask(&c, "PUT", ITEMS "/indexes/place", NULL, NULL);
  ask(&c, "PUT", ITEMS "/indexes/grid", NULL, NULL);
  expect_refusal(&c, "group=place", "has an object there");
  expect_refusal(&c, "group=grid", "has an array within an array");
  client_close(&c);
}

TEST(limits_hold) {
  struct client c;
  struct bytes text = {0};
  open_with(&c, "{'id':'x','big':1e45,'small':1e-46,'huge':1e999999,'vast':-1e-99999999999999999999999}\n");
  expect_refusal(&c, "sum=big", "sum=big: the document \\\"x\\\" has a number with more than 45 digits");
  expect(&c, "sum=vast&avg=small", "[{'group':{},'count':1,'sum':{'vast':0},'avg':{'small':0}}]");
  expect_refusal(&c, "group=vast", "a huge exponent");
  expect(&c, "max=huge", "[{'group':{},'count':1,'max':{'huge':1e999999}}]");

  bytes_printf(&text, "\"%0*d\"", GROUP_VALUE_BYTES_MAX, 0);
  for (size_t first = 0; first < GROUPS_MAX; first += 5000) put_numbers(&c, first, 5000, bytes_text(&text));
  get(&c, "a:exists=true&group=a&sort=-a&limit=1", NULL);
  assert_string_equal(c.body, quoted("[{'group':{'a':99999},'count':1}]"));
  assert_header(&c, "X-Total-Count", "100000");
  expect_refusal(&c, "group=a", "more than 100,000 groups");
  get(&c, "group=a&offset=100000&limit=5", NULL);
  assert_string_equal(c.body, quoted("[{'group':{},'count':1}]"));
  expect_refusal(&c, "a:exists=true&group=a,b&max=b&limit=1", "64 MiB. Declare an index");
  expect_refusal(&c, "a:exists=true&group=a,b&max=b", "64 MiB");

  text.n = 0;
  bytes_printf(&text, "[\"%0*d\",1]", GROUP_VALUE_BYTES_MAX + 1, 0);
  put_numbers(&c, 0, GROUPS_OF_DOCUMENT_MAX / 2, bytes_text(&text));
  expect_refusal(&c, "id=d0&group=b", "add :100");
  expect_refusal(&c, "id=d0&min=b", "more than 1024 bytes");
  get(&c, "id=d0&group=a,b:256&limit=1", NULL);
  assert_header(&c, "X-Total-Count", "10000");
  put_numbers(&c, 0, GROUPS_OF_DOCUMENT_MAX / 2 + 1, "[1,2]");
  expect_refusal(&c, "id=d0&group=a,b", "more than 10,000 elements");
  bytes_close(&text);
  client_close(&c);
}

TEST(extreme_numbers_keep_their_own_groups) {
  struct client c;
  open_with(&c, "{'p':1.25e-60}\n{'p':12.50e-61}\n{'p':125e-62}\n{'p':-2e-60}\n{'p':0}\n{'p':10e299}\n");
  expect(&c, "group=p",
         "[{'group':{'p':-2e-60},'count':1},{'group':{'p':0},'count':1},{'group':{'p':1.25e-60},'count':3},"
         "{'group':{'p':1e300},'count':1}]");
  client_close(&c);
}

TEST(escapes_count_as_their_characters) {
  struct client c;
  struct bytes text = {0};
  client_open(&c, LEADER, API_REDIRECT);
  for (size_t more = 0; more < 2; more++) {
    text.n = 0;
    bytes_append_string(&text, "\"");
    for (size_t i = 0; i < GROUP_VALUE_BYTES_MAX / 2; i++) bytes_append_string(&text, "\\u044f");
    bytes_append_string(&text, more ? "x\"" : "\"");
    put_numbers(&c, 0, 1, bytes_text(&text));
    get(&c, "max=b", NULL);
    assert_non_null(strstr(c.body, more ? "more than 1024 bytes" : bytes_text(&text)));
  }
  bytes_close(&text);
  client_close(&c);
}

TEST(a_list_that_can_never_fit_is_not_told_to_retry) {
  static const char *const rows[][2] = {{"group=a&sum=a&avg=a&max=a&limit=1", NULL},
                                        {"sort=a&offset=99000&limit=1", NULL},
                                        {"sort=a&fields=a", "Accept: text/csv\r\n"}};
  struct measures measures = {0};
  struct client c;
  struct bytes lines = {0};
  client_open(&c, LEADER, API_REDIRECT);
  for (int i = 0; i < GROUPS_MAX; i++) bytes_printf(&lines, "{\"id\":%d,\"a\":%d}\n", i, i);
  ask(&c, "POST", ITEMS, "Prefer: return=minimal\r\nContent-Type: " NDJSON, bytes_text(&lines));
  c.view.measures = &measures;
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    measures.memory_max_bytes = 64 << 20;
    get(&c, rows[i][0], rows[i][1]);
    assert_problem(&c, 400, "invalid_parameter");
    assert_non_null(strstr(c.body, "more than the 8 MiB"));
    measures.memory_max_bytes = 512 << 20;
    get(&c, rows[i][0], rows[i][1]);
    assert_int_equal(c.status, 200);
  }
  /* Groups in the order of an index need no table. */
  ask(&c, "PUT", ITEMS "/indexes/a", NULL, NULL);
  measures.memory_max_bytes = 64 << 20;
  get(&c, "group=a&sum=a&sort=-sum.a&limit=1", NULL);
  assert_string_equal(c.body, quoted("[{'group':{'a':99999},'count':1,'sum':{'a':99999}}]"));
  assert_header(&c, "X-Total-Count", "100000");
  /* The work of checks stays bounded, although these groups read no document. */
  ask(&c, "POST", ITEMS, JSON, "{}");
  ask(&c, "POST", "/v1/transactions", JSON,
      quoted("{'operations':[{'method':'check','path':'items','group':'a','limit':1,"
             "'if_match':'00000000000000000000000000000000'},{'method':'delete','path':'items/1'}]}"));
  assert_problem(&c, 422, "check_too_costly");
  bytes_close(&lines);
  client_close(&c);
}

TEST(wrong_requests_are_told_the_right_form) {
  static const char *const rows[][2] = {
      {"groupBy=team", "group=FIELD"},
      {"$group[_id]=team", "group=FIELD"},
      {"count=team", "group=FIELD"},
      {"average=billed", "avg=FIELD"},
      {"$or[0][team]=x", ":eq:or="},
      {"team:or=x", ":eq:or="},
      {"team:nin=x", "Did you mean notIn?"},
      {"team:$nin:or=x", "Did you mean notIn?"},
      {"team[$nin]=x", "team:notIn=x"},
      {"search=printer", "q=printer"},
      {"with=ttl", "expires_in"},
      {"group", "empty field name"},
      {"group=at:month", "created:7"},
      {"group=at:0", "from 1 to 256"},
      {"group=at:7,at:10", "twice"},
      {"sum=a&sum=b", "twice"},
      {"buckets=1,2", "first field of group"},
      {"group=at:7&buckets=a,b", "first field of group"},
      {"group=a&buckets", "2 to 4,000 edges"},
      {"group=a&buckets=10", "2 to 4,000 edges"},
      {"group=a&buckets=1,,2", "without empty items"},
      {"group=a&buckets=a,%FF", "must be a list"},
      {"group=a&buckets=[1,2", "JSON array"},
      {"group=a&buckets=1,1.0", "ascending"},
      {"group=a&buckets=2026,2026-02", "only numbers"},
      {"group=a&buckets=null,1", "neither"},
      {"group=a&buckets=1,1e99999", "huge exponent"},
      {"group=a&buckets=1,2&buckets=3,4", "twice"},
      {"group=a&bins=1,2", "buckets=0,10,100"},
      {"group=%FF", "UTF-8"},
      {"group=a,b,c,d,e", "up to 4 fields"},
      {"group=lines.*.sku&sum=lines.*.price", "do not stay together"},
      {"group=team&sum=billed&sort=billed", "team, count, sum.billed."},
      {"group=team&fields=id", "returns no documents"},
      {"select=team,count()", "group=FIELD"},
      {"group=$team", "names of fields"},
      {"group=team,%20at", "names of fields"},
      {"group=year(at)", "names of fields"},
      {"group=lines[].sku", "names of fields"},
      {"sum=price*count", "names of fields"},
      {"sum=*", "names of fields"},
      {"q=a&search=*", "names of fields"},
      {"min=5&max=9", "price:gte=5"},
      {"group=team&count:gt=1", "not groups"},
      {"group=team&sum=billed&where=sum.billed:gt=1", "write having="},
      {"team:notIn=(a,b)", "without brackets"},
      {"team:notIn=a,%20b", "without brackets"},
      {"team:notIn='a','b'", "without brackets"},
      {"tags:containsAny=[%22a%22,%22b%22]", "without brackets"},
  };
  struct client c;
  open_with(&c, tickets);
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) expect_refusal(&c, rows[i][0], rows[i][1]);
  /* The remedies that these messages name. */
  get(&c, "group=%22$team%22,Price%20(EUR),lines.*&max=%229%22&/count:gt=1&team:notIn=%22(a%22&team:in=(a",
      NULL);
  assert_int_equal(c.status, 200);
  ask(&c, "GET", "/v1/changes?group=team", NULL, NULL);
  assert_problem(&c, 400, "invalid_parameter");
  client_close(&c);
}

TEST(filters_reach_into_arrays_and_fields) {
  struct client c;
  open_with(&c, tickets);
  expect(&c, "fields=id&notes.*.by:eq=u2", "[{'id':'b'},{'id':'c'}]");
  expect(&c, "fields=id&notes.*.by:ne=u1", "[{'id':'c'},{'id':'d'},{'id':'e'}]");
  expect(&c, "fields=id&group:eq:or=g&where=tags:containsAny:or=z,p", "[{'id':'a'},{'id':'d'}]");
  expect(&c, "fields=id&team:notIn=x,null&tags:notContains=Q", "[]");
  expect(&c, "fields=id&team:notIn=x&tags:notContains=Q", "[{'id':'d'},{'id':'e'}]");
  expect(&c, "fields=id&at:prefix=2026-12-01T&billed:prefix=F", "[]");
  expect(&c, "fields=id&q=U1&search=team,notes.*.by", "[{'id':'a'},{'id':'b'}]");
  /* Beside json-server's parameters, these names are still fields. */
  expect(&c, "fields=id&group=g&group=h&search=u1&_limit=5", "[{'id':'d'}]");
  expect(&c, "fields=id&sum=1&_sort=id", "[]");
  expect(&c, "fields=id&buckets=1&_sort=id", "[]");
  client_close(&c);
}

TEST(advice_leads_to_an_index_for_each_alternative) {
  static const char *const plans[] = {"indexes/team\"", "indexes/tags\"", "\"examined\":2,\"returned\":1"};
  struct client c;
  open_with(&c, "{'id':1,'team':'x','tags':['p']}\n");
  for (size_t first = 0; first < 50; first++) put_numbers(&c, first, 1, "0");
  for (size_t i = 0; i < 3; i++) {
    get(&c, "team:prefix:or=x&tags:containsAny:or=p,q&count=false&explain=true", NULL);
    if (strstr(c.body, plans[i]) == NULL) fail_msg("%s", c.body);
    ask(&c, "PUT", i == 0 ? ITEMS "/indexes/team" : ITEMS "/indexes/tags", NULL, NULL);
  }
  expect(&c, "team:eq=x&group=tags", "[{'group':{'tags':'p'},'count':1}]");
  assert_header(&c, "Server-Timing", "examined;desc=1, index;desc=\"team\"");
  client_close(&c);
}

TEST(advice_leads_to_groups_from_an_index) {
  static const struct {
    const char *query, *index;
    int examined;
  } rows[] = {
      {"group=team&sort=-count&limit=2", "team", 0},
      {"min=n&max=n&n:gt=3", "n", 2},
      {"group=n&buckets=0,50,500&n:lt=290&open:eq=1", "open,n", 0},
      {"group=team&max=n&open:in=0,1", "open,team,n", 6},
      {"group=team&n:gt=3", "team,n", 0},
      {"group=team&sum=n", NULL, 0},
      {"group=team&max=n&n:gt=3", NULL, 0},
      {"group=tags", "tags", 0},
  };
  struct client c;
  struct bytes lines = {0};
  char query[128], text[128];
  client_open(&c, LEADER, API_REDIRECT);
  for (int n = 0; n < 300; n++)
    bytes_printf(&lines, "{\"n\":%d,\"team\":%d,\"open\":%d,\"tags\":[1]}\n", n, n % 3, n % 2);
  ask(&c, "POST", ITEMS, "Content-Type: " NDJSON, bytes_text(&lines));
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    snprintf(query, sizeof query, "%s&explain=true", rows[i].query);
    get(&c, query, NULL);
    if (rows[i].index != NULL) {
      char path[64];
      snprintf(path, sizeof path, ITEMS "/indexes/%s", rows[i].index);
      snprintf(text, sizeof text, "\"PUT %s\"", path);
      if (strstr(c.body, text) == NULL) fail_msg("%s: %s", query, c.body);
      ask(&c, "PUT", path, NULL, NULL);
      get(&c, query, NULL);
      snprintf(text, sizeof text, "\"examined\":%d,", rows[i].examined);
      if (strstr(c.body, text) == NULL) fail_msg("%s: %s", query, c.body);
      assert_non_null(strstr(c.body, "\"advice\":null"));
      ask(&c, "DELETE", path, NULL, NULL);
    } else {
      assert_non_null(strstr(c.body, "\"advice\":null"));
    }
  }
  bytes_close(&lines);
  client_close(&c);
}

/* Such a walk reads each document, and only saves memory. Sixteen totals make the groups large. */
TEST(a_limit_takes_the_order_of_an_index_only_for_very_many_groups) {
  static const char *const rows[][2] = {{"team", "\"method\":\"scan\""}, {"n", "\"method\":\"groups\""}};
  struct client c;
  struct bytes lines = {0};
  char text[128];
  client_open(&c, LEADER, API_REDIRECT);
  for (int n = 0; n < 15000; n++) bytes_printf(&lines, "{\"n\":%d,\"team\":%d,\"a\":1}\n", n, n % 200);
  ask(&c, "POST", ITEMS, "Content-Type: " NDJSON, bytes_text(&lines));
  for (size_t i = 0; i < 2; i++) {
    snprintf(text, sizeof text, ITEMS "/indexes/%s", rows[i][0]);
    ask(&c, "PUT", text, NULL, NULL);
    snprintf(text, sizeof text, "group=%s&sum=a,b,c,d,e,f,g,h&avg=a,b,c,d,e,f,g,h&limit=5&explain=true",
             rows[i][0]);
    get(&c, text, NULL);
    if (strstr(c.body, rows[i][1]) == NULL) fail_msg("%s: %s", text, c.body);
  }
  bytes_close(&lines);
  client_close(&c);
}

TEST(lists_show_the_time_to_live) {
  struct client c;
  open_with(&c, "{'id':'a'}\n");
  ask(&c, "PUT", ITEMS "/b?expires_in=30", JSON, "{\"id\":\"b\"}");
  expect(&c, "with=expires_in",
         "[{'expires_in':null,'document':{'id':'a'}},{'expires_in':30,'document':{'id':'b'}}]");
  expect_as(&c, "Accept: " NDJSON, "with=expires_in,revision&id=b",
            "{'revision':18,'expires_in':30,'document':{'id':'b'}}\n");
  get(&c, "with=expires_in", "Accept: text/csv\r\n");
  assert_problem(&c, 400, "invalid_parameter");
  client_close(&c);
}

/* Goal: a follower keeps from a leader of the last release exactly those writes that would mean something
 * else there. It passes on all others, and everything once the leader or the cluster is upgraded. Method:
 * each request goes to a forwarding and to a redirecting follower, with each of these versions. The texts
 * have ' for ". */
#include <stdarg.h>
#include <stdio.h>

#include "http/response.h"
#include "transaction_case.h"
#include "unit.h"

#define BULK ITEMS "?limit=all&filter="
#define MERGE "Content-Type: application/merge-patch+json\r\n"
#define LONE_INCLUDE "{'op':'include','path':'/tags','value':1}"
#define LONE_EXCLUDE "{'path':'/tags','value':1,'op':'exclude'}"
#define COUNT(array) (sizeof(array) / sizeof *(array))

enum { TEXT_BYTES = 1024 };

enum treatment {
  PASSED_ON,
  TOO_OLD,       /* 409, since only a newer leader can do it */
  INVALID_PATCH, /* 400, as from a newer leader */
};

/* The result lives until the next call. */
__attribute__((format(printf, 1, 2))) static const char *quoted(const char *format, ...) {
  static char text[TEXT_BYTES];
  va_list arguments;
  va_start(arguments, format);
  assert_in_range(vsnprintf(text, sizeof text, format, arguments), 0, sizeof text - 1);
  va_end(arguments);
  for (char *at = text; (at = strchr(at, '\'')) != NULL;) *at = '"';
  return text;
}

static void assert_treated(struct client *c, enum treatment wanted) {
  if (wanted == TOO_OLD) {
    assert_problem(c, 409, "cluster_too_old");
    assert_non_null(strstr(c->body, "Nothing was changed: the node b runs Coracle " OLDEST_PEER_RELEASE));
    assert_non_null(strstr(c->body, "Upgrade that node"));
  } else if (wanted == INVALID_PATCH) {
    assert_problem(c, 400, "invalid_patch");
    assert_non_null(strstr(c->body, "must be inside an array"));
  }
}

/* `wanted` applies under a leader of the last release. */
static void expect(enum treatment wanted, const char *method, const char *target, const char *headers,
                   const char *body) {
  static const struct {
    uint64_t leader, cluster;
    bool is_older;
  } versions[] = {
      {PROTOCOL_OLDEST_PEER, PROTOCOL_OLDEST_PEER, true},
      {PROTOCOL_OLDEST_PEER, PROTOCOL_OLDEST_PEER - 1, true},
      {PROTOCOL_VERSION, PROTOCOL_OLDEST_PEER, false},
      {PROTOCOL_OLDEST_PEER, PROTOCOL_VERSION, false}, /* the leader's level is from before its upgrade */
  };
  for (size_t i = 0; i < COUNT(versions); i++)
    for (int redirects = 0; redirects <= 1; redirects++) {
      struct client c;
      client_open(&c, FOLLOWER, redirects ? API_REDIRECT : API_FORWARD_WRITES);
      c.members[1].level = versions[i].leader;
      c.view.protocol = versions[i].cluster;
      ask(&c, method, target, headers, body);

      const enum treatment treatment = versions[i].is_older ? wanted : PASSED_ON;
      const bool is_passed_on = redirects ? c.status == 307 : c.action == API_FORWARD;
      if (is_passed_on != (treatment == PASSED_ON))
        fail_msg("%s %s %s, with the versions of row %zu: %s", method, target, body != NULL ? body : "", i,
                 is_passed_on ? "it is passed on" : c.body);
      assert_treated(&c, treatment);
      client_close(&c);
    }
}

static void expect_of_operation(enum treatment wanted, const char *operation) {
  char copy[TEXT_BYTES];
  snprintf(copy, sizeof copy, "%s", operation);
  expect(wanted, "POST", TRANSACTIONS, JSON, quoted("{'operations':[" PUT_NEW ",%s]}", copy));
}

/* ---- Filters ---- */

static void expect_in_urls(enum treatment wanted, const char *filter) {
  struct bytes target = {0};
  bytes_append_string(&target, BULK);
  percent_encode(&target, slice_of(quoted("%s", filter)));
  expect(wanted, "DELETE", bytes_text(&target), NULL, NULL);
  expect(wanted, "PATCH", bytes_text(&target), JSON, "{}");
  bytes_close(&target);
}

static void expect_in_bodies(enum treatment wanted, const char *filter) {
  static const char *const checks[][2] = {
      {"'filter':", ""},
      {"'\\u0066ilter':", ""},
      {"'filter':{'$has':{'many':'lines','by':'itemId','filter':", "}}"},
      {"'filter':{'$or':[{'n':1},{'$not':{'\\u0024has':{'one':'users','by':'u','filte\\u0072':", "}}}]}"},
      {"'join':{'a':{'one':'users','by':'u'},'b':{'many':'lines','by':'itemId','filter':", "}}"},
      {"'\\u006aoin':{'a':{'one':'users','by':'u','join':{'b':{'count':'lines','by':'u','filter':", "}}}}"},
      {"'join':{'a':{'one':'users','by':'u','filter':{'$has':{'many':'lines','by':'u','filter':", "}}}}"},
  };
  expect(wanted, "DELETE", BULK "body", JSON, quoted("{'filter':%s}", filter));
  expect(wanted, "PATCH", BULK "body", JSON, quoted(" {'patch':{},'\\u0066ilter': %s } ", filter));
  for (size_t i = 0; i < COUNT(checks); i++)
    expect_of_operation(wanted, quoted("{'method':'check','path':'items','if_match':'*',%s%s%s}",
                                       checks[i][0], filter, checks[i][1]));
}

TEST(a_filter_in_which_the_leader_would_see_a_field_named_not_is_refused) {
  static const char *const filters[] = {
      "{'$not':{'exists':false}}",         " { '$not' : { 'prefix' : 'Dr' } } ",
      "{'$not':{'gte':1,'lt':5}}",         "{'\\u0024not':{'\\u0065xists':false}}",
      "{'n':1,'$not':{'contains':'x'}}",   "{'$and':[{'n':1},{'$or':[{'n':2},{'$not':{'prefix':'Dr'}}]}]}",
      "{'$not':{'$not':{'prefix':'Dr'}}}",
  };
  for (size_t i = 0; i < COUNT(filters); i++) {
    expect_in_urls(TOO_OLD, filters[i]);
    expect_in_bodies(TOO_OLD, filters[i]);
  }
}

TEST(a_comparison_of_two_fields_is_kept_from_the_leader) {
  static const char *const filters[] = {"{'paid':{'ltField':'total'}}",
                                        "{'$not':{'a':{'\\u0065qField':'b'}}}",
                                        "{'lines':{'any':{'a':{'neField':'b'}}}}"};
  for (size_t i = 0; i < COUNT(filters); i++) {
    expect_in_urls(TOO_OLD, filters[i]);
    expect_in_bodies(TOO_OLD, filters[i]);
  }
  /* That leader would negate a field named gtField, and so take every document. */
  expect_in_bodies(TOO_OLD, "{'$not':{'scores':{'any':{'gtField':'limit'}}}}");
  expect_in_bodies(PASSED_ON, "{'name':'gtField'}");

  expect(TOO_OLD, "DELETE", ITEMS "?limit=all&where=a:gteField=b", NULL, NULL);
  expect(TOO_OLD, "DELETE", ITEMS "/a?a:lteField=b", NULL, NULL);
  expect(TOO_OLD, "PUT", ITEMS "/a?a:lteField=b", JSON, "{}");
  expect(TOO_OLD, "PATCH", ITEMS "/a?a:lteField=b", JSON, "{}");
}

TEST(every_operator_that_makes_a_field_of_not_is_refused) {
  static const char *const names[] = {"eq",          "ne",     "lt",         "lte",      "gt",
                                      "gte",         "in",     "notIn",      "contains", "containsAny",
                                      "notContains", "prefix", "startsWith", "endsWith", "exists"};
  for (size_t i = 0; i < COUNT(names); i++) {
    char filter[64];
    snprintf(filter, sizeof filter, "{'$not':{'%s':'x'}}", names[i]);
    expect_in_urls(TOO_OLD, filter);
  }
}

/* A follower parses only the filters of URLs, and refuses these there as any node does. */
TEST(an_invalid_filter_that_the_leader_would_run_is_refused) {
  static const char *const filters[] = {
      "{'$not':1}",
      "{'$not':null}",
      "{'$and':'x'}",
      "{'$and':{'eq':1}}",
      "{'$or':[{'$or':2}]}",
      "{'$not':{'$or':{'gt':2}}}",
      "{'$not':{'in':[1,'x']}}",
      "{'$not':{'notIn':[]}}",
      "{'$and':{'containsAny':['x'],'exists':true}}",
  };
  for (size_t i = 0; i < COUNT(filters); i++) expect_in_bodies(TOO_OLD, filters[i]);
}

TEST(filters_that_both_releases_read_alike_are_passed_on) {
  static const char *const filters[] = {
      "{'$not':{'status':'paid'}}",
      "{'$not':{'prefix':{'eq':'Dr'}}}",
      "{'$not':{'exists':{'eq':false}}}",
      "{'$not':{'prefix':'Dr','status':'paid'}}",
      "{'$not':{'/prefix':'Dr'}}",
      "{'prefix':'Dr'}",
      "{'$or':[{'prefix':'Dr'},{'$and':[{'exists':false}]}]}",
      "{'/$not':{'exists':true}}",
      "{'p':{'any':{'$not':{'prefix':'Dr'}}}}",
      "{'o':{'eq':{'$not':{'prefix':'Dr'}}}}",
      "{'$has':1}",
      /* These operators never made a field of $not. */
      "{'$not':{'isNull':true}}",
      "{'$not':{'eqCaseless':'x'}}",
      "{'$not':{'inCaseless':'x'}}",
      "{'$not':{'any':true}}",
      "{'$not':{'prefix':'Dr','any':true}}",
  };
  for (size_t i = 0; i < COUNT(filters); i++) {
    expect_in_urls(PASSED_ON, filters[i]);
    expect_in_bodies(PASSED_ON, filters[i]);
  }
  expect(PASSED_ON, "DELETE", ITEMS "?limit=all&$not:exists=true", NULL, NULL);
}

TEST(filters_that_both_releases_refuse_are_passed_on) {
  static const char *const filters[] = {"7", "[{'n':1}]", "{'$not':{}}", "{'$and':[1]}", "{'$or':{'n':1}}"};
  for (size_t i = 0; i < COUNT(filters); i++) expect_in_bodies(PASSED_ON, filters[i]);
}

TEST(a_negation_that_would_spare_fewer_documents_is_refused) {
  static const struct {
    enum treatment treatment;
    const char *filter;
  } rows[] = {
      {TOO_OLD, "{'gone':{'ne':null}}"},   {TOO_OLD, "{'$or':[{'n':1},{'$not':{'gone':null}}]}"},
      {TOO_OLD, "{'id':{'notIn':[1,2]}}"}, {TOO_OLD, "{'id':{'ne':'1'}}"},
      {PASSED_ON, "{'gone':null}"},        {PASSED_ON, "{'gone':{'isNull':false}}"},
      {PASSED_ON, "{'id':{'in':[1,2]}}"},  {PASSED_ON, "{'id':{'notIn':[1,'1','a']}}"},
  };
  for (size_t i = 0; i < COUNT(rows); i++) {
    expect_in_urls(rows[i].treatment, rows[i].filter);
    expect(rows[i].treatment, "DELETE", BULK "body", JSON, quoted("{'filter':%s}", rows[i].filter));
  }
  expect(TOO_OLD, "DELETE", "/v1/collections/items?gone:ne=null&limit=all", NULL, NULL);
  expect(PASSED_ON, "DELETE", "/v1/collections/items?id:notIn=1,2&limit=all", NULL, NULL);
}

/* ---- Patches ---- */

TEST(a_lone_include_or_exclude_is_refused) {
  static const char *const patches[] = {LONE_INCLUDE, LONE_EXCLUDE};
  static const char *const operations[][2] = {
      {"{'method':'patch','path':'items/a','body':", "}"},
      {"{'\\u0062ody':", ",'path':'items/a','method':'PATCH'}"},
      {"{'method':'put','path':'items/a','writes':[{'method':'put','body':{}},{'method':'patch','body':",
       "}]}"},
      {"{'method':'upsert','path':'items','key':{'n':1},'create':{},'update':", "}"},
  };
  for (size_t i = 0; i < COUNT(patches); i++) {
    expect(INVALID_PATCH, "PATCH", ITEMS "/a", JSON, quoted("%s", patches[i]));
    for (size_t o = 0; o < COUNT(operations); o++)
      expect_of_operation(INVALID_PATCH, quoted("%s%s%s", operations[o][0], patches[i], operations[o][1]));
  }
}

TEST(other_writes_with_op_and_path_are_passed_on) {
  static const char *const operations[] = {
      "{'method':'put','path':'items/a','body':" LONE_INCLUDE "}",
      "{'method':'put','path':'items/a','body':{'update':" LONE_INCLUDE ",'filter':{'$not':1}}}",
      "{'method':'patch','path':'items/a','body':[" LONE_INCLUDE "]}",
      "{'method':'patch','path':'items/a','writes':[{'method':'put','body':" LONE_INCLUDE "}]}",
      "{'method':'upsert','path':'items','key':{'n':1},'create':" LONE_INCLUDE ",'update':null}",
  };
  for (size_t i = 0; i < COUNT(operations); i++) expect_of_operation(PASSED_ON, operations[i]);
  expect(PASSED_ON, "PUT", ITEMS "/a", JSON, quoted(LONE_INCLUDE));
  expect(PASSED_ON, "POST", ITEMS, JSON, quoted(LONE_INCLUDE));
  expect(PASSED_ON, "PATCH", ITEMS "/a", MERGE, quoted(LONE_INCLUDE));
  expect(PASSED_ON, "PATCH", ITEMS "/a", JSON, quoted("[" LONE_INCLUDE "]"));
  expect(PASSED_ON, "PATCH", ITEMS "/a", JSON, quoted("{'op':'include','path':'tags'}"));

  /* The leader refuses this itself. */
  expect(PASSED_ON, "PATCH", ITEMS "?limit=all&n:eq=1", JSON, quoted(LONE_INCLUDE));
}

static void expect_of_merge(enum treatment wanted, const char *patch) {
  expect(wanted, "PATCH", ITEMS "/a", JSON, quoted("%s", patch));
  expect(wanted, "PATCH", ITEMS "?limit=all&n:eq=1", JSON, quoted("%s", patch));
  expect(wanted, "PATCH", BULK "body", JSON, quoted("{'filter':{'n':1},'patch':%s}", patch));
  expect_of_operation(wanted, quoted("{'method':'patch','path':'items/a','body':%s}", patch));
  expect_of_operation(
      wanted, quoted("{'method':'upsert','path':'items','key':{'n':1},'create':{},'update':%s}", patch));
  expect(PASSED_ON, "PATCH", ITEMS "/a", MERGE, quoted("%s", patch));
  expect(PASSED_ON, "PATCH", ITEMS "?limit=all&n:eq=1", MERGE, quoted("%s", patch));
}

TEST(only_a_merge_patch_with_unmarked_positions_is_refused) {
  expect_of_merge(TOO_OLD, "{'lines':{'1':{'n':5}}}");
  expect_of_merge(TOO_OLD, "{'a':{'lines':{'1':{'0':5},'$elements':null}}}");
  expect_of_merge(PASSED_ON, "{'lines':{'1':{'n':5},'$elements':null}}");
  expect_of_merge(PASSED_ON, "{'1':{'a':{},'2':3},'list':[{'1':2}],'a.b':1}");
  expect_of_merge(PASSED_ON, "[{'op':'add','path':'/a','value':{'1':2}}]");
}

/* ---- Malformed bodies ---- */

TEST(malformed_bodies_are_passed_on) {
  static const char *const bodies[] = {
      "",
      "7",
      "[]",
      "{}",
      "{'filter':{'$not':1}",
      "{'operations':7}",
      "{'operations':[{'filter':{'$not':1}}",
      "{'operations':[1,[],{'method':7,'body':1,'update':[],'join':[],'filter':null}]}",
      "{'operations':[{'writes':[1,{}],'join':{'a':1},'filter':{'$has':[]}},{'writes':{}}]}",
  };
  for (size_t i = 0; i < COUNT(bodies); i++) {
    expect(PASSED_ON, "POST", TRANSACTIONS, JSON, quoted("%s", bodies[i]));
    expect(PASSED_ON, "DELETE", BULK "body", JSON, quoted("%s", bodies[i]));
    expect(PASSED_ON, "PATCH", BULK "body", JSON, quoted("%s", bodies[i]));
  }
}

/* The follower reads these as a leader does, and gives the same response. */
TEST(a_malformed_patch_or_url_gets_the_leaders_response) {
  static const char *const requests[][3] = {
      {"PATCH", ITEMS "/a", ""},
      {"PATCH", ITEMS "/a", "{\"op\":\"include\""},
      {"DELETE", BULK "%7B%22$not%22", NULL},
      {"DELETE", BULK "%7B%22$not%22&_=1", NULL},
      {"DELETE", BULK "%7B%22$not%22:1%7D", NULL},
  };
  struct client leader, follower;
  client_open(&leader, LEADER, API_FORWARD_WRITES);
  client_open(&follower, FOLLOWER, API_FORWARD_WRITES);
  follower.members[1].level = follower.view.protocol = PROTOCOL_OLDEST_PEER;
  for (size_t i = 0; i < COUNT(requests); i++) {
    ask(&leader, requests[i][0], requests[i][1], JSON, requests[i][2]);
    ask(&follower, requests[i][0], requests[i][1], JSON, requests[i][2]);
    assert_int_equal(follower.status, 400);
    assert_string_equal(follower.body, leader.body);
  }
  client_close(&leader);
  client_close(&follower);
}

/* The client may have listed the matches at the old follower, which finds other documents. */
TEST(a_leader_refuses_such_a_filter_while_a_follower_is_older) {
  for (uint64_t level = PROTOCOL_OLDEST_PEER; level <= PROTOCOL_VERSION; level++) {
    struct client c;
    client_open(&c, LEADER, API_REDIRECT);
    c.members[1].level = level;
    c.view.protocol = PROTOCOL_OLDEST_PEER;
    ask(&c, "DELETE", BULK "body", JSON, quoted("{'filter':{'$not':{'gt':1}}}"));
    if (level < PROTOCOL_VERSION)
      assert_treated(&c, TOO_OLD);
    else
      assert_int_equal(c.status, 200);
    client_close(&c);
  }
}

/* ---- Imports ---- */

TEST(an_import_by_a_key_needs_a_current_leader) {
  static const char lines[] = "Content-Type: application/x-ndjson\r\n";
  expect(TOO_OLD, "POST", "/v1/collections/items?by=sku&existing=merge", lines, NULL);
  expect(TOO_OLD, "POST", "/v1/collections/items?timestamps=keep", lines, NULL);
}

/* Goal: `having` chooses groups before they are counted and paged, with and without an index, in any slices.
 * A filter that cannot be meant is told the right form. test/cluster/data/test_groups.py has random ones.
 * The texts have ' for ". */
#include <stdio.h>

#include "api_client.h"
#include "unit.h"

#define COUNT(array) (sizeof(array) / sizeof *(array))
#define NDJSON "Content-Type: application/x-ndjson\r\n"

enum { GROUPS_MAX = 100000 }; /* docs/reference/limits.md */

/* Writes `quote` for each '. The result lives until the next call with the same `out`. */
static const char *with_quotes(const char *text, const char *quote, struct bytes *out) {
  out->n = 0;
  for (; *text != '\0'; text++)
    bytes_append(out, *text == '\'' ? quote : text, *text == '\'' ? strlen(quote) : 1);
  return bytes_text(out);
}

static void send_json(struct client *c, const char *method, const char *target, const char *headers,
                      const char *body) {
  struct bytes text = {0};
  ask(c, method, target, headers, with_quotes(body, "\"", &text));
  bytes_close(&text);
}

static void get(struct client *c, const char *query) {
  struct bytes text = {0}, target = {0};
  bytes_printf(&target, ITEMS "?%s", with_quotes(query, "%22", &text));
  ask(c, "GET", bytes_text(&target), NULL, NULL);
  bytes_close(&text);
  bytes_close(&target);
}

static void assert_has(const struct client *c, const char *asked, const char *words) {
  struct bytes text = {0};
  if (strstr(c->body, with_quotes(words, "\"", &text)) == NULL) fail_msg("%s: %.600s", asked, c->body);
  bytes_close(&text);
}

/* `teams` has the first letter of each group's team, or - if it has none. */
static void expect_teams(struct client *c, const char *query, const char *teams) {
  char found[16] = {0};
  get(c, query);
  json_t *groups = body_json(c);
  for (size_t i = 0; i < json_array_size(groups); i++) {
    const char *team =
        json_string_value(json_object_get(json_object_get(json_array_get(groups, i), "group"), "team"));
    found[i] = *(team != NULL ? team : "-");
  }
  if (c->status != 200 || strcmp(found, teams) != 0) fail_msg("%s: %s", query, c->body);
  json_decref(groups);
}

static void open_with_teams(struct client *c) {
  client_open(c, LEADER, API_REDIRECT);
  send_json(c, "POST", ITEMS, NDJSON,
            "{'id':1,'team':'a','n':0.1,'count':7}\n{'id':2,'team':'a','n':0.2}\n{'id':3,'team':'b','n':5}\n"
            "{'id':4,'team':'c','n':1}\n{'id':5,'team':'c','n':2}\n{'id':6,'team':'c','n':6}\n"
            "{'id':7,'team':'d'}\n{'id':8,'n':-1}\n");
  assert_int_equal(c->status, 200);
}

TEST(having_comes_before_the_page_and_the_count) {
  static const char *const rows[][3] = {
      {"having={'count':{'gt':1}}", "ac", "2"},
      {"having={'count':1}&limit=1&offset=1", "d", "3"},
      {"having={'count':{'lt':3}}&sort=-count&limit=2", "ab", "4"},
      {"having={'count':{'gt':9}}", "", "0"},
      {"having={}", "abcd-", "5"},
      {"having={'count':{'in':[2,'2']}}", "a", "1"},
      {"sum=n&having={'sum.n':0.30}", "a", "1"},
      {"sum=n&having={'sum.n':{'gt':0}}&sort=-sum.n&limit=2", "cb", "3"},
      {"sum=n&having={'sum.n':{'gt':2}}&n:lt=6", "bc", "2"},
      {"avg=n&having={'avg.n':{'isNull':true}}", "d", "1"},
      {"avg=n&having={'avg.n':{'gtField':'count'}}", "b", "1"},
      {"min=n&max=n&having={'min.n':{'ltField':'max.n'}}", "ac", "2"},
      {"having={'$or':[{'team':{'exists':false}},{'group.team':{'gte':'d'}}]}", "d-", "2"},
      {"sum=n&having={'$not':{'team':{'in':['a','b']}},'sum.n':{'ne':0}}", "c-", "2"},
      {"sum=/n&having={'sum./n':9}", "c", "1"},
      {"filter={'/count':7}&having={'count':1}", "a", "1"},
  };
  struct client c;
  open_with_teams(&c);
  for (size_t pass = 0; pass < 4; pass++) {
    if (pass == 2) ask(&c, "PUT", ITEMS "/indexes/team,n", NULL, NULL);
    c.budget = pass % 2;
    for (size_t i = 0; i < COUNT(rows); i++) {
      char query[256];
      snprintf(query, sizeof query, "group=team&%s", rows[i][0]);
      expect_teams(&c, query, rows[i][1]);
      assert_header(&c, "X-Total-Count", rows[i][2]);
    }
  }

  /* As in SQL, the one group of all matches may fail too. */
  expect_teams(&c, "sum=n&having={'sum.n':13.3}", "-");
  expect_teams(&c, "sum=n&having={'sum.n':0}", "");
  expect_teams(&c, "group=team&having={'count':{'gt':1}}&offset=1&limit=1", "c");
  assert_header(&c, "Link", NULL);
  client_close(&c);
}

TEST(a_filter_that_cannot_be_meant_is_refused) {
  static const char *const rows[][2] = {
      {"having={'count':1}", "needs group, or a total"},
      {"group=team&having=count>1", "must be JSON"},
      {"group=team&having=", "must be JSON"},
      {"group=team&having=[]", "JSON object"},
      {"group=team&having={}&having={}", "twice"},
      {"group=team&sum=n&having={'n':1}", "They have team, count, sum.n."},
      {"group=team&sum=n&having={'sum':{'n':1}}", "They have team, count, sum.n."},
      {"group=team&having={'count':{'gtField':'n'}}", "They have team, count."},
      {"group=team&having={'$has':{'one':'teams','by':'team'}}", "use filter"},
      {"group=team&having={'count':{'gt':'1'}}", "count is a number"},
      {"group=team&sum=n&having={'$not':{'sum.n':'1'}}", "sum.n is a number"},
      {"group=team&having={'team':{'any':{'eq':'a'}}}", "never an array"},
      {"group=team&having={'team':{'ne':['a','b']}}", "never an array"},
      {"group=team&count:gt=1", "write having="},
      {"group=team&filter={'count':{'gt':1}}", "write having="},
      {"group=team&sum=n&filter={'$or':[{'n':1},{'$not':{'sum.n':1}}]}", "write having={\\'sum.n"},
      {"group=team&max=n&filter={'n':{'eqField':'max.n'}}", "write having={\\'max.n"},
  };
  struct client c;
  open_with_teams(&c);
  for (size_t i = 0; i < COUNT(rows); i++) {
    get(&c, rows[i][0]);
    assert_has(&c, rows[i][0], rows[i][1]);
    assert_problem(&c, 400, "invalid_parameter");
  }

  ask(&c, "DELETE", ITEMS "?limit=all&n:gt=0&having=%7B%7D", NULL, NULL);
  assert_has(&c, "DELETE", "only for reading groups");
  ask(&c, "PATCH", ITEMS "?limit=all&n:gt=0&having=%7B%7D", JSON, "{}");
  assert_has(&c, "PATCH", "only for reading groups");
  ask(&c, "GET", "/v1/changes?collection=items&having=%7B%7D", NULL, NULL);
  assert_has(&c, "feed", "only for reading groups");
  ask(&c, "GET", ITEMS "/1?having=%7B%7D", NULL, NULL);
  assert_int_equal(c.status, 400);
  expect_teams(&c, "having=x&_limit=5", ""); /* for json-server it is a field */

  struct bytes body = {0};
  bytes_append_string(&body, "{'reads':[{'path':'items','group':'team','having':{'team':{'containsAny':[0");
  for (size_t i = 0; i < 256; i++) bytes_printf(&body, ",'%zu'", i);
  bytes_append_string(&body, "]}}}]}");
  send_json(&c, "POST", "/v1/reads", JSON, bytes_text(&body));
  assert_has(&c, "containsAny", "at most 256 values");
  bytes_close(&body);
  client_close(&c);
}

TEST(a_table_checks_and_converts_the_values_of_its_fields) {
  static const char *const rows[][2] = {
      {"group=at&having={'at':'2026-03-01T11:00:00%2B01:00'}", "'count':1"},
      {"group=team&max=at&having={'max.at':{'in':['2026-03-01T10:00:00Z']}}", "'count':1"},
      {"group=at:7&having={'at':'2026-03'}", "'count':1"},
      {"group=tags&having={'tags':'x'}", "'count':1"},
      {"group=team&min=n&having={'min.n':{'isNull':false}}", "'count':1"},
      {"group=team&having={'team':'c'}", "invalid_field"},
      {"group=team&min=n&having={'min.n':{'gt':'1'}}", "invalid_field"},
      {"group=team&min=n&max=at&having={'min.n':{'ltField':'max.at'}}", "same type"},
      {"group=taem&having={'taem':'a'}", "Did you mean"},
  };
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  send_json(
      &c, "PUT", ITEMS "/schema/current?table=true", JSON,
      "{'properties':{'id':{'type':'string'},'team':{'enum':['a','b']},'n':{'type':'number'},"
      "'tags':{'type':'array','items':{'type':'string'}},'at':{'type':'string','format':'date-time'}}}");
  send_json(&c, "PUT", ITEMS "/x", JSON, "{'team':'a','n':1,'tags':['x'],'at':'2026-03-01T10:00:00Z'}");
  assert_int_equal(c.status, 201);
  for (size_t i = 0; i < COUNT(rows); i++) {
    get(&c, rows[i][0]);
    assert_has(&c, rows[i][0], rows[i][1]);
  }
  client_close(&c);
}

#define LARGE_TEAMS "'path':'items','group':'team','sum':'n','having':{'sum.n':{'gt':8}}"

TEST(a_check_fails_once_another_group_passes) {
  struct client c;
  char check[256];
  open_with_teams(&c);
  send_json(&c, "POST", "/v1/reads", JSON, "{'reads':[{" LARGE_TEAMS "}]}");
  assert_has(&c, "read", "'documents':[{'group':{'team':'c'},'count':3,'sum':{'n':9}}],'count':1");
  snprintf(check, sizeof check, "{'operations':[{'method':'check'," LARGE_TEAMS ",'if_match':'%.32s'}]}",
           strstr(c.body, "\"etag\":") + strlen("\"etag\":\"\\\""));

  send_json(&c, "PUT", ITEMS "/9", JSON, "{'team':'b','n':3}");
  send_json(&c, "POST", "/v1/transactions", JSON, check);
  assert_int_equal(c.status, 200);
  send_json(&c, "PUT", ITEMS "/9", JSON, "{'team':'b','n':3.01}");
  send_json(&c, "POST", "/v1/transactions", JSON, check);
  assert_int_equal(c.status, 409);
  client_close(&c);
}

TEST(only_the_groups_that_pass_count_towards_the_limit) {
  struct client c;
  struct bytes lines = {0};
  client_open(&c, LEADER, API_REDIRECT);
  bytes_append_string(&lines, "{'id':'many','team':['a'");
  for (size_t i = 1; i <= GROUPS_MAX; i++)
    bytes_printf(&lines, i % 5000 == 0 ? "]}\n{'team':['a',%zu" : ",%zu", i);
  bytes_append_string(&lines, "]}\n");
  send_json(&c, "POST", ITEMS, NDJSON, bytes_text(&lines));

  expect_teams(&c, "group=team&having={'count':{'gt':1}}", "a");
  get(&c, "group=team&having={'count':1}");
  assert_header(&c, "X-Total-Count", "100000");
  get(&c, "group=team&having={'count':{'gt':0}}");
  assert_has(&c, "all", "More than 100,000 groups pass having");
  bytes_close(&lines);
  client_close(&c);
}

/* Goal: a name looks into the elements of an array wherever the manual says so, and nowhere else. */
#include <stdio.h>

#include "api_client.h"

#define COUNT(array) (sizeof(array) / sizeof *(array))

/* Returns the text with double quotes in place of single ones. It lasts until the next call. */
static const char *requoted(const char *text) {
  static char copy[1024];
  snprintf(copy, sizeof copy, "%s", text);
  for (char *at = copy; (at = strchr(at, '\'')) != NULL;) *at = '"';
  return copy;
}

static void open_with_teams(struct client *c) {
  client_open(c, LEADER, API_REDIRECT);
  ask(c, "POST", ITEMS, "Content-Type: application/x-ndjson\r\n",
      requoted("{'id':'a','m':[{'u':'ada','n':1},5,{'n':2},[{'u':'cy','n':4}]]}\n"
               "{'id':'b','m':{'u':'bo','n':8}}\n"
               "{'id':'c','m':[{'u':'Bo','to':[{'k':1,'x':2}]}]}\n"));
  assert_int_equal(c->status, 200);
}

static void build_index(struct client *c, const char *target) {
  struct store *store = (struct store *)(uintptr_t)replica_store(c->replica);
  ask(c, "PUT", target, NULL, NULL);
  assert_int_equal(c->status, 201);
  while (!store_index_work_is_done(store)) store_build_indexes_step(store, 512);
}

static void expect(struct client *c, const char *query, const char *headers, const char *wanted) {
  char target[256];
  snprintf(target, sizeof target, ITEMS "?%s", query);
  ask(c, "GET", target, headers, NULL);
  if (strstr(c->body, requoted(wanted)) == NULL) fail_msg("%s: %s", query, c->body);
}

TEST(reads_look_into_elements) {
  static const char *const rows[][2] = {
      {"m.u:eq=cy&fields=id", "[{'id':'a'}]"},
      {"m.u:eq=bo&fields=id", "[{'id':'b'}]"},
      {"m.u:eqCaseless=BO&fields=id", "[{'id':'b'},{'id':'c'}]"},
      {"m.u:ne=ada&fields=id", "[{'id':'b'},{'id':'c'}]"},
      {"m.*.u:in=bo,ada&fields=id", "[{'id':'a'}]"},
      {"q=ada&search=m.u&fields=id", "[{'id':'a'}]"},
      {"fields=m.u", "[{'m':[{'u':'ada'},{},[{'u':'cy'}]]},{'m':{'u':'bo'}},{'m':[{'u':'Bo'}]}]"},
      {"id:eq=c&fields=m.to.k,m.0.u", "[{'m':[{'u':'Bo','to':[{'k':1}]}]}]"},
      {"sum=m.n", "'sum':{'m.n':15}"},
      {"group=m.u&m.n:lt=8", "[{'group':{'m.u':'ada'},'count':1},{'group':{'m.u':'cy'},'count':1}]"},
      {"group=m.u&sum=m.n", "the fields of one element do not stay together"},
      {"group=m.u&sum=m.n&id:eq=b", "[{'group':{'m.u':'bo'},'count':1,'sum':{'m.n':8}}]"},
      {"sort=m.u&fields=id", "[{'id':'b'},{'id':'a'},{'id':'c'}]"},
  };
  static const char *const indexes[] = {NULL, ITEMS "/indexes/m.u", ITEMS "/indexes/m.*.u"};
  for (size_t k = 0; k < COUNT(indexes); k++) {
    struct client c;
    open_with_teams(&c);
    if (indexes[k] != NULL) build_index(&c, indexes[k]);
    for (c.budget = 0; c.budget <= 1; c.budget++)
      for (size_t i = 0; i < COUNT(rows); i++) expect(&c, rows[i][0], NULL, rows[i][1]);
    expect(&c, "fields=id,m.n", "Accept: text/csv\r\n", "'a','[1,2,4]'\r\n'b',8\r\n");
    client_close(&c);
  }
}

TEST(an_index_with_the_star_is_advised_and_serves) {
  struct bytes lines = {0};
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  for (int i = 0; i < 1500; i++) bytes_printf(&lines, "{\"m\":[{\"u\":%d},{\"u\":-1}]}\n", i);
  ask(&c, "POST", ITEMS, "Content-Type: application/x-ndjson\r\n", bytes_text(&lines));
  expect(&c, "m.u:eq=7&explain=true", NULL, "indexes/m.*.u'");
  build_index(&c, ITEMS "/indexes/m.*.u");
  expect(&c, "m.u:eq=7&explain=true", NULL, "'examined':1,");
  bytes_close(&lines);
  client_close(&c);
}

TEST(a_relation_finds_only_what_a_reference_checks) {
  struct client c;
  open_with_teams(&c);
  ask(&c, "PUT", "/v1/collections/users/ada", JSON, "{}");
  ask(&c, "POST", "/v1/reads", JSON,
      requoted("{'reads':[{'path':'users/ada','join':{'n':{'count':'items','by':'m.u'},"
               "'all':{'count':'items','by':'m.*.u'}}}]}"));
  assert_non_null(strstr(c.body, requoted("'n':0,'all':1")));
  client_close(&c);
}

TEST(a_strict_schema_takes_the_name_in_filters_but_not_in_sort) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  ask(&c, "PUT", ITEMS "/schema/current?strict=true", JSON,
      requoted("{'properties':{'m':{'type':'array','items':{'type':'object','properties':{'n':{'type':'"
               "integer'}}}}}}"));
  ask(&c, "PUT", ITEMS "/a", JSON, requoted("{'m':[{'n':1},{'n':2}]}"));
  expect(&c, "m.n:eq=2&fields=m.n", NULL, "[{'m':[{'n':1},{'n':2}]}]");
  expect(&c, "sum=m.n", NULL, "'m.n':3");
  expect(&c, "m.n:eq=two", NULL, "invalid_field");
  expect(&c, "m.x:eq=2", NULL, "invalid_field");
  expect(&c, "sort=m.n", NULL, "invalid_field");
  client_close(&c);
}

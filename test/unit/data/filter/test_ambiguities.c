/* Goal: a change by filter stops before a document that matches by accident, and before no other. Method:
 * each row's filter must pass the guard, and match its document in the smallest steps. */
#include <stdio.h>

#include "filter/overreach.h"
#include "unit.h"

/* Returns the text with double quotes in place of single ones. It lasts until the next call. */
static const char *requoted(const char *text) {
  static char copy[256];
  snprintf(copy, sizeof copy, "%s", text);
  for (char *at = copy; (at = strchr(at, '\'')) != NULL;) *at = '"';
  return copy;
}

TEST(only_a_match_by_accident_has_a_ambiguity) {
  static const struct {
    const char *filter, *document;
    bool has_ambiguity;
  } rows[] = {
      {"p:lt=5", "{'p':'19.90'}", true},
      {"p:gte=10", "{'p':'9.5'}", true},
      {"p:gt=5", "{'p':'5.00'}", true},
      {"p:lte=-5", "{'p':'-1.5'}", true},
      {"p.*:lt=5", "{'p':[7,'19.90']}", true},
      {"filter={'$or':[{'p':{'lt':5}},{'p':{'lt':'5'}}]}", "{'p':'19.90'}", true},
      {"filter={'$not':{'$or':[{'p':{'gt':5}},{'p':{'gt':'5'}}]}}", "{'p':'19.90'}", true},
      {"filter={'p':{'any':{'$or':[{'lt':5},{'lt':'5'}]}}}", "{'p':['19.90']}", true},
      {"p:contains=''", "{'p':'oar'}", true},
      {"filter={'p':{'any':{'contains':''}}}", "{'p':['oar']}", true},
      {"p:lt=Sun Mar  1 00:00:00 UTC 2026", "{'p':'2026-03-15T10:00:00.000Z'}", true},
      {"p:lt=Sun Mar  1 00:00:00 UTC 2026", "{'p':'2026-02-15T10:00:00.000Z'}", false},
      {"p:lt=Sun Mar  1 00:30:00 +04 2026", "{'p':'2026-02-28T23:00:00Z'}", true},
      {"p:lt=Sun, 01 Mar 2026 00:00:00 GMT", "{'p':'2026-04-01'}", true},
      {"p:lt=Do 1. Okt 00:00:00 CEST 2026", "{'p':'2026-11-01'}", true},
      {"p:lt=March 1st, 2026", "{'p':'2026-03-01'}", true},
      {"p:lte=March 1st, 2026", "{'p':'2026-03-01'}", false},
      {"p:lte=March 1st, 2026", "{'p':'2026-03-01T23:00:00Z'}", false},
      {"p:lte=March 1st, 2026", "{'p':'2026-03-02'}", true},
      {"p:lt=Sun Mar  1 12:00:00 UTC 2026", "{'p':'2026-03-01T11:59:59.999Z'}", false},
      {"p:lt=Sun Mar  1 12:00:00 UTC 2026", "{'p':'2026-03-01T12:00:00.000Z'}", true},
      {"p:lt=Sun Mar  1 12:00:00 UTC 2026", "{'p':'2026-03-01T14:00:00+03:00'}", false},
      {"p:lt=Sun Mar  1 12:00:00 UTC 2026", "{'p':'2026-03-01 12:01'}", true},
      {"p:lt=Sun 01 Mar 2026 03:00:00 PM UTC", "{'p':'2026-03-01T14:59:00Z'}", false},
      {"p:lt=Sun 01 Mar 2026 12:30:00 AM UTC", "{'p':'2026-03-01T00:30:00Z'}", true},
      {"p:lt=Sun Mar 01 2026 10:00:00 GMT-0530 (X)", "{'p':'2026-03-01T15:29:00Z'}", false},
      {"p:lt=Sun Mar 01 2026 10:00:00 GMT-0530 (X)", "{'p':'2026-03-01T15:30:00Z'}", true},
      {"p:lt=Sun Mar  1 22:00:00 PST 2026", "{'p':'2026-03-02T05:00:00Z'}", false},
      {"p:lt=Sun Mar  1 22:00:00 PST 2026", "{'p':'2026-03-03T00:00:00Z'}", true},
      {"p:lt=3/1/2026", "{'p':'2026-03-01'}", true},
      {"p:lt=3/1/2026", "{'p':'2026-02-01'}", false},
      {"p:lt=3/1/2026", "{'p':'2026-01-02'}", false},
      {"p:lt=3/1/2026", "{'p':'2/1/2027'}", false},
      {"p:gt=03/01/26", "{'p':'2001-01-01'}", true},
      {"p:gte=01.03.2026", "{'p':'2025-12-31'}", true},
      {"p:lt=2026-3-1", "{'p':'2026-12-01'}", true},
      {"p:lt=2026/03/01", "{'p':'2026-02-28T23:59:59Z'}", false},
      {"p:lt=20260301", "{'p':'2026-12-01'}", true},
      {"p:gt=2026-03-01 10:00", "{'p':'2026-03-01T09:00:00Z'}", false},
      {"p:gt=2026-03-01 10:00:00+00:00", "{'p':'2026-03-01T09:00:00Z'}", true},
      {"p:gt=2026-03-01 10:00:00+00:00", "{'p':'2026-03-01T10:00:01Z'}", false},
      {"p:gt=2026-03-01 10:00:00+00:00", "{'p':'2026-03-01 11:00:00+09:00'}", false},
      {"p:gt=2026-03-01 10:00:00 UTC", "{'p':'2026-03-01T10:00:00.500Z'}", false},
      {"p:lt=2026-03-01 10:00:00.900Z", "{'p':'2026-02-28T10:00:00Z'}", false},
      {"p:lt=Sun Mar  1 12:00:00.9 UTC 2026", "{'p':'2026-03-01T12:00:00.500Z'}", false},
      {"p:lt=Mai 1 2026", "{'p':'2026-06-01'}", true},
      {"p:lt=Mai 1 2026", "{'p':'2025-12-31'}", false},
      {"p:gt=1. März 2026", "{'p':'2020-06-01'}", true},
      {"p:gt=1 de marzo de 2026", "{'p':'2027-01-01'}", false},
      {"p:lt=March 2026", "{'p':'2026-03-15'}", true},
      {"p:lt=March 2026", "{'p':'2026-02-28T23:00:00Z'}", false},
      {"p:lt=2026-3", "{'p':'2026-12-01'}", true},
      {"p:lt=2026-3", "{'p':'2026-02-01'}", false},
      {"p:gt=03/2026", "{'p':'2025-01-01'}", true},
      {"p:gt=01/Mar/2026:09:30:00 +0100", "{'p':'2026-03-01T08:29:00Z'}", true},
      {"p:gt=01/Mar/2026:09:30:00 +0100", "{'p':'2026-03-01T08:31:00Z'}", false},
      {"p:lt=2026/03/01 09:30:00 UTC", "{'p':'2026-03-01T09:30:00Z'}", true},
      {"p:lt=2026/03/01 09:30:00 UTC", "{'p':'2026-03-01T09:29:00Z'}", false},
      {"p:lt=3/1/2026 9:30 PM -0500", "{'p':'2026-03-02T02:29:00Z'}", false},
      {"p:lt=3/1/2026 9:30 PM -0500", "{'p':'2026-03-02T02:31:00Z'}", true},
      {"p:lt=Sun Mar 1 09:30:00 2026 +0100", "{'p':'2026-03-01T08:31:00Z'}", true},
      {"p:lt=Sun Mar 1 09:30:00 2026 +0100", "{'p':'2026-03-01T08:29:00Z'}", false},
      {"p:lt=20260301T093000Z", "{'p':'2026-03-01T09:31:00Z'}", true},
      {"p:lt=20260301T093000Z", "{'p':'2026-03-01T09:29:00Z'}", false},
      {"p:lt=20260301093000", "{'p':'2026-12-01'}", true},
      {"p:lt=20260301093000", "{'p':'2026-03-01T20:00:00Z'}", false},
      {"p:lt=260301", "{'p':'2030-06-01'}", true},
      {"p:lt=260301 09:30", "{'p':'2030-06-01'}", true},
      {"p:lt=999999", "{'p':'2030-06-01'}", false},
      {"p:gt=1772357400", "{'p':'2026-03-01T09:29:00Z'}", true},
      {"p:gt=1772357400000", "{'p':'2026-03-01T09:29:00Z'}", true},
      {"p:gt=1772357400000", "{'p':'2026-03-01T09:31:00Z'}", false},
      {"p:lt=9999999999", "{'p':'2030-06-01'}", false},
      {"p:lt=20000101", "{'p':'100000000.50'}", true},
      {"p:lt='20000101'", "{'p':'100000000.50'}", false},
      {"p:lt=2026-03-2", "{'p':'2026-03-19'}", false},
      {"p:lt=2026-03-2 10:00", "{'p':'2026-03-19'}", true},
      {"p:gt=2026-03", "{'p':'2026-03-01'}", false},
      {"p:lt=9999", "{'p':'2026-03-01'}", false},
      {"filter={'$not':{'p':{'gte':'3/1/2026'}}}", "{'p':'2026-04-01'}", true},
      {"p:lt=5", "{'p':'4.90'}", false},
      {"p:lt='5'", "{'p':'19.90'}", false},
      {"p:lt=2025", "{'p':'20240301'}", false},
      {"p:lt=5", "{'p':'19.9.0'}", false},
      {"p:lt=5", "{'p':''}", false},
      {"p.*:lt=5", "{'p':['19.90',3]}", false},
      {"filter={'$or':[{'q':{'lt':5}},{'p':{'lt':'5'}}]}", "{'p':'19.90'}", false},
      {"filter={'$or':[{'p':{'lt':5}},{'p':{'lt':'5'}},{'q':1}]}", "{'p':'19.90','q':1}", false},
      {"p:contains=''", "{'p':['oar','']}", false},
      {"filter={'p':{'ne':[]}}", "{'p':[1]}", false},
      {"filter={'p':{'any':{'id':{'ne':[1]}}}}", "{'p':[{'id':[2]}]}", false},
  };
  static const uint8_t seed[JSON_SEED_BYTES];
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    struct query query = {0};
    struct evaluator evaluator = {.query = &query, .checks_ambiguities = true};
    struct bytes fault = {0};
    const char *filter = requoted(rows[i].filter);
    const struct slice name = {filter, strcspn(filter, "=")}, value = slice_of(filter + name.n + 1);
    assert_true(slice_is(name, "filter") ? query_add_json(&query, value, &fault)
                                         : query_add_condition(&query, name, value, &fault));
    query_finish(&query, seed);
    assert_false(query_overreaches(&query, &fault));
    evaluator_begin(&evaluator, slice_of(requoted(rows[i].document)));
    enum evaluation evaluation = EVALUATION_MORE;
    while (evaluation == EVALUATION_MORE) evaluation = evaluator_step(&evaluator, &(size_t){1});
    if (evaluation != EVALUATION_HOLDS || (evaluator.ambiguity != NULL) != rows[i].has_ambiguity)
      fail_msg("%s of %s", rows[i].filter, rows[i].document);
    evaluator_close(&evaluator);
    query_close(&query);
  }
}

#define TEAM "{'id':1,'m':[{'role':'x'},{'user':'ada','to':[{'k':1}]}],'in':{'m':[{'user':'bo'}]}}"
#define NO_USER "{'m.user':{'exists':false}}"

/* Returns the message about a filter that matches TEAM, or an empty text if the change may go on. */
static struct bytes explain_change(const char *filter, const char *patch, size_t slice_units) {
  static const uint8_t seed[JSON_SEED_BYTES];
  struct query query = {0};
  struct evaluator evaluator = {.query = &query, .checks_ambiguities = true};
  struct bytes message = {0};
  assert_true(query_add_json(&query, slice_of(requoted(filter)), &message));
  query_finish(&query, seed);
  query_mark_missing_stars(&query, slice_of(requoted(patch)));
  evaluator_begin(&evaluator, slice_of(requoted(TEAM)));
  enum evaluation evaluation = EVALUATION_MORE;
  while (evaluation == EVALUATION_MORE) evaluation = evaluator_step(&evaluator, &(size_t){slice_units});
  if (evaluation != EVALUATION_HOLDS) fail_msg("%s does not match", filter);
  if (evaluator.ambiguity != NULL) evaluator_explain_ambiguity(&evaluator, &message);
  evaluator_close(&evaluator);
  query_close(&query);
  return message;
}

TEST(a_path_without_its_star_has_a_ambiguity_unless_the_array_is_named) {
  static const struct {
    const char *filter, *patch, *meant; /* `meant` is NULL if the change may go on */
  } rows[] = {
      {NO_USER, "", "m.*.user"},
      {"{'m.user':{'isNull':true}}", "", "m.*.user"},
      {"{'m.user':{'ne':'ada'}}", "", "m.*.user"},
      {"{'/m/user':{'notIn':['ada','bo']}}", "", "m.*.user"},
      {"{'m.user':{'notContains':'AD'}}", "", "m.*.user"},
      {"{'$not':{'m.user':'ada','id':1}}", "", "m.*.user"},
      {"{'$not':{'m.to':{'any':{'k':1}}}}", "", "m.*.to"},
      {"{'$not':{'m':{'any':{'to.k':1}}}}", "", "to.*.k"},
      {"{'m':{'any':{'user':'ada','to.k':{'ne':1}}}}", "", "to.*.k"},
      {"{'m.to.k':{'ne':1}}", "", "m.*.to.*.k"},
      {"{'m.*.to.k':{'ne':1}}", "", "m.*.to.*.k"},
      {"{'m.1.to.k':{'ne':1}}", "", "m.1.to.*.k"},
      {"{'$or':[{'m':{'exists':false}}," NO_USER "]}", "", "m.*.user"},
      {"{'m.user':{'exists':false},'m.none':{'exists':false}}", "", "m.*.user"},
      {"{'in':{'exists':true},'in.m.user':{'ne':'bo'}}", "", "in.m.*.user"},
      {NO_USER, "{'idle':true,'in':{'m':1}}", "m.*.user"},
      {"{'in.m.user':{'ne':'bo'}}", "{'in':{'idle':true}}", "in.m.*.user"},
      {NO_USER, "[{'op':'add','path':'/m/-','value':1}]", "m.*.user"},
      {NO_USER, "[{'op':'include','path':'/m','value':1}]", "m.*.user"},
      {NO_USER, "[{'op':'exclude','path':'/m','value':1}]", "m.*.user"},
      {NO_USER, "[1,{'path':2},{'path':'m'},{'op':'remove','path':'/mm'}]", "m.*.user"},

      {"{'m.user':{'ne':'bo'}}", "", NULL},
      {"{'m.none':{'exists':false}}", "", NULL},
      {"{'m.0.user':{'exists':false}}", "", NULL},
      {"{'m':{'ne':'ada'}}", "", NULL},
      {"{'$or':[" NO_USER ",{'id':1}]}", "", NULL},
      {"{'$or':[" NO_USER ",{'m.user':'ada'}]}", "", NULL},
      {"{'m':{'exists':true},'m.user':{'exists':false}}", "", NULL},
      {"{'m.0':{'exists':true},'$or':[" NO_USER ",{'id':2}]}", "", NULL},
      {"{'m':{'any':{'role':'x'}},'m.user':{'exists':false}}", "", NULL},
      {"{'m':{'any':{'to':{'exists':true}}},'m.*.to.k':{'ne':1}}", "", NULL},
      {NO_USER, "{'m':{'user':'ada'}}", NULL},
      {NO_USER, "{'\\u006d':null}", NULL},
      {"{'in.m.user':{'ne':'bo'}}", "{'in':null}", NULL},
      {"{'m':{'any':{'user':'ada','to.k':{'ne':1}}}}", "{'m':[]}", NULL},
      {NO_USER, "[{'op':'move','from':'/m/1','path':'/owner'}]", NULL},
      {NO_USER, "[{'op':'replace','path':'','value':{}}]", NULL},
  };
  for (size_t i = 0; i < 2 * sizeof rows / sizeof *rows; i++) {
    struct bytes message = explain_change(rows[i / 2].filter, rows[i / 2].patch, i % 2 == 0 ? 1 : SIZE_MAX);
    char wanted[64];
    snprintf(wanted, sizeof wanted, "With %s,", rows[i / 2].meant != NULL ? rows[i / 2].meant : "");
    if (rows[i / 2].meant != NULL ? strstr(bytes_text(&message), wanted) == NULL : message.n > 0)
      fail_msg("%s and %s: %s", rows[i / 2].filter, rows[i / 2].patch, bytes_text(&message));
    bytes_close(&message);
  }
}

TEST(an_ordinary_change_evaluates_no_match_again) {
  static const uint8_t seed[JSON_SEED_BYTES];
  struct query query = {0};
  struct bytes fault = {0};
  assert_true(query_add_json(&query, slice_of(requoted("{'a':{'ne':1},'b.c':1,'d.*':{'ne':1}}")), &fault));
  query_finish(&query, seed);
  assert_int_equal(query_mark_missing_stars(&query, slice_of("{}")), 0);
  assert_false(query.has_ambiguous_condition);
  query_close(&query);
}

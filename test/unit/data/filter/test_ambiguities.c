/* Goal: a filter for a change finds each document that matches by accident, and no other. Method: each row's
 * filter is marked, and evaluated in the smallest steps and in one. */
#include <stdio.h>

#include "filter/ambiguity.h"
#include "filter/overreach.h"
#include "unit.h"

enum { FAILS = -1, HOLDS = 0 }; /* the other outcomes are those of enum ambiguity */

/* Returns the text with double quotes in place of single ones. It lasts until the next call. */
static const char *requoted(const char *text) {
  static char copy[256];
  snprintf(copy, sizeof copy, "%s", text);
  for (char *at = copy; (at = strchr(at, '\'')) != NULL;) *at = '"';
  return copy;
}

/* Takes a filter in JSON, or the conditions of a URL. */
static struct query read_query(const char *text) {
  static const uint8_t seed[JSON_SEED_BYTES];
  struct query query = {0};
  struct bytes fault = {0};
  text = requoted(text);
  if (*text == '{') assert_true(query_add_json(&query, slice_of(text), &fault));
  while (*text != '{' && *text != '\0') {
    const size_t name_n = strcspn(text, "="), n = strcspn(text, "&");
    assert_true(query_add_condition(&query, (struct slice){text, name_n},
                                    (struct slice){text + name_n + 1, n - name_n - 1}, &fault));
    text += n + (text[n] == '&');
  }
  query_finish(&query, seed);
  return query;
}

static int evaluate(const struct query *query, const char *document, size_t slice_units,
                    struct bytes *message) {
  struct evaluator evaluator = {.query = query, .checks_ambiguities = true};
  enum evaluation evaluation = EVALUATION_MORE;
  evaluator_begin(&evaluator, slice_of(requoted(document)));
  while (evaluation == EVALUATION_MORE) evaluation = evaluator_step(&evaluator, &(size_t){slice_units});
  const bool is_ambiguous = evaluation == EVALUATION_HOLDS && evaluator.ambiguity.condition != NULL;
  if (is_ambiguous) ambiguity_explain(&evaluator.ambiguity, message);
  evaluator_close(&evaluator);
  if (is_ambiguous) return (int)evaluator.ambiguity.kind;
  return evaluation == EVALUATION_HOLDS ? HOLDS : FAILS;
}

static const struct {
  const char *filter, *document;
  int in_read, in_change;
} rows[] = {
    /* null and missing fields */
    {"{'p':{'isNull':true}}", "{}", HOLDS, HOLDS},
    {"{'p':{'isNull':true}}", "{'p':'null'}", FAILS, FAILS},
    {"p:ne='null'", "{}", HOLDS, AMBIGUITY_MISSING},
    {"p:ne=a", "{'q':1}", HOLDS, AMBIGUITY_MISSING},
    {"p:ne=a", "{'p':null}", HOLDS, HOLDS},
    {"p:ne=a&p:exists=true", "{}", FAILS, FAILS},
    {"p:ne:or=a&p:isNull:or=true", "{}", HOLDS, HOLDS},
    {"p:ne:or=a&p:exists:or=false", "{}", HOLDS, HOLDS},
    {"p:ne:or=a&q:eq:or=1", "{'q':1}", HOLDS, HOLDS},
    {"p:ne:or=a&q:eq:or=1", "{'q':2}", HOLDS, AMBIGUITY_MISSING},
    {"p:notContains=a", "{}", HOLDS, AMBIGUITY_MISSING},
    {"p.q:ne=a", "{'p':[{}]}", HOLDS, AMBIGUITY_MISSING},
    {"p.q:ne=a", "{'p':[{},{'q':'b'}]}", HOLDS, HOLDS},
    {"{'$not':{'p':{'gt':5}}}", "{}", HOLDS, AMBIGUITY_MISSING},
    {"{'$not':{'p':{'ne':5}}}", "{}", FAILS, FAILS},
    {"{'$not':{'p':{'any':{'q':1}}}}", "{}", HOLDS, AMBIGUITY_MISSING},
    {"{'$not':{'p':{'any':{'q':1}}}}", "{'p':[{}]}", HOLDS, AMBIGUITY_MISSING},
    {"{'$not':{'p':{'any':{'q':{'eq':1,'exists':true}}}}}", "{'p':[{}]}", HOLDS, HOLDS},
    {"{'$not':{'p':{'any':{'gt':1}}}}", "{'p':[0]}", HOLDS, HOLDS},
    {"{'p':{'any':{'$not':{'eq':1}}}}", "{'p':[0]}", HOLDS, HOLDS},
    {"p:neField=q", "{'q':1}", HOLDS, AMBIGUITY_MISSING},
    {"p:neField=q", "{'p':1}", HOLDS, AMBIGUITY_OTHER_MISSING},
    {"p:neField=q&p:isNull=true", "{}", HOLDS, AMBIGUITY_OTHER_MISSING},
    {"p:neField:or=q&q:isNull:or=true", "{'p':1}", HOLDS, HOLDS},

    /* ids */
    {"{'id':17}", "{'id':'17'}", HOLDS, HOLDS},
    {"{'id':{'notIn':['17','18']}}", "{'id':17}", FAILS, FAILS},
    {"{'id':{'notIn':[17]}}", "{'id':'18'}", HOLDS, HOLDS},
    {"{'id':'017'}", "{'id':17}", FAILS, FAILS},
    {"{'id':{'ne':17.0}}", "{'id':'17'}", HOLDS, AMBIGUITY_TYPE},
    {"{'p':{'any':{'id':17}}}", "{'p':[{'id':'17'}]}", FAILS, FAILS},

    /* values of another type */
    {"p:ne=True", "{'p':true}", HOLDS, AMBIGUITY_TYPE},
    {"p:ne=true", "{'p':false}", HOLDS, HOLDS},
    {"p:ne=keep", "{'p':['keep']}", HOLDS, AMBIGUITY_TYPE},
    {"p:ne=keep", "{'p':null}", HOLDS, HOLDS},
    {"p:ne=True&p:exists=true", "{'p':true}", HOLDS, AMBIGUITY_TYPE},
    {"p:ne=True&p:isNull=false", "{'p':true}", HOLDS, AMBIGUITY_TYPE},
    {"p:ne=keep&p:exists=true", "{'p':'old'}", HOLDS, HOLDS},
    {"{'p':{'exists':true},'$not':{'p':{'eq':'True'}}}", "{'p':true}", HOLDS, AMBIGUITY_TYPE},
    {"p:neField=q&p:exists=true&q:exists=true", "{'p':1,'q':'1'}", HOLDS, AMBIGUITY_TYPE},
    {"p:ne:or=keep&p:isNull:or=true&p:exists=true", "{'p':5}", HOLDS, HOLDS},
    {"p:ne:or=keep&p:exists:or=false", "{'p':{'a':1}}", HOLDS, HOLDS},
    {"p:ne:or=keep&p:exists:or=false", "{'p':[ ]}", HOLDS, HOLDS},
    {"p:ne:or=keep&p:exists:or=false", "{'p':['old','keep']}", HOLDS, AMBIGUITY_SPELLING},
    {"p:ne:or=keep&p:exists:or=false&p.0:exists:or=true", "{'p':['keep']}", HOLDS, HOLDS},
    {"p:ne:or=True&p:isNull:or=true", "{'p':true}", HOLDS, AMBIGUITY_SPELLING},
    {"p:ne:or=True&p:isNull:or=true", "{'p':false}", HOLDS, HOLDS},
    {"{'$or':[{'p':{'isNull':true}},{'p':{'ne':'17'}}]}", "{'p':17}", HOLDS, AMBIGUITY_SPELLING},
    {"{'$or':[{'p':{'isNull':true}},{'p':{'ne':'19.90'}}]}", "{'p':19.9}", HOLDS, AMBIGUITY_SPELLING},
    {"{'$or':[{'p':{'isNull':true}},{'p':{'notIn':[17,'17']}}]}", "{'p':17}", FAILS, FAILS},
    {"p:ne:or=keep&p:exists:or=false&p.0:exists=false", "{'p':['keep']}", FAILS, FAILS},
    {"{'$or':[{'p':{'isNull':true}},{'p':{'ne':'17'}}]}", "{'p':18}", HOLDS, HOLDS},
    {"{'$or':[{'p':{'isNull':true}},{'p':{'ne':'17'}},{'p':17}]}", "{'p':17}", HOLDS, HOLDS},
    {"{'$or':[{'p':{'isNull':true}},{'p':{'notIn':[1,9.9]}}]}", "{'p':'9.90'}", HOLDS, AMBIGUITY_SPELLING},
    {"{'$or':[{'p':{'isNull':true}},{'p':{'notIn':[1,9.9]}}]}", "{'p':'[1]'}", HOLDS, HOLDS},
    {"{'$or':[{'p':{'isNull':true}},{'p':{'notIn':[1,9.9]}}]}", "{'p':''}", HOLDS, HOLDS},
    {"{'$or':[{'p':{'isNull':true}},{'p':{'ne':true}}]}", "{'p':'TRUE'}", HOLDS, AMBIGUITY_SPELLING},
    {"p:neField:or=q&p:isNull:or=true&q:isNull:or=true", "{'p':1,'q':'1'}", HOLDS, HOLDS},
    {"p:ne=keep&q:eq=1", "{'p':['keep'],'q':2}", FAILS, FAILS},
    {"p:notContains=keep", "{'p':['old']}", HOLDS, HOLDS},
    {"p:notContains=keep", "{'p':[ {'name':'keep'}]}", HOLDS, AMBIGUITY_TYPE},
    {"p:notContains=1", "{'p':[2]}", HOLDS, HOLDS},
    {"{'p':{'notContains':'1'}}", "{'p':[1,2]}", HOLDS, AMBIGUITY_TYPE},
    {"{'p':{'notContains':'1'}}", "{'p':[ ]}", HOLDS, HOLDS},
    {"p:notContains=5", "{'p':5}", HOLDS, AMBIGUITY_TYPE},
    {"{'p':{'ne':5}}", "{'p':'5'}", HOLDS, AMBIGUITY_TYPE},
    {"{'$and':[{'p':{'ne':5}},{'p':{'ne':'5'}}]}", "{'p':'6'}", HOLDS, HOLDS},
    {"{'$not':{'p':{'gte':5}}}", "{'p':'9'}", HOLDS, AMBIGUITY_TYPE},
    {"{'$not':{'p':{'any':{'q':1}}}}", "{'p':[{'q':'1'}]}", HOLDS, AMBIGUITY_TYPE},
    {"{'$not':{'p':{'any':{'q':1}}}}", "{'p':{'q':1}}", HOLDS, AMBIGUITY_TYPE},
    {"{'$not':{'p':{'any':{'q':{'ne':1}}}}}", "{'p':[{'q':'1'}]}", FAILS, FAILS},
    {"{'p':{'ne':[]}}", "{'p':[1]}", HOLDS, HOLDS},
    {"p:contains=''", "{'p':'oar'}", HOLDS, AMBIGUITY_EMPTY},
    {"p:contains=''", "{'p':['oar','']}", HOLDS, HOLDS},

    /* numbers in strings */
    {"p:lt=5", "{'p':'19.90'}", FAILS, AMBIGUITY_NUMBER},
    {"p:gt=5", "{'p':'10'}", HOLDS, AMBIGUITY_NUMBER},
    {"p:gt=5", "{'p':'5.00'}", FAILS, AMBIGUITY_NUMBER},
    {"p:lte=-5", "{'p':'-1.5'}", FAILS, AMBIGUITY_NUMBER},
    {"p:lt=5", "{'p':'4.90'}", HOLDS, HOLDS},
    {"p:lt=5", "{'p':'+.5'}", HOLDS, HOLDS},
    {"p:lt=5", "{'p':'00\\u0034'}", HOLDS, HOLDS},
    {"p:lt=5", "{'p':'1e0'}", FAILS, FAILS},
    {"p:lt=5", "{'p':'-'}", FAILS, FAILS},
    {"p:gt=5", "{'p':'n/a'}", FAILS, FAILS},
    {"p:lt='5'", "{'p':'19.90'}", HOLDS, HOLDS},
    {"p.*:lt=5", "{'p':['19.90',3]}", HOLDS, HOLDS},
    {"{'p':{'lt':5}}", "{'p':'4'}", FAILS, FAILS},
    {"{'$or':[{'p':{'lt':5}},{'p':{'lt':'5'}}]}", "{'p':'19.90'}", HOLDS, AMBIGUITY_NUMBER},
    {"{'$or':[{'q':{'lt':5}},{'p':{'lt':'5'}}]}", "{'p':'19.90'}", HOLDS, HOLDS},

    /* times */
    {"p:lt=2026-03-01T12:00:00Z", "{'p':'2026-03-01T08:00:00-05:00'}", FAILS, FAILS},
    {"p:lt=2026-03-01T12:00:00Z", "{'p':'2026-03-01T14:00:00\\u002B03:00'}", HOLDS, HOLDS},
    {"p:lt=2026-03-01T12:00:00Z", "{'p':'2026-03-01 08:00:00-05'}", FAILS, FAILS},
    {"p:lt=2026-03-01T12:00:00Z", "{'p':'2026-03-01T12:30+01:00[Europe/Paris]'}", HOLDS, HOLDS},
    {"p:lt=2026-03-01T13:00:00 01:00", "{'p':'2026-03-01T12:30:00Z'}", FAILS, FAILS},
    {"p:gt=2026-03-01T12:00:00Z", "{'p':'2026-03-01T12:00:00.001Z'}", HOLDS, HOLDS},
    {"p:gte=2026-03-01T12:00:00Z", "{'p':'2026-03-01T12:00:00.000Z'}", HOLDS, HOLDS},
    {"p:lt=2026-03-01T12:00:00Z", "{'p':'2026-03-01 15:00:00'}", HOLDS, AMBIGUITY_ZONE},
    {"p:lt=2026-03-01T12:00:00Z", "{'p':'2026-02-28 15:00:00'}", HOLDS, HOLDS},
    {"p:gt=2026-03-01 10:00", "{'p':'2026-03-01T09:00:00Z'}", HOLDS, AMBIGUITY_ZONE},
    {"p:gt=2026-03-01T10:00", "{'p':'2026-03-01T10:00:00Z'}", HOLDS, AMBIGUITY_ZONE},
    {"p:lt=2026-03-02T01:00:00", "{'p':'2026-03-01T23:00:00-08:00'}", HOLDS, AMBIGUITY_ZONE},
    {"p:lt=2026-03-01T12:00:00", "{'p':'2026-03-01T10:00:00Z'}", HOLDS, HOLDS},
    {"p:lt=2026-03-01T12:00:00Z", "{'p':'2026-03-01 10:00:00'}", HOLDS, HOLDS},
    {"p:lt=2026-01-01", "{'p':'12/31/2027'}", HOLDS, AMBIGUITY_NO_DATE},
    {"p:lt=2026-01-01", "{'p':''}", HOLDS, AMBIGUITY_NO_DATE},
    {"p:lt=2026-01-01&p:ne=''", "{'p':''}", FAILS, FAILS},
    {"p:lt=2026-06-01T00:00:00Z", "{'p':'1900000000'}", HOLDS, AMBIGUITY_NO_DATE},
    {"p:gt=2026-01", "{'p':'never'}", HOLDS, AMBIGUITY_NO_DATE},
    {"p:lt=2026-01-01", "{'p':'never'}", FAILS, FAILS},
    {"p:lt=2026-01-01", "{'p':'2025'}", HOLDS, HOLDS},
    {"{'$not':{'p':{'lt':'2026-01-01'}}}", "{'p':'never'}", HOLDS, AMBIGUITY_NO_DATE},
    {"p:lte=2026-01-31", "{'p':'2026-01-31T15:00:00Z'}", HOLDS, AMBIGUITY_PERIOD},
    {"p:gt=2026-01-31", "{'p':'2026-01-31T15:00:00Z'}", FAILS, FAILS},
    {"{'$not':{'p':{'gt':'2026-01-31'}}}", "{'p':'2026-01-31T15:00:00Z'}", HOLDS, AMBIGUITY_PERIOD},
    {"p:lte=2026-01-31", "{'p':'2026-01-31'}", HOLDS, HOLDS},
    {"p:gt=2026-01-31", "{'p':'2026-01-31-b'}", HOLDS, AMBIGUITY_TIME_FORM},
    {"p:gt=2026-01-29", "{'p':'2026-01-31-b'}", HOLDS, HOLDS},
    {"p:gt=2026-01-31-a", "{'p':'2026-01-31-b'}", HOLDS, HOLDS},
    {"p:lt=2026-03-01T12:00:00Z", "{'p':'2026-03-01 23:00:00 +0000 UTC'}", HOLDS, AMBIGUITY_TIME_FORM},
    {"p:lt=2026-03-01T12:00:00Z", "{'p':'2026-03-02 00:30:00 +1400 LINT'}", FAILS, AMBIGUITY_TIME_FORM},
    {"p:lt=2026-03-01T12:00:00Z", "{'p':'2026-02-28T24:00:00Z'}", HOLDS, AMBIGUITY_TIME_FORM},
    {"p:lt=2026-03-01T12:00:00Z", "{'p':'2026-02-27 23:00:00 +0000 UTC'}", HOLDS, HOLDS},
    {"p:lt=2026-03-01T12:00:00Z", "{'p':'2026-03-03 00:00:00 +0000 UTC'}", FAILS, FAILS},
    {"p:lte=2026", "{'p':'2026-12-31'}", HOLDS, AMBIGUITY_PERIOD},
    {"p:gt='1000'", "{'p':'10001'}", HOLDS, HOLDS},
    {"p:lt=2026", "{'p':'2025-12-31'}", HOLDS, HOLDS},
    {"p:lt=now", "{'p':'2030-01-01'}", HOLDS, AMBIGUITY_NO_TIME},
    {"p:gt=now", "{'p':'2030-01-01'}", FAILS, AMBIGUITY_NO_TIME},
    {"p:lt=3/1/2026", "{'p':'2026-02-01'}", HOLDS, AMBIGUITY_NO_TIME},
    {"p:lt=2026-3-1", "{'p':'2026-12-01'}", HOLDS, AMBIGUITY_NO_TIME},
    {"p:lt=2026-02-30", "{'p':'2026-01-01'}", HOLDS, AMBIGUITY_NO_TIME},
    {"p:gt=1772357400", "{'p':'2026-03-01T09:29:00Z'}", FAILS, AMBIGUITY_NO_TIME},
    {"p:lt=3/1/2026", "{'p':'2/1/2027'}", HOLDS, HOLDS},
    {"{'p':{'gt':''}}", "{'p':'2026-01-01'}", HOLDS, AMBIGUITY_NO_TIME},
    {"{'p':{'gt':''}}", "{'p':'oar'}", HOLDS, HOLDS},
    {"{'$not':{'p':{'gte':'3/1/2026'}}}", "{'p':'2026-04-01'}", HOLDS, AMBIGUITY_NO_TIME},

    /* names in arrays */
    {"m.user:eq=ada", "{'m':[{'role':1},{'user':'ada'}]}", HOLDS, HOLDS},
    {"m.user:ne=ada", "{'m':[{'user':'bo'},{'user':'ada'}]}", FAILS, FAILS},
    {"m.user:exists=false", "{'m':[{'user':'ada'}]}", FAILS, FAILS},
    {"m.to.k:eq=1", "{'m':[[{'to':[{'k':1}]}]]}", HOLDS, HOLDS},
    {"m.*.to.k:eq=1", "{'m':[{'to':[{'k':1}]}]}", HOLDS, HOLDS},
    {"m.0:eq=1", "{'m':[[1]]}", FAILS, FAILS},
    {"{'m.to':{'any':{'k':1}}}", "{'m':[{'to':[{'k':1}]}]}", HOLDS, HOLDS},
};

TEST(only_a_match_by_accident_is_ambiguous) {
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    struct query query = read_query(rows[i].filter);
    struct bytes message = {0};
    assert_false(query_overreaches(&query, &message));
    const int in_read = evaluate(&query, rows[i].document, 1, &message);
    query_mark_ambiguities(&query, slice_of(""));
    const int in_steps = evaluate(&query, rows[i].document, 1, &message);
    if (in_read != rows[i].in_read || in_steps != rows[i].in_change ||
        evaluate(&query, rows[i].document, SIZE_MAX, &message) != in_steps)
      fail_msg("%s of %s: %d and %d", rows[i].filter, rows[i].document, in_read, in_steps);
    assert_int_equal(message.n > 0, in_steps > HOLDS);
    bytes_close(&message);
    query_close(&query);
  }
}

TEST(a_field_that_the_patch_writes_may_be_new) {
  static const struct {
    const char *filter, *patch;
    bool may_be_misspelt;
  } patches[] = {
      {"done:ne=true", "", true},
      {"done:ne=true", "{'other':1}", true},
      {"done:ne=true", "{'\\u0064one':true}", false},
      {"done:ne=true", "[{'op':'add','path':'/done','value':true}]", false},
      {"done:ne=true", "[1,{'path':2},{'path':'done'},{'op':'remove','path':'/don'}]", true},
      {"a.done:ne=true", "{'a':{'other':1}}", true},
      {"a.done:ne=true", "{'a':{'done':true}}", false},
      {"a.done:ne=true", "{'a':[{'done':true}]}", false},
      {"a.*.done:ne=true", "[{'op':'add','path':'/a/0/done','value':true}]", false},
      {"a.done:ne=true", "[{'op':'add','path':'/a/0/other','value':true}]", true},
      {"done:isNull=true", "", true},
      {"done:exists=false", "{'done':true}", false},
      {"done:exists=true", "", false},
      {"id:ne=7", "", false},
  };
  for (size_t i = 0; i < sizeof patches / sizeof *patches; i++) {
    struct query query = read_query(patches[i].filter);
    query_mark_ambiguities(&query, slice_of(requoted(patches[i].patch)));
    if (((query.ambiguities & (AMBIGUITY_MISSING | AMBIGUITY_MISSPELT)) != 0) != patches[i].may_be_misspelt)
      fail_msg("%s and %s", patches[i].filter, patches[i].patch);
    query_close(&query);
  }
}

TEST(an_ordinary_change_needs_no_check) {
  struct query query = read_query("{'a':1,'b.c':{'lt':5},'d':{'isNull':false},'e':{'exists':true}}");
  query_mark_ambiguities(&query, slice_of("{}"));
  assert_int_equal(query.ambiguities, 0);
  query_close(&query);
}

TEST(ne_takes_no_list) {
  enum { REFUSED = 4 };
  static const char *const filters[] = {
      "p:ne=a,b",       "p:ne=[a]",   "p:notContains=a,b", "p:notContains=['a']", "p:notContains='a,b'",
      "p:contains=a,b", "p:ne='a,b'", "p:notIn=a,b",       "{'p':{'ne':'a,b'}}"};
  for (size_t i = 0; i < sizeof filters / sizeof *filters; i++) {
    struct query query = read_query(filters[i]);
    struct bytes message = {0};
    assert_int_equal(query_overreaches(&query, &message), i < REFUSED);
    bytes_close(&message);
    query_close(&query);
  }
}

TEST(some_nulls_are_only_for_reads) {
  static const struct {
    const char *filter, *document;
    int in_read;
  } reads[] = {
      {"{'p':{'ne':null}}", "{}", FAILS},
      {"{'p':{'ne':null}}", "{'p':null}", FAILS},
      {"{'p':{'ne':null}}", "{'p':[1]}", HOLDS},
      {"p:ne=null", "{'p':'null'}", FAILS},
      {"p:contains=null", "{'p':'annulled'}", HOLDS},
      {"p:notContains=null", "{'p':[null]}", FAILS},
      {"p:notIn=a,null", "{}", FAILS},
      {"p:notIn=a,null", "{'p':5}", HOLDS},
      {"p:ne:or=null&q:eq:or=1", "{'q':2}", FAILS},
      {"{'p':{'any':{'ne':null}}}", "{'p':[null]}", FAILS},
      {"{'p':{'any':{'ne':null}}}", "{'p':[null,{'ne':null}]}", HOLDS},
  };
  for (size_t i = 0; i < sizeof reads / sizeof *reads; i++) {
    struct query query = read_query(reads[i].filter);
    struct bytes message = {0};
    assert_int_equal(evaluate(&query, reads[i].document, 1, &message), reads[i].in_read);
    assert_true(query_overreaches(&query, &message));
    assert_non_null(strstr(bytes_text(&message), "with null"));
    bytes_close(&message);
    query_close(&query);
  }
}

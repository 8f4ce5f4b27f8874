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

TEST(only_a_match_by_accident_has_a_doubt) {
  static const struct {
    const char *filter, *document;
    bool has_doubt;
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
    struct judge judge = {.query = &query, .checks_doubts = true};
    struct bytes fault = {0};
    const char *filter = requoted(rows[i].filter);
    const struct slice name = {filter, strcspn(filter, "=")}, value = slice_of(filter + name.n + 1);
    assert_true(slice_is(name, "filter") ? query_add_json(&query, value, &fault)
                                         : query_add_condition(&query, name, value, &fault));
    query_finish(&query, seed);
    assert_false(query_overreaches(&query, &fault));
    judge_begin(&judge, slice_of(requoted(rows[i].document)));
    enum judgement judgement = JUDGEMENT_MORE;
    while (judgement == JUDGEMENT_MORE) judgement = judge_step(&judge, &(size_t){1});
    if (judgement != JUDGEMENT_HOLDS || (judge.doubt != NULL) != rows[i].has_doubt)
      fail_msg("%s of %s", rows[i].filter, rows[i].document);
    judge_close(&judge);
    query_close(&query);
  }
}

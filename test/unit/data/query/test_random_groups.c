/* Goal: an index never changes the bytes or the etag of groups. Method: two collections get the same random
 * documents, and one has indexes. Both answer the same random reads, in slices of random size. The plans show
 * that each kind of read has come from an index, with and without a limit.
 *
 * CORACLE_TEST_SEEDS=N runs the seeds from 1 to N. */
#include <inttypes.h>
#include <stdlib.h>

#include "api_client.h"
#include "base/random.h"
#include "churn.h"
#include "switches.h"
#include "unit.h"

#define PICK(w, from) (from)[below(w, sizeof(from) / sizeof *(from))]
#define TEN(text) text text text text text text text text text text
#define X120 TEN("xxxxxxxxxxxx")

enum { SEEDS = 12, DOCUMENTS = 300, ROUNDS = 6 };

/* The ways in which a kind of read must have been served. */
enum {
  WITH_LIMIT = 1 << 0, /* by an index */
  WITHOUT_LIMIT = 1 << 1,
  PARTLY_READ = 1 << 2, /* an index has saved reading some of the documents */
  UNREAD = 1 << 3,      /* or all of them */
  FILTERED = 1 << 4,
  INTERSECTED = 1 << 5,     /* other indexes have decided the filters */
  WITH_DOUBTS = 1 << 6,     /* and some documents were read too */
  FEW_ARRAYS_READ = 1 << 7, /* less than half of all documents were read, although most have arrays */
  BY_INDEX = WITH_LIMIT | WITHOUT_LIMIT | PARTLY_READ,
  ALL_READ = WITH_LIMIT | FILTERED,
  ONLY_WITH_LIMIT = ALL_READ | PARTLY_READ,
  AT_ENDS = BY_INDEX | FILTERED,
  WITH_SPELLINGS = AT_ENDS | INTERSECTED | WITH_DOUBTS,
  IN_KEYS = WITH_SPELLINGS | UNREAD,
  BY_ELEMENTS = AT_ENDS | INTERSECTED | FEW_ARRAYS_READ,
};

static const struct {
  const char *fields;
  unsigned ways;
} kinds[] = {
    {"'group':'a'", IN_KEYS},
    {"'group':'b'", IN_KEYS},
    {"'group':'a,b'", IN_KEYS},
    {"'group':'b,a'", IN_KEYS},
    {"'group':'a:2'", IN_KEYS},
    {"'group':'a:126'", IN_KEYS},
    {"'group':'a:1,b'", IN_KEYS},
    {"'group':'a,b:1'", IN_KEYS},
    {"'group':'/*'", IN_KEYS},
    {"'group':'a','buckets':[-1.5,0,1.0,7,1e2,1e70]", IN_KEYS},
    {"'group':'a','buckets':['','ab','b','xxx','\\u00e9']", IN_KEYS},
    {"'group':'a,b','buckets':'1,10,20'", IN_KEYS},
    {"'group':'b,a','buckets':'1,10,20'", IN_KEYS},
    {"'min':'a'", AT_ENDS},
    {"'max':'a'", AT_ENDS},
    {"'min':'a','max':'a'", AT_ENDS},
    {"'group':'a','min':'b','max':'b'", AT_ENDS},
    {"'group':'k','max':'a'", AT_ENDS},
    {"'sum':'n'", IN_KEYS},
    {"'sum':'k,n','avg':'n'", IN_KEYS},
    {"'group':'a','sum':'k','avg':'k'", IN_KEYS},
    {"'group':'a','avg':'n'", IN_KEYS},
    {"'group':'a:1','sum':'n'", IN_KEYS},
    {"'group':'k','sum':'n'", IN_KEYS},
    {"'group':'n','sum':'n'", IN_KEYS},
    {"'group':'n','buckets':[-1,1,20],'sum':'n'", IN_KEYS},
    {"'group':'k','sum':'n','min':'n','max':'n'", WITH_SPELLINGS},
    {"'min':'a,b','max':'b'", WITH_SPELLINGS},
    {"'max':'n'", WITH_SPELLINGS},
    {"'group':'k','max':'a,b'", WITH_SPELLINGS},
    {"'group':'t'", BY_ELEMENTS},
    {"'group':'t.*'", BY_ELEMENTS},
    {"'group':'u.*.v'", BY_ELEMENTS},
    {"'group':'a.*'", 0},
    {"'group':'t:1'", 0},
    {"'group':'a:1','max':'a'", AT_ENDS},
    {"'group':'a:1','max':'u'", ONLY_WITH_LIMIT},
    {"'count_distinct':'k'", IN_KEYS},
    {"'count_distinct':'a'", IN_KEYS},
    {"'count_distinct':'b'", IN_KEYS},
    {"'group':'a','count_distinct':'b'", IN_KEYS},
    {"'group':'k','count_distinct':'a'", IN_KEYS},
    {"'group':'a:1','count_distinct':'a,b'", IN_KEYS},
    {"'group':'k','count_distinct':'n','max':'n'", WITH_SPELLINGS},
    {"'group':'a:1','count_distinct':'t'", ALL_READ},
    {"'min':'id','max':'id'", BY_INDEX},
    {"'max':'a.*'", 0},
};
enum { KINDS = sizeof kinds / sizeof *kinds };

struct world {
  uint64_t seed;
  struct random random;
  struct client client;
  struct churn churn;
  size_t churned_slice;
  size_t odd_percent; /* of the values are containers, or too long for a key */
  unsigned seen_ways[KINDS];
  size_t refusals_n;
};

static size_t below(struct world *w, size_t limit) {
  return (size_t)random_below(&w->random, limit);
}

/* The tests write JSON with single quotes. */
static const char *as_json(struct bytes *text) {
  for (size_t i = 0; i < text->n; i++)
    if (text->data[i] == '\'') text->data[i] = '"';
  return bytes_text(text);
}

static const char *pick_value(struct world *w) {
  static const char *const scalars[] = {"null",
                                        "true",
                                        "false",
                                        "0",
                                        "-0",
                                        "0.0",
                                        "1",
                                        "1.0",
                                        "10e-1",
                                        "0.1e1",
                                        "100",
                                        "1e2",
                                        "-1.50",
                                        "-15e-1",
                                        "-101",
                                        "0.007",
                                        "1e21",
                                        "1e70",
                                        "-1.25e-60",
                                        "9007199254740993",
                                        "9007199254740992",
                                        "''",
                                        "'1'",
                                        "'a'",
                                        "'A'",
                                        "'\\u0061'",
                                        "'ab'",
                                        "'abc'",
                                        "'aB'",
                                        "'b\\n\\''",
                                        "'a\\u0000'",
                                        "'a\\u0001b'",
                                        "'\\u00e9'",
                                        "'\xc3\xa9'",
                                        "'\xc3\xa9t\xc3\xa9'",
                                        "'\\u00e9t\\u00e9'",
                                        "'xx'",
                                        ("'" X120 "xxxxxx'")};
  static const char *const odd[] = {"[]",
                                    "{}",
                                    "[1,1.0,'a']",
                                    "[null,1,{}]",
                                    "['ab',-999,'\\uffff']",
                                    "[3,25,26]",
                                    "[" TEN("5,8,5,9,") "6]",
                                    "'" X120 "xxxxxxx'",
                                    "'" X120 "xxxxxxxa'",
                                    "'" X120 "xxxxxxxb'",
                                    "'" X120 "xxxxx\\u20ac'",
                                    "'" X120 "xxxxx\\u20ad'",
                                    "1." TEN(TEN("000")) "1",
                                    "1." TEN(TEN("000")) "2",
                                    "-1." TEN(TEN("500")) "1",
                                    "1e40000",
                                    "-1e40000",
                                    "-2e40000",
                                    "1e-40000"};
  return below(w, 100) < w->odd_percent ? PICK(w, odd) : PICK(w, scalars);
}

static void append_value(struct world *w, struct bytes *out) {
  if (below(w, 3) == 0)
    bytes_append_u64(out, below(w, 30));
  else
    bytes_append_string(out, pick_value(w));
}

static void append_field(struct world *w, const char *name, struct bytes *out) {
  if (below(w, 12) == 0) return;
  bytes_printf(out, ",'%s':", name);
  append_value(w, out);
}

/* A sum refuses huge numbers. test_group_keys.c has that case. Some seeds have a few unfit values. */
static void append_summed_field(struct world *w, struct bytes *out) {
  static const char *const numbers[] = {
      "999999999.999999999", "-1234567890.0123456789", "5e-46", "-15e-46", "4.9e-46", "9.9e44", "-0.1"};
  const char *value = below(w, 4) == 0 ? PICK(w, numbers) : pick_value(w);
  const bool is_fit =
      strpbrk(value, "'{") == NULL && strcmp(value, "true") != 0 && strcmp(value, "false") != 0;
  if (!is_fit && (w->seed % 4 != 1 || below(w, 60) > 0)) return;
  if (strstr(value, "e70") == NULL && strstr(value, "e40000") == NULL) bytes_printf(out, ",'n':%s", value);
}

/* Mostly appends an array, whose elements have the text `before` and `after` around their values. */
static void append_array(struct world *w, const char *name, const char *before, const char *after,
                         struct bytes *out) {
  if (below(w, 10) == 0) {
    append_field(w, name, out);
    return;
  }
  bytes_printf(out, ",'%s':[", name);
  for (size_t n = below(w, 50) == 0 ? 40 : below(w, 4); n > 0; n--) {
    bytes_append_string(out, before);
    const size_t start = out->n;
    append_value(w, out);
    if (*before == '\0' && out->data[start] == '[') { /* test_groups.c has the refusal of an inner array */
      out->n = start;
      bytes_append_string(out, "{}");
    }
    bytes_printf(out, "%s%s", after, n > 1 ? "," : "");
  }
  bytes_append_string(out, "]");
}

static void fill_collections(struct world *w) {
  static const char *const indexes[] = {"a,b",   "k,a",   "%2F*", "a.*", "u.*.v", "t,k", "k,n",   "a",
                                        "b,a,k", "k,a,b", "a,k",  "t",   "t.*",   "n",   "a,b,n", "n,k,a"};
  enum { ALWAYS_DECLARED = 7 };
  struct client *c = &w->client;
  struct bytes text = {0};
  for (size_t i = 0; i < DOCUMENTS; i++) {
    bytes_printf(&text, w->seed % 3 == 0 ? "{'id':%zu" : "{'id':'d%zu'", i);
    if (i == 0 && w->odd_percent > 5) { /* an index does not look for values behind so much text */
      bytes_append_string(&text, ",'filler':[");
      for (size_t n = 0; n < 90; n++) bytes_append_string(&text, TEN(TEN("0,")));
      bytes_append_string(&text, "0]");
    }
    append_field(w, "a", &text);
    append_field(w, "b", &text);
    append_field(w, "*", &text);
    append_summed_field(w, &text);
    append_array(w, "t", "", "", &text);
    append_array(w, "u", "{'v':", "}", &text);
    bytes_printf(&text, ",'k':%zu}\n", below(w, 4));
  }
  ask(c, "POST", "/v1/collections/plain", "Content-Type: application/x-ndjson\r\n", as_json(&text));
  ask(c, "POST", ITEMS, "Content-Type: application/x-ndjson\r\n", as_json(&text));
  for (size_t i = 0; i < sizeof indexes / sizeof *indexes; i++) {
    if (i >= ALWAYS_DECLARED && below(w, 2) == 0) continue;
    text.n = 0;
    bytes_printf(&text, ITEMS "/indexes/%s", indexes[i]);
    ask(c, "PUT", bytes_text(&text), NULL, NULL);
    assert_int_equal(c->status / 100, 2);
  }
  bytes_close(&text);
}

static const char *read_groups(struct client *c, const char *collection, const char *fields,
                               const char *more) {
  struct bytes body = {0};
  bytes_printf(&body, "{'reads':[{'path':'%s',%s%s}]}", collection, fields, more);
  ask(c, "POST", "/v1/reads", JSON, as_json(&body));
  if (c->status != 200) fail_msg("%s: %s", fields, c->body);
  bytes_close(&body);
  return c->body;
}

static unsigned long number_after(const char *text, const char *name) {
  return strtoul(strstr(text, name) + strlen(name), NULL, 10);
}

static void churn_once_between_slices(struct client *c) {
  struct world *w = (struct world *)(void *)((char *)c - offsetof(struct world, client));
  if (c->slices < w->churned_slice) return;
  c->between = NULL;
  churn_indexes(&w->churn, &w->random, c->replica, NULL);
}

static void append_having(struct world *w, size_t kind, struct bytes *out) {
  static const char *const tests[] = {"{'gt':1}", "{'lt':4}", "{'ne':2}", "{'in':[1,3,7]}"};
  const char *fields = kinds[kind].fields, *name = "count";
  if (strstr(fields, "'sum':'n") != NULL && below(w, 2) == 0) name = "sum.n";
  if (strstr(fields, "'max':'a'") != NULL && below(w, 2) == 0) name = "max.a";
  if (strstr(fields, "'group':'a'") != NULL && below(w, 3) == 0) name = "a";
  bytes_printf(out, ",'having':{'%s':%s}", name, PICK(w, tests));
}

/* Returns false if the scan meets no unfit value. Otherwise each plan must refuse the read too, although it
 * may name another document. */
static bool compare_refusal(struct world *w, const char *fields) {
  enum { PLANS = 6 };
  struct client *c = &w->client;
  struct bytes body = {0};
  bool is_refused = true;
  for (size_t plan = 0; plan <= PLANS && is_refused; plan++, body.n = 0) {
    api_disable_plans(c->api, NO_ADVICE | (plan > 1 ? (unsigned)below(w, NO_ADVICE) : 0));
    bytes_printf(&body, "{'reads':[{'path':'%s',%s}]}", plan == 0 ? "plain" : "items", fields);
    ask(c, "POST", "/v1/reads", JSON, as_json(&body));
    is_refused = c->status == 400 && strstr(c->body, "takes only numbers") != NULL;
    if (plan > 0 && !is_refused) fail_msg("seed %" PRIu64 ": %s\n%.400s", w->seed, fields, c->body);
  }
  api_disable_plans(c->api, NO_ADVICE);
  bytes_close(&body);
  w->refusals_n += is_refused;
  return is_refused;
}

static void compare_read(struct world *w, size_t kind, bool has_limit) {
  static const char *const filters[] = {"'k:eq=1'",
                                        "'k:in=0,2'",
                                        "'k:gt=0'",
                                        "'a:gte=1'",
                                        "'a:ne=ab'",
                                        "'a:notIn=1,7,abc'",
                                        "'a:lt=20','a:gt=0'",
                                        "'a:exists=true'",
                                        "'a:prefix=a'",
                                        "'a:in=0,1,a,100','k:ne=1'",
                                        "'k:eq=2','a:lte=b'",
                                        "'b:eq=1'",
                                        "'a:startsWith=A'",
                                        "'a:contains=5'",
                                        "'t:contains=5'",
                                        "'t:containsAny=1,2,3,4,5,6'",
                                        "'k:gt=0','a:ne=ab'",
                                        "'k:lt=3','n:gt=0'",
                                        "'id:gt=d2'",
                                        "'a:eq:or=1','k:eq:or=1'",
                                        ("'a:lte=" X120 "xxxxxxxa'")};
  static const size_t budgets[] = {20, 1000, 0, 0};
  struct client *c = &w->client;
  struct bytes fields = {0};
  const bool has_filter = below(w, 2) == 0;
  const char *orders[] = {"-count", "-count", "count", "count"};
  if (strstr(kinds[kind].fields, "'group':'a") != NULL && strstr(kinds[kind].fields, "a.*") == NULL)
    orders[3] = below(w, 2) ? "-a" : "-count,-a";
  if (strstr(kinds[kind].fields, "'sum':'k") != NULL) orders[0] = "-sum.k";
  if (strstr(kinds[kind].fields, "'sum':'n") != NULL) orders[0] = "-sum.n";
  bytes_append_string(&fields, kinds[kind].fields);
  if (has_filter) bytes_printf(&fields, ",'where':[%s]", PICK(w, filters));
  if (below(w, 4) > 0) bytes_printf(&fields, ",'sort':'%s'", PICK(w, orders));
  if (below(w, 5) == 0) bytes_append_string(&fields, ",'collation':'caseless'");
  if (below(w, 4) == 0) bytes_append_string(&fields, ",'nulls':'last'");
  const bool has_having = below(w, 3) == 0;
  if (has_having) append_having(w, kind, &fields);
  if (has_limit) bytes_printf(&fields, ",'limit':%zu", 1 + below(w, below(w, 2) ? 5 : 60));
  if (below(w, 5) == 0) bytes_printf(&fields, ",'offset':%zu", below(w, 9));
  if (strstr(kinds[kind].fields, "n'") != NULL && w->seed % 4 == 1 &&
      compare_refusal(w, bytes_text(&fields))) {
    bytes_close(&fields);
    return;
  }

  struct bytes body = {0};
  bytes_printf(&body, "{'reads':[{'path':'items',%s}]}", bytes_text(&fields));
  assert_same_under_switches(c, "POST", "/v1/reads", JSON, as_json(&body));
  bytes_close(&body);
  char *expected = strdup(read_groups(c, "plain", bytes_text(&fields), ""));
  c->budget = PICK(w, budgets);
  const bool churns = below(w, 3) == 0;
  w->churned_slice = below(w, 30);
  if (churns) c->between = churn_once_between_slices;
  const char *found = read_groups(c, "items", bytes_text(&fields), "");
  /* The revision is a later one if the churn has come before the read took its view. */
  w->churn.old_views += churns && c->between == NULL && strcmp(found, expected) == 0;
  if (strcmp(strstr(found, "\"results\""), strstr(expected, "\"results\"")) != 0)
    fail_msg("seed %" PRIu64 ": %s\n%.400s\n%.400s", w->seed, bytes_text(&fields), expected, c->body);
  c->budget = 0;
  c->between = NULL;
  /* By the estimates, so few groups are not worth a walk that reads every document. */
  if (kinds[kind].ways == ONLY_WITH_LIMIT || kinds[kind].ways == ALL_READ)
    api_disable_plans(c->api, NO_ADVICE | NO_ESTIMATES);
  const char *plan = read_groups(c, "items", bytes_text(&fields), ",'explain':true");
  if (strstr(plan, "\"method\":\"groups\"") != NULL) {
    const unsigned long examined = number_after(plan, "\"examined\":");
    const bool is_intersected = strstr(plan, "\"intersected\"") != NULL && has_filter;
    unsigned *seen = &w->seen_ways[kind];
    *seen |= has_limit || has_having ? WITH_LIMIT : WITHOUT_LIMIT; /* both keep only some groups */
    if (has_filter) *seen |= FILTERED;
    if (examined == 0) *seen |= UNREAD;
    if (examined > 0 && examined < number_after(plan, "\"candidates\":")) *seen |= PARTLY_READ;
    if (is_intersected) *seen |= examined > 0 ? INTERSECTED | WITH_DOUBTS : INTERSECTED;
    if (!has_filter && examined < DOCUMENTS / 2) *seen |= FEW_ARRAYS_READ;
  }
  free(expected);
  bytes_close(&fields);
}

TEST(indexes_do_not_change_groups) {
  static const size_t odd_percents[] = {0, 2, 0, 25};
  const char *seeds = getenv("CORACLE_TEST_SEEDS");
  struct world w = {0};
  for (w.seed = 1; w.seed <= SEEDS || (seeds != NULL && w.seed <= strtoull(seeds, NULL, 10)); w.seed++) {
    w.random = (struct random){w.seed};
    w.odd_percent = odd_percents[w.seed % 4];
    client_open(&w.client, LEADER, API_REDIRECT);
    fill_collections(&w);
    for (size_t round = 0; round < ROUNDS; round++)
      for (size_t kind = 0; kind < KINDS; kind++) compare_read(&w, kind, round % 3 > 0);
    client_close(&w.client);
  }
  assert_all_churn_has_happened(&w.churn);
  assert_true(w.refusals_n > 0);
  for (size_t kind = 0; kind < KINDS; kind++)
    if ((kinds[kind].ways & ~w.seen_ways[kind]) != 0 ||
        (kinds[kind].ways == ONLY_WITH_LIMIT && w.seen_ways[kind] & WITHOUT_LIMIT))
      fail_msg("%s: the ways %#x were taken, not %#x", kinds[kind].fields, w.seen_ways[kind],
               kinds[kind].ways);
}

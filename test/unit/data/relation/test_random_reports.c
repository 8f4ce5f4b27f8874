/* Goal: a joined or computed field acts like a stored one, whatever the indexes, plans, costs, spare memory
 * and slices, and whatever is written meanwhile. A report may be cancelled at any step.
 *
 * Method: the collection `flat` stores the documents of `kids` with their joins and computed fields. Each
 * random request goes to `flat` as it is, and to `kids` with the joins; both must give the same pages. With
 * unfit values, `kids` must give the same pages or refusals under all plans. CORACLE_TEST_SEEDS=N runs the
 * seeds from 1 to N. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/random.h"
#include "base/simulated.h"
#include "query/costs.h"
#include "relation_case.h"
#include "spare_memory.h"

#define PICK(from) (from)[below(COUNT(from))]
#define NDJSON "Accept: application/x-ndjson\r\n"

enum { SEEDS = 8, KIDS = 300, MUMS = 60, CLUBS = 6, REQUESTS = 60, PAGES_MAX = 3, LONG_BYTES = 2500 };

static struct random random_numbers;
static size_t unfit_per_mille; /* of the values of n and tags */

static size_t below(size_t n) {
  return (size_t)random_below(&random_numbers, n);
}

extern const struct tunable __start_coracle_tunables[], __stop_coracle_tunables[];

static void set_costs(uint64_t seed) {
  for (const struct tunable *t = __start_coracle_tunables; t < __stop_coracle_tunables; t++) {
    if (strncmp(t->name, "COST_", strlen("COST_")) != 0) continue;
    struct random of_name = {seed}; /* all definitions of one name get the same value */
    for (const char *at = t->name; *at != '\0'; at++) of_name.state = random_next(&of_name) + (uint8_t)*at;
    const uint32_t values[] = {t->usual, t->least, t->most};
    *t->variable = values[seed == 0 ? 0 : random_below(&of_name, COUNT(values))];
  }
}

/* ---- Documents ---- */

static void append_reference(size_t reach, struct bytes *out) {
  static const char *const forms[] = {"'%zu'", "%zu.0", "null", "[%zu]", "%zu.5", "'none'"};
  char text[32];
  const size_t id = below(reach + reach / 8);
  const char *form = below(6) == 0 ? PICK(forms) : "%zu", *hole = strstr(form, "%zu");
  if (hole != NULL) snprintf(text, sizeof text, "%.*s%zu%s", (int)(hole - form), form, id, hole + 3);
  bytes_append_string(out, hole != NULL ? text : form);
}

static void store_random(struct client *c, const char *collection, size_t id, size_t parents_n) {
  static const char *const numbers[] = {"0",
                                        "1",
                                        "1.0",
                                        "2",
                                        "3",
                                        "-2.50",
                                        "1e1",
                                        "0.1",
                                        "null",
                                        "9223372036854775807",
                                        "0.1234567890123456789012345"};
  static const char *const unfit[] = {"'2'", "[1,2]", "true", "{}", "['oar',3]"};
  static const char *const words[] = {"'oar'",       "'Oar'", "'\\u006far'", "'sail'",
                                      "'\xc3\x96l'", "''",    "null",        "2"};
  static const char *const tags[] = {"[]", "[1]", "[1,2,2]", "[4,3]", "2", "[null,0.5]"};
  static const char *const lines[] = {"[]", "[{'n':1},{'n':2,'s':'oar'}]", "[{'n':[2,3]},{}]", "{'n':3}",
                                      "[{'n':0}]"};
  struct bytes text = {0};
  bytes_printf(&text, "{'id':%zu,'up':", id);
  append_reference(parents_n, &text);
  for (size_t i = 0, n = below(4); i < n; i++) {
    bytes_append_string(&text, i == 0 ? ",'ups':[" : ",");
    append_reference(parents_n, &text);
    if (i + 1 == n) bytes_append_string(&text, "]");
  }
  if (below(9) > 0)
    bytes_printf(&text, ",'n':%s", below(1000) < unfit_per_mille ? PICK(unfit) : PICK(numbers));
  if (below(9) > 0) bytes_printf(&text, ",'s':%s", PICK(words));
  if (below(20) > 0) bytes_printf(&text, ",'name':'%c%zu'", below(2) ? 'a' : 'A', below(40));
  if (below(9) > 0)
    bytes_printf(&text, ",'tags':%s", below(1000) < unfit_per_mille ? PICK(unfit) : PICK(tags));
  if (below(9) > 0) bytes_printf(&text, ",'lines':%s", PICK(lines));
  if (below(3) == 0)
    bytes_append_string(&text, ",'mum':{'n':1,'s':'oar'},'total':2"); /* hidden by the read's */
  if (parents_n < MUMS && below(4) == 0) bytes_printf(&text, ",'text':'%0*zu'", LONG_BYTES, below(9));
  bytes_append_string(&text, "}");
  store(c, collection, bytes_text(&text));
  bytes_close(&text);
}

/* ---- Requests ---- */

#define MUM "'mum':{'one':'mums','by':'up'"
#define CLUB "'club':{'one':'clubs','by':'up'"

/* `numbers` are paths of numbers that the read finds. `sums` are the other paths that may be summed. */
static const struct model {
  const char *parameters, *paths[12], *numbers[4], *sums[3];
} models[] = {
    {"join={" MUM "}}&compute={'total':{'times':['n',{'ifNull':['mum.n',2]}]}}",
     {"mum.name", "mum.name", "mum.name", "mum.n", "mum.s", "mum.id", "mum.text", "mum.tags", "mum.tags.*",
      "mum.lines.n", "mum.lines.*.n", "mum.tags.0"},
     {"total"},
     {"n", "tags", "lines.n"}},
    {"join={" MUM ",'filter':{'n':{'ne':1}},'join':{" CLUB "},'kids':{'count':'kids','by':'ups.*'},"
     "'most':{'max':'kids','by':'up','of':'lines.n'}}}}",
     {"mum.name", "mum.s", "mum.n", "mum.club.s", "mum.club.n", "mum.club.text", "mum.club.lines.n",
      "mum.most"},
     {"mum.kids"},
     {"n"}},
    {"join={'mum':{'first':'mums','by':'ups.*','sort':'-n','join':{" CLUB "}}},"
     "'total':{'sum':'kids','by':'up','of':'n'},'mean':{'avg':'kids','by':'ups.*','of':'lines.*.n'},"
     "'least':{'min':'mums','by':'up','of':'text','filter':{'$has':{'one':'clubs','by':'up'}}}}"
     "&compute={'rest':{'minus':['total','mean']},'twice':{'plus':['rest','rest','mum.club.n']}}",
     {"mum.n", "mum.s", "mum.tags", "mum.club.name", "least"},
     {"total", "mean", "rest", "twice"},
     {"mum.n", "mum.tags", "mum.lines.n"}},
    {"join={" MUM "},'twin':{'one':'kids','by':'up','join':{" MUM
     "}}},'own':{'sum':'mums','by':'id','of':'tags'}}",
     {"mum.name", "mum.text", "mum.n", "twin.name", "twin.s", "twin.mum.s", "twin.mum.n"},
     {"own"},
     {"n", "tags"}},
};

static const char *pick_of(const char *const *paths, size_t n) {
  while (paths[n - 1] == NULL) n--;
  return paths[below(n)];
}
#define PICK_OF(paths) pick_of(paths, COUNT(paths))

static const char *pick_path(const struct model *m) {
  static const char *const stored[] = {"n", "s", "name", "tags", "id", "up"};
  const size_t choice = below(5);
  return choice == 0 ? PICK(stored) : choice == 1 ? PICK_OF(m->numbers) : PICK_OF(m->paths);
}

static void append_filter(const struct model *m, unsigned depth, struct bytes *out) {
  static const char *const on_numbers[] = {"1",
                                           "0",
                                           "{'isNull':true}",
                                           "{'gt':1}",
                                           "{'lte':2.0}",
                                           "{'ne':0}",
                                           "{'isNull':true,'exists':true}",
                                           "{'in':[1,2]}",
                                           "{'isNull':false}",
                                           "{'exists':true}",
                                           "{'notIn':[1,null]}",
                                           "{'gtField':'n'}",
                                           "{'neField':'mum.n'}"};
  static const char *const on_others[] = {"'oar'",
                                          "'a7'",
                                          "'2'",
                                          "{'prefix':'a1'}",
                                          "{'startsWith':'A2'}",
                                          "{'contains':2}",
                                          "{'contains':'A'}",
                                          "{'containsAny':[1,'oar']}",
                                          "{'eqCaseless':'OAR'}",
                                          "{'lt':'a2'}",
                                          "{'any':{'gt':1}}",
                                          "{'any':{'n':2}}",
                                          "{'eq':[1]}",
                                          "{'in':[]}",
                                          "{'eqField':'s'}"};
  const size_t choice = depth > 0 ? below(12) : 11;
  if (choice < 4) {
    bytes_append_string(out, choice < 2 ? "{'$or':[" : "{'$and':[");
    append_filter(m, depth - 1, out);
    bytes_append_string(out, ",");
    append_filter(m, depth - 1, out);
    bytes_append_string(out, "]}");
  } else if (choice == 4) {
    bytes_append_string(out, "{'$not':");
    append_filter(m, depth - 1, out);
    bytes_append_string(out, "}");
  } else if (choice == 5) {
    bytes_printf(out, "{'$has':{'one':'mums','by':'up','filter':{'n':%s}}}", on_numbers[below(6)]);
  } else if (below(3) == 0) {
    const char *path = PICK_OF(m->paths);
    bytes_printf(out, "{'%s':%s}", path, PICK(on_others));
  } else {
    const char *path = pick_path(m);
    bytes_printf(out, "{'%s':%s}", path, PICK(on_numbers));
  }
}

static void append_groups(const struct model *m, struct bytes *out) {
  const char *summed = below(2) == 0 || m == &models[1] ? PICK_OF(m->sums) : PICK_OF(m->numbers);
  bytes_printf(out, "&sum=%s&avg=%s", summed, summed);
  if (below(2) == 0) bytes_printf(out, "&max=%s", pick_path(m));
  if (below(3) == 0) bytes_printf(out, "&count_distinct=%s", pick_path(m));
  if (below(6) == 0) return;
  bytes_printf(out, "&group=%s", pick_path(m));
  const size_t choice = below(6);
  if (choice == 0) bytes_append_string(out, ":2");
  if (choice == 1) bytes_append_string(out, "&buckets=0,2,10");
  if (choice == 2) bytes_printf(out, ",%s", pick_path(m));
  if (below(3) == 0) bytes_printf(out, "&sort=-sum.%s", summed);
  if (below(3) == 0) bytes_append_string(out, "&having={'count':{'gt':2}}");
}

/* Appends the parameters, and returns the headers. */
static const char *draw_request(const struct model *m, struct bytes *out) {
  static const char *const limits[] = {"0", "1", "3", "3", "10", "50"};
  static const char *const conditions[] = {"eq=1", "lt=2", "in=2,3", "ne=1"};
  /* An export that fails has a status only in its first slice, so unfit values meet none. */
  size_t kind = below(10);
  if (unfit_per_mille > 0 && (kind == 0 || kind == 4)) kind = 9;
  bytes_printf(out, "limit=%s", PICK(limits));
  if (below(5) == 0) bytes_printf(out, "&offset=%zu", below(2) == 0 ? below(9) : below(KIDS));
  if (below(2) == 0) {
    bytes_append_string(out, "&filter=");
    append_filter(m, 2, out);
  } else if (below(3) == 0) {
    const char *path = pick_path(m);
    bytes_printf(out, "&%s:%s", path, PICK(conditions));
  }
  if (below(8) == 0) bytes_append_string(out, below(2) == 0 || kind == 0 ? "&q=oar&search=s" : "&match=oar");
  if (kind == 0) return NDJSON;
  if (kind < 4) {
    append_groups(m, out);
    return NULL;
  }
  for (size_t i = 0, n = below(4); i < n && i < 2; i++) {
    const char *path = pick_path(m);
    bytes_printf(out, "%s%s%s", i == 0 ? "&sort=" : ",", below(2) == 0 ? "-" : "", path);
    if (i + 1 == n && below(3) == 0) bytes_append_string(out, "&collation=caseless");
    if (i + 1 == n && below(3) == 0) bytes_append_string(out, "&nulls=last");
  }
  if (below(2) == 0) bytes_append_string(out, "&count=false");
  if (kind > 4) return NULL;
  bytes_printf(out, "&fields=id,%s", PICK_OF(m->paths));
  return "Accept: text/csv\r\n";
}

/* ---- Comparing ---- */

static struct bytes changed_mum; /* her former document, or empty */
static size_t changes_at_slice;

/* The read keeps its view, so it must not see this. */
static void change_mum(struct client *c) {
  if (c->slices != changes_at_slice) return;
  const char *id = quoted("%zu", below(MUMS));
  const struct store_record *mum = store_get(replica_store(c->replica), slice_of("mums"), slice_of(id));
  bytes_append_slice(&changed_mum, store_record_body(mum));
  store(c, "mums", quoted("{'id':%s,'up':1,'n':1,'name':'a0'}", id));
}

static void restore_mum(struct client *c) {
  if (changed_mum.n > 0) store(c, "mums", bytes_text(&changed_mum));
  bytes_close(&changed_mum);
}

/* Follows the Link header, and appends each page with its count. A refusal may name any of several documents,
 * so only its status counts. */
static void read_pages(struct client *c, const char *first, const char *headers, struct bytes *out) {
  struct bytes target = {0};
  bytes_append_string(&target, first);
  for (size_t page = 0; page < PAGES_MAX && target.n > 0; page++) {
    ask(c, "GET", bytes_text(&target), headers, NULL);
    restore_mum(c);
    const char *count = headers == NULL ? header(c, "X-Total-Count") : NULL;
    bytes_printf(out, "%d, count %s: ", c->status, count != NULL ? count : "none");
    if (c->status == 200) bytes_append_string(out, c->body);
    const char *link = strstr((const char *)c->answer.data, "\r\nLink: <");
    target.n = 0;
    if (link != NULL) link += strlen("\r\nLink: <");
    if (link != NULL) bytes_append(&target, link, strcspn(link, ">"));
  }
  bytes_close(&target);
}

static void cancel_midway(struct client *c, const char *target, const char *headers, size_t slices) {
  ask_begin(c, "GET", target, headers, (struct slice){0});
  while (c->slices < slices && ask_on(c)) continue;
  if (c->next == API_WORKING) assert_true(api_cancel(c->replica, &c->call));
  api_call_close(&c->call);
}

static void vary_plans(struct client *c) {
  static const size_t budgets[] = {0, 1, 70, 3000};
  static const uint64_t spare[] = {UINT64_MAX, UINT64_MAX, 0, 4000};
  c->budget = PICK(budgets);
  spare_memory_bytes = PICK(spare);
  set_costs(below(2) == 0 ? 0 : random_next(&random_numbers));
  api_disable_plans(c->api, NO_ADVICE | (below(3) == 0 ? (unsigned)below(NO_ADVICE) : 0));
}

static void use_usual_plans(struct client *c) {
  c->budget = 0;
  spare_memory_bytes = UINT64_MAX;
  set_costs(0);
  api_disable_plans(c->api, NO_ADVICE);
}

/* Returns true if the request has succeeded. */
static bool compare_request(struct client *c, const struct model *m, uint64_t seed) {
  struct bytes query = {0}, target = {0}, expected = {0}, found = {0};
  const char *headers = draw_request(m, &query);
  use_usual_plans(c);
  bytes_append_string(&target, quoted(COLLECTIONS "kids?%s&%s", bytes_text(&query), m->parameters));
  read_pages(c, unfit_per_mille > 0 ? bytes_text(&target) : quoted(COLLECTIONS "flat?%s", bytes_text(&query)),
             headers, &expected);
  const bool has_succeeded = c->status == 200;

  for (int i = 0; i < 2; i++) {
    vary_plans(c);
    found.n = 0;
    changes_at_slice = 1 + below(200);
    c->between = change_mum;
    read_pages(c, bytes_text(&target), headers, &found);
    c->between = NULL;
    size_t at = 0;
    while (at < found.n && at < expected.n && found.data[at] == expected.data[at]) at++;
    if (at < found.n || at < expected.n) {
      at -= smaller_of(at, 80);
      print_error("seed %" PRIu64 ", budget %zu: %s\n", seed, c->budget, bytes_text(&target));
      fail_msg("wanted %.250s\ngot    %.250s\nlast   %.250s", bytes_text(&expected) + at,
               bytes_text(&found) + at, c->body);
    }
    cancel_midway(c, bytes_text(&target), headers, 1 + below(c->slices + 1));
  }
  bytes_close(&query);
  bytes_close(&target);
  bytes_close(&expected);
  bytes_close(&found);
  return has_succeeded;
}

static void open_family(struct client *c) {
  client_open(c, LEADER, API_REDIRECT);
  for (size_t i = 0; i < KIDS; i++) store_random(c, "kids", i, MUMS);
  for (size_t i = 0; i < MUMS; i++) store_random(c, "mums", i, CLUBS);
  for (size_t i = 0; i < CLUBS; i++) store_random(c, "clubs", i, CLUBS);
  use_usual_plans(c);
}

static void declare_some_indexes(struct client *c) {
  static const char *const indexes[] = {
      "up",   "up", "up",   "up",   "up,n", "ups",       "name",
      "name", "n",  "s,up", "tags", "text", "lines.*.n", "name?collation=caseless"};
  static const char *const collections[] = {"kids", "mums", "clubs"};
  for (size_t i = 0; i < 9; i++)
    ask(c, "PUT", quoted(COLLECTIONS "%s/indexes/%s", collections[i % 3], PICK(indexes)), NULL, NULL);
}

TEST(derived_fields_act_like_stored_ones) {
  const char *given = getenv("CORACLE_TEST_SEEDS");
  const uint64_t seeds = given != NULL ? strtoull(given, NULL, 10) : SEEDS;
  size_t succeeded_n = 0;
  for (uint64_t seed = 1; seed <= seeds; seed++) {
    const struct model *m = &models[seed % COUNT(models)];
    struct client c;
    random_numbers.state = seed;
    open_family(&c);
    ask(&c, "GET", quoted(COLLECTIONS "kids?%s", m->parameters), NDJSON, NULL);
    assert_int_equal(c.status, 200);
    for (char *line = strtok(c.body, "\n"); line != NULL; line = strtok(NULL, "\n")) store(&c, "flat", line);
    ask(&c, "PUT", COLLECTIONS "flat/search/current", JSON, quoted("{'fields':{'s':1}}"));
    ask(&c, "PUT", COLLECTIONS "kids/search/current", JSON, quoted("{'fields':{'s':1}}"));
    for (size_t i = 0; i < SEEDS_TO_RUN(REQUESTS); i++) {
      if (i % (SEEDS_TO_RUN(REQUESTS) / 5) == 1) declare_some_indexes(&c);
      succeeded_n += compare_request(&c, m, seed);
    }
    client_close(&c);
  }
  assert_true(succeeded_n > seeds * SEEDS_TO_RUN(REQUESTS) * 3 / 4);
}

TEST(an_unfit_value_fails_a_read_under_all_plans_or_none) {
  const char *given = getenv("CORACLE_TEST_SEEDS");
  const uint64_t seeds = given != NULL ? strtoull(given, NULL, 10) : SEEDS;
  size_t succeeded_n = 0;
  unfit_per_mille = 8;
  for (uint64_t seed = 1; seed <= seeds; seed++) {
    struct client c;
    random_numbers.state = seed;
    open_family(&c);
    ask(&c, "PUT", COLLECTIONS "kids/search/current", JSON, quoted("{'fields':{'s':1}}"));
    for (size_t i = 0; i < SEEDS_TO_RUN(REQUESTS); i++) {
      if (i % (SEEDS_TO_RUN(REQUESTS) / 5) == 1) declare_some_indexes(&c);
      succeeded_n += compare_request(&c, &models[seed % COUNT(models)], seed);
    }
    client_close(&c);
  }
  unfit_per_mille = 0;
  assert_in_range(succeeded_n, seeds * SEEDS_TO_RUN(REQUESTS) / 10, seeds * SEEDS_TO_RUN(REQUESTS) * 9 / 10);
}

/* Appends the value that follows a name in the response, up to the end of its object. */
static void append_value(const struct client *c, const char *name, struct bytes *out) {
  if (c->status == 400 && strstr(c->body, "takes only numbers") != NULL) {
    bytes_append_string(out, "unfit");
    return;
  }
  const char *value = strstr(c->body, quoted("%s", name));
  assert_non_null(value);
  value += strlen(name);
  bytes_append(out, value, strcspn(value, "}"));
}

TEST(the_total_of_a_join_is_that_of_a_group) {
  static const char *const kinds[] = {"sum", "avg", "min", "max", "count_distinct"}, *const references[] = {
                                                                                         "up", "ups.*"};
  static const char *const paths[] = {"n", "s", "tags", "tags.*", "tags.1", "lines.n", "lines.*.n"};
  struct client c;
  random_numbers.state = 1;
  unfit_per_mille = 50;
  open_family(&c);
  unfit_per_mille = 0;
  for (size_t i = 0; i < SEEDS_TO_RUN(400U); i++) {
    struct bytes joined = {0}, grouped = {0};
    char name[32];
    const char *kind = PICK(kinds), *by = PICK(references), *of = PICK(paths);
    const size_t id = below(MUMS);
    if (i % 40 == 20) declare_some_indexes(&c);
    vary_plans(&c);
    ask(&c, "GET",
        quoted(COLLECTIONS "mums?id:eq=%zu&fields=j&join={'j':{'%s':'kids','by':'%s','of':'%s'}}", id, kind,
               by, of),
        NULL, NULL);
    append_value(&c, "'j':", &joined);
    ask(&c, "GET",
        quoted(COLLECTIONS "kids?%s=%s&filter={'$has':{'one':'mums','by':'%s','filter':{'id':%zu}}}", kind,
               of, by, id),
        NULL, NULL);
    snprintf(name, sizeof name, "'%s':", of);
    append_value(&c, name, &grouped);
    if (!slice_equal(slice_of_bytes(&joined), slice_of_bytes(&grouped)))
      fail_msg("%s of %s by %s for %zu: %s, but %s", kind, of, by, id, bytes_text(&joined),
               bytes_text(&grouped));
    bytes_close(&joined);
    bytes_close(&grouped);
  }
  use_usual_plans(&c);
  client_close(&c);
}

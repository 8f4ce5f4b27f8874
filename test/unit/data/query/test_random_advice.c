/* Goal: following the advice ends within three steps, makes no query twice as slow, and is about as good as
 * the indexes that a person would declare. Method: random queries on skewed and correlated documents, of
 * which the sample has a small part. Their work is counted in units. CORACLE_TEST_SEEDS=500 asks so many.
 * The same queries show that no estimate of the planner makes one much more costly than its plain plan. */
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/random.h"
#include "query/advice.h"
#include "query/group_walk.h"
#include "unit.h"

enum {
  SEEDS = 100,
  DOCUMENTS = 8192,
  SAMPLED = 512,
  STEPS_MAX = 3,
  REQUEST_UNITS = 8192, /* that any request takes beside its scan */
};

static const uint8_t secret[JSON_SEED_BYTES];
static const char *const usual_indexes[] = {"day",   "user,day", "owner,day", "state,day",   "total",
                                            "claim", "name",     "tags",      "lines.*.sku", "region"};

static void apply(struct store *store, enum command_type type, const char *id, struct slice body) {
  const struct command command = {.type = type,
                                  .collection = slice_of("items"),
                                  .id = slice_of(id),
                                  .body = body,
                                  .has_high_limits = type == COMMAND_DECLARE_INDEX};
  struct bytes encoded = {0};
  struct store_result result;
  command_encode(&command, bytes_reserve(&encoded, command_size(&command)));
  assert_int_equal(
      store_apply(store, store_revision(store) + 1, encoded.data, command_size(&command), &result), 0);
  store_result_close(&result);
  bytes_close(&encoded);
  while (!store_index_work_is_done(store)) store_build_indexes_step(store, 100000);
}

/* Low numbers are far more common than high ones. */
static int skewed(struct random *r, int limit) {
  return (int)random_below(r, 1 + random_below(r, 1 + random_below(r, (uint64_t)limit)));
}

/* The day grows with the id, only recent orders are open, and a user stays in one region. */
static struct store *new_store(void) {
  struct store *store = store_new(secret);
  struct random r = {1};
  struct bytes text = {0};
  for (int i = 0; i < DOCUMENTS; i++) {
    char id[16];
    const int user = skewed(&r, 300), total = skewed(&r, 1000);
    snprintf(id, sizeof id, "o%05d", i);
    text.n = 0;
    bytes_printf(&text, "{\"id\":\"%s\",\"day\":%d,\"user\":%d,\"region\":%d,\"total\":%d,\"state\":%d", id,
                 i / 16, user, user / 30, total, i > DOCUMENTS * 19 / 20 ? 0 : 1 + skewed(&r, 4));
    bytes_printf(&text, ",\"owner\":%d", (int)random_below(&r, 50));
    bytes_printf(&text, ",\"name\":\"N%d\"", (int)random_below(&r, 10000));
    bytes_printf(&text, ",\"tags\":[\"t%d\",\"t%d\"]", skewed(&r, 40), total / 100);
    bytes_printf(&text, ",\"lines\":[{\"sku\":%d}]%s}", skewed(&r, 500), total > 500 ? ",\"claim\":1" : "");
    apply(store, COMMAND_PUT, id, slice_of_bytes(&text));
  }
  bytes_close(&text);
  return store;
}

/* ---- Queries ---- */

struct question {
  struct selection selection;
  struct grouping grouping;
  struct scan_goal goal;
  struct bytes text;
  uint64_t documents; /* the work of the latest answer, with keys at their weight */
  struct place last;  /* of its last match */
};

static void append_condition(struct random *r, struct bytes *out) {
  static const struct {
    const char *before, *after;
    int limit;
  } forms[] = {{"user\":", "", 300},
               {"owner\":", "", 50},
               {"region\":", "", 10},
               {"state\":", "", 5},
               {"state\":{\"ne\":", "}", 5},
               {"user\":{\"in\":[7,70,", "]}", 300},
               {"total\":{\"gt\":", "}", 1000},
               {"total\":{\"lt\":", "}", 300},
               {"day\":{\"lt\":", "}", 512},
               {"day\":{\"gte\":5", "}", 12},
               {"claim\":{\"lte\":", "}", 3},
               {"name\":{\"startsWith\":\"n", "\"}", 200},
               {"name\":{\"endsWith\":\"", "\"}", 100},
               {"tags\":{\"contains\":\"t", "\"}", 40},
               {"lines\":{\"any\":{\"sku\":", "}}", 500}};
  const size_t i = random_below(r, sizeof forms / sizeof *forms);
  const int value =
      random_below(r, 2) == 0 ? skewed(r, forms[i].limit) : (int)random_below(r, (uint64_t)forms[i].limit);
  bytes_printf(out, "{\"%s%d%s}", forms[i].before, value, forms[i].after);
}

static void append_filter(struct random *r, struct bytes *out) {
  bytes_append_string(out, "{\"$and\":[");
  const uint64_t form = random_below(r, 8);
  if (form < 3) {
    bytes_append_string(out, "{\"$or\":[");
    append_condition(r, out);
    for (int more = form == 2 ? 2 : 1; more > 0; more--) {
      bytes_append_string(out, ",");
      append_condition(r, out);
    }
    bytes_append_string(out, "]}");
    if (form == 2) bytes_printf(out, ",{\"total\":{\"gt\":%d}}", 200 + (int)random_below(r, 400));
  } else {
    append_condition(r, out);
  }
  for (int more = skewed(r, 5); more > 0; more--) {
    bytes_append_string(out, ",");
    append_condition(r, out);
  }
  bytes_append_string(out, "]}");
}

static void draw_question(struct random *r, struct question *q) {
  static const char *const fields[] = {"region", "state", "owner"};
  static const char *const orders[] = {"-day", "day", "-total", "name", "state,-day", "-region,day"};
  struct query *query = &q->selection.query;
  struct bytes fault = {0};
  append_filter(r, &q->text);
  if (!query_add_json(query, slice_of_bytes(&q->text), &fault)) fail_msg("%s", bytes_text(&fault));
  if (random_below(r, 5) == 0) {
    struct slice lists[COLUMN_KINDS] = {[COLUMN_GROUP] = slice_of(fields[random_below(r, 3)])};
    const enum column_kind total = (enum column_kind)(COLUMN_COUNT + random_below(r, 3));
    if (total != COLUMN_COUNT) lists[total] = slice_of("total");
    assert_true(grouping_read(&q->grouping, lists, (struct slice){0}, &fault));
    q->selection.grouping = &q->grouping;
    q->selection.limit = UINT64_MAX;
    q->goal = (struct scan_goal){.first = UINT64_MAX, .is_unordered = true};
    bytes_printf(&q->text, " group=%s %s", lists[COLUMN_GROUP].at, column_types[total].name);
  } else {
    const char *order = random_below(r, 4) > 0 ? orders[random_below(r, 6)] : "";
    assert_true(order[0] == '\0' || query_set_order(query, slice_of(order), &fault));
    q->goal.first = random_below(r, 4) == 0 ? 201 : 11;
    q->goal.counts = random_below(r, 2) == 0;
    bytes_printf(&q->text, " sort=%s first=%d count=%d", order, (int)q->goal.first, q->goal.counts);
  }
  query_finish(query, secret);
}

static void close_question(struct question *q) {
  query_close(&q->selection.query);
  bytes_close(&q->selection.after);
  grouping_close(&q->grouping);
  bytes_close(&q->text);
}

/* Returns the work of the query. `advice` may be NULL. */
static double ask(const struct store *store, struct question *q, struct advice *advice) {
  static const struct advisor_options options = {SAMPLED, STORE_INDEXES_OF_ONE_MAX, secret, NULL};
  static struct scan scan;
  struct groups groups;
  struct group_walk *walk = NULL;
  size_t budget = SIZE_MAX;
  scan_open(&scan, store, slice_of("items"), &q->selection, &q->goal);
  if (q->selection.grouping != NULL) {
    groups_open(&groups, &q->grouping, secret);
    walk = group_walk_new(&scan, &groups);
    assert_true(group_walk_step(walk, &budget));
  }
  while (walk == NULL && scan_next(&scan, &budget) != SCAN_END) continue;
  const size_t units = SIZE_MAX - budget;
  q->documents = scan_work_in_documents(&scan.report);
  q->last = scan.report.place;
  if (advice != NULL) *advice = (struct advice){0};
  if (advice != NULL && scan_may_need_index(&scan.report)) {
    struct advisor *advisor = advisor_new(&scan.report, store, &options);
    assert_true(advisor_step(advisor, store, &budget));
    *advice = advisor_result(advisor, store);
    advisor_free(advisor);
  }
  if (walk != NULL) {
    group_walk_free(walk);
    groups_close(&groups);
  }
  store_view_free(scan_close(&scan));
  return (double)(REQUEST_UNITS + units);
}

/* Returns the work of the query after the last step. */
static double follow_advice(struct store *store, struct question *q) {
  struct advice steps[STEPS_MAX + 1];
  double units = ask(store, q, &steps[0]), least = units;
  bool existed[STEPS_MAX]; /* without the caseless order */
  size_t n = 0;
  for (; steps[n].name[0] != '\0'; n++) {
    bytes_printf(&q->text, " | %.0f units, advice %s", units, steps[n].name);
    if (n == STEPS_MAX) fail_msg("no end: %s", bytes_text(&q->text));
    existed[n] =
        store_find_index(store, slice_of("items"), slice_of(steps[n].name), &(struct store_index){0});
    apply(store, steps[n].is_caseless ? COMMAND_DECLARE_CASELESS_ORDER : COMMAND_DECLARE_INDEX, steps[n].name,
          (struct slice){0});
    units = ask(store, q, &steps[n + 1]);
    if (units >= 2 * least) fail_msg("slower: %s | %.0f units", bytes_text(&q->text), units);
    least = fmin(least, units);
  }
  while (n-- > 0) {
    apply(store, COMMAND_REMOVE_INDEX, steps[n].name, (struct slice){0});
    if (existed[n]) apply(store, COMMAND_DECLARE_INDEX, steps[n].name, (struct slice){0});
  }
  return units;
}

static uint64_t count_seeds(void) {
  const char *many = getenv("CORACLE_TEST_SEEDS");
  return many != NULL ? strtoull(many, NULL, 10) : SEEDS_TO_RUN(SEEDS);
}

TEST(following_the_advice_ends_soon_and_pays) {
  const uint64_t seeds = count_seeds();
  struct store *bare = new_store(), *usual = new_store();
  for (size_t i = 0; i < sizeof usual_indexes / sizeof *usual_indexes; i++)
    apply(usual, COMMAND_DECLARE_INDEX, usual_indexes[i], (struct slice){0});
  double logarithms = 0;
  uint64_t much_slower = 0;
  for (uint64_t seed = 0; seed < seeds; seed++) {
    struct question q = {0};
    draw_question(&(struct random){seed}, &q);
    const double ratio = follow_advice(bare, &q) / ask(usual, &q, NULL);
    logarithms += log(ratio);
    much_slower += ratio > 3;
    if (ratio > 3) print_message("%.1f times the usual indexes' work: %s\n", ratio, bytes_text(&q.text));
    if (seed % 4 == 0) follow_advice(usual, &q);
    close_question(&q);
  }
  const double mean = exp(logarithms / (double)seeds);
  print_message("the advised indexes take %.2f of the usual ones' work\n", mean);
  assert_true(mean < 1);
  assert_true(much_slower <= seeds / 25);
  store_free(bare);
  store_free(usual);
}

/* Groups are measured in units, since the numbers that they pass cost far less than the keys of a list. */
static double measure(const struct store *store, struct question *q, bool has_only_ranges) {
  enum { REQUEST_DOCUMENTS = 64 };
  q->goal.disabled = has_only_ranges ? ONLY_RANGES : 0;
  const double units = ask(store, q, NULL);
  return q->selection.grouping != NULL ? units : (double)(REQUEST_DOCUMENTS + q->documents);
}

/* Returns how many of the first two pages take much more work than with a plain plan. */
static size_t count_costly_pages(const struct store *store, struct question *q) {
  enum { FACTOR = 3 };
  size_t n = 0;
  for (int page = 1; page <= 2; page++) {
    const double plain = measure(store, q, true), work = measure(store, q, false);
    if (work > FACTOR * plain) {
      print_message("%.0f against %.0f on page %d: %s\n", work, plain, page, bytes_text(&q->text));
      n++;
    }
    if (q->selection.grouping != NULL || q->last.id.n == 0) break;
    q->selection.after_place = q->last;
    bytes_append_slice(&q->selection.after, q->last.id);
  }
  return n;
}

TEST(no_list_takes_much_more_work_than_its_plain_plan) {
  static const char *const indexes[] = {"state,day", "state,total", "region,day", "region,owner,total",
                                        "day",       "total",       "user,day",   "owner,name",
                                        "tags",      "name",        "claim",      "lines.*.sku"};
  const uint64_t seeds = count_seeds();
  struct store *store = new_store();
  size_t costly_n = 0;
  for (size_t i = 0; i < sizeof indexes / sizeof *indexes; i++) {
    apply(store, COMMAND_DECLARE_INDEX, indexes[i], (struct slice){0});
    for (uint64_t seed = 0; i % 2 == 1 && seed < seeds; seed++) {
      struct question q = {0};
      draw_question(&(struct random){seed * 16 + i}, &q);
      costly_n += count_costly_pages(store, &q);
      close_question(&q);
    }
  }
  assert_int_equal(costly_n, 0);
  store_free(store);
}

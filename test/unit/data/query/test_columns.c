/* Goal: columns change no answer and no count of examined documents, whether the cache is off, cold, warm,
 * too small, or evicted during the scan. Method: random reads of messy documents run on one view with and
 * without columns. Between their steps, documents are written and moved, and other scans read newer views.
 *
 * CORACLE_TEST_SEEDS=N runs the seeds from 1 to N. */
#include <inttypes.h>
#include <stdio.h>

#include "base/memory.h"
#include "base/random.h"
#include "query/group_walk.h"
#include "store/column_cache.h"
#include "store/defragment.h"
#include "unit.h"

#define PICK(w, from) (from)[below(w, sizeof(from) / sizeof *(from))]
#define TEN(text) text text text text text text text text text text
#define ITEMS slice_of("items")

enum { SEEDS = 6, DOCUMENTS = 500, READS = 150, KIB = 1024, PLENTY = 1 << 30 };
static const uint8_t seed[JSON_SEED_BYTES] = {1};

struct world {
  struct random random;
  struct store *store;
  uint64_t cache_bytes;
  struct slice collection; /* that scans read */
};

static size_t below(struct world *w, size_t limit) {
  return (size_t)random_below(&w->random, limit);
}

/* The tests write JSON with single quotes. */
static struct slice as_json(struct bytes *text) {
  for (size_t i = 0; i < text->n; i++)
    if (text->data[i] == '\'') text->data[i] = '"';
  return slice_of_bytes(text);
}

static void apply(struct world *w, enum command_type type, struct slice collection, size_t number,
                  struct slice body) {
  char id[U64_DIGITS_MAX];
  const struct command command = {.type = type,
                                  .collection = collection,
                                  .id = type == COMMAND_DROP ? (struct slice){0} : slice_of_u64(number, id),
                                  .body = body};
  struct bytes encoded = {0};
  struct store_result result;
  command_encode(&command, bytes_reserve(&encoded, command_size(&command)));
  assert_int_equal(
      store_apply(w->store, store_revision(w->store) + 1, encoded.data, command_size(&command), &result), 0);
  store_result_close(&result);
  bytes_close(&encoded);
}

/* Numbers and strings are made of pieces, so that many share a long beginning. */
static void append_number(struct world *w, struct bytes *out) {
  static const char *const wholes[] = {"0",       "1",       "10",       "7",          "999999",
                                       "1234567", "1234568", "12345678", "1234567891", "1700000000123"};
  static const char *const rests[] = {"",    "",          "",           "",   ".0",    ".5",
                                      ".50", ".00000001", ".123456789", "e1", ".5E-1", ("." TEN("1000"))};
  bytes_append_string(out, below(w, 4) == 0 ? "-" : "");
  bytes_append_string(out, PICK(w, wholes));
  bytes_append_string(out, PICK(w, rests));
}

static void append_string(struct world *w, struct bytes *out) {
  static const char *const heads[] = {
      "", "", "a", "A", "1234567", "2026-03-", "2026-03-0", "2026-03-01T12:00", TEN("long ")};
  static const char *const tails[] = {"",        "",        "b",    "1",    "\xc3\xa9", "\\u00e9",
                                      "\\u0062", "\\u0000", "\\'}", "\\\\", ":[",       " "};
  bytes_printf(out, "'%s", below(w, 200) == 0 ? TEN(TEN("xyz")) : PICK(w, heads));
  bytes_printf(out, "%s'", PICK(w, tails));
}

static void append_scalar(struct world *w, struct bytes *out) {
  static const char *const words[] = {"true", "false", "null"};
  if (below(w, 8) == 0)
    bytes_append_string(out, PICK(w, words));
  else
    (below(w, 2) == 0 ? append_number : append_string)(w, out);
}

/* Null is no value in a filter. */
static void append_operand(struct world *w, struct bytes *out) {
  const size_t start = out->n;
  do {
    out->n = start;
    append_scalar(w, out);
  } while (strcmp(bytes_text(out) + start, "null") == 0);
}

static void append_value(struct world *w, struct bytes *out) {
  static const char *const around[][2] = {{"[", "]"}, {"[{'a':", "},{'a':1}]"}, {"{'b':0, 'a' : ", " }"}};
  const size_t kind = below(w, 9);
  if (kind < 3) bytes_append_string(out, around[kind][0]);
  append_scalar(w, out);
  if (kind < 3) bytes_append_string(out, around[kind][1]);
}

static void put_document(struct world *w, size_t number) {
  static const char *const names[] = {"a", "b", "number", "text"};
  struct bytes text = {0};
  bytes_printf(&text, "{'id':'%zu','filler':'%*s'", number,
               (int)below(w, below(w, 150) == 0 ? 100 * KIB : 70), "");
  for (size_t i = 0; i < 4; i++) {
    if (below(w, 8) == 0) continue;
    bytes_printf(&text, ",'%s':", i == 0 && below(w, 1000) == 0 ? "\\u0061" : names[i]);
    (i < 2 ? append_value : i == 2 ? append_number : append_string)(w, &text);
  }
  bytes_append_string(&text, "}");
  apply(w, COMMAND_PUT, ITEMS, number, as_json(&text));
  bytes_close(&text);
}

static void append_filter(struct world *w, size_t depth, struct bytes *out) {
  static const char *const fields[] = {"a", "b", "number", "text", "a.a", "b.*.a", "a.*", "b.0", "id"};
  static const char *const ordered[] = {"lt", "lte", "gt", "gte"}, *const scalar[] = {"eq", "ne", "contains"};
  static const char *const textual[] = {"prefix", "startsWith", "endsWith", "notContains", "eqCaseless"};
  static const char *const whole[] = {"'exists':true", "'isNull':true", "'eq':[1]", "'any':{'a':{'gt':1}}"};
  static const char *const single[] = {"a", "b", "number", "text", "a.a", "b.0", "id"};
  static const char *const relations[] = {"eq", "ne", "lt", "lte", "gt", "gte"};
  const size_t kind = below(w, depth > 0 ? 10 : 6);
  if (kind < 6 && below(w, 5) == 0) {
    bytes_printf(out, "{'%s':", PICK(w, single));
    bytes_printf(out, "{'%sField':", PICK(w, relations));
    bytes_printf(out, "'%s'}", PICK(w, single));
  } else if (kind == 6) {
    bytes_append_string(out, "{'$not':");
    append_filter(w, depth - 1, out);
  } else if (kind > 6) {
    bytes_printf(out, "{'%s':[", kind == 7 ? "$and" : "$or");
    for (size_t n = depth == 1 && below(w, 10) == 0 ? 40 : 2; n > 0; n--) {
      append_filter(w, depth - 1, out);
      bytes_append_string(out, n > 1 ? "," : "]");
    }
  } else {
    bytes_printf(out, "{'%s':{", PICK(w, fields));
    if (kind < 4)
      bytes_printf(out, "'%s':",
                   kind < 2    ? PICK(w, ordered)
                   : kind == 2 ? PICK(w, textual)
                               : PICK(w, scalar));
    if (kind < 4) (kind == 0 ? append_number : kind < 3 ? append_string : append_operand)(w, out);
    if (kind >= 4) bytes_append_string(out, kind == 4 ? PICK(w, whole) : "'in':[");
    for (size_t n = kind == 5 ? 1 + below(w, 16) : 0; n > 0; n--) {
      append_operand(w, out);
      bytes_append_string(out, n > 1 ? "," : "]");
    }
    bytes_append_string(out, "}");
  }
  bytes_append_string(out, "}");
}

/* Appends a description of the read to `text`. */
static void draw_read(struct world *w, struct selection *s, struct scan_goal *goal, struct bytes *text) {
  static const char *const orders[] = {"a",     "-a",    "number", "-number", "text,-number",
                                       "-text", "a.a,b", "none",   "-none",   "-id"};
  static const char *const groups[] = {"a",        "number",          "text",  "text:1",
                                       "text:9,b", "a.a,number,text", "b.*.a", "id"};
  static const char *const totals[] = {"number", "a", "text,number", "a.*"};
  if (below(w, 4) > 0) append_filter(w, 2, text);
  if (text->n > 0) assert_true(query_add_json(&s->query, as_json(text), text));
  if (below(w, 10) == 0)
    assert_true(query_add_condition(&s->query, slice_of("b:lte"), slice_of("1234567"), text));
  *goal = (struct scan_goal){.first = 1 + below(w, below(w, 3) == 0 ? DOCUMENTS : 30)};
  goal->counts = below(w, 2) == 0;
  const size_t kind = below(w, 3);
  if (kind == 0) {
    struct slice lists[COLUMN_KINDS] = {{0}};
    if (below(w, 5) > 0) lists[COLUMN_GROUP] = slice_of(PICK(w, groups));
    const size_t total = COLUMN_SUM + below(w, COLUMN_KINDS - COLUMN_SUM);
    lists[total] = slice_of(PICK(w, totals));
    s->grouping = memory_zalloc(sizeof *s->grouping);
    assert_true(grouping_read(s->grouping, lists, (struct slice){0}, text));
    if (s->grouping->fields_n == 1 && s->grouping->columns[0].characters == 0 && below(w, 3) == 0)
      assert_true(
          grouping_read_edges(s->grouping,
                              slice_of(below(w, 2) ? "-1,0.50,1e1,1234568"
                                                   : "[\"1\",\"2026-03-01T12:00 day\",\"a\\u00e9\",\"z\"]"),
                              seed, text));
    *goal = (struct scan_goal){.first = UINT64_MAX, .is_unordered = true};
  } else if (kind == 1) {
    assert_true(query_set_order(&s->query, slice_of(PICK(w, orders)), text));
    s->query.is_caseless = below(w, 5) == 0;
    s->query.puts_nulls_last = below(w, 3) == 0;
  }
  query_finish(&s->query, seed);
  if (kind == 0 || below(w, 2) == 0) return;
  struct bytes cursor = {0};
  if (s->query.puts_nulls_last) bytes_append_string(&cursor, NULLS_LAST_MARK);
  for (size_t i = 0; i < s->query.keys_n; i++) {
    bytes_append_string(&cursor, i == 0 ? "[" : ",");
    append_value(w, &cursor);
  }
  bytes_printf(&cursor, kind == 1 ? ",'%zu']" : "%zu", below(w, DOCUMENTS));
  assert_true(selection_set_after(s, as_json(&cursor)));
  bytes_append_slice(text, as_json(&cursor));
  bytes_close(&cursor);
}

static void compare_read(struct world *, bool is_disturbed);

static void disturb(struct world *w) {
  const size_t kind = below(w, 40), first = below(w, (size_t)2 * DOCUMENTS);
  const struct slice neighbour = slice_of(below(w, 2) == 0 ? "before" : "later");
  for (size_t i = 0; i < (kind < 2 ? 50 : kind < 20); i++) { /* runs split and merge leaves */
    if (kind % 2 == 0)
      put_document(w, first + i);
    else
      apply(w, COMMAND_DELETE, ITEMS, first + i, (struct slice){0});
  }
  if (kind == 20 || kind == 21) apply(w, COMMAND_PUT, neighbour, first, slice_of("{\"a\":1}"));
  if (kind == 22) apply(w, COMMAND_DROP, neighbour, 0, (struct slice){0});
  if (kind == 23) store_defragment_step(w->store, &(struct slab_mover){.moves_all = true}, 50, UINT32_MAX);
  if (kind == 24 && below(w, 4) == 0) store_limit_column_cache(w->store, 0);
  if (kind == 25) compare_read(w, false);
  store_limit_column_cache(w->store, w->cache_bytes);
}

/* Appends all that a client can see of a read, and returns its work. */
static size_t run(struct world *w, const struct selection *s, struct scan_goal goal, bool is_disturbed,
                  struct bytes *out) {
  struct scan scan;
  struct groups groups;
  size_t units = 0;
  scan_open(&scan, w->store, w->collection, s, &goal);
  if (s->grouping != NULL) groups_open(&groups, s->grouping, seed);
  struct group_walk *walk = s->grouping != NULL ? group_walk_new(&scan, &groups) : NULL;
  for (enum scan_result result = SCAN_MORE; result != SCAN_END;) {
    const size_t given = is_disturbed ? 1 + below(w, 2000) : SIZE_MAX;
    size_t budget = given;
    result = walk == NULL ? scan_next(&scan, &budget) : group_walk_step(walk, &budget) ? SCAN_END : SCAN_MORE;
    units += given - budget;
    if (is_disturbed && below(w, result == SCAN_MATCH ? 20 : 2) == 0) disturb(w);
    if (result == SCAN_MATCH) order_write(&s->query, &scan.report.place, out);
  }
  bytes_printf(out, " %" PRIu64 " of %" PRIu64 ", examined %" PRIu64, scan.report.given, scan.report.total,
               scan.report.examined);
  if (walk != NULL) {
    size_t budget = SIZE_MAX;
    char count[U64_DIGITS_MAX];
    const bool is_refused = groups.error.n > 0;
    if (is_refused) {
      const char *error = bytes_text(&groups.error);
      assert_true(strstr(error, "has an object there") != NULL ||
                  strstr(error, "has an array there") != NULL || strstr(error, "takes only numbers") != NULL);
      out->n = 0; /* the read may stop at any of the objects */
      bytes_append_string(out, "refused");
    }
    assert_true(is_refused || groups_sort(&groups, &budget));
    for (const struct group *group;
         !is_refused && (group = group_order_take(&groups.order, &budget)) != NULL;)
      for (size_t i = 0; i < s->grouping->columns_n; i++) {
        bytes_append_string(out, i == 0 ? "; " : " ");
        bytes_append_slice(out, group_value(groups.grouping, group, i, count));
      }
    group_walk_free(walk);
    groups_close(&groups);
  }
  store_view_free(scan_close(&scan));
  return units;
}

static void compare_read(struct world *w, bool is_disturbed) {
  struct selection s = {.limit = UINT64_MAX};
  struct scan_goal goal;
  struct bytes text = {0}, expected = {0}, found = {0};
  draw_read(w, &s, &goal, &text);
  goal.disabled = NO_COLUMNS;
  run(w, &s, goal, false, &expected);
  goal.disabled = 0;
  run(w, &s, goal, is_disturbed, &found);
  size_t same = 0;
  while (same < expected.n && same < found.n && expected.data[same] == found.data[same]) same++;
  const size_t shown = same > 80 ? same - 80 : 0;
  if (same < expected.n || same < found.n)
    fail_msg("%.400s\n%.200s\n%.200s", bytes_text(&text), bytes_text(&expected) + shown,
             bytes_text(&found) + shown);
  assert_true(store_column_cache_bytes(w->store) <= w->cache_bytes);
  selection_close(&s);
  bytes_close(&text);
  bytes_close(&expected);
  bytes_close(&found);
}

TEST(columns_change_no_answer) {
  static const uint64_t limits[] = {0, PLENTY, (uint64_t)128 * KIB};
  const char *seeds = getenv("CORACLE_TEST_SEEDS");
  for (uint64_t n = 1; n <= (seeds != NULL ? strtoull(seeds, NULL, 10) : SEEDS); n++) {
    struct world w = {{n}, store_new(seed), limits[n % 3], ITEMS};
    for (size_t i = 0; i < DOCUMENTS; i++) put_document(&w, below(&w, (size_t)2 * DOCUMENTS));
    for (size_t i = 0; i < READS; i++) compare_read(&w, true);
    store_free(w.store);
    assert_int_equal(memory_cache_bytes(), 0);
  }
}

/* ---- The work of a scan shows what the cache has ---- */

enum { TABLE_DOCUMENTS = 20000 };
#define ROW slice_of("{\"text\":\"" TEN("0123456789") "\",\"a\":1,\"b\":2}")

static struct world open_table(uint64_t cache_bytes) {
  struct world w = {.store = store_new(seed), .collection = ITEMS};
  for (size_t i = 0; i < TABLE_DOCUMENTS; i++) apply(&w, COMMAND_PUT, ITEMS, TABLE_DOCUMENTS + i, ROW);
  store_limit_column_cache(w.store, cache_bytes);
  return w;
}

static size_t units_of_count(struct world *w, const char *condition) {
  struct selection s = {0};
  struct bytes text = {0};
  assert_true(query_add_condition(&s.query, slice_of(condition), slice_of("0"), &text));
  query_finish(&s.query, seed);
  const size_t units = run(w, &s, (struct scan_goal){.first = 1, .counts = true}, false, &text);
  selection_close(&s);
  bytes_close(&text);
  return units;
}

TEST(a_write_invalidates_only_its_document) {
  struct world w = open_table(PLENTY);
  const size_t cold = units_of_count(&w, "a:gt"), warm = units_of_count(&w, "a:gt");
  const uint64_t bytes = store_column_cache_bytes(w.store);
  assert_true(warm < cold / 10);
  struct store_view *view = store_view_take_records(w.store); /* the writes copy each leaf */
  for (size_t i = 0; i < TABLE_DOCUMENTS; i += 50) {
    apply(&w, COMMAND_DELETE, ITEMS, TABLE_DOCUMENTS + i, (struct slice){0});
    apply(&w, COMMAND_PUT, ITEMS, TABLE_DOCUMENTS + i + 7, ROW);
  }
  assert_in_range(units_of_count(&w, "a:gt"), warm, warm + cold / 10);
  assert_int_equal(store_column_cache_bytes(w.store), bytes);
  store_free(w.store);
  assert_int_equal(memory_cache_bytes(), 0);
  store_view_free(view);
}

TEST(a_full_cache_keeps_its_columns_until_others_are_asked_for_more) {
  struct world w = open_table((uint64_t)128 * KIB);
  const size_t cold = units_of_count(&w, "a:gt");
  assert_true(units_of_count(&w, "b:gt") >= cold);
  assert_true(units_of_count(&w, "a:gt") < cold / 2);
  size_t scans = 0;
  while (units_of_count(&w, "b:gt") > cold / 2) assert_true(++scans < 20);
  store_free(w.store);
}

TEST(a_small_busy_collection_gets_into_a_full_cache) {
  enum { SMALL_DOCUMENTS = 1200 };
  struct world w = open_table((uint64_t)128 * KIB);
  for (size_t i = 0; i < SMALL_DOCUMENTS; i++)
    apply(&w, COMMAND_PUT, slice_of("small"), TABLE_DOCUMENTS + i, ROW);
  units_of_count(&w, "a:gt");
  const size_t large = units_of_count(&w, "a:gt");

  /* The second scan fills the reserve, and the third reads it. */
  w.collection = slice_of("small");
  const size_t cold = units_of_count(&w, "a:gt");
  assert_true(units_of_count(&w, "a:gt") > cold / 2);
  assert_true(units_of_count(&w, "a:gt") < cold / 3);

  /* The large collection has kept its columns. */
  w.collection = ITEMS;
  assert_true(units_of_count(&w, "a:gt") <= large);
  store_free(w.store);
}

TEST(rare_matches_fill_the_cache_only_when_asked_again) {
  struct world w = open_table(PLENTY);
  const size_t sifted = units_of_count(&w, "a:prefix");
  assert_true(units_of_count(&w, "a:prefix") > sifted / 2);
  assert_true(units_of_count(&w, "a:prefix") < sifted / 10);
  store_free(w.store);
}

TEST(rare_matches_fill_the_cache_at_once_if_sifting_is_no_faster) {
  struct world w = open_table(PLENTY);
  const size_t cold = units_of_count(&w, "a:eq");
  assert_true(units_of_count(&w, "a:eq") < cold / 10);
  store_free(w.store);
}

TEST(rare_matches_fill_the_cache_of_a_large_collection_over_several_scans) {
  struct world w = open_table(PLENTY);
  for (size_t i = 0; i < (size_t)7 * TABLE_DOCUMENTS; i++)
    apply(&w, COMMAND_PUT, ITEMS, (size_t)10 * TABLE_DOCUMENTS + i, ROW);
  store_limit_column_cache(w.store, PLENTY);
  const size_t sifted = units_of_count(&w, "a:prefix");
  size_t scans = 0;
  while (units_of_count(&w, "a:prefix") > sifted / 10) assert_true(++scans < 8);
  assert_true(scans >= 3);
  store_free(w.store);
}

TEST(the_cache_shrinks_with_the_documents) {
  struct world w = open_table(PLENTY);
  units_of_count(&w, "a:gt");
  assert_true(store_column_cache_bytes(w.store) > (uint64_t)128 * KIB);
  for (size_t i = 0; i < TABLE_DOCUMENTS; i++)
    apply(&w, COMMAND_DELETE, ITEMS, TABLE_DOCUMENTS + i, (struct slice){0});
  store_limit_column_cache(w.store, PLENTY);
  assert_true(store_column_cache_bytes(w.store) <= (uint64_t)128 * KIB);
  store_free(w.store);
}

/* Goal: an undo writes only what the user has asked for, brings back nothing that has expired, and orders its
 * writes so that unique values are freed before they are needed. An undo of a range keeps later writes. */
#include "cmd/undo/plan.h"

#include "base/memory.h"
#include "cmd/undo/fields.h"
#include "cmd/undo/range.h"

#include <stdlib.h>

#include "unit.h"

enum { CLOCK_MS = 100000, PAST_MS = 50000, SOON_MS = 200000, LATER_MS = 900000 };

/* Returns a record that expires after about `lasts_ms`, or NULL without a body. */
static struct store_record *record_of(const char *id, const char *body, uint64_t revision,
                                      uint64_t lasts_ms) {
  if (body == NULL) return NULL;
  const struct command put = {.type = COMMAND_PUT,
                              .collection = slice_of("items"),
                              .id = slice_of(id),
                              .body = slice_of(body),
                              .lasts_ms = lasts_ms,
                              .clock_ms = 1};
  struct store *store = store_new((uint8_t[STORE_HASH_KEY_BYTES]){0});
  struct store_result result;
  uint8_t *encoded = memory_alloc(command_size(&put));
  command_encode(&put, encoded);
  assert_int_equal(store_apply(store, revision, encoded, command_size(&put), &result), 0);
  struct store_record *record = store_record_ref(result.record);
  store_result_close(&result);
  store_free(store);
  free(encoded);
  return record;
}

TEST(each_document_gets_its_action) {
  static const char A[] = "{\"n\":1}", B[] = "{\"n\":1.0}";
  static const struct undo_rules none = {0}, keep = {.keep_changed = true}, deletes = {.delete_new = true},
                                 expiring = {.include_expiring = true},
                                 all = {.delete_new = true, .include_expiring = true};
  static const struct {
    const char *then, *now;
    uint64_t then_ms, now_ms;
    const struct undo_rules *rules;
    enum undo_action action;
  } cases[] = {
      {A, NULL, 0, 0, &none, UNDO_RESTORE},
      {A, NULL, SOON_MS, 0, &keep, UNDO_RESTORE},
      {A, NULL, PAST_MS, 0, &all, UNDO_EXPIRED},
      {A, A, 0, 0, &all, UNDO_UNCHANGED},
      {A, B, 0, 0, &none, UNDO_REVERT},
      {A, B, 0, 0, &keep, UNDO_KEEP_CHANGED},
      {A, A, SOON_MS, 0, &none, UNDO_REVERT},
      {A, A, 0, SOON_MS, &none, UNDO_REVERT},
      {A, A, SOON_MS, SOON_MS + 1000, &all, UNDO_UNCHANGED},
      {A, A, SOON_MS, SOON_MS - 1000, &all, UNDO_REVERT},
      {A, A, SOON_MS, LATER_MS, &expiring, UNDO_REVERT},
      {A, B, SOON_MS, SOON_MS, &none, UNDO_KEEP_EXPIRING},
      {A, B, PAST_MS, 0, &expiring, UNDO_KEEP_NEW},
      {A, B, PAST_MS, 0, &deletes, UNDO_DELETE},
      {NULL, B, 0, 0, &none, UNDO_KEEP_NEW},
      {NULL, B, 0, 0, &deletes, UNDO_DELETE},
      {NULL, B, 0, SOON_MS, &deletes, UNDO_KEEP_EXPIRING},
      {NULL, B, 0, SOON_MS, &all, UNDO_DELETE},
  };
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    struct store_record *old = record_of("a", cases[i].then, 5, cases[i].then_ms),
                        *current = record_of("a", cases[i].now, 9, cases[i].now_ms);
    const struct past_documents then = {.records = &old, .n = old != NULL},
                                now = {.records = &current, .n = current != NULL};
    const enum undo_action action = cases[i].action;
    struct undo_plan plan;
    undo_plan_make(&plan, &then, &now, cases[i].rules, CLOCK_MS);
    if (plan.counts[action] != 1) fail_msg("case %zu has another action", i);
    const struct undo_write *write =
        undo_plan_find(&plan, (struct undo_name){slice_of("items"), slice_of("a")});
    assert_int_equal(write != NULL, action <= UNDO_DELETE);
    const struct undo_version wanted = undo_version_of(action == UNDO_DELETE ? NULL : old);
    assert_true(write == NULL || (write->now == current && write->wanted.body.at == wanted.body.at &&
                                  write->wanted.expires_ms == wanted.expires_ms));
    undo_plan_close(&plan);
    store_record_unref(old);
    store_record_unref(current);
  }
}

TEST(the_newest_change_is_taken_back_first) {
  static const char *const ids[] = {"a", "b", "c", "d", "e", "f"};
  static const uint64_t revisions[] = {0, 7, 9, 7, 0, 8}; /* 0: the document is missing now */
  struct store_record *old[6], *current[6];
  struct past_documents then = {.records = old}, now = {.records = current};
  struct undo_plan plan;
  char order[7] = "";
  for (size_t i = 0; i < 6; i++) {
    old[then.n++] = record_of(ids[i], "{}", 1, 0);
    if (revisions[i] != 0) current[now.n++] = record_of(ids[i], "{ }", revisions[i], 0);
  }
  undo_plan_make(&plan, &then, &now, &(struct undo_rules){0}, CLOCK_MS);
  for (size_t i = 0; i < plan.writes_n; i++) order[i] = plan.order[i]->name.id.at[0];
  assert_string_equal(order, "cfdbae");
  undo_plan_close(&plan);
  while (then.n > 0) store_record_unref(old[--then.n]);
  while (now.n > 0) store_record_unref(current[--now.n]);
}

/* ---- A range of revisions ---- */

/* Returns JSON in which ' stands for ". */
static struct slice json_of(const char *text, char storage[100]) {
  for (size_t i = 0; i <= strlen(text); i++) storage[i] = (char)(text[i] == '\'' ? '"' : text[i]);
  return slice_of(storage);
}

TEST(a_merge_takes_back_only_fields_that_stayed) {
  static const struct {
    const char *wanted, *old, *new, *merged;
  } cases[] = {
      {"{'a':1.50,'b':1}", "{'a':2,'b':1}", " {'b':1e999, '\\u0061':2.0}", "{'a':1.50,'b':1e999}"},
      {"{'a':{'x':1,'y':1}}", "{'a':{'x':2,'y':2}}", "{'a':{'x':2,'y':3}}", "{'a':{'x':1,'y':3}}"},
      {"{'gone':null}", "{'':0}", "{'':0,'c':[ 1 ]}", "{'gone':null,'c':[ 1 ]}"},
      {"{}", "{'a':1}", "{'a':1 }", "{}"},
      {"{'a':[1,1]}", "{'a':[2,1]}", "{'a': [2,3]}", "{'a': [2,3]}"},
      {"{'a':0}", "{'a':[{'x':1,'y':'\\/'}]}", "{'a':[{'y':'/','x':1}]}", "{'a':0}"},
      {"{'a':{'x':1}}", "{}", "{'a':{'y':1}}", "{'a':{'y':1}}"},
      {"{'a':1}", "{'a':2}", "{}", "{}"},
      {"{'a':1,'b':1}", "{'a':2,'b':1}", "{ 'b':2,'a':1.0}", "{ 'b':2,'a':1.0}"},
  };
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    char texts[4][100];
    struct bytes merged = {0};
    const bool differs = fields_merge(json_of(cases[i].wanted, texts[0]), json_of(cases[i].old, texts[1]),
                                      json_of(cases[i].new, texts[2]), &merged);
    assert_string_equal(bytes_text(&merged), json_of(cases[i].merged, texts[3]).at);
    assert_int_equal(differs, strcmp(cases[i].merged, cases[i].new) != 0);
    bytes_close(&merged);
  }
}

TEST(a_range_keeps_later_writes_and_locks) {
  static const char A[] = "{\"n\":1}", B[] = "{\"n\":2}", B_MORE[] = "{\"n\":2,\"m\":1}",
                    BROKEN[] = "{\"n\":[";
  /* The versions are those before the mistake, of the mistake, and of up to two later writes. */
  static const struct {
    size_t n;
    const char *bodies[4];
    uint64_t lasts_ms[4];
    bool is_bulk, has_expired;
    enum origin_kind kind; /* of the first later write */
    enum undo_action action;
  } cases[] = {
      {4, {A, B, A, B}, .kind = ORIGIN_UNDO, .action = UNDO_UNCHANGED},
      {4, {A, NULL, A, NULL}, .kind = ORIGIN_UNDO, .action = UNDO_UNCHANGED},
      {3, {A, B, A}, .action = UNDO_KEEP_LATER}, /* it may be a counter */
      {4, {A, B, A, B}, .action = UNDO_KEEP_LATER},
      {4, {A, NULL, A, NULL}, .action = UNDO_KEEP_LATER},
      {3, {"{\"n\":[1]}", "{\"n\":[]}", "{\"n\":[1]}"}, .action = UNDO_KEEP_LATER},
      {4, {"{\"n\":\"a\"}", B, "{\"n\":\"a\"}", B}, .action = UNDO_UNCHANGED},
      {3, {A, NULL, A}, .kind = ORIGIN_RESTORE, .action = UNDO_UNCHANGED},
      {3, {NULL, A, B}, .action = UNDO_KEEP_LATER},
      {3, {A, BROKEN, B}, .action = UNDO_KEEP_LATER},
      {2, {A, A}, {0, SOON_MS}, .action = UNDO_REVERT},
      {3, {A, A, NULL}, {0, PAST_MS}, .has_expired = true, .action = UNDO_RESTORE},
      {3, {A, A, NULL}, {0, SOON_MS}, .action = UNDO_KEEP_LATER},
      {3, {A, B, NULL}, {SOON_MS, SOON_MS}, .has_expired = true, .action = UNDO_UNCHANGED},
      {2, {NULL, A}, {0, SOON_MS}, .action = UNDO_KEEP_EXPIRING},
      {2, {A, A}, {LATER_MS, SOON_MS}, .is_bulk = true, .action = UNDO_REVERT},
      {2, {A, B}, {PAST_MS, 0}, .action = UNDO_DELETE},
      {3, {A, B, B_MORE}, {PAST_MS, 0, 0}, .action = UNDO_KEEP_LATER},
  };
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    struct undo_range range = {.mistake = &(struct mistake){.to = 1, .until = 2},
                               .rules = &(struct undo_rules){.delete_new = true}};
    const struct past_visitor *visitor = undo_range_visitor(&range);
    struct past_change change = {
        .revision = 1, .collection = slice_of("items"), .id = slice_of("a"), .is_bulk = cases[i].is_bulk};
    change.record = record_of("a", cases[i].bodies[0], 1, cases[i].lasts_ms[0]);
    for (size_t k = 1; k < cases[i].n; k++) {
      change.origin.kind = k == 2 ? cases[i].kind : ORIGIN_NONE;
      change.previous = change.record;
      change.record = record_of("a", cases[i].bodies[k], ++change.revision, cases[i].lasts_ms[k]);
      change.kind = change.record != NULL  ? PAST_REPLACED
                    : cases[i].has_expired ? PAST_EXPIRED
                                           : PAST_DELETED;
      visitor->change(visitor->argument, &change);
      store_record_unref(change.previous);
    }
    store_record_unref(change.record);
    struct undo_plan plan;
    undo_range_plan(&range, &plan, CLOCK_MS);
    if (plan.counts[cases[i].action] != 1) fail_msg("case %zu has another action", i);
    assert_int_equal(plan.writes_n, cases[i].action <= UNDO_DELETE);
    undo_plan_close(&plan);
    undo_range_close(&range);
  }
}

TEST(a_transfer_is_taken_back_whole_or_not_at_all) {
  static const char OLD[] = "{\"n\":\"5.00\"}";
  static const struct {
    const char *later; /* a version of the account a */
    enum origin_kind kind;
    size_t writes_n;
  } cases[] = {
      {"{\"n\":4,\"note\":1}", ORIGIN_WRITE, 0}, /* without notes, it may have meant that balance */
      {"{\"n\":3}", ORIGIN_TRANSACTION, 0},
      {OLD, ORIGIN_TRANSACTION, 0},      /* another transfer has brought the old balance back */
      {OLD, ORIGIN_UNDO_TRANSACTION, 1}, /* an undo in parts was interrupted */
  };
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    struct undo_range range = {.mistake = &(struct mistake){.to = 1, .until = 2},
                               .rules = &(struct undo_rules){0}};
    const struct past_visitor *visitor = undo_range_visitor(&range);
    struct store_record *versions[] = {record_of("a", OLD, 1, 0), record_of("b", OLD, 1, 0),
                                       record_of("a", "{\"n\":4}", 2, 0), record_of("b", "{\"n\":6}", 2, 0),
                                       record_of("a", cases[i].later, 3, 0)};
    for (size_t k = 2; k < 5; k++) {
      const struct past_change change = {PAST_REPLACED,
                                         versions[k]->revision,
                                         .origin.kind = k < 4 ? ORIGIN_TRANSACTION : cases[i].kind,
                                         .operations_n = 2,
                                         .collection = slice_of("items"),
                                         .id = store_record_id(versions[k]),
                                         .previous = versions[k - 2],
                                         .record = versions[k]};
      visitor->change(visitor->argument, &change);
    }
    struct undo_plan plan;
    undo_range_plan(&range, &plan, CLOCK_MS);
    assert_int_equal(plan.writes_n, cases[i].writes_n);
    assert_int_equal(plan.grouped_n, cases[i].writes_n);
    assert_int_equal(plan.lists[UNDO_KEPT_TRANSACTIONS].n, cases[i].writes_n == 0);
    undo_plan_close(&plan);
    undo_range_close(&range);
    for (size_t k = 0; k < 5; k++) store_record_unref(versions[k]);
  }
}

TEST(only_a_gap_after_the_range_is_bridged) {
  for (uint64_t until = 2; until <= 3; until++) {
    struct undo_range range = {.mistake = &(struct mistake){.to = 1, .until = until},
                               .rules = &(struct undo_rules){.revert_repeated = true}};
    const struct past_visitor *visitor = undo_range_visitor(&range);
    const struct command later = {.type = COMMAND_PUT,
                                  .collection = slice_of("items"),
                                  .id = slice_of("a"),
                                  .body = slice_of("{\"n\":2,\"m\":1}")};
    struct store *store = store_new((uint8_t[STORE_HASH_KEY_BYTES]){0});
    struct store_result result;
    uint8_t encoded[100];
    command_encode(&later, encoded);
    assert_int_equal(store_apply(store, 5, encoded, command_size(&later), &result), 0);
    store_result_close(&result);
    const struct past_change changes[] = {
        {PAST_REPLACED, 2, .collection = later.collection, .id = later.id,
         .previous = record_of("a", "{\"n\":1}", 1, 0), .record = record_of("a", "{\"n\":2}", 2, 0)},
        {PAST_UNKNOWN, .revision = 3},
        {PAST_EXISTED, 9, .collection = later.collection, .store = store},
    };
    for (size_t i = 0; i < 3; i++) visitor->change(visitor->argument, &changes[i]);
    assert_int_equal(range.missing_revision, until == 2 ? 0 : 3);
    if (until == 2) {
      struct undo_plan plan;
      undo_range_plan(&range, &plan, CLOCK_MS);
      assert_true(plan.writes[0].now->revision == 5 &&
                  slice_is(plan.writes[0].wanted.body, "{\"n\":1,\"m\":1}"));
      undo_plan_close(&plan);
    }
    undo_range_close(&range);
    store_record_unref(changes[0].previous);
    store_record_unref(changes[0].record);
    store_free(store);
  }
}

/* Goal: an undo writes only what the user has asked for, brings back nothing that has expired, and orders its
 * writes so that unique values are freed before they are needed. */
#include "cmd/undo/plan.h"

#include "base/memory.h"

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
      {A, A, 0, SOON_MS, &expiring, UNDO_REVERT},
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
    const struct undo_write *write = undo_plan_find(&plan, slice_of("a"));
    assert_int_equal(write != NULL, action <= UNDO_DELETE);
    assert_true(write == NULL ||
                (write->now == current && write->then == (action == UNDO_DELETE ? NULL : old)));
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
  for (size_t i = 0; i < plan.writes_n; i++) order[i] = undo_write_id(plan.order[i]).at[0];
  assert_string_equal(order, "cfdbae");
  undo_plan_close(&plan);
  while (then.n > 0) store_record_unref(old[--then.n]);
  while (now.n > 0) store_record_unref(current[--now.n]);
}

#include "cmd/undo/plan.h"

#include "base/memory.h"

#include <stdlib.h>

/* A time to live is written in whole seconds, so an earlier undo has left a slightly later deadline. */
enum { DEADLINE_SLACK_MS = 2000 };

static bool are_equal(const struct store_record *then, const struct store_record *now) {
  const uint64_t then_ms = store_record_expires_ms(then), now_ms = store_record_expires_ms(now);
  return then->expires == now->expires && now_ms >= then_ms && now_ms - then_ms <= DEADLINE_SLACK_MS &&
         slice_equal(store_record_body(then), store_record_body(now));
}

static enum undo_action choose_action(const struct store_record *then, const struct store_record *now,
                                      const struct undo_rules *rules, uint64_t clock_ms) {
  const bool has_version = then != NULL && !undo_is_expired(then, clock_ms);
  if (now == NULL) return has_version ? UNDO_RESTORE : UNDO_EXPIRED;
  if (then != NULL && (then == now || are_equal(then, now))) return UNDO_UNCHANGED;
  if (has_version && rules->keep_changed) return UNDO_KEEP_CHANGED;
  if (!has_version && !rules->delete_new) return UNDO_KEEP_NEW;
  if (now->expires && !rules->include_expiring) return UNDO_KEEP_EXPIRING;
  return has_version ? UNDO_REVERT : UNDO_DELETE;
}

/* Orders the writes so that unique indexes seldom reject one. Each change could only take a value that was
 * free, so the newest change is taken back first. A change by filter writes in the order of ids, also within
 * one revision. Missing documents free no value, so they come last. */
static int compare_writes(const void *one, const void *other) {
  const struct undo_write *a = *(struct undo_write *const *)one, *b = *(struct undo_write *const *)other;
  const uint64_t a_revision = a->now != NULL ? a->now->revision : 0;
  const uint64_t b_revision = b->now != NULL ? b->now->revision : 0;
  const int by_id = (a > b) - (a < b);
  if (a_revision != b_revision) return a_revision > b_revision ? -1 : 1;
  return a_revision != 0 ? -by_id : by_id;
}

void undo_plan_make(struct undo_plan *plan, const struct past_documents *then,
                    const struct past_documents *now, const struct undo_rules *rules, uint64_t clock_ms) {
  struct bytes writes = {0};
  *plan = (struct undo_plan){0};
  for (size_t i = 0, j = 0; i < then->n || j < now->n;) {
    const int order =
        i == then->n  ? 1
        : j == now->n ? -1
                      : slice_compare(store_record_id(then->records[i]), store_record_id(now->records[j]));
    struct undo_write write = {.then = order <= 0 ? then->records[i++] : NULL,
                               .now = order >= 0 ? now->records[j++] : NULL};
    const enum undo_action action = choose_action(write.then, write.now, rules, clock_ms);
    const uint64_t number = plan->counts[action]++;
    if (number < UNDO_EXAMPLES_MAX) plan->examples[action][number] = undo_write_id(&write);
    if (action == UNDO_DELETE) write.then = NULL;
    if (action <= UNDO_DELETE) bytes_append(&writes, &write, sizeof write);
  }
  plan->writes = (void *)writes.data;
  plan->writes_n = writes.n / sizeof *plan->writes;
  plan->order = memory_alloc(plan->writes_n * sizeof(struct undo_write *));
  for (size_t i = 0; i < plan->writes_n; i++) plan->order[i] = &plan->writes[i];
  qsort(plan->order, plan->writes_n, sizeof(struct undo_write *), compare_writes);
}

void undo_plan_close(struct undo_plan *plan) {
  free(plan->writes);
  free(plan->order);
}

static int compare_id_with_write(const void *id, const void *write) {
  return slice_compare(*(const struct slice *)id, undo_write_id(write));
}

struct undo_write *undo_plan_find(const struct undo_plan *plan, struct slice id) {
  if (plan->writes_n == 0) return NULL;
  return bsearch(&id, plan->writes, plan->writes_n, sizeof *plan->writes, compare_id_with_write);
}

#include "cmd/undo/plan.h"

#include "base/array.h"
#include "base/memory.h"
#include "filter/overreach.h"

#include <assert.h>
#include <stdlib.h>

_Static_assert((int)UNDO_SEED_BYTES == (int)JSON_SEED_BYTES, "the seed is for json_check()");

bool undo_is_json(const struct undo_rules *rules, struct slice text) {
  struct json_error error;
  return json_check(text, rules->seed, &error);
}

bool undo_selects(const struct undo_rules *rules, const struct store_record *record) {
  enum evaluation evaluation = EVALUATION_MORE;
  if (rules->where == NULL) return true;
  if (!undo_is_json(rules, store_record_body(record))) return false;
  evaluator_begin(rules->where, store_record_body(record));
  while (evaluation == EVALUATION_MORE) evaluation = evaluator_step(rules->where, &(size_t){SIZE_MAX});
  if (evaluation != EVALUATION_HOLDS) return false;
  if (rules->where->ambiguity != NULL && rules->ambiguity->n == 0)
    evaluator_explain_ambiguity(rules->where, rules->ambiguity);
  return true;
}

struct undo_version undo_version_of(const struct store_record *record) {
  if (record == NULL) return (struct undo_version){0};
  return (struct undo_version){store_record_body(record), store_record_expires_ms(record)};
}

struct undo_name undo_name_of(const struct store_record *record) {
  return (struct undo_name){store_record_collection(record), store_record_id(record)};
}

int undo_compare_names(const struct undo_name *a, const struct undo_name *b) {
  const int order = slice_compare(a->collection, b->collection);
  return order != 0 ? order : slice_compare(a->id, b->id);
}

bool undo_has_deadline(uint64_t wanted_ms, uint64_t now_ms) {
  /* A time to live is written in whole seconds, so an earlier undo has left a slightly later deadline. */
  enum { SLACK_MS = 2000 };
  return wanted_ms == 0 ? now_ms == 0 : now_ms >= wanted_ms && now_ms - wanted_ms <= SLACK_MS;
}

bool undo_is_unchanged(const struct undo_write *write) {
  const struct undo_version now = undo_version_of(write->now);
  return undo_has_deadline(write->wanted.expires_ms, now.expires_ms) &&
         slice_equal(write->wanted.body, now.body);
}

bool undo_adapt_write(const struct undo_write *write, struct store_record *stored,
                      const struct undo_rules *rules, struct bytes *out) {
  if (stored == NULL || write->wanted.body.at == NULL || undo_is_unchanged(write)) return false;
  /* The `updated` of an existing document never goes back, so only a deleted one brings its own. */
  const bool keeps_updated = rules->keep_timestamps && write->now == NULL;
  return undo_tables_adapt(rules->tables, stored, write->wanted.body, keeps_updated, out);
}

enum undo_action undo_choose_action(const struct undo_write *write, const struct undo_rules *rules,
                                    uint64_t clock_ms) {
  const bool has_version = write->wanted.body.at != NULL && !undo_is_expired(write->wanted, clock_ms);
  const bool was_permanent = has_version && write->wanted.expires_ms == 0;
  if (undo_is_unchanged(write)) return UNDO_UNCHANGED;
  if (write->now == NULL) return has_version ? UNDO_RESTORE : UNDO_EXPIRED;
  if (has_version && rules->keep_changed) return UNDO_KEEP_CHANGED;
  if (!has_version && !rules->delete_new) return UNDO_KEEP_NEW;
  if (write->now->expires && !was_permanent && !rules->include_expiring) return UNDO_KEEP_EXPIRING;
  return has_version ? UNDO_REVERT : UNDO_DELETE;
}

void undo_plan_note(struct undo_plan *plan, enum undo_list list, struct undo_note note) {
  struct undo_notes *notes = &plan->lists[list];
  *ARRAY_APPEND(notes->all, notes->n, notes->capacity) = note;
}

void undo_plan_add(struct undo_plan *plan, struct undo_write write, enum undo_action action) {
  const uint64_t number = plan->counts[action]++;
  if (number < UNDO_EXAMPLES_MAX) plan->examples[action][number] = write.name;
  if (action == UNDO_KEEP_EXPIRING)
    undo_plan_note(plan, UNDO_KEPT_EXPIRING, (struct undo_note){write.name, "it has a time to live"});
  if (action > UNDO_DELETE) return;
  if (action == UNDO_DELETE) write.wanted = (struct undo_version){0};
  *ARRAY_APPEND(plan->writes, plan->writes_n, plan->writes_capacity) = write;
}

/* Orders the writes so that unique indexes seldom reject one. Each change could only take a value that was
 * free, so the newest change is taken back first. A change by filter writes in the order of ids, also within
 * one revision. Missing documents free no value, so they come last.
 *
 * Within a group they come first instead: a group that stops halfway must not have lost a moved document. */
static int compare_writes(const void *one, const void *other) {
  const struct undo_write *a = *(struct undo_write *const *)one, *b = *(struct undo_write *const *)other;
  if ((a->group == NULL) != (b->group == NULL)) return a->group != NULL ? -1 : 1;
  if (a->group != b->group) return a->group->revision > b->group->revision ? -1 : 1;
  const int by_action = (int)undo_write_action(a) - (int)undo_write_action(b);
  if (a->group != NULL && by_action != 0) return by_action;
  const uint64_t a_revision = a->now != NULL ? a->now->revision : 0;
  const uint64_t b_revision = b->now != NULL ? b->now->revision : 0;
  const int by_id = (a > b) - (a < b);
  if (a_revision != b_revision) return a_revision > b_revision ? -1 : 1;
  return a_revision != 0 ? -by_id : by_id;
}

void undo_plan_order(struct undo_plan *plan) {
  plan->order = memory_alloc(plan->writes_n * sizeof(struct undo_write *));
  for (size_t i = 0; i < plan->writes_n; i++) plan->order[i] = &plan->writes[i];
  qsort(plan->order, plan->writes_n, sizeof(struct undo_write *), compare_writes);
  for (size_t i = 0; i < plan->writes_n && plan->order[i]->group != NULL; i++) {
    struct undo_group *group = plan->order[i]->group;
    if (group->n == 0) group->writes = &plan->order[i];
    assert(group->writes + group->n == &plan->order[i]);
    group->n++;
    plan->grouped_n++;
  }
}

/* Takes over the reference to a completed version, and holds it if a write needs it. */
static void keep_version(struct undo_plan *plan, struct store_record *completed,
                         const struct store_record *stored, enum undo_action action) {
  if (completed != stored && action <= UNDO_DELETE)
    *ARRAY_PUSH(plan->versions) = completed;
  else
    store_record_unref(completed);
}

/* One of the two versions may be NULL. */
static void plan_versions(struct undo_plan *plan, struct store_record *then, struct store_record *now,
                          const struct undo_rules *rules, uint64_t clock_ms) {
  const struct store_record *first = then != NULL ? then : now;
  assert(first != NULL);
  if (!undo_selects(rules, first)) return;
  struct undo_tables *tables = then != now ? rules->tables : NULL; /* most documents were not written */
  struct store_record *wanted = undo_tables_complete(tables, then);
  struct store_record *current = undo_tables_complete(tables, now);
  struct undo_write write = {.name = undo_name_of(first), .wanted = undo_version_of(wanted), .now = current};

  /* The written version may have to lose an outdated default, or to get its timestamp back. */
  struct bytes adapted = {0};
  if (undo_adapt_write(&write, then, rules, &adapted)) {
    store_record_unref(wanted);
    wanted = store_record_with_body(then, slice_of_bytes(&adapted));
    write.wanted = undo_version_of(wanted);
  }
  bytes_close(&adapted);

  const enum undo_action action = undo_choose_action(&write, rules, clock_ms);
  undo_plan_add(plan, write, action);
  keep_version(plan, wanted, then, action);
  keep_version(plan, current, now, action);
}

void undo_plan_make(struct undo_plan *plan, const struct past_documents *then,
                    const struct past_documents *now, const struct undo_rules *rules, uint64_t clock_ms) {
  *plan = (struct undo_plan){0};
  for (size_t i = 0, j = 0; i < then->n || j < now->n;) {
    const int order =
        i == then->n  ? 1
        : j == now->n ? -1
                      : slice_compare(store_record_id(then->records[i]), store_record_id(now->records[j]));
    struct store_record *older = order <= 0 ? then->records[i++] : NULL;
    struct store_record *newer = order >= 0 ? now->records[j++] : NULL;
    plan_versions(plan, older, newer, rules, clock_ms);
  }
  undo_plan_order(plan);
}

void undo_plan_close(struct undo_plan *plan) {
  free(plan->writes);
  free(plan->order);
  for (size_t i = 0; i < UNDO_LISTS_N; i++) free(plan->lists[i].all);
  for (size_t i = 0; i < plan->versions.n; i++) store_record_unref(plan->versions.at[i]);
  ARRAY_CLOSE(plan->versions);
}

static int compare_name_with_write(const void *name, const void *write) {
  return undo_compare_names(name, &((const struct undo_write *)write)->name);
}

struct undo_write *undo_plan_find(const struct undo_plan *plan, struct undo_name name) {
  if (plan->writes_n == 0) return NULL;
  return bsearch(&name, plan->writes, plan->writes_n, sizeof *plan->writes, compare_name_with_write);
}

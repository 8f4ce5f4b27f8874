#include "cmd/undo/plan.h"

#include "base/array.h"
#include "base/memory.h"
#include "filter/ambiguity.h"

#include <assert.h>
#include <stdlib.h>

bool undo_is_json(const struct undo_rules *rules, struct slice text) {
  struct json_error error;
  return json_check(text, rules->seed, &error);
}

/* Returns true if the filter of --where matches the document, or if there is no filter. */
bool undo_selects(const struct undo_rules *rules, const struct store_record *record) {
  enum evaluation evaluation = EVALUATION_MORE;
  if (rules->where == NULL) return true;
  if (!undo_is_json(rules, store_record_body(record))) return false;
  /* The history shows a renamed field's old name, and the table its new one, so a filter may use either. */
  struct bytes text = undo_tables_add_new_names(rules->tables, record);
  evaluator_begin(rules->where, slice_of_bytes(&text));
  while (evaluation == EVALUATION_MORE) evaluation = evaluator_step(rules->where, &(size_t){SIZE_MAX});
  const bool matches = evaluation == EVALUATION_HOLDS;
  /* A document may match by accident, as when its value has another type. The first such reason is kept, and
   * later stops the undo before it writes. */
  if (matches && rules->where->ambiguity.condition != NULL && rules->ambiguity->n == 0)
    ambiguity_explain(&rules->where->ambiguity, rules->ambiguity);
  bytes_close(&text);
  return matches;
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

bool undo_adapt_write(struct undo_write *write, struct store_record *stored, const struct undo_rules *rules,
                      struct bytes *out) {
  if (stored == NULL || write->wanted.body.at == NULL || undo_is_unchanged(write)) return false;
  /* The `updated` of an existing document never goes back, so only a deleted one brings its own. */
  struct undo_adaptation adaptation = {.now = write->now,
                                       .keeps_updated = rules->keep_timestamps && write->now == NULL,
                                       .keeps_defaults = rules->keep_defaults};
  const bool is_adapted = undo_tables_adapt(rules->tables, stored, write->wanted.body, &adaptation, out);
  write->omits_defaults = is_adapted && adaptation.omits_defaults;
  return is_adapted;
}

/* Decides what happens to one document, from the version that the undo wants and the one that exists now. */
enum undo_action undo_choose_action(const struct undo_write *write, const struct undo_rules *rules,
                                    uint64_t clock_ms) {
  /* A wanted version that is past its deadline counts as none: it would be gone without the mistake too. */
  const bool has_version = write->wanted.body.at != NULL && !undo_is_expired(write->wanted, clock_ms);
  const bool was_permanent = has_version && write->wanted.expires_ms == 0;
  if (undo_is_unchanged(write)) return UNDO_UNCHANGED;
  if (write->now == NULL) return has_version ? UNDO_RESTORE : UNDO_EXPIRED;
  /* The document exists, and was changed or newly created. The user's options may keep it. */
  if (has_version && rules->keep_changed) return UNDO_KEEP_CHANGED;
  if (!has_version && !rules->delete_new) return UNDO_KEEP_NEW;
  /* A document that expires may be a lock that somebody holds, unless it was permanent before. */
  if (write->now->expires && !was_permanent && !rules->include_expiring) return UNDO_KEEP_EXPIRING;
  return has_version ? UNDO_REVERT : UNDO_DELETE;
}

void undo_plan_note(struct undo_plan *plan, enum undo_list list, struct undo_note note) {
  struct undo_notes *notes = &plan->lists[list];
  *ARRAY_APPEND(notes->all, notes->n, notes->capacity) = note;
}

/* Counts a document under its action, and adds its write to the plan if the action is one that writes. */
void undo_plan_add(struct undo_plan *plan, struct undo_write write, enum undo_action action) {
  const uint64_t number = plan->counts[action]++;
  if (number < UNDO_EXAMPLES_MAX) plan->examples[action][number] = write.name;
  if (action == UNDO_KEEP_EXPIRING)
    undo_plan_note(plan, UNDO_KEPT_EXPIRING, (struct undo_note){write.name, "it has a time to live"});
  if (!undo_action_writes(action)) return;
  if (write.omits_defaults && action != UNDO_DELETE) plan->omits_defaults = true;
  /* The wanted version of a deletion may be an expired one, which the writer must not store. */
  if (action == UNDO_DELETE) write.wanted = (struct undo_version){0};
  *ARRAY_APPEND(plan->writes, plan->writes_n, plan->writes_capacity) = write;
}

/* For qsort(): puts pointers to a plan's writes into the order in which the undo makes them. A mistaken
 * change could only take a unique value that was free. So unique indexes seldom reject a write if the newest
 * change is taken back first. */
static int compare_writes(const void *one, const void *other) {
  const struct undo_write *a = *(struct undo_write *const *)one, *b = *(struct undo_write *const *)other;
  /* The groups, which take back transactions, come first. Each stays together, and the newest leads. */
  if ((a->group == NULL) != (b->group == NULL)) return a->group != NULL ? -1 : 1;
  if (a->group != b->group) return a->group->revision > b->group->revision ? -1 : 1;

  /* A group restores, then reverts, and then deletes. If it stops halfway, it has lost no moved document. */
  const int by_action = (int)undo_write_action(a) - (int)undo_write_action(b);
  if (a->group != NULL && by_action != 0) return by_action;

  /* Otherwise the newest version comes first. Missing documents free no unique value, so they come last. */
  const uint64_t a_revision = a->now != NULL ? a->now->revision : 0;
  const uint64_t b_revision = b->now != NULL ? b->now->revision : 0;
  if (a_revision != b_revision) return a_revision > b_revision ? -1 : 1;

  /* The writes lie in one array that is sorted by name, so their addresses give that order. A bulk update
   * writes in that order within one revision, and is taken back in reverse. */
  const int by_name = (a > b) - (a < b);
  return a_revision != 0 ? -by_name : by_name;
}

void undo_plan_order(struct undo_plan *plan) {
  plan->order = memory_alloc(plan->writes_n * sizeof(struct undo_write *));
  for (size_t i = 0; i < plan->writes_n; i++) plan->order[i] = &plan->writes[i];
  qsort(plan->order, plan->writes_n, sizeof(struct undo_write *), compare_writes);
  /* The sort has put the groups first, each in one piece. Give each group its part of the order. */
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
  if (completed != stored && undo_action_writes(action))
    *ARRAY_PUSH(plan->versions) = completed;
  else
    store_record_unref(completed);
}

/* Plans to put one document back from its version `now` to its version `then`. One of them may be NULL, if
 * the document is missing at that moment. */
static void plan_versions(struct undo_plan *plan, struct store_record *then, struct store_record *now,
                          const struct undo_rules *rules, uint64_t clock_ms) {
  const struct store_record *first = then != NULL ? then : now;
  assert(first != NULL);
  if (!undo_selects(rules, first)) return;

  /* A table's fillings and timestamps must not count as changes, so both versions are completed. Most
   * documents were not written, and need no such work. */
  struct undo_tables *tables = then != now ? rules->tables : NULL;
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
  if (undo_action_writes(action) || action == UNDO_UNCHANGED)
    undo_tables_note_lost_values(tables, then, NULL);
  undo_plan_add(plan, write, action);
  keep_version(plan, wanted, then, action);
  keep_version(plan, current, now, action);
}

void undo_plan_make(struct undo_plan *plan, const struct past_documents *then,
                    const struct past_documents *now, const struct undo_rules *rules, uint64_t clock_ms) {
  *plan = (struct undo_plan){0};
  /* Both lists are sorted by id, so one pass pairs each document's versions. An id that only `then` has was
   * deleted since, and one that only `now` has was created. */
  for (size_t i = 0, j = 0; i < then->n || j < now->n;) {
    int order;
    if (i == then->n)
      order = 1;
    else if (j == now->n)
      order = -1;
    else
      order = slice_compare(store_record_id(then->records[i]), store_record_id(now->records[j]));
    struct store_record *older = order <= 0 ? then->records[i++] : NULL;
    struct store_record *newer = order >= 0 ? now->records[j++] : NULL;
    plan_versions(plan, older, newer, rules, clock_ms);
  }
  undo_plan_order(plan);
}

void undo_plan_close(struct undo_plan *plan) {
  free(plan->writes);
  free(plan->order);
  free(plan->sequence);
  ARRAY_CLOSE(plan->needs);
  ARRAY_CLOSE(plan->cycles);
  ARRAY_CLOSE(plan->reused_ids);
  ARRAY_CLOSE(plan->stray_children);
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

/* Finds the documents that an undo leaves without their parents.
 *
 * A reference keeps an undo from deleting a parent that has got another child. But the undo of an import or a
 * restore may first remove that reference, and the cluster then refuses nothing. So this replays the
 * children's collections from the mistake on, to warn the user. */
#include "cmd/undo/undo.h"

#include "store/references.h"

/* A write after which a child refers to a parent that the undo deletes, or no longer does. */
struct turn {
  struct store_record *child; /* a reference to one of its versions */
  uint64_t revision;
  bool is_orphan;
};

struct orphan_search {
  const struct undo *undo;
  struct reference_set *removed;
  struct past_names collections; /* of the children */
  struct bytes parent_id;
  ARRAY_OF(struct turn) turns;
};

static void find_removed_references(struct orphan_search *search) {
  const struct undo_declarations *d = &search->undo->declarations;
  for (size_t i = 0; i < d->present.items.n; i++) {
    const struct declared *now = &d->present.items.at[i];
    if (now->kind != DECLARED_REFERENCE) continue;
    const struct declared *wanted = declarations_find(&d->wanted, now);
    if (wanted != NULL && strcmp(wanted->to, now->to) == 0) continue;
    const struct reference reference = {
        .collection = slice_of(now->collection), .field = slice_of(now->name), .to = slice_of(now->to)};
    reference_set_put(search->removed, &reference);
    past_names_add(&search->collections, reference.collection);
  }
}

static bool loses_parent(struct orphan_search *search, struct slice collection, struct undo_version child) {
  if (child.body.at == NULL || !undo_is_json(&search->undo->rules, child.body)) return false;
  const struct reference_list list = references_from(search->removed, collection);
  for (size_t i = 0; i < list.n; i++) {
    if (reference_parent_id(list.at[i], child.body, &search->parent_id) != REFERENCE_ID) continue;
    const struct undo_name name = {list.at[i]->to, slice_of_bytes(&search->parent_id)};
    const struct undo_write *parent = undo_plan_find(&search->undo->plan, name);
    if (parent != NULL && undo_write_action(parent) == UNDO_DELETE) return true;
  }
  return false;
}

static void note_turn(void *argument, const struct past_change *change) {
  struct orphan_search *search = argument;
  if (change->kind > PAST_EXPIRED) return; /* a drop reports the deletion of each document first */

  /* The undo itself may delete the child, or give it its old parent back. */
  const struct slice collection = change->collection;
  const struct undo_write *own =
      undo_plan_find(&search->undo->plan, (struct undo_name){collection, change->id});
  if (own != NULL && !loses_parent(search, collection, own->wanted)) return;

  const bool is_orphan = loses_parent(search, collection, undo_version_of(change->record));
  if (is_orphan == loses_parent(search, collection, undo_version_of(change->previous))) return;
  struct store_record *child = store_record_ref(is_orphan ? change->record : change->previous);
  *ARRAY_PUSH(search->turns) = (struct turn){child, change->revision, is_orphan};
}

static int compare_children(const struct turn *a, const struct turn *b) {
  const struct undo_name one = undo_name_of(a->child), other = undo_name_of(b->child);
  return undo_compare_names(&one, &other);
}

static int compare_turns(const void *one, const void *other) {
  const struct turn *a = one, *b = other;
  const int order = compare_children(a, b);
  return order != 0 ? order : (a->revision > b->revision) - (a->revision < b->revision);
}

/* Only a child's last turn counts. */
static void keep_orphans(struct undo *undo, struct turn *turns, size_t n) {
  if (n > 0) qsort(turns, n, sizeof *turns, compare_turns);
  for (size_t i = 0; i < n; i++) {
    const bool is_last = i + 1 == n || compare_children(&turns[i], &turns[i + 1]) != 0;
    if (is_last && turns[i].is_orphan) *ARRAY_PUSH(undo->orphans) = store_record_ref(turns[i].child);
  }
}

void undo_find_orphans(struct undo *undo, struct past *past) {
  if (!undo->mistake->has_declarations || undo->plan.counts[UNDO_DELETE] == 0) return;
  struct orphan_search search = {.undo = undo, .removed = reference_set_new()};
  find_removed_references(&search);

  if (search.collections.list.n > 0) {
    const struct past_subject subject = {.tables = &search.collections};
    struct past_selection selection = {
        .subject = &subject, .since = undo->mistake->to, .until = past_newest(past)};
    const struct past_visitor visitor = {
        .change = note_turn, .argument = &search, .wants_versions = true, .selection = &selection};
    struct disk_fault ignored;
    past_select(past, &selection);
    if (past_visit_changes(past, &subject, selection.since, selection.until, &visitor, &ignored) == 0)
      keep_orphans(undo, search.turns.at, search.turns.n);
    hash_table_close(&selection.names);
  }

  for (size_t i = 0; i < search.turns.n; i++) store_record_unref(search.turns.at[i].child);
  ARRAY_CLOSE(search.turns);
  bytes_close(&search.parent_id);
  past_names_close(&search.collections);
  reference_set_release(search.removed);
}

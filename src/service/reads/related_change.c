#include "reads/related_change.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/memory.h"
#include "filter/ambiguity.h"
#include "filter/overreach.h"
#include "reads/binding.h"
#include "reads/related.h"
#include "store/references.h"
#include "tables/conformance.h"
#include "tables/stale_names.h"

#define BY_IDS "query the ids first, and then filter by them"

/* ---- The filters ---- */

/* Returns true if the change takes more documents when the part finds fewer. */
static bool is_negated(const struct part *part) {
  return part->outer != NULL && part->has.condition->is_negated != is_negated(part->outer);
}

/* Rule 4. The binding takes this mark off each condition whose field has a type. */
static void mark_negated_fields(struct filter *filter, bool negates_all) {
  for (; filter != NULL; filter = filter->next) {
    for (struct condition *c = filter->conditions; c != NULL; c = c->next) {
      if (c->field.n > 0 && c->test == NULL && (negates_all || c->excludes))
        c->ambiguities = c->marked_ambiguities |= AMBIGUITY_MISSPELT;
      mark_negated_fields(c->filters, negates_all);
    }
  }
}

static const struct condition *find_untyped_field(const struct filter *filter) {
  for (; filter != NULL; filter = filter->next) {
    for (const struct condition *c = filter->conditions; c != NULL; c = c->next) {
      const struct condition *found =
          c->ambiguities & AMBIGUITY_MISSPELT ? c : find_untyped_field(c->filters);
      if (found != NULL) return found;
    }
  }
  return NULL;
}

bool related_change_accept(const struct list_parameters *listing, size_t *units, struct bytes *message) {
  const struct relations *all = related_parts(listing);
  if (all == NULL) return true;
  if (listing->selection.query.keys_n > 0 && !listing->selection.has_serial_order) {
    bytes_append_string(message, "a change with $has takes no sort. Leave sort out, or " BY_IDS ".");
    return false;
  }

  for (size_t i = 1; i < all->n; i++) {
    const struct part *part = all->parts[i];
    struct query *query = &part->selection->query;
    assert(part->is_has);
    if (!part->has.has_filter) continue;
    if (related_query_overreaches(query, part->refers.condition, is_negated(part), message)) return false;
    *units += query_mark_ambiguities(query, (struct slice){0});
    mark_negated_fields(query->filter, is_negated(part));
    query_gather_ambiguities(query);
  }
  return true;
}

/* ---- The declarations ---- */

struct collections {
  ARRAY_OF(struct slice) names;
};

static bool has_collection(const struct collections *set, struct slice name) {
  for (size_t i = 0; i < set->names.n; i++)
    if (slice_equal(set->names.at[i], name)) return true;
  return false;
}

/* Finds the collections from which a delete in `first` may delete. */
static void follow_cascades(const struct exchange *x, struct slice first, struct collections *deleted) {
  *ARRAY_PUSH(deleted->names) = first;
  for (size_t i = 0; i < deleted->names.n; i++) {
    const struct reference_list list =
        references_to(replica_newest_references(x->replica), deleted->names.at[i]);
    x->call->units += list.n * deleted->names.n;
    for (size_t k = 0; k < list.n; k++)
      if (list.at[k]->on_delete == ON_DELETE_CASCADE && !has_collection(deleted, list.at[k]->collection))
        *ARRAY_PUSH(deleted->names) = list.at[k]->collection;
  }
}

/* Returns the reference that the part follows, or NULL. */
static const struct reference *find_by(const struct exchange *x, const struct part *part,
                                       struct slice children, struct slice parents) {
  const struct reference_list list = references_from(replica_newest_references(x->replica), children);
  for (size_t i = 0; i < list.n; i++)
    if (json_path_equal(&list.at[i]->path, &part->by_path) && slice_equal(list.at[i]->to, parents))
      return list.at[i];
  return NULL;
}

/* Returns a reference other than `by` through which the change deletes or nulls in the collection, or NULL.
 */
static const struct reference *find_side_effect(const struct exchange *x, struct slice collection,
                                                const struct reference *by,
                                                const struct collections *deleted) {
  const struct reference_list list = references_from(replica_newest_references(x->replica), collection);
  for (size_t i = 0; i < list.n; i++)
    if (list.at[i] != by && list.at[i]->on_delete != ON_DELETE_REFUSE &&
        has_collection(deleted, list.at[i]->to))
      return list.at[i];
  return NULL;
}

/* The messages name only collections that the client has named, and may read. */
static bool part_fits(const struct exchange *x, const struct part *part, const struct collections *deleted,
                      struct error *error) {
  const struct slice own = part_collection(part), outer = part_collection(part->outer);
  const struct slice children = part->kind == PART_ONE ? outer : own;
  const struct slice parents = part->kind == PART_ONE ? own : outer;
  if (slice_equal(own, part_collection(part->all->parts[0])))
    return error_set(
        error, PROBLEM_INVALID_PARAMETER,
        "A change of \"%.*s\" cannot have a $has on that collection, since its first writes would "
        "change what the later ones select. Instead, " BY_IDS ".",
        (int)own.n, own.at);

  const struct reference *by = find_by(x, part, children, parents);
  if (by == NULL)
    return error_set(error, PROBLEM_INVALID_PARAMETER,
                     "In a change, $has must follow a reference, since a wrong field could select every "
                     "document. Declare a reference from \"%.*s\" of \"%.*s\" to \"%.*s\", or " BY_IDS ".",
                     (int)part->by.n, part->by.data, (int)children.n, children.at, (int)parents.n,
                     parents.at);

  if (strict_schema_revision(x, own) == 0)
    return error_set(
        error, PROBLEM_INVALID_PARAMETER,
        "In a change, $has needs a schema that checks its fields, since a wrong name could select "
        "every document. Declare a table or a strict schema for \"%.*s\", or " BY_IDS ".",
        (int)own.n, own.at);

  const struct reference *other = find_side_effect(x, own, by, deleted);
  if (other != NULL)
    return error_set(
        error, PROBLEM_INVALID_PARAMETER,
        "This delete cannot have a $has on \"%.*s\", since it changes that collection through the "
        "reference on \"%.*s\", and so what it selects. Instead, " BY_IDS ".",
        (int)own.n, own.at, (int)other->field.n, other->field.at);

  const struct condition *untyped = find_untyped_field(part->selection->query.filter);
  if (untyped == NULL) return true;
  struct bytes field = {0};
  condition_append_field(untyped, &field);
  error_set(
      error, PROBLEM_INVALID_PARAMETER,
      "The change negates a condition on %s in a $has, but the schema of \"%.*s\" allows any value there, "
      "so a wrong name or type could select every document. Give that field a type, or " BY_IDS ".",
      bytes_text(&field), (int)own.n, own.at);
  bytes_close(&field);
  return false;
}

bool related_change_fits(const struct list_parameters *listing, const struct exchange *x, bool deletes,
                         struct error *error) {
  const struct relations *all = related_parts(listing);
  if (all == NULL) return true;
  struct collections deleted = {0};
  if (deletes) follow_cascades(x, part_collection(all->parts[0]), &deleted);
  bool fits = related_check_access(listing, x, error);
  for (size_t i = 1; fits && i < all->n; i++) fits = part_fits(x, all->parts[i], &deleted, error);
  ARRAY_CLOSE(deleted.names);
  return fits;
}

bool related_change_is_bound(const struct list_parameters *listing, const struct exchange *x) {
  const struct relations *all = related_parts(listing);
  for (size_t i = 1; all != NULL && i < all->n; i++)
    if (!list_is_bound(&(struct list_parameters){.binding = listing->part_bindings[i]}, x,
                       part_collection(all->parts[i])))
      return false;
  return true;
}

bool related_change_keeps_names(const struct list_parameters *listing, const struct exchange *x,
                                uint64_t since, struct error *error) {
  const struct relations *all = related_parts(listing);
  for (size_t i = 1; all != NULL && i < all->n; i++)
    if (!query_keeps_its_names(x, part_collection(all->parts[i]), &all->parts[i]->selection->query, since,
                               error))
      return false;
  return true;
}

/* ---- Rule 5 ---- */

/* Goes through all documents that meet the filter of a part, whichever documents they relate to. */
struct part_scan {
  struct part *part;
  struct id_test refers;      /* the part's own, which is replaced meanwhile */
  struct change_check *check; /* owned */
  bool has_match;             /* the scan's latest match has not passed yet */
  struct scan scan;
};

static enum evaluation refers_to_any(struct id_test *test, struct slice value, size_t *budget) {
  (void)test, (void)value, (void)budget;
  return EVALUATION_HOLDS;
}

static struct part_scan *open_part_scan(struct part *part, const struct store *store,
                                        struct store_view *view) {
  struct part_scan *s = memory_zalloc(sizeof *s);
  s->part = part;
  s->refers = part->refers;
  part->refers.evaluate = refers_to_any;
  s->check = change_check_new(&part->selection->query, view, part_collection(part));
  scan_open_view(&s->scan, view, store, part_collection(part), part->selection,
                 &(struct scan_goal){.first = UINT64_MAX, .is_unordered = true});
  return s;
}

void related_check_close(struct related_check *k) {
  if (k->scan == NULL) return;
  const struct store_view *borrowed = scan_close(&k->scan->scan);
  (void)borrowed;
  change_check_free(k->scan->check);
  k->scan->part->refers = k->scan->refers;
  free(k->scan);
  k->scan = NULL;
}

static enum check_verdict check_part(struct part_scan *s, const struct store *store, size_t *budget,
                                     struct error *error) {
  while (*budget > 0) {
    if (!s->has_match) {
      const enum scan_result found = scan_next(&s->scan, budget);
      if (found != SCAN_MATCH) return found == SCAN_END ? CHECK_PASSES : CHECK_MORE;
    }
    const enum check_verdict verdict =
        change_check_match(s->check, store, s->scan.report.record, budget, error);
    s->has_match = verdict == CHECK_MORE;
    if (verdict != CHECK_REFUSES) continue;

    const struct slice collection = part_collection(s->part);
    const size_t n = strlen(error->detail);
    snprintf(error->detail + n, sizeof error->detail - n,
             " This concerns the filter of the $has on \"%.*s\".", (int)collection.n, collection.at);
    return CHECK_REFUSES;
  }
  return CHECK_MORE;
}

bool related_check_is_needed(const struct list_parameters *listing) {
  const struct relations *all = related_parts(listing);
  for (size_t i = 1; all != NULL && i < all->n; i++)
    if (all->parts[i]->selection->query.ambiguities != 0) return true;
  return false;
}

enum check_verdict related_check_step(struct related_check *k, const struct list_parameters *listing,
                                      const struct exchange *x, struct store_view *view, size_t *budget,
                                      struct error *error) {
  const struct relations *all = related_parts(listing);
  const struct store *store = replica_store(x->replica);
  for (; all != NULL && k->part < all->n; k->part++) {
    struct part *part = all->parts[k->part];
    if (k->scan == NULL && (part->outer == NULL || part->selection->query.ambiguities == 0)) continue;
    if (k->scan == NULL) k->scan = open_part_scan(part, store, view);
    const enum check_verdict verdict = check_part(k->scan, store, budget, error);
    if (verdict != CHECK_PASSES) return verdict;
    related_check_close(k);
  }
  return CHECK_PASSES;
}

size_t related_check_memory_bytes(const struct related_check *k) {
  const struct part_scan *s = k->scan;
  return s != NULL ? sizeof *s + scan_memory_bytes(&s->scan) + change_check_memory_bytes(s->check) : 0;
}

/* Finds a page that is sorted by a parent's field without a look at most documents.
 *
 * The walk takes the first few parents in that order, from the cursor on, and has the root's scan read only
 * their children, through an index. The page is right if its last match sorts before the next parent. If not,
 * the walk tries again with more parents. It ends once it has cost as much as the whole scan, which then
 * takes over. That also finds the documents without a parent, which sort last. */
#include "relation/internal.h"

TUNABLE(COST_DERIVED, 256, 16, 65536); /* finding the parent of a match, and sorting by it */

struct parent_walk {
  enum { WALK_COUNTS, WALK_TAKES_PARENTS, WALK_AWAITS_PAGE, WALK_IS_OVER } stage;
  const struct derived_field *key;
  bool lacks_child_index, lacks_parent_index;
  bool has_total; /* the walk has counted the root's matches */
  uint64_t total;
  double children_per_parent;
  const struct field_tree *children; /* by their parents; NULL if they cannot be counted there */
  uint64_t wanted;                   /* the next try takes up to so many parents, ... */
  double wanted_children;            /* ... until they have so many children */
  double children_n;                 /* of the listed parents */
  double cost_left;                  /* before the whole scan takes over */
  uint64_t examined;
  struct slice index;      /* that has given the parents' order */
  bool notes_forms;        /* see struct scan_goal */
  uint32_t forms, layouts; /* of the parents' values */

  struct id_test test; /* on the join's `by`; it is in the root's filter while it lists `ids` */
  ARRAY_OF(struct operand) ids;
  struct slice bound; /* the value of the first parent that is not listed; missing if there is none */

  /* The count, or the parents. A new walk clears only the fields up to `is_scanning`. */
  bool is_scanning;
  struct condition condition;
  struct selection selection; /* it owns nothing */
  struct scan scan;
};

static struct part *root_of(const struct parent_walk *w) {
  return w->key->part->outer;
}

static double count_documents(const struct part *part) {
  return (double)store_view_count(part->all->run->options.view, part_collection(part));
}

static void insert_test(struct parent_walk *w) {
  const struct derived *d = root_of(w)->all->derived;
  const struct derived_field *by = &d->fields[d->fields[w->key->owner].number];
  id_test_insert(&w->test, &w->condition, &root_of(w)->selection->query, by->scan_path);
}

static void unlist_parents(struct parent_walk *w) {
  if (w->test.condition == NULL) return;
  id_test_forget_ids(&w->test);
  id_test_withdraw(&w->test);
}

static void open_scan(struct parent_walk *w, const struct part *part, struct scan_goal goal, size_t *budget) {
  const struct relation_run *run = part->all->run;
  goal.disabled = run->options.disabled_plans;
  scan_open_view(&w->scan, run->options.view, run->store, part_collection(part), &w->selection, &goal);
  budget_spend(budget, scan_take_opening_units(&w->scan));
  w->is_scanning = true;
}

static void close_scan(struct parent_walk *w) {
  if (!w->is_scanning) return;
  if (w->stage == WALK_COUNTS) query_suspend_derivation(&root_of(w)->selection->query, false);
  const struct store_view *borrowed = scan_close(&w->scan);
  (void)borrowed;
  w->is_scanning = false;
}

/* ---- Deciding ---- */

/* Returns the first sort key if it is a stored field of the root's own parent, and the page can be walked. */
static const struct derived_field *find_walked_key(const struct relations *all, const struct scan *scan) {
  const struct derived *d = all->derived;
  const struct selection *s = scan->report.selection;
  const struct scan_goal *goal = &scan->report.goal;
  if (s->query.keys_n == 0 || s->query.keys[0].derived.n == 0) return NULL;
  const struct derived_field *key = &d->fields[d->field_of_path[s->query.keys[0].path]];
  if (key->kind != DERIVED_STORED || key->part->level != 1 || key->part->kind != PART_ONE) return NULL;

  if ((goal->disabled & NO_ESTIMATES) != 0 || scan->report.collection.n == 0) return NULL;
  if (s->query.has_match || s->has_short_cursor || goal->only_counts) return NULL;
  if (scan->checks_cursor) return NULL; /* that takes the values of all matches */
  /* A count with conditions on derived fields has to find them for every document anyway. */
  if (goal->counts && d->rest.filter != NULL) return NULL;
  /* Only documents without the value follow such a cursor. */
  return s->after.n == 0 || s->after_place.values[0].at != NULL ? key : NULL;
}

static double cost_of_try(const struct parent_walk *w) {
  return (double)w->wanted *
         (COST_LISTED + COST_DOCUMENT + w->children_per_parent * (COST_DOCUMENT + COST_DERIVED));
}

static bool may_try(const struct parent_walk *w) {
  return w->wanted <= FILTER_LIST_VALUES_MAX && cost_of_try(w) < w->cost_left;
}

static void consider_walk(struct relations *all, const struct scan *scan) {
  enum { WANTED_MIN = 4 };
  const struct derived_field *key = find_walked_key(all, scan);
  if (key == NULL) return;
  struct parent_walk *w = all->run->walk = memory_alloc(sizeof *w);
  memset(w, 0, offsetof(struct parent_walk, condition));
  w->key = key;
  w->notes_forms = scan->report.goal.notes_forms;

  /* These estimates assume that the matches are spread evenly, and allow for half as many. Without a filter,
   * each child is a match. */
  const double documents = count_documents(root_of(w)), first = (double)scan->report.goal.first;
  const double matches = source_documents(plan_smallest_source(&scan->plan));
  const struct query *query = &root_of(w)->selection->query;
  const bool has_filter =
      query->filter->conditions_n > 1 || query->words_n > 0 || all->derived->rest.filter != NULL;
  const double needed = 2 * first * documents / (matches + 1);
  w->children_per_parent = documents / (count_documents(key->part) + 1);
  w->wanted_children = has_filter ? needed : first;
  const double wanted = needed / w->children_per_parent;
  w->wanted = WANTED_MIN + (uint64_t)(wanted < FILTER_LIST_VALUES_MAX ? wanted : FILTER_LIST_VALUES_MAX);
  w->cost_left = scan->report.choice.cost + matches * COST_DERIVED;
  w->stage = WALK_IS_OVER;
  if (!may_try(w)) return;

  insert_test(w);
  w->lacks_child_index = !part_index_serves(root_of(w), &w->test);
  w->children = part_find_tree(root_of(w), &w->test);
  id_test_withdraw(&w->test);
  if (!w->lacks_child_index) w->stage = scan->report.goal.counts ? WALK_COUNTS : WALK_TAKES_PARENTS;
}

/* ---- The steps. Each returns false if the budget ran out. ---- */

/* No derived field decides whether a document matches, so indexes may count without the derivation. */
static bool count_matches(struct parent_walk *w, struct scan *root_scan, size_t *budget) {
  struct part *root = root_of(w);
  if (!w->is_scanning) {
    query_suspend_derivation(&root->selection->query, true);
    w->selection = (struct selection){.query = root->selection->query};
    w->selection.query.derivation = NULL;
    w->selection.query.keys_n = 0;
    open_scan(w, root, (struct scan_goal){.first = 1, .counts = true, .only_counts = true}, budget);
  }
  enum scan_result result;
  while ((result = scan_next(&w->scan, budget)) == SCAN_MATCH) continue;
  if (result == SCAN_MORE) return false;

  w->has_total = true;
  w->total = w->scan.report.total;
  root_scan->report.examined += w->scan.report.examined;
  root_scan->report.goal.counts = false;
  close_scan(w);
  w->stage = WALK_TAKES_PARENTS;
  return true;
}

static void open_parents(struct parent_walk *w, size_t *budget) {
  const struct selection *of_root = root_of(w)->selection;
  w->selection = (struct selection){0};
  struct query *query = &w->selection.query;
  query->paths.paths[query->paths.n++] = w->key->part->derived_paths->paths[w->key->number];
  query->keys[query->keys_n++] = (struct query_key){.descends = of_root->query.keys[0].descends};
  query->is_caseless = of_root->query.is_caseless;
  query->puts_nulls_last = of_root->query.puts_nulls_last;

  /* No id sorts before this one, so the parents with the cursor's own value come first. */
  struct scan_goal goal = {.first = w->wanted + 1,
                           .defers_values = true,
                           .notes_forms = w->notes_forms,
                           .after_values = of_root->after_place.values};
  if (of_root->after.n > 0) goal.after = (struct slice){"", 1};
  open_scan(w, w->key->part, goal, budget);
  w->ids.n = 0;
  w->children_n = 0;
  w->bound = (struct slice){0};
}

/* Lists the scan's latest parent. Returns false if there are enough, and that is the bound instead. */
static bool take_parent(struct parent_walk *w, size_t *budget) {
  const struct selection *of_root = root_of(w)->selection;
  struct place place = w->scan.report.place;
  if (w->scan.report.lacks_values) scan_find_values(&w->scan, w->scan.report.record, &place, budget);
  const struct slice id = place.id, value = place.values[0];
  if (w->ids.n == w->wanted || w->children_n >= w->wanted_children) {
    w->bound = value;
    return false;
  }
  *ARRAY_PUSH(w->ids) = operand_for_id(id);

  /* Earlier pages may have shown the children of a parent with the cursor's value. */
  budget_spend(budget, TREE_SEARCH_UNITS + value.n);
  const bool is_new = of_root->after.n == 0 ||
                      order_compare_key(&of_root->query, 0, value, of_root->after_place.values[0]) != 0;
  if (is_new && w->children != NULL) w->children_n += (double)tree_estimate_children(w->children, id);
  return true;
}

static bool list_parents(struct parent_walk *w, size_t *budget) {
  const struct scan_report *parents = &w->scan.report;
  if (!w->is_scanning) open_parents(w, budget);
  enum scan_result result;
  while ((result = scan_next(&w->scan, budget)) == SCAN_MATCH && take_parent(w, budget)) continue;
  if (result == SCAN_MORE) return false;

  w->index = parents->source->index;
  w->lacks_parent_index = parents->source->ordered == 0;
  w->examined += parents->examined;
  w->forms |= parents->forms[0];
  w->layouts |= parents->layouts[0];
  w->cost_left -= cost_of_try(w) + (double)parents->examined * COST_SCANNED;
  close_scan(w);
  insert_test(w);
  part_list_ids(root_of(w), &w->test, w->ids.at, w->ids.n);
  budget_spend(budget, (size_t)w->ids.n * ID_UNITS);
  w->stage = WALK_AWAITS_PAGE;
  return true;
}

enum narrowing parent_walk_step(struct relations *all, struct scan *scan, size_t *budget) {
  struct relation_run *run = all->run;
  if (!run->has_considered_walk && relations_derive_in_scan(all)) consider_walk(all, scan);
  run->has_considered_walk = true;
  struct parent_walk *w = run->walk;
  if (w == NULL || w->stage >= WALK_AWAITS_PAGE) return NARROWING_NONE;

  if (w->stage == WALK_COUNTS && !count_matches(w, scan, budget)) return NARROWING_MORE;
  unlist_parents(w);
  if (!w->is_scanning && !may_try(w))
    w->stage = WALK_IS_OVER;
  else if (!list_parents(w, budget))
    return NARROWING_MORE;
  scan_restart(scan, run->store);
  budget_spend(budget, scan_take_opening_units(scan));
  return NARROWING_RESTARTED;
}

/* Returns true if no child of a parent that is not listed can be on the page. */
static bool is_page_complete(const struct parent_walk *w, const struct scan_report *scan) {
  return scan->given == scan->goal.first &&
         order_compare_key(&scan->selection->query, 0, scan->place.values[0], w->bound) < 0;
}

bool parent_walk_accept(struct relations *all, struct scan *scan) {
  enum { GROWTH = 4 };
  struct parent_walk *w = all->run->walk;
  if (w == NULL) return true;
  if (w->stage == WALK_AWAITS_PAGE && scan->report.error == NULL && !is_page_complete(w, &scan->report)) {
    if (w->bound.at == NULL) w->cost_left = 0; /* no further parent has the value */
    w->wanted *= GROWTH;
    w->wanted_children *= GROWTH;
    w->stage = WALK_TAKES_PARENTS;
    return false;
  }
  if (w->has_total) scan->report.total = w->total;
  scan->report.forms[0] |= w->forms;
  scan->report.layouts[0] |= w->layouts;
  return true;
}

/* ---- Afterwards ---- */

static const struct parent_walk *walk_of(const struct part *join) {
  const struct parent_walk *w = join->all->run->walk;
  return w != NULL && w->key->part == join ? w : NULL;
}

void parent_walk_report(const struct part *join, struct part_report *report) {
  const struct parent_walk *w = walk_of(join);
  if (w == NULL) return;
  report->examined += w->examined;
  if (w->stage != WALK_AWAITS_PAGE) return;
  report->method = "walk";
  report->scanned_index = w->index;
}

struct json_path parent_walk_advise(const struct part *join, const struct part **indexed) {
  const struct parent_walk *w = walk_of(join);
  *indexed = w != NULL && w->lacks_child_index ? join->outer : join;
  if (w == NULL) return (struct json_path){0};
  if (w->lacks_child_index) return join->by_path;
  /* The advice of parts cannot name a caseless order. */
  const bool is_advised = w->lacks_parent_index && !join->outer->selection->query.is_caseless;
  return is_advised ? join->derived_paths->paths[w->key->number] : (struct json_path){0};
}

void parent_walk_withdraw(struct relations *all) {
  if (all->run->walk != NULL) unlist_parents(all->run->walk);
}

size_t parent_walk_bytes(const struct parent_walk *w) {
  if (w == NULL) return 0;
  return sizeof *w + 2 * ARRAY_BYTES(w->ids) + (w->is_scanning ? scan_memory_bytes(&w->scan) : 0);
}

void parent_walk_free(struct relations *all) {
  struct parent_walk *w = all->run->walk;
  if (w == NULL) return;
  close_scan(w);
  unlist_parents(w);
  ARRAY_CLOSE(w->ids);
  free(w);
  all->run->walk = NULL;
}

#include "query/proposals.h"

#include <stdlib.h>

#include "query/array_paths.h"
#include "query/element_filter.h"

/* ---- Names ---- */

/* Appends a path in dotted form, or as a JSON pointer if the dotted form would be misread. */
static void append_path(struct bytes *out, const struct json_path *path) {
  bool is_pointer = false;
  for (size_t i = 0; i < path->n; i++) {
    const struct slice name = path->steps[i].name;
    if (name.n == 0 || name.at[0] == '/' || (i == 0 && slice_is(name, "*")) ||
        memchr(name.at, '.', name.n) != NULL || query_field_has_direction(name))
      is_pointer = true;
  }
  for (size_t i = 0; i < path->n; i++) {
    const struct slice name = path->steps[i].name;
    if (!is_pointer && i > 0) bytes_append_string(out, ".");
    if (is_pointer)
      pointer_append_token(out, name);
    else
      bytes_append_slice(out, name);
  }
}

/* Returns false if no index can have the name. */
static bool set_name(struct advice *index, struct slice name) {
  if (!index_member_is_valid(name)) return false;
  memcpy(index->name, name.at, name.n);
  index->name[name.n] = '\0';
  return true;
}

/* Commas separate the fields of an index, so a field with a comma in its name gets none. */
static bool name_field(struct advice *index, const struct json_path *field) {
  struct bytes text = {0};
  append_path(&text, field);
  const bool is_valid = strchr(bytes_text(&text), ',') == NULL && set_name(index, slice_of_bytes(&text));
  bytes_close(&text);
  return is_valid;
}

const struct advice *proposals_find_declared(const struct proposals *p, const char *name) {
  for (size_t i = 0; i < p->declared_n; i++)
    if (strcmp(p->declared[i].name, name) == 0) return &p->declared[i];
  return NULL;
}

/* ---- The declared indexes that cannot help ---- */

/* An index may serve a path that differs from its field by a *, so only the first steps are compared. */
static bool has_path_near(const struct json_paths *paths, const struct json_path *field) {
  if (field->n == 0 || !json_step_is_name(field->steps)) return true;
  for (const struct json_path *path = paths->paths; path < paths->paths + paths->n; path++)
    if (path->n == 0 || slice_equal(path->steps[0].name, field->steps[0].name)) return true;
  return false;
}

static bool names_field_of(const struct selection *s, const struct field_index *index) {
  for (const struct json_path *field = index->fields; field < index->fields + index->fields_n; field++)
    if (has_path_near(&s->query.paths, field) ||
        (s->grouping != NULL && has_path_near(&s->grouping->paths, field)))
      return true;
  return false;
}

static bool may_use_words(const struct query *query) {
  for (const struct condition *c = query_conditions(query); c != NULL; c = c->next)
    if (c->op == OPERATOR_CONTAINS) return true;
  return query->words_n > 0;
}

static void mark_unrelated(struct proposals *p, struct slice name) {
  _Static_assert(STORE_INDEXES_OF_ONE_MAX <= 64, "each index has a bit");
  for (size_t i = 0; i < p->declared_n; i++)
    if (slice_is(name, p->declared[i].name)) p->unrelated |= bit_at(i);
}

/* The view lacks an index that is still being built, so that one counts as related. */
static void find_unrelated(struct proposals *p, const struct scan_report *scan) {
  struct field_index built[STORE_INDEXES_OF_ONE_MAX];
  const size_t built_n = store_view_field_indexes(scan->view, scan->collection, built);
  for (size_t i = 0; i < built_n; i++)
    if (!names_field_of(p->selection, &built[i])) mark_unrelated(p, built[i].name);
  if (!may_use_words(&p->selection->query)) mark_unrelated(p, slice_of("*"));
}

/* ---- The fields that the filters test ---- */

static bool names_values(const struct condition *c) {
  if (c->op == OPERATOR_EXISTS || c->op == OPERATOR_NOT_NULL) return c->is_negated;
  return !c->is_negated &&
         (c->op == OPERATOR_EQ || c->op == OPERATOR_EQ_CASELESS || c->op == OPERATOR_CONTAINS);
}

static void add_tested(struct proposals *p, const struct json_path *field, struct tested_field new) {
  if (p->tested_n == TESTED_FIELDS_MAX || !name_field(&new.index, field)) return;
  for (struct tested_field *t = p->tested; t < p->tested + p->tested_n; t++) {
    if (t->filter != new.filter || t->on_elements != new.on_elements ||
        t->index.is_caseless != new.index.is_caseless || strcmp(t->index.name, new.index.name) != 0)
      continue;
    t->is_equality = t->is_equality || new.is_equality;
    return;
  }
  p->tested[p->tested_n++] = new;
}

/* Continues the first n steps to each test in `c`, and adds the paths on which an index would serve `whole`.
 */
static void add_element_fields(struct proposals *p, struct json_step steps[JSON_DEPTH_MAX], size_t n,
                               const struct condition *c, const struct condition *whole) {
  if (c->is_negated || n + c->field.n >= JSON_DEPTH_MAX || p->tested_n == TESTED_FIELDS_MAX) return;
  for (size_t i = 0; i < c->field.n; i++) steps[n++] = c->field.steps[i];
  if (c->op == OPERATOR_ANY) steps[n++] = (struct json_step){slice_of("*"), SIZE_MAX};
  if (c->filters != NULL) { /* of a choice, the first alternative is enough: one path must serve all */
    for (c = c->filters->conditions; c != NULL; c = c->next) add_element_fields(p, steps, n, c, whole);
    return;
  }
  struct json_path field = {steps, n};
  if (field_wildcard_steps(field).n == 1) field.n--; /* tags serves more than tags.* does */
  if (elements_serve_condition(&field, whole))
    add_tested(
        p, &field,
        (struct tested_field){.filter = whole->within, .on_elements = whole, .is_equality = names_values(c)});
}

/* The documents in which the advice looks for arrays. */
struct stored_documents {
  const struct store *store;
  struct slice collection;
  size_t budget;
};

/* Only an index with the * serves a name within an array. Returns false if the documents show no such array.
 */
static bool add_field_with_stars(struct proposals *p, struct stored_documents *d, const struct condition *c) {
  struct json_step steps[2 * JSON_DEPTH_MAX];
  struct json_path field = {steps, 0};
  if (!condition_may_enter_arrays(c)) return false;
  const uint64_t stars = store_find_missing_stars(d->store, d->collection, &c->field, &d->budget);
  for (size_t i = 0; i < c->field.n; i++) {
    if ((stars >> i & 1) != 0) steps[field.n++] = (struct json_step){slice_of("*"), SIZE_MAX};
    steps[field.n++] = c->field.steps[i];
  }
  if (stars == 0 || field.n >= JSON_DEPTH_MAX || !elements_serve_condition(&field, c)) return false;
  add_tested(p, &field,
             (struct tested_field){.filter = c->within, .on_elements = c, .is_equality = names_values(c)});
  return true;
}

static void add_condition_fields(struct proposals *p, struct stored_documents *d, const struct condition *c) {
  struct json_step steps[JSON_DEPTH_MAX];
  struct tested_field tested = {.filter = c->within, .is_equality = names_values(c)};
  if (add_field_with_stars(p, d, c)) return;
  if (c->op == OPERATOR_ANY || c->op == OPERATOR_CONTAINS || c->rest.n > 0) {
    add_element_fields(p, steps, 0, c, c);
  } else if (condition_is_on_value(c) && !(condition_is_on_id(c) && p->has_text_ids)) {
    if (ranges_of_condition(c) > 0) add_tested(p, &c->field, tested);
    tested.index.is_caseless = true;
    if (c->op == OPERATOR_EQ_CASELESS || c->op == OPERATOR_STARTS_WITH) add_tested(p, &c->field, tested);
  }
}

static void add_filter_fields(struct proposals *p, struct stored_documents *d, const struct filter *filter) {
  if (filter == NULL || filter_ids(filter) != NULL) return;
  for (const struct condition *c = filter->conditions; c != NULL; c = c->next)
    if (c->op != OPERATOR_OR) add_condition_fields(p, d, c);
  for (const struct condition *c = filter->conditions; c != NULL; c = c->next)
    for (const struct filter *f = c->op == OPERATOR_OR ? c->filters : NULL; f != NULL; f = f->next)
      add_filter_fields(p, d, f);
}

void proposals_begin(struct proposals *p, const struct scan_report *scan, const struct store *store) {
  struct store_index index;
  p->selection = scan->selection;
  p->has_text_ids = store_view_has_text_ids(scan->view, scan->collection);
  for (; store_collection_index_at(store, scan->collection, p->declared_n, &index); p->declared_n++) {
    memcpy(p->declared[p->declared_n].name, index.member.at, index.member.n);
    p->declared[p->declared_n].is_caseless = index.has_caseless_order;
  }
  find_unrelated(p, scan);
  struct stored_documents documents = {store, scan->collection, ARRAY_PATHS_UNITS};
  add_filter_fields(p, &documents, scan->selection->query.filter);
}

/* ---- Composing an index ---- */

struct composition {
  struct advice fields[INDEX_FIELDS_MAX];
  size_t n;
  bool has_elements;
};

/* Returns false if the index has the field already, or is full. */
static bool add_field(struct composition *c, const struct advice *field) {
  for (size_t i = 0; i < c->n; i++)
    if (strcmp(c->fields[i].name, field->name) == 0) return false;
  if (c->n == INDEX_FIELDS_MAX) return false;
  c->fields[c->n++] = *field;
  return true;
}

static void add_path(struct composition *c, const struct json_path *path, bool is_caseless) {
  struct advice field = {.is_caseless = is_caseless};
  if (path != NULL && name_field(&field, path) && !add_field(c, &field) && is_caseless)
    c->fields[0].is_caseless = true;
}

/* An index has the elements of one array. Unless its path has a *, that must be the first field. */
static void add_tested_field(struct composition *c, const struct tested_field *t) {
  if ((t->on_elements != NULL && c->has_elements) || !add_field(c, &t->index)) return;
  if (t->on_elements == NULL) return;
  c->has_elements = true;
  if (strchr(t->index.name, '*') != NULL) return;
  memmove(c->fields + 1, c->fields, (c->n - 1) * sizeof *c->fields);
  c->fields[0] = t->index;
}

/* The letters of a pattern, which says what an index begins with, and what follows. */
enum {
  BEST = 'b',       /* the tested field that leaves the fewest entries */
  BEST_EQUAL = 'e', /* the same among those that are tested for equality */
  EQUAL = 'E',      /* all of those */
  BEST_RANGE = 'r',
  RANGES = 'R',
  OUTER_EQUAL = 'O', /* for an alternative: the fields that the query's own filter tests for equality */
  ALL_TESTED = 'A',  /* by any filter; the planner can test a choice on the keys of one index */
  SORTED = 'S',
  GROUPED = 'G',
  TOTALS = 'T',
};

static void add_tested_fields(const struct proposals *p, struct composition *c, const struct filter *filter,
                              char letter) {
  const bool takes_all = letter == EQUAL || letter == RANGES;
  const size_t before = c->n;
  for (const struct tested_field *t = p->tested; t < p->tested + p->tested_n; t++) {
    if (t->filter != filter ||
        (letter != BEST && t->is_equality != (letter == EQUAL || letter == BEST_EQUAL)))
      continue;
    /* Such a test is `contains` on strings, or leaves out nothing. */
    if (letter != BEST && t->on_elements != NULL && t->entries >= p->documents) continue;
    add_tested_field(c, t);
    if (!takes_all && c->n > before) return;
  }
}

static void add_letter(const struct proposals *p, struct composition *c, const struct filter *filter,
                       char letter) {
  const struct query *query = &p->selection->query;
  const struct grouping *g = p->selection->grouping;
  if (letter == SORTED) {
    for (size_t i = 0; i < query->keys_n; i++) {
      if (p->has_text_ids && query_key_is_id(query, i)) break; /* every index orders its ties by id */
      if (query->keys[i].derived.n > 0) break;
      add_path(c, &query->paths.paths[query->keys[i].path], query->is_caseless);
    }
  } else if (letter == GROUPED) {
    for (size_t i = 0; i < g->fields_n; i++) add_path(c, grouping_plain_field(g, i), false);
  } else if (letter == TOTALS) {
    for (size_t i = g->fields_n + 1; i < g->columns_n; i++) add_path(c, grouping_plain_field(g, i), false);
  } else if (letter == ALL_TESTED) {
    for (const struct tested_field *t = p->tested; t < p->tested + p->tested_n; t++)
      if (t->on_elements == NULL) add_field(c, &t->index);
  } else if (letter == OUTER_EQUAL) {
    add_tested_fields(p, c, query->filter, EQUAL);
  } else {
    add_tested_fields(p, c, filter, letter);
  }
}

/* ---- Proposals ---- */

/* Returns true if `index` has the fields of `other` and perhaps more, and the caseless order if that has. */
static bool begins_with_index(const struct advice *index, const struct advice *other) {
  const size_t n = strlen(other->name);
  return strncmp(index->name, other->name, n) == 0 && (index->name[n] == '\0' || index->name[n] == ',') &&
         (index->is_caseless || !other->is_caseless);
}

static bool has_same_fields(const struct composition *c, const char *name) {
  struct slice fields[INDEX_FIELDS_MAX];
  size_t same = 0;
  if (index_name_fields(slice_of(name), fields) != c->n) return false;
  for (size_t i = 0; i < c->n * c->n; i++) same += slice_is(fields[i / c->n], c->fields[i % c->n].name);
  return same == c->n;
}

/* Adds the pattern's index for a filter, unless a declared or proposed index will do. */
static void add_index(const struct proposals *p, struct proposal *proposal, const struct filter *filter,
                      const char *pattern) {
  struct composition c = {0};
  struct advice index = {0};
  struct bytes name = {0};
  for (; *pattern != '\0'; pattern++) add_letter(p, &c, filter, *pattern);
  for (size_t i = 0; i < c.n; i++) {
    bytes_printf(&name, "%s%s", i > 0 ? "," : "", c.fields[i].name);
    index.is_caseless = index.is_caseless || c.fields[i].is_caseless;
  }
  const bool has_name = c.n > 0 && set_name(&index, slice_of_bytes(&name));
  bytes_close(&name);
  if (!has_name) return;
  /* For an alternative, a declared index with further fields will do too. */
  const bool is_alternative = filter != p->selection->query.filter;
  for (const struct advice *d = p->declared; d < p->declared + p->declared_n; d++)
    if (begins_with_index(d, &index) && (is_alternative || strcmp(d->name, index.name) == 0)) return;
  /* Alternatives that test the same fields share an index, whichever of them leaves the fewest entries. */
  for (size_t i = 0; i < proposal->n; i++)
    if (has_same_fields(&c, proposal->indexes[i].name)) return;
  if (proposal->n < PROPOSED_INDEXES_MAX) {
    proposal->indexes[proposal->n++] = index;
    proposal->fields_n += c.n;
    if (index.is_caseless) proposal->fields_n++;
  }
}

static bool tests_fields(const struct proposals *p, const struct filter *filter) {
  for (size_t i = 0; i < p->tested_n; i++)
    if (p->tested[i].filter == filter) return true;
  return false;
}

/* An alternative that tests no field by itself may have a choice of its own. */
static void add_choice_indexes(const struct proposals *p, struct proposal *proposal,
                               const struct condition *choice, const char *pattern) {
  for (const struct filter *f = choice->filters; f != NULL; f = f->next) {
    const struct condition *inner = f->conditions;
    while (inner != NULL && inner->op != OPERATOR_OR) inner = inner->next;
    if (tests_fields(p, f))
      add_index(p, proposal, f, pattern);
    else if (inner != NULL)
      add_choice_indexes(p, proposal, inner, pattern);
  }
}

static void propose(struct proposals *p, const struct proposal *new) {
  for (struct proposal *old = p->all; old < p->all + p->n; old++) {
    if (memcmp(old->indexes, new->indexes, sizeof new->indexes) != 0) continue;
    old->has_order = old->has_order || new->has_order;
    return;
  }
  if (new->n > 0 && p->n < PROPOSALS_MAX) p->all[p->n++] = *new;
}

/* Proposes a pattern for the query's own filter, or for each alternative of a choice. `further` is NULL, or
 * the pattern of one more index, for the order or the groups. */
static void propose_pattern(struct proposals *p, const struct condition *choice, const char *pattern,
                            const char *further) {
  const struct query *query = &p->selection->query;
  struct proposal proposal = {.has_order = query->keys_n > 0 && strcmp(pattern, "ES") == 0};
  if (choice != NULL)
    add_choice_indexes(p, &proposal, choice, pattern);
  else
    add_index(p, &proposal, query->filter, pattern);
  if (further != NULL) add_index(p, &proposal, query->filter, further);
  proposal.needs_many_steps = further != NULL && proposal.n > 2;
  propose(p, &proposal);
}

static bool is_shorter_than_pattern(const struct proposals *p, const struct proposal *proposal,
                                    const char *pattern) {
  struct proposal whole = {0};
  add_index(p, &whole, p->selection->query.filter, pattern);
  return proposal->n == 1 && proposal->fields_n < whole.fields_n &&
         begins_with_index(whole.indexes, proposal->indexes);
}

static bool has_contains(const struct filter *filter) {
  for (const struct condition *c = filter != NULL ? filter->conditions : NULL; c != NULL; c = c->next) {
    if (condition_is(c, OPERATOR_CONTAINS) || condition_is(c, OPERATOR_ENDS_WITH)) return true;
    for (const struct filter *f = c->filters; f != NULL; f = f->next)
      if (has_contains(f)) return true;
  }
  return false;
}

/* The sample often has no entry for several fields. Then a value is taken to be rarer than a range. */
static int compare_tested(const void *a, const void *b) {
  const struct tested_field *x = a, *y = b;
  if (x->entries != y->entries) return x->entries < y->entries ? -1 : 1;
  if (x->is_equality != y->is_equality) return x->is_equality ? -1 : 1;
  const int order = strcmp(x->index.name, y->index.name);
  return order != 0 ? order : x->index.is_caseless - y->index.is_caseless;
}

void proposals_make(struct proposals *p, uint64_t sample_documents, bool counts) {
  /* See the letters above. "ESR" has the fields tested for equality, then the sort keys, then the ranges. */
  static const char *const of_filter[] = {"b", "e", "E", "Er", "ER", "S", "eS", "ES", "ESR", "ERS", NULL};
  static const char *const of_groups[] = {"b", "E", "Er", "ER", "EGTR", "ERGT", "EGRT", NULL};
  static const char *const of_choice[] = {"b", "ER", "EOR", "ES", "EOSR", NULL};
  const struct query *query = &p->selection->query;
  const char *further = NULL; /* the pattern of one more index, beside those for the filters */
  if (p->selection->grouping != NULL)
    further = "GT";
  else if (counts && query->keys_n > 0)
    further = "S";
  p->documents = sample_documents;
  qsort(p->tested, p->tested_n, sizeof *p->tested, compare_tested);
  for (const char *const *at = p->selection->grouping != NULL ? of_groups : of_filter; *at != NULL; at++)
    propose_pattern(p, NULL, *at, NULL);
  if (further != NULL) propose_pattern(p, NULL, "ER", further);
  if ((query->words_n > 0 || has_contains(query->filter)) && proposals_find_declared(p, "*") == NULL)
    propose(p, &(struct proposal){.indexes = {{.name = "*"}}, .n = 1, .fields_n = 2});
  for (const struct condition *c = query_conditions(query); c != NULL; c = c->next) {
    if (c->op != OPERATOR_OR) continue;
    /* A choice gets an index for each alternative, or one index with the fields of them all. */
    for (const char *const *at = of_choice; *at != NULL; at++) propose_pattern(p, c, *at, NULL);
    propose_pattern(p, NULL, p->selection->grouping != NULL ? "EGAT" : "ESA", NULL);
    propose_pattern(p, NULL, "ERA", NULL);
    if (further != NULL) propose_pattern(p, c, "ER", further);
  }
  for (struct proposal *one = p->all; one < p->all + p->n; one++) {
    one->lacks_order = query->keys_n > 0 && is_shorter_than_pattern(p, one, "ES");
    one->lacks_tested = counts && is_shorter_than_pattern(p, one, "ER");
  }
}

/* Chooses the index in which a part finds the children of an id, searches it, and advises a better one. */
#include "index/field_entries.h"
#include "index/field_prefixes.h"
#include "relation/internal.h"

enum { VALUES_MAX = 4 }; /* of an equality that counts as fixing a field; each takes a search for each id */

/* ---- Choosing ---- */

/* The index "tags" has the same elements as "tags.*". */
static bool index_has_field_at(const struct field_index *index, size_t position, const struct condition *c) {
  const struct json_path *field = &index->fields[position];
  if (c->rest.n > 0 && position != field_of_elements(index->fields, index->fields_n)) return false;
  return json_path_equal(field, &c->field) ||
         (c->rest.n == 1 && json_path_equal(field, &(struct json_path){c->field.steps, c->field.n - 1}));
}

static bool is_equality(const struct condition *c) {
  return condition_is(c, OPERATOR_EQ) && condition_is_on_value(c) && c->test == NULL && c->operands_n > 0 &&
         c->operands_n <= VALUES_MAX && c->text_bytes_max < VALUE_KEY_BYTES_MAX - 1;
}

enum field_use { FIELD_OPEN, FIELD_NARROWED, FIELD_FIXED };

static enum field_use use_of_field(const struct query *query, const struct json_path *field) {
  enum field_use use = FIELD_OPEN;
  for (const struct condition *c = query_conditions(query); c != NULL; c = c->next) {
    if (!condition_is_on_value(c) || !json_path_equal(&c->field, field)) continue;
    if (is_equality(c)) return FIELD_FIXED;
    if (ranges_of_condition(c) > 0) use = FIELD_NARROWED;
  }
  return use;
}

/* Returns how many leading fields have one value for each id, or 0 if `by` is not among them. */
static size_t count_fixed_fields(const struct part *part, const struct field_index *index) {
  bool has_by = false;
  size_t n = 0;
  for (; n < index->fields_n; n++) {
    if (index_has_field_at(index, n, part->refers.condition))
      has_by = true;
    else if (use_of_field(&part->selection->query, &index->fields[n]) != FIELD_FIXED)
      break;
  }
  return has_by ? n : 0;
}

/* Returns how many sort keys follow the fixed fields. */
static size_t count_sorted_fields(const struct query *query, const struct field_index *index,
                                  size_t fixed_n) {
  size_t n = 0;
  while (n < query->keys_n && fixed_n + n < index->fields_n &&
         json_path_equal(&index->fields[fixed_n + n], &query->paths.paths[query->keys[n].path]) &&
         tree_orders_key(index->values, fixed_n + n, query, n, (struct slice){0}))
    n++;
  return n;
}

static bool stops_at_limit(const struct part *part) {
  return part_returns_documents(part) && part->limit < UINT64_MAX;
}

static bool gives_order(const struct query *query, const struct field_index *index, size_t fixed_n) {
  return query->keys_n > 0 ? count_sorted_fields(query, index, fixed_n) > 0 : fixed_n == index->fields_n;
}

/* A fixed field is worth more than a narrowed one or the order, unless the order lets a limit stop early. */
static size_t score_index(const struct part *part, const struct field_index *index, size_t fixed_n) {
  enum { ORDER = 1, NARROWED = 4, FIXED = 8, EARLY_STOP = 12 };
  const struct query *query = &part->selection->query;
  size_t score = FIXED * fixed_n + ORDER * count_sorted_fields(query, index, fixed_n);
  if (fixed_n < index->fields_n && use_of_field(query, &index->fields[fixed_n]) != FIELD_OPEN)
    score += NARROWED;
  if (gives_order(query, index, fixed_n)) score += stops_at_limit(part) ? EARLY_STOP : ORDER;
  return score;
}

static bool has_keys_of_rank(const struct field_tree *tree, enum key_rank rank) {
  const char prefix = (char)rank;
  uint64_t begin, end;
  field_tree_prefix_ranks(tree, (struct slice){&prefix, 1}, &begin, &end);
  return begin < end;
}

/* A direct search reads the entries whose first field is the id. It is used unless the general search would
 * find other candidates, fewer of them, or a better order. */
static void prepare_direct_search(const struct part *part, struct child_index *c) {
  const struct query *query = &part->selection->query;
  const struct field_index *index = &c->index;
  const size_t sorted_n = count_sorted_fields(query, index, 1);
  assert(c->use.index == index && c->fixed_n > 0 && !c->is_direct);
  /* Ids in arrays are in the tree of elements, whose ranges may repeat a document. */
  if (c->use.on_elements != NULL) return;
  /* An entry with an unknown key may be a child of any id, and lies outside the id's range. */
  if (c->has_vague_keys) return;
  /* The filter's equalities fix further fields, so the id alone does not give the range. */
  if (c->fixed_n > 1) return;
  assert(index_has_field_at(index, 0, part->refers.condition));
  /* A condition on the second field narrows the range, which only the general search can do. */
  if (index->fields_n > 1 && use_of_field(query, &index->fields[1]) != FIELD_OPEN) return;
  /* The general search knows when the order of the entries is that of sort=id. */
  if (sorted_n < query->keys_n && c->use.has_text_ids && query_key_is_id(query, sorted_n)) return;
  c->is_direct = true;
  c->has_strings = has_keys_of_rank(index->values, KEY_STRING);
  c->range = (struct range){.tree = index->values,
                            .is_sure = !part_has_filter(part),
                            .fixed = 1,
                            .levels = (uint8_t)sorted_n,
                            .keys_n = (uint8_t)sorted_n,
                            .decides_order = sorted_n == query->keys_n && 1 + sorted_n == index->fields_n};
  for (size_t i = 0; i < sorted_n; i++) c->range.fields[i] = (uint8_t)(1 + i);
}

static void choose_index(const struct part *part, struct child_index *c, size_t *budget) {
  enum { SEARCHES = 3 };
  assert(!part_is_by_id(part) && c->use.index == NULL);
  const struct store_view *view = part->all->run->options.view;
  const struct filter *filter = part->selection->query.filter;
  struct field_index indexes[STORE_INDEXES_OF_ONE_MAX];
  const size_t n = store_view_field_indexes(view, part_collection(part), indexes);
  size_t best_score = 0;
  budget_spend(budget, (size_t)SEARCHES * TREE_SEARCH_UNITS + n * INDEX_FIELDS_MAX * filter->conditions_n);
  for (const struct field_index *index = indexes; index < indexes + n; index++) {
    const size_t fixed_n = count_fixed_fields(part, index);
    const size_t score = fixed_n > 0 ? score_index(part, index, fixed_n) : 0;
    if (score <= best_score) continue;
    best_score = score;
    c->index = *index;
    c->fixed_n = fixed_n;
  }
  if (best_score == 0) return;
  const bool is_on_elements = part->refers.condition->rest.n > 0;
  c->use = (struct index_use){.index = &c->index,
                              .on_elements = is_on_elements ? part->refers.condition : NULL,
                              .element_field = field_of_elements(c->index.fields, c->index.fields_n),
                              .filter = filter,
                              .has_text_ids = store_view_has_text_ids(view, part_collection(part))};
  c->has_vague_keys = field_tree_unknown_key_count(is_on_elements ? c->index.elements : c->index.values) > 0;
  prepare_direct_search(part, c);
}

bool part_can_probe(struct part *part, size_t *budget) {
  struct part_run *run = part->run;
  if (part_is_by_id(part)) return true;
  if (!run->is_planned) choose_index(part, &run->children, budget);
  run->is_planned = true;
  return run->children.use.index != NULL;
}

bool part_index_serves(const struct part *part, const struct id_test *test) {
  if (condition_is_on_id(test->condition)) return true;
  struct field_index indexes[STORE_INDEXES_OF_ONE_MAX];
  const size_t n = store_view_field_indexes(part->all->run->options.view, part_collection(part), indexes);
  for (const struct field_index *index = indexes; index < indexes + n; index++) {
    for (size_t i = 0; i < index->fields_n; i++) {
      if (index_has_field_at(index, i, test->condition)) return true;
      if (use_of_field(&part->selection->query, &index->fields[i]) != FIELD_FIXED) break;
    }
  }
  return false;
}

const struct field_tree *part_find_tree(const struct part *part, const struct id_test *test) {
  struct field_index indexes[STORE_INDEXES_OF_ONE_MAX];
  const size_t n = store_view_field_indexes(part->all->run->options.view, part_collection(part), indexes);
  for (const struct field_index *index = indexes; index < indexes + n && test->condition->rest.n == 0;
       index++)
    if (index_has_field_at(index, 0, test->condition)) return index->values;
  return NULL;
}

/* Returns true if an index proves that no document has a string in the tested field. */
static bool field_lacks_strings(const struct part *part, const struct id_test *test) {
  const struct field_tree *tree = part_find_tree(part, test);
  return tree != NULL && field_tree_unknown_key_count(tree) == 0 && !has_keys_of_rank(tree, KEY_STRING);
}

void part_list_ids(const struct part *part, struct id_test *test, struct operand *ids, size_t n) {
  /* This halves the searches for integer ids. A later write may have a string, though. */
  if (!part->all->run->options.judges_writes && field_lacks_strings(part, test))
    for (size_t i = 0; i < n; i++) ids[i].is_text = ids[i].type == JSON_STRING;
  id_test_list_ids(test, ids, n, part->all->seed);
}

/* ---- Searching ---- */

static void find_ranks(const struct field_tree *tree, const struct value_key *value, uint64_t *at,
                       uint64_t *end) {
  struct field_key key;
  field_key_clear(&key);
  field_key_append(&key, value);
  field_tree_prefix_ranks(tree, field_key_slice(&key), at, end);
}

uint64_t tree_estimate_children(const struct field_tree *tree, struct slice id) {
  struct value_key value;
  uint64_t at, end;
  if (document_id_spells_integer(id))
    value_key_of(&value, id);
  else
    value_key_of_text(&value, id);
  find_ranks(tree, &value, &at, &end);
  return end - at;
}

static void add_direct_range(const struct child_index *c, const struct value_key *value,
                             struct source *source, size_t *budget) {
  struct range range = c->range;
  assert(c->is_direct);
  find_ranks(range.tree, value, &range.at, &range.end);
  budget_spend(budget, TREE_SEARCH_UNITS);
  if (range.at < range.end) *ARRAY_APPEND(source->ranges, source->ranges_n, source->ranges_capacity) = range;
}

bool child_index_search(struct part *part, size_t *budget) {
  struct child_index *c = &part->run->children;
  struct probe *p = &part->run->probe;
  const struct slice id = slice_of_bytes(&p->id);
  const bool has_exact_key = id.n < VALUE_KEY_BYTES_MAX - 1;
  assert(c->use.index != NULL && p->stage == PROBE_SEARCHES);
  p->operand = operand_for_id(id);
  if (!has_exact_key) c->has_vague_keys = true;
  if (c->is_direct && has_exact_key) {
    struct value_key value;
    assert(p->search == NULL && p->source.ranges_n == 0);
    if (p->operand.type == JSON_NUMBER) {
      value_key_of(&value, id);
      add_direct_range(c, &value, &p->source, budget);
    }
    if (c->has_strings) {
      value_key_of_text(&value, id);
      add_direct_range(c, &value, &p->source, budget);
    }
    return true;
  }
  if (p->search == NULL) source_close(&p->source);
  id_test_list_ids(&part->refers, &p->operand, 1, part->all->seed);
  const bool is_done = index_search_step(&p->search, &p->source, &c->use, &part->selection->query, budget);
  id_test_forget_ids(&part->refers);
  return is_done;
}

/* ---- Advice ---- */

struct advised_fields {
  struct json_path paths[INDEX_FIELDS_MAX];
  size_t n;
};

static void advise_field(struct advised_fields *fields, struct json_path path) {
  for (size_t i = 0; i < fields->n; i++)
    if (json_path_equal(&fields->paths[i], &path)) return;
  if (fields->n < INDEX_FIELDS_MAX) fields->paths[fields->n++] = path;
}

static void advise_equalities(struct advised_fields *fields, const struct query *query) {
  for (const struct condition *c = query_conditions(query); c != NULL; c = c->next)
    if (is_equality(c)) advise_field(fields, c->field);
}

static void advise_for_children(const struct part *part, struct advised_fields *fields) {
  /* An index is replaced if the part reads this many times the documents that it needs. */
  enum { WASTE_MIN = 2 };
  const struct part_run *run = part->run;
  const struct query *query = &part->selection->query;
  const struct child_index *c = &run->children;
  advise_field(fields, part->refers.condition->field);
  advise_equalities(fields, query);
  const size_t fixed_n = fields->n;
  for (size_t i = 0; stops_at_limit(part) && i < query->keys_n; i++)
    advise_field(fields, query->paths.paths[query->keys[i].path]);
  if (c->use.index == NULL) return;
  const bool is_better =
      fixed_n > c->fixed_n || (stops_at_limit(part) && !gives_order(query, &c->index, c->fixed_n));
  if (!is_better || run->sweep_stage == SWEEP_DONE ||
      run->examined <= WASTE_MIN * (run->found.n + run->lookups))
    fields->n = 0;
}

static bool can_declare(const struct store *store, struct slice collection, struct slice name) {
  struct store_index index;
  return name.n > 0 && name.n <= MEMBER_BYTES_MAX && !store_find_index(store, collection, name, &index) &&
         !store_collection_index_at(store, collection, STORE_INDEXES_OF_ONE_MAX - 1, &index) &&
         !store_index_at(store, STORE_INDEXES_MAX - 1, &index);
}

struct slice part_advise_index(const struct part *part, struct bytes *name) {
  const struct part_run *run = part->run;
  const bool has_collected = part_report(part).has_collected;
  const bool has_scanned = has_collected && strcmp(run->scan_method, "scan") == 0;
  struct slice collection = part_collection(part);
  struct advised_fields fields = {0};
  if (run->is_planned && (!has_collected || has_scanned)) advise_for_children(part, &fields);
  if (fields.n == 0 && has_collected && !part->has.condition->is_negated &&
      !part_index_serves(part->outer, &part->has)) {
    collection = part_collection(part->outer);
    advise_field(&fields, part->has.condition->field);
  }
  if (fields.n == 0 && has_scanned) advise_equalities(&fields, &part->selection->query);
  const struct part *indexed;
  const struct json_path walked = parent_walk_advise(part, &indexed);
  if (fields.n == 0 && walked.n > 0) {
    collection = part_collection(indexed);
    advise_field(&fields, walked);
  }

  bool can_be_named = true;
  for (size_t i = 0; i < fields.n; i++) {
    if (i > 0) bytes_append_string(name, ",");
    const size_t from = name->n;
    if (field_wildcard_steps(fields.paths[i]).n == 1) fields.paths[i].n--; /* tags serves more than tags.* */
    json_path_append(&fields.paths[i], 0, name);
    if (strcspn(bytes_text(name) + from, ",") < name->n - from) can_be_named = false;
  }
  if (!can_be_named || !can_declare(part->all->run->store, collection, slice_of_bytes(name))) name->n = 0;
  return collection;
}

void relations_advise_index(const struct relations *all, struct bytes *advice) {
  struct bytes index = {0};
  struct slice collection = {0};
  for (size_t i = 1; all->run != NULL && i < all->n && index.n == 0; i++)
    collection = part_advise_index(all->parts[i], &index);
  if (index.n > 0)
    bytes_printf(advice, "Declare the index %s of %.*s", bytes_text(&index), (int)collection.n,
                 collection.at);
  else
    bytes_append_string(advice, "Declare the indexes that explain advises for this read");
  bytes_close(&index);
}

/* The testable conditions are compiled into an array of nodes, in which each node's children follow it. The
 * bounds are encoded like the parts of a key, so a test compares bytes and decodes nothing. */
#include "query/key_filter.h"

#include <stdlib.h>

#include "base/memory.h"
#include "filter/bound.h"

enum {
  CONDITION_BITS = 63,
  NODES_MAX = 48,
  INTERVALS_MAX = 64,
  INTERVALS_OF_ONE_MAX = 16, /* a longer list of values is searched in the condition's hash table */
};

enum verdict { VERDICT_FAILS, VERDICT_UNKNOWN, VERDICT_HOLDS };

struct interval {
  uint16_t at, from_bytes, to_bytes; /* the two bounds follow each other in the filter's `bounds` */
  bool excludes_from, excludes_to, is_sure;
};

struct test_node {
  enum { NODE_INTERVALS, NODE_LIST, NODE_ALL, NODE_ANY } type;
  const struct condition *condition; /* of the first two types */
  uint64_t bit;                      /* of a condition of the query's own filter */
  uint8_t end;                       /* the node that follows its children */
  uint8_t part;
  uint8_t intervals_at, intervals_end;
  bool is_partial; /* NODE_ALL: the alternative has further conditions */
};

struct key_filter {
  uint64_t conditions;
  size_t units;
  size_t parts_n; /* no later part of a key is tested */
  size_t nodes_n, intervals_n;
  struct bytes bounds; /* owned */
  struct bytes value;  /* scratch space; owned */
  struct test_node nodes[NODES_MAX];
  struct interval intervals[INTERVALS_MAX];
};

uint64_t query_all_conditions(const struct query *query) {
  const size_t n = query->filter != NULL ? query->filter->conditions_n : 0;
  if (n > CONDITION_BITS) return UINT64_MAX;
  return ((UINT64_C(1) << n) - 1) | (uint64_t)(query->words_n > 0 || query->has_match) << CONDITION_BITS;
}

uint64_t query_condition_bit(const struct query *query, const struct condition *wanted) {
  const struct condition *c = wanted->within == query->filter ? query_conditions(query) : NULL;
  for (size_t i = 0; c != NULL && i < CONDITION_BITS; c = c->next, i++)
    if (c == wanted) return UINT64_C(1) << i;
  return 0;
}

static void key_of_cut(struct value_key *key, struct text_cut cut) {
  if (cut.side == CUT_AFTER_PREFIX)
    value_key_of_prefix_end(key, cut.text);
  else
    value_key_of_text(key, cut.text);
}

static bool key_bounds_of_texts(const struct condition *c, size_t i, uint32_t forms, struct key_bounds *b) {
  struct text_division division;
  bound_divide_texts(c, forms, &division);
  const struct text_range *range = i == COMPARISON_SURE_TEXTS ? &division.sure : &division.open;
  if (!range->exists) return false;
  key_of_cut(&b->keys.from, range->from);
  key_of_cut(&b->keys.to, range->to);

  /* A long text is cut in its key, which then also stands for strings on the other side of it. */
  const bool is_exact =
      range->from.text.n < VALUE_KEY_BYTES_MAX - 1 && range->to.text.n < VALUE_KEY_BYTES_MAX - 1;
  b->is_sure = is_exact && i == COMPARISON_SURE_TEXTS;
  b->excludes_from = is_exact && range->from.side == CUT_AFTER;
  b->excludes_to = is_exact && range->to.side == CUT_BEFORE;
  return true;
}

bool key_bounds_of_condition(const struct condition *c, size_t i, bool is_caseless, uint32_t forms,
                             struct key_bounds *b) {
  if (condition_is_comparison(c) && i != COMPARISON_NUMBERS && !is_caseless)
    return key_bounds_of_texts(c, i, forms, b);
  const struct key_range *keys = &b->keys;
  const bool has_range =
      is_caseless ? caseless_range_of_condition(c, i, &b->keys) : range_of_condition(c, i, &b->keys);
  if (!has_range) return false;
  const bool has_upper_bound = c->op == OPERATOR_LT || c->op == OPERATOR_LTE;
  b->is_sure = value_key_is_exact(value_key_slice(has_upper_bound ? &keys->to : &keys->from));
  /* A long starts-with operand is truncated in the key, so the range may include non-matches. */
  if (c->op == OPERATOR_STARTS_WITH && !range_spells_operand(c, keys)) b->is_sure = false;
  if (c->op == OPERATOR_EQ_CASELESS || c->op == OPERATOR_EQ_CONTAINER) b->is_sure = false;
  if (is_caseless && keys->from.bytes[0] == KEY_STRING) b->is_sure = false;
  b->excludes_from = b->is_sure && c->op == OPERATOR_GT;
  b->excludes_to = b->is_sure && c->op == OPERATOR_LT;
  return true;
}

/* ---- Compiling ---- */

/* Returns the position of the part that has the condition's value, or SIZE_MAX. */
static size_t find_part(const struct index_use *use, const struct condition *c) {
  for (size_t i = 0; i < use->index->fields_n && condition_is_on_value(c); i++)
    if (json_path_equal(&c->field, &use->index->fields[i]))
      return use->on_elements != NULL && i == use->element_field ? SIZE_MAX : i;
  return SIZE_MAX;
}

static uint16_t append_bound(struct key_filter *f, const struct value_key *bound) {
  struct field_key key;
  field_key_clear(&key);
  field_key_append(&key, bound);
  bytes_append_slice(&f->bounds, field_key_slice(&key));
  return key.n;
}

static bool add_test(struct key_filter *f, const struct index_use *use, const struct condition *c) {
  enum { INTERVAL_UNITS = 4, LIST_UNITS = 128 };
  const size_t part = find_part(use, c);
  if (part == SIZE_MAX) return false;
  const size_t n = use->is_caseless ? caseless_ranges_of_condition(c) : ranges_of_condition(c);
  /* With too many ranges, a key is looked up among the operands. That works only for exact equality. */
  const bool is_list = n > INTERVALS_OF_ONE_MAX && c->operands_n > 1;
  if (is_list && (c->op != OPERATOR_EQ || use->is_caseless)) return false;
  if (!is_list && (n == 0 || f->intervals_n + n > INTERVALS_MAX)) return false;
  struct test_node *node = &f->nodes[f->nodes_n++];
  *node = (struct test_node){.type = is_list ? NODE_LIST : NODE_INTERVALS,
                             .condition = c,
                             .end = (uint8_t)f->nodes_n,
                             .part = (uint8_t)part,
                             .intervals_at = (uint8_t)f->intervals_n};
  const size_t ranges_n = is_list ? 0 : n;
  for (size_t i = 0; i < ranges_n; i++) {
    struct key_bounds b;
    if (!key_bounds_of_condition(c, i, use->is_caseless, index_use_tree(use)->forms[part], &b)) continue;
    struct interval *interval = &f->intervals[f->intervals_n++];
    *interval = (struct interval){.at = (uint16_t)f->bounds.n,
                                  .excludes_from = b.excludes_from,
                                  .excludes_to = b.excludes_to,
                                  .is_sure = b.is_sure};
    interval->from_bytes = append_bound(f, &b.keys.from);
    interval->to_bytes = append_bound(f, &b.keys.to);
  }
  node->intervals_end = (uint8_t)f->intervals_n;
  f->units += is_list ? LIST_UNITS : INTERVAL_UNITS * n;
  if (part >= f->parts_n) f->parts_n = part + 1;
  return true;
}

static bool add_condition(struct key_filter *, const struct index_use *, const struct condition *);

static bool add_alternative(struct key_filter *f, const struct index_use *use, const struct filter *filter) {
  if (f->nodes_n == NODES_MAX) return false;
  struct test_node *node = &f->nodes[f->nodes_n++];
  size_t added = 0;
  for (const struct condition *c = filter->conditions; c != NULL; c = c->next)
    added += add_condition(f, use, c);
  *node = (struct test_node){
      .type = NODE_ALL, .end = (uint8_t)f->nodes_n, .is_partial = added < filter->conditions_n};
  return added > 0;
}

/* Returns false, and adds no node, if no key could fail the condition. */
static bool add_condition(struct key_filter *f, const struct index_use *use, const struct condition *c) {
  if (f->nodes_n == NODES_MAX) return false;
  if (c->op != OPERATOR_OR) return add_test(f, use, c);
  const size_t first = f->nodes_n++, intervals_n = f->intervals_n, bounds_bytes = f->bounds.n;
  for (const struct filter *filter = c->filters; filter != NULL; filter = filter->next) {
    if (add_alternative(f, use, filter)) continue;
    f->nodes_n = first;
    f->intervals_n = intervals_n;
    f->bounds.n = bounds_bytes;
    return false;
  }
  f->nodes[first] = (struct test_node){.type = NODE_ANY, .end = (uint8_t)f->nodes_n};
  return true;
}

struct key_filter *key_filter_new(const struct query *query, const struct index_use *use, uint64_t ignored,
                                  size_t *budget) {
  enum { KEY_UNITS = 16, CONDITION_UNITS = 16, COMPILED_PER_TESTED = 8 };
  _Static_assert(INTERVALS_MAX * 2 * (2 * VALUE_KEY_BYTES_MAX + 1) <= UINT16_MAX, "the offsets of bounds");
  struct key_filter *f = memory_alloc(sizeof *f);
  memset(f, 0, offsetof(struct key_filter, nodes));
  f->units = KEY_UNITS;
  const struct condition *c = query_conditions(query);
  for (size_t i = 0; c != NULL && i < CONDITION_BITS; c = c->next, i++) {
    const size_t first = f->nodes_n;
    if (ignored >> i & 1 || !add_condition(f, use, c)) continue;
    bool is_partial = false;
    for (size_t node = first; node < f->nodes_n; node++) is_partial = is_partial || f->nodes[node].is_partial;
    f->nodes[first].bit = UINT64_C(1) << i;
    if (!is_partial) f->conditions |= f->nodes[first].bit;
  }
  budget_spend(budget, COMPILED_PER_TESTED * f->units + CONDITION_UNITS * query->alternatives_n);
  if (f->nodes_n > 0) return f;
  key_filter_free(f);
  return NULL;
}

/* ---- Testing ---- */

/* No part is a prefix of another, so parts that agree to the end of the shorter one are equal. Most differ
 * within a few bytes, where a loop is faster than memcmp(). */
static int compare_parts(const uint8_t *a, const uint8_t *b, size_t b_bytes) {
  size_t i = 0;
  while (i + 1 < b_bytes && a[i] == b[i]) i++;
  return a[i] - b[i];
}

static enum verdict test_intervals(const struct key_filter *f, const struct test_node *node,
                                   const uint8_t *part) {
  for (size_t i = node->intervals_at; i < node->intervals_end; i++) {
    const struct interval *interval = &f->intervals[i];
    const uint8_t *from = f->bounds.data + interval->at, *to = from + interval->from_bytes;
    if (compare_parts(part, from, interval->from_bytes) >= (int)interval->excludes_from &&
        compare_parts(part, to, interval->to_bytes) <= -(int)interval->excludes_to)
      return interval->is_sure ? VERDICT_HOLDS : VERDICT_UNKNOWN;
  }
  return VERDICT_FAILS;
}

static enum verdict test_list(struct key_filter *f, const struct condition *c, struct slice part) {
  static const char *const words[] = {[KEY_NULL] = "null", [KEY_FALSE] = "false", [KEY_TRUE] = "true"};
  struct value_key key;
  field_key_take_part(&part, &key);
  if (!value_key_is_exact(value_key_slice(&key))) return VERDICT_UNKNOWN;
  if (key.bytes[0] >= KEY_CONTAINER) return VERDICT_FAILS;
  const struct slice content = {(const char *)key.bytes + 1, key.n - 1U};
  f->value.n = 0;
  if (key.bytes[0] == KEY_STRING)
    name_quote(content, &f->value);
  else if (key.bytes[0] == KEY_NUMBER)
    json_number_of_key(content, &f->value);
  else
    bytes_append_string(&f->value, words[key.bytes[0]]);
  return condition_has_operand(c, slice_of_bytes(&f->value)) ? VERDICT_HOLDS : VERDICT_FAILS;
}

static enum verdict opposite_of(enum verdict verdict) {
  if (verdict == VERDICT_UNKNOWN) return VERDICT_UNKNOWN;
  return verdict == VERDICT_HOLDS ? VERDICT_FAILS : VERDICT_HOLDS;
}

/* Each of `parts` reaches to the end of the key. A key lacks the parts that follow an inexact one. */
static enum verdict test_node(struct key_filter *f, size_t at, const struct slice parts[]) {
  const struct test_node *node = &f->nodes[at];
  if (node->type == NODE_ALL || node->type == NODE_ANY) {
    const enum verdict decisive = node->type == NODE_ALL ? VERDICT_FAILS : VERDICT_HOLDS;
    bool is_unknown = node->is_partial;
    for (size_t child = at + 1; child < node->end; child = f->nodes[child].end) {
      const enum verdict verdict = test_node(f, child, parts);
      if (verdict == decisive) return verdict;
      is_unknown = is_unknown || verdict == VERDICT_UNKNOWN;
    }
    return is_unknown ? VERDICT_UNKNOWN : opposite_of(decisive);
  }
  const struct slice part = parts[node->part];
  if (part.n == 0) return VERDICT_UNKNOWN;
  const enum verdict verdict = node->type == NODE_LIST ? test_list(f, node->condition, part)
                                                       : test_intervals(f, node, (const uint8_t *)part.at);
  return node->condition->is_negated ? opposite_of(verdict) : verdict;
}

bool key_filter_test(struct key_filter *f, struct slice key, uint64_t *met) {
  struct slice parts[INDEX_FIELDS_MAX] = {key};
  if ((uint8_t)key.at[0] < KEY_NULL) return true; /* the key stands for any values */
  for (size_t i = 1; i < f->parts_n; i++) {
    const size_t n = field_key_prefix_bytes(parts[i - 1], 1);
    parts[i] = (struct slice){parts[i - 1].at + n, parts[i - 1].n - n};
  }
  for (size_t at = 0; at < f->nodes_n; at = f->nodes[at].end) {
    if ((*met & f->nodes[at].bit) != 0) continue;
    const enum verdict verdict = test_node(f, at, parts);
    if (verdict == VERDICT_FAILS) return false;
    if (verdict == VERDICT_HOLDS) *met |= f->nodes[at].bit;
  }
  return true;
}

uint64_t key_filter_conditions(const struct key_filter *f) {
  return f->conditions;
}

size_t key_filter_units(const struct key_filter *f) {
  return f->units;
}

size_t key_filter_memory_bytes(const struct key_filter *f) {
  return f != NULL ? sizeof *f + f->bounds.capacity + f->value.capacity : 0;
}

void key_filter_free(struct key_filter *f) {
  if (f == NULL) return;
  bytes_close(&f->bounds);
  bytes_close(&f->value);
  free(f);
}

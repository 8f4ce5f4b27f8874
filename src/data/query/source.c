/* Turns filters into spans, which are intervals of ranks (positions in a sorted tree). Each filter yields a
 * set of spans, and the filters on one field are combined by intersecting their sets.
 *
 * These filters need more:
 *
 *   - `contains` uses the elements of arrays only on the index's first field, if that has no `*`. For a
 *     text, it uses the index of words, unless it is in an alternative, or the text could be a number,
 *     true, false or null.
 *   - Without a caseless order, startsWith and eqCaseless read a range for each spelling of their first
 *     four letters or so (filter/caseless.h). So does inCaseless with one value; with more, it cannot use
 *     that index.
 *   - A caseless unique index looks up eqCaseless and inCaseless if the filter fixes each of its other
 *     fields to one value. An `ascii` one serves no lookup while it has a value that Unicode would fold
 *     further.
 *   - An index on lines.*.sku serves {"lines":{"any":{"sku":"oar","n":{"gt":1}}}}, and the scan checks
 *     `n`. If `any` has alternatives, each needs a condition on `sku`.
 *   - The index tags,lines.*.sku also serves `contains` on `tags`, but every document with more than 32
 *     tags is then a candidate.
 *
 * With a caseless order, the page comes from the caseless tree, and the count from the ordinary one.
 *
 * With several values or a range, a document may have several matching elements. To count it once, a list
 * builds an intersection, or remembers up to a million documents, in up to 36 bytes each.
 *
 * These documents are candidates of every list that uses an index's elements:
 *
 *   - Those with more elements than an index holds, or whose entries are deferred (index/field_entries.h).
 *   - Those with an object where the index expects an array, if a name follows the `*` or the object has a
 *     field named `*`.
 *   - Those with an array where the index has a name, and no `*`. The other trees have no key for these
 *     either.
 *
 * The index of words gives its candidates in no order. Without a count, a list searches a candidate's text
 * only if its sort values could belong to the page. A walk in the list's order counts the folding of texts
 * as its cost, so it soon gives way to that index. */
#include "query/source.h"

#include <stdlib.h>

#include "base/array.h"
#include "base/memory.h"
#include "filter/bound.h"
#include "filter/instants.h"
#include "index/field_prefixes.h"
#include "query/element_filter.h"
#include "query/id_prefix.h"
#include "query/key_filter.h"

/* The filters on ids are planned in one step, so that work is limited. Further filters are checked on each
 * document. */
enum {
  ID_SEARCHES_MAX = 512,
  SPELLINGS_MAX = 128, /* most upper/lower case spellings of an id prefix to look up */
};

/* An index always looks up a few key ranges, and more only where that is cheaper than checking the documents.
 * Filters on later fields repeat their ranges for each value of the earlier ones, so these have a limit. */
enum {
  KEY_RANGES_FEW = 512,
  ENTRIES_PER_KEY_RANGE = 2, /* looking up a key range costs as much as checking so many documents */
  KEY_RANGES_MAX = 65536,
};

/* ---- Sets of ranks ---- */

struct span {
  uint64_t at, end;
  bool is_sure; /* all its entries match the filters; if false, each must be checked */
};

/* Spans that are not empty, in order and without overlap. */
struct spans {
  struct span *all; /* owned */
  size_t n, capacity;
};

static void spans_append(struct spans *spans, struct span span) {
  if (span.at < span.end) *ARRAY_APPEND(spans->all, spans->n, spans->capacity) = span;
}

static void spans_add(struct spans *spans, uint64_t at, uint64_t end, bool is_sure) {
  spans_append(spans, (struct span){.at = at, .end = end, .is_sure = is_sure});
}

static int compare_spans(const void *a, const void *b) {
  const struct span *x = a, *y = b;
  return x->at < y->at ? -1 : x->at > y->at;
}

/* Sorts the spans, and unites those that overlap. */
static void spans_sort(struct spans *spans) {
  if (spans->n < 2) return;
  qsort(spans->all, spans->n, sizeof *spans->all, compare_spans);
  struct span *last = spans->all;
  for (size_t i = 1; i < spans->n; i++) {
    const struct span span = spans->all[i];
    if (span.at >= last->end) *++last = span;
    if (span.end > last->end) last->end = span.end;
    last->is_sure = last->is_sure && span.is_sure;
  }
  spans->n = (size_t)(last - spans->all) + 1;
}

/* Replaces the spans with their complement within `whole`. A span that is not `is_sure` stays in the set. */
static void spans_negate(struct spans *spans, struct span whole) {
  struct spans rest = {0};
  for (size_t i = 0; i < spans->n; i++) {
    const struct span span = spans->all[i];
    spans_add(&rest, whole.at, span.at, true);
    if (!span.is_sure) spans_add(&rest, span.at, span.end, false);
    whole.at = span.end;
  }
  spans_add(&rest, whole.at, whole.end, true);
  free(spans->all);
  *spans = rest;
}

static void spans_intersect(struct spans *spans, struct spans *other) {
  struct spans both = {0};
  for (size_t i = 0, j = 0; i < spans->n && j < other->n;) {
    const struct span a = spans->all[i], b = other->all[j];
    spans_add(&both, a.at > b.at ? a.at : b.at, smaller_of(a.end, b.end), a.is_sure && b.is_sure);
    if (a.end < b.end)
      i++;
    else
      j++;
  }
  free(spans->all);
  free(other->all);
  *spans = both;
}

/* ---- Sources ---- */

static void add_range(struct source *source, struct range range) {
  const uint64_t n = range.end - range.at;
  if (n == 0) return;
  const uint64_t decided = range.met | (range.keys != NULL ? key_filter_conditions(range.keys) : 0);
  /* A source meets or decides a condition only if all its exact ranges do. */
  const bool is_first_exact = source->candidates == source->undecided;
  if (range.is_exact) {
    source->met = is_first_exact ? range.met : source->met & range.met;
    source->decided = is_first_exact ? decided : source->decided & decided;
  } else {
    source->undecided += n;
  }
  if (range.keys != NULL) source->tests_keys = true;
  if (range.tree == NULL) source->has_other_ranges = true;
  *ARRAY_APPEND(source->ranges, source->ranges_n, source->ranges_capacity) = range;
  source->candidates += n;
  if (range.is_sure && !range.may_repeat) source->sure += n;
  if (range.is_sure && range.may_repeat) source->sure_repeatable += n;
  if (range.may_repeat) source->repeatable += n;
  if (range_is_ordered(&range)) source->ordered += n;
}

/* Tests keys that are spread evenly over the source. */
static double estimate_failed_share(const struct source *source, size_t *budget) {
  enum { SAMPLES_MAX = 16, CANDIDATES_PER_SAMPLE = 16 };
  const uint64_t samples = smaller_of(SAMPLES_MAX, source->candidates / CANDIDATES_PER_SAMPLE);
  const struct range *range = source->ranges;
  struct field_cursor cursor = {0};
  uint64_t before = 0, failed = 0;
  for (uint64_t i = 0; i < samples; i++) {
    const uint64_t at = (2 * i + 1) * source->candidates / (2 * samples);
    for (; at - before >= range->end - range->at; range++) before += range->end - range->at;
    if (range->keys == NULL) continue;
    struct field_key key;
    uint64_t met = range->met;
    if (cursor.tree != range->tree) cursor = (struct field_cursor){.tree = range->tree};
    field_cursor_run(&cursor, range->at + at - before, &key);
    failed += !key_filter_test(range->keys, field_key_slice(&key), &met);
    budget_spend(budget, TREE_SEARCH_UNITS + key_filter_units(range->keys));
  }
  return (double)failed / (double)(samples + 1); /* a sample cannot show that all fail */
}

void source_test_keys(struct source *source, struct key_filter *keys, size_t *budget) {
  const struct source untested = *source;
  *source = (struct source){.type = untested.type,
                            .index = untested.index,
                            .ranges = untested.ranges,
                            .ranges_capacity = untested.ranges_capacity,
                            .is_of_values = untested.is_of_values,
                            .skips = untested.skips};
  for (size_t i = 0; i < untested.ranges_n; i++) {
    struct range range = untested.ranges[i];
    if (!range.is_sure) range.keys = keys;
    add_range(source, range);
  }
  budget_spend(budget, source->ranges_n * RANGE_COPY_UNITS);
  source->failed_share = estimate_failed_share(source, budget);
}

void source_close(struct source *source) {
  free(source->ranges);
  *source = (struct source){0};
}

void source_join(struct source *joined, struct source *part) {
  if (joined->index.n == 0) joined->index = part->index;
  joined->is_of_values = false;
  joined->used_indexes |= part->used_indexes;
  const double failed =
      joined->failed_share * (double)joined->candidates + part->failed_share * (double)part->candidates;
  for (size_t i = 0; i < part->ranges_n; i++) add_range(joined, part->ranges[i]);
  if (failed > 0) joined->failed_share = failed / (double)joined->candidates;
  source_close(part);
}

size_t source_memory_bytes(const struct source *source) {
  return sizeof *source + source->ranges_capacity * sizeof *source->ranges;
}

/* Returns true if nothing is left to check once a tree has answered so many of the filter's conditions.
 * An alternative must be the first of its choice, since a later one omits the documents of those before it.
 * And no other condition may stand beside that choice. */
static bool covers_all_filters(const struct query *query, const struct filter *filter, size_t answered) {
  if (query->words_n > 0 || query->has_match || (filter != NULL && answered != filter->conditions_n))
    return false;
  for (; filter != NULL && filter->choice != NULL; filter = filter->choice->within)
    if (filter != filter->choice->filters || filter->choice->within->conditions_n > 1) return false;
  return true;
}

/* Returns the choice of the query's own filter that is met once so many of an alternative's conditions are.
 */
static uint64_t met_choice(const struct query *query, const struct filter *filter, size_t answered) {
  for (; filter != NULL && filter->choice != NULL && answered == filter->conditions_n; answered = 1) {
    if (filter->choice->within == query->filter) return query_condition_bit(query, filter->choice);
    filter = filter->choice->within;
  }
  return 0;
}

static const struct filter *alternative_of(const struct filter *filter) {
  return filter != NULL && filter->choice != NULL ? filter : NULL;
}

/* The range's entries that tie on its sort keys are in the byte order of their ids. That completes the
 * query's order if no sort key is left, or if the next one is the id, and sorts by bytes too. */
static void order_ties_by_id(struct range *range, const struct query *query, bool has_text_ids) {
  range->decides_order = range->keys_n == query->keys_n;
  if (range->decides_order || !has_text_ids || !query_key_is_id(query, range->keys_n)) return;
  range->decides_order = true;
  range->ids_descend = query->keys[range->keys_n].descends;
}

void source_open_lookup(struct source *source, const struct lookup *lookup, const struct query *query,
                        const struct filter *filter) {
  const bool has_ids = lookup->index.n == 0;
  *source = (struct source){.type = has_ids ? SOURCE_ID_LIST : SOURCE_INDEX, .index = lookup->index};
  add_range(source, (struct range){.listed = lookup->documents,
                                   .end = lookup->n,
                                   .alternative = alternative_of(filter),
                                   .decides_order = lookup->is_in_order && query->keys_n == 0});
}

/* ---- The tree of documents ---- */

struct id_search {
  const struct record_tree *documents;
  struct slice collection;
  struct span whole; /* the collection */
  struct bytes id;   /* scratch space; owned */
  size_t searches;   /* number of tree searches so far */
};

/* Returns the rank of the first document whose id is greater than `id`. */
static uint64_t rank_after_id(struct id_search *s, struct slice id) {
  s->searches++;
  return record_tree_rank(s->documents, &(struct record_key){.collection = s->collection, .id = id});
}

static struct slice id_at(const struct id_search *s, uint64_t rank) {
  struct store_record *const *records;
  return record_tree_run_at(s->documents, rank, &records) > 0 ? store_record_id(records[0])
                                                              : (struct slice){0};
}

/* Returns the rank of the first document whose id is not less than `id`. */
static uint64_t rank_of_id(struct id_search *s, struct slice id) {
  const uint64_t rank = rank_after_id(s, id);
  return rank > s->whole.at && slice_equal(id_at(s, rank - 1), id) ? rank - 1 : rank;
}

/* Returns the first rank after all ids that begin with `prefix`. Ids are UTF-8, which has no byte 0xff. */
static uint64_t rank_after_prefix(struct id_search *s, struct slice prefix) {
  s->id.n = 0;
  bytes_append_slice(&s->id, prefix);
  bytes_append_string(&s->id, "\xff");
  return rank_after_id(s, slice_of_bytes(&s->id));
}

static uint64_t rank_of_cut(struct id_search *s, struct text_cut cut) {
  if (cut.text.n == 0) return cut.side == CUT_AFTER_PREFIX ? s->whole.end : s->whole.at; /* no id is empty */
  if (cut.side == CUT_AFTER_PREFIX) return rank_after_prefix(s, cut.text);
  return cut.side == CUT_BEFORE ? rank_of_id(s, cut.text) : rank_after_id(s, cut.text);
}

static struct span span_of_id_texts(struct id_search *s, const struct text_range *range) {
  if (!range->exists) return (struct span){0};
  return (struct span){.at = rank_of_cut(s, range->from), .end = rank_of_cut(s, range->to)};
}

/* The tree orders all ids as text, but an id that begins with a minus or a digit may be a JSON number in its
 * document. Such an id is compared numerically with a number, and never matches a text operand. */
static void spans_of_id_comparison(struct id_search *s, const struct condition *c, struct spans *spans) {
  const uint64_t numbers_at = rank_of_id(s, slice_of("-")), numbers_end = rank_after_prefix(s, slice_of("9"));
  struct text_division division;
  bound_divide_texts(c, FORMS_ALL, &division);

  const struct span sure = span_of_id_texts(s, &division.sure);
  spans_add(spans, sure.at, smaller_of(sure.end, numbers_at), true);
  spans_add(spans, sure.at > numbers_at ? sure.at : numbers_at, smaller_of(sure.end, numbers_end), false);
  spans_add(spans, sure.at > numbers_end ? sure.at : numbers_end, sure.end, true);
  spans_append(spans, span_of_id_texts(s, &division.open));
  if (c->operands[0].type == JSON_NUMBER) spans_add(spans, numbers_at, numbers_end, false);
  spans_sort(spans);
}

/* A numeric id never matches a prefix filter, so an id that begins like this must be checked. */
static bool may_begin_number(struct slice prefix) {
  for (size_t i = 0; i < prefix.n; i++)
    if (prefix.at[i] != '-' && (prefix.at[i] < '0' || prefix.at[i] > '9')) return false;
  return true;
}

/* Each spelling of the prefix, in upper and lower case, has its own span. */
static void spans_of_id_prefix(struct id_search *s, struct slice prefix, struct spans *spans) {
  struct bytes target = {0};
  uint64_t at = s->whole.at;
  for (size_t i = 0; at < s->whole.end && id_prefix_next_spelling(prefix, id_at(s, at), &target); i++) {
    if (i == SPELLINGS_MAX) { /* one unsure span covers the rest, up to the last spelling */
      id_prefix_last_spelling(prefix, &target);
      spans_add(spans, at, rank_after_prefix(s, slice_of_bytes(&target)), false);
      break;
    }
    const struct slice spelling = slice_of_bytes(&target);
    const uint64_t begin = rank_of_id(s, spelling);
    at = rank_after_prefix(s, spelling);
    spans_add(spans, begin, at, !may_begin_number(prefix));
  }
  bytes_close(&target);
}

bool condition_narrows_ids(const struct condition *c) {
  const bool is_prefix = c->op == OPERATOR_PREFIX || c->op == OPERATOR_STARTS_WITH;
  return condition_is_on_id(c) && !c->is_negated &&
         (is_prefix ? c->operands[0].text.n > 0 : condition_is_comparison(c));
}

void source_open_collection(struct source *source, const struct store_view *view, struct slice collection,
                            const struct query *query, const struct filter *filter, size_t *budget) {
  struct id_search s = {.documents = store_view_documents(view), .collection = collection};
  struct spans spans = {0};
  size_t answered = 0;
  *source = (struct source){.type = SOURCE_COLLECTION};
  s.whole.at = rank_after_id(&s, (struct slice){0});
  s.whole.end =
      record_tree_rank(s.documents, &(struct record_key){.collection = collection, .past_collection = true});
  spans_add(&spans, s.whole.at, s.whole.end, true);
  for (const struct condition *c = filter != NULL ? filter->conditions : NULL;
       c != NULL && s.searches < ID_SEARCHES_MAX; c = c->next) {
    struct spans own = {0};
    if (!condition_narrows_ids(c)) continue;
    const struct slice text = slice_of_bytes(&c->operands[0].text);
    if (condition_is_comparison(c))
      spans_of_id_comparison(&s, c, &own);
    else if (c->op == OPERATOR_PREFIX)
      spans_add(&own, rank_of_id(&s, text), rank_after_prefix(&s, text), !may_begin_number(text));
    else
      spans_of_id_prefix(&s, slice_of_bytes(&c->operands[0].folded), &own);
    spans_intersect(&spans, &own);
    answered++;
    source->type = SOURCE_ID_RANGES;
  }
  const bool is_covered = covers_all_filters(query, filter, answered);
  const bool has_text_ids = store_view_has_text_ids(view, collection);
  for (size_t i = 0; i < spans.n; i++) {
    struct range range = {.at = spans.all[i].at,
                          .end = spans.all[i].end,
                          .is_sure = spans.all[i].is_sure && is_covered,
                          .alternative = alternative_of(filter)};
    order_ties_by_id(&range, query, has_text_ids);
    add_range(source, range);
  }
  free(spans.all);
  bytes_close(&s.id);
  budget_spend(budget, s.searches * TREE_SEARCH_UNITS);
}

/* ---- Indexes on fields ---- */

/* The filters that have narrowed some entries. */
struct answers {
  size_t own_n; /* of use->filter */
  uint64_t met; /* of the query's own filter */
};

/* The state for one field of the index: the entries that have the same values in all earlier fields. The
 * filters on this field narrow them first, and then each remaining span is passed on. */
struct search_level {
  struct field_key prefix; /* the values of the earlier fields */
  struct span whole;
  struct answers answered;
  bool skips;                     /* it passes the values of a span on one by one */
  struct spans spans;             /* the parts of `whole` that pass those filters */
  const struct condition *filter; /* the current filter, or NULL after the last */
  size_t term, key;               /* number of its current term, and of that term's next key range */
  struct spans own;               /* the spans of its key ranges so far */
  size_t span;                    /* number of the next span to pass on, once all filters are done */
};

struct index_search {
  struct source *source;
  const struct index_use *use;
  const struct field_index *index;
  const struct query *query;
  struct field_cursor cursor; /* a cursor in the tree being searched */
  size_t key_ranges;          /* how many key ranges were looked up */
  size_t element_field;       /* the field whose part of a key is an element; SIZE_MAX in the other trees */
  bool may_repeat;            /* copied into each range that is added */
  size_t skipped_values;
  uint64_t skipped_entries; /* of those values */
  size_t depth;             /* number of open levels */
  struct search_level levels[INDEX_FIELDS_MAX];
  struct element_filter elements; /* of use->on_elements */
};

/* Returns the position of the query's path number `path` among the index's fields, or fields_n if absent. */
static size_t index_field_of_path(const struct index_search *s, size_t path) {
  size_t i = 0;
  while (i < s->index->fields_n && !json_path_equal(&s->index->fields[i], &s->query->paths.paths[path])) i++;
  return i;
}

static void extend_prefix(struct field_key *key, const struct field_key *prefix,
                          const struct value_key *value) {
  key->n = prefix->n;
  key->is_exact = true;
  memcpy(key->bytes, prefix->bytes, prefix->n);
  field_key_append(key, value);
}

/* Returns the rank at which the keys that start with `prefix` plus `value` begin, or end if `is_after`. */
static uint64_t rank_of_value(struct index_search *s, const struct field_key *prefix,
                              const struct value_key *value, bool is_after) {
  struct field_key key;
  extend_prefix(&key, prefix, value);
  return is_after ? field_tree_prefix_end(s->cursor.tree, field_key_slice(&key))
                  : field_tree_prefix_begin(s->cursor.tree, field_key_slice(&key));
}

/* Returns the span of the keys that start with `prefix` and continue within the filter's i-th key range. */
static struct span span_of_key_range(struct index_search *s, const struct field_key *prefix,
                                     const struct condition *c, size_t i, uint32_t forms, size_t *budget) {
  struct key_bounds b;
  if (!key_bounds_of_condition(c, i, s->use->is_caseless, forms, &b)) return (struct span){0};
  if (s->use->is_caseless) budget_spend(budget, order_caseless_units(value_key_slice(&b.keys.from)));
  budget_spend(budget, 2 * (size_t)TREE_SEARCH_UNITS);
  /* The entries of one value mostly lie in one leaf, so one search finds both their ends. */
  if (!b.excludes_from && !b.excludes_to &&
      slice_equal(value_key_slice(&b.keys.from), value_key_slice(&b.keys.to))) {
    struct field_key key;
    struct span span = {.is_sure = b.is_sure};
    extend_prefix(&key, prefix, &b.keys.from);
    field_tree_prefix_ranks(s->cursor.tree, field_key_slice(&key), &span.at, &span.end);
    return span;
  }
  return (struct span){.at = rank_of_value(s, prefix, &b.keys.from, b.excludes_from),
                       .end = rank_of_value(s, prefix, &b.keys.to, !b.excludes_to),
                       .is_sure = b.is_sure};
}

bool tree_orders_key(const struct field_tree *tree, size_t field, const struct query *query, size_t key,
                     struct slice beside) {
  uint32_t forms = tree->forms[field], layouts = tree->layouts[field];
  value_add_form(beside, &forms, &layouts);
  return forms_and_layouts_sort_by_instants(forms, layouts) || order_key_has_ids(query, key);
}

/* Adds a span whose first `fixed` fields are constant, and records which sort keys its order satisfies. */
static void add_span_with_order(struct index_search *s, struct span span, size_t fixed,
                                struct answers answered) {
  const struct query *query = s->query;
  struct range range = {.tree = s->cursor.tree,
                        .at = span.at,
                        .end = span.end,
                        .is_sure = span.is_sure && covers_all_filters(query, s->use->filter, answered.own_n),
                        .is_exact = span.is_sure,
                        .may_repeat = s->may_repeat,
                        .alternative = alternative_of(s->use->filter),
                        .fixed = (uint8_t)fixed};
  if (span.is_sure) range.met = answered.met | met_choice(query, s->use->filter, answered.own_n);
  for (; range.keys_n < query->keys_n && query->is_caseless == s->use->is_caseless; range.keys_n++) {
    const size_t field = index_field_of_path(s, query->keys[range.keys_n].path);
    if (field == s->index->fields_n || field > fixed + range.levels) break;
    if (field == s->element_field) break; /* these sort by element, not by array */
    if (!tree_orders_key(range.tree, field, query, range.keys_n, (struct slice){0})) break;
    range.fields[range.keys_n] = (uint8_t)field;
    if (field == fixed + range.levels) range.levels++;
  }
  if (fixed + range.levels == s->index->fields_n) order_ties_by_id(&range, query, s->use->has_text_ids);
  add_range(s->source, range);
}

/* Adds a span whose documents must all be checked against the filters and then sorted. */
static void add_unsure_range(struct index_search *s, const struct field_tree *tree, uint64_t at,
                             uint64_t end) {
  add_range(
      s->source,
      (struct range){.tree = tree, .at = at, .end = end, .alternative = alternative_of(s->use->filter)});
}

/* Sets *key to the first `parts` fields of the span's keys. Returns false if they vary or are truncated. */
static bool find_common_key_prefix(struct index_search *s, struct span span, size_t parts,
                                   struct field_key *key) {
  struct field_key last;
  field_cursor_key(&s->cursor, span.at, key);
  field_key_keep_parts(key, parts);
  if (!key->is_exact || span.end - span.at == 1) return key->is_exact;
  field_cursor_key(&s->cursor, span.end - 1, &last);
  return last.n >= key->n && memcmp(last.bytes, key->bytes, key->n) == 0;
}

/* Returns true if the field behind the deepest level narrows or orders the entries of each of its values.
 * Only one level skips, since the numbers of values would multiply. */
static bool may_skip(const struct index_search *s) {
  const struct query *query = s->query;
  if (s->depth == s->index->fields_n) return false;
  for (size_t i = 0; i + 1 < s->depth; i++)
    if (s->levels[i].skips) return false;
  for (const struct condition *c = query_conditions(query); c != NULL; c = c->next)
    if (condition_is_on_value(c) && index_field_of_path(s, c->path) == s->depth) return true;
  return query->keys_n > 0 && index_field_of_path(s, query->keys[0].path) == s->depth;
}

/* Returns true if the next field is the index's last, and only orders the entries. Its keys need no look. */
static bool only_orders(const struct index_search *s) {
  if (s->depth + 1 < s->index->fields_n || s->depth == s->element_field || s->query->keys_n == 0 ||
      index_field_of_path(s, s->query->keys[0].path) != s->depth)
    return false;
  for (const struct condition *c = s->use->filter != NULL ? s->use->filter->conditions : NULL; c != NULL;
       c = condition_next_required(c))
    if (condition_is_on_value(c) && index_field_of_path(s, c->path) == s->depth) return false;
  return s->query->is_caseless == s->use->is_caseless;
}

/* Continues with entries that have the values `prefix` in all open levels: at the next field, if any. */
static void open_level(struct index_search *s, const struct field_key *prefix, struct span whole,
                       struct answers answered) {
  if (s->depth == s->index->fields_n || only_orders(s)) {
    add_span_with_order(s, whole, s->depth, answered);
    return;
  }
  struct search_level *level = &s->levels[s->depth++];
  memcpy(&level->prefix, prefix, offsetof(struct field_key, bytes) + prefix->n);
  level->whole = whole;
  level->answered = answered;
  level->skips = false;
  level->spans = (struct spans){0};
  level->own = (struct spans){0};
  level->filter = s->use->filter != NULL ? s->use->filter->conditions : NULL;
  level->term = 0;
  level->key = 0;
  level->span = 0;
  spans_add(&level->spans, whole.at, whole.end, whole.is_sure);
}

/* Returns true if the current part of the keys is an element, and not the field's value. */
static bool is_at_elements(const struct index_search *s) {
  return s->depth - 1 == s->element_field;
}

/* Returns the test that one term of the level's filter makes of the keys. Only elements have several terms.
 */
static struct condition test_of_term(const struct index_search *s, const struct search_level *level,
                                     size_t term) {
  if (!is_at_elements(s)) return *level->filter;
  if (s->elements.terms[term].test == NULL) return (struct condition){.op = OPERATOR_EQ_CONTAINER};
  struct condition test = *s->elements.terms[term].test;
  if (test.op == OPERATOR_CONTAINS) test.op = OPERATOR_EQ;
  return test;
}

static size_t count_terms(const struct index_search *s, const struct condition *filter) {
  if (is_at_elements(s)) return filter == s->use->on_elements ? s->elements.n : 0;
  return condition_is_on_value(filter) && index_field_of_path(s, filter->path) == s->depth - 1;
}

static size_t count_key_ranges(const struct index_search *s, struct condition test) {
  return s->use->is_caseless ? caseless_ranges_of_condition(&test) : ranges_of_condition(&test);
}

static bool is_worth_looking_up(const struct index_search *s, const struct search_level *level,
                                size_t terms) {
  size_t key_ranges = 0;
  for (size_t term = 0; term < terms; term++) key_ranges += count_key_ranges(s, test_of_term(s, level, term));
  if (key_ranges == 0) return false;
  if ((is_at_elements(s) && s->depth == 1) || s->key_ranges + key_ranges <= KEY_RANGES_FEW) return true;
  if (level->filter->within != s->use->filter) return false; /* each alternative would look it up again */
  return key_ranges * ENTRIES_PER_KEY_RANGE <= level->whole.end - level->whole.at &&
         (s->depth == 1 || s->key_ranges + key_ranges <= KEY_RANGES_MAX);
}

/* Looks up the filter's key ranges as far as the budget reaches, and then narrows the level's spans. */
static void apply_filter(struct index_search *s, struct search_level *level, size_t *budget) {
  const size_t terms = count_terms(s, level->filter);
  const uint32_t forms = s->cursor.tree->forms[s->depth - 1];
  if (level->term > 0 || level->key > 0 || is_worth_looking_up(s, level, terms)) {
    for (; level->term < terms; level->term++, level->key = 0) {
      const struct condition test = test_of_term(s, level, level->term);
      for (const size_t n = count_key_ranges(s, test); level->key < n; level->key++, s->key_ranges++) {
        if (*budget == 0) return;
        spans_append(&level->own, span_of_key_range(s, &level->prefix, &test, level->key, forms, budget));
      }
      if (is_at_elements(s) && !s->elements.terms[level->term].ends_clause) continue;
      spans_sort(&level->own);
      if (test.is_negated) spans_negate(&level->own, level->whole);
      budget_spend(budget, level->spans.n);
      spans_intersect(&level->spans, &level->own);
      level->own = (struct spans){0};
    }
    if (!is_at_elements(s) || s->elements.is_exact) {
      level->answered.own_n += level->filter->within == s->use->filter;
      level->answered.met |= query_condition_bit(s->query, level->filter);
    }
    level->term = 0;
  }
  budget_spend(budget, terms);
  level->filter = condition_next_required(level->filter);
}

/* The first few values tell how many more the span probably has. */
static bool has_few_values(const struct index_search *s, struct span span) {
  enum { SAMPLE = 8, ENTRIES_MIN = 16 /* testing so many keys is cheaper than skipping to them */ };
  if (s->skipped_values >= s->use->skipped_values_max) return false;
  if (s->skipped_values < SAMPLE) return true;
  const uint64_t entries = s->skipped_entries / s->skipped_values;
  return entries >= ENTRIES_MIN && (span.end - span.at) / entries <= 2 * s->use->skipped_values_max;
}

/* Takes the entries with the first value off the level's next span. `key` has that value. */
static struct span take_first_value(struct index_search *s, struct search_level *level,
                                    const struct field_key *key) {
  struct span *rest = &level->spans.all[level->span], first = *rest;
  first.end = smaller_of(rest->end, field_cursor_prefix_end(&s->cursor, rest->at, field_key_slice(key)));
  rest->at = first.end;
  if (rest->at == rest->end) level->span++;
  level->skips = true;
  s->source->skips = true;
  s->skipped_values++;
  s->skipped_entries += first.end - first.at;
  return first;
}

/* Passes the level's next span on. The next field helps only where this field has a single value. */
static void pass_span_on(struct index_search *s, struct search_level *level) {
  struct span span = level->spans.all[level->span];
  struct field_key key;
  bool has_one_value = find_common_key_prefix(s, span, s->depth, &key);
  if (!has_one_value && has_few_values(s, span) && (level->skips || may_skip(s))) {
    span = take_first_value(s, level, &key);
    has_one_value = key.is_exact;
  } else {
    level->span++;
  }
  if (s->use->on_elements != NULL && s->depth - 1 <= s->element_field)
    s->may_repeat = !has_one_value || level->spans.n > 1;
  if (has_one_value)
    open_level(s, &key, span, level->answered);
  else
    add_span_with_order(s, span, s->depth - 1, level->answered);
}

const struct field_tree *index_use_tree(const struct index_use *use) {
  const struct field_index *index = use->index;
  if (use->on_elements == NULL) return use->is_caseless ? index->caseless : index->values;
  return use->element_field < field_of_elements(index->fields, index->fields_n) ? index->first_elements
                                                                                : index->elements;
}

static struct index_search *index_search_new(struct source *source, const struct index_use *use,
                                             const struct query *query) {
  struct index_search *s = memory_alloc(sizeof *s);
  const struct field_index *index = use->index;
  struct field_key empty;
  memset(s, 0, offsetof(struct index_search, levels));
  s->source = source;
  s->use = use;
  s->index = index;
  s->query = query;
  s->cursor.tree = use->is_caseless ? index->caseless : index->values;
  s->element_field = SIZE_MAX;
  field_key_clear(&empty);
  *source =
      (struct source){.type = SOURCE_INDEX, .index = index->name, .is_of_values = use->on_elements == NULL};
  if (use->on_elements != NULL && use->on_elements->op == OPERATOR_CONTAINS) {
    /* The filter also matches a part of any string. */
    struct operand no_text = {.type = JSON_STRING, .is_text = true};
    size_t uncharged = 0;
    const struct condition any_string = {.op = OPERATOR_GTE, .operands = &no_text, .operands_n = 1};
    const struct span strings =
        span_of_key_range(s, &empty, &any_string, COMPARISON_SURE_TEXTS, 0, &uncharged);
    add_unsure_range(s, index->values, strings.at, strings.end);
  }
  if (use->on_elements != NULL) {
    s->element_field = use->element_field;
    element_filter_of(&s->elements, use->on_elements, &index->fields[s->element_field]);
    s->cursor = (struct field_cursor){.tree = index_use_tree(use)};
  }
  const uint64_t unknown = field_tree_unknown_key_count(s->cursor.tree);
  add_unsure_range(s, s->cursor.tree, 0, unknown);
  open_level(s, &empty,
             (struct span){.at = unknown, .end = field_tree_entry_count(s->cursor.tree), .is_sure = true},
             (struct answers){0});
  return s;
}

bool index_search_step(struct index_search **search, struct source *source, const struct index_use *use,
                       const struct query *query, size_t *budget) {
  struct index_search *s = *search != NULL ? *search : index_search_new(source, use, query);
  const size_t conditions_n = s->use->filter != NULL ? s->use->filter->conditions_n : 0;
  while (s->depth > 0 && *budget > 0) {
    struct search_level *level = &s->levels[s->depth - 1];
    if (level->spans.n > 0 && level->filter != NULL) {
      apply_filter(s, level, budget);
      budget_spend(budget, 1);
    } else if (level->span < level->spans.n) {
      pass_span_on(s, level);
      budget_spend(budget, TREE_SEARCH_UNITS + conditions_n * s->index->fields_n);
    } else {
      free(level->spans.all);
      free(level->own.all); /* a filter with several clauses may have paused when no span was left */
      s->depth--;
    }
  }
  *search = s->depth > 0 ? s : NULL;
  if (*search == NULL) free(s);
  return *search == NULL;
}

void index_search_free(struct index_search *s) {
  for (size_t i = 0; s != NULL && i < s->depth; i++) {
    free(s->levels[i].spans.all);
    free(s->levels[i].own.all);
  }
  free(s);
}

void field_key_keep_parts(struct field_key *key, size_t parts) {
  const size_t n = field_key_prefix_bytes(field_key_slice(key), parts);
  if (n < key->n) key->is_exact = true; /* only the last part can be inexact */
  key->n = (uint16_t)n;
}

#include "query/leaf_scan.h"

#include <assert.h>

#include "base/memory.h"
#include "base/simulated.h"
#include "filter/columns.h"
#include "filter/derivation.h"
#include "store/column_cache.h"
#include "json/field_set.h"

enum {
  COLUMNS_MAX = 32,
  COLUMN_UNITS = 32,      /* for finding a column of a leaf */
  PARSE_START_UNITS = 16, /* for parsing a document, apart from its fields and bytes */
  FIELD_UNITS = 8,
  LENGTH_UNITS = 16, /* for fetching the length of a long document before its text */
  PARSED_BYTES_PER_UNIT = 8,
  NO_COLUMN = UINT8_MAX, /* for the path of a derived value */
  PREFETCHED_ROWS = 6,
  LINE_BYTES = 64,
};
/* A batch cannot pause, so parsing it and testing it each get this much. */
TUNABLE(BATCH_UNITS, 8192, 64, 8192);
/* The end of a record with such a body has an offset of 16 bits. */
TUNABLE(PARSED_BYTES_MAX, 60000, 100, 60000);
/* A scan has this budget for filling the cache beside the sieve, and an eighth of its documents more. */
TUNABLE(FILL_BUDGET_MIN, 65536, 64, 65536);

/* The parts of a document that the parser will probably read. */
struct prefetching {
  size_t head_bytes, tail_bytes;
  bool needs_length; /* otherwise head_bytes count from the record's address, and there is no tail */
};

struct leaf_scan {
  struct column_cache *cache;
  struct evaluator *evaluator;
  struct groups *groups;
  struct field_set fields;                               /* a path for each column */
  uint64_t keys[COLUMNS_MAX];                            /* of these paths in the cache */
  uint8_t of_query[COLUMNS_MAX], of_groups[COLUMNS_MAX]; /* the column of each of their paths */
  bool has_new_path;                                     /* no scan has lately wanted one of them */
  bool may_use_reserve;                                  /* of the cache */
  bool are_matches_rare;                                 /* among the latest documents */
  uint64_t fill_budget;                                  /* its unit is the time to sift one document */
  size_t replaced, replaced_max;                         /* see choose_direction() */
  size_t usual_bytes;                                    /* that the parser passes in a document */
  struct prefetching prefetching;
  size_t rows_max; /* of a batch; fewer while tests take long */
  bool is_costly;  /* even one row took too long, so the filter is left to the evaluator */

  /* The batch. */
  const struct store_record *const *records;
  uint64_t first_rank; /* of records[0], unless they are `listed` */
  const struct store_record *listed[COLUMN_ROWS_MAX];
  bool is_backwards, is_sifted;
  uint64_t left, decided, matches, unparsed; /* sets of rows */
  uint64_t rejected;                         /* the rows that the sieve has decided; no column knows them */
  size_t row;                                /* the latest that went to the scan */
  /* These columns have the positions of the rows that are not decided. They also stand in for columns that
   * the cache refuses. */
  struct json_column *own[COLUMNS_MAX];
};

bool leaf_scan_suits(const struct query *query, const struct groups *groups) {
  const size_t paths_n = query->paths.n + (groups != NULL ? groups->grouping->paths.n : 0);
  return paths_n > 0 && paths_n <= COLUMNS_MAX && query->words_n == 0 && !query->has_match;
}

static bool sieve_pays(uint64_t rejected_n, uint64_t sifted_n) {
  return rejected_n > sifted_n / 3 * 2;
}

struct leaf_scan *leaf_scan_new(struct evaluator *evaluator, struct groups *groups) {
  assert(leaf_scan_suits(evaluator->query, groups));
  struct leaf_scan *l = memory_zalloc(sizeof *l);
  l->evaluator = evaluator;
  l->groups = groups;
  l->rows_max = COLUMN_ROWS_MAX;
  l->prefetching.head_bytes = (size_t)2 * LINE_BYTES;
  l->are_matches_rare = sieve_pays(evaluator->rejected_n, evaluator->sifted_n);
  field_set_init(&l->fields);
  for (size_t i = 0; i < evaluator->query->paths.n; i++) {
    const struct json_path *path = &evaluator->query->paths.paths[i];
    l->of_query[i] = path->n > 0 ? (uint8_t)field_set_add(&l->fields, path) : NO_COLUMN;
  }
  for (size_t i = 0; groups != NULL && i < groups->grouping->paths.n; i++)
    l->of_groups[i] = (uint8_t)field_set_add(&l->fields, &groups->grouping->paths.paths[i]);
  for (size_t c = 0; c < l->fields.paths.n; c++) l->own[c] = memory_alloc(column_bytes(COLUMN_ROWS_MAX, 0));
  return l;
}

void leaf_scan_use_cache(struct leaf_scan *l, const struct store_view *view, struct slice collection,
                         uint64_t documents_n) {
  if (l->cache != NULL) return;
  l->cache = store_view_column_cache(view);
  l->fill_budget = FILL_BUDGET_MIN + documents_n / 8;
  for (size_t c = 0; c < l->fields.paths.n; c++) {
    l->keys[c] = column_cache_key(l->cache, &l->fields.paths.paths[c]);
    if (!column_cache_note_use(l->cache, collection, l->keys[c])) l->has_new_path = true;
  }
  l->may_use_reserve =
      !l->has_new_path && column_cache_fits_reserve(l->cache, documents_n * l->fields.paths.n);
}

void leaf_scan_free(struct leaf_scan *l) {
  for (size_t c = 0; l != NULL && c < l->fields.paths.n; c++) free(l->own[c]);
  free(l);
}

size_t leaf_scan_memory_bytes(const struct leaf_scan *l) {
  return l != NULL ? sizeof *l + l->fields.paths.n * column_bytes(COLUMN_ROWS_MAX, 0) : 0;
}

static size_t take_first_row(const struct leaf_scan *l, uint64_t *rows) {
  const size_t row = l->is_backwards ? highest_bit(*rows) : lowest_bit(*rows);
  *rows &= ~bit_at(row);
  return row;
}

/* Returns the rows of the batch that come before all of these. */
static uint64_t rows_before(const struct leaf_scan *l, uint64_t rows) {
  if (rows == 0) return l->left;
  return l->left & (l->is_backwards ? ~bits_below(highest_bit(rows) + 1) : bits_below(lowest_bit(rows)));
}

/* ---- Filling columns ---- */

/* The arguments are averages: the length of documents, and what the parser has read at each end of them. */
static struct prefetching plan_prefetching(size_t document_bytes, size_t head_bytes, size_t tail_bytes) {
  enum { HEADER_BYTES = 96, SHORT_BYTES_MAX = 320, PREFETCHED_BYTES_MAX = 1280 };
  /* Fetching all of a short document is faster than waiting for its length. */
  if (document_bytes <= SHORT_BYTES_MAX) {
    if (tail_bytes > 0 || head_bytes > document_bytes) head_bytes = document_bytes;
    return (struct prefetching){.head_bytes = HEADER_BYTES + head_bytes};
  }
  /* Documents differ, and are not aligned, so each end gets a half and one line more. */
  struct prefetching p = {.needs_length = true};
  if (head_bytes > 0)
    p.head_bytes = (size_t)smaller_of(head_bytes * 3 / 2 + LINE_BYTES, PREFETCHED_BYTES_MAX);
  if (tail_bytes > 0)
    p.tail_bytes = (size_t)smaller_of(tail_bytes * 3 / 2 + LINE_BYTES, PREFETCHED_BYTES_MAX);
  return p;
}

/* The numbers of lines do not depend on the record, which saves mispredicted branches. Unless it is inlined,
 * GCC may drop the call as having no effect. */
__attribute__((always_inline)) static inline void prefetch_record(const struct store_record *record,
                                                                  struct prefetching p) {
  if (!p.needs_length) {
    for (size_t at = 0; at < p.head_bytes; at += LINE_BYTES) __builtin_prefetch((const char *)record + at);
    return;
  }
  const struct slice body = store_record_body(record);
  for (size_t at = 0; at < p.head_bytes; at += LINE_BYTES)
    __builtin_prefetch(body.at + smaller_of(at, body.n));
  for (size_t at = 0; at < p.tail_bytes; at += LINE_BYTES)
    __builtin_prefetch(body.at + body.n - smaller_of(at, body.n));
}

/* Finds the positions of the selected paths in these rows. The batch ends early if that takes long. */
static void parse_rows(struct leaf_scan *l, uint64_t rows, size_t *budget) {
  const size_t columns_n = l->fields.paths.n;
  uint64_t unfetched = rows;
  size_t units = 0, parsed_n = 0, document_bytes = 0, head_bytes = 0, tail_bytes = 0;
  if (l->prefetching.needs_length) {
    /* The body's length and its place may be in different lines of the processor's cache. */
    FOR_EACH_BIT (i, rows) {
      __builtin_prefetch(&l->records[i]->body_bytes);
      __builtin_prefetch(&l->records[i]->id_bytes);
    }
  }
  for (size_t step = 0; rows != 0 && units < BATCH_UNITS; step++) {
    if (unfetched != 0) prefetch_record(l->records[take_first_row(l, &unfetched)], l->prefetching);
    if (step < PREFETCHED_ROWS) continue;
    const size_t row = take_first_row(l, &rows);
    const struct store_record *record = l->records[row];
    if (record->body_bytes > PARSED_BYTES_MAX) {
      RARE("a document is too long for columns");
      l->unparsed |= bit_at(row);
      continue;
    }
    const size_t bytes = field_set_find(&l->fields, store_record_body(record));
    for (size_t c = 0; c < columns_n; c++)
      l->own[c]->positions[row] = position_of_value(record, l->fields.finder.found[c]);
    FOR_EACH_BIT (c, l->fields.finder.in_arrays) l->own[c]->positions[row] = POSITION_IN_ARRAY;
    if (l->prefetching.needs_length) units += LENGTH_UNITS;
    parsed_n++;
    document_bytes += record->body_bytes;
    head_bytes += l->fields.head_bytes;
    tail_bytes += l->fields.tail_bytes;
    l->usual_bytes = (7 * l->usual_bytes + bytes) / 8;
    units +=
        PARSE_START_UNITS + columns_n * FIELD_UNITS + bytes * (1 + columns_n / 4) / PARSED_BYTES_PER_UNIT;
  }
  if (parsed_n > 0)
    l->prefetching =
        plan_prefetching(document_bytes / parsed_n, head_bytes / parsed_n, tail_bytes / parsed_n);
  RARE_IF(rows != 0, "parsing ends a batch within its leaf");
  l->left = rows_before(l, rows);
  budget_spend(budget, units);
}

/* The sieve reads a whole document, and the parser often only one end of it. But the parser has a fixed cost
 * for the document and for each name. The unit is the time to pass one byte. */
static bool is_sifting_faster(const struct leaf_scan *l) {
  enum { DOCUMENT_COST = 80, NAME_COST = 160 };
  if (l->fields.variant == JSON_SKIP_PORTABLE) return true;
  const size_t document_bytes = l->records[lowest_bit(l->left)]->body_bytes;
  return columns_sifting_cost(l->evaluator->query, document_bytes) <
         DOCUMENT_COST + bits_count(l->fields.selected) * NAME_COST + l->usual_bytes;
}

/* The evaluator's sieve often rejects a document sooner than it can be parsed. If matches are rare, parsing
 * then pays only if the columns are kept and will be read again. Even then a scan spends little more on it
 * than the cache has saved it, so that several scans share the cost. */
static bool is_worth_parsing(struct leaf_scan *l) {
  if (!l->are_matches_rare || !is_sifting_faster(l)) return true;
  /* Filling one column takes about twice the time of sifting, and each further column adds a half. */
  const size_t cost = bits_count(l->left) * (3 + l->fields.paths.n) / 2;
  if (!column_cache_offers_space(l->cache) || l->has_new_path || l->fill_budget < cost) return false;
  l->fill_budget -= cost;
  return true;
}

static struct json_column *empty_own_column(struct leaf_scan *l, size_t c) {
  *l->own[c] = (struct json_column){.capacity = COLUMN_ROWS_MAX};
  return l->own[c];
}

/* Sets columns that know all rows of the batch. Returns false if that is not worth the time. */
static bool load_columns(struct leaf_scan *l, const struct record_leaf *leaf, struct json_column *columns[],
                         size_t *budget) {
  struct cached_leaf *cached = column_cache_open(l->cache, leaf, l->may_use_reserve, budget);
  const size_t columns_n = l->fields.paths.n;
  uint64_t known = UINT64_MAX;
  uint64_t incomplete = 0; /* bits: the columns that lack rows of the batch */
  bool lacks_column = false;
  l->unparsed = 0;
  l->rejected = 0;
  for (size_t c = 0; c < columns_n; c++) {
    columns[c] = column_cache_find(cached, l->keys[c]);
    lacks_column |= columns[c] == NULL;
    const uint64_t its_known = columns[c] != NULL ? columns[c]->rows[ROWS_KNOWN] : 0;
    known &= its_known;
    if ((l->left & ~its_known) != 0) incomplete |= bit_at(c);
    if (columns[c] != NULL) l->unparsed |= columns[c]->rows[ROWS_TOO_LONG];
    budget_spend(budget, COLUMN_UNITS);
  }
  RARE_IF((l->left & ~known) == 0, "the cache has a whole batch");
  l->fill_budget += bits_count(l->left & known);
  if ((l->left & ~known) == 0) return true;
  field_set_select(&l->fields, incomplete);
  if (lacks_column && !is_worth_parsing(l)) return false;
  parse_rows(l, l->left & ~known, budget);
  for (size_t c = 0; c < columns_n; c++) {
    const struct value_position *positions = l->own[c]->positions;
    if (columns[c] == NULL)
      columns[c] = column_cache_add(l->cache, cached, l->keys[c],
                                    column_choose_width(positions, l->left & ~l->unparsed));
    if (columns[c] == NULL) {
      RARE("the cache refuses a column");
      columns[c] = empty_own_column(l, c);
    }
    columns[c]->rows[ROWS_TOO_LONG] |= l->unparsed;
    columns[c]->rows[ROWS_KNOWN] |= l->unparsed;
    column_fill(columns[c], (const void *)l->records, positions, l->left & ~columns[c]->rows[ROWS_KNOWN]);
  }
  return true;
}

/* Sets columns for the rows that are not rejected, apart from the cache. */
static void fill_own_columns(struct leaf_scan *l, struct json_column *columns[], size_t *budget) {
  l->unparsed = 0;
  field_set_select(&l->fields, UINT64_MAX);
  parse_rows(l, l->left & ~l->rejected, budget);
  for (size_t c = 0; c < l->fields.paths.n; c++) {
    columns[c] = empty_own_column(l, c);
    column_fill(columns[c], (const void *)l->records, l->own[c]->positions,
                l->left & ~l->rejected & ~l->unparsed);
  }
}

/* Sets columns that know only the rows which the sieve cannot reject. The cache gets none of them. */
static void sift_rows(struct leaf_scan *l, struct json_column *columns[], size_t *budget) {
  uint64_t rows = l->left, unfetched = rows, begun = rows;
  size_t units = BATCH_UNITS;
  l->evaluator->finder.walked_bytes = l->usual_bytes; /* the sieve tests more where the fields come late */
  for (size_t step = 0; rows != 0 && units > 0; step++) {
    if (unfetched != 0) reader_prefetch(l->records[take_first_row(l, &unfetched)]);
    if (step + 2 >= PREFETCHED_ROWS && begun != 0)
      reader_prefetch_more(l->records[take_first_row(l, &begun)]);
    if (step < PREFETCHED_ROWS) continue;
    const size_t row = take_first_row(l, &rows);
    if (evaluator_fails_by_bytes(l->evaluator, store_record_body(l->records[row]), &units))
      l->rejected |= bit_at(row);
    budget_spend(&units, PARSE_START_UNITS);
  }
  budget_spend(budget, BATCH_UNITS - units);
  l->left = rows_before(l, rows);
  l->are_matches_rare = sieve_pays(bits_count(l->rejected), bits_count(l->left));
  fill_own_columns(l, columns, budget);
}

/* ---- Deciding a batch ---- */

/* Returns rows that cannot be on the page. Among equal values the ids decide, and a leaf is in their order.
 */
static uint64_t rows_outside_page(const struct leaf_scan *l, struct json_columns columns, uint64_t rows,
                                  const struct batch_goal *goal, size_t *budget) {
  uint64_t outside = 0;
  if (goal->last != NULL) {
    const struct compared_rows c = columns_compare(l->evaluator->query, columns, rows, goal->last, budget);
    const bool ties_follow =
        c.equal != 0 && slice_compare(store_record_id(l->records[lowest_bit(c.equal)]), goal->last->id) > 0;
    outside = c.greater | (ties_follow ? c.equal : 0);
  }
  if (goal->after != NULL) {
    const struct compared_rows c =
        columns_compare(l->evaluator->query, columns, rows & ~outside, goal->after, budget);
    const bool ties_precede = c.equal != 0 && slice_compare(store_record_id(l->records[highest_bit(c.equal)]),
                                                            goal->after->id) <= 0;
    outside |= c.less | (ties_precede ? c.equal : 0);
  }
  return outside;
}

static void decide_rows(struct leaf_scan *l, struct json_column *const all[], bool is_sure,
                        const struct batch_goal *goal, size_t *budget) {
  const struct json_column *by_path[COLUMNS_MAX];
  const struct json_columns columns = {by_path, (const void *)l->records};
  const uint64_t rows = l->left & ~l->unparsed & ~l->rejected;
  size_t units = BATCH_UNITS;
  const struct query *query = l->evaluator->query;
  for (size_t i = 0; i < query->paths.n; i++)
    by_path[i] = l->of_query[i] != NO_COLUMN ? all[l->of_query[i]] : NULL;
  /* Without a count, rows outside the page are dropped before the filters. A count must test them all. */
  l->decided = goal->counts ? 0 : rows_outside_page(l, columns, rows, goal, &units);
  struct filtered_rows filtered = {.matches = l->left};
  if (!is_sure)
    filtered =
        columns_filter(l->evaluator, columns, l->is_costly ? 0 : rows & ~l->decided, goal->met, &units);
  l->matches = filtered.matches;
  if (filtered.failures != 0 && !l->is_sifted)
    l->are_matches_rare = bits_count(filtered.failures) >= bits_count(rows & ~l->decided) / 4 * 3;
  l->decided |= filtered.failures | l->rejected;
  /* With a derivation, no match is sure before the evaluator has called that. */
  assert(query->derivation == NULL || (!is_sure && l->groups == NULL));
  if (goal->counts && query->derivation == NULL)
    l->decided |=
        goal->only_counts ? l->matches : rows_outside_page(l, columns, l->matches & rows, goal, &units);
  /* If the units ran out, the tests of rows that stay open were in vain, so the next batch is half as large.
   * It doubles if this one took less than a quarter of them. */
  RARE_IF(units == 0, "the tests of a batch take too long");
  if (units == 0 && l->rows_max == 1) l->is_costly = true;
  if (units == 0) l->rows_max = (l->rows_max + 1) / 2;
  if (units > BATCH_UNITS / 4 * 3) l->rows_max = (size_t)smaller_of(2 * l->rows_max, COLUMN_ROWS_MAX);
  budget_spend(budget, BATCH_UNITS - units);
  if (query->derivation != NULL)
    query->derivation->prepare(query->derivation, columns, l->matches & ~l->decided, budget);
  if (goal->taker != NULL) l->decided |= goal->taker->take(goal->taker, columns, l->matches & rows, budget);
  if (l->groups == NULL) return;
  for (size_t i = 0; i < l->groups->grouping->paths.n; i++) by_path[i] = all[l->of_groups[i]];
  l->decided |=
      groups_add_rows(l->groups, &(struct operand_columns){.columns = columns}, l->matches & rows, budget);
}

/* A range without an order may be read from either end. If documents keep replacing those on the page, the
 * best ones are probably at the other end. */
static void choose_direction(struct leaf_scan *l, struct range_reader *r) {
  enum { REPLACED_MIN = 256 };
  l->replaced += bits_count(l->left & ~l->decided);
  if (l->replaced < REPLACED_MIN + l->replaced_max) return;
  r->is_backwards = !r->is_backwards;
  l->replaced_max = 2 * l->replaced;
}

void leaf_scan_take_batch(struct leaf_scan *l, struct range_reader *r, const struct batch_goal *goal,
                          size_t *budget) {
  struct json_column *columns[COLUMNS_MAX];
  assert(reader_is_in_leaves(r) &&
         (l->groups == NULL || (!goal->counts && goal->after == NULL && goal->last == NULL)));
  l->is_backwards = reader_goes_backwards(r);
  const uint64_t next = l->is_backwards ? r->end - 1 : r->at;
  const struct record_leaf leaf = record_tree_leaf_at(r->documents, next);
  const size_t row = (size_t)(next - leaf.first), rest_of_leaf = l->is_backwards ? row + 1 : leaf.n - row;
  const size_t n = (size_t)smaller_of(smaller_of(rest_of_leaf, r->end - r->at), l->rows_max);
  l->records = (const struct store_record *const *)leaf.records;
  l->first_rank = leaf.first + 1;
  l->left = bits_below(n) << (l->is_backwards ? row + 1 - n : row);
  if (r->range->is_sure) l->are_matches_rare = false;
  l->is_sifted = !load_columns(l, &leaf, columns, budget);
  if (l->is_sifted) sift_rows(l, columns, budget);
  reader_advance(r, bits_count(l->left));
  decide_rows(l, columns, r->range->is_sure, goal, budget);
  if (goal->last != NULL) choose_direction(l, r);

  FOR_EACH_BIT (i, l->left & ~l->decided & ~l->unparsed) {
    __builtin_prefetch(l->records[i]);
    for (size_t c = 0; c < l->fields.paths.n; c++) {
      l->own[c]->positions[i] = columns[c]->positions[i];
      __builtin_prefetch((const char *)l->records[i] + columns[c]->positions[i].offset);
    }
  }
}

const struct store_record **leaf_scan_list(struct leaf_scan *l, size_t *n_max) {
  *n_max = l->rows_max;
  return l->listed;
}

void leaf_scan_take_listed(struct leaf_scan *l, size_t n, bool is_sure, const struct batch_goal *goal,
                           size_t *budget) {
  struct json_column *columns[COLUMNS_MAX];
  assert(n <= l->rows_max && goal->after == NULL && goal->last == NULL);
  l->records = l->listed;
  l->is_backwards = false;
  l->is_sifted = false;
  l->rejected = 0;
  l->left = bits_below(n);
  fill_own_columns(l, columns, budget);
  /* The reader cannot take back the rows for which parsing had no time, so they are left to the evaluator. */
  l->unparsed |= bits_below(n) & ~l->left;
  l->left = bits_below(n);
  decide_rows(l, columns, is_sure, goal, budget);
}

/* ---- Single documents ---- */

static void give_fields(const struct leaf_scan *l, const uint8_t columns[], size_t n,
                        struct json_finder *finder) {
  finder->in_arrays = 0;
  for (size_t i = 0; i < n; i++) {
    const struct value_position position =
        columns[i] != NO_COLUMN ? l->own[columns[i]]->positions[l->row] : (struct value_position){0};
    finder->found[i] = value_at_position(l->records[l->row], position);
    if (position_is_in_array(position)) finder->in_arrays |= bit_at(i);
  }
  json_finder_end(finder);
}

struct batch_step leaf_scan_next(struct leaf_scan *l) {
  const uint64_t skipped = rows_before(l, l->left & ~l->decided);
  struct batch_step step = {0};
  if (skipped != 0)
    step = (struct batch_step){.skipped = bits_count(skipped),
                               .skipped_matches = bits_count(skipped & l->matches)};
  l->left &= ~skipped;
  if (l->left == 0) return step;
  l->row = take_first_row(l, &l->left);
  step.record = l->records[l->row];
  if (l->records != l->listed) step.rank = l->first_rank + l->row;
  if ((l->unparsed >> l->row & 1) != 0) {
    if ((l->matches >> l->row & 1) != 0)
      evaluator_begin_match(l->evaluator, store_record_body(step.record));
    else
      evaluator_begin(l->evaluator, store_record_body(step.record));
    return step;
  }
  give_fields(l, l->of_query, l->evaluator->query->paths.n, &l->evaluator->finder);
  if ((l->matches >> l->row & 1) == 0)
    evaluator_begin_with_fields(l->evaluator, store_record_body(step.record));
  else if (l->evaluator->query->derivation != NULL)
    evaluator_begin_derivation(l->evaluator, store_record_body(step.record));
  else
    step.is_match = true;
  return step;
}

void leaf_scan_give_fields(const struct leaf_scan *l) {
  if ((l->unparsed >> l->row & 1) == 0)
    give_fields(l, l->of_groups, l->groups->grouping->paths.n, &l->groups->finder);
}

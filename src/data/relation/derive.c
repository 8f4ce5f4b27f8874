/* Finds the values of the derived fields (relation/derived.h) for one document of the root after the other.
 * It finds those of the filter first, so that a document which fails costs no further lookups. */
#include "relation/internal.h"

enum { FIELD_UNITS = 4, KEPT_BLOCK_BYTES = 4096 };

/* Memory for the numbers that a sorted list keeps. */
struct kept_block {
  struct kept_block *older;
  size_t used_bytes;
  char bytes[KEPT_BLOCK_BYTES];
};

struct deriver {
  const struct derived *derived;
  struct kept_block *kept; /* owned, with all older ones */
  size_t kept_bytes;
  uint64_t tested_n, passed_n; /* documents, by the conditions on derived fields */
  struct row_taker taker;      /* see deriver_row_taker() */
  struct groups *groups;       /* of that taker; not owned */

  /* The current document. */
  const struct store_record *row; /* for deriver_compute_row(); NULL between two rows */
  struct slice id;                /* as JSON */
  uint64_t found, in_arrays;      /* sets of fields */
  bool is_testing, has_passed;    /* the state of `evaluator` */
  struct bytes id_storage;

  /* A new deriver clears only the fields above. */
  struct slice values[DERIVED_FIELDS_MAX];
  struct slice documents[DERIVED_FIELDS_MAX]; /* of the fields in `in_arrays` */
  uint32_t cells_at[DERIVED_FIELDS_MAX];      /* of each join that has a document */
  char texts[DERIVED_FIELDS_MAX][DECIMAL_TEXT_BYTES];
  struct operand_values operands;
  struct json_origin origins[JSON_PATHS_MAX];   /* for the evaluator or the groups */
  const struct number *numbers[JSON_PATHS_MAX]; /* for the groups */
  struct cell_search search;                    /* its finder also serves the root's own fields of a row */
  struct evaluator evaluator;                   /* of derived->rest */
};

/* A join's value is only tested for null, so this stands for any document. */
static const char any_document[] = "{}";

/* ---- Single fields. Each returns false if the budget ran out. ---- */

static void set_stored(struct deriver *v, size_t field, struct slice cell, struct slice document) {
  v->values[field] = cell;
  if (cell.at != NULL || cell.n == 0) return;
  v->values[field] = (struct slice){0};
  v->in_arrays |= bit_at(field);
  v->documents[field] = document;
}

static bool find_document(struct deriver *v, size_t field, struct slice id, size_t *budget) {
  struct document_span cells;
  if (!cells_find(v->derived->fields[field].part, id, &v->search, &cells, budget)) return false;
  v->cells_at[field] = cells.first;
  v->values[field] = cells.n > 0 ? (struct slice){any_document, 2} : slice_of("null");
  return true;
}

static bool find_joined(struct deriver *v, size_t field, size_t *budget) {
  const struct derived_field *f = &v->derived->fields[field];
  const struct slice id = id_named_by(v->values[f->number], &v->id_storage);
  if (id.n == 0) { /* only a parent's id can be missing or invalid */
    v->values[field] = slice_of("null");
    return true;
  }
  if (part_gives_one_document(f->part)) return find_document(v, field, id, budget);

  struct document_span result;
  if (!join_fetch_by_id(f->part, id, &result, budget)) return false;
  v->values[field] = part_is_total(f->part) ? part_total_text(f->part, result, budget)
                                            : slice_of_u64(result.n, v->texts[field]);
  return true;
}

static void compute(struct deriver *v, size_t field, size_t *budget) {
  const struct computed_field *c = &v->derived->computed[v->derived->fields[field].number];
  struct number *result = &v->operands.numbers[field];
  const enum expression_result outcome = expression_evaluate(c->expression, &v->operands, result, budget);
  if (outcome == RESULT_IS_NUMBER) {
    /* Operands and sums take the number itself, so most computed fields of groups need no text. */
    const bool needs_text = v->row != NULL || (v->derived->as_text & bit_at(field)) != 0;
    v->values[field] = needs_text ? number_write(result, v->texts[field]) : slice_of("0");
    v->operands.parsed |= bit_at(field);
    return;
  }
  v->values[field] = slice_of("null");

  struct bytes *error = &v->derived->all->run->error;
  if (outcome != RESULT_IS_TOO_LARGE || error->n > 0) return;
  const struct slice id = v->row != NULL ? store_record_id(v->row) : id_named_by(v->id, &v->id_storage);
  bytes_printf(
      error,
      "In the document \"%.*s\", the computed field %.*s has a number with more than %d digits before "
      "the decimal point. Leave the document out with a filter.",
      (int)id.n, id.at, (int)c->quoted_name.n, c->quoted_name.data, DECIMAL_DIGITS_MAX);
}

/* Finds a set of fields that has all which they need. Those of the root are found already. */
static bool find_fields(struct deriver *v, uint64_t fields, size_t *budget) {
  FOR_EACH_BIT (field, fields & ~v->found) {
    const struct derived_field *f = &v->derived->fields[field];
    if (f->owner != NO_FIELD && v->values[f->owner].at != any_document) {
      v->values[field] = (struct slice){0}; /* under a null parent, everything is missing */
    } else if (f->kind == DERIVED_STORED) {
      const struct slice *cells = f->part->run->cells.at + v->cells_at[f->owner];
      set_stored(v, field, cells[1 + f->number], cells[0]);
    } else if (f->kind == DERIVED_COMPUTED) {
      compute(v, field, budget);
    } else if (*budget == 0 || !find_joined(v, field, budget)) {
      return false;
    }
    v->found |= bit_at(field);
    budget_spend(budget, FIELD_UNITS);
  }
  return true;
}

static void begin_document(struct deriver *v) {
  v->found = 0;
  v->in_arrays = 0;
  v->search.document = (struct slice){0};
  v->is_testing = false;
  v->has_passed = v->derived->rest.filter == NULL;
  operand_values_clear(&v->operands);
}

/* ---- The documents of the scan ---- */

/* The caller then sets the root's stored fields. */
static inline void begin_scanned_document(struct deriver *v, struct slice id) {
  const struct derived *d = v->derived;
  relations_limit_memory(d->all);
  begin_document(v);
  v->row = NULL;
  v->id = id;
  v->found = d->of_root & (d->for_filter | d->for_result);
}

/* Gives a field's value to a finder, as that of one of its paths. */
static void give_value(struct deriver *v, size_t field, struct json_finder *finder, size_t path) {
  finder->found[path] = v->values[field];
  if ((v->in_arrays & bit_at(field)) == 0) return;
  finder->in_arrays |= bit_at(path);
  v->origins[path] = (struct json_origin){v->documents[field], v->derived->fields[field].part->level};
}

static enum evaluation test_rest(struct deriver *v, struct slice document, size_t *budget) {
  const struct derived *d = v->derived;
  if (!v->is_testing) {
    if (!find_fields(v, d->for_filter, budget)) return EVALUATION_MORE;
    v->evaluator.finder.in_arrays = 0;
    FOR_EACH_BIT (path, d->rest_paths) give_value(v, d->field_of_path[path], &v->evaluator.finder, path);
    json_finder_end(&v->evaluator.finder);
    evaluator_begin_with_fields(&v->evaluator, document);
    v->is_testing = true;
    v->tested_n++;
  }
  return evaluator_step(&v->evaluator, budget);
}

/* Tests the conditions on derived fields, and then finds the fields of the result. */
static inline enum evaluation derive(struct deriver *v, struct slice document, size_t *budget) {
  const enum evaluation evaluation = v->has_passed ? EVALUATION_HOLDS : test_rest(v, document, budget);
  if (evaluation != EVALUATION_HOLDS) return evaluation;
  if (!v->has_passed) v->passed_n++;
  v->has_passed = true;
  return find_fields(v, v->derived->for_result, budget) ? EVALUATION_HOLDS : EVALUATION_MORE;
}

static enum evaluation evaluate(struct derivation *derivation, struct evaluator *e, bool is_new,
                                size_t *budget) {
  const struct derived *d = CONTAINER_OF(derivation, struct derived, derivation);
  struct deriver *v = d->all->run->deriver;
  if (d->all->run->judge != NULL) return EVALUATION_HOLDS; /* a frozen run reads no documents */
  if (is_new) {
    begin_scanned_document(v, e->finder.found[derivation->test.condition->path]);
    FOR_EACH_BIT (i, v->found)
      set_stored(v, i, cell_of_path(&e->finder, d->fields[i].scan_path), e->document);
  }

  const enum evaluation evaluation = derive(v, e->document, budget);
  if (evaluation != EVALUATION_HOLDS) return evaluation;
  for (const struct query_key *key = e->query->keys; key < e->query->keys + e->query->keys_n; key++)
    if (key->derived.n > 0) e->finder.found[key->path] = v->values[d->field_of_path[key->path]];
  return EVALUATION_HOLDS;
}

/* Fetches the parents of one join, and then theirs. */
static void fetch_ahead(struct deriver *v, uint64_t fields, size_t join, const struct slice values[],
                        size_t n, size_t *budget) {
  const struct derived *d = v->derived;
  struct part *part = d->fields[join].part;
  uint32_t added[COLUMN_ROWS_MAX];
  n = cells_fetch_ahead(part, values, n, &v->search.finder, added, budget);
  FOR_EACH_BIT (inner, n > 0 ? fields : 0) {
    const struct derived_field *f = &d->fields[inner];
    if (f->kind != DERIVED_JOINED || f->owner != join) continue;
    struct slice ids[COLUMN_ROWS_MAX];
    for (size_t i = 0; i < n; i++) ids[i] = part->run->cells.at[added[i] + 1 + d->fields[f->number].number];
    fetch_ahead(v, fields, inner, ids, n, budget);
  }
}

static void prepare(struct derivation *derivation, struct json_columns columns, uint64_t rows,
                    size_t *budget) {
  enum { AHEAD_UNITS = 32 * 1024 };
  const struct derived *d = CONTAINER_OF(derivation, struct derived, derivation);
  struct deriver *v = d->all->run->deriver;
  if (d->all->run->judge != NULL || rows == 0) return;
  /* Only a match needs the fields of the result. */
  const uint64_t fields = d->for_filter | (2 * v->passed_n >= v->tested_n ? d->for_result : 0);
  size_t units = AHEAD_UNITS;
  FOR_EACH_BIT (join, fields) {
    const struct derived_field *f = &d->fields[join];
    if (f->kind != DERIVED_JOINED || f->owner != NO_FIELD || f->part->kind != PART_ONE || units == 0)
      continue;
    const struct json_column *by = columns.by_path[d->fields[f->number].scan_path];
    struct slice ids[COLUMN_ROWS_MAX];
    size_t n = 0;
    FOR_EACH_BIT (row, rows & by->rows[ROWS_PRESENT]) ids[n++] = column_value(by, columns.bases, row);
    fetch_ahead(v, fields, join, ids, n, &units);
  }
  budget_spend(budget, AHEAD_UNITS - units);
}

static bool is_temporary_key(const struct derived *d, const struct query_key *key) {
  return key->derived.n > 0 && derived_field_is_number(&d->fields[d->field_of_path[key->path]]);
}

static void keep_values(struct derivation *derivation, struct place *place) {
  const struct derived *d = CONTAINER_OF(derivation, struct derived, derivation);
  const struct query *query = &d->all->parts[0]->selection->query;
  struct deriver *v = d->all->run->deriver;
  for (size_t i = 0; i < query->keys_n; i++) {
    struct slice *value = &place->values[i];
    if (value->at == NULL || !is_temporary_key(d, &query->keys[i])) continue;
    if (v->kept == NULL || v->kept->used_bytes + value->n > KEPT_BLOCK_BYTES) {
      struct kept_block *block = memory_alloc(sizeof *block);
      block->older = v->kept;
      block->used_bytes = 0;
      v->kept = block;
      v->kept_bytes += sizeof *block;
    }
    value->at = memcpy(v->kept->bytes + v->kept->used_bytes, value->at, value->n);
    v->kept->used_bytes += value->n;
  }
}

/* ---- Groups ---- */

void deriver_begin_grouping(struct deriver *v, struct groups *groups, struct slice id) {
  groups_begin_values(groups, id, v->origins, v->numbers);
  for (size_t path = 0; path < groups->grouping->paths.n; path++) {
    const size_t field = v->derived->field_of_grouped[path];
    give_value(v, field, &groups->finder, path);
    v->numbers[path] = (v->operands.parsed & bit_at(field)) != 0 ? &v->operands.numbers[field] : NULL;
  }
}

/* Returns the rows whose stored fields are missing, or are scalars of which the columns have copies. */
static uint64_t keep_copied_rows(const struct derived *d, uint64_t stored, struct json_columns columns,
                                 uint64_t rows) {
  FOR_EACH_BIT (i, stored) {
    const struct json_column *c = columns.by_path[d->fields[i].scan_path];
    const uint64_t scalars = c->rows[ROWS_TEXTS] | column_numbers(c) | c->rows[ROWS_WORDS];
    rows &= (scalars & c->rows[ROWS_COPIED]) | ~(c->rows[ROWS_PRESENT] | c->rows[ROWS_IN_ARRAYS]);
  }
  return rows;
}

/* Adds the current document to its group. Returns false if it may have several, or long values. */
static bool add_to_one_group(struct deriver *v, size_t *budget) {
  enum { VALUE_BYTES_MAX = 128 };
  const struct derived *d = v->derived;
  if (v->in_arrays != 0) return false;
  for (size_t path = 0; path < v->groups->grouping->paths.n; path++) {
    const struct slice value = v->values[d->field_of_grouped[path]];
    if (value.n > VALUE_BYTES_MAX || (value.n > 0 && (value.at[0] == '[' || value.at[0] == '{')))
      return false;
  }

  size_t left = SIZE_MAX;
  deriver_begin_grouping(v, v->groups, id_named_by(v->id, &v->id_storage));
  const bool is_added = groups_add_document(v->groups, &left);
  assert(is_added);
  budget_spend(budget, SIZE_MAX - left);
  return is_added;
}

/* A row that is given up half way is left to the scan, which begins it again. */
static uint64_t group_rows(struct row_taker *taker, struct json_columns columns, uint64_t rows,
                           size_t *budget) {
  enum { BATCH_UNITS = 32 * 1024, ROW_UNITS = 8 };
  struct deriver *v = CONTAINER_OF(taker, struct deriver, taker);
  const struct derived *d = v->derived;
  const uint64_t stored = d->of_root & (d->for_filter | d->for_result);
  const struct json_column *ids = columns.by_path[d->derivation.test.condition->path];
  uint64_t taken = 0;
  size_t units = BATCH_UNITS;
  FOR_EACH_BIT (row, keep_copied_rows(d, stored, columns, rows & ids->rows[ROWS_PRESENT])) {
    if (units == 0 || v->groups->error.n > 0) break;
    begin_scanned_document(v, column_value(ids, columns.bases, row));
    FOR_EACH_BIT (i, stored) {
      const struct slice value = column_value(columns.by_path[d->fields[i].scan_path], columns.bases, row);
      v->values[i] = value.n > 0 ? value : (struct slice){0};
    }
    const enum evaluation evaluation = derive(v, (struct slice){0}, &units);
    if (evaluation == EVALUATION_FAILS || (evaluation == EVALUATION_HOLDS && add_to_one_group(v, &units)))
      taken |= bit_at(row);
    budget_spend(&units, ROW_UNITS);
  }
  budget_spend(budget, BATCH_UNITS - units);
  return taken;
}

struct row_taker *deriver_row_taker(struct deriver *v, struct groups *groups) {
  const struct derived *d = v->derived;
  /* Only the lookup of a plain parent is sure to begin no other scan, which could replace the columns. */
  if (d->rest.has_id_test) return NULL;
  FOR_EACH_BIT (i, d->for_filter | d->for_result) {
    const struct derived_field *f = &d->fields[i];
    if (f->kind == DERIVED_JOINED && (f->part->kind != PART_ONE || part_has_filter(f->part))) return NULL;
  }
  /* A min or max keeps pointing to its value, so that must not be a column's copy. */
  const struct grouping *grouping = groups->grouping;
  for (const struct group_column *c = grouping->columns; c < grouping->columns + grouping->columns_n; c++)
    if (group_column_is_extreme(c) && (d->of_root & bit_at(d->field_of_grouped[c->field.path])) != 0)
      return NULL;

  v->taker.take = group_rows;
  v->groups = groups;
  return &v->taker;
}

/* ---- The computed fields of a row ---- */

bool deriver_compute_row(struct deriver *v, const struct store_record *record, size_t *budget) {
  const struct derived *d = v->derived;
  const uint64_t stored = d->of_root & d->for_rows;
  if (v->row == NULL) {
    begin_document(v);
    v->row = record;
    if (stored != 0)
      json_finder_begin(&v->search.finder, d->all->parts[0]->derived_paths, store_record_body(record));
  }
  assert(v->row == record);
  if ((stored & ~v->found) != 0) {
    if (!json_finder_step(&v->search.finder, budget)) return false;
    FOR_EACH_BIT (i, stored) v->values[i] = v->search.finder.found[d->fields[i].number];
    v->found = stored;
  }
  if (!find_fields(v, d->for_rows, budget)) return false;
  v->row = NULL;
  return true;
}

struct slice deriver_computed_value(const struct deriver *v, const struct computed_field *computed) {
  return v->values[computed->field];
}

/* ---- The deriver ---- */

struct deriver *deriver_new(struct derived *d) {
  struct deriver *v = memory_alloc(sizeof *v);
  memset(v, 0, offsetof(struct deriver, values));
  v->derived = d;
  v->operands.texts = v->values;
  v->operands.parsed = 0;
  evaluator_open(&v->evaluator, &d->rest);
  v->evaluator.origins = v->origins;

  const struct query *query = &d->all->parts[0]->selection->query;
  d->derivation.evaluate = evaluate;
  d->derivation.prepare = prepare;
  for (size_t i = 0; i < query->keys_n; i++)
    if (is_temporary_key(d, &query->keys[i])) d->derivation.keep_values = keep_values;
  return v;
}

size_t deriver_bytes(const struct deriver *v) {
  return v != NULL ? sizeof *v + v->kept_bytes : 0;
}

void deriver_free(struct deriver *v) {
  if (v == NULL) return;
  while (v->kept != NULL) {
    struct kept_block *older = v->kept->older;
    free(v->kept);
    v->kept = older;
  }
  operand_values_clear(&v->operands);
  evaluator_close(&v->evaluator);
  bytes_close(&v->id_storage);
  free(v);
}

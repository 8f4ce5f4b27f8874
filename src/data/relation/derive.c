/* Finds the values of the derived fields (relation/derived.h) for one document of the root after the other.
 * It finds those of the filter first, so that a document which fails costs no further lookups.
 *
 * A field *fails* if it meets an unfit value (compute/unfit.h), or a number with too many digits. Whether
 * that fails the read must not depend on the plan. But an index may end a page early, where a scan sees every
 * document. So the error comes at once only if each plan finds that field of all documents. Otherwise it is
 * *deferred*: the document passes the conditions on derived fields, and a failed sort value comes before all
 * numbers. The read then fails if that puts the document on the page, where its row meets the value again, or
 * among those that the offset skips. */
#include "relation/internal.h"

enum { FIELD_UNITS = 4, BATCH_UNITS = 32 * 1024, KEPT_BLOCK_BYTES = 4096 };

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
  bool derives_all;            /* each plan finds the fields of all matches */
  struct bytes deferred_error; /* the first one; owned */
  struct id_map deferred_ids;  /* of the documents with such errors, if the read has an offset */

  /* The current document. */
  const struct store_record *row;    /* for deriver_compute_row(); NULL between two rows */
  struct slice id;                   /* as JSON */
  uint64_t found, in_arrays, failed; /* sets of fields */
  bool is_testing, has_passed;       /* the state of `evaluator` */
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

/* ---- Failed fields ---- */

static struct slice current_id(struct deriver *v) {
  return v->row != NULL ? store_record_id(v->row) : id_named_by(v->id, &v->id_storage);
}

/* Notes that a field has failed. Returns the text that gets its error, or NULL if an earlier error stands. */
static struct bytes *fail_field(struct deriver *v, size_t field) {
  const struct derived *d = v->derived;
  struct relation_run *run = d->all->run;
  v->values[field] = slice_of("null");
  v->failed |= bit_at(field);

  const bool decides_count = run->counts && (d->for_filter & bit_at(field)) != 0;
  const bool is_deferred = v->row == NULL && !v->derives_all && !decides_count;
  if (is_deferred && d->all->parts[0]->selection->offset > 0) id_map_add(&v->deferred_ids, current_id(v));
  struct bytes *error = is_deferred ? &v->deferred_error : &run->error;
  return error->n == 0 ? error : NULL;
}

/* Names the document that stores the operand. For the result of a min or max, that is the root's. */
static void explain_unfit_operand(struct deriver *v, struct bytes *error) {
  const struct derived_field *f = &v->derived->fields[v->operands.field];
  struct unfit_value unfit = {.kind = v->operands.unfit_kind, .id = current_id(v)};
  struct bytes label = {0}, filter = {0}, id = {0};
  struct json_step name = {.index = SIZE_MAX};
  if (f->kind == DERIVED_JOINED) {
    part_append_label(f->part, &label);
    name.name = slice_of_bytes(&label);
    unfit.field = (struct json_path){&name, 1};
  } else if (f->owner == NO_FIELD) {
    unfit.field = f->part->derived_paths->paths[f->number];
    unfit.filter = "the filter";
  } else {
    struct slice value = {0};
    json_member(f->part->run->cells.at[v->cells_at[f->owner]], "id", &value);
    unfit.id = id_named_by(value, &id);
    unfit.collection = part_collection(f->part);
    unfit.field = f->part->derived_paths->paths[f->number];
    part_append_label(f->part, &label);
    bytes_printf(&filter, "the filter of the join \"%s\"", bytes_text(&label));
    /* With a filter, `first` would take another child. */
    if (f->part->kind == PART_ONE) unfit.filter = bytes_text(&filter);
  }
  unfit_explain(&unfit, error);
  bytes_close(&label);
  bytes_close(&filter);
  bytes_close(&id);
}

bool deriver_has_deferred(const struct deriver *v, const struct store_record *match) {
  return v != NULL && v->deferred_error.n > 0 &&
         id_map_find(&v->deferred_ids, store_record_id(match)) != NULL;
}

void deriver_raise_deferred(const struct deriver *v) {
  struct bytes *error = &v->derived->all->run->error;
  if (error->n == 0) bytes_append_slice(error, slice_of_bytes(&v->deferred_error));
}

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
  struct bytes *error = v->values[field].at == NULL ? fail_field(v, field) : NULL;
  if (error != NULL) part_explain_total(f->part, result, error);
  return true;
}

static bool compute(struct deriver *v, size_t field, size_t *budget) {
  const struct computed_field *c = &v->derived->computed[v->derived->fields[field].number];
  struct number *result = &v->operands.numbers[field];
  v->operands.in_arrays = v->in_arrays;
  const enum expression_result outcome = expression_evaluate(c->expression, &v->operands, result, budget);
  if (outcome == RESULT_IS_PENDING) return false;
  if (outcome == RESULT_IS_NUMBER) {
    /* Operands and sums take the number itself, so most computed fields of groups need no text. */
    const bool needs_text = v->row != NULL || (v->derived->as_text & bit_at(field)) != 0;
    v->values[field] = needs_text ? number_write(result, v->texts[field]) : slice_of("0");
    v->operands.parsed |= bit_at(field);
    return true;
  }
  v->values[field] = slice_of("null");

  struct bytes *error = outcome != RESULT_IS_NULL ? fail_field(v, field) : NULL;
  if (error == NULL) return true;
  bytes_printf(error, "The computed field %.*s", (int)c->quoted_name.n, c->quoted_name.data);
  if (outcome == RESULT_IS_UNFIT) {
    explain_unfit_operand(v, error);
    return true;
  }
  const struct slice id = current_id(v);
  bytes_printf(error,
               " has a number with more than %d digits before the decimal point in the document \"%.*s\". "
               "Leave the document out with a filter.",
               DECIMAL_DIGITS_MAX, (int)id.n, id.at);
  return true;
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
      if (!compute(v, field, budget)) return false;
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
  v->failed = 0;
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
    if (v->failed != 0) return EVALUATION_HOLDS;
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

/* No number that a read can compute lies beyond those for a failed value. */
static struct slice sort_value(const struct deriver *v, const struct query_key *key) {
  const size_t field = v->derived->field_of_path[key->path];
  if ((v->derived->fields[field].needs & v->failed) == 0) return v->values[field];
  return slice_of(key->descends ? "1e999" : "-1e999");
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
    if (key->derived.n > 0) e->finder.found[key->path] = sort_value(v, key);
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
  enum { ROW_UNITS = 8 };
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

/* Returns true if the groups need only stored fields of the root, and sums of what is computed from those. */
static bool can_compute_in_columns(const struct derived *d) {
  const uint64_t others = d->for_result & ~d->of_root;
  FOR_EACH_BIT (i, others)
    if (d->fields[i].kind != DERIVED_COMPUTED) return false;
  return d->rest.filter == NULL && (others & d->as_text) == 0;
}

/* Computes each field for all rows at once, and leaves only the unusual rows to group_rows(). */
static uint64_t group_columns(struct row_taker *taker, struct json_columns columns, uint64_t rows,
                              size_t *budget) {
  struct deriver *v = CONTAINER_OF(taker, struct deriver, taker);
  const struct derived *d = v->derived;
  const struct json_column *of_field[DERIVED_FIELDS_MAX], *of_path[JSON_PATHS_MAX];
  const struct row_numbers *result_of_field[DERIVED_FIELDS_MAX], *result_of_path[JSON_PATHS_MAX];
  struct row_numbers results[COMPUTED_FIELDS_MAX];
  const struct operand_columns fields = {{of_field, columns.bases}, result_of_field};
  if (v->groups->error.n > 0) return 0;

  uint64_t taken = rows;
  size_t units = BATCH_UNITS;
  FOR_EACH_BIT (i, d->for_result) {
    const struct derived_field *f = &d->fields[i];
    of_field[i] = f->kind == DERIVED_STORED ? columns.by_path[f->scan_path] : NULL;
    result_of_field[i] = NULL;
    if (f->kind == DERIVED_STORED) continue;
    struct row_numbers *result = &results[f->number];
    result->numbers = result->nulls = 0;
    expression_evaluate_rows(d->computed[f->number].expression, &fields, taken, result, &units);
    result_of_field[i] = result;
    taken = result->numbers | result->nulls;
  }
  budget_spend(budget, BATCH_UNITS - units);

  for (size_t path = 0; path < v->groups->grouping->paths.n; path++) {
    of_path[path] = of_field[d->field_of_grouped[path]];
    result_of_path[path] = result_of_field[d->field_of_grouped[path]];
  }
  taken = groups_add_rows(v->groups, &(struct operand_columns){{of_path, columns.bases}, result_of_path},
                          taken, budget);
  return taken | group_rows(taker, columns, rows & ~taken, budget);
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

  v->taker.take = can_compute_in_columns(d) ? group_columns : group_rows;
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
    FOR_EACH_BIT (i, stored)
      set_stored(v, i, cell_of_path(&v->search.finder, d->fields[i].number), store_record_body(record));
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
  memset(&v->operands, 0, offsetof(struct operand_values, field));
  v->operands.texts = v->values;
  v->operands.documents = v->documents;
  evaluator_open(&v->evaluator, &d->rest);
  v->evaluator.origins = v->origins;

  const struct selection *selection = d->all->parts[0]->selection;
  const struct query *query = &selection->query;
  /* No index has the order of a derived number. */
  v->derives_all = selection->grouping != NULL || (query->keys_n > 0 && is_temporary_key(d, &query->keys[0]));
  v->deferred_ids.seed = d->all->seed;
  d->derivation.evaluate = evaluate;
  d->derivation.prepare = prepare;
  for (size_t i = 0; i < query->keys_n; i++)
    if (is_temporary_key(d, &query->keys[i])) d->derivation.keep_values = keep_values;
  return v;
}

size_t deriver_bytes(const struct deriver *v) {
  return v != NULL ? sizeof *v + v->kept_bytes + id_map_bytes(&v->deferred_ids) : 0;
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
  bytes_close(&v->deferred_error);
  id_map_clear(&v->deferred_ids);
  free(v);
}

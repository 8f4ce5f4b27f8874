#include "compute/if_filter.h"

#include <assert.h>

#include "base/bits.h"
#include "base/memory.h"
#include "filter/id_test.h"

struct if_filter {
  size_t number; /* among the filters of all expressions */
  struct query query;
  uint64_t paths;                        /* bits: those of the query that its conditions test */
  uint8_t field_of_path[JSON_PATHS_MAX]; /* as the reader has numbered them */
  struct json_origin origins[JSON_PATHS_MAX];
  struct evaluator evaluator;
};

/* ---- Reading ---- */

static struct id_test *refuse_has(struct has_reader *reader, struct slice object, struct slice *field,
                                  struct bytes *fault) {
  (void)reader, (void)object, (void)field;
  bytes_append_string(fault, "The filter of an if takes no $has. In a query, join the parent or the count of "
                             "the children, and test that. In a bulk update, put $has into its filter.");
  return NULL;
}

static size_t count_conditions(const struct filter *filter) {
  size_t n = 0;
  for (; filter != NULL; filter = filter->next)
    for (const struct condition *c = filter->conditions; c != NULL; c = c->next)
      n += 1 + count_conditions(c->filters);
  return n;
}

static void note_field(struct if_filter *f, size_t path, size_t field) {
  assert(field < EXPRESSION_FIELDS_MAX);
  f->paths |= bit_at(path);
  f->field_of_path[path] = (uint8_t)field;
}

/* The conditions inside an `any` name fields of its elements, so they need no numbers. */
static bool number_fields(struct if_filter *f, struct filter *filter, struct path_reader *reader,
                          struct bytes *fault) {
  for (; filter != NULL; filter = filter->next) {
    for (struct condition *c = filter->conditions; c != NULL; c = c->next) {
      size_t fields[2];
      if (c->op == OPERATOR_OR) {
        if (!number_fields(f, c->filters, reader, fault)) return false;
        continue;
      }
      if (!reader->read_condition(reader, c, fields, fault)) return false;
      note_field(f, c->path, fields[0]);
      if (c->op == OPERATOR_FIELDS) note_field(f, c->other.path, fields[1]);
    }
  }
  return true;
}

static bool read_query(struct if_filter *f, struct slice json, struct if_filter_counts *counts,
                       struct path_reader *reader, struct bytes *fault) {
  struct has_reader has = {refuse_has, &counts->values_n};
  if (!query_add_json_with_has(&f->query, json, &has, fault)) return false;
  counts->conditions_n += count_conditions(f->query.filter);
  if (counts->conditions_n <= FILTER_CONDITIONS_MAX) return number_fields(f, f->query.filter, reader, fault);
  bytes_printf(fault, "The filters of all ifs can have %d conditions together. Use fewer.",
               FILTER_CONDITIONS_MAX);
  return false;
}

struct if_filter *if_filter_read(struct slice json, struct if_filter_counts *counts,
                                 struct path_reader *reader, const uint8_t seed[JSON_SEED_BYTES],
                                 struct bytes *fault) {
  struct if_filter *f = memory_alloc(sizeof *f);
  memset(f, 0, offsetof(struct if_filter, origins));
  f->number = counts->filters_n++;
  evaluator_open(&f->evaluator, &f->query);
  f->evaluator.origins = f->origins;

  bool is_valid = read_query(f, json, counts, reader, fault);
  if (is_valid) query_finish(&f->query, seed);
  is_valid = is_valid && (reader->check_filter == NULL || reader->check_filter(reader, &f->query, fault));
  f->evaluator.checks_ambiguities = f->query.ambiguities != 0;
  reader->bytes += sizeof *f + f->query.filter_bytes;
  reader->units += f->query.filter_units;
  if (is_valid) return f;
  if_filter_free(f);
  return NULL;
}

void if_filter_free(struct if_filter *f) {
  if (f == NULL) return;
  evaluator_close(&f->evaluator);
  query_close(&f->query);
  free(f);
}

/* ---- Testing ---- */

static void begin_test(struct if_filter *f, const struct operand_values *v) {
  struct json_finder *finder = &f->evaluator.finder;
  finder->in_arrays = 0;
  FOR_EACH_BIT (path, f->paths) {
    const size_t field = f->field_of_path[path];
    finder->found[path] = v->texts[field];
    if ((v->in_arrays & bit_at(field)) == 0) continue;
    finder->in_arrays |= bit_at(path);
    f->origins[path].text = v->documents != NULL ? v->documents[field] : v->document;
  }
  json_finder_end(finder);
  evaluator_begin_with_fields(&f->evaluator, (struct slice){0});
}

enum evaluation if_filter_test(struct if_filter *f, struct operand_values *v, size_t *budget) {
  enum { UNITS_MIN = 256 };
  struct if_progress *progress = &v->progress;
  const uint64_t own = bit_at(f->number);
  if ((progress->decided & own) != 0)
    return (progress->held & own) != 0 ? EVALUATION_HOLDS : EVALUATION_FAILS;
  if ((progress->begun & own) == 0) begin_test(f, v);
  progress->begun |= own;

  /* A paused expression repeats its arithmetic, which may use up the whole of a small budget each time. */
  const size_t granted = *budget > UNITS_MIN ? *budget : UNITS_MIN;
  size_t left = granted;
  const enum evaluation evaluation = evaluator_step(&f->evaluator, &left);
  budget_spend(budget, granted - left);
  if (evaluation != EVALUATION_MORE) progress->decided |= own;
  if (evaluation == EVALUATION_HOLDS) progress->held |= own;
  return evaluation;
}

const struct found_ambiguity *if_filter_ambiguity(const struct if_filter *f) {
  return f->evaluator.ambiguity.condition != NULL ? &f->evaluator.ambiguity : NULL;
}

struct filtered_rows if_filter_test_rows(struct if_filter *f, struct json_columns fields, uint64_t rows,
                                         size_t *budget) {
  const struct json_column *by_path[JSON_PATHS_MAX];
  FOR_EACH_BIT (path, f->paths) by_path[path] = fields.by_path[f->field_of_path[path]];
  return columns_filter(&f->evaluator, (struct json_columns){by_path, fields.bases}, rows, 0, budget);
}

#include "query/having.h"

#include <assert.h>

#include "base/list.h"
#include "base/memory.h"

/* ---- Names ---- */

struct column_names {
  struct field_names names;
  struct grouping *grouping;
};

static bool find_name(struct field_names *names, struct slice name, size_t *column, struct bytes *message) {
  struct grouping *g = CONTAINER_OF(names, struct column_names, names)->grouping;
  *column = grouping_find_column(g, name);
  if (*column < g->columns_n) {
    g->tested_columns |= bit_at(*column);
    return true;
  }
  bytes_printf(message, "The groups have no value named \"%.*s\". They have ", (int)name.n, name.at);
  grouping_append_labels(g, message);
  bytes_append_string(message, " To test a total, ask for it too, as in sum=price&having={\"sum.price\":"
                               "{\"gt\":100}}. To choose documents, use filter.");
  return false;
}

/* Gives each column a path of one step, which is its label. */
static void add_paths(const struct grouping *g, struct json_paths *paths) {
  _Static_assert((int)GROUP_COLUMNS_MAX <= (int)JSON_PATHS_MAX, "each column has a path");
  struct bytes label = {0}, pointer = {0};
  for (size_t i = 0; i < g->columns_n; i++) {
    label.n = 0;
    pointer.n = 0;
    group_column_label(&g->columns[i], &label);
    pointer_append_token(&pointer, slice_of_bytes(&label));
    json_paths_add(paths, slice_of_bytes(&pointer));
  }
  assert(paths->n == g->columns_n);
  bytes_close(&label);
  bytes_close(&pointer);
}

/* ---- Conditions that cannot be meant ---- */

/* What the conditions of a filter use. Each set has a bit for a column. */
struct uses {
  uint64_t as_array;
  uint64_t as_text;                        /* by an operator other than eq and in */
  uint64_t equal_to_text, equal_to_number; /* the clients send a number together with its text */
  size_t searched_n;                       /* number of values that `contains` looks for */
};

static void find_uses(const struct filter *filter, struct uses *uses) {
  for (; filter != NULL; filter = filter->next) {
    for (const struct condition *c = filter->conditions; c != NULL; c = c->next) {
      if (c->op == OPERATOR_OR) find_uses(c->filters, uses);
      if (c->op == OPERATOR_ANY) uses->as_array |= bit_at(c->path);
      if (c->op == OPERATOR_CONTAINS) uses->searched_n += c->operands_n;
      for (const struct operand *o = c->operands; o != NULL && o < c->operands + c->operands_n; o++) {
        if (o->type == JSON_ARRAY) uses->as_array |= bit_at(c->path);
        if (c->op != OPERATOR_EQ && (o->is_text || c->op == OPERATOR_CONTAINS))
          uses->as_text |= bit_at(c->path);
        if (c->op == OPERATOR_EQ && o->is_text) uses->equal_to_text |= bit_at(c->path);
        if (c->op == OPERATOR_EQ && o->type == JSON_NUMBER) uses->equal_to_number |= bit_at(c->path);
      }
    }
  }
}

static bool check_conditions(const struct grouping *g, struct bytes *message) {
  struct uses uses = {0};
  find_uses(g->having->filter, &uses);

  /* The test of one group cannot pause, and searches for each of these values in turn. */
  if (uses.searched_n > FILTER_CONDITIONS_MAX) {
    bytes_printf(message, "It can search for at most %d values with contains and containsAny. Use filter.",
                 FILTER_CONDITIONS_MAX);
    return false;
  }

  const uint64_t as_text = uses.as_text | (uses.equal_to_text & ~uses.equal_to_number);
  FOR_EACH_BIT (i, uses.as_array | as_text) {
    const struct group_column *column = &g->columns[i];
    const bool is_array = (uses.as_array >> i & 1) != 0;
    if (!is_array && !group_column_is_number(column)) continue;
    group_column_label(column, message);
    bytes_append_string(message, is_array ? " is one value in each group, and never an array. Test it with "
                                            "eq, in or another operator for single values."
                                          : " is a number. Compare it with a number, without quotes.");
    return false;
  }
  return true;
}

bool having_read(struct grouping *g, struct slice filter, const uint8_t seed[JSON_SEED_BYTES],
                 struct bytes *message) {
  struct column_names columns = {{find_name}, g};
  struct bytes fault = {0};
  g->having = memory_zalloc(sizeof *g->having);
  add_paths(g, &g->having->paths);

  const bool is_valid =
      query_add_json_with_names(g->having, filter, &columns.names, &fault) && check_conditions(g, &fault);
  if (is_valid)
    query_finish(g->having, seed);
  else
    bytes_printf(message, "The parameter having is wrong: %s", bytes_text(&fault));
  bytes_close(&fault);
  return is_valid;
}

/* ---- Totals in the filter on documents ---- */

/* A JSON pointer always means a field of the documents. */
static const struct group_column *total_named_by(const struct grouping *g, const struct query *query,
                                                 const struct json_path *field, size_t path) {
  if (field->n == 0 || (query->dotted_paths >> path & 1) == 0) return NULL;
  struct bytes name = {0};
  json_path_append(field, 0, &name);
  const size_t column = grouping_find_column(g, slice_of_bytes(&name));
  bytes_close(&name);
  return column >= g->fields_n && column < g->columns_n ? &g->columns[column] : NULL;
}

static const struct group_column *find_total(const struct grouping *g, const struct query *query,
                                             const struct filter *filter) {
  for (; filter != NULL; filter = filter->next) {
    for (const struct condition *c = filter->conditions; c != NULL; c = c->next) {
      const struct group_column *total = c->op == OPERATOR_OR ? find_total(g, query, c->filters)
                                                              : total_named_by(g, query, &c->field, c->path);
      if (total == NULL) total = total_named_by(g, query, &c->other.field, c->other.path);
      if (total != NULL) return total;
    }
  }
  return NULL;
}

const struct group_column *having_find_misplaced(const struct grouping *g, const struct query *of_documents) {
  return find_total(g, of_documents, of_documents->filter);
}

/* The totals of a join's children. They take the same values as the totals of groups do: a sum takes numbers,
 * min and max take strings too, count_distinct takes any scalar, and an array gives its elements. */
#include "relation/internal.h"

enum { VALUE_UNITS = 8, DECIMAL_UNITS = 256 };

void total_close(const struct part *part, union total *total) {
  if (part_sums(part)) number_close(&total->sum);
  *total = (union total){0};
}

void part_close_totals(const struct part *part, union total *totals, size_t n) {
  for (size_t i = 0; part->run->long_totals_n > 0 && i < n; i++) total_close(part, &totals[i]);
}

static void add_to_sum(struct part *part, union total *total, const struct number *number, size_t *budget) {
  const bool was_long = total->sum.decimal != NULL;
  if (!number_add(&total->sum, number)) total->is_too_large = true;
  if (total->sum.decimal == NULL) return;
  if (!was_long) part->run->long_totals_n++;
  budget_spend(budget, DECIMAL_UNITS);
}

void total_add_number(struct part *part, union total *total, const struct number *number, size_t *budget) {
  add_to_sum(part, total, number, budget);
  total->numbers_n++;
}

/* Of equal values, such as 1 and 1.0, the least text wins, so the order of the children does not matter. */
static void keep_extreme(const struct part *part, union total *total, struct slice value, size_t *budget) {
  const bool descends = part->kind == PART_MAX;
  const int difference = path_names_id(&part->of_path)
                             ? order_compare_values(value, total->extreme, descends)
                             : order_compare_instants(value, total->extreme, descends);
  budget_spend(budget, VALUE_UNITS + (value.n + total->extreme.n) / 4);
  if (difference < 0 || (difference == 0 && slice_compare(value, total->extreme) < 0)) total->extreme = value;
}

static void note_unfit(union total *total, const struct store_record *child, size_t path, unsigned kind) {
  if (total->unfit_child != NULL) return;
  total->unfit_child = child;
  total->unfit_path = (uint8_t)path;
  total->unfit_kind = (uint8_t)kind;
}

static size_t counted_bytes_max(const struct part *part) {
  return groups_bytes_allowed(part->all->run->options.memory_bytes);
}

static void count_value(struct part *part, union total *total, struct slice value,
                        const struct store_record *child, size_t *budget) {
  struct distinct_set *set = &part->run->counted;
  budget_spend(budget, VALUE_UNITS);
  if (set->bytes > counted_bytes_max(part)) {
    total->is_too_large = true;
    return;
  }
  const enum group_text_fault fault = distinct_add(set, &total->distinct, value, budget);
  if (fault != GROUP_TEXT_FINE) note_unfit(total, child, part->of.path, fault);
}

/* Adds one value of a child, which may be an element of an array. A min or max keeps pointing to it. */
static void add_value(struct part *part, union total *total, struct slice value, bool is_element,
                      const struct store_record *child, size_t *budget) {
  const enum json_type type = json_type(value);
  if (type == JSON_NULL) return;
  if (part->kind == PART_COUNT_DISTINCT) {
    count_value(part, total, value, child, budget);
    return;
  }
  if (!part_sums(part)) {
    if (type == JSON_NUMBER || type == JSON_STRING) keep_extreme(part, total, value, budget);
    return;
  }
  if (type != JSON_NUMBER) {
    note_unfit(total, child, part->of.path, is_element ? UNFIT_ELEMENT : unfit_kind_of(value));
    return;
  }

  struct number number;
  if (!number_read(&number, value)) total->is_too_large = true;
  total_add_number(part, total, &number, budget);
  number_close(&number);
  budget_spend(budget, VALUE_UNITS + value.n);
}

/* Returns false if the budget ran out. */
static bool add_expression(struct part *part, union total *total, struct operand_values *operands,
                           const struct store_record *child, size_t *budget) {
  struct number number;
  const enum expression_result result = expression_evaluate(part->of_expression, operands, &number, budget);
  total->is_too_large |= result == RESULT_IS_TOO_LARGE;
  if (result == RESULT_IS_UNFIT) note_unfit(total, child, operands->field, operands->unfit_kind);
  if (result != RESULT_IS_NUMBER) return result != RESULT_IS_PENDING;
  total_add_number(part, total, &number, budget);
  number_close(&number);
  return true;
}

void total_add_value(struct part *part, union total *total, struct slice value, size_t *budget) {
  add_value(part, total, value, false, NULL, budget);
}

bool total_add_match(struct part *part, union total *total, const struct evaluator *e,
                     const struct store_record *match, size_t *budget) {
  struct part_run *run = part->run;
  if (part->of_expression != NULL) {
    struct operand_values operands;
    operand_values_of_finder(&operands, &e->finder, store_record_body(match));
    if (run->has_of_values) operands.progress = run->of_progress;
    run->has_of_values = !add_expression(part, total, &operands, match, budget);
    run->of_progress = operands.progress;
    operand_values_clear(&operands);
    return !run->has_of_values;
  }
  if (!run->has_of_values) {
    const struct slice value = e->finder.found[part->of.path];
    const bool is_in_array = (e->finder.in_arrays & bit_at(part->of.path)) != 0;
    if (value.at == NULL && !is_in_array) return true;
    if (!is_in_array && part->of.rest.n == 0 && value.at[0] != '[') {
      add_value(part, total, value, false, match, budget);
      return true;
    }
    json_values_begin_found(&run->of_values, &e->finder, &part->selection->query.paths, part->of.path,
                            part->of.rest, store_record_body(match), true);
  }

  enum json_values_result next;
  while ((next = json_values_next(&run->of_values, budget)) == JSON_VALUES_NEXT)
    add_value(part, total, run->of_values.value, true, match, budget);
  run->has_of_values = next == JSON_VALUES_MORE;
  return !run->has_of_values;
}

void total_add(struct part *part, union total *total, const union total *other, size_t *budget) {
  if (part->kind == PART_COUNT_DISTINCT) {
    assert(total->distinct.n == 0);
    *total = *other;
  } else if (part_sums(part)) {
    add_to_sum(part, total, &other->sum, budget);
    total->numbers_n += other->numbers_n;
    total->is_too_large |= other->is_too_large;
    if (other->unfit_child != NULL)
      note_unfit(total, other->unfit_child, other->unfit_path, other->unfit_kind);
  } else if (other->extreme.at != NULL) {
    keep_extreme(part, total, other->extreme, budget);
  }
}

static const union total *total_of_result(const struct part_run *run, struct document_span result) {
  return result.first > 0 ? &run->kept_totals.at[result.first - 1] : &run->probe.total;
}

static void explain_distinct_count(const struct part *part, const union total *total, struct bytes *error) {
  if (total->unfit_child == NULL) {
    bytes_printf(
        error,
        " needs more than %zu MiB for its different values. Give it a filter, or declare an index on %.*s.",
        counted_bytes_max(part) / 1024 / 1024, (int)part->by.n, part->by.data);
    return;
  }
  const struct slice id = store_record_id(total->unfit_child);
  bytes_printf(error, " counts %.*s, but the document \"%.*s\" of %.*s has ", (int)part->of_json.n,
               part->of_json.data, (int)id.n, id.at, (int)part->collection.n, part->collection.data);
  group_text_explain(total->unfit_kind, false, error);
}

void part_explain_total(const struct part *part, struct document_span result, struct bytes *error) {
  const union total *total = total_of_result(part->run, result);
  bytes_append_string(error, "The join \"");
  part_append_label(part, error);
  bytes_append_string(error, "\"");
  if (part->kind == PART_COUNT_DISTINCT) {
    explain_distinct_count(part, total, error);
    return;
  }
  if (total->unfit_child == NULL) {
    bytes_printf(error,
                 " has a number or a sum with more than %d digits before the decimal point. Leave such "
                 "documents out with a filter.",
                 DECIMAL_DIGITS_MAX);
    return;
  }
  const struct json_path *operand = &part->selection->query.paths.paths[total->unfit_path];
  unfit_explain(&(struct unfit_value){.kind = total->unfit_kind,
                                      .id = store_record_id(total->unfit_child),
                                      .collection = part_collection(part),
                                      .field = part->of_expression != NULL ? *operand : part->of_path,
                                      .filter = "the join's filter"},
                error);
}

struct slice part_total_text(struct part *part, struct document_span result, size_t *budget) {
  struct part_run *run = part->run;
  const union total *total = total_of_result(run, result);
  if (!part_gives_number(part)) return total->extreme.at != NULL ? total->extreme : slice_of("null");
  if (total->is_too_large || total->unfit_child != NULL) return (struct slice){0};
  if (part->kind == PART_COUNT_DISTINCT) return slice_of_u64(total->distinct.n, run->total_storage);
  if (part->kind == PART_AVG && total->numbers_n == 0) return slice_of("null");
  /* The children of one parent often follow each other, and a division is slow. */
  if (result.first > 0 && result.first == run->written_total) return run->total_text;

  run->written_total = result.first;
  run->total_text = part->kind == PART_AVG
                        ? number_write_average(&total->sum, total->numbers_n, run->total_storage)
                        : number_write(&total->sum, run->total_storage);
  budget_spend(budget, part->kind == PART_AVG || total->sum.decimal != NULL ? DECIMAL_UNITS : VALUE_UNITS);
  return run->total_text;
}

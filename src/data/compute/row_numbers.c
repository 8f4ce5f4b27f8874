#include "compute/row_numbers.h"

#include "compute/if_filter.h"

enum { ROW_UNITS = 4 }; /* of one operand or operator in one row */

/* Takes a row whose number has just been set. It stays open unless the number is short. */
static void keep_if_short(struct row_numbers *out, size_t row, bool fits, size_t *budget) {
  enum { LONG_UNITS = 128 };
  if (fits && out->at[row].decimal == NULL) {
    out->numbers |= bit_at(row);
    return;
  }
  number_close(&out->at[row]);
  budget_spend(budget, LONG_UNITS);
}

static void read_field(const struct operand_columns *operands, size_t field, uint64_t rows,
                       struct row_numbers *out, size_t *budget) {
  const struct json_column *column = operands->columns.by_path[field];
  if (column == NULL) {
    const struct row_numbers *earlier = operands->results[field];
    FOR_EACH_BIT (i, rows & earlier->numbers) out->at[i] = earlier->at[i];
    out->numbers |= rows & earlier->numbers;
    out->nulls |= rows & earlier->nulls;
    return;
  }

  rows = unfit_drop_rows(column, operands->columns, rows);
  out->nulls |= rows & ~column_numbers(column);
  FOR_EACH_BIT (i, rows & column_numbers(column))
    keep_if_short(out, i, number_read(&out->at[i], column_value(column, operands->columns.bases, i)), budget);
}

/* Takes the rows of a set that are among `rows` out of it, and returns them. */
static uint64_t take_rows(uint64_t *set, uint64_t rows) {
  rows &= *set;
  *set &= ~rows;
  return rows;
}

/* Applies plus, minus or times to the results so far and one further operand. */
static void apply(const struct expression *e, const struct expression *operand,
                  const struct operand_columns *operands, uint64_t rows, struct row_numbers *out,
                  size_t *budget) {
  struct row_numbers other;
  other.numbers = other.nulls = 0;
  expression_evaluate_rows(operand, operands, take_rows(&out->numbers, rows), &other, budget);
  out->nulls |= other.nulls;
  FOR_EACH_BIT (i, other.numbers)
    keep_if_short(out, i, expression_apply(e, &out->at[i], &other.at[i]), budget);
}

void expression_evaluate_rows(const struct expression *e, const struct operand_columns *operands,
                              uint64_t rows, struct row_numbers *out, size_t *budget) {
  if (rows == 0 || *budget == 0) return;
  budget_spend(budget, ROW_UNITS * bits_count(rows));
  switch (e->kind) {
  case EXPRESSION_FIELD:
    read_field(operands, e->field, rows, out, budget);
    break;
  case EXPRESSION_NUMBER:
    if (e->number.decimal != NULL) break;
    FOR_EACH_BIT (i, rows) out->at[i] = e->number;
    out->numbers |= rows;
    break;
  case EXPRESSION_NULL:
    out->nulls |= rows;
    break;
  case EXPRESSION_IF: {
    const struct filtered_rows tested = if_filter_test_rows(e->filter, operands->columns, rows, budget);
    expression_evaluate_rows(e->operands, operands, tested.matches, out, budget);
    expression_evaluate_rows(e->operands->next, operands, tested.failures, out, budget);
    break;
  }
  case EXPRESSION_ROUND:
    expression_evaluate_rows(e->operands, operands, rows, out, budget);
    FOR_EACH_BIT (i, take_rows(&out->numbers, rows))
      keep_if_short(out, i, number_round(&out->at[i], e->digits), budget);
    break;
  case EXPRESSION_IF_NULL:
    expression_evaluate_rows(e->operands, operands, rows, out, budget);
    for (const struct expression *next = e->operands->next; next != NULL; next = next->next)
      expression_evaluate_rows(next, operands, take_rows(&out->nulls, rows), out, budget);
    break;
  case EXPRESSION_PLUS:
  case EXPRESSION_MINUS:
  case EXPRESSION_TIMES:
    expression_evaluate_rows(e->operands, operands, rows, out, budget);
    for (const struct expression *next = e->operands->next; next != NULL; next = next->next)
      apply(e, next, operands, rows, out, budget);
  }
}

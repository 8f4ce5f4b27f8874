#include "tables/id_operands.h"

#include "schema/field_summary.h"
#include "store/command.h"

enum json_type id_operands_wanted_type(const struct schema *schema, size_t *budget) {
  const unsigned kinds = schema_summarize_field(schema, slice_of("id"), budget).kinds;
  if ((kinds & KIND_STRING) == 0) return JSON_NUMBER;
  return (kinds & KIND_NUMBER) == 0 ? JSON_STRING : JSON_NULL;
}

static bool is_comparison(const struct condition *c) {
  return c->op == OPERATOR_LT || c->op == OPERATOR_LTE || c->op == OPERATOR_GT || c->op == OPERATOR_GTE;
}

bool id_operand_lacks_type(const struct condition *c, size_t operand, enum json_type type) {
  const struct operand *o = &c->operands[operand];
  const struct slice text = slice_of_bytes(&o->text);
  if (text.n == 0 || text.n > FILTER_NUMBER_BYTES_MAX || !document_id_spells_integer(text)) return false;
  /* A filter that has both spellings needs no conversion. The clients send numbers that way. */
  if (type == JSON_NUMBER && o->is_quoted) {
    if (is_comparison(c)) return !c->is_number_as_text;
    return c->op == OPERATOR_EQ && !condition_has_operand(c, text);
  }
  /* Text has another order than numbers, so a bound is not turned into text. */
  if (type != JSON_STRING || o->is_text || c->op != OPERATOR_EQ) return false;
  char quoted[FILTER_NUMBER_BYTES_MAX + 2] = "\"";
  memcpy(quoted + 1, text.at, text.n);
  quoted[text.n + 1] = '"';
  return !condition_has_operand(c, (struct slice){quoted, text.n + 2});
}

/* For equality the operand gets both types, as in a URL, since documents from before the schema may have
 * either. */
void id_operand_convert(struct condition *c, size_t operand) {
  struct operand *o = &c->operands[operand];
  o->type = JSON_NUMBER;
  o->scalar = slice_of_bytes(&o->text);
  o->is_text = c->op == OPERATOR_EQ;
}

void id_operand_restore(struct condition *c, size_t operand) {
  struct operand *o = &c->operands[operand];
  o->is_text = o->is_quoted;
  if (!o->is_quoted) return;
  o->type = JSON_STRING;
  o->scalar = (struct slice){0};
}

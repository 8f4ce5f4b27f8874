#include "tables/id_bounds.h"

#include "schema/field_summary.h"
#include "store/command.h"

bool schema_has_integer_ids(const struct schema *schema, size_t *budget) {
  return (schema_summarize_field(schema, slice_of("id"), budget).kinds & KIND_STRING) == 0;
}

bool id_bound_is_quoted_integer(const struct condition *c) {
  if (!condition_is_comparison(c) || !c->operands[0].is_quoted) return false;
  const struct slice text = slice_of_bytes(&c->operands[0].text);
  return text.n > 0 && text.n <= FILTER_NUMBER_BYTES_MAX && document_id_spells_integer(text);
}

void id_bound_convert(struct condition *c) {
  struct operand *o = &c->operands[0];
  o->type = JSON_NUMBER;
  o->scalar = slice_of_bytes(&o->text);
  o->is_text = false;
}

void id_bound_restore(struct condition *c) {
  struct operand *o = &c->operands[0];
  o->type = JSON_STRING;
  o->scalar = (struct slice){0};
  o->is_text = true;
}

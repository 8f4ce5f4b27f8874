#include "reads/serial_order.h"

#include "store/command.h"

bool serial_order_applies(const struct exchange *x, struct slice collection) {
  const struct store_record *schema = store_schema(replica_store(x->replica), collection);
  return schema != NULL && stored_schema_parse(store_record_body(schema)).is_serial;
}

bool serial_order_set(struct selection *s, struct error *error) {
  if (s->query.keys_n > 0 || s->query.has_match || s->grouping != NULL) return true;
  struct bytes message = {0}, cursor = {0};
  if (!query_set_order(&s->query, slice_of("id"), &message)) {
    error_set(error, PROBLEM_INVALID_PARAMETER, "%s", bytes_text(&message));
    bytes_close(&message);
    return false;
  }
  s->has_serial_order = true;

  const struct slice after = slice_of_bytes(&s->after);
  if (after.n == 0) return true;
  if (document_id_spells_integer(after))
    bytes_printf(&cursor, "[%.*s,\"%.*s\"]", (int)after.n, after.at, (int)after.n, after.at);
  else
    bytes_append_slice(&cursor, after);
  s->after.n = 0;
  const bool is_valid = selection_set_after(s, slice_of_bytes(&cursor));
  bytes_close(&cursor);
  return is_valid || error_set(error, PROBLEM_INVALID_PARAMETER,
                               "This table is sorted by its serial ids, so the parameter after must be an "
                               "integer, or come from the previous page's link.");
}

#include "reads/document_filter.h"

#include "api/parameters.h"
#include "filter/overreach.h"

/* Takes only conditions and ?filter=. A list's other parameters would be ignored here. */
static bool read_parameter(struct exchange *x, struct slice name, struct slice value) {
  const bool has_operator = name.n > 0 && memchr(name.at, ':', name.n) != NULL;
  if (!has_operator && !slice_is(name, "where") && !slice_is(name, "filter"))
    return parameter_reject_unknown(x, name, value, NULL);
  if (list_has_filter_in_body(x))
    return reject_request(x, PROBLEM_INVALID_PARAMETER,
                          "A request for one document does not take filter=body. Put the filter into the "
                          "URL, or into the field filter of a transaction's operation.");
  return list_read_filter(x, name, value);
}

const struct parameter document_filter_parameters[] = {
    {"*", .read = read_parameter},
    {0},
};

/* Such a filter often comes from a variable that was not set, and would let every document through. */
static bool reject_empty_filter(const struct exchange *x, const struct query *query) {
  if (!query_selects(query))
    return reject_request(x, PROBLEM_INVALID_PARAMETER,
                          "The filter is empty, so every document would match. Give it a condition, as in "
                          "{\"tenantId\":1}.");
  struct bytes message = {0};
  const bool overreaches = query_overreaches(query, &message);
  if (overreaches)
    reject_request(x, PROBLEM_INVALID_PARAMETER, "The request is refused: %s", bytes_text(&message));
  bytes_close(&message);
  return !overreaches;
}

bool document_filter_validate(struct exchange *x) {
  const struct list_parameters *filter = list_parameters_of(x);
  if (filter == NULL) return true;
  if (parameter_equals(x, "create", "true"))
    return reject_request(x, PROBLEM_INVALID_PARAMETER,
                          "A filter cannot be combined with create=true, since a missing document matches no "
                          "filter. Leave create out, and add a missing document with POST.");
  return list_parse_parameters(x) && reject_empty_filter(x, &filter->selection.query);
}

struct list_parameters *document_filter_parse(const struct exchange *x, struct slice filter, size_t *budget,
                                              struct error *error) {
  /* A call of its own keeps the filter apart from those of the request's other operations. */
  struct api_call call = {0};
  struct exchange own = {.api = x->api, .view = x->view, .call = &call, .rejection = error};
  struct list_parameters *parsed = ensure_list_parameters(&own);
  const bool is_valid =
      list_add_filter_of_body(&own, filter) && reject_empty_filter(&own, &parsed->selection.query);
  budget_spend(budget, call.units);
  if (is_valid) return parsed;
  document_filter_free(parsed);
  return NULL;
}

void document_filter_free(struct list_parameters *filter) {
  if (filter != NULL) filter->attachment.type->release(&filter->attachment);
}

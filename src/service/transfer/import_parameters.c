/* The parameters of every import. Those that say how a file is read are in import_csv.c. */
#include "api/content.h"
#include "api/parameters.h"
#include "filter/overreach.h"
#include "reads/list_parameters.h"
#include "transfer/bulk.h"
#include "transfer/import.h"

#define FOR_IMPORTS .body_types = API_STREAMED_TYPES, .wrong_type = ONLY_FOR_IMPORTS

static bool read_timestamps(struct exchange *x, struct slice name, struct slice value) {
  (void)name, (void)value;
  x->call->keeps_timestamps = true;
  return true;
}

static bool read_find(struct exchange *x, struct slice name, struct slice value) {
  (void)name, (void)value;
  if (!parameter_is_given(x, "by"))
    return reject_request(
        x, PROBLEM_INVALID_PARAMETER,
        "The parameter find requires by=FIELD. To find documents by their ids, pass by=id.");

  static const char *const for_writes[] = {"existing", "summary", "timestamps", "expires_in",
                                           "dry_run",  "file",    "id_copy",    "prune"};
  for (size_t i = 0; i < sizeof for_writes / sizeof *for_writes; i++)
    if (parameter_is_given(x, for_writes[i]))
      return reject_request(x, PROBLEM_INVALID_PARAMETER, "With find, nothing is stored, so leave %s out.",
                            for_writes[i]);
  return true;
}

static bool require_prune(struct exchange *x, struct slice name, struct slice value) {
  (void)value;
  return parameter_equals(x, "prune", "true") ||
         reject_request(x, PROBLEM_INVALID_PARAMETER,
                        "Nothing was stored: the parameter %.*s only limits what prune=true deletes.",
                        (int)name.n, name.at);
}

static bool read_prune_filter(struct exchange *x, struct slice name, struct slice value) {
  if (slice_is(name, "filter") && slice_is(value, "body"))
    return parameter_reject_value(x, name, value, "a filter in JSON, since the body has the documents");
  return require_prune(x, name, value) && list_read_filter(x, name, value);
}

const struct parameter import_parameters[] = {
    {"existing", PARAMETER_CHOICE, .choices = "fail,replace,merge",
     .allowed = "fail (the default), replace or merge", .body_types = API_STREAMED_TYPES,
     .wrong_type = ONLY_FOR_IMPORTS " To replace one document, use PUT."},
    {"by", .body_types = API_STREAMED_TYPES,
     .wrong_type = ONLY_FOR_IMPORTS " To write one document by a key, use a transaction's upsert."},
    {"find", PARAMETER_CHOICE, .choices = "ids,documents", .allowed = "ids or documents", FOR_IMPORTS,
     .read = read_find},
    {"timestamps", PARAMETER_CHOICE, .choices = "keep", .allowed = "only keep", FOR_IMPORTS,
     .read = read_timestamps},
    {"summary", PARAMETER_BOOLEAN, FOR_IMPORTS},
    {"dry_run", PARAMETER_BOOLEAN, FOR_IMPORTS},
    {"file", PARAMETER_CHOICE, .choices = "json,csv", .allowed = "json or csv", FOR_IMPORTS},
    {"id_copy", .body_types = API_STREAMED_TYPE, .wrong_type = ONLY_FOR_IMPORTS},
    {"prune", PARAMETER_BOOLEAN, FOR_IMPORTS},
    {"max_delete", PARAMETER_NUMBER, 0, UINT64_MAX, .allowed = "a number from 0 on", FOR_IMPORTS,
     .read = require_prune},
    {"where", FOR_IMPORTS, .may_repeat = true, .read = read_prune_filter},
    {"filter", FOR_IMPORTS, .read = read_prune_filter},
    {0},
};

bool import_asks_for_summary(const struct exchange *x) {
  return parameter_equals(x, "summary", "true") || parameter_is_given(x, "file") ||
         parameter_equals(x, "prune", "true");
}

/* A variable that was not set must not widen a prune, as it must not widen a bulk delete. */
static bool validate_prune(struct exchange *x) {
  const struct query *query = &ensure_list_parameters(x)->selection.query;
  if (!list_parse_parameters(x)) return false;

  struct bytes message = {0};
  if (parameter_is_given(x, "filter") && !query_selects(query))
    bytes_append_string(&message, "the filter selects all documents. If that is meant, leave it out.");
  const bool is_valid = message.n == 0 && !query_overreaches(query, &message);
  if (!is_valid) reject_request(x, PROBLEM_INVALID_PARAMETER, "Nothing was stored: %s", bytes_text(&message));
  bytes_close(&message);
  return is_valid;
}

bool import_validate_request(struct exchange *x) {
  if (parameter_equals(x, "prune", "true") && !validate_prune(x)) return false;
  return !content_type_is_one_of(x->request, API_CSV_TYPES) || csv_import_validate_request(x);
}

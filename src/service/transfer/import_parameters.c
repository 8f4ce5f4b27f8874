/* The parameters of every import. Those that say how a file is read are in import_csv.c. */
#include "api/content.h"
#include "api/parameters.h"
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

  static const char *const for_writes[] = {"existing", "summary", "timestamps", "expires_in", "dry_run"};
  for (size_t i = 0; i < sizeof for_writes / sizeof *for_writes; i++)
    if (parameter_is_given(x, for_writes[i]))
      return reject_request(x, PROBLEM_INVALID_PARAMETER, "With find, nothing is stored, so leave %s out.",
                            for_writes[i]);
  return true;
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
    {0},
};

bool import_validate_request(struct exchange *x) {
  return !content_type_is_one_of(x->request, API_CSV_TYPE) || csv_import_validate_request(x);
}

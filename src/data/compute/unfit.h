/* A sum, an average and an expression take numbers, and pass over null and missing fields. Any other value is
 * *unfit*, and fails the read. This file has the error for all of them. */
#ifndef CORACLE_COMPUTE_UNFIT_H
#define CORACLE_COMPUTE_UNFIT_H

#include "json/column.h"
#include "json/paths.h"

enum unfit_kind {
  UNFIT_STRING,
  UNFIT_BOOLEAN,
  UNFIT_OBJECT,
  UNFIT_ARRAY,   /* as an operand; a total takes its elements */
  UNFIT_ELEMENT, /* one of those elements */
  UNFIT_PATH,    /* an operand's path leads through an array */
};

/* Takes a value that is neither a number nor null. */
enum unfit_kind unfit_kind_of(struct slice value);

/* Returns those of the rows whose value is a short number, null or missing. The others need their documents.
 */
uint64_t unfit_drop_rows(const struct json_column *, struct json_columns, uint64_t rows);

struct unfit_value {
  enum unfit_kind kind;
  struct slice id;
  struct slice collection; /* empty for the read's own */
  struct json_path field;
  const char *filter; /* names the filter that can leave the document out, such as "the filter"; or NULL */
};

/* Continues a sentence whose subject has met the value, and adds the remedy. */
void unfit_explain(const struct unfit_value *, struct bytes *out);

#endif

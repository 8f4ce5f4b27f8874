/* Advice on the column that has the ids. Two mistakes give rows the ids of other rows, and raise no error: a
 * file's old key is left out, or a field such as an article number is taken for a serial id. */
#include "base/random.h"
#include "csv/internal.h"
#include "schema/extensions.h"

/* A request compares each cell only with the column's first cells, which bounds its memory. */
enum { REQUEST_INTEGERS_MAX = 256 };

struct seen_integer {
  uint64_t hash;
};

/* ---- An old key ---- */

void csv_inspect_for_key(const struct csv *csv, struct csv_column *column, struct slice text) {
  const struct hash_layout layout = HASH_LAYOUT(struct seen_integer);
  uint64_t number;
  if (column->is_no_key) return;
  column->is_no_key = !csv_is_integer(text) || !slice_to_u64(text, &number);
  if (!column->is_no_key) {
    const uint64_t hash = random_next(&(struct random){number}); /* different numbers get different hashes */
    column->is_no_key = hash_table_find(&column->integers, hash, layout) != NULL;
    if (!csv->options.is_request || column->integers.n < REQUEST_INTEGERS_MAX)
      hash_table_add(&column->integers, hash, layout);
  }
  if (column->is_no_key) hash_table_close(&column->integers);
}

static bool has_ids(const struct csv *csv) {
  const char *option = csv->options.id;
  return (option != NULL && *option != '\0') || csv_find_field(&csv->columns, slice_of("id")) != NULL;
}

bool csv_offer_as_id(const struct csv *csv, struct csv_question *question, size_t i) {
  static const char effect[] = "these are the ids, to which other tables may refer";
  const struct csv_column *column = &csv->columns.all[i];
  const bool has_gaps = !csv->check->is_json && column->filled < csv->documents;
  if (column->is_no_key || has_gaps || has_ids(csv)) return false;
  /* Over HTTP, only CSV has the parameter id. */
  const bool renames = csv->check->is_json && csv->options.is_request;
  struct csv_answer *answer = csv_offer(question, renames ? "rename" : "id", renames ? CSV_ADDS : CSV_SETS,
                                        (struct slice){0}, effect);
  csv_append_column_name(csv, i, &answer->value);
  if (renames) bytes_append_string(&answer->value, "=id");
  return true;
}

/* ---- Serial tables ---- */

bool csv_is_field_of_serial_table(const struct schema *schema, struct slice name) {
  size_t budget = SIZE_MAX; /* the work for one name is bounded */
  if (schema == NULL || !schema_is_serial(schema)) return false;
  const struct slice field = schema_match_field(schema, name, &budget);
  return !slice_is(field, "id") && schema_summarize_field(schema, field, &budget).kinds != 0;
}

void csv_append_serial_id_warning(const struct csv_options *options, struct bytes *out) {
  bytes_printf(
      out,
      "its values are taken for the table's serial ids, although the table has a field of this name, "
      "so a row may change another row's document. To find documents by that field, use %s",
      options->is_request ? "by= in place of id=" : "--by in place of --id");
}

void csv_append_merge_warning(const struct csv *csv, struct bytes *out) {
  const struct csv_options *options = &csv->options;
  /* The command refuses such rows. */
  if (!options->is_request || !options->is_merge || csv->columns.n == 0 || has_ids(csv)) return;
  if (options->by != NULL || options->schema == NULL || !schema_is_serial(options->schema)) return;
  bytes_append_string(out, "the rows have no ids, so all are added, and none is merged. To find documents by "
                           "a unique field, pass by=FIELD\n");
}

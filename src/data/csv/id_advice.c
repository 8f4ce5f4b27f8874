/* Advice and questions on the column that has the ids. Two mistakes would give rows the ids of other rows: a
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

/* ---- A column named ID ---- */

bool csv_may_guess_id_column(const struct csv_options *options) {
  /* The console shows such a column as id, and then names it so. */
  if (options->id != NULL) return strcmp(options->id, "id") == 0;
  return options->by != NULL ? strcmp(options->by, "id") == 0 : !options->new_ids;
}

struct csv_column *csv_guess_id_column(const struct csv *csv) {
  const struct csv_options *options = &csv->options;
  if (!csv_may_guess_id_column(options)) return NULL;

  for (size_t i = 0; i < csv->columns.n; i++) {
    struct csv_column *column = &csv->columns.all[i];
    if (!slice_is_caseless(slice_of_bytes(&column->member), "\"id\"") || column->is_renamed) continue;
    /* A strict schema has already matched the column with id, unless it has a field of that very name. */
    return options->schema != NULL && schema_has_field_types(options->schema) ? NULL : column;
  }
  return NULL;
}

void csv_offer_id_choices(const struct csv *csv, struct csv_question *question, size_t i) {
  const struct slice name = slice_of_bytes(&csv->columns.all[i].name);
  csv_offer(question, "id", CSV_SETS, name, "this column has the ids");
  if (csv->options.is_request) {
    csv_offer(question, "id", CSV_SETS, slice_of(""),
              "it is an ordinary field; add all rows, with generated ids");
    return;
  }
  if (csv->options.changes_documents)
    csv_offer(question, "by", CSV_SETS, name,
              "it is a field with a unique index, by which rows find documents");
  if (!csv->options.is_merge)
    csv_offer(question, "new-ids", CSV_SETS, slice_of("true"),
              "it is an ordinary field; add all rows, with generated ids");
}

/* ---- Serial tables ---- */

bool csv_is_field_of_serial_table(const struct schema *schema, struct slice name) {
  size_t budget = SIZE_MAX; /* the work for one name is bounded */
  if (schema == NULL || !schema_is_serial(schema)) return false;
  const struct slice field = schema_match_field(schema, name, &budget);
  return !slice_is(field, "id") && schema_summarize_field(schema, field, &budget).kinds != 0;
}

void csv_check_serial_id(struct csv *csv, struct slice field) {
  const struct csv_options *options = &csv->options;
  /* An import that only adds documents cannot harm the stored ones. */
  if (!options->changes_documents || !csv_is_field_of_serial_table(options->schema, field)) return;

  const struct slice name = slice_of(options->id);
  struct csv_question *question = csv_ask(
      csv, 0,
      "%sid names %s, but the table has serial ids beside a field of that name, so a row may change another "
      "row's document%s",
      options->is_request ? "the parameter " : "--", csv_show(name).text,
      options->is_request ? ". To find documents by that field, name it in the parameter by" : "");
  if (!options->is_request)
    csv_offer(question, "by", CSV_SETS, name, "find each document by that field, which needs a unique index");
  bytes_append_string(&csv_offer(question, "rename", CSV_ADDS, name,
                                 "these values are the serial ids; leave that field alone")
                           ->value,
                      "=id");
  if (options->is_request && !csv->check->is_json)
    csv_offer(question, "id", CSV_SETS, slice_of(""),
              "it is an ordinary field; add all rows, with generated ids");
}

/* Both answers to that question are added to the options that raised it. */
const char *csv_id_option(const struct csv_options *options) {
  const char *id = options->id;
  if (id == NULL || *id == '\0') return id;
  if (options->by != NULL && strcmp(options->by, id) == 0 &&
      csv_is_field_of_serial_table(options->schema, slice_of(id)))
    return NULL;

  const size_t n = strlen(id);
  struct slice item;
  for (const char *list = options->rename; csv_next_item(&list, &item);)
    if (item.n > n && memcmp(item.at, id, n) == 0 && slice_is((struct slice){item.at + n, item.n - n}, "=id"))
      return NULL;
  return id;
}

void csv_append_merge_warning(const struct csv *csv, struct bytes *out) {
  const struct csv_options *options = &csv->options;
  /* The command refuses such rows. */
  if (!options->is_request || !options->is_merge || csv->columns.n == 0 || has_ids(csv)) return;
  if (options->by != NULL || options->schema == NULL || !schema_is_serial(options->schema)) return;
  bytes_append_string(out, "the rows have no ids, so all are added, and none is merged. To find documents by "
                           "a unique field, pass by=FIELD\n");
}

/* A table gets text as a database wrote it. Databases do not quote a cell for its spaces, and write "" only
 * for an empty string. Other collections get trimmed text, as they do without a schema. */
#include "csv/internal.h"
#include "schema/completion.h"

bool csv_is_for_table(const struct csv *csv) {
  return csv->options.schema != NULL && schema_is_table(csv->options.schema);
}

void csv_inspect_text(struct csv *csv) {
  struct csv_check *check = csv->check;
  if (!csv_is_for_table(csv)) return;
  for (size_t i = 0; i < csv->row.cells_n; i++) {
    const struct csv_cell *cell = &csv->row.cells[i];
    const bool is_padded = cell->padded.n > cell->text.n;
    if (!cell->is_quoted) check->has_unquoted_cells = true;
    if (check->stage == CSV_FINDING_NAMES) {
      if (is_padded) check->has_padded_names = true;
    } else if (i < csv->columns.n) {
      if (is_padded) csv->columns.all[i].has_padding = true;
      if (cell->is_quoted && cell->text.n == 0) csv->columns.all[i].has_empty_quotes = true;
    }
  }
}

static bool keeps_spaces(const struct csv *csv, const struct csv_column *column) {
  if (column->kind != CSV_TEXT || csv->check->has_padded_names) return false;
  if (column->is_declared || column->stays_text) return true;
  /* Any other column is only known to be text after the check. In an export, each cell has its own type. */
  return csv->check->stage == CSV_DONE && column->filled > 0 && !csv->options.exported;
}

void csv_restore_spaces(struct csv *csv) {
  for (size_t i = 0; i < csv->row.cells_n && i < csv->columns.n; i++) {
    const struct csv_column *column = &csv->columns.all[i];
    struct csv_cell *cell = &csv->row.cells[i];
    if (column->has_padding && !cell->is_quoted && keeps_spaces(csv, column)) cell->text = cell->padded;
  }
}

const char *csv_text_note(const struct csv *csv, const struct csv_column *column) {
  if (column->kind != CSV_TEXT || (column->field.kinds & KIND_TEXT) == 0) return NULL;
  if (column->has_padding && column->enum_type != NULL) return NULL;
  if (column->has_padding && keeps_spaces(csv, column)) return "spaces around the text are kept";
  if (column->has_padding) return "spaces around the text are dropped; to keep them, put the cell in quotes";

  const struct csv_options *options = &csv->options;
  if (!column->has_empty_quotes || column->is_id || options->exported) return NULL;
  if (options->is_merge) return "\"\" changes nothing in a merge";
  if (csv->check->has_unquoted_cells || csv_has_word_for_null(csv) || csv_needs_value(&column->field))
    return NULL;
  if (options->is_request)
    return "\"\" means no value, since all cells are quoted; for empty text, use null=NULL";
  return "\"\" means no value, since all cells are quoted; for empty text, use --null=NULL";
}

/* Describes a checked file for its user: how it is read, and what becomes of each column. */
#include "csv/csv.h"

#include <inttypes.h>

#include "base/shell_word.h"
#include "csv/dates.h"
#include "csv/internal.h"

/* Says what becomes of a word that may mean "no value". */
static void note_null_word(const struct csv *csv, const struct csv_column *column, struct bytes *out) {
  const struct slice word = column->null_word != NULL ? slice_of(column->null_word) : column->missing_word;
  if (word.n == 0 || column->kind != CSV_TEXT || column->filled == 0 || column->is_id) return;
  if (column->is_declared && csv->null_word != NULL && slice_is(word, csv->null_word)) {
    bytes_printf(out, "%s means no value, as in other columns", csv->null_word);
    return;
  }
  bytes_printf(out, "%.*s stays text; if it means no value, use %snull=", (int)word.n, word.at,
               csv->options.is_request ? "" : "--");
  if (csv->options.is_request)
    bytes_append_slice(out, word);
  else
    shell_word_append(out, word);
}

static void note_losses(const struct csv *csv, const struct csv_column *column, struct bytes *out) {
  const size_t begin = out->n;
  if (column->currency != NULL && !column->has_numbers)
    bytes_printf(out, "the sign %s is dropped", column->currency);
  if (column->times_cut > 0)
    bytes_printf(out, "digits beyond milliseconds are cut from %" PRIu64 " time%s", column->times_cut,
                 column->times_cut == 1 ? "" : "s");
  if (column->has_local_times && csv->timezone.changes_n > 0)
    bytes_printf(out, "%sa time that a change of the clocks skips or repeats needs its own offset",
                 out->n > begin ? "; " : "");
}

static void note_values(const struct csv *csv, const struct csv_column *column, struct bytes *out) {
  const size_t begin = out->n;
  if (column->is_id && column->is_declared) return;
  /* The first note is only for text, and the second never. */
  note_null_word(csv, column, out);
  note_losses(csv, column, out);
  if (column->has_other_times) {
    if (out->n > begin) bytes_append_string(out, "; ");
    bytes_printf(out,
                 "these times are compared as text, and sort wrongly among the clients' times; "
                 "to store them in UTC, name the column in the import's %stimes",
                 csv_dashes(csv));
  } else if (column->wants_integers && !column->has_integers && !csv->options.exported) {
    bytes_append_string(
        out, "the ids stay text, since not all are integers of up to 15 digits without leading zeros");
  } else if (column->has_integers && !column->wants_integers && column->stored_kinds == 0) {
    bytes_printf(out, "if other sheets refer to these ids by number, use %s",
                 csv->options.is_request ? "numbers=" : "--numbers=");
    /* Other columns are named by position, as #3. The # is escaped for a URL, or quoted for a shell. */
    const size_t position = (size_t)(column - csv->columns.all) + 1;
    if (slice_is(slice_of_bytes(&column->name), "id"))
      bytes_append_string(out, "id");
    else if (csv->options.is_request)
      bytes_printf(out, "%%23%zu", position);
    else
      bytes_printf(out, "'#%zu'", position);
  }
}

/* Returns a static note on how the column's quotes, checkboxes or Unix times are read, or NULL. */
static const char *note_on_spelling(const struct csv *csv, const struct csv_column *column) {
  if (column->is_quoted_text) return "the cells are quoted, unlike the file's numbers";
  if (csv_is_checkbox(csv, column)) return "an empty cell is false";
  if (column->has_checked && !column->has_false) return "an empty cell changes nothing in a merge";
  if (column->unix_time.line == 0) return NULL;
  const enum csv_unix_unit unit = csv_unix_unit_of(csv, column);
  if (unit == CSV_UNIX_AUTO) return NULL;
  return unit == CSV_UNIX_SECONDS ? "numbers are seconds since 1970" : "numbers are milliseconds since 1970";
}

void csv_append_note(const struct csv *csv, const struct csv_column *column, struct bytes *out) {
  const size_t begin = out->n;
  struct bytes warning = {0};
  note_values(csv, column, out);
  csv_append_warning(csv, column, &warning);
  const char *const notes[] = {csv_text_note(csv, column), note_on_spelling(csv, column),
                               warning.n > 0 ? bytes_text(&warning) : NULL};
  for (size_t i = 0; i < sizeof notes / sizeof *notes; i++)
    if (notes[i] != NULL) bytes_printf(out, "%s%s", out->n > begin ? "; " : "", notes[i]);
  bytes_close(&warning);
}

void csv_describe(const struct csv *csv, struct bytes *out) {
  static const char *const kinds[] = {
      [CSV_TEXT] = "text",   [CSV_NUMBERS] = "numbers", [CSV_BOOLEANS] = "true or false",
      [CSV_DATES] = "dates", [CSV_TIMES] = "times",     [CSV_JSON] = "JSON"};
  bytes_printf(out, "%" PRIu64 " document%s, from %.*s", csv->documents, csv->documents == 1 ? "" : "s",
               (int)csv->encoding.n, (const char *)csv->encoding.data);
  if (csv->columns.n > 1 && strcmp(csv_separator_name(csv), "other") != 0)
    bytes_printf(out, " with %ss", csv_separator_name(csv));
  if (csv->reader.reads_escapes)
    bytes_append_string(out, ", in which a backslash escapes the next character");
  if (csv->reader.ignores_quotes) bytes_append_string(out, "; quotes are part of the text");
  if (csv->has_title)
    bytes_printf(out, "\nLine %" PRIu64 " has the column names. The text above it is skipped.",
                 csv->columns.line);
  if (csv->repeated_headers_n == 1)
    bytes_append_string(out, "\nOne line repeats the header, and is skipped.");
  if (csv->repeated_headers_n > 1)
    bytes_printf(out, "\n%" PRIu64 " lines repeat the header, and are skipped.", csv->repeated_headers_n);

  for (size_t i = 0; i < csv->columns.n; i++) {
    const struct csv_column *column = &csv->columns.all[i];
    if (csv->options.exported && !column->is_declared) continue; /* each cell has its own type */
    if (column->filled == 0 && csv_text_note(csv, column) == NULL) continue;
    bytes_printf(out, "\n  %s %s", csv_show(slice_of_bytes(&column->name)).text, kinds[column->kind]);
    if (column->has_integer_keys || (column->kind == CSV_TEXT && csv_has_cell_kinds(column)))
      bytes_append_string(out, ", or each cell's type if stored documents have it");
    if (column->is_nested) bytes_append_string(out, ", nested");
    if (column->is_matched || column->is_renamed || column->is_guessed_id)
      bytes_printf(
          out, ", as the field %s",
          csv_show((struct slice){(const char *)column->member.data + 1, column->member.n - 2}).text);
    if (column->has_signs)
      bytes_printf(out, " (use %s to import them as numbers)",
                   csv->options.is_request ? "numbers=" : "--numbers");
    struct bytes note = {0};
    csv_append_note(csv, column, &note);
    if (note.n > 0) bytes_printf(out, " (%s)", bytes_text(&note));
    bytes_close(&note);
  }
}

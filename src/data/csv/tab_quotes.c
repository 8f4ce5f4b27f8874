/* PostgreSQL's COPY and `mysql --batch` separate cells by tabs, and have no quoting: "Ahoy" is a text with
 * quotes. Programs that do quote either quote all text, or only the cells that need it. So needless quotes
 * among bare text are probably text themselves. They certainly are if the file also has the escapes of those
 * programs. */
#include "csv/internal.h"

#include <ctype.h>

static bool has_any(struct slice text, const char *characters) {
  for (; *characters != '\0'; characters++)
    if (memchr(text.at, *characters, text.n) != NULL) return true;
  return false;
}

/* Even a program that quotes all text leaves numbers, booleans and its word for "no value" bare. */
static bool is_bare_text(const struct csv *csv, const struct csv_cell *cell) {
  static const char *const words[] = {"NULL", "\\N", "NA", "true", "false"};
  if (cell->text.n == 0 || isdigit((uint8_t)*cell->text.at) || *cell->text.at == '-') return false;
  for (size_t i = 0; i < sizeof words / sizeof *words; i++)
    if (slice_is_caseless(cell->text, words[i])) return false;
  return !csv_is_null(csv, cell);
}

void csv_inspect_quotes(struct csv *csv) {
  struct csv_check *check = csv->check;
  if (csv->reader.separator != '\t' || csv->options.quotes != CSV_QUOTES_AUTO) return;
  for (size_t i = 0; i < csv->row.cells_n && !check->needs_quotes; i++) {
    const struct csv_cell *cell = &csv->row.cells[i];
    if (cell->is_quoted && (check->stage == CSV_FINDING_NAMES || has_any(cell->text, "\t\r\n\"")))
      check->needs_quotes = true;
    if (i >= csv->columns.n) continue;
    struct csv_column *column = &csv->columns.all[i];
    if (!cell->is_quoted) {
      column->has_bare_text = column->has_bare_text || is_bare_text(csv, cell);
    } else if (cell->text.n > 0 && !slice_is(cell->text, "NULL")) {
      /* Quotes also protect the spaces around a text. */
      if (*cell->text.at != ' ' && cell->text.at[cell->text.n - 1] != ' ') column->has_needless_quotes = true;
    }
  }
}

void csv_ask_about_doubtful_quotes(struct csv *csv) {
  if (csv->check->needs_quotes || csv->check->asks_quotes) return;
  for (size_t i = 0; i < csv->columns.n; i++) {
    const struct csv_column *column = &csv->columns.all[i];
    if (column->filled == 0 || !column->has_needless_quotes) continue;
    if (!column->has_bare_text && !csv->reader.reads_escapes) continue;
    struct csv_question *question = csv_ask(
        csv, 0, "the column %s has quotes around cells that need none, so they may be part of the text",
        csv_show(slice_of_bytes(&column->name)).text);
    csv_offer(question, "quotes", CSV_SETS, slice_of("none"),
              "keep the quotes, as PostgreSQL's COPY means them");
    csv_offer(question, "quotes", CSV_SETS, slice_of("double"), "drop the quotes around cells");
    return;
  }
}

bool csv_quotes_are_text(const struct csv *csv) {
  if (!csv->reader.reads_escapes || csv->check->needs_quotes) return false;
  for (size_t i = 0; i < csv->columns.n; i++)
    if (csv->columns.all[i].has_needless_quotes && csv->columns.all[i].has_bare_text) return true;
  return false;
}

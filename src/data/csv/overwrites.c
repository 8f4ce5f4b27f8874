#include "csv/overwrites.h"

#include "base/memory.h"
#include "csv/dates.h"
#include "csv/internal.h"
#include "schema/times.h"

enum { SPARE_SLOTS = 16 };

struct risky_row {
  uint64_t hash;
  uint64_t bits; /* of its overwrites */
  uint64_t line;
};

/* True for 2026-03-14, and for any time that begins with 2026-03-14T. */
static bool is_iso_date(struct slice text) {
  if (text.n > DATE_BYTES && text.at[DATE_BYTES] == 'T') text.n = DATE_BYTES;
  return time_is_date(text);
}

static bool is_other_date(struct slice text) {
  /* Every date has a digit early on, which spares most words the parser. */
  const size_t searched_n = smaller_of(text.n, strlen("September. 1"));
  size_t i = 0;
  while (i < searched_n && (text.at[i] < '0' || text.at[i] > '9')) i++;
  return i < searched_n && csv_date_parse(text, &(struct csv_date){0}) && !is_iso_date(text);
}

/* A column that an option or the schema converts, or that the option `text` lists, is as the user wants it.
 */
static bool has_risk(const struct csv *csv, const struct csv_column *column, const struct csv_cell *cell,
                     enum csv_risk risk) {
  if (risk == RISK_DATE) return column->kind == CSV_TEXT && !column->stays_text && is_other_date(cell->text);
  if (!csv->options.is_merge || csv->options.nulls != CSV_NULLS_ASK) return false;
  return csv_is_null(csv, cell) || (!column->stays_text && csv_null_word(csv, cell) != NULL);
}

void overwrites_inspect_cell(const struct csv *csv, struct csv_column *column, const struct csv_cell *cell) {
  if (!csv->options.changes_documents || column->is_id || column->member.n == 0) return;
  for (enum csv_risk risk = 0; risk < RISKS_N; risk++)
    if ((column->risks & 1U << risk) == 0 && has_risk(csv, column, cell, risk)) column->risks |= 1U << risk;
}

/* ---- The comparison ---- */

void overwrites_open(struct overwrites *overwrites, const struct csv *csv) {
  overwrites->columns_n = csv->columns.n;
  overwrites->columns = memory_zalloc(csv->columns.n * sizeof *overwrites->columns);

  /* Beyond 64, the risks share their bits. That can only raise a needless question. */
  unsigned risks_n = 0;
  for (size_t i = 0; i < csv->columns.n; i++)
    for (enum csv_risk risk = 0; risk < RISKS_N; risk++)
      if ((csv->columns.all[i].risks & 1U << risk) != 0)
        overwrites->columns[i][risk].bit = UINT64_C(1) << risks_n++ % 64;

  /* With room for all rows, no step has to move a large table. */
  const uint64_t slots_n = smaller_of(csv->documents + csv->documents / 2 + SPARE_SLOTS, UINT32_MAX);
  if (risks_n > 0) hash_table_resize(&overwrites->rows, slots_n, HASH_LAYOUT(struct risky_row));
}

void overwrites_add_row(struct overwrites *overwrites, const struct csv *csv, uint64_t key_hash) {
  if (overwrites->rows.capacity == 0) return;
  uint64_t bits = 0;
  for (size_t i = 0; i < overwrites->columns_n && i < csv->row.cells_n; i++) {
    for (enum csv_risk risk = 0; risk < RISKS_N; risk++) {
      const uint64_t bit = overwrites->columns[i][risk].bit;
      if (bit != 0 && has_risk(csv, &csv->columns.all[i], &csv->row.cells[i], risk)) bits |= bit;
    }
  }
  if (bits == 0) return;

  struct risky_row *row = hash_table_find_or_add(&overwrites->rows, key_hash, HASH_LAYOUT(struct risky_row));
  row->bits |= bits;
  row->line = csv->row.line;
}

void overwrites_add_stored(struct overwrites *overwrites, const struct csv *csv, uint64_t key_hash, size_t i,
                           struct slice value) {
  const struct risky_row *row = hash_table_find(&overwrites->rows, key_hash, HASH_LAYOUT(struct risky_row));
  if (row == NULL || json_type(value) == JSON_NULL) return;
  const bool is_string = json_type(value) == JSON_STRING;
  const struct slice text = is_string ? (struct slice){value.at + 1, value.n - 2} : value;

  /* Without an option, NULL may be a text, which would change nothing where it is stored already. */
  const bool is_same_word = csv->options.null == NULL && csv->null_word == NULL && slice_is(text, "NULL");
  const bool is_at_risk[RISKS_N] = {[RISK_NULL] = !is_same_word, [RISK_DATE] = is_iso_date(text)};
  for (enum csv_risk risk = 0; risk < RISKS_N; risk++) {
    struct overwrite *overwrite = &overwrites->columns[i][risk];
    if (!is_at_risk[risk] || (row->bits & overwrite->bit) == 0 || overwrite->line > 0) continue;
    overwrite->line = row->line;
    bytes_append(&overwrite->stored, text.at, smaller_of(text.n, CSV_SHOWN_BYTES + 1));
    overwrites->is_any_found = true;
  }
}

size_t overwrites_bytes(const struct overwrites *overwrites) {
  return overwrites->columns_n * sizeof *overwrites->columns +
         (size_t)overwrites->rows.capacity * sizeof(struct risky_row);
}

void overwrites_close(struct overwrites *overwrites) {
  for (size_t i = 0; i < overwrites->columns_n; i++)
    for (enum csv_risk risk = 0; risk < RISKS_N; risk++) bytes_close(&overwrites->columns[i][risk].stored);
  free(overwrites->columns);
  hash_table_close(&overwrites->rows);
}

/* ---- Questions ---- */

static struct csv_question *ask(struct csv *csv, size_t i, const struct overwrite *overwrite,
                                const char *cell) {
  const struct slice name = slice_of_bytes(&csv->columns.all[i].name);
  struct csv_question *question =
      csv_ask(csv, overwrite->line, "has %s in the column %s, where its stored document has %s", cell,
              csv_show(name).text, csv_show(slice_of_bytes(&overwrite->stored)).text);
  bytes_append_slice(&question->column, name);
  return question;
}

static void ask_about_null(struct csv *csv, size_t i, const struct overwrite *overwrite) {
  const struct csv_column *column = &csv->columns.all[i];
  const char *word = csv->options.null != NULL ? csv->options.null : column->null_word;
  struct csv_question *question =
      ask(csv, i, overwrite, csv_show(slice_of(word != NULL ? word : "\\N")).text);
  csv_offer(question, "nulls", CSV_SETS, slice_of("store"), "such cells clear the stored values");
  csv_offer(question, "nulls", CSV_SETS, slice_of("ignore"), "such cells keep the stored values");
  if (column->null_word != NULL && column->kind == CSV_TEXT)
    csv_offer_column(csv, question, "text", i, "store the word as text");
}

static void ask_about_date(struct csv *csv, size_t i, const struct overwrite *overwrite) {
  struct csv_question *question = ask(csv, i, overwrite, "a date of another form");
  bytes_append_string(&question->sentence, ". Filters and sorts need the stored form. To keep it, format the "
                                           "column that way in the spreadsheet, and save the file again");
  if (overwrite->stored.n > DATE_BYTES)
    csv_offer_column(csv, question, "times", i, "convert the cells to times in UTC");
  csv_offer_column(csv, question, "skip", i, "leave this column out");
  csv_offer_column(csv, question, "text", i, "overwrite the dates with the text of the cells");
}

void overwrites_ask(const struct overwrites *overwrites, struct csv *csv) {
  bool has_asked_about_null = false; /* one answer holds for all columns */
  for (size_t i = 0; i < overwrites->columns_n && i < csv->columns.n; i++) {
    const struct overwrite *column = overwrites->columns[i];
    if (column[RISK_DATE].line > 0) ask_about_date(csv, i, &column[RISK_DATE]);
    if (column[RISK_NULL].line == 0 || has_asked_about_null) continue;
    ask_about_null(csv, i, &column[RISK_NULL]);
    has_asked_about_null = true;
  }
}

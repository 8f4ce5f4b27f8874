/* Without a schema, the type of a column is a guess from its cells, and a short file easily guesses another
 * type than the stored documents have: 80331 may be a postcode. So the stored values decide, unless an option
 * does.
 *
 * The documents that the rows will change count first, and otherwise any others. If they have several types,
 * each cell gets its own, provided that this rule gives each stored value its type. */
#include "csv/internal.h"
#include "csv/stored_fields.h"

#include <inttypes.h>

/* ---- The kinds of a column ---- */

static const struct stored_values *values_of(const struct csv *csv, size_t i) {
  const struct stored_field *field = csv_stored_field(csv, i);
  const struct stored_place *place = csv->columns.all[i].is_nested ? &field->nested : &field->flat;
  return place->matched.kinds != 0 ? &place->matched : &place->all;
}

/* True if column i follows stored values that are all dates or times. */
static bool has_stored_dates(const struct csv *csv, size_t i) {
  const struct stored_values *values = values_of(csv, i);
  return values->kinds == KIND_TEXT && !values->has_other_text;
}

static bool is_guessed(const struct csv *csv, const struct csv_column *column) {
  /* An export states its types by its quotes, until a spreadsheet saves it again. */
  if (csv->options.exported && csv->check->has_quoted_names) return false;
  return !column->is_declared && !column->may_be_json && !column->has_times && !csv_has_type_option(column);
}

void csv_follow_stored(struct csv *csv, size_t i) {
  const struct stored_field *field = csv_stored_field(csv, i);
  struct csv_column *column = &csv->columns.all[i];
  if (field == NULL) return;
  column->has_stored_keys = field->is_key && csv->options.comparison->stored_n > 0;
  if (!is_guessed(csv, column)) return;

  const struct stored_values *values = values_of(csv, i);
  if (field->is_key) {
    if (values->texts_n + values->numbers_n == 0) return;
    column->has_integer_keys = values->numbers_n > values->texts_n;
    column->stored_kinds = column->has_integer_keys ? KIND_NUMBER : KIND_TEXT;
    return;
  }

  column->stored_kinds = values->kinds;
  /* A schema that lists text beside other types has said that a value may become text. */
  if (values->kinds != 0 && column->field.is_listed && (column->field.kinds & KIND_TEXT) != 0)
    column->stored_kinds |= KIND_TEXT;
  if (csv_has_cell_kinds(column) && (column->stored_kinds & KIND_TEXT) == 0)
    column->kind = column->stored_kinds == KIND_BOOLEAN ? CSV_BOOLEANS : CSV_JSON;
}

bool csv_follow_stored_late(struct csv *csv, size_t i) {
  static const unsigned kinds[] = {
      [CSV_TEXT] = KIND_TEXT, [CSV_NUMBERS] = KIND_NUMBER, [CSV_BOOLEANS] = KIND_BOOLEAN};
  struct csv_column *column = &csv->columns.all[i];
  const enum csv_kind guess = column->kind;
  csv_follow_stored(csv, i);
  if (column->stored_kinds == 0 || column->filled == 0) return true;

  assert(guess <= CSV_BOOLEANS); /* only a schema or the option `times` makes other kinds */
  const bool may_have_day_counts = has_stored_dates(csv, i) && column->could_be_values;
  column->has_signs = column->could_be_values = false;
  /* Ids are never guessed, and each gets its type by itself. */
  return column->is_id || (column->stored_kinds == kinds[guess] && !may_have_day_counts);
}

/* ---- Cells ---- */

bool csv_append_as_kind(const struct csv *csv, const struct csv_column *column, unsigned kinds,
                        enum csv_decimal decimal, struct slice text, struct bytes *out) {
  if (text.n == 0) return false;
  if (*text.at == '[' || *text.at == '{')
    return (kinds & (*text.at == '[' ? KIND_ARRAY : KIND_OBJECT)) != 0 && csv_append_json(csv, text, out);
  if ((kinds & KIND_NUMBER) != 0 && csv_column_number(column, text, decimal, out)) return true;

  /* Beside other kinds, 1 and "yes" are no booleans. */
  bool is_true;
  const bool is_boolean = kinds == KIND_BOOLEAN ? csv_declared_boolean(text, &is_true)
                                                : (kinds & KIND_BOOLEAN) != 0 && csv_boolean(text, &is_true);
  if (is_boolean) bytes_append_string(out, is_true ? "true" : "false");
  return is_boolean;
}

/* True if the cell can have one of these kinds, other than text, with either decimal separator. */
static bool can_have_kind(struct csv *csv, size_t i, unsigned kinds) {
  const struct csv_column *column = &csv->columns.all[i];
  struct bytes ignored = {0};
  csv->cell.n = 0;
  csv_append_key_text(csv, column, &csv->row.cells[i], &csv->cell);
  const struct slice text = slice_of_bytes(&csv->cell);

  /* Nothing is asked about the numbers of an export, so they have a point unless the option says otherwise.
   */
  const enum csv_decimal chosen = csv->options.decimal;
  const bool may_have_comma =
      chosen == CSV_DECIMAL_COMMA || (chosen == CSV_DECIMAL_AUTO && !csv->options.exported);
  const bool can_have =
      (chosen != CSV_DECIMAL_COMMA &&
       csv_append_as_kind(csv, column, kinds, CSV_DECIMAL_POINT, text, &ignored)) ||
      (may_have_comma &&
       csv_append_as_kind(csv, column, kinds & KIND_NUMBER, CSV_DECIMAL_COMMA, text, &ignored)) ||
      csv_append_as_kind(csv, column, kinds & ~(unsigned)KIND_NUMBER, CSV_DECIMAL_POINT, text, &ignored);
  bytes_close(&ignored);
  return can_have;
}

void csv_check_stored_cell(struct csv *csv, size_t i) {
  struct csv_column *column = &csv->columns.all[i];
  const unsigned kinds = column->stored_kinds;
  if (column->misfit.line > 0 || column->has_stored_keys) return;

  bool fits;
  if (kinds == KIND_TEXT)
    fits = !has_stored_dates(csv, i) || !can_have_kind(csv, i, KIND_NUMBER);
  else if ((kinds & KIND_TEXT) != 0)
    /* Beside both 7 and "7", a cell does not say which it is. */
    fits = !values_of(csv, i)->has_value_as_text || !can_have_kind(csv, i, kinds);
  else
    /* columns.c has better questions about numbers, but does not look at an export. */
    fits = (kinds == KIND_NUMBER && !csv->options.exported) || can_have_kind(csv, i, kinds);
  if (!fits) column->misfit = (struct csv_example){csv->row.line, csv->row.cells[i].text, i};
}

/* ---- Questions ---- */

static void ask_about_misfit(struct csv *csv, size_t i) {
  const struct csv_column *column = &csv->columns.all[i];
  struct csv_question *question = csv_ask_about(csv, i, column->misfit);
  struct bytes *sentence = &question->sentence;
  if (has_stored_dates(csv, i)) {
    bytes_append_string(sentence, ", where stored documents have dates. If it is a spreadsheet's count of "
                                  "days, format the column as dates there, and save the file again");
  } else {
    bytes_append_string(sentence, ", where stored documents have ");
    kinds_append(column->stored_kinds, sentence);
  }
  if (csv_has_cell_kinds(column) && (column->stored_kinds & KIND_TEXT) != 0)
    bytes_append_string(sentence,
                        ", so the cell may be either. To give each value its own type, import JSON");

  if (column->null_word != NULL && slice_is(column->misfit.text, column->null_word))
    csv_offer(question, "null", CSV_SETS, column->misfit.text, "treat such cells as empty, in all columns");
  csv_offer_column(csv, question, "text", i, "import this column as text");
}

static void ask_about_spelling(struct csv *csv, size_t i, struct slice stored) {
  const struct csv_column *column = &csv->columns.all[i];
  struct csv_question *question =
      csv_ask(csv, csv->columns.line, "has the column %s, but stored documents have the field %s",
              csv_show(slice_of_bytes(&column->name)).text, csv_show(stored).text);
  bytes_append_slice(&question->column, slice_of_bytes(&column->name));

  const struct slice fields[] = {stored, slice_of_bytes(&column->name)};
  static const char *const effects[] = {"change the stored field", "add another field beside it"};
  for (size_t j = 0; j < sizeof fields / sizeof *fields; j++) {
    /* An item of the option cannot have these signs in its field. */
    if (memchr(fields[j].at, ',', fields[j].n) != NULL || memchr(fields[j].at, '=', fields[j].n) != NULL)
      continue;
    struct bytes *value =
        &csv_offer(question, "rename", CSV_ADDS, (struct slice){0}, "%s", effects[j])->value;
    csv_append_column_name(csv, i, value);
    bytes_append_string(value, "=");
    bytes_append_slice(value, fields[j]);
  }
  csv_offer_column(csv, question, "skip", i, "leave this column out");
}

static void ask_about_guessed_id(struct csv *csv, size_t i) {
  const struct csv_comparison *comparison = csv->options.comparison;
  const struct csv_shown name = csv_show(slice_of_bytes(&csv->columns.all[i].name));
  struct csv_question *question;
  if (comparison->has_id_field) {
    question = csv_ask(csv, csv->columns.line,
                       "has the column %s, which may have the ids, but stored documents have a field of that "
                       "name beside their ids",
                       name.text);
  } else if (comparison->repeated_line > 0) {
    question = csv_ask_about(
        csv, i, (struct csv_example){comparison->repeated_line, slice_of_bytes(&comparison->repeated_id), i});
    bytes_append_string(&question->sentence, ", as an earlier line does, so the column may not have the ids");
  } else {
    return;
  }
  csv_offer_id_choices(csv, question, i);
}

void csv_ask_about_stored(struct csv *csv) {
  if (csv->options.comparison != NULL) overwrites_ask(&csv->options.comparison->overwrites, csv);
  for (size_t i = 0; i < csv->columns.n; i++) {
    const struct csv_column *column = &csv->columns.all[i];
    const struct stored_field *field = csv_stored_field(csv, i);
    if (field == NULL) return;
    if (column->is_guessed_id) ask_about_guessed_id(csv, i);
    if (column->misfit.line > 0) ask_about_misfit(csv, i);
    if (field->other_spelling.n > 0 && field->flat.all.kinds == 0 && field->nested.all.kinds == 0)
      ask_about_spelling(csv, i, slice_of_bytes(&field->other_spelling));
  }
}

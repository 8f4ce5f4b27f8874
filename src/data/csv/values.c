/* Turns the cells of a row into the values of a document. */
#include "csv/binary_cells.h"
#include "csv/dates.h"
#include "csv/internal.h"
#include "csv/stored_fields.h"

/* ---- Cells with a value ---- */

bool csv_append_json(const struct csv *csv, struct slice text, struct bytes *out) {
  struct json_error error;
  if (!json_check(text, csv->options.seed, &error)) return false;
  bytes_append_slice(out, text);
  json_replace_line_breaks(out->data + out->n - text.n, text.n);
  return true;
}

static bool append_boolean(struct slice text, struct bytes *out) {
  bool is_true;
  if (!csv_declared_boolean(text, &is_true)) return false;
  bytes_append_string(out, is_true ? "true" : "false");
  return true;
}

bool csv_may_be_duration(struct slice text) {
  const size_t sign_n = text.n > 0 && *text.at == '-' ? 1 : 0;
  return text.n > sign_n && text.at[sign_n] == 'P';
}

/* Takes an element of PostgreSQL's array off the text, and decodes it. The comma stays. */
static bool take_element(struct slice *rest, struct bytes *element) {
  bool is_in_quotes = false;
  size_t i = 0;
  element->n = 0;
  for (; i < rest->n && (is_in_quotes || rest->at[i] != ','); i++) {
    if (rest->at[i] == '"') {
      /* Quotes enclose a whole element, which tells an array from a JSON object. */
      const bool is_at_end = i + 1 == rest->n || rest->at[i + 1] == ',';
      if (is_in_quotes ? !is_at_end : i > 0) return false;
      is_in_quotes = !is_in_quotes;
      continue;
    }
    if (!is_in_quotes && strchr("{} ", rest->at[i]) != NULL) return false;
    if (rest->at[i] == '\\' && i + 1 < rest->n) i++;
    bytes_append(element, &rest->at[i], 1);
  }
  *rest = (struct slice){rest->at + i, rest->n - i};
  return i > 0 && !is_in_quotes;
}

static bool append_element(const struct csv *csv, const struct field_summary *field, struct slice text,
                           struct bytes *out) {
  const unsigned kinds = field->element_kinds & ~(unsigned)KIND_NULL;
  if (field->holds_durations && !csv_may_be_duration(text)) return false;
  if (field->holds_bytes && !binary_cell_is_readable(text)) return false;
  if (field->holds_bytes && binary_cell_convert(text, out)) return true;
  if (kinds == KIND_BOOLEAN) return append_boolean(text, out);
  if (kinds == KIND_NUMBER || kinds == KIND_OBJECT) return csv_append_json(csv, text, out);
  if (kinds != KIND_TEXT && kinds != KIND_DATE && kinds != KIND_TIME) return false;
  json_quote(text, out);
  return true;
}

/* Converts an array of one dimension, such as {a,"b c",NULL}. After a failure, a part may be appended. */
static bool append_postgresql_array(const struct csv *csv, const struct field_summary *field,
                                    struct slice text, struct bytes *out) {
  if (text.n < 2 || text.at[text.n - 1] != '}') return false;
  struct slice rest = {text.at + 1, text.n - 2};
  struct bytes element = {0};
  bool is_valid = true, has_more = rest.n > 0;
  bytes_append_string(out, "[");
  while (is_valid && has_more) {
    const bool is_quoted = *rest.at == '"'; /* the closing brace follows an empty rest */
    is_valid = take_element(&rest, &element);
    if (!is_quoted && slice_is(slice_of_bytes(&element), "NULL"))
      bytes_append_string(out, "null");
    else if (is_valid)
      is_valid = append_element(csv, field, (struct slice){bytes_text(&element), element.n}, out);
    has_more = rest.n > 0;
    if (has_more) {
      bytes_append_string(out, ",");
      rest = (struct slice){rest.at + 1, rest.n - 1};
    }
  }
  bytes_append_string(out, "]");
  bytes_close(&element);
  return is_valid;
}

/* Drops the spaces around a text, if the enum has it only without them. */
static bool append_trimmed_enum(const struct schema *schema, const struct field_type *type, struct slice text,
                                struct bytes *out) {
  struct slice trimmed = csv_without_last_spaces(text);
  for (size_t n; (n = csv_space(trimmed)) > 0;) trimmed = (struct slice){trimmed.at + n, trimmed.n - n};
  if (trimmed.n == text.n || field_type_allows(schema, type, JSON_STRING, text) ||
      !field_type_allows(schema, type, JSON_STRING, trimmed))
    return false;
  json_quote(trimmed, out);
  return true;
}

struct slice csv_without_zero_fraction(struct slice number) {
  size_t n = number.n;
  while (n > 0 && number.at[n - 1] == '0') n--;
  return n > 0 && n < number.n && number.at[n - 1] == '.' ? (struct slice){number.at, n - 1} : number;
}

/* pandas writes 2.0 in a column of integers that has a gap. */
static bool append_number(const struct csv *csv, const struct csv_column *column, struct slice text,
                          struct bytes *out) {
  if (column->is_id) {
    /* An id keeps any other spelling, or it would name another document: 1.000 may be a thousand. */
    if (csv_without_zero_fraction(text).n + strlen(".0") == text.n) text.n -= strlen(".0");
    return text.n > 0 && strchr("-0123456789", *text.at) != NULL && csv_append_json(csv, text, out);
  }
  const size_t begin = out->n;
  if (!csv_column_number(column, text, csv->columns.decimal, out)) return false;
  const struct slice number = {(const char *)out->data + begin, out->n - begin};
  if (column->field.is_integer) out->n = begin + csv_without_zero_fraction(number).n;
  return true;
}

bool csv_append_converted(const struct csv *csv, const struct csv_column *column, struct slice text,
                          struct bytes *out) {
  if (column->field.holds_bytes && !column->stays_text && binary_cell_convert(text, out)) return true;
  if (csv_has_cell_kinds(column))
    return csv_append_as_kind(csv, column, column->stored_kinds, csv->columns.decimal, text, out);
  switch (column->kind) {
  case CSV_TEXT:
    if (column->has_integer_keys) return csv_is_long_integer(text) && csv_append_json(csv, text, out);
    return column->enum_type != NULL &&
           append_trimmed_enum(csv->options.schema, column->enum_type, text, out);
  case CSV_NUMBERS:
    return append_number(csv, column, text, out);
  case CSV_BOOLEANS:
    return append_boolean(text, out);
  case CSV_DATES:
  case CSV_TIMES:
    return csv_date_append(csv, column, text, out) ||
           csv_unix_append(csv_unix_unit_of(csv, column), column->kind, text, out);
  case CSV_JSON:
    if (*text.at == '{' && (column->field.kinds & KIND_OBJECT) == 0)
      return append_postgresql_array(csv, &column->field, text, out);
    /* A cell with JSON's null removes the field in a merge, as it does in NDJSON. */
    return csv_append_json(csv, text, out);
  }
  return false;
}

/* Appends a cell of a sheet that Coracle exported. In an export, a string is quoted, and has a leading
 * apostrophe if a spreadsheet would misread it. An array or object is quoted JSON. */
static void append_exported(struct csv *csv, const struct csv_column *column, const struct csv_cell *cell,
                            struct bytes *out) {
  bool is_true;
  csv->cell.n = 0;
  csv_cell_append(cell, &csv->cell);
  const bool has_mark = cell->text.n > 0 && *cell->text.at == '\'';
  const struct slice text = has_mark ? (struct slice){(const char *)csv->cell.data + 1, csv->cell.n - 1}
                                     : slice_of_bytes(&csv->cell);
  const char first = text.n > 0 ? *text.at : ' ';
  /* An integer that is too long for a spreadsheet has the apostrophe too. If a spreadsheet saved the sheet
   * again, most quotes are gone, and such an integer cannot be told from a string. Nor can any number in a
   * column with codes, which are digits that stand for text, such as the postcode 01067. */
  const bool is_number = !cell->is_quoted && (first == '-' || (first >= '0' && first <= '9')) &&
                         (csv->check->has_quoted_names || !(has_mark || column->has_codes));
  /* The option `text`, the schema and the stored values override the export's types. */
  if (column->stays_text || column->stored_kinds == KIND_TEXT ||
      (column->is_declared && column->kind == CSV_TEXT)) {
    json_quote(text, out);
    return;
  }
  if ((column->stored_kinds & KIND_TEXT) == 0 &&
      csv_append_as_kind(csv, column, column->stored_kinds,
                         csv->options.decimal == CSV_DECIMAL_COMMA ? CSV_DECIMAL_COMMA : CSV_DECIMAL_POINT,
                         text, out))
    return;
  const bool is_container = !has_mark && (first == '[' || first == '{');
  if ((is_number || is_container) && csv_append_json(csv, text, out)) return;
  if (!cell->is_quoted && !has_mark && csv_boolean(text, &is_true)) {
    bytes_append_string(out, is_true ? "true" : "false");
    return;
  }
  if (is_number && !has_mark && csv->options.decimal == CSV_DECIMAL_COMMA) {
    const bool is_appended = csv_number(text, CSV_DECIMAL_COMMA, false, out);
    if (is_appended) return;
  }
  json_quote(text, out);
}

void csv_append_value(struct csv *csv, struct csv_column *column, const struct csv_cell *cell,
                      struct bytes *out) {
  /* A key keeps the type that it has in its document. */
  if (column->key_kind != 0) {
    csv->cell.n = 0;
    csv_append_key_text(csv, column, cell, &csv->cell);
    if (column->key_kind == KIND_TEXT || !csv_append_json(csv, slice_of_bytes(&csv->cell), out))
      json_quote(slice_of_bytes(&csv->cell), out);
    return;
  }

  /* A spreadsheet that saves an export again may change the spelling of these kinds. */
  const bool is_converted =
      column->kind == CSV_BOOLEANS || column->kind == CSV_DATES || column->kind == CSV_TIMES;
  if (csv->options.exported && !is_converted) {
    append_exported(csv, column, cell, out);
    return;
  }
  const size_t out_n = out->n;
  csv->cell.n = 0;
  csv_cell_append(cell, &csv->cell);
  if (csv_append_converted(csv, column, slice_of_bytes(&csv->cell), out)) return;
  if (column->has_times) column->has_unread_times = true;
  out->n = out_n;
  json_quote(slice_of_bytes(&csv->cell), out);
}

/* ---- Cells without a value ---- */

/* True if the cell says "no value" in a word, as an option or the file's other columns define it. */
static bool says_null(const struct csv *csv, const struct csv_column *column, const struct csv_cell *cell) {
  if (csv_is_null(csv, cell)) return true;
  return csv->null_word != NULL && column->is_declared && !column->is_id && !cell->is_quoted &&
         slice_is(cell->text, csv->null_word);
}

static bool has_value(const struct csv *csv, const struct csv_column *column, const struct csv_cell *cell) {
  if (says_null(csv, column, cell)) return false;
  if (!csv->options.exported || column->stays_text) return !csv_is_left_out(csv, column, cell->text);
  /* In an export, "" is an empty string, and a cell with nothing in it has no value. */
  return cell->text.n > 0 || (cell->is_quoted && column->kind == CSV_TEXT);
}

bool csv_has_word_for_null(const struct csv *csv) {
  return csv->options.null != NULL || csv->null_word != NULL || csv->reader.reads_escapes;
}

bool csv_needs_value(const struct field_summary *field) {
  return field->is_required && !field->is_nullable && !field->has_default;
}

bool csv_is_checkbox(const struct csv *csv, const struct csv_column *column) {
  return column->has_checked && !column->has_false && !csv->options.is_merge;
}

static bool holds_text(const struct csv *csv, const struct csv_column *column) {
  const unsigned kinds = column->field.kinds & ~(unsigned)KIND_NULL;
  if (kinds == KIND_TEXT) return true;
  return csv_is_for_table(csv) && (kinds & KIND_TEXT) != 0 && column->kind == CSV_TEXT;
}

/* True if the file tells an empty string from no value, and the cell is the former. */
static bool is_empty_string(const struct csv *csv, const struct csv_column *column,
                            const struct csv_cell *cell, bool is_all_quoted) {
  if (cell->text.at == NULL || cell->text.n > 0 || !holds_text(csv, column)) return false;
  if (column->enum_type != NULL &&
      !field_type_allows(csv->options.schema, column->enum_type, JSON_STRING, cell->text))
    return false;
  if (csv_has_word_for_null(csv)) return true;
  /* A program that quotes every cell writes "" for both. Then it is a string only if nothing else fits. */
  if (is_all_quoted) return csv_needs_value(&column->field);
  return cell->is_quoted;
}

/* Returns the JSON for a cell without a value, or NULL if its field is left out. */
static const char *value_of_empty_cell(const struct csv *csv, const struct csv_column *column,
                                       const struct csv_cell *cell, bool is_all_quoted) {
  const struct field_summary *field = &column->field;
  if (column->is_id) return NULL;
  if (csv->options.is_merge)
    return csv->options.nulls == CSV_NULLS_STORE && says_null(csv, column, cell) ? "null" : NULL;
  if (csv->options.schema == NULL) return NULL;
  if (cell->text.n == 0 && csv_is_checkbox(csv, column)) return "false";
  /* Outside tables, a row that is valid without the field is stored as it is without a schema. */
  if (!field->is_required && !csv_is_for_table(csv)) return NULL;
  if (is_empty_string(csv, column, cell, is_all_quoted)) return "\"\"";
  /* Databases export null as an empty cell, which a default must not replace. */
  if (field->is_nullable && (field->is_required || field->has_default)) return "null";
  return NULL;
}

/* ---- The row ---- */

/* Repeats the id, which `out` has from `id_begin` on, in the field that its column would have without it. */
static void append_kept_id(struct csv *csv, size_t id_begin, struct bytes *out) {
  const unsigned kinds = csv->columns.kept_id_kinds;
  struct slice id = {(const char *)out->data + id_begin, out->n - id_begin};
  const bool is_string = json_type(id) == JSON_STRING;
  if (!is_string && json_type(id) != JSON_NUMBER) return;
  if (is_string) id = (struct slice){id.at + 1, id.n - 2};
  const bool is_integer = id.n > 0 && json_check(id, csv->options.seed, &(struct json_error){0}) &&
                          json_type(json_trim(id)) == JSON_NUMBER && json_is_integer(json_trim(id));
  csv->cell.n = 0;
  bytes_printf(&csv->cell, ",%s:", bytes_text(&csv->columns.kept_id));
  if (is_integer && (kinds & KIND_STRING) == 0)
    bytes_append_slice(&csv->cell, id);
  else if (is_string)
    bytes_printf(&csv->cell, "\"%.*s\"", (int)id.n, id.at);
  else
    json_quote(id, &csv->cell); /* a number may end with a tab, which a string must escape */
  bytes_append_slice(out, slice_of_bytes(&csv->cell));
}

/* Appends the field of column i, if it gets one, behind a comma unless it is the first of its object. Returns
 * true if its cell has a value, or clears one in a merge. */
static bool append_field(struct csv *csv, size_t i, bool is_all_quoted, struct bytes *out) {
  static const struct csv_cell missing_cell = {0};
  struct csv_column *column = &csv->columns.all[i];
  const struct csv_cell *cell = i < csv->row.cells_n ? &csv->row.cells[i] : &missing_cell;
  if (column->is_left_out || column->member.n == 0) return false;
  const char *empty_value = NULL;
  if (!has_value(csv, column, cell)) {
    empty_value = value_of_empty_cell(csv, column, cell, is_all_quoted);
    if (empty_value == NULL) return false;
  }

  if (out->data[out->n - 1] != '{') bytes_append_string(out, ",");
  if (column->is_nested)
    name_quote(column->path.steps[column->path.n - 1].name, out);
  else
    bytes_append_slice(out, slice_of_bytes(&column->member));
  bytes_append_string(out, ":");
  const size_t value_begin = out->n;
  if (empty_value != NULL)
    bytes_append_string(out, empty_value);
  else
    csv_append_value(csv, column, cell, out);
  if (column->is_id && csv->columns.kept_id.n > 0) append_kept_id(csv, value_begin, out);
  return empty_value == NULL || cell->is_quoted || csv->options.is_merge;
}

/* Likewise for the fields within a branch of the tree. An object without any value is left out. */
static bool append_children(struct csv *csv, const struct csv_branch *parent, bool is_all_quoted,
                            struct bytes *out) {
  const struct csv_branch *tree = csv->columns.tree.at;
  bool has_any_value = false;
  for (uint32_t child = parent->first_child; child != 0; child = tree[child].next_sibling) {
    const struct csv_branch *branch = &tree[child];
    if (branch->first_child == 0) {
      if (append_field(csv, branch->column, is_all_quoted, out)) has_any_value = true;
      continue;
    }

    const size_t begin = out->n;
    if (out->data[out->n - 1] != '{') bytes_append_string(out, ",");
    name_quote(branch->name, out);
    bytes_append_string(out, ":{");
    if (append_children(csv, branch, is_all_quoted, out)) {
      bytes_append_string(out, "}");
      has_any_value = true;
    } else {
      out->n = begin;
    }
  }
  return has_any_value;
}

void csv_append_document(struct csv *csv, struct bytes *out) {
  const struct csv_row *row = &csv->row;
  bool is_all_quoted = !csv->check->has_unquoted_cells;
  for (size_t i = 0; i < row->cells_n && is_all_quoted; i++) is_all_quoted = row->cells[i].is_quoted;
  if (csv->options.comparison != NULL) near_keys_judge_row(&csv->options.comparison->keys, csv);

  bytes_append_string(out, "{");
  if (csv->columns.tree.n > 0)
    append_children(csv, &csv->columns.tree.at[0], is_all_quoted, out);
  else
    for (size_t i = 0; i < csv->columns.n; i++) append_field(csv, i, is_all_quoted, out);
  bytes_append_string(out, "}");
}

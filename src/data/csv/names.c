/* Names the columns, and decides which field each becomes. */
#include "csv/id_copy.h"
#include "csv/internal.h"

#include <inttypes.h>

struct csv_column *csv_find_name(const struct csv_columns *columns, struct slice name) {
  for (size_t i = 0; i < columns->n && name.n > 0; i++)
    if (slice_equal(slice_of_bytes(&columns->all[i].name), name)) return &columns->all[i];
  return NULL;
}

static struct csv_column *find_member(const struct csv_columns *columns, struct slice member) {
  for (size_t i = 0; i < columns->n && member.n > 0; i++)
    if (slice_equal(slice_of_bytes(&columns->all[i].member), member)) return &columns->all[i];
  return NULL;
}

struct csv_column *csv_find_field(const struct csv_columns *columns, struct slice field) {
  struct bytes member = {0};
  name_quote(field, &member);
  struct csv_column *column = find_member(columns, slice_of_bytes(&member));
  bytes_close(&member);
  return column;
}

bool csv_may_have_field(const struct csv_columns *columns, struct slice quoted) {
  /* The copy of an id has no column of its own, and a nested column has its whole path as its name. */
  if (columns->kept_id.n > 0 || find_member(columns, quoted) != NULL) return true;
  for (size_t i = 1; i < columns->tree.n; i++)
    if (slice_equal(columns->tree.at[i].name, (struct slice){quoted.at + 1, quoted.n - 2})) return true;
  return columns->tree.n > 0 && memchr(quoted.at, '\\', quoted.n) != NULL;
}

void csv_set_field(struct csv_column *column, struct slice field) {
  column->member.n = 0;
  name_quote(field, &column->member);
}

struct csv_column *csv_find_column(const struct csv_columns *columns, struct slice name) {
  struct csv_column *column = csv_find_name(columns, name);
  uint64_t n;
  if (column != NULL) return column;
  if (name.n < 2 || *name.at != '#') return csv_find_field(columns, name);
  const bool is_there = slice_to_u64((struct slice){name.at + 1, name.n - 1}, &n) && n > 0 && n <= columns->n;
  return is_there ? &columns->all[n - 1] : NULL;
}

static void refuse_name(struct csv *csv, const char *option, struct slice name) {
  const struct csv_columns *columns = &csv->columns;
  struct bytes *sentence =
      &csv_ask(csv, 0, "%s%s names the unknown column %s; line %" PRIu64 " has these columns: ",
               csv->options.is_request ? "the parameter " : "--", option, csv_show(name).text, columns->line)
           ->sentence;
  for (size_t i = 0; i < columns->n; i++)
    bytes_printf(sentence, "%s%s", i > 0 ? ", " : "", csv_show(slice_of_bytes(&columns->all[i].name)).text);
}

static void mark_text(struct csv_column *column) {
  column->stays_text = true;
}

static void mark_numbers(struct csv_column *column) {
  column->has_numbers = !column->stays_text && !column->is_id;
  column->wants_integers = !column->stays_text && column->is_id;
}

static void mark_times(struct csv_column *column) {
  if (column->stays_text || column->has_numbers) return;
  column->has_times = column->is_declared = true;
  column->kind = CSV_TIMES;
}

static void mark_skipped(struct csv_column *column) {
  column->is_skipped = true;
  column->member.n = 0;
}

/* Marks the columns that the option lists. The whole list may be one name with commas. */
static void mark_listed(struct csv *csv, const char *option, void (*mark)(struct csv_column *)) {
  const char *list = csv_list_option(&csv->options, option);
  struct slice name;
  struct csv_column *whole = list == NULL ? NULL : csv_find_name(&csv->columns, slice_of(list));
  while (csv_next_item(&list, &name)) {
    struct csv_column *column = whole != NULL ? whole : csv_find_column(&csv->columns, name);
    if (column == NULL) {
      refuse_name(csv, option, name);
      return;
    }
    mark(column);
  }
}

/* Names column i. A duplicate name gets a number as a suffix. */
static void name_column(struct csv *csv, size_t i, struct bytes *name) {
  struct csv_columns *columns = &csv->columns;
  if (name->n == 0) bytes_printf(name, "column %zu", i + 1);
  const size_t name_n = name->n;
  struct csv_column *first = csv_find_name(columns, slice_of_bytes(name));
  while (first != NULL && csv_find_name(columns, slice_of_bytes(name)) != NULL) {
    name->n = name_n;
    first->copies++;
    bytes_printf(name, " %" PRIu64, first->copies + 1);
  }
  bytes_append_slice(&columns->all[i].name, slice_of_bytes(name));
  name_quote(slice_of_bytes(name), &columns->all[i].member);
}

/* Gives the column with the ids the field name "id". Another column named id then becomes "id 2". Returns
 * false after a question if that name is taken. */
static bool choose_id_column(struct csv *csv) {
  struct csv_columns *columns = &csv->columns;
  const char *option = csv->options.id;
  struct csv_column *named_id = csv_find_field(columns, slice_of("id"));
  struct csv_column *id = option == NULL ? named_id : csv_find_column(columns, slice_of(option));
  if (id == NULL) id = csv_guess_id_column(csv);
  if (id != NULL && id != named_id && option == NULL) id->is_guessed_id = true;
  const bool has_none = option != NULL && *option == '\0';
  if (id == NULL && option != NULL && !has_none) refuse_name(csv, "id", slice_of(option));
  if (id != NULL && id->is_skipped) {
    csv_ask(csv, 0, "the column %s has the ids, so it cannot be skipped",
            csv_show(slice_of_bytes(&id->name)).text);
    return false;
  }
  if ((id != NULL || has_none) && named_id != NULL && id != named_id) {
    const struct csv_column *other = csv_find_field(columns, slice_of("id 2"));
    if (other != NULL && other != id) {
      csv_ask(csv, columns->line,
              "has “id” and “id 2” as well as the column chosen for the ids, so “id” cannot be kept as “id "
              "2”. Rename one of these two columns");
      return false;
    }
    csv_set_field(named_id, slice_of("id 2"));
  }
  if (id == NULL) return true;
  if (id->member.n > 0) {
    csv->cell.n = 0;
    json_decode(slice_of_bytes(&id->member), &csv->cell);
    columns->kept_id_kinds =
        id_copy_find_field(csv->options.schema, slice_of_bytes(&csv->cell), &columns->kept_id);
    if (option != NULL && id != named_id) csv_check_serial_id(csv, slice_of_bytes(&csv->cell));
  }
  id->is_id = true;
  csv_set_field(id, slice_of("id"));
  /* Another column may already fill the required field. */
  if (find_member(columns, slice_of_bytes(&columns->kept_id)) != NULL) columns->kept_id.n = 0;
  return true;
}

bool csv_split_renaming(struct csv *csv, struct slice item, struct slice *column, struct slice *field) {
  const char *sign = memrchr(item.at, '=', item.n);
  if (sign != NULL) {
    *column = (struct slice){item.at, (size_t)(sign - item.at)};
    *field = (struct slice){sign + 1, item.n - column->n - 1};
    /* The check finds a name that is not UTF-8. */
    csv->cell.n = 0;
    name_quote(*field, &csv->cell);
    if (field->n > 0 && json_check(slice_of_bytes(&csv->cell), csv->options.seed, &(struct json_error){0}))
      return true;
  }
  csv_ask(csv, 0, "each item of %srename must be COLUMN=FIELD, but one is %s", csv_dashes(csv),
          csv_show(item).text);
  return false;
}

static void rename_columns(struct csv *csv) {
  struct csv_columns *columns = &csv->columns;
  struct slice item, name, field;
  for (const char *list = csv->options.rename; csv_next_item(&list, &item);) {
    if (!csv_split_renaming(csv, item, &name, &field)) return;
    struct csv_column *column = csv_find_column(columns, name);
    if (column == NULL) {
      refuse_name(csv, "rename", name);
      return;
    }
    if (column->is_skipped) continue;
    csv->cell.n = 0;
    if (column->name.n == 0) name_column(csv, (size_t)(column - columns->all), &csv->cell);
    column->is_renamed = true;
    csv_set_renamed_field(column, field);
  }
}

/* This comes after all renamings, so that two columns can swap their names. */
static void refuse_shared_fields(struct csv *csv) {
  for (size_t i = 0; i < csv->columns.n; i++) {
    struct csv_column *column = &csv->columns.all[i];
    const struct csv_column *first = find_member(&csv->columns, slice_of_bytes(&column->member));
    if (first == NULL || first == column) continue;
    csv_ask(csv, 0,
            "the columns %s and %s would become the same field. Name one of them in %sskip, or rename it",
            csv_show(slice_of_bytes(&first->name)).text, csv_show(slice_of_bytes(&column->name)).text,
            csv_dashes(csv));
    mark_skipped(column);
  }
}

void csv_name_columns(struct csv *csv) {
  struct csv_columns *columns = &csv->columns;
  const struct csv_row *names = &csv->row;
  struct bytes *name = &csv->cell;
  for (size_t i = 0; i < columns->n; i++) {
    const struct slice text = names->cells[i].text;
    const bool is_number =
        csv_number(text, CSV_DECIMAL_COMMA, false, name) || csv_number(text, CSV_DECIMAL_POINT, false, name);
    columns->all[i].heading = text;
    name->n = 0;
    csv_cell_append(&names->cells[i], name);
    columns->all[i].is_one_field = csv->options.exported && name->n > 0 && name->data[0] == '\'';
    if (columns->all[i].is_one_field) bytes_consume(name, 1);
    if (is_number && csv_should_ask_header(csv))
      csv_offer_header(csv_ask(csv, names->line, "should have the column names, but has the number %s",
                               csv_show(text).text),
                       "use this line as the header");
    if (csv_find_name(columns, slice_of_bytes(name)) != NULL && csv_should_ask_header(csv))
      csv_offer_header(
          csv_ask(csv, names->line, "should have the column names, but has %s twice", csv_show(text).text),
          "use this line as the header, and number the duplicate names");
    /* A user who sets `header` has confirmed the line, so unnamed columns get default names. */
    if (name->n > 0 || csv->options.header > 0) name_column(csv, i, name);
    columns->all[i].is_left_out = slice_is(slice_of_bytes(&columns->all[i].name), CSV_REFUSED);
  }

  /* pandas and R write the labels of their rows into a first column without a name. */
  if (columns->all[0].name.n == 0) {
    name->n = 0;
    bytes_append_string(name, "column1");
    name_column(csv, 0, name);
  }
  mark_listed(csv, "skip", mark_skipped);
  if (csv->options.rename == NULL) return;
  rename_columns(csv);
  refuse_shared_fields(csv);
}

void csv_name_unnamed_column(struct csv *csv, size_t i) {
  if (csv_should_ask_header(csv)) {
    struct csv_question *question =
        csv_ask(csv, csv->columns.line, "has no name for column %zu, which has %s in line %" PRIu64, i + 1,
                csv_show(csv->row.cells[i].text).text, csv->row.line);
    csv_offer_header(question, "use this line as the header, and name unnamed columns by their position");
  }
  csv->cell.n = 0;
  if (csv->columns.all[i].member.n == 0) name_column(csv, i, &csv->cell);
}

void csv_match_name(struct csv *csv, struct csv_column *column, size_t *budget) {
  const struct slice name = slice_of_bytes(&column->name);
  if (column->member.n == 0 || column->is_left_out || column->is_renamed) return;
  const struct slice field = schema_match_field(csv->options.schema, name, budget);
  if (slice_equal(field, name)) return;
  budget_spend(budget, csv->columns.n);
  const bool has_other_ids = slice_is(field, "id") && !csv_may_guess_id_column(&csv->options);
  if (has_other_ids || csv_find_field(&csv->columns, field) != NULL) return;
  column->is_matched = true;
  csv_set_field(column, field);
}

bool csv_mark_columns(struct csv *csv) {
  if (!choose_id_column(csv)) return false;
  mark_listed(csv, "text", mark_text);
  mark_listed(csv, "numbers", mark_numbers);
  mark_listed(csv, "times", mark_times);
  return true;
}

/* Tells the report how the columns differ from the documents. The writers show each row to this file, so the
 * report names a change of values only if some value has really had it. */
#include "cmd/export/export_plan.h"

#include "schema/extensions.h"

/* ---- Values ---- */

static bool is_negative_zero(struct slice number) {
  return number.at[0] == '-' && json_number_parts(number).digits.n == 0;
}

static bool has_exponent(struct slice number) {
  return memchr(number.at, 'e', number.n) != NULL || memchr(number.at, 'E', number.n) != NULL;
}

/* A double has no spelling. SQLite shows 19.9 for 19.90, and 5.0 for 5. It shows at most 15 digits, and an
 * exponent below 0.0001 and from 10^15 on. */
static bool is_spelled_as_double(struct slice number) {
  enum { SHOWN_DIGITS_MAX = 15 };
  if (json_is_integer(number) || has_exponent(number)) return false;
  if (number.at[0] == '-') number = (struct slice){number.at + 1, number.n - 1};

  const bool is_whole = number.at[number.n - 1] == '0' && number.at[number.n - 2] == '.';
  if (is_whole) return number.n - strlen(".0") <= SHOWN_DIGITS_MAX;
  if (number.at[number.n - 1] == '0') return false;
  if (number.at[0] != '0') return number.n - strlen(".") <= SHOWN_DIGITS_MAX;

  size_t first_digit = strlen("0.");
  while (number.at[first_digit] == '0') first_digit++;
  return first_digit <= strlen("0.000") && number.n - first_digit <= SHOWN_DIGITS_MAX;
}

/* For a column of numbers. If it holds ids, a document may have them as strings. */
static enum value_change change_of_number(struct export_plan *plan, const struct export_field *column,
                                          struct slice json) {
  const bool is_string = json_type(json) == JSON_STRING;
  const struct slice text = export_value_text(column, json, &plan->scratch);
  bool is_same = slice_equal(text, json) && !is_negative_zero(text) && !has_exponent(text);

  if (plan->target == TARGET_SQLITE && column->type == COLUMN_DOUBLE) {
    /* A column of the type REAL stores whole numbers as integers, and so drops the sign of -0.0. */
    is_same = is_same && is_spelled_as_double(text);
  } else if (plan->target == TARGET_SQLITE && !export_read_integer(text, &(int64_t){0})) {
    struct bytes buffer = {0};
    const bool is_rounded = !export_fits_double(text, &buffer);
    bytes_close(&buffer);
    if (is_rounded) return is_string ? CHANGE_NONE : CHANGE_NUMBER_TO_TEXT;
    is_same = is_spelled_as_double(text);
  }

  if (is_string) return CHANGE_STRING_TO_NUMBER;
  return is_same ? CHANGE_NONE : CHANGE_SPELLING;
}

static enum value_change change_of_value(struct export_plan *plan, const struct export_field *column,
                                         struct slice json) {
  const bool is_sqlite = plan->target == TARGET_SQLITE, is_string = json_type(json) == JSON_STRING;
  switch (column->type) {
  case COLUMN_TEXT:
    return is_string ? CHANGE_NONE : CHANGE_NUMBER_TO_TEXT;
  case COLUMN_BOOLEAN:
    return is_sqlite ? CHANGE_BOOLEAN : CHANGE_NONE;
  case COLUMN_MIXED:
    return is_string ? CHANGE_NONE : change_of_number(plan, column, json);
  case COLUMN_INTEGER:
    if (is_string) return CHANGE_STRING_TO_NUMBER;
    return json_is_integer(json) && !slice_is(json, "-0") ? CHANGE_NONE : CHANGE_SPELLING;
  case COLUMN_DOUBLE:
  case COLUMN_DECIMAL:
    return change_of_number(plan, column, json);
  case COLUMN_TIME:
    return is_sqlite ? CHANGE_NONE : CHANGE_TIME;
  case COLUMN_DATE:
    return is_sqlite ? CHANGE_NONE : CHANGE_DATE;
  case COLUMN_BLOB:
    return CHANGE_BYTES;
  case COLUMN_JSON:
    return is_sqlite ? CHANGE_JSON_TEXT : CHANGE_JSONB;
  case COLUMN_UNPARSED_JSON:
    break;
  }
  return CHANGE_JSON_TEXT;
}

/* Returns true for a string that begins like "2026-03-01T09:00". Most such times have no schema. */
static bool looks_like_time(struct slice json) {
  if (json_type(json) != JSON_STRING || json.n < strlen("\"2026-03-01T09:00\"")) return false;
  return json.at[1 + DATE_BYTES] == 'T' && time_is_date((struct slice){json.at + 1, DATE_BYTES});
}

void export_see_changes(const struct export_rows *rows) {
  struct export_plan *plan = rows->plan;
  for (size_t i = 0; i < rows->table->columns.n; i++) {
    struct export_field *column = rows->table->columns.at[i];
    const struct slice json = rows->values[i];
    if (json.at == NULL) continue;

    column->changes |= change_of_value(plan, column, json);
    if (!plan->has_times) plan->has_times = looks_like_time(json);
  }
}

/* ---- Columns whose type users would not expect ---- */

/* Each function returns the rest of a sentence about the column, or NULL. */

static const char *describe_ids(const struct export_table *table, const struct export_field *column) {
  if (column->changes & CHANGE_STRING_TO_NUMBER) return "has integers, like the ids that it refers to";
  if (column->type != COLUMN_TEXT) return NULL;

  if (column->changes & CHANGE_NUMBER_TO_TEXT)
    return column == table->id ? "is text, since it has both strings and integers"
                               : "has text, like the ids that it refers to";
  if (column->string_type == COLUMN_BLOB) return "stays base64 text instead of bytes, since it holds ids";
  return column->string_type != COLUMN_TEXT ? "stays text despite its format, since it holds ids" : NULL;
}

static const char *describe_values(const struct export_field *column) {
  const unsigned kinds = column->values.kinds;
  const bool has_several_kinds = kinds != KIND_BOOLEAN && (kinds & (kinds - 1)) != 0;
  const bool has_scalars = (kinds & (KIND_TEXT | KIND_NUMBER | KIND_BOOLEAN)) != 0;
  switch (column->type) {
  case COLUMN_UNPARSED_JSON:
    return "is json, since jsonb and numeric cannot hold U+0000 or so large a number";
  case COLUMN_JSON:
    if (has_several_kinds) return "is JSON, since it has several types";
    return has_scalars ? "is JSON, since its schema allows another type" : NULL;
  case COLUMN_MIXED:
    return has_several_kinds ? "has no type, since it has both strings and numbers"
                             : "has no type, since its schema allows another type";
  default:
    break;
  }

  if (column->type == COLUMN_TEXT && column->values.has_other_string)
    return "is text, since some of its values lack the declared format, or spell it another way";

  /* A JSON column of an imported database has such a schema. */
  if (!column->is_listed || export_declared_kinds(column) != 0) return NULL;
  return kinds == KIND_TEXT ? "is not JSON, and its strings have no quotes, since it has no other values"
                            : "is not JSON, since all its values have one type";
}

static void note_type(struct export_plan *plan, const struct export_table *table,
                      const struct export_field *column) {
  const char *type = column->holds_ids ? describe_ids(table, column) : describe_values(column);
  if (type != NULL) export_note(&plan->converted, table, "%.*s %s", NAME_OF(column->sql_name), type);
  if (column->type != COLUMN_DECIMAL || plan->target != TARGET_SQLITE) return;

  const bool has_text = (column->changes & CHANGE_NUMBER_TO_TEXT) != 0;
  export_note(&plan->converted, table, "%.*s has no type, %s", NAME_OF(column->sql_name),
              has_text ? "and holds as text the numbers that SQLite would round"
                       : "so that long numbers can stay exact");
}

/* ---- Changes that come with a type ---- */

static const struct {
  enum value_change change;
  const char *text;
} FORMS[] = {
    {CHANGE_BOOLEAN, "true and false are 1 and 0"},
    {CHANGE_BYTES, "base64 is decoded to bytes"},
    {CHANGE_TIME, "times are timestamptz, shown in the session's zone"},
    {CHANGE_DATE, "dates have the type date"},
    {CHANGE_JSON_TEXT, "values are JSON text"},
    {CHANGE_JSONB, "values are jsonb, which reorders fields and respells numbers"},
    {CHANGE_SPELLING, "some numbers keep their value, but not their spelling"},
    {CHANGE_NULL, "null and a missing field are both NULL"},
};

/* Most tables have some of these, so one line names all columns with the same change. */
static void note_forms(struct export_plan *plan, const struct export_table *table) {
  struct bytes names = {0};
  for (size_t i = 0; i < sizeof FORMS / sizeof *FORMS; i++) {
    names.n = 0;
    for (size_t j = 0; j < table->columns.n; j++) {
      const struct export_field *column = table->columns.at[j];
      if (column->changes & FORMS[i].change)
        bytes_printf(&names, "%s%.*s", names.n > 0 ? ", " : "", NAME_OF(column->sql_name));
    }
    if (names.n > 0) export_note(&plan->other_forms, table, "%s: %s", FORMS[i].text, bytes_text(&names));
  }
  bytes_close(&names);
}

/* ---- The report ---- */

/* Coracle gives a ULID to a new document without an id, unless its ids are serial or cannot be text. */
static void note_generated_ids(struct export_plan *plan, const struct export_table *table) {
  const bool was_serial = table->schema != NULL && schema_is_serial(table->schema);
  if (was_serial || !(table->id->declared.kinds & KIND_TEXT)) return;

  const bool is_rowid = plan->target == TARGET_SQLITE && table->id->type == COLUMN_INTEGER;
  export_note(&plan->left_behind, table, "generated ids: %s",
              is_rowid ? "a new row gets a number instead" : "an INSERT must give the id");
}

static void note_table(struct export_plan *plan, const struct export_table *table) {
  for (size_t i = 0; i < table->columns.n; i++) {
    struct export_field *column = table->columns.at[i];
    if (column->values.nulls_n > 0 && column->values.documents_n < table->rows_n)
      column->changes |= CHANGE_NULL;
    if (column->type == COLUMN_TIME) plan->has_times = true;

    if (column != &table->other_fields)
      note_type(plan, table, column);
    else
      export_note(&plan->converted, table, "the fields without a column are in the JSON column %.*s",
                  NAME_OF(column->sql_name));
  }
  note_forms(plan, table);
  note_generated_ids(plan, table);
}

void export_note_conversions(struct export_plan *plan) {
  bool has_caseless_index = false;
  for (size_t i = 0; i < plan->tables.n; i++) {
    const struct export_table *table = plan->tables.at[i];
    note_table(plan, table);
    for (size_t j = 0; j < table->indexes.n; j++) has_caseless_index |= table->indexes.at[j].is_caseless;
  }

  if (plan->has_times && plan->target == TARGET_SQLITE)
    export_note(&plan->advice, NULL,
                "times have a T where SQLite's datetime() has a space, so as text they compare wrongly with "
                "it. Write: julianday(COLUMN) < julianday('now', '-1 hour')");
  if (has_caseless_index)
    export_note(&plan->advice, NULL, "to ignore case, and use a caseless index, write: %s",
                plan->target == TARGET_SQLITE ? "COLUMN = 'text' COLLATE NOCASE"
                                              : "lower(COLUMN COLLATE \"C\") = lower('text' COLLATE \"C\")");
}

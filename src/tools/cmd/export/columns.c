/* Chooses a table's columns. The schema proposes each type, and the values widen it. */
#include "cmd/export/export_plan.h"

enum {
  COMMON_FIELD_ONE_IN = 10, /* a field that no declaration names needs so large a share of the documents */
  SQLITE_COLUMNS_MAX = 2000,
  /* A row of PostgreSQL must fit into a page, beside the headers. That is reached before its 1,600 columns.
   */
  POSTGRESQL_ROW_BYTES_MAX = 7900,
  POSTGRESQL_VALUE_BYTES_MAX = 24, /* a longer value can move out of the row */
  POSTGRESQL_ALIGNMENT = 8,
};

/* ---- Types ---- */

unsigned export_declared_kinds(const struct export_field *field) {
  const unsigned all = KIND_BOOLEAN | KIND_NUMBER | KIND_TEXT | KIND_ARRAY | KIND_OBJECT;
  unsigned kinds = field->declared.kinds & all;
  if (field->declared.kinds & KIND_STRING) kinds |= KIND_TEXT;
  if (kinds & KIND_BOOLEAN) kinds |= KIND_BOOLEAN;
  return kinds == all ? 0 : kinds;
}

static enum column_type type_of_ids(const struct export_field *id) {
  const unsigned kinds = id->values.kinds != 0 ? id->values.kinds : export_declared_kinds(id);
  if (kinds != KIND_NUMBER) return COLUMN_TEXT;
  return id->values.has_non_integer ? COLUMN_DECIMAL : COLUMN_INTEGER;
}

static enum column_type type_of_values(const struct export_plan *plan, const struct export_field *field) {
  const struct seen_values *seen = &field->values;
  const unsigned declared = export_declared_kinds(field), kinds = declared | seen->kinds;
  if (kinds == 0 && !field->is_listed) return COLUMN_TEXT;
  if (kinds == KIND_TEXT) return seen->has_other_string ? COLUMN_TEXT : field->string_type;
  if (kinds == KIND_BOOLEAN) return COLUMN_BOOLEAN;
  if (seen->has_non_jsonb) return COLUMN_UNPARSED_JSON;
  /* A number that SQLite would round must be text, and could then not be told from a string. */
  if (kinds == (KIND_NUMBER | KIND_TEXT) && plan->target == TARGET_SQLITE && !seen->has_rounded)
    return COLUMN_MIXED;
  if (kinds != KIND_NUMBER) return COLUMN_JSON;
  /* A query's division must not depend on today's values, so there they make integers only to stay exact. */
  const bool follows_values = plan->is_for_query ? seen->has_non_double : declared == 0;
  if (!seen->has_non_integer && (follows_values || field->declared.is_integer)) return COLUMN_INTEGER;
  return seen->has_non_double ? COLUMN_DECIMAL : COLUMN_DOUBLE;
}

static void choose_type(struct export_plan *plan, struct export_table *table, struct export_field *field) {
  const struct slice default_json = slice_of_bytes(&field->default_json);
  if (default_json.n > 0 && export_has_nul(default_json)) {
    export_note(&plan->left_behind, table, "the default of %.*s, which has U+0000", NAME_OF(field->name));
    field->default_json.n = 0;
  } else if (default_json.n > 0) {
    export_see_value(plan, field, default_json);
  }
  field->holds_ids = field == table->id;
  field->type = field->holds_ids ? type_of_ids(field) : type_of_values(plan, field);
  if (field->type != COLUMN_TIME) field->defaults_to_now = false;
}

/* ---- The room in a row ---- */

/* SQLite limits the number of columns, and PostgreSQL their bytes. */
static size_t room_of_row(const struct export_plan *plan) {
  return plan->target == TARGET_SQLITE ? SQLITE_COLUMNS_MAX : POSTGRESQL_ROW_BYTES_MAX;
}

static size_t room_of_column(const struct export_plan *plan, const struct export_field *field) {
  if (plan->target == TARGET_SQLITE) return 1;
  if (field->is_key) return POSTGRESQL_VALUE_BYTES_MAX; /* a reference may still change the type */
  switch (field->type) {
  case COLUMN_BOOLEAN:
  case COLUMN_INTEGER:
  case COLUMN_TIME:
  case COLUMN_DATE:
    return POSTGRESQL_ALIGNMENT;
  case COLUMN_TEXT:
  case COLUMN_BLOB: {
    /* The two quotes of the JSON make up for the byte with the length. */
    const size_t units = (field->values.bytes_max + POSTGRESQL_ALIGNMENT - 1) / POSTGRESQL_ALIGNMENT;
    return smaller_of((units > 0 ? units : 1) * POSTGRESQL_ALIGNMENT, POSTGRESQL_VALUE_BYTES_MAX);
  }
  default:
    return POSTGRESQL_VALUE_BYTES_MAX;
  }
}

/* ---- Columns ---- */

static void add_column(struct export_table *table, struct export_field *field) {
  field->is_column = true;
  field->position = table->columns.n;
  *ARRAY_PUSH(table->columns) = field;
}

static void choose_not_null(struct export_plan *plan, const struct export_table *table,
                            struct export_field *column) {
  const struct field_summary *declared = &column->declared;
  const uint64_t empty_n = table->rows_n - column->values.documents_n + column->values.nulls_n;
  const bool has_default = column->default_json.n > 0 || column->defaults_to_now;
  const bool is_wanted = (declared->is_required || has_default) && !(declared->kinds & KIND_NULL);
  column->is_not_null = column == table->id || (is_wanted && empty_n == 0);
  if (is_wanted && empty_n > 0)
    export_note(&plan->left_behind, table, "NOT NULL for %.*s, which has no value in %s row%s",
                NAME_OF(column->name), GROUPED(empty_n), empty_n == 1 ? "" : "s");
}

/* Gives the field's values to the column other_fields. */
static void leave_to_other_fields(struct export_table *table, const struct export_field *field) {
  if (field->values.documents_n == 0) return;
  table->has_other_fields = true;
  table->other_fields.values.has_non_jsonb |=
      field->values.has_non_jsonb || memchr(field->name.data, '\0', field->name.n) != NULL;
}

static void add_other_fields(struct export_plan *plan, struct export_table *table) {
  struct export_field *column = &table->other_fields;
  const bool is_unparsed = plan->target == TARGET_POSTGRESQL && column->values.has_non_jsonb;
  bytes_append_string(&column->name, "other_fields");
  column->type = is_unparsed ? COLUMN_UNPARSED_JSON : COLUMN_JSON;
  add_column(table, column);
}

bool export_choose_columns(struct export_plan *plan, struct export_table *table) {
  struct export_field *id = export_add_field(plan, table, slice_of("id"));
  const struct export_field widest = {.type = COLUMN_JSON};
  size_t room = room_of_row(plan) - 2 * room_of_column(plan, &widest); /* for id and other_fields */
  if (id->old_name.n > 0) room -= room_of_column(plan, &widest);
  size_t surplus_n = 0;
  if (!id->is_listed) add_column(table, id);
  for (size_t i = 0; i < table->fields.n; i++) {
    struct export_field *field = table->fields.at[i];
    const bool is_common = field->values.documents_n * COMMON_FIELD_ONE_IN >= table->rows_n;
    const bool is_wanted = field->is_listed || field->is_key || field->is_named || is_common;
    if (is_wanted || field == id) choose_type(plan, table, field);
    if (field == id) {
      if (id->is_listed) add_column(table, id);
    } else if (is_wanted && room_of_column(plan, field) <= room) {
      room -= room_of_column(plan, field);
      add_column(table, field);
    } else {
      surplus_n += is_wanted;
      leave_to_other_fields(table, field);
    }
  }
  for (size_t i = 0; i < table->columns.n; i++) {
    struct export_field *column = table->columns.at[i];
    if (plan->target == TARGET_POSTGRESQL && column->type == COLUMN_TEXT &&
        column->values.id_with_nul != NULL)
      return client_fail(plan->client,
                         "PostgreSQL's text cannot hold the character U+0000, which the document \"%s\" of "
                         "%.*s has in its field \"%.*s\". Remove the character, or leave the collection out "
                         "with --tables",
                         column->values.id_with_nul, NAME_OF(table->collection), NAME_OF(column->name));
    choose_not_null(plan, table, column);
  }
  if (surplus_n > 0)
    export_note(&plan->converted, table, "a row has no room for the columns of %s more field%s",
                GROUPED(surplus_n), surplus_n == 1 ? "" : "s");
  if (table->has_other_fields) add_other_fields(plan, table);
  if (table->is_serial && id->type != COLUMN_INTEGER) {
    export_note(&plan->left_behind, table, "serial ids, since some ids are no integers of 64 bits");
    table->is_serial = false;
  }
  return true;
}

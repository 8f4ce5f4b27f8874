#include "transfer/joined_row.h"

#include "csv/csv.h"
#include "reads/reading.h"
#include "store/stored_schema.h"

bool joined_row_write(struct relations *all, struct joined_row row, struct bytes *out, const char **error,
                      size_t *budget) {
  row.out_bytes_max = READING_BYTES_MAX;
  const enum row_result result = relations_write_row(all, &row, out, budget);
  *error = relations_error(all);
  if (result == ROW_TOO_MANY || result == ROW_TOO_LONG)
    *error = "The joins of one document return more than a page can hold. Give them a limit, fields or a "
             "filter, or export the children with their parent.";
  return result == ROW_WRITTEN && *error == NULL;
}

/* ---- Flattening ---- */

static void open_object(struct flattener *f, const struct part *part, struct slice object) {
  assert(f->depth == part->level);
  f->objects[f->depth++] = (struct flattened_object){part, json_open(object), f->prefix.n};
}

void flattener_begin(struct flattener *f, const struct relations *all, struct slice row, struct bytes *out) {
  f->depth = 0;
  f->prefix.n = 0;
  bytes_append_string(&f->prefix, "\"");
  open_object(f, all->parts[0], json_trim(row));
  bytes_append_string(out, "{");
}

/* The row has a join under exactly this spelling, and has no stored field of that name. */
static const struct part *find_document_join(const struct part *part, struct slice quoted_name) {
  for (const struct part *join = part->joins; join != NULL; join = join->next_join)
    if (slice_equal(slice_of_bytes(&join->quoted_name), quoted_name))
      return part_gives_one_document(join) ? join : NULL;
  return NULL;
}

bool flattener_step(struct flattener *f, struct bytes *out, size_t *budget) {
  enum { FIELD_UNITS = 16, BYTES_PER_UNIT = 4 };
  while (f->depth > 0 && *budget > 0) {
    struct flattened_object *object = &f->objects[f->depth - 1];
    struct slice name, value;
    f->prefix.n = object->prefix_bytes;
    if (!json_next_member(&object->fields, &name, &value)) {
      if (--f->depth == 0) bytes_append_string(out, "}");
      continue;
    }
    budget_spend(budget, FIELD_UNITS + (f->prefix.n + name.n + value.n) / BYTES_PER_UNIT);
    bytes_append(&f->prefix, name.at + 1, name.n - 2);

    const struct part *join = find_document_join(object->part, name);
    if (join == NULL) {
      if (out->data[out->n - 1] != '{') bytes_append_string(out, ",");
      bytes_append_slice(out, slice_of_bytes(&f->prefix));
      bytes_append_string(out, "\":");
      bytes_append_slice(out, value);
    } else if (json_type(value) == JSON_OBJECT) {
      bytes_append_string(&f->prefix, FLAT_NAME_SEPARATOR);
      open_object(f, join, value);
    }
  }
  return f->depth == 0;
}

void flattener_close(struct flattener *f) {
  bytes_close(&f->prefix);
}

/* ---- Columns without a parent ---- */

/* Only the joins of the root, and of its single parents, become columns. */
static bool has_columns(const struct part *part) {
  if (part->is_has) return false;
  return part->outer->outer == NULL || (part_gives_one_document(part->outer) && has_columns(part->outer));
}

static void append_flat_path(const struct part *join, struct bytes *out) {
  if (join->outer->outer != NULL) {
    append_flat_path(join->outer, out);
    bytes_append_string(out, FLAT_NAME_SEPARATOR);
  }
  bytes_append(out, join->quoted_name.data + 1, join->quoted_name.n - 2);
}

/* `quoted_name` is a field of the join's document, or missing for the join's own result. */
static void append_column(const struct part *join, struct slice quoted_name, struct bytes *out) {
  if (out->data[out->n - 1] != '{') bytes_append_string(out, ",");
  bytes_append_string(out, "\"");
  append_flat_path(join, out);
  if (quoted_name.at != NULL) {
    bytes_append_string(out, FLAT_NAME_SEPARATOR);
    bytes_append(out, quoted_name.at + 1, quoted_name.n - 2);
  }
  bytes_append_string(out, "\":null");
}

static void append_chosen_columns(const struct part *join, struct bytes *out) {
  const struct json_paths *fields = &join->selection->query.fields;
  struct bytes name = {0};
  for (size_t i = 0; i < fields->n; i++, name.n = 0) {
    if (part_adds_field(join, &fields->paths[i])) continue; /* that join has its own columns */
    name_quote(fields->paths[i].steps[0].name, &name);
    append_column(join, slice_of_bytes(&name), out);
  }
  bytes_close(&name);
}

static void append_table_columns(const struct part *join, const struct store *store, struct bytes *out,
                                 size_t *budget) {
  const struct store_record *record = store_schema(store, part_collection(join));
  if (record == NULL || !stored_schema_is_table(store_record_body(record))) return;
  const struct slice schema = stored_schema_json(store_record_body(record));
  struct slice properties, name, value;
  budget_spend(budget, schema.n);
  append_column(join, slice_of("\"id\""), out);
  if (json_type(schema) != JSON_OBJECT || !json_member(schema, "properties", &properties)) return;

  /* The export refuses far fewer bytes of names, so the rest need not be written. */
  const size_t end = out->n + 2 * (size_t)CSV_NAMES_BYTES_MAX;
  for (struct json_cursor cursor = json_open(properties);
       out->n < end && json_next_member(&cursor, &name, &value);)
    if (json_type(value) != JSON_FALSE) append_column(join, name, out);
}

void flat_columns_append(const struct part *part, const struct store *store, struct bytes *out,
                         size_t *budget) {
  bytes_append_string(out, "{");
  if (has_columns(part)) {
    if (!part_gives_one_document(part))
      append_column(part, (struct slice){0}, out);
    else if (part->selection->query.fields.n > 0)
      append_chosen_columns(part, out);
    else
      append_table_columns(part, store, out, budget);
  }
  bytes_append_string(out, "}");
}

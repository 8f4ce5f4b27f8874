#include "transfer/joined_row.h"

#include "reads/reading.h"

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
      bytes_append_string(&f->prefix, ".");
      open_object(f, join, value);
    }
  }
  return f->depth == 0;
}

void flattener_close(struct flattener *f) {
  bytes_close(&f->prefix);
}

#include "loader/type_changes.h"

#include <stdlib.h>

void type_changes_watch(struct type_changes *changes, const struct csv_column *column) {
  struct watched_field *field = ARRAY_PUSH(changes->fields);
  *field = (struct watched_field){.column = column, .stored_type = JSON_NULL};
  json_decode(slice_of_bytes(&column->member), &field->name);
  changes->is_sorted = false;
}

static int compare_names(const void *left, const void *right) {
  const struct bytes *a = &((const struct watched_field *)left)->name;
  const struct bytes *b = &((const struct watched_field *)right)->name;
  if (a->n != b->n) return a->n < b->n ? -1 : 1;
  return a->n == 0 ? 0 : memcmp(a->data, b->data, a->n);
}

/* Returns NULL unless the field of that quoted name is watched. */
static struct watched_field *find_field(struct type_changes *changes, struct slice quoted) {
  changes->name.n = 0;
  json_decode(quoted, &changes->name);
  const struct watched_field wanted = {.name = changes->name};
  return bsearch(&wanted, changes->fields.at, changes->fields.n, sizeof wanted, compare_names);
}

static void compare_value(struct watched_field *field, uint64_t line, struct slice stored) {
  const enum json_type type = type_of_value(stored);
  if (type == JSON_NULL || field->written.n == 0 || json_type(field->written) == JSON_NULL) return;
  if (field->stored_type == JSON_NULL) field->stored_type = type;
  if (field->stored_type != type) field->has_several_types = true;

  /* Documents arrive in the order of the index, not in that of the file. */
  const bool is_earliest = field->line == 0 || line < field->line;
  if (type == type_of_value(field->written) || !is_earliest) return;
  field->line = line;
  field->before.n = field->after.n = 0;
  bytes_append_slice(&field->before, stored);
  bytes_append_slice(&field->after, field->written);
}

void type_changes_check_row(struct type_changes *changes, uint64_t line, struct slice row,
                            struct slice stored) {
  assert(changes->fields.n > 0);
  if (!changes->is_sorted)
    qsort(changes->fields.at, changes->fields.n, sizeof *changes->fields.at, compare_names);
  changes->is_sorted = true;

  struct slice name, value;
  for (size_t i = 0; i < changes->fields.n; i++) changes->fields.at[i].written = (struct slice){0};
  for (struct json_cursor rest = json_open(row); json_next_member(&rest, &name, &value);) {
    struct watched_field *field = find_field(changes, name);
    if (field != NULL) field->written = value;
  }

  for (struct json_cursor rest = json_open(stored); json_next_member(&rest, &name, &value);) {
    struct watched_field *field = find_field(changes, name);
    if (field != NULL) compare_value(field, line, value);
  }
}

void type_changes_close(struct type_changes *changes) {
  for (size_t i = 0; i < changes->fields.n; i++) {
    bytes_close(&changes->fields.at[i].name);
    bytes_close(&changes->fields.at[i].before);
    bytes_close(&changes->fields.at[i].after);
  }
  ARRAY_CLOSE(changes->fields);
  bytes_close(&changes->name);
}

#include "cmd/undo/fields.h"

#include "json/text.h"

#include <stdlib.h>

enum { VERSIONS_MAX = 3 };

/* One field, with its value in each version. */
struct field {
  struct slice name, quoted_name;
  struct slice values[VERSIONS_MAX];
  size_t position; /* the order in which the names first occur */
};

struct fields {
  struct field *all; /* by position; owned */
  size_t n;
  struct bytes names; /* decoded */
};

static int compare_positions(const void *one, const void *other) {
  const struct field *a = one, *b = other;
  return (a->position > b->position) - (a->position < b->position);
}

static int compare_names(const void *one, const void *other) {
  const int order = slice_compare(((const struct field *)one)->name, ((const struct field *)other)->name);
  return order != 0 ? order : compare_positions(one, other);
}

/* Pairs the fields of some objects by sorting, since an object may have 100,000 of them. */
static struct fields fields_join(const struct slice *objects, size_t objects_n) {
  struct fields fields = {0};
  struct bytes all = {0};
  for (size_t i = 0; i < objects_n; i++) {
    struct json_cursor cursor = json_open(objects[i]);
    for (struct slice name, value; json_next_member(&cursor, &name, &value);) {
      struct field field = {.quoted_name = name, .position = all.n};
      const size_t at = fields.names.n;
      json_decode(name, &fields.names);
      field.name.n = fields.names.n - at;
      field.values[i] = value;
      bytes_append(&all, &field, sizeof field);
    }
  }
  const size_t n = all.n / sizeof *fields.all;
  if (n == 0) return fields;
  fields.all = (void *)all.data;
  const char *name = bytes_text(&fields.names);
  for (size_t i = 0; i < n; name += fields.all[i++].name.n) fields.all[i].name.at = name;

  qsort(fields.all, n, sizeof *fields.all, compare_names);
  for (size_t i = 0; i < n; i++) {
    if (i == 0 || !slice_equal(fields.all[i].name, fields.all[fields.n - 1].name))
      fields.all[fields.n++] = fields.all[i];
    for (size_t k = 0; k < objects_n; k++)
      if (fields.all[i].values[k].at != NULL) fields.all[fields.n - 1].values[k] = fields.all[i].values[k];
  }
  qsort(fields.all, fields.n, sizeof *fields.all, compare_positions);
  return fields;
}

static void fields_close(struct fields *fields) {
  free(fields->all);
  bytes_close(&fields->names);
}

static bool is_object(struct slice value) {
  return value.at != NULL && json_type(value) == JSON_OBJECT;
}

/* The recursion in this file ends at JSON_DEPTH_MAX. */

static bool are_equal(struct slice a, struct slice b) {
  if (slice_equal(a, b)) return true;
  if (a.at == NULL || b.at == NULL || json_type(a) != json_type(b)) return false;
  if (json_type(a) == JSON_NUMBER) return json_numbers_equal(a, b);
  if (json_type(a) == JSON_STRING) return json_strings_equal(a, b);
  if (json_type(a) == JSON_ARRAY) {
    struct json_cursor in_a = json_open(a), in_b = json_open(b);
    while (json_next_element(&in_a, &a))
      if (!json_next_element(&in_b, &b) || !are_equal(a, b)) return false;
    return !json_next_element(&in_b, &b);
  }
  struct fields fields = fields_join((struct slice[]){a, b}, 2);
  bool is_equal = true;
  for (size_t i = 0; is_equal && i < fields.n; i++)
    is_equal = are_equal(fields.all[i].values[0], fields.all[i].values[1]);
  fields_close(&fields);
  return is_equal;
}

/* Makes the path that of a field in the object whose path has `object_bytes`. */
static void enter_field(struct bytes *path, size_t object_bytes, const struct field *field) {
  path->n = object_bytes;
  if (object_bytes > 0) bytes_append_string(path, ".");
  bytes_append_slice(path, field->name.n > 0 ? field->name : field->quoted_name);
}

static void compare_values(struct slice from, struct slice to, struct bytes *path,
                           const struct field_visitor *visitor) {
  if (slice_equal(from, to)) return;
  if (!is_object(from) || !is_object(to)) {
    if (!are_equal(from, to)) visitor->field(visitor->argument, slice_of_bytes(path), from, to);
    return;
  }
  struct fields fields = fields_join((struct slice[]){from, to}, 2);
  for (size_t i = 0, path_bytes = path->n; i < fields.n; i++) {
    enter_field(path, path_bytes, &fields.all[i]);
    compare_values(fields.all[i].values[0], fields.all[i].values[1], path, visitor);
  }
  fields_close(&fields);
}

/* Appends the merged value, which may be missing. Returns true if it differs from the new one. */
static bool merge_values(const struct slice values[VERSIONS_MAX], struct bytes *path, struct bytes *out,
                         const struct field_visitor *conflicts) {
  const struct slice wanted = values[0], old = values[1], new = values[2];
  const size_t begin = out->n, path_bytes = path->n;
  bool differs = false;
  if (slice_equal(wanted, old) || slice_equal(wanted, new)) {
    /* The new value stands. */
  } else if (is_object(wanted) && is_object(old) && is_object(new)) {
    struct fields fields = fields_join(values, VERSIONS_MAX);
    bytes_append_string(out, "{");
    for (size_t i = 0; i < fields.n; i++) {
      const size_t field_at = out->n;
      if (field_at > begin + 1) bytes_append_string(out, ",");
      bytes_append_slice(out, fields.all[i].quoted_name);
      bytes_append_string(out, ":");
      const size_t value_at = out->n;
      enter_field(path, path_bytes, &fields.all[i]);
      differs |= merge_values(fields.all[i].values, path, out, conflicts);
      if (out->n == value_at) out->n = field_at;
    }
    bytes_append_string(out, "}");
    fields_close(&fields);
  } else if (!are_equal(wanted, old) && !are_equal(wanted, new)) {
    differs = are_equal(old, new);
    if (differs)
      bytes_append_slice(out, wanted);
    else if (conflicts != NULL)
      conflicts->field(conflicts->argument, slice_of_bytes(path), wanted, new);
  }
  if (differs) return true;
  out->n = begin;
  bytes_append_slice(out, new);
  return false;
}

static void find_set_back(const struct slice values[VERSIONS_MAX], struct bytes *path,
                          const struct field_visitor *visitor) {
  const struct slice wanted = values[0], old = values[1], new = values[2];
  if (slice_equal(wanted, old) || slice_equal(old, new)) return;
  if (!is_object(wanted) || !is_object(old) || !is_object(new)) {
    if (are_equal(wanted, new) && !are_equal(wanted, old))
      visitor->field(visitor->argument, slice_of_bytes(path), old, new);
    return;
  }
  struct fields fields = fields_join(values, VERSIONS_MAX);
  for (size_t i = 0, path_bytes = path->n; i < fields.n; i++) {
    enter_field(path, path_bytes, &fields.all[i]);
    find_set_back(fields.all[i].values, path, visitor);
  }
  fields_close(&fields);
}

static struct slice trim_if_present(struct slice document) {
  return document.at != NULL ? json_trim(document) : document;
}

void fields_find_set_back(struct slice wanted, struct slice old, struct slice new,
                          const struct field_visitor *visitor) {
  struct bytes path = {0};
  const struct slice values[] = {trim_if_present(wanted), trim_if_present(old), trim_if_present(new)};
  find_set_back(values, &path, visitor);
  bytes_close(&path);
}

bool fields_may_accumulate(struct slice value) {
  if (value.at == NULL) return false;
  if (!is_object(value)) return json_type(value) == JSON_NUMBER || json_type(value) == JSON_ARRAY;
  struct json_cursor cursor = json_open(value);
  for (struct slice name, inner; json_next_member(&cursor, &name, &inner);)
    if (fields_may_accumulate(inner)) return true;
  return false;
}

bool fields_are_equal(struct slice a, struct slice b) {
  return are_equal(json_trim(a), json_trim(b));
}

void fields_compare(struct slice from, struct slice to, const struct field_visitor *visitor) {
  struct bytes path = {0};
  compare_values(json_trim(from), json_trim(to), &path, visitor);
  bytes_close(&path);
}

bool fields_merge(struct slice wanted, struct slice old, struct slice new, struct bytes *out,
                  const struct field_visitor *conflicts) {
  struct bytes path = {0};
  const struct slice values[] = {json_trim(wanted), json_trim(old), json_trim(new)};
  const bool differs = merge_values(values, &path, out, conflicts);
  bytes_close(&path);
  return differs;
}

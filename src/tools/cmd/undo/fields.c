#include "cmd/undo/fields.h"

#include "base/array.h"
#include "json/paths.h"
#include "json/text.h"

#include <assert.h>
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

/* Lists the fields of all the objects, one object after the other. Each has only its own object's value. */
static struct fields list_fields(const struct slice *objects, size_t objects_n) {
  struct fields fields = {0};
  size_t capacity = 0;
  for (size_t i = 0; i < objects_n; i++) {
    struct json_cursor cursor = json_open(objects[i]);
    for (struct slice name, value; json_next_member(&cursor, &name, &value);) {
      struct field field = {.quoted_name = name, .position = fields.n};
      const size_t name_offset = fields.names.n;
      json_decode(name, &fields.names);
      field.name.n = fields.names.n - name_offset;
      field.values[i] = value;
      *ARRAY_APPEND(fields.all, fields.n, capacity) = field;
    }
  }
  /* The buffer of decoded names has moved while it grew, so the fields can point into it only now. */
  const char *name = bytes_text(&fields.names);
  for (size_t i = 0; i < fields.n; i++) {
    fields.all[i].name.at = name;
    name += fields.all[i].name.n;
  }
  return fields;
}

/* Returns one field for each name that any of the objects has, with its value in each object. The fields are
 * in the order in which their names first occur. The caller closes the result. */
static struct fields fields_join(const struct slice *objects, size_t objects_n) {
  struct fields fields = list_fields(objects, objects_n);
  if (fields.n == 0) return fields;
  /* Sorting brings equal names together. A search for each would be too slow for 100,000 fields. */
  qsort(fields.all, fields.n, sizeof *fields.all, compare_names);
  /* The first field of each name stays, and collects the values of the others. */
  size_t joined_n = 0;
  for (size_t i = 0; i < fields.n; i++) {
    const struct field *field = &fields.all[i];
    if (joined_n == 0 || !slice_equal(field->name, fields.all[joined_n - 1].name))
      fields.all[joined_n++] = *field;
    for (size_t k = 0; k < objects_n; k++)
      if (field->values[k].at != NULL) fields.all[joined_n - 1].values[k] = field->values[k];
  }
  fields.n = joined_n;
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

/* Returns true if two JSON values have the same meaning, however they are spelled. A missing value (at ==
 * NULL) equals only another missing one. */
static bool are_equal(struct slice a, struct slice b) {
  /* This also decides null, true and false: each is a type of its own, and has one spelling. */
  if (slice_equal(a, b)) return true;
  if (a.at == NULL || b.at == NULL || json_type(a) != json_type(b)) return false;
  if (json_type(a) == JSON_NUMBER) return json_numbers_equal(a, b);
  if (json_type(a) == JSON_STRING) return json_strings_equal(a, b);
  /* Arrays need equal elements in the same order. */
  if (json_type(a) == JSON_ARRAY) {
    struct json_cursor in_a = json_open(a), in_b = json_open(b);
    while (json_next_element(&in_a, &a))
      if (!json_next_element(&in_b, &b) || !are_equal(a, b)) return false;
    return !json_next_element(&in_b, &b);
  }
  /* Objects need equal fields, in any order. */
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

/* Tells the visitor each field in which two JSON values differ in meaning. `path` leads to these values, and
 * is overwritten for their fields. */
static void compare_values(struct slice from, struct slice to, struct bytes *path,
                           const struct field_visitor *visitor) {
  if (slice_equal(from, to)) return;
  /* Only two objects are opened. All else is compared whole, also arrays and missing values. */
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

struct merge {
  struct bytes path, pointer; /* of the current value */
  struct bytes *out;
  const struct field_chooser *chooser; /* if not NULL, it decides in place of choose_value() */
};

static bool merge_values(struct merge *, const struct slice values[VERSIONS_MAX]);

/* Appends the three-way merge of the objects {wanted, old, new}, field by field. Returns true if the result
 * differs from `new`. */
static bool merge_objects(struct merge *merge, const struct slice objects[VERSIONS_MAX]) {
  struct fields fields = fields_join(objects, VERSIONS_MAX);
  struct bytes *out = merge->out;
  const size_t object_offset = out->n, path_bytes = merge->path.n, pointer_bytes = merge->pointer.n;
  bool differs = false;
  bytes_append_string(out, "{");
  for (size_t i = 0; i < fields.n; i++) {
    const size_t field_offset = out->n;
    if (field_offset > object_offset + 1) bytes_append_string(out, ",");
    bytes_append_slice(out, fields.all[i].quoted_name);
    bytes_append_string(out, ":");
    const size_t value_offset = out->n;
    enter_field(&merge->path, path_bytes, &fields.all[i]);
    merge->pointer.n = pointer_bytes;
    if (merge->chooser != NULL) pointer_append_token(&merge->pointer, fields.all[i].name);
    differs |= merge_values(merge, fields.all[i].values);
    /* If the merged value is missing, the field's name and comma go too. */
    if (out->n == value_offset) out->n = field_offset;
  }
  bytes_append_string(out, "}");
  fields_close(&fields);
  if (differs) return true;
  /* Nothing is taken back, so the new object keeps its own spelling. */
  out->n = object_offset;
  bytes_append_slice(out, objects[2]);
  return false;
}

static struct slice choose_value(const struct field_versions *field) {
  /* The undo changes nothing here, or the write has made the same change. */
  if (are_equal(field->wanted, field->old) || are_equal(field->wanted, field->new)) return field->new;
  /* If both change the value, the later write wins, since an undo must lose no good write. */
  return are_equal(field->old, field->new) ? field->wanted : field->new;
}

/* Merges three versions of one JSON value: the undo would turn `old` into `wanted`, and a later write has
 * turned `old` into `new`. Appends the result, or nothing if that is a missing value. Returns true if it
 * differs from `new`. */
static bool merge_values(struct merge *merge, const struct slice values[VERSIONS_MAX]) {
  const struct field_versions field = {slice_of_bytes(&merge->path), slice_of_bytes(&merge->pointer),
                                       values[0], values[1], values[2]};
  /* Comparing the bytes first saves opening most objects. */
  const bool is_old = slice_equal(field.wanted, field.old), is_new = slice_equal(field.wanted, field.new);
  struct slice value = field.new;
  if (merge->chooser != NULL ? !is_old || !is_new : !is_old && !is_new) {
    if (is_object(field.wanted) && is_object(field.old) && is_object(field.new))
      return merge_objects(merge, values);
    value = merge->chooser != NULL ? merge->chooser->choose(merge->chooser->argument, &field)
                                   : choose_value(&field);
  }
  bytes_append_slice(merge->out, value);
  return !slice_equal(value, field.new);
}

static bool merge_documents(struct merge merge, struct slice wanted, struct slice old, struct slice new) {
  const bool differs =
      merge_values(&merge, (struct slice[]){json_trim(wanted), json_trim(old), json_trim(new)});
  bytes_close(&merge.path);
  bytes_close(&merge.pointer);
  return differs;
}

/* A write has turned the JSON value `old` into `new`. Tells the visitor each field that this write has set
 * back: the field has the value that the undo wants in `new`, but not in `old`. */
static void find_set_back(const struct slice values[VERSIONS_MAX], struct bytes *path,
                          const struct field_visitor *visitor) {
  const struct slice wanted = values[0], old = values[1], new = values[2];
  /* There was nothing to set back, or the write has changed nothing here. */
  if (slice_equal(wanted, old) || slice_equal(old, new)) return;
  /* Only three objects are opened. All else is compared whole, also arrays and missing values. */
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
  /* A write may add to a number or append to an array, and so carry an earlier mistake along. */
  if (!is_object(value)) return json_type(value) == JSON_NUMBER || json_type(value) == JSON_ARRAY;
  struct json_cursor cursor = json_open(value);
  for (struct slice name, inner; json_next_member(&cursor, &name, &inner);)
    if (fields_may_accumulate(inner)) return true;
  return false;
}

bool fields_are_equal(struct slice a, struct slice b) {
  return are_equal(trim_if_present(a), trim_if_present(b));
}

void fields_compare(struct slice from, struct slice to, const struct field_visitor *visitor) {
  struct bytes path = {0};
  compare_values(json_trim(from), json_trim(to), &path, visitor);
  bytes_close(&path);
}

bool fields_merge(struct slice wanted, struct slice old, struct slice new, struct bytes *out) {
  return merge_documents((struct merge){.out = out}, wanted, old, new);
}

bool fields_choose(struct slice wanted, struct slice old, struct slice new, struct bytes *out,
                   const struct field_chooser *chooser) {
  return merge_documents((struct merge){.out = out, .chooser = chooser}, wanted, old, new);
}

struct slice fields_find(struct slice document, struct slice pointer) {
  struct bytes token = {0}, quoted = {0};
  struct slice value = json_trim(document), name;
  while (pointer.n > 0 && value.at != NULL) {
    pointer_next_token(&pointer, &token);
    quoted.n = 0;
    name_quote(slice_of_bytes(&token), &quoted);
    struct json_cursor cursor = json_open(is_object(value) ? value : slice_of("{}"));
    bool is_found = false;
    while (!is_found && json_next_member(&cursor, &name, &value))
      is_found = json_strings_equal(name, slice_of_bytes(&quoted));
    if (!is_found) value = (struct slice){0};
  }
  bytes_close(&token);
  bytes_close(&quoted);
  return value;
}

/* ---- Patches ---- */

/* Appends an operation to the open array. `value` may be missing, and `more` has further fields or is empty.
 */
static void append_operation(const char *op, const struct bytes *pointer, struct slice value,
                             const char *more, struct bytes *out) {
  if (out->data[out->n - 1] != '[') bytes_append_string(out, ",");
  bytes_printf(out, "{\"op\":\"%s\",\"path\":", op);
  name_quote(slice_of_bytes(pointer), out);
  if (value.at != NULL) {
    bytes_append_string(out, ",\"value\":");
    bytes_append_slice(out, value);
  }
  bytes_printf(out, "%s}", more);
}

/* Returns false if the field is no sum, or if one of the values is no number. */
static bool append_increment(struct slice from, struct slice to, const struct later_fields *sums,
                             const struct bytes *pointer, struct bytes *out) {
  const struct later_field *sum = later_fields_find(sums, slice_of_bytes(pointer));
  struct bytes difference = {0}, limits = {0};
  const bool is_sum = sum != NULL && sum_append_difference(from, to, &difference);
  if (is_sum) {
    if (sum->min.n > 0) bytes_printf(&limits, ",\"min\":%.*s", (int)sum->min.n, (const char *)sum->min.data);
    if (sum->max.n > 0) bytes_printf(&limits, ",\"max\":%.*s", (int)sum->max.n, (const char *)sum->max.data);
    append_operation("increment", pointer, slice_of_bytes(&difference), bytes_text(&limits), out);
  }
  bytes_close(&difference);
  bytes_close(&limits);
  return is_sum;
}

/* Appends the operations for one value. `pointer` leads to it, and is overwritten for its fields. */
static void append_operations(struct slice from, struct slice to, const struct later_fields *sums,
                              struct bytes *pointer, struct bytes *out) {
  if (slice_equal(from, to)) return;
  if (is_object(from) && is_object(to)) {
    struct fields fields = fields_join((struct slice[]){from, to}, 2);
    for (size_t i = 0, pointer_bytes = pointer->n; i < fields.n; i++) {
      pointer->n = pointer_bytes;
      pointer_append_token(pointer, fields.all[i].name);
      append_operations(fields.all[i].values[0], fields.all[i].values[1], sums, pointer, out);
    }
    fields_close(&fields);
    return;
  }
  if (are_equal(from, to) || append_increment(from, to, sums, pointer, out)) return;

  if (from.at != NULL) {
    append_operation("test", pointer, from, "", out);
  } else {
    /* JSON Patch has no test for a missing field. But an exclude accepts only an array, null or a missing
     * field, and this increment only a number or a missing field. The add below replaces its result. */
    append_operation("exclude", pointer, slice_of("0"), "", out);
    append_operation("increment", pointer, slice_of("0"), ",\"from\":0", out);
  }
  append_operation(to.at != NULL ? "add" : "remove", pointer, to, "", out);
}

void fields_append_patch(struct slice from, struct slice to, const struct later_fields *sums,
                         struct bytes *out) {
  assert(is_object(json_trim(from)) && is_object(json_trim(to)));
  struct bytes pointer = {0};
  bytes_append_string(out, "[");
  append_operations(json_trim(from), json_trim(to), sums, &pointer, out);
  bytes_append_string(out, "]");
  bytes_close(&pointer);
}

/* ---- Leaving fields out ---- */

/* The fields or elements of a value, which may be missing or of another type. */
struct known_parts {
  struct slice whole;
  struct json_cursor rest;
};

static struct known_parts open_known(struct slice value, enum json_type type) {
  if (value.at == NULL || json_type(value) != type) value = slice_of(type == JSON_OBJECT ? "{}" : "[]");
  return (struct known_parts){value, json_open(value)};
}

static struct slice next_known_element(struct known_parts *array) {
  struct slice value;
  return json_next_element(&array->rest, &value) ? value : (struct slice){0};
}

/* Versions mostly have their fields in the same order, so the search begins behind the last field found. */
static struct slice find_known_field(struct known_parts *object, struct slice quoted) {
  const struct json_cursor starts[] = {object->rest, json_open(object->whole)};
  struct slice name, value;
  for (size_t i = 0; i < sizeof starts / sizeof *starts; i++) {
    for (struct json_cursor rest = starts[i]; json_next_member(&rest, &name, &value);) {
      if (!json_strings_equal(name, quoted)) continue;
      object->rest = rest;
      return value;
    }
  }
  return (struct slice){0};
}

/* A text that is copied with gaps. */
struct partial_copy {
  const char *next; /* the first byte that is neither copied nor skipped */
  struct bytes *out;
};

static void skip_bytes(struct partial_copy *copy, const char *begin, const char *end) {
  bytes_append(copy->out, copy->next, (size_t)(begin - copy->next));
  copy->next = end;
}

/* Skips a field and one comma: the one before it, or if no earlier field stays, the one behind it. `rest` has
 * the later fields. */
static void skip_field(struct partial_copy *copy, struct slice name, struct slice value, bool is_first,
                       struct json_cursor rest) {
  const char *begin = name.at, *end = value.at + value.n;
  if (!is_first) {
    while (*begin != ',') begin--;
  } else if (json_next_member(&rest, &name, &value)) {
    while (end[-1] != ',') end++;
  }
  skip_bytes(copy, begin, end);
}

static void skip_unknown_fields(struct partial_copy *copy, struct slice whole, struct slice one,
                                struct slice other) {
  const enum json_type type = json_type(whole);
  if ((type != JSON_OBJECT && type != JSON_ARRAY) || slice_equal(whole, one) || slice_equal(whole, other))
    return;
  struct known_parts first = open_known(one, type), second = open_known(other, type);
  struct json_cursor rest = json_open(whole);
  struct slice name, value;
  if (type == JSON_ARRAY) {
    while (json_next_element(&rest, &value))
      skip_unknown_fields(copy, value, next_known_element(&first), next_known_element(&second));
    return;
  }
  for (bool is_first = true; json_next_member(&rest, &name, &value);) {
    const struct slice in_one = find_known_field(&first, name);
    const struct slice in_other = find_known_field(&second, name);
    if (in_one.at == NULL && in_other.at == NULL) {
      skip_field(copy, name, value, is_first, rest);
      continue;
    }
    is_first = false;
    if (in_one.at != NULL) skip_unknown_fields(copy, value, in_one, in_other);
  }
}

void fields_keep_known(struct slice document, struct slice one, struct slice other, struct bytes *out) {
  struct partial_copy copy = {document.at, out};
  skip_unknown_fields(&copy, json_trim(document), json_trim(one), json_trim(other));
  bytes_append(out, copy.next, (size_t)(document.at + document.n - copy.next));
}

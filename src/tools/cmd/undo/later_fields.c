#include "cmd/undo/later_fields.h"

#include "json/text.h"

static size_t position_of(const struct later_fields *fields, struct slice pointer) {
  return FIRST_WHERE(i, 0, fields->all.n,
                     slice_compare(slice_of_bytes(&fields->all.at[i].pointer), pointer) >= 0);
}

const struct later_field *later_fields_find(const struct later_fields *fields, struct slice pointer) {
  if (fields == NULL) return NULL;
  const size_t at = position_of(fields, pointer);
  return at < fields->all.n && slice_equal(slice_of_bytes(&fields->all.at[at].pointer), pointer)
             ? &fields->all.at[at]
             : NULL;
}

/* `sign` is 1 for a min, and -1 for a max. */
static void narrow(struct bytes *limit, struct slice other, int sign) {
  if (other.n == 0 || (limit->n > 0 && sign * json_numbers_compare(other, slice_of_bytes(limit)) <= 0))
    return;
  limit->n = 0;
  bytes_append_slice(limit, other);
}

void later_field_narrow(struct later_field *field, struct slice min, struct slice max) {
  narrow(&field->min, min, 1);
  narrow(&field->max, max, -1);
}

struct later_field *later_fields_add(struct later_fields **owner, struct slice pointer) {
  enum { FIELD_BYTES = 400 }; /* an estimate for a field, its buffers and its operation */
  if (*owner == NULL) *owner = memory_zalloc(sizeof **owner);
  struct later_fields *fields = *owner;
  const size_t at = position_of(fields, pointer);
  if (later_fields_find(fields, pointer) == NULL) {
    ARRAY_RESERVE(fields->all, fields->all.n + 1);
    memmove(&fields->all.at[at + 1], &fields->all.at[at], (fields->all.n++ - at) * sizeof *fields->all.at);
    fields->all.at[at] = (struct later_field){0};
    bytes_append_slice(&fields->all.at[at].pointer, pointer);
    fields->bytes += FIELD_BYTES + pointer.n;
  }
  return &fields->all.at[at];
}

void later_fields_add_copy(struct later_fields **owner, const struct later_field *original) {
  struct later_field *copy = later_fields_add(owner, slice_of_bytes(&original->pointer));
  later_field_narrow(copy, slice_of_bytes(&original->min), slice_of_bytes(&original->max));
  copy->is_repeated = original->is_repeated;
  copy->is_incremented = original->is_incremented;
  copy->may_be_corrected = original->may_be_corrected;
  bytes_append_slice(&copy->undone, slice_of_bytes(&original->undone));
  copy->has_undone_set = original->has_undone_set;
  copy->has_undone_correction = original->has_undone_correction;
}

void later_fields_free(struct later_fields *fields) {
  if (fields == NULL) return;
  for (size_t i = 0; i < fields->all.n; i++) {
    bytes_close(&fields->all.at[i].pointer);
    bytes_close(&fields->all.at[i].min);
    bytes_close(&fields->all.at[i].max);
    bytes_close(&fields->all.at[i].undone);
  }
  ARRAY_CLOSE(fields->all);
  free(fields);
}

bool later_field_allows(const struct later_field *field, struct slice number) {
  return (field->min.n == 0 || json_numbers_compare(number, slice_of_bytes(&field->min)) >= 0) &&
         (field->max.n == 0 || json_numbers_compare(number, slice_of_bytes(&field->max)) <= 0);
}

bool later_field_add_undone(struct later_field *field, struct slice amount) {
  struct bytes total = {0};
  const bool is_added =
      json_numbers_add(field->undone.n > 0 ? slice_of_bytes(&field->undone) : slice_of("0"), amount, &total);
  if (is_added) {
    field->undone.n = 0;
    bytes_append_slice(&field->undone, slice_of_bytes(&total));
  }
  bytes_close(&total);
  return is_added;
}

bool later_field_is_cancelled(const struct later_field *field) {
  return field->undone.n == 0 || json_numbers_equal(slice_of_bytes(&field->undone), slice_of("0"));
}

bool sum_is_number(struct slice value) {
  return value.n > 0 && json_type(value) == JSON_NUMBER;
}

bool sum_append_difference(struct slice from, struct slice to, struct bytes *out) {
  if (!sum_is_number(from) || !sum_is_number(to)) return false;
  struct bytes negated = {0};
  if (from.at[0] == '-')
    bytes_append(&negated, from.at + 1, from.n - 1);
  else
    bytes_printf(&negated, "-%.*s", (int)from.n, from.at);
  const bool is_done = json_numbers_add(to, slice_of_bytes(&negated), out);
  bytes_close(&negated);
  return is_done;
}

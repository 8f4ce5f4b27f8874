#include "cmd/undo/sums.h"

#include "json/text.h"

static size_t position_of(const struct undo_sums *sums, struct slice pointer) {
  return FIRST_WHERE(i, 0, sums->all.n,
                     slice_compare(slice_of_bytes(&sums->all.at[i].pointer), pointer) >= 0);
}

const struct undo_sum *undo_sums_find(const struct undo_sums *sums, struct slice pointer) {
  if (sums == NULL) return NULL;
  const size_t at = position_of(sums, pointer);
  return at < sums->all.n && slice_equal(slice_of_bytes(&sums->all.at[at].pointer), pointer)
             ? &sums->all.at[at]
             : NULL;
}

/* `sign` is 1 for a min, and -1 for a max. */
static void narrow(struct bytes *limit, struct slice other, int sign) {
  if (other.n == 0 || (limit->n > 0 && sign * json_numbers_compare(other, slice_of_bytes(limit)) <= 0))
    return;
  limit->n = 0;
  bytes_append_slice(limit, other);
}

void undo_sums_add(struct undo_sums **owner, struct slice pointer, struct slice min, struct slice max) {
  enum { SUM_BYTES = 400 }; /* an estimate for a sum, its buffers and its operation */
  if (*owner == NULL) *owner = memory_zalloc(sizeof **owner);
  struct undo_sums *sums = *owner;
  const size_t at = position_of(sums, pointer);
  if (undo_sums_find(sums, pointer) == NULL) {
    ARRAY_RESERVE(sums->all, sums->all.n + 1);
    memmove(&sums->all.at[at + 1], &sums->all.at[at], (sums->all.n++ - at) * sizeof *sums->all.at);
    sums->all.at[at] = (struct undo_sum){0};
    bytes_append_slice(&sums->all.at[at].pointer, pointer);
    sums->bytes += SUM_BYTES + pointer.n;
  }
  narrow(&sums->all.at[at].min, min, 1);
  narrow(&sums->all.at[at].max, max, -1);
}

void undo_sums_free(struct undo_sums *sums) {
  if (sums == NULL) return;
  for (size_t i = 0; i < sums->all.n; i++) {
    bytes_close(&sums->all.at[i].pointer);
    bytes_close(&sums->all.at[i].min);
    bytes_close(&sums->all.at[i].max);
  }
  ARRAY_CLOSE(sums->all);
  free(sums);
}

bool undo_sum_allows(const struct undo_sum *sum, struct slice number) {
  return (sum->min.n == 0 || json_numbers_compare(number, slice_of_bytes(&sum->min)) >= 0) &&
         (sum->max.n == 0 || json_numbers_compare(number, slice_of_bytes(&sum->max)) <= 0);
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

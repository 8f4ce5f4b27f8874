#include "transfer/import_numbers.h"

#include "tables/document.h"

static bool needs_number(struct write *write, const struct exchange *x) {
  return write->has_generated_id && serial_id_is_needed(&write->serial_id, x, write->collection, write->id);
}

/* The log does not have the batch yet. A numbered write is above all writes before it. */
static uint64_t greatest_id_of_batch(const struct bulk_writer *w) {
  uint64_t greatest = 0;
  for (size_t i = w->ready_n; i-- > 0;) {
    const uint64_t number = serial_number(w->writes[i].id);
    if (number > greatest) greatest = number;
    if (w->writes[i].serial_id.number != 0 || w->writes[i].has_foretold_id) break;
  }
  return greatest;
}

static void remember(struct import_numbers *ids, uint64_t number) {
  /* The numbers go back only if the greater ones were not stored. */
  while (ids->given.n > 0 && ids->given.at[ids->given.n - 1].first > number) ids->given.n--;
  if (ids->given.n > 0 && ids->given.at[ids->given.n - 1].last + 1 >= number)
    ids->given.at[ids->given.n - 1].last = number;
  else
    *ARRAY_PUSH(ids->given) = (struct id_range){number, number};
}

static void write_number(struct write *write, uint64_t number) {
  char digits[U64_DIGITS_MAX];
  const struct slice id = slice_of_u64(number, digits);
  struct bytes copy = {0};
  bytes_reserve(&copy, write->collection.n + id.n + write->text.n + id.n); /* one allocation for all three */
  bytes_append_slice(&copy, write->collection);
  bytes_append_slice(&copy, id);
  document_append_with_integer_id(&copy, write->text, id);
  write_take_copy(write, copy, id.n);
  /* A line with a key keeps its kind, since it may yet find a document. */
  if (!write->lacks_id) write->kind = WRITE_CREATE;
  write->stamp = 0;
}

enum serial_result import_numbers_give_next(struct import_numbers *ids, struct bulk_writer *w,
                                            const struct exchange *x, size_t *budget, struct error *error) {
  if (w->ready_n == w->n) return SERIAL_FOUND;
  struct write *write = writer_next(w);
  /* A write that is under way keeps its number for now. import_numbers_are_usable() checks it again. */
  if ((w->stage != STAGE_NEW && write->serial_id.number != 0) || !needs_number(write, x)) return SERIAL_FOUND;

  uint64_t after = greatest_id_of_batch(w);
  if (ids->greatest_unstored > after) after = ids->greatest_unstored;
  uint64_t foretold = 0;
  const enum serial_result result =
      ids->are_foretold ? serial_ids_find(x, write->collection, after, 1, &foretold, budget, error)
                        : serial_id_take(&write->serial_id, x, write->collection, after, budget, error);
  if (result != SERIAL_FOUND) return result;
  const uint64_t number = ids->are_foretold ? foretold : write->serial_id.number;
  /* Such a number is never checked again, so it counts as the line's own id. */
  if (ids->are_foretold) write->has_generated_id = false;
  write->has_foretold_id = ids->are_foretold;

  /* The check or the patch may have begun with the old text. */
  conformance_close(&w->conformance);
  patcher_close(&w->patcher);
  if (w->stage == STAGE_PATCHED) w->stage = STAGE_HAS_BASE;
  write_number(write, number);
  remember(ids, number);
  return SERIAL_FOUND;
}

void import_numbers_note_unstored(struct import_numbers *ids, const struct write *write) {
  const uint64_t number = write->has_generated_id ? 0 : serial_number(write->id);
  if (number > ids->greatest_unstored) ids->greatest_unstored = number;
}

bool import_numbers_are_usable(const struct bulk_writer *w, const struct exchange *x) {
  for (size_t i = 0; i < w->ready_n; i++)
    if (needs_number(&w->writes[i], x)) return false;
  return true;
}

bool import_numbers_contain(const struct import_numbers *ids, struct slice id) {
  if (ids->given.n == 0) return false;
  const uint64_t number = serial_number(id);
  const size_t at = FIRST_WHERE(i, 0, ids->given.n, ids->given.at[i].last >= number);
  return at < ids->given.n && ids->given.at[at].first <= number;
}

/* A document may refer to a later one of the same file. The node sorts that out within a batch. Across
 * batches, such a document is postponed, and sent again when all others are stored. */
#include "loader/loader.h"

#include "base/array.h"

void import_postpone(struct import_postponed *postponed, const struct import_batch *from,
                     const struct import_item *original) {
  if (postponed->n == 0 || import_batch_is_full(&postponed->batches[postponed->n - 1]))
    *ARRAY_APPEND(postponed->batches, postponed->n, postponed->capacity) = (struct import_batch){0};
  struct import_batch *batch = &postponed->batches[postponed->n - 1];
  struct import_item *item = import_batch_add(batch);
  *item = *original;
  item->source = import_batch_keep(batch, import_slice(from, original->source));
  item->id = import_batch_keep(batch, import_slice(from, original->id));
  item->text = import_batch_keep(batch, import_slice(from, original->text));
  item->why = import_batch_keep(batch, import_slice(from, original->why));
}

/* Lets the documents that lack their parent wait for an answer again. Returns their number. */
static size_t reopen(struct import_batch *batch, const struct import_ids *ids) {
  size_t n = 0;
  for (size_t i = 0; i < batch->n; i++) {
    struct import_item *item = &batch->items[i];
    if (!item->lacks_parent) continue;
    item->lacks_parent = false;
    /* In a merge, the line would overwrite the values of a later one. So it stays refused. */
    if (import_id_comes_again(ids, import_slice(batch, item->id), item->line)) continue;
    item->outcome = IMPORT_WAITS;
    n++;
  }
  return n;
}

static size_t count_refused(const struct import_batch *batch) {
  size_t n = 0;
  for (size_t i = 0; i < batch->n; i++) n += batch->items[i].outcome == IMPORT_REFUSED;
  return n;
}

bool import_store_postponed(struct import_postponed *postponed, struct import_target *target,
                            const struct import_ids *ids) {
  /* The parents come later in the file, so the first round goes backwards. */
  bool has_progress = true;
  for (bool is_backwards = true; has_progress; is_backwards = !is_backwards) {
    has_progress = false;
    for (size_t i = 0; i < postponed->n; i++) {
      struct import_batch *batch = &postponed->batches[is_backwards ? postponed->n - 1 - i : i];
      const size_t refused_before = count_refused(batch), reopened_n = reopen(batch, ids);
      if (reopened_n == 0) continue;
      target->done -= reopened_n;
      if (import_is_interrupted() || !import_store(target, batch)) return false;
      if (count_refused(batch) < refused_before) has_progress = true;
    }
  }
  return true;
}

void import_postponed_close(struct import_postponed *postponed) {
  for (size_t i = 0; i < postponed->n; i++) import_batch_close(&postponed->batches[i]);
  free(postponed->batches);
}

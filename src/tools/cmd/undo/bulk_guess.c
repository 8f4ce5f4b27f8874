#include "cmd/undo/bulk_guess.h"

#include "cmd/undo/fields.h"

static size_t hash_path(struct slice path) {
  size_t hash = 0;
  for (size_t i = 0; i < path.n; i++) hash = 31 * hash + (uint8_t)path.at[i];
  return hash % BULK_FIELD_HASHES;
}

/* Tells the visitor each field that a write has changed, if its entry has the form of a bulk patch. */
static void visit_patched_fields(const struct undo_rules *rules, const struct past_change *change,
                                 struct field_visitor visitor) {
  if (change->form != PAST_PATCH_BY_FILTER || change->previous == NULL || change->record == NULL) return;
  const struct slice from = store_record_body(change->previous), to = store_record_body(change->record);
  if (undo_is_json(rules, from) && undo_is_json(rules, to)) fields_compare(from, to, &visitor);
}

static void remember_field(void *argument, struct slice path, struct slice from, struct slice to) {
  struct bulk_guess *guess = argument;
  (void)from, (void)to;
  guess->patched_fields[hash_path(path)] = true;
  guess->has_patched_fields = true;
}

struct field_overlap {
  const struct bulk_guess *guess;
  bool has_patched, has_other;
};

static void look_up_field(void *argument, struct slice path, struct slice from, struct slice to) {
  struct field_overlap *overlap = argument;
  (void)from, (void)to;
  if (overlap->guess->patched_fields[hash_path(path)])
    overlap->has_patched = true;
  else
    overlap->has_other = true;
}

bool bulk_guess_is_other_patch(const struct bulk_guess *guess, const struct past_change *change) {
  if (!guess->has_patched_fields) return false;
  struct field_overlap overlap = {.guess = guess};
  visit_patched_fields(guess->rules, change, (struct field_visitor){look_up_field, &overlap});
  return overlap.has_other && !overlap.has_patched;
}

static struct bulk_end best_end(const struct bulk_guess *guess) {
  return guess->newest.score > guess->best.score ? guess->newest : guess->best;
}

uint64_t bulk_guess_end(const struct bulk_guess *guess) {
  return best_end(guess).revision;
}

/* Takes each write of the range in order, to find the small log entry that most likely ends its last bulk
 * change. */
void bulk_guess_visit(void *argument, const struct past_change *change) {
  struct bulk_guess *guess = argument;
  /* A table's filling is never undone. Large transactions count only if the first bulk change consists of
   * transactions; otherwise they are other clients' work. */
  if (change->origin.kind == ORIGIN_FILL) return;
  if (change->is_bulk && !guess->has_bulk) guess->keeps_transactions = change->form != PAST_TRANSACTIONS;
  if (change->form == PAST_TRANSACTIONS && guess->keeps_transactions) return;

  /* The bulk change continues, so no earlier entry was its end. */
  if (change->is_bulk) {
    guess->has_bulk = true;
    guess->best = guess->newest = (struct bulk_end){0};
    visit_patched_fields(guess->rules, change, (struct field_visitor){remember_field, guess});
  }

  /* An entry with a score may be the end. Any of its writes can still rule it out, by changing only fields
   * that the bulk patch has not. So it is compared with the best one only when the next candidate begins. */
  if (change->end_score == 0) return;
  if (change->revision != guess->newest.revision) {
    guess->best = best_end(guess);
    guess->newest = (struct bulk_end){change->revision, change->end_score};
  }
  if (bulk_guess_is_other_patch(guess, change)) guess->newest.score = 0;
}

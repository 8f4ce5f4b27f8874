#include "writes/bulk_delete.h"

#include "api/proposals.h"
#include "base/codec.h"

/* ---- Preparing an entry ---- */

static size_t matches_max(const struct bulk_delete *d) {
  return (size_t)COMMAND_BATCH_MAX >> d->halvings;
}

bool bulk_delete_has_enough(const struct bulk_delete *d, size_t matches_n) {
  return d->halvings > 0 && matches_n >= matches_max(d);
}

void bulk_delete_begin_entry(struct bulk_delete *d, const struct bulk_writer *w) {
  struct integrity *k = &d->integrity;
  const size_t n = k->is_in_parts ? 1 : smaller_of(w->ready_n, matches_max(d));
  d->matches.n = 0;
  for (size_t i = 0; i < n; i++) {
    const struct write *write = &w->writes[i];
    struct command *match = ARRAY_PUSH(d->matches);
    *match = (struct command){.type = COMMAND_DELETE, .collection = write->collection, .id = write->id};
    if (d->is_dry_run) continue;
    match->condition = COMMAND_IF_REVISION;
    match->revision = write->base->revision;
    writer_add_deleted_document(w, i, match);
  }
  k->dry_run = d->is_dry_run ? &d->deleted : NULL;
  k->wants_small_entry = n > 1 || (d->allows_parts && !d->is_dry_run && !k->is_in_parts);
}

/* Returns true if a refused entry can be tried again with fewer matches, or in parts. */
static bool make_smaller(struct bulk_delete *d, const struct error *error) {
  if (d->matches.n > 1) {
    while (matches_max(d) >= d->matches.n) d->halvings++;
    return true;
  }
  if (error->problem != PROBLEM_CASCADE_TOO_LARGE || d->integrity.is_in_parts ||
      !(d->allows_parts || d->is_dry_run))
    return false;
  d->integrity.is_in_parts = true;
  d->has_needed_parts = true;
  return true;
}

static enum integrity_verdict confirm(struct bulk_delete *d, struct exchange *x) {
  return d->confirms == NULL || d->confirms(d, x) ? INTEGRITY_HOLDS : INTEGRITY_MORE;
}

static enum integrity_verdict propose(struct bulk_delete *d, struct bulk_writer *w, struct exchange *x,
                                      struct error *error) {
  enum { ORIGIN_AND_KEY_BYTES_MAX = 160 };
  struct integrity *k = &d->integrity;
  struct command entry = {
      .type = COMMAND_TRANSACTION, .operations = k->operations, .operations_n = k->operations_n};
  enum integrity_verdict verdict;

  /* With atomic=false, the entry may have only children, and no match yet. */
  if (w->add_progress != NULL) w->add_progress(w, x, 0, k->has_writes ? d->matches.n : 0, &entry);
  if (entry.progress.n > 0 && command_size(&entry) + ORIGIN_AND_KEY_BYTES_MAX > CORACLE_RAFT_ENTRY_BYTES_MAX)
    verdict = cascade_refuse_too_large(CORACLE_RAFT_ENTRY_BYTES_MAX, "bytes", error);
  else
    verdict = confirm(d, x);
  if (verdict == INTEGRITY_HOLDS &&
      (!write_is_accepted(x, error) || !job_try_propose(x, x->call->job, &entry, 0, error)))
    verdict = INTEGRITY_GIVES_UP;
  integrity_free_operations(k);
  return verdict;
}

static enum integrity_verdict check_own_collection(struct bulk_delete *d, struct error *error) {
  struct integrity *k = &d->integrity;
  for (size_t i = 0; i < k->actions.all.n; i++) {
    const struct target *target = &k->cascade.targets.at[k->actions.all.at[i].target];
    const struct command *match = &d->matches.at[target->cause];
    if (target->fate != TARGET_DELETED ||
        !slice_equal(store_record_collection(target->record), match->collection))
      continue;
    const struct slice id = store_record_id(target->record);
    error_set(
        error, PROBLEM_STILL_REFERENCED,
        "The document \"%.*s\" was not deleted, because its cascade would also delete \"%.*s\" of the same "
        "collection. Delete or change that document first.",
        (int)match->id.n, match->id.at, (int)id.n, id.at);
    integrity_free_operations(k);
    return INTEGRITY_REFUSES;
  }
  return INTEGRITY_HOLDS;
}

enum integrity_verdict bulk_delete_step(struct bulk_delete *d, struct bulk_writer *w, struct exchange *x,
                                        size_t *budget, struct error *error) {
  struct integrity *k = &d->integrity;
  enum integrity_verdict verdict = integrity_step(k, x, d->matches.at, d->matches.n, budget, error);
  if (verdict == INTEGRITY_HOLDS && d->spares_own_collection) verdict = check_own_collection(d, error);
  if (verdict == INTEGRITY_MORE) return verdict;
  if (verdict == INTEGRITY_HOLDS) verdict = d->is_dry_run ? confirm(d, x) : propose(d, w, x, error);
  if (verdict == INTEGRITY_HOLDS) return verdict;

  const bool is_refused = verdict == INTEGRITY_REFUSES;
  if (verdict == INTEGRITY_MORE) {
    /* The caller has not confirmed the matches, so the filter must look at them again. */
    integrity_end_attempt(k, x->replica);
  } else if (is_refused && (error->problem == PROBLEM_PRECONDITION_FAILED ||
                            error->problem == PROBLEM_DOCUMENT_NOT_FOUND)) {
    /* A match has changed, so the filter must look at it again. */
    if (d->is_dry_run)
      integrity_end_attempt(k, x->replica);
    else
      integrity_restart(k, x);
    verdict = INTEGRITY_MORE;
  } else if (is_refused && make_smaller(d, error)) {
    integrity_end_attempt(k, x->replica);
    bulk_delete_begin_entry(d, w);
    return INTEGRITY_MORE;
  } else if (verdict != INTEGRITY_WAITS) {
    integrity_close(k, x->replica);
  }
  d->matches.n = 0;
  latches_release(&w->latches);
  writer_restart(w);
  return verdict;
}

/* ---- Counting ---- */

static void add_count(struct action_counts *counts, struct slice collection, enum target_fate fate,
                      uint64_t n) {
  size_t i = 0;
  while (i < counts->all.n && (counts->all.at[i].fate != fate ||
                               !slice_equal(slice_of_bytes(&counts->all.at[i].collection), collection)))
    i++;
  if (i == counts->all.n) {
    *ARRAY_PUSH(counts->all) = (struct action_count){.fate = fate};
    bytes_append_slice(&counts->all.at[i].collection, collection);
  }
  counts->all.at[i].n += n;
}

static void count_actions(struct action_counts *counts, const struct integrity *k) {
  for (size_t i = 0; i < k->actions.all.n; i++) {
    const struct target *target = &k->cascade.targets.at[k->actions.all.at[i].target];
    add_count(counts, store_record_collection(target->record), target->fate, 1);
  }
}

static void close_counts(struct action_counts *counts) {
  for (size_t i = 0; i < counts->all.n; i++) bytes_close(&counts->all.at[i].collection);
  ARRAY_CLOSE(counts->all);
}

void bulk_delete_write_counts(const struct bulk_delete *d, struct bytes *out) {
  struct action_counts sum = {0};
  for (size_t i = 0; i < d->counts.all.n; i++) {
    const struct action_count *count = &d->counts.all.at[i];
    add_count(&sum, slice_of_bytes(&count->collection), count->fate, count->n);
  }
  if (bulk_delete_is_under_way(d)) count_actions(&sum, &d->integrity);
  for (size_t i = 0; i < sum.all.n; i++) {
    const struct action_count *count = &sum.all.at[i];
    put_u8(out, count->fate == TARGET_NULLED);
    put_u8(out, (uint8_t)count->collection.n);
    bytes_append_slice(out, slice_of_bytes(&count->collection));
    put_u64(out, count->n);
  }
  close_counts(&sum);
}

void bulk_delete_read_counts(struct bulk_delete *d, struct slice counts) {
  for (struct reader r = reader_of(counts.at, counts.n); reader_left(&r) > 0;) {
    const enum target_fate fate = get_u8(&r) != 0 ? TARGET_NULLED : TARGET_DELETED;
    const struct slice collection = get_string8(&r);
    const uint64_t n = get_u64(&r);
    if (!reader_ok(&r)) return;
    add_count(&d->counts, collection, fate, n);
  }
}

void bulk_delete_count_logged_actions(struct bulk_delete *d, struct slice actions) {
  for (struct command action; command_next(&actions, &action);)
    add_count(&d->counts, action.collection, action.type == COMMAND_DELETE ? TARGET_DELETED : TARGET_NULLED,
              1);
}

void bulk_delete_ignore(struct bulk_delete *d, const struct api *api, struct slice collection,
                        struct slice id) {
  hash_table_add(&d->deleted, document_hash(api, collection, id), HASH_LAYOUT(struct ignored_document));
}

/* A collection that refers to none is reached by no cascade, so its documents need not be remembered. */
static void pretend_deletes(struct bulk_delete *d, const struct api *api) {
  const struct integrity *k = &d->integrity;
  for (size_t i = 0; i < k->operations_n; i++) {
    const struct command *operation = &k->operations[i];
    if (operation->type == COMMAND_DELETE &&
        references_from(k->cascade.references, operation->collection).n > 0)
      bulk_delete_ignore(d, api, operation->collection, operation->id);
  }
}

size_t bulk_delete_finish_entry(struct bulk_delete *d, const struct exchange *x) {
  struct integrity *k = &d->integrity;
  if (d->is_dry_run) pretend_deletes(d, x->api);
  count_actions(&d->counts, k);
  if (!k->has_writes) {
    integrity_end_part(k, x->replica);
    return 0;
  }
  const bool was_small =
      k->cascade.targets.n < COMMAND_CASCADE_MAX / 4 && k->actions.entry_bytes < LARGE_ENTRY_BYTES / 4;
  if (was_small && d->halvings > 0) d->halvings--;
  const size_t matches_n = d->matches.n;
  bulk_delete_abandon_entry(d, x->replica);
  return matches_n;
}

void bulk_delete_abandon_entry(struct bulk_delete *d, struct replica *replica) {
  integrity_close(&d->integrity, replica);
  d->matches.n = 0;
}

bool bulk_delete_has_counted(const struct bulk_delete *d, const struct exchange *x, struct slice collection,
                             struct slice id) {
  return d->deleted.n > 0 && hash_table_find(&d->deleted, document_hash(x->api, collection, id),
                                             HASH_LAYOUT(struct ignored_document)) != NULL;
}

static void append_counts(const struct bulk_delete *d, const char *name, enum target_fate fate,
                          struct bytes *out) {
  bool is_open = false;
  for (size_t i = 0; i < d->counts.all.n; i++) {
    if (d->counts.all.at[i].fate != fate) continue;
    if (!is_open) field_open_nested(out, name, "{");
    is_open = true;
    field_u64(out, bytes_text(&d->counts.all.at[i].collection), d->counts.all.at[i].n);
  }
  if (is_open) bytes_append_string(out, "}");
}

void bulk_delete_append_counts(const struct bulk_delete *d, struct bytes *out) {
  append_counts(d, "cascaded", TARGET_DELETED, out);
  append_counts(d, "nulled", TARGET_NULLED, out);
}

void bulk_delete_append_fields(const struct bulk_delete *d, struct bytes *out) {
  bulk_delete_append_counts(d, out);
  if (d->is_dry_run) field_bool(out, "dry_run", true);
  if (d->is_dry_run && d->has_needed_parts) field_bool(out, "too_large", true);
}

size_t bulk_delete_memory_bytes(const struct bulk_delete *d) {
  return integrity_memory_bytes(&d->integrity) + ARRAY_BYTES(d->matches) +
         d->deleted.capacity * sizeof(struct ignored_document);
}

void bulk_delete_close(struct bulk_delete *d, struct replica *replica) {
  integrity_close(&d->integrity, replica);
  close_counts(&d->counts);
  ARRAY_CLOSE(d->matches);
  hash_table_close(&d->deleted);
}

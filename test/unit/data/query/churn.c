#include "churn.h"

#include <stdio.h>

#include "store/internal.h"
#include "unit.h"

#define ITEMS slice_of("items")

enum { DOCUMENTS_MAX = 6, STAGED_OPERATIONS = COMMAND_SMALL_TRANSACTION_MAX + 1 };

struct round {
  struct churn *counts;
  struct replica *indexed, *plain;
  struct store *store;                                 /* of `indexed` */
  const struct store_record *documents[DOCUMENTS_MAX]; /* different ones, which a view keeps */
  size_t n;
};

static void write_both(const struct round *r, enum command_type type, const struct command *operations,
                       size_t n) {
  const struct command command = {.type = type, .operations = operations, .operations_n = n};
  if (r->plain != NULL) fake_replica_write(r->plain, &command);
  fake_replica_write(r->indexed, &command);
}

/* The first half deletes the documents, and the second creates them in the opposite order. */
static void make_operations(const struct round *r, struct command operations[2 * DOCUMENTS_MAX]) {
  for (size_t i = 0; i < r->n; i++) {
    struct command *put = &operations[2 * r->n - 1 - i];
    operations[i] =
        (struct command){.type = COMMAND_DELETE, .collection = ITEMS, .id = store_record_id(r->documents[i])};
    *put = operations[i];
    put->type = COMMAND_PUT;
    put->body = store_record_body(r->documents[i]);
  }
}

static void write_batch(const struct round *r) {
  struct command operations[2 * DOCUMENTS_MAX];
  make_operations(r, operations);
  write_both(r, COMMAND_BATCH, operations, 2 * r->n);
}

static void write_staged_transactions(const struct round *r) {
  struct command halves[2 * DOCUMENTS_MAX], operations[STAGED_OPERATIONS];
  char ids[STAGED_OPERATIONS][4];
  make_operations(r, halves);
  for (size_t i = 0; i < STAGED_OPERATIONS; i++) {
    snprintf(ids[i], sizeof ids[i], "%zu", i);
    operations[i] = (struct command){.type = COMMAND_PUT,
                                     .collection = slice_of("padding"),
                                     .id = slice_of(ids[i]),
                                     .body = slice_of("{}")};
  }
  for (size_t half = 0; half < 2; half++) {
    const size_t pauses = fake_replica_pauses(r->indexed);
    memcpy(operations, halves + half * r->n, r->n * sizeof *halves);
    write_both(r, COMMAND_TRANSACTION, operations, STAGED_OPERATIONS);
    r->counts->staged_transactions += fake_replica_pauses(r->indexed) > pauses;
  }
}

static size_t count_fallbacks(const struct store *store) {
  struct store_index index;
  size_t n = 0;
  for (size_t i = 0; store_index_at(store, i, &index); i++) n += index.skips_long_arrays;
  return n;
}

/* The writes that follow meet indexes that have deferred only some of their long arrays. */
static void fall_back(const struct round *r, size_t steps) {
  declared_indexes_unshare(&r->store->indexes);
  for (size_t i = 0; i < r->store->indexes.n; i++) {
    struct declared_index *index = &r->store->indexes.all[i];
    if (!index->is_ready || index->contents.entries.long_n == 0 || index->contents.entries.defers_all)
      continue;
    declared_index_fall_back(r->store, index);
    r->counts->fallbacks++;
  }
  store_build_indexes_step(r->store, steps);
}

static void return_from_fallback(const struct round *r, size_t steps) {
  const size_t n = count_fallbacks(r->store);
  store_set_account(r->store, memory_account_of(UINT64_MAX, UINT64_MAX, UINT64_MAX));
  r->counts->returns += count_fallbacks(r->store) < n;
  store_build_indexes_step(r->store, steps);
}

/* A lack of memory makes the store discard the indexes. */
static void begin_builds(const struct round *r, size_t steps) {
  while (store_give_way(r->store)) continue;
  write_batch(r);
  store_set_account(r->store, memory_account_of(UINT64_MAX, UINT64_MAX, UINT64_MAX));
  for (size_t i = 0; i < steps; i++) store_build_indexes_step(r->store, 1);
  bool has_begun = false;
  for (size_t i = 0; i < r->store->indexes.n; i++)
    has_begun |= r->store->indexes.all[i].contents.build != NULL;
  r->counts->writes_during_builds += has_begun;
}

/* Counts the documents whose number means another document in the view. */
static void count_reused_numbers(const struct round *r, const struct store_view *view) {
  struct field_index indexes[STORE_INDEXES_OF_ONE_MAX];
  if (store_view_field_indexes(view, ITEMS, indexes) == 0) return;
  for (size_t i = 0; i < r->n; i++) {
    const struct store_record *now = store_get(r->store, ITEMS, store_record_id(r->documents[i]));
    const struct store_record *then = number_table_find(indexes->values->numbers, now->number);
    r->counts->reused_numbers += then != NULL && then != r->documents[i];
  }
}

void churn_indexes(struct churn *counts, struct random *random, struct replica *indexed,
                   struct replica *plain) {
  struct round r = {counts, indexed, plain, (struct store *)(uintptr_t)replica_store(indexed), {0}, 0};
  const uint64_t count = store_count(r.store, ITEMS);
  if (count < DOCUMENTS_MAX) return;
  struct store_view *view = store_view_take_documents(r.store);
  const uint64_t first = record_tree_rank(&view->index, &(struct record_key){.collection = ITEMS});
  for (const uint64_t part = count / DOCUMENTS_MAX; r.n < DOCUMENTS_MAX; r.n++) {
    struct store_record *const *records;
    record_tree_run_at(&view->index, first + r.n * part + random_below(random, part), &records);
    r.documents[r.n] = records[0];
  }
  counts->reads_with_fallback += count_fallbacks(r.store) > 0;
  if (random_below(random, 16) == 0)
    fall_back(&r, random_below(random, count));
  else if (random_below(random, 2) == 0)
    return_from_fallback(&r, random_below(random, count));
  const bool builds = random_below(random, 12) == 0;
  if (builds) begin_builds(&r, random_below(random, 40 + count));
  if (random_below(random, 4) == 0)
    write_staged_transactions(&r);
  else
    write_batch(&r);
  if (!builds) count_reused_numbers(&r, view);
  store_view_free(view);

  struct slab_mover mover = {.moves_all = true};
  store_defragment_step(r.store, &mover, 1 + random_below(random, 200), UINT32_MAX);
  counts->moves += mover.moved;
}

void assert_all_churn_has_happened(const struct churn *counts) {
  assert_true(counts->moves > 0);
  assert_true(counts->reused_numbers > 0);
  assert_true(counts->staged_transactions > 0);
  assert_true(counts->writes_during_builds > 0);
  assert_true(counts->old_views > 0);
  assert_true(counts->fallbacks > 0 && counts->reads_with_fallback > 0 && counts->returns > 0);
}

/* Goal: an index that is built in bulk equals one that single writes have kept, whatever happens between the
 * slices of its build. A build ends under any writes, and stays within its slices and its memory.
 *
 * CORACLE_BUILD_SEEDS sets how many seeds the random test tries. */
#include <stdio.h>
#include <stdlib.h>

#include "base/random.h"
#include "store/account.h"
#include "store/index_build.h"
#include "store_images.h"
#include "unit.h"

#define ITEMS "items"

static const char *const names[] = {"*", "a", "a,text", "b.c", "tags", "tags,a"};
enum { NAMES_N = sizeof names / sizeof *names };

static void execute(struct store *store, struct command command) {
  outcome(store, store_revision(store) + 1, &command);
}

static struct command index_command(enum command_type type, const char *name) {
  return (struct command){.type = type, .collection = slice_of(ITEMS), .id = slice_of(name)};
}

static struct store_index index_of(const struct store *store, const char *name) {
  struct store_index index;
  assert_true(store_find_index(store, slice_of(ITEMS), slice_of(name), &index));
  return index;
}

/* Returns the work that it took. */
static size_t build_all(struct store *store) {
  size_t work = 0;
  while (!store_index_work_is_done(store)) work += store_build_indexes_step(store, 100);
  return work;
}

static void declare_all(struct store *store) {
  for (size_t i = 0; i < NAMES_N; i++) execute(store, index_command(COMMAND_DECLARE_INDEX, names[i]));
}

/* ---- Beside single writes ---- */

static void assert_same_version(const struct store_view *view, const struct store_record *built,
                                const struct store_record *kept) {
  assert_true(slice_equal(store_record_id(built), store_record_id(kept)));
  assert_ptr_equal(built,
                   record_tree_find(store_view_documents(view), slice_of(ITEMS), store_record_id(kept)));
}

static bool is_deferred(const struct field_tree *tree, const struct store_record *record) {
  struct field_cursor cursor = {.tree = tree};
  struct value_key part;
  struct field_key key;
  value_key_first(&part, KEY_DEFERRED);
  field_key_clear(&key);
  field_key_append(&key, &part);
  const uint64_t rank = field_tree_rank(tree, field_key_slice(&key), store_record_id(record));
  return rank > 0 &&
         slice_equal(store_record_id(field_cursor_document(&cursor, rank - 1)), store_record_id(record));
}

/* If the index has fallen back, one entry stands for all those of a long array. These come first. */
static void assert_same_tree(const struct store_view *view, const struct field_tree *built,
                             const struct field_tree *kept) {
  struct field_cursor a = {.tree = built}, b = {.tree = kept};
  uint64_t deferred_n = 0;
  while (deferred_n < field_tree_unknown_key_count(built) &&
         is_deferred(built, field_cursor_document(&a, deferred_n)))
    deferred_n++;
  uint64_t built_rank = deferred_n;
  for (uint64_t rank = 0; rank < field_tree_entry_count(kept); rank++) {
    struct field_key one, other;
    if (deferred_n > 0 && is_deferred(built, field_cursor_document(&b, rank))) continue;
    assert_true(built_rank < field_tree_entry_count(built));
    field_cursor_key(&a, built_rank, &one);
    field_cursor_key(&b, rank, &other);
    assert_true(slice_equal(field_key_slice(&one), field_key_slice(&other)));
    assert_same_version(view, field_cursor_document(&a, built_rank++), field_cursor_document(&b, rank));
  }
  assert_int_equal(built_rank, field_tree_entry_count(built));
}

/* Returns a hash of the ids that the index of words leaves, in whatever order. */
static struct state_hash candidates_of(const struct store_view *view, const char *words) {
  struct query query = {0};
  struct bytes fault = {0};
  struct word_reader reader;
  struct state_hash sum = {0};
  assert_true(query_set_search(&query, slice_of(words), &fault));
  assert_true(word_reader_open(&reader, store_view_word_index(view, slice_of(ITEMS)), &query));
  for (size_t budget = SIZE_MAX; !word_reader_is_at_end(&reader);) {
    const struct store_record *record = word_reader_next(&reader, &budget);
    if (record == NULL) continue;
    assert_same_version(view, record, record);
    state_hash_add(&sum, state_hash_of(store_record_id(record).at, record->id_bytes));
  }
  query_close(&query);
  return sum;
}

/* Compares the indexes that `a` has ready. `b` has them all. Frees both views. */
static void assert_same_views(struct store_view *a, struct store_view *b) {
  struct field_index some[STORE_INDEXES_OF_ONE_MAX], all[STORE_INDEXES_OF_ONE_MAX];
  const size_t n = store_view_field_indexes(a, slice_of(ITEMS), some);
  assert_int_equal(store_view_field_indexes(b, slice_of(ITEMS), all), NAMES_N - 1);
  for (size_t i = 0, k = 0; i < n; i++) {
    while (!slice_equal(some[i].name, all[k].name)) k++;
    assert_same_tree(a, some[i].values, all[k].values);
    assert_same_tree(a, some[i].elements, all[k].elements);
  }
  static const char *const searches[] = {"lamp", "p12", "oar7", "r31", "text"};
  const struct word_index *words = store_view_word_index(a, slice_of(ITEMS));
  for (size_t i = 0; words != NULL && i < sizeof searches / sizeof *searches; i++)
    assert_true(state_hash_equal(candidates_of(a, searches[i]), candidates_of(b, searches[i])));
  store_view_free(a);
  store_view_free(b);
}

static void assert_same_indexes(const struct store *built, const struct store *kept) {
  struct store_index index;
  assert_same_views(store_view_take_documents(built), store_view_take_documents(kept));
  for (size_t i = 0; store_index_at(built, i, &index); i++)
    if (index.is_ready) assert_int_equal(index.documents, store_count(built, slice_of(ITEMS)));
}

/* What has happened to the store that builds, in all seeds. */
static struct {
  uint64_t moves, old_views, staged_beside_builds, writes_while_numbering;
  uint64_t reused_numbers; /* that an old view has for another document */
  uint64_t recreated;      /* documents that a build holds under another number */
} seen;

struct twins {
  struct store *built, *kept;
  struct random random;
  uint64_t ids;
  struct store_view *old_built, *old_kept; /* of one earlier moment, or NULL */
};

/* Returns the table of numbers of the store that builds, or NULL. */
static const struct number_table *numbers_of(const struct twins *t) {
  for (size_t i = 0; i < t->built->indexes.n; i++)
    if (t->built->indexes.all[i].contents.entries.numbers != NULL)
      return t->built->indexes.all[i].contents.entries.numbers;
  return NULL;
}

static const struct number_table *held_numbers_of(const struct twins *t) {
  for (size_t i = 0; i < t->built->indexes.n; i++) {
    const struct index_build *build = t->built->indexes.all[i].contents.build;
    if (build != NULL && index_build_held_numbers(build) != NULL) return index_build_held_numbers(build);
  }
  return NULL;
}

static void note_creation(const struct twins *t, const struct store_record *record) {
  const struct number_table *numbers = numbers_of(t), *held = held_numbers_of(t);
  struct field_index old[STORE_INDEXES_OF_ONE_MAX];
  if (numbers == NULL) return;
  assert_true(number_table_has(numbers, record));
  seen.writes_while_numbering += numbers->documents < store_count(t->built, slice_of(ITEMS));
  if (held != NULL) assert_null(number_table_find(held, record->number));
  for (uint32_t number = 0; held != NULL && number < t->ids; number++) {
    const struct store_record *other = number_table_find(held, number);
    seen.recreated += other != NULL && slice_equal(store_record_id(other), store_record_id(record));
  }
  if (t->old_built == NULL || store_view_field_indexes(t->old_built, slice_of(ITEMS), old) == 0) return;
  const struct store_record *other = number_table_find(old->values->numbers, record->number);
  seen.reused_numbers += other != NULL && !slice_equal(store_record_id(other), store_record_id(record));
}

static void compare_and_renew_old_views(struct twins *t) {
  if (t->old_built != NULL) {
    seen.old_views += store_view_numbers(t->old_built)->revision < store_revision(t->built);
    assert_same_views(t->old_built, t->old_kept);
  }
  t->old_built = store_view_take_documents(t->built);
  t->old_kept = store_view_take_documents(t->kept);
}

static void apply_to_both(struct twins *t, struct command command) {
  execute(t->built, command);
  execute(t->kept, command);
  store_take_index_work_count(t->built); /* otherwise writes would leave their words pending */
  store_take_index_work_count(t->kept);
}

/* The collections "h" and "j" are the neighbours of the indexed one. */
static void write_at_random(struct twins *t, bool removes) {
  struct random *r = &t->random;
  struct bytes body = {0};
  char id[24];
  snprintf(id, sizeof id, "%d", (int)random_below(r, t->ids));
  const char *collection = random_below(r, 8) > 0 ? ITEMS : random_below(r, 2) == 0 ? "h" : "j";
  const int padding = random_below(r, 50) == 0 ? 1 << random_below(r, 16) : (int)random_below(r, 100);
  bytes_printf(&body, "{\"text\":\"%s%d\",%*s\"b\":{\"c\":%d},\"tags\":[0",
               random_below(r, 2) ? "lamp" : "oar", (int)random_below(r, 500), padding, "",
               (int)random_below(r, 3));
  for (uint64_t n = random_below(r, random_below(r, 4) == 0 ? 40 : 3); n > 0; n--)
    bytes_printf(&body, ",%d", (int)random_below(r, 200));
  bytes_printf(&body, "],\"%c\":%d}", random_below(r, 5) > 0 ? 'a' : 'z', (int)random_below(r, 1000) - 100);
  apply_to_both(t, removes ? delete_command(collection, id) : put_command(collection, id, bytes_text(&body)));
  const struct store_record *record = store_get(t->built, slice_of(ITEMS), slice_of(id));
  if (record != NULL && record->is_new && record->revision == store_revision(t->built))
    note_creation(t, record);
  bytes_close(&body);
}

/* Deletes, replaces and creates documents. Views that are taken between its steps have none of that. */
static void stage_transaction(struct twins *t) {
  enum { N = COMMAND_SMALL_TRANSACTION_MAX + 1, STEP_WORK = 400 };
  struct command operations[N];
  char ids[N][24], bodies[N][64];
  const uint64_t first = random_below(&t->random, t->ids);
  for (size_t i = 0; i < N; i++) {
    snprintf(ids[i], sizeof ids[i], "%d", (int)(first + i));
    snprintf(bodies[i], sizeof bodies[i], "{\"a\":%d,\"tags\":[0,7]}", (int)random_below(&t->random, 9));
    const char *collection = first + i < t->ids ? ITEMS : "j";
    const bool exists = store_get(t->kept, slice_of(collection), slice_of(ids[i])) != NULL;
    operations[i] = exists && i % 3 == 0 ? delete_command(collection, ids[i])
                                         : put_command(collection, ids[i], bodies[i]);
  }
  const struct command all = {.type = COMMAND_TRANSACTION, .operations = operations, .operations_n = N};
  struct bytes entry = {0};
  struct store_result result;
  command_encode(&all, bytes_reserve(&entry, command_size(&all)));
  for (size_t step = 0; store_apply_in_steps(t->built, store_revision(t->built) + 1, entry.data,
                                             command_size(&all), STEP_WORK, &result) != 0;
       step++) {
    assert_non_null(t->built->staged);
    store_take_index_work_count(t->built);
    seen.staged_beside_builds += held_numbers_of(t) != NULL;
    if (step == 2) compare_and_renew_old_views(t);
  }
  assert_int_equal(result.outcome, STORE_DONE);
  store_result_close(&result);
  bytes_close(&entry);
  execute(t->kept, all);
  store_take_index_work_count(t->built);
  build_all(t->kept); /* signs the words that it has left pending */
}

static void move_records(struct twins *t) {
  struct slab_mover mover = {.moves_all = true};
  store_defragment_step(t->built, &mover, 20, UINT32_MAX);
  seen.moves += mover.moved;
}

static void disturb(struct twins *t) {
  struct random *r = &t->random;
  const uint64_t what = random_below(r, 10000);
  const char *name = names[random_below(r, NAMES_N)];
  if (what < 1)
    apply_to_both(t, drop_command(ITEMS));
  else if (what < 5)
    apply_to_both(t, drop_command("h"));
  else if (what < 12)
    execute(t->built, index_command(COMMAND_REMOVE_INDEX, name));
  else if (what < 100)
    execute(t->built, index_command(COMMAND_DECLARE_INDEX, name));
  else if (what < 106)
    store_set_account(t->built, memory_account_of(random_below(r, 4) * 100 * t->ids,
                                                  random_below(r, 4) == 0 ? 0 : UINT64_MAX, UINT64_MAX));
  else if (what < 200)
    store_set_account(t->built, memory_account_of(UINT64_MAX, UINT64_MAX, UINT64_MAX));
  else if (what < 2500)
    write_at_random(t, random_below(r, 3) == 0);
  else if (what < 4000)
    move_records(t);
  else if (what < 4015)
    stage_transaction(t);
  else if (what < 4030)
    compare_and_renew_old_views(t);
  store_step(t->built, 5);
  store_step(t->kept, 5);
}

static void run_seed(uint64_t seed) {
  struct twins t = {.built = store_new(test_hash_key),
                    .kept = store_new(test_hash_key),
                    .random = {seed},
                    .ids = seed % 2 == 0 ? 1200 : 100};
  declare_all(t.kept);
  build_all(t.kept);
  for (int round = 0; round < 4; round++) {
    for (size_t i = 0; i < NAMES_N; i++) execute(t.built, index_command(COMMAND_REMOVE_INDEX, names[i]));
    while (store_count(t.kept, slice_of(ITEMS)) < t.ids / 2) write_at_random(&t, false);
    declare_all(t.built);
    for (int step = 1; !store_index_work_is_done(t.built); step++) {
      disturb(&t);
      store_build_indexes_step(t.built, round % 2 == 0 ? 1 : 1 + random_below(&t.random, 20));
      if (step % 1000 == 0) assert_same_indexes(t.built, t.kept);
    }
    assert_same_indexes(t.built, t.kept);
    for (size_t i = 0; i < 2 + NAMES_N; i++) { /* long arrays come back in one index for each account */
      store_set_account(t.built, memory_account_of(UINT64_MAX, UINT64_MAX, UINT64_MAX));
      build_all(t.built);
    }
    for (size_t i = 0; i < t.built->indexes.n; i++)
      assert_int_equal(t.built->indexes.all[i].contents.entries.deferred_n, 0);
    compare_and_renew_old_views(&t);
    for (int i = 0; i < 100; i++) write_at_random(&t, i % 2 == 0);
    assert_same_indexes(t.built, t.kept);
  }
  execute(t.built, index_command(COMMAND_REMOVE_INDEX, "a"));
  declare_all(t.built);
  store_build_indexes_step(t.built, 50);
  while (!store_free_step(t.built, 3)) continue;
  store_free(t.kept);
  assert_same_views(t.old_built, t.old_kept);
}

TEST(a_build_equals_single_writes) {
  const char *seeds = getenv("CORACLE_BUILD_SEEDS");
  for (uint64_t seed = 1; seed <= (seeds != NULL ? strtoull(seeds, NULL, 10) : 6); seed++) {
    print_message("seed %d\n", (int)seed);
    run_seed(seed);
  }
  assert_true(seen.moves > 0 && seen.old_views > 0 && seen.staged_beside_builds > 0);
  assert_true(seen.writes_while_numbering > 0 && seen.reused_numbers > 0 && seen.recreated > 0);
}

/* ---- Work and memory ---- */

static void put_numbered(struct store *store, int number, int padding) {
  struct bytes body = {0};
  char id[16];
  snprintf(id, sizeof id, "%06d", number);
  bytes_printf(&body, "{\"text\":\"%*s\",\"a\":%d,\"tags\":[%d]}", padding, "", number * 7919 % 100003,
               number % 9);
  execute(store, put_command(ITEMS, id, bytes_text(&body)));
  bytes_close(&body);
}

static struct store *store_of(int documents, int padding) {
  struct store *store = store_new(test_hash_key);
  for (int i = 0; i < documents; i++) put_numbered(store, i, padding);
  return store;
}

TEST(each_document_is_read_once_for_all_indexes) {
  struct store *one = store_of(400, 10000), *five = store_of(400, 10000);
  execute(one, index_command(COMMAND_DECLARE_INDEX, "b.c"));
  declare_all(five);
  execute(five, index_command(COMMAND_REMOVE_INDEX, "*"));
  assert_true(build_all(five) < build_all(one) * 3 / 2);
  store_free(one);
  store_free(five);
}

TEST(a_build_ends_although_writes_are_faster) {
  enum { DOCUMENTS = 200 };
  struct store *store = store_of(DOCUMENTS, 0);
  execute(store, index_command(COMMAND_DECLARE_INDEX, "a"));
  for (int step = 0; !index_of(store, "a").is_ready; step++) {
    assert_true(step < 2 * DOCUMENTS);
    store_build_indexes_step(store, 1);
    for (int i = 0; i < 10; i++) put_numbered(store, (10 * step + i) % DOCUMENTS, 0);
  }
  store_free(store);
}

TEST(steps_are_short_and_memory_stays_near_the_final) {
  enum { DOCUMENTS = 20000, STEP = 50 };
  struct store *store = store_of(DOCUMENTS, 0);
  uint64_t peak_bytes = 0, bytes = 0;
  size_t steps = 0;
  declare_all(store);
  for (; !store_index_work_is_done(store); steps++) {
    assert_in_range(store_build_indexes_step(store, STEP), 0, STEP + 5);
    bytes = 0;
    for (size_t i = 0; i < NAMES_N; i++) bytes += index_of(store, names[i]).memory_bytes;
    if (bytes > peak_bytes) peak_bytes = bytes;
  }
  assert_true(steps > DOCUMENTS / STEP);
  assert_in_range(peak_bytes, bytes, bytes * 6 / 5);
  store_free(store);
}

TEST(an_index_that_fits_does_not_wait_for_one_that_does_not) {
  struct store *store = store_of(1000, 100);
  execute(store, index_command(COMMAND_DECLARE_INDEX, "a,text"));
  execute(store, index_command(COMMAND_DECLARE_INDEX, "b.c"));
  store_set_account(store, memory_account_of(50000, UINT64_MAX, UINT64_MAX));
  assert_int_equal(store_count_index_builds(store), 2);
  build_all(store);
  assert_true(index_of(store, "a,text").lacks_memory);
  assert_true(index_of(store, "b.c").is_ready);
  assert_int_equal(store_count_index_builds(store), 0);
  store_free(store);
}

TEST(a_build_lets_go_of_old_documents_when_memory_is_short) {
  struct store *store = store_of(1000, 0);
  struct store_record *old = store_record_ref(store_get(store, slice_of(ITEMS), slice_of("000500")));
  execute(store, index_command(COMMAND_DECLARE_INDEX, "a"));
  while (index_of(store, "a").documents == 0) store_build_indexes_step(store, 1);
  put_numbered(store, 500, 1);
  assert_int_equal(old->references, 2);
  store_set_account(store, memory_account_of(0, UINT64_MAX, UINT64_MAX));
  assert_true(index_of(store, "a").lacks_memory);
  build_all(store);
  assert_int_equal(old->references, 1);
  store_record_unref(old);
  store_free(store);
}

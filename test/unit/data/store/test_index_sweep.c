/* Goal: a transaction that sweeps leaves the same indexes as one that searches for each entry, and readers
 * see the old ones until its last step. Method: one store applies random transactions in steps, and its twin
 * applies them at once. Builds, evictions, drops, moves and single writes come in between. */
#include <inttypes.h>
#include <stdio.h>

#include "base/random.h"
#include "store/index_build.h"
#include "store_commands.h"
#include "unit.h"

#define ITEMS slice_of("items")

enum { SEEDS = 2, ROUNDS = 10, IDS = 1500, WRITES_MAX = 700, WORK = 64 };

static const char *const names[] = {"n", "group", "group,n", "tags", "tags,lines.*.x", "mail", "long", "*"};
enum { NAMES = sizeof names / sizeof *names };

static struct {
  uint64_t seed, revision;
  struct random random;
  struct store *stepped, *twin;
  struct command writes[IDS];
  char ids[IDS][8], bodies[IDS][320];
  size_t sweeps, sweeps_beside_builds, evictions, rejections;
} w;

static size_t below(size_t n) {
  return (size_t)random_below(&w.random, n);
}

/* ---- Comparing ---- */

static void assert_same_trees(const struct field_tree *a, const struct field_tree *b) {
  if (a->entries != b->entries)
    fail_msg("seed %" PRIu64 ": %" PRIu64 " entries, not %" PRIu64, w.seed, a->entries, b->entries);
  struct field_cursor in_a = {.tree = a}, in_b = {.tree = b};
  for (uint64_t rank = 0; rank < a->entries; rank++) {
    struct field_key key, other;
    field_cursor_key(&in_a, rank, &key);
    field_cursor_key(&in_b, rank, &other);
    const struct store_record *record = field_cursor_document(&in_a, rank);
    if (!slice_equal(field_key_slice(&key), field_key_slice(&other)) ||
        !slice_equal(store_record_body(record), store_record_body(field_cursor_document(&in_b, rank))) ||
        field_tree_rank(a, field_key_slice(&key), store_record_id(record)) != rank + 1)
      fail_msg("seed %" PRIu64 ": entry %" PRIu64 " differs", w.seed, rank);
  }
}

/* Compares the indexes that are ready in both views. Long arrays are deferred at different times. */
static void assert_same_indexes(const struct store_view *view, const struct store_view *twin) {
  struct field_index a[STORE_INDEXES_OF_ONE_MAX], b[STORE_INDEXES_OF_ONE_MAX];
  const size_t a_n = store_view_field_indexes(view, ITEMS, a), b_n = store_view_field_indexes(twin, ITEMS, b);
  for (size_t i = 0; i < a_n; i++) {
    assert_int_equal(a[i].values->entries, store_view_count(twin, ITEMS));
    for (size_t j = 0; j < b_n; j++) {
      if (!slice_equal(a[i].name, b[j].name)) continue;
      assert_same_trees(a[i].values, b[j].values);
      assert_same_trees(a[i].first_elements, b[j].first_elements);
      if (!slice_is(a[i].name, "long")) assert_same_trees(a[i].elements, b[j].elements);
      if (a[i].caseless != NULL && b[j].caseless != NULL) assert_same_trees(a[i].caseless, b[j].caseless);
    }
  }
}

static void assert_readers_agree(void) {
  struct store_view *view = store_view_take_documents(w.stepped), *twin = store_view_take_documents(w.twin);
  assert_same_indexes(view, twin);
  store_view_free(view);
  store_view_free(twin);
}

static void assert_counts_are_right(void) {
  struct store_index index;
  for (size_t i = 0; store_collection_index_at(w.stepped, ITEMS, i, &index); i++)
    assert_true(!index.is_ready || index.documents == store_count(w.stepped, ITEMS));
  const struct number_table *numbers = declared_indexes_numbers(&w.stepped->indexes, ITEMS);
  assert_true(numbers == NULL || numbers->documents <= store_count(w.stepped, ITEMS));
  assert_true(state_hash_equal(store_state_hash(w.stepped), store_state_hash(w.twin)));
}

/* ---- Writing ---- */

static void apply_to_both(const struct command *command) {
  w.revision++;
  assert_int_equal(outcome(w.stepped, w.revision, command), outcome(w.twin, w.revision, command));
}

static struct command put_of(size_t id, size_t mail) {
  const bool is_long = w.seed % 2 == 0 && below(50) == 0;
  snprintf(w.bodies[id], sizeof w.bodies[id],
           "{\"id\":\"%04zu\",\"n\":%zu,\"group\":\"%c%zu\",\"tags\":[%zu,%zu],\"lines\":[{\"x\":%zu}],"
           "\"mail\":\"m%zu\",\"long\":[%s1]}",
           id, id + below(3), below(2) ? 'g' : 'G', below(5), below(9), below(400), below(20), mail,
           is_long ? "2,3,4,5,6,7,8,9,2,3,4,5,6,7,8,9,2,3,4,5,6,7,8,9,2,3,4,5,6,7,8,9,0," : "");
  return put_command("items", w.ids[id], w.bodies[id]);
}

static bool exists(size_t id) {
  return store_get(w.twin, ITEMS, slice_of(w.ids[id])) != NULL;
}

static void refill(void) {
  for (size_t id = 0; id < IDS; id++) {
    if (exists(id) || below(4) == 0) continue;
    const struct command command = put_of(id, id);
    apply_to_both(&command);
  }
}

static void change_index(enum command_type type, const char *name) {
  apply_to_both(&(struct command){.type = type, .collection = ITEMS, .id = slice_of(name)});
}

static void build(struct store *store, size_t steps) {
  for (size_t i = 0; i < steps && !store_index_work_is_done(store); i++)
    store_build_indexes_step(store, WORK);
}

/* Mostly deletes, of a range or scattered. Seldom, the unique index rejects the last write. */
static struct command draw_transaction(void) {
  const size_t stride = 1 + below(4);
  size_t n = 0, id = below(IDS / 2);
  for (; id < IDS && n < WRITES_MAX; id += 1 + below(stride))
    w.writes[n++] = exists(id) && below(10) > 0 ? delete_command("items", w.ids[id]) : put_of(id, id);
  if (below(8) == 0) {
    w.writes[n++] = put_command("items", "one", "{\"mail\":\"taken\"}");
    w.writes[n++] = put_command("items", "other", "{\"mail\":\"taken\"}");
  }
  return (struct command){.type = COMMAND_TRANSACTION, .operations = w.writes, .operations_n = n};
}

static void count_sweep(void) {
  bool sweeps = false, builds = false;
  for (size_t i = 0; i < w.stepped->indexes.n; i++) {
    sweeps |= w.stepped->indexes.all[i].is_swept;
    builds |= w.stepped->indexes.all[i].contents.build != NULL;
  }
  w.sweeps += sweeps;
  w.sweeps_beside_builds += sweeps && builds;
}

static void transact(void) {
  const struct command command = draw_transaction();
  const size_t bytes = command_size(&command), evicts_at = below(4) == 0 ? below(30) : SIZE_MAX;
  struct store_view *before = store_view_take_documents(w.stepped);
  struct store_view *twin_before = store_view_take_documents(w.twin);
  struct store_result result;
  uint8_t *entry = malloc(bytes);
  command_encode(&command, entry);
  w.revision++;
  for (size_t step = 0; store_apply_in_steps(w.stepped, w.revision, entry, bytes, WORK, &result) != 0;
       step++) {
    store_take_index_work_count(w.stepped);
    if (step == 0) count_sweep();
    if (step % 16 == 5) assert_readers_agree();
    for (size_t i = 0; step == evicts_at && i < 4; i++) w.evictions += store_give_way(w.stepped);
    store_build_indexes_step(w.stepped, WORK);
  }
  assert_int_equal(result.outcome, outcome(w.twin, w.revision, &command));
  w.rejections += result.outcome != STORE_DONE;
  assert_same_indexes(before, twin_before);
  store_view_free(before);
  store_view_free(twin_before);
  store_result_close(&result);
  free(entry);
}

static void run_seed(uint64_t seed) {
  w.seed = w.random.state = seed;
  w.revision = 0;
  w.stepped = store_new(test_hash_key);
  w.twin = store_new(test_hash_key);
  apply_to_both(&(struct command){
      .type = COMMAND_DECLARE_UNIQUE, .collection = ITEMS, .id = slice_of("mail"), .unique = UNIQUE_ASCII});
  for (size_t i = 0; i < NAMES; i++) change_index(COMMAND_DECLARE_INDEX, names[i]);
  for (size_t round = 0; round < ROUNDS; round++) {
    if (below(12) == 0) apply_to_both(&(struct command){.type = COMMAND_DROP, .collection = ITEMS});
    if (round == 0 || below(3) > 0) refill();
    store_set_account(w.stepped, memory_account_of(UINT64_MAX, UINT64_MAX, UINT64_MAX));
    build(w.stepped, SIZE_MAX);
    const char *name = names[below(5)];
    if (below(2) == 0) change_index(COMMAND_REMOVE_INDEX, name);
    change_index(below(3) == 0 ? COMMAND_DECLARE_CASELESS_ORDER : COMMAND_DECLARE_INDEX, name);
    build(w.stepped, below(30));
    build(w.twin, SIZE_MAX);
    store_defragment_step(w.stepped, &(struct slab_mover){.moves_all = true}, below(2000), UINT32_MAX);
    transact();
    assert_counts_are_right();
    build(w.stepped, SIZE_MAX);
    assert_readers_agree();
  }
  store_free(w.stepped);
  store_free(w.twin);
}

TEST(a_sweep_leaves_what_searches_leave) {
  for (size_t id = 0; id < IDS; id++) snprintf(w.ids[id], sizeof w.ids[id], "%04zu", id);
  for (uint64_t seed = 1; seed <= SEEDS; seed++) run_seed(seed);
  assert_true(w.sweeps > SEEDS * ROUNDS / 2);
  assert_true(w.sweeps_beside_builds > 0 && w.evictions > 0 && w.rejections > 0);
}

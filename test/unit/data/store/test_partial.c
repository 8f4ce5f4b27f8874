/* Goal: a partial store gives the outcomes, counts and wanted documents of a whole one, and holds little
 * else. Method: a whole store applies random commands of every type. A partial store starts from its image at
 * a random revision, and must repeat each later result. CORACLE_PARTIAL_SEEDS sets the number of runs. */
#include "store/partial.h"

#include "base/codec.h"
#include "base/random.h"
#include "store/image.h"
#include "store/unique.h"
#include "store_commands.h"
#include "unit.h"

#include <stdio.h>

enum { REVISIONS = 300, WRITES_MAX = COMMAND_SMALL_TRANSACTION_MAX + 1 };
static const char *const collections[] = {"a", "b", "c"}, *const indexes[] = {"v", "w", "v,w"};

static enum partial_hold wants_some_of_a(void *argument, struct slice collection, struct slice id,
                                         uint64_t revision) {
  (void)argument;
  if (!slice_is(collection, "a") || id.at[0] > '2') return HOLD_NOTHING;
  return revision % 3 == 0 ? HOLD_STUB : HOLD_BODY;
}

static struct partial *partial_after(const struct store *start, uint64_t mentions_bytes_max) {
  return partial_new(&(struct partial_options){wants_some_of_a, NULL, mentions_bytes_max}, start);
}

static struct bytes encoded(const struct command *command) {
  struct bytes out = {0};
  command_encode(command, bytes_reserve(&out, command_size(command)));
  out.n = command_size(command);
  return out;
}

static void foresee(struct partial *partial, uint64_t revision, const struct command *command) {
  struct bytes entry = encoded(command);
  partial_foresee(partial, revision, entry.data, entry.n);
  bytes_close(&entry);
}

/* Frees the view. */
static struct store *load_partially(struct store_view *view, struct partial *partial) {
  struct image_encoder *encoder = image_encoder_new(view);
  struct image_decoder *decoder = image_decoder_new(test_hash_key);
  struct store *store;
  uint8_t block[1000];
  store_make_partial(image_decoder_store(decoder), partial);
  for (size_t at = 0, n; (n = image_encoder_read(encoder, at, block, sizeof block)) > 0; at += n)
    assert_int_equal(image_decoder_feed(decoder, block, n), 0);
  assert_int_equal(image_decoder_finish(decoder, &store), 0);
  image_decoder_free(decoder);
  image_encoder_free(encoder);
  store_view_free(view);
  return store;
}

/* ---- Random commands ---- */

struct run {
  struct random random;
  struct store *whole;
  unsigned ids_n, values_n;
  struct command writes[WRITES_MAX];
  char ids[WRITES_MAX][12], bodies[WRITES_MAX][1200];
  struct command_once once, shared;
};

static unsigned draw(struct run *run, unsigned n) {
  return (unsigned)random_below(&run->random, n);
}

static struct command random_write(struct run *run, size_t i, unsigned id, bool is_plain) {
  char *body = run->bodies[i];
  snprintf(run->ids[i], sizeof run->ids[i], "%u", id);
  /* The length decides how far a step of a check comes. */
  int n = sprintf(body, "{\"p\":\"%*s\",\"v\":", draw(run, 4) == 0 ? 600 : 0, "");
  n += sprintf(body + n, "\"%c", "xX"[draw(run, 2)]);
  n += sprintf(body + n, "%u\",\"w\":[", draw(run, run->values_n));
  for (unsigned k = draw(run, 3); k > 0; k--) n += sprintf(body + n, "%u,", draw(run, run->values_n));
  for (unsigned k = draw(run, 300) == 0 ? UNIQUE_VALUES_MAX : 0; k > 0; k--) n += sprintf(body + n, "1,");
  sprintf(body + n, "null]}");
  const char *collection = draw(run, 40) == 0 ? TOKENS_COLLECTION : collections[draw(run, 3)];
  const bool deletes = !is_plain && draw(run, 6) == 0;
  struct command write =
      deletes ? delete_command(collection, run->ids[i]) : put_command(collection, run->ids[i], body);
  if (is_plain) return write;
  if (draw(run, 4) == 0) write.condition = draw(run, 1 + (deletes ? COMMAND_IF_REVISION : COMMAND_IF_BASE));
  const struct store_record *current = store_get(run->whole, write.collection, write.id);
  if (write.condition == COMMAND_IF_REVISION || write.condition == COMMAND_IF_BASE)
    write.revision = current != NULL && draw(run, 4) > 0 ? current->revision : 1;
  const uint64_t lasts_ms[] = {300, COMMAND_LASTS_IF_NEW | 300, COMMAND_LASTS_KEEP, COMMAND_LASTS_AS_BEFORE};
  if (!deletes && draw(run, 4) == 0) write.lasts_ms = lasts_ms[draw(run, 4)];
  return write;
}

static struct command random_change(struct run *run) {
  if (draw(run, 80) == 0) return drop_command(collections[draw(run, 3)]);
  if (draw(run, 2) == 0) return random_write(run, 0, draw(run, run->ids_n), false);
  const bool is_batch = draw(run, 2);
  const unsigned first = draw(run, run->ids_n), n = draw(run, 200) == 0 ? WRITES_MAX : 1 + draw(run, 4);
  for (unsigned i = 0; i < n; i++)
    run->writes[i] = random_write(run, i, first + (is_batch ? draw(run, n) : i), n == WRITES_MAX);
  return (struct command){
      .type = is_batch ? COMMAND_BATCH : COMMAND_TRANSACTION, .operations = run->writes, .operations_n = n};
}

/* The switch has no default, so a new type of command must be added here. */
static struct command random_command(struct run *run, uint64_t revision) {
#define X(type, number, layout, name) COMMAND_##type,
  static const enum command_type types[] = {COMMAND_TYPES(X)};
#undef X
  struct command c = {.type =
                          draw(run, 4) == 0 ? types[draw(run, sizeof types / sizeof *types)] : COMMAND_PUT};
  if (revision <= 3) c.type = COMMAND_DECLARE_UNIQUE;
  c.collection = slice_of(collections[draw(run, 3)]);
  c.id = slice_of(indexes[draw(run, 3)]);
  c.unique = 1 + draw(run, 2);
  if (draw(run, 4) == 0) store_next_unique_step(run->whole, &c);
  c.work = (uint16_t)(1 + draw(run, 30));
  switch (c.type) {
  case COMMAND_MORE_INDEXES:
    c.type = COMMAND_DECLARE_UNIQUE;
    c.has_high_limits = true;
    return c;
  case COMMAND_DECLARE_INDEX:
  case COMMAND_REMOVE_INDEX:
  case COMMAND_DECLARE_CASELESS_ORDER:
  case COMMAND_DECLARE_UNIQUE:
  case COMMAND_CHECK_UNIQUE:
    return c;
  case COMMAND_DECLARE_SCHEMA:
  case COMMAND_DECLARE_SEARCH:
  case COMMAND_DECLARE_REFERENCES:
    return (struct command){
        .type = c.type, .collection = c.collection, .body = slice_of("{\"fields\":{\"v\":1}}")};
  case COMMAND_REMOVE_SCHEMA:
  case COMMAND_REMOVE_SEARCH:
  case COMMAND_REMOVE_REFERENCES:
    return (struct command){.type = c.type, .collection = c.collection};
  case COMMAND_RAISE_PROTOCOL:
    return (struct command){.type = c.type, .protocol = PROTOCOL_MORE_INDEXES};
  case COMMAND_RAISE_COUNTER:
    return (struct command){.type = c.type, .collection = c.collection, .counter = draw(run, 10)};
  case COMMAND_FORGET_KEYS:
  case COMMAND_ABANDON_CHANGE:
    return (struct command){.type = c.type, .revision = draw(run, (unsigned)revision)};
  case COMMAND_MARK:
    return (struct command){.type = c.type, .mark = {.term = revision, .id = revision}};
  case COMMAND_FORGET:
  case COMMAND_CLOCK:
    return (struct command){.type = c.type, .clock_ms = 10 * revision};
  case COMMAND_PUT:
  case COMMAND_DELETE:
  case COMMAND_TRANSACTION:
  case COMMAND_LARGE_TRANSACTION:
  case COMMAND_HUGE_TRANSACTION:
  case COMMAND_PROGRESS:
  case COMMAND_BATCH:
  case COMMAND_DROP:
  case COMMAND_ONCE:
  case COMMAND_SCOPED_ONCE:
  case COMMAND_LASTING:
  case COMMAND_ORIGIN:
  case COMMAND_UNDOES:
  case COMMAND_NOTES:
    break;
  }
  c = random_change(run);
  c.clock_ms = 10 * revision;
  c.origin.kind = draw(run, 2) == 0 && command_takes_origin(&c) ? ORIGIN_RESTORE : ORIGIN_NONE;
  const unsigned request = draw(run, 4) == 0;
  run->once = once_of(draw(run, 400), request);
  run->shared = once_of(draw(run, 400), request);
  if (draw(run, 2) == 0) c.once = &run->once;
  if (c.once != NULL && draw(run, 2) == 0) c.shared_key = run->shared.key;
  return c;
}

/* ---- The comparison ---- */

static void describe_record(const struct store_record *r, bool is_violation, struct bytes *out) {
  if (r == NULL) return;
  bytes_append_slice(out, store_record_id(r));
  put_u64(out, r->revision);
  put_u64(out, store_record_expires_ms(r));
  if (is_violation ||
      wants_some_of_a(NULL, store_record_collection(r), store_record_id(r), r->revision) == HOLD_BODY)
    bytes_append_slice(out, store_record_body(r));
}

/* Applies an entry, and returns all that must be equal in both stores. The first byte is the outcome. */
static struct bytes apply_and_describe(struct store *store, uint64_t revision, const struct bytes *entry) {
  struct bytes out = {0};
  struct store_result r;
  assert_int_equal(store_apply(store, revision, entry->data, entry->n, &r), 0);
  const uint64_t numbers[] = {r.outcome,
                              r.revision,
                              r.replayed,
                              r.failed,
                              r.failed_outcome,
                              store_clock_ms(store),
                              store_client_documents(store) + store_count_omitted(store, slice_of(""))};
  for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) put_u64(&out, numbers[i]);
  describe_record(r.record, outcome_is_violation(r.outcome), &out);
  for (size_t i = 0; i < r.operations_n; i++) {
    put_u64(&out, r.operations[i].outcome);
    describe_record(r.operations[i].record, outcome_is_violation(r.operations[i].outcome), &out);
  }
  store_result_close(&r);
  for (size_t i = 0; i < 3; i++) {
    const struct slice collection = slice_of(collections[i]);
    put_u64(&out, store_count(store, collection) + store_count_omitted(store, collection));
    put_u64(&out, store_count_collection_indexes(store, collection));
    for (size_t k = 0; k < 3; k++) {
      const struct store_unique unique = store_find_unique(store, collection, slice_of(indexes[k]));
      put_u64(&out, unique.unchecked << 4 | unique.enforced << 2 | unique.checking);
    }
  }
  const struct store_record *at = revision % 20 == 0 ? store_after(store, slice_of("a"), slice_of("")) : NULL;
  for (; at != NULL && store_record_id(at).at[0] <= '2';
       at = store_after(store, slice_of("a"), store_record_id(at)))
    describe_record(at, false, &out);
  return out;
}

TEST(test_random_commands_have_the_outcomes_of_a_whole_store) {
  static struct run run;
  const char *seeds = getenv("CORACLE_PARTIAL_SEEDS");
  uint64_t omitted = 0, outcomes = 0;
  for (uint64_t seed = 1; seed <= (seeds != NULL ? strtoull(seeds, NULL, 10) : 150); seed++) {
    struct bytes entries[REVISIONS + 1], expected[REVISIONS + 1];
    struct store_view *view = NULL;
    struct partial *partial = NULL;
    run.random = (struct random){seed};
    run.whole = store_new(test_hash_key);
    run.ids_n = 10u << draw(&run, 6);
    run.values_n = 50u << draw(&run, 9);
    const uint64_t start = seed % 8 == 0 ? 0 : draw(&run, REVISIONS);
    for (uint64_t revision = 1; revision <= REVISIONS; revision++) {
      if (revision == start + 1) {
        view = store_view_take(run.whole);
        partial = partial_after(run.whole, 64u << draw(&run, 12));
      }
      const struct command command = random_command(&run, revision);
      entries[revision] = encoded(&command);
      if (revision > start) foresee(partial, revision, &command);
      expected[revision] = apply_and_describe(run.whole, revision, &entries[revision]);
    }
    struct store *store = load_partially(view, partial);
    for (uint64_t revision = start + 1; revision <= REVISIONS; revision++) {
      struct bytes found = apply_and_describe(store, revision, &entries[revision]);
      if (!slice_equal(slice_of_bytes(&found), slice_of_bytes(&expected[revision])))
        fail_msg("seed %d differs at revision %d", (int)seed, (int)revision);
      outcomes |= 1u << found.data[0];
      bytes_close(&found);
    }
    struct store_index index;
    for (size_t i = 0; store_index_at(store, i, &index); i++) assert_false(index.is_ready);
    omitted += store_count_omitted(store, slice_of(""));
    for (size_t i = 1; i <= REVISIONS; i++) bytes_close(&entries[i]), bytes_close(&expected[i]);
    store_free(store);
    partial_free(partial);
    store_free(run.whole);
  }
  assert_int_equal(outcomes | 1u << STORE_FULL, (2u << STORE_TOO_MANY_VALUES) - 1);
  assert_true(omitted > 1000);
}

/* ---- What is left out ---- */

TEST(test_only_what_is_mentioned_again_is_held) {
  enum { START = 100, LAST = 200 };
  static char ids[LAST + 1][8], bodies[LAST + 1][1000];
  static struct command writes[LAST + 1];
  static struct command_once keys[LAST + 1];
  struct store *whole = store_new(test_hash_key);
  outcome(whole, 1,
          &(struct command){.type = COMMAND_DECLARE_UNIQUE,
                            .collection = slice_of("b"),
                            .id = slice_of("v"),
                            .unique = UNIQUE_EXACT});
  for (unsigned i = 2; i <= LAST; i++) {
    snprintf(ids[i], sizeof ids[i], "%u", i);
    snprintf(bodies[i], sizeof bodies[i], "{\"v\":%u%900s}", i < LAST ? i : 7, "");
    keys[i] = once_of(i, 1);
    writes[i] = put_command("b", ids[i], bodies[i]);
    writes[i].once = &keys[i];
    if (i <= START) outcome(whole, i, &writes[i]);
  }
  struct partial *partial = partial_after(whole, UINT64_MAX);
  for (size_t i = START + 1; i <= LAST; i++) foresee(partial, i, &writes[i]);
  struct store *store = load_partially(store_view_take(whole), partial);
  for (size_t i = START + 1; i <= LAST; i++)
    assert_int_equal(outcome(store, i, &writes[i]), i < LAST ? STORE_CREATED : STORE_NOT_UNIQUE);
  assert_int_equal(store_documents(store), 1);
  assert_true(store_bytes(store) < 30);
  assert_int_equal(store_idempotency_key_count(store), 0);
  store_free(store);
  partial_free(partial);
  store_free(whole);
}

/* Keys 1 and 2 come again when key 1 has just been evicted. Its return then evicts key 2. */
TEST(test_omitted_keys_count_towards_the_eviction_of_held_ones) {
  static const struct {
    uint64_t key;
    bool is_known;
  } retries[] = {{2, true}, {1, false}, {2, false}, {1, true}};
  struct store *store = store_new(test_hash_key);
  struct partial *partial = partial_after(store, UINT64_MAX);
  struct command_once once;
  struct command command = delete_command("b", "x");
  command.once = &once;
  for (int applies = 0; applies <= 1; applies++) {
    if (applies) store_make_partial(store, partial);
    for (uint64_t revision = 1; revision <= STORE_KEYS_KEPT + 5; revision++) {
      const uint64_t retry = revision - (STORE_KEYS_KEPT + 2);
      once = once_of(retry < 4 ? retries[retry].key : revision, 1);
      if (applies)
        assert_int_equal(apply(store, revision, &command).replayed, retry < 4 && retries[retry].is_known);
      else
        foresee(partial, revision, &command);
    }
  }
  assert_true(store_idempotency_key_count(store) < STORE_KEYS_KEPT / 20);
  assert_true(store_partial_memory_bytes(store) < 5 << 20);
  store_free(store);
  partial_free(partial);
}

/* Goal: whoever takes all changes, however late and slowly, has exactly the documents of the store each time
 * when it is told that this was all. */
#include "changes_scene.h"

#include "base/random.h"
#include "http/request.h"
#include "unit.h"
#include "watch/tail.h"

enum { COLLECTIONS = 4, IDS = 24, STEPS = 12000, READERS = 8 };

static const uint8_t key[WATCHERS_KEY_BYTES] = "any";
static const char *const names[COLLECTIONS] = {"a", "b", "b-", "c"};
/* Each is followed by one reader; the others follow all. */
static const char *const followed[] = {"a", "b", "b-", "a,b-", "b,c", "a,b,no"};

/* What somebody knows who was told of changes: the revision of each document; 0: there is none. */
struct mirror {
  struct tail tail;
  struct watcher watcher;
  uint64_t revisions[COLLECTIONS][IDS];
  unsigned resets;
  bool has_filter;  /* it keeps only the versions with an odd revision */
  unsigned ignored; /* number of other versions that it did not have to hear of */
};

static uint64_t kept(const struct mirror *m, uint64_t revision) {
  return !m->has_filter || revision % 2 == 1 ? revision : 0;
}

static int place_of(struct slice collection) {
  int i = 0;
  while (!slice_is(collection, names[i])) i++;
  return i;
}

static void take(struct mirror *m, const struct change *change) {
  if (change->type == CHANGE_RESET) {
    memset(m->revisions, 0, sizeof m->revisions);
    m->resets++;
    return;
  }
  uint64_t *of = m->revisions[place_of(change->collection)];
  if (change->type == CHANGE_DROPPED)
    memset(of, 0, sizeof m->revisions[0]);
  else if (change->is_new && kept(m, change->revision) == 0)
    m->ignored += !change->is_first;
  else
    of[change->id.at[0] - 'A'] = change->type == CHANGE_WRITTEN ? kept(m, change->revision) : 0;
}

static bool lists(struct slice collections, const char *name) {
  struct slice one;
  while (http_list_next(&collections, &one))
    if (slice_is(one, name)) return true;
  return false;
}

static void compare(const struct mirror *m, const struct replica *replica) {
  for (int c = 0; c < COLLECTIONS; c++) {
    if (m->tail.collections.at != NULL && !lists(m->tail.collections, names[c])) continue;
    for (int i = 0; i < IDS; i++) {
      const char id[] = {(char)('A' + i)};
      const struct store_record *record =
          store_get(replica_store(replica), slice_of(names[c]), (struct slice){id, 1});
      assert_int_equal(m->revisions[c][i], record != NULL ? kept(m, record->revision) : 0);
    }
  }
}

/* As far as the budget goes. True: that was all. */
static bool read_on(struct mirror *m, const struct replica *replica, size_t budget) {
  struct change change;
  enum tail_result result;
  while ((result = tail_next(&m->tail, replica, &budget, &change)) == TAIL_CHANGE) take(m, &change);
  tail_drop_pointers(&m->tail);
  if (result == TAIL_END) {
    compare(m, replica);
    assert_int_equal(m->tail.index, replica_applied(replica));
  }
  return result == TAIL_END;
}

/* Once it has slept, it is known which entries concern it. */
static void rest(struct mirror *m, struct watchers *watchers, const struct replica *replica) {
  watchers_await_change(watchers, &m->watcher, m->tail.collections, replica_applied(replica), UINT64_MAX);
  watchers_cancel_wait(watchers, &m->watcher);
  m->tail.watchers = watchers;
  m->tail.watcher = &m->watcher;
}

static struct command random_operation(struct random *random, char id[2]) {
  id[0] = (char)('A' + random_next(random) % IDS);
  id[1] = '\0';
  return command_of(random_next(random) % 3 == 0 ? COMMAND_DELETE : COMMAND_PUT,
                    names[random_next(random) % COLLECTIONS], id);
}

static void write_something(struct replica *replica, struct random *random) {
  char ids[8][2];
  struct command operations[8];
  const uint64_t which = random_next(random) % 64;
  if (which == 0) {
    write_one(replica, COMMAND_DROP, names[random_next(random) % COLLECTIONS], NULL);
  } else if (which == 1) {
    fake_replica_advance(replica, 1);
  } else if (which < 12) {
    for (size_t i = 0; i < 8; i++) operations[i] = random_operation(random, ids[i]);
    const struct command batch = {.type = COMMAND_BATCH, .operations = operations, .operations_n = 8};
    write_command(replica, &batch);
  } else {
    operations[0] = random_operation(random, ids[0]);
    write_command(replica, &operations[0]);
  }
}

/* Method: random writes, with the log dropped now and then, and the deletions forgotten more seldom; readers
 * of one collection, of several or of all, of which some are slow, and half have a filter. */
TEST(the_last_change_is_never_missing) {
  struct random random = {.state = 1};
  struct replica *replica = fake_replica_new();
  struct watchers *watchers = watchers_new(key);
  static struct mirror mirrors[READERS];
  unsigned ends = 0, resets = 0;
  for (int i = 0; i < READERS; i++) {
    mirrors[i] = (struct mirror){.has_filter = i % 2 == 1};
    const bool follows_all = i >= (int)(sizeof followed / sizeof *followed);
    tail_open(&mirrors[i].tail, follows_all ? (struct slice){0} : slice_of(followed[i]), 0, true);
  }
  for (int step = 0; step < STEPS; step++) {
    write_something(replica, &random);
    if (random_next(&random) % 50 == 0) fake_replica_compact(replica);
    if (random_next(&random) % 1000 == 0) fake_replica_restart(replica);
    struct mirror *m = &mirrors[random_next(&random) % READERS];
    if (random_next(&random) % 4 == 0) watchers_poll(watchers, replica, true, 0);
    if (!read_on(m, replica, 1 + random_next(&random) % 2000)) continue;
    ends++;
    rest(m, watchers, replica);
  }
  for (int i = 0; i < READERS; i++) {
    while (!read_on(&mirrors[i], replica, 100)) continue;
    tail_close(&mirrors[i].tail);
    watchers_unregister(watchers, &mirrors[i].watcher);
    resets += mirrors[i].resets;
    assert_int_equal(mirrors[i].ignored > 0, mirrors[i].has_filter);
  }
  assert_true(ends > STEPS / 100);
  assert_true(resets > READERS && resets < STEPS / 100);
  watchers_free(watchers);
  fake_replica_free(replica);
}

/* Resets are for those who would miss a deletion. */
TEST(the_log_may_be_gone_but_not_the_deletions) {
  struct replica *replica = fake_replica_new();
  struct mirror m = {0};
  write_one(replica, COMMAND_PUT, "a", "A");
  write_one(replica, COMMAND_PUT, "a", "B");
  tail_open(&m.tail, (struct slice){0}, 0, true);
  assert_true(read_on(&m, replica, 10000));
  assert_int_equal(m.resets, 1);

  write_one(replica, COMMAND_DELETE, "a", "A");
  write_one(replica, COMMAND_PUT, "b", "A");
  fake_replica_compact(replica);
  assert_true(read_on(&m, replica, 10000));
  assert_int_equal(m.resets, 1);

  write_one(replica, COMMAND_PUT, "b", "B");
  fake_replica_restart(replica);
  assert_true(read_on(&m, replica, 10000));
  assert_int_equal(m.resets, 2);
  tail_close(&m.tail);
  fake_replica_free(replica);
}

/* It does not look at what others have written, though much of it, and misses nothing of its own. */
TEST(others_cost_it_nothing) {
  struct replica *replica = fake_replica_new();
  struct watchers *watchers = watchers_new(key);
  struct mirror m = {0};
  struct change change;
  size_t budget = 10000;
  tail_open(&m.tail, slice_of("a"), replica_applied(replica), false);
  rest(&m, watchers, replica);
  for (int i = 0; i < 1000; i++) write_one(replica, COMMAND_PUT, "b", "A");
  const uint64_t index = write_one(replica, COMMAND_PUT, "a", "C");
  for (int i = 0; i < 1000; i++) write_one(replica, COMMAND_PUT, "b", "A");
  watchers_poll(watchers, replica, true, 0);
  const uint64_t last = write_one(replica, COMMAND_PUT, "a", "D");
  assert_int_equal(tail_next(&m.tail, replica, &budget, &change), TAIL_CHANGE);
  assert_int_equal(change.revision, index);
  assert_int_equal(tail_next(&m.tail, replica, &budget, &change), TAIL_CHANGE);
  assert_int_equal(change.revision, last);
  assert_int_equal(tail_next(&m.tail, replica, &budget, &change), TAIL_END);
  assert_true(budget > 9000);
  tail_close(&m.tail);
  watchers_unregister(watchers, &m.watcher);
  watchers_free(watchers);
  fake_replica_free(replica);
}

/* Goal: a write wakes those who follow its collection, each once, and nobody else; and who is to be woken at
 * a time, or when the node has an index, is. */
#include "changes_scene.h"

#include <stdio.h>

#include "unit.h"
#include "watch/watchers.h"

enum { MANY = 1000, LATER_MS = 1000000 };

static const uint8_t key[WATCHERS_KEY_BYTES] = "any";

struct scene {
  struct replica *replica;
  struct watchers *watchers;
};

static struct scene open_scene(void) {
  return (struct scene){.replica = fake_replica_new(), .watchers = watchers_new(key)};
}

static void close_scene(struct scene *s) {
  watchers_free(s->watchers);
  fake_replica_free(s->replica);
}

static void add(struct scene *s, struct watcher *watcher, const char *collection, uint64_t until_ms) {
  const struct slice name = collection != NULL ? slice_of(collection) : (struct slice){0};
  watchers_await_change(s->watchers, watcher, name, replica_applied(s->replica), until_ms);
}

static void leave(struct scene *s, struct watcher *watcher) {
  if (watcher_is_queued(watcher)) watchers_cancel_wait(s->watchers, watcher);
  watchers_unregister(s->watchers, watcher);
}

static void look(struct scene *s, uint64_t now_ms) {
  if (watchers_need_poll(s->watchers, s->replica, now_ms))
    watchers_poll(s->watchers, s->replica, true, now_ms);
}

TEST(only_those_whom_it_concerns) {
  struct scene s = open_scene();
  static struct watcher all[MANY];
  struct watcher two[2] = {{0}};
  char name[16];
  for (int i = 0; i < MANY; i++) {
    snprintf(name, sizeof name, "c%d", i);
    all[i] = (struct watcher){0};
    add(&s, &all[i], name, LATER_MS);
  }
  add(&s, &two[0], "c7", LATER_MS);
  add(&s, &two[1], NULL, LATER_MS);
  look(&s, 1);
  assert_null(watchers_next_woken(s.watchers));

  const uint64_t before = replica_applied(s.replica);
  write_one(s.replica, COMMAND_PUT, "others", "a");
  const uint64_t first = write_one(s.replica, COMMAND_PUT, "c7", "a");
  write_one(s.replica, COMMAND_PUT, "others", "a");
  const uint64_t last = write_one(s.replica, COMMAND_DELETE, "c7", "a");
  write_one(s.replica, COMMAND_PUT, "others", "a");
  look(&s, 2);
  int woken = 0;
  for (struct watcher *watcher; (watcher = watchers_next_woken(s.watchers)) != NULL; woken++) {
    assert_false(watcher_is_queued(watcher));
    if (watcher == &two[1]) continue;
    assert_true(watcher == &all[7] || watcher == &two[0]);
    assert_int_equal(watchers_skippable_index(s.watchers, watcher, before), first - 1);
    assert_int_equal(watchers_skippable_index(s.watchers, watcher, first), last - 1);
    assert_int_equal(watchers_skippable_index(s.watchers, watcher, last), last + 1);
  }
  assert_int_equal(woken, 3);
  assert_int_equal(watchers_skippable_index(s.watchers, &two[1], before), before);
  for (int i = 0; i < MANY; i++) leave(&s, &all[i]);
  for (int i = 0; i < 2; i++) leave(&s, &two[i]);
  close_scene(&s);
}

TEST(each_operation_counts) {
  struct scene s = open_scene();
  struct watcher a = {0}, b = {0}, c = {0}, d = {0};
  const struct command operations[] = {command_of(COMMAND_PUT, "a", "1"), command_of(COMMAND_PUT, "b", "1")};
  const struct command batch = {.type = COMMAND_TRANSACTION, .operations = operations, .operations_n = 2};
  add(&s, &a, "a", LATER_MS);
  add(&s, &b, "b", LATER_MS);
  add(&s, &c, "c", LATER_MS);
  add(&s, &d, "d", LATER_MS);
  write_command(s.replica, &batch);
  write_one(s.replica, COMMAND_DROP, "d", NULL);
  look(&s, 1);
  assert_ptr_equal(watchers_next_woken(s.watchers), &a);
  assert_ptr_equal(watchers_next_woken(s.watchers), &b);
  assert_ptr_equal(watchers_next_woken(s.watchers), &d);
  assert_null(watchers_next_woken(s.watchers));
  leave(&s, &a);
  leave(&s, &b);
  leave(&s, &c);
  leave(&s, &d);
  close_scene(&s);
}

TEST(a_reader_of_several_collections) {
  struct scene s = open_scene();
  struct watcher both = {0}, same = {0}, one = {0};
  const struct command operations[] = {command_of(COMMAND_PUT, "a", "1"), command_of(COMMAND_PUT, "b", "1")};
  const struct command batch = {.type = COMMAND_TRANSACTION, .operations = operations, .operations_n = 2};
  add(&s, &both, "a,b", LATER_MS);
  add(&s, &same, "a,b", LATER_MS);
  add(&s, &one, "a", LATER_MS);
  const uint64_t before = replica_applied(s.replica);
  write_one(s.replica, COMMAND_PUT, "c", "1");
  look(&s, 1);
  assert_null(watchers_next_woken(s.watchers));
  const uint64_t index = write_one(s.replica, COMMAND_PUT, "b", "1");
  look(&s, 1);
  assert_ptr_equal(watchers_next_woken(s.watchers), &both);
  assert_ptr_equal(watchers_next_woken(s.watchers), &same);
  assert_null(watchers_next_woken(s.watchers));
  assert_int_equal(watchers_skippable_index(s.watchers, &both, before), index - 1);

  leave(&s, &one); /* the collection is still followed, by readers of both */
  add(&s, &both, "a,b", LATER_MS);
  write_command(s.replica, &batch);
  look(&s, 1);
  assert_ptr_equal(watchers_next_woken(s.watchers), &both);
  assert_null(watchers_next_woken(s.watchers));
  leave(&s, &both);
  leave(&s, &same);
  close_scene(&s);
}

/* Where an image has taken the place of the log, nobody knows what it has brought. */
TEST(a_gap_in_the_log_wakes_all) {
  struct scene s = open_scene();
  struct watcher a = {0}, b = {0};
  add(&s, &a, "a", LATER_MS);
  add(&s, &b, NULL, LATER_MS);
  const uint64_t before = replica_applied(s.replica);
  fake_replica_advance(s.replica, 3);
  fake_replica_compact(s.replica);
  look(&s, 1);
  assert_non_null(watchers_next_woken(s.watchers));
  assert_non_null(watchers_next_woken(s.watchers));
  assert_int_equal(watchers_skippable_index(s.watchers, &a, before), before);
  leave(&s, &a);
  leave(&s, &b);
  close_scene(&s);
}

TEST(each_has_a_time) {
  struct scene s = open_scene();
  static struct watcher all[MANY];
  for (uint64_t i = 0; i < MANY; i++) {
    all[i] = (struct watcher){0};
    add(&s, &all[i], "a", 1 + i * 7919 % MANY); /* each from 1 to MANY once */
  }
  for (uint64_t i = 0; i < MANY; i += 2) watchers_cancel_wait(s.watchers, &all[i]);
  for (uint64_t now_ms = 1; now_ms <= MANY; now_ms++) {
    while (watchers_wakeup_ms(s.watchers) < now_ms) fail_msg("one is late");
    look(&s, now_ms);
    const struct watcher *watcher = watchers_next_woken(s.watchers);
    if (watcher == NULL) continue;
    assert_int_equal(1 + (uint64_t)(watcher - all) * 7919 % MANY, now_ms);
    assert_int_equal((watcher - all) % 2, 1);
    assert_null(watchers_next_woken(s.watchers));
  }
  assert_true(watchers_wakeup_ms(s.watchers) == UINT64_MAX);
  assert_false(watchers_need_poll(s.watchers, s.replica, LATER_MS));
  for (int i = 0; i < MANY; i++) leave(&s, &all[i]);
  close_scene(&s);
}

TEST(who_is_ahead_waits_for_the_node) {
  struct scene s = open_scene();
  struct watcher one = {0}, two = {0};
  const uint64_t applied = replica_applied(s.replica);
  watchers_await_apply(s.watchers, &one, applied + 1, LATER_MS);
  watchers_await_apply(s.watchers, &two, applied + 2, LATER_MS);
  look(&s, 1);
  assert_null(watchers_next_woken(s.watchers));
  fake_replica_advance(s.replica, 1);
  watchers_poll(s.watchers, s.replica, false, 2);
  assert_null(watchers_next_woken(s.watchers));
  look(&s, 1000);
  assert_ptr_equal(watchers_next_woken(s.watchers), &one);
  assert_null(watchers_next_woken(s.watchers));
  fake_replica_advance(s.replica, 1);
  look(&s, 1001);
  assert_ptr_equal(watchers_next_woken(s.watchers), &two);
  close_scene(&s);
}

/* Goal: the past of a data directory is what the node's store was at that revision or time. Method: a real
 * writer keeps a history in memory, in small segments, and the test keeps a view of a whole store for each
 * revision. */
#include "offline/past.h"

#include "base/memory.h"
#include "base/random.h"
#include "offline_scene.h"
#include "store/image.h"
#include "store/internal.h"
#include "store_commands.h"
#include "unit.h"

#include <stdio.h>

enum { REVISIONS_MAX = 400 };

struct node {
  struct fake_files *files;
  const struct files *table;
  struct disk *disk;
  struct store *store;
  struct store_view *views[REVISIONS_MAX + 1]; /* by revision */
  uint64_t last, sequence;
  struct disk_fault fault;
};

static struct disk_commit commit_of(uint64_t index) {
  struct disk_commit commit = {.id = scene_id, .index = index, .term = 1};
  memcpy(commit.cluster, scene_cluster, sizeof commit.cluster);
  return commit;
}

static void persist(struct node *node, const struct coracle_raft_persist *what) {
  struct batch *batch = batch_new();
  if (node->sequence == 0) batch_add_identity(batch, scene_id, scene_cluster);
  batch_add(batch, ++node->sequence, what, false);
  assert_int_equal(disk_write(node->disk, batch, &node->fault), 0);
  assert_int_equal(disk_tidy(node->disk, &node->fault), 0);
  batch_free(batch);
}

static void open_node(struct node *node) {
  struct disk_options options = scene_options();
  struct disk_found found;
  options.history_ms = options.history_bytes = 1 << 30;
  *node = (struct node){.files = fake_files_new(1), .store = store_new(scene_key)};
  node->table = fake_files_table(node->files);
  node->views[0] = store_view_take(node->store);
  assert_int_equal(disk_open(node->table, &options, &node->disk, &found, &node->fault), 0);
  disk_found_close(&found);
  persist(node, &(struct coracle_raft_persist){.vote_changed = true, .term = 1});
}

static void close_node(struct node *node) {
  for (uint64_t i = 0; i <= node->last; i++) store_view_free(node->views[i]);
  store_free(node->store);
  disk_free(node->disk);
  fake_files_free(node->files);
}

static void commit(struct node *node, struct command command) {
  struct coracle_raft_entry *entry = coracle_raft_entry_new(CORACLE_RAFT_COMMAND, command_size(&command));
  command_encode(&command, entry->data);
  entry->index = ++node->last;
  entry->term = 1;
  persist(node, &(struct coracle_raft_persist){.entries = &entry, .entries_n = 1});
  coracle_raft_entry_unref(entry);
  const struct disk_commit committed = commit_of(node->last);
  assert_int_equal(disk_note_commit(node->disk, &committed, &node->fault), 0);
  outcome(node->store, node->last, &command);
  node->views[node->last] = store_view_take(node->store);
}

static void take_snapshot(struct node *node) {
  struct image_encoder *encoder = image_encoder_new(node->views[node->last]);
  const struct coracle_raft_snapshot snapshot = {
      .index = node->last,
      .term = 1,
      .bytes = image_encoder_bytes(encoder),
      .tag = image_encoder_tag(encoder),
      .configuration_index = 1,
      .configuration = {.members_n = 1, .members = {{.id = scene_id, .voter = true}}}};
  uint8_t *image = memory_alloc(snapshot.bytes);
  image_encoder_read(encoder, 0, image, snapshot.bytes);
  persist(node, &(struct coracle_raft_persist){.chunk = {.snapshot = &snapshot,
                                                         .data = image,
                                                         .n = snapshot.bytes,
                                                         .installs = true,
                                                         .keep_log = true}});
  free(image);
  image_encoder_free(encoder);
}

static struct past *open_past(struct node *node, uint64_t memory_bytes, bool in_use) {
  struct past *past;
  const struct past_options options = {.memory_bytes = memory_bytes, .in_use = in_use};
  assert_int_equal(past_open(node->table, &options, &past, &node->fault), 0);
  assert_int_equal(past_newest(past), node->last);
  return past;
}

static void assert_message(const struct node *node, const char *part) {
  if (part == NULL || strstr(node->fault.text, part) == NULL) fail_msg("%s", node->fault.text);
}

static struct past_subject subject_of(const char *collection, const char *id) {
  return (struct past_subject){.collection = slice_of(collection), .id = slice_of(id)};
}

/* ---- Documents ---- */

static struct command random_write(struct random *random, const char *collection) {
  static const char *const ids[] = {"a", "b", "c", "d"};
  static const char *const bodies[] = {"{\"v\":1}",          "{\"v\":2}", "{\"v\": 3}",
                                       "{\"v\":4,\"w\":[]}", "{\"v\":5}", "{}"};
  const char *id = ids[random_below(random, 4)];
  if (random_below(random, 5) == 0) return delete_command(collection, id);
  struct command write = put_command(collection, id, bodies[random_below(random, 6)]);
  if (random_below(random, 6) == 0) write.condition = COMMAND_IF_PRESENT;
  if (random_below(random, 4) == 0) write.lasts_ms = random_below(random, 2) ? 50 : COMMAND_LASTS_KEEP;
  return write;
}

/* Whether `orders` is written depends on `users`, whose unique index comes and goes. */
static void write_randomly(struct node *node, uint64_t seed, uint64_t revisions) {
  struct random random = {seed};
  while (node->last < revisions) {
    const struct command both[] = {random_write(&random, "orders"), random_write(&random, "users")};
    const struct command_once once = once_of(random_below(&random, 30), 1);
    const uint64_t kind = random_below(&random, 40);
    struct command command = {
        .type = kind < 20 ? COMMAND_TRANSACTION : COMMAND_BATCH, .operations = both, .operations_n = 2};
    if (kind >= 24) command = both[kind % 2];
    if (kind == 33) command = drop_command(random_below(&random, 2) ? "orders" : "users");
    command.clock_ms = 10 * node->last + 1;
    command.once = random_below(&random, 4) == 0 ? &once : NULL;
    if (kind > 33)
      command = (struct command){.type = kind < 36   ? COMMAND_DECLARE_UNIQUE
                                         : kind < 39 ? COMMAND_CHECK_UNIQUE
                                                     : COMMAND_REMOVE_INDEX,
                                 .collection = slice_of("users"),
                                 .id = slice_of("v"),
                                 .unique = UNIQUE_EXACT,
                                 .work = 4};
    commit(node, command);
    if (node->last % 60 == 0) take_snapshot(node);
  }
}

static void assert_documents(const struct node *node, const struct past_subject *subject,
                             struct past_documents *documents) {
  const struct store_view *view = node->views[documents->revision];
  size_t n = 0;
  for (const struct store_record *expected = store_view_after(view, subject->collection, slice_of(""));
       expected != NULL; expected = store_view_after(view, subject->collection, store_record_id(expected))) {
    if (subject->id.n > 0 && !slice_equal(subject->id, store_record_id(expected))) continue;
    assert_true(n < documents->n);
    const struct store_record *found = documents->records[n++];
    assert_true(slice_equal(store_record_id(found), store_record_id(expected)));
    assert_true(slice_equal(store_record_body(found), store_record_body(expected)));
    assert_int_equal(found->revision, expected->revision);
    assert_int_equal(store_record_expires_ms(found), store_record_expires_ms(expected));
  }
  assert_int_equal(documents->n, n);
  past_documents_close(documents);
}

TEST(test_each_revision_comes_back) {
  const struct past_subject subjects[] = {subject_of("orders", ""), subject_of("orders", "a"),
                                          subject_of("users", "b")};
  for (uint64_t seed = 1; seed <= 2; seed++) {
    struct node node;
    open_node(&node);
    write_randomly(&node, seed, 250);
    struct past *past = open_past(&node, UINT64_MAX, true);
    for (uint64_t revision = node.last; revision > 0; revision--) {
      const struct past_subject *subject = &subjects[revision % 3];
      struct past_documents then, now;
      struct store *store;
      if (past_compare(past, subject, revision, &then, &now, &node.fault) != 0)
        fail_msg("%s", node.fault.text);
      assert_true(then.revision == revision && now.revision == node.last);
      assert_documents(&node, subject, &then);
      assert_documents(&node, subject, &now);
      assert_int_equal(past_build_store(past, revision, &store, &node.fault), 0);
      assert_true(
          state_hash_equal(store_state_hash(store), store_view_numbers(node.views[revision])->state_hash));
      store_free(store);
    }
    past_free(past);
    close_node(&node);
  }
}

TEST(test_a_unique_index_in_a_snapshot_rejects_a_transaction) {
  const struct command both[] = {put_command("orders", "a", "{}"), put_command("users", "b", "{\"v\":1}")};
  const struct past_subject orders = subject_of("orders", "");
  struct past_documents then, now;
  struct node node;
  open_node(&node);
  commit(&node, (struct command){.type = COMMAND_DECLARE_UNIQUE,
                                 .collection = slice_of("users"),
                                 .id = slice_of("v"),
                                 .unique = UNIQUE_EXACT,
                                 .work = 4});
  commit(&node, put_command("users", "a", "{\"v\":1}"));
  take_snapshot(&node);
  commit(&node, (struct command){.type = COMMAND_TRANSACTION, .operations = both, .operations_n = 2});
  struct past *past = open_past(&node, UINT64_MAX, true);
  assert_int_equal(past_compare(past, &orders, node.last, &then, &now, &node.fault), 0);
  assert_int_equal(then.n + now.n, 0);
  past_documents_close(&then);
  past_documents_close(&now);
  past_free(past);
  close_node(&node);
}

TEST(test_only_the_subject_takes_memory) {
  char body[2000], id[8];
  struct past_documents then, now;
  struct node node;
  open_node(&node);
  snprintf(body, sizeof body, "\"%01990d\"", 0);
  commit(&node, put_command("small", "a", "{}"));
  for (int i = 0; i < 40; i++) {
    snprintf(id, sizeof id, "%d", i);
    commit(&node, put_command("large", id, body));
    if (i == 19) take_snapshot(&node);
  }
  struct past *past = open_past(&node, 20000, true);
  const struct past_subject fitting[] = {subject_of("small", ""), subject_of("large", "7")},
                            large = subject_of("large", "");
  for (size_t i = 0; i < 2; i++) {
    assert_int_equal(past_compare(past, &fitting[i], 30, &then, &now, &node.fault), 0);
    assert_true(then.n == 1 && now.n == 1 && then.records[0] == now.records[0]);
    assert_documents(&node, &fitting[i], &then);
    past_documents_close(&now);
  }
  for (uint64_t revision = 5; revision <= 21;
       revision += 8) { /* too much now, in the log, and in the snapshot */
    assert_int_equal(past_compare(past, &large, revision, &then, &now, &node.fault), CORACLE_EFULL);
    assert_message(&node, "--replay-mib");
  }
  past_free(past);
  close_node(&node);
}

/* ---- Changes ---- */

struct follower {
  const struct node *node;
  uint64_t revision, version; /* of the last change, and of the document since; 0: it is absent */
  bool is_lost;
  size_t changes, gaps;
};

/* Checks that the document orders/a had the follower's version up to that revision. */
static void follow_until(struct follower *follower, uint64_t until) {
  for (; !follower->is_lost && follower->revision <= until; follower->revision++) {
    const struct store_record *record = record_tree_find(
        store_view_documents(follower->node->views[follower->revision]), slice_of("orders"), slice_of("a"));
    assert_int_equal(follower->version, record != NULL ? record->revision : 0);
  }
}

static void follow(void *argument, const struct past_change *change) {
  struct follower *follower = argument;
  if (change->kind != PAST_EXISTED) {
    assert_false(follower->is_lost);
    assert_true(change->revision > follower->revision);
    assert_true(change->kind == PAST_UNKNOWN || (change->kind == PAST_CREATED) == (follower->version == 0));
    follow_until(follower, change->revision - 1);
  }
  follower->revision = change->revision;
  follower->version = change->record != NULL ? change->record->revision : 0;
  follower->is_lost = change->kind == PAST_UNKNOWN;
  follower->gaps += follower->is_lost;
  follower->changes++;
}

static struct follower follow_all(struct node *node) {
  const struct past_subject subject = subject_of("orders", "a");
  struct follower follower = {.node = node};
  struct past *past = open_past(node, UINT64_MAX, true);
  assert_int_equal(past_visit_changes(past, &subject, past_oldest(past), node->last,
                                      &(struct past_visitor){.change = follow, .argument = &follower},
                                      &node->fault),
                   0);
  assert_true(!follower.is_lost && follower.changes > 10);
  follow_until(&follower, node->last);
  past_free(past);
  return follower;
}

TEST(test_changes_are_those_that_took_effect) {
  struct node node;
  open_node(&node);
  const struct command_once once = once_of(1000, 1);
  struct command repeated = put_command("orders", "a", "{}");
  repeated.once = &once;
  commit(&node, repeated);
  commit(&node, repeated);
  write_randomly(&node, 3, REVISIONS_MAX);
  assert_int_equal(follow_all(&node).gaps, 0);

  assert_int_equal(node.table->remove(node.table->context, HISTORY_FOLDER "/0000000000000004.log"), 0);
  assert_int_equal(follow_all(&node).gaps, 1);
  close_node(&node);
}

static void append_change(void *text, const struct past_change *change) {
  bytes_printf(text, " %c%d", "CRDEXSUT"[change->kind], (int)change -> documents);
  if (change->previous != NULL) bytes_printf(text, ":%d", (int)change->previous->body_bytes);
}

TEST(test_a_selection_holds_its_documents_and_the_others_are_counted) {
  const struct past_subject all = subject_of("", "");
  char body[2001], id[8];
  struct bytes text = {0};
  struct node node;
  open_node(&node);
  snprintf(body, sizeof body, "\"%01998d\"", 0);
  for (int i = 0; i < 60; i++) {
    snprintf(id, sizeof id, "%d", i);
    commit(&node, put_command(i < 2 ? "few" : i % 2 == 0 ? "even" : "odd", id, body));
    if (i == 30) take_snapshot(&node);
  }
  commit(&node, delete_command("even", "2"));
  commit(&node, delete_command("few", "0"));
  commit(&node, delete_command("even", "4")); /* after the selected entries */
  commit(&node, drop_command("odd"));
  commit(&node, drop_command("few"));
  struct past *past = open_past(&node, 20000, true);
  struct past_selection selection = {.subject = &all, .since = 60, .until = 62};
  const struct past_visitor visitor = {
      .change = append_change, .argument = &text, .wants_versions = true, .selection = &selection};
  past_select(past, &selection);
  assert_int_equal(past_visit_changes(past, &all, 60, node.last, &visitor, &node.fault), 0);
  assert_string_equal(bytes_text(&text), " S60 D1:2000 D1:2000 D1:0 X29 D1:2000 X1");
  hash_table_close(&selection.names);
  bytes_close(&text);
  past_free(past);
  close_node(&node);
}

/* ---- Origins ---- */

static void commit_import(struct node *node, struct command_origin origin) {
  const struct command write = put_command("jobs", "a", "{}");
  commit(node,
         (struct command){.type = COMMAND_BATCH, .operations = &write, .operations_n = 1, .origin = origin});
}

static void assert_request(struct node *node, uint64_t revision, uint64_t first, uint64_t last,
                           bool may_have_more) {
  struct past *past = open_past(node, UINT64_MAX, true);
  struct past_request request;
  assert_int_equal(past_find_request(past, revision, &request, &node->fault), 0);
  assert_int_equal(request.first, first);
  assert_int_equal(request.last, last);
  assert_int_equal(request.may_have_more, may_have_more);
  past_request_close(&request);
  past_free(past);
}

TEST(test_a_request_is_found_whole_or_with_a_warning) {
  const struct command_origin ours = {.kind = ORIGIN_IMPORT,
                                      .token = slice_of("we"),
                                      .change = 7,
                                      .since = 1},
                              theirs = {.kind = ORIGIN_IMPORT, .token = slice_of("they"), .change = 7};
  struct past_request request;
  struct node node;
  open_node(&node);
  commit_import(&node, (struct command_origin){0});
  commit_import(&node, theirs);
  commit_import(&node, ours);
  write_randomly(&node, 3, REVISIONS_MAX - 1);
  commit_import(&node, ours);
  assert_request(&node, 3, 3, node.last, false);
  assert_request(&node, node.last, 3, node.last, false);
  assert_request(&node, 2, 2, 2, true); /* it began before the entry without an origin */
  struct past *past = open_past(&node, UINT64_MAX, true);
  assert_int_equal(past_find_request(past, 1, &request, &node.fault), 0);
  assert_false(request.is_whole);
  past_request_close(&request);
  past_free(past);

  assert_int_equal(node.table->remove(node.table->context, HISTORY_FOLDER "/0000000000000004.log"), 0);
  assert_request(&node, 3, 3, node.last, true);
  assert_int_equal(node.table->remove(node.table->context, HISTORY_FOLDER "/0000000000000001.log"), 0);
  assert_request(&node, node.last, node.last, node.last, true);
  close_node(&node);
}

/* ---- Times ---- */

static void note(struct node *node, uint64_t time_s, bool has_gap, bool clock_was_set) {
  disk_note_time(node->disk,
                 &(struct disk_note){commit_of(node->last), time_s * 1000, has_gap, clock_was_set});
}

static void write_at(struct node *node, uint64_t time_s, const char *collection) {
  commit(node, put_command(collection, "a", "{}"));
  note(node, time_s, false, false);
}

TEST(test_a_time_is_a_revision_or_is_refused) {
  struct node node;
  open_node(&node);
  write_at(&node, 100, "orders"); /* revision 1 */
  write_at(&node, 101, "orders");
  note(&node, 110, true, false); /* the node is down */
  write_at(&node, 120, "users");
  write_at(&node, 121, "orders"); /* revision 4 */
  note(&node, 130, false, false);
  write_at(&node, 131, "orders");
  note(&node, 140, true, true); /* the clock is set back */
  note(&node, 125, false, false);
  note(&node, 138, false, false);
  write_at(&node, 139, "orders"); /* revision 6 */
  note(&node, 160, true, true);   /* and forward */
  note(&node, 200, false, false);

  static const struct {
    const char *text, *collection;
    bool is_stopped;
    uint64_t revision;
    const char *message;
  } rows[] = {
      {"@99", "orders", .message = "before this node's history. This directory has revisions 1 to 6 (from "},
      {"@100.999", "orders", .revision = 1},
      {"@101", "orders", .revision = 2},
      {"@111", "users", .revision = 2},
      {"@115", "orders", .revision = 2},
      {"@115", "users", .message = "noted revision 2 at"},
      {"@124", "orders", .revision = 4},
      {"@127", "orders", .message = "first meant revision 4, and later revision 5"},
      {"@127", "users", .revision = 4},
      {"@135", "orders", .revision = 5},
      {"@140.05", "orders", .message = "first meant revision 5, and later revision 6"},
      {"@155", "orders", .revision = 6},
      {"155 seconds ago", "orders", .message = "clock was set after revision 6"},
      {"1 minute ago", "orders", .revision = 6},
      {"@250", "orders", .is_stopped = true, .message = "it is down or out of contact"},
      {"4", "orders", .revision = 4},
      {"7", "orders", .message = "no revision 7 here yet"},
      {"121", "orders", .message = "a revision or a Unix time"},
  };
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    const struct past_subject subject = subject_of(rows[i].collection, "");
    struct past *past = open_past(&node, UINT64_MAX, !rows[i].is_stopped);
    struct moment moment;
    uint64_t revision;
    assert_int_equal(moment_parse(rows[i].text, 300000, &moment, &node.fault), 0);
    if (past_find_revision(past, &moment, &subject, &revision, &node.fault) != 0) revision = 0;
    if (revision != rows[i].revision)
      fail_msg("%s is revision %d: %s", rows[i].text, (int)revision, node.fault.text);
    if (revision == 0) assert_message(&node, rows[i].message);
    past_free(past);
  }
  close_node(&node);
}

TEST(test_a_time_waits_for_its_note) {
  struct node node;
  struct moment moment;
  uint64_t revision;
  open_node(&node);
  write_at(&node, 100, "orders");
  note(&node, 110, true, false); /* the node is down, and its clock may be set */
  note(&node, 200, false, false);
  commit(&node, drop_command("orders"));
  struct past *past = open_past(&node, UINT64_MAX, true);
  assert_int_equal(moment_parse("10 seconds ago", 300000, &moment, &node.fault), 0);
  assert_int_equal(past_find_revision(past, &moment, NULL, &revision, &node.fault), CORACLE_EBUSY);
  disk_note_time(node.disk, &(struct disk_note){.commit = commit_of(1), .time_ms = 299000});
  note(&node, 300, false, false);
  assert_int_equal(past_find_revision(past, &moment, NULL, &revision, &node.fault), 0);
  assert_int_equal(revision, 1);

  assert_int_equal(moment_parse("2 minutes ago", 300000, &moment, &node.fault), 0);
  assert_int_equal(past_find_revision(past, &moment, NULL, &revision, &node.fault), CORACLE_ENOTFOUND);
  assert_message(&node, "its clock may have been set");
  past_free(past);
  close_node(&node);
}

TEST(test_an_age_is_never_too_high) {
  struct node node;
  open_node(&node);
  write_at(&node, 100, "orders"); /* revision 1 */
  note(&node, 110, true, true);   /* the clock is set forward */
  write_at(&node, 200, "orders");
  note(&node, 210, true, false); /* the node is down, and nobody sees its clock */
  write_at(&node, 250, "orders");
  struct past *past = open_past(&node, UINT64_MAX, true);
  assert_int_equal(past_age_ms(past, 1, 300000), 70000);
  assert_int_equal(past_age_ms(past, 2, 300000), 60000);
  assert_int_equal(past_age_ms(past, 2, 240000), 10000); /* the clock is set back */
  assert_int_equal(past_age_ms(past, 4, 300000), 0);
  past_free(past);
  past = open_past(&node, UINT64_MAX, false); /* a copy, perhaps on another host */
  assert_int_equal(past_age_ms(past, 2, 300000), 10000);
  past_free(past);
  close_node(&node);
}

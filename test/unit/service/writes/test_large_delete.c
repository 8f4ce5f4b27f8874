/* Goal: a delete by filter takes large entries only where they help and fit, and has the same result in
 * either way. Method: the number of revisions tells which way it took. */
#include <stdio.h>

#include "api_client.h"
#include "store/account.h"
#include "store/unique.h"

#define OLD ITEMS "?n:lt=1500"

enum { DOCUMENTS = 2000, OLD_DOCUMENTS = 1500 };

static struct store *store_of(const struct client *c) {
  return (struct store *)(uintptr_t)replica_store(c->replica);
}

static struct command put_of(const char *id, const char *body) {
  return (struct command){
      .type = COMMAND_PUT, .collection = slice_of("items"), .id = slice_of(id), .body = slice_of(body)};
}

static void open_with_items(struct client *c, bool has_index) {
  client_open(c, LEADER, API_REDIRECT);
  for (int i = 0; i < DOCUMENTS; i++) {
    char id[16], body[64];
    snprintf(id, sizeof id, "d%d", i);
    snprintf(body, sizeof body, "{\"id\":\"%s\",\"n\":%d}", id, i);
    const struct command put = put_of(id, body);
    fake_replica_write(c->replica, &put);
  }
  if (has_index) ask(c, "PUT", ITEMS "/indexes/n", NULL, NULL);
  while (!store_index_work_is_done(store_of(c))) store_build_indexes_step(store_of(c), 512);
}

/* Deletes the old documents, closes the client, and returns the number of entries. */
static uint64_t delete_old(struct client *c, int changed) {
  char text[32];
  const uint64_t before = replica_applied(c->replica);
  ask(c, "DELETE", OLD "&limit=all", NULL, NULL);
  snprintf(text, sizeof text, "{\"changed\":%d}", changed);
  assert_string_equal(c->body, text);
  ask(c, "GET", OLD, NULL, NULL);
  assert_header(c, "X-Total-Count", "0");
  assert_int_equal(store_count(store_of(c), slice_of("items")), DOCUMENTS - changed);
  const uint64_t entries = replica_applied(c->replica) - before;
  client_close(c);
  return entries;
}

TEST(one_entry_takes_all_matches) {
  struct client c;
  open_with_items(&c, true);
  c.budget = 1;
  assert_int_equal(delete_old(&c, OLD_DOCUMENTS), 1);
}

TEST(batches_take_them_without_an_index) {
  struct client c;
  open_with_items(&c, false);
  assert_true(delete_old(&c, OLD_DOCUMENTS) > 1);
}

/* Gives the first documents an array `tags` of distinct numbers, and declares a further index. */
static void open_with_tags(struct client *c, int documents, int elements, const char *index) {
  open_with_items(c, true);
  for (int i = 0; i < documents; i++) {
    char id[16];
    struct bytes body = {0};
    snprintf(id, sizeof id, "d%d", i);
    bytes_printf(&body, "{\"id\":\"%s\",\"n\":%d,\"tags\":", id, i);
    for (int k = 0; k < elements; k++) bytes_printf(&body, "%c%d", k == 0 ? '[' : ',', i * elements + k);
    bytes_append_string(&body, "]}");
    const struct command put = put_of(id, bytes_text(&body));
    fake_replica_write(c->replica, &put);
    bytes_close(&body);
  }
  ask_begin(c, "PUT", index, NULL, slice_of(""));
  while (ask_on(c)) { /* a unique index waits for the leader to check it */
    struct command step;
    if (fake_replica_read(c->replica) == NULL || !store_next_unique_step(store_of(c), &step)) continue;
    step.work = DOCUMENTS;
    fake_replica_write(c->replica, &step);
  }
  ask_end(c);
  assert_int_equal(c->status, 201);
  while (!store_index_work_is_done(store_of(c))) store_build_indexes_step(store_of(c), 512);
}

TEST(batches_take_them_if_words_or_elements_go_one_by_one) {
  struct client c;
  open_with_tags(&c, 0, 0, ITEMS "/indexes/*");
  assert_true(delete_old(&c, OLD_DOCUMENTS) > 1);
  open_with_tags(&c, DOCUMENTS, 8, ITEMS "/indexes/tags?unique=true");
  assert_true(delete_old(&c, OLD_DOCUMENTS) > 1);
  open_with_tags(&c, 10, 100, ITEMS "/indexes/tags");
  assert_true(delete_old(&c, OLD_DOCUMENTS) > 1);
}

TEST(one_entry_takes_them_if_elements_are_swept) {
  struct client c;
  open_with_tags(&c, DOCUMENTS, 8, ITEMS "/indexes/tags");
  assert_int_equal(delete_old(&c, OLD_DOCUMENTS), 1);
}

TEST(batches_take_them_if_any_node_may_lack_memory) {
  enum { LITTLE_BYTES = 1024 * 1024 };
  struct client c;
  open_with_items(&c, true);
  c.view.memory_short = "Memory is short.";
  assert_true(delete_old(&c, OLD_DOCUMENTS) > 1);

  open_with_items(&c, true);
  store_set_account(store_of(&c), memory_account_of(LITTLE_BYTES, LITTLE_BYTES, LITTLE_BYTES));
  assert_true(delete_old(&c, OLD_DOCUMENTS) > 1);

  open_with_items(&c, true);
  c.members[2].storage = STORAGE_MEMORY_SHORT;
  assert_true(delete_old(&c, OLD_DOCUMENTS) > 1);

  open_with_items(&c, true);
  c.view.unique_limited_by = "b";
  c.view.unique_free_bytes = c.view.copies_free_bytes = LITTLE_BYTES;
  assert_true(delete_old(&c, OLD_DOCUMENTS) > 1);
}

TEST(a_match_that_changes_meanwhile_is_evaluated_again) {
  const struct command renewal = put_of("d7", "{\"id\":\"d7\",\"n\":9000}");
  const struct command edit = put_of("d7", "{\"id\":\"d7\",\"n\":8}");
  struct client c;
  open_with_items(&c, true);
  fake_replica_overtake(c.replica, &renewal, 1);
  delete_old(&c, OLD_DOCUMENTS - 1);
  open_with_items(&c, true);
  fake_replica_overtake(c.replica, &edit, 1);
  delete_old(&c, OLD_DOCUMENTS);
}

TEST(a_document_that_matches_by_accident_refuses_it_or_is_left_out) {
  const struct command text = put_of("d999", "{\"id\":\"d999\",\"n\":\"10000.5\"}");
  struct client c;
  open_with_items(&c, true);
  fake_replica_write(c.replica, &text);
  ask(&c, "DELETE", OLD "&limit=all", NULL, NULL);
  assert_problem(&c, 400, "invalid_parameter");
  assert_int_equal(store_count(store_of(&c), text.collection), DOCUMENTS);
  client_close(&c);

  /* Here it is written after the check. */
  open_with_items(&c, true);
  fake_replica_overtake(c.replica, &text, 1);
  delete_old(&c, OLD_DOCUMENTS - 1);
}

TEST(a_dry_run_and_an_entry_of_unknown_outcome_count_nothing_as_deleted) {
  struct client c;
  open_with_items(&c, true);
  ask(&c, "DELETE", OLD "&limit=all&dry_run=true", NULL, NULL);
  assert_int_equal(c.status, 200);
  c.verdict = REPLICA_UNKNOWN;
  ask(&c, "DELETE", OLD "&limit=all", NULL, NULL);
  assert_int_equal(c.status, 504);
  assert_non_null(strstr(c.body, "\"changed\":0"));
  c.verdict = REPLICA_APPLIED;
  assert_int_equal(delete_old(&c, OLD_DOCUMENTS), 1);
}

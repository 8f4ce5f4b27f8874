/* References while other writes are pending. Each test holds the log at the moment of one race. Cards cascade
 * from lists, and notes get a null. */
#include "crowd.h"

#define LISTS "/v1/collections/lists"
#define CARDS "/v1/collections/cards"
#define NOTES "/v1/collections/notes"
#define NDJSON "Content-Type: application/x-ndjson\r\n"
#define IN_LIST_1 "{\"list\":1}"

static void create(const char *target, const char *body) {
  ask(&first, "PUT", target, body != NULL ? JSON : NULL, body);
  assert_int_equal(first.status, 201);
}

static void open_lists(void) {
  client_open(&first, LEADER, API_REDIRECT);
  crowd_n = 0;
  create(CARDS "/references/list?to=lists&on_delete=cascade", NULL);
  create(NOTES "/references/list?to=lists&on_delete=null", NULL);
  create(LISTS "/1", "{\"name\":\"taken\"}");
  create(LISTS "/2", "{}");
  create(CARDS "/a", IN_LIST_1);
  create(NOTES "/n", IN_LIST_1);
}

static void declare_unique_names(void) {
  struct command command = {.type = COMMAND_DECLARE_UNIQUE,
                            .collection = slice_of("lists"),
                            .id = slice_of("name"),
                            .unique = UNIQUE_EXACT,
                            .work = 100};
  fake_replica_write(first.replica, &command);
  command.type = COMMAND_CHECK_UNIQUE;
  fake_replica_write(first.replica, &command);
}

/* Sends a request, which runs until it waits. */
static struct client *start(const char *method, const char *target, const char *body) {
  struct client *c = arrive(method, target, body != NULL ? JSON : NULL, body != NULL ? body : "");
  work();
  return c;
}

static size_t pending(void) {
  return fake_replica_waiting(first.replica);
}

static const struct store_record *stored(const char *collection, const char *id) {
  return store_get(replica_store(first.replica), slice_of(collection), slice_of(id));
}

TEST(a_put_behind_a_pending_cascade_does_not_bring_the_child_back) {
  open_lists();
  start("DELETE", LISTS "/1", NULL);
  struct client *put = start("PUT", CARDS "/a", IN_LIST_1), *post = start("POST", CARDS, IN_LIST_1);
  assert_int_equal(pending(), 1);
  finish_all();
  assert_problem(put, 409, "reference_missing");
  assert_problem(post, 409, "reference_missing");
  assert_null(stored("cards", "a"));
  close_crowd();
}

TEST(a_child_waits_for_a_pending_parent_that_may_fail) {
  open_lists();
  declare_unique_names();
  start("PUT", LISTS "/3", "{\"name\":\"taken\"}");
  start("PUT", LISTS "/4", "{\"name\":\"free\"}");
  struct client *orphan = start("PUT", CARDS "/b", "{\"list\":3}"),
                *child = start("PUT", CARDS "/c", "{\"list\":4}");
  assert_int_equal(pending(), 2);
  finish_all();
  assert_problem(orphan, 409, "reference_missing");
  assert_int_equal(child->status, 201);
  close_crowd();
}

TEST(a_child_waits_for_a_parent_in_its_own_batch) {
  open_lists();
  declare_unique_names();
  create(LISTS "/references/within?to=lists", NULL);
  ask(&first, "POST", LISTS, NDJSON,
      "{\"id\":3,\"name\":\"taken\"}\n{\"id\":4,\"within\":3}\n{\"id\":5}\n{\"id\":6,\"within\":5}\n");
  assert_null(stored("lists", "4"));
  assert_non_null(stored("lists", "6"));
  close_crowd();
}

TEST(updates_of_a_parent_delay_no_child) {
  open_lists();
  start("PUT", LISTS "/1", "{\"n\":1}");
  assert_int_equal(start("POST", CARDS, IN_LIST_1)->action, API_WAITING); /* it needs no job */
  assert_int_equal(pending(), 2);
  finish_all();
  close_crowd();
}

TEST(updates_of_a_child_do_not_restart_the_delete) {
  open_lists();
  start("PUT", CARDS "/a", "{\"list\":\"1\",\"n\":1}");
  start("PATCH", CARDS "/a", "{\"n\":2}");
  start("DELETE", LISTS "/1", NULL);
  assert_int_equal(pending(), 3);
  finish_all();
  assert_null(stored("cards", "a"));
  close_crowd();
}

TEST(a_delete_sees_pending_changes_of_its_children) {
  static const struct {
    const char *method, *target, *body;
    uint64_t cards_left;
  } races[] = {{"PUT", CARDS "/b", IN_LIST_1, 0},
               {"PUT", CARDS "/a", "{\"list\":2}", 1},
               {"DELETE", CARDS "/a", NULL, 0},
               {"DELETE", CARDS "?drop=true", NULL, 0},
               {"PATCH", NOTES "/n", "{\"n\":1}", 0}};
  for (size_t i = 0; i < sizeof races / sizeof *races; i++) {
    open_lists();
    start(races[i].method, races[i].target, races[i].body);
    struct client *deletion = start("DELETE", LISTS "/1", NULL);
    assert_int_equal(pending(), 1);
    finish_all();
    assert_int_equal(deletion->status, 204);
    assert_int_equal(store_count(replica_store(first.replica), slice_of("cards")), races[i].cards_left);
    close_crowd();
  }
}

TEST(after_one_restart_others_wait_behind_the_delete) {
  open_lists();
  start("POST", CARDS, IN_LIST_1);
  struct client *deletion = start("DELETE", LISTS "/1", NULL);
  struct client *late = start("POST", CARDS, IN_LIST_1);
  start("PATCH", NOTES "/n", "{\"n\":1}");
  assert_int_equal(pending(), 1);
  start("POST", CARDS, "{\"list\":2}");
  assert_int_equal(pending(), 2);
  finish_all();
  assert_int_equal(deletion->status, 204);
  assert_problem(late, 409, "reference_missing");
  assert_true(slice_is(store_record_body(stored("notes", "n")), "{\"id\":\"n\",\"list\":null,\"n\":1}"));
  close_crowd();
}

TEST(a_drop_and_a_new_child_exclude_each_other) {
  for (int drops_first = 0; drops_first < 2; drops_first++) {
    open_lists();
    ask(&first, "DELETE", LISTS "/1", NULL, NULL);
    if (drops_first) start("DELETE", LISTS "?drop=true", NULL);
    start("POST", CARDS, "{\"list\":2}");
    if (!drops_first) start("DELETE", LISTS "?drop=true", NULL);
    finish_all();
    assert_in_range(crowd[0].status, 201, 204);
    assert_problem(&crowd[1], 409, drops_first ? "reference_missing" : "still_referenced");
    close_crowd();
  }
}

TEST(a_refusal_needs_a_linearizable_read) {
  open_lists();
  first.read_verdict = REPLICA_TOO_LATE;
  ask(&first, "PUT", CARDS "/b", JSON, "{\"list\":9}");
  assert_in_range(first.status, 503, 504);
  ask(&first, "DELETE", LISTS "?drop=true", NULL, NULL);
  assert_in_range(first.status, 503, 504);
  ask(&first, "POST", CARDS, NDJSON, "{\"list\":9}\n");
  assert_null(strstr(first.body, "reference_missing"));
  close_crowd();
}

TEST(no_write_waits_for_ever) {
  open_lists();
  start("DELETE", LISTS "/1", NULL);
  struct client *child = start("POST", CARDS, IN_LIST_1);
  child->view.now_ms += 5000;
  finish_reads(REPLICA_TOO_LATE);
  assert_problem(child, 503, "busy");
  finish_all();
  close_crowd();
}

TEST(an_orphan_may_keep_its_value_only_on_condition_of_its_version) {
  open_lists();
  fake_replica_write(
      first.replica,
      &(struct command){.type = COMMAND_DELETE, .collection = slice_of("lists"), .id = slice_of("1")});
  ask(&first, "PATCH", CARDS "/a", JSON, "{\"n\":1}");
  assert_int_equal(first.status, 200);
  ask(&first, "PUT", CARDS "/a", JSON, IN_LIST_1);
  assert_problem(&first, 409, "reference_missing");
  ask(&first, "DELETE", LISTS "?drop=true", NULL, NULL); /* orphans refer to no document of it */
  assert_int_equal(first.status, 204);
  close_crowd();
}

/* ---- Memory ---- */

TEST(a_node_without_memory_for_replacements_cascades_but_sets_no_nulls) {
  open_lists();
  create(CARDS "/b", "{\"list\":2}");
  first.view.memory_short = "Memory is low.";
  first.view.memory_full = true;
  ask(&first, "DELETE", LISTS "/1", NULL, NULL);
  assert_problem(&first, 503, "busy");
  ask(&first, "DELETE", LISTS "?id:eq=1&limit=all&atomic=false", NULL, NULL);
  assert_problem(&first, 503, "busy");
  assert_non_null(stored("cards", "a"));
  ask(&first, "DELETE", LISTS "/2", NULL, NULL);
  assert_int_equal(first.status, 204);
  first.view.memory_full = false;
  ask(&first, "DELETE", LISTS "/1", NULL, NULL);
  assert_int_equal(first.status, 204);
  close_crowd();
}

static void add_cards(const char *list, int n) {
  char body[32], target[64];
  snprintf(target, sizeof target, LISTS "/%s", list);
  create(target, "{}");
  snprintf(body, sizeof body, "{\"list\":\"%s\"}", list);
  for (int i = 0; i < n; i++) {
    snprintf(target, sizeof target, CARDS "/%s%d", list, i);
    create(target, body);
  }
}

static void leave_no_memory_for_views(void) {
  store_set_account((struct store *)(uintptr_t)replica_store(first.replica),
                    memory_account_of(0, UINT32_MAX, UINT32_MAX));
}

TEST(large_cascades_take_turns_only_while_memory_is_short) {
  for (int is_short = 0; is_short < 2; is_short++) {
    open_lists();
    add_cards("x", 1000);
    add_cards("y", 1000);
    if (is_short) leave_no_memory_for_views();
    struct client *x = start("DELETE", LISTS "/x", NULL), *y = start("DELETE", LISTS "/y", NULL);
    assert_int_equal(pending(), is_short ? 1 : 2);
    finish_all();
    assert_int_equal(x->status, 204);
    assert_int_equal(y->status, 204);
    assert_int_equal(store_count(replica_store(first.replica), slice_of("cards")), 1);
    close_crowd();
  }
}

TEST(a_cascade_that_does_not_fit_into_memory_goes_in_parts) {
  const struct measures measures = {.memory_max_bytes = UINT32_MAX, .memory_left_bytes = 1024 * 1024};
  open_lists();
  add_cards("x", 4000);
  first.view.measures = &measures;
  ask(&first, "DELETE", LISTS "/x", NULL, NULL);
  assert_problem(&first, 503, "busy");
  ask(&first, "DELETE", LISTS "?id:eq=x&limit=all&dry_run=true", NULL, NULL);
  assert_non_null(strstr(first.body, "\"too_large\":true"));
  ask(&first, "DELETE", LISTS "?id:eq=x&limit=all&atomic=false", NULL, NULL);
  assert_non_null(strstr(first.body, "\"cascaded\":{\"cards\":4000}"));
  close_crowd();
}

TEST(a_delete_in_parts_sets_more_nulls_than_its_memory_can_keep_track_of) {
  enum { NOTES_N = 35100 };
  const struct measures measures = {.memory_max_bytes = UINT32_MAX, .memory_left_bytes = 20 * NOTES_N};
  open_lists();
  for (int i = 0; i < NOTES_N; i++) {
    char id[16];
    snprintf(id, sizeof id, "%d", i);
    fake_replica_write(first.replica, &(struct command){.type = COMMAND_PUT,
                                                        .collection = slice_of("notes"),
                                                        .id = slice_of(id),
                                                        .body = slice_of("{\"list\":2}")});
  }

  first.view.measures = &measures;
  ask(&first, "DELETE", LISTS "?id:eq=2&limit=all&atomic=false", NULL, NULL);
  assert_string_equal(first.body, "{\"changed\":1,\"nulled\":{\"notes\":35100}}");
  close_crowd();
}

TEST(a_delete_in_parts_outlives_its_references_and_its_document) {
  const struct measures measures = {.memory_max_bytes = UINT32_MAX, .memory_left_bytes = 1024 * 1024};
  open_lists();
  add_cards("x", 4000);
  first.view.measures = &measures;
  struct client *in_parts = start("DELETE", LISTS "?id:eq=x&limit=all&atomic=false", NULL);
  finish_reads(REPLICA_READABLE);
  struct replica_result first_part;
  assert_true(fake_replica_finish(first.replica, REPLICA_APPLIED, &first_part));

  /* These writes are applied before the first part's result reaches the request. */
  const struct command removals[] = {
      {.type = COMMAND_REMOVE_REFERENCES, .collection = slice_of("cards")},
      {.type = COMMAND_REMOVE_REFERENCES, .collection = slice_of("notes")},
      {.type = COMMAND_DELETE, .collection = slice_of("lists"), .id = slice_of("x")}};
  for (size_t i = 0; i < sizeof removals / sizeof *removals; i++)
    fake_replica_write(first.replica, &removals[i]);
  deliver(&first_part);
  finish_all();
  assert_int_equal(in_parts->status, 200);
  assert_non_null(strstr(in_parts->body, "\"changed\":0"));
  close_crowd();
}

TEST(a_delete_that_a_follower_cannot_copy_is_advised_to_go_in_parts) {
  static char body[50 * 1024];
  open_lists();
  snprintf(body, sizeof body, "{\"list\":2,\"text\":\"%*s\"}", 50000, "");
  for (int i = 0; i < 20; i++) ask(&first, "POST", NOTES, JSON, body);
  first.view.unique_limited_by = "b";
  first.view.copies_free_bytes = 0;
  ask(&first, "DELETE", LISTS "/2", NULL, NULL);
  assert_problem(&first, 507, "store_full");
  assert_non_null(strstr(first.body, "atomic=false writes in parts."));
  ask(&first, "DELETE", LISTS "?id:eq=2&limit=all&atomic=false", NULL, NULL);
  assert_non_null(strstr(first.body, "\"nulled\":{\"notes\":20}"));
  close_crowd();
}

TEST(a_sorted_delete_that_gives_up_its_view_takes_each_parent_once) {
  const struct measures measures = {.memory_max_bytes = UINT32_MAX, .memory_left_bytes = 1024 * 1024};
  char target[64];
  open_lists();
  add_cards("x", 1000);
  add_cards("y", 1000);
  add_cards("z", 1000);
  for (int i = 0; i < 600; i++) {
    snprintf(target, sizeof target, LISTS "/a%d", i);
    create(target, "{}");
  }
  first.view.measures = &measures;
  leave_no_memory_for_views();
  ask(&first, "DELETE", LISTS "?id:exists=true&sort=-id&limit=all", NULL, NULL);
  assert_int_equal(first.status, 200);
  assert_non_null(strstr(first.body, "\"changed\":605,"));
  close_crowd();
}

/* ---- Cost ---- */

/* Deletes a tree of cards beside another one, and returns the slices that this takes. The ids differ only at
 * their ends, as deep paths do, and descend from the root, so one scan finds only one level. */
static size_t slices_to_delete_tree(int cards_n, int children_n) {
  char body[256], target[256];
  open_lists();
  create(CARDS "/references/parent?to=cards&on_delete=cascade", NULL);
  for (int list = 1; list <= 2; list++) {
    const int root = list * cards_n;
    for (int i = 0; i < cards_n; i++) {
      snprintf(target, sizeof target, CARDS "/x%0200d", root - i);
      if (i == 0)
        snprintf(body, sizeof body, "{\"list\":%d}", list);
      else
        snprintf(body, sizeof body, "{\"parent\":\"x%0200d\"}", root - (i - 1) / children_n);
      create(target, body);
    }
  }
  ask(&first, "GET", CARDS "/indexes/parent", NULL, NULL);
  assert_non_null(strstr(first.body, "\"ready\""));

  struct client *c = join("DELETE", LISTS "/1", NULL, "");
  size_t slices_n = 1;
  for (; c->next == API_WORKING; slices_n++) ask_on(c);
  finish_all();
  assert_int_equal(c->status, 204);
  assert_int_equal(store_count(replica_store(first.replica), slice_of("cards")), cards_n);
  close_crowd();
  return slices_n;
}

TEST(a_cascade_costs_linear_work_if_the_index_cannot_tell_its_ids_apart) {
  assert_in_range(slices_to_delete_tree(1000, 4), 2, 5 * slices_to_delete_tree(250, 4));
  assert_in_range(slices_to_delete_tree(1000, 1), 2, 5 * slices_to_delete_tree(250, 1));
}

/* The null stands behind the unfinished schema, and is applied either before the filling reads the note, or
 * between that and the filling's write. */
TEST(a_filling_completes_a_document_that_has_got_a_null_meanwhile) {
  for (int is_read_first = 0; is_read_first <= 1; is_read_first++) {
    open_lists();
    struct client *declaration = start("PUT", NOTES "/schema/current?table=true&existing=fill",
                                       "{\"properties\":{\"list\":{},\"pages\":{\"default\":3}}}");
    while (finish_reads(REPLICA_READABLE) > 0) continue;
    struct client *deletion = start("DELETE", LISTS "/1", NULL);
    assert_int_equal(pending(), 2);
    if (is_read_first) {
      struct replica_result result;
      assert_true(fake_replica_finish(first.replica, REPLICA_APPLIED, &result));
      deliver(&result);
      work();
      assert_int_equal(pending(), 2);
    }
    finish_all();
    assert_int_equal(deletion->status, 204);
    assert_int_equal(declaration->status, 201);
    assert_true(
        slice_is(store_record_body(stored("notes", "n")), "{\"id\":\"n\",\"list\":null,\"pages\":3}"));
    close_crowd();
  }
}

/* ---- A null that overtakes a write ---- */

/* Gives the note so many fields that a request takes several slices to change it. */
static void enlarge_note(void) {
  struct bytes note = {0};
  bytes_append_string(&note, "{\"list\":1,\"lines\":[0");
  for (int i = 0; i < 2000; i++) bytes_append_string(&note, ",0");
  bytes_append_string(&note, "]}");
  ask(&first, "PUT", NOTES "/n", JSON, bytes_text(&note));
  assert_int_equal(first.status, 200);
  bytes_close(&note);
}

static void apply_oldest_proposal(void) {
  struct replica_result result;
  assert_true(fake_replica_finish(first.replica, REPLICA_APPLIED, &result));
  deliver(&result);
}

/* Applies the pending delete after so many slices of a request that gives the note its pages. Returns false
 * if the request has fewer slices before its proposal. */
static bool overtake_after(struct client *c, int slices_n, int status) {
  c->budget = 500;
  for (int i = 0; i < slices_n && c->next == API_WORKING; i++) ask_on(c);
  const bool was_working = c->next == API_WORKING;
  apply_oldest_proposal();
  finish_all();

  assert_int_equal(c->status, status);
  const struct slice note = store_record_body(stored("notes", "n"));
  assert_non_null(memmem(note.at, note.n, "\"list\":null", strlen("\"list\":null")));
  assert_non_null(memmem(note.at, note.n, "\"pages\":3", strlen("\"pages\":3")));
  close_crowd();
  return was_working;
}

/* The filling has read the note with its old list, which is gone when the filling checks its parents. */
TEST(a_filling_survives_a_null_between_any_of_its_slices) {
  int slices_n = 0;
  for (bool has_more = true; has_more; slices_n++) {
    open_lists();
    enlarge_note();
    struct client *declaration = start(
        "PUT", NOTES "/schema/current?table=true&existing=fill",
        "{\"properties\":{\"list\":{},\"lines\":{\"items\":{\"minimum\":0}},\"pages\":{\"default\":3}}}");
    while (finish_reads(REPLICA_READABLE) > 0) continue;
    start("DELETE", LISTS "/1", NULL);
    assert_int_equal(pending(), 2);
    apply_oldest_proposal();
    has_more = overtake_after(declaration, slices_n, 201);
  }
  assert_true(slices_n > 2);
}

TEST(a_patch_survives_a_null_between_any_of_its_slices) {
  static const char *const targets[] = {NOTES "/n", NOTES "?id:eq=n&limit=all"};
  for (size_t i = 0; i < sizeof targets / sizeof *targets; i++) {
    int slices_n = 0;
    for (bool has_more = true; has_more; slices_n++) {
      open_lists();
      enlarge_note();
      start("DELETE", LISTS "/1", NULL);
      struct client *patch = arrive("PATCH", targets[i], JSON, "{\"pages\":3}");
      for (struct replica_result read; fake_replica_finish_read(first.replica, REPLICA_READABLE, &read);)
        deliver(&read);
      has_more = overtake_after(patch, slices_n, 200);
    }
    assert_true(slices_n > 2);
  }
}

/* Goal: a lent view is named if, and only if, it keeps more memory than the account allows. Method: the
 * account is set so that views may keep ALLOWANCE. */
#include <stdio.h>

#include "store/account.h"
#include "store/defragment.h"
#include "store/field_index.h"
#include "store/loans.h"
#include "store_images.h"
#include "unit.h"

enum { KIB = 1024, ALLOWANCE = 512 * KIB, LARGE_BYTES = 100 * KIB };

static struct store *store;
static struct list loans;

static void begin(void) {
  store = store_new(test_hash_key);
  list_init(&loans);
}

static void execute(struct command command) {
  assert_false(outcome(store, store_revision(store) + 1, &command) == STORE_NOT_FOUND);
}

static void put_large(const char *collection, int from, int to) {
  static char body[LARGE_BYTES + 1];
  snprintf(body, sizeof body, "{\"t\":\"%*s\"}", LARGE_BYTES - 8, "");
  for (int i = from; i < to; i++) {
    char id[16];
    snprintf(id, sizeof id, "%d", i);
    execute(put_command(collection, id, body));
  }
}

/* A view is its own borrower. */
static struct store_view *lend(struct store_view *view) {
  store_view_lend(view, store, &loans, view);
  return view;
}

static void *costly_view(void) {
  store_set_account(store, memory_account_of(1, 2 * (uint64_t)ALLOWANCE, UINT64_MAX));
  void *view = store_find_costly_loan(store, &loans).borrower;
  store_set_account(store, memory_account_of(UINT64_MAX, UINT64_MAX, UINT64_MAX));
  assert_null(store_find_costly_loan(store, &loans).borrower);
  return view;
}

TEST(only_the_versions_that_a_view_has_count) {
  begin();
  put_large("c", 0, 10);
  struct store_view *view = lend(store_view_take_records(store));
  store_set_account(store, memory_account_of(0, 0, 0));
  assert_null(store_find_costly_loan(store, &loans).borrower);
  for (int i = 0; i < 10; i++) put_large("c", 6, 16);
  put_large("newer", 0, 10);
  execute((struct command){.type = COMMAND_DROP, .collection = slice_of("newer")});
  assert_null(costly_view());
  put_large("c", 0, 2);
  assert_ptr_equal(costly_view(), view);
  store_view_free(view);
  assert_null(costly_view());
  store_free(store);
}

TEST(views_of_one_moment_count_once_and_others_add_up) {
  begin();
  put_large("c", 0, 4);
  struct store_view *first = lend(store_view_take_records(store)),
                    *twin = lend(store_view_take_records(store));
  put_large("c", 0, 4);
  struct store_view *later = lend(store_view_take_records(store));
  assert_null(costly_view());
  put_large("c", 0, 4);
  assert_ptr_equal(costly_view(), first);
  store_view_free(first);
  assert_ptr_equal(costly_view(), twin);
  store_view_free(twin);
  assert_null(costly_view());
  store_view_free(later);
  store_free(store);
}

TEST(a_dropped_collection_and_a_replaced_store_count) {
  for (int replaces = 0; replaces <= 1; replaces++) {
    begin();
    put_large("c", 0, 6);
    struct store_view *view = lend(store_view_take_records(store));
    if (replaces) {
      store_free(store);
      store = store_new(test_hash_key);
    } else {
      execute((struct command){.type = COMMAND_DROP, .collection = slice_of("c")});
    }
    assert_ptr_equal(costly_view(), view);
    store_view_free(view);
    store_free(store);
  }
}

/* Each document has elements all over the index. */
static void put_arrays(int from, int to) {
  for (int i = from; i < to; i++) {
    struct bytes body = {0};
    char id[16];
    snprintf(id, sizeof id, "%d", i);
    for (int k = 0; k < 30; k++)
      bytes_printf(&body, "%s%d", k == 0 ? "{\"a\":[" : ",", (i * 30 + k) * 7919 % 100003);
    bytes_append_string(&body, "]}");
    execute(put_command("c", id, bytes_text(&body)));
    bytes_close(&body);
  }
}

TEST(the_leaves_of_an_index_count_for_the_views_that_have_it) {
  enum { DOCUMENTS = 4000 };
  for (int is_removed = 0; is_removed <= 1; is_removed++) {
    struct command index = {.type = COMMAND_DECLARE_INDEX, .collection = slice_of("c"), .id = slice_of("a")};
    begin();
    put_arrays(0, DOCUMENTS);
    execute(index);
    while (!store_index_work_is_done(store)) store_build_indexes_step(store, DOCUMENTS);
    struct store_view *export = lend(store_view_take_records(store));
    struct store_view *list = lend(store_view_take_documents(store));
    for (int i = 0; i < 100; i++) { /* short lists make each write copy the same leaves again */
      struct store_view *other = store_view_take_documents(store);
      if (i % 2 == 0)
        put_arrays(0, 1);
      else
        execute(put_command("c", "0", "{}"));
      store_view_free(other);
    }
    assert_null(costly_view());
    index.type = COMMAND_REMOVE_INDEX;
    if (is_removed)
      execute(index);
    else
      put_arrays(DOCUMENTS, DOCUMENTS + 200);
    assert_ptr_equal(costly_view(), list);
    store_view_free(list);
    assert_null(costly_view());
    store_view_free(export);
    store_free(store);
  }
}

TEST(defragmentation_ends_no_view_of_unchanged_data) {
  begin();
  put_arrays(0, 4000);
  for (int i = 0; i < 30000; i++) {
    char id[16];
    snprintf(id, sizeof id, "%d", i);
    execute(put_command("small", id, "{}"));
  }
  execute((struct command){.type = COMMAND_DECLARE_INDEX, .collection = slice_of("c"), .id = slice_of("a")});
  while (!store_index_work_is_done(store)) store_build_indexes_step(store, 1000);
  struct store_view *backup = lend(store_view_take_records(store));
  struct store_view *list = lend(store_view_take_documents(store));
  assert_true(
      store_defragment_step(store, &(struct slab_mover){.moves_all = true}, INT32_MAX, INT32_MAX).ends_pass);
  store_set_account(store, memory_account_of(0, 0, 0));
  assert_null(store_find_costly_loan(store, &loans).borrower);
  store_view_free(list);
  store_view_free(backup);
  store_free(store);
}

TEST(no_index_is_given_up_for_the_memory_of_a_view) {
  struct store_index index;
  begin();
  put_arrays(0, 8000);
  for (const char *const *name = (const char *const[]){"a", "a,b", "a,c", NULL}; *name != NULL; name++)
    execute(
        (struct command){.type = COMMAND_DECLARE_INDEX, .collection = slice_of("c"), .id = slice_of(*name)});
  while (!store_index_work_is_done(store)) store_build_indexes_step(store, 1000);
  struct store_view *view = lend(store_view_take_documents(store));
  put_arrays(0, 1);
  for (int is_freed = 0; is_freed <= 1; is_freed++) {
    size_t ready_n = 0;
    if (is_freed) store_view_free(view);
    store_set_account(store, memory_account_of(0, ALLOWANCE, UINT64_MAX));
    for (size_t i = 0; store_index_at(store, i, &index); i++) ready_n += index.is_ready;
    assert_int_equal(ready_n == 3, !is_freed); /* they outweigh the documents */
  }
  store_free(store);
}

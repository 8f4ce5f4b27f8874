#include "store/numeric_ids.h"

#include <assert.h>

static bool begins_with(struct slice text, const char *beginning) {
  return text.n >= strlen(beginning) && memcmp(text.at, beginning, strlen(beginning)) == 0;
}

/* No document is searched for its id. So a string of digits passes for a number, unless it is the first
 * field. */
static bool may_have_numeric_id(const struct store_record *record) {
  if (record == NULL) return false;
  const struct slice id = store_record_id(record), body = store_record_body(record);
  for (size_t i = begins_with(id, "-"); i < id.n; i++)
    if (id.at[i] < '0' || id.at[i] > '9') return false;
  return !begins_with(body, "{\"id\":\"") && !begins_with(body, "{\"id\": \"");
}

void numeric_ids_apply_write(struct record_tree *tree, const struct store_record *old,
                             const struct store_record *record) {
  const bool was_numeric = may_have_numeric_id(old), is_numeric = may_have_numeric_id(record);
  if (was_numeric == is_numeric) return;
  const struct slice collection = store_record_collection(is_numeric ? record : old);
  struct store_record *entry = record_tree_find_collection(tree, collection);
  uint64_t n = 0;
  if (entry != NULL) {
    memcpy(&n, store_record_body(entry).at, sizeof n);
  } else {
    assert(is_numeric);
    entry = record_new(collection.n, 0, sizeof n, false);
    memcpy(entry->data, collection.at, collection.n);
    record_tree_insert(tree, entry);
  }
  n = n + is_numeric - was_numeric;
  memcpy(entry->data + collection.n, &n, sizeof n);
  if (n == 0) record_tree_remove(tree, entry);
}

void numeric_ids_drop(struct record_tree *tree, struct slice collection) {
  struct store_record *entry = record_tree_find(tree, collection, (struct slice){0});
  if (entry != NULL) record_tree_remove(tree, entry);
}

bool store_view_has_text_ids(const struct store_view *view, struct slice collection) {
  return record_tree_find(&view->indexes.numeric_ids, collection, (struct slice){0}) == NULL;
}

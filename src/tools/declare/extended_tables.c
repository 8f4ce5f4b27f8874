/* Plans with the tables that have serial ids, or remove or rename fields. Declaring such a table moves the
 * indexes, the search and the references of a renamed field, so the plan compares them under their new names.
 */
#include "declare/declarations.h"
#include "tables/names.h"

#include <stdio.h>

bool has_keywords_as_notes(const struct declared *present) {
  return present != NULL && present->is_table && !present->is_extended &&
         schema_text_has_extensions(slice_of_bytes(&present->json));
}

/* Sets *out to the item's name under the table, or to the text of a search. */
static enum field_fate migrate(const struct schema *table, const char *collection,
                               const struct declared *item, struct bytes *out, struct old_name *old) {
  if (item->kind == DECLARED_SCHEMA || strcmp(item->collection, collection) != 0) return FIELD_STAYS;
  if (item->kind == DECLARED_SEARCH) return migrate_search_text(table, slice_of_bytes(&item->json), out, old);
  return migrate_index_name(table, slice_of(item->name), out, old);
}

static bool check_no_old_names(const struct declarations *file, const char *collection,
                               const struct schema *table) {
  struct bytes text = {0};
  enum field_fate fate = FIELD_STAYS;
  for (size_t i = 0; i < file->items.n && fate == FIELD_STAYS; i++) {
    const struct declared *item = &file->items.at[i];
    struct old_name old;
    fate = migrate(table, collection, item, &text, &old);
    if (fate == FIELD_RENAMED)
      declarations_complain(file, item->at, "The table renames \"%.*s\"; write \"%.*s\" here.",
                            (int)old.name.n, old.name.at, (int)old.new_name.n, old.new_name.at);
    if (fate == FIELD_REMOVED)
      declarations_complain(file, item->at, "The table removes \"%.*s\"; take it out here too.",
                            (int)old.name.n, old.name.at);
  }
  bytes_close(&text);
  return fate == FIELD_STAYS;
}

/* An unfinished table has an index or a reference under both names. The old one goes by itself. */
static void drop_duplicates(struct declarations *cluster) {
  uint32_t n = 0;
  for (size_t i = 0; i < cluster->items.n; i++) {
    const struct declared item = cluster->items.at[i];
    struct declared *last = n > 0 ? &cluster->items.at[n - 1] : NULL;
    if (last == NULL || declared_compare(last, &item) != 0)
      cluster->items.at[n++] = item;
    else if (last->is_moved)
      *last = item;
  }
  cluster->items.n = n;
}

void declarations_give_new_names(struct declarations *cluster, const char *collection,
                                 const struct schema *table) {
  struct bytes text = {0};
  for (size_t i = 0; i < cluster->items.n; i++) {
    struct declared *item = &cluster->items.at[i];
    struct old_name old;
    const enum field_fate fate = migrate(table, collection, item, &text, &old);
    if (fate == FIELD_REMOVED) item->uses_removed_field = true;
    if (fate != FIELD_RENAMED || text.n == 0) continue;
    item->is_moved = true;
    if (item->kind == DECLARED_SEARCH) {
      item->json.n = 0;
      bytes_append_slice(&item->json, slice_of_bytes(&text));
    } else {
      snprintf(item->name, sizeof item->name, "%s", bytes_text(&text));
    }
  }
  bytes_close(&text);
  declarations_sort(cluster);
  drop_duplicates(cluster);
}

bool declarations_follow_tables(struct declarations *file, struct declarations *cluster, bool prunes) {
  for (size_t i = 0; i < file->items.n; i++) {
    struct declared *wanted = &file->items.at[i];
    if (wanted->kind != DECLARED_SCHEMA || !schema_text_has_extensions(slice_of_bytes(&wanted->json)))
      continue;
    const struct declared *present = declarations_find(cluster, wanted);
    if (!will_be_table(wanted, present, prunes)) continue;
    if (!wanted->names_extended) wanted->is_extended = !has_keywords_as_notes(present);
    if (!wanted->names_extended && !wanted->is_extended)
      declarations_complain(
          file, wanted->source.at,
          "warning: This table has \"x-serial\", \"x-removed\" and \"x-renamed-from\" only as "
          "notes, as in Coracle 0.7.0. Add \"extended\": true to make them act, or false to keep that.");

    struct schema *table = declarations_compile_table(file, wanted);
    const bool is_valid = table != NULL && check_no_old_names(file, wanted->collection, table);
    if (is_valid) {
      wanted->is_serial = schema_is_serial(table);
      declarations_give_new_names(cluster, wanted->collection, table);
    }
    schema_release(table);
    if (!is_valid) return false;
  }
  return true;
}

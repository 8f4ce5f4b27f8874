#include "cmd/restore/preview.h"

#include "declarations/schemas.h"
#include "declarations/search.h"
#include "filter/query.h"
#include "offline/past.h"
#include "requests/output.h"
#include "requests/undo_offer.h"
#include "schema/extensions.h"
#include "tables/names.h"
#include "terminal/clock.h"
#include "transfer/restore_migration.h"

#include <stdio.h>

enum {
  DECLARATIONS_MAX = STORE_INDEXES_MAX + SCHEMAS_MAX + SEARCHES_MAX + REFERENCES_MAX,
  LOOKUP_MS = 3000, /* for each request; the restore does not depend on them */
};

/* ---- The backup's lines ---- */

void restore_preview_open(struct restore_preview *p, const struct restore_options *options) {
  *p = (struct restore_preview){.options = options, .backup.path = options->file};
  if (options->declare != NULL) bytes_append_string(&p->declarable, options->declare);
  if (options->tables == NULL) return;
  for (struct slice list = slice_of(options->tables), name; query_next_item(&list, &name);)
    *ARRAY_PUSH(p->chosen) = (struct chosen_table){.name = name};
}

static void note_collection(struct restore_preview *p, struct slice collection) {
  p->last_collection.n = 0;
  bytes_append_slice(&p->last_collection, collection);
  p->is_last_chosen = p->chosen.n == 0;
  for (size_t i = 0; i < p->chosen.n; i++)
    if (slice_equal(collection, p->chosen.at[i].name)) p->is_last_chosen = p->chosen.at[i].is_found = true;
  if (p->is_last_chosen && p->collections.n <= RESTORE_NAMES_BYTES_MAX &&
      collection_name_is_valid(collection))
    undo_offer_add_table(&p->collections, collection);
}

/* This function and the next two return false if the line is invalid. */
static bool add_references(struct declarations *backup, const struct backup_line *line) {
  struct reference_set *set = reference_set_new();
  const bool is_valid = reference_set_read(set, line->collection, line->value);
  for (size_t i = 0; i < references_all(set).n; i++)
    declarations_add_reference(backup, references_all(set).at[i]);
  reference_set_release(set);
  return is_valid;
}

static bool add_index(struct declarations *backup, const struct backup_line *line, struct slice name) {
  if (!index_member_is_valid(name)) return false;
  struct declared *item = declarations_add(backup, DECLARED_INDEX, line->collection, name);
  item->unique = line->unique;
  item->has_caseless_order = line->has_caseless_order;
  return true;
}

static bool add_setting(struct declarations *backup, const struct backup_line *line, struct slice text) {
  const enum declared_kind kind = line->kind == BACKUP_SCHEMA ? DECLARED_SCHEMA : DECLARED_SEARCH;
  if (!client_is_json(text)) return false;
  struct declared *item = declarations_add(backup, kind, line->collection, slice_of(""));
  item->is_strict = line->schema.kind >= SCHEMA_STRICT;
  item->is_table = line->schema.kind == SCHEMA_TABLE;
  item->ends_table = !item->is_table; /* unlike a file, a backup always says what a schema is */
  item->is_extended = line->schema.is_extended;
  item->is_serial = line->schema.is_serial;
  bytes_append_slice(&item->json, text);
  return true;
}

void restore_preview_take_line(void *preview, const struct backup_line *line) {
  struct restore_preview *p = preview;
  if (line->collection.n == 0) return;
  if (!slice_equal(line->collection, slice_of_bytes(&p->last_collection)))
    note_collection(p, line->collection);
  if (!p->is_last_chosen) return;
  if (line->kind == BACKUP_DOCUMENT || line->kind == BACKUP_TEXT || line->kind == BACKUP_COUNTER) return;
  if (!collection_name_is_valid(line->collection) || p->backup.items.n >= DECLARATIONS_MAX) {
    p->is_malformed = true;
    return;
  }
  declarations_add_collection(&p->backup, line->collection);

  bool is_valid = false;
  if (line->kind == BACKUP_REFERENCES) {
    is_valid = add_references(&p->backup, line);
  } else if (output_is_json(line->value, JSON_STRING)) {
    struct bytes text = {0};
    json_decode(line->value, &text);
    is_valid = line->kind == BACKUP_INDEX ? add_index(&p->backup, line, slice_of_bytes(&text))
                                          : add_setting(&p->backup, line, json_trim(slice_of_bytes(&text)));
    bytes_close(&text);
  }
  if (!is_valid) p->is_malformed = true;
}

bool restore_preview_require_tables(const struct restore_preview *p, struct client *client) {
  for (size_t i = 0; i < p->chosen.n; i++)
    if (!p->chosen.at[i].is_found)
      return client_fail(
          client,
          "the backup has no collection %.*s; --dry-run --existing keep without --tables lists "
          "its collections",
          (int)p->chosen.at[i].name.n, p->chosen.at[i].name.at);
  return true;
}

/* ---- Tables that have removed or renamed a field since the backup (transfer/restore_migration.h) ---- */

/* Returns NULL if the schema does not compile. */
static struct schema *compile(const struct declared *item) {
  const struct slice text = slice_of_bytes(&item->json);
  struct schema *schema;
  if (item->is_table)
    schema = item->is_extended ? schema_new_extended_table(text) : schema_new_table(text);
  else
    schema = item->is_strict ? schema_new_strict(text) : schema_new(text);
  if (schema_compile(schema, &(size_t){SIZE_MAX}) == SCHEMA_VALID) return schema;
  schema_release(schema);
  return NULL;
}

/* Gives an index, search or reference the table's names. Returns false if the table changes nothing in it. */
static bool rename_fields(const struct schema *table, struct declared *item) {
  struct bytes text = {0};
  struct old_name old;
  const bool is_search = item->kind == DECLARED_SEARCH;
  const enum field_fate fate = is_search
                                   ? migrate_search_text(table, slice_of_bytes(&item->json), &text, &old)
                                   : migrate_index_name(table, slice_of(item->name), &text, &old);
  if (fate != FIELD_STAYS && text.n == 0) {
    item->uses_removed_field = true;
  } else if (fate != FIELD_STAYS && is_search) {
    item->json.n = 0;
    bytes_append_slice(&item->json, slice_of_bytes(&text));
  } else if (fate != FIELD_STAYS) {
    snprintf(item->name, sizeof item->name, "%s", bytes_text(&text));
  }
  bytes_close(&text);
  return fate != FIELD_STAYS;
}

/* Sets `uses_removed_field` in the backup's declarations that the node leaves out because of this table. */
static void follow_table(struct declarations *backup, const struct declared *present) {
  struct schema *table = compile(present);
  struct declared *schema = NULL;
  bool is_kept = false;
  for (size_t i = 0; table != NULL && i < backup->items.n; i++) {
    struct declared *item = &backup->items.at[i];
    if (strcmp(item->collection, present->collection) != 0) continue;
    if (item->kind == DECLARED_SCHEMA)
      schema = item;
    else if (rename_fields(table, item) && item->kind == DECLARED_INDEX)
      is_kept = true;
  }
  if (schema != NULL) {
    struct schema *restored = compile(schema);
    schema->uses_removed_field = is_kept || (restored != NULL && table_migrates_schema(table, restored));
    schema_release(restored);
  }
  schema_release(table);
}

/* ---- The steps ---- */

static bool has_declarations(const struct declarations *all, const char *collection) {
  for (size_t i = 0; i < all->items.n; i++)
    if (strcmp(all->items.at[i].collection, collection) == 0) return true;
  return false;
}

/* Only --existing replace takes such a step. An index is not replaced, but made unique. */
static bool is_replacement(const struct step *step) {
  return step->present != NULL && step->wanted->kind != DECLARED_INDEX;
}

/* Returns the list that the step belongs to, or NULL if it is no difference that the user must know of. */
static struct bytes *list_of(struct restore_preview *p, const struct step *step) {
  const struct declared *wanted = step->wanted;
  /* A restore removes nothing, and neither does it rebuild an index or fill a table. */
  if (wanted == NULL || wanted->uses_removed_field || step->action == STEP_RECREATE ||
      step->action == STEP_VERIFY || step->action == STEP_FINISH_TABLE)
    return NULL;
  if (p->options->existing == RESTORE_KEEP) {
    const bool is_declarable = past_list_has(slice_of_bytes(&p->declarable), slice_of(wanted->collection));
    return is_declarable && !is_replacement(step) ? &p->changes : &p->left_out;
  }
  return is_replacement(step) && p->options->existing == RESTORE_FAIL ? NULL : &p->changes;
}

void restore_preview_compare(struct restore_preview *p, struct client *client) {
  const struct document_options requests = {.timeout_ms = (uint64_t)clock_stretch_ms(LOOKUP_MS)};
  if (p->is_malformed) return;
  p->is_known = p->backup.items.n == 0 ||
                declarations_read_cluster(client, &requests, &p->backup, &p->cluster) == OUTCOME_DONE;
  client->error[0] = '\0';
  if (!p->is_known) return;
  for (size_t i = 0; i < p->cluster.items.n; i++)
    if (p->cluster.items.at[i].is_extended) follow_table(&p->backup, &p->cluster.items.at[i]);
  declarations_sort(&p->backup);
  for (size_t i = 0; i < p->backup.collections.n; i++)
    if (!has_declarations(&p->cluster, p->backup.collections.at[i]))
      undo_offer_add_table(&p->declarable, slice_of(p->backup.collections.at[i]));

  struct plan plan = {.file = &p->backup, .cluster = &p->cluster};
  plan_compare(&plan);
  for (size_t i = 0; i < plan.steps.n; i++) {
    struct step step = plan.steps.at[i];
    struct bytes *list = list_of(p, &step);
    step.needs_prune = false;
    if (list != NULL) step_append(&step, list);
    if (list == &p->left_out && !is_replacement(&step))
      undo_offer_add_table(&p->incomplete, slice_of(step.wanted->collection));
  }
  ARRAY_CLOSE(plan.steps);
}

void restore_preview_append_changes(const struct restore_preview *p, struct bytes *out) {
  if (p->changes.n > 0) bytes_append_string(out, "The restore changes these declarations:\n");
  bytes_append_slice(out, slice_of_bytes(&p->changes));
}

void restore_preview_append_left_out(const struct restore_preview *p, struct bytes *out) {
  if (p->left_out.n > 0)
    bytes_append_string(out, "It does NOT make these changes, since their collections have declarations:\n");
  bytes_append_slice(out, slice_of_bytes(&p->left_out));
}

void restore_preview_close(struct restore_preview *p) {
  ARRAY_CLOSE(p->chosen);
  bytes_close(&p->last_collection);
  bytes_close(&p->collections);
  declarations_close(&p->backup);
  declarations_close(&p->cluster);
  bytes_close(&p->changes);
  bytes_close(&p->left_out);
  bytes_close(&p->declarable);
  bytes_close(&p->incomplete);
}

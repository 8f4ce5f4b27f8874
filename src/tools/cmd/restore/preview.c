#include "cmd/restore/preview.h"

#include "client/reply.h"
#include "declarations/schemas.h"
#include "declarations/search.h"
#include "filter/query.h"
#include "offline/past.h"
#include "requests/undo_offer.h"
#include "schema/extensions.h"
#include "tables/names.h"
#include "terminal/clock.h"
#include "transfer/restore_migration.h"

#include <assert.h>
#include <stdio.h>

enum {
  DECLARATIONS_MAX = STORE_INDEXES_MAX + SCHEMAS_MAX + SEARCHES_MAX + REFERENCES_MAX, /* of a cluster */
  LOOKUP_MS = 3000, /* for each request; the restore does not depend on them */
};

/* ---- The backup's lines ---- */

void restore_preview_open(struct restore_preview *p, const struct restore_options *options) {
  *p = (struct restore_preview){.options = options, .backup.path = options->file};
  if (options->declare != NULL) past_names_add_list(&p->declarable, slice_of(options->declare));

  if (options->tables == NULL) return;
  for (struct slice list = slice_of(options->tables), name; query_next_item(&list, &name);)
    *ARRAY_PUSH(p->chosen) = (struct chosen_table){.name = name};
}

/* Decides whether the restore takes the lines of this collection. */
static void begin_collection(struct restore_preview *p, struct slice collection) {
  p->last_collection.n = 0;
  bytes_append_slice(&p->last_collection, collection);

  /* Without --tables, the restore takes all collections. With it, a name may be given twice. */
  p->is_last_chosen = p->chosen.n == 0;
  for (size_t i = 0; i < p->chosen.n; i++) {
    if (!slice_equal(collection, p->chosen.at[i].name)) continue;
    p->chosen.at[i].is_found = true;
    p->is_last_chosen = true;
  }
  if (!p->is_last_chosen) return;

  /* The printed undo has this list in one option, without quotes. A list that is too long for that is not
   * used, so it need not grow further. */
  const bool has_room = p->collections.list.n <= RESTORE_NAMES_BYTES_MAX;
  if (has_room && collection_name_is_valid(collection)) past_names_add(&p->collections, collection);
}

/* This function and the next three return false if the line is invalid. */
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

static bool add_schema_or_search(struct declarations *backup, const struct backup_line *line,
                                 struct slice text) {
  if (!is_json_of_type(text, JSON_OBJECT)) return false;

  const enum declared_kind kind = line->kind == BACKUP_SCHEMA ? DECLARED_SCHEMA : DECLARED_SEARCH;
  struct declared *item = declarations_add(backup, kind, line->collection, slice_of(""));
  item->is_strict = line->schema.kind >= SCHEMA_STRICT;
  item->is_table = line->schema.kind == SCHEMA_TABLE;
  item->ends_table = !item->is_table; /* unlike a file, a backup always says what a schema is */
  item->is_extended = line->schema.is_extended;
  item->is_serial = line->schema.is_serial;
  item->has_formats = line->schema.has_formats;
  bytes_append_slice(&item->json, text);
  return true;
}

static bool add_declaration(struct declarations *backup, const struct backup_line *line) {
  /* References are an object in their line. An index's name, a schema and a search are in a string. */
  if (line->kind == BACKUP_REFERENCES) return add_references(backup, line);
  if (!is_json_of_type(line->value, JSON_STRING)) return false;

  struct bytes decoded = {0};
  json_decode(line->value, &decoded);
  const struct slice text = slice_of_bytes(&decoded);
  const bool is_valid = line->kind == BACKUP_INDEX ? add_index(backup, line, text)
                                                   : add_schema_or_search(backup, line, json_trim(text));
  bytes_close(&decoded);
  return is_valid;
}

void restore_preview_take_line(void *preview, const struct backup_line *line) {
  struct restore_preview *p = preview;

  /* The first line, the lines with checksums and the tokens belong to no collection. */
  if (line->collection.n == 0) return;

  /* A collection's documents follow each other, so --tables is searched only when the name changes. */
  const bool is_same_collection = slice_equal(line->collection, slice_of_bytes(&p->last_collection));
  if (!is_same_collection) begin_collection(p, line->collection);
  if (!p->is_last_chosen) return;

  /* Documents and counters only had to show that the backup has their collection. */
  const bool is_data =
      line->kind == BACKUP_DOCUMENT || line->kind == BACKUP_TEXT || line->kind == BACKUP_COUNTER;
  if (is_data) return;

  /* An edited backup may have a name, or a number of declarations, that no cluster can have. The node will
   * say what is wrong, so the preview only gives up. */
  if (!collection_name_is_valid(line->collection) || p->backup.items.n >= DECLARATIONS_MAX) {
    p->is_malformed = true;
    return;
  }

  declarations_add_collection(&p->backup, line->collection);
  const bool is_valid = add_declaration(&p->backup, line);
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
  struct schema *schema = declared_new_schema(item);
  const enum schema_result result = schema_compile(schema, &(size_t){SIZE_MAX});
  if (result == SCHEMA_VALID) return schema;
  schema_release(schema);
  return NULL;
}

/* Gives an index, search or reference the table's names. Returns false if the table changes nothing in it. */
static bool rename_fields(const struct schema *table, struct declared *item) {
  assert(item->kind != DECLARED_SCHEMA);

  /* A search has its fields in its JSON. An index or a reference has them in its name. */
  const bool is_search = item->kind == DECLARED_SEARCH;
  struct bytes renamed = {0};
  struct old_name old;
  const enum field_fate fate = is_search
                                   ? migrate_search_text(table, slice_of_bytes(&item->json), &renamed, &old)
                                   : migrate_index_name(table, slice_of(item->name), &renamed, &old);
  if (fate == FIELD_STAYS) {
    bytes_close(&renamed);
    return false;
  }

  if (renamed.n == 0) {
    /* Nothing valid is left without the removed fields, so the node leaves the declaration out. */
    item->uses_removed_field = true;
  } else if (is_search) {
    item->json.n = 0;
    bytes_append_slice(&item->json, slice_of_bytes(&renamed));
  } else {
    snprintf(item->name, sizeof item->name, "%s", bytes_text(&renamed));
  }
  bytes_close(&renamed);
  return true;
}

/* Returns true if the backup's schema lists a field that the table has removed or renamed. */
static bool lists_old_field(const struct declared *schema, const struct schema *table) {
  struct schema *compiled = compile(schema);
  const bool lists_it = compiled != NULL && table_migrates_schema(table, compiled);
  schema_release(compiled);
  return lists_it;
}

/* Changes the backup's declarations of one collection as the node will, because of the cluster's table. Those
 * that the node leaves out get `uses_removed_field`. */
static void follow_table(struct declarations *backup, const struct declared *present) {
  assert(present->is_extended); /* only such a table can remove or rename fields */
  struct schema *table = compile(present);
  if (table == NULL) return; /* a newer node may accept a schema that this program does not */

  struct declared *schema = NULL;
  bool has_changed_index = false;
  for (size_t i = 0; i < backup->items.n; i++) {
    struct declared *item = &backup->items.at[i];
    if (strcmp(item->collection, present->collection) != 0) continue;
    if (item->kind == DECLARED_SCHEMA) {
      schema = item; /* it is judged below, once all indexes are known */
      continue;
    }
    const bool is_changed = rename_fields(table, item);
    if (is_changed && item->kind == DECLARED_INDEX) has_changed_index = true;
  }

  /* An old field in an index or in the schema shows that the backup is older than the table. The node then
   * keeps the table, since the backup's schema would not fit the renamed documents. */
  if (schema != NULL) schema->uses_removed_field = has_changed_index || lists_old_field(schema, table);
  schema_release(table);
}

/* ---- Comparing the backup with the cluster ---- */

static bool has_declarations(const struct declarations *all, const char *collection) {
  for (size_t i = 0; i < all->items.n; i++)
    if (strcmp(all->items.at[i].collection, collection) == 0) return true;
  return false;
}

/* --existing keep may declare in the collections that have no declarations yet. */
static void find_declarable(struct restore_preview *p) {
  for (size_t i = 0; i < p->backup.collections.n; i++) {
    const char *collection = p->backup.collections.at[i];
    if (!has_declarations(&p->cluster, collection)) past_names_add(&p->declarable, slice_of(collection));
  }
}

/* The planner's steps would make the cluster equal to the backup. No restore takes some of them. */
static bool is_step_of_restore(const struct step *step) {
  /* A restore removes no declaration. */
  if (step->wanted == NULL) return false;
  /* The node leaves this one out, because of a newer table: see follow_table(). */
  if (step->wanted->uses_removed_field) return false;

  switch (step->action) {
  case STEP_RECREATE:     /* an index keeps a uniqueness or an order that the backup's lacks */
  case STEP_VERIFY:       /* both have the same reference, so no declaration changes */
  case STEP_FINISH_TABLE: /* both have the same table, and a restore fills no table */
    return false;
  default:
    return true;
  }
}

/* Returns true if the step replaces a schema, a search or a reference. An index is never replaced: it only
 * becomes unique, or gets an order. */
static bool is_replacement(const struct step *step) {
  return step->present != NULL && step->wanted->kind != DECLARED_INDEX;
}

static void append_step(struct step step, struct bytes *list) {
  step.needs_prune = false; /* the line would name --prune, which this command lacks */
  step_append(&step, list);
}

/* Adds the step to the list that the user reads, by what --existing does with it. */
static void list_step(struct restore_preview *p, const struct step *step) {
  assert(step->wanted != NULL);
  const struct slice collection = slice_of(step->wanted->collection);

  switch (p->options->existing) {
  case RESTORE_REPLACE:
    append_step(*step, &p->changes);
    break;

  case RESTORE_FAIL:
    /* The cluster's declaration stays. The node's response reports that, so it needs no line here. */
    if (!is_replacement(step)) append_step(*step, &p->changes);
    break;

  case RESTORE_KEEP:
    if (is_replacement(step)) {
      /* keep replaces nothing, not even with --declare. */
      append_step(*step, &p->left_out);
    } else if (past_names_have(&p->declarable, collection)) {
      append_step(*step, &p->changes);
    } else {
      /* The collection has other declarations, so this one may have been removed on purpose. A repeat with
       * --declare would add it, and restore.c prints that command. */
      append_step(*step, &p->left_out);
      past_names_add(&p->incomplete, collection);
    }
    break;
  }
}

/* Returns false if a request has failed. */
static bool read_cluster(struct restore_preview *p, struct client *client) {
  /* A backup without declarations changes none, whatever the cluster has. */
  if (p->backup.items.n == 0) return true;

  const struct document_options requests = {.timeout_ms = (uint64_t)clock_stretch_ms(LOOKUP_MS)};
  return declarations_read_cluster(client, &requests, &p->backup, &p->cluster) == OUTCOME_DONE;
}

void restore_preview_compare(struct restore_preview *p, struct client *client) {
  /* A list that lacks the unreadable declarations would mislead. */
  if (p->is_malformed) return;

  /* The restore goes on without a preview, so a failed request is not its error. */
  p->is_known = read_cluster(p, client);
  client->error[0] = '\0';
  if (!p->is_known) return;

  /* The node gives the backup's declarations the names that the cluster's tables have for their fields now.
   * The planner needs the items sorted by those names. */
  for (size_t i = 0; i < p->cluster.items.n; i++)
    if (p->cluster.items.at[i].is_extended) follow_table(&p->backup, &p->cluster.items.at[i]);
  declarations_sort(&p->backup);
  find_declarable(p);

  struct plan plan = {.file = &p->backup, .cluster = &p->cluster};
  plan_compare(&plan);
  for (size_t i = 0; i < plan.steps.n; i++)
    if (is_step_of_restore(&plan.steps.at[i])) list_step(p, &plan.steps.at[i]);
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
  past_names_close(&p->collections);
  declarations_close(&p->backup);
  declarations_close(&p->cluster);
  bytes_close(&p->changes);
  bytes_close(&p->left_out);
  past_names_close(&p->declarable);
  past_names_close(&p->incomplete);
}

#include "transfer/restore_settings.h"

#include "declarations/schemas.h"
#include "declarations/search.h"
#include "references/requirements.h"
#include "schema/formats.h"

struct waiting_setting {
  uint64_t line;
  bool is_search, is_unfinished;
  bool precedes_documents;
  struct bytes collection, text; /* owned */
};

void restored_settings_init(struct restored_settings *s) {
  *s = (struct restored_settings){.waiting = QUEUE_OF(struct waiting_setting)};
}

static void drop_first(struct restored_settings *s) {
  struct waiting_setting *first = queue_at(&s->waiting, 0);
  s->text_bytes -= first->text.capacity;
  bytes_close(&first->collection);
  bytes_close(&first->text);
  queue_pop(&s->waiting);
  schema_release(s->compiling);
  s->compiling = NULL;
}

void restored_settings_close(struct restored_settings *s, struct replica *replica) {
  inspection_close(&s->inspection, replica);
  while (s->waiting.n > 0) drop_first(s);
  queue_close(&s->waiting);
  restore_migration_close(&s->migration);
  bytes_close(&s->schema_outcomes);
  bytes_close(&s->search_outcomes);
  bytes_close(&s->unfinished_tables);
}

size_t restored_settings_memory_bytes(const struct restored_settings *s) {
  return s->text_bytes + s->schema_outcomes.capacity + s->search_outcomes.capacity +
         s->unfinished_tables.capacity + inspection_memory_bytes(&s->inspection) +
         (s->compiling != NULL ? schema_memory(s->compiling) : 0);
}

bool restored_settings_add(struct restored_settings *s, uint64_t line, bool is_search,
                           struct backup_schema schema, struct slice collection, struct slice text,
                           struct error *error) {
  if (s->waiting.n == SCHEMAS_MAX + SEARCHES_MAX || text.n > SCHEMA_BYTES_MAX)
    return error_set(error, PROBLEM_INVALID_BACKUP,
                     "A backup can have at most %d schemas and %d searches, each of at most %d bytes. The "
                     "file was changed, or a newer version of Coracle wrote it.",
                     SCHEMAS_MAX, SEARCHES_MAX, SCHEMA_BYTES_MAX);
  struct waiting_setting *setting = queue_push(&s->waiting);
  setting->line = line;
  setting->is_search = is_search;
  setting->is_unfinished = schema.is_unfinished;
  bytes_append_slice(&setting->collection, collection);
  stored_schema_append(&(struct stored_schema){.kind = schema.kind,
                                               .is_extended = schema.is_extended,
                                               .is_serial = schema.is_serial,
                                               .has_formats = schema.has_formats,
                                               .json = text},
                       &setting->text);
  s->text_bytes += setting->text.capacity;
  return true;
}

/* Schemas come last, since a backup's documents may be older than its own rules. But a table that checks
 * formats would reject or rewrite the documents of the same table from before those checks. If the two tables
 * differ further, the stored documents may fit the backup's only once they are replaced. */
static bool must_precede_documents(const struct exchange *x, const struct waiting_setting *setting) {
  if (setting->is_search || setting->is_unfinished) return false;
  const struct slice collection = slice_of_bytes(&setting->collection);
  const struct stored_schema wanted = stored_schema_parse(slice_of_bytes(&setting->text));
  const struct stored_schema now = stored_schema_parse(replica_newest_schema(x->replica, collection).body);
  if (wanted.kind != SCHEMA_TABLE || wanted.has_formats || !now.has_formats) return false;

  x->call->units += wanted.json.n;
  return schema_text_has_formats(wanted.json) &&
         (slice_equal(wanted.json, now.json) || store_count(replica_store(x->replica), collection) == 0);
}

void restored_settings_advance_last(struct restored_settings *s, const struct exchange *x) {
  struct waiting_setting *all = queue_at(&s->waiting, 0), last = all[s->waiting.n - 1];
  if (!must_precede_documents(x, &last)) return;
  last.precedes_documents = true;
  memmove(all + 1, all, (s->waiting.n - 1) * sizeof *all);
  all[0] = last;
}

bool restored_settings_are_due(const struct restored_settings *s) {
  const struct waiting_setting *first = queue_at(&s->waiting, 0);
  return first != NULL && first->precedes_documents;
}

static void finish_first(struct restored_settings *s, const struct exchange *x, const char *outcome) {
  const struct waiting_setting *first = queue_at(&s->waiting, 0);
  struct bytes *outcomes = first->is_search ? &s->search_outcomes : &s->schema_outcomes;
  if (outcomes->n > 0) bytes_append_string(outcomes, ",");
  json_append_string(outcomes, slice_of_bytes(&first->collection));
  bytes_printf(outcomes, ":\"%s\"", outcome);
  const struct slice schema = replica_newest_schema(x->replica, slice_of_bytes(&first->collection)).body;
  if (!first->is_search && stored_schema_parse(schema).filling.n > 0) {
    if (s->unfinished_tables.n > 0) bytes_append_string(&s->unfinished_tables, ",");
    json_append_string(&s->unfinished_tables, slice_of_bytes(&first->collection));
  }
  drop_first(s);
}

/* This function and the next return false if the setting cannot be declared, as *error says. */
static bool declare_search(struct restored_settings *s, struct exchange *x, struct job *job, bool replaces,
                           size_t *budget, struct error *error) {
  const struct waiting_setting *first = queue_at(&s->waiting, 0);
  const struct slice collection = slice_of_bytes(&first->collection);
  const struct store_record *declared = store_search_declaration(replica_store(x->replica), collection);
  struct bytes text = {0};
  budget_spend(budget, IMPORT_LINE_UNITS + first->text.n);
  if (!search_normalize_text(slice_of_bytes(&first->text), &text, error)) return false;
  bool is_fine = true;
  if (!restore_migrate_search(&s->migration, collection, &text))
    drop_first(s);
  else if (declared != NULL && slice_equal(store_record_body(declared), slice_of_bytes(&text)))
    finish_first(s, x, "unchanged");
  else if (declared != NULL && !replaces)
    finish_first(s, x, "kept");
  else
    is_fine = search_propose(x, job, collection, slice_of_bytes(&text), error);
  bytes_close(&text);
  return is_fine;
}

static bool propose_inspected_schema(const struct inspection *inspection, struct exchange *x, struct job *job,
                                     struct error *error) {
  const char *remedy = "Correct or delete them";
  if (stored_schema_is_table(replica_newest_schema(x->replica, inspection->collection).body))
    remedy = "The cluster's own table may have added fields to them. Remove the collection's schema, and any "
             "documents that are newer than the backup";
  if (inspection->violations_n > 0)
    return error_set(error, PROBLEM_DOCUMENTS_VIOLATE_SCHEMA,
                     "The strict schema was not restored, because it does not fit the names, types or times "
                     "in %s of the collection's documents. %s, and restore again.",
                     GROUPED(inspection->violations_n), remedy);
  const bool has_schema = replica_newest_schema(x->replica, inspection->collection).revision != 0;
  if (inspection->incomplete_n > 0 && !inspection->fills && has_schema)
    return error_set(
        error, PROBLEM_DOCUMENTS_NEED_FILLING,
        "The table was not restored, because it would change %s of the collection's documents. The cluster's "
        "own schema may have refused their versions in the backup. To go back to the backup, remove the "
        "collection's schema, and any documents that are newer than the backup, and restore again.",
        GROUPED(inspection->incomplete_n));
  if (inspection->incomplete_n > 0 && !inspection->fills)
    return error_set(
        error, PROBLEM_DOCUMENTS_NEED_FILLING,
        "The table was not restored, because it would change %s of the collection's documents, which are not "
        "from the backup. Delete them and restore again, or declare the table with existing=fill.",
        GROUPED(inspection->incomplete_n));
  struct bytes text = {0};
  inspection_append_schema(inspection, &text);
  const bool is_proposed = schema_declaration_propose(x, job, inspection->collection, slice_of_bytes(&text),
                                                      inspection->greatest_id, error);
  bytes_close(&text);
  return is_proposed;
}

static bool declare_schema(struct restored_settings *s, struct exchange *x, struct job *job, bool replaces,
                           size_t *budget, struct error *error) {
  const struct waiting_setting *first = queue_at(&s->waiting, 0);
  const struct slice collection = slice_of_bytes(&first->collection), text = slice_of_bytes(&first->text);
  /* Every step asks again, since another client may declare a schema between two steps. */
  const bool is_unchanged = schema_is_declared(x, collection, text);
  if (is_unchanged || (!replaces && replica_newest_schema(x->replica, collection).revision != 0)) {
    inspection_close(&s->inspection, x->replica);
    budget_spend(budget, IMPORT_LINE_UNITS + text.n);
    finish_first(s, x, is_unchanged ? "unchanged" : "kept");
    return true;
  }
  if (s->compiling == NULL) s->compiling = schema_of_stored(text);
  const enum schema_result compiled = schema_declaration_compile(s->compiling, budget, error);
  if (compiled != SCHEMA_VALID) return compiled == SCHEMA_MORE;
  if (restore_migration_keeps_table(&s->migration, collection, s->compiling)) {
    inspection_close(&s->inspection, x->replica);
    finish_first(s, x, "kept");
    return true;
  }
  if (schema_is_serial(s->compiling) != stored_schema_parse(text).is_serial)
    return error_set(
        error, PROBLEM_INVALID_SCHEMA,
        "The line must have \"extended\":\"serial\" if, and only if, its table has \"x-serial\".");
  if (!references_allow_schema(x, collection, s->compiling, false, error)) {
    inspection_close(&s->inspection, x->replica);
    return false;
  }
  if (!stored_schema_is_strict(text)) return schema_declaration_propose(x, job, collection, text, 0, error);

  /* The stored documents are checked only against a strict schema's names, types and times. */
  if (s->inspection.schema == NULL)
    s->inspection = (struct inspection){.collection = collection,
                                        .text = text,
                                        .schema = s->compiling,
                                        .skips_rules = true,
                                        .fills = first->is_unfinished};
  const enum inspection_progress progress = inspection_step(&s->inspection, x, budget, error);
  if (progress == INSPECTION_MORE || progress == INSPECTION_WAITS) return true;
  const bool is_proposed =
      progress == INSPECTION_DONE && propose_inspected_schema(&s->inspection, x, job, error);
  inspection_close(&s->inspection, x->replica);
  return is_proposed;
}

/* Such a problem rejects one line, and the restore continues. */
static bool concerns_one_line(enum problem problem) {
  return problem == PROBLEM_INVALID_SCHEMA || problem == PROBLEM_TOO_MANY_SCHEMAS ||
         problem == PROBLEM_DOCUMENTS_VIOLATE_SCHEMA || problem == PROBLEM_WRITE_CONFLICT ||
         problem == PROBLEM_DOCUMENTS_NEED_FILLING || problem == PROBLEM_INVALID_SEARCH ||
         problem == PROBLEM_TOO_MANY_SEARCHES || problem == PROBLEM_TOO_MANY_INDEXES ||
         problem == PROBLEM_REFERENCE_CONFLICT;
}

bool restored_settings_step(struct restored_settings *s, struct exchange *x, struct job *job, bool replaces,
                            struct rejections *rejections, size_t *budget, struct error *error) {
  const struct waiting_setting *first = queue_at(&s->waiting, 0);
  if (!restore_migration_load(&s->migration, x, slice_of_bytes(&first->collection), budget)) return true;
  bool is_fine;
  if (first->is_search)
    is_fine = declare_search(s, x, job, replaces, budget, error);
  else
    is_fine = declare_schema(s, x, job, replaces, budget, error);
  if (is_fine) return true;
  if (!concerns_one_line(error->problem)) return false;
  rejections_add(rejections, first->line, slice_of_bytes(&first->collection), (struct slice){0}, error);
  drop_first(s);
  return true;
}

void restored_settings_take_result(struct restored_settings *s, const struct exchange *x,
                                   enum store_outcome outcome) {
  finish_first(s, x, outcome == STORE_CREATED ? "added" : "replaced");
}

static void append_outcomes(const char *name, const struct bytes *outcomes, struct bytes *out) {
  if (outcomes->n == 0) return;
  field_open_nested(out, name, "{");
  bytes_append_slice(out, slice_of_bytes(outcomes));
  bytes_append_string(out, "}");
}

void restored_settings_append_fields(const struct restored_settings *s, struct bytes *out) {
  append_outcomes("schema_outcomes", &s->schema_outcomes, out);
  append_outcomes("search_outcomes", &s->search_outcomes, out);
  restore_migration_append_fields(&s->migration, out);
  if (s->unfinished_tables.n == 0) return;
  field_open_nested(out, "unfinished_tables", "[");
  bytes_append_slice(out, slice_of_bytes(&s->unfinished_tables));
  bytes_append_string(out, "]");
}

#include "transfer/restore_references.h"

#include <stdio.h>

#include "api/access.h"
#include "schema/migration.h"
#include "transfer/import.h"

struct waiting_reference {
  uint64_t line; /* 0 if it is the cluster's own, and is only verified */
  char collection[COLLECTION_BYTES_MAX + 1], field[MEMBER_BYTES_MAX + 1], to[COLLECTION_BYTES_MAX + 1];
  enum on_delete on_delete;
};

void restored_references_init(struct restored_references *s) {
  *s = (struct restored_references){.early = QUEUE_OF(struct waiting_reference),
                                    .late = QUEUE_OF(struct waiting_reference),
                                    .seen = reference_set_new()};
}

void restored_references_close(struct restored_references *s, struct replica *replica) {
  reference_suspension_end(&s->suspension);
  reference_declaration_close(&s->declaration, replica);
  schema_release(s->table);
  queue_close(&s->early);
  queue_close(&s->late);
  reference_set_release(s->seen);
  bytes_close(&s->outcomes);
  bytes_close(&s->unverified);
}

size_t restored_references_memory_bytes(const struct restored_references *s) {
  return (s->early.capacity + s->late.capacity) * sizeof(struct waiting_reference) + s->outcomes.capacity +
         s->unverified.capacity + reference_declaration_memory_bytes(&s->declaration);
}

static struct waiting_reference waiting_of(const struct reference *r, uint64_t line) {
  struct waiting_reference waiting = {.line = line, .on_delete = r->on_delete};
  memcpy(waiting.collection, r->collection.at, r->collection.n);
  memcpy(waiting.field, r->field.at, r->field.n);
  memcpy(waiting.to, r->to.at, r->to.n);
  return waiting;
}

static struct reference reference_of(const struct waiting_reference *waiting) {
  return (struct reference){.collection = slice_of(waiting->collection),
                            .field = slice_of(waiting->field),
                            .to = slice_of(waiting->to),
                            .on_delete = waiting->on_delete};
}

static const struct reference *find_current(const struct exchange *x, const struct reference *like) {
  return references_find(replica_newest_references(x->replica), like->collection, like->field);
}

/* ---- While the lines come ---- */

bool restored_references_add(struct restored_references *s, const struct exchange *x, uint64_t line,
                             struct slice collection, struct slice text, struct error *error) {
  if (!collection_name_is_valid(collection))
    return error_set(error, PROBLEM_INVALID_COLLECTION, "%s", invalid_collection_detail);
  if (!access_check(x, NEED_WRITE, collection, error)) return false;
  struct reference_set *set = reference_set_new();
  const bool is_valid = text.n <= REFERENCES_TEXT_BYTES_MAX && reference_set_read(set, collection, text) &&
                        s->early.n + s->late.n + references_all(set).n <= REFERENCES_MAX;
  x->call->units += text.n;
  for (size_t i = 0; is_valid && i < references_all(set).n; i++) {
    const struct reference *r = references_all(set).at[i], *current = find_current(x, r);
    const bool ends_null =
        current != NULL && current->on_delete == ON_DELETE_NULL && r->on_delete != ON_DELETE_NULL;
    *(struct waiting_reference *)queue_push(ends_null ? &s->early : &s->late) = waiting_of(r, line);
  }
  reference_set_release(set);
  return is_valid || error_set(error, PROBLEM_INVALID_BACKUP,
                               "\"references\" must be an object such as {\"listId\":{\"to\":\"lists\","
                               "\"on_delete\":\"cascade\"}}, and a backup can have at most %s references.",
                               GROUPED(REFERENCES_MAX));
}

const struct reference *restored_references_suspend(struct restored_references *s, const struct exchange *x,
                                                    const struct bulk_writer *batch, bool may_have_orphans) {
  const struct reference_set *newest = replica_newest_references(x->replica);
  if (references_all(newest).n == 0) return NULL;
  for (size_t i = 0; i < batch->ready_n; i++) {
    const struct slice collection = batch->writes[i].collection;
    if (i > 0 && slice_equal(collection, batch->writes[i - 1].collection)) continue;
    const struct reference_list list = references_from(newest, collection);
    for (size_t k = 0; k < list.n; k++) {
      if (!list.at[k]->is_unverified && !may_have_orphans) continue;
      reference_suspension_add(&s->suspension, x, list.at[k]);
      if (!list.at[k]->is_unverified) return list.at[k];
    }
  }
  return NULL;
}

void restored_references_note_kept(struct restored_references *s, const struct exchange *x,
                                   struct slice collection) {
  const struct reference_list list = references_from(replica_newest_references(x->replica), collection);
  for (size_t i = 0; i < list.n; i++)
    if (list.at[i]->is_unverified) reference_suspension_add(&s->suspension, x, list.at[i]);
}

/* ---- At the end ---- */

void restored_references_resume(struct restored_references *s) {
  if (s->suspension.references == NULL) return;
  const struct reference_list list = references_all(s->suspension.references);
  for (size_t i = 0; i < list.n; i++)
    *(struct waiting_reference *)queue_push(&s->late) = waiting_of(list.at[i], 0);
  reference_suspension_end(&s->suspension);
}

/* The cluster may have kept a table that renames or removes the field. This gives the reference the new name,
 * or an empty one. An unfinished table moves its references itself. Returns false if the budget ran out. */
static bool migrate_field(struct restored_references *s, const struct exchange *x,
                          struct waiting_reference *first, size_t *budget) {
  if (s->table == NULL) {
    const struct slice text = replica_newest_schema(x->replica, slice_of(first->collection)).body;
    const struct stored_schema stored = stored_schema_parse(text);
    if (!stored.is_extended || stored.filling.n > 0) return true;
    s->table = schema_of_stored(text);
  }
  const enum schema_result compiled = schema_compile(s->table, budget);
  if (compiled == SCHEMA_MORE) return false;
  if (compiled == SCHEMA_VALID) {
    struct bytes field = {0};
    struct old_name old;
    const bool stays =
        migration_append_path(s->table, slice_of(first->field), &field, &old) != FIELD_REMOVED &&
        reference_field_fault(slice_of_bytes(&field)) == NULL;
    snprintf(first->field, sizeof first->field, "%s", stays ? bytes_text(&field) : "");
    bytes_close(&field);
  }
  schema_release(s->table);
  s->table = NULL;
  return true;
}

/* Decides between the first waiting reference and the cluster's. DECLARATION_WAITS means that s->declaration
 * is set up for one of them. */
static enum declaration_progress begin(struct restored_references *s, const struct exchange *x,
                                       struct waiting_reference *first, bool replaces, struct error *error) {
  const struct reference wanted = reference_of(first), *current = find_current(x, &wanted);
  bool keeps_current = true;
  if (wanted.field.n == 0) return DECLARATION_DONE;
  if (first->line == 0) {
    if (current == NULL || references_find(s->seen, wanted.collection, wanted.field) != NULL)
      return DECLARATION_DONE;
  } else if (current != NULL && reference_has_same_rule(current, &wanted)) {
    s->outcome = "unchanged";
  } else if (current != NULL && !replaces) {
    s->outcome = "kept";
  } else {
    if (!access_check(x, NEED_WRITE, wanted.to, error)) return DECLARATION_FAILED;
    s->outcome = current != NULL ? "replaced" : "added";
    keeps_current = false;
  }
  if (keeps_current) *first = waiting_of(current, first->line);
  s->declaration = (struct reference_declaration){
      .wanted = reference_of(first), .is_restored = true, .is_stored = keeps_current};
  s->is_declaring = true;
  return DECLARATION_WAITS;
}

static void note_outcome(struct restored_references *s, const struct waiting_reference *first) {
  struct bytes name = {0};
  bytes_printf(&name, "%s/%s", first->collection, first->field);
  if (s->outcomes.n > 0) bytes_append_string(&s->outcomes, ",");
  json_append_string(&s->outcomes, slice_of_bytes(&name));
  bytes_printf(&s->outcomes, ":\"%s\"", s->outcome);
  bytes_close(&name);
}

static void note_unverified(struct restored_references *s, const struct error *cause) {
  bytes_append_string(&s->unverified, s->unverified.n > 0 ? ",{" : "{");
  reference_append_fields(&s->declaration.wanted, &s->unverified);
  orphan_search_append_fields(&s->declaration.search, &s->unverified);
  field_text(&s->unverified, "detail", cause->detail);
  bytes_append_string(&s->unverified, "}");
}

/* After such a problem, the restore continues with the next reference. */
static bool concerns_one_reference(enum problem problem) {
  return problem_status(problem) == 409 || problem == PROBLEM_NOT_ALLOWED;
}

bool restored_references_step(struct restored_references *s, struct exchange *x, struct job *job,
                              bool replaces, struct rejections *rejections, size_t *budget,
                              struct error *error) {
  struct queue *waiting = s->early.n > 0 ? &s->early : &s->late;
  struct waiting_reference *first = queue_at(waiting, 0);
  if (!s->is_declaring && !migrate_field(s, x, first, budget)) return true;
  const enum declaration_progress progress =
      s->is_declaring ? reference_declaration_step(&s->declaration, x, job, budget, error)
                      : begin(s, x, first, replaces, error);
  budget_spend(budget, IMPORT_LINE_UNITS);
  if (progress == DECLARATION_WAITS) return true;
  if (progress == DECLARATION_FAILED && !concerns_one_reference(error->problem)) return false;

  const struct reference r = reference_of(first);
  if (s->declaration.is_stored && references_find(s->seen, r.collection, r.field) == NULL) {
    reference_set_put(s->seen, &r);
    if (s->outcome != NULL) note_outcome(s, first);
    if (progress == DECLARATION_FAILED) note_unverified(s, error);
  } else if (progress == DECLARATION_FAILED && first->line != 0) {
    rejections_add(rejections, first->line, r.collection, (struct slice){0}, error);
  }
  reference_declaration_close(&s->declaration, x->replica);
  s->is_declaring = false;
  s->outcome = NULL;
  queue_pop(waiting);
  return true;
}

bool restored_references_take_result(struct restored_references *s, struct exchange *x, struct job *job,
                                     const struct replica_result *result, struct error *error) {
  return !s->is_declaring || reference_declaration_take_result(&s->declaration, x, job, result, error);
}

void restored_references_append_fields(const struct restored_references *s, struct bytes *out) {
  if (s->outcomes.n > 0) {
    field_open_nested(out, "reference_outcomes", "{");
    bytes_append_slice(out, slice_of_bytes(&s->outcomes));
    bytes_append_string(out, "}");
  }
  if (s->unverified.n > 0) {
    field_open_nested(out, "unverified_references", "[");
    bytes_append_slice(out, slice_of_bytes(&s->unverified));
    bytes_append_string(out, "]");
  }
}

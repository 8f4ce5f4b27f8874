#include "endpoints/bulk/restore_schemas.h"

#include "endpoints/schemas.h"

struct waiting_schema {
  uint64_t line;
  struct bytes collection, text; /* owned */
};

void restored_schemas_init(struct restored_schemas *s) {
  *s = (struct restored_schemas){.waiting = QUEUE_OF(struct waiting_schema)};
}

static void drop_first(struct restored_schemas *s) {
  struct waiting_schema *first = queue_at(&s->waiting, 0);
  s->text_bytes -= first->text.capacity;
  bytes_close(&first->collection);
  bytes_close(&first->text);
  queue_pop(&s->waiting);
  schema_release(s->compiling);
  s->compiling = NULL;
}

void restored_schemas_close(struct restored_schemas *s) {
  while (s->waiting.n > 0) drop_first(s);
  queue_close(&s->waiting);
  bytes_close(&s->outcomes);
}

size_t restored_schemas_memory_bytes(const struct restored_schemas *s) {
  return s->text_bytes + s->outcomes.capacity + (s->compiling != NULL ? schema_memory(s->compiling) : 0);
}

bool restored_schemas_add(struct restored_schemas *s, uint64_t line, struct slice collection,
                          struct slice text, struct error *error) {
  if (s->waiting.n == SCHEMAS_MAX || text.n > SCHEMA_BYTES_MAX)
    return error_set(
        error, PROBLEM_INVALID_BACKUP,
        "A backup can have at most %d schemas, each of at most %d bytes. The file was changed, or "
        "a newer version of Coracle wrote it.",
        SCHEMAS_MAX, SCHEMA_BYTES_MAX);
  struct waiting_schema *schema = queue_push(&s->waiting);
  schema->line = line;
  bytes_append_slice(&schema->collection, collection);
  bytes_append_slice(&schema->text, text);
  s->text_bytes += schema->text.capacity;
  return true;
}

static void finish_first(struct restored_schemas *s, const char *outcome) {
  const struct waiting_schema *first = queue_at(&s->waiting, 0);
  if (s->outcomes.n > 0) bytes_append_string(&s->outcomes, ",");
  json_append_string(&s->outcomes, slice_of_bytes(&first->collection));
  bytes_printf(&s->outcomes, ":\"%s\"", outcome);
  drop_first(s);
}

bool restored_schemas_step(struct restored_schemas *s, struct exchange *x, struct job *job, bool replaces,
                           struct rejections *rejections, size_t *budget, struct error *error) {
  const struct waiting_schema *first = queue_at(&s->waiting, 0);
  const struct slice collection = slice_of_bytes(&first->collection), text = slice_of_bytes(&first->text);
  const bool is_unchanged = schema_is_declared(x, collection, text);
  if (is_unchanged || (!replaces && replica_newest_schema(x->replica, collection).revision != 0)) {
    budget_spend(budget, IMPORT_LINE_UNITS + text.n);
    finish_first(s, is_unchanged ? "unchanged" : "kept");
    return true;
  }
  if (s->compiling == NULL) s->compiling = schema_new(text);
  const enum schema_result compiled = schema_declaration_compile(s->compiling, budget, error);
  if (compiled == SCHEMA_MORE) return true;
  if (compiled == SCHEMA_VALID && schema_declaration_propose(x, job, collection, text, error)) return true;
  if (compiled == SCHEMA_VALID && error->problem != PROBLEM_TOO_MANY_SCHEMAS) return false;
  rejections_add(rejections, first->line, collection, (struct slice){0}, error);
  drop_first(s);
  return true;
}

void restored_schemas_take_result(struct restored_schemas *s, enum store_outcome outcome) {
  finish_first(s, outcome == STORE_CREATED ? "added" : "replaced");
}

void restored_schemas_append_field(const struct restored_schemas *s, struct bytes *out) {
  if (s->outcomes.n == 0) return;
  field_open_nested(out, "schema_outcomes", "{");
  bytes_append_slice(out, slice_of_bytes(&s->outcomes));
  bytes_append_string(out, "}");
}

#include "tables/conformance.h"

#include <stdlib.h>

#include "api/proposals.h"
#include "base/memory.h"
#include "schema/field_types.h"
#include "schema/independent_fields.h"
#include "store/counters.h"
#include "tables/document.h"
#include "tables/frozen_fields.h"

enum {
  COMPILED_BYTES_MAX = 8 * 1024 * 1024, /* of the schemas that a node keeps compiled */
  SPARE_BYTES_MAX = 256 * 1024,         /* a validator that has grown beyond this is not reused */
  VALIDATION_START_UNITS = 16,          /* cost of beginning a check, as bytes of JSON parsed */
  HASHED_PER_UNIT = 4,
  STAMP_SUSPECT = 1, /* this bit of a stamp says that the document has failed the trial */
  STAMP_PRESENT = 2, /* this bit keeps every stamp from being 0 */
  STAMP_FLAG_BITS = 2,
};

/* ---- The schemas in use ---- */

struct known_schema {
  struct list_link link;
  struct document_version version; /* a reference, so no other text can get the address of its body */
  uint64_t hash;                   /* of the text */
  struct schema *schema;           /* a reference; NULL until a document needs it */
  bool is_outgoing; /* it is the stored schema of a collection that has a newer one in the log */
  size_t collection_bytes;
  char collection[];
};

struct known_schemas {
  struct list all; /* of struct known_schema; the one that was used last comes first */
  struct list trials;
  uint64_t table_trials_n;        /* that have ever begun */
  struct schema_validator *spare; /* owned, or NULL */
  struct bytes excerpt;           /* the changed fields of the last patched document; owned */
};

static void forget_schema(struct known_schema *known) {
  list_remove(&known->link);
  document_version_unref(&known->version);
  schema_release(known->schema);
  free(known);
}

/* Frees the schemas that were not used for longest, until the others fit. The hash of a text that the store
 * still has is kept, so that a transaction over many collections does not compute it in each slice. */
static void trim(struct known_schemas *s) {
  size_t bytes = 0;
  for (struct list_link *link = list_first(&s->all), *next; link != NULL; link = next) {
    struct known_schema *known = CONTAINER_OF(link, struct known_schema, link);
    const bool is_stored = known->version.record != NULL && known->version.record->references > 1;
    next = list_next(&s->all, link);
    if (bytes < COMPILED_BYTES_MAX) {
      if (!is_stored) bytes += sizeof *known + COLLECTION_BYTES_MAX + known->version.body.n;
      if (known->schema != NULL) bytes += schema_memory(known->schema);
    } else if (is_stored) {
      schema_release(known->schema);
      known->schema = NULL;
    } else {
      forget_schema(known);
    }
  }
}

static void init_schemas(const struct api *api, void *state) {
  struct known_schemas *s = state;
  (void)api;
  list_init(&s->all);
  list_init(&s->trials);
}

static void close_schemas(void *state) {
  struct known_schemas *s = state;
  for (struct list_link *link = list_first(&s->all), *next; link != NULL; link = next) {
    next = list_next(&s->all, link);
    forget_schema(CONTAINER_OF(link, struct known_schema, link));
  }
  schema_validator_free(s->spare);
  bytes_close(&s->excerpt);
}

static struct known_schemas *schemas_of(const struct exchange *x) {
  static const struct endpoint_state_type type = {sizeof(struct known_schemas), init_schemas, close_schemas};
  return api_endpoint_state(x->api, &type);
}

static struct known_schema *find_known(const struct known_schemas *s, struct slice collection,
                                       bool is_outgoing) {
  LIST_FOR_EACH (struct known_schema, known, &s->all, link)
    if (known->is_outgoing == is_outgoing &&
        slice_equal((struct slice){known->collection, known->collection_bytes}, collection))
      return known;
  return NULL;
}

/* Returns the collection's entry, with this version. It is borrowed until the next call. */
static struct known_schema *use_schema(struct known_schemas *s, const struct exchange *x,
                                       struct slice collection, struct document_version version,
                                       bool is_outgoing) {
  struct known_schema *known = find_known(s, collection, is_outgoing);
  if (known == NULL) {
    trim(s);
    known = memory_zalloc(sizeof *known + collection.n);
    known->is_outgoing = is_outgoing;
    known->collection_bytes = collection.n;
    memcpy(known->collection, collection.at, collection.n);
    list_append(&s->all, &known->link);
  }
  struct list_link *first = list_first(&s->all);
  if (first != &known->link) {
    list_remove(&known->link);
    list_insert_before(first, &known->link);
  }
  if (known->version.body.at == version.body.at) return known;

  /* A text that has only moved from its log entry into the store is not compiled again. */
  if (!slice_equal(known->version.body, version.body)) {
    schema_release(known->schema);
    known->schema = NULL;
    known->hash = api_keyed_hash(x->api, version.body.at, version.body.n);
    x->call->units += version.body.n / HASHED_PER_UNIT;
  }
  document_version_unref(&known->version);
  known->version = version;
  document_version_ref(&version);
  return known;
}

/* Returns NULL if the collection has none. */
static struct known_schema *newest_schema(struct known_schemas *s, const struct exchange *x,
                                          struct slice collection) {
  const struct document_version newest = replica_newest_schema(x->replica, collection);
  return newest.revision != 0 ? use_schema(s, x, collection, newest, false) : NULL;
}

/* Likewise for the schema in this node's store, which is `stored`, or NULL. */
static struct known_schema *applied_schema(struct known_schemas *s, const struct exchange *x,
                                           struct slice collection, struct store_record *stored) {
  if (stored == NULL) return NULL;
  const bool is_outgoing =
      replica_pending_schemas(x->replica) > 0 && replica_newest_schema(x->replica, collection).is_pending;
  return use_schema(s, x, collection, document_version_of_record(stored), is_outgoing);
}

struct schema *schema_of_stored(struct slice text) {
  return schema_new_stored(stored_schema_parse(text));
}

static struct schema *retain_schema(struct known_schema *known) {
  if (known->schema == NULL) known->schema = schema_of_stored(known->version.body);
  return schema_retain(known->schema);
}

/* The requests that hold one schema divide its memory among them. One reference is usually the cache's. */
static void count_held_schema(struct held_schema *held, struct api_call *call) {
  const size_t references = schema_references(held->schema);
  call->shared_bytes -= held->counted_bytes;
  held->call = call;
  held->counted_bytes = schema_memory(held->schema) / (references > 1 ? references - 1 : 1);
  call->shared_bytes += held->counted_bytes;
}

void held_schema_release(struct held_schema *held) {
  if (held->call != NULL) held->call->shared_bytes -= held->counted_bytes;
  schema_release(held->schema);
  *held = (struct held_schema){0};
}

static enum schema_result compile(struct known_schemas *s, struct schema *schema, size_t *budget,
                                  struct error *error) {
  const size_t before = *budget;
  const enum schema_result result = schema_compile(schema, budget);
  if (result == SCHEMA_INVALID)
    error_set(error, PROBLEM_CLUSTER_TOO_OLD,
              "A newer version of Coracle has declared the collection's schema, and this node cannot check "
              "it. Upgrade all nodes, or declare another schema.");
  if (*budget < before) trim(s); /* the schema has grown, even if it is unfinished */
  return result;
}

/* ---- Strict schemas ---- */

static struct store_record *find_strict(const struct exchange *x, struct slice collection) {
  struct store_record *stored = store_schema(replica_store(x->replica), collection);
  return stored != NULL && stored_schema_is_strict(store_record_body(stored)) ? stored : NULL;
}

uint64_t strict_schema_revision(const struct exchange *x, struct slice collection) {
  const struct store_record *stored = find_strict(x, collection);
  return stored != NULL ? stored->revision : 0;
}

void strict_schema_close(struct strict_schema *strict) {
  held_schema_release(&strict->held);
  *strict = (struct strict_schema){0};
}

enum schema_result strict_schema_load(struct strict_schema *strict, const struct exchange *x,
                                      struct slice collection, size_t *budget, struct error *error) {
  struct store_record *stored = find_strict(x, collection);
  if (stored == NULL || stored->revision != strict->revision) strict_schema_close(strict);
  if (stored == NULL) return SCHEMA_VALID;
  struct known_schemas *s = schemas_of(x);
  if (strict->held.schema == NULL) {
    strict->held.schema = retain_schema(applied_schema(s, x, collection, stored));
    strict->revision = stored->revision;
  }
  const enum schema_result result = compile(s, strict->held.schema, budget, error);
  count_held_schema(&strict->held, x->call);
  return result;
}

static struct known_schema *newest_strict_schema(const struct exchange *x, struct slice collection) {
  /* The overlay of a read must not show the defaults of a schema that may never be committed. */
  if (x->route->responder == BY_READER)
    return applied_schema(schemas_of(x), x, collection, find_strict(x, collection));
  const struct document_version newest = replica_newest_schema(x->replica, collection);
  if (newest.revision == 0 || !stored_schema_is_strict(newest.body)) return NULL;
  return use_schema(schemas_of(x), x, collection, newest, false);
}

uint64_t newest_strict_schema_hash(const struct exchange *x, struct slice collection) {
  const struct known_schema *known = newest_strict_schema(x, collection);
  return known != NULL ? known->hash | STAMP_PRESENT : 0;
}

enum schema_result newest_strict_schema_load(struct held_schema *held, const struct exchange *x,
                                             struct slice collection, size_t *budget, struct error *error) {
  if (held->schema == NULL) {
    struct known_schema *known = newest_strict_schema(x, collection);
    if (known == NULL) return SCHEMA_VALID;
    held->schema = retain_schema(known);
  }
  const enum schema_result result = compile(schemas_of(x), held->schema, budget, error);
  count_held_schema(held, x->call);
  return result;
}

/* ---- Trials ---- */

static struct schema_trial *find_trial(const struct known_schemas *s, struct slice collection) {
  LIST_FOR_EACH (struct schema_trial, trial, &s->trials, link)
    if (slice_equal(trial->collection, collection)) return trial;
  return NULL;
}

bool schema_trial_begin(struct schema_trial *trial, const struct exchange *x, struct slice collection,
                        struct schema *schema, struct slice text) {
  struct known_schemas *s = schemas_of(x);
  if (find_trial(s, collection) != NULL) return false;
  trial->collection = collection;
  trial->schema = schema;
  /* A document that has skipped the rules must not keep its stamp when the schema is declared. */
  trial->hash = api_keyed_hash(x->api, text.at, text.n);
  if (trial->skips_rules) trial->hash++;
  /* The stamp of a table's trial is good for nothing else: the document was not completed, and only this
   * trial has its paths. */
  if (schema_is_table(schema)) {
    s->table_trials_n++;
    trial->number = 2 * s->table_trials_n; /* even, so that it cannot make up for skips_rules */
  }
  list_append(&s->trials, &trial->link);
  return true;
}

void schema_trial_begin_check(struct schema_validator *validator, const struct exchange *x,
                              const struct schema *schema, bool skips_rules, struct changed_paths *changes,
                              uint64_t *old_values, struct slice document) {
  if (schema_is_table(schema)) {
    const struct completion completion = {.timestamps = TIMESTAMPS_KEEP,
                                          .bytes_max = x->api->document_bytes_max,
                                          .check = skips_rules ? CHECK_FIELD_TYPES : CHECK_ALL_RULES,
                                          .changes = changes,
                                          .is_stored = true,
                                          .old_values = old_values};
    schema_validator_begin_completing(validator, schema, document, &completion);
  } else if (skips_rules) {
    schema_validator_begin_types(validator, schema, schema_document_type(schema), document);
  } else {
    schema_validator_begin(validator, schema, document);
  }
}

void schema_trial_end(struct schema_trial *trial) {
  if (schema_trial_has_begun(trial)) list_remove(&trial->link);
  bytes_close(&trial->suspects);
  *trial = (struct schema_trial){0};
}

/* A client that keeps retrying one write adds its id only once. */
static void add_suspect(struct bytes *suspects, struct slice id) {
  if (suspects->n >= TRIAL_SUSPECTS_BYTES_MAX) return;
  if (suspects->n > id.n) {
    const uint8_t *last = suspects->data + suspects->n - 1 - id.n;
    if ((last == suspects->data || last[-1] == '\0') && memcmp(last, id.at, id.n) == 0) return;
  }
  bytes_append_slice(suspects, id);
  bytes_append(suspects, "", 1);
}

/* ---- Stamps ---- */

/* The schemas that a document of one collection is checked against now. */
struct demands {
  struct known_schema *declared; /* or NULL */
  struct schema_trial *trial;    /* NULL if there is none, or it has the declared schema */
  uint64_t stamp;                /* 0 if both are NULL */
};

static struct demands demands_of(struct known_schemas *s, const struct exchange *x, struct slice collection) {
  struct demands d = {.declared = newest_schema(s, x, collection), .trial = find_trial(s, collection)};
  if (d.declared != NULL && d.trial != NULL && d.declared->hash == d.trial->hash) d.trial = NULL;
  if (d.declared != NULL) d.stamp = d.declared->hash << STAMP_FLAG_BITS | STAMP_PRESENT;
  /* Any odd factor would do: it makes the stamp depend on which of the two schemas is on trial. */
  if (d.trial != NULL)
    d.stamp = (3 * d.stamp + d.trial->hash + d.trial->number) << STAMP_FLAG_BITS | STAMP_PRESENT;
  return d;
}

/* A schema that is alone, and no table, has the same stamp on trial as when it is declared. A suspect passes
 * only the trial. */
static bool meets(const struct demands *d, uint64_t stamp) {
  if (stamp == d->stamp) return true;
  return d->trial != NULL && stamp == (d->stamp | STAMP_SUSPECT);
}

bool conformance_is_current(const struct exchange *x, struct slice collection, uint64_t stamp) {
  const struct demands d = demands_of(schemas_of(x), x, collection);
  return meets(&d, stamp);
}

uint64_t conformance_stamp_unchecked(const struct exchange *x, struct slice collection) {
  const struct demands d = demands_of(schemas_of(x), x, collection);
  return d.trial != NULL ? d.stamp | STAMP_SUSPECT : d.stamp;
}

uint64_t conformance_stamp_valid(const struct exchange *x, struct slice collection) {
  const struct demands d = demands_of(schemas_of(x), x, collection);
  return d.trial != NULL ? 0 : d.stamp;
}

static bool judges_fields_alone(const struct known_schema *known) {
  if (known == NULL || known->schema == NULL || schema_compile(known->schema, &(size_t){1}) != SCHEMA_VALID)
    return false;
  return schema_has_independent_fields(known->schema) && !schema_has_timestamps(known->schema);
}

bool conformance_judges_fields_alone(const struct exchange *x, struct slice collection) {
  return judges_fields_alone(newest_schema(schemas_of(x), x, collection));
}

bool conformance_admit(const struct exchange *x, const struct command *c, struct error *error) {
  for (size_t i = 0; i < c->operations_n; i++)
    if (!conformance_admit(x, &c->operations[i], error)) return false;
  if (!write_may_store_document(c)) return true;
  const struct demands d = demands_of(schemas_of(x), x, c->collection);
  if (!meets(&d, c->stamp))
    return error_set(error, PROBLEM_BUSY, "The schema of %.*s has changed during the request; try again.",
                     (int)c->collection.n, c->collection.at);
  if (d.trial != NULL && serial_number(c->id) > *d.trial->greatest_id)
    *d.trial->greatest_id = serial_number(c->id);
  if (d.trial != NULL && (c->stamp & STAMP_SUSPECT)) add_suspect(&d.trial->suspects, c->id);
  return true;
}

/* ---- Checking a document ---- */

bool schema_fault_to_error(struct schema_fault fault, enum problem problem, struct error *error) {
  error_set(error, problem, "%s", "");
  /* The detail is a C string, and a field's name may hold a NUL. */
  for (size_t i = 0; i < smaller_of(fault.detail.n, PROBLEM_DETAIL_BYTES_MAX); i++)
    error->detail[i] = (char)(fault.detail.at[i] != '\0' ? fault.detail.at[i] : '?');
  /* A path that is too long gives way to that of an enclosing value. */
  size_t n = smaller_of(fault.path.n, sizeof error->path);
  while (n > 0 && n < fault.path.n && fault.path.at[n] != '/') n--;
  if (n > 0) memcpy(error->path, fault.path.at, n);
  error->path_bytes = n;
  error->rule = fault.rule;
  return false;
}

bool schema_violation_to_error(const struct schema_validator *validator, const struct exchange *x,
                               struct error *error) {
  const struct schema_fault fault = schema_violation(validator);
  if (strcmp(fault.rule, SCHEMA_RULE_SIZE) != 0)
    return schema_fault_to_error(fault, PROBLEM_SCHEMA_VIOLATED, error);
  schema_fault_to_error(fault, PROBLEM_DOCUMENT_TOO_LARGE, error);
  error->limit = x->api->document_bytes_max;
  return false;
}

enum timestamp_rule timestamp_rule_of_request(const struct exchange *x) {
  const enum origin_kind kind = x->call->write_origin.kind;
  if (kind == ORIGIN_UNDO || kind == ORIGIN_UNDO_TRANSACTION)
    return x->call->keeps_timestamps ? TIMESTAMPS_UPDATED_OF_BASE : TIMESTAMPS_SET_UPDATED;
  return x->call->keeps_timestamps ? TIMESTAMPS_OF_BASE : TIMESTAMPS_SET;
}

void conformance_close(struct conformance *c) {
  if (c->held.schema == NULL) return;
  job_unreserve(&c->memory);
  schema_validator_free(c->validator);
  if (c->retyped.data != NULL) bytes_close(&c->retyped);
  free(c->string_error);
  held_schema_release(&c->held);
  *c = (struct conformance){0};
}

size_t conformance_memory_bytes(const struct conformance *c) {
  if (c->validator == NULL) return 0;
  const size_t bytes = schema_validator_memory(c->validator) + c->retyped.capacity;
  return bytes - smaller_of(bytes, c->memory.bytes);
}

/* Only a document of many small values takes that much. So a node with little memory reserves less, and
 * rejects the request only if the validator does outgrow the memory for requests. */
static size_t validator_bytes(const struct measures *measures, struct slice document) {
  enum { DOCUMENT_TIMES = 11 };
  if (measures == NULL || measures->memory_max_bytes == 0) return DOCUMENT_TIMES * document.n;
  return smaller_of(DOCUMENT_TIMES * document.n, measures->memory_left_bytes / 4);
}

/* Like conformance_close(), but keeps the validator for the next document. */
static void end_check(struct conformance *c, struct known_schemas *s) {
  if (s->spare == NULL && c->validator != NULL && schema_validator_memory(c->validator) <= SPARE_BYTES_MAX) {
    s->spare = c->validator;
    c->validator = NULL;
  }
  conformance_close(c);
}

static void begin_check(struct conformance *c, struct known_schemas *s, const struct demands *d,
                        struct slice text, bool is_in_trial) {
  end_check(c, s);
  *c = (struct conformance){.text = text,
                            .stamp = d->stamp,
                            .is_in_trial = is_in_trial,
                            .held.schema =
                                is_in_trial ? schema_retain(d->trial->schema) : retain_schema(d->declared)};
}

/* Returns true if the request writes versions that were stored before, which may have a table's old names. */
static bool writes_stored_versions(const struct exchange *x) {
  const enum origin_kind kind = x->call->write_origin.kind;
  return kind == ORIGIN_FILL || kind == ORIGIN_RESTORE || kind == ORIGIN_UNDO ||
         kind == ORIGIN_UNDO_TRANSACTION;
}

static void begin_validator(struct conformance *c, const struct demands *d, const struct exchange *x,
                            const struct draft *draft) {
  if (c->is_in_trial) {
    assert(d->trial != NULL);
    schema_trial_begin_check(c->validator, x, c->held.schema, d->trial->skips_rules, d->trial->changes, NULL,
                             draft_document(draft));
    return;
  }
  const bool is_restore = x->call->write_origin.kind == ORIGIN_RESTORE;
  const struct completion completion = {.timestamps = draft->timestamps,
                                        .base = draft->base,
                                        .wall_ms = x->view->wall_ms,
                                        .bytes_max = x->api->document_bytes_max,
                                        .check = CHECK_ALL_RULES,
                                        .keeps_digits = is_restore && schema_is_table(c->held.schema),
                                        .is_stored = writes_stored_versions(x)};
  struct slice text = draft->text;
  if (c->id_type == ID_TYPE_INTEGER) {
    document_append_with_integer_id(&c->retyped, text, draft->inserted_id);
    text = slice_of_bytes(&c->retyped);
  }
  schema_validator_begin_completing(c->validator, c->held.schema, text, &completion);
}

/* If all alternatives of a schema fail, the violation names no field. */
static bool may_blame_id(const struct schema_validator *validator) {
  const struct slice path = schema_violation(validator).path;
  return path.n == 0 || slice_is(path, "/id");
}

static void refuse_id(const char *rule, const char *detail, struct error *error) {
  const struct schema_fault fault = {.path = slice_of("/id"), .rule = rule, .detail = slice_of(detail)};
  schema_fault_to_error(fault, PROBLEM_SCHEMA_VIOLATED, error);
}

/* A document without an id has got a ULID, from this node or from its client. */
static void explain_missing_id(const struct schema *schema, struct slice id, struct error *error) {
  size_t budget = SIZE_MAX;
  uint64_t ms;
  if (error->problem != PROBLEM_SCHEMA_VIOLATED || document_id_spells_integer(id)) return;
  const bool is_generated = ulid_read_ms(id.at, id.n, &ms);
  if (schema_is_serial(schema) && !is_generated)
    refuse_id("x-serial",
              "This table has serial ids, so an id must be an integer, without a plus sign or leading zeros. "
              "Correct the id, or add the document without one.",
              error);
  else if (schema_is_serial(schema))
    refuse_id("x-serial",
              "This table has serial ids, so an id must be an integer. POST the document without an id, or "
              "reserve numbers with POST /v1/collections/NAME/ids/next. In a client's transaction, use "
              "tx.insert.",
              error);
  else if (slice_is((struct slice){error->path, error->path_bytes}, "/id") && is_generated &&
           schema_id_type(schema, &budget) == ID_TYPE_INTEGER)
    refuse_id(error->rule,
              "The document needs an integer as its \"id\", but generated ids are strings. Give it an id, or "
              "let a table number its documents: add \"x-serial\": true to the id's schema. That is serial() "
              "in JavaScript, and Serial in Python.",
              error);
}

/* A schema that wants a string must report what is wrong with the string. */
static void explain_violation(const struct conformance *c, const struct exchange *x, struct error *error) {
  const struct schema_fault fault = schema_violation(c->validator);
  if (c->string_error != NULL && slice_is(fault.path, "/id") && strcmp(fault.rule, "type") == 0)
    *error = *c->string_error;
  else
    schema_violation_to_error(c->validator, x, error);
}

static void take_document(struct conformance *c, struct draft *draft) {
  if (schema_validator_take_completed(c->validator, &draft->completed)) return;
  draft->completed.text = c->retyped;
  c->retyped = (struct bytes){0};
}

static enum schema_result continue_check(struct conformance *c, struct known_schemas *s,
                                         const struct demands *d, const struct exchange *x,
                                         struct draft *draft, size_t *budget, struct error *error) {
  if (*budget == 0) return SCHEMA_MORE;
  if (c->validator == NULL) {
    const enum schema_result compiled = compile(s, c->held.schema, budget, error);
    if (compiled != SCHEMA_VALID) return compiled;
    /* `created` comes from the replaced version, and `updated` must not go back. */
    const bool sets_timestamps =
        !c->is_in_trial && draft->timestamps != TIMESTAMPS_KEEP && schema_has_timestamps(c->held.schema);
    draft->awaits_base = sets_timestamps && !draft->has_base;
    if (draft->awaits_base) return SCHEMA_MORE;
    if (!job_reserve(x, &c->memory, validator_bytes(x->view->measures, draft_document(draft)), budget))
      return SCHEMA_MORE;
    if (!c->is_in_trial && draft->inserted_id.n > 0 && document_id_spells_integer(draft->inserted_id))
      c->id_type = schema_id_type(c->held.schema, budget);
    if (c->wants_only_id && c->id_type != ID_TYPE_EITHER) return SCHEMA_VALID;
    c->validator = s->spare != NULL ? s->spare : schema_validator_new(x->api->secret);
    s->spare = NULL;
    begin_validator(c, d, x, draft);
    budget_spend(budget, VALIDATION_START_UNITS);
    if (*budget == 0) return SCHEMA_MORE;
  }
  const enum schema_result result = schema_validator_step(c->validator, budget);
  /* A schema that allows both types gets the string, unless it refuses that in this document. */
  if (result == SCHEMA_INVALID && c->id_type == ID_TYPE_EITHER && may_blame_id(c->validator)) {
    c->string_error = memory_alloc(sizeof *c->string_error);
    schema_violation_to_error(c->validator, x, c->string_error);
    c->id_type = ID_TYPE_INTEGER;
    begin_validator(c, d, x, draft);
    return continue_check(c, s, d, x, draft, budget, error);
  }
  if (result == SCHEMA_INVALID) explain_violation(c, x, error);
  if (result != SCHEMA_VALID || c->is_in_trial) return result;

  take_document(c, draft);
  if (draft->keeps_equal_times) {
    completed_document_keep_times(&draft->completed, c->held.schema, draft->timestamps, draft->text,
                                  draft->base);
    budget_spend(budget, draft->base.n);
  }
  return result;
}

/* Judges a valid document while its table may be renaming a field. That takes the write's base. */
static enum schema_result check_frozen_fields(const struct exchange *x, struct slice collection,
                                              const struct schema *schema, struct draft *draft,
                                              struct error *error) {
  const enum origin_kind origin = x->call->write_origin.kind;
  if (origin == ORIGIN_FILL || !has_frozen_fields(x, collection, schema)) return SCHEMA_VALID;
  draft->awaits_base = origin != ORIGIN_RESTORE && !draft->has_base;
  if (draft->awaits_base) return SCHEMA_MORE;
  bool is_allowed;
  if (origin == ORIGIN_RESTORE)
    is_allowed = frozen_fields_allow_restore(x, collection, schema, draft_document(draft), error);
  else if (draft->base.n == 0)
    is_allowed =
        frozen_fields_allow_creation(x, collection, schema, draft->text, draft_document(draft), error);
  else /* the patcher has judged a patch */
    is_allowed = draft->is_patched || frozen_fields_allow_replacement(x, collection, schema, error);
  return is_allowed ? SCHEMA_VALID : SCHEMA_INVALID;
}

/* Returns true if the declaration on trial must look at this document. */
static bool is_suspect(const struct conformance *c, const struct schema_trial *trial,
                       enum schema_result result) {
  struct completed_document completed = {0};
  assert(trial != NULL);
  if (result == SCHEMA_INVALID) return true;
  const bool would_change = schema_validator_take_completed(c->validator, &completed);
  bytes_close(&completed.text);
  return would_change && trial->changes == NULL;
}

/* Returns true if a patch has left its valid base valid and complete, as the changed fields alone show.
 * Otherwise the whole document is checked, which also explains a violation. This work does not pause. */
static bool has_only_valid_changes(struct known_schemas *s, const struct demands *d, const struct exchange *x,
                                   const struct draft *draft, size_t *budget) {
  /* These are rough choices, which keep the work within about one slice. */
  enum { DOCUMENT_BYTES_MAX = 64 * 1024, EXCERPT_BYTES_MAX = 1024, UNITS_MAX = 8192, COMPARED_PER_UNIT = 4 };
  if (!draft->is_patched || !draft->has_valid_base || draft->inserted_id.n > 0) return false;
  /* The base has passed only the declared schema, and not one that is on trial. */
  if (d->trial != NULL || !judges_fields_alone(d->declared)) return false;
  if (draft->text.n > DOCUMENT_BYTES_MAX || draft->base.n > DOCUMENT_BYTES_MAX) return false;

  s->excerpt.n = 0;
  budget_spend(budget, draft->text.n / COMPARED_PER_UNIT);
  if (!excerpt_of_changes(draft->base, draft->text, EXCERPT_BYTES_MAX, &s->excerpt)) return false;

  const struct completion completion = {
      .bytes_max = x->api->document_bytes_max, .check = CHECK_ALL_RULES, .is_excerpt = true};
  struct completed_document completed = {0};
  size_t left = UNITS_MAX;
  if (s->spare == NULL) s->spare = schema_validator_new(x->api->secret);
  schema_validator_begin_completing(s->spare, d->declared->schema, slice_of_bytes(&s->excerpt), &completion);
  /* If the table would rewrite a changed field, such as a time, the whole check must make that document. */
  const bool passes = schema_validator_step(s->spare, &left) == SCHEMA_VALID &&
                      !schema_validator_take_completed(s->spare, &completed);
  bytes_close(&completed.text);
  budget_spend(budget, VALIDATION_START_UNITS + UNITS_MAX - left);
  return passes;
}

enum schema_result conformance_step(struct conformance *c, const struct exchange *x, struct draft *draft,
                                    struct command *command, size_t *budget, struct error *error) {
  draft->awaits_base = false;
  if (!write_may_store_document(command)) return SCHEMA_VALID;
  struct known_schemas *s = schemas_of(x);
  const struct demands d = demands_of(s, x, command->collection);
  if (command->stamp != 0 && meets(&d, command->stamp)) return SCHEMA_VALID;
  command->body = draft->text;
  command->stamp = 0;
  if (d.declared == NULL && d.trial == NULL) {
    /* A schema may have been removed since the last slice. */
    conformance_close(c);
    draft_close(draft);
    return SCHEMA_VALID;
  }
  if (!conformance_is_under_way(c) && has_only_valid_changes(s, &d, x, draft, budget)) {
    draft_close(draft);
    command->stamp = d.stamp;
    return SCHEMA_VALID;
  }

  /* A check starts again if its document or a schema has changed since the last slice. The schema on trial
   * may also have been declared, which keeps the stamp. */
  const bool has_lost_schema = c->is_in_trial ? d.trial == NULL : d.declared == NULL;
  if (c->stamp != d.stamp || has_lost_schema || c->text.at != draft->text.at || c->text.n != draft->text.n) {
    begin_check(c, s, &d, draft->text, d.declared == NULL);
    draft_close(draft);
  }

  enum schema_result result = continue_check(c, s, &d, x, draft, budget, error);
  if (result == SCHEMA_VALID && !c->is_in_trial) {
    result = check_frozen_fields(x, command->collection, c->held.schema, draft, error);
    if (draft->awaits_base) {
      draft_close(draft);
      end_check(c, s);
      return SCHEMA_MORE;
    }
  }
  if (result == SCHEMA_VALID && !c->is_in_trial && d.trial != NULL) {
    begin_check(c, s, &d, draft->text, true);
    result = continue_check(c, s, &d, x, draft, budget, error);
  }
  if (result == SCHEMA_MORE) {
    count_held_schema(&c->held, x->call);
    return result;
  }
  /* A document that fails only the trial is written, but marked for the declaration to look at. */
  const bool passes = result == SCHEMA_VALID || c->is_in_trial;
  if (passes) {
    command->body = draft_document(draft);
    command->stamp = d.stamp;
    if (c->is_in_trial && is_suspect(c, d.trial, result)) command->stamp |= STAMP_SUSPECT;
  } else {
    explain_missing_id(c->held.schema, command->id, error);
  }
  end_check(c, s);
  return passes ? SCHEMA_VALID : SCHEMA_INVALID;
}

bool conformance_type_id(struct conformance *c, const struct exchange *x, struct slice collection,
                         struct slice id, struct bytes *document, size_t *budget) {
  if (!document_id_spells_integer(id)) return true;
  struct known_schemas *s = schemas_of(x);
  struct store_record *stored = store_schema(replica_store(x->replica), collection);
  const struct demands d = {.declared = applied_schema(s, x, collection, stored)};
  struct draft draft = {.text = slice_of_bytes(document), .inserted_id = id, .timestamps = TIMESTAMPS_KEEP};
  struct error ignored;
  if (c->held.schema == NULL) {
    if (d.declared == NULL) return true;
    begin_check(c, s, &d, draft.text, false);
    c->wants_only_id = true;
  }
  const enum schema_result result = continue_check(c, s, &d, x, &draft, budget, &ignored);
  if (result == SCHEMA_MORE) {
    count_held_schema(&c->held, x->call);
    return false;
  }
  /* A document that is valid with neither type says nothing against the string. */
  if (result == SCHEMA_VALID && c->id_type == ID_TYPE_INTEGER) {
    struct bytes retyped = {0};
    document_append_with_integer_id(&retyped, draft.text, id);
    bytes_close(document);
    *document = retyped;
  }
  draft_close(&draft);
  end_check(c, s);
  return true;
}

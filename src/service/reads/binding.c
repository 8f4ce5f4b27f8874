#include "reads/binding.h"

#include <assert.h>

#include "api/reads.h"
#include "base/array.h"
#include "filter/ambiguity.h"
#include "reads/derived_paths.h"
#include "reads/expansion.h"
#include "reads/index_advice.h"
#include "reads/mismatches.h"
#include "reads/related_parts.h"
#include "reads/unfinished.h"
#include "relation/derived.h"
#include "schema/completion.h"
#include "tables/conditions.h"
#include "tables/id_bounds.h"
#include "tables/stale_names.h"

/* These amounts of work are rough estimates. */
enum {
  PART_UNITS = 16,
  STEP_UNITS = 8,
  CONVERSION_UNITS = 16,
  MESSAGE_UNITS = 8192,
  FIRST_UNITS = 16 * 1024
};

/* A time or an id of the filter as the client wrote it. The schema may change while a claim or a feed is
 * running, so each binding converts this original. Indexes and cursors see only the stored form. */
struct original {
  struct condition *condition;
  size_t operand;
  struct bytes text; /* owned; empty for an id, which keeps its text */
};

struct binding {
  struct strict_schema strict; /* Its schema is released once the list is bound. */
  uint64_t revision;           /* of the schema that the fields below are for */
  enum { BINDING_NEW, BINDING_CHECKS, BINDING_DONE } stage;
  struct leaves leaves; /* the first parts */
  size_t at;            /* the next part */
  struct list_parts invalid_parts, converted;
  bool has_cut_time;
  ARRAY_OF(struct original) originals;
};

static void add_part(struct list_parts *parts, size_t part) {
  assert(part < LIST_PARTS_MAX);
  parts->bits[part / 64] |= UINT64_C(1) << part % 64;
}

/* ---- Converting times and ids ---- */

bool filter_has_convertible_value(const struct filter *filter) {
  char time[TIME_BYTES + 1];
  for (; filter != NULL; filter = filter->next) {
    for (const struct condition *c = filter->conditions; c != NULL; c = c->next) {
      if (filter_has_convertible_value(c->filters)) return true;
      for (size_t i = 0; i < c->operands_n; i++) {
        /* No time has both stored forms, so every one is converted for some field. */
        const struct operand *o = &c->operands[i];
        if (o->is_text && time_convert(slice_of_bytes(&o->text), time) > 0) return true;
      }
      if (condition_is_on_id(c) && id_bound_is_quoted_integer(c)) return true;
    }
  }
  return false;
}

static void convert_times(struct binding *b, struct condition *c, size_t time_bytes, const uint8_t *seed,
                          size_t *budget) {
  const size_t before = b->originals.n;
  for (size_t i = 0; i < c->operands_n; i++) {
    char time[CONVERTED_TIME_BYTES_MAX];
    size_t n = operand_convert_time(&c->operands[i], time_bytes, time);
    if (n > time_bytes && schema_is_table(b->strict.held.schema)) {
      n = time_bytes;
      b->has_cut_time = true;
    }
    if (n > 0)
      *ARRAY_PUSH(b->originals) =
          (struct original){c, i, condition_replace_string(c, i, (struct slice){time, n})};
  }
  if (b->originals.n == before) return;
  condition_refresh(c, seed);
  add_part(&b->converted, b->at);
  budget_spend(budget, c->operands_n * CONVERSION_UNITS);
}

static void convert_id(struct binding *b, struct condition *c, const uint8_t *seed, size_t *budget) {
  if (!id_bound_is_quoted_integer(c) || !schema_has_integer_ids(b->strict.held.schema, budget)) return;
  *ARRAY_PUSH(b->originals) = (struct original){.condition = c};
  id_bound_convert(c);
  condition_refresh(c, seed);
  add_part(&b->converted, b->at);
}

static void convert_leaf(struct binding *b, const struct leaf *leaf, const uint8_t *seed, size_t *budget) {
  const struct schema *schema = schema_for_filters(b->strict.held.schema);
  if (leaf_compares_times(schema, leaf))
    convert_times(b, leaf->condition, leaf_time_bytes(schema, leaf), seed, budget);
  else if (leaf->scope == schema_document_type(schema) && condition_is_on_id(leaf->condition))
    convert_id(b, leaf->condition, seed, budget);
}

static void unbind(struct binding *b, const uint8_t *seed, size_t *budget) {
  budget_spend(budget, (size_t)b->originals.n * CONVERSION_UNITS);
  while (b->originals.n > 0) {
    struct original *o = &b->originals.at[--b->originals.n];
    if (o->text.n == 0) {
      id_bound_restore(o->condition);
    } else {
      struct bytes converted = condition_replace_string(o->condition, o->operand, slice_of_bytes(&o->text));
      bytes_close(&converted);
      bytes_close(&o->text);
    }
    /* The values of one condition lie together, so it is refreshed once, after all are restored. */
    if (b->originals.n == 0 || o[-1].condition != o->condition) condition_refresh(o->condition, seed);
  }
  for (size_t i = 0; i < b->leaves.n; i++)
    condition_keep_ambiguities(b->leaves.at[i].condition, AMBIGUITIES_ALL);
  b->stage = BINDING_NEW;
  b->at = 0;
  b->leaves.n = 0;
  b->has_cut_time = false;
  b->invalid_parts = (struct list_parts){{0}};
  b->converted = (struct list_parts){{0}};
}

void binding_free(struct binding *b) {
  if (b == NULL) return;
  for (size_t i = 0; i < b->originals.n; i++) bytes_close(&b->originals.at[i].text);
  strict_schema_close(&b->strict);
  free(b->originals.at);
  free(b->leaves.at);
  free(b);
}

/* ---- The parts ---- */

/* Adds the conditions of the root, and of expressions, that lead into the part's documents. */
static void add_leaves_of_uses(struct binding *b, const struct part *part, size_t *budget) {
  const struct schema *schema = schema_for_filters(b->strict.held.schema);
  FOR_EACH_USE (use, part) {
    if (use->kind != USE_CONDITION) continue;
    const size_t at = b->leaves.n;
    leaves_add_condition(&b->leaves, schema, use->condition, schema_document_type(schema), budget);
    b->leaves.at[at].values = path_use_values(schema, use, b->leaves.at[at].values);
  }
}

/* Returns the grouping of the whole read, or NULL. */
static const struct grouping *grouping_of(const struct list_parameters *listing) {
  return listing->part != NULL ? listing->part->all->parts[0]->selection->grouping
                               : listing->selection.grouping;
}

/* Returns a column's path within the list's own documents. It has no steps if the values are not there. */
static struct json_path path_of_column(const struct list_parameters *listing, size_t number) {
  const struct grouping *g = grouping_of(listing);
  const struct group_column *column = &g->columns[number];
  if (listing->part != NULL && relations_derive_in_scan(listing->part->all)) {
    FOR_EACH_USE (use, listing->part)
      if (use->kind == USE_COLUMN && use->column == number) return use->path;
  } else if (listing->selection.grouping != NULL && column->kind != COLUMN_COUNT) {
    return path_joined(&g->paths.paths[column->field.path], column->field.rest);
  }
  return (struct json_path){0};
}

/* Returns the type of a column that has whole values of the documents. Otherwise it returns NULL. */
static const struct field_type *type_of_column(const struct schema *schema,
                                               const struct list_parameters *listing, size_t number) {
  const struct grouping *g = grouping_of(listing);
  const struct group_column *column = &g->columns[number];
  if (group_column_is_number(column) || column->characters > 0 || (number == 0 && g->edges_n > 0))
    return NULL;
  const struct json_path path = path_of_column(listing, number);
  if (path.n == 0) return NULL;
  const struct field_type *values =
      path_follow(&(struct path_check){.schema = schema}, schema_document_type(schema), path, PATH_BY_NAME);
  if ((values->kinds & ~(unsigned)KIND_NULL) == KIND_ARRAY)
    values = field_type_of_element(schema, values, FIELD_TYPE_ANY_ELEMENT);
  return values->kinds != 0 && (values->kinds & KIND_ARRAY) == 0 ? values : NULL;
}

/* The conditions of `having` on such columns are checked and converted like those on the documents. */
static void add_leaves_of_having(struct binding *b, const struct list_parameters *listing,
                                 const struct filter *filter, size_t *budget) {
  const struct schema *schema = schema_for_filters(b->strict.held.schema);
  for (; filter != NULL; filter = filter->next) {
    for (struct condition *c = filter->conditions; c != NULL; c = c->next) {
      if (c->op == OPERATOR_OR) {
        add_leaves_of_having(b, listing, c->filters, budget);
        continue;
      }
      const bool compares = c->op == OPERATOR_FIELDS;
      const struct leaf leaf = {c, schema_document_type(schema), type_of_column(schema, listing, c->path),
                                compares ? type_of_column(schema, listing, c->other.path) : NULL};
      budget_spend(budget, PART_UNITS);
      if (leaf.values != NULL && (!compares || leaf.other_values != NULL)) *ARRAY_PUSH(b->leaves) = leaf;
    }
  }
}

/* An edge without a zone is compared as text. So it must begin like a stored time, as the clients' edges do.
 */
static bool edge_fits(const struct path_check *p, struct json_path path, unsigned kinds, size_t time_bytes,
                      struct slice edge) {
  enum { MARK_BYTES = sizeof BUCKET_DAY_MARK - 1 };
  if ((kinds >> json_type(edge) & 1) != 0) return true;
  if (json_type(edge) != JSON_STRING || (kinds & KIND_STRING) == 0)
    return path_refuse(p, path, kinds, "The edge %.*s of buckets has another type. %s", (int)edge.n, edge.at,
                       (kinds & KIND_STRING) != 0 ? "Put the edges in double quotes."
                                                  : "Give numbers, or leave out buckets.");
  struct slice text = {edge.at + 1, edge.n - 2};
  if ((kinds & KIND_TIME) != 0 && iso_time_read(text, false).kind == ISO_ZONED) return true;
  if (text.n > MARK_BYTES && memcmp(text.at + text.n - MARK_BYTES, BUCKET_DAY_MARK, MARK_BYTES) == 0)
    text.n -= MARK_BYTES;
  if (time_begins_stored(text, time_bytes)) return true;
  char converted[CONVERTED_TIME_BYTES_MAX];
  const char *time = time_convert_to(text, time_bytes, converted) > 0 ? converted : time_example(time_bytes);
  return path_refuse(p, path, kinds,
                     "The edge %.*s of buckets is not converted. Write it as it is stored, such as \"%.*s\".",
                     (int)edge.n, edge.at, (kinds & KIND_TIME) != 0 ? (int)time_bytes : DATE_BYTES, time);
}

/* Groups and totals take the elements of an array. */
static bool column_fits(const struct path_check *p, const struct list_parameters *listing, size_t number,
                        size_t *budget) {
  const struct grouping *g = grouping_of(listing);
  const struct group_column *column = &g->columns[number];
  const struct json_path path = path_of_column(listing, number);
  if (path.n == 0) return true;
  const struct field_type *values = path_follow(p, schema_document_type(p->schema), path, PATH_BY_NAME);
  const struct field_type *elements = field_type_of_element(p->schema, values, FIELD_TYPE_ANY_ELEMENT);
  const unsigned kinds = values->kinds | elements->kinds;
  if (kinds == 0) return false;
  if (group_column_sums(column) && (kinds & KIND_NUMBER) == 0)
    return path_refuse(p, path, values->kinds, "Give %s a field with numbers.",
                       column_types[column->kind].name);
  if (number != 0) return true; /* The edges of buckets apply to the first column. */
  const size_t time_bytes = field_type_time_bytes((values->kinds & KIND_TIME) != 0 ? values : elements);
  for (size_t i = 0; i < g->edges_n; i++) {
    if (!edge_fits(p, path, kinds, time_bytes, g->edges[i])) return false;
    budget_spend(budget, STEP_UNITS);
  }
  return true;
}

static bool expansion_fits(const struct path_check *p, const struct expansions *all, size_t number) {
  const struct query_field field = all->all[number].field;
  const struct json_path path = path_joined(&all->paths.paths[field.path], field.rest);
  const unsigned kinds = path_follow(p, schema_document_type(p->schema), path, PATH_BY_STAR)->kinds;
  if (kinds == 0) return false; /* path_follow() has refused the path. */
  if ((kinds & (KIND_STRING | KIND_NUMBER)) != 0) return true;
  const char *text = PATH_TEXT(path);
  if ((kinds & KIND_ARRAY) == 0) return path_refuse(p, path, kinds, "Give expand a field with ids.");
  return path_refuse(p, path, kinds, "To expand its elements, write \"%s%s\".", text,
                     text[0] == '/' ? "/*" : ".*");
}

/* Returns true if *part is among the next `n` parts, and otherwise moves behind them. */
static bool is_among(size_t *part, size_t n) {
  if (*part < n) return true;
  *part -= n;
  return false;
}

/* Checks the binding's next part, and sets *fits. Returns false behind the last part. */
static bool check_part(const struct list_parameters *listing, const struct path_check *p, const uint8_t *seed,
                       size_t *budget, bool *fits) {
  const struct binding *b = listing->binding;
  const struct query *q = &listing->selection.query;
  const struct grouping *grouping = grouping_of(listing);
  const struct field_type *document = schema_document_type(p->schema);
  size_t i = b->at;
  if (is_among(&i, b->leaves.n))
    *fits = related_condition_fits(p, b->leaves.at[i].condition) &&
            leaf_fits(p, b->leaves.at, b->leaves.n, i, seed, budget);
  else if (is_among(&i, q->keys_n))
    *fits = q->keys[i].derived.n > 0 ||
            path_follow(p, document, q->paths.paths[q->keys[i].path], PATH_BY_POSITION)->kinds != 0;
  else if (is_among(&i, q->fields.n))
    *fits = part_adds_field(listing->part, &q->fields.paths[i]) ||
            path_follow(p, document, q->fields.paths[i], PATH_BY_NAME)->kinds != 0;
  else if (is_among(&i, q->searched_n))
    *fits = path_follow(p, document, path_joined(&q->paths.paths[q->searched[i].path], q->searched[i].rest),
                        PATH_BY_NAME)
                ->kinds != 0;
  else if (grouping != NULL && is_among(&i, grouping->columns_n))
    *fits = column_fits(p, listing, i, budget);
  else if (listing->expansions != NULL && is_among(&i, listing->expansions->n))
    *fits = expansion_fits(p, listing->expansions, i);
  else if (listing->part != NULL && is_among(&i, 1))
    *fits = related_part_fits(p, listing->part);
  else
    return false;
  return true;
}

/* ---- Binding ---- */

/* `refusable` is NULL for all parts. A refusal leaves the binding at its part, so the next call repeats it.
 */
static enum schema_result check_parts(struct list_parameters *listing, const struct exchange *x,
                                      struct slice collection, const struct list_parts *refusable,
                                      size_t *budget, struct error *error) {
  struct binding *b = listing->binding;
  const struct schema *schema = schema_for_filters(b->strict.held.schema);
  const struct grouping *grouping = grouping_of(listing);
  if (b->stage == BINDING_NEW) {
    leaves_add_filter(&b->leaves, schema, listing->selection.query.filter, schema_document_type(schema),
                      budget);
    add_leaves_of_uses(b, listing->part, budget);
    if (grouping != NULL && grouping->having != NULL)
      add_leaves_of_having(b, listing, grouping->having->filter, budget);
  }
  b->stage = BINDING_CHECKS;
  for (; *budget > 0; b->at++) {
    const bool may_refuse = refusable == NULL || (refusable->bits[b->at / 64] >> b->at % 64 & 1) != 0;
    bool fits, lacks_field = false;
    const struct path_check p = {schema, collection, may_refuse ? error : NULL, &lacks_field};
    const bool has_part = check_part(listing, &p, x->api->secret, budget, &fits);
    if (!has_part) return SCHEMA_VALID;
    if (!fits && may_refuse) {
      if (lacks_field && listing->part != NULL) related_name_added_fields(listing->part, error);
      budget_spend(budget, MESSAGE_UNITS);
      return SCHEMA_INVALID;
    }
    budget_spend(budget, PART_UNITS);
    /* An invalid part that may not be refused stays in use, so its times are converted too. */
    if (!fits) add_part(&b->invalid_parts, b->at);
    if (b->at >= b->leaves.n) continue;
    const struct leaf *leaf = &b->leaves.at[b->at];
    convert_leaf(b, leaf, x->api->secret, budget);
    if (fits) condition_keep_ambiguities(leaf->condition, leaf_ambiguities_left(leaf));
  }
  return SCHEMA_MORE;
}

bool list_is_bound(const struct list_parameters *listing, const struct exchange *x, struct slice collection) {
  const struct binding *b = listing->binding;
  const uint64_t revision = strict_schema_revision(x, collection);
  return b == NULL ? revision == 0 : b->revision == revision && b->stage == BINDING_DONE;
}

/* A list that was bound leniently may have a part that the caller refuses. `refusable` is NULL for all parts.
 */
static bool has_refusable_part(const struct binding *b, const struct list_parts *refusable) {
  for (size_t i = 0; b != NULL && i < LIST_PARTS_MAX / 64; i++)
    if ((b->invalid_parts.bits[i] & (refusable != NULL ? refusable->bits[i] : UINT64_MAX)) != 0) return true;
  return false;
}

enum schema_result list_bind_parts(struct list_parameters *listing, const struct exchange *x,
                                   struct slice collection, const struct list_parts *refusable,
                                   size_t *budget, struct error *error) {
  if (list_is_bound(listing, x, collection) && !has_refusable_part(listing->binding, refusable))
    return SCHEMA_VALID;
  if (*budget == 0) return SCHEMA_MORE;
  if (listing->is_shared) index_advice_cancel(x->api);
  if (listing->binding == NULL) listing->binding = memory_zalloc(sizeof *listing->binding);
  struct binding *b = listing->binding;
  enum schema_result result = strict_schema_load(&b->strict, x, collection, budget, error);
  if (b->revision != b->strict.revision || b->stage == BINDING_DONE) {
    unbind(b, x->api->secret, budget);
    FOR_EACH_USE (use, listing->part) use->kinds = 0;
  }
  b->revision = b->strict.revision;
  if (result == SCHEMA_VALID && b->revision != 0)
    result = check_parts(listing, x, collection, refusable, budget, error);
  if (result != SCHEMA_VALID) return result;
  b->stage = BINDING_DONE;
  query_gather_ambiguities(&listing->selection.query);
  strict_schema_close(&b->strict);
  return SCHEMA_VALID;
}

enum schema_result list_bind(struct list_parameters *listing, const struct exchange *x,
                             struct slice collection, size_t *budget, struct error *error) {
  if (listing == NULL) return SCHEMA_VALID;
  enum schema_result result =
      listing->relations != NULL ? related_parts_bind(listing, x, budget, error) : SCHEMA_VALID;
  if (result == SCHEMA_VALID) result = list_bind_parts(listing, x, collection, NULL, budget, error);
  if (result != SCHEMA_VALID) return result;
  if (listing->relations != NULL && !derived_sides_fit(listing->relations, error)) return SCHEMA_INVALID;
  if (!mismatches_check(listing, x, collection, budget, error)) return SCHEMA_INVALID;
  /* A write, or a page that continues a list, would go wrong unnoticed. Other reads stand alone. */
  const bool stands_alone = x->route->need == NEED_READ && listing->selection.after.n == 0;
  uint64_t since = names_index_of(x, UINT64_MAX);
  if (stands_alone) since = known_names_index(x, since);
  if (!query_keeps_its_names(x, collection, &listing->selection.query, since, error)) return SCHEMA_INVALID;
  if (listing->binding == NULL) return SCHEMA_VALID;
  return list_check_filling(listing, x, collection, error) ? SCHEMA_VALID : SCHEMA_INVALID;
}

bool list_bind_leniently(struct list_parameters *listing, const struct exchange *x, struct slice collection,
                         size_t *budget) {
  struct error ignored;
  return list_bind_parts(listing, x, collection, &(struct list_parts){{0}}, budget, &ignored) != SCHEMA_MORE;
}

struct list_parts list_invalid_parts(const struct list_parameters *listing) {
  return listing->binding != NULL ? listing->binding->invalid_parts : (struct list_parts){{0}};
}

struct list_parts list_converted_parts(const struct list_parameters *listing) {
  return listing->binding != NULL ? listing->binding->converted : (struct list_parts){{0}};
}

bool list_has_cut_time(const struct list_parameters *listing) {
  return listing->binding != NULL && listing->binding->has_cut_time;
}

/* ---- A read that has no job yet ---- */

struct binding_job {
  struct job job;
  size_t collection_bytes;
  char collection[];
};

static enum api_action binding_job_step(struct exchange *x, struct job *job, size_t *budget) {
  const struct binding_job *j = CONTAINER_OF(job, struct binding_job, job);
  struct error repeated_later;
  if (list_bind(ensure_list_parameters(x), x, (struct slice){j->collection, j->collection_bytes}, budget,
                &repeated_later) == SCHEMA_MORE)
    return API_WORKING;
  job_close(x->replica, x->call);
  return read_run_again(x);
}

static void binding_job_release(struct job *job) {
  free(CONTAINER_OF(job, struct binding_job, job));
}

bool list_bind_request(struct exchange *x, enum api_action *action) {
  static const struct job_type type = {.step = binding_job_step, .release = binding_job_release};
  struct error error;
  size_t budget = FIRST_UNITS;
  const enum schema_result result = list_bind(ensure_list_parameters(x), x, x->collection, &budget, &error);
  x->call->units += FIRST_UNITS - budget;
  if (result == SCHEMA_INVALID) *action = respond_error(&x->response, &error);
  if (result != SCHEMA_MORE) return result == SCHEMA_VALID;
  struct binding_job *j = memory_zalloc(sizeof *j + x->collection.n);
  j->collection_bytes = x->collection.n;
  memcpy(j->collection, x->collection.at, x->collection.n);
  *action = job_begin(x, &j->job, &type);
  return false;
}

#include "reads/related_parts.h"

#include <stdio.h>

#include "reads/binding.h"
#include "reads/derived_paths.h"
#include "reads/related.h"
#include "reads/serial_order.h"
#include "reads/unfinished.h"
#include "relation/derived.h"
#include "store/references.h"

/* An unknown `by` often means that one and many are mixed up. */
static void explain_direction(struct error *error) {
  if (error == NULL) return;
  const size_t n = strlen(error->detail);
  snprintf(error->detail + n, sizeof error->detail - n,
           " If by names a field of the other collection, swap one and many.");
}

static bool holds_ids(const struct path_check *p, struct json_path path) {
  const unsigned kinds = path_follow(p, schema_document_type(p->schema), path, PATH_BY_STAR)->kinds;
  if (kinds == 0) { /* path_follow() has refused the path. */
    explain_direction(p->error);
    if (p->lacks_field != NULL) *p->lacks_field = false; /* A `by` names only stored fields. */
    return false;
  }
  if ((kinds & (KIND_STRING | KIND_NUMBER)) != 0) return true;
  const char *text = PATH_TEXT(path);
  if ((kinds & KIND_ARRAY) == 0) return path_refuse(p, path, kinds, "Give by a field with ids.");
  return path_refuse(p, path, kinds, "For the ids in it, write \"by\":\"%s%s\".", text,
                     text[0] == '/' ? "/*" : ".*");
}

static bool join_fits(const struct path_check *p, const struct part *join) {
  const struct field_type *document = schema_document_type(p->schema);
  struct json_step name = {slice_of_bytes(&join->name), SIZE_MAX};
  if (field_type_lists_field(p->schema, document, name.name))
    return path_refuse(p, (struct json_path){&name, 1},
                       field_type_of_step(p->schema, document, &name, false)->kinds,
                       "A join would replace that field; give the join another name.");
  return join->kind != PART_ONE || holds_ids(p, join->by_path);
}

bool related_condition_fits(const struct path_check *p, const struct condition *condition) {
  return condition->test == NULL || holds_ids(p, condition->field);
}

bool related_part_fits(const struct path_check *p, const struct part *part) {
  for (const struct part *join = part->joins; join != NULL; join = join->next_join)
    if (!join_fits(p, join)) return false;
  FOR_EACH_USE (use, part)
    if (use->kind != USE_CONDITION && use->kind != USE_COLUMN && !path_use_fits(p, use)) return false;
  return part->outer != NULL || computed_names_fit(p, part);
}

void related_name_added_fields(const struct part *part, struct error *error) {
  struct bytes names = {0};
  for (const struct part *join = part->joins; join != NULL; join = join->next_join)
    bytes_printf(&names, ", %.*s", (int)join->name.n, join->name.data);
  const struct derived *derived = part->outer == NULL ? part->all->derived : NULL;
  for (size_t i = 0; derived != NULL && i < derived->computed_n; i++)
    bytes_printf(&names, ", %.*s", (int)derived->computed[i].name.n, derived->computed[i].name.data);
  if (names.n == 0) return;

  const size_t n = strlen(error->detail);
  snprintf(error->detail + n, sizeof error->detail - n, " The joined or computed fields there are: %s.",
           bytes_text(&names) + strlen(", "));
  bytes_close(&names);
}

static bool is_table(const struct store *store, const struct part *part) {
  const struct store_record *schema = store_schema(store, part_collection(part));
  return schema != NULL && stored_schema_is_table(store_record_body(schema));
}

/* A table refuses misspelt fields, so its reads refuse a misspelt collection too. */
static bool require_known_collection(const struct store *store, const struct part *part,
                                     struct error *error) {
  const struct slice name = part_collection(part);
  if (store_schema(store, name) != NULL) return true;
  if (!is_table(store, part->all->parts[0]) && !is_table(store, part->outer)) return true;
  return store_after(store, name, (struct slice){0}) != NULL ||
         store_count_collection_indexes(store, name) > 0 || store_search_declaration(store, name) != NULL ||
         store_get(store, slice_of(REFERENCES_COLLECTION), name) != NULL ||
         error_set(error, PROBLEM_INVALID_PARAMETER,
                   "The collection \"%.*s\" has neither documents nor declarations. Correct its name, or "
                   "declare its table first.",
                   (int)name.n, name.at);
}

static enum schema_result bind_part(struct part *part, struct binding **binding, const struct exchange *x,
                                    size_t *budget, struct error *error) {
  const struct slice collection = part_collection(part);
  const bool has_order = !part->is_has && (part->kind == PART_MANY || part->kind == PART_FIRST);
  if (!require_known_collection(replica_store(x->replica), part, error)) return SCHEMA_INVALID;
  if (has_order && serial_order_applies(x, collection) &&
      !serial_order_set(x, collection, part->selection, error))
    return SCHEMA_INVALID;
  /* All other referring fields are in a filter, and are checked with it. */
  if (part->kind == PART_ONE && !part->is_has &&
      !unfinished_allows_field(x, part_collection(part->outer), slice_of_bytes(&part->by), error))
    return SCHEMA_INVALID;
  /* Binding changes only the conditions, which this copy shares. */
  struct list_parameters as_list = {.selection = *part->selection, .binding = *binding, .part = part};
  /* An implied $has only needs its times converted. The binding of its join checks the same conditions. */
  enum schema_result result;
  if (part->implied_by == NULL)
    result = list_bind(&as_list, x, collection, budget, error);
  else
    result = list_bind_leniently(&as_list, x, collection, budget) ? SCHEMA_VALID : SCHEMA_MORE;
  *binding = as_list.binding;
  return result;
}

enum schema_result related_parts_bind(struct list_parameters *listing, const struct exchange *x,
                                      size_t *budget, struct error *error) {
  struct relations *all = listing->relations;
  if (!related_check_access(listing, x, error)) return SCHEMA_INVALID;
  relations_end(all); /* of an earlier attempt */
  if (listing->part_bindings == NULL)
    listing->part_bindings = memory_zalloc(all->n * sizeof(struct binding *));
  enum schema_result result = SCHEMA_VALID;
  for (size_t i = 1; i < all->n && result == SCHEMA_VALID; i++)
    result = bind_part(all->parts[i], &listing->part_bindings[i], x, budget, error);
  return result;
}

void related_parts_free(struct list_parameters *listing) {
  for (size_t i = 1; listing->part_bindings != NULL && i < listing->relations->n; i++)
    binding_free(listing->part_bindings[i]);
  free((void *)listing->part_bindings);
  relations_free(listing->relations);
  listing->part_bindings = NULL;
  listing->relations = NULL;
  listing->part = NULL;
}

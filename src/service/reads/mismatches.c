#include "reads/mismatches.h"

#include "api/access.h"
#include "reads/expansion.h"
#include "relation/parts.h"
#include "store/references.h"

enum {
  SHARING_COLLECTIONS_MAX = 4, /* in a chain of ids that are references, which may be a cycle */
  REFERENCE_UNITS = 4,
  WARNING_UNITS = 512,
};

struct comparison {
  const struct exchange *x;
  const struct reference_set *references;
  struct bytes *text; /* gets the warnings; if it is NULL, the response does */
  size_t *budget;
};

/* Returns NULL if the field has no reference. */
static const struct reference *find_reference(const struct comparison *c, struct slice collection,
                                              const struct json_path *field) {
  const struct reference_list list = references_from(c->references, collection);
  budget_spend(c->budget, (1 + list.n) * REFERENCE_UNITS);
  for (size_t i = 0; i < list.n; i++)
    if (json_path_equal(&list.at[i]->path, field)) return list.at[i];
  return NULL;
}

/* Lists the collection, the one that its id refers to, and so on. Returns their number. */
static size_t list_id_sources(const struct comparison *c, struct slice collection,
                              struct slice sources[SHARING_COLLECTIONS_MAX]) {
  struct json_step id = {slice_of("id"), SIZE_MAX};
  size_t n = 0;
  sources[n++] = collection;
  while (n < SHARING_COLLECTIONS_MAX) {
    const struct reference *reference = find_reference(c, sources[n - 1], &(struct json_path){&id, 1});
    if (reference == NULL) break;
    sources[n++] = reference->to;
  }
  return n;
}

static bool share_ids(const struct comparison *c, struct slice a, struct slice b) {
  struct slice of_a[SHARING_COLLECTIONS_MAX], of_b[SHARING_COLLECTIONS_MAX];
  const size_t a_n = list_id_sources(c, a, of_a), b_n = list_id_sources(c, b, of_b);
  for (size_t i = 0; i < a_n; i++)
    for (size_t j = 0; j < b_n; j++)
      if (slice_equal(of_a[i], of_b[j])) return true;
  return false;
}

/* Warns if the reference does not fit the ids of `compared`. The text does not name the join, so that clients
 * print one mistake once. The reference may be NULL. */
static void check_reference(const struct comparison *c, const struct reference *r, struct slice compared) {
  if (r == NULL || slice_equal(r->to, compared) || share_ids(c, r->to, compared)) return;
  struct bytes warning = {0};
  bytes_printf(&warning, "The field \"%.*s\" of \"%.*s\" refers to ", (int)r->field.n, r->field.at,
               (int)r->collection.n, r->collection.at);
  if (access_sees(c->x, r->to))
    bytes_printf(&warning, "\"%.*s\"", (int)r->to.n, r->to.at);
  else
    bytes_append_string(&warning, "another collection");
  bytes_printf(&warning,
               ". This read compares it with the ids of \"%.*s\" and may match unrelated documents. Check "
               "its field and its collection.",
               (int)compared.n, compared.at);
  if (c->text == NULL) {
    response_add_warning(c->x->call, slice_of_bytes(&warning));
  } else if (c->text->n == 0 || memmem(c->text->data, c->text->n, warning.data, warning.n) == NULL) {
    if (c->text->n > 0) bytes_append_string(c->text, " ");
    bytes_append_slice(c->text, slice_of_bytes(&warning));
  }
  budget_spend(c->budget, WARNING_UNITS);
  bytes_close(&warning);
}

static void check_part(const struct comparison *c, const struct part *part) {
  const struct slice own = part_collection(part), outer = part_collection(part->outer);
  const bool gives_parents = part->kind == PART_ONE;
  check_reference(c, find_reference(c, gives_parents ? outer : own, &part->by_path),
                  gives_parents ? own : outer);
}

static void check_list(const struct list_parameters *listing, const struct exchange *x,
                       struct slice collection, struct bytes *text, size_t *budget) {
  const struct relations *related = listing->relations;
  const struct expansions *expansions = listing->expansions;
  if (related == NULL && expansions == NULL) return;
  const struct comparison c = {x, replica_newest_references(x->replica), text, budget};
  for (size_t i = 1; related != NULL && i < related->n; i++)
    if (related->parts[i]->implied_by == NULL) check_part(&c, related->parts[i]);
  for (size_t i = 0; expansions != NULL && i < expansions->n; i++) {
    const struct expansion *e = &expansions->all[i];
    if (e->field.rest.n > 0) continue; /* no reference has a * */
    check_reference(&c, find_reference(&c, collection, &expansions->paths.paths[e->field.path]),
                    slice_of_bytes(&e->collection));
  }
}

void mismatches_warn(struct list_parameters *listing, const struct exchange *x, struct slice collection,
                     size_t *budget) {
  if (listing->has_checked_references) return;
  listing->has_checked_references = true;
  check_list(listing, x, collection, NULL, budget);
}

size_t mismatches_append(const struct list_parameters *listing, const struct exchange *x,
                         struct slice collection, struct bytes *text) {
  size_t budget = SIZE_MAX;
  check_list(listing, x, collection, text, &budget);
  return SIZE_MAX - budget;
}

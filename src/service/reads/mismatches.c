#include "reads/mismatches.h"

#include "api/access.h"
#include "reads/expansion.h"
#include "relation/parts.h"
#include "store/references.h"

enum {
  SHARING_COLLECTIONS_MAX = 4, /* in a chain of ids that are references, which may be a cycle */
  REFERENCE_UNITS = 4,
};

struct comparison {
  const struct exchange *x;
  const struct reference_set *references;
  size_t *budget;
  struct error *error;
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

/* Returns the first reference from one collection to another, or NULL. */
static const struct reference *find_link(const struct comparison *c, struct slice children,
                                         struct slice parents) {
  const struct reference_list list = references_from(c->references, children);
  budget_spend(c->budget, list.n * REFERENCE_UNITS);
  for (size_t i = 0; i < list.n; i++)
    if (slice_equal(list.at[i]->to, parents)) return list.at[i];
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

/* ---- The right join ---- */

/* Appends a join or a $has that follows the reference, without its closing brace. */
static void open_part(enum part_kind kind, const struct reference *r, struct bytes *out) {
  bytes_printf(out, "{\"%s\":", part_kind_name(kind));
  json_append_string(out, kind == PART_ONE ? r->to : r->collection);
  field_string(out, "by", r->field);
}

/* Appends the client's part with the children of this reference. */
static void append_children(const struct part *part, const struct reference *r, struct bytes *out) {
  open_part(part->kind == PART_ONE ? PART_MANY : part->kind, r, out);
  if (part_is_total(part)) bytes_printf(out, ",\"of\":%.*s", (int)part->of_json.n, part->of_json.data);
  bytes_append_string(out, "}");
}

/* Appends the part that the client has probably meant, or nothing if no reference suggests one. `wrong` is
 * the reference in its `by`, or NULL if that has none whose parents the client may see. */
static void append_right_part(const struct comparison *c, const struct part *part,
                              const struct reference *wrong, struct bytes *out) {
  const struct slice own = part_collection(part), outer = part_collection(part->outer);
  const bool gives_parents = part->kind == PART_ONE;
  const struct reference *direct = gives_parents ? find_link(c, outer, own) : find_link(c, own, outer);
  const struct reference *sibling =
      wrong != NULL ? find_link(c, gives_parents ? own : outer, wrong->to) : NULL;

  if (direct != NULL && !gives_parents) { /* another field refers to the outer documents */
    append_children(part, direct, out);
  } else if (direct == NULL && sibling != NULL) { /* both collections are children of a third one */
    open_part(PART_ONE, gives_parents ? wrong : sibling, out);
    if (part->is_has)
      bytes_append_string(out, ",\"filter\":{\"$has\":");
    else
      bytes_printf(out, ",\"join\":{%.*s:", (int)part->quoted_name.n, part->quoted_name.data);
    append_children(part, gives_parents ? sibling : wrong, out);
    bytes_append_string(out, "}}");
  } else if (gives_parents && (direct != NULL || wrong != NULL)) { /* the field or the collection is wrong */
    open_part(PART_ONE, direct != NULL ? direct : wrong, out);
    bytes_append_string(out, "}");
  }
}

/* ---- Refusing ---- */

static bool fits(const struct comparison *c, const struct reference *r, struct slice compared) {
  return slice_equal(r->to, compared) || share_ids(c, r->to, compared);
}

/* Continues a sentence whose subject is the join or the expansion. */
static void append_cause(const struct comparison *c, const struct reference *r, struct slice compared,
                         struct bytes *out) {
  bytes_printf(out, "compares \"%.*s\" of \"%.*s\" with the ids of \"%.*s\", but that field refers to ",
               (int)r->field.n, r->field.at, (int)r->collection.n, r->collection.at, (int)compared.n,
               compared.at);
  if (access_sees(c->x, r->to))
    bytes_printf(out, "\"%.*s\".", (int)r->to.n, r->to.at);
  else
    bytes_append_string(out, "another collection.");
}

/* Releases both texts, and returns false. */
static bool refuse(const struct comparison *c, struct bytes *cause, struct bytes *right) {
  if (right->n > 0)
    bytes_printf(cause, " Write %s.", bytes_text(right));
  else
    bytes_append_string(cause, " Correct its field or its collection.");
  error_set(c->error, PROBLEM_INVALID_PARAMETER,
            "%s If the collections do share their ids, declare a reference on id.", bytes_text(cause));
  bytes_close(cause);
  bytes_close(right);
  return false;
}

static bool check_part(const struct comparison *c, const struct part *part) {
  const struct slice own = part_collection(part), outer = part_collection(part->outer);
  const bool gives_parents = part->kind == PART_ONE;
  const struct slice children = gives_parents ? outer : own, parents = gives_parents ? own : outer;
  const struct reference *r = find_reference(c, children, &part->by_path);
  /* In SQL, a join names the parent's id too. Here "by":"id" compares the ids of both collections. */
  const bool ignores_reference = r == NULL && path_names_id(&part->by_path) &&
                                 find_link(c, children, parents) != NULL && !share_ids(c, children, parents);
  if (!ignores_reference && (r == NULL || fits(c, r, parents))) return true;

  struct bytes cause = {0}, right = {0};
  part_refuse(part, &cause, "%s", ""); /* writes only the subject */
  if (r != NULL)
    append_cause(c, r, parents, &cause);
  else
    bytes_printf(&cause,
                 "compares the ids of \"%.*s\" with those of \"%.*s\", but another field refers to them.",
                 (int)children.n, children.at, (int)parents.n, parents.at);
  append_right_part(c, part, r != NULL && access_sees(c->x, r->to) ? r : NULL, &right);
  if (right.n > 0) bytes_append_string(&right, " with your other options");
  return refuse(c, &cause, &right);
}

static bool check_expansion(const struct comparison *c, struct slice collection, const struct expansions *all,
                            const struct expansion *e) {
  if (e->field.rest.n > 0) return true; /* no reference has a * */
  const struct slice parents = slice_of_bytes(&e->collection);
  const struct reference *r = find_reference(c, collection, &all->paths.paths[e->field.path]);
  if (r == NULL || fits(c, r, parents)) return true;

  struct bytes cause = {0}, right = {0};
  bytes_append_string(&cause, "The parameter expand ");
  append_cause(c, r, parents, &cause);
  if (access_sees(c->x, r->to))
    bytes_printf(&right, "expand=%.*s:%.*s", (int)r->field.n, r->field.at, (int)r->to.n, r->to.at);
  return refuse(c, &cause, &right);
}

bool mismatches_check(struct list_parameters *listing, const struct exchange *x, struct slice collection,
                      size_t *budget, struct error *error) {
  const struct relations *related = listing->relations;
  const struct expansions *expansions = listing->expansions;
  if (listing->has_checked_references || (related == NULL && expansions == NULL)) return true;

  const struct comparison c = {x, replica_newest_references(x->replica), budget, error};
  for (size_t i = 1; related != NULL && i < related->n; i++)
    if (related->parts[i]->implied_by == NULL && !check_part(&c, related->parts[i])) return false;
  for (size_t i = 0; expansions != NULL && i < expansions->n; i++)
    if (!check_expansion(&c, collection, expansions, &expansions->all[i])) return false;
  listing->has_checked_references = true;
  return true;
}

#include "reads/derived_paths.h"

#include "relation/derived.h"

struct path_use *path_use_after(const struct part *part, struct path_use *use) {
  if (part == NULL) return NULL;
  const struct relations *all = part->all;
  for (size_t i = use != NULL ? (size_t)(use - all->uses.at) + 1 : 0; i < all->uses.n; i++)
    if (all->uses.at[i].owner == part) return &all->uses.at[i];
  return NULL;
}

/* Like a total of groups, that of a join takes the elements of an array. */
static bool total_fits(const struct path_check *p, const struct path_use *use) {
  const struct field_type *values = path_follow(p, schema_document_type(p->schema), use->path, PATH_BY_NAME);
  const unsigned kinds =
      values->kinds | field_type_of_element(p->schema, values, FIELD_TYPE_ANY_ELEMENT)->kinds;
  const bool is_sum = part_sums(use->owner);
  if (kinds == 0) return false; /* path_follow() has refused the path. */
  if (use->owner->kind == PART_COUNT_DISTINCT) return true;
  return (kinds & (is_sum ? KIND_NUMBER : KIND_NUMBER | KIND_STRING)) != 0 ||
         path_refuse(p, use->path, values->kinds, "Give %s a field with numbers%s.",
                     part_kind_name(use->owner->kind), is_sum ? "" : " or strings");
}

bool path_use_fits(const struct path_check *p, struct path_use *use) {
  if (use->kind == USE_TOTAL) return total_fits(p, use);
  const struct field_type *values =
      path_follow(p, schema_document_type(p->schema), use->path, path_use_way(use));
  use->kinds = path_use_values(p->schema, use, values)->kinds;
  if (use->kinds == 0) return false;
  return use->kind != USE_OPERAND || path_fits_operand(p, use->path, use->kinds);
}

static bool is_of_extreme(const struct path_use *use) {
  return use->owner->kind == PART_MIN || use->owner->kind == PART_MAX;
}

enum path_way path_use_way(const struct path_use *use) {
  return is_of_extreme(use) || use->kind == USE_SHOWN ? PATH_BY_NAME : PATH_BY_POSITION;
}

const struct field_type *path_use_values(const struct schema *schema, const struct path_use *use,
                                         const struct field_type *at_path) {
  const bool takes_elements = is_of_extreme(use) && (at_path->kinds & ~(unsigned)KIND_NULL) == KIND_ARRAY;
  return takes_elements ? field_type_of_element(schema, at_path, FIELD_TYPE_ANY_ELEMENT) : at_path;
}

bool computed_names_fit(const struct path_check *p, const struct part *root) {
  const struct field_type *document = schema_document_type(p->schema);
  const struct derived *d = root->all->derived;
  for (size_t i = 0; d != NULL && i < d->computed_n; i++) {
    struct json_step name = {slice_of_bytes(&d->computed[i].name), SIZE_MAX};
    if (field_type_lists_field(p->schema, document, name.name))
      return path_refuse(p, (struct json_path){&name, 1},
                         field_type_of_step(p->schema, document, &name, false)->kinds,
                         "A computed field would replace that field; give it another name.");
  }
  return true;
}

static unsigned kinds_of_side(const struct path_use *side) {
  if (side->owner == NULL) return KIND_NUMBER;
  return side->kinds != 0 ? side->kinds : KIND_ANY;
}

bool derived_sides_fit(const struct relations *all, struct error *error) {
  for (size_t i = 0; i < all->uses.n; i++) {
    const struct path_use *first = &all->uses.at[i], *second = first + 1;
    if (first->kind != USE_FIRST_SIDE) continue;
    const unsigned comparable = condition_orders_fields(first->condition) ? KIND_NUMBER | KIND_STRING
                                                                          : KIND_ANY & ~(unsigned)KIND_NULL;
    if ((kinds_of_side(first) & kinds_of_side(second) & comparable) != 0) continue;

    struct bytes first_kinds = {0}, second_kinds = {0};
    bool is_inverted;
    kinds_append(kinds_of_side(first), &first_kinds);
    kinds_append(kinds_of_side(second), &second_kinds);
    error_set(error, PROBLEM_INVALID_FIELD,
              "\"%s\" is %s, and \"%s\" is %s. But %s needs two fields of the same type%s.",
              PATH_TEXT(first->written), bytes_text(&first_kinds), PATH_TEXT(second->written),
              bytes_text(&second_kinds), condition_operator_name(first->condition, &is_inverted),
              condition_orders_fields(first->condition) ? ", which has an order" : "");
    bytes_close(&first_kinds);
    bytes_close(&second_kinds);
    return false;
  }
  return true;
}

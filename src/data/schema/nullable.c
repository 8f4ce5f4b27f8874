#include "schema/nullable.h"

#include "schema/internal.h"

enum { SEARCH_UNITS_MAX = 64 * 1024, SUBSCHEMA_UNITS = 32 };

static bool own_keywords_allow_null(const struct schema *s, uint32_t subschema, size_t *units) {
  const struct tape *tape = &s->tape;
  const uint32_t constant = schema_keyword(s, subschema, "const"),
                 list = schema_keyword(s, subschema, "enum");
  if (constant != 0 && tape_type(tape, constant) != JSON_NULL) return false;
  if (list == 0) return true;
  *units += tape_size(tape, list);
  for (uint32_t item = list + 1; item < tape_next(tape, list); item = tape_next(tape, item))
    if (tape_type(tape, item) == JSON_NULL) return true;
  return false;
}

/* Returns the subschema that certainly applies to a field or an element, or 0. */
static uint32_t subschema_of_step(const struct schema *s, uint32_t subschema, const struct json_step *step) {
  if ((schema_node(s, subschema)->types & TYPE_OBJECT) == 0)
    return schema_keyword(s, subschema, "prefixItems") == 0 ? schema_keyword(s, subschema, "items") : 0;
  const uint32_t properties = schema_keyword(s, subschema, "properties");
  const uint32_t name = properties != 0 ? schema_find(s, properties, step->name) : 0;
  if (name != 0) return name + 1;
  if (schema_keyword(s, subschema, "patternProperties") != 0) return 0;
  return schema_keyword(s, subschema, "additionalProperties");
}

static bool allows_null(const struct schema *s, uint32_t subschema, struct json_path path, size_t *units) {
  if (*units > SEARCH_UNITS_MAX) return true;
  *units += SUBSCHEMA_UNITS;
  const struct node *node = schema_node(s, subschema);
  if (path.n == 0) {
    if ((node->types & TYPE_NULL) == 0 || !own_keywords_allow_null(s, subschema, units)) return false;
  } else {
    if ((node->types & (TYPE_OBJECT | TYPE_ARRAY)) == 0) return false;
    const uint32_t inner = subschema_of_step(s, subschema, &path.steps[0]);
    if (inner != 0 && !allows_null(s, inner, (struct json_path){path.steps + 1, path.n - 1}, units))
      return false;
  }
  for (uint32_t i = 0; i < node->n_rules; i++) {
    const struct rule *rule = &s->rules.at[node->first_rule + i];
    if (rule->keyword == KEYWORD_REF && !allows_null(s, rule->target, path, units)) return false;
    const bool needs_all = rule->keyword == KEYWORD_ALL_OF;
    if (!needs_all && rule->keyword != KEYWORD_ANY_OF && rule->keyword != KEYWORD_ONE_OF) continue;
    const uint32_t end = tape_next(&s->tape, rule->operand);
    size_t items_n = 0, allowing_n = 0;
    for (uint32_t item = rule->operand + 1; item < end; item = tape_next(&s->tape, item), items_n++)
      allowing_n += allows_null(s, item, path, units);
    if (allowing_n < (needs_all ? items_n : 1)) return false;
  }
  return true;
}

bool schema_allows_null(const struct schema *s, struct json_path path, size_t *units) {
  return allows_null(s, 0, path, units);
}

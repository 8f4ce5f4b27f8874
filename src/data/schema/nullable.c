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

static bool has_list_of_subschemas(const struct rule *rule) {
  return rule->keyword == KEYWORD_ALL_OF || rule->keyword == KEYWORD_ANY_OF ||
         rule->keyword == KEYWORD_ONE_OF;
}

/* ---- Rules that certainly apply ---- */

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
    if (!has_list_of_subschemas(rule)) continue;
    const uint32_t end = tape_next(&s->tape, rule->operand);
    size_t items_n = 0, allowing_n = 0;
    for (uint32_t item = rule->operand + 1; item < end; item = tape_next(&s->tape, item), items_n++)
      allowing_n += allows_null(s, item, path, units);
    if (allowing_n < (rule->keyword == KEYWORD_ALL_OF ? items_n : 1)) return false;
  }
  return true;
}

bool schema_allows_null(const struct schema *s, struct json_path path, size_t *units) {
  return allows_null(s, 0, path, units);
}

/* ---- Rules that may apply ---- */

/* Returns true if the value null passes the subschema. Beyond the limit on work the result means nothing, so
 * the caller must look at *units. */
static bool accepts_null(const struct schema *s, uint32_t subschema, size_t *units) {
  const struct node *node = schema_node(s, subschema);
  *units += SUBSCHEMA_UNITS;
  if (*units > SEARCH_UNITS_MAX) return false;
  if ((node->types & TYPE_NULL) == 0 || !own_keywords_allow_null(s, subschema, units)) return false;

  /* Rules for strings, numbers, arrays and objects ignore null. Only those that apply other subschemas to
   * the same value can still refuse it. */
  for (uint32_t i = 0; i < node->n_rules; i++) {
    const struct rule *rule = &s->rules.at[node->first_rule + i];
    if (rule->keyword == KEYWORD_REF && !accepts_null(s, rule->target, units)) return false;
    if (rule->keyword == KEYWORD_NOT && accepts_null(s, rule->operand, units)) return false;
    if (rule->keyword == KEYWORD_IF) {
      const uint32_t branch =
          accepts_null(s, rule->operand, units) ? rule->condition.then : rule->condition.otherwise;
      if (branch != 0 && !accepts_null(s, branch, units)) return false;
    }
    if (!has_list_of_subschemas(rule)) continue;

    /* allOf needs all of its subschemas, anyOf at least one, and oneOf exactly one. */
    const uint32_t end = tape_next(&s->tape, rule->operand);
    size_t items_n = 0, accepting_n = 0;
    for (uint32_t item = rule->operand + 1; item < end; item = tape_next(&s->tape, item), items_n++)
      accepting_n += accepts_null(s, item, units);
    if (accepting_n < (rule->keyword == KEYWORD_ALL_OF ? items_n : 1)) return false;
    if (accepting_n > 1 && rule->keyword == KEYWORD_ONE_OF) return false;
  }
  return true;
}

/* A match that runs out of work counts as found, which is the careful answer here. */
static bool matches_name(const struct schema *s, uint32_t pattern, struct slice name, size_t *units) {
  struct matcher matcher = {0};
  enum match found = MATCH_MORE;
  uint64_t work = 0;
  while (found == MATCH_MORE && *units + work <= SEARCH_UNITS_MAX)
    found = matcher_step(&matcher, &s->patterns, s->meanings[pattern].pattern, name, &work);
  matcher_close(&matcher);
  *units += work;
  return found != MATCH_NONE;
}

/* `is_tested` is true within `not` and `if`, where a subschema that accepts null can make another fail. */
static bool may_refuse(const struct schema *s, uint32_t subschema, struct json_path path, bool is_tested,
                       size_t *units);

static bool field_may_refuse(const struct schema *s, uint32_t subschema, struct json_path path,
                             bool is_tested, size_t *units) {
  const struct json_path rest = {path.steps + 1, path.n - 1};
  const uint32_t patterns = schema_keyword(s, subschema, "patternProperties");
  uint32_t inner = subschema_of_step(s, subschema, &path.steps[0]);

  /* Each pattern that matches the name applies, also beside an entry of `properties`. */
  bool has_pattern = false;
  for (uint32_t name = patterns + 1; patterns != 0 && name < tape_next(&s->tape, patterns);
       name = tape_next(&s->tape, name + 1)) {
    if (!matches_name(s, name, path.steps[0].name, units)) continue;
    if (may_refuse(s, name + 1, rest, is_tested, units)) return true;
    has_pattern = true;
  }

  /* These two apply only to a field that nothing else describes. */
  if (inner == 0 && !has_pattern) inner = schema_keyword(s, subschema, "additionalProperties");
  if (inner == 0 && !has_pattern) inner = schema_keyword(s, subschema, "unevaluatedProperties");
  return inner != 0 && may_refuse(s, inner, rest, is_tested, units);
}

static bool may_refuse(const struct schema *s, uint32_t subschema, struct json_path path, bool is_tested,
                       size_t *units) {
  const struct node *node = schema_node(s, subschema);
  *units += SUBSCHEMA_UNITS;
  if (*units > SEARCH_UNITS_MAX) return true;
  if (node->types == 0) return false; /* no document has the field here */
  if (path.n == 0 && is_tested) return node->types != TYPE_ANY || node->n_rules > 0;
  if (path.n == 0) return !accepts_null(s, subschema, units);
  if (field_may_refuse(s, subschema, path, is_tested, units)) return true;

  for (uint32_t i = 0; i < node->n_rules; i++) {
    const struct rule *rule = &s->rules.at[node->first_rule + i];
    const enum keyword keyword = rule->keyword;
    if (keyword == KEYWORD_REF && may_refuse(s, rule->target, path, is_tested, units)) return true;
    if ((keyword == KEYWORD_NOT || keyword == KEYWORD_IF) && may_refuse(s, rule->operand, path, true, units))
      return true;
    if (keyword == KEYWORD_IF) {
      const uint32_t then = rule->condition.then, otherwise = rule->condition.otherwise;
      if (then != 0 && may_refuse(s, then, path, is_tested, units)) return true;
      if (otherwise != 0 && may_refuse(s, otherwise, path, is_tested, units)) return true;
    }
    /* A document may depend on any one alternative. In a map, a name stands before each subschema. */
    const bool is_map = keyword == KEYWORD_DEPENDENT_SCHEMAS;
    if (!is_map && !has_list_of_subschemas(rule)) continue;
    for (uint32_t item = rule->operand + 1; item < tape_next(&s->tape, rule->operand);
         item = tape_next(&s->tape, item + is_map))
      if (may_refuse(s, item + is_map, path, is_tested, units)) return true;
  }
  return false;
}

bool schema_may_refuse_null(const struct schema *s, struct json_path path, size_t *units) {
  return may_refuse(s, 0, path, false, units) || *units > SEARCH_UNITS_MAX;
}

#include "schema/placement.h"

enum { SUBSCHEMA_UNITS = 8 };

bool kinds_are_nullable(unsigned kinds) {
  return (kinds & KIND_NULL) != 0 && types_of_kinds(kinds) != TYPE_ANY;
}

uint32_t certain_alternative(const struct schema *s, uint32_t alternatives) {
  uint32_t found = 0;
  for (uint32_t item = alternatives + 1; item < tape_next(&s->tape, alternatives);
       item = tape_next(&s->tape, item)) {
    if ((schema_node(s, item)->kinds & ~KIND_NULL) == 0) continue;
    if (found != 0) return 0;
    found = item;
  }
  return found;
}

uint32_t certain_map_value(const struct schema *s, const struct rule *rule) {
  const uint32_t patterns = rule->properties.patterns, additional = rule->properties.additional;
  if (patterns == 0 || tape_size(&s->tape, patterns) == 0) return additional;
  /* TypeBox writes a map with one pattern. The field types apply its subschema to every key. */
  const bool allows_others = additional != 0 && schema_node(s, additional)->kinds != 0;
  const uint32_t first_pattern = patterns + 1;
  return tape_size(&s->tape, patterns) == 1 && !allows_others ? first_pattern + 1 : 0;
}

enum timestamp timestamp_named(const struct schema *s, uint32_t value) {
  if (schema_string_is(s, value, "created")) return TIMESTAMP_CREATED;
  if (s->is_extended && schema_string_is(s, value, "default")) return TIMESTAMP_DEFAULT;
  return schema_string_is(s, value, "updated") ? TIMESTAMP_UPDATED : TIMESTAMP_NONE;
}

/* ---- The certain subschemas of a value ---- */

void placement_begin(struct placement *p) {
  const struct schema *s = p->schema;
  if (p->is_certain == NULL) p->is_certain = memory_zalloc(s->nodes.n * sizeof *p->is_certain);
  for (uint32_t i = 0; i < p->certain.n; i++)
    p->is_certain[schema_node(s, p->certain.at[i]) - s->nodes.at] = false;
  p->certain.n = 0;
  p->declared.n = 0;
  p->property = 0;
  p->is_required = false;
}

/* The recursion ends, since a valid schema has no chain of more than SCHEMA_CHAIN_MAX subschemas. */
static void add_certain(struct placement *p, uint32_t subschema) {
  const struct schema *s = p->schema;
  const struct node *node = schema_node(s, subschema);
  *p->work += SUBSCHEMA_UNITS;
  if (p->is_certain[node - s->nodes.at]) return;
  p->is_certain[node - s->nodes.at] = true;
  *ARRAY_PUSH(p->certain) = subschema;
  for (uint32_t i = 0; i < node->n_rules; i++) {
    const struct rule *rule = &s->rules.at[node->first_rule + i];
    if (rule->keyword == KEYWORD_REF) {
      add_certain(p, rule->target);
    } else if (rule->keyword == KEYWORD_ALL_OF) {
      for (uint32_t item = rule->operand + 1; item < tape_next(&s->tape, rule->operand);
           item = tape_next(&s->tape, item))
        add_certain(p, item);
    } else if (rule->keyword == KEYWORD_ANY_OF || rule->keyword == KEYWORD_ONE_OF) {
      const uint32_t alternative = certain_alternative(s, rule->operand);
      *p->work += tape_size(&s->tape, rule->operand);
      if (alternative != 0) add_certain(p, alternative);
    }
  }
}

void placement_add(struct placement *p, uint32_t subschema) {
  *ARRAY_PUSH(p->declared) = subschema;
  add_certain(p, subschema);
}

void placement_follow_field(struct placement *p, uint32_t container, uint32_t name) {
  const struct schema *s = p->schema;
  const struct rule *rule = schema_rule(s, container, KEYWORD_PROPERTIES);
  uint32_t property = 0;
  *p->work += SUBSCHEMA_UNITS;
  if (name != 0) {
    const struct slice text = tape_text(&s->tape, name);
    const uint32_t required = schema_rule(s, container, KEYWORD_REQUIRED)->operand;
    if (required != 0 && schema_find(s, required, text) != 0) p->is_required = true;
    if (rule->operand != 0) property = schema_find(s, rule->operand, text);
    *p->work += text.n / 8;
    /* A name that another subschema lists may or may not match the patterns. */
    if (property == 0 && rule->properties.patterns != 0) return;
  }
  if (p->property == 0) p->property = property;
  const uint32_t subschema = property != 0 ? property + 1 : certain_map_value(s, rule);
  if (subschema != 0) placement_add(p, subschema);
}

void placement_follow_element(struct placement *p, uint32_t container, uint32_t index) {
  const struct tape *tape = &p->schema->tape;
  const struct rule *rule = schema_rule(p->schema, container, KEYWORD_ITEMS);
  uint32_t subschema = rule->operand;
  *p->work += SUBSCHEMA_UNITS;
  if (rule->prefix != 0 && index < tape_size(tape, rule->prefix)) {
    subschema = tape_element(tape, rule->prefix, index);
    *p->work += index;
  }
  if (subschema != 0) placement_add(p, subschema);
}

/* ---- Automatic fields ---- */

/* defaults.c refuses each "x-timestamp" that is not marked here. */
static enum timestamp place_timestamp(struct placement *p) {
  enum timestamp first = TIMESTAMP_NONE;
  for (uint32_t i = 0; i < p->certain.n; i++) {
    const uint32_t value = schema_keyword(p->schema, p->certain.at[i], TIMESTAMP_KEYWORD);
    if (value == 0) continue;
    if (first == TIMESTAMP_NONE) first = timestamp_named(p->schema, value);
    if (first == timestamp_named(p->schema, value)) p->schema->meanings[value].is_placed = true;
  }
  return first;
}

static uint32_t find_default(const struct placement *p, unsigned kinds) {
  for (uint32_t i = 0; i < p->certain.n; i++) {
    const uint32_t value = schema_keyword(p->schema, p->certain.at[i], "default");
    if (value == 0) continue;
    if (tape_type(&p->schema->tape, value) != JSON_NULL || (kinds & KIND_NULL) != 0) return value;
  }
  return 0;
}

void placement_record(struct placement *p, struct field_type *object, uint32_t edge) {
  struct schema *s = p->schema;
  const bool is_top = object == &s->field_types.at[FIELD_TYPE_DOCUMENT];
  const unsigned kinds = s->field_types.at[s->edges.at[edge].field_type].kinds;
  /* The edge is nullable already if one subschema lists it so, but another may forbid that null. */
  if ((kinds & KIND_NULL) == 0) s->edges.at[edge].is_nullable = false;
  if (s->is_extended && is_top && p->property != 0) extensions_place_field(p);
  if (p->property == 0 || (is_top && schema_string_is(s, p->property, "id"))) return;
  const bool is_nullable = kinds_are_nullable(kinds);
  if (is_nullable) s->edges.at[edge].is_nullable = true;

  /* A timestamp takes precedence over a default, and a default over null. */
  struct automatic_field field = {
      .name = p->property, .edge = edge, .needs_null = is_nullable && p->is_required};
  if (is_top && (kinds & KIND_TIME) != 0) field.timestamp = place_timestamp(p);
  if (field.timestamp == TIMESTAMP_NONE) field.given_default = find_default(p, kinds);
  if (field.timestamp == TIMESTAMP_NONE && field.given_default == 0 && !field.needs_null) return;
  field.first_subschema = s->field_subschemas.n;
  field.n_subschemas = p->declared.n;
  for (uint32_t i = 0; i < p->declared.n; i++) *ARRAY_PUSH(s->field_subschemas) = (uint16_t)p->declared.at[i];
  if (object->n_automatic == 0) object->first_automatic = s->automatic.n;
  object->n_automatic++;
  *ARRAY_PUSH(s->automatic) = field;
}

static int compare_places(const void *a, const void *b) {
  return (int)((const struct automatic_field *)a)->name - (int)((const struct automatic_field *)b)->name;
}

/* Documents get their missing fields in the order of the schema's text. */
void placement_end_object(struct placement *p, const struct field_type *object) {
  if (object->n_automatic == 0) return;
  struct automatic_field *fields = &p->schema->automatic.at[object->first_automatic];
  qsort(fields, object->n_automatic, sizeof *fields, compare_places);
  for (uint32_t i = 0; i < object->n_automatic; i++)
    p->schema->edges.at[fields[i].edge].automatic = (uint16_t)(i + 1);
  *p->work += (uint64_t)SUBSCHEMA_UNITS * object->n_automatic;
}

size_t placement_memory(const struct placement *p) {
  return ARRAY_BYTES(p->certain) + ARRAY_BYTES(p->declared) + p->schema->nodes.n * sizeof *p->is_certain;
}

void placement_close(struct placement *p) {
  free(p->certain.at);
  free(p->declared.at);
  free(p->is_certain);
}

/* Looks paths up in the field types, and checks documents against them. type_builder.c builds them. */
#include "schema/internal.h"
#include "schema/times.h"

#include <assert.h>

static const struct field_type *follow_edge(const struct schema *s, const struct field_type *from,
                                            size_t edge) {
  return &s->field_types.at[s->edges.at[from->first_edge + edge].field_type];
}

static struct slice field_name_at(const struct schema *s, const struct field_type *of, uint32_t i) {
  return tape_text(&s->tape, s->edges.at[of->first_edge + i].name);
}

const struct field_type *schema_document_type(const struct schema *s) {
  assert(s->is_strict && s->result == SCHEMA_VALID);
  return &s->field_types.at[FIELD_TYPE_DOCUMENT];
}

static uint32_t edge_of_field(const struct schema *s, const struct field_type *of, struct slice name) {
  for (uint32_t low = 0, high = of->n_fields; low < high;) {
    const uint32_t middle = (low + high) / 2;
    const int order = field_names_compare(field_name_at(s, of, middle), name);
    if (order == 0) return middle;
    if (order < 0)
      low = middle + 1;
    else
      high = middle;
  }
  return of->n_fields + of->n_leading + EDGE_OTHER_FIELDS;
}

bool field_type_lists_field(const struct schema *s, const struct field_type *of, struct slice name) {
  return edge_of_field(s, of, name) < of->n_fields;
}

const struct field_type *field_type_of_field(const struct schema *s, const struct field_type *of,
                                             struct slice name) {
  if (of == &s->field_types.at[FIELD_TYPE_DOCUMENT] && slice_is(name, "id"))
    return &s->field_types.at[FIELD_TYPE_ID];
  return follow_edge(s, of, edge_of_field(s, of, name));
}

const struct field_type *field_type_of_element(const struct schema *s, const struct field_type *of,
                                               size_t index) {
  if (index >= of->n_leading)
    index = of->n_leading + (index == FIELD_TYPE_ANY_ELEMENT ? EDGE_ANY_ELEMENT : EDGE_LATER_ELEMENTS);
  return follow_edge(s, of, of->n_fields + index);
}

const struct field_type *field_type_of_step(const struct schema *s, const struct field_type *of,
                                            const struct json_step *step, bool takes_star) {
  const struct field_type *field = field_type_of_field(s, of, step->name);
  if (step->index == SIZE_MAX && !(takes_star && slice_is(step->name, "*"))) return field;
  const struct field_type *element = field_type_of_element(s, of, step->index);
  if (element->kinds == 0 || element == field) return field;
  return field->kinds == 0 ? element : &s->field_types.at[FIELD_TYPE_FREE];
}

/* ---- Words for messages ---- */

/* Only the first fields of a huge object are compared, to keep the time short. */
struct slice field_type_nearest_field(const struct schema *s, const struct field_type *of,
                                      struct slice unknown) {
  enum { NAMES_MAX = 128, NAME_BYTES = 32 };
  char texts[NAMES_MAX][NAME_BYTES] = {{0}}, given[NAME_BYTES] = {0};
  const char *names[NAMES_MAX];
  size_t n = 0;
  if (unknown.n == 0 || unknown.n >= NAME_BYTES) return (struct slice){0};
  /* Every document has an id, whether or not the schema lists it. */
  if (of == schema_document_type(s) && (slice_is_caseless(unknown, "id") || slice_is(unknown, "_id")))
    return slice_of("id");
  /* nearest_word() takes C strings. Field i is copied to texts[i], so the result's address tells the
   * field. */
  for (uint32_t i = 0; i < of->n_fields && i < NAMES_MAX; i++) {
    const struct slice name = field_name_at(s, of, i);
    if (name.n >= NAME_BYTES || follow_edge(s, of, i)->kinds == 0) continue;
    if (slice_equal_caseless(name, unknown)) return name;
    memcpy(texts[i], name.at, name.n);
    names[n++] = texts[i];
  }
  memcpy(given, unknown.at, unknown.n);
  const char *nearest = nearest_word(given, names, n);
  for (uint32_t i = 0; i < NAMES_MAX; i++)
    if (nearest == texts[i]) return field_name_at(s, of, i);
  return (struct slice){0};
}

void field_type_append_fields(const struct schema *s, const struct field_type *of, struct bytes *out) {
  enum { LIST_BYTES = 200 };
  const size_t begin = out->n;
  uint32_t i = 0;
  for (; i < of->n_fields && out->n < begin + LIST_BYTES; i++) {
    if (follow_edge(s, of, i)->kinds == 0) continue;
    if (out->n > begin) bytes_append_string(out, ", ");
    text_append_cut(out, field_name_at(s, of, i), LIST_BYTES);
  }
  if (i < of->n_fields) bytes_append_string(out, " and more");
}

/* ---- Lost times: fields that are declared as times, but count as text ---- */

/* The search walks the subschemas and the field types side by side. It gives up at these limits. */
enum { SEARCH_VISITS_MAX = 16 * 1024, SEARCH_DEPTH_MAX = 128, SHOWN_NAME_BYTES = 64 };

struct time_search {
  const struct schema *schema;
  const struct field_type **visited; /* for each node, its last field type */
  uint32_t visits, depth;
  struct bytes path; /* with a dot before each step */
};

static bool finds_lost_time(struct time_search *, uint32_t subschema, const struct field_type *);

static bool finds_below(struct time_search *t, uint32_t subschema, const struct field_type *at,
                        struct slice step) {
  if (subschema == 0) return false;
  const size_t before = t->path.n;
  bytes_append_string(&t->path, ".");
  text_append_cut(&t->path, step, SHOWN_NAME_BYTES);
  if (finds_lost_time(t, subschema, at)) return true;
  t->path.n = before;
  return false;
}

static const struct field_type *other_fields(const struct schema *s, const struct field_type *of) {
  return follow_edge(s, of, of->n_fields + of->n_leading + EDGE_OTHER_FIELDS);
}

/* Searches the array or object of subschemas that is the keyword's value. */
static bool finds_among(struct time_search *t, enum keyword keyword, uint32_t container,
                        const struct field_type *at) {
  const struct schema *s = t->schema;
  const struct tape *tape = &s->tape;
  const bool is_map = tape_type(tape, container) == JSON_OBJECT;
  if (container == 0) return false;
  uint32_t item = container + 1;
  for (uint32_t i = 0; item < tape_next(tape, container); i++) {
    if (t->visits >= SEARCH_VISITS_MAX) break;
    const uint32_t subschema = is_map ? item + 1 : item;
    bool found;
    if (keyword == KEYWORD_PROPERTIES)
      found =
          finds_below(t, subschema, field_type_of_field(s, at, tape_text(tape, item)), tape_text(tape, item));
    else if (keyword == KEYWORD_PATTERN_PROPERTIES)
      found = finds_below(t, subschema, other_fields(s, at), slice_of("KEY"));
    else if (keyword == KEYWORD_PREFIX_ITEMS)
      found = finds_below(t, subschema, field_type_of_element(s, at, i), slice_of("*"));
    else
      found = finds_lost_time(t, subschema, at);
    if (found) return true;
    item = tape_next(tape, subschema);
  }
  return false;
}

/* Searches the subschemas of a rule for values of the field type `at`. After a find, t->path leads to it. */
static bool finds_in_rule(struct time_search *t, const struct rule *rule, const struct field_type *at) {
  switch (rule->keyword) {
  case KEYWORD_REF:
    return finds_lost_time(t, rule->target, at);
  case KEYWORD_ALL_OF:
  case KEYWORD_ANY_OF:
  case KEYWORD_ONE_OF:
  case KEYWORD_DEPENDENT_SCHEMAS:
    return finds_among(t, rule->keyword, rule->operand, at);
  case KEYWORD_IF:
    return (rule->condition.then != 0 && finds_lost_time(t, rule->condition.then, at)) ||
           (rule->condition.otherwise != 0 && finds_lost_time(t, rule->condition.otherwise, at));
  case KEYWORD_PROPERTIES:
    /* "KEY" stands in the warning for any name that the schema does not list. */
    return finds_among(t, KEYWORD_PROPERTIES, rule->operand, at) ||
           finds_among(t, KEYWORD_PATTERN_PROPERTIES, rule->properties.patterns, at) ||
           finds_below(t, rule->properties.additional, other_fields(t->schema, at), slice_of("KEY"));
  case KEYWORD_ITEMS:
    /* All elements from the index n_leading on have the same field type. */
    return finds_among(t, KEYWORD_PREFIX_ITEMS, rule->prefix, at) ||
           finds_below(t, rule->operand, field_type_of_element(t->schema, at, at->n_leading), slice_of("*"));
  default:
    return false;
  }
}

static bool finds_lost_time(struct time_search *t, uint32_t subschema, const struct field_type *at) {
  const struct schema *s = t->schema;
  const struct node *node = schema_node(s, subschema);
  const struct field_type **last = &t->visited[node - s->nodes.at];
  t->visits++;
  if (t->visits > SEARCH_VISITS_MAX || t->depth == SEARCH_DEPTH_MAX) return false;
  if (*last == at || at == &s->field_types.at[FIELD_TYPE_ID]) return false;
  *last = at;
  const uint32_t format = schema_find(s, subschema, slice_of("format"));
  bool found = (at->kinds & KIND_TEXT) != 0 && format != 0 &&
               tape_type(&s->tape, format + 1) == JSON_STRING &&
               slice_is(tape_text(&s->tape, format + 1), "date-time");
  t->depth++;
  for (uint32_t i = 0; i < node->n_rules && !found; i++)
    found = finds_in_rule(t, &s->rules.at[node->first_rule + i], at);
  t->depth--;
  return found;
}

bool schema_warn_of_lost_time(const struct schema *s, struct bytes *out) {
  struct time_search t = {.schema = s,
                          .visited = memory_zalloc(s->nodes.n * sizeof(const struct field_type *))};
  const bool found = finds_lost_time(&t, 0, schema_document_type(s));
  if (found)
    bytes_printf(out,
                 "The field \"%s\" is checked and compared as text, not as a time, since the schema also "
                 "allows other strings there. Declare it as a time in every alternative that allows it.",
                 bytes_text(&t.path) + 1);
  free(t.visited);
  bytes_close(&t.path);
  return found;
}

/* ---- Checking a value ---- */

static bool fits(const struct field_type *field_type, const struct tape *tape, uint32_t value) {
  const enum json_type type = tape_type(tape, value);
  if ((field_type->kinds >> type & 1) != 0) return true;
  if (type != JSON_STRING) return false;
  if ((field_type->kinds & KIND_TIME) != 0) return time_is_stored(tape_text(tape, value));
  return (field_type->kinds & KIND_DATE) != 0 && time_is_date(tape_text(tape, value));
}

bool type_walk_step(struct type_walk *walk, const struct schema *s, const struct tape *tape, uint64_t *work) {
  enum { VALUE_UNITS = 8 };
  while (walk->depth > 0 && walk->token == tape_next(tape, walk->levels[walk->depth - 1].container))
    walk->depth--;
  if (walk->depth > 0) {
    struct type_level *level = &walk->levels[walk->depth - 1];
    if (tape_type(tape, level->container) == JSON_OBJECT) {
      *work += VALUE_UNITS + smaller_of(tape_size(tape, walk->token), SCHEMA_BYTES_MAX) / 8;
      walk->field_type = field_type_of_field(s, level->field_type, tape_text(tape, walk->token++));
    } else {
      walk->field_type = field_type_of_element(s, level->field_type, level->index++);
    }
  }
  *work += VALUE_UNITS;
  const enum json_type type = tape_type(tape, walk->token);
  bool enters = type >= JSON_ARRAY;
  if (walk->checks_only_removals) {
    if (type == JSON_NULL && walk->field_type->kinds == 0) return false;
    enters = type == JSON_OBJECT && (walk->field_type->kinds & KIND_OBJECT) != 0;
  } else if (!fits(walk->field_type, tape, walk->token)) {
    return false;
  }
  if (!enters || walk->field_type == &s->field_types.at[FIELD_TYPE_FREE])
    walk->token = tape_next(tape, walk->token);
  else
    walk->levels[walk->depth++] = (struct type_level){walk->field_type, walk->token++, 0};
  return true;
}

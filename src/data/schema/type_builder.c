/* Builds the field types of a strict schema, as a deterministic automaton is built from a regular expression.
 *
 * A *term* says which subschemas apply to a value: one node's own keywords, all of several terms, or any of
 * them. Following a field or an element turns a term into another term. Equal terms are stored once, so a
 * recursive schema comes back to a known term. Each term that a path leads to gets a field type. */
#include "schema/internal.h"

enum {
  /* These limit the memory, the recursion, one step and all steps. */
  PARTS_MAX = 128 * 1024,
  EDGES_MAX = 128 * 1024,
  TERMS_MAX = 32 * 1024,
  TERM_DEPTH_MAX = 4 * SCHEMA_CHAIN_MAX,
  STEP_UNITS_MAX = 256 * 1024,
  UNITS_MAX = 256 * 1024 * 1024,

  TERM_UNITS = 4,
  NAME_UNITS = 16,
};

/* The first terms have the numbers of their field types. */
enum { NOTHING = FIELD_TYPE_NOTHING, FREE = FIELD_TYPE_FREE };

/* The result of following a field or an element. */
struct successor {
  uint32_t term; /* from the branches that declare it */
  /* A branch that does not declare it leaves it to the subschemas beside it. If none of those declares it, it
   * is unknown beside `properties` or `patternProperties`, and free otherwise. */
  enum omission { OMITTED_NEVER, OMITTED_UNKNOWN, OMITTED_FREE } omission;
};

struct term {
  enum term_type { TERM_KINDS, TERM_NODE, TERM_ALL, TERM_ANY } type;
  unsigned kinds, depth;
  uint32_t first_part, n_parts; /* ascending terms; TERM_NODE has one part, its subschema */
  uint32_t next;                /* 1 + the next term of its hash bucket, or 0 */
  uint32_t field_type;          /* 0 if it has none yet */
  uint32_t visit;               /* the last step that has reached the term */
  struct successor successor;   /* the result of that visit */
};

/* A field or an element. Without a name, a field is one that no subschema names. */
struct item {
  unsigned container; /* KIND_OBJECT or KIND_ARRAY */
  uint32_t name, index;
};

struct type_builder {
  struct schema *schema;
  ARRAY_OF(struct term) terms;
  ARRAY_OF(uint32_t) parts;
  ARRAY_OF(uint32_t) stack;      /* the parts of the terms that are being made */
  ARRAY_OF(uint32_t) type_terms; /* the term of each field type */
  uint32_t *buckets;             /* as many as the schema has slots */
  uint32_t *of_nodes;            /* 1 + the term of each node, or 0 */
  uint32_t nodes_left;
  uint32_t field_type, edge; /* the next edge to follow; it is edges.n before its field type has any */
  uint32_t visit;
  uint64_t work, total_work;
  bool is_too_large;
};

/* ---- Terms ---- */

static bool has_failed(struct type_builder *b) {
  if (b->work > STEP_UNITS_MAX || b->parts.n > PARTS_MAX || b->terms.n > TERMS_MAX) b->is_too_large = true;
  return b->is_too_large;
}

static void push(struct type_builder *b, uint32_t part) {
  *ARRAY_PUSH(b->stack) = part;
  b->work++;
}

/* Returns the term whose parts are on the stack from `base` on, and takes them off. */
static uint32_t intern(struct type_builder *b, struct term term, uint32_t base) {
  const uint32_t *parts = b->stack.at + base, n = b->stack.n - base;
  uint64_t hash = hash_word(b->schema->hash_key, (uint64_t)term.type << 32 | term.kinds);
  b->stack.n = base;
  for (uint32_t i = 0; i < n; i++) hash = hash_word(hash, parts[i]);
  uint32_t *bucket = &b->buckets[hash & b->schema->slot_mask];
  for (uint32_t found = *bucket; found != 0; found = b->terms.at[found - 1].next, b->work++) {
    const struct term *known = &b->terms.at[found - 1];
    if (known->type == term.type && known->kinds == term.kinds && known->n_parts == n &&
        (n == 0 || memcmp(b->parts.at + known->first_part, parts, n * sizeof *parts) == 0))
      return found - 1;
  }
  term.first_part = b->parts.n;
  term.n_parts = n;
  term.next = *bucket;
  for (uint32_t i = 0; i < n; i++) *ARRAY_PUSH(b->parts) = parts[i];
  *ARRAY_PUSH(b->terms) = term;
  *bucket = b->terms.n;
  b->is_too_large |= term.depth > TERM_DEPTH_MAX;
  return b->terms.n - 1;
}

static uint32_t term_of_kinds(struct type_builder *b, unsigned kinds) {
  return intern(b, (struct term){.type = TERM_KINDS, .kinds = kinds}, b->stack.n);
}

/* Pushes a part for join(). FREE stays in a choice: the other parts may name fields for a subschema beside.
 */
static void add_part(struct type_builder *b, enum term_type type, uint32_t part) {
  const struct term *term = &b->terms.at[part];
  if (part == (type == TERM_ALL ? FREE : NOTHING) || has_failed(b)) return;
  if (term->type != type) {
    push(b, part);
    return;
  }
  /* Terms of the same type are flattened: a and (b and c) is a and b and c. */
  for (uint32_t i = 0; i < term->n_parts; i++) push(b, b->parts.at[term->first_part + i]);
}

static int compare_terms(const void *a, const void *b) {
  return (int)*(const uint32_t *)a - (int)*(const uint32_t *)b;
}

/* Takes the parts from `base` on off the stack, and returns the term of all or any of them. */
static uint32_t join(struct type_builder *b, enum term_type type, uint32_t base) {
  struct term term = {.type = type, .kinds = type == TERM_ALL ? KIND_ANY : 0};
  uint32_t *parts = b->stack.at + base, n = 0;
  b->work += (uint64_t)TERM_UNITS * (b->stack.n - base);
  if (has_failed(b)) b->stack.n = base;
  qsort(parts, b->stack.n - base, sizeof *parts, compare_terms);
  for (uint32_t i = 0; i < b->stack.n - base; i++) {
    const struct term *part = &b->terms.at[parts[i]];
    if (n == 0 || parts[n - 1] != parts[i]) parts[n++] = parts[i];
    term.kinds = type == TERM_ALL ? term.kinds & part->kinds : term.kinds | part->kinds;
    if (part->type != TERM_KINDS && part->depth >= term.depth) term.depth = part->depth + 1;
  }
  b->stack.n = base;
  if (n == 1) return parts[0];
  if (term.depth == 0 || (term.kinds & (KIND_ARRAY | KIND_OBJECT)) == 0) return term_of_kinds(b, term.kinds);
  b->stack.n += n;
  return intern(b, term, base);
}

/* Returns a term within `whole`, which is a TERM_ALL, without the inner parts that `whole` has anyway: a and
 * (b or a and c) is a and (b or c). Otherwise a recursive `then` would make a deeper term at every level. */
static uint32_t without_repetitions(struct type_builder *b, uint32_t number, uint32_t whole) {
  const struct term term = b->terms.at[number], outer = b->terms.at[whole];
  const uint32_t base = b->stack.n;
  if (term.type < TERM_ALL || has_failed(b)) return number;
  for (uint32_t i = 0; i < term.n_parts; i++) {
    const uint32_t part = b->parts.at[term.first_part + i];
    const bool is_repeated = number != whole && bsearch(&part, b->parts.at + outer.first_part, outer.n_parts,
                                                        sizeof part, compare_terms) != NULL;
    add_part(b, term.type, is_repeated ? FREE : without_repetitions(b, part, whole));
    b->work += TERM_UNITS;
  }
  return join(b, term.type, base);
}

/* ---- The terms of subschemas ---- */

/* Returns the value of a subschema's keyword, or 0. */
static uint32_t value_of(const struct schema *s, uint32_t subschema, const char *keyword) {
  const uint32_t name = schema_find(s, subschema, slice_of(keyword));
  return name != 0 ? name + 1 : 0;
}

static const struct rule *rule_of(const struct schema *s, uint32_t subschema, enum keyword keyword) {
  static const struct rule none = {.properties = {0, 0}};
  const struct node *node = schema_node(s, subschema);
  for (uint32_t i = node->first_rule; i < node->first_rule + node->n_rules; i++)
    if (s->rules.at[i].keyword == keyword) return &s->rules.at[i];
  return &none;
}

static unsigned kinds_of_types(unsigned types) {
  return (types & TYPE_ANY) | (types & TYPE_INTEGER ? KIND_NUMBER : 0) |
         (types & TYPE_STRING ? KIND_STRING : 0) | (types & TYPE_BOOLEAN ? KIND_BOOLEAN : 0);
}

static unsigned own_kinds(struct type_builder *b, uint32_t subschema) {
  const struct schema *s = b->schema;
  const uint32_t format = value_of(s, subschema, "format"), constant = value_of(s, subschema, "const"),
                 values = value_of(s, subschema, "enum"), negated = value_of(s, subschema, "not");
  unsigned kinds = kinds_of_types(schema_node(s, subschema)->types), listed = 0;
  if (format != 0 && tape_type(&s->tape, format) == JSON_STRING) {
    if (slice_is(tape_text(&s->tape, format), "date-time")) kinds &= ~(unsigned)(KIND_TEXT | KIND_DATE);
    if (slice_is(tape_text(&s->tape, format), "date")) kinds &= ~(unsigned)(KIND_TEXT | KIND_TIME);
  }
  /* Generators write "not":{} for a branch that allows nothing. */
  if (negated != 0 && schema_node(s, negated)->types == TYPE_ANY && schema_node(s, negated)->n_rules == 0)
    return 0;
  if (constant != 0) kinds &= kinds_of_types(1U << tape_type(&s->tape, constant));
  if (values == 0) return kinds;
  for (uint32_t item = values + 1; item < tape_next(&s->tape, values); item = tape_next(&s->tape, item))
    listed |= 1U << tape_type(&s->tape, item);
  b->work += tape_size(&s->tape, values);
  return kinds & kinds_of_types(listed);
}

static uint32_t term_of(struct type_builder *, uint32_t subschema);

/* Pushes the subschemas of an array or object. */
static void add_subschemas(struct type_builder *b, enum term_type type, uint32_t container) {
  const struct tape *tape = &b->schema->tape;
  const bool is_map = tape_type(tape, container) == JSON_OBJECT;
  for (uint32_t item = container + 1; item < tape_next(tape, container);
       item = tape_next(tape, item + is_map))
    add_part(b, type, term_of(b, item + is_map));
  b->work += tape_size(tape, container);
}

/* Returns the term of the subschemas that a rule applies to the same value. */
static uint32_t term_of_rule(struct type_builder *b, const struct rule *rule) {
  const uint32_t base = b->stack.n;
  switch (rule->keyword) {
  case KEYWORD_REF:
    return term_of(b, rule->target);
  case KEYWORD_ALL_OF:
    add_subschemas(b, TERM_ALL, rule->operand);
    return join(b, TERM_ALL, base);
  case KEYWORD_ANY_OF:
  case KEYWORD_ONE_OF:
  case KEYWORD_DEPENDENT_SCHEMAS:
    add_subschemas(b, TERM_ANY, rule->operand);
    if (rule->keyword == KEYWORD_DEPENDENT_SCHEMAS) push(b, FREE);
    return join(b, TERM_ANY, base);
  case KEYWORD_IF:
    add_part(b, TERM_ANY, rule->condition.then != 0 ? term_of(b, rule->condition.then) : FREE);
    add_part(b, TERM_ANY, rule->condition.otherwise != 0 ? term_of(b, rule->condition.otherwise) : FREE);
    return join(b, TERM_ANY, base);
  default:
    return FREE;
  }
}

/* The recursion ends, since a valid schema has no chain of more than SCHEMA_CHAIN_MAX subschemas. */
static uint32_t term_of(struct type_builder *b, uint32_t subschema) {
  const struct schema *s = b->schema;
  const struct node *node = schema_node(s, subschema);
  uint32_t *known = &b->of_nodes[node - s->nodes.at];
  if (*known != 0) return *known - 1;
  const uint32_t base = b->stack.n;
  struct term own = {.type = TERM_KINDS, .kinds = own_kinds(b, subschema)};
  for (uint32_t i = node->first_rule; i < node->first_rule + node->n_rules; i++) {
    const enum keyword keyword = s->rules.at[i].keyword;
    if (keyword == KEYWORD_PROPERTIES || keyword == KEYWORD_ITEMS || keyword == KEYWORD_PROPERTY_NAMES ||
        keyword == KEYWORD_UNEVALUATED_PROPERTIES)
      own.type = TERM_NODE;
    add_part(b, TERM_ALL, term_of_rule(b, &s->rules.at[i]));
  }
  const uint32_t own_base = b->stack.n;
  if (own.type == TERM_NODE) push(b, subschema);
  add_part(b, TERM_ALL, intern(b, own, own_base));
  b->work += 2 * TERM_UNITS;
  *known = 1 + join(b, TERM_ALL, base);
  return *known - 1;
}

/* ---- The names that `propertyNames` lists ---- */

static bool is_combination(enum keyword keyword) {
  return keyword == KEYWORD_ALL_OF || keyword == KEYWORD_ANY_OF || keyword == KEYWORD_ONE_OF;
}

/* Returns false if `const` or `enum` rule the name out. Name 0 is one that no subschema lists. */
static bool allows_name(struct type_builder *b, uint32_t subschema, uint32_t name) {
  const struct schema *s = b->schema;
  const struct tape *tape = &s->tape;
  const struct node *node = schema_node(s, subschema);
  bool allows = true;
  b->work += TERM_UNITS + (name != 0 ? tape_size(tape, name) / 8 : 0);
  for (uint32_t i = 0; i < node->n_rules && allows && !has_failed(b); i++) {
    const struct rule *rule = &s->rules.at[node->first_rule + i];
    const uint32_t value = rule->operand;
    if (rule->keyword == KEYWORD_REF) {
      allows = allows_name(b, rule->target, name);
    } else if (rule->keyword == KEYWORD_ENUM) {
      allows = name != 0 && schema_find(s, value, tape_text(tape, name)) != 0;
    } else if (rule->keyword == KEYWORD_CONST) {
      allows = name != 0 && tape_type(tape, value) == JSON_STRING &&
               slice_equal(tape_text(tape, value), tape_text(tape, name));
    } else if (is_combination(rule->keyword)) {
      /* The first refusal decides allOf. The first consent decides anyOf, and oneOf is treated alike. */
      const bool needs_all = rule->keyword == KEYWORD_ALL_OF;
      allows = needs_all;
      for (uint32_t item = value + 1; item < tape_next(tape, value); item = tape_next(tape, item)) {
        allows = allows_name(b, item, name);
        if (needs_all && !allows) break;
        if (!needs_all && allows) break;
      }
    }
  }
  return allows;
}

/* Adds an edge for each name that allows_name() compares with. */
static void collect_names(struct type_builder *b, uint32_t subschema) {
  struct schema *s = b->schema;
  const struct node *node = schema_node(s, subschema);
  b->work += TERM_UNITS;
  for (uint32_t i = 0; i < node->n_rules && !has_failed(b); i++) {
    const struct rule *rule = &s->rules.at[node->first_rule + i];
    if (rule->keyword == KEYWORD_REF) collect_names(b, rule->target);
    if (rule->keyword != KEYWORD_CONST && rule->keyword != KEYWORD_ENUM && !is_combination(rule->keyword))
      continue;
    /* The operand of `const` is one value. The other operands are arrays. */
    const uint32_t first = rule->keyword == KEYWORD_CONST ? rule->operand : rule->operand + 1;
    for (uint32_t item = first; item < tape_next(&s->tape, rule->operand); item = tape_next(&s->tape, item)) {
      b->work += TERM_UNITS;
      if (is_combination(rule->keyword))
        collect_names(b, item);
      else if (tape_type(&s->tape, item) == JSON_STRING)
        *ARRAY_PUSH(s->edges) = (struct type_edge){.name = (uint16_t)item};
    }
  }
}

/* ---- Following a field or an element ---- */

/* Applies only the subschema's own keywords. Name 0 stands for a field that no subschema names. */
static struct successor follow_field(struct type_builder *b, uint32_t subschema, uint32_t name) {
  const struct schema *s = b->schema;
  const struct rule *rule = rule_of(s, subschema, KEYWORD_PROPERTIES);
  const uint32_t names = rule_of(s, subschema, KEYWORD_PROPERTY_NAMES)->operand;
  if (names != 0 && !allows_name(b, names, name)) return (struct successor){NOTHING, OMITTED_NEVER};
  if (name != 0 && rule->operand != 0) {
    const uint32_t property = schema_find(s, rule->operand, tape_text(&s->tape, name));
    b->work += TERM_UNITS + tape_size(&s->tape, name) / 8;
    if (property != 0) return (struct successor){term_of(b, property + 1), OMITTED_NEVER};
  }
  /* Any other name may match any pattern. */
  const uint32_t base = b->stack.n, additional = rule->properties.additional;
  const uint32_t rest =
      additional != 0 ? additional : rule_of(s, subschema, KEYWORD_UNEVALUATED_PROPERTIES)->operand;
  if (rule->properties.patterns != 0) add_subschemas(b, TERM_ANY, rule->properties.patterns);
  if (rest != 0) add_part(b, TERM_ANY, term_of(b, rest));
  const bool describes_fields = rule->operand != 0 || rest != 0 || b->stack.n > base;
  const uint32_t term = join(b, TERM_ANY, base);
  /* additionalProperties declares every other field, whatever the subschemas beside this one say. */
  if (additional != 0) return (struct successor){term, OMITTED_NEVER};
  return (struct successor){term, describes_fields ? OMITTED_UNKNOWN : OMITTED_FREE};
}

static struct successor follow_element(struct type_builder *b, uint32_t subschema, uint32_t index) {
  const struct tape *tape = &b->schema->tape;
  const struct rule *rule = rule_of(b->schema, subschema, KEYWORD_ITEMS),
                    *max = rule_of(b->schema, subschema, KEYWORD_MAX_ITEMS);
  uint32_t item = rule->operand;
  if (rule->prefix != 0 && index < tape_size(tape, rule->prefix)) {
    b->work += index;
    for (item = rule->prefix + 1; index > 0; index--) item = tape_next(tape, item);
  } else if (rule->prefix != 0 && max->operand != 0 && max->count <= index) {
    return (struct successor){NOTHING, OMITTED_NEVER};
  }
  return (struct successor){item != 0 ? term_of(b, item) : FREE, OMITTED_NEVER};
}

static struct successor follow(struct type_builder *, uint32_t term, struct item);

static struct successor follow_any(struct type_builder *b, struct term any, struct item item) {
  const uint32_t base = b->stack.n;
  enum omission omission = OMITTED_NEVER;
  for (uint32_t i = 0; i < any.n_parts; i++) {
    const struct successor next = follow(b, b->parts.at[any.first_part + i], item);
    add_part(b, TERM_ANY, next.term);
    if (next.omission > omission) omission = next.omission;
  }
  return (struct successor){join(b, TERM_ANY, base), omission};
}

/* The parts that always declare the item restrict it together. The others can only add names below it. */
static struct successor follow_all(struct type_builder *b, struct term all, struct item item) {
  const uint32_t base = b->stack.n;
  enum omission omission = OMITTED_FREE;
  for (uint32_t i = 0; i < all.n_parts; i++) {
    const struct successor next = follow(b, b->parts.at[all.first_part + i], item);
    add_part(b, TERM_ANY, next.omission == OMITTED_NEVER ? FREE : next.term);
    if (next.omission < omission) omission = next.omission;
  }
  add_part(b, TERM_ALL, join(b, TERM_ANY, base));
  for (uint32_t i = 0; i < all.n_parts; i++) {
    const struct successor next = follow(b, b->parts.at[all.first_part + i], item);
    if (next.omission == OMITTED_NEVER) add_part(b, TERM_ALL, next.term);
  }
  const uint32_t joined = join(b, TERM_ALL, base);
  return (struct successor){
      b->terms.at[joined].type == TERM_ALL ? without_repetitions(b, joined, joined) : joined, omission};
}

static struct successor follow(struct type_builder *b, uint32_t number, struct item item) {
  const struct term term = b->terms.at[number];
  struct successor next;
  b->work += TERM_UNITS;
  if ((term.kinds & item.container) == 0 || has_failed(b)) return (struct successor){NOTHING, OMITTED_NEVER};
  if (term.type == TERM_KINDS) return (struct successor){NOTHING, OMITTED_FREE};
  if (term.visit == b->visit) return term.successor;
  if (term.type == TERM_ALL)
    next = follow_all(b, term, item);
  else if (term.type == TERM_ANY)
    next = follow_any(b, term, item);
  else if (item.container == KIND_OBJECT)
    next = follow_field(b, b->parts.at[term.first_part], item.name);
  else
    next = follow_element(b, b->parts.at[term.first_part], item.index);
  b->terms.at[number].visit = b->visit;
  b->terms.at[number].successor = next;
  return next;
}

/* ---- Field types ---- */

static uint32_t add_field_type(struct type_builder *b, uint32_t term) {
  unsigned kinds = b->terms.at[term].kinds;
  if (__builtin_popcount(kinds & KIND_STRING) > 1) kinds = (kinds & ~(unsigned)KIND_STRING) | KIND_TEXT;
  *ARRAY_PUSH(b->schema->field_types) = (struct field_type){.kinds = kinds};
  *ARRAY_PUSH(b->type_terms) = term;
  return b->type_terms.n - 1;
}

/* Adds an edge for each name in the term's `properties` and `propertyNames`, and finds its longest tuple. */
static void collect_items(struct type_builder *b, uint32_t number, struct field_type *field_type) {
  struct schema *s = b->schema;
  struct term *term = &b->terms.at[number];
  b->work++;
  if (term->visit == b->visit) return;
  term->visit = b->visit;
  if (term->type != TERM_NODE) {
    for (uint32_t i = 0; i < term->n_parts; i++)
      collect_items(b, b->parts.at[term->first_part + i], field_type);
    return;
  }
  const uint32_t subschema = b->parts.at[term->first_part];
  const uint32_t map = rule_of(s, subschema, KEYWORD_PROPERTIES)->operand,
                 prefix = rule_of(s, subschema, KEYWORD_ITEMS)->prefix,
                 names = rule_of(s, subschema, KEYWORD_PROPERTY_NAMES)->operand;
  if (names != 0) collect_names(b, names);
  for (uint32_t name = map + 1; map != 0 && name < tape_next(&s->tape, map);
       name = tape_next(&s->tape, name + 1))
    *ARRAY_PUSH(s->edges) = (struct type_edge){.name = (uint16_t)name};
  if (prefix != 0 && tape_size(&s->tape, prefix) > field_type->n_leading)
    field_type->n_leading = tape_size(&s->tape, prefix);
}

static int compare_edges(const void *a, const void *b, void *tape) {
  return field_names_compare(tape_text(tape, ((const struct type_edge *)a)->name),
                             tape_text(tape, ((const struct type_edge *)b)->name));
}

static void add_edges(struct type_builder *b) {
  struct schema *s = b->schema;
  struct field_type *field_type = &s->field_types.at[b->field_type];
  field_type->first_edge = s->edges.n;
  collect_items(b, b->type_terms.at[b->field_type], field_type);
  const uint32_t n = s->edges.n - field_type->first_edge;
  if (n > 0) {
    struct type_edge *edges = &s->edges.at[field_type->first_edge];
    qsort_r(edges, n, sizeof *edges, compare_edges, &s->tape);
    for (uint32_t i = 0; i < n; i++)
      if (i == 0 || compare_edges(&edges[i - 1], &edges[i], &s->tape) != 0)
        edges[field_type->n_fields++] = edges[i];
  }
  s->edges.n = field_type->first_edge + field_type->n_fields;
  for (uint32_t i = 0; i < field_type->n_leading + LAST_EDGES; i++)
    *ARRAY_PUSH(s->edges) = (struct type_edge){0};
  b->work += NAME_UNITS * n + field_type->n_leading;
}

/* Returns the term that the current edge leads to. */
static uint32_t term_of_edge(struct type_builder *b) {
  const struct schema *s = b->schema;
  const struct field_type *field_type = &s->field_types.at[b->field_type];
  const uint32_t elements = field_type->first_edge + field_type->n_fields,
                 last = elements + field_type->n_leading;
  if (b->edge == last + EDGE_ANY_ELEMENT) {
    for (uint32_t edge = elements; edge < b->edge; edge++)
      add_part(b, TERM_ANY, b->type_terms.at[s->edges.at[edge].field_type]);
    return join(b, TERM_ANY, 0);
  }
  struct item item = {.container = KIND_OBJECT, .name = s->edges.at[b->edge].name};
  if (b->edge >= elements && b->edge <= last + EDGE_LATER_ELEMENTS)
    item = (struct item){.container = KIND_ARRAY, .index = b->edge - elements};
  const struct successor next = follow(b, b->type_terms.at[b->field_type], item);
  return next.omission == OMITTED_FREE ? FREE : next.term;
}

struct type_builder *type_builder_new(struct schema *s) {
  struct type_builder *b = memory_zalloc(sizeof *b);
  b->schema = s;
  b->buckets = memory_zalloc((s->slot_mask + 1) * sizeof *b->buckets);
  b->of_nodes = memory_zalloc(s->nodes.n * sizeof *b->of_nodes);
  b->nodes_left = s->nodes.n;
  ARRAY_RESERVE(b->stack, 1);
  add_field_type(b, term_of_kinds(b, 0));
  add_field_type(b, term_of_kinds(b, KIND_ANY));
  add_field_type(b, term_of_kinds(b, KIND_NUMBER | KIND_STRING));
  b->terms.at[FREE].field_type = FIELD_TYPE_FREE;
  return b;
}

enum schema_result type_builder_step(struct type_builder *b, uint64_t *work) {
  struct schema *s = b->schema;
  b->work = NAME_UNITS;
  b->visit++;
  if (b->nodes_left > 0) {
    /* Inner nodes come last, so from the end most steps make one term. */
    term_of(b, s->nodes.at[--b->nodes_left].token);
  } else if (s->field_types.n == FIELD_TYPE_DOCUMENT) {
    add_part(b, TERM_ALL, term_of(b, 0));
    add_part(b, TERM_ALL, term_of_kinds(b, KIND_OBJECT));
    add_field_type(b, join(b, TERM_ALL, 0));
  } else if (b->edge == s->edges.n) {
    add_edges(b);
  } else {
    const uint32_t term = term_of_edge(b);
    if (term != NOTHING && b->terms.at[term].field_type == 0)
      b->terms.at[term].field_type = add_field_type(b, term);
    s->edges.at[b->edge].field_type = (uint16_t)b->terms.at[term].field_type;
    b->edge++;
    if (b->edge == s->edges.n) b->field_type++;
  }
  *work += b->work;
  b->total_work += b->work;
  if (has_failed(b) || s->edges.n > EDGES_MAX || b->total_work > UNITS_MAX) return SCHEMA_INVALID;
  return b->field_type < s->field_types.n ? SCHEMA_MORE : SCHEMA_VALID;
}

size_t type_builder_memory(const struct type_builder *b) {
  if (b == NULL) return 0;
  return sizeof *b + ARRAY_BYTES(b->terms) + ARRAY_BYTES(b->parts) + ARRAY_BYTES(b->stack) +
         ARRAY_BYTES(b->type_terms) + (b->schema->slot_mask + 1 + b->schema->nodes.n) * sizeof(uint32_t);
}

void type_builder_free(struct type_builder *b) {
  if (b == NULL) return;
  free(b->terms.at);
  free(b->parts.at);
  free(b->stack.at);
  free(b->type_terms.at);
  free(b->buckets);
  free(b->of_nodes);
  free(b);
}

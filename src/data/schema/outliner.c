/* Builds the outline of a strict schema, as a deterministic automaton is built from a regular expression.
 *
 * A *term* says which subschemas apply to a value: one node's own keywords, all of several terms, or any of
 * them. Following a field or an element turns a term into another term. Equal terms are stored once, so a
 * recursive schema comes back to a known term. Each term that a path leads to gets an outline. */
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

/* The first terms have the numbers of their outlines. */
enum { NOTHING = OUTLINE_NOTHING, FREE = OUTLINE_FREE };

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
  uint32_t outline;             /* 0 if it has none yet */
  uint32_t visit;               /* the last step that has reached the term */
  struct successor successor;   /* the result of that visit */
};

/* A field or an element. Without a name, a field is one that no subschema names. */
struct item {
  unsigned container; /* KIND_OBJECT or KIND_ARRAY */
  uint32_t name, index;
};

struct outliner {
  struct schema *schema;
  ARRAY_OF(struct term) terms;
  ARRAY_OF(uint32_t) parts;
  ARRAY_OF(uint32_t) stack;    /* the parts of the terms that are being made */
  ARRAY_OF(uint32_t) outlined; /* the term of each outline */
  uint32_t *buckets;           /* as many as the schema has slots */
  uint32_t *of_nodes;          /* 1 + the term of each node, or 0 */
  uint32_t nodes_left;
  uint32_t outline, edge; /* the next edge to follow; it is edges.n before its outline has any */
  uint32_t visit;
  uint64_t work, total_work;
  bool is_too_large;
};

/* ---- Terms ---- */

static bool has_failed(struct outliner *o) {
  return o->is_too_large |= o->work > STEP_UNITS_MAX || o->parts.n > PARTS_MAX || o->terms.n > TERMS_MAX;
}

static void push(struct outliner *o, uint32_t part) {
  *ARRAY_PUSH(o->stack) = part;
  o->work++;
}

/* Returns the term whose parts are on the stack from `base` on, and takes them off. */
static uint32_t intern(struct outliner *o, struct term term, uint32_t base) {
  const uint32_t *parts = o->stack.at + base, n = o->stack.n - base;
  uint64_t hash = hash_word(o->schema->hash_key, (uint64_t)term.type << 32 | term.kinds);
  o->stack.n = base;
  for (uint32_t i = 0; i < n; i++) hash = hash_word(hash, parts[i]);
  uint32_t *bucket = &o->buckets[hash & o->schema->slot_mask];
  for (uint32_t found = *bucket; found != 0; found = o->terms.at[found - 1].next, o->work++) {
    const struct term *known = &o->terms.at[found - 1];
    if (known->type == term.type && known->kinds == term.kinds && known->n_parts == n &&
        (n == 0 || memcmp(o->parts.at + known->first_part, parts, n * sizeof *parts) == 0))
      return found - 1;
  }
  term.first_part = o->parts.n;
  term.n_parts = n;
  term.next = *bucket;
  for (uint32_t i = 0; i < n; i++) *ARRAY_PUSH(o->parts) = parts[i];
  *ARRAY_PUSH(o->terms) = term;
  *bucket = o->terms.n;
  o->is_too_large |= term.depth > TERM_DEPTH_MAX;
  return o->terms.n - 1;
}

static uint32_t term_of_kinds(struct outliner *o, unsigned kinds) {
  return intern(o, (struct term){.type = TERM_KINDS, .kinds = kinds}, o->stack.n);
}

/* Pushes a part for join(). FREE stays in a choice: the other parts may name fields for a subschema beside.
 */
static void add_part(struct outliner *o, enum term_type type, uint32_t part) {
  const struct term *term = &o->terms.at[part];
  if (part == (type == TERM_ALL ? FREE : NOTHING) || has_failed(o)) return;
  if (term->type != type) push(o, part);
  for (uint32_t i = 0; term->type == type && i < term->n_parts; i++)
    push(o, o->parts.at[term->first_part + i]);
}

static int compare_terms(const void *a, const void *b) {
  return (int)*(const uint32_t *)a - (int)*(const uint32_t *)b;
}

/* Takes the parts from `base` on off the stack, and returns the term of all or any of them. */
static uint32_t join(struct outliner *o, enum term_type type, uint32_t base) {
  struct term term = {.type = type, .kinds = type == TERM_ALL ? KIND_ANY : 0};
  uint32_t *parts = o->stack.at + base, n = 0;
  o->work += (uint64_t)TERM_UNITS * (o->stack.n - base);
  if (has_failed(o)) o->stack.n = base;
  qsort(parts, o->stack.n - base, sizeof *parts, compare_terms);
  for (uint32_t i = 0; i < o->stack.n - base; i++) {
    const struct term *part = &o->terms.at[parts[i]];
    if (n == 0 || parts[n - 1] != parts[i]) parts[n++] = parts[i];
    term.kinds = type == TERM_ALL ? term.kinds & part->kinds : term.kinds | part->kinds;
    if (part->type != TERM_KINDS && part->depth >= term.depth) term.depth = part->depth + 1;
  }
  o->stack.n = base;
  if (n == 1) return parts[0];
  if (term.depth == 0 || (term.kinds & (KIND_ARRAY | KIND_OBJECT)) == 0) return term_of_kinds(o, term.kinds);
  o->stack.n += n;
  return intern(o, term, base);
}

/* Returns a term within `whole`, which is a TERM_ALL, without the inner parts that `whole` has anyway: a and
 * (b or a and c) is a and (b or c). Otherwise a recursive `then` would make a deeper term at every level. */
static uint32_t without_repetitions(struct outliner *o, uint32_t number, uint32_t whole) {
  const struct term term = o->terms.at[number], outer = o->terms.at[whole];
  const uint32_t base = o->stack.n;
  if (term.type < TERM_ALL || has_failed(o)) return number;
  for (uint32_t i = 0; i < term.n_parts; i++) {
    const uint32_t part = o->parts.at[term.first_part + i];
    const bool is_repeated = number != whole && bsearch(&part, o->parts.at + outer.first_part, outer.n_parts,
                                                        sizeof part, compare_terms) != NULL;
    add_part(o, term.type, is_repeated ? FREE : without_repetitions(o, part, whole));
    o->work += TERM_UNITS;
  }
  return join(o, term.type, base);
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

static unsigned own_kinds(struct outliner *o, uint32_t subschema) {
  const struct schema *s = o->schema;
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
  o->work += tape_size(&s->tape, values);
  return kinds & kinds_of_types(listed);
}

static uint32_t term_of(struct outliner *, uint32_t subschema);

/* Pushes the subschemas of an array or object. */
static void add_subschemas(struct outliner *o, enum term_type type, uint32_t container) {
  const struct tape *tape = &o->schema->tape;
  const bool is_map = tape_type(tape, container) == JSON_OBJECT;
  for (uint32_t item = container + 1; item < tape_next(tape, container);
       item = tape_next(tape, item + is_map))
    add_part(o, type, term_of(o, item + is_map));
  o->work += tape_size(tape, container);
}

/* Returns the term of the subschemas that a rule applies to the same value. */
static uint32_t term_of_rule(struct outliner *o, const struct rule *rule) {
  const uint32_t base = o->stack.n;
  switch (rule->keyword) {
  case KEYWORD_REF:
    return term_of(o, rule->target);
  case KEYWORD_ALL_OF:
    add_subschemas(o, TERM_ALL, rule->operand);
    return join(o, TERM_ALL, base);
  case KEYWORD_ANY_OF:
  case KEYWORD_ONE_OF:
  case KEYWORD_DEPENDENT_SCHEMAS:
    add_subschemas(o, TERM_ANY, rule->operand);
    if (rule->keyword == KEYWORD_DEPENDENT_SCHEMAS) push(o, FREE);
    return join(o, TERM_ANY, base);
  case KEYWORD_IF:
    add_part(o, TERM_ANY, rule->condition.then != 0 ? term_of(o, rule->condition.then) : FREE);
    add_part(o, TERM_ANY, rule->condition.otherwise != 0 ? term_of(o, rule->condition.otherwise) : FREE);
    return join(o, TERM_ANY, base);
  default:
    return FREE;
  }
}

/* The recursion ends, since a valid schema has no chain of more than SCHEMA_CHAIN_MAX subschemas. */
static uint32_t term_of(struct outliner *o, uint32_t subschema) {
  const struct schema *s = o->schema;
  const struct node *node = schema_node(s, subschema);
  uint32_t *known = &o->of_nodes[node - s->nodes.at];
  if (*known != 0) return *known - 1;
  const uint32_t base = o->stack.n;
  struct term own = {.type = TERM_KINDS, .kinds = own_kinds(o, subschema)};
  for (uint32_t i = node->first_rule; i < node->first_rule + node->n_rules; i++) {
    const enum keyword keyword = s->rules.at[i].keyword;
    if (keyword == KEYWORD_PROPERTIES || keyword == KEYWORD_ITEMS || keyword == KEYWORD_PROPERTY_NAMES ||
        keyword == KEYWORD_UNEVALUATED_PROPERTIES)
      own.type = TERM_NODE;
    add_part(o, TERM_ALL, term_of_rule(o, &s->rules.at[i]));
  }
  const uint32_t own_base = o->stack.n;
  if (own.type == TERM_NODE) push(o, subschema);
  add_part(o, TERM_ALL, intern(o, own, own_base));
  o->work += 2 * TERM_UNITS;
  *known = 1 + join(o, TERM_ALL, base);
  return *known - 1;
}

/* ---- The names that `propertyNames` lists ---- */

static bool is_combination(enum keyword keyword) {
  return keyword == KEYWORD_ALL_OF || keyword == KEYWORD_ANY_OF || keyword == KEYWORD_ONE_OF;
}

/* Returns false if `const` or `enum` rule the name out. Name 0 is one that no subschema lists. */
static bool allows_name(struct outliner *o, uint32_t subschema, uint32_t name) {
  const struct schema *s = o->schema;
  const struct tape *tape = &s->tape;
  const struct node *node = schema_node(s, subschema);
  bool allows = true;
  o->work += TERM_UNITS + (name != 0 ? tape_size(tape, name) / 8 : 0);
  for (uint32_t i = 0; i < node->n_rules && allows && !has_failed(o); i++) {
    const struct rule *rule = &s->rules.at[node->first_rule + i];
    const uint32_t value = rule->operand;
    if (rule->keyword == KEYWORD_REF) {
      allows = allows_name(o, rule->target, name);
    } else if (rule->keyword == KEYWORD_ENUM) {
      allows = name != 0 && schema_find(s, value, tape_text(tape, name)) != 0;
    } else if (rule->keyword == KEYWORD_CONST) {
      allows = name != 0 && tape_type(tape, value) == JSON_STRING &&
               slice_equal(tape_text(tape, value), tape_text(tape, name));
    } else if (is_combination(rule->keyword)) {
      const bool needs_all = allows = rule->keyword == KEYWORD_ALL_OF;
      for (uint32_t item = value + 1; item < tape_next(tape, value) && allows == needs_all;
           item = tape_next(tape, item))
        allows = allows_name(o, item, name);
    }
  }
  return allows;
}

/* Adds an edge for each name that allows_name() compares with. */
static void collect_names(struct outliner *o, uint32_t subschema) {
  struct schema *s = o->schema;
  const struct node *node = schema_node(s, subschema);
  o->work += TERM_UNITS;
  for (uint32_t i = 0; i < node->n_rules && !has_failed(o); i++) {
    const struct rule *rule = &s->rules.at[node->first_rule + i];
    if (rule->keyword == KEYWORD_REF) collect_names(o, rule->target);
    if (rule->keyword != KEYWORD_CONST && rule->keyword != KEYWORD_ENUM && !is_combination(rule->keyword))
      continue;
    for (uint32_t item = rule->operand + (rule->keyword != KEYWORD_CONST);
         item < tape_next(&s->tape, rule->operand); item = tape_next(&s->tape, item)) {
      o->work += TERM_UNITS;
      if (is_combination(rule->keyword))
        collect_names(o, item);
      else if (tape_type(&s->tape, item) == JSON_STRING)
        *ARRAY_PUSH(s->edges) = (struct outline_edge){.name = (uint16_t)item};
    }
  }
}

/* ---- Following a field or an element ---- */

static struct successor follow_field(struct outliner *o, uint32_t subschema, uint32_t name) {
  const struct schema *s = o->schema;
  const struct rule *rule = rule_of(s, subschema, KEYWORD_PROPERTIES);
  const uint32_t names = rule_of(s, subschema, KEYWORD_PROPERTY_NAMES)->operand;
  if (names != 0 && !allows_name(o, names, name)) return (struct successor){NOTHING, OMITTED_NEVER};
  if (name != 0 && rule->operand != 0) {
    const uint32_t property = schema_find(s, rule->operand, tape_text(&s->tape, name));
    o->work += TERM_UNITS + tape_size(&s->tape, name) / 8;
    if (property != 0) return (struct successor){term_of(o, property + 1), OMITTED_NEVER};
  }
  /* Any other name may match any pattern. */
  const uint32_t base = o->stack.n, additional = rule->properties.additional;
  const uint32_t rest =
      additional != 0 ? additional : rule_of(s, subschema, KEYWORD_UNEVALUATED_PROPERTIES)->operand;
  if (rule->properties.patterns != 0) add_subschemas(o, TERM_ANY, rule->properties.patterns);
  if (rest != 0) add_part(o, TERM_ANY, term_of(o, rest));
  const enum omission omission =
      rule->operand != 0 || rest != 0 || o->stack.n > base ? OMITTED_UNKNOWN : OMITTED_FREE;
  return (struct successor){join(o, TERM_ANY, base), additional != 0 ? OMITTED_NEVER : omission};
}

static struct successor follow_element(struct outliner *o, uint32_t subschema, uint32_t index) {
  const struct tape *tape = &o->schema->tape;
  const struct rule *rule = rule_of(o->schema, subschema, KEYWORD_ITEMS),
                    *max = rule_of(o->schema, subschema, KEYWORD_MAX_ITEMS);
  uint32_t item = rule->operand;
  if (rule->prefix != 0 && index < tape_size(tape, rule->prefix)) {
    o->work += index;
    for (item = rule->prefix + 1; index > 0; index--) item = tape_next(tape, item);
  } else if (rule->prefix != 0 && max->operand != 0 && max->count <= index) {
    return (struct successor){NOTHING, OMITTED_NEVER};
  }
  return (struct successor){item != 0 ? term_of(o, item) : FREE, OMITTED_NEVER};
}

static struct successor follow(struct outliner *, uint32_t term, struct item);

static struct successor follow_any(struct outliner *o, struct term any, struct item item) {
  const uint32_t base = o->stack.n;
  enum omission omission = OMITTED_NEVER;
  for (uint32_t i = 0; i < any.n_parts; i++) {
    const struct successor next = follow(o, o->parts.at[any.first_part + i], item);
    add_part(o, TERM_ANY, next.term);
    if (next.omission > omission) omission = next.omission;
  }
  return (struct successor){join(o, TERM_ANY, base), omission};
}

/* The parts that always declare the item restrict it together. The others can only add names below it. */
static struct successor follow_all(struct outliner *o, struct term all, struct item item) {
  const uint32_t base = o->stack.n;
  enum omission omission = OMITTED_FREE;
  for (uint32_t i = 0; i < all.n_parts; i++) {
    const struct successor next = follow(o, o->parts.at[all.first_part + i], item);
    add_part(o, TERM_ANY, next.omission == OMITTED_NEVER ? FREE : next.term);
    if (next.omission < omission) omission = next.omission;
  }
  add_part(o, TERM_ALL, join(o, TERM_ANY, base));
  for (uint32_t i = 0; i < all.n_parts; i++) {
    const struct successor next = follow(o, o->parts.at[all.first_part + i], item);
    if (next.omission == OMITTED_NEVER) add_part(o, TERM_ALL, next.term);
  }
  const uint32_t joined = join(o, TERM_ALL, base);
  return (struct successor){
      o->terms.at[joined].type == TERM_ALL ? without_repetitions(o, joined, joined) : joined, omission};
}

static struct successor follow(struct outliner *o, uint32_t number, struct item item) {
  const struct term term = o->terms.at[number];
  struct successor next;
  o->work += TERM_UNITS;
  if ((term.kinds & item.container) == 0 || has_failed(o)) return (struct successor){NOTHING, OMITTED_NEVER};
  if (term.type == TERM_KINDS) return (struct successor){NOTHING, OMITTED_FREE};
  if (term.visit == o->visit) return term.successor;
  if (term.type != TERM_NODE)
    next = (term.type == TERM_ALL ? follow_all : follow_any)(o, term, item);
  else if (item.container == KIND_OBJECT)
    next = follow_field(o, o->parts.at[term.first_part], item.name);
  else
    next = follow_element(o, o->parts.at[term.first_part], item.index);
  o->terms.at[number].visit = o->visit;
  return o->terms.at[number].successor = next;
}

/* ---- Outlines ---- */

static uint32_t add_outline(struct outliner *o, uint32_t term) {
  unsigned kinds = o->terms.at[term].kinds;
  if (__builtin_popcount(kinds & KIND_STRING) > 1) kinds = (kinds & ~(unsigned)KIND_STRING) | KIND_TEXT;
  *ARRAY_PUSH(o->schema->outlines) = (struct outline){.kinds = kinds};
  *ARRAY_PUSH(o->outlined) = term;
  return o->outlined.n - 1;
}

/* Adds an edge for each name in the term's `properties` and `propertyNames`, and finds its longest tuple. */
static void collect_items(struct outliner *o, uint32_t number, struct outline *outline) {
  struct schema *s = o->schema;
  struct term *term = &o->terms.at[number];
  o->work++;
  if (term->visit == o->visit) return;
  term->visit = o->visit;
  if (term->type != TERM_NODE) {
    for (uint32_t i = 0; i < term->n_parts; i++) collect_items(o, o->parts.at[term->first_part + i], outline);
    return;
  }
  const uint32_t subschema = o->parts.at[term->first_part];
  const uint32_t map = rule_of(s, subschema, KEYWORD_PROPERTIES)->operand,
                 prefix = rule_of(s, subschema, KEYWORD_ITEMS)->prefix,
                 names = rule_of(s, subschema, KEYWORD_PROPERTY_NAMES)->operand;
  if (names != 0) collect_names(o, names);
  for (uint32_t name = map + 1; map != 0 && name < tape_next(&s->tape, map);
       name = tape_next(&s->tape, name + 1))
    *ARRAY_PUSH(s->edges) = (struct outline_edge){.name = (uint16_t)name};
  if (prefix != 0 && tape_size(&s->tape, prefix) > outline->n_leading)
    outline->n_leading = tape_size(&s->tape, prefix);
}

static int compare_edges(const void *a, const void *b, void *tape) {
  return outline_compare_names(tape_text(tape, ((const struct outline_edge *)a)->name),
                               tape_text(tape, ((const struct outline_edge *)b)->name));
}

static void add_edges(struct outliner *o) {
  struct schema *s = o->schema;
  struct outline *outline = &s->outlines.at[o->outline];
  outline->first_edge = s->edges.n;
  collect_items(o, o->outlined.at[o->outline], outline);
  const uint32_t n = s->edges.n - outline->first_edge;
  if (n > 0) {
    struct outline_edge *edges = &s->edges.at[outline->first_edge];
    qsort_r(edges, n, sizeof *edges, compare_edges, &s->tape);
    for (uint32_t i = 0; i < n; i++)
      if (i == 0 || compare_edges(&edges[i - 1], &edges[i], &s->tape) != 0)
        edges[outline->n_fields++] = edges[i];
  }
  s->edges.n = outline->first_edge + outline->n_fields;
  for (uint32_t i = 0; i < outline->n_leading + LAST_EDGES; i++)
    *ARRAY_PUSH(s->edges) = (struct outline_edge){0};
  o->work += NAME_UNITS * n + outline->n_leading;
}

/* Returns the term that the current edge leads to. */
static uint32_t term_of_edge(struct outliner *o) {
  const struct schema *s = o->schema;
  const struct outline *outline = &s->outlines.at[o->outline];
  const uint32_t elements = outline->first_edge + outline->n_fields, last = elements + outline->n_leading;
  if (o->edge == last + EDGE_ANY_ELEMENT) {
    for (uint32_t edge = elements; edge < o->edge; edge++)
      add_part(o, TERM_ANY, o->outlined.at[s->edges.at[edge].outline]);
    return join(o, TERM_ANY, 0);
  }
  struct item item = {.container = KIND_OBJECT, .name = s->edges.at[o->edge].name};
  if (o->edge >= elements && o->edge <= last + EDGE_LATER_ELEMENTS)
    item = (struct item){.container = KIND_ARRAY, .index = o->edge - elements};
  const struct successor next = follow(o, o->outlined.at[o->outline], item);
  return next.omission == OMITTED_FREE ? FREE : next.term;
}

struct outliner *outliner_new(struct schema *s) {
  struct outliner *o = memory_zalloc(sizeof *o);
  o->schema = s;
  o->buckets = memory_zalloc((s->slot_mask + 1) * sizeof *o->buckets);
  o->of_nodes = memory_zalloc(s->nodes.n * sizeof *o->of_nodes);
  o->nodes_left = s->nodes.n;
  ARRAY_RESERVE(o->stack, 1);
  add_outline(o, term_of_kinds(o, 0));
  add_outline(o, term_of_kinds(o, KIND_ANY));
  add_outline(o, term_of_kinds(o, KIND_NUMBER | KIND_STRING));
  o->terms.at[FREE].outline = OUTLINE_FREE;
  return o;
}

enum schema_result outliner_step(struct outliner *o, uint64_t *work) {
  struct schema *s = o->schema;
  o->work = NAME_UNITS;
  o->visit++;
  if (o->nodes_left > 0) {
    /* Inner nodes come last, so from the end most steps make one term. */
    term_of(o, s->nodes.at[--o->nodes_left].token);
  } else if (s->outlines.n == OUTLINE_DOCUMENT) {
    add_part(o, TERM_ALL, term_of(o, 0));
    add_part(o, TERM_ALL, term_of_kinds(o, KIND_OBJECT));
    add_outline(o, join(o, TERM_ALL, 0));
  } else if (o->edge == s->edges.n) {
    add_edges(o);
  } else {
    const uint32_t term = term_of_edge(o);
    if (term != NOTHING && o->terms.at[term].outline == 0) o->terms.at[term].outline = add_outline(o, term);
    s->edges.at[o->edge].outline = (uint16_t)o->terms.at[term].outline;
    if (++o->edge == s->edges.n) o->outline++;
  }
  *work += o->work;
  o->total_work += o->work;
  if (has_failed(o) || s->edges.n > EDGES_MAX || o->total_work > UNITS_MAX) return SCHEMA_INVALID;
  return o->outline < s->outlines.n ? SCHEMA_MORE : SCHEMA_VALID;
}

size_t outliner_memory(const struct outliner *o) {
  if (o == NULL) return 0;
  return sizeof *o + ARRAY_BYTES(o->terms) + ARRAY_BYTES(o->parts) + ARRAY_BYTES(o->stack) +
         ARRAY_BYTES(o->outlined) + (o->schema->slot_mask + 1 + o->schema->nodes.n) * sizeof(uint32_t);
}

void outliner_free(struct outliner *o) {
  if (o == NULL) return;
  free(o->terms.at);
  free(o->parts.at);
  free(o->stack.at);
  free(o->outlined.at);
  free(o->buckets);
  free(o->of_nodes);
  free(o);
}

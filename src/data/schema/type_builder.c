/* Builds the field types of a strict schema, as a deterministic automaton is built from a regular expression.
 *
 * A *term* says which subschemas apply to a value: one node's own keywords, all of several terms, or any of
 * them. Following a field or an element turns a term into another term. Equal terms are stored once, so a
 * recursive schema comes back to a known term. Each term that a path leads to gets a field type.
 *
 * `allOf`, `$ref` and sibling keywords count as "all", and `anyOf`, `oneOf`, `then` and `else` as "any". If a
 * subschema does not mention a field, only the others decide what it may hold. So `"then":{"required":["a"]}`
 * neither allows further fields nor turns a time field into a plain string.
 *
 * A table tells more values apart: its terms keep `enum` and `const`, and one term gets a field type for each
 * list of certain subschemas (placement.h) that it comes with. The result of schema_for_filters() also keeps
 * `enum` and `const`. */
#include "schema/placement.h"

#include <assert.h>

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

/* These flags tell which formats a term's strings have (formats.h). Alternatives without strings do not
 * count. */
enum {
  SOME_MICROSECONDS = 1 << 0, /* An alternative has "x-digits": 6. */
  ALL_MICROSECONDS = 1 << 1,  /* Every one has. */
  ALL_UUIDS = 1 << 2,
  ALL_MILLISECONDS = 1 << 3, /* Every one has "x-digits": 3. */
};

struct term {
  enum term_type {
    TERM_KINDS,
    TERM_CONSTANTS, /* Its parts are the tokens of an `enum` or a `const`. */
    TERM_PLACED, /* This only identifies a field type. Its parts are a term, and then certain subschemas. */
    TERM_NODE,
    TERM_ALL,
    TERM_ANY
  } type;
  unsigned kinds, formats, depth;
  unsigned listed_types;        /* as in struct field_type */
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
  ARRAY_OF(uint32_t) type_keys;  /* the same, or else its TERM_PLACED */
  struct placement placement;
  uint32_t *buckets;  /* as many as the schema has slots */
  uint32_t *of_nodes; /* 1 + the term of each node, or 0 */
  uint32_t nodes_left;
  uint32_t field_type, edge; /* the next edge to follow; it is edges.n before its field type has any */
  uint32_t visit;
  uint64_t work, total_work;
  bool is_too_large;
  bool has_mixed_digits; /* "x-digits": 6 applies to only some of a field type's strings. */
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
    if (known->type == term.type && known->kinds == term.kinds && known->formats == term.formats &&
        known->n_parts == n &&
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

/* Returns the types of which the term allows more values than it lists. */
static unsigned open_types(const struct term *term) {
  return types_of_kinds(term->kinds) & ~term->listed_types;
}

static unsigned joined_formats(const struct type_builder *b, enum term_type type, const uint32_t *parts,
                               uint32_t n) {
  unsigned of_some = 0, of_all = ALL_MICROSECONDS | ALL_UUIDS | ALL_MILLISECONDS;
  for (uint32_t i = 0; i < n; i++) {
    const struct term *part = &b->terms.at[parts[i]];
    if ((part->kinds & KIND_STRING) == 0) continue;
    of_some |= part->formats;
    of_all &= part->formats;
  }
  return type == TERM_ALL ? of_some : of_some & (of_all | SOME_MICROSECONDS);
}

/* Takes the parts from `base` on off the stack, and returns the term of all or any of them. */
static uint32_t join(struct type_builder *b, enum term_type type, uint32_t base) {
  struct term term = {.type = type, .kinds = type == TERM_ALL ? KIND_ANY : 0};
  uint32_t *parts = b->stack.at + base, n = 0;
  unsigned open = types_of_kinds(term.kinds);
  b->work += (uint64_t)TERM_UNITS * (b->stack.n - base);
  if (has_failed(b)) b->stack.n = base;
  qsort(parts, b->stack.n - base, sizeof *parts, compare_terms);
  for (uint32_t i = 0; i < b->stack.n - base; i++) {
    const struct term *part = &b->terms.at[parts[i]];
    if (n == 0 || parts[n - 1] != parts[i]) parts[n++] = parts[i];
    term.kinds = type == TERM_ALL ? term.kinds & part->kinds : term.kinds | part->kinds;
    open = type == TERM_ALL ? open & open_types(part) : open | open_types(part);
    if (part->type != TERM_KINDS && part->depth >= term.depth) term.depth = part->depth + 1;
  }
  b->stack.n = base;
  if (n == 1) return parts[0];
  if ((term.kinds & KIND_STRING) != 0) term.formats = joined_formats(b, type, parts, n);
  /* The parts matter only if they describe fields or elements, or list values. */
  term.listed_types = types_of_kinds(term.kinds) & ~open;
  const bool describes_items = term.depth > 0 && (term.kinds & (KIND_ARRAY | KIND_OBJECT)) != 0;
  if (!describes_items && term.listed_types == 0)
    return intern(b, (struct term){.type = TERM_KINDS, .kinds = term.kinds, .formats = term.formats}, base);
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

static unsigned kinds_of_types(unsigned types) {
  return (types & TYPE_ANY) | (types & TYPE_INTEGER ? KIND_NUMBER : 0) |
         (types & TYPE_STRING ? KIND_STRING : 0) | (types & TYPE_BOOLEAN ? KIND_BOOLEAN : 0);
}

static unsigned own_kinds(struct type_builder *b, uint32_t subschema) {
  const struct schema *s = b->schema;
  const uint32_t format = schema_keyword(s, subschema, "format"),
                 constant = schema_keyword(s, subschema, "const"),
                 values = schema_keyword(s, subschema, "enum"), negated = schema_keyword(s, subschema, "not");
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

/* Only booleans, numbers and strings are listed. The kinds say all about null. */
static uint32_t term_of_constants(struct type_builder *b, const struct rule *rule) {
  const struct tape *tape = &b->schema->tape;
  const struct term term = {
      .type = TERM_CONSTANTS, .kinds = KIND_ANY, .listed_types = TYPE_BOOLEAN | TYPE_NUMBER | TYPE_STRING};
  const uint32_t base = b->stack.n,
                 first = rule->keyword == KEYWORD_CONST ? rule->operand : rule->operand + 1;
  for (uint32_t item = first; item < tape_next(tape, rule->operand); item = tape_next(tape, item))
    if ((term.listed_types >> tape_type(tape, item) & 1) != 0) push(b, item);
  return intern(b, term, base);
}

/* Returns the term of the subschemas that a rule applies to the same value. */
static uint32_t term_of_rule(struct type_builder *b, const struct rule *rule) {
  const uint32_t base = b->stack.n;
  switch (rule->keyword) {
  case KEYWORD_CONST:
  case KEYWORD_ENUM:
    return b->schema->is_table || b->schema->is_for_filters ? term_of_constants(b, rule) : FREE;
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
  const uint32_t digits = subschema_microseconds(s, subschema);
  if (digits != 0) own.formats |= SOME_MICROSECONDS | ALL_MICROSECONDS;
  if (subschema_names_milliseconds(s, subschema)) own.formats |= ALL_MILLISECONDS;
  if (subschema_uuid_format(s, subschema) != 0) own.formats |= ALL_UUIDS;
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
  if (digits != 0 && s->result == SCHEMA_MORE && !has_failed(b) &&
      (b->terms.at[*known - 1].kinds & KIND_TIME) == 0)
    refuse_misplaced_digits(b->schema, digits);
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
  const struct rule *rule = schema_rule(s, subschema, KEYWORD_PROPERTIES);
  const uint32_t names = schema_rule(s, subschema, KEYWORD_PROPERTY_NAMES)->operand;
  if (names != 0 && !allows_name(b, names, name)) return (struct successor){NOTHING, OMITTED_NEVER};
  if (name != 0 && rule->operand != 0) {
    const uint32_t property = schema_find(s, rule->operand, tape_text(&s->tape, name));
    b->work += TERM_UNITS + tape_size(&s->tape, name) / 8;
    if (property != 0) return (struct successor){term_of(b, property + 1), OMITTED_NEVER};
  }
  /* Any other name may match any pattern. */
  const uint32_t base = b->stack.n, additional = rule->properties.additional;
  const uint32_t rest =
      additional != 0 ? additional : schema_rule(s, subschema, KEYWORD_UNEVALUATED_PROPERTIES)->operand;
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
  const struct rule *rule = schema_rule(b->schema, subschema, KEYWORD_ITEMS),
                    *max = schema_rule(b->schema, subschema, KEYWORD_MAX_ITEMS);
  uint32_t item = rule->operand;
  if (rule->prefix != 0 && index < tape_size(tape, rule->prefix)) {
    b->work += index;
    item = tape_element(tape, rule->prefix, index);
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
  if (term.type == TERM_KINDS || term.type == TERM_CONSTANTS)
    return (struct successor){NOTHING, OMITTED_FREE};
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

/* ---- The values that `enum` and `const` list ---- */

static int compare_values(const struct tape *tape, uint32_t a, uint32_t b) {
  return constant_compare(tape, a, tape_type(tape, b), tape_text(tape, b), false);
}

static int compare_constants(const void *a, const void *b, void *tape) {
  const int order = compare_values(tape, *(const uint32_t *)a, *(const uint32_t *)b);
  return order != 0 ? order : compare_terms(a, b);
}

/* Pushes the term's values of one of its listed types, in order and each once. */
static void push_constants(struct type_builder *b, uint32_t number, enum json_type type) {
  struct tape *tape = &b->schema->tape;
  const struct term term = b->terms.at[number];
  const uint32_t base = b->stack.n;
  uint32_t lists = 0;
  b->work += term.n_parts;
  for (uint32_t i = 0; i < term.n_parts && !has_failed(b); i++) {
    const uint32_t part = b->parts.at[term.first_part + i];
    if (term.type == TERM_CONSTANTS) {
      if (tape_type(tape, part) == type) push(b, part);
    } else if ((b->terms.at[part].listed_types >> type & 1) != 0) {
      push_constants(b, part, type);
      lists++;
    }
  }
  if (lists == 1) return;

  /* Sorting brings equal values together. TERM_ALL keeps those that each of its lists has. */
  uint32_t *values = b->stack.at + base, kept = 0, repeats = 0;
  const uint32_t n = b->stack.n - base, needed = term.type == TERM_ALL ? lists : 1;
  b->work += (uint64_t)TERM_UNITS * n;
  qsort_r(values, n, sizeof *values, compare_constants, tape);
  for (uint32_t i = 0; i < n; i++) {
    if (i > 0 && compare_values(tape, values[i - 1], values[i]) != 0) repeats = 0;
    repeats++;
    if (repeats == needed) values[kept++] = values[i];
  }
  b->stack.n = base + kept;
}

static void add_constants(struct type_builder *b, uint32_t term, struct field_type *field_type) {
  struct schema *s = b->schema;
  field_type->listed_types = b->terms.at[term].listed_types;
  for (enum json_type type = JSON_FALSE; type <= JSON_STRING; type++)
    if ((field_type->listed_types >> type & 1) != 0) push_constants(b, term, type);
  field_type->first_constant = s->constants.n;
  field_type->n_constants = b->stack.n;
  for (uint32_t i = 0; i < b->stack.n; i++) *ARRAY_PUSH(s->constants) = (uint16_t)b->stack.at[i];
  b->stack.n = 0;
}

/* ---- Field types ---- */

/* Returns what identifies the field type of a term, given the placement's certain subschemas. */
static uint32_t key_of(struct type_builder *b, uint32_t term) {
  const struct schema *s = b->schema;
  if (!s->is_table || b->terms.at[term].type == TERM_KINDS) return term;
  push(b, term);
  for (uint32_t i = 0; i < b->placement.certain.n; i++) {
    const uint32_t subschema = b->placement.certain.at[i];
    if (schema_rule(s, subschema, KEYWORD_PROPERTIES)->types != 0 ||
        schema_rule(s, subschema, KEYWORD_REQUIRED)->types != 0 ||
        schema_rule(s, subschema, KEYWORD_ITEMS)->types != 0)
      push(b, subschema);
  }
  return intern(b, (struct term){.type = TERM_PLACED}, 0);
}

/* Finds the certain subschemas of a field or an element of the current field type. */
static void place_item(struct type_builder *b, struct item item) {
  const struct term key = b->terms.at[b->type_keys.at[b->field_type]];
  if (key.type != TERM_PLACED || (b->schema->field_types.at[b->field_type].kinds & item.container) == 0)
    return;
  for (uint32_t i = 1; i < key.n_parts; i++) {
    if (item.container == KIND_OBJECT)
      placement_follow_field(&b->placement, b->parts.at[key.first_part + i], item.name);
    else
      placement_follow_element(&b->placement, b->parts.at[key.first_part + i], item.index);
  }
}

static uint32_t add_field_type(struct type_builder *b, uint32_t key) {
  const uint32_t term = b->terms.at[key].type == TERM_PLACED ? b->parts.at[b->terms.at[key].first_part] : key;
  unsigned kinds = b->terms.at[term].kinds;
  if (__builtin_popcount(kinds & KIND_STRING) > 1) kinds = (kinds & ~(unsigned)KIND_STRING) | KIND_TEXT;
  const unsigned formats = b->terms.at[term].formats;
  const struct field_type field_type = {.kinds = kinds,
                                        .has_microseconds =
                                            (kinds & KIND_TIME) != 0 && (formats & ALL_MICROSECONDS) != 0,
                                        .is_uuid = (kinds & KIND_TEXT) != 0 && (formats & ALL_UUIDS) != 0,
                                        .names_milliseconds = (formats & ALL_MILLISECONDS) != 0};
  /* The times at one path need one form, or they would not sort. */
  if ((kinds & KIND_STRING) != 0 && (formats & SOME_MICROSECONDS) != 0 && !field_type.has_microseconds)
    b->has_mixed_digits = true;
  *ARRAY_PUSH(b->schema->field_types) = field_type;
  *ARRAY_PUSH(b->type_terms) = term;
  *ARRAY_PUSH(b->type_keys) = key;
  return b->type_terms.n - 1;
}

/* Adds an edge for each name in the term's `properties` and `propertyNames`, and finds its longest tuple. */
static void collect_items(struct type_builder *b, uint32_t number, struct field_type *field_type) {
  struct schema *s = b->schema;
  struct term *term = &b->terms.at[number];
  b->work++;
  if (term->visit == b->visit || term->type == TERM_CONSTANTS) return;
  term->visit = b->visit;
  if (term->type != TERM_NODE) {
    for (uint32_t i = 0; i < term->n_parts; i++)
      collect_items(b, b->parts.at[term->first_part + i], field_type);
    return;
  }
  const uint32_t subschema = b->parts.at[term->first_part];
  const uint32_t map = schema_rule(s, subschema, KEYWORD_PROPERTIES)->operand,
                 prefix = schema_rule(s, subschema, KEYWORD_ITEMS)->prefix,
                 names = schema_rule(s, subschema, KEYWORD_PROPERTY_NAMES)->operand;
  if (names != 0) collect_names(b, names);
  for (uint32_t name = map + 1; map != 0 && name < tape_next(&s->tape, map);
       name = tape_next(&s->tape, name + 1)) {
    const bool is_nullable = s->is_table && kinds_are_nullable(schema_node(s, name + 1)->kinds);
    *ARRAY_PUSH(s->edges) = (struct type_edge){.name = (uint16_t)name, .is_nullable = is_nullable};
  }
  if (prefix != 0 && tape_size(&s->tape, prefix) > field_type->n_leading)
    field_type->n_leading = tape_size(&s->tape, prefix);
}

static int compare_edges(const void *a, const void *b, void *tape) {
  return field_names_compare(tape_text(tape, ((const struct type_edge *)a)->name),
                             tape_text(tape, ((const struct type_edge *)b)->name));
}

_Static_assert(SCHEMA_BYTES_MAX / 2 - 1 <= INT16_MAX, "a token fits into type_edge.next");

/* Gives each sorted edge the one that the schema lists next. Until then, `next` is the token of that name. */
static void link_edges(struct schema *s, struct field_type *field_type, uint32_t first_name) {
  struct type_edge *edges = &s->edges.at[field_type->first_edge];
  field_type->first_listed = edge_of_field(s, field_type, tape_text(&s->tape, first_name));
  for (uint32_t i = 0; i < field_type->n_fields; i++) {
    edges[i].next = edge_of_field(s, field_type, tape_text(&s->tape, edges[i].next)) & INT16_MAX;
    assert(edges[i].next < field_type->n_fields);
  }
}

static void add_edges(struct type_builder *b) {
  struct schema *s = b->schema;
  struct field_type *field_type = &s->field_types.at[b->field_type];
  add_constants(b, b->type_terms.at[b->field_type], field_type);
  field_type->first_edge = s->edges.n;
  collect_items(b, b->type_terms.at[b->field_type], field_type);
  const uint32_t n = s->edges.n - field_type->first_edge;
  if (n > 0) {
    struct type_edge *edges = &s->edges.at[field_type->first_edge];
    const uint32_t first_name = edges[0].name;
    for (uint32_t i = 0; i < n; i++) edges[i].next = edges[(i + 1) % n].name % (INT16_MAX + 1U);
    qsort_r(edges, n, sizeof *edges, compare_edges, &s->tape);
    for (uint32_t i = 0; i < n; i++) {
      if (i == 0 || compare_edges(&edges[i - 1], &edges[i], &s->tape) != 0)
        edges[field_type->n_fields++] = edges[i];
      /* One alternative is enough. A null that another refuses gets an error, but a lost one would not. */
      if (edges[i].is_nullable) edges[field_type->n_fields - 1].is_nullable = true;
    }
    link_edges(s, field_type, first_name);
  }
  s->edges.n = field_type->first_edge + field_type->n_fields;
  for (uint32_t i = 0; i < field_type->n_leading + LAST_EDGES; i++)
    *ARRAY_PUSH(s->edges) = (struct type_edge){0};
  b->work += NAME_UNITS * n + field_type->n_leading;
}

/* Returns the term that the current edge leads to, and gives the placement its certain subschemas. */
static uint32_t term_of_edge(struct type_builder *b) {
  const struct schema *s = b->schema;
  const struct field_type *field_type = &s->field_types.at[b->field_type];
  const uint32_t elements = field_type->first_edge + field_type->n_fields,
                 last = elements + field_type->n_leading;
  if (b->edge == last + EDGE_ANY_ELEMENT) {
    if (field_type->n_leading == 0) place_item(b, (struct item){.container = KIND_ARRAY});
    for (uint32_t edge = elements; edge < b->edge; edge++)
      add_part(b, TERM_ANY, b->type_terms.at[s->edges.at[edge].field_type]);
    return join(b, TERM_ANY, 0);
  }
  struct item item = {.container = KIND_OBJECT, .name = s->edges.at[b->edge].name};
  if (b->edge >= elements && b->edge <= last + EDGE_LATER_ELEMENTS)
    item = (struct item){.container = KIND_ARRAY, .index = b->edge - elements};
  place_item(b, item);
  const struct successor next = follow(b, b->type_terms.at[b->field_type], item);
  return next.omission == OMITTED_FREE ? FREE : next.term;
}

/* An id may be any string or number, whatever the schema says, unless it is a UUID. Filters must know that
 * form, since `ne` with another spelling would match the very document that it names. */
static void pass_uuid_to_id(struct schema *s, const struct type_edge *edge) {
  const struct field_type *declared = &s->field_types.at[edge->field_type];
  if (edge->name == 0 || !declared->is_uuid || !schema_string_is(s, edge->name, "id")) return;
  s->field_types.at[FIELD_TYPE_ID].is_uuid = true;
  s->field_types.at[FIELD_TYPE_ID].kinds = declared->kinds & (KIND_NUMBER | KIND_TEXT);
}

static void connect_edge(struct type_builder *b) {
  struct schema *s = b->schema;
  placement_begin(&b->placement);
  const uint32_t key = key_of(b, term_of_edge(b));
  if (key != NOTHING && b->terms.at[key].field_type == 0)
    b->terms.at[key].field_type = add_field_type(b, key);
  s->edges.at[b->edge].field_type = (uint16_t)b->terms.at[key].field_type;
  if (b->field_type == FIELD_TYPE_DOCUMENT) pass_uuid_to_id(s, &s->edges.at[b->edge]);
  placement_record(&b->placement, &s->field_types.at[b->field_type], b->edge);
  b->edge++;
  if (b->edge < s->edges.n) return;
  placement_end_object(&b->placement, &s->field_types.at[b->field_type]);
  b->field_type++;
}

struct type_builder *type_builder_new(struct schema *s) {
  struct type_builder *b = memory_zalloc(sizeof *b);
  b->schema = s;
  b->placement = (struct placement){.schema = s, .work = &b->work};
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
    struct node *node = &s->nodes.at[--b->nodes_left];
    const uint32_t term = term_of(b, node->token);
    node->kinds = (uint16_t)b->terms.at[term].kinds;
  } else if (s->field_types.n == FIELD_TYPE_DOCUMENT) {
    add_part(b, TERM_ALL, term_of(b, 0));
    add_part(b, TERM_ALL, term_of_kinds(b, KIND_OBJECT));
    placement_begin(&b->placement);
    if (s->is_table) placement_add(&b->placement, 0);
    if (s->is_extended) extensions_place_document(&b->placement);
    add_field_type(b, key_of(b, join(b, TERM_ALL, 0)));
  } else if (b->edge == s->edges.n) {
    add_edges(b);
  } else {
    connect_edge(b);
  }
  *work += b->work;
  b->total_work += b->work;
  if (s->result == SCHEMA_INVALID) return SCHEMA_INVALID;
  if (has_failed(b) || s->edges.n > EDGES_MAX || b->total_work > UNITS_MAX) return SCHEMA_INVALID;
  if (s->constants.n > PARTS_MAX || s->field_subschemas.n > PARTS_MAX) return SCHEMA_INVALID;
  if (b->has_mixed_digits) {
    refuse_mixed_digits(s);
    return SCHEMA_INVALID;
  }
  return b->field_type < s->field_types.n ? SCHEMA_MORE : SCHEMA_VALID;
}

size_t type_builder_memory(const struct type_builder *b) {
  if (b == NULL) return 0;
  return sizeof *b + ARRAY_BYTES(b->terms) + ARRAY_BYTES(b->parts) + ARRAY_BYTES(b->stack) +
         ARRAY_BYTES(b->type_terms) + ARRAY_BYTES(b->type_keys) + placement_memory(&b->placement) +
         (b->schema->slot_mask + 1 + b->schema->nodes.n) * sizeof(uint32_t);
}

void type_builder_free(struct type_builder *b) {
  if (b == NULL) return;
  free(b->terms.at);
  free(b->parts.at);
  free(b->stack.at);
  free(b->type_terms.at);
  free(b->type_keys.at);
  placement_close(&b->placement);
  free(b->buckets);
  free(b->of_nodes);
  free(b);
}

#include "schema/field_summary.h"

#include "schema/completion.h"
#include "schema/internal.h"

#include <assert.h>
#include <ctype.h>

enum { SUMMARY_UNITS_MAX = 128 * 1024, SUBSCHEMA_UNITS = 32 };

/* The facts about one field, collected from some of its subschemas. */
struct field_facts {
  unsigned types; /* TYPE_NUMBER always comes with TYPE_INTEGER, so that an intersection keeps the integers */
  bool is_required, has_default;
};

static const struct field_facts NO_FACTS = {.types = TYPE_ANY | TYPE_INTEGER};

struct field_search {
  const struct schema *schema;
  const struct json_path *path;
  size_t units;
  bool has_uuid_format, is_listed, has_base64, has_duration_format;
};

static struct field_facts facts_of_types(unsigned types) {
  if ((types & TYPE_NUMBER) != 0) types |= TYPE_INTEGER;
  if ((types & TYPE_BOOLEAN) != 0) types |= TYPE_BOOLEAN;
  return (struct field_facts){.types = types};
}

static struct field_facts both(struct field_facts a, struct field_facts b) {
  return (struct field_facts){a.types & b.types, a.is_required || b.is_required,
                              a.has_default || b.has_default};
}

static struct field_facts either(struct field_facts a, struct field_facts b) {
  return (struct field_facts){a.types | b.types, a.is_required && b.is_required,
                              a.has_default || b.has_default};
}

/* The subschema applies to the value that `depth` steps of the path lead to. */
static struct field_facts facts_of_subschema(struct field_search *, uint32_t subschema, size_t depth);

/* Reads the keywords of a subschema that applies to the document, or to an object on the way to the field,
 * apart from references and combinations. */
static struct field_facts own_facts_of_parent(struct field_search *search, uint32_t subschema, size_t depth) {
  const struct schema *s = search->schema;
  const struct slice name = search->path->steps[depth].name;
  /* An alternative without objects, such as the null of an optional address, allows no value in the field. */
  if (depth > 0 && (schema_node(s, subschema)->types & 1U << JSON_OBJECT) == 0)
    return (struct field_facts){0};

  const uint32_t properties = schema_find(s, subschema, slice_of("properties")),
                 patterns = schema_find(s, subschema, slice_of("patternProperties")),
                 additional = schema_find(s, subschema, slice_of("additionalProperties")),
                 required = schema_find(s, subschema, slice_of("required"));
  const uint32_t property = properties != 0 ? schema_find(s, properties + 1, name) : 0;
  struct field_facts facts = NO_FACTS;
  if (property != 0)
    facts = facts_of_subschema(search, property + 1, depth + 1);
  else if (additional != 0 && patterns == 0 && (depth > 0 || !slice_is(name, "id")))
    facts.types = facts_of_subschema(search, additional + 1, depth + 1).types;
  if (depth + 1 < search->path->n) return facts;

  facts.is_required = required != 0 && schema_find(s, required + 1, name) != 0;
  if (property != 0 || facts.is_required) search->is_listed = true;
  return facts;
}

static bool has_string(const struct schema *s, uint32_t subschema, const char *keyword, const char *text) {
  if (tape_type(&s->tape, subschema) != JSON_OBJECT) return false;
  const uint32_t value = schema_keyword(s, subschema, keyword);
  return value != 0 && tape_type(&s->tape, value) == JSON_STRING && schema_string_is(s, value, text);
}

/* The subschema applies to the field's value, or to its elements. */
static void note_content(struct field_search *search, uint32_t subschema) {
  if (has_string(search->schema, subschema, "contentEncoding", "base64")) search->has_base64 = true;
  if (has_string(search->schema, subschema, "format", "duration")) search->has_duration_format = true;
}

/* Likewise for a subschema that applies to the field's value. */
static struct field_facts own_facts_of_field(struct field_search *search, uint32_t subschema) {
  const struct schema *s = search->schema;
  const struct tape *tape = &s->tape;
  const uint32_t constant = schema_find(s, subschema, slice_of("const")),
                 values = schema_find(s, subschema, slice_of("enum"));
  struct field_facts facts = facts_of_types(schema_node(s, subschema)->types);
  facts.has_default = schema_find(s, subschema, slice_of("default")) != 0 ||
                      schema_find(s, subschema, slice_of("x-timestamp")) != 0;
  const uint32_t format = schema_keyword(s, subschema, "format");
  if (format != 0 && (schema_string_is(s, format, "uuid") || schema_string_is(s, format, "uuid4")))
    search->has_uuid_format = true;
  const uint32_t items = schema_keyword(s, subschema, "items");
  note_content(search, subschema);
  if (items != 0) note_content(search, items);
  if (constant != 0) facts = both(facts, facts_of_types(1U << tape_type(tape, constant + 1)));
  if (values == 0) return facts;
  const uint32_t list = values + 1;
  unsigned listed = 0;
  for (uint32_t item = list + 1; item < tape_next(tape, list); item = tape_next(tape, item))
    listed |= 1U << tape_type(tape, item);
  search->units += tape_size(tape, list);
  return both(facts, facts_of_types(listed));
}

/* The rule is allOf, anyOf or oneOf, whose list is never empty. */
static struct field_facts facts_of_combination(struct field_search *search, const struct rule *rule,
                                               size_t depth) {
  const struct tape *tape = &search->schema->tape;
  const uint32_t first = rule->operand + 1, end = tape_next(tape, rule->operand);
  assert(first < end);
  struct field_facts facts = facts_of_subschema(search, first, depth);
  for (uint32_t item = tape_next(tape, first); item < end; item = tape_next(tape, item)) {
    const struct field_facts next = facts_of_subschema(search, item, depth);
    facts = rule->keyword == KEYWORD_ALL_OF ? both(facts, next) : either(facts, next);
  }
  return facts;
}

/* The recursion ends, since a valid schema has no chain of more than SCHEMA_CHAIN_MAX subschemas. */
static struct field_facts facts_of_subschema(struct field_search *search, uint32_t subschema, size_t depth) {
  if (search->units > SUMMARY_UNITS_MAX) return NO_FACTS;
  search->units += SUBSCHEMA_UNITS + search->path->steps[smaller_of(depth, search->path->n - 1)].name.n;
  const struct node *node = schema_node(search->schema, subschema);
  struct field_facts facts = depth < search->path->n ? own_facts_of_parent(search, subschema, depth)
                                                     : own_facts_of_field(search, subschema);
  for (uint32_t i = 0; i < node->n_rules; i++) {
    const struct rule *rule = &search->schema->rules.at[node->first_rule + i];
    if (rule->keyword == KEYWORD_REF)
      facts = both(facts, facts_of_subschema(search, rule->target, depth));
    else if (rule->keyword == KEYWORD_ALL_OF || rule->keyword == KEYWORD_ANY_OF ||
             rule->keyword == KEYWORD_ONE_OF)
      facts = both(facts, facts_of_combination(search, rule, depth));
  }
  return facts;
}

bool schema_has_field_types(const struct schema *s) {
  return s->is_strict;
}

struct field_summary schema_summarize_path(const struct schema *s, const struct json_path *path,
                                           size_t *budget) {
  assert(s->result != SCHEMA_INVALID); /* a table also asks at the end of its compilation */
  struct field_search search = {.schema = s, .path = path};
  const bool is_id = path->n == 1 && slice_is(path->steps[0].name, "id");
  const bool is_ignored = is_id && !s->names_id;
  const struct field_facts facts = is_ignored ? NO_FACTS : facts_of_subschema(&search, 0, 0);
  budget_spend(budget, search.units);
  struct field_summary summary = {
      .kinds = facts.types & TYPE_ANY,
      .is_integer = (facts.types & (TYPE_NUMBER | TYPE_INTEGER)) == TYPE_INTEGER,
      .is_required = facts.is_required,
      .is_listed = search.is_listed,
      .is_uuid = search.has_uuid_format,
      .holds_bytes = search.has_base64 && schema_is_table(s),
      .holds_durations = search.has_duration_format && schema_is_table(s),
      .has_default = facts.has_default && schema_is_table(s),
  };
  if (summary.is_integer) summary.kinds |= KIND_NUMBER;
  /* The field types know more, except about the id, which they allow as a number and as text. */
  if (s->is_strict && !is_id) {
    const struct field_type *type = schema_document_type(s);
    for (size_t i = 0; i < path->n; i++) type = field_type_of_field(s, type, path->steps[i].name);
    summary.kinds = type->kinds;
    summary.element_kinds = field_type_of_element(s, type, FIELD_TYPE_ANY_ELEMENT)->kinds;
  }
  const bool allows_all = (summary.kinds & TYPE_ANY) == TYPE_ANY;
  summary.is_nullable = (summary.kinds & KIND_NULL) != 0 && (schema_is_table(s) || !allows_all);
  return summary;
}

struct field_summary schema_summarize_field(const struct schema *s, struct slice name, size_t *budget) {
  struct json_step step = {name, SIZE_MAX};
  return schema_summarize_path(s, &(struct json_path){&step, 1}, budget);
}

/* Takes the next byte that separates no words, in lower case. Returns -1 at the end. */
static int take_letter(struct slice *rest, size_t *budget) {
  while (rest->n > 0) {
    const uint8_t c = (uint8_t)*rest->at;
    *rest = (struct slice){rest->at + 1, rest->n - 1};
    budget_spend(budget, 1);
    if (c != ' ' && c != '_' && c != '-') return tolower(c);
  }
  return -1;
}

static bool has_letters(struct slice name, struct slice letters, size_t *budget) {
  for (size_t i = 0; i < letters.n; i++)
    if (take_letter(&name, budget) != (uint8_t)letters.at[i]) return false;
  return take_letter(&name, budget) < 0;
}

struct slice schema_match_field(const struct schema *s, struct slice name, size_t *budget) {
  if (!s->is_strict) return name;
  const struct field_type *document = schema_document_type(s);
  if (field_type_of_field(s, document, name)->kinds != 0) return name;
  /* A name that the schema forbids or has removed is no misspelling. */
  if (field_type_lists_field(s, document, name) || schema_find_old_name(s, name, &(struct old_name){0}))
    return name;

  struct bytes letters = {0};
  struct slice rest = name, match = slice_of("id"); /* which the schema need not list */
  for (int c; (c = take_letter(&rest, budget)) >= 0;) bytes_append(&letters, &(char){(char)c}, 1);
  size_t matches_n = has_letters(match, slice_of_bytes(&letters), budget) ? 1 : 0;
  for (uint32_t i = 0; i < document->n_fields; i++) {
    const struct slice field = tape_text(&s->tape, s->edges.at[document->first_edge + i].name);
    if (slice_is(field, "id") || !has_letters(field, slice_of_bytes(&letters), budget)) continue;
    match = field;
    matches_n++;
  }
  bytes_close(&letters);
  return matches_n == 1 ? match : name;
}

enum id_type schema_id_type(const struct schema *s, size_t *budget) {
  if (!s->names_id) return ID_TYPE_STRING;
  const unsigned kinds = schema_summarize_field(s, slice_of("id"), budget).kinds;
  if ((kinds & KIND_NUMBER) == 0) return ID_TYPE_STRING;
  return (kinds & KIND_STRING) == 0 ? ID_TYPE_INTEGER : ID_TYPE_EITHER;
}

/* Tells the author of a valid schema which of its parts check nothing. JSON Schema allows them, and earlier
 * releases took them, so they cannot be refused. */
#include "schema/internal.h"

/* A "title" that is an object was meant as a field. */
static bool is_annotation(struct slice name, enum json_type type) {
  static const struct {
    const char *name;
    bool may_be_object;
  } annotations[] = {
      {"title", false},
      {"description", false},
      {"markdownDescription", false},
      {"$comment", false},
      {"id", false},
      {"format", false},
      {"deprecated", false},
      {"readOnly", false},
      {"writeOnly", false},
      {"examples", false},
      {"contentEncoding", false},
      {"contentMediaType", false},
      {"contentSchema", true},
      {"default", true},
      {"example", true},
      {"discriminator", true},
      {"externalDocs", true},
      {"xml", true},
      {"$vocabulary", true},
  };
  for (size_t i = 0; i < sizeof annotations / sizeof annotations[0]; i++)
    if (slice_is(name, annotations[i].name)) return annotations[i].may_be_object || type != JSON_OBJECT;
  return (name.n >= 2 && memcmp(name.at, "x-", 2) == 0) || (slice_is(name, "nullable") && type == JSON_FALSE);
}

/* Returns NULL if the unknown name needs no warning. */
static const char *advice_for_unknown(const struct schema *s, uint32_t name, uint64_t *work) {
  const struct slice text = tape_text(&s->tape, name);
  const enum json_type type = tape_type(&s->tape, name + 1);
  if (is_annotation(text, type)) return NULL;
  /* References may lead into any field, such as OpenAPI's "components". */
  for (uint32_t token = name + 1; token < tape_next(&s->tape, name + 1); token++, ++*work)
    if (s->meanings[token].node != 0) return NULL;
  if (slice_is(text, "nullable")) return "To allow null, declare the schema with the option \"nullable\"";
  if (slice_is(text, "$jsonSchema")) return "It is MongoDB's: declare only the schema within it";
  if (slice_is(text, "bsonType")) return "It is MongoDB's: use \"type\" with the types of JSON";
  if (type == JSON_OBJECT) return "If it is a field of the documents, put it into \"properties\"";
  return "Correct its name, or begin it with \"x-\" if it is only a note";
}

void warn_of_keyword(struct schema *s, uint32_t name, uint64_t *work) {
  enum { KEYWORD_UNITS = 64, PATH_BYTES_MAX = 1024 };
  static const char *const reasons[] = {
      [IGNORED_FOR_TYPE] = "It does not apply to the \"type\" beside it",
      [IGNORED_WITHOUT_IF] = "It needs \"if\" beside it",
      [IGNORED_WITHOUT_THEN] = "It needs \"then\" or \"else\" beside it",
      [IGNORED_WITHOUT_CONTAINS] = "It needs \"contains\" beside it",
      [IGNORED_WITHOUT_TUPLE] = "It applies only if \"items\" is an array",
  };
  const enum ignored ignored = s->meanings[name].ignored;
  if (ignored == IGNORED_NOT || s->warnings.n == SCHEMA_IGNORED_MAX) return;
  *work += KEYWORD_UNITS;
  for (uint32_t i = 0; i < s->warnings.n; i++)
    if (slice_equal(tape_text(&s->tape, s->warnings.at[i].name), tape_text(&s->tape, name))) return;
  const char *advice = ignored == IGNORED_UNKNOWN ? advice_for_unknown(s, name, work) : reasons[ignored];
  if (advice == NULL) return;

  struct warning warning = {.name = name};
  struct trail trail = {0};
  size_t budget = SIZE_MAX;
  trail_begin(&trail, name);
  trail_step(&trail, &s->tape, &budget);
  *work += SIZE_MAX - budget;
  text_append_cut(&warning.path, trail_pointer(&trail), PATH_BYTES_MAX);
  trail_close(&trail);
  bytes_append_string(&warning.detail, "The keyword at ");
  bytes_append_slice(&warning.detail, slice_of_bytes(&warning.path));
  bytes_printf(&warning.detail, " is ignored. %s.", advice);
  *ARRAY_PUSH(s->warnings) = warning;
}

static bool is_empty(const struct schema *s, uint32_t subschema) {
  return schema_node(s, subschema)->types == TYPE_ANY && schema_node(s, subschema)->n_rules == 0;
}

static bool checks_fields(const struct schema *s, const struct rule *rule) {
  const uint32_t map = rule->operand, additional = rule->properties.additional;
  for (uint32_t name = map + 1; map != 0 && name < tape_next(&s->tape, map);
       name = tape_next(&s->tape, name + 1))
    if (!is_empty(s, name + 1)) return true;
  return rule->properties.patterns != 0 || (additional != 0 && !is_empty(s, additional));
}

/* The recursion ends, since a valid schema has no chain of more than SCHEMA_CHAIN_MAX references. */
static bool checks_documents(const struct schema *s, const struct node *node) {
  for (uint32_t i = 0; i < node->n_rules; i++) {
    const struct rule *rule = &s->rules.at[node->first_rule + i];
    if ((rule->types & TYPE_OBJECT) == 0) continue;
    if (rule->keyword == KEYWORD_REQUIRED && rule->count == 0) continue;
    if (rule->keyword == KEYWORD_PROPERTIES && !checks_fields(s, rule)) continue;
    if (rule->keyword == KEYWORD_REF && !checks_documents(s, schema_node(s, rule->target))) continue;
    return true;
  }
  return (node->types & TYPE_OBJECT) == 0;
}

void warn_of_empty_schema(struct schema *s, uint64_t *work) {
  struct warning warning = {0};
  *work += s->nodes.n;
  if (checks_documents(s, &s->nodes.at[0])) return;
  bytes_append_string(&warning.detail, "The schema has no rule for documents, so every document fits it.");
  *ARRAY_PUSH(s->warnings) = warning;
}

bool schema_warning(const struct schema *s, size_t index, struct slice *path, struct slice *detail) {
  if (index >= s->warnings.n) return false;
  *path = slice_of_bytes(&s->warnings.at[index].path);
  *detail = slice_of_bytes(&s->warnings.at[index].detail);
  return true;
}

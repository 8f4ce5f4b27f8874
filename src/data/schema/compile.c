/* Compiles a schema. The phases are: read the text onto a tape, index its names, turn each subschema into a
 * node, resolve the references, compile the patterns, and look for references that loop. A strict schema then
 * gets its field types and a review, a table also its defaults. A schema that is being declared gets its
 * warnings and its translation.
 *
 * The leader compiles a new schema twice. First it compiles the author's text, so that errors and warnings
 * point into that text. Then it compiles the text to be stored, as 0.3.0 does, so that leaders of every
 * version give it the same meaning. A schema that needs no translation is stored byte for byte.
 *
 * Field names and the strings of `enum` share one hash table. Its hash function is keyed by the schema's
 * text, so an author cannot choose names that collide. */
#include "schema/translation.h"

#include "base/percent.h"
#include "json/paths.h"

#include <assert.h>
#include <sodium.h>
#include <stdio.h>

enum form {
  FORM_ANY,
  FORM_BOOLEAN,
  FORM_NUMBER,
  FORM_COUNT,
  FORM_STRING,
  FORM_VALUES,
  FORM_TYPES,
  FORM_NAMES,
  FORM_NAMES_MAP,
  FORM_SCHEMA,
  FORM_SCHEMA_LIST,
  FORM_SCHEMA_MAP,
  FORM_UNSUPPORTED,
};

static const struct {
  struct slice name;
  enum form form;
  uint8_t types;
} keywords[] = {
#define X(id, name, form, types) {{name, sizeof(name) - 1}, FORM_##form, types},
    KEYWORDS(X)
#undef X
};

/* The units of work in this file are rough estimates. They decide only when compiling pauses. */
enum { TOKEN_UNITS = 8, KEYWORD_UNITS = 64 };

/* Tells how much a node applies to its own value. */
struct reach {
  uint32_t branches;
  uint8_t chain; /* 0: the node has not been measured yet. */
  bool is_open;  /* The node is being measured. */
  bool names_id;
};

struct compiler {
  enum {
    PHASE_COMPACT,
    PHASE_READ,
    PHASE_INDEX,
    PHASE_NODES,
    PHASE_PATTERNS,
    PHASE_REACH,
    PHASE_FIELD_TYPES,
    PHASE_FOR_FILTERS,
    PHASE_DEFAULTS,
    PHASE_REVIEW,
    PHASE_WARN,
    PHASE_TRANSLATE
  } phase;
  uint64_t work;                  /* of the current step */
  uint64_t total_work, work_max;  /* from the field types on; see schema_limit_work() */
  uint32_t token;                 /* The index, and later the warnings, are complete up to here. */
  uint32_t node, field;           /* This node is being read, at this field. */
  uint32_t given[KEYWORDS_COUNT]; /* These are the values of its keywords so far. */
  ARRAY_OF(uint32_t) references;  /* the rules with a $ref that is not resolved yet */
  ARRAY_OF(uint32_t) patterns;    /* the tokens of the different patterns */
  struct slice base;              /* the top-level $id */
  uint32_t inner_id;              /* An $id below the top would change where references lead. */
  bool has_references;
  struct reach *reaches; /* by node */
  struct type_builder *type_builder;
  struct defaults_builder *defaults_builder;
  struct bytes scratch;
};

const char *keyword_name(enum keyword keyword) {
  return keyword == KEYWORD_UUID ? "format" : keywords[keyword].name.at;
}

const struct rule *schema_rule(const struct schema *s, uint32_t subschema, enum keyword keyword) {
  static const struct rule none = {.properties = {0, 0}};
  const struct node *node = schema_node(s, subschema);
  for (uint32_t i = node->first_rule; i < node->first_rule + node->n_rules; i++)
    if (s->rules.at[i].keyword == keyword) return &s->rules.at[i];
  return &none;
}

/* ---- Refusals ---- */

bool schema_refuse(struct schema *s, const char *rule, uint32_t token, const char *subject,
                   const char *predicate, ...) {
  char text[512];
  va_list arguments;
  va_start(arguments, predicate);
  vsnprintf(text, sizeof text, predicate, arguments);
  va_end(arguments);

  size_t budget = SIZE_MAX;
  trail_begin(&s->refused, token);
  trail_step(&s->refused, &s->tape, &budget);
  s->compiler->work += SIZE_MAX - budget;
  bytes_append_string(&s->refusal, subject);
  if (token != 0) bytes_append_string(&s->refusal, " at ");
  bytes_append_slice(&s->refusal, slice_of_bytes(&s->refused.pointer));
  bytes_printf(&s->refusal, " %s.", text);
  s->refused_rule = rule;
  s->result = SCHEMA_INVALID;
  return false;
}

static bool refuse_value(struct schema *s, enum keyword keyword, uint32_t token, const char *expected) {
  return schema_refuse(s, keyword_name(keyword), token, "The value", "must be %s", expected);
}

/* ---- The index ---- */

static void begin_index(struct schema *s) {
  s->tape.tokens.capacity = s->tape.tokens.n;
  s->tape.tokens.at = memory_realloc(s->tape.tokens.at, ARRAY_BYTES(s->tape.tokens));
  uint32_t slots = 16;
  while (slots < 2 * s->tape.tokens.n) slots *= 2;
  s->slots = memory_zalloc(slots * sizeof *s->slots);
  s->slot_mask = slots - 1;
  s->meanings = memory_zalloc(s->tape.tokens.n * sizeof *s->meanings);
  /* The key depends on the whole text, so the author of a schema cannot choose names that collide. */
  uint8_t digest[crypto_generichash_BYTES_MIN];
  crypto_generichash(digest, sizeof digest, s->text.data, s->text.n, NULL, 0);
  memcpy(&s->hash_key, digest, sizeof s->hash_key);
  s->compiler->work += s->text.n / 2;
}

/* Returns the first token in the container with the same text. */
static uint32_t index_string(struct schema *s, uint32_t container, uint32_t token) {
  struct slot *slot = schema_slot(s, container, tape_text(&s->tape, token));
  if (slot->token == 0) *slot = (struct slot){(uint16_t)container, (uint16_t)token};
  s->compiler->work += TOKEN_UNITS + tape_size(&s->tape, token) / 8;
  return slot->token;
}

static void index_token(struct schema *s, uint32_t token) {
  const struct tape *tape = &s->tape;
  const bool is_object = tape_type(tape, token) == JSON_OBJECT;
  for (uint32_t item = token + 1; item < tape_next(tape, token); item = tape_next(tape, item + is_object))
    if (tape_type(tape, item) == JSON_STRING) index_string(s, token, item);
  if (tape_type(tape, token) == JSON_NUMBER && !number_is_within_limits(tape_text(tape, token)))
    schema_refuse(s, "limit", token, "The number",
                  "has more than %s characters, or an exponent of more than %d digits",
                  GROUPED(SCHEMA_NUMBER_BYTES_MAX), SCHEMA_EXPONENT_DIGITS_MAX);
}

/* ---- Keywords ---- */

static bool is_boolean(const struct tape *tape, uint32_t token) {
  return tape_type(tape, token) == JSON_TRUE || tape_type(tape, token) == JSON_FALSE;
}

static bool is_schema(const struct tape *tape, uint32_t token) {
  return tape_type(tape, token) == JSON_OBJECT || is_boolean(tape, token);
}

/* Adds a node for the subschema, unless it has one. The node is read later. */
static bool add_node(struct schema *s, enum keyword keyword, uint32_t token) {
  if (keyword == KEYWORD_ITEMS && tape_type(&s->tape, token) == JSON_ARRAY)
    return refuse_value(s, keyword, token,
                        "one schema for all items. For a tuple, draft 2020-12 has \"prefixItems\"");
  if (token == 0 && !is_schema(&s->tape, token))
    return schema_refuse(s, "type", 0, "The schema", "must be an object, true or false");
  if (!is_schema(&s->tape, token))
    return refuse_value(s, keyword, token, "a schema: an object, true or false");
  if (s->meanings[token].node != 0) return true;
  *ARRAY_PUSH(s->nodes) =
      (struct node){.token = token, .types = tape_type(&s->tape, token) == JSON_FALSE ? 0 : TYPE_ANY};
  s->meanings[token].node = (uint16_t)s->nodes.n;
  s->compiler->work += TOKEN_UNITS;
  return true;
}

static void add_pattern(struct schema *s, uint32_t token) {
  struct compiler *c = s->compiler;
  const uint32_t first = index_string(s, PATTERNS, token);
  s->meanings[token].pattern = first == token ? (uint16_t)c->patterns.n : s->meanings[first].pattern;
  if (first == token) *ARRAY_PUSH(c->patterns) = token;
}

static bool read_types(struct schema *s, uint32_t value) {
  static const struct {
    const char *name;
    uint8_t bits;
  } types[] = {{"null", TYPE_NULL},       {"boolean", TYPE_BOOLEAN}, {"number", TYPE_NUMBER},
               {"integer", TYPE_INTEGER}, {"string", TYPE_STRING},   {"array", TYPE_ARRAY},
               {"object", TYPE_OBJECT}};
  const struct tape *tape = &s->tape;
  const bool is_list = tape_type(tape, value) == JSON_ARRAY && tape_size(tape, value) > 0;
  uint8_t all = 0;
  for (uint32_t item = value + is_list; item < tape_next(tape, value); item++) {
    uint8_t bits = 0;
    for (size_t i = 0; i < sizeof types / sizeof types[0] && tape_type(tape, item) == JSON_STRING; i++)
      if (slice_is(tape_text(tape, item), types[i].name)) bits = types[i].bits;
    if (bits == 0)
      return refuse_value(
          s, KEYWORD_TYPE, item,
          "\"string\", \"number\", \"integer\", \"boolean\", \"null\", \"array\" or \"object\"");
    all |= bits;
    s->compiler->work += TOKEN_UNITS;
  }
  s->nodes.at[s->compiler->node].types = all;
  return true;
}

static bool read_names(struct schema *s, enum keyword keyword, uint32_t value) {
  if (tape_type(&s->tape, value) != JSON_ARRAY)
    return refuse_value(s, keyword, value, "an array of field names");
  for (uint32_t item = value + 1; item < tape_next(&s->tape, value); item++)
    if (tape_type(&s->tape, item) != JSON_STRING) return refuse_value(s, keyword, item, "a field's name");
  s->compiler->work += tape_size(&s->tape, value);
  return true;
}

static bool is_count(const struct tape *tape, uint32_t value) {
  if (tape_type(tape, value) != JSON_NUMBER) return false;
  const struct slice number = tape_text(tape, value);
  return number_is_whole(number) && !json_number_parts(number).is_negative;
}

static const char *replacement_of(enum keyword unsupported) {
  if (unsupported == KEYWORD_DEPENDENCIES) return "\"dependentRequired\" or \"dependentSchemas\"";
  if (unsupported == KEYWORD_ADDITIONAL_ITEMS) return "\"prefixItems\" and \"items\"";
  return "\"$ref\"";
}

/* Checks the form of a keyword's value, and adds the nodes and patterns in it. */
static bool read_value(struct schema *s, enum keyword keyword, uint32_t value) {
  const struct tape *tape = &s->tape;
  const enum json_type type = tape_type(tape, value);
  const uint32_t end = tape_next(tape, value);
  switch (keywords[keyword].form) {
  case FORM_ANY:
    break;
  case FORM_BOOLEAN:
    if (!is_boolean(tape, value)) return refuse_value(s, keyword, value, "true or false");
    break;
  case FORM_NUMBER:
    if (type != JSON_NUMBER) return refuse_value(s, keyword, value, "a number");
    break;
  case FORM_COUNT:
    if (!is_count(tape, value)) return refuse_value(s, keyword, value, "a whole number, 0 or more");
    break;
  case FORM_STRING:
    if (type != JSON_STRING) return refuse_value(s, keyword, value, "a string");
    break;
  case FORM_VALUES:
    if (type != JSON_ARRAY) return refuse_value(s, keyword, value, "an array");
    break;
  case FORM_TYPES:
    return read_types(s, value);
  case FORM_NAMES:
    return read_names(s, keyword, value);
  case FORM_SCHEMA:
    return add_node(s, keyword, value);
  case FORM_SCHEMA_LIST:
    if (type != JSON_ARRAY || tape_size(tape, value) == 0)
      return refuse_value(s, keyword, value, "an array of one or more schemas");
    for (uint32_t item = value + 1; item < end; item = tape_next(tape, item))
      if (!add_node(s, keyword, item)) return false;
    break;
  case FORM_NAMES_MAP:
    if (type != JSON_OBJECT) return refuse_value(s, keyword, value, "an object");
    for (uint32_t name = value + 1; name < end; name = tape_next(tape, name + 1))
      if (!read_names(s, keyword, name + 1)) return false;
    break;
  case FORM_SCHEMA_MAP:
    if (type != JSON_OBJECT) return refuse_value(s, keyword, value, "an object");
    for (uint32_t name = value + 1; name < end; name = tape_next(tape, name + 1)) {
      /* On the tape, a field's value is the token after its name. */
      if (!add_node(s, keyword, name + 1)) return false;
      if (keyword == KEYWORD_PATTERN_PROPERTIES) add_pattern(s, name);
    }
    break;
  case FORM_UNSUPPORTED:
    return schema_refuse(s, keyword_name(keyword), value, "The keyword",
                         "is not supported. Replace \"%s\" with %s", keyword_name(keyword),
                         replacement_of(keyword));
  }
  return true;
}

/* Returns true if the two have nearly the same letters, whatever their order and case. */
static bool is_misspelling(struct slice word, struct slice keyword) {
  enum { BYTES_MIN = 5, LONG_BYTES = 7, CASE_BIT = 'a' ^ 'A', LETTERS = 32 };
  if (word.n < BYTES_MIN || word.n > keyword.n + 2 || (word.at[0] | CASE_BIT) != keyword.at[0]) return false;
  int surplus[LETTERS] = {0}, differences = 0;
  for (size_t i = 0; i < word.n; i++) surplus[(uint8_t)word.at[i] % LETTERS]++;
  for (size_t i = 0; i < keyword.n; i++) surplus[(uint8_t)keyword.at[i] % LETTERS]--;
  for (size_t i = 0; i < LETTERS; i++) differences += abs(surplus[i]);
  return differences <= (word.n >= LONG_BYTES ? 2 : 1);
}

/* An unknown keyword is an annotation. A misspelt one would then check nothing, so it is refused. */
static void read_unknown(struct schema *s, uint32_t name) {
  s->meanings[name].ignored = IGNORED_UNKNOWN;
  for (unsigned keyword = 0; keyword < KEYWORD_DEFS; keyword++) {
    if (!is_misspelling(tape_text(&s->tape, name), keywords[keyword].name)) continue;
    schema_refuse(s, keywords[keyword].name.at, name, "The keyword",
                  "is unknown. Write \"%s\", or begin the name with \"x-\" if it is only a note",
                  keywords[keyword].name.at);
    return;
  }
}

static void read_field(struct schema *s, uint32_t name) {
  static const char draft[] = CURRENT_DRAFT_URI;
  struct compiler *c = s->compiler;
  const uint32_t value = name + 1;
  enum keyword keyword = 0;
  while (keyword < KEYWORDS_COUNT && !slice_equal(tape_text(&s->tape, name), keywords[keyword].name))
    keyword++;
  c->work += KEYWORD_UNITS;
  if (s->translation != NULL) {
    /* The translation may replace the keyword of an older draft, or drop it with KEYWORD_NONE. */
    const enum keyword given = keyword;
    const char *problem = translation_read_field(s, s->nodes.at[c->node].token, name, &keyword, &c->work);
    if (problem != NULL) schema_refuse(s, keyword_name(given), name, "The keyword", "%s", problem);
    if (problem != NULL || keyword == KEYWORD_NONE) return;
  }
  if (keyword == KEYWORDS_COUNT) {
    read_unknown(s, name);
    return;
  }
  if (!read_value(s, keyword, value)) return;
  c->given[keyword] = value;

  /* Rules are made after the node's last field. Patterns, ids and anchors belong to the whole schema, so they
   * are recorded at once. */
  if (keyword == KEYWORD_PATTERN) add_pattern(s, value);
  if (keyword == KEYWORD_SCHEMA && !slice_is(without_hash(tape_text(&s->tape, value)), draft))
    schema_refuse(s, "$schema", value, "The draft", "is not supported. Use \"%s\", or leave \"$schema\" out",
                  draft);
  if (keyword == KEYWORD_ID && c->node == 0) c->base = without_hash(tape_text(&s->tape, value));
  if (keyword == KEYWORD_ID && c->node != 0) c->inner_id = value;
  if (keyword == KEYWORD_ANCHOR || keyword == KEYWORD_DYNAMIC_ANCHOR) {
    struct meaning *anchor = &s->meanings[index_string(s, ANCHORS, value)];
    /* One subschema may have the same name as its $anchor and its $dynamicAnchor. */
    if (anchor->node != 0 && anchor->node != c->node + 1)
      schema_refuse(s, keyword_name(keyword), value, "The anchor", "has the same name as another one");
    anchor->node = (uint16_t)(c->node + 1);
  }
}

/* ---- Rules ---- */

static uint32_t count_of(const struct schema *s, uint32_t token, uint32_t absent) {
  return token != 0 ? number_to_count(tape_text(&s->tape, token)) : absent;
}

/* Marks the fields of `properties` that the array `names` requires. Returns the number of different names. */
static uint32_t mark_required(struct schema *s, uint32_t names, uint32_t properties) {
  uint32_t count = 0;
  for (uint32_t name = names + 1; name < tape_next(&s->tape, names); name++) {
    const uint32_t property = properties != 0 ? schema_find(s, properties, tape_text(&s->tape, name)) : 0;
    if (property != 0) s->meanings[property].is_required = true;
    const uint32_t first = index_string(s, names, name);
    if (first == name) count++;
  }
  return count;
}

static void add_tag(struct schema *s, uint32_t properties) {
  const struct tape *tape = &s->tape;
  for (uint32_t name = properties + 1; name < tape_next(tape, properties); name = tape_next(tape, name + 1)) {
    s->compiler->work += TOKEN_UNITS;
    if (schema_find(s, name + 1, slice_of("const")) == 0) continue;
    *ARRAY_PUSH(s->rules) = (struct rule){.keyword = KEYWORD_TAG, .types = TYPE_OBJECT, .operand = name};
    return;
  }
}

/* Fills in the rule of a keyword. Returns false if the node needs none, or the schema is refused. */
static bool make_rule(struct schema *s, struct node *node, struct rule *rule) {
  const uint32_t *given = s->compiler->given, operand = rule->operand;
  /* The rules of `items` and `properties` also check related keywords, so a node may need them even without
   * their own keyword. */
  if (rule->keyword == KEYWORD_ITEMS) {
    rule->prefix = given[KEYWORD_PREFIX_ITEMS];
    return operand != 0 || rule->prefix != 0;
  }
  if (rule->keyword == KEYWORD_PROPERTIES) {
    rule->properties.patterns = given[KEYWORD_PATTERN_PROPERTIES];
    rule->properties.additional = given[KEYWORD_ADDITIONAL_PROPERTIES];
    return operand != 0 || rule->properties.patterns != 0 || rule->properties.additional != 0;
  }
  if (operand == 0 || rule->types == 0) return false;
  switch (rule->keyword) {
  case KEYWORD_MULTIPLE_OF:
    if (divisor_parse(tape_text(&s->tape, operand), &rule->divisor)) break;
    return schema_refuse(s, "multipleOf", operand, "The value",
                         "must be above 0, with at most %d significant digits", SCHEMA_DIVISOR_DIGITS_MAX);
  case KEYWORD_CONTAINS:
    rule->contains.min = count_of(s, given[KEYWORD_MIN_CONTAINS], 1);
    rule->contains.max = count_of(s, given[KEYWORD_MAX_CONTAINS], UINT32_MAX);
    break;
  case KEYWORD_UNIQUE_ITEMS:
    return tape_type(&s->tape, operand) == JSON_TRUE;
  case KEYWORD_REQUIRED:
    rule->count = mark_required(s, operand, given[KEYWORD_PROPERTIES]);
    break;
  case KEYWORD_REF:
    /* The caller stores the rule at this index, and resolve() later fills in its target. */
    *ARRAY_PUSH(s->compiler->references) = s->rules.n;
    s->compiler->has_references = true;
    break;
  case KEYWORD_IF:
    rule->condition.then = given[KEYWORD_THEN];
    rule->condition.otherwise = given[KEYWORD_ELSE];
    break;
  case KEYWORD_UNEVALUATED_ITEMS:
  case KEYWORD_UNEVALUATED_PROPERTIES:
    node->tracked_types |= rule->types;
    break;
  default:
    if (keywords[rule->keyword].form == FORM_NUMBER)
      rule->estimate = number_estimate(tape_text(&s->tape, operand));
    if (keywords[rule->keyword].form == FORM_COUNT) rule->count = count_of(s, operand, 0);
  }
  return true;
}

/* Tells why a keyword checks nothing in a subschema that has the `given` keywords and allows `types`. */
static enum ignored why_ignored(const uint32_t *given, enum keyword keyword, unsigned types) {
  /* The keywords for numbers apply to integers too. */
  if ((types & TYPE_INTEGER) != 0) types |= TYPE_NUMBER;
  if (keywords[keyword].types != 0 && (keywords[keyword].types & types) == 0) return IGNORED_FOR_TYPE;
  if ((keyword == KEYWORD_THEN || keyword == KEYWORD_ELSE) && given[KEYWORD_IF] == 0)
    return IGNORED_WITHOUT_IF;
  if (keyword == KEYWORD_IF && given[KEYWORD_THEN] == 0 && given[KEYWORD_ELSE] == 0)
    return IGNORED_WITHOUT_THEN;
  if ((keyword == KEYWORD_MIN_CONTAINS || keyword == KEYWORD_MAX_CONTAINS) && given[KEYWORD_CONTAINS] == 0)
    return IGNORED_WITHOUT_CONTAINS;
  return IGNORED_NOT;
}

/* Reads the next keyword of the current node. After the last one, it makes the node's rules. */
static void step_node(struct schema *s) {
  struct compiler *c = s->compiler;
  struct node *node = &s->nodes.at[c->node];
  const uint32_t name = c->field != 0 ? c->field : node->token + 1;
  if (name < tape_next(&s->tape, node->token)) {
    c->field = tape_next(&s->tape, name + 1);
    read_field(s, name);
    return;
  }
  node->first_rule = s->rules.n;
  if (c->given[KEYWORD_PROPERTIES] != 0) add_tag(s, c->given[KEYWORD_PROPERTIES]);
  for (unsigned keyword = 0; keyword < KEYWORDS_COUNT; keyword++) {
    struct rule rule = {
        .keyword = (enum keyword)keyword, .types = keywords[keyword].types, .operand = c->given[keyword]};
    if (make_rule(s, node, &rule)) *ARRAY_PUSH(s->rules) = rule;
    if (rule.operand != 0)
      s->meanings[rule.operand - 1].ignored = why_ignored(c->given, rule.keyword, node->types);
  }
  const uint32_t uuid = subschema_uuid_format(s, node->token);
  if (uuid != 0)
    *ARRAY_PUSH(s->rules) = (struct rule){.keyword = KEYWORD_UUID, .types = TYPE_STRING, .operand = uuid};
  node->n_rules = (uint8_t)(s->rules.n - node->first_rule);
  memset(c->given, 0, sizeof c->given);
  c->field = 0;
  c->node++;
  c->work += KEYWORD_UNITS;
}

/* ---- References ---- */

/* Returns the value that a step of a pointer leads to, or 0. */
static uint32_t follow_step(struct schema *s, uint32_t container, struct slice step) {
  const struct tape *tape = &s->tape;
  if (tape_type(tape, container) == JSON_OBJECT) {
    const uint32_t name = schema_find(s, container, step);
    return name != 0 ? name + 1 : 0;
  }
  size_t index;
  if (tape_type(tape, container) != JSON_ARRAY || !pointer_token_index(step, &index) ||
      index >= tape_size(tape, container))
    return 0;
  s->compiler->work += index;
  return tape_element(tape, container, index);
}

/* `fragment` is a JSON pointer, or the name of an anchor. */
static bool find_target(struct schema *s, struct slice fragment, uint32_t *target) {
  if (!pointer_is_valid(fragment)) {
    const uint32_t anchor = schema_find(s, ANCHORS, fragment);
    if (anchor != 0) *target = schema_node(s, anchor)->token;
    return anchor != 0;
  }
  struct bytes step = {0};
  bool is_found = true;
  *target = 0; /* An empty pointer leads to the whole schema. */
  while (fragment.n > 0 && is_found) {
    pointer_next_token(&fragment, &step);
    *target = follow_step(s, *target, slice_of_bytes(&step));
    is_found = *target != 0;
  }
  bytes_close(&step);
  return is_found && is_schema(&s->tape, *target);
}

static void resolve(struct schema *s, struct rule *rule) {
  struct compiler *c = s->compiler;
  const struct slice uri = tape_text(&s->tape, rule->operand);
  const char *hash = memchr(uri.at, '#', uri.n);
  const struct slice document = {uri.at, hash != NULL ? (size_t)(hash - uri.at) : uri.n};
  c->scratch.n = 0;
  /* A stray '%' stands for itself, as in "#/$defs/100%". */
  if (hash != NULL)
    percent_decode((struct slice){hash + 1, uri.n - document.n - 1}, PLUS_IS_PLUS, &c->scratch);
  c->work += KEYWORD_UNITS + 2 * uri.n;
  const bool is_id = s->translation != NULL && translation_find_id(s, uri, &rule->target);
  const char *problem = NULL;
  if (!is_id && document.n > 0 && !slice_equal(document, c->base))
    problem = "leads to another document, and nothing is fetched. Copy that schema into \"$defs\"";
  else if (!is_id && !find_target(s, slice_of_bytes(&c->scratch), &rule->target))
    problem = "leads to no schema. Write it like \"#/$defs/name\"";
  else if (s->translation != NULL)
    problem = translation_read_reference(s, rule->operand, rule->target);
  if (problem != NULL) {
    schema_refuse(s, "$ref", rule->operand, "The reference", "%s", problem);
    return;
  }
  add_node(s, KEYWORD_REF, rule->target);
  s->nodes.at[s->meanings[rule->target].node - 1].is_target = true;
}

/* Returns an $id below the top that may change where a reference leads, or 0. */
static uint32_t find_unsupported_id(const struct schema *s) {
  const struct translation *t = s->translation;
  if (t != NULL && t->has_local_reference && t->inner_name != 0) return t->inner_name;
  return s->compiler->has_references ? s->compiler->inner_id : 0;
}

/* ---- Subschemas that apply to the same value ---- */

static bool has_id(const struct schema *s, uint32_t container) {
  return container != 0 && schema_find(s, container, slice_of("id")) != 0;
}

static bool rule_names_id(const struct schema *s, const struct rule *rule) {
  const struct tape *tape = &s->tape;
  const uint32_t operand = rule->operand;
  switch (rule->keyword) {
  case KEYWORD_PROPERTIES:
  case KEYWORD_REQUIRED:
  case KEYWORD_DEPENDENT_SCHEMAS:
  case KEYWORD_CONST:
    return has_id(s, operand);
  case KEYWORD_DEPENDENT_REQUIRED:
  case KEYWORD_ENUM:
    for (uint32_t item = operand + 1; item < tape_next(tape, operand); item = tape_next(tape, item))
      if (tape_type(tape, item) >= JSON_ARRAY && has_id(s, item)) return true;
    return rule->keyword == KEYWORD_DEPENDENT_REQUIRED && has_id(s, operand);
  default:
    return false;
  }
}

static bool measure(struct schema *, uint32_t node, unsigned depth);

static bool add_reach(struct schema *s, struct reach *reach, const struct rule *rule, uint32_t subschema,
                      unsigned depth) {
  const uint32_t node = s->meanings[subschema].node - 1U;
  const struct reach *inner = &s->compiler->reaches[node];
  s->compiler->work += TOKEN_UNITS / 2;
  if (inner->is_open)
    return schema_refuse(s, "$ref", rule->operand, "The schema",
                         "is part of a loop of references that never moves on to a field or an item");
  if (depth < SCHEMA_CHAIN_MAX && !measure(s, node, depth + 1)) return false;
  if (depth == SCHEMA_CHAIN_MAX || depth + inner->chain > SCHEMA_CHAIN_MAX)
    return schema_refuse(s, "limit", rule->operand, "The schema",
                         "is in a chain of more than %d subschemas for one value", SCHEMA_CHAIN_MAX);
  if (reach->chain <= inner->chain) reach->chain = (uint8_t)(inner->chain + 1);
  reach->names_id |= inner->names_id;
  reach->branches += inner->branches;
  if (reach->branches <= SCHEMA_BRANCHES_MAX) return true;
  return schema_refuse(s, "limit", rule->operand, "The schema",
                       "applies more than %s subschemas to one value", GROUPED(SCHEMA_BRANCHES_MAX));
}

/* Fills in the node's reach. Returns false if it refuses the schema, for a loop or a limit. `depth` counts
 * the chain that has led to the node, and the node. */
static bool measure(struct schema *s, uint32_t index, unsigned depth) {
  const struct node *node = &s->nodes.at[index];
  struct reach *reach = &s->compiler->reaches[index];
  if (reach->chain != 0) return true;
  *reach = (struct reach){.branches = 1, .chain = 1, .is_open = true};
  for (uint32_t i = 0; i < node->n_rules; i++) {
    const struct rule *rule = &s->rules.at[node->first_rule + i];
    const enum keyword keyword = rule->keyword;
    const uint32_t operand = rule->operand, end = tape_next(&s->tape, operand);
    reach->names_id |= rule_names_id(s, rule);
    /* Only subschemas for the same value count. Recursion into fields or items ends with the document. */
    if (keyword == KEYWORD_REF) {
      if (!add_reach(s, reach, rule, rule->target, depth)) return false;
    } else if (keyword == KEYWORD_NOT) {
      if (!add_reach(s, reach, rule, operand, depth)) return false;
    } else if (keyword == KEYWORD_IF) {
      const uint32_t then = rule->condition.then, otherwise = rule->condition.otherwise;
      if (otherwise != 0 && !add_reach(s, reach, rule, otherwise, depth)) return false;
      if (then != 0 && !add_reach(s, reach, rule, then, depth)) return false;
      if (!add_reach(s, reach, rule, operand, depth)) return false;
    } else if (keyword == KEYWORD_DEPENDENT_SCHEMAS) {
      for (uint32_t name = operand + 1; name < end; name = tape_next(&s->tape, name + 1))
        if (!add_reach(s, reach, rule, name + 1, depth)) return false;
    } else if (keyword == KEYWORD_ALL_OF || keyword == KEYWORD_ANY_OF || keyword == KEYWORD_ONE_OF) {
      for (uint32_t item = operand + 1; item < end; item = tape_next(&s->tape, item))
        if (!add_reach(s, reach, rule, item, depth)) return false;
    }
  }
  reach->is_open = false;
  return true;
}

/* ---- The phases ---- */

static void compile_pattern(struct schema *s, uint32_t token) {
  struct compiler *c = s->compiler;
  c->scratch.n = 0;
  if (!patterns_add(&s->patterns, tape_text(&s->tape, token), &c->scratch, &c->work))
    schema_refuse(s, "pattern", token, "The pattern", "%s", bytes_text(&c->scratch));
}

static void step_translation(struct schema *s) {
  const struct translation *t = s->translation;
  const bool is_needed = t->is_needed || (t->has_inner_id && s->compiler->has_references);
  s->result = is_needed ? translation_write(s, &s->compiler->work) : SCHEMA_VALID;
  if (s->result == SCHEMA_INVALID)
    schema_refuse(s, "limit", 0, "The schema",
                  "has more than %s bytes or %d levels in draft 2020-12. Share repeated parts with \"$ref\"",
                  GROUPED(SCHEMA_BYTES_MAX), JSON_DEPTH_MAX);
}

static void refuse_alternatives(struct schema *s) {
  schema_refuse(s, "limit", 0, "The schema",
                "combines its alternatives in too many ways to be strict. Simplify its recursive parts, or "
                "declare it with strict=false");
}

/* Returns true when the field types are complete. */
static bool step_field_types(struct schema *s) {
  const enum schema_result result = type_builder_step(s->compiler->type_builder, &s->compiler->work);
  if (result == SCHEMA_INVALID && s->result == SCHEMA_MORE) refuse_alternatives(s);
  return result == SCHEMA_VALID;
}

/* Returns the schema for schema_for_filters(), not yet compiled, or NULL if `s` can serve itself. */
static struct schema *new_schema_for_filters(const struct schema *s) {
  if (!s->is_strict || s->is_table) return NULL;
  for (uint32_t i = 0; i < s->rules.n; i++) {
    if (s->rules.at[i].keyword != KEYWORD_ENUM && s->rules.at[i].keyword != KEYWORD_CONST) continue;
    struct schema *copy = schema_new_strict(slice_of_bytes(&s->text));
    copy->is_for_filters = true;
    return copy;
  }
  return NULL;
}

static uint64_t take_step(struct schema *);

/* Returns true when the schema for filters is complete, or has been given up. */
static bool step_for_filters(struct schema *s) {
  struct schema *copy = s->for_filters;
  s->compiler->work += take_step(copy);
  if (copy->result != SCHEMA_INVALID) return copy->result == SCHEMA_VALID;
  /* Only the listed values can have made the copy too large. A stored schema must compile all the same. */
  schema_release(copy);
  s->for_filters = NULL;
  return true;
}

/* Does a short piece of the current phase. A case returns to stay in its phase, and breaks to begin the next
 * one. Compiling ends as soon as s->result is set, which schema_refuse() does too. */
static void step(struct schema *s) {
  assert(s->result == SCHEMA_MORE);
  struct compiler *c = s->compiler;
  switch (c->phase) {
  case PHASE_COMPACT:
    c->work += translation_compact(s);
    if (s->text.n > SCHEMA_BYTES_MAX)
      schema_refuse(
          s, "limit", 0, "The schema",
          "has more than %s bytes without its white space. Share repeated parts with \"$ref\", or remove "
          "descriptions",
          GROUPED(SCHEMA_BYTES_MAX));
    if (s->translation->spaced.n > 0) return;
    tape_begin(&s->tape, slice_of_bytes(&s->text), false);
    break;
  case PHASE_READ:
    c->work += tape_step(&s->tape);
    if (!tape_is_complete(&s->tape)) return;
    begin_index(s);
    break;
  case PHASE_INDEX:
    index_token(s, c->token++);
    if (c->token < s->tape.tokens.n || s->result != SCHEMA_MORE) return;
    if (s->translation != NULL) translation_begin(s);
    add_node(s, KEYWORD_TYPE, 0);
    break;
  case PHASE_NODES:
    /* References wait until all anchors are known. One may lead to a place that has no node yet. */
    if (c->node < s->nodes.n)
      step_node(s);
    else if (find_unsupported_id(s) != 0)
      schema_refuse(
          s, "$id", find_unsupported_id(s), "The keyword",
          "is not supported below the top of a schema with references. Replace \"$id\" with \"$anchor\"");
    else if (c->references.n > 0)
      resolve(s, &s->rules.at[c->references.at[--c->references.n]]);
    else
      break;
    return;
  case PHASE_PATTERNS:
    if (s->patterns.list.n < c->patterns.n && !s->is_for_filters) {
      compile_pattern(s, c->patterns.at[s->patterns.list.n]);
      return;
    }
    patterns_finish(&s->patterns);
    c->reaches = memory_zalloc(s->nodes.n * sizeof *c->reaches);
    c->work += patterns_memory(&s->patterns) / 64;
    break;
  case PHASE_REACH:
    /* Inner nodes come last, so from the end most steps measure one node. */
    assert(c->node > 0);
    c->node--;
    if (!measure(s, c->node, 1)) return;
    if (c->node > 0) return;
    s->names_id = c->reaches[0].names_id;
    if (s->is_strict) c->type_builder = type_builder_new(s);
    break;
  case PHASE_FIELD_TYPES:
    if (s->is_strict && !step_field_types(s)) return;
    if (s->is_for_filters) s->result = SCHEMA_VALID;
    if (s->result == SCHEMA_MORE) s->for_filters = new_schema_for_filters(s);
    break;
  case PHASE_FOR_FILTERS:
    if (s->for_filters != NULL && !step_for_filters(s)) return;
    if (s->is_table) c->defaults_builder = defaults_builder_new(s);
    break;
  case PHASE_DEFAULTS:
    if (s->is_table && !defaults_builder_step(c->defaults_builder, &c->work)) return;
    break;
  case PHASE_REVIEW:
    if (s->is_strict) review_strict_schema(s, &c->work);
    if (s->result == SCHEMA_INVALID) return;
    /* The remaining phases are only for a schema that is being declared. */
    if (s->translation == NULL) s->result = SCHEMA_VALID;
    c->token = 0;
    break;
  case PHASE_WARN:
    note_feature(s, c->token);
    warn_of_keyword(s, c->token++, &c->work);
    if (c->token < s->tape.tokens.n) return;
    warn_of_empty_schema(s, &c->work);
    break;
  case PHASE_TRANSLATE:
    step_translation(s);
    return;
  }
  c->phase++;
}

static void end_compiling(struct schema *s) {
  struct compiler *c = s->compiler;
  if (c == NULL) return;
  free(c->references.at);
  free(c->patterns.at);
  free(c->reaches);
  type_builder_free(c->type_builder);
  defaults_builder_free(c->defaults_builder);
  bytes_close(&c->scratch);
  free(c);
  s->compiler = NULL;
}

/* Only the field types and the defaults can need much more work than the text suggests. */
static void check_total_work(struct schema *s) {
  const struct compiler *c = s->compiler;
  if (s->result != SCHEMA_MORE || c->work_max == 0 || c->total_work <= c->work_max) return;
  if (c->phase == PHASE_FIELD_TYPES || c->phase == PHASE_FOR_FILTERS) refuse_alternatives(s);
  if (c->phase == PHASE_DEFAULTS) refuse_costly_defaults(s);
}

/* Returns the step's work. */
static uint64_t take_step(struct schema *s) {
  s->compiler->work = 2;
  step(s);
  const uint64_t work = s->compiler->work;
  /* The earlier phases have limits of their own. */
  if (s->compiler->phase >= PHASE_FIELD_TYPES) s->compiler->total_work += work;
  check_total_work(s);
  if (s->result != SCHEMA_MORE) end_compiling(s);
  return work;
}

static struct schema *new_schema(struct slice text, struct translation *translation) {
  struct schema *s = memory_zalloc(sizeof *s);
  s->translation = translation;
  s->compiler = memory_zalloc(sizeof *s->compiler);
  text = json_trim(text);
  if (text.n > SCHEMA_BYTES_MAX && translation != NULL) {
    translation->spaced = text;
  } else if (text.n > SCHEMA_BYTES_MAX) {
    schema_refuse(s, "limit", 0, "The schema",
                  "has %s bytes, and may have at most %s. Share repeated parts with \"$ref\"",
                  GROUPED(text.n), GROUPED(SCHEMA_BYTES_MAX));
  } else {
    bytes_append_slice(&s->text, text);
    tape_begin(&s->tape, slice_of_bytes(&s->text), false);
    s->compiler->phase = PHASE_READ;
  }
  return schema_retain(s);
}

struct schema *schema_new(struct slice text) {
  return new_schema(text, NULL);
}

struct schema *schema_new_strict(struct slice text) {
  struct schema *s = new_schema(text, NULL);
  s->is_strict = true;
  return s;
}

struct schema *schema_new_table(struct slice text) {
  struct schema *s = schema_new_strict(text);
  s->is_table = true;
  return s;
}

void schema_limit_work(struct schema *s) {
  s->compiler->work_max = SCHEMA_COMPILE_UNITS + (uint64_t)SCHEMA_COMPILE_UNITS_PER_BYTE * s->text.n;
}

bool schema_is_table(const struct schema *s) {
  return s->is_table;
}

bool schema_has_timestamps(const struct schema *s) {
  return s->timestamps != NULL;
}

struct schema *schema_new_translating(struct slice text, bool allows_nullable) {
  struct translation *translation = memory_zalloc(sizeof *translation);
  translation->allows_nullable = allows_nullable;
  return new_schema(text, translation);
}

struct slice schema_translation(const struct schema *s) {
  return s->translation != NULL ? slice_of_bytes(&s->translation->text) : (struct slice){0};
}

enum schema_result schema_compile(struct schema *s, size_t *budget) {
  while (s->result == SCHEMA_MORE && *budget > 0) budget_spend(budget, (size_t)take_step(s));
  if (s->result != SCHEMA_MORE) end_compiling(s);
  return s->result;
}

struct schema *schema_retain(struct schema *s) {
  s->references++;
  return s;
}

size_t schema_references(const struct schema *s) {
  return s->references;
}

void schema_release(struct schema *s) {
  if (s == NULL || --s->references > 0) return;
  end_compiling(s);
  bytes_close(&s->text);
  tape_close(&s->tape);
  free(s->meanings);
  free(s->nodes.at);
  free(s->rules.at);
  patterns_close(&s->patterns);
  free(s->slots);
  free(s->field_types.at);
  free(s->edges.at);
  bytes_close(&s->lost_time);
  schema_release(s->for_filters);
  free(s->automatic.at);
  free(s->field_subschemas.at);
  free(s->constants.at);
  bytes_close(&s->defaults);
  if (s->timestamps != NULL) json_paths_close(s->timestamps);
  free(s->timestamps);
  free(s->old_fields.at);
  trail_close(&s->refused);
  bytes_close(&s->refusal);
  if (s->translation != NULL) {
    free(s->translation->edits);
    bytes_close(&s->translation->text);
    free(s->translation);
  }
  for (uint32_t i = 0; i < s->warnings.n; i++) {
    bytes_close(&s->warnings.at[i].path);
    bytes_close(&s->warnings.at[i].detail);
  }
  free(s->warnings.at);
  free(s);
}

struct schema_fault schema_refusal(const struct schema *s) {
  return (struct schema_fault){trail_pointer(&s->refused), s->refused_rule, slice_of_bytes(&s->refusal)};
}

size_t schema_memory(const struct schema *s) {
  const struct compiler *c = s->compiler;
  size_t bytes = sizeof *s + s->text.capacity + tape_memory(&s->tape) + ARRAY_BYTES(s->nodes) +
                 ARRAY_BYTES(s->rules) + patterns_memory(&s->patterns) + trail_memory(&s->refused) +
                 s->refusal.capacity + ARRAY_BYTES(s->field_types) + ARRAY_BYTES(s->edges) +
                 s->lost_time.capacity + ARRAY_BYTES(s->automatic) + ARRAY_BYTES(s->field_subschemas) +
                 ARRAY_BYTES(s->constants) + s->defaults.capacity + ARRAY_BYTES(s->old_fields);
  if (s->for_filters != NULL) bytes += schema_memory(s->for_filters);
  if (s->timestamps != NULL) bytes += sizeof *s->timestamps;
  if (s->slots != NULL)
    bytes += (s->slot_mask + 1) * sizeof *s->slots + s->tape.tokens.n * sizeof *s->meanings;
  if (s->translation != NULL)
    bytes += sizeof *s->translation + s->translation->text.capacity + s->tape.tokens.n * sizeof(struct edit);
  for (uint32_t i = 0; i < s->warnings.n; i++)
    bytes += s->warnings.at[i].path.capacity + s->warnings.at[i].detail.capacity;
  if (c != NULL)
    bytes += sizeof *c + ARRAY_BYTES(c->references) + ARRAY_BYTES(c->patterns) + c->scratch.capacity +
             s->nodes.n * sizeof *c->reaches + type_builder_memory(c->type_builder) +
             defaults_builder_memory(c->defaults_builder);
  return bytes;
}

/* A compiled schema. The schema's text is on a tape, and each subschema is a *node* with a list of rules. A
 * rule refers to the tape for its operands. compile.c makes all this, rules.c runs the rules, and
 * violation.c puts a broken rule into words. */
#ifndef CORACLE_SCHEMA_INTERNAL_H
#define CORACLE_SCHEMA_INTERNAL_H

#include "schema/arithmetic.h"
#include "schema/completion.h"
#include "schema/formats.h"
#include "schema/pattern.h"
#include "schema/tape.h"

/* ---- Keywords ---- */

/* A set of types has the bit 1 << json_type for each, and one more for whole numbers. */
enum {
  TYPE_NULL = 1 << JSON_NULL,
  TYPE_BOOLEAN = 1 << JSON_FALSE | 1 << JSON_TRUE,
  TYPE_NUMBER = 1 << JSON_NUMBER,
  TYPE_STRING = 1 << JSON_STRING,
  TYPE_ARRAY = 1 << JSON_ARRAY,
  TYPE_OBJECT = 1 << JSON_OBJECT,
  TYPE_INTEGER = 2 * TYPE_OBJECT,
  TYPE_ANY = TYPE_INTEGER - 1,
};

/* Each row has the keyword, the form of its value, and the types that its rule applies to. Rules run in this
 * order. A keyword without types has no rule of its own: it belongs to another one, or checks nothing. */
#define KEYWORDS(X)                                                                                          \
  X(TYPE, "type", TYPES, 0)                                                                                  \
  X(CONST, "const", ANY, TYPE_ANY)                                                                           \
  X(ENUM, "enum", VALUES, TYPE_ANY)                                                                          \
  X(MINIMUM, "minimum", NUMBER, TYPE_NUMBER)                                                                 \
  X(EXCLUSIVE_MINIMUM, "exclusiveMinimum", NUMBER, TYPE_NUMBER)                                              \
  X(MAXIMUM, "maximum", NUMBER, TYPE_NUMBER)                                                                 \
  X(EXCLUSIVE_MAXIMUM, "exclusiveMaximum", NUMBER, TYPE_NUMBER)                                              \
  X(MULTIPLE_OF, "multipleOf", NUMBER, TYPE_NUMBER)                                                          \
  X(MIN_LENGTH, "minLength", COUNT, TYPE_STRING)                                                             \
  X(MAX_LENGTH, "maxLength", COUNT, TYPE_STRING)                                                             \
  X(PATTERN, "pattern", STRING, TYPE_STRING)                                                                 \
  X(MIN_ITEMS, "minItems", COUNT, TYPE_ARRAY)                                                                \
  X(MAX_ITEMS, "maxItems", COUNT, TYPE_ARRAY)                                                                \
  X(PREFIX_ITEMS, "prefixItems", SCHEMA_LIST, 0)                                                             \
  X(ITEMS, "items", SCHEMA, TYPE_ARRAY)                                                                      \
  X(CONTAINS, "contains", SCHEMA, TYPE_ARRAY)                                                                \
  X(MIN_CONTAINS, "minContains", COUNT, 0)                                                                   \
  X(MAX_CONTAINS, "maxContains", COUNT, 0)                                                                   \
  X(UNIQUE_ITEMS, "uniqueItems", BOOLEAN, TYPE_ARRAY)                                                        \
  X(MIN_PROPERTIES, "minProperties", COUNT, TYPE_OBJECT)                                                     \
  X(MAX_PROPERTIES, "maxProperties", COUNT, TYPE_OBJECT)                                                     \
  X(PROPERTY_NAMES, "propertyNames", SCHEMA, TYPE_OBJECT)                                                    \
  X(PROPERTIES, "properties", SCHEMA_MAP, TYPE_OBJECT)                                                       \
  X(PATTERN_PROPERTIES, "patternProperties", SCHEMA_MAP, 0)                                                  \
  X(ADDITIONAL_PROPERTIES, "additionalProperties", SCHEMA, 0)                                                \
  X(REQUIRED, "required", NAMES, TYPE_OBJECT)                                                                \
  X(DEPENDENT_REQUIRED, "dependentRequired", NAMES_MAP, TYPE_OBJECT)                                         \
  X(DEPENDENT_SCHEMAS, "dependentSchemas", SCHEMA_MAP, TYPE_OBJECT)                                          \
  X(REF, "$ref", STRING, TYPE_ANY)                                                                           \
  X(ALL_OF, "allOf", SCHEMA_LIST, TYPE_ANY)                                                                  \
  X(ANY_OF, "anyOf", SCHEMA_LIST, TYPE_ANY)                                                                  \
  X(ONE_OF, "oneOf", SCHEMA_LIST, TYPE_ANY)                                                                  \
  X(NOT, "not", SCHEMA, TYPE_ANY)                                                                            \
  X(IF, "if", SCHEMA, TYPE_ANY)                                                                              \
  X(THEN, "then", SCHEMA, 0)                                                                                 \
  X(ELSE, "else", SCHEMA, 0)                                                                                 \
  X(UNEVALUATED_ITEMS, "unevaluatedItems", SCHEMA, TYPE_ARRAY)                                               \
  X(UNEVALUATED_PROPERTIES, "unevaluatedProperties", SCHEMA, TYPE_OBJECT)                                    \
  X(DEFS, "$defs", SCHEMA_MAP, 0)                                                                            \
  X(DEFINITIONS, "definitions", SCHEMA_MAP, 0)                                                               \
  X(SCHEMA, "$schema", STRING, 0)                                                                            \
  X(ID, "$id", STRING, 0)                                                                                    \
  X(ANCHOR, "$anchor", STRING, 0)                                                                            \
  X(DYNAMIC_ANCHOR, "$dynamicAnchor", STRING, 0)                                                             \
  X(DYNAMIC_REF, "$dynamicRef", UNSUPPORTED, 0)                                                              \
  X(RECURSIVE_REF, "$recursiveRef", UNSUPPORTED, 0)                                                          \
  X(DEPENDENCIES, "dependencies", UNSUPPORTED, 0)                                                            \
  X(ADDITIONAL_ITEMS, "additionalItems", UNSUPPORTED, 0)

enum __attribute__((packed)) keyword {
#define X(id, name, form, types) KEYWORD_##id,
  KEYWORDS(X)
#undef X
      KEYWORDS_COUNT,
  /* This rule has no keyword. It checks a field with a constant before the others, so that an alternative
   * which is not meant fails early, and for the right reason. */
  KEYWORD_TAG,
  KEYWORD_UUID, /* This is "format", which is otherwise a note (formats.h). */
  KEYWORD_NONE,
};

const char *keyword_name(enum keyword);

/* ---- Nodes and rules ---- */

/* Tokens are those of the schema's tape. Token 0 is the whole schema, so as an operand it means "none". */
struct rule {
  enum keyword keyword;
  uint8_t types;    /* The rule skips values of other types. */
  uint32_t operand; /* the keyword's value; for a tag, the field's name */
  union {
    double estimate; /* for minimum and its like: number_estimate() of the operand */
    uint32_t count;  /* for minLength and its like; for required, the number of different names */
    uint32_t target; /* for $ref: the subschema */
    uint32_t prefix; /* for items: the value of prefixItems */
    struct divisor divisor;
    struct {
      uint32_t min, max;
    } contains;
    struct {
      uint32_t patterns, additional;
    } properties;
    struct {
      uint32_t then, otherwise;
    } condition;
  };
};

struct node {
  uint32_t token, first_rule;
  uint8_t n_rules;
  uint8_t types;         /* The schema `false` allows none. */
  uint8_t tracked_types; /* Values of these types meet unevaluatedItems or unevaluatedProperties here. */
  bool is_target;        /* A $ref leads here. */
  uint16_t kinds;        /* In a strict schema, it allows these together with its subschemas. */
};

/* The compiler records here which node or pattern a token stands for. */
struct meaning {
  uint16_t node;          /* A subschema or its anchor has 1 + the index of the node. */
  uint16_t pattern;       /* A pattern has its index in schema.patterns. */
  bool is_required;       /* This name in `properties` is also in `required`. */
  bool is_placed;         /* This value of a table's "x-" keyword is where it can act. */
  bool is_forbidden_null; /* This default is null, and breaks a rule. */
  enum __attribute__((packed)) ignored {
    IGNORED_NOT,
    IGNORED_UNKNOWN,
    IGNORED_FOR_TYPE,
    IGNORED_WITHOUT_IF,
    IGNORED_WITHOUT_THEN,
    IGNORED_WITHOUT_CONTAINS,
    IGNORED_WITHOUT_TUPLE,
    IGNORED_BESIDE_ITEMS, /* "items" describes every element, and leaves no additional ones */
  } ignored;              /* This name of a subschema checks nothing, for that reason. */
};

struct type_edge {
  uint16_t name;       /* the token of a field's name, or 0 */
  uint16_t field_type; /* The edge leads here. */
  uint16_t automatic;  /* 1 + its index among the automatic fields of its object, or 0 */
  uint16_t next : 15;  /* The schema lists this field next. It counts from the first edge of the object. */
  bool is_nullable : 1;
};

#define TIMESTAMP_KEYWORD "x-timestamp"
enum __attribute__((packed)) timestamp {
  TIMESTAMP_NONE,
  TIMESTAMP_CREATED,
  TIMESTAMP_UPDATED,
  TIMESTAMP_DEFAULT
};

/* An *automatic field* is one that a table adds if it is missing: with a time, its default, or null. */
struct automatic_field {
  uint32_t name, given_default; /* tokens; the second may be 0 */
  uint32_t edge;
  uint32_t first_subschema, n_subschemas; /* in schema.field_subschemas; the default must fit them */
  enum timestamp timestamp;
  bool needs_null; /* It is required and nullable. */

  bool is_ready;                      /* defaults.c has set the fields below. */
  uint8_t timestamp_path;             /* in schema.timestamps */
  uint8_t levels;                     /* of arrays and objects in the value */
  uint32_t value_offset, value_bytes; /* in schema.defaults; the value may be empty */
};

struct old_field {
  struct slice text;
  uint32_t name, new_name; /* tokens; the second is 0 if the field is removed */
};

struct warning {
  uint32_t name;             /* of the ignored keyword, or 0 */
  bool is_void;              /* It is about a rule that does nothing. */
  struct bytes path, detail; /* owned */
};

/* Anchors, patterns and ids are in the hash table too, as if these were their containers. */
enum { ANCHORS = UINT16_MAX, PATTERNS = UINT16_MAX - 1, IDS = UINT16_MAX - 2 };

_Static_assert(SCHEMA_BYTES_MAX / 2 < UINT16_MAX - 2, "tokens, nodes and patterns have 16-bit numbers");

struct schema {
  size_t references;
  enum schema_result result;
  struct compiler *compiler; /* owned; NULL once there is a result */
  struct bytes text;
  struct tape tape;
  struct meaning *meanings; /* by token */
  ARRAY_OF(struct node) nodes;
  ARRAY_OF(struct rule) rules;
  struct patterns patterns;
  bool names_id;

  /* This hash table has each name of an object and each string of an array, by its container and its text.
   * It never grows, and its slots have four bytes, so that a validation finds it in the processor's cache. */
  struct slot {
    uint16_t container, token;
  } * slots;
  uint32_t slot_mask;
  uint64_t hash_key;

  bool is_strict;
  ARRAY_OF(struct field_type) field_types;
  ARRAY_OF(struct type_edge) edges;
  struct bytes lost_time;     /* the quoted path for schema_warn_of_lost_time(), or empty */
  struct schema *for_filters; /* owned; see schema_for_filters(). NULL if this schema serves itself */
  bool is_for_filters;        /* Another schema has this one as `for_filters`. */

  bool is_table;
  ARRAY_OF(struct automatic_field) automatic;
  ARRAY_OF(uint16_t) field_subschemas;
  ARRAY_OF(uint16_t) constants;  /* tokens; those of a field type are in the order of constant_compare() */
  struct bytes defaults;         /* the completed values of the automatic fields */
  struct json_paths *timestamps; /* owned; NULL if there are none */

  bool has_formats;
  bool is_extended;
  uint32_t serial;                       /* the value of "x-serial", or 0 */
  ARRAY_OF(struct old_field) old_fields; /* sorted by their texts */

  struct trail refused;
  const char *refused_rule;
  struct bytes refusal;

  struct translation *translation; /* owned; only schema_new_translating() makes it */
  ARRAY_OF(struct warning) warnings;
  uint32_t features[SCHEMA_FEATURES]; /* the name of the first keyword of each, or 0 */
};

static inline struct slice without_hash(struct slice uri) {
  return (struct slice){uri.at, uri.n - (uri.n > 0 && uri.at[uri.n - 1] == '#')};
}

static inline const struct node *schema_node(const struct schema *schema, uint32_t token) {
  return &schema->nodes.at[schema->meanings[token].node - 1];
}

static inline uint64_t hash_word(uint64_t hash, uint64_t word) {
  hash = (hash ^ word) * UINT64_C(0x9e3779b97f4a7c15);
  return hash ^ hash >> 32;
}

/* Returns the slot with that name or string of the container, or else the empty slot where it belongs. */
static inline struct slot *schema_slot(const struct schema *schema, uint32_t container, struct slice text) {
  uint64_t hash = hash_word(schema->hash_key, (uint64_t)container << 32 | text.n), word = 0;
  if (text.n >= sizeof word) {
    for (size_t i = 0; i + sizeof word < text.n; i += sizeof word) {
      memcpy(&word, text.at + i, sizeof word);
      hash = hash_word(hash, word);
    }
    memcpy(&word, text.at + text.n - sizeof word, sizeof word);
  } else {
    for (size_t i = 0; i < text.n; i++) word = word << 8 | (uint8_t)text.at[i];
  }
  for (hash = hash_word(hash_word(hash, word), 0);; hash++) {
    struct slot *slot = &schema->slots[hash & schema->slot_mask];
    if (slot->token == 0 ||
        (slot->container == container && slice_equal(tape_text(&schema->tape, slot->token), text)))
      return slot;
  }
}

/* Returns the first token in the container with that name or string, or 0. */
static inline uint32_t schema_find(const struct schema *schema, uint32_t container, struct slice text) {
  return text.n < schema->text.n ? schema_slot(schema, container, text)->token : 0;
}

/* Returns the value of a subschema's keyword, or 0. */
static inline uint32_t schema_keyword(const struct schema *schema, uint32_t subschema, const char *keyword) {
  const uint32_t name = schema_find(schema, subschema, slice_of(keyword));
  return name != 0 ? name + 1 : 0;
}

static inline bool schema_string_is(const struct schema *schema, uint32_t token, const char *text) {
  return tape_type(&schema->tape, token) == JSON_STRING && slice_is(tape_text(&schema->tape, token), text);
}

/* Returns a rule without operands if the subschema has none for that keyword. */
const struct rule *schema_rule(const struct schema *, uint32_t subschema, enum keyword);

/* Ends compiling with the sentence "SUBJECT at PLACE PREDICATE." Returns false. */
__attribute__((format(printf, 5, 6))) bool schema_refuse(struct schema *, const char *rule, uint32_t token,
                                                         const char *subject, const char *predicate, ...);

/* ---- Field types: type_builder.c and field_types.c ---- */

/* schema.field_types begins with these four. */
enum { FIELD_TYPE_NOTHING, FIELD_TYPE_FREE, FIELD_TYPE_ID, FIELD_TYPE_DOCUMENT };
enum last_edge { EDGE_LATER_ELEMENTS, EDGE_ANY_ELEMENT, EDGE_OTHER_FIELDS, LAST_EDGES };

/* A field type's fields are in this order. */
static inline int field_names_compare(struct slice a, struct slice b) {
  return a.n != b.n ? (a.n > b.n) - (a.n < b.n) : slice_compare(a, b);
}

static inline unsigned types_of_kinds(unsigned kinds) {
  return (kinds & TYPE_ANY) | ((kinds & KIND_STRING) != 0 ? TYPE_STRING : 0);
}

/* Compares a constant of the schema with a value. Neither is an array or an object. */
int constant_compare(const struct tape *, uint32_t constant, enum json_type, struct slice text,
                     bool ignores_case);
/* Returns the edge of a field, counted from the first edge of its object. */
uint32_t edge_of_field(const struct schema *, const struct field_type *, struct slice name);
const struct field_type *field_type_of_other_fields(const struct schema *, const struct field_type *);

/* The schema's nodes and rules must be complete. A step returns SCHEMA_INVALID if the field types exceed
 * a limit, or if it has refused the schema. */
struct type_builder *type_builder_new(struct schema *);
enum schema_result type_builder_step(struct type_builder *, uint64_t *work);
size_t type_builder_memory(const struct type_builder *); /* These two accept NULL. */
void type_builder_free(struct type_builder *);

/* To begin a walk, set the field type of the whole value, and zero `token` and `depth`. The walk is over when
 * `token` reaches the end of the tape. */
struct type_walk {
  const struct field_type *field_type; /* of the last value */
  uint32_t token, depth;
  bool checks_only_removals; /* of a merge patch */
  struct type_level {
    const struct field_type *field_type;
    uint32_t container, index; /* of the next element, or of the edge of the likely next field */
    struct type_edge edge;     /* to the current field; all zero in an array */
  } levels[JSON_DEPTH_MAX];
};

/* Checks the next value, without its parts. If it does not fit, this returns false and stays at its token. */
bool type_walk_step(struct type_walk *, const struct schema *, const struct tape *, uint64_t *work);

/* The completer makes its own step from these parts. The first moves to the next value of the innermost
 * level, and finds its field type. The last moves into that value, or behind it. */
void type_walk_arrive(struct type_walk *, const struct schema *, const struct tape *, uint64_t *work);
bool type_walk_fits(const struct type_walk *, const struct schema *, const struct tape *, uint64_t *work);
void type_walk_advance(struct type_walk *, const struct schema *, const struct tape *, bool enters);

static inline bool type_walk_is_at_end_of_level(const struct type_walk *walk, const struct tape *tape) {
  return walk->depth > 0 && walk->token == tape->tokens.at[walk->levels[walk->depth - 1].container].end;
}

/* ---- A table's defaults and timestamps: defaults.c ---- */

static inline struct slice automatic_value(const struct schema *schema, const struct automatic_field *field) {
  return (struct slice){(const char *)schema->defaults.data + field->value_offset, field->value_bytes};
}

/* The field types must be complete. A step returns true when all is done, and may refuse the schema. */
struct defaults_builder *defaults_builder_new(struct schema *);
bool defaults_builder_step(struct defaults_builder *, uint64_t *work);
size_t defaults_builder_memory(const struct defaults_builder *); /* These two accept NULL. */
void defaults_builder_free(struct defaults_builder *);
void refuse_misplaced_timestamp(struct schema *, uint32_t value);
void refuse_costly_defaults(struct schema *);

/* Begins to complete a default, and to check it against one subschema, while the schema is being compiled. */
void validator_begin_default(struct schema_validator *, const struct schema *, const struct field_type *,
                             uint32_t subschema, struct slice value, size_t bytes_max);

/* ---- UUIDs and microseconds: formats.c ---- */

/* These read the value of "format" and of "x-digits". */
bool value_names_uuid(const struct schema *, uint32_t value);
bool value_names_microseconds(const struct schema *, uint32_t value);
/* These return that value if the subschema has it and it acts, and otherwise 0. */
uint32_t subschema_uuid_format(const struct schema *, uint32_t subschema);
uint32_t subschema_microseconds(const struct schema *, uint32_t subschema);
/* Returns true if a table's subschema has "x-digits": 3, even as a note. */
bool subschema_names_milliseconds(const struct schema *, uint32_t subschema);
void refuse_misplaced_digits(struct schema *, uint32_t value);
void refuse_mixed_digits(struct schema *);
/* Checks an unknown keyword of a table with formats. It may refuse the schema. */
void formats_check_keyword(struct schema *, uint32_t name);

/* ---- Warnings: warnings.c and review.c ---- */

/* Adds the warnings of a strict schema. It may still refuse a table's timestamp. */
void review_strict_schema(struct schema *, uint64_t *work);
/* Adds a warning if the token is an ignored keyword, and the first with its name. */
void warn_of_keyword(struct schema *, uint32_t name, uint64_t *work);
/* Records the token if it is the first keyword of a feature. */
void note_feature(struct schema *, uint32_t name);
void warn_of_empty_schema(struct schema *, uint64_t *work);

/* ---- Violations: violation.c ---- */

struct violation {
  enum __attribute__((packed)) violation_kind {
    VIOLATION_RULE,
    VIOLATION_FORBIDDEN,  /* The keyword has applied the schema `false`. */
    VIOLATION_FIELD_TYPE, /* `numbers` has the value's field type and, for a field, that of its object. */
    VIOLATION_NUMBER_LIMIT,
    VIOLATION_WORK_LIMIT,
    /* The completed document would pass a limit. For the size, `numbers` has that limit. */
    VIOLATION_SIZE,
    VIOLATION_DEPTH,
    VIOLATION_MEMBERS,
    VIOLATION_DEFAULT_NOT_READY, /* Only compiling meets this. `numbers` has the automatic field. */
  } kind;
  bool converts_times; /* for a field type: a time need not have the stored form */
  bool keeps_digits;   /* for a field type: as in struct completion */
  enum keyword keyword;
  uint8_t types;    /* for type: those that are allowed */
  uint32_t tagged;  /* If the value is the tag of an object, this is 1 + the object's token. */
  uint32_t value;   /* a token of the document */
  uint32_t operand; /* a token of the schema: the keyword's value, or the name of a missing field */
  /* uniqueItems has two indexes here, oneOf two alternatives, minContains and maxContains their limit,
   * dependentRequired the name that requires, and additionalProperties the value of `properties`. */
  uint32_t numbers[2];
};

/* Describes the value at which the walk has stopped. */
struct violation type_walk_violation(const struct type_walk *, const struct schema *, const struct tape *);
/* After SCHEMA_INVALID. */
const struct violation *validator_violation(const struct schema_validator *);

/* `trail` leads to the violation's value, and is extended to a missing field. Returns the name of the rule.
 * With `is_part`, the tape has less than a document: a default, or a value of a filter or a patch. */
const char *violation_describe(const struct violation *, const struct schema *, const struct tape *document,
                               bool is_part, struct trail *trail, struct bytes *detail);

#endif

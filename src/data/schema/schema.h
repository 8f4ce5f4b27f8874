/* Validates JSON texts against a JSON Schema of draft 2020-12. A schema is compiled once, and then checks any
 * number of documents. Both go in slices, in the units of json_checker_step():
 *
 *     struct schema *schema = schema_new(text);
 *     while (schema_compile(schema, &budget) == SCHEMA_MORE) ...             // next turn: a new budget
 *     struct schema_validator *validator = schema_validator_new(seed);
 *     schema_validator_begin(validator, schema, document);
 *     while (schema_validator_step(validator, &budget) == SCHEMA_MORE) ...
 *
 * Numbers are compared exactly. A document's top-level `id` is ignored unless the schema names it. A schema
 * with a keyword that we cannot check is refused, so an answer is never wrong. No result depends on the size
 * of the slices or on the seed.
 *
 * A strict schema also has field types (field_types.h), and completes documents (completion.h). An extended
 * table first removes and renames the fields of a stored version (migration.h).
 *
 * fuzz_schema.c and fuzz_completion.c compare the validator with recursive models. patterns.test.js compares
 * it with Node.js on random patterns, and zod.test.js with zod and ajv on random documents. */
#ifndef CORACLE_SCHEMA_SCHEMA_H
#define CORACLE_SCHEMA_SCHEMA_H

#include "json/text.h"

enum {
  SCHEMA_BYTES_MAX = 64 * 1024,
  /* These two limit the subschemas that apply to one value, through $ref, allOf and the like. */
  SCHEMA_CHAIN_MAX = 64,
  SCHEMA_BRANCHES_MAX = 100000,

  /* A pattern has about one step for each character, class and operator, with its counts written out. */
  SCHEMA_PATTERN_BYTES_MAX = 4096,
  SCHEMA_PATTERN_STEPS_MAX = 10000,
  SCHEMA_PATTERNS_STEPS_MAX = 60000, /* All different patterns of a schema count together. */
  SCHEMA_LOOKAROUNDS_MAX = 12,
  SCHEMA_GROUP_DEPTH_MAX = 32,

  /* These apply to the numbers of a schema, and to those of a document whose value a rule needs. */
  SCHEMA_NUMBER_BYTES_MAX = 1000,
  SCHEMA_EXPONENT_DIGITS_MAX = 15,
  SCHEMA_DIVISOR_DIGITS_MAX = 18, /* multipleOf may have this many significant digits. */

  /* A check may take this many units for each byte of the document, and of 64 KiB more. */
  SCHEMA_WORK_MAX = 256,

  /* Compiling a new schema may take this many units, and that many more for each of its bytes. */
  SCHEMA_COMPILE_UNITS = 2 * 1024 * 1024,
  SCHEMA_COMPILE_UNITS_PER_BYTE = 1024,

  SCHEMA_IGNORED_MAX = 20, /* So many different keywords get a warning. */
};

enum schema_result {
  SCHEMA_MORE, /* the budget is used up, and there is more to do */
  SCHEMA_VALID,
  SCHEMA_INVALID,
};

/* Why a schema or a document is invalid. The texts are UTF-8, and are not escaped for JSON. */
struct schema_fault {
  struct slice path;   /* a JSON pointer into the schema or document; it names a missing field too */
  const char *rule;    /* the keyword, such as "required"; static */
  struct slice detail; /* whole sentences, which name the place */
};

/* ---- Schemas ---- */

/* `text` has passed json_check(), and is copied. The caller holds the first reference. */
struct schema *schema_new(struct slice text);
/* Like schema_new(), but compiling also makes the field types (field_types.h), which documents must fit too.
 */
struct schema *schema_new_strict(struct slice text);
struct schema *schema_retain(struct schema *);
size_t schema_references(const struct schema *);
void schema_release(struct schema *); /* accepts NULL */

/* Call this before compiling a schema that is not stored yet. It is then refused as soon as it needs more
 * work than its size warrants. A stored schema has only the higher limits under which it was accepted. */
void schema_limit_work(struct schema *);

/* Any budget but 0 makes progress. Several callers may take turns. Once there is a result, each call returns
 * it at no cost. */
enum schema_result schema_compile(struct schema *, size_t *budget);
/* After SCHEMA_INVALID. The texts live as long as the schema. */
struct schema_fault schema_refusal(const struct schema *);
/* Returns the bytes of memory that the schema holds. */
size_t schema_memory(const struct schema *);

/* ---- Schemas as their authors write them ---- */

/* Like schema_new(), but compiling also takes older drafts and any amount of white space, and collects
 * warnings. With `allows_nullable`, OpenAPI's "nullable" allows null. `text` must stay until there is a
 * result. */
struct schema *schema_new_translating(struct slice text, bool allows_nullable);
/* After SCHEMA_VALID. Returns the text for schema_new(), or an empty one if that takes the original. A schema
 * that has a translation cannot check documents itself. */
struct slice schema_translation(const struct schema *);
/* After SCHEMA_VALID. Returns false behind the last warning. `path` points to the first place of an ignored
 * keyword, or is empty. The texts live as long as the schema. A strict schema has warnings of its own. */
bool schema_warning(const struct schema *, size_t index, struct slice *path, struct slice *detail);
/* After SCHEMA_VALID. Returns the first warning about a rule that does nothing, or false if there is none. */
bool schema_find_void_rule(const struct schema *, struct schema_fault *);

/* The keywords whose effect depends on how the schema is declared. */
enum schema_feature {
  FEATURE_DEFAULT,
  FEATURE_TIME,         /* "format":"date-time" */
  FEATURE_TIMESTAMP,    /* "x-timestamp" */
  FEATURE_EXTENSION,    /* extensions.h */
  FEATURE_MICROSECONDS, /* this and the next: formats.h */
  FEATURE_UUID,
  SCHEMA_FEATURES,
};

/* After SCHEMA_VALID of schema_new_translating(). Appends a JSON pointer to the feature's first keyword, or
 * returns false if the schema has none. `path` may be NULL. */
bool schema_find_feature(const struct schema *, enum schema_feature, struct bytes *path);
/* Likewise returns true if a plain schema would take a part of this one for a note, against appearances. */
bool schema_needs_level(const struct schema *);

/* ---- Documents ---- */

/* A validator checks one document at a time. Reusing it saves its allocations. `seed` is as for json_check(),
 * and is copied. */
struct schema_validator *schema_validator_new(const uint8_t seed[JSON_SEED_BYTES]);
void schema_validator_free(struct schema_validator *); /* accepts NULL */

/* Abandons any earlier document. The schema has compiled as valid. The document has passed json_check(), and
 * is trimmed. Both must stay in place until the last step. */
void schema_validator_begin(struct schema_validator *, const struct schema *, struct slice document);
/* Any budget but 0 makes progress. A document that needs too much work is invalid, with the rule "limit". */
enum schema_result schema_validator_step(struct schema_validator *, size_t *budget);
/* After SCHEMA_INVALID: the first violation. The texts live until the validator begins again or is freed. */
struct schema_fault schema_violation(const struct schema_validator *);
/* Returns the bytes of memory that the validator holds. */
size_t schema_validator_memory(const struct schema_validator *);

#endif

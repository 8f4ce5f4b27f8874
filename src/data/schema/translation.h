/* Translates a schema of an older draft, or of OpenAPI 3.0, into draft 2020-12.
 *
 * The compiler reads the text as its author wrote it, so refusals name the author's places. It asks here what
 * each keyword means, and the answer is noted as an *edit* of that token. At the end the tape is written out
 * with its edits. Only that text is stored, so every release with schemas reads it, and gives it one meaning.
 */
#ifndef CORACLE_SCHEMA_TRANSLATION_H
#define CORACLE_SCHEMA_TRANSLATION_H

#include "schema/internal.h"

#define CURRENT_DRAFT_URI "https://json-schema.org/draft/2020-12/schema"

/* A schema without "$schema" is of draft 2020-12, but may use the older forms that this draft forbids. */
enum draft { DRAFT_4, DRAFT_6, DRAFT_7, DRAFT_2019, DRAFT_UNNAMED, DRAFT_2020, DRAFT_UNKNOWN };

struct edit {
  enum __attribute__((packed)) {
    EDIT_NONE,
    EDIT_DROP,      /* This name is left out with its value. */
    EDIT_RENAME,    /* This name becomes `keyword`. */
    EDIT_DRAFT,     /* This string becomes CURRENT_DRAFT_URI. */
    EDIT_REFERENCE, /* This string becomes a pointer to `target`. */
    EDIT_NULLABLE,  /* This subschema gets null as an alternative. */
  } kind;
  enum keyword keyword;
  uint16_t target;   /* An $id, and a $ref until it is resolved, have their own subschema here. */
  bool is_ambiguous; /* Different subschemas have this $id. */
};

struct translation {
  bool allows_nullable;
  bool is_needed; /* The text cannot be stored as it is. */
  enum draft draft;
  struct edit *edits; /* by token; owned */
  bool has_contains, has_unevaluated_items, has_inner_id, has_local_reference;
  uint32_t inner_name; /* an $id below the top that is no fragment; "#" has another meaning within it */

  struct slice spaced; /* the rest of a text that is too long with its white space; not owned */
  bool is_in_string, is_escaped;

  struct bytes text; /* the result; owned */
  uint32_t token;    /* Writing continues here. */
  uint32_t n_open, open[JSON_DEPTH_MAX];
  unsigned depth; /* of the result */
};

/* Moves a part of translation.spaced to the schema's text, without white space. Returns the units of work. */
size_t translation_compact(struct schema *);
/* The schema's names must be indexed by now. */
void translation_begin(struct schema *);
/* Changes *keyword to what the field means in draft 2020-12. KEYWORDS_COUNT stands for an unknown name, and
 * KEYWORD_NONE for a field that the compiler must skip. Returns NULL, or the predicate of a refusal. */
const char *translation_read_field(struct schema *, uint32_t object, uint32_t name, enum keyword *keyword,
                                   uint64_t *work);
/* Finds the subschema whose $id is exactly this reference. */
bool translation_find_id(const struct schema *, struct slice uri, uint32_t *target);
/* Notes where the value of a $ref leads. Returns NULL, or the predicate of a refusal. */
const char *translation_read_reference(struct schema *, uint32_t reference, uint32_t target);
/* Writes one token. SCHEMA_INVALID: the result is too long or too deep. */
enum schema_result translation_write(struct schema *, uint64_t *work);

#endif

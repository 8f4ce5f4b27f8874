/* The field types of a strict schema say which paths its documents can have, and with which types. They form
 * a graph: each *field type* describes the values at some paths, and leads to the field types of their fields
 * and elements.
 *
 *     const struct field_type *document = schema_document_type(schema);
 *     const struct field_type *lines = field_type_of_field(schema, document, slice_of("lines"));
 *     if (field_type_of_element(schema, lines, FIELD_TYPE_ANY_ELEMENT)->kinds & KIND_OBJECT) ...
 *
 * A path is allowed if any branch of the schema allows it. Documents and requests are checked with the same
 * graph, so no stored document has a path that a request may not name. For that, the node checks the field
 * types even with `existing=keep` and in a restore. type_builder.c builds the graph. */
#ifndef CORACLE_SCHEMA_FIELD_TYPES_H
#define CORACLE_SCHEMA_FIELD_TYPES_H

#include "schema/schema.h"
#include "schema/times.h"
#include "json/paths.h"

/* A set of kinds has the bit 1 << json_type for each type, except that there are three kinds of strings. */
enum {
  KIND_NULL = 1 << JSON_NULL,
  KIND_BOOLEAN = 1 << JSON_FALSE | 1 << JSON_TRUE,
  KIND_NUMBER = 1 << JSON_NUMBER,
  KIND_TEXT = 1 << JSON_STRING,
  KIND_ARRAY = 1 << JSON_ARRAY,
  KIND_OBJECT = 1 << JSON_OBJECT,
  KIND_TIME = 2 * KIND_OBJECT,
  KIND_DATE = 2 * KIND_TIME,
  KIND_STRING = KIND_TEXT | KIND_TIME | KIND_DATE,
  KIND_ANY = 2 * KIND_DATE - 1,
};

#define FIELD_TYPE_ANY_ELEMENT SIZE_MAX

struct field_type {
  unsigned kinds; /* none if the schema does not allow the path; at most one kind of string */
  /* Its edges lead to the named fields, the leading elements, and then those of enum last_edge. */
  uint32_t first_edge, n_fields, n_leading;
  uint32_t first_listed;                 /* The schema lists this field first. It counts from `first_edge`. */
  uint32_t first_automatic, n_automatic; /* only in a table */
  /* The rest is 0 unless the schema is a table, or comes from schema_for_filters(). */
  unsigned listed_types; /* Bit 1 << json_type: `enum` and `const` list all values of that type. */
  uint32_t first_constant, n_constants;
  bool has_microseconds, is_uuid; /* These describe all its strings; see formats.h. */
  bool names_milliseconds;        /* Its times have "x-digits": 3, even as a note. */
};

/* Returns the length of the field's times as they are stored. */
static inline size_t field_type_time_bytes(const struct field_type *type) {
  return type->has_microseconds ? MICROSECOND_TIME_BYTES : TIME_BYTES;
}

/* These take a strict schema that has compiled, and never return NULL. The schema owns the results. */

/* Returns the schema to check filters with. Its field types list the values of `enum` and `const`, and it
 * cannot validate. A table returns itself. Any other schema keeps those lists apart from its own field types,
 * since `existing=keep` may have left documents with other values, which must still restore. If the lists
 * exceed the limits of type_builder.c, the schema does without them. */
const struct schema *schema_for_filters(const struct schema *);
const struct field_type *schema_document_type(const struct schema *);
const struct field_type *field_type_of_field(const struct schema *, const struct field_type *,
                                             struct slice name);
const struct field_type *field_type_of_element(const struct schema *, const struct field_type *,
                                               size_t index);
/* Follows a step of a path, which may name both a field and an element. With `takes_star`, * is any element.
 */
const struct field_type *field_type_of_step(const struct schema *, const struct field_type *,
                                            const struct json_step *, bool takes_star);

/* Like field_type_of_field(), but the name also looks into the elements of arrays. */
const struct field_type *field_type_of_name(const struct schema *, const struct field_type *,
                                            struct slice name);

/* Returns true if a field's strings are times. */
bool schema_has_times(const struct schema *);
/* Returns true if the schema lists that name there, which it does not for the keys of a map. */
bool field_type_lists_field(const struct schema *, const struct field_type *, struct slice name);
/* Returns true if a merge patch's null is stored in that field, which only a table does. */
bool field_type_has_nullable(const struct schema *, const struct field_type *, struct slice name);
/* Appends an object that has only the defaults and nulls of a table. Returns false, and appends nothing, if
 * the field type describes no fields. */
bool field_type_append_new_object(const struct schema *, const struct field_type *, struct bytes *out);
/* Returns true if a table has an object as the default of some field, at any depth. */
bool schema_has_default_object(const struct schema *);
/* Returns false if the field type lists its values, and no alternative has this one. `text` is a decoded
 * string or a number, and is not read for other types. */
bool field_type_allows(const struct schema *, const struct field_type *, enum json_type, struct slice text);
/* Likewise for a string whose ASCII letters may have any case. */
bool field_type_allows_caseless(const struct schema *, const struct field_type *, struct slice text);
/* A field that is declared as a time counts as text if the schema also allows other strings there. Appends a
 * warning about the first such field, and returns false if it finds none. */
bool schema_warn_of_lost_time(const struct schema *, struct bytes *out);

/* Returns the field that an unknown name is likely a misspelling of, or an empty slice. */
struct slice field_type_nearest_field(const struct schema *, const struct field_type *, struct slice unknown);
/* Likewise returns one of the listed strings. */
struct slice field_type_nearest_constant(const struct schema *, const struct field_type *,
                                         struct slice unknown);
/* Appends the names of the first fields, with commas. */
void field_type_append_fields(const struct schema *, const struct field_type *, struct bytes *out);
/* Appends the first of the listed values, such as `"open", "paid" or null`. */
void field_type_append_constants(const struct schema *, const struct field_type *, struct bytes *out);
/* Appends words such as "a number or null". */
void kinds_append(unsigned kinds, struct bytes *out);

/* Like schema_validator_begin(), but checks only the names, types and times of any value. */
void schema_validator_begin_types(struct schema_validator *, const struct schema *, const struct field_type *,
                                  struct slice value);
/* Likewise, but checks only that the fields which a merge patch removes are known. */
void schema_validator_begin_removals(struct schema_validator *, const struct schema *, struct slice patch);

#endif

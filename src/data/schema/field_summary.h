/* Summarises what a schema of any kind says about a field, for readers of files without types.
 *
 * The summary errs on one side: it may allow a kind that the schema refuses, or miss that a field is
 * required. So a document that contradicts the summary is certainly invalid. */
#ifndef CORACLE_SCHEMA_FIELD_SUMMARY_H
#define CORACLE_SCHEMA_FIELD_SUMMARY_H

#include "schema/field_types.h"

struct field_summary {
  unsigned kinds;         /* as in struct field_type; only a strict schema has times and dates */
  unsigned element_kinds; /* of an array's elements under a strict schema; otherwise 0 */
  bool is_integer;        /* its numbers have no fraction */
  bool is_nullable;       /* it allows null; outside tables, it must not allow every type */
  bool is_required;
  bool is_listed;       /* a subschema names it in `properties` or `required` */
  bool is_uuid;         /* a subschema has that format */
  bool holds_bytes;     /* a table declares its strings, or its elements, as base64 */
  bool holds_durations; /* likewise for that format */
  bool has_default;     /* a table gives a missing field a default or a timestamp */
};

/* Returns true for a strict schema or a table. */
bool schema_has_field_types(const struct schema *);
/* The schema has compiled as valid. The work is bounded, and is taken off the budget. */
struct field_summary schema_summarize_field(const struct schema *, struct slice name, size_t *budget);
/* Likewise for a field within objects. It counts as required if its own object requires it. */
struct field_summary schema_summarize_path(const struct schema *, const struct json_path *, size_t *budget);
/* Returns the name, unless a strict schema refuses it, and has exactly one field that differs only in spaces,
 * _, - and the case of ASCII letters. Then it returns that field, which lives as long as the schema. */
struct slice schema_match_field(const struct schema *, struct slice name, size_t *budget);

/* A path does not say whether the id 7 is a string or an integer. The schema allows it as: */
enum id_type {
  ID_TYPE_STRING, /* also if the schema does not name the id */
  ID_TYPE_INTEGER,
  ID_TYPE_EITHER, /* which of them is valid may depend on the id, and on the rest of the document */
};

/* The schema and the budget are as for schema_summarize_field(). */
enum id_type schema_id_type(const struct schema *, size_t *budget);

#endif

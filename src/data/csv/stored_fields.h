/* What a comparison (comparison.h) has found in the stored documents. Private to the CSV module. */
#ifndef CORACLE_CSV_STORED_FIELDS_H
#define CORACLE_CSV_STORED_FIELDS_H

#include "csv/near_keys.h"
#include "csv/overwrites.h"

/* A summary of some stored values. A null has no type that could change, so it does not count. */
struct stored_values {
  unsigned kinds;
  uint64_t texts_n, numbers_n;
  bool has_other_text;    /* a string is no date or time */
  bool has_value_as_text; /* a string would pass for a number, a boolean or JSON in a cell */
};

/* One place in the documents that a column may fill. */
struct stored_place {
  bool exists;                  /* a document has it, or the key's index does */
  struct stored_values all;     /* of all documents that were taken */
  struct stored_values matched; /* of those that rows will change */
};

struct stored_field {
  struct stored_place flat, nested; /* the field with the column's whole name; the one at its path */
  bool is_key;
  bool is_nested_key;    /* the key's index has the path */
  bool has_other_parent; /* a document has no object on that path, but another value */
  struct bytes
      other_spelling; /* owned; a stored name that differs only in case, spaces, _ and -; may be empty */
};

/* A name that the walk through a document looks for. */
struct sought_name {
  struct bytes pointer; /* owned; a JSON pointer, or for SOUGHT_SPELLING the name's letters */
  enum sought { SOUGHT_FLAT, SOUGHT_NESTED, SOUGHT_PARENT, SOUGHT_SPELLING, SOUGHT_RISK } role;
  size_t column;
};

struct csv_comparison {
  struct csv *csv;             /* not owned */
  struct stored_field *fields; /* owned; one for each column */
  size_t fields_n;
  ARRAY_OF(struct sought_name) names; /* owned; sorted */
  size_t unseen_n;                    /* columns that are sought, and have had no stored value */
  uint64_t stored_n, taken_n;         /* documents of the collection, and those taken so far */
  struct bytes pointer, text;         /* owned; scratch buffers */

  struct json_paths id;         /* owned; the path of the key, if the rows have ids */
  const struct json_paths *key; /* NULL: the file lacks a column for it, or its keys do not matter */
  struct near_keys keys;
  struct overwrites overwrites;
  bool has_read_keys;
  uint64_t repeated_line;   /* of the first row that repeats a value in a column named ID; 0: none does */
  struct bytes repeated_id; /* owned; that value */
  bool has_id_field;        /* a document has another value than its id under that column's name */
};

/* Returns what the stored documents have for column i, or NULL before a comparison. */
static inline const struct stored_field *csv_stored_field(const struct csv *csv, size_t i) {
  const struct csv_comparison *comparison = csv->options.comparison;
  return comparison != NULL && i < comparison->fields_n ? &comparison->fields[i] : NULL;
}

/* True if the column's name must not be taken for a path. */
static inline bool stored_field_is_flat(const struct stored_field *field) {
  return field->flat.exists && !field->is_nested_key;
}

#endif

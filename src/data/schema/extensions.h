/* The keywords that act only in an *extended* table: "x-serial", "x-removed", "x-renamed-from", and
 * "x-timestamp" with the value "default". Version 0.7.0 took the first three for notes, so its tables are not
 * extended, and keep their meaning. migration.h applies the removed and renamed fields to documents. */
#ifndef CORACLE_SCHEMA_EXTENSIONS_H
#define CORACLE_SCHEMA_EXTENSIONS_H

#include "schema/schema.h"

#define SERIAL_KEYWORD "x-serial"
#define REMOVED_KEYWORD "x-removed"
#define RENAMED_KEYWORD "x-renamed-from"

enum { SCHEMA_OLD_NAMES_MAX = 256 }; /* in "x-removed" and all "x-renamed-from" together */

/* Returns true if a subschema has such a keyword, even a wrong one. The text has passed json_check(). */
bool schema_text_has_extensions(struct slice text);

struct quoted_names {
  struct slice at[SCHEMA_OLD_NAMES_MAX]; /* JSON strings within the schema's text */
  size_t n;
};
/* Adds the old names of an extended table without compiling it. The text has passed json_check(). */
void schema_text_list_old_names(struct slice text, struct quoted_names *);

/* Like schema_new_table(), but compiling also places and checks these keywords. */
struct schema *schema_new_extended_table(struct slice text);

/* The other functions take any schema that has compiled. */
bool schema_is_serial(const struct schema *);

/* A top-level field that the table has removed or renamed. The texts live as long as the schema. */
struct old_name {
  struct slice name;
  bool is_renamed;
  struct slice new_name;
  size_t number; /* for schema_old_name_at() */
};

size_t schema_old_names_count(const struct schema *);
struct old_name schema_old_name_at(const struct schema *, size_t number);
/* Returns false if the name is no old one. */
bool schema_find_old_name(const struct schema *, struct slice name, struct old_name *);

#endif

/* Checks single paths against a collection's strict schema, and puts a refusal into words. */
#ifndef CORACLE_TABLES_PATHS_H
#define CORACLE_TABLES_PATHS_H

#include "schema/field_types.h"
#include "tables/conformance.h"

struct path_check {
  const struct schema *schema;
  struct slice collection;
  struct error *error; /* NULL if a refusal needs no message */
  bool
      *lacks_field; /* may be NULL; a message sets it if the document has no field of the path's first name */
};

/* How a path leads into arrays. Each way includes those before it. */
enum path_way {
  PATH_BY_POSITION, /* as in sort */
  PATH_BY_STAR,     /* as in an index, a search or a relation */
  PATH_BY_NAME,     /* as in a filter, where a name also looks into the elements */
};

/* Follows one step. The first step of a path is always a name, and looks into no array. */
const struct field_type *path_follow_step(const struct schema *, const struct field_type *from,
                                          struct json_path, size_t step, enum path_way);
/* Returns the field type of the path's values. If that has no kinds, the path is refused. `from` is the field
 * type of the document, or that of the elements within an `any`. */
const struct field_type *path_follow(const struct path_check *, const struct field_type *from,
                                     struct json_path, enum path_way);
/* Refuses with "In the strict schema of COLLECTION, PATH is KINDS. ADVICE", and returns false. */
__attribute__((format(printf, 4, 5))) bool path_refuse(const struct path_check *, struct json_path,
                                                       unsigned kinds, const char *advice, ...);

/* Takes the kinds that path_follow() has given, and refuses an operand of an expression that is no number. */
bool path_fits_operand(const struct path_check *, struct json_path, unsigned kinds);

/* Returns the path as a request writes it. The text lives until the end of the enclosing block. */
enum { PATH_TEXT_BYTES = 256 };
#define PATH_TEXT(path) path_fill_text(path, (char[PATH_TEXT_BYTES]){0})
const char *path_fill_text(struct json_path, char text[PATH_TEXT_BYTES]);

/* Returns the whole of a path that json_path_split() has divided. */
static inline struct json_path path_joined(const struct json_path *beginning, struct json_path rest) {
  return (struct json_path){beginning->steps, beginning->n + rest.n};
}

/* Each returns true if the schema has all fields of an index's name, or of a search declaration. */
typedef bool declared_paths_check(const struct path_check *, struct slice declared);
declared_paths_check paths_fit_index, paths_fit_search;
/* Runs such a check with the collection's strict schema, if it has one. After SCHEMA_MORE a turn's work is
 * done, and the schema is not compiled yet. */
enum schema_result paths_check_declared(struct strict_schema *, const struct exchange *,
                                        struct slice collection, declared_paths_check *,
                                        struct slice declared, struct error *);

#endif

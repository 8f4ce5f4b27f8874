/* In the log and the store, a schema's JSON may have a mark in front of it:
 *
 *     {...}                        a plain schema
 *     strict {...}
 *     table {...}
 *     filling ["/paid"] LF {...}   an unfinished table: old documents may still change at these paths
 *
 * The mark of an extended table (schema/extensions.h) begins with one more word: `serial` if its ids are
 * serial, and otherwise `extended`. Before all that, a table in which the keywords of schema/formats.h act
 * has the word `formats`. So the store never reads the JSON. */
#ifndef CORACLE_STORE_STORED_SCHEMA_H
#define CORACLE_STORE_STORED_SCHEMA_H

#include "base/bytes.h"

#define STRICT_MARK "strict "
#define TABLE_MARK "table "
#define FILLING_MARK "filling "
#define EXTENDED_MARK "extended "
#define SERIAL_MARK "serial "
#define FORMATS_MARK "formats "

/* The note in the schemas that an undo declares on its way (cmd/undo/interim.h). It is their first field. */
#define INTERIM_KEYWORD "x-undo"
#define INTERIM_NUMBER "number" /* a field of that note */

/* Each kind does all that the kinds before it do. */
enum schema_kind { SCHEMA_PLAIN, SCHEMA_STRICT, SCHEMA_TABLE };

struct stored_schema {
  enum schema_kind kind;
  bool is_extended;     /* only a table can be */
  bool is_serial;       /* only an extended table can be */
  bool has_formats;     /* only a table can have */
  struct slice filling; /* of an unfinished table: the text of schema/changed_paths.h; otherwise empty */
  struct slice json;
};

/* Accepts any text, also an empty one. The result points into it. */
struct stored_schema stored_schema_parse(struct slice text);
void stored_schema_append(const struct stored_schema *, struct bytes *out);
/* Like schema_new(), with the meaning that the marks give the JSON. */
struct schema *schema_new_stored(struct stored_schema);

static inline bool stored_schema_is_strict(struct slice text) {
  return stored_schema_parse(text).kind >= SCHEMA_STRICT;
}

static inline bool stored_schema_is_table(struct slice text) {
  return stored_schema_parse(text).kind == SCHEMA_TABLE;
}

static inline struct slice stored_schema_json(struct slice text) {
  return stored_schema_parse(text).json;
}

#endif

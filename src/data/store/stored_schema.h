/* In the log and the store, a schema's JSON may have a mark in front of it:
 *
 *     {...}                        a plain schema
 *     strict {...}
 *     table {...}
 *     filling ["/paid"] LF {...}   an unfinished table: old documents may still change at these paths
 *
 * The store itself only keeps the text. */
#ifndef CORACLE_STORE_STORED_SCHEMA_H
#define CORACLE_STORE_STORED_SCHEMA_H

#include "base/bytes.h"

#define STRICT_MARK "strict "
#define TABLE_MARK "table "
#define FILLING_MARK "filling "

/* Each kind does all that the kinds before it do. */
enum schema_kind { SCHEMA_PLAIN, SCHEMA_STRICT, SCHEMA_TABLE };

struct stored_schema {
  enum schema_kind kind;
  struct slice filling; /* of an unfinished table: the text of schema/changed_paths.h; otherwise empty */
  struct slice json;
};

/* Accepts any text, also an empty one. The result points into it. */
struct stored_schema stored_schema_parse(struct slice text);
void stored_schema_append(const struct stored_schema *, struct bytes *out);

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

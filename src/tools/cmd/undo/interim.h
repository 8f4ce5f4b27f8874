/* Writes the *interim schemas* that an undo declares on its way back to a collection's old schema. A table so
 * keeps its serial ids, and most of its defaults and rules, even if the undo is interrupted.
 *
 * Each has the note "x-undo", with the revisions of the first and the last schema that the undo takes back.
 * By that, a repeated undo tells its own schema from one that somebody else has declared since. A later undo
 * learns that those schemas no longer apply to old versions (tables.h), so the note is part of the history's
 * format. If `coracle undo NUMBER` finishes the undo, the note has that number too, for `coracle status`. */
#ifndef CORACLE_CMD_UNDO_INTERIM_H
#define CORACLE_CMD_UNDO_INTERIM_H

#include "cmd/undo/reversal.h"
#include "declare/declarations.h"

/* An interim schema is `base` with these changes. Nothing is owned. */
struct interim_schema {
  const struct declared *base;          /* or NULL */
  const struct undo_reversal *reversal; /* of the mistake */
  bool is_lenient;        /* it keeps only the serial id and the timestamps, and allows any other field */
  renamed_fields renamed; /* these get their old names back */
  field_names removed;    /* their values are deleted */
  field_names unchecked;  /* these may have any value, or be missing */
  field_names violated;   /* likewise, but they keep their defaults; the base need not list them */
  field_names returning;  /* the base does not list these; they may have any value, or be missing */
  field_names optional;   /* these may be missing */
};

void interim_schema_append(const struct interim_schema *, struct bytes *out);
/* Returns true if the schema is an interim one for that mistake. It may be NULL. */
bool is_interim_schema(const struct declared *, const struct undo_reversal *);
/* Returns true if the mistake has removed a field of the old schema, and no note takes that back yet. Until
 * one does, the undos of earlier changes cannot bring the field's values back. */
bool removal_lacks_note(const struct undo_reversal *);
/* Returns the schema's "properties", or an empty object. It may be NULL. */
struct slice properties_of(const struct declared *);

#endif

/* Completes a document just before it is validated. Every strict schema converts times to their stored form.
 * A table also adds defaults, nulls and timestamps. All other bytes stay as they are.
 *
 *     schema_validator_begin_completing(validator, schema, document, &completion);
 *     while (schema_validator_step(validator, &budget) == SCHEMA_MORE) ...
 *     if (schema_validator_take_completed(validator, &completed)) ...        // the document has changed
 *
 * Completing a document a second time changes nothing, unless the clock has moved. */
#ifndef CORACLE_SCHEMA_COMPLETION_H
#define CORACLE_SCHEMA_COMPLETION_H

#include "schema/changed_paths.h"
#include "schema/extensions.h"
#include "schema/field_types.h"

enum { SCHEMA_TIMESTAMPS_MAX = 8 }; /* fields of one table with "x-timestamp" */

/* Like schema_new_strict(), but compiling also places and checks the defaults and timestamps. */
struct schema *schema_new_table(struct slice text);
/* These take any schema that has compiled. */
bool schema_is_table(const struct schema *);
bool schema_has_timestamps(const struct schema *);
/* Returns the quoted name of a `created` timestamp that has different times in the two documents, or an empty
 * slice. The name lives as long as the schema. */
struct slice schema_find_changed_creation(const struct schema *, struct slice before, struct slice after);

/* How a write treats the timestamps. A missing one that gets no time is null, if the schema requires it and
 * allows null. */
enum timestamp_rule {
  /* No time is invented: for filling, restores and comparisons. */
  TIMESTAMPS_KEEP,
  /* `created` is the base's time, or else the document's own, or else the clock's if there is no base.
   * `updated` is the later one of the clock's and the base's. */
  TIMESTAMPS_SET,
  /* For new documents of an import, and timestamps=keep: the document keeps what it brings, also a null that
   * is allowed. The others are as with TIMESTAMPS_SET. */
  TIMESTAMPS_SET_MISSING,
  /* For an import that may replace a document: as TIMESTAMPS_SET_MISSING, but with a base, `updated` is as
     with TIMESTAMPS_SET. */
  TIMESTAMPS_SET_IF_REPLACED,
  /* For an undo: `created` is as with TIMESTAMPS_KEEP, and `updated` as with TIMESTAMPS_SET. */
  TIMESTAMPS_SET_UPDATED,
  /* For migrations: each timestamp is the base's time, or else the document's own. Without a base, this is
     TIMESTAMPS_SET_MISSING. */
  TIMESTAMPS_OF_BASE,
  /* For an undo that keeps timestamps: `created` is as with TIMESTAMPS_KEEP, and `updated` as with
     TIMESTAMPS_OF_BASE. */
  TIMESTAMPS_UPDATED_OF_BASE,
};

enum completion_check {
  CHECK_ALL_RULES,
  CHECK_FIELD_TYPES, /* only what queries rely on: names, types and times, and in a table `enum` and `const`
                      */
  CHECK_NOTHING,     /* a value that does not fit its field stays as it is */
};

struct completion {
  enum timestamp_rule timestamps;
  bool changes_only_timestamps; /* all other fields keep their names and values, or stay missing */
  struct slice base; /* the version that the document replaces, or empty; it must stay until the last step */
  uint64_t wall_ms;  /* the clock, as Unix time */
  size_t bytes_max;  /* a document that would grow beyond this is invalid, with SCHEMA_RULE_SIZE */
  enum completion_check check;
  bool keeps_digits;    /* a time that the table would cut makes the document invalid */
  bool is_excerpt;      /* the text has only some top-level fields; the others are not added or required */
  bool is_before_write; /* a write completes the result again, so a default of now stays missing until then */
  struct changed_paths
      *changes; /* gets the path of each change; may be NULL; must stay until the last step */
  /* A stored version first loses its removed fields, and gets the new names (migration.h). */
  bool is_stored;
  uint64_t *old_values; /* counts their values, by the number of the old name; may be NULL */
};

#define SCHEMA_RULE_SIZE "size"

/* An all-zero struct holds no document. */
struct completed_document {
  struct bytes text; /* owned */
  /* The times that were taken from the clock begin at these offsets of the text, behind their quotes. */
  uint32_t clock_offsets[SCHEMA_TIMESTAMPS_MAX], clock_offsets_n;
  uint32_t removed_n, moved_n; /* values under old names */
  uint32_t cut_times_n;        /* times that have lost digits other than zeros */
};

/* Like schema_validator_begin(). The struct is copied. A plain schema completes nothing. */
void schema_validator_begin_completing(struct schema_validator *, const struct schema *,
                                       struct slice document, const struct completion *);
/* Likewise for a value of that field type in a strict schema. The check is not CHECK_ALL_RULES. */
void schema_validator_begin_completing_value(struct schema_validator *, const struct schema *,
                                             const struct field_type *, struct slice value,
                                             const struct completion *);
/* After SCHEMA_VALID. Returns false, and leaves *completed empty, if the document needed no change. */
bool schema_validator_take_completed(struct schema_validator *, struct completed_document *completed);
/* Returns true if the other document has the same bytes, apart from the times that the clock has given, and
 * from its 2.0 in place of 2. */
bool completed_document_equals(const struct completed_document *, struct slice other);
/* Takes the clock's times back if the completed document differs from its base only in timestamps: each gets
 * the base's time, or else the value in `sent`, which is the text before its completion. With
 * TIMESTAMPS_SET_IF_REPLACED, the sent time also wins if it is the later one. */
void completed_document_keep_times(struct completed_document *, const struct schema *, enum timestamp_rule,
                                   struct slice sent, struct slice base);

#endif

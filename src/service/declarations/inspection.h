/* An inspection checks a collection's stored documents against a schema that is about to be declared.
 *
 * It must not pass a violating document, and holds no write back. It puts its schema on trial, so that each
 * later write checks its own document, and names it as a *suspect* if it fails. Then it goes in rounds. A
 * round waits until all proposals so far are applied, and takes a view. The first round reads the whole
 * collection; a later one reads the suspects, whose writes may have failed or been corrected. The schema must
 * be proposed in the step that ends a round without a violation, and without a new suspect.
 *
 * A table checks each document as it would be once completed. A document that would change is *incomplete*.
 * It ends the declaration like a violation, unless the table is to be filled. */
#ifndef CORACLE_DECLARATIONS_INSPECTION_H
#define CORACLE_DECLARATIONS_INSPECTION_H

#include "base/array.h"
#include "store/growth.h"
#include "store/planned_unique.h"
#include "tables/checked_documents.h"

/* The caller sets the fields up to `is_dry_run`, and zeroes the others. */
struct inspection {
  struct slice collection, text; /* the text is as it will be stored; not owned */
  struct schema *schema;         /* compiled; not owned */
  bool skips_rules;              /* only the field types of a strict schema are checked */
  bool fills;                    /* a table accepts incomplete documents */
  bool is_dry_run;               /* there is no trial, and only one round */

  enum {
    INSPECTION_STARTING,
    INSPECTION_COMPARING,
    INSPECTION_SETTLING,
    INSPECTION_READING,
    INSPECTION_ENDED
  } stage;
  uint64_t deadline_ms;               /* for the end of another trial */
  struct schema_validator *validator; /* owned */
  struct schema_trial trial;
  uint64_t term; /* in which the trial began */

  struct strict_schema old_schema; /* until it is compared with the new one */
  struct new_fields new_fields;    /* spares the documents that it covers their check */

  /* The round. */
  unsigned rounds_n;
  uint64_t settled_index; /* the view must have this entry */
  uint64_t order;         /* replica_proposal_order() when that index was taken */
  struct store_view *view;
  struct bytes suspects; /* as in struct schema_trial; empty if the round reads the whole collection; owned */
  size_t suspects_at;    /* offset of the next one */
  struct store_record *const *records; /* the next documents of the collection, in the view */
  size_t records_n;
  const struct store_record *document; /* the last document that was begun, or NULL */
  bool is_within;                      /* its check is under way */

  uint64_t checked_n, violations_n;          /* of the last round that read the whole collection */
  const char *first_rule;                    /* of the first violation; static */
  struct bytes violations;                   /* the beginning of a JSON array; owned */
  uint64_t incomplete_n;                     /* likewise */
  struct store_growth growth;                /* by the completion of those documents */
  uint64_t freed_bytes;                      /* by those that get shorter */
  struct changed_paths changes;              /* of those, and of the writes during the trial */
  uint64_t greatest_id;                      /* as a serial number, of all documents and those writes */
  uint64_t old_values[SCHEMA_OLD_NAMES_MAX]; /* in those documents, by the number of the old name */
  struct unique_forecast forecast;
  ARRAY_OF(struct planned_unique *) planned; /* the unique indexes that a rename will copy; owned */
};

enum inspection_progress {
  INSPECTION_MORE,
  INSPECTION_WAITS, /* The job awaits the next log entry. Continue whether it comes or not. */
  INSPECTION_DONE,  /* See violations_n and incomplete_n. */
  INSPECTION_FAILED,
};

/* Call it after a linearizable read, while the job has no pending proposal. INSPECTION_FAILED sets *error. */
enum inspection_progress inspection_step(struct inspection *, struct exchange *, size_t *budget,
                                         struct error *);
/* After INSPECTION_DONE: appends the text to store, which is marked as unfinished if documents would change.
 */
void inspection_append_schema(const struct inspection *, struct bytes *out);
/* Appends the fields "removed_values" and "moved_values", unless they are empty. */
void inspection_append_old_values(const struct inspection *, struct bytes *out);
size_t inspection_memory_bytes(const struct inspection *);
/* Leaves the struct all zero. The replica is as for job_free_store_view(). */
void inspection_close(struct inspection *, struct replica *);

#endif

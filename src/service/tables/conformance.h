/* Completes the documents that the leader is about to propose (schema/completion.h), and checks them against
 * their collections' schemas.
 *
 * A check may take several slices, and the schema may change meanwhile. So a document that passes gets a
 * *stamp*, which names the schema. Every proposal passes conformance_admit(), which refuses a document
 * without the stamp of the newest schema in the log. An endpoint therefore ends its last slice like this:
 *
 *     if (conformance_step(&job->conformance, x, &draft, &put, budget, &error) == SCHEMA_VALID)
 *       job_propose(...);
 *
 * A schema that is being declared is on *trial*. Each write then checks its document against that schema too,
 * and passes either way. So the declaration reads only the stored documents, however fast others write. */
#ifndef CORACLE_TABLES_CONFORMANCE_H
#define CORACLE_TABLES_CONFORMANCE_H

#include "api/job.h"
#include "schema/completion.h"
#include "schema/field_summary.h"

/* A request's reference to a schema. The cache may drop that schema at any time, so it counts as memory of
 * the request. An all-zero struct holds none. */
struct held_schema {
  struct schema *schema; /* a reference, or NULL */
  struct api_call *call; /* has `counted_bytes` in its shared_bytes; not owned */
  size_t counted_bytes;
};

void held_schema_release(struct held_schema *);

/* A document on its way into the log. The caller sets the fields up to `base`, and zeroes the others. */
struct draft {
  struct slice text;        /* as it was sent, or as its patch has left it; not owned */
  struct slice inserted_id; /* the id, if the node has put it into the text; not owned */
  enum timestamp_rule timestamps;
  bool keeps_equal_times; /* if only timestamps differ from the base, the clock sets none */
  bool is_patched;        /* the text was computed from the base */
  bool has_base;          /* the write is conditional on the version that it replaces, or on its absence */
  bool has_valid_base;    /* that version passes the newest schema (checked_documents.h); may be left false */
  struct slice base;      /* that version, or empty; not owned */

  bool awaits_base; /* for timestamps or frozen fields, the check continues only with a base */
  struct completed_document completed; /* empty if the text is stored as it is; owned */
};

static inline struct slice draft_document(const struct draft *draft) {
  return draft->completed.text.n > 0 ? slice_of_bytes(&draft->completed.text) : draft->text;
}

static inline void draft_close(struct draft *draft) {
  if (draft->completed.text.data != NULL) bytes_close(&draft->completed.text);
}

/* Returns the rule for a request that is no import, restore or filling. */
enum timestamp_rule timestamp_rule_of_request(const struct exchange *);

/* The check of one document at a time. An all-zero struct has none under way. */
struct conformance {
  struct slice text;          /* of the draft */
  uint64_t stamp;             /* the stamp that the document gets if it passes */
  bool is_in_trial;           /* the document has passed the declared schema */
  bool wants_only_id;         /* the check ends once the type of the id is known */
  enum id_type id_type;       /* of an inserted id, once the schema is compiled */
  struct bytes retyped;       /* for ID_TYPE_INTEGER: the text with that id; owned */
  struct error *string_error; /* why a schema of ID_TYPE_EITHER has refused the string; owned, or NULL */

  struct held_schema held;
  struct schema_validator *validator; /* owned; NULL until the schema is compiled */
  struct reservation memory;          /* for the validator */
};

/* Continues to complete and check a draft. If it passes, this sets command->body and command->stamp. A
 * command that has the stamp already, and any command but a PUT, passes at once. With an outdated stamp, the
 * work starts again from the draft's text. After SCHEMA_MORE, the caller looks at draft->awaits_base, and the
 * texts must stay in place until the next call or conformance_close(). SCHEMA_INVALID sets *error, and leaves
 * the draft's text in command->body. */
enum schema_result conformance_step(struct conformance *, const struct exchange *, struct draft *,
                                    struct command *, size_t *budget, struct error *);
/* Continues to give the inserted id of a completed document the type that its commit would store, under the
 * stored schema. The document need not be valid. Returns false if the budget ran out. */
bool conformance_type_id(struct conformance *, const struct exchange *, struct slice collection,
                         struct slice id, struct bytes *document, size_t *budget);
static inline bool conformance_is_under_way(const struct conformance *c) {
  return c->held.schema != NULL;
}
/* Abandons the check that is under way. The struct can be used again. */
void conformance_close(struct conformance *);
size_t conformance_memory_bytes(const struct conformance *); /* beyond the reservation */
/* Returns false if the collection's schemas have changed since a document got this stamp. */
bool conformance_is_current(const struct exchange *, struct slice collection, uint64_t stamp);
/* Returns the stamp for a document that is exempt from its schema. A schema on trial still looks at it. */
uint64_t conformance_stamp_unchecked(const struct exchange *, struct slice collection);
/* Returns the stamp for a document that is known to pass the collection's newest schema. It is 0 while
 * another one is on trial, so that the document is checked after all. */
uint64_t conformance_stamp_valid(const struct exchange *, struct slice collection);
/* Returns true if the newest schema has compiled, has independent fields, and sets no timestamps. */
bool conformance_judges_fields_alone(const struct exchange *, struct slice collection);
/* The gate's check of the stamps. */
bool conformance_admit(const struct exchange *, const struct command *, struct error *);

/* Describes the fault of a schema or a document, and returns false. */
bool schema_fault_to_error(struct schema_fault, enum problem, struct error *);
/* Likewise, for the document that the validator has found invalid, or too large once it is completed. */
bool schema_violation_to_error(const struct schema_validator *, const struct exchange *, struct error *);

/* Like schema_new(), for a text of the log or the store, which may have a mark (store/stored_schema.h). */
struct schema *schema_of_stored(struct slice text);

/* ---- The strict schemas of this node's store, for the checks of requests ---- */

/* An all-zero struct has none. */
struct strict_schema {
  uint64_t revision;
  struct held_schema held;
};

/* Returns 0 if the collection has no strict schema. No two schemas have the same revision. */
uint64_t strict_schema_revision(const struct exchange *, struct slice collection);
/* Takes the collection's current strict schema, or none, and continues to compile it. SCHEMA_INVALID sets
 * *error. */
enum schema_result strict_schema_load(struct strict_schema *, const struct exchange *,
                                      struct slice collection, size_t *budget, struct error *);
void strict_schema_close(struct strict_schema *);

/* ---- The strict schema that a new proposal would stand behind, for patches; a read gets the stored one ----
 */

/* Returns 0 if the collection's newest schema is not strict, and otherwise a hash of it. The result of a
 * patch depends on that schema, so the patch must start again if this number changes before its proposal. */
uint64_t newest_strict_schema_hash(const struct exchange *, struct slice collection);
/* Takes that schema, if there is one and none is held yet, and continues to compile it. SCHEMA_INVALID sets
 * *error. */
enum schema_result newest_strict_schema_load(struct held_schema *, const struct exchange *,
                                             struct slice collection, size_t *budget, struct error *);

/* ---- Trials ---- */

enum { TRIAL_SUSPECTS_BYTES_MAX = 64 * 1024 };

struct schema_trial {
  struct list_link link;
  struct slice collection; /* not owned */
  struct schema *schema;   /* compiled; not owned */
  bool skips_rules;        /* only the field types are on trial */
  /* If a table is declared with existing=fill, a document that it would change is no suspect, but adds its
   * paths here. Otherwise NULL. Not owned. */
  struct changed_paths *changes;
  uint64_t *greatest_id; /* each proposed id raises it; not owned */
  uint64_t hash;         /* of the schema's text */
  uint64_t number;       /* differs for each trial of a table; otherwise 0 */
  /* The ids of proposed documents that violate the schema, each with a NUL behind it; owned. Their writes may
   * yet fail. Once this has TRIAL_SUSPECTS_BYTES_MAX, further ids are left out. */
  struct bytes suspects;
};

/* Begins the trial in a struct that is all zero, except for `skips_rules`, `changes` and `greatest_id`.
 * Returns false if the collection has another one. */
bool schema_trial_begin(struct schema_trial *, const struct exchange *, struct slice collection,
                        struct schema *, struct slice text);
/* Begins to check a document as it would be under a schema that is not declared yet. Only a table completes
 * it, since only a table can fill its old documents. */
void schema_trial_begin_check(struct schema_validator *, const struct exchange *, const struct schema *,
                              bool skips_rules, struct changed_paths *changes, uint64_t *old_values,
                              struct slice document);
void schema_trial_end(struct schema_trial *); /* accepts an all-zero struct, and leaves it so */
static inline bool schema_trial_has_begun(const struct schema_trial *trial) {
  return list_is_linked(&trial->link);
}

#endif

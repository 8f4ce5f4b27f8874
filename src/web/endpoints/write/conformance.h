/* Checks the documents that the leader is about to propose against their collections' schemas.
 *
 * A check may take several slices, and the schema may change meanwhile. So a document that passes gets a
 * *stamp*, which names the schema. Every proposal passes conformance_admit(), which refuses a document
 * without the stamp of the newest schema in the log. An endpoint therefore ends its last slice like this:
 *
 *     if (conformance_step(&job->conformance, x, &put, budget, &error) == SCHEMA_VALID) job_propose(...);
 *
 * A schema that is being declared is on *trial*. Each write then checks its document against that schema too,
 * and passes either way. So the declaration reads only the stored documents, however fast others write. */
#ifndef CORACLE_ENDPOINTS_WRITE_CONFORMANCE_H
#define CORACLE_ENDPOINTS_WRITE_CONFORMANCE_H

#include "api/job.h"
#include "schema/schema.h"

/* The check of one document at a time. An all-zero struct has none under way. */
struct conformance {
  struct slice document;              /* not owned */
  uint64_t stamp;                     /* the stamp that the document gets if it passes */
  bool is_in_trial;                   /* the document has passed the declared schema */
  bool skips_rules;                   /* as in struct schema_trial */
  struct schema *schema;              /* a reference, or NULL */
  struct schema_validator *validator; /* owned; NULL until the schema is compiled */
  struct reservation memory;          /* for the validator */
};

/* Continues to check a command's document, and sets command->stamp if it passes. A command that has the stamp
 * already, and any command but a PUT, passes at once. After SCHEMA_MORE the document must stay in place until
 * the next call or conformance_close(). SCHEMA_INVALID sets *error. */
enum schema_result conformance_step(struct conformance *, const struct exchange *, struct command *,
                                    size_t *budget, struct error *);
/* Abandons the check that is under way. The struct can be used again. */
void conformance_close(struct conformance *);
size_t conformance_memory_bytes(const struct conformance *); /* beyond the reservation */
/* Returns false if the collection's schemas have changed since a document got this stamp. */
bool conformance_is_current(const struct exchange *, struct slice collection, uint64_t stamp);
/* The function `admit` of struct api_routes. */
bool conformance_admit(const struct exchange *, const struct command *, struct error *);

/* Describes the fault of a schema or a document, and returns false. */
bool schema_fault_to_error(struct schema_fault, enum problem, struct error *);

/* Like schema_new(), for a text of the log or the store, which may have the mark of a strict schema. */
struct schema *schema_of_stored(struct slice text);

/* ---- The strict schemas of this node's store, for the checks of requests (strict/) ---- */

/* An all-zero struct has none. */
struct strict_schema {
  uint64_t revision;
  struct schema *schema; /* a reference */
};

/* Returns 0 if the collection has no strict schema. No two schemas have the same revision. */
uint64_t strict_schema_revision(const struct exchange *, struct slice collection);
/* Takes the collection's current strict schema, or none, and continues to compile it. SCHEMA_INVALID sets
 * *error. */
enum schema_result strict_schema_load(struct strict_schema *, const struct exchange *,
                                      struct slice collection, size_t *budget, struct error *);
void strict_schema_close(struct strict_schema *);

/* ---- The strict schema that a new proposal would stand behind, for patches ---- */

/* Returns 0 if the collection's newest schema is not strict, and otherwise a hash of it. The result of a
 * patch depends on that schema, so the patch must start again if this number changes before its proposal. */
uint64_t newest_strict_schema_hash(const struct exchange *, struct slice collection);
/* Takes a reference to that schema unless *schema has one, and continues to compile it. *schema stays NULL if
 * there is none. SCHEMA_INVALID sets *error. */
enum schema_result newest_strict_schema_load(struct schema **schema, const struct exchange *,
                                             struct slice collection, size_t *budget, struct error *);

/* ---- Trials ---- */

enum { TRIAL_SUSPECTS_BYTES_MAX = 64 * 1024 };

struct schema_trial {
  struct list_link link;
  struct slice collection; /* not owned */
  struct schema *schema;   /* compiled; not owned */
  bool skips_rules;        /* only the field types are on trial */
  uint64_t hash;           /* of the schema's text */
  /* The ids of proposed documents that violate the schema, each with a NUL behind it; owned. Their writes may
   * yet fail. Once this has TRIAL_SUSPECTS_BYTES_MAX, further ids are left out. */
  struct bytes suspects;
};

/* Begins the trial in a struct that is all zero, except for `skips_rules`. Returns false if the collection
 * has another one. */
bool schema_trial_begin(struct schema_trial *, const struct exchange *, struct slice collection,
                        struct schema *, struct slice text);
void schema_trial_end(struct schema_trial *); /* accepts an all-zero struct, and leaves it so */
static inline bool schema_trial_has_begun(const struct schema_trial *trial) {
  return list_is_linked(&trial->link);
}

#endif

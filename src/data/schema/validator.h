/* The state of a validator, which is private to validator.c and rules.c. validator.c takes a document through
 * the phases of a check, and rules.c runs the schema's rules in one of these phases. */
#ifndef CORACLE_SCHEMA_VALIDATOR_H
#define CORACLE_SCHEMA_VALIDATOR_H

#include "schema/completer.h"
#include "schema/digest.h"
#include "schema/migration.h"

enum outcome {
  HOLDS,
  BROKEN, /* See validator.violation. */
  AGAIN,  /* The rule has paused, or has pushed a frame. Its own frame may have moved. */
};

/* A frame applies one node of the schema to one value. */
struct frame {
  const struct node *node;
  const struct rule *rule, *rules_end;
  uint32_t value;
  /* For unevaluatedItems and unevaluatedProperties, each item has a bit that says whether a rule has
   * evaluated it. The bits begin at this word of validator.evaluated. */
  uint32_t tracking;
  uint32_t n_required; /* `properties` has met this many required fields. */

  /* This is the progress of the current rule, and all zero when it begins. */
  struct progress {
    uint32_t item, index; /* the next item of the value, as its token and its number */
    uint32_t option;      /* the next token of the rule's operand */
    union {
      uint32_t count;
      uint32_t expected; /* the likely next name of `properties` */
    };
    bool is_waiting; /* A subschema is being tried, or its verdict has not been taken yet. */
    bool is_evaluated;
  } progress;

  /* anyOf and oneOf keep the violation of the alternative that was most likely meant. */
  struct violation nearest;
  uint8_t nearest_rank;
  bool is_tied;
};

struct schema_validator {
  const struct schema *schema;
  enum {
    PHASE_MIGRATE,
    PHASE_READ,
    PHASE_FIELD_TYPES,
    PHASE_READ_COMPLETED,
    PHASE_CHECK,
    PHASE_EXPLAIN
  } phase;
  enum schema_result result;
  uint64_t work, pause, work_max; /* Rules return AGAIN once `work` has reached `pause`. */
  struct tape tape;
  ARRAY_OF(struct frame) frames;
  ARRAY_OF(uint64_t) evaluated;
  uint32_t n_waiting; /* frames */
  bool has_passed;    /* This is the verdict for the waiting frame. */
  struct violation violation;

  /* Alternatives often share a subschema, and nested ones would take exponential time to repeat it. So we
   * remember the last failure of a $ref's target here, and the last success in each value's token. */
  struct {
    const struct node *node;
    uint32_t value;
    struct violation violation;
  } failure;

  /* No subschema runs while a rule uses one of these, so all frames share them. */
  struct matcher matcher;
  struct digest digest;
  struct digest_set digests;
  ARRAY_OF(uint64_t) seen; /* A required name has the number of the last search that has found it. */
  uint64_t search;
  uint32_t search_item;
  struct digester digester;

  struct type_walk walk; /* It has no field type unless the schema is strict. */
  bool skips_rules;
  bool is_part;       /* The value is less than a document. */
  bool is_excerpt;    /* See struct completion. */
  uint32_t subschema; /* The rules begin here. */
  bool completes;
  struct completer completer;
  struct migration migration;
  bool is_too_large; /* The new names have made the document so. */

  struct trail trail;
  struct bytes detail;
  const char *rule;
};

static inline bool is_paused(const struct schema_validator *v) {
  return v->work >= v->pause;
}

/* Ends the whole check: even under `not`, a limit must not let the document pass. */
static inline enum outcome exceed(struct schema_validator *v, enum violation_kind kind, uint32_t value) {
  v->violation = (struct violation){.kind = kind, .value = value};
  return BROKEN;
}

/* Applies validator.subschema to the complete tape. Unless that returns BROKEN, rules_run() continues. */
enum outcome rules_begin(struct schema_validator *);
/* Runs the frames until the verdict or the pause. */
enum outcome rules_run(struct schema_validator *);

#endif

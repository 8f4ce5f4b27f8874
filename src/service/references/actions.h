/* Turns the targets of a cascade into the operations of a log entry: first the request's own writes, and then
 * the actions. See rules 12 and 13 of integrity.h. */
#ifndef CORACLE_REFERENCES_ACTIONS_H
#define CORACLE_REFERENCES_ACTIONS_H

#include "references/cascade.h"
#include "tables/conformance.h"

struct action {
  uint32_t target;
  uint64_t stamp;    /* for a null: see conformance.h */
  struct bytes text; /* for a null: the new document; owned */
};

/* An all-zero struct has none. */
struct actions {
  ARRAY_OF(struct action) all;
  size_t entry_bytes; /* that they add to the log entry */
  size_t text_bytes;  /* the memory of their texts */

  /* The last action, while its table sets `updated`. */
  bool is_completing;
  struct held_schema table;
  struct schema_validator *validator; /* owned; NULL until the schema is compiled */
};

/* Continues to add the action for a target that is deleted or nulled. After INTEGRITY_MORE, the next call
 * must be for the same target. */
enum integrity_verdict actions_add(struct actions *, struct cascade *, const struct exchange *,
                                   uint32_t target, size_t *budget, struct error *);
/* Returns false if a schema has changed since a null was set. */
bool actions_are_current(const struct actions *, const struct cascade *, const struct exchange *);
/* Returns *n stamped operations. The caller frees the array, whose texts point into the actions and the
 * cascade. */
struct command *actions_make_operations(const struct actions *, const struct cascade *,
                                        const struct exchange *, bool with_writes, size_t *n);
void actions_close(struct actions *);
size_t actions_memory_bytes(const struct actions *);

#endif

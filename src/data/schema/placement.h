/* Finds the places of a table's defaults and timestamps, while its field types are built.
 *
 * A subschema is *certain* for a value if it applies whatever the value holds, null aside: it is reached
 * through $ref, allOf and nullable pairs. Only certain subschemas complete a document. They are listed from
 * the outside in, and the first default wins.
 *
 * These subschemas are part of a field type's state, so one definition can have its defaults in one place,
 * and lack them within a union. */
#ifndef CORACLE_SCHEMA_PLACEMENT_H
#define CORACLE_SCHEMA_PLACEMENT_H

#include "schema/internal.h"

/* Set the first two fields, and zero the others. All nodes must have their kinds before the first call. */
struct placement {
  struct schema *schema;
  uint64_t *work;
  /* These describe the value that was followed last. */
  ARRAY_OF(uint32_t) certain;
  ARRAY_OF(uint32_t) declared; /* the certain subschemas that its container names directly */
  uint32_t property;           /* its name in the first `properties` that lists it, or 0 */
  bool is_required;
  bool *is_certain; /* by node; owned */
};

/* Forgets the last value. */
void placement_begin(struct placement *);
/* Adds a subschema of the value, and all that it makes certain. */
void placement_add(struct placement *, uint32_t subschema);
/* These add what a certain subschema of the container says. Name 0 is one that no subschema lists. */
void placement_follow_field(struct placement *, uint32_t container, uint32_t name);
void placement_follow_element(struct placement *, uint32_t container, uint32_t index);
/* Records whether the value, which that edge of the object leads to, is a nullable or an automatic field. */
void placement_record(struct placement *, struct field_type *object, uint32_t edge);
/* Call this after the object's last edge. */
void placement_end_object(struct placement *, const struct field_type *object);
size_t placement_memory(const struct placement *);
void placement_close(struct placement *);

/* Returns true if the kinds include null, but not every type. */
bool kinds_are_nullable(unsigned kinds);
/* Returns the only one of the alternatives that allows more than null, or 0. */
uint32_t certain_alternative(const struct schema *, uint32_t alternatives);
/* Returns the subschema of a rule of `properties` for all names that it does not list, or 0. */
uint32_t certain_map_value(const struct schema *, const struct rule *);
/* Reads a value of "x-timestamp". Returns TIMESTAMP_NONE for any other token. */
enum timestamp timestamp_named(const struct schema *, uint32_t value);

/* ---- The keywords of an extended table: extensions.c ---- */

/* These record the keywords in the certain subschemas of the document, and of a listed top-level field. */
void extensions_place_document(struct placement *);
void extensions_place_field(struct placement *);
/* Checks an unknown keyword of any table, once all are placed. It may refuse the schema. */
void extensions_check_keyword(struct schema *, uint32_t name);
/* Then checks what the keywords say, in steps that count from 0. Returns true after the last step. */
bool extensions_check_step(struct schema *, uint32_t step, uint64_t *work);

#endif

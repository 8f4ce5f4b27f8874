/* Orders the writes of an undo so that no request leaves an orphan.
 *
 * A write *needs* another one if it refers to a parent that the other restores, or deletes a parent to which
 * the other's document refers now. Writes that need each other form a *cycle*, which must be one request. So
 * must a transaction, unless it is written in parts. Otherwise the plan's order stays. */
#ifndef CORACLE_CMD_UNDO_SEQUENCE_H
#define CORACLE_CMD_UNDO_SEQUENCE_H

#include "cmd/undo/writer.h"

struct reference_set;

/* Sets plan->sequence, unless no write needs another. The large groups must be marked. Groups in a cycle that
 * is too large are written in parts too; this returns the number of their writes. It also fills
 * plan->stray_children. */
size_t undo_plan_sequence(struct undo_plan *, const struct reference_set *, const struct undo_rules *,
                          const struct undo_target *);

#endif

/* Lists the documents whose old times come back without their last digits.
 *
 * A table that has gone from microseconds to milliseconds would have cut those times without the mistake too.
 * So the undo writes them, but the user must learn of the loss before confirming. later_values.c has the
 * opposite case, in which an old table returns and cuts newer times. */
#ifndef CORACLE_CMD_UNDO_CUT_TIMES_H
#define CORACLE_CMD_UNDO_CUT_TIMES_H

#include "cmd/undo/plan.h"

/* Fills the list UNDO_CUT_TIMES of a plan that was made with these rules. */
void undo_list_cut_times(struct undo_plan *, const struct undo_rules *);

#endif

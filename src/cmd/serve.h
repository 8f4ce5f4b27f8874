/* The part of `coracle serve` that `coracle doctor` shares. */
#ifndef CORACLE_CMD_SERVE_H
#define CORACLE_CMD_SERVE_H

#include "base/bytes.h"

/* Checks the environment variables as `coracle serve` does. Appends to `refusal` why a node would not start,
 * and to `warnings` a sentence for each variable that looks misspelled. Each text ends with a NUL. */
void serve_check_environment(struct bytes *refusal, struct bytes *warnings);

#endif

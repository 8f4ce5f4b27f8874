/* The output of `coracle status`. It is separate from the command so that tests need no cluster. */
#ifndef CORACLE_CMD_STATUS_H
#define CORACLE_CMD_STATUS_H

#include "client/survey.h"

/* Appends the overall health, a table of the nodes, and the problems found. Each line ends with a newline. */
void status_text(const struct survey *, const struct health *, struct bytes *out);

#endif

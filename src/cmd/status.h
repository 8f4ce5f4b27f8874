/* The output of `coracle status`. It is separate from the command so that tests need no cluster. */
#ifndef CORACLE_CMD_STATUS_H
#define CORACLE_CMD_STATUS_H

#include "client/survey.h"

/* Appends the verdict, the nodes as a table, and the remedies: whole lines, each with its newline. */
void status_text(const struct survey *, const struct health *, struct bytes *out);

/* Appends the same for programs: one JSON object in one line, of printable ASCII. */
void status_json(const struct survey *, const struct health *, struct bytes *out);

#endif

/* The questions that stop an import before its first write, since a wrong guess would store wrong values, or
 * lose rows or a unique index. Each answer is an option. A terminal asks for one, and a script gets the list:
 *
 *     no number of walks.created_at is a Unix time in 2001 to 2038, so they may count from another date
 *       --times=walks.created_at  Unix times: 781000000 is 1994-10-01 08:26 in UTC
 *       --numbers=walks.created_at  keep the numbers
 */
#ifndef CORACLE_CMD_SQLITE_DOUBTS_H
#define CORACLE_CMD_SQLITE_DOUBTS_H

#include "base/array.h"
#include "cmd/sqlite/sqlite.h"
#include "csv/csv.h"

/* All zero: none. */
struct doubts {
  ARRAY_OF(struct csv_question) questions;
};

/* The options of the command line, together with the user's answers. */
struct answered_options {
  struct sqlite_options options;
  ARRAY_OF(char *) lists; /* owned; the options point into them */
};

/* Adds a question, to which csv_offer() adds answers. The result is valid until the next call. */
__attribute__((format(printf, 2, 3))) struct csv_question *doubts_add(struct doubts *, const char *format,
                                                                      ...);
/* Appends each question with its answers, as lines. */
void doubts_append_text(const struct doubts *, struct bytes *out);
/* Asks at the terminal, and adds each answer to the options. Returns false once the user skips a question. */
bool doubts_ask(const struct doubts *, struct answered_options *);
void doubts_close(struct doubts *);
void answered_options_close(struct answered_options *);

#endif

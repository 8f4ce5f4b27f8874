/* Asks the user a question on standard error, and reads the answer from standard input. */
#ifndef CORACLE_TERMINAL_QUESTION_H
#define CORACLE_TERMINAL_QUESTION_H

#include "base/bytes.h"

/* Replaces `answer` by the next line, without the white space around it. Returns false at the input's end. */
bool question_ask(const char *question, struct bytes *answer);

enum question_default { QUESTION_DEFAULT_NO, QUESTION_DEFAULT_YES }; /* the meaning of an empty line */

/* Returns true for "y" or "yes", in any letter case. Any other text means no, since it may be the user's next
 * command, typed or pasted before the question appeared. */
bool question_confirm(const char *question, enum question_default);

#endif

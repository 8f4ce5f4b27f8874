/* The two help texts of a command. Both take its options from the table that the command line is parsed with,
 * so neither can miss one.
 *
 *     coracle list --help     the short help: examples, the common options, and the names of the others
 *     coracle help list       the full help: the same examples, and all about each option
 *
 * The short help has at most 50 lines of 80 columns. A test checks that, and runs each example. */
#ifndef CORACLE_TERMINAL_HELP_H
#define CORACLE_TERMINAL_HELP_H

#include "terminal/options.h"

/* `coracle help COMMAND` passes this argument to the command, which alone knows its options. */
#define HELP_FULL_ARGUMENT "--help=full"

enum { HELP_EXAMPLES_MAX = 4, HELP_COMMON_MAX = 12 };

struct help_example {
  const char *remark;  /* one line */
  const char *command; /* for a shell; it may have several lines */
};

/* The texts of a command's help that its table of options lacks. Each array ends with a row of NULLs. */
struct command_help {
  const char *about; /* what the command does, in a few lines; NULL: its summary is short enough */
  struct help_example examples[HELP_EXAMPLES_MAX + 1];
  struct option_term common[HELP_COMMON_MAX + 1]; /* names without dashes, and meanings of one or two lines */
};

void help_append_short(const struct option_command *, struct bytes *out);
void help_append_full(const struct option_command *, struct bytes *out);

/* Appends the examples as a shell script: each remark is a comment. Each line begins with `indent` spaces. */
void help_append_examples(const struct command_help *, int indent, struct bytes *out);

#endif

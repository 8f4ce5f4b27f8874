/* Describes the commands and their options for other programs: pages for man(1), and words for the shells'
 * completion. Both come from the tables that the command line is parsed with.
 *
 *     coracle --help=man            coracle(1)            coracle --help=words          the commands
 *     coracle serve --help=man      coracle-serve(1)      coracle serve --help=words    its options
 *
 * Each word has a line, WORD TAB VALUE TAB MEANING: the word as it is typed, the name of its value, and the
 * first sentence of its description. An argument has no word, a flag no value; a '-' stands for either. */
#ifndef CORACLE_TERMINAL_MANUAL_H
#define CORACLE_TERMINAL_MANUAL_H

#include "terminal/options.h"

/* A row of the program's table of commands. */
struct manual_command {
  const char *name;  /* "serve" */
  const char *brief; /* "run one node" */
};

/* True for --help=man and --help=words. */
bool manual_is_asked(const char *argument);

/* Answers "coracle --help=man" and "coracle --help=words" on standard output. */
void manual_print_program(const char *argument, const struct manual_command *, size_t n);
/* Answer the same for one command: first its name, then its options. */
void manual_print_command(const char *argument, const struct manual_command *);
void manual_print_options(const char *argument, const struct option_command *);

void manual_command_head(const struct manual_command *, struct bytes *out);
void manual_page(const struct option_command *, struct bytes *out); /* all behind the head */
void manual_words(const struct option_command *, struct bytes *out);

#endif

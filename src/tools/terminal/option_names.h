/* The names that users type for options: those of a command's table, two aliases, and wrong guesses.
 *
 *     --collections     is --tables, wherever a command has that
 *     --json            is --output json, wherever a command has that
 *
 * A name in the command's table always wins over an alias. An alias has no environment variable. */
#ifndef CORACLE_TERMINAL_OPTION_NAMES_H
#define CORACLE_TERMINAL_OPTION_NAMES_H

#include "terminal/options.h"

enum { OPTION_ALIASES_N = 2 };

struct option_name {
  const char *text;            /* without the dashes */
  const struct option *option; /* the row of the table that it sets */
  const char *implied_value;   /* "json" for --json, which takes no value; otherwise NULL */
  const char *alias_help;      /* a sentence, if the name is an alias; otherwise NULL */
};

struct option_names {
  struct option_name at[OPTIONS_MAX + OPTION_ALIASES_N];
  size_t n;
};

/* Returns all names that the command accepts: first those of its table, in order, and then its aliases. */
struct option_names option_names_of(const struct option_command *);

/* The result's `option` is NULL if the command does not accept the name. */
struct option_name option_names_find(const struct option_command *, struct slice text);

/* Returns how the help shows the value after this name, such as "PATH" or "text|json"; NULL if it takes none.
 */
const char *option_name_value(struct option_name);

/* Appends the end of the error for an unknown option, such as "did you mean --sort?". `text` has no dashes.
 */
void option_names_append_advice(const struct option_command *, struct slice text, struct bytes *out);

#endif

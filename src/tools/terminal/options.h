/* The options of a subcommand from one table: the command line, the environment and the help text.
 *
 *     coracle serve --http 127.0.0.1:8001 --heartbeat-ms=20     (either spelling)
 *     CORACLE_HTTP=127.0.0.1:8001 coracle serve                 (the command line wins)
 *
 * A command calls options_read() and nothing else. A bad option is answered with one line, which names the
 * option, the value and the allowed values. */
#ifndef CORACLE_TERMINAL_OPTIONS_H
#define CORACLE_TERMINAL_OPTIONS_H

#include "base/bytes.h"
#include "terminal/duration.h"

/* The kind of a value decides the type of its field. */
enum option_kind {
  OPTION_FLAG,      /* bool; takes no value on the command line, 1, 0, true or false in the environment */
  OPTION_NUMBER,    /* uint64_t, min to max */
  OPTION_SIZE,      /* uint64_t, min to max bytes; the value may have a unit */
  OPTION_DURATION,  /* uint64_t, min to max milliseconds */
  OPTION_TEXT,      /* const char *, min to max bytes; points into argv or the environment */
  OPTION_PATH,      /* the same, 1 to 4000 bytes */
  OPTION_NAME,      /* a text of letters, digits, '-', '_' and '.' only */
  OPTION_TEXTS,     /* struct option_arguments: the option may be repeated; it needs `allowed` */
  OPTION_ADDRESS,   /* struct address, its port min to max */
  OPTION_HOST,      /* the same; the port may be missing, and is 0 then */
  OPTION_ADDRESSES, /* struct address_list: with commas between them, each once, their ports min to max */
  OPTION_CHOICE,    /* an enum whose constants count from 0 in the order of `choices` */
};

struct option {
  const char *name; /* without the dashes */
  enum option_kind kind;
  size_t offset;            /* of the field in the caller's struct */
  const char *value;        /* in the help: HOST:PORT, MS; of FLAG and CHOICE none */
  const char *initial;      /* the default, as text; NULL: the field is left as it is */
  const char *initial_help; /* how the help tells the default when `initial` is NULL */
  uint64_t min, max;        /* see option_kind */
  size_t names; /* ADDRESS, HOST, ADDRESSES: the offset of the caller's struct host_names (base/address.h);
                   0: the option takes no names */
  const char *choices; /* CHOICE: "redirect|reject" */
  const char *allowed; /* TEXT: the allowed values in words; NULL: the help tells the allowed length */
  const char *help;    /* one or two sentences */
  /* A further rule for a value that parsed: NULL when it is fine, else what is wrong: "is not ...". */
  const char *(*refuse)(const void *field);
  bool is_list;         /* TEXT: a repeated option counts as one, with commas between its values */
  bool last_counts;     /* a later value replaces the earlier one, so that an advised value can be appended */
  bool has_no_variable; /* the option says what one command does, so the environment must not set it */
};

/* Each row of a table begins with one of these, which set what all options of that kind have in common: a
 * text is never empty, and ports go up to 65535. `value` is the value's name in the help. */
#define FLAG_OPTION(name, offset) OPTION_OF(OPTION_FLAG, name, NULL, offset)
#define CHOICE_OPTION(name, offset) OPTION_OF(OPTION_CHOICE, name, NULL, offset)
#define NUMBER_OPTION(name, value, offset) OPTION_OF(OPTION_NUMBER, name, value, offset)
#define SIZE_OPTION(name, offset) OPTION_OF(OPTION_SIZE, name, "BYTES", offset)
#define DURATION_OPTION(name, offset) OPTION_OF(OPTION_DURATION, name, "DURATION", offset)
#define PATH_OPTION(name, value, offset) OPTION_OF(OPTION_PATH, name, value, offset)
#define TEXT_OPTION(name, value, offset) OPTION_OF(OPTION_TEXT, name, value, offset), .min = 1
#define TEXTS_OPTION(name, value, offset) OPTION_OF(OPTION_TEXTS, name, value, offset)
#define NAME_OPTION(name, value, offset) OPTION_OF(OPTION_NAME, name, value, offset), .min = 1
#define ADDRESS_OPTION(name, value, offset) OPTION_OF(OPTION_ADDRESS, name, value, offset), .max = UINT16_MAX
#define HOST_OPTION(name, value, offset) OPTION_OF(OPTION_HOST, name, value, offset), .max = UINT16_MAX
#define ADDRESSES_OPTION(name, value, offset)                                                                \
  OPTION_OF(OPTION_ADDRESSES, name, value, offset), .max = UINT16_MAX
/* Nodes count a time to live in whole seconds. */
#define SECONDS_OPTION(name, offset)                                                                         \
  DURATION_OPTION(name, offset), .min = SECOND_MS, .refuse = options_refuse_fraction
const char *options_refuse_fraction(const void *field);
#define OPTION_OF(kind_, name_, value_, offset_)                                                             \
  .kind = (kind_), .name = (name_), .value = (value_), .offset = (offset_)

/* Puts an array of options into a struct option_command. */
#define OPTION_TABLE(table) .options = (table), .options_n = sizeof(table) / sizeof *(table)

/* A word that tells a command what to do. */
struct option_action {
  const char *name; /* "add" */
  const char *rest; /* what the help shows behind it: "NAME --may PERMISSION" */
  const char *help; /* one or two sentences; the short help shows the first */
};

/* A row of a table in the help. */
struct option_term {
  const char *name, *meaning;
};

enum {
  OPTIONS_MAX = 64, /* in one table */
  OPTION_ARGUMENTS_MAX = 64,
};

/* The arguments of a command that takes several. None is empty. */
struct option_arguments {
  const char *at[OPTION_ARGUMENTS_MAX];
  size_t n;
  char **program; /* with `runs_program`: the words after "--", ending with NULL; NULL without "--" */
};

struct command_help;

struct option_command {
  const char *name;                /* "serve" */
  const char *summary;             /* a paragraph */
  const struct command_help *help; /* the examples and the common options (terminal/help.h) */
  /* A table below the summary, or NULL. It ends with a row whose name is NULL. */
  const struct option_term *terms;
  const char *terms_title;
  const char *const *notes; /* paragraphs below the options, ending with NULL; or NULL */
  const struct option *options;
  size_t options_n;
  /* The first word is one of these, and the field, a size_t, gets its place in the table. If no word is given
   * the field stays as it is. NULL: the command takes none. */
  const struct option_action *actions;
  size_t actions_n, action_offset;
  /* The argument stands without a name anywhere among the options. Its field is a const char *. NULL: the
   * command takes no argument. In brackets: it may be missing, and the field stays NULL. */
  const char *argument; /* "DATA", "[NAME]" */
  size_t argument_offset;
  bool takes_dash; /* "-" is an argument too: standard input or output */
  /* If this is not 0, the field is a struct option_arguments, and "--" ends the options. */
  size_t arguments_max;
  bool runs_program; /* the words after "--" are a program and its arguments */
  /* Checks rules between options. False: `why` gets the text behind "coracle serve: ". */
  bool (*check)(const void *values, struct bytes *why);
  /* Prints why an option is bad, in place of a line on stderr. NULL: the line it is. */
  void (*report)(int argc, char **argv, const char *why);
};

enum options_outcome {
  OPTIONS_OK,
  OPTIONS_HELP, /* --help was asked for */
  OPTIONS_BAD,
};

/* Fills the caller's struct: defaults, then the environment, then argv[1..argc); argv[0] is the subcommand.
 * When the outcome is BAD, one line without a newline was appended to `error`, and the struct is not to be
 * used. */
enum options_outcome options_parse(const struct option_command *, int argc, char **argv, void *values,
                                   struct bytes *error);

/* Appends what follows the command's name: " [add|remove] [NAME]". */
void options_words(const struct option_command *, struct bytes *out);

/* Appends the full help's paragraph on one option: its meaning, default, range, variable and alias. */
void options_describe(const struct option_command *, const struct option *, struct bytes *out);

/* True for --help and -h. */
bool options_asks_for_help(const char *argument);

enum { OPTIONS_GO_ON = -1 };

/* Parses the options, and prints the help to stdout or the error to stderr. Returns OPTIONS_GO_ON or the exit
 * status: 0 after help, 2 after an error. */
int options_read(const struct option_command *, int argc, char **argv, void *values);

/* Reads that CHOICE alone, whatever is wrong with the other options. Its field stays as it is if it is not
 * given, or wrong itself. */
void options_read_choice(const struct option_command *, const char *name, int argc, char **argv,
                         void *values);

/* Appends a sentence, with a NUL, for each variable of the environment that sets nothing, and looks like a
 * misspelled option of this command: CORACLE_DATADIR. `others` ends with a NULL, and has the names of other
 * commands' options that look like one of these. */
void options_find_misspelled(const struct option_command *, const char *const *others, struct bytes *out);

/* Shortens each token in the text to "cor_...". People put them in the wrong place, and errors end up in
 * logs. */
void options_hide_tokens(char *text);

/* Appends a value of any bytes to a line of text: printable and shortened, without tokens, '' for an empty
 * one. */
void options_show(const char *value, struct bytes *out);

#endif

#include "terminal/manual.h"

#include "coracle/version.h"
#include "terminal/help.h"
#include "terminal/option_names.h"

#include <ctype.h>
#include <stdio.h>

enum { LINE_BYTES = 68 }; /* the escapes of the last word come on top */

static const char MAN[] = "--help=man", WORDS[] = "--help=words";

bool manual_is_asked(const char *argument) {
  return strcmp(argument, MAN) == 0 || strcmp(argument, WORDS) == 0;
}

/* ---- Text for roff ---- */

/* Appends a line of text, with escapes for the characters that roff would interpret, or print as others: a
 * '-' that can be copied into a shell, a quote that is straight. Nothing in it is a request, since it does
 * not begin with '.' or '\''.
 */
static void append_text(struct bytes *out, struct slice text) {
  static const struct {
    char character;
    const char *escape;
  } escapes[] = {{'\\', "\\e"},  {'-', "\\-"},   {'\'', "\\(aq"}, {'`', "\\(ga"},
                 {'^', "\\(ha"}, {'~', "\\(ti"}, {'\n', " "}};
  if (text.n > 0 && text.at[0] == '.') bytes_append_string(out, "\\&");
  for (size_t i = 0; i < text.n; i++) {
    size_t e = 0;
    while (e < sizeof escapes / sizeof *escapes && escapes[e].character != text.at[i]) e++;
    if (e < sizeof escapes / sizeof *escapes)
      bytes_append_string(out, escapes[e].escape);
    else
      bytes_append(out, &text.at[i], 1);
  }
}

/* Appends a paragraph. Each sentence begins a line, and no line is too long. Names of options and variables
 * are bold. */
static void append_prose(struct bytes *out, const char *text) {
  size_t line = out->n; /* where it begins */
  while (*text != '\0') {
    size_t literal = 0;
    if (strncmp(text, "--", 2) == 0 && islower((unsigned char)text[2]))
      for (literal = 2; islower((unsigned char)text[literal]) || text[literal] == '-'; literal++) continue;
    else if (strncmp(text, "CORACLE_", 8) == 0)
      for (literal = 8; isupper((unsigned char)text[literal]) || text[literal] == '_'; literal++) continue;
    const size_t n = literal > 0 ? literal : strcspn(text, " ");
    if (literal > 0) bytes_append_string(out, "\\fB");
    append_text(out, (struct slice){text, n});
    if (literal > 0) bytes_append_string(out, "\\fR");
    text += n;
    if (*text != ' ') continue;
    text += strspn(text, " ");
    const bool ends = n > 0 && out->data[out->n - 1] == '.' && isupper((unsigned char)*text);
    const bool is_full = out->n - line + strcspn(text, " ") > LINE_BYTES;
    bytes_append_string(out, ends || is_full ? "\n" : " ");
    if (ends || is_full) line = out->n;
  }
  bytes_append_string(out, "\n");
}

static void append_title(struct bytes *out, const char *name) {
  bytes_append_string(out, ".TH CORACLE");
  if (name != NULL) bytes_append_string(out, "\\-");
  for (; name != NULL && *name != '\0'; name++) bytes_printf(out, "%c", toupper((unsigned char)*name));
  bytes_printf(out, " 1 \"\" \"coracle %s\" \"Coracle\"\n.nh\n", CORACLE_VERSION);
}

/* ---- The program's page ---- */

static const char ABOUT[] = "Coracle is a replicated store of JSON documents.\n"
                            "Each node is one process, \\fBcoracle serve\\fR.\n"
                            "Clients send HTTP requests to any node.\n"
                            "The cluster accepts writes while more than half of its voting nodes are up.\n";

static const char REST[] =
    ".SH EXIT STATUS\n"
    ".TP\n"
    "0\n"
    "Success. For a node: it was stopped by SIGTERM or SIGINT.\n"
    ".TP\n"
    "1\n"
    "Failure. A message on standard error gives the reason.\n"
    ".TP\n"
    "2\n"
    "An option, an environment variable or the secret file is invalid.\n"
    ".TP\n"
    "3\n"
    "A node stopped because it is fenced, is a copy, or its documents differ from the leader\\(aqs.\n"
    ".PP\n"
    "Commands with other exit statuses list them on their own pages.\n"
    ".SH ENVIRONMENT\n"
    "Most options can also be set by an environment variable:\n"
    "\\fB\\-\\-data\\-dir\\fR is \\fBCORACLE_DATA_DIR\\fR.\n"
    "An empty variable counts as unset.\n"
    ".TP\n"
    "\\fBCORACLE_TOKEN\\fR\n"
    "The access token that commands send to the cluster.\n"
    "Without a token, commands authenticate with the cluster secret if they can read it.\n"
    ".TP\n"
    "\\fBCORACLE_TOKEN_FILE\\fR\n"
    "A file whose first line is the token.\n"
    "It must not be readable by all users.\n"
    ".TP\n"
    "\\fBXDG_DATA_HOME\\fR, \\fBXDG_CONFIG_HOME\\fR, \\fBHOME\\fR\n"
    "The default locations of a node\\(aqs data directory and secret file.\n"
    ".TP\n"
    "\\fBNOTIFY_SOCKET\\fR, \\fBWATCHDOG_USEC\\fR\n"
    "Set by \\fBsystemd\\fR(1), to which a node reports its state.\n"
    ".SH FILES\n"
    ".TP\n"
    "\\fI\\(ti/.local/share/coracle/\\fR\n"
    "The data directories of nodes that a user has started.\n"
    ".TP\n"
    "\\fI\\(ti/.config/coracle/secret\\fR\n"
    "The cluster secret of these nodes.\n"
    ".TP\n"
    "\\fI/etc/coracle/coracle.env\\fR, \\fI/etc/coracle/NAME.env\\fR\n"
    "The environment variables for \\fBcoracle.service\\fR and for \\fBcoracle@NAME.service\\fR.\n"
    ".TP\n"
    "\\fI/etc/coracle/secret\\fR\n"
    "The cluster secret of these services.\n"
    ".TP\n"
    "\\fI/etc/coracle/authority.key\\fR, \\fI/etc/coracle/authority.pem\\fR\n"
    "The certificate authority of \\fBcoracle setup\\fR, and its certificate for clients.\n"
    ".TP\n"
    "\\fI/var/lib/coracle/main/\\fR, \\fI/var/lib/coracle/NAME/\\fR\n"
    "The data directories of these services.\n"
    ".TP\n"
    "\\fI/var/lib/coracle\\-backup/\\fR\n"
    "The nightly backups, once \\fBcoracle\\-backup.timer\\fR is enabled.\n"
    ".SH EXAMPLES\n"
    "Start three nodes on this host, each in its own terminal,\n"
    "and store a document:\n"
    ".PP\n"
    ".in +4n\n"
    ".nf\n"
    "coracle serve\n"
    "coracle serve\ncoracle serve\ncurl \\-L \\-\\-json \\(aq{\"name\": \"oar\"}\\(aq "
    "http://127.0.0.1:8001/v1/collections/items\n.fi\n.in\n";

/* The text of these answers. */
static void manual_program_page(const struct manual_command *commands, size_t n, struct bytes *out) {
  append_title(out, NULL);
  bytes_append_string(
      out, ".SH NAME\ncoracle \\- a replicated store of JSON documents\n"
           ".SH SYNOPSIS\n\\fBcoracle\\fR \\fICOMMAND\\fR [\\fB\\-\\-\\fIOPTION\\fR \\fIVALUE\\fR]...\n"
           ".SH DESCRIPTION\n");
  bytes_append_string(out, ABOUT);
  bytes_append_string(out, ".SH COMMANDS\n");
  for (size_t i = 0; i < n; i++) {
    bytes_printf(out, ".TP\n\\fB%s\\fR\n", commands[i].name);
    append_text(out, slice_of(commands[i].brief));
    bytes_append_string(out, "\n");
  }
  bytes_append_string(out, REST);
  bytes_append_string(out, ".SH SEE ALSO\n");
  for (size_t i = 0; i < n; i++)
    bytes_printf(out, "\\fBcoracle\\-%s\\fR(1)%s\n", commands[i].name, i + 1 < n ? "," : "");
}

/* ---- A command's page ---- */

void manual_command_head(const struct manual_command *command, struct bytes *out) {
  append_title(out, command->name);
  bytes_printf(out, ".SH NAME\ncoracle\\-%s \\- ", command->name);
  append_text(out, slice_of(command->brief));
  bytes_append_string(out, "\n");
}

static void append_examples(const struct command_help *help, struct bytes *out) {
  struct bytes script = {0};
  help_append_examples(help, 0, &script);
  bytes_append_string(out, ".SH EXAMPLES\n.nf\n");
  for (const char *line = bytes_text(&script); *line != '\0';) {
    const size_t line_n = strcspn(line, "\n");
    append_text(out, (struct slice){line, line_n});
    bytes_append_string(out, "\n");
    line += line_n + 1;
  }
  bytes_append_string(out, ".fi\n");
  bytes_close(&script);
}

void manual_page(const struct option_command *command, struct bytes *out) {
  struct bytes words = {0};
  bytes_printf(out, ".SH SYNOPSIS\n\\fBcoracle %s\\fR", command->name);
  static const char any_options[] = " [\\fB\\-\\-\\fIOPTION\\fR \\fIVALUE\\fR]...";
  if (command->runs_program) bytes_append_string(out, any_options);
  options_words(command, &words);
  if (words.n > 0) bytes_append_string(out, " \\fI");
  if (words.n > 0) append_text(out, (struct slice){(const char *)words.data + 1, words.n - 1});
  if (words.n > 0) bytes_append_string(out, "\\fR");
  bytes_close(&words);
  bytes_printf(out, "%s\n", command->options_n > 0 && !command->runs_program ? any_options : "");
  if (command->help != NULL) append_examples(command->help, out);
  bytes_append_string(out, ".SH DESCRIPTION\n");
  append_prose(out, command->summary);
  if (command->terms != NULL) {
    bytes_printf(out, ".SS %s\n", command->terms_title);
    for (const struct option_term *term = command->terms; term->name != NULL; term++) {
      bytes_printf(out, ".TP\n\\fB%s\\fR\n", term->name);
      append_prose(out, term->meaning);
    }
  }
  for (size_t i = 0; i < command->actions_n; i++) {
    const char *rest = command->actions[i].rest;
    bytes_printf(out, ".TP\n\\fB%s\\fR%s", command->actions[i].name, rest[0] != '\0' ? " " : "");
    append_text(out, slice_of(rest));
    bytes_append_string(out, "\n");
    append_prose(out, command->actions[i].help);
  }
  if (command->options_n > 0)
    bytes_append_string(out, ".SH OPTIONS\n"
                             "Options on the command line override environment variables.\n");
  for (size_t i = 0; i < command->options_n; i++) {
    const struct option *option = &command->options[i];
    const char *value = option_name_value((struct option_name){.text = option->name, .option = option});
    struct bytes text = {0};
    bytes_append_string(out, ".TP\n\\fB\\-\\-");
    append_text(out, slice_of(option->name));
    bytes_append_string(out, "\\fR");
    if (value != NULL) {
      bytes_append_string(out, " \\fI");
      append_text(out, slice_of(value));
      bytes_append_string(out, "\\fR");
    }
    bytes_append_string(out, "\n");
    options_describe(command, option, &text);
    append_prose(out, bytes_text(&text));
    bytes_close(&text);
  }
  for (size_t i = 0; command->notes != NULL && command->notes[i] != NULL; i++) {
    bytes_append_string(out, i == 0 ? ".SH NOTES\n" : ".PP\n");
    append_prose(out, command->notes[i]);
  }
  bytes_append_string(out, ".SH SEE ALSO\n\\fBcoracle\\fR(1)\n");
}

/* ---- Words ---- */

/* Appends WORD TAB VALUE TAB and the first sentence of `meaning`, on one line. */
static void append_word(struct bytes *out, struct slice word, const char *value, const char *meaning) {
  size_t n = 0;
  while (meaning[n] != '\0' && !(meaning[n] == '.' && (meaning[n + 1] == ' ' || meaning[n + 1] == '\0'))) n++;
  bytes_append_slice(out, word.n > 0 ? word : slice_of("-"));
  bytes_printf(out, "\t%s\t", value != NULL && *value != '\0' ? value : "-");
  for (size_t i = 0; i < n; i++) bytes_append(out, (unsigned char)meaning[i] < ' ' ? " " : &meaning[i], 1);
  bytes_append_string(out, "\n");
}

void manual_words(const struct option_command *command, struct bytes *out) {
  const char *argument = command->argument;
  const struct option_names names = option_names_of(command);
  for (size_t i = 0; i < names.n; i++) {
    const struct option_name name = names.at[i];
    struct bytes word = {0};
    bytes_printf(&word, "--%s", name.text);
    append_word(out, slice_of_bytes(&word), option_name_value(name),
                name.alias_help != NULL ? name.alias_help : name.option->help);
    bytes_close(&word);
  }
  append_word(out, slice_of("--help"), NULL, "Describe the command and its options");
  for (size_t i = 0; i < command->actions_n; i++)
    append_word(out, slice_of(command->actions[i].name), NULL, command->actions[i].help);
  if (argument == NULL || command->actions_n > 0) return; /* behind an action stands a name */
  /* "DATA" is to be replaced; the first word of "generate [PATH]" is typed as it stands. */
  const size_t n = islower((unsigned char)argument[0]) ? strcspn(argument, " ") : 0;
  append_word(out, (struct slice){argument, n}, argument + n + strspn(argument + n, " "), command->summary);
}

/* ---- Answers ---- */

static void print(struct bytes *text) {
  fwrite(text->data, 1, text->n, stdout);
  bytes_close(text);
}

void manual_print_program(const char *argument, const struct manual_command *commands, size_t n) {
  struct bytes text = {0};
  if (strcmp(argument, MAN) == 0) {
    manual_program_page(commands, n, &text);
  } else {
    for (size_t i = 0; i < n; i++) append_word(&text, slice_of(commands[i].name), NULL, commands[i].brief);
  }
  print(&text);
}

void manual_print_command(const char *argument, const struct manual_command *command) {
  struct bytes text = {0};
  if (strcmp(argument, MAN) == 0) manual_command_head(command, &text);
  print(&text);
}

void manual_print_options(const char *argument, const struct option_command *command) {
  struct bytes text = {0};
  if (strcmp(argument, MAN) == 0)
    manual_page(command, &text);
  else
    manual_words(command, &text);
  print(&text);
}

/* The program: finds the subcommand and runs it. */
#include "base/bytes.h"
#include "base/commit.h"
#include "base/protocol.h"
#include "cmd/commands.h"
#include "cmd/guess.h"
#include "coracle/version.h"
#include "terminal/clock.h"
#include "terminal/help.h"
#include "terminal/manual.h"
#include "terminal/options.h"
#include "terminal/signals.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define HEADING(title) {"", NULL, title},
#define ROW(name, summary) {#name, name##_command, summary},

static const struct subcommand {
  const char *name;                  /* empty for a heading */
  int (*run)(int argc, char **argv); /* NULL for a heading, and for the commands that main() answers itself */
  const char *help;
} subcommands[] = {
    COMMANDS(HEADING, ROW) /* and: */
    {"", NULL, "This program"},
    {"version", NULL, "print the version"},
    {"help", NULL, "print this text, or the full help of one command"},
};

enum { SUBCOMMANDS_N = sizeof subcommands / sizeof subcommands[0] };

static void print_usage(FILE *out) {
  fputs("usage: coracle COMMAND [--OPTION VALUE]...\n\n"
        "A small replicated store of JSON documents, behind plain HTTP.\n",
        out);
  for (size_t i = 0; i < SUBCOMMANDS_N; i++) {
    if (subcommands[i].name[0] == '\0')
      fprintf(out, "\n%s:\n", subcommands[i].help);
    else
      fprintf(out, "  %-12s  %s\n", subcommands[i].name, subcommands[i].help);
  }
  fputs("\n"
        "'coracle COMMAND --help' shows examples and the common options, and\n"
        "'coracle help COMMAND' the full text. The examples use the manual's sample\n"
        "shop, docs/examples/shop.ndjson.\n",
        out);
}

static const char HELP_OF_HELP[] = "usage: coracle help [COMMAND]\n\n"
                                   "Lists the commands, or prints the full help of one.\n"
                                   "'coracle COMMAND --help' prints a short help.\n";

/* Returns NULL, after an error message, if there is no such subcommand. */
static const struct subcommand *find_subcommand(const char *name) {
  const char *names[SUBCOMMANDS_N];
  size_t n = 0;
  struct bytes error = {0};
  if (strcmp(name, "--version") == 0) name = "version";
  if (options_asks_for_help(name)) name = "help";
  for (size_t i = 0; i < SUBCOMMANDS_N; i++) {
    if (subcommands[i].name[0] == '\0') continue;
    if (strcmp(name, subcommands[i].name) == 0) return &subcommands[i];
    names[n++] = subcommands[i].name;
  }
  options_show(name, &error);
  bytes_append_string(&error, "; ");
  guess_append_advice(name, names, n, &error);
  fprintf(stderr, "coracle: unknown command %s\n", bytes_text(&error));
  bytes_close(&error);
  return NULL;
}

/* A shell that reads a file of settings with CRLF leaves the CR in each value. systemd drops it.
 * A path that exists with its CR keeps it, since an older version may have stored its data there. */
static void trim_variables(void) {
  for (char **variable = environ; *variable != NULL; variable++) {
    char *end = strchr(*variable, '\0');
    if (strncmp(*variable, "CORACLE_", strlen("CORACLE_")) != 0 || end[-1] != '\r') continue;
    const char *equals = strchr(*variable, '=');
    if (equals == NULL || access(equals + 1, F_OK) != 0) end[-1] = '\0';
  }
}

int main(int argc, char **argv) {
  signals_reset_interrupts();
  /* The image's entry point is this program. Command lines for images without one name the program again. */
  if (argc > 1 && (strcmp(argv[1], "coracle") == 0 || strcmp(argv[1], "/usr/bin/coracle") == 0)) {
    argc--;
    argv++;
  }
  if (argc < 2) {
    print_usage(stderr);
    return 2;
  }
  /* man(1) or a shell's completion asks. The words that may follow "help" are the commands too. */
  const bool completes_help =
      argc == 3 && strcmp(argv[1], "help") == 0 && strcmp(argv[2], "--help=words") == 0;
  if (completes_help || (argc == 2 && manual_is_asked(argv[1]))) {
    struct manual_command commands[SUBCOMMANDS_N];
    size_t n = 0;
    for (size_t i = 0; i < SUBCOMMANDS_N; i++)
      if (subcommands[i].run != NULL)
        commands[n++] = (struct manual_command){subcommands[i].name, subcommands[i].help};
    manual_print_program(argv[argc - 1], commands, n);
    return 0;
  }

  const struct subcommand *subcommand = find_subcommand(argv[1]);
  if (subcommand == NULL) return 2;

  const bool is_manual = argc == 3 && manual_is_asked(argv[2]);
  if (subcommand->run != NULL) {
    trim_variables();
    if (!clock_read_deadline_factor()) return 2;
    if (is_manual)
      manual_print_command(argv[2], &(struct manual_command){subcommand->name, subcommand->help});
    return subcommand->run(argc - 1, argv + 1); /* prints the rest of the manual */
  }
  if (is_manual) return 0;
  if (strcmp(subcommand->name, "version") == 0) {
    printf("coracle %s (%sprotocol %d)\n", CORACLE_VERSION,
           CORACLE_COMMIT[0] != '\0' ? "commit " CORACLE_COMMIT ", " : "", PROTOCOL_VERSION);
    return 0;
  }
  const struct subcommand *topic = argc > 2 ? find_subcommand(argv[2]) : subcommand;
  if (topic == NULL) return 2;
  if (topic->run != NULL) return topic->run(2, (char *[]){argv[2], (char[]){HELP_FULL_ARGUMENT}, NULL});
  if (argc > 2 && topic == subcommand)
    fputs(HELP_OF_HELP, stdout);
  else
    print_usage(stdout);
  return 0;
}

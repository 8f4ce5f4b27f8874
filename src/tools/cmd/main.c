/* The program: finds the subcommand and runs it. */
#include "base/bytes.h"
#include "base/commit.h"
#include "base/protocol.h"
#include "cmd/commands.h"
#include "coracle/version.h"
#include "terminal/manual.h"
#include "terminal/options.h"
#include "terminal/signals.h"

#include <stdio.h>
#include <string.h>

#define ROW(name, summary) {#name, name##_command, summary},

static const struct subcommand {
  const char *name;
  int (*run)(int argc, char **argv); /* NULL for the two commands that main() answers itself */
  const char *help;
} subcommands[] = {
    COMMANDS(ROW) /* and: */
    {"version", NULL, "print the version"},
    {"help", NULL, "print this text"},
};

enum { SUBCOMMANDS_N = sizeof subcommands / sizeof subcommands[0] };

static void print_usage(FILE *out) {
  fputs("usage: coracle COMMAND [--OPTION VALUE]...\n\n"
        "A small replicated store of JSON documents, behind plain HTTP.\n\n",
        out);
  for (size_t i = 0; i < SUBCOMMANDS_N; i++)
    fprintf(out, "  %-8s  %s\n", subcommands[i].name, subcommands[i].help);
  fputs("\n"
        "'coracle COMMAND --help' lists the options of a command.\n",
        out);
}

/* Prints that there is no such subcommand, and which one may have been meant. */
static void refuse_unknown(const char *name) {
  const char *names[SUBCOMMANDS_N];
  struct bytes error = {0};
  for (size_t i = 0; i < SUBCOMMANDS_N; i++) names[i] = subcommands[i].name;
  const char *nearest = nearest_word(name, names, SUBCOMMANDS_N);
  options_show(name, &error);
  if (nearest != NULL)
    bytes_printf(&error, "; did you mean %s?", nearest);
  else
    bytes_append_string(&error, "; see 'coracle help'");
  fprintf(stderr, "coracle: unknown command %s\n", bytes_text(&error));
  bytes_close(&error);
}

int main(int argc, char **argv) {
  const struct subcommand *subcommand = NULL;
  signals_reset_interrupts();
  if (argc < 2) {
    print_usage(stderr);
    return 2;
  }
  if (argc == 2 && manual_is_asked(argv[1])) { /* by man(1), or by a shell's completion */
    struct manual_command commands[SUBCOMMANDS_N];
    size_t n = 0;
    for (size_t i = 0; i < SUBCOMMANDS_N; i++)
      if (subcommands[i].run != NULL)
        commands[n++] = (struct manual_command){subcommands[i].name, subcommands[i].help};
    manual_print_program(argv[1], commands, n);
    return 0;
  }

  const char *name = argv[1];
  if (strcmp(name, "--version") == 0) name = "version";
  if (strcmp(name, "--help") == 0 || strcmp(name, "-h") == 0) name = "help";
  for (size_t i = 0; i < SUBCOMMANDS_N && subcommand == NULL; i++)
    if (strcmp(name, subcommands[i].name) == 0) subcommand = &subcommands[i];
  if (subcommand == NULL) {
    refuse_unknown(name);
    return 2;
  }

  const bool is_manual = argc == 3 && manual_is_asked(argv[2]);
  if (subcommand->run != NULL) {
    if (is_manual)
      manual_print_command(argv[2], &(struct manual_command){subcommand->name, subcommand->help});
    return subcommand->run(argc - 1, argv + 1); /* prints the rest of the manual */
  }
  if (is_manual) return 0;
  if (strcmp(name, "version") == 0)
    printf("coracle %s (%sprotocol %d)\n", CORACLE_VERSION,
           CORACLE_COMMIT[0] != '\0' ? "commit " CORACLE_COMMIT ", " : "", PROTOCOL_VERSION);
  else
    print_usage(stdout);
  return 0;
}

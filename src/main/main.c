/* The program: finds the subcommand and runs it. */
#include "base/bytes.h"
#include "base/commit.h"
#include "base/protocol.h"
#include "cli/cli.h"
#include "cli/manual.h"
#include "cli/options.h"
#include "coracle/version.h"
#include "main/commands.h"

#include <stdio.h>
#include <string.h>

static const struct subcommand {
  const char *name;
  int (*run)(int argc,
             char **argv); /* returns the exit status; NULL: main() prints it, and it has no options */
  const char *help;
} subcommands[] = {
    {"serve", serve_command, "run one node"},
    {"demo", demo, "start three nodes on this host and show what they do"},
    {"status", status_command, "show how a cluster does"},
    {"doctor", doctor_command, "look for what keeps this host's node from working"},
    {"members", members_command, "show who is in a cluster"},
    {"remove", remove_command, "take a member that is gone out of its cluster"},
    {"resize", resize_command, "set how many members vote"},
    {"lead", lead_command, "hand leadership on to another node"},
    {"token", token_command, "say who may do what in a cluster"},
    {"backup", backup_command, "save all documents of a cluster to a file"},
    {"restore", restore_command, "put the documents of a backup into a cluster"},
    {"import", import_command, "store the documents of a file: CSV, JSON or NDJSON"},
    {"csv", csv_command, "make documents of a table that a spreadsheet has saved"},
    {"secret", secret_command, "make a cluster secret"},
    {"inspect", inspect_command, "tell what is in a data directory, and whether it is sound"},
    {"recover", recover_command, "make the survivor of a lost majority a cluster of its own"},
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
  fputs("\n'coracle COMMAND --help' tells the options of a command.\n", out);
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
  fprintf(stderr, "coracle: unknown command %.*s\n", (int)error.n, (const char *)error.data);
  bytes_close(&error);
}

int main(int argc, char **argv) {
  const struct subcommand *subcommand = NULL;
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

/* `coracle secret generate`: creates a random cluster secret. */
#include "disk/secret.h"

#include "cmd/commands.h"
#include "cmd/help/texts.h"
#include "terminal/help.h"
#include "terminal/manual.h"

#include <sodium.h>
#include <stdio.h>
#include <string.h>

int secret_command(int argc, char **argv) {
  static const char usage[] = "usage: coracle secret generate [PATH]\n";
  static const struct option_command command = {
      .name = "secret",
      .help = &SECRET_HELP,
      .summary =
          "Generates a cluster secret. It is written to PATH, a new file with mode 0600, or by default to "
          "standard output. Give all nodes of a cluster the same secret with --secret-file.",
      .argument = "generate [PATH]",
  };
  uint8_t secret[SECRET_FILE_BYTES];
  char text[SECRET_TEXT_BYTES], message[8 * 1024];
  int error = 0;
  /* The command has no options, so options_read() only prints its help. */
  for (int i = 1; i < argc; i++)
    if (options_asks_for_help(argv[i]) || manual_is_asked(argv[i]) ||
        strcmp(argv[i], HELP_FULL_ARGUMENT) == 0)
      return options_read(&command, 2, (char *[]){argv[0], argv[i], NULL}, NULL);

  const bool has_path = argc == 3 && argv[2][0] != '-' && argv[2][0] != '\0';
  if (argc < 2 || strcmp(argv[1], "generate") != 0 || (argc != 2 && !has_path)) {
    fputs(usage, stderr);
    return 2;
  }

  if (sodium_init() < 0) {
    fprintf(stderr, "coracle secret: cannot initialize libsodium\n");
    return 1;
  }
  randombytes_buf(secret, sizeof secret);
  if (has_path) {
    error = secret_make(argv[2], secret, message, sizeof message);
    if (error != 0) fprintf(stderr, "coracle secret: %s\n", message);
  } else { /* without a PATH, print the secret to standard output */
    secret_format(secret, text);
    if (fwrite(text, sizeof text, 1, stdout) != 1 || fflush(stdout) != 0) {
      perror("coracle secret: cannot write the secret");
      error = CORACLE_EIO;
    }
  }
  sodium_memzero(secret, sizeof secret);
  sodium_memzero(text, sizeof text);
  return error == 0 ? 0 : 1;
}

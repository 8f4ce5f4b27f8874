#include "requests/input.h"

#include <stdio.h>
#include <unistd.h>

enum outcome read_input(struct client *client, struct input input, struct bytes *text) {
  const bool is_stdin = strcmp(input.path, "-") == 0;
  const char *name = is_stdin ? "standard input" : input.path;
  struct text_file file;
  struct bytes why = {0};
  if (is_stdin && isatty(STDIN_FILENO)) fprintf(stderr, "Type the %s, then press Ctrl-D.\n", input.noun);
  text_file_open(&file, input.path, input.encoding);
  const bool is_read = text_file_read_all(&file, input.bytes_max, text);

  if (file.error != 0) {
    client_fail_on_file(client, name, "cannot be read", file.error);
  } else if (!is_read) {
    bytes_append_string(&why, "cannot be read: ");
    text_file_explain(&file, TEXT_FILE_OPTION, &why);
    client_fail_on_file(client, name, bytes_text(&why), 0);
    text->n = 0;
  } else if (text->n > input.bytes_max) {
    bytes_printf(&why, "is too large for a %s", input.noun);
    client_fail_on_file(client, name, bytes_text(&why), 0);
  }
  bytes_close(&why);
  text_file_close(&file);
  return is_read && text->n <= input.bytes_max ? OUTCOME_DONE : OUTCOME_INVALID;
}

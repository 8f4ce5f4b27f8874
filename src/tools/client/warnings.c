#include "client/warnings.h"

#include <stdio.h>

#include "terminal/terminal.h"

enum { PRINTED_BYTES_MAX = 16 * 1024 };

/* Returns false if the warning was printed before, or if there have been too many. */
static bool remember(struct slice warning) {
  static char printed[PRINTED_BYTES_MAX];
  static size_t printed_bytes;
  if (warning.n > sizeof printed - printed_bytes) return false;
  if (memmem(printed, printed_bytes, warning.at, warning.n) != NULL) return false;
  memcpy(printed + printed_bytes, warning.at, warning.n);
  printed_bytes += warning.n;
  return true;
}

void warnings_print(const char *command, const struct http_client_reply *reply) {
  for (const char *rest = reply->warnings; *rest != '\0'; rest += strspn(rest, ", ")) {
    const struct slice warning = {rest, strcspn(rest, ",")};
    rest += warning.n;
    if (!remember(warning)) continue;
    struct bytes shown = {0};
    terminal_show(warning, SIZE_MAX, &shown);
    fflush(stdout);
    fprintf(stderr, "coracle %s: warning: %s\n", command, bytes_text(&shown));
    bytes_close(&shown);
  }
}

/* Goal: the screen wraps a line by its columns, and never inside a character.
 * Method: it draws into a file, which counts as 80 columns wide. */
#include "terminal/terminal.h"
#include "unit.h"

#include <stdio.h>
#include <unistd.h>

TEST(a_line_is_wrapped_between_characters) {
  struct screen_text text = {0};
  struct bytes expected = {0};
  char drawn[512] = "";
  bytes_append_string(&text.lines, "a");
  for (int i = 0; i < 79; i++) bytes_append_string(&text.lines, "ö");
  bytes_printf(&expected, "\x1b[H%s\nß\x1b[K\n\x1b[J", bytes_text(&text.lines));
  bytes_append_string(&text.lines, "ß\n");

  FILE *file = tmpfile();
  assert_non_null(file);
  fflush(stdout);
  const int original = dup(STDOUT_FILENO);
  dup2(fileno(file), STDOUT_FILENO);
  screen_draw(&(struct screen){.is_terminal = true}, &text);
  dup2(original, STDOUT_FILENO);
  close(original);

  assert_true(pread(fileno(file), drawn, sizeof drawn - 1, 0) > 0);
  assert_string_equal(drawn, bytes_text(&expected));
  fclose(file);
  bytes_close(&expected);
  bytes_close(&text.lines);
}

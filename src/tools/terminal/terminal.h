/* Text for people at a terminal: printable texts, tables, the progress of a long command, and a screen that
 * is redrawn in place. */
#ifndef CORACLE_TERMINAL_TERMINAL_H
#define CORACLE_TERMINAL_TERMINAL_H

#include "base/bytes.h"
#include "base/printable.h"

#include <signal.h>
#include <termios.h>

/* ---- Users' text ---- */

/* Appends UTF-8 text without the characters that could control a terminal, cut to `columns` with an ellipsis.
 * Returns the columns that it takes. */
size_t terminal_show(struct slice text, size_t columns, struct bytes *out);
/* Returns the columns that terminal_show() needs for the whole text. */
size_t terminal_width(struct slice text);
/* Appends valid JSON as one line with the same meaning, in which such characters are escaped. */
void terminal_show_json(struct slice json, struct bytes *out);

/* Prints a message that names a user's file as one printable line on standard error. */
__attribute__((format(printf, 1, 2))) void terminal_error(const char *format, ...);

/* ---- Tables ---- */

/* A table has columns as wide as their widest cell, with two spaces between them.
 *
 *     struct table table = {.columns = 2, .right = "01"};
 *     table_cell(&table, "NAME"), table_cell(&table, "LOG");
 *     table_cell(&table, name), table_cell(&table, "%" PRIu64, match);
 *     table_end(&table, &out); */
enum { TABLE_COLUMNS_MAX = 16 };

struct table {
  size_t columns; /* at most TABLE_COLUMNS_MAX */
  const char
      *right; /* one character for each column: '1' aligns it to the right, as for numbers, '0' to the left */
  struct bytes cells; /* row by row, each with its NUL */
};

/* Adds the next cell, row by row. */
__attribute__((format(printf, 2, 3))) void table_cell(struct table *, const char *format, ...);

/* Adds a cell with a user's text, as terminal_show() does. */
void table_text(struct table *, struct slice text, size_t columns);

/* Appends the table, and empties it. No line ends with a space. */
void table_end(struct table *, struct bytes *out);

/* ---- Progress ---- */

/* The progress of a long command is one line on standard error, redrawn in place. It appears on a terminal
 * only. All zero to begin with. */
struct progress {
  bool is_drawn;
  uint64_t next_ms; /* when it is drawn again; 0: at once */
};

/* `total` is 0 while the number of all documents is unknown. */
void progress_show(struct progress *, uint64_t done, uint64_t total);
/* Removes the line, so that other text can follow. */
void progress_end(struct progress *);

/* ---- The screen ---- */

/* The screen shows one text on standard output, and replaces it by the next, until the user ends it.
 *
 *     struct screen screen;
 *     screen_open(&screen, true);
 *     do screen_draw(&screen, &text);
 *     while (screen_wait(&screen, 1000));
 *     screen_close(&screen);
 *
 * A terminal switches to its alternate screen meanwhile, so its old content comes back. Elsewhere the texts
 * follow each other. Ctrl-C, SIGTERM, a closed window and the key q end the screen. Until screen_close()
 * these signals do not end the process. */
struct screen {
  bool is_terminal;
  bool has_keys; /* standard input is the terminal, with `keys` as its settings from before */
  struct termios keys;
  sigset_t caught;
  int signals; /* signalfd of `caught` */
  int events;  /* readable after a signal or a key; other code that waits can watch it */
  bool has_ended;
  size_t drawn_n; /* texts so far */
};

/* Returns true for a terminal that understands escape codes. */
bool terminal_takes_codes(int fd);

#define SCREEN_RED "\x1b[1;31m"
#define SCREEN_GREEN "\x1b[1;32m"
#define SCREEN_YELLOW "\x1b[1;33m"

struct screen_text {
  struct bytes lines; /* printable UTF-8, each with its newline */
  size_t marked_n;    /* the first bytes, which have the colour: "healthy" */
  const char *colour; /* SCREEN_GREEN and so on */
};

/* Prints the text once. It needs no struct screen. Colours appear on a terminal only, and not where NO_COLOR
 * is set (no-color.org). */
void screen_print(const struct screen_text *);

/* Unless `in_place`, texts follow each other on a terminal too. */
void screen_open(struct screen *, bool in_place);
void screen_draw(struct screen *, const struct screen_text *);
/* Waits for a signal or a key, at most `wait_ms`. False: the user has ended the screen. */
bool screen_wait(struct screen *, int wait_ms);
void screen_close(struct screen *);

#endif

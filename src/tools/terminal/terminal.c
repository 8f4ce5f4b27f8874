#include "terminal/terminal.h"

#include "base/memory.h"
#include "base/utf8.h"
#include "terminal/clock.h"

#include <assert.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/signalfd.h>
#include <unistd.h>
#include <utf8proc.h>

enum {
  GAP = 2, /* spaces between the columns of a table */
  CELL_BYTES_MAX = 300,
  PROGRESS_EVERY_MS = 100,
  BAR_COLUMNS = 30,
  SCREEN_COLUMNS = 80, /* of a terminal that does not tell its size */
  SCREEN_ROWS = 24,
};

#define PLAIN "\x1b[0m"
#define ENTER "\x1b[?1049h\x1b[?25l" /* the alternate screen, no cursor */
#define LEAVE "\x1b[?25h\x1b[?1049l"
#define HOME "\x1b[H"
#define CLEAR_LINE "\x1b[K"
#define CLEAR_BELOW "\x1b[J"

/* ---- Users' text ---- */

/* Returns the columns that the character takes; -1: it could change the text around it. */
static int width_of(uint32_t character) {
  return utf8_is_control(character) ? -1 : utf8proc_charwidth((utf8proc_int32_t)character);
}

size_t terminal_show(struct slice text, size_t columns, struct bytes *out) {
  size_t used = 0, last = out->n, last_used = 0; /* where "…" can stand, if the text is cut */
  while (text.n > 0) {
    bool is_valid;
    const size_t n = utf8_take(text.at, text.n, &is_valid);
    const int width = is_valid ? width_of(utf8_code_point(text.at, n)) : -1;
    const size_t taken = width < 0 ? 1 : (size_t)width;
    if (used + taken > columns) {
      out->n = last;
      bytes_append_string(out, "…");
      return last_used + 1;
    }
    if (width < 0)
      bytes_append_string(out, is_valid ? " " : "?");
    else
      bytes_append(out, text.at, n);
    used += taken;
    if (used < columns) {
      last = out->n;
      last_used = used;
    }
    text = (struct slice){text.at + n, text.n - n};
  }
  return used;
}

void terminal_show_json(struct slice json, struct bytes *out) {
  for (size_t at = 0, n; at < json.n; at += n) {
    bool is_valid;
    n = utf8_take(json.at + at, json.n - at, &is_valid);
    const uint32_t character = is_valid ? utf8_code_point(json.at + at, n) : 0xFFFD;
    if (character < ' ') /* valid JSON has these only as white space */
      bytes_append_string(out, " ");
    else if (!is_valid || width_of(character) < 0)
      bytes_printf(out, "\\u%04x", (unsigned)character);
    else
      bytes_append(out, json.at + at, n);
  }
}

size_t terminal_width(struct slice text) {
  struct bytes unused = {0};
  const size_t width = terminal_show(text, SIZE_MAX, &unused);
  bytes_close(&unused);
  return width;
}

void terminal_error(const char *format, ...) {
  char *text;
  va_list arguments;
  va_start(arguments, format);
  if (vasprintf(&text, format, arguments) < 0) memory_exhausted();
  va_end(arguments);
  char *line = printable_copy(text);
  fprintf(stderr, "%s\n", line);
  free(line);
  free(text);
}

/* ---- Tables ---- */

void table_cell(struct table *table, const char *format, ...) {
  char text[CELL_BYTES_MAX];
  va_list arguments;
  va_start(arguments, format);
  vsnprintf(text, sizeof text, format, arguments);
  va_end(arguments);
  bytes_append(&table->cells, text, strlen(text) + 1);
}

void table_text(struct table *table, struct slice text, size_t columns) {
  terminal_show(text, columns, &table->cells);
  bytes_append(&table->cells, "", 1);
}

void table_end(struct table *table, struct bytes *out) {
  int widths[TABLE_COLUMNS_MAX] = {0};
  const char *begin = (const char *)table->cells.data, *end = begin + table->cells.n, *cell = begin;
  assert(table->columns <= TABLE_COLUMNS_MAX && strlen(table->right) == table->columns);
  for (size_t i = 0; cell < end; i++, cell += strlen(cell) + 1) {
    int *width = &widths[i % table->columns];
    const int cell_width = (int)terminal_width(slice_of(cell));
    if (cell_width > *width) *width = cell_width;
  }
  cell = begin;
  for (size_t i = 0; cell < end; i++, cell += strlen(cell) + 1) {
    const size_t column = i % table->columns;
    const int padding = widths[column] - (int)terminal_width(slice_of(cell));
    const int before = table->right[column] == '1' ? padding : 0;
    bytes_printf(out, "%*s%s", (column > 0 ? GAP : 0) + before, "", cell);
    if (column + 1 < table->columns) {
      bytes_printf(out, "%*s", padding - before, "");
      continue;
    }
    while (out->n > 0 && out->data[out->n - 1] == ' ') out->n--;
    bytes_append_string(out, "\n");
  }
  bytes_close(&table->cells);
}

bool terminal_takes_codes(int fd) {
  const char *term = getenv("TERM");
  return isatty(fd) && term != NULL && strcmp(term, "dumb") != 0;
}

/* ---- Progress ---- */

void progress_show(struct progress *progress, uint64_t done, uint64_t total) {
  struct bytes line = {0};
  const uint64_t now = clock_now_ms();
  if (now < progress->next_ms) return;
  progress->next_ms = now + PROGRESS_EVERY_MS;
  if (!terminal_takes_codes(STDERR_FILENO)) return;
  progress->is_drawn = true;
  bytes_append_string(&line, "\r");
  if (total > 0) {
    const uint64_t part = done < total ? done : total;
    const int columns = (int)((double)part / (double)total * BAR_COLUMNS);
    bytes_append_string(&line, "[");
    for (int i = 0; i < BAR_COLUMNS; i++) bytes_append_string(&line, i < columns ? "#" : " ");
    bytes_printf(&line, "] %3d %%  ", (int)((double)part / (double)total * 100));
  }
  bytes_append_string(&line, GROUPED(done));
  if (total > 0) bytes_printf(&line, " of %s", GROUPED(total));
  bytes_append_string(&line, " documents" CLEAR_LINE);
  fwrite(line.data, 1, line.n, stderr);
  fflush(stderr);
  bytes_close(&line);
}

void progress_end(struct progress *progress) {
  if (progress->is_drawn) fputs("\r" CLEAR_LINE, stderr);
  progress->is_drawn = false;
}

/* ---- One text ---- */

/* Appends a line, its first `marked_n` bytes in colour where the terminal has colours. */
static void append_marked(struct bytes *out, struct slice line, size_t marked_n, const char *colour) {
  const char *no_colour = getenv("NO_COLOR");
  const bool has_colours = terminal_takes_codes(STDOUT_FILENO) && (no_colour == NULL || *no_colour == '\0');
  if (marked_n > line.n) marked_n = line.n;
  if (marked_n > 0 && has_colours) {
    bytes_append_string(out, colour);
    bytes_append(out, line.at, marked_n);
    bytes_append_string(out, PLAIN);
    bytes_append(out, line.at + marked_n, line.n - marked_n);
  } else {
    bytes_append_slice(out, line);
  }
}

void screen_print(const struct screen_text *text) {
  struct bytes out = {0};
  append_marked(&out, slice_of_bytes(&text->lines), text->marked_n, text->colour);
  fwrite(out.data, 1, out.n, stdout);
  fflush(stdout);
  bytes_close(&out);
}

/* Returns the bytes of the whole characters that fit into `columns`, but at least those of the first. */
static size_t bytes_that_fit(struct slice line, size_t columns) {
  size_t at = 0;
  for (size_t used = 0, n; at < line.n; at += n) {
    used += printable_take((struct slice){line.at + at, line.n - at}, &n)
                ? (size_t)width_of(utf8_code_point(line.at + at, n))
                : 1;
    if (used > columns && at > 0) break;
  }
  return at;
}

/* Appends one line of the text in as many rows as it needs. Returns the number of rows that are left on the
 * screen. */
static size_t append_line(struct bytes *out, struct slice line, size_t marked_n, const char *colour,
                          size_t columns, size_t rows) {
  /* A row of a table is cut, and a sentence is wrapped. Only rows have wide gaps. */
  const bool is_cut = memmem(line.at, line.n, "  ", 2) != NULL;
  do {
    const size_t fitting_n = bytes_that_fit(line, columns);
    size_t n = fitting_n;
    if (!is_cut && line.n > n) {
      while (n > 0 && line.at[n] != ' ') n--;
      if (n == 0) n = fitting_n; /* one long word */
    }
    append_marked(out, (struct slice){line.at, n}, marked_n, colour);
    /* Behind a full line the cursor still stands on its last character. */
    if (terminal_width((struct slice){line.at, n}) < columns) bytes_append_string(out, CLEAR_LINE);
    /* A line end in the last row would move all of them up. */
    if (--rows > 0) bytes_append_string(out, "\n");
    const size_t taken = n < line.n && line.at[n] == ' ' ? n + 1 : n;
    line = (struct slice){line.at + taken, line.n - taken};
    marked_n = 0;
  } while (rows > 0 && line.n > 0 && !is_cut);
  return rows;
}

void screen_draw(struct screen *screen, const struct screen_text *text) {
  const bool is_first = screen->drawn_n++ == 0;
  if (!screen->is_terminal) {
    if (!is_first && text->marked_n > 0) fputs("\n", stdout);
    screen_print(text);
    return;
  }
  struct winsize size = {0};
  struct bytes out = {0};
  if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0 || size.ws_col == 0 || size.ws_row == 0)
    size = (struct winsize){.ws_col = SCREEN_COLUMNS, .ws_row = SCREEN_ROWS};
  struct slice rest = slice_of_bytes(&text->lines);
  bytes_append_string(&out, HOME);
  for (size_t rows = size.ws_row; rows > 0 && rest.n > 0;) {
    const char *end = memchr(rest.at, '\n', rest.n);
    const size_t n = end != NULL ? (size_t)(end - rest.at) : rest.n;
    const size_t marked_n = rest.n == text->lines.n ? text->marked_n : 0;
    rows = append_line(&out, (struct slice){rest.at, n}, marked_n, text->colour, size.ws_col, rows);
    rest = (struct slice){rest.at + n + (end != NULL), rest.n - n - (end != NULL)};
    if (rows > 0 && rest.n == 0) bytes_append_string(&out, CLEAR_BELOW);
  }
  fwrite(out.data, 1, out.n, stdout); /* in one write, so that no half of a picture is seen */
  fflush(stdout);
  bytes_close(&out);
}

/* ---- The terminal ---- */

/* Switches to the alternate screen, where typed keys do not show. */
static void take_terminal(const struct screen *screen) {
  if (screen->has_keys) {
    struct termios quiet = screen->keys;
    quiet.c_lflag &= ~(tcflag_t)(ECHO | ICANON);
    tcsetattr(STDIN_FILENO, TCSANOW, &quiet);
  }
  if (screen->is_terminal) fputs(ENTER, stdout);
  fflush(stdout);
}

static void give_back_terminal(const struct screen *screen) {
  if (screen->is_terminal) fputs(LEAVE, stdout);
  fflush(stdout);
  if (screen->has_keys) tcsetattr(STDIN_FILENO, TCSANOW, &screen->keys);
}

void screen_open(struct screen *screen, bool in_place) {
  static const int numbers[] = {SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGTSTP, SIGWINCH};
  struct epoll_event event = {.events = EPOLLIN};
  *screen = (struct screen){.is_terminal = in_place && terminal_takes_codes(STDOUT_FILENO)};
  sigemptyset(&screen->caught);
  for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) sigaddset(&screen->caught, numbers[i]);
  sigprocmask(SIG_BLOCK, &screen->caught, NULL);
  screen->signals = signalfd(-1, &screen->caught, SFD_NONBLOCK | SFD_CLOEXEC);
  screen->events = epoll_create1(EPOLL_CLOEXEC);
  epoll_ctl(screen->events, EPOLL_CTL_ADD, screen->signals, &event);
  /* In the background the keys belong to another program. */
  screen->has_keys = screen->is_terminal && tcgetpgrp(STDIN_FILENO) == getpgrp() &&
                     tcgetattr(STDIN_FILENO, &screen->keys) == 0;
  if (screen->has_keys) epoll_ctl(screen->events, EPOLL_CTL_ADD, STDIN_FILENO, &event);
  take_terminal(screen);
}

bool screen_wait(struct screen *screen, int wait_ms) {
  struct pollfd events = {.fd = screen->events, .events = POLLIN},
                keys = {.fd = STDIN_FILENO, .events = POLLIN};
  struct signalfd_siginfo signal;
  char key;
  if (screen->has_ended) return false;
  if (poll(&events, 1, wait_ms) <= 0) return true;
  while (read(screen->signals, &signal, sizeof signal) == sizeof signal) {
    if (signal.ssi_signo == SIGTSTP) {
      give_back_terminal(screen);
      raise(SIGSTOP); /* returns when the user continues the process */
      take_terminal(screen);
    } else if (signal.ssi_signo != SIGWINCH) {
      screen->has_ended = true;
    }
  }
  if (screen->has_keys && poll(&keys, 1, 0) > 0 && (read(STDIN_FILENO, &key, 1) <= 0 || key == 'q'))
    screen->has_ended = true;
  return !screen->has_ended;
}

void screen_close(struct screen *screen) {
  give_back_terminal(screen);
  close(screen->events);
  close(screen->signals);
  sigprocmask(SIG_UNBLOCK, &screen->caught, NULL);
}

#include "cmd/documents/output.h"

#include "client/client.h"
#include "terminal/signals.h"
#include "terminal/terminal.h"

#include <errno.h>
#include <locale.h>
#include <poll.h>
#include <sodium.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/time.h>
#include <unistd.h>

enum {
  CELL_COLUMNS_MAX = 60,
  CELL_COLUMNS_MIN = 12, /* to fit a narrow terminal, cells are cut down to this width */
  GAP_COLUMNS = 2,
  READER_CHECK_US = 100 * 1000,
};

void output_open(void) {
  setlocale(LC_CTYPE, "C.UTF-8");
  signals_set_fatal(SIGPIPE); /* systemd, for one, starts programs with it ignored */
}

static void check_reader(int number) {
  const int error = errno;
  struct pollfd polled = {.fd = STDOUT_FILENO};
  (void)number;
  if (poll(&polled, 1, 0) > 0 && (polled.revents & POLLERR) != 0) raise(SIGPIPE);
  errno = error;
}

void output_watch_reader(void) {
  const struct timeval interval = {.tv_usec = READER_CHECK_US};
  sigaction(SIGALRM, &(struct sigaction){.sa_handler = check_reader, .sa_flags = SA_RESTART}, NULL);
  setitimer(ITIMER_REAL, &(struct itimerval){interval, interval}, NULL);
}

bool output_is_json(struct slice text, enum json_type type) {
  static uint8_t seed[JSON_SEED_BYTES];
  struct json_error error;
  if (sodium_is_zero(seed, sizeof seed)) randombytes_buf(seed, sizeof seed);
  if (json_check(text, seed, &error)) return json_type(text) == type;
  /* A response wraps its documents, so it may be deeper than a document can be. */
  return error.fault == JSON_TOO_DEEP && client_is_json(text) && json_type(text) == type;
}

/* Prints the text, and releases it. */
static void print(struct bytes *text) {
  if (text->n > 0) fwrite(text->data, 1, text->n, stdout);
  bytes_close(text);
}

void output_json(struct slice value, bool as_one_line) {
  static int is_terminal = -1;
  struct bytes line = {0};
  if (is_terminal < 0) is_terminal = isatty(STDOUT_FILENO);
  if (is_terminal)
    terminal_show_json(value, &line);
  else
    bytes_append_slice(&line, value);
  for (size_t i = 0; as_one_line && i < line.n; i++)
    if (line.data[i] == '\n' || line.data[i] == '\r') line.data[i] = ' ';
  bytes_append_string(&line, "\n");
  print(&line);
}

/* ---- The cells of a row ---- */

/* Walks over the fields of a row. The parts of a group, and a wrapped document, count as fields of the row.
 */
struct cells {
  enum output_rows kind;
  struct json_cursor row, part;
  struct slice part_name;  /* with its quotes; empty outside of a part */
  struct bytes name, text; /* of the current cell */
  bool is_number;
};

static struct cells cells_open(struct slice row, enum output_rows kind) {
  return (struct cells){.kind = kind, .row = json_open(json_type(row) == JSON_OBJECT ? row : slice_of("{}"))};
}

/* Appends a string without its quotes, and any other value as it is written. */
static void append_value(struct slice value, struct bytes *out) {
  if (json_type(value) == JSON_STRING)
    json_decode(value, out);
  else
    bytes_append_slice(out, value);
}

/* Moves to the next cell. After the last one it releases the walk's memory, and returns false. */
static bool cells_next(struct cells *cells) {
  struct slice name, value;
  while (cells->part_name.n == 0 || !json_next_member(&cells->part, &name, &value)) {
    cells->part_name.n = 0;
    if (!json_next_member(&cells->row, &name, &value)) {
      bytes_close(&cells->name);
      bytes_close(&cells->text);
      return false;
    }
    if (cells->kind == OUTPUT_DOCUMENTS || json_type(value) != JSON_OBJECT) break;
    cells->part_name = name;
    cells->part = json_open(value);
  }
  cells->name.n = cells->text.n = 0;
  /* Columns have the names that `sort` takes: team, count, sum.billed, and group.count for a field `count`.
   */
  if (cells->kind == OUTPUT_GROUPS && cells->part_name.n > 0 &&
      (!slice_is(cells->part_name, "\"group\"") || slice_is(name, "\"count\""))) {
    json_decode(cells->part_name, &cells->name);
    bytes_append_string(&cells->name, ".");
  }
  if (cells->kind == OUTPUT_REVISIONS && cells->part_name.n == 0)
    bytes_append_string(&cells->name, "(revision)");
  else
    json_decode(name, &cells->name);
  append_value(value, &cells->text);
  cells->is_number = json_type(value) == JSON_NUMBER;
  return true;
}

/* ---- Tables ---- */

void output_fields(struct slice object, enum output_rows kind) {
  struct table table = {.columns = 2, .right = "00"};
  struct bytes out = {0};
  for (struct cells cells = cells_open(object, kind); cells_next(&cells);) {
    table_text(&table, slice_of_bytes(&cells.name), CELL_COLUMNS_MAX);
    table_text(&table, slice_of_bytes(&cells.text), SIZE_MAX);
  }
  table_end(&table, &out);
  print(&out);
}

struct column {
  struct bytes name;
  struct bytes cell; /* of the row that is being added */
  size_t width;      /* of the widest cell, uncut */
  bool has_text;     /* not all values are numbers */
};

/* Returns the index of the column with that name, or n. */
static size_t find_column(const struct column *columns, size_t n, const struct bytes *name) {
  size_t i = 0;
  while (i < n && !slice_equal(slice_of_bytes(&columns[i].name), slice_of_bytes(name))) i++;
  return i;
}

/* Ids and numbers are not cut, since people copy them. */
static size_t column_limit(const struct column *column, size_t limit) {
  return column->has_text && !slice_is(slice_of_bytes(&column->name), "id") ? limit : SIZE_MAX;
}

/* Returns the width to which cells are cut, so that the table fits the terminal if it can. */
static size_t choose_limit(const struct column *columns, size_t n) {
  struct winsize size;
  size_t limit = CELL_COLUMNS_MAX;
  if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0 || size.ws_col == 0) return limit;
  for (; limit > CELL_COLUMNS_MIN; limit--) {
    size_t total = (n - 1) * GAP_COLUMNS;
    for (size_t i = 0; i < n; i++) total += smaller_of(columns[i].width, column_limit(&columns[i], limit));
    if (total <= size.ws_col) break;
  }
  return limit;
}

bool output_table(struct slice array, uint64_t rows_max, enum output_rows kind) {
  struct column columns[TABLE_COLUMNS_MAX] = {0};
  size_t n = 0;
  bool is_whole = true;
  struct slice row;
  struct json_cursor rows = json_open(array);
  for (uint64_t r = 0; r < rows_max && json_next_element(&rows, &row); r++) {
    for (struct cells cells = cells_open(row, kind); cells_next(&cells);) {
      const size_t i = find_column(columns, n, &cells.name);
      if (i == TABLE_COLUMNS_MAX) {
        is_whole = false;
        continue;
      }
      if (i == n) {
        bytes_append_slice(&columns[n++].name, slice_of_bytes(&cells.name));
        columns[i].width = terminal_width(slice_of_bytes(&cells.name));
      }
      const size_t width = terminal_width(slice_of_bytes(&cells.text));
      if (width > columns[i].width) columns[i].width = width;
      if (!cells.is_number) columns[i].has_text = true;
    }
  }
  if (n == 0) return true;

  const size_t limit = choose_limit(columns, n);
  char right[TABLE_COLUMNS_MAX + 1] = "";
  struct table table = {.columns = n, .right = right};
  struct bytes out = {0};
  for (size_t i = 0; i < n; i++) {
    right[i] = columns[i].has_text ? '0' : '1';
    table_text(&table, slice_of_bytes(&columns[i].name), columns[i].has_text ? limit : CELL_COLUMNS_MAX);
  }
  rows = json_open(array);
  for (uint64_t r = 0; r < rows_max && json_next_element(&rows, &row); r++) {
    for (struct cells cells = cells_open(row, kind); cells_next(&cells);) {
      const size_t i = find_column(columns, n, &cells.name);
      if (i < n && columns[i].cell.n == 0) bytes_append_slice(&columns[i].cell, slice_of_bytes(&cells.text));
    }
    for (size_t i = 0; i < n; i++) {
      table_text(&table, slice_of_bytes(&columns[i].cell), column_limit(&columns[i], limit));
      columns[i].cell.n = 0;
    }
  }
  table_end(&table, &out);
  print(&out);
  for (size_t i = 0; i < n; i++) {
    bytes_close(&columns[i].name);
    bytes_close(&columns[i].cell);
  }
  return is_whole;
}

/* ---- Changes ---- */

void output_event(struct slice event) {
  static const char *const words[][2] = {{"deleted", "  deleted"},
                                         {"left", "  does not match"},
                                         {"dropped", "  dropped"},
                                         {"reset", "all documents follow"}};
  struct bytes text = {0}, line = {0};
  struct slice value;
  if (json_member(event, "collection", &value)) append_value(value, &text);
  if (json_member(event, "id", &value)) {
    bytes_append_string(&text, "/");
    append_value(value, &text);
  }
  for (size_t i = 0; i < sizeof words / sizeof *words; i++)
    if (json_member(event, words[i][0], &value)) bytes_append_string(&text, words[i][1]);
  terminal_show(slice_of_bytes(&text), SIZE_MAX, &line);
  if (json_member(event, "document", &value)) {
    bytes_append_string(&line, "  ");
    terminal_show_json(value, &line);
  }
  if (line.n > 0) bytes_append_string(&line, "\n");
  print(&line);
  bytes_close(&text);
}

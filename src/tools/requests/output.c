#include "requests/output.h"

#include "filter/query.h"
#include "terminal/signals.h"
#include "terminal/terminal.h"

#include <errno.h>
#include <poll.h>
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

/* Walks over the cells of a row. */
struct cells {
  const struct json_paths *fields; /* of --fields; not owned */
  struct bytes flat;               /* the row as a JSON object with one field for each cell */
  struct json_cursor cursor;       /* in `flat` */
  struct bytes name, text;         /* of the current cell */
  bool is_number, is_null;
};

/* Adds a cell with the current name. */
static void add_cell(struct cells *cells, struct slice value) {
  if (cells->flat.n > 1) bytes_append_string(&cells->flat, ",");
  name_quote(slice_of_bytes(&cells->name), &cells->flat);
  bytes_append_string(&cells->flat, ":");
  bytes_append_slice(&cells->flat, value);
}

/* Adds a cell for each field of the object, with the current name as a prefix. `paths` has a bit for each
 * path of --fields whose first `depth` steps lead to the object. A field that these paths only pass through
 * is replaced by its own fields. */
static void add_fields(struct cells *cells, struct slice object, uint64_t paths, size_t depth) {
  if (depth > 0) bytes_append_string(&cells->name, ".");
  const size_t prefix_n = cells->name.n;
  struct slice name, value;
  for (struct json_cursor fields = json_open(object); json_next_member(&fields, &name, &value);) {
    cells->name.n = prefix_n;
    json_decode(name, &cells->name);
    const struct slice step = {bytes_text(&cells->name) + prefix_n, cells->name.n - prefix_n};
    uint64_t deeper = 0;
    bool is_whole = json_type(value) != JSON_OBJECT;
    for (size_t i = 0; i < cells->fields->n; i++) {
      const struct json_path *path = &cells->fields->paths[i];
      if ((paths >> i & 1) == 0 || depth >= path->n || !slice_equal(path->steps[depth].name, step)) continue;
      deeper |= UINT64_C(1) << i;
      if (path->n == depth + 1) is_whole = true;
    }
    if (is_whole || deeper == 0)
      add_cell(cells, value);
    else
      add_fields(cells, value, deeper, depth + 1);
  }
}

/* Adds a value as one cell, or an object as a cell for each field, such as sum.billed. */
static void add_part(struct cells *cells, struct slice name, struct slice value) {
  cells->name.n = 0;
  json_decode(name, &cells->name);
  if (json_type(value) == JSON_OBJECT)
    add_fields(cells, value, 0, 1);
  else
    add_cell(cells, value);
}

/* Adds the plan of each join and $has, with names such as parts.0.index. */
static void add_plan_parts(struct cells *cells, struct slice parts) {
  struct json_cursor cursor = json_open(parts);
  struct slice part;
  for (size_t i = 0; json_next_element(&cursor, &part); i++) {
    cells->name.n = 0;
    bytes_printf(&cells->name, "parts.%zu", i);
    if (json_type(part) == JSON_OBJECT) add_fields(cells, part, 0, 1);
  }
}

/* The columns have the names that `sort` takes: team, and group.count for a field named count. */
static void add_group_key(struct cells *cells, struct slice key) {
  struct slice name, value;
  for (struct json_cursor fields = json_open(key); json_next_member(&fields, &name, &value);) {
    cells->name.n = 0;
    if (slice_is(name, "\"count\"")) bytes_append_string(&cells->name, "group.");
    json_decode(name, &cells->name);
    add_cell(cells, value);
  }
}

static void add_wrapper_field(struct cells *cells, struct slice name, struct slice value) {
  struct slice field, referenced;
  cells->name.n = 0;
  if (json_type(value) != JSON_OBJECT) {
    bytes_printf(&cells->name, "(%.*s)", (int)name.n - 2, name.at + 1);
    add_cell(cells, value);
  } else if (slice_is(name, "\"document\"")) {
    add_fields(cells, value, UINT64_MAX, 0);
  } else {
    for (struct json_cursor expanded = json_open(value); json_next_member(&expanded, &field, &referenced);)
      if (json_type(referenced) != JSON_NULL) add_part(cells, field, referenced);
  }
}

static struct cells cells_open(struct slice row, enum output_rows kind, const struct json_paths *fields) {
  struct cells cells = {.fields = fields};
  struct slice name, value;
  if (json_type(row) != JSON_OBJECT) row = slice_of("{}");
  bytes_append_string(&cells.flat, "{");
  if (kind == OUTPUT_DOCUMENTS) {
    add_fields(&cells, row, UINT64_MAX, 0);
  } else {
    for (struct json_cursor parts = json_open(row); json_next_member(&parts, &name, &value);) {
      if (kind == OUTPUT_WRAPPED)
        add_wrapper_field(&cells, name, value);
      else if (kind == OUTPUT_GROUPS && slice_is(name, "\"group\"") && json_type(value) == JSON_OBJECT)
        add_group_key(&cells, value);
      else if (kind == OUTPUT_PLAN && slice_is(name, "\"parts\"") && json_type(value) == JSON_ARRAY)
        add_plan_parts(&cells, value);
      else
        add_part(&cells, name, value);
    }
  }
  bytes_append_string(&cells.flat, "}");
  cells.cursor = json_open(slice_of_bytes(&cells.flat));
  return cells;
}

void output_append_value(struct slice value, struct bytes *out) {
  if (json_type(value) == JSON_STRING)
    json_decode(value, out);
  else
    bytes_append_slice(out, value);
}

/* Moves to the next cell. After the last one it releases the walk's memory, and returns false. */
static bool cells_next(struct cells *cells) {
  struct slice name, value;
  if (!json_next_member(&cells->cursor, &name, &value)) {
    bytes_close(&cells->flat);
    bytes_close(&cells->name);
    bytes_close(&cells->text);
    return false;
  }
  cells->name.n = cells->text.n = 0;
  json_decode(name, &cells->name);
  output_append_value(value, &cells->text);
  cells->is_number = json_type(value) == JSON_NUMBER;
  cells->is_null = json_type(value) == JSON_NULL;
  return true;
}

/* ---- Tables ---- */

void output_fields(struct slice object, enum output_rows kind) {
  static const struct json_paths no_fields;
  struct table table = {.columns = 2, .right = "00"};
  struct bytes out = {0};
  for (struct cells cells = cells_open(object, kind, &no_fields); cells_next(&cells);) {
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
  bool has_value;    /* not all values are null */
  bool may_be_cut;
  bool is_hidden; /* the terminal is too narrow for it */
};

/* Returns the index of the column with that name, or n. */
static size_t find_column(const struct column *columns, size_t n, const struct bytes *name) {
  size_t i = 0;
  while (i < n && !slice_equal(slice_of_bytes(&columns[i].name), slice_of_bytes(name))) i++;
  return i;
}

static bool is_id(const struct column *column) {
  return slice_is(slice_of_bytes(&column->name), "id");
}

static size_t column_limit(const struct column *column, size_t limit) {
  return column->may_be_cut ? limit : SIZE_MAX;
}

/* Returns the terminal's width, or SIZE_MAX if the output has none. */
static size_t available_width(void) {
  struct winsize size;
  return ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 0 ? size.ws_col : SIZE_MAX;
}

static size_t table_width(const struct column *columns, size_t n, size_t limit) {
  size_t total = 0;
  for (size_t i = 0; i < n; i++)
    if (!columns[i].is_hidden)
      total += smaller_of(columns[i].width, column_limit(&columns[i], limit)) + GAP_COLUMNS;
  return total - GAP_COLUMNS;
}

/* Makes the table fit the terminal, and returns the width to which cells are cut. */
static size_t fit_columns(struct column *columns, size_t n) {
  const size_t available = available_width();
  size_t kept = 0; /* the column that is never hidden */
  for (size_t i = 0; i < n; i++) {
    struct column *column = &columns[i];
    /* People copy ids and numbers, so these are cut only if a line could not even hold them alone. */
    column->may_be_cut = (column->has_text && !is_id(column)) || column->width > available;
    if (is_id(column)) kept = i;
  }
  /* Shorter cells would tell too little, so the last columns give way. */
  for (size_t i = n; i > 0 && table_width(columns, n, CELL_COLUMNS_MIN) > available; i--)
    columns[i - 1].is_hidden = i - 1 != kept;
  size_t limit = CELL_COLUMNS_MAX;
  while (limit > 1 && table_width(columns, n, limit) > available) limit--;
  return limit;
}

static void name_hidden_columns(const struct column *columns, size_t n, struct bytes *line) {
  struct bytes text = {0};
  for (size_t i = 0; i < n; i++) {
    if (!columns[i].is_hidden) continue;
    bytes_append_string(&text, text.n == 0 ? "No room for: " : ", ");
    bytes_append_slice(&text, slice_of_bytes(&columns[i].name));
  }
  line->n = 0;
  terminal_show(slice_of_bytes(&text), available_width(), line);
  bytes_close(&text);
}

/* Adds an empty column, unless it exists or there are too many. Returns its index, or TABLE_COLUMNS_MAX. */
static size_t add_column(struct column *columns, size_t *n, const struct bytes *name) {
  const size_t i = find_column(columns, *n, name);
  if (i < *n || i == TABLE_COLUMNS_MAX) return i;
  bytes_append_slice(&columns[i].name, slice_of_bytes(name));
  columns[i].width = terminal_width(slice_of_bytes(name));
  (*n)++;
  return i;
}

/* Returns true if the cell of that name holds the value at one of the paths, or an array around it. */
static bool shows_path(struct slice name, const struct json_paths *paths) {
  struct bytes prefix = {0};
  bool is_found = false;
  for (const struct json_path *path = paths->paths; path < paths->paths + paths->n; path++) {
    prefix.n = 0;
    for (size_t i = 0; i < path->n && !is_found; i++) {
      if (i > 0) bytes_append_string(&prefix, ".");
      bytes_append_slice(&prefix, path->steps[i].name);
      is_found = slice_equal(slice_of_bytes(&prefix), name);
    }
  }
  bytes_close(&prefix);
  return is_found;
}

static bool has_nested_column(const struct column *columns, size_t n, struct slice parent) {
  for (size_t i = 0; i < n; i++) {
    const struct slice name = slice_of_bytes(&columns[i].name);
    if (name.n > parent.n && name.at[parent.n] == '.' &&
        slice_equal((struct slice){name.at, parent.n}, parent))
      return true;
  }
  return false;
}

/* An object whose fields are columns, such as owner.name, needs no column for the rows in which it is null.
 */
static void remove_null_parents(struct column *columns, size_t *n, const struct json_paths *fields) {
  for (size_t i = *n; i > 0; i--) {
    struct column *column = &columns[i - 1];
    const struct slice name = slice_of_bytes(&column->name);
    if (column->has_value || !shows_path(name, fields) || !has_nested_column(columns, *n, name)) continue;
    bytes_close(&column->name);
    memmove(column, column + 1, (*n - i) * sizeof *column);
    (*n)--;
  }
}

/* `columns` has room for TABLE_COLUMNS_MAX, and begins with the `n` that come first. This releases them. */
static bool print_table(struct slice array, uint64_t rows_max, enum output_rows kind,
                        const struct json_paths *fields, struct column *columns, size_t n,
                        struct bytes *hidden) {
  bool is_whole = true;
  struct slice row;
  struct json_cursor rows = json_open(array);
  for (uint64_t r = 0; r < rows_max && json_next_element(&rows, &row); r++) {
    for (struct cells cells = cells_open(row, kind, fields); cells_next(&cells);) {
      const size_t i = add_column(columns, &n, &cells.name);
      if (i == TABLE_COLUMNS_MAX) {
        is_whole = false;
        continue;
      }
      const size_t width = terminal_width(slice_of_bytes(&cells.text));
      if (width > columns[i].width) columns[i].width = width;
      if (!cells.is_number) columns[i].has_text = true;
      if (!cells.is_null) columns[i].has_value = true;
    }
  }
  remove_null_parents(columns, &n, fields);
  if (n == 0) return true;

  const size_t limit = fit_columns(columns, n);
  char right[TABLE_COLUMNS_MAX + 1] = "";
  struct table table = {.right = right};
  struct bytes out = {0};
  for (size_t i = 0; i < n; i++) {
    const struct column *column = &columns[i];
    if (column->is_hidden) continue;
    right[table.columns++] = column->has_text ? '0' : '1';
    table_text(&table, slice_of_bytes(&column->name), column->may_be_cut ? limit : CELL_COLUMNS_MAX);
  }
  if (table.columns < n) {
    is_whole = false;
    if (hidden != NULL) name_hidden_columns(columns, n, hidden);
  }
  rows = json_open(array);
  for (uint64_t r = 0; r < rows_max && json_next_element(&rows, &row); r++) {
    for (struct cells cells = cells_open(row, kind, fields); cells_next(&cells);) {
      const size_t i = find_column(columns, n, &cells.name);
      if (i < n && columns[i].cell.n == 0) bytes_append_slice(&columns[i].cell, slice_of_bytes(&cells.text));
    }
    for (size_t i = 0; i < n; i++) {
      if (!columns[i].is_hidden)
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

bool output_table(struct slice array, uint64_t rows_max, enum output_rows kind, const char *fields,
                  struct bytes *hidden) {
  struct query query = {0};
  struct bytes fault = {0};
  if (fields != NULL)
    (void)query_set_fields(&query, slice_of(fields), &fault); /* the node has accepted them */
  struct column columns[TABLE_COLUMNS_MAX] = {0};
  const bool is_whole = print_table(array, rows_max, kind, &query.fields, columns, 0, hidden);
  query_close(&query);
  bytes_close(&fault);
  return is_whole;
}

void output_preview(struct slice array, uint64_t rows_max, const struct json_paths *leading) {
  struct column columns[TABLE_COLUMNS_MAX] = {0};
  size_t n = 0;
  struct slice row;
  struct json_cursor rows = json_open(array);
  for (uint64_t r = 0; r < rows_max && json_next_element(&rows, &row); r++) {
    for (struct cells cells = cells_open(row, OUTPUT_DOCUMENTS, leading); cells_next(&cells);) {
      const struct slice name = slice_of_bytes(&cells.name);
      if (slice_is(name, "id") || shows_path(name, leading)) add_column(columns, &n, &cells.name);
    }
  }
  print_table(array, rows_max, OUTPUT_DOCUMENTS, leading, columns, n, NULL);
}

/* ---- Changes ---- */

void output_event(struct slice event) {
  static const char *const words[][2] = {{"deleted", "  deleted"},
                                         {"left", "  does not match"},
                                         {"dropped", "  dropped"},
                                         {"reset", "all documents follow"}};
  struct bytes text = {0}, line = {0};
  struct slice value;
  if (json_member(event, "collection", &value)) output_append_value(value, &text);
  if (json_member(event, "id", &value)) {
    bytes_append_string(&text, "/");
    output_append_value(value, &text);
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

/* ---- Indented JSON ---- */

static bool is_container(struct slice value) {
  return json_type(value) == JSON_OBJECT || json_type(value) == JSON_ARRAY;
}

/* Steps to the next field or element. An element has an empty name. */
static bool next_part(struct slice container, struct json_cursor *cursor, struct slice *name,
                      struct slice *part) {
  *name = (struct slice){0};
  return json_type(container) == JSON_OBJECT ? json_next_member(cursor, name, part)
                                             : json_next_element(cursor, part);
}

static bool holds_object(struct slice container) {
  struct slice name, part;
  for (struct json_cursor parts = json_open(container); next_part(container, &parts, &name, &part);)
    if (json_type(part) == JSON_OBJECT || (json_type(part) == JSON_ARRAY && holds_object(part))) return true;
  return false;
}

void output_append_json(struct slice value, int indent, struct bytes *out) {
  if (!is_container(value)) {
    terminal_show_json(value, out);
    return;
  }
  const bool has_lines = indent >= 0 && holds_object(value);
  const char *separator = "";
  struct slice name, part;
  bytes_append(out, value.at, 1);
  for (struct json_cursor parts = json_open(value); next_part(value, &parts, &name, &part);) {
    bytes_append_string(out, separator);
    separator = has_lines || indent < 0 ? "," : ", ";
    if (has_lines) bytes_printf(out, "\n%*s", indent + 2, "");
    terminal_show_json(name, out);
    if (name.n > 0) bytes_append_string(out, indent < 0 ? ":" : ": ");
    output_append_json(part, has_lines ? indent + 2 : indent, out);
  }
  if (has_lines) bytes_printf(out, "\n%*s", indent, "");
  bytes_append(out, value.at + value.n - 1, 1);
}

/* Private declarations of the CSV module, whose files are:
 *
 *     encoding.c          converts the file to UTF-8
 *     csv.c               splits the text into rows, and turns them into documents
 *     header.c            doubts a header that looks like data, and finds its repetitions
 *     cells.c             parses a cell as a number or a boolean
 *     number_words.c      spells a number out, for a question
 *     bare_keys.c         undoes what a spreadsheet may have done to a key
 *     comparison.c        collects what the stored documents have in the columns' fields
 *     near_keys.c         compares the keys of the rows with the stored ones
 *     overwrites.c        asks about cells that could harm a stored value
 *     stored_types.c      reads a column as the type of its stored values
 *     nesting.c           decides which columns fill fields within objects
 *     dates.c             parses a cell as a date or a time, with timezone.c
 *     names.c             names the columns, and finds their fields
 *     columns.c           decides the types of the columns
 *     tab_quotes.c        tells whether the quotes in a file with tabs are text
 *     advice.c            names the options that would save refused rows, and warns of doubtful values
 *     id_advice.c         advises on the column that has the ids
 *     sql_dump.c          recognises a file of SQL statements
 *     json_rows.c         converts the documents of a JSON file by the same rules
 *     declared_columns.c  checks the columns whose type the schema gives
 *     table_text.c        keeps the spaces and empty strings of text for a table
 *     values.c            turns a cell into the value of its field
 *     questions.c         builds the questions, and parses the options that answer them */
#ifndef CORACLE_CSV_INTERNAL_H
#define CORACLE_CSV_INTERNAL_H

#include "base/text_decoder.h"
#include "csv/csv.h"

enum csv_stage {
  CSV_DECODING,
  CSV_FINDING_SEPARATOR,
  CSV_FINDING_NAMES,
  CSV_MATCHING_NAMES, /* matches the name of one column with the schema in each step */
  CSV_READING_SCHEMA, /* looks up the field of one column in each step */
  CSV_READING_ROWS,
  CSV_DONE,
};

/* The first cell of each sort that the declared columns have. */
struct csv_doubts {
  struct csv_example not_duration; /* a cell for a field of durations that is not in ISO 8601 */
  struct csv_example not_bytes;    /* a cell for a field of bytes that is neither base64 nor hex */
  struct csv_example day_first, month_first, dotted_month_first, short_year, local_time;
  struct csv_example null_word, escape;
  bool relies_on_schema; /* a cell fits its field only because the schema is read */
};

struct csv_check {
  enum csv_stage stage;
  struct slice file;
  struct csv_options given_options; /* without what the check has detected */

  /* encoding.c */
  struct text_decoder decoder;
  size_t decoded_n; /* bytes of the file that it has taken */

  /* columns.c */
  struct csv_stats *stats;         /* owned; one for each column */
  uint64_t part, part_line;        /* number and first line of the current block of 16 rows */
  size_t part_cells_n;             /* number of cells in each row of that block */
  uint64_t rows;                   /* rows read, except rows with too few or too many cells */
  uint64_t last_line, before_line; /* line numbers of the latest row and of the row before it */
  struct slice last_first;         /* the first non-empty cell of the latest row */
  bool is_last_apart;              /* an empty row precedes the latest row */
  uint64_t block_line;             /* line number of the row before the latest empty row */
  bool has_bare_numbers;           /* a column has a number without quotes */
  bool is_block_thin;              /* every row after `block_line` has just one value */

  /* names.c */
  size_t matched_n; /* columns whose names were compared with the schema */

  /* tab_quotes.c */
  bool needs_quotes; /* a name is quoted, or a cell that could not do without */

  /* declared_columns.c */
  size_t looked_up_n; /* columns whose fields are known */
  struct csv_doubts doubts;

  bool is_json;          /* the columns are fields of json_rows.c, which have no positions */
  bool has_quoted_names; /* the first column name is in quotes */

  /* table_text.c; these stay false without a table */
  bool has_padded_names;   /* the header has spaces after or before its separators, so spaces are layout */
  bool has_unquoted_cells; /* the file's writer does not quote everything, so "" is an empty string */

  /* Each flag is set once its question has been asked, so that the question is not repeated. */
  bool asks_quotes, asks_header, asks_short_row, asks_long_row;
};

/* Returns what stands before an option's name in a message. */
static inline const char *csv_dashes(const struct csv *csv) {
  return csv->options.is_request ? "" : "--";
}

/* ---- encoding.c ---- */

/* Decodes the next piece of the file, and advances the stage after the last. */
void csv_decode_piece(struct csv *, size_t *budget);

/* ---- csv.c ---- */

/* Appends the cell's text, with doubled quotes and escapes decoded. */
void csv_cell_append(const struct csv_cell *, struct bytes *out);
/* True if a cell with this text could not do without quotes. */
bool csv_needs_quotes(const struct csv *, struct slice);
/* Returns the length in bytes of the space or no-break space that starts the text, or 0 if none does. */
size_t csv_space(struct slice);
struct slice csv_without_last_spaces(struct slice);

/* Like csv_next(), but only sets csv->row. */
enum csv_step csv_next_row(struct csv *, size_t *budget);
/* Begins the check anew, with the given options and what the comparison has found. */
void csv_restart(struct csv *, struct csv_comparison *);

/* ---- cells.c ---- */

enum { CSV_DIGITS_MAX = 15 }; /* precision of a double, which spreadsheets and JavaScript use */

/* If the text is a number with the given decimal separator, appends it in JSON syntax, with all its digits,
 * and returns true. allows_symbols: the user declared the column numeric, so symbols such as $ are dropped.
 */
bool csv_number(struct slice, enum csv_decimal, bool allows_symbols, struct bytes *out);
/* Like csv_number(), with the spellings that the column's options and its field allow. */
bool csv_column_number(const struct csv_column *, struct slice, enum csv_decimal, struct bytes *out);
/* Returns the currency or percent sign that csv_number() would drop as a symbol; may be empty. */
struct slice csv_find_unit(struct slice);
/* Returns the currency sign at either end of the text, or NULL. */
const char *csv_find_currency(struct slice);
/* True if the text begins with an apostrophe that an export may have added. */
bool csv_has_export_mark(struct slice);
/* True for digits that must stay text: they have a leading zero, or are too many for a double. */
bool csv_is_code(struct slice);
/* True for an integer that names the same document as its text, and that a column of numbers would take. */
bool csv_is_integer(struct slice);
/* Likewise for an integer of any length. */
bool csv_is_long_integer(struct slice);
/* True for a date and time with a space for the T, or with a decimal comma. */
bool csv_is_other_time(struct slice);
/* True for a long number that a spreadsheet has rounded, such as 4.00638E+12. */
bool csv_is_shortened(struct slice);
/* True if the text has digits beyond ASCII, as in １２００, or a fraction such as ½. */
bool csv_has_other_digits(struct slice);
/* True for a placeholder for a missing number, such as n/a or #DIV/0! */
bool csv_is_word(struct slice);
/* Parses a boolean. Returns false if the text is not one. */
bool csv_boolean(struct slice, bool *is_true);
/* Likewise for a cell that must be a boolean, so that t, 1 and yes count too. */
bool csv_declared_boolean(struct slice, bool *is_true);

/* ---- number_words.c ---- */

/* Appends a JSON number in words, each behind a space. Returns false, and appends nothing, if it is long. */
bool csv_append_number_words(struct slice json, struct bytes *out);

/* ---- names.c ---- */

/* Names the columns after the cells of csv->row, and applies the options `skip` and `rename`. */
void csv_name_columns(struct csv *);
/* Asks about column i, which has no name but a value in csv->row, and names it by its position. */
void csv_name_unnamed_column(struct csv *, size_t i);
/* Gives the column the schema's spelling of its name, unless another column has that field. */
void csv_match_name(struct csv *, struct csv_column *, size_t *budget);
/* Applies the other options that name columns. Returns false after a question that prevents reading the rows.
 */
bool csv_mark_columns(struct csv *);
/* Returns the column of that name, or NULL. */
struct csv_column *csv_find_name(const struct csv_columns *, struct slice name);
void csv_set_field(struct csv_column *, struct slice field);
/* Splits an item of the option `rename`. Returns false after a question if it is malformed. */
bool csv_split_renaming(struct csv *, struct slice item, struct slice *column, struct slice *field);

/* ---- nesting.c ---- */

/* Sets the column's path, and decides whether it is nested, or asks. Its field has its final name. */
void csv_decide_nesting(struct csv *, size_t i, size_t *budget);
/* Builds the tree of fields after the last such decision, and asks about columns that are also parents. */
void csv_build_tree(struct csv *, size_t *budget);
/* Gives the column the field that the option `rename` names, which may be a JSON pointer. */
void csv_set_renamed_field(struct csv_column *, struct slice field);

/* ---- stored_types.c ---- */

/* Sets what column i takes from the stored values. The schema has had its say. */
void csv_follow_stored(struct csv *, size_t i);
/* Likewise after a finished check. Returns false if the file must be read again for that. */
bool csv_follow_stored_late(struct csv *, size_t i);
/* True if each cell gets the first of the stored kinds that it can have. */
static inline bool csv_has_cell_kinds(const struct csv_column *column) {
  return column->stored_kinds != 0 && column->stored_kinds != KIND_TEXT &&
         column->stored_kinds != KIND_NUMBER;
}
/* Appends the text as a value of one of these kinds. Returns false, and appends nothing, if it is only text.
 */
bool csv_append_as_kind(const struct csv *, const struct csv_column *, unsigned kinds, enum csv_decimal,
                        struct slice, struct bytes *out);
/* Checks cell i of csv->row, which has a value, against the column's `stored_kinds`. */
void csv_check_stored_cell(struct csv *, size_t i);
/* Asks what the stored documents leave in doubt, after the last row. */
void csv_ask_about_stored(struct csv *);

/* ---- header.c ---- */

/* True if the user should be asked about the header: only once, and not if an option has settled it. */
bool csv_should_ask_header(struct csv *);
/* Offers to take the question's line for the header, with this effect, a later line, or none. */
void csv_offer_header(struct csv_question *, const char *effect);
/* Asks if the file's first row has the names of the option `columns`, which are in csv->row. */
void csv_compare_with_first_row(struct csv *, const struct csv_row *first);
/* Asks if the header looks like csv->row, which has data. */
void csv_compare_with_header(struct csv *);
/* Asks if the header of a file without rows looks like data. */
void csv_check_lone_header(struct csv *);
/* True if csv->row, which is below the header, repeats it, and is to be skipped. */
bool csv_repeats_header(const struct csv *);

/* ---- tab_quotes.c ---- */

/* Records how csv->row, which is the header or has data, uses quotes. */
void csv_inspect_quotes(struct csv *);
/* After the last row: asks if a column's quotes may be part of its text. */
void csv_ask_about_doubtful_quotes(struct csv *);
/* After the last row: true if the file must be read again, with quotes as text. */
bool csv_quotes_are_text(const struct csv *);

/* ---- advice.c ---- */

/* Collects what the advice on cell i of csv->row depends on. The cell has a value. */
void csv_inspect_for_advice(struct csv *, size_t i);
void csv_inspect_uuid(struct csv_column *, struct slice text);
/* Adds the optional questions, after a check that has raised no other. */
void csv_advise(struct csv *, size_t *budget);
void csv_ask_about_unknown_column(struct csv *, size_t i, size_t *budget);
/* Returns false if the number is a spreadsheet's date instead, for which no unit is offered. */
bool csv_ask_about_unix_time(struct csv *, size_t i);
/* Appends a sentence in lower case if the column's values may not be stored as the user expects. */
void csv_append_warning(const struct csv *, const struct csv_column *, struct bytes *out);

/* ---- id_advice.c ---- */

/* Notes a cell of a column for which the schema has no field. */
void csv_inspect_for_key(const struct csv *, struct csv_column *, struct slice text);
/* Offers such a column as the id, and returns true, if it may be the key of a file without ids. */
bool csv_offer_as_id(const struct csv *, struct csv_question *, size_t i);
/* Asks if the option `id` names a field of a serial table, so that rows would change other rows' documents.
 */
void csv_check_serial_id(struct csv *, struct slice field);
/* Returns the column named ID, if it has the ids although no option names it; or NULL. */
struct csv_column *csv_guess_id_column(const struct csv *);
/* Returns false if an option makes a column such as ID an ordinary one. */
bool csv_may_guess_id_column(const struct csv_options *);
/* Offers to take such a column for the ids, or not to. */
void csv_offer_id_choices(const struct csv *, struct csv_question *, size_t i);
/* Appends a line if a merge over HTTP can find no document of a serial table. */
void csv_append_merge_warning(const struct csv *, struct bytes *out);

/* ---- columns.c ---- */

/* Reads the column names from csv->row. Returns false after a question that prevents reading the rows. */
bool csv_columns_open(struct csv *);
/* Adds csv->row, which is not blank, to the statistics of the columns. */
void csv_columns_add_row(struct csv *);
/* Decides the decimal separator and the column types, after the last row. */
void csv_columns_decide(struct csv *);
/* True if the cell is omitted from its document. */
bool csv_is_left_out(const struct csv *, const struct csv_column *, struct slice);
/* True if the option `null`, `nulls` or `escapes` makes the cell empty. */
bool csv_is_null(const struct csv *, const struct csv_cell *);

/* Returns "NULL" or "\\N" if the cell is that word, and no option says what it means. Otherwise NULL. */
const char *csv_null_word(const struct csv *, const struct csv_cell *);
/* Starts a question about column i that shows the example cell. */
struct csv_question *csv_ask_about(struct csv *, size_t i, struct csv_example);

/* ---- declared_columns.c ---- */

void csv_offer_timezones(struct csv_question *);
/* Sets csv->timezone, or asks. The columns have been declared. */
void csv_check_date_options(struct csv *);
/* Looks the column's field up in the schema. */
void csv_declare_column(struct csv *, struct csv_column *, size_t *budget);
/* Checks cell i of csv->row, which has a value. */
void csv_check_declared_cell(struct csv *, size_t i);
/* Likewise for a column with `may_be_json`. */
void csv_check_json_cell(struct csv *, size_t i);
/* Declares such a column as JSON if all its cells are, and asks if arrays or objects stand among text. */
void csv_decide_json_column(struct csv *, struct csv_column *);
void csv_decide_declared_columns(struct csv *);

/* ---- table_text.c ---- */

bool csv_is_for_table(const struct csv *);
/* Records how csv->row, which is the header or has data, uses quotes and spaces. */
void csv_inspect_text(struct csv *);
/* Gives the cells of text in csv->row, which is not blank, their surrounding spaces back. */
void csv_restore_spaces(struct csv *);
/* Returns a static note on what becomes of the column's spaces or empty strings, or NULL. */
const char *csv_text_note(const struct csv *, const struct csv_column *);

/* ---- values.c ---- */

/* True if the text begins like a duration of ISO 8601, such as P1DT2H or -PT5M. */
bool csv_may_be_duration(struct slice);
/* True if the file writes "no value" as a word or an escape, so that an empty cell of text is a string. */
bool csv_has_word_for_null(const struct csv *);
/* True if a row without a value for the field would be refused. */
bool csv_needs_value(const struct field_summary *);
/* True if an empty cell of the column means false, as it does in Airtable's files. */
bool csv_is_checkbox(const struct csv *, const struct csv_column *);
/* Appends the value that the text has in that column. Returns false if the text, which is not empty, stays as
 * it is. A part may be appended then. */
bool csv_append_converted(const struct csv *, const struct csv_column *, struct slice, struct bytes *out);
/* Appends the text if it is JSON, in one line. */
bool csv_append_json(const struct csv *, struct slice, struct bytes *out);
/* Appends the value of a cell that has one. */
void csv_append_value(struct csv *, struct csv_column *, const struct csv_cell *, struct bytes *out);
/* Appends csv->row as a JSON object. */
void csv_append_document(struct csv *, struct bytes *out);

/* ---- questions.c ---- */

/* Adds a question that starts with "line N ", unless `line` is 0. The result is valid until the next call. */
__attribute__((format(printf, 3, 4))) struct csv_question *csv_ask(struct csv *, uint64_t line,
                                                                   const char *format, ...);
/* Offers to add column i to an option that is a list. */
void csv_offer_column(const struct csv *, struct csv_question *, const char *option, size_t i,
                      const char *effect);
void csv_offer_escapes(struct csv_question *);
/* Cuts the text to CSV_SHOWN_BYTES, at a character boundary. */
struct slice csv_shorten(struct slice);

/* UTF-8 text from the file, prepared for a message: quoted, shortened if it is long, and free of control
 * characters. Example: “Modèle”. */
enum { CSV_SHOWN_BYTES = 40 };
struct csv_shown {
  char text[CSV_SHOWN_BYTES + sizeof "“…”"];
};
struct csv_shown csv_show(struct slice);
/* Removes the first item from a comma-separated list. Returns false at the end of the list. */
bool csv_next_item(const char **list, struct slice *item);

#endif

/* Tables that spreadsheets and databases save as text (CSV), as JSON documents: an object for each row.
 *
 *     struct csv csv;
 *     csv_open(&csv, file, &options);
 *     while (csv_check(&csv, &budget) == CSV_MORE) ...            // next turn
 *     if (csv.questions_n > 0) csv_explain(&csv, &message);
 *     else while (csv_next(&csv, &out, &budget) != CSV_END) ...
 *     csv_close(&csv);
 *
 * Such a file does not say how it was written: its encoding, its separator, and whether 1.234 is more than a
 * thousand. A value is changed only where the file allows one reading. Otherwise it stays text, or there is a
 * question, which an option answers. csv_check() reads the whole file before the first document is made, and
 * collects all questions. A mistake in the file is a question too, which may have no answers.
 *
 * The module does no I/O, apart from iconv(3) loading its tables. Budgets are in the units of json/text.h. A
 * step handles at least one row, so it may take more than there was. */
#ifndef CORACLE_CSV_CSV_H
#define CORACLE_CSV_CSV_H

#include "base/bytes.h"
#include "json/text.h"

/* ---- Options ---- */

enum csv_separator { CSV_SEPARATOR_AUTO, CSV_COMMA, CSV_SEMICOLON, CSV_TAB, CSV_BAR };
enum csv_decimal { CSV_DECIMAL_AUTO, CSV_DECIMAL_COMMA, CSV_DECIMAL_POINT };
enum csv_quotes { CSV_QUOTES_AUTO, CSV_QUOTES_DOUBLE, CSV_QUOTES_NONE };
enum csv_short { CSV_SHORT_REFUSE, CSV_SHORT_ALLOW };

/* The values of these options, in the order of their enums. */
#define CSV_SEPARATORS "auto|comma|semicolon|tab|bar"
#define CSV_DECIMALS "auto|comma|point"
#define CSV_QUOTES "auto|double|none"
#define CSV_SHORTS "refuse|allow"

/* Limits of a table in a request. They bound the work of one step. */
enum { CSV_COLUMNS_MAX = 1000, CSV_ROW_BYTES_MAX = 1024 * 1024, CSV_NAMES_BYTES_MAX = 64 * 1024 };

/* All zero: the defaults. The texts are not owned, and live until csv_close(). Lists have commas between
 * their items. In a list of columns, #3 is the third one. */
struct csv_options {
  const char *encoding; /* as iconv(1) calls it; NULL: find out from the file */
  enum csv_separator separator;
  enum csv_decimal decimal;
  enum csv_quotes quotes;
  enum csv_short short_rows; /* the option `short`: rows that have fewer cells than there are names */
  uint64_t header;           /* the line with the names of the columns; 0: the first that is no title */
  uint64_t last;             /* the last line of the table; 0: that of the file */
  const char *text;          /* list of the columns that stay text */
  const char *numbers;       /* list of the columns whose cells may have signs or words, which are left out */
  const char *missing;       /* list of the words that mean "no value" among numbers or booleans */
  const char *id; /* the column that becomes the field "id"; NULL: the one of this name; "": none */
  bool exported;  /* a node has written the table: each cell shows its own type, and columns have none */
  uint8_t seed[JSON_SEED_BYTES]; /* for json_check() of such cells; secret and random in a request */

  /* The table comes in a request. The limits above hold, only common encodings may be named, and messages
   * write an option as text=, not as --text=. */
  bool is_request;
};

/* Sets the option of that name, which is the name of its field above. False: there is no such option, or the
 * value is wrong; `why` gets the allowed values, such as "one of auto|comma|point". */
bool csv_set_option(struct csv_options *, const char *name, const char *value, struct bytes *why);

/* ---- Questions ---- */

enum csv_answer_kind {
  CSV_SETS, /* the value replaces that of the option */
  CSV_ADDS, /* the value is added to the option's list, behind a comma if that has items already */
  CSV_ASKS, /* the user has to find the value; `value` is a placeholder, such as LINE */
};

struct csv_answer {
  const char *option; /* static; "decimal" */
  enum csv_answer_kind kind;
  struct bytes value;  /* owned; "comma" */
  struct bytes effect; /* owned; for people: "“1.250” is 1250" */
};

enum { CSV_ANSWERS_MAX = 11, CSV_QUESTIONS_MAX = 32 };

/* All texts are UTF-8. The sentence and the effects have no control characters. */
struct csv_question {
  uint64_t line;       /* of the first example, from 1 on; 0: the question is about the whole file */
  struct bytes column; /* owned; the name of the example's column; may be empty */
  struct bytes value;  /* owned; the beginning of the example's cell; may be empty */
  struct bytes
      sentence; /* owned; begins in lower case, has no last full stop, and does not list the answers */
  struct csv_answer answers[CSV_ANSWERS_MAX];
  size_t answers_n; /* 0: the file or an option has to be corrected */
};

/* ---- Rows ---- */

struct csv_cell {
  struct slice text; /* without its quotes, or without the space around it */
  bool is_quoted;
  bool has_quotes; /* within it, each of them twice */
};

struct csv_row {
  struct csv_cell *cells; /* owned */
  size_t cells_n, capacity;
  uint64_t line;   /* the first line of the row, from 1 on */
  uint64_t number; /* in the file, from 1 on, with empty rows */
  bool is_apart;   /* an empty row stands before it */
};

struct csv_reader {
  const char *at, *end;
  char separator;
  bool ignores_quotes; /* a quote is a character like any other */
  bool is_limited;     /* by CSV_COLUMNS_MAX and CSV_ROW_BYTES_MAX */
  uint64_t line, rows; /* so far */
};

/* ---- Columns ----
 *
 * All cells of a column are of one kind, so that a condition such as price:lt=20 finds what it should. */

enum csv_kind { CSV_TEXT, CSV_NUMBERS, CSV_BOOLEANS };

/* The name of a column that is no part of the documents: a file with refused rows says there why each was. */
#define CSV_REFUSED "refused because"

struct csv_column {
  struct bytes name;   /* owned; empty: it has none, and no cells either */
  struct bytes member; /* owned; the name in quotes, as JSON has it; "id" for the column of the ids */
  enum csv_kind kind;
  uint64_t filled;      /* cells that give their document a field */
  bool is_id;           /* its cells stay text */
  bool is_left_out;     /* CSV_REFUSED */
  bool stays_text;      /* the option `text` names it */
  bool has_numbers;     /* the option `numbers` names it */
  bool has_signs;       /* it is text, but the option `numbers` would make numbers of it */
  bool could_be_values; /* it is text, but some of its rows alone could be read as numbers or booleans */
};

struct csv_columns {
  struct csv_column *all; /* owned */
  size_t n, named_n;      /* with and without those on the right that have no name */
  uint64_t line;          /* of their names */
  enum csv_decimal decimal;
};

/* ---- The table ---- */

/* Callers may read the fields once csv_check() has ended. */
struct csv {
  struct csv_options options;
  struct csv_question *questions; /* owned */
  size_t questions_n;             /* at most CSV_QUESTIONS_MAX */

  /* With open questions the following is one possible reading, which is good for a preview only. */
  struct slice text;     /* UTF-8; the file itself, or `decoded` */
  struct bytes decoded;  /* owned; empty if the file is UTF-8 */
  struct bytes encoding; /* owned; the name of the one that the file was read as */
  struct csv_columns columns;
  uint64_t documents;       /* in the whole table; 0 also if the check did not get to the rows */
  bool has_title;           /* text above the names is left out */
  bool has_apostrophes;     /* a cell begins as the option `exported` expects, but that is not set */
  struct csv_reader reader; /* behind `row` */
  struct csv_row row;       /* of the last document */

  struct csv_reader first; /* at the first row below the names */
  struct bytes cell;       /* owned; room for one */
  struct csv_check *check; /* owned; the state of csv_check() */
};

enum csv_step {
  CSV_MORE,     /* the budget is used up; call again */
  CSV_DOCUMENT, /* of csv_next() only */
  CSV_END,
};

/* The file is not owned, and stays where it is until csv_close(). It is not copied if it is UTF-8; else the
 * copy takes up to three times its size. The options are copied. */
void csv_open(struct csv *, struct slice file, const struct csv_options *);
/* Reads on, and takes its work off the budget. Any budget but 0 makes progress. */
enum csv_step csv_check(struct csv *, size_t *budget);
/* csv_open() and all of csv_check(). False: there are questions. */
bool csv_read(struct csv *, struct slice file, const struct csv_options *);
/* Like csv_read(), for a text that is no table: it only sets csv->text and csv->encoding. */
bool csv_decode(struct csv *, struct slice file);
/* Returns about how much memory it has, without the file. */
size_t csv_bytes(const struct csv *);
/* All zero is fine, too. */
void csv_close(struct csv *);

/* Appends the next document and a line end, if it returns CSV_DOCUMENT. Each document repeats the names of
 * its columns, so all of them can be far larger than the file. */
enum csv_step csv_next(struct csv *, struct bytes *out, size_t *budget);
/* Goes back to the first document. */
void csv_rewind(struct csv *);

/* Appends all questions with their answers, for people. It has several lines, and no last line end. */
void csv_explain(const struct csv *, struct bytes *out);
/* Appends how the file was read, likewise. */
void csv_describe(const struct csv *, struct bytes *out);
/* Appends the text as one word of a command that can be pasted into a shell. */
void csv_shell_word(struct slice, struct bytes *out);
/* Returns "comma", "semicolon", "tab" or "bar"; "other" if the file has named another with sep=. */
const char *csv_separator_name(const struct csv *);

/* ---- A file of refused rows ----
 *
 * It has the column CSV_REFUSED in front. A row is csv_quote() of the reason, csv_append_row() and a line
 * end. */

/* Appends the line with the names, without a byte order mark. */
void csv_append_names(const struct csv *, struct bytes *out);
/* Appends the row of the last document, with a separator in front of each cell. */
void csv_append_row(const struct csv *, struct bytes *out);
/* Appends the text as a cell in quotes. */
void csv_quote(struct slice, struct bytes *out);

#endif

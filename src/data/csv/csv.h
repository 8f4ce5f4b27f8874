/* Converts a file that a spreadsheet or database saved as CSV into JSON documents, one object per row.
 *
 *     struct csv csv;
 *     csv_open(&csv, file, &options);
 *     while (csv_check(&csv, &budget) == CSV_MORE) ...            // next turn
 *     if (csv.questions_n > 0) csv_explain(&csv, &message);
 *     else while (csv_next(&csv, &out, &budget) != CSV_END) ...
 *     csv_close(&csv);
 *
 * A CSV file does not state its separator, its header, or whether 1.234 is more than a thousand. A value is
 * converted only if the file is unambiguous. Otherwise the value stays text, or the user gets a question,
 * which an option answers. csv_check() reads the whole file and collects all questions before the first
 * document is made. An error in the file is reported as a question too, possibly without answers.
 *
 * With the collection's schema, a column whose field allows one type is read as that type. A cell that is
 * no such value stays text, so that the schema refuses its row. What the schema leaves open, the stored
 * documents may decide (csv/comparison.h).
 *
 * The module does no I/O, apart from loading a time zone, and iconv(3) its converters. Budgets are in the
 * units of json/text.h. A step handles at least one row, so it may exceed its budget. */
#ifndef CORACLE_CSV_CSV_H
#define CORACLE_CSV_CSV_H

#include "base/array.h"
#include "base/bytes.h"
#include "base/hash_table.h"
#include "csv/timezone.h"
#include "schema/field_summary.h"
#include "json/text.h"

/* ---- Options ---- */

enum csv_separator { CSV_SEPARATOR_AUTO, CSV_COMMA, CSV_SEMICOLON, CSV_TAB, CSV_BAR };
enum csv_decimal { CSV_DECIMAL_AUTO, CSV_DECIMAL_COMMA, CSV_DECIMAL_POINT };
enum csv_quotes { CSV_QUOTES_AUTO, CSV_QUOTES_DOUBLE, CSV_QUOTES_NONE };
enum csv_short { CSV_SHORT_REFUSE, CSV_SHORT_ALLOW };
enum csv_near_keys { CSV_NEAR_KEYS_REFUSE, CSV_NEAR_KEYS_ALLOW };
enum csv_nulls { CSV_NULLS_ASK, CSV_NULLS_STORE, CSV_NULLS_IGNORE };
enum csv_escapes { CSV_ESCAPES_AUTO, CSV_ESCAPES_BACKSLASH, CSV_ESCAPES_NONE };
enum csv_dates { CSV_DATES_AUTO, CSV_DAY_FIRST, CSV_MONTH_FIRST };
enum csv_unix_unit { CSV_UNIX_AUTO, CSV_UNIX_SECONDS, CSV_UNIX_MILLISECONDS };

/* The values of these options, in the order of their enums. */
#define CSV_SEPARATORS "auto|comma|semicolon|tab|bar"
#define CSV_DECIMALS "auto|comma|point"
#define CSV_QUOTES "auto|double|none"
#define CSV_SHORTS "refuse|allow"
#define CSV_NEAR_KEYS "refuse|allow"
#define CSV_NULLS "ask|store|ignore"
#define CSV_ESCAPES "auto|backslash|none"
#define CSV_DATE_ORDERS "auto|dmy|mdy"
#define CSV_UNIX_UNITS "auto|seconds|milliseconds"

enum { CSV_CENTURY_MIN = 1000, CSV_CENTURY_MAX = 9900, CSV_TIMEZONE_BYTES_MAX = 64 };

/* Limits for a sheet in an HTTP request. They bound the work of one step. */
enum { CSV_COLUMNS_MAX = 1000, CSV_ROW_BYTES_MAX = 1024 * 1024, CSV_NAMES_BYTES_MAX = 64 * 1024 };

/* All zero selects the defaults. The strings are not owned, and must live until csv_close(). Lists are
 * comma-separated. In a list of columns, #3 means the third column. */
struct csv_options {
  const char *encoding;     /* see base/text_decoder.h; may be NULL */
  const char *decoded_from; /* the caller has turned the file from this encoding into UTF-8; or NULL */
  bool is_named_tsv;        /* the file's name promises tabs */
  enum csv_separator separator;
  enum csv_decimal decimal;
  enum csv_quotes quotes;
  enum csv_escapes escapes;
  enum csv_short short_rows; /* the option `short`: whether rows may have fewer cells than the header */
  uint64_t header;           /* line number of the header; 0: the first line after any title */
  const char *columns;       /* list of the names for a file without a header, or in place of `header` */
  uint64_t last;             /* line number of the sheet's last row; 0: the end of the file */
  const char *text;          /* list of the columns that stay text */
  const char *numbers;       /* list of the numeric columns, from which symbols are dropped */
  const char *missing;       /* list of the words that mean "no value" among numbers or booleans */
  const char *null;          /* the word that means "no value" in any column, unless it is in quotes */
  const char *id;            /* the column that becomes the field "id"; NULL: the column named id; "": none */
  const char *skip;          /* list of the columns that are not imported */
  const char *rename;        /* list of COLUMN=FIELD */
  const char *times;         /* list of the columns that have times, whatever the schema says */
  bool exported;             /* Coracle exported the sheet, so types are per cell instead of per column */
  uint8_t seed[JSON_SEED_BYTES]; /* hash seed for json_check() of cells; secret in a request */

  const struct schema *schema; /* the collection's, compiled; lives like the strings; may be NULL */
  bool is_merge; /* the documents are merged into stored ones, so an empty cell must change nothing */
  bool changes_documents; /* they are merged into stored ones, or replace them */
  const char *by;         /* list of the columns by which rows find their documents; NULL: by their ids */
  bool new_ids;           /* the option `new-ids`: rows without a column named id get generated ids */
  enum csv_near_keys near_keys;
  enum csv_nulls nulls;              /* what a merge does with NULL, or with the word of `null` */
  struct csv_comparison *comparison; /* not owned; csv_comparison_apply() sets it; may be NULL */
  /* These four apply to the dates and times of a strict schema, and to the columns in `times`. */
  enum csv_unix_unit unix_unit; /* the option `unix`: the unit of times that are numbers */
  const char *timezone;         /* of times without one: UTC, an offset, or a name such as Europe/Berlin */
  enum csv_dates dates;         /* the order of day and month in 01/03/2026 and 01-03-2026 */
  uint64_t century;             /* the first of the hundred years that two digits can mean; 0: unknown */

  struct slice zone_file; /* see csv_needs_zone_file(); empty: no such zone. csv_open() copies it */

  /* The sheet arrives in an HTTP request. The limits above apply, only common encodings are allowed, and
   * messages spell an option as text= instead of --text=. */
  bool is_request;
};

/* Sets the option `name`, which is named like its field above. Returns false for an unknown option or an
 * invalid value; the allowed values are then appended to `why`, such as "one of auto|comma|point". */
bool csv_set_option(struct csv_options *, const char *name, const char *value, struct bytes *why);
/* Returns the value of an option that is a list, or NULL. */
const char *csv_list_option(const struct csv_options *, const char *name);

/* ---- Questions ---- */

enum csv_answer_kind {
  CSV_SETS, /* the value replaces the option's current value */
  CSV_ADDS, /* the value is appended to the option's comma-separated list */
  CSV_ASKS, /* the user must supply the value; `value` is a placeholder, such as LINE */
};

struct csv_answer {
  const char *option; /* static; "decimal" */
  enum csv_answer_kind kind;
  struct bytes value;  /* owned; "comma" */
  struct bytes effect; /* owned; explains the answer: "“1.200” is one point two" */
};

enum { CSV_ANSWERS_MAX = 11, CSV_QUESTIONS_MAX = 32 };

/* True if the command line has the answer's option without a value. */
bool csv_answer_is_flag(const struct csv_answer *);

/* All texts are UTF-8. The sentence and the effects have no control characters. */
struct csv_question {
  uint64_t line;         /* line number of the first example; 0: the question is about the whole file */
  struct bytes column;   /* owned; the name of the example's column; may be empty */
  struct bytes value;    /* owned; a prefix of the example's cell; may be empty */
  struct bytes sentence; /* owned; starts in lower case; has no final period and no answers */
  struct csv_answer answers[CSV_ANSWERS_MAX];
  size_t answers_n; /* 0: the file or an option has to be corrected */
};

/* Adds an answer to the question. The format gives the start of the answer's explanation. */
__attribute__((format(printf, 5, 6))) struct csv_answer *csv_offer(struct csv_question *, const char *option,
                                                                   enum csv_answer_kind, struct slice value,
                                                                   const char *format, ...);
/* Appends the sentence, and a line for each answer: as a request's parameter, or else as an option. */
void csv_question_append(const struct csv_question *, bool is_request, struct bytes *out);
void csv_question_close(struct csv_question *);

/* ---- Rows ---- */

struct csv_cell {
  struct slice text;   /* excludes the enclosing quotes or the surrounding spaces */
  struct slice padded; /* the text with its surrounding spaces; empty if the cell is quoted */
  bool is_quoted;
  bool has_quotes;  /* the text contains quotes, which are still doubled */
  bool has_escapes; /* the text contains escapes with a backslash */
};

struct csv_row {
  struct csv_cell *cells; /* owned */
  size_t cells_n, capacity;
  uint64_t line;   /* number of the row's first line, starting at 1 */
  uint64_t number; /* row number in the file, starting at 1; empty rows count */
  bool is_apart;   /* the previous row is empty */
};

struct csv_reader {
  const char *at, *end;
  char separator;
  bool ignores_quotes; /* a quote is a character like any other */
  bool reads_escapes;  /* a backslash escapes the next character */
  bool is_limited;     /* CSV_COLUMNS_MAX and CSV_ROW_BYTES_MAX apply */
  uint64_t line, rows; /* the current line number, and the number of rows read */
};

/* ---- Columns ----
 *
 * All cells of a column get the same type, so that a filter such as price:lt=20 finds every match. */

enum csv_kind { CSV_TEXT, CSV_NUMBERS, CSV_BOOLEANS, CSV_DATES, CSV_TIMES, CSV_JSON };

/* A cell that a question can show as an example. */
struct csv_example {
  uint64_t line; /* line number; 0: no example was found */
  struct slice text;
  size_t column; /* its index, if the example is kept for the whole file */
};

/* In a file of rejected rows, the column of this name gives the reason. An import skips that column. */
#define CSV_REFUSED "refused because"

struct csv_column {
  struct bytes name;   /* owned; empty for a column without a name and without values */
  struct bytes member; /* owned; the field name as a JSON string; "id" for the id column; empty if skipped */
  uint64_t copies;     /* number of later columns with the same name */
  bool is_skipped, is_renamed, has_times; /* the option `skip`, `rename` or `times` lists the column */
  bool is_matched;      /* the schema spells the column's name differently, and `member` follows the schema */
  struct slice heading; /* its cell in the header, as the file has it */
  struct csv_example first;      /* its first cell with a value */
  struct csv_example apostrophe; /* its first cell with an export's apostrophe, unless `exported` is set */
  enum csv_kind kind;
  uint64_t filled;           /* number of cells that become a field of their document */
  const char *null_word;     /* NULL or \N, if a cell has that without the option `null`; static */
  bool is_id;                /* the column holds the ids, which stay text unless `wants_integers` */
  bool wants_integers;       /* the option `numbers` lists the ids; it drops no symbol from those */
  bool has_integers;         /* the ids are all integers, spelled as JSON spells them */
  bool has_other_times;      /* a cell is a time that sorts wrongly among those of the clients */
  bool is_left_out;          /* the column is CSV_REFUSED */
  bool stays_text;           /* the option `text` lists the column */
  bool has_numbers;          /* the option `numbers` lists the column */
  bool has_codes;            /* in an exported sheet: a cell is a postcode, a phone number or the like */
  bool is_quoted_text;       /* its cells look like numbers or booleans, but their quotes keep them text */
  bool has_signs;            /* a text column that the option `numbers` would make numeric */
  bool could_be_values;      /* a text column in which some cells look like numbers or booleans */
  struct slice missing_word; /* the first unquoted cell that the option `missing` lists; may be empty */

  /* nesting.c */
  struct json_path path; /* owned; the steps of `member`, if it can be read as a path; otherwise n is 0 */
  bool is_nested;        /* its values go to that path */
  bool is_one_field;     /* an export's apostrophe or the option `rename` says that its name is no path */

  /* stored_types.c */
  unsigned stored_kinds; /* the kinds that its cells must have, like the stored values; 0: it is guessed */
  bool has_stored_keys;  /* rows find stored documents by it, so no question offers to change its type */
  bool has_integer_keys; /* a text column whose integers become numbers, like the stored keys */
  bool may_lack_digits;  /* a cell is longer than a spreadsheet's numbers, or has an exponent */
  struct csv_example misfit; /* its first cell that has none of `stored_kinds` */
  unsigned key_kind;         /* near_keys.c: the kind of the current row's stored key, or 0 */
  unsigned risks;            /* overwrites.h: has the bit 1 << csv_risk for each risk of its cells */

  struct field_summary field; /* all zero without a schema */
  bool is_declared;     /* the schema has decided `kind`; only then is it CSV_DATES, CSV_TIMES or CSV_JSON */
  const char *currency; /* the one sign that is dropped from declared numbers, or NULL; static */
  uint64_t times_cut;   /* number of times that lose digits beyond their milliseconds */
  bool has_unnested_cell;          /* with `may_be_json`: a cell is no hstore or composite of PostgreSQL */
  bool has_microseconds;           /* its field stores them */
  bool has_local_times;            /* a time has no zone of its own */
  struct csv_example either_order; /* a date whose meaning depends on the order of day and month */
  bool proves_order;               /* such a date is valid in only one order */
  struct csv_example unix_time;    /* the first number among its times */
  unsigned unix_units;             /* has the bit 1 << csv_likely_unix_unit() of each such number */
  bool has_unix_proof;             /* one of them is no date with an hour, as 2026030111 is */
  bool has_written_dates;          /* among these, a number is more likely a mistake than a Unix time */
  bool has_checked, has_false;     /* a boolean is Airtable's "checked"; a boolean is false */
  unsigned null_words;             /* advice.c: the words for "no value" that its unquoted cells have */
  struct csv_example refused_word; /* the first such word that its field refuses */
  bool is_word_quoted;

  /* id_advice.c */
  struct hash_table integers; /* owned; the cells so far, if the schema has no field for the column */
  bool is_no_key;             /* such a column has a cell twice, or one that is no integer */
  bool is_guessed_id;         /* it has the ids only because it is named ID */

  bool has_unusual_uuids;
  bool refuses_unusual_uuids; /* its table does, so they need no warning */
  bool has_json_as_text;      /* a string of a JSON file looks like JSON, but its field allows text too */
  bool has_unread_times;      /* the option `times` lists the column, but a value stays as it is */
  bool has_needless_quotes, has_bare_text; /* see tab_quotes.c */
  struct slice doubtful_thousands;         /* such as 1.125, if the option `decimal` contradicts the file */

  /* The rest is only set for a table. */
  const struct field_type *enum_type; /* of its field, if that lists the allowed strings; or NULL */
  bool has_padding;                   /* an unquoted cell has spaces around it */
  bool has_empty_quotes;              /* a cell is "" */
  bool may_be_json; /* the field allows arrays or objects among other types, so the cells decide */
  bool has_json;    /* a cell of such a column is JSON, and no number */
  struct csv_example container, not_json; /* its first array or object, and its first cell that is not JSON */
};

/* True if the option `text` or `numbers` lists the column. */
static inline bool csv_has_type_option(const struct csv_column *column) {
  return column->stays_text || column->has_numbers || column->wants_integers;
}

/* A field of the documents. Item 0 of the tree is the document itself, so 0 also stands for "none". */
struct csv_branch {
  struct slice name; /* points into the column's path; unused for a column that is not nested */
  size_t column;     /* the index of the first column that fills it, or a field within it */
  uint32_t first_child, next_sibling;
};

struct csv_columns {
  struct csv_column *all; /* owned */
  size_t n, named_n;      /* number of columns, with and without the unnamed ones on the right */
  uint64_t line;          /* line number of the header, or of the first row if there is none */
  enum csv_decimal decimal;
  enum csv_dates dates; /* CSV_DATES_AUTO if no date depends on it */
  struct bytes kept_id; /* owned; the quoted field of csv/id_copy.h; may be empty */
  unsigned kept_id_kinds;
  ARRAY_OF(struct csv_branch) tree; /* owned; the fields of a document; empty unless a column is nested */
};

/* ---- The sheet ---- */

/* Callers may read the fields once csv_check() has ended. */
struct csv {
  struct csv_options options;
  struct csv_question *questions; /* owned */
  size_t questions_n;             /* at most CSV_QUESTIONS_MAX */
  /* If questions_n is 0, `questions` has this many that stop nothing. Until they are answered, the schema
   * refuses some rows. */
  size_t optional_questions_n;

  /* While questions are open, the fields below are only a guess, for use in a preview. */
  struct slice text;     /* UTF-8; the file itself, or `decoded` */
  struct bytes decoded;  /* owned; empty if the file is UTF-8 */
  struct bytes encoding; /* owned; name of the encoding that was used */
  struct csv_columns columns;
  uint64_t documents;          /* number of documents in the sheet; 0 if the check ended before the rows */
  bool has_title;              /* text above the header was skipped */
  uint64_t repeated_headers_n; /* rows that are skipped, since they repeat the header */
  const char *null_word;       /* NULL or \N, if a declared column has that where no text fits; static */
  struct csv_reader reader;    /* positioned after `row` */
  struct csv_row row;          /* the row of the most recent document */

  struct csv_reader first; /* positioned at the first row below the header */
  struct bytes cell;       /* owned; scratch buffer for one cell */
  struct csv_check *check; /* owned; the state of csv_check() */
  struct csv_timezone timezone;
  struct bytes zone_file; /* owned; `timezone` points into it */
};

static inline size_t csv_count_all_questions(const struct csv *csv) {
  return csv->questions_n + csv->optional_questions_n;
}

enum csv_step {
  CSV_MORE,     /* the budget is used up; call again */
  CSV_DOCUMENT, /* only csv_next() returns this */
  CSV_END,
};

/* The file is not owned, and must stay valid until csv_close(). A file that is not UTF-8 is converted into a
 * copy of up to three times its size. The options are copied. */
void csv_open(struct csv *, struct slice file, const struct csv_options *);
/* Returns true if `timezone` is a zone's name. The caller then reads that zone's file into `zone_file`. */
bool csv_needs_zone_file(const struct csv_options *);
/* Continues the check, and subtracts its work from the budget. Any budget above 0 makes progress. */
enum csv_step csv_check(struct csv *, size_t *budget);
/* Opens the file and runs the whole check. Returns false if there are questions. */
bool csv_read(struct csv *, struct slice file, const struct csv_options *);
/* Returns the approximate memory use in bytes, excluding the file. */
size_t csv_bytes(const struct csv *);
/* Also accepts a zeroed struct. */
void csv_close(struct csv *);

/* Appends the next document and a line end, if it returns CSV_DOCUMENT. Each document repeats the names of
 * its columns, so all of them can be far larger than the file. */
enum csv_step csv_next(struct csv *, struct bytes *out, size_t *budget);
/* Returns why the row of the last document must not be stored, as a sentence in lower case; or an empty text.
 * It lives until the next row is read. */
struct slice csv_refusal(const struct csv *);
/* Goes back to the first document. */
void csv_rewind(struct csv *);

/* Appends all questions, even optional ones, and their answers as lines, without a final line break. */
void csv_explain(const struct csv *, struct bytes *out);
/* Appends a readable summary of how the file was read, without a final line break. */
void csv_describe(const struct csv *, struct bytes *out);
/* Appends advice on the column's ids, times or NULLs, as a sentence in lower case, if there is any. */
void csv_append_note(const struct csv *, const struct csv_column *, struct bytes *out);
/* Appends a line for each column whose values may not be stored as the user expects. The notes say that too.
 */
void csv_append_warnings(const struct csv *, struct bytes *out);
/* Returns the column that an option refers to, by its name, its field, or its position as in #3; or NULL. */
struct csv_column *csv_find_column(const struct csv_columns *, struct slice name);
/* Returns the column that becomes this field, or NULL. */
struct csv_column *csv_find_field(const struct csv_columns *, struct slice field);
/* Returns false if no column can give a document the top-level field with this name, from name_quote(). */
bool csv_may_have_field(const struct csv_columns *, struct slice quoted);
/* Returns the column that has the values of this path, whether it is nested so far or not; or NULL. */
struct csv_column *csv_find_path(const struct csv_columns *, const struct json_path *);
/* True if an import would take a column of this name for a path, or ask about it. */
bool csv_name_looks_like_path(struct slice name);
/* Returns the option `id`, or NULL if the answer to a question has overruled it. */
const char *csv_id_option(const struct csv_options *);
/* Appends the column's name for an option, or its number, as in #3, if the name is hard to type. */
void csv_append_column_name(const struct csv *, size_t column, struct bytes *out);
/* True if the table has serial ids, and a column of this name would fill another field than the id. Its
 * values are then unlikely to be the ids. The schema may be NULL. */
bool csv_is_field_of_serial_table(const struct schema *, struct slice name);
/* Returns the number of times in the file that lose digits beyond their milliseconds. */
uint64_t csv_times_cut(const struct csv *);
/* Returns "comma", "semicolon", "tab" or "bar"; "other" if the file has named another with sep=. */
const char *csv_separator_name(const struct csv *);

/* ---- Texts of cells ---- */

/* Returns 2 for the JSON number 2.0, and any number with another fraction or an exponent as it is. */
struct slice csv_without_zero_fraction(struct slice number);

/* ---- A file of rejected rows ----
 *
 * Its first column is CSV_REFUSED. To write a row, call csv_quote() with the reason, then csv_append_row(),
 * then add a line break. */

/* Appends the header line, without a byte order mark. */
void csv_append_names(const struct csv *, struct bytes *out);
/* Appends the row of the last document, with a separator in front of each cell. */
void csv_append_row(const struct csv *, struct bytes *out);
/* Appends the text as a cell in quotes. */
void csv_quote(const struct csv *, struct slice, struct bytes *out);

#endif

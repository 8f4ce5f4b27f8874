/* What the files of csv/ share:
 *
 *     encoding.c   makes UTF-8 of the file
 *     csv.c        splits the text into rows, and makes documents of them
 *     cells.c      reads a cell as a number or a boolean
 *     columns.c    names the columns, and decides their kinds
 *     questions.c  has the questions, and the options that answer them */
#ifndef CORACLE_CSV_INTERNAL_H
#define CORACLE_CSV_INTERNAL_H

#include "csv/csv.h"

#include <iconv.h>

enum csv_stage {
  CSV_SCANNING, /* the bytes, for the encoding */
  CSV_DECODING,
  CSV_FINDING_SEPARATOR,
  CSV_FINDING_NAMES,
  CSV_READING_ROWS,
  CSV_DONE,
};

/* A place in the file. */
struct csv_place {
  uint64_t line; /* 0: there is none */
  size_t at;     /* bytes before it */
};

struct csv_check {
  enum csv_stage stage;
  struct slice file;

  /* encoding.c */
  struct csv_place next;                  /* of the scan, or of the converter */
  size_t zeros[2];                        /* at even and at odd offsets */
  size_t valid_n, invalid_n;              /* characters beyond ASCII that are UTF-8, and that are not */
  struct csv_place zero, invalid, unsure; /* the first zero, wrong UTF-8, and byte with several meanings */
  iconv_t converter;                      /* open if has_converter */
  bool has_converter;

  /* columns.c */
  struct csv_tally *tallies;       /* owned; one for each column */
  uint64_t part, part_line;        /* the number and first line of the 16 rows that the last one is among */
  size_t part_cells_n;             /* of each of these rows */
  uint64_t rows;                   /* so far, without those that have too few or too many cells */
  uint64_t last_line, before_line; /* of the last row, and of the one before */
  struct slice last_first;         /* the first cell of the last row that is not empty */
  bool is_last_apart;              /* an empty row stands before the last one */
  uint64_t block_line;             /* of the row before the last empty one */
  bool is_block_thin;              /* the rows since then have one cell each */

  bool has_quoted_names; /* the first one, at least */

  /* Each of these is asked about once. */
  bool asks_encoding, asks_quotes, asks_header, asks_short_row, asks_long_row;
};

/* ---- encoding.c: each handles a part of the file, and may change the stage ---- */

void csv_scan(struct csv *, size_t *budget);
void csv_convert(struct csv *, size_t *budget);

/* ---- csv.c ---- */

/* Appends the cell's text, with each quote within it once. */
void csv_cell_append(const struct csv_cell *, struct bytes *out);
/* Returns how many bytes the space has that the text begins with, also if it is one that breaks no line. 0:
 * the text begins with none. */
size_t csv_space(struct slice);

/* ---- cells.c ---- */

/* Tells whether the text is a number with that decimal sign. If so, it is appended as JSON has it, with all
 * its digits. is_told: the user has said that the column has numbers, so signs may stand beside them. */
bool csv_number(struct slice, enum csv_decimal, bool is_told, struct bytes *out);
/* True for a code of digits: a zero in front, or more digits than others could keep of a number. */
bool csv_is_code(struct slice);
/* True for a long number as a spreadsheet saves it, without its last digits: 4.00638E+12. */
bool csv_is_shortened(struct slice);
/* True for a text that stands in place of a number: n/a, #DIV/0! */
bool csv_is_word(struct slice);
/* False: the text is neither true nor false. */
bool csv_boolean(struct slice, bool *is_true);

/* ---- columns.c ---- */

/* Takes the names from csv->row. False: there is a question, and the rows cannot be read. */
bool csv_columns_open(struct csv *);
/* Looks at csv->row, which is not blank. */
void csv_columns_look(struct csv *);
/* Settles the decimal sign and the kinds, after all rows were looked at. */
void csv_columns_decide(struct csv *);
/* Tells whether the cell gives its document no field. */
bool csv_is_left_out(const struct csv *, const struct csv_column *, struct slice);

/* ---- questions.c ---- */

/* Adds a question whose sentence begins with "line N ", unless the line is 0. It lives until the next one. */
__attribute__((format(printf, 3, 4))) struct csv_question *csv_ask(struct csv *, uint64_t line,
                                                                   const char *format, ...);
/* Adds an answer, with the beginning of its effect. */
__attribute__((format(printf, 5, 6))) struct csv_answer *csv_offer(struct csv_question *, const char *option,
                                                                   enum csv_answer_kind, struct slice value,
                                                                   const char *format, ...);
void csv_question_close(struct csv_question *);
/* Returns the beginning of a text that is too long for a message. */
struct slice csv_shorten(struct slice);

/* Some of the file's text, which is UTF-8, for a message: in quotes, cut where it is long, and without
 * characters that could move a terminal's cursor: “Modèle”. */
enum { CSV_SHOWN_BYTES = 40 };
struct csv_shown {
  char text[CSV_SHOWN_BYTES + sizeof "“…”"];
};
struct csv_shown csv_show(struct slice);
/* Takes the first item off a list with commas. False: there is none. */
bool csv_next_item(const char **list, struct slice *item);

#endif

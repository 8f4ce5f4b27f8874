/* Reads the documents of a JSON file like the rows of a CSV file. Databases write JSON with 0 and 1 for
 * booleans, times without a zone, and JSON columns as strings. Each top-level field counts as a column, and
 * is converted for a table or a strict schema. All other bytes stay as they are.
 *
 *     if (!json_rows_open(&rows, &options)) csv_explain(&rows.csv, &message);
 *     json_rows_begin(&rows, object, line);
 *     while (!json_rows_step(&rows, &budget)) ...            // then rows.document has the result
 *
 * The file is streamed, so each value must be unambiguous by itself. Any other value stays, so that the
 * schema refuses its document, and may add an optional question. */
#ifndef CORACLE_CSV_JSON_ROWS_H
#define CORACLE_CSV_JSON_ROWS_H

#include "csv/csv.h"

struct json_rows {
  struct csv csv; /* has no text, but the options, the questions, and the columns so far */
  size_t columns_capacity;
  bool has_asked_zone, has_asked_unit;
  bool has_forgotten; /* the file has had more names than `csv` keeps */

  struct bytes document; /* owned; it has a name twice if two fields have become one */
  struct json_cursor fields;
  struct slice uncopied; /* the rest of the object, which `document` lacks so far */
  size_t next_column;    /* the likely column of the next field */
  uint64_t line;
};

/* True if one of the options is set that apply to JSON: skip, rename, times, timezone and unix. */
bool json_rows_have_options(const struct csv_options *);
/* The field that options->id names stays as it is. Returns false if there are questions about the options. */
bool json_rows_open(struct json_rows *, const struct csv_options *);
/* Also accepts a zeroed struct. */
void json_rows_close(struct json_rows *);

/* The object has passed json_check(), is trimmed, and stays in place until the last step. */
void json_rows_begin(struct json_rows *, struct slice object, uint64_t line);
/* Returns true once rows->document is complete. Any budget above 0 makes progress. */
bool json_rows_step(struct json_rows *, size_t *budget);
/* Like csv_append_warnings(), after the last document. */
void json_rows_append_warnings(const struct json_rows *, struct bytes *out);

#endif

/* Prints documents to standard output, as JSON or as a table. Values are copied from the JSON text and never
 * converted, so numbers of any length stay as they are. Only valid JSON may be passed: see client/reply.h.
 */
#ifndef CORACLE_REQUESTS_OUTPUT_H
#define CORACLE_REQUESTS_OUTPUT_H

#include "json/paths.h"

/* Prepares the process. It ends quietly, by SIGPIPE, when the reader of its output has gone. */
void output_open(void);
/* Makes that happen even while the process waits, and prints nothing. */
void output_watch_reader(void);

/* Prints a value and a newline. `as_one_line` replaces the line breaks in the value by spaces. */
void output_json(struct slice value, bool as_one_line);

/* Appends the value with the same meaning, safe for a terminal. An `indent` below 0 leaves out all white
 * space. Otherwise a value that holds an object gets a line for each part. */
void output_append_json(struct slice value, int indent, struct bytes *out);

/* Appends a string without its quotes, and any other value as it is written. */
void output_append_value(struct slice value, struct bytes *out);

/* The kind of JSON value that each row of a table shows. */
enum output_rows {
  OUTPUT_DOCUMENTS,
  OUTPUT_WRAPPED, /* {"revision":17,"score":1.5,"document":{...},"expanded":{...}}, or a part of that */
  OUTPUT_GROUPS,
  OUTPUT_PLAN, /* the response to explain=true */
};

/* Prints an object with a line for each field. */
void output_fields(struct slice object, enum output_rows);
/* Prints up to `rows_max` objects of an array as a table. `fields` is the value of --fields, or NULL: a
 * nested field in it gets a column of its own. Returns false if it had to leave out fields. If the terminal
 * is too narrow for some columns, a line with their names replaces the text in `hidden`, which may be NULL.
 */
bool output_table(struct slice array, uint64_t rows_max, enum output_rows, const char *fields,
                  struct bytes *hidden);
/* Prints documents as a table that begins with their ids and the `leading` fields. A narrow terminal hides
 * the other fields first. */
void output_preview(struct slice array, uint64_t rows_max, const struct json_paths *leading);
/* Prints an event of GET /v1/changes as a line for people, unless it is a position. */
void output_event(struct slice event);

#endif

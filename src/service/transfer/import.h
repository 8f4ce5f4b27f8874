/* Code that imports and restores share, private to this module. */
#ifndef CORACLE_TRANSFER_IMPORT_H
#define CORACLE_TRANSFER_IMPORT_H

#include "tables/document.h"
#include "transfer/import_reader.h"
#include "writes/writer.h"

#define ONLY_FOR_IMPORTS "is only valid for an import (Content-Type: " API_STREAMED_TYPE ")."
#define IMPORT_CHARSET_OPTION "charset=NAME in Content-Type"

enum { IMPORT_LINE_UNITS = 512 }; /* work budget charged per line, in addition to its bytes */

/* Admits an import or restore, and prepares to stream its body. Returns false after an error response if the
 * request has preconditions, or too many imports are running. */
bool import_admit_request(struct exchange *, size_t line_bytes_max);

/* Returns true if the response must end with a summary. */
bool import_asks_for_summary(const struct exchange *);

/* ---- CSV imports: import_csv.c ----
 *
 * A column's last cell may decide its type, so the whole body is buffered and checked before any row is
 * stored. An ambiguous file is rejected with questions for the user. A dry run responds with those questions
 * and the first documents. It goes on to try all rows if the request asks for a summary. */

struct import_csv;

/* Returns the encoding that the parameter `encoding` names, or else `charset` in Content-Type; or an empty
 * text. */
struct slice import_named_encoding(const struct exchange *);
/* Returns false after an error response if a request may not choose that encoding. */
bool import_check_encoding(struct exchange *);

/* Validates the parameters and the size, before the body is read or forwarded. */
bool csv_import_validate_request(struct exchange *);
/* Creates a CSV reader from the query parameters. Returns NULL after an error response if one is invalid. */
struct import_csv *import_csv_new(struct exchange *);
void import_csv_free(struct import_csv *); /* accepts NULL */
/* Returns the bytes that the CSV reader has allocated, not counting the request body. */
size_t import_csv_memory_bytes(const struct import_csv *);
/* Appends any optional questions to the result of a row that the schema refuses, unless an earlier row had
 * them all. */
void import_csv_append_advice(struct import_csv *, struct bytes *out);
/* Appends the fields that only the summary of a CSV import has. */
void import_csv_append_summary(const struct import_csv *, struct bytes *out);

/* Receives and checks the CSV body in steps. Returns true once its rows can be stored; else sets *action. For
 * a retry, it also returns true if the file has questions, since an earlier attempt has stored rows. */
bool import_csv_check_body(struct exchange *, struct import_csv *, struct slice collection, bool is_retry,
                           size_t *budget, enum api_action *action);
bool import_csv_has_questions(const struct import_csv *);
/* Converts the next row to JSON, like import_reader_next(). *text is valid until the next row is read. */
enum import_found import_csv_peek_row(struct import_csv *, size_t bytes_max, size_t *budget,
                                      struct slice *text);
/* Returns true, and sets *error, if that row must not be stored. */
bool import_csv_refuses_row(const struct import_csv *, struct error *);
/* Returns the quoted field in which rows have a copy of their id (csv/id_copy.h), or an empty text. */
struct slice import_csv_id_copy_field(const struct import_csv *);
/* Consumes the row that import_csv_peek_row() returned, and returns its line number. */
uint64_t import_csv_consume_row(struct import_csv *);

/* ---- JSON that is read like CSV (csv/json_rows.h): import_csv.c ----
 *
 * Programs rely on the refusals of their bulk inserts, so lines are only converted if a parameter asks for
 * it. The body is still streamed. The converter comes from import_csv_new(). */

bool import_json_is_converted(const struct exchange *);
/* Like import_csv_check_body(), but checks only the parameters. */
bool import_json_prepare(struct exchange *, struct import_csv *, struct slice collection, size_t *budget,
                         enum api_action *action);
/* The object is checked and trimmed, and is copied. */
void import_json_begin_line(struct import_csv *, struct slice object, uint64_t line);
/* Returns true once *text is the converted line, which needs a new check. It lives until the next line
 * begins. */
bool import_json_convert_line(struct import_csv *, size_t *budget, struct slice *text);
/* Names the parameter `convert` in a line's result, and returns true, if it might help against this
 * violation. */
bool import_json_offer_conversion(const struct error *, struct bytes *out);

#endif

/* Prints the rows of a query as they come: as tables and JSON like `coracle list`, or as CSV like
 * `coracle export`. */
#ifndef CORACLE_CMD_SQL_RESULT_H
#define CORACLE_CMD_SQL_RESULT_H

#include "client/client.h"
#include "cmd/sqlite/library.h"

enum result_format { RESULT_TEXT, RESULT_JSON, RESULT_CSV };
enum { RESULT_UNFIT = -1 };

/* Runs the query. `named` is the statement as the user wrote it, and only gives the columns their names.
 * Returns SQLite's result, or RESULT_UNFIT with a message in client->error for a value that JSON lacks. */
int result_print(struct client *, enum result_format, sqlite3_stmt *query, sqlite3_stmt *named);

#endif

/* The source of an import whose body is a table (text/csv). Private to import.c.
 *
 * A column's last cell may decide its type, so the whole body is kept, and checked before any row is stored.
 * A table with open questions is refused. A dry run answers with the questions and the first documents, and
 * never stores anything. */
#ifndef CORACLE_BULK_IMPORT_TABLE_H
#define CORACLE_BULK_IMPORT_TABLE_H

#include "api/exchange.h"
#include "bulk/import_reader.h"

struct import_table;

/* Reads the request's parameters. NULL: one is wrong, and the request is answered. */
struct import_table *import_table_new(struct exchange *);
void import_table_free(struct import_table *); /* NULL is fine */
/* Returns the memory that the table holds beside the call's body. */
size_t import_table_bytes(const struct import_table *);

/* Waits for the body and checks it. True: the rows are to be stored. False: *action is the next step. */
bool import_table_prepare(struct exchange *, struct import_table *, size_t *budget, enum api_action *action);
/* Like import_reader_next(). `text` points into the table, and holds until the next row is found. */
enum import_found import_table_next(struct import_table *, size_t bytes_max, size_t *budget,
                                    struct slice *text);
/* Takes the row that was found, and returns its line. */
uint64_t import_table_take(struct import_table *);

#endif

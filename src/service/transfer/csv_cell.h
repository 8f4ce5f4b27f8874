/* The cells of csv_export.c, for others that write CSV for spreadsheets. */
#ifndef CORACLE_TRANSFER_CSV_CELL_H
#define CORACLE_TRANSFER_CSV_CELL_H

#include "base/bytes.h"

/* Appends a JSON value in one step, so a node passes only short ones. A missing value (.at is NULL) is an
 * empty cell. */
void csv_append_cell(struct slice value, struct bytes *out);

#endif

/* Recognises a dump of SQL statements. Such a file passes for CSV with semicolons, and each statement would
 * become a document. */
#ifndef CORACLE_CSV_SQL_DUMP_H
#define CORACLE_CSV_SQL_DUMP_H

#include "base/bytes.h"

/* The script of `coracle export --format postgresql` begins with these words. */
#define SQL_DUMP_CORACLE_MARK "-- An export from Coracle, as of revision "

enum sql_dump {
  SQL_DUMP_NONE,
  SQL_DUMP_SQLITE,
  SQL_DUMP_POSTGRESQL,
  SQL_DUMP_POSTGRESQL_ARCHIVE,
  SQL_DUMP_MYSQL
};

/* Looks only at the first 32 KiB, which may have any bytes. A dump without signs of another database counts
 * as SQLite's. */
enum sql_dump sql_dump_recognise(struct slice file);

/* These read the whole file. */

/* True if the dump begins as those of pg_dump, sqlite3 or Coracle do, but does not end so. Its database would
 * load it without an error. */
bool sql_dump_is_cut_off(struct slice file);
/* True if the dump seems to have only rows, and no statement that creates their tables. */
bool sql_dump_lacks_tables(struct slice file);

#endif

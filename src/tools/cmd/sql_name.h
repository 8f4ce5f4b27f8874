/* An import of a database notes in the schema how SQL has named a column that it renames:
 *
 *     "id": {"type": "integer", "x-serial": true, "x-sql-name": "AlbumId"}
 *
 * An export to SQL brings that name back. Without it, a subquery of the old application would bind the name
 * to its outer table, and silently select other rows. To a node, the keyword is only a note.
 * packaging/from-postgres.sql writes it too. */
#ifndef CORACLE_CMD_SQL_NAME_H
#define CORACLE_CMD_SQL_NAME_H

#define SQL_NAME_KEYWORD "x-sql-name"

#endif

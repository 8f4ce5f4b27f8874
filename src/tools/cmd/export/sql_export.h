/* `coracle export --format sqlite` and `--format postgresql` take whole collections to a SQL database, as of
 * one moment. export_plan.h describes the steps. */
#ifndef CORACLE_CMD_EXPORT_SQL_EXPORT_H
#define CORACLE_CMD_EXPORT_SQL_EXPORT_H

#include "requests/command.h"

/* `format` is FORMAT_SQLITE, which needs a file, or FORMAT_POSTGRESQL. `file` is NULL for standard output. */
enum outcome sql_export(struct client *, const struct document_options *, enum export_format format,
                        const char *file);

#endif

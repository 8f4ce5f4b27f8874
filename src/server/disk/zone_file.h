/* Reads the host's database of time zones. csv/timezone.h parses the files. */
#ifndef CORACLE_DISK_ZONE_FILE_H
#define CORACLE_DISK_ZONE_FILE_H

#include "base/bytes.h"

#define ZONE_FOLDER "/usr/share/zoneinfo"

/* Appends the file of a zone such as Europe/Berlin, or nothing if there is none. The name may be any text. */
void zone_file_read(const char *name, struct bytes *out);
/* Appends the zone file at that path, or nothing if it cannot be read. The path must not come from a request.
 */
void zone_file_read_path(const char *path, struct bytes *out);

#endif

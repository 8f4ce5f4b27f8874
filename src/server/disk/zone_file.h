/* Reads the host's database of time zones. csv/timezone.h parses the files. */
#ifndef CORACLE_DISK_ZONE_FILE_H
#define CORACLE_DISK_ZONE_FILE_H

#include "base/bytes.h"

/* Appends the file of a zone such as Europe/Berlin, or nothing if there is none. The name may be any text. */
void zone_file_read(const char *name, struct bytes *out);

#endif

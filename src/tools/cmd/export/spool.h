/* A private temporary file with the documents of an export, which are read several times. The file has no
 * name, so it disappears however the command ends. */
#ifndef CORACLE_CMD_EXPORT_SPOOL_H
#define CORACLE_CMD_EXPORT_SPOOL_H

#include "base/array.h"
#include "base/bytes.h"

struct spool {
  int fd;
  int error;            /* the errno of the first failure, or 0; later writes and reads do nothing */
  uint64_t bytes;       /* appended so far */
  struct bytes pending; /* the last of them, which are not written yet */
};

struct spool_range {
  uint64_t begin, end;
};

/* The places of one collection's documents. A node's backup needs only one range for each collection. */
struct spool_ranges {
  ARRAY_OF(struct spool_range) all;
};

void spool_open(struct spool *, const char *folder);
void spool_append(struct spool *, struct spool_ranges *, struct slice document);
/* Must follow the last spool_append(). */
void spool_flush(struct spool *);
void spool_close(struct spool *);

/* Set the first two fields, and zero the others. */
struct spool_reader {
  struct spool *spool;
  const struct spool_ranges *ranges;
  size_t ranges_begun;
  struct spool_range unread; /* of the current range */
  struct bytes buffer;
  size_t taken; /* bytes of the buffer */
};

/* Returns false at the end, or after an error. The document is valid until the next call. */
bool spool_next(struct spool_reader *, struct slice *document);
void spool_reader_close(struct spool_reader *);

#endif

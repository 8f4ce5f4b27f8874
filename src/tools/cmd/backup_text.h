/* Checks that a backup is complete and unchanged. Shared by `coracle backup` and `coracle restore`. */
#ifndef CORACLE_CMD_BACKUP_TEXT_H
#define CORACLE_CMD_BACKUP_TEXT_H

#include "base/bytes.h"
#include "base/cluster_id.h"
#include "transfer/backup.h"

enum backup_verdict {
  BACKUP_EMPTY,
  BACKUP_COMPRESSED,
  BACKUP_UTF_16,
  BACKUP_NO_HEADER,
  BACKUP_TEXT_BEFORE, /* other lines precede the header, such as the output of a wrapper */
  BACKUP_TRUNCATED,
  BACKUP_TEXT_AFTER, /* other lines follow the last line */
  BACKUP_MISMATCH,   /* the checksum is wrong or was removed */
  BACKUP_MISCOUNTED, /* the number of documents is not the one in the last line */
  BACKUP_INTACT,
};

/* Scans a backup piece by piece. Start with a zeroed struct, and end with backup_text_end(). */
struct backup_text {
  enum backup_verdict verdict; /* as if the backup ended behind the last complete line */
  uint64_t bytes;
  uint64_t counted;                /* documents so far */
  uint64_t lines;                  /* complete lines so far, also blank ones */
  uint64_t header_line, last_line; /* the numbers of the backup's first and last line, from 1; 0: not seen */
  struct backup_verifier verifier;
  struct bytes line; /* the start of a line that continues in the next piece; owned */
  void (*visit)(void *context, const struct backup_line *); /* gets each line, unless it is NULL */
  void *context;

  /* From the first line. Fields that it lacks are zero. */
  uint64_t documents, revision, version;
  char time[sizeof "2027-01-15T03:00:07.123Z"]; /* only characters that a time can have */
  uint64_t wall_ms;                             /* that time since 1970 */
  char cluster[CLUSTER_ID_TEXT_BYTES];          /* the id of the cluster that has made it */
  bool has_tokens;
  bool is_partial;  /* the backup has only the collections that its creator could read */
  bool is_of_token; /* the partial backup was made with a token, not anonymously */
};

void backup_text_feed(struct backup_text *, struct slice piece);
/* Returns true if more lines cannot change the verdict. */
bool backup_text_is_decided(const struct backup_text *);
/* Takes a last line that lacks its line end, and releases the memory. The other fields stay valid. */
void backup_text_end(struct backup_text *);
/* Feeds the rest of a file or pipe, and ends the text. Stops early if that is no backup, or after `bytes_max`
 * bytes. Returns 0 or an errno value. */
int backup_text_read(struct backup_text *, int fd, uint64_t bytes_max);

struct backup_fault {
  char text[320]; /* follows the file's name; empty if the backup is intact */
};
/* Returns what is wrong with the backup, and what to do. */
struct backup_fault backup_text_fault(const struct backup_text *);

/* Returns what the first line of a backup file says. A pipe can be read only once, so it yields all zero. */
struct backup_text backup_file_peek(const char *name);

#endif

/* Checks that a backup is complete. Shared by `coracle backup` and `coracle restore`. */
#ifndef CORACLE_CMD_BACKUP_H
#define CORACLE_CMD_BACKUP_H

#include "base/bytes.h"

enum { BACKUP_TEXT_LINE_MAX = 256 }; /* the longest first or last line of a backup, in bytes */

/* Backup format versions: LIMITED marks a backup of only some collections, TOKENS one with access tokens. */
enum { BACKUP_TEXT_VERSION_LIMITED = 3, BACKUP_TEXT_VERSION_TOKENS = 4 };

/* Scans a backup during its download or upload: counts the documents, and detects the end marker. Start with
 * a zeroed struct. openapi.json describes the backup format. */
struct backup_text {
  uint64_t bytes;
  uint64_t lines;     /* complete lines so far */
  uint64_t documents; /* the number of documents that the first line announces, or 0 */
  uint64_t revision;  /* the revision in the first line, or 0 */
  uint64_t version;   /* the format version in the first line, or 0 */
  bool has_tokens;    /* the backup has access tokens */
  bool is_partial;    /* the backup has only the collections that its creator could read */
  bool is_of_token;   /* the partial backup was made with a token, not anonymously */
  bool is_whole;      /* the last complete line so far is the backup's end marker */
  size_t kept_n;
  char kept[BACKUP_TEXT_LINE_MAX]; /* the first kept_n bytes of the current line */
};

void backup_text_feed(struct backup_text *, struct slice piece);
/* Returns the number of documents so far: all lines except the first and the end marker. */
uint64_t backup_text_document_count(const struct backup_text *);

/* Checks the first and last bytes of a file. Returns NULL if it looks like a complete backup, or else a
 * static text such as "is empty". */
const char *backup_file_validate(int fd, uint64_t size);
/* Returns true if the backup file contains tokens. A pipe can be read only once, so it yields false. */
bool backup_file_has_tokens(const char *name);

#endif

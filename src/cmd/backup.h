/* Checks of a backup's lines, shared by `coracle backup` and `coracle restore`. */
#ifndef CORACLE_CMD_BACKUP_H
#define CORACLE_CMD_BACKUP_H

#include "base/bytes.h"

enum { BACKUP_TEXT_LINE_MAX = 256 }; /* bytes of its first line and of its last */

/* Versions of the format (api/backup.h). */
enum { BACKUP_TEXT_VERSION_LIMITED = 3, BACKUP_TEXT_VERSION_TOKENS = 4 };

/* Counts the documents of a backup while it passes through a command, and checks that its last line has come.
 * The lines are described in openapi.json. All zero to begin with. */
struct backup_text {
  uint64_t bytes;
  uint64_t lines;     /* that have ended */
  uint64_t documents; /* by the first line; 0: it has no such number */
  uint64_t revision;  /* likewise */
  uint64_t version;   /* of the format; likewise */
  bool is_partial;    /* it has only the collections that its client could read */
  bool is_of_token;   /* a partial one says that it was made with the rights of a token, not of anyone */
  bool is_whole;      /* the newest complete line is the last line of a backup */
  size_t kept_n;
  char kept[BACKUP_TEXT_LINE_MAX]; /* the beginning of the line that is passing */
};

void backup_text_pass(struct backup_text *, struct slice piece);
/* Returns the number of documents that have passed: all lines but the first and the last. */
uint64_t backup_text_documents(const struct backup_text *);

/* Looks at the first and the last bytes of a file. Returns what is wrong with it: "is ...", static; NULL: it
 * can be a whole backup. *is_cut: only its end is missing. */
const char *backup_text_fault(int fd, uint64_t size, bool *is_cut);
/* False also for what is no plain file: a pipe can be read only once. */
bool backup_file_has_tokens(const char *name);

#endif

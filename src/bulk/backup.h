/* A backup has the documents and indexes of all collections, a line each, and on request the cluster's
 * tokens. export.c writes it, restore.c reads it.
 *
 *     {"coracle_backup":1,"revision":1234,"documents":2}
 *     {"collection":"items","document":{"id":"a"}}
 *     {"collection":"items","text":"{\n  \"id\": 17\n}"}
 *     {"collection":"items","expires_in":27,"document":{"id":"b"}}
 *     {"collection":"items","index":"price"}
 *     {"collection":"users","unique":"caseless","index":"email"}
 *     {"token":"shop","expires_in":7776000,"expires_at_ms":1806000000000,"record":"AQQAAB..."}
 *     {"end":true,"documents":2}
 *
 * A document has its own bytes. A document that goes over several lines stands as a string, or it would lose
 * its line breaks. "expires_in" has the seconds that a document had left; it lives that long from the moment
 * when it is restored. Indexes and then tokens come behind the first line. A backup without the last line was
 * cut off.
 *
 * A client that may read only some collections gets a partial backup. Its first line also has
 * "partial":true and "rights_of":"NAME". Commands of 0.1.0 read no more than 256 bytes of that line.
 *
 * The line of a token has the record of the store (grant_encode()) in base64. That holds hashes, so nobody
 * can use a backup to come in. Unlike a document, a token does not live longer for being restored: it ends at
 * "expires_at_ms", in milliseconds since 1970. Version 0.1.0 neither writes nor reads that field.
 *
 * The number in the first line is the version of the newest kind of line that this backup has. A new kind of
 * line needs a new version, so that older readers refuse such backups before they have stored anything.
 * From version 5 on, the first line of a backup with tokens also has "tokens":true. */
#ifndef CORACLE_BULK_BACKUP_H
#define CORACLE_BULK_BACKUP_H

#include "store/command.h"
#include "json/text.h"

enum {
  BACKUP_VERSION_INDEXES = 2,
  BACKUP_VERSION_EXPIRY = 3, /* documents that expire; the other kinds of lines are of version 1 */
  BACKUP_VERSION_TOKENS = 4,
  BACKUP_VERSION_UNIQUE = 5,
  BACKUP_VERSION = BACKUP_VERSION_UNIQUE,
  BACKUP_FRAME_BYTES_MAX = 256, /* of the line of a document, beside the document */
};

enum backup_kind {
  BACKUP_FIRST,
  BACKUP_DOCUMENT,
  BACKUP_TEXT, /* a document as a string */
  BACKUP_INDEX,
  BACKUP_TOKEN,
  BACKUP_LAST,
  BACKUP_UNKNOWN,
};

/* The slices are within the text of the line, as they stand there; they were not checked. */
struct backup_line {
  enum backup_kind kind;
  struct slice collection; /* DOCUMENT, TEXT, INDEX */
  struct slice name;       /* TOKEN, in its quotes */
  struct slice value; /* the document; of a TEXT, INDEX or TOKEN, the string, member or record in quotes */
  size_t value_at;    /* offset of the value in the text */
  struct slice expires_in; /* DOCUMENT, TEXT, TOKEN; n == 0: it stays */
  uint64_t expires_at_ms;  /* TOKEN; 0: the line does not say it */
  enum uniqueness unique;  /* INDEX */
  uint64_t version;        /* FIRST */
  uint64_t documents;      /* FIRST, LAST; 0 if a FIRST does not say it */
};

/* Takes white space between the parts of the line. `seed` is for json_check(). */
void backup_line_read(struct slice text, const uint8_t seed[JSON_SEED_BYTES], struct backup_line *);

#endif

/* A backup has the documents, indexes, schemas and searches of all collections, a line each, and on request
 * the cluster's tokens. export.c writes it, restore_lines.c reads it.
 *
 *     {"coracle_backup":11,"revision":1234,"documents":2,"time":"2027-01-15T03:00:07.123Z",
 *      "parts":true,"cluster":"01a299f8f45dc07ac111b3508326585d","checksum":"xxh64"}
 *     {"collection":"items","document":{"id":"a"}}
 *     {"collection":"items","text":"{\n  \"id\": 17\n}"}
 *     {"collection":"items","expires_in":27,"document":{"id":"b"}}
 *     {"collection":"items","index":"price"}
 *     {"collection":"users","unique":"unicode","index":"email"}
 *     {"collection":"teams","unique":true,"arrays":"refuse","index":"lead.email"}
 *     {"collection":"users","collation":"caseless","index":"name"}
 *     {"collection":"users","schema":"{\"required\":[\"email\"]}"}
 *     {"collection":"notes","strict":true,"schema":"{\"properties\":{\"text\":true}}"}
 *     {"collection":"items","search":"{\"fields\":{\"name\":1},\"language\":\"none\"}"}
 *     {"collection":"notes","counter":17}
 *     {"collection":"notes","references":{"user":{"to":"users","on_delete":"cascade"}}}
 *     {"token":"shop","expires_in":7776000,"expires_at_ms":1806000000000,"record":"AQQAAB..."}
 *     {"part":1,"checksum":"b1b930e4af3aa2ff"}
 *     {"end":true,"documents":2,"checksum":"5d1c0b7e42a6f39e"}
 *
 * A document has its own bytes. A document that goes over several lines stands as a string, or it would lose
 * its line breaks; so does every schema and search. "expires_in" has the seconds that a document had left at
 * the backup's "time". The documents come last. A backup without the last line was cut off.
 *
 * The checksum covers all lines before the last: `head -n -1 FILE | xxhsum` prints it. The first line
 * announces it, so that its removal is noticed. Backups of version 0.1.0 have neither "time" nor "checksum".
 * The checksum finds damage, not forgery: BLAKE2b would make a backup much slower, and a forger could compute
 * it too.
 *
 * With "parts":true, the line that fills BACKUP_PART_BYTES is followed by the line of a part. That has the
 * checksum of all lines before it, so a node can test each part before it stores any of it. The last line
 * ends the last part. "cluster" is the id of the cluster that has made the backup. Both fields came with
 * version 11, but a backup of that version may lack them.
 *
 * A client that may read only some collections gets a partial backup. Its first line also has
 * "partial":true and "rights_of":"NAME".
 *
 * The line of a token has the record of the store (grant_encode()) in base64. That holds hashes, so nobody
 * can use a backup to come in. A token ends at "expires_at_ms", in milliseconds since 1970. Backups of
 * version 0.1.0 lack that field.
 *
 * The number in the first line is the version of the format. A new kind of line needs a new version, so that
 * the last release refuses such backups before it has stored anything. Every version is read. Older releases
 * wrote the lowest one that had all of a backup's lines:
 *
 *   1  documents         6  schemas
 *   2  indexes           7  searches, caseless orders, or more indexes
 *   3  times to live     8  strict schemas
 *   4  tokens            9  tables
 *   5  unique indexes   10  counters, references, or extended tables
 *
 * Version 11 names the kind of a unique index exactly (store/uniqueness.h). In every version, "caseless"
 * means "ascii", and an index without "arrays" skips them.
 *
 * From version 5 on, the first line of a backup with tokens also has "tokens":true. From version 11 on, a
 * backup without them still has the line of "anyone", unless that may do everything. */
#ifndef CORACLE_TRANSFER_BACKUP_H
#define CORACLE_TRANSFER_BACKUP_H

#include "store/command.h"

enum {
  BACKUP_VERSION_TOKENS = 4,
  BACKUP_VERSION_SCHEMAS = 6,
  BACKUP_VERSION = 11,
  BACKUP_FRAME_BYTES_MAX = 256, /* of the line of a document, beside the document */
  BACKUP_PART_BYTES = 64 * 1024,
};

/* A table has "table":true or "table":"unfinished" behind "strict":true. An extended table then has
 * "extended":true, or "extended":"serial" if its ids are serial. From version 11 on, "formats":true follows
 * if the keywords of schema/formats.h act in the table. */
struct backup_schema {
  enum schema_kind kind;
  bool is_unfinished, is_extended, is_serial, has_formats;
};

enum backup_kind {
  BACKUP_FIRST,
  BACKUP_DOCUMENT,
  BACKUP_TEXT, /* a document as a string */
  BACKUP_INDEX,
  BACKUP_SCHEMA,
  BACKUP_SEARCH,
  BACKUP_COUNTER,    /* of serial ids; its value is a number */
  BACKUP_REFERENCES, /* its value is the text of store/references.h */
  BACKUP_TOKEN,
  BACKUP_PART, /* the end of a part */
  BACKUP_LAST,
  BACKUP_UNKNOWN,
};

/* The slices are within the text of the line, as they stand there; they were not checked. */
struct backup_line {
  enum backup_kind kind;
  struct slice collection;     /* DOCUMENT, TEXT, INDEX, SCHEMA, SEARCH */
  struct slice name;           /* TOKEN, in its quotes */
  struct slice value;          /* the document; in other lines the last value, in quotes */
  size_t value_at;             /* offset of the value in the text */
  struct slice expires_in;     /* DOCUMENT, TEXT, TOKEN; n == 0: it stays */
  uint64_t expires_at_ms;      /* TOKEN; 0: the line does not say it */
  enum uniqueness unique;      /* INDEX */
  bool has_caseless_order;     /* INDEX */
  struct backup_schema schema; /* SCHEMA */
  uint64_t version;            /* FIRST */
  struct slice time;           /* FIRST, in its quotes; n == 0: the line does not say it */
  uint64_t documents;          /* FIRST, LAST; 0 if a FIRST does not say it */
  bool has_checksum;           /* FIRST: the line announces one; PART, LAST: the line has one */
  bool has_parts, is_partial;  /* FIRST */
  bool has_tokens;             /* FIRST: the line announces them */
  struct slice cluster;        /* FIRST, in its quotes; n == 0: the line does not say it */
};

/* Takes white space between the parts of the line. `seed` is for json_check(). */
void backup_line_read(struct slice text, const uint8_t *seed, struct backup_line *);
/* Reads the time of a first line as a Unix time. Returns false unless it has the form that nodes write. */
bool backup_time_read(struct slice time, uint64_t *wall_ms);

/* A node records a whole backup when it has written the last line, but cannot know whether the client could
 * store it. With this value of the header Prefer, the node waits for POST /v1/cluster/backups instead. */
#define BACKUP_CONFIRM_LATER "confirm-later"

/* ---- The checksum ---- */

#define BACKUP_CHECKSUM_NAME "xxh64"
enum { BACKUP_CHECKSUM_BYTES_PER_UNIT = 16 }; /* the cost of hashing, in units of work (base/node.h) */

/* Start with a zeroed struct. */
struct backup_checksum {
  bool has_begun;
  uint8_t state[88]; /* an XXH64_state_t, whose header stays in backup.c */
};

/* Adds the checksums to a backup that is being written. Start with a zeroed struct. */
struct backup_writer {
  struct backup_checksum checksum;
  uint64_t parts_n;  /* that have ended */
  size_t part_bytes; /* of the next one, so far */
};

/* Takes the next piece, which may end anywhere, and inserts the lines of parts into it. */
void backup_writer_take(struct backup_writer *, struct bytes *piece);
/* Appends the last line of the backup whose other lines were taken. */
void backup_writer_end(const struct backup_writer *, uint64_t documents, struct bytes *out);

/* Checks a backup that is being read. Start with a zeroed struct. */
struct backup_verifier {
  struct backup_checksum checksum;
  uint64_t parts_n;  /* lines of parts so far */
  bool has_checksum; /* a line says so; false for a backup of 0.1.0 */
  bool is_mismatch;  /* the line of a part, or the last line, has lacked the checksum or had another one */
};

/* Takes the next line that is not blank, without a byte order mark. White space around the line does not
 * count, so a backup survives a change of its line ends. */
void backup_verifier_take(struct backup_verifier *, struct slice text, const struct backup_line *);

#endif

/* The loader stores the documents of a file in a collection, for `coracle import`.
 *
 *     source.c     reads the documents of a CSV, JSON or NDJSON file
 *     extended_json.c  unwraps the values of a file from MongoDB
 *     copy_text.c  recognises JSON whose backslashes a database has doubled
 *     ids.c        finds or makes their ids
 *     numbers.c    reserves the ids for a serial table
 *     target_schema.c  fetches the collection's schema, by which the file is read
 *     stored_documents.h  fetches the documents that a CSV file is compared with
 *     key.h        the unique index of --by
 *     target.c     finds the cluster, and makes the small requests
 *     upload.c     sends the documents as one request, also when a node dies meanwhile
 *     refused.c    writes the documents that were not taken to a file
 *     questions.c  shows the documents at a terminal, and asks what the file leaves open
 *
 * The node applies the rules of an import (transfer/import.c). The loader only reads the file, and gives each
 * document an id or leaves it its key, so that a new run of the command stores nothing twice. */
#ifndef CORACLE_LOADER_LOADER_H
#define CORACLE_LOADER_LOADER_H

#include "base/array.h"
#include "base/hash_table.h"
#include "base/ulid.h"
#include "client/retry.h"
#include "csv/json_rows.h"
#include "loader/key.h"
#include "store/unique_digest.h"
#include "terminal/text_file.h"
#include "json/text.h"

/* ---- The file: source.c ---- */

enum import_form {
  IMPORT_CSV,    /* CSV */
  IMPORT_VALUES, /* JSON: an array of documents, one document, or several that go over several lines */
  IMPORT_LINES,  /* NDJSON */
};

/* How the file is read. */
struct import_reading {
  struct csv_options csv; /* its id is that of all files */
  const char *documents;  /* JSON: the path of the field that has them; NULL: they are at the top */
  const char *keys;       /* the field that gets each document's key, or NULL */
  bool has_collection;    /* the user has named one */
  bool allows_empty;      /* the file may be empty */
  bool is_extended_json;  /* MongoDB's wrappers become plain values */
  struct queue answers;   /* of owned char *; texts of `csv` that the user has chosen */
};

struct import_source {
  const char *name; /* "-": standard input */
  struct text_file file;
  bool is_file;    /* it can be read again */
  bool is_regular; /* it is no pipe or terminal, though it may be the standard input */
  bool is_spooled; /* `file` is a temporary copy of a pipe */
  enum import_form form;
  uint8_t seed[JSON_SEED_BYTES];

  struct csv csv;             /* CSV */
  struct json_rows json_rows; /* JSON, if `converts_json` */
  bool converts_json;
  struct csv_comparison *comparison; /* CSV: with the stored documents; owned; may be NULL */

  struct bytes text;                    /* all of the file; of LINES what was read last; owned */
  size_t at;                            /* of the next value or line */
  size_t counted;                       /* VALUES: bytes whose line ends were counted */
  uint64_t line;                        /* of the next line, or of the last value; from 1 on */
  bool keeps_begin;                     /* LINES: the beginning of the file stays in `text` */
  bool has_dropped;                     /* LINES: the beginning of the file is no longer in `text` */
  bool has_ended;                       /* LINES: nothing follows `text` */
  const struct import_reading *reading; /* not owned */
  struct json_cursor elements;          /* VALUES: the rest of an array, or of an object of documents */
  bool has_keys;                        /* VALUES: it is such an object */
  struct slice lost_key;                /* VALUES: the first key that is not stored as asked */
  bool is_empty;                        /* an export of no documents, in any form */
  struct bytes document, row;           /* the last one, if it is not so in the file, and its row; owned */
  struct bytes unwrapped;               /* the last one without its wrappers; owned */
};

struct import_document {
  uint64_t line;       /* of the file, from 1 on */
  struct slice source; /* as in the file; the row of a CSV file has a separator in front of each cell */
  struct slice object; /* the same in JSON, checked; .n is 0: it is no object, or is refused */
  const struct csv_columns *columns; /* those that all its fields come from; NULL if they are not known */
};

/* Opens the file. False: `why` has the rest of a sentence about the file. To be closed either way. */
bool import_open(struct import_source *, const char *name, const struct import_reading *, struct bytes *why);
/* Returns when the open file has its first byte, or has ended. It reads nothing. */
void import_wait_for_input(const struct import_source *);
/* Detects whether the open file is CSV, NDJSON or other JSON. It reads and checks the last to its end, so
 * that mistakes are found before anything is stored. False: `why` is as for import_open(). */
bool import_detect_form(struct import_source *, struct bytes *why);
/* True if the file, whose form is detected, has SQL statements. Its text may then be invalid UTF-8. */
bool import_is_sql_dump(const struct import_source *);
/* Checks an open CSV file with the options that source->reading has now. That must succeed before the first
 * document is read. False: `why` has the questions. */
bool import_check_csv(struct import_source *, struct bytes *why);
/* Converts the documents of an open JSON file from now on, if the options or the schema ask for it. False:
 * `why` says what is wrong with the options. */
bool import_convert_json(struct import_source *, struct bytes *why);
/* Lets a pipe be read again, as each retry must. Its beginning must still be in memory. False: `why` has the
 * reason. */
bool import_spool(struct import_source *, struct bytes *why);
void import_close(struct import_source *);
/* Finds the next document, which lives until the next call. If it is no object, `why` gets the reason. False:
 * there is none, or the file has failed: see source->file. */
bool import_next(struct import_source *, struct import_document *, struct bytes *why);
/* Appends a line for each array or object within the value that could have the documents, with the option
 * that names it. */
void import_offer_documents(const struct import_reading *, struct slice value, struct bytes *out);
/* Goes to the first document. Standard input and pipes can only do that while source->keeps_begin is set. */
void import_rewind(struct import_source *);

/* ---- MongoDB's wrappers: extended_json.c ---- */

/* Appends the object with plain values. False: a wrapper has none, such as NaN; `why` has the reason. */
bool import_unwrap(struct slice object, struct bytes *out, struct bytes *why);
/* Returns a bit for each kind of wrapper in the object. An id is always unwrapped, so it does not count. */
unsigned import_find_wrappers(struct slice object, struct slice id_field);
void import_describe_wrappers(unsigned kinds, struct bytes *out);

/* ---- Doubled backslashes: copy_text.c ---- */

#define IMPORT_COPY_ADVICE                                                                                   \
  "PostgreSQL's COPY, psql's \\copy and mysql add backslashes to JSON. If one of them wrote this file, "     \
  "export it again with psql -XAtc 'SELECT to_jsonb(t) FROM my_table t', or with mysql --raw"

/* A summary of the backslashes in the documents that have been read. */
struct import_backslashes {
  uint64_t doubled_line; /* of the first that looks like COPY's text; 0 if none does, or if `are_ordinary` */
  bool are_ordinary;     /* COPY cannot have written one of the valid documents */
};

/* Returns true if the text has COPY's escapes, and is valid JSON once they are decoded. */
bool import_is_copy_text(const struct import_source *, struct slice text);
void import_note_backslashes(struct import_backslashes *, const struct import_source *,
                             const struct import_document *);

/* ---- Ids: ids.c ---- */

struct import_ids {
  struct bytes member; /* owned; its name in quotes */
  struct bytes kept;   /* owned; the quoted field that gets the id too (csv/id_copy.h); may be empty */
  bool generates_ids;  /* for documents that have none */
  struct ulids ulids;  /* each new id is the one before plus one, so a repeated import finds them */
  char next[ULID_CHARACTERS + 1]; /* the id that is made next */
  bool cannot_be_generated;       /* the other options rule out --new-ids */
  bool may_repeat;                /* several documents of the file may have the same id */
  bool are_optional;              /* documents are found by a key, and the node makes the missing ids */

  bool are_serial;         /* the collection is a serial table, so new ids are reserved numbers */
  uint64_t next_number;    /* 0 until they are reserved */
  uint64_t missing_n;      /* documents that have yet to get one */
  uint64_t greatest_given; /* of the file's own ids */
};

/* `member` is NULL for "id", `first` is a ULID, a serial id, or NULL for new ones. */
void import_ids_open(struct import_ids *, const char *member, const char *first);
void import_ids_close(struct import_ids *);
/* Appends the document to `text` with its id as the member "id", in one line, and the decoded id to `id`.
 * False: it has no usable id; `why` has the reason. */
bool import_identify(struct import_ids *, const struct import_document *, struct bytes *id,
                     struct bytes *text, struct bytes *why);
struct digest import_id_digest(struct slice id);
/* Sets missing_n and greatest_given. Leaves the file rewound. */
void import_count_ids(struct import_ids *, struct import_source *);
/* Finds the member of that name, which is in quotes; `name` is as the object has it. */
bool import_member(struct slice object, struct slice quoted, struct slice *name, struct slice *value);
/* Tells whether all documents of the file have an id in that member, each its own. */
bool import_field_is_unique(struct import_source *, struct slice quoted);

/* ---- The cluster: target.c ---- */

enum {
  IMPORT_STEP_TIMEOUT_MS = 30000, /* a node may wait for the next leader before it answers */
  IMPORT_PATIENCE_MS = 20000,     /* for retries that get no further */
};

enum import_existing { IMPORT_FAIL, IMPORT_REPLACE, IMPORT_MERGE };

/* The collection, and the way to it. The caller sets the first three. */
struct import_target {
  struct client *client; /* not owned */
  const char *collection;
  uint8_t seed[JSON_SEED_BYTES];

  bool is_serial;              /* the collection is a table with serial ids */
  const struct schema *schema; /* not owned; the collection's; may be NULL */
  char cluster_id[40];
  uint64_t fields_since; /* the revision when the input began; see FIELDS_SINCE_FORMAT */

  const struct import_key *key; /* not owned; NULL: documents are found by their ids */
  struct bytes id_advice;       /* owned; for a row whose id contradicts its key */
  bool prunes;                  /* the request has prune=true */
  uint64_t done, total;         /* documents, for `progress`; a total of 0 is unknown */
  struct progress progress;
};

/* Looks for the cluster and its leader. False: client->error has the reason. */
bool import_find_cluster(struct import_target *);
/* Pauses, and goes on to the next node of that cluster that answers. */
void import_switch_node(struct import_target *);
/* Sends a read, or a write with an idempotency key. While no node answers, or there is no leader, it asks one
 * after the other. The response is in client->reply. False: client->error has the reason. */
bool import_request(struct import_target *, struct http_client_call);
/* Reads one page of the collection in the same way. `fields` are the read's, without braces and path. Returns
 * the result, which has an array "documents", and lives until the next request. Null: client->error has the
 * reason. */
struct slice import_read_list(struct import_target *, struct slice fields);
/* Likewise, but the result also has the "count" of all matches. */
struct slice import_read_counted_list(struct import_target *, struct slice fields);

/* From now on Ctrl+C ends the import behind the lines that were sent, and a second one at once. */
void import_catch_signals(void);
bool import_is_interrupted(void);
/* Ends the process by the signal that has ended the import, if any, so that a shell's loop ends, too. */
void import_end_by_signal(void);

/* ---- Sending the documents: upload.c ---- */

enum import_next { IMPORT_NEXT_LINE, IMPORT_NEXT_END, IMPORT_NEXT_FAILED };

/* The body of the request. It must be the same after each rewind. */
struct import_lines {
  void *context;
  void (*rewind)(void *context);
  /* Appends the next line, without its line break. */
  enum import_next (*next)(void *context, struct bytes *out);
};

struct import_rejection {
  uint64_t line;       /* of the body, from 1 on */
  uint64_t other_line; /* the earlier one with the same id or key, or 0 */
  size_t reason_at;    /* in result->reasons; 0 with `other_line`, and if the reason was lost */
};

/* All zero at first. */
struct import_result {
  struct bytes summary; /* the node's counts, also of an interruption, in JSON; owned; may be empty */
  /* By their lines. They are fewer than the summary counts if a node has died with very many results. */
  ARRAY_OF(struct import_rejection) rejections;
  struct bytes reasons;            /* owned */
  struct hash_table known_reasons; /* their places, by their hashes */
  struct bytes first_rejected_id;  /* owned; empty if it is unknown */
};

/* Posts the lines to the path, which has the parameter `file`. Returns true if the node has answered them
 * all. Otherwise the lines have failed, the user has ended the import, or client->error has the reason. */
bool import_upload(struct import_target *, const char *path, const struct import_lines *,
                   struct import_result *);
/* The rejection has no `other_line`. */
const char *import_reason_of(struct import_result *, const struct import_rejection *);
void import_result_close(struct import_result *);

/* ---- Serial ids: numbers.c ---- */

/* Reserves ids->missing_n numbers, and sets ids->next_number unless --first-id has. A dry run reserves
 * nothing. False: client->error has the reason. */
bool import_reserve_numbers(struct import_target *, struct import_ids *, bool is_dry_run);

/* ---- The collection's schema: target_schema.c ---- */

/* Sets *schema to the compiled schema, which the caller releases, or to NULL if there is none. False:
 * client->error has the reason. */
bool import_fetch_schema(struct import_target *, struct schema **schema);

/* ---- Documents that were not taken: refused.c ---- */

/* A new file beside the import's, with these documents. A CSV file has the reasons in its first column, which
 * is no part of the documents when it is imported (CSV_REFUSED). JSON has them in a second file. All zero:
 * none yet. */
struct import_refused {
  struct import_file {
    char *name; /* owned; NULL: there is no such file */
    int fd;
    struct bytes text; /* owned; not written yet */
  } documents, reasons;
  uint64_t n; /* documents */
  int error;  /* why they cannot be written; 0: they can */
};

/* Appends the import's name without its ending, and without ".refused". */
void import_stem(const char *name, struct bytes *out);
/* Adds a document that was not taken. */
void import_refuse(struct import_refused *, const struct import_source *, const char *collection,
                   uint64_t line, struct slice document, struct slice why);
/* Writes all. False: refused->error. */
bool import_refused_finish(struct import_refused *);
/* Removes the files unless it `keeps` them. */
void import_refused_close(struct import_refused *, bool keeps);

/* ---- At a terminal: questions.c ---- */

/* Shows a question with its numbered answers. Returns the one that the user picks, or NULL. */
const struct csv_answer *import_choose_answer(const struct csv_question *);
/* Shows all questions about a CSV file, and takes the answers. False: the user has given none. */
bool import_ask_reading(const struct csv *, struct import_reading *);
/* Appends the names of the file's fields, each as a JSON string followed by a NUL. Leaves the file rewound.
 */
void import_list_field_names(struct import_source *, struct bytes *names);
bool import_is_listed(struct slice names, struct slice field);
/* Asks for the member that has the ids. Returns its name, which is the caller's to free; NULL: new ids are to
 * be made. *is_answered is false at the end of the input. */
char *import_ask_id(struct import_source *, struct slice names, bool *is_answered);
/* Shows the first documents as a grid. */
void import_preview(struct import_source *);

#endif

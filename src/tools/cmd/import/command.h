/* The options and the state of one run of `coracle import`, which the files that steer it share. The module
 * `loader` reads and stores the documents.
 *
 *     import.c       the command
 *     options.c      its options
 *     file_check.c   settles how the file is read, and where its ids come from
 *     lines.c        makes the lines of the request, and finds the rejected ones in the file
 *     key_choice.c   finds the index that --by names, or proposes one
 *     dump_advice.c  says how to load a dump of SQL statements
 *     report.c       prints the result */
#ifndef CORACLE_CMD_IMPORT_COMMAND_H
#define CORACLE_CMD_IMPORT_COMMAND_H

#include "loader/loader.h"
#include "terminal/options.h"

enum { IMPORT_REASONS_SHOWN = 10 };

struct import_options {
  struct client_options client;
  const char *collection;
  enum import_existing existing;
  struct csv_options csv; /* its id is that of all files */
  const char *by;
  const char *documents, *keys;
  bool allow_empty;
  bool extended_json;
  bool new_ids;
  const char *first_id;
  const char *tables, *booleans, *allow_duplicates;
  bool uuid_hyphens, dry_run;
  bool keep_timestamps;
  bool prune;
  struct option_arguments where;
  const char *max_delete; /* a number, which may be 0 */
  bool yes;
  const char *file;
};

extern const struct option_command IMPORT_COMMAND;

/* Returns true if the option differs from its default. `value` then has its text. */
bool import_option_is_set(const struct import_options *, const struct option *, struct bytes *value);

struct import {
  struct import_options options;
  struct import_reading reading;
  struct import_source source;
  struct import_backslashes backslashes;
  struct import_ids ids;
  struct import_key key;
  const struct csv_column *key_columns[INDEX_FIELDS_MAX]; /* of a CSV file, for each field of the key */
  struct bytes field_names; /* owned; see import_list_field_names(); only for a file without ids */
  struct import_target target;
  struct schema *schema;       /* owned; the collection's; may be NULL */
  struct import_ids first_ids; /* `ids` before the first line; it owns nothing */
  struct bytes scratch;        /* owned; it saves an allocation for each line */
  struct import_result result;
  struct import_refused refused;
  bool keeps_refused; /* its files are complete */
  struct client client;
  bool is_interactive;     /* there is a user who can answer */
  char *id;                /* owned; what the user has answered */
  struct bytes collection; /* owned; with a NUL */
  char first_id[ULID_CHARACTERS + 1];
  char confirmed_deletes[U64_DIGITS_MAX + 1]; /* the number that the user has agreed to */
  unsigned wrappers;                          /* the kinds that import_find_wrappers() has found */
  struct bytes reasons;                       /* owned; the first lines that were not taken */
};

/* ---- file_check.c ---- */

/* These two return false once they have printed the reason, or the user has given no answer. The second also
 * finds the collection. */
bool import_open_file(struct import *);
bool import_check_file(struct import *);
/* Prints the reason behind the file's name, and returns false. */
bool import_refuse_file(const struct import *, const char *why);
/* Returns true, or prints why the file could not be read to its end. */
bool import_check_file_was_read(const struct import *);

/* ---- lines.c ---- */

/* Like import_next(), and notes what deserves a warning. */
bool import_next_document(struct import *, struct import_document *, struct bytes *why);
/* Returns the lines of the request. Serial ids must be reserved by now. */
struct import_lines import_lines_of(struct import *);
/* Returns false, and prints the first refusal, if the first documents show that the whole file is misread. */
bool import_check_first_lines(struct import *);
/* Reads the file again, and gives the documents that import->result rejects to import->refused. */
void import_collect_refused(struct import *);

/* ---- key_choice.c ---- */

/* Finds the key of --by, and gives it to the target. False: `why` has the reason, or else client->error. */
bool import_choose_key(struct import *, struct bytes *why);
/* Only looks for the index of --by, and explains nothing. False: client->error has the reason. */
bool import_find_key(struct import *);
/* Returns true for --by=id. */
bool import_is_by_id(const struct import *);
/* True if the column fills a field of the chosen key. */
bool import_is_key_column(const struct import *, const struct csv_column *);
/* Appends the remedy for a file in which most keys are empty or repeated. */
void import_advise_on_unusable_keys(const struct import *, struct bytes *out);
/* Sets the target's advice on ignoring the file's ids. JSON reveals their field only while it is read. */
void import_update_id_advice(struct import *);
/* Tells the user which --by would find the documents. At a terminal, the user may set that option so. */
void import_propose_key(struct import *);

/* ---- dump_advice.c ---- */

/* Returns true, and appends the commands that load it, if the open file is a dump of SQL statements. */
bool import_advise_on_sql_dump(const struct import *, struct bytes *out);

/* ---- report.c ---- */

/* Appends the options by which another command reaches the same cluster, each behind a space. */
void import_append_connection(const struct import_options *, struct bytes *out);
/* If documents were refused: completes their file, and prints the first reasons and how to import them after
 * a correction. */
void import_report_refused(struct import *);
/* Prints why the prune has not deleted all documents that the file lacks. False: it has no such problem. */
bool import_report_prune_problem(const struct import *);
/* Appends what the prune of the last request deletes, such as "2 deleted, 5 set to null in orders". */
void import_describe_deletes(const struct import *, struct bytes *out);
/* Says how to go on with an import that has stopped. */
void import_print_resume_command(const struct import *);
/* Prints the count of each outcome to standard output, as a line of text or a JSON object. */
void import_print_summary(const struct import *);
/* Warns of values that may not be stored as the user expects. */
void import_print_warnings(const struct import *);
void import_warn_of_extended_json(const struct import *);
void import_warn_of_doubled_backslashes(const struct import *);
/* --documents may name an object such as {"key": {...}}. Appends a warning if a key would be stored nowhere,
 * because its document already has another value in the field for the key. */
void import_warn_of_lost_keys(struct import_source *, struct bytes *out);
/* Appends a line on what becomes of existing documents, unless they stay. */
void import_describe_matching(const struct import *, struct bytes *out);

#endif

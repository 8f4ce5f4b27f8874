/* The plan of an export to a SQL database: its tables, columns, indexes and references. Both databases share
 * it, and it is made in these steps:
 *
 *   backup_reader.c     reads a backup once, and copies the chosen documents to the spool
 *   schema_fields.c     meanwhile notes what each schema says about its fields
 *   field_values.c      and which values the documents really have
 *   columns.c           chooses the columns and their types
 *   sql_keys.c          tries the references and indexes on the rows
 *   sql_names.c         gives each table, column and index a name that the database accepts
 *
 * The rows decide: the plan has nothing that they would break. So sqlite_file.c and psql_script.c begin only
 * when no value can stop them. While they write, conversions.c sees what becomes of the values, for the
 * report. A function that returns false has left a message in client->error.
 *
 * `coracle sql` makes such a plan too, and writes its own tables (cmd/sql/copy.h). */
#ifndef CORACLE_CMD_EXPORT_EXPORT_PLAN_H
#define CORACLE_CMD_EXPORT_EXPORT_PLAN_H

#include "base/hash_table.h"
#include "cmd/export/spool.h"
#include "requests/command.h"
#include "schema/field_summary.h"
#include "store/field_index.h"
#include "store/references.h"
#include "terminal/terminal.h"

enum export_target { TARGET_SQLITE, TARGET_POSTGRESQL };

enum column_type {
  COLUMN_TEXT,
  COLUMN_BOOLEAN,
  COLUMN_INTEGER, /* of 64 bits */
  COLUMN_DOUBLE,
  COLUMN_DECIMAL, /* a double would change some of its numbers */
  COLUMN_MIXED,   /* strings and numbers, which only SQLite holds side by side */
  COLUMN_TIME,
  COLUMN_DATE,
  COLUMN_BLOB,
  COLUMN_JSON,
  COLUMN_UNPARSED_JSON, /* PostgreSQL's jsonb and numeric cannot hold some of its values */
};

/* How a value in a column differs from the one in its document. */
enum value_change {
  CHANGE_NONE = 0,
  CHANGE_NUMBER_TO_TEXT = 1 << 0,
  CHANGE_STRING_TO_NUMBER = 1 << 1,
  CHANGE_SPELLING = 1 << 2, /* of a number, as from 19.90 to 19.9 */
  CHANGE_BOOLEAN = 1 << 3,  /* to 1 or 0 */
  CHANGE_BYTES = 1 << 4,    /* from base64 */
  CHANGE_TIME = 1 << 5,     /* from a string to PostgreSQL's type */
  CHANGE_DATE = 1 << 6,     /* likewise */
  CHANGE_JSON_TEXT = 1 << 7,
  CHANGE_JSONB = 1 << 8,
  CHANGE_NULL = 1 << 9, /* null can no longer be told from a missing field */
};

/* A summary of the values that the documents have in one field. */
struct seen_values {
  uint64_t documents_n, nulls_n; /* that have the field; of them, with null */
  unsigned kinds;                /* KIND_TEXT and so on, without KIND_NULL */
  size_t bytes_max;              /* of a value's JSON */
  bool has_other_string;         /* that lacks the field's string_type */
  bool has_time;                 /* a string that begins like an ISO date */
  bool has_non_integer;          /* a number that is no integer of 64 bits */
  bool has_non_double;           /* a number that a double would change */
  bool has_rounded;              /* such a number that is no integer of 64 bits either */
  bool has_non_jsonb;            /* a value that PostgreSQL cannot parse */
  char *id_with_nul;             /* of the first document whose string has U+0000, or NULL; owned */
};

/* A top-level field. */
struct export_field {
  struct bytes name;
  struct export_field *next; /* the field that followed it in the last document, and likely will again */
  struct seen_values values;

  /* From the declarations. */
  struct field_summary declared;
  bool is_listed;               /* the schema names it */
  bool is_key;                  /* an index or a reference names it */
  enum column_type string_type; /* a time, a date, a blob or text */
  struct bytes default_json;    /* empty: none */
  bool defaults_to_now, has_microseconds;
  struct bytes old_name; /* from before an import (cmd/sql_name.h); empty: none */

  /* From the statement of `coracle sql`. */
  bool is_named; /* it has this word, so even a rare field gets a column */
  bool is_read;

  /* Of its column. */
  bool is_column; /* otherwise the values are in the table's other_fields */
  size_t position;
  struct bytes sql_name;
  enum column_type type;
  bool is_not_null;
  bool holds_ids;                    /* so 7, 7.0 and "7" are one value */
  const struct export_table *parent; /* of its reference, or NULL */
  enum on_delete on_delete;
  unsigned changes; /* each value_change of the rows that are written so far */
};

struct declared_index {
  char *name; /* owned */
  enum uniqueness unique;
  bool has_caseless_order;
};

struct export_index {
  struct bytes sql_name;
  const struct export_field *columns[INDEX_FIELDS_MAX];
  size_t columns_n;
  bool is_unique;
  bool is_caseless; /* for its columns of text */
};

struct export_table {
  struct bytes collection;
  uint64_t rows_n, expiring_n;
  struct spool_ranges ranges;
  ARRAY_OF(struct export_field *) fields; /* owned; in the schema's order, and then as they were met */
  struct hash_table fields_by_name;
  struct export_field *id;
  struct export_field *first; /* of the last document */
  bool has_other_fields;      /* some fields get no column */

  /* From the declarations. */
  struct schema *schema; /* owned; may be NULL */
  bool is_unfinished, is_serial;
  uint64_t last_id; /* serial ids continue after it */
  ARRAY_OF(struct declared_index) declared_indexes;

  bool is_read; /* by the statement of `coracle sql` */
  struct bytes sql_name;
  ARRAY_OF(struct export_field *) columns;
  struct bytes id_alias;            /* the name of a generated column that repeats the id; empty: none */
  struct export_field other_fields; /* the last column, if it is one: an object with all remaining fields */
  ARRAY_OF(struct export_index) indexes;
};

struct export_notes {
  ARRAY_OF(char *) lines; /* owned; fit for a terminal */
};

struct export_plan {
  struct client *client;
  enum export_target target;
  const char *chosen; /* the names of the collections, with commas; NULL: all */
  bool is_for_query;  /* of `coracle sql`; `chosen` then ignores case */
  const char *file;   /* the output, or NULL; not owned */
  char *folder;       /* of the spool; owned */
  uint8_t seed[JSON_SEED_BYTES];
  struct spool spool;
  struct progress progress;

  uint64_t revision, rows_n;
  bool is_partial; /* the backup has only the collections that its creator could read */
  ARRAY_OF(struct export_table *) tables; /* owned */
  struct hash_table tables_by_name;
  struct reference_set *references; /* owned */
  bool has_times;                   /* some column is for times, or has a string that looks like one */
  struct export_notes converted;    /* types and names that users would not expect */
  struct export_notes other_forms;  /* changes of values that come with a column's type */
  struct export_notes left_behind;  /* rules and features that the database lacks */
  struct export_notes advice;       /* on queries */
  struct bytes scratch;
};

/* ---- export_plan.c ---- */

/* The spool is beside that file, or in TMPDIR if the file is NULL. The caller checks spool.error. */
void export_plan_open(struct export_plan *, struct client *, enum export_target, const char *chosen,
                      const char *file);
void export_plan_close(struct export_plan *);
/* Forgets all that was read. */
void export_plan_restart(struct export_plan *);
/* Returns false after an error of the spool. */
bool export_check_spool(const struct export_plan *);
uint64_t export_hash(const struct export_plan *, struct slice);

/* The first function of each pair returns NULL if there is none, and the second adds one. */
struct export_table *export_find_table(const struct export_plan *, struct slice collection);
struct export_table *export_add_table(struct export_plan *, struct slice collection);
struct export_field *export_find_field(const struct export_plan *, const struct export_table *,
                                       struct slice name);
struct export_field *export_add_field(const struct export_plan *, struct export_table *, struct slice name);

/* Adds a line to the report. The table may be NULL. */
__attribute__((format(printf, 3, 4))) void export_note(struct export_notes *, const struct export_table *,
                                                       const char *format, ...);
/* For "%.*s". */
#define NAME_OF(bytes) (int)(bytes).n, (const char *)(bytes).data

/* ---- The steps ---- */

/* Reads a file, or standard input for "-". */
bool export_read_file(struct export_plan *, const char *name);
/* Reads a backup from the cluster, and retries for the options' --timeout. */
enum outcome export_read_cluster(struct export_plan *, const struct document_options *);
/* A node leaves out the collections that the token may not read. This asks it whether a missing collection is
 * one of those, and fails if so. */
enum outcome export_require_permission(struct export_plan *, const struct document_options *,
                                       struct slice name);

/* Adds the fields that the table's schema lists. `json` is the schema's text. */
void export_read_schema(struct export_plan *, struct export_table *, struct slice json);
void export_see_document(struct export_plan *, struct export_table *, struct slice document, struct slice id);
/* Widens the field's kinds for a value other than null. */
void export_see_value(struct export_plan *, struct export_field *, struct slice json);

/* Gives the fields of indexes and references a column, however rare they are. */
void export_mark_keys(struct export_plan *, struct export_table *);
/* Returns the kinds that the schema allows, or none if it allows all. Each string counts as text. */
unsigned export_declared_kinds(const struct export_field *);
bool export_choose_columns(struct export_plan *, struct export_table *);
/* All tables have their columns. The keys are the references and the indexes. */
void export_choose_references(struct export_plan *);
void export_choose_keys(struct export_plan *);
/* Appends the SQL that follows the parent's name and key in a foreign key. */
void export_append_reference_rules(const struct export_field *column, struct bytes *sql);
void export_choose_names(struct export_plan *);

/* The file is empty, and open for reading too. */
bool export_write_sqlite(struct export_plan *, int fd);
bool export_write_script(struct export_plan *, int fd);
/* Appends `before`, and then the name in SQLite's quotes. */
void export_append_name(struct bytes *sql, const char *before, const struct bytes *name);

/* ---- Rows and values: field_values.c ---- */

struct export_rows {
  struct export_plan *plan;
  struct export_table *table;
  struct spool_reader reader;
  struct slice *values; /* the JSON of each column; .at is NULL for SQL's NULL */
  struct bytes other_fields;
};

void export_rows_open(struct export_rows *, struct export_plan *, struct export_table *);
/* Returns false at the end, or after an error of the spool. */
bool export_rows_next(struct export_rows *);
void export_rows_close(struct export_rows *);

/* Returns true if the column can have text, whose case an index may ignore. */
bool export_holds_text(const struct export_field *column);
/* Returns a value as its column holds it: a string's text, a blob's bytes, an integer's digits, or else the
 * JSON. The result may be in the buffer, and its .at is never NULL. */
struct slice export_value_text(const struct export_field *column, struct slice json, struct bytes *buffer);
/* Returns false unless the text is the digits of an integer of 64 bits. */
bool export_read_integer(struct slice text, int64_t *);
double export_read_double(struct slice number, struct bytes *buffer);
/* Returns true if the shortest digits of the nearest double are this number. */
bool export_fits_double(struct slice number, struct bytes *buffer);
/* Returns true if a string in the JSON has U+0000. */
bool export_has_nul(struct slice json);

/* ---- The report: conversions.c ---- */

/* The writers call this for each row. */
void export_see_changes(const struct export_rows *);
/* Follows the last row. */
void export_note_conversions(struct export_plan *);

#endif

/* The tables of a database, and what becomes of them in the cluster. The steps below fill it in, in their
 * order. They leave their errors in the struct database. */
#ifndef CORACLE_CMD_SQLITE_CATALOG_H
#define CORACLE_CMD_SQLITE_CATALOG_H

#include "base/hash_table.h"
#include "cmd/sqlite/conversion.h"
#include "cmd/sqlite/database.h"
#include "cmd/sqlite/doubts.h"
#include "cmd/sqlite/notes.h"
#include "cmd/sqlite/sqlite.h"
#include "cmd/sqlite/suggestions.h"
#include "cmd/sqlite/time_numbers.h"
#include "cmd/sqlite/zones.h"
#include "declare/declarations.h"

struct time_extremes {
  int64_t earliest_ms, latest_ms;
  char latest_stored[64]; /* as the database has it; empty if there are no times */
};

void time_extremes_add(struct time_extremes *, int64_t ms, struct slice stored);

/* The plan shows these for a column of times. Numbers become times only once their unit is known. */
struct time_evidence {
  struct time_extremes texts;
  struct number_range numbers;
  bool has_zero;
};

/* A summary of a column's values. A constant default counts as one of them. */
struct value_summary {
  unsigned types; /* a set of enum sql_type */
  struct number_summary numbers;
  struct time_evidence evidence; /* the default does not count */
  bool has_empty_text, has_huge_integer;
  bool has_microseconds_in[TIME_UNITS_N]; /* in that unit, a number has digits beyond milliseconds */
  bool has_nanoseconds;                   /* as nanoseconds, an integer has digits beyond microseconds */
  bool has_invalid_id;                    /* the default does not count */

  /* One value rules a reading out, so later ones need no test. */
  bool has_non_boolean, has_non_json, has_non_time, has_non_uuid;

  bool has_json_null, has_unversioned_uuid, has_capital_uuid;
  /* Of the texts that are times. */
  bool has_full_time, has_bare_date, has_time_of_day, has_time_out_of_range, lacks_zone, has_ambiguous_time,
      has_microseconds, has_cut_time, has_shifted_time;
};

/* The option that names a column. */
enum column_request { REQUEST_NONE, REQUEST_BOOLEANS, REQUEST_TIMES, REQUEST_TEXT, REQUEST_NUMBERS };

struct sql_column {
  char *name, *type, *default_sql; /* owned; as declared; may be empty */
  int position;                    /* in the result of SELECT *, from 0 */
  int key_position;                /* in the primary key, from 1; otherwise 0 */
  bool is_not_null;
  bool is_reference; /* it is a whole foreign key */
  bool is_declared_boolean, is_declared_json, is_declared_time;
  enum column_request request;
  const struct zone *zone; /* of its times that have none */

  enum { DEFAULT_NONE, DEFAULT_CONSTANT, DEFAULT_NOW, DEFAULT_FORMULA } default_kind;
  enum { DEFAULT_IN_NO_ZONE, DEFAULT_IN_UTC, DEFAULT_IN_LOCAL_TIME } default_zone; /* if it writes text */
  sqlite3_value *default_value;                                                    /* owned; of a constant */
  struct value_summary seen;
  struct conversion conversion;
  char *field;         /* owned; its name in the documents */
  struct bytes prefix; /* owned; the JSON before its value, as in ,"name": */
};

struct sql_table {
  char *name, *collection; /* owned */
  char *source;            /* owned; the SQL after FROM: its quoted name, or a subquery */
  enum { STORED_BY_ROWID, STORED_BY_KEY, STORED_IN_SHADOW_TABLE } storage;
  ARRAY_OF(struct sql_column) columns;
  char *id_alias;           /* owned; the generated column in which an export repeats the key `id`, or NULL */
  bool has_computed_column; /* SQLite computes it while reading */
  int key_columns_n;
  const char *rowid;     /* a name that selects it, or NULL */
  struct sql_column *id; /* NULL: the ids are the rowids, or else count the rows in the key's order */
  bool is_serial;
  uint64_t counter; /* the last serial id that is used up */
  uint64_t rows_n;
  uint64_t row_bytes_max, bytes_max; /* upper bounds for one document, and for all */

  uint64_t stored_n;         /* rows that the cluster has already */
  struct hash_table missing; /* if there are any: the hashes of the other documents */
};

struct catalog {
  struct database *db;
  const struct sqlite_options *options;
  const struct zones *zones;
  uint8_t seed[JSON_SEED_BYTES];

  ARRAY_OF(struct sql_table) tables; /* the chosen ones, by name */
  struct declarations declarations;
  struct notes notes;
  struct suggestions suggestions;
  struct doubts doubts;
  uint64_t left_rows_n; /* of the tables that stay behind, where they can be counted */
  bool is_from_django, is_from_core_data;
};

#define FOR_EACH_TABLE(table, catalog)                                                                       \
  for (struct sql_table * (table) = (catalog)->tables.at;                                                    \
       (table) - (catalog)->tables.at < (catalog)->tables.n; (table)++)
#define FOR_EACH_COLUMN(column, table)                                                                       \
  for (struct sql_column * (column) = (table)->columns.at;                                                   \
       (column) - (table)->columns.at < (table)->columns.n; (column)++)

/* ---- The steps ---- */

void catalog_read(struct catalog *);                           /* catalog.c */
void evaluate_defaults(struct catalog *, struct sql_table *);  /* column_defaults.c */
void summarize_values(struct catalog *, struct sql_table *);   /* column_values.c */
void choose_row_ids(struct catalog *, struct sql_table *);     /* rows.c */
void name_fields(struct catalog *, struct sql_table *);        /* catalog.c */
void choose_conversions(struct catalog *, struct sql_table *); /* column_types.c */
void add_table_schema(struct catalog *, struct sql_table *);   /* table_schema.c */
/* This step needs the earlier ones of all tables. */
void add_constraints(struct catalog *, struct sql_table *); /* constraints.c */
/* This step needs the user's answer about the zone. */
void doubt_zones(struct catalog *); /* column_types.c */

/* Appends the plan, apart from its suggestions. */
void catalog_append_plan(const struct catalog *, struct bytes *out); /* plan_text.c */

/* Frees the results of the steps. They can then run again. */
void catalog_clear(struct catalog *);

/* ---- Options that name tables and columns: choices.c ---- */

/* Returns true if --tables names the table. */
bool table_is_named(struct catalog *, const char *name);
/* Gives the columns their requests and zones. Fails for a name that no chosen table or column has. */
void apply_choices(struct catalog *);
/* Returns the option's name, without the dashes. */
const char *request_option(enum column_request);
/* Adds a table to a list for --tables. */
void append_table_choice(const char *name, struct bytes *list);
/* Adds a column to a list for an option, as TABLE.COLUMN. */
void append_column_choice(const struct sql_table *, const struct sql_column *, struct bytes *list);
/* Returns true if --allow-duplicates has the index. Appends its name for that option in any case. */
bool duplicates_are_allowed(const struct catalog *, const struct sql_table *, const char *index,
                            struct bytes *choice);
/* Adds a suggestion, with the option that makes this request. */
void suggest_request(struct catalog *, enum suggestion_topic, const struct sql_table *,
                     const struct sql_column *, enum column_request);

/* ---- Names. The caller frees them. ---- */

char *collection_of_table(const char *name);
char *field_of_column(const char *name);

/* ---- Looking up. Like SQL, these ignore the case of names. ---- */

struct sql_table *catalog_find_table(const struct catalog *, const char *name);
struct sql_column *catalog_find_column(const struct sql_table *, const char *name);
/* Returns true if the declared type contains the word. */
bool column_type_has(const struct sql_column *, const char *word);
/* Returns the types that SQLite converts the column's values to, if it can. That is 0 for a BLOB or no type.
 */
unsigned column_affinity(const struct sql_column *);
/* Returns true if --text or --numbers has switched its conversion off. */
bool column_is_kept(const struct sql_column *);
/* Returns true if its field allows null. */
bool column_is_nullable(const struct sql_table *, const struct sql_column *);

#endif

/* The options of `coracle import`. */
#include "cmd/import/command.h"

#include "cmd/commands.h"
#include "cmd/csv_options.h"
#include "cmd/help/texts.h"
#include "cmd/sqlite/sqlite.h"
#include "requests/command.h"
#include "store/counters.h"

static const char *refuse_collection(const void *field) {
  const char *name = *(const char *const *)field;
  return strcmp(name, ".") == 0 || strcmp(name, "..") == 0 ? "is not a valid collection name" : NULL;
}

static const char *refuse_first_id(const void *field) {
  const char *id = *(const char *const *)field;
  uint64_t ms;
  if (serial_number(slice_of(id)) != 0) return NULL;
  return ulid_read_ms(id, strlen(id), &ms)
             ? NULL
             : "is not a 26-character id printed by an earlier import, nor a serial id";
}

static const char *refuse_max_delete(const void *field) {
  return slice_to_u64(slice_of(*(const char *const *)field), &(uint64_t){0}) ? NULL : "is not a whole number";
}

static bool check_prune(const struct import_options *options, struct bytes *why) {
  if (!options->prune && (options->where.n > 0 || options->max_delete != NULL)) {
    bytes_append_string(why, "--where and --max-delete only limit what --prune deletes");
    return false;
  }
  if (options->prune && (options->new_ids || options->first_id != NULL)) {
    bytes_append_string(why,
                        "--prune needs the file's own ids or --by, so it cannot be combined with --new-ids "
                        "or --first-id");
    return false;
  }
  return check_filters(&(struct document_options){.where = options->where}, why);
}

/* Returns false, and appends the reason, if options contradict each other. */
static bool check_options(const void *values, struct bytes *why) {
  const struct import_options *options = values;
  /* Only an object that --documents names has keys. They become the ids without --keys. */
  if (options->keys != NULL && (options->documents == NULL || strcmp(options->keys, "id") == 0)) {
    bytes_append_string(why, "--keys needs --documents, and a field other than id");
    return false;
  }
  if (options->by != NULL && options->existing == IMPORT_FAIL) {
    bytes_append_string(why, "--by needs --existing=merge or --existing=replace");
    return false;
  }
  if (options->by != NULL && (options->new_ids || options->first_id != NULL)) {
    bytes_append_string(why,
                        "with --by, new documents get their ids anyway. Leave out --new-ids and --first-id");
    return false;
  }
  if (options->existing == IMPORT_MERGE && (options->new_ids || options->first_id != NULL)) {
    bytes_append_string(why, "--existing=merge finds documents by their ids, so it cannot be combined with "
                             "--new-ids or --first-id");
    return false;
  }
  return check_prune(options, why) && sqlite_check_timezones(options->csv.timezone, why);
}

static const struct option OPTIONS[] = {
    CLIENT_OPTIONS(struct import_options),
    {
        NAME_OPTION("collection", "NAME", offsetof(struct import_options, collection)),
        .initial_help = "the name of the imported file, without its extension",
        .max = COLLECTION_BYTES_MAX,
        .refuse = refuse_collection,
        .help = "The collection to import into.",
    },
    {
        CHOICE_OPTION("existing", offsetof(struct import_options, existing)),
        .choices = "fail|replace|merge",
        .initial = "fail",
        .help = "What to do with a document whose id already exists: reject it (fail), replace the existing "
                "document, or merge its fields into the existing document.",
    },
    {
        TEXT_OPTION("id", "COLUMN", offsetof(struct import_options, csv.id)),
        .initial_help = "the column or field named id, or else the column named ID",
        .max = 1024,
        .help = "The column or JSON field that holds the document ids. With "
                "stable ids, importing the file again creates no duplicates.",
    },
    {
        TEXT_OPTION("by", "COLUMN,...", offsetof(struct import_options, by)),
        .initial_help = "documents are found by their ids",
        .max = 4096,
        .has_no_variable = true,
        .help =
            "With --existing=merge or replace: find each document by these columns or JSON fields, such as "
            "an e-mail address. They need a unique index, except for id. Rows that find no document are "
            "added, and rows that would change nothing are not written.",
    },
    {
        FLAG_OPTION("prune", offsetof(struct import_options, prune)),
        .has_no_variable = true,
        .help =
            "Delete the documents that the file lacks, as one change with the import. Documents stay if they "
            "lack the key of --by, or are written meanwhile. Nothing is deleted if a row is rejected, or the "
            "file is empty.",
    },
    {
        TEXTS_OPTION("where", "FILTER", offsetof(struct import_options, where)),
        .has_no_variable = true,
        .allowed = "FIELD:OPERATOR=VALUE, or a filter in JSON",
        .help = "With --prune: the file stands only for the documents that match this filter, so all others "
                "stay. The option may be repeated.",
    },
    {
        TEXT_OPTION("max-delete", "N", offsetof(struct import_options, max_delete)),
        .initial_help = "half of the documents that --prune could delete",
        .max = 20,
        .has_no_variable = true,
        .allowed = "a number from 0 on",
        .refuse = refuse_max_delete,
        .help = "With --prune: change nothing if the file lacks more documents than this.",
    },
    {
        CHOICE_OPTION("near-keys", offsetof(struct import_options, csv.near_keys)),
        .last_counts = true,
        .choices = CSV_NEAR_KEYS,
        .initial = "refuse",
        .help =
            "What to do with a row of CSV whose id or key nearly matches a stored one, as 417 matches 00417: "
            "reject it, or allow it as a new document. With allow, an import need not read all stored keys.",
    },
    {
        CHOICE_OPTION("nulls", offsetof(struct import_options, csv.nulls)),
        .last_counts = true,
        .choices = CSV_NULLS,
        .initial = "ask",
        .help = "What a merge of CSV does with NULL, or with the word of --null: store null, which clears "
                "the stored value, or ignore the cell. With ask, it asks if such a cell meets a value.",
    },
    {
        FLAG_OPTION("keep-timestamps", offsetof(struct import_options, keep_timestamps)),
        .has_no_variable = true,
        .help =
            "Store the file's 'updated' timestamps also in the documents that the import changes. Without "
            "it, a table gives them the current time.",
    },
    {
        FLAG_OPTION("new-ids", offsetof(struct import_options, new_ids)),
        .help = "Generate ids for documents that have none. Importing the file again then stores them twice. "
                "A table with serial ids needs no option for that.",
    },
    {
        TEXT_OPTION("first-id", "ID", offsetof(struct import_options, first_id)),
        .initial_help = "a new id based on the current time, or the next serial id",
        .max = 64,
        .allowed = "an id printed by an earlier import",
        .refuse = refuse_first_id,
        .help = "Resume an interrupted import that generated ids. Pass the first generated id, which that "
                "import printed, so that stored documents are not duplicated.",
    },
    {
        TEXT_OPTION("documents", "FIELD", offsetof(struct import_options, documents)),
        .last_counts = true,
        .initial_help = "the documents are at the top level of the JSON file",
        .max = 1024,
        .help = "The field of a JSON file that contains the documents, such as features or hits/hits. A "
                "single dot means the whole file. The field must be an array, or an object whose keys serve "
                "as ids for documents without an id.",
    },
    {
        TEXT_OPTION("keys", "FIELD", offsetof(struct import_options, keys)),
        .initial_help = "none",
        .max = 1024,
        .help = "If --documents names an object: store each document's key in this new field.",
    },
    {
        FLAG_OPTION("allow-empty", offsetof(struct import_options, allow_empty)),
        .help =
            "Accept an empty file or pipe, which otherwise counts as a failure of the command that wrote it.",
    },
    {
        FLAG_OPTION("extended-json", offsetof(struct import_options, extended_json)),
        .help = "Turn the wrappers that mongoexport writes, such as $oid, $date and $numberDecimal, into "
                "plain strings and numbers. Use it with --id=_id.",
    },
    CSV_OPTIONS(struct import_options),
    {
        TEXT_OPTION("timezone", "ZONE", offsetof(struct import_options, csv.timezone)),
        .initial_help = "asked for",
        .max = 64 * 1024,
        .is_list = true,
        .help = "The zone of the file's times that have none: UTC, a name such as Europe/Berlin, or an "
                "offset such as -05:00. It applies to the times of a table or a strict schema. "
                "TABLE.COLUMN=ZONE gives one column of a SQLite database its own zone.",
    },
    {
        CHOICE_OPTION("unix", offsetof(struct import_options, csv.unix_unit)),
        .last_counts = true,
        .choices = CSV_UNIX_UNITS,
        .initial = "auto",
        .help = "The unit of times that are numbers since 1970. With auto, they are taken only if their size "
                "is unambiguous.",
    },
    {
        TEXT_OPTION("times", "COLUMN,...", offsetof(struct import_options, csv.times)),
        .initial_help = "the times of a table or a strict schema",
        .max = 64 * 1024,
        .is_list = true,
        .help =
            "Columns or top-level JSON fields to store as times in UTC, although no schema declares them. "
            "For a SQLite database, write TABLE.COLUMN.",
    },
    {
        CHOICE_OPTION("dates", offsetof(struct import_options, csv.dates)),
        .last_counts = true,
        .choices = CSV_DATE_ORDERS,
        .initial = "auto",
        .help = "Whether a date such as 01/03/2026 begins with the day or the month. It applies to the dates "
                "and times of a table or a strict schema. A date with dots always begins with the day.",
    },
    {
        NUMBER_OPTION("century", "YEAR", offsetof(struct import_options, csv.century)),
        .last_counts = true,
        .initial_help = "asked for",
        .min = CSV_CENTURY_MIN,
        .max = CSV_CENTURY_MAX,
        .help = "The first of the hundred years that a date with a two-digit year can mean. With 1930, "
                "01.03.29 is in 2029, and 01.03.30 in 1930.",
    },
    {
        TEXT_OPTION("tables", "TABLE,...", offsetof(struct import_options, tables)),
        .initial_help = "all ordinary tables",
        .max = 64 * 1024,
        .has_no_variable = true,
        .is_list = true,
        .help = "The tables to import from a SQLite database. References to other tables are left behind. A "
                "full-text table that is named here becomes an ordinary table.",
    },
    {
        TEXT_OPTION("booleans", "TABLE.COLUMN,...", offsetof(struct import_options, booleans)),
        .initial_help = "the columns that are declared as booleans",
        .max = 64 * 1024,
        .has_no_variable = true,
        .is_list = true,
        .help = "Further columns of a SQLite database whose 0 and 1 mean false and true.",
    },
    {
        TEXT_OPTION("allow-duplicates", "TABLE.INDEX,...", offsetof(struct import_options, allow_duplicates)),
        .initial_help = "a unique index that Coracle cannot enforce stops the import",
        .max = 64 * 1024,
        .has_no_variable = true,
        .is_list = true,
        .help = "The unique indexes of a SQLite database that may be lost, as the import names them.",
    },
    {
        FLAG_OPTION("uuid-hyphens", offsetof(struct import_options, uuid_hyphens)),
        .has_no_variable = true,
        .help = "Give the UUIDs of a SQLite database hyphens, lower case and the format uuid. Django and "
                "SQLAlchemy store them without hyphens, but Python's models look for them with.",
    },
    {
        FLAG_OPTION("dry-run", offsetof(struct import_options, dry_run)),
        .has_no_variable = true,
        .help = "Say what the import would do, and change nothing.",
    },
    {
        FLAG_OPTION("yes", offsetof(struct import_options, yes)),
        .help = "Do not ask questions. Without a terminal the command never asks; pass the answers as "
                "options instead.",
    },
};

const struct option_command IMPORT_COMMAND = {
    .name = "import",
    .help = &IMPORT_HELP,
    .summary = "Imports the documents of a file into a collection. FILE is CSV or TSV, JSON (an array of "
               "documents, or one document) or NDJSON (one document per line); - is standard input. Existing "
               "documents stay unchanged by default, so an interrupted import can be repeated. Rejected "
               "documents are written to a new file next to FILE, which you can correct and import. Exit "
               "status: 0 if all documents are stored, otherwise 1. FILE may also be a SQLite database, "
               "whose tables then move whole.",
    .notes =
        (const char *const[]){
            "Each table of a SQLite database becomes a table, with its types, defaults, "
            "indexes and references. The command first shows its plan, with all that it "
            "converts or leaves behind. It never writes to the database, and stops if a "
            "collection holds other data. Beside the options for the connection and the "
            "output, only --tables, --booleans, --times, --text, --numbers, --timezone, "
            "--allow-duplicates, --uuid-hyphens, --dry-run and --yes apply. --text=TABLE.COLUMN and "
            "--numbers=TABLE.COLUMN keep a column's values as they are.",
            NULL},
    OPTION_TABLE(OPTIONS),
    .argument = "FILE",
    .argument_offset = offsetof(struct import_options, file),
    .takes_dash = true,
    .check = check_options,
};

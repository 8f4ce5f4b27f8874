/* `coracle import` stores the documents of a file. */
#include "cmd/import/command.h"

#include "cmd/commands.h"
#include "cmd/csv_options.h"
#include "cmd/help/texts.h"
#include "cmd/sqlite/sqlite.h"
#include "csv/id_copy.h"
#include "loader/stored_documents.h"
#include "requests/undo_offer.h"
#include "store/counters.h"
#include "terminal/clock.h"
#include "terminal/question.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <unistd.h>

enum { PROGRESS_AFTER_MS = 300 };

/* ---- Options ---- */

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
  return sqlite_check_timezones(options->csv.timezone, why);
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
        CHOICE_OPTION("near-keys", offsetof(struct import_options, csv.near_keys)),
        .last_counts = true,
        .choices = CSV_NEAR_KEYS,
        .initial = "refuse",
        .help =
            "What to do with a row of CSV whose id or key nearly matches a stored one, as 417 matches 00417: "
            "reject it, or allow it as a new document. With allow, an import need not read all stored keys.",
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
                "leaves no doubt.",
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

/* ---- The import ---- */

static void tell_about_file(const struct import *import, const char *text) {
  struct bytes name = {0};
  terminal_show(slice_of(strcmp(import->options.file, "-") == 0 ? "standard input" : import->options.file),
                SIZE_MAX, &name);
  fprintf(stderr, "coracle import: %s: %s\n", bytes_text(&name), text);
  bytes_close(&name);
}

static bool refuse_file(const struct import *import, const char *why) {
  tell_about_file(import, why);
  return false;
}

/* Returns true, or prints why the file could not be read to its end. */
static bool check_file_was_read(const struct import *import) {
  if (!text_file_has_failed(&import->source.file)) return true;
  struct bytes why = {0};
  text_file_explain(&import->source.file, TEXT_FILE_OPTION, &why);
  tell_about_file(import, bytes_text(&why));
  bytes_close(&why);
  return false;
}

/* True for a valid collection name. "." and ".." are none, since a URL would take them for folders. */
static bool is_collection_name(struct slice name) {
  static const char allowed[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_.";
  for (size_t i = 0; i < name.n; i++)
    if (memchr(allowed, name.at[i], sizeof allowed - 1) == NULL) return false;
  return name.n > 0 && name.n <= COLLECTION_BYTES_MAX && !slice_is(name, ".") && !slice_is(name, "..");
}

/* A pipe may take long to fill the first read, and a table may rename a field meanwhile. So this notes the
 * revision at the pipe's first byte. Until then, the producer may still declare the schema. A failure is
 * ignored, since find_target() asks again. */
static void note_revision_of_pipe(struct import *import) {
  const char *collection = import->options.collection;
  if (import->source.is_regular || collection == NULL || !is_collection_name(slice_of(collection))) return;
  import_wait_for_input(&import->source);
  import->target.collection = collection;
  if (!import_find_cluster(&import->target)) import->client.error[0] = '\0';
}

static bool open_file(struct import *import) {
  struct bytes why = {0};
  bool is_open = import_open(&import->source, import->options.file, &import->reading, &why);
  if (is_open) {
    note_revision_of_pipe(import);
    is_open = import_detect_form(&import->source, &why) && !import_advise_on_sql_dump(import, &why);
  }
  if (!is_open) refuse_file(import, bytes_text(&why));
  bytes_close(&why);
  return is_open;
}

/* Takes over the answers that choose ids or keys, which concern more than the reading of the file. */
static void adopt_answers(struct import *import) {
  struct csv_options *reading = &import->reading.csv;
  import->options.csv.id = reading->id = csv_id_option(reading);
  import->options.by = reading->by;
  if (reading->new_ids && import->options.first_id == NULL) import->options.new_ids = true;
}

/* Checks a CSV file, and compares it with the stored documents. Returns false, and prints the reason, if
 * those cannot be read. The file may still have questions. */
static bool check_and_compare_csv(struct import *import) {
  struct bytes ignored = {0};
  adopt_answers(import);
  import_check_csv(&import->source, &ignored);
  bytes_close(&ignored);

  bool is_compared = import->options.by == NULL || import_find_key(import);
  const struct import_key *key = import->key.paths.n > 0 ? &import->key : NULL;
  if (is_compared) is_compared = import_compare_with_stored(&import->source, &import->target, key);
  if (!is_compared) client_print_error(&import->client);
  return is_compared;
}

/* Checks a CSV file. At a terminal it asks the file's questions, and checks again with the answers. Returns
 * false, and prints the questions, if any but optional ones stay open. */
static bool check_csv(struct import *import) {
  const struct csv *csv = &import->source.csv;
  do
    if (!check_and_compare_csv(import)) return false;
  while (import->is_interactive && import_ask_reading(csv, &import->reading));
  if (csv->questions_n == 0) return true;

  struct bytes why = {0};
  csv_explain(csv, &why);
  refuse_file(import, bytes_text(&why));
  bytes_close(&why);
  return false;
}

/* Likewise for JSON, which can only have questions about the options. */
static bool convert_json(struct import *import) {
  struct bytes why = {0};
  bool is_clear;
  do {
    why.n = 0;
    adopt_answers(import);
    is_clear = import_convert_json(&import->source, &why);
  } while (!is_clear && import->is_interactive &&
           import_ask_reading(&import->source.json_rows.csv, &import->reading));
  if (!is_clear) refuse_file(import, bytes_text(&why));
  bytes_close(&why);
  return is_clear;
}

/* True if any option that applies only to CSV differs from its default. */
static bool has_csv_options(const struct csv_options *csv) {
  return csv->text != NULL || csv->numbers != NULL || csv->header > 0 || csv->last > 0 ||
         csv->decimal != CSV_DECIMAL_AUTO || csv->separator != CSV_SEPARATOR_AUTO || csv->missing != NULL ||
         csv->null != NULL || csv->short_rows != CSV_SHORT_REFUSE || csv->exported ||
         csv->quotes != CSV_QUOTES_AUTO || csv->escapes != CSV_ESCAPES_AUTO || csv->dates != CSV_DATES_AUTO ||
         csv->century > 0 || csv->near_keys != CSV_NEAR_KEYS_REFUSE;
}

/* Refuses options for the other file format, since they would silently do nothing. */
static bool check_options_fit_form(const struct import *import) {
  if (import->options.tables != NULL || import->options.booleans != NULL ||
      import->options.allow_duplicates != NULL || import->options.uuid_hyphens)
    return refuse_file(
        import,
        "--tables, --booleans, --allow-duplicates and --uuid-hyphens apply only to a SQLite database, and "
        "this file is none. To name the collection, use --collection");
  if (import->options.csv.timezone != NULL && strchr(import->options.csv.timezone, '=') != NULL)
    return refuse_file(import,
                       "--timezone takes TABLE.COLUMN=ZONE only for a SQLite database. Pass one zone");
  if (import->source.is_empty) return true; /* an empty file has no format */
  if (import->source.form == IMPORT_CSV && import->options.extended_json)
    return refuse_file(import, "this file is CSV, but --extended-json applies only to JSON");
  if (import->source.form == IMPORT_CSV)
    return import->options.documents == NULL ||
           refuse_file(import, "this file is CSV, but --documents applies only to JSON");
  return !has_csv_options(&import->options.csv) ||
         refuse_file(import,
                     "this file is JSON, but --text, --numbers, --missing, --null, --decimal, --separator, "
                     "--quotes, --escapes, --dates, --century, --header, --last, --short, --near-keys and "
                     "--exported apply only to CSV");
}

static bool has_field(struct slice object, const char *name) {
  struct bytes quoted = {0};
  name_quote(slice_of(name), &quoted);
  const bool is_found =
      import_member(object, slice_of_bytes(&quoted), &(struct slice){0}, &(struct slice){0});
  bytes_close(&quoted);
  return is_found;
}

/* Detects a JSON file like {"items": [...]}, where the user probably means the documents inside. Prints the
 * options that import those, and returns false. With generated ids, it only warns. `first` is the document
 * that was just read; the caller rewinds the file afterwards. */
static bool check_nested_documents(struct import *import, struct slice first) {
  struct import_source *source = &import->source;
  const struct import_options *options = &import->options;
  /* A row, an array's element, and an object with an id are documents beyond doubt. */
  const bool is_in_array = source->elements.rest.at != NULL;
  if (source->form == IMPORT_CSV || options->documents != NULL || is_in_array) return true;
  if (has_field(first, options->csv.id != NULL ? options->csv.id : "id")) return true;
  if (options->by != NULL && has_field(first, options->by)) return true;

  /* The object must contain documents, and be the file's only one. */
  struct import_document second;
  struct bytes offers = {0}, message = {0}, ignored = {0};
  import_offer_documents(&import->reading, first, &offers);
  const bool are_nested = offers.n > 0 && !import_next(source, &second, &ignored);
  const bool generates_ids = options->new_ids || options->first_id != NULL;
  if (are_nested) {
    if (generates_ids)
      bytes_printf(&message,
                   "the whole file is stored as one document. To import the documents inside the file "
                   "instead, pass one of:%s",
                   bytes_text(&offers));
    else
      bytes_printf(
          &message,
          "the file is a single object without an id. To import the documents inside it, pass one of:%s\n"
          "To import the whole file as one document, pass --id=FIELD or --new-ids.",
          bytes_text(&offers));
    tell_about_file(import, bytes_text(&message));
  }
  bytes_close(&offers);
  bytes_close(&message);
  bytes_close(&ignored);
  return !are_nested || generates_ids;
}

/* Refuses a backup, or a file whose documents are nested in one object. Sets *has_id if the file has a column
 * "id", or its first document has that field. Leaves the file rewound. */
static bool check_first_document(struct import *import, bool *has_id) {
  const struct csv_columns *columns = &import->source.csv.columns;
  /* The column counts even if its first cell is empty. JSON has no columns. */
  *has_id = false;
  for (size_t i = 0; i < columns->n; i++)
    if (slice_is(slice_of_bytes(&columns->all[i].member), "\"id\"")) *has_id = true;

  struct import_document first;
  struct bytes ignored = {0}; /* an invalid document is reported later, when it is to be stored */
  bool is_importable = true;
  import_rewind(&import->source);
  if (import_next(&import->source, &first, &ignored) && first.object.n > 0) {
    if (has_field(first.object, "id")) *has_id = true;
    if (has_field(first.object, "coracle_backup"))
      is_importable =
          refuse_file(import, "this file is a backup of a whole cluster: use 'coracle restore FILE'");
    else
      is_importable = check_nested_documents(import, first.object);
  }
  import_rewind(&import->source);
  import->field_names.n = 0;
  if (!*has_id) import_list_field_names(&import->source, &import->field_names);
  /* A pipe has kept its first lines in memory only for this rewind. */
  import->source.keeps_begin = false;
  bytes_close(&ignored);
  return is_importable;
}

/* Takes the collection from --collection, or else from the file's name. Refuses an invalid name, and a pipe
 * without that option. */
static bool choose_collection(struct import *import) {
  const struct import_options *options = &import->options;
  struct bytes stem = {0};
  if (options->collection != NULL) {
    bytes_append_string(&import->collection, options->collection);
  } else if (import->source.is_file) {
    /* data/goods.csv and data/goods.refused.csv both give "goods". */
    import_stem(options->file, &stem);
    const char *slash = memrchr(stem.data, '/', stem.n);
    const size_t begin = slash != NULL ? (size_t)(slash + 1 - (const char *)stem.data) : 0;
    bytes_append(&import->collection, stem.data + begin, stem.n - begin);
    bytes_close(&stem);
  }
  const bool is_right = is_collection_name(slice_of_bytes(&import->collection));
  import->target.collection = bytes_text(&import->collection);
  return is_right || refuse_file(import, "the file's name is not a valid collection name. Pass "
                                         "--collection=NAME, with letters, digits, '-', '_' and '.'");
}

static bool find_target(struct import *import) {
  if (!choose_collection(import)) return false;
  bool is_found = import_find_cluster(&import->target);
  if (is_found && !import_fetch_schema(&import->target, &import->schema)) {
    /* JSON has its own types, so it can do without the schema. */
    const bool needs_schema =
        import->source.form == IMPORT_CSV || json_rows_have_options(&import->reading.csv);
    is_found = !needs_schema && import_find_cluster(&import->target);
  }
  if (!is_found) client_print_error(&import->client);
  import->reading.csv.schema = import->target.schema = import->schema;
  return is_found;
}

/* Finds the collection, and the mistakes that concern the whole file. */
static bool check_file_and_find_target(struct import *import, bool *has_id) {
  if (!check_options_fit_form(import)) return false;
  if (import->source.form == IMPORT_CSV)
    return find_target(import) && check_csv(import) && check_first_document(import, has_id);
  if (!check_first_document(import, has_id) || !find_target(import) || !convert_json(import)) return false;
  /* Another field may have become the id, so that the user need not be asked. */
  if (import->is_interactive && import->source.converts_json) return check_first_document(import, has_id);
  return true;
}

/* New numbers lie above all ids of the file, so it is read twice. */
static bool count_serial_ids(struct import *import) {
  struct bytes why = {0};
  const bool is_spooled = import_spool(&import->source, &why) || refuse_file(import, bytes_text(&why));
  bytes_close(&why);
  if (!is_spooled) return false;
  import_count_ids(&import->ids, &import->source);
  import->ids.generates_ids = import->ids.missing_n > 0;
  return check_file_was_read(import);
}

/* Finds the key of --by. The node makes the ids that the file lacks. */
static bool choose_key(struct import *import) {
  struct bytes why = {0};
  const bool is_chosen = import_choose_key(import, &why);
  if (why.n > 0)
    refuse_file(import, bytes_text(&why));
  else if (!is_chosen)
    client_print_error(&import->client);
  bytes_close(&why);
  import->client.error[0] = '\0';
  import->ids.are_optional = !import_is_by_id(import);
  import->ids.cannot_be_generated = true;
  import->ids.are_serial = import->target.is_serial;
  return is_chosen;
}

/* `id` is the column or field that has the ids, or NULL for the usual one. */
static void open_ids(struct import *import, const char *id) {
  /* The CSV reader has already renamed the chosen column to "id". */
  import_ids_open(&import->ids, import->source.form == IMPORT_CSV ? NULL : id, import->options.first_id);
  if (id != NULL && import->source.form != IMPORT_CSV)
    id_copy_find_field(import->schema, slice_of(id), &import->ids.kept);
}

/* Decides which field has the ids, or that ids are generated, and opens import->ids. `has_id`: the file has a
 * field "id". Returns false if the user gives no answer, or the chosen column leaves a question open. */
static bool choose_ids(struct import *import, bool has_id) {
  const struct import_options *options = &import->options;
  const char *id = options->csv.id;
  bool generates_ids = options->new_ids || options->first_id != NULL;
  const bool is_serial = import->target.is_serial;
  if (options->first_id != NULL && is_serial != (serial_number(slice_of(options->first_id)) != 0))
    return refuse_file(import, is_serial
                                   ? "the table has serial ids, so --first-id must be a number"
                                   : "--first-id is a number, but the collection has no serial ids. Pass "
                                     "the 26-character id that the earlier import printed");
  const bool lacks_ids = !import->source.is_empty && id == NULL && !has_id && !generates_ids;
  if (lacks_ids && options->existing != IMPORT_FAIL && options->by == NULL) {
    import_propose_key(import);
    import->reading.csv.by = options->by;
    /* A CSV file was compared without the key that the user has accepted since. */
    if (options->by != NULL && import->source.form == IMPORT_CSV && !check_csv(import)) return false;
  }
  if (options->by != NULL) {
    open_ids(import, id);
    return choose_key(import);
  }
  if (is_serial && options->existing != IMPORT_MERGE) generates_ids = true;
  /* The user is asked only if neither the file nor an option decides. The answer NULL means generated ids. */
  if (import->is_interactive && lacks_ids && !generates_ids) {
    bool is_answered;
    import->id = import_ask_id(&import->source, slice_of_bytes(&import->field_names), &is_answered);
    if (!is_answered) return false;
    import->reading.csv.id = id = import->id;
    generates_ids = id == NULL;
    /* A column of ids is not converted like other columns, so the file is checked again. */
    if (id != NULL && !(import->source.form == IMPORT_CSV ? check_csv(import) : convert_json(import)))
      return false;
  }
  open_ids(import, id);
  import->ids.generates_ids = generates_ids;
  import->ids.cannot_be_generated = options->existing == IMPORT_MERGE;
  /* Several lines of JSON may be merged into one document. In a sheet, a repeated id is a mistake. */
  import->ids.may_repeat = options->existing == IMPORT_MERGE && import->source.form != IMPORT_CSV;
  /* With this id, an interrupted import can generate the same ids again. */
  memcpy(import->first_id, import->ids.next, sizeof import->first_id);
  import->ids.are_serial = is_serial;
  return !is_serial || !generates_ids || count_serial_ids(import);
}

/* Serial ids are reserved only once the user has agreed, since unused ones leave a gap. */
static bool reserve_numbers(struct import *import) {
  if (import->ids.missing_n == 0) return true;
  if (!import_reserve_numbers(&import->target, &import->ids)) {
    client_print_error(&import->client);
    return false;
  }
  if (import->options.dry_run) return true;
  snprintf(import->first_id, sizeof import->first_id, "%" PRIu64, import->ids.next_number);
  fprintf(stderr, "The first generated id is %s\n", import->first_id);
  return true;
}

static bool next_document(struct import *import, struct import_document *document, struct bytes *why) {
  if (!import_next(&import->source, document, why)) return false;
  if (import->source.form == IMPORT_CSV) return true;
  import_note_backslashes(&import->backslashes, &import->source, document);
  if (document->object.n > 0)
    import->wrappers |= import_find_wrappers(document->object, slice_of_bytes(&import->ids.member));
  return true;
}

/* Returns the quoted field that gets a copy of the id, or an empty text. */
static struct slice id_copy_field(const struct import *import) {
  const bool is_csv = import->source.form == IMPORT_CSV;
  return slice_of_bytes(is_csv ? &import->source.csv.columns.kept_id : &import->ids.kept);
}

/* Prints what will be stored where. At a terminal it also shows a preview, and returns false unless the user
 * agrees. */
static bool announce_and_confirm(struct import *import) {
  struct import_source *source = &import->source;
  struct import_document document;
  struct bytes text = {0};
  /* The check of a CSV file has counted its rows. Counting JSON takes an extra pass, which only the question
   * at a terminal is worth. */
  if (source->form == IMPORT_CSV) {
    import->target.total = source->csv.documents;
    csv_describe(&source->csv, &text);
  } else if (import->is_interactive) {
    for (; next_document(import, &document, &text); text.n = 0) import->target.total++;
    import_rewind(source);
    bytes_printf(&text, "%s documents", GROUPED(import->target.total));
  }
  if (text.n > 0) bytes_append_string(&text, "\n");
  import_warn_of_lost_keys(source, &text);
  bytes_printf(&text, "Importing into the collection %s at %s\n", import->target.collection,
               import->client.current);
  if (import->options.dry_run)
    bytes_append_string(&text, "This is a dry run. It does not check unique indexes and references\n");
  import_describe_matching(import, &text);
  if (import->options.existing == IMPORT_MERGE && id_copy_field(import).n > 0) {
    bytes_append_string(&text, "Only new documents also get their id in the field ");
    terminal_show(id_copy_field(import), SIZE_MAX, &text);
    bytes_append_string(&text, "\n");
  }
  if (import->ids.missing_n > 0)
    bytes_append_string(&text, "Documents without an id get the table's next numbers\n");
  else if (import->ids.generates_ids && !import->options.dry_run)
    bytes_printf(&text, "The first generated id is %s\n", import->first_id);
  fwrite(text.data, 1, text.n, stderr);
  bytes_close(&text);
  if (!import->is_interactive) return true;
  import_preview(source);
  import_warn_of_extended_json(import);
  import_warn_of_doubled_backslashes(import);
  /* For CSV, the description of the columns has had these. */
  if (source->form != IMPORT_CSV) import_print_warnings(import);
  if (import->options.dry_run || question_confirm("Store them?", QUESTION_DEFAULT_YES)) return true;
  fputs("coracle import: nothing was stored\n", stderr);
  return false;
}

/* Applies the rules for a copy of the id to the batch's last item. `object` is that document as it was read,
 * and `json` as it will be sent. */
static void check_id_copy(struct import *import, struct slice object, struct bytes *json) {
  const struct slice field = id_copy_field(import);
  if (field.n == 0) return;
  /* The CSV reader has already checked its own copies. */
  if (import->source.form != IMPORT_CSV) {
    const bool is_value_of_file = !slice_equal(field, slice_of_bytes(&import->ids.member)) &&
                                  import_member(object, field, &(struct slice){0}, &(struct slice){0});
    if (is_value_of_file) return;
    json->n = id_copy_remove_if_invalid(json->data, json->n, field, import->schema, import->source.seed,
                                        &(size_t){SIZE_MAX});
  }
  if (import->options.existing == IMPORT_MERGE) *ARRAY_PUSH(import->merged_ids.items) = import->batch.n - 1;
}

/* Replaces the batch's contents by the file's next documents, up to a limit of count and size. The batch is
 * empty at the end of the file. */
static void read_batch(struct import *import) {
  struct import_batch *batch = &import->batch;
  struct import_document document;
  struct bytes why = {0}, id = {0}, json = {0};
  const bool invents_numbers = import->options.dry_run && import->options.first_id == NULL;
  batch->n = batch->text.n = import->merged_ids.items.n = 0;
  while (!import_batch_is_full(batch) && next_document(import, &document, &why)) {
    struct import_item *item = import_batch_add(batch);
    const bool is_object = document.object.n > 0;
    item->line = document.line;
    const uint64_t missing_before = import->ids.missing_n;
    item->lacks_usable_id = is_object && !import_identify(&import->ids, &document, &id, &json, &why);
    item->lacks_number = invents_numbers && import->ids.missing_n < missing_before;
    if (is_object && !item->lacks_usable_id && import->target.key != NULL)
      item->lacks_usable_id =
          !import_key_take(&import->key, slice_of_bytes(&json), item->line, &item->key, &why);
    /* Only objects with an id or key are sent. Others stay in the batch, to be reported in the file's order.
     */
    if (!is_object || item->lacks_usable_id) {
      item->outcome = IMPORT_REFUSED;
      import->target.done++;
    } else {
      check_id_copy(import, document.object, &json);
    }
    /* The batch needs copies, since the next document reuses these buffers. */
    item->source = import_batch_keep(batch, document.source);
    item->id = import_batch_keep(batch, slice_of_bytes(&id));
    item->text = import_batch_keep(batch, slice_of_bytes(&json));
    item->why = import_batch_keep(batch, slice_of_bytes(&why));
    why.n = id.n = json.n = 0;
  }
  bytes_close(&why);
  bytes_close(&id);
  bytes_close(&json);
}

/* Adds the batch's outcomes to the totals, and writes its refused documents to their file. Unless
 * `is_last_try`, it postpones those that may refer to a later document. */
static void record_outcomes(struct import *import, const struct import_batch *batch, bool is_last_try) {
  for (size_t i = 0; i < batch->n; i++) {
    const struct import_item *item = &batch->items[i];
    if (item->lacks_parent && !is_last_try) {
      import_postpone(&import->postponed, batch, item);
      continue;
    }
    import->outcomes[item->outcome]++;
    if (item->outcome != IMPORT_REFUSED) continue;
    if (import->options.dry_run)
      import->refused.n++; /* without a file */
    else
      import_refuse(&import->refused, &import->source, import->target.collection, item->line,
                    import_slice(batch, item->source), import_slice(batch, item->why));
    /* The first few reasons are also kept for the final message. */
    if (import->refused.n > IMPORT_REASONS_SHOWN) continue;
    bytes_printf(&import->reasons, "  line %" PRIu64 ": ", item->line);
    const size_t begin = import->reasons.n;
    terminal_show(import_slice(batch, item->why), SIZE_MAX, &import->reasons);
    /* If the schema wanted a string, the column was probably read as numbers or booleans. But serial ids
     * cannot be text. */
    const char *why = bytes_text(&import->reasons) + begin;
    const bool is_about_id = strstr(why, "an id must be") == why;
    if (import->source.form == IMPORT_CSV && strstr(why, "must be a string") &&
        !(is_about_id && import->ids.are_serial))
      bytes_printf(&import->reasons, "%s To read a column as text, pass --text=COLUMN.",
                   is_about_id ? "." : "");
    bytes_append_string(&import->reasons, "\n");
  }
}

/* Judges the first batch before anything is sent. Returns false, and prints the first refusal, if the whole
 * file seems to be misread. */
static bool check_first_batch(const struct import *import) {
  const struct import_batch *batch = &import->batch;
  const struct import_item *first_refused = NULL;
  size_t refused_n = 0, without_id_n = 0;
  for (size_t i = 0; i < batch->n; i++) {
    const struct import_item *item = &batch->items[i];
    if (item->outcome != IMPORT_REFUSED) continue;
    if (first_refused == NULL) first_refused = item;
    refused_n++;
    if (item->lacks_usable_id) without_id_n++;
  }
  if (first_refused == NULL) return true;
  /* If most ids are missing, invalid or repeated, another field probably has the real ones. */
  const bool has_wrong_id_field = 2 * without_id_n > batch->n;
  /* A few refusals are listed one by one, even if nothing else is in the file. */
  const bool has_no_documents = refused_n == batch->n && refused_n > IMPORT_REASONS_SHOWN;
  if (!has_wrong_id_field && !has_no_documents) return true;

  struct bytes why = {0};
  bytes_printf(&why, "nothing was stored. Line %" PRIu64 ": ", first_refused->line);
  terminal_show(import_slice(batch, first_refused->why), SIZE_MAX, &why);
  if (has_wrong_id_field && import->target.key != NULL) import_advise_on_unusable_keys(import, &why);
  refuse_file(import, bytes_text(&why));
  bytes_close(&why);
  return false;
}

/* Stores the file batch by batch, and prints the result. Returns the exit status: 0 only if every document is
 * stored. */
static int store_file(struct import *import) {
  bool is_stored = true;
  import_catch_signals();
  import->target.progress.next_ms = clock_now_ms() + PROGRESS_AFTER_MS;
  /* The loop ends with the file, at Ctrl+C, or with a batch that the cluster has not finished. Refused
   * documents do not end it. */
  for (bool is_first = true; is_stored; is_first = false) {
    read_batch(import);
    if (import->batch.n == 0 || import_is_interrupted()) break;
    if (is_first && !check_first_batch(import)) {
      if (!import->is_interactive) import_warn_of_doubled_backslashes(import);
      return 1;
    }
    if (import->target.key != NULL) import_update_id_advice(import);
    is_stored = merged_ids_remove_copies(&import->merged_ids, &import->target, &import->batch,
                                         id_copy_field(import)) &&
                import_store(&import->target, &import->batch);
    record_outcomes(import, &import->batch, false);
  }
  if (is_stored) is_stored = import_store_postponed(&import->postponed, &import->target, &import->ids);
  for (size_t i = 0; i < import->postponed.n; i++)
    record_outcomes(import, &import->postponed.batches[i], true);
  progress_end(&import->target.progress);
  /* An empty batch means the end of the file, unless reading has failed. */
  const bool is_whole = is_stored && import->batch.n == 0 && !text_file_has_failed(&import->source.file);
  if (!is_stored && !import_is_interrupted()) client_print_error(&import->client);
  check_file_was_read(import);
  /* At a terminal, these warnings came before the confirmation. */
  if (!import->is_interactive) {
    import_warn_of_extended_json(import);
    import_warn_of_doubled_backslashes(import);
  }
  if (is_whole && (!import->is_interactive || import->source.form == IMPORT_CSV))
    import_print_warnings(import);

  /* The last line is the command that the user most likely needs: that for the refused documents, if any. */
  const bool offers_undo =
      is_whole && import->target.revision != 0 && import->options.client.output == CLIENT_TEXT;
  if (offers_undo && import->refused.n > 0) undo_offer_print_write(&import->client, import->target.revision);
  /* An unfinished import reports no refusals, since resuming it will refuse those documents again. */
  if (is_whole) import_report_refused(import);
  import_print_summary(import);
  if (!is_whole && !import->options.dry_run) import_print_resume_command(import);
  if (offers_undo && import->refused.n == 0) undo_offer_print_write(&import->client, import->target.revision);
  const bool is_written = client_flush_stdout(&import->client);
  if (!is_written) client_print_error(&import->client);
  return is_written && is_whole && import->refused.n == 0 ? 0 : 1;
}

/* Refuses the options for files of documents, and hands over to cmd/sqlite. Returns the exit status. */
static int import_database(struct import *import) {
  const struct import_options *given = &import->options;
  struct import_options others = *given;
  others.client = (struct client_options){0};
  others.tables = others.booleans = others.csv.times = others.csv.timezone = NULL;
  others.csv.text = others.csv.numbers = others.allow_duplicates = NULL;
  others.uuid_hyphens = others.dry_run = others.yes = false;
  for (size_t i = 0; i < IMPORT_COMMAND.options_n; i++) {
    struct bytes value = {0};
    const bool is_set = import_option_is_set(&others, &OPTIONS[i], &value);
    bytes_close(&value);
    if (!is_set) continue;
    terminal_error("coracle import: %s: --%s does not apply to a SQLite database. Its options are --tables, "
                   "--booleans, --times, --text, --numbers, --timezone, --allow-duplicates, --uuid-hyphens, "
                   "--dry-run and --yes",
                   given->file, OPTIONS[i].name);
    return 1;
  }
  const struct sqlite_options options = {.file = given->file,
                                         .tables = given->tables,
                                         .booleans = given->booleans,
                                         .times = given->csv.times,
                                         .text = given->csv.text,
                                         .numbers = given->csv.numbers,
                                         .timezone = given->csv.timezone,
                                         .allow_duplicates = given->allow_duplicates,
                                         .uuid_hyphens = given->uuid_hyphens,
                                         .dry_run = given->dry_run,
                                         .is_interactive = import->is_interactive};
  return sqlite_import(&import->client, &options);
}

/* Runs the command: opens and checks the file, finds the collection, confirms, and stores. Returns the exit
 * status. */
int import_command(int argc, char **argv) {
  struct import import = {.reading.answers = QUEUE_OF(char *)};
  bool has_id;
  int status = options_read(&IMPORT_COMMAND, argc, argv, &import.options);
  if (status != OPTIONS_GO_ON) return status;
  status = 1;
  client_open(&import.client, IMPORT_COMMAND.name, &import.options.client);
  client_choose_node(&import.client);
  client_begin_change(&import.client);
  /* `reading` begins as a copy of the options. The user's answers change it later. */
  import.reading.csv = import.options.csv;
  import.reading.csv.is_merge = import.options.existing == IMPORT_MERGE;
  import.reading.csv.changes_documents = import.options.existing != IMPORT_FAIL;
  import.reading.csv.by = import.options.by;
  import.reading.csv.new_ids = import.options.new_ids || import.options.first_id != NULL;
  import.reading.documents = import.options.documents;
  import.reading.keys = import.options.keys;
  import.reading.has_collection = import.options.collection != NULL;
  import.reading.allows_empty = import.options.allow_empty;
  import.reading.is_extended_json = import.options.extended_json;
  /* Questions need a terminal, and a standard input that does not carry the file. */
  import.is_interactive = !import.options.yes && strcmp(import.options.file, "-") != 0 &&
                          isatty(STDIN_FILENO) && isatty(STDERR_FILENO);
  if (sqlite_is_database(import.options.file)) {
    status = import_database(&import);
    goto done;
  }
  import.target.client = &import.client;
  if (!open_file(&import)) goto done;
  /* The preview reads the file several times, which a named pipe does not allow. */
  import.is_interactive = import.is_interactive && import.source.is_file;
  import.target.existing = import.options.existing;
  import.target.keeps_timestamps = import.options.keep_timestamps;
  memcpy(import.target.seed, import.source.seed, sizeof import.target.seed);
  memcpy(import.reading.csv.seed, import.source.seed, sizeof import.reading.csv.seed);
  if (!check_file_and_find_target(&import, &has_id)) goto done;
  if (import.options.dry_run) import.target.dry_run = &import.dry_run;
  if (choose_ids(&import, has_id) && announce_and_confirm(&import) && reserve_numbers(&import))
    status = store_file(&import);
done:
  import_close(&import.source);
  schema_release(import.schema);
  import_ids_close(&import.ids);
  import_key_close(&import.key);
  dry_run_close(&import.dry_run);
  bytes_close(&import.field_names);
  import_batch_close(&import.batch);
  ARRAY_CLOSE(import.merged_ids.items);
  import_postponed_close(&import.postponed);
  import_target_close(&import.target);
  import_refused_close(&import.refused, import.keeps_refused);
  client_close(&import.client);
  bytes_close(&import.collection);
  bytes_close(&import.reasons);
  free(import.id);
  for (size_t i = 0; i < import.reading.answers.n; i++) free(*(char **)queue_at(&import.reading.answers, i));
  queue_close(&import.reading.answers);
  /* After Ctrl+C this does not return, so that the shell sees the signal. */
  import_end_by_signal();
  return status;
}

/* The help of the commands for whole collections and their declarations. */
#include "cmd/help/texts.h"

#define COMMON_TEXT                                                                                          \
  { "text", "Keep these CSV columns as text, such as postcodes." }

const struct command_help INDEX_HELP = {
    .about =
        "Manages indexes, which make queries faster, and can keep values unique. 'coracle list --explain' "
        "shows which index would help a query.",
    .examples =
        {
            {"Speed up queries by status that sort by time", "coracle index add orders status,orderedAt"},
            {"Reject a second product with the same name", "coracle index add products name --unique"},
            {"Declare a full-text search, for 'coracle list --match'",
             "coracle index add products name --ranked --language english"},
            {"List the indexes of a collection", "coracle index list orders"},
        },
    .common =
        {
            {"unique", "Reject documents that repeat a value."},
            {"caseless", "With --unique: ignore the case of A to Z."},
            {"ranked", "A full-text search, with the best match first."},
            {"language", "With --ranked: the language of the words."},
            COMMON_JSON_AS_IN_PIPE,
            COMMON_NODE,
        },
};

const struct command_help SCHEMA_HELP = {
    .about =
        "Prints, proposes, sets or removes the JSON Schema that a collection's documents must fit. A table "
        "is a collection whose schema refuses unknown fields, and stores defaults.",
    .examples =
        {
            {"Save a table's schema, to read or edit it", "coracle schema products >products.json"},
            {"Set the edited schema, and give new defaults to the stored documents",
             "coracle schema products --set products.json --fill"},
            {"Declare a new table with the ids 1, 2, 3",
             "echo '{\"properties\": {\"id\": {\"type\": \"integer\", \"x-serial\": true},\n"
             "  \"name\": {\"type\": \"string\"}}}' | coracle schema suppliers --set - --table"},
            {"Propose a schema from the stored documents", "coracle schema customers --propose"},
        },
    .common =
        {
            {"set", "Declare the schema in this file; - is standard input."},
            {"table", "With --set: declare a table."},
            {"fill", "Add, rename and remove fields in stored documents."},
            {"dry-run", "With --set or --fill: only check the documents."},
            {"propose", "Print a schema that all stored documents fit."},
            {"remove", "Remove the schema. The documents stay."},
            COMMON_NODE,
        },
};

const struct command_help REFERENCE_HELP = {
    .about = "Manages references, which are foreign keys: a field must hold the id of an existing document.",
    .examples =
        {
            {"List all references", "coracle reference"},
            {"Each review needs its product, and is deleted with it",
             "coracle reference reviews productId --to products --on-delete cascade"},
            {"Remove that reference", "coracle reference reviews productId --remove"},
        },
    .common =
        {
            {"to", "Declare that the field holds an id of this collection."},
            {"on-delete", "If the parent is deleted: refuse, cascade or null. Default: refuse."},
            {"dry-run", "With --to: only look for orphans."},
            {"remove", "Remove the reference. The documents stay."},
            COMMON_JSON_AS_IN_PIPE,
            COMMON_NODE,
        },
};

const struct command_help DECLARATIONS_HELP = {
    .about = "Keeps indexes, schemas, ranked searches and references in a file, for version control and "
             "migrations. Collections that the file does not name are left alone.",
    .examples =
        {
            {"Save the cluster's declarations", "coracle declarations dump >shop.json"},
            {"After editing the file, see what would change. The exit status is then 4",
             "coracle declarations diff shop.json"},
            {"Make the changes, also in the stored documents", "coracle declarations apply shop.json --fill"},
        },
    .common =
        {
            {"fill", "Add, rename and remove fields in stored documents."},
            {"prune", "Also remove the declarations that the file lacks."},
            COMMON_NODE,
        },
};

const struct command_help IMPORT_HELP = {
    .about =
        "Imports a file of CSV, TSV, JSON or NDJSON into a collection, or the tables of a SQLite database. "
        "FILE may be - for standard input. Existing documents stay unchanged by default. Rejected rows go "
        "to a new file, which you can correct and import.",
    .examples =
        {
            {"Add the rows of a CSV file to the collection customers", "coracle import customers.csv"},
            {"Update products from a price list, and find each by its sku",
             "coracle import prices.csv --collection products --by sku --existing merge"},
            {"Import JSON documents that have no ids", "coracle import reviews.json --new-ids"},
            {"Move a SQLite database, with its types, indexes and references", "coracle import app.db"},
        },
    .common =
        {
            {"collection", "The collection to fill. Default: the file's name."},
            {"dry-run", "Show what would happen, and change nothing."},
            {"existing", "What to do if a document exists. Default: fail."},
            {"id", "The column or field with the ids. Default: id."},
            {"by", "Find existing documents by these unique columns."},
            {"prune", "Delete the documents that the file lacks."},
            {"new-ids", "Generate ids for documents that have none."},
            COMMON_TEXT,
            {"tables", "Import only these tables of a SQLite database."},
            {"yes", "Do not ask questions."},
            COMMON_NODE,
        },
};

const struct command_help EXPORT_HELP = {
    .about =
        "Exports a collection to NDJSON or CSV, or all collections to SQLite or PostgreSQL. 'coracle list "
        "--help' explains filters. For a copy that Coracle can restore, use 'coracle backup'.",
    .examples =
        {
            {"Print a collection, one JSON document on each line", "coracle export customers"},
            {"Save the open orders for a spreadsheet",
             "coracle export orders status:eq=open --file open.csv"},
            {"Copy all collections into a SQLite database, to query them with SQL",
             "coracle export --file shop.db"},
            {"Write two tables as a script for psql",
             "coracle export --format postgresql --tables customers,products --file shop.sql"},
        },
    .common =
        {
            {"file", "Write to this file. Default: standard output."},
            {"overwrite", "Replace the file if it exists."},
            {"format", "Default: by the file's name, or else ndjson."},
            {"fields", "Export only these fields."},
            {"join", "Add related documents, as for 'coracle list'."},
            {"tables", "For SQLite and PostgreSQL: only these collections."},
            COMMON_NODE,
        },
};

const struct command_help CSV_HELP = {
    .about =
        "Converts the rows of a CSV file to JSON documents, one on each line. It needs no cluster. To store "
        "the rows, use 'coracle import', which reads CSV too.",
    .examples =
        {
            {"See the documents that a file gives", "coracle csv customers.csv"},
            {"Take the ids from a column, and rename another",
             "coracle csv prices.csv --id sku --rename price=euros"},
        },
    .common =
        {
            {"id", "The column with the ids. Default: id."},
            COMMON_TEXT,
            {"numbers", "Read these columns as numbers, such as $9.50."},
            {"skip", "Leave out these columns."},
            {"rename", "Give these columns other names."},
        },
};

const struct command_help DROP_HELP = {
    .about =
        "Deletes all documents of a collection. It counts them, asks, and prints the command that brings "
        "them back. The collection's schema, indexes and references stay, unless you pass --declarations.",
    .examples =
        {
            {"Empty a collection", "coracle drop orders"},
            {"Remove tables whole, like DROP TABLE", "coracle drop orders customers products --declarations"},
        },
    .common =
        {
            {"declarations", "Also remove schemas, indexes, searches and references."},
            COMMON_DRY_RUN,
            COMMON_YES_FOR_SCRIPTS,
            COMMON_JSON_AS_IN_PIPE,
            COMMON_NODE,
        },
};

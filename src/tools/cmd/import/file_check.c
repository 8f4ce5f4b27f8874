/* Opens the file of an import, finds its collection, and settles how it is read and where its ids come from.
 * Nothing is stored before that. */
#include "cmd/import/command.h"

#include "client/reply.h"
#include "csv/id_copy.h"
#include "loader/stored_documents.h"
#include "store/counters.h"

#include <stdio.h>

enum { ID_SAMPLE_DOCUMENTS = 100 }; /* a JSON file has no ids if none of its first documents has one */

static void tell_about_file(const struct import *import, const char *text) {
  struct bytes name = {0};
  terminal_show(slice_of(strcmp(import->options.file, "-") == 0 ? "standard input" : import->options.file),
                SIZE_MAX, &name);
  fprintf(stderr, "coracle import: %s: %s\n", bytes_text(&name), text);
  bytes_close(&name);
}

bool import_refuse_file(const struct import *import, const char *why) {
  tell_about_file(import, why);
  return false;
}

bool import_check_file_was_read(const struct import *import) {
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

bool import_open_file(struct import *import) {
  struct bytes why = {0};
  bool is_open = import_open(&import->source, import->options.file, &import->reading, &why);
  if (is_open) {
    note_revision_of_pipe(import);
    is_open = import_detect_form(&import->source, &why) && !import_advise_on_sql_dump(import, &why) &&
              import_spool(&import->source, &why);
  }
  if (!is_open) import_refuse_file(import, bytes_text(&why));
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

/* True if rows without ids would simply be added, though no option says so. */
static bool may_add_without_ids(const struct import *import) {
  const struct import_options *options = &import->options;
  return options->csv.id == NULL && !options->new_ids && options->first_id == NULL &&
         options->existing == IMPORT_FAIL && !options->prune && !import->target.is_serial;
}

/* False also if the collection cannot be read, since it may have documents then. */
static bool is_collection_empty(struct import *import) {
  const struct slice page = import_read_list(&import->target, slice_of("\"limit\":1"));
  struct json_cursor documents = elements_of(page, "documents");
  import->client.error[0] = '\0';
  return json_type(page) != JSON_NULL && !json_next_element(&documents, &(struct slice){0});
}

static void append_question_about_ids(struct bytes *out) {
  struct csv_question question = {0};
  bytes_append_string(
      &question.sentence,
      "the file has no ids, and the collection already has documents. If those came from this "
      "file, generated ids would add its rows again");
  csv_offer(&question, "id", CSV_ASKS, slice_of("COLUMN"), "this column or field has the ids");
  csv_offer(&question, "new-ids", CSV_SETS, slice_of("true"), "add all rows, with generated ids");
  csv_question_append(&question, false, out);
  csv_question_close(&question);
}

static bool has_rows_without_ids(const struct csv *csv) {
  return csv->documents > 0 && csv_find_field(&csv->columns, slice_of("id")) == NULL;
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
  /* The next run would ask this, so the user gets all questions now. */
  if (has_rows_without_ids(csv) && may_add_without_ids(import) && !is_collection_empty(import)) {
    bytes_append_string(&why, "\n");
    append_question_about_ids(&why);
  }
  import_refuse_file(import, bytes_text(&why));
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
  if (!is_clear) import_refuse_file(import, bytes_text(&why));
  bytes_close(&why);
  return is_clear;
}

/* True if any option that applies only to CSV differs from its default. */
static bool has_csv_options(const struct csv_options *csv) {
  return csv->text != NULL || csv->numbers != NULL || csv->header > 0 || csv->last > 0 ||
         csv->decimal != CSV_DECIMAL_AUTO || csv->separator != CSV_SEPARATOR_AUTO || csv->missing != NULL ||
         csv->null != NULL || csv->short_rows != CSV_SHORT_REFUSE || csv->exported ||
         csv->quotes != CSV_QUOTES_AUTO || csv->escapes != CSV_ESCAPES_AUTO || csv->dates != CSV_DATES_AUTO ||
         csv->century > 0 || csv->near_keys != CSV_NEAR_KEYS_REFUSE || csv->columns != NULL ||
         csv->nulls != CSV_NULLS_ASK;
}

/* Refuses options for the other file format, since they would silently do nothing. */
static bool check_options_fit_form(const struct import *import) {
  if (import->options.tables != NULL || import->options.booleans != NULL ||
      import->options.allow_duplicates != NULL || import->options.uuid_hyphens)
    return import_refuse_file(
        import,
        "--tables, --booleans, --allow-duplicates and --uuid-hyphens apply only to a SQLite database, and "
        "this file is none. To name the collection, use --collection");
  if (import->options.csv.timezone != NULL && strchr(import->options.csv.timezone, '=') != NULL)
    return import_refuse_file(import,
                              "--timezone takes TABLE.COLUMN=ZONE only for a SQLite database. Pass one zone");
  if (import->source.is_empty) return true; /* an empty file has no format */
  if (import->source.form == IMPORT_CSV && import->options.extended_json)
    return import_refuse_file(import, "this file is CSV, but --extended-json applies only to JSON");
  if (import->source.form == IMPORT_CSV)
    return import->options.documents == NULL ||
           import_refuse_file(import, "this file is CSV, but --documents applies only to JSON");
  return !has_csv_options(&import->options.csv) ||
         import_refuse_file(
             import, "this file is JSON, but --text, --numbers, --missing, --null, --nulls, --decimal, "
                     "--separator, --quotes, --escapes, --dates, --century, --header, --columns, --last, "
                     "--short, --near-keys and --exported apply only to CSV");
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

/* Refuses a backup, or a file whose documents are nested in one object. Leaves the file rewound. */
static bool check_first_document(struct import *import) {
  struct import_document first;
  struct bytes ignored = {0}; /* an invalid document is reported later, when it is to be stored */
  bool is_importable = true;
  import_rewind(&import->source);
  if (import_next(&import->source, &first, &ignored) && first.object.n > 0) {
    if (has_field(first.object, "coracle_backup"))
      is_importable =
          import_refuse_file(import, "this file is a backup of a whole cluster: use 'coracle restore FILE'");
    else
      is_importable = check_nested_documents(import, first.object);
  }
  import_rewind(&import->source);
  bytes_close(&ignored);
  return is_importable;
}

/* True if the file has documents, but no column or field "id". Leaves the file rewound. */
static bool has_documents_without_ids(struct import_source *source) {
  if (source->form == IMPORT_CSV) return has_rows_without_ids(&source->csv);
  struct import_document document;
  struct bytes ignored = {0};
  bool has_documents = false, has_id = false;
  for (size_t n = 0; n < ID_SAMPLE_DOCUMENTS && !has_id && import_next(source, &document, &ignored); n++) {
    if (document.object.n == 0) continue;
    has_documents = true;
    has_id = has_field(document.object, "id");
  }
  import_rewind(source);
  bytes_close(&ignored);
  return has_documents && !has_id;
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
  return is_right || import_refuse_file(import, "the file's name is not a valid collection name. Pass "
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
static bool check_file_and_find_target(struct import *import) {
  if (!check_options_fit_form(import)) return false;
  if (import->source.form == IMPORT_CSV)
    return find_target(import) && check_csv(import) && check_first_document(import);
  return check_first_document(import) && find_target(import) && convert_json(import);
}

/* New numbers lie above all ids of the file, so it is read twice. */
static bool count_serial_ids(struct import *import) {
  import_count_ids(&import->ids, &import->source);
  import->ids.generates_ids = import->ids.missing_n > 0;
  return import_check_file_was_read(import);
}

/* Finds the key of --by. The node makes the ids that the file lacks. */
static bool choose_key(struct import *import) {
  struct bytes why = {0};
  const bool is_chosen = import_choose_key(import, &why);
  if (why.n > 0)
    import_refuse_file(import, bytes_text(&why));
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

/* Decides which field has the ids, or that ids are generated, and opens import->ids. `has_no_ids`: the file
 * lacks a field "id". Returns false if a question stays open. */
static bool choose_ids(struct import *import, bool has_no_ids) {
  const struct import_options *options = &import->options;
  const char *id = options->csv.id;
  bool generates_ids = options->new_ids || options->first_id != NULL;
  const bool is_serial = import->target.is_serial;
  if (options->first_id != NULL && is_serial != (serial_number(slice_of(options->first_id)) != 0))
    return import_refuse_file(
        import, is_serial ? "the table has serial ids, so --first-id must be a number"
                          : "--first-id is a number, but the collection has no serial ids. Pass "
                            "the 26-character id that the earlier import printed");
  const bool lacks_ids = id == NULL && has_no_ids && !generates_ids;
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
  if (is_serial && options->existing != IMPORT_MERGE && !options->prune) generates_ids = true;

  /* Generated ids cannot double any row in an empty collection. */
  const bool may_add = lacks_ids && may_add_without_ids(import);
  const bool may_add_again = may_add && !is_collection_empty(import);
  if (may_add && !import->is_interactive) generates_ids = true;
  if (may_add_again && !import->is_interactive) {
    struct bytes why = {0};
    append_question_about_ids(&why);
    import_refuse_file(import, bytes_text(&why));
    bytes_close(&why);
    return false;
  }

  /* The user is asked only if neither the file nor an option decides. The answer NULL means generated ids. */
  if (import->is_interactive && lacks_ids && !generates_ids && !options->prune) {
    bool is_answered;
    if (may_add_again)
      fputs("The collection already has documents. If those came from this file, generated ids would add its "
            "rows again.\n",
            stderr);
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
  import->ids.cannot_be_generated = options->existing == IMPORT_MERGE || options->prune;
  /* Several lines of JSON may be merged into one document. In a sheet, a repeated id is a mistake. */
  import->ids.may_repeat = options->existing == IMPORT_MERGE && import->source.form != IMPORT_CSV;
  /* With this id, an interrupted import can generate the same ids again. */
  memcpy(import->first_id, import->ids.next, sizeof import->first_id);
  import->ids.are_serial = is_serial;
  return !is_serial || !generates_ids || count_serial_ids(import);
}

bool import_check_file(struct import *import) {
  if (!check_file_and_find_target(import)) return false;
  const bool has_no_ids = has_documents_without_ids(&import->source);
  if (has_no_ids) import_list_field_names(&import->source, &import->field_names);
  return choose_ids(import, has_no_ids);
}

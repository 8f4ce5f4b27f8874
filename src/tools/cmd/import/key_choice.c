/* Finds the unique index that --by names. Where a file without ids is to change documents, it proposes one.
 */
#include "cmd/import/command.h"

#include "base/shell_word.h"
#include "client/reply.h"
#include "terminal/question.h"

#include <ctype.h>
#include <stdio.h>

enum { NAMED_MAX = INDEX_FIELDS_MAX + 1 }; /* one more than any index has */

static const struct http_client_call LIST_INDEXES = {
    .method = "GET", .url = "/v1/indexes", .timeout_ms = RETRY_ATTEMPT_MS};

/* Calls `fits` with each of the collection's unique indexes in import->key, and leaves the first that fits
 * there. The last response lists them. `others` gets the option --by for each that does not fit. */
static void find_index(struct import *import, bool (*fits)(struct import *), struct bytes *others) {
  struct bytes collection = {0};
  struct slice index;
  const struct slice list = response_of(&import->client, JSON_ARRAY);
  struct json_cursor rest = json_open(json_type(list) == JSON_ARRAY ? list : slice_of("[]"));
  while (json_next_element(&rest, &index)) {
    if (!slice_is(text_of(index, "collection", &collection), import->target.collection)) continue;
    if (import_key_open(&import->key, index)) {
      if (fits(import)) break;
      bytes_append_string(others, "\n  --by=");
      shell_word_append(others, slice_of_bytes(&import->key.index));
    }
    import_key_close(&import->key);
  }
  bytes_close(&collection);
}

static bool can_be_indexed(struct slice field) {
  for (size_t i = 0; i < field.n; i++)
    if (field.at[i] == ',' || iscntrl((uint8_t)field.at[i])) return false;
  return field.n > 0 && field.n < MEMBER_BYTES_MAX && !slice_is(field, "*");
}

/* Appends a top-level field as an index names it. A JSON pointer keeps an odd name from being a path. */
static void append_indexed_field(struct slice field, struct bytes *out) {
  bool is_plain = true;
  for (size_t i = 0; i < field.n; i++)
    if (!isalnum((uint8_t)field.at[i]) && field.at[i] != '_' && (uint8_t)field.at[i] < 0x80) is_plain = false;
  if (is_plain)
    bytes_append_slice(out, field);
  else
    pointer_append_token(out, field);
}

static void append_index_command(const struct import *import, struct slice index, struct bytes *out) {
  bytes_append_string(out, "\n  coracle index add --unique");
  import_append_connection(&import->options, out);
  if (*import->target.collection == '-') bytes_append_string(out, " --");
  shell_argument_append(out, slice_of(import->target.collection));
  shell_argument_append(out, index);
}

/* ---- Names that nearly match ---- */

static bool separates_words(char c) {
  return c == ' ' || c == '_' || c == '-';
}

/* True if the names differ at most in spaces, _, - and the case of ASCII letters. */
static bool names_are_similar(struct slice a, struct slice b) {
  for (size_t i = 0, j = 0;; i++, j++) {
    while (i < a.n && separates_words(a.at[i])) i++;
    while (j < b.n && separates_words(b.at[j])) j++;
    if (i == a.n || j == b.n) return i == a.n && j == b.n;
    if (tolower((uint8_t)a.at[i]) != tolower((uint8_t)b.at[j])) return false;
  }
}

static const struct csv_column *find_similar_column(const struct import *import, struct slice name) {
  const struct csv_columns *columns = &import->source.csv.columns;
  for (size_t i = 0; i < columns->n; i++) {
    const struct csv_column *column = &columns->all[i];
    const bool is_imported = column->member.n > 0 && !column->is_left_out && !column->is_id;
    if (is_imported && names_are_similar(slice_of_bytes(&column->name), name)) return column;
  }
  return NULL;
}

/* Reverses append_indexed_field(). Returns false for a path that leads below the top level. */
static bool decode_indexed_field(struct slice indexed, struct bytes *field) {
  struct json_paths paths = {0};
  const bool is_top_level = json_paths_add(&paths, indexed) == NULL && paths.paths[0].n == 1;
  if (is_top_level) bytes_append_slice(field, paths.paths[0].steps[0].name);
  json_paths_close(&paths);
  return is_top_level;
}

/* Sets `similar` to the field of the collection's indexes that has this name, or else a similar one. Returns
 * false if there is none. The last response lists the indexes. */
static bool find_indexed_field(const struct import *import, struct slice name, struct bytes *similar) {
  const struct slice list = response_of(&import->client, JSON_ARRAY);
  struct json_cursor indexes = json_open(json_type(list) == JSON_ARRAY ? list : slice_of("[]"));
  struct bytes indexed = {0}, field = {0};
  for (struct slice index, quoted; json_next_element(&indexes, &index);) {
    if (!field_is(index, "collection", import->target.collection)) continue;
    for (struct json_cursor rest = elements_of(index, "fields"); json_next_element(&rest, &quoted);) {
      indexed.n = field.n = 0;
      if (json_type(quoted) == JSON_STRING) json_decode(quoted, &indexed);
      if (!decode_indexed_field(slice_of_bytes(&indexed), &field)) continue;
      const bool is_better = similar->n == 0 || slice_equal(slice_of_bytes(&field), name);
      if (!is_better || !names_are_similar(slice_of_bytes(&field), name)) continue;
      similar->n = 0;
      bytes_append_slice(similar, slice_of_bytes(&field));
    }
  }
  bytes_close(&indexed);
  bytes_close(&field);
  return similar->n > 0;
}

static void append_rename_option(struct slice name, struct slice field, struct bytes *out) {
  struct bytes renaming = {0};
  bytes_append_slice(&renaming, name);
  bytes_append_string(&renaming, "=");
  bytes_append_slice(&renaming, field);
  bytes_append_string(out, "--rename=");
  shell_word_append(out, slice_of_bytes(&renaming));
  bytes_close(&renaming);
}

static void append_renaming(const struct import *import, const struct csv_column *column, struct slice field,
                            struct bytes *out) {
  const struct csv *csv = &import->source.csv;
  struct bytes name = {0};
  csv_append_column_name(csv, (size_t)(column - csv->columns.all), &name);
  append_rename_option(slice_of_bytes(&name), field, out);
  bytes_close(&name);
}

static void advise_renaming(const struct import *import, const struct csv_column *column, struct slice field,
                            struct bytes *out) {
  bytes_append_string(out, "If the column “");
  terminal_show(slice_of_bytes(&column->name), SIZE_MAX, out);
  bytes_append_string(out, "” has the keys, add ");
  append_renaming(import, column, field, out);
}

/* Returns true, and appends the remedy, if a name of --by, its column and its index are not spelled alike.
 * An index on the column's own spelling would find no stored document, so every row would be added again. */
static bool explain_spelling(const struct import *import, struct slice name, struct bytes *why) {
  const struct csv_column *named = csv_find_column(&import->source.csv.columns, name);
  const struct csv_column *column = named != NULL ? named : find_similar_column(import, name);
  if (column == NULL || column->member.n == 0) return false;

  struct bytes field = {0}, indexed = {0};
  json_decode(slice_of_bytes(&column->member), &field);
  const bool has_index = find_indexed_field(import, slice_of_bytes(&field), &indexed);
  const bool needs_renaming = has_index && !slice_equal(slice_of_bytes(&field), slice_of_bytes(&indexed));
  if (named == NULL || needs_renaming) {
    bytes_append_string(why, "--by names “");
    terminal_show(name, SIZE_MAX, why);
    bytes_append_string(why,
                        named == NULL ? "”, but the file calls that column “" : "”, but the index has “");
    terminal_show(slice_of_bytes(named == NULL ? &column->name : &indexed), SIZE_MAX, why);
    bytes_append_string(why, "”. ");

    /* The index's spelling wins. Without an index or a schema, that of --by is the user's best guess. */
    if (needs_renaming)
      advise_renaming(import, column, slice_of_bytes(&indexed), why);
    else if (!has_index && import->schema == NULL)
      advise_renaming(import, column, name, why);
    else
      bytes_append_string(why, "Spell it so in --by");
  }
  bytes_close(&field);
  bytes_close(&indexed);
  return named == NULL || needs_renaming;
}

/* ---- The index of --by ---- */

/* Appends the top-level field that the column of this name fills. Returns false if a CSV file has none. */
static bool append_field_of(const struct import *import, struct slice name, struct bytes *out) {
  if (import->source.form != IMPORT_CSV) {
    if (import->schema != NULL) name = schema_match_field(import->schema, name, &(size_t){SIZE_MAX});
    bytes_append_slice(out, name);
    return true;
  }
  const struct csv_column *column = csv_find_column(&import->source.csv.columns, name);
  if (column == NULL || column->member.n == 0) return false;
  json_decode(slice_of_bytes(&column->member), out);
  return true;
}

/* Splits --by at its commas, unless it is the name of one column. Returns the number of names. */
static size_t split_option(const struct import *import, struct slice names[NAMED_MAX]) {
  const char *list = import->options.by;
  const bool is_one_name = csv_find_column(&import->source.csv.columns, slice_of(list)) != NULL;
  for (size_t n = 0;;) {
    const size_t length = is_one_name ? strlen(list) : strcspn(list, ",");
    names[n++] = (struct slice){list, length};
    if (list[length] == '\0' || n == NAMED_MAX) return n;
    list += length + 1;
  }
}

/* True if a name of --by means field i of the key: as a column, or as the index spells that field. */
static bool names_field(const struct import *import, struct slice name, size_t i) {
  const struct json_path *path = &import->key.paths.paths[i];
  struct bytes field = {0};
  const bool is_column = append_field_of(import, name, &field);
  bool is_named = is_column && path->n == 1 && slice_equal(slice_of_bytes(&field), path->steps[0].name);
  if (is_column && import->source.form == IMPORT_CSV)
    is_named = csv_find_column(&import->source.csv.columns, name) ==
               csv_find_path(&import->source.csv.columns, path);
  bytes_close(&field);
  if (is_named || (is_column && import->source.form == IMPORT_CSV)) return is_named;
  return slice_equal(name, slice_of_bytes(&import->key.fields[i].name));
}

static bool is_named_by_option(struct import *import) {
  struct slice names[NAMED_MAX];
  const size_t n = split_option(import, names);
  if (n != import->key.paths.n) return false;
  for (size_t i = 0; i < n; i++) {
    size_t j = 0;
    while (j < n && !names_field(import, names[j], i)) j++;
    if (j == n) return false;
  }
  return true;
}

/* True if the field of a name in --by is a path already. */
static bool is_path(const struct import *import, struct slice field) {
  if (import->source.form != IMPORT_CSV) return *field.at == '/' || memchr(field.at, '.', field.n) != NULL;
  const struct csv_column *column = csv_find_field(&import->source.csv.columns, field);
  return column != NULL && column->is_nested;
}

/* A strict schema refuses an index on a field that it does not know. A name with a path is left to the node.
 */
static bool is_unknown_to_schema(const struct import *import, struct slice field) {
  return import->schema != NULL && schema_has_field_types(import->schema) && !is_path(import, field) &&
         !slice_is(field, "id") &&
         schema_summarize_field(import->schema, field, &(size_t){SIZE_MAX}).kinds == 0;
}

static void explain_missing_index(const struct import *import, struct slice others, struct bytes *why) {
  struct slice names[NAMED_MAX];
  const size_t n = split_option(import, names);
  for (size_t i = 0; i < n; i++)
    if (explain_spelling(import, names[i], why)) return;

  struct bytes index = {0}, field = {0};
  size_t i = 0;
  for (; i < n; i++, field.n = 0) {
    if (!append_field_of(import, names[i], &field) || !can_be_indexed(slice_of_bytes(&field))) break;
    if (is_unknown_to_schema(import, (struct slice){bytes_text(&field), field.n})) break;
    if (i > 0) bytes_append_string(&index, ",");
    if (is_path(import, slice_of_bytes(&field)))
      bytes_append_slice(&index, slice_of_bytes(&field));
    else
      append_indexed_field(slice_of_bytes(&field), &index);
  }
  if (i < n) {
    bytes_append_string(why, "--by names “");
    terminal_show(names[i], SIZE_MAX, why);
    if (field.n == 0)
      bytes_append_string(why, "”, but the file has no such column to import");
    else if (!can_be_indexed(slice_of_bytes(&field)))
      bytes_append_string(
          why, "”, but no index can have a field of that name. Store the column under a plainer one");
    else
      bytes_append_string(why,
                          "”, but the schema has no such field. If it has another name there, add --rename");
  } else if (n > INDEX_FIELDS_MAX) {
    bytes_printf(why, "--by needs a unique index, which can have at most %d fields", INDEX_FIELDS_MAX);
  } else if (slice_is(slice_of_bytes(&index), "id") && import->reading.csv.id != NULL) {
    bytes_append_string(
        why,
        "--id and --by name the same column. Keep --id if it has the documents' ids, and otherwise --by");
  } else if (slice_is(slice_of_bytes(&index), "id")) {
    bytes_append_string(why, "--by names the column with the ids. Write --by=id");
  } else {
    bytes_printf(why, "--by needs a unique index of %s on exactly these fields. Add it with:",
                 import->target.collection);
    append_index_command(import, slice_of_bytes(&index), why);
  }
  if (others.n > 0)
    bytes_printf(why, "\nIn place of your --by, the collection's unique indexes allow:%.*s", (int)others.n,
                 others.at);
  bytes_close(&index);
  bytes_close(&field);
}

/* Finds the column for field i of the key. Returns false, with the reason in `why`, if there is none. */
static bool find_key_column(struct import *import, size_t i, struct bytes *why) {
  const struct json_path *path = &import->key.paths.paths[i];
  const struct csv_column *column = csv_find_path(&import->source.csv.columns, path);
  import->key_columns[i] = column;
  if (column != NULL && column->is_nested == (path->n > 1)) return true;

  const struct csv_column *similar = find_similar_column(import, slice_of_bytes(&import->key.fields[i].name));
  bytes_append_string(why, "no column fills the field ");
  terminal_show(slice_of_bytes(&import->key.fields[i].quoted), SIZE_MAX, why);
  bytes_append_string(why, ", which --by names. ");
  if (similar != NULL && path->n == 1)
    advise_renaming(import, similar, path->steps[0].name, why);
  else
    bytes_append_string(why, "If a column has another name for it, add --rename");
  return false;
}

bool import_is_by_id(const struct import *import) {
  return import->options.by != NULL && strcmp(import->options.by, "id") == 0;
}

/* Returns true if the key is known without the list of indexes. The ids need no index. */
static bool open_known_key(struct import *import) {
  static const char IDS[] = "{\"member\":\"id\",\"fields\":[\"id\"],\"unique\":true}";
  if (import->key.paths.n > 0) return true;
  return import_is_by_id(import) && import_key_open(&import->key, slice_of(IDS));
}

bool import_find_key(struct import *import) {
  if (open_known_key(import)) return true;
  if (!import_request(&import->target, LIST_INDEXES)) return false;
  struct bytes others = {0};
  find_index(import, is_named_by_option, &others);
  bytes_close(&others);
  return true;
}

bool import_choose_key(struct import *import, struct bytes *why) {
  /* The check of a CSV file may have found the key, or the user may have accepted a proposed one. */
  if (!open_known_key(import)) {
    struct bytes others = {0};
    if (!import_request(&import->target, LIST_INDEXES)) return false;
    find_index(import, is_named_by_option, &others);
    if (import->key.paths.n == 0) explain_missing_index(import, slice_of_bytes(&others), why);
    bytes_close(&others);
  }
  bool is_chosen = import->key.paths.n > 0;
  for (size_t i = 0; is_chosen && import->source.form == IMPORT_CSV && i < import->key.paths.n; i++)
    is_chosen = find_key_column(import, i, why);
  if (!is_chosen) return false;

  import->target.key = &import->key;
  return true;
}

bool import_is_key_column(const struct import *import, const struct csv_column *column) {
  for (size_t i = 0; i < import->key.paths.n; i++)
    if (import->key_columns[i] == column) return true;
  return false;
}

void import_advise_on_unusable_keys(const struct import *import, struct bytes *out) {
  bytes_append_string(out, "\nMost rows have an empty or repeated key. ");
  /* A CSV file is known to have the key's columns, but JSON may spell the fields differently. */
  const struct slice names = slice_of_bytes(&import->field_names);
  const struct slice wanted = import->key.paths.paths[0].steps[0].name;
  const bool may_be_misspelt = import->source.form != IMPORT_CSV && import->schema == NULL;
  struct bytes field = {0};
  bool is_misspelt = false;
  for (size_t at = 0; may_be_misspelt && !is_misspelt && at < names.n; at += strlen(names.at + at) + 1) {
    field.n = 0;
    json_decode(slice_of(names.at + at), &field);
    is_misspelt =
        !slice_equal(slice_of_bytes(&field), wanted) && names_are_similar(slice_of_bytes(&field), wanted);
  }

  if (is_misspelt) {
    bytes_append_string(out, "The file spells that field differently, so add ");
    append_rename_option(slice_of_bytes(&field), wanted, out);
  } else {
    bytes_append_string(out, "Fill in their keys, or remove those rows. If another column or field has the "
                             "keys, name that in --by");
  }
  bytes_close(&field);
}

void import_update_id_advice(struct import *import) {
  const struct import_source *source = &import->source;
  const struct csv *csv = source->converts_json ? &source->json_rows.csv : &source->csv;
  const struct csv_column *column = csv_find_field(&csv->columns, slice_of("id"));
  const char *option = import->reading.csv.id;
  struct bytes name = {0}, *advice = &import->target.id_advice;
  if (column != NULL && (option == NULL || source->form == IMPORT_CSV))
    csv_append_column_name(csv, (size_t)(column - csv->columns.all), &name);
  else
    bytes_append_string(&name, option != NULL ? option : "id");
  advice->n = 0;
  bytes_printf(advice, "To ignore the file's ids, %s --skip=", option != NULL ? "replace --id with" : "pass");
  shell_word_append(advice, slice_of_bytes(&name));
  bytes_close(&name);
}

/* ---- A proposal ---- */

static bool is_in_file(struct import *import) {
  for (size_t i = 0; i < import->key.paths.n; i++) {
    if (csv_find_path(&import->source.csv.columns, &import->key.paths.paths[i]) != NULL) continue;
    const struct slice top = import->key.paths.paths[i].steps[0].name;
    if (!import_is_listed(slice_of_bytes(&import->field_names), top)) return false;
  }
  return true;
}

/* Names the first field of a serial table whose values in the file all differ. */
static void advise_index(struct import *import) {
  struct bytes field = {0}, index = {0}, text = {0};
  const struct slice names = slice_of_bytes(&import->field_names);
  for (size_t at = 0; at < names.n && index.n == 0; at += strlen(names.at + at) + 1, field.n = 0) {
    json_decode(slice_of(names.at + at), &field);
    if (can_be_indexed(slice_of_bytes(&field)) &&
        csv_is_field_of_serial_table(import->schema, slice_of_bytes(&field)) &&
        import_field_is_unique(&import->source, slice_of(names.at + at)))
      append_indexed_field(slice_of_bytes(&field), &index);
  }
  if (index.n > 0) {
    bytes_append_string(
        &text, "The file has no ids. To find the documents by a field, pass an option such as --by=");
    shell_word_append(&text, slice_of_bytes(&index));
    bytes_append_string(&text, " after you have made the field unique:");
    append_index_command(import, slice_of_bytes(&index), &text);
    fprintf(stderr, "%s\n", bytes_text(&text));
  }
  bytes_close(&field);
  bytes_close(&index);
  bytes_close(&text);
}

void import_propose_key(struct import *import) {
  struct bytes ignored = {0}, option = {0}, question = {0};
  /* This is only advice, so the import does not depend on the request. But a proxy may have redirected it. */
  if (client_send(&import->client, LIST_INDEXES))
    find_index(import, is_in_file, &ignored);
  else
    import_find_cluster(&import->target);
  import->client.error[0] = '\0';
  if (import->key.paths.n > 0) {
    shell_word_append(&option, slice_of_bytes(&import->key.index));
    bytes_printf(&question, "The file has no ids. Find each document by its unique key, as with --by=%s?",
                 bytes_text(&option));
    const bool asks = import->is_interactive && import->target.is_serial;
    if (asks && question_confirm(bytes_text(&question), QUESTION_DEFAULT_YES))
      import->options.by = bytes_text(&import->key.index);
    else
      import_key_close(&import->key);
    if (!asks)
      fprintf(stderr, "The file has no ids. To find each document by its unique key, pass --by=%s\n",
              bytes_text(&option));
  } else if (import->target.is_serial && (import->source.is_file || import->source.form != IMPORT_LINES)) {
    advise_index(import);
  }
  bytes_close(&ignored);
  bytes_close(&option);
  bytes_close(&question);
}

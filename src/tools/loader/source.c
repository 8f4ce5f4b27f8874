#include "loader/loader.h"

#include "base/shell_word.h"
#include "client/reply.h"
#include "csv/comparison.h"
#include "csv/sql_dump.h"
#include "disk/files.h"
#include "disk/zone_file.h"
#include "store/command.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
  OFFERS_MAX = 12, /* of paths that could have the documents */
  OFFER_DEPTH_MAX = 3,
  JSON_BYTES_MAX = INT32_MAX, /* that json_check() takes */
};

/* ---- Reading ---- */

/* Appends the next piece of the file to source->text. Returns false if the file has ended or failed. */
static bool read_more(struct import_source *source) {
  if (!source->has_ended) source->has_ended = !text_file_read(&source->file, &source->text);
  return !source->has_ended;
}

/* Returns true, or false with the reason if the file has failed. */
static bool check_file(const struct import_source *source, struct bytes *why) {
  text_file_explain(&source->file, TEXT_FILE_OPTION, why);
  return !text_file_has_failed(&source->file);
}

static bool refuse(struct bytes *why, const char *reason) {
  bytes_append_string(why, reason);
  return false;
}

static bool begins(const struct bytes *text, const char *with, size_t n) {
  return text->n >= n && memcmp(text->data, with, n) == 0;
}

/* Recognises spreadsheets, archives and databases by their first bytes, and returns advice. Returns NULL for
 * other files. */
static const char *advise_on_other_format(const struct bytes *text) {
  static const struct {
    const char *bytes;
    size_t n;
    const char *reason;
  } strangers[] = {
      {"PK\x03\x04", 4,
       "this is a spreadsheet file, not CSV. Open it in a spreadsheet program, and save it as CSV"},
      {"\xD0\xCF\x11\xE0", 4,
       "this is a spreadsheet file, not CSV. Open it in a spreadsheet program, and save it as CSV"},
      {"\x1F\x8B", 2, "this file is compressed. Use: gunzip -c FILE | coracle import - --collection NAME"},
      {"\x28\xB5\x2F\xFD", 4,
       "this file is compressed. Use: unzstd -c FILE | coracle import - --collection NAME"},
      {"\xFD"
       "7zXZ",
       5, "this file is compressed. Use: unxz -c FILE | coracle import - --collection NAME"},
      {"SQLite format 3", 15,
       "this file is an SQLite database, which cannot be read from a pipe. Save it, and use: coracle import "
       "FILE"},
  };
  for (size_t i = 0; i < sizeof strangers / sizeof *strangers; i++)
    if (begins(text, strangers[i].bytes, strangers[i].n)) return strangers[i].reason;
  return NULL;
}

/* ---- The form ---- */

static bool has_extension(const char *name, const char *const *endings) {
  const char *dot = strrchr(name, '.');
  for (; dot != NULL && *endings != NULL; endings++)
    if (slice_is_caseless(slice_of(dot), *endings)) return true;
  return false;
}

/* Returns the trimmed text without its leading lines that begin with "//". In such lines, the console says
 * why it refused a document. */
static struct slice skip_comment_lines(struct slice text) {
  text = json_trim(text);
  while (text.n > 1 && memcmp(text.at, "//", 2) == 0) {
    const char *end = memchr(text.at, '\n', text.n);
    text = end == NULL ? (struct slice){0} : json_trim((struct slice){end, text.n - (size_t)(end - text.at)});
  }
  return text;
}

/* Tells CSV from JSON. A known extension decides. Otherwise the file is JSON if it begins with { or [, after
 * any comment lines. */
static bool is_csv(const struct import_source *source) {
  static const char *const csv[] = {".csv", ".tsv", ".tab", NULL}, *const json[] = {".json", ".ndjson",
                                                                                    ".jsonl", NULL};
  const struct slice text = skip_comment_lines(slice_of_bytes(&source->text));
  const bool is_json =
      has_extension(source->name, json) || (text.n > 0 && (*text.at == '{' || *text.at == '['));
  return has_extension(source->name, csv) || !is_json;
}

/* True if the JSON has one document in each line. It may read more of the file to find out. */
static bool is_ndjson(struct import_source *source) {
  static const char *const lines[] = {".ndjson", ".jsonl", NULL};
  struct json_error error;
  const struct slice text = skip_comment_lines(slice_of_bytes(&source->text));
  /* A file that begins with [{ is an array of documents, whatever its extension says. */
  const struct slice within =
      text.n > 0 && *text.at == '[' ? json_trim((struct slice){text.at + 1, text.n - 1}) : (struct slice){0};
  if (within.n > 0 && *within.at == '{') return false;
  /* Lines that end with a lone CR are read as several values in a row. */
  if (text.n > 0 && memchr(text.at, '\n', text.n) == NULL && memchr(text.at, '\r', text.n - 1) != NULL)
    return false;
  if (has_extension(source->name, lines)) return true;
  /* Without such an extension, the first line must be a complete object. That of indented JSON is not. */
  if (text.n == 0 || *text.at != '{') return false;
  /* Reading up to the first line break may move the buffer, so these are offsets. */
  const size_t begin = (size_t)(text.at - (const char *)source->text.data);
  size_t end = begin;
  do
    while (end < source->text.n && source->text.data[end] != '\n') end++;
  while (end == source->text.n && read_more(source));
  const struct slice line = {(const char *)source->text.data + begin, end - begin};
  return json_check(line, source->seed, &error);
}

/* Overwrites lines that begin with "//" with spaces, so that line numbers stay right. No line of valid JSON
 * begins that way. */
static void blank_comment_lines(struct bytes *text) {
  for (uint8_t *at = text->data, *const end = at + text->n; at < end; at++) {
    uint8_t *next = memchr(at, '\n', (size_t)(end - at));
    if (next == NULL) next = end;
    const struct slice line = {(const char *)at, (size_t)(next - at)};
    if (skip_comment_lines(line).n == 0) memset(at, ' ', line.n);
    at = next;
  }
}

/* Checks that the whole text is one JSON value, or several in a row. Otherwise `why` gets the first error and
 * its position. */
static bool check_json_syntax(struct import_source *source, struct bytes *why) {
  const struct slice text = slice_of_bytes(&source->text);
  struct slice rest = text;
  struct json_error error;
  if (text.n > JSON_BYTES_MAX)
    return refuse(
        why, "a JSON file may have at most 2 GB. Convert it to NDJSON, which has no limit: jq -c '.[]' FILE");
  while (!json_check(rest, source->seed, &error)) {
    if (error.fault != JSON_SEVERAL) {
      /* This is a syntax error. Counting the line breaks before it gives its line and column. */
      const char *const at = rest.at + error.offset;
      const char *begin = text.at; /* of the line */
      uint64_t line = 1;
      for (const char *end; (end = memchr(begin, '\n', (size_t)(at - begin))) != NULL; line++)
        begin = end + 1;
      bytes_printf(why, "line %" PRIu64 ", character %zu: %s. Nothing was stored", line,
                   (size_t)(at - begin) + 1, error.detail);
      const char *line_end = memchr(at, '\n', rest.n - error.offset);
      if (line_end == NULL) line_end = rest.at + rest.n;
      if (import_is_copy_text(source, (struct slice){begin, (size_t)(line_end - begin)}))
        bytes_append_string(why, ". " IMPORT_COPY_ADVICE);
      return false;
    }
    /* The first value was valid, and another begins at the offset. */
    rest = (struct slice){rest.at + error.offset, rest.n - error.offset};
  }
  return true;
}

/* ---- Documents within an object, as in GeoJSON or an export of Firebase ---- */

/* phpMyAdmin exports an array: a header, and an object for each database and each table. */
static bool is_from_phpmyadmin(struct slice value) {
  struct slice first;
  if (json_type(value) != JSON_ARRAY) return false;
  struct json_cursor elements = json_open(value);
  if (!json_next_element(&elements, &first) || !slice_is(field_of(first, "type"), "\"header\"")) return false;
  const struct slice comment = field_of(first, "comment");
  return memmem(comment.at, comment.n, "MyAdmin", strlen("MyAdmin")) != NULL;
}

/* The named parts of a value: the fields of an object, or the tables of phpMyAdmin. */
struct parts {
  struct json_cursor rest;
  bool are_tables;
  size_t databases_n; /* so far */
};

static bool open_parts(struct slice value, struct parts *parts) {
  const bool are_tables = is_from_phpmyadmin(value);
  if (!are_tables && json_type(value) != JSON_OBJECT) return false;
  *parts = (struct parts){json_open(value), are_tables, 0};
  return true;
}

/* Takes the next field of an object, or the next table of a phpMyAdmin export. Appends its name, and sets
 * *value to its value or rows. Returns false at the end. */
static bool next_part(struct parts *parts, struct bytes *name, struct slice *value) {
  struct slice quoted, table;
  if (!parts->are_tables) {
    if (!json_next_member(&parts->rest, &quoted, value)) return false;
    json_decode(quoted, name);
    return true;
  }
  /* Only tables have an array "data". The header and the entries of databases are skipped. */
  do {
    if (!json_next_element(&parts->rest, &table)) return false;
    parts->databases_n += slice_is(field_of(table, "type"), "\"database\"");
    *value = field_of(table, "data");
  } while (json_type(*value) != JSON_ARRAY);
  /* From the second database on, a table is named DATABASE.TABLE, since names may repeat. */
  if (parts->databases_n > 1 && json_type(field_of(table, "database")) == JSON_STRING) {
    json_decode(field_of(table, "database"), name);
    bytes_append_string(name, ".");
  }
  quoted = field_of(table, "name"); /* the result of a query has none */
  json_decode(json_type(quoted) == JSON_STRING ? quoted : slice_of("\"data\""), name);
  return true;
}

/* Replaces *value by its part at a path such as hits/hits; "." is the value itself. Returns false if there is
 * none. `decoded` is a scratch buffer. */
static bool find_path(struct slice *value, const char *path, struct bytes *decoded) {
  struct slice inner;
  struct parts parts;
  if (strcmp(path, ".") == 0) return true;
  if (!open_parts(*value, &parts)) return false;
  /* A name may contain a slash, so the path is not split. Each name that begins the path is tried. */
  for (decoded->n = 0; next_part(&parts, decoded, &inner); decoded->n = 0) {
    const size_t n = decoded->n;
    if (n > strlen(path) || !slice_equal(slice_of_bytes(decoded), (struct slice){path, n})) continue;
    /* The name must end the path, or be followed by a slash and a path that exists within this part. */
    const bool is_found = path[n] == '\0' || (path[n] == '/' && find_path(&inner, path + n + 1, decoded));
    if (!is_found) continue;
    *value = inner;
    return true;
  }
  return false;
}

static bool is_array_or_object(struct slice value) {
  return json_type(value) == JSON_ARRAY || json_type(value) == JSON_OBJECT;
}

/* Counts the documents that an array or object could hold: its direct values that are objects. Returns 0 for
 * any other value. */
static uint64_t count_objects(struct slice value) {
  struct slice name, inner;
  uint64_t n = 0;
  if (!is_array_or_object(value)) return 0;
  struct json_cursor cursor = json_open(value);
  while (json_type(value) == JSON_ARRAY ? json_next_element(&cursor, &inner)
                                        : json_next_member(&cursor, &name, &inner)) {
    /* A null is only a gap. Any other value shows that this is no list of documents. */
    if (json_type(inner) != JSON_OBJECT && json_type(inner) != JSON_NULL) return 0;
    n += json_type(inner) == JSON_OBJECT;
  }
  return n;
}

struct offers {
  struct bytes path, text; /* owned */
  unsigned n;
  bool names_collections;
  char collections[OFFERS_MAX][COLLECTION_BYTES_MAX + 1]; /* that are offered so far */
  size_t collections_n;
};

static bool is_offered(const struct offers *offers, const char *collection) {
  for (size_t i = 0; i < offers->collections_n; i++)
    if (strcmp(offers->collections[i], collection) == 0) return true;
  return false;
}

/* Makes a valid collection name of offers->path, records it in `offers`, and returns it. */
static const char *name_collection(struct offers *offers) {
  struct bytes whole = {0};
  /* Bytes beyond ASCII become hexadecimal, so that such names stay distinct. Other signs, except -, become _.
   */
  for (size_t i = 0; i < offers->path.n; i++) {
    const int c = offers->path.data[i];
    if (c >= 0x80)
      bytes_printf(&whole, "%02x", (unsigned)c);
    else
      bytes_printf(&whole, "%c", isalnum(c) || c == '-' ? c : '_');
  }
  if (whole.n == 0) bytes_append_string(&whole, "documents");
  char *name = offers->collections[offers->collections_n];
  snprintf(name, COLLECTION_BYTES_MAX + 1, "%s", bytes_text(&whole));
  /* A name that is taken gets _2, _3 and so on, and is cut to leave room for that. */
  for (uint8_t number = 2; is_offered(offers, name); number++)
    snprintf(name, COLLECTION_BYTES_MAX + 1, "%.*s_%u", COLLECTION_BYTES_MAX - (int)strlen("_255"),
             bytes_text(&whole), (unsigned)number);
  offers->collections_n++;
  bytes_close(&whole);
  return name;
}

/* Searches the value, which is at offers->path, and its parts for lists of documents. Appends a line with the
 * option --documents for each to offers->text. */
static void offer_path(struct offers *offers, struct slice value, unsigned depth) {
  struct bytes *path = &offers->path, *out = &offers->text;
  /* phpMyAdmin's outer array has tables, not documents. */
  const uint64_t n = is_from_phpmyadmin(value) ? 0 : count_objects(value);
  /* All lists are counted, but only the first ones are shown. */
  if (n > 0 && offers->n++ < OFFERS_MAX) {
    bytes_append_string(out, "\n ");
    if (offers->names_collections && depth > 0)
      bytes_printf(out, " --collection=%s", name_collection(offers));
    bytes_append_string(out, " --documents=");
    shell_word_append(out, depth == 0 ? slice_of(".") : slice_of_bytes(path));
    bytes_printf(out, "  %" PRIu64 " document%s%s", n, n == 1 ? "" : "s",
                 json_type(value) == JSON_OBJECT ? ", with the keys as ids" : "");
  }
  /* The search does not enter a nested list of several documents, since their fields are no lists to import.
   * The top level, or a single object, may just enclose the real list. */
  struct parts parts;
  if (depth == OFFER_DEPTH_MAX || (n > 1 && depth > 0) || !open_parts(value, &parts)) return;
  if (depth > 0) bytes_append_string(path, "/");
  const size_t path_n = path->n;
  /* next_part() appends each part's name to the path, and the loop removes it again. */
  for (struct slice inner; next_part(&parts, path, &inner); path->n = path_n)
    offer_path(offers, inner, depth + 1);
}

void import_offer_documents(const struct import_reading *reading, struct slice value, struct bytes *out) {
  struct offers offers = {0};
  offer_path(&offers, value, 0);
  /* Several lists would all go into the collection of the file's name. So the offers are made again, each
   * with its own --collection. */
  if (offers.n > 1 && !reading->has_collection) {
    offers.text.n = offers.n = 0;
    offers.names_collections = true;
    offer_path(&offers, value, 0);
  }
  bytes_append_slice(out, slice_of_bytes(&offers.text));
  if (offers.n > OFFERS_MAX) bytes_append_string(out, "\n  …");
  bytes_close(&offers.path);
  bytes_close(&offers.text);
}

/* Takes the next value at the top of the text, which was checked. False: there is none. */
static bool take_top_level_value(struct import_source *source, struct slice *value) {
  const char *const text = (const char *)source->text.data;
  const struct slice rest = json_trim((struct slice){text + source->at, source->text.n - source->at});
  struct json_skip skip = {0};
  const char *at = rest.at;
  if (rest.n == 0) return false;
  json_skip(&skip, &at, text + source->text.n);
  source->at = (size_t)(at - text);
  *value = (struct slice){rest.at, (size_t)(at - rest.at)};
  return true;
}

/* Checks that --documents names an array or object in each top-level value. Otherwise `why` lists the paths
 * that would work. */
static bool check_path(struct import_source *source, struct bytes *why) {
  for (struct slice top; take_top_level_value(source, &top);) {
    struct slice value = top;
    if (find_path(&value, source->reading->documents, &source->document) && is_array_or_object(value))
      continue;
    bytes_append_string(why, "--documents does not name an array or object in this file");
    import_offer_documents(source->reading, top, why);
    return false;
  }
  source->at = 0;
  return true;
}

/* ---- Opening ---- */

bool import_check_csv(struct import_source *source, struct bytes *why) {
  static const char *const with_tabs[] = {".tsv", ".tab", NULL};
  struct csv_options chosen = source->reading->csv;
  csv_close(&source->csv);
  chosen.decoded_from = source->file.decoder.encoding;
  chosen.is_named_tsv = has_extension(source->name, with_tabs);
  struct bytes zone_file = {0};
  if (csv_needs_zone_file(&chosen)) zone_file_read(chosen.timezone, &zone_file);
  chosen.zone_file = slice_of_bytes(&zone_file);
  const bool is_clear = csv_read(&source->csv, slice_of_bytes(&source->text), &chosen);
  bytes_close(&zone_file);
  if (is_clear) return true;
  csv_explain(&source->csv, why);
  return false;
}

bool import_convert_json(struct import_source *source, struct bytes *why) {
  struct csv_options chosen = source->reading->csv;
  source->converts_json =
      json_rows_have_options(&chosen) || (chosen.schema != NULL && schema_has_field_types(chosen.schema));
  if (!source->converts_json) return true;
  struct bytes zone_file = {0};
  if (csv_needs_zone_file(&chosen)) zone_file_read(chosen.timezone, &zone_file);
  chosen.zone_file = slice_of_bytes(&zone_file);
  json_rows_close(&source->json_rows);
  const bool is_clear = json_rows_open(&source->json_rows, &chosen);
  bytes_close(&zone_file);
  if (!is_clear) csv_explain(&source->json_rows.csv, why);
  return is_clear;
}

/* Opens source->name, or keeps standard input for "-". Returns false with the reason in `why`. */
static bool open_input(struct import_source *source, struct stat *status, struct bytes *why) {
  const bool is_stdin = strcmp(source->name, "-") == 0;
  if (is_stdin && isatty(STDIN_FILENO))
    return refuse(why, "a terminal is not accepted as input; give a file name, or pipe a file in");
  if (!text_file_open(&source->file, source->name, source->reading->csv.encoding) ||
      fstat(source->file.fd, status) != 0) {
    bytes_printf(why, "cannot be read: %s", strerror(errno));
    return false;
  }
  if (S_ISDIR(status->st_mode)) return refuse(why, "this is a directory; give the name of a file");
  /* Only a named, regular file is read again. Other input keeps its beginning in memory for a rewind. */
  source->is_file = S_ISREG(status->st_mode) && !is_stdin;
  source->keeps_begin = !source->is_file;
  /* The JSON checker needs a seed for its hashes. */
  if (getrandom(source->seed, sizeof source->seed, 0) != sizeof source->seed)
    return refuse(why, "cannot be read: the system provides no random numbers (getrandom failed)");
  return true;
}

/* Checks JSON that is wholly in memory and is not NDJSON: its syntax, and that its documents can be found. */
static bool check_whole_json(struct import_source *source, struct bytes *why) {
  const struct import_reading *reading = source->reading;
  blank_comment_lines(&source->text);
  if (!check_json_syntax(source, why)) return false;
  if (reading->documents != NULL) return check_path(source, why);
  const struct slice whole = json_trim(slice_of_bytes(&source->text));
  if (!is_from_phpmyadmin(whole)) return true;
  bytes_append_string(why, "this is an export of phpMyAdmin, in which numbers are strings; an export as CSV "
                           "keeps them as numbers. To import a table of this file, pass one of:");
  import_offer_documents(reading, whole, why);
  return false;
}

bool import_open(struct import_source *source, const char *name, const struct import_reading *reading,
                 struct bytes *why) {
  struct stat status;
  *source = (struct import_source){.name = name, .reading = reading, .file.fd = -1, .line = 1};
  if (!open_input(source, &status, why)) return false;
  source->is_regular = S_ISREG(status.st_mode);
  return true;
}

void import_wait_for_input(const struct import_source *source) {
  struct pollfd input = {.fd = source->file.fd, .events = POLLIN};
  while (poll(&input, 1, -1) < 0 && errno == EINTR) continue;
}

/* Decodes the rest of a named file of NDJSON without keeping it. So a wrong encoding stops the import before
 * its first write, even if only the last line shows it. */
static bool check_rest_of_file(struct import_source *source, struct bytes *why) {
  if (!source->is_file || source->has_ended) return true;
  do source->text.n = 0;
  while (read_more(source));
  if (!check_file(source, why)) return false;
  source->has_dropped = true;
  import_rewind(source);
  return true;
}

bool import_detect_form(struct import_source *source, struct bytes *why) {
  const struct import_reading *reading = source->reading;
  /* The first bytes show the format. */
  while (source->text.n < TEXT_FILE_PIECE_BYTES && read_more(source)) continue;
  const char *advice = advise_on_other_format(&source->text);
  if (advice != NULL) return refuse(why, advice);
  source->form = is_csv(source) ? IMPORT_CSV : IMPORT_VALUES;

  /* NDJSON is streamed later, so it may have any size. Everything else is read into memory now. */
  if (source->form == IMPORT_VALUES && reading->documents == NULL && is_ndjson(source))
    source->form = IMPORT_LINES;
  while (source->form != IMPORT_LINES && read_more(source)) continue;

  /* A dump of SQL may have binary data. The caller refuses it anyway, with advice that depends on its end. */
  if (import_is_sql_dump(source)) {
    while (!source->file.has_ended) text_file_read(&source->file, &source->text);
    return source->file.error == 0 || check_file(source, why);
  }
  if (!check_file(source, why)) return false;

  if (json_trim(slice_of_bytes(&source->text)).n == 0 && source->has_ended) {
    /* An export of no documents is empty, but so is the output of a command that has failed. */
    source->is_empty = true;
    source->form = IMPORT_LINES;
    return reading->allows_empty || refuse(why, "the file is empty. If that is expected, pass --allow-empty");
  }
  if (source->form == IMPORT_LINES) return check_rest_of_file(source, why);
  return source->form == IMPORT_CSV || check_whole_json(source, why);
}

bool import_is_sql_dump(const struct import_source *source) {
  /* A dump passes only for CSV. A user who names the header's line knows that the file is CSV. */
  return source->form == IMPORT_CSV && source->reading->csv.header == 0 &&
         sql_dump_recognise(slice_of_bytes(&source->text)) != SQL_DUMP_NONE;
}

bool import_spool(struct import_source *source, struct bytes *why) {
  if (source->is_file || source->has_ended) return true;
  const char *folder = getenv("TMPDIR");
  if (folder == NULL || *folder == '\0') folder = "/var/tmp"; /* /tmp is often in memory */
  struct bytes path = {0};
  bytes_printf(&path, "%s/coracle-import-XXXXXX", folder);
  const int fd = mkostemp(bytes_text(&path), O_CLOEXEC);
  if (fd >= 0) unlink(bytes_text(&path));
  bytes_close(&path);
  if (fd < 0) {
    /* A container may have no folder to write to. */
    fprintf(stderr,
            "coracle import: warning: the input is held in memory, since no file can be made in %s. Set "
            "TMPDIR to another folder\n",
            folder);
    source->keeps_begin = true;
    return true;
  }
  int error;
  bool has_more;
  do {
    has_more = read_more(source);
    error = files_write_all(fd, source->text.data, source->text.n);
    source->text.n = 0;
  } while (error == 0 && has_more);
  if (error != 0)
    bytes_printf(why,
                 "the import needs a temporary copy of its input in %s: %s. Set TMPDIR to another folder, or "
                 "import from a file",
                 folder, strerror(error));
  const bool is_copied = error == 0 && check_file(source, why);

  /* The copy is UTF-8, whatever the pipe's encoding was. */
  text_file_close(&source->file);
  source->file.fd = fd;
  source->is_spooled = source->has_dropped = true;
  import_rewind(source);
  return is_copied;
}

void import_close(struct import_source *source) {
  text_file_close(&source->file);
  csv_close(&source->csv);
  csv_comparison_free(source->comparison);
  bytes_close(&source->text);
  bytes_close(&source->document);
  bytes_close(&source->row);
  bytes_close(&source->unwrapped);
  json_rows_close(&source->json_rows);
  *source = (struct import_source){.file.fd = -1};
}

/* Goes back to the first document, in any format. */
void import_rewind(struct import_source *source) {
  csv_rewind(&source->csv);
  source->elements = (struct json_cursor){0};
  source->has_keys = false;
  /* Streamed NDJSON may have dropped its beginning from memory. A file is then read again, and a pipe stays
   * where it is. */
  const bool can_read_again = (source->is_file || source->is_spooled) && !text_file_has_failed(&source->file);
  if (source->has_dropped && can_read_again && text_file_rewind(&source->file)) {
    source->text.n = 0;
    source->has_dropped = source->has_ended = false;
  }
  if (source->has_dropped) return;
  source->at = source->counted = 0;
  source->line = 1;
}

/* ---- Documents ---- */

static bool next_row(struct import_source *source, struct import_document *document, struct bytes *why) {
  struct csv *csv = &source->csv;
  source->document.n = source->row.n = 0;
  if (csv_next(csv, &source->document, &(size_t){SIZE_MAX}) != CSV_DOCUMENT) return false;
  csv_append_row(csv, &source->row);
  document->line = csv->row.line;
  document->columns = &csv->columns;
  document->source = slice_of_bytes(&source->row);
  document->object = (struct slice){(const char *)source->document.data, source->document.n - 1};
  if (csv_refusal(csv).n > 0) {
    document->object.n = 0;
    bytes_append_slice(why, csv_refusal(csv));
  }
  return true;
}

/* True if a top-level field has the quoted key as its value. The key "7" also matches the number 7. */
static bool has_key_as_value(struct slice object, struct slice key) {
  struct slice name, value;
  for (struct json_cursor fields = json_open(object); json_next_member(&fields, &name, &value);)
    if (json_type(value) == JSON_STRING ? json_strings_equal(value, key)
                                        : slice_equal(value, (struct slice){key.at + 1, key.n - 2}))
      return true;
  return false;
}

/* Appends `"field":key` to a new object in `out`, and returns true, unless `object` has that field already.
 */
static bool add_key_field(struct slice object, const char *field, struct slice key, struct bytes *out) {
  struct bytes quoted = {0};
  struct slice name, value;
  name_quote(slice_of(field), &quoted);
  const bool is_new = !import_member(object, slice_of_bytes(&quoted), &name, &value);
  if (is_new)
    bytes_printf(out, "%c%s:%.*s", out->n == 0 ? '{' : ',', bytes_text(&quoted), (int)key.n, key.at);
  bytes_close(&quoted);
  return is_new;
}

/* For a document that the file has as "key": {...}, returns it with the key added: as its id unless --id is
 * given, and in the field of --keys. No existing field is replaced. The result lives until the next document.
 */
static struct slice with_key(struct import_source *source, struct slice key, struct slice object) {
  if (json_type(object) != JSON_OBJECT) return object;
  const struct import_reading *reading = source->reading;
  struct bytes *out = &source->document;
  out->n = 0;
  bool is_key_stored = false;
  if (reading->csv.id == NULL) is_key_stored = add_key_field(object, "id", key, out);
  /* With --keys, only that field counts, since the user expects the key there. */
  if (reading->keys != NULL) is_key_stored = add_key_field(object, reading->keys, key, out);
  /* The first lost key is kept for a warning. A key is not lost if some field already has it as its value. */
  if (!is_key_stored && source->lost_key.n == 0 && !has_key_as_value(object, key)) source->lost_key = key;
  if (out->n == 0) return object;

  /* The object's own fields follow the added ones. */
  const struct slice after_brace = json_trim((struct slice){object.at + 1, object.n - 1});
  if (!slice_is(after_brace, "}")) bytes_append_string(out, ",");
  bytes_append_slice(out, after_brace);
  return slice_of_bytes(out);
}

/* Takes the next document of JSON that is wholly in memory and checked. Returns false at the end. The caller
 * tests that it is an object. */
static bool next_value(struct import_source *source, struct import_document *document) {
  const char *const text = (const char *)source->text.data, *const path = source->reading->documents;
  struct slice key = {0}, value;
  /* source->elements is the current array or object of documents. When it has no more, the file's next
   * top-level value follows. */
  while (!(source->has_keys ? json_next_member(&source->elements, &key, &value)
                            : json_next_element(&source->elements, &value))) {
    if (!take_top_level_value(source, &value)) return false;
    /* With --documents, the list is at that path. Without it, an array is the list, and any other value is
     * itself the document. */
    if (path != NULL) find_path(&value, path, &source->document);
    if (path == NULL && json_type(value) != JSON_ARRAY) break;
    source->has_keys = json_type(value) == JSON_OBJECT;
    source->elements = json_open(value);
  }
  /* The line number advances by the line breaks since the previous document. */
  for (const char *at = text + source->counted; (at = memchr(at, '\n', (size_t)(value.at - at))) != NULL;
       at++)
    source->line++;
  source->counted = (size_t)(value.at - text);
  if (source->has_keys && key.at != NULL) value = with_key(source, key, value);
  *document = (struct import_document){.line = source->line, .source = value, .object = value};
  return true;
}

/* Takes the next line of NDJSON that is neither blank nor a comment, without checking it. Returns false at
 * the end of the file, or once it has failed. */
static bool next_line(struct import_source *source, struct import_document *document) {
  size_t seen = source->at; /* the search for a line break continues here */
  for (;;) {
    struct bytes *text = &source->text;
    const uint8_t *end = text->n > seen ? memchr(text->data + seen, '\n', text->n - seen) : NULL;
    if (end == NULL && !source->has_ended) {
      /* The line is incomplete, so more is read. Finished lines are dropped first to bound the memory, unless
       * a pipe must still be rewound. */
      if (!source->keeps_begin && source->at > 0) {
        bytes_consume(text, source->at);
        source->at = 0;
        source->has_dropped = true;
      }
      seen = text->n;
      read_more(source);
      continue;
    }
    /* The file's last line may lack its line break. */
    const size_t next = end != NULL ? (size_t)(end - text->data) + 1 : text->n;
    const struct slice line = {(const char *)text->data + source->at, next - source->at};
    /* Files that were joined keep their byte order marks. */
    const size_t mark_n = line.n >= 3 && memcmp(line.at, "\xEF\xBB\xBF", 3) == 0 ? 3 : 0;
    const struct slice json = skip_comment_lines((struct slice){line.at + mark_n, line.n - mark_n});
    if (line.n == 0 || text_file_has_failed(&source->file)) return false;
    *document = (struct import_document){.line = source->line, .source = json, .object = json};
    source->line += end != NULL;
    source->at = seen = next;
    if (json.n > 0) return true;
  }
}

/* Takes the next document, and returns false at the end. An invalid document still returns true, so that the
 * import can continue: its `object` is empty, and `why` has the reason. */
bool import_next(struct import_source *source, struct import_document *document, struct bytes *why) {
  struct json_error error;
  switch (source->form) {
  case IMPORT_CSV:
    return next_row(source, document, why);
  case IMPORT_VALUES:
    if (!next_value(source, document)) return false;
    break;
  case IMPORT_LINES:
    if (!next_line(source, document)) return false;
    /* Other JSON was checked when the file was opened. Lines are checked one by one. */
    if (!json_check(document->object, source->seed, &error)) {
      document->object.n = 0;
      bytes_printf(why, "character %zu: %s", error.offset + 1, error.detail);
      return true;
    }
    break;
  }
  if (json_type(document->object) != JSON_OBJECT) {
    document->object.n = 0;
    bytes_append_string(why, "a document must be a JSON object, such as {\"name\": \"oar\"}");
    return true;
  }
  if (source->reading->is_extended_json) {
    /* MongoDB's wrappers, such as {"$date": …}, become plain values. One that has no such value makes the
     * document invalid. */
    source->unwrapped.n = 0;
    if (!import_unwrap(document->object, &source->unwrapped, why)) source->unwrapped.n = 0;
    document->object = slice_of_bytes(&source->unwrapped);
  }
  if (source->converts_json && document->object.n > 0) {
    json_rows_begin(&source->json_rows, document->object, document->line);
    json_rows_step(&source->json_rows, &(size_t){SIZE_MAX});
    document->object = slice_of_bytes(&source->json_rows.document);
    if (!source->json_rows.has_forgotten) document->columns = &source->json_rows.csv.columns;
  }
  return true;
}

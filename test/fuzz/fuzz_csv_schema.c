/* Any cells under a table or a strict schema with a field of each type: every row becomes a JSON object in
 * one line.
 *
 * An input is one byte for the options, and bytes that choose the pieces of the cells. */
#include "fuzz.h"

#include "csv/json_rows.h"
#include "disk/zone_file.h"
#include "schema/completion.h"

static const uint8_t seed[JSON_SEED_BYTES] = {3, 1, 4};

static const struct schema *schema_of_kind(bool is_table) {
  static struct schema *compiled[2];
  if (compiled[is_table] != NULL) return compiled[is_table];
  const struct slice json = slice_of(
      "{\"required\":[\"s\"],\"properties\":{\"id\":{\"type\":\"integer\"},\"n\":{\"type\":\"number\"},"
      "\"s\":{\"type\":[\"string\",\"null\"]},\"b\":{\"type\":\"boolean\"},\"o\":{\"type\":\"object\"},"
      "\"d\":{\"type\":\"string\",\"format\":\"date\"},\"t\":{\"type\":\"string\",\"format\":\"date-time\"},"
      "\"j\":{},\"a\":{\"type\":\"array\",\"items\":{\"type\":\"string\"}}}}");
  struct schema *schema = is_table ? schema_new_table(json) : schema_new_strict(json);
  compiled[is_table] = schema;
  FUZZ_CHECK(schema_compile(schema, &(size_t){SIZE_MAX}) == SCHEMA_VALID);
  return schema;
}

static struct slice berlin(void) {
  static struct bytes file;
  if (file.n == 0) zone_file_read("Europe/Berlin", &file);
  return slice_of_bytes(&file);
}

/* Each row has one cell of up to four pieces, repeated in all columns. */
static void append_row(struct fuzz_input *in, struct bytes *file) {
  static const char *const pieces[] = {
      "0000-01-01", "9999-12-31", "1/13/", "29.2.",   "1 Mar ",     "26",   "2050", " 2:30", ":59.9999",
      " PM",        "+14",        "-",     "0",       "1.250",      ",",    "e",    "€",     "{",
      "}",          "[]",         "\"",    "\\",      "N",          "NULL", "'",    "t",     " ",
      "\n",         "",           ".0",    "checked", "1772362800", "NA"};
  enum { PIECES_N = sizeof pieces / sizeof *pieces, COLUMNS = 9 };
  struct bytes cell = {0};
  for (int n = 1 + fuzz_byte(in) % 4; n > 0; n--)
    bytes_append_string(&cell, pieces[fuzz_byte(in) % PIECES_N]);
  for (int i = 0; i < COLUMNS; i++) bytes_printf(file, "%c%s", i == 0 ? '\n' : ';', bytes_text(&cell));
  bytes_close(&cell);
}

/* Without a schema, the rows have the strings and numbers that a JSON file could have. */
static void convert_as_json(struct slice file, const struct csv_options *options) {
  struct csv csv;
  struct json_rows rows;
  struct bytes row = {0};
  csv_read(&csv, file, &(struct csv_options){0});
  json_rows_open(&rows, options);
  for (; csv_next(&csv, &row, &(size_t){SIZE_MAX}) == CSV_DOCUMENT; row.n = 0) {
    struct json_error error;
    json_rows_begin(&rows, json_trim(slice_of_bytes(&row)), csv.row.line);
    while (!json_rows_step(&rows, &(size_t){1})) continue;
    FUZZ_CHECK(json_check(slice_of_bytes(&rows.document), seed, &error));
  }
  json_rows_append_warnings(&rows, &row);
  json_rows_close(&rows);
  csv_close(&csv);
  bytes_close(&row);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n) {
  struct fuzz_input in = {data, data + n};
  const uint8_t choice = fuzz_byte(&in);
  const struct csv_options options = {
      .schema = schema_of_kind((choice & 64) == 0),
      .timezone = choice & 1 ? "Europe/Berlin" : NULL,
      .zone_file = berlin(),
      .century = choice & 2 ? CSV_CENTURY_MAX : 0,
      .escapes = choice & 4 ? CSV_ESCAPES_BACKSLASH : CSV_ESCAPES_AUTO,
      .quotes = choice & 8 ? CSV_QUOTES_NONE : CSV_QUOTES_AUTO,
      .is_merge = choice & 16,
      .exported = choice & 32,
      .id = choice & 128 ? "s" : NULL,
  };
  struct bytes file = {0}, out = {0};
  struct csv csv;
  uint64_t documents = 0;
  bytes_append_string(&file, "id;n;S;b;o;d;t;a;j");
  while (in.at < in.end) append_row(&in, &file);
  csv_open(&csv, slice_of_bytes(&file), &options);
  while (csv_check(&csv, &(size_t){1}) == CSV_MORE) continue;
  for (; csv_next(&csv, &out, &(size_t){SIZE_MAX}) == CSV_DOCUMENT; out.n = 0) {
    struct json_error error;
    FUZZ_CHECK(json_check(slice_of_bytes(&out), seed, &error));
    FUZZ_CHECK(memchr(out.data, '\n', out.n - 1) == NULL);
    csv_append_row(&csv, &out);
    documents++;
  }
  FUZZ_CHECK(documents == csv.documents);
  if (n % 4 == 0) convert_as_json(slice_of_bytes(&file), &options); /* which doubles the time */
  csv_close(&csv);
  bytes_close(&file);
  bytes_close(&out);
  return 0;
}

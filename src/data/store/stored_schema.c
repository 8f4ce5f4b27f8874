#include "store/stored_schema.h"

#include <assert.h>

#include "schema/completion.h"
#include "schema/formats.h"

/* Removes the mark if the text begins with it, and has more. */
static bool take_mark(struct slice *text, const char *mark) {
  const size_t n = strlen(mark);
  if (text->n <= n || memcmp(text->at, mark, n) != 0) return false;
  *text = (struct slice){text->at + n, text->n - n};
  return true;
}

struct stored_schema stored_schema_parse(struct slice text) {
  struct slice rest = text;
  if (take_mark(&rest, STRICT_MARK)) return (struct stored_schema){.kind = SCHEMA_STRICT, .json = rest};
  struct stored_schema table = {.kind = SCHEMA_TABLE, .has_formats = take_mark(&rest, FORMATS_MARK)};
  table.is_serial = take_mark(&rest, SERIAL_MARK);
  table.is_extended = table.is_serial || take_mark(&rest, EXTENDED_MARK);
  if (take_mark(&rest, TABLE_MARK)) {
    table.json = rest;
    return table;
  }
  if (take_mark(&rest, FILLING_MARK)) {
    const char *line_end = memchr(rest.at, '\n', rest.n);
    if (line_end != NULL) {
      const size_t n = (size_t)(line_end - rest.at);
      table.filling = (struct slice){rest.at, n};
      table.json = (struct slice){line_end + 1, rest.n - n - 1};
      return table;
    }
  }
  return (struct stored_schema){.kind = SCHEMA_PLAIN, .json = text};
}

void stored_schema_append(const struct stored_schema *schema, struct bytes *out) {
  assert(schema->is_extended ? schema->kind == SCHEMA_TABLE : !schema->is_serial);
  assert(!schema->has_formats || schema->kind == SCHEMA_TABLE);
  if (schema->has_formats) bytes_append_string(out, FORMATS_MARK);
  if (schema->is_extended) bytes_append_string(out, schema->is_serial ? SERIAL_MARK : EXTENDED_MARK);
  if (schema->filling.n > 0) {
    assert(schema->kind == SCHEMA_TABLE && memchr(schema->filling.at, '\n', schema->filling.n) == NULL);
    bytes_append_string(out, FILLING_MARK);
    bytes_append_slice(out, schema->filling);
    bytes_append_string(out, "\n");
  } else if (schema->kind == SCHEMA_TABLE) {
    bytes_append_string(out, TABLE_MARK);
  } else if (schema->kind == SCHEMA_STRICT) {
    bytes_append_string(out, STRICT_MARK);
  }
  bytes_append_slice(out, schema->json);
}

struct schema *schema_new_stored(struct stored_schema stored) {
  if (stored.kind == SCHEMA_PLAIN) return schema_new(stored.json);
  if (stored.kind == SCHEMA_STRICT) return schema_new_strict(stored.json);
  struct schema *table =
      stored.is_extended ? schema_new_extended_table(stored.json) : schema_new_table(stored.json);
  if (stored.has_formats) schema_enable_formats(table);
  return table;
}

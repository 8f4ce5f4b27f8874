#include "cmd/undo/violations.h"

#include "terminal/terminal.h"

#include <assert.h>
#include <inttypes.h>

/* Selects the documents whose id is no number. It is quoted for a shell. */
static const char TEXT_ID_FILTER[] = "'{\"$not\":{\"$or\":[{\"id\":{\"lt\":0}},{\"id\":{\"gte\":0}}]}}'";

/* The node lists only the first violation of a document, so that need not be the id's. */
static bool lists_text_id(struct slice check) {
  struct bytes text = {0};
  struct slice document;
  bool has_text_id = false;
  for (struct json_cursor rest = elements_of(check, "documents"); json_next_element(&rest, &document);)
    if (field_is(document, "path", "/id") || !document_id_spells_integer(text_of(document, "id", &text)))
      has_text_id = true;
  bytes_close(&text);
  return has_text_id;
}

static void append_command_on_text_ids(const struct client *client, const char *command,
                                       const char *collection, struct bytes *out) {
  bytes_printf(out, "coracle %s", command);
  append_connection_options(client, NULL, out);
  bytes_printf(out, " --where %s%s %s", TEXT_ID_FILTER, collection[0] == '-' ? " --" : "", collection);
}

/* Other documents and programs may know such an id, so the undo does not change it, and the user decides. The
 * delete comes before the import, since a unique index would refuse the copies. It need not ask,
 * because it runs only once the export has saved them. */
static void append_way_to_serial_ids(const struct client *client, const char *collection, uint64_t revision,
                                     struct bytes *out) {
  struct bytes file = {0}, export = {0};
  bytes_printf(&file, "text-ids-%s-%" PRIu64 ".ndjson", collection, revision);
  bytes_printf(&export, "export --file %s", bytes_text(&file));

  bytes_printf(
      out,
      "  %s: documents with text ids can be read and deleted, but not changed. To add them again with "
      "serial ids, if nothing refers to them:\n    ",
      collection);
  append_command_on_text_ids(client, bytes_text(&export), collection, out);
  bytes_append_string(out, " && ");
  append_command_on_text_ids(client, "delete --yes", collection, out);
  bytes_printf(out, " && coracle import %s --collection=%s --skip id", bytes_text(&file), collection);
  append_connection_options(client, NULL, out);
  bytes_append_string(out, "\n");

  bytes_close(&file);
  bytes_close(&export);
}

void undo_append_violations(const struct client *client, const struct declared *schema, struct slice check,
                            bool is_refused, uint64_t revision, struct bytes *out) {
  const uint64_t violations_n = number_of(check, "violations");
  assert(violations_n > 0);
  bytes_printf(out, "  %s: %s document%s a rule of the schema%s\n", schema->collection, GROUPED(violations_n),
               violations_n == 1 ? " breaks" : "s break",
               is_refused
                   ? ". Correct or delete those with a wrong type or an unknown field, and repeat the undo"
                   : ", and must fit at the next write");

  struct bytes text = {0};
  struct slice document;
  uint64_t listed_n = 0;
  for (struct json_cursor rest = elements_of(check, "documents"); json_next_element(&rest, &document);) {
    bytes_printf(out, "    %s/", schema->collection);
    terminal_show(text_of(document, "id", &text), SIZE_MAX, out);
    bytes_append_string(out, ": ");
    terminal_show(text_of(document, "detail", &text), SIZE_MAX, out);
    bytes_append_string(out, "\n");
    listed_n++;
  }
  bytes_close(&text);
  if (violations_n > listed_n) bytes_printf(out, "    and %s more\n", GROUPED(violations_n - listed_n));

  if (schema->is_serial && lists_text_id(check))
    append_way_to_serial_ids(client, schema->collection, revision, out);
}

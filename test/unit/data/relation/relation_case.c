#include "relation_case.h"

#include <stdio.h>

#include "store/stored_schema.h"

enum { TEXT_BYTES = 16000 };

const char *quoted(const char *format, ...) {
  static char texts[2][TEXT_BYTES];
  static size_t calls;
  char *out = texts[calls++ % 2];
  va_list arguments;
  va_start(arguments, format);
  assert_true(vsnprintf(out, TEXT_BYTES, format, arguments) < TEXT_BYTES);
  va_end(arguments);
  for (char *at = out; (at = strchr(at, '\'')) != NULL;) *at = '"';
  return out;
}

void store(struct client *c, const char *collection, const char *document) {
  const struct slice body = slice_of(quoted("%s", document));
  struct slice id = {strchr(body.at, ':') + 1, 0};
  if (id.at[0] == '"') id.at++;
  id.n = strcspn(id.at, "\",}");
  fake_replica_write(
      c->replica,
      &(struct command){.type = COMMAND_PUT, .collection = slice_of(collection), .id = id, .body = body});
}

void declare_index(struct client *c, const char *collection, const char *name) {
  fake_replica_write(c->replica, &(struct command){.type = COMMAND_DECLARE_INDEX,
                                                   .collection = slice_of(collection),
                                                   .id = slice_of(name)});
}

void send_read(struct client *c, const char *read) {
  ask(c, "POST", "/v1/reads", JSON, quoted("{'reads':[{%s}]}", read));
}

void assert_answer(struct client *c, int status, const char *text) {
  if (c->status != status || strstr(c->body, quoted("%s", text)) == NULL)
    fail_msg("wanted %d with %s, got %.900s", status, text, c->body);
}

void declare_table(struct client *c, const char *name, const char *properties) {
  const bool is_serial = strstr(properties, "x-serial") != NULL;
  const struct stored_schema table = {.kind = SCHEMA_TABLE,
                                      .is_extended = is_serial,
                                      .is_serial = is_serial,
                                      .json = slice_of(quoted("{'properties':{%s}}", properties))};
  struct bytes text = {0};
  stored_schema_append(&table, &text);
  fake_replica_write(c->replica, &(struct command){.type = COMMAND_DECLARE_SCHEMA,
                                                   .collection = slice_of(name),
                                                   .body = slice_of_bytes(&text)});
  bytes_close(&text);
}

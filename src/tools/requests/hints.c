#include "requests/hints.h"

#include "client/reply.h"
#include "schema/field_types.h"
#include "terminal/clock.h"
#include "terminal/terminal.h"

#include <stdio.h>
#include <unistd.h>

enum {
  HINT_MS = 5000,      /* for one request */
  FILTERS_MAX = 4,     /* that are examined, since each may cost a scan */
  NAMES_MAX = 1000,    /* of collections that are compared */
  NAME_BYTES_MAX = 40, /* the limit of nearest_word() */
};

/* An empty collection is normal for a script that polls it, and cron would mail each hint. */
static bool is_read_by_person(const struct document_options *options) {
  return options->client.output == CLIENT_TEXT || isatty(STDERR_FILENO);
}

enum presence { UNKNOWN, ABSENT, PRESENT };

static enum presence find_presence(struct client *client, const struct document_options *options,
                                   struct slice field) {
  struct document_options brief = *options;
  bool exists;
  brief.timeout_ms = smaller_of(options->timeout_ms, (uint64_t)clock_stretch_ms(HINT_MS));
  if (fflush(stdout) != 0 || look_for_field(client, &brief, field, &exists) != OUTCOME_DONE) return UNKNOWN;
  return exists ? PRESENT : ABSENT;
}

/* Appends the name of the most similar collection that the token may read, if there is one. */
static void append_similar_collection(struct client *client, const char *given, struct bytes *out) {
  const struct http_client_call call = {
      .method = "GET", .url = "/v1/collections?limit=1000", .timeout_ms = clock_stretch_ms(HINT_MS)};
  if (!client_send(client, call)) return;
  const struct slice page = response_of(client, JSON_ARRAY);
  if (json_type(page) != JSON_ARRAY) return;
  char names[NAMES_MAX][NAME_BYTES_MAX + 1];
  const char *words[NAMES_MAX] = {0};
  size_t n = 0;
  struct slice row, name;
  for (struct json_cursor rows = json_open(page); n < NAMES_MAX && json_next_element(&rows, &row);) {
    if (json_type(row) != JSON_OBJECT || !json_member(row, "name", &name) || json_type(name) != JSON_STRING ||
        name.n - 2 > NAME_BYTES_MAX)
      continue;
    snprintf(names[n], sizeof names[n], "%.*s", (int)name.n - 2, name.at + 1);
    words[n] = names[n];
    n++;
  }
  const char *nearest = nearest_word(given, words, n);
  if (nearest != NULL) printable_append(out, nearest);
}

bool hint_about_collection(struct client *client, const struct document_options *options) {
  if (!is_read_by_person(options) || options->arguments.n == 0 ||
      find_presence(client, options, slice_of("id")) != ABSENT)
    return false;
  struct bytes similar = {0};
  append_similar_collection(client, options->arguments.at[0], &similar);
  fprintf(stderr, "hint: the collection %s has no documents; ", options->arguments.at[0]);
  if (similar.n > 0)
    fprintf(stderr, "did you mean %s?\n", bytes_text(&similar));
  else
    fputs("'coracle list' shows the collections\n", stderr);
  bytes_close(&similar);
  return true;
}

/* A script gets this hint too, since it follows an error. */
void hint_about_id(const struct client *client, const struct document_options *options) {
  if (options->arguments.n < 2) return;
  const char *id = options->arguments.at[1], *colon = strchr(id, ':');
  const bool has_operator = (colon != NULL && strchr(colon, '=') != NULL) || strpbrk(id, "<>") != NULL;
  if (!has_operator && !is_json_filter(id)) return;

  if (strcmp(client->command, "patch") == 0 || strcmp(client->command, "delete") == 0)
    fputs("hint: if that is a filter, put --where before it\n", stderr);
  else if (strcmp(client->command, "get") == 0)
    fputs("hint: if that is a filter, use 'coracle list' in place of 'coracle get'\n", stderr);
}

bool schema_lacks_field(struct slice text, struct slice field) {
  if (text.n == 0) return false;
  struct schema *schema = schema_new_strict(text);
  struct json_paths paths = {0};
  bool lacks = false;
  if (schema_compile(schema, &(size_t){SIZE_MAX}) == SCHEMA_VALID && json_paths_add(&paths, field) == NULL) {
    const struct field_type *at = schema_document_type(schema);
    for (size_t i = 0; i < paths.paths[0].n; i++)
      at = field_type_of_step(schema, at, &paths.paths[0].steps[i], i > 0);
    lacks = at->kinds == 0;
  }
  json_paths_close(&paths);
  schema_release(schema);
  return lacks;
}

void describe_absent_field(struct client *client, const struct document_options *options, struct slice schema,
                           struct slice field, const char *prefix, struct bytes *out) {
  const enum presence presence = find_presence(client, options, field);
  if (presence == PRESENT) return;
  if (schema_lacks_field(schema, field))
    bytes_printf(out, "%sthe schema of %s does not list the field ", prefix, options->arguments.at[0]);
  else if (presence == ABSENT && find_presence(client, options, slice_of("id")) == PRESENT)
    bytes_printf(out, "%sno document of %s has the field ", prefix, options->arguments.at[0]);
  else
    return;
  terminal_show(field, SIZE_MAX, out);
  bytes_append_string(out, "; check its spelling\n");
}

bool hint_about_field(struct client *client, const struct document_options *options, struct slice schema,
                      struct slice field) {
  struct bytes line = {0};
  describe_absent_field(client, options, schema, field, "hint: ", &line);
  const bool has_hint = line.n > 0;
  fputs(bytes_text(&line), stderr);
  bytes_close(&line);
  return has_hint;
}

/* Tells whether the path begins with a name of --join or --compute. `added` is its valid value, or NULL. */
static bool is_added_by(const char *added, struct slice path) {
  if (added == NULL) return false;
  struct json_paths paths = {0};
  struct bytes name = {0};
  bool is_added = false;
  if (json_paths_add(&paths, path) == NULL && paths.paths[0].n > 0) {
    struct json_cursor fields = json_open(json_trim(slice_of(added)));
    for (struct slice quoted, value; !is_added && json_next_member(&fields, &quoted, &value);) {
      name.n = 0;
      json_decode(quoted, &name);
      is_added = slice_equal(slice_of_bytes(&name), paths.paths[0].steps[0].name);
    }
  }
  bytes_close(&name);
  json_paths_close(&paths);
  return is_added;
}

void hint_about_selection(struct client *client, const struct document_options *options) {
  if (!is_read_by_person(options) || hint_about_collection(client, options)) return;
  const char *filter;
  for (size_t i = 0; i < FILTERS_MAX && (filter = filter_at(options, i)) != NULL; i++) {
    const char *colon = memrchr(filter, ':', strcspn(filter, "="));
    if (colon == NULL || is_json_filter(filter)) continue;
    const struct slice field = {filter, (size_t)(colon - filter)};
    if (is_added_by(options->join, field) || is_added_by(options->compute, field)) continue;
    if (hint_about_field(client, options, (struct slice){0}, field)) return;
  }
}

#include "cmd/documents/hints.h"

#include "cmd/documents/output.h"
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
  const struct slice page = json_trim(slice_of_bytes(&client->reply.body));
  if (!output_is_json(page, JSON_ARRAY)) return;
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

bool hint_about_field(struct client *client, const struct document_options *options, struct slice field) {
  if (find_presence(client, options, field) != ABSENT ||
      find_presence(client, options, slice_of("id")) != PRESENT)
    return false;
  struct bytes shown = {0};
  terminal_show(field, SIZE_MAX, &shown);
  fprintf(stderr, "hint: no document of %s has the field %s; check its spelling\n", options->arguments.at[0],
          bytes_text(&shown));
  bytes_close(&shown);
  return true;
}

void hint_about_selection(struct client *client, const struct document_options *options) {
  if (!is_read_by_person(options) || hint_about_collection(client, options)) return;
  const char *filter;
  for (size_t i = 0; i < FILTERS_MAX && (filter = filter_at(options, i)) != NULL; i++) {
    const char *colon = memrchr(filter, ':', strcspn(filter, "="));
    if (colon == NULL || is_json_filter(filter)) continue;
    if (hint_about_field(client, options, (struct slice){filter, (size_t)(colon - filter)})) return;
  }
}

/* Prints the response to a restore: the counts, the outcomes of declarations and tokens, and the warnings. */
#include "cmd/restore/restore.h"
#include "terminal/terminal.h"

#include <jansson.h>
#include <locale.h>
#include <stdio.h>

enum { REJECTIONS_SHOWN_MAX = 20 };

/* How to report the tokens, schemas or searches that have one outcome. A list ends with a NULL outcome. */
struct outcome_text {
  const char *outcome, *heading, *advice;
};

static const struct outcome_text TOKEN_TEXTS[] = {
    {"added", "Tokens added",
     "If you removed one of these since the backup, it works again; run 'coracle token remove NAME'.\n"},
    {"replaced", "Tokens replaced by those of the backup", ""},
    {"renewed", "Tokens kept, because they are newer than the backup", ""},
    {"expired", "Tokens skipped, because they have expired", ""},
    {0},
};

static const struct outcome_text SCHEMA_TEXTS[] = {
    {"added", "Schemas added", ""},
    {"replaced", "Schemas replaced by those of the backup", ""},
    {"kept", "Schemas kept, although the backup has others", "To replace them, use --existing replace.\n"},
    {0},
};

static const struct outcome_text SEARCH_TEXTS[] = {
    {"added", "Searches added", ""},
    {"replaced", "Searches replaced by those of the backup", ""},
    {"kept", "Searches kept, although the backup has others", "To replace them, use --existing replace.\n"},
    {0},
};

static const struct outcome_text REFERENCE_TEXTS[] = {
    {"added", "References added", ""},
    {"replaced", "References replaced by those of the backup", ""},
    {"kept", "References kept, although the backup has others", "To replace them, use --existing replace.\n"},
    {0},
};

/* Appends one line per outcome (added, replaced, ...), with the names that have it. */
static void append_outcomes(json_t *outcomes, const struct outcome_text *kinds, struct bytes *out) {
  for (size_t i = 0; kinds[i].outcome != NULL; i++) {
    const size_t begin = out->n;
    const char *name;
    json_t *value;
    json_object_foreach(outcomes, name, value) {
      if (!json_is_string(value) || strcmp(json_string_value(value), kinds[i].outcome) != 0) continue;
      if (out->n == begin)
        bytes_printf(out, "%s: ", kinds[i].heading);
      else
        bytes_append_string(out, ", ");
      printable_append(out, name);
    }
    if (out->n > begin) bytes_printf(out, "\n%s", kinds[i].advice);
  }
}

/* Lists the lines that the cluster has rejected on standard error, and sets client->error. */
static void report_rejections(struct client *client, const struct restore_options *options,
                              const json_t *answer) {
  const uint64_t rejected = (uint64_t)json_integer_value(json_object_get(answer, "rejected"));
  const json_t *rejections = json_object_get(answer, "rejections");
  struct bytes text = {0};
  setlocale(LC_CTYPE, "C.UTF-8"); /* for terminal_show() */
  for (size_t i = 0; i < json_array_size(rejections) && i < REJECTIONS_SHOWN_MAX; i++) {
    const json_t *rejection = json_array_get(rejections, i);
    const char *id = string_field(rejection, "id");
    bytes_printf(&text, "  line %" JSON_INTEGER_FORMAT ", ",
                 json_integer_value(json_object_get(rejection, "line")));
    printable_append(&text, string_field(rejection, "collection"));
    if (id[0] != '\0') bytes_append_string(&text, "/");
    terminal_show(slice_of(id), SIZE_MAX, &text);
    bytes_append_string(&text, ": ");
    terminal_show(slice_of(string_field(rejection, "detail")), SIZE_MAX, &text);
    bytes_append_string(&text, "\n");
  }
  if (rejected > REJECTIONS_SHOWN_MAX)
    bytes_printf(&text, "  and %s more; --output json lists %s\n", GROUPED(rejected - REJECTIONS_SHOWN_MAX),
                 GROUPED(json_array_size(rejections)));
  fprintf(stderr, "%s:\n%s", options->dry_run ? "Would not be restored" : "Not restored", bytes_text(&text));
  bytes_close(&text);
  if (options->dry_run) {
    client_fail(client, "the cluster would reject %s of the backup's lines", GROUPED(rejected));
    return;
  }
  client_fail(client,
              "the cluster has rejected %s of the backup's lines; all others are restored. To restore those "
              "too, remove the causes, and restore again with --existing %s",
              GROUPED(rejected), options->existing == RESTORE_KEEP ? "keep" : "replace");
}

static uint64_t count_of(const json_t *counts, const char *outcome) {
  return (uint64_t)json_integer_value(json_object_get(counts, outcome));
}

static void add_counts(struct table *table, const char *name, const json_t *counts) {
  static const char *const outcomes[] = {"created", "replaced", "kept", "expired"};
  table_text(table, slice_of(name), SIZE_MAX);
  for (size_t i = 0; i < sizeof outcomes / sizeof *outcomes; i++)
    table_cell(table, "%s", GROUPED(count_of(counts, outcomes[i])));
}

static void print_dry_run(const json_t *answer) {
  static const char *const titles[] = {"COLLECTION", "ADDED", "REPLACED", "KEPT", "EXPIRED"};
  struct table table = {.columns = sizeof titles / sizeof *titles, .right = "01111"};
  struct bytes text = {0};
  json_t *collections = json_object_get(answer, "collections"), *counts;
  const char *name;
  for (size_t i = 0; i < table.columns; i++) table_cell(&table, "%s", titles[i]);
  json_object_foreach(collections, name, counts) {
    add_counts(&table, name, counts);
  }
  if (json_object_size(collections) != 1) add_counts(&table, "(all)", answer);
  table_end(&table, &text);
  if (count_of(answer, "tokens") > 0)
    bytes_append_string(&text,
                        "The backup's tokens would be restored too, unless you pass --without-tokens.\n");
  bytes_append_string(&text, "This is a dry run, so nothing was changed.\n");
  printable_append(&text, string_field(answer, "dry_run_note"));
  bytes_append_string(&text, "\n");
  client_print(&text);
  bytes_close(&text);
}

static void print_summary(const json_t *answer) {
  struct bytes line = {0};
  const json_int_t replaced = json_integer_value(json_object_get(answer, "replaced"));
  const json_int_t documents = json_integer_value(json_object_get(answer, "created")) + replaced;
  const json_int_t expired = json_integer_value(json_object_get(answer, "expired"));
  bytes_printf(&line, "%s %s restored", GROUPED((uint64_t)documents),
               documents == 1 ? "document is" : "documents are");
  if (replaced > 0)
    bytes_printf(&line, "; %s of them replaced existing documents", GROUPED((uint64_t)replaced));
  bytes_append_string(&line, ".");
  const uint64_t kept = count_of(answer, "kept");
  if (kept > 0)
    bytes_printf(&line, " %s more %s already, and %s unchanged.", GROUPED(kept),
                 kept == 1 ? "exists" : "exist", kept == 1 ? "is" : "are");
  if (expired > 0)
    bytes_printf(&line, " %s more have expired since the backup, and are left out.",
                 GROUPED((uint64_t)expired));
  json_t *outcomes = json_object_get(answer, "token_outcomes");
  if (json_object_get(answer, "tokens") != NULL && outcomes == NULL) /* older leaders omit this field */
    bytes_append_string(&line, " Tokens and rights are restored too: 'coracle token list' shows them.");
  bytes_append_string(&line, "\n");
  /* --existing replace would not replace a migrated table, so that gets its own advice. */
  json_t *schemas = json_copy(json_object_get(answer, "schema_outcomes")), *counts;
  const char *collection;
  json_object_foreach(json_object_get(answer, "migrated_tables"), collection, counts) {
    json_object_del(schemas, collection);
  }
  append_outcomes(schemas, SCHEMA_TEXTS, &line);
  json_decref(schemas);
  append_outcomes(json_object_get(answer, "search_outcomes"), SEARCH_TEXTS, &line);
  append_outcomes(json_object_get(answer, "reference_outcomes"), REFERENCE_TEXTS, &line);
  append_outcomes(outcomes, TOKEN_TEXTS, &line);
  client_print(&line);
  bytes_close(&line);
}

static void warn_of_unfinished_tables(const json_t *tables) {
  struct bytes name = {0};
  fflush(stdout);
  for (size_t i = 0; json_is_string(json_array_get(tables, i)); i++, name.n = 0) {
    printable_append(&name, json_string_value(json_array_get(tables, i)));
    const char *text = bytes_text(&name);
    fprintf(stderr,
            "coracle restore: warning: the table %s is unfinished, so queries on its new fields are refused; "
            "run 'coracle schema --fill %s%s'\n",
            text, text[0] == '-' ? "-- " : "", text);
  }
  bytes_close(&name);
}

static void warn_of_unverified_references(const json_t *references) {
  struct bytes text = {0};
  for (size_t i = 0; i < json_array_size(references); i++) {
    const json_t *reference = json_array_get(references, i);
    const json_t *orphans = json_object_get(reference, "documents");
    bytes_append_string(&text, "coracle restore: warning: ");
    terminal_show(slice_of(string_field(reference, "detail")), SIZE_MAX, &text);
    for (size_t k = 0; k < json_array_size(orphans); k++) {
      bytes_append_string(&text, k == 0 ? " The first orphans: " : ", ");
      terminal_show(slice_of(string_field(json_array_get(orphans, k), "id")), SIZE_MAX, &text);
    }
    bytes_append_string(&text, "\n");
  }
  if (text.n > 0)
    fprintf(stderr, "%s'coracle reference --verify' checks all unverified references again.\n",
            bytes_text(&text));
  bytes_close(&text);
}

static void warn_of_migrated_tables(json_t *tables) {
  struct bytes name = {0};
  const char *collection;
  json_t *counts;
  fflush(stdout);
  json_object_foreach(tables, collection, counts) {
    name.n = 0;
    printable_append(&name, collection);
    const char *text = bytes_text(&name);
    fprintf(stderr,
            "coracle restore: warning: the table %s is kept, since it removes or renames fields of the "
            "backup (values dropped: %s, moved: %s). To go back to the old fields, first run 'coracle schema "
            "--remove %s%s', and restore again\n",
            text, GROUPED((uint64_t)json_integer_value(json_object_get(counts, "removed_values"))),
            GROUPED((uint64_t)json_integer_value(json_object_get(counts, "moved_values"))),
            text[0] == '-' ? "-- " : "", text);
  }
  bytes_close(&name);
}

bool restore_report(struct client *client, const struct restore_options *options) {
  const struct slice body = slice_of_bytes(&client->reply.body);
  json_t *answer = json_loadb(body.at, body.n, 0, NULL);
  const bool is_complete = json_object_get(answer, "rejections") == NULL;
  if (options->client.output == CLIENT_JSON)
    client_print_json(body);
  else if (options->dry_run)
    print_dry_run(answer);
  else
    print_summary(answer);
  warn_of_migrated_tables(json_object_get(answer, "migrated_tables"));
  warn_of_unfinished_tables(json_object_get(answer, "unfinished_tables"));
  warn_of_unverified_references(json_object_get(answer, "unverified_references"));
  if (!is_complete) report_rejections(client, options, answer);
  json_decref(answer);
  return is_complete;
}
